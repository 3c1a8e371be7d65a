//! Configuration of the cache, as `CONFIG GET` and `CONFIG SET` see it.
//!
//! `CONFIG SET` overrides the node's own configuration, which overrides the default. Values from `CONFIG SET`
//! are replicated settings, so the next primary has them too.

mod kind;
mod parameters;

pub use kind::Kind;
pub use parameters::{Access, PARAMETERS, Parameter, find, names};

use crate::evict::Eviction;
use crate::keyspace::Keyspace;
use crate::stream::NodeMax;
use std::collections::BTreeMap;
use std::time::Duration;

/// Name prefix of the replicated settings that hold parameters.
pub const PREFIX: &[u8] = b"config:";

/// The values of all parameters.
#[derive(Debug, Default, Clone)]
pub(crate) struct Values {
    /// Values from the node's own configuration.
    given: BTreeMap<&'static str, String>,
    /// Values that were set with `CONFIG SET`.
    set: BTreeMap<&'static str, String>,
}

impl Values {
    pub(crate) fn text(&self, name: &str) -> &str {
        let parameter = find(name.as_bytes()).expect("the code asks for known parameters only");
        let value = self.set.get(parameter.name).or_else(|| self.given.get(parameter.name));
        value.map_or(parameter.default, String::as_str)
    }

    pub(crate) fn number(&self, name: &str) -> i64 {
        self.text(name).parse().expect("its kind is a number")
    }

    /// True if `maxmemory-policy` applies to all databases. Otherwise only `async` databases lose keys.
    pub(crate) fn evicts_all(&self) -> bool {
        self.set.contains_key("maxmemory-policy") || self.given.contains_key("maxmemory-policy")
    }

    /// The policy of eviction that is in force for `async` databases.
    pub(crate) fn async_policy(&self) -> &str {
        self.text(if self.evicts_all() { "maxmemory-policy" } else { "maxmemory-async-policy" })
    }

    fn is_on(&self, name: &str) -> bool {
        self.text(name) == "yes"
    }
}

/// The current configuration. Parameters that every command needs have their own fields.
#[derive(Debug, Clone)]
pub struct Config {
    values: Values,
    /// Classes of keyspace notifications, one letter each. Empty if none are sent.
    pub notify: String,
    /// Above this memory use in bytes, keys are evicted; 0: no limit.
    pub maxmemory: u64,
    pub eviction: Eviction,
    /// Maximum length of a string that a command may create, in bytes.
    pub string_max: usize,
    /// True if active expiry is on. After `DEBUG SET-ACTIVE-EXPIRE 0`, an expired key is removed only when a
    /// command accesses it.
    pub expires: bool,
    pub password: String,
    /// Minimum duration of a command in the slow log, in microseconds; -1: the log stays empty.
    pub slower_than: i64,
    /// Largest number of entries in the slow log.
    pub slow_max: usize,
    /// The latency monitor records events of at least this duration, in milliseconds. 0 disables the monitor.
    pub spike: u64,
    /// True if the durations of all commands are counted.
    pub tracks_latency: bool,
    /// Minimum number of replicas that must have sent a message recently. With fewer replicas, writes are
    /// refused. 0 disables this check.
    pub replicas_min: usize,
    /// A replica that has been silent for this long no longer counts towards `replicas_min`.
    pub replica_silence_max: Duration,
    /// Maximum size of a stream node (a block of stream entries).
    pub stream_node: NodeMax,
    /// Bit mask of the databases that acknowledge writes before they are committed.
    async_databases: u16,
    /// A subscriber is disconnected when its pending messages exceed this size in bytes; 0: no limit.
    pub unread_bytes_max: usize,
    /// Maximum total size of the commands queued in one transaction, in bytes.
    pub queued_bytes_max: usize,
}

impl Default for Config {
    fn default() -> Config {
        Config::new(Values::default())
    }
}

