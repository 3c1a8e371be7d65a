//! Processes the selected rows of a SELECT: groups, sorts, or returns them.
//!
//! Rows are grouped and sorted incrementally, which avoids a long final step. If the select list contains
//! only plain columns, the stored cells are sent to the client without being decoded.

use crate::expr::{Checks, Expr, Row};
use crate::select::group::{Aggregate, Tally};
use crate::select::rows::Kept;
use crate::select::sorted::Sorted;
use crate::select::sub::Answered;
use plait_base::codec::Writer;
use plait_store::{Cell, ColumnHead, ColumnType, Datum, Error, Form, RowList, Value, key, row};
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::mem;
use std::ops::ControlFlow;

#[derive(Debug, Clone)]
pub(crate) struct Groups {
    pub(crate) keys: Vec<Expr>,
    pub(crate) aggregates: Vec<Aggregate>,
    pub(crate) having: Option<Expr>,
    /// Maps each encoded group key to the group's first row and the state of its aggregates.
    pub(crate) found: BTreeMap<Vec<u8>, (Vec<Value>, Vec<Tally>)>,
    /// True once all rows are grouped and the groups are being returned.
    pub(crate) closed: bool,
    pub(crate) kept: Kept,
}

/// The output stage of a SELECT: the select list, the sort order, and the row limits.
#[derive(Debug, Clone)]
pub(crate) struct Out {
    pub(crate) items: Vec<Expr>,
    /// True if the items are plain columns without repeats, so their values can be moved out of the row.
    pub(crate) plain: bool,
    pub(crate) order: Vec<(Expr, Direction)>,
    pub(crate) seen: Option<BTreeSet<Vec<u8>>>,
    pub(crate) skip: u64,
    pub(crate) limit: u64,
    /// The result's rows.
    pub(crate) rows: Made,
    /// Size of each part of the answer, in bytes; 0 if the answer is not split. `told` counts the rows already
    /// sent.
    pub(crate) part_bytes: usize,
    pub(crate) told: u64,
    /// The rows, if they must be sorted.
    pub(crate) sorted: Sorted,
    pub(crate) kept: Kept,
    /// If set, rows are returned without being decoded. Says which cells to return and which to sort by.
    pub(crate) raw: Option<Raw>,
    /// For each item, the number of fractional digits to show, if the item's column fixes that number.
    pub(crate) scales: Vec<Option<u8>>,
    /// `key` and `cells` are scratch buffers that are reused for each row.
    pub(crate) key: Vec<u8>,
    pub(crate) cells: Vec<u8>,
}

/// Result rows, in the format for either an enclosing statement or a client.
#[derive(Debug, Clone)]
pub(crate) enum Made {
    Values(Vec<Vec<Value>>),
    Packed(RowList),
}

/// The select list and ORDER BY of a result whose rows are not decoded. Both contain only plain columns.
#[derive(Debug, Clone, Default)]
pub(crate) struct Raw {
    items: Vec<usize>,
    order: Vec<(usize, Direction)>,
    /// End positions of the current row's cells, up to the last one that is needed.
    ends: Vec<u32>,
}

impl Raw {
    /// Returns `None` if the rows must be decoded, because an item is not a plain column or needs conversion
    /// before it is sent.
    pub(crate) fn of(out: &Out, heads: &[ColumnHead]) -> Option<Raw> {
        let column = |expr: &Expr| if let Expr::Column(at) = expr { Some(*at) } else { None };
        let items: Vec<usize> = out.items.iter().map(column).collect::<Option<_>>()?;
        let order = out.order.iter().map(|(expr, direction)| Some((column(expr)?, *direction)));
        let order: Vec<_> = order.collect::<Option<_>>()?;
        let other =
            |kind| matches!(kind, ColumnType::Decimal { .. } | ColumnType::Double | ColumnType::Float);
        if heads.iter().any(|head| other(head.kind)) {
            return None;
        }
        let width = items.iter().chain(order.iter().map(|(at, _)| at)).max()? + 1;
        Some(Raw { items, order, ends: vec![0; width] })
    }

