//! The native host of the playground: one simulated cluster for each of the browser's tabs.

use crate::test::files;
use plait_cli::verb::play::{Args, Host, serve};
use plait_play::{Playground, run_of_scenario};
use std::path::Path;
use std::process::ExitCode;
use std::time::{Duration, Instant};

/// A tab whose cluster was dropped only waits longer for its next frame.
const TABS_MAX: usize = 4;
const ANSWER_SLICE: Duration = Duration::from_millis(100);
const IDLE_SLICE: Duration = Duration::from_millis(5);

/// The tab that has asked last comes first.
#[derive(Default)]
struct Tabs(Vec<(String, Playground)>);

fn late_after(slice: Duration) -> impl Fn() -> bool {
    let began = Instant::now();
    move || began.elapsed() > slice
}

impl Host for Tabs {
    fn answer(&mut self, tab: String, request: &str) -> String {
        let (_, mut playground) = self.0.extract_if(.., |(name, _)| *name == tab).last().unwrap_or_default();
        let answer = playground.answer(request, &late_after(ANSWER_SLICE));
        self.0.insert(0, (tab, playground));
        self.0.truncate(TABS_MAX);
        answer
    }

    fn idle(&mut self) -> bool {
        self.0.first_mut().is_some_and(|(_, playground)| playground.prepare(&late_after(IDLE_SLICE)))
    }
}

pub fn play(args: &Args, json: bool) -> ExitCode {
    serve::<Tabs>(args, json, |file| {
        let mut scenario = files::read(Path::new(file))?;
        scenario.like = args.like.or(scenario.like);
        run_of_scenario(scenario)
    })
}
