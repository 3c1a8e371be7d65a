//! `plait bootstrap`: forced recovery from one node's data when the data of the two others is lost.

use crate::cli::Ctx;
use plait_control::fail::Res;
use plait_control::ops::bootstrap::bootstrap;
use plait_control::slot::Slot;

pub async fn run(ctx: &Ctx, node: Option<Slot>, accepted: bool) -> Res<()> {
    super::up::show(ctx, bootstrap(&ctx.control(), node, accepted).await?)
}
