//! A node's side of the row queues: the requests of its sessions, and their repetition after a loss.

use super::{Answer, Letter, Standing};
use crate::contention::inquiries::LockedRows;
use crate::contention::row_locks::ranges::RangeSet;
use plait_base::rare::{self, Site};
use plait_base::{Mono, Seqno};
use plait_store::txn::QueuedRow;
use plait_store::zoo::{self, Bug};
use plait_store::{LockMode, TableId};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

type Row = (TableId, Vec<u8>);

/// A transaction that has this many rows asks for no more. Conflicts on further rows are found at the commit.
const HELD_MAX: usize = 4_096;
/// Maximum number of requests of one statement. It may find new rows each time that it runs.
const ASKS_MAX: usize = 8;
/// Number of times that a request is sent before its transaction goes on without an answer.
const SENDS: u32 = 4;
/// For so long after a `FOR UPDATE`, all locks on rows of its table go through the queues.
const TABLE_QUEUED: Duration = Duration::from_secs(60);

/// The transactions of this node that have asked for rows. By default, the queues are off.
#[derive(Debug, Default)]
pub struct Member {
    /// How long a transaction waits without any answer of a leader. `None`: the queues are off.
    patience: Option<Duration>,
    /// The transactions, by their sessions.
    txns: BTreeMap<u64, Claim>,
    /// The sessions whose statement has SKIP LOCKED.
    skipping: BTreeMap<u64, Skipped>,
    /// The time of the last `FOR UPDATE` in each table.
    tables: BTreeMap<TableId, Mono>,
    last_txn: u64,
    letters: Vec<Letter>,
    ended: Vec<u64>,
    /// Sessions that can continue.
    pub(in crate::contention) called: Vec<u64>,
}

/// The rows that a statement with SKIP LOCKED has found taken.
#[derive(Debug, Default)]
struct Skipped {
    /// Those that others hold in the leader's queues.
    queued: BTreeSet<Row>,
    /// Those that other nodes have named in their answers (`inquiries`).
    reported: BTreeMap<TableId, RangeSet>,
}

#[derive(Debug)]
struct Claim {
    txn: u64,
    /// Number of the newest request.
    number: u64,
    held: BTreeMap<Row, LockMode>,
    /// Number of requests of the current statement.
    asks: usize,
    /// The table of a row for which it has had to queue, until the session has noted that.
    queued: Option<TableId>,
    state: State,
}

#[derive(Debug)]
enum State {
    Idle,
    /// Waits for `rows`. Holds the times of the first and the last sending, and of the leader's last answer.
    Asking {
        rows: Vec<QueuedRow>,
        began: Mono,
        sent: Mono,
        heard: Mono,
    },
    /// Has its rows, and waits until this position is applied.
    Granted(Seqno),
    Refused,
}

impl Claim {
    fn has(&self, table: TableId, key: &[u8], mode: LockMode) -> bool {
        self.held.get(&(table, key.to_vec())).is_some_and(|held| held.covers(mode))
    }

    fn add(&mut self, rows: Vec<QueuedRow>) {
        for (table, key, mode) in rows {
            let held = self.held.entry((table, key)).or_insert(mode);
            *held = if held.covers(mode) { *held } else { mode };
        }
    }
}

impl Member {
    pub fn new(patience: Duration) -> Member {
        Member { patience: Some(patience), ..Member::default() }
    }

    /// Notes whether the statement that begins has SKIP LOCKED. If it runs `again`, it remembers the rows that were taken.
    pub(crate) fn begin(&mut self, session: u64, skips: bool, again: bool) {
        let taken = self.skipping.remove(&session).filter(|_| again);
        self.skipping.extend(skips.then(|| (session, taken.unwrap_or_default())));
    }

    pub(in crate::contention) fn is_taken(&self, session: u64, table: TableId, key: &[u8]) -> bool {
        self.skipping.get(&session).is_some_and(|it| it.queued.contains(&(table, key.to_vec())))
    }

    /// Returns whether another node has named this row to the session's SKIP LOCKED.
    pub(crate) fn is_reported(&self, session: u64, table: TableId, key: &[u8]) -> bool {
        self.skipping
            .get(&session)
            .and_then(|it| it.reported.get(&table))
            .is_some_and(|rows| rows.contains(key))
    }

