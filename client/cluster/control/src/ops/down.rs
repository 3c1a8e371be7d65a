//! `plait down` stops all processes of a cluster, regardless of the cluster's state.
//!
//! The command first asks the supervisor to stop them. If no supervisor answers, the command stops the
//! recorded processes itself. It checks both pid and start time, so it never stops another program that
//! reuses a pid.

use crate::context::Context;
use crate::fail::{Fail, Res};
use crate::home::{Lock, Place};
use crate::process::tree::{self, Table};
use crate::process::{self, Process};
use crate::slot::Slot;
use crate::supervise::talk::{self, Ask, Pids};
use crate::supervise::{self, plan};
use std::time::Duration;

/// Timeout for the supervisor to shut down all three nodes cleanly. After that, they are ended one by one.
const ORDERED_MAX: Duration = Duration::from_secs(50);
/// Number of attempts, in case other commands start a new supervisor in the meantime.
const ROUNDS_MAX: usize = 3;
/// Longest wait for another `up` or `down` of this cluster.
pub const BUSY_MAX: Duration = Duration::from_secs(60);

/// Takes the lock which ensures that only one `up` or `down` works on a cluster at a time.
pub fn only_me(place: &Place) -> Res<Lock> {
    let lock = Lock::take(&place.run().join("verb.lock"), BUSY_MAX)?;
    lock.ok_or_else(|| {
        Fail::timeout(
            format!("another `up` or `down` of '{}' is under way", place.name),
            format!(
                "{} has been locked for {} s",
                place.run().join("verb.lock").display(),
                BUSY_MAX.as_secs()
            ),
        )
        .next("wait for it, or end it with Ctrl-C where it runs")
    })
}

/// A cluster that was stopped.
pub struct Down {
    /// Names of the processes that were ended.
    pub ended: Vec<String>,
    /// True if the cluster's directory was gone before its processes.
    pub was_deleted: bool,
    /// Names of the user's own files, which stay in a directory that was wiped.
    pub kept: Vec<String>,
}

/// Stops the cluster. With `wipe`, also removes its files.
pub async fn down(ctx: &Context, wipe: bool) -> Res<Down> {
    let place = &ctx.place;
    if !place.is_own() {
        // The cluster's processes may still run and hold the ports. They would exit by themselves, but not at once.
        let left = end_lost(place)?;
        return if left.is_empty() {
            Err(place.check_own().err().filter(|_| place.exists()).unwrap_or_else(|| place.missing()))
        } else {
            Ok(Down { ended: left, was_deleted: true, kept: Vec::new() })
        };
    }
    place.make()?;
    let lock = only_me(place)?;
    let step =
        ctx.step("stop", if place.is_attached() { "detaching" } else { "stopping the nodes gracefully" });
    let ended = end(place).await?;
    step.done(&match ended.len() {
        0 if place.is_attached() => String::new(),
        0 => "nothing ran".into(),
        _ => ended.join(", "),
    });
    drop(lock);

    let mut kept = Vec::new();
    if wipe {
        let step = ctx.step("wipe", format!("removing {}", place.dir().display()));
        crate::mounts::remove(place);
        kept = place.remove()?;
        crate::operation::journal::remove(place)?;
        step.done("");
    }
    Ok(Down { ended, was_deleted: false, kept })
}

/// Ends all processes of a cluster, and returns their names.
pub async fn end(place: &Place) -> Res<Vec<String>> {
    let mut ended = Vec::new();
    for _ in 0..ROUNDS_MAX {
        let before = Pids::read(place);
        let mut running: Vec<(String, Process)> =
            before.alive().map(|(name, process)| (name.to_owned(), process.clone())).collect();
        running.reverse();
        ended.extend(running.iter().map(|(name, _)| name.clone()));
        // If the supervisor fails to end the nodes, `sweep` below ends them.
        let _ = talk::ask(place, &Ask::Down, ORDERED_MAX).await;
        if let Some(supervisor) = &before.supervisor
            && !supervisor.end(Duration::from_secs(3))
        {
            return Err(immortal("the supervisor", supervisor));
        }
        // While this command holds the supervisor's lock, no other supervisor can start and take over the nodes.
        if let Some(_lock) = supervise::lock(place)? {
            sweep(place, running, &mut ended)?;
            return Ok(ended);
        }
    }
    Err(Fail::timeout(
        "the cluster does not stay down",
        "other `plait` commands started a supervisor again and again",
    )
    .next("end the program that runs these commands, then `plait down` again"))
}

