//! The rows that one case can change: their model, how they are read from a node, and how they are reset.
//!
//! A case has the ids from its *base* to `base + 19`, so cases with different bases can run at the same time.

use super::rows::Row;
use super::writes::{Effect, Write};
use crate::outcomes::PATIENCE;
use plait_tests::raw::{Raw, Told};
use plait_tests::wait;
use std::collections::BTreeMap;

/// Distance between two bases.
pub const IDS: i64 = 20;
/// The row that a transaction changes before the write under test, relative to the base.
pub const EARLIER_ID: i64 = 9;

const OLD_IDS: [i64; 3] = [1, 2, 3];
const NEW_IDS: [i64; 3] = [4, 5, 6];
/// This row is never written. It keeps a case's gap locks away from the next base.
const LAST_ID: i64 = IDS - 1;

const OLD_SIZE: i64 = 2;
const EARLIER_SIZE: i64 = 1;
const NEW_SIZE: i64 = 3;

const NO_SUCH_TABLE: u16 = 1146;
const NO_SUCH_COLUMN: u16 = 1054;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct State {
    /// `n` and the size of `body`, by id. `None`: the table or its columns do not exist.
    rows: Option<BTreeMap<i64, (i64, i64)>>,
    inbox_rows: usize,
}

/// The rows that a write stores or deletes if nothing is to be refused.
pub fn rows_of(write: &Write, base: i64) -> Vec<Row> {
    let ids = if write.effect == Effect::Insert { NEW_IDS } else { OLD_IDS };
    let size = if write.effect == Effect::Add { OLD_SIZE } else { NEW_SIZE };

    let row = |id: &i64| Row { id: base + id, n: Some(base + id + 10), size };
    ids[..write.rows].iter().map(row).collect()
}

/// A write that makes no row longer, so a full store takes it too.
pub fn earlier_write(write: &Write, base: i64) -> String {
    format!("UPDATE {} SET body = REPEAT('x', {EARLIER_SIZE}) WHERE id = {}", write.table, base + EARLIER_ID)
}

fn initial_ids(base: i64) -> impl Iterator<Item = i64> {
    OLD_IDS.into_iter().chain([EARLIER_ID, LAST_ID]).map(move |id| base + id)
}

/// Stores the initial rows of these bases.
pub fn insert_initial_rows(admin: &mut Raw, bases: impl Iterator<Item = i64>) {
    let row = |id| format!("({id}, {id}, REPEAT('x', {OLD_SIZE}))");
    let rows: Vec<String> = bases.flat_map(initial_ids).map(row).collect();

    for table in ["t", "plain"] {
        super::prepare(admin, &format!("INSERT INTO {table} VALUES {}", rows.join(", ")));
    }
}

impl State {
    pub fn initial(write: &Write, base: i64) -> State {
        let rows = initial_ids(base).map(|id| (id, (id, OLD_SIZE))).collect();
        State { rows: if write.is_definition() { None } else { Some(rows) }, inbox_rows: 0 }
    }

    pub fn after_earlier_write(mut self, base: i64) -> State {
        let id = base + EARLIER_ID;
        self.rows.get_or_insert_default().insert(id, (id, EARLIER_SIZE));
        self
    }

    pub fn after(mut self, write: &Write, rows: &[Row]) -> State {
        let stored = self.rows.get_or_insert_default();
        for row in rows {
            if write.stores_values() {
                stored.insert(row.id, (row.n.unwrap_or_default(), row.size));
            } else {
                stored.remove(&row.id);
            }
        }

        if write.fills_inbox {
            self.inbox_rows += rows.len();
        }
        self
    }

    pub fn read(node: &mut Raw, write: &Write, base: i64) -> State {
        let ids = format!("id BETWEEN {base} AND {}", base + LAST_ID);
        let rows = numbers(node, &format!("SELECT id, n, LENGTH(body) FROM {} WHERE {ids}", write.table));
        let rows = rows.map(|rows| rows.iter().map(|row| (row[0], (row[1], row[2]))).collect());

        let mut inbox_rows = 0;
        if write.fills_inbox {
            inbox_rows =
                numbers(node, &format!("SELECT id FROM inbox WHERE {ids}")).expect("the inbox").len();
        }
        State { rows, inbox_rows }
    }

    /// Changes this stored state back to the initial one. It writes only the rows that differ.
    pub fn reset(&self, admin: &mut Raw, write: &Write, base: i64) {
        let (Some(stored), Some(wanted)) = (&self.rows, State::initial(write, base).rows) else { return };
        let table = write.table;

        let mut statements = Vec::new();
        for id in stored.keys().filter(|id| !wanted.contains_key(id)) {
            statements.push(format!("DELETE FROM {table} WHERE id = {id}"));
        }
        for (id, (n, size)) in wanted.iter().filter(|(id, row)| stored.get(id) != Some(row)) {
            statements.push(format!("REPLACE INTO {table} VALUES ({id}, {n}, REPEAT('x', {size}))"));
        }
        if self.inbox_rows > 0 {
            statements.push(format!("DELETE FROM inbox WHERE id BETWEEN {base} AND {}", base + LAST_ID));
        }

        // A refusal that depends on a race can strike this commit too.
        wait::until("the rows are reset", PATIENCE, || {
            admin.ok("BEGIN");
            statements.iter().for_each(|statement| admin.ok(statement));
            match admin.query("COMMIT") {
                Told::Ok => Ok(()),
                refusal => Err(format!("{refusal:?}")),
            }
        });
    }
}

/// The rows of a query whose cells are numbers. `None`: its table or one of its columns does not exist.
fn numbers(node: &mut Raw, query: &str) -> Option<Vec<Vec<i64>>> {
    let number = |cell: Option<String>| cell.map_or(0, |text| text.parse().expect("a number"));
    match node.query(query) {
        Told::Rows(rows) => Some(rows.into_iter().map(|row| row.into_iter().map(number).collect()).collect()),
        Told::Error(NO_SUCH_TABLE | NO_SUCH_COLUMN, ..) => None,
        other => panic!("{query}: {other:?}"),
    }
}
