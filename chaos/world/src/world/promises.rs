//! Compares the nodes' frames, commits and events with their disks, for the invariant [`promise`](crate::invariant::promise).

use super::World;
use super::host::Host;
use crate::model::CopyCount;
use crate::zoo::WorldBug;
use plait_base::disk::Op;
use plait_base::{Bytes, Digest, Index, PROTOCOL, Room, Slot, Term, Writer, codec};
use plait_consensus::Proposal;
use plait_replica::Frame;
use plait_replica::reference::{AppliedOp, RoomVerdict};
use plait_replica::tree::{self, Change, Chunk, Data};

/// Decodes a frame, also one of the simulated next build. That differs only in the protocol's number.
fn decode(from: Slot, bytes: &Bytes) -> Result<Frame, codec::Error> {
    match Frame::decode(from, bytes) {
        Err(codec::Error::Protocol(_)) => {
            let mut body = Writer::new();
            body.u16(PROTOCOL).raw(&Frame::sound(bytes)?[size_of::<u16>()..]);
            Frame::decode(from, &Frame::seal(body))
        }
        decoded => decoded,
    }
}

/// The chunk that an operation names without carrying its bytes, if any.
fn chunk_beside_log(proposal: &Proposal) -> Option<Chunk> {
    if proposal.id.room != Room::Files {
        return None;
    }
    match tree::Op::decode_with_terms(&proposal.op).ok()?.0.change {
        Change::Write { data: Data { chunk, bytes: None }, .. } | Change::Merge { chunk, .. } => Some(chunk),
        _ => None,
    }
}

/// The chunks whose bytes have come with the log.
#[derive(Default)]
pub(super) struct LoggedChunks {
    /// In the order of their entries.
    chunks: Vec<(Index, Digest)>,
    /// For each node, the last entry that is checked. `None` if it may have just loaded a state.
    pub checked: [Option<Index>; 3],
}

impl LoggedChunks {
    pub fn follow(&mut self, index: Index, ops: &[AppliedOp]) {
        for applied in ops.iter().filter(|it| matches!(it.verdict, RoomVerdict::Files(Ok(_)))) {
            if let Ok((op, _)) = tree::Op::decode_with_terms(&applied.op)
                && let Change::Write { data: Data { chunk, bytes: Some(_) }, .. } = op.change
            {
                self.chunks.push((index, chunk.name));
            }
        }
    }
}

impl World {
    /// In the playground, a person provokes the consequence of a broken promise. A disk that lies is left to `ack`.
    fn checks_promises(&self) -> bool {
        self.hand.is_none() && self.bug != Some(WorldBug::NoSync)
    }

    fn majority(&self) -> usize {
        if self.judge.acks.is_single { 1 } else { 2 }
    }

    /// Passes the writes that have reached a node's disk to the checks, and returns them.
    pub(super) fn note_durable(&mut self, slot: Slot) -> Vec<Op> {
        let ops = self.host(slot).disk.journal();
        for op in &ops {
            self.judge.acks.durable(slot, op);
            if self.checks_promises() {
                self.judge.promises.durable(slot, op);
            }
        }
        ops
    }

    pub(super) fn check_frame(&mut self, from: Slot, to: Slot, bytes: &Bytes) {
        if !self.checks_promises() {
            return;
        }

        let majority = self.majority();
        let found = match decode(from, bytes) {
            Ok(Frame::Consensus(envelope)) => self.judge.promises.sent(from, to, &envelope, majority),
            Ok(Frame::Contents(message)) => match message.stored() {
                Some(name) if !self.hosts[from.at()].contents.has_stored(&name) => {
                    Err(format!("acknowledges chunk {name} before that is on its disk"))
                }
                _ => Ok(()),
            },
            _ => Ok(()),
        };
        if let Err(why) = found {
            self.judge.broken("promise", format!("{from} {why}"));
        }
    }

    /// Checks an entry that a node takes for committed. The models tie each acknowledged write to such an entry.
    pub(super) fn check_commit(&mut self, index: Index, term: Term, group: &[Proposal]) {
        if !self.checks_promises() {
            return;
        }

        let copies = self.judge.promises.holders(index.0, term.0).count();
        if copies < self.majority() {
            self.judge.broken(
                "promise",
                format!("entry {index} is committed, but it is on only {copies} of the disks"),
            );
        }

        for Chunk { name, .. } in group.iter().filter_map(chunk_beside_log) {
            let may_have_lost = |host: &Host| host.destroyed || host.wiped || host.from_copy;
            let holders =
                self.hosts.iter().filter(|host| may_have_lost(host) || host.contents.has_stored(&name));
            let copies = holders.take(self.majority()).count();
            if copies < self.majority() {
                self.judge.broken(
                    "promise",
                    format!("entry {index} names a chunk that is on only {copies} of the disks"),
                );
            }
        }
    }

    /// Checks that a node has a finished checkpoint, now that its log gives up the entries before `first`.
    pub(super) fn check_log_start(&mut self, slot: Slot, first: Index) {
        if self.checks_promises() && self.hosts[slot.at()].kv.newest_index().next() < first {
            let what =
                format!("{slot} drops its log before entry {first}, but no checkpoint has those entries");
            self.judge.broken("promise", what);
        }
    }

    /// Checks that a node lets a checkpoint pass an entry only when the entry's contents are in its packs.
    pub(super) fn check_logged_chunks(&mut self, slot: Slot) {
        let is_checked = self.checks_promises();
        let host = &self.hosts[slot.at()];
        let (Some(machine), Some(observer), true) = (&host.machine, &mut self.observer, is_checked) else {
            return;
        };

        let (applied, kept) = machine.contents_positions();
        let LoggedChunks { chunks, checked } = &mut observer.logged_chunks;
        let checked = checked[slot.at()].get_or_insert(applied);
        let first = chunks.partition_point(|(index, _)| index <= checked);
        *checked = kept.max(*checked);

        let has = |name: &Digest| host.contents.kept().contains(name) || host.contents.has_stored(name);
        let mut released = chunks[first..].iter().take_while(|(index, _)| *index <= kept);
        if let Some((index, _)) = released.find(|(_, name)| machine.uses_chunk(name) && !has(name)) {
            self.judge
                .broken("promise", format!("{slot} gives up entry {index} before its content is on disk"));
        }
    }

    pub(super) fn check_copy_count(&mut self, slot: Slot, count: CopyCount) {
        let CopyCount { index, term, followers } = count;
        let found = self.judge.promises.holders(index.0, term.0).filter(|holder| *holder != slot).count();
        if found < followers && self.checks_promises() {
            let what = format!(
                "{slot} says that {followers} followers have entry {index}, but only {found} have it"
            );
            self.judge.broken("promise", what);
        }
    }
}
