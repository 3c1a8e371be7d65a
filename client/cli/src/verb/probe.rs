//! `plait probe` runs a small experiment on one promise, and shows its figures.

use super::trial::{self, Own};
use crate::cli::Ctx;
use crate::say::count;
use clap::Subcommand;
use plait_control::fail::Res;
use plait_control::faults;
use plait_control::slot::Slot;
use plait_trial::preset::probe;
use std::process::ExitCode;
use std::time::Duration;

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

pub async fn run(ctx: &Ctx, verb: &ProbeVerb) -> Res<ExitCode> {
    let control = ctx.control();
    let (ended, own) = match *verb {
        ProbeVerb::Reads { write, read, rounds } => {
            let ended = probe::reads(&control, write, read, rounds).await?;
            let half = |name: &str| format!("half took up to {} ms", ended.document[name]);
            let figures = vec![("writes", half("write_ms")), ("reads", half("read_ms"))];
            (ended, Own { figures, ..Own::default() })
        }
        ProbeVerb::Cashiers { first, second, tries } => {
            (probe::cashiers(&control, [first, second], tries).await?, Own::default())
        }
        ProbeVerb::Cache { span } => {
            let (ended, both) = probe::cache(&control, span).await?;
            let rows = both
                .iter()
                .map(|it| [it.database, it.confirmed, it.unknown, it.shown, it.lost].map(count).to_vec());
            (ended, Own::table(&["database", "acknowledged", "unknown", "the counter shows", "lost"], rows))
        }
    };
    Ok(trial::show(&ctx.say, "probe", &ended, own))
}
