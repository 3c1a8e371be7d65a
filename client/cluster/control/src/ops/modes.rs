//! Makes a database of the cache `async` for an experiment.
//!
//! Invariant: a database with a user's keys keeps its mode, and any other gets its mode back.

use crate::cluster::Cluster;
use crate::context::Context;
use crate::fail::{Fail, Res};
use crate::real::Service;
use crate::service::resp;
use plait_library::resp::Answer;
use plait_proto::doors::CACHE_FRONT;
use std::time::Duration;

/// Longest wait for a primary that answers, and for one answer.
const PRIMARY_MAX: Duration = Duration::from_secs(30);
const ANSWER_MAX: Duration = Duration::from_secs(10);

/// Sends an idempotent command to a database, until the primary has answered it.
async fn ask(ctx: &Context, database: u8, words: &[&str]) -> Res<Answer> {
    let port = Cluster::load(&ctx.place)?.block().front(&CACHE_FRONT);
    let talk = async || {
        let mut connection = resp::open(&ctx.place, port).await?;
        connection.ask(&["SELECT", &database.to_string()]).await?;
        connection.ask(words).await
    };
    let attempt = async || {
        Ok(match tokio::time::timeout(ANSWER_MAX, talk()).await {
            Ok(Ok(Answer::Error(why))) => Err(why),
            Ok(answer) => answer.map_err(|error| error.to_string()),
            Err(_) => Err("the primary does not answer".to_owned()),
        })
    };

    let answer = ctx.until(ctx.patience(PRIMARY_MAX), attempt).await?;
    answer.map_err(|why| {
        Fail::state(format!("the cache has not run {}", words.join(" ")), why).next(ctx.command("status"))
    })
}

async fn is_async(ctx: &Context, database: u8) -> Res<bool> {
    let Answer::List(pair) = ask(ctx, 0, &["CONFIG", "GET", "repl-ack"]).await? else { return Ok(false) };
    let Some(Answer::Bytes(modes)) = pair.last() else { return Ok(false) };
    let own = format!("{database}:async");
    Ok(String::from_utf8_lossy(modes).split(' ').any(|word| word == "async" || word == own))
}

/// Runs `work` while the database is `async`, if it has no other key than `own_key`. The real Redis has no modes.
pub async fn with_async<T>(
    ctx: &Context,
    database: u8,
    own_key: &str,
    work: impl Future<Output = Res<T>>,
) -> Res<T> {
    if Cluster::load(&ctx.place)?.real().contains(&Service::Cache) || is_async(ctx, database).await? {
        return work.await;
    }

    let [asked, usual] = ["async", "quorum"].map(|mode| format!("{database}:{mode}"));
    let command = |mode: &str| ctx.command(&format!("cache CONFIG SET repl-ack {mode}"));
    if ask(ctx, database, &["DBSIZE"]).await? != ask(ctx, database, &["EXISTS", own_key]).await? {
        ctx.note(&format!(
            "database {database} has your keys, so it stays quorum; to risk them: {}",
            command(&asked)
        ));
        return work.await;
    }

    ctx.note(&format!("database {database} of the cache is async until this command ends"));
    let outcome = async {
        ask(ctx, 0, &["CONFIG", "SET", "repl-ack", &asked]).await?;
        work.await
    }
    .await;

    let restored = ask(&ctx.after_cancellation(), 0, &["CONFIG", "SET", "repl-ack", &usual]).await;
    match (outcome, restored) {
        (outcome, Ok(_)) => outcome,
        (Err(fail), Err(_)) | (_, Err(fail)) => Err(fail
            .next(format!("database {database} may still be async; make it durable: {}", command(&usual)))),
    }
}
