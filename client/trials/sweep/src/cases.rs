//! Chooses the cases of a sweep: which failures each request can get in production, and which of them are worth a run.

use crate::Options;
use crate::baseline::Baseline;
use crate::runs::Ran;
use plait_control::aim::{Case, Failure, Kind, Request, Service};
use serde::Serialize;

/// In a run with more requests than this, reads that follow reads are left out.
const SHORT_RUN_MAX: usize = 50;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Fate {
    Sound,
    /// The data is sound. The command has failed although its order is stored, so a buyer would order again.
    Unconfirmed,
    Harmful,
    /// It was run, and did not show what the failure does.
    NotReached,
    /// It can hardly differ from another case, or was not asked for.
    LeftOut,
    /// It is a race that depends on locks, which Plait's SQL has on all nodes.
    NeedsGalera,
    /// It is to be tried. It stays so if the time is up first.
    OutOfTime,
}

pub(crate) struct Tried {
    pub case: Case,
    /// The place of its request in the baseline. `None` if the user has named a case that has none.
    pub request: Option<usize>,
    pub fate: Fate,
    /// The reason for its fate, as a clause.
    pub why: String,
    /// The run, if it was harmful.
    pub ran: Option<Ran>,
}

fn is_about_data(request: &Request) -> bool {
    request.kind != Kind::Setup || request.may_conflict || request.commits
}

fn changes(request: &Request) -> bool {
    request.commits || request.kind >= Kind::Write
}

/// True if production can give this failure to a request. `before` is the last earlier one that is about data.
fn is_possible(failure: Failure, request: &Request, before: Option<&Request>, options: &Options) -> bool {
    match failure {
        Failure::Conflict => {
            // Galera itself repeats a statement outside a transaction.
            let is_alone = request.service == Service::Sql && request.kind == Kind::Write && request.commits;
            request.may_conflict || is_alone && options.autocommit_conflicts
        }
        Failure::Refused => request.may_be_refused(),
        Failure::Race => before.is_some() && options.checks.len() + options.check_commands.len() > 0,
        _ => true,
    }
}

/// The reason why a possible case is not worth a run.
fn needless(
    failure: Failure,
    request: &Request,
    before: Option<&Request>,
    is_long: bool,
) -> Option<&'static str> {
    let follows_change = before.is_none_or(changes);
    if !is_about_data(request) {
        Some("it only sets its connection up")
    } else if failure == Failure::AnswerLost && !request.commits {
        Some("it commits nothing, so this is the same as a lost request")
    } else if is_long && failure == Failure::Race && (follows_change || !changes(request)) {
        Some("it is not the first write after a read")
    } else if is_long && !changes(request) && !follows_change {
        Some("nothing was written since the request before it")
    } else {
        None
    }
}

/// All possible cases. Those of writes and commits come first, and races last.
pub(crate) fn choose(baseline: &Baseline, options: &Options, shares_locks: bool) -> Vec<Tried> {
    let is_long = baseline.requests.iter().filter(|request| is_about_data(request)).count() > SHORT_RUN_MAX;
    let (mut cases, mut before) = (Vec::new(), None);

    for (at, request) in baseline.requests.iter().enumerate() {
        for failure in Failure::SWEPT {
            let (case, is_named) = (request.case(failure), options.cases.contains(&request.case(failure)));
            if !is_possible(failure, request, before, options) {
                continue;
            }

            let needless = needless(failure, request, before, is_long).filter(|_| !is_named && !options.all);
            let (fate, why) = match needless {
                _ if !is_named && !options.cases.is_empty() => (Fate::LeftOut, "--case does not name it"),
                _ if !is_named && !baseline.is_steady(request) => {
                    (Fate::LeftOut, "not each run sends its request")
                }
                Some(why) => (Fate::LeftOut, why),
                None if failure == Failure::Race && request.holds_lock && shares_locks => (
                    Fate::NeedsGalera,
                    "it depends on a lock, which Galera has on one node only; use --real sql",
                ),
                None => (Fate::OutOfTime, "the time limit came first"),
            };
            cases.push(Tried { case, request: Some(at), fate, why: why.to_owned(), ran: None });
        }
        before = Some(request).filter(|request| is_about_data(request)).or(before);
    }

    cases.sort_by_key(|tried| {
        let request = &baseline.requests[tried.request.expect("each has one so far")];
        (tried.case.failure == Failure::Race, !request.commits, !changes(request))
    });
    let missing: Vec<Case> =
        options.cases.iter().copied().filter(|case| cases.iter().all(|it| it.case != *case)).collect();
    let why = "the command no longer sends its request, or that can't have this failure";
    cases.extend(missing.into_iter().map(|case| Tried {
        case,
        request: None,
        fate: Fate::NotReached,
        why: why.to_owned(),
        ran: None,
    }));
    cases
}
