//! Scans a range of keys in a transaction: the store's rows, merged with the transaction's own writes.
//!
//! A scan can be interrupted after each row and continued later.
//! Invariant: a certified scan covers its whole range, including keys that have no row. If the visitor stops early,
//! the certified range ends at the last visited row.
//! Not here: scans that lock (`locking`).

use crate::conflicts::LockMode;
use crate::error::Error;
use crate::key;
use crate::packed::{self, Bounds};
use crate::store::Store;
use crate::table::TableInfo;
use crate::txn::held::LockedKeys;
use crate::txn::locks::{KeyRange, Locking};
use crate::txn::{Isolation, Txn, Write};
use plait_base::Seqno;
use std::borrow::Cow;
use std::cmp::Ordering;
use std::collections::btree_map;
use std::ops::{Bound, ControlFlow};
use std::sync::Arc;

/// A cursor over a range of keys. It lets a scan resume in the next slice of work.
#[derive(Debug, Clone)]
pub struct Scan {
    pub(super) info: Arc<TableInfo>,
    /// Position of the secondary key to scan; `None` means the primary key.
    pub(super) index: Option<usize>,
    pub(super) from: Vec<u8>,
    pub(super) to: Option<Vec<u8>>,
    pub(super) locking: Locking,
    /// True if the caller will not stop before the end.
    pub(super) goes_to_end: bool,
    /// Number of keys that a locking scan has looked at, and whether one of them had a row.
    pub(super) looked: u64,
    pub(super) has_found: bool,
    /// True if the scan looks for children of a foreign key.
    pub(super) foreign: bool,
    /// See [`Scan::covering`].
    pub(super) is_covering: bool,
    pub(super) backwards: bool,
    /// The last key that was looked at.
    pub(super) last: Option<Vec<u8>>,
}

/// Receives the key and the bytes of each row, and decides whether to continue.
pub type Visitor<'a> = dyn FnMut(&[u8], &[u8]) -> ControlFlow<()> + 'a;

/// The reason why a scan returned.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Walk {
    /// The budget is spent; continue later with the same scan.
    Yield,
    /// There are no more rows.
    End,
    /// The visitor stopped the scan. The scan can resume after the last visited row.
    Stopped,
}

impl Scan {
    /// Scans the rows with `from <= key < to` (encoded keys) in key order. If `to` is `None`, scans to the end of
    /// the table. If `lock` is true (`FOR UPDATE`), the reads are certified.
    pub fn new(info: Arc<TableInfo>, from: Vec<u8>, to: Option<Vec<u8>>, lock: bool) -> Scan {
        Scan {
            info,
            index: None,
            from,
            to,
            locking: Locking::for_update(lock),
            goes_to_end: false,
            looked: 0,
            has_found: false,
            foreign: false,
            is_covering: false,
            backwards: false,
            last: None,
        }
    }

    /// Like [`new`](Scan::new), but scans a secondary index, in index order.
    pub fn through(
        info: Arc<TableInfo>,
        index: usize,
        from: Vec<u8>,
        to: Option<Vec<u8>>,
        lock: bool,
    ) -> Scan {
        Scan { index: Some(index), ..Scan::new(info, from, to, lock) }
    }

    /// Gives the scan another purpose. `goes_to_end` tells whether the caller will read the whole range.
    pub fn lock_for(&mut self, locking: Locking, goes_to_end: bool) {
        (self.locking, self.goes_to_end) = (locking, goes_to_end);
    }

    /// With `backwards`, the scan begins at the greatest key.
    pub fn reversed(self, backwards: bool) -> Scan {
        Scan { backwards, ..self }
    }

    /// The keys that are left; `None` if there are none.
    pub(super) fn rest(&self) -> Option<Bounds<'_>> {
        let (from, to) = match (self.last.as_deref(), self.backwards) {
            (Some(last), false) => (Bound::Excluded(last), self.to.as_deref()),
            (last, _) => (Bound::Included(&self.from[..]), last.or(self.to.as_deref())),
        };
        let empty =
            matches!((from, to), (Bound::Included(from) | Bound::Excluded(from), Some(to)) if from >= to);
        (!empty).then_some((from, to.map_or(Bound::Unbounded, Bound::Excluded)))
    }

    /// The keys that the scan has passed so far. One that yields is never resumed if its rows satisfy a LIMIT.
    pub(super) fn walked(&self, ended: Walk) -> Option<KeyRange> {
        let (from, to) = match (ended, &self.last) {
            (Walk::Yield, None) => return None,
            (Walk::Yield | Walk::Stopped, Some(last)) if self.backwards => (last.clone(), self.to.clone()),
            (Walk::Yield | Walk::Stopped, Some(last)) => (self.from.clone(), Some(key::after(last))),
            _ => (self.from.clone(), self.to.clone()),
        };
        Some(KeyRange { from, to })
    }

    pub fn info(&self) -> &Arc<TableInfo> {
        &self.info
    }
}

impl Txn {
    /// Continues a scan. Calls `each` with the key and bytes of every visible row, including the transaction's
    /// own writes. Every examined key costs one unit of the budget.
    pub fn walk(
        &mut self,
        store: &Store,
        scan: &mut Scan,
        budget: &mut u32,
        each: &mut Visitor<'_>,
    ) -> Result<Walk, Error> {
        self.walk_where(store, scan, budget, &mut |_| true, each)
    }

