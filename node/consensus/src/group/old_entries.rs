//! Old log entries: how long they are kept, and how they are read back from disk.
//!
//! A member that was away needs the entries that it missed. While the other nodes still have these entries,
//! the member catches up from the log. Once they are cut, it needs a snapshot, whose cost grows with the size
//! of the whole state. So a node keeps the old entries that a member lacks, up to
//! [`Config::log_bytes_max`](super::Config), if it has heard from that member in the last minute. For a member
//! that is being refilled the bound is higher, because a cut would waste the snapshot that it is receiving.
//! Both bounds give way to the space on the disk.
//! Only the newest entries are in memory (see [`Log`](crate::log::Log)). Reads are asynchronous, like writes.

use super::{Effect, Member, hard_state};
use crate::event::Event;
use crate::log::{Range, to_raft};
use crate::zoo::{self, Bug};
use plait_base::{Bytes, Index, Mono, Now, Slot, disk};
use std::time::Duration;

/// No entries are kept for a member that was silent for longer than this. It will need a snapshot.
const SILENCE_MAX: Duration = Duration::from_secs(60);
/// Entries that all members have stay in memory only up to this size.
const UNNEEDED_BYTES_MAX: u64 = 1 << 20;

/// The state of another member's log, as far as this node knows it.
#[derive(Debug, Default, Clone, Copy)]
pub(super) struct PeerLog {
    /// The last committed entry that is on that member's disk.
    pub stored: Index,
    /// When the last message of that member arrived; `None` if none has arrived since this node started.
    pub heard: Option<Mono>,
    /// When that member last said that it is being refilled, or that it offers a snapshot.
    pub refilled: Option<Mono>,
}

impl Member {
    /// Reports that two checkpoints of this node cover all entries before the index `below`. A later tick removes
    /// these entries from the log, once no other member needs them.
    pub fn cut(&mut self, below: Index) {
        self.group.needless_below = below.min(self.group.applied);
    }

    pub fn log_bytes_after(&self, index: Index) -> u64 {
        self.group.raw.store().bytes_after(index)
    }

    pub fn log_closed_bytes(&self) -> u64 {
        self.group.wal.closed_bytes()
    }

    pub fn limit_log_on_disk(&mut self, bytes_max: u64) {
        self.group.wal.disk_bytes_max = bytes_max;
    }

    pub fn log_memory_bytes(&self) -> u64 {
        self.group.raw.store().memory_bytes()
    }

    /// At a tick: cuts entries that no member needs any more, and removes old entries from memory.
    pub(super) fn tick_old_entries(&mut self, now: Now) {
        let memory_bytes = self.config.log_memory_bytes;
        let group = &mut self.group;
        let settled = group.applied.min(group.durable_last);
        group.raw.mut_store().release(memory_bytes, settled);
        // Memory that is freed soon is used again while the CPU still has it in its cache.
        let everywhere =
            self.config.slot.others().map(|slot| group.peers[slot.at()].stored).fold(settled, Index::min);
        group.raw.mut_store().release(UNNEEDED_BYTES_MAX, everywhere);
        group.raw.mut_store().release_old(now.mono, settled);
        let (log, below) = (self.group.raw.store(), self.group.needless_below);
        let mut kept =
            self.config.slot.others().filter_map(|slot| self.bytes_kept_for(slot, now.mono, below));
        // Writers must not wait for entries that only another node needs, so these go before the disk's limit is reached.
        let has_space = self.group.wal.closed_bytes() <= self.group.wal.disk_bytes_max / 4 * 3;
        if below > log.first() && !(has_space && kept.any(|bytes_max| log.bytes() <= bytes_max)) {
            self.cut_now(below);
        }
    }

    /// The size up to which the log is kept for the member in `slot`. `None` if that member lacks no entry before the
    /// index `below`, neither now nor after installing the offered snapshot.
    fn bytes_kept_for(&self, slot: Slot, now: Mono, below: Index) -> Option<u64> {
        let (group, config) = (&self.group, &self.config);
        group.members.in_slot(slot)?;
        let (log, peer) = (group.raw.store(), group.peers[slot.at()]);
        let is_recent = |at: Option<Mono>| at.is_some_and(|at| now.since(at) <= SILENCE_MAX);
        let stored =
            if peer.stored.next() < log.first() { log.prepared.as_ref()?.index } else { peer.stored };
        let is_refilled = is_recent(peer.refilled)
            || group.snapshots.contains_key(&slot)
            || self.snapshot_for(slot).is_some();
        // With a large cache, the entries before the snapshot alone can exceed the bound.
        let for_refill = config.log_refill_bytes_max.saturating_add(log.bytes() - log.bytes_after(stored));
        let more = if is_refilled && !zoo::on(Bug::LogCutUnderTransfer) { for_refill } else { 0 };
        (is_recent(peer.heard) && stored.next() < below).then_some(config.log_bytes_max.max(more))
    }

    fn cut_now(&mut self, below: Index) {
        let group = &mut self.group;
        let hard = hard_state(&group.raw);
        group.raw.mut_store().cut(below);
        let mut ops = Vec::new();
        group.wal.cut(below, hard, &mut ops);
        let token = self.persist(ops);
        self.await_persist(token, 0, None, Vec::new(), None);
        self.event(Event::LogCut { below });
    }

    /// Starts disk reads for entries that Raft wants to send but are no longer in memory.
    pub(super) fn read_old_entries(&mut self) {
        let bytes_max = self.config.entry_bytes_max as u64;
        for range in self.group.raw.mut_store().take_wanted(bytes_max) {
            self.read_range(range);
        }
    }

    pub(super) fn read_range(&mut self, range: Range) {
        let (first, last) = (range.locations[0], range.locations[range.locations.len() - 1]);
        self.read_token += 1;
        let (token, at) = (self.read_token, first.at());
        self.group.reading.insert(token, range);
        self.effects.push(Effect::Read(disk::Read { token, file: first.file(), at, bytes: last.end() - at }));
    }

    /// Handles the result of an [`Effect::Read`].
    pub fn read_done(&mut self, token: u64, found: Result<Bytes, String>) {
        let group = &mut self.group;
        let Some(range) = group.reading.remove(&token) else { return };
        let entries =
            found.and_then(|bytes| group.wal.read_back(&range.locations, &bytes).map_err(str::to_owned));
        let log = group.raw.mut_store();
        let is_as_logged = |(index, entry): (u64, &crate::wal::LogEntry)| {
            let index = Index(index);
            // If an entry was removed from the log during the read, its term cannot be checked.
            entry.index == index && log.term_at(index).is_none_or(|term| term == entry.term)
        };
        let entries = entries.and_then(|entries| match (range.first.0..).zip(&entries).all(is_as_logged) {
            true => Ok(entries),
            false => Err("another record stands in its place".to_owned()),
        });
        if let Some(replay) = &mut group.replay {
            return self.effects.extend(replay.take(entries));
        }

        let entries = entries.unwrap_or_else(|why| {
            // A node that needs these entries will get a snapshot. This node goes on without them.
            let last = Index(range.first.0 + range.locations.len() as u64 - 1);
            log.lose(last);
            self.effects.push(Effect::Event(Event::EntriesUnreadable { first: range.first, last, why }));
            Vec::new()
        });
        if let Some(context) = log.offer(range.first, entries.iter().map(to_raft).collect()) {
            group.raw.on_entries_fetched(context);
        }
        group.raw.mut_store().withdraw();
    }
}
