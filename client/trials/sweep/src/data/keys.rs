//! The sweep's own connection to the cache. It measures keys, and takes writes back for a failover.

use super::{State, amount, is_time};
use crate::effect::{Amount, Aspect, ONE};
use plait_control::aim::orders_in;
use plait_control::cluster::Cluster;
use plait_control::context::Context;
use plait_control::fail::{Fail, Res};
use plait_control::service::open_cache;
use plait_control::text;
use plait_library::resp::{Answer, AsyncConnection, encode};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::time::Duration;

const ANSWER_MAX: Duration = Duration::from_secs(30);
/// A key that expires sooner than this is no part of an effect.
const LASTING_MS: i64 = 60_000;
/// Of a larger key, only the size is read.
const ELEMENTS_MAX: i64 = 20_000;
/// A failover is made from a copy of the whole cache, which may have so many keys in each database.
const COPIED_KEYS_MAX: u64 = 20_000;
const COPY: &str = "local all = {} \
    for at, key in ipairs(redis.call('KEYS', '*')) do all[at] = {key, redis.call('PEXPIRETIME', key), redis.call('DUMP', key)} end \
    return all";

/// Each key by its database and its name, with the time at which it expires, and its value.
pub(crate) type Copy = BTreeMap<(u32, Vec<u8>), (i64, Vec<u8>)>;

pub(crate) struct Cache<'a> {
    ctx: &'a Context,
    /// With the database that it has selected.
    connection: Option<(AsyncConnection, u32)>,
}

fn items(answer: Answer) -> Vec<Answer> {
    if let Answer::List(items) = answer { items } else { vec![answer] }
}

fn bytes(answer: Answer) -> Vec<u8> {
    match answer {
        Answer::Bytes(bytes) => bytes,
        Answer::Text(text) => text.into_bytes(),
        Answer::List(items) => items.into_iter().map(bytes).collect::<Vec<_>>().join(&b' '),
        _ => Vec::new(),
    }
}

fn string(answer: Answer) -> String {
    String::from_utf8_lossy(&bytes(answer)).into_owned()
}

