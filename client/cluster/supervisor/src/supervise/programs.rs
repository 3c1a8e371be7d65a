//! The programs of the plan as units. Each is a process tree in a Unix session of its own.
//!
//! A fault of a node reaches all programs that the node owns. Like the nodes, they outlive a killed supervisor, and its
//! successor takes them over.
//! Invariant: a unit has no process only when its whole tree has ended.

use super::end::End;
use super::plan::{self, Program, Record};
use super::talk::{Deed, NodeState};
use super::unit::{Spec, UnitId};
use super::{STOP_MAX, Supervisor, log, now};
use crate::fail::{Fail, Res, nearest};
use crate::process::{Process, tree};
use crate::slot::Slot;
use crate::tail;
use crate::task::spawn_local;
use rustix::process::Signal;
use std::rc::Rc;
use std::time::Duration;
use tokio::process::Command;

/// Pause between two checks of a program that starts. It grows with the time that the start has taken.
const CHECK_EVERY_MIN: Duration = Duration::from_millis(10);
const CHECK_EVERY_MAX: Duration = Duration::from_millis(500);
/// Longest wait for the requests of a program that is to stop, at a timing scale of 1.
const FINISH_MAX: Duration = Duration::from_secs(10);
const KILL_MAX: Duration = Duration::from_secs(5);
/// Longest wait for a real server to write its data and end.
const SERVER_STOP_MAX: Duration = Duration::from_secs(20);

/// Gives a command the program's environment and directory, and a new session.
pub(super) fn isolate(command: &mut Command, program: &Program) {
    command.env_clear().envs(&program.environment).current_dir(&program.directory);
    command.stdin(std::process::Stdio::null());
    crate::process::in_new_session(command.as_std_mut());
}

impl Supervisor {
    /// The units of the planned programs that meet a condition.
    pub(super) fn programs(&self, wanted: impl Fn(&Program) -> bool) -> Vec<UnitId> {
        let state = self.read();
        let chosen = state.units.iter().filter(|(_, unit)| unit.spec.planned.as_deref().is_some_and(&wanted));
        chosen.filter(|(_, unit)| !unit.retired).map(|(id, _)| id).collect()
    }

    pub(super) fn owned_by(&self, slot: Slot) -> Vec<UnitId> {
        self.programs(|program| program.owner == Some(slot))
    }

    fn planned(&self, id: UnitId) -> Rc<Program> {
        self.read().units[id].spec.planned.clone().expect("the unit is a program")
    }

    fn signal_trees(&self, ids: &[UnitId], signal: Signal) {
        let state = self.read();
        let leaders: Vec<Process> = ids.iter().filter_map(|id| state.units[*id].process.clone()).collect();
        tree::signal(&leaders, &state.place.dir(), signal);
    }

    pub(super) fn record_programs(&self) -> std::io::Result<()> {
        let state = self.read();
        let units = state.units.iter().map(|(_, unit)| unit).filter(|unit| unit.spec.planned.is_some());
        let records: Vec<Record> = units
            .map(|unit| Record {
                name: unit.spec.name.clone(),
                state: unit.state,
                process: unit.process.clone(),
            })
            .collect();
        if records.is_empty() {
            return Ok(());
        }
        let next = state.place.program_pids().with_extension("next");
        std::fs::write(&next, serde_json::to_string(&records).expect("a record is JSON"))?;
        std::fs::rename(next, state.place.program_pids())
    }

    /// Takes over the programs of a supervisor that has died.
    pub(super) fn adopt_programs(&self) {
        let place = self.read().place.clone();
        let records = plan::records(&place);
        for program in plan::services(&place).into_iter().chain(plan::read(&place)) {
            let record = records.iter().find(|record| record.name == program.name).cloned();
            let id = self.write().units.add(Spec::program(program));
            let Some(Record { state, process, .. }) = record else { continue };
            {
                let unit = &mut self.write().units[id];
                (unit.state, unit.process, unit.starts) = (state, process.clone(), 1);
                // If it has ended meanwhile, it is started again.
                unit.restarts = 1;
            }
            if let Some(process) = process {
                let me = self.clone();
                spawn_local(self.clone().await_ready(id, 1));
                spawn_local(async move {
                    process.ended().await;
                    me.end_tree(id).await;
                    me.ended(id, End::default());
                });
            }
        }
    }

    /// Adds the units of the real services to a new supervisor, and starts those that belong to no node.
    pub(super) fn add_services(&self) -> Res<()> {
        let services = plan::services(&self.read().place);
        for program in services {
            self.write().units.add(Spec::program(program));
        }
        self.start_programs(&self.programs(|program| program.owner.is_none()))
    }

