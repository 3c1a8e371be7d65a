//! Locks on rows, gaps, unique values and tables between the transactions of one node, as in InnoDB.
//!
//! A transaction lists the locks that it needs (`plait_store::txn::locks`), and keeps them until it ends. If one is not
//! free, its statement is undone and stands in line. When the lock is free the session is called, and nobody can overtake it
//! until its statement has run again.
//! Invariant: no cycle of waiting transactions stays. Of those in a cycle, the one that has written the fewest rows is
//! refused at once. Other nodes wait only for some locks (`row_queues`, `answering`), and certification finds the other conflicts.
//! Not here: restarting statements (`retry`), waking sessions (replica).

mod answering;
pub(crate) mod deadlock;
mod granted;
pub(super) mod ranges;
pub(crate) mod report;
#[cfg(test)]
mod tests;

use super::inquiries::{Inquiries, Stage};
use super::row_queues::{Letter, Member};
use granted::Granted;
use plait_base::{Mono, Seqno, Wall};
use plait_store::key::{self, Key};
use plait_store::txn::locks::{KeyRange, KeySpace, LockRequest, Wanted};
use plait_store::zoo::Bug;
use plait_store::{ApplierLock, LockMode, Store, TableId, Txn, zoo};
use report::{LockCounters, Transaction};
use std::collections::{BTreeMap, BTreeSet};

/// The locks of a node, with their holders and waiters. Sessions are identified by number.
#[derive(Debug, Default)]
pub struct RowLockTable {
    granted: Granted,
    waiting: BTreeMap<u64, Waiter>,
    /// The sessions of `waiting` for each key, in the order of their arrival.
    lines: BTreeMap<(KeySpace, Key), Vec<u64>>,
    /// The open transactions, and the statements outside of one that have asked for a lock.
    transactions: BTreeMap<u64, Transaction>,
    last_transaction: u64,
    counters: LockCounters,
    /// Sessions that wait for something other than a row.
    awaiting: BTreeMap<u64, Awaited>,
    /// The victims of deadlocks, each with the session that has won, and whether it waits for that one's end.
    losers: BTreeMap<u64, (u64, bool)>,
    /// The victims that InnoDB would have chosen too, until they have released their locks.
    sure_victims: BTreeSet<u64>,
    /// Sessions that can continue.
    called: Vec<u64>,
    /// The waits of the newest cycle, beginning with that of its victim.
    latest_deadlock: Vec<deadlock::Link>,
    /// True if the table has two more of MariaDB's deadlocks. A holder of a shared lock stands in line for an exclusive one.
    /// And sessions that have waited to insert one key get their locks together, so that each keeps the other out.
    pub imitates_mariadb: bool,
    /// The variant of that imitation in `plait test`. MySQL lacks the first of those deadlocks.
    pub(crate) imitation: crate::Imitation,
    /// True if InnoDB might have chosen another victim, until a session has remarked that.
    pub(crate) had_other_victim: bool,
    /// This node's part in the queues of the whole cluster.
    pub cluster: Member,
    /// The questions of this node's searches, and those of the other nodes.
    pub inquiries: Inquiries,
    questions: answering::Questions,
}

/// An event that a session waits for. It may originate on any node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Awaited {
    /// A named lock is taken or released after position `seen`.
    Lock { seen: Seqno },
    /// The operation at this position is applied.
    Position(Seqno),
    /// The table's lock with this name is released. If this node has it, the number is that of its session.
    Table(String, Option<u64>),
    /// That can't happen, because its holder waits for this session.
    Deadlock,
    /// That has happened, and the session has not run since.
    FreeTable,
}

/// A lock that is not free.
#[derive(Debug)]
pub(crate) struct Needed {
    space: KeySpace,
    key: Key,
    mode: LockMode,
}

impl Needed {
    pub fn lock(&self) -> (KeySpace, &[u8], LockMode) {
        (self.space, &self.key, self.mode)
    }
}

