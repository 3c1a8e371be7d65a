//! `plait wait` returns when the cluster has reached a given state, so that scripts need no sleeps.

use crate::account;
use crate::cluster::Cluster;
use crate::context::Context;
use crate::fail::{Fail, Res};
use crate::ops::copies::Copies;
use crate::ops::{ready, real};
use crate::slot::Slot;
use crate::supervise::talk;
use crate::text;
use std::time::{Duration, Instant};

const WAIT_MAX: Duration = Duration::from_secs(60);
const ASK_MAX: Duration = Duration::from_millis(700);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[cfg_attr(feature = "clap", derive(clap::ValueEnum))]
pub enum What {
    /// All three nodes serve (or the one that is named)
    Ready,
    /// At least two of three serve
    Available,
    /// All nodes that run have the same position and the same hash chain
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

/// Waits until the cluster, or one node, is in a state. Returns the time that this took.
pub async fn wait(ctx: &Context, what: What, node: Option<Slot>) -> Res<Duration> {
    let began = Instant::now();
    let patience = ctx.patience(WAIT_MAX);
    let word = what.word();
    let step = ctx.step("wait", format!("waiting for {word}"));
    let mut seen = String::new();
    let look = async || {
        let held = holds(ctx, what, node).await?;
        if let Some(why) = held.as_ref().err().filter(|why| **why != seen) {
            step.now(why);
            seen.clone_from(why);
        }
        Ok(held)
    };
    if let Err(why) = ctx.until(patience, look).await? {
        let fail = Fail::timeout(format!("not {word} after {}", text::span(patience)), why);
        let fail = name_way_out(ctx, what, fail).await;
        return Err(fail.next(ctx.command("status")).next("wait longer: --timeout 5m"));
    }
    step.done("");
    Ok(began.elapsed())
}

/// Adds the step that helps, if the nodes can't elect a leader.
async fn name_way_out(ctx: &Context, what: What, fail: Fail) -> Fail {
    let view = talk::view(&ctx.place).await.ok().filter(|view| what != What::Down && view.nodes.len() > 1);
    let Some(view) = view else { return fail };
    let copies = Copies::reported(ctx, Some(&view), &account::all(&ctx.place, ASK_MAX).await);
    if copies.never_elect() { copies.advise(ctx, fail) } else { fail }
}

async fn holds(ctx: &Context, what: What, node: Option<Slot>) -> Res<Result<(), String>> {
    if what == What::Down {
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
        return Ok(if alive.is_empty() { Ok(()) } else { Err(format!("pids {} run", alive.join(", "))) });
    }
    let cluster = Cluster::load(&ctx.place)?;
    let block = cluster.block();
    match what {
        What::Ready | What::Available => {
            let slots: Vec<Slot> = node.map_or_else(|| cluster.slots().to_vec(), |slot| vec![slot]);
            let mut not = Vec::new();
            for slot in &slots {
                if let Err(why) = ready::serves_all(&ctx.place, block, *slot).await {
                    not.push(format!("{slot}: {why}"));
                }
            }
            let enough = if what == What::Available && node.is_none() {
                2 * not.len() < slots.len()
            } else {
                not.is_empty()
            };
            Ok(if enough { Ok(()) } else { Err(not.join("; ")) })
        }
        What::Equal => {
            let accounts = account::all(&ctx.place, ASK_MAX).await;
            let heads: Vec<_> = account::statuses(&accounts).map(|it| (it.seqno, &it.chain)).collect();
            let equal = 2 * heads.len() > cluster.slots().len() && heads.iter().all(|head| *head == heads[0]);
            let shown: Vec<String> = accounts
                .iter()
                .map(|a| {
                    format!("{} at {}", a.slot, a.status().map_or("?".into(), |it| it.seqno.to_string()))
                })
                .collect();
            Ok(if equal { real::equal(&ctx.place).await } else { Err(shown.join(", ")) })
        }
        What::Down => unreachable!("it was answered above"),
    }
}
