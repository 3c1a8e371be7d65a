//! Records this node's events.
//!
//! *State events* (roles, leases, checkpoints) are rare. They are kept in memory and all written to a file.
//! *Flow events* occur in every transaction. They are kept only in memory, and formatted only on request.

use crate::lines::Lines;
use plait_base::{Now, Slot, Wall};
use plait_replica::Event;
use plait_replica::event::Class;
use serde_json::{Map, Value, json};
use std::collections::VecDeque;
use std::sync::{Arc, Mutex};
use tokio::sync::watch;

/// Estimated memory that one flow event takes, in bytes.
const FLOW_EVENT_BYTES: usize = 160;

/// The position of a state event, and the event as JSON.
type Line = (u64, Arc<str>);

/// The latest state events with their positions. Shared with the tasks that stream them.
#[derive(Debug, Clone)]
pub struct Ring {
    lines: Arc<Mutex<VecDeque<Line>>>,
    newest: watch::Sender<u64>,
    lines_max: usize,
}

impl Ring {
    fn new(lines_max: usize) -> Ring {
        Ring { lines: Arc::default(), newest: watch::Sender::new(0), lines_max }
    }

    fn push(&self, position: u64, line: Arc<str>) {
        let mut lines = self.lines.lock().expect("nothing panics with the ring's lock held");
        lines.push_back((position, line));
        if lines.len() > self.lines_max {
            lines.pop_front();
        }
        drop(lines);
        self.newest.send_replace(position);
    }

    /// Returns the events after a position, oldest first.
    pub fn after(&self, position: u64) -> Vec<Line> {
        let lines = self.lines.lock().expect("nothing panics with the ring's lock held");
        lines.iter().skip_while(|(at, _)| *at <= position).cloned().collect()
    }

    /// Returns a receiver that is notified of each new event.
    pub fn watch(&self) -> watch::Receiver<u64> {
        self.newest.subscribe()
    }
}

/// All events of one node.
pub struct Events {
    node: Slot,
    /// Microseconds by which a fault has shifted this node's wall clock. Events get the unshifted time, so that the
    /// events of all nodes and of their supervisor can be put in one order.
    shift_us: i64,
    position: u64,
    ring: Ring,
    flow: VecDeque<(Now, Event)>,
    flow_max: usize,
    lines: Option<Lines>,
    state: u64,
    flowed: u64,
}

impl Events {
    /// `lines` writes the event file; it is `None` in a simulation.
    pub fn new(node: Slot, ring_max: usize, flow_bytes_max: usize, lines: Option<Lines>) -> Events {
        Events {
            node,
            shift_us: 0,
            position: 0,
            ring: Ring::new(ring_max),
            flow: VecDeque::new(),
            flow_max: flow_bytes_max / FLOW_EVENT_BYTES,
            lines,
            state: 0,
            flowed: 0,
        }
    }

    pub fn ring(&self) -> Ring {
        self.ring.clone()
    }

    /// Records the current shift of the wall clock, which is subtracted from the times of later events.
    pub fn set_shift(&mut self, shift_us: i64) {
        self.shift_us = shift_us;
    }

    /// Subtracts the injected clock shift from a time.
    pub fn unshifted(&self, now: Now) -> Now {
        Now { wall: Wall(now.wall.0.saturating_sub(self.shift_us)), ..now }
    }

    /// Number of state events and of flow events since the start.
    pub fn counts(&self) -> (u64, u64) {
        (self.state, self.flowed)
    }

    pub fn add(&mut self, now: Now, event: Event) {
        match event.class() {
            Class::State => {
                self.state += 1;
                tracing::info!("{event}");
                self.note(now, event.name(), event.fields());
            }
            Class::Flow => {
                self.flowed += 1;
                // A ring uses all of its capacity in turn, so the capacity must not double past the limit.
                if self.flow.len() == self.flow.capacity() && self.flow.len() * 2 > self.flow_max {
                    self.flow.reserve_exact(self.flow_max + 1 - self.flow.len());
                }
                self.flow.push_back((now, event));
                if self.flow.len() > self.flow_max {
                    self.flow.pop_front();
                }
            }
        }
    }

