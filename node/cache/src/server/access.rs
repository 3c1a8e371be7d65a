//! Logins, and the rights of users.

use super::{Role, Server};
use crate::args::Args;
use crate::cache::Cache;
use crate::client::Client;
use crate::command::{Cx, Row};
use crate::facts::Peer;
use crate::fail::{Fail, NO_REPLICAS, READONLY, WRONG_PASSWORD};
use crate::table;
use crate::users::{Context, DEFAULT, Denied, Entry, PREFIX, User};
use std::sync::Arc;

impl Server {
    /// Number of replicas that have answered recently.
    pub(crate) fn good_replicas(&self) -> usize {
        let is_good = |peer: &&Peer| peer.silent <= self.config.replica_silence_max;
        self.facts.replicas.iter().filter(is_good).count()
    }

    /// Fails if writes are currently not allowed in the given role.
    pub(super) fn check_writes(&self, role: Role) -> Result<(), Fail> {
        let wanted = self.config.replicas_min;
        match role {
            Role::Replica => Err(READONLY),
            Role::Primary if wanted > 0 && self.good_replicas() < wanted => Err(NO_REPLICAS),
            Role::Primary => Ok(()),
        }
    }

    /// Checks whether the client's user may run this command, and logs a refusal.
    pub(super) fn permit(&mut self, client: &Client, row: &'static Row, args: Args) -> Result<(), Fail> {
        let Some(user) = client.user.as_ref().filter(|user| !user.is_unrestricted) else { return Ok(()) };
        let Err(why) = user.check(row, args) else { return Ok(()) };
        let name = table::full_name(table::number(row));
        let (reason, object) = match why {
            Denied::Command => ("command", name.as_bytes()),
            Denied::Key(at) => ("key", &args[at]),
            Denied::Channel(at) => ("channel", &args[at]),
        };
        self.note_refused(client, reason, object, &user.name);
        Err(refusal(client.context, why, name))
    }

    fn note_refused(&mut self, client: &Client, reason: &'static str, object: &[u8], user: &[u8]) {
        let context = if client.queued.is_some() { Context::Transaction } else { client.context };
        let (at, info) = (self.at.mono, client.describe(self.at.mono));
        let entry =
            Entry { count: 1, reason, context, object: object.into(), user: user.into(), at, client: info };
        self.users.log.add(entry, self.config.number("acllog-max-len") as usize);
    }

    /// Reloads the users if the settings have changed. A client is disconnected if its user was removed, or if it
    /// subscribes to a channel that is now forbidden for its user.
    pub(super) fn refresh_users(&mut self, cache: &mut Cache) {
        if !self.users.refresh(cache.keyspace(), &self.config) {
            return;
        }
        let mut clients = std::mem::take(&mut self.clients);
        let late: Vec<u64> =
            clients.values_mut().filter_map(|client| (!self.renew(client)).then_some(client.id)).collect();
        self.clients = clients;
        late.into_iter().for_each(|id| self.disconnect(cache, id));
    }

    /// Updates a client with the current permissions of its user. Returns false if the client must be
    /// disconnected.
    pub(crate) fn renew(&self, client: &mut Client) -> bool {
        let Some(user) = &client.user else {
            client.user = self.users.newcomer().cloned();
            return true;
        };
        let Some(new) = self.users.get(&user.name) else { return false };
        if Arc::ptr_eq(new, user) {
            return true;
        }
        client.user = Some(Arc::clone(new));
        new.is_unrestricted
            || client.channels.iter().chain(&client.shard_channels).all(|name| new.may_listen(name, false))
                && client.patterns.iter().all(|name| new.may_listen(name, true))
    }
}

/// The error of a command that is not allowed.
fn refusal(context: Context, why: Denied, name: &str) -> Fail {
    match context {
        Context::Toplevel => Fail::from(match why {
            Denied::Command => format!("NOPERM this user has no permissions to run the '{name}' command"),
            Denied::Key(_) => {
                "NOPERM this user has no permissions to access one of the keys used as arguments".to_owned()
            }
            Denied::Channel(_) => {
                "NOPERM this user has no permissions to access one of the channels used as arguments"
                    .to_owned()
            }
        }),
        Context::Transaction => {
            let reason = match why {
                Denied::Command => "no permission to execute the command or subcommand",
                Denied::Key(_) => "no permission to touch the specified keys",
                Denied::Channel(_) => "no permission to access one of the channels used as arguments",
            };
            Fail::from(format!(
                "NOPERM ACLs rules changed between the moment the transaction was accumulated and the EXEC call. This \
                 command is no longer allowed for the following reason: {reason}"
            ))
        }
        Context::Script => Fail::new(match why {
            Denied::Command => "ERR The user executing the script can't run this command or subcommand",
            Denied::Key(_) => {
                "ERR The user executing the script can't access at least one of the keys mentioned in the command arguments"
            }
            Denied::Channel(_) => {
                "ERR The user executing the script can't publish to the channel mentioned in the command"
            }
        }),
    }
}

impl Cx<'_> {
    /// Logs the client in. `args` is the command that requests the login.
    pub(crate) fn log_in(&mut self, name: &[u8], password: &[u8], args: Args) -> Result<(), Fail> {
        let barred = self.client.barred_password.as_ref().filter(|it| it.password.as_bytes() == password);
        match self.server.users.login(name, password) {
            Some(_) if let Some(barred) = barred => return Err(format!("WRONGPASS {}", barred.why).into()),
            Some(user) => {
                self.client.user = Some(Arc::clone(user));
                self.client.login = Some([name.into(), password.into()]);
            }
            None => {
                self.server.note_refused(self.client, "auth", &args[0], name);
                return Err(WRONG_PASSWORD);
            }
        }
        Ok(())
    }

    /// Replaces the passwords of the user `default` after `requirepass` has changed.
    pub(crate) fn set_default_password(&mut self, password: &str) {
        let name = [PREFIX, DEFAULT].concat();
        // If the default user is not stored as a setting, it is derived from the configuration and needs no update.
        if self.cache.keyspace().setting(&name).is_none() {
            return;
        }
        let mut user = User::clone(self.server.users.get(DEFAULT).expect("it can't be removed"));
        user.set_password(password);
        self.write_setting(&name, Some(&user.describe()));
    }

    /// Immediately applies changed user definitions to all clients, including the calling client.
    pub(crate) fn refresh_users(&mut self) {
        self.server.refresh(self.cache);
        if !self.server.renew(self.client) {
            self.client.closes = true;
        }
    }
}
