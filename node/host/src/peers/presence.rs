//! Tracks which peers are connected. A peer is connected if its fast lane is open in both directions.
//!
//! The fast lane never carries large frames, so it closes only if the peer or the network fails. Bulk lanes
//! are ignored: a broken bulk connection is reopened and causes no election.
//! Invariant: reports about a peer alternate between `Up` and `Down`, starting with `Up`, no matter how
//! quickly connections open and close.

use plait_base::Slot;
use plait_replica::{Input, Lane};
use std::sync::{Arc, Mutex, MutexGuard};
use tokio::sync::mpsc;

/// The direction of a connection: `Out` if this node opened it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Way {
    Out = 0,
    In = 1,
}

#[derive(Debug)]
pub struct Presence {
    peers: Mutex<[Peer; 3]>,
    nudge: mpsc::Sender<()>,
    cuts: Arc<crate::shim::Cuts>,
}

#[derive(Debug, Default, Clone, Copy)]
struct Peer {
    /// Number of open fast-lane connections in each direction. An old and a new connection may overlap.
    open: [u32; 2],
    up: bool,
    tell_down: bool,
    tell_up: bool,
}

impl Presence {
    /// Creates the tracker, and a receiver that is notified of changes. One notification may stand for several
    /// changes.
    pub fn new(cuts: Arc<crate::shim::Cuts>) -> (Arc<Presence>, mpsc::Receiver<()>) {
        let (nudge, nudges) = mpsc::channel(1);
        (Arc::new(Presence { peers: Mutex::default(), nudge, cuts }), nudges)
    }

    fn peers(&self) -> MutexGuard<'_, [Peer; 3]> {
        self.peers.lock().expect("nothing panics with the presence lock held")
    }

    /// Counts a new connection as open until the returned guard is dropped. Returns `None` for all lanes except
    /// the fast lane.
    pub fn opened(self: &Arc<Presence>, peer: Slot, way: Way, lane: Lane) -> Option<Open> {
        if lane != Lane::Fast {
            return None;
        }
        let mut peers = self.peers();
        let state = &mut peers[peer.at()];
        state.open[way as usize] += 1;
        if !state.up && state.open.iter().all(|count| *count > 0) {
            state.up = true;
            state.tell_up = true;
            let _ = self.nudge.try_send(());
        }
        Some(Open { presence: self.clone(), peer, way })
    }

    fn closed(&self, peer: Slot, way: Way) {
        let mut peers = self.peers();
        let state = &mut peers[peer.at()];
        let count = &mut state.open[way as usize];
        *count -= 1;
        if *count == 0 && state.up {
            state.up = false;
            state.tell_up = false;
            // While an injected fault cuts the link, the machine must not learn that a connection has closed.
            state.tell_down = !self.cuts.cut(peer);
            let _ = self.nudge.try_send(());
        }
    }

    pub fn is_up(&self, peer: Slot) -> bool {
        self.peers()[peer.at()].up
    }

    /// Appends the changes that the machine has not been given yet.
    pub fn news(&self, out: &mut Vec<Input>) {
        for (slot, peer) in Slot::ALL.into_iter().zip(self.peers().iter_mut()) {
            if std::mem::take(&mut peer.tell_down) {
                out.push(Input::Down { peer: slot });
            }
            if std::mem::take(&mut peer.tell_up) {
                out.push(Input::Up { peer: slot });
            }
        }
    }
}

/// Guard of an open connection of the fast lane. It is dropped when the connection's task ends or is cancelled.
#[derive(Debug)]
pub struct Open {
    presence: Arc<Presence>,
    peer: Slot,
    way: Way,
}

impl Drop for Open {
    fn drop(&mut self) {
        self.presence.closed(self.peer, self.way);
    }
}
