//! What the cache knows about one connected client.

use crate::args::{Args, Pipeline, is};
use crate::cache::Cache;
use crate::command::flag;
use crate::server::{Resuming, Role};
use crate::table;
use crate::tracking::{Mode, Tracks};
use crate::users::{Context, DEFAULT, User};
use crate::value::Blob;
use plait_base::{Index, Mono};
use plait_wire::resp::Reply;
use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

/// Limit on a client's unread answers, in bytes. At this limit, the client must read the answers before its
/// next command runs.
const UNREAD_BYTES_MAX: usize = 1 << 20;

/// The port to which a client connected.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Door {
    /// Port for commands that only the primary runs.
    Primary,
    /// Port for read-only commands on this node's copy of the keys.
    Replica,
}

/// A password with which one client may not log in, although it is right.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BarredPassword {
    pub password: &'static str,
    /// The text of the error.
    pub why: String,
}

#[derive(Debug)]
pub struct Client {
    pub id: u64,
    pub door: Door,
    /// `address:port` of the client.
    pub address: String,
    /// Local `address:port` at which the connection was accepted.
    pub local: String,
    pub db: usize,
    /// Set by `CLIENT SETNAME`.
    pub name: Blob,
    /// The logged-in user; `None` if the client has not logged in.
    pub(crate) user: Option<Arc<User>>,
    /// The name and password of the last login. The next primary needs them.
    pub(crate) login: Option<[Blob; 2]>,
    pub(crate) barred_password: Option<BarredPassword>,
    /// True if the client goes to the next primary at a planned handover.
    pub(crate) moves: bool,
    /// Set while a client that has moved here rebuilds its state.
    pub(crate) resuming: Option<Resuming>,
    /// The deadline of the next command, if it was blocked on the previous primary.
    pub(crate) waits_until: Option<Mono>,
    /// The entry with the client's last write on an earlier primary.
    pub(crate) earlier_entry: Index,
    /// Complete answers that have not been passed on for sending yet.
    pub out: Reply,
    /// Number of the newest wave (group of changes) that the answers in `out` depend on; 0: none.
    pub(crate) depends_on: u64,
    /// Commands that have arrived and not run yet.
    pub(crate) input: Pipeline,
    /// True from the arrival of commands until all their answers have been sent.
    pub(crate) busy: bool,
    pub(crate) queued: Option<Queued>,
    /// Writes to `async` databases whose answers are in `out`, as pairs of (wave, number of writes).
    pub(crate) async_writes: Vec<(u64, u64)>,
    /// Number of the wave (group of changes) that contains the client's last write; 0 if the client has not
    /// written.
    pub(crate) last_write: u64,
    /// The first time at which a watched key expires, in ms since 1970.
    pub(crate) watch_expires: Option<u64>,
    /// Size in bytes of the answers passed on for sending. Reset when the client has read all its answers.
    pub(crate) unread: usize,
    /// The most that an answer may take in this turn.
    pub(crate) spare_bytes: u64,
    /// Set while `EXEC` runs on the primary.
    pub(crate) rollback: Option<crate::server::Rollback>,
    /// The memory of its subscriptions and watched keys, at the most.
    pub(crate) listed_bytes: u64,
    /// True while the client must read its answers before its next command can run.
    pub(crate) must_read: bool,
    /// The keys that the client watches with `WATCH`.
    pub(crate) watched: BTreeSet<(usize, Blob)>,
    /// True if a watched key has changed.
    pub(crate) dirty: bool,
    pub(crate) blocked: Option<Blocked>,
    /// The key whose change woke the blocked command; `None` if the command is running for the first time.
    pub(crate) woken_by: Option<Blob>,
    pub channels: BTreeSet<Blob>,
    pub patterns: BTreeSet<Blob>,
    pub shard_channels: BTreeSet<Blob>,
    /// True if the connection must be closed once everything in `out` has been sent.
    pub closes: bool,
    /// `since` is the time when the client connected. `last` is the time when its last command arrived.
    pub since: Mono,
    pub last: Mono,
    pub last_command: Option<&'static crate::command::Row>,
    /// Size of the most recently received commands, in bytes.
    pub received: usize,
    /// The context in which the running command was called.
    pub(crate) context: Context,
    pub(crate) replies: Replies,
    /// Set by `CLIENT TRACKING`.
    pub(crate) tracking: Option<Box<Tracks>>,
    /// True if the client sees the commands of all clients (`MONITOR`).
    pub monitors: bool,
    /// True if the client's next command waits until a pause ends (`CLIENT PAUSE`).
    pub is_paused: bool,
    /// Set by `CLIENT NO-EVICT`.
    pub no_evict: bool,
    /// Name and version of the client's library, set by `CLIENT SETINFO`.
    pub library: [Blob; 2],
}

