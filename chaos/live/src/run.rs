//! Runs the workloads, one after the other, each with its own directory, and returns their verdicts.

use crate::drive::{Floor, Pace, drive};
use crate::fail::{Code, Fail, Res};
use crate::fault::{self, Fault, LeftOut, Strike};
use crate::judge::{Verdict, Word, judge};
use crate::plait::Plait;
use crate::record::Record;
use crate::report::Report;
use crate::target::{Target, standing};
use crate::{nemesis, prepare};
use plait_base::Draws;
use plait_load::{Isolation, Service, Settings, Workload};
use serde_json::{Value, json};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, SystemTime};
use tokio::sync::watch;

/// Largest number of clients.
const CLIENTS_MAX: u32 = 1_024;
/// Maximum rate, in transactions per second. One process can't measure higher rates reliably.
const RATE_MAX: f64 = 100_000.0;
const SPAN: Duration = Duration::from_secs(60);

#[derive(Debug, Clone)]
pub enum Cluster {
    Ours {
        name: Option<String>,
        data_dir: Option<PathBuf>,
    },
    /// `mysql://user:password@host:port/db`
    Foreign(Vec<String>),
}

#[derive(Debug, Clone)]
pub enum Faults {
    None,
    Drawn { words: Vec<String>, every: Duration },
    Plan(PathBuf),
}

#[derive(Debug, Clone)]
pub struct Options {
    /// The workloads to run. The total run time is divided among them.
    pub workloads: Vec<String>,
    pub settings: Settings,
    /// The consistency model for the verdict. `None` selects the model that matches the isolation level.
    pub model: Option<String>,
    pub cluster: Cluster,
    pub faults: Faults,
    /// Length of the run. `None` means the plan's length, or one minute if there is no plan.
    pub span: Option<Duration>,
    /// Transactions per second.
    pub rate: f64,
    pub clients: u32,
    pub seed: u64,
    /// Longest time for a statement or a login.
    pub deadline: Duration,
    pub out: Option<PathBuf>,
}

pub struct Summary {
    pub document: Value,
    pub text: String,
    pub exit: u8,
}

/// The result of one workload.
struct Ended {
    document: Value,
    text: String,
    word: Word,
    /// True if a wait has reached its deadline.
    timed_out: bool,
}

/// The faults for one workload.
struct Schedule {
    faults: Vec<(Fault, Strike)>,
    left_out: Vec<LeftOut>,
    /// True if each fault is undone before the next is injected.
    one_by_one: bool,
}

pub fn run(options: &Options) -> Res<Summary> {
    check(options)?;
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(|why| Fail::unfit("can't make a runtime", why.to_string()))?;
    let summary = runtime.block_on(all(options));
    // Don't wait for threads that are still blocked on a mount.
    runtime.shutdown_background();
    summary
}

fn check(options: &Options) -> Res<()> {
    for name in &options.workloads {
        plait_load::make(name, &options.settings).map_err(|why| {
            Fail::usage(why.to_string(), "name one of these workloads").next("--workload bank,list-append")
        })?;
    }
    if options.workloads.is_empty() {
        return Err(Fail::usage("no workload was named", "there is nothing to run").next("--workload bank"));
    }
    if !(1..=CLIENTS_MAX).contains(&options.clients) {
        return Err(Fail::usage(
            format!("{} clients can't be run", options.clients),
            format!("there are 1 to {CLIENTS_MAX}"),
        )
        .next("--clients 9"));
    }
    if !(options.rate > 0.0 && options.rate <= RATE_MAX) {
        return Err(Fail::usage(
            format!("{} transactions a second can't be run", options.rate),
            format!("a rate is above 0 and at most {RATE_MAX}"),
        )
        .next("--rate 200/s"));
    }
    if matches!(options.cluster, Cluster::Foreign(_)) && !matches!(options.faults, Faults::None) {
        return Err(Fail::usage(
            "faults can be made only on a cluster of Plait",
            "of another cluster only the client protocol is known, not its processes and links",
        )
        .next("leave out --faults and --plan, and break the other cluster yourself while this runs")
        .next("leave out --target, to use the cluster that `plait up` started"));
    }
    Ok(())
}

