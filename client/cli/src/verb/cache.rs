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
use serde_json::json;
use std::io::{BufRead, IsTerminal, Write};
use std::os::unix::process::CommandExt;
use std::time::Duration;

const ANSWER_MAX: Duration = Duration::from_secs(60);
const DATABASES: u8 = 16;

/// The words after `plait cache`.
#[derive(Debug, Default, PartialEq)]
struct Request<'a> {
    node: Option<Slot>,
    /// True if the command goes to the primary that this node knows, and not to its own copy.
    via: bool,
    database: Option<&'a str>,
    command: &'a [String],
}

/// Reads a node and a database, in any order, up to the command.
fn parse(mut words: &[String]) -> Res<Request<'_>> {
    let mut request = Request::default();
    while let Some((word, mut rest)) = words.split_first() {
        let option = ["--db=", "--db", "-n=", "-n"].iter().find_map(|name| word.strip_prefix(name));
        match (option, word.parse()) {
            (Some(mut number), _) => {
                if let Some((next, after)) = rest.split_first().filter(|_| number.is_empty()) {
                    (number, rest) = (next, after);
                }
                if !number.parse().is_ok_and(|number: u8| number < DATABASES) {
                    let why = format!("-n needs a number from 0 to {}", DATABASES - 1);
                    let fail = Fail::usage(format!("the cache has no database `{number}`"), why);
                    return Err(fail.next("for example: plait cache -n 1 GET key"));
                }
                request.database = Some(number);
            }
            (None, _) if word == "--via" => {
                let (node, after) = rest.split_first().map_or(("", rest), |(node, after)| (node, after));
                (request.node, request.via, rest) = (Some(node.parse()?), true, after);
            }
            (None, Ok(slot)) if request.node.is_none() => request.node = Some(slot),
            _ => break,
        }
        words = rest;
    }
    Ok(Request { command: words, ..request })
}

/// Like [`run`], but names the fault behind a node that does not serve.
pub async fn run_explained(ctx: &Ctx, words: &[String]) -> Res<()> {
    if words == ["--reset-login"] {
        Services::at(&ctx.place)?.cache.reset_login(&ctx.control()).await?;
        ctx.say.result("cache", json!({ "answer": "OK" }), || {
            "The user `default` has all rights and the configured password.".to_owned()
        });
        return Ok(());
    }
    let request = parse(words)?;
    let outcome = run(ctx, words);
    if let Some(slot) = request.node.filter(|_| !request.via) {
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
    match (outcome, request.node) {
        (Err(fail), None) if fail.code == Code::Invalid && has_late_node => {
            Err(fail.next("a node comes before the command: plait cache n2 GET key"))
        }
        (Err(fail), Some(slot)) if fail.code == Code::WrongState || fail.why.starts_with("MASTERDOWN") => {
            Err(refusal::explain(&ctx.control(), slot, fail, |other| format!("cache {other}")).await)
        }
        (outcome, _) => outcome,
    }
}

pub fn run(ctx: &Ctx, words: &[String]) -> Res<()> {
    let Request { node, via, database, command: words } = parse(words)?;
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

#[cfg(test)]
mod tests {
    use super::*;

    fn read(line: &str) -> Option<String> {
        let words: Vec<String> = line.split_whitespace().map(str::to_owned).collect();
        let Request { node, database, command, .. } = parse(&words).ok()?;
        Some(format!("{:?} {database:?} {}", node.map(|node| node.at() + 1), command.join(" ")))
    }

    #[test]
    fn a_database_and_a_node_come_before_the_command() {
        for line in ["-n 1 n2 GET -n", "n2 -n1 GET -n", "n2 --db 1 GET -n", "--db=1 n2 GET -n"] {
            assert_eq!(read(line).as_deref(), Some("Some(2) Some(\"1\") GET -n"), "{line}");
        }
        assert_eq!(read("GET n1").as_deref(), Some("None None GET n1"));
        for line in ["-n", "-n GET c", "-n 16 GET c", "-n -1 GET c"] {
            assert_eq!(read(line), None, "{line}");
        }
    }
}
