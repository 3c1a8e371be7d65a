//! Fills a new cluster before its first start.
//!
//! It is filled in another directory, at other ports, and on 127.0.0.1 only. Invariant: it gets its place and its ports when it
//! is complete, so no client sees a part of the data, and no error or kill leaves one.

use super::owner::{self, Removal};
use super::{down, up};
use crate::cluster::Cluster;
use crate::context::Context;
use crate::fail::{Fail, Res};
use crate::home::{self, Place};
use crate::ports::{ANY_BASE, DEFAULT_BASE};
use crate::process::Process;
use std::fs::File;
use std::time::Duration;

/// The directory for such clusters, among the others. No cluster can have this name.
const STAGING: &str = ".init";

/// What differs for a cluster that is being made.
#[derive(Debug, Default)]
pub struct Birth {
    /// True if n1 generates the ids of a single server while it is filled.
    pub has_consecutive_ids: bool,
    /// Keys and values that its `cluster.toml` keeps.
    pub settings: Vec<(String, String)>,
    /// Settings as `KEY=VALUE` that hold only while it is filled.
    pub flags: Vec<String>,
}

/// Does nothing if the cluster exists. `fill` gets the place of the running cluster.
pub async fn if_new(
    ctx: &Context,
    options: &up::Options,
    birth: &Birth,
    fill: impl AsyncFnOnce(&Place) -> Res<()>,
) -> Res<()> {
    let place = &ctx.place;
    if place.exists() {
        return Ok(());
    }

    // A wrong setting, or a folder in the way, must not wait for a long load.
    place.check_own()?;
    let mut options = options.clone();
    let owner = options.owner.take().map(owner::find).transpose()?;
    options.set.splice(..0, birth.settings.iter().map(|(key, value)| format!("{key}={value}")));
    let mut planned = Cluster::new(DEFAULT_BASE)?;
    up::settings::Changes::of(&options)?.apply(&ctx.silent(), &mut planned, false)?;
    let _reservation = up::find_block(ctx, &options, &mut planned, true)?;

    let staging = ctx.at(Place::new(place.home.join(STAGING), &place.name)?).silent();
    home::make_dir(&staging.place.home)?;
    let _lock =
        ctx.lock(&staging.place.dir().with_extension("lock"), Duration::ZERO).await?.ok_or_else(|| {
            Fail::state("the cluster is being made", "another `plait up` loads its files")
                .next("wait for that")
        })?;
    if staging.place.is_own() {
        down::down(&staging, true).await?;
    }

    options.port_base = Some(ANY_BASE);
    options.once.extend_from_slice(&birth.flags);
    options.once.extend(up::UNSEEN.map(str::to_owned));
    options.has_consecutive_ids = birth.has_consecutive_ids;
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

    let mut cluster = Cluster::load(&staging.place)?;
    cluster.base = planned.base;
    cluster.save(&staging.place)?;

    owner::hand_over(place, &staging.place)?;
    std::fs::rename(staging.place.dir(), place.dir())
        .and_then(|()| File::open(&place.home)?.sync_all())
        .map_err(|error| Fail::file("make", &place.dir(), &error).next("move the files in it away"))?;
    owner.map_or(Ok(()), |owner| owner::appoint(place, owner, Removal::Cluster).map(drop))
}
