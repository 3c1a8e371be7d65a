//! Replay: reruns a transaction after a conflict at COMMIT, if its answers stay the same. It needs `sql.replay`, because it
//! breaks the law of locks: the transaction takes its locks again, later than its client was told.
//!
//! A client that only wrote, and received "1 row affected" each time, cannot know when its statements were
//! executed. So after a conflict its statements are run again on the newest state. If each returns the same
//! answer as before, the COMMIT succeeds. (Galera replays only transactions that were certified and then
//! aborted locally.)
//! Invariant: the first write-set was refused, so nothing is written twice. A transaction is replayed only if
//! all its answers are recorded, and none of them contained rows or generated ids.

use crate::session::action::{Action, Work};
use crate::session::state::SavedState;
use crate::session::temporary::Temporary;
use crate::session::vars::Vars;
use crate::session::work::Working;
use crate::session::{Context, Flow, Job, Session};
use crate::statement::Statement;
use crate::statement::compiled::Parsed;
use plait_base::rare::{self, Site};
use plait_store::zoo::Bug;
use plait_store::{Datum, Done, Error, Isolation, StepResult, Store, zoo};
use std::sync::Arc;

/// Maximum number of recorded statements.
const STATEMENTS_MAX: usize = 64;
/// Maximum size of the texts and parameters of the recorded statements, in bytes.
const BYTES_MAX: usize = 64 << 10;
/// Maximum number of replays for one COMMIT.
const REPLAYS_MAX: u32 = 4;

/// Records the statements of a transaction for as long as a replay is still possible.
#[derive(Debug, Default)]
pub(crate) struct StatementLog {
    parts: Vec<Part>,
    bytes: usize,
    /// True if the transaction did something that is not recorded. It cannot be replayed then.
    lost: bool,
}

#[derive(Debug, Clone)]
struct Part {
    query: Arc<Parsed>,
    params: Vec<Datum<'static>>,
    /// The state in which the statement found the session.
    before: SavedState,
    answer: Answer,
}

/// The answer to a statement, including values that the client can query later, such as the last insert id.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Answer {
    done: Done,
    warnings: u16,
    last_insert_id: i64,
}

/// A replay in progress.
pub(crate) struct Replay {
    parts: Vec<Part>,
    at: usize,
    isolation: Isolation,
    /// The error of the first COMMIT.
    lost: Error,
    tries_left: u32,
    /// Action that follows the commit.
    then: Option<Action>,
    /// Number of results that the request had before the replay.
    results: usize,
    /// The session's state and the parameters of the statement that commits.
    at_commit: SavedState,
    params: Vec<Datum<'static>>,
    /// The session's temporary tables. No recorded statement has used one, and a newer one must not hide its table.
    temporary: Temporary,
}

impl StatementLog {
    /// Marks the transaction as not replayable.
    pub(crate) fn forget(&mut self) {
        *self = StatementLog { lost: true, ..StatementLog::default() };
    }

    fn push(&mut self, part: Part, text_bytes: usize) {
        self.bytes += text_bytes + part.params.iter().map(Datum::bytes).sum::<usize>();
        if self.parts.len() >= STATEMENTS_MAX || self.bytes > BYTES_MAX || rare::forced(Site::ReplayGivenUp) {
            return self.forget();
        }
        self.parts.push(part);
    }
}

impl Session {
    /// Records a completed statement of the open transaction.
    pub(crate) fn log_statement(&mut self, job: &Job, working: &Working, ctx: &Context<'_>) {
        if !ctx.replays || self.txn.is_none() || self.log.lost {
            return;
        }
        let generated =
            |answer: &Answer| matches!(answer.done.insert_id, id if id != 0 && id == answer.last_insert_id);
        let answer = answer(job, working.results_before, &self.vars).filter(|answer| !generated(answer));
        let query = if let Work::Sql(statement) = &working.work { statement.replayable() } else { None };
        match (query, answer) {
            (Some(query), Some(answer)) => {
                let params = std::mem::take(&mut self.vars.params);
                self.log
                    .push(Part { query, params, before: working.before.clone(), answer }, job.text_bytes());
            }
            _ => self.log.forget(),
        }
    }