#[derive(Debug)]
struct Waiter {
    needed: Needed,
    since: Wall,
    state: State,
    /// True if it wants to insert a key that another session has inserted.
    is_duplicate: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    Waiting,
    /// The lock is free, and the statement runs again.
    Called,
    /// The transaction must end, because it is part of a cycle.
    Victim,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RowLock {
    Held,
    /// The session waits for the lock.
    Waits,
    /// The request is refused, because it would complete a cycle of waiting transactions.
    Deadlock,
}

impl RowLockTable {
    /// Takes locks in their order, up to the first one that is not free.
    pub(crate) fn take(
        &mut self,
        me: u64,
        requests: impl IntoIterator<Item = LockRequest>,
    ) -> Result<(), Needed> {
        for LockRequest { space, wanted, .. } in requests {
            match wanted {
                Wanted::Key { key, mode, .. }
                    if mode.is_of_table() && self.granted.has(me, space, &key, mode) => {}
                Wanted::Key { key, mode, .. } if self.blockers(me, space, &key, mode).next().is_some() => {
                    return Err(Needed { space, key, mode });
                }
                Wanted::Key { key, mode, keep: true } => self.granted.add_key(me, space, key, mode),
                Wanted::Key { .. } => {}
                Wanted::Gap { keys, below } => self.granted.add_gap(me, space, keys, below),
                Wanted::Searched { keep: true, .. } if self.has_addition(me, space) => {
                    return Err(Needed { space, key: Key::from(&[][..]), mode: LockMode::Shared });
                }
                Wanted::Searched { keys, rows, mode, backwards, keep } => {
                    let obstacle = self.obstacle(me, space, (&keys, rows.as_ref()), mode, backwards);
                    let passed = |KeyRange { from, to }| match &obstacle {
                        None => KeyRange { from, to },
                        Some(key) if backwards => KeyRange { from: from.max(key::after(key)), to },
                        Some(key) => KeyRange { from, to: to.into_iter().chain([key.to_vec()]).min() },
                    };
                    if keep {
                        self.granted.add_range(me, space, passed(keys), LockMode::Gap);
                    }
                    if let Some(rows) = rows {
                        self.granted.add_range(me, space, passed(rows), mode);
                    }
                    if let Some(key) = obstacle {
                        return Err(Needed { space, key, mode });
                    }
                }
            }
        }
        Ok(())
    }

    /// Returns whether another session is about to move a row in this secondary index; see [`Txn::lock_addition`].
    fn has_addition(&self, me: u64, space: KeySpace) -> bool {
        let key = Key::from(&[][..]);
        space.1.is_some()
            && self
                .granted
                .against(me, space, &key, LockMode::Shared)
                .any(|(_, mode)| mode == LockMode::Adding)
    }

    /// The first key at which a search must wait.
    fn obstacle(
        &self,
        me: u64,
        space: KeySpace,
        (keys, rows): (&KeyRange, Option<&KeyRange>),
        mode: LockMode,
        backwards: bool,
    ) -> Option<Key> {
        let held = self.granted.obstacles(me, space, (keys, rows), mode, backwards);
        let awaited = self.lines.keys().filter(|(other, key)| {
            *other == space
                && rows.is_some_and(|rows| rows.contains(key))
                && self.ahead(me, space, key, mode).next().is_some()
        });
        let all = held.into_iter().chain(awaited.map(|(_, key)| key.clone()));
        if backwards { all.max() } else { all.min() }
    }

    /// The sessions that keep `me` from locking a key: first its holders, then those that stand in line for it.
    fn blockers(&self, me: u64, space: KeySpace, key: &Key, mode: LockMode) -> impl Iterator<Item = u64> {
        self.granted
            .against(me, space, key, mode)
            .map(|(session, _)| session)
            .chain(self.ahead(me, space, key, mode))
    }

