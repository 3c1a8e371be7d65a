//! Ids: unique numbers that three nodes assign at the same time.
//!
//! Each node assigns ids of its own class: the ids of slot `s` are ≡ s (mod 3). A node reserves a block of
//! ids by an ordered operation, and then assigns them locally. When the node stops, the rest of its block is
//! lost, because a client may already have received any id in it. Therefore blocks start small and double
//! with use: a node never loses more ids than it has used since its start. Blocks are also small compared
//! with the remaining range of the column's type.
//! Invariant: each id lies in a block that was reserved since the node last started. Blocks of one class
//! never overlap, and contain no id of the class that was used before the reservation.
//! The ids of one multi-row INSERT are a *run*: they are taken together, so each is three above the one before.
//! A node that alone takes writes has *dense* ids: it also uses the two numbers below each id of its blocks.
//! Not here: ids without gaps, or ascending ids over all nodes. As long as the column's type has enough ids
//! left, a node's new ids start above the highest id it has seen in the table, as in a Galera cluster.

mod counter;

use crate::apply::id_above;
use crate::error::Error;
use crate::op::Op;
use crate::store::Store;
use crate::table::{Table, TableId, TableInfo};
use crate::zoo::{self, Bug};
use counter::Counter;
use plait_base::{Bytes, Slot};
use std::collections::{BTreeMap, VecDeque};

/// Maximum number of id blocks that a node keeps per table. A node gets several blocks when sessions reserve
/// ids concurrently.
const BLOCKS_MAX: usize = 64;

/// One block takes at most `1 / PART_OF_LEFT` of the ids that this node can still use for the column.
const PART_OF_LEFT: i64 = 64;

/// New ids normally start above the table's highest id. This requires `ROOM` free ids above that id, or half
/// of the type's range if that is less. Otherwise each node uses its own lower free ids.
const ROOM: i64 = 1 << 16;

/// Blocks of ids that this node holds. They are not replicated, and a restart loses them.
#[derive(Debug, Clone)]
pub struct IdBlocks {
    slot: Slot,
    is_dense: bool,
    /// The id blocks of each table. The map key is [`TableInfo::ids_of`](crate::table::TableInfo::ids_of), so the
    /// blocks survive when an ALTER copies the table.
    tables: BTreeMap<TableId, Blocks>,
}

#[derive(Debug, Default, Clone)]
struct Blocks {
    /// Next and last id of each block.
    left: VecDeque<(i64, i64)>,
    /// The id that was assigned last.
    given: i64,
    /// Number of ids that were reserved since this node started.
    reserved: u64,
    /// Value of `reserved` at the time of the last request for a large block (more than one id).
    asked_at: Option<u64>,
    /// Length of the run for which the next block is requested; 0 if it is for a single id.
    wanted: u64,
}

/// The evenly spaced ids of one statement. Ids that the statement does not use are lost, as in MySQL.
///
/// Dense ids have the gaps that InnoDB leaves, because seed data may count on the ids after them.
#[derive(Debug, Default)]
pub struct IdRun {
    next: i64,
    step: i64,
    left: u64,
    /// The lower bound with which a block was last requested for this run.
    asked_above: Option<i64>,
    /// The last id that was taken from a block.
    end: i64,
    counter: Counter,
}

impl IdRun {
    /// `rows` is `None` if InnoDB would not know their number in advance, as with INSERT … SELECT.
    pub fn of_rows(rows: Option<u64>) -> IdRun {
        IdRun { counter: Counter::new(rows), ..IdRun::default() }
    }

    /// Lets the next row have the dense id that a row has drawn and then not stored.
    pub fn reuse(&mut self, id: i64) {
        if self.step == 1 && id > 0 && self.next == id.saturating_add(1) {
            (self.next, self.left) = (id, self.left + 1);
        }
    }
}

/// Which numbers are ids of this node, in one table.
#[derive(Clone, Copy)]
struct Class {
    slot: Slot,
    step: i64,
}

impl Class {
    fn first_above(self, above: i64) -> Option<i64> {
        if self.step == 1 { above.max(0).checked_add(1) } else { id_above(self.slot, above) }
    }
}

/// True if the column has enough ids left above its highest one.
fn has_room(table: &Table) -> bool {
    has_room_above(table, table.known_max())
}

fn has_room_above(table: &Table, id: i64) -> bool {
    let last = table.info().last_id();
    last.saturating_sub(id) >= ROOM.min(last / 2)
}

