//! `plait bootstrap`: forced recovery from one node's data when the data of the two others is lost.
//!
//! The command first opens each node's data as the node would at startup, to exclude damaged copies. Two good
//! copies are a majority and need no forced recovery. Nothing is deleted: the other nodes' files are moved
//! aside.

use super::up::{self, Up};
use crate::cluster::{self, Cluster};
use crate::context::Context;
use crate::fail::{Code, Fail, Res};
use crate::home::Place;
use crate::slot::Slot;
use crate::supervise::talk;
use serde::Deserialize;
use std::path::Path;
use std::process::{Output, Stdio};
use std::time::Duration;

/// Timeout for the forced recovery, and also for opening one node's data.
const WORK_MAX: Duration = Duration::from_secs(60);

/// The data on one node's disk.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Copy {
    Sound(Reach),
    Damaged(String),
    Missing,
}

/// The last log position of an undamaged copy.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
struct Reach {
    term: u64,
    log_end: u64,
}

impl Copy {
    fn words(&self, slot: Slot) -> String {
        match self {
            Copy::Sound(Reach { term, log_end }) => {
                format!("{slot} is sound: its log ends at entry {log_end}, written in term {term} or before")
            }
            Copy::Damaged(why) => format!("{slot} can't be used: {why}"),
            Copy::Missing => format!("{slot} has no data"),
        }
    }
}

/// The kind of recovery that is possible with the nodes' remaining data.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Plan {
    /// Two or three copies can be used. They are a majority, so no forced recovery is needed.
    NotNeeded,
    /// No copy can be used.
    Impossible,
    /// Only this node's copy can be used.
    From(Slot),
}

fn plan(copies: &[Copy; 3]) -> Plan {
    let sound = |slot: &Slot| matches!(copies[slot.at()], Copy::Sound(_));
    let sound: Vec<Slot> = Slot::ALL.into_iter().filter(sound).collect();
    match sound.as_slice() {
        [] => Plan::Impossible,
        [one] => Plan::From(*one),
        _ => Plan::NotNeeded,
    }
}

pub async fn bootstrap(ctx: &Context, node: Option<Slot>, accepted: bool) -> Res<Up> {
    crate::cluster::need_three(&ctx.place, "it has no other nodes that could be lost")?;
    let place = &ctx.place;
    Cluster::load(place)?;
    if let Some(up) = up::from_old_data(ctx, accepted).await? {
        return Ok(up);
    }
    if talk::view(place).await.is_ok_and(|view| !view.nodes.iter().all(|node| node.is_down())) {
        return Err(Fail::state(
            "the cluster is up",
            "bootstrap opens the nodes' files, which nobody else may use then",
        )
        .next(format!("{}, then {}", ctx.command("down"), ctx.command("bootstrap"))));
    }
    let program = cluster::sibling("plait-node")?;
    let mut copies = [Copy::Missing, Copy::Missing, Copy::Missing];
    for slot in Slot::ALL {
        let step = ctx.step("check", format!("looking at {slot}'s files"));
        copies[slot.at()] = look(ctx, &program, slot).await?;
        step.done("");
    }
    let told = Slot::ALL.map(|slot| copies[slot.at()].words(slot)).join("\n");
    let sound = match plan(&copies) {
        Plan::From(sound) => sound,
        Plan::NotNeeded => return Err(not_needed(ctx, &copies, told)),
        Plan::Impossible => {
            return Err(Fail::state("no node has usable data", told)
                .next("restore a node's directory, from a backup or a disk that is not mounted")
                .next(format!(
                    "start with an empty cluster: {}, then {}",
                    ctx.command("down --wipe"),
                    ctx.command("up")
                )));
        }
    };
    let command = ctx.command(&format!("bootstrap --node {sound} --i-accept-data-loss"));
    if let Some(other) = node.filter(|node| *node != sound) {
        return Err(
            Fail::state(format!("{other} has no usable data"), told).next(format!("use {sound}: {command}"))
        );
    }
    if !accepted || node.is_none() {
        let loss = format!(
            "{told}\nWhat was acknowledged after the end of {sound}'s log is lost for good. The other nodes' files \
             are kept aside."
        );
        return Err(Fail::new(Code::Unsafe, format!("bootstrap from {sound} needs your confirmation"), loss)
            .next("first look for the directories of the other nodes: with one of them nothing is lost")
            .next(command));
    }
    let step = ctx.step("bootstrap", format!("making {sound} the whole cluster"));
    recover(ctx, &program, sound).await?;
    for other in sound.others() {
        if let Some(aside) = cluster::put_aside(place, other)? {
            ctx.note(&format!("{other}'s old files are kept in {aside}"));
        }
    }
    step.done("the others start empty and get all data from it");
    up::up(ctx, &up::Options::default(), Some(sound)).await
}