    /// Returns whether ORDER BY includes all selected items, so that equal rows are adjacent.
    fn ordered_by_all(&self) -> bool {
        let ordered = |at| self.order.iter().any(|(by, _)| by == at);
        self.items.iter().all(ordered) && self.order.iter().all(|(at, _)| self.items.contains(at))
    }

    fn cell<'r>(&self, row: &'r [u8], at: usize) -> &'r [u8] {
        let begin = if at == 0 { 0 } else { self.ends[at - 1] as usize };
        &row[begin..self.ends[at] as usize]
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Direction {
    Up,
    Down,
}

/// Appends a value to a sort key.
pub fn push_sort_key(out: &mut Vec<u8>, datum: &Datum, direction: Direction) {
    let begin = out.len();
    datum.push_sortable(out);
    turned(&mut out[begin..], direction);
}

/// Inverts the bytes of a key for a descending order.
fn turned(key: &mut [u8], direction: Direction) {
    if direction == Direction::Down {
        key.iter_mut().for_each(|byte| *byte = !*byte);
    }
}

/// Converts decimals and floating-point numbers to texts.
fn written(row: &mut [Value], scales: &[Option<u8>]) {
    for (cell, scale) in row.iter_mut().zip(scales) {
        *cell = match (&*cell, scale) {
            (Value::Double(n), Some(scale)) => Value::Text(format!("{:.*}", usize::from(*scale), n.get())),
            (Value::Dec(_) | Value::Double(_), _) => Value::Text(cell.to_string()),
            _ => continue,
        };
    }
}

/// Consumes one unit of the budget. Returns true if the budget was already exhausted.
#[inline]
pub(crate) fn spent(budget: &mut u32) -> bool {
    *budget = budget.saturating_sub(1);
    *budget == 0
}

/// Filters a row, and adds it to its group or to the result.
pub(crate) fn take(
    filter: &Option<Expr>,
    groups: &mut Option<Groups>,
    out: &mut Out,
    checks: &Checks,
    subs: &[Answered],
    cells: &mut [Value],
) -> Result<ControlFlow<()>, Error> {
    checks.next_row();
    let row = Row { subs, ..Row::of(cells) };
    if let Some(filter) = filter
        && !filter.chooses(row, checks)?
    {
        return Ok(ControlFlow::Continue(()));
    }
    let Some(groups) = groups else {
        // Do not use the fast path if there are subqueries, because ORDER BY may need their results.
        let plain = out.plain && subs.is_empty();
        return if plain { out.take_plain(cells, checks) } else { out.take(row, checks) };
    };
    let mut key = Vec::new();
    for expr in &groups.keys {
        expr.eval(row, checks)?.push_sortable(&mut key);
    }
    // Without GROUP BY keys there is only one group.
    let place = if groups.keys.is_empty() && !groups.found.is_empty() {
        Entry::Occupied(groups.found.first_entry().expect("there is one"))
    } else {
        groups.found.entry(key)
    };
    let (_, tallies) = match place {
        Entry::Occupied(group) => group.into_mut(),
        Entry::Vacant(place) => {
            groups.kept.row(cells)?;
            groups.kept.bytes(place.key().len() as u64 + 64)?;
            let tallies = groups.aggregates.iter().map(|_| Tally::new()).collect();
            place.insert((cells.to_vec(), tallies))
        }
    };
    for (tally, aggregate) in tallies.iter_mut().zip(&groups.aggregates) {
        let bytes = tally.add(aggregate, row, checks)?;
        groups.kept.bytes(bytes)?;
    }
    Ok(ControlFlow::Continue(()))
}

impl Out {
    /// Prepares the result for a client.
    pub(crate) fn for_client(&mut self, heads: &[ColumnHead], part_bytes: usize) {
        if matches!(self.rows, Made::Values(_)) {
            self.rows = Made::Packed(RowList::new(self.items.len()));
            self.part_bytes = part_bytes;
            let scale = |head: &ColumnHead| match head.form {
                Form::Scaled { scale, .. } => Some(scale),
                _ => None,
            };
            self.scales = heads.iter().map(scale).collect();
        }
    }

    /// Returns whether enough rows have been collected to send one part of the answer.
    pub(crate) fn fills_part(&self) -> bool {
        self.part_bytes > 0 && matches!(&self.rows, Made::Packed(rows) if rows.bytes() >= self.part_bytes)
    }

