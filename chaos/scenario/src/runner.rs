//! Holds the sessions of a run, sends their steps through a driver, and records the history.
//!
//! Invariant: a session learns that its connection has ended before it gets a new one. So a COMMIT never seems to acknowledge a
//! transaction that was lost.

use crate::driver::LONGEST_SECONDS;
use crate::history::check_passes;
use crate::variables::assignment;
use crate::{
    Action, Answer, Call, Command, ConnectionId, Data, Driver, Event, Expected, Patience, Place, Placement,
    Scenario, Service, Step, Variables,
};
use plait_words::fail::{Fail, Res};
use plait_words::slot::Slot;
use std::collections::BTreeMap;
use std::sync::Arc;

#[derive(Default)]
struct Session {
    /// `None` if it goes where the proxy would send it.
    placement: Option<Placement>,
    /// One for each service, with its node.
    connections: [Option<(ConnectionId, Slot)>; 3],
    pending: Option<Pending>,
    variables: Variables,
    /// Those that the cache has set, and that the SQL connection gets with its next step.
    unsent: Variables,
}

impl Session {
    /// The calls of a step, with the values that pass between SQL and the cache.
    fn calls(&mut self, step: &Step) -> Arc<[Call]> {
        if let Some(passing) = &step.passing {
            return passing.calls(&self.variables).into();
        }
        if step.service != Service::Sql || self.unsent.is_empty() {
            return step.calls.clone();
        }
        [assignment(&std::mem::take(&mut self.unsent))]
            .into_iter()
            .chain(step.calls.iter().cloned())
            .collect()
    }

    /// Takes the variables after a step, and returns those that it has set or used. `of_connection` are those of its server.
    fn update(&mut self, step: &Step, answer: &Answer, mut of_connection: Variables) -> Variables {
        if !answer.is_success() {
            return Variables::new();
        }

        let mut touched = Variables::new();
        if let Some(passing) = &step.passing {
            touched.extend(
                passing.used().map(|name| (name.clone(), self.variables.get(name).cloned().flatten())),
            );
            let results = passing.results(answer, &self.variables);
            touched.extend(results.clone());
            self.unsent.extend(results);
        } else if !of_connection.is_empty() || step.service == Service::Sql && step.text.contains('@') {
            for (name, _) in step.sql_variables().into_iter().filter(|(_, is_target)| *is_target) {
                let value = of_connection.remove(&name).flatten();
                touched.entry(name).or_insert(value);
            }
            touched.extend(
                of_connection.into_iter().filter(|(name, value)| self.variables.get(name) != Some(value)),
            );
        }

        self.variables.extend(touched.clone());
        touched
    }
}

/// A step with its answer, and with the variables that it has set or used.
type Answered = (Arc<Step>, Answer, Variables);

/// A step whose answer is not in the history yet.
struct Pending {
    step: Arc<Step>,
    connection: ConnectionId,
    node: Slot,
    answer: Option<Answer>,
}

pub struct Runner<D> {
    pub driver: D,
    pub history: Vec<Event>,
    /// The data at the end, if the run is to be compared with serial ones.
    pub data: Option<Data>,
    sessions: BTreeMap<String, Session>,
}

impl Step {
    /// The error for a step that has had the longest patience.
    pub fn waits_for_ever(&self) -> Fail {
        let why = format!(
            "this step has no answer after {LONGEST_SECONDS} s, or computes without end, and the run needs its answer"
        );
        let fail = Fail::usage(format!("{} waits for ever", self.session), why)
            .next("before the answer is needed, release its lock, or resume a paused node with `$ up`")
            .next(format!("give up the step: {}> QUIT", self.session));
        self.place.locate(fail)
    }
}

impl<D: Driver> Runner<D> {
    pub fn new(driver: D) -> Runner<D> {
        Runner { driver, history: Vec::new(), data: None, sessions: BTreeMap::new() }
    }

    fn session(&mut self, name: &str) -> &mut Session {
        self.sessions.entry(name.to_owned()).or_default()
    }

