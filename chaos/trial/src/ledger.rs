//! The ledger of a trial. It writes each request and each fault into the history, and counts the answers.
//!
//! One lock and one clock keep the history's lines sorted by time. A request is counted under several *labels*, such
//! as its workload and its server. A *gap* is a time without a confirmed request of a label. The outage of a fault is
//! the longest gap that overlaps with it, so it may begin before the fault and end after it.

use hdrhistogram::Histogram;
use plait_control::clients::Observation;
use plait_load::{Counts, End, History, Outcome};
use serde_json::Value;
use std::collections::BTreeMap;
use std::io::Write;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, Instant};

/// The label of all requests of the workload. Reads that only check it don't have this one.
pub const ALL: &str = "all";
/// Bounds on the different reasons that are counted, and on the characters of each.
const REASONS_MAX: usize = 24;
const REASON_CHARS_MAX: usize = 160;

/// The answers with one label. Its times count from the start of the trial.
#[derive(Debug, Clone)]
pub struct Tally {
    pub yes: u64,
    pub no: u64,
    pub unknown: u64,
    /// Requests that were due, and could not be sent in time.
    pub unsent: u64,
    pub connections_lost: u64,
    /// The reasons of the other outcomes than yes, each with its count. A reason reads as in "3 lost a race for a row".
    pub reasons: BTreeMap<String, u64>,
    /// The same for the outcome no alone.
    pub refusals: BTreeMap<String, u64>,
    /// The longest gap, its end, and the length of the history at that end.
    pub pause: Duration,
    pub pause_until: Duration,
    pub(crate) pause_bytes: u64,
    pub last_yes: Duration,
    latencies: Histogram<u64>,
}

impl Default for Tally {
    fn default() -> Tally {
        Tally {
            yes: 0,
            no: 0,
            unknown: 0,
            unsent: 0,
            connections_lost: 0,
            reasons: BTreeMap::new(),
            refusals: BTreeMap::new(),
            pause: Duration::ZERO,
            pause_until: Duration::ZERO,
            pause_bytes: 0,
            last_yes: Duration::ZERO,
            latencies: Histogram::new_with_bounds(1, 120_000_000, 3).expect("these bounds are good"),
        }
    }
}

impl Tally {
    pub fn sent(&self) -> u64 {
        self.yes + self.no + self.unknown
    }

    /// The time within which this percentage of the confirmed requests was answered.
    pub fn latency(&self, percentile: f64) -> Duration {
        Duration::from_micros(self.latencies.value_at_percentile(percentile))
    }
}

fn count(reasons: &mut BTreeMap<String, u64>, reason: &str) {
    let reason: String = reason.chars().take(REASON_CHARS_MAX).collect();
    let has_room = reasons.len() < REASONS_MAX || reasons.contains_key(&reason);
    *reasons.entry(if has_room { reason } else { "had other reasons".to_owned() }).or_default() += 1;
}

/// A fault in the ledger.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Mark {
    pub id: u32,
    pub word: String,
    pub on: String,
    pub from: Duration,
    /// `None` while it stands.
    pub until: Option<Duration>,
    /// Its outage for each label.
    pub gaps: BTreeMap<String, Duration>,
}

struct Inner {
    history: History,
    file: Box<dyn Write + Send>,
    bytes: u64,
    bytes_max: u64,
    /// The reason why the history has ended early.
    broken: Option<String>,
    tallies: BTreeMap<String, Tally>,
    marks: Vec<Mark>,
    /// The faults that others have made, and the troubles of real servers.
    recorded: Vec<Mark>,
    /// The labels whose gap is also one of the whole workload, each with the usual time between two of its requests.
    parts: BTreeMap<String, Duration>,
    /// The end of the workload. No gap is measured after it.
    ends: Duration,
    /// The answers since the last call of [`Ledger::observe`]. Its times count from the start of the trial.
    recent: Observation,
}

fn us(time: Duration) -> u64 {
    time.as_micros() as u64
}

