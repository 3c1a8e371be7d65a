//! Starts the nodes' processes, sends them signals, and waits for them to exit.

use super::end::{self, End, RESEED};
use super::talk::{NodeState, Pids, View};
use super::{Node, State, Supervisor, log, now};
use crate::admin::Admin;
use crate::cluster;
use crate::fail::{Code, Fail, Res};
use crate::process::Process;
use crate::slot::Slot;
use rustix::process::Signal;
use std::fs::File;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;
use tokio::io::AsyncWriteExt;
use tokio::process::{Child, Command};

/// If a node's log exceeds this size when the node starts, the log is renamed to `.1` and a new log begins.
const LOG_BYTES_MAX: u64 = 16 << 20;
/// How long the kernel may take to remove a killed process.
const KILL_MAX: Duration = Duration::from_secs(5);
/// Deadline of one call to a node.
const CALL_MAX: Duration = Duration::from_millis(500);
/// Maximum number of attempts to report a death to a surviving node. If all fail, the survivor must detect
/// the death itself.
const REPORTS_MAX: u32 = 5;

/// Opens a log file for appending.
pub(super) fn open_log(path: &Path) -> std::io::Result<File> {
    if std::fs::metadata(path).is_ok_and(|meta| meta.len() > LOG_BYTES_MAX) {
        std::fs::rename(path, path.with_extension("log.1"))?;
    }
    File::options().create(true).append(true).open(path)
}

/// Settings of a node's C library, followed by the user's own. Without this one, each of sled's idle threads keeps
/// hundreds of freed blocks, and each block keeps a page of memory.
fn tunables() -> String {
    let own = "glibc.malloc.tcache_count=0";
    std::env::var("GLIBC_TUNABLES").map_or(own.to_owned(), |users| format!("{own}:{users}"))
}