    async fn leader(&mut self, place: &Place) -> Res<Slot> {
        self.driver.leader().await.ok_or_else(|| {
            let fail = Fail::usage("no node leads here", "the faults before this line have left no majority");
            place.locate(fail.next("name a node: n1, n2 or n3"))
        })
    }

    /// The connection for a step, and its node.
    async fn connection(&mut self, step: &Step) -> Res<(ConnectionId, Slot)> {
        let kept = self.session(&step.session).placement;
        let placement = step.placement.or(kept);
        if let Some(open) = self.session(&step.session).connections[step.service as usize]
            && placement == kept
        {
            return Ok(open);
        }

        let node = match placement {
            _ if self.driver.is_single() => Slot::ALL[0],
            Some(Placement::Node(node)) => node,
            Some(Placement::Leader) => self.leader(&step.place).await?,
            Some(Placement::Follower) => {
                let leader = self.leader(&step.place).await?;
                let serving = self.driver.serving().await;
                leader.others().min_by_key(|node| !serving.contains(node)).expect("there are two others")
            }
            None => self.driver.leader().await.unwrap_or(Slot::ALL[0]),
        };
        let is_elsewhere =
            self.session(&step.session).connections.iter().flatten().any(|(_, at)| *at != node);
        if placement != kept && is_elsewhere {
            if self.is_in_transaction(&step.session) {
                let what = format!("{} can't move to {node}", step.session);
                let fail =
                    Fail::usage(what, "its open transaction would be lost").next("end that first, or QUIT");
                return Err(step.place.locate(fail));
            }
            self.quit(&step.session).await;
        }

        let session = self.sessions.entry(step.session.clone()).or_default();
        session.placement = placement;
        let connection = &mut session.connections[step.service as usize];
        Ok(*connection.get_or_insert_with(|| (self.driver.connect(&step.session, step.service, node), node)))
    }

    pub fn is_in_transaction(&self, name: &str) -> bool {
        let mut connections = self.sessions.get(name).into_iter().flat_map(|it| it.connections).flatten();
        connections.any(|(connection, _)| self.driver.is_in_transaction(connection))
    }

    /// Closes a session's connections, and gives up a step that waits.
    pub(crate) async fn quit(&mut self, name: &str) {
        let session = self.session(name);
        session.pending = None;
        session.variables.clear();
        session.unsent.clear();
        for (connection, _) in std::mem::take(&mut session.connections).into_iter().flatten() {
            self.driver.close(connection).await;
        }
    }

    /// Waits for the answer to a step that stays out of the history.
    pub(crate) async fn ask(&mut self, step: &Step) -> Res<Answer> {
        let (connection, _) = self.connection(step).await?;
        self.driver.send(connection, step.calls.clone());
        self.driver.wait(&[connection], Patience::LONGEST).await;
        self.driver.take_answer(connection).ok_or_else(|| step.waits_for_ever())
    }

    pub async fn set_up(&mut self, scenario: &Scenario) -> Res<()> {
        let Some(last) = scenario.setup.last() else { return Ok(()) };
        let has_tables = self.driver.tables_since_set_up().is_some();
        for step in scenario.setup.iter().filter(|step| !has_tables || step.service != Service::Sql) {
            if step.is_quit() {
                self.quit(&step.session).await;
                continue;
            }

            let answer = self.ask(step).await?;
            if !step.expected.allows(&answer) {
                let fail = Fail::usage("the set-up fails", format!("it gets {}", answer.explained()));
                return Err(step
                    .place
                    .locate(fail.next("correct that statement; each run begins without data")));
            }
        }

        if self.is_in_transaction(&last.session) {
            let fail = Fail::usage("the set-up ends inside a transaction", "its writes would be rolled back");
            return Err(last.place.locate(fail.next("end it with COMMIT or EXEC")));
        }
        self.quit(&last.session).await;
        self.driver.serving().await;
        Ok(())
    }

    async fn actions(&mut self, command: &Command) -> Res<Vec<Action>> {
        if self.driver.is_single() {
            return command.actions_on_one_server().map_err(|fail| command.place.locate(fail));
        }

        let leader = if command.needs_leader() { self.leader(&command.place).await? } else { Slot::ALL[0] };
        command.actions(leader).map_err(|fail| command.place.locate(fail))
    }

