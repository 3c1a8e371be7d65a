//! Reads that lock: the searches of writes, and `FOR UPDATE`, `FOR SHARE` and all reads at `SERIALIZABLE`.
//!
//! Every access path comes through [`Txn::look`] or [`Txn::walk_where`], so none can forget a lock.
//! Invariant: such a read never passes over a row that matches in the newest state. If the row is newer than what the
//! statement sees, the read reports a conflict, and the session runs the statement again or ends the transaction.
//!
//! All locks are certified, except those beyond the searched range. The search of a FULLTEXT key is certified although it locks
//! no gap. The other nodes are asked about the searched keys (`searches`).

use crate::conflicts::LockMode;
use crate::error::Error;
use crate::store::Store;
use crate::stored::{Entry, Version};
use crate::table::{Table, TableInfo};
use crate::txn::held::{Guard, LockedKeys};
use crate::txn::locks::{KeyRange, LockPurpose, Locking, Wanted, is_unique_value, lock_key};
use crate::txn::scan::{Ahead, earlier};
use crate::txn::{Isolation, Part, Scan, Txn, Visitor, Walk};
use crate::zoo::{self, Bug};
use crate::{index, key};
use plait_base::Seqno;
use plait_base::rare::{self, Site};
use std::borrow::Cow;
use std::sync::Arc;

/// A scan that will read its whole range locks the rest at once after this many keys. Otherwise each write ahead of it
/// would make it begin again.
const STEPWISE_MAX: usize = 1_000;

/// Tells whether the bytes of a row meet the conditions of a scan.
pub type Matcher<'a> = dyn FnMut(&[u8]) -> bool + 'a;

/// The rules of one locking scan.
#[derive(Clone, Copy)]
struct Rules {
    locking: Locking,
    mode: LockMode,
    /// True if the gaps and all rows of the range are locked, and not only the rows that match.
    gaps: bool,
    /// True if the scan must tell the keys of its rows.
    lists_rows: bool,
}

/// What one call of a scan has found.
struct Trail {
    /// Each entry that has a row, with whether that row stays locked. Of a primary index whose rows are all locked, only
    /// the first and the last.
    rows: Vec<(Vec<u8>, bool)>,
    /// Number of rows between those ends.
    run: u64,
    /// The keys of the committed rows that were visited and stay locked.
    read: Vec<Vec<u8>>,
    last: Option<Vec<u8>>,
    newest: Seqno,
    /// The key and the seqno of a row that is too new.
    lost: Option<(Vec<u8>, Seqno)>,
    /// True if a row meets the conditions of `FOR UPDATE`.
    has_match: bool,
    /// True if the row of a unique value does not meet the other conditions.
    has_missed: bool,
    ended: Walk,
}

type Entries<'a> = Box<dyn DoubleEndedIterator<Item = (&'a [u8], Option<Entry<'a>>)> + 'a>;

/// The entries that a scan has left: those of the store, and the transaction's own.
fn entries<'a>(table: &'a Table, part: Option<&'a Part>, scan: &Scan) -> [Ahead<Entries<'a>>; 2] {
    let rest = scan.rest();
    let theirs = rest.map(|rest| -> Entries<'a> {
        match scan.index {
            None => Box::new(table.rows.between(rest).map(|(key, row)| (key, Some(row)))),
            Some(at) => Box::new(table.indexes[at].entries.keys(rest).map(|it| (it, None))),
        }
    });
    let own = rest.zip(part).map(|(rest, part)| -> Entries<'a> {
        match scan.index {
            None => Box::new(part.writes.range::<[u8], _>(rest).map(|(key, _)| (&**key, None))),
            Some(at) => Box::new(part.places[at].range::<[u8], _>(rest).map(|it| (&**it, None))),
        }
    });
    [theirs, own].map(|entries| Ahead::new(entries, scan.backwards))
}

impl Scan {
    /// Returns whether the scan looks for one value of the first columns of its index.
    fn is_equality(&self) -> bool {
        !self.from.is_empty() && self.to.as_deref().is_some_and(|to| key::is_past(to, &self.from))
    }

    /// Returns whether the scan looks for one whole value of a unique secondary index.
    fn is_unique_lookup(&self) -> bool {
        self.is_equality()
            && self.index.is_some_and(|at| is_unique_value(&self.info.def.indexes[at], &self.from))
    }