/// Stops nodes that have no supervisor. This covers the `recorded` processes and any other `plait-node` that
/// uses this cluster's configuration.
fn sweep(place: &Place, recorded: Vec<(String, Process)>, ended: &mut Vec<String>) -> Res<()> {
    end_programs(place)?;
    let mut all = recorded;
    all.extend(talk::unit_processes(place));
    for slot in Slot::ALL {
        for process in process::with_arguments("plait-node", "--config", &place.node_config(slot)) {
            if all.iter().all(|(_, known)| *known != process) {
                ended.push(slot.to_string());
                all.push((slot.to_string(), process));
            }
        }
    }
    for (name, process) in &all {
        if !process.end(Duration::from_secs(3)) {
            return Err(immortal(name, process));
        }
    }
    // Killed processes leave their mounts and sockets behind.
    clear_mounts(place)?;
    let sockets = Slot::ALL.into_iter().flat_map(|slot| {
        let admin = place.admin_socket(slot);
        [plait_proto::forwarded::socket(&admin), admin, place.peer_socket(slot)]
    });
    for file in
        sockets.chain([place.socket(), place.pids(), place.unit_pids(), place.plan(), place.program_pids()])
    {
        let _ = std::fs::remove_file(file);
    }
    Ok(())
}

/// Ends the programs that have no supervisor. Those that are not recorded are found by their logs.
fn end_programs(place: &Place) -> Res<bool> {
    let mut leaders = Table::read().leaders_writing_to(&place.dir().join("logs"));
    leaders.extend(plan::records(place).into_iter().filter_map(|record| record.process));
    // A real server writes its data before it ends.
    let patience = Duration::from_secs(if place.real().exists() { 20 } else { 3 });
    match tree::end(&leaders, &place.dir(), patience) {
        Some(process) => Err(immortal("a program of the site", &process)),
        None => Ok(!leaders.is_empty()),
    }
}

fn clear_mounts(place: &Place) -> Res<()> {
    for slot in Slot::ALL {
        plait_mount::clear(&place.mount(slot)).map_err(|error| {
            Fail::unfit("the files of a node that has ended are still mounted", error.to_string())
        })?;
    }
    Ok(())
}

/// Ends the processes of a cluster whose directory was deleted. They are found by their arguments.
fn end_lost(place: &Place) -> Res<Vec<String>> {
    let supervisor = process::with_arguments("plait", "--data-dir", &place.home);
    let supervisor =
        supervisor.into_iter().filter(|process| process.has_arguments(&["supervise", "--name", &place.name]));
    let mut all: Vec<(String, Process)> =
        supervisor.map(|process| ("the supervisor".to_owned(), process)).collect();
    for slot in Slot::ALL {
        let nodes = process::with_arguments("plait-node", "--config", &place.node_config(slot));
        all.extend(nodes.into_iter().map(|process| (slot.to_string(), process)));
    }
    for (name, process) in &all {
        if !process.end(Duration::from_secs(3)) {
            return Err(immortal(name, process));
        }
    }
    // A folder of the user's may have this name now. Its programs, and its empty folders, are none of the cluster's.
    if all.is_empty() && place.check_own().is_err() {
        return Ok(Vec::new());
    }

    let site = end_programs(place)?.then(|| "the site".to_owned());
    let has_mounts = place.mounts().exists();
    clear_mounts(place)?;
    // The mount points could not be removed when the cluster's directory was deleted, so remove them now.
    if has_mounts {
        crate::mounts::remove(place);
        [place.mounts(), place.dir()].into_iter().for_each(|dir| drop(std::fs::remove_dir(dir)));
    }
    Ok(all.into_iter().map(|(name, _)| name).chain(site).collect())
}

fn immortal(name: &str, process: &Process) -> Fail {
    Fail::timeout(
        format!("{name} does not end"),
        format!("pid {} still exists 5 s after SIGKILL", process.pid),
    )
    .next("it waits in the kernel, probably for its disk: see `dmesg`, then `plait down` again")
}
