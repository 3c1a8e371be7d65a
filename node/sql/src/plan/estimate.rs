//! Estimates of rows and costs. They come from the store's keys themselves, so there are no statistics to keep.
//!
//! The unit of cost is reading one row in the order of the primary key.

use crate::bind::tree::Table;
use crate::expr::{ColumnId, Expr, Op};
use crate::function::operators::Comparison;
use crate::plan::Planner;
use crate::plan::access::{How, Path};
use crate::plan::spans::{Span, spans};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Finding the start of a span.
pub const SEEK: f64 = 8.0;
/// Reading a row through a secondary key.
pub const INDEX_ROW: f64 = 6.0;
/// Putting a row into a hash table, or looking one up.
pub const HASH_ROW: f64 = 3.0;
pub const SORT_ROW: f64 = 5.0;
/// Added to a read of a whole table. So a small table is still read through a key, which certifies fewer rows and stays
/// right when the table grows.
pub const WHOLE_TABLE: f64 = 2_000.0;
/// The number of rows that a table of information_schema is assumed to have.
pub const SCHEMA_ROWS: f64 = 1_000.0;

/// The keys of a path are counted up to this number, in at most `SPANS_COUNTED` of its spans.
const COUNTED_MAX: f64 = 8_192.0;
const SPANS_COUNTED: usize = 8;

/// What has been counted for one statement.
#[derive(Debug, Default)]
pub struct Estimates {
    /// The rows of each path that has only constants, with its table's first column.
    counted: Vec<(ColumnId, Path, f64)>,
    /// The rows for one value of a key's first columns, by the table's first column, the key, and the number of columns.
    per_value: BTreeMap<(ColumnId, Option<usize>, usize), f64>,
    /// Number of members that have been tried in some place of a join.
    pub tries: usize,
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

impl Planner<'_, '_> {
    pub(super) fn rows_of(&self, table: &Table) -> f64 {
        // The transaction may have added rows that the store does not know yet.
        self.env.rows_about(table).max(1) as f64
    }

    /// The rows that one run of a path reads, and the number of its spans.
    pub(super) fn estimate(&mut self, table: &Table, first: ColumnId, path: &Path) -> (f64, f64) {
        let all = self.rows_of(table);
        let seeks: f64 = path.equal.iter().map(|it| it.operands.len() as f64).product();
        if path.is_whole() || path.is_unique(&table.info) {
            return (if path.is_whole() { all } else { seeks }, seeks);
        }
        let constant =
            |it: &Arc<super::access::Restriction>| it.operands.iter().all(|it| self.frame.is_constant(it));
        if path.restrictions().all(constant) {
            return (self.counted(table, first, path, seeks), seeks);
        }
        let narrowed = path.bounds.iter().map(|it| if matches!(it.how, How::Like(_)) { 0.1 } else { 0.3 });
        ((seeks * self.per_value(table, first, path) * narrowed.product::<f64>()).min(all), seeks)
    }

    fn per_value(&mut self, table: &Table, first: ColumnId, path: &Path) -> f64 {
        if path.equal.is_empty() {
            return self.rows_of(table);
        }
        let store = self.env.store_of(table);
        let known = self.estimates.per_value.entry((first, path.index, path.equal.len()));
        *known.or_insert_with(|| store.rows_per_value(table.info.id, path.index, path.equal.len()))
    }

    fn counted(&mut self, table: &Table, first: ColumnId, path: &Path, seeks: f64) -> f64 {
        let same = |other: &Path| {
            other.index == path.index
                && other.restrictions().map(Arc::as_ptr).eq(path.restrictions().map(Arc::as_ptr))
        };
        if let Some((.., rows)) =
            self.estimates.counted.iter().find(|(at, other, _)| *at == first && same(other))
        {
            return *rows;
        }
        let (all, checks, store) = (self.rows_of(table), self.env.checks(false), self.env.store_of(table));
        // Beyond an eighth of the table, the exact number decides nothing.
        let most = (all / 8.0).clamp(256.0, COUNTED_MAX);
        let spans =
            spans(path, &table.info, &mut |operand| operand.pure(&self.sample, &checks)).unwrap_or_default();
        let tried: Vec<_> = spans.iter().step_by(spans.len().div_ceil(SPANS_COUNTED).max(1)).collect();
        let (mut rows, mut more) = (0.0, false);
        for span in &tried {
            let Span::Range(from, to) = span else { continue };
            let count =
                store.keys_about(table.info.id, path.index, from, to.as_deref(), most as usize) as f64;
            (rows, more) = (rows + count, more || count >= most);
        }
        rows *= spans.len() as f64 / tried.len().max(1) as f64;
        if more {
            let share = if most < COUNTED_MAX { 0.3 } else { 0.1 };
            let listed = if path.equal.is_empty() { all } else { seeks * self.per_value(table, first, path) };
            rows = rows.max(if path.bounds.is_empty() { listed } else { listed * share });
        }
        // The next values of the parameters may find more, so even none counts as one.
        let rows = rows.clamp(1.0, all);
        self.estimates.counted.push((first, path.clone(), rows));
        rows
    }
}
