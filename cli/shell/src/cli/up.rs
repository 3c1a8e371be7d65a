//! The options of `plait up`.

use clap::Args;
use plait_control::ops::up::Options;

pub(crate) const INIT_IDS: [&str; 2] = ["strided", "consecutive"];

#[derive(Debug, Args)]
pub struct UpArgs {
    /// First of the cluster's 100 ports, or 0 for any free ones; the cluster keeps them
    #[arg(long, value_name = "PORT", env = "PLAIT_PORT_BASE")]
    port_base: Option<u16>,
    /// Factor for all ticks and leases, for a busy machine; the cluster keeps it
    #[arg(long, value_name = "N")]
    timing_scale: Option<u32>,
    /// Set a key of the nodes' configuration, as in limits.lease=500ms; the cluster keeps it, and nodes that run are restarted
    #[arg(long, value_name = "KEY=VALUE")]
    set: Vec<String>,
    /// Take a setting back, so that the key has its default again
    #[arg(long, value_name = "KEY")]
    unset: Vec<String>,
    /// Number of nodes of a new cluster: 3, or 1 [default: 3]
    #[arg(long, value_name = "N")]
    nodes: Option<u8>,
    /// End the cluster when this process ends; if this command creates the cluster, its data is removed too
    #[arg(long, value_name = "PID")]
    owner: Option<u32>,
    /// Stay until Ctrl-C or SIGTERM, and then stop the cluster
    #[arg(long, env = "PLAIT_FOREGROUND", conflicts_with = "owner", value_parser = clap::builder::FalseyValueParser::new())]
    pub(crate) foreground: bool,
    /// Until the next stop, also serve other hosts at this IPv4 address, or at all with 0.0.0.0; needs a password in PLAIT_PASSWORD [env: PLAIT_LISTEN_ADDRESS]
    #[arg(long, value_name = "IP", alias = "listen")]
    listen_address: Option<String>,
    /// Name by which those hosts reach this one [default: the listen address, or the host's name] [env: PLAIT_ADVERTISE_HOST]
    #[arg(long, value_name = "HOST", alias = "advertise")]
    advertise_host: Option<String>,
    /// Load the .sql and .sql.gz files of this directory into a new cluster, sorted by name
    #[arg(long, value_name = "DIR", env = "PLAIT_INIT_DIR")]
    pub(crate) init_dir: Option<String>,
    /// The ids that those files generate: 1, 4, 7 as later, or 1, 2, 3 as on a single server [default: strided]
    #[arg(long, value_name = "IDS", value_parser = INIT_IDS, env = "PLAIT_INIT_IDS")]
    pub(crate) init_ids: Option<String>,
    #[command(flatten)]
    real: RealArgs,
}

#[derive(Debug, Args)]
pub(crate) struct RealArgs {
    /// Services of a new cluster that real programs provide: sql (MariaDB Galera), cache (Redis), files (GlusterFS; needs root); alone: sql,cache
    #[arg(long, value_name = "SERVICES", num_args = 0..=1, default_missing_value = "sql,cache")]
    real: Option<String>,
    /// Your own settings for MariaDB; the cluster keeps a copy
    #[arg(long, value_name = "FILE")]
    my_cnf: Option<String>,
    /// Your own settings for Redis; the cluster keeps a copy
    #[arg(long, value_name = "FILE")]
    redis_conf: Option<String>,
    /// Your own settings for Redis Sentinel; the cluster keeps a copy
    #[arg(long, value_name = "FILE")]
    sentinel_conf: Option<String>,
}

impl RealArgs {
    /// The options as `KEY=VALUE`.
    pub(crate) fn settings(&self) -> Vec<String> {
        let keys = ["real", "real.my.cnf", "real.redis.conf", "real.sentinel.conf"];
        let values = [&self.real, &self.my_cnf, &self.redis_conf, &self.sentinel_conf];
        keys.iter()
            .zip(values)
            .filter_map(|(key, value)| Some(format!("{key}={}", value.as_ref()?)))
            .collect()
    }
}

impl UpArgs {
    pub(crate) fn options(&self) -> Options {
        let mut set = self.set.clone();
        set.extend(self.nodes.map(|nodes| format!("nodes={nodes}")));
        set.extend(self.real.settings());

        // A later plain `plait up` must not open the cluster to other hosts by surprise.
        let mut once =
            Vec::from_iter(self.listen_address.iter().map(|address| format!("listen_address={address}")));
        once.extend(self.advertise_host.iter().map(|host| format!("advertise_host={host}")));

        Options {
            port_base: self.port_base,
            timing_scale: self.timing_scale,
            set,
            unset: self.unset.clone(),
            once,
            owner: self.owner,
            has_consecutive_ids: false,
        }
    }
}
