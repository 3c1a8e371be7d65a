//! Bank: transfers between accounts. The total of all accounts must always be the same.
//!
//! The total alone would not reveal that a confirmed transfer is missing. So each transfer also writes a row
//! with its own id, in the same transaction. The balances must match the sums of these rows.

use super::{Workload, begin, recreate};
use crate::Outcome;
use crate::audit::Audit;
use crate::micro::pairs;
use crate::run::End;
use crate::settings::{Isolation, Lock, Settings};
use crate::txn::{Begin, Do, Got, Rows, Script, Txn};
use plait_base::Draws;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

const TABLE: &str = "chaos_accounts";
/// Table with one row for each transfer: its id, and `FROM>TO:AMOUNT`.
const TRANSFERS: &str = "chaos_transfers";
/// Initial balance of each account.
const BALANCE: i64 = 100;
const AMOUNT_MAX: u64 = 5;
/// Number of transfers that one statement reads.
const PAGE: u64 = 5_000;

pub struct Bank {
    settings: Settings,
    /// Number of transfers so far. This is also the id of the latest transfer.
    transfers: u64,
}

impl Bank {
    pub fn new(settings: Settings) -> Bank {
        Bank { settings, transfers: 0 }
    }

    fn accounts(&self) -> u64 {
        self.settings.keys.max(2)
    }

    /// Reads all balances. If `transfers` is `Some(id)`, also reads the transfer rows up to `id` in the same
    /// snapshot.
    fn read(&self, begin: Begin, transfers: Option<u64>) -> Txn {
        let f = if transfers.is_some() { "audit" } else { "read" };
        let accounts = self.accounts();
        let script =
            Box::new(ReadAll { accounts, transfers, at: 0, balances: Rows::new(), rows: Rows::new() });
        // Below REPEATABLE READ, several statements may see different states.
        let least = if transfers.is_some() { Isolation::RepeatableRead } else { Isolation::ReadCommitted };
        let isolation = self.settings.isolation.max(least);
        Txn { begin, isolation, f, value: Value::Null, reads_only: true, script }
    }
}

impl Workload for Bank {
    fn name(&self) -> &'static str {
        "bank"
    }

    fn schema(&self) -> Vec<String> {
        let mut schema = recreate(TABLE, "id BIGINT NOT NULL PRIMARY KEY, balance BIGINT NOT NULL");
        schema.extend(recreate(TRANSFERS, "id BIGINT NOT NULL PRIMARY KEY, val VARCHAR(64) NOT NULL"));
        let rows: Vec<String> = (0..self.accounts()).map(|id| format!("({id}, {BALANCE})")).collect();
        schema.push(format!("INSERT INTO {TABLE} (id, balance) VALUES {}", rows.join(", ")));
        schema
    }

    fn next(&mut self, draws: &mut Draws) -> Txn {
        if draws.chance(self.settings.read_per_mille) {
            let begin = begin(1, draws);
            return self.read(begin, None);
        }
        let from = draws.below(self.accounts());
        let to = (from + draws.between(1, self.accounts() - 1)) % self.accounts();
        let amount = draws.between(1, AMOUNT_MAX) as i64;
        let drawn = draws.chance(500);
        let lock = match self.settings.lock {
            Lock::ForUpdate => true,
            Lock::Plain => false,
            Lock::Mixed => drawn,
        };
        let lock = lock || self.settings.isolation < Isolation::RepeatableRead;
        self.transfers += 1;
        let transfer = Transfer { id: self.transfers, from, to, amount, lock, at: 0, rest: (0, 0) };
        Txn {
            begin: Begin::Transaction,
            isolation: self.settings.isolation,
            f: "transfer",
            value: transfer.json(),
            reads_only: false,
            script: Box::new(transfer),
        }
    }

    fn last_reads(&self) -> Vec<Txn> {
        vec![self.read(Begin::Transaction, Some(self.transfers))]
    }

    fn look(&self) -> Option<Txn> {
        Some(self.read(Begin::Autocommit, None))
    }

    fn audit(&self) -> Option<Box<dyn Audit>> {
        Some(Box::new(Books { accounts: self.accounts(), ..Books::default() }))
    }
}

