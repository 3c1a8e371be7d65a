//! Explains the harmful cases. Those with the same harm, to which the application has reacted alike, are one finding.

use crate::Options;
use crate::baseline::Baseline;
use crate::cases::Tried;
use crate::judge::Harm;
use crate::runs::Ran;
use crate::shell::Exit;
use plait_control::aim::{Case, Failure, Kind, Outcome, Request, Service, plain};
use plait_control::context::Context;
use plait_control::text::quoted;
use serde::Serialize;

/// A diagram has so many requests before the failure, and so many of each later phase.
const SHOWN_BEFORE: usize = 4;
const SHOWN_AFTER: usize = 6;
const NAMED_CHARS_MAX: usize = 70;

#[derive(Debug, Clone, Serialize)]
pub struct Finding {
    /// `lost`, `doubled` or `check`.
    pub harm: &'static str,
    /// The harm of the first case, and its failure, as clauses.
    pub outcome: String,
    pub failure: String,
    /// The shape of that case's request.
    pub request: String,
    /// What the application did next, and the usual remedy, as sentences.
    pub reaction: String,
    pub remedy: &'static str,
    /// The command that repeats the first case.
    pub repeat: String,
    /// The names of all its cases.
    pub cases: Vec<String>,
    /// The first case's requests around the failure.
    pub sequence: Vec<Message>,
}

/// One row of a sequence diagram.
#[derive(Debug, Clone, Serialize)]
pub struct Message {
    /// 2 for the second run of a race, otherwise 1.
    run: u8,
    service: Service,
    request: String,
    answer: String,
    is_failure: bool,
    /// The number of requests before it that are not shown.
    skipped: usize,
}

/// What the application does after a failure.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Reaction {
    /// It sends the failed statement again, although the transaction is gone.
    GoesOnWithoutTransaction,
    RepeatsRequest,
    /// It sends again what had succeeded.
    StartsAgain,
    /// It goes on, or ends, and confirms the order.
    Ignores,
    GivesUp,
    UsesOldRead,
}

/// Also returns the failure to which the application has reacted. A race may have ended in a conflict.
fn reaction(ran: &Ran, baseline: &Baseline) -> (Reaction, Failure) {
    let (requests, aimed) = (&ran.record.requests, ran.hit().expect("a harmful case was reached"));
    let has_lost = |at: &usize| matches!(&requests[*at].outcome, Outcome::Error(code) if code == "1213" || code == "1020");
    let (hit, failure) = match requests[aimed].failure.expect("it is the one") {
        Failure::Race => match (aimed..requests.len()).find(has_lost) {
            Some(at) => (at, Failure::Conflict),
            None => return (Reaction::UsesOldRead, Failure::Race),
        },
        failure => (aimed, failure),
    };

    let failed = &requests[hit];
    let mut later = requests[hit + 1..].iter().filter(|it| it.is_of_second_run == failed.is_of_second_run);
    let next = later
        .clone()
        .find(|it| it.service == failed.service && (it.kind != Kind::Setup || it.key == failed.key));
    let had_written = requests[..hit]
        .iter()
        .rfind(|it| it.connection == failed.connection)
        .is_some_and(|it| it.may_conflict);
    let is_repeat =
        |request: &Request| request.kind >= Kind::Write && request.nth > 1 && !baseline.has(request);

    let reaction = match next.filter(|next| next.key == failed.key) {
        Some(next) if failed.may_conflict && (had_written || !next.may_conflict) => {
            Reaction::GoesOnWithoutTransaction
        }
        Some(_) if failed.commits => Reaction::RepeatsRequest,
        _ if later.any(is_repeat) => Reaction::StartsAgain,
        _ if ran.exits[0] == Exit::Done => Reaction::Ignores,
        _ => Reaction::GivesUp,
    };
    (reaction, failure)
}

impl Reaction {
    fn sentence(self, failure: Failure) -> &'static str {
        match self {
            Reaction::GoesOnWithoutTransaction if failure == Failure::Conflict => {
                "It sent that statement again, although the error had rolled the whole transaction back."
            }
            Reaction::GoesOnWithoutTransaction => {
                "It connected again and sent that statement again, although the transaction was gone."
            }
            Reaction::RepeatsRequest => "It sent that request again, although the server had done it.",
            Reaction::StartsAgain => "It began again, and repeated writes that had already been done.",
            Reaction::Ignores => "It did not repeat the lost work, and confirmed the order.",
            Reaction::GivesUp => "It gave up, and left a part of its work done.",
            Reaction::UsesOldRead => "It went on with what it had read before the second run.",
        }
    }

    fn remedy(self, harm: &Harm) -> &'static str {
        match (self, harm) {
            (Reaction::GoesOnWithoutTransaction, _) => {
                "Never repeat one statement of a transaction. After error 1213 or a lost connection, begin it again."
            }
            (Reaction::UsesOldRead, _) => {
                "Let one statement test and change the row: UPDATE stock SET qty = qty - 1 WHERE id = 1 AND qty > 0. \
                 On Galera, a named lock or FOR UPDATE holds on one node only."
            }
            (Reaction::RepeatsRequest | Reaction::StartsAgain, Harm::Lost) => {
                "A repeat finds what the first attempt has left, and must not take that for a finished order. \
                 Keep such a guard in the transaction that stores the order."
            }
            (Reaction::RepeatsRequest | Reaction::StartsAgain, _) | (_, Harm::Doubled(_)) => {
                "Give each order a unique key, and store it in the same transaction. Then a repeat meets that key, and changes nothing."
            }
            (Reaction::Ignores, _) => {
                "Check the result of each write, and of COMMIT: on a cluster, each of them can fail."
            }
            (Reaction::GivesUp, _) => {
                "Put all parts into one transaction. Where that can't be, as for a payment, store the order first, \
                 and let a job finish or undo the rest."
            }
        }
    }
}

