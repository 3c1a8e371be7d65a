//! `plait explain` tells the story of each recent fault, from the events that were recorded.

use crate::cli::Ctx;
use crate::say;
use plait_control::cluster::Cluster;
use plait_control::fail::Res;
use plait_control::health::{self, Level};
use plait_control::{clients, events};
use plait_story::{Story, time_of_day};
use std::time::Duration;

/// Width of the sentences, in characters.
const WIDTH: usize = 88;

/// Shows the newest `faults` faults that began at most `since` ago, and then the present state, whose cause may have left
/// no event.
pub async fn run(ctx: &Ctx, since: Option<Duration>, faults: usize) -> Res<()> {
    let present = match health::observe(&ctx.control()).await {
        Ok((_, reading)) => {
            Present { is_good: reading.level == Level::Good, sentence: reading.sentence, next: reading.next }
        }
        Err(fail) => Present { is_good: false, sentence: format!("{}.", fail.what), next: fail.next },
    };
    show(ctx, since, faults, &present)
}

struct Present {
    is_good: bool,
    sentence: String,
    next: Vec<String>,
}

impl Present {
    fn text(&self) -> String {
        let next: String = self.next.iter().map(|step| format!("\n  next: {step}")).collect();
        say::wrap(&format!("Now: {}", self.sentence), WIDTH).trim_end().to_owned() + &next
    }
}

fn show(ctx: &Ctx, since: Option<Duration>, faults: usize, present: &Present) -> Res<()> {
    Cluster::load(&ctx.place)?;
    super::attach::note_if_detached(ctx);
    let since_us = since.map_or(0, |since| events::now_us().saturating_sub(since.as_micros() as u64));
    let mut stories = events::stories(&ctx.place, &events::read(&ctx.place, 0), &clients::read(&ctx.place));
    stories.retain(|story| story.from_us >= since_us);
    let older = stories.len().saturating_sub(faults);
    stories.drain(..older);
    let now = serde_json::json!({ "sentence": present.sentence, "next": present.next });
    ctx.say.result("explain", serde_json::json!({ "stories": stories, "older": older, "now": now }), || {
        let first = match present.is_good {
            _ if older > 0 => {
                Some(format!("({older} older faults; show them with -n {})\n", older + stories.len()))
            }
            _ if !stories.is_empty() => None,
            _ if ctx.place.is_attached() => Some("The nodes' events show no outage.".to_owned()),
            false => Some("The events show no cause of the present state.".to_owned()),
            _ => Some(format!("No fault is recorded. Make one, for example: {}", ctx.command("kill n1"))),
        };
        let stories = stories.iter().map(|story| text(ctx, story));
        first.into_iter().chain(stories).chain([present.text()]).collect::<Vec<_>>().join("\n")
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
