//! Fills a new cluster before its first start.
//!
//! It is filled in another directory, and on 127.0.0.1 only. Invariant: it gets its place when it is complete, so no
//! error and no kill leaves a cluster with a part of the data.

use super::owner::{self, Removal};
use super::{down, up};
use crate::cluster::Cluster;
use crate::context::Context;
use crate::exposure::LISTEN_ADDRESS;
use crate::fail::{Fail, Res};
use crate::home::{self, Place};
use crate::process::Process;
use crate::real::choice::Choice;
use std::fs::File;
use std::time::Duration;

/// The directory for such clusters, among the others. No cluster can have this name.
const STAGING: &str = ".init";

/// Does nothing if the cluster exists. `fill` gets the place of the running cluster.
pub async fn if_new(
    ctx: &Context,
    options: &up::Options,
    fill: impl AsyncFnOnce(&Place) -> Res<()>,
) -> Res<()> {
    let place = &ctx.place;
    if place.exists() {
        return Ok(());
    }

    // A wrong setting must not wait for a long load.
    let mut options = options.clone();
    let owner = owner::take_flag(&mut options.set)?;
    let mut flags = options.set.clone();
    Choice::take(&mut flags)?;
    up::settings(place, &mut Cluster::new(crate::ports::DEFAULT_BASE)?, &flags, false)?;

    let staging = ctx.at(Place::new(place.home.join(STAGING), &place.name)?).silent();
    home::make_dir(&staging.place.home)?;
    let _lock =
        ctx.lock(&staging.place.dir().with_extension("lock"), Duration::ZERO).await?.ok_or_else(|| {
            Fail::state("the cluster is being made", "another `plait up` loads its files")
                .next("wait for that")
        })?;
    if staging.place.run().exists() {
        down::down(&staging, true).await?;
    }

    options.set.push(format!("{LISTEN_ADDRESS}=127.0.0.1"));
    owner::appoint(&staging.place, Process::myself(), Removal::Nothing)?;
    let filled = async {
        Box::pin(up::up(&staging, &options, None)).await?;
        ctx.cancelled_by_signals(ctx.unless_cancelled(fill(&staging.place))).await
    }
    .await;

    let removal = if filled.is_ok() { Removal::Nothing } else { Removal::Cluster };
    let ended = owner::end(&staging.after_cancellation(), removal).await;
    filled
        .map_err(|fail| fail.leaving("No cluster was made, so the next start loads all files again."))
        .and(ended)?;

    std::fs::rename(staging.place.dir(), place.dir())
        .and_then(|()| File::open(&place.home)?.sync_all())
        .map_err(|error| Fail::file("make", &place.dir(), &error))?;
    owner.map_or(Ok(()), |owner| owner::appoint(place, owner, Removal::Cluster).map(drop))
}