    /// Makes the session's SKIP LOCKED leave out these rows. Returns whether one of them is new to it.
    pub(in crate::contention) fn skip(&mut self, session: u64, locked: Vec<LockedRows>) -> bool {
        let Some(taken) = self.skipping.get_mut(&session) else { return false };
        let mut has_new = false;
        for (table, keys) in locked {
            let rows = taken.reported.entry(table).or_default();
            has_new |= !rows.covers(&keys);
            rows.insert(keys);
        }
        has_new
    }

    pub(crate) fn has_queued_tables(&self) -> bool {
        !self.tables.is_empty()
    }

    pub(crate) fn is_queued(&self, table: TableId) -> bool {
        self.tables.contains_key(&table)
    }

    /// Those of the rows that the session's transaction does not have yet; `None` if its statement goes on without asking.
    pub(crate) fn missing(
        &mut self,
        now: Mono,
        session: u64,
        mut rows: Vec<QueuedRow>,
    ) -> Option<Vec<QueuedRow>> {
        self.patience.filter(|_| !rows.is_empty())?;
        let for_update = rows.iter().filter(|(.., mode)| *mode == LockMode::Exclusive);
        self.tables.extend(for_update.map(|(table, ..)| (*table, now)));
        rows.sort();
        rows.dedup();

        let Some(claim) = self.txns.get_mut(&session) else {
            return (!rare::forced(Site::RowQueueSkipped)).then_some(rows);
        };
        rows.retain(|(table, key, mode)| !claim.has(*table, key, *mode));
        if rows.is_empty()
            || claim.asks >= rare::size("requests for rows", ASKS_MAX)
            || claim.held.len() >= rare::size("rows from queues", HELD_MAX)
            || rare::forced(Site::RowQueueSkipped)
        {
            claim.asks = 0;
            return None;
        }
        Some(rows)
    }

    /// Requests rows. The session must wait for them.
    pub(crate) fn ask(&mut self, now: Mono, session: u64, rows: Vec<QueuedRow>) {
        let claim = self.txns.entry(session).or_insert_with(|| {
            // With the time in it, the number differs from those of this node's earlier processes.
            self.last_txn = now.0.max(self.last_txn + 1);
            Claim {
                txn: self.last_txn,
                number: 0,
                held: BTreeMap::new(),
                asks: 0,
                queued: None,
                state: State::Idle,
            }
        });
        (claim.number, claim.asks) = (claim.number + 1, claim.asks + 1);
        self.letters.push(Letter::Ask { txn: claim.txn, number: claim.number, rows: rows.clone() });
        claim.state = State::Asking { rows, began: now, sent: now, heard: now };
    }

    /// Returns once, at the end of a wait, the table of a row that a transaction of another node has held.
    pub(crate) fn take_queued(&mut self, session: u64) -> Option<TableId> {
        self.txns.get_mut(&session)?.queued.take()
    }

    /// Handles an answer of the leader. `applied` is this node's published position.
    pub fn take(&mut self, now: Mono, answer: Answer, applied: Seqno) {
        let asked = |claim: &Claim| (claim.txn, claim.number) == (answer.txn, answer.number);
        let Some((session, claim)) = self.txns.iter_mut().find(|(_, claim)| asked(claim)) else { return };
        let State::Asking { rows, heard, .. } = &mut claim.state else { return };
        match answer.standing {
            Standing::Queued(missing) => {
                *heard = now;
                let (session, held) =
                    (*session, rows.len().checked_sub(missing as usize).and_then(|at| rows.get(at)));
                claim.queued = held.map(|row| row.0);
                if let Some((taken, row)) = self.skipping.get_mut(&session).zip(held) {
                    taken.queued.insert((row.0, row.1.clone()));
                    self.leave(session);
                    self.called.push(session);
                }
            }
            Standing::Granted(position) => {
                let rows = std::mem::take(rows);
                claim.add(rows);
                claim.state = State::Granted(if zoo::on(Bug::RowGrantedEarly) { applied } else { position });
                self.applied(applied);
            }
            Standing::Deadlock => {
                claim.state = State::Refused;
                self.called.push(*session);
            }
        }
    }

