//! Orders are numbered writes to a table, a set or a directory. Each is judged by itself: a confirmed one must be there,
//! one that was refused or never sent must not, and one without an answer may be.

use crate::{Begin, Do, Draws, End, Got, Isolation, Outcome, Script, Service, Txn, Workload};
use serde::Serialize;
use serde_json::Value;
use std::cell::RefCell;
use std::collections::BTreeMap;

/// A script that is a function from the last result to the next step. The function may change the transaction's value.
struct Steps<F>(F, Value);

impl<F: FnMut(Option<&Got>, &mut Value) -> Do + Send> Script for Steps<F> {
    fn step(&mut self, last: Option<&Got>) -> Do {
        (self.0)(last, &mut self.1)
    }

    fn value(&mut self) -> Value {
        self.1.take()
    }
}

/// A transaction with these steps. It only reads if `value` is null.
pub fn txn(
    begin: Begin,
    f: &'static str,
    value: Value,
    steps: impl FnMut(Option<&Got>, &mut Value) -> Do + Send + 'static,
) -> Txn {
    let (reads_only, script) = (value.is_null(), Box::new(Steps(steps, value.clone())));
    Txn { begin, isolation: Isolation::RepeatableRead, f, value, reads_only, script }
}

/// The numbers in a result.
pub fn numbers(got: &Got) -> impl Iterator<Item = u64> {
    got.rows.iter().flatten().filter_map(|cell| cell.as_deref()?.parse().ok())
}

/// One request that writes `value`. If that is null, `read` makes the value from its result.
pub fn request(
    service: Service,
    f: &'static str,
    text: String,
    value: Value,
    read: fn(&Got) -> Value,
) -> Txn {
    let begin = if service == Service::Sql { Begin::Autocommit } else { Begin::Request { replica: false } };
    txn(begin, f, value, move |last, value| match last {
        None => Do::Send(text.clone()),
        Some(got) if value.is_null() => {
            *value = read(got);
            Do::Commit
        }
        Some(_) => Do::Commit,
    })
}

pub struct Orders {
    pub service: Service,
    /// The name of the table, the key or the directory.
    pub place: &'static str,
    pub next: u64,
}

impl Workload for Orders {
    fn name(&self) -> &'static str {
        match self.service {
            Service::Sql => "database",
            Service::Cache => "cache",
            Service::Files => "file store",
        }
    }

    fn schema(&self) -> Vec<String> {
        let place = self.place;
        match self.service {
            Service::Sql => vec![
                format!("DROP TABLE IF EXISTS {place}"),
                format!("CREATE TABLE {place} (id BIGINT PRIMARY KEY, item VARCHAR(20) NOT NULL)"),
            ],
            Service::Cache => vec![format!("UNLINK {place}")],
            Service::Files => vec![format!("fresh {place}")],
        }
    }

    fn next(&mut self, _: &mut Draws) -> Txn {
        let (place, number) = (self.place, self.next);
        self.next += 1;
        let text = match self.service {
            Service::Sql => format!("INSERT INTO {place} VALUES ({number}, 'a book')"),
            Service::Cache => format!("SADD {place} {number}"),
            Service::Files => format!("put {place} {number}"),
        };
        request(self.service, "add", text, number.into(), |_| Value::Null)
    }

    fn last_reads(&self) -> Vec<Txn> {
        let verb = match self.service {
            Service::Sql => "SELECT id FROM",
            Service::Cache => "SMEMBERS",
            Service::Files => "all",
        };
        vec![request(self.service, "read", format!("{verb} {}", self.place), Value::Null, |got| {
            numbers(got).collect()
        })]
    }
}

/// The answer to each order that was sent.
#[derive(Default)]
pub struct Book(RefCell<BTreeMap<u64, Outcome>>);

#[derive(Debug, Default, Clone, PartialEq, Eq, Serialize)]
pub struct Compared {
    /// Number of confirmed orders that are missing, and of orders that are there and must not be.
    pub lost: u64,
    pub done_but_refused: u64,
    /// Number of orders that are there more than once.
    pub doubled: u64,
    /// Number of orders without an answer that turned out done.
    pub unknown_done: u64,
    /// The reason why the service could not be read.
    pub not_checked: Option<String>,
}

impl Book {
    pub fn note(&self, end: &End) {
        self.0.borrow_mut().extend(end.value.as_u64().map(|number| (number, end.outcome)));
    }

    /// Compares the answers with the last read of a service. Tells `violation` of each kind of wrong order, with their
    /// total, the worst kind first.
    pub fn compare(&self, name: &str, read: &[Value], mut violation: impl FnMut(String)) -> Compared {
        let mut there: BTreeMap<u64, u64> = BTreeMap::new();
        for number in read.iter().filter_map(Value::as_array).flatten().filter_map(Value::as_u64) {
            *there.entry(number).or_default() += 1;
        }

        let answers = self.0.borrow();
        let answered = |outcome: Option<Outcome>| {
            there
                .keys()
                .copied()
                .filter(|number| answers.get(number).copied() == outcome)
                .collect::<Vec<u64>>()
        };
        let lost: Vec<u64> = answers
            .iter()
            .filter(|(number, it)| **it == Outcome::Yes && !there.contains_key(number))
            .map(|it| *it.0)
            .collect();
        let doubled: Vec<u64> = there.iter().filter(|(_, copies)| **copies > 1).map(|it| *it.0).collect();
        let (refused, unsent) = (answered(Some(Outcome::No)), answered(None));

        let mut tell = |orders: &[u64], one: String, several: String| match orders {
            [] => {}
            [order] => violation(format!("order {order} {one}")),
            [first, ..] => violation(format!("{} orders {several}; the first is {first}", orders.len())),
        };
        for (orders, was, has) in
            [(&lost, "acknowledged", "lacks"), (&refused, "refused", "has"), (&unsent, "never sent", "has")]
        {
            tell(
                orders,
                format!("was {was}, and the {name} {has} it"),
                format!("were {was}, and the {name} {has} them"),
            );
        }
        let copies = doubled.first().map_or(0, |order| there[order]);
        tell(
            &doubled,
            format!("is in the {name} {copies} times"),
            format!("are in the {name} more than once"),
        );

        Compared {
            lost: lost.len() as u64,
            done_but_refused: (refused.len() + unsent.len()) as u64,
            doubled: doubled.len() as u64,
            unknown_done: answered(Some(Outcome::Unknown)).len() as u64,
            not_checked: None,
        }
    }
}
