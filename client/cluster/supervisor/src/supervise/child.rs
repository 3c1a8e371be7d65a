//! Starts the units' processes, sends them signals, waits for them to exit, and starts them again.

use super::end::{self, End, RESEED};
use super::talk::NodeState;
use super::unit::{Probe, Restart, UnitId};
use super::{State, Supervisor, log, now};
use crate::fail::{Fail, Res};
use crate::process::Process;
use crate::task::spawn_local;
use crate::{http, ports, release, tail};
use plait_proto::cores;
use rustix::process::Signal;
use std::process::Stdio;
use std::time::Duration;
use tokio::process::{Child, Command};

/// How long the kernel may take to remove a killed process.
const KILL_MAX: Duration = Duration::from_secs(5);
/// Deadline of one probe, and the pause between two.
const PROBE_MAX: Duration = Duration::from_millis(500);
pub(super) const PROBE_EVERY: Duration = Duration::from_millis(10);

impl State {
    /// True if the process of this start of the unit has not ended.
    pub(super) fn still_runs(&self, id: UnitId, starts: u64) -> bool {
        self.units.get(id).is_some_and(|unit| unit.starts == starts && unit.process.is_some())
    }
}

impl Supervisor {
    fn name(&self, id: UnitId) -> String {
        self.read().units[id].spec.name.clone()
    }

    pub(super) fn spawn(&self, id: UnitId) -> Res<()> {
        let (spec, place) = (self.read().units[id].spec.clone(), self.read().place.clone());
        if self.read().ending {
            return Err(Fail::state(
                format!("{} is not started", spec.name),
                "the cluster is being brought down",
            ));
        }
        let path = place.log(&spec.name);
        let output = || match spec.probe {
            Probe::Steps => Ok(Stdio::piped()),
            _ => tail::open_log(&path).map(Stdio::from).map_err(|e| Fail::file("write", &path, &e)),
        };
        // The process stays in the supervisor's process group. If a paused node were in another group, the kernel would
        // resume it and send it SIGHUP when the supervisor dies. If each node had its own Unix session, it would get
        // its own CPU share (autogroup), and a point read would cost more CPU (docs/BENCHMARKS.md).
        let program = spec.slot().and_then(|slot| release::of(&place, slot)).unwrap_or(spec.program.clone());
        let mut command = Command::new(&program);
        command.args(&spec.arguments).envs(spec.environment.clone()).stdin(Stdio::piped());
        if let Some(program) = &spec.planned {
            program.check_addresses()?;
            super::programs::isolate(&mut command, program);
        }
        command.stdout(output()?).stderr(output()?);
        // A node's programs run on its processors. A web node stands for a machine of its own.
        let node = spec.owner.filter(|slot| spec.name.starts_with(&format!("{slot}/")));
        let (at, count) = node.map_or((0, 0), |slot| (slot.at(), crate::cluster::cores(&place, slot)));
        let spawned = cores::keep_to(at, count).and_then(|before| {
            let spawned = command.spawn();
            before.restore().and(spawned)
        });
        let mut child =
            spawned.map_err(|e| Fail::unfit(format!("can't start {}", program.display()), e.to_string()))?;
        let pid = child.id().expect("it was not waited for yet");
        let starts = {
            let unit = &mut self.write().units[id];
            (unit.state, unit.since, unit.starts) = (NodeState::Running, now(), unit.starts + 1);
            (unit.process, unit.lifeline) = (Process::now(pid), child.stdin.take());
            (unit.again, unit.intent) = (false, None);
            unit.starts
        };
        log(&format!("{} started as pid {pid}", spec.name));
        if spec.slot().is_some() {
            self.event("process_started", spec.owner, vec![("pid", pid.to_string())]);
        }
        self.record();
        self.change();
        let me = self.clone();
        match spec.probe {
            Probe::Node(slot) => {
                if self.read().kept {
                    spawn_local(self.clone().keep(slot));
                }
                spawn_local(self.clone().reap(id, pid, child));
                spawn_local(me.learn(slot, starts))
            }
            Probe::Http { port, path } => {
                spawn_local(self.clone().reap(id, pid, child));
                spawn_local(me.probe(id, starts, port, path))
            }
            Probe::Planned => {
                spawn_local(self.clone().reap(id, pid, child));
                spawn_local(me.await_ready(id, starts))
            }
            Probe::Steps => spawn_local(me.follow_job(id, child)),
        };
        Ok(())
    }