/// Which answers a client gets (`CLIENT REPLY`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Replies {
    On,
    Off,
    /// Suppresses the answers to the given number of commands.
    Skip(u8),
}

/// Commands between `MULTI` and `EXEC`.
#[derive(Debug, Default)]
pub(crate) struct Queued {
    /// The size of the changes that the commands will make, about.
    pub change_bytes: u64,
    pub commands: VecDeque<Pipeline>,
    /// Approximate memory use of the commands, in bytes.
    pub bytes: usize,
    /// True if one of the commands was refused. `EXEC` then refuses all of them.
    pub failed: bool,
    /// True if any queued command may increase memory use.
    pub grows: bool,
    pub may_write: bool,
    /// True if a queued command may change the connection, as `SUBSCRIBE` and `HELLO` do.
    pub changes_connection: bool,
}

/// The condition that a blocked command is waiting for.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Need {
    /// Waits for a value of the given type: `list`, `zset` or `stream`.
    Value(&'static str),
    /// Waits for new stream entries for this consumer group. The command also wakes if the group or the stream is
    /// deleted.
    Group(Blob),
    /// The given number of followers must have the client's writes on disk (`WAIT`).
    Followers(i64),
}

impl From<&'static str> for Need {
    fn from(kind: &'static str) -> Need {
        Need::Value(kind)
    }
}

/// A command that waits for a key.
#[derive(Debug)]
pub(crate) struct Blocked {
    pub command: Pipeline,
    pub need: Need,
    pub keys: Vec<(usize, Blob)>,
    /// Time at which the command times out; `None`: never.
    pub until: Option<Mono>,
    pub nil: Nil,
    /// The client's position in the order in which clients became blocked.
    pub turn: u64,
}

/// The answer to a blocked command that times out.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Nil {
    Value,
    Array,
}

impl Client {
    pub(crate) fn new(id: u64, door: Door, address: String, local: String, now: Mono) -> Client {
        Client {
            id,
            door,
            address,
            local,
            db: 0,
            name: Blob::default(),
            user: None,
            login: None,
            barred_password: None,
            moves: false,
            resuming: None,
            waits_until: None,
            earlier_entry: Index::ZERO,
            out: Reply::default(),
            spare_bytes: u64::MAX,
            rollback: None,
            listed_bytes: 0,
            depends_on: 0,
            input: Pipeline::default(),
            busy: false,
            queued: None,
            async_writes: Vec::new(),
            last_write: 0,
            watch_expires: None,
            unread: 0,
            must_read: false,
            watched: BTreeSet::new(),
            dirty: false,
            blocked: None,
            woken_by: None,
            channels: BTreeSet::new(),
            patterns: BTreeSet::new(),
            shard_channels: BTreeSet::new(),
            closes: false,
            since: now,
            last: now,
            last_command: None,
            received: 0,
            context: Context::Toplevel,
            replies: Replies::On,
            tracking: None,
            monitors: false,
            is_paused: false,
            no_evict: false,
            library: Default::default(),
        }
    }

    /// The role that determines what this client may do. A client connected to the replica port must not write,
    /// even if this node is the primary.
    pub fn role(&self) -> Role {
        match self.door {
            Door::Primary => Role::Primary,
            Door::Replica => Role::Replica,
        }
    }

    /// Number of channels and patterns to which the client listens.
    pub fn subscriptions(&self) -> usize {
        self.channels.len() + self.patterns.len()
    }

    /// True if the client has a subscription.
    pub fn listens(&self) -> bool {
        self.subscriptions() + self.shard_channels.len() > 0
    }

    /// True if the client is restricted to a few commands. This applies to subscribers that use RESP2, where
    /// messages can arrive between answers.
    pub fn only_listens(&self) -> bool {
        !self.out.three && self.listens()
    }

    /// Name of the user whose rights the client has. Before a login, this is the default user.
    pub(crate) fn user_name(&self) -> &[u8] {
        self.user.as_ref().map_or(DEFAULT, |user| &user.name)
    }

    /// Resets the client to its initial state. The caller must first remove the client from the server's tables.
    pub(crate) fn reset(&mut self, user: Option<Arc<User>>) {
        let (address, local) = (std::mem::take(&mut self.address), std::mem::take(&mut self.local));
        let new = Client::new(self.id, self.door, address, local, self.since);
        // Keeps the fields that track earlier answers, because those answers have not been sent yet.
        let Client { depends_on, unread, busy, last, last_command, received, no_evict, moves, .. } = *self;
        let async_writes = std::mem::take(&mut self.async_writes);
        *self = Client {
            user,
            depends_on,
            async_writes,
            unread,
            busy,
            last,
            last_command,
            received,
            no_evict,
            moves,
            ..new
        };
    }

