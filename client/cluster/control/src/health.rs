//! The health of a cluster. `status`, `doctor`, `wait` and the console all take it from here.
//!
//! Observation decides, and states explain. [`Probes`] go a client's way, and say whether a write is confirmed.
//! [`States`] are the servers' own word, and give the cause. A [`Reading`] is the judgement from both.

mod probe;
mod reading;
mod sentence;
mod states;

pub use plait_words::notice::Level;
pub(crate) use probe::missing_database;
pub use probe::{Attempt, Probe, Probes};
pub use reading::{Reading, ServiceReading};
pub use states::{SWEEP, States};

use crate::context::Context;
use crate::fail::Res;
use std::time::{Duration, Instant};

/// States that are older than this when the probes end are read again.
const STATES_AGE_MAX: Duration = Duration::from_millis(100);

/// Probes the cluster once, and judges it.
pub async fn observe(ctx: &Context) -> Res<(States, Reading)> {
    let mut states = States::of(&ctx.place).await?;
    let began = Instant::now();
    let probes = Probes::send(ctx, &states).await;
    if began.elapsed() > STATES_AGE_MAX {
        states = States::of(&ctx.place).await?;
    }

    let reading = Reading::of(ctx, &states, &probes);
    Ok((states, reading))
}
