//! The nodes as units: guards for their data, the proof of their death, power cuts, and their adoption by a new
//! supervisor.

use super::child::PROBE_EVERY;
use super::end::End;
use super::talk::{NodeState, Pids, View};
use super::{Supervisor, log};
use crate::cluster;
use crate::fail::{Code, Fail, Res};
use crate::faults::Way;
use crate::process::Process;
use crate::slot::Slot;
use crate::task::spawn_local;
use plait_library::{Admin, DiskRule, LinkRule};
use plait_proto::status::NodeStatus;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::io::AsyncWriteExt;

/// Deadline of one call to a node.
const CALL_MAX: Duration = Duration::from_millis(500);
/// Maximum number of attempts to report a death to a surviving node. If all fail, the survivor must detect
/// the death itself.
const REPORTS_MAX: u32 = 5;

/// The supervisor's contact with a node's running process.
#[derive(Debug, Default)]
pub(super) struct Contact {
    pub admin: Option<Admin>,
    pub epoch: Option<u64>,
    /// Link rules that the process has confirmed.
    pub applied: BTreeMap<Way, LinkRule>,
    /// Shift of the wall clock that the process has confirmed, in milliseconds.
    pub shifted: i64,
    /// Rule for the disk that the process has confirmed.
    pub disk: DiskRule,
    /// The latest start of the node during which its disk was made full.
    pub filled: Option<u64>,
    /// True if the node has asked to be started empty since a command started it.
    pub reseeded: bool,
}

impl Supervisor {
    /// Starts a node's process, unless it is already running. If `alone` is true, the other two nodes are allowed
    /// to have no data. If `refill` is true, the node's files are moved aside first.
    pub(super) fn start(&self, slot: Slot, alone: bool, refill: bool) -> Res<String> {
        match self.read().units[slot].state {
            NodeState::Running => return Ok(format!("{slot} runs already")),
            NodeState::Paused => {
                return Err(Fail::state(
                    format!("{slot} is paused, not ended"),
                    "its process is there and stands still",
                )
                .next(format!("let it go on: plait resume {slot}")));
            }
            _ => {}
        }
        self.write().bootstrapped |= alone;
        let aside = if refill { self.put_aside(slot)? } else { None };
        self.write().units[slot].restarts = 0;
        self.write().contacts[slot.at()].reseeded = false;
        self.start_checked(slot)?;
        Ok(match aside {
            Some(place) => format!("{slot} started empty (its old files are in {place})"),
            None => format!("{slot} started"),
        })
    }

    /// Starts a node. Fails if two nodes have no data, because it is then impossible to tell which writes were
    /// acknowledged.
    pub(super) fn start_checked(&self, slot: Slot) -> Res<()> {
        let place = self.read().place.clone();
        if Slot::ALL.into_iter().all(|slot| !place.is_empty(slot)) {
            self.write().bootstrapped = false;
        }
        if !self.read().bootstrapped {
            cluster::refuse_two_empty(&place)?;
        }
        super::end::forget_memory_kills();
        self.spawn(slot.into())
    }

    /// Moves a node's directory aside, if both other nodes have data. `None`: there was no directory.
    fn put_aside(&self, slot: Slot) -> Res<Option<String>> {
        let place = self.read().place.clone();
        cluster::need_three(&place, "no other node could give it its data back")?;
        if let Some(empty) = slot.others().into_iter().find(|other| place.is_empty(*other)) {
            return Err(Fail::new(
                Code::Unsafe,
                format!("{slot}'s files are not put aside"),
                format!("{empty} has no data either, so nobody could give {slot} back what it has"),
            )
            .next(format!("start {empty} first: plait start {empty}")));
        }
        cluster::put_aside(&place, slot)
    }

    /// Tells a node to keep running if the supervisor dies. The node's pid is already recorded, so the next
    /// supervisor can find it.
    pub(super) async fn keep(self, slot: Slot) {
        let lifeline = self.write().units[slot].lifeline.take();
        if let Some(mut lifeline) = lifeline
            && let Err(e) = lifeline.write_all(b"keep\n").await
        {
            log(&format!("{slot} was not told to stay: {e}"));
        }
    }

    /// Takes over the injected faults, the node records and the running nodes of a supervisor that has died.
    pub(super) fn adopt(&self, left: Pids) {
        let Some(view) = left.view else { return };
        let highest = |view: &View| {
            view.faults.iter().filter_map(|fault| fault.id.strip_prefix('f')?.parse().ok()).max().unwrap_or(0)
        };
        {
            let mut state = self.write();
            state.faults_made = highest(&view);
            state.faults = view.faults.clone();
            // An aimed fault has ended with the doors of that supervisor.
            state.faults.retain(|fault| !fault.is_aimed());
        }
        for slot in Slot::ALL {
            let seen = view.node(slot).clone();
            let process = left.nodes.get(&slot.to_string()).cloned();
            {
                let state = &mut *self.write();
                let unit = &mut state.units[slot];
                (unit.state, unit.process, unit.since, unit.starts) =
                    (seen.state, process.clone(), seen.since, seen.starts);
                (unit.exit, unit.exit_code, unit.why) = (seen.exit, seen.exit_code, seen.why);
                (unit.crashes, unit.crashed_at) = (seen.crashes, seen.crashed_at);
                state.contacts[slot.at()].epoch = seen.epoch;
            }
            if let Some(process) = process {
                log(&format!("{slot} is taken over: pid {}", process.pid));
                spawn_local(self.clone().watch(slot, process));
                spawn_local(self.clone().learn(slot, seen.starts));
            } else if seen.restarts {
                spawn_local(self.clone().restart(slot.into(), seen.starts, Duration::ZERO));
            }
        }
    }

