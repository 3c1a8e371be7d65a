//! What both caches share: a client's login, and the write of the probe.

use crate::cluster::Login;
use crate::context::Context;
use crate::fail::Finding;
use crate::health::{Attempt, Probe};
use crate::home::Place;
use crate::ops::{budget, space};
use crate::ports::local;
use plait_library::resp::{Answer, AsyncConnection};
use plait_proto::doors;
use std::io;

/// The least memory that the advice adds to a full cache.
const ADDED_BYTES_MIN: u64 = 16 << 20;

/// Connects and logs in. A server that refuses the password refuses the next command too, and says why.
pub async fn open(place: &Place, port: u16) -> io::Result<AsyncConnection> {
    let mut connection = AsyncConnection::open(local(port)).await?;
    if let Some(password) = Login::of_cache(place).map_err(io::Error::other)? {
        connection.ask(&["AUTH", &password]).await?;
    }
    Ok(connection)
}

/// Reads, and then replaces a key that does not exist. That is admitted as any write is, and stores nothing.
pub(super) async fn probe(attempt: &Attempt<'_>, port: u16, used_bytes: u64) -> Probe {
    let key = format!("plait:probe:{}", attempt.states.cluster.id);
    let talk = async {
        let mut connection = open(&attempt.ctx.place, port).await?;
        match connection.ask(&["DBSIZE"]).await? {
            refusal @ Answer::Error(_) => Ok(refusal),
            _ => connection.ask(&["SET", &key, "1", "XX"]).await,
        }
    };

    let refusal = match talk.await {
        Ok(Answer::Error(refusal)) => refusal,
        Ok(_) => return Probe::Confirmed,
        Err(error) => return Probe::Failed(io::Error::to_string(&error)),
    };
    let lasting = |found: String, next: String| {
        Probe::Refused(Finding { about: "cache", serious: true, found, next: Some(next) })
    };
    match refusal.split(' ').next().unwrap_or_default() {
        "OOM" if refusal.contains("The disk is full") => {
            space::full(attempt.ctx, &attempt.states.accounts).map_or(Probe::Failed(refusal), Probe::Barred)
        }
        "OOM" if refusal.contains("host.memory_bytes_max") => {
            let (ctx, accounts) = (attempt.ctx, &attempt.states.accounts);
            Probe::Barred(
                budget::exhausted(ctx, accounts).unwrap_or_else(|| budget::full_cache(ctx, accounts)),
            )
        }
        "NOAUTH" | "NOPERM" => lasting(
            format!("The cache refuses the configured login: {}.", refusal.trim_end_matches('.')),
            attempt.states.services.cache.login_remedy(attempt.ctx),
        ),
        "OOM" => Probe::Barred(full(attempt.ctx, used_bytes)),
        "NOREPLICAS" if attempt.states.is_whole() => lasting(
            "The cache refuses writes: it has fewer replicas than min-replicas-to-write.".to_owned(),
            format!("ask for fewer: {}", attempt.ctx.command("cache CONFIG SET min-replicas-to-write 1")),
        ),
        "MISCONF" => lasting(
            "The cache refuses writes, because it could not save its data.".to_owned(),
            format!(
                "make room on its disk, or let it go on without: {}",
                attempt.ctx.command("cache CONFIG SET stop-writes-on-bgsave-error no")
            ),
        ),
        _ => Probe::Failed(refusal),
    }
}

/// The port of a node's cache door, or of the front door (`None`).
pub(super) fn door(attempt: &Attempt<'_>, node: Option<crate::slot::Slot>) -> u16 {
    let block = attempt.states.cluster.block();
    node.map_or(block.front(&doors::CACHE_FRONT), |slot| block.port(&doors::CACHE, slot))
}

pub(super) fn full(ctx: &Context, used_bytes: u64) -> Finding {
    let mebibytes = (used_bytes + used_bytes.max(ADDED_BYTES_MIN)).div_ceil(1 << 20);
    let raise = ctx.command(&format!("cache CONFIG SET maxmemory {mebibytes}mb"));
    Finding {
        about: "cache",
        serious: true,
        found: "The cache has reached its memory bound, and refuses writes.".to_owned(),
        next: Some(format!("delete keys, or raise the bound: {raise}")),
    }
}
