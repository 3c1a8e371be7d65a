//! Clients that wait for keys: blocked commands, and `WATCH`.

use super::{JournalEntry, Server};
use crate::cache::Cache;
use crate::client::{Client, Need};
use crate::command::Cx;
use crate::keyspace::Touched;
use crate::table;
use crate::value::Blob;
use crate::zoo::{self, Bug};
use plait_base::Mono;
use std::collections::{BTreeMap, BTreeSet};

type Key = (usize, Blob);

#[derive(Debug, Default)]
pub(crate) struct Waiting {
    /// Blocked clients, by key and by what they wait for. The client that has waited longest comes first.
    blocked: BTreeMap<(Key, Need), BTreeSet<(u64, u64)>>,
    /// Blocked clients, ordered by their deadlines.
    until: BTreeSet<(Mono, u64)>,
    /// Clients blocked in `WAIT`, each with the number of followers that it needs.
    for_followers: BTreeMap<u64, i64>,
    turns: u64,
    watched: BTreeMap<Key, BTreeSet<u64>>,
}

impl Server {
    /// Number of clients that wait for a key or for the end of a pause.
    pub fn blocked(&self) -> usize {
        self.clients.values().filter(|client| client.blocked.is_some() || client.is_paused).count()
    }

    /// Records the keys that a client waits for. If the client was blocked before, `kept` holds its queue
    /// position and deadline, which stay the same.
    pub(super) fn block(
        &mut self,
        cache: &mut Cache,
        client: &mut Client,
        kept: Option<(u64, Option<Mono>)>,
    ) {
        let blocked = client.blocked.as_mut().expect("its command has blocked");
        if let Some((turn, until)) = kept {
            (blocked.turn, blocked.until) = (turn, until);
        } else {
            self.waiting.turns += 1;
            blocked.turn = self.waiting.turns;
            if zoo::on(Bug::NewestWokenFirst) {
                blocked.turn = u64::MAX - blocked.turn;
            }
        }
        for (db, key) in &blocked.keys {
            cache.keyspace.watch(*db, key);
            let waiting = self.waiting.blocked.entry(((*db, key.clone()), blocked.need.clone())).or_default();
            waiting.insert((blocked.turn, client.id));
        }
        if let Need::Followers(wanted) = blocked.need {
            self.waiting.for_followers.insert(client.id, wanted);
        }
        self.waiting.until.extend(blocked.until.map(|until| (until, client.id)));
    }

    /// Unblocks the client and returns what it was waiting for.
    pub(crate) fn unblock(
        &mut self,
        cache: &mut Cache,
        client: &mut Client,
    ) -> Option<crate::client::Blocked> {
        let blocked = client.blocked.take()?;
        for (db, key) in &blocked.keys {
            cache.keyspace.forget(*db, key);
            let place = ((*db, key.clone()), blocked.need.clone());
            if let Some(waiting) = self.waiting.blocked.get_mut(&place) {
                waiting.remove(&(blocked.turn, client.id));
                if waiting.is_empty() {
                    self.waiting.blocked.remove(&place);
                }
            }
        }
        self.waiting.for_followers.remove(&client.id);
        if let Some(until) = blocked.until {
            self.waiting.until.remove(&(until, client.id));
        }
        Some(blocked)
    }

    pub(crate) fn watch(&mut self, cache: &mut Cache, client: &mut Client, key: &[u8]) {
        let place = (client.db, Blob::from(key));
        if client.watched.insert(place.clone()) {
            cache.keyspace.watch(place.0, key);
            self.waiting.watched.entry(place).or_default().insert(client.id);
        }
    }

    pub(crate) fn unwatch(&mut self, cache: &mut Cache, client: &mut Client) {
        for (db, key) in std::mem::take(&mut client.watched) {
            cache.keyspace.forget(db, &key);
            let place = (db, key);
            if let Some(ids) = self.waiting.watched.get_mut(&place) {
                ids.remove(&client.id);
                if ids.is_empty() {
                    self.waiting.watched.remove(&place);
                }
            }
        }
        client.dirty &= zoo::on(Bug::WatchStaysDirty);
        client.watch_expires = None;
    }

    /// Notifies the watchers of each changed key, and returns the changed keys. The client `running` is not in
    /// the list of clients, because it is running a command.
    pub(crate) fn note_touched(&mut self, cache: &mut Cache, mut running: Option<&mut Client>) -> Touched {
        let touched = std::mem::take(&mut cache.keyspace.touched);
        for place in &touched {
            for id in self.waiting.watched.get(place).into_iter().flatten() {
                match &mut running {
                    Some(client) if client.id == *id => client.dirty = true,
                    _ => {
                        if let Some(client) = self.clients.get_mut(id) {
                            client.dirty = true;
                        }
                    }
                }
            }
        }
        touched
    }

    /// After a command of the client `running`: retries the blocked commands whose keys have changed, oldest
    /// first. These commands may change further keys.
    pub(super) fn wake(&mut self, cache: &mut Cache, mut running: Option<&mut Client>, now: u64) {
        while !cache.keyspace.touched.is_empty() && !self.scripts.is_waiting() {
            for place in self.note_touched(cache, running.as_deref_mut()) {
                let first = (place.clone(), Need::Value(""));
                let waiting = self.waiting.blocked.range(first..).map(|(wanted, _)| wanted);
                let wanted: Vec<_> = waiting.take_while(|(key, _)| *key == place).cloned().collect();
                wanted.into_iter().for_each(|wanted| self.serve(cache, now, wanted));
            }
        }
    }

