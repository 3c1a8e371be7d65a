//! The stored users with the hashes of their passwords, for backups. No SQL statement shows or sets both hashes.

use super::{all, find, object};
use crate::parse::name::Account;
use plait_base::Bytes;
use plait_store::objects::Edit;
use plait_store::{Op, Store};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Login {
    pub user: String,
    pub host: String,
    /// `SHA1(SHA1(password))` and then `SHA256(SHA256(password))`; empty if the user has no password.
    pub hashes: Vec<u8>,
    pub locked: bool,
    pub needs_tls: bool,
}

impl Login {
    pub fn all(store: &Store) -> Vec<Login> {
        let login = |(Account { user, host }, found): (Account, super::User)| Login {
            user,
            host,
            hashes: found.hashes,
            locked: found.locked,
            needs_tls: found.needs_tls,
        };
        all(store).map(login).collect()
    }

    /// The operation that gives an existing user these hashes. `None` if there is no such user.
    pub fn set_hashes(store: &Store, user: &str, host: &str, hashes: Vec<u8>) -> Option<Bytes> {
        let account = Account { user: user.to_owned(), host: host.to_owned() };
        let (name, changed) = (object(&account), super::User { hashes, ..find(store, &account)? });
        let before = store.object(&name, store.applied());
        Some(Op::Edit(Edit::of(name, before, Some(changed.encode()))).encode())
    }
}
