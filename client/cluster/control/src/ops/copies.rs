//! Finds out what is left of a cluster's data on each node, and which command makes the cluster serve again.
//!
//! A running node describes its own copy. The files of a stopped node are opened as the node would open them. The
//! decision is [`plait_base::reach::way`].

use super::ready;
use crate::account::{self, Account, NodeStatus};
use crate::cluster;
use crate::context::Context;
use crate::fail::{Code, Fail, Res};
use crate::slot::Slot;
use crate::supervise::talk::{self, View};
use plait_base::reach::{self, Reach, Way};
use serde_json::Value;
use std::process::{Output, Stdio};
use std::time::Duration;

/// Timeout for a run of `plait-node` on a node's files, beside the time for reading them.
const WORK_MAX: Duration = Duration::from_secs(60);
/// The exit code of a node that can't use its files.
const UNUSABLE: i32 = 6;

/// The data on one node's disk.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Copy {
    Sound(Reach),
    Damaged(String),
    Missing,
    /// The node has files that can't be looked at now, for example because its process is frozen.
    Unknown,
}

impl Copy {
    /// Reads the status of a node, or the output of `plait-node check`, which has the same field `reach`.
    fn of(document: &Value) -> Copy {
        let reach = NodeStatus::read(document).reach;
        reach.map_or(Copy::Unknown, |reach| reach.map_or(Copy::Missing, Copy::Sound))
    }
}

/// The copies of all three nodes.
#[derive(Debug, Clone)]
pub(super) struct Copies([Copy; 3]);

impl Copies {
    /// What the nodes and their supervisor say. Opens no files.
    pub fn reported(ctx: &Context, view: Option<&View>, accounts: &[Account; 3]) -> Copies {
        Copies(Slot::ALL.map(|slot| match view.map(|view| view.node(slot)) {
            _ if accounts[slot.at()].answered() => Copy::of(&accounts[slot.at()].json()),
            _ if ctx.place.is_empty(slot) => Copy::Missing,
            Some(node) if node.is_down() && node.exit_code == Some(UNUSABLE) => {
                Copy::Damaged(node.reason().into())
            }
            _ => Copy::Unknown,
        }))
    }

    /// Looks at all copies. Those of the nodes in `lost` count as missing.
    pub async fn without(ctx: &Context, lost: &[Slot]) -> Res<Copies> {
        let view = talk::view(&ctx.place).await.ok();
        let accounts = account::all(&ctx.place, talk::ANSWER_MAX).await;
        let mut copies = Copies::reported(ctx, None, &accounts);
        for slot in Slot::ALL {
            let is_down = view.as_ref().is_none_or(|view| view.node(slot).is_down());
            if lost.contains(&slot) {
                copies.0[slot.at()] = Copy::Missing;
            } else if copies.0[slot.at()] == Copy::Unknown && is_down && !is_locked(ctx, slot) {
                let step = ctx.step("check", format!("looking at {slot}'s files"));
                copies.0[slot.at()] = open(ctx, slot).await?;
                step.done("");
            }
        }
        Ok(copies)
    }

    pub fn reach(&self, slot: Slot) -> Option<&Reach> {
        match &self.0[slot.at()] {
            Copy::Sound(reach) => Some(reach),
            _ => None,
        }
    }

    /// `None` if the answer depends on a copy that can't be looked at.
    pub fn way(&self) -> Option<Way> {
        let way = reach::way(&Slot::ALL.map(|slot| self.reach(slot)));
        (way == Way::Election || !self.0.contains(&Copy::Unknown)).then_some(way)
    }

    /// True if it is certain that these copies can't elect a leader.
    pub fn lack_majority(&self) -> bool {
        let may_count = self.0.iter().filter(|copy| matches!(copy, Copy::Sound(_) | Copy::Unknown)).count();
        may_count < 2 || self.way().is_some_and(|way| way != Way::Election)
    }