    /// Retries, in order, the commands that wait for the same key with the same `Need`. If one command stays
    /// blocked, the later commands would stay blocked too.
    fn serve(&mut self, cache: &mut Cache, now: u64, wanted: (Key, Need)) {
        let ((db, key), need) = &wanted;
        let may_be_met = |cache: &Cache| match need {
            Need::Value(kind) => {
                cache.keyspace().db(*db).get(key).is_some_and(|entry| entry.value.kind() == *kind)
            }
            Need::Group(_) | Need::Followers(_) => true,
        };
        // Readers of a stream remove nothing, and each may wait for a different entry. So all readers are tried.
        let all_read = *need == Need::Value("stream");
        let mut last = 0;
        while may_be_met(cache) && !zoo::on(Bug::BlockedNotWoken) {
            let waiting = self.waiting.blocked.get(&wanted);
            let next = waiting.and_then(|all| all.range((last + 1, 0)..).next().copied());
            let Some((turn, id)) = next else { return };
            last = turn;
            if !self.try_again(cache, now, id, key) && !all_read {
                return;
            }
        }
    }

    /// Retries a blocked command. Returns false if the client stays blocked.
    fn try_again(&mut self, cache: &mut Cache, now: u64, id: u64, key: &Blob) -> bool {
        let Some(mut client) = self.clients.remove(&id) else { return true };
        if let Some(mut blocked) = self.unblock(cache, &mut client) {
            blocked.command.taken = 0;
            let args = blocked.command.take_next().expect("it was one command");
            let role = client.role();
            client.woken_by = Some(key.clone());
            self.run_command(cache, &mut client, role, now, args);
            client.woken_by = None;
            if client.blocked.is_some() {
                self.block(cache, &mut client, Some((blocked.turn, blocked.until)));
            }
        }
        let is_served = client.blocked.is_none();
        self.put_back(cache, client);
        is_served
    }

    /// True if a client is blocked in `WAIT`.
    pub fn waits_for_followers(&self) -> bool {
        !self.waiting.for_followers.is_empty()
    }

    /// Number of followers that have all writes of this client on disk.
    pub(crate) fn followers_with(&self, cache: &Cache, client: &Client) -> i64 {
        client.written_in(cache).map_or(0, |entry| {
            let count = self.followers.iter().flatten().filter(|stored| **stored >= entry).count() as i64;
            if count == 1 && zoo::on(Bug::WaitCountsTwo) { 2 } else { count }
        })
    }

    /// Answers the blocked clients that have timed out, or whose writes have reached enough followers.
    pub(super) fn time_out(&mut self, cache: &mut Cache) {
        let is_met = |(id, wanted): &(&u64, &i64)| self.followers_with(cache, &self.clients[id]) >= **wanted;
        for id in self.waiting.for_followers.iter().filter(is_met).map(|(id, _)| *id).collect::<Vec<_>>() {
            self.unblock_one(cache, id, None);
        }
        if zoo::on(Bug::TimeOutTooLate) && self.waiting.until.len() > 1 {
            return;
        }
        let now = if zoo::on(Bug::TimeOutTooEarly) { Mono::MAX } else { self.at.mono };
        while let Some((_, id)) = self.waiting.until.first().copied().filter(|(until, _)| *until <= now) {
            self.unblock_one(cache, id, None);
        }
    }

    /// Number of clients that wait for a key with a time-out.
    pub(crate) fn with_time_out(&self) -> usize {
        self.waiting.until.len()
    }

    /// Unblocks a client as if it had timed out, or with an error. Returns false if the client is not blocked.
    pub(crate) fn unblock_one(&mut self, cache: &mut Cache, id: u64, error: Option<&str>) -> bool {
        if self.clients.get(&id).is_none_or(|client| client.blocked.is_none()) {
            return false;
        }
        let mut client = self.clients.remove(&id).expect("it was found a moment ago");
        let mut blocked = self.unblock(cache, &mut client).expect("it waits");
        self.record(|| JournalEntry::Unblocked { client: id });
        match error {
            Some(text) => {
                self.count_error("UNBLOCKED");
                client.out.error(text.as_bytes());
            }
            None if matches!(blocked.need, Need::Followers(_)) => {
                let followers = self.followers_with(cache, &client);
                client.out.int(followers);
            }
            None => blocked.nil.write(&mut client.out),
        }
        blocked.command.taken = 0;
        if let Some(row) = blocked.command.take_next().and_then(table::named) {
            self.measures.gave_up(row, error.is_some());
        }
        self.put_back(cache, client);
        true
    }

    /// The next time at which a blocked client times out, or a sleep ends.
    pub fn next_time_out(&self) -> Option<Mono> {
        self.asleep.or_else(|| self.waiting.until.first().map(|(until, _)| *until))
    }
}

impl Cx<'_> {
    /// Begins to watch a key. If the key has expired, removes it first.
    pub(crate) fn watch(&mut self, key: &[u8]) {
        if let Some(at) = self.entry(key).map(|entry| entry.expires).filter(|at| *at != 0) {
            self.client.watch_expires = Some(self.client.watch_expires.map_or(at, |other| other.min(at)));
        }
        // That removal concerns only those who have watched the key before.
        self.server.wake(self.cache, Some(self.client), self.now);
        self.server.watch(self.cache, self.client, key);
    }
}
