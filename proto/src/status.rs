//! The status of a node, as its host writes it and as all commands read it. It travels as one JSON object.
//!
//! A field that an older node does not send has its default. It is an `Option` where a reader must notice that.

use plait_base::reach::Reach;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::{Value, json};
use std::collections::BTreeMap;

#[derive(Debug, Default, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct NodeStatus {
    pub schema: String,
    /// The format of the disk. This and the two versions below are `None` if the node is too old to report them.
    pub format: Option<u64>,
    pub slot: u8,
    /// As in `n1.1`, or `none` until the node has joined.
    pub member: String,
    /// See [`NodeStatus::boot_epoch`].
    pub epoch: String,
    /// Galera's word for the state, as in `Synced`.
    pub state: String,
    pub term: u64,
    /// As in `n1`, or `none`.
    pub leader: String,
    /// Members, separated by commas.
    pub voters: String,
    pub learners: String,
    pub commit_index: u64,
    pub applied_index: u64,
    pub durable_index: u64,
    pub stable_index: u64,
    pub log_first_index: u64,
    pub log_bytes: u64,
    pub seqno: u64,
    /// The hash chain of the SQL store at `seqno`.
    pub chain: String,
    #[serde(with = "number_or_none")]
    pub refused_entry: Option<u64>,
    /// The versions that the cluster has agreed on.
    pub protocol: Option<u64>,
    pub rules: Option<u64>,
    /// The newest versions that this node knows.
    pub protocol_known: u64,
    pub rules_known: u64,
    /// True while the node still has to announce its versions or its memory.
    #[serde(with = "as_text")]
    pub agreeing: bool,
    pub read: Reads,
    pub lease: Lease,
    pub sessions: usize,
    pub proposals: usize,
    pub checkpoint_generation: u64,
    pub checkpoint_seqno: u64,
    /// This and the numbers down to `lease_refusals` are counted from the start of the process.
    pub local_commits: u64,
    pub local_cert_failures: u64,
    /// Always 0. The programs of 0.6.0 and older need this field.
    pub local_replays: u64,
    pub replicated: u64,
    pub replicated_bytes: u64,
    pub received: u64,
    pub received_bytes: u64,
    pub unknown: u64,
    pub elections: u64,
    pub entries_applied: u64,
    pub persists: u64,
    pub frames_sent: u64,
    pub frame_bytes_sent: u64,
    pub checkpoints: u64,
    pub snapshots_sent: u64,
    pub snapshots_received: u64,
    pub lease_refusals: u64,
    pub sql_memory_bytes: u64,
    /// 0: no limit.
    pub sql_memory_bytes_max: u64,
    #[serde(with = "as_text")]
    pub sql_memory_full: bool,
    /// `None` if the node has no budget, or is too old to report it.
    pub memory: Option<Memory>,
    /// `None` if the node is too old to report it.
    pub disk: Option<Disk>,
    pub cache_role: CacheRole,
    pub cache_applied: u64,
    /// The hash chains of the cache and the files. They are empty if the node is too old to report them.
    pub cache_chain: String,
    pub files_chain: String,
    pub cache_keys: u64,
    pub cache_bytes: u64,
    pub cache_clients: u64,
    pub cache_writes_lost: u64,
    /// The number of inodes.
    pub files: u64,
    pub files_bytes: u64,
    /// Chunks that this node lacks, including the lost ones, which no node has.
    pub files_chunks_missing: u64,
    pub files_chunks_lost: u64,
    pub files_lost: u64,
    pub files_extents: u64,
    pub files_open: u64,
    /// True if the node takes requests now.
    pub ready: bool,
    pub unready_because: Option<String>,
    /// `None` if the node is too old to report it, and `Some(None)` until it has joined.
    #[serde(deserialize_with = "present")]
    pub reach: Option<Option<Reach>>,
    /// The part that has arrived, while the node receives a snapshot.
    pub snapshot_bytes: Option<u64>,
    /// The approximate size of a snapshot of this node.
    pub state_bytes: u64,
    pub snapshot_reads_back: bool,
    pub draining: bool,
    /// True if the node knows probes. An older leader would append no entry for one.
    pub probes: bool,
    pub uptime_ms: u64,
    pub requests: u64,
    pub files_mounted_at: Option<String>,
    pub files_not_mounted_because: Option<String>,
    /// False while the tree of files may be old. `None` if the node is too old to report it.
    pub files_current: Option<bool>,
    /// The first hundred.
    pub files_lost_paths: Vec<String>,
    pub files_disk_full: bool,
    pub files_disk_error: Option<String>,
    pub galera_compat: bool,
    /// True if sessions begin with `innodb_snapshot_isolation = OFF`.
    pub loses_updates: bool,
    /// The variables to which `SET GLOBAL` has given another value than the configured one.
    pub sql_globals: BTreeMap<String, String>,
    pub cache_classic: bool,
    /// Their numbers, as in `0, 2`.
    pub cache_async_databases: String,
    pub cache_out_of_memory: bool,
    pub promises: Promises,
    pub disk_syncs: u64,
    pub disk_groups: u64,
    pub disk_queued_bytes: u64,
    /// The links to the other nodes, by their names.
    pub peers: BTreeMap<String, Peer>,
}

