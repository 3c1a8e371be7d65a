//! `plait failover cache` makes another node the primary of the cache, and therefore also the leader of the
//! log.

use crate::account::{self, Account};
use crate::context::Context;
use crate::fail::{Code, Fail, Res};
use crate::slot::Slot;
use crate::supervise::talk;
use plait_library::Admin;
use std::time::{Duration, Instant};

/// `ASK_MAX` is the timeout for one node's answer. `FAILOVER_MAX` is the timeout for the whole failover.
const ASK_MAX: Duration = Duration::from_secs(1);
const FAILOVER_MAX: Duration = Duration::from_secs(10);
const LOOK_EVERY: Duration = Duration::from_millis(20);

pub struct Moved {
    pub from: Slot,
    pub to: Slot,
    pub took: Duration,
}

pub async fn cache(ctx: &Context) -> Res<Moved> {
    crate::cluster::need_three(&ctx.place, "no other node can become the primary")?;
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
            return Ok(Moved { from: old, to: new, took: began.elapsed() });
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
    Err(failed(Code::TimedOut, format!("no other node took over from {old}")))
}
