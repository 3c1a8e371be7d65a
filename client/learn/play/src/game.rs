//! Plays a run: steps the world, begins each action at its time, and lets the tasks go on whenever there is news.

use crate::failure::ActionFailure;
use crate::run::{Action, Run};
use crate::stage::{Deed, Hand, Stage, Task};
use crate::{END_NS, SECOND, challenge, command, journal, lab, sessions, walkthrough};
use plait_words::fail::Res;
use plait_world::world::World;
use serde::Deserialize;
use serde_json::{Value, json};
use std::cell::Ref;
use std::task::{Context, Waker};

/// By this time the playground's own cluster serves.
pub const READY_NS: u64 = SECOND;
/// Number of finished actions whose results are kept.
const DEEDS_MAX: usize = 40;
/// Number of instants between two calls of `is_late`.
const INSTANTS_PER_CHECK: u32 = 32;

/// A reason to stop the time.
#[derive(Debug, Default, PartialEq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Stop {
    #[default]
    Never,
    /// A message of one of these kinds is sent, or any message if there are none.
    Message(Vec<String>),
    Event,
    /// A scenario goes on to its next line, or ends.
    Line,
    /// The setup and the newest action have ended.
    Done,
}

pub struct Game {
    pub run: Run,
    hand: Hand,
    tasks: Vec<Task>,
    /// Number of actions that have begun.
    pub begun: usize,
}

impl Game {
    pub fn new(mut world: World, run: Run) -> Res<Game> {
        if let Some(files) = run.setup.scenario.clone() {
            return walkthrough::game(world, run, &files);
        }

        let sitting = run.setup.lab()?.map(lab::Sitting::new);
        world.hand().settings =
            crate::nodes::first_settings(world.plan(), sitting.as_ref().map(|it| &*it.lab))?;
        let has_setup = world.plan().is_endless();
        let lab = sitting.as_ref().map(|it| it.lab.clone());
        Ok(Game::beginning_with(world, run, sitting, async move |hand| {
            crate::nodes::tell_retired(&mut hand.stage(), lab.as_deref());
            if has_setup {
                hand.sleep(READY_NS).await;
                sessions::set_up(&hand).await;
                lab::set_up(&hand).await;
            }
        }))
    }

    /// A game that is ready once the task `first` has ended.
    pub fn beginning_with(
        mut world: World,
        run: Run,
        sitting: Option<lab::Sitting>,
        first: impl AsyncFnOnce(Hand) + 'static,
    ) -> Game {
        world.set_going();
        let hand = Hand::new(Stage::new(world, sitting));
        hand.spawn(async move |hand| {
            first(hand.clone()).await;
            hand.stage().is_ready = true;
        });
        Game { run, hand, tasks: Vec::new(), begun: 0 }
    }

    pub fn stage(&self) -> Ref<'_, Stage> {
        self.hand.look()
    }

    pub fn into_stage(self) -> Stage {
        drop(self.tasks);
        let mut stage = self.hand.into_stage();
        stage.world.conclude();
        stage
    }

    pub fn into_world(self) -> World {
        self.into_stage().world
    }

    /// True if all that has happened so far also happens in `run`.
    pub fn is_part_of(&self, run: &Run) -> bool {
        let past = run.actions.partition_point(|(at_ns, _)| *at_ns <= self.stage().now());
        run.setup == self.run.setup && run.actions[..past] == self.run.actions[..self.begun]
    }

    /// Does all that is due until `to_ns`, or until a stop. Returns false if it has given up because it is late.
    pub fn advance(&mut self, to_ns: u64, stop: &Stop, is_late: &dyn Fn() -> bool) -> bool {
        self.stage().world.restore_gauges();

        let (to_ns, events) = (to_ns.min(END_NS), self.stage().watch.told);
        let (mut seen, mut instants) = (self.stage().messages.newest(), 0_u32);
        let line = self.stage().walkthrough.line;
        loop {
            self.settle();
            let mut stage = self.hand.stage();
            let action = self.run.actions.get(self.begun);
            let next_ns = stage.world.next_ns().min(stage.alarm_ns).min(action.map_or(u64::MAX, |it| it.0));
            if stage.world.is_over() {
                return true;
            }
            if next_ns > stage.now() {
                let stops = match stop {
                    Stop::Never => false,
                    Stop::Message(kinds) => stage
                        .messages
                        .any_new(&mut seen, |it| kinds.is_empty() || kinds.iter().any(|kind| it.is(kind))),
                    Stop::Event => stage.watch.told > events,
                    Stop::Line => stage.walkthrough.line != line || stage.walkthrough.has_ended,
                    Stop::Done => {
                        stage.is_ready && stage.deeds.last().is_none_or(|deed| deed.result.is_some())
                    }
                };
                if stops {
                    return true;
                } else if next_ns > to_ns {
                    stage.world.pass(to_ns);
                    return true;
                }
                instants += 1;
                if instants.is_multiple_of(INSTANTS_PER_CHECK) && is_late() {
                    return false;
                }
            }
            stage.world.pass(next_ns);
            if next_ns == stage.world.next_ns() {
                stage.world.step();
            } else if let Some((at_ns, action)) = action.filter(|it| it.0 == next_ns).cloned() {
                drop(stage);
                self.begin(at_ns, action);
            }
        }
    }

    fn begin(&mut self, at_ns: u64, action: Action) {
        self.begun += 1;
        let mut stage = self.hand.stage();
        if stage.deeds.len() >= DEEDS_MAX
            && let Some(old) = stage.deeds.iter().position(|deed| deed.result.is_some())
        {
            stage.deeds.remove(old);
        }
        stage.world.mention(json!(action).to_string());
        stage.deeds.push(Deed { at: at_ns, action: action.clone(), result: None });
        drop(stage);

        let has_scenario = self.run.setup.scenario.is_some();
        self.hand.spawn(async move |hand| {
            // The set-up of a scenario needs a cluster without faults.
            hand.until_true(u64::MAX, |stage| stage.is_ready || !has_scenario).await;
            let result = act(&hand, action.clone()).await;
            if let Some(failure) = ActionFailure::of(&action, &result) {
                hand.stage().failures.insert(at_ns, failure);
            }

            let result = result.unwrap_or_else(|fail| json!({ "failure": fail }));
            hand.stage()
                .deeds
                .iter_mut()
                .rfind(|deed| deed.at == at_ns)
                .expect("it is kept until it ends")
                .result = Some(result);
        });
    }

    /// Lets all tasks go on, until none of them has anything new to see.
    fn settle(&mut self) {
        loop {
            let mut stage = self.hand.stage();
            if !stage.take_notes() && stage.alarm_ns > stage.now() && stage.spawned.is_empty() {
                return;
            }
            stage.alarm_ns = u64::MAX;
            self.tasks.extend(stage.spawned.drain(..).map(|start| start(self.hand.clone())));
            drop(stage);
            let before = self.tasks.len();
            self.tasks
                .retain_mut(|task| task.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending());
            if self.tasks.len() < before {
                // Another task may wait for the one that has ended.
                self.hand.stage().alarm_ns = 0;
            }
        }
    }
}

async fn act(hand: &Hand, action: Action) -> Res<Value> {
    match action {
        Action::Command { text } => journal::run(hand, plait_words::command::split(&text)?).await,
        Action::Sql { session, node, sql } => {
            Ok(json!({ "answers": sessions::sql(hand, Some(&session), command::slot(node), &sql).await? }))
        }
        Action::Cache { node, line } => sessions::prompt(hand, command::slot(node), &line).await,
        Action::Solve => challenge::solve(hand).await,
        _ => lab::act(hand, action).await,
    }
}
