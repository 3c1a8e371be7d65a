//! Sends a transaction's write-set to the log: as one operation, or piece by piece.
//!
//! A piece waits for the verdict of the one before it, so other commits pass between them.
//! Invariant: only the last operation commits. If an earlier one fails, the transaction has certainly written nothing.

use super::action::Action;
use super::memory::{admit_growth, admit_unless_forced};
use super::work::WaitsFor;
use super::{Context, Flow, Job, Phase, Progress, Session};
use crate::execute::held::Held;
use plait_base::rare::{self, Site};
use plait_base::{Bytes, Mono, Seqno, Sizing};
use plait_store::zoo::{self, Bug};
use plait_store::{Error, Op, Store, Txn, Verdict};

/// Default size of a piece, in bytes. A piece is decoded in one step.
pub const PIECE_BYTES: usize = 256 << 10;
/// A transaction is large if it has written the bytes of so many pieces.
pub(super) const PIECES_MIN: u64 = 16;
/// One operation may have one such part of the cluster's lowest budget. A row can't be split, and the leader holds it
/// about twelve times: in the log, on its way to the disk and to each follower, and in the apply.
const OPERATION_PARTS: u64 = 48;
/// The node on which it begins makes so many more copies at the least.
const OPERATION_COPIES: u64 = 4;
/// A COMMIT that waits for memory is tried again at this interval.
const RETRY_AFTER: std::time::Duration = std::time::Duration::from_millis(200);

/// A write-set of which a piece waits for its verdict.
pub(crate) struct Sending {
    rest: std::vec::IntoIter<Bytes>,
    stored: Vec<Seqno>,
}

impl Session {
    /// Describes the change whose next operation is `op`, which [`Progress::Order`] has returned. The result is its
    /// effect on the size of the data, and the bytes that it has yet to put into the log.
    pub fn weigh(&self, op: &Bytes, store: &Store) -> (Sizing, u64) {
        let job = self.job.as_ref().expect("an operation belongs to a request");
        let sizing = match &job.phase {
            Phase::Commit { txn, .. } => txn.sizing(),
            Phase::Work(working) => match (&working.waits_for, &working.own) {
                (WaitsFor::Commit, Some(own)) => own.sizing(),
                (WaitsFor::Operation, _) => Sizing::Keeps,
                // Deletes need ids and hidden tables too, for example for a trigger or a lock.
                _ => Sizing::Shrinks,
            },
            Phase::Next
            | Phase::Again(_)
            | Phase::Locked { .. }
            | Phase::Create
            | Phase::Alter { .. }
            | Phase::Drop(_) => match Op::decode(op) {
                Ok(op) if store.grows_catalogue(&op) => Sizing::Grows,
                _ => Sizing::Shrinks,
            },
        };

        let later = job.sending.iter().flat_map(|sending| sending.rest.as_slice());
        (sizing, later.chain([op]).map(|piece| piece.len() as u64).sum())
    }

    /// Returns whether the operation that [`Progress::Order`] has returned only prepares a commit. Its outcome is then
    /// not that of the client's statement.
    pub fn is_preparing(&self) -> bool {
        self.job.as_ref().is_some_and(|job| job.preparation().is_some())
    }

    /// Commits the open transaction, if there is one, and continues with `then`.
    pub(crate) fn commit(
        &mut self,
        job: &mut Job,
        store: &Store,
        ctx: &Context<'_>,
        then: Option<Action>,
    ) -> Flow {
        // Without the log, only a lease shows that the session still has its tables.
        let needs_lease =
            then.is_none() && self.vars.locks.has_tables() && !self.txn.as_ref().is_some_and(Txn::takes_part);
        if let (true, Err(why)) = (needs_lease, &ctx.may_read) {
            self.txn = None;
            return job.fail_or_await_lease(Error::NotPrimary { why: why.clone() }, Action::Commit, ctx);
        }

        let Some(mut txn) = self.txn.take() else { return self.committed(job, store, ctx, then) };
        if let Err(error) = self.vars.locks.stand_behind(&mut txn, store) {
            return Flow::Fail(error);
        }
        job.rest_on(txn.depends_on());

        let (now, since) = (ctx.now.mono, job.lacks_memory_since.take());
        if since.is_none() && txn.has_writes() && rare::forced(Site::CommitAwaitsMemory) {
            return self.commit_later(job, txn, then, since, now);
        }
        match job.send(&txn, store, &self.vars.held) {
            Err(error) if self.shortage(&error, since, store, now).is_some() => {
                self.commit_later(job, txn, then, since, now)
            }
            Err(error) => Flow::Fail(error),
            Ok(Some(op)) => {
                job.phase = Phase::Commit { txn: Box::new(txn), then };
                Flow::Return(Progress::Order(op))
            }
            Ok(None) => match txn.check_locks(store, self.slot) {
                Ok(()) => self.committed(job, store, ctx, then),
                Err(error) => {
                    job.rest_on(store.applied());
                    Flow::Fail(error)
                }
            },
        }
    }

