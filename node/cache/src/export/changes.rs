//! Remembers which keys have changed between the last pins, so that a checkpoint can write only these.
//!
//! It may name too many keys, but never too few. It forgets everything when many keys have changed, or a whole database, or
//! a setting. The next checkpoints then write the whole cache.

use crate::value::{Hashing, Key};
use indexmap::IndexSet;
use plait_base::Seqno;
use std::sync::Arc;

/// Two pins are those of checkpoints, and backups and snapshots may come between them.
const PERIODS_MAX: usize = 4;
/// One period remembers this share of all keys, or so many keys.
const KEYS_SHARE: usize = 8;
const KEYS_LEAST: usize = 256;

/// The keys that have changed from one pin to the next, each with the place of its database.
#[derive(Debug)]
pub struct Period {
    pub from: Seqno,
    pub keys: IndexSet<(u8, Key), Hashing>,
}

#[derive(Debug, Default)]
pub struct Changes {
    ended: Vec<Arc<Period>>,
    running: Option<Period>,
    keys_max: usize,
}

impl Changes {
    pub fn note(&mut self, place: u8, key: &[u8]) {
        if let Some(running) = &mut self.running {
            running.keys.insert((place, Key::from(key)));
            if running.keys.len() > self.keys_max {
                self.forget();
            }
        }
    }

    pub fn forget(&mut self) {
        *self = Changes::default();
    }

    /// Begins a period in a cache of so many keys. Returns those that lead up to it without a gap, oldest first.
    pub fn pin(&mut self, at: Seqno, keys: usize) -> Vec<Arc<Period>> {
        self.ended.extend(self.running.replace(Period { from: at, keys: IndexSet::default() }).map(Arc::new));
        self.ended.drain(..self.ended.len().saturating_sub(PERIODS_MAX));
        self.keys_max = KEYS_LEAST.max(keys / KEYS_SHARE);
        self.ended.clone()
    }
}