    /// Runs a command, and waits until the cluster has reacted.
    pub async fn command(&mut self, command: &Command) -> Res<()> {
        let locate = |fail| command.place.locate(fail);
        self.history.push(Event::Command(command.clone()));
        if let Some(key) = command.expired_key() {
            return self.expire(command, key).await.map_err(locate);
        }

        for action in self.actions(command).await? {
            self.driver.act(&action).await.map_err(locate)?;
            if command.name() == "restart" {
                self.driver.settle().await.map_err(locate)?;
            }
        }
        self.driver.settle().await.map_err(locate)?;
        self.let_others_finish(&[]).await;
        Ok(())
    }

    /// Sends a step, and returns its node.
    async fn send(&mut self, step: &Arc<Step>, fault: Option<&Command>) -> Res<Slot> {
        let (connection, node) = self.connection(step).await?;
        self.session(&step.session).pending =
            Some(Pending { step: step.clone(), connection, node, answer: None });
        let calls = self.session(&step.session).calls(step);
        let Some((fault, moment)) = fault.and_then(|fault| Some((fault, fault.moment?))) else {
            self.driver.send(connection, calls);
            return Ok(node);
        };

        let locate = |fail| fault.place.locate(fail);
        let actions = self.actions(fault).await?;
        self.history.push(Event::Command(fault.clone()));
        if !self.driver.send_with_fault(connection, calls, moment, &actions).await.map_err(locate)? {
            let answer = self.driver.take_answer(connection).unwrap_or(Answer::Waits).explained();
            let why = format!("the next step never gets to the moment {moment}; its answer is: {answer}");
            return Err(locate(
                Fail::usage("this fault can't be made", why).next("put it above a step that commits"),
            ));
        }

        self.driver.settle().await.map_err(locate)?;
        Ok(node)
    }

    /// Sends steps of different sessions at once, and records their answers, or that they wait.
    pub async fn steps(
        &mut self,
        steps: &[Arc<Step>],
        fault: Option<&Command>,
        patience: &dyn Fn(&Step) -> Patience,
    ) -> Res<()> {
        let mut nodes = Vec::new();
        for step in steps {
            if step.is_quit() {
                self.quit(&step.session).await;
                nodes.push(Slot::ALL[0]);
            } else {
                nodes.push(self.send(step, fault).await?);
            }
        }

        for (at, (step, node)) in steps.iter().zip(nodes).enumerate() {
            let taken = self.take_answer(&step.session, patience(step)).await?;
            let (step, answer, variables) =
                taken.unwrap_or((step.clone(), Answer::Done(0), Variables::new()));
            self.history.push(Event::Step { step, node, answer, variables, is_simultaneous: at > 0 });
        }
        self.let_others_finish(steps).await;
        Ok(())
    }

    /// Takes the history of a run that may have been cut short. A step that is under way counts as waiting.
    pub fn take_history(&mut self) -> Vec<Event> {
        let mut history = std::mem::take(&mut self.history);
        let mut is_simultaneous = false;
        for Pending { step, node, .. } in self.sessions.values_mut().filter_map(|it| it.pending.take()) {
            if !history
                .iter()
                .any(|event| matches!(event, Event::Step { step: own, .. } if Arc::ptr_eq(own, &step)))
            {
                let variables = Variables::new();
                history.push(Event::Step { step, node, answer: Answer::Waits, variables, is_simultaneous });
                is_simultaneous = true;
            }
        }
        history
    }

    /// Records a step without sending it.
    pub fn skip(&mut self, step: &Arc<Step>) {
        let answer = Answer::Skipped;
        self.history.push(Event::Step {
            step: step.clone(),
            node: Slot::ALL[0],
            answer,
            variables: Variables::new(),
            is_simultaneous: false,
        });
    }

