//! A client runs the transactions of one workload on any node, and records them in the workload's history.

use crate::load::Load;
use crate::run::NODES;
use crate::{cache, files, grpc, mysql};
use plait_base::Draws;
use plait_load::client::Connection as _;
use plait_load::{Answer, Begin, End, Outcome, Service, Session, Txn};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// If no answer arrives within this time, the client closes its connection.
const PATIENCE: Duration = Duration::from_secs(2);
pub const RETRY_AFTER: Duration = Duration::from_millis(50);
/// Number of writes that must be acknowledged to each client after the last fault. So no history is empty.
const LAST_WRITES: u32 = 5;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Protocol {
    Mysql,
    Grpc,
    Cache { replica: bool },
    Files,
}

enum Connection {
    Mysql(mysql::Connection),
    Grpc(Box<grpc::Connection>),
    Cache(cache::Connection),
    Files(Box<files::Connection>),
}

impl Connection {
    async fn open(node: &'static str, protocol: Protocol) -> turmoil::Result<Connection> {
        Ok(match protocol {
            Protocol::Mysql => Connection::Mysql(mysql::Connection::open(node).await?),
            Protocol::Grpc => Connection::Grpc(grpc::Connection::open(node).await?.into()),
            Protocol::Cache { replica } => Connection::Cache(cache::Connection::open(node, replica).await?),
            Protocol::Files => Connection::Files(files::Connection::open(node).await?.into()),
        })
    }
}

impl plait_load::client::Connection for Connection {
    async fn ask(&mut self, text: &str) -> Answer {
        let answer = async {
            match self {
                Connection::Mysql(connection) => connection.ask(text).await,
                Connection::Grpc(connection) => connection.ask(text).await,
                Connection::Cache(connection) => connection.ask(text).await,
                Connection::Files(connection) => connection.ask(text).await,
            }
        };

        match timeout(PATIENCE, answer).await {
            Ok(Ok(answer)) => answer,
            Ok(Err(error)) => Answer::Lost(error.to_string()),
            Err(late) => Answer::Lost(late.to_string()),
        }
    }
}

pub struct Client {
    number: usize,
    load: Rc<RefCell<Load>>,
    /// The idle connections, by node and protocol.
    idle: BTreeMap<(usize, Protocol), (Connection, Session)>,
}

impl Client {
    pub fn new(number: usize, load: &Rc<RefCell<Load>>) -> Client {
        Client { number, load: load.clone(), idle: BTreeMap::new() }
    }

    /// Runs transactions until the time `calm` of the simulation, and then until the service takes writes again.
    pub async fn work(mut self, seed: u64, calm: Duration) -> turmoil::Result {
        let mut draws = Draws::new(seed, self.load.borrow().workload.name(), self.number as u64);
        let mut last_writes = 0;

        while last_writes < LAST_WRITES {
            sleep(Duration::from_millis(draws.below(90))).await;
            let txn = self.load.borrow_mut().workload.next(&mut draws);
            let counts = !txn.reads_only && turmoil::sim_elapsed() >= Some(calm);

            let end = self.transact(draws.below(3) as usize, txn).await;
            last_writes += u32::from(counts && end.is_some());
        }
        Ok(())
    }

    /// Runs the workload's final reads on each node, and retries each until it is acknowledged.
    pub async fn read_finally(mut self) -> turmoil::Result {
        self.load.borrow_mut().history.last_reads();
        let reads = self.load.borrow().workload.last_reads().len();

        for node in 0..NODES.len() {
            for read in 0..reads {
                let end = loop {
                    let txn = self.load.borrow().workload.last_reads().swap_remove(read);
                    match self.transact(node, txn).await {
                        Some(end) => break end,
                        None => sleep(RETRY_AFTER).await,
                    }
                };
                self.load.borrow_mut().audit_final_read(node, &end);
            }
        }
        Ok(())
    }

    fn protocol(&self, txn: &Txn) -> Protocol {
        match self.load.borrow().workload.service() {
            Service::Sql if self.number.is_multiple_of(2) => Protocol::Mysql,
            Service::Sql => Protocol::Grpc,
            Service::Cache => Protocol::Cache { replica: txn.begin == Begin::Request { replica: true } },
            Service::Files => Protocol::Files,
        }
    }

    /// Returns the transaction's end if it was acknowledged. Without a connection, it is not part of the history.
    async fn transact(&mut self, node: usize, txn: Txn) -> Option<End> {
        let protocol = self.protocol(&txn);
        let (mut connection, mut session) = match self.idle.remove(&(node, protocol)) {
            Some(idle) => idle,
            None => {
                let opened = timeout(PATIENCE, Connection::open(NODES[node], protocol)).await.ok()?;
                (opened.ok()?, Session::default())
            }
        };

        self.load.borrow_mut().invoke(self.number, node, &txn);
        let reads_only = txn.reads_only;
        let end = connection.transact(&mut session, txn, async |_| {}).await;
        self.load.borrow_mut().complete(self.number, reads_only, &end);

        if end.reusable {
            self.idle.insert((node, protocol), (connection, session));
        }
        (end.outcome == Outcome::Yes).then_some(end)
    }
}

/// Runs the statements that create a workload's tables, as soon as the cluster serves.
pub async fn create_tables(schema: Vec<String>) -> turmoil::Result {
    let attempt = async || {
        let mut connection = Connection::open(NODES[0], Protocol::Mysql).await.ok()?;
        for statement in &schema {
            let Answer::Done(_) = connection.ask(statement).await else { return None };
        }
        Some(())
    };

    while attempt().await.is_none() {
        sleep(RETRY_AFTER).await;
    }
    Ok(())
}
