//! The driver of the simulated cluster. Each step is a task on one of the playground's connections.

use super::cluster;
use crate::clients::{Connection, DATABASE, WAY_NS};
use crate::stage::{Hand, Stage};
use crate::{MS, SECOND, command, files, nodes};
use plait_base::{Outcome, Slot};
use plait_replica::Request;
use plait_replica::cache::Pipeline;
use plait_scenario::{Action, Answer, Call, ConnectionId, Driver, Moment, Patience, Service};
use plait_sql::{Client, Collation, DrawLog, Drawn, StepResult, Value};
use plait_words::fail::{Code, Fail, Res};
use plait_words::fault::Fault;
use plait_words::slot::Slot as Node;
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;

/// A request waits for another session if it has no answer while the log stands still for this long.
const QUIET_NS: u64 = 15 * MS;
/// Time in which a node releases the locks of a closed connection.
const RELEASE_NS: u64 = 4 * MS;
const MOMENT_NS_MAX: u64 = 60 * SECOND;
/// With this many time slices in a second and no commit, a statement has computed all the time: for about ten million rows.
const ENDLESS_SLICES: u64 = 10_000;
/// The default collation of a cluster that `plait up` makes.
const COLLATION: &str = "utf8mb4_general_ci";

/// For each SQL connection of each session, its `CONNECTION_ID()` and the other values that it has drawn.
#[derive(Default)]
pub struct Draws(BTreeMap<(String, usize), (u32, DrawLog)>);

impl Draws {
    /// The draws for another run, which then gets the same values.
    pub fn replayed(&self) -> Draws {
        let replay = |log: &DrawLog| DrawLog::replaying(log.values().clone());
        Draws(self.0.iter().map(|(key, (id, log))| (key.clone(), (*id, replay(log)))).collect())
    }

    /// The values of a session's connections.
    pub fn of_session(&self, name: &str) -> Vec<((String, usize), Drawn)> {
        let own = self.0.iter().filter(|((session, _), _)| session == name);
        own.map(|(key, (_, log))| (key.clone(), log.values().clone())).collect()
    }

    /// The draws for a run on n1 whose connections get these values.
    pub fn dictating(values: impl Iterator<Item = ((String, usize), Drawn)>) -> Draws {
        let numbered = values.zip((1..).step_by(3));
        Draws(numbered.map(|((key, drawn), id)| (key, (id, DrawLog::replaying(drawn)))).collect())
    }
}

/// The client's end of a connection, which the driver shares with the task of a step.
struct Link {
    session: String,
    service: Service,
    node: Slot,
    /// The process that the node had when the connection was made.
    life: Option<u32>,
    client: Cell<Option<Box<Client>>>,
    connection: Cell<Option<Connection>>,
    is_closed: Cell<bool>,
    has_sent: Cell<bool>,
    is_in_transaction: Cell<bool>,
    has_committed: Cell<bool>,
    answer: RefCell<Option<Answer>>,
}

fn sql_result(result: &StepResult) -> Answer {
    let cell = |value: &Value| match value {
        Value::Null => None,
        Value::Bytes(bytes) => Some(bytes.to_vec()),
        other => Some(other.to_string().into_bytes()),
    };
    match result {
        StepResult::Done(done) => Answer::Done(done.affected),
        StepResult::Rows(rows) => {
            Answer::rows(rows.rows.values().iter().map(|row| row.iter().map(cell).collect()).collect())
        }
    }
}

impl Link {
    /// A node ends its connections to the cache when it no longer has the same primary.
    fn is_open(&self, stage: &Stage) -> bool {
        let Some(connection) = self.connection.get() else { return false };
        let primary = stage.world.node(self.node).and_then(|node| node.cache_primary());

        connection.is_open(stage)
            && stage.world.life(self.node) == self.life
            && (self.service != Service::Cache || primary == Some(connection.slot))
    }

    fn has_answer(&self) -> bool {
        self.answer.borrow().is_some()
    }

    async fn open(&self, hand: &Hand) -> Res<()> {
        let mut connection = Connection::reach(hand, self.service, Some(self.node)).await?;
        connection.patience_ns = u64::MAX;
        self.connection.set(Some(connection));

        if let Some(client) = self.client.take() {
            connection.ask(hand, Request::Store(plait_sql::Request::Attach(client))).await?;
        }
        Ok(())
    }

