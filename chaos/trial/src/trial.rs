//! The course of every trial: its directory, its clock, its progress, and its files at the end.

use crate::follow::Follower;
use crate::ledger::{ALL, Ledger, Mark, Tally};
use crate::verdict::Verdict;
use plait_control::clients::Witness;
use plait_control::cluster::service_word;
use plait_control::context::{Context, Step};
use plait_control::events::{self, Event, Incident};
use plait_control::fail::{Fail, Res};
use plait_control::home::{self, Lock};
use plait_control::real;
use plait_control::service::Services;
use plait_control::text::count;
use serde_json::{Map, Value, json};
use std::io::{BufWriter, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::time::Duration;
use tokio::sync::watch;

/// Largest history whose verdict does not depend on it.
const HISTORY_BYTES_MAX: u64 = 256 << 20;
/// The report draws this much of such a history, around the longest pause. It has no room for more.
const DRAWN_BYTES: u64 = 2 << 20;
const EVENTS_MAX: usize = 50_000;
const SHOW_EVERY: Duration = Duration::from_millis(250);
/// A fault that is older than this when a pause begins is not its cause.
const CAUSE_MAX: Duration = Duration::from_millis(500);

#[derive(Debug, Default, Clone)]
pub struct Setup {
    /// The workload's name, and that of the directory if it differs.
    pub name: &'static str,
    pub dir_name: Option<String>,
    /// Number of clients, with those that only read.
    pub processes: usize,
    /// The directory. `None`: a new one among the cluster's runs.
    pub out: Option<PathBuf>,
    /// The names of the files that it writes there, beside those of every trial.
    pub own_files: Vec<String>,
    /// True if the servers are not those of the context's cluster.
    pub is_foreign: bool,
    /// True if the judge needs the whole history.
    pub keeps_all: bool,
    /// The kind of its requests, for the explanations of faults.
    pub witness: Witness,
}

pub struct Trial {
    pub ctx: Context,
    pub ledger: Ledger,
    pub dir: PathBuf,
    setup: Setup,
    began_us: u64,
    follower: Mutex<Option<Follower>>,
    /// No request is due at this time or later.
    end: watch::Sender<Duration>,
}

/// A trial that has its verdict.
pub struct Ended {
    pub verdict: Verdict,
    pub tally: Tally,
    pub span: Duration,
    /// The fault that may have caused the longest pause.
    pub cause: Option<String>,
    /// The content of `verdict.json`, without its schema.
    pub document: Value,
    pub report: PathBuf,
}

/// Keeps trials with the same tables apart.
pub(crate) fn alone(ctx: &Context, name: &str) -> Res<Lock> {
    Lock::take(&ctx.place.run().join(format!("{name}.lock")), Duration::ZERO)?.ok_or_else(|| {
        Fail::state(
            "such a workload runs on this cluster already",
            "two at a time would drop each other's tables",
        )
        .next("wait for it, or end it with Ctrl-C where it runs")
        .next(format!("if it is a job, end it: {}", ctx.command("jobs cancel")))
    })
}

/// Makes a directory among the cluster's runs, to which `latest` then leads.
fn new_dir(runs: &Path, name: &str) -> Res<PathBuf> {
    home::make_dir(runs)?;
    let mut second = events::now_us() / 1_000_000;
    loop {
        let own = format!("{second}-{name}");
        match std::fs::create_dir(runs.join(&own)) {
            Err(e) if e.kind() == ErrorKind::AlreadyExists => second += 1,
            Err(e) => return Err(Fail::file("make", &runs.join(&own), &e)),
            Ok(()) => {
                // The link is only a convenience.
                let _ = std::fs::remove_file(runs.join("latest"));
                let _ = std::os::unix::fs::symlink(&own, runs.join("latest"));
                return Ok(runs.join(own));
            }
        }
    }
}

/// Fails now, and not after the trial, if the copy of its report can't be written.
pub fn check_out(path: &Path) -> Res<()> {
    let is_new = path.symlink_metadata().is_err();
    std::fs::File::options().append(true).create(true).open(path).map_err(|e| {
        Fail::usage(format!("can't write the report to {}", path.display()), e.to_string())
            .next("name another --out")
    })?;
    if is_new { home::remove(path) } else { Ok(()) }
}

fn ms(time: Duration) -> f64 {
    (time.as_secs_f64() * 1e4).round() / 10.0
}

impl Trial {
    /// Makes the directory, and starts the clock.
    pub fn begin(ctx: &Context, setup: Setup) -> Res<Trial> {
        let dir = match &setup.out {
            Some(out) => crate::outputs::take_directory(out, &setup.own_files).map(|()| out.clone())?,
            None => new_dir(&ctx.place.runs(), setup.dir_name.as_deref().unwrap_or(setup.name))?,
        };
        let file = std::fs::File::create(dir.join("history.jsonl")).map_err(|e| {
            Fail::unfit(format!("can't write into {}", dir.display()), e.to_string())
                .next("make room there, or choose another directory")
        })?;
        let bytes_max = if setup.keeps_all { u64::MAX } else { HISTORY_BYTES_MAX };
        let began_us = events::now_us();
        let ledger = Ledger::new(Box::new(BufWriter::new(file)), setup.processes, bytes_max);
        let follower = (!setup.is_foreign)
            .then(|| Follower::start(ctx.place.clone(), ledger.clone(), began_us, setup.witness));
        let (follower, end) = (Mutex::new(follower), watch::Sender::new(Duration::MAX));
        Ok(Trial { ctx: ctx.clone(), ledger, dir, setup, began_us, follower, end })
    }

    /// True once no more requests are due.
    pub fn is_over(&self) -> bool {
        self.ledger.now() >= *self.end.borrow()
    }

    /// Lets no request be due from `time` on.
    pub fn end_at(&self, time: Duration) {
        self.end.send_modify(|end| *end = time.min(*end));
        self.ledger.ends_at(*self.end.borrow());
    }

    /// Waits until `time`, or until the workload ends. Returns true if `time` is before that end.
    pub async fn reaches(&self, time: Duration) -> bool {
        let mut end = self.end.subscribe();
        loop {
            let (last, now) = (*end.borrow_and_update(), self.ledger.now());
            if now >= time.min(last) {
                return time < last;
            }
            let _ = tokio::time::timeout(time.min(last) - now, end.changed()).await;
        }
    }

    /// Does `work`, and shows the counts in `step` meanwhile. `done` is the finished part, from 0 to 1.
    pub async fn showing<T>(
        &self,
        step: &Step<'_>,
        done: impl Fn() -> f64,
        work: impl Future<Output = T>,
    ) -> T {
        let (mut work, mut shows) = (std::pin::pin!(work), tokio::time::interval(SHOW_EVERY));
        loop {
            tokio::select! {
                value = &mut work => return value,
                _ = shows.tick() => {}
            }
            let Tally { yes, no, unknown, last_yes, .. } = self.ledger.tally(ALL);
            let quiet = self.ledger.now().saturating_sub(last_yes).as_secs_f64();
            let quiet = if quiet < 0.5 {
                String::new()
            } else {
                format!("; the last acknowledgement was {quiet:.1} s ago")
            };
            let now = format!(
                "{} acknowledged, {} refused, {} unknown{quiet}",
                count(yes),
                count(no),
                count(unknown)
            );
            step.figures(&now, &json!({ "done": done().min(1.0), "yes": yes, "no": no, "unknown": unknown }));
        }
    }

    /// Runs the clients in `work` for `span`, or until a cancellation, as the step `load`.
    pub async fn run_for<T>(&self, text: String, span: Duration, work: impl Future<Output = T>) -> T {
        let step = self.ctx.step("load", text);
        self.end_at(span);
        let clock = async {
            if self.ctx.unless_cancelled(async { Ok(self.reaches(span).await) }).await.is_err() {
                self.end_at(self.ledger.now());
            }
        };
        let done = || self.ledger.now().as_secs_f64() / span.as_secs_f64().max(1e-3);
        let (value, ()) = self.showing(&step, done, async { tokio::join!(work, clock) }).await;
        self.ledger.close();
        step.done(&format!("{} acknowledged", count(self.ledger.tally(ALL).yes)));
        value
    }

    /// The events of the cluster, from those that say in which modes, under which leader and with which faults the trial
    /// begins.
    fn events(&self) -> Vec<Event> {
        let mut all = if self.setup.is_foreign { Vec::new() } else { events::read(&self.ctx.place, 0) };
        let during = all.split_off(all.partition_point(|event| event.wall_us < self.began_us));
        let start =
            all.iter().rfind(|event| event.name == "process_started" && event.facts.contains_key("member"));
        let elected = all.iter().rfind(|event| event.name == "elected");
        let stands = |fault: &Incident| fault.to_us.is_none();
        let standing: Vec<u64> =
            events::faults(&all).into_iter().filter(stands).map(|fault| fault.from_us).collect();
        let mut before: Vec<&Event> = all
            .iter()
            .filter(|event| standing.contains(&event.wall_us))
            .chain(start)
            .chain(elected)
            .collect();
        before.sort_by_key(|event| event.wall_us);
        before.into_iter().cloned().chain(during).collect()
    }

    fn cause_among(&self, events: &[Event], tally: &Tally) -> Option<String> {
        let us = |time: Duration| self.began_us + time.as_micros() as u64;
        let from = us(tally.pause_until - tally.pause).saturating_sub(CAUSE_MAX.as_micros() as u64);
        events::harm_between(events, from, us(tally.pause_until))
    }

    /// The fault that happened shortly before or during the longest pause. `None`: there was none.
    pub(crate) fn cause(&self, tally: &Tally) -> Option<String> {
        self.cause_among(&self.events(), tally)
    }

    /// The program of each service, and the same as a phrase with what the trial can't show.
    fn covers(&self) -> (Value, String) {
        if self.setup.is_foreign {
            return (json!({}), "the servers that you have named".to_owned());
        }
        let Ok(services) = Services::at(&self.ctx.place) else {
            return (json!({}), "a cluster that is gone".to_owned());
        };
        let (all, real) = (services.all(), services.real());
        let own: Vec<&str> =
            all.iter().map(|it| it.service()).filter(|it| !real.contains(it)).map(service_word).collect();
        let phrase = match (real, &own[..]) {
            ([], _) if self.ctx.place.name.starts_with("compare-") => "Plait's own services".to_owned(),
            ([], _) => "Plait's own services. The real ones guarantee less: plait compare".to_owned(),
            (_, []) => format!("{}, all on one machine", real::programs(real)),
            _ => {
                format!("{}, on one machine; for {}, on Plait's own", real::programs(real), own.join(" and "))
            }
        };
        (all.into_iter().map(|it| (service_word(it.service()), it.program())).collect(), phrase)
    }

    fn event_line(&self, event: &Event) -> String {
        let facts =
            event.facts.iter().map(|(name, value)| format!(" {name}={}", value.as_str().unwrap_or_default()));
        let (what, at_us) =
            (event.name.clone() + &facts.collect::<String>(), event.wall_us.saturating_sub(self.began_us));
        format!("{}\n", json!({ "node": event.who, "at_ms": at_us as f64 / 1e3, "what": what }))
    }

    /// Writes the events, the verdict and the report. The fields of `own` join those that every trial has.
    pub fn finish(&self, schema: &str, verdict: Verdict, own: Value) -> Res<Ended> {
        let step = self.ctx.step("report", "writing the report");
        if let Some(follower) = self.follower.lock().expect("no holder panics").take() {
            follower.stop();
        }
        let (span, tally) = (self.ledger.close(), self.ledger.tally(ALL));
        let (events, (bytes, whole)) = (self.events(), self.ledger.flush());
        let (cause, report) = (self.cause_among(&events, &tally), self.dir.join("report.html"));
        let (ran_on, covers) = self.covers();
        let marks = [("trial", self.ledger.marks()), ("others", self.ledger.recorded_marks())];
        let outages = marks.iter().flat_map(|(by, marks)| marks.iter().map(|mark| outage(mark, by, span)));
        let drawn_to = (tally.pause_bytes + DRAWN_BYTES / 2).max(DRAWN_BYTES).min(bytes);
        let mut document = json!({
            "workload": self.setup.name, "target": if self.setup.is_foreign { "foreign" } else { "plait" },
            "ran_on": ran_on, "covers": covers, "verdict": verdict.word(), "sentence": verdict.sentence(),
            "violations": verdict.violations, "doubts": verdict.doubts,
            "span_s": span.as_secs_f64(), "yes": tally.yes, "no": tally.no, "no_because": tally.refusals,
            "unknown": tally.unknown, "not_asked": tally.unsent, "yes_per_s": tally.yes as f64 / span.as_secs_f64().max(1e-9),
            "longest_pause_s": tally.pause.as_secs_f64(), "longest_pause_because": cause,
            "p50_s": tally.latency(50.0).as_secs_f64(), "p99_s": tally.latency(99.0).as_secs_f64(),
            "outages": outages.collect::<Value>(), "services_title": covers.split(['.', ';']).next(),
            "run": self.dir.to_string_lossy(), "report": report.to_string_lossy(), "history_complete": whole.is_ok(),
            "requests": self.ledger.counts().all(), "processes": self.setup.processes,
            "drawn_bytes": (!self.setup.keeps_all).then_some([drawn_to.saturating_sub(DRAWN_BYTES), drawn_to]),
        });
        own.as_object().into_iter().flatten().for_each(|(name, value)| document[name] = value.clone());
        let mut file = Map::from_iter([("schema".to_owned(), schema.into())]);
        file.extend(document.as_object().cloned().unwrap_or_default());
        let lines: String = events.iter().take(EVENTS_MAX).map(|event| self.event_line(event)).collect();
        let written = home::write(&self.dir.join("verdict.json"), &format!("{:#}\n", Value::Object(file)))
            .and_then(|()| home::write(&self.dir.join("events.jsonl"), &lines))
            .and_then(|()| {
                plait_report::of_directory(&self.dir).map_err(|why| Fail::unfit("no report is drawn", why))
            })
            .and_then(|data| home::write(&report, &plait_report::page(&data)));
        written.map_err(|fail| {
            fail.leaving(&format!("The verdict is {}: {}.", verdict.word(), verdict.sentence()))
        })?;
        step.done("");
        Ok(Ended { verdict, tally, span, cause, document, report })
    }
}

/// `by` says who has made the fault.
fn outage(mark: &Mark, by: &str, end: Duration) -> Value {
    // A label is a server's if it is a node's name.
    let of_servers = mark
        .gaps
        .iter()
        .filter(|(label, _)| label.strip_prefix('n').is_some_and(|n| n.parse::<u32>().is_ok()));
    json!({
        "id": mark.id, "fault": mark.word, "on": mark.on, "by": by, "begun_ms": ms(mark.from), "ended_ms": ms(mark.until.unwrap_or(end).max(mark.from)),
        "longest_gap_ms": ms(mark.gaps.get(ALL).copied().unwrap_or_default()),
        "node_gap_ms": of_servers.map(|(name, gap)| (name.clone(), ms(*gap))).collect::<Value>(),
    })
}
