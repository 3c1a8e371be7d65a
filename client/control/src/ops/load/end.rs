//! Reads the state and the hash chain of each node after the load has ended.
//!
//! Two nodes that agree are enough for a verdict. Nodes that do not run are skipped. If a node runs but does
//! not serve, the wait for it is limited.

use super::connection::Connection;
use super::history::History;
use crate::account;
use crate::home::Place;
use crate::slot::Slot;
use crate::supervise::talk::{self, NodeState};
use plait_library::{Client, Policy};
use plait_load::{Outcome, Workload};
use serde_json::Value as Json;
use std::time::{Duration, Instant};

/// Timeout for two nodes to reach the same position and answer.
const SETTLE_MAX: Duration = Duration::from_secs(30);
/// Additional time to wait for the third node after two nodes have answered.
const THIRD_MAX: Duration = Duration::from_secs(5);
const ASK_MAX: Duration = Duration::from_secs(1);
const LOOK_EVERY: Duration = Duration::from_millis(20);
/// Maximum number of times that the nodes' final state is read. The read is repeated if the nodes differ
/// while unanswered transactions may still be applied.
const LOOKS_MAX: u32 = 3;

#[derive(Default)]
pub struct End {
    /// The nodes that were read, each with its state.
    pub seen: Vec<(Slot, Json)>,
    /// The nodes that were not read, each with the reason.
    pub skipped: Vec<(Slot, String)>,
    /// True if the hash chains are equal. `None`: no two nodes reached the same position.
    pub chains_equal: Option<bool>,
}

impl End {
    pub(super) fn nodes_agree(&self) -> bool {
        self.seen.windows(2).all(|pair| pair[0].1 == pair[1].1)
    }
}

/// Reads the final state of every node. In the history, the read of n1 is recorded under client number
/// `first`. `open` is true if some transactions got no answer.
pub(super) async fn look(
    place: &Place,
    work: &dyn Workload,
    clients: &[Client; 3],
    history: &mut History,
    (first, open): (usize, bool),
    waiting: impl Fn(&str),
) -> End {
    history.last_reads();
    let mut end = once(place, work, clients, history, first, &waiting).await;
    for _ in 1..LOOKS_MAX {
        if end.nodes_agree() || !open {
            break;
        }
        end = once(place, work, clients, history, first, &waiting).await;
    }
    end
}

async fn once(
    place: &Place,
    work: &dyn Workload,
    clients: &[Client; 3],
    history: &mut History,
    first: usize,
    waiting: &impl Fn(&str),
) -> End {
    let mut end = End { chains_equal: settle(place, waiting).await, ..End::default() };
    let view = talk::view(place).await.ok();
    let accounts = account::all(place, ASK_MAX).await;
    let mut slots = Slot::ALL;
    slots.sort_by_key(|slot| !accounts[slot.at()].serves());
    for slot in slots {
        let node = view.as_ref().map(|view| view.node(slot));
        if let Some(node) = node.filter(|node| node.state != NodeState::Running && !node.restarts) {
            end.skipped.push((slot, format!("it is {}", node.state.word())));
            continue;
        }
        waiting(&format!("reading {slot}"));
        let patience = if end.seen.len() >= 2 { THIRD_MAX } else { SETTLE_MAX };
        match read(&clients[slot.at()], work, history, (first + slot.at(), slot.at()), patience).await {
            Ok(seen) => end.seen.push((slot, seen)),
            Err(why) => end.skipped.push((slot, why)),
        }
    }
    end.seen.sort_by_key(|(slot, _)| *slot);
    end
}

/// Reads the state of a node. Repeats the read until it succeeds or the time is over.
async fn read(
    client: &Client,
    work: &dyn Workload,
    history: &mut History,
    (reader, node): (usize, usize),
    patience: Duration,
) -> Result<Json, String> {
    let client = client.with(Policy::once(patience));
    let deadline = Instant::now() + patience;
    loop {
        let why = match Connection::open(&client).await {
            Ok(mut connection) => {
                let txn = work.last_reads().remove(0);
                history.begins(reader, node, &txn);
                let end = connection.take(txn).await;
                history.ends(reader, &end);
                if end.outcome == Outcome::Yes {
                    return Ok(end.value);
                }
                end.error.unwrap_or_default()
            }
            Err(error) => error.to_string(),
        };
        if Instant::now() >= deadline {
            return Err(why);
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
}

/// Waits until all serving nodes (at least two) are at the same position. Returns whether their hash chains
/// are equal at that position.
async fn settle(place: &Place, waiting: &impl Fn(&str)) -> Option<bool> {
    let deadline = Instant::now() + SETTLE_MAX;
    loop {
        let accounts = account::all(place, ASK_MAX).await;
        let agree = account::chains_agree(&accounts);
        let seqnos: Vec<Option<u64>> =
            accounts.iter().filter(|a| a.serves()).map(|a| a.number("seqno")).collect();
        let together = seqnos.len() >= 2 && seqnos.iter().all(|seqno| *seqno == seqnos[0]);
        if agree == Some(false) || (together && agree.is_some()) || Instant::now() >= deadline {
            return agree;
        }
        waiting(&format!("nodes are at {seqnos:?}"));
        tokio::time::sleep(LOOK_EVERY).await;
    }
}