fn not_needed(ctx: &Context, copies: &[Copy; 3], told: String) -> Fail {
    let fail = Fail::state("no bootstrap is needed: two of three copies are a majority", told);
    let fail = fail.next(ctx.command("up"));
    match Slot::ALL.into_iter().find(|slot| matches!(copies[slot.at()], Copy::Damaged(_))) {
        Some(slot) => {
            fail.next(format!("then fill {slot} again: {}", ctx.command(&format!("start {slot} --refill"))))
        }
        None => fail,
    }
}

/// Opens a node's data as the node would at startup, but changes nothing.
async fn look(ctx: &Context, program: &Path, slot: Slot) -> Res<Copy> {
    if ctx.place.is_empty(slot) {
        return Ok(Copy::Missing);
    }
    let output = plait_node(ctx, program, &["check"], slot).await?;
    if !output.status.success() {
        return Ok(Copy::Damaged(last_line(&output)));
    }
    let reach = serde_json::from_slice(&output.stdout);
    reach.map(Copy::Sound).map_err(|e| Fail::bug("plait-node did not say where a copy ends", e))
}

async fn recover(ctx: &Context, program: &Path, slot: Slot) -> Res<()> {
    let output = plait_node(ctx, program, &["bootstrap", "--i-accept-data-loss"], slot).await?;
    if output.status.success() {
        return Ok(());
    }
    Err(Fail::state(format!("{slot} can't be made the whole cluster"), last_line(&output))
        .next("restore the directory of one more node")
        .next(format!(
            "start with an empty cluster: {}, then {}",
            ctx.command("down --wipe"),
            ctx.command("up")
        )))
}

async fn plait_node(ctx: &Context, program: &Path, words: &[&str], slot: Slot) -> Res<Output> {
    let child = tokio::process::Command::new(program)
        .args(words)
        .arg("--config")
        .arg(config(&ctx.place, slot)?)
        .stdin(Stdio::null())
        .kill_on_drop(true)
        .output();
    match tokio::time::timeout(ctx.patience(WORK_MAX), child).await {
        Ok(Ok(output)) => Ok(output),
        Ok(Err(e)) => Err(Fail::unfit(format!("can't run {}", program.display()), e.to_string())),
        Err(_) => Err(Fail::timeout(
            format!("checking {slot}'s files took too long"),
            format!("`plait-node {}` did not end within {} s", words[0], ctx.patience(WORK_MAX).as_secs()),
        )
        .next("give it more time: --timeout 5m")),
    }
}

/// Finds the configuration that the last `plait up` wrote for a node.
fn config(place: &Place, slot: Slot) -> Res<std::path::PathBuf> {
    let path = place.node_config(slot);
    if path.exists() {
        return Ok(path);
    }
    Err(Fail::state(format!("{slot} has no configuration"), format!("{} is missing", path.display()))
        .next("`plait up` writes it, even if the nodes then can't start"))
}

/// The last line that `plait-node` printed, without the program's name.
fn last_line(output: &Output) -> String {
    let text = String::from_utf8_lossy(&output.stderr);
    let line = text.lines().last().unwrap_or("it gave no reason");
    line.strip_prefix("plait-node: ").unwrap_or(line).to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_sound_copies_count() {
        let sound = || Copy::Sound(Reach { term: 3, log_end: 9 });
        let damaged = || Copy::Damaged("a flipped bit".into());
        assert_eq!(plan(&[sound(), sound(), damaged()]), Plan::NotNeeded);
        assert_eq!(plan(&[damaged(), sound(), damaged()]), Plan::From(Slot::ALL[1]));
        assert_eq!(plan(&[damaged(), Copy::Missing, sound()]), Plan::From(Slot::ALL[2]));
        assert_eq!(plan(&[damaged(), Copy::Missing, Copy::Missing]), Plan::Impossible);
    }
}
