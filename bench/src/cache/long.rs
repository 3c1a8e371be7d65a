//! `plait-bench cache --long` runs single long commands, and shows what other clients notice meanwhile.
//!
//! For each command it measures the time until the last byte of the answer, the processor time of the three servers
//! until they are idle again, and the longest wait of a second client of the cache and of a SQL client. A closed
//! connection or an election fails the run.

use super::Side;
use crate::{TABLE, clients, make_table, median};
use plait_cli::cli::Ctx;
use plait_cli::say;
use plait_control::account;
use plait_control::cluster::{Cluster, Login};
use plait_control::fail::{Code, Fail, Res};
use plait_control::mysql::Connection;
use plait_control::ports::local;
use serde_json::json;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::{Duration, Instant};
use tokio::task::spawn_blocking;
use tokio::time::sleep;

/// Time-out for one answer.
const WAIT_MAX: Duration = Duration::from_secs(300);
/// Pause of the other clients between two requests.
const PAUSE: Duration = Duration::from_millis(5);
/// The servers are idle if they use less than a fifth of `IDLE`. The benchmark waits for that up to `IDLE_WAIT_MAX`.
const IDLE: Duration = Duration::from_millis(200);
const IDLE_WAIT_MAX: Duration = Duration::from_secs(20);

#[derive(Debug, Clone, clap::Args)]
#[group(id = "long_commands")]
pub struct Args {
    /// Run long commands instead of redis-benchmark: all, or those in the list
    #[arg(long, value_name = "LIST", value_delimiter = ',', num_args = 0.., value_parser = CASES.map(|case| case.name))]
    long: Option<Vec<String>>,
    /// With --long: number of keys, and of elements in each collection
    #[arg(long, value_name = "N", default_value_t = 1_000_000, requires = "long")]
    elements: usize,
    /// With --long: size of the large value
    #[arg(long, value_name = "MiB", default_value_t = 100, requires = "long", value_parser = clap::value_parser!(u16).range(1..=512))]
    value_mib: u16,
    /// With --long: connect to the primary, not to the proxy
    #[arg(long, requires = "long")]
    direct: bool,
}

impl Args {
    pub fn is_chosen(&self) -> bool {
        self.long.is_some()
    }

    pub fn uses_front_door(&self) -> bool {
        self.is_chosen() && !self.direct
    }
}

/// The keys that a command needs.
#[derive(Clone, Copy, PartialEq)]
enum Data {
    Nothing,
    /// Small keys with names of 42 bytes, and the set `ids` of these names, as in the cache of a large Magento shop.
    Shop,
    List,
    Hash,
    Sorted,
    Value,
}

#[derive(Clone, Copy)]
struct Case {
    name: &'static str,
    data: Data,
    /// The words `N`, `BYTES` and `VALUE` stand for the number of elements, and the size and content of the large value.
    command: &'static [&'static str],
}

