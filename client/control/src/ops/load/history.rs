//! Writes the history of a run: every operation with its answer, in the format that `plait chaos check` reads.

use crate::fail::{Fail, Res};
use crate::home::{self, Place};
use plait_load::{End, Txn};
use serde_json::{Value as Json, json};
use std::fs::File;
use std::io::{BufWriter, Write};
use std::path::{Path, PathBuf};
use std::time::{Instant, SystemTime, UNIX_EPOCH};

/// Largest history that is written, in bytes. The verdict does not depend on the history.
const BYTES_MAX: u64 = 256 << 20;

pub(super) struct History {
    dir: PathBuf,
    file: BufWriter<File>,
    began: Instant,
    bytes: u64,
    operations: plait_load::History,
}

impl History {
    /// Creates a directory for the run. `clients`: number of clients, each of which runs one transaction at a time.
    pub(super) fn create(place: &Place, name: &str, clients: usize) -> Res<History> {
        let second = SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |d| d.as_secs());
        let run = format!("{second}-{name}");
        let dir = place.runs().join(&run);
        home::make_dir(&dir)?;
        let latest = place.runs().join("latest");
        let _ = std::fs::remove_file(&latest);
        let _ = std::os::unix::fs::symlink(&run, &latest);
        let path = dir.join("history.jsonl");
        let file = File::create(&path).map_err(|e| Fail::file("write", &path, &e))?;
        let operations = plait_load::History::new(clients);
        Ok(History { dir, file: BufWriter::new(file), began: Instant::now(), bytes: 0, operations })
    }

    pub(super) fn dir(&self) -> &Path {
        &self.dir
    }

    /// True if the history has every operation.
    pub(super) fn complete(&self) -> bool {
        self.bytes < BYTES_MAX
    }

    fn now(&self) -> u64 {
        self.began.elapsed().as_nanos() as u64
    }

    /// Writes the beginning of a transaction. `node` is 0, 1 or 2.
    pub(super) fn begins(&mut self, client: usize, node: usize, txn: &Txn) {
        let line = self.operations.invoke(self.now(), client, &format!("n{}", node + 1), txn);
        self.write(&line);
    }

    pub(super) fn ends(&mut self, client: usize, end: &End) {
        let line = self.operations.complete(self.now(), client, end);
        self.write(&line);
    }

    /// Marks all later reads as final: they must show every confirmed write.
    pub(super) fn last_reads(&mut self) {
        self.operations.last_reads();
    }

    fn write(&mut self, line: &str) {
        if !self.complete() {
            return;
        }
        self.bytes += line.len() as u64 + 1;
        if writeln!(self.file, "{line}").is_err() {
            // If the disk is full, only the history ends, not the run.
            self.bytes = BYTES_MAX;
        }
    }

    pub(super) fn finish(&mut self, verdict: &Json) -> Res<()> {
        let path = self.dir.join("verdict.json");
        let mut document = json!({ "schema": "plait.verdict/1" });
        if let (Json::Object(all), Json::Object(fields)) = (&mut document, verdict) {
            all.extend(fields.clone());
        }
        let written = self.file.flush().and_then(|()| std::fs::write(&path, format!("{document:#}\n")));
        written.map_err(|e| Fail::file("write", &path, &e))
    }
}
