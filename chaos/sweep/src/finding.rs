//! Explains the harmful cases. Those with the same harm and the same cause are one finding.

use crate::baseline::Baseline;
use crate::cases::{Fate, Tried};
use crate::judge::Damage;
use crate::runs::Ran;
use crate::trace::code;
use crate::{COMMAND_LIMIT, Options, WAIT_LIMIT, reaction};
use plait_control::aim::{Branch, Client, Failure, Kind, LATE_BY, Outcome, Request, Service};
use plait_control::context::Context;
use plait_control::text::{self, quoted};
use serde::Serialize;
use std::fmt::Display;

/// A diagram has so many requests before the failure, and so many of each later phase.
const SHOWN_BEFORE: usize = 4;
const SHOWN_AFTER: usize = 8;

#[derive(Debug, Clone, Serialize)]
pub struct Finding {
    /// `lost`, `doubled`, `check`, `stuck` or `unguarded`; in an assignment also `gave-up`.
    /// A race of two operations has `not-serial`, `both-succeed`, `error`, `check` or `stuck`.
    pub harm: &'static str,
    /// The harm of the first case, and its failure, as clauses.
    pub outcome: String,
    pub failure: String,
    /// The shape of that case's request.
    pub request: String,
    /// What the application did next, and the usual remedy, as sentences. The remedy is empty unless the trace proves a cause.
    pub reaction: String,
    pub remedy: &'static str,
    /// The ways in which its effect is not the usual one.
    pub effect: Vec<String>,
    /// The command that repeats the first case.
    pub repeat: String,
    /// The names of all its cases.
    pub cases: Vec<String>,
    /// The line of the accepted file that leaves these cases out.
    pub accept: String,
    /// The first case's requests around the failure.
    pub sequence: Vec<Message>,
    /// A race of two operations has these instead: its requests in two columns, and the rows in which it and the serial runs differ.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub table: String,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub rows: Vec<String>,
    /// The last lines that an assignment's program has printed in that case.
    #[serde(skip)]
    pub output: Vec<String>,
}

/// One row of a sequence diagram.
#[derive(Debug, Clone, Serialize)]
pub struct Message {
    /// 2 for the second run of a race, otherwise 1.
    pub run: u8,
    /// The number of its connection within the diagram, from 1, and who has opened that.
    pub lane: usize,
    pub client: String,
    service: Service,
    pub request: String,
    pub answer: String,
    pub is_failure: bool,
    /// The fault that has happened just before it, if that is no request's own.
    pub event: Option<&'static str>,
    /// False if the server has never seen the request.
    pub has_arrived: bool,
    /// False if the client has got no answer.
    pub is_answered: bool,
    /// The number of requests before it that are not shown.
    pub skipped: usize,
}

/// Names a request, as in "the 2nd `COMMIT` of `DELETE FROM carts`".
pub(crate) fn named(request: &Request) -> String {
    let ending = match (request.nth % 10, request.nth % 100) {
        (_, 11..=13) | (0 | 4.., _) => "th",
        (1, _) => "st",
        (2, _) => "nd",
        _ => "rd",
    };
    let nth = if request.nth > 1 { format!("the {}{ending} ", request.nth) } else { String::new() };
    let subject = request.subject.as_ref().map(|write| format!(" of {}", code(write))).unwrap_or_default();
    format!("{nth}{}{subject}", code(&request.shape))
}

/// A case as a clause.
pub(crate) fn clause(failure: Failure, request: &Request) -> String {
    let name = named(request);
    match failure {
        Failure::AnswerLost | Failure::KillBeforeReply => format!("the answer to {name} is lost"),
        Failure::Conflict => format!("{name} meets a conflict (error 1213)"),
        Failure::Refused if request.service == Service::Sql => format!("{name} is refused (error 1047)"),
        Failure::Refused => format!("{name} is refused (READONLY)"),
        Failure::ReadOnly => format!("the server becomes read-only at {name} (error 1290)"),
        Failure::LockTimeout => format!("{name} waits too long for a lock (error 1205)"),
        Failure::Race => format!("a second order passes before {name}"),
        Failure::DoubleClick => format!("the same order comes again, and passes before {name}"),
        Failure::Outage => format!("the server is away for some seconds from {name} on"),
        Failure::Dropped => format!("the connection is lost after the answer to {name}"),
        Failure::Silent => format!("the open connections get no answer from {name} on"),
        Failure::PipelineLost => format!("all answers to the pipeline that begins with {name} are lost"),
        Failure::AnswerLate => format!("the answer to {name} is late"),
        Failure::AmbiguousCommit => format!("{name} is committed, but gets error 1180"),
        Failure::AmbiguousRollback => format!("{name} is rolled back with error 1180"),
        Failure::CommitLate => format!("the connection is lost, and {name} lands after the retry has begun"),
        Failure::Crash => format!("the worker crashes after {name}"),
        Failure::StaleRead => format!("the replica has not yet applied {name}"),
        Failure::WriteLost => format!("a failover of the cache loses {name}"),
        Failure::FailoverRace => {
            format!("a failover loses the writes to the cache, and a second order passes before {name}")
        }
        Failure::CacheRestart => {
            format!("the cache restarts before {name}, without the keys that workers have set up")
        }
        Failure::Hold => format!("{name} is held"),
        Failure::RequestLost | Failure::Kill => format!("the connection is lost before {name}"),
    }
}

