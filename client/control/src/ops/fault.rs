//! Injects and undoes faults of links and clocks. This needs no root privileges.

use crate::context::Context;
use crate::fail::{Fail, Res};
use crate::faults;
use crate::slot::Slot;
use crate::supervise::talk::{self, Ask, Done};
use plait_library::LinkRule;
use std::time::Duration;

/// Timeout for the supervisor's answer. The supervisor itself waits up to 2 s for the nodes to confirm.
const FAULT_MAX: Duration = Duration::from_secs(5);

async fn make(ctx: &Context, verb: &str, links: &str, more: &str, rule: LinkRule) -> Res<Done> {
    let (ways, text) = (faults::ways(links)?, format!("{verb} {links}{more}"));
    talk::deed(&ctx.place, &Ask::Fault { text, ways, rule, clocks: Vec::new() }, FAULT_MAX).await
}

fn millis(span: Duration, what: &str) -> Res<u32> {
    u32::try_from(span.as_millis()).ok().filter(|ms| *ms <= 60_000).ok_or_else(|| {
        Fail::usage(format!("{what} is too long"), "at most 60 s; a longer one is a cut")
            .next("plait cut LINKS")
    })
}

pub async fn cut(ctx: &Context, links: &str) -> Res<Done> {
    make(ctx, "cut", links, "", LinkRule { cut: true, ..LinkRule::default() }).await
}

pub async fn slow(ctx: &Context, links: &str, delay: Duration, jitter: Duration) -> Res<Done> {
    let (delay_ms, jitter_ms) = (millis(delay, "the delay")?, millis(jitter, "the jitter")?);
    if delay_ms + jitter_ms == 0 {
        return Err(Fail::usage(
            "a delay of nothing is no fault",
            "both --delay and --jitter are below 1 ms",
        )
        .next("--delay 80ms"));
    }
    let more = format!(" by {delay_ms}±{jitter_ms} ms");
    make(ctx, "slow", links, &more, LinkRule { delay_ms, jitter_ms, ..LinkRule::default() }).await
}

pub async fn drop(ctx: &Context, links: &str, loss_per_mille: u32) -> Res<Done> {
    let more = format!(" {}% of frames", f64::from(loss_per_mille) / 10.0);
    make(ctx, "drop", links, &more, LinkRule { loss_per_mille, ..LinkRule::default() }).await
}

pub async fn throttle(ctx: &Context, links: &str, rate: u64) -> Res<Done> {
    let more = format!(" to {}", faults::rate_text(rate));
    make(ctx, "throttle", links, &more, LinkRule { rate, ..LinkRule::default() }).await
}

pub async fn clock(ctx: &Context, nodes: &[Slot], wall_ms: i64) -> Res<Done> {
    let names: Vec<String> = nodes.iter().map(ToString::to_string).collect();
    let text = format!("clock {} {}", names.join(","), faults::signed_text(wall_ms));
    let clocks = nodes.iter().map(|slot| (*slot, wall_ms)).collect();
    let fault = Ask::Fault { text, ways: Vec::new(), rule: LinkRule::default(), clocks };
    talk::deed(&ctx.place, &fault, FAULT_MAX).await
}

/// Undoes one fault, or all (`None`). Nodes that do not run stay as they are.
pub async fn heal(ctx: &Context, id: Option<String>) -> Res<Done> {
    talk::deed(&ctx.place, &Ask::Heal { id }, FAULT_MAX).await
}
