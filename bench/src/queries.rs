//! `plait-bench queries` sends the queries of a shop to Plait and to a node of MariaDB Galera, in turns.
//!
//! Both get the same rows, and must give the same answers. Each time is the median of the rounds, as one client sees it.

use crate::median;
use crate::peer::{self, Peer};
use mysql_async::prelude::Queryable;
use mysql_async::{Conn, OptsBuilder, Row, Value};
use plait_client::cli::Ctx;
use plait_client::cluster::{self, Cluster, Login};
use plait_client::fail::{Code, Fail, Res};
use plait_client::say;
use plait_client::slot::Slot;
use serde_json::json;
use std::process::ExitCode;
use std::time::{Duration, Instant};

#[derive(Debug, clap::Args)]
pub struct Args {
    /// Number of products. Each has four attributes, one category, and two sold items on average
    #[arg(long, default_value_t = 5_000, value_parser = clap::value_parser!(u64).range(1_000..=500_000))]
    products: u64,
    /// How often each query runs on each system
    #[arg(long, default_value_t = 9, value_parser = clap::value_parser!(u32).range(1..=1_000))]
    rounds: u32,
    /// The first port of the peer's block of 100
    #[arg(long, value_name = "PORT", default_value_t = 24300, value_parser = clap::value_parser!(u16).range(1024..=65400))]
    peer_base: u16,
}

/// A table's name and columns, its rows for each product, and the values of a row by its number and the number of
/// products.
type Table = (&'static str, &'static str, u64, fn(u64, u64) -> String);

const TABLES: [Table; 4] = [
    (
        "bench_product",
        "id INT PRIMARY KEY, sku VARCHAR(40), added INT, UNIQUE (sku), KEY (added)",
        1,
        |n, _| format!("{n}, 'art-{n:06}', {}", n * 60),
    ),
    (
        "bench_attribute",
        "id INT PRIMARY KEY, product INT, name INT, choice INT, UNIQUE (product, name), KEY (name, choice)",
        4,
        |n, all| format!("{n}, {}, {}, {}", n / 4, n % 4, drawn(n, all / 50)),
    ),
    (
        "bench_shelf",
        "category INT, product INT, place INT, PRIMARY KEY (category, product), KEY (product)",
        1,
        |n, all| format!("{}, {n}, {}", drawn(n, all / 100), drawn(!n, 500)),
    ),
    (
        "bench_sold",
        "id INT PRIMARY KEY, cart INT, product INT, price DECIMAL(10,2), KEY (cart), KEY (product)",
        2,
        |n, all| format!("{n}, {}, {}, {}.99", n / 3, drawn(n, all), drawn(!n, 80)),
    ),
];

const QUERIES: [(&str, &str); 14] = [
    (
        "a category's first page",
        "SELECT p.sku FROM bench_product p JOIN bench_shelf s ON s.product = p.id WHERE s.category = 3 \
         ORDER BY s.place, p.id LIMIT 12",
    ),
    (
        "products with an attribute",
        "SELECT p.sku FROM bench_product p JOIN bench_attribute a ON a.product = p.id WHERE a.name = 1 AND a.choice = 9 \
         ORDER BY p.id",
    ),
    (
        "attributes of ten products",
        "SELECT product, name, choice FROM bench_attribute WHERE name IN (0, 2) \
         AND product IN (2, 30, 71, 104, 230, 333, 480, 611, 790, 902) ORDER BY product, name",
    ),
    (
        "counts for a filter",
        "SELECT a.choice, COUNT(DISTINCT a.product) FROM bench_attribute a JOIN bench_shelf s USING (product) \
         WHERE s.category = 3 AND a.name = 1 GROUP BY a.choice ORDER BY a.choice",
    ),
    ("the newest products", "SELECT sku FROM bench_product ORDER BY added DESC LIMIT 24"),
    ("a late page", "SELECT id, sku FROM bench_product ORDER BY id LIMIT 900, 24"),
    ("the start of a name", "SELECT sku FROM bench_product WHERE sku LIKE 'art-0007%' ORDER BY sku"),
    ("the greatest id", "SELECT MAX(id) FROM bench_sold"),
    ("the number of rows", "SELECT COUNT(*) FROM bench_sold"),
    ("OR on two keys", "SELECT id FROM bench_sold WHERE product = 40 OR cart = 40 ORDER BY id"),
    (
        "IN with a subquery",
        "SELECT sku FROM bench_product WHERE id IN (SELECT product FROM bench_sold WHERE cart = 40) ORDER BY sku",
    ),
    (
        "products never sold",
        "SELECT COUNT(*) FROM bench_product p WHERE NOT EXISTS (SELECT * FROM bench_sold s WHERE s.product = p.id)",
    ),
    (
        "the best sellers",
        "SELECT product, SUM(price) total FROM bench_sold GROUP BY product ORDER BY total DESC, product LIMIT 5",
    ),
    (
        "a join with a grouped table",
        "SELECT COUNT(*), MAX(g.times) FROM bench_product p \
         JOIN (SELECT product, COUNT(*) times FROM bench_sold GROUP BY product) g ON g.product = p.id",
    ),
];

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

