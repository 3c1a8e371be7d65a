//! The network between the real servers: a user and network namespace in which node N has the address 127.0.1.N.
//!
//! One unit holds the namespace, and keeps its firewall equal to the faults that the supervisor has recorded. A rule
//! drops a packet when it arrives, so its sender notices nothing. Clients come from 127.0.0.1, and no rule meets them.
//! Invariant: rules are only ever made in a namespace that has no interface but its own loopback, which is still down.

use crate::{Service, tools};
use plait_supervisor::cluster::Cluster;
use plait_supervisor::context::Context;
use plait_supervisor::fail::{Fail, Res};
use plait_supervisor::faults::{self, Fault};
use plait_supervisor::home::{self, Place};
use plait_supervisor::process::Process;
use plait_supervisor::slot::Slot;
use plait_supervisor::supervise::talk::Pids;
use serde::{Deserialize, Serialize};
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::process::Command;
use std::time::{Duration, Instant};
use tokio::signal::unix::Signal;

/// The options with which `unshare` makes the namespace.
pub(crate) const UNSHARE: [&str; 3] = ["--user", "--map-root-user", "--net"];
const LOOK_EVERY: Duration = Duration::from_millis(50);
/// Longest wait for the namespace, and for a change of its rules.
const WAIT_MAX: Duration = Duration::from_secs(20);

/// The record of the unit that holds the namespace.
#[derive(Serialize, Deserialize)]
struct Held {
    process: Process,
    /// The rules that are in effect.
    rules: String,
}

impl Held {
    fn path(place: &Place) -> PathBuf {
        place.run().join("network.json")
    }

    fn read(place: &Place) -> Option<Held> {
        let held: Held = serde_json::from_str(&std::fs::read_to_string(Held::path(place)).ok()?).ok()?;
        held.process.alive().then_some(held)
    }
}

pub(crate) fn ip(slot: Slot) -> Ipv4Addr {
    Ipv4Addr::new(127, 0, 1, slot.get())
}

/// The address of a node's GlusterFS, which has a network of its own behind this one.
pub(crate) fn routed_ip(slot: Slot) -> Ipv4Addr {
    Ipv4Addr::new(10, 0, slot.get(), 2)
}

pub(crate) fn address(slot: Slot, port: u16) -> SocketAddr {
    (ip(slot), port).into()
}

/// The node that has this address.
pub(crate) fn slot_at(ip: &str) -> Option<Slot> {
    Slot::ALL.into_iter().find(|slot| self::ip(*slot).to_string() == ip)
}

/// The commands of `nft` that replace all rules by those for these faults, in one transaction.
fn rules(faults: &[Fault], has_gluster: bool) -> String {
    let routed = if has_gluster { chain("routes", "forward", routed_ip, faults) } else { String::new() };
    format!("add table ip plait\n{}{routed}", chain("links", "input", ip, faults))
}

fn chain(name: &str, hook: &str, ip: fn(Slot) -> Ipv4Addr, faults: &[Fault]) -> String {
    let mut text = format!(
        "add chain ip plait {name} {{ type filter hook {hook} priority 0; }}\nflush chain ip plait {name}\n"
    );
    for (way, rule) in faults::rules(faults) {
        let share = match rule.loss_per_mille {
            _ if rule.cut => String::new(),
            0 => continue,
            1000.. => String::new(),
            per_mille => format!("numgen random mod 1000 < {per_mille} "),
        };
        text += &format!(
            "add rule ip plait {name} ip saddr {} ip daddr {} {share}drop\n",
            ip(way.from),
            ip(way.to)
        );
    }
    text
}

/// The rules for the faults that stand. `None` while the supervisor has no record.
fn wanted(place: &Place, has_gluster: bool) -> Option<String> {
    Pids::read(place).view.map(|view| rules(&view.faults, has_gluster))
}

