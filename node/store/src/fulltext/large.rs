//! The entries of a large text in a FULLTEXT key. There can be millions, so they are added and removed in slices.
//!
//! They are added after the row is written, and before its operation is published. They are removed before the version
//! that has them is dropped. A transaction has one entry for such a row of its own, which every search reads.
//! Invariant: a version that somebody can see has all its entries.

use super::{collation, terms};
use crate::definition::IndexDef;
use crate::index::{self, Index};
use crate::key::{self, Key};
use crate::row::{self, Cell};
use crate::stored::Version;
use crate::table::{Table, TableInfo};
use crate::value::Value;
use plait_base::Seqno;
use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

/// The texts of a row are large if they have more bytes than this in one key.
const LARGE_BYTES: usize = 32 << 10;

/// The place of a transaction's own entry for a large text. No word has it.
pub fn unindexed() -> Vec<u8> {
    key::encode(&[Value::Null])
}

/// The texts that a row has in a key.
pub fn texts<'r>(def: &IndexDef, row: &'r [u8]) -> Vec<&'r [u8]> {
    let cells = row::cells(row).expect("a kept row is whole");
    let text = |mut cell| if let Ok(Cell::Text(text)) = row::view(&mut cell) { text } else { &[][..] };
    def.parts.iter().map(|part| text(cells[part.column])).collect()
}

pub fn is_large(def: &IndexDef, row: &[u8]) -> bool {
    def.fulltext
        && row.len() > LARGE_BYTES
        && texts(def, row).iter().map(|text| text.len()).sum::<usize>() > LARGE_BYTES
}

/// Returns whether one of these versions has large texts in the key.
pub fn any_large<'v>(
    info: &TableInfo,
    def: &IndexDef,
    versions: impl IntoIterator<Item = Version<'v>>,
) -> bool {
    def.fulltext
        && versions.into_iter().filter_map(|version| info.row(version)).any(|row| is_large(def, &row))
}

/// The memory that a row's entries count as. For large texts, it is estimated from their first words.
pub fn cost(info: &TableInfo, def: &IndexDef, row: &[u8], key: &[u8]) -> u64 {
    if !is_large(def, row) {
        return index::cost(&terms(info, def, row), key);
    }
    let estimate = |text: &[u8]| {
        let (mut reading, mut seen) = (Reading::default(), BTreeSet::new());
        let sample = &text[..text.len().min(LARGE_BYTES)];
        reading.go_on(info, def, &[sample], &mut { u32::MAX }, |term| _ = seen.insert(term.clone()));
        index::cost(&seen, key) * text.len() as u64 / sample.len().max(1) as u64
    };
    texts(def, row).into_iter().map(estimate).sum()
}

/// A position in the texts of a row.
#[derive(Debug, Default)]
struct Reading {
    text: usize,
    at: usize,
}

impl Reading {
    /// Calls `each` with the term of each further word, for one unit of the budget. Returns true at the end.
    fn go_on(
        &mut self,
        info: &TableInfo,
        def: &IndexDef,
        texts: &[&[u8]],
        budget: &mut u32,
        mut each: impl FnMut(&mut Vec<u8>),
    ) -> bool {
        let (collation, mut term) = (collation(info, def), Vec::new());
        while let Some(text) = texts.get(self.text) {
            if *budget == 0 {
                return false;
            }
            let (piece, next) = def.parser.piece(text, self.at);
            *budget -= 1;
            for word in def.parser.words(piece).filter(|word| def.parser.is_indexed(word)) {
                *budget = budget.saturating_sub(1);
                term.clear();
                collation.push_key(&mut term, word);
                each(&mut term);
            }
            (self.text, self.at) = if next == text.len() { (self.text + 1, 0) } else { (self.text, next) };
        }
        true
    }
}

/// The entries that a new version still lacks in the key at position `index`.
#[derive(Debug)]
pub struct Entering {
    index: usize,
    reading: Reading,
}

impl Entering {
    pub fn new(index: usize) -> Entering {
        Entering { index, reading: Reading::default() }
    }

    /// Adds further entries. Returns true once all are there.
    pub fn go_on(
        &mut self,
        indexes: &mut [Index],
        info: &TableInfo,
        key: &[u8],
        now: Version<'_>,
        budget: &mut u32,
    ) -> bool {
        let (Some(row), def) = (info.row(now), &info.def.indexes[self.index]) else { return true };
        self.reading.go_on(info, def, &texts(def, &row), budget, |term| {
            term.extend_from_slice(key);
            indexes[self.index].entries.insert(term);
        })
    }
}