    /// The sessions that stand in line before `me`, and cannot share the key with it. An insert waits only for holders,
    /// and so does a holder that wants a stronger mode.
    fn ahead(&self, me: u64, space: KeySpace, key: &Key, mode: LockMode) -> impl Iterator<Item = u64> {
        let line = self.lines.get(&(space, key.clone()));
        let only_exclusive = self.imitates_mariadb && !self.imitation.is_mysql && mode.is_exclusive();
        let line =
            line.filter(|_| mode != LockMode::Insert && !self.granted.holds(me, space, key, only_exclusive));
        line.into_iter().flatten().copied().take_while(move |other| *other != me).filter(move |other| {
            let Waiter { needed, state, .. } = &self.waiting[other];
            *state != State::Victim && needed.mode != LockMode::Insert && !needed.mode.allows(mode)
        })
    }

    /// The sessions for which a session waits.
    fn awaited_by(&self, session: u64) -> impl Iterator<Item = u64> {
        let waiter = self.waiting.get(&session).filter(|it| it.state == State::Waiting);
        let blockers =
            waiter.map(move |it| self.blockers(session, it.needed.space, &it.needed.key, it.needed.mode));
        blockers.into_iter().flatten().chain(self.table_holder(session))
    }

    /// The session of this node that has locked the table for which another one waits.
    fn table_holder(&self, session: u64) -> Option<u64> {
        if let Some(Awaited::Table(_, holder)) = self.awaiting.get(&session) { *holder } else { None }
    }

    /// Lets a session wait for the end of another one's `LOCK TABLES`, unless that waits for one of its rows.
    pub(crate) fn await_table(&mut self, me: u64, name: String, holder: Option<u64>) -> RowLock {
        // The node is about to release a lock that the session itself has left to it.
        let holder = holder.filter(|holder| *holder != me);
        self.stop_waiting(me);
        self.awaiting.insert(me, Awaited::Table(name, holder));
        if self.cycle(me).is_none() {
            return RowLock::Waits;
        }
        self.counters.deadlocks += 1;
        self.losers.extend(holder.map(|holder| (me, (holder, false))));
        self.awaiting.remove(&me);
        RowLock::Deadlock
    }

    /// Puts a session in line for a lock, unless that makes it the victim of a deadlock.
    pub(crate) fn enqueue(&mut self, me: u64, needed: Needed, now: Wall) -> RowLock {
        self.stop_waiting(me);
        self.lines.entry((needed.space, needed.key.clone())).or_default().push(me);
        let is_duplicate = self.imitates_mariadb
            && needed.mode == LockMode::Insert
            && self
                .granted
                .against(me, needed.space, &needed.key, needed.mode)
                .any(|it| it.1 == LockMode::Insert);
        self.waiting.insert(me, Waiter { needed, since: now, state: State::Waiting, is_duplicate });
        let mut answer = RowLock::Waits;
        while let Some(cycle) = self.cycle(me) {
            self.counters.deadlocks += 1;
            // The holder of a table would keep it, even if it lost.
            if let Some((victim, holder)) = cycle.iter().find_map(|it| Some((*it, self.table_holder(*it)?))) {
                self.losers.insert(victim, (holder, false));
                self.awaiting.insert(victim, Awaited::Deadlock);
                self.called.push(victim);
                continue;
            }

            let weight = |session: &u64| self.transactions.get(session).map_or(0, |it| it.rows_written);
            // The cycle begins with `me`, which loses if it is as light as any other.
            let at = (0..cycle.len()).min_by_key(|at| weight(&cycle[*at])).expect("a cycle has sessions");
            let other = self.other_victim(&cycle, at);
            self.had_other_victim |= self.imitates_mariadb && other.is_some();
            self.sure_victims.extend(self.is_victim_sure(&cycle, cycle[at]).then_some(cycle[at]));
            let at = other.filter(|_| self.imitation.takes_other_victim).unwrap_or(at);
            let (victim, winner) = (cycle[at], cycle[(at + 1) % cycle.len()]);
            self.note_deadlock(&[&cycle[at..], &cycle[..at]].concat());
            self.losers.values_mut().filter(|it| it.0 == victim).for_each(|it| it.0 = winner);
            self.losers.insert(victim, (winner, false));
            self.waiting.get_mut(&victim).expect("all in a cycle wait").state = State::Victim;
            if victim == me {
                answer = RowLock::Deadlock;
                self.stop_waiting(me);
            } else {
                self.called.push(victim);
            }
        }
        self.counters.waits += u64::from(answer == RowLock::Waits);
        self.call_free();
        answer
    }