    /// Continues a scan of the primary key that locks nothing, and sees the rows as they were at `at`.
    pub(super) fn walk_rows(
        &mut self,
        store: &Store,
        scan: &mut Scan,
        at: Seqno,
        budget: &mut u32,
        each: &mut Visitor<'_>,
    ) -> Result<Walk, Error> {
        let mut seen: Option<Vec<u8>> = None;
        let mut ended = Walk::End;
        let mut newest = Seqno::ZERO;
        if let Some(rest) = scan.rest() {
            let stored = store.tables.get(&scan.info.id).map(|table| &table.rows);
            let rows = stored.map(|stored| stored.keys().between(rest));
            let own = self.tables.get(&scan.info.id).map(|p| p.writes.range::<[u8], _>(rest));
            let mut merged =
                Merged { rows: Ahead::new(rows, scan.backwards), own: Ahead::new(own, scan.backwards) };
            let mut last: Option<&[u8]> = None;
            loop {
                if merged.rows.first.is_none() && merged.own.first.is_none() {
                    break;
                }
                if *budget == 0 {
                    ended = Walk::Yield;
                    break;
                }
                *budget -= 1;
                let Some((key, packed, write)) = merged.next() else { break };
                last = Some(key);
                let row = match (write, stored.zip(packed)) {
                    (Some(write), _) => write.now.as_deref().map(Cow::Borrowed),
                    (None, Some((stored, packed))) => match stored.entry(key, packed).at(at) {
                        Some(version) => {
                            newest = newest.max(version.seqno);
                            scan.info.row(version)
                        }
                        None => None,
                    },
                    (None, None) => unreachable!("one of the two was there"),
                };
                if let Some(row) = row
                    && each(key, &row).is_break()
                {
                    ended = Walk::Stopped;
                    break;
                }
            }
            seen = last.map(<[u8]>::to_vec);
        }
        self.rest_on(newest);
        if seen.is_some() {
            scan.last = seen;
        }
        self.walked(scan, ended);
        Ok(ended)
    }

    /// Records the scanned part of a range that is not locked: for certification, or for moving the snapshot.
    pub(super) fn walked(&mut self, scan: &Scan, ended: Walk) {
        let is_certified = self.isolation == Isolation::Serializable;
        let is_wanted = is_certified || self.unlocked.tracks(scan.info.id);
        let Some(keys) = is_wanted.then(|| scan.walked(ended)).flatten() else { return };

        if is_certified {
            let mode = if scan.index.is_some() { LockMode::Gap } else { LockMode::Shared };
            let guard = self.guard_of_read(&scan.info, mode);
            self.certify(&scan.info, LockedKeys::range((scan.info.id, scan.index), guard, &keys));
        } else {
            self.unlocked.range(scan.info.id, scan.index, keys.from, keys.to);
        }
    }
}

/// Sorted items that are taken from one end, with the next one at hand.
pub(super) struct Ahead<I: Iterator> {
    pub first: Option<I::Item>,
    rest: Option<I>,
    backwards: bool,
}

impl<I: DoubleEndedIterator> Ahead<I> {
    pub fn new(items: Option<I>, backwards: bool) -> Ahead<I> {
        let mut ahead = Ahead { first: None, rest: items, backwards };
        ahead.take();
        ahead
    }

    #[inline]
    pub fn take(&mut self) -> Option<I::Item> {
        let next =
            self.rest.as_mut().and_then(|rest| if self.backwards { rest.next_back() } else { rest.next() });
        std::mem::replace(&mut self.first, next)
    }
}

/// Which of the next keys of two lists comes first: `Less` means `a`, and `Equal` both.
#[inline]
pub(super) fn earlier(a: Option<&[u8]>, b: Option<&[u8]>, backwards: bool) -> Ordering {
    match (a, b) {
        (Some(a), Some(b)) if backwards => b.cmp(a),
        (Some(a), Some(b)) => a.cmp(b),
        (_, None) => Ordering::Less,
        (None, _) => Ordering::Greater,
    }
}

/// Merges two sorted lists: the keys in the store and the keys written by the transaction.
struct Merged<'a> {
    rows: Ahead<packed::Range<'a>>,
    own: Ahead<btree_map::Range<'a, Vec<u8>, Write>>,
}

impl<'a> Merged<'a> {
    #[allow(clippy::type_complexity)]
    #[inline]
    fn next(&mut self) -> Option<(&'a [u8], Option<&'a [u8]>, Option<&'a Write>)> {
        // Usually the transaction has no writes in the rest of this range.
        let Some((written, _)) = self.own.first else {
            return self.rows.take().map(|(key, entry)| (key, Some(entry), None));
        };
        let order = earlier(self.rows.first.map(|(key, _)| key), Some(written), self.rows.backwards);
        let row = if order.is_le() { self.rows.take() } else { None };
        let write = if order.is_ge() { self.own.take() } else { None };
        let key = row.map_or(&written[..], |(key, _)| key);
        Some((key, row.map(|(_, entry)| entry), write.map(|(_, write)| write)))
    }
}
