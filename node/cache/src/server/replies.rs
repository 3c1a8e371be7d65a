//! Decides when answers are sent, and how connections end.
//!
//! An answer is sent once all changes visible in it are committed. For `async` databases, answers are sent
//! immediately. Each client gets its answers in order, so an answer also waits for earlier answers.
//! Invariant: a command that may have taken effect is never answered with an error. The connection is closed
//! instead.

use super::Server;
use crate::cache::{Cache, Loss, News};
use crate::client::{Client, Door};
use crate::fail::{Fail, MASTER_DOWN};
use crate::zoo::{self, Bug};
use plait_base::Mono;
use plait_wire::resp::Reply;
use std::time::Duration;

const UNBLOCKED: Fail =
    Fail::new("UNBLOCKED force unblock from blocking operation, instance state changed (master -> replica?)");

/// Bytes for a client.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Sent {
    pub client: u64,
    pub bytes: Vec<u8>,
    /// True if the client has logged in, or needs no login.
    pub known: bool,
    pub then: Then,
}

/// The state of a client's connection after the bytes are sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Then {
    /// More answers follow.
    Busy,
    /// All of the client's commands are answered, so further commands may be passed to the server.
    Idle,
    /// A command waits for an event that may never happen, such as a push to a list.
    Blocked,
    /// No further command runs before the client has read these bytes ([`Server::drained`]).
    Drain,
    /// The connection must be closed.
    Close(End),
}

/// Why a connection ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum End {
    /// The client or a command has closed the connection.
    Done,
    /// This node is not the primary. Commands without an answer were not run.
    Refused,
    /// Commands without an answer may or may not have taken effect.
    Lost,
    /// The primary hands over. The bytes are not for the client: they must be the first that the next primary gets
    /// on this connection.
    Moved,
}

impl Server {
    /// Puts a client back into the list after its commands have run, and releases its answers if they may be
    /// sent.
    pub(super) fn put_back(&mut self, cache: &mut Cache, mut client: Box<Client>) {
        let id = client.id;
        if client.blocked.is_none() && client.input.left() > 0 && !client.closes && !client.is_paused {
            match client.door {
                _ if client.has_much_to_read() => client.must_read = true,
                Door::Primary => self.ready.push_back(id),
                Door::Replica => self.readers.push_back(id),
            }
        }
        self.clients.insert(id, client);
        self.hand_out(cache, id);
    }

    /// Resumes a client's commands after the client has read the answers up to a [`Then::Drain`].
    pub fn drained(&mut self, id: u64) {
        let Some(client) = self.clients.get_mut(&id) else { return self.hand_out_moved(id) };
        client.unread = 0;
        match client.door {
            Door::Primary => self.ready.push_back(id),
            Door::Replica => self.readers.push_back(id),
        }
    }

    /// Releases a client's answers, or records which wave of changes must be committed first.
    pub(crate) fn hand_out(&mut self, cache: &mut Cache, id: u64) {
        let Some(client) = self.clients.get_mut(&id) else { return };
        if client.out.is_too_large() {
            return self.disconnect(cache, id);
        }
        if client.depends_on > cache.settled() && !zoo::on(Bug::ReplyBeforeCommit) {
            self.held.insert((client.depends_on, id));
            return;
        }
        client.depends_on = 0;
        for (wave, writes) in client.async_writes.drain(..).filter(|_| !zoo::on(Bug::LossNotCounted)) {
            cache.acknowledged(wave, writes);
        }
        let then = match () {
            () if client.closes => Then::Close(End::Done),
            () if client.blocked.is_some() => Then::Blocked,
            () if std::mem::take(&mut client.must_read) => Then::Drain,
            () if client.input.left() == 0 && std::mem::take(&mut client.busy) => Then::Idle,
            () if client.out.bytes.is_empty() => return,
            () => Then::Busy,
        };
        if then == Then::Idle {
            // Drop this reference to the input buffer, so that the connection can reuse the buffer.
            client.input = Default::default();
        }
        let bytes = std::mem::take(&mut client.out.bytes);
        self.stats.bytes_out += bytes.len() as u64;
        client.unread += bytes.len();
        self.sent.push(Sent { client: id, bytes, known: client.user.is_some(), then });
        if client.closes {
            self.close(cache, id);
        }
    }