/// The way in which a node serves reads: under its lease, by asking the leader, or from its own state.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Reads {
    #[default]
    Lease,
    Index,
    Local,
}

#[derive(Debug, Default, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Lease {
    #[default]
    None,
    #[serde(alias = "true")]
    Usable,
}

#[derive(Debug, Default, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum CacheRole {
    #[default]
    Replica,
    Primary,
}

/// The value of `files_not_mounted_because` for a node that had mounted its files.
pub const MOUNT_LOST: &str = "its mount was removed, or made read-only";

/// A node's budget for its memory, and the parts of what it uses, in bytes.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Memory {
    pub budget: u64,
    /// All that the process has allocated. The parts are computed, and `other` is the rest.
    pub used: u64,
    /// True while the node frees memory, and refuses all but modest requests.
    pub short: bool,
    /// True while the measured memory is so full that the node refuses whatever adds data.
    pub exhausted: bool,
    /// The connection whose transaction keeps many old versions.
    pub oldest_reader: Option<u64>,
    pub rows: u64,
    pub old_versions: u64,
    /// Transactions, the work of statements, temporary tables and variables.
    pub sessions: u64,
    pub cache: u64,
    /// The bound that is in force, and the most that the budget allows for it.
    pub cache_max: u64,
    pub cache_share: u64,
    pub files: u64,
    pub files_max: u64,
    pub log: u64,
    /// Connections, queues, scripts, and the node's own tables.
    pub other: u64,
}

/// A node's share of its disk, and what takes it, in bytes.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Disk {
    pub share: u64,
    /// True if `host.disk_bytes_max` limits the share, and not the free space.
    pub is_capped: bool,
    /// The space for the rows and for the cache in two checkpoints. The names of the files count as rows.
    pub rows: u64,
    pub cache: u64,
    /// The contents of the files.
    pub files: u64,
    /// Contents that no file has any more. `is_freeing` is true while the node waits to remove some.
    pub removed: u64,
    pub is_freeing: bool,
    /// Events, and files that were moved aside.
    pub other: u64,
    /// The segments of the log that checkpoints can free.
    pub log: u64,
    /// The least space that is kept for the log.
    pub reserve: u64,
    /// The space that the data may still take.
    pub available: u64,
    /// True if no majority of the nodes has space available, so that this one refuses whatever adds data.
    pub refuses: bool,
}

/// The promise of each service that is in force, as a sentence.
#[derive(Debug, Default, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Promises {
    pub sql: Option<String>,
    pub cache: Option<String>,
    pub files: Option<String>,
}

