//! Follows the newest `plait load buyers`: its present state, and its requests as they end.

use plait_control::events::now_us;
use plait_control::home::Place;
use plait_control::ops::buyers;
use plait_control::tail;
use serde_json::{Value, json};
use std::collections::VecDeque;
use std::path::PathBuf;
use std::sync::Arc;

/// Memory for requests, in bytes: about six minutes. The oldest go first.
const BYTES_MAX: usize = 6 << 20;
/// A console that begins to follow a load reads this much of its past.
const PAST_BYTES_MAX: u64 = 1 << 20;
/// A load whose snapshot is older than this has been killed, in milliseconds.
const SILENT_MS_MAX: f64 = 5000.0;

#[derive(Default)]
pub struct Shop {
    /// The file of the requests, and the bytes that were read.
    file: PathBuf,
    read: u64,
    /// Each is JSON.
    requests: VecDeque<String>,
    bytes: usize,
    /// Number of requests that were dropped from the front. A reader's place counts them too.
    dropped: usize,
}

impl Shop {
    /// Reads what the load has written since the last call, and returns its state as JSON. That is `null` if none has run.
    pub fn look(&mut self, place: &Place) -> Arc<str> {
        let text = std::fs::read(buyers::snapshot_file(place)).unwrap_or_default();
        let Ok(mut snapshot) = serde_json::from_slice::<Value>(&text) else { return "null".into() };

        let file = PathBuf::from(snapshot["requests"].as_str().unwrap_or_default());
        if file != self.file {
            self.read = file.metadata().map_or(0, |meta| meta.len().saturating_sub(PAST_BYTES_MAX));
            self.file = file;
        }
        self.read_requests();

        let silent_ms = now_us() as f64 / 1e3 - snapshot["buyers"]["at"].as_f64().unwrap_or_default();
        let has_ended = snapshot["has_ended"] == true || silent_ms > SILENT_MS_MAX;
        json!({ "buyers": snapshot["buyers"].take(), "has_ended": has_ended }).to_string().into()
    }

    fn read_requests(&mut self) {
        loop {
            let lines = tail::grown(&self.file, &mut self.read);
            if lines.is_empty() {
                break;
            }

            // The first line that is read from the middle of the file is cut off.
            for line in lines.into_iter().filter(|line| line.starts_with("{\"visit\":")) {
                self.bytes += line.len();
                self.requests.push_back(line);
            }
            while self.bytes > BYTES_MAX {
                self.bytes -= self.requests.pop_front().map_or(0, |line| line.len());
                self.dropped += 1;
            }
        }
    }

    /// The requests that the reader at `cursor` lacks, as a JSON list. The cursor moves past them.
    pub fn after(&self, cursor: &mut usize) -> Option<String> {
        let first =
            std::mem::replace(cursor, self.dropped + self.requests.len()).saturating_sub(self.dropped);
        let new: Vec<&str> = self.requests.range(first..).map(String::as_str).collect();
        (!new.is_empty()).then(|| format!("[{}]", new.join(",")))
    }
}
