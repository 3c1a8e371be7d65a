//! The log as Raft reads it. Its durable copy is the write-ahead log.
//!
//! A limited amount of the newest entries is kept in memory. Older entries are read back from disk when a
//! follower needs them. Raft is first told that they are not available yet ([`Log::take_wanted`]), and asks
//! again once they have been read ([`Log::offer`]).
//! Invariant: an entry stays in memory until it is both applied and durable on this node. Until then, Raft
//! reads the entry synchronously and cannot wait for the disk. The one exception is a start (`group::replay`).

use crate::wal::{HardState, Location, LogEntry};
use plait_base::{Index, Mono, Term};
use raft::eraftpb::{ConfState, Entry, EntryType, Snapshot};
use raft::{GetEntriesContext, RaftState, Storage, StorageError};
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

/// Approximate memory that an entry takes in addition to its data, in bytes.
const ENTRY_OVERHEAD_BYTES: u64 = 32;

/// An entry leaves memory after one to two times this long, even if there is room for it. A follower that keeps up has
/// it by then.
const RECENT: Duration = Duration::from_secs(2);

/// A state that is pinned and ready to be sent as a snapshot.
#[derive(Debug, Clone)]
pub(crate) struct Prepared {
    pub index: Index,
    pub term: Term,
    pub conf: ConfState,
}

/// An entry that is only on disk.
#[derive(Debug)]
struct Stored {
    term: Term,
    location: Location,
    /// The size of the log up to the end of this entry, with all entries that were cut.
    end: u64,
}

#[derive(Debug)]
struct Recent {
    entry: Entry,
    location: Location,
    end: u64,
}

#[derive(Debug)]
pub(crate) struct Log {
    hard: HardState,
    conf: ConfState,
    /// Index and term of the entry just before the start of the log.
    base: (Index, Term),
    /// The oldest entries, which are only on disk. `recent` follows them.
    stored: VecDeque<Stored>,
    recent: VecDeque<Recent>,
    recent_bytes: u64,
    /// The `end` of the last entry that was cut.
    base_end: u64,
    /// The entries up to this index leave memory at this time.
    aging: (Index, Mono),
    /// Total size of the entries appended after this node's startup checkpoint, in bytes. The value never
    /// decreases.
    appended_bytes: u64,
    /// Entries up to this index could not be read back from disk. A follower that needs them gets a snapshot.
    unreadable: Index,
    /// Raft's requests for entries that are only on disk, by first index.
    wanted: RefCell<BTreeMap<Index, Wanted>>,
    /// Entries that were just read back from disk. They are kept only until Raft has fetched them.
    offered: Vec<Entry>,
    pub prepared: Option<Prepared>,
    /// Set when Raft asked for a snapshot and none was prepared.
    pub snapshot_wanted: Cell<bool>,
}

#[derive(Debug)]
struct Wanted {
    context: GetEntriesContext,
    /// True if the disk read for these entries was already requested.
    asked: bool,
}

/// Entries to be read back from disk, in one range of one file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Range {
    pub first: Index,
    pub locations: Vec<Location>,
}

pub(crate) fn to_raft(e: &LogEntry) -> Entry {
    let mut entry = Entry { index: e.index.0, term: e.term.0, data: e.data.clone(), ..Entry::default() };
    entry.set_entry_type(if e.kind == 1 { EntryType::EntryConfChange } else { EntryType::EntryNormal });
    entry
}

pub(crate) fn from_raft(e: &Entry) -> LogEntry {
    LogEntry {
        index: Index(e.index),
        term: Term(e.term),
        kind: u8::from(e.get_entry_type() == EntryType::EntryConfChange),
        data: e.data.clone(),
    }
}

fn size(entry: &Entry) -> u64 {
    entry.data.len() as u64 + ENTRY_OVERHEAD_BYTES
}

impl Log {
    pub fn new(hard: HardState, conf: ConfState, base: (Index, Term)) -> Log {
        Log {
            hard,
            conf,
            base,
            stored: VecDeque::new(),
            recent: VecDeque::new(),
            recent_bytes: 0,
            base_end: 0,
            aging: (Index::ZERO, Mono(0)),
            appended_bytes: 0,
            unreadable: Index::ZERO,
            wanted: RefCell::default(),
            offered: Vec::new(),
            prepared: None,
            snapshot_wanted: Cell::new(false),
        }
    }

    pub fn first(&self) -> Index {
        self.base.0.next()
    }

    pub fn last(&self) -> Index {
        Index(self.base.0.0 + (self.stored.len() + self.recent.len()) as u64)
    }

    /// Index of the first entry in memory. If no entry is in memory, the index of the next entry to be appended.
    fn first_recent(&self) -> Index {
        Index(self.first().0 + self.stored.len() as u64)
    }

    /// The entry at `index`, if it is in memory.
    pub fn in_memory(&self, index: u64) -> Option<&Entry> {
        let at = index.checked_sub(self.first_recent().0)?;
        self.recent.get(at as usize).map(|recent| &recent.entry)
    }