    /// Starts a replay of a transaction that failed at COMMIT with `error`, if that is possible.
    pub(crate) fn replay(
        &mut self,
        job: &mut Job,
        isolation: Isolation,
        log: StatementLog,
        then: Option<Action>,
        error: Error,
        ctx: &Context<'_>,
    ) -> Flow {
        let tries_left = job.replays_left.unwrap_or(REPLAYS_MAX);
        let lost = matches!(error, Error::Conflict { .. });
        if !lost || ctx.galera || log.lost || log.parts.is_empty() || tries_left == 0 {
            return Flow::Fail(error);
        }
        job.replays_left = Some(tries_left - 1);
        self.open(isolation);
        job.replay = Some(Box::new(Replay {
            parts: log.parts,
            at: 0,
            isolation,
            lost: error,
            tries_left: REPLAYS_MAX,
            then,
            results: job.results.len(),
            at_commit: self.vars.save(),
            temporary: std::mem::take(&mut self.vars.temporary),
            params: std::mem::take(&mut self.vars.params),
        }));
        Flow::Continue
    }

    /// Continues a replay: compares the last answer, and starts the next statement or the COMMIT.
    pub(crate) fn go_on_replaying(&mut self, job: &mut Job, store: &Store, ctx: &Context<'_>) -> Flow {
        let replay = job.replay.as_mut().expect("a replay is under way");
        if replay.at > 0 {
            let (results, before) = (replay.results, replay.parts[replay.at - 1].answer.clone());
            let same = answer(job, results, &self.vars) == Some(before);
            job.results.truncate(results);
            if !same && !zoo::on(Bug::ReplayBlind) {
                rare::mark(Site::ReplayDiffered);
                let replay = self.end_replay(job);
                self.txn = None;
                return Flow::Fail(replay.lost);
            }
        }
        let replay = job.replay.as_mut().expect("a replay is under way");
        if replay.at > 0 && replay.tries_left == REPLAYS_MAX && rare::forced(Site::ReplayRestarted) {
            return Flow::Fail(Error::Deadlock);
        }
        let Some(part) = replay.parts.get(replay.at) else {
            let replay = self.end_replay(job);
            self.replays += 1;
            return self.commit(job, store, ctx, replay.then);
        };
        replay.at += 1;
        self.vars.params = part.params.clone();
        self.vars.restore(&part.before);
        let action = Statement::action(Arc::clone(&part.query));
        self.act(job, action, store, ctx)
    }

    /// Returns the session to the statement that commits.
    fn end_replay(&mut self, job: &mut Job) -> Box<Replay> {
        let mut replay = job.replay.take().expect("a replay is under way");
        self.vars.restore(&replay.at_commit);
        self.vars.params = std::mem::take(&mut replay.params);
        self.vars.temporary = std::mem::take(&mut replay.temporary);
        replay
    }

    /// Handles a statement that failed during a replay. After another conflict, the replay restarts. `Err` is the
    /// error for the client.
    pub(crate) fn replay_failed(&mut self, job: &mut Job, error: Error) -> Result<(), Error> {
        let Some(replay) = &mut job.replay else { return Err(error) };
        if matches!(
            error,
            Error::Conflict { .. } | Error::NewerRow { .. } | Error::Deadlock | Error::TooOld { .. }
        ) && replay.tries_left > 0
        {
            replay.tries_left -= 1;
            if zoo::on(Bug::ReplaySkipsStatements) {
                replay.parts.drain(..replay.at.saturating_sub(1));
            }
            replay.at = 0;
            let isolation = replay.isolation;
            self.has_ended = error == Error::Deadlock;
            self.open(isolation);
            return Ok(());
        }
        let replay = self.end_replay(job);
        self.txn = None;
        Err(match error {
            Error::Internal { .. } => error,
            _ => replay.lost,
        })
    }
}

/// Returns the answer of the statement whose results start at index `before`. Returns `None` if the statement
/// produced rows or has no result.
fn answer(job: &Job, before: usize, vars: &Vars) -> Option<Answer> {
    match &job.results[before.min(job.results.len())..] {
        [StepResult::Done(done)] => Some(Answer {
            done: done.clone(),
            warnings: vars.warnings(),
            last_insert_id: vars.state.last_insert_id,
        }),
        _ => None,
    }
}
