//! Plays a scenario for the page, and keeps its current line and its answers.
//!
//! Invariant: until a person acts, the run is that of `plait test`, because plan, settings, driver and runner are the same.

use crate::desk::Player;
use crate::game::Game;
use crate::run::{Run, Setup};
use plait_scenario::{Answer, Event, Like, Mismatch, OnMismatch, Runner, Scenario};
use plait_stage::scenario::{Draws, Simulated, Simulator};
use plait_stage::stage::Hand;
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
    /// It overrides the file's own `--like`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    like: Option<Like>,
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

        let mut scenario = Scenario::parse(&self.name, &self.text, &read)?;
        scenario.like = self.like.or(scenario.like);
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
        like: scenario.like,
    };
    let setup = Setup { scenario: Some(files), ..Setup::default() };
    let run = json!(Run { setup, actions: Vec::new() }).to_string();
    Run::parse(&run).map_err(|fail| {
        Fail::usage(format!("{} is too large for the playground", scenario.name), fail.why)
            .next("keep only the tables and rows that the sessions need")
    })?;

    if scenario.like == Some(Like::Innodb) {
        scenario.need_one_server()?;
    }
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

impl ShownMismatch {
    fn of(mismatch: Mismatch) -> ShownMismatch {
        let Mismatch { place, what, expected, actual, .. } = mismatch;
        ShownMismatch { line: place.line, what, expected: clipped(expected), actual: clipped(actual) }
    }
}

/// A session, with the numbers of the lines that belong to its steps.
#[derive(Serialize)]
struct ShownSession {
    name: String,
    lines: Vec<usize>,
}

/// The progress of a scenario, as the page reads it.
#[derive(Default, Serialize)]
pub struct Walkthrough {
    /// The line that is under way. `None` during the set-up and after the end.
    pub line: Option<usize>,
    pub has_ended: bool,
    like: Option<Like>,
    sessions: Vec<ShownSession>,
    notes: Vec<String>,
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
    /// The rules that take the place of Plait's own, for the page's header.
    pub fn mode(&self) -> Option<&'static str> {
        self.like.filter(|like| *like != Like::Plait).map(Like::description)
    }

    fn catch_up(&mut self, history: &[Event]) {
        for event in &history[self.events_seen..] {
            self.add(event);
        }
        self.events_seen = history.len();
    }

    fn add(&mut self, event: &Event) {
        let mismatch = event.mismatch();
        if let Event::Step { step, .. } | Event::LateAnswer { step, .. } | Event::Check { step, .. } = event
            && !step.is_quit()
        {
            self.answers.push(ShownAnswer {
                line: step.place.line + step.text.matches('\n').count(),
                text: clipped(event.shown(&Answer::to_string).unwrap_or_default()),
                is_wrong: mismatch.is_some(),
            });
        }

        if self.mismatch.is_none() {
            self.mismatch = mismatch.map(ShownMismatch::of);
        }
    }
}

fn walkthrough(player: &Player) -> RefMut<'_, Walkthrough> {
    RefMut::map(player.desk(), |desk| &mut desk.walkthrough)
}

async fn play(player: &Player, scenario: &Scenario, start: impl AsyncFnOnce(Hand) -> Runner<Simulated>) {
    let sessions = scenario.lines_by_session().into_iter().map(|(name, lines)| ShownSession { name, lines });
    *walkthrough(player) = Walkthrough {
        like: scenario.like,
        sessions: sessions.collect(),
        notes: scenario.notes.clone(),
        ..Walkthrough::default()
    };

    let progress = |line: usize, history: &[Event]| {
        player.stage().is_ready = true;
        walkthrough(player).line = Some(line);
        walkthrough(player).catch_up(history);
    };
    let mut runner = start(player.hand.clone()).await;
    let result = runner.run(scenario, OnMismatch::Stop, &progress).await;

    let mut shown = walkthrough(player);
    shown.catch_up(&runner.history);
    shown.mismatch = scenario.mismatch(&runner.history).map(ShownMismatch::of);
    shown.line = None;
    shown.has_ended = true;
    shown.failure = result.err();
    shown.data = runner.data.map(|data| {
        data.into_iter()
            .map(|(name, it)| (name, clipped(Answer::rows(it.rows.clone()).to_string())))
            .collect()
    });
}

/// A game that is ready when the scenario's first step begins.
pub fn game(mut world: World, run: Run, files: &ScenarioFiles) -> Res<Game> {
    let (scenario, simulator) = files.parse()?;
    simulator.configure(&mut world);
    let start = simulator.starter(Draws::default());
    Ok(Game::beginning_with(world, run, async move |player| play(&player, &scenario, start).await))
}
