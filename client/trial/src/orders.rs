//! Orders are numbered writes to a table, a set or a directory. Each is judged by itself: a confirmed one must be there,
//! one that was refused or never sent must not, and one without an answer may be.

use crate::verdict::Verdict;
use plait_load::{Begin, Do, Draws, End, Got, Isolation, Outcome, Script, Service, Txn, Workload};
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

    /// Compares the answers with the last read of a service, and adds what it finds to the verdict.
    pub fn judge(&self, name: &str, read: Result<Vec<Value>, String>, verdict: &mut Verdict) -> Compared {
        let read = match read {
            Ok(read) => read,
            Err(why) => {
                verdict.doubts.push(format!("the {name} could not be read: {why}"));
                return Compared { not_checked: Some(why), ..Compared::default() };
            }
        };
        let mut there: BTreeMap<u64, u64> = BTreeMap::new();
        for number in read.iter().filter_map(Value::as_array).flatten().filter_map(Value::as_u64) {
            *there.entry(number).or_default() += 1;
        }
        let (answers, mut found) = (self.0.borrow(), Compared::default());
        for (number, _) in
            answers.iter().filter(|(number, it)| **it == Outcome::Yes && !there.contains_key(number))
        {
            found.lost += 1;
            verdict.violation(format!("order {number} was confirmed, and the {name} lacks it"));
        }
        for (number, copies) in &there {
            if *copies > 1 {
                found.doubled += 1;
                verdict.violation(format!("order {number} is in the {name} {copies} times"));
            }
            match answers.get(number) {
                Some(Outcome::Yes) => {}
                Some(Outcome::Unknown) => found.unknown_done += 1,
                answer => {
                    found.done_but_refused += 1;
                    let was = answer.map_or("never sent", |_| "refused");
                    verdict.violation(format!("order {number} was {was}, and the {name} has it"));
                }
            }
        }
        found
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use Outcome::{No, Unknown, Yes};

    fn judged(there: Result<&[u64], &str>) -> Verdict {
        let (book, mut verdict) =
            (Book(RefCell::new((0..).zip([Yes, Yes, Yes, No, Unknown]).collect())), Verdict::default());
        book.judge("cache", there.map(|numbers| vec![numbers.into()]).map_err(str::to_owned), &mut verdict);
        verdict
    }

    #[test]
    fn an_order_without_an_answer_may_go_either_way() {
        assert_eq!([judged(Ok(&[0, 1, 2])).word(), judged(Ok(&[0, 1, 2, 4])).word()], ["valid"; 2]);
        assert_eq!(judged(Err("no majority")).word(), "unknown");
    }

    #[test]
    fn two_errors_do_not_cancel_out() {
        assert_eq!(
            judged(Ok(&[0, 2, 3])).violations,
            ["order 1 was confirmed, and the cache lacks it", "order 3 was refused, and the cache has it"]
        );
        assert_eq!(judged(Ok(&[0, 1, 2, 2])).violations, ["order 2 is in the cache 2 times"]);
        assert_eq!(judged(Ok(&[0, 1, 2, 9])).violations, ["order 9 was never sent, and the cache has it"]);
    }
}
