//! Chooses the cases of a sweep: which failures each request can get in production, and which of them are worth a run.

use crate::Options;
use crate::accepted::Accepted;
use crate::baseline::Baseline;
use crate::runs::{Ran, Runner};
use plait_control::aim::{Branch, Case, Change, Client, Failure, Kind, Request, Service};
use plait_control::like::Like;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// In a run with more requests than this, reads that follow reads are left out.
const SHORT_RUN_MAX: usize = 50;
pub(crate) const IS_KNOWN: &str = "the accepted file has it as a known finding";

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Fate {
    Sound,
    /// The data is sound. The command has failed although its order is stored, so a buyer would order again.
    Unconfirmed,
    Harmful,
    /// Its effect is not the usual one, and only the user can tell whether that is harm.
    Differs,
    /// It was run, and did not show what the failure does.
    NotReached,
    /// It can hardly differ from another case, or was not asked for.
    LeftOut,
    /// It is a race that has met a lock, which Plait's SQL has on all nodes.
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
    /// Its run, and the one that has confirmed a harm or a difference.
    pub runs: Vec<Ran>,
    /// True if its order was stored, or stored again, after its run.
    pub is_late: bool,
    /// True once the job with this list has begun it.
    pub is_taken: bool,
    pub took: Duration,
}

impl Tried {
    pub fn new(case: Case, request: Option<usize>, (fate, why): (Fate, &str)) -> Tried {
        Tried {
            case,
            request,
            fate,
            why: why.to_owned(),
            runs: Vec::new(),
            is_late: false,
            is_taken: false,
            took: Duration::ZERO,
        }
    }
}

fn is_about_data(request: &Request) -> bool {
    request.kind != Kind::Setup || request.may_conflict || request.commits
}

/// True if only a cluster can give this failure to a request. One server has error 1213 only where a statement waits for a lock.
fn needs_cluster(failure: Failure, request: &Request) -> bool {
    match failure {
        Failure::AmbiguousCommit | Failure::AmbiguousRollback => true,
        Failure::Refused => request.service == Service::Sql,
        Failure::Conflict => !matches!(request.kind, Kind::Write | Kind::LockingRead),
        _ => false,
    }
}

fn changes(request: &Request) -> bool {
    request.commits || request.kind >= Kind::Write
}

/// Chooses the cases of one branch.
struct Choice<'a> {
    branch: Branch,
    requests: &'a [Request],
    baseline: &'a Baseline,
    options: &'a Options,
    accepted: &'a Accepted,
    /// True if a check or the effect can show the harm of a race.
    judges_races: bool,
    /// True if a process of the application outlives an order.
    has_company: bool,
}

