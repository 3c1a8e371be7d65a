//! The log's state as derived from its records, excluding the contents of entries.
//!
//! Writing and recovery both use [`State::apply`], so they always compute the same state.

use super::record::Body;
use super::{HardState, LogEntry, Witnesses};
use plait_base::{BootEpoch, Bytes, Index, Term};

#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub(super) struct State {
    /// Index and term of the entry just before the log's first entry.
    pub(super) base: (Index, Term),
    pub(super) last: Index,
    /// The first index of each term in the log.
    pub(super) terms: Vec<(Index, Term)>,
    pub(super) kept: Kept,
}

/// The part of the state that is written again whenever older records are removed.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub(super) struct Kept {
    pub(super) hard: HardState,
    pub(super) epoch: BootEpoch,
    pub(super) conf: Bytes,
    pub(super) witnesses: Witnesses,
}

impl State {
    pub(super) fn apply(&mut self, body: &Body) {
        match body {
            Body::Entry(LogEntry { index, term, .. }) => {
                self.terms.retain(|(from, _)| from < index);
                if self.terms.last().is_none_or(|(_, last)| last != term) {
                    self.terms.push((*index, *term));
                }
                self.last = *index;
            }
            Body::Hard(hard) => self.kept.hard = *hard,
            Body::Boot { epoch } => self.kept.epoch = *epoch,
            Body::Mark { witnesses } => self.kept.witnesses = **witnesses,
            Body::Base { base, fresh, kept, .. } => {
                if *fresh {
                    self.terms.clear();
                    self.last = base.0;
                }
                while self.terms.get(1).is_some_and(|(from, _)| *from <= base.0) {
                    self.terms.remove(0);
                }
                self.base = *base;
                self.last = self.last.max(base.0);
                self.kept = (*kept).clone();
            }
        }
    }

    /// The term of the entry at `index`; `None` if the log does not contain it.
    pub(super) fn term_at(&self, index: Index) -> Option<Term> {
        if index == self.base.0 {
            return Some(self.base.1);
        }
        let run = self.terms.iter().rev().find(|(from, _)| *from <= index);
        run.filter(|_| index > self.base.0 && index <= self.last).map(|(_, term)| *term)
    }
}