    /// Lets a victim that has released its locks wait for the end of the winner. If it ran again at once, it could take
    /// back its first locks and make the winner the next victim, in turns for ever.
    pub(crate) fn wait_for_winner(&mut self, me: u64) {
        self.losers.get_mut(&me).into_iter().for_each(|it| it.1 = true);
    }

    /// True if the cluster's queues, or the answer of another node, have refused a session. One that waits for it here is the winner.
    pub(crate) fn take_cluster_deadlock(&mut self, me: u64) -> bool {
        let is_refused = self.inquiries.of(me).is_some_and(|it| it.stage == Stage::Refused);
        let has_lost = self.cluster.take_deadlock(me) || is_refused;
        let mut waiters = self.waiting.keys().copied();
        if has_lost && let Some(winner) = waiters.find(|it| self.awaited_by(*it).any(|holder| holder == me)) {
            self.losers.insert(me, (winner, false));
        }
        has_lost
    }

    pub(crate) fn awaits_winner(&self, me: u64) -> bool {
        self.losers.get(&me).is_some_and(|it| it.1)
    }

    /// The sessions of a cycle of waits through `me`, which comes first.
    fn cycle(&self, me: u64) -> Option<Vec<u64>> {
        // A long line for one row is common, and its last session usually holds nothing that others want.
        let is_wanted = |(other, Waiter { needed: it, .. }): (&u64, &Waiter)| {
            self.granted.against(*other, it.space, &it.key, it.mode).any(|(holder, _)| holder == me)
        };
        let holds_table = || self.awaiting.keys().any(|other| self.table_holder(*other) == Some(me));
        if !self.waiting.iter().any(is_wanted) && !holds_table() {
            return None;
        }
        let (mut path, mut seen) = (vec![(me, self.awaited_by(me))], BTreeSet::new());
        while let Some((_, others)) = path.last_mut() {
            match others.next() {
                None => drop(path.pop()),
                Some(other) if other == me => {
                    return Some(path.into_iter().map(|(session, _)| session).collect());
                }
                Some(other) if seen.insert(other) => path.push((other, self.awaited_by(other))),
                Some(_) => {}
            }
        }
        None
    }

    /// Calls the waiting sessions whose locks are free.
    fn call_free(&mut self) {
        let sessions = self.lines.values().flatten().copied().filter(|session| self.waits(*session));
        let (free, blocked): (Vec<_>, Vec<_>) =
            sessions.partition(|it| self.awaited_by(*it).next().is_none());
        self.counters.current_waits = blocked.len() as u64;
        for session in free {
            self.waiting.get_mut(&session).expect("it stands in a line").state = State::Called;
            if self.imitates_mariadb {
                self.grant_at_once(session);
            }
            if !zoo::on(Bug::WaiterForgotten) {
                self.called.push(session);
            }
        }
    }

    /// Gives a called session the lock with which InnoDB looks for a duplicate. If the row has gone, its gap inherits that.
    fn grant_at_once(&mut self, session: u64) {
        let Waiter { needed: Needed { space, ref key, mode }, is_duplicate, .. } = self.waiting[&session];
        if is_duplicate {
            self.granted.add_range(session, space, KeyRange::between(key, key), LockMode::Gap);
        } else if mode == LockMode::Shared && !key.is_empty() {
            self.granted.add_key(session, space, key.clone(), mode);
        }
    }