/// Reads two balances, computes the new balances in the client, and writes them, as an application would.
struct Transfer {
    id: u64,
    from: u64,
    to: u64,
    amount: i64,
    lock: bool,
    at: u8,
    /// The new balances of `from` and `to`.
    rest: (i64, i64),
}

impl Transfer {
    fn json(&self) -> Value {
        json!({ "id": self.id, "from": self.from, "to": self.to, "amount": self.amount })
    }

    fn balances(&self, rows: &Rows) -> Option<(i64, i64)> {
        let of = |id: u64| {
            let id = id.to_string();
            let row = rows.iter().find(|row| row.first().is_some_and(|cell| cell.as_ref() == Some(&id)))?;
            row.get(1)?.as_ref()?.parse::<i64>().ok()
        };
        Some((of(self.from)?, of(self.to)?))
    }
}

impl Script for Transfer {
    fn step(&mut self, last: Option<&Got>) -> Do {
        let Transfer { id, from, to, amount, .. } = *self;
        let set = |id: u64, balance: i64| {
            Do::Send(format!("UPDATE {TABLE} SET balance = {balance} WHERE id = {id}"))
        };
        self.at += 1;
        match self.at {
            1 => {
                let (low, high) = (from.min(to), from.max(to));
                let lock = if self.lock { " FOR UPDATE" } else { "" };
                Do::Send(format!(
                    "SELECT id, balance FROM {TABLE} WHERE id IN ({low}, {high}) ORDER BY id{lock}"
                ))
            }
            2 => {
                let Some((there, here)) = last.and_then(|got| self.balances(&got.rows)) else {
                    return Do::Rollback("one of the two accounts is not there".to_owned());
                };
                if there < amount {
                    return Do::Rollback("not enough money".to_owned());
                }
                self.rest = (there - amount, here + amount);
                set(from, self.rest.0)
            }
            3 => set(to, self.rest.1),
            4 => Do::Send(format!("INSERT INTO {TRANSFERS} (id, val) VALUES ({id}, '{from}>{to}:{amount}')")),
            _ => Do::Commit,
        }
    }

    fn value(&mut self) -> Value {
        self.json()
    }
}

/// Reads the accounts, and then the transfers page by page.
struct ReadAll {
    accounts: u64,
    transfers: Option<u64>,
    /// Number of statements so far.
    at: u64,
    balances: Rows,
    rows: Rows,
}

impl Script for ReadAll {
    fn step(&mut self, last: Option<&Got>) -> Do {
        match (last, self.at) {
            (Some(got), 1) => self.balances = got.rows.clone(),
            (Some(got), _) => self.rows.extend(got.rows.iter().cloned()),
            (None, _) => {}
        }
        self.at += 1;
        let from = self.at.saturating_sub(2) * PAGE + 1;
        match self.transfers {
            _ if self.at == 1 => Do::Send(format!("SELECT id, balance FROM {TABLE}")),
            Some(last) if from <= last => Do::Send(format!(
                "SELECT id, val FROM {TRANSFERS} WHERE id BETWEEN {from} AND {}",
                last.min(from + PAGE - 1)
            )),
            _ => Do::Commit,
        }
    }

    fn value(&mut self) -> Value {
        let balances = pairs(&self.balances);
        if self.transfers.is_none() {
            return balances;
        }
        let (mut ids, mut expected) = (Vec::new(), BTreeMap::new());
        expected.extend((0..self.accounts).map(|id| (id, BALANCE)));
        for row in &self.rows {
            let Some((id, from, to, amount)) = transfer(row) else {
                return Value::from(format!("a transfer that can't be read: {row:?}"));
            };
            ids.push(id);
            *expected.entry(from).or_default() -= amount;
            *expected.entry(to).or_default() += amount;
        }
        let expected: serde_json::Map<String, Value> =
            expected.into_iter().map(|(id, balance)| (id.to_string(), balance.into())).collect();
        json!({ "balances": balances, "expected": expected, "transfers": ids })
    }
}

