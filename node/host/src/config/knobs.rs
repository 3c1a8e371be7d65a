//! The table of keys: one line for each key, with its field and its meaning.

use super::setting::bytes;
use super::{Config, Setting};
use plait_proto::doors::{self, Door};
use plait_sql::CONFIGURED_GLOBALS;

/// One key of `node.toml`.
pub struct Knob {
    pub key: &'static str,
    pub about: &'static str,
    pub kind: &'static str,
    pub get: Box<dyn Fn(&Config) -> String + Send + Sync>,
    pub(super) set: Set,
}

/// Sets a key's field from text. The error says what the text must be.
type Set = Box<dyn Fn(&mut Config, &str) -> Result<(), String> + Send + Sync>;

/// The two configuration keys of a door: its address and its connection limit.
fn of_door(door: &'static Door) -> [Knob; 2] {
    let (name, listen) = (door.name, format!("listen.{}", door.name).leak());
    let bound: &str = format!("host.{}_connections_max", door.name).leak();
    [
        Knob {
            key: listen,
            about: "address of this listener for clients; empty = closed",
            kind: String::KIND,
            get: Box::new(move |config| config.listen.doors[name].clone()),
            set: Box::new(move |config, text| put(&mut config.listen.doors[name], text)),
        },
        Knob {
            key: bound,
            about: "connections to this listener at a time",
            kind: usize::KIND,
            get: Box::new(move |config| show(bound, &config.host.connections_max[name])),
            set: Box::new(move |config, text| put(&mut config.host.connections_max[name], text)),
        },
    ]
}

/// The key for the value that a system variable of SQL has when a session begins.
fn of_global((variable, key): (&'static str, &'static str)) -> Knob {
    let kind = match variable {
        "time_zone" => "a time zone, like Europe/Berlin or +08:00",
        "sql_mode" => "SQL modes with commas between them",
        _ => "READ-COMMITTED, REPEATABLE-READ or SERIALIZABLE",
    };
    let refusal = move |error| format!("it must be {kind} ({error})");

    Knob {
        key,
        about: format!("the `{variable}` with which sessions begin").leak(),
        kind,
        get: Box::new(move |config| config.sql.globals.get(variable)),
        set: Box::new(move |config, text| config.sql.globals.set(variable, text).map_err(refusal)),
    }
}

fn put<T: Setting>(place: &mut T, text: &str) -> Result<(), String> {
    *place = T::read(text).ok_or_else(|| format!("it must be {}", T::KIND))?;
    Ok(())
}

fn kind<T: Setting>(_: fn(&Config) -> &T) -> &'static str {
    T::KIND
}

/// A key's value as text. If the key's name contains `bytes`, the value is shown with a unit, as in `64MiB`.
fn show<T: Setting>(key: &str, value: &T) -> String {
    let text = value.show();
    if key.contains("bytes") { bytes(&text) } else { text }
}

macro_rules! knobs {
    ($($key:literal $($place:ident).+ $([$at:literal])? : $about:literal;)*) => {
        /// All configuration keys in display order, except the per-user keys (`sql.users.NAME = "password"`).
        pub static KNOBS: std::sync::LazyLock<Vec<Knob>> = std::sync::LazyLock::new(|| {
            let knobs = vec![$(Knob {
                key: $key,
                about: $about,
                kind: kind(|config| &config.$($place).+ $([$at])?),
                get: Box::new(|config| show($key, &config.$($place).+ $([$at])?)),
                set: Box::new(|config, text| put(&mut config.$($place).+ $([$at])?, text)),
            }),*];
            let globals = CONFIGURED_GLOBALS.into_iter().map(of_global);
            knobs.into_iter().chain(globals).chain(doors::served().flat_map(of_door)).collect()
        });
    };
}

