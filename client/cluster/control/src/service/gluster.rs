//! GlusterFS as the shared files.

use super::{Access, Comparison, Files, Provider, caught_up, odd_one};
use crate::context::Context;
use crate::fail::{Fail, Finding, Res};
use crate::health::{Attempt, Probe, States};
use crate::home::Place;
use crate::real::health::Health;
use crate::real::{self, Service};
use crate::slot::Slot;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use std::ffi::OsString;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::{fs, io};
use tonic::async_trait;

pub(super) struct Gluster;

/// Adds the names, contents and link targets below a directory of a brick to a hash, without GlusterFS's own records.
fn hash_tree(dir: &Path, hash: &mut blake3::Hasher) -> io::Result<()> {
    let mut entries = fs::read_dir(dir)?.collect::<io::Result<Vec<_>>>()?;
    entries.retain(|entry| !entry.file_name().as_bytes().starts_with(b".glusterfs"));
    entries.sort_by_key(fs::DirEntry::file_name);

    for entry in entries {
        let (path, kind) = (entry.path(), entry.file_type()?);
        hash.update(entry.file_name().as_bytes()).update(b"/");
        if kind.is_dir() {
            hash_tree(&path, hash)?;
        } else if kind.is_symlink() {
            hash.update(fs::read_link(&path)?.as_os_str().as_bytes());
        } else if kind.is_file() {
            hash.update_reader(fs::File::open(&path)?)?;
        }
        hash.update(b"\0");
    }
    Ok(())
}

fn hash_bricks(place: &Place, slots: &[Slot]) -> Result<Vec<(Slot, blake3::Hash)>, String> {
    let one = |slot: &Slot| {
        let mut hash = blake3::Hasher::new();
        hash_tree(&real::gluster_brick(place, *slot), &mut hash)
            .map_err(|error| format!("the brick of {slot} was not read: {error}"))?;
        Ok((*slot, hash.finalize()))
    };
    slots.iter().map(one).collect()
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
        let found =
            "A mount of GlusterFS waits for a silent brick. It gives that brick up after 42 s.".to_owned();
        is_held.then_some(Finding { about: "files", serious: true, found, next: None }).into_iter().collect()
    }

    async fn compare(&self, ctx: &Context, states: &States) -> Res<Comparison> {
        let compare = async {
            let (place, slots) = (ctx.place.clone(), caught_up(ctx, states, Service::Files).await?);
            let hashes = tokio::task::spawn_blocking(move || hash_bricks(&place, &slots))
                .await
                .expect("reading does not panic")?;
            match odd_one(&hashes) {
                None => Ok(Comparison::Equal("the contents of all files".to_owned())),
                // A write or a healing may be under way.
                Some(slot) => {
                    Err(format!("the files in the brick of {slot} differ from those in another one"))
                }
            }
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
