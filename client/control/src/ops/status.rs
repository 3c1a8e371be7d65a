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
pub use plait_words::notice::Level;
use plait_words::notice::{NOT_REDUNDANT, OUT_OF_SIGHT, Seen};
use serde_json::{Value, json};
use std::time::Duration;

/// Timeout for the nodes' answers.
const ASK_MAX: Duration = Duration::from_millis(700);
/// Longest wait for a new leader and its first leases, at a timing scale of 1.
const ELECTION_MAX: Duration = Duration::from_secs(2);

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

    /// Like [`Status::of`], but it lets an election end first. Clients wait through one, so it is no outage.
    pub async fn settled(ctx: &Context) -> Res<Status> {
        let look = async || {
            let status = Status::of(&ctx.place).await?;
            let rules = faults::rules(&status.view.faults);
            let reaches = |from: Slot, to: Slot| {
                status.accounts[from.at()].answered() && !rules[&faults::Way { from, to }].cut
            };
            let has_pair = rules.keys().any(|way| reaches(way.from, way.to) && reaches(way.to, way.from));
            let elects = has_pair && !judge(&status.view, &status.accounts).available;
            Ok(if elects { Err(status) } else { Ok(status) })
        };
        let election_max = ELECTION_MAX * crate::cluster::timing_scale(&ctx.place, Slot::ALL[0]);
        let (Ok(status) | Err(status)) = ctx.until(election_max, look).await?;
        Ok(status)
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

/// Says in one or two sentences what an application would notice now.
pub fn notice(view: &View, accounts: &[Account; 3]) -> (Level, String) {
    let seen = |account: &Account| {
        let (slot, disk) = (account.slot, faults::disk(&view.faults, account.slot));
        Seen {
            slot,
            process: view.node(slot).state.word(),
            answers: account.answered(),
            serves: account.serves(),
            is_cut_off: faults::is_cut_off(&view.faults, slot),
            has_full_disk: disk.full,
            has_slow_disk: disk.sync_ms > 0,
            has_wrong_clock: faults::shift(&view.faults, slot) != 0,
        }
    };
    plait_words::notice::notice(
        &view.own(accounts).iter().map(seen).collect::<Vec<_>>(),
        !view.faults.is_empty(),
    )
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
