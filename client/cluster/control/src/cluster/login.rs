//! The logins that the nodes accept, as their configuration has them.

use super::{Origin, Setting, USERS, flatten, plain};
use crate::fail::{Fail, Res};
use crate::home::Place;
use crate::ports::{self, Block};
use crate::slot::Slot;
use plait_library::Client;
use std::collections::BTreeMap;

/// User, password and database for SQL clients.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Login {
    pub user: String,
    pub password: String,
    pub database: String,
}

impl Login {
    /// The login that the last `plait up` configured for the nodes.
    pub fn told(place: &Place) -> Res<Login> {
        Ok(Login::of(&Login::settings(place)?))
    }

    /// The configuration that the last `plait up` has written for the first node.
    fn settings(place: &Place) -> Res<Vec<Setting>> {
        let path = place.node_config(Slot::ALL[0]);
        let text = std::fs::read_to_string(&path).map_err(|e| Fail::file("read", &path, &e))?;
        let table =
            text.parse().map_err(|e: toml::de::Error| Fail::bug("a node's configuration is broken", e))?;
        let mut flat = BTreeMap::new();
        flatten("", table, &mut flat);
        Ok(flat.into_iter().map(|(key, value)| Setting { key, value, origin: Origin::File }).collect())
    }

    /// Password of the cache user `default`; `None` if the cache requires no password.
    pub fn of_cache(place: &Place) -> Res<Option<String>> {
        let settings = Login::settings(place)?;
        let text = |key: &str| settings.iter().find(|s| s.key == key).map(|s| plain(&s.value));
        let auth = !matches!(text("cache.auth").as_deref(), Some("off" | "false"));
        Ok(auth.then(|| text("cache.password").unwrap_or_else(|| "plait".to_owned())))
    }

    /// True if a MySQL client's session begins with another database, or other defaults, than a plain one of gRPC.
    pub fn has_own_defaults(place: &Place) -> Res<bool> {
        let keys = [
            "sql.database",
            "sql.time_zone",
            "sql.mode",
            "sql.transaction_isolation",
            "sql.group_concat_max_len",
        ];
        Ok(Login::settings(place)?.iter().any(|setting| keys.contains(&setting.key.as_str())))
    }

    /// Creates one client for each node, using this login.
    pub fn clients(&self, block: Block) -> [Client; 3] {
        Slot::ALL.map(|slot| Client::new(&[ports::local(block.grpc(slot))], &self.user, &self.password))
    }

    pub fn of(settings: &[Setting]) -> Login {
        let user =
            settings.iter().find_map(|s| Some((s.key.strip_prefix(USERS)?.to_owned(), plain(&s.value))));
        let database = settings.iter().find(|s| s.key == "sql.database").map(|s| plain(&s.value));
        let (user, password) = user.unwrap_or_else(|| ("plait".into(), "plait".into()));
        Login { user, password, database: database.unwrap_or_else(|| "shop".into()) }
    }
}
