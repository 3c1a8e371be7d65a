//! The sweep's own connection to the cache. It takes writes back for a failover or a reset.

use plait_control::cluster::Cluster;
use plait_control::context::Context;
use plait_control::fail::{Fail, Res};
use plait_control::service::open_cache;
use plait_library::resp::{Answer, AsyncConnection, encode};
use std::io;
use std::time::Duration;

const ANSWER_MAX: Duration = Duration::from_secs(30);

pub(crate) struct Cache<'a> {
    ctx: &'a Context,
    /// With the database that it has selected.
    connection: Option<(AsyncConnection, u32)>,
}

pub(super) fn items(answer: Answer) -> Vec<Answer> {
    if let Answer::List(items) = answer { items } else { vec![answer] }
}

pub(super) fn bytes(answer: Answer) -> Vec<u8> {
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
    pub(super) async fn ask(&mut self, database: u32, words: &[impl AsRef<[u8]>]) -> Res<Answer> {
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

    /// Each database that has keys, with their number.
    pub(super) async fn databases(&mut self) -> Res<Vec<(u32, u64)>> {
        let database = |line: &str| {
            let mut numbers = line.split(|c: char| !c.is_ascii_digit()).flat_map(str::parse::<u32>);
            Some((numbers.next()?, numbers.next()?.into()))
        };
        Ok(string(self.ask(0, &["INFO", "keyspace"]).await?).lines().filter_map(database).collect())
    }

    /// Gives a key an expiry time and a dumped value, or removes it.
    pub(super) async fn put(
        &mut self,
        (database, key): &(u32, Vec<u8>),
        value: Option<(i64, &[u8])>,
    ) -> Res<()> {
        let Some((expires, dump)) = value else {
            return self.ask(*database, &[&b"DEL"[..], key]).await.map(drop);
        };
        let expires = expires.to_string();
        self.ask(*database, &[&b"RESTORE"[..], key, expires.as_bytes(), dump, b"REPLACE", b"ABSTTL"])
            .await
            .map(drop)
    }
}