    /// The entry that holds the client's last write, or a later one. `None` if the write is not committed.
    pub(crate) fn written_in(&self, cache: &Cache) -> Option<Index> {
        if self.last_write == 0 { Some(self.earlier_entry) } else { cache.entry_of(self.last_write) }
    }

    /// Counts a command, transaction or script that has written to an `async` database in this wave.
    pub(crate) fn wrote_async(&mut self, wave: u64) {
        match self.async_writes.last_mut() {
            Some((last, writes)) if *last == wave => *writes += 1,
            _ => self.async_writes.push((wave, 1)),
        }
    }

    /// True if the client has too many unread answers. It must read them before its next command runs.
    pub(crate) fn has_much_to_read(&self) -> bool {
        (self.unread + self.out.bytes.len()) as u64 >= self.spare_bytes.min(UNREAD_BYTES_MAX as u64)
    }

    /// Keeps the command's answer, which begins at offset `start` in `out`, unless the client has turned replies
    /// off.
    pub(crate) fn end_command(&mut self, args: Args, mut out: Reply, start: usize) {
        if self.replies != Replies::On && self.blocked.is_none() {
            // Subscribe and unsubscribe commands reply with pub/sub messages, which are sent even if replies are off.
            let row = table::named(args);
            if !row.is_some_and(|row| row.has(flag::PUBSUB) && row.has(flag::NO_SCRIPT)) {
                out.bytes.truncate(start);
            }
            self.replies = match self.replies {
                Replies::Skip(0 | 1) => Replies::On,
                Replies::Skip(more) => Replies::Skip(more - 1),
                same => same,
            };
        }
        if let Some(tracks) =
            self.tracking.as_mut().filter(|_| self.queued.is_none() && !is(&args[0], "client"))
        {
            tracks.caching = false;
        }
        // If messages arrived while the command ran, they are sent after the command's answer.
        let is_whole = !out.is_too_large();
        out.bytes.extend_from_slice(&self.out.bytes);
        if is_whole {
            out.allow(u64::MAX);
        }
        self.out = out;
    }

    /// A line of `CLIENT LIST`.
    pub fn describe(&self, now: Mono) -> String {
        let text = String::from_utf8_lossy;
        let queued = self.queued.as_ref().map(|queued| &queued.commands);
        let queued_bytes: usize = queued.into_iter().flatten().map(|command| command.bytes.len()).sum();
        let (written, room) = (self.out.bytes.len(), self.out.bytes.capacity());
        let redirect = self.tracking.as_ref().map_or(-1, |tracks| tracks.redirect as i64);
        // The cache doesn't know the socket's file descriptor.
        let mut line = format!(
            "id={} addr={} laddr={} fd=-1 name={} age={} idle={} flags={} db={} sub={} psub={} ssub={} multi={} qbuf={} \
             qbuf-free=0 argv-mem={} multi-mem={queued_bytes} rbs={room} rbp={room} obl={written} oll=0 omem=0 \
             tot-mem={} events=r cmd={} user={} redir={redirect} resp={}",
            self.id,
            self.address,
            self.local,
            text(&self.name),
            now.since(self.since).as_secs(),
            now.since(self.last).as_secs(),
            self.flags(),
            self.db,
            self.channels.len(),
            self.patterns.len(),
            self.shard_channels.len(),
            queued.map_or(-1, |commands| commands.len() as i64),
            self.received,
            self.received,
            size_of::<Client>() + self.received + queued_bytes + room,
            self.last_command.map_or("NULL", |row| crate::table::full_name(crate::table::number(row))),
            text(self.user_name()),
            if self.out.three { 3 } else { 2 },
        );
        let [name, version] = &self.library;
        if !name.is_empty() || !version.is_empty() {
            line.push_str(&format!(" lib-name={} lib-ver={}", text(name), text(version)));
        }
        line
    }

    /// The client's state, one letter per flag, as in `CLIENT LIST`.
    fn flags(&self) -> String {
        let tracks = self.tracking.as_ref();
        let letters = [
            ('O', self.monitors),
            ('P', self.listens()),
            ('x', self.queued.is_some()),
            ('b', self.blocked.is_some() || self.is_paused),
            ('t', tracks.is_some()),
            ('R', tracks.is_some_and(|tracks| tracks.is_broken)),
            ('B', tracks.is_some_and(|tracks| tracks.mode == Mode::Broadcast)),
            ('d', self.dirty),
            ('c', self.closes),
            ('r', self.door == Door::Replica),
            ('e', self.no_evict),
        ];
        let flags: String = letters.iter().filter(|(_, has)| *has).map(|(letter, _)| letter).collect();
        if flags.is_empty() { "N".to_owned() } else { flags }
    }
}
