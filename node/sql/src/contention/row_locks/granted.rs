//! The locks that the transactions of a node hold: single keys, runs of rows, and gaps.
//!
//! A run of rows is one range for all rows that a scan of a primary key has locked, so a scan of a large table needs little
//! memory. The lock of a table has the empty key of its primary index.
//! Not here: waiting (`row_locks`).

use super::ranges::RangeSet;
use plait_base::rare::{self, Site};
use plait_store::key::{self, Key};
use plait_store::txn::Searched;
use plait_store::txn::locks::{KeyRange, KeySpace, Undone};
use plait_store::{LockMode, TableId};
use std::cmp::Reverse;
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

/// Maximum number of keys and ranges that one transaction holds. It still waits for further ones, but does not keep them,
/// so the log must find the conflicts in their table.
pub(super) const LOCKS_MAX: usize = 65_536;

/// A key, the session that holds it, and the mode.
type KeyLock = (KeySpace, Key, u64, LockMode);

#[derive(Debug, Default)]
pub(super) struct Granted {
    /// Each lock with the number of the statement that has taken it.
    keys: BTreeMap<KeyLock, u64>,
    ranges: BTreeMap<(KeySpace, u64), Ranges>,
    holders: BTreeMap<u64, Holder>,
    /// The tables in which a session has locks that are not kept, each with the number of the first such statement.
    incomplete: BTreeMap<(TableId, u64), u64>,
}

/// The ranges that one session holds in one index.
#[derive(Debug, Default)]
struct Ranges {
    gaps: RangeSet,
    shared: RangeSet,
    exclusive: RangeSet,
    /// The shared and the exclusive runs of the statements that have ended.
    answered: [RangeSet; 2],
}

#[derive(Debug, Default)]
struct Holder {
    /// Its keys, except those of inserts.
    keys: Vec<(KeySpace, Key, LockMode)>,
    /// The locks of its inserts, in the order in which it got them. Those from `statement` on belong to the current statement.
    inserts: Vec<InsertLock>,
    statement: usize,
    /// The indexes in which it has ranges, and the number of those ranges.
    spaces: Vec<KeySpace>,
    ranges: usize,
    /// The number of its current statement, and the runs that this has locked.
    number: u64,
    new_runs: Vec<(KeySpace, KeyRange, LockMode)>,
}

#[derive(Debug)]
struct InsertLock {
    space: KeySpace,
    key: Key,
    /// The number of the last savepoint before the insert. It is set when the statement ends.
    savepoint: u64,
}

impl Holder {
    fn all_keys(&self) -> impl Iterator<Item = (KeySpace, &Key, LockMode)> + Clone {
        let inserts = self.inserts.iter().map(|it| (it.space, &it.key, LockMode::Insert));
        self.keys.iter().map(|(space, key, mode)| (*space, key, *mode)).chain(inserts)
    }
}

impl Ranges {
    /// The ranges that keep others from locking their keys in this mode, each with its own mode.
    fn against(&self, mode: LockMode) -> impl Iterator<Item = (LockMode, &RangeSet)> {
        let all = [
            (LockMode::Gap, &self.gaps),
            (LockMode::Exclusive, &self.exclusive),
            (LockMode::Shared, &self.shared),
        ];
        all.into_iter().filter(move |(held, _)| !held.allows(mode))
    }
}

impl Granted {
    fn at(&self, space: KeySpace, key: &Key) -> impl Iterator<Item = &KeyLock> {
        // Each row of a load is above all locks.
        let from = match self.keys.last_key_value() {
            Some((last, _)) if (last.0, &last.1) >= (space, key) => {
                self.keys.range((space, key.clone(), 0, LockMode::Shared)..)
            }
            _ => Default::default(),
        };
        from.map(|(lock, _)| lock).take_while(move |lock| (lock.0, &lock.1) == (space, key))
    }

    fn within(&self, space: KeySpace, keys: &KeyRange) -> impl DoubleEndedIterator<Item = &KeyLock> {
        self.numbered_within(space, keys).map(|(lock, _)| lock)
    }

