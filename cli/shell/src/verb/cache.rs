//! `plait cache` runs commands of the cache, at the primary or on one node's copy.
//!
//! On a terminal it starts `redis-cli`, if that is installed.

use crate::cli::Ctx;
use plait_control::cluster::{Cluster, Login};
use plait_control::fail::{Code, Fail, Res};
use plait_control::ops::refusal;
use plait_control::ports::local;
use plait_control::service::Services;
use plait_control::slot::Slot;
use plait_control::text::quoted;
use plait_library::resp::{self, Answer, Connection};
use plait_proto::doors;
use plait_words::command::{CacheArgs, CacheRequest};
use serde_json::json;
use std::io::{BufRead, IsTerminal, Write};
use std::os::unix::process::CommandExt;
use std::time::Duration;

const ANSWER_MAX: Duration = Duration::from_secs(60);

/// Asks the cache, and names the fault behind a node that does not serve.
pub async fn run(ctx: &Ctx, node: Option<Slot>, args: &CacheArgs) -> Res<()> {
    if args.resets_login() {
        Services::at(&ctx.place)?.cache.reset_login(&ctx.control()).await?;
        ctx.say.result("cache", json!({ "answer": "OK" }), || {
            "The user `default` has all rights and the configured password.".to_owned()
        });
        return Ok(());
    }
    let request = args.request()?;
    let outcome = ask(ctx, node, &request);
    if let Some(slot) = node.filter(|_| !request.via) {
        let command: Vec<String> = request.command.iter().map(|word| quoted(word)).collect();
        let database = request.database.map_or_else(String::new, |number| format!("-n {number} "));
        let at_primary = ctx.command(&format!("cache --via {slot} {database}{}", command.join(" ")));

        if let Err(fail) = &outcome
            && fail.why.starts_with("READONLY")
        {
            return Err(fail
                .clone()
                .next(format!("this asked {slot}'s own copy; ask the primary: {at_primary}")));
        }
    }

    let has_late_node =
        request.command.iter().any(|word| word.starts_with('n') && word.parse::<Slot>().is_ok());
    match (outcome, node) {
        (Err(fail), None) if fail.code == Code::Invalid && has_late_node => {
            Err(fail.next("a node comes before the command: plait cache n2 GET key"))
        }
        (Err(fail), Some(slot)) if fail.code == Code::WrongState || fail.why.starts_with("MASTERDOWN") => {
            Err(refusal::explain(&ctx.control(), slot, fail, |other| format!("cache {other}")).await)
        }
        (outcome, _) => outcome,
    }
}

fn ask(ctx: &Ctx, node: Option<Slot>, request: &CacheRequest) -> Res<()> {
    let (via, words) = (request.via, request.command);
    let database = request.database.map(|number| number.to_string());
    let database = database.as_deref();
    let block = Cluster::load(&ctx.place)?.block();
    let port = match node {
        Some(slot) if via => block.port(&doors::CACHE, slot),
        Some(slot) => block.port(&doors::REPLICA, slot),
        None => block.front(&doors::CACHE_FRONT),
    };
    let password = Login::of_cache(&ctx.place)?;
    if words.is_empty() && std::io::stdin().is_terminal() && !ctx.say.json {
        let mut client = std::process::Command::new("redis-cli");
        client
            .args(["-p", &port.to_string()])
            .args(database.iter().flat_map(|database| ["-n", database]))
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
    let login = password.iter().map(|password| ["AUTH", password]);
    let aside =
        std::env::var_os(plait_sweep::ASIDE_VARIABLE).map(|_| ["ECHO", plait_control::aim::cache::ASIDE]);
    for command in aside.into_iter().chain(login).chain(database.map(|database| ["SELECT", database])) {
        // A refused password is no failure yet: the cache may need none, or the input may log in.
        match cache.ask(&command).map_err(broken)? {
            Answer::Error(why) if why.starts_with("MASTERDOWN") => {
                let what = format!("the cache at port {port} has no primary, or is cut off from it");
                return Err(Fail::state(what, why).next(ctx.command("status")));
            }
            Answer::Error(why) if command[0] == "SELECT" => {
                return Err(Fail::new(
                    Code::Invalid,
                    format!("the cache refused: {}", command.join(" ")),
                    why,
                ));
            }
            _ => {}
        }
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
