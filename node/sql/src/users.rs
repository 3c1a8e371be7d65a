//! Users that SQL creates: their passwords, and what they may do.
//!
//! A user is an object of the catalogue, so all nodes know it. The users of the configuration (`sql.users`) are not
//! stored. They may do everything, and no statement changes them, so nobody can lock a cluster's owner out.
//! Invariant: a session's rights are read again after each change of the catalogue. So a REVOKE that was acknowledged
//! holds for the next statement on every node.
//! Not here: checking a password (the protocol).

pub(crate) mod access;
pub(crate) mod logins;
pub(crate) mod rights;
pub(crate) mod statements;

use crate::parse::name::Account;
use plait_base::codec::{Reader, Writer};
use plait_store::objects::{Kind, Name};
use plait_store::{Collation, Store};
use rights::{Level, Privilege, Rights};
use sha1::Digest;

#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub struct User {
    /// `SHA1(SHA1(password))` and then `SHA256(SHA256(password))`, one for each of MySQL's ways to log in. Empty if the
    /// user has no password.
    pub hashes: Vec<u8>,
    pub locked: bool,
    /// `REQUIRE SSL`.
    pub needs_tls: bool,
    pub rights: Rights,
}

pub fn hashes(password: &str) -> Vec<u8> {
    if password.is_empty() {
        return Vec::new();
    }
    let (old, new) = (
        sha1::Sha1::digest(sha1::Sha1::digest(password)),
        sha2::Sha256::digest(sha2::Sha256::digest(password)),
    );
    [&old[..], &new[..]].concat()
}

fn object(account: &Account) -> Name {
    Name { kind: Kind::User, database: account.user.clone(), name: account.host.clone() }
}

/// Looks up a user in the newest state.
pub fn find(store: &Store, account: &Account) -> Option<User> {
    User::decode(&store.object(&object(account), store.applied())?)
}

/// All stored users, sorted by name and host.
pub fn all(store: &Store) -> impl Iterator<Item = (Account, User)> {
    let read = |(name, value): (Name, Vec<u8>)| {
        Some((Account { user: name.database, host: name.name }, User::decode(&value)?))
    };
    store.each_object(Kind::User, store.applied()).filter_map(read)
}

/// The account as which `user` logs in from an address. As in MySQL, the most specific host pattern wins.
pub fn for_login(store: &Store, user: &str, address: &str) -> Option<(Account, User)> {
    let local = matches!(address, "127.0.0.1" | "::1");
    let fits = |host: &str| {
        (local && host == "localhost") || crate::function::like::matches(address, host, Collation::default())
    };
    let fitting = all(store).filter(|(account, _)| account.user == user && fits(&account.host));
    fitting.max_by_key(|(account, _)| account.host.find(['%', '_']).unwrap_or(usize::MAX))
}

impl User {
    fn encode(&self) -> Vec<u8> {
        let mut w = Writer::new();
        w.bytes(&self.hashes).bool(self.locked).varint(self.rights.0.len() as u64);
        for (level, privileges) in &self.rights.0 {
            match level {
                Level::Server => w.u8(0),
                Level::Databases(pattern) => w.u8(1).str(pattern),
                Level::Table(database, table) => w.u8(2).str(database).str(table),
            }
            .u32(privileges.0);
        }
        if self.needs_tls {
            w.bool(true);
        }
        w.0
    }

    fn decode(value: &[u8]) -> Option<User> {
        let r = &mut Reader::new(value);
        let text = |r: &mut Reader<'_>| r.str("a name in a grant").ok().map(str::to_owned);
        let mut user = User { hashes: r.bytes().ok()?.to_vec(), locked: r.bool().ok()?, ..User::default() };
        for _ in 0..r.count("the grants of a user").ok()? {
            let level = match r.u8().ok()? {
                0 => Level::Server,
                1 => Level::Databases(text(r)?),
                _ => Level::Table(text(r)?, text(r)?),
            };
            user.rights.0.insert(level, Privilege(r.u32().ok()?));
        }
        Some(User { needs_tls: r.left() > 0 && r.bool().ok()?, ..user })
    }
}
