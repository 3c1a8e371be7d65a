//! The driver of a cluster of real processes. Each step is a task on a connection to its node's own port.
//!
//! For a fault inside a step, the driver holds the request or the reply back, as the proxy does for `plait aim`.

use super::client::{Client, Endpoint, Remote};
use super::cluster::cache_primary;
use super::servers::Servers;
use plait_control::fail::Res;
use plait_control::slot::Slot;
use plait_scenario::{Action, Answer, Call, ConnectionId, Driver, Moment, Patience, Service, Variables};
use std::cell::{Cell, OnceCell, RefCell};
use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::spawn_local;
use tokio::time::{sleep, timeout};

/// A request waits for another session if this number of later writes overtake it, and one more for each of its statements.
/// A busy machine delays these writes as it delays the request.
const OVERTAKERS_MIN: usize = 3;
const OVERTAKERS_MAX: usize = 20;
/// The pause before each of these writes, and the longest wait for a server to close a connection, at a timing scale of 1.
const OVERTAKER_PAUSE: Duration = Duration::from_millis(15);
const CLOSE_MAX: Duration = Duration::from_secs(1);
const MOMENT_MAX: Duration = Duration::from_secs(60);

/// The client's end of a connection, which the driver shares with the task of a step.
struct Link {
    service: Service,
    node: Slot,
    /// `None` if no server has this service.
    endpoint: Option<Endpoint>,
    /// It is sent as soon as the connection is open.
    first_call: Option<Call>,
    /// The variables that steps of the cache need, with their values after the last step.
    variables: RefCell<Variables>,
    /// `None` before the first step, and during a step.
    client: Cell<Option<Client>>,
    remote: OnceCell<Remote>,
    is_closed: Cell<bool>,
    /// An estimate for the last step.
    statements: Cell<usize>,
    is_in_transaction: Cell<bool>,
    answer: RefCell<Option<Answer>>,
}

impl Link {
    fn is_open(&self) -> bool {
        self.remote.get().is_some_and(|remote| !remote.has_ended())
    }

    /// Takes the client for a step. If the connection has ended or can't be opened, returns the step's answer.
    async fn take_client(&self) -> Result<Client, Answer> {
        if self.remote.get().is_none() {
            let (mut client, remote) =
                Box::pin(Client::open(self.endpoint.as_ref().ok_or(Answer::Disconnected)?, self.service))
                    .await?;
            if let Some(call) = &self.first_call {
                let answer = client.call(call).await;
                if !answer.is_success() {
                    return Err(answer);
                }
            }

            self.client.set(Some(client));
            self.remote.get_or_init(|| remote);
        }
        self.client.take().filter(|_| self.is_open() && !self.is_closed.get()).ok_or(Answer::Disconnected)
    }

    /// Asks for the variables, if these calls may have set one.
    async fn read_variables(&self, client: &mut Client, calls: &[Call]) {
        let names: Vec<String> = self.variables.borrow().keys().cloned().collect();
        let may_set = |call: &Call| matches!(call, Call::Sql(text) if text.contains('@') || text.to_uppercase().contains("CALL"));
        if names.is_empty() || !calls.iter().any(may_set) {
            return;
        }

        if let Answer::Rows { rows, .. } =
            client.call(&Call::Sql(format!("SELECT @{}", names.join(", @")))).await
        {
            self.variables.replace(names.into_iter().zip(rows.into_iter().flatten()).collect());
        }
    }

    async fn step(&self, mut client: Client, calls: &[Call]) -> Answer {
        let mut answer = Answer::Done(0);
        for call in calls {
            answer = answer.followed_by(client.call(call).await);
            if !answer.is_success() || self.is_closed.get() {
                break;
            }
        }

        if answer.is_success() {
            self.read_variables(&mut client, calls).await;
        }
        self.is_in_transaction.set(client.is_in_transaction());
        self.client.set(Some(client));
        answer
    }
}