impl Config {
    fn new(values: Values) -> Config {
        let mut for_subscribers =
            values.text("client-output-buffer-limit").split(' ').skip_while(|word| *word != "pubsub");
        Config {
            async_databases: kind::async_databases(values.text("repl-ack")).expect("the value was checked"),
            unread_bytes_max: for_subscribers
                .nth(1)
                .and_then(|hard| hard.parse().ok())
                .expect("the value was checked"),
            queued_bytes_max: values.number("client-query-buffer-limit") as usize,
            notify: kind::classes(values.text("notify-keyspace-events")),
            maxmemory: values.number("maxmemory") as u64,
            eviction: Eviction::read(&values),
            string_max: values.number("proto-max-bulk-len") as usize,
            expires: values.is_on("active-expire"),
            password: values.text("requirepass").to_owned(),
            slower_than: values.number("slowlog-log-slower-than"),
            slow_max: values.number("slowlog-max-len") as usize,
            spike: values.number("latency-monitor-threshold") as u64,
            tracks_latency: values.is_on("latency-tracking"),
            replicas_min: values.number("min-replicas-to-write") as usize,
            replica_silence_max: Duration::from_secs(values.number("min-replicas-max-lag") as u64),
            stream_node: NodeMax {
                entries: values.number("stream-node-max-entries") as usize,
                bytes: values.number("stream-node-max-bytes") as usize,
            },
            values,
        }
    }

    /// Loads the replicated settings from the keyspace.
    pub(crate) fn refresh(&mut self, keyspace: &Keyspace) {
        let mut values = std::mem::take(&mut self.values);
        // Ignores unknown parameters, which a newer version may have set.
        let known = |(name, value)| Some((find(name)?.name, String::from_utf8_lossy(value).into_owned()));
        values.set = keyspace.settings(PREFIX).filter_map(known).collect();
        *self = Config::new(values);
    }

    /// Sets a parameter's value for this node. `CONFIG SET` can override the value later, unless the parameter is
    /// fixed.
    pub fn give(&mut self, name: &str, value: &str) -> Result<(), String> {
        let parameter = find(name.as_bytes()).ok_or("there is no such parameter")?;
        let value = parameter.kind.check(value.as_bytes(), self.text(name))?;
        let mut values = std::mem::take(&mut self.values);
        values.given.insert(parameter.name, value);
        *self = Config::new(values);
        Ok(())
    }

    /// Gives the cache a memory bound in bytes. At the bound, writes are refused, unless `CONFIG SET` has chosen a policy.
    pub fn give_memory_bound(&mut self, bytes: u64) {
        self.give("maxmemory", &bytes.min(i64::MAX as u64).to_string()).expect("it is in range");
    }

    /// Makes the databases 1 and 2 `async`, so that tests and the simulator's workloads meet both modes.
    pub fn give_both_modes(&mut self) {
        self.give("repl-ack", "quorum 1:async 2:async").expect("these are modes");
    }

    /// The policy of eviction that is in force for `async` databases.
    pub(crate) fn async_policy(&self) -> &str {
        self.values.async_policy()
    }

    /// True if `maxmemory-policy` was set, and so applies to all databases.
    pub(crate) fn evicts_all(&self) -> bool {
        self.values.evicts_all()
    }

    /// The value of any parameter, as `CONFIG GET` shows it. If all databases are `async`, `maxmemory-policy` is theirs.
    pub fn text(&self, name: &str) -> &str {
        if name == "maxmemory-policy" && self.async_databases == u16::MAX {
            return self.async_policy();
        }
        self.values.text(name)
    }

    /// The value of a parameter that is a number.
    pub fn number(&self, name: &str) -> i64 {
        self.values.number(name)
    }

    /// True if writes to this database are acknowledged before they are committed.
    pub fn is_async(&self, db: usize) -> bool {
        self.async_databases >> db & 1 == 1
    }

    /// Bit mask of the databases for which [`is_async`](Self::is_async) is true.
    pub fn async_databases(&self) -> u16 {
        self.async_databases
    }
}
