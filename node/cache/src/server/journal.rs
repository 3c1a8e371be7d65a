//! The journal tells the simulator's model in which order, and at which times, a server has run its commands.
//!
//! The log can't tell this, because it carries only changes.
//! Invariant: keeping a journal changes no answer.

use super::{Role, Server};
use crate::args::{Args, Pipeline};
use crate::cache::Cache;
use crate::client::{Client, Door};
use plait_base::{Mono, Term};

/// A term, and the number of a batch in that term.
pub type BatchId = (Term, u64);

/// Identifies the state of a node's keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct KeysPosition {
    /// The last batch that the node has taken from the log.
    pub applied: BatchId,
    /// On a leader, the first batch that can carry a change that is made now.
    pub next: Option<BatchId>,
    /// Size of the changes that are in no batch yet.
    pub gathered_bytes: usize,
}

#[derive(Debug)]
pub enum JournalEntry {
    /// A client has connected.
    Opened {
        client: u64,
    },
    Ran(CommandRun),
    /// A round of commands begins. `time` is the cache's time, in ms since 1970.
    Round {
        at: Mono,
        role: Role,
        position: KeysPosition,
        time: u64,
    },
    /// A blocked command has got its answer without running again, as after a time-out.
    Unblocked {
        client: u64,
    },
    Closed {
        client: u64,
    },
    /// The primary has removed a key because of its expiry time, or for want of memory. A removal by a transaction or
    /// script that may write has no entry, because it is one of their changes.
    Removed {
        position: KeysPosition,
        time: u64,
        db: usize,
        key: Vec<u8>,
    },
}

/// A command that has ended or blocked. A transaction or a script is one command.
#[derive(Debug)]
pub struct CommandRun {
    pub client: u64,
    pub door: Door,
    pub position: KeysPosition,
    /// The cache's time, in ms since 1970.
    pub time: u64,
    pub command: Pipeline,
    /// If the command was blocked and has run again: the key whose change has caused that.
    pub woken_by: Option<Box<[u8]>>,
    /// Empty if the command has blocked. The answer may never be sent.
    pub answer: Vec<u8>,
}

impl Server {
    /// Returns the entries since the last call. A server makes none before the first call.
    pub fn take_journal(&mut self) -> Vec<JournalEntry> {
        self.journal.replace(Vec::new()).unwrap_or_default()
    }

    #[inline]
    pub(super) fn record(&mut self, entry: impl FnOnce() -> JournalEntry) {
        if let Some(journal) = &mut self.journal {
            journal.push(entry());
        }
    }

    pub(crate) fn record_removal(&mut self, cache: &Cache, time: u64, db: usize, key: &[u8]) {
        self.record(|| JournalEntry::Removed { position: cache.position(), time, db, key: key.to_vec() });
    }

    #[inline]
    pub(super) fn record_run(
        &mut self,
        cache: &Cache,
        client: &Client,
        time: u64,
        args: Args,
        answer: &[u8],
    ) {
        self.record(|| {
            JournalEntry::Ran(CommandRun {
                client: client.id,
                door: client.door,
                position: cache.position(),
                time,
                command: args.to_pipeline(),
                woken_by: client.woken_by.clone(),
                answer: answer.to_vec(),
            })
        });
    }
}