async fn fill(conn: &mut Conn, products: u64) -> Result<(), mysql_async::Error> {
    const BATCH: u64 = 2_000;
    for (table, columns, each, row) in TABLES {
        conn.query_drop(format!("CREATE OR REPLACE TABLE {table} ({columns}) COLLATE utf8mb4_general_ci"))
            .await?;
        for first in (0..products * each).step_by(BATCH as usize) {
            let rows: Vec<_> =
                (first..(first + BATCH).min(products * each)).map(|n| row(n, products)).collect();
            conn.query_drop(format!("INSERT INTO {table} VALUES ({})", rows.join("), ("))).await?;
        }
        conn.query_drop(format!("ANALYZE TABLE {table}")).await?;
    }
    Ok(())
}

/// The median time of each query on Plait and on the peer.
async fn measure(ctx: &Ctx, args: &Args, mut sides: [Conn; 2]) -> Res<Vec<[Duration; 2]>> {
    let step = ctx.say.step("fill", "the same tables on both systems");
    for conn in &mut sides {
        fill(conn, args.products).await.map_err(failed)?;
    }
    step.done("");
    let mut medians = Vec::new();
    for (name, query) in QUERIES {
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
        medians.push(times.map(|mut times| median(&mut times)));
    }
    let names = TABLES.map(|(table, ..)| table).join(", ");
    sides[0].query_drop(format!("DROP TABLE {names}")).await.map_err(failed)?;
    Ok(medians)
}

pub async fn run(ctx: &Ctx, args: &Args) -> Res<ExitCode> {
    let cluster = Cluster::load(&ctx.place)?;
    let env = |name: &str| std::env::var(name).ok().filter(|value| !value.is_empty());
    let login = Login::of(&cluster::settings(&cluster, &cluster::keys()?, &[], &env)?);
    let plait =
        connect(cluster.block().sql(Slot::ALL[0]), [&login.user, &login.password, &login.database]).await?;
    let step = ctx.say.step("peer", "three nodes of MariaDB Galera");
    let peer = Peer::up(ctx, args.peer_base).await?.map_err(|why| {
        Fail::unfit("`plait-bench queries` needs MariaDB Galera", why).next(crate::peer::advice())
    })?;
    step.done("synced");
    let both = async {
        let theirs = connect(peer.ports[0], [peer::USER, peer::PASSWORD, peer::DATABASE]).await?;
        measure(ctx, args, [plait, theirs]).await
    };
    let medians = tokio::select! {
        medians = both => medians,
        _ = tokio::signal::ctrl_c() => Err(Fail::new(Code::Interrupted, "the bench was interrupted", "by Ctrl-C")),
    };
    peer.wipe().await?;
    let millis: Vec<[f64; 2]> =
        medians?.iter().map(|both| both.map(|time| time.as_secs_f64() * 1e3)).collect();
    let mean =
        (millis.iter().map(|[ours, theirs]| (ours / theirs).ln()).sum::<f64>() / millis.len() as f64).exp();
    let each = || QUERIES.iter().map(|(name, _)| *name).zip(&millis);
    let cases: Vec<_> = each()
        .map(|(name, [ours, theirs])| json!({"query": name, "plait_ms": ours, "galera_ms": theirs}))
        .collect();
    ctx.say.result("bench-queries", json!({"products": args.products, "cases": cases, "ratio": mean}), || {
        let line = |(name, [ours, theirs]): (&str, &[f64; 2])| {
            vec![name.to_owned(), format!("{ours:.2}"), format!("{theirs:.2}"), format!("{:.2}", ours / theirs)]
        };
        let head = ["query", "plait ms", "galera ms", "ratio"].map(String::from).to_vec();
        let table = say::table(&[head].into_iter().chain(each().map(line)).collect::<Vec<_>>());
        format!("{table}\nThe answers are equal. Plait takes {mean:.2} times Galera's time in the geometric mean.\n")
    });
    Ok(ExitCode::SUCCESS)
}
