//! The configuration of a node. `node.toml` overrides the defaults, and `--set key=value` overrides both.
//!
//! One table (`knobs.rs`) lists every key with its meaning. It is used for parsing, error messages and
//! `plait-node config`. An unknown key is refused, with a suggestion.

mod knobs;
mod ports;
mod setting;
mod workable;

pub use knobs::{KNOBS, Knob};
pub use ports::PortMap;
pub use setting::Setting;

use plait_base::retired::{self, RetiredSetting};
use plait_base::{ClusterId, Index, Slot};
use plait_proto::doors::{self, Door};
use plait_replica::{Limits, Reads};
use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::time::Duration;
use strsim::levenshtein;

/// Address prefix of a Unix socket.
const UNIX: &str = plait_proto::local::SCHEME;
/// Address prefix of a peer on another machine. The connection uses TLS, with a certificate on both sides.
pub const HTTPS: &str = "https://";

/// The whole configuration of a node.
#[derive(Debug, Clone)]
pub struct Config {
    pub cluster: ClusterId,
    pub slot: Slot,
    pub data_dir: PathBuf,
    /// Random seed for injected faults and reconnect delays. If 0, the seed is derived from the cluster id.
    pub seed: u64,
    /// Multiplier for the tick interval, the lease length and the time-outs that depend on them.
    pub timing_scale: u32,
    /// True if a power cut can be simulated: writes stay in memory until they are synced.
    pub power: bool,
    /// Filter for the node's log, as in `info` or `plait_host=debug`.
    pub log: String,
    pub listen: Listen,
    /// The peer address of each node, including this node.
    pub peers: [String; 3],
    pub cache: Cache,
    pub files: Files,
    pub tls: Tls,
    pub sql: Sql,
    /// The way in which this node serves reads.
    pub reads: Reads,
    /// The retired settings that the file names.
    pub retired: Vec<&'static RetiredSetting>,
    /// True if transactions on this node follow Galera's rules, and reads are local.
    pub galera_compat: bool,
    /// 1 or 3.
    pub nodes: usize,
    /// The doors at 127.0.0.1 that have a login also listen here.
    pub listen_address: Ipv4Addr,
    /// The name of this host for the clients that come there.
    pub advertise_host: String,
    /// The ports at which those clients reach the cache, where they differ.
    pub advertise_ports: PortMap,
    pub proxy: Proxy,
    pub limits: Limits,
    pub host: Host,
    /// True for the forced recovery of a lost majority. Only `plait-node bootstrap` sets it.
    pub bootstrap: bool,
    /// The log entry that has crashed this node twice ([`crate::ended`]). No configuration key sets this field.
    pub avoid: Option<Index>,
    /// The source (`file` or `flag`) of each key that was set. All other keys have their defaults.
    pub origin: BTreeMap<&'static str, &'static str>,
}

/// Further ports of the cluster's proxies, or 0. Only the supervisor reads them.
#[derive(Debug, Clone, Default)]
pub struct Proxy {
    pub sql_port: u16,
    pub cache_port: u16,
}

/// The addresses at which a node listens. An empty address disables that listener.
#[derive(Debug, Clone, Default)]
pub struct Listen {
    /// Address for the other nodes: `unix:PATH` on one machine, `https://HOST:PORT` across machines.
    pub peers: String,
    /// Address for administration: `unix:PATH`.
    pub admin: String,
    /// Address of the [tunnel](plait_proto::tunnel): `HOST:PORT`.
    pub tunnel: String,
    /// Addresses of the doors for clients.
    pub doors: PerDoor<String>,
}

impl Listen {
    /// The port of the tunnel; `None` if it is closed.
    pub fn tunnel_port(&self) -> Option<u16> {
        self.tunnel.rsplit_once(':')?.1.parse().ok().filter(|port| *port != 0)
    }
}