/// Finds the servers of each workload.
async fn targets(options: &Options) -> Res<Vec<Target>> {
    let mut targets = Vec::new();
    for name in &options.workloads {
        let service = plait_load::make(name, &options.settings).expect("the name was checked").service();
        let target = find(&options.cluster, service).await?;
        if target.service != service {
            let names = if target.service == Service::Sql {
                &plait_load::NAMES[..]
            } else {
                &plait_load::CACHE_NAMES
            };
            return Err(Fail::usage(format!("{name} can't run on this target"), "it needs another protocol")
                .next(format!("choose a --workload among {}", names.join(", "))));
        }
        targets.push(target);
    }
    Ok(targets)
}

async fn find(cluster: &Cluster, service: Service) -> Res<Target> {
    match cluster {
        Cluster::Ours { name, data_dir } => {
            Target::ours(Plait::new(name.as_deref(), data_dir.as_deref())?, service).await
        }
        Cluster::Foreign(urls) => Target::foreign(urls),
    }
}

async fn all(options: &Options) -> Res<Summary> {
    let targets = targets(options).await?;
    // Runs on different services of one cluster must take the same lock.
    let target = find(&options.cluster, Service::Sql).await?;
    let _alone = prepare::alone(&target)?;
    if let Some(plait) = &target.plait {
        for text in
            standing(plait).await.map_err(|why| Fail::unfit("the cluster does not report its state", why))?
        {
            eprintln!("plait-chaos: there is a fault already, which will be undone at the end: {text}");
        }
    }
    for target in &targets {
        prepare::reach(target, options.deadline).await?;
    }
    let (stop, stopped) = watch::channel(false);
    tokio::spawn(interrupts(stop));
    let (plan, plan_span) = read_plan(&options.faults)?;
    let span = options.span.or(plan_span).unwrap_or(SPAN) / options.workloads.len() as u32;
    eprintln!(
        "plait-chaos: seed {}, {:.1} s each at {}/s from {} clients on {} nodes",
        options.seed,
        span.as_secs_f64(),
        options.rate,
        options.clients,
        target.nodes.len()
    );
    let mut ended = Vec::new();
    for ((number, name), target) in (0_u64..).zip(&options.workloads).zip(&targets) {
        if *stopped.borrow() {
            break;
        }
        // The first workload uses the seed unchanged, so it generates the same transactions as when it runs alone.
        let seed = match number {
            0 => options.seed,
            n => Draws::new(options.seed, "live-workload", n).below(1_000_000_000),
        };
        let schedule = schedule(&options.faults, plan.as_deref(), seed, span)?;
        let workload = plait_load::make(name, &options.settings).expect("the name was checked");
        let out = directory(options, target, name)?;
        ended.push(one(options, workload, target, schedule, seed, span, &out, stopped.clone()).await?);
    }
    Ok(summary(options, &ended))
}

/// The first Ctrl-C ends the load; faults are undone and the final reads are made. The second ends the process.
async fn interrupts(stop: watch::Sender<bool>) {
    for already in [false, true] {
        if tokio::signal::ctrl_c().await.is_err() {
            return;
        }
        if already {
            eprintln!("plait-chaos: some faults may not be undone; undo them: plait heal, plait up");
            std::process::exit(130);
        }
        eprintln!("plait-chaos: interrupted; now faults are undone and the nodes are read");
        stop.send_replace(true);
    }
}

fn read_plan(faults: &Faults) -> Res<(Option<Vec<Fault>>, Option<Duration>)> {
    let Faults::Plan(file) = faults else { return Ok((None, None)) };
    let name = file.display().to_string();
    let text = std::fs::read_to_string(file).map_err(|why| {
        Fail::usage(format!("{name} can't be read"), why.to_string()).next("name a plan.json")
    })?;
    let (faults, span_ms) = fault::read(&text, &name)?;
    Ok((Some(faults), Some(Duration::from_millis(span_ms.max(1)))))
}

fn schedule(faults: &Faults, plan: Option<&[Fault]>, seed: u64, span: Duration) -> Res<Schedule> {
    let all = match (faults, plan) {
        (Faults::Drawn { words, every }, _) => fault::draw(seed, words, *every, span)?,
        (_, Some(plan)) => plan.to_vec(),
        (_, None) => Vec::new(),
    };
    let (faults, left_out) = fault::sort_out(all, span);
    Ok(Schedule { faults, left_out, one_by_one: plan.is_none() })
}