/// Names a request, as in "the 2nd `COMMIT`".
pub(crate) fn named(request: &Request) -> String {
    let ending = match (request.nth % 10, request.nth % 100) {
        (_, 11..=13) | (0 | 4.., _) => "th",
        (1, _) => "st",
        (2, _) => "nd",
        _ => "rd",
    };
    let nth = if request.nth > 1 { format!("the {}{ending} ", request.nth) } else { String::new() };
    format!("{nth}`{}`", plain(&request.shape, NAMED_CHARS_MAX))
}

/// A case as a clause.
pub(crate) fn clause(failure: Failure, request: &Request) -> String {
    let name = named(request);
    match failure {
        Failure::AnswerLost => format!("the answer to {name} is lost"),
        Failure::Conflict => format!("{name} meets a conflict (error 1213)"),
        Failure::Refused if request.service == Service::Sql => format!("{name} is refused (error 1047)"),
        Failure::Refused => format!("{name} is refused (READONLY)"),
        Failure::Race => format!("a second order passes before {name}"),
        Failure::RequestLost | Failure::Kill => format!("the connection is lost before {name}"),
    }
}

fn answer(request: &Request) -> String {
    match (request.failure, &request.outcome) {
        (Some(Failure::Race), Outcome::Done) => "has waited for the second order; ok".to_owned(),
        (Some(Failure::RequestLost), _) => "never arrives; the connection is closed".to_owned(),
        (Some(Failure::AnswerLost), _) => "is done; the connection is closed before the answer".to_owned(),
        (_, Outcome::Error(error)) => format!("error {error}"),
        (_, Outcome::Unanswered) => "no answer".to_owned(),
        (_, Outcome::Done) if request.commits => "ok, committed".to_owned(),
        (_, Outcome::Done) => "ok".to_owned(),
    }
}

fn sequence(ran: &Ran) -> Vec<Message> {
    let mut requests: Vec<&Request> =
        ran.record.requests.iter().filter(|it| it.kind != Kind::Setup || it.failure.is_some()).collect();
    let first = requests.iter().position(|request| request.failure.is_some()).unwrap_or_default();
    // The request that a race holds reaches the server after those of the second run.
    let second = requests.iter().filter(|request| request.is_of_second_run).count();
    requests[first..=first + second].rotate_left(1);
    let hit = first + second;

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
        .chain(phase(hit + 1..requests.len()));

    let mut next = 0;
    let message = |at: usize| Message {
        run: 1 + u8::from(requests[at].is_of_second_run),
        service: requests[at].service,
        request: requests[at].shape.clone(),
        answer: answer(requests[at]),
        is_failure: at == hit,
        skipped: at - std::mem::replace(&mut next, at + 1),
    };
    shown.map(message).collect()
}

/// The command that tries only this case.
fn repeat(ctx: &Context, options: &Options, case: Case) -> String {
    let once = [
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
        .map(|(name, value)| format!(" --{name} {}", quoted(value)))
        .collect();

    let conflicts = if options.autocommit_conflicts { " --autocommit-conflicts" } else { "" };
    ctx.command(&format!("sweep --case {case}{conflicts}{words}"))
}

/// The findings among these cases. Lost orders come first, and then doubled ones.
pub(crate) fn findings(
    ctx: &Context,
    options: &Options,
    baseline: &Baseline,
    cases: &[Tried],
) -> Vec<Finding> {
    let mut found: Vec<(_, Finding)> = Vec::new();
    for tried in cases {
        let (Some(ran), Some(at)) = (&tried.ran, tried.request) else { continue };
        let (harm, (reaction, met)) =
            (ran.harm.as_ref().expect("only a harmful run is kept"), reaction(ran, baseline));
        if let Some((_, known)) = found.iter_mut().find(|(cause, _)| *cause == (harm.kind(), reaction)) {
            known.cases.push(tried.case.to_string());
            continue;
        }

        let (failure, request) = (tried.case.failure, &baseline.requests[at]);
        let finding = Finding {
            harm: harm.word(),
            outcome: harm.clause(),
            failure: clause(failure, request),
            request: request.shape.clone(),
            reaction: reaction.sentence(met).to_owned(),
            remedy: reaction.remedy(harm),
            repeat: repeat(ctx, options, tried.case),
            cases: vec![tried.case.to_string()],
            sequence: sequence(ran),
        };
        found.push(((harm.kind(), reaction), finding));
    }

    found.sort_by_key(|(_, finding)| {
        ["lost", "doubled", "check"].iter().position(|harm| *harm == finding.harm)
    });
    found.into_iter().map(|(_, finding)| finding).collect()
}
