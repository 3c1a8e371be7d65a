//! The checks that nodes serve, for callers that have the context of a command line.

use crate::cli::Ctx;
use plait_control::cluster::{Cluster, Login};
use plait_control::fail::{Fail, Res};
use plait_control::ops::ready;
use plait_control::ports::Block;
use plait_control::slot::Slot;
use std::time::Instant;

pub use ready::serves;

/// See [`ready::majority`].
pub async fn majority(
    ctx: &Ctx,
    cluster: &Cluster,
    since: Instant,
    deadline: Instant,
) -> Res<(Vec<Slot>, Option<Fail>)> {
    ready::majority(&ctx.control(), cluster, since, deadline).await
}

/// See [`ready::node`].
pub async fn node(ctx: &Ctx, block: Block, slot: Slot, deadline: Instant, waiting: impl Fn(&str)) -> Res<()> {
    ready::node(&ctx.control(), block, slot, deadline, waiting).await
}

/// See [`ready::mending`].
pub fn mending(ctx: &Ctx, slot: Slot, code: Option<i32>) -> [String; 2] {
    ready::mending(&ctx.control(), slot, code)
}

/// See [`ready::proof`].
pub async fn proof(
    ctx: &Ctx,
    cluster: &Cluster,
    login: &Login,
    serving: &[Slot],
    deadline: Instant,
) -> Res<()> {
    ready::proof(&ctx.control(), cluster, login, serving, deadline).await
}
