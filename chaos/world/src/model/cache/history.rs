//! All versions of the model's keys: those that each primary has made, and those that the log has committed.
//!
//! Nothing is undone. The versions of a deposed primary are just never committed. Of a batch, only the header is read.

use plait_base::{Index, Term};
use plait_replica::cache::batch::Batch;
use plait_replica::cache::{BatchId, CommandRun, Door, KeysPosition, Keyspace};
use std::collections::BTreeMap;
use std::rc::Rc;

#[derive(Default, Clone)]
struct CommittedKeys {
    keys: Rc<Keyspace>,
    /// The cache's time, in ms since 1970.
    time: u64,
    /// The entry that has committed them.
    index: Index,
}

pub(super) struct History {
    /// The keys after each wave, by its first batch.
    made: BTreeMap<BatchId, Rc<Keyspace>>,
    /// The keys after each committed wave, by its last batch.
    committed: BTreeMap<BatchId, CommittedKeys>,
    /// The number of committed batches of each term.
    batches: BTreeMap<Term, u64>,
    /// The term of the last committed entry.
    pub term: Term,
}

impl History {
    pub fn new() -> History {
        let committed = BTreeMap::from([(BatchId::default(), CommittedKeys::default())]);
        History { made: BTreeMap::new(), committed, batches: BTreeMap::new(), term: Term::ZERO }
    }

    fn committed_at(&self, batch: BatchId) -> &CommittedKeys {
        self.committed.range(..=batch).next_back().expect("the empty keys come first").1
    }

    fn last_made(&self, (term, number): BatchId) -> Option<BatchId> {
        self.made.range((term, 0)..=(term, number)).next_back().map(|(batch, _)| *batch)
    }

    /// The newest committed keys up to this batch.
    pub fn committed_keys(&self, batch: BatchId) -> Rc<Keyspace> {
        self.committed_at(batch).keys.clone()
    }

    pub fn last_commit(&self) -> BatchId {
        *self.committed.keys().next_back().expect("the empty keys come first")
    }

    /// Returns whether the whole wave of this batch is committed.
    pub fn is_committed(&self, batch: BatchId) -> bool {
        self.commit_of(batch).is_some()
    }

    /// The last batch of this batch's wave, and its entry; `None` if the wave is not committed.
    pub fn commit_of(&self, (term, number): BatchId) -> Option<(BatchId, Index)> {
        let (last, keys) = self.committed.range((term, number)..=(term, u64::MAX)).next()?;
        Some((*last, keys.index))
    }

    /// Returns whether a node at this position has taken the whole wave of this batch from the log.
    pub fn is_applied(&self, batch: BatchId, position: KeysPosition) -> bool {
        self.commit_of(batch).is_some_and(|(last, _)| last <= position.applied)
    }

    /// Returns whether the log has reached a later term without the wave of this batch.
    pub fn is_lost(&self, batch: BatchId) -> bool {
        batch.0 < self.term && !self.is_committed(batch)
    }

    /// The time of the last change that a node at this position has taken from the log.
    pub fn logged_time(&self, position: KeysPosition) -> u64 {
        self.committed_at(position.applied).time
    }

    /// The batch with a leader's newest change in its term, if any.
    pub fn last_change(&self, position: KeysPosition) -> Option<BatchId> {
        self.last_made(position.next?)
    }

    /// The keys that a node must have at this position.
    pub fn keys_at(&self, position: KeysPosition) -> Rc<Keyspace> {
        match self.last_change(position) {
            Some(batch) => self.made[&batch].clone(),
            None => self.committed_keys(position.applied),
        }
    }

    /// Notes a node's keys after a command. They may be the same as before.
    pub fn change(&mut self, position: KeysPosition, keys: Rc<Keyspace>) -> Result<(), String> {
        if !Rc::ptr_eq(&keys, &self.keys_at(position)) {
            let batch = position.next.ok_or("a node has changed keys without being the leader")?;
            self.made.insert(batch, keys);
        }
        Ok(())
    }

    /// Follows a batch in a committed entry of `term`.
    pub fn commit(&mut self, term: Term, index: Index, batch: &Batch) {
        let count = self.batches.entry(term).or_default();
        if batch.term != term || batch.number != *count + 1 {
            return;
        }
        *count += 1;

        if batch.ends {
            let id = (term, batch.number);
            let before = self.committed_at(id);
            let keys = self.last_made(id).map_or(&before.keys, |made| &self.made[&made]).clone();
            let time = before.time.max(batch.time);
            self.committed.insert(id, CommittedKeys { keys, time, index });
        }
    }

    /// Checks that a follower uses the time of the log, and that a primary is not behind that time.
    pub fn check_time(&self, run: &CommandRun) -> Result<(), String> {
        let logged = self.logged_time(run.position);
        let is_allowed = match run.door {
            Door::Primary => run.time >= logged,
            Door::Replica => run.time == logged || run.position.next.is_some(),
        };
        if !is_allowed {
            return Err(format!("a command has run at the time {}, but the log is at {logged}", run.time));
        }
        Ok(())
    }
}
