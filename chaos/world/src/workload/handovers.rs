//! Handover workload: clients keep one connection to the cache while its primary is told to hand over.
//!
//! A client's script has a transaction, one that WATCH aborts, a long pipeline and a blocking pop, and is sent in pieces. If the primary gives the
//! connection back, the client goes on at another node, as a relay does. Each command must be answered once and in order,
//! and each element must be in its list once.

use super::*;
use plait_replica::cache::{Door, Pipeline, RESUME};
use plait_replica::{Reply, Request};
use plait_wire::resp::Answer;
use std::collections::{BTreeMap, VecDeque};

const DB: &str = "5";
/// Length of the pipeline. It needs several steps of the node.
const PIPELINE: usize = 150;

type Words = Vec<Vec<u8>>;

#[derive(Debug, Clone, Copy)]
enum Expected {
    Text(&'static str),
    /// The length of the list, after this element was appended.
    Length(u64),
    /// The same, as the only answer of a transaction.
    Exec(u64),
    Nil,
    Anything,
}

#[derive(Default)]
struct Connection {
    /// What the last primary has given back. The next one gets it first.
    returned: Vec<Words>,
    /// The pieces of the script that have not been sent.
    pieces: VecDeque<Vec<Words>>,
    /// The answers that are still to come.
    expected: VecDeque<Expected>,
    list: u64,
}

#[derive(Default)]
pub struct Handovers {
    connections: BTreeMap<u32, Connection>,
    /// For each list, the number of its confirmed elements.
    lists: BTreeMap<u64, usize>,
    faults: Vec<String>,
}

fn words(text: &str) -> Words {
    text.split(' ').map(|word| word.as_bytes().to_vec()).collect()
}

fn request(door: Door, commands: &[Words]) -> Request {
    let all: Vec<Vec<&[u8]>> =
        commands.iter().map(|words| words.iter().map(Vec::as_slice).collect()).collect();
    Request::Cache { door, commands: Pipeline::of_many(&all) }
}

/// The words of a command that a primary has given back.
fn command(answer: &Answer) -> Option<Words> {
    let Answer::List(items) = answer else { return None };
    items.iter().map(|item| if let Answer::Bytes(word) = item { Some(word.clone()) } else { None }).collect()
}

impl Connection {
    /// A new script, on a list of its own. It is cut into pieces at random places.
    fn new(list: u64, draws: &mut Draws) -> Connection {
        let push = |n: usize| format!("RPUSH list:{list} {n}");
        let mut script = vec![
            ("RESET".to_owned(), Expected::Text("RESET")),
            (format!("SELECT {DB}"), Expected::Text("OK")),
            ("MULTI".to_owned(), Expected::Text("OK")),
            (push(0), Expected::Text("QUEUED")),
            ("EXEC".to_owned(), Expected::Exec(0)),
            (format!("WATCH watched:{list}"), Expected::Text("OK")),
            (format!("SET watched:{list} 1"), Expected::Text("OK")),
            ("MULTI".to_owned(), Expected::Text("OK")),
            (push(0), Expected::Text("QUEUED")),
            ("EXEC".to_owned(), Expected::Nil),
            ("BLPOP nothing 0.05".to_owned(), Expected::Nil),
        ];
        if draws.chance(100) {
            script.push(("FAILOVER".to_owned(), Expected::Anything));
        }
        script.extend((1..PIPELINE).map(|n| (push(n), Expected::Length(n as u64))));
        let mut pieces = VecDeque::from([Vec::new()]);
        for (at, (text, _)) in script.iter().enumerate() {
            if (1..11).contains(&at) && draws.chance(500) {
                pieces.push_back(Vec::new());
            }
            pieces.back_mut().expect("there is one").push(words(text));
        }
        Connection {
            returned: vec![words(&format!("{RESUME} 0 0 0 0 0"))],
            pieces,
            expected: script.into_iter().map(|(_, expected)| expected).collect(),
            list,
        }
    }
}

impl Handovers {
    /// Checks the answers of one request. Returns false if the connection was given back.
    fn hear(&mut self, client: u32, bytes: &[u8]) -> bool {
        let connection = self.connections.get_mut(&client).expect("it has sent the request");
        let answers = Answer::all(bytes).expect("a node answers in RESP2");
        let is_resume = |answer: &Answer| command(answer).is_some_and(|words| words[0] == RESUME.as_bytes());
        let (answers, returned) =
            answers.split_at(answers.iter().position(is_resume).unwrap_or(answers.len()));
        connection.returned = returned.iter().filter_map(command).collect();
        for answer in answers {
            let (element, length) = match (connection.expected.pop_front(), answer) {
                (Some(Expected::Text(text)), Answer::Text(found)) if text == found => continue,
                (Some(Expected::Nil), Answer::Nil) | (Some(Expected::Anything), _) => continue,
                (Some(Expected::Length(element)), answer) => (element, answer.number()),
                (Some(Expected::Exec(element)), Answer::List(answers)) => {
                    (element, answers.first().and_then(Answer::number))
                }
                _ => (u64::MAX, None),
            };
            if length.is_some_and(|length| length as u64 == element + 1) {
                self.lists.insert(connection.list, element as usize + 1);
            } else {
                self.faults
                    .push(format!("list {}: {answer:?} is not the answer that was due", connection.list));
            }
        }
        returned.is_empty()
    }
}

impl Workload for Handovers {
    /// The client, and true until it has had an answer from this node.
    type Op = (u32, bool);