    /// Size of all entries in bytes, in memory or not.
    pub fn bytes(&self) -> u64 {
        self.bytes_after(self.base.0)
    }

    /// Size of the entries after `index`, in bytes.
    pub fn bytes_after(&self, index: Index) -> u64 {
        self.end_of(self.last()) - self.end_of(index.min(self.last()))
    }

    pub fn memory_bytes(&self) -> u64 {
        self.recent_bytes
            + (self.recent.len() * size_of::<Recent>() + self.stored.len() * size_of::<Stored>()) as u64
    }

    fn end_of(&self, index: Index) -> u64 {
        let Some(at) = index.0.checked_sub(self.first().0) else { return self.base_end };
        match self.stored.get(at as usize) {
            Some(stored) => stored.end,
            None => self.recent[at as usize - self.stored.len()].end,
        }
    }

    pub fn appended_bytes(&self) -> u64 {
        self.appended_bytes
    }

    /// At start: entries up to `index` do not count as appended, because they are in the checkpoint.
    pub fn count_after(&mut self, index: Index) {
        self.appended_bytes = self.bytes_after(index);
    }

    /// At start: adds an entry that stays on disk. No entry may be in memory yet.
    pub fn push_stored(&mut self, term: Term, location: Location) {
        assert!(self.recent.is_empty(), "the entries in memory are the newest");
        let end = self.end_of(self.last()) + location.entry_bytes() + ENTRY_OVERHEAD_BYTES;
        self.stored.push_back(Stored { term, location, end });
    }

    pub fn term_at(&self, index: Index) -> Option<Term> {
        if index == self.base.0 {
            return Some(self.base.1);
        }
        let at = index.0.checked_sub(self.first().0)? as usize;
        match self.stored.get(at) {
            Some(stored) => Some(stored.term),
            None => self.recent.get(at - self.stored.len()).map(|recent| Term(recent.entry.term)),
        }
    }

    /// The entries after `index` that are in memory. All entries that are not applied yet are among them.
    pub fn recent_after(&self, index: Index) -> impl Iterator<Item = &Entry> {
        let skipped = index.next().0.saturating_sub(self.first_recent().0) as usize;
        self.recent.range(skipped.min(self.recent.len())..).map(|recent| &recent.entry)
    }

    /// Appends entries, each with its location on disk. Existing entries at or after the first new index are
    /// replaced.
    pub fn append(&mut self, entries: &[Entry], locations: &[Location]) {
        let Some(first) = entries.first() else { return };
        assert_eq!(entries.len(), locations.len(), "each entry has a location");
        assert!(
            first.index >= self.first_recent().0 && first.index <= self.last().0 + 1,
            "an append joins on to the log: {} after {}..={}",
            first.index,
            self.first_recent(),
            self.last()
        );
        while self.last().0 >= first.index {
            let gone = self.recent.pop_back().expect("what is replaced is in memory");
            self.recent_bytes -= size(&gone.entry);
        }
        for (entry, location) in entries.iter().zip(locations) {
            self.recent_bytes += size(entry);
            self.appended_bytes += size(entry);
            let end = self.end_of(self.last()) + size(entry);
            self.recent.push_back(Recent { entry: entry.clone(), location: *location, end });
        }
    }

    /// Removes the entries before the index `below`. The last removed entry becomes `base`.
    pub fn cut(&mut self, below: Index) {
        while self.first() < below {
            if let Some(gone) = self.stored.pop_front() {
                self.base_end = gone.end;
                self.base = (self.first(), gone.term);
            } else if let Some(Recent { entry, end, .. }) = self.recent.pop_front() {
                self.base_end = end;
                self.recent_bytes -= size(&entry);
                self.base = (Index(entry.index), Term(entry.term));
            } else {
                break;
            }
        }
    }

    /// Empties the log, because a snapshot has replaced it.
    pub fn reset(&mut self, base: (Index, Term), conf: ConfState) {
        *self = Log { appended_bytes: self.appended_bytes, ..Log::new(self.hard, conf, base) };
    }

    /// Removes the oldest entries from memory until at most `bytes_max` bytes are left. They stay on disk. Entries
    /// above `settled` stay in memory, because they are not yet both applied and on this node's disk.
    pub fn release(&mut self, bytes_max: u64, settled: Index) {
        while self.recent_bytes > bytes_max
            && let Some(Recent { entry, location, end }) =
                self.recent.pop_front_if(|recent| recent.entry.index <= settled.0)
        {
            self.recent_bytes -= size(&entry);
            self.stored.push_back(Stored { term: Term(entry.term), location, end });
        }
    }

    /// Removes the entries from memory that were `settled` a while ago, and frees the memory of a past burst.
    pub fn release_old(&mut self, now: Mono, settled: Index) {
        if now >= self.aging.1 {
            self.release(0, self.aging.0.min(settled));
            self.aging = (settled, now + RECENT);
            self.recent.shrink_to(4 * self.recent.len());
            self.stored.shrink_to(4 * self.stored.len());
        }
    }

