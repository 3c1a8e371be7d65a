//! The execution context of commands, and the command table.
//!
//! A command reads and changes keys through [`Cx`]. The command never sees an expired key, and all its
//! changes go into the log. `Cx` also tracks which uncommitted changes the answer depends on.

use crate::args::Args;
use crate::batch::Message;
use crate::cache::Cache;
use crate::change::Change;
use crate::client::{Blocked, Client, Need, Nil};
use crate::fail::{Done, Fail, WRONG_TYPE};
use crate::keyspace::Entry;
use crate::server::{Role, Server};
use crate::sorted::Sorted;
use crate::stream::Stream;
use crate::users::Context;
use crate::value::{Blob, Fields, Members, Value};
use crate::zoo::{self, Bug};
use plait_base::Draws;
use plait_wire::resp::Reply;
use std::collections::VecDeque;
use std::time::Duration;

pub type Run = fn(&mut Cx, Args, &mut Reply) -> Done;

/// Properties of a command. `COMMAND INFO` shows them.
pub mod flag {
    pub const WRITE: u32 = 1;
    pub const READ: u32 = 1 << 1;
    /// The command is refused while memory use exceeds `maxmemory`.
    pub const GROWS: u32 = 1 << 2;
    pub const ADMIN: u32 = 1 << 3;
    pub const PUBSUB: u32 = 1 << 4;
    /// The command cannot be called from a script.
    pub const NO_SCRIPT: u32 = 1 << 5;
    pub const BLOCKS: u32 = 1 << 6;
    pub const FAST: u32 = 1 << 7;
    /// Allowed before a login.
    pub const NO_AUTH: u32 = 1 << 8;
    /// Not allowed between MULTI and EXEC.
    pub const NO_MULTI: u32 = 1 << 9;
    /// Between MULTI and EXEC, the command runs immediately instead of being queued.
    pub const IN_MULTI: u32 = 1 << 10;
    /// Allowed for a RESP2 client that listens to channels.
    pub const WHILE_LISTENING: u32 = 1 << 11;
    /// The command finds its keys itself, because their positions depend on other arguments.
    pub const MOVABLE_KEYS: u32 = 1 << 12;
    /// The command may write, depending on its arguments.
    pub const MAY_WRITE: u32 = 1 << 13;
    /// The command does not update the key's usage statistics for eviction (LRU or LFU).
    pub const NO_USE: u32 = 1 << 14;
    /// The command never appears in the slow log. Its nested commands are logged instead.
    pub const NOT_SLOW: u32 = 1 << 15;
    /// The command is allowed even while a long-running script keeps the server busy.
    pub const WHILE_BUSY: u32 = 1 << 16;
}

/// One row of the table of commands.
#[derive(Debug)]
pub struct Row {
    /// Name in lower case.
    pub name: &'static str,
    pub run: Run,
    /// Number of arguments, including the command name. A negative value `-n` means at least `n` arguments.
    pub arity: i32,
    pub flags: u32,
    /// Key positions as (first, last, step). A negative position counts from the end. 0 means that the command
    /// has no keys.
    pub keys: (i32, i32, i32),
    /// `COMMAND DOCS` shows `since`, `complexity` and `summary`. `since` is the Redis version that introduced the
    /// command.
    pub since: &'static str,
    pub complexity: &'static str,
    pub summary: &'static str,
    /// The command's subcommands, if any. The first argument selects the subcommand.
    pub subcommands: &'static [Row],
}

/// A command without keys.
pub const fn row(name: &'static str, run: Run, arity: i32, flags: u32) -> Row {
    Row {
        name,
        run,
        arity,
        flags,
        keys: (0, 0, 0),
        since: "1.0.0",
        complexity: "O(1)",
        summary: "",
        subcommands: &[],
    }
}

impl Row {
    /// Sets the positions of the keys: first, last, step.
    pub const fn keys(self, first: i32, last: i32, step: i32) -> Row {
        Row { keys: (first, last, step), ..self }
    }

    /// The first argument is the only key.
    pub const fn key(self) -> Row {
        self.keys(1, 1, 1)
    }

    pub const fn doc(self, since: &'static str, complexity: &'static str, summary: &'static str) -> Row {
        Row { since, complexity, summary, ..self }
    }

    pub const fn with(self, subcommands: &'static [Row]) -> Row {
        Row { subcommands, ..self }
    }

    pub fn has(&self, flags: u32) -> bool {
        self.flags & flags != 0
    }

    pub fn takes(&self, arguments: usize) -> bool {
        let arity = self.arity.unsigned_abs() as usize;
        if self.arity < 0 { arguments >= arity } else { arguments == arity }
    }
}

/// Context of a running command: everything that it can see and change.
pub struct Cx<'a> {
    pub cache: &'a mut Cache,
    /// The server. While the command runs, the calling client is temporarily removed from the server's client
    /// list.
    pub server: &'a mut Server,
    pub client: &'a mut Client,
    pub role: Role,
    /// Time in ms since 1970. It does not change while the command, transaction or script runs.
    pub now: u64,
    /// Number of changes made to `async` databases (index 0) and to other databases (index 1).
    pub(crate) wrote: [u64; 2],
    /// False inside a transaction or a script.
    pub may_block: bool,
    /// Flags of the running command; 0 for internal work that no client requested.
    pub(crate) flags: u32,
}

