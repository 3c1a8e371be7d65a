//! The id counters of tables, as a backup needs them: one number that is above every id that any node may have given out.

use crate::store::Store;
use crate::table::{Table, TableId};
use plait_base::Seqno;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Counter {
    /// The table's stored name.
    pub table: String,
    /// Stays the same when the table is renamed or altered.
    pub number: u32,
    /// The lowest id that is neither used nor reserved, or the last one that the column's type has.
    pub next: i64,
}

fn counter(table: &Table) -> Option<Counter> {
    let info = table.info();
    info.def.auto_increment?;
    let highest = table.marks().0.into_iter().fold(table.known_max(), i64::max);
    let next = highest.saturating_add(1).min(info.last_id());
    Some(Counter { table: info.name().to_owned(), number: info.ids_of.0, next })
}

impl Store {
    /// `None` if the table has no auto-increment column.
    pub fn counter(&self, id: TableId) -> Option<Counter> {
        counter(self.tables.get(&id)?)
    }

    /// The counters of the tables that the newest operation, at `seqno`, has dropped or emptied.
    pub fn dropped_counters(&self, seqno: Seqno) -> impl Iterator<Item = Counter> {
        let dropped = self.dropped.iter().rev().take_while(move |(at, _)| *at == seqno);
        dropped.filter_map(|(_, id)| self.counter(*id))
    }
}
