//! The keeper of one node's GlusterFS: glusterd with its brick and its healer, and the node's mount.
//!
//! GlusterFS needs root, has its paths built in, and lets its daemons leave their session. So each node gets namespaces
//! for mounts and processes (`node.sh`). Its daemons can't be given a source address, so it gets one for the network
//! too, with a link to the servers' namespace, which routes and drops. Only the mount is among the machine's mounts.

mod brick;
mod watch;

use crate::health::TRY_WRITE;
use crate::keeper::{self, Keeper, text_of};
use crate::network::{call, routed_ip};
use crate::{data, tools};
use plait_supervisor::fail::{Fail, Res};
use plait_supervisor::home::{self, Place};
use plait_supervisor::slot::Slot;
use rustix::process::Signal;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::rc::Rc;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpListener;
use tokio::process::{Child, Command};
use watch::Watch;

/// The options with which `unshare` makes a node's namespaces.
pub(crate) const UNSHARE: [&str; 7] =
    ["--net", "--mount", "--propagation=private", "--pid", "--fork", "--kill-child", "--mount-proc"];
/// The settings of Debian's package.
const GLUSTERD: &str = "volume management
    type mgmt/glusterd
    option working-directory /var/lib/glusterd
    option transport-type socket
    option transport.socket.keepalive-time 10
    option transport.socket.keepalive-interval 2
    option transport.socket.read-fail-log off
    option ping-timeout 0
    option event-threads 1
end-volume
";
/// The level of features on which the peers agree: that of GlusterFS 10.
const OPERATING_VERSION: u32 = 100_000;
/// This file says that the node has been part of the started volume.
const JOINED: &str = "joined";

/// The directory of a node's GlusterFS.
pub fn dir(place: &Place, slot: Slot) -> PathBuf {
    data::dir(place, slot).join("gluster")
}

/// True if the node's brick has been part of the volume, and so has a copy of the files.
fn has_joined(place: &Place, slot: Slot) -> bool {
    dir(place, slot).join(JOINED).exists()
}

/// The reason why the loss of these nodes' bricks may lose files: no other brick is known to have them all.
pub(crate) fn risk_of_losing(place: &Place, slots: &[Slot]) -> Option<String> {
    let lost = slots.iter().find(|slot| has_joined(place, **slot))?;
    let is_whole = |slot: Slot| {
        has_joined(place, slot) && slot.others().all(|other| brick::missed(&brick(place, other), slot) == 0)
    };
    let is_safe = Slot::ALL.into_iter().any(|slot| !slots.contains(&slot) && is_whole(slot));
    (!is_safe).then(|| format!("the brick of {lost} may have the only copy of some files"))
}

/// The directory in which a node has its copy of the files.
pub fn brick(place: &Place, slot: Slot) -> PathBuf {
    dir(place, slot).join("brick/files")
}

/// Writes the node's identity and its peers. They are fixed, so a node that has lost its disk is known to the others.
fn prepare(dir: &Path, slot: Slot) -> Res<()> {
    let (id, state) =
        (|slot: Slot| format!("00000000-0000-4000-8000-{:012}", slot.get()), dir.join("state/glusterd"));
    for dir in [dir.join("log/glusterfs"), dir.join("brick"), state.join("peers")] {
        home::make_dir(&dir)?;
    }
    home::replace(&dir.join("state/glusterd.vol"), GLUSTERD)?;
    let info = state.join("glusterd.info");
    if info.exists() {
        return Ok(());
    }
    for peer in slot.others() {
        let text = format!("uuid={}\nstate=3\nhostname1={}\n", id(peer), routed_ip(peer));
        home::replace(&state.join("peers").join(id(peer)), &text)?;
    }
    home::replace(&info, &format!("UUID={}\noperating-version={OPERATING_VERSION}\n", id(slot)))
}

/// Joins the network of the process `pid` to the servers' namespace, in which the keeper is.
fn link(slot: Slot, pid: &str) -> Res<()> {
    let (name, forward) = (slot.to_string(), Path::new("/proc/sys/net/ipv4/ip_forward"));
    if text_of(forward).trim() != "1" {
        std::fs::write(forward, "1").map_err(|e| Fail::file("write", forward, &e))?;
    }
    // The kernel may not have removed the link of the last start yet.
    let _ = call("ip", &["link", "delete", &name]);
    call("ip", &["link", "add", &name, "type", "veth", "peer", "name", "eth0", "netns", pid])?;
    call("ip", &["address", "add", &format!("10.0.{}.1/24", slot.get()), "dev", &name])?;
    call("ip", &["link", "set", &name, "up"]).map(drop)
}

