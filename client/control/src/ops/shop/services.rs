//! Writes numbers to the database, the cache or the files, and reads them back.
//!
//! The database and the cache are reached through their front doors. The files are written on each node in turn.

use crate::cluster::{Cluster, Login};
use crate::context::Context;
use crate::fail::{Fail, Res};
use crate::mysql::{self, Failure};
use crate::ops::{files, sessions};
use crate::ports::{Block, local};
use crate::slot::Slot;
use crate::supervise::talk;
use plait_library::Outcome;
use plait_library::resp::{Answer, AsyncConnection};
use plait_proto::doors;
use plait_proto::files::v1 as wire;
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::time::{Instant, timeout};

const TABLE: &str = "plait_shop";
/// A set in database 0, which is `quorum` unless the cache is classic.
const KEY: &str = "plait:shop";
const DIRECTORY: &str = "var/plait-shop";
/// Longest wait for a connection or a write, and for emptying or reading everything.
const WRITE_MAX: Duration = Duration::from_secs(5);
const ALL_MAX: Duration = Duration::from_secs(120);
/// A node that has not confirmed a file is not asked again for this long.
const AVOID: Duration = Duration::from_secs(2);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Service {
    Sql,
    Cache,
    Files,
}

impl Service {
    pub const ALL: [Service; 3] = [Service::Sql, Service::Cache, Service::Files];

    pub fn name(self) -> &'static str {
        match self {
            Service::Sql => "database",
            Service::Cache => "cache",
            Service::Files => "file store",
        }
    }
}

pub struct Writer {
    pub service: Service,
    ctx: Context,
    block: Block,
    login: Login,
    sql: Option<mysql::Connection>,
    cache: Option<AsyncConnection>,
    /// For each node, the time until which it gets no files.
    avoided: [Instant; 3],
}

fn why(fail: Fail) -> String {
    format!("{}: {}", fail.what, fail.why)
}

fn invoice(number: u64) -> String {
    format!("invoice {number}\n")
}

/// Connects to a port of the cache, and logs in.
pub async fn open_cache(ctx: &Context, address: SocketAddr) -> Result<AsyncConnection, String> {
    let mut cache = AsyncConnection::open(address).await.map_err(|e| e.to_string())?;
    let password = Login::of_cache(&ctx.place).map_err(why)?;
    let hello = password.as_deref().map_or(vec!["PING"], |password| vec!["AUTH", password]);
    match cache.ask(&hello).await.map_err(|e| e.to_string())? {
        Answer::Error(why) => Err(why),
        _ => Ok(cache),
    }
}

impl Writer {
    pub fn new(ctx: &Context, service: Service) -> Res<Writer> {
        let (block, login) = (Cluster::load(&ctx.place)?.block(), Login::told(&ctx.place)?);
        Ok(Writer {
            service,
            ctx: ctx.clone(),
            block,
            login,
            sql: None,
            cache: None,
            avoided: [Instant::now(); 3],
        })
    }

    async fn open_sql(&self) -> Result<mysql::Connection, String> {
        mysql::Connection::open(local(self.block.door()), &self.login).await
    }

    async fn open_cache(&self) -> Result<AsyncConnection, String> {
        open_cache(&self.ctx, local(self.block.front(&doors::CACHE_FRONT))).await
    }

    async fn ask_cache(&self, words: &[&str]) -> Result<Answer, String> {
        match self.open_cache().await?.ask(words).await.map_err(|e| e.to_string())? {
            Answer::Error(why) => Err(why),
            answer => Ok(answer),
        }
    }

    /// Removes the writes of an earlier run.
    pub async fn empty(&mut self) -> Result<(), String> {
        let emptied = async {
            match self.service {
                Service::Sql => {
                    let mut sql = self.open_sql().await?;
                    sql.execute(&format!("DROP TABLE IF EXISTS {TABLE}")).await.map_err(Failure::why)?;
                    let create =
                        format!("CREATE TABLE {TABLE} (id BIGINT PRIMARY KEY, item VARCHAR(20) NOT NULL)");
                    sql.execute(&create).await.map_err(Failure::why)
                }
                Service::Cache => self.ask_cache(&["UNLINK", KEY]).await.map(drop),
                Service::Files => {
                    let mut client = files::connect(&self.ctx, None).await.map_err(why)?;
                    // If this fails for another reason than a missing directory, the next request fails too.
                    let _ =
                        client.remove(wire::RemoveRequest { path: DIRECTORY.into(), recursive: true }).await;
                    let make = wire::MakeDirectoryRequest { path: DIRECTORY.into(), parents: false };
                    client.make_directory(make).await.map(drop).map_err(|status| status.message().to_owned())
                }
            }
        };
        timeout(ALL_MAX, emptied).await.unwrap_or_else(|_| Err("no answer in time".into()))
    }