impl Inner {
    fn write(&mut self, line: &str) {
        if self.bytes >= self.bytes_max {
            self.broken.get_or_insert_with(|| format!("it has reached {} MiB", self.bytes_max >> 20));
        } else if self.broken.is_none() {
            self.bytes += line.len() as u64 + 1;
            // If the disk is full, only the history ends, not the trial.
            self.broken = writeln!(self.file, "{line}").err().map(|why| why.to_string());
        }
    }

    fn tally(&mut self, label: &str) -> &mut Tally {
        self.tallies.entry(label.to_owned()).or_default()
    }

    fn gap_ends(&mut self, label: &str, now: Duration) {
        let now = now.min(self.ends);
        let from = std::mem::replace(&mut self.tally(label).last_yes, now).min(now);
        self.note_gap(label, from, now);
        if let Some(usual) = self.parts.get(label) {
            self.note_gap(ALL, (from + *usual).min(now), now);
        }
    }

    fn note_recent(&mut self, server: &str, outcome: Outcome, took: Duration) {
        let recent = &mut self.recent;
        recent.slowest_us = recent.slowest_us.max(us(took));
        match outcome {
            Outcome::Yes => recent.counts.acknowledged += 1,
            Outcome::No => recent.counts.refused += 1,
            Outcome::Unknown => recent.counts.unknown += 1,
        }

        if let (Outcome::Yes, Ok(node)) = (outcome, server.parse::<plait_control::slot::Slot>()) {
            recent.nodes[node.at()] = true;
        }
    }

    fn note_gap(&mut self, label: &str, from: Duration, to: Duration) {
        if label == ALL {
            self.recent.note_pause(us(from), us(to));
        }

        let bytes = self.bytes;
        let tally = self.tally(label);
        if to - from > tally.pause {
            (tally.pause, tally.pause_until, tally.pause_bytes) = (to - from, to, bytes);
        }

        let overlaps = |mark: &&mut Mark| mark.from <= to && mark.until.is_none_or(|until| from <= until);
        for mark in self.marks.iter_mut().chain(&mut self.recorded).filter(overlaps) {
            let gap = mark.gaps.entry(label.to_owned()).or_default();
            *gap = (to - from).max(*gap);
        }
    }
}

#[derive(Clone)]
pub struct Ledger {
    began: Instant,
    inner: Arc<Mutex<Inner>>,
}

impl Ledger {
    /// Clients are numbered from 0 up to `processes`. Each has one request at a time.
    pub fn new(file: Box<dyn Write + Send>, processes: usize, bytes_max: u64) -> Ledger {
        let (history, tallies) =
            (History::new(processes), BTreeMap::from([(ALL.to_owned(), Tally::default())]));
        let inner = Inner {
            history,
            file,
            bytes: 0,
            bytes_max,
            broken: None,
            tallies,
            marks: Vec::new(),
            recorded: Vec::new(),
            parts: BTreeMap::new(),
            ends: Duration::MAX,
            recent: Observation::default(),
        };
        Ledger { began: Instant::now(), inner: Arc::new(Mutex::new(inner)) }
    }

    pub fn now(&self) -> Duration {
        self.began.elapsed()
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock().expect("nobody panics while it writes")
    }

    /// Writes a line with the time, which is read while the lock is held.
    fn line(&self, line: impl FnOnce(&mut History, u64) -> String) -> (MutexGuard<'_, Inner>, Duration) {
        let mut inner = self.lock();
        let now = self.now();
        let line = line(&mut inner.history, now.as_nanos() as u64);
        inner.write(&line);
        (inner, now)
    }

    /// Notes that a client sends a request, and returns the time.
    pub fn begin(&self, client: usize, server: &str, f: &'static str, value: &Value) -> Duration {
        self.line(|history, now| history.begin(now, client, server, f, value)).1
    }

