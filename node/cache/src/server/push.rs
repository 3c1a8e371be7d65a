//! Push messages, which are not replies to a command: channel messages, key invalidations
//! (`CLIENT TRACKING`), and the output of `MONITOR`.

use super::{Listeners, Server};
use crate::args::Args;
use crate::batch::Message;
use crate::cache::Cache;
use crate::catalog::{self, find_keys};
use crate::client::Client;
use crate::command::{Cx, Row, flag};
use crate::secrets;
use crate::tracking::{Invalid, Mode};
use crate::users::Context;
use crate::value::Blob;
use plait_base::budget::Pressure;
use plait_wire::resp::Reply;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;

/// The channel on which a RESP2 client receives invalidations redirected from another client.
pub(super) const INVALIDATE: &[u8] = b"__redis__:invalidate";

impl Server {
    /// Removes a client from all channels.
    pub(crate) fn stop_listening(&mut self, client: &mut Client) {
        for (listeners, own) in [
            (&mut self.channels, &mut client.channels),
            (&mut self.patterns, &mut client.patterns),
            (&mut self.shard_channels, &mut client.shard_channels),
        ] {
            std::mem::take(own).iter().for_each(|name| remove_listener(listeners, name, client.id));
        }
    }

    /// Stops notifying the client of changed keys.
    pub(crate) fn stop_tracking(&mut self, cache: &mut Cache, client: &mut Client) {
        if client.tracking.take().is_some() {
            self.tracking.end(client.id);
            cache.keyspace.changed.is_on = !self.tracking.is_empty();
        }
    }

    /// The clients of this node that receive messages of `channel`, each with its matching pattern, if any. A
    /// client may appear several times.
    pub(super) fn receivers(&self, channel: &[u8], sharded: bool) -> Vec<(u64, Option<Blob>)> {
        let listeners = if sharded { &self.shard_channels } else { &self.channels };
        let mut ids: Vec<(u64, Option<Blob>)> =
            listeners.get(channel).into_iter().flatten().map(|id| (*id, None)).collect();
        if !sharded {
            let matching = self.patterns.iter().filter(|(pattern, _)| crate::glob::matches(pattern, channel));
            ids.extend(matching.flat_map(|(pattern, ids)| ids.iter().map(|id| (*id, Some(pattern.clone())))));
        }
        ids
    }

    /// Counts how many times a message on `channel` would be delivered to clients of this node.
    pub(crate) fn count_receivers(&self, channel: &[u8], sharded: bool) -> usize {
        if sharded {
            return self.shard_channels.get(channel).map_or(0, BTreeSet::len);
        }
        let matching = self.patterns.iter().filter(|(pattern, _)| crate::glob::matches(pattern, channel));
        self.channels.get(channel).into_iter().chain(matching.map(|(_, ids)| ids)).map(BTreeSet::len).sum()
    }

    /// Sends a message to the subscribers of this node.
    pub(super) fn deliver(&mut self, cache: &mut Cache, message: &Message) {
        for (id, pattern) in self.receivers(&message.channel, message.sharded) {
            // A client that is still arriving gets its messages when it has arrived.
            let Some(client) = self.clients.get_mut(&id).filter(|it| it.resuming.is_none()) else { continue };
            // Each subscriber gets a copy.
            if !self.budget.admits((client.out.bytes.len() + message.text.len()) as u64) {
                self.disconnect(cache, id);
                continue;
            }
            write_message(&mut client.out, message, pattern.as_deref());
            self.hand_out(cache, id);
        }
    }

    /// Tells the tracking clients which keys have changed. `running` is the client whose command has just run; it
    /// isn't in the list of clients.
    pub(super) fn invalidate(&mut self, cache: &mut Cache, running: Option<&mut Client>) {
        if self.tracking.is_empty() {
            return;
        }
        self.tracking.note(&mut cache.keyspace.changed);
        let invalid = self.tracking.take_invalid();
        self.send_invalid(cache, running, &invalid);
    }

    /// Keeps the table of tracked keys within its size limit.
    pub(super) fn shrink_tracking(&mut self, cache: &mut Cache) {
        if self.tracking.has_no_keys() {
            return;
        }
        let keys_max = match self.config.number("tracking-table-max-keys") {
            // If no client uses tracking any more, the table of tracked keys is emptied gradually.
            _ if self.tracking.is_empty() || self.budget.pressure() > Pressure::Low => 0,
            0 => usize::MAX,
            some => some as usize,
        };
        let invalid = self.tracking.shrink(keys_max, &mut self.draws);
        self.send_invalid(cache, None, &invalid);
    }

    fn send_invalid(&mut self, cache: &mut Cache, mut running: Option<&mut Client>, invalid: &[Invalid]) {
        for Invalid { client: id, keys, is_broadcast } in invalid {
            let client = find(&mut self.clients, &mut running, *id);
            let Some(tracks) = client.and_then(|client| client.tracking.as_deref()) else { continue };
            let is_wanted = |(_, by): &&(Blob, u64)| !tracks.ignores_own || by != id;
            let keys: Option<Vec<&[u8]>> = keys.as_ref().map(|keys| {
                // The client may have changed its tracking mode since it read the key. Skip invalidations for the old mode.
                let keys = keys.iter().filter(|_| (tracks.mode == Mode::Broadcast) == *is_broadcast);
                keys.filter(is_wanted).map(|(key, _)| &key[..]).collect()
            });
            if keys.as_ref().is_some_and(Vec::is_empty) {
                continue;
            }
            let (redirect, is_redirected) = (tracks.redirect, tracks.redirect != 0);
            let to = if is_redirected { redirect } else { *id };
            match find(&mut self.clients, &mut running, to) {
                Some(client) => write_invalid(client, is_redirected, keys.as_deref()),
                None => self.redirection_is_broken(cache, &mut running, *id),
            }
            self.hand_out(cache, to);
        }
    }

