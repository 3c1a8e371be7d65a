//! `plait events --since POSITION` asks the running nodes for the events that they have in memory.
//!
//! Each node numbers its events, so a program can go on where it stopped. Without a position, the command reads
//! the event files instead ([`super::events`]).

use crate::cli::Ctx;
use crate::say;
use plait_control::cluster::Cluster;
use plait_control::events::Event;
use plait_control::fail::{Fail, Res};
use plait_control::faults;
use plait_control::slot::Slot;
use plait_library::Admin;
use plait_proto::admin::v1::EventLine;
use serde_json::{Value, json};
use std::time::Duration;
use tokio_stream::{StreamExt, StreamMap};

const ANSWER_MAX: Duration = Duration::from_secs(2);
/// A node sends its events without a pause of this length. Its stream may stay open after the last one.
const SILENCE: Duration = Duration::from_millis(500);

/// The value of `--since`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Since {
    Span(Duration),
    Position(u64),
}

impl Since {
    pub fn span(self) -> Option<Duration> {
        match self {
            Since::Span(span) => Some(span),
            Since::Position(_) => None,
        }
    }
}

impl std::str::FromStr for Since {
    type Err = String;

    fn from_str(text: &str) -> Result<Since, String> {
        text.parse().map(Since::Position).or_else(|_| faults::span(text).map(Since::Span))
    }
}

pub async fn run(ctx: &Ctx, node: Option<Slot>, since: u64, follow: bool) -> Res<()> {
    let slots = Cluster::load(&ctx.place)?.slots().iter().copied();
    let (mut streams, mut silent) = (StreamMap::new(), Vec::new());
    for slot in slots.filter(|slot| node.is_none_or(|node| node == *slot)) {
        let socket = ctx.place.admin_socket(slot);
        match async { Admin::connect(&socket, ANSWER_MAX).await?.events(since, follow).await }.await {
            Ok(stream) => drop(streams.insert(slot, stream.map_while(Result::ok))),
            Err(why) if node.is_some() => {
                return Err(Fail::state(format!("{slot} does not send its events"), why)
                    .next(format!("read them from its files: {}", ctx.command(&format!("events {slot}")))));
            }
            Err(why) => silent.push(format!("{slot}: {why}")),
        }
    }
    silent.iter().for_each(|why| ctx.say.note(&format!("no events from {why}")));
    if follow {
        while say::is_output_open()
            && let Some((_, line)) = streams.next().await
        {
            say::print_line(&if ctx.say.json { line.json } else { words(&line) });
        }
        return Ok(());
    }
    let mut all = Vec::new();
    let patience = |all: &[_]| if all.is_empty() { ANSWER_MAX } else { SILENCE };
    while let Ok(Some((slot, line))) = tokio::time::timeout(patience(&all), streams.next()).await {
        all.push((slot, serde_json::from_str(&line.json).unwrap_or(Value::Null), line));
    }
    all.sort_by_key(|(slot, event, line)| (event["wall_us"].as_u64(), *slot, line.position));
    let events = all
        .iter()
        .map(|(slot, event, line)| json!({ "node": slot, "position": line.position, "event": event }));
    ctx.say.result("events", json!({ "events": events.collect::<Vec<_>>(), "silent": silent }), || {
        all.iter().map(|(_, _, line)| words(line) + "\n").collect()
    });
    Ok(())
}

fn words(line: &EventLine) -> String {
    let text = Event::parse(&line.json).map_or_else(|| line.json.clone(), |event| event.line());
    format!("{text}  (#{})", line.position)
}