    fn tables(&self) -> Vec<TableDef> {
        Vec::new()
    }

    fn rows(&self) -> Vec<Step> {
        Vec::new()
    }

    fn next(&mut self, at: At, _judge: &Judge, draws: &mut Draws) -> Task<Self::Op> {
        self.connections.entry(at.client).or_insert_with(|| Connection::new(at.op, draws));
        Task { form: Form::Request, writes: Writes::Alone, op: (at.client, true) }
    }

    fn run(&mut self, op: &mut Self::Op, _stage: u32, _last: &[StepResult], _run: &mut Run) -> Next {
        Next::Request(request(Door::Primary, &self.connections[&op.0].returned))
    }

    fn more(&mut self, (client, is_first): &mut Self::Op, reply: &Reply) -> Option<Request> {
        let Reply::Cache(bytes) = reply else { return None };
        *is_first = false;
        if !self.hear(*client, bytes) {
            return None;
        }
        Some(request(Door::Primary, &self.connections.get_mut(client)?.pieces.pop_front()?))
    }

    fn done(&mut self, (client, is_first): Self::Op, end: &End, judge: &mut Judge) {
        let connection = &self.connections[&client];
        let goes_on = match end.outcome {
            Outcome::Yes => !connection.returned.is_empty(),
            Outcome::No => is_first,
            Outcome::Unknown => false,
        };
        if end.outcome == Outcome::Yes && !goes_on && !connection.expected.is_empty() {
            self.faults.push(format!(
                "list {}: {} commands had no answer",
                connection.list,
                connection.expected.len()
            ));
        }
        if !goes_on {
            self.connections.remove(&client);
        }
        self.faults.drain(..).for_each(|why| judge.broken("cache", why));
    }

    fn last_read(&self) -> Vec<Step> {
        Vec::new()
    }

    fn last_check(&mut self, _slot: Slot, _results: &[StepResult], _judge: &mut Judge) {}

    fn last_requests(&self) -> Vec<Request> {
        let reads = self.lists.keys().map(|list| format!("LRANGE list:{list} 0 -1"));
        let commands: Vec<Words> =
            [format!("SELECT {DB}")].into_iter().chain(reads).map(|it| words(&it)).collect();
        vec![request(Door::Replica, &commands)]
    }

    fn last_reply(&mut self, slot: Slot, _n: usize, reply: &Reply, judge: &mut Judge) {
        let Reply::Cache(bytes) = reply else { return };
        let answers = Answer::all(bytes).expect("a node answers in RESP2");
        for ((list, confirmed), answer) in self.lists.iter().zip(answers.iter().skip(1)) {
            let items = if let Answer::List(items) = answer { &items[..] } else { &[] };
            let is_in_order = items.iter().enumerate().all(|(at, item)| item.number() == Some(at as i64));
            if !is_in_order || items.len() < *confirmed {
                judge.broken(
                    "cache",
                    format!(
                        "list {list} on {slot}: {confirmed} elements were acknowledged, and it has {items:?}"
                    ),
                );
            }
        }
    }
}
