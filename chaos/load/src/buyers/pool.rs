//! Keeps the connections that are not in use, so that a request need not log in again.

use crate::client::{Connection, Network};
use crate::{Answer, Commit, Got, Outcome, Service, Slot};
use std::cell::RefCell;

/// A request that was not acknowledged.
#[derive(Debug, Clone)]
pub(super) struct Failure {
    pub outcome: Outcome,
    pub why: String,
}

struct Idle<C> {
    service: Service,
    node: Option<Slot>,
    connection: C,
}

pub(super) struct Pool<'a, N: Network> {
    network: &'a N,
    idle: RefCell<Vec<Idle<N::Connection>>>,
}

impl<'a, N: Network> Pool<'a, N> {
    pub fn new(network: &'a N) -> Pool<'a, N> {
        Pool { network, idle: RefCell::default() }
    }

    /// An idle connection to a node, or to the proxy (`None`), or else a new one.
    pub async fn take(&self, service: Service, node: Option<Slot>) -> Result<N::Connection, Failure> {
        let position =
            self.idle.borrow().iter().rposition(|idle| idle.service == service && idle.node == node);
        match position {
            Some(position) => Ok(self.idle.borrow_mut().remove(position).connection),
            None => {
                self.network.connect(service, node).await.map_err(|why| Failure { outcome: Outcome::No, why })
            }
        }
    }

    /// Sends one request on a connection from [`Pool::take`], and keeps the connection if the request is acknowledged.
    pub async fn ask_on(
        &self,
        mut connection: N::Connection,
        (service, node): (Service, Option<Slot>),
        text: &str,
    ) -> Result<Got, Failure> {
        let answer = connection.ask(text).await;
        let outcome = answer.outcome(Commit::Implicit);
        let why = match answer {
            Answer::Done(got) => {
                self.idle.borrow_mut().push(Idle { service, node, connection });
                return Ok(got);
            }
            Answer::Refused { code, text } => format!("error {code}: {text}"),
            Answer::Declined(why) | Answer::Lost(why) => why,
        };

        // The other connections to this server have probably ended too, and a write on one of them would be unknown.
        self.forget(service, node);
        Err(Failure { outcome, why })
    }

    pub async fn ask(&self, service: Service, node: Option<Slot>, text: &str) -> Result<Got, Failure> {
        let connection = self.take(service, node).await?;
        self.ask_on(connection, (service, node), text).await
    }

    pub fn forget(&self, service: Service, node: Option<Slot>) {
        self.idle.borrow_mut().retain(|idle| idle.service != service || idle.node != node);
    }

    /// Closes the idle connections to all services of a node.
    pub fn forget_node(&self, node: Slot) {
        self.idle.borrow_mut().retain(|idle| idle.node != Some(node));
    }
}
