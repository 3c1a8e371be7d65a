//! Decides whether `EXEC` must give nil: a watched key has changed or expired on the client's node since `WATCH`.
//!
//! A change counts even if a later one has restored the value. A change that was rolled back may count.

use super::history::History;
use plait_replica::cache::{BatchId, CommandRun, DATABASES, KeysPosition, Keyspace, Value};
use std::collections::BTreeMap;

/// A database and a name.
type DbKey = (usize, Vec<u8>);

#[derive(Debug, Default, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Abort {
    #[default]
    Forbidden,
    Allowed,
    Required,
}

#[derive(Clone)]
pub(super) struct WatchedKey {
    pub key: DbKey,
    pub position: KeysPosition,
    /// The result of [`KeyChanges::count`] at the time of `WATCH`.
    pub changes: usize,
    /// `None` if the key had no expiry time, or had expired already.
    pub expires: Option<u64>,
}

/// A changed key, and the effect on its watchers. The key is `None` for a rollback, whose keys the model does not know.
pub(super) type KeyChange = (Option<DbKey>, Abort);

/// Lists the keys that one command has changed.
pub(super) fn changes(before: &Keyspace, after: &Keyspace) -> Vec<KeyChange> {
    let mut found = Vec::new();
    for db in (0..DATABASES).filter(|db| before.db(*db).changed != after.db(*db).changed) {
        let (before, after) = (before.db(db), after.db(db));
        let added = (0..).map_while(|at| after.nth(at)).filter(|(key, _)| before.get(key).is_none());
        found.extend(added.map(|(key, _)| (Some((db, key.to_vec())), Abort::Required)));

        for (key, old) in (0..).map_while(|at| before.nth(at)) {
            let abort = match after.get(key) {
                Some(new) if new.wave == old.wave => continue,
                Some(new) if new.expires == old.expires && have_same_entries(&old.value, &new.value) => {
                    Abort::Allowed
                }
                _ => Abort::Required,
            };
            found.push((Some((db, key.to_vec())), abort));
        }
    }
    found
}

/// `WATCH` ignores most changes of a stream's groups.
fn have_same_entries(a: &Value, b: &Value) -> bool {
    let (Value::Stream(a), Value::Stream(b)) = (a, b) else { return false };
    a.info.added == b.info.added && a.entries.len() == b.entries.len()
}

/// All changes that any primary has made.
#[derive(Default)]
pub(super) struct KeyChanges {
    /// Each change has its number, and the first batch of its wave.
    by_key: BTreeMap<Option<DbKey>, Vec<(usize, BatchId, Abort)>>,
    count: usize,
}

impl KeyChanges {
    pub fn count(&self) -> usize {
        self.count
    }

    pub fn add(&mut self, position: KeysPosition, changes: Vec<KeyChange>) {
        let Some(batch) = position.next else { return };
        for (key, abort) in changes {
            self.by_key.entry(key).or_default().push((self.count, batch, abort));
            self.count += 1;
        }
    }

    /// Decides what a watched key means for an `EXEC` that runs now.
    pub fn abort_for(&self, watched: &WatchedKey, exec: &CommandRun, history: &History) -> Abort {
        if watched.expires.is_some_and(|at| at <= exec.time) {
            return Abort::Required;
        }

        let term_of = |position: KeysPosition| position.next.map(|(term, _)| term);
        let is_new = |(number, batch, _): &&(usize, BatchId, Abort)| {
            let is_at = |position| term_of(position) == Some(batch.0) || history.is_applied(*batch, position);
            is_at(exec.position) && !(*number < watched.changes && is_at(watched.position))
        };
        let lists = [Some(watched.key.clone()), None].map(|key| self.by_key.get(&key));
        let all = || lists.into_iter().flatten().flatten();

        // The node may have made a change as the primary, and has undone it since.
        let is_of_past_term = |(number, batch, _): &(usize, BatchId, Abort)| {
            let is_lost = *number >= watched.changes && history.is_lost(*batch);
            is_lost || term_of(watched.position) != term_of(exec.position)
        };
        let least = if all().any(is_of_past_term) { Abort::Allowed } else { Abort::Forbidden };
        all().filter(is_new).map(|(_, _, abort)| *abort).fold(least, Abort::max)
    }
}
