//! Chooses the cases of a sweep: which failures each request can get in production, and which of them are worth a run.

use crate::Options;
use crate::accepted::Accepted;
use crate::baseline::Baseline;
use crate::runs::Ran;
use plait_control::aim::{Case, Change, Client, Failure, Kind, Request, Service};
use serde::Serialize;
use std::collections::BTreeMap;
use std::time::Duration;

/// In a run with more requests than this, reads that follow reads are left out.
const SHORT_RUN_MAX: usize = 50;
pub(crate) const NEEDS_GALERA: &str =
    "it depends on a lock, which Galera has on one node only; use --real sql";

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
    /// Its run, and the one that has confirmed a harm or a difference.
    pub runs: Vec<Ran>,
    /// True if its order was stored, or stored again, after its run.
    pub is_late: bool,
    pub took: Duration,
}

impl Tried {
    fn new(case: Case, request: Option<usize>, (fate, why): (Fate, &str)) -> Tried {
        Tried {
            case,
            request,
            fate,
            why: why.to_owned(),
            runs: Vec::new(),
            is_late: false,
            took: Duration::ZERO,
        }
    }
}

fn is_about_data(request: &Request) -> bool {
    request.kind != Kind::Setup || request.may_conflict || request.commits
}

fn changes(request: &Request) -> bool {
    request.commits || request.kind >= Kind::Write
}

/// What the choice of cases depends on, besides the requests.
pub(crate) struct Choice<'a> {
    pub baseline: &'a Baseline,
    pub options: &'a Options,
    pub accepted: &'a Accepted,
    /// True if a check or the effect can show the harm of a race.
    pub judges_races: bool,
    /// True if the SQL service is too good for races that depend on locks.
    pub shares_locks: bool,
}

