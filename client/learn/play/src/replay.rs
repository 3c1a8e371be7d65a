//! Runs any plan for `plait chaos`, with the actions that the playground may have added to it.

use crate::game::{Game, Stop};
use crate::run::Saved;
use plait_words::fail::Res;
use plait_world::plan::Plan;
use plait_world::run::{OurBug, Report, run_driven};
use plait_world::world::Options;
use plait_world::world::story::Level;

/// Refuses a plan whose actions can't be read.
pub fn check(plan: &Plan) -> Res<()> {
    Saved::of(plan).map(drop)
}

/// See [`plait_world::run::run`].
pub fn run(plan: &Plan, hash: bool, story: Option<Level>) -> Result<Report, OurBug> {
    run_with(plan, Options { hash, story, ..Options::default() })
}

/// See [`plait_world::run::run_watched`].
pub fn run_watched(plan: &Plan) -> Result<Report, OurBug> {
    run_with(plan, Options { story: Some(Level::Story), diagram: true, ..Options::default() })
}

fn run_with(plan: &Plan, options: Options) -> Result<Report, OurBug> {
    run_driven(plan, options, |mut world| {
        if plan.play.is_none() {
            world.run();
            return world;
        }
        let Saved { run, until_ns } = Saved::of(plan).expect("a plan is checked when it is read");
        let mut game = Game::new(world, run).expect("its lab is checked with it");
        // A plan with clients has an end of its own, and its last checks come then.
        game.advance(if plan.is_endless() { until_ns } else { u64::MAX }, &Stop::Never, &|| false);
        game.into_world()
    })
}