    /// The steps whose answers are not in the history. The flag is true if the answer has arrived.
    pub fn pending(&mut self) -> Vec<(Arc<Step>, bool)> {
        let mut all = Vec::new();
        for pending in self.sessions.values_mut().filter_map(|session| session.pending.as_mut()) {
            if pending.answer.is_none() {
                pending.answer = self.driver.take_answer(pending.connection);
            }
            all.push((pending.step.clone(), pending.answer.is_some()));
        }
        all
    }

    /// Waits until one more of the chosen steps is answered. Returns false if none is.
    pub async fn wait(&mut self, is_chosen: &dyn Fn(&Step) -> bool, patience: Patience) -> bool {
        let unanswered = |runner: &mut Runner<D>| -> Vec<ConnectionId> {
            runner.pending();
            let all = runner.sessions.values().filter_map(|session| session.pending.as_ref());
            all.filter(|it| it.answer.is_none() && is_chosen(&it.step)).map(|it| it.connection).collect()
        };

        let connections = unanswered(self);
        if connections.is_empty() {
            return false;
        }
        self.driver.wait(&connections, patience).await;
        unanswered(self).len() < connections.len()
    }

    /// Gives the earlier steps that were just released the time to end.
    async fn let_others_finish(&mut self, sent: &[Arc<Step>]) {
        let is_earlier = |step: &Step| sent.iter().all(|new| new.session != step.session);
        while self.wait(&is_earlier, Patience::Brief).await {}
    }

    /// A session's pending step and its answer. The step stays pending if that is [`Answer::Waits`].
    async fn take_answer(&mut self, name: &str, patience: Patience) -> Res<Option<Answered>> {
        self.wait(&|step| step.session == name, patience).await;

        let session = self.sessions.entry(name.to_owned()).or_default();
        let Some(pending) = &mut session.pending else { return Ok(None) };
        let step = pending.step.clone();
        let answer = match pending.answer.take() {
            Some(answer) => answer,
            None if patience == Patience::LONGEST => return Err(step.waits_for_ever()),
            None => return Ok(Some((step, Answer::Waits, Variables::new()))),
        };

        let of_connection = self.driver.variables(pending.connection);
        let variables = session.update(&step, &answer, of_connection);
        session.pending = None;
        if matches!(answer, Answer::Unknown | Answer::Disconnected)
            && let Some((connection, _)) = session.connections[step.service as usize].take()
        {
            self.driver.close(connection).await;
        }
        Ok(Some((step, answer, variables)))
    }

    /// Waits for the answer to a session's pending step, and records it. Returns false if there is no such step.
    pub async fn late_answer(&mut self, name: &str, expected: Expected) -> Res<bool> {
        let patience = if expected.names(&Answer::Waits) { Patience::Brief } else { Patience::LONGEST };
        let Some((step, answer, variables)) = self.take_answer(name, patience).await? else {
            return Ok(false);
        };

        self.history.push(Event::LateAnswer { step, answer, variables, expected });
        Ok(true)
    }

    /// Runs a check on each node that serves, or on the one that it names.
    pub async fn check(&mut self, step: &Arc<Step>) -> Res<()> {
        let refuse =
            |why: String, next| step.place.locate(Fail::usage("this check can't be made", why).next(next));
        let serving = self.driver.serving().await;
        let placements = match step.placement {
            Some(placement) => vec![placement],
            None => serving.into_iter().map(Placement::Node).collect(),
        };

        let mut last = None;
        for placement in placements {
            let placed = Step { placement: Some(placement), ..Step::clone(step) };
            let (_, node) = self.connection(&placed).await?;
            let answer = self.ask(&placed).await?;
            self.quit(&step.session).await;

            let passes = check_passes(step, &answer);
            last = Some((node, answer));
            if !passes {
                break;
            }
        }

        let (node, answer) =
            last.ok_or_else(|| refuse("no node serves".into(), "put `$ heal` and `$ up` before it"))?;
        if matches!(answer, Answer::Done(_)) && !check_passes(step, &answer) {
            return Err(refuse(
                format!("it gets {}", answer.explained()),
                "write a query that finds the wrong rows",
            ));
        }
        self.history.push(Event::Check { step: step.clone(), node, answer });
        Ok(())
    }
}