    /// Ends the programs that the plan has changed or dropped, and starts those that don't run.
    pub(super) async fn follow_plan(&self) -> Res<String> {
        let plan = plan::load(&self.read().place)?;
        let outdated = self.programs(|program| !program.role.is_service() && !plan.contains(program));
        self.stop_programs(&outdated).await?;
        // A unit stays in the table, because a task may still refer to it.
        outdated.iter().for_each(|id| self.write().units[*id].retired = true);
        for program in plan {
            let units = &mut self.write().units;
            let id = units.named(&program.name).unwrap_or_else(|| units.add(Spec::program(program.clone())));
            if outdated.contains(&id) || units[id].retired {
                // If its node is frozen, it starts when that wakes.
                units[id].state = NodeState::Never;
            }
            (units[id].spec, units[id].retired) = (Spec::program(program), false);
        }
        self.change();
        let has_node = |slot: Slot| self.read().units[slot].state == NodeState::Running;
        let wanted =
            self.programs(|program| !program.role.is_service() && program.owner.is_none_or(has_node));
        self.start_programs(&wanted).map(|()| format!("{} programs run", wanted.len()))
    }

    /// Starts or resumes programs. If one can't start, the others still do.
    pub(super) fn start_programs(&self, ids: &[UnitId]) -> Res<()> {
        self.set_frozen(ids, false);
        let start = |id: &UnitId| {
            self.write().units[*id].restarts = 0;
            self.spawn(*id).inspect_err(|fail| {
                log(&format!("{} was not started: {fail}", self.planned(*id).name));
                self.write().units[*id].exit = Some(format!("{}: {}", fail.what, fail.why));
            })
        };
        let idle = ids.iter().filter(|id| self.read().units[**id].process.is_none());
        idle.map(start).collect::<Vec<_>>().into_iter().collect()
    }

    pub(super) async fn await_ready(self, id: UnitId, starts: u64) {
        let (program, began) = (self.planned(id), tokio::time::Instant::now());
        while self.read().still_runs(id, starts) {
            if program.check.holds().await && self.read().still_runs(id, starts) {
                self.write().units[id].ready = true;
                return self.change();
            }
            tokio::time::sleep((began.elapsed() / 10).clamp(CHECK_EVERY_MIN, CHECK_EVERY_MAX)).await;
        }
    }

    /// Kills the processes that the leader of a program has left, and waits until they are gone.
    pub(super) async fn end_tree(&self, id: UnitId) {
        let (leader, home) = (self.read().units[id].process.clone(), self.read().place.dir());
        for process in tree::signal(leader.as_slice(), &home, Signal::KILL) {
            process.ended().await;
        }
    }

    pub(super) fn set_frozen(&self, ids: &[UnitId], frozen: bool) {
        let (from, to, signal) = match frozen {
            true => (NodeState::Running, NodeState::Paused, Signal::STOP),
            false => (NodeState::Paused, NodeState::Running, Signal::CONT),
        };
        let ids: Vec<UnitId> =
            ids.iter().copied().filter(|id| self.read().units[*id].state == from).collect();
        if ids.is_empty() {
            return;
        }
        self.signal_trees(&ids, signal);
        for id in ids {
            let unit = &mut self.write().units[id];
            (unit.state, unit.since) = (to, now());
        }
        self.change();
        self.record();
    }

    fn intend(&self, ids: &[UnitId], as_what: NodeState) {
        for id in ids {
            if !self.forgo_restart(*id, as_what) && self.read().units[*id].process.is_some() {
                self.write().units[*id].intent = Some(as_what);
            }
        }
    }

    /// Kills programs. [`Supervisor::all_gone`] waits for their end.
    pub(super) fn kill_programs(&self, ids: &[UnitId], as_what: NodeState) {
        self.intend(ids, as_what);
        self.signal_trees(ids, Signal::KILL);
    }

    async fn gone_within(&self, ids: &[UnitId], patience: Duration) -> bool {
        self.until(patience, |state| ids.iter().all(|id| state.units[*id].intent.is_none())).await
    }

    pub(super) async fn all_gone(&self, ids: &[UnitId]) -> Res<()> {
        self.gone_within(ids, KILL_MAX).await;
        match ids.iter().find(|id| self.read().units[**id].intent.is_some()) {
            None => Ok(()),
            Some(id) => Err(Fail::timeout(
                format!("{} did not end", self.planned(*id).name),
                format!("one of its processes is there {} s after SIGKILL", KILL_MAX.as_secs()),
            )
            .next("it may wait in the kernel for the mount of a paused node: plait resume NODE")),
        }
    }

    /// Ends programs in order, all at once. One that takes too long is killed.
    pub(super) async fn stop_programs(&self, ids: &[UnitId]) -> Res<()> {
        self.intend(ids, NodeState::Stopped);
        self.signal_trees(ids, Signal::CONT);
        for id in ids {
            let leader = self.read().units[*id].process.clone();
            leader.map(|leader| leader.signal(Signal::TERM));
        }
        let has_data = ids.iter().any(|id| self.planned(*id).role.is_service());
        if !self.gone_within(ids, if has_data { SERVER_STOP_MAX } else { STOP_MAX }).await {
            self.kill_programs(ids, NodeState::Stopped);
        }
        self.all_gone(ids).await
    }

