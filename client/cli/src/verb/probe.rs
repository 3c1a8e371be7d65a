//! `plait probe` runs a small experiment on one promise, and shows its figures.

use crate::cli::Ctx;
use crate::say::{self, count};
use clap::Subcommand;
use plait_control::account;
use plait_control::fail::Res;
use plait_control::faults;
use plait_control::ops::{findings, probe};
use plait_control::slot::Slot;
use serde_json::json;
use std::time::Duration;

const ASK_MAX: Duration = Duration::from_secs(2);

#[derive(Debug, Subcommand)]
pub enum ProbeVerb {
    /// Write on one node and read at once on another; count the reads that are too old
    Reads {
        #[arg(long, value_name = "NODE", default_value = "n1")]
        write: Slot,
        #[arg(long, value_name = "NODE", default_value = "n3")]
        read: Slot,
        #[arg(long, default_value_t = 30, value_parser = clap::value_parser!(u32).range(1..=100_000))]
        rounds: u32,
    },
    /// Let two clients read a counter, add one and write it back; count the updates that are lost
    Cashiers {
        #[arg(default_value = "n1")]
        first: Slot,
        #[arg(default_value = "n2")]
        second: Slot,
        /// Tries of each client
        #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..=100_000))]
        tries: u32,
    },
    /// Count in a quorum and in an async database of the cache while you break it; Ctrl-C ends it early
    Cache {
        #[arg(long = "for", value_name = "SPAN", value_parser = faults::span, default_value = "60s")]
        span: Duration,
    },
}

pub async fn run(ctx: &Ctx, verb: &ProbeVerb) -> Res<()> {
    let control = ctx.control();
    let (mut document, text) = match *verb {
        ProbeVerb::Reads { write, read, rounds } => {
            let it = probe::reads(&control, write, read, rounds).await?;
            let text = format!(
                "{} of {rounds} reads on {read} did not show the write that {write} had just confirmed.\n\
                 Half of the writes took up to {} ms, and half of the reads up to {} ms.",
                it.stale, it.write_ms, it.read_ms
            );
            (json!(it), text)
        }
        ProbeVerb::Cashiers { first, second, tries } => {
            let it = probe::cashiers(&control, [first, second], tries).await?;
            let text = format!(
                "Of {} tries, {} were confirmed and {} refused. The counter shows {}, so {} updates were lost.",
                it.tries, it.confirmed, it.refused, it.shown, it.lost
            );
            (json!(it), text)
        }
        ProbeVerb::Cache { span } => {
            let databases = probe::cache(&control, span).await?;
            let mut rows = vec![
                ["database", "confirmed", "without answer", "the counter shows", "lost"]
                    .map(str::to_owned)
                    .to_vec(),
            ];
            rows.extend(databases.iter().map(|it| {
                [it.database.into(), it.confirmed, it.unknown, it.shown, it.lost].map(count).to_vec()
            }));
            (json!({ "databases": databases }), say::table(&rows))
        }
    };
    document["mode"] = findings::mode(&account::all(&ctx.place, ASK_MAX).await).into();
    ctx.say.result("probe", document, || text);
    Ok(())
}