    /// Records an event that comes from the host rather than the machine, such as an injected fault.
    pub fn note(&mut self, now: Now, name: &str, mut fields: Vec<(&'static str, String)>) {
        // Programs may know the room of a lease under either name.
        if name.starts_with("lease_") || name == "predecessor_awaited" {
            let room = fields.iter().find(|(key, _)| *key == "room");
            fields.extend(room.map(|(_, room)| ("strand", room.clone())));
        }
        self.position += 1;
        let line: Arc<str> = line(self.node, Some(self.position), self.unshifted(now), name, fields).into();
        if let Some(lines) = &self.lines {
            lines.event(line.to_string());
        }
        self.ring.push(self.position, line);
    }

    /// Writes the list of rolled-back cache writes to a file beside the event log.
    pub fn keep_loss(&self, loss: plait_replica::cache::Loss) {
        if let Some(lines) = &self.lines {
            lines.loss(loss);
        }
    }

    /// Returns the latest flow events as lines of JSON.
    pub fn flow(&self) -> Vec<String> {
        self.flow
            .iter()
            .map(|(now, event)| line(self.node, None, self.unshifted(*now), event.name(), event.fields()))
            .collect()
    }
}

fn line(
    node: Slot,
    position: Option<u64>,
    now: Now,
    name: &str,
    fields: Vec<(&'static str, String)>,
) -> String {
    let facts: Map<String, Value> =
        fields.into_iter().map(|(name, value)| (name.to_owned(), Value::String(value))).collect();
    let mut event = json!({
        "schema": "plait.event/1",
        "node": node.to_string(),
        "wall_us": now.wall.0,
        "mono_us": now.mono.0 / 1000,
        "event": name,
        "facts": facts,
    });
    if let Some(position) = position {
        event["position"] = position.into();
    }
    event.to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn event(n: u64) -> Event {
        Event::CheckpointFailed { generation: n, why: "a \"quoted\" reason".into() }
    }

    #[test]
    fn state_events_have_positions_and_the_oldest_goes_first() {
        let mut events = Events::new(Slot::ALL[0], 3, 1000, None);
        (1..=5).for_each(|n| events.add(Now::default(), event(n)));
        let ring = events.ring();
        assert_eq!(ring.after(0).iter().map(|(at, _)| *at).collect::<Vec<_>>(), [3, 4, 5]);
        assert_eq!(ring.after(4).len(), 1);
        let line: Value = serde_json::from_str(&ring.after(4)[0].1).unwrap();
        assert_eq!(line["event"], "checkpoint_failed");
        assert_eq!(line["facts"]["why"], "a \"quoted\" reason");
        assert_eq!(line["node"], "n1");
    }

    #[test]
    fn a_wrong_clock_does_not_change_the_order_of_events() {
        let mut events = Events::new(Slot::ALL[0], 3, 1000, None);
        let at = |wall_us| Now { wall: Wall(wall_us), ..Now::default() };
        events.add(at(1_000), event(1));
        events.set_shift(3_600_000_000);
        events.add(at(3_600_002_000), event(2));
        let lines = events.ring().after(0);
        let times =
            lines.iter().map(|(_, line)| serde_json::from_str::<Value>(line).unwrap()["wall_us"].clone());
        assert_eq!(times.collect::<Vec<_>>(), [1_000, 2_000]);
    }

    #[test]
    fn flow_events_stay_within_their_memory() {
        let mut events = Events::new(Slot::ALL[0], 3, FLOW_EVENT_BYTES * 10, None);
        (0..100).for_each(|n| events.add(Now::default(), Event::Held { seqno: plait_replica::Seqno(n) }));
        assert_eq!(events.flow().len(), 10);
        assert!(events.flow()[9].contains("\"99\""), "{}", events.flow()[9]);
        assert!(events.ring().after(0).is_empty());
    }
}