    /// Lets these programs finish their requests, and then ends them. Returns the end of a sentence if that has cut
    /// requests off, and otherwise an empty text.
    pub(super) async fn drain(&self, ids: &[UnitId]) -> Res<String> {
        self.set_frozen(ids, false);
        let draining =
            |id: &UnitId| self.read().units[*id].process.clone().zip(self.planned(*id).drain.clone());
        let draining: Vec<_> = ids.iter().filter_map(draining).collect();
        draining.iter().for_each(|(leader, _)| _ = leader.signal(Signal::USR1));
        let finish = async {
            tokio::time::sleep(draining.iter().map(|(_, drain)| drain.notice).max().unwrap_or_default())
                .await;
            for (leader, drain) in &draining {
                while leader.alive() && !drain.idle.holds().await {
                    tokio::time::sleep(CHECK_EVERY_MIN).await;
                }
            }
        };
        let patience = FINISH_MAX * crate::cluster::timing_scale(&self.read().place, Slot::ALL[0]);
        let cut = tokio::time::timeout(patience, finish).await.is_err();
        self.stop_programs(ids).await?;
        Ok(if cut {
            format!("; the requests that still ran after {} s were cut off", patience.as_secs())
        } else {
            String::new()
        })
    }

    /// Carries out a user's command on one program.
    pub(super) async fn act(&self, name: &str, deed: Deed) -> Res<String> {
        let ids = self.programs(|program| program.name == name);
        let Some(&id) = ids.first() else { return Err(self.no_such_program(name)) };
        let (program, state) = (self.planned(id), self.read().units[id].state);
        let node = program.owner.map(|slot| (slot, self.read().units[slot].state));
        match (deed, &program.spared, node) {
            (Deed::Kill | Deed::Stop | Deed::Pause, Some(why), _) => {
                return Err(
                    Fail::state(format!("{name} can't fail"), why).next("see the others: plait site status")
                );
            }
            (Deed::Start | Deed::Resume, _, Some((slot, node))) if node != NodeState::Running => {
                let verb = if node == NodeState::Paused { "resume" } else { "start" };
                return Err(Fail::state(format!("{name} can't run"), format!("its node is {}", node.word()))
                    .next(format!("plait {verb} {slot}")));
            }
            (Deed::Start, ..) if state == NodeState::Running => return Ok(format!("{name} runs already")),
            (Deed::Start, ..) => {}
            (Deed::Kill | Deed::Stop, ..) if self.read().units[id].again => {}
            _ => drop(self.process(id)?),
        }
        let note = |event: &str| self.event_of(name, event, Vec::new());
        match deed {
            Deed::Kill => {
                note("killed");
                self.kill_programs(&ids, NodeState::Killed);
                self.all_gone(&ids).await.map(|()| format!("{name} killed"))
            }
            Deed::Stop => {
                note("stopped");
                self.drain(&ids).await.map(|cut| format!("{name} stopped{cut}"))
            }
            Deed::Pause | Deed::Resume => {
                let frozen = deed == Deed::Pause;
                note(if frozen { "paused" } else { "resumed" });
                self.set_frozen(&ids, frozen);
                Ok(format!("{name} {}", if frozen { "paused" } else { "goes on" }))
            }
            Deed::Start => self.start_programs(&ids).map(|()| {
                note("unit_started");
                format!("{name} started")
            }),
        }
    }

    fn no_such_program(&self, name: &str) -> Fail {
        let names: Vec<String> =
            self.programs(|_| true).iter().map(|id| self.planned(*id).name.clone()).collect();
        let what = format!("there is no unit '{name}'");
        if names.is_empty() {
            return Fail::state(what, "no site runs on this cluster").next("start one: plait site up").next(
                "or use a model: while plait load buyers runs on three nodes, there are cdn1, cdn2, lb1, lb2, and n1/php and the like",
            );
        }
        let fail = Fail::usage(what, format!("the units are {}", names.join(", ")));
        match nearest(name, names.iter().map(String::as_str)) {
            Some(near) => fail.next(format!("did you mean {near}?")),
            None => fail.next("name one of them"),
        }
    }

    /// Keeps the logs of the running programs within their bound.
    pub(super) fn shorten_logs(&self) {
        for id in self.programs(|_| true) {
            let path = self.read().place.log(&self.planned(id).name);
            if let Err(error) = tail::shorten(&path) {
                log(&format!("{} was not shortened: {error}", path.display()));
            }
        }
    }
}
