//! Reports: a node tells the two others how far it has applied the log. Each node computes the stable index from them.
//!
//! Usually only the node that proposed an entry waits for it to become stable. So a report leaves at once only in
//! these cases, and otherwise at the next tick:
//! - It is the first one for that peer since the last tick. An idle cluster thus delays no report, and the leader can
//!   measure how late a follower is (`lease/lateness.rs`).
//! - The peer waits for it: the peer has proposed the entry, or has asked. A node asks by sending its own report twice.
//! - This node waits, and needs the leader's word, because some node does not count for the stable index.
//! - Other messages go to that peer anyway.
//!
//! In a room with a primary nobody waits for reports, so they leave only at a tick.
//! Invariant: a report is true whenever it arrives, so these rules affect only speed.

use super::{Effect, Member, RoomState};
use crate::message::Message;
use plait_base::{Index, Lane, Now, Room, Slot};

/// The exchange of reports about one room. The arrays are by slot.
#[derive(Debug, Default)]
pub(super) struct Reports {
    /// The last index that was reported to each peer.
    told: [Index; 3],
    /// True if a peer has had a report since the last tick.
    is_told_since_tick: [bool; 3],
    /// The index in each peer's last report.
    heard: [Index; 3],
    /// Each node, including this one, waits for reports up to this index.
    awaited: [Index; 3],
}

impl Reports {
    /// Notes that the node in `slot` waits until `index` is stable.
    pub fn awaited_by(&mut self, slot: Slot, index: Index) {
        let awaited = &mut self.awaited[slot.at()];
        *awaited = index.max(*awaited);
    }

    /// Counts everything up to `index` as reported, and nothing after it.
    pub fn set_told(&mut self, index: Index) {
        self.told = [index; 3];
        self.is_told_since_tick = [false; 3];
    }
}

impl RoomState {
    fn owes_report(&self, to: Slot) -> bool {
        self.concerned > self.reports.told[to.at()]
    }

    fn is_report_urgent(&self, me: Slot, to: Slot, leader: Option<Slot>) -> bool {
        let reports = &self.reports;
        let is_awaited_by = |slot: Slot| reports.awaited[slot.at()] > reports.told[to.at()];
        let needs_leader = self.stable.known() > self.stable.applied_by_all();

        !reports.is_told_since_tick[to.at()]
            || is_awaited_by(to)
            || leader == Some(to) && needs_leader && is_awaited_by(me)
    }

    /// Returns the report for a peer, and counts it as sent.
    fn report(&mut self, to: Slot) -> Message {
        self.reports.told[to.at()] = self.concerned;
        self.reports.is_told_since_tick[to.at()] = true;
        Message::Applied { room: self.room, index: self.concerned, chain: self.chain }
    }
}

impl Member {
    pub(super) fn peer_applied(&mut self, now: Now, from: Slot, room: Room, index: Index, chain: u64) {
        let me = self.config.slot;
        let state = self.group.room_mut(room);
        state.stable.heard(from, index);
        if let Some(grants) = &mut state.grants {
            grants.report(now.mono, me, from, index);
        }

        let before = std::mem::replace(&mut state.reports.heard[from.at()], index);
        if before == index {
            state.reports.awaited_by(from, index);
        }
        self.effects.push(Effect::PeerApplied { slot: from, room, index, chain });
    }

    /// Asks the peers that have not reported `index` for their reports, unless those are due anyway.
    pub fn await_stable(&mut self, room: Room, index: Index) {
        let me = self.config.slot;
        let state = self.group.room_mut(room);
        let index = index.min(state.concerned);
        if room.has_primary() || index <= state.stable.known().max(state.reports.awaited[me.at()]) {
            return;
        }

        state.reports.awaited_by(me, index);
        for to in me.others() {
            if state.stable.applied_by(to) < index {
                let report = state.report(to);
                self.outbox.entry((to, Lane::Fast)).or_default().extend([report.clone(), report]);
            }
        }
    }

    /// Sends the reports that cannot wait.
    pub(super) fn send_urgent_reports(&mut self) {
        let (me, leader) = (self.config.slot, self.leader());
        for to in me.others() {
            self.send_reports(to, |state| {
                !state.room.has_primary() && state.is_report_urgent(me, to, leader)
            });
        }
    }

    /// Adds the reports for a peer to the messages that go to it anyway.
    pub(super) fn add_reports(&mut self, to: Slot) {
        if Lane::ALL.into_iter().any(|lane| self.outbox.contains_key(&(to, lane))) {
            self.send_reports(to, |state| !state.room.has_primary());
        }
    }

    /// At a tick: sends all reports that have waited.
    pub(super) fn tick_reports(&mut self) {
        for to in self.config.slot.others() {
            self.send_reports(to, |_| true);
        }
        for state in &mut self.group.rooms {
            state.reports.is_told_since_tick = [false; 3];
        }
    }

    fn send_reports(&mut self, to: Slot, is_due: impl Fn(&RoomState) -> bool) {
        for state in &mut self.group.rooms {
            if state.owes_report(to) && is_due(state) {
                self.outbox.entry((to, Lane::Fast)).or_default().push(state.report(to));
            }
        }
    }
}
