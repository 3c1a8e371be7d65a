//! `plait failover cache` makes another node the primary of the cache, and therefore also the leader of the
//! log.

use crate::account::{self, Account};
use crate::context::Context;
use crate::fail::{Code, Fail, Res};
use crate::faults;
use crate::service::Services;
use crate::slot::Slot;
use crate::supervise::talk;
use plait_library::Admin;
use std::time::{Duration, Instant};

/// `ASK_MAX` is the timeout for one node's answer. `FAILOVER_MAX` is the timeout for the whole failover.
const ASK_MAX: Duration = Duration::from_secs(1);
pub(crate) const FAILOVER_MAX: Duration = Duration::from_secs(10);
/// A leader gives up a transfer that takes too long, so the request is repeated after this time.
const ASK_AGAIN: Duration = Duration::from_secs(2);
const LOOK_EVERY: Duration = Duration::from_millis(20);

/// `from` equals `to` if the wanted node was the primary already.
pub struct Moved {
    pub from: Slot,
    pub to: Slot,
    pub took: Duration,
    /// What this kind of failover may lose.
    pub warning: Option<&'static str>,
}

/// Lets the leader choose its successor.
pub async fn cache(ctx: &Context) -> Res<Moved> {
    cache_to(ctx, None).await
}

/// Makes `wanted` the primary, or any other node if it is `None`.
pub async fn cache_to(ctx: &Context, wanted: Option<Slot>) -> Res<Moved> {
    crate::cluster::need_three(&ctx.place, "no other node can become the primary")?;
    Services::at(&ctx.place)?.cache.fail_over(ctx, wanted).await
}

/// Lets the leader of the log hand over, and with it the primary of Plait's cache.
pub async fn hand_over(ctx: &Context, wanted: Option<Slot>) -> Res<Moved> {
    let view = talk::view(&ctx.place).await?;
    let primary = |accounts: &[Account]| {
        accounts
            .iter()
            .find(|account| account.is_cache_primary() && account.leads())
            .map(|account| account.slot)
    };
    let what = wanted.map_or("the cache has no new primary".to_owned(), |slot| {
        format!("{slot} did not become the primary")
    });
    let failed = |code, why| Fail::new(code, what.clone(), why).next(ctx.command("status"));
    let accounts = account::all(&ctx.place, ASK_MAX).await;
    let old = primary(&accounts)
        .ok_or_else(|| failed(Code::WrongState, "no node is the primary now".to_owned()))?;
    if wanted == Some(old) {
        return Ok(Moved { from: old, to: old, took: Duration::ZERO, warning: None });
    }
    let is_out = |slot: &Slot| !accounts[slot.at()].serves() || faults::is_cut_off(&view.faults, *slot);
    if let Some(slot) = wanted.filter(is_out) {
        return Err(failed(Code::WrongState, format!("{slot} does not serve, so {old} stays the primary")));
    }
    let ask = async || {
        Admin::connect(&ctx.place.admin_socket(old), ASK_MAX).await?.hand_over_to(wanted.map(Slot::get)).await
    };
    let (began, mut asked) = (Instant::now(), Instant::now());
    ask().await.map_err(|why| failed(Code::WrongState, why))?;
    while began.elapsed() < ctx.patience(FAILOVER_MAX) {
        match primary(&account::all(&ctx.place, ASK_MAX).await) {
            Some(new) if new != old && wanted.is_none_or(|slot| slot == new) => {
                return Ok(Moved { from: old, to: new, took: began.elapsed(), warning: None });
            }
            Some(new) if new != old => {
                return Err(failed(Code::WrongState, format!("{new} took over instead")));
            }
            Some(_) if asked.elapsed() >= ctx.patience(ASK_AGAIN) => {
                asked = Instant::now();
                ask().await.map_err(|why| failed(Code::WrongState, why))?;
            }
            _ => tokio::time::sleep(LOOK_EVERY).await,
        }
    }
    Err(failed(Code::TimedOut, format!("no other node took over from {old}")))
}
