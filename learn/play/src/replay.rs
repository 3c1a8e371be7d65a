//! Runs any plan for `plait chaos`, with the actions that the playground may have added to it.

mod check;

pub use check::check;

use crate::game::{Game, Stop};
use crate::run::Saved;
use plait_world::plan::Plan;
use plait_world::run::{OurBug, Report, run_driven};
use plait_world::world::Options;
use plait_world::world::story::Level;

/// See [`plait_world::run::run`].
pub fn run(plan: &Plan, hash: bool, story: Option<Level>) -> Result<Report, OurBug> {
    run_with(plan, Options { hash, story, ..Options::default() })
}

/// See [`plait_world::run::run_watched`].
pub fn run_watched(plan: &Plan) -> Result<Report, OurBug> {
    run_with(plan, Options { story: Some(Level::Story), diagram: true, ..Options::default() })
}

fn play_to_end(game: &mut Game, until_ns: u64) {
    // A plan with clients has an end of its own, and its last checks come then.
    let end_ns = if game.stage().world.plan().is_endless() { until_ns } else { u64::MAX };
    game.advance(end_ns, &Stop::Never, &|| false);
}

fn run_with(plan: &Plan, options: Options) -> Result<Report, OurBug> {
    run_driven(plan, options, |mut world| {
        if plan.play.is_none() {
            world.run();
            return world;
        }
        let Saved { run, until_ns, .. } = Saved::of(plan).expect("a plan is checked when it is read");
        let mut game = Game::new(world, run).expect("its lab is checked with it");
        play_to_end(&mut game, until_ns);
        game.into_parts().0.world
    })
}
