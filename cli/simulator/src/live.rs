//! `plait chaos live` runs workloads and faults on real processes.

use clap::Args;
use plait_cli::say::{Color, Progress, Say};
use plait_cli::verb::trial::{self, Own};
use plait_control::context::Context;
use plait_control::fail::{Fail, Res};
use plait_control::home::{self, Place};
use plait_live::{Faults, Judged, Options};
use plait_load::{Choice, Isolation, Lock, Settings};
use plait_trial::Verdict;
use serde_json::{Value, json};
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

/// Default faults for a Plait cluster.
const FAULTS: [&str; 4] = ["kill", "pause", "cut", "slow"];

#[derive(Args)]
pub struct LiveArgs {
    /// Workloads, with commas between them; they share the time [default: bank; cache-register for redis://]
    #[arg(long, value_name = "LIST", value_delimiter = ',')]
    workload: Vec<String>,
    /// Faults: kill, stop, pause, power-off, cut, slow, drop, throttle, clock, full-disk, slow-disk, or none [default: kill,pause,cut,slow]
    #[arg(long, value_name = "LIST", value_delimiter = ',', conflicts_with = "plan")]
    faults: Option<Vec<String>>,
    /// One fault in each period of this length
    #[arg(long, value_name = "SPAN", value_parser = span, default_value = "10s")]
    every: Duration,
    /// Take the faults from this plan; those that real processes can't have are left out
    #[arg(long, value_name = "FILE")]
    plan: Option<PathBuf>,
    /// Length of the run, all workloads together [default: that of the plan, or 60s]
    #[arg(long = "for", value_name = "SPAN", value_parser = span)]
    time: Option<Duration>,
    /// Transactions a second of all clients together
    #[arg(long, value_parser = rate, default_value = "200/s")]
    rate: f64,
    /// Connections, spread over the nodes
    #[arg(long, default_value_t = 9)]
    clients: u32,
    /// read-committed, repeatable-read or serializable
    #[arg(long, value_parser = isolation, default_value = "repeatable-read")]
    isolation: Isolation,
    /// Consistency model for the verdict [default: the one for this isolation level]
    #[arg(long)]
    model: Option<String>,
    /// Seed for transactions and faults [default: taken from the clock]
    #[arg(long)]
    seed: Option<u64>,
    /// Keys (accounts, pairs) in use at a time
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u64).range(2..=10_000))]
    keys: u64,
    /// Writes after which a key is replaced
    #[arg(long, default_value_t = 32, value_parser = clap::value_parser!(u64).range(1..))]
    writes_per_key: u64,
    /// Largest number of reads and writes in a transaction
    #[arg(long, default_value_t = 4, value_parser = clap::value_parser!(u64).range(1..=64))]
    ops: u64,
    /// Choose all keys equally often; otherwise some are chosen far more often
    #[arg(long)]
    uniform: bool,
    /// How the workload `bank` reads rows before it updates them: for-update, plain or mixed
    #[arg(long, value_parser = lock, default_value = "mixed")]
    lock: Lock,
    /// Longest time for one statement
    #[arg(long, value_name = "SPAN", value_parser = span, default_value = "5s")]
    deadline: Duration,
    /// Directory for history, plan, verdict and report [default: a new one in the cluster's runs/; with --target, ./chaos-live-WORKLOAD-SEED]
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// A foreign cluster: mysql://user:password@host:port,host:port/db, or redis://:password@host:port
    #[arg(long, value_name = "URL", conflicts_with_all = ["name", "data_dir"])]
    target: Vec<String>,
    /// Name of the cluster, if you have several
    #[arg(long)]
    name: Option<String>,
    /// Directory that holds the clusters
    #[arg(long, value_name = "DIR")]
    data_dir: Option<PathBuf>,
}

fn span(text: &str) -> Result<Duration, String> {
    let span = plait_load::span(text)?;
    if span.is_zero() { Err(format!("'{text}' is no time: it must be more than 0")) } else { Ok(span) }
}

fn rate(text: &str) -> Result<f64, String> {
    let number = text.strip_suffix("/s").unwrap_or(text).parse();
    number.map_err(|_| format!("'{text}' is not a rate; write it like 200/s"))
}

fn isolation(text: &str) -> Result<Isolation, String> {
    let words = Isolation::ALL.map(Isolation::word).join(", ");
    Isolation::parse(text).ok_or_else(|| format!("'{text}' is not an isolation level; choose one of {words}"))
}

fn lock(text: &str) -> Result<Lock, String> {
    match text {
        "for-update" => Ok(Lock::ForUpdate),
        "plain" => Ok(Lock::Plain),
        "mixed" => Ok(Lock::Mixed),
        _ => Err(format!("'{text}' is not a kind of lock; choose for-update, plain or mixed")),
    }
}

impl LiveArgs {
    fn context(&self, say: Say) -> Res<Context> {
        let name =
            self.name.clone().or_else(|| std::env::var("PLAIT_NAME").ok().filter(|name| !name.is_empty()));
        // Foreign servers need no directory of clusters.
        let home =
            if self.target.is_empty() { home::home(self.data_dir.as_deref())? } else { PathBuf::new() };
        let mut ctx =
            Context::new(Place::new(home, name.as_deref().unwrap_or("default"))?, self.data_dir.as_deref());
        ctx.reporter = std::sync::Arc::new(say);
        Ok(ctx)
    }

