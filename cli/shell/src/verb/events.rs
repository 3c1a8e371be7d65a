//! `plait events` prints the events of the cluster, one line for each, sorted by time.

use crate::cli::Ctx;
use crate::say;
use plait_control::cluster::Cluster;
use plait_control::events::{self, Event};
use plait_control::fail::Res;
use plait_control::slot::Slot;
use plait_control::tail;
use serde_json::{Value, json};
use std::path::PathBuf;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// Pause between two checks for new events.
const LOOK_EVERY: Duration = Duration::from_millis(100);

pub struct Wanted {
    /// Shows only this node's events. `None` shows all events, including cluster-wide ones.
    pub node: Option<Slot>,
    /// Only events that are at most this old.
    pub since: Option<Duration>,
    /// Largest number of events; the newest are shown.
    pub lines: usize,
    pub follow: bool,
}

impl Wanted {
    fn has(&self, event: &Event) -> bool {
        self.node.is_none_or(|slot| event.who == slot.to_string())
    }
}

/// The files of events, each with the length that has been read.
pub(crate) struct News(Vec<(PathBuf, u64)>);

impl News {
    pub fn from_now(ctx: &Ctx) -> News {
        let with_length =
            |path: PathBuf| (path.clone(), std::fs::metadata(path).map_or(0, |meta| meta.len()));
        News(events::files(&ctx.place).into_iter().map(with_length).collect())
    }

    /// Pauses, and returns the events that have come since the last call.
    pub async fn next(&mut self) -> Vec<Event> {
        tokio::time::sleep(LOOK_EVERY).await;

        let lines = self.0.iter_mut().flat_map(|(path, at)| tail::grown(path, at));
        let mut new: Vec<Event> = lines.filter_map(|line| Event::parse(&line)).collect();
        new.sort_by_key(|event| event.wall_us);
        new
    }
}

pub async fn run(ctx: &Ctx, wanted: &Wanted) -> Res<()> {
    Cluster::load(&ctx.place)?;
    super::attach::note_if_detached(ctx);
    // It begins first, so that no event is missed between the old events and the new ones.
    let mut news = News::from_now(ctx);
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    let since_us = wanted.since.map_or(0, |since| now.saturating_sub(since).as_micros() as u64);
    let mut all: Vec<Event> =
        events::read(&ctx.place, since_us).into_iter().filter(|event| wanted.has(event)).collect();
    let older = all.len().saturating_sub(wanted.lines);
    all.drain(..older);
    let document: Vec<&Value> = all.iter().map(|event| &event.document).collect();
    if wanted.follow && ctx.say.json {
        all.iter().for_each(|event| say::print_line(&event.document.to_string()));
    } else {
        ctx.say.result("events", json!({ "events": document, "older": older }), || {
            let mut text = match older {
                0 => String::new(),
                _ => format!("({older} older events; show them with -n {})\n", older + all.len()),
            };
            all.iter().for_each(|event| text.push_str(&(event.line() + "\n")));
            text
        });
    }
    if !wanted.follow {
        return Ok(());
    }
    while say::is_output_open() {
        for event in news.next().await.iter().filter(|event| wanted.has(event)) {
            say::print_line(&if ctx.say.json { event.document.to_string() } else { event.line() });
        }
    }
    Ok(())
}