    pub(in crate::contention) fn applied(&mut self, applied: Seqno) {
        for (session, claim) in &mut self.txns {
            if matches!(claim.state, State::Granted(position) if position <= applied) {
                claim.state = State::Idle;
                self.called.push(*session);
            }
        }
    }

    /// `holders` gives the sessions for which a session waits on this node, directly or through others.
    pub(in crate::contention) fn tick(&mut self, now: Mono, holders: impl Fn(u64) -> Vec<u64>) {
        self.tables.retain(|_, asked| now.since(*asked) < TABLE_QUEUED);
        let Some(patience) = self.patience.filter(|_| !self.txns.is_empty()) else { return };
        for (session, claim) in &mut self.txns {
            let State::Asking { rows, sent, heard, .. } = &mut claim.state else { continue };
            if now.since(*heard) >= patience {
                let rows = std::mem::take(rows);
                claim.add(rows);
                claim.state = State::Idle;
                self.called.push(*session);
            } else if now.since(*sent) >= patience / SENDS {
                *sent = now;
                self.letters.push(Letter::Ask { txn: claim.txn, number: claim.number, rows: rows.clone() });
            }
        }
        // The leader learns of one awaited transaction. Only one that waits in its queues can be part of a cycle.
        let awaited = |session: u64| {
            let claims = holders(session).into_iter().filter_map(|other| self.txns.get(&other));
            claims.min_by_key(|claim| !matches!(claim.state, State::Asking { .. })).map(|claim| claim.txn)
        };
        let txns = self.txns.iter().map(|(session, claim)| (claim.txn, awaited(*session))).collect();
        self.letters.push(Letter::Alive { txns });
    }

    /// True if a transaction has been waiting for a leader's grant since `since` or longer.
    pub fn has_waited(&self, since: Mono) -> bool {
        self.txns.values().any(|claim| matches!(claim.state, State::Asking { began, .. } if began <= since))
    }

    pub(in crate::contention) fn letters(&mut self, applied: Seqno) -> Vec<Letter> {
        // The releases come first, because `Alive` would end these transactions without their position.
        let mut letters: Vec<Letter> =
            self.ended.drain(..).map(|txn| Letter::Release { txn, applied }).collect();
        letters.append(&mut self.letters);
        letters
    }

    pub(crate) fn waits(&self, session: u64) -> bool {
        self.txns
            .get(&session)
            .is_some_and(|claim| matches!(claim.state, State::Asking { .. } | State::Granted(_)))
    }

    /// The leader may also have granted rows for a request that was given up.
    pub(in crate::contention) fn may_hold_rows(&self, session: u64) -> bool {
        self.txns.contains_key(&session)
    }

    /// True, once, if the session's request was refused.
    pub(crate) fn take_deadlock(&mut self, session: u64) -> bool {
        let claim = self.txns.get_mut(&session).filter(|claim| matches!(claim.state, State::Refused));
        claim.map(|claim| claim.state = State::Idle).is_some()
    }

    /// Ends a session's wait. Its transaction keeps the rows that it has.
    pub(in crate::contention) fn leave(&mut self, session: u64) {
        let Some(claim) = self.txns.get_mut(&session) else { return };
        claim.asks = 0;
        if matches!(std::mem::replace(&mut claim.state, State::Idle), State::Asking { .. }) {
            claim.number += 1;
            self.letters.push(Letter::Ask { txn: claim.txn, number: claim.number, rows: Vec::new() });
        }
    }

    /// Gives up the rows of a session whose transaction has ended.
    pub(in crate::contention) fn release(&mut self, session: u64) {
        self.skipping.remove(&session);
        if let Some(claim) = self.txns.remove(&session) {
            self.letters.retain(|letter| !matches!(letter, Letter::Ask { txn, .. } if *txn == claim.txn));
            self.ended.push(claim.txn);
        }
    }

    pub(in crate::contention) fn clear(&mut self) {
        *self = Member { patience: self.patience, last_txn: self.last_txn, ..Member::default() };
    }
}
