//! The table of configuration parameters.
//!
//! Some Redis parameters have no effect, because Plait implements the corresponding features differently.
//! These parameters are still accepted, because clients and tools set or query them.

use super::kind::{self, Kind, Kind::*};
use indexmap::IndexMap;
use std::sync::LazyLock;

/// One parameter.
#[derive(Debug)]
pub struct Parameter {
    pub name: &'static str,
    /// Another name for the parameter; empty: none.
    pub alias: &'static str,
    pub kind: Kind,
    pub default: &'static str,
    pub access: Access,
}

/// Who may see and change a parameter.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Access {
    Open,
    /// Shown only if `CONFIG GET` names it exactly.
    Hidden,
    /// `CONFIG SET` cannot change the parameter.
    Fixed,
}

const fn row(name: &'static str, default: &'static str, kind: Kind) -> Parameter {
    Parameter { name, alias: "", kind, default, access: Access::Open }
}

impl Parameter {
    const fn or(self, alias: &'static str) -> Parameter {
        Parameter { alias, ..self }
    }

    const fn hidden(self) -> Parameter {
        Parameter { access: Access::Hidden, ..self }
    }

    const fn fixed(self) -> Parameter {
        Parameter { access: Access::Fixed, ..self }
    }
}

/// Maximum of most numeric parameters.
const INT: i64 = i32::MAX as i64;
const LONG: i64 = i64::MAX;
const MIB: i64 = 1 << 20;

const POLICIES: &[&str] = &[
    "volatile-lru",
    "volatile-lfu",
    "volatile-random",
    "volatile-ttl",
    "allkeys-lru",
    "allkeys-lfu",
    "allkeys-random",
    "noeviction",
];
const WHO: &[&str] = &["no", "yes", "local"];
const LOG_LEVELS: &[&str] = &["debug", "verbose", "notice", "warning"];
const OUTPUT_LIMITS: &str = "normal 0 0 0 slave 268435456 67108864 60 pubsub 33554432 8388608 60";

