//! Moves clients to the next primary at a planned handover, so that their connections stay open.
//!
//! A client leaves as a list of commands. The first is [`RESUME`]. The next ones rebuild its state: they log in, select
//! the database, subscribe and queue. Their answers are dropped. The rest are the client's commands that have not run.
//! So the next primary trusts nothing that the client could not have sent itself.
//! Invariant: a client leaves only when all changes are committed and all its answers are released. Then each of its
//! commands has either been answered or not run.

use super::{End, Role, Sent, Server, Then, push};
use crate::args::{Args, Pipeline};
use crate::batch::Message;
use crate::cache::Cache;
use crate::client::{Client, Door, Replies};
use crate::fail::{Done, Fail, SYNTAX};
use crate::tracking::Mode;
use crate::value::Blob;
use crate::zoo::{self, Bug};
use plait_base::room::Checkpointed;
use plait_base::{Index, Mono};
use plait_wire::resp::Reply;
use std::time::Duration;

/// The command with which a moved client begins. Its arguments are the fields of `Resuming`.
pub const RESUME: &str = "plait.resume";
/// A new primary keeps its first messages for subscribers that are still on their way, within these bounds.
const MISSED_BYTES_MAX: usize = 8 << 20;
const MISSED_TIME_MAX: Duration = Duration::from_secs(30);
const MESSAGES_LOST: Fail = Fail::new("ERR messages were lost while the primary moved; subscribe again");

/// The state of a moved client that no ordinary command can rebuild.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Resuming {
    /// Number of rebuilding commands that have not run yet.
    left: u64,
    /// The hash chain of the cache when the client left.
    chain: u64,
    /// The entry that holds the client's last write, for `WAIT`.
    entry: u64,
    /// What remains of the time-out of a blocked command, in ms; 0: it has none.
    wait_ms: u64,
    flags: u64,
}

/// The client watches keys. Nobody has watched them during the move, so they count as changed.
const WATCHES: u64 = 1;
const QUEUE_FAILED: u64 = 2;
const REPLIES_OFF: u64 = 4;
const SKIPS_REPLY: u64 = 8;
const CACHING: u64 = 16;

/// The messages that this node has delivered since it became the primary, or handed over.
#[derive(Debug)]
pub(super) struct Missed {
    /// The hash chain at that time. A client that left with the same chain has missed exactly these messages.
    chain: u64,
    until: Mono,
    messages: Vec<Message>,
    bytes: usize,
}

fn write(out: &mut Reply, words: &[&[u8]]) {
    out.array(words.len());
    words.iter().for_each(|word| out.bulk(word));
}

/// Writes the commands of `pipeline` from the number `first` on.
fn write_from(out: &mut Reply, pipeline: &Pipeline, first: usize) {
    let mut pipeline = Pipeline { taken: first, ..pipeline.clone() };
    while let Some(args) = pipeline.take_next() {
        write(out, &args.iter().collect::<Vec<_>>());
    }
}

impl Client {
    /// False if the client's state names other clients by their ids, which are different on the next primary.
    fn can_move(&self) -> bool {
        let redirects = self.tracking.as_ref().is_some_and(|tracks| tracks.redirect != 0);
        self.moves && !redirects && !self.channels.contains(push::INVALIDATE)
    }

    /// The commands that rebuild the client's state, and their number.
    fn rebuilding(&self) -> (Reply, u64) {
        let (mut out, mut count) = (Reply::default(), 0);
        let mut add = |words: &[&[u8]]| {
            write(&mut out, words);
            count += 1;
        };
        if let Some([name, password]) = &self.login {
            add(&[b"auth", name, password]);
        }
        if self.user.is_some() && self.last_command.is_some() {
            add(&[b"hello", if self.out.three { b"3" } else { b"2" }, b"setname", &self.name]);
        }
        if self.db != 0 {
            add(&[b"select", self.db.to_string().as_bytes()]);
        }
        for (what, value) in [&b"lib-name"[..], b"lib-ver"].into_iter().zip(&self.library) {
            if !value.is_empty() {
                add(&[b"client", b"setinfo", what, value]);
            }
        }
        if self.no_evict {
            add(&[b"client", b"no-evict", b"on"]);
        }
        if let Some(tracks) = &self.tracking {
            let mut words: Vec<&[u8]> = vec![b"client", b"tracking", b"on"];
            match tracks.mode {
                Mode::Read => {}
                Mode::OptIn => words.push(b"optin"),
                Mode::OptOut => words.push(b"optout"),
                Mode::Broadcast => words.push(b"bcast"),
            }
            words.extend(tracks.ignores_own.then_some(&b"noloop"[..]));
            words.extend(tracks.prefixes.iter().flat_map(|prefix| [&b"prefix"[..], prefix]));
            add(&words);
        }
        if self.monitors {
            add(&[b"monitor"]);
        }
        let lists = [&self.channels, &self.patterns, &self.shard_channels];
        for (verb, names) in [&b"subscribe"[..], b"psubscribe", b"ssubscribe"].into_iter().zip(lists) {
            names.iter().for_each(|name: &Blob| add(&[verb, name]));
        }
        if let Some(queued) = &self.queued {
            add(&[b"multi"]);
            queued.commands.iter().for_each(|command| write_from(&mut out, command, 0));
            count += queued.commands.len() as u64;
        }
        (out, count)
    }

