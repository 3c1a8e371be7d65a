//! `plait wait` returns when the cluster has reached a given state, so that scripts need no sleeps.

use crate::cluster::Cluster;
use crate::context::Context;
use crate::fail::{Code, Fail, Res};
use crate::health::{self, Probe, Probes, Reading, States};
use crate::ops::copies::Copies;
use crate::service::Comparison;
use crate::slot::Slot;
use crate::supervise::talk;
use crate::text;
use std::time::{Duration, Instant};

const WAIT_MAX: Duration = Duration::from_secs(60);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[cfg_attr(feature = "clap", derive(clap::ValueEnum))]
pub enum What {
    /// All nodes serve (or the one that is named), and writes are acknowledged
    Ready,
    /// Each service acknowledges a new client's write
    Available,
    /// The nodes that run have the same data
    Equal,
    /// The supervisor is gone and nothing runs
    Down,
}

impl What {
    pub fn word(self) -> &'static str {
        match self {
            What::Ready => "ready",
            What::Available => "available",
            What::Equal => "equal",
            What::Down => "down",
        }
    }
}

/// A wait that has ended well.
pub struct Waited {
    pub took: Duration,
    /// The things that were found equal.
    pub compared: Vec<String>,
}

/// Waits until the cluster, or one node, is in a state. Fails at once in a state that waiting can't end.
pub async fn wait(ctx: &Context, what: What, node: Option<Slot>) -> Res<Waited> {
    let began = Instant::now();
    let patience = ctx.patience(WAIT_MAX);
    let word = what.word();
    let subject = node.map_or("the cluster".to_owned(), |slot| slot.to_string());
    let step = ctx.step("wait", format!("waiting until {subject} is {word}"));
    let mut seen = String::new();
    let look = async || {
        let held = holds(ctx, what, node).await?;
        if let Some(why) = held.as_ref().err().filter(|why| **why != seen) {
            step.now(why);
            seen.clone_from(why);
        }
        Ok(held)
    };
    match ctx.until(patience, look).await? {
        Ok(compared) => {
            step.done("");
            Ok(Waited { took: began.elapsed(), compared })
        }
        Err(why) => {
            let fail = Fail::timeout(format!("not {word} after {}", text::span(patience)), why);
            let fail = name_way_out(ctx, what, fail).await;
            Err(fail.next(ctx.command("status")).next("wait longer: --timeout 5m"))
        }
    }
}

/// Adds the step that helps.
async fn name_way_out(ctx: &Context, what: What, fail: Fail) -> Fail {
    let seen = if what == What::Down { None } else { health::observe(ctx).await.ok() };
    let Some((states, reading)) = seen else { return fail };

    let copies = Copies::reported(ctx, Some(&states.view), &states.accounts);
    if states.view.nodes.len() > 1 && copies.never_elect() {
        return copies.advise(ctx, fail);
    }
    Fail { next: reading.next.into_iter().filter(|step| !step.contains("plait wait")).collect(), ..fail }
}

/// One look. The inner result has the things that were compared, or the reason why the wait goes on.
async fn holds(ctx: &Context, what: What, node: Option<Slot>) -> Res<Result<Vec<String>, String>> {
    if what == What::Down {
        return Ok(is_down(ctx).map(|()| Vec::new()));
    }

    let slots =
        node.map_or(Cluster::load(&ctx.place)?.slots(), |slot| std::slice::from_ref(&Slot::ALL[slot.at()]));
    let states = match States::of(&ctx.place).await {
        Ok(states) => states,
        Err(fail) => return Ok(Err(fail.what)),
    };
    let is_split = states.reports.iter().any(|report| !report.split_off().is_empty());
    let all_must_serve = what != What::Available || node.is_some() || is_split;
    if let Some(finding) = states.dead_ends(ctx, slots).pop().filter(|_| all_must_serve) {
        return Err(finding.fail(format!("the cluster does not become {} by itself", what.word())));
    }

    Ok(match (what, node) {
        (What::Equal, _) => return equal(ctx, &states).await,
        (What::Available, None) => confirms(ctx, &states, false).await,
        (_, Some(slot)) => node_confirms(ctx, &states, slot).await,
        (_, None) => match serve(&states, slots) {
            Ok(()) => confirms(ctx, &states, true).await,
            not => not,
        },
    }
    .map(|()| Vec::new()))
}

fn is_down(ctx: &Context) -> Result<(), String> {
    let pids = talk::Pids::read(&ctx.place);
    let programs = crate::supervise::plan::records(&ctx.place);
    let alive: Vec<String> = pids
        .supervisor
        .iter()
        .chain(pids.nodes.values())
        .chain(programs.iter().filter_map(|record| record.process.as_ref()))
        .filter(|p| p.alive())
        .map(|p| p.pid.to_string())
        .collect();
    if alive.is_empty() { Ok(()) } else { Err(format!("pids {} run", alive.join(", "))) }
}

/// Checks that these nodes and their real servers say that they serve.
fn serve(states: &States, slots: &[Slot]) -> Result<(), String> {
    let why_not = |slot: &Slot| {
        let account = &states.accounts[slot.at()];
        let why = if account.serves() { states.obstacle(*slot, None)? } else { account.why_not() };
        Some(format!("{slot}: {why}"))
    };
    let reasons: Vec<String> = slots.iter().filter_map(why_not).collect();
    if reasons.is_empty() { Ok(()) } else { Err(reasons.join("; ")) }
}

/// Checks that each service confirms a write, and with `on_each_node` that SQL does so at each node's port.
async fn confirms(ctx: &Context, states: &States, on_each_node: bool) -> Result<(), String> {
    let probes = Probes::send(ctx, states).await;
    let reading = Reading::of(ctx, states, &probes);
    if !reading.is_available() {
        return Err(reading.sentence);
    }

    let refusal = probes.nodes.iter().find_map(|(slot, probe)| Some(format!("{slot}: {}", probe.failure()?)));
    refusal.filter(|_| on_each_node).map_or(Ok(()), Err)
}

/// A full memory or a read lock is the cluster's, and does not keep one node from being ready.
async fn node_confirms(ctx: &Context, states: &States, slot: Slot) -> Result<(), String> {
    serve(states, &[slot])?;
    match Probe::send(ctx, states, states.services.sql, Some(slot)).await {
        Probe::Barred(_) => Ok(()),
        probe => probe.failure().map_or(Ok(()), |why| Err(format!("{slot}: {why}"))),
    }
}

async fn equal(ctx: &Context, states: &States) -> Res<Result<Vec<String>, String>> {
    let mut compared = Vec::new();
    for provider in states.services.all() {
        match provider.compare(ctx, states).await? {
            Comparison::Equal(what) => compared.push(what + &states.left_out(provider.service())),
            Comparison::Open(why) => return Ok(Err(why)),
            Comparison::Differ(finding, _) => {
                return Err(Fail { code: Code::Invalid, ..finding.fail("the copies are not equal") });
            }
        }
    }
    Ok(Ok(compared))
}
