//! `plait-bench queries` sends sets of queries to Plait and to a node of MariaDB Galera, in turns.
//!
//! Both get the same rows, and must give the same answers. Each time is the median of the rounds, as one client sees it.

mod sets;
mod shop;

use crate::median;
use crate::peer::{self, Peer};
use mysql_async::prelude::Queryable;
use mysql_async::{Conn, OptsBuilder, Row, Value};
use plait_cli::cli::Ctx;
use plait_cli::say;
use plait_control::cluster::{Cluster, Login};
use plait_control::fail::{Code, Fail, Res};
use plait_control::slot::Slot;
use serde_json::json;
use sets::{Script, Set};
use std::process::ExitCode;
use std::time::Instant;

#[derive(Debug, clap::Args)]
pub struct Args {
    /// The sets of queries
    #[arg(
        long,
        value_name = "SET,…",
        value_delimiter = ',',
        default_value = "shop,shapes,tpch,wordpress,django"
    )]
    sets: Vec<Set>,
    /// Number of the shop's products. Each has four attributes, one category, and two sold items on average
    #[arg(long, default_value_t = 5_000, value_parser = clap::value_parser!(u64).range(1_000..=500_000))]
    products: u64,
    /// How often each query runs on each system
    #[arg(long, default_value_t = 9, value_parser = clap::value_parser!(u32).range(1..=1_000))]
    rounds: u32,
    /// The first port of the peer's block of 100
    #[arg(long, value_name = "PORT", default_value_t = 24300, value_parser = clap::value_parser!(u16).range(1024..=65400))]
    peer_base: u16,
}

/// A number below `bound` that looks random, and depends only on `n`.
fn drawn(n: u64, bound: u64) -> u64 {
    let mixed = n.wrapping_mul(0x9e37_79b9_7f4a_7c15);
    ((mixed ^ mixed >> 29).wrapping_mul(0xbf58_476d_1ce4_e5b9) >> 32) % bound
}

fn failed(error: mysql_async::Error) -> Fail {
    Fail::state("a statement of the benchmark failed", error.to_string()).next("plait status")
}

async fn connect(port: u16, [user, password, database]: [&str; 3]) -> Res<Conn> {
    let options = OptsBuilder::default().ip_or_hostname("127.0.0.1").tcp_port(port).prefer_socket(false);
    Conn::new(options.user(Some(user)).pass(Some(password)).db_name(Some(database))).await.map_err(failed)
}

/// The median times of a set's queries on Plait and on the peer, in milliseconds.
struct Times {
    set: Set,
    queries: Vec<(&'static str, [f64; 2])>,
}

impl Times {
    fn ratios(&self) -> impl Iterator<Item = f64> {
        self.queries.iter().map(|(_, [ours, theirs])| ours / theirs)
    }

    fn mean(&self) -> f64 {
        (self.ratios().map(f64::ln).sum::<f64>() / self.queries.len() as f64).exp()
    }

    fn worst(&self) -> f64 {
        self.ratios().fold(0.0, f64::max)
    }

    fn json(&self) -> serde_json::Value {
        let case = |(name, [ours, theirs]): &(&str, [f64; 2])| json!({"query": name, "plait_ms": ours, "galera_ms": theirs});
        let cases: Vec<_> = self.queries.iter().map(case).collect();
        json!({"set": self.set.name(), "cases": cases, "ratio": self.mean(), "worst": self.worst()})
    }

