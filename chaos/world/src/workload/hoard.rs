//! Hoarding workload: clients rewrite a few values, fill the disks through one service, and remove what they have stored.
//! Each round takes another service.
//!
//! It checks the clients' part of the invariant `space`: no removal is refused for want of space, and growth is admitted
//! again after it. The many refusals also serve the invariant `outcome`: a statement never gets both a result and an error,
//! and a transaction of the cache runs whole or not at all. A row must be there if it was acknowledged, and absent if it was refused.

use super::*;
use plait_base::Bytes;
use plait_base::contents::name_of;
use plait_replica::cache::{Door, Pipeline};
use plait_replica::tree::{self, Answer, Change, Errno, Ino, Kind, Query};
use plait_replica::{Reply, Request};
use std::collections::BTreeSet;

const TABLE: &str = "hoard";
const VALUE_BYTES: usize = 2000;
/// The number of the rows and of the keys that are rewritten.
const HOT: u64 = 4;
const DELETED_MAX: usize = 30;
/// The directory `var`, and the name of the file in it.
const DIRECTORY: Ino = Ino(2);
const FILE: Bytes = Bytes::from_static(b"hoard");

const ROUND_NS: u64 = 6_000_000_000;
/// The times in a round at which the filling and the removal begin.
const FILL_NS: u64 = 2_000_000_000;
const REMOVE_NS: u64 = 4_500_000_000;
/// The files come last, because their contents stay on the disk for a minute.
const FILES_ROUND: u64 = 3;

#[derive(Default)]
pub struct Hoard {
    /// Acknowledged rows that nobody has tried to delete, rows that are certainly absent, and the others.
    there: BTreeSet<i64>,
    gone: BTreeSet<i64>,
    doubtful: BTreeSet<i64>,
    /// The time of the first refusal for want of space, and of the last growth that was acknowledged.
    first_refused_ns: Option<u64>,
    last_grown_ns: u64,
}

pub enum Op {
    RewriteRow,
    RewriteKey,
    Insert(Vec<i64>),
    SetKey,
    /// A transaction that raises two counters, and makes a large value between them.
    Transaction,
    ReadCounters,
    /// Looks the file up, and then creates it or appends to it.
    Append,
    Appended,
    Delete(Vec<i64>),
    FlushKeys,
    Unlink,
}

fn cache(commands: &[String]) -> Next {
    let commands = Pipeline::of_lines(commands.join("\n").as_bytes()).expect("they have no quotes");
    Next::Request(Request::Cache { door: Door::Primary, commands })
}

fn change(change: Change) -> Request {
    Request::Files(tree::Request::Change { change, life: None, by_kernel: false })
}

fn list(ids: &[i64], item: impl Fn(&i64) -> String) -> String {
    ids.iter().map(item).collect::<Vec<_>>().join(", ")
}

/// Returns whether an answer has two values that differ.
fn differ(lines: &[&str]) -> bool {
    let ["*2", values @ ..] = lines else { return false };
    let (first, second) = values.split_at(values.len() / 2);
    first != second
}

impl Hoard {
    fn growth(round: u64, at: At, draws: &mut Draws) -> Op {
        // Ten rows travel in pieces.
        let rows = if draws.chance(100) { 10 } else { 1 };
        match (round, draws.below(8)) {
            (_, 0) => Op::Transaction,
            (_, 1) => Op::ReadCounters,
            (FILES_ROUND, _) => Op::Append,
            (1, _) | (2, 2..=4) => Op::SetKey,
            _ => Op::Insert((0..rows).map(|row| at.op as i64 * 10 + row).collect()),
        }
    }

    fn removal(&mut self, draws: &mut Draws) -> Op {
        match draws.below(4) {
            0 => Op::FlushKeys,
            1 => Op::Unlink,
            _ => {
                let ids = std::iter::from_fn(|| self.doubtful.pop_first().or_else(|| self.there.pop_first()));
                Op::Delete(ids.take(DELETED_MAX).collect())
            }
        }
    }

    fn check_cache(op: &Op, answers: &str, judge: &mut Judge) {
        let lines: Vec<&str> = answers.lines().collect();
        match op {
            Op::Transaction if answers.contains("\n*") && answers.contains("\n-OOM") => {
                judge.broken("outcome", format!("EXEC has run only some of its commands: {lines:?}"));
            }
            Op::ReadCounters if differ(&lines) => {
                judge.broken("outcome", format!("two counters that only change together differ: {lines:?}"));
            }
            _ => {}
        }
    }
}

impl Workload for Hoard {
    type Op = Op;

    fn tables(&self) -> Vec<TableDef> {
        Vec::new()
    }

    fn rows(&self) -> Vec<Step> {
        Vec::new()
    }

    fn texts(&self) -> Vec<String> {
        let hot: Vec<i64> = (1..=HOT as i64).collect();
        vec![
            format!("CREATE TABLE IF NOT EXISTS {TABLE} (id BIGINT PRIMARY KEY, body TEXT)"),
            format!(
                "REPLACE INTO {TABLE} VALUES {}",
                list(&hot, |id| format!("(-{id}, REPEAT('x', {VALUE_BYTES}))"))
            ),
        ]
    }

