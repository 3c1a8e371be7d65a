//! Sends a scenario's step through a simulated connection, and turns the replies into its answer.

use super::cluster;
use crate::clients::{Connection, DATABASE};
use crate::files;
use crate::stage::{Hand, Stage};
use plait_base::{Outcome, Slot};
use plait_replica::Request;
use plait_replica::cache::Pipeline;
use plait_scenario::{Answer, Call, FileCall, Like, Service, Variables};
use plait_sql::{Access, Client, ColumnHead, DeadlockWait, Error, Form, Remark, Rest, StepResult, Value};
use plait_words::fail::{Code, Fail, Res};
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;

/// After so many pauses on one connection, its procedures run to their ends.
const PAUSES_MAX: usize = 50;

/// The state that all links of a run share.
pub struct Shared {
    like: Like,
    /// The name of each SQL connection's session, by its `CONNECTION_ID()`.
    pub names: RefCell<BTreeMap<i64, String>>,
    pub traces: RefCell<Vec<StepTrace>>,
}

impl Shared {
    pub fn new(like: Like) -> Shared {
        Shared { like, names: RefCell::default(), traces: RefCell::default() }
    }
}

/// The remarks of a node on one step of SQL, or on the part of it between two pauses.
#[derive(Debug, Clone)]
pub struct StepTrace {
    pub session: String,
    pub text: String,
    pub remarks: Vec<Remark>,
    /// True if a transaction is open after it.
    pub leaves_open: bool,
    /// True if its procedure has not paused any more, because it has too many statements.
    pub lacks_pauses: bool,
}

/// A step whose procedure has paused.
struct Paused {
    text: String,
    /// Its results so far.
    answer: Answer,
}

/// All that some steps of SQL have used.
#[derive(Debug, Default)]
pub struct Footprint {
    pub accesses: Vec<Access>,
    pub has_committed: bool,
}

/// The client's end of a connection, which the driver shares with the task of a step.
pub struct Link {
    pub session: String,
    pub service: Service,
    node: Slot,
    /// The process that the node had when the connection was made.
    life: Option<u32>,
    client: Cell<Option<Box<Client>>>,
    pub connection: Cell<Option<Connection>>,
    pub is_closed: Cell<bool>,
    pub has_sent: Cell<bool>,
    pub is_in_transaction: Cell<bool>,
    pub has_committed: Cell<bool>,
    /// The commands that have given a connection to the cache its login, its database and its open transaction.
    context: RefCell<Vec<Vec<Vec<u8>>>>,
    pub answer: RefCell<Option<Answer>>,
    pub variables: RefCell<Variables>,
    pub footprint: RefCell<Footprint>,
    /// So many of the session's accesses have gone into a footprint.
    accesses_seen: Cell<usize>,
    remarks_seen: Cell<usize>,
    paused: RefCell<Option<Paused>>,
    pauses: Cell<usize>,
    shared: Rc<Shared>,
}

fn cell((value, head): (&Value, &ColumnHead)) -> Option<Vec<u8>> {
    if let Form::Bit(bits) = head.form
        && let Ok(number) = value.to_string().parse::<u64>()
    {
        return Some(number.to_be_bytes()[8 - usize::from(bits.div_ceil(8))..].to_vec());
    }
    value_bytes(value)
}

fn value_bytes(value: &Value) -> Option<Vec<u8>> {
    match value {
        Value::Null => None,
        Value::Bytes(bytes) => Some(bytes.to_vec()),
        other => Some(other.to_string().into_bytes()),
    }
}

fn sql_result(result: &StepResult) -> Answer {
    match result {
        StepResult::Done(done) => Answer::Done(done.affected),
        StepResult::Rows(rows) => {
            let cells = |row: &Vec<Value>| row.iter().zip(rows.columns.iter()).map(cell).collect();
            Answer::rows(rows.rows.values().iter().map(cells).collect())
        }
    }
}

async fn ask_cache(hand: &Hand, connection: Connection, words: &[Vec<u8>]) -> Res<Answer> {
    let command: Vec<&[u8]> = words.iter().map(Vec::as_slice).collect();
    Ok(Answer::of_cache(words, connection.cache(hand, Pipeline::of_many(&[command])).await?))
}

fn is_among(words: &[Vec<u8>], names: &[&str]) -> bool {
    names.iter().any(|name| words[0].eq_ignore_ascii_case(name.as_bytes()))
}

impl Link {
    pub fn new(
        hand: &Hand,
        session: &str,
        service: Service,
        node: Slot,
        client: Option<Box<Client>>,
        shared: Rc<Shared>,
    ) -> Link {
        Link {
            session: session.to_owned(),
            service,
            node,
            life: hand.look().world.life(node),
            client: Cell::new(client),
            connection: Cell::default(),
            is_closed: Cell::default(),
            has_sent: Cell::default(),
            is_in_transaction: Cell::default(),
            has_committed: Cell::default(),
            context: RefCell::default(),
            answer: RefCell::default(),
            variables: RefCell::default(),
            footprint: RefCell::default(),
            accesses_seen: Cell::default(),
            remarks_seen: Cell::default(),
            paused: RefCell::default(),
            pauses: Cell::default(),
            shared,
        }
    }

