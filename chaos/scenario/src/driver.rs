//! The contract between the runner and a cluster.

use crate::{Action, Answer, Call, KnownTable, Moment, Service, Variables};
use plait_words::fail::Res;
use plait_words::slot::Slot;
use std::sync::Arc;
use std::time::Duration;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct ConnectionId(pub usize);

/// How long the runner waits for an answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Patience {
    /// Just long enough for a request that waits for nothing.
    Brief,
    UpTo(Duration),
}

impl Patience {
    /// After this time, a step without an expected answer counts as waiting, and the next line begins.
    pub const USUAL: Patience = Patience::UpTo(Duration::from_secs(3));
    /// After this time, a step counts as waiting for ever. The usual time-out of a lock is shorter.
    pub const LONGEST: Patience = Patience::UpTo(Duration::from_secs(LONGEST_SECONDS));
}

pub(crate) const LONGEST_SECONDS: u64 = 120;

/// A fresh cluster of three nodes that all serve, with n1 as the leader, or one server. It has the database `shop`.
///
/// A driver never retries a request, and never opens a connection a second time.
#[allow(async_fn_in_trait, reason = "a run stays on one thread")]
pub trait Driver {
    /// True if n1 is the only server.
    fn is_single(&self) -> bool;

    /// If the cluster has begun with the SQL state after the set-up: its present tables.
    fn tables_since_set_up(&self) -> Option<Vec<KnownTable>> {
        None
    }

    /// Lets the procedures on this session's later connections answer [`Answer::Pauses`] between their statements.
    /// [`Call::is_continue`] lets one go on. Real processes can't do that.
    fn pause_procedures(&mut self, _session: &str) {}

    /// Makes a connection, which is opened by its first request. One to the cache goes through `node` to the primary.
    fn connect(&mut self, session: &str, service: Service, node: Slot) -> ConnectionId;

    /// Begins to send these calls in turn, until one fails. [`Answer::followed_by`] joins their results.
    fn send(&mut self, connection: ConnectionId, calls: Arc<[Call]>);

    /// Like `send`, and makes the faults at that moment. Returns false if the moment does not come.
    async fn send_with_fault(
        &mut self,
        connection: ConnectionId,
        calls: Arc<[Call]>,
        moment: Moment,
        faults: &[Action],
    ) -> Res<bool>;

    /// Waits until one of these connections has an answer, or the patience ends.
    async fn wait(&mut self, connections: &[ConnectionId], patience: Patience);

    fn take_answer(&mut self, connection: ConnectionId) -> Option<Answer>;

    /// The user variables of an SQL connection after its last step. It has at least those that the cache needs.
    fn variables(&self, connection: ConnectionId) -> Variables;

    /// True if the connection's last success has left a transaction open.
    fn is_in_transaction(&self, connection: ConnectionId) -> bool;

    /// Closes a connection, even while it waits for an answer. Returns once a node that serves has released its locks.
    async fn close(&mut self, connection: ConnectionId);

    /// Does not wait for the cluster's reaction.
    async fn act(&mut self, action: &Action) -> Res<()>;

    /// Waits until the cluster has reacted to all actions: a majority serves if there is one, and the other nodes refuse.
    async fn settle(&mut self) -> Res<()>;

    /// The node to which the proxy would send a client.
    async fn leader(&mut self) -> Option<Slot>;

    /// The nodes that serve. Returns once they have applied all acknowledged writes.
    async fn serving(&mut self) -> Vec<Slot>;
}
