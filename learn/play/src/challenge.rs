//! The challenges of `challenges.toml`, and the lines of the nodes' source that they quote.

use crate::desk::Player;
use crate::journal;
use plait_words::fail::{Fail, Res};
use plait_world::world::World;
use plait_world::zoo::Bug;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::sync::LazyLock;

/// Some lines of a file, with the numbers of the first one and of the one that matters.
#[derive(Serialize)]
pub struct Quote {
    path: &'static str,
    first: usize,
    marked: usize,
    lines: &'static [&'static str],
}

const QUOTES: &[(&str, Quote)] = include!(concat!(env!("OUT_DIR"), "/quotes.rs"));

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Challenge {
    pub bug: String,
    title: String,
    task: String,
    hint: String,
    rule: String,
    quote: String,
    pub solution: Vec<String>,
}

#[derive(Deserialize)]
pub struct File {
    quote: String,
    pub challenge: Vec<Challenge>,
}

pub static FILE: LazyLock<File> =
    LazyLock::new(|| toml::from_str(include_str!("../challenges.toml")).expect("a test reads it"));

fn quote(name: &str) -> Option<&'static Quote> {
    QUOTES.iter().find(|(own, _)| *own == name).map(|(_, quote)| quote)
}

/// The line that decides a conflict.
pub fn certification() -> Option<&'static Quote> {
    quote(&FILE.quote)
}

pub fn list() -> Value {
    let listed = |Challenge { bug, title, task, hint, solution, .. }: &Challenge| json!({ "bug": bug, "title": title, "task": task, "hint": hint, "solution": solution, "is_built": Bug::parse(bug).is_some_and(Bug::built) });
    FILE.challenge.iter().map(listed).collect()
}

fn of(world: &World) -> Option<&'static Challenge> {
    FILE.challenge.iter().find(|challenge| world.plan().bug.as_ref() == Some(&challenge.bug))
}

/// The broken line and its rule, once a check that is meant to see the bug has seen it.
pub fn found(world: &World) -> Option<Value> {
    let (challenge, bug) = of(world).and_then(|challenge| Some((challenge, Bug::parse(&challenge.bug)?)))?;
    let is_seen = world.violations().iter().any(|violation| bug.is_seen_by(&violation.invariant));
    is_seen.then(|| json!({ "rule": challenge.rule, "quote": quote(&challenge.quote) }))
}

pub async fn solve(player: &Player) -> Res<Value> {
    let challenge = of(&player.look().world).ok_or_else(|| {
        Fail::state("there is nothing to solve", "this run is no challenge").next("choose a challenge first")
    })?;
    for text in &challenge.solution {
        journal::run(player, plait_words::command::split(text)?).await?;
    }
    Ok(json!({ "done": "no check has failed" }))
}