    /// Waits for the end of a process that an earlier supervisor had started.
    async fn watch(self, slot: Slot, process: Process) {
        process.ended().await;
        let end = End::of(&self.read().place, Some(slot), process.pid, None);
        self.ended(slot.into(), end);
    }

    /// Records the exit of a node's process, and tells the other nodes.
    pub(super) fn node_ended(&self, slot: Slot, state: NodeState, end: &End) {
        let epoch = {
            let contact = &mut self.write().contacts[slot.at()];
            let kept = Contact { reseeded: contact.reseeded, filled: contact.filled, ..Contact::default() };
            std::mem::replace(contact, kept).epoch
        };
        let facts = [
            ("state", Some(state.word().to_owned())),
            ("how", Some(end.to_string())),
            ("why", end.why.clone()),
        ];
        let facts = facts.into_iter().filter_map(|(name, fact)| Some((name, fact?))).collect();
        self.event("process_ended", Some(slot), facts);
        if let Some(epoch) = epoch {
            for survivor in slot.others() {
                spawn_local(self.clone().report(survivor, slot, epoch));
            }
        }
    }

    /// Starts a node that has moved its own data aside. If it asks for this twice in a row, it does not help.
    pub(super) fn reseed(&self, slot: Slot) {
        if !std::mem::replace(&mut self.write().contacts[slot.at()].reseeded, true) {
            log(&format!("{slot} moved its state aside and is started empty"));
            if let Err(fail) = self.spawn(slot.into()) {
                log(&format!("{slot} was not started: {fail}"));
            }
        }
    }

    /// Tells `survivor` that the process of node `dead` with this boot epoch has ended.
    async fn report(self, survivor: Slot, dead: Slot, epoch: u64) {
        for attempt in 1..=REPORTS_MAX {
            let admin = {
                let state = self.read();
                if state.units[survivor].state != NodeState::Running {
                    return;
                }
                state.contacts[survivor.at()].admin.clone()
            };
            let Some(admin) = admin else { return };
            match admin.report_death(dead.get(), epoch).await {
                Ok(()) => return,
                Err(why) => {
                    log(&format!("{survivor} was not told of {dead}'s death (attempt {attempt}): {why}"))
                }
            }
        }
    }

    /// Asks a new node process for its boot epoch, and keeps the connection open. The epoch is needed later to
    /// report the death of that process.
    pub(super) async fn learn(self, slot: Slot, starts: u64) {
        let socket = self.read().place.admin_socket(slot);
        while self.read().still_runs(slot.into(), starts) {
            let asked = async {
                let admin = Admin::connect(&socket, CALL_MAX).await?;
                let epoch = NodeStatus::read(&admin.status().await?).boot_epoch();
                Ok::<_, String>((admin, epoch))
            };
            // Only one process can listen on this socket, and the old process has ended. So the answer is from the new
            // process.
            if let Ok((admin, epoch)) = asked.await
                && self.read().still_runs(slot.into(), starts)
            {
                let state = &mut *self.write();
                state.units[slot].ready = true;
                let contact = &mut state.contacts[slot.at()];
                (contact.admin, contact.epoch) = (Some(admin), epoch);
                if epoch.is_some() {
                    break;
                }
            }
            tokio::time::sleep(PROBE_EVERY).await;
        }
        self.change();
    }

    /// Simulates a power cut: these nodes lose all unsynced writes and exit.
    pub(super) async fn power_off(&self, slots: &[Slot]) -> Res<String> {
        let mut cut = Vec::new();
        for slot in slots {
            self.process((*slot).into())?;
            let admin = self.read().contacts[slot.at()].admin.clone();
            let socket = self.read().place.admin_socket(*slot);
            cut.push((*slot, admin, socket));
        }
        // Powers off all given nodes at the same time, as when a whole site loses power.
        let mut calls = tokio::task::JoinSet::new();
        for (slot, admin, socket) in cut {
            self.write().units[slot].intent = Some(NodeState::PoweredOff);
            calls.spawn_local(async move {
                let admin = match admin {
                    Some(admin) => admin,
                    None => Admin::connect(&socket, CALL_MAX).await?,
                };
                admin.power_off().await
            });
        }
        let mut refused = Vec::new();
        while let Some(result) = calls.join_next().await {
            if let Ok(Err(why)) = result {
                refused.push(why);
            }
        }
        for slot in slots {
            if self.read().units[*slot].process.is_some() {
                // A paused node does not answer the call, so it is killed. Its unsynced writes are only in memory, so they
                // are lost too.
                match self.end_now((*slot).into(), NodeState::PoweredOff).await {
                    Ok(()) => {}
                    Err(fail) if self.read().units[*slot].process.is_some() => return Err(fail),
                    Err(_) => {}
                }
            }
        }
        let names: Vec<String> = slots.iter().map(Slot::to_string).collect();
        let mut text = format!("{} powered off: what was not synced is lost", names.join(", "));
        if !refused.is_empty() {
            text.push_str(&format!(" (ended by SIGKILL, since: {})", refused.join("; ")));
        }
        Ok(text)
    }
}
