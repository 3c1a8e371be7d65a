//! A person's own requests: SQL sessions that stay open, the prompt of the cache, and single commands for both.

use crate::SECOND;
use crate::clients::{Connection, DATABASE};
use crate::command::wrong;
use crate::stage::Hand;
use plait_base::{Outcome, Slot};
use plait_load::Service;
use plait_replica::cache::Pipeline;
use plait_sql::StepResult;
use plait_wire::mysql::split;
use plait_wire::resp;
use plait_words::answer::{Answer, CELL_CHARS_MAX, ROWS_MAX, SESSIONS_MAX};
use plait_words::fail::{Code, Fail, Res};
use plait_words::writes::{ONE_WRITE, PATH_TABLE};
use plait_world::workload::recorded::got;
use serde_json::{Value, json};
use std::collections::BTreeMap;

const STATEMENTS_MAX: usize = 200;
/// How long a session waits for a reply. A statement may be waiting for a lock.
const REPLY_NS_MAX: u64 = 60 * SECOND;
/// The seat of the cache's prompt.
const PROMPT: &str = "of the cache";

/// The open sessions by name, each with the node that was asked for. One that is in use has `None`.
pub type Seats = BTreeMap<String, Option<(Slot, Connection)>>;

/// Does some work in the session `name`, or in one of its own.
async fn seated<T>(
    hand: &Hand,
    name: Option<&str>,
    service: Service,
    slot: Slot,
    work: impl AsyncFnOnce(Connection) -> T,
) -> Res<T> {
    let mut kept = None;
    if let Some(name) = name {
        let seats = &mut hand.stage().seats;
        if seats.len() >= SESSIONS_MAX && !seats.contains_key(name) {
            return Err(Fail::usage(
                format!("session {name} is not opened"),
                format!("at most {SESSIONS_MAX} are open"),
            )
            .next("use a session that is open"));
        }
        let busy = || {
            Fail::usage(format!("session {name} is busy"), "its last request still waits")
                .next("let the time go on")
        };
        kept = seats.insert(name.to_owned(), None).map(|seat| seat.ok_or_else(busy)).transpose()?;
    }
    let is_usable = |(via, connection): &(Slot, Connection)| {
        let stage = hand.look();
        let is_primary =
            stage.world.node(*via).and_then(|node| node.cache_primary()) == Some(connection.slot);
        connection.is_open(&stage) && (service == Service::Sql || is_primary)
    };
    kept.take_if(|(via, _)| *via != slot).iter().for_each(|(_, connection)| connection.close(hand));
    let opened = match kept {
        None => Connection::open(hand, service, Some(slot)).await,
        Some(seat) if is_usable(&seat) => Ok(seat.1),
        // A COMMIT in a new session would seem to confirm the lost transaction.
        Some((_, connection)) => {
            connection.close(hand);
            Err(Fail::state(
                format!("the connection to {slot} was lost"),
                "an open transaction is rolled back",
            )
            .next("run it again"))
        }
    };
    let mut connection = opened.inspect_err(|_| hand.stage().seats.retain(|own, _| Some(&**own) != name))?;
    connection.patience_ns = REPLY_NS_MAX;
    let result = work(connection).await;
    match name {
        Some(name) => drop(hand.stage().seats.insert(name.to_owned(), Some((slot, connection)))),
        None => connection.close(hand),
    }
    Ok(result)
}

fn clipped(text: &str) -> String {
    text.chars().take(CELL_CHARS_MAX).collect()
}

async fn ask(hand: &Hand, connection: Connection, statement: &str) -> Answer {
    let (began_ns, reply) = (hand.now(), connection.sql(hand, statement).await);
    let took_ms = (hand.now() - began_ns) as f64 / 1e6;
    let mut answer = Answer { statement: statement.to_owned(), outcome: "yes", took_ms, ..Answer::default() };
    let word = |is_unknown: bool| if is_unknown { "unknown" } else { "no" };
    match reply {
        Ok(Ok(reply)) if reply.wants_file.is_some() => {
            (answer.outcome, answer.error) = (
                "no",
                Some("LOAD DATA needs a file of yours, which the playground can't read; use INSERT".into()),
            );
        }
        Ok(Ok(reply)) => {
            if let Some(StepResult::Rows(rows)) = reply.results.last() {
                answer.columns = rows.columns.iter().map(|head| head.name.to_string()).collect();
            }
            let got = got(reply.results.last());
            let cells =
                |row: &Vec<Option<String>>| row.iter().map(|cell| cell.as_deref().map(clipped)).collect();
            answer.rows = got.rows.iter().take(ROWS_MAX).map(cells).collect();
            answer.rows_left_out = got.rows.len() - answer.rows.len();
            (answer.affected, answer.seqno) = (got.affected, reply.seqno.unwrap_or_default().0);
        }
        Ok(Err(error)) => {
            answer.outcome = word(error.outcome() == Outcome::Unknown);
            (answer.code, answer.error) = (Some(error.code().0.into()), Some(error.mysql_text(DATABASE)));
        }
        Err(fail) => (answer.outcome, answer.error) = (word(fail.code == Code::Unknown), Some(fail.why)),
    }
    answer
}

