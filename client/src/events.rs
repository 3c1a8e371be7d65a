//! Reads the event files of a cluster's nodes and supervisor, sorts them by time, and writes each event as a
//! sentence.
//!
//! Nodes write elections, leases and checkpoints. The supervisor writes users' commands and process exits.
//! All timestamps come from the machine's clock, even while a fault has shifted a node's own clock. The files
//! outlive every process.

use crate::home::Place;
use crate::slot::Slot;
use crate::verb::logs;
use serde_json::{Map, Value};
use std::path::PathBuf;

/// Maximum number of bytes read from the end of each event file.
const TAIL_BYTES_MAX: u64 = 8 << 20;

/// One event as it was written.
#[derive(Debug, Clone, PartialEq)]
pub struct Event {
    /// A node's name, or `cluster`.
    pub who: String,
    /// Microseconds since 1970, on the machine's clock.
    pub wall_us: u64,
    pub name: String,
    pub facts: Map<String, Value>,
    /// The whole event as a JSON document.
    pub document: Value,
}

impl Event {
    /// Parses one line. `None` if it is not an event, for example because it is only half written.
    pub fn parse(line: &str) -> Option<Event> {
        let document: Value = serde_json::from_str(line).ok()?;
        Some(Event {
            who: document["node"].as_str()?.to_owned(),
            wall_us: document["wall_us"].as_u64()?,
            name: document["event"].as_str()?.to_owned(),
            facts: document["facts"].as_object().cloned().unwrap_or_default(),
            document,
        })
    }

    fn fact(&self, name: &str) -> &str {
        self.facts.get(name).and_then(Value::as_str).unwrap_or("?")
    }

    /// Formats the event as one line, with the time in UTC. Example:
    /// `12:44:33.789  n2       leads now (term 3)`
    pub fn line(&self) -> String {
        format!("{}  {:<7}  {}", time_of_day(self.wall_us), self.who, self.words())
    }

    /// Describes the event in a sentence about `who`. An event with no predefined sentence is shown as it was
    /// logged.
    pub fn words(&self) -> String {
        let fact = |name| self.fact(name);
        match self.name.as_str() {
            // Events from the supervisor: user commands, processes, the front door.
            "process_started" if self.facts.contains_key("pid") => {
                format!("its process starts (pid {})", fact("pid"))
            }
            "process_ended" => {
                let why = self
                    .facts
                    .get("why")
                    .and_then(Value::as_str)
                    .map_or_else(String::new, |why| format!("; {why}"));
                format!("its process has ended ({}): {}{why}", fact("state"), fact("how"))
            }
            "killed" => "is killed: plait kill".into(),
            "stopped" => "is told to end in good order: plait stop".into(),
            "paused" => "is frozen: plait pause".into(),
            "resumed" => "may go on: plait resume".into(),
            "powered_off" => "loses its power, and every write that was not synced: plait power-off".into(),
            "fault_made" => format!("fault {} begins: {}", fact("id"), fact("fault")),
            "faults_healed" if self.facts.contains_key("faults") => format!("faults end: {}", fact("faults")),
            "front_door_moved" => match fact("to") {
                "none" => format!("the {} leads nowhere: no node is ready", fact("door")),
                to => format!("the {} leads to {to}", fact("door")),
            },
            "cluster_up" => "the cluster is up: plait up".into(),
            "cluster_down" => "the cluster is brought down: plait down".into(),
            "left_down" => format!("is not started again: {}", fact("why")),
            // Events from the nodes.
            "process_started" => {
                format!("has read its data: member {}, seqno {}", fact("member"), fact("seqno"))
            }
            "stopping" => format!("is stopping: {}", fact("why")),
            "campaigned" => format!("stands for election (term {})", fact("term")),
            "elected" => format!("leads now (term {})", fact("term")),
            "stepped_down" => format!("no longer leads (term {})", fact("term")),
            "vouched" => format!("may use its log: {} know of nothing that it lacks", fact("by")),
            "leader_changed" if fact("leader") == "none" => "knows no leader".into(),
            "leader_changed" => format!("follows {} (term {})", fact("leader"), fact("term")),
            "handed_over" => format!("asks {} to lead: {}", fact("to"), fact("why")),
            "lease_usable" => format!("may read the {} by itself", fact("room")),
            "lease_lost" => format!("may no longer read the {} by itself: {}", fact("room"), fact("why")),
            "lease_refused" => {
                format!("gives {} no permission to read: it is {} entries behind", fact("slot"), fact("lag"))
            }
            "predecessor_awaited" => {
                format!("waits until old permissions to read the {} have expired", fact("room"))
            }
            "death_proved" => format!("no longer waits for {}: its process is proved dead", fact("slot")),
            "death_reported" => format!("is told that the process of {} has ended", fact("peer")),
            "peer_up" => format!("reaches {}", fact("peer")),
            "peer_down" => format!("no longer reaches {}", fact("peer")),
            "state_changed" => format!("is {}", fact("state")),
            "checkpoint_begun" => format!("writes a checkpoint (seqno {})", fact("seqno")),
            "checkpoint_done" => format!("has written its checkpoint (seqno {})", fact("seqno")),
            "snapshot_begun" => format!("is sent all data by {}", fact("from")),
            "snapshot_received" => format!("has all data up to seqno {}", fact("seqno")),
            "torn_tail_cut" => format!("cuts off a half-written end of its log: {}", fact("why")),
            "cache_primary" => format!("is the primary of the cache (term {})", fact("term")),
            "cache_writes_lost" => format!(
                "has lost {} confirmed async writes of the cache; its file discarded-{} lists them",
                fact("writes"),
                fact("term")
            ),
            "content_damaged" => "finds a damaged content of a file, and asks the others for it".into(),
            "contents_refused" => format!("can't store contents of files: {}", fact("why")),
            "files_lost" => format!(
                "finds that no node has the contents of {:?} (lost files: {})",
                fact("path"),
                fact("files")
            ),
            "cache_client_too_slow" => {
                format!(
                    "disconnects a client of the cache that has not read {} bytes of messages",
                    fact("bytes")
                )
            }
            "clock_set" if fact("wall_ms") == "0" => "has the right time again".into(),
            "clock_set" => format!("has a clock that is wrong by {} ms", fact("wall_ms")),
            "fault_set" => format!("treats what it sends to {} so: {}", fact("to"), fact("rule")),
            name => self.facts.iter().fold(name.to_owned(), |text, (name, value)| {
                let value = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
                format!("{text} {name}={value}")
            }),
        }
    }