    async fn step(&self, hand: &Hand, calls: &[Call]) -> Answer {
        let is_relayed = self.service == Service::Cache;
        hand.until_true(u64::MAX, |stage| !(is_relayed && stage.world.is_paused(self.node))).await;
        if self.connection.get().is_none() && self.open(hand).await.is_err() {
            return Answer::Disconnected;
        }
        let Some(connection) =
            self.connection.get().filter(|_| !self.is_closed.get() && self.is_open(&hand.look()))
        else {
            return Answer::Disconnected;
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
            Call::Sql(text) => Ok(self.sql_answer(text, connection.sql(hand, text).await?)),
            Call::Files(call) => Box::pin(files::call(hand, connection, call)).await,
            Call::Cache(words) => {
                let command: Vec<&[u8]> = words.iter().map(Vec::as_slice).collect();
                Ok(Answer::of_cache(words, connection.cache(hand, Pipeline::of_many(&[command])).await?))
            }
        }
    }

    fn sql_answer(&self, text: &str, reply: Result<plait_sql::Reply, plait_sql::Error>) -> Answer {
        self.is_in_transaction.set(reply.as_ref().is_ok_and(|reply| reply.in_transaction));
        let has_committed = match &reply {
            Ok(reply) => reply.seqno.is_some(),
            // The statement that has failed may follow a commit.
            Err(plait_sql::Error::After { .. }) => !text.to_ascii_uppercase().ends_with("COMMIT"),
            Err(_) => false,
        };
        self.has_committed.set(self.has_committed.get() || has_committed);

        match reply {
            Ok(reply) => reply.results.iter().map(sql_result).fold(Answer::Done(0), Answer::followed_by),
            Err(error) if error.outcome() == Outcome::Unknown => Answer::Unknown,
            Err(error) => Answer::refused(error.code().0, error.mysql_text(DATABASE)),
        }
    }
}

pub struct Simulated {
    hand: Hand,
    links: Vec<Rc<Link>>,
    pub(super) draws: Draws,
    /// Until this time, writes may wait for the lease of a node that has fallen silent.
    leases_end_ns: u64,
    last_entries: Rc<Cell<u64>>,
}

impl Simulated {
    /// Waits until a new cluster serves.
    pub(crate) async fn start(hand: Hand, draws: Draws) -> Simulated {
        let all_run = |stage: &Stage| Slot::ALL.iter().all(|slot| stage.world.node(*slot).is_some());
        hand.until_true(u64::MAX, all_run).await;
        cluster::wait_until(&hand, cluster::has_reacted).await;

        nodes::lead(&hand, Slot::ALL[0]).await.expect("a cluster without faults can elect n1");
        cluster::wait_until(&hand, cluster::has_reacted).await;
        Simulated { hand, links: Vec::new(), draws, leases_end_ns: 0, last_entries: Rc::default() }
    }

    /// The number of entries that the log has got between the last step and its answer; 0 if it has no answer yet.
    pub fn entries_of_last_step(&self) -> u64 {
        self.last_entries.get()
    }

    fn last_index(&self) -> u64 {
        cluster::last_index(&self.hand.look())
    }

    pub(super) fn committers(&self) -> BTreeSet<String> {
        self.links.iter().filter(|link| link.has_committed.get()).map(|link| link.session.clone()).collect()
    }

    fn client(&mut self, session: &str, node: Node) -> Box<Client> {
        let earlier = self.links.iter().filter(|link| link.session == session).count();
        let new_id = 3 * self.links.len() as u32 + u32::from(node.get());
        let entry = self.draws.0.entry((session.to_owned(), earlier));
        let (id, log) = entry.or_insert_with(|| (new_id, DrawLog::default()));

        let database = Some(DATABASE.to_owned());
        let collation = Collation::named(COLLATION).expect("it exists");
        Box::new(Client {
            connection: *id,
            draws: Some(log.clone()),
            database,
            collation,
            ..Client::default()
        })
    }

    /// Ends the connections to the cache that their nodes no longer relay.
    fn end_relays(&self) {
        for link in self.links.iter().filter(|link| link.service == Service::Cache) {
            if let Some(connection) = link.connection.get().filter(|_| !link.is_open(&self.hand.look())) {
                connection.close(&self.hand);
            }
        }
    }
}

impl Driver for Simulated {
    fn connect(&mut self, session: &str, service: Service, node: Node) -> ConnectionId {
        let client = (service == Service::Sql).then(|| self.client(session, node));
        let node = command::slot(node);
        self.links.push(Rc::new(Link {
            session: session.to_owned(),
            service,
            node,
            life: self.hand.look().world.life(node),
            client: Cell::new(client),
            connection: Cell::default(),
            is_closed: Cell::default(),
            has_sent: Cell::default(),
            is_in_transaction: Cell::default(),
            has_committed: Cell::default(),
            answer: RefCell::default(),
        }));
        ConnectionId(self.links.len() - 1)
    }