pub struct LiveDriver {
    pub servers: Servers,
    passed_variables: BTreeSet<String>,
    /// Each SQL connection begins with it.
    first_statement: Option<String>,
    links: Vec<Rc<Link>>,
    /// Changes with each answer.
    answered: watch::Sender<()>,
    /// The node to which the open connections of the cache lead.
    primary: Option<Slot>,
}

fn statements(call: &Call) -> usize {
    match call {
        Call::Sql(text) => text.split(';').count(),
        Call::Cache(_) | Call::Files(_) => 1,
    }
}

impl LiveDriver {
    pub fn new(
        servers: Servers,
        passed_variables: BTreeSet<String>,
        first_statement: Option<String>,
    ) -> LiveDriver {
        LiveDriver {
            servers,
            passed_variables,
            first_statement,
            links: Vec::new(),
            answered: watch::Sender::new(()),
            primary: Some(Slot::ALL[0]),
        }
    }

    /// Begins a step as soon as its client is there.
    fn spawn(
        &self,
        link: Rc<Link>,
        calls: Arc<[Call]>,
        client: impl Future<Output = Result<Client, Answer>> + 'static,
    ) {
        link.statements.set(calls.iter().map(statements).sum());
        let answered = self.answered.clone();
        spawn_local(async move {
            let answer = match client.await {
                Ok(client) => link.step(client, &calls).await,
                Err(answer) => answer,
            };
            link.answer.replace(Some(answer));
            answered.send_replace(());
        });
    }

    /// Waits until the servers have closed these connections, if they do.
    async fn await_ends(&self, is_chosen: &dyn Fn(&Link) -> bool) {
        let have_ended = async || Ok(!self.links.iter().any(|link| is_chosen(link) && link.is_open()));
        // A cancellation also ends the whole run.
        let _ = self.servers.ctx().until_true(CLOSE_MAX * self.servers.scale(), have_ended).await;
    }

    /// Takes longer than the steps of these connections would, if they waited for nothing.
    async fn overtake(&self, connections: &[ConnectionId]) {
        let links = connections.iter().map(|id| &self.links[id.0]);
        let statements = links.clone().map(|link| link.statements.get()).max().unwrap_or_default();
        for _ in 0..OVERTAKERS_MAX.min(OVERTAKERS_MIN + statements) {
            sleep(OVERTAKER_PAUSE * self.servers.scale()).await;
            for link in links.clone() {
                self.servers.round_trip(link.service, link.node).await;
            }
        }
    }

    async fn fault_before_commit(
        &mut self,
        connection: ConnectionId,
        calls: Arc<[Call]>,
        faults: &[Action],
    ) -> Res<bool> {
        let link = self.links[connection.0].clone();
        let Ok(client) = timeout(MOMENT_MAX, link.take_client()).await else {
            return Ok(false);
        };
        if let Err(answer) = client {
            link.answer.replace(Some(answer));
            return Ok(false);
        }

        for fault in faults {
            self.act(fault).await?;
        }
        self.spawn(link, calls, std::future::ready(client));
        Ok(true)
    }

    async fn fault_before_reply(
        &mut self,
        connection: ConnectionId,
        calls: Arc<[Call]>,
        faults: &[Action],
    ) -> Res<bool> {
        let link = self.links[connection.0].clone();
        self.send(connection, calls);
        self.wait(&[connection], Patience::UpTo(MOMENT_MAX)).await;
        let Some(reply) = link.answer.borrow_mut().take_if(|it| it.is_success()) else { return Ok(false) };

        for fault in faults {
            self.act(fault).await?;
        }
        link.answer.replace(Some(if link.is_open() { reply } else { Answer::Unknown }));
        Ok(true)
    }
}

impl Driver for LiveDriver {
    fn is_single(&self) -> bool {
        matches!(self.servers, Servers::Single(_))
    }