impl Choice<'_> {
    /// Another branch keeps only the requests that each of its runs has sent.
    fn is_steady(&self, request: &Request) -> bool {
        self.branch != Branch::Usual || self.baseline.is_steady(request)
    }

    /// The last earlier request that is about data.
    fn before(&self, at: usize) -> Option<&Request> {
        self.requests[..at].iter().rfind(|request| is_about_data(request))
    }

    /// True if the client has sent this request without waiting for the answer before it.
    fn is_follower(&self, at: usize) -> bool {
        let requests = self.requests;
        let earlier = requests[..at].iter().rfind(|it| it.connection == requests[at].connection);
        earlier.is_some_and(|it| it.has_follower && self.is_steady(it))
    }

    /// True if this request begins a pipeline, of which a later one commits.
    fn begins_pipeline(&self, at: usize) -> bool {
        let requests = self.requests;
        let own = || requests[at..].iter().filter(|it| it.connection == requests[at].connection);
        !self.is_follower(at)
            && own().zip(own().skip(1)).take_while(|(it, _)| it.has_follower).any(|(_, next)| next.commits)
    }

    /// True if production can give this failure to a request, and the user wants it.
    fn is_possible(&self, failure: Failure, at: usize) -> bool {
        let (requests, options) = (self.requests, self.options);
        let request = &requests[at];
        let commits_to = |it: &Request, service| it.commits && it.service == service;
        let commits_rows = request.may_commit && commits_to(request, Service::Sql);
        let may_race = self.judges_races
            && self.branch != Branch::Next
            && self.before(at).is_some()
            && !request.is_poll
            && !self.baseline.is_of_settle(request);

        match failure {
            _ if options.rubric.as_ref().is_some_and(|rubric| !rubric.faults.contains(&failure)) => false,
            _ if options.faults.as_ref().is_some_and(|faults| !faults.contains(&failure)) => false,
            _ if options.like == Some(Like::Innodb) && needs_cluster(failure, request) => false,
            // Galera repeats a single statement that came as text, once. A new row hardly meets two conflicts.
            Failure::Conflict => {
                let is_repeated =
                    request.change == Change::Adds && !request.is_prepared && !request.ends_transaction;
                request.may_conflict || commits_rows && (!is_repeated || options.autocommit_conflicts)
            }
            Failure::Refused => request.may_be_refused,
            Failure::ReadOnly => request.needs_writable(),
            Failure::LockTimeout => request.may_wait_for_lock(),
            Failure::Race => may_race,
            Failure::DoubleClick => may_race && self.branch == Branch::Usual,
            Failure::Outage => !request.is_poll,
            Failure::Silent => self.has_company && request.client != Client::Command && !request.is_poll,
            Failure::Dropped => request.holds_lock && request.kind == Kind::Read && !request.may_conflict,
            Failure::PipelineLost => self.begins_pipeline(at),
            Failure::AmbiguousCommit | Failure::AmbiguousRollback => commits_rows,
            Failure::CommitLate => options.late_commits && commits_rows,
            Failure::AnswerLate => request.commits || matches!(request.kind, Kind::Read | Kind::LockingRead),
            Failure::Crash => request.commits && matches!(request.client, Client::Worker(_)),
            Failure::StaleRead => {
                let is_elsewhere = |it: &Request| {
                    options.lags_everywhere()
                        && it.service == Service::Sql
                        && it.connection != request.connection
                };
                options.stale_reads
                    && commits_rows
                    && requests[at..]
                        .iter()
                        .any(|it| it.kind == Kind::Read && (it.is_for_reader || is_elsewhere(it)))
            }
            Failure::WriteLost => {
                options.lost_writes && commits_to(request, Service::Cache) && !request.is_poll
            }
            Failure::FailoverRace => {
                options.lost_writes
                    && may_race
                    && requests[..at].iter().any(|it| commits_to(it, Service::Cache))
            }
            Failure::CacheRestart => {
                let is_of_cache =
                    |it: &Request| it.service == Service::Cache && is_about_data(it) && !it.is_poll;
                !self.baseline.set_up_keys.is_empty() && requests.iter().position(is_of_cache) == Some(at)
            }
            Failure::RequestLost
            | Failure::AnswerLost
            | Failure::Kill
            | Failure::KillBeforeReply
            | Failure::Hold => true,
        }
    }

    /// The reason why a possible case is not worth a run.
    fn needless(&self, failure: Failure, at: usize, is_long: bool) -> Option<&'static str> {
        let request = &self.requests[at];
        let follows_change = self.before(at).is_none_or(changes);
        let is_queued =
            request.service == Service::Cache && request.kind == Kind::Write && !request.may_commit;
        let has_written = || {
            self.requests[..at].iter().any(|it| it.connection == request.connection && it.needs_writable())
        };
        let is_first_of_service =
            || self.requests[..at].iter().all(|it| it.service != request.service || !is_about_data(it));

        let is_first_of_client = || {
            let is_alike = |it: &Request| (it.client, it.service) == (request.client, request.service);
            !self.requests[..at].iter().any(|it| is_alike(it) && is_about_data(it) && !it.is_poll)
        };

        // A line for a fault also covers the fault that only adds to it.
        let simpler = match failure {
            Failure::Outage | Failure::Dropped => Failure::RequestLost,
            Failure::DoubleClick => Failure::Race,
            _ => failure,
        };
        if [failure, simpler].iter().any(|it| self.accepted.leaves_out("fault", it.word())) {
            Some("the file of accepted effects leaves this fault out")
        } else if matches!(failure, Failure::PipelineLost | Failure::CacheRestart) {
            None
        } else if failure == Failure::ReadOnly {
            has_written().then_some("its connection has this case at its first write")
        } else if !is_about_data(request) {
            Some("it only sets its connection up")
        } else if failure == Failure::AnswerLost && !request.commits {
            Some("it commits nothing, so this is the same as a lost request")
        } else if failure == Failure::Outage && !request.commits && !is_first_of_service() {
            Some("an outage is tried at the first request and at the commits")
        } else if failure == Failure::Silent && self.baseline.has_queue {
            Some("a job without a time-out would be awaited for all of --wait-limit")
        } else if failure == Failure::Silent {
            (!is_first_of_client()).then_some("silence is tried at a client's first request")
        } else if failure == Failure::DoubleClick && !changes(request) {
            Some("the next write has the same case")
        } else if is_queued && failure != Failure::Refused {
            Some("it only waits for EXEC, which has the same case")
        } else if is_long && failure.is_race() && (follows_change || !changes(request)) {
            Some("it is not the first write after a read")
        } else if is_long && !changes(request) && !follows_change {
            Some("nothing was written since the request before it")
        } else {
            None
        }
    }

    /// True if this request is one of those at which another branch gets cases: one of its own writes, the commit before
    /// such a write, or the commit of it. An assignment gets cases at all.
    fn is_own(&self, at: usize) -> bool {
        let Some(path) = self.baseline.branches.get(&self.branch).filter(|_| self.options.rubric.is_none())
        else {
            return true;
        };
        let is_own_write = |it: &Request| path.own_writes.contains(&it.key) && it.nth == 1;

        let request = &self.requests[at];
        let mut earlier = self.requests[..at].iter().rev().filter(|it| it.connection == request.connection);
        let commits_one = earlier.by_ref().take_while(|it| !it.commits).any(is_own_write);
        let precedes_one = self.requests[at + 1..].iter().find(|it| changes(it)).is_some_and(is_own_write);
        is_own_write(request) || request.commits && (commits_one || precedes_one)
    }

    fn first_fate(&self, case: Case, at: usize, is_named: bool, is_long: bool) -> (Fate, &'static str) {
        match self.needless(case.failure, at, is_long).filter(|_| !is_named && !self.options.all) {
            _ if !is_named && !self.options.cases.is_empty() => (Fate::LeftOut, "--case does not name it"),
            _ if !is_named && !self.is_steady(&self.requests[at]) => {
                (Fate::LeftOut, "not each run sends its request")
            }
            _ if !is_named && self.accepted.leaves_out("case", &case.to_string()) => {
                (Fate::LeftOut, IS_KNOWN)
            }
            Some(why) => (Fate::LeftOut, why),
            None => (Fate::OutOfTime, "the time limit came first"),
        }
    }

    /// All possible cases. `first` is the place of the branch's first request among all that are recorded.
    fn cases(&self, first: usize) -> Vec<Tried> {
        let is_long = self.requests.iter().filter(|request| is_about_data(request)).count() > SHORT_RUN_MAX;
        let (mut cases, mut text_counts) = (Vec::new(), BTreeMap::new());
        let branch = self.branch;

        for (at, request) in self.requests.iter().enumerate() {
            let nth = *text_counts.entry(request.text_key).and_modify(|count| *count += 1).or_insert(1);
            for failure in
                Failure::SWEPT.into_iter().filter(|it| self.is_own(at) && self.is_possible(*it, at))
            {
                let case = Case { branch, ..request.case(failure) };
                let released =
                    self.options.workers.is_empty().then_some(Case { key: request.text_key, nth, ..case });
                let named = released.into_iter().chain([case]).find(|case| self.options.cases.contains(case));

                let fate = self.first_fate(case, at, named.is_some(), is_long);
                cases.push(Tried::new(named.unwrap_or(case), Some(first + at), fate));
            }
        }
        cases
    }
}

