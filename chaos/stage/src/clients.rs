//! A connection to a simulated node, and a client that runs the transactions of a workload through one.

use crate::stage::{Hand, Stage};
use crate::{MS, SECOND, files};
use plait_base::{Outcome, Slot};
use plait_load::client::Connection as _;
use plait_load::{Answer, End, Service, Session, Txn};
use plait_replica::cache::{Door, Pipeline};
use plait_replica::{Refusal, Reply, Request, SessionId, Ticket};
use plait_wire::resp;
use plait_words::fail::{Code, Fail, Res};
use plait_world::workload::recorded::got;

pub const DATABASE: &str = "shop";
/// The time that a request takes to its node.
pub const WAY_NS: u64 = MS / 10;
/// How long a client waits for a reply, or for a node that serves.
pub const PATIENCE_NS: u64 = 5 * SECOND;
const RETRY_AFTER_NS: u64 = 100 * MS;
const READ_FIRST: &str = "read the data before you repeat a write";

#[derive(Debug, Clone, Copy)]
pub struct Connection {
    pub slot: Slot,
    life: u32,
    session: SessionId,
    /// True if it goes through the front door, which ends it when its node is paused and another one leads.
    is_led: bool,
    /// It gives up after waiting this long for an answer.
    pub patience_ns: u64,
}

/// Frees the place of a reply, also if its request is given up half-way.
struct AwaitedReply<'a> {
    hand: &'a Hand,
    ticket: Ticket,
}

impl Drop for AwaitedReply<'_> {
    fn drop(&mut self) {
        self.hand.stage().replies.remove(&self.ticket);
    }
}

/// The error of a request that the node itself has refused.
pub fn refused(slot: Slot, reply: &Reply) -> Fail {
    match reply {
        Reply::Refused(why @ Refusal::Unknown { .. }) => {
            Fail::new(Code::Unknown, format!("{slot} can't tell"), why.to_string()).next(READ_FIRST)
        }
        Reply::Refused(why) => {
            Fail::state(format!("{slot} refuses"), why.to_string()).next("ask a node that serves")
        }
        other => Fail::bug("a reply does not fit its request", format!("{other:?}")),
    }
}

fn no_connection(why: String) -> Fail {
    Fail::state("there is no connection", why).next("choose a node that serves")
}

impl Connection {
    /// Like [`Connection::reach`], and selects the database.
    pub async fn open(hand: &Hand, service: Service, slot: Option<Slot>) -> Res<Connection> {
        let connection = Connection::reach(hand, service, slot).await?;
        connection.select_database(hand, service).await.map(|()| connection)
    }

    pub async fn select_database(&self, hand: &Hand, service: Service) -> Res<()> {
        if service == Service::Sql {
            // If that is refused, the first statement says why.
            let _ =
                self.sql(hand, &format!("USE {DATABASE}")).await.map_err(|fail| no_connection(fail.why))?;
        }
        Ok(())
    }

    /// Without a node, it takes the leader. A node passes clients of the cache on to the primary that it knows.
    pub async fn reach(hand: &Hand, service: Service, slot: Option<Slot>) -> Res<Connection> {
        let is_led = slot.is_none();
        let find = |stage: &mut Stage| {
            let via = slot.or_else(|| stage.leader())?;
            let Some(node) =
                stage.world.node(via).filter(|_| service == Service::Cache && !stage.world.is_paused(via))
            else {
                return Some(via);
            };
            let to = node
                .cache_primary()
                .filter(|to| !stage.world.is_cut(via, *to) && !stage.world.is_cut(*to, via))?;
            stage.world.node(to)?.is_cache_primary(stage.world.node_now(to)).then_some(to)
        };
        let slot = hand
            .until(SECOND, find)
            .await
            .ok_or_else(|| no_connection("no leader can be reached".to_owned()))?;
        let life =
            hand.look().world.life(slot).ok_or_else(|| no_connection(format!("{slot} does not run")))?;
        let session = hand.stage().world.open_session();
        hand.stage().sessions.insert(session);
        Ok(Connection { slot, life, session, is_led, patience_ns: PATIENCE_NS })
    }