/// Runs statements until one fails.
pub async fn sql(hand: &Hand, session: Option<&str>, slot: Slot, text: &str) -> Res<Vec<Answer>> {
    let refuse = |why: String| Fail::usage("no statement is run", why);
    let statements =
        split::all(text.as_bytes()).map_err(|error| refuse(error.to_string()).next("correct that line"))?;
    if statements.len() > STATEMENTS_MAX {
        return Err(
            refuse(format!("the playground takes at most {STATEMENTS_MAX} at once")).next("send fewer")
        );
    }
    let work = async |connection| {
        let mut answers: Vec<Answer> = Vec::new();
        for statement in statements {
            answers.push(ask(hand, connection, String::from_utf8_lossy(&statement.bytes).trim()).await);
            if answers.last().is_some_and(|answer| answer.error.is_some()) {
                break;
            }
        }
        answers
    };
    seated(hand, session, Service::Sql, slot, work).await
}

/// The command `sql`.
pub async fn script(hand: &Hand, slot: Option<Slot>, text: &str) -> Res<Value> {
    let slot = slot.or_else(|| hand.look().leader()).unwrap_or(Slot::ALL[0]);
    let answers = sql(hand, None, slot, text).await?;
    let last = answers.last().cloned().unwrap_or_default();
    let exit = last
        .error
        .as_ref()
        .map(|_| if last.outcome == "unknown" { Code::Unknown } else { Code::Invalid } as u8);
    Ok(json!({ "done": last.error.unwrap_or_default(), "exit": exit, "results": answers }))
}

/// Makes the table for [`one_write`] beforehand, so that such a write is one entry.
pub async fn set_up(hand: &Hand) {
    let _ = sql(hand, None, Slot::ALL[0], PATH_TABLE).await;
}

pub async fn one_write(hand: &Hand, slot: Slot) -> Res<Value> {
    let mut last = sql(hand, None, slot, ONE_WRITE).await?.pop().unwrap_or_default();
    if last.code == Some(1146) {
        last = sql(hand, None, slot, &format!("{PATH_TABLE}; {ONE_WRITE}")).await?.pop().unwrap_or_default();
    }
    if let Some(why) = last.error {
        return Err(Fail::state(format!("{slot} has not acknowledged the write"), why)
            .next("choose a node that serves"));
    }
    let stage = hand.look();
    let write = plait_words::writes::one(&stage.watch.trails(&stage.world, usize::MAX), last.seqno);
    Ok(
        json!({ "done": format!("{slot} has acknowledged the write with seqno {} after {:.1} ms", last.seqno, last.took_ms), "write": write }),
    )
}

fn value(answer: &resp::Answer) -> Value {
    match answer {
        resp::Answer::Text(text) | resp::Answer::Error(text) => clipped(text).into(),
        resp::Answer::Integer(n) => (*n).into(),
        resp::Answer::Bytes(bytes) if bytes.len() > 10 * CELL_CHARS_MAX => {
            format!("{}…", clipped(&String::from_utf8_lossy(bytes))).into()
        }
        resp::Answer::Bytes(bytes) => String::from_utf8_lossy(bytes).into(),
        resp::Answer::Nil => Value::Null,
        resp::Answer::List(list) => {
            list.iter().take(ROWS_MAX).map(value).chain((list.len() > ROWS_MAX).then(|| "…".into())).collect()
        }
    }
}

async fn ask_cache(hand: &Hand, name: Option<&str>, via: Slot, commands: Pipeline) -> Res<Value> {
    let mut all = commands.clone();
    while let Some(args) = all.take_next() {
        let name = String::from_utf8_lossy(args.get(0).unwrap_or_default()).to_uppercase();
        if name.ends_with("SUBSCRIBE") || name == "MONITOR" {
            return Err(wrong(format!("{name} goes on answering, and a command here gets one answer")));
        }
    }
    match seated(hand, name, Service::Cache, via, async |connection| connection.cache(hand, commands).await)
        .await??
    {
        resp::Answer::Error(why) => Err(Fail::new(Code::Invalid, "the cache refuses", why)),
        answer => {
            let answer = value(&answer);
            let done = if answer.is_null() {
                "(nil)".to_owned()
            } else {
                answer.as_str().map_or_else(|| answer.to_string(), str::to_owned)
            };
            Ok(json!({ "done": done, "answer": answer }))
        }
    }
}

/// A line as one types it into `redis-cli`.
pub async fn prompt(hand: &Hand, via: Slot, line: &str) -> Res<Value> {
    let commands = Pipeline::of_lines(line.as_bytes()).filter(|commands| commands.left() > 0);
    ask_cache(
        hand,
        Some(PROMPT),
        via,
        commands.ok_or_else(|| wrong("it is empty, or a quote is not closed"))?,
    )
    .await
}

/// The command `cache`.
pub async fn cache(hand: &Hand, via: Option<Slot>, database: u64, words: &[String]) -> Res<Value> {
    if words.is_empty() {
        return Err(wrong("it lacks a command of the cache"));
    }
    let (via, database) =
        (via.or_else(|| hand.look().leader()).unwrap_or(Slot::ALL[0]), database.to_string());
    let all: [Vec<&[u8]>; 2] =
        [vec![b"SELECT", database.as_bytes()], words.iter().map(String::as_bytes).collect()];
    ask_cache(hand, None, via, Pipeline::of_many(&all)).await
}