    fn send(&mut self, connection: ConnectionId, calls: Arc<[Call]>) {
        let link = self.links[connection.0].clone();
        link.has_sent.set(false);
        let first_index = self.last_index();
        self.last_entries = Rc::default();
        let entries = self.last_entries.clone();

        self.hand.spawn(async move |hand| {
            let answer = link.step(&hand, &calls).await;
            entries.set(cluster::last_index(&hand.look()).saturating_sub(first_index));
            link.answer.replace(Some(answer));
        });
    }

    async fn send_with_fault(
        &mut self,
        connection: ConnectionId,
        calls: Arc<[Call]>,
        moment: Moment,
        faults: &[Action],
    ) -> Res<bool> {
        let link = self.links[connection.0].clone();
        let first_index = self.last_index();
        self.send(connection, calls);

        let has_come = |stage: &Stage| match moment {
            Moment::BeforeCommit => link.has_sent.get(),
            Moment::InCommit(number) => cluster::last_index(stage) >= first_index + u64::from(number),
            Moment::BeforeReply => link.answer.borrow().as_ref().is_some_and(Answer::is_success),
        };
        self.hand.until_true(MOMENT_NS_MAX, |stage| has_come(stage) || link.has_answer()).await;
        if !has_come(&self.hand.look()) {
            return Ok(false);
        }
        if moment == Moment::BeforeCommit {
            self.hand.sleep(WAY_NS + 1).await;
        }

        for fault in faults {
            self.act(fault).await?;
        }
        if moment == Moment::BeforeReply && !link.is_open(&self.hand.look()) {
            // The reply was still in the process that has ended.
            link.answer.replace(Some(Answer::Unknown));
        }
        Ok(true)
    }

    async fn wait(&mut self, connections: &[ConnectionId], patience: Patience) {
        let is_answered = |_: &Stage| connections.iter().any(|id| self.links[id.0].has_answer());
        let (round_ns, rounds) = match patience {
            Patience::Brief => (QUIET_NS, MOMENT_NS_MAX / QUIET_NS),
            Patience::UpTo(span) => (SECOND, span.as_secs()),
        };

        for _ in 0..rounds {
            let index = self.last_index();
            let slices = self.hand.look().time_slices;
            if self.hand.until_true(round_ns, is_answered).await {
                return;
            }

            let is_endless = self.hand.look().time_slices - slices > ENDLESS_SLICES;
            if self.last_index() == index && (patience == Patience::Brief || is_endless) {
                return;
            }
        }
    }

    fn take_answer(&mut self, connection: ConnectionId) -> Option<Answer> {
        self.links[connection.0].answer.take()
    }

    fn is_in_transaction(&self, connection: ConnectionId) -> bool {
        self.links[connection.0].is_in_transaction.get()
    }

    async fn close(&mut self, connection: ConnectionId) {
        let link = &self.links[connection.0];
        link.is_closed.set(true);
        if let Some(connection) = link.connection.get() {
            connection.close(&self.hand);
            self.hand.sleep(RELEASE_NS).await;
        }
    }

    async fn act(&mut self, action: &Action) -> Res<()> {
        if let Action::Fault(Fault::Pause(_) | Fault::PowerOff(Some(_))) = action {
            let lease_ns = self.hand.look().world.plan().limits.lease_ms * MS;
            self.leases_end_ns = self.hand.now() + lease_ns + lease_ns / 5;
        }

        cluster::act(&self.hand, action).await?;
        self.end_relays();
        Ok(())
    }

    async fn settle(&mut self) -> Res<()> {
        self.hand.sleep(self.leases_end_ns.saturating_sub(self.hand.now()).max(RELEASE_NS)).await;
        cluster::wait_until(&self.hand, cluster::has_reacted).await;
        self.end_relays();
        Ok(())
    }

    async fn leader(&mut self) -> Option<Node> {
        self.hand.look().leader().map(|slot| Node::ALL[slot.at()])
    }

    async fn serving(&mut self) -> Vec<Node> {
        cluster::wait_until(&self.hand, cluster::is_level).await;
        Node::ALL.into_iter().filter(|node| self.hand.look().serves(command::slot(*node))).collect()
    }
}