/// The end of a case's clause.
pub(crate) fn in_branch(branch: Branch) -> &'static str {
    match branch {
        Branch::Usual => "",
        Branch::First => " in the first order",
        Branch::Next => " in an order after another",
    }
}

/// The rest of a case's clause, if more than its fault has happened in this run.
pub(crate) fn sequel(ran: &Ran) -> String {
    let mut faults = ran.requests.iter().filter_map(|it| Some((it.failure?, it)));
    match (faults.next(), faults.next()) {
        (Some((first, one)), Some((second, other))) if (first, one.key) == (second, other.key) => {
            " twice in a row".to_owned()
        }
        (_, Some((failure, request))) => format!(", and then {}", clause(failure, request)),
        _ if ran.is_redelivered => ", and the order is sent again".to_owned(),
        _ => String::new(),
    }
}

/// True for a write that needs a free key, and has found it taken.
fn finds_key_taken(request: &Request) -> bool {
    let has = |option: &str| request.shape.split(' ').any(|word| word.eq_ignore_ascii_case(option));
    let needs_free_key = request.verb.ends_with("SETNX") || request.verb == "SET" && has("NX") && !has("GET");
    request.service == Service::Cache && needs_free_key && request.yields == 0
}

fn is_answered(request: &Request) -> bool {
    let is_lost = matches!(request.failure, Some(Failure::AnswerLost | Failure::Crash | Failure::CommitLate));
    !is_lost && !request.has_timed_out && request.outcome != Outcome::Unanswered
}

fn event(failure: Failure) -> Option<&'static str> {
    match failure {
        Failure::Race => Some("the first order pauses"),
        Failure::DoubleClick => Some("the order pauses, and comes a second time"),
        Failure::FailoverRace => Some("the first order pauses; the cache fails over, and loses its writes"),
        _ => None,
    }
}

/// `is_muted` is true for each request of a pipeline whose answers are lost.
fn answer(request: &Request, is_muted: bool) -> String {
    match (request.failure, &request.outcome) {
        _ if is_muted => "is done; the answer is lost".to_owned(),
        (Some(Failure::AnswerLate), _) if request.has_timed_out => {
            "is done; the client does not wait for the answer".to_owned()
        }
        (Some(Failure::AnswerLate), _) => "is done; the answer is late".to_owned(),
        (Some(Failure::AmbiguousCommit), _) => "is committed; error 1180".to_owned(),
        (Some(Failure::Crash), _) => "is done; the worker is killed, and started again".to_owned(),
        (Some(Failure::StaleRead), _) => "ok, committed; readers do not see it yet".to_owned(),
        (Some(Failure::WriteLost), _) => "ok; then the cache forgets it".to_owned(),
        (Some(race), Outcome::Done) if race.is_race() => {
            let own = answer(&Request { failure: None, ..request.clone() }, false);
            format!("has waited for the second order; {own}")
        }
        (Some(Failure::CommitLate), _) => {
            "the connection is closed; it is done only before the next write".to_owned()
        }
        (Some(Failure::AnswerLost), Outcome::Error(_)) => {
            "fails; the connection is closed before the answer".to_owned()
        }
        (Some(Failure::Outage), _) => {
            "never arrives; all connections are closed, and new ones too".to_owned()
        }
        (Some(Failure::CacheRestart), _) => "never arrives; the cache restarts, and loses keys".to_owned(),
        (Some(Failure::Silent), _) => {
            "never arrives; the open connections stay silent, and new ones work".to_owned()
        }
        (Some(Failure::Dropped), Outcome::Done) => "ok; then the connection is closed".to_owned(),
        (Some(Failure::RequestLost), _) => "never arrives; the connection is closed".to_owned(),
        (Some(Failure::AnswerLost), _) => "is done; the connection is closed before the answer".to_owned(),
        (_, Outcome::Error(error)) => format!("error {error}"),
        (_, Outcome::Unanswered) => "no answer".to_owned(),
        (_, Outcome::Done) if finds_key_taken(request) => {
            format!("{}, changes nothing", if request.verb == "SET" { "nil" } else { "0" })
        }
        (_, Outcome::Done) if request.commits => match &request.subject {
            Some(write) => format!("ok, commits {}", code(write)),
            None if request.kind == Kind::Write && !request.is_stored => "ok, changes nothing".to_owned(),
            None => "ok, committed".to_owned(),
        },
        (_, Outcome::Done) => request.returned.as_ref().map_or("ok".to_owned(), |it| format!("ok: {it}")),
    }
}

