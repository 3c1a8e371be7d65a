//! `plait-bench` runs benchmarks. It reports if other load on the machine has made a result unreliable.
//!
//! It measures a cluster that `plait up` has started. `plait bench` starts this program.

mod args;
mod cache;
mod calibrate;
mod cost;
mod failover;
mod files;
mod floor;
mod peer;
mod queries;
mod sql;
mod sysbench;
mod txn;

use args::{BenchVerb, Over, PeerKind, SqlBenchArgs};
use clap::{Parser, Subcommand};
use plait_cli::cli::{self, Ctx, Global};
use plait_control::cluster::{Cluster, Login};
use plait_control::fail::{Fail, Res};
use plait_library::Client;
use std::process::ExitCode;
use std::time::{Duration, Instant};

/// Name of the SQL table used by the gRPC benchmarks.
const TABLE: &str = "plait_bench";
/// Time-out for creating `TABLE`.
const SETUP_MAX: Duration = Duration::from_secs(30);

/// Measures a cluster that `plait up` started.
#[derive(Debug, Parser)]
#[command(name = "plait-bench", version, disable_help_subcommand = true, max_term_width = 100)]
struct Cli {
    #[command(flatten)]
    global: Global,
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Debug, Subcommand)]
enum Verb {
    #[command(flatten)]
    OfSql(BenchVerb),
    /// One client's commits, in turns with the least that a commit can cost on this machine
    Floor(floor::Args),
    /// Queries of many shapes, on this cluster and on MariaDB Galera in turns
    Queries(queries::Args),
    /// redis-benchmark on this cluster and on Redis with two replicas, in the same run
    Cache(cache::Args),
    /// Small and large files on a mount, in turns with another file system; or the memory that files cost
    Files(files::Args),
}

/// Runs the program, and returns its exit code.
pub fn main() -> ExitCode {
    let cli = match cli::parse::<Cli>() {
        Ok(cli) => cli,
        Err(code) => return code,
    };
    let say = cli.global.say();
    let run = |ctx: Ctx| cli::block_on(async move { run(&ctx, &cli.verb).await });
    plait_cli::say::exit_code(cli::finish(say, cli.global.ctx().and_then(run)))
}

async fn run(ctx: &Ctx, verb: &Verb) -> Res<ExitCode> {
    match verb {
        Verb::OfSql(BenchVerb::Failover { rounds }) => failover::run(ctx, *rounds).await,
        Verb::OfSql(BenchVerb::Txn { span, clients }) => txn::run(ctx, *span, *clients).await,
        Verb::Floor(args) => floor::run(ctx, args).await,
        Verb::Queries(args) => queries::run(ctx, args).await,
        Verb::Files(args) => files::run(ctx, args).await,
        Verb::Cache(args) => cache::run(ctx, args).await,
        Verb::OfSql(BenchVerb::Sql(args)) => sql::run(ctx, args).await,
    }
}

/// One client for each node.
fn clients(ctx: &Ctx, cluster: &Cluster) -> Res<[Client; 3]> {
    Ok(Login::told(&ctx.place)?.clients(cluster.block()))
}

async fn make_table(clients: &[Client; 3]) -> Res<()> {
    let deadline = Instant::now() + SETUP_MAX;
    let text = format!("CREATE TABLE IF NOT EXISTS {TABLE} (k BIGINT PRIMARY KEY, v BIGINT NOT NULL)");
    loop {
        let made = match clients[0].session().await {
            Ok(mut session) => session.sql(&text).await,
            Err(error) => Err(error),
        };
        match made {
            Ok(_) => return Ok(()),
            Err(error) if error.retry() && Instant::now() < deadline => {
                tokio::time::sleep(Duration::from_millis(20)).await
            }
            Err(error) => {
                return Err(Fail::state("the table can't be created", error.to_string()).next("plait status"));
            }
        }
    }
}

fn median(values: &mut [Duration]) -> Duration {
    values.sort();
    values.get(values.len() / 2).copied().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_documented_lines_parse() {
        use clap::CommandFactory;
        Cli::command().debug_assert();
        for line in [
            "plait-bench failover --rounds 3",
            "plait-bench txn --for 5s --clients 32 --name demo",
            "plait-bench floor --for 15s --rounds 3",
            "plait-bench queries --sets shop --products 50000",
            "plait-bench sql --quick --workloads oltp_insert,hot_row --threads 8,32 --auto_inc=off",
        ] {
            if let Err(e) = Cli::try_parse_from(line.split(' ')) {
                panic!("{line}: {e}");
            }
        }
    }
}
