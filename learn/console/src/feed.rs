//! Follows the cluster's event files, and keeps the newest events with the stories of their faults.
//!
//! Each of the four files has its own order, and one may be written later than another. So a reader's place is a
//! [`Cursor`] with one key for each file. The keys come from the files, so a cursor stays valid when the console
//! restarts: the reader misses no event, and gets none twice.

use plait_control::clients::{self, Observation, Witness};
use plait_control::events::{self, Event};
use plait_control::home::Place;
use plait_control::slot::Slot;
use plait_control::tail;
use serde_json::{Value, json};
use std::collections::VecDeque;
use std::os::unix::fs::MetadataExt;
use std::sync::Arc;
use std::time::{Duration, Instant};

const EVENTS_MAX: usize = 2000;
const STORIES_MAX: usize = 40;
/// About an hour of a load.
const OBSERVATIONS_MAX: usize = 20_000;
/// New observations alone change the stories at most this often.
const RETELL_EVERY: Duration = Duration::from_secs(1);

/// The time of an event and its position in its node.
type Key = (u64, u64);

/// The key of the newest event that a reader has from each node, and from the supervisor.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub struct Cursor([Key; 4]);

impl Cursor {
    /// Reads the text that `Display` writes. Any other text means the beginning.
    pub fn parse(text: &str) -> Cursor {
        let keys = text
            .split('_')
            .map(|key| key.split_once('.').and_then(|(a, b)| a.parse().ok().zip(b.parse().ok())));
        keys.collect::<Option<Vec<Key>>>()
            .and_then(|keys| keys.try_into().ok())
            .map_or_else(Cursor::default, Cursor)
    }

    /// Moves past an event. Returns false if the cursor is past it already.
    fn pass(&mut self, event: &Event) -> bool {
        let (file, key) = place(event);
        let is_new = key > self.0[file];
        self.0[file] = self.0[file].max(key);
        is_new
    }
}

impl std::fmt::Display for Cursor {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.0.map(|(us, position)| format!("{us}.{position}")).join("_"))
    }
}

/// The file of an event, and its key there. Only nodes number their events.
fn place(event: &Event) -> (usize, Key) {
    let position = event.document["position"].as_u64();
    let file = position.and(event.who.parse().ok()).map_or(3, Slot::at);
    (file, (event.wall_us, position.unwrap_or_default()))
}

pub fn json(event: &Event) -> Value {
    let (file, (us, position)) = place(event);
    json!({ "id": format!("{file}.{us}.{position}"), "at": us as f64 / 1e3, "who": event.who, "name": event.name, "text": event.words() })
}

#[derive(Default)]
pub struct Feed {
    /// The inode of each file and the bytes that were read. `None` before the first look.
    files: Option<Vec<(u64, u64)>>,
    cursor: Cursor,
    events: VecDeque<Event>,
    /// The stories as a JSON list.
    stories: Option<Arc<str>>,
    told: Option<Instant>,
    /// The clients' record, sorted by the ends, and the bytes of its file that were read.
    observations: Vec<Observation>,
    observed_bytes: Option<u64>,
    has_untold_observations: bool,
}

impl Feed {
    /// Reads the clients' new observations, and returns them as one. Those of a load are preferred to the health checks.
    pub fn observe(&mut self, place: &Place) -> Option<Observation> {
        let file = clients::file(place);
        let Some(read) = &mut self.observed_bytes else {
            self.observed_bytes = Some(file.metadata().map_or(0, |meta| meta.len()));
            self.observations = clients::read(place);
            return None;
        };

        let new = clients::parse(tail::grown(&file, read).iter().map(String::as_str));
        self.has_untold_observations |= !new.is_empty();
        self.observations.extend(&new);
        self.observations.sort_by_key(|observation| observation.to_us);
        self.observations.drain(..self.observations.len().saturating_sub(OBSERVATIONS_MAX));

        let (checks, of_loads): (Vec<_>, Vec<_>) =
            new.into_iter().partition(|it| it.witness == Witness::HealthCheck);
        if of_loads.is_empty() { checks } else { of_loads }.into_iter().reduce(Observation::joined)
    }