pub(crate) fn sequence(ran: &Ran) -> Vec<Message> {
    // If the next order has not worked, the cause may be in how a connection was set up again.
    let sets_up_again = |at: usize| !ran.next_requests.is_empty() && ran.hit().is_some_and(|hit| at > hit);
    let is_shown = |(at, it): &(usize, &Request)| {
        (it.kind != Kind::Setup || sets_up_again(*at)) && !it.is_delayed || it.failure.is_some()
    };
    let mut requests: Vec<&Request> =
        ran.requests.iter().enumerate().filter(is_shown).map(|(_, it)| it).collect();
    let held = requests.iter().position(|request| request.failure.is_some_and(Failure::is_race));
    let first = held.or(requests.iter().position(|request| request.failure.is_some())).unwrap_or_default();
    // The request that a race holds reaches the server after those of the second run.
    let second = requests.iter().filter(|request| request.is_of_second_run).count();
    requests[first..=first + second].rotate_left(1);
    let (hit, end) = (first + second, requests.len());
    requests.extend(&ran.next_requests);

    // Of a long phase, the writes say most.
    let phase = |places: std::ops::Range<usize>| {
        let is_short = places.len() <= SHOWN_AFTER;
        let (start, requests) = (places.start, &requests);
        places
            .filter(move |at| is_short || *at == start || requests[*at].kind >= Kind::Write)
            .take(SHOWN_AFTER)
    };
    let shown = (first.saturating_sub(SHOWN_BEFORE)..first)
        .chain(phase(first..hit))
        .chain([hit])
        .chain(phase(hit + 1..end))
        .chain(phase(end..requests.len()));

    let (mut next, mut lanes) = (0, Vec::new());
    let message = |at: usize| {
        let (request, failed) = (requests[at], requests[hit]);
        if !lanes.contains(&request.connection) {
            lanes.push(request.connection);
        }
        let is_muted = (hit..end).contains(&at)
            && failed.failure == Some(Failure::PipelineLost)
            && request.connection == failed.connection;

        Message {
            run: 1 + u8::from(request.is_of_second_run),
            lane: 1 + lanes.iter().take_while(|lane| **lane != request.connection).count(),
            client: match request.client {
                Client::Worker(number) => format!("worker {number}"),
                Client::Command => "command".to_owned(),
                Client::Other => "application".to_owned(),
            },
            service: request.service,
            request: request.shape.clone(),
            answer: answer(request, is_muted),
            is_failure: request.failure.is_some(),
            event: (failed.failure.filter(|_| at == first).and_then(event))
                .or((at == end).then_some("a later order, without a fault")),
            has_arrived: !matches!(
                request.failure,
                Some(Failure::RequestLost | Failure::Outage | Failure::Silent | Failure::CacheRestart)
            ),
            is_answered: !is_muted && is_answered(request),
            skipped: at - std::mem::replace(&mut next, at + 1),
        }
    };
    shown.map(message).collect()
}

