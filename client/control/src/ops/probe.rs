//! Small experiments that measure one promise each. They report figures and give no verdict, because a weaker mode
//! breaks a promise on purpose.

use super::sessions;
use super::shop::open_cache;
use crate::cluster::Cluster;
use crate::context::Context;
use crate::fail::{Code, Fail, Res};
use crate::ports::local;
use crate::slot::Slot;
use crate::supervise::talk;
use plait_library::resp::{Answer, AsyncConnection};
use plait_library::{Error, Outcome, Session};
use plait_proto::doors;
use serde::Serialize;
use std::cell::Cell;
use std::time::Duration;
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::{Instant, sleep, timeout};

const TABLE: &str = "plait_probe";
const KEY: &str = "plait:probe";
/// Pause between two increments in the cache.
const PACE: Duration = Duration::from_millis(2);
const ANSWER_MAX: Duration = Duration::from_secs(15);
/// Longest wait until a write has reached a node that reads locally, or until the cache has a primary.
const ARRIVE_MAX: Duration = Duration::from_secs(30);

#[derive(Debug, Clone, Serialize)]
pub struct Reads {
    pub rounds: u32,
    /// Number of reads that did not show the write which was confirmed before them.
    pub stale: u32,
    /// Medians.
    pub write_ms: f64,
    pub read_ms: f64,
}

#[derive(Debug, Clone, Serialize)]
pub struct Cashiers {
    pub tries: u32,
    pub confirmed: u32,
    pub refused: u32,
    pub shown: u32,
    pub lost: u32,
}

#[derive(Debug, Default, Clone, Serialize)]
pub struct Counted {
    pub database: u8,
    pub confirmed: u64,
    pub unknown: u64,
    pub shown: u64,
    /// Smallest number of confirmed increments that are missing.
    pub lost: u64,
}

fn failed(error: Error) -> Fail {
    let code = if error.outcome() == Outcome::Unknown { Code::Unknown } else { Code::WrongState };
    Fail::new(code, "the probe has stopped", error.to_string())
        .next("it needs nodes that serve: plait status")
}

async fn counter(session: &mut Session) -> Result<u32, Error> {
    let done = session.sql(&format!("SELECT n FROM {TABLE} WHERE id = 1")).await?;
    let cell = done.results.first().and_then(|result| result.rows.first()?.first()?.int());
    cell.and_then(|n| u32::try_from(n).ok())
        .ok_or_else(|| Error::Unreachable { why: "the counter is missing".into() })
}

/// Opens a session on each of two nodes, and makes a counter at 0 that both can see.
async fn two_sessions(ctx: &Context, nodes: [Slot; 2]) -> Res<[Session; 2]> {
    talk::view(&ctx.place).await?;
    let mut all = [sessions::open(&ctx.place, nodes[0]).await?, sessions::open(&ctx.place, nodes[1]).await?];
    let make = format!(
        "DROP TABLE IF EXISTS {TABLE}; CREATE TABLE {TABLE} (id INT PRIMARY KEY, n INT NOT NULL); INSERT INTO {TABLE} VALUES (1, 0)"
    );
    all[0].statements(&make).await.map_err(failed)?;
    settle(ctx).await?;
    Ok(all)
}

/// Waits until all nodes have applied the same writes, because a node that reads locally may be behind.
async fn settle(ctx: &Context) -> Res<()> {
    let mut quiet = ctx.silent();
    quiet.timeout = Some(ctx.patience(ARRIVE_MAX));
    super::wait::wait(&quiet, super::wait::What::Equal, None).await.map(drop)
}

fn median_ms(mut times: Vec<Duration>) -> f64 {
    times.sort();
    times.get(times.len() / 2).map_or(0.0, |time| (time.as_secs_f64() * 1e4).round() / 10.0)
}

/// Writes on one node, and reads on another as soon as the write is confirmed.
pub async fn reads(ctx: &Context, writer: Slot, reader: Slot, rounds: u32) -> Res<Reads> {
    crate::cluster::need_three(&ctx.place, "a probe compares what several nodes say")?;
    let [mut writing, mut reading] = two_sessions(ctx, [writer, reader]).await?;
    let (mut stale, mut writes, mut reads) = (0, Vec::new(), Vec::new());
    for round in 1..=rounds {
        let began = Instant::now();
        writing.sql(&format!("UPDATE {TABLE} SET n = {round} WHERE id = 1")).await.map_err(failed)?;
        let written = Instant::now();
        stale += u32::from(counter(&mut reading).await.map_err(failed)? < round);
        writes.push(written - began);
        reads.push(written.elapsed());
    }
    Ok(Reads { rounds, stale, write_ms: median_ms(writes), read_ms: median_ms(reads) })
}