    /// Reads the events that were written since the last call.
    pub fn look(&mut self, place: &Place) {
        let paths = events::files(place);
        let now: Vec<(u64, u64)> =
            paths.iter().map(|path| std::fs::metadata(path).map_or((0, 0), |m| (m.ino(), m.len()))).collect();
        let mut new = Vec::new();
        match self
            .files
            .as_mut()
            .filter(|known| known.iter().zip(&now).all(|(a, b)| a.0 == b.0 && a.1 <= b.1))
        {
            Some(known) => {
                for ((path, (_, read)), (_, length)) in paths.iter().zip(known).zip(&now) {
                    while *read < *length {
                        let lines = tail::grown(path, read);
                        new.extend(lines.iter().filter_map(|line| Event::parse(line)));
                        if lines.is_empty() {
                            break;
                        }
                    }
                }
                new.sort_by_key(|event| event.wall_us);
            }
            // At first, and when a file was rotated or moved aside, all files are read. The cursor drops known events.
            None => (new, self.files) = (events::read(place, 0), Some(now)),
        }
        new.retain(|event| self.cursor.pass(event));
        let is_due =
            self.has_untold_observations && self.told.is_some_and(|told| told.elapsed() >= RETELL_EVERY);
        if new.is_empty() && self.stories.is_some() && !is_due {
            return;
        }
        self.told = Some(Instant::now());
        self.has_untold_observations = false;

        self.events.extend(new.drain(new.len().saturating_sub(EVENTS_MAX)..));
        self.events.drain(..self.events.len().saturating_sub(EVENTS_MAX));
        self.events.make_contiguous().sort_by_key(|event| event.wall_us);
        let stories = events::stories(place, self.events.make_contiguous(), &self.observations);
        self.stories = Some(json!(stories[stories.len().saturating_sub(STORIES_MAX)..]).to_string().into());
    }

    pub fn stories(&self) -> Arc<str> {
        self.stories.clone().unwrap_or_else(|| "[]".into())
    }

    /// The events that the reader at `cursor` lacks. The cursor moves past them.
    pub fn after(&self, cursor: &mut Cursor) -> Vec<Value> {
        if *cursor == self.cursor {
            return Vec::new();
        }
        let new = self.events.iter().filter(|event| cursor.pass(event)).map(json).collect();
        cursor.0 = std::array::from_fn(|file| cursor.0[file].max(self.cursor.0[file]));
        new
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Write;

    #[test]
    fn a_cursor_survives_a_late_file_a_rotation_and_a_new_console() {
        let scratch = tempfile::tempdir().unwrap();
        let home = scratch.path().join("feed");
        let place = Place::new(home.clone(), "t").expect("a name");
        let paths = events::files(&place);
        let write = |node: usize, us: u64, position: u64| {
            std::fs::create_dir_all(paths[node].parent().expect("a directory"))
                .expect("a temporary directory");
            let event = json!({ "node": Slot::ALL[node], "wall_us": us, "position": position, "event": "e" });
            let mut file =
                std::fs::File::options().create(true).append(true).open(&paths[node]).expect("a file");
            writeln!(file, "{event}").expect("it is ours");
        };
        let (mut feed, mut cursor, mut seen) = (Feed::default(), Cursor::default(), Vec::new());
        let mut read = |feed: &mut Feed| {
            feed.look(&place);
            seen.extend(
                feed.after(&mut cursor).iter().map(|event| event["id"].as_str().expect("an id").to_owned()),
            );
            cursor = Cursor::parse(&cursor.to_string());
        };
        write(0, 50, 1);
        read(&mut feed);
        write(1, 40, 1);
        write(0, 50, 2);
        read(&mut feed);
        write(0, 60, 3);
        std::fs::rename(&paths[0], paths[0].with_extension("ndjson.1")).expect("it is ours");
        write(0, 70, 4);
        read(&mut feed);
        write(1, 45, 2);
        read(&mut Feed::default());
        assert_eq!(seen, ["0.50.1", "1.40.1", "0.50.2", "0.60.3", "0.70.4", "1.45.2"]);
    }
}