    /// Describes an event that can stop writes, as in `n1 was killed`. `None` for all other events.
    pub fn harm(&self) -> Option<String> {
        let who = &self.who;
        Some(match self.name.as_str() {
            "killed" => format!("{who} was killed"),
            "stopped" => format!("{who} was stopped"),
            "paused" => format!("{who} was frozen"),
            "powered_off" => format!("{who} lost its power"),
            "fault_made" => format!("this was done: {}", self.fact("fault")),
            "process_ended" if self.fact("state") == "crashed" => format!("{who} crashed"),
            _ => return None,
        })
    }
}

fn time_of_day(wall_us: u64) -> String {
    let ms = wall_us / 1000 % 86_400_000;
    format!("{:02}:{:02}:{:02}.{:03}", ms / 3_600_000, ms / 60_000 % 60, ms / 1000 % 60, ms % 1000)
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
    let texts: Vec<String> =
        paths.iter().map(|path| logs::end_of(path, TAIL_BYTES_MAX).unwrap_or_default()).collect();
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
    use serde_json::json;

    fn line(who: &str, wall_us: u64, name: &str, facts: Value) -> String {
        json!({ "schema": "plait.event/1", "node": who, "wall_us": wall_us, "event": name, "facts": facts })
            .to_string()
    }

    #[test]
    fn an_event_reads_as_one_line() {
        let elected = line("n1", 1_795_574_673_449_054, "elected", json!({ "term": "3" }));
        let event = Event::parse(&elected).expect("it is an event");
        assert_eq!(event.line(), "02:44:33.449  n1       leads now (term 3)");
        let other = Event::parse(&line("n1", 0, "log_cut", json!({ "below": "7" }))).expect("it is an event");
        assert_eq!(other.words(), "log_cut below=7");
        assert_eq!(Event::parse(&elected[..40]), None, "half a line is none");
    }

    #[test]
    fn the_story_has_every_file_in_the_order_of_time() {
        let home = std::env::temp_dir().join(format!("plait-story-{}", std::process::id()));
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
        std::fs::remove_dir_all(home).expect("it is ours");
    }
}
