//! `plait-bench cache` runs redis-benchmark on three systems: a `quorum` database, an `async` database, and
//! Redis with two replicas.
//!
//! Each round measures the systems in turn; every second round reverses the order. The results are medians.
//! Redis replicates asynchronously, and writes nothing to disk unless `--peer appendonly` asks for that. A system's costs
//! are sums over its three servers. With `--long`, the same systems run single long commands instead.

mod long;

use crate::files::Scratch;
use crate::median;
use crate::sql::settle;
use plait_cli::cli::Ctx;
use plait_cli::say;
use plait_control::account;
use plait_control::cluster::{Cluster, Login};
use plait_control::fail::{Fail, Res};
use plait_control::ports::local;
use plait_control::process::Process;
use plait_control::supervise::talk;
use plait_library::resp::{Answer, Connection};
use plait_proto::doors;
use serde_json::json;
use std::path::Path;
use std::process::{ExitCode, Stdio};
use std::time::{Duration, Instant};
use tokio::process::{Child, Command};

/// Time-out for one answer, and for the Redis replicas to start following their primary.
const WAIT_MAX: Duration = Duration::from_secs(20);
/// Number of commands in the warm-up run of a case. The warm-up also shows how many commands a full run
/// needs.
const WARM_UP_COMMANDS: u32 = 16_000;
/// The collections that redis-benchmark writes. They are removed after each run.
const REMOVE: [&str; 5] = ["DEL", "mylist", "myhash", "myset", "myzset"];
/// A warm-up writes at most so many bytes.
const WARM_UP_BYTES: usize = 256 << 20;
/// The names of the systems, in the order of the results.
const SIDES: [&str; 5] = ["quorum", "async", "redis", "redis-always", "redis-everysec"];
/// Approximate size of one command that loads keys, in bytes.
const LOAD_BYTES: usize = 256 << 10;

#[derive(Debug, Clone, clap::Args)]
pub struct Args {
    /// Tests of redis-benchmark
    #[arg(long, value_name = "LIST", value_delimiter = ',', default_value = "set,get,incr,hset,lpush,mset")]
    tests: Vec<String>,
    /// Sizes of the values
    #[arg(long, value_name = "LIST", value_delimiter = ',', default_value = "3,1024")]
    bytes: Vec<usize>,
    /// Number of different keys; fewer if their values would exceed --mib
    #[arg(long, value_name = "N", default_value_t = 100_000, value_parser = clap::value_parser!(u32).range(1..))]
    keys: u32,
    /// Largest total size of the values, in MiB
    #[arg(long, value_name = "N", default_value_t = 128, value_parser = clap::value_parser!(u32).range(1..=65536))]
    mib: u32,
    /// What is measured beside Plait
    #[arg(long, value_enum, default_value = "redis", conflicts_with = "long")]
    peer: Peer,
    #[command(flatten)]
    long: long::Args,
    /// Commands that each of the 50 clients sends together
    #[arg(long, value_name = "LIST", value_delimiter = ',', default_value = "1,16")]
    pipelines: Vec<u32>,
    /// How long a run takes, about
    #[arg(long = "for", value_name = "SPAN", value_parser = plait_control::faults::span, default_value = "1s")]
    span: Duration,
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..=20))]
    rounds: u32,
    /// The first of nine ports for Redis
    #[arg(long, value_name = "PORT", default_value_t = 24379, value_parser = clap::value_parser!(u16).range(1024..=65400))]
    peer_base: u16,
}

#[derive(Debug, Clone, Copy, clap::ValueEnum)]
enum Peer {
    /// Redis without persistence
    Redis,
    /// Also Redis with an append-only file: synced at each write beside `quorum`, and each second beside `async`
    Appendonly,
    /// Nothing
    None,
}

impl Peer {
    /// The settings of each Redis.
    fn settings(self) -> &'static [&'static str] {
        const ALL: [&str; 3] = [
            "--appendonly no",
            "--appendonly yes --appendfsync always",
            "--appendonly yes --appendfsync everysec",
        ];
        match self {
            Peer::Redis => &ALL[..1],
            Peer::Appendonly => &ALL,
            Peer::None => &[],
        }
    }
}

