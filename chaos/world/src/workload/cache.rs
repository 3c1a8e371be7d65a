//! Cache workload: clients append numbers to lists in the cache, and read the lists on every node.
//!
//! Each element is written once, so a list shows the exact order of all writes. If a database confirms writes
//! after their commit, all answers must agree on that order, a list must never become shorter, and
//! transactions must be atomic. An `async` database may lose confirmed elements, within the limits of the
//! `loss` invariant. A failed script has no effect, and an expired key never comes back.
//! Now and then a command takes long, so that the node goes on without its cache for a while.

use super::lists::List;
use super::*;
use plait_replica::cache::{Door, Pipeline};
use plait_replica::{Reply, Request};
use plait_wire::resp::Answer;
use std::collections::{BTreeMap, BTreeSet};

/// Index of the `async` database, which confirms writes without waiting for their commit.
const ASYNC_DB: usize = 1;
/// A database whose keys all expire soon. Each key must be gone after `SHORT_NS_MAX`.
const SHORT_DB: usize = 3;
const SHORT_NS_MAX: u64 = 1_000_000_000;
/// Durations of long commands, in seconds. The longer ones outlast a lease and an election.
const LONG_SECONDS: [&str; 4] = ["0.01", "0.1", "0.4", "0.7"];

pub struct Cache {
    plan: LoadPlan,
    lists: Vec<List>,
    /// The newest expiring key that a read found to be gone.
    expired: Option<u64>,
    /// Elements of the `async` lists at the end of the run, on the first node that was read.
    last: Vec<Option<Vec<u64>>>,
    /// Maps each expiring key to the time when its write was answered.
    short: BTreeMap<u64, u64>,
    /// Elements that a transaction appended to two lists. Maps each element to the key of the first list.
    both: BTreeMap<u64, usize>,
}

pub struct Op {
    kind: Kind,
    key: usize,
    /// Minimum lengths that the answer must show for the list `key` and for the list after it.
    floors: [usize; 2],
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    Append,
    /// Appends to the chosen list and to the list after it, in one transaction.
    AppendBoth,
    AppendAsync,
    /// Sets a key and then its time of expiry.
    SetShort,
    /// Asks whether an expiring key exists. If the key was found missing before, it must still be missing.
    ReadShort {
        door: Door,
        key: u64,
        expired: bool,
    },
    /// Runs a script that appends to the list and then fails.
    FailingScript,
    /// Runs a long command at the primary or at a replica.
    Long {
        door: Door,
        seconds: &'static str,
    },
    /// Reads both lists in a transaction, at the primary or at a replica.
    Read(Door),
}

impl Cache {
    pub fn new(plan: LoadPlan) -> Cache {
        let n = plan.keys.max(2) as usize;
        let lists = (0..n).map(|_| List::default()).collect();
        Cache {
            plan,
            lists,
            expired: None,
            last: vec![None; n],
            short: BTreeMap::new(),
            both: BTreeMap::new(),
        }
    }

    fn next_key(&self, key: usize) -> usize {
        (key + 1) % self.lists.len()
    }

    /// Builds a request that runs `commands` between `MULTI` and `EXEC` in database `db`.
    fn request(door: Door, db: usize, commands: &[&[&str]]) -> Request {
        let db = db.to_string();
        let select = ["SELECT", &db];
        let begin = [&select[..], &["MULTI"]].into_iter();
        let all = begin.chain(commands.iter().copied()).chain([&["EXEC"][..]]);
        let all: Vec<Vec<&[u8]>> =
            all.map(|words| words.iter().map(|word| word.as_bytes()).collect()).collect();
        Request::Cache { door, commands: Pipeline::of_many(&all) }
    }

    fn read(&self, door: Door, db: usize, keys: [usize; 2]) -> Request {
        let [a, b] = keys.map(|key| format!("list:{key}"));
        Cache::request(door, db, &[&["LRANGE", &a, "0", "-1"], &["LRANGE", &b, "0", "-1"]])
    }

    fn broken(&self, key: usize, slot: Slot, why: &str, judge: &mut Judge) {
        judge.broken("cache", format!("list {key} on {slot}: {why}"));
    }
}