impl Choice<'_> {
    /// The last earlier request that is about data.
    fn before(&self, at: usize) -> Option<&Request> {
        self.baseline.requests[..at].iter().rfind(|request| is_about_data(request))
    }

    /// True if the client has sent this request without waiting for the answer before it.
    fn is_follower(&self, at: usize) -> bool {
        let requests = &self.baseline.requests;
        let earlier = requests[..at].iter().rfind(|it| it.connection == requests[at].connection);
        earlier.is_some_and(|it| it.has_follower && self.baseline.is_steady(it))
    }

    /// True if this request begins a pipeline, of which a later one commits.
    fn begins_pipeline(&self, at: usize) -> bool {
        let requests = &self.baseline.requests;
        let own = || requests[at..].iter().filter(|it| it.connection == requests[at].connection);
        !self.is_follower(at)
            && own().zip(own().skip(1)).take_while(|(it, _)| it.has_follower).any(|(_, next)| next.commits)
    }

    /// True if this request is a read while its client has uncommitted rows, on any connection.
    fn reads_in_transaction(&self, at: usize) -> bool {
        let request = &self.baseline.requests[at];
        let earlier = self.baseline.requests[..at].iter().filter(|it| it.client == request.client);
        let last: BTreeMap<u64, &Request> = earlier.map(|it| (it.connection, it)).collect();

        let is_open = |it: &&Request| {
            it.may_conflict && !it.commits && !it.ends_transaction && it.kind != Kind::Rollback
        };
        matches!(request.kind, Kind::Read | Kind::LockingRead) && last.values().any(is_open)
    }

    /// True if production can give this failure to a request, and the user wants it.
    fn is_possible(&self, failure: Failure, at: usize) -> bool {
        let (requests, options) = (&self.baseline.requests, self.options);
        let request = &requests[at];
        let commits_to = |it: &Request, service| it.commits && it.service == service;
        let commits_rows = request.may_commit && commits_to(request, Service::Sql);
        let may_race = self.judges_races
            && self.before(at).is_some()
            && !request.is_poll
            && !self.baseline.is_of_settle(request);

        match failure {
            _ if options.rubric.as_ref().is_some_and(|rubric| !rubric.faults.contains(&failure)) => false,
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
            Failure::PipelineLost => self.begins_pipeline(at),
            Failure::AmbiguousCommit | Failure::AmbiguousRollback => commits_rows,
            Failure::CommitLate => options.late_commits && commits_rows,
            Failure::AnswerLate => request.commits || self.reads_in_transaction(at),
            Failure::Crash => request.commits && matches!(request.client, Client::Worker(_)),
            Failure::StaleRead => {
                options.stale_reads
                    && commits_rows
                    && requests[at..].iter().any(|it| it.is_for_reader && it.kind == Kind::Read)
            }
            Failure::WriteLost => {
                options.lost_writes && commits_to(request, Service::Cache) && !request.is_poll
            }
            Failure::FailoverRace => {
                options.lost_writes
                    && may_race
                    && requests[..at].iter().any(|it| commits_to(it, Service::Cache))
            }
            Failure::RequestLost | Failure::AnswerLost | Failure::Kill | Failure::KillBeforeReply => true,
        }
    }

    /// The reason why a possible case is not worth a run.
    fn needless(&self, failure: Failure, at: usize, is_long: bool) -> Option<&'static str> {
        let request = &self.baseline.requests[at];
        let follows_change = self.before(at).is_none_or(changes);
        let is_queued =
            request.service == Service::Cache && request.kind == Kind::Write && !request.may_commit;
        let has_written = || {
            self.baseline.requests[..at]
                .iter()
                .any(|it| it.connection == request.connection && it.needs_writable())
        };
        if self.accepted.leaves_out("fault", failure.word()) {
            Some("the file of accepted effects leaves this fault out")
        } else if failure == Failure::PipelineLost {
            None
        } else if failure == Failure::ReadOnly && has_written() {
            Some("its connection has this case at its first write")
        } else if !is_about_data(request) {
            Some("it only sets its connection up")
        } else if failure == Failure::AnswerLost && !request.commits {
            Some("it commits nothing, so this is the same as a lost request")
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

    /// True if only one connection ever locks, that of the only worker. Its races are tried, to see if a rival comes.
    fn has_one_locker(&self) -> bool {
        self.options.workers.len() == 1 && self.baseline.has_queue && self.baseline.lockers == 1
    }

    fn first_fate(&self, failure: Failure, at: usize, is_named: bool, is_long: bool) -> (Fate, &'static str) {
        let request = &self.baseline.requests[at];
        match self.needless(failure, at, is_long).filter(|_| !is_named && !self.options.all) {
            _ if !is_named && !self.options.cases.is_empty() => (Fate::LeftOut, "--case does not name it"),
            _ if !is_named && !self.baseline.is_steady(request) => {
                (Fate::LeftOut, "not each run sends its request")
            }
            Some(why) => (Fate::LeftOut, why),
            None if failure.is_race()
                && request.holds_lock
                && self.shares_locks
                && !self.has_one_locker() =>
            {
                (Fate::NeedsGalera, NEEDS_GALERA)
            }
            None => (Fate::OutOfTime, "the time limit came first"),
        }
    }

    /// All possible cases. Those of writes and commits come first, and races last.
    pub fn cases(&self) -> Vec<Tried> {
        let requests = &self.baseline.requests;
        let is_long = requests.iter().filter(|request| is_about_data(request)).count() > SHORT_RUN_MAX;
        let (mut cases, mut text_counts) = (Vec::new(), BTreeMap::new());

        for (at, request) in requests.iter().enumerate() {
            let nth = *text_counts.entry(request.text_key).and_modify(|count| *count += 1).or_insert(1);
            for failure in Failure::SWEPT.into_iter().filter(|failure| self.is_possible(*failure, at)) {
                let released = Some(Case { failure, key: request.text_key, nth })
                    .filter(|_| self.options.workers.is_empty());
                let named = released
                    .into_iter()
                    .chain([request.case(failure)])
                    .find(|case| self.options.cases.contains(case));
                let fate = self.first_fate(failure, at, named.is_some(), is_long);
                cases.push(Tried::new(named.unwrap_or(request.case(failure)), Some(at), fate));
            }
        }

        cases.sort_by_key(|tried| {
            let request = &requests[tried.request.expect("each has one so far")];
            (tried.case.failure.is_race(), !request.commits, !changes(request))
        });
        let why = "the command no longer sends its request, or that can't have this failure";
        for case in &self.options.cases {
            if cases.iter().all(|it| it.case != *case) {
                cases.push(Tried::new(*case, None, (Fate::NotReached, why)));
            }
        }
        cases
    }
}