    /// A node ends its connections to the cache when it no longer has the same primary.
    pub fn is_open(&self, stage: &Stage) -> bool {
        let Some(connection) = self.connection.get() else { return false };
        let primary = stage.world.node(self.node).and_then(|node| node.cache_primary());

        connection.is_open(stage)
            && stage.world.life(self.node) == self.life
            && (self.service != Service::Cache || primary == Some(connection.slot))
    }

    pub fn has_answer(&self) -> bool {
        self.answer.borrow().is_some()
    }

    /// The error is the step's answer. A node that is cut off refuses the login, and the next step tries it again.
    async fn open(&self, hand: &Hand) -> Result<(), Answer> {
        let reached = Connection::reach(hand, self.service, Some(self.node)).await;
        let mut connection = reached.map_err(|_| Answer::Disconnected)?;
        connection.patience_ns = u64::MAX;
        self.connection.set(Some(connection));

        let Some(client) = self.client.take() else { return Ok(()) };
        let reply = connection.ask(hand, Request::Store(plait_sql::Request::Attach(client.clone()))).await;
        let Err(error) = reply.map_err(|_| Answer::Disconnected)?.into_sql() else { return Ok(()) };

        connection.close(hand);
        self.connection.set(None);
        self.client.set(Some(client));
        Err(Answer::refused(error.code().0, error.mysql_text(DATABASE)))
    }

    pub async fn step(&self, hand: &Hand, calls: &[Call]) -> Answer {
        let is_relayed = self.service == Service::Cache;
        hand.until_true(u64::MAX, |stage| !(is_relayed && stage.world.is_paused(self.node))).await;
        if self.connection.get().is_none()
            && let Err(answer) = self.open(hand).await
        {
            return answer;
        }
        let Some(connection) =
            self.connection.get().filter(|_| !self.is_closed.get() && self.is_open(&hand.look()))
        else {
            // The request of a procedure that has paused is under way.
            return if self.paused.take().is_some() { Answer::Unknown } else { Answer::Disconnected };
        };

        self.has_sent.set(true);
        hand.stage().alarm_ns = 0;

        let mut answer = Answer::Done(0);
        for call in calls {
            let next = self.call(hand, connection, call).await;
            answer = answer.followed_by(next.unwrap_or_else(|fail| self.failure(hand, &fail)));
            if !answer.is_success() {
                break;
            }
            // Only an answer of SQL says whether it has committed.
            self.has_committed.set(self.has_committed.get() || self.service != Service::Sql);
        }
        answer
    }

    fn failure(&self, hand: &Hand, fail: &Fail) -> Answer {
        match self.service {
            _ if fail.code == Code::Unknown || !self.is_open(&hand.look()) => Answer::Unknown,
            Service::Files => Answer::of_errno(files::errno(fail) as i32, &fail.why),
            Service::Sql | Service::Cache => Answer::refused("ERR", &fail.why),
        }
    }

    async fn call(&self, hand: &Hand, connection: Connection, call: &Call) -> Res<Answer> {
        match call {
            Call::Sql(text) => {
                let paused = self.paused.borrow_mut().take_if(|_| call.is_continue());
                let (request, step) = match paused {
                    Some(step) => (plait_sql::Request::More, step),
                    None => (
                        plait_sql::Request::Sql { text: text.clone(), multi: true },
                        Paused { text: text.clone(), answer: Answer::Done(0) },
                    ),
                };
                Box::pin(self.sql(hand, connection, request, step)).await
            }
            Call::Files(call) => Box::pin(self.files(hand, connection, call)).await,
            Call::Cache(words) => {
                let answer = ask_cache(hand, connection, words).await?;
                self.note_context(words, &answer);
                Ok(answer)
            }
        }
    }

    /// Follows a request of SQL to its end, or to the next pause of its procedure.
    async fn sql(
        &self,
        hand: &Hand,
        connection: Connection,
        mut request: plait_sql::Request,
        Paused { text, mut answer }: Paused,
    ) -> Res<Answer> {
        loop {
            let reply = connection.ask_sql(hand, request).await?;
            let has_ended = !reply.as_ref().is_ok_and(|reply| reply.rest != Rest::Nothing);
            self.look_at_session(&hand.look(), connection);
            answer = answer.followed_by(self.sql_answer(&hand.look(), &text, reply));

            if has_ended {
                self.trace(&hand.look(), connection, &text);
                return Ok(answer);
            }

            if connection.session(&hand.look()).is_some_and(plait_sql::Session::awaits_sync) {
                cluster::catch_up(hand, self.node).await;
            } else if self.pauses.replace(self.pauses.get() + 1) < PAUSES_MAX {
                self.trace(&hand.look(), connection, &text);
                self.paused.replace(Some(Paused { text, answer }));
                return Ok(Answer::Pauses);
            }
            request = plait_sql::Request::More;
        }
    }