/// Extracts a transaction's results from the answer to `EXEC`, which is the last answer of the request.
fn of_exec(bytes: &[u8]) -> Vec<Answer> {
    match Answer::all(bytes).expect("a node answers in RESP2").pop() {
        Some(Answer::List(answers)) => answers,
        _ => Vec::new(),
    }
}

fn numbers(answer: &Answer) -> Option<Vec<u64>> {
    let Answer::List(list) = answer else { return None };
    list.iter().map(|item| item.number().map(|n| n as u64)).collect()
}

impl Workload for Cache {
    type Op = Op;

    fn tables(&self) -> Vec<TableDef> {
        Vec::new()
    }

    fn rows(&self) -> Vec<Step> {
        Vec::new()
    }

    fn next(&mut self, _at: At, judge: &Judge, draws: &mut Draws) -> Task<Op> {
        let key = draws.below(self.lists.len() as u64) as usize;
        let door = *draws.pick(&[Door::Primary, Door::Replica]);
        let kind = match draws.chance(self.plan.read_per_mille) {
            true => match self.short.keys().next_back().filter(|_| draws.chance(300)) {
                Some(key) => Kind::ReadShort { door, key: *key, expired: self.expired == Some(*key) },
                None => Kind::Read(door),
            },
            false if draws.chance(20) => Kind::FailingScript,
            false if draws.chance(10) && !judge.bounds_waits => {
                Kind::Long { door, seconds: draws.pick::<&str>(&LONG_SECONDS) }
            }
            false => *draws.pick(&[
                Kind::Append,
                Kind::Append,
                Kind::AppendBoth,
                Kind::AppendAsync,
                Kind::SetShort,
            ]),
        };
        let writes = if matches!(kind, Kind::Read(_) | Kind::ReadShort { .. } | Kind::Long { .. }) {
            Writes::Nothing
        } else {
            Writes::Alone
        };
        Task { form: Form::Request, writes, op: Op { kind, key, floors: [0; 2] } }
    }

    fn begun(&mut self, op: &mut Op, _judge: &Judge) {
        op.floors = [op.key, self.next_key(op.key)].map(|key| self.lists[key].floor);
    }

    fn run(&mut self, op: &mut Op, _stage: u32, _last: &[StepResult], run: &mut Run) -> Next {
        let (element, next) = (run.at.op.to_string(), self.next_key(op.key));
        let [a, b] = [op.key, next].map(|key| format!("list:{key}"));
        let append = [&["RPUSH", &a, &element][..], &["RPUSH", &b, &element]];
        Next::Request(match op.kind {
            Kind::Append => Cache::request(Door::Primary, 0, &append[..1]),
            Kind::AppendBoth => {
                self.both.insert(run.at.op, op.key);
                Cache::request(Door::Primary, 0, &append)
            }
            Kind::AppendAsync => Cache::request(Door::Primary, ASYNC_DB, &append[..1]),
            Kind::SetShort => {
                let commands = [&["SET", &element, "1"][..], &["PEXPIRE", &element, "200"]];
                Cache::request(Door::Primary, SHORT_DB, &commands)
            }
            Kind::ReadShort { door, key, .. } => {
                Cache::request(door, SHORT_DB, &[&["EXISTS", &key.to_string()]])
            }
            Kind::FailingScript => {
                self.lists[op.key].refused.insert(run.at.op);
                let script = "redis.call('RPUSH', KEYS[1], ARGV[1]) error('it fails')";
                Cache::request(Door::Primary, 0, &[&["EVAL", script, "1", &a, &element]])
            }
            // With `CacheMode::Checked`, the step of this command ends late.
            Kind::Long { door, seconds } => Cache::request(door, 0, &[&["DEBUG", "SLEEP", seconds]]),
            Kind::Read(door) => self.read(door, 0, [op.key, next]),
        })
    }

