//! Scans a range of keys in a transaction: the store's rows, merged with the transaction's own writes.
//!
//! A scan can be interrupted after each row and continued later.
//! Invariant: a scan under lock, or at `SERIALIZABLE`, certifies its whole range, including keys that have no
//! row. If the visitor stops early, the certified range ends at the last visited row.

use crate::error::Error;
use crate::key;
use crate::key::Key;
use crate::store::Store;
use crate::table::{Entry, TableInfo};
use crate::txn::{Isolation, Range, Txn, Write};
use plait_base::Seqno;
use std::borrow::Cow;
use std::collections::btree_map;
use std::ops::{Bound, ControlFlow};
use std::sync::Arc;

/// Maximum number of ranges per table that are certified individually. Above this limit, the enclosing range
/// is certified instead.
const READ_RANGES_MAX: usize = 1_000;

/// A cursor over a range of keys. It lets a scan resume in the next slice of work.
#[derive(Debug, Clone)]
pub struct Scan {
    pub(super) info: Arc<TableInfo>,
    /// Position of the secondary key to scan; `None` means the primary key.
    pub(super) index: Option<usize>,
    pub(super) from: Vec<u8>,
    pub(super) to: Option<Vec<u8>>,
    pub(super) lock: bool,
    /// True if the scan looks for children of a foreign key.
    pub(super) foreign: bool,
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
        Scan { info, index: None, from, to, lock, foreign: false, last: None }
    }

    /// Like [`new`](Scan::new), but scans a secondary index, in index order.
    pub fn through(
        info: Arc<TableInfo>,
        index: usize,
        from: Vec<u8>,
        to: Option<Vec<u8>>,
        lock: bool,
    ) -> Scan {
        Scan { info, index: Some(index), from, to, lock, foreign: false, last: None }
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
        if scan.index.is_some() {
            return self.walk_places(store, scan, budget, each);
        }
        let at = self.at();
        let (lo, empty) = match (&scan.last, &scan.to) {
            (Some(last), to) => (Bound::Excluded(last.as_slice()), to.as_ref().is_some_and(|to| last >= to)),
            (None, to) => {
                (Bound::Included(scan.from.as_slice()), to.as_ref().is_some_and(|to| scan.from >= *to))
            }
        };
        let hi = scan.to.as_ref().map_or(Bound::Unbounded, |to| Bound::Excluded(to.as_slice()));
        let mut seen: Option<Vec<u8>> = None;
        let mut ended = Walk::End;
        let mut lost = None;
        let mut newest = Seqno::ZERO;
        let mut locked: Vec<Vec<u8>> = Vec::new();
        if !empty {
            let mut rows = store.tables.get(&scan.info.id).map(|t| t.rows.range::<[u8], _>((lo, hi)));
            let mut own = self.tables.get(&scan.info.id).map(|p| p.writes.range::<[u8], _>((lo, hi)));
            let mut merged = Merged {
                row: rows.as_mut().and_then(Iterator::next),
                write: own.as_mut().and_then(Iterator::next),
                rows,
                own,
            };
            let mut last: Option<&[u8]> = None;
            loop {
                if merged.row.is_none() && merged.write.is_none() {
                    break;
                }
                if *budget == 0 {
                    ended = Walk::Yield;
                    break;
                }
                *budget -= 1;
                let Some((key, entry, write)) = merged.next() else { break };
                last = Some(key);
                let row = match (write, entry) {
                    (Some(write), _) => write.now.as_deref().map(Cow::Borrowed),
                    (None, Some(entry)) => {
                        if scan.lock && entry.newest.seqno > at {
                            newest = newest.max(entry.newest.seqno);
                            lost = Some(Error::Conflict {
                                table: scan.info.name().to_owned(),
                                key: key::show(key),
                                read_at: at,
                                winner: entry.newest.seqno,
                            });
                            break;
                        }
                        match entry.at(at) {
                            Some(version) => {
                                newest = newest.max(version.seqno);
                                scan.info.row(version)
                            }
                            None => None,
                        }
                    }
                    (None, None) => unreachable!("one of the two was there"),
                };
                if scan.lock && write.is_none() && row.is_some() {
                    locked.push(key.to_vec());
                }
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
        if let Some(lost) = lost {
            return Err(lost);
        }
        if scan.lock {
            locked.iter().for_each(|key| self.note_locked(scan.info.id, key));
        }
        self.walked(scan, ended);
        Ok(ended)
    }

    /// Records the scanned part of a range, for certification or for snapshot extension.
    pub(super) fn walked(&mut self, scan: &Scan, ended: Walk) {
        let to = match ended {
            Walk::Yield => return,
            Walk::Stopped => scan.last.as_ref().map(|last| key::after(last)),
            Walk::End => scan.to.clone(),
        };
        if scan.lock || self.isolation == Isolation::Serializable {
            self.note_range(scan, to);
        } else {
            self.unlocked.range(scan.info.id, scan.index, scan.from.clone(), to);
        }
    }

    /// Marks the scanned range for certification. The range ends at the key `to`.
    fn note_range(&mut self, scan: &Scan, to: Option<Vec<u8>>) {
        let read_at = self.at();
        let Scan { index, foreign, .. } = *scan;
        let range = Range { index, from: scan.from.clone(), to, read_at, foreign };
        let part = self.part(&scan.info);
        if let Some(last) = part.ranges.last_mut()
            && (last.index, last.read_at, last.foreign) == (index, read_at, foreign)
            && last.from == range.from
        {
            // An interrupted scan was resumed, so extend the range already recorded for it.
            last.to = last.to.take().zip(range.to).map(|(a, b)| a.max(b));
            return;
        }
        if !part.ranges.contains(&range) {
            part.ranges.push(range);
            if part.ranges.len() > READ_RANGES_MAX {
                part.coarsen();
                self.noted.clear();
            } else {
                self.noted.push((scan.info.id, None));
            }
        }
    }
}

/// Merges two sorted lists: the keys in the store and the keys written by the transaction.
struct Merged<'a> {
    rows: Option<btree_map::Range<'a, Key, Entry>>,
    own: Option<btree_map::Range<'a, Vec<u8>, Write>>,
    row: Option<(&'a Key, &'a Entry)>,
    write: Option<(&'a Vec<u8>, &'a Write)>,
}

impl<'a> Merged<'a> {
    #[allow(clippy::type_complexity)]
    fn next(&mut self) -> Option<(&'a [u8], Option<&'a Entry>, Option<&'a Write>)> {
        // Usually the transaction has no writes in the rest of this range.
        if self.write.is_none() {
            let (key, entry) = self.row.take()?;
            self.row = self.rows.as_mut().and_then(Iterator::next);
            return Some((key, Some(entry), None));
        }
        let take_row = match (&self.row, &self.write) {
            (None, None) => return None,
            (Some(_), None) => true,
            (None, Some(_)) => false,
            (Some((row, _)), Some((write, _))) => ***row <= ***write,
        };
        let take_write = match (&self.row, &self.write) {
            (Some((row, _)), Some((write, _))) => ***write <= ***row,
            (None, Some(_)) => true,
            _ => false,
        };
        let row = if take_row { self.row.take() } else { None };
        let write = if take_write { self.write.take() } else { None };
        if take_row {
            self.row = self.rows.as_mut().and_then(Iterator::next);
        }
        if take_write {
            self.write = self.own.as_mut().and_then(Iterator::next);
        }
        let key = row.map(|(key, _)| &**key).or(write.map(|(key, _)| key.as_slice()))?;
        Some((key, row.map(|(_, entry)| entry), write.map(|(_, write)| write)))
    }
}
