//! Plays a scenario for the page, and keeps its current line and its answers.
//!
//! Invariant: until a person acts, the run is that of `plait test`, because plan, settings, driver and runner are the same.

use crate::game::Game;
use crate::run::{Run, Setup};
use crate::scenario::{Draws, Simulated, Simulator};
use crate::stage::Hand;
use plait_scenario::{Answer, Event, OnMismatch, Runner, Scenario};
use plait_words::fail::{Fail, Res};
use plait_world::world::World;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::cell::RefMut;
use std::collections::BTreeMap;
use std::path::Path;

/// A longer answer or table is cut for the page.
const SHOWN_CHARS_MAX: usize = 2000;

/// A scenario as a run holds it.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ScenarioFiles {
    name: String,
    text: String,
    /// The scripts that `SOURCE` names. Those from a browser's file dialog lack their folders.
    #[serde(default)]
    sources: BTreeMap<String, String>,
}

fn file_name(path: &str) -> &str {
    Path::new(path).file_name().and_then(|name| name.to_str()).unwrap_or(path)
}

impl ScenarioFiles {
    pub fn parse(&self) -> Res<(Scenario, Simulator)> {
        let read = |name: &str| {
            let text = self.sources.get(name).or_else(|| self.sources.get(file_name(name)));
            text.cloned().ok_or_else(|| {
                Fail::usage(format!("can't read {name}"), "it was not opened with the scenario")
                    .next("choose both files at once, or use `plait play FILE`")
            })
        };

        let scenario = Scenario::parse(&self.name, &self.text, &read)?;
        let simulator = Simulator::new(&scenario, &[], None)?;
        Ok((scenario, simulator))
    }
}

/// The run that plays a scenario, in JSON. A scenario whose set-up fails is refused.
pub fn run_of_scenario(scenario: Scenario) -> Res<String> {
    let files = ScenarioFiles {
        name: file_name(&scenario.name).to_owned(),
        text: scenario.text.clone(),
        sources: scenario.sources.clone(),
    };
    let setup = Setup { scenario: Some(files), ..Setup::default() };
    let run = json!(Run { setup, actions: Vec::new() }).to_string();
    Run::parse(&run).map_err(|fail| {
        Fail::usage(format!("{} is too large for the playground", scenario.name), fail.why)
            .next("keep only the tables and rows that the sessions need")
    })?;

    let simulator = Simulator::new(&scenario, &[], None)?;
    simulator.run(Draws::default(), async move |runner| runner.set_up(&scenario).await)?;
    Ok(run)
}

#[derive(Serialize)]
struct ShownAnswer {
    /// The last line of its step's text.
    line: usize,
    text: String,
    is_wrong: bool,
}

#[derive(Serialize)]
struct ShownMismatch {
    line: usize,
    what: String,
    expected: String,
    actual: String,
}

/// The progress of a scenario, as the page reads it.
#[derive(Default, Serialize)]
pub struct Walkthrough {
    /// The line that is under way. `None` during the set-up and after the end.
    pub line: Option<usize>,
    pub has_ended: bool,
    answers: Vec<ShownAnswer>,
    mismatch: Option<ShownMismatch>,
    failure: Option<Fail>,
    /// The name and the rows of each table, key and file, once `check> serial` has read them.
    data: Option<Vec<(String, String)>>,
    #[serde(skip)]
    events_seen: usize,
}

fn clipped(text: String) -> String {
    match text.char_indices().nth(SHOWN_CHARS_MAX) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text,
    }
}

impl Walkthrough {
    fn catch_up(&mut self, history: &[Event]) {
        for event in &history[self.events_seen..] {
            self.add(event);
        }
        self.events_seen = history.len();
    }

    fn add(&mut self, event: &Event) {
        let mismatch = event.mismatch();
        if let Event::Step { step, answer, .. }
        | Event::LateAnswer { step, answer, .. }
        | Event::Check { step, answer, .. } = event
            && !step.is_quit()
        {
            self.answers.push(ShownAnswer {
                line: step.place.line + step.text.matches('\n').count(),
                text: clipped(answer.explained()),
                is_wrong: mismatch.is_some(),
            });
        }

        if self.mismatch.is_none() {
            self.mismatch = mismatch.map(|it| ShownMismatch {
                line: it.place.line,
                what: it.what,
                expected: clipped(it.expected),
                actual: clipped(it.actual),
            });
        }
    }
}

fn walkthrough(hand: &Hand) -> RefMut<'_, Walkthrough> {
    RefMut::map(hand.stage(), |stage| &mut stage.walkthrough)
}

async fn play(hand: &Hand, scenario: &Scenario) {
    let progress = |line: usize, history: &[Event]| {
        hand.stage().is_ready = true;
        walkthrough(hand).line = Some(line);
        walkthrough(hand).catch_up(history);
    };
    let mut runner = Runner::new(Simulated::start(hand.clone(), Draws::default()).await);
    let result = runner.run(scenario, OnMismatch::Stop, &progress).await;

    let mut shown = walkthrough(hand);
    shown.catch_up(&runner.history);
    shown.line = None;
    shown.has_ended = true;
    shown.failure = result.err();
    shown.data = runner.data.map(|data| {
        data.into_iter().map(|(name, it)| (name, clipped(Answer::rows(it.rows).to_string()))).collect()
    });
}

/// A game that is ready when the scenario's first step begins.
pub fn game(mut world: World, run: Run, files: &ScenarioFiles) -> Res<Game> {
    let (scenario, simulator) = files.parse()?;
    world.hand().settings = simulator.settings;
    Ok(Game::beginning_with(world, run, None, async move |hand| play(&hand, &scenario).await))
}
