//! Makes the run of one schedule.
//!
//! Invariant: it does only what the lines of a scenario can do, so that its history can be saved as one.

use crate::dependence::{Dependences, Executed, StepId};
use crate::faults::FaultKind;
use crate::schedule::{Disturbance, ENTRIES_MAX, PlannedFault, Schedule, Turn};
use crate::sessions::Sessions;
use plait_scenario::{Answer, Command, Driver, Event, Expected, Patience, Placement, Runner, Service, Step};
use plait_stage::scenario::Simulated;
use plait_words::fail::{Fail, Res};
use plait_words::slot::Slot;
use std::sync::Arc;
use std::time::Duration;

/// A blocking command of the cache is given up after this time, if the session that would wake it may have failed.
const BLOCKED_MAX: Patience = Patience::UpTo(Duration::from_secs(3));
/// A step inside `SLEEP` is awaited for so many times the usual patience.
const SLEEP_ROUNDS_MAX: usize = 40;
/// So many keys can expire before a step: those that end first, among those that have this time left.
const EXPIRING_MAX: usize = 8;
const EXPIRING_LEFT_MS: u64 = 50;
/// A slow node loses its lease, so that no commit waits for it. It still serves, and applies each commit after the next steps.
const SLOW_DELAY: &str = "--delay=250ms";

/// The steps that get no turn of their own.
#[derive(Debug, Clone)]
pub(crate) enum Pruning {
    None,
    /// Those that no other session can notice, to judge by their text.
    ByText,
    /// Also those that none has noticed so far.
    ByRuns(Arc<Dependences>),
}

/// The choices and the steps of a finished run.
#[derive(Debug, Default)]
pub(crate) struct Course {
    pub turns: Vec<Turn>,
    pub executed: Vec<Executed>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    Ready,
    Waiting,
    Succeeded,
    Failed,
}

struct Interleaving<'a> {
    runner: &'a mut Runner<Simulated>,
    sessions: &'a Sessions,
    schedule: &'a Schedule,
    pruning: &'a Pruning,
    states: Vec<State>,
    /// Number of steps that each session has sent. One whose procedure has paused does not count, and is sent again as `CONTINUE`.
    sent: Vec<usize>,
    is_paused: Vec<bool>,
    /// Number of events that `states` reflects.
    seen: usize,
    /// The fault that is made and not healed.
    standing: Option<PlannedFault>,
    turns: Vec<Turn>,
    executed: Vec<Executed>,
}

fn is_only_sleep(step: &Step) -> bool {
    step.has_keyword("SLEEP") && step.keywords().concat().len() == 2
}

