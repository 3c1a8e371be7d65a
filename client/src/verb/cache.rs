//! `plait cache` runs commands of the cache, at the primary or on one node's copy.
//!
//! On a terminal it starts `redis-cli`, if that is installed.

use crate::cli::Ctx;
use crate::cluster::{Cluster, Login};
use crate::fail::{Code, Fail, Res};
use crate::ports::local;
use crate::resp::{self, Answer, Connection};
use crate::slot::Slot;
use plait_proto::doors;
use serde_json::json;
use std::io::{BufRead, IsTerminal, Write};
use std::os::unix::process::CommandExt;
use std::time::Duration;

const ANSWER_MAX: Duration = Duration::from_secs(60);

pub fn run(ctx: &Ctx, words: &[String]) -> Res<()> {
    let block = Cluster::load(&ctx.place)?.block();
    let (node, words) = match words.split_first() {
        Some((first, rest)) if first.parse::<Slot>().is_ok() => (first.parse::<Slot>().ok(), rest),
        _ => (None, words),
    };
    let port = match node {
        Some(slot) => block.port(&doors::REPLICA, slot),
        None => block.front(&doors::CACHE_FRONT),
    };
    let password = Login::of_cache(&ctx.place)?;
    if words.is_empty() && std::io::stdin().is_terminal() && !ctx.say.json {
        let mut client = std::process::Command::new("redis-cli");
        client
            .args(["-p", &port.to_string()])
            .envs(password.iter().map(|password| ("REDISCLI_AUTH", password)));
        let error = client.exec();
        if error.kind() != std::io::ErrorKind::NotFound {
            return Err(Fail::unfit("can't run redis-cli", error.to_string()));
        }
    }
    let broken = |error: std::io::Error| {
        Fail::state(format!("the cache at port {port} does not answer"), error.to_string())
            .next(ctx.command("status"))
    };
    let mut cache = Connection::open(local(port), ctx.patience(ANSWER_MAX)).map_err(broken)?;
    if let Some(password) = &password {
        cache.ask(&["AUTH", password]).map_err(broken)?;
    }
    if !words.is_empty() {
        let answer = cache.ask(words).map_err(broken)?;
        if let Answer::Error(why) = &answer {
            return Err(Fail::new(
                Code::Invalid,
                format!("the cache refused: {}", words.join(" ")),
                why.clone(),
            ));
        }
        ctx.say.result("cache", json!({ "answer": resp::json(&answer) }), || format!("{answer}\n"));
        return Ok(());
    }
    let name = node.map_or_else(|| "cache".to_owned(), |slot| slot.to_string());
    let prompt = || {
        if std::io::stdin().is_terminal() {
            eprint!("{name}> ");
            let _ = std::io::stderr().flush();
        }
    };
    prompt();
    for line in std::io::stdin().lock().lines() {
        let line = line.map_err(|error| Fail::unfit("can't read standard input", error.to_string()))?;
        if !line.trim().is_empty() {
            // The cache reads quotes and escapes as `redis-cli` does.
            let answer =
                cache.send(format!("{line}\n").as_bytes()).and_then(|()| cache.read()).map_err(broken)?;
            ctx.say.result("cache", json!({ "answer": resp::json(&answer) }), || format!("{answer}\n"));
        }
        prompt();
    }
    Ok(())
}
