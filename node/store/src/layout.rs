//! Row layouts: how rows written before an ALTER are read under the new definition.
//!
//! ADD COLUMN and DROP COLUMN change the definition alone; no row is touched. A row keeps the layout of the
//! definition under which it was written, and the seqno of its version identifies that definition. Each
//! definition therefore carries all earlier layouts. A layout gives a source for each current column: a cell
//! of the old row, or the column's default at the time the column was added. A row takes the present layout
//! when it is next written.
//! Invariant: a row reads the same through an old layout as it would after a copy of the table.
//! Not here: which alterations may leave the rows as they are (`alter`).
//! Source: instant ALTER TABLE of InnoDB (MySQL 8.0.29, "row versions").

use crate::op::Source;
use crate::stored::Version;
use crate::table::{Table, TableInfo};
use crate::value::Value;
use crate::zoo::Bug;
use crate::{row, zoo};
use plait_base::Seqno;
use plait_base::codec::{Error, Reader, Writer};
use std::borrow::Cow;

/// Maximum number of old layouts of a table. At the limit, the next ADD or DROP COLUMN copies the rows, which
/// removes all old layouts. InnoDB has the same limit.
pub(crate) const LAYOUTS_MAX: usize = 64;
/// Cost of a [`Cell`] in memory.
pub(crate) const CELL_BYTES: u64 = 16;

/// The layout of rows that were written before an ALTER.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Layout {
    /// Seqno of the ALTER that replaced this layout. A row version uses the oldest layout whose `until` is above
    /// the version's seqno.
    pub until: Seqno,
    /// Number of cells in a row with this layout.
    pub width: usize,
    /// Source of each column's value, in the column order of the `TableInfo` that holds this layout.
    pub columns: Vec<Cell>,
}

/// Source of a column's value, for a row in an old layout.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Cell {
    /// The cell at this position of the row.
    Kept(usize),
    /// The column was added after the row was written. Holds the value to use, encoded as a cell.
    Added(Box<[u8]>),
}

impl Cell {
    fn of(source: &Source) -> Cell {
        match source {
            Source::Column(at) => Cell::Kept(*at),
            Source::Value(value) => Cell::Added(row::encode(std::slice::from_ref(value)).into()),
            Source::Computed => unreachable!("a table with a computed column is copied"),
        }
    }
}

/// Returns the table's layouts after an ALTER at `seqno`. `old` and `width` are the layouts and the column
/// count before the ALTER. `sources` says where each new column comes from.
pub(crate) fn altered(old: &[Layout], width: usize, sources: &[Source], seqno: Seqno) -> Vec<Layout> {
    let mut layouts: Vec<Layout> = old.to_vec();
    let unchanged =
        sources.len() == width && sources.iter().enumerate().all(|(at, one)| *one == Source::Column(at));
    if unchanged {
        return layouts;
    }
    for layout in &mut layouts {
        let cell = |source: &Source| match source {
            Source::Column(at) => layout.columns[*at].clone(),
            added => Cell::of(added),
        };
        layout.columns = sources.iter().map(cell).collect();
    }
    layouts.push(Layout { until: seqno, width, columns: sources.iter().map(Cell::of).collect() });
    layouts
}

impl Layout {
    /// The size of the *implied cells* of a row: those that it reads from this layout, and gets when it is written or restored.
    pub fn implied_bytes(&self) -> u64 {
        self.columns
            .iter()
            .map(|cell| if let Cell::Added(bytes) = cell { bytes.len() as u64 } else { 0 })
            .sum()
    }

    /// Converts a row of this layout to the current one.
    fn read(&self, old: &[u8]) -> Vec<u8> {
        if zoo::on(Bug::OldRowNewSchema) {
            let mut values = row::kept(old);
            values.resize(self.columns.len(), Value::Null);
            return row::encode(&values);
        }
        let mut new = Vec::with_capacity(old.len() + self.implied_bytes() as usize);
        let cells = row::cells(old).expect("a kept row was whole when it was applied");
        for column in &self.columns {
            new.extend_from_slice(match column {
                Cell::Added(cell) => cell,
                Cell::Kept(at) => cells[*at],
            });
        }
        new
    }

    pub fn encode(&self, w: &mut Writer) {
        w.varint(self.until.0).varint(self.width as u64).varint(self.columns.len() as u64);
        for cell in &self.columns {
            match cell {
                Cell::Kept(at) => w.u8(0).varint(*at as u64),
                Cell::Added(bytes) => w.u8(1).bytes(bytes),
            };
        }
    }

    pub fn decode(r: &mut Reader<'_>) -> Result<Layout, Error> {
        let (until, width) = (Seqno(r.varint()?), r.varint()? as usize);
        let mut columns = Vec::new();
        for _ in 0..r.count("the columns of a row layout")? {
            columns.push(match r.u8()? {
                0 => match r.varint()? {
                    at if at < width as u64 => Cell::Kept(at as usize),
                    at => {
                        return Err(Error::TooLarge {
                            what: "the place of a cell",
                            got: at,
                            max: width as u64,
                        });
                    }
                },
                1 => match r.bytes()? {
                    cell if row::whole(cell, 1) => Cell::Added(cell.into()),
                    cell => return Err(Error::Tag { what: "the value of a column", tag: cell.len() as u64 }),
                },
                tag => return Err(Error::Tag { what: "the source of a cell", tag: tag.into() }),
            });
        }
        Ok(Layout { until, width, columns })
    }
}

impl Table {
    pub fn in_current_layout(&self) -> u64 {
        self.live - self.in_layouts.iter().sum::<u64>()
    }

    /// The size of the implied cells of all rows.
    pub fn implied_bytes(&self) -> u64 {
        self.implied_bytes_under(self.info())
    }

    /// The same under the definition that an ALTER is about to give the table.
    pub fn implied_bytes_under(&self, info: &TableInfo) -> u64 {
        let rows = self.in_layouts.iter().copied().chain([self.in_current_layout()]);
        rows.zip(&info.layouts).map(|(rows, layout)| rows * layout.implied_bytes()).sum()
    }
}

impl TableInfo {
    /// The position of the old layout of a row version written at `seqno`.
    pub(crate) fn layout_number(&self, seqno: Seqno) -> Option<usize> {
        self.layouts.iter().position(|layout| seqno < layout.until)
    }

    /// The layout of a row version written at `seqno`; `None` if it has the current layout.
    fn layout_at(&self, seqno: Seqno) -> Option<&Layout> {
        // Most tables have no old layout, and most rows were written after the last layout change.
        self.layouts.last().filter(|last| seqno < last.until)?;
        self.layouts.iter().find(|layout| seqno < layout.until)
    }

    /// Returns the row stored in `version`, converted to the current layout; `None` if the row was deleted.
    #[inline]
    pub(crate) fn row<'v>(&self, version: Version<'v>) -> Option<Cow<'v, [u8]>> {
        let row = version.raw()?;
        Some(match self.layout_at(version.seqno) {
            None => Cow::Borrowed(row),
            Some(layout) => Cow::Owned(layout.read(row)),
        })
    }

    /// Returns whether rows may still hold the cells of a dropped column.
    pub fn has_dropped_cells(&self) -> bool {
        let kept =
            |layout: &Layout| layout.columns.iter().filter(|cell| matches!(cell, Cell::Kept(_))).count();
        self.layouts.iter().any(|layout| kept(layout) < layout.width)
    }

    /// Number of cells in a row that was written at `seqno`.
    pub(crate) fn width_at(&self, seqno: Seqno) -> usize {
        self.layout_at(seqno).map_or(self.def.columns.len(), |layout| layout.width)
    }
}