/// Starts the node's daemons, and waits until the volume is started. Returns the process that holds them, and its id.
async fn start(keeper: &Keeper) -> Res<(Child, String)> {
    let Keeper { place, slot, dir, .. } = keeper;
    let sources: Vec<PathBuf> =
        slot.others().filter(|it| has_joined(place, *it)).map(|it| brick(place, it)).collect();
    prepare(dir, *slot)?;
    brick::refill(&brick(place, *slot), *slot, &sources)?;
    let creates = *slot == Slot::ALL[0] && sources.is_empty() && !has_joined(place, *slot);
    let task = if creates { "create" } else { "join" };
    let mut command = Command::new(tools::find("unshare")?);
    command.args(UNSHARE).args(["/bin/sh", "-c", include_str!("gluster/node.sh"), "gluster"]);
    command.args([&slot.get().to_string(), task]).current_dir(dir);
    let child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).kill_on_drop(true).spawn();
    let mut child = child.map_err(|e| Fail::unfit("can't start GlusterFS", e.to_string()))?;
    let pid = child.id().expect("it was not waited for").to_string();
    let mut said = BufReader::new(child.stdout.take().expect("it is piped")).lines();
    let mut says = async |word: &str| match said.next_line().await {
        Ok(Some(line)) if line == word => Ok(()),
        _ => Err(Fail::state("GlusterFS has ended during its start", "the lines above say why")),
    };
    says("apart").await?;
    link(*slot, &pid)?;
    // If the script has ended, the next line is missing too.
    let _ = child.stdin.take().expect("it is piped").write_all(b"\n").await;
    says("started").await?;
    home::replace(&dir.join(JOINED), "")?;
    Ok((child, pid))
}

/// Removes the mount, and leaves a mount point that takes no writes.
fn close(point: &Path) -> Result<(), plait_mount::Error> {
    while plait_system::file::detach(point).is_ok() {}
    plait_mount::block(point)
}

pub(crate) async fn keep(keeper: Rc<Keeper>, mut ports: Vec<TcpListener>) -> Res<()> {
    let (point, watch) = (keeper.place.mount(keeper.slot), Watch::new(&keeper));
    let unfit = |why: String| Fail::unfit(format!("the files can't be mounted in {}", point.display()), why);
    let (asked, mount) = (watch.clone(), point.clone());
    keeper::report(ports.pop().expect("it has a port"), move |path| {
        let (watch, mount, tries_write) = (asked.clone(), mount.clone(), path == TRY_WRITE);
        async move { if tries_write { watch.try_write(mount).await } else { watch.health() } }
    });
    // A killed keeper leaves its mount, which is dead.
    plait_mount::clear(&point).map_err(|e| unfit(e.to_string()))?;
    let (mut daemons, pid) = start(&keeper).await?;

    plait_mount::open(&point).map_err(|e| unfit(e.to_string()))?;
    let mut command = Command::new(tools::find("nsenter")?);
    command.args(["--net", "--target", &pid]).arg(tools::find("glusterfs")?);
    command.args(["--no-daemon", "--volfile-id=files", "--log-file=/dev/stderr", "--log-level=WARNING"]);
    // GlusterFS reads from the brick that has the mount's host name. Here all three have it, so the brick is named.
    command.arg("--xlator-option=files-replicate-0.choose-local=off");
    command.arg(format!("--xlator-option=files-replicate-0.read-subvolume-index={}", keeper.slot.at()));
    command.arg(format!("--volfile-server={}", routed_ip(keeper.slot))).arg(&point);
    command.current_dir(&keeper.dir).stdin(Stdio::null()).kill_on_drop(true);
    let client = keeper.spawn(&mut command, Signal::TERM)?;
    watch.begin(point.clone());
    let ended = tokio::select! {
        ended = keeper.outlive(client) => ended,
        _ = daemons.wait() => Err(Fail::state("glusterd has ended", "the lines above say why")),
        never = watch.tell(&keeper) => never,
    };
    let _ = daemons.kill().await;
    close(&point).map_err(|e| unfit(e.to_string()))?;
    ended
}
