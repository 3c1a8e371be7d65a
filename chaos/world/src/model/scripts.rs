//! The workload `sql-scripts`: the scripts of SQL's unit tests, each on one connection and in a database of its own.
//!
//! Their recorded answers take the place of a model. They bring all kinds of definitions, keys and stored programs into the
//! log, the checkpoints and the snapshots. A script ends early at a fault, or where it needs a second session or database.

use super::{Causes, Commit, Model, RequestId};
use plait_base::{Draws, Slot, Term};
use plait_replica::reference::{Reference, RoomVerdict};
use plait_replica::{Reply, Request};
use plait_sql::{Client, Error, StepResult, Value};
use plait_store::Verdict;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

macro_rules! scripts {
    ($($name:literal),*) => { &[$(include_str!(concat!("../../../../node/sql/scripts/", $name))),*] };
}

/// The scripts about writes and definitions whose answers depend neither on the clock nor on other databases.
const SCRIPTS: &[&str] = scripts!(
    "altered",
    "checks",
    "chosen",
    "columns",
    "conversions",
    "definitions",
    "deletes",
    "foreign",
    "generated",
    "indexes",
    "inserts",
    "instant",
    "keys",
    "members",
    "numbering",
    "prefixes",
    "prepared",
    "renames",
    "routines",
    "savepoints",
    "searches",
    "several",
    "temporary",
    "triggers",
    "unsigned",
    "updates",
    "views"
);

/// The database in which the answers were recorded.
const RECORDED_DATABASE: &str = "shop";

struct Exchange {
    request: plait_sql::Request,
    /// The lines of [`summary`]; `None` if any success will do.
    expected: Option<Vec<String>>,
}

#[derive(Default)]
pub struct Scripts {
    exchanges: BTreeMap<u64, VecDeque<Exchange>>,
    /// The requests that the log has refused, because other scripts have moved the horizon past their snapshots.
    too_old: BTreeSet<RequestId>,
}

fn database(connection: u64) -> String {
    format!("script{connection}")
}

fn sql(text: String) -> plait_sql::Request {
    plait_sql::Request::Sql { text, multi: false }
}

/// Reads the statements of a script's first session, until it needs another session or database.
fn parse(script: &str, database: &str) -> Vec<Exchange> {
    let mut exchanges: Vec<Exchange> = Vec::new();
    let mut first_session = None;

    for line in script.lines() {
        if let Some((session, text)) =
            line.split_once("> ").filter(|it| it.0.bytes().all(|b| b.is_ascii_lowercase()))
        {
            if *first_session.get_or_insert(session) != session || text.starts_with("CREATE DATABASE") {
                break;
            }

            let describes_node =
                ["FROM information_schema", "TABLE STATUS"].iter().any(|it| text.contains(it));
            exchanges.push(Exchange {
                request: sql(text.replace(RECORDED_DATABASE, database)),
                expected: (!describes_node).then(Vec::new),
            });
        } else if let Some(expected) = exchanges.last_mut().and_then(|it| it.expected.as_mut()) {
            match line.split(' ').collect::<Vec<_>>()[..] {
                ["=", ..] => expected.push(line.to_owned()),
                [word @ ("ok" | "error"), number, ..] => expected.push(format!("{word} {number}")),
                _ => {}
            }
        }
    }
    exchanges
}

fn cell(value: &Value) -> String {
    match value {
        Value::Text(text) => text.replace('\n', "\\n"),
        Value::Bytes(bytes) => bytes.iter().fold("0x".to_owned(), |out, byte| out + &format!("{byte:02x}")),
        other => other.to_string(),
    }
}

/// The rows, the counts of affected rows and the error's number, as a script has them.
fn summary(reply: &Result<plait_sql::Reply, Error>, database: &str) -> Vec<String> {
    let results = match reply {
        Ok(plait_sql::Reply { results, .. }) | Err(Error::After { done: results, .. }) => &results[..],
        Err(_) => &[],
    };
    let line = |row: &Vec<Value>| {
        let cells: Vec<String> = row.iter().map(cell).collect();
        format!("= {}", cells.join(" | ").replace(database, RECORDED_DATABASE))
    };

    let mut lines = Vec::new();
    for result in results {
        match result {
            StepResult::Rows(found) => lines.extend(found.rows.values().iter().map(line)),
            StepResult::Done(done) => lines.push(format!("ok affected={}", done.affected)),
        }
    }
    lines.extend(reply.as_ref().err().map(|error| format!("error {}", error.code().0)));
    lines
}

fn has_drawn_id(reply: &plait_sql::Reply) -> bool {
    reply.results.iter().any(|result| matches!(result, StepResult::Done(done) if done.insert_id != 0))
}

fn draw(id: RequestId, draws: &mut Draws) -> VecDeque<Exchange> {
    // The recorded ids are those of n1.
    let fits = |script: &&str| id.slot == Slot::ALL[0] || !script.contains("AUTO_INCREMENT");
    let scripts: Vec<&str> = SCRIPTS.iter().copied().filter(fits).collect();

    let name = database(id.connection);
    let unchecked = |request| Exchange { request, expected: None };
    let client = Client {
        user: "plait".into(),
        host: "127.0.0.1".into(),
        database: Some(name.clone()),
        ..Client::default()
    };
    let attach = || unchecked(plait_sql::Request::Attach(Box::new(client.clone())));

    let mut exchanges = VecDeque::from([unchecked(sql(format!("CREATE DATABASE {name}"))), attach()]);
    exchanges.extend(parse(draws.pick::<&str>(&scripts), &name));
    exchanges.extend([attach(), unchecked(sql(format!("DROP DATABASE {name}")))]);
    exchanges
}

impl Model for Scripts {
    fn request(&mut self, id: RequestId, draws: &mut Draws) -> Option<Request> {
        let exchanges = self.exchanges.entry(id.connection).or_insert_with(|| draw(id, draws));
        Some(Request::Store(exchanges.front()?.request.clone()))
    }

    fn arrived(&mut self, _id: RequestId) {}

    fn answered(&mut self, id: RequestId, reply: &Reply, causes: Causes) -> Result<(), String> {
        let exchanges = self.exchanges.get_mut(&id.connection).expect("the connection is open");
        let Exchange { request, expected } = exchanges.pop_front().expect("it was sent");

        let reply = reply.clone().into_sql();
        let found = summary(&reply, &database(id.connection));
        let is_excused = |error: &Error| match error.code().0 {
            // CREATE TABLE … SELECT can lose the lock on its new table.
            1047 | 1180 | 1205 | 1317 => causes.outage,
            1105 => causes.outage || self.too_old.contains(&id),
            1114 => causes.low_disk,
            1213 => self.too_old.contains(&id),
            _ => false,
        };
        match &reply {
            // The node has run it again with new ids, so the recorded ones no longer hold.
            Ok(reply) if self.too_old.contains(&id) && has_drawn_id(reply) => exchanges.clear(),
            _ if expected.as_ref().map_or(reply.is_ok(), |lines| *lines == found) => {}
            Err(error) if is_excused(error) => exchanges.clear(),
            _ => return Err(format!("{request:?} gives {found:?}, and not {expected:?}")),
        }
        Ok(())
    }

    fn closed(&mut self, connection: u64) {
        self.exchanges.remove(&connection);
    }

    fn committed(&mut self, _term: Term, commits: &[Commit], _reference: &Reference) -> Result<(), String> {
        for commit in commits {
            if let RoomVerdict::Store(Verdict::Refused(Error::TooOld { .. })) = commit.op.verdict {
                self.too_old.extend(commit.request);
            }
        }
        Ok(())
    }
}