    /// True if it is certain that these nodes wait in vain for a leader. The node of a forced recovery does not, because
    /// it is the only voter.
    pub fn never_elect(&self) -> bool {
        let is_only_voter = |it: &Reach| it.voters == [it.member] && it.last_voters == [it.member];
        let elects_itself = Slot::ALL.into_iter().filter_map(|slot| self.reach(slot)).any(is_only_voter);
        !elects_itself && self.way().is_some_and(|way| way != Way::Election)
    }

    pub fn damaged(&self) -> Option<Slot> {
        Slot::ALL.into_iter().find(|slot| matches!(self.0[slot.at()], Copy::Damaged(_)))
    }

    /// One line for each of these nodes.
    pub fn words(&self, slots: impl IntoIterator<Item = Slot>) -> String {
        let line = |slot: Slot| match &self.0[slot.at()] {
            Copy::Sound(reach) if reach.last_index == 0 => format!("{slot} has received no data yet"),
            Copy::Sound(reach) => {
                let is_outdated =
                    slot.others().filter_map(|other| self.reach(other)).any(|it| reach.is_outdated_by(it));
                let remark = match () {
                    _ if is_outdated => "; but it is an older copy than the others remember",
                    _ if !reach.votes() => "; but it was still joining, and has no vote",
                    _ => "",
                };
                let Reach { last_index, last_term, .. } = reach;
                format!(
                    "{slot} is sound: its log ends at entry {last_index}, written in term {last_term}{remark}"
                )
            }
            Copy::Damaged(why) => format!("{slot} can't be used: {why}"),
            Copy::Missing => format!("{slot} has no data"),
            Copy::Unknown => format!("{slot} does not say what it has"),
        };
        slots.into_iter().map(line).collect::<Vec<_>>().join("\n")
    }

    /// Adds the step after which the cluster serves again.
    pub fn advise(&self, ctx: &Context, fail: Fail) -> Fail {
        match self.way() {
            Some(Way::Election) => {
                fail.next(format!("start all nodes, and wait until they serve: {}", ctx.command("up")))
            }
            Some(Way::Bootstrap(at)) => {
                let slot = Slot::ALL[at];
                fail.next(format!("begin again from what {slot} has: {}", bootstrap_command(ctx, slot)))
            }
            Some(Way::Lost) => fail.next(format!(
                "begin with nothing: {}, then {}",
                ctx.command("down --wipe"),
                ctx.command("up")
            )),
            None => fail.next(format!(
                "see which copies are sound: {}, then {}",
                ctx.command("down"),
                ctx.command("bootstrap")
            )),
        }
    }

    /// The failure of a command that has waited for nodes which can't elect a leader.
    pub fn refusal(&self, ctx: &Context) -> Fail {
        let fail = Fail::new(
            Code::Unsafe,
            "the nodes that have data are no majority of the voters",
            self.words(Slot::ALL),
        );
        self.advise(
            ctx,
            fail.next("put a lost directory back, if it was moved or is on a disk that is not mounted"),
        )
    }
}

pub(super) fn bootstrap_command(ctx: &Context, slot: Slot) -> String {
    ctx.command(&format!("bootstrap --node {slot} --i-accept-data-loss"))
}

/// A start is refused as unsafe if two nodes have no data. Checks the third one, and replaces the last advice of such
/// a refusal with a step that works. Other failures stay as they are.
pub(super) async fn mend_refusal(ctx: &Context, mut fail: Fail) -> Fail {
    if fail.code != Code::Unsafe || cluster::slots(&ctx.place).len() == 1 {
        return fail;
    }
    let Ok(copies) = Copies::without(ctx, &[]).await else { return fail };
    fail.next.pop();
    copies.advise(ctx, fail)
}

/// True if a process holds the node's directory, although no supervisor knows of it.
fn is_locked(ctx: &Context, slot: Slot) -> bool {
    let lock = std::fs::File::open(ctx.place.node(slot).join("lock"));
    lock.is_ok_and(|lock| matches!(lock.try_lock(), Err(std::fs::TryLockError::WouldBlock)))
}