#[derive(Clone)]
struct Side {
    port: u16,
    db: &'static str,
    password: Option<String>,
    processes: Vec<Process>,
}

struct Case<'a> {
    test: &'a str,
    bytes: usize,
    keys: usize,
    pipeline: u32,
}

struct Cost {
    /// Elapsed time, the servers' CPU time, and the bytes that they wrote to disk, each per command.
    time: Duration,
    cpu: Duration,
    disk_bytes: f64,
    /// The latency of the slowest command.
    longest_ms: f64,
}

pub async fn run(ctx: &Ctx, args: &Args) -> Res<ExitCode> {
    let view = talk::view(&ctx.place).await?;
    let primary =
        account::all(&ctx.place, WAIT_MAX).await.iter().find(|node| node.leads()).map(|node| node.slot);
    let primary = primary.ok_or_else(|| {
        Fail::state("the cache has no primary", "no node is ready").next(ctx.command("status"))
    })?;
    let block = Cluster::load(&ctx.place)?.block();
    let plait = Side {
        port: if args.long.uses_front_door() {
            block.front(&doors::CACHE_FRONT)
        } else {
            block.port(&doors::CACHE, primary)
        },
        db: "0",
        password: Login::of_cache(&ctx.place)?,
        processes: view.nodes.iter().filter_map(|node| Process::now(node.pid?)).collect(),
    };
    let mut sides = vec![plait.empty(&["0", "15"])?, plait.empty(&["1", "2"])?];

    let files = Scratch::inside(&ctx.place.run())?;
    let mut servers = Vec::new();
    for (settings, port) in args.peer.settings().iter().zip((args.peer_base..).step_by(3)) {
        let (redis, started) = start_redis(&files.0, port, settings).await?;
        sides.push(redis);
        servers.extend(started);
    }

    let measure = async {
        match sides.first_chunk().filter(|_| args.long.is_chosen()) {
            Some(three) => long::run(ctx, &args.long, args.rounds, three).await,
            None => throughput(ctx, args, &sides).await,
        }
    };
    let database = sides[1].db.parse().expect("it is a database's number");
    let measured = plait_control::ops::modes::with_async(&ctx.control(), database, "", measure).await;
    let cleared = sides.iter().try_for_each(|side| side.ask(&["FLUSHDB"]).map(drop));
    measured.and(cleared).map(|()| ExitCode::SUCCESS)
}

async fn throughput(ctx: &Ctx, args: &Args, sides: &[Side]) -> Res<()> {
    let names = &SIDES[..sides.len()];
    let rates_head = format!("1,000/s: {}", names.join(", "));
    let head = ["test", "bytes", "pipeline", &rates_head, "quorum", "async", "CPU µs", "longest ms"];
    let (mut rows, mut cases) = (vec![head.map(str::to_owned).to_vec()], Vec::new());
    for (&bytes, &pipeline) in
        args.bytes.iter().flat_map(|bytes| args.pipelines.iter().map(move |n| (bytes, n)))
    {
        if !settle().await {
            ctx.say.note("the machine is busy with something else, so the next figures are not reliable");
        }
        for test in &args.tests {
            let step = ctx.say.step("bench", format!("{test}, {bytes} bytes, pipeline {pipeline}"));
            let keys = (args.keys as usize).min(((args.mib as usize) << 20) / bytes.max(1)).max(1);
            let costs = measure(args, &Case { test, bytes, keys, pipeline }, sides).await?;
            step.done("");

            let each = |figure: fn(&Cost) -> f64| Vec::from_iter(costs.iter().map(figure));
            let rates = each(|cost| 1.0 / cost.time.as_secs_f64());
            let cpu_us = each(|cost| cost.cpu.as_secs_f64() * 1e6);
            let longest_ms = each(|cost| cost.longest_ms);
            // Each database is compared with plain Redis, and with the Redis of its own durability.
            let ratios = |own: usize| {
                let peers = [2, 3 + own].into_iter().filter_map(|peer| rates.get(peer));
                listed(peers.map(|peer| rates[own] / peer), 2)
            };

            rows.push(vec![
                test.clone(),
                bytes.to_string(),
                pipeline.to_string(),
                listed(rates.iter().map(|rate| rate / 1e3), 1),
                ratios(0),
                ratios(1),
                listed(cpu_us.iter().copied(), 1),
                listed(longest_ms.iter().copied(), 0),
            ]);
            cases.push(json!({
                "test": test, "bytes": bytes, "keys": keys, "pipeline": pipeline, "per_s": rates, "cpu_us": cpu_us,
                "longest_ms": longest_ms, "disk_bytes": each(|cost| cost.disk_bytes),
            }));
        }
    }
    ctx.say.result("bench-cache", json!({ "sides": names, "cases": cases }), || say::table(&rows));
    Ok(())
}