    /// Starts a unit that is not a node, unless it runs.
    pub(super) fn start_unit(&self, name: &str) -> Res<String> {
        let found = self.read().units.named(name).filter(|id| self.read().units[*id].spec.is_helper());
        let id = found.ok_or_else(|| {
            Fail::state(format!("there is no unit '{name}'"), "the supervisor has none with this name")
        })?;
        if self.read().units[id].process.is_none() {
            self.write().units[id].restarts = 0;
            self.spawn(id)?;
        }
        Ok(format!("{name} runs"))
    }

    async fn probe(self, id: UnitId, starts: u64, port: u16, path: &str) {
        while self.read().still_runs(id, starts) {
            // Another program may hold the port, and answer too.
            let answer = http::get(ports::local(port), path, PROBE_MAX).await;
            let pid = self.read().units[id].process.as_ref().map(|process| process.pid.to_string());
            if answer.is_ok_and(|answer| answer.status == 200 && Some(answer.body.trim()) == pid.as_deref()) {
                self.write().units[id].ready = true;
                return self.change();
            }
            tokio::time::sleep(PROBE_EVERY).await;
        }
    }

    /// Waits for the end of a process that this supervisor has started.
    async fn reap(self, id: UnitId, pid: u32, mut child: Child) {
        let status = child.wait().await.ok();
        if self.read().units[id].spec.planned.is_some() {
            self.end_tree(id).await;
        }
        let end = End::of(&self.read().place, self.read().units[id].spec.slot(), pid, status);
        let is_unasked =
            self.read().units[id].spec.slot().is_some() && self.read().units[id].intent.is_none();
        self.ended(id, if is_unasked { end.unasked() } else { end });
    }

    /// Records the exit of a unit's process, and restarts the unit if its rule says so.
    pub(super) fn ended(&self, id: UnitId, end: End) {
        let (spec, state, starts, was_ready) = {
            let unit = &mut self.write().units[id];
            let was_ready = unit.ready || unit.restarts > 0;
            unit.restarts = end::restarts_in_a_row(unit.restarts, unit.since);
            unit.state = unit.intent.take().unwrap_or(NodeState::Crashed);
            if unit.state == NodeState::Crashed && end.code != Some(RESEED) {
                (unit.crashes, unit.crashed_at) = (unit.crashes + 1, Some(now()));
            }
            let exit =
                end.code.filter(|_| unit.spec.planned.is_some()).map(|code| format!("exit code {code}"));
            (unit.exit, unit.exit_code, unit.why) =
                (exit.or(Some(end.to_string())), end.code, end.why.clone());
            (unit.since, unit.process, unit.lifeline, unit.ready) = (now(), None, None, false);
            (unit.spec.clone(), unit.state, unit.starts, was_ready)
        };
        log(&format!("{} {}: {end}", spec.name, state.word()));
        if let Probe::Node(slot) = spec.probe {
            self.node_ended(slot, state, &end);
        }
        let may_restart =
            spec.restart == Restart::IfItMayHelp || spec.restart == Restart::IfItWasReady && was_ready;
        if state == NodeState::Crashed && may_restart && !self.read().ending {
            match spec.probe {
                // The exit codes of other programs say nothing about a restart.
                Probe::Planned => {
                    let how = self.read().units[id].exit.clone().unwrap_or_default();
                    self.event_of(&spec.name, "unit_crashed", vec![("how", how)]);
                    self.start_again(id, starts, &End::default())
                }
                Probe::Node(slot) if end.code == Some(RESEED) => self.reseed(slot),
                _ => self.start_again(id, starts, &end),
            }
        }
        self.change();
        self.record();
    }

    /// Decides whether and when to restart a unit after an unexpected exit.
    fn start_again(&self, id: UnitId, starts: u64, end: &End) {
        let (name, restarts) = (self.name(id), self.read().units[id].restarts);
        match end.restart_after(restarts) {
            Some(pause) => {
                {
                    let unit = &mut self.write().units[id];
                    (unit.restarts, unit.again) = (restarts + 1, true);
                }
                log(&format!("{name} is started again in {} ms", pause.as_millis()));
                spawn_local(self.clone().restart(id, starts, pause));
            }
            None if restarts > 0 => self.leave_down(id, format!("it ended {} times in a row", restarts + 1)),
            None => {}
        }
    }

    fn leave_down(&self, id: UnitId, why: String) {
        log(&format!("{} is left down: {why}", self.name(id)));
        if !self.read().units[id].spec.is_helper() {
            self.event_of(&self.name(id), "left_down", vec![("why", why)]);
        }
    }

