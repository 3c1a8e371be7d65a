//! The end of a statement that has searched keys with locks: it answers only after its inquiry (`inquiries`).
//!
//! The statement stays as it is while the first answers are under way, because they are usually clear. It is undone, and runs
//! again, if it must wait or if another node has committed among its keys meanwhile.
//! Invariant: a statement that answers has seen, or waited for, each write that was open among its keys when it was sent.
//! Otherwise certification lets at most one of the two commit.

use super::inquiries::{Inquiry, Question, Stage};
use super::retry::not_waiting;
use super::starving::Starving;
use crate::local::Local;
use crate::session::work::{WaitsFor, Working, order};
use crate::session::{Context, Flow, Job, Phase, Progress, Session};
use plait_base::rare::{self, Site};
use plait_base::{Mono, Wall};
use plait_store::txn::Searched;
use plait_store::zoo::{self, Bug};
use plait_store::{Error, LockMode, Store, Verdict};
use std::time::Duration;

/// A statement asks again after each wait, until it has asked so often or has spent so many units of work. New
/// transactions can overtake it each time, so it also stops after two questions that have taken two leases.
const QUESTIONS_MAX: usize = 8;
const SPENT_MAX: u64 = 20_000;
/// Even if the statement waits for no lock, the first answers may take so many times the patience with a silent node.
const ANSWERS_PATIENCES: u32 = 16;

pub(super) const OTHER_NODE: &str = "another transaction of the cluster, for a row,";

/// The questions of a statement, over all its attempts.
#[derive(Default)]
pub(crate) struct Asked {
    count: usize,
    first_at: Option<Wall>,
}

/// The outcome of a statement that has run, while it waits for the other nodes.
pub(crate) struct Unanswered {
    outcome: Result<(), Error>,
    since: Mono,
}

/// Returns whether an earlier question was about these keys. A row that has entered one of its ranges since is newer than
/// the statement, but one that it has found by its key may be anywhere.
fn was_asked(earlier: &[Searched], searched: &Searched, has_found_rows: bool) -> bool {
    let is_in_range = searched.mode != LockMode::Gap && !has_found_rows && !searched.skips;
    let is_range_of_table = |it: &Searched| it.mode == LockMode::Gap && it.space.0 == searched.space.0;
    earlier.iter().any(|it| it.covers(searched) || is_in_range && is_range_of_table(it))
}

impl Session {
    /// Called when a statement has run to its end, or to an error that its rows may have caused.
    pub(crate) fn ask_others(
        &mut self,
        job: &mut Job,
        mut working: Box<Working>,
        outcome: Result<(), Error>,
        store: &Store,
        local: &mut Local,
        ctx: &Context<'_>,
    ) -> Flow {
        let earlier = local.queues.end_inquiry(ctx.connection).filter(Inquiry::has_ended);
        let txn = working.own.as_mut().or(self.txn.as_mut()).expect("work has a transaction");
        let may_ask = local.queues.inquiries.has_others() && !ctx.galera && !working.is_told;
        let has_found_rows = txn.has_found_rows();
        let mut searches = if may_ask { txn.take_searches(outcome.is_err()) } else { Vec::new() };
        // The open writes in a table that the session has locked can't commit any more.
        let has_locked = |table: &str| {
            store.table_locks_against(table, LockMode::TableWrite).any(|lock| self.vars.locks.has(&lock.name))
        };
        if self.vars.locks.has_tables() {
            searches.retain(|it| !store.name_of(it.space.0).is_some_and(has_locked));
        }

        if searches.is_empty() {
            return self.conclude(job, working, outcome, store, ctx);
        }

        // The writes of an undone statement were hidden from others, so it must look again for theirs.
        let is_answered = |earlier: &Inquiry| {
            !txn.has_statement_written()
                && searches.iter().all(|it| was_asked(&earlier.question.searches, it, has_found_rows))
        };
        match earlier.filter(is_answered) {
            Some(earlier) if earlier.silent.is_empty() => {
                return self.conclude(job, working, outcome, store, ctx);
            }
            Some(mut earlier) => {
                earlier.question.searches = searches;
                local.queues.inquiries.resume(ctx.connection, earlier);
                let unanswered = Unanswered { outcome, since: ctx.now.mono };
                return self.waited_for_answers(job, working, unanswered, store, local, ctx);
            }
            None => {}
        }

        let Asked { count, first_at } = &mut working.asked;
        let waited = Duration::from_micros(first_at.map_or(0, |at| ctx.now.wall.0.abs_diff(at.0)));
        let is_exhausted = *count >= rare::size("questions", QUESTIONS_MAX)
            || *count > 0 && working.spent > SPENT_MAX
            || *count > 1 && waited > 2 * local.queues.inquiries.patience;
        let others_ask = !local.queues.inquiries.is_off && store.acts_as_one_server();
        // Those in its way may be waiting for the tables of a statement that has starved.
        if is_exhausted || !others_ask || matches!(job.starving, Starving::Holding) {
            rare::mark(Site::SearchCertified);
            txn.certify_searches(&searches, others_ask);
            return self.conclude(job, working, outcome, store, ctx);
        }

        *count += 1;
        let is_awaited = self.vars.locks.has_tables();
        let question = Question {
            since: *first_at.get_or_insert(ctx.now.wall),
            is_awaited,
            searches,
            ..Question::default()
        };
        local.queues.inquiries.ask(ctx.now.mono, ctx.connection, question);
        self.waited_for_answers(job, working, Unanswered { outcome, since: ctx.now.mono }, store, local, ctx)
    }

