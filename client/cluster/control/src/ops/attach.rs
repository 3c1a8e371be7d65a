//! `plait attach` makes a cluster on three machines known on this one, and starts a supervisor that stands in for its nodes.
//!
//! Invariant: nothing is written or stopped until a node has accepted the key.

use super::hosts::directory::NodeFile;
use super::{console, down};
use crate::attached::{ADMIN_KEY, Attachment};
use crate::cluster::{self, Cluster, MOUNTS, Origin, Setting};
use crate::context::Context;
use crate::fail::{Code, Fail, Res};
use crate::ports::{self, BLOCK, Block, DEFAULT_BASE};
use crate::slot::Slot;
use crate::supervise::start;
use crate::supervise::talk::{self, Ask, NodeState, View};
use crate::{home, text};
use plait_proto::tunnel;
use std::path::Path;
use std::time::Duration;

/// Longest wait for the nodes' past events.
const EVENTS_MAX: Duration = Duration::from_secs(30);

pub struct Attached {
    pub attachment: Attachment,
    pub view: View,
    /// Address of the console, with its token.
    pub console: Res<String>,
}

fn attachment(dir: &Path, first: &NodeFile) -> Res<Attachment> {
    let tunnel = |slot: Slot| {
        let node = NodeFile::read(dir, slot)?;
        if !node.values.contains_key("listen.tunnel") || !dir.join(ADMIN_KEY).exists() {
            let why = format!("it lacks {ADMIN_KEY} or `listen.tunnel`, as that of an older release does");
            let dir = text::quoted(&dir.to_string_lossy());
            return Err(Fail::state(format!("{dir} has no key for administration"), why)
                .next(format!("plait hosts --update {dir}, and then install.sh on each machine")));
        }
        Ok(format!("{}:{}", node.address(&format!("peers.{slot}"))?.0, node.address("listen.tunnel")?.1))
    };
    let [n1, n2, n3] = Slot::ALL.map(tunnel);
    Ok(Attachment {
        directory: dir.canonicalize().map_err(|e| Fail::file("read", dir, &e))?,
        tunnels: [n1?, n2?, n3?],
        timing_scale: first
            .values
            .get("timing_scale")
            .and_then(|it| cluster::plain(it).parse().ok())
            .unwrap_or(1),
    })
}

/// The settings that hold on any machine. Backups take them along.
fn settings(node: &NodeFile) -> Vec<Setting> {
    let is_local = |key: &str| cluster::is_derived(key) || key == MOUNTS || key.starts_with("sql.tls_");
    let common = node.values.clone().into_iter().filter(|(key, _)| !is_local(key));
    common.map(|(key, value)| Setting { key, value, origin: Origin::File }).collect()
}

async fn reach_one(attachment: &Attachment) -> Res<()> {
    let machines = attachment.machines()?;
    let [n1, n2, n3] = Slot::ALL.map(async |slot| match machines.open(slot, tunnel::ADMIN).await {
        Ok(_) => Err(()),
        Err(why) => Ok(format!("{slot} at {why}")),
    });
    // The first node that opens ends the wait for the reasons.
    let Ok((n1, n2, n3)) = tokio::try_join!(n1, n2, n3) else { return Ok(()) };
    Err(Fail::state("no node lets this machine in", [n1, n2, n3].join("; "))
        .next("check that the units run, and that the firewall lets this machine reach these ports")
        .next("if the directory has changed, run its install.sh on each machine"))
}

/// The ports on this machine: those that are asked for, those of the last time, or the next free ones.
fn choose_block(ctx: &Context, asked: Option<Block>, last: Option<Block>) -> Res<Block> {
    let other = "choose other ports for this machine: --port-base N";
    match asked
        .or(last)
        .or_else(|| ports::first_free(&ctx.place, (DEFAULT_BASE..=u16::MAX).step_by(BLOCK.into())))
    {
        Some(block) => block.taken().map_or(Ok(block), |(name, port)| {
            Err(Fail { next: vec![other.to_owned()], ..block.refusal(&name, port) })
        }),
        None => Err(Fail::unfit("no block of ports is free", "each has a port that is taken").next(other)),
    }
}

/// Attaches the cluster whose files `plait hosts` wrote into `dir`. If it is attached already, the files are read again.
pub async fn attach(ctx: &Context, dir: &Path, port_base: Option<u16>) -> Res<Attached> {
    let (place, first) = (&ctx.place, NodeFile::read(dir, Slot::ALL[0])?);
    let (attachment, asked) = (attachment(dir, &first)?, port_base.map(Block::new).transpose()?);
    let (fresh, settings) = (Cluster::new(DEFAULT_BASE)?, settings(&first));
    let mut cluster = Cluster::parse(&fresh.text().replacen(&fresh.id, first.text("cluster")?, 1))?;
    fresh.rest.keys().filter(|key| !first.values.contains_key(*key)).for_each(|key| cluster.forget(key));
    cluster.keep(&settings);
    let step = ctx.step("reach", "showing the key to the nodes");
    reach_one(&attachment).await?;
    step.done("");

    place.make()?;
    home::make_dir(&place.dir().join("logs"))?;
    let _only = down::only_me(place)?;
    let last = place.exists().then(|| Cluster::load(place)).transpose()?;
    if last.as_ref().is_some_and(|last| !place.is_attached() || last.id != cluster.id) {
        let what = format!("the name '{}' is taken", place.name);
        return Err(
            Fail::new(Code::Unsafe, what, "another cluster has it").next("choose another: --name NAME")
        );
    }
    down::end(place).await?;
    (cluster.base, cluster.born) =
        (choose_block(ctx, asked, last.as_ref().map(Cluster::block))?.base(), true);
    attachment.save(place)?;
    cluster.save(place)?;
    for slot in Slot::ALL {
        home::write(&place.node_config(slot), &cluster::node_toml(place, &cluster, &settings, slot))?;
    }
    // Until it is told to stay, the supervisor ends when this is dropped.
    let mut supervisor = None;
    let step = ctx.step("events", "copying the nodes' events");
    start::supervisor(place, &mut supervisor).await?;
    let tried_all =
        async || Ok(talk::view(place).await?.nodes.iter().all(|node| node.state != NodeState::Never));
    ctx.until_true(ctx.patience(EVENTS_MAX), tried_all).await?;
    talk::deed(place, &Ask::Keep, talk::ANSWER_MAX).await?;
    step.done("");
    Ok(Attached { attachment, console: console::address(ctx).await, view: talk::view(place).await? })
}