    fn connect(&mut self, _session: &str, service: Service, node: Slot) -> ConnectionId {
        let endpoint = match &self.servers {
            Servers::Cluster(cluster) => Some(Endpoint::Node(cluster.ctx.clone(), node)),
            Servers::Single(machine) => {
                machine.server(service).map(|it| Endpoint::Single(it.port, it.login().map(str::to_owned)))
            }
        };
        let names = self.passed_variables.iter().filter(|_| service == Service::Sql);

        self.links.push(Rc::new(Link {
            service,
            node,
            endpoint,
            first_call: self.first_statement.clone().filter(|_| service == Service::Sql).map(Call::Sql),
            variables: RefCell::new(names.map(|name| (name.clone(), None)).collect()),
            client: Cell::default(),
            remote: OnceCell::new(),
            is_closed: Cell::default(),
            statements: Cell::default(),
            is_in_transaction: Cell::default(),
            answer: RefCell::default(),
        }));
        ConnectionId(self.links.len() - 1)
    }

    fn send(&mut self, connection: ConnectionId, calls: Arc<[Call]>) {
        let link = self.links[connection.0].clone();
        self.spawn(link.clone(), calls, async move { link.take_client().await });
    }

    async fn send_with_fault(
        &mut self,
        connection: ConnectionId,
        calls: Arc<[Call]>,
        moment: Moment,
        faults: &[Action],
    ) -> Res<bool> {
        match moment {
            Moment::BeforeCommit => self.fault_before_commit(connection, calls, faults).await,
            Moment::BeforeReply => self.fault_before_reply(connection, calls, faults).await,
            Moment::InCommit(_) => unreachable!("it is refused before the run"),
        }
    }

    async fn wait(&mut self, connections: &[ConnectionId], patience: Patience) {
        let is_answered = |(): &()| connections.iter().any(|id| self.links[id.0].answer.borrow().is_some());
        let patience_ends = Box::pin(async {
            if let Patience::UpTo(span) = patience {
                sleep(span).await;
            }
            self.overtake(connections).await;
        });

        let mut answers = self.answered.subscribe();
        tokio::select! {
            _ = answers.wait_for(is_answered) => {}
            () = patience_ends => {}
        }
    }

    fn take_answer(&mut self, connection: ConnectionId) -> Option<Answer> {
        self.links[connection.0].answer.take()
    }

    fn variables(&self, connection: ConnectionId) -> Variables {
        self.links[connection.0].variables.borrow().clone()
    }

    fn is_in_transaction(&self, connection: ConnectionId) -> bool {
        self.links[connection.0].is_in_transaction.get()
    }

    async fn close(&mut self, connection: ConnectionId) {
        let link = &*self.links[connection.0];
        link.is_closed.set(true);
        if let Some(Remote::Socket(relay)) = link.remote.get() {
            relay.hang_up();
            self.await_ends(&|other| std::ptr::eq(other, link)).await;
            // A server releases a session's locks just after it has closed the socket.
            self.servers.round_trip(link.service, link.node).await;
        }
        link.client.take();
    }

    async fn act(&mut self, action: &Action) -> Res<()> {
        let down = self.servers.act(action).await?;

        let is_down = |node: Slot| down.contains(&node);
        let is_primary_down = self.primary.is_some_and(is_down);
        self.await_ends(&|link| is_down(link.node) || link.service == Service::Cache && is_primary_down)
            .await;
        Ok(())
    }

    async fn settle(&mut self) -> Res<()> {
        let Servers::Cluster(cluster) = &mut self.servers else { return Ok(()) };
        let primary = cache_primary(&cluster.settle().await?);
        if primary != self.primary {
            self.primary = primary;
            // The nodes close these connections, unless the old primary hands them over.
            self.await_ends(&|link| link.service == Service::Cache).await;
        }
        Ok(())
    }

    async fn leader(&mut self) -> Option<Slot> {
        self.servers.leader().await
    }

    async fn serving(&mut self) -> Vec<Slot> {
        self.servers.serving().await
    }
}