    fn resuming_at(&self, cache: &Cache, now: Mono) -> Resuming {
        let flags = [
            (WATCHES, self.dirty || !self.watched.is_empty()),
            (QUEUE_FAILED, self.queued.as_ref().is_some_and(|queued| queued.failed)),
            (REPLIES_OFF, self.replies == Replies::Off),
            (SKIPS_REPLY, matches!(self.replies, Replies::Skip(_))),
            (CACHING, self.tracking.as_ref().is_some_and(|tracks| tracks.caching)),
        ];
        let until = self.blocked.as_ref().map_or(self.waits_until, |blocked| blocked.until);
        Resuming {
            left: 0,
            chain: cache.chain(),
            entry: self.written_in(cache).map_or(0, |index| index.0),
            wait_ms: until.map_or(0, |until| (until.since(now).as_millis() as u64).max(1)),
            flags: flags.iter().filter(|(_, is_set)| *is_set).map(|(flag, _)| flag).sum(),
        }
    }

    /// All that the client must send to the next primary.
    fn luggage(&self, cache: &Cache, now: Mono) -> Reply {
        let Resuming { left, chain, entry, wait_ms, flags } =
            self.resuming.unwrap_or_else(|| self.resuming_at(cache, now));
        let (mut out, (rebuilding, count)) = (Reply::default(), self.rebuilding());
        let fields = [left.saturating_add(count), chain, entry, wait_ms, flags].map(|n| n.to_string());
        write(
            &mut out,
            &[RESUME]
                .into_iter()
                .chain(fields.iter().map(String::as_str))
                .map(str::as_bytes)
                .collect::<Vec<_>>(),
        );
        out.bytes.extend(rebuilding.bytes);
        if let Some(blocked) = &self.blocked {
            write_from(&mut out, &blocked.command, 0);
        }
        let repeated = usize::from(zoo::on(Bug::MovedCommandRepeated) && self.input.left() > 0);
        write_from(&mut out, &self.input, self.input.taken.saturating_sub(repeated));
        out
    }
}

impl Server {
    /// True if [`move_clients`](Self::move_clients) has clients left to move, now or later.
    pub fn has_clients_to_move(&self) -> bool {
        self.clients.values().any(|client| client.can_move())
    }

    /// True if clients may leave now.
    pub fn may_move_clients(&self, cache: &Cache) -> bool {
        cache.is_settled() && !self.is_suspended() && self.asleep.is_none()
    }

    /// True while a client that has left has not collected its commands.
    pub fn is_moving_clients(&self) -> bool {
        !self.moved.is_empty()
    }

    /// Sends the clients of the primary's port away. Call it after [`release`](Self::release), and only if they
    /// [may move](Self::may_move_clients). Each gets [`Then::Drain`], and then its commands with [`End::Moved`]. The
    /// first step lets commands arrive that are on their way.
    pub fn move_clients(&mut self, cache: &mut Cache, now: Mono) -> Vec<Sent> {
        self.role = Role::Replica;
        let leaving: Vec<u64> = self.clients.values().filter(|it| it.can_move()).map(|it| it.id).collect();
        if !leaving.is_empty() {
            // The clients of this node's own port come back to it, as those of a replica.
            self.begin_to_keep_messages(cache, now);
        }

        for id in leaving {
            let client = &self.clients[&id];
            let (luggage, known) = (client.luggage(cache, now), client.user.is_some());
            self.sent.push(Sent { client: id, bytes: Vec::new(), known, then: Then::Drain });
            self.close(cache, id);
            self.moved.insert(id, (luggage, known));
        }
        std::mem::take(&mut self.sent)
    }

