//! Samples the site for `GET /api/site`: its units, routes, slow statements, and what its nodes use.
//!
//! Only a request makes a sample, and all viewers share it for a second. It reads logs, directories and processes, so it
//! is made on a thread of its own. It is no part of a frame, so no recording has it. It never has the site's password.

use plait_control::context::Context;
use plait_control::events;
use plait_control::fail::{Fail, Res};
use plait_control::supervise::talk;
use plait_site::layout::Layout;
use plait_site::status;
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::Mutex;

/// Shortest time between the end of one sample and the beginning of the next.
const SAMPLE_EVERY: Duration = Duration::from_secs(1);

struct Sample {
    made: Instant,
    result: Res<Value>,
}

/// The newest sample of the site.
#[derive(Default)]
pub struct SiteSampler(Arc<Mutex<Option<Sample>>>);

impl SiteSampler {
    /// Returns a current sample, which is `null` if no site runs.
    pub async fn current(&self, ctx: &Context) -> Res<Value> {
        let mut newest = self.0.clone().lock_owned().await;
        if let Some(sample) = newest.as_ref().filter(|sample| sample.made.elapsed() < SAMPLE_EVERY) {
            return sample.result.clone();
        }
        let ctx = ctx.clone();
        // The thread holds the lock, so the sample is kept even if its viewer leaves.
        let thread = tokio::task::spawn_blocking(move || {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
            let result = runtime.map_err(unfit).and_then(|runtime| runtime.block_on(sample(&ctx)));
            newest.insert(Sample { made: Instant::now(), result }).result.clone()
        });
        thread.await.map_err(unfit)?
    }
}

fn unfit(error: impl std::error::Error) -> Fail {
    Fail::unfit("can't look at the site", error.to_string())
}

async fn sample(ctx: &Context) -> Res<Value> {
    let overview = talk::overview(&ctx.place).await?;
    if !overview.units.iter().any(|unit| unit.planned) {
        return Ok(Value::Null);
    }
    let layout = Layout::load(ctx)?;
    let at = events::now_us() / 1000;
    let status = status::status(ctx, &layout).await?;
    if !status.up {
        return Ok(Value::Null);
    }
    // The fields are chosen one by one, because others hold the password.
    Ok(json!({
        "at": at,
        "url": status.url,
        "application": status.application,
        "serves": status.serves,
        "whole": status.whole,
        "sentence": status.sentence,
        "units": status.units,
        "mend": ctx.command("heal --all"),
        "figures": status::figures(ctx, &layout).await?,
    }))
}
