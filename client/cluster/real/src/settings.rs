//! The settings of a node that its real servers follow too. They come from the node's generated configuration.

use plait_supervisor::cluster::{USERS, flatten, plain};
use plait_supervisor::fail::{Fail, Res};
use plait_supervisor::home::Place;
use plait_supervisor::slot::Slot;
use std::collections::BTreeMap;

/// The name and the password of the user that a cluster has unless others are set.
pub const USUAL_USER: &str = "plait";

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