/// The removal of the entries that only a row's obsolete versions have, in the keys where it has large texts.
#[derive(Debug)]
pub struct Sweep {
    /// Versions that no snapshot at or above this one can see are obsolete.
    pub oldest: Seqno,
    /// The definition and the newest version for which `steps` were made.
    info: Arc<TableInfo>,
    newest: Seqno,
    /// The versions to read: the position of a key, the version's seqno, and whether it stays. In each key, those that
    /// stay come first.
    steps: VecDeque<(usize, Seqno, bool)>,
    reading: Reading,
    /// The terms of the versions that stay.
    kept: BTreeSet<Key>,
}

impl Table {
    /// Begins a sweep of a row; `None` if it needs none.
    pub(crate) fn begin_sweep(&self, key: &[u8], oldest: Seqno) -> Option<Sweep> {
        let info = self.info();
        let row = info.def.indexes.iter().any(|def| def.fulltext).then(|| self.rows.get(key))??;
        let (first, mut steps) = (row.at(oldest)?.seqno, VecDeque::new());
        for (at, def) in
            info.def.indexes.iter().enumerate().filter(|(_, def)| any_large(info, def, row.versions()))
        {
            // Equal texts are read only once. The newest version comes first.
            let rows: Vec<_> = row.versions().filter_map(|it| Some((it.seqno, info.row(it)?))).collect();
            let mut distinct: Vec<_> = rows.iter().map(|(seqno, row)| (*seqno, texts(def, row))).collect();
            distinct.dedup_by(|older, newer| older.1 == newer.1);
            if distinct.iter().any(|(seqno, _)| *seqno < first) {
                steps.extend(distinct.iter().map(|(seqno, _)| (at, *seqno, *seqno >= first)));
            }
        }
        let (info, newest, reading) = (Arc::clone(info), row.newest.seqno, Reading::default());
        (!steps.is_empty()).then_some(Sweep { oldest, info, newest, steps, reading, kept: BTreeSet::new() })
    }

    /// Continues a sweep. Returns true at its end.
    pub(crate) fn sweep(&mut self, key: &[u8], sweep: &mut Sweep, budget: &mut u32) -> bool {
        if !self.is_unchanged(key, sweep) {
            let Some(again) = self.begin_sweep(key, sweep.oldest) else { return true };
            *sweep = again;
        }
        let Sweep { info, steps, reading, kept, .. } = sweep;
        while let Some(&(at, seqno, stays)) = steps.front() {
            let (def, entries) = (&info.def.indexes[at], &mut self.indexes[at].entries);
            let row = self
                .rows
                .known(key)
                .at(seqno)
                .and_then(|version| info.row(version))
                .expect("it stays until the end");
            let each = |term: &mut Vec<u8>| {
                if stays {
                    kept.insert(Key::from(term.as_slice()));
                } else if !kept.contains(term.as_slice()) {
                    term.extend_from_slice(key);
                    entries.remove(term.as_slice());
                }
            };
            if !reading.go_on(info, def, &texts(def, &row), budget, each) {
                return false;
            }
            *reading = Reading::default();
            steps.pop_front();
            if steps.front().is_some_and(|next| next.0 != at) {
                kept.clear();
            }
        }
        true
    }

    /// Returns whether the table has its definition, and the row its texts, as at the start of a sweep.
    fn is_unchanged(&self, key: &[u8], sweep: &mut Sweep) -> bool {
        let (info, row) = (self.info(), self.rows.known(key));
        let known = row.at(sweep.newest).and_then(|version| info.row(version));
        let same = |version: Version<'_>| {
            let mut keys = info.def.indexes.iter().filter(|def| def.fulltext);
            info.row(version).is_none_or(|new| {
                known.as_ref().is_some_and(|old| keys.all(|def| texts(def, old) == texts(def, &new)))
            })
        };
        let newer = row.versions().take_while(|version| version.seqno > sweep.newest);
        let is_unchanged = Arc::ptr_eq(info, &sweep.info) && { newer }.all(same);
        sweep.newest = row.newest.seqno;
        is_unchanged
    }
}
