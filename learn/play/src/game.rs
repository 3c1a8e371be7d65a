//! Plays a run: begins each action at its time, and stops where the page wants.

use crate::desk::{Deed, Desk, Player};
use crate::failure::ActionFailure;
use crate::run::{Action, Run};
use crate::{challenge, journal, lab, walkthrough};
use plait_stage::director::{Director, Halt};
use plait_stage::stage::Stage;
use plait_stage::{SECOND, command, nodes, sessions};
use plait_words::fail::Res;
use plait_world::world::World;
use serde::Deserialize;
use serde_json::{Value, json};
use std::cell::{Ref, RefCell};
use std::rc::Rc;

/// By this time the playground's own cluster serves.
pub const READY_NS: u64 = SECOND;
/// Number of finished actions whose results are kept.
const DEEDS_MAX: usize = 40;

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
    director: Director,
    desk: Rc<RefCell<Desk>>,
    /// Number of actions that have begun.
    pub begun: usize,
}

impl Game {
    pub fn new(mut world: World, run: Run) -> Res<Game> {
        if let Some(files) = run.setup.scenario.clone() {
            return walkthrough::game(world, run, &files);
        }

        let lab = run.setup.lab()?;
        let settings: Vec<String> =
            lab.iter().flat_map(|lab| &lab.plan.settings).map(|text| text.get_ref().clone()).collect();
        world.hand().settings = nodes::first_settings(world.plan(), &settings)?;

        let has_setup = world.plan().is_endless();
        let game = Game::beginning_with(world, run, async move |player| {
            nodes::tell_retired(&mut player.stage(), &settings);
            if has_setup {
                player.sleep(READY_NS).await;
                sessions::set_up(&player).await;
                lab::set_up(&player).await;
            }
        });
        game.director.hand.stage().local_files =
            lab.as_ref().map(|lab| lab.files.clone()).unwrap_or_default();
        game.desk.borrow_mut().sitting = lab.map(lab::Sitting::new);
        Ok(game)
    }

    /// A game that is ready once the task `first` has ended.
    pub fn beginning_with(world: World, run: Run, first: impl AsyncFnOnce(Player) + 'static) -> Game {
        let desk = Rc::<RefCell<Desk>>::default();
        let shared = desk.clone();
        let director = Director::new(world, async move |hand| first(Player { hand, desk: shared }).await);
        Game { run, director, desk, begun: 0 }
    }

    pub fn stage(&self) -> Ref<'_, Stage> {
        self.director.hand.look()
    }

    pub fn desk(&self) -> Ref<'_, Desk> {
        self.desk.borrow()
    }

    pub fn into_parts(self) -> (Stage, Desk) {
        (self.director.into_stage(), self.desk.take())
    }

    /// True if all that has happened so far also happens in `run`.
    pub fn is_part_of(&self, run: &Run) -> bool {
        let past = run.actions.partition_point(|(at_ns, _)| *at_ns <= self.stage().now());
        run.setup == self.run.setup && run.actions[..past] == self.run.actions[..self.begun]
    }

    /// Does all that is due until `to_ns`, or until a stop. Returns false if it has given up because it is late.
    pub fn advance(&mut self, to_ns: u64, stop: &Stop, is_late: &dyn Fn() -> bool) -> bool {
        let (events, line) = (self.stage().watch.told, self.desk().walkthrough.line);
        let (mut seen, desk) = (self.stage().messages.newest(), self.desk.clone());
        let mut stops = |stage: &Stage| match stop {
            Stop::Never => false,
            Stop::Message(kinds) => stage
                .messages
                .any_new(&mut seen, |it| kinds.is_empty() || kinds.iter().any(|kind| it.is(kind))),
            Stop::Event => stage.watch.told > events,
            Stop::Line => desk.borrow().walkthrough.line != line || desk.borrow().walkthrough.has_ended,
            Stop::Done => {
                stage.is_ready && desk.borrow().deeds.last().is_none_or(|deed| deed.result.is_some())
            }
        };

        loop {
            let next = self.run.actions.get(self.begun).cloned();
            match (self.director.advance(to_ns, next.as_ref().map(|it| it.0), &mut stops, is_late), next) {
                (Halt::Appointment, Some((at_ns, action))) => self.begin(at_ns, action),
                (halt, _) => return halt != Halt::Late,
            }
        }
    }

    fn begin(&mut self, at_ns: u64, action: Action) {
        self.begun += 1;
        let mut desk = self.desk.borrow_mut();
        if desk.deeds.len() >= DEEDS_MAX
            && let Some(old) = desk.deeds.iter().position(|deed| deed.result.is_some())
        {
            desk.deeds.remove(old);
        }
        self.director.hand.stage().world.mention(json!(action).to_string());
        desk.deeds.push(Deed { at: at_ns, action: action.clone(), result: None });
        drop(desk);

        let has_scenario = self.run.setup.scenario.is_some();
        let desk = self.desk.clone();
        self.director.hand.spawn(async move |hand| {
            let player = Player { hand, desk };
            // The set-up of a scenario needs a cluster without faults.
            player.until_true(u64::MAX, |stage| stage.is_ready || !has_scenario).await;
            let result = act(&player, action.clone()).await;
            if let Some(failure) = ActionFailure::of(&action, &result) {
                player.desk().failures.insert(at_ns, failure);
            }

            let result = result.unwrap_or_else(|fail| json!({ "failure": fail }));
            player
                .desk()
                .deeds
                .iter_mut()
                .rfind(|deed| deed.at == at_ns)
                .expect("it is kept until it ends")
                .result = Some(result);
        });
    }
}

async fn act(player: &Player, action: Action) -> Res<Value> {
    match action {
        Action::Command { text } => journal::run(player, plait_words::command::split(&text)?).await,
        Action::Sql { session, node, sql } => {
            Ok(json!({ "answers": sessions::sql(player, Some(&session), command::slot(node), &sql).await? }))
        }
        Action::Cache { node, line } => sessions::prompt(player, command::slot(node), &line).await,
        Action::Solve => challenge::solve(player).await,
        _ => lab::act(player, action).await,
    }
}