    /// Notes the end of a client's request, and returns the time.
    pub fn end(&self, client: usize, server: &str, began: Duration, labels: &[&str], end: &End) -> Duration {
        let (mut inner, now) = self.line(|history, now| {
            history.answered_by(client, server);
            history.complete(now, client, end)
        });
        if labels.contains(&ALL) {
            inner.note_recent(server, end.outcome, now - began);
        }
        for label in labels {
            let tally = inner.tally(label);
            tally.connections_lost += u64::from(!end.reusable);
            match end.outcome {
                Outcome::Yes => {
                    tally.yes += 1;
                    tally.latencies.saturating_record((now - began).as_micros() as u64);
                }
                Outcome::No => {
                    tally.no += 1;
                    count(&mut tally.refusals, &end.reason());
                }
                Outcome::Unknown => tally.unknown += 1,
            }
            if end.outcome != Outcome::Yes {
                count(&mut tally.reasons, &end.reason());
            } else {
                inner.gap_ends(label, now);
            }
        }
        now
    }

    pub(crate) fn unsent(&self, labels: &[&str], why: &str) {
        for label in labels {
            let mut inner = self.lock();
            inner.tally(label).unsent += 1;
            count(&mut inner.tally(label).reasons, &format!("were not sent: {why}"));
        }
    }

    /// Writes an action on the servers into the history, and returns the time.
    pub fn note(&self, word: &str, on: &str) -> Duration {
        self.line(|history, now| history.nemesis(now, word, &on.into())).1
    }

    pub fn fault_begins(&self, id: u32, word: &'static str, on: &str) -> Duration {
        let from = self.note(word, on);
        self.lock().marks.push(Mark {
            id,
            word: word.to_owned(),
            on: on.to_owned(),
            from,
            ..Mark::default()
        });
        from
    }

    /// Notes that the command `cure` has undone a fault. Without one, the fault was refused and never stood.
    pub fn fault_ends(&self, id: u32, cure: Option<&str>, on: &str) -> Duration {
        let (until, marks) = (self.note(cure.unwrap_or("refused"), on), &mut self.lock().marks);
        marks.retain(|mark| mark.id != id || cure.is_some());
        marks.iter_mut().filter(|mark| mark.id == id).for_each(|mark| mark.until = Some(until));
        until
    }

    /// Notes a fault of the cluster's record, or the end of one that is known.
    pub(crate) fn recorded(&self, mark: Mark) {
        let is_same =
            |known: &Mark| (known.from, &known.word, &known.on) == (mark.from, &mark.word, &mark.on);
        let known = self.lock().recorded.iter().position(is_same);
        let at = known.unwrap_or_else(|| {
            self.note(&mark.word, &mark.on);
            let recorded = &mut self.lock().recorded;
            recorded.push(Mark { until: None, ..mark.clone() });
            recorded.len() - 1
        });

        let before = std::mem::replace(&mut self.lock().recorded[at].until, mark.until);
        if before.is_none() && mark.until.is_some() {
            let cure = match mark.word.as_str() {
                "kill" | "stop" | "crash" | "power-off" => "start",
                "pause" => "resume",
                _ => "heal",
            };
            self.note(cure, &mark.on);
        }
    }

    /// Lets each gap of this label count as one of the whole workload, less the `usual` time between its requests.
    pub fn needs(&self, label: &str, usual: Duration) {
        self.lock().parts.insert(label.to_owned(), usual);
    }

    /// Counts the wait of one client as a gap of the whole workload, although others were served meanwhile.
    pub fn waited(&self, from: Duration, to: Duration) {
        self.lock().note_gap(ALL, from, to);
    }

    /// Lets the first gap of the workload begin at this time, because no request is due earlier.
    pub fn begins_at(&self, time: Duration) {
        self.lock().tally(ALL).last_yes = time;
    }