    fn next(&mut self, at: At, judge: &Judge, draws: &mut Draws) -> Task<Op> {
        let op = match judge.now_ns % ROUND_NS {
            ..FILL_NS if draws.chance(500) => Op::RewriteRow,
            ..FILL_NS => Op::RewriteKey,
            FILL_NS..REMOVE_NS => Hoard::growth(judge.now_ns / ROUND_NS, at, draws),
            _ => self.removal(draws),
        };
        let form = if matches!(op, Op::RewriteRow | Op::Insert(_) | Op::Delete(_)) {
            Form::Text
        } else {
            Form::Request
        };
        let writes = if matches!(op, Op::ReadCounters) { Writes::Nothing } else { Writes::Alone };
        Task { form, writes, op }
    }

    fn run(&mut self, op: &mut Op, _stage: u32, _last: &[StepResult], run: &mut Run) -> Next {
        let value = format!("{:x<VALUE_BYTES$}", run.at.op);
        let hot = 1 + run.draws.below(HOT);
        match op {
            Op::RewriteRow => Next::Text(format!("UPDATE {TABLE} SET body = '{value}' WHERE id = -{hot}")),
            Op::Insert(ids) => Next::Text(format!(
                "INSERT INTO {TABLE} VALUES {}",
                list(ids, |id| format!("({id}, '{value}')"))
            )),
            Op::Delete(ids) if ids.is_empty() => Next::Text(format!("SELECT COUNT(*) FROM {TABLE}")),
            Op::Delete(ids) => {
                Next::Text(format!("DELETE FROM {TABLE} WHERE id IN ({})", list(ids, i64::to_string)))
            }

            Op::RewriteKey => cache(&[format!("SET hot{hot} {value}")]),
            Op::SetKey => cache(&[format!("SET key{} {value}", run.at.op)]),
            Op::Transaction => {
                let large = format!("SETRANGE large {} x", run.draws.below(60_000));
                cache(&["MULTI", "INCR first", &large, "DEL large", "INCR second", "EXEC"].map(String::from))
            }
            Op::ReadCounters => cache(&["MGET first second".to_owned()]),
            Op::FlushKeys => cache(&["FLUSHDB".to_owned()]),

            Op::Append | Op::Appended => Next::Request(Request::Files(tree::Request::Ask(Query::Lookup {
                parent: DIRECTORY,
                name: FILE,
            }))),
            Op::Unlink => Next::Request(change(Change::Unlink { parent: DIRECTORY, name: FILE })),
        }
    }

    fn more(&mut self, op: &mut Op, reply: &Reply) -> Option<Request> {
        let (Op::Append, Reply::Files(answer)) = (&op, reply) else { return None };
        *op = Op::Appended;
        match answer {
            Ok(Answer::Attr(attr)) => {
                let bytes =
                    Bytes::from(format!("{:x<VALUE_BYTES$}", format!("{}:{}", attr.ino.0, attr.size)));
                let (ino, name) = (attr.ino, name_of(&bytes));
                Some(Request::Files(tree::Request::Write {
                    ino,
                    at: None,
                    name,
                    bytes,
                    keep_mode: false,
                    life: None,
                }))
            }
            Err(Errno::NotFound) => Some(change(Change::Create {
                parent: DIRECTORY,
                name: FILE,
                kind: Kind::File,
                mode: 0o600,
                umask: 0,
                uid: 0,
                gid: 0,
                device: 0,
                target: Bytes::new(),
            })),
            _ => None,
        }
    }

    fn done(&mut self, op: Op, end: &End, judge: &mut Judge) {
        if let Some(error @ Error::After { .. }) = end.error {
            judge
                .broken("outcome", format!("transaction {} got a result, and then this: {error}", end.at.op));
        }
        let is_refused = match end.reply {
            Some(Reply::Cache(answers)) => {
                let answers = String::from_utf8_lossy(answers);
                Hoard::check_cache(&op, &answers, judge);
                answers.contains("OOM")
            }
            Some(Reply::Files(answer)) => *answer == Err(Errno::NoSpace),
            _ => end.error.is_some_and(|error| error.code().0 == plait_sql::memory::FULL),
        };

        match (&op, is_refused) {
            (Op::Delete(_) | Op::FlushKeys | Op::Unlink | Op::ReadCounters, true) => {
                judge.broken("space", format!("transaction {} adds nothing, and was refused", end.at.op));
            }
            (Op::Insert(_), true) => _ = self.first_refused_ns.get_or_insert(judge.now_ns),
            (_, true) => {}
            (_, false) => defect(end, judge),
        }

        match (op, end.outcome) {
            (Op::Insert(ids), Outcome::Yes) => {
                self.there.extend(ids);
                self.last_grown_ns = judge.now_ns;
            }
            (Op::Insert(ids), Outcome::No) => self.gone.extend(ids),
            (Op::Delete(_), Outcome::Yes) => {}
            (Op::Insert(ids) | Op::Delete(ids), _) => self.doubtful.extend(ids),
            _ => {}
        }
    }

    fn last_read(&self) -> Vec<Step> {
        vec![scan(TABLE, &[], &[], false)]
    }

    fn last_check(&mut self, slot: Slot, results: &[StepResult], judge: &mut Judge) {
        let found: BTreeSet<i64> = column(results, 0, 0).into_iter().collect();
        if let Some(id) = self.there.difference(&found).chain(self.gone.intersection(&found)).next() {
            judge.broken("ledger", format!("on {slot}, row {id} of {TABLE} is not as its last answer said"));
        }
    }

    fn judged(&mut self, judge: &mut Judge) {
        // The rounds 0 and 2 insert rows, and everything is removed twice between them.
        if judge.bounds_space && self.first_refused_ns.is_some() && self.last_grown_ns < ROUND_NS {
            judge.broken("space", "no row was admitted again after all data had been removed".to_owned());
        }
    }
}
