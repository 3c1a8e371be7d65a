//! Estimates of rows and costs. They come from the store's keys themselves, so there are no statistics to keep.
//!
//! The unit of cost is reading one row in the order of the primary key.

use crate::bind::tree::Table;
use crate::expr::{ColumnId, Expr, Op};
use crate::function::operators::Comparison;
use crate::plan::Planner;
use crate::plan::access::{How, Path, Restriction};
use crate::plan::graph::Condition;
use crate::plan::spans::{Span, spans};
use plait_store::row;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Finding the start of a span.
pub const SEEK: f64 = 8.0;
/// Reading a row through a secondary key.
pub const INDEX_ROW: f64 = 6.0;
/// Putting a row into a hash table, or looking one up.
pub const HASH_ROW: f64 = 3.0;
pub const SORT_ROW: f64 = 5.0;
/// Leaping to the next value of a key, and reading a row there.
pub const LEAP: f64 = 16.0;
/// Added to a read of a whole table. So a small table is still read through a key, which certifies fewer rows and stays
/// right when the table grows.
pub const WHOLE_TABLE: f64 = 2_000.0;
/// The number of rows that a table of information_schema is assumed to have.
pub const SCHEMA_ROWS: f64 = 1_000.0;

/// The keys of a path are counted up to this number, in at most `SPANS_COUNTED` of its spans.
const COUNTED_MAX: f64 = 4_096.0;
const SPANS_COUNTED: usize = 8;
/// A skip scan is planned for at most this many values of a key's first column, with `SKIPPED_ROWS_MIN` rows for each.
pub const SKIPPED_MAX: usize = 64;
const SKIPPED_ROWS_MIN: usize = 8;
/// At most this many conditions of a query are tried on a sample of rows, each within `SAMPLE_BUDGET` units of work.
const SAMPLED_MAX: usize = 32;
const SAMPLE_BUDGET: u32 = 128;

/// What has been counted for one statement.
#[derive(Debug, Default)]
pub struct Estimates {
    /// The rows and spans of each path that has only constants, by its key and the addresses of its restrictions.
    counted: BTreeMap<(Option<usize>, Vec<usize>), (f64, f64)>,
    /// The share of a sample that a condition has selected, by its number.
    sampled: BTreeMap<usize, f64>,
    /// The values of a key's first column if they are few, by the table's first column and the key.
    firsts: BTreeMap<(ColumnId, Option<usize>), Option<FirstValues>>,
    /// The rows for one value of a key's first columns, by the table's first column, the key, and the number of columns.
    per_value: BTreeMap<(ColumnId, Option<usize>, usize), f64>,
    /// The restrictions in `counted`, so that no other one gets their addresses.
    kept: Vec<Arc<Restriction>>,
    /// Number of members that have been tried in some place of a join.
    pub tries: usize,
    /// The rows that the last join gives before its query stops.
    pub joined: f64,
}

/// The share of the rows that a condition is assumed to select, if no key can count them.
pub fn selectivity(condition: &Expr) -> f64 {
    match condition.op {
        Op::Compare(Comparison::Eq | Comparison::Same, _) | Op::IsNull | Op::Match(_) => 0.1,
        Op::Compare(Comparison::NotEq, _) => 0.9,
        Op::Compare(..) | Op::Between(_) | Op::Like(..) | Op::In(_) | Op::InList(..) => 0.3,
        Op::Not => 1.0 - selectivity(&condition.args[0]),
        Op::And => condition.args.iter().map(selectivity).product(),
        Op::Or => condition.args.iter().map(selectivity).sum::<f64>().min(0.9),
        _ => 0.5,
    }
}

/// The encoded values of a key's first column.
type FirstValues = Vec<Vec<u8>>;

impl Planner<'_, '_> {
    pub(super) fn rows_of(&self, table: &Table) -> f64 {
        // The transaction may have added rows that the store does not know yet.
        self.env.rows_about(table).max(1) as f64
    }

    /// The rows that one run of a path reads, and the number of its spans.
    pub(super) fn estimate(&mut self, table: &Table, first: ColumnId, path: &Path) -> (f64, f64) {
        let (all, mut seeks) = (self.rows_of(table), path.seeks() as f64);
        if path.is_whole() || (path.is_unique(&table.info) && path.any.is_empty()) {
            return (if path.is_whole() { all } else { seeks }, seeks);
        }
        if path
            .restrictions()
            .all(|it| it.needs == 0 && it.operands.iter().all(|it| self.frame.is_constant(it)))
        {
            return self.counted(table, first, path);
        }
        let each = path.any.iter().map(|paths| {
            let tried = paths.iter().take(SPANS_COUNTED).map(|path| self.estimate(table, first, path));
            let (rows, seeks) = tried.fold((0.0, 0.0), |(a, b), (rows, seeks)| (a + rows, b + seeks));
            let times = paths.len() as f64 / paths.len().min(SPANS_COUNTED) as f64;
            ((rows * times).min(all), seeks * times)
        });
        if let Some(least) = each.min_by(|a, b| a.0.total_cmp(&b.0)) {
            return least;
        }
        if path.skips {
            seeks *= self.first_values(table, first, path.index).map_or(0, Vec::len) as f64;
        }
        let narrowed = path.bounds.iter().map(|it| match it.how {
            _ if it.excludes => 0.9,
            How::Like(_) => 0.1,
            _ => 0.3,
        });
        let per_value = self.per_value(table, first, path.index, path.equal.len() + usize::from(path.skips));
        ((seeks * per_value * narrowed.product::<f64>()).min(all), seeks)
    }