    /// Handles recent events of the cache: closes connections whose answers show undone changes, and queues
    /// committed messages for [`release`](Self::release). Must be called after the log was applied, before
    /// further commands run.
    pub fn catch_up(&mut self, cache: &mut Cache) -> Vec<Loss> {
        let News { messages, undone, losses } = cache.take_news();
        self.stats.lost += losses.iter().filter(|loss| loss.is_certain).map(|loss| loss.writes).sum::<u64>();
        if undone && !zoo::on(Bug::UndoneShown) {
            // Clients are disconnected even if they have only read the undone changes.
            self.close_all(cache, |client| client.door == Door::Primary || client.depends_on > 0);
        }
        self.local_messages.extend(messages);
        losses
    }

    /// Releases the answers whose changes are committed, and delivers committed messages. Returns all output to
    /// send to the clients.
    pub fn release(&mut self, cache: &mut Cache) -> Vec<Sent> {
        while let Some((wave, id)) = self.held.first().copied().filter(|(wave, _)| *wave <= cache.settled()) {
            self.held.remove(&(wave, id));
            self.hand_out(cache, id);
        }
        for message in std::mem::take(&mut self.local_messages) {
            self.deliver(cache, &message);
            self.keep_message(message);
        }
        if self.asleep.is_some() {
            return Vec::new();
        }
        std::mem::take(&mut self.sent)
    }

    /// True if an answer waits for `wave`, the group of changes that is still being collected.
    pub fn waits_for(&self, wave: u64) -> bool {
        self.held.last().is_some_and(|(last, _)| *last >= wave)
    }

    /// Refuses waiting commands on the primary's port, because this node is not the primary. Only commands that
    /// arrived earlier than `before` are refused. Their clients are disconnected, so that they look for the
    /// primary again.
    pub fn refuse(&mut self, cache: &mut Cache, before: Mono) {
        let clients = &self.clients;
        // A client that was closed in the queue may have come back to the replica's port, with the same id.
        self.ready.retain(|id| clients.get(id).is_some_and(|client| client.door == Door::Primary));

        let late = |id: &u64| clients.get(id).is_none_or(|client| client.last <= before);
        let (late, rest): (Vec<u64>, Vec<u64>) = self.ready.iter().copied().partition(late);
        self.ready = rest.into();
        late.into_iter().for_each(|id| self.refuse_one(cache, id));
    }

    pub fn refuse_one(&mut self, cache: &mut Cache, id: u64) {
        match self.clients.get(&id) {
            Some(client) if client.input.taken == 0 => self.end(cache, id, Some(&MASTER_DOWN), End::Refused),
            // Some commands have run before this node lost its role.
            Some(_) => self.disconnect(cache, id),
            None => {}
        }
    }

    /// Disconnects all clients, because the whole keyspace is about to be replaced.
    pub fn close_everyone(&mut self, cache: &mut Cache) {
        self.close_all(cache, |_| true);
        self.settings_version = None;
    }

    /// Disconnects the clients that have been idle for longer than the parameter `timeout`.
    pub fn close_idle(&mut self, cache: &mut Cache, now: Mono) {
        let idle_max = Duration::from_secs(self.config.number("timeout") as u64);
        if !idle_max.is_zero() {
            let waits = |client: &Client| client.busy || client.listens() || client.monitors;
            self.close_all(cache, |client| !waits(client) && now.since(client.last) > idle_max);
        }
    }

    fn close_all(&mut self, cache: &mut Cache, which: impl Fn(&Client) -> bool) {
        // A blocked client gets an error only if it has no unsent answers. Otherwise it would mistake the error for
        // the answer to an earlier command.
        let is_told = |client: &Client| client.blocked.is_some() && client.out.bytes.is_empty();
        let chosen = self.clients.values().filter(|client| which(client));
        for (id, is_told) in chosen.map(|client| (client.id, is_told(client))).collect::<Vec<_>>() {
            self.end(cache, id, is_told.then_some(&UNBLOCKED), End::Lost);
        }
    }

    /// Closes the connection of a client that is not running a command. Unsent answers are lost.
    pub(crate) fn disconnect(&mut self, cache: &mut Cache, id: u64) {
        self.end(cache, id, None, End::Lost);
    }

    fn end(&mut self, cache: &mut Cache, id: u64, error: Option<&Fail>, end: End) {
        let mut out = Reply::default();
        if let Some(error) = error {
            out.error(error.0.as_bytes());
        }
        self.sent.push(Sent { client: id, bytes: out.bytes, known: false, then: Then::Close(end) });
        self.close(cache, id);
    }
}