macro_rules! typed {
    ($($(#[$doc:meta])* $name:ident: $kind:ident($type:ty);)*) => {
        $($(#[$doc])*
        pub fn $name(&mut self, key: &[u8]) -> Result<Option<&$type>, Fail> {
            match self.value(key) {
                None => Ok(None),
                Some(Value::$kind(value)) => Ok(Some(value)),
                Some(_) => Err(WRONG_TYPE),
            }
        })*
    };
}

impl Cx<'_> {
    pub fn db(&self) -> usize {
        self.client.db
    }

    /// The position of a key in its database. An expired key is removed first; on a replica it is only hidden.
    fn find(&mut self, db: usize, key: &[u8]) -> Option<usize> {
        let keys = self.cache.keyspace().db(db);
        let found = keys.find(key);
        let entry = found.and_then(|at| keys.nth(at));
        let (wave, expires) = entry.map_or((keys.removed, 0), |(_, entry)| (entry.wave, entry.expires));
        self.depends_on(db, wave);
        let is_over = expires != 0 && expires <= self.now;
        if is_over && self.server.role == Role::Primary && !self.server.is_paused() {
            self.expire(db, key);
        }
        let found = found.filter(|_| !is_over);
        if self.flags & flag::READ != 0 {
            let stats = &mut self.server.stats;
            *(if found.is_some() { &mut stats.hits } else { &mut stats.misses }) += 1;
            if found.is_none() {
                self.notify_in(db, 'm', "keymiss", key);
            }
        }
        let at = found?;
        if self.flags & flag::NO_USE == 0 {
            let (Server { config, draws, .. }, now) = (&mut *self.server, (self.now / 1000) as u32);
            let uses = |entry: &Entry| config.eviction.used(entry, now, draws);
            self.cache.keyspace.db_mut(db).touch(at, now, uses);
        }
        Some(at)
    }

    /// Removes an expired key.
    pub(crate) fn expire(&mut self, db: usize, key: &[u8]) {
        self.server.stats.expired += 1;
        if self.client.context == Context::Toplevel || self.role == Role::Replica {
            self.server.record_removal(self.cache, self.now, db, key);
        }
        let by = std::mem::take(&mut self.cache.keyspace.changed.by);
        // The removal runs with the primary's role, even if the client that found the key is read-only.
        let (role, wrote) = (std::mem::replace(&mut self.role, Role::Primary), self.wrote);
        self.change_in(db, key, Change::Delete);
        self.cache.keyspace.changed.by = by;
        self.notify_in(db, 'x', "expired", key);
        (self.role, self.wrote) = (role, wrote);
    }

    /// Records that the answer depends on the changes in `wave`, and must wait until they are committed. Answers
    /// do not wait for changes to an `async` database.
    fn depends_on(&mut self, db: usize, wave: u64) {
        if wave > self.client.depends_on && !self.server.config.is_async(db) && !zoo::on(Bug::UncommittedRead)
        {
            self.client.depends_on = wave;
        }
    }

    /// Notes that the answer depends on all keys of a database.
    pub fn looks_at_all(&mut self, db: usize) {
        let changed = self.cache.keyspace().db(db).changed;
        self.depends_on(db, changed);
    }

    pub fn entry_in(&mut self, db: usize, key: &[u8]) -> Option<&Entry> {
        let at = self.find(db, key)?;
        self.cache.keyspace().db(db).nth(at).map(|(_, entry)| entry)
    }

    pub fn entry(&mut self, key: &[u8]) -> Option<&Entry> {
        self.entry_in(self.client.db, key)
    }

    pub fn value(&mut self, key: &[u8]) -> Option<&Value> {
        self.entry(key).map(|entry| &entry.value)
    }

    pub fn exists(&mut self, key: &[u8]) -> bool {
        self.find(self.client.db, key).is_some()
    }

    typed! {
        /// Returns the string stored at a key; `None` if the key does not exist. The following functions do the same
        /// for the other types.
        bytes: Bytes([u8]);
        list: List(VecDeque<Blob>);
        hash: Hash(Fields);
        set: Set(Members);
        sorted: Sorted(Sorted);
        stream: Stream(Stream);
    }

    /// Returns the values of several keys, with `None` for each missing key.
    pub fn values(&mut self, keys: Args) -> Vec<Option<&Value>> {
        let found: Vec<bool> = keys.iter().map(|key| self.exists(key)).collect();
        let db = self.cache.keyspace().db(self.client.db);
        let value = |(key, found)| db.get(key).filter(|_| found).map(|entry| &entry.value);
        keys.iter().zip(found).map(value).collect()
    }

    /// Applies a change. A change to an element creates the key if it is missing, and removes the key when its
    /// last element is removed.
    pub fn change(&mut self, key: &[u8], change: Change) {
        self.change_in(self.client.db, key, change);
    }

    pub fn change_in(&mut self, db: usize, key: &[u8], change: Change) {
        let tells = self.server.config.notify.contains('n');
        let is_new = tells && self.cache.keyspace().db(db).find(key).is_none();
        self.cache.set_time(self.now);
        self.cache.change(db, key, change);
        self.has_written(db);
        if is_new {
            self.notify_in(db, 'n', "new", key);
        }
    }

    /// Renames a key or moves it to another database, replacing any key at the destination. The key `from` must
    /// exist.
    pub fn rename(&mut self, from: &[u8], db: usize, to: &[u8]) {
        self.cache.set_time(self.now);
        self.cache.rename((self.client.db, from), (db, to));
        self.has_written(self.client.db);
        if db != self.client.db {
            self.has_written(db);
        }
    }

    /// Notes that something was changed in this database.
    pub fn has_written(&mut self, db: usize) {
        let is_async = self.server.config.is_async(db);
        self.wrote[usize::from(!is_async)] += 1;
        self.server.stats.changes += 1;
        self.client.last_write = self.cache.wave();
        if !is_async {
            self.client.depends_on = self.cache.wave();
        }
    }

    /// Changes a replicated setting; `None` removes it. The answer waits until the change is committed.
    pub fn write_setting(&mut self, name: &[u8], value: Option<&[u8]>) {
        self.cache.set_time(self.now);
        self.cache.set(name, value);
        self.wrote[1] += 1;
        self.client.depends_on = self.cache.wave();
    }

    /// Sets a whole key. `expires`: time in ms since 1970; 0: never.
    pub fn put(&mut self, key: &[u8], value: Value, expires: u64) {
        self.change(key, Change::Put { value, expires });
    }

    /// Removes a key, and returns whether it was there.
    pub fn delete(&mut self, key: &[u8]) -> bool {
        let found = self.exists(key);
        if found {
            self.change(key, Change::Delete);
        }
        found
    }

    /// Number of changes that this command, transaction or script has made so far.
    pub fn changes(&self) -> u64 {
        self.wrote.iter().sum()
    }

    /// Call after removing an element. If it was the last element, sends a notification that the key is gone.
    pub fn notify_if_gone(&mut self, key: &[u8]) {
        if self.server.config.notify.contains('g') && !self.exists(key) {
            self.notify('g', "del", key);
        }
    }

    /// Sends a keyspace notification if `notify-keyspace-events` enables its class: `g` generic, `$` string, `l`
    /// list, `s` set, `h` hash, `z` sorted set, `x` expired, `e` evicted, `t` stream, `n` new key, `m` missed.
    pub fn notify(&mut self, class: char, event: &str, key: &[u8]) {
        self.notify_in(self.client.db, class, event, key);
    }

    pub fn notify_in(&mut self, db: usize, class: char, event: &str, key: &[u8]) {
        let classes = &self.server.config.notify;
        if !classes.contains(class) {
            return;
        }
        let (space, events) = (classes.contains('K'), classes.contains('E'));
        if space {
            let channel = [format!("__keyspace@{db}__:").as_bytes(), key].concat();
            self.publish(&channel, event.as_bytes(), false);
        }
        if events {
            let channel = format!("__keyevent@{db}__:{event}");
            self.publish(channel.as_bytes(), key, false);
        }
    }

    /// Sends a message to the subscribers on all nodes. A replica sends it only to its own subscribers.
    pub fn publish(&mut self, channel: &[u8], text: &[u8], sharded: bool) {
        let (channel, text) = (channel.to_vec().into(), text.to_vec().into());
        let message = Message { channel, text, sharded };
        match self.role {
            Role::Primary => {
                self.cache.set_time(self.now);
                self.cache.publish(message);
            }
            Role::Replica => self.server.local_messages.push(message),
        }
    }

    /// Blocks the client until one of `keys` changes in a way that may satisfy `need`. Then `command` runs again
    /// from the start, and must check only the changed key (`Client::woken_by`). At the deadline `until` (ms
    /// since 1970; 0: never), the client gets `nil`. If blocking is not allowed, the client gets `nil`
    /// immediately.
    pub fn block_for(
        &mut self,
        need: impl Into<Need>,
        command: Args,
        keys: &[&[u8]],
        until: u64,
        nil: Nil,
        out: &mut Reply,
    ) {
        if !self.may_block {
            return nil.write(out);
        }
        let db = self.client.db;
        let keys = keys.iter().map(|key| (db, Blob::from(*key))).collect();
        // The clock for key expiry may be slower than real time, but a client waits in real time.
        let timeout = Duration::from_millis(until.saturating_sub(self.now));
        let until = (until > 0).then(|| self.server.at.mono + timeout);
        let (command, need) = (command.to_pipeline(), need.into());
        self.client.blocked = Some(Blocked { command, need, keys, until, nil, turn: 0 });
    }

    /// The random number generator. Only the resulting changes are written to the log, not the random numbers.
    pub fn draws(&mut self) -> &mut Draws {
        &mut self.server.draws
    }
}

impl Nil {
    pub(crate) fn write(self, out: &mut Reply) {
        match self {
            Nil::Value => out.nil(),
            Nil::Array => out.nil_array(),
        }
    }
}