/// Creates the directory for one workload's files.
fn directory(options: &Options, target: &Target, workload: &str) -> Res<PathBuf> {
    let dir = match (&options.out, options.workloads.len()) {
        (None, _) => match &target.runs {
            Some(runs) => {
                let second = std::time::UNIX_EPOCH.elapsed().map_or(0, |since| since.as_secs());
                runs.join(format!("{second}-live-{workload}-{}", options.seed))
            }
            None => PathBuf::from(format!("chaos-live-{workload}-{}", options.seed)),
        },
        (Some(out), 1) => out.clone(),
        (Some(out), _) => out.join(workload),
    };
    std::fs::create_dir_all(&dir).map_err(|why| unwritable(&dir, &why))?;
    Ok(dir)
}

fn unwritable(path: &Path, why: &std::io::Error) -> Fail {
    Fail::unfit(format!("can't write {}", path.display()), why.to_string())
        .next("choose another directory: --out DIR")
}

fn write(path: &Path, value: &Value) -> Res<()> {
    let text = serde_json::to_string_pretty(value).expect("JSON prints");
    std::fs::write(path, text + "\n").map_err(|why| unwritable(path, &why))
}

/// If the percentage of unknown outcomes exceeds this limit, the verdict is *unknown*.
const UNKNOWN_PERCENT_MAX: u64 = 40;

/// Chooses the consistency model. Plait promises the strong form of each isolation level: a read sees every
/// write confirmed before the read began. A foreign cluster only needs to provide the plain isolation level.
fn model_of<'a>(options: &'a Options, target: &Target) -> &'a str {
    match (&options.model, options.settings.isolation, target.plait.is_some()) {
        (Some(model), ..) => model,
        _ if target.service != Service::Sql => "linearizable",
        (None, Isolation::ReadCommitted, true) => "strong-read-committed",
        (None, Isolation::RepeatableRead, true) => "strong-snapshot-isolation",
        (None, Isolation::Serializable, true) => "strict-serializable",
        (None, Isolation::ReadCommitted, false) => "read-committed",
        (None, Isolation::RepeatableRead, false) => "snapshot-isolation",
        (None, Isolation::Serializable, false) => "serializable",
    }
}

#[allow(clippy::too_many_arguments, reason = "one call; each is a different thing")]
async fn one(
    options: &Options,
    mut workload: Box<dyn Workload>,
    target: &Target,
    schedule: Schedule,
    seed: u64,
    span: Duration,
    out: &Path,
    stopped: watch::Receiver<bool>,
) -> Res<Ended> {
    let name = workload.name();
    let clients = options.clients as usize;
    eprintln!("{name}:");
    prepare::tables(&*workload, target, options.deadline).await?;
    let file = out.join("history.jsonl");
    let record = Record::create(&file, clients + target.nodes.len(), target.nodes.len())
        .map_err(|why| unwritable(&file, &why))?;
    let began = SystemTime::now();
    let floor = Arc::new(Floor { target: target.clone(), record, deadline: options.deadline });

    let began_s = began.duration_since(SystemTime::UNIX_EPOCH).map_or(0, |span| span.as_secs());
    let (over, ends) = watch::channel(false);
    let nemesis = target.plait.clone().map(|plait| {
        tokio::spawn(nemesis::run(plait, schedule.faults, floor.clone(), schedule.one_by_one, ends))
    });
    let pace = Pace { rate: options.rate, clients, span, seed };
    let tally = drive(&mut *workload, &floor, &pace, stopped.clone()).await;
    let interrupted = *stopped.borrow();
    over.send_replace(true);
    let faults = match nemesis {
        Some(task) => task.await.expect("the nemesis does not panic"),
        None => Vec::new(),
    };
    let outages = floor.record.outages();

    let (mut troubles, mut timed_out) = (Vec::new(), false);
    match &target.plait {
        Some(plait) => match nemesis::mend(plait, began_s).await {
            Ok(found) => troubles.extend(found),
            Err(fail) => {
                timed_out = fail.code == Code::TimedOut;
                troubles.push(format!("{}: {}", fail.what, fail.why));
            }
        },
        None => {
            let settled = prepare::settled(&*workload, target, options.deadline).await;
            troubles.extend(settled.err().map(|why| format!("the nodes did not become equal: {why}")));
        }
    }
    if let Some(plait) = &target.plait
        && let Err(why) = events(plait, began, &out.join("events.jsonl")).await
    {
        troubles.push(format!("the report has no events of the nodes: {why}"));
    }
    floor.record.note("healed", "all nodes");
    floor.record.last_reads();
    let silent = prepare::last_reads(&*workload, &floor, clients).await;
    timed_out |= !silent.is_empty();
    troubles.extend(silent);
    let recorded =
        floor.record.finish(outages).map_err(|why| unwritable(&file, &std::io::Error::other(why)))?;

    let model = model_of(options, target);
    let mut verdict = judged(&file, name, model)?;
    if verdict.word == Word::Valid && tally.unknown * 100 > tally.scheduled * UNKNOWN_PERCENT_MAX {
        verdict.word = Word::Unknown;
        verdict.why = format!(
            "{} of {} outcomes are unknown, and with more than {UNKNOWN_PERCENT_MAX} % a history proves little",
            tally.unknown, tally.scheduled
        );
    }
    let report = Report {
        workload: name,
        model,
        isolation: options.settings.isolation.word(),
        seed,
        rate: options.rate,
        clients,
        span_s: span.as_secs_f64(),
        interrupted,
        target,
        tally,
        recorded: &recorded,
        faults: &faults,
        left_out: &schedule.left_out,
        verdict: &verdict,
        troubles: &troubles,
        out,
    };
    let document = report.json();
    write(&out.join("plan.json"), &report.plan())?;
    write(&out.join("verdict.json"), &document)?;
    Ok(Ended { document, text: report.text(), word: verdict.word, timed_out })
}