    fn text(&self) -> String {
        let line = |(name, [ours, theirs]): &(&str, [f64; 2])| {
            vec![
                (*name).to_owned(),
                format!("{ours:.2}"),
                format!("{theirs:.2}"),
                format!("{:.2}", ours / theirs),
            ]
        };
        let head = [self.set.name(), "plait ms", "galera ms", "ratio"].map(String::from).to_vec();
        let table = say::table(&[head].into_iter().chain(self.queries.iter().map(line)).collect::<Vec<_>>());
        let (mean, worst) = (self.mean(), self.worst());
        format!(
            "{table}\nThe answers are equal. Plait takes {mean:.2} times Galera's time in the geometric mean, and {worst:.2} at worst.\n"
        )
    }
}

/// Fills the tables of a set on both systems, and runs its queries.
async fn measure(ctx: &Ctx, args: &Args, set: Set, script: &Script, sides: &mut [Conn; 2]) -> Res<Times> {
    let step = ctx.say.step(set.name(), "the same tables and queries on both systems");
    for conn in &mut *sides {
        for statement in &script.fill {
            conn.query_drop(statement).await.map_err(failed)?;
        }
        conn.query_drop(format!("ANALYZE TABLE {}", script.tables().join(", "))).await.map_err(failed)?;
    }
    // Both systems still write the new rows to their disks, which would delay the first queries.
    crate::sql::settle().await;

    let mut queries = Vec::new();
    for (name, query) in &script.queries {
        let (mut times, mut answers) = ([Vec::new(), Vec::new()], [Vec::<Vec<Value>>::new(), Vec::new()]);
        for side in (0..args.rounds).flat_map(|_| 0..2) {
            let began = Instant::now();
            let rows: Vec<Row> = sides[side].query(query).await.map_err(failed)?;
            times[side].push(began.elapsed());
            answers[side] = rows.into_iter().map(Row::unwrap).collect();
        }
        if answers[0] != answers[1] || answers[0].is_empty() {
            return Err(Fail::new(Code::Invalid, format!("the systems disagree on {name}"), query));
        }
        queries.push((*name, times.map(|mut times| median(&mut times).as_secs_f64() * 1e3)));
    }
    step.done("");
    Ok(Times { set, queries })
}

async fn measure_all(ctx: &Ctx, args: &Args, mut sides: [Conn; 2]) -> Res<Vec<Times>> {
    // WordPress sets such a mode too: its queries read columns that are not in GROUP BY.
    for conn in &mut sides {
        conn.query_drop("SET sql_mode = 'STRICT_TRANS_TABLES'").await.map_err(failed)?;
    }
    let mut all = Vec::new();
    for set in &args.sets {
        let script = set.script(args.products);
        let times = measure(ctx, args, *set, &script, &mut sides).await;
        let dropped =
            sides[0].query_drop(format!("DROP TABLE IF EXISTS {}", script.tables().join(", "))).await;
        all.push(times?);
        dropped.map_err(failed)?;
    }
    Ok(all)
}

pub async fn run(ctx: &Ctx, args: &Args) -> Res<ExitCode> {
    let cluster = Cluster::load(&ctx.place)?;
    let login = Login::told(&ctx.place)?;
    let plait =
        connect(cluster.block().sql(Slot::ALL[0]), [&login.user, &login.password, &login.database]).await?;
    let step = ctx.say.step("peer", "three nodes of MariaDB Galera");
    let peer = Peer::up(ctx, args.peer_base).await?.map_err(|why| {
        Fail::unfit("`plait-bench queries` needs MariaDB Galera", why).next(crate::peer::advice())
    })?;
    step.done("synced");
    let both = async {
        let theirs = connect(peer.ports[0], [peer::USER, peer::PASSWORD, peer::DATABASE]).await?;
        measure_all(ctx, args, [plait, theirs]).await
    };
    let medians = tokio::select! {
        medians = both => medians,
        _ = tokio::signal::ctrl_c() => Err(Fail::new(Code::Interrupted, "the bench was interrupted", "by Ctrl-C")),
    };
    peer.wipe().await?;
    let all = medians?;
    let sets: Vec<_> = all.iter().map(Times::json).collect();
    // The two fields repeat the first set.
    let (cases, ratio) = (&sets[0]["cases"], &sets[0]["ratio"]);
    let result = json!({"products": args.products, "cases": cases, "ratio": ratio, "sets": sets});
    ctx.say.result("bench-queries", result, || all.iter().map(Times::text).collect::<Vec<_>>().join("\n"));
    Ok(ExitCode::SUCCESS)
}
