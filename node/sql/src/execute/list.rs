//! Reads the values of a long IN list, one row at a time.

use crate::execute::eval::held;
use crate::execute::{Cx, Operator, Stop};
use crate::expr::ColumnId;
use crate::parse::lists::List;
use plait_store::Value;
use std::sync::Arc;

pub struct Listed {
    list: Arc<List>,
    first: ColumnId,
    /// The byte at which the next row begins.
    at: usize,
}

impl Listed {
    pub fn new(list: Arc<List>, first: ColumnId) -> Listed {
        Listed { list, first, at: 0 }
    }
}

impl Operator for Listed {
    fn next(&mut self, cx: &mut Cx<'_, '_>, row: &mut [Value]) -> Result<bool, Stop> {
        cx.spend()?;
        let next = self.list.row(self.at, |at, datum| row[self.first + at] = held(datum));
        self.at = next.unwrap_or(self.at);
        Ok(next.is_some())
    }

    fn rewind(&mut self) {
        self.at = 0;
    }
}