    pub fn is_open(&self, stage: &Stage) -> bool {
        stage.world.life(self.slot) == Some(self.life) && stage.sessions.contains(&self.session)
    }

    /// Its SQL session inside the node.
    pub fn session<'a>(&self, stage: &'a Stage) -> Option<&'a plait_sql::Session> {
        stage.world.node(self.slot).filter(|_| self.is_open(stage))?.session(self.session)
    }

    pub fn close(&self, hand: &Hand) {
        let mut stage = hand.stage();
        if self.is_open(&stage) {
            stage.world.close_session(self.slot, self.session);
        }
        stage.sessions.remove(&self.session);
    }

    /// Fails if no reply comes.
    pub async fn ask(&self, hand: &Hand, request: Request) -> Res<Reply> {
        hand.sleep(WAY_NS).await;
        if !self.is_open(&hand.look()) {
            return Err(Fail::state(
                "nothing was sent",
                format!("the connection to {} has ended", self.slot),
            )
            .next("run it again"));
        }
        let (asked_ns, ticket) = (hand.now(), hand.stage().world.submit(self.slot, self.session, request));
        hand.stage().replies.insert(ticket, None);
        let _awaited = AwaitedReply { hand, ticket };
        let is_left =
            |stage: &Stage| self.is_led && stage.world.is_paused(self.slot) && stage.leader().is_some();
        hand.until_true(self.patience_ns, |stage| {
            stage.replies[&ticket].is_some() || !self.is_open(stage) || is_left(stage)
        })
        .await;
        let (now_ns, reply) = (hand.now(), hand.stage().replies.remove(&ticket).flatten());
        if let Some(Reply::Store(Ok(plait_sql::Reply { seqno: Some(seqno), .. }))) = &reply {
            hand.stage().watch.answered(self.slot, seqno.0, asked_ns, now_ns);
        }
        reply.ok_or_else(|| {
            self.close(hand);
            Fail::new(Code::Unknown, "the outcome is unknown", format!("{} has not answered", self.slot))
                .next(READ_FIRST)
        })
    }

    pub async fn sql(&self, hand: &Hand, text: &str) -> Res<Result<plait_sql::Reply, plait_sql::Error>> {
        self.ask_sql(hand, plait_sql::Request::Sql { text: text.to_owned(), multi: true }).await
    }

    pub async fn ask_sql(
        &self,
        hand: &Hand,
        request: plait_sql::Request,
    ) -> Res<Result<plait_sql::Reply, plait_sql::Error>> {
        let reply = self.ask(hand, Request::Store(request)).await.map(Reply::into_sql);
        let (outcome, has_written) = match &reply {
            Ok(Ok(reply)) => (Outcome::Yes, reply.seqno.is_some()),
            Ok(Err(error)) => (error.outcome(), false),
            Err(fail) => (if fail.code == Code::Unknown { Outcome::Unknown } else { Outcome::No }, false),
        };
        hand.stage().world.count(outcome, has_written);
        reply
    }

    /// The answer to the last command.
    pub async fn cache(&self, hand: &Hand, commands: Pipeline) -> Res<resp::Answer> {
        match self.ask(hand, Request::Cache { door: Door::Primary, commands }).await? {
            Reply::Cache(bytes) => {
                let last = resp::Answer::all(&bytes).ok().and_then(|mut all| all.pop());
                Ok(last.unwrap_or_else(|| resp::Answer::Bytes(bytes.into())))
            }
            other => Err(refused(self.slot, &other)),
        }
    }
}

/// A connection as workloads use it.
pub struct ServiceLink<'a> {
    pub hand: &'a Hand,
    pub connection: Connection,
    pub service: Service,
    /// The database of the cache.
    pub database: u64,
}

