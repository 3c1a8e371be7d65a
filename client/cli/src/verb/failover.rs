//! `plait failover cache` makes another node the primary of the cache.

use crate::cli::Ctx;
use crate::say;
use plait_control::fail::Res;
use plait_control::ops::failover::{self, Moved};
use plait_control::slot::Slot;
use serde_json::json;

/// The services that have a primary. SQL and the files take writes on every node.
#[derive(Debug, Clone, Copy, clap::ValueEnum)]
pub enum Service {
    Cache,
}

/// Makes `wanted` the primary, or any other node if it is `None`.
pub async fn cache(ctx: &Ctx, wanted: Option<Slot>) -> Res<()> {
    let Moved { from: old, to: new, took, warning } = failover::cache_to(&ctx.control(), wanted).await?;
    ctx.say.result(
        "failover",
        json!({ "from": old, "to": new, "took_s": took.as_secs_f64(), "warning": warning }),
        || {
            if old == new {
                return format!("{} {new} is the cache's primary already.", ctx.say.tick());
            }
            let warning =
                warning.map_or_else(String::new, |warning| format!("\n{} {warning}", ctx.say.warn("!")));
            format!(
                "{} The cache's primary moved from {old} to {new} in {}.{warning}",
                ctx.say.tick(),
                say::span(took)
            )
        },
    );
    Ok(())
}