    /// Starts a crashed unit after a pause, unless a command has started or stopped it in the meantime.
    pub(super) async fn restart(self, id: UnitId, starts: u64, pause: Duration) {
        tokio::time::sleep(pause).await;
        let probe = {
            let unit = &mut self.write().units[id];
            if unit.starts != starts || unit.state != NodeState::Crashed {
                return;
            }
            unit.again = false;
            unit.spec.probe
        };
        let started = if let Probe::Node(slot) = probe { self.start_checked(slot) } else { self.spawn(id) };
        if let Err(fail) = started {
            self.leave_down(id, format!("{}: {}", fail.what, fail.why));
            let unit = &mut self.write().units[id];
            let first = unit.why.take().map_or_else(String::new, |why| format!("{why}; "));
            unit.why = Some(format!("{first}it is not started again, since {}", fail.what));
        }
        self.change();
        self.record();
    }

    pub(super) fn process(&self, id: UnitId) -> Res<Process> {
        let state = self.read();
        let (unit, name) = (&state.units[id], &state.units[id].spec.name);
        unit.process.clone().ok_or_else(|| {
            let exit = unit.exit.as_deref().map_or_else(String::new, |exit| format!(", {exit}"));
            Fail::state(format!("{name} does not run"), format!("it is {}{exit}", unit.state.word()))
                .next(format!("plait start {name}"))
        })
    }

    async fn gone(&self, id: UnitId, patience: Duration) -> bool {
        self.until(patience, |state| state.units.get(id).is_none_or(|unit| unit.process.is_none())).await
    }

    /// Ends a unit's process at once (SIGKILL).
    pub(super) async fn kill(&self, id: UnitId) -> Res<String> {
        let name = self.name(id);
        if self.forgo_restart(id, NodeState::Killed) {
            return Ok(format!("{name} had crashed; it is not started again, and counts as killed"));
        }
        self.end_now(id, NodeState::Killed).await?;
        Ok(format!("{name} killed"))
    }

    /// Cancels the automatic restart of a crashed unit. Returns false if none was planned.
    pub(super) fn forgo_restart(&self, id: UnitId, as_what: NodeState) -> bool {
        let waits = {
            let unit = &mut self.write().units[id];
            let waits = std::mem::take(&mut unit.again);
            if waits {
                (unit.state, unit.since) = (as_what, now());
            }
            waits
        };
        if waits {
            self.change();
            self.record();
        }
        waits
    }

    pub(super) async fn end_now(&self, id: UnitId, as_what: NodeState) -> Res<()> {
        let (name, process) = (self.name(id), self.process(id)?);
        self.write().units[id].intent = Some(as_what);
        process.signal(Signal::KILL);
        if self.gone(id, KILL_MAX).await {
            return Ok(());
        }
        Err(Fail::timeout(
            format!("{name} did not end"),
            format!("pid {} is there {} s after SIGKILL", process.pid, KILL_MAX.as_secs()),
        )
        .next("it may hang in the kernel on its disk: plait doctor"))
    }

    /// Tells a unit to shut down cleanly (SIGTERM), and waits.
    pub(super) async fn stop(&self, id: UnitId, patience: Duration) -> Res<String> {
        let name = self.name(id);
        if self.forgo_restart(id, NodeState::Stopped) {
            return Ok(format!("{name} had crashed; it is not started again"));
        }
        let process = self.process(id)?;
        self.write().units[id].intent = Some(NodeState::Stopped);
        process.signal(Signal::TERM);
        process.signal(Signal::CONT);
        if self.gone(id, patience).await {
            return Ok(format!("{name} stopped"));
        }
        Err(Fail::timeout(
            format!("{name} did not stop within {} ms", patience.as_millis()),
            format!("pid {} still runs after SIGTERM", process.pid),
        )
        .next(format!("end it at once: plait kill {name}")))
    }

    pub(super) fn pause(&self, id: UnitId) -> Res<String> {
        self.still(id, Signal::STOP, NodeState::Paused)?;
        Ok(format!("{} paused", self.name(id)))
    }

    pub(super) fn resume(&self, id: UnitId) -> Res<String> {
        self.still(id, Signal::CONT, NodeState::Running)?;
        Ok(format!("{} goes on", self.name(id)))
    }

    fn still(&self, id: UnitId, signal: Signal, state: NodeState) -> Res<()> {
        if !self.process(id)?.signal(signal) {
            let what = format!("{} has just ended", self.name(id));
            return Err(Fail::state(what, "its process is gone").next("plait status"));
        }
        {
            let unit = &mut self.write().units[id];
            if unit.state != state {
                (unit.state, unit.since) = (state, now());
            }
        }
        self.change();
        self.record();
        Ok(())
    }
}