/// Largest number of events in a report.
const EVENTS_MAX: u32 = 50_000;

/// Writes the node and supervisor events since the start of the run. Their times are converted to the
/// history's clock.
async fn events(plait: &Plait, began: SystemTime, to: &Path) -> Result<(), String> {
    let document = plait.say(&format!("events -n {EVENTS_MAX}")).await?;
    let began_us = began.duration_since(SystemTime::UNIX_EPOCH).map_or(0, |span| span.as_micros() as u64);
    let mut text = String::new();
    let all = document["events"].as_array().map_or(&[][..], Vec::as_slice);
    let (earlier, during) =
        all.split_at(all.partition_point(|event| event["wall_us"].as_u64() < Some(began_us)));
    // The last start of a node and the last election say in which modes and under which leader the run begins.
    let start = earlier
        .iter()
        .rfind(|event| event["event"] == "process_started" && event["facts"]["member"].is_string());
    for event in
        start.into_iter().chain(earlier.iter().rfind(|event| event["event"] == "elected")).chain(during)
    {
        let at_us = event["wall_us"].as_u64().unwrap_or_default().saturating_sub(began_us);
        let facts = event["facts"].as_object().into_iter().flatten();
        let what = facts
            .fold(event["event"].as_str().unwrap_or_default().to_owned(), |what, (name, value)| {
                format!("{what} {name}={}", value.as_str().unwrap_or_default())
            });
        text += &json!({ "node": event["node"], "at_ms": at_us as f64 / 1e3, "what": what }).to_string();
        text.push('\n');
    }
    std::fs::write(to, text).map_err(|why| format!("{}: {why}", to.display()))
}

fn judged(file: &Path, workload: &str, model: &str) -> Res<Verdict> {
    let history = std::fs::read_to_string(file).map_err(|why| unwritable(file, &why))?;
    Ok(judge(&history, workload, model))
}

/// Combines the results of all workloads. The overall verdict is the worst of their verdicts.
fn summary(options: &Options, ended: &[Ended]) -> Summary {
    let any = |word| ended.iter().any(|one| one.word == word);
    let (word, exit) = match () {
        _ if any(Word::Invalid) => (Word::Invalid, 1),
        _ if ended.iter().any(|one| one.timed_out) => (Word::Unknown, Code::TimedOut as u8),
        _ if any(Word::Unknown) || ended.is_empty() => (Word::Unknown, 3),
        _ => (Word::Valid, 0),
    };
    let documents: Vec<&Value> = ended.iter().map(|one| &one.document).collect();
    let document = json!({
        "schema": "plait.live/1", "verdict": word.word(), "seed": options.seed, "workloads": documents,
    });
    let text = ended.iter().map(|one| one.text.as_str()).collect::<Vec<_>>().join("\n");
    Summary { document, text, exit }
}