impl Blocks {
    /// Returns the exclusive lower bound for the next id.
    fn above(&self, Class { slot, step }: Class, table: &Table) -> i64 {
        // The marks of the unused slots say where the table's counter was set to.
        let set = slot.others().filter(|_| step == 1).map(|other| table.marks().of(other)).max();
        let known =
            if step == 1 || has_room(table) { table.known_max() } else { table.known.highest.of(slot) };
        self.given.max(known).max(set.unwrap_or(known))
    }

    /// Takes the ids in `span` consecutive numbers above `above` from the first block that has them all, and drops the
    /// blocks before it. Returns the first id.
    fn take(&mut self, class: Class, above: i64, span: i64) -> Option<i64> {
        let (at, first) = self.left.iter().enumerate().find_map(|(at, (next, last))| {
            let first = class.first_above(above.max(*next - 1))?;
            (first.checked_add(span - class.step)? <= *last).then_some((at, first))
        })?;
        self.left.drain(..at);
        self.given = first + (span - class.step);
        self.left[0].0 = self.given.saturating_add(class.step);
        Some(first)
    }
}

impl IdBlocks {
    pub fn new(slot: Slot) -> IdBlocks {
        IdBlocks { slot, is_dense: false, tables: BTreeMap::new() }
    }

    /// Blocks for the same node, with no ids yet.
    pub fn anew(&self, is_dense: bool) -> IdBlocks {
        IdBlocks { is_dense, ..IdBlocks::new(self.slot) }
    }

    pub fn is_dense(&self) -> bool {
        self.is_dense
    }

    /// If no id of its class is left above the highest one, a single node too uses the lower ones of that class.
    fn class(&self, table: &Table) -> Class {
        let has_more =
            || id_above(self.slot, table.known_max()).is_some_and(|id| id <= table.info().last_id());
        Class { slot: self.slot, step: if self.is_dense && has_more() { 1 } else { 3 } }
    }

    pub fn slot(&self) -> Slot {
        self.slot
    }

    /// Moves past the ids that a transaction has chosen itself. The store learns of them only at the commit.
    pub fn pass_chosen(&mut self, store: &Store, txn: &crate::Txn, table: TableId, run: &mut IdRun) {
        let id = txn.highest_id(table);
        let Some(table) = store.tables.get(&table).filter(|table| id > 0 && has_room_above(table, id)) else {
            return;
        };
        let blocks = self.tables.entry(table.info().ids_of).or_default();
        blocks.given = blocks.given.max(id);
        if run.left > 0 && run.next <= id {
            let passed = (id - run.next) / run.step + 1;
            (run.next, run.left) =
                (run.next + passed * run.step, run.left.saturating_sub(passed.unsigned_abs()));
        }
    }

    /// Returns the next id of a table; `None` means that a block must be reserved first, by
    /// [`reserve`](IdBlocks::reserve).
    pub fn next_id(&mut self, store: &Store, table: TableId) -> Option<i64> {
        let table = store.tables.get(&table)?;
        let (class, blocks) = (self.class(table), self.tables.get_mut(&table.info().ids_of)?);
        let above = blocks.above(class, table);
        while let Some((next, last)) = blocks.left.front_mut() {
            let id = class.first_above(above.max(*next - 1)).filter(|id| id <= last);
            let Some(id) = id else {
                blocks.left.pop_front();
                continue;
            };
            *next = id.saturating_add(class.step);
            blocks.given = id;
            return Some(id);
        }
        None
    }

    /// Returns the next id of a statement that has `rows` rows left, including the present one. The first call takes
    /// ids for all of them. `None` means that a block must be reserved first. If the column's type has too few ids left
    /// for all rows, they get single ids.
    pub fn next_of_run(&mut self, store: &Store, table: TableId, run: &mut IdRun, rows: u64) -> Option<i64> {
        let id = self.take_for_run(store, table, run, rows)?;
        run.counter.draw(id, rows);
        run.end = run.end.max(id);
        Some(id)
    }

    /// Ends a statement. The next dense id is the one that InnoDB would give.
    pub fn finish(&mut self, store: &Store, table: TableId, run: &IdRun) {
        let Some(table) = store.tables.get(&table).filter(|table| self.class(table).step == 1) else {
            return;
        };
        let Some(blocks) = self.tables.get_mut(&table.info().ids_of) else { return };
        let Some(last) = run.counter.last() else { return };

        // The run's unused ids return to their block, unless a later id has been taken.
        if blocks.given == run.end && last < run.end {
            blocks.given = last;
            if let Some((next, _)) = blocks.left.front_mut().filter(|(next, _)| *next - 1 == run.end) {
                *next = last + 1;
            }
        }
        blocks.given = blocks.given.max(last.min(table.info().last_id()));
    }

