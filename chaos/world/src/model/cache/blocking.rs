//! The blocked commands of one node, and the wake-ups and time-outs that are due for them.
//!
//! As in Redis, a command is woken before any other one runs, once its key has what it needs. The client that has
//! waited longest comes first. A time-out comes in the first round after its deadline.

use super::{Words, describe};
use plait_base::{Mono, Term};
use plait_replica::cache::{CommandRun, KeysPosition, Keyspace, Value};
use std::time::Duration;

/// Without a fault, a node begins a round at most so long after a deadline.
const LATENESS_MAX: Duration = Duration::from_millis(160);
/// Without a fault, both followers have a write after this time.
pub(super) const REPLICATION_MAX: Duration = Duration::from_millis(280);

#[derive(Debug, PartialEq)]
enum Awaited {
    /// A key of this type.
    Elements(&'static str),
    /// A stream's entry after this id.
    EntryAfter(u64, u64),
    /// An entry that this group has not got, or the end of the group.
    Delivery(Vec<u8>),
    Followers,
}

/// A command that blocks if it finds nothing.
pub(super) struct BlockingCommand {
    words: Words,
    db: usize,
    keys: Words,
    awaited: Awaited,
    timeout: Duration,
}

pub(super) fn number<T: std::str::FromStr>(word: &[u8]) -> Option<T> {
    str::from_utf8(word).ok()?.parse().ok()
}

impl BlockingCommand {
    /// Reads the forms that `commands.txt` has. `None` if the command never blocks.
    pub fn parse(words: &Words, db: usize, keyspace: &Keyspace) -> Option<BlockingCommand> {
        let last = words.len() - 1;
        let seconds = |at: usize| Some((number::<f64>(&words[at])? * 1000.0).ceil() as u64);
        let option = |name: &[u8]| words.iter().skip_while(|word| *word != name).nth(1);

        let (keys, awaited, ms) = match &words[0][..] {
            b"blpop" | b"brpop" => (1..last, Awaited::Elements("list"), seconds(last)?),
            b"brpoplpush" | b"blmove" => (1..2, Awaited::Elements("list"), seconds(last)?),
            b"bzpopmin" | b"bzpopmax" => (1..last, Awaited::Elements("zset"), seconds(last)?),
            b"blmpop" => (3..3 + number::<usize>(&words[2])?, Awaited::Elements("list"), seconds(1)?),
            b"bzmpop" => (3..3 + number::<usize>(&words[2])?, Awaited::Elements("zset"), seconds(1)?),
            b"xreadgroup" => (
                last.checked_sub(1)?..last,
                Awaited::Delivery(option(b"group")?.clone()),
                number(option(b"block")?)?,
            ),
            b"xread" => {
                let value = keyspace.db(db).get(&words[last - 1]).map(|entry| &entry.value);
                (last - 1..last, entry_after(&words[last], value)?, number(option(b"block")?)?)
            }
            b"wait" => (0..0, Awaited::Followers, number(&words[last])?),
            _ => return None,
        };
        let timeout = Duration::from_millis(ms);
        Some(BlockingCommand { words: words.clone(), db, keys: words[keys].to_vec(), awaited, timeout })
    }

    /// Returns whether a key with this value ends the wait.
    fn is_met_by(&self, value: Option<&Value>) -> bool {
        match (&self.awaited, value) {
            (Awaited::Elements(kind), Some(value)) => value.kind() == *kind,
            (Awaited::EntryAfter(ms, number), Some(Value::Stream(stream))) => stream
                .entries
                .iter()
                .next_back()
                .is_some_and(|last| (last.id.ms, last.id.number) > (*ms, *number)),
            (Awaited::Delivery(name), Some(Value::Stream(stream))) => stream
                .groups
                .get(&name[..])
                .is_none_or(|group| stream.entries.after(group.last).next().is_some()),
            (awaited, _) => matches!(awaited, Awaited::Delivery(_)),
        }
    }

    /// The number of entries that were ever added to its stream; `None` if the stream or the group is missing.
    fn added_entries(&self, keyspace: &Keyspace) -> Option<u64> {
        match (&self.awaited, &keyspace.db(self.db).get(self.keys.first()?)?.value) {
            (Awaited::EntryAfter(..), Value::Stream(stream)) => Some(stream.info.added),
            (Awaited::Delivery(name), Value::Stream(stream)) => {
                stream.groups.get(&name[..]).map(|_| stream.info.added)
            }
            _ => None,
        }
    }

