//! The state of a cluster: one sentence on whether it serves, and the details.
//!
//! The operation finishes within a deadline, regardless of the nodes' state. It shows which nodes are dead,
//! paused or cut off, and derives the cluster's state from the nodes that answered.

use super::findings;
use crate::account::{self, Account};
use crate::context::Context;
use crate::fail::Res;
use crate::faults::{self};
use crate::home::Place;
use crate::process::Process;
use crate::slot::Slot;
use crate::supervise::talk::{self, NodeState, View};
use serde_json::{Value, json};
use std::time::Duration;

/// Timeout for the nodes' answers.
const ASK_MAX: Duration = Duration::from_millis(700);

const NOT_REDUNDANT: &str =
    "Nothing is redundant: if n1 fails, all stops, and if its disk is lost, so is the data.";

const OUT_OF_SIGHT: &str = "Nodes that this machine can't reach may still serve others.";

/// True if a node on another machine does not answer, so that its state is not known.
fn is_out_of_sight(view: &View) -> bool {
    view.nodes.iter().any(|node| node.state == NodeState::Unreachable)
}

/// All data for one status report.
pub struct Status {
    pub view: View,
    pub accounts: [Account; 3],
    /// Memory of each node's process, read from the kernel and not from the node.
    pub pss_bytes: [Option<u64>; 3],
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Verdict {
    pub available: bool,
    pub sentence: String,
}

impl Status {
    /// Asks the supervisor and the nodes.
    pub async fn of(place: &Place) -> Res<Status> {
        let view = talk::view(place).await?;
        let accounts = account::all(place, ASK_MAX).await;
        let pss = |slot: Slot| Process::now(view.node(slot).pid?)?.pss_bytes();
        Ok(Status { pss_bytes: Slot::ALL.map(pss), view, accounts })
    }
}

/// Derives the one-sentence summary from the nodes that serve.
pub fn judge(view: &View, accounts: &[Account; 3]) -> Verdict {
    let serves = |a: &&Account| a.serves() && !faults::is_cut_off(&view.faults, a.slot);
    let serving: Vec<Slot> = accounts.iter().filter(serves).map(|a| a.slot).collect();
    let names = |slots: &[Slot]| slots.iter().map(Slot::to_string).collect::<Vec<_>>().join(", ");
    let others: Vec<String> = view
        .own(accounts)
        .iter()
        .filter(|a| !serves(a))
        .map(|a| {
            let node = view.node(a.slot);
            let how = match node.state {
                NodeState::Running if a.serves() => "is cut off and is about to refuse".into(),
                NodeState::Running if a.answered() => format!("refuses: {}", a.why_not()),
                NodeState::Running => "does not answer".into(),
                NodeState::Crashed if node.restarts => "is down and about to be started again".into(),
                other => format!("is {}", other.word()),
            };
            format!("{} {how}", a.slot)
        })
        .collect();
    let others = others.join("; ");
    let leader = accounts.iter().find(|a| a.leads() && serves(a)).map(|a| a.slot);
    let led = leader.map_or_else(String::new, |leader| format!(" ({leader} leads)"));
    let sentence = match serving.len() {
        1 if is_out_of_sight(view) => {
            format!("Available on {}{led}: {others}. {OUT_OF_SIGHT}", names(&serving))
        }
        0 if is_out_of_sight(view) => {
            format!("Not available from this machine: {others}. {OUT_OF_SIGHT}")
        }
        1 if view.nodes.len() == 1 => format!("Available on n1, the only node. {NOT_REDUNDANT}"),
        3 => format!("Available: all three nodes serve{led}. {}", findings::outlook(accounts)),
        2 => format!("Available on {}{led}: {others}. One more failure stops it.", names(&serving)),
        1 => format!(
            "Not available: {} alone is no majority; {others}. What is on two disks is safe; two nodes are needed to go on.",
            names(&serving)
        ),
        // Exit code 74: the data directory was deleted while the node ran.
        _ if view.nodes.iter().any(|node| node.exit_code == Some(74) && !node.state.up()) => {
            format!("Not available: {others}.")
        }
        _ => format!("Not available: {others}. What they have stored is on their disks."),
    };
    // A node that serves has a majority behind it, even if this machine can't see the rest of it.
    let is_vouched = !serving.is_empty() && is_out_of_sight(view);
    Verdict { available: 2 * serving.len() > view.nodes.len() || is_vouched, sentence }
}

/// How well the cluster serves an application.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Level {
    Good,
    /// It serves, but a fault stands or a node is missing.
    Impaired,
    Down,
}

