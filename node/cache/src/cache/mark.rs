//! A mark is a savepoint in the wave that is being gathered. A command can roll back to a mark, which undoes
//! all later changes.
//!
//! Scripts need this, because a script that fails must leave nothing behind. A long-running command can also
//! keep its wave open, so that no part of its changes is committed alone.

use super::Cache;
use crate::batch::Effect;
use crate::value::Blob;

/// A savepoint in a wave. It is valid until the wave ends.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Mark {
    wave: u64,
    effects: usize,
    undo: usize,
    messages: usize,
}

impl Cache {
    /// Marks the current point in the wave. `None` on a replica, where commands change nothing.
    pub(crate) fn mark(&self) -> Option<Mark> {
        let lead = self.lead.as_ref()?;
        let (effects, gathered) = (lead.effects.0.len(), &lead.gathered);
        Some(Mark { wave: self.wave, effects, undo: gathered.undo.len(), messages: gathered.messages.len() })
    }

    /// Keeps the present wave open, or lets it end.
    pub(crate) fn hold_wave(&mut self, holds: bool) {
        if let Some(lead) = &mut self.lead {
            lead.holds_wave = holds;
        }
    }

    /// Bytes of the changes since a mark.
    pub(crate) fn bytes_since(&self, mark: &Mark) -> usize {
        self.lead.as_ref().map_or(0, |lead| lead.effects.0.len() - mark.effects)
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
        // Answers may wait for this wave, so it must end even if no change is left in it. Removing a setting that does
        // not exist is a change without an effect.
        Effect::Setting { name: Blob::default(), value: None }.encode(&mut lead.effects);
        undo.into_iter().rev().for_each(|undo| self.keyspace.undo(undo, wave));
    }
}