    /// Keeps the transaction open while its COMMIT waits for memory. `since` is the start of the first wait.
    fn commit_later(
        &mut self,
        job: &mut Job,
        txn: Txn,
        then: Option<Action>,
        since: Option<Mono>,
        now: Mono,
    ) -> Flow {
        self.txn = Some(txn);
        job.lacks_memory_since = since.or(Some(now));
        job.phase = commit_again(then);
        Flow::Return(Progress::Wait(now + RETRY_AFTER))
    }
}

fn commit_again(then: Option<Action>) -> Phase {
    Phase::Again(then.map_or(Action::Commit, |then| Action::AfterCommit(Box::new(then))))
}

impl Job {
    /// The first operation of a commit; `None` if the transaction needs none.
    pub(super) fn send(&mut self, txn: &Txn, store: &Store, held: &Held) -> Result<Option<Bytes>, Error> {
        let budget = held.budget();
        admit_growth(budget, || txn.growth() > 0)?;
        let Some(set) = txn.write_set(store) else { return Ok(None) };
        admit_unless_forced(Site::CommitRefused)?;
        let bytes = txn.bytes() + set.locks.iter().map(|lock| lock.bytes() as u64).sum::<u64>();
        let is_large =
            bytes / PIECES_MIN >= self.piece_bytes as u64 || bytes > budget.part(4 * OPERATION_PARTS);
        let mut pieces =
            set.split(if is_large && store.takes_pieces() { self.piece_bytes } else { usize::MAX });
        let largest = pieces.iter().map(Bytes::len).max().unwrap_or(0);
        let (got, max) = (largest as u64, store.settings().writeset_bytes_max);
        if got > max {
            let what = "the size of one operation (limits.store.writeset_bytes_max), in bytes,";
            return Err(Error::TooLarge { what, got, max });
        }
        let is_modest = got <= budget.modest_bytes();
        if !is_modest && (got > budget.part(OPERATION_PARTS) || !held.admits(got * OPERATION_COPIES)) {
            let message = budget.refusal("The commit", "Write smaller rows");
            return Err(Error::Sql { code: 1105, state: "HY000", message });
        }
        if pieces.len() == 1 {
            return Ok(pieces.pop());
        }
        Ok(Some(self.next_operation(Sending { rest: pieces.into_iter(), stored: Vec::new() })))
    }

    /// Takes the verdict of a piece, and returns the next operation. The failure of a piece stays as the commit's verdict.
    pub(super) fn send_more(&mut self) -> Option<Bytes> {
        let mut sending = self.sending.take()?;
        self.verdict = match self.verdict.take() {
            Some(Ok(Verdict::Done { seqno, .. })) => {
                sending.stored.push(seqno);
                return Some(self.next_operation(sending));
            }
            failure => failure,
        };
        None
    }

    fn next_operation(&mut self, mut sending: Sending) -> Bytes {
        let Some(piece) = sending.rest.next() else { return Op::Assemble(sending.stored).encode() };
        if zoo::on(Bug::PiecesCommitAlone) {
            self.sending = (sending.rest.len() > 0).then_some(sending);
            return piece;
        }
        self.sending = Some(sending);
        rare::mark(Site::PieceSent);
        Op::Piece(piece).encode()
    }
}