impl Supervisor {
    /// Starts a node's process, unless it is already running. If `alone` is true, the other two nodes are allowed
    /// to have no data. If `refill` is true, the node's files are moved aside first.
    pub(super) fn start(&self, slot: Slot, alone: bool, refill: bool) -> Res<String> {
        match self.read().nodes[slot.at()].state {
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
        self.write().nodes[slot.at()].restarts = 0;
        self.write().nodes[slot.at()].reseeded = false;
        self.start_checked(slot)?;
        Ok(match aside {
            Some(place) => format!("{slot} started empty (its old files are in {place})"),
            None => format!("{slot} started"),
        })
    }

    /// Starts a node. Fails if two nodes have no data, because it is then impossible to tell which writes were
    /// acknowledged.
    fn start_checked(&self, slot: Slot) -> Res<()> {
        if self.read().ending {
            return Err(Fail::state(format!("{slot} is not started"), "the cluster is being brought down"));
        }
        let place = self.read().place.clone();
        if Slot::ALL.into_iter().all(|slot| !place.is_empty(slot)) {
            self.write().bootstrapped = false;
        }
        if !self.read().bootstrapped {
            cluster::refuse_two_empty(&place)?;
        }
        self.spawn(slot)
    }

    /// Moves a node's directory aside, if both other nodes have data. `None`: there was no directory.
    fn put_aside(&self, slot: Slot) -> Res<Option<String>> {
        let place = self.read().place.clone();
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

    fn spawn(&self, slot: Slot) -> Res<()> {
        let (place, program) = (self.read().place.clone(), self.read().program.clone());
        let path = place.log(&slot.to_string());
        let log_file = open_log(&path).map_err(|e| Fail::file("write", &path, &e))?;
        let second = log_file.try_clone().map_err(|e| Fail::file("write", &path, &e))?;
        // The node stays in the supervisor's process group. If a paused node were in another group, the kernel would
        // resume it and send it SIGHUP when the supervisor dies. If each node had its own Unix session, it would get
        // its own CPU share (autogroup), and a point read would cost more CPU (docs/BENCHMARKS.md).
        let spawned = Command::new(&program)
            .arg("--config")
            .arg(place.node_config(slot))
            .arg("--lifeline")
            .arg("--last-words")
            .arg(place.last_words(slot))
            .env("GLIBC_TUNABLES", tunables())
            .stdin(Stdio::piped())
            .stdout(log_file)
            .stderr(second)
            .spawn();
        let mut child =
            spawned.map_err(|e| Fail::unfit(format!("can't start {}", program.display()), e.to_string()))?;
        let pid = child.id().expect("it was not waited for yet");
        let (starts, kept) = {
            let mut state = self.write();
            let kept = state.kept;
            let node = &mut state.nodes[slot.at()];
            *node = Node {
                state: NodeState::Running,
                process: Process::now(pid),
                lifeline: child.stdin.take(),
                starts: node.starts + 1,
                reseeded: node.reseeded,
                restarts: node.restarts,
                crashes: node.crashes,
                crashed_at: node.crashed_at,
                exit: node.exit.take(),
                exit_code: node.exit_code,
                why: node.why.take(),
                ..Node::new()
            };
            (node.starts, kept)
        };
        log(&format!("{slot} started as pid {pid}"));
        self.event("process_started", Some(slot), vec![("pid", pid.to_string())]);
        self.record();
        self.change();
        if kept {
            tokio::task::spawn_local(self.clone().keep(slot));
        }
        tokio::task::spawn_local(self.clone().reap(slot, pid, child));
        tokio::task::spawn_local(self.clone().learn(slot, starts));
        Ok(())
    }

    /// Tells a node to keep running if the supervisor dies. The node's pid is already recorded, so the next
    /// supervisor can find it.
    pub(super) async fn keep(self, slot: Slot) {
        let lifeline = self.write().nodes[slot.at()].lifeline.take();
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
        }
        for slot in Slot::ALL {
            let seen = view.node(slot).clone();
            let process = left.nodes.get(&slot.to_string()).cloned();
            self.write().nodes[slot.at()] = Node {
                state: seen.state,
                process: process.clone(),
                epoch: seen.epoch,
                since: seen.since,
                exit: seen.exit,
                exit_code: seen.exit_code,
                why: seen.why,
                starts: seen.starts,
                crashes: seen.crashes,
                crashed_at: seen.crashed_at,
                ..Node::new()
            };
            if let Some(process) = process {
                log(&format!("{slot} is taken over: pid {}", process.pid));
                tokio::task::spawn_local(self.clone().watch(slot, process));
                tokio::task::spawn_local(self.clone().learn(slot, seen.starts));
            } else if seen.restarts {
                tokio::task::spawn_local(self.clone().restart(slot, seen.starts, Duration::ZERO));
            }
        }
    }

    /// Waits for the end of a process that this supervisor has started.
    async fn reap(self, slot: Slot, pid: u32, mut child: Child) {
        let status = child.wait().await.ok();
        let end = End::of(&self.read().place, slot, pid, status);
        self.ended(slot, end);
    }

    /// Waits for the end of a process that an earlier supervisor had started.
    async fn watch(self, slot: Slot, process: Process) {
        process.ended().await;
        let end = End::of(&self.read().place, slot, process.pid, None);
        self.ended(slot, end);
    }

    /// Records the exit of a node's process, tells the other nodes, and restarts the node if that may help.
    fn ended(&self, slot: Slot, end: End) {
        let (epoch, state, starts) = {
            let node = &mut self.write().nodes[slot.at()];
            node.restarts = end::restarts_in_a_row(node.restarts, node.since);
            node.state = node.intent.take().unwrap_or(NodeState::Crashed);
            if node.state == NodeState::Crashed && end.code != Some(RESEED) {
                (node.crashes, node.crashed_at) = (node.crashes + 1, Some(now()));
            }
            (node.exit, node.exit_code, node.why) = (Some(end.to_string()), end.code, end.why.clone());
            node.since = now();
            (node.process, node.lifeline, node.admin) = (None, None, None);
            node.applied.clear();
            node.shifted = 0;
            (node.epoch.take(), node.state, node.starts)
        };
        log(&format!("{slot} {}: {end}", state.word()));
        let facts = [
            ("state", Some(state.word().to_owned())),
            ("how", Some(end.to_string())),
            ("why", end.why.clone()),
        ];
        let facts = facts.into_iter().filter_map(|(name, fact)| Some((name, fact?))).collect();
        self.event("process_ended", Some(slot), facts);
        if let Some(epoch) = epoch {
            for survivor in slot.others() {
                tokio::task::spawn_local(self.clone().report(survivor, slot, epoch));
            }
        }
        if state == NodeState::Crashed && !self.read().ending {
            self.start_again(slot, starts, &end);
        }
        self.change();
        self.record();
    }

    /// Decides whether and when to restart a node after an unexpected exit.
    fn start_again(&self, slot: Slot, starts: u64, end: &End) {
        let (reseeded, restarts) = {
            let node = &self.read().nodes[slot.at()];
            (node.reseeded, node.restarts)
        };
        if end.code == Some(RESEED) {
            // If the node asks twice in a row to be restarted with no data, another such restart will not help.
            if !reseeded {
                self.write().nodes[slot.at()].reseeded = true;
                log(&format!("{slot} moved its state aside and is started empty"));
                if let Err(fail) = self.spawn(slot) {
                    log(&format!("{slot} was not started: {fail}"));
                }
            }
            return;
        }
        match end.restart_after(restarts) {
            Some(pause) => {
                {
                    let node = &mut self.write().nodes[slot.at()];
                    (node.restarts, node.again) = (restarts + 1, true);
                }
                log(&format!("{slot} is started again in {} ms", pause.as_millis()));
                tokio::task::spawn_local(self.clone().restart(slot, starts, pause));
            }
            None if restarts > 0 => {
                let text = format!("it ended {} times in a row", restarts + 1);
                log(&format!("{slot} is left down: {text}"));
                self.event("left_down", Some(slot), vec![("why", text)]);
            }
            None => {}
        }
    }

    /// Starts a crashed node after a pause, unless a command has started or stopped it in the meantime.
    async fn restart(self, slot: Slot, starts: u64, pause: Duration) {
        tokio::time::sleep(pause).await;
        {
            let node = &mut self.write().nodes[slot.at()];
            if node.starts != starts || node.state != NodeState::Crashed {
                return;
            }
            node.again = false;
        }
        if let Err(fail) = self.start_checked(slot) {
            log(&format!("{slot} was not started again: {fail}"));
            self.event("left_down", Some(slot), vec![("why", format!("{}: {}", fail.what, fail.why))]);
            let node = &mut self.write().nodes[slot.at()];
            let first = node.why.take().map_or_else(String::new, |why| format!("{why}; "));
            node.why = Some(format!("{first}it is not started again, since {}", fail.what));
        }
        self.change();
        self.record();
    }

    /// Tells `survivor` that the process of node `dead` with this boot epoch has ended.
    async fn report(self, survivor: Slot, dead: Slot, epoch: u64) {
        for attempt in 1..=REPORTS_MAX {
            let admin = {
                let state = self.read();
                let node = &state.nodes[survivor.at()];
                if node.state != NodeState::Running {
                    return;
                }
                node.admin.clone()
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
    async fn learn(self, slot: Slot, starts: u64) {
        let socket = self.read().place.admin_socket(slot);
        let still = |state: &State| {
            let node = &state.nodes[slot.at()];
            node.starts == starts && node.process.is_some()
        };
        while still(&self.read()) {
            let asked = async {
                let admin = Admin::connect(&socket, CALL_MAX).await?;
                let epoch = epoch_of(&admin.status().await?);
                Ok::<_, String>((admin, epoch))
            };
            // Only one process can listen on this socket, and the old process has ended. So the answer is from the new
            // process.
            if let Ok((admin, epoch)) = asked.await
                && still(&self.read())
            {
                let node = &mut self.write().nodes[slot.at()];
                (node.admin, node.epoch) = (Some(admin), epoch);
                if epoch.is_some() {
                    break;
                }
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        self.change();
    }

    fn process(&self, slot: Slot) -> Res<Process> {
        let state = self.read();
        let node = &state.nodes[slot.at()];
        node.process.clone().ok_or_else(|| {
            let exit = node.exit.as_deref().map_or_else(String::new, |exit| format!(", {exit}"));
            Fail::state(format!("{slot} does not run"), format!("it is {}{exit}", node.state.word()))
                .next(format!("plait start {slot}"))
        })
    }

    async fn gone(&self, slot: Slot, patience: Duration) -> bool {
        self.until(patience, |state| state.nodes[slot.at()].process.is_none()).await
    }

    /// Ends a node's process at once (SIGKILL).
    pub(super) async fn kill(&self, slot: Slot) -> Res<String> {
        if self.forgo_restart(slot, NodeState::Killed) {
            return Ok(format!("{slot} had crashed; it is not started again, and counts as killed"));
        }
        self.end_now(slot, NodeState::Killed).await?;
        Ok(format!("{slot} killed"))
    }

    /// Cancels the automatic restart of a crashed node. Returns false if none was planned.
    fn forgo_restart(&self, slot: Slot, as_what: NodeState) -> bool {
        let waits = {
            let node = &mut self.write().nodes[slot.at()];
            let waits = std::mem::take(&mut node.again);
            if waits {
                (node.state, node.since) = (as_what, now());
            }
            waits
        };
        if waits {
            self.change();
            self.record();
        }
        waits
    }

    async fn end_now(&self, slot: Slot, as_what: NodeState) -> Res<()> {
        let process = self.process(slot)?;
        self.write().nodes[slot.at()].intent = Some(as_what);
        process.signal(Signal::KILL);
        if self.gone(slot, KILL_MAX).await {
            return Ok(());
        }
        Err(Fail::timeout(
            format!("{slot} did not end"),
            format!("pid {} is there {} s after SIGKILL", process.pid, KILL_MAX.as_secs()),
        )
        .next("it may hang in the kernel on its disk: plait doctor"))
    }

    /// Tells a node to shut down cleanly (SIGTERM), and waits.
    pub(super) async fn stop(&self, slot: Slot, patience: Duration) -> Res<String> {
        if self.forgo_restart(slot, NodeState::Stopped) {
            return Ok(format!("{slot} had crashed; it is not started again"));
        }
        let process = self.process(slot)?;
        self.write().nodes[slot.at()].intent = Some(NodeState::Stopped);
        process.signal(Signal::TERM);
        process.signal(Signal::CONT);
        if self.gone(slot, patience).await {
            return Ok(format!("{slot} stopped"));
        }
        Err(Fail::timeout(
            format!("{slot} did not stop within {} ms", patience.as_millis()),
            format!("pid {} still runs after SIGTERM", process.pid),
        )
        .next(format!("end it at once: plait kill {slot}")))
    }

    pub(super) fn pause(&self, slot: Slot) -> Res<String> {
        self.still(slot, Signal::STOP, NodeState::Paused)?;
        Ok(format!("{slot} paused"))
    }

    pub(super) fn resume(&self, slot: Slot) -> Res<String> {
        self.still(slot, Signal::CONT, NodeState::Running)?;
        Ok(format!("{slot} goes on"))
    }

    fn still(&self, slot: Slot, signal: Signal, state: NodeState) -> Res<()> {
        let process = self.process(slot)?;
        if !process.signal(signal) {
            return Err(
                Fail::state(format!("{slot} has just ended"), "its process is gone").next("plait status")
            );
        }
        {
            let node = &mut self.write().nodes[slot.at()];
            if node.state != state {
                (node.state, node.since) = (state, now());
            }
        }
        self.change();
        self.record();
        Ok(())
    }

    /// Simulates a power cut: these nodes lose all unsynced writes and exit.
    pub(super) async fn power_off(&self, slots: &[Slot]) -> Res<String> {
        let mut cut = Vec::new();
        for slot in slots {
            self.process(*slot)?;
            let admin = self.read().nodes[slot.at()].admin.clone();
            let socket = self.read().place.admin_socket(*slot);
            cut.push((*slot, admin, socket));
        }
        // Powers off all given nodes at the same time, as when a whole site loses power.
        let mut calls = tokio::task::JoinSet::new();
        for (slot, admin, socket) in cut {
            self.write().nodes[slot.at()].intent = Some(NodeState::PoweredOff);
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
            if self.read().nodes[slot.at()].process.is_some() {
                // A paused node does not answer the call, so it is killed. Its unsynced writes are only in memory, so they
                // are lost too.
                match self.end_now(*slot, NodeState::PoweredOff).await {
                    Ok(()) => {}
                    Err(fail) if self.read().nodes[slot.at()].process.is_some() => return Err(fail),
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

/// Reads the boot epoch from a node's status, as a number or as hexadecimal text. Returns `None` if the
/// status shows 0: the epoch is not on the node's disk yet, and the next start may get the same epoch.
fn epoch_of(status: &serde_json::Value) -> Option<u64> {
    let epoch = status.get("epoch").or_else(|| status.get("boot_epoch"))?;
    epoch.as_u64().or_else(|| u64::from_str_radix(epoch.as_str()?, 16).ok()).filter(|epoch| *epoch != 0)
}