impl<'a> Cache<'a> {
    pub fn new(ctx: &'a Context) -> Cache<'a> {
        Cache { ctx, connection: None }
    }

    async fn attempt(&mut self, database: u32, command: &[u8]) -> io::Result<Answer> {
        let (mut connection, selected) = match self.connection.take() {
            Some(open) => open,
            None => {
                let listeners = Cluster::load(&self.ctx.place).map_err(io::Error::other)?.block().listeners();
                let (.., port) =
                    listeners.into_iter().find(|(door, ..)| door.name == "cache").expect("each node has it");
                (open_cache(&self.ctx.place, port).await?, 0)
            }
        };
        if selected != database {
            connection.ask(&["SELECT", &database.to_string()]).await?;
        }

        match tokio::time::timeout(ANSWER_MAX, connection.ask_encoded(command)).await?? {
            Answer::Error(error) => Err(io::Error::other(error)),
            answer => {
                self.connection = Some((connection, database));
                Ok(answer)
            }
        }
    }

    /// Each command of a sweep may be sent twice.
    async fn ask(&mut self, database: u32, words: &[impl AsRef<[u8]>]) -> Res<Answer> {
        if let Ok(answer) = self.attempt(database, &encode(words)).await {
            return Ok(answer);
        }
        let answer = self.attempt(database, &encode(words)).await;
        answer.map_err(|e| {
            Fail::state("the sweep can't read the cache", e.to_string()).next(self.ctx.command("status"))
        })
    }

    /// The answer to a command in database 0, or 0 if that is no integer. Spaces separate its words.
    pub async fn integer(&mut self, command: &str) -> Res<i64> {
        Ok(self.ask(0, &Vec::from_iter(command.split_whitespace())).await?.number().unwrap_or(0))
    }

    pub(super) async fn state(&mut self, database: u32, key: &str, mark: &str) -> Res<State> {
        let (mut state, kind) = (State::default(), string(self.ask(database, &["TYPE", key]).await?));
        // Each type has a command for its size, one for its elements, and so many answers for each element.
        let (size, all, width): (_, &[&str], _) = match &*kind {
            "string" => ("EXISTS", &["GET", key], 1),
            "list" => ("LLEN", &["LRANGE", key, "0", "-1"], 1),
            "set" => ("SCARD", &["SMEMBERS", key], 1),
            "stream" => ("XLEN", &["XRANGE", key, "-", "+"], 1),
            "zset" => ("ZCARD", &["ZRANGE", key, "0", "-1", "WITHSCORES"], 2),
            "hash" => ("HLEN", &["HGETALL", key], 2),
            _ => return Ok(state),
        };
        let lives_ms = self.ask(database, &["PTTL", key]).await?.number().unwrap_or(-1);
        state.expires = lives_ms >= 0;
        if (0..LASTING_MS).contains(&lives_ms) {
            return Ok(state);
        }

        let size = self.ask(database, &[size, key]).await?.number().unwrap_or(0);
        let texts = if size <= ELEMENTS_MAX { items(self.ask(database, all).await?) } else { Vec::new() };
        let texts: Vec<String> = texts.into_iter().map(string).collect();
        // A value that expires is a cached copy or a session. Only its numbers count.
        let is_kept = lives_ms < 0 || !["string", "hash"].contains(&&*kind);
        let is_counter = kind == "string" && texts.iter().any(|text| amount(text).is_some());
        if is_kept && !is_counter {
            state.amounts.insert(Aspect::Rows, Amount::from(size) * ONE);
        }

        for element in texts.chunks(width) {
            let quantity =
                amount(&element[element.len() - 1]).filter(|it| (width == 2 || is_counter) && !is_time(*it));
            if let Some(quantity) = quantity {
                *state.amounts.entry(Aspect::Sum(String::new())).or_default() += quantity;
                state.cells.extend((width == 2).then(|| ((String::new(), element[0].clone()), quantity)));
            }

            let texts = element.iter().map(String::as_str).chain([key]).filter(|_| is_kept);
            let named: BTreeSet<u64> = texts.flat_map(|text| orders_in(text.as_bytes(), mark)).collect();
            for order in named {
                // The fields of one hash are no copies of each other.
                let copies = state.orders.entry(order).or_default();
                *copies = if kind == "hash" && key.contains(mark) { 1 } else { *copies + 1 };
            }
        }
        Ok(state)
    }

    pub async fn copy(&mut self) -> Res<Copy> {
        let mut copy = Copy::new();
        for line in string(self.ask(0, &["INFO", "keyspace"]).await?).lines() {
            let numbers = line.split(|c: char| !c.is_ascii_digit()).filter_map(|it| it.parse().ok());
            let [database, keys, ..] = numbers.collect::<Vec<u32>>()[..] else { continue };
            if u64::from(keys) > COPIED_KEYS_MAX {
                let why = format!(
                    "it copies the cache, and takes {} keys in each database",
                    text::count(COPIED_KEYS_MAX)
                );
                return Err(Fail::usage("the cache is too large for --lost-writes", why)
                    .next("sweep a cluster with fewer keys"));
            }

            for key in items(self.ask(database, &["EVAL", COPY, "0"]).await?) {
                let Ok([name, expires, value]) = <[Answer; 3]>::try_from(items(key)) else { continue };
                copy.insert((database, bytes(name)), (expires.number().unwrap_or(0).max(0), bytes(value)));
            }
        }
        Ok(copy)
    }

    /// Takes back all writes since the copy was made.
    pub async fn restore(&mut self, copy: &Copy) -> Res<()> {
        let now = self.copy().await?;
        for (database, key) in now.keys().filter(|key| !copy.contains_key(key)) {
            self.ask(*database, &[&b"DEL"[..], key]).await?;
        }
        for ((database, key), (expires, value)) in copy.iter().filter(|(key, old)| now.get(key) != Some(old))
        {
            self.ask(
                *database,
                &[&b"RESTORE"[..], key, expires.to_string().as_bytes(), value, b"REPLACE", b"ABSTTL"],
            )
            .await?;
        }
        Ok(())
    }
}