    /// A real site's files do not travel in Galera's log. So they reach a slow node before its rows do.
    async fn files(&self, hand: &Hand, connection: Connection, call: &FileCall) -> Res<Answer> {
        let leader = cluster::distant_leader(&hand.look(), self.node);
        if self.shared.like != Like::Galera || leader.is_none() {
            return files::call(hand, connection, call).await;
        }

        let direct = Connection::reach(hand, Service::Files, leader).await?;
        let answer = files::call(hand, direct, call).await;
        direct.close(hand);
        answer
    }

    fn trace(&self, stage: &Stage, connection: Connection, text: &str) {
        let Some(session) = connection.session(stage) else { return };
        if ["setup", "check"].contains(&&*self.session) {
            return;
        }

        let all = session.remarks();
        self.shared.traces.borrow_mut().push(StepTrace {
            session: self.session.clone(),
            text: text.to_owned(),
            remarks: all[self.remarks_seen.replace(all.len())..].to_vec(),
            leaves_open: session.in_transaction(),
            lacks_pauses: self.pauses.get() > PAUSES_MAX,
        });
    }

    fn note_context(&self, words: &[Vec<u8>], answer: &Answer) {
        let mut context = self.context.borrow_mut();
        if is_among(words, &["EXEC", "DISCARD"]) {
            context.retain(|earlier| is_among(earlier, &["SELECT", "AUTH"]));
        } else if answer.is_success() && is_among(words, &["SELECT", "AUTH", "WATCH", "MULTI"]) {
            context.push(words.to_vec());
        }
        self.is_in_transaction.set(context.iter().any(|earlier| is_among(earlier, &["MULTI"])));
    }

    /// Follows a primary that has handed over, as a real node's relay does. One inside a transaction stays closed.
    pub async fn follow_primary(&self, hand: &Hand) {
        let context = self.context.borrow().clone();
        let is_in_transaction = context.iter().any(|words| is_among(words, &["WATCH", "MULTI"]));
        if is_in_transaction || self.is_open(&hand.look()) || self.open(hand).await.is_err() {
            return;
        }

        let connection = self.connection.get().expect("it has just been opened");
        for words in context {
            if !ask_cache(hand, connection, &words).await.is_ok_and(|answer| answer.is_success()) {
                connection.close(hand);
            }
        }
    }

    /// Takes the variables and the accesses from inside the node, because a request for them would change the run.
    fn look_at_session(&self, stage: &Stage, connection: Connection) {
        let Some(session) = connection.session(stage) else { return };
        self.variables.replace(
            session.user_variables().map(|(name, value)| (name.clone(), value_bytes(value))).collect(),
        );

        let all = session.accesses();
        self.footprint.borrow_mut().accesses.extend_from_slice(&all[self.accesses_seen.replace(all.len())..]);
    }

    /// Says which session waits for which lock, if this one has lost its node's newest deadlock.
    fn deadlock_text(&self, stage: &Stage) -> Option<String> {
        let waits = stage.world.node(self.node)?.latest_deadlock();
        let names = self.shared.names.borrow();
        if names.get(&waits.first()?.connection) != Some(&self.session) {
            return None;
        }

        let sentence = |(wait, next): (&DeadlockWait, &DeadlockWait)| {
            let (waiter, holder) = (names.get(&wait.connection)?, names.get(&next.connection)?);
            Some(format!("{waiter} waits {}, and {holder} {}", wait.wanted, wait.held))
        };
        let sentences: Option<Vec<String>> =
            waits.iter().zip(waits.iter().cycle().skip(1)).map(sentence).collect();
        Some(sentences?.join("; "))
    }

    fn sql_answer(&self, stage: &Stage, text: &str, reply: Result<plait_sql::Reply, Error>) -> Answer {
        self.is_in_transaction.set(reply.as_ref().is_ok_and(|reply| reply.in_transaction));
        let has_committed = match &reply {
            Ok(reply) => reply.seqno.is_some(),
            // The statement that has failed may follow a commit.
            Err(Error::After { .. }) => !text.to_ascii_uppercase().ends_with("COMMIT"),
            Err(_) => false,
        };
        self.has_committed.set(self.has_committed.get() || has_committed);
        self.footprint.borrow_mut().has_committed |= has_committed;

        match reply {
            Ok(reply) => reply.results.iter().map(sql_result).fold(Answer::Done(0), Answer::followed_by),
            Err(error) if error.outcome() == Outcome::Unknown => Answer::Unknown,
            Err(error) => {
                let mut message = error.mysql_text(DATABASE);
                let general = Error::Deadlock.to_string();
                if let Some(locks) = message.contains(&general).then(|| self.deadlock_text(stage)).flatten() {
                    message = message.replace(&general, &locks);
                }
                Answer::refused(error.code().0, message)
            }
        }
    }
}