pub(crate) fn call(program: &str, words: &[&str]) -> Res<String> {
    let failed = |why: String| Fail::unfit(format!("`{program}` has failed in the servers' namespace"), why);
    let output =
        Command::new(tools::find(program)?).args(words).output().map_err(|e| failed(e.to_string()))?;
    if !output.status.success() {
        return Err(failed(String::from_utf8_lossy(&output.stderr).into_owned()));
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// Holds the new namespace in which this process was started, until SIGTERM.
pub(crate) async fn hold(place: &Place, mut term: Signal) -> Res<()> {
    if !call("ip", &["-oneline", "link", "show", "up"])?.trim().is_empty() {
        return Err(Fail::usage("this unit needs a new network namespace", "it changes the firewall")
            .next("leave its start to `plait up`"));
    }
    call("ip", &["link", "set", "lo", "up"])?;
    let has_gluster = Cluster::load(place)?.real().contains(&Service::Files);
    let mut held = Held { process: Process::myself(), rules: String::new() };
    loop {
        if let Some(rules) = wanted(place, has_gluster).filter(|rules| *rules != held.rules) {
            call("nft", &[&rules])?;
            held.rules = rules;
            home::replace(&Held::path(place), &serde_json::to_string(&held).expect("a record is JSON"))?;
        }
        if tokio::time::timeout(LOOK_EVERY, term.recv()).await.is_ok() {
            // The servers end now too, and need their links to leave in order.
            return call("nft", &[&rules(&[], has_gluster)]).map(drop);
        }
    }
}

/// Moves this process into the namespace, and returns the process that holds it. The caller must have only one thread.
/// Its sockets stay in the network in which they were made. With `stays_root` it keeps its rights on the machine.
pub(crate) fn enter(place: &Place, stays_root: bool) -> Res<Process> {
    let failed = |why: String| Fail::unfit("can't enter the servers' network namespace", why);
    let began = Instant::now();
    let holder = loop {
        match Held::read(place) {
            Some(held) => break held.process,
            None if began.elapsed() > WAIT_MAX => {
                return Err(failed(format!("{} does not run", crate::plan::NETWORK)));
            }
            None => std::thread::sleep(LOOK_EVERY),
        }
    };
    plait_system::process::join_network(holder.pid, !stays_root).map_err(|e| failed(e.to_string()))?;
    Ok(holder)
}

/// Waits until the faults that stand are in effect between the real servers, if the cluster has any.
pub async fn settle(ctx: &Context) -> Res<()> {
    let (place, began) = (&ctx.place, Instant::now());
    let real = Cluster::load(place)?.real();
    let has_gluster = real.contains(&Service::Files);
    while began.elapsed() < WAIT_MAX {
        if real.is_empty()
            || Held::read(place).is_some_and(|held| Some(held.rules) == wanted(place, has_gluster))
        {
            return Ok(());
        }
        tokio::time::sleep(LOOK_EVERY / 5).await;
    }
    let unit = crate::plan::NETWORK;
    Err(Fail::timeout(
        "the links between the real servers have not changed",
        format!("{unit} does not answer"),
    )
    .next(ctx.command(&format!("logs {unit}")))
    .next(ctx.command("heal")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use plait_library::LinkRule;

    #[test]
    fn each_direction_of_a_fault_has_one_rule() {
        let fault = |links, rule| {
            let ways = faults::ways(links).expect("links");
            Fault { id: String::new(), text: String::new(), ways, rule, clocks: Vec::new(), since: 0 }
        };
        let cut = fault("n1>n2", LinkRule { cut: true, ..LinkRule::default() });
        let lossy = fault("n1-n2", LinkRule { loss_per_mille: 50, ..LinkRule::default() });
        assert_eq!(
            rules(&[cut, lossy], false).strip_prefix(&rules(&[], false)),
            Some(
                "add rule ip plait links ip saddr 127.0.1.1 ip daddr 127.0.1.2 drop\n\
                 add rule ip plait links ip saddr 127.0.1.2 ip daddr 127.0.1.1 numgen random mod 1000 < 50 drop\n"
            )
        );
    }
}
