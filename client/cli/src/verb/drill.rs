//! `plait drill` shows what an application notices when its database node fails.

use super::trial::{self, Own};
use crate::cli::Ctx;
use plait_control::fail::Res;
use plait_trial::preset::drill;
use std::process::ExitCode;

pub use drill::Deed;

pub async fn run(ctx: &Ctx, deeds: &[Deed]) -> Res<ExitCode> {
    let (ended, noticed) = drill::drill(&ctx.control(), deeds).await?;
    let rows = noticed.iter().map(|one| {
        let (was, wait) = (format!("{} ({})", one.deed.words(), one.node), format!("{:.2} s", one.wait_s));
        vec![was, wait, one.connections_lost.to_string(), one.without_answer.to_string()]
    });
    let head = ["the node was", "orders waited", "connections lost", "orders without an answer"];
    Ok(trial::show(&ctx.say, "drill", &ended, Own::table(&head, rows)))
}