/// Opens a node's data as the node would at startup, but changes nothing.
async fn open(ctx: &Context, slot: Slot) -> Res<Copy> {
    let output = plait_node(ctx, &["check"], slot).await?;
    if !output.status.success() {
        return Ok(Copy::Damaged(last_line(&output)));
    }
    let document = serde_json::from_slice(&output.stdout);
    document.map(|it| Copy::of(&it)).map_err(|e| Fail::bug("plait-node did not say where a copy ends", e))
}

/// Runs `plait-node` on the files of a stopped node.
pub(super) async fn plait_node(ctx: &Context, words: &[&str], slot: Slot) -> Res<Output> {
    let (program, config) = (cluster::sibling("plait-node")?, ctx.place.node_config(slot));
    if !config.exists() {
        return Err(Fail::state(
            format!("{slot} has no configuration"),
            format!("{} is missing", config.display()),
        )
        .next("`plait up` writes it, even if the nodes then can't start"));
    }
    let mut command = tokio::process::Command::new(&program);
    let child =
        command.args(words).arg("--config").arg(config).stdin(Stdio::null()).kill_on_drop(true).output();
    let patience = ctx.patience(WORK_MAX + ready::loading(&ctx.place));
    match tokio::time::timeout(patience, child).await {
        Ok(Ok(output)) => Ok(output),
        Ok(Err(e)) => Err(Fail::unfit(format!("can't run {}", program.display()), e.to_string())),
        Err(_) => Err(Fail::timeout(
            format!("the work on {slot}'s files took too long"),
            format!("`plait-node {}` did not end within {} s", words[0], patience.as_secs()),
        )
        .next(format!("give it more time: --timeout {}m", patience.as_secs() / 15 + 5))),
    }
}

/// The last line that `plait-node` printed, without the program's name.
pub(super) fn last_line(output: &Output) -> String {
    let text = String::from_utf8_lossy(&output.stderr);
    let line = text.lines().last().unwrap_or("it gave no reason");
    line.strip_prefix("plait-node: ").unwrap_or(line).to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sound(member: u64) -> Copy {
        let voters = vec![1, 2, 3];
        Copy::Sound(Reach { member, last_index: 9, last_voters: voters.clone(), voters, ..Reach::default() })
    }

    #[test]
    fn only_sound_copies_count() {
        let damaged = || Copy::Damaged("a flipped bit".into());
        assert_eq!(Copies([sound(1), sound(2), damaged()]).way(), Some(Way::Election));
        assert_eq!(Copies([damaged(), sound(2), damaged()]).way(), Some(Way::Bootstrap(1)));
        assert_eq!(Copies([damaged(), Copy::Missing, sound(3)]).way(), Some(Way::Bootstrap(2)));
        assert_eq!(Copies([damaged(), Copy::Missing, Copy::Missing]).way(), Some(Way::Lost));
    }

    #[test]
    fn a_node_is_the_only_voter_once_that_is_committed() {
        let with = |voters: &[u64]| {
            let reach = Reach {
                member: 1,
                last_index: 9,
                voters: voters.into(),
                last_voters: vec![1],
                ..Reach::default()
            };
            Copies([Copy::Sound(reach), Copy::Missing, Copy::Missing])
        };
        assert!(with(&[1, 3]).never_elect() && !with(&[1]).never_elect());
    }

    #[test]
    fn a_copy_that_is_not_known_is_never_given_up() {
        let frozen = Copies([sound(1), Copy::Unknown, Copy::Missing]);
        assert_eq!((frozen.way(), frozen.lack_majority()), (None, false));
        assert_eq!(Copies([sound(1), Copy::Unknown, sound(3)]).way(), Some(Way::Election));
        assert!(Copies([Copy::Missing, Copy::Unknown, Copy::Missing]).lack_majority());
        assert_eq!(
            Copy::of(&serde_json::json!({ "member": "n1.1" })),
            Copy::Unknown,
            "an older release says nothing"
        );
    }
}
