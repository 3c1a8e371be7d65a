//! What a forwarding door concludes from its readiness checks: where new connections go, and whose are closed.

use crate::slot::Slot;
use std::time::Duration;
use tokio::time::Instant;

/// A node loses its connections only after this number of failed checks in a row.
const FAILURES_MIN: u32 = 2;

#[derive(Debug, Default)]
pub(super) struct Routes {
    /// The node to which new connections go; `None` if no node is ready.
    pub main: Option<Slot>,
    pub connections: [usize; 3],
    /// How often the connections to each node were closed.
    pub ended: [u64; 3],
    /// True if only one node can serve at a time, so that connections to any other node are useless.
    is_exclusive: bool,
    had_main: bool,
    nodes: [Node; 3],
}

#[derive(Debug, Default, Clone, Copy)]
struct Node {
    /// Start of the first failed check, and the number of failed checks since then. `None` after a good check.
    out: Option<(Instant, u32)>,
    /// Number of signs that the node may have failed, and the number before the start of the last finished check.
    signs: u64,
    checked: u64,
    /// New connections wait until `checked` has reached this number.
    awaited: u64,
}

/// A readiness check that is under way.
pub(super) struct Check {
    slot: Slot,
    began: Instant,
    signs: u64,
}

impl Routes {
    pub fn new(is_exclusive: bool) -> Routes {
        Routes { is_exclusive, ..Routes::default() }
    }

    /// The facts for which new connections and the checks wait.
    pub fn signals(&self) -> (Option<Slot>, [(u64, u64); 3]) {
        (self.main, self.nodes.map(|node| (node.checked, node.awaited)))
    }

    /// True if any node may become the main one, and none has been yet.
    pub fn is_untouched(&self) -> bool {
        !self.is_exclusive && !self.had_main
    }

    /// True if this node must be checked.
    pub fn matters(&self, slot: Slot) -> bool {
        self.main.is_none_or(|main| main == slot) || self.connections[slot.at()] > 0 || self.is_doubted(slot)
    }

    /// Notes that a node has closed a connection. Its client may connect again before the next regular check.
    pub fn suspect(&mut self, slot: Slot) {
        self.nodes[slot.at()].signs += 1;
    }

    /// Makes new connections wait for a new check of this node.
    pub fn doubt(&mut self, slot: Slot) {
        self.suspect(slot);
        self.arrive(slot, true);
    }

    /// Notes a new connection for this node. It must wait until [`checked`](Self::checked) has reached the result.
    pub fn arrive(&mut self, slot: Slot, is_running: bool) -> u64 {
        self.nodes[slot.at()].signs += u64::from(!is_running && !self.is_doubted(slot));
        let node = &mut self.nodes[slot.at()];
        node.awaited = node.signs;
        node.awaited
    }

    pub fn checked(&self, slot: Slot) -> u64 {
        self.nodes[slot.at()].checked
    }

    /// True if new connections wait for a check of this node.
    pub fn is_doubted(&self, slot: Slot) -> bool {
        let node = self.nodes[slot.at()];
        node.checked < node.awaited
    }

    pub fn begin_check(&self, slot: Slot, now: Instant) -> Check {
        Check { slot, began: now, signs: self.nodes[slot.at()].signs }
    }

    /// Takes the result of a check. `grace` is how long a node keeps its connections while it is not ready.
    pub fn end_check(
        &mut self,
        Check { slot, began, signs }: Check,
        is_ready: bool,
        now: Instant,
        grace: Duration,
    ) {
        let node = &mut self.nodes[slot.at()];
        let (since, failures) = node.out.unwrap_or((began, 0));
        node.checked = signs;
        node.out = (!is_ready).then_some((since, failures.saturating_add(1)));
        // A node that is back after a short time takes the new connections again, because most clients are there.
        let has_fewer =
            |main: Slot| !self.is_exclusive && self.connections[main.at()] < self.connections[slot.at()];
        if is_ready && self.main.is_none_or(has_fewer) {
            if self.main.is_none() {
                // While no node serves, the others are not out by their own fault.
                self.nodes.iter_mut().for_each(|node| node.out = node.out.map(|_| (now, 0)));
            }
            (self.main, self.had_main) = (Some(slot), true);
        } else if !is_ready && self.main == Some(slot) {
            self.main = None;
        }
        let Some(main) = self.main else { return };
        let is_long = |(since, failures)| failures >= FAILURES_MIN && now.duration_since(since) >= grace;
        for other in Slot::ALL.into_iter().filter(|other| *other != main && self.connections[other.at()] > 0)
        {
            if self.is_exclusive || other == slot && self.nodes[other.at()].out.is_some_and(is_long) {
                self.ended[other.at()] += 1;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const GRACE: Duration = Duration::from_secs(1);

    /// Runs checks, each given as node, start in ms, end in ms and result. n1 is the main node and has clients.
    fn after(is_exclusive: bool, checks: &[(usize, u64, u64, bool)]) -> (Option<usize>, u64) {
        let (mut routes, zero) = (Routes::new(is_exclusive), Instant::now());
        routes.connections[0] = 5;
        for (node, from, to, is_ready) in [(1, 0, 0, true)].iter().chain(checks) {
            let check = routes.begin_check(Slot::ALL[node - 1], zero + Duration::from_millis(*from));
            routes.end_check(check, *is_ready, zero + Duration::from_millis(*to), GRACE);
        }
        (routes.main.map(|main| main.at() + 1), routes.ended[0])
    }

    #[test]
    fn one_late_check_closes_nothing() {
        let late = [(1, 0, 5000, false), (2, 5000, 5001, true), (1, 5200, 5201, true)];
        assert_eq!(after(false, &late[..2]), (Some(2), 0));
        assert_eq!(after(false, &late), (Some(1), 0));
        assert_eq!(after(true, &[late[0], (2, 5000, 5001, false), late[2]]), (Some(1), 0));
    }

    #[test]
    fn an_election_closes_nothing_however_long_it_takes() {
        let checks =
            [(1, 0, 1, false), (1, 9000, 9001, false), (2, 9010, 9011, true), (1, 9025, 9026, false)];
        assert_eq!(after(false, &checks), (Some(2), 0));
    }

    #[test]
    fn a_node_that_stays_out_loses_its_connections() {
        let checks = [(1, 0, 500, false), (2, 500, 501, true), (1, 700, 1200, false), (1, 1400, 1900, false)];
        assert_eq!(after(false, &checks[..3]), (Some(2), 0));
        assert_eq!(after(false, &checks), (Some(2), 1));
        assert_eq!(after(true, &checks[..2]), (Some(2), 1), "the cache has another primary");
    }

    #[test]
    fn after_a_closed_connection_a_new_one_waits_for_a_check_that_began_later() {
        let (mut routes, n1, now) = (Routes::new(true), Slot::ALL[0], Instant::now());
        let early = routes.begin_check(n1, now);
        routes.suspect(n1);
        assert!(!routes.is_doubted(n1), "nobody waits yet");
        routes.arrive(n1, true);
        routes.end_check(early, true, now, GRACE);
        assert!(routes.is_doubted(n1));
        routes.end_check(routes.begin_check(n1, now), true, now, GRACE);
        assert!(!routes.is_doubted(n1));
    }
}