fn listed(figures: impl Iterator<Item = f64>, places: usize) -> String {
    Vec::from_iter(figures.map(|figure| format!("{figure:.places$}"))).join(" / ")
}

async fn measure(args: &Args, case: &Case<'_>, sides: &[Side]) -> Res<Vec<Cost>> {
    let mut runs: Vec<Vec<Cost>> = sides.iter().map(|_| Vec::new()).collect();
    let mut order = Vec::from_iter(0..sides.len());
    for _ in 0..args.rounds {
        for &at in &order {
            runs[at].push(measure_once(args, case, &sides[at]).await?);
        }
        order.reverse();
    }

    let summary = |runs: Vec<Cost>| Cost {
        time: median(&mut Vec::from_iter(runs.iter().map(|run| run.time))),
        cpu: median(&mut Vec::from_iter(runs.iter().map(|run| run.cpu))),
        disk_bytes: runs.iter().map(|run| run.disk_bytes).sum::<f64>() / runs.len() as f64,
        longest_ms: runs.iter().map(|run| run.longest_ms).fold(0.0, f64::max),
    };
    Ok(runs.into_iter().map(summary).collect())
}

/// Fills one database, measures it, and empties it. So Plait's cache is never larger than that of Redis.
async fn measure_once(args: &Args, case: &Case<'_>, side: &Side) -> Res<Cost> {
    // The keys have the names that redis-benchmark uses. Without them, GET would only read missing keys.
    let value = "x".repeat(case.bytes);
    side.load(&["MSET"], case.keys, |n| vec![format!("key:{n:012}"), value.clone()])?;

    let least = WARM_UP_COMMANDS.min((WARM_UP_BYTES / case.bytes.max(1)).max(100) as u32);
    let warm_up = side.run(case, least).await?;
    let commands = (args.span.div_duration_f64(warm_up.time) as u32).max(least);
    let cost = side.run(case, commands).await?;

    side.ask(&["FLUSHDB"])?;
    Ok(cost)
}

impl Side {
    fn connect(&self, within: Duration) -> std::io::Result<Connection> {
        let mut connection = Connection::open(local(self.port), within)?;
        if let Some(password) = &self.password {
            connection.ask(&["AUTH", password])?;
        }
        connection.ask(&["SELECT", self.db])?;
        Ok(connection)
    }

    fn broken(&self, why: impl ToString) -> Fail {
        Fail::state(format!("port {} does not answer as expected", self.port), why.to_string())
    }

    fn ask(&self, words: &[&str]) -> Res<Answer> {
        self.connect(WAIT_MAX).and_then(|mut open| open.ask(words)).map_err(|why| self.broken(why))
    }