impl plait_load::client::Connection for ServiceLink<'_> {
    async fn ask(&mut self, text: &str) -> Answer {
        let ServiceLink { hand, connection, service, database } = *self;
        let answer = match service {
            Service::Sql => connection.sql(hand, text).await.map(|reply| match reply {
                Ok(reply) => Answer::Done(got(reply.results.last())),
                Err(error) if error.outcome() == Outcome::Unknown => Answer::Lost(error.to_string()),
                Err(error) => Answer::Refused { code: error.code().0, text: error.to_string() },
            }),
            Service::Cache => {
                let commands = Pipeline::of_lines(format!("SELECT {database}\n{text}").as_bytes());
                connection
                    .cache(hand, commands.expect("a workload closes its quotes"))
                    .await
                    .map(Answer::from)
            }
            Service::Files => files::order(hand, connection, text).await.map(Answer::Done),
        };

        answer.unwrap_or_else(|fail| {
            if fail.code == Code::Unknown || service == Service::Sql {
                Answer::Lost(fail.why)
            } else {
                Answer::Declined(fail.why)
            }
        })
    }
}

/// A client of a load. It connects again whenever it must.
#[derive(Clone)]
pub struct Client {
    service: Service,
    pub slot: Option<Slot>,
    /// Its database of the cache.
    pub database: u64,
    /// True if it insists for as long as its load runs.
    pub outwaits_faults: bool,
    open: Option<(Connection, Session)>,
}

impl Client {
    pub fn new(service: Service, slot: Option<Slot>) -> Client {
        Client { service, slot, database: 0, outwaits_faults: false, open: None }
    }

    pub fn close(&mut self, hand: &Hand) {
        self.open.take().iter().for_each(|(connection, _)| connection.close(hand));
    }

    /// Runs a transaction, and thinks for `think_ns` before each UPDATE. Fails if nothing could be sent.
    pub async fn run(&mut self, hand: &Hand, txn: Txn, think_ns: u64) -> Res<End> {
        if self.open.as_ref().is_some_and(|(connection, _)| !connection.is_open(&hand.look())) {
            self.close(hand);
        }
        let (connection, mut session) = match self.open.take() {
            Some(open) => open,
            None => (Connection::open(hand, self.service, self.slot).await?, Session::default()),
        };

        let mut link = ServiceLink { hand, connection, service: self.service, database: self.database };
        let think =
            async |text: &str| hand.sleep(if text.starts_with("UPDATE") { think_ns } else { 0 }).await;
        let end = link.transact(&mut session, txn, think).await;

        self.open = Some((connection, session));
        if end.outcome != plait_load::Outcome::Yes {
            self.close(hand);
        }
        Ok(end)
    }

    /// Runs a transaction that must succeed, a few times if need be, and returns its value.
    pub async fn insist(&mut self, hand: &Hand, txn: impl Fn() -> Txn) -> Res<serde_json::Value> {
        let mut since_ns = hand.now();
        loop {
            let why = match self.run(hand, txn(), 0).await {
                Ok(End { error: None, value, .. }) => return Ok(value),
                Ok(End { error: Some(why), .. }) | Err(Fail { why, .. }) => why,
            };
            if self.outwaits_faults && !crate::loads::is_ending(&hand.look()) {
                since_ns = hand.now();
            } else if hand.now() >= since_ns + PATIENCE_NS {
                return Err(Fail::state("the load can't go on", why).next("it needs nodes that serve"));
            }
            hand.sleep(RETRY_AFTER_NS).await;
        }
    }

    /// Empties the tables, keys or directories of a workload.
    pub async fn prepare(&mut self, hand: &Hand, schema: Vec<String>) -> Res<()> {
        for text in schema {
            let service = self.service;
            self.insist(hand, || {
                plait_load::orders::request(service, "set up", text.clone(), 0.into(), |_| 0.into())
            })
            .await?;
        }
        self.close(hand);
        Ok(())
    }
}
