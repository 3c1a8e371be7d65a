//! The state of a cluster: one sentence on whether it serves, and the details.
//!
//! The operation finishes within a deadline, regardless of the nodes' state. It shows which nodes are dead,
//! paused or cut off. The judgement is that of [`crate::health`].

use super::{findings, refusal};
use crate::account::{self, Account};
use crate::context::Context;
use crate::fail::Res;
use crate::health::{self, Reading, States};
use crate::home::Place;
use crate::process::Process;
use crate::real::health::Report;
use crate::slot::Slot;
use crate::supervise::talk;
use serde_json::{Value, json};
use std::time::Duration;

/// Timeout for the nodes' answers.
const ASK_MAX: Duration = Duration::from_millis(700);
/// Longest wait for an election, at a timing scale of 1.
const ELECTION_MAX: Duration = Duration::from_secs(5);

/// All data for one status report.
pub struct Status {
    pub states: States,
    pub reading: Reading,
    /// Memory of each node's process, read from the kernel and not from the node.
    pub pss_bytes: [Option<u64>; 3],
}

impl Status {
    pub async fn of(ctx: &Context) -> Res<Status> {
        let (states, reading) = health::observe(ctx).await?;
        let pss = |slot: Slot| Process::now(states.view.node(slot).pid?)?.pss_bytes();
        Ok(Status { pss_bytes: Slot::ALL.map(pss), states, reading })
    }

    pub fn chain_word(&self, account: &Account) -> &'static str {
        let Some(own) = account.status() else { return "-" };
        let others =
            self.states.accounts.iter().filter(|a| a.slot != account.slot).filter_map(Account::status);
        let mut peers = others.filter(|it| it.seqno == own.seqno).peekable();
        if peers.peek().is_none() {
            return if self.states.view.nodes.len() == 1 { "-" } else { "moving" };
        }
        if peers.all(|it| it.chain == own.chain) { "equal" } else { "DIFFERS" }
    }

    pub fn lag(&self, account: &Account) -> Option<u64> {
        let most = account::statuses(&self.states.accounts).map(|it| it.commit_index).max()?;
        Some(most.saturating_sub(account.status()?.applied_index))
    }

    pub fn json(&self, ctx: &Context) -> Value {
        let nodes: Vec<Value> = self
            .states
            .view
            .own(&self.states.accounts)
            .iter()
            .map(|account| {
                let node = self.states.view.node(account.slot);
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
        let real = |report: &Report| {
            let mut document = report.json();
            let reading = self.reading.services.iter().find(|it| document["service"] == it.service);
            document["available"] = reading.is_some_and(|it| it.available).into();
            document
        };
        let leader = self.states.accounts.iter().find(|a| a.leads() && a.serves()).map(|a| a.slot);
        json!({
            "name": ctx.place.name,
            "id": self.states.view.cluster,
            "available": self.reading.is_available(),
            "level": self.reading.level,
            "sentence": self.reading.sentence,
            "next": self.reading.next,
            "services": self.reading.services,
            "real": self.states.reports.iter().map(real).collect::<Value>(),
            "units": self.states.units,
            "leader": leader,
            "chains_agree": account::chains_agree(&self.states.accounts),
            "nodes": nodes,
            "findings": self.reading.findings,
            "lost_files": findings::lost(&self.states.accounts),
            "backups": crate::backups::Record::of(&ctx.place, &self.states.view.cluster).json(crate::events::now_us()),
            "faults": self.states.view.faults,
            "front_door": self.states.view.front(),
            "port_base": self.states.view.port_base,
            "supervisor_pid": self.states.view.process.pid,
        })
    }
}

/// Finds the leader, for commands that need one. `None`: no leader serves.
pub async fn leader(place: &Place) -> Option<Slot> {
    let accounts = account::all(place, ASK_MAX).await;
    accounts.iter().find(|a| a.leads() && a.serves()).map(|a| a.slot)
}

/// Like [`leader`], but it waits for an election, unless the faults have left no majority.
pub async fn elected_leader(ctx: &Context) -> Res<Option<Slot>> {
    let patience = ctx.patience(ELECTION_MAX * crate::cluster::timing_scale(&ctx.place, Slot::ALL[0]));
    let look = async || {
        let view = talk::view(&ctx.place).await?;
        let is_hindered = |slot: Slot| view.nodes.len() > 1 && refusal::is_hindered(&view, slot);
        let leader = leader(&ctx.place).await;

        // A leader that was just cut off does not know that yet.
        let has_majority = view.nodes.iter().any(|node| !is_hindered(node.slot));
        let is_settled = !has_majority || leader.is_some_and(|slot| !is_hindered(slot));
        Ok(if is_settled { Ok(leader) } else { Err(()) })
    };
    Ok(ctx.until(patience, look).await?.unwrap_or_default())
}