    fn can_proceed(&self, keyspace: &Keyspace, time: u64) -> bool {
        self.keys.iter().any(|key| match keyspace.db(self.db).get(key) {
            Some(entry) if entry.has_expired(time) => false,
            entry => self.is_met_by(entry.map(|entry| &entry.value)),
        })
    }
}

fn entry_after(id: &[u8], value: Option<&Value>) -> Option<Awaited> {
    match (id, value) {
        (b"$", Some(Value::Stream(stream))) => {
            Some(Awaited::EntryAfter(stream.info.last.ms, stream.info.last.number))
        }
        (b"$", _) => Some(Awaited::EntryAfter(0, 0)),
        _ => {
            let (ms, sequence) = str::from_utf8(id).ok()?.split_once('-')?;
            Some(Awaited::EntryAfter(ms.parse().ok()?, sequence.parse().ok()?))
        }
    }
}

struct BlockedClient {
    id: u64,
    command: BlockingCommand,
    deadline: Mono,
    /// The time for which it has waited since the last fault.
    calm: Duration,
    /// A stream wakes its readers only when this number changes. `XGROUP SETID` wakes none, as in Redis.
    added_entries: Option<u64>,
    is_due: bool,
}

#[derive(Default)]
pub(super) struct BlockedClients {
    /// The client that has waited longest comes first.
    clients: Vec<BlockedClient>,
    /// The start of the present round.
    now: Mono,
    /// The term in which the node leads, if it does.
    term: Option<Term>,
}

impl BlockedClients {
    fn check_none(&self, what: &str, is_wrong: impl Fn(&BlockedClient) -> bool) -> Result<(), String> {
        match self.clients.iter().find(|client| is_wrong(client)) {
            Some(client) => Err(format!("{} {what}", describe(&client.command.words))),
            None => Ok(()),
        }
    }

    /// Checks that the last command or round has woken all that it had to.
    pub fn check_woken(&self) -> Result<(), String> {
        self.check_none("was not woken, although its key has what it waits for", |client| client.is_due)
    }

    pub fn begin_round(&mut self, now: Mono, position: KeysPosition, keys: &Keyspace) -> Result<(), String> {
        self.check_woken()?;
        self.check_none("is still blocked after its time-out", |client| client.deadline <= self.now)?;
        self.now = now;

        // An undone change wakes nobody.
        let term = position.next.map(|(term, _)| term);
        if self.term != term {
            self.term = term;
            self.clients
                .iter_mut()
                .for_each(|client| client.added_entries = client.command.added_entries(keys));
        }
        Ok(())
    }

    /// Finds the clients that these keys must wake.
    pub fn find_due(&mut self, keys: &Keyspace, time: u64) {
        for client in &mut self.clients {
            let added_entries = client.command.added_entries(keys);
            let has_news = added_entries.is_none() || added_entries != client.added_entries;
            client.is_due = (client.is_due || has_news) && client.command.can_proceed(keys, time);
            client.added_entries = added_entries;
        }
    }

    /// Follows an expiry or an eviction. It may take a key before a client that was due has got it.
    pub fn key_removed(&mut self, keys: &Keyspace, time: u64) {
        self.clients.iter_mut().for_each(|client| client.is_due &= client.command.can_proceed(keys, time));
    }

    pub fn block(&mut self, id: u64, mut command: BlockingCommand, keys: &Keyspace, time: u64) {
        // A replica hides a stream that has expired, so `$` is the lowest id.
        let is_hidden = |key: &Vec<u8>| keys.db(command.db).get(key).is_some_and(|it| it.has_expired(time));
        if command.words.last().is_some_and(|id| id == b"$") && command.keys.iter().any(is_hidden) {
            command.awaited = Awaited::EntryAfter(0, 0);
        }

        self.clients.push(BlockedClient {
            id,
            deadline: self.now + command.timeout,
            calm: Duration::ZERO,
            added_entries: command.added_entries(keys),
            is_due: false,
            command,
        });
    }

    /// Checks that a command may end its wait because of `key`. `keys` are those before it has run again.
    pub fn wake(&mut self, run: &CommandRun, key: &[u8], keys: &Keyspace) -> Result<(), String> {
        let place = self.clients.iter().position(|client| client.id == run.client);
        let place = place.ok_or("a command was woken that was not blocked")?;
        let woken = self.clients.remove(place).command;
        let awaits_key = |command: &BlockingCommand| command.keys.iter().any(|it| it == key);

        let entry = keys.db(woken.db).get(key).filter(|entry| !entry.has_expired(run.time));
        if !awaits_key(&woken) || !woken.is_met_by(entry.map(|entry| &entry.value)) {
            return Err(format!("{} was woken without a reason", describe(&woken.words)));
        }

        let mut earlier = self.clients[..place].iter().map(|client| &client.command);
        if earlier.any(|it| it.db == woken.db && it.awaited == woken.awaited && awaits_key(it)) {
            return Err(format!(
                "{} was woken before a client that has waited longer",
                describe(&woken.words)
            ));
        }
        Ok(())
    }

    /// Checks that a client may get its answer without a change of its keys. `WAIT` is checked by its answer.
    pub fn time_out(&mut self, id: u64) -> Result<(), String> {
        self.check_woken()?;
        self.check_none("has timed out too early", |client| {
            client.id == id && client.deadline > self.now && client.command.awaited != Awaited::Followers
        })?;
        self.remove(id);
        Ok(())
    }

    pub fn remove(&mut self, id: u64) {
        self.clients.retain(|client| client.id != id);
    }

    /// Checks the waits by the world's time, because a node may begin no round at all. `calm` is zero after a fault.
    pub fn time_passed(&mut self, calm: Duration) -> Result<(), String> {
        for client in &mut self.clients {
            client.calm = if calm.is_zero() { calm } else { client.calm + calm };
        }

        self.check_none("is blocked for too long, and no fault explains that", |client| {
            match client.command.awaited {
                Awaited::Followers => client.calm > REPLICATION_MAX,
                _ => client.calm > client.command.timeout + LATENESS_MAX,
            }
        })
    }
}
