//! GlusterFS as the shared files.

mod bricks;

use super::{Access, Comparison, Files, Provider, caught_up, refill};
use crate::context::Context;
use crate::fail::{Fail, Finding, Res};
use crate::health::{Attempt, Probe, States};
use crate::home::Place;
use crate::real::health::Health;
use crate::real::{self, Service};
use crate::slot::Slot;
use crate::text;
use bricks::Differences;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;
use tonic::async_trait;

/// A write reaches all bricks within this time, at a timing scale of 1.
const WRITE_MAX: Duration = Duration::from_secs(1);
/// Number of files that a finding names.
const NAMED_MAX: usize = 5;

pub(super) struct Gluster;

async fn differences(place: &Place, slots: &[Slot]) -> Result<Differences, String> {
    let (place, slots) = (place.clone(), slots.to_vec());
    tokio::task::spawn_blocking(move || bricks::differences(&place, &slots))
        .await
        .expect("reading does not panic")
}

#[async_trait]
impl Provider for Gluster {
    fn service(&self) -> Service {
        Service::Files
    }

    async fn probe(&self, attempt: &Attempt<'_>, node: Option<Slot>) -> Probe {
        let slots = Slot::ALL.into_iter().filter(|slot| node.is_none_or(|node| node == *slot));
        let write = async |slot: Slot| {
            (slot, Health::of_write(attempt.states.cluster.block(), slot, attempt.patience).await)
        };
        let (mut writes, mut refusal) = (slots.map(write).collect::<FuturesUnordered<_>>(), String::new());
        while let Some((slot, health)) = writes.next().await {
            if health.serves {
                return Probe::Confirmed;
            }
            refusal = format!("{slot}: {}", health.text);
        }
        Probe::Failed(refusal)
    }

    fn dead_end(&self, ctx: &Context, states: &States, slot: Slot) -> Option<Finding> {
        let report = states.report(Service::Files)?;
        let has_ended = |slot: &Slot| report.nodes[slot.at()].has_lost_its_brick();
        let kills = Slot::ALL.into_iter().filter(has_ended).map(|slot| format!("kill {slot}/gluster"));
        let commands: Vec<String> = kills.chain(["up".to_owned()]).map(|words| ctx.command(&words)).collect();
        has_ended(&slot).then(|| Finding {
            about: "files",
            serious: true,
            found: format!("The brick of {slot} has ended, and GlusterFS does not start it again."),
            next: Some(format!("restart GlusterFS there: {}", commands.join(" && "))),
        })
    }

    fn findings(&self, _: &Context, states: &States) -> Vec<Finding> {
        let is_held =
            states.report(Service::Files).is_some_and(|report| report.nodes.iter().any(|it| it.holds_writes));
        let found = "A mount of GlusterFS waits for a silent brick. It gives that brick up after 42 to 84 s."
            .to_owned();
        is_held.then_some(Finding { about: "files", serious: true, found, next: None }).into_iter().collect()
    }

    async fn compare(&self, ctx: &Context, states: &States) -> Res<Comparison> {
        let compare = async {
            let slots = caught_up(ctx, states, Service::Files).await?;
            let mut differing = differences(&ctx.place, &slots).await?;
            let Some(moving) = differing.keys().next().cloned() else {
                return Ok(Comparison::Equal("the contents of all files".to_owned()));
            };

            // A write may be under way. So a difference counts only if it stays, and no brick knows of anything to heal.
            tokio::time::sleep(WRITE_MAX * crate::cluster::timing_scale(&ctx.place, slots[0])).await;
            let again = differences(&ctx.place, &caught_up(ctx, states, Service::Files).await?).await?;
            differing.retain(|path, copies| again.get(path) == Some(copies));
            let slot = bricks::oddest(&differing).ok_or(format!("{moving:?} is being written"))?;

            let named: Vec<String> =
                differing.keys().take(NAMED_MAX).map(|path| format!("{path:?}")).collect();
            let found = format!(
                "The brick of {slot} differs from another one in {}, which GlusterFS does not heal: {}.",
                text::counted(differing.len() as u64, "file"),
                named.join(", ")
            );
            let next = Some(format!(
                "give the files of {slot} up, and copy those of the others: {}",
                refill(ctx, slot)
            ));
            Ok(Comparison::Differ(Finding { about: "files", serious: true, found, next }, Some(slot)))
        };
        Ok(compare.await.unwrap_or_else(Comparison::Open))
    }

    async fn backup_words(&self, place: &Place, _: &States, slot: Slot) -> Res<Vec<OsString>> {
        Ok(vec!["--gluster".into(), place.mount(slot).into()])
    }
}

#[async_trait]
impl Files for Gluster {
    fn mount(&self, place: &Place, states: &States, slot: Slot) -> Result<PathBuf, String> {
        let health = &states.report(Service::Files).expect("GlusterFS has a report").nodes[slot.at()];
        if health.is_primary { Ok(place.mount(slot)) } else { Err(format!("GlusterFS: {}", health.text)) }
    }

    async fn access(&self, ctx: &Context, node: Option<Slot>) -> Res<Access> {
        let (block, units) = (
            crate::cluster::Cluster::load(&ctx.place)?.block(),
            crate::supervise::talk::units(&ctx.place).await?,
        );
        let report = real::health::Report::of(&ctx.place, block, &units, Service::Files).await;
        let fits = |slot: &Slot| node.is_none_or(|node| node == *slot) && report.nodes[slot.at()].is_primary;
        let slot = Slot::ALL.into_iter().find(fits);
        let slot = slot.ok_or_else(|| {
            Fail::state("its mount of GlusterFS does not serve", report.sentence())
                .next(ctx.command("status"))
        })?;
        Ok(Access::Mount(ctx.place.mount(slot)))
    }

    fn check_socket(&self, ctx: &Context) -> Res<()> {
        Err(Fail::state("`plait files` does not work on GlusterFS", "it talks to Plait's own file service")
            .next(format!("use a node's mount, such as {}", ctx.place.mount(Slot::ALL[0]).display()))
            .next(format!("see the bricks, and the entries to heal: {}", ctx.command("status"))))
    }
}