    pub async fn write(&mut self, number: u64) -> Outcome {
        match self.service {
            Service::Sql => {
                if self.sql.is_none() {
                    self.sql = timeout(WRITE_MAX, self.open_sql()).await.ok().and_then(Result::ok);
                }
                let Some(mut sql) = self.sql.take() else { return Outcome::No };
                let insert = format!("INSERT INTO {TABLE} VALUES ({number}, 'a book')");
                match timeout(WRITE_MAX, sql.execute(&insert)).await {
                    Ok(Ok(())) => self.sql = Some(sql),
                    Ok(Err(Failure::Refused(_))) => return Outcome::No,
                    _ => return Outcome::Unknown,
                }
            }
            Service::Cache => {
                if self.cache.is_none() {
                    self.cache = timeout(WRITE_MAX, self.open_cache()).await.ok().and_then(Result::ok);
                }
                let Some(mut cache) = self.cache.take() else { return Outcome::No };
                match timeout(WRITE_MAX, cache.ask(&["SADD", KEY, &number.to_string()])).await {
                    Ok(Ok(Answer::Error(_))) => return Outcome::No,
                    Ok(Ok(_)) => self.cache = Some(cache),
                    _ => return Outcome::Unknown,
                }
            }
            Service::Files => return self.write_file(number).await,
        }
        Outcome::Yes
    }

    async fn write_file(&mut self, number: u64) -> Outcome {
        let in_turn = (0..3).map(|step| Slot::ALL[(number as usize + step) % 3]);
        let slot =
            in_turn.min_by_key(|slot| self.avoided[slot.at()] > Instant::now()).expect("there are three");
        // A frozen node accepts the connection and never answers.
        let is_frozen = talk::view(&self.ctx.place)
            .await
            .is_ok_and(|view| view.node(slot).state == talk::NodeState::Paused);
        let client =
            if is_frozen { None } else { timeout(WRITE_MAX, files::client(&self.ctx, slot)).await.ok() };
        let outcome = match client {
            Some(Ok(mut client)) => {
                let (path, bytes) = (format!("{DIRECTORY}/{number}"), invoice(number).into());
                let request =
                    wire::WriteRequest { path, bytes, marks_last: true, last: true, ..Default::default() };
                // A write has several steps, so an error does not show that none of them was done.
                let written = timeout(WRITE_MAX, client.write(tokio_stream::once(request))).await;
                if matches!(written, Ok(Ok(_))) { Outcome::Yes } else { Outcome::Unknown }
            }
            _ => Outcome::No,
        };
        if outcome != Outcome::Yes {
            self.avoided[slot.at()] = Instant::now() + AVOID;
        }
        outcome
    }

    /// The numbers that the service holds. A file counts only if its content is right.
    pub async fn numbers(&mut self) -> Result<BTreeSet<u64>, String> {
        let read = async {
            match self.service {
                Service::Sql => {
                    let main = talk::view(&self.ctx.place)
                        .await
                        .map_err(why)?
                        .front()
                        .main
                        .ok_or("no node serves")?;
                    let mut session = sessions::open(&self.ctx.place, main).await.map_err(why)?;
                    let done =
                        session.sql(&format!("SELECT id FROM {TABLE}")).await.map_err(|e| e.to_string())?;
                    let rows = done.results.iter().flat_map(|result| &result.rows);
                    Ok(rows.filter_map(|row| u64::try_from(row.first()?.int()?).ok()).collect())
                }
                Service::Cache => match self.ask_cache(&["SMEMBERS", KEY]).await? {
                    Answer::List(all) => {
                        Ok(all.iter().filter_map(|one| u64::try_from(one.number()?).ok()).collect())
                    }
                    other => Err(format!("SMEMBERS was answered with {other}")),
                },
                Service::Files => {
                    let client = &mut files::connect(&self.ctx, None).await.map_err(why)?;
                    let mut numbers = BTreeSet::new();
                    for number in files::list(client, DIRECTORY)
                        .await
                        .map_err(why)?
                        .iter()
                        .filter_map(|e| e.name.parse().ok())
                    {
                        let content =
                            files::read_small(client, &format!("{DIRECTORY}/{number}")).await.map_err(why)?;
                        numbers.extend((content == invoice(number).as_bytes()).then_some(number));
                    }
                    Ok(numbers)
                }
            }
        };
        timeout(ALL_MAX, read).await.unwrap_or_else(|_| Err("no answer in time".into()))
    }
}
