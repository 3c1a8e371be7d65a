//! The native host of the playground: one simulated cluster for each of the browser's tabs.

use plait_play::Playground;
use std::time::{Duration, Instant};

/// A tab whose cluster was dropped only waits longer for its next frame.
const TABS_MAX: usize = 6;
const SLICE: Duration = Duration::from_millis(100);

/// Returns the function that answers a tab's request.
pub fn tabs() -> impl FnMut(String, &str) -> String {
    let mut tabs: Vec<(String, Playground)> = Vec::new();
    move |tab, request| {
        let (_, mut playground) = tabs.extract_if(.., |(name, _)| *name == tab).last().unwrap_or_default();
        let began = Instant::now();
        let answer = playground.answer(request, &|| began.elapsed() > SLICE);
        tabs.insert(0, (tab, playground));
        tabs.truncate(TABS_MAX);
        answer
    }
}