    fn purpose(&self, locking: Locking) -> Option<LockPurpose> {
        let is_whole = self.from.is_empty() && self.to.is_none();
        match locking.purpose() {
            _ if self.foreign => Some(LockPurpose::Foreign),
            Some(LockPurpose::Write) if is_whole => Some(LockPurpose::Scan),
            purpose => purpose,
        }
    }

    pub(super) fn is_fulltext(&self) -> bool {
        self.index.is_some_and(|at| self.info.def.indexes[at].fulltext)
    }

    fn lock_key<'e>(&self, entry: &'e [u8]) -> &'e [u8] {
        self.index.map_or(entry, |at| lock_key(&self.info.def.indexes[at], entry))
    }

    fn row_key<'e>(&self, entry: &'e [u8]) -> &'e [u8] {
        self.index.map_or(entry, |at| index::split(&self.info.def.indexes[at], entry).1)
    }

    /// The keys behind the entry `after`, up to and with the entry `through`. `None` is that end of the scan's range.
    fn stretch(&self, after: Option<&[u8]>, through: Option<&[u8]>) -> KeyRange {
        let (from, to) = match self.backwards {
            false => (after.map(key::after), through.map(key::after)),
            true => {
                (through.map(|it| self.lock_key(it).to_vec()), after.map(|it| self.lock_key(it).to_vec()))
            }
        };
        KeyRange { from: from.unwrap_or_else(|| self.from.clone()), to: to.or_else(|| self.to.clone()) }
    }
}