/// All possible cases. Those of writes and commits come first, and races last.
pub(crate) fn choose(runner: &Runner<'_>, has_company: bool) -> Vec<Tried> {
    let (baseline, options) = (&runner.baseline, runner.options);
    let judges_races = runner.judges_races();
    let mut cases = Vec::new();
    let mut first = 0;

    for branch in [Branch::Usual].into_iter().chain(baseline.branches.keys().copied()) {
        let requests = baseline.requests_of(branch);
        let accepted = &runner.subject.accepted;
        cases.extend(
            Choice { branch, requests, baseline, options, accepted, judges_races, has_company }.cases(first),
        );
        first += requests.len();
    }

    cases.sort_by_cached_key(|tried| {
        let request = baseline.request(tried.request.expect("each has one so far"));
        let failure = tried.case.failure;
        // A student is shown the simplest case: one of the faults that the assignment names first.
        let rank = options.rubric.as_ref().and_then(|it| it.faults.iter().position(|own| *own == failure));
        (
            rank,
            failure == Failure::DoubleClick,
            failure.is_race(),
            matches!(failure, Failure::Outage | Failure::Silent | Failure::CacheRestart),
            !request.commits,
            !changes(request),
        )
    });

    let why = "the command no longer sends its request, or that can't have this failure";
    for case in &options.cases {
        if cases.iter().all(|it| it.case != *case) {
            cases.push(Tried::new(*case, None, (Fate::NotReached, why)));
        }
    }
    cases
}