    fn done(&mut self, op: Op, end: &End, judge: &mut Judge) {
        let keys = [op.key, self.next_key(op.key)];
        let (slot, element) = (end.at.slot, end.at.op);
        let answers = match (end.reply, end.outcome) {
            (Some(Reply::Cache(bytes)), _) => of_exec(bytes),
            (_, Outcome::No) if op.kind == Kind::Append || op.kind == Kind::AppendBoth => {
                for key in keys {
                    self.lists[key].refused.insert(element);
                }
                return;
            }
            (_, Outcome::Unknown) if op.kind == Kind::AppendAsync => {
                return judge.losses.written(slot, element, None);
            }
            _ => return,
        };
        match op.kind {
            Kind::AppendAsync => return judge.losses.written(slot, element, Some(judge.now_ns)),
            Kind::SetShort => return self.short.extend([(element, judge.now_ns)]),
            Kind::ReadShort { key, .. } if answers == [Answer::Integer(0)] => {
                return self.expired = Some(key);
            }
            Kind::ReadShort { key, expired: true, .. } => {
                return judge.broken("cache", format!("{slot} has the key {key} after it was found expired"));
            }
            Kind::ReadShort { .. } | Kind::FailingScript | Kind::Long { .. } => return,
            Kind::Append | Kind::AppendBoth | Kind::Read(_) => {}
        }
        for ((key, floor), answer) in keys.into_iter().zip(op.floors).zip(&answers) {
            let list = &mut self.lists[key];
            let found = match (op.kind, answer) {
                (Kind::Read(_), answer) => match numbers(answer) {
                    Some(found) => list.read(floor, &found),
                    None => Err(format!("it was read as {answer:?}")),
                },
                (_, Answer::Integer(length @ 1..)) if *length as usize > floor => {
                    list.floor = list.floor.max(*length as usize);
                    list.place(*length as usize - 1, element)
                }
                (_, answer) => Err(format!("an addition to {floor} elements was answered {answer:?}")),
            };
            if let Err(why) = found {
                self.broken(key, slot, &why, judge);
            }
        }
        if answers.is_empty() {
            self.broken(op.key, slot, "a transaction had no answer", judge);
        }
    }

    fn last_read(&self) -> Vec<Step> {
        Vec::new()
    }

    fn last_check(&mut self, _slot: Slot, _results: &[StepResult], _judge: &mut Judge) {}

    /// Reads each list in both databases from the node's local replica.
    fn last_requests(&self) -> Vec<Request> {
        let all = (0..self.lists.len()).flat_map(|key| [(0, key), (ASYNC_DB, key)]);
        let lists = all.map(|(db, key)| self.read(Door::Replica, db, [key, self.next_key(key)]));
        lists.chain([Cache::request(Door::Replica, SHORT_DB, &[&["KEYS", "*"]])]).collect()
    }

    fn last_reply(&mut self, slot: Slot, n: usize, reply: &Reply, judge: &mut Judge) {
        let Reply::Cache(bytes) = reply else { return };
        let (key, is_async) = (n / 2, n % 2 == 1);
        let answers: Option<Vec<Vec<u64>>> = of_exec(bytes).iter().map(numbers).collect();
        if key == self.lists.len() {
            let long_ago =
                |key: &&u64| self.short.get(key).is_some_and(|at| at + SHORT_NS_MAX < judge.now_ns);
            if let Some(key) = answers.iter().flatten().flatten().find(long_ago) {
                judge.broken("cache", format!("{slot} still has the key {key}, which has expired"));
            }
            return;
        }
        let Some([found, next]) = answers.and_then(|answers| <[Vec<u64>; 2]>::try_from(answers).ok()) else {
            return self.broken(key, slot, "the last read had no answer", judge);
        };
        if is_async {
            match &self.last[key] {
                None => self.last[key] = Some(found),
                Some(other) if *other == found => {}
                Some(_) => self.broken(key, slot, "it differs from another node's at the end", judge),
            }
            return;
        }
        let floor = self.lists[key].floor;
        if let Err(why) = self.lists[key].read(floor, &found) {
            self.broken(key, slot, &why, judge);
        }
        let both = |list: &[u64]| -> BTreeSet<u64> {
            list.iter().copied().filter(|element| self.both.get(element) == Some(&key)).collect()
        };
        if let Some(element) = both(&found).symmetric_difference(&both(&next)).next() {
            self.broken(key, slot, &format!("half of the transaction {element} is missing"), judge);
        }
    }

    fn judged(&mut self, judge: &mut Judge) {
        if let Err(why) = judge.losses.check(&self.last.iter().flatten().flatten().copied().collect()) {
            judge.broken("loss", why);
        }
    }
}