    fn options(mut self) -> Options {
        if self.workload.is_empty() {
            let is_cache = self.target.iter().any(|url| url.starts_with("redis://"));
            self.workload.push(if is_cache { "cache-register" } else { "bank" }.to_owned());
        }
        let foreign = !self.target.is_empty();
        let faults = match (self.plan, self.faults) {
            (Some(plan), _) => Faults::Plan(plan),
            (None, Some(words)) if words == ["none"] => Faults::None,
            (None, None) if foreign => Faults::None,
            (None, words) => Faults::Drawn {
                are_named: words.is_some(),
                words: words.unwrap_or_else(|| FAULTS.map(str::to_owned).to_vec()),
                every: self.every,
            },
        };
        Options {
            workloads: self.workload,
            settings: Settings {
                isolation: self.isolation,
                keys: self.keys,
                writes_per_key: self.writes_per_key,
                ops_max: self.ops,
                choice: if self.uniform { Choice::Uniform } else { Choice::Zipf },
                lock: self.lock,
                ..Settings::default()
            },
            model: self.model,
            targets: self.target,
            faults,
            span: self.time,
            rate: self.rate,
            clients: self.clients,
            seed: self.seed.unwrap_or_else(from_the_clock),
            deadline: self.deadline,
            out: self.out,
        }
    }
}

/// Derives a seed from the clock. It is short enough to type.
fn from_the_clock() -> u64 {
    let now = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH);
    now.map_or(0, |now| now.as_nanos() as u64 % 1_000_000_000)
}

pub(crate) fn block_on<T>(work: impl Future<Output = Res<T>>) -> Res<T> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(|why| Fail::unfit("can't make a runtime", why.to_string()))?;
    let result = runtime.block_on(work);
    // Threads may still be blocked on a mount.
    runtime.shutdown_background();
    result
}

fn run(args: LiveArgs, say: Say) -> Res<(Options, Vec<Judged>)> {
    let (ctx, options) = (args.context(say)?, args.options());
    let all = block_on(plait_live::run(&ctx, &options))?;
    Ok((options, all))
}

/// The outage of each fault, for all servers together and for each.
fn own(one: &Judged) -> Own {
    let document = &one.ended.document;
    let nodes: Vec<&str> =
        document["nodes"].as_object().into_iter().flatten().map(|(name, _)| &**name).collect();
    let seconds = |ms: &Value| format!("{:.2} s", ms.as_f64().unwrap_or_default() / 1e3);
    let rows = document["outages"].as_array().into_iter().flatten().map(|outage| {
        let words = ["fault", "on"].map(|name| outage[name].as_str().unwrap_or_default().to_owned());
        let times = ["begun_ms", "ended_ms", "longest_gap_ms"].map(|name| seconds(&outage[name]));
        words
            .into_iter()
            .chain(times)
            .chain(nodes.iter().map(|node| seconds(&outage["node_gap_ms"][node])))
            .collect()
    });
    let head = [&["fault", "on", "from", "to", "longest pause"], &nodes[..]].concat();
    Own { figures: one.notes.iter().map(|note| ("note", note.clone())).collect(), ..Own::table(&head, rows) }
}

/// The verdict on several workloads is the worst of theirs.
pub fn live(args: LiveArgs, json: bool) -> ExitCode {
    let say = Say::new(Progress::Auto, Color::Auto, json);
    let (options, all) = match run(args, say) {
        Ok(ran) => ran,
        Err(fail) => return crate::cli::refuse(&fail, json),
    };

    let skipped = &options.workloads[all.len()..];
    let mut verdict = Verdict::default();
    verdict.doubts.extend((!skipped.is_empty()).then(|| format!("{} did not run", skipped.join(", "))));
    for one in &all {
        verdict.violations.extend(one.ended.verdict.violations.clone());
        verdict.doubts.extend(one.ended.verdict.doubts.clone());
    }

    if json {
        let workloads: Vec<&Value> = all.iter().map(|one| &one.ended.document).collect();
        let document = json!({ "schema": "plait.live/1", "verdict": verdict.word(), "seed": options.seed, "workloads": workloads });
        println!("{document:#}");
    } else {
        all.iter().for_each(|one| println!("{}", trial::text(&say, &one.ended, own(one))));
        if options.workloads.len() > 1 {
            verdict.kept = "each workload keeps its guarantees".to_owned();
            println!("\nAll workloads together:\n{}", trial::verdict(&say, &verdict));
        }
    }
    trial::exit_code(&verdict)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spans_and_rates_are_read() {
        assert_eq!(span("500ms"), Ok(Duration::from_millis(500)));
        assert_eq!(span("1.5m"), Ok(Duration::from_secs(90)));
        assert_eq!((rate("200/s"), rate("7.5")), (Ok(200.0), Ok(7.5)));
        for bad in ["", "10", "s", "-1s", "0s"] {
            assert!(span(bad).is_err(), "{bad}");
        }
    }
}
