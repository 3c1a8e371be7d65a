//! An acknowledged transaction is never lost, and a refused transaction never has an effect.
//!
//! Each write transaction also inserts a row with its own number into the table `ledger`. The outcome
//! determines what reads must find:
//! - *Yes*: the write-set is durable on a majority and applied on every node that serves reads. Every read
//!   that begins after the answer must find the row, on any node and after any crash.
//! - *No*: the transaction had no effect, so no read may ever find the row.
//! - *Unknown*: the row may or may not exist. Once a read has found the row, later reads must find it too.
//!
//! An answer counts as soon as the node sends it, even if the client never receives it.

use plait_base::{Draws, Outcome};
use plait_sql::{Column, ColumnType, Step, TableDef, Value};

pub const TABLE: &str = "ledger";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Fate {
    /// The transaction does not write.
    ReadOnly,
    Open,
    /// The transaction was answered *yes* at this time, in nanoseconds.
    Yes(u64),
    No,
    Unknown,
}

#[derive(Debug, Clone, Copy)]
struct Entry {
    fate: Fate,
    /// End time of the first read that found the transaction's row; `u64::MAX` if no read has found it.
    found_ns: u64,
}

#[derive(Debug, Default)]
pub struct Ledger {
    /// The transactions, by their numbers.
    entries: Vec<Entry>,
}

pub fn table() -> TableDef {
    let int = |name: &str| Column {
        name: name.to_owned(),
        kind: ColumnType::Int { bits: 64 },
        nullable: false,
        ..Column::default()
    };
    TableDef {
        name: TABLE.to_owned(),
        columns: vec![int("id"), int("client")],
        primary: vec![0],
        if_not_exists: true,
        ..TableDef::default()
    }
}

/// The step that inserts a transaction's row into the ledger.
pub fn row(op: u64, client: u32) -> Step {
    Step::Insert { table: TABLE.to_owned(), row: vec![Value::Int(op as i64), Value::Int(client.into())] }
}

impl Ledger {
    /// Begins a transaction, and returns its number.
    pub fn begin(&mut self) -> u64 {
        self.entries.push(Entry { fate: Fate::ReadOnly, found_ns: u64::MAX });
        self.entries.len() as u64 - 1
    }

    /// Begins transaction number `op`. Skipped lower numbers count as transactions that wrote nothing.
    pub fn begin_as(&mut self, op: u64) {
        let none = Entry { fate: Fate::ReadOnly, found_ns: u64::MAX };
        let len = self.entries.len().max(op as usize + 1);
        self.entries.resize(len, none);
    }

    pub fn writes(&mut self, op: u64) {
        self.entries[op as usize].fate = Fate::Open;
    }

    pub fn end(&mut self, op: u64, outcome: Outcome, now_ns: u64) -> Result<(), String> {
        let entry = &mut self.entries[op as usize];
        match (entry.fate, outcome) {
            (Fate::ReadOnly, _) => return Ok(()),
            (_, Outcome::Yes) => entry.fate = Fate::Yes(now_ns),
            (_, Outcome::Unknown) => entry.fate = Fate::Unknown,
            (_, Outcome::No) if entry.found_ns != u64::MAX => {
                return Err(format!(
                    "transaction {op} was refused, although a read had already found its write"
                ));
            }
            (_, Outcome::No) => entry.fate = Fate::No,
        }
        Ok(())
    }

    /// Looks at the transactions with an unknown outcome, and returns (some took effect, some had no effect).
    /// Both flags are based on the reads so far. The final read of a run covers all transactions.
    pub fn unknown_fates(&self) -> (bool, bool) {
        let unknown = || self.entries.iter().filter(|e| e.fate == Fate::Unknown);
        (unknown().any(|e| e.found_ns != u64::MAX), unknown().any(|e| e.found_ns == u64::MAX))
    }

    pub fn len(&self) -> u64 {
        self.entries.len() as u64
    }

    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// Picks a random transaction number to look up in the ledger. Recent transactions are more likely.
    pub fn pick(&self, draws: &mut Draws) -> u64 {
        let n = self.len();
        if draws.chance(700) { n - 1 - draws.below(n.min(20)) } else { draws.below(n) }
    }

    /// Checks the transaction numbers that a read found. The read began at `begun_ns` and covered `from..to`.
    pub fn read(
        &mut self,
        from: u64,
        to: u64,
        found: &[u64],
        begun_ns: u64,
        now_ns: u64,
    ) -> Result<(), String> {
        let mut found = found.iter().copied().peekable();
        let known = self.entries.len() as u64;
        for op in from..to.min(known) {
            let is_there = found.next_if_eq(&op).is_some();
            let entry = &mut self.entries[op as usize];
            match (entry.fate, is_there) {
                (Fate::Yes(at_ns), false) if at_ns < begun_ns => {
                    return Err(format!(
                        "transaction {op} was acknowledged at {:.3} s, but a read that began at {:.3} s does not find it",
                        at_ns as f64 / 1e9,
                        begun_ns as f64 / 1e9
                    ));
                }
                (_, false) if entry.found_ns < begun_ns => {
                    return Err(format!(
                        "transaction {op} was read at {:.3} s, but a read that began at {:.3} s does not find it",
                        entry.found_ns as f64 / 1e9,
                        begun_ns as f64 / 1e9
                    ));
                }
                (Fate::No, true) => return Err(format!("transaction {op} was refused, but a read finds it")),
                (Fate::ReadOnly, true) => {
                    return Err(format!("transaction {op} wrote nothing, but a read finds it"));
                }
                (_, true) => entry.found_ns = entry.found_ns.min(now_ns),
                (_, false) => {}
            }
        }
        match found.next() {
            Some(op) => Err(format!("a read of numbers {from}..{to} finds {op}, which nobody wrote")),
            None => Ok(()),
        }
    }
}