pub static PARAMETERS: &[Parameter] = &[
    // Memory.
    row("maxmemory", "0", Bytes(0, LONG)),
    row("maxmemory-policy", "noeviction", Word(POLICIES)),
    // Plait's own: the policy for `async` databases, until `CONFIG SET` sets `maxmemory-policy` for all.
    row("maxmemory-async-policy", "noeviction", Word(POLICIES)),
    row("maxmemory-samples", "5", Number(1, INT)),
    row("maxmemory-eviction-tenacity", "10", Number(0, 100)),
    row("maxmemory-clients", "0", BytesOrPercent),
    row("lfu-log-factor", "10", Number(0, INT)),
    row("lfu-decay-time", "1", Number(0, INT)),
    // Keys.
    row("databases", "16", Number(1, INT)).fixed(),
    row("notify-keyspace-events", "", Other(kind::notifications)),
    row("active-expire", "yes", YesNo).hidden(),
    row("active-expire-effort", "1", Number(1, 10)),
    row("hash-max-listpack-entries", "512", Number(0, LONG)).or("hash-max-ziplist-entries"),
    row("hash-max-listpack-value", "64", Bytes(0, LONG)).or("hash-max-ziplist-value"),
    row("list-max-listpack-size", "-2", Number(-INT - 1, INT)).or("list-max-ziplist-size"),
    row("list-compress-depth", "0", Number(0, INT)),
    row("set-max-intset-entries", "512", Number(0, LONG)),
    row("zset-max-listpack-entries", "128", Number(0, LONG)).or("zset-max-ziplist-entries"),
    row("zset-max-listpack-value", "64", Bytes(0, LONG)).or("zset-max-ziplist-value"),
    row("hll-sparse-max-bytes", "3000", Bytes(0, LONG)),
    row("stream-node-max-bytes", "4096", Bytes(0, LONG)),
    row("stream-node-max-entries", "100", Number(0, LONG)),
    row("sanitize-dump-payload", "no", Word(&["no", "yes", "clients"])),
    row("lazyfree-lazy-eviction", "no", YesNo),
    row("lazyfree-lazy-expire", "no", YesNo),
    row("lazyfree-lazy-server-del", "no", YesNo),
    row("lazyfree-lazy-user-del", "no", YesNo),
    row("lazyfree-lazy-user-flush", "no", YesNo),
    row("activedefrag", "no", YesNo),
    // Clients.
    row(
        "port",
        "6379",
        Same("Unable to listen on this port. The configuration of the node says which ones it uses."),
    ),
    row("bind", "", Same("Failed to bind to specified addresses. The configuration of the node has them.")),
    row("maxclients", "10000", Number(1, u32::MAX as i64)),
    row("timeout", "0", Number(0, INT)),
    row("tcp-keepalive", "300", Number(0, INT)),
    row("proto-max-bulk-len", "536870912", Bytes(MIB, LONG)),
    row("client-query-buffer-limit", "1073741824", Bytes(MIB, LONG)),
    row("client-output-buffer-limit", OUTPUT_LIMITS, Other(kind::output_limits)),
    row("tracking-table-max-keys", "1000000", Number(0, LONG)),
    row("scripts-may-all", "no", YesNo).hidden(),
    row("busy-reply-threshold", "5000", Number(0, LONG)).or("lua-time-limit"),
    // Access control.
    row("requirepass", "", Text),
    row("protected-mode", "yes", YesNo),
    row("acl-pubsub-default", "resetchannels", Word(&["allchannels", "resetchannels"])),
    row("acllog-max-len", "128", Number(0, LONG)),
    row("enable-debug-command", "local", Word(WHO)).fixed(),
    // Monitoring.
    row("slowlog-log-slower-than", "10000", Number(-1, LONG)),
    row("slowlog-max-len", "128", Number(0, LONG)),
    row("latency-monitor-threshold", "0", Number(0, LONG)),
    row("latency-tracking", "yes", YesNo),
    row("latency-tracking-info-percentiles", "50 99 99.9", Other(kind::percentiles)),
    row("loglevel", "notice", Word(LOG_LEVELS)),
    row("daemonize", "no", YesNo).fixed(),
    row("hz", "10", Number(0, INT)),
    row("dynamic-hz", "yes", YesNo),
    // Persistence. The cluster's log on disk replaces Redis's files.
    row("save", "", Other(kind::save)),
    row("rdbcompression", "yes", YesNo),
    row("rdb-key-save-delay", "0", Number(-INT - 1, INT)).hidden(),
    row("key-load-delay", "0", Number(-INT - 1, INT)).hidden(),
    row("stop-writes-on-bgsave-error", "yes", YesNo),
    row("appendonly", "no", YesNo),
    row("appendfsync", "everysec", Word(&["everysec", "always", "no"])),
    row("no-appendfsync-on-rewrite", "no", YesNo),
    row("auto-aof-rewrite-percentage", "100", Number(0, INT)),
    row("auto-aof-rewrite-min-size", "67108864", Bytes(0, LONG)),
    row("aof-use-rdb-preamble", "yes", YesNo),
    // Replication. The cluster's log replaces Redis's mechanism.
    row("repl-ack", "quorum", Other(kind::acknowledgement)),
    row("replicaof", "", Text).or("slaveof").fixed(),
    row("replica-read-only", "yes", YesNo).or("slave-read-only"),
    row("replica-serve-stale-data", "yes", YesNo).or("slave-serve-stale-data"),
    row("replica-priority", "100", Number(0, INT)).or("slave-priority"),
    row("min-replicas-to-write", "0", Number(0, INT)).or("min-slaves-to-write"),
    row("min-replicas-max-lag", "10", Number(0, INT)).or("min-slaves-max-lag"),
    row("repl-backlog-size", "1048576", Bytes(1, LONG)),
    row("repl-timeout", "60", Number(1, INT)),
    row("repl-ping-replica-period", "10", Number(1, INT)).or("repl-ping-slave-period"),
    row("cluster-enabled", "no", YesNo).fixed(),
];

type Table = IndexMap<&'static str, &'static Parameter, foldhash::fast::FixedState>;

/// The parameters by their names and aliases.
static BY_NAME: LazyLock<Table> = LazyLock::new(|| {
    let names = PARAMETERS.iter().flat_map(|found| [(found.name, found), (found.alias, found)]);
    names.filter(|(name, _)| !name.is_empty()).collect()
});

/// The parameter with this name, in upper or lower case.
pub fn find(name: &[u8]) -> Option<&'static Parameter> {
    let name = std::str::from_utf8(name).ok()?;
    BY_NAME.get(name).or_else(|| BY_NAME.get(name.to_ascii_lowercase().as_str())).copied()
}

/// Every name with its parameter. A parameter with an alias occurs twice.
pub fn names() -> impl Iterator<Item = (&'static str, &'static Parameter)> {
    BY_NAME.iter().map(|(name, found)| (*name, *found))
}