    /// Handles the case that client `id` redirects its invalidations to a client that has disconnected.
    fn redirection_is_broken(&mut self, cache: &mut Cache, running: &mut Option<&mut Client>, id: u64) {
        let client = find(&mut self.clients, running, id).expect("it was found a moment ago");
        let Client { tracking: Some(tracks), out, .. } = client else { return };
        tracks.is_broken = true;
        if out.three {
            out.push(2);
            out.bulk(b"tracking-redir-broken");
            out.int(tracks.redirect as i64);
        }
        self.hand_out(cache, id);
    }
}

/// Removes a client from the listeners of one channel or pattern.
pub(crate) fn remove_listener(listeners: &mut Listeners, name: &[u8], id: u64) {
    if let Some(ids) = listeners.get_mut(name) {
        ids.remove(&id);
        if ids.is_empty() {
            listeners.remove(name);
        }
    }
}

pub(super) fn write_message(out: &mut Reply, message: &Message, pattern: Option<&[u8]>) {
    match pattern {
        None => {
            out.push(3);
            out.bulk(if message.sharded { b"smessage" } else { b"message" });
        }
        Some(pattern) => {
            out.push(4);
            out.bulk(b"pmessage");
            out.bulk(pattern);
        }
    }
    out.bulk(&message.channel);
    out.bulk(&message.text);
}

/// Tells a client which keys have changed. `None` means all keys.
pub(super) fn write_invalid(client: &mut Client, is_redirected: bool, keys: Option<&[&[u8]]>) {
    if client.out.three {
        client.out.push(2);
        client.out.bulk(b"invalidate");
    } else if is_redirected && client.only_listens() {
        client.out.push(3);
        client.out.bulk(b"message");
        client.out.bulk(INVALIDATE);
    } else {
        // A RESP2 client can receive invalidations only through a pub/sub channel.
        return;
    }
    match keys {
        None => client.out.nil(),
        Some(keys) => {
            client.out.array(keys.len());
            keys.iter().for_each(|key| client.out.bulk(key));
        }
    }
}

/// Finds a client by id. Also checks the client that is running a command, which is not in the client list.
fn find<'a>(
    clients: &'a mut BTreeMap<u64, Box<Client>>,
    running: &'a mut Option<&mut Client>,
    id: u64,
) -> Option<&'a mut Client> {
    match running {
        Some(client) if client.id == id => Some(client),
        _ => clients.get_mut(&id).map(|client| &mut **client),
    }
}

impl Cx<'_> {
    /// Must be called before a command runs. `MONITOR` shows a script's call before the commands inside the
    /// script.
    pub(super) fn before_command(&mut self, row: &'static Row, args: Args) {
        if !self.server.monitors.is_empty() && is_script(row) {
            self.show_command(args);
        }
    }

    /// Must be called after a command has run. `MONITOR` shows a transaction's commands before its `EXEC`.
    pub(super) fn after_command(&mut self, row: &'static Row, args: Args) {
        let is_first_time = self.client.woken_by.is_none();
        if !self.server.monitors.is_empty() && is_first_time && !is_script(row) && !row.has(flag::ADMIN) {
            self.show_command(args);
        }
        if !self.cache.keyspace.changed.is_empty() {
            self.server.tracking.note(&mut self.cache.keyspace.changed);
        }
        if self.client.tracking.is_some() {
            self.remember_keys(row, args);
        }
    }

    /// Records the keys that the client has read, if it has tracking switched on.
    fn remember_keys(&mut self, row: &'static Row, args: Args) {
        let Some(tracks) = &mut self.client.tracking else { return };
        // If a script has read any key, all of the script's declared keys are tracked.
        let reads =
            if is_script(row) { std::mem::take(&mut tracks.script_reads) } else { row.has(flag::READ) };
        if reads && self.client.context == Context::Script {
            tracks.script_reads = true;
        } else if reads && tracks.notes_keys() {
            for key in find_keys(row, args) {
                self.server.tracking.has_read(self.client.id, &args[key.at]);
            }
        }
    }

    /// Shows a command to the clients of `MONITOR`.
    fn show_command(&mut self, args: Args) {
        let place = match self.client.context {
            Context::Script => "lua",
            _ => &self.client.address,
        };
        let now = self.server.at.wall.0.max(0);
        let mut line = format!("{}.{:06} [{} {place}]", now / 1_000_000, now % 1_000_000, self.client.db);
        for arg in secrets::hide(args) {
            line.push(' ');
            quote(arg, &mut line);
        }
        for id in self.server.monitors.clone() {
            if id == self.client.id {
                self.client.out.simple(&line);
            } else if let Some(client) = self.server.clients.get_mut(&id) {
                client.out.simple(&line);
                self.server.hand_out(self.cache, id);
            }
        }
    }
}

/// True for commands that run a script.
fn is_script(row: &'static Row) -> bool {
    row.has(flag::MOVABLE_KEYS) && catalog::of(row).group == "scripting"
}

/// Writes bytes in quotes, and escapes unprintable bytes.
fn quote(bytes: &[u8], out: &mut String) {
    out.push('"');
    for byte in bytes {
        match byte {
            b'"' | b'\\' => out.extend(['\\', char::from(*byte)]),
            b'\n' => out.push_str("\\n"),
            b'\r' => out.push_str("\\r"),
            b'\t' => out.push_str("\\t"),
            7 => out.push_str("\\a"),
            8 => out.push_str("\\b"),
            b' '..=b'~' => out.push(char::from(*byte)),
            other => write!(out, "\\x{other:02x}").expect("a string takes everything"),
        }
    }
    out.push('"');
}