/// A fault, its client and its service. A late answer in a transaction also has its connection, and whether it commits.
type SlowKind = (Failure, Client, Service, Option<(u64, bool)>);

/// A late answer and an outage take seconds if the application sits them out. This leaves out the like of such a case.
#[derive(Default)]
pub(crate) struct SlowCases {
    endured: BTreeSet<SlowKind>,
}

impl SlowCases {
    fn kind(failure: Failure, request: &Request) -> SlowKind {
        let is_of_write = failure == Failure::AnswerLate && (request.commits || request.may_conflict);
        (
            failure,
            request.client,
            request.service,
            is_of_write.then_some((request.connection, request.commits)),
        )
    }

    /// The reason to leave a case out.
    pub fn excuse(&self, failure: Failure, request: &Request) -> Option<&'static str> {
        let why = match failure {
            Failure::Outage => "its client has sat out an outage of this service",
            _ => "its connection has shown no time-out",
        };
        self.endured.contains(&SlowCases::kind(failure, request)).then_some(why)
    }

    pub fn note(&mut self, tried: &Tried, request: &Request, baseline: &Baseline) {
        let is_endured = |ran: &Ran| match tried.case.failure {
            Failure::AnswerLate => tried.fate == Fate::Sound && ran.has_waited(baseline),
            Failure::Outage => baseline.has_queue || tried.fate == Fate::Sound && ran.successes() > 0,
            _ => false,
        };
        if tried.runs.first().is_some_and(is_endured) {
            self.endured.insert(SlowCases::kind(tried.case.failure, request));
        }
    }
}

#[test]
fn a_long_operation_keeps_a_case_of_each_fault_whatever_its_first_write_is() {
    for first in [Kind::LockingRead, Kind::Write] {
        let request = |kind: Kind| {
            let commits = kind == Kind::Commit;
            Request {
                kind,
                commits,
                may_commit: commits,
                may_conflict: kind > Kind::Read,
                ..Request::default()
            }
        };
        let kinds =
            [vec![Kind::Read; SHORT_RUN_MAX], vec![first, Kind::Read, Kind::Write, Kind::Commit]].concat();
        let requests: Vec<Request> = kinds.into_iter().map(request).collect();
        let choice = Choice {
            branch: Branch::Usual,
            requests: &requests,
            baseline: &Baseline::default(),
            options: &Options::default(),
            accepted: &Accepted::default(),
            judges_races: true,
            has_company: false,
        };

        for failure in Failure::SWEPT {
            let possible: Vec<usize> =
                (0..requests.len()).filter(|at| choice.is_possible(failure, *at)).collect();
            let is_tried = possible.iter().any(|at| choice.needless(failure, *at, true).is_none());
            assert!(
                is_tried || possible.is_empty() && failure != Failure::ReadOnly,
                "{first:?}, {failure:?}"
            );
        }
    }
}