    /// The answers since the last call, and the gap that lasts now. `None` before the workload's first request, and after its end.
    pub(crate) fn observe(&self) -> Option<Observation> {
        let mut inner = self.lock();
        let now = self.now().min(inner.ends);
        let next = Observation { from_us: us(now), ..Observation::default() };
        let mut recent = Observation { to_us: us(now), ..std::mem::replace(&mut inner.recent, next) };

        let all = inner.tally(ALL);
        if all.sent() + all.unsent == 0 || recent.from_us == recent.to_us {
            return None;
        }

        recent.note_pause(us(all.last_yes), us(now));
        for (label, usual) in inner.parts.clone() {
            recent.note_pause(us(inner.tally(&label).last_yes + usual), us(now));
        }
        Some(recent)
    }

    pub(crate) fn ends_at(&self, time: Duration) {
        self.lock().ends = time;
    }

    /// Ends the workload, and returns its length. Later reads are the last ones: they must show every confirmed write.
    pub fn close(&self) -> Duration {
        let (mut inner, now) = (self.lock(), self.now());
        inner.ends = now.min(inner.ends);
        inner.tallies.keys().cloned().collect::<Vec<_>>().iter().for_each(|label| inner.gap_ends(label, now));
        inner.history.last_reads();
        inner.ends
    }

    /// From the first call on, the gaps of this label are measured, even if no request ever has it.
    pub fn tally(&self, label: &str) -> Tally {
        self.lock().tally(label).clone()
    }

    /// The faults that the trial itself has made.
    pub fn marks(&self) -> Vec<Mark> {
        self.lock().marks.clone()
    }

    /// The other faults of the cluster's record. Their ids follow those of the trial's own.
    pub fn recorded_marks(&self) -> Vec<Mark> {
        let inner = self.lock();
        let first = inner.marks.iter().map(|mark| mark.id + 1).max().unwrap_or(1);
        (first..).zip(&inner.recorded).map(|(id, mark)| Mark { id, ..mark.clone() }).collect()
    }

    /// The outcomes of all requests in the history, with the reads that check the workload.
    pub fn counts(&self) -> Counts {
        self.lock().history.counts()
    }

    /// Writes the history out, and returns its bytes. The error says why it lacks some requests.
    pub fn flush(&self) -> (u64, Result<(), String>) {
        let mut inner = self.lock();
        let flushed = inner.file.flush().map_err(|why| why.to_string());
        (inner.bytes, inner.broken.clone().map_or(flushed, Err))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_gap_counts_for_the_fault_that_stood_in_it() {
        let (ledger, ms) = (Ledger::new(Box::new(std::io::sink()), 1, 1), Duration::from_millis);
        let inner = &mut *ledger.lock();
        let yes = |inner: &mut Inner, server, at| [ALL, server].map(|label| inner.gap_ends(label, ms(at)));
        yes(inner, "n1", 90);
        yes(inner, "n2", 95);
        inner.marks.push(Mark { from: ms(100), ..Mark::default() });
        yes(inner, "n2", 120);
        inner.marks[0].until = Some(ms(200));
        for (server, at) in [("n2", 210), ("n1", 300), ("n2", 500)] {
            yes(inner, server, at);
        }
        // The gap lasts from the last yes before the fault to the first one after it. Later gaps do not count.
        assert_eq!([ALL, "n1", "n2"].map(|label| inner.marks[0].gaps[label]), [90, 210, 90].map(ms));
        assert_eq!((inner.tally(ALL).pause, inner.tally(ALL).pause_until), (ms(200), ms(500)));
    }

    #[test]
    fn a_server_that_never_answers_has_a_gap_to_the_end_and_a_long_history_is_cut() {
        let ledger = Ledger::new(Box::new(std::io::sink()), 1, 10);
        ledger.tally("n1");
        ledger.fault_begins(7, "kill", "n1");
        assert_eq!(ledger.flush().1, Ok(()));
        ledger.fault_begins(8, "kill", "n1");
        ledger.fault_ends(8, None, "n1");
        let end = ledger.close();
        assert_eq!(
            ledger.marks().iter().map(|mark| (mark.id, mark.gaps["n1"])).collect::<Vec<_>>(),
            [(7, end)]
        );
        assert!(ledger.flush().1.is_err());
    }
}