    /// Takes commands that were on their way when their client left.
    pub(super) fn add_to_moved(&mut self, id: u64, commands: &Pipeline) {
        if let Some((luggage, known)) = self.moved.get_mut(&id) {
            write_from(luggage, commands, 0);
            self.sent.push(Sent { client: id, bytes: Vec::new(), known: *known, then: Then::Drain });
        }
    }

    pub(super) fn hand_out_moved(&mut self, id: u64) {
        if let Some((luggage, known)) = self.moved.remove(&id) {
            let (bytes, end) =
                if luggage.is_too_large() { (Vec::new(), End::Lost) } else { (luggage.bytes, End::Moved) };
            self.sent.push(Sent { client: id, bytes, known, then: Then::Close(end) });
        }
    }

    /// Call it when the role changes, before the next message.
    pub(super) fn begin_to_keep_messages(&mut self, cache: &Cache, now: Mono) {
        let until = now + MISSED_TIME_MAX;
        self.missed = Some(Missed { chain: cache.chain(), until, messages: Vec::new(), bytes: 0 });
    }

    pub(super) fn keep_message(&mut self, message: Message) {
        if let Some(missed) = &mut self.missed {
            missed.bytes += size_of::<Message>() + message.channel.len() + message.text.len();
            missed.messages.push(message);
        }
        self.forget_old_messages();
    }

    pub(super) fn forget_old_messages(&mut self) {
        self.missed.take_if(|missed| missed.bytes > MISSED_BYTES_MAX || missed.until < self.at.mono);
    }

    /// Runs [`RESUME`], or one of the rebuilding commands after it. An error ends the connection.
    pub(super) fn resume(
        &mut self,
        cache: &mut Cache,
        client: &mut Client,
        role: Role,
        now: u64,
        args: Args,
    ) {
        let start = client.out.bytes.len();
        let state = match client.resuming.take() {
            None => read(args).ok_or(SYNTAX),
            Some(state) => {
                self.run_command(cache, client, role, now, args);
                // No rebuilding command waits, so one that does was not sent by a primary.
                let waits = client.blocked.is_some() || self.scripts.of(client.id).is_some();
                if waits || client.out.bytes.get(start) == Some(&b'-') {
                    client.closes = true;
                    return;
                }
                client.out.bytes.truncate(start);
                Ok(Resuming { left: state.left - 1, ..state })
            }
        };
        client.moves = client.door == Door::Primary;
        let done = state.and_then(|state| match state.left {
            0 => self.end_resume(client, state),
            _ => {
                client.resuming = Some(state);
                Ok(())
            }
        });
        if let Err(fail) = done {
            self.fail(&fail, &mut client.out, start);
            client.closes = true;
        }
    }

    fn end_resume(&self, client: &mut Client, state: Resuming) -> Done {
        let has = |flag: u64| state.flags & flag != 0;
        client.dirty |= has(WATCHES);
        if let Some(queued) = &mut client.queued {
            queued.failed |= has(QUEUE_FAILED);
        }
        if has(REPLIES_OFF | SKIPS_REPLY) {
            client.replies = if has(REPLIES_OFF) { Replies::Off } else { Replies::Skip(1) };
        }
        client.earlier_entry = Index(state.entry);
        let wait = Duration::from_millis(state.wait_ms.min(u32::MAX.into()));
        client.waits_until = (!wait.is_zero()).then(|| self.at.mono + wait);
        if let Some(tracks) = &mut client.tracking {
            tracks.caching = has(CACHING);
            push::write_invalid(client, false, None);
        }
        if client.listens() {
            let missed =
                self.missed.as_ref().filter(|missed| missed.chain == state.chain).ok_or(MESSAGES_LOST)?;
            for message in &missed.messages {
                let receivers = self.receivers(&message.channel, message.sharded);
                for (_, pattern) in
                    receivers.into_iter().filter(|(id, _)| *id == client.id).collect::<Vec<_>>()
                {
                    push::write_message(&mut client.out, message, pattern.as_deref());
                }
            }
        }
        Ok(())
    }
}

fn read(args: Args) -> Option<Resuming> {
    let numbers: Option<Vec<u64>> =
        args.skip(1).iter().map(|arg| str::from_utf8(arg).ok()?.parse().ok()).collect();
    // A later release may add fields.
    let [left, chain, entry, wait_ms, flags, ..] = numbers?[..] else { return None };
    Some(Resuming { left, chain, entry, wait_ms, flags })
}