    fn take_for_run(&mut self, store: &Store, table: TableId, run: &mut IdRun, rows: u64) -> Option<i64> {
        if run.left == 0 {
            let (slot, of) = (self.slot, store.tables.get(&table)?);
            let (class, blocks) = (self.class(of), self.tables.entry(of.info().ids_of).or_default());
            let span = i64::try_from(rows).unwrap_or(i64::MAX).saturating_mul(class.step);
            // A block that was reserved for this run is used even if other nodes have passed it meanwhile. Otherwise a
            // long run might never get its ids.
            let above = match run.asked_above {
                Some(asked) if class.step == 1 => blocks.given.max(asked),
                Some(_) => blocks.given,
                None => blocks.above(class, of),
            };
            if rows <= 1 || zoo::on(Bug::IdsInterleaved) {
                return self.next_id(store, table);
            }
            let Some(first) = blocks.take(class, above, span) else {
                if of.info().last_id().saturating_sub(blocks.above(class, of).max(of.marks().of(slot))) < span
                {
                    return self.next_id(store, table);
                }
                blocks.left.retain(|(_, last)| *last > above);
                (blocks.wanted, run.asked_above) = (rows, Some(blocks.above(class, of)));
                return None;
            };
            (run.next, run.step, run.left, run.end) = (first, class.step, rows, blocks.given);
        }
        let id = run.next;
        (run.next, run.left) = (id.saturating_add(run.step), run.left - 1);
        Some(id)
    }

    /// Builds the operation that reserves another block of ids.
    pub fn reserve(&mut self, store: &Store, id: TableId) -> Bytes {
        let (slot, most) = (self.slot, store.settings().id_block.max(1));
        let Some(table) = store.tables.get(&id) else {
            return Op::Reserve { table: id, slot, above: 0, count: 1 }.encode();
        };
        let (class, blocks) = (self.class(table), self.tables.entry(table.info().ids_of).or_default());
        let above = blocks.above(class, table);
        let left = table.info().last_id().saturating_sub(above) / 3 / PART_OF_LEFT;
        // If several sessions request a block at the same time, only the first requests a large one.
        let first = blocks.asked_at.replace(blocks.reserved) != Some(blocks.reserved);
        let count = if first { blocks.reserved.min(left.unsigned_abs()).clamp(1, most) } else { 1 };
        // A block counts the ids of one class, and has three dense ids for each.
        let wanted = std::mem::take(&mut blocks.wanted);
        let count =
            count.max(if class.step == 1 { wanted.saturating_sub(1).div_ceil(3) + 1 } else { wanted });
        Op::Reserve { table: id, slot, above, count }.encode()
    }

    /// Adds a reserved block.
    pub fn grant(&mut self, store: &Store, table: TableId, first: i64, last: i64) {
        // A dropped table needs no ids.
        let Some(table) = store.tables.get(&table) else { return };
        let (step, blocks) = (self.class(table).step, self.tables.entry(table.info().ids_of).or_default());
        blocks.reserved += (last - first).unsigned_abs() / 3 + 1;
        match blocks.left.back_mut() {
            Some((_, before)) if before.checked_add(3) == Some(first) => *before = last,
            _ if step == 1 && zoo::on(Bug::DenseBlocksOverlap) => blocks.left.push_back((first - 3, last)),
            _ => blocks.left.push_back((first - (3 - step), last)),
        }
        if blocks.left.len() > BLOCKS_MAX {
            blocks.left.pop_front();
        }
    }

    /// Drops the blocks of tables that no longer exist.
    pub fn tidy(&mut self, store: &Store) {
        let existing = store.tables.values().filter(|table| table.dropped.is_none());
        let owners: std::collections::BTreeSet<TableId> = existing.map(|table| table.info().ids_of).collect();
        self.tables.retain(|id, _| owners.contains(id));
    }
}

/// MySQL's error for a table that has run out of ids.
pub(crate) fn no_more_ids(info: &TableInfo) -> Error {
    match info.def.auto_increment.map(|at| &info.def.columns[at].name) {
        Some(column) => {
            Error::Cells { code: 167, why: format!("Out of range value for column '{column}' at row 1") }
        }
        None => Error::Misuse { why: format!("table {} has no more ids", info.name()) },
    }
}