    fn numbered_within(
        &self,
        space: KeySpace,
        keys: &KeyRange,
    ) -> impl DoubleEndedIterator<Item = (&KeyLock, &u64)> + use<'_> {
        let first = |space, key: &[u8]| (space, Key::from(key), 0, LockMode::Shared);
        let next_space = (space.0, Some(space.1.map_or(0, |index| index + 1)));
        let from = first(space, &keys.from);
        let to = keys.to.as_ref().map_or_else(|| first(next_space, &[]), |to| first(space, to));
        self.keys.range(from.clone()..to.max(from))
    }

    fn ranges_in(&self, space: KeySpace) -> impl Iterator<Item = (u64, &Ranges)> {
        self.ranges.range((space, 0)..=(space, u64::MAX)).map(|((_, session), ranges)| (*session, ranges))
    }

    /// The sessions other than `me` whose locks keep it from locking a key. Each comes with the mode of its lock.
    pub fn against(
        &self,
        me: u64,
        space: KeySpace,
        key: &Key,
        mode: LockMode,
    ) -> impl Iterator<Item = (u64, LockMode)> {
        let keys = self.at(space, key).filter(move |lock| !lock.3.allows(mode)).map(|lock| (lock.2, lock.3));
        let ranges = self.ranges_in(space).filter_map(move |(session, it)| {
            it.against(mode).find(|(_, range)| range.contains(key)).map(|(held, _)| (session, held))
        });
        keys.chain(ranges).filter(move |(session, _)| *session != me)
    }

    pub fn has(&self, me: u64, space: KeySpace, key: &Key, mode: LockMode) -> bool {
        self.keys.contains_key(&(space, key.clone(), me, mode))
    }

    /// The sessions whose locks would hold up a search of another node. Each comes with whether the statement of that lock
    /// has ended, and may come several times.
    pub fn among(&self, Searched { space, mode, keys, .. }: &Searched) -> impl Iterator<Item = (u64, bool)> {
        let has_ended = |session: u64, statement: &u64| (session, *statement < self.holders[&session].number);
        let locks = self.numbered_within(*space, keys).filter(|(lock, _)| !lock.3.allows(*mode));
        let unknown = self.incomplete.range((space.0, 0)..=(space.0, u64::MAX));

        let runs = self.ranges_in(*space).filter_map(move |(session, it)| {
            let is_in_the_way = |[shared, exclusive]: [&RangeSet; 2]| {
                let runs = [(LockMode::Shared, shared), (LockMode::Exclusive, exclusive)];
                runs.iter().any(|(held, run)| !held.allows(*mode) && run.first_in(keys, false).is_some())
            };
            is_in_the_way([&it.shared, &it.exclusive])
                .then(|| (session, is_in_the_way(it.answered.each_ref())))
        });
        let locks = locks.map(move |(lock, statement)| has_ended(lock.2, statement));
        locks.chain(unknown.map(move |((_, session), statement)| has_ended(*session, statement))).chain(runs)
    }

    /// The rows that ended statements have locked against a search's mode: all runs, and then the single rows. Those begin at
    /// the search's first key and go up, and then down from it.
    pub fn answered_around(
        &self,
        Searched { space, mode, keys, .. }: &Searched,
    ) -> impl Iterator<Item = KeyRange> {
        let sets = self
            .ranges_in(*space)
            .flat_map(|(_, it)| [LockMode::Shared, LockMode::Exclusive].into_iter().zip(&it.answered));
        let runs = sets.filter(|(held, _)| !held.allows(*mode)).flat_map(|(_, set)| set.ranges());

        let above = self.numbered_within(*space, &KeyRange { from: keys.from.clone(), to: None });
        let below = self.numbered_within(*space, &KeyRange { from: Vec::new(), to: Some(keys.from.clone()) });
        let locks = above.chain(below.rev()).filter(|((_, _, session, held), statement)| {
            !held.is_of_table() && !held.allows(*mode) && **statement < self.holders[session].number
        });
        runs.chain(locks.map(|((_, key, ..), _)| KeyRange::between(key, key)))
    }

    /// Returns whether a session other than `me` has locked a gap in a secondary index of the table.
    pub fn has_index_gaps(&self, me: u64, table: TableId) -> bool {
        let mut ranges = self.ranges.range(((table, Some(0)), 0)..=((table, Some(usize::MAX)), u64::MAX));
        ranges.any(|((_, session), _)| *session != me)
    }

    pub fn is_incomplete(&self, table: TableId) -> bool {
        self.incomplete.range((table, 0)..=(table, u64::MAX)).next().is_some()
    }

    /// Returns whether the session holds a key in any mode, or in an exclusive one.
    pub fn holds(&self, me: u64, space: KeySpace, key: &Key, only_exclusive: bool) -> bool {
        let own = self.ranges.get(&(space, me));
        self.at(space, key).any(|lock| lock.2 == me && (!only_exclusive || lock.3.is_exclusive()))
            || own.is_some_and(|it| !only_exclusive && it.shared.contains(key) || it.exclusive.contains(key))
    }

    /// The keys at which a search by `me` may have to wait: the first insert of another session among `keys`, and for each
    /// kind of lock the first of the `rows` that another session holds.
    pub fn obstacles(
        &self,
        me: u64,
        space: KeySpace,
        (keys, rows): (&KeyRange, Option<&KeyRange>),
        mode: LockMode,
        backwards: bool,
    ) -> Vec<Key> {
        let is_in_the_way = |(_, key, session, held): &&KeyLock| {
            *session != me
                && (*held == LockMode::Insert
                    || !held.allows(mode) && rows.is_some_and(|it| it.contains(key)))
        };
        let mut locks = self.within(space, keys).filter(is_in_the_way);
        let mut found =
            Vec::from_iter(if backwards { locks.next_back() } else { locks.next() }.map(|it| it.1.clone()));
        if let Some(rows) = rows {
            let runs = self
                .ranges_in(space)
                .filter(|(session, _)| *session != me)
                .flat_map(|(_, it)| it.against(mode));
            found.extend(
                runs.filter_map(|(_, run)| run.first_in(rows, backwards)).map(|key| Key::from(&key[..])),
            );
        }
        found
    }

    /// Returns whether a session may keep another lock in this table.
    fn has_room(&mut self, me: u64, table: TableId) -> bool {
        let holder = self.holders.entry(me).or_default();
        let count = holder.keys.len() + holder.inserts.len() + holder.ranges;
        let is_full = count >= rare::size("locks of a node", LOCKS_MAX) || rare::forced(Site::RowLockNotKept);
        if is_full {
            self.incomplete.entry((table, me)).or_insert(holder.number);
        }
        !is_full
    }

    pub fn add_key(&mut self, me: u64, space: KeySpace, key: Key, mode: LockMode) {
        let is_in_run = |own: &Ranges| mode != LockMode::Insert && own.exclusive.contains(&key);
        let is_kept = mode.is_of_table()
            || !self.ranges.get(&(space, me)).is_some_and(is_in_run) && self.has_room(me, space.0);
        if is_kept && let Entry::Vacant(free) = self.keys.entry((space, key.clone(), me, mode)) {
            let holder = self.holders.entry(me).or_default();
            free.insert(holder.number);
            match mode {
                LockMode::Insert => holder.inserts.push(InsertLock { space, key, savepoint: 0 }),
                _ => holder.keys.push((space, key, mode)),
            }
        }
    }

    /// Adds a run of rows, or a gap.
    pub fn add_range(&mut self, me: u64, space: KeySpace, keys: KeyRange, mode: LockMode) {
        if keys.is_empty() || !self.has_room(me, space.0) {
            return;
        }
        let holder = self.holders.entry(me).or_default();
        let ranges = self.ranges.entry((space, me)).or_insert_with(|| {
            holder.spaces.push(space);
            Ranges::default()
        });
        let set = match mode {
            LockMode::Gap => &mut ranges.gaps,
            LockMode::Shared => &mut ranges.shared,
            _ => &mut ranges.exclusive,
        };
        if mode != LockMode::Gap {
            holder.new_runs.push((space, keys.clone(), mode));
        }
        holder.ranges -= set.len();
        set.insert(keys);
        holder.ranges += set.len();
    }

    /// Adds the part of a gap that reaches from one of its ends to the nearest insert.
    pub fn add_gap(&mut self, me: u64, space: KeySpace, mut keys: KeyRange, below: bool) {
        let nearest = {
            let mut inserts = self.within(space, &keys).filter(|lock| lock.3 == LockMode::Insert);
            if below { inserts.next_back() } else { inserts.next() }.map(|lock| lock.1.to_vec())
        };
        match nearest {
            Some(insert) if below => keys.from = key::after(&insert),
            Some(insert) => keys.to = Some(insert),
            None => {}
        }
        self.add_range(me, space, keys, LockMode::Gap);
    }

    /// Removes the session's locks for inserts that are gone. It looks only at the inserts that may have been undone.
    pub fn drop_inserts(&mut self, me: u64, undone: Undone, is_there: impl Fn(KeySpace, &[u8]) -> bool) {
        let Some(holder) = self.holders.get_mut(&me) else { return };
        let from = match undone {
            Undone::InStatement => holder.statement,
            Undone::ToSavepoint(Reverse(number)) => {
                holder.inserts[..holder.statement].partition_point(|it| it.savepoint < number)
            }
        };

        for InsertLock { space, key, .. } in
            holder.inserts.extract_if(from.., |it| !is_there(it.space, &it.key))
        {
            self.keys.remove(&(space, key, me, LockMode::Insert));
        }
        holder.statement = holder.statement.min(holder.inserts.len());
    }

    /// Removes the session's lock on a key, if its current statement has taken it. Returns whether there was one.
    pub fn drop_new_key(&mut self, me: u64, space: KeySpace, key: &Key) -> bool {
        let Some(holder) = self.holders.get_mut(&me) else { return false };
        let is_new =
            |mode: &LockMode| self.keys.get(&(space, key.clone(), me, *mode)) == Some(&holder.number);
        let Some(mode) = [LockMode::Exclusive, LockMode::Shared].into_iter().find(is_new) else {
            return false;
        };

        self.keys.remove(&(space, key.clone(), me, mode));
        let at = holder.keys.iter().rposition(|it| (it.0, &it.1, it.2) == (space, key, mode));
        holder.keys.remove(at.expect("a holder lists its keys"));
        true
    }

    /// `savepoint` is the number of the last savepoint before the statement.
    pub fn end_statement(&mut self, me: u64, savepoint: u64) {
        let Some(holder) = self.holders.get_mut(&me) else { return };
        holder.inserts[holder.statement..].iter_mut().for_each(|it| it.savepoint = savepoint);
        holder.statement = holder.inserts.len();

        holder.number += 1;
        for (space, keys, mode) in holder.new_runs.drain(..) {
            let ranges = self.ranges.get_mut(&(space, me)).expect("the run was added there");
            ranges.answered[usize::from(mode != LockMode::Shared)].insert(keys);
        }
    }

    /// Removes all locks of a session. Returns whether it may have had any.
    pub fn release(&mut self, me: u64) -> bool {
        let Some(holder) = self.holders.remove(&me) else { return false };
        self.incomplete.retain(|(_, session), _| *session != me);
        for (space, key, mode) in holder.keys {
            self.keys.remove(&(space, key, me, mode));
        }
        for InsertLock { space, key, .. } in holder.inserts {
            self.keys.remove(&(space, key, me, LockMode::Insert));
        }
        for space in holder.spaces {
            self.ranges.remove(&(space, me));
        }
        true
    }

    /// A session's pairs of an index and a mode, sorted. Each tells whether its index is a secondary one, and has no mode for
    /// ranges. An insert has none, because InnoDB's lock is implicit.
    pub fn kinds(&self, me: u64) -> Vec<(bool, &'static str)> {
        let Some(holder) = self.holders.get(&me) else { return Vec::new() };
        let keys = holder.keys.iter().filter(|it| it.2 != LockMode::Insert);
        let of_keys: BTreeSet<_> = keys.map(|(space, _, mode)| (space, mode.letter())).collect();

        let all = of_keys.into_iter().chain(holder.spaces.iter().map(|space| (space, "")));
        let mut kinds: Vec<_> = all.map(|(space, mode)| (space.1.is_some(), mode)).collect();
        kinds.sort_unstable();
        kinds
    }

    /// The numbers of a session's locks, and of the rows that it has locked one by one.
    pub fn count(&self, me: u64) -> (usize, usize) {
        let Some(holder) = self.holders.get(&me) else { return (0, 0) };
        let keys = holder.all_keys().filter(|it| !it.2.is_of_table());
        let rows: BTreeSet<_> = keys.clone().filter(|it| it.0.1.is_none()).map(|it| (it.0.0, it.1)).collect();
        (keys.count() + holder.ranges, rows.len())
    }

    #[cfg(test)]
    pub fn is_empty(&self) -> bool {
        self.keys.is_empty() && self.ranges.is_empty() && self.holders.is_empty()
    }
}