/// Says in one or two sentences what an application would notice now.
pub fn notice(view: &View, accounts: &[Account; 3]) -> (Level, String) {
    let serves = |slot: &Slot| accounts[slot.at()].serves() && !faults::is_cut_off(&view.faults, *slot);
    let (serving, out): (Vec<Slot>, Vec<Slot>) = Slot::ALL.into_iter().partition(serves);
    let why = |slot: &Slot| match view.node(*slot).state {
        NodeState::Running if faults::is_cut_off(&view.faults, *slot) => format!("{slot} is cut off"),
        NodeState::Running if accounts[slot.at()].answered() => format!("{slot} refuses"),
        NodeState::Running => format!("{slot} does not answer"),
        NodeState::Crashed if faults::disk(&view.faults, *slot).full => format!("the disk of {slot} is full"),
        NodeState::Crashed => format!("{slot} has crashed"),
        state => format!("{slot} is {}", state.word()),
    };
    let reach = |slot: &&Slot| {
        view.node(**slot).state == NodeState::Running && !faults::is_cut_off(&view.faults, **slot)
    };
    let disks = Slot::ALL.map(|slot| faults::disk(&view.faults, slot));
    let full = Slot::ALL.into_iter().find(|slot| disks[slot.at()].full);
    let is_shifted = Slot::ALL.iter().any(|slot| faults::shift(&view.faults, *slot) != 0);
    if let Some(slot) = full.filter(|_| serving.len() == view.nodes.len()) {
        return (Level::Impaired, format!("The disk of {slot} is full. The node ends at the next write."));
    }
    match (&serving[..], &out[..]) {
        ([_], _) if view.nodes.len() == 1 => {
            (Level::Good, format!("Your application can read and write on n1. {NOT_REDUNDANT}"))
        }
        (_, [only, ..]) if view.nodes.len() == 1 => (
            Level::Down,
            format!("Your application can't read or write: {}, and there is no other node.", why(only)),
        ),
        (_, []) if view.faults.is_empty() => {
            (Level::Good, "Your application can read and write on all three nodes.".into())
        }
        (_, []) if disks.iter().any(|disk| disk.sync_ms > 0) => (
            Level::Impaired,
            "Your application can read and write on all three nodes, but a slow disk may delay it.".into(),
        ),
        (_, []) if is_shifted => (
            Level::Impaired,
            "Your application can read and write on all three nodes, but a clock is wrong.".into(),
        ),
        (_, []) => (
            Level::Impaired,
            "Your application can read and write on all three nodes, but a bad link may slow it.".into(),
        ),
        ([a, b], [one]) => (
            Level::Impaired,
            format!(
                "Your application can read and write on {a} and {b}. {}, and one more failure stops it.",
                why(one)
            ),
        ),
        _ if is_out_of_sight(view) => {
            let level = if serving.is_empty() { Level::Down } else { Level::Impaired };
            (level, format!("{}. {OUT_OF_SIGHT}", out.iter().map(why).collect::<Vec<_>>().join(", ")))
        }
        _ if Slot::ALL.iter().filter(reach).count() >= 2 => {
            (Level::Down, "Your application must wait: no two nodes have agreed on a leader yet.".into())
        }
        _ => {
            let missing: Vec<String> = Slot::ALL.iter().filter(|slot| !reach(slot)).map(why).collect();
            (
                Level::Down,
                format!(
                    "Your application can't read or write: {}, so there is no majority.",
                    missing.join(", ")
                ),
            )
        }
    }
}

impl Status {
    pub fn chain_word(&self, account: &Account) -> &'static str {
        let Some(own) = account.status() else { return "-" };
        let others = self.accounts.iter().filter(|a| a.slot != account.slot).filter_map(Account::status);
        let mut peers = others.filter(|it| it.seqno == own.seqno).peekable();
        if peers.peek().is_none() {
            return if self.view.nodes.len() == 1 { "-" } else { "moving" };
        }
        if peers.all(|it| it.chain == own.chain) { "equal" } else { "DIFFERS" }
    }

    pub fn lag(&self, account: &Account) -> Option<u64> {
        let most = account::statuses(&self.accounts).map(|it| it.commit_index).max()?;
        Some(most.saturating_sub(account.status()?.applied_index))
    }

    pub fn json(&self, ctx: &Context) -> Value {
        let verdict = judge(&self.view, &self.accounts);
        let nodes: Vec<Value> = self
            .view
            .own(&self.accounts)
            .iter()
            .map(|account| {
                let node = self.view.node(account.slot);
                json!({
                    "node": account.slot,
                    "process": node.state,
                    "pid": node.pid,
                    "since": node.since,
                    "exit": node.exit,
                    "exit_code": node.exit_code,
                    "why": node.why,
                    "crashes": node.crashes,
                    "crashed_at": node.crashed_at,
                    "restarts": node.restarts,
                    "answers": account.answered(),
                    "silence": account.silence(),
                    "serves": account.serves(),
                    "leads": account.leads(),
                    "chain": self.chain_word(account).to_lowercase(),
                    "lag_entries": self.lag(account),
                    "pss_bytes": self.pss_bytes[account.slot.at()],
                    "account": account.json(),
                })
            })
            .collect();
        let leader = self.accounts.iter().find(|a| a.leads() && a.serves()).map(|a| a.slot);
        json!({
            "name": ctx.place.name,
            "id": self.view.cluster,
            "available": verdict.available,
            "sentence": verdict.sentence,
            "leader": leader,
            "chains_agree": account::chains_agree(&self.accounts),
            "nodes": nodes,
            "findings": findings::all(ctx, &self.accounts),
            "lost_files": findings::lost(&self.accounts),
            "backups": crate::backups::Record::of(&ctx.place, &self.view.cluster).json(crate::events::now_us()),
            "faults": self.view.faults,
            "front_door": self.view.front(),
            "port_base": self.view.port_base,
            "supervisor_pid": self.view.process.pid,
        })
    }
}

/// Finds the leader, for commands that need one. `None`: no leader serves.
pub async fn leader(place: &Place) -> Option<Slot> {
    let accounts = account::all(place, ASK_MAX).await;
    accounts.iter().find(|a| a.leads() && a.serves()).map(|a| a.slot)
}