const fn case(name: &'static str, data: Data, command: &'static [&'static str]) -> Case {
    Case { name, data, command }
}

const UNLINK: &str = "for _, id in ipairs(redis.call('SUNION', 'ids')) do redis.call('UNLINK', id) end";
const SORT: &str = "local t = {} for i = 1, ARGV[1] do t[i] = i * 7919 % 1000003 end table.sort(t) return #t";
const JSON: &str =
    "local t = {} for i = 1, ARGV[1] do t[i] = 'id' .. i end return #cjson.decode(cjson.encode(t))";
const REPEAT: &str = "return #string.rep('0123456789abcdef', ARGV[1] / 16)";

/// A case that removes its data is the last one with that data.
const CASES: [Case; 16] = [
    case("keys", Data::Shop, &["KEYS", "*"]),
    case("sunion", Data::Shop, &["SUNION", "ids"]),
    case("smembers", Data::Shop, &["SMEMBERS", "ids"]),
    case("sort-alpha", Data::Shop, &["SORT", "ids", "ALPHA"]),
    case("sunionstore", Data::Shop, &["SUNIONSTORE", "copy", "ids"]),
    case("unlink-script", Data::Shop, &["EVAL", UNLINK, "0"]),
    case("sort", Data::List, &["SORT", "list"]),
    case("lrange", Data::List, &["LRANGE", "list", "0", "-1"]),
    case("hgetall", Data::Hash, &["HGETALL", "hash"]),
    case("del", Data::Hash, &["DEL", "hash"]),
    case("zunionstore", Data::Sorted, &["ZUNIONSTORE", "copy", "1", "sorted"]),
    case("set", Data::Nothing, &["SET", "value", "VALUE"]),
    case("get", Data::Value, &["GET", "value"]),
    case("table.sort", Data::Nothing, &["EVAL", SORT, "0", "N"]),
    case("cjson", Data::Nothing, &["EVAL", JSON, "0", "N"]),
    case("string.rep", Data::Nothing, &["EVAL", REPEAT, "0", "BYTES"]),
];

/// For one command: its time, the servers' processor time, and the longest waits of the cache's and SQL's clients.
type Times = [Duration; 4];

pub async fn run(ctx: &Ctx, args: &Args, rounds: u32, sides: &[Side; 3]) -> Res<()> {
    let is_named = |case: &Case| {
        args.long.as_ref().is_some_and(|names| names.is_empty() || names.iter().any(|name| name == case.name))
    };
    let cases: Vec<Case> = CASES.into_iter().filter(is_named).collect();
    let mut runs = vec![[const { Vec::new() }; 3]; cases.len()];
    let (mut sql, term) = (connect_sql(ctx).await?, newest_term(ctx).await);
    for round in 0..rounds {
        for at in if round % 2 == 0 { [0, 1, 2] } else { [2, 1, 0] } {
            let step =
                ctx.say.step("bench", format!("round {}, {}", round + 1, ["quorum", "async", "Redis"][at]));
            let mut loaded = None;
            for (case, runs) in cases.iter().zip(&mut runs) {
                if loaded.replace(case.data) != Some(case.data) {
                    load(&sides[at], case.data, args)?;
                }
                runs[at].push(measure(&sides[at], case, args, &mut sql).await?);
                if newest_term(ctx).await != term {
                    return Err(Fail::new(
                        Code::Invalid,
                        "the cluster held an election",
                        format!("during {}", case.name),
                    ));
                }
            }
            load(&sides[at], Data::Nothing, args)?;
            step.done("");
        }
    }
    show(ctx, &cases, &runs);
    Ok(())
}

fn show(ctx: &Ctx, cases: &[Case], runs: &[[Vec<Times>; 3]]) {
    let head = [
        "command",
        "ms: quorum, async, Redis",
        "quorum",
        "async",
        "CPU ms",
        "others wait, ms",
        "SQL waits, ms",
    ];
    let (mut rows, mut documents) = (vec![head.map(str::to_owned).to_vec()], Vec::new());
    for (case, sides) in cases.iter().zip(runs) {
        let ms = |at: usize, runs: &[Times]| {
            median(&mut runs.iter().map(|run| run[at]).collect::<Vec<_>>()).as_secs_f64() * 1e3
        };
        let [time, cpu, cache, sql] = [0, 1, 2, 3].map(|at| sides.each_ref().map(|runs| ms(at, runs)));
        let all = |ms: [f64; 3]| ms.map(|ms| format!("{ms:.0}")).join(" / ");
        let ratio = |side: usize| format!("{:.2}", time[side] / time[2]);
        rows.push(vec![case.name.to_owned(), all(time), ratio(0), ratio(1), all(cpu), all(cache), all(sql)]);
        documents.push(json!({ "command": case.name, "ms": time, "cpu_ms": cpu, "cache_wait_ms": cache, "sql_wait_ms": sql }));
    }
    let document = json!({ "sides": ["quorum", "async", "redis"], "cases": documents });
    ctx.say.result("bench-cache-long", document, || say::table(&rows));
}

async fn newest_term(ctx: &Ctx) -> Option<u64> {
    let accounts = account::all(&ctx.place, WAIT_MAX).await;
    accounts.iter().filter_map(|account| Some(account.status()?.term)).max()
}

fn closed(why: impl ToString) -> Fail {
    Fail::new(Code::Invalid, "the SQL client got no answer", why.to_string())
}

async fn connect_sql(ctx: &Ctx) -> Res<Connection> {
    let cluster = Cluster::load(&ctx.place)?;
    make_table(&clients(ctx, &cluster)?).await?;
    Connection::open(local(cluster.block().door()), &Login::told(&ctx.place)?).await.map_err(closed)
}

fn large_value(args: &Args) -> String {
    "0123456789abcdef".repeat(usize::from(args.value_mib) << 16)
}

/// Replaces the keys of a system's database.
fn load(side: &Side, data: Data, args: &Args) -> Res<()> {
    let (count, id) = (args.elements, |n: usize| {
        format!("zc:k:{:037x}", (n as u128).wrapping_mul(0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835))
    });
    let number = |n: usize| (n * 7919 % 1_000_003).to_string();
    side.ask(&["FLUSHDB"])?;
    match data {
        Data::Nothing => Ok(()),
        Data::Shop => {
            side.load(&["MSET"], count, |n| vec![id(n), number(n)])?;
            side.load(&["SADD", "ids"], count, |n| vec![id(n)])
        }
        Data::List => side.load(&["RPUSH", "list"], count, |n| vec![number(n)]),
        Data::Hash => side.load(&["HSET", "hash"], count, |n| vec![id(n), number(n)]),
        Data::Sorted => side.load(&["ZADD", "sorted"], count, |n| vec![number(n), id(n)]),
        Data::Value => side.load(&["SET", "value"], 1, |_| vec![large_value(args)]),
    }
}

/// Waits until a system's servers are idle, and returns their processor time.
async fn idle(side: &Side) -> Duration {
    let (began, mut cpu) = (Instant::now(), side.cpu());
    loop {
        sleep(IDLE).await;
        let before = std::mem::replace(&mut cpu, side.cpu());
        if cpu.saturating_sub(before) < IDLE / 5 || began.elapsed() > IDLE_WAIT_MAX {
            return before;
        }
    }
}

async fn measure(side: &Side, case: &Case, args: &Args, sql: &mut Connection) -> Res<Times> {
    let word = |word: &&str| match *word {
        "N" => args.elements.to_string(),
        "BYTES" => (usize::from(args.value_mib) << 20).to_string(),
        "VALUE" => large_value(args),
        word => word.to_owned(),
    };
    let command = plait_library::resp::encode(&case.command.iter().map(word).collect::<Vec<_>>());
    let connect = || side.connect(WAIT_MAX).map_err(|why| side.broken(why));
    let (mut first, mut second, is_over) = (connect()?, connect()?, Arc::new(AtomicBool::new(false)));
    let before = idle(side).await;
    let over = Arc::clone(&is_over);
    let long = spawn_blocking(move || {
        let began = Instant::now();
        let time = first.send(&command).and_then(|()| first.skip()).map(|()| began.elapsed());
        // The other clients go on until the replicas have the changes.
        let replicated = first.ask(&["WAIT", "2", "60000"]);
        over.store(true, Relaxed);
        replicated.and(time)
    });
    let over = Arc::clone(&is_over);
    let other = spawn_blocking(move || -> io::Result<Duration> {
        let mut longest = Duration::ZERO;
        while !over.load(Relaxed) {
            let began = Instant::now();
            second.ask(&["GET", "other"])?;
            longest = longest.max(began.elapsed());
            std::thread::sleep(PAUSE);
        }
        Ok(longest)
    });
    let mut sql_wait = Duration::ZERO;
    while !is_over.load(Relaxed) {
        let began = Instant::now();
        let write = format!("INSERT INTO {TABLE} VALUES (-1, 0) ON DUPLICATE KEY UPDATE v = v + 1");
        sql.execute(&write).await.map_err(|failure| closed(failure.why()))?;
        sql_wait = sql_wait.max(began.elapsed());
        sleep(PAUSE * 4).await;
    }
    let ended = |ended: Result<io::Result<Duration>, _>| {
        ended
            .unwrap_or_else(|why: tokio::task::JoinError| Err(io::Error::other(why)))
            .map_err(|why| side.broken(format!("{}: {why}", case.name)))
    };
    let (time, wait) = (ended(long.await)?, ended(other.await)?);
    Ok([time, idle(side).await.saturating_sub(before), wait, sql_wait])
}
