//! Writes the supervisor's events. Reads the event files of a cluster's nodes and supervisor, and sorts them by time.
//!
//! Nodes write elections, leases and checkpoints. The supervisor writes users' commands and process exits.
//! All timestamps come from the machine's clock, even while a fault has shifted a node's own clock. The files
//! outlive every process.

use crate::home::Place;
use crate::slot::Slot;
use crate::tail;
use plait_story::{Answers, Observation};
pub use plait_story::{Event, Incident, Kind, Trouble, faults};
use std::io::Write;
use std::path::PathBuf;
use std::time::{SystemTime, UNIX_EPOCH};

/// Maximum number of bytes read from the end of each event file.
const TAIL_BYTES_MAX: u64 = 8 << 20;

/// Appends an event about `who`, a node or `cluster`, to the supervisor's file.
pub fn write(
    place: &Place,
    name: &str,
    who: &str,
    facts: Vec<(&'static str, String)>,
) -> std::io::Result<()> {
    let facts: serde_json::Map<String, serde_json::Value> =
        facts.into_iter().map(|(name, value)| (name.to_owned(), value.into())).collect();
    let line = serde_json::json!({
        "schema": "plait.event/1",
        "node": who,
        "wall_us": now_us(),
        "event": name,
        "facts": facts,
    });
    // One call writes the whole line, so that a reader never takes half of it for an event.
    tail::open_log(&place.events())?.write_all(format!("{line}\n").as_bytes())
}

/// Appends an event of a node's real server. `text` is the rest of a sentence that begins with the server's name.
pub fn of_server(
    place: &Place,
    slot: Slot,
    server: &str,
    text: &str,
    trouble: Option<Trouble>,
) -> std::io::Result<()> {
    let mut facts = vec![("server", server.to_owned()), ("text", text.to_owned())];
    facts.extend(trouble.map(|trouble| ("trouble", trouble.word().to_owned())));
    write(place, plait_story::SERVER_EVENT, &slot.to_string(), facts)
}

/// The present time as events have it: microseconds since 1970.
pub fn now_us() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_micros() as u64
}

/// The newest event file of each node and of the supervisor.
pub fn files(place: &Place) -> Vec<PathBuf> {
    Slot::ALL.into_iter().map(|slot| place.node(slot).join("events.ndjson")).chain([place.events()]).collect()
}

/// All events since `since_us`, in order. Includes a node's events from directories that were moved aside.
pub fn read(place: &Place, since_us: u64) -> Vec<Event> {
    let mut paths = files(place);
    paths.extend(paths.clone().iter().map(|path| PathBuf::from(format!("{}.1", path.display()))));
    let aside = std::fs::read_dir(place.dir()).into_iter().flatten().flatten();
    let aside = aside.filter(|entry| entry.file_name().to_string_lossy().contains(".aside-"));
    paths.extend(aside.map(|entry| entry.path().join("events.ndjson")));
    read_files(&paths, since_us)
}

fn read_files(paths: &[PathBuf], since_us: u64) -> Vec<Event> {
    let texts: Vec<String> =
        paths.iter().map(|path| tail::end_of(path, TAIL_BYTES_MAX).unwrap_or_default()).collect();
    let mut events: Vec<Event> = texts
        .iter()
        .flat_map(|text| text.lines())
        .filter_map(Event::parse)
        .filter(|e| e.wall_us >= since_us)
        .collect();
    // The sort is stable: events with the same time stay in the order in which their node wrote them.
    events.sort_by_key(|event| event.wall_us);
    events
}

/// The stories of the faults among a cluster's events, oldest first. `observations` must be sorted by their ends.
pub fn stories(place: &Place, events: &[Event], observations: &[Observation]) -> Vec<plait_story::Story> {
    if !place.is_attached() {
        return plait_story::observed_stories(events, observations);
    }

    let outages = crate::attached::outages::find(events);
    let answers = |at: usize| Answers::during(&outages[at], &outages, observations);
    (0..outages.len()).map(|at| plait_story::tell(&outages, at, events, answers(at))).collect()
}

/// The size of the record that [`recorded_faults`] reads. It changes with each new event there.
pub fn record_bytes(place: &Place) -> u64 {
    let paths = if place.is_attached() { files(place) } else { vec![place.events()] };
    paths.iter().filter_map(|path| path.metadata().ok()).map(|file| file.len()).sum()
}

/// The faults of which [`stories`] tells, oldest first.
pub fn recorded_faults(place: &Place) -> Vec<Incident> {
    if place.is_attached() {
        return crate::attached::outages::find(&read(place, 0));
    }
    faults(&of_supervisor(place))
}

/// The events of the supervisor alone, oldest first.
pub fn of_supervisor(place: &Place) -> Vec<Event> {
    read_files(&[place.events().with_added_extension("1"), place.events()], 0)
}

/// Describes the last event between `from_us` and `to_us` that can stop writes. Times are in microseconds
/// since 1970.
pub fn harm_between(events: &[Event], from_us: u64, to_us: u64) -> Option<String> {
    events
        .iter()
        .filter(|event| (from_us..=to_us).contains(&event.wall_us))
        .filter_map(Event::harm)
        .next_back()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    fn line(who: &str, wall_us: u64, name: &str, facts: Value) -> String {
        json!({ "schema": "plait.event/1", "node": who, "wall_us": wall_us, "event": name, "facts": facts })
            .to_string()
    }

    #[test]
    fn the_story_has_every_file_in_the_order_of_time() {
        let scratch = tempfile::tempdir().unwrap();
        let home = scratch.path().join("story");
        let place = Place::new(home.clone(), "t").expect("a name");
        let write = |path: PathBuf, lines: &[String]| {
            std::fs::create_dir_all(path.parent().expect("a directory")).expect("a temporary directory");
            std::fs::write(path, lines.join("\n")).expect("a temporary file");
        };
        let [n1, n2, _] = Slot::ALL;
        write(place.node(n1).join("events.ndjson"), &[line("n1", 30, "elected", json!({ "term": "2" }))]);
        write(place.node(n2).join("events.ndjson.1"), &[line("n2", 10, "elected", json!({ "term": "1" }))]);
        write(place.dir().join("n2.aside-7/events.ndjson"), &[line("n2", 5, "started", json!({}))]);
        write(
            place.events(),
            &[line("n2", 20, "killed", json!({})), line("n2", 21, "process_ended", json!({}))],
        );
        let events = read(&place, 6);
        let names: Vec<&str> = events.iter().map(|event| event.name.as_str()).collect();
        assert_eq!(names, ["elected", "killed", "process_ended", "elected"]);
        assert_eq!(harm_between(&events, 15, 30).as_deref(), Some("n2 was killed"));
        assert_eq!(harm_between(&events, 21, 30), None);
    }
}