knobs! {
    "cluster" cluster: "names the cluster; made once by `plait up`";
    "slot" slot: "which node this is";
    "nodes" nodes: "number of nodes of the cluster, 3 or 1; it is fixed when the cluster is made";
    "data_dir" data_dir: "directory of its files";
    "seed" seed: "seed of random numbers for faults and reconnects; 0 = from the cluster's id";
    "timing_scale" timing_scale: "factor for ticks and leases, for machines so busy that a tick may be late";
    "power" power: "offer power-off: lose what was not synced, as a power cut would";
    "log" log: "lines in the node's own log, like info or plait_host=debug";
    "listen_address" listen_address: "IPv4 address at which the ports with a login also serve other hosts; 0.0.0.0 = all addresses";
    "advertise_host" advertise_host: "name by which those hosts reach this one; empty = the listen address, or the host's name";
    "advertise_ports" advertise_ports: "ports of the cache and of Sentinel that those hosts reach by other numbers, as in 26421-26423:13321-13323";
    "proxy.sql_port" proxy.sql_port: "one more port for the SQL proxy, such as 3306; 0 = none";
    "proxy.cache_port" proxy.cache_port: "one more port for the cache proxy, such as 6379; 0 = none";
    "listen.peers" listen.peers: "address for the other nodes: unix:PATH, or https://HOST:PORT across machines";
    "listen.admin" listen.admin: "Unix socket for administration, like unix:PATH; empty = closed";
    "listen.tunnel" listen.tunnel: "HOST:PORT at which administrators and the other nodes' caches come in over TLS; empty = closed";
    "peers.n1" peers[0]: "where n1 listens for the other nodes";
    "peers.n2" peers[1]: "where n2 listens for the other nodes";
    "peers.n3" peers[2]: "where n3 listens for the other nodes";
    "cache.n1" cache.primaries[0]: "where clients reach the cache's primary on n1";
    "cache.n2" cache.primaries[1]: "where clients reach the cache's primary on n2";
    "cache.n3" cache.primaries[2]: "where clients reach the cache's primary on n3";
    "replica.n1" cache.replicas[0]: "where clients read the cache's copy of n1";
    "replica.n2" cache.replicas[1]: "where clients read the cache's copy of n2";
    "replica.n3" cache.replicas[2]: "where clients read the cache's copy of n3";
    "cache.auth" cache.auth: "clients of the cache need a password; off = nobody does, on this machine only";
    "cache.password" cache.password: "password of the cache's user `default`";
    "cache.tls" cache.tls: "the cache's ports also take clients with TLS, if SQL does; the certificate is the same";
    "cache.memory_bytes_max" cache.memory_bytes_max: "memory for the cache's keys; beyond it writes get OOM; 0 = its share of host.memory_bytes_max";
    "cache.classic" cache.classic: "the cache loses writes and shows old values, as Redis with Sentinel does";
    "files.mount" files.mount: "mount the shared files, where the system has FUSE";
    "files.directory" files.directory: "where they are mounted; set for a cluster, it gets one directory for each node";
    "files.classic" files.classic: "a mount may show names and attributes that are a second old, as GlusterFS does";
    "tls.ca" tls.ca: "file with the certificate of the cluster's authority; for https://";
    "tls.cert" tls.cert: "file with this node's certificate";
    "tls.key" tls.key: "file with this node's private key";
    "tls.admin_ca" tls.admin_ca: "file with the certificate of the authority that signs keys for administration";
    "read" reads: "how reads are served: lease (no round trip, never stale), index (one round trip, never stale), local (may be old)";
    "galera_compat" galera_compat: "transactions of this node follow Galera's rules, with lost updates, write skew and stale reads";
    "sql.database" sql.database: "name of the database that exists from the start";
    "sql.collation" sql.collation: "how texts compare unless a statement says otherwise; utf8mb4_bin is by bytes, and a new cluster gets utf8mb4_general_ci";
    "sql.version" sql.version: "the version of MySQL that clients are told; it changes no answer but that";
    "sql.memory_bytes_max" sql.memory_bytes_max: "memory for rows and keys; beyond it writes get 1114; auto = a share of host.memory_bytes_max, 0 = no bound";
    "sql.innodb_snapshot_isolation" sql.snapshot_isolation: "a write fails (1213) rather than act on a row that is newer than its snapshot; off = as in MySQL, updates can be lost";
    "sql.consecutive_ids" sql.consecutive_ids: "n1 gives ids in steps of one, and no other node may write; `plait up --init-ids` sets it while it loads";
    "sql.tls" sql.tls: "offer TLS to the clients of SQL";
    "sql.tls_cert" sql.tls_cert: "file with the certificate for them, and its chain; `plait up` makes one for 127.0.0.1";
    "sql.tls_key" sql.tls_key: "file with that certificate's private key";

    "limits.tick" limits.tick: "length of a tick; some other times are counted in ticks";
    "limits.election_ticks" limits.election_ticks: "election time-outs of the three slots, in ticks";
    "limits.heartbeat_ticks" limits.heartbeat_ticks: "ticks between heartbeats";
    "limits.lease" limits.lease: "how long a lease is valid, on its holder's clock";
    "limits.clock_drift_per_mille" limits.clock_drift_per_mille: "bound on the ratio of two clocks' rates";
    "limits.lease_lag_max" limits.lease_lag_max: "entries a node may lag and still be granted a lease";
    "limits.lease_late_max" limits.lease_late_max: "how late a node may always be and still be granted a lease";
    "limits.commit_timeout" limits.commit_timeout: "how long a verdict is waited for";
    "limits.apply_timeout" limits.apply_timeout: "how long an ordered commit waits for its turn to be applied";
    "limits.stable_timeout" limits.stable_timeout: "how long a reply waits for the stable index";
    "limits.lease_timeout" limits.lease_timeout: "how long a request waits for a usable lease";
    "limits.leaderless_max" limits.leaderless_max: "how long a node may know no leader before it counts as cut off";
    "limits.lock_timeout" limits.lock_timeout: "how long a node is silent before the leader gives its named locks away";
    "limits.row_queues" limits.row_queues: "FOR UPDATE waits for transactions of other nodes; off = the later commit is refused";
    "limits.proposals_max" limits.proposals_max: "proposals of this node that wait for a verdict";
    "limits.entry_bytes_max" limits.entry_bytes_max: "bytes of proposals in one entry of the log";
    "limits.writeset_piece_bytes" limits.writeset_piece_bytes: "a write-set of 16 times this size travels in such pieces";
    "limits.checkpoint_log_bytes" limits.checkpoint_log_bytes: "size of the log at which a checkpoint is made";
    "limits.cache_batch_bytes" limits.cache_batch_bytes: "bytes of the cache's changes in one operation of the log";
    "limits.files_logged_bytes" limits.files_logged_bytes: "bytes of the largest write to a file that travels in the log";
    "limits.files_window_bytes" limits.files_window_bytes: "bytes of contents on their way to one peer, at first and on a slow link";
    "limits.files_merged_extents_min" limits.files_merged_extents_min: "small writes to a file that are merged into one in the background; 0 = never";
    "limits.segment_bytes" limits.segment_bytes: "bytes of one segment of the log";
    "limits.log_bytes_max" limits.log_bytes_max: "bytes of log that are kept for a node which missed them, and at which writers of cache and files wait for a checkpoint";
    "limits.log_refill_bytes_max" limits.log_refill_bytes_max: "the same for a node that is sent all data";
    "limits.log_memory_bytes" limits.log_memory_bytes: "bytes of the newest log that are kept in memory";
    "limits.chunk_bytes" limits.chunk_bytes: "bytes of one snapshot chunk";
    "limits.step_work_max" limits.step_work_max: "units of work between two looks at what is more urgent";
    "limits.sessions_max" limits.sessions_max: "sessions of this node";
    "limits.held_bytes_max" limits.held_bytes_max: "bytes of rows that all statements under way may keep, to sort or group them (1038 beyond it); 0 = as host.memory_bytes_max allows";
    "limits.tombstones_kept" limits.tombstones_kept: "deleted rows beyond which the nodes purge those that no open transaction needs";
    "limits.purge_interval" limits.purge_interval: "time between two such purges; a node that misses ten is not waited for";
    "limits.store.tombstone_seqnos_max" limits.store.tombstone_seqnos_max: "seqnos a tombstone is kept (alike on all nodes)";
    "limits.store.tombstone_bytes_max" limits.store.tombstone_bytes_max: "bytes of kept tombstones' keys (alike on all nodes)";
    "limits.store.writeset_bytes_max" limits.store.writeset_bytes_max: "bytes that a transaction may write; from 64MiB on, up to 2GiB as memory allows (alike on all nodes)";
    "limits.store.id_block" limits.store.id_block: "most ids that a slot reserves at a time (alike on all nodes)";

    "host.cores" host.cores: "processors on which the node and its programs of the site run; 0 = all";
    "host.memory_bytes_max" host.memory_bytes_max: "memory of the whole node, on which rows, cache, files and requests draw; auto = from the machine, 0 = no bound";
    "host.disk_bytes_max" host.disk_bytes_max: "disk space for the node's log, checkpoints and files; near it, new data is refused; 0 = its share of the free space";
    "host.inbox_max" host.inbox_max: "inputs of one kind that wait for the machine; beyond it the sender waits";
    "host.wake_inputs_max" host.wake_inputs_max: "inputs taken before what they cause is done";
    "host.disk_queue_bytes_max" host.disk_queue_bytes_max: "bytes that wait for the log's disk; beyond it no request is taken";
    "host.peer_frame_bytes_max" host.peer_frame_bytes_max: "bytes of one frame between nodes; more than a write-set";
    "host.peer_queue_frames_max" host.peer_queue_frames_max: "frames that wait for one peer and lane; the oldest goes first";
    "host.peer_queue_bytes_max" host.peer_queue_bytes_max: "their bytes";
    "host.peer_connect_timeout" host.peer_connect_timeout: "how long connecting to a peer may take";
    "host.peer_backoff_min" host.peer_backoff_min: "pause after the first failed connect; doubled up to";
    "host.peer_backoff_max" host.peer_backoff_max: "this, with a jitter of half";
    "host.peer_keepalive_interval" host.peer_keepalive_interval: "HTTP/2 pings on a connection between nodes";
    "host.peer_keepalive_timeout" host.peer_keepalive_timeout: "how long a ping's answer may take";
    "host.greeting_timeout" host.greeting_timeout: "how long a new connection may stay silent";
    "host.grpc_inflight_max" host.grpc_inflight_max: "requests under way in one client stream";
    "host.grpc_message_bytes_max" host.grpc_message_bytes_max: "bytes of one request of a client";
    "host.sql_strangers_max" host.sql_strangers_max: "SQL connections that have not logged in; the oldest goes first";
    "host.sql_packet_bytes_max" host.sql_packet_bytes_max: "max_allowed_packet";
    "host.sql_login_timeout" host.sql_login_timeout: "how long a login may take, over gRPC too (connect_timeout)";
    "host.sql_wait_timeout" host.sql_wait_timeout: "how long a client may be idle (wait_timeout, which a session may change)";
    "host.sql_write_timeout" host.sql_write_timeout: "how long a client may take to read 64 KiB of its answer (net_write_timeout)";
    "host.sql_long_query_time" host.sql_long_query_time: "a statement that takes this long goes into slow.log (long_query_time)";
    "host.shutdown_timeout" host.shutdown_timeout: "how long an ordered end waits for what is in flight";
    "host.answer_timeout" host.answer_timeout: "how long an edge waits for the node's own account of itself";
    "host.checkpoint_bytes_per_s" host.checkpoint_bytes_per_s: "rate at which a checkpoint is written; 0 = no bound";
    "host.checkpoint_cache_bytes" host.checkpoint_cache_bytes: "memory of the checkpoint store while it is open";
    "host.events_file_bytes_max" host.events_file_bytes_max: "bytes of events.ndjson before it is rotated";
    "host.events_files_max" host.events_files_max: "how many of them are kept";
    "host.events_ring_max" host.events_ring_max: "state events kept in memory";
    "host.flow_bytes_max" host.flow_bytes_max: "memory for the latest per-transaction events";
}