#[derive(Debug, Default, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Peer {
    pub up: bool,
    pub frames_sent: u64,
    pub frames_dropped: u64,
    /// The fault that was injected on the link, in words.
    pub fault: String,
}

impl NodeStatus {
    /// Reads the status of any release. A field with a value that this release does not know counts as missing.
    pub fn read(document: &Value) -> NodeStatus {
        NodeStatus::deserialize(document).unwrap_or_else(|_| {
            let mut known = document.as_object().cloned().unwrap_or_default();
            known.retain(|name, value| NodeStatus::deserialize(&json!({ name: value })).is_ok());
            NodeStatus::deserialize(&Value::Object(known)).unwrap_or_default()
        })
    }

    /// The number of this start of the node. `None` until it is on disk, because the next start may get the same one.
    pub fn boot_epoch(&self) -> Option<u64> {
        u64::from_str_radix(&self.epoch, 16).ok().filter(|epoch| *epoch != 0)
    }

    /// The way of reading that is in force.
    pub fn reads(&self) -> Reads {
        if self.galera_compat { Reads::Local } else { self.read }
    }
}

fn present<'de, D: Deserializer<'de>, T: Deserialize<'de>>(from: D) -> Result<Option<T>, D::Error> {
    T::deserialize(from).map(Some)
}

/// A truth value that travels as `"true"` or `"false"`.
mod as_text {
    use super::*;

    pub fn serialize<S: Serializer>(truth: &bool, to: S) -> Result<S::Ok, S::Error> {
        to.collect_str(truth)
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<bool, D::Error> {
        Value::deserialize(from).map(|value| value == "true")
    }
}

/// A number that travels as `"none"` if there is none.
mod number_or_none {
    use super::*;

    pub fn serialize<S: Serializer>(number: &Option<u64>, to: S) -> Result<S::Ok, S::Error> {
        number.map_or(json!("none"), Value::from).serialize(to)
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Option<u64>, D::Error> {
        Value::deserialize(from).map(|value| value.as_u64())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The answer of a leader of that release.
    fn of_5a30c59() -> Value {
        serde_json::from_str(include_str!("status/5a30c59.json")).expect("it is JSON")
    }

    #[test]
    fn each_field_of_a_release_is_read_and_written_as_it_was() {
        let old = of_5a30c59();
        let status = NodeStatus::deserialize(&old).expect("each field has its type");
        let again = json!(status);
        for (name, value) in old.as_object().expect("an object") {
            assert_eq!(again.get(name), Some(value), "{name}");
        }
        assert_eq!(
            (status.cache_role, status.lease, &status.reach),
            (CacheRole::Primary, Lease::Usable, &None)
        );
    }

    #[test]
    fn a_missing_or_unknown_value_costs_only_its_own_field() {
        let whole = json!(NodeStatus::read(&of_5a30c59()));
        for name in of_5a30c59().as_object().expect("an object").keys() {
            let (mut lacking, mut strange, mut wanted) = (of_5a30c59(), of_5a30c59(), whole.clone());
            lacking.as_object_mut().expect("an object").remove(name);
            strange[name] = json!(-1);
            wanted[name] = json!(NodeStatus::default())[name].take();
            assert_eq!([lacking, strange].map(|it| json!(NodeStatus::read(&it))), [wanted.clone(), wanted]);
        }
    }

    #[test]
    fn rare_values_keep_their_form() {
        let fields =
            json!({ "agreeing": "true", "refused_entry": 7, "reach": null, "epoch": "10", "read": "index" });
        let status = NodeStatus::read(&fields);
        assert_eq!((status.agreeing, status.refused_entry, &status.reach), (true, Some(7), &Some(None)));
        assert_eq!((status.boot_epoch(), status.reads()), (Some(16), Reads::Index));
        assert!(
            fields.as_object().expect("an object").iter().all(|(name, value)| json!(status)[name] == *value)
        );
        assert_eq!(NodeStatus::read(&json!({ "epoch": "0" })).boot_epoch(), None);
    }
}
