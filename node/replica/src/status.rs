//! The status of a node, both with Plait's field names and with Galera's variable names.

use crate::api::{Config, Counters, State, Status};
use crate::event::Event;
use crate::node::Replica;
use plait_base::reach::Reach;
use plait_base::{Now, Room};
use plait_consensus::Consensus;
use plait_store::Store;

/// The indexes of the newest entry that is in a node's log, on its disk, and known to be committed.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub struct Positions {
    pub term: u64,
    pub logged: u64,
    pub durable: u64,
    pub committed: u64,
}

impl State {
    /// Value of Galera's status variable `wsrep_local_state_comment`.
    pub fn word(self) -> &'static str {
        match self {
            State::Initialized => "Initialized",
            State::Joining => "Joining",
            State::Joined => "Joined",
            State::Synced => "Synced",
        }
    }
}

impl Replica {
    fn state_now(&self, now: Now) -> State {
        if self.consensus.member().is_none() || self.incoming.is_some() {
            return State::Joining;
        }
        if self.may_read(now).is_ok() && self.consensus.votes() {
            return State::Synced;
        }
        if self.refused_entry.is_some() {
            return State::Initialized;
        }
        match self.consensus.leader() {
            Some(_) => State::Joined,
            None => State::Initialized,
        }
    }

    pub(crate) fn note_state(&mut self, now: Now) {
        let state = self.state_now(now);
        if state != self.state {
            self.state = state;
            self.event(Event::StateChanged { state: state.word() });
        }
    }

    /// The newest stable index known to this node. The simulator checks the leases whenever this index changes.
    pub fn stable_index(&self) -> u64 {
        self.consensus.stable(Room::Store).0
    }

    /// The positions of the log on this node. This is cheap enough for every step.
    pub fn positions(&self) -> Positions {
        Positions {
            term: self.consensus.term().0,
            logged: self.consensus.last_index().0,
            durable: self.consensus.durable_index().0,
            committed: self.consensus.commit().0,
        }
    }

    /// Its role, vote, election timer and newest entries; `None` until the node has joined.
    pub fn inside(&self, now: Now, entries_max: u64) -> Option<plait_consensus::Inside> {
        self.consensus.inside(now.mono, entries_max)
    }

    /// The log's entry at `index`; `None` if it is not in memory.
    pub fn logged_entry(&self, index: u64) -> Option<plait_consensus::LoggedEntry> {
        self.consensus.logged_entry(index)
    }

    /// The name of a table. A dropped table loses its name after a while.
    pub fn table_name(&self, table: plait_store::TableId) -> Option<&str> {
        self.rooms.store.state.name_of(table)
    }

    pub fn status(&self, now: Now) -> Status {
        let newest = self.checkpoints.newest();
        let members = self.consensus.members();
        Status {
            member: self.consensus.member(),
            epoch: self.consensus.durable_epoch(),
            state: self.state_now(now),
            term: self.consensus.term().0,
            leader: self.consensus.leader(),
            voters: members.map(|m| m.voters.clone()).unwrap_or_default(),
            learners: members.map(|m| m.learners.clone()).unwrap_or_default(),
            commit_index: self.consensus.commit().0,
            applied_index: self.consensus.applied_in(Room::Store).0,
            durable_index: self.consensus.durable_index().0,
            stable_index: self.consensus.stable(Room::Store).0,
            log_first_index: self.consensus.first_index().0,
            log_bytes: self.consensus.log_bytes(),
            seqno: self.rooms.store.state.applied(),
            // While an entry is being applied, the store's own chain is already ahead of the published seqno.
            chain: show(self.rooms.store.history.chain()),
            refused_entry: self.refused_entry,
            reads: self.config.reads,
            versions: [self.versions(), self.config.versions],
            is_agreeing: self.agreement.is_open,
            galera_compat: self.config.galera_compat,
            globals: self.local.globals().clone(),
            loses_updates: self.config.galera_compat || !self.config.snapshot_isolation,
            cache_classic: self.config.cache == crate::CacheMode::Classic,
            lease_until: self.consensus.lease_until(now, Room::Store),
            sessions: self.sessions.len(),
            proposals: self.consensus.waiting(),
            checkpoint_generation: newest.map_or(0, |g| g.number),
            checkpoint_seqno: newest.map(|g| g.seqno).unwrap_or_default(),
            counters: self.counters.clone(),
            memory: self.rooms.store.state.usage(),
            cache: self.cache_status(now),
            files: self.files_status(now),
        }
    }

