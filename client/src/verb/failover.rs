//! `plait failover cache` makes another node the primary of the cache, and therefore also the leader of the
//! log.

use crate::account::{self, Account};
use crate::admin::Admin;
use crate::cli::Ctx;
use crate::fail::{Code, Fail, Res};
use crate::say;
use crate::supervise::talk;
use serde_json::json;
use std::time::{Duration, Instant};

/// `ASK_MAX` is the timeout for one node's answer. `FAILOVER_MAX` is the timeout for the whole failover.
const ASK_MAX: Duration = Duration::from_secs(1);
const FAILOVER_MAX: Duration = Duration::from_secs(10);
const LOOK_EVERY: Duration = Duration::from_millis(20);

/// The services that have a primary. SQL and the files take writes on every node.
#[derive(Debug, Clone, Copy, clap::ValueEnum)]
pub enum Service {
    Cache,
}

pub async fn cache(ctx: &Ctx) -> Res<()> {
    talk::view(&ctx.place).await?;
    let primary = async || {
        let is_primary = |account: &Account| account.is_cache_primary() && account.leads();
        account::all(&ctx.place, ASK_MAX).await.into_iter().find(is_primary).map(|account| account.slot)
    };
    let failed = |code, why| Fail::new(code, "the cache has no new primary", why).next(ctx.command("status"));
    let old =
        primary().await.ok_or_else(|| failed(Code::WrongState, "no node is the primary now".to_owned()))?;
    let began = Instant::now();
    let asked = async { Admin::connect(&ctx.place.admin_socket(old), ASK_MAX).await?.hand_over().await };
    asked.await.map_err(|why| failed(Code::WrongState, why))?;
    while began.elapsed() < ctx.patience(FAILOVER_MAX) {
        if let Some(new) = primary().await.filter(|new| *new != old) {
            let took = began.elapsed();
            ctx.say.result(
                "failover",
                json!({ "from": old, "to": new, "took_s": took.as_secs_f64() }),
                || {
                    format!(
                        "{} The cache's primary moved from {old} to {new} in {}.",
                        ctx.say.tick(),
                        say::span(took)
                    )
                },
            );
            return Ok(());
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
    Err(failed(Code::TimedOut, format!("no other node took over from {old}")))
}