    /// The average number of rows that share a value in the first `parts` columns of a key.
    pub(super) fn per_value(
        &mut self,
        table: &Table,
        first: ColumnId,
        index: Option<usize>,
        parts: usize,
    ) -> f64 {
        if parts == 0 {
            return self.rows_of(table);
        }
        let store = self.env.store_of(table);
        let known = self.estimates.per_value.entry((first, index, parts));
        *known.or_insert_with(|| store.rows_per_value(table.info.id, index, parts))
    }

    /// The encoded values of a key's first column, if they are few enough for a skip scan.
    pub(super) fn first_values(
        &mut self,
        table: &Table,
        first: ColumnId,
        index: Option<usize>,
    ) -> Option<&Vec<Vec<u8>>> {
        let (store, most) = (self.env.store_of(table), self.rows_of(table) as usize / SKIPPED_ROWS_MIN);
        let find =
            || store.first_values(&table.info, index, most.min(SKIPPED_MAX)).filter(|it| !it.is_empty());
        self.estimates.firsts.entry((first, index)).or_insert_with(find).as_ref()
    }

    fn counted(&mut self, table: &Table, first: ColumnId, path: &Path) -> (f64, f64) {
        let name = (path.index, path.restrictions().map(|it| Arc::as_ptr(it).addr()).collect());
        if let Some(known) = self.estimates.counted.get(&name) {
            return *known;
        }
        let firsts = if path.skips { self.first_values(table, first, path.index).cloned() } else { None };
        let (all, checks, store) = (self.rows_of(table), self.env.checks(false), self.env.store_of(table));
        // Beyond an eighth of the table, a sample is exact enough.
        let most = (all / 8.0).clamp(256.0, COUNTED_MAX);
        let evaluate = &mut |operand| Ok::<_, !>(Expr::pure(operand, &self.sample, &checks).ok());
        let Ok(spans) = spans(path, &table.info, firsts.unwrap_or_default(), evaluate);
        let seeks = if path.any.is_empty() && !path.skips { path.seeks() } else { spans.len().max(1) };
        // One text can have many spans, of which few have rows. So none of them may stand for the others.
        let step = spans.len().min(seeks).div_ceil(SPANS_COUNTED).max(1);
        let tried: Vec<_> = spans.iter().step_by(step).collect();
        let (mut rows, mut more) = (0.0, false);
        for span in &tried {
            let count = match span {
                Span::Point(_) => 1,
                Span::Range(from, to) => {
                    store.keys_about(table.info.id, path.index, from, to.as_deref(), most as usize)
                }
            };
            (rows, more) = (rows + count as f64, more || count >= most as usize);
        }
        rows *= spans.len() as f64 / tried.len().max(1) as f64;
        if more {
            let sample = store.sample_of_key(&table.info, path.index);
            let inside = |key: &&Vec<u8>| {
                spans[..spans.partition_point(|span| span.start() <= &key[..])]
                    .last()
                    .is_some_and(|it| it.contains(key))
            };
            rows = rows.max(all * sample.iter().filter(inside).count() as f64 / sample.len().max(1) as f64);
        }
        // The next values of the parameters may find more, so even none counts as one.
        let found = (rows.clamp(1.0, all), seeks as f64);
        self.estimates.counted.insert(name, found);
        self.estimates.kept.extend(path.restrictions().cloned());
        found
    }

    /// The share of a table's rows that a condition selects. It is tried on a sample if it reads only the row and
    /// constants.
    pub(super) fn share(&mut self, table: &Table, first: ColumnId, condition: &Condition) -> f64 {
        if let Some(known) = self.estimates.sampled.get(&condition.number) {
            return *known;
        }
        let guess = selectivity(&condition.expr);
        if condition.needs.count_ones() != 1 || self.estimates.sampled.len() >= SAMPLED_MAX {
            return guess;
        }
        let mut wanted = vec![false; table.info.heads.len()];
        condition.expr.columns(&mut |id| {
            id.checked_sub(first).and_then(|at| wanted.get_mut(at)).into_iter().for_each(|it| *it = true)
        });
        let (checks, mut tried, mut passed) = (self.env.checks(false), 0.0, 0.0);
        checks.begin(SAMPLE_BUDGET);
        for (_, bytes) in self.env.store_of(table).sample(&table.info).iter().take_while(|_| !checks.tired())
        {
            checks.next_row();
            row::pick(bytes, &wanted, &mut self.sample[first..]);
            tried += 1.0;
            passed += f64::from(condition.expr.holds(&self.sample, &mut &checks).unwrap_or(true));
        }
        // The guess counts as one more row, so that the share is never 0.
        let share = (passed + guess) / (tried + 1.0);
        self.estimates.sampled.insert(condition.number, share);
        share
    }
}
