//! The settings of a node that its real servers follow too. They come from the node's generated configuration.

use crate::Service;
use plait_supervisor::cluster::{USERS, flatten, plain};
use plait_supervisor::fail::{Fail, Res};
use plait_supervisor::home::Place;
use plait_supervisor::slot::Slot;
use std::collections::BTreeMap;

/// The name and the password of the user that a cluster has unless others are set.
pub const USUAL_USER: &str = "plait";

/// The keys of a service that its real server gets, with their defaults too.
const PASSED_ON: [&str; 6] = [
    "sql.database",
    "sql.collation",
    "cache.auth",
    "cache.password",
    "cache.memory_bytes_max",
    "files.directory",
];

/// The keys that MariaDB gets if they are set, with its own names for them.
pub(crate) const OF_MARIADB: [(&str, &str); 5] = [
    ("sql.time_zone", "default_time_zone"),
    ("sql.mode", "sql_mode"),
    ("sql.transaction_isolation", "transaction_isolation"),
    ("sql.group_concat_max_len", "group_concat_max_len"),
    ("sql.innodb_snapshot_isolation", "innodb_snapshot_isolation"),
];

/// The service whose behaviour a key changes.
fn service_of(key: &str) -> Option<Service> {
    let begins = |prefixes: &[&str]| prefixes.iter().any(|prefix| key.starts_with(prefix));
    match key {
        "galera_compat" | "read" | "limits.row_queues" | "limits.held_bytes_max" => Some(Service::Sql),
        _ if begins(&["sql.", "host.sql_", "limits.store.", "limits.writeset_"]) => Some(Service::Sql),
        _ if begins(&["cache.", "host.cache_", "host.replica_", "host.sentinel_", "limits.cache_"]) => {
            Some(Service::Cache)
        }
        _ if begins(&["files.", "limits.files_"]) => Some(Service::Files),
        _ => None,
    }
}

/// The service among the `real` ones whose server should follow this key, and never gets it.
pub fn ignored_by(key: &str, real: &[Service]) -> Option<Service> {
    left_to(key, false, real)
}

/// The service among the `real` ones whose server has its own value for this key.
pub fn left_to(key: &str, is_default: bool, real: &[Service]) -> Option<Service> {
    let is_passed_on = PASSED_ON.contains(&key)
        || key.starts_with(USERS)
        || !is_default && OF_MARIADB.iter().any(|(own, _)| *own == key);
    service_of(key).filter(|service| real.contains(service) && !is_passed_on)
}

#[derive(Debug, Default)]
pub struct Settings(BTreeMap<String, toml::Value>);

impl Settings {
    pub fn load(place: &Place, slot: Slot) -> Res<Settings> {
        let path = place.node_config(slot);
        Settings::parse(&std::fs::read_to_string(&path).map_err(|e| Fail::file("read", &path, &e))?)
    }

    pub fn parse(text: &str) -> Res<Settings> {
        let table =
            text.parse().map_err(|e: toml::de::Error| Fail::bug("a node's configuration is broken", e))?;
        let mut flat = BTreeMap::new();
        flatten("", table, &mut flat);
        Ok(Settings(flat))
    }

    pub fn text(&self, key: &str, default: &str) -> String {
        self.get(key).unwrap_or_else(|| default.to_owned())
    }

    pub fn get(&self, key: &str) -> Option<String> {
        self.0.get(key).map(plain)
    }

    /// Names and passwords of the SQL users.
    pub fn users(&self) -> Vec<(String, String)> {
        let user = |(key, value): (&String, _)| Some((key.strip_prefix(USERS)?.to_owned(), plain(value)));
        let users: Vec<_> = self.0.iter().filter_map(user).collect();
        if users.is_empty() { vec![(USUAL_USER.to_owned(), USUAL_USER.to_owned())] } else { users }
    }

    /// `None` if the cache needs no password.
    pub fn cache_password(&self) -> Option<String> {
        let is_off = matches!(self.text("cache.auth", "on").as_str(), "off" | "false");
        (!is_off).then(|| self.text("cache.password", USUAL_USER))
    }
}
