//! The rows of a SHOW or of `information_schema` while they are built. They count towards the node's memory budget.

use crate::execute::held::{Kept, VEC_BYTES};
use crate::session::vars::Vars;
use plait_store::{Error, Value};

/// The allocator's overhead for a row or a text, in bytes.
const ALLOCATION_BYTES: usize = 16;

pub type Row = Vec<Value>;

/// The memory of a row, in bytes.
pub fn row_bytes(row: &Row) -> usize {
    let heap_bytes = |value: &Value| match value {
        Value::Text(text) => text.len() + ALLOCATION_BYTES,
        Value::Bytes(bytes) => bytes.len() + ALLOCATION_BYTES,
        _ => 0,
    };
    let cells_bytes = row.capacity() * size_of::<Value>() + ALLOCATION_BYTES;
    VEC_BYTES + cells_bytes + row.iter().map(heap_bytes).sum::<usize>()
}

#[derive(Debug)]
pub struct Collected {
    rows: std::collections::VecDeque<Row>,
    kept: Kept,
}

impl Collected {
    pub fn new(vars: &Vars) -> Collected {
        Collected { rows: Default::default(), kept: Kept::of(&vars.held) }
    }

    /// Adds rows, and fails with error 1038 at the first one that does not fit. `rows` should build them one by one.
    pub fn extend(&mut self, rows: impl IntoIterator<Item = Row>) -> Result<(), Error> {
        for row in rows {
            self.kept.bytes(row_bytes(&row))?;
            self.rows.push_back(row);
        }
        Ok(())
    }

    pub fn of(vars: &Vars, rows: impl IntoIterator<Item = Row>) -> Result<Collected, Error> {
        let mut collected = Collected::new(vars);
        collected.extend(rows)?;
        Ok(collected)
    }
}

/// Takes the rows out in their order.
impl Iterator for Collected {
    type Item = Row;

    fn next(&mut self) -> Option<Row> {
        let row = self.rows.pop_front()?;
        self.kept.gone(row_bytes(&row));
        Some(row)
    }
}
