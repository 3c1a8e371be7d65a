//! A mark is a savepoint in the current wave (a group of changes that are committed together). Rolling back
//! to a mark undoes all later changes.
//!
//! Scripts and transactions need marks, because a failed one must leave no changes behind. A long-running command can also
//! keep its wave open, so that all its changes are committed together.

use super::Cache;
use crate::batch::Effect;
use crate::value::Blob;

/// A savepoint in a wave (a group of changes). It is valid until the wave ends.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Mark {
    wave: u64,
    effects: usize,
    undo: usize,
    messages: usize,
    memory_bytes: usize,
}

impl Cache {
    /// Marks the current point in the wave. `None` on a replica, where commands change nothing.
    pub(crate) fn mark(&self) -> Option<Mark> {
        let lead = self.lead.as_ref()?;
        let (effects, gathered) = (lead.effects.0.len(), &lead.gathered);
        let (undo, messages) = (gathered.undo.len(), gathered.messages.len());
        Some(Mark {
            wave: self.wave,
            effects,
            undo,
            messages,
            memory_bytes: self.keyspace.bytes_with_settings(),
        })
    }

    /// If `holds` is true, keeps the current wave of changes open. Otherwise allows the wave to end.
    pub(crate) fn hold_wave(&mut self, holds: bool) {
        if let Some(lead) = &mut self.lead {
            lead.holds_wave = holds;
        }
    }

    /// Size of the changes made since `mark`, in bytes.
    pub(crate) fn bytes_since(&self, mark: &Mark) -> usize {
        self.lead.as_ref().map_or(0, |lead| lead.effects.0.len() - mark.effects)
    }

    /// Number of the changes made since `mark`.
    pub(crate) fn changes_since(&self, mark: &Mark) -> usize {
        self.lead.as_ref().map_or(0, |lead| lead.gathered.undo.len() - mark.undo)
    }

    /// The memory that the keys have gained since `mark`, in bytes.
    pub(crate) fn growth_since(&self, mark: &Mark) -> usize {
        self.keyspace.bytes_with_settings().saturating_sub(mark.memory_bytes)
    }

    /// Size of the changes in the current wave, in bytes.
    pub(crate) fn gathered_bytes(&self) -> usize {
        self.lead.as_ref().map_or(0, |lead| lead.effects.0.len())
    }

    /// Undoes all changes since `mark`, and discards the messages published since then.
    pub(crate) fn return_to(&mut self, mark: &Mark) {
        assert_eq!(self.wave, mark.wave, "the wave of the mark is still open");
        let wave = self.wave;
        let lead = self.lead();
        if lead.effects.0.len() == mark.effects {
            return;
        }
        lead.effects.0.truncate(mark.effects);
        lead.gathered.messages.truncate(mark.messages);
        let undo = lead.gathered.undo.split_off(mark.undo);
        // Answers may be waiting for this wave, so it must be proposed even if all its changes were undone. To keep
        // the wave non-empty, add a no-op: the removal of a setting that does not exist.
        Effect::Setting { name: Blob::default(), value: None }.encode(&mut lead.effects);
        undo.into_iter().rev().for_each(|undo| self.keyspace.undo(undo, wave));
    }
}
