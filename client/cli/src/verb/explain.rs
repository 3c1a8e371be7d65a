//! `plait explain` tells the story of each recent fault, from the events that were recorded.

use crate::cli::Ctx;
use crate::say;
use plait_control::cluster::Cluster;
use plait_control::events;
use plait_control::fail::Res;
use plait_story::{Story, time_of_day};
use std::time::Duration;

/// Width of the sentences, in characters.
const WIDTH: usize = 88;

/// Shows the newest `faults` faults that began at most `since` ago.
pub fn run(ctx: &Ctx, since: Option<Duration>, faults: usize) -> Res<()> {
    Cluster::load(&ctx.place)?;
    super::attach::note_if_detached(ctx);
    let since_us = since.map_or(0, |since| events::now_us().saturating_sub(since.as_micros() as u64));
    let mut stories = events::stories(&ctx.place, &events::read(&ctx.place, 0));
    stories.retain(|story| story.from_us >= since_us);
    let older = stories.len().saturating_sub(faults);
    stories.drain(..older);
    ctx.say.result("explain", serde_json::json!({ "stories": stories, "older": older }), || {
        if stories.is_empty() && ctx.place.is_attached() {
            return "The nodes' events show no outage.".to_owned();
        }
        if stories.is_empty() {
            return format!("No fault is recorded. Make one, for example: {}", ctx.command("kill n1"));
        }
        let more = (older > 0)
            .then(|| format!("({older} older faults; show them with -n {})\n", older + stories.len()));
        more.into_iter().chain(stories.iter().map(|story| text(ctx, story))).collect::<Vec<_>>().join("\n")
    });
    Ok(())
}

fn text(ctx: &Ctx, story: &Story) -> String {
    let mut text = format!("{}  {}\n", time_of_day(story.from_us), ctx.say.strong(&story.title));
    let parts = [
        ("what happened", &story.happened),
        ("the nodes", &story.concluded),
        ("clients", &story.noticed),
        ("safety", &story.safe),
    ];
    for (head, sentences) in parts {
        let lines = sentences
            .iter()
            .flat_map(|sentence| say::wrap(sentence, WIDTH).lines().map(str::to_owned).collect::<Vec<_>>());
        for (at, line) in lines.enumerate() {
            text += &format!("  {:<15}{line}\n", if at == 0 { head } else { "" });
        }
    }
    text
}