    /// Removes and returns the rows collected so far.
    pub(crate) fn part(&mut self) -> RowList {
        let Made::Packed(rows) = &mut self.rows else { unreachable!("rows for a client were asked for") };
        let part = mem::replace(rows, RowList::new(self.items.len()));
        self.told += part.len() as u64;
        self.kept.gone(part.len(), part.bytes());
        part
    }

    /// Returns whether more rows are needed.
    fn flow(&self) -> ControlFlow<()> {
        if self.full() || self.fills_part() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    }

    /// Switches to returning rows without decoding them, if the select list and ORDER BY allow it.
    pub(crate) fn as_kept(&mut self, heads: &[ColumnHead]) {
        if !matches!(self.rows, Made::Packed(_)) {
            return;
        }
        self.raw = Raw::of(self, heads);
        // If ORDER BY includes all selected items, duplicates are adjacent, and sorting removes them.
        if self.seen.is_some() && self.raw.as_ref().is_some_and(Raw::ordered_by_all) {
            self.seen = None;
            self.sorted.once = true;
        }
    }

    /// Returns whether the result has enough rows.
    pub(crate) fn full(&self) -> bool {
        let made = match &self.rows {
            Made::Values(rows) => rows.len(),
            Made::Packed(rows) => rows.len(),
        };
        self.limit == 0 || (self.order.is_empty() && self.told + made as u64 >= self.limit)
    }

    /// Returns true if the current row can be skipped now because of OFFSET, and counts it as skipped.
    fn passed(&mut self) -> bool {
        let passed = self.order.is_empty() && self.seen.is_none() && self.skip > 0;
        self.skip -= u64::from(passed);
        passed
    }

    pub(crate) fn take(&mut self, row: Row<'_>, checks: &Checks) -> Result<ControlFlow<()>, Error> {
        if self.full() {
            return Ok(ControlFlow::Break(()));
        }
        if self.passed() {
            return Ok(ControlFlow::Continue(()));
        }
        let mut cells = Vec::with_capacity(self.items.len());
        self.key.clear();
        for item in &self.items {
            let datum = item.eval(row, checks)?;
            if self.seen.is_some() {
                datum.push_sortable(&mut self.key);
            }
            cells.push(datum.into_value());
        }
        if self.again()? {
            return Ok(ControlFlow::Continue(()));
        }
        self.sort_key(row, checks)?;
        self.put(cells)
    }

    /// Like `take`, but for a select list of plain columns. Their values are moved out of the row.
    fn take_plain(&mut self, row: &mut [Value], checks: &Checks) -> Result<ControlFlow<()>, Error> {
        if self.full() {
            return Ok(ControlFlow::Break(()));
        }
        if self.passed() {
            return Ok(ControlFlow::Continue(()));
        }
        self.key.clear();
        if self.seen.is_some() {
            for item in &self.items {
                item.eval(Row::of(row), checks)?.push_sortable(&mut self.key);
            }
        }
        if self.again()? {
            return Ok(ControlFlow::Continue(()));
        }
        self.sort_key(Row::of(row), checks)?;
        let mut cells = Vec::with_capacity(self.items.len());
        for item in &self.items {
            cells.push(match item {
                Expr::Column(at) if matches!(row[*at], Value::Text(_) | Value::Bytes(_)) => {
                    mem::replace(&mut row[*at], Value::Null)
                }
                item => item.eval(Row::of(row), checks)?.into_value(),
            });
        }
        self.put(cells)
    }

    /// Like `take`, but for a row that is still encoded.
    pub(crate) fn take_raw(&mut self, row: &[u8]) -> Result<ControlFlow<()>, Error> {
        if self.full() {
            return Ok(ControlFlow::Break(()));
        }
        if self.passed() {
            return Ok(ControlFlow::Continue(()));
        }
        let mut raw = self.raw.take().expect("the caller looked");
        row::ends(row, &mut raw.ends);
        let taken = self.take_cells(&raw, row);
        self.raw = Some(raw);
        taken
    }