impl Interleaving<'_> {
    fn number_of(&self, step: &Step) -> usize {
        self.sessions.all.iter().position(|it| it.name == step.session).expect("the step is a session's")
    }

    fn step(&self, session: usize, number: usize) -> Arc<Step> {
        self.sessions.all[session].steps[number].placed[self.schedule.nodes[session].at()].clone()
    }

    fn take_step(&mut self, session: usize) -> Arc<Step> {
        self.sent[session] += 1;
        let step = self.step(session, self.sent[session] - 1);
        if std::mem::take(&mut self.is_paused[session]) { Arc::new(step.continuation()) } else { step }
    }

    async fn send(&mut self, steps: &[Arc<Step>], fault: Option<&Command>) -> Res<()> {
        let struck = self.standing.filter(|fault| !fault.kind.ends_process()).and_then(|fault| fault.node);
        let patience = |step: &Step| {
            let is_sleeping = is_only_sleep(step) && step.placement != struck.map(Placement::Node);
            if is_sleeping { Patience::LONGEST } else { Patience::Brief }
        };
        self.runner.steps(steps, fault, &patience).await
    }

    fn all_in(&self, state: State) -> Vec<usize> {
        (0..self.states.len()).filter(|session| self.states[*session] == state).collect()
    }

    fn command(&self, verb: &str, fault: PlannedFault) -> Command {
        let node = fault.node.map_or("all".to_owned(), |node| node.to_string());
        let moment = fault.moment.map(|moment| moment.to_string());
        let mut words = match verb {
            "heal" => vec![verb],
            "slow" => vec![verb, &node, SLOW_DELAY],
            _ => vec![verb, &node],
        };
        words.extend(moment.as_deref());
        self.command_of(&words)
    }

    fn command_of(&self, words: &[&str]) -> Command {
        let words = words.iter().map(|word| (*word).to_owned()).collect();
        Command::of_words(self.step(0, 0).place.clone(), words).expect("exploring writes only sound commands")
    }

    /// One server is started again at once, as a service manager would do.
    async fn restart_one_server(&mut self) -> Res<()> {
        if self.runner.driver.is_single() { self.heal().await } else { Ok(()) }
    }

    /// Lets a key expire if this turn has that disturbance. Returns the keys that could.
    async fn expiry(&mut self) -> Res<Vec<String>> {
        let keys = self.runner.driver.expiring_keys(EXPIRING_LEFT_MS).into_iter();
        let names: Vec<String> =
            keys.filter_map(|key| String::from_utf8(key).ok()).take(EXPIRING_MAX).collect();

        if let Some(Disturbance::Expiry(at)) = self.disturbance()
            && let Some(name) = names.get(usize::from(at))
        {
            self.runner.command(&self.command_of(&["expire", name])).await?;
        }
        Ok(names)
    }

    /// Makes this turn's fault if that comes before the step, and returns it if it comes inside.
    async fn fault(&mut self) -> Res<Option<Command>> {
        let Some(Disturbance::Fault(fault)) = self.disturbance() else { return Ok(None) };
        let command = self.command(fault.kind.word(), fault);
        self.standing = Some(fault);
        if fault.moment.is_some() {
            return Ok(Some(command));
        }

        self.runner.command(&command).await?;
        self.restart_one_server().await?;
        Ok(None)
    }

    async fn heal(&mut self) -> Res<()> {
        let Some(fault) = self.standing.take() else { return Ok(()) };
        let verb = match fault.kind {
            FaultKind::Kill | FaultKind::PowerOff => "start",
            FaultKind::Pause => "resume",
            FaultKind::Cut | FaultKind::Slow | FaultKind::Expire => "heal",
        };
        self.runner.command(&self.command(verb, PlannedFault { moment: None, ..fault })).await
    }

    fn disturbance(&self) -> Option<Disturbance> {
        self.schedule.disturbance.filter(|(turn, _)| *turn == self.turns.len()).map(|(_, it)| it)
    }

    /// Skips the rest of a session's steps, and closes its connections.
    async fn end(&mut self, session: usize, state: State) -> Res<()> {
        self.states[session] = state;
        let last = self.step(session, self.sent[session] - 1);
        if state == State::Succeeded && self.runner.is_in_transaction(&last.session) {
            let what = format!("{} ends inside a transaction", last.session);
            let fail = Fail::usage(what, "each run would roll it back, and so would show nothing");
            return Err(last.place.locate(fail.next("end the session with COMMIT, ROLLBACK or EXEC")));
        }

        for number in self.sent[session]..self.sessions.all[session].steps.len() {
            self.runner.skip(&self.step(session, number));
        }
        self.send(&[Arc::new(last.quit())], None).await
    }

    /// Takes the answers that have come, and ends the sessions that have failed or have sent all their steps.
    async fn take_answers(&mut self) -> Res<()> {
        loop {
            for (step, has_arrived) in self.runner.pending() {
                if has_arrived {
                    self.runner.late_answer(&step.session, Expected::default()).await?;
                }
            }

            let Some(event) = self.runner.history.get(self.seen) else { return Ok(()) };
            self.seen += 1;
            let (Event::Step { step, answer, .. } | Event::LateAnswer { step, answer, .. }) = event else {
                continue;
            };

            let session = self.number_of(step);
            let has_more = self.sent[session] < self.sessions.all[session].steps.len();
            let state = match answer {
                _ if matches!(self.states[session], State::Succeeded | State::Failed) => continue,
                Answer::Waits => State::Waiting,
                Answer::Pauses => State::Ready,
                _ if !answer.is_success() => State::Failed,
                _ if has_more => State::Ready,
                _ => State::Succeeded,
            };

            if state != State::Waiting {
                let name = &self.sessions.all[session].name;
                self.executed.push(Executed {
                    id: (session as u8, self.sent[session] as u16 - 1),
                    footprint: self.runner.driver.take_footprint(name),
                    leaves_open: state != State::Failed && self.runner.is_in_transaction(name),
                });
            }
            if *answer == Answer::Pauses {
                self.sent[session] -= 1;
                self.is_paused[session] = true;
            }
            match state {
                State::Ready | State::Waiting => self.states[session] = state,
                State::Succeeded | State::Failed => self.end(session, state).await?,
            }
        }
    }

    /// A session's last step always has a turn.
    fn needs_turn(&self, session: usize, number: usize) -> bool {
        let own = &self.sessions.all[session];
        let step = &own.steps[number];
        match self.pruning {
            _ if number + 1 == own.steps.len() => true,
            Pruning::None => true,
            _ if step.is_local && step.service() == Service::Cache => false,
            Pruning::ByText => !step.is_local || self.runner.is_in_transaction(&own.name),
            Pruning::ByRuns(known) => !known.is_unnoticed((session as u8, number as u16)),
        }
    }

    /// The step that a session would send in its next turn.
    fn next_turn(&self, session: usize) -> StepId {
        let number = (self.sent[session]..).find(|number| self.needs_turn(session, *number));
        (session as u8, number.expect("the last step has a turn") as u16)
    }

    /// Sends a session's next steps for as long as nobody else can notice them. Returns true if it can go on.
    async fn send_local_steps(&mut self, session: usize) -> Res<bool> {
        while self.states[session] == State::Ready && !self.needs_turn(session, self.sent[session]) {
            let step = self.take_step(session);
            self.send(&[step], None).await?;
            self.take_answers().await?;
        }
        Ok(self.states[session] == State::Ready)
    }

    /// The sessions that may wait only for time to pass: after a fault, or inside `SLEEP`.
    fn delayed(&self) -> Vec<usize> {
        let is_after_fault = matches!(self.schedule.disturbance, Some((turn, Disturbance::Fault(_))) if turn < self.turns.len());
        let paused_node =
            self.standing.filter(|fault| fault.kind == FaultKind::Pause).and_then(|fault| fault.node);

        let mut waiting = self.all_in(State::Waiting);
        waiting.retain(|session| paused_node != Some(self.schedule.nodes[*session]));
        waiting.retain(|session| {
            is_after_fault || self.runner.driver.is_sleeping(&self.sessions.all[*session].name)
        });
        waiting
    }

    /// Takes a turn in which no step is sent, so that a delayed one finishes before the others go on.
    async fn await_answer(&mut self, session: usize) {
        let name = &self.sessions.all[session].name;
        let mut has_come = false;
        for _ in 0..SLEEP_ROUNDS_MAX {
            has_come = self.runner.wait(&|step| step.session == *name, Patience::USUAL).await;
            if has_come || !self.runner.driver.is_sleeping(name) {
                break;
            }
        }

        // Its commit may have released the others.
        while self.runner.wait(&|_| true, Patience::Brief).await {}
        self.turns.push(Turn { chosen: Some(session as u8), has_awaited: Some(has_come), ..Turn::default() });
    }

    fn choose(&self, ready: &[usize]) -> (usize, Turn) {
        let previous =
            self.turns.last().and_then(|turn| turn.chosen).map(usize::from).filter(|it| ready.contains(it));
        // In a cluster with another start, the same schedule may meet other waits.
        let planned = self.schedule.choice(self.turns.len(), ready).filter(|it| ready.contains(it));
        let chosen = planned.or(previous).unwrap_or(ready[0]);

        let is_own_read =
            |last: &Turn| last.chosen == Some(chosen as u8) && last.has_succeeded && !last.has_written;
        let id = self.next_turn(chosen);
        let turn = Turn {
            chosen: Some(chosen as u8),
            step: id.1,
            others: ready
                .iter()
                .filter(|other| **other != chosen)
                .map(|other| self.next_turn(*other))
                .collect(),
            delayed: self.delayed().into_iter().map(|session| session as u8).collect(),
            is_private: matches!(self.pruning, Pruning::ByRuns(known) if !known.is_shared(id)),
            continues: previous.is_some(),
            waiting_nodes: self
                .all_in(State::Waiting)
                .iter()
                .map(|session| self.schedule.nodes[*session])
                .collect(),
            follows_own_read: self.turns.last().is_some_and(is_own_read),
            ..Turn::default()
        };
        (chosen, turn)
    }

    async fn turn(&mut self, ready: &[usize]) -> Res<()> {
        let planned = self.schedule.order.get(self.turns.len()).map(|session| usize::from(*session));
        if let Some(session) = planned.filter(|session| self.delayed().contains(session)) {
            self.await_answer(session).await;
            return Ok(());
        }

        let (chosen, mut turn) = self.choose(ready);
        let mut senders = vec![chosen];
        if let Some(Disturbance::Simultaneous { other, .. }) = self.disturbance() {
            senders.push(other.into());
        }

        let mut able = Vec::new();
        for session in senders {
            if self.send_local_steps(session).await? {
                able.push(session);
            }
        }
        if self.sessions.step((chosen as u8, turn.step)).service() == Service::Cache {
            turn.expiring = self.expiry().await?;
        }
        let fault = self.fault().await?;
        let steps: Vec<Arc<Step>> = able.into_iter().map(|session| self.take_step(session)).collect();
        self.send(&steps, fault.as_ref()).await?;

        if let [step] = &steps[..]
            && !step.is_quit()
        {
            let last = self.runner.history.last();
            turn.has_succeeded = matches!(last, Some(Event::Step { answer, .. }) if answer.is_success());
            turn.entries = self.runner.driver.entries_of_last_step().min(ENTRIES_MAX) as u8;
            // The cache can answer before its write is in the log.
            turn.has_written = turn.entries > 0 || step.service == Service::Cache;
        }
        self.turns.push(turn);
        self.restart_one_server().await
    }

    /// Goes on when all sessions wait: lets time pass, or else heals the fault, or else gives up a step.
    async fn unblock(&mut self, waiting: &[usize]) -> Res<()> {
        // A slow node answers in the end. Healing it first would hide its stale rows from the session's later steps.
        let struck = self.standing.filter(|fault| fault.kind != FaultKind::Slow).and_then(|fault| fault.node);
        let spared = waiting.iter().filter(|session| struck != Some(self.schedule.nodes[**session]));
        let steps: Vec<Arc<Step>> =
            spared.map(|session| self.step(*session, self.sent[*session] - 1)).collect();

        let has_excuse = self.schedule.has_fault() || self.states.contains(&State::Failed);
        let is_blocked = has_excuse && steps.iter().all(|step| step.service == Service::Cache);
        let patience = if is_blocked { BLOCKED_MAX } else { Patience::LONGEST };

        if self.runner.wait(&|step| steps.iter().any(|it| it.session == step.session), patience).await {
            Ok(())
        } else if self.standing.is_some() {
            self.heal().await
        } else if is_blocked {
            self.end(waiting[0], State::Failed).await
        } else {
            Err(steps[0].waits_for_ever())
        }
    }

    async fn run(&mut self) -> Res<()> {
        let scenario = &self.sessions.scenario;
        self.runner.set_up(scenario).await?;

        loop {
            match (&self.all_in(State::Ready)[..], &self.all_in(State::Waiting)[..]) {
                ([], []) => break,
                ([], waiting) => self.unblock(waiting).await?,
                (ready, _) => self.turn(ready).await?,
            }
            self.take_answers().await?;
        }
        self.fault().await?;
        self.turns.push(Turn::default());
        self.heal().await?;
        let nodes = if self.runner.driver.is_single() { 1 } else { Slot::ALL.len() };
        if self.runner.driver.serving().await.len() < nodes {
            return Err(Fail::bug("a node does not recover from a fault", format!("{:?}", self.schedule)));
        }

        for check in scenario.checks() {
            self.runner.check(check).await?;
        }
        if self.sessions.must_be_serial() {
            self.runner.read_data(scenario).await?;
        }
        Ok(())
    }
}

pub(crate) async fn run(
    runner: &mut Runner<Simulated>,
    sessions: &Sessions,
    schedule: &Schedule,
    pruning: &Pruning,
) -> Res<Course> {
    let count = sessions.all.len();
    let mut interleaving = Interleaving {
        runner,
        sessions,
        schedule,
        pruning,
        states: vec![State::Ready; count],
        sent: vec![0; count],
        is_paused: vec![false; count],
        seen: 0,
        standing: None,
        turns: Vec::new(),
        executed: Vec::new(),
    };
    interleaving.run().await?;
    Ok(Course { turns: interleaving.turns, executed: interleaving.executed })
}
