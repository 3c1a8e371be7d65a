//! Accounts for acknowledged writes to `async` databases that a primary had to undo.
//!
//! Such writes are *undecided* at first, because the next leader may have them in its log and commit them.
//! When an entry of a later term is applied, the number of the last accepted batch shows which writes are
//! lost.

use super::{Cache, Wave};
use crate::batch::Effect;
use plait_base::{Bytes, Term};
use std::collections::VecDeque;
use std::fmt;

/// A wave of changes that was undone although some of its writes had been acknowledged.
#[derive(Debug, Clone)]
pub(super) struct Undecided {
    term: Term,
    /// Number of the wave's last batch.
    last: u64,
    writes: u64,
    effects: Bytes,
}

/// A report of the acknowledged writes that were undone in one term. `Display` prints one change per line.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Loss {
    pub term: Term,
    /// True if the writes are definitely lost. If false, a later leader may still commit them, and another report
    /// will follow.
    pub is_certain: bool,
    /// Number of affected commands, transactions and scripts. 0 means that all undone writes were later
    /// committed.
    pub writes: u64,
    waves: Vec<Bytes>,
}

impl Loss {
    fn new(term: Term, is_certain: bool, waves: &[Undecided]) -> Loss {
        let writes = waves.iter().map(|wave| wave.writes).sum();
        Loss { term, is_certain, writes, waves: waves.iter().map(|wave| wave.effects.clone()).collect() }
    }
}

impl fmt::Display for Loss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let state = if self.is_certain { "are lost" } else { "may be lost" };
        writeln!(f, "# {} acknowledged writes of term {} {state}.", self.writes, self.term)?;
        writeln!(f, "# The list also has unacknowledged changes that were made together with them.")?;
        for effect in self.waves.iter().flat_map(|wave| Effect::all(wave)) {
            match effect {
                Effect::Key { db, key, change } => {
                    writeln!(f, "db {db} \"{}\" {change}", key.escape_ascii())?
                }
                Effect::Rename { from, to } => {
                    let (old, new) = (from.1.escape_ascii(), to.1.escape_ascii());
                    writeln!(f, "db {} \"{old}\" rename to db {} \"{new}\"", from.0, to.0)?;
                }
                Effect::Flush { db } => writeln!(f, "db {db} flush")?,
                // These effects are not listed: each either changes no key, or is acknowledged only after its commit.
                Effect::Swap { .. } | Effect::Setting { .. } | Effect::Publish(_) => {}
            }
        }
        Ok(())
    }
}

impl Cache {
    /// Records that writes of this wave are being acknowledged to a client. Does nothing if the wave is
    /// committed.
    pub(crate) fn acknowledged(&mut self, wave: u64, writes: u64) {
        let Some(lead) = self.lead.as_mut().filter(|_| wave > self.settled) else { return };
        // Uncommitted waves have consecutive numbers, and the wave being gathered comes last.
        let open = lead.open.get_mut((wave - self.settled - 1) as usize);
        open.unwrap_or(&mut lead.gathered).acknowledged += writes;
    }

    /// Remembers the acknowledged writes of waves that are being undone.
    pub(super) fn note_undecided(&mut self, term: Term, undone: &VecDeque<Wave>) {
        let from = self.undecided.len();
        for Wave { last, acknowledged, effects, .. } in undone.iter().filter(|wave| wave.acknowledged > 0) {
            self.undecided.push(Undecided {
                term,
                last: *last,
                writes: *acknowledged,
                effects: effects.clone(),
            });
        }
        if self.undecided.len() > from {
            self.news.losses.push(Loss::new(term, false, &self.undecided[from..]));
        }
    }

    /// Reports whether undone writes were lost or committed, for all terms that have ended.
    pub(super) fn decide(&mut self) {
        let over: Vec<Undecided> = self.undecided.extract_if(.., |wave| wave.term < self.entered).collect();
        for waves in over.chunk_by(|a, b| a.term == b.term) {
            let term = waves[0].term;
            let committed = self.counted.get(&term).copied().unwrap_or(0);
            let first_lost = waves.partition_point(|wave| wave.last <= committed);
            self.news.losses.push(Loss::new(term, true, &waves[first_lost..]));
        }
    }
}
