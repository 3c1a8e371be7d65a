//! `plait failover cache` makes another node the primary of the cache.

use crate::cli::Ctx;
use crate::say;
use plait_control::fail::Res;
use plait_control::ops::failover::{self, Moved};
use serde_json::json;

/// The services that have a primary. SQL and the files take writes on every node.
#[derive(Debug, Clone, Copy, clap::ValueEnum)]
pub enum Service {
    Cache,
}

pub async fn cache(ctx: &Ctx) -> Res<()> {
    let Moved { from: old, to: new, took } = failover::cache(&ctx.control()).await?;
    ctx.say.result("failover", json!({ "from": old, "to": new, "took_s": took.as_secs_f64() }), || {
        format!("{} The cache's primary moved from {old} to {new} in {}.", ctx.say.tick(), say::span(took))
    });
    Ok(())
}