    /// How far this node's log reaches, and who votes according to it; `None` until the node has joined.
    pub fn reach(&self) -> Option<Reach> {
        self.consensus.reach()
    }

    /// True while a change of membership is applied, but a restart would not know yet that it is committed.
    pub fn recovering(&self) -> bool {
        self.consensus.recovering()
    }
}

/// The rows of `SHOW STATUS LIKE 'wsrep_%'`. Names and meanings follow Galera's documentation. `open` holds
/// two counts: all sessions, and sessions with an open transaction.
pub(crate) fn wsrep_rows(
    config: &Config,
    consensus: &Consensus,
    counters: &Counters,
    store: &Store,
    chain: u64,
    state: State,
    open: (usize, usize),
) -> Vec<(String, String)> {
    let on = |yes: bool| if yes { "ON" } else { "OFF" }.to_owned();
    let size = consensus.members().map_or(0, |m| m.voters.len());
    let primary = consensus.leader().is_some() && state >= State::Joined;
    let status = match state {
        _ if primary => "Primary",
        State::Joining => "Disconnected",
        _ => "non-Primary",
    };
    let role = match () {
        _ if consensus.leads() => "leader",
        _ if consensus.leader().is_some() => "follower",
        _ => "candidate",
    };
    let list: [(&str, String); 30] = [
        ("wsrep_ready", on(state == State::Synced)),
        ("wsrep_connected", on(consensus.leader().is_some())),
        ("wsrep_cluster_status", status.to_owned()),
        ("wsrep_cluster_size", if primary { size } else { 1 }.to_string()),
        ("wsrep_cluster_weight", if primary { size } else { 0 }.to_string()),
        ("wsrep_cluster_conf_id", consensus.members().map_or(0, |m| m.at.0).to_string()),
        ("wsrep_cluster_state_uuid", config.cluster.to_string()),
        ("wsrep_local_state_uuid", config.cluster.to_string()),
        ("wsrep_local_state", (state as u8).to_string()),
        ("wsrep_local_state_comment", state.word().to_owned()),
        ("wsrep_local_index", (config.slot.at()).to_string()),
        ("wsrep_gcomm_uuid", consensus.member().map_or("none".to_owned(), |m| m.to_string())),
        ("wsrep_last_committed", store.applied().to_string()),
        ("wsrep_replicated", counters.replicated.to_string()),
        ("wsrep_replicated_bytes", counters.replicated_bytes.to_string()),
        ("wsrep_received", counters.received.to_string()),
        ("wsrep_received_bytes", counters.received_bytes.to_string()),
        ("wsrep_local_commits", counters.local_commits.to_string()),
        ("wsrep_local_cert_failures", counters.local_cert_failures.to_string()),
        // Tools for Galera ask for this row. Plait replays no transaction.
        ("wsrep_local_replays", "0".to_owned()),
        ("wsrep_local_send_queue", consensus.waiting().to_string()),
        ("wsrep_local_recv_queue", (consensus.commit().0 - consensus.applied_in(Room::Store).0).to_string()),
        ("wsrep_open_connections", open.0.to_string()),
        ("wsrep_open_transactions", open.1.to_string()),
        ("wsrep_evs_state", format!("{role}/term {}", consensus.term())),
        ("wsrep_local_cached_downto", consensus.first_index().to_string()),
        ("wsrep_state_hash", show(chain)),
        ("wsrep_provider_name", "Plait".to_owned()),
        ("wsrep_provider_version", env!("CARGO_PKG_VERSION").to_owned()),
        ("wsrep_protocol_version", plait_base::PROTOCOL.to_string()),
    ];
    list.into_iter().map(|(name, value)| (name.to_owned(), value)).collect()
}

/// Formats a shortened hash chain in the same way as `Digest` does.
fn show(chain: u64) -> String {
    format!("{:016x}", chain.swap_bytes())
}
