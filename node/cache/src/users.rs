//! Users and their permissions (`ACL`).
//!
//! Each user is stored as a replicated setting, in the format of `ACL LIST`. Every node reloads the users
//! when the settings change. A logged-in client holds a reference to its user, so the permission check for an
//! unrestricted user costs only one comparison.

mod commands;
mod log;
mod selector;
#[cfg(test)]
mod tests;
mod user;

pub(crate) use log::{Context, Entry, Log};
pub(crate) use selector::{Denied, Selector, without_spaces};
pub(crate) use user::{User, join_selectors};

use crate::config::Config;
use crate::keyspace::Keyspace;
use crate::value::Blob;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Name prefix of the settings that store users. The user's name follows.
pub(crate) const PREFIX: &[u8] = b"user:";
/// Name of the default user. A client acts as this user until it logs in under another name.
pub(crate) const DEFAULT: &[u8] = b"default";

#[derive(Debug, Default)]
pub(crate) struct Users {
    by_name: BTreeMap<Blob, Arc<User>>,
    pub log: Log,
}

impl Users {
    /// Reloads the users from the replicated settings. Returns false if no user has changed.
    pub fn refresh(&mut self, keyspace: &Keyspace, config: &Config) -> bool {
        let mut texts: BTreeMap<&[u8], Vec<u8>> = BTreeMap::new();
        texts.insert(DEFAULT, User::default_text(&config.password));
        texts.extend(keyspace.settings(PREFIX).map(|(name, text)| (name, text.to_vec())));
        let is_known = |(name, text): (&&[u8], &Vec<u8>)| {
            self.by_name.get(*name).is_some_and(|user| *user.text == text[..])
        };
        if texts.len() == self.by_name.len() && texts.iter().all(is_known) {
            return false;
        }
        let read = |(name, text): (&[u8], Vec<u8>)| {
            let same = self.by_name.get(name).filter(|user| *user.text == text[..]);
            (name.into(), same.map_or_else(|| Arc::new(User::read(name, &text)), Arc::clone))
        };
        self.by_name = texts.into_iter().map(read).collect();
        true
    }

    pub fn get(&self, name: &[u8]) -> Option<&Arc<User>> {
        self.by_name.get(name)
    }

    /// All users, by name.
    pub fn all(&self) -> impl ExactSizeIterator<Item = &Arc<User>> {
        self.by_name.values()
    }

    /// The user with this name and password.
    pub fn login(&self, name: &[u8], password: &[u8]) -> Option<&Arc<User>> {
        self.get(name).filter(|user| user.accepts(password))
    }

    /// The user of a new client; `None` if new clients must log in first.
    pub fn newcomer(&self) -> Option<&Arc<User>> {
        self.get(DEFAULT).filter(|user| user.is_open())
    }
}