    /// Takes a session out of its line.
    fn stop_waiting(&mut self, session: u64) {
        let Some(Waiter { needed, .. }) = self.waiting.remove(&session) else { return };
        let place = (needed.space, needed.key);
        let line = self.lines.get_mut(&place).expect("who waits stands in a line");
        line.retain(|other| *other != session);
        if line.is_empty() {
            self.lines.remove(&place);
        }
        self.call_free();
    }

    /// Called between the statements of an open transaction. Gives up its place in a line, and the locks of inserts that
    /// were undone.
    pub(crate) fn end_statement(&mut self, session: u64, txn: &mut Txn) {
        self.stop_waiting(session);
        self.end_inquiry(session);
        if let Some(undone) = txn.take_undone() {
            self.granted.drop_inserts(session, undone, |space, key| txn.keeps_insert(space, key));
            self.call_free();
        }
        self.granted.end_statement(session, txn.last_savepoint());
        if let Some(transaction) = self.transactions.get_mut(&session) {
            transaction.follow(txn);
            transaction.query = None;
        }
    }

    /// True if `me` could not lock this row at once, because of a transaction of this node or one that the leader has named.
    pub(crate) fn is_taken(&self, me: u64, table: TableId, key: &[u8], mode: LockMode) -> bool {
        self.blockers(me, (table, None), &key.into(), mode).next().is_some()
            || self.cluster.is_taken(me, table, key)
    }

    /// Gives up the lock that an earlier attempt of the statement has taken on a row which it now skips.
    pub(crate) fn skip(&mut self, me: u64, table: TableId, key: &[u8]) {
        if self.granted.drop_new_key(me, (table, None), &key.into()) {
            self.questions.touch(me, false);
            self.call_free();
        }
    }

    /// The sessions whose locks are in the way of Galera's applier.
    pub fn holders(&self, lock: &ApplierLock) -> Vec<u64> {
        // The node's own session has this number, and locks no client's rows.
        const NOBODY: u64 = u64::MAX;
        self.granted.against(NOBODY, lock.space, &lock.key, lock.mode).map(|(session, _)| session).collect()
    }

    pub(crate) fn waits(&self, session: u64) -> bool {
        self.waiting.get(&session).is_some_and(|it| it.state == State::Waiting)
    }

    /// Returns whether the session waits for the lock of a whole table, and not for that of a key.
    pub(crate) fn waits_for_table(&self, session: u64) -> bool {
        self.waits(session) && self.waiting[&session].needed.mode.is_of_table()
    }

    pub(crate) fn is_victim(&self, session: u64) -> bool {
        self.waiting.get(&session).is_some_and(|it| it.state == State::Victim)
            || self.awaiting.get(&session) == Some(&Awaited::Deadlock)
    }

    /// Returns whether the session has lost a deadlock that it would have lost in InnoDB too.
    pub(crate) fn is_sure_victim(&self, session: u64) -> bool {
        self.sure_victims.contains(&session)
    }

    /// Returns whether some locks in this table are not kept, so that a transaction may get one that conflicts with them.
    pub(crate) fn is_incomplete(&self, table: TableId) -> bool {
        self.granted.is_incomplete(table)
    }

    /// Returns whether a session other than `me` has locked a gap in a secondary index of the table.
    pub(crate) fn has_index_gaps(&self, me: u64, table: TableId) -> bool {
        self.granted.has_index_gaps(me, table)
    }

    pub(crate) fn awaits_table(&self, session: u64) -> bool {
        matches!(self.awaiting.get(&session), Some(Awaited::Table(..)))
    }

    /// True, once, if the table that the session has waited for is free.
    pub(crate) fn take_table(&mut self, session: u64) -> bool {
        self.awaiting.get(&session) == Some(&Awaited::FreeTable) && self.awaiting.remove(&session).is_some()
    }