    pub(crate) fn waited_for_answers(
        &mut self,
        job: &mut Job,
        mut working: Box<Working>,
        unanswered: Unanswered,
        store: &Store,
        local: &mut Local,
        ctx: &Context<'_>,
    ) -> Flow {
        let inquiry = local.queues.inquiries.of(ctx.connection).expect("the statement has asked");
        let txn = working.own.as_mut().or(self.txn.as_mut()).expect("work has a transaction");
        let wait = local.queues.inquiries.patience * ANSWERS_PATIENCES;
        let due = unanswered.since + wait;

        let error = match inquiry.stage {
            Stage::Asking if inquiry.has_ended() => {
                if inquiry.silent.is_empty() || zoo::on(Bug::SilentNodeNotFenced) {
                    return self.answered(job, working, unanswered, store, local, ctx);
                }
                rare::mark(Site::NodeFenced);
                let op = txn.fence(store, &inquiry.question.searches, &inquiry.silent).encode();
                return order(job, working, WaitsFor::Fence(unanswered), op);
            }
            Stage::Asking if ctx.now.mono < due => {
                working.waits_for = WaitsFor::Answers(unanswered);
                job.phase = Phase::Work(working);
                return Flow::Return(Progress::Wait(due));
            }
            Stage::Asking => {
                Error::TimedOut { what: "the commits of the other nodes", waited_ms: wait.as_millis() as u64 }
            }
            _ if working.work.is_nowait() => not_waiting(),
            _ => {
                rare::mark(Site::OtherNodeAwaited);
                return self.wait_for_row_lock(job, working, ctx);
            }
        };

        // The commit must not certify a lock that the statement did not get.
        txn.forget();
        self.failed(job, working, error, store)
    }

    pub(crate) fn waited_for_fence(
        &mut self,
        job: &mut Job,
        working: Box<Working>,
        unanswered: Unanswered,
        store: &Store,
        local: &mut Local,
        ctx: &Context<'_>,
    ) -> Flow {
        let error = match job.verdict.take().expect("it was waited for") {
            Ok(Verdict::Done { .. }) => {
                local.queues.inquiries.fenced(ctx.connection);
                return self.answered(job, working, unanswered, store, local, ctx);
            }
            Ok(Verdict::Refused(error)) | Err(error) => error,
        };
        job.rest_on(store.applied());
        local.queues.end_inquiry(ctx.connection);

        let txn = working.own.as_ref().or(self.txn.as_ref()).expect("work has a transaction");
        let error = txn.named(error);
        self.failed(job, working, error, store)
    }

    /// No other node has an open write in the way any more, and this one has applied those that have committed.
    fn answered(
        &mut self,
        job: &mut Job,
        working: Box<Working>,
        Unanswered { outcome, .. }: Unanswered,
        store: &Store,
        local: &mut Local,
        ctx: &Context<'_>,
    ) -> Flow {
        let inquiry = local.queues.inquiries.of(ctx.connection).expect("the statement has asked");
        let txn = working.own.as_ref().or(self.txn.as_ref()).expect("work has a transaction");

        let has_seen_all = txn.has_seen_all(store, &inquiry.question.searches, |seqno| local.is_own(seqno))
            || zoo::on(Bug::CommitDuringQuestionMissed);
        if has_seen_all && !inquiry.must_skip_more {
            local.queues.set_inquiry_stage(ctx.connection, Stage::Passed);
            return self.conclude(job, working, outcome, store, ctx);
        }

        rare::mark(Site::SearchOvertaken);
        if let (None, Some(txn)) = (&working.own, &mut self.txn) {
            txn.forget();
        }
        local.queues.set_inquiry_stage(ctx.connection, Stage::Waiting);
        self.again(job, working, WaitsFor::Nothing)
    }
}
