//! The counters of the door for `SHOW GLOBAL STATUS`.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

#[derive(Debug, Default)]
pub struct Counter(AtomicU64);

impl Counter {
    pub(super) fn raise(&self, count: usize) {
        self.0.fetch_max(count as u64, Relaxed);
    }

    pub(super) fn add(&self, count: usize) {
        self.0.fetch_add(count as u64, Relaxed);
    }
}

#[derive(Debug, Default)]
pub struct Traffic {
    pub(super) connections: Counter,
    pub(super) aborted_connects: Counter,
    pub(super) aborted_clients: Counter,
    pub(super) max_used_connections: Counter,
    pub(super) bytes_received: Counter,
    pub(super) bytes_sent: Counter,
    pub(super) slow_queries: Counter,
}

impl Traffic {
    pub fn read(&self) -> plait_sql::Traffic {
        plait_sql::Traffic {
            connections: self.connections.0.load(Relaxed),
            aborted_connects: self.aborted_connects.0.load(Relaxed),
            aborted_clients: self.aborted_clients.0.load(Relaxed),
            max_used_connections: self.max_used_connections.0.load(Relaxed),
            bytes_received: self.bytes_received.0.load(Relaxed),
            bytes_sent: self.bytes_sent.0.load(Relaxed),
            slow_queries: self.slow_queries.0.load(Relaxed),
        }
    }
}
