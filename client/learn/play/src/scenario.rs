//! Runs scenarios on the simulated cluster. `driver` gives the runner its connections, and `cluster` its faults.

mod cluster;
mod driver;
mod link;

pub use driver::{Draws, Simulated};
pub use plait_sql::Drawn;

use crate::game::{Game, Stop};
use crate::nodes;
use crate::run::{Run, Setup};
use plait_scenario::{Data, Event, Runner, Scenario};
use plait_words::fail::{Fail, Res};
use plait_world::plan::{DiskPlan, NetPlan, Plan};
use plait_world::world::hand::Settings;
use plait_world::world::{Options, World};
use plait_world::zoo::{self, Bug};
use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

/// The setting whose value is the seed of the pauses, waits and reruns that the simulator forces.
pub const RARE_PATHS: &str = "simulator.rare_paths";

/// The playground's plan, with the speeds of a data centre.
fn plan() -> Plan {
    let plan = Setup::default().plan().expect("the playground has a plan of its own");
    Plan {
        net: NetPlan { delay_us: 500, jitter_us: 50, ..plan.net },
        disk: DiskPlan { sync_us: 500, sync_jitter_us: 50, ..plan.disk },
        ..plan
    }
}

/// The record of one run.
#[derive(Default)]
pub struct Recording {
    pub history: Vec<Event>,
    pub data: Option<Data>,
    pub draws: Draws,
    /// The sessions that may have committed something, to judge by their answers.
    pub committers: BTreeSet<String>,
    pub simulated_time: Duration,
    /// The invariant of the simulator that has ended the run.
    pub violation: Option<String>,
}

/// Hands over a runner's record also if a violation ends its task.
struct Recorder {
    runner: Runner<Simulated>,
    recording: Rc<RefCell<Recording>>,
}

impl Drop for Recorder {
    fn drop(&mut self) {
        let mut recording = self.recording.borrow_mut();
        recording.history = self.runner.take_history();
        recording.data = self.runner.data.take();
        recording.draws = std::mem::take(&mut self.runner.driver.draws);
        recording.committers = self.runner.driver.committers();
    }
}

/// Makes a new cluster for each run.
#[derive(Clone)]
pub struct Simulator {
    pub(crate) plan: Plan,
    pub(crate) settings: Settings,
    options: Options,
}

impl Simulator {
    /// `overrides` are settings that come after the scenario's own. The caller plants the bug in this process.
    pub fn new(scenario: &Scenario, overrides: &[String], bug: Option<Bug>) -> Res<Simulator> {
        let plan = plan();
        let settings = nodes::first_settings(&plan, None)?;
        let options = Options { bug: zoo::world_bug(bug), ..Options::default() };
        let mut simulator = Simulator { plan, settings, options };

        for (place, text) in &scenario.settings {
            simulator.set(text).map_err(|fail| place.locate(fail))?;
        }
        for text in overrides {
            simulator.set(text)?;
        }
        Ok(simulator)
    }

    fn set(&mut self, text: &str) -> Res<()> {
        let refuse = |why: String| Fail::usage(format!("the simulator can't set {text}"), why);
        let Some((RARE_PATHS, seed)) = text.split_once('=').map(|(key, value)| (key.trim(), value.trim()))
        else {
            self.settings = nodes::set(self.settings, text)
                .map_err(|fail| refuse(fail.why).next("for other settings: --live"))?;
            return Ok(());
        };

        let seed = seed
            .parse()
            .map_err(|_| refuse("a seed is a whole number".into()).next(format!("{RARE_PATHS}=1")))?;
        self.plan.limits.forced.clear();
        self.plan.force_hidden_paths(seed);
        Ok(())
    }

    pub fn without_rare_paths(mut self) -> Simulator {
        self.plan.limits.forced.clear();
        self
    }

    pub fn has_galeras_rules(&self) -> bool {
        self.settings.galera_compat
    }

    /// Lets `work` drive a cluster whose sessions get these draws. Its result is `None` after a violation.
    pub fn run<T: 'static>(
        &self,
        draws: Draws,
        work: impl AsyncFnOnce(&mut Runner<Simulated>) -> Res<T> + 'static,
    ) -> Res<(Option<T>, Recording)> {
        let result = Rc::new(Cell::new(None));
        let recording = Rc::new(RefCell::new(Recording::default()));

        let mut world = World::new(self.plan.clone(), self.options);
        world.hand().settings = self.settings;
        let task = {
            let result = result.clone();
            let recording = recording.clone();
            async move |hand: crate::stage::Hand| {
                hand.stage().is_watched = false;
                let runner = Runner::new(Simulated::start(hand, draws).await);
                result.set(Some(work(&mut Recorder { runner, recording }.runner).await));
            }
        };
        let world = plait_world::run::caught(|| {
            let mut game = Game::beginning_with(world, Run::default(), None, task);
            game.advance(u64::MAX, &Stop::Done, &|| false);
            game.into_world()
        });
        let world = world.map_err(|panic| Fail::bug("the simulator has failed", panic))?;

        let mut recording = recording.take();
        recording.simulated_time = Duration::from_nanos(world.now_ns());
        if let Some(violation) = world.violations().first() {
            recording.violation = Some(format!("`{}`: {}", violation.invariant, violation.what));
            return Ok((None, recording));
        }

        let too_long = || {
            Fail::usage("the run does not end", "it has at most an hour of simulated time")
                .next("let it wait less")
        };
        Ok((Some(result.take().ok_or_else(too_long)??), recording))
    }
}
