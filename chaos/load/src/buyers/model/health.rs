//! The health checks of the modelled site. Their times are those of HAProxy in the real one, at a timing scale of 1.

use super::{Model, Server, UnitState, Units};
use crate::Service;
use crate::client::Network;
use crate::tasks::within;
use std::time::Duration;

const CHECK_EVERY: Duration = Duration::from_millis(250);
/// The time until the next check after one has failed.
const RECHECK_AFTER: Duration = Duration::from_millis(50);
const CHECK_MAX: Duration = Duration::from_secs(1);
/// After this many failed checks in a row, a server gets no new requests.
const FAILURES_MAX: u32 = 2;
/// A node that is not ready keeps its requests for this long. An election is shorter, and a network partition is not.
const UNREADY_MAX: Duration = Duration::from_secs(2);
/// A node that can't serve refuses a read of a table, but may answer `SELECT 1`.
const CHECK: &str = "SELECT id FROM plait_products WHERE id = 1";

#[derive(Debug, Default, Clone, Copy)]
pub(super) struct Health {
    failures: u32,
    unready_since: Option<Duration>,
}

impl Health {
    pub fn is_ready(self) -> bool {
        self.unready_since.is_none()
    }

    fn after_failure(self, now: Duration) -> Health {
        let failures = self.failures.saturating_add(1);
        let is_unready = failures >= FAILURES_MAX;
        Health { failures, unready_since: self.unready_since.or(is_unready.then_some(now)) }
    }
}

impl<N: Network + Units> Model<'_, N> {
    /// True if the level in front has given the server up. It then ends the server's connections too.
    pub(super) fn is_out(&self, server: &Server) -> bool {
        let Some(since) = server.health.get().unready_since else { return false };
        self.state(server) == UnitState::Paused || self.network.now() >= since + UNREADY_MAX * self.scale
    }

    async fn passes_check(&self, server: &Server) -> bool {
        self.while_paused(server).await;
        match (self.state(server), server.node) {
            (UnitState::Running, Some(node)) => self.pool.ask(Service::Sql, Some(node), CHECK).await.is_ok(),
            (state, _) => state == UnitState::Running,
        }
    }

    /// Checks one server for ever.
    pub(super) async fn keep_checking(&self, server: &Server) {
        loop {
            let passes =
                within(self.network, CHECK_MAX * self.scale, self.passes_check(server)).await == Some(true);
            let health = if passes {
                Health::default()
            } else {
                server.health.get().after_failure(self.network.now())
            };
            server.health.set(health);

            // A process that has ended has lost its pages and its connections.
            if self.state(server) >= UnitState::Stopped {
                server.pages.borrow_mut().clear();
                if let Some(node) = server.node {
                    self.pool.forget_node(node);
                }
            }

            let is_in_doubt = !passes && health.is_ready();
            self.network.sleep(if is_in_doubt { RECHECK_AFTER } else { CHECK_EVERY }).await;
        }
    }
}
