//! Triggers a fault when a node reaches a given point in the protocol.
//!
//! A point is recognised by the node's output: a frame by its messages, an event by its name. To save time,
//! outputs are examined only while a fault is waiting for a point.

use super::World;
use super::process::Death;
use super::story::Level;
use crate::plan::Point;
use plait_base::Slot;
use plait_consensus::{Event as Consensus, Sign};
use plait_replica::{Event, Frame, Output, TransferMessage};

/// True if `output` shows that the node has reached `point`.
fn is_at(point: Point, from: Slot, output: &Output) -> bool {
    match (point, output) {
        (Point::Send, Output::Send { .. })
        | (Point::Persist, Output::Persist(_))
        | (Point::Checkpoint, Output::Checkpoint(_))
        | (Point::Reply, Output::Reply { .. })
        | (Point::Applied, Output::Event(Event::Ordered { .. }))
        | (Point::Elected, Output::Event(Event::Consensus(Consensus::Elected { .. })))
        | (Point::IdsReserved, Output::Event(Event::IdsReserved { .. }))
        | (Point::CheckpointBegun, Output::Event(Event::CheckpointBegun { .. }))
        | (Point::CheckpointDone, Output::Event(Event::CheckpointDone { .. }))
        | (Point::SnapshotInstalled, Output::Event(Event::Consensus(Consensus::SnapshotInstalled { .. }))) => {
            true
        }
        (_, Output::Send { bytes, .. }) => {
            let sign = sign(point);
            if sign.is_none() && point != Point::SnapshotChunk {
                return false;
            }
            match Frame::decode(from, bytes) {
                Ok(Frame::Snapshot(TransferMessage::Chunk { .. })) => point == Point::SnapshotChunk,
                Ok(frame) => frame.messages().iter().any(|message| Some(message.sign()) == sign),
                Err(_) => false,
            }
        }
        _ => false,
    }
}

/// The kind of message that signals this point; `None` if no message does.
fn sign(point: Point) -> Option<Sign> {
    Some(match point {
        Point::Append => Sign::Append,
        Point::AppendAck => Sign::AppendAck,
        Point::VoteAsk => Sign::VoteAsk,
        Point::VoteDurable | Point::VoteGrant => Sign::VoteGrant,
        Point::LeaseGrant => Sign::LeaseGrant,
        Point::Stable => Sign::Stable,
        _ => return None,
    })
}

impl World {
    /// Returns the protocol points that `output` signals, if a fault is waiting for them. Element 0 is for a
    /// fault of this node, and element 1 is for a fault of all nodes.
    pub(super) fn points_at(&self, slot: Slot, output: &Output) -> [Option<Point>; 2] {
        let waits =
            [self.hosts[slot.at()].crash_on.map(|on| on.point), self.site_off.map(|(_, point)| point)];
        waits.map(|point| point.filter(|point| is_at(*point, slot, output)))
    }

    /// Called when the node reaches the point `here`. Returns true if a fault strikes.
    pub(super) fn crash_point(&mut self, slot: Slot, here: Point) -> bool {
        if self.site_off_at(here) {
            self.at_point[here as usize] += 1;
            return true;
        }
        let Some(on) = &mut self.hosts[slot.at()].crash_on else { return false };
        if on.point != here {
            return false;
        }
        on.left = on.left.saturating_sub(1);
        if on.left > 0 {
            return false;
        }
        let (fault, kill) = (on.fault, on.kill);
        self.hosts[slot.at()].crash_on = None;
        self.hosts[slot.at()].held_down += 1;
        self.blame(fault);
        self.at_point[here as usize] += 1;
        if self.tells(Level::Story) {
            let id = self.plan.faults[fault].id;
            let how = if kill { "is killed" } else { "loses power" };
            self.tell("world", format!("{slot} {how} {}", here.say()), Some(id));
        }
        self.die(slot, if kill { Death::Kill } else { Death::Power { tear: true } });
        true
    }
}

/// A fault that is triggered when a node reaches a given point in the protocol.
#[derive(Debug, Clone, Copy)]
pub struct CrashOn {
    pub fault: usize,
    pub point: Point,
    /// How many more times the node must reach the protocol point before the fault is triggered.
    pub left: u32,
    pub kill: bool,
}