/// Reads a row of `chaos_transfers`: id, from, to, amount.
fn transfer(row: &[Option<String>]) -> Option<(u64, u64, u64, i64)> {
    let [Some(id), Some(text)] = row else { return None };
    let (from, rest) = text.split_once('>')?;
    let (to, amount) = rest.split_once(':')?;
    Some((id.parse().ok()?, from.parse().ok()?, to.parse().ok()?, amount.parse().ok()?))
}

/// The ids of all transfers by their outcome.
#[derive(Default)]
struct Books {
    accounts: u64,
    yes: BTreeSet<u64>,
    no: BTreeSet<u64>,
    unknown: BTreeSet<u64>,
}

impl Books {
    /// Checks that all accounts are there, none is overdrawn, and the total is right.
    fn total(&self, balances: &Value) -> Result<(), String> {
        let Some(balances) = balances.as_object() else {
            return Err(format!("it is no list of balances: {balances}"));
        };
        if balances.len() as u64 != self.accounts {
            return Err(format!("{} accounts are there, and {} were made", balances.len(), self.accounts));
        }
        let (total, should) =
            (balances.values().filter_map(Value::as_i64).sum::<i64>(), self.accounts as i64 * BALANCE);
        if total != should {
            return Err(format!("the total is {total}, and it must be {should}"));
        }
        match balances.iter().find(|(_, balance)| balance.as_i64() < Some(0)) {
            Some((account, balance)) => {
                Err(format!("account {account} holds {balance}, and nobody may overdraw one"))
            }
            None => Ok(()),
        }
    }

    fn ids(seen: &Value) -> BTreeSet<u64> {
        seen["transfers"].as_array().into_iter().flatten().filter_map(Value::as_u64).collect()
    }
}

impl Audit for Books {
    fn note(&mut self, end: &End) {
        let Some(id) = end.value["id"].as_u64() else { return };
        let ids = match end.outcome {
            Outcome::Yes => &mut self.yes,
            Outcome::No => &mut self.no,
            Outcome::Unknown => &mut self.unknown,
        };
        ids.insert(id);
    }

    fn confirmed(&self) -> i64 {
        self.yes.len() as i64
    }

    fn look(&self, _confirmed: i64, seen: &Value) -> Result<(), String> {
        self.total(seen)
    }

    fn last(&self, seen: &Value) -> Vec<String> {
        let mut wrong: Vec<String> = self.total(&seen["balances"]).err().into_iter().collect();
        if let (Some(is), Some(should)) = (seen["balances"].as_object(), seen["expected"].as_object())
            && let Some((account, balance)) =
                should.iter().find(|(account, balance)| is.get(*account) != Some(balance))
        {
            let is = is.get(account).unwrap_or(&Value::Null);
            wrong.push(format!("account {account} holds {is}, and its transfers add up to {balance}"));
        }
        let there = Books::ids(seen);
        let missing: Vec<&u64> = self.yes.difference(&there).collect();
        if let Some(first) = missing.first() {
            wrong.insert(
                0,
                format!("{} acknowledged transfers are missing, the first is {first}", missing.len()),
            );
        }
        let undone: Vec<&u64> = self.no.intersection(&there).collect();
        if let Some(first) = undone.first() {
            wrong.push(format!("{} refused transfers were done, the first is {first}", undone.len()));
        }
        wrong
    }

    fn done(&self, seen: &Value) -> Option<u64> {
        Some(self.unknown.intersection(&Books::ids(seen)).count() as u64)
    }
}