    /// Returns the ranges that must be read from disk for Raft, each only once. A range begins where Raft wants to
    /// read, and has at most `bytes_max` bytes unless its first entry alone is larger.
    pub fn take_wanted(&mut self, bytes_max: u64) -> Vec<Range> {
        let first = self.first();
        let wanted = self.wanted.get_mut();
        // Drop requests for entries that have been removed from the log. Raft asks again with the next heartbeat,
        // and then sends a snapshot.
        wanted.retain(|from, _| *from >= first);
        let mut new = Vec::new();
        for (from, wanted) in wanted.iter_mut().filter(|(_, wanted)| !wanted.asked) {
            wanted.asked = true;
            new.push(*from);
        }
        new.into_iter().map(|from| self.range(from, bytes_max)).collect()
    }

    /// The entries from `first` on that one read of `bytes_max` bytes can fetch, and at least one.
    pub fn range(&self, first: Index, bytes_max: u64) -> Range {
        let mut locations: Vec<Location> = Vec::new();
        for Stored { location, .. } in self.stored.range((first.0 - self.first().0) as usize..) {
            let begin = *locations.first().unwrap_or(location);
            let fits = begin.file() == location.file() && location.end() - begin.at() <= bytes_max;
            if !fits && !locations.is_empty() {
                break;
            }
            locations.push(*location);
        }
        Range { first, locations }
    }

    /// Accepts entries that were read back from disk, starting at index `first`. The returned context tells Raft
    /// which request they answer. Call [`withdraw`](Self::withdraw) once Raft has taken them.
    pub fn offer(&mut self, first: Index, entries: Vec<Entry>) -> Option<GetEntriesContext> {
        self.offered = entries;
        self.wanted.get_mut().remove(&first).map(|wanted| wanted.context)
    }

    pub fn withdraw(&mut self) {
        self.offered.clear();
    }

    /// Notes that entries up to `index` cannot be read back from disk.
    pub fn lose(&mut self, index: Index) {
        self.unreadable = self.unreadable.max(index);
    }

    /// Returns the longest prefix of `entries` that fits into `max_size` bytes, but always at least one entry.
    fn within<'a>(entries: impl Iterator<Item = &'a Entry>, max_size: Option<u64>) -> Vec<Entry> {
        let mut bytes = 0;
        let mut list = Vec::new();
        for entry in entries {
            bytes += size(entry);
            if !list.is_empty() && max_size.is_some_and(|max| bytes > max) {
                break;
            }
            list.push(entry.clone());
        }
        list
    }
}

impl Storage for Log {
    fn initial_state(&self) -> raft::Result<RaftState> {
        let mut hard = raft::eraftpb::HardState::default();
        hard.term = self.hard.term.0;
        hard.vote = self.hard.vote;
        hard.commit = self.hard.commit.0;
        Ok(RaftState { hard_state: hard, conf_state: self.conf.clone() })
    }

    fn entries(
        &self,
        low: u64,
        high: u64,
        max_size: impl Into<Option<u64>>,
        context: GetEntriesContext,
    ) -> raft::Result<Vec<Entry>> {
        if low < self.first().0 || low <= self.unreadable.0 {
            return Err(raft::Error::Store(StorageError::Compacted));
        }
        assert!(high <= self.last().0 + 1, "nobody reads past the end of the log");
        let count = (high - low) as usize;
        if let Some(at) = low.checked_sub(self.first_recent().0) {
            let recent = self.recent.range(at as usize..).map(|recent| &recent.entry);
            return Ok(Log::within(recent.take(count), max_size.into()));
        }
        if self.offered.first().is_some_and(|first| first.index == low) {
            return Ok(Log::within(self.offered.iter().take(count), max_size.into()));
        }
        assert!(context.can_async(), "what Raft cannot wait for is in memory");
        self.wanted.borrow_mut().entry(Index(low)).or_insert(Wanted { context, asked: false });
        Err(raft::Error::Store(StorageError::LogTemporarilyUnavailable))
    }

    fn term(&self, index: u64) -> raft::Result<u64> {
        if index < self.base.0.0 {
            return Err(raft::Error::Store(StorageError::Compacted));
        }
        self.term_at(Index(index)).map(|t| t.0).ok_or(raft::Error::Store(StorageError::Unavailable))
    }

    fn first_index(&self) -> raft::Result<u64> {
        Ok(self.first().0)
    }

    fn last_index(&self) -> raft::Result<u64> {
        Ok(self.last().0)
    }

    fn snapshot(&self, request_index: u64, _to: u64) -> raft::Result<Snapshot> {
        match &self.prepared {
            Some(p) if p.index.0 >= request_index && p.index >= self.base.0.max(self.unreadable) => {
                let mut snapshot = Snapshot::default();
                snapshot.mut_metadata().index = p.index.0;
                snapshot.mut_metadata().term = p.term.0;
                snapshot.mut_metadata().set_conf_state(p.conf.clone());
                Ok(snapshot)
            }
            _ => {
                self.snapshot_wanted.set(true);
                Err(raft::Error::Store(StorageError::SnapshotTemporarilyUnavailable))
            }
        }
    }
}
