//! `CLIENT TRACKING`: clients may cache keys, and are notified when those keys change.
//!
//! A client tracks either the keys that it has read (one notification per key), or all keys with certain
//! prefixes. As in Redis, keys with the same name in different databases count as the same key.
//! Tracking is local to one node. The messages are written in `server/push`.

use crate::value::{Blob, Hashing};
use plait_base::Draws;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Maximum number of keys to drop in one step when too many keys are tracked.
const FORGOTTEN_MAX: usize = 1000;

/// Names of keys that have changed.
#[derive(Debug, Default)]
pub(crate) struct ChangedKeys {
    /// True if a client wants to know which keys change. Otherwise no key is noted.
    pub is_on: bool,
    /// The client whose command is running; 0 while a key expires or is evicted.
    pub by: u64,
    /// The changed keys, each with the id of the client that changed it.
    names: Vec<(Blob, u64)>,
    /// True if a whole database was emptied or exchanged.
    all: bool,
}

impl ChangedKeys {
    pub fn note(&mut self, key: &[u8]) {
        if self.is_on {
            self.names.push((key.into(), self.by));
        }
    }

    pub fn note_all(&mut self) {
        self.all = self.is_on;
    }

    pub fn is_empty(&self) -> bool {
        self.names.is_empty() && !self.all
    }
}

/// Decides which keys are tracked for a client.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Mode {
    /// All keys that the client reads.
    Read,
    /// Only the keys read by the command that follows `CLIENT CACHING YES`.
    OptIn,
    /// All keys that the client reads, except in the command that follows `CLIENT CACHING NO`.
    OptOut,
    /// All keys that begin with one of the client's prefixes.
    Broadcast,
}

/// The tracking options of a client.
#[derive(Debug)]
pub(crate) struct Tracks {
    pub mode: Mode,
    /// The client to which invalidations are redirected; 0: no redirection.
    pub redirect: u64,
    /// True if the client gets no messages about its own changes.
    pub ignores_own: bool,
    /// True if `CLIENT CACHING` was called for the next command.
    pub caching: bool,
    /// True if a running script has read a key.
    pub script_reads: bool,
    /// True if the client in `redirect` has disconnected.
    pub is_broken: bool,
    pub prefixes: BTreeSet<Blob>,
}

impl Tracks {
    /// True if the keys read by the current command must be tracked.
    pub fn notes_keys(&self) -> bool {
        match self.mode {
            Mode::Read => true,
            Mode::OptIn => self.caching,
            Mode::OptOut => !self.caching,
            Mode::Broadcast => false,
        }
    }
}

/// An invalidation: keys that one client must drop from its local cache.
#[derive(Debug)]
pub(crate) struct Invalid {
    pub client: u64,
    /// The keys, each with the client that has changed it; `None`: all keys.
    pub keys: Option<Arc<[(Blob, u64)]>>,
    /// True if the client tracks keys by prefix.
    pub is_broadcast: bool,
}

#[derive(Debug, Default)]
pub(crate) struct Tracking {
    /// Clients that have switched tracking on.
    clients: BTreeSet<u64>,
    /// For each key, the clients that have read it.
    readers: indexmap::IndexMap<Blob, BTreeSet<u64>, Hashing>,
    /// Number of (key, client) pairs in `readers`.
    pairs: usize,
    /// For each prefix, the clients that track all keys with that prefix.
    prefixes: BTreeMap<Blob, BTreeSet<u64>>,
    /// Invalidations to send after the answer to the current command.
    invalid: Vec<Invalid>,
    /// Changed keys that must still be reported to prefix-tracking clients.
    changed: Vec<(Blob, u64)>,
}

impl Tracking {
    pub fn begin(&mut self, client: u64, prefixes: &BTreeSet<Blob>) {
        self.clients.insert(client);
        for prefix in prefixes {
            self.prefixes.entry(prefix.clone()).or_default().insert(client);
        }
    }

    /// Ends tracking for a client. The keys that it has read remain in the table until they change.
    pub fn end(&mut self, client: u64) {
        if self.clients.remove(&client) {
            self.prefixes.retain(|_, clients| {
                clients.remove(&client);
                !clients.is_empty()
            });
        }
    }

    /// True if no client has switched tracking on.
    pub fn is_empty(&self) -> bool {
        self.clients.is_empty()
    }

    pub fn has_no_keys(&self) -> bool {
        self.readers.is_empty()
    }

    /// Notes that the client has read this key and may keep a copy.
    pub fn has_read(&mut self, client: u64, key: &[u8]) {
        let is_new = match self.readers.get_mut(key) {
            Some(clients) => clients.insert(client),
            None => self.readers.insert(key.into(), BTreeSet::from([client])).is_none(),
        };
        self.pairs += usize::from(is_new);
    }

    /// Queues invalidations for the readers of the changed keys. Must be called before these keys are read again.
    pub fn note(&mut self, changed: &mut ChangedKeys) {
        let names = std::mem::take(&mut changed.names);
        if std::mem::take(&mut changed.all) {
            (self.readers, self.pairs) = (Default::default(), 0);
            let everything = |client: &u64| Invalid { client: *client, keys: None, is_broadcast: true };
            self.invalid.extend(self.clients.iter().map(everything));
            return;
        }
        for (name, by) in &names {
            let clients = self.readers.swap_remove(name).unwrap_or_default();
            self.pairs -= clients.len();
            self.invalid.extend(clients.into_iter().map(|client| Invalid::one(client, name, *by)));
        }
        if !self.prefixes.is_empty() {
            self.changed.extend(names);
        }
    }

    /// Takes the pending invalidations, each with its receiving client.
    pub fn take_invalid(&mut self) -> Vec<Invalid> {
        let (mut found, names) = (std::mem::take(&mut self.invalid), std::mem::take(&mut self.changed));
        for (prefix, clients) in self.prefixes.iter().filter(|_| !names.is_empty()) {
            let with_prefix = names.iter().filter(|(name, _)| name.starts_with(prefix));
            // A key that has changed several times appears once, with the last client that changed it.
            let keys: BTreeMap<&Blob, u64> = with_prefix.map(|(name, by)| (name, *by)).collect();
            if !keys.is_empty() {
                let keys: Arc<[_]> = keys.into_iter().map(|(name, by)| (name.clone(), by)).collect();
                let one =
                    |client: &u64| Invalid { client: *client, keys: Some(keys.clone()), is_broadcast: true };
                found.extend(clients.iter().map(one));
            }
        }
        found
    }

    /// If more than `keys_max` keys are tracked, drops random keys and notifies their readers as if the keys had
    /// changed. One call drops a bounded number of keys.
    pub fn shrink(&mut self, keys_max: usize, draws: &mut Draws) -> Vec<Invalid> {
        let mut found = Vec::new();
        for _ in 0..self.readers.len().saturating_sub(keys_max).min(FORGOTTEN_MAX) {
            let at = draws.below(self.readers.len() as u64) as usize;
            if let Some((name, clients)) = self.readers.swap_remove_index(at) {
                self.pairs -= clients.len();
                found.extend(clients.into_iter().map(|client| Invalid::one(client, &name, 0)));
            }
        }
        found
    }

    /// Returns the numbers of clients, prefixes, keys, and (key, client) pairs.
    pub fn sizes(&self) -> (usize, usize, usize, usize) {
        (self.clients.len(), self.prefixes.len(), self.readers.len(), self.pairs)
    }
}

impl Invalid {
    fn one(client: u64, key: &Blob, by: u64) -> Invalid {
        Invalid { client, keys: Some(Arc::new([(key.clone(), by)])), is_broadcast: false }
    }
}