/// One value for each door that a node serves, by the door's name ([`plait_proto::doors`]).
#[derive(Debug, Clone, PartialEq)]
pub struct PerDoor<T>(pub(crate) BTreeMap<&'static str, T>);

impl<T> PerDoor<T> {
    fn of(value: impl Fn(&Door) -> T) -> PerDoor<T> {
        PerDoor(doors::served().map(|door| (door.name, value(door))).collect())
    }
}

impl<T: Default> Default for PerDoor<T> {
    fn default() -> PerDoor<T> {
        PerDoor::of(|_| T::default())
    }
}

/// Panics if there is no door with the given name.
impl<T> std::ops::Index<&str> for PerDoor<T> {
    type Output = T;
    fn index(&self, name: &str) -> &T {
        &self.0[name]
    }
}

impl<T> std::ops::IndexMut<&str> for PerDoor<T> {
    fn index_mut(&mut self, name: &str) -> &mut T {
        self.0.get_mut(name).expect("nodes serve a door of this name")
    }
}

/// PEM files that authenticate nodes on different machines. The paths are empty if no peer uses `https://`.
#[derive(Debug, Clone, Default)]
pub struct Tls {
    /// The certificate of the cluster's authority.
    pub ca: String,
    /// This node's certificate, which names its slot.
    pub cert: String,
    /// This node's private key.
    pub key: String,
    /// The certificate of the authority that signs keys for administration.
    pub admin_ca: String,
}

#[derive(Debug, Clone)]
pub struct Cache {
    /// Each node's two cache addresses: `primaries` forwards to the primary, and `replicas` reads the local copy.
    pub primaries: [String; 3],
    pub replicas: [String; 3],
    /// True if clients must log in as the user `default` with `password`. `CONFIG SET requirepass` and ACL can
    /// change the password later.
    pub auth: bool,
    pub password: String,
    /// True if clients may begin with a TLS handshake. The certificate is that of SQL.
    pub tls: bool,
    /// True if the cache behaves like Redis with Sentinel. Meant for teaching.
    pub classic: bool,
    /// Memory for the keys, in bytes; 0: no bound. `plait up` sets it for a new cluster.
    pub memory_bytes_max: u64,
}

/// The mount of the shared files.
#[derive(Debug, Clone)]
pub struct Files {
    /// False: the node serves the files without a mount.
    pub mount: bool,
    /// The mount point. If empty, the files are not mounted.
    pub directory: PathBuf,
    /// For lessons: the kernel caches names and attributes for one second, even if they change.
    pub classic: bool,
}

#[derive(Debug, Clone)]
pub struct Sql {
    /// Name of the database that exists from the start.
    pub database: String,
    /// Default collation of that database, of new databases, and of connections.
    pub collation: plait_sql::Collation,
    pub version: plait_sql::ServerVersion,
    /// Memory for the store; 0 means no limit. `None` derives it from the machine.
    pub memory_bytes_max: Option<u64>,
    /// The value of `innodb_snapshot_isolation` with which sessions begin.
    pub snapshot_isolation: bool,
    /// The time zone, the SQL mode and the isolation level with which sessions begin.
    pub globals: plait_sql::Globals,
    /// True while n1 alone takes writes, and loads a new cluster's first files with the ids of a single server.
    pub consecutive_ids: bool,
    /// Passwords by user.
    pub users: BTreeMap<String, String>,
    /// True if clients are offered TLS, provided that the two PEM files are named.
    pub tls: bool,
    pub tls_cert: String,
    pub tls_key: String,
}

/// Limits and time-outs of the host process that runs the state machine.
#[derive(Debug, Clone, PartialEq)]
pub struct Host {
    pub cores: usize,
    /// The budget for the node's memory; 0 means none. `None` derives it from the machine.
    pub memory_bytes_max: Option<u64>,
    /// The most that the node's directory may take; 0 means its share of the disk.
    pub disk_bytes_max: u64,
    pub inbox_max: usize,
    pub wake_inputs_max: usize,
    pub disk_queue_bytes_max: u64,
    pub peer_frame_bytes_max: usize,
    pub peer_queue_frames_max: usize,
    pub peer_queue_bytes_max: usize,
    pub peer_connect_timeout: Duration,
    pub peer_backoff_min: Duration,
    pub peer_backoff_max: Duration,
    pub peer_keepalive_interval: Duration,
    pub peer_keepalive_timeout: Duration,
    pub greeting_timeout: Duration,
    /// Maximum number of concurrent connections, for each door.
    pub connections_max: PerDoor<usize>,
    pub grpc_inflight_max: usize,
    pub grpc_message_bytes_max: usize,
    pub sql_strangers_max: usize,
    pub sql_packet_bytes_max: usize,
    pub sql_login_timeout: Duration,
    pub sql_wait_timeout: Duration,
    pub sql_write_timeout: Duration,
    pub sql_long_query_time: Duration,
    pub shutdown_timeout: Duration,
    pub answer_timeout: Duration,
    pub checkpoint_bytes_per_s: u64,
    pub checkpoint_cache_bytes: u64,
    pub events_file_bytes_max: u64,
    pub events_files_max: u32,
    pub events_ring_max: usize,
    pub flow_bytes_max: usize,
}

impl Default for Host {
    fn default() -> Host {
        Host {
            cores: 0,
            memory_bytes_max: None,
            disk_bytes_max: 0,
            inbox_max: 4096,
            wake_inputs_max: 4096,
            disk_queue_bytes_max: 64 << 20,
            peer_frame_bytes_max: 80 << 20,
            peer_queue_frames_max: 4096,
            peer_queue_bytes_max: 96 << 20,
            peer_connect_timeout: Duration::from_millis(500),
            peer_backoff_min: Duration::from_millis(20),
            peer_backoff_max: Duration::from_millis(500),
            peer_keepalive_interval: Duration::from_secs(1),
            peer_keepalive_timeout: Duration::from_secs(2),
            greeting_timeout: Duration::from_secs(2),
            connections_max: PerDoor::of(|door| door.connections_max),
            grpc_inflight_max: 1024,
            grpc_message_bytes_max: 64 << 20,
            sql_strangers_max: 256,
            sql_packet_bytes_max: 64 << 20,
            sql_login_timeout: Duration::from_secs(10),
            sql_wait_timeout: Duration::from_secs(28_800),
            sql_long_query_time: Duration::from_secs(10),
            sql_write_timeout: Duration::from_secs(60),
            shutdown_timeout: Duration::from_secs(5),
            answer_timeout: Duration::from_secs(2),
            checkpoint_bytes_per_s: 256 << 20,
            checkpoint_cache_bytes: 8 << 20,
            events_file_bytes_max: 64 << 20,
            events_files_max: 4,
            events_ring_max: 8192,
            flow_bytes_max: 1 << 20,
        }
    }
}

/// File descriptors that connections may not use. They are reserved for the log, the checkpoints, the peers
/// and the process itself.
const FILES_KEPT: u64 = 256;
/// Minimum for a door's connection limit when it is lowered automatically. Users may configure a lower limit.
const CONNECTIONS_LEAST: usize = 8;

impl Host {
    /// Lowers the connection limits so that enough file descriptors remain for the log. `files` is the process's
    /// limit on open files. Returns true if any connection limit was lowered.
    pub fn fit(&mut self, files: u64) -> bool {
        let beside = FILES_KEPT + (crate::node::STRANGERS_MAX + crate::edge::mysql::REFUSALS_MAX) as u64;
        let free = files.saturating_sub(beside);
        // The admin door has the same connection limit as HTTP.
        let admin = self.connections_max["http"] as u64;
        let strangers = [&mut self.sql_strangers_max];
        let bounds: Vec<&mut usize> = self.connections_max.0.values_mut().chain(strangers).collect();
        let wanted: u64 = bounds.iter().map(|max| **max as u64).sum::<u64>() + admin;
        if wanted <= free {
            return false;
        }
        // Find one cap for all limits. Limits above the cap are lowered to it; the rest keep their configured value.
        let mut sorted: Vec<u64> = bounds.iter().map(|max| **max as u64).collect();
        sorted.push(admin);
        sorted.sort_unstable();
        let (mut left, mut most) = (free, u64::MAX);
        for (at, max) in sorted.iter().enumerate() {
            let share = left / (sorted.len() - at) as u64;
            if *max > share {
                most = share;
                break;
            }
            left -= max;
        }
        for max in bounds {
            *max = (*max).min((most as usize).max(CONNECTIONS_LEAST));
        }
        true
    }
}

impl Default for Config {
    /// Defaults of all keys. Cluster, directory and addresses have no default and are empty.
    fn default() -> Config {
        Config {
            cluster: ClusterId([0; 16]),
            slot: Slot::ALL[0],
            data_dir: PathBuf::new(),
            seed: 0,
            timing_scale: 1,
            power: false,
            log: "info".to_owned(),
            listen: Listen::default(),
            peers: [const { String::new() }; 3],
            cache: Cache {
                primaries: [const { String::new() }; 3],
                replicas: [const { String::new() }; 3],
                auth: true,
                tls: false,
                classic: false,
                password: "plait".to_owned(),
                memory_bytes_max: 0,
            },
            files: Files { mount: true, directory: PathBuf::new(), classic: false },
            tls: Tls::default(),
            sql: Sql {
                database: "shop".to_owned(),
                collation: plait_sql::Collation::default(),
                version: plait_sql::ServerVersion::default(),
                memory_bytes_max: None,
                snapshot_isolation: true,
                globals: plait_sql::Globals::default(),
                consecutive_ids: false,
                users: BTreeMap::from([("plait".into(), "plait".into())]),
                tls: true,
                tls_cert: String::new(),
                tls_key: String::new(),
            },
            reads: Reads::default(),
            retired: Vec::new(),
            galera_compat: false,
            nodes: 3,
            listen_address: Ipv4Addr::LOCALHOST,
            advertise_host: String::new(),
            advertise_ports: PortMap::default(),
            proxy: Proxy::default(),
            limits: Limits::default(),
            host: Host::default(),
            bootstrap: false,
            avoid: None,
            origin: BTreeMap::new(),
        }
    }
}

/// The reason why a configuration is refused, with what to do about it.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error("the configuration is not TOML: {why}; correct it, or write a fresh one with `plait up`")]
    Toml { why: String },
    #[error("there is no key `{key}`{}; `plait-node config --keys` lists all", hint(near))]
    UnknownKey { key: String, near: Option<String> },
    #[error("`{key}` can't be `{value}`: {why}")]
    Value { key: String, value: String, why: String },
    #[error("`{key}` is not set, and it has no default: set it in the file, or with --set {key}=…")]
    Missing { key: &'static str },
    #[error("`--set {text}` has no `=`; write --set key=value")]
    NoEquals { text: String },
    #[error("{}: {}; {}", .0.refusal(), .0.why, .0.next)]
    Retired(&'static RetiredSetting),
}

fn hint(near: &Option<String>) -> String {
    near.as_ref().map(|near| format!("; did you mean `{near}`?")).unwrap_or_default()
}

impl Config {
    /// The number of nodes that share this machine's memory and disk.
    pub fn nodes_on_machine(&self) -> usize {
        if self.listen.peers.starts_with(HTTPS) { 1 } else { self.nodes }
    }

    /// Reads a file's text and then the `--set` flags, and checks that nothing is missing.
    pub fn read(text: &str, sets: &[String]) -> Result<Config, Error> {
        let mut config = Config::default();
        let table: toml::Table = text
            .parse()
            .map_err(|error: toml::de::Error| Error::Toml { why: error.to_string().trim().to_owned() })?;
        let mut flat = Vec::new();
        flatten("", &table, &mut flat);
        for (key, value) in flat {
            match retired::named(&key) {
                Some(setting) => config.retired.push(setting),
                None => config.set(&key, &value, "file")?,
            }
        }
        for set in sets {
            let (key, value) = set.split_once('=').ok_or_else(|| Error::NoEquals { text: set.clone() })?;
            if let Some(setting) = retired::turned_on(set) {
                return Err(Error::Retired(setting));
            }
            if retired::named(key).is_none() {
                config.set(key.trim(), value.trim(), "flag")?;
            }
        }
        config.complete()
    }

    /// Sets one key from text.
    pub fn set(&mut self, key: &str, value: &str, origin: &'static str) -> Result<(), Error> {
        if let Some(user) = key.strip_prefix("sql.users.").filter(|user| !user.is_empty()) {
            // The first configured user replaces the default user.
            if self.origin.insert("sql.users", origin).is_none() {
                self.sql.users.clear();
            }
            self.sql.users.insert(user.to_owned(), value.to_owned());
            return Ok(());
        }
        let knob = KNOBS
            .iter()
            .find(|knob| knob.key == key)
            .ok_or_else(|| Error::UnknownKey { key: key.to_owned(), near: nearest(key) })?;
        (knob.set)(self, value).map_err(|why| Error::Value {
            key: key.to_owned(),
            value: value.to_owned(),
            why,
        })?;
        self.origin.insert(knob.key, origin);
        Ok(())
    }

    fn complete(self) -> Result<Config, Error> {
        let needed = ["cluster", "slot", "data_dir", "listen.peers", "peers.n1", "peers.n2", "peers.n3"];
        if let Some(key) = needed.into_iter().find(|key| !self.origin.contains_key(key)) {
            return Err(Error::Missing { key });
        }
        if self.data_dir.as_os_str().is_empty() {
            return Err(Error::Missing { key: "data_dir" });
        }
        if self.nodes != 3 && (self.nodes, self.slot) != (1, Slot::ALL[0]) {
            let why = "a cluster has 3 nodes, or only n1".into();
            return Err(Error::Value { key: "nodes".into(), value: self.nodes.to_string(), why });
        }
        self.only_the_known_get_in()?;
        workable::check(&self)?;
        Ok(self)
    }

    /// Refuses addresses at which anybody could connect as a node or as an administrator.
    fn only_the_known_get_in(&self) -> Result<(), Error> {
        let wrong = |key: &str, value: &str, why: &str| {
            Err(Error::Value { key: key.into(), value: value.into(), why: why.into() })
        };
        let [n1, n2, n3] = &self.peers;
        let peers =
            [("listen.peers", &self.listen.peers), ("peers.n1", n1), ("peers.n2", n2), ("peers.n3", n3)];
        for (key, address) in peers {
            if !address.starts_with(UNIX) && !address.starts_with(HTTPS) {
                return wrong(
                    key,
                    address,
                    "write unix:PATH on one machine, https://HOST:PORT across machines",
                );
            }
            let keys = [&self.tls.ca, &self.tls.cert, &self.tls.key];
            if address.starts_with(HTTPS) && keys.iter().any(|file| file.is_empty()) {
                return wrong(key, address, "https:// needs the files `tls.ca`, `tls.cert` and `tls.key`");
            }
        }
        for door in ["cache", "replica"].into_iter().filter(|_| !self.cache.auth) {
            let address = &self.listen.doors[door];
            let local = ["127.", "[::1]:", "localhost:"];
            let is_local =
                self.listen_address.is_loopback() && local.iter().any(|it| address.starts_with(it));
            if !address.is_empty() && !is_local {
                let key = format!("listen.{door}");
                return wrong(
                    &key,
                    address,
                    "with `cache.auth = off` only clients on this machine may connect",
                );
            }
        }
        let (tunnel, Tls { ca, cert, key, admin_ca }) = (&self.listen.tunnel, &self.tls);
        if !tunnel.is_empty() && (self.listen.tunnel_port().is_none() || tunnel.contains('/')) {
            return wrong("listen.tunnel", tunnel, "write HOST:PORT");
        }
        if !tunnel.is_empty() && [ca, cert, key, admin_ca].iter().any(|file| file.is_empty()) {
            let why = "it needs the files `tls.ca`, `tls.cert`, `tls.key` and `tls.admin_ca`";
            return wrong("listen.tunnel", tunnel, why);
        }
        if !self.listen.admin.is_empty() && !self.listen.admin.starts_with(UNIX) {
            return wrong(
                "listen.admin",
                &self.listen.admin,
                "administration needs a Unix socket: unix:PATH",
            );
        }
        Ok(())
    }

    /// The addresses at which a door listens.
    pub fn addresses(&self, door: &Door) -> Vec<String> {
        let address = &self.listen.doors[door.name];
        match address.strip_prefix("127.0.0.1:").filter(|_| door.name != doors::HTTP.name) {
            Some(port) => {
                doors::with_loopback(self.listen_address).iter().map(|ip| format!("{ip}:{port}")).collect()
            }
            None => vec![address.clone()],
        }
    }

    /// The host and the port by which other hosts reach an address of this one.
    pub fn advertised(&self, address: &str) -> String {
        let host = match self.advertise_host.as_str() {
            _ if self.listen_address == Ipv4Addr::LOCALHOST => return address.to_owned(),
            "" => self.listen_address.to_string(),
            host => host.to_owned(),
        };
        let port = address.rsplit_once(':').and_then(|(_, port)| port.parse().ok()).unwrap_or(0);
        format!("{host}:{}", self.advertise_ports.outer(port))
    }

    /// The cache's configuration, with the addresses that `ROLE` and `INFO` name.
    pub fn advertised_cache(&self) -> Cache {
        let [primaries, replicas] = [&self.cache.primaries, &self.cache.replicas]
            .map(|addresses| addresses.each_ref().map(|address| self.advertised(address)));
        Cache { primaries, replicas, ..self.cache.clone() }
    }

    /// The configuration with which the node runs: times are multiplied by the timing scale.
    pub fn effective(&self) -> Config {
        Config { limits: self.scaled_limits(), ..self.clone() }
    }

    /// The limits, with their times multiplied by the timing scale.
    pub fn scaled_limits(&self) -> Limits {
        self.limits.clone().scaled(self.timing_scale)
    }

    /// The configured seed. If none is set, it is derived from the cluster's id.
    pub fn seed(&self) -> u64 {
        if self.seed != 0 { self.seed } else { plait_base::Digest::of(&[b"seed", &self.cluster.0]).short() }
    }
}

/// Turns nested tables into dotted keys, in the file's order.
fn flatten(prefix: &str, table: &toml::Table, out: &mut Vec<(String, String)>) {
    for (name, value) in table {
        let key = if prefix.is_empty() { name.clone() } else { format!("{prefix}.{name}") };
        match value {
            toml::Value::Table(inner) => flatten(&key, inner, out),
            toml::Value::String(text) => out.push((key, text.clone())),
            toml::Value::Array(items) => {
                let items: Vec<String> = items.iter().map(ToString::to_string).collect();
                out.push((key, items.join(",")));
            }
            other => out.push((key, other.to_string())),
        }
    }
}

/// Returns the known key most similar to `key`, or `None` if no key is similar enough.
fn nearest(key: &str) -> Option<String> {
    let last = |key: &str| key.rsplit('.').next().unwrap_or(key).to_owned();
    KNOBS
        .iter()
        .map(|knob| (levenshtein(key, knob.key).min(levenshtein(&last(key), &last(knob.key)) + 1), knob.key))
        .min()
        .filter(|(edits, _)| *edits <= 1 + key.len() / 4)
        .map(|(_, key)| key.to_owned())
}

#[cfg(test)]
mod tests;