/// Reads the counter, awaits `think`, and writes the counter plus one. Returns 1 if that was confirmed, and 0 if it
/// was refused for a conflict.
async fn sell(session: &mut Session, think: impl Future<Output = Res<()>>) -> Res<u32> {
    session.sql("BEGIN").await.map_err(failed)?;
    let next = counter(session).await.map_err(failed)? + 1;
    think.await?;
    let write = async {
        session.sql(&format!("UPDATE {TABLE} SET n = {next} WHERE id = 1")).await?;
        session.sql("COMMIT").await
    };
    match write.await {
        Ok(_) => Ok(1),
        Err(Error::Refused { code: 1213, .. }) => session.sql("ROLLBACK").await.map(|_| 0).map_err(failed),
        Err(error) => Err(failed(error)),
    }
}

/// Two clients on two nodes read a counter, add one, and write it back, each `tries` times.
pub async fn cashiers(ctx: &Context, nodes: [Slot; 2], tries: u32) -> Res<Cashiers> {
    crate::cluster::need_three(&ctx.place, "a probe compares what several nodes say")?;
    let [mut one, mut other] = two_sessions(ctx, nodes).await?;
    let (mut inner, mut outer) = (0, 0);
    if tries > 0 {
        // In the first try, one cashier thinks until the other's sale has arrived. So the race happens on any machine.
        let overtake = async {
            inner = sell(&mut other, async { Ok(()) }).await?;
            settle(ctx).await
        };
        outer = sell(&mut one, overtake).await?;
    }
    let work = async |session: &mut Session, pauses_ms: [u64; 3], mut confirmed: u32| -> Res<u32> {
        for pause in pauses_ms.into_iter().cycle().take(tries as usize).skip(1) {
            let think = async {
                sleep(Duration::from_millis(pause)).await;
                Ok(())
            };
            confirmed += sell(session, think).await?;
        }
        Ok(confirmed)
    };
    let (first, second) =
        tokio::try_join!(work(&mut one, [0, 1, 12], outer), work(&mut other, [8, 0, 0], inner))?;
    settle(ctx).await?;
    let (confirmed, shown) = (first + second, counter(&mut one).await.map_err(failed)?);
    Ok(Cashiers {
        tries: 2 * tries,
        confirmed,
        refused: 2 * tries - confirmed,
        shown,
        lost: confirmed.saturating_sub(shown),
    })
}

async fn open_database(ctx: &Context, database: u8) -> Res<AsyncConnection> {
    let address = local(Cluster::load(&ctx.place)?.block().front(&doors::CACHE_FRONT));
    let deadline = Instant::now() + ARRIVE_MAX;
    loop {
        let opened = async {
            let mut cache = open_cache(ctx, address).await?;
            match cache.ask(&["SELECT", &database.to_string()]).await.map_err(|e| e.to_string())? {
                Answer::Error(why) => Err(why),
                _ => Ok(cache),
            }
        };
        match timeout(ANSWER_MAX, opened).await.unwrap_or_else(|_| Err("no answer in time".into())) {
            Ok(cache) => return Ok(cache),
            Err(_) if Instant::now() < deadline => sleep(10 * PACE).await,
            Err(why) => return Err(Fail::state("the cache does not serve", why).next(ctx.command("status"))),
        }
    }
}

/// Increments a counter in the cache's database 0 and one in database 1, for `time` or until Ctrl-C.
pub async fn cache(ctx: &Context, time: Duration) -> Res<[Counted; 2]> {
    crate::cluster::need_three(&ctx.place, "a probe compares what several nodes say")?;
    let mut interrupt = signal(SignalKind::interrupt())
        .map_err(|e| Fail::unfit("can't listen for signals", e.to_string()))?;
    talk::view(&ctx.place).await?;
    let over = Cell::new(false);
    let reset = async |database: u8| -> Res<AsyncConnection> {
        let mut cache = open_database(ctx, database).await?;
        cache
            .ask(&["SET", KEY, "0"])
            .await
            .map_err(|e| Fail::state("the counter can't be made", e.to_string()))?;
        Ok(cache)
    };
    // Both counters exist before either counts, so a fault that follows the first increment finds both at work.
    let (zero, one) = (reset(0).await?, reset(1).await?);
    let count = async |database: u8, mut cache: AsyncConnection| {
        let mut counted = Counted { database, ..Counted::default() };
        loop {
            let is_last = over.get();
            match timeout(ANSWER_MAX, cache.ask(&[if is_last { "GET" } else { "INCR" }, KEY])).await {
                Ok(Ok(Answer::Error(_))) => cache = open_database(ctx, database).await?,
                Ok(Ok(answer)) if is_last => {
                    let shown = answer.number().unwrap_or_default().unsigned_abs();
                    return Ok(Counted { shown, lost: counted.confirmed.saturating_sub(shown), ..counted });
                }
                Ok(Ok(_)) => counted.confirmed += 1,
                _ => {
                    counted.unknown += u64::from(!is_last);
                    cache = open_database(ctx, database).await?;
                }
            }
            sleep(PACE).await;
        }
    };
    let clock = async {
        let step = ctx.step("count", "counting in the cache's databases 0 and 1");
        let _ = timeout(time, interrupt.recv()).await;
        over.set(true);
        step.done("");
        Ok(())
    };
    let (zero, one, ()) = tokio::try_join!(count(0, zero), count(1, one), clock)?;
    Ok([zero, one])
}