    /// This system with the first of these databases that is empty. The benchmark flushes that database.
    fn empty(&self, databases: &[&'static str]) -> Res<Side> {
        for db in databases {
            let side = Side { db, ..self.clone() };
            if side.ask(&["DBSIZE"])? == Answer::Integer(0) {
                return Ok(side);
            }
        }
        let why = format!("the databases {} have keys", databases.join(" and "));
        Err(Fail::state("the benchmark needs an empty database", why)
            .next("measure a new cluster, or flush one of them"))
    }

    /// Sends `command` with the arguments of the elements `0..count`, a few thousand at a time.
    fn load(&self, command: &[&str], count: usize, element: impl Fn(usize) -> Vec<String>) -> Res<()> {
        let mut connection = self.connect(WAIT_MAX).map_err(|why| self.broken(why))?;
        let each = (LOAD_BYTES / element(0).concat().len().max(64)).max(1);
        for from in (0..count).step_by(each) {
            let elements = (from..count.min(from + each)).flat_map(&element);
            let words: Vec<String> = command.iter().map(|word| (*word).to_owned()).chain(elements).collect();
            if let Answer::Error(why) = connection.ask(&words).map_err(|why| self.broken(why))? {
                return Err(self.broken(why));
            }
        }
        Ok(())
    }

    /// Processor time of the three servers since their starts.
    fn cpu(&self) -> Duration {
        self.processes.iter().filter_map(Process::cpu).sum()
    }

    /// The bytes that the three servers have written to disk since their starts.
    fn disk_bytes(&self) -> u64 {
        self.processes.iter().filter_map(|process| plait_system::process::written_bytes(process.pid)).sum()
    }

    async fn run(&self, Case { test, bytes, keys, pipeline }: &Case<'_>, commands: u32) -> Res<Cost> {
        let Side { port, db, .. } = self;
        let words = format!(
            "--csv -c 50 -p {port} --dbnum {db} -t {test} -d {bytes} -r {keys} -P {pipeline} -n {commands}"
        );
        let before = self.cpu();
        let disk_before = self.disk_bytes();
        let mut command = Command::new("redis-benchmark");
        command.args(words.split(' ')).args(self.password.iter().flat_map(|password| ["-a", password]));
        let output = command.output().await.map_err(missing)?;
        let used = self.cpu().saturating_sub(before);
        let disk_bytes = self.disk_bytes().saturating_sub(disk_before) as f64 / f64::from(commands);
        self.ask(&REMOVE)?;

        let text = String::from_utf8_lossy(&output.stdout);
        // A line has the test's name, its rate, and latencies that end with the longest.
        let fields = text.lines().last().unwrap_or_default().split('"');
        let figures: Vec<f64> = fields.filter_map(|field| field.parse().ok()).collect();
        let failed = || {
            Fail::state(
                format!("redis-benchmark {words} has no result"),
                String::from_utf8_lossy(&output.stderr),
            )
        };
        let [rate, .., longest_ms] = figures[..] else { return Err(failed()) };
        Ok(Cost { time: Duration::from_secs_f64(1.0 / rate), cpu: used / commands, disk_bytes, longest_ms })
    }
}

fn missing(why: std::io::Error) -> Fail {
    Fail::unfit("can't run the programs of Redis", why.to_string())
        .next(plait_control::distribution::advice_for_all(&["redis-server", "redis-tools"]))
}

/// Starts a Redis primary and two replicas. Dropping the returned `Child` handles stops the servers.
async fn start_redis(dir: &Path, port: u16, settings: &str) -> Res<(Side, Vec<Child>)> {
    let start = |n: u16| {
        let own = port + n;
        let mut words = format!(
            "--bind 127.0.0.1 --port {own} --repl-diskless-sync-delay 0 --repl-diskless-load swapdb \
             --appendfilename {own}.aof {settings}"
        );
        if n > 0 {
            words += &format!(" --replicaof 127.0.0.1 {port}");
        }
        let mut command = Command::new("redis-server");
        command.args(words.split(' ')).args(["--save", ""]).current_dir(dir);
        command.stdout(Stdio::null()).kill_on_drop(true).spawn().map_err(missing)
    };
    let servers: Vec<Child> = (0..3).map(start).collect::<Res<_>>()?;
    let processes = servers.iter().filter_map(|server| Process::now(server.id()?)).collect();
    let (side, began) = (Side { port, db: "0", password: None, processes }, Instant::now());
    while !matches!(side.ask(&["WAIT", "2", "100"]), Ok(Answer::Integer(2))) {
        if began.elapsed() > WAIT_MAX {
            return Err(Fail::unfit(
                "Redis did not start",
                format!("port {port} has no primary with two replicas"),
            )
            .next("choose other ports: --peer-base PORT"));
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    Ok((side, servers))
}