    fn take_cells(&mut self, raw: &Raw, row: &[u8]) -> Result<ControlFlow<()>, Error> {
        self.key.clear();
        if self.seen.is_some() {
            raw.items.iter().for_each(|at| push_cell_sortable(&mut self.key, raw.cell(row, *at)));
            if self.again()? {
                return Ok(ControlFlow::Continue(()));
            }
        }
        let cells = raw.items.iter().map(|at| raw.cell(row, *at));
        if raw.order.is_empty() {
            if self.skip > 0 {
                self.skip -= 1;
                return Ok(ControlFlow::Continue(()));
            }
            let Made::Packed(rows) = &mut self.rows else { unreachable!("raw rows are for a client") };
            let before = rows.bytes();
            rows.push_cells(cells);
            self.kept.packed(rows.bytes() - before)?;
            return Ok(self.flow());
        }
        self.key.clear();
        for (at, direction) in &raw.order {
            let begin = self.key.len();
            push_cell_sortable(&mut self.key, raw.cell(row, *at));
            turned(&mut self.key[begin..], *direction);
        }
        self.sorted.put(&self.key, cells, &mut self.kept)?;
        Ok(ControlFlow::Continue(()))
    }

    /// Returns whether the current row is a duplicate that DISTINCT must drop.
    fn again(&mut self) -> Result<bool, Error> {
        let Some(seen) = &mut self.seen else { return Ok(false) };
        self.kept.bytes(self.key.len() as u64 + 32)?;
        if seen.contains(&self.key) {
            return Ok(true);
        }
        seen.insert(self.key.clone());
        Ok(false)
    }

    fn sort_key(&mut self, row: Row<'_>, checks: &Checks) -> Result<(), Error> {
        self.key.clear();
        for (expr, direction) in &self.order {
            push_sort_key(&mut self.key, &expr.eval(row, checks)?, *direction);
        }
        Ok(())
    }

    /// Adds a row to the result or to the sorted rows.
    fn put(&mut self, mut cells: Vec<Value>) -> Result<ControlFlow<()>, Error> {
        if self.order.is_empty() && self.skip > 0 {
            self.skip -= 1;
            return Ok(ControlFlow::Continue(()));
        }
        if matches!(self.rows, Made::Packed(_)) {
            written(&mut cells, &self.scales);
        }
        if !self.order.is_empty() {
            let mut w = Writer(mem::take(&mut self.cells));
            w.0.clear();
            cells.iter().for_each(|value| row::push(&mut w, value));
            self.cells = w.0;
            self.sorted.put(&self.key, [&self.cells[..]], &mut self.kept)?;
            return Ok(ControlFlow::Continue(()));
        }
        match &mut self.rows {
            Made::Values(rows) => {
                self.kept.row(&cells)?;
                rows.push(cells);
            }
            Made::Packed(rows) => {
                let before = rows.bytes();
                rows.push(&cells);
                self.kept.packed(rows.bytes() - before)?;
            }
        }
        Ok(self.flow())
    }

    /// Adds the next sorted row to the result; returns false if there is none.
    pub(crate) fn put_sorted(&mut self) -> bool {
        let Some(row) = self.sorted.next() else { return false };
        if self.skip > 0 {
            self.skip -= 1;
            return true;
        }
        match &mut self.rows {
            Made::Values(rows) => rows.push(row::kept(row)),
            Made::Packed(rows) => rows.push_cells([row]),
        }
        self.limit -= 1;
        self.limit > 0
    }
}

/// Appends an encoded cell to a sort key, in the format that [`Datum::push_sortable`] uses for the cell's
/// value.
fn push_cell_sortable(out: &mut Vec<u8>, mut cell: &[u8]) {
    match row::view(&mut cell).expect("a kept row was whole when it was applied") {
        Cell::Text(text) => key::push_text_bytes(out, text),
        Cell::Bytes(bytes) => key::push_bytes(out, bytes),
        Cell::Null => Datum::Null.push_sortable(out),
        Cell::Int(n) => Datum::Int(n).push_sortable(out),
        Cell::UInt(n) => Datum::of(&Value::UInt(n)).push_sortable(out),
        Cell::Dec(n) => Datum::Dec(n).push_sortable(out),
        Cell::Double(n) => Datum::Double(n.get()).push_sortable(out),
    }
}