/// The command that tries only this case.
pub(crate) fn repeat(ctx: &Context, options: &Options, case: &dyn Display) -> String {
    if let Some(rubric) = &options.rubric {
        return rubric.repeat.clone();
    }

    let accepted = options.accepted.as_ref().map(|path| path.display().to_string());
    let once = [
        ("accepted", &accepted),
        ("before", &options.before),
        ("command", &options.command),
        ("orders", &options.orders),
        ("settle", &options.settle),
    ];
    let once = once.into_iter().filter_map(|(name, value)| Some((name, value.as_ref()?)));
    let checks = options.checks.iter().map(|query| ("check", query));
    let commands = options.check_commands.iter().map(|command| ("check-command", command));
    let words: String = once
        .chain(checks)
        .chain(commands)
        .chain(options.workers.iter().map(|worker| ("worker", worker)))
        .chain(options.rivals.iter().map(|rival| ("rival", rival)))
        .map(|(name, value)| format!(" --{name} {}", quoted(value)))
        .collect();

    let forbidden: Vec<&str> = options.forbid.iter().map(|rule| rule.word()).collect();
    let flags = [
        (options.autocommit_conflicts, " --autocommit-conflicts".to_owned()),
        (options.reset, " --reset".to_owned()),
        (options.like.is_some(), options.like.map(|like| format!(" --like {like}")).unwrap_or_default()),
        (!forbidden.is_empty(), format!(" --forbid {}", forbidden.join(","))),
        (options.all, " --all".to_owned()),
        (options.no_values, " --no-values".to_owned()),
        (options.stale_reads, " --stale-reads".to_owned()),
        (options.late_commits, " --late-commits".to_owned()),
        (options.lost_writes, " --lost-writes".to_owned()),
        (options.late_by != LATE_BY, format!(" --late-by {}ms", options.late_by.as_millis())),
        (
            options.command_limit != COMMAND_LIMIT,
            format!(" --command-limit {}ms", options.command_limit.as_millis()),
        ),
        (options.wait_limit != WAIT_LIMIT, format!(" --wait-limit {}ms", options.wait_limit.as_millis())),
    ];
    let flags: String = flags.into_iter().filter(|(is_set, _)| *is_set).map(|(_, flag)| flag).collect();
    ctx.command(&format!("sweep --case {case}{flags}{words}"))
}

/// The findings among these cases. Lost orders come first, and then doubled ones.
pub(crate) fn findings(
    ctx: &Context,
    options: &Options,
    baseline: &Baseline,
    cases: &[Tried],
) -> Vec<Finding> {
    let mut found: Vec<(_, Finding)> = Vec::new();
    for tried in cases.iter().filter(|tried| tried.fate == Fate::Harmful) {
        let (ran, request) = (&tried.runs[0], baseline.request(tried.request.expect("it was tried")));
        let harm = ran.harm.as_ref().expect("it is harmful");
        let reaction = reaction::of(baseline, ran, harm.damage, tried.is_late, options.like);
        if let Some((_, known)) = found.iter_mut().find(|(cause, _)| *cause == (harm.damage, reaction.cause))
        {
            known.cases.push(tried.case.to_string());
            known.accept += &format!(" {}", tried.case);
            continue;
        }

        let was_awaited = baseline.works_later && matches!(harm.damage, Damage::Lost | Damage::Broken(_));
        let when = match was_awaited {
            true if ran.is_gone() => ", and nothing is left of its job".to_owned(),
            true => format!(", even after {}", text::span(ran.waited())),
            false => String::new(),
        };
        let mut elsewhere = ran.orders[0]
            .copies
            .keys()
            .filter(|store| was_awaited && !baseline.usual.copies.contains_key(store));
        let kept =
            elsewhere.next().map(|store| format!(" The order's name is still in {}.", code(&store.name)));
        let finding = Finding {
            harm: harm.damage.word(),
            outcome: format!("{}{when}", harm.clause),
            failure: clause(tried.case.failure, request) + in_branch(tried.case.branch) + &sequel(ran),
            request: request.shape.clone(),
            reaction: reaction.sentence + &kept.unwrap_or_default(),
            remedy: reaction.remedy,
            effect: ran.differences.iter().map(|it| it.clause(!options.no_values).to_owned()).collect(),
            repeat: repeat(ctx, options, &tried.case),
            cases: vec![tried.case.to_string()],
            accept: format!("ignore case {}", tried.case),
            sequence: sequence(ran),
            table: String::new(),
            rows: Vec::new(),
            output: ran.output.clone(),
        };
        found.push(((harm.damage, reaction.cause), finding));
    }

    found.sort_by_key(|((damage, _), _)| *damage);
    found.into_iter().map(|(_, finding)| finding).collect()
}