    /// At a tick: repeats this node's requests and questions, and tells the leader that its transactions live.
    pub fn tick(&mut self, now: Mono) {
        let mut cluster = std::mem::take(&mut self.cluster);
        cluster.tick(now, |session| self.chain_of_waits(session));
        self.cluster = cluster;

        self.questions.expire(now, self.inquiries.patience);
        let mut inquiries = std::mem::take(&mut self.inquiries);
        inquiries.tick(now, |session| self.is_awaited(session));
        self.inquiries = inquiries;
    }

    /// The sessions of this node for which one waits, directly or through others.
    fn chain_of_waits(&self, session: u64) -> Vec<u64> {
        let (mut all, mut seen) = (Vec::from_iter(self.awaited_by(session)), BTreeSet::new());
        let mut at = 0;
        while let Some(other) = all.get(at).copied() {
            all.extend(self.awaited_by(other).filter(|next| seen.insert(*next)));
            at += 1;
        }
        all
    }

    /// Takes the messages for the leader. `applied` is this node's published position.
    pub fn letters(&mut self, applied: Seqno) -> Vec<Letter> {
        self.cluster.letters(applied)
    }

    pub(crate) fn wait_for(&mut self, session: u64, what: Awaited) {
        self.awaiting.insert(session, what);
    }

    /// Wakes the sessions whose event has occurred. Called after operations were applied.
    pub fn applied(&mut self, store: &Store) {
        self.cluster.applied(store.applied());
        self.inquiries.applied(store.applied());
        if self.awaiting.is_empty() {
            return;
        }
        let (applied, locks_changed) = (store.applied(), store.named_locks_changed());
        let called = &mut self.called;
        self.awaiting.retain(|session, what| {
            let over = match what {
                // A change is counted while it is applied, but a session sees it only once it is published.
                Awaited::Lock { seen } => locks_changed.min(applied) > *seen,
                Awaited::Position(seqno) => applied >= *seqno,
                Awaited::Table(..) if zoo::on(Bug::TableWaiterForgotten) => false,
                Awaited::Table(name, _) if store.named_lock_row(name).is_none() => {
                    *what = Awaited::FreeTable;
                    called.push(*session);
                    false
                }
                Awaited::Table(..) | Awaited::FreeTable | Awaited::Deadlock => false,
            };
            if over {
                called.push(*session);
            }
            !over
        });
    }

    /// Ends a session's wait.
    pub(crate) fn leave(&mut self, session: u64) {
        if self.awaits_winner(session) {
            self.losers.remove(&session);
        }
        self.awaiting.remove(&session);
        self.cluster.leave(session);
        self.end_inquiry(session);
        self.stop_waiting(session);
    }

    /// Releases a session's locks when its transaction has ended.
    pub fn release(&mut self, session: u64) {
        self.cluster.release(session);
        self.questions.touch(session, true);
        self.leave(session);
        self.transactions.remove(&session);
        self.sure_victims.remove(&session);
        self.losers.retain(|loser, (winner, waits)| {
            self.called.extend((*winner == session && *waits).then_some(*loser));
            *winner != session
        });
        if self.granted.release(session) && !self.waiting.is_empty() {
            self.call_free();
        }
    }

    /// Returns the sessions that have been woken since the last call.
    pub fn called(&mut self) -> Vec<u64> {
        self.called.append(&mut self.cluster.called);
        self.called.append(&mut self.inquiries.called);
        std::mem::take(&mut self.called)
    }

    /// Removes all locks and waiting sessions.
    pub fn clear(&mut self) {
        self.cluster.clear();
        self.inquiries.clear();
        let (cluster, counters) =
            (std::mem::take(&mut self.cluster), LockCounters { current_waits: 0, ..self.counters });
        *self = RowLockTable {
            cluster,
            inquiries: std::mem::take(&mut self.inquiries),
            counters,
            last_transaction: self.last_transaction,
            imitates_mariadb: self.imitates_mariadb,
            ..RowLockTable::default()
        };
    }
}