impl Txn {
    /// Reads a row by its key for a purpose that locks it. The transaction has not written that key.
    pub(super) fn look_locking<'s>(
        &mut self,
        store: &'s Store,
        info: &'s Arc<TableInfo>,
        key: &[u8],
        (locking, mode): (Locking, LockMode),
    ) -> Result<Option<Cow<'s, [u8]>>, Error> {
        let is_newer = |at| super::entry(store, info, key).is_none_or(|entry| entry.newest.seqno > at);
        if self.passed_at((info.id, None), key, false).is_some_and(is_newer) {
            return Ok(None);
        }

        let row = self.newest(store, info, key, mode)?;
        self.was_firm = self.is_firm;
        if locking.is_clause() && !self.records_locks(info) {
            self.certify(info, LockedKeys::key((info.id, None), Guard::Read, key));
        }

        if row.is_some() || locking == Locking::ForUpdate && self.isolation != Isolation::ReadCommitted {
            self.queued.lock(info.id, key, mode);
        }
        match row {
            Some(_) if locking == Locking::ForUpdate => self.note_firm(info),
            Some(_) => {}
            None => self.lock_absent(store, info, None, key, mode),
        }
        Ok(row)
    }

    /// Reads the newest row with this key, and locks it if there is one. Reports a conflict if the statement does not see
    /// that version.
    pub(super) fn newest<'s>(
        &mut self,
        store: &'s Store,
        info: &'s TableInfo,
        key: &[u8],
        mode: LockMode,
    ) -> Result<Option<Cow<'s, [u8]>>, Error> {
        let Some(entry) = self.unaltered(store, info)?.rows.get(key) else { return Ok(None) };
        if entry.newest.is_row() {
            self.lock((info.id, None), key, mode);
            if mode.is_exclusive() && !store.referrers(info.name()).is_empty() {
                self.note_searched((info.id, None), &KeyRange::between(key, key), mode);
            } else {
                self.note_found((info.id, None), key, mode);
            }
        }
        if entry.newest.seqno > self.seen_by_writes() {
            return Err(self.lost(info, key, entry.newest.seqno));
        }
        self.rest_on(entry.newest.seqno);
        Ok(info.row(entry.newest))
    }

    /// Requests the gap in which a primary key or a unique value would be.
    pub(super) fn lock_absent(
        &mut self,
        store: &Store,
        info: &TableInfo,
        index: Option<usize>,
        key: &[u8],
        mode: LockMode,
    ) {
        let end = if index.is_none() { key::after(key) } else { key::past(key) };
        let (keys, keep) = (KeyRange { from: key.to_vec(), to: Some(end.clone()) }, self.locks_gaps());
        self.note_searched((info.id, index), &keys, LockMode::Gap);
        self.want((info.id, index), Wanted::Searched { keys, rows: None, mode, backwards: false, keep });
        if keep {
            self.lock_gap_below(store, info, index, key);
            self.lock_gap_above(store, info, index, &end);
        }
    }

    /// Locks a row that a scan with SKIP LOCKED has found. It must not wait for an open write of another node.
    pub fn take(
        &mut self,
        store: &Store,
        info: &Arc<TableInfo>,
        key: &[u8],
        locking: Locking,
    ) -> Result<(), Error> {
        let searches = std::mem::take(&mut self.searches);
        let taken = self.look(store, info, key, locking).map(drop);
        self.searches = searches;
        self.note_taken((info.id, None), key, locking.mode().unwrap_or(LockMode::Exclusive));
        taken
    }

    /// Tells that the row of the last [`look`](Txn::look) does not match. At `READ COMMITTED`, an UPDATE or
    /// DELETE does not keep its lock.
    pub fn pass_over(&mut self, info: &TableInfo, key: &[u8], locking: Locking) {
        let is_own = self.has_inserted((info.id, None), key);
        let Some(mode) = locking.mode().filter(|_| !is_own) else { return };
        self.note_searched((info.id, None), &KeyRange::between(key, key), mode);
        self.is_firm = self.was_firm;
        if self.isolation != Isolation::ReadCommitted || mode != LockMode::Update {
            return;
        }

        if let Some(request) = self.requests.last_mut().filter(|it| it.space == (info.id, None))
            && let Wanted::Key { key: locked, keep, .. } = &mut request.wanted
            && **locked == *key
        {
            *keep = false;
            request.purpose = None;
        }
        self.queued.unlock(info.id, key);
    }

    /// Like [`walk`](Txn::walk), for a caller that wants only some of the rows. `each` still gets all of them. A locking
    /// scan asks `matches` about rows that it may be able to leave alone.
    pub fn walk_where(
        &mut self,
        store: &Store,
        scan: &mut Scan,
        budget: &mut u32,
        matches: &mut Matcher<'_>,
        each: &mut Visitor<'_>,
    ) -> Result<Walk, Error> {
        let locking = scan.locking;
        self.access_for_scan(scan, locking.mode().map(|_| LockMode::Gap));

        let Some(mode) = locking.mode() else {
            let at = self.seen_by(store, &scan.info, locking)?;
            return match scan.index {
                None => self.walk_rows(store, scan, at, budget, each),
                Some(_) => self.walk_places(store, scan, at, budget, each),
            };
        };
        let (info, table) = (Arc::clone(&scan.info), self.unaltered(store, &scan.info)?);
        self.intend(info.id, mode.intention());
        let is_read = locking.is_clause() && !self.records_locks(&info);
        let gaps = self.isolation != Isolation::ReadCommitted;
        let rules = Rules { locking, mode, gaps, lists_rows: is_read || self.queued.wants(mode) };
        let before = *budget;
        let mut trail = self.visit(table, scan, rules, budget, matches, each);

        let purpose = scan.purpose(locking);
        self.locking_for(purpose, |txn| txn.lock_trail(store, scan, rules, &trail));
        let stepwise_max = rare::size("stepwise locks", STEPWISE_MAX) as u64;
        let was_short = scan.looked <= stepwise_max;
        scan.looked += u64::from(before - *budget);
        let is_long = was_short
            && trail.ended != Walk::End
            && (scan.looked > stepwise_max || rare::forced(Site::ScanLocksRest));
        if is_long && scan.goes_to_end && rules.gaps && scan.index.is_none() {
            let rest = scan.stretch(trail.last.as_deref(), None);
            self.locking_for(purpose, |txn| txn.lock_searched(scan, rest.clone(), Some(rest), rules.mode));
        }

        self.rows_in_runs[0] += trail.run;
        self.rest_on(trail.newest);
        if let Some((key, winner)) = &trail.lost {
            return Err(self.lost(&info, key, *winner));
        }
        if trail.has_match {
            self.note_firm(&info);
        }
        for key in &trail.read {
            self.queued.lock(info.id, key, mode);
            if is_read && (scan.index.is_some() || !gaps) {
                self.certify(&info, LockedKeys::key((info.id, None), Guard::Read, key));
            }
        }

        scan.has_found |= !trail.rows.is_empty();
        scan.last = trail.last.take().or(scan.last.take());
        self.note_trail(scan, rules, &trail);
        self.searched(store, scan, trail.ended, is_read && gaps);
        Ok(trail.ended)
    }

    /// Makes certification check the range of a locking scan, where no lock on its gaps does that.
    fn searched(&mut self, store: &Store, scan: &Scan, ended: Walk, is_read: bool) {
        let (info, space) = (&scan.info, (scan.info.id, scan.index));
        let Some(keys) = scan.walked(ended) else { return };

        // The scan has seen that no newer row matches.
        if scan.foreign || is_read {
            self.certify_since(info, LockedKeys::range(space, Guard::Read, &keys), store.applied());
        } else if scan.is_fulltext() && self.locks_gaps() {
            self.certify_since(info, LockedKeys::range(space, Guard::Searched, &keys), store.applied());
        }
    }

    /// Notes the keys of one call of a scan at which it would have waited for a transaction of its own node.
    fn note_trail(&mut self, scan: &Scan, rules: Rules, trail: &Trail) {
        // A foreign key's scan belongs to a write, which needs its keys only if it fails.
        if scan.foreign {
            let rows = trail.rows.iter().map(|(entry, _)| scan.row_key(entry));
            rows.for_each(|key| self.note_found((scan.info.id, None), key, rules.mode));
            return self.note_found((scan.info.id, scan.index), &scan.from, LockMode::Gap);
        }
        let (rows, waits_for_all) = ((scan.info.id, None), !self.waits_only_for_matches(scan, rules));
        if scan.is_unique_lookup() && scan.has_found && !trail.has_missed {
            return trail
                .rows
                .iter()
                .for_each(|(entry, _)| self.note_found(rows, scan.row_key(entry), rules.mode));
        }

        if waits_for_all && let Some(keys) = scan.walked(trail.ended) {
            self.note_searched((scan.info.id, scan.index), &keys, LockMode::Gap);
        }
        match (trail.rows.first(), trail.rows.last()) {
            (Some((first, _)), Some((last, _))) if waits_for_all && scan.index.is_none() => {
                self.note_searched(rows, &KeyRange::between(first.min(last), first.max(last)), rules.mode);
            }
            _ => {
                for (entry, _) in trail.rows.iter().filter(|(_, keep)| waits_for_all || *keep) {
                    let key = scan.row_key(entry);
                    self.note_searched(rows, &KeyRange::between(key, key), rules.mode);
                }
            }
        }
    }

    /// As in MariaDB, some scans pass over locked rows whose committed values do not match.
    fn waits_only_for_matches(&self, scan: &Scan, rules: Rules) -> bool {
        let is_semi_consistent =
            rules.locking == Locking::Update && !rules.gaps && scan.index.is_none() && self.writes_newest;
        is_semi_consistent || scan.is_fulltext()
    }

    /// Gives the next rows of a locking scan to the visitor.
    fn visit(
        &self,
        table: &Table,
        scan: &Scan,
        rules: Rules,
        budget: &mut u32,
        matches: &mut Matcher<'_>,
        each: &mut Visitor<'_>,
    ) -> Trail {
        let (info, at, part) = (&*scan.info, self.seen_by_writes(), self.tables.get(&scan.info.id));
        let (def, is_lookup) = (scan.index.map(|at| &info.def.indexes[at]), scan.is_unique_lookup());
        let newest = scan.index.map_or(Seqno::ZERO, |index| table.indexes[index].left.min(at));
        let mut trail = Trail {
            rows: Vec::new(),
            run: 0,
            read: Vec::new(),
            last: None,
            newest,
            lost: None,
            has_match: false,
            has_missed: false,
            ended: Walk::End,
        };
        let ([mut theirs, mut own], mut last) = (entries(table, part, scan), None);
        loop {
            let order = earlier(theirs.first.map(|it| it.0), own.first.map(|it| it.0), scan.backwards);
            let Some((entry, stored)) = (if order.is_ge() { own.first } else { theirs.first }) else { break };
            if *budget == 0 {
                trail.ended = Walk::Yield;
                break;
            }
            *budget -= 1;
            if order.is_ge() {
                own.take();
            }
            if order.is_le() {
                theirs.take();
            }
            last = Some(entry);
            let (place, key) = def.map_or((&[][..], entry), |def| index::split(def, entry));
            let here =
                |version: Option<Version<'_>>| def.is_none_or(|def| index::stands(info, def, version, place));
            let write = part.and_then(|part| part.writes.get(key));
            let (mut is_row, mut row) = (false, None);
            if let Some(write) = write {
                row = write.now.as_deref().filter(|_| order.is_ge()).map(Cow::Borrowed);
                // A row that the transaction has deleted still ends a gap.
                is_row = row.is_some() || write.base.is_some() && def.is_none();
            } else if let Some(versions) = stored.or_else(|| table.rows.get(key)) {
                let passed_at = self.passed_at((info.id, scan.index), scan.lock_key(entry), scan.backwards);
                if passed_at.is_some_and(|then| versions.newest.seqno > then) {
                    continue;
                }

                let seen = versions.at(at);
                trail.newest = trail.newest.max(seen.map_or(Seqno::ZERO, |it| it.seqno));
                row = seen.filter(|_| here(seen)).and_then(|version| info.row(version));
                is_row = row.is_some();
                if versions.newest.seqno > at && (is_row || !zoo::on(Bug::NewRowPassedOver)) {
                    let new = info.row(versions.newest).filter(|_| here(Some(versions.newest)));
                    if row.iter().chain(&new).any(|row| matches(row)) {
                        trail.lost = Some((key.to_vec(), versions.newest.seqno));
                    }
                    (is_row, row) = (new.is_some(), None);
                }
            }
            let keep = rules.gaps || trail.lost.is_some() || row.as_ref().is_some_and(|row| matches(row));
            if is_row {
                trail.pass(entry, keep, rules.gaps && def.is_none());
            }
            if trail.lost.is_some() {
                trail.ended = Walk::Stopped;
                break;
            }
            let Some(row) = row else { continue };
            if keep && rules.locking == Locking::ForUpdate && !self.is_firm && !trail.has_match {
                trail.has_match = !rules.gaps || matches(&row);
            }
            trail.has_missed |= is_lookup && !matches(&row);
            if keep && write.is_none() && rules.lists_rows {
                trail.read.push(key.to_vec());
            }
            if each(key, &row).is_break() {
                trail.ended = Walk::Stopped;
                break;
            }
        }
        Trail { last: last.map(<[u8]>::to_vec), ..trail }
    }

    /// Requests the locks for what one call of a scan has passed.
    fn lock_trail(&mut self, store: &Store, scan: &Scan, rules: Rules, trail: &Trail) {
        if self.waits_only_for_matches(scan, rules) {
            for (entry, _) in trail.rows.iter().filter(|(_, keep)| *keep) {
                self.lock((scan.info.id, None), scan.row_key(entry), rules.mode);
            }
            return;
        }
        let (info, index, keep) = (Arc::clone(&scan.info), scan.index, self.locks_gaps());
        if keep && scan.last.is_none() {
            match (scan.backwards, &scan.to) {
                (false, _) if trail.rows.first().is_some_and(|(first, _)| *first == scan.from) => {}
                (false, _) if self.locks_as_mysql && scan.is_unique_lookup() && !trail.rows.is_empty() => {}
                (false, _) => self.lock_gap_below(store, &info, index, &scan.from),
                (true, Some(to)) => self.lock_gap_above(store, &info, index, to),
                (true, None) => {}
            }
        }
        let mut after = scan.last.as_deref();
        if let (None, true, Some((first, _)), Some((last, _))) =
            (index, rules.gaps, trail.rows.first(), trail.rows.last())
        {
            let rows = KeyRange::between(first.min(last), first.max(last));
            self.lock_searched(scan, scan.stretch(after, Some(last)), Some(rows), rules.mode);
            after = Some(last);
        } else {
            // The row itself keeps others away from its unique value.
            let of_gaps = self.purpose.filter(|_| !scan.is_unique_lookup());
            for (entry, keep) in &trail.rows {
                let (space, key) = ((info.id, index), scan.lock_key(entry));
                if !self.has_reached(space, key, scan.backwards) {
                    let gap = scan.stretch(after, Some(entry));
                    self.locking_for(of_gaps, |txn| txn.lock_searched(scan, gap, None, rules.mode));
                }

                if *keep || !self.has_passed(space, key, scan.backwards) {
                    let of_row = self.purpose.filter(|_| *keep);
                    self.locking_for(of_row, |txn| txn.lock_entry(scan, entry, rules.mode, *keep));
                }
                after = Some(entry);
            }
        }
        let last = trail.last.as_deref().or(after);
        if trail.ended == Walk::End {
            if !(scan.is_unique_lookup() && (scan.has_found || !trail.rows.is_empty())) {
                self.lock_searched(scan, scan.stretch(after, None), None, rules.mode);
                self.locking_for(None, |txn| txn.lock_beyond(store, scan, rules));
            }
            return;
        }
        if last != after {
            self.lock_searched(scan, scan.stretch(after, last), None, rules.mode);
        }
        if let Some(last) = last.filter(|_| keep && scan.backwards && trail.ended == Walk::Stopped) {
            self.lock_gap_below(store, &info, index, scan.lock_key(last));
        }
    }

    fn lock_searched(&mut self, scan: &Scan, keys: KeyRange, rows: Option<KeyRange>, mode: LockMode) {
        if !keys.is_empty() {
            let (backwards, keep) = (scan.backwards, self.locks_gaps());
            self.want((scan.info.id, scan.index), Wanted::Searched { keys, rows, mode, backwards, keep });
        }
    }

    /// Requests an entry and its row. As in MariaDB, those of a secondary index stay locked even if they do not match.
    fn lock_entry(&mut self, scan: &Scan, entry: &[u8], mode: LockMode, keep: bool) {
        let keep = keep || scan.index.is_some() && !self.locks_as_mysql;
        // Whatever conflicts with a shared lock on the entry conflicts with that on its row too.
        let wanted = Wanted::Key { key: scan.lock_key(entry).into(), mode, keep };
        let purpose = self.purpose.filter(|_| mode.is_exclusive() || scan.index.is_none());
        self.locking_for(purpose, |txn| txn.want((scan.info.id, scan.index), wanted));
        if mode.is_exclusive() || !scan.is_covering {
            self.want((scan.info.id, None), Wanted::Key { key: scan.row_key(entry).into(), mode, keep });
        }
    }

    /// Requests the gap behind a range that a scan has finished. As in MariaDB, a range with bounds also locks the row
    /// that shows its end.
    fn lock_beyond(&mut self, store: &Store, scan: &Scan, rules: Rules) {
        let (info, keep, mode) = (&*scan.info, self.locks_gaps(), rules.mode);
        let edge =
            if scan.backwards { Some(&scan.from).filter(|it| !it.is_empty()) } else { scan.to.as_ref() };
        let Some(edge) = edge.filter(|_| self.lists_locks) else { return };
        if scan.is_equality() {
            match (keep, scan.backwards) {
                (false, _) => {}
                (true, false) => self.lock_gap_above(store, info, scan.index, edge),
                (true, true) => self.lock_gap_below(store, info, scan.index, edge),
            }
            return;
        }
        if self.locks_as_mysql && keep && scan.index.is_none() && !scan.backwards {
            return self.end_range_as_mysql(store, info, edge);
        }
        let next = self.neighbour(store, info, scan.index, edge, scan.backwards);
        let keys = match scan.backwards {
            false => KeyRange { from: edge.clone(), to: next.as_deref().map(key::after) },
            true => KeyRange {
                from: next.as_ref().map_or(&[][..], |it| scan.lock_key(it)).to_vec(),
                to: Some(edge.clone()),
            },
        };
        self.lock_searched(scan, keys, None, mode);
        if let Some(next) = next {
            match rules.locking {
                Locking::Update | Locking::Delete => self.lock_entry(scan, &next, mode, keep),
                _ if scan.is_covering => self.lock_entry(scan, &next, mode, keep),
                // A query sees the end of the range in the entry, and does not fetch its row.
                _ => {
                    let keep = keep || scan.index.is_some() && !self.locks_as_mysql;
                    self.want(
                        (info.id, scan.index),
                        Wanted::Key { key: scan.lock_key(&next).into(), mode, keep },
                    );
                }
            }
            if keep && scan.backwards {
                self.lock_gap_below(store, info, scan.index, scan.lock_key(&next));
            }
        }
    }
}

impl Trail {
    /// Notes an entry that has a row. With `only_ends`, it replaces the last one unless that is the first.
    fn pass(&mut self, entry: &[u8], keep: bool, only_ends: bool) {
        self.run += u64::from(only_ends);
        match &mut self.rows[..] {
            [_, (last, _)] if only_ends => entry.clone_into(last),
            _ => self.rows.push((entry.to_vec(), keep)),
        }
    }
}
