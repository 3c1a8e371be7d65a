//! Runs scenarios on the simulated cluster. `driver` gives the runner its connections, and `cluster` its faults.

mod cluster;
mod driver;
mod image;
mod link;
mod rules;

pub use driver::{Draws, Simulated};
pub use link::{Footprint, StepTrace};
pub use plait_sql::{Access, AccessKind, Drawn, LockMode, Remark, locks};
pub use rules::{RARE_PATHS, VICTIM};

use crate::director::Director;
use crate::stage::Hand;
use image::Image;
use plait_scenario::{Data, Event, Like, Runner, Scenario};
use plait_words::fail::{Fail, Res};
use plait_world::plan::{DiskPlan, NetPlan, Plan};
use plait_world::world::{Options, World};
use plait_world::zoo::{self, Bug};
use rules::Rules;
use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

/// The playground's plan, with the speeds of a data centre.
fn plan() -> Plan {
    let plan = crate::plan::endless(0, false);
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
    /// The sessions' steps of SQL, in the order of their answers.
    pub traces: Vec<StepTrace>,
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
        recording.traces = self.runner.driver.take_traces();
    }
}

/// Makes a new cluster for each run.
#[derive(Clone)]
pub struct Simulator {
    rules: Rules,
    options: Options,
    image: Option<Arc<Image>>,
    /// The nodes' wall clocks are ahead by this much.
    shift_us: i64,
}

impl Simulator {
    /// `overrides` are settings that come after the scenario's own. The caller plants the bug in this process.
    pub fn new(scenario: &Scenario, overrides: &[String], bug: Option<Bug>) -> Res<Simulator> {
        let mut rules = Rules::new(scenario.like.unwrap_or(Like::Plait), plan())?;
        for (place, text) in &scenario.settings {
            rules.set(text).map_err(|fail| place.locate(fail))?;
        }
        for text in overrides {
            rules.set(text)?;
        }

        rules.steering.lists_locks = scenario.forbids_deadlocks() || scenario.may_upsert();

        let options = Options { bug: zoo::world_bug(bug), ..Options::default() };
        Ok(Simulator { rules, options, image: None, shift_us: 0 })
    }

    pub fn without_rare_paths(mut self) -> Simulator {
        self.rules.plan.limits.forced.clear();
        self
    }

    pub fn plan(&self) -> &Plan {
        &self.rules.plan
    }

    pub fn configure(&self, world: &mut World) {
        world.hand().settings = self.rules.settings;
        world.hand().images = self.image.as_ref().map(|image| image.nodes.clone()).unwrap_or_default();
    }

    /// Makes the task that waits until the cluster serves.
    pub fn starter(&self, draws: Draws) -> impl AsyncFnOnce(Hand) -> Runner<Simulated> + use<> {
        let (rules, image) = (self.rules.clone(), self.image.clone());
        async move |hand| Runner::new(Simulated::start(hand, draws, rules, image).await)
    }

    /// Lets `work` drive a cluster whose sessions get these draws. Its result is `None` after a violation.
    pub fn run<T: 'static>(
        &self,
        draws: Draws,
        work: impl AsyncFnOnce(&mut Runner<Simulated>) -> Res<T> + 'static,
    ) -> Res<(Option<T>, Recording)> {
        let result = Rc::new(Cell::new(None));
        let recording = Rc::new(RefCell::new(Recording::default()));

        let mut plan = self.rules.plan.clone();
        plan.clocks.iter_mut().for_each(|clock| clock.wall_us += self.shift_us);
        let mut world = World::new(plan, self.options);
        self.configure(&mut world);

        let start = self.starter(draws);
        let task = {
            let result = result.clone();
            let recording = recording.clone();
            async move |hand: Hand| {
                hand.stage().is_watched = false;
                let runner = start(hand).await;
                result.set(Some(work(&mut Recorder { runner, recording }.runner).await));
            }
        };
        let world = plait_world::run::caught(|| {
            let mut director = Director::new(world, task);
            director.advance(u64::MAX, None, &mut |stage| stage.is_ready, &|| false);
            director.into_stage().world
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
