//! `plait load` runs self-checking workloads while you inject faults into the cluster, and shows their verdicts.

use super::trial::{self, Own};
use crate::cli::Ctx;
use plait_control::fail::Res;
use plait_trial::preset::load::{self, Work};
use plait_words::command::LoadVerb;
use std::process::ExitCode;

pub async fn run(ctx: &Ctx, verb: &LoadVerb) -> Res<ExitCode> {
    let (work, args) = match verb {
        LoadVerb::Bank { load, accounts } => (Work::Bank { accounts: *accounts }, load),
        LoadVerb::Counter { load, counters } => (Work::Counter { counters: *counters }, load),
        LoadVerb::Buyers(args) => return super::buyers::run(ctx, args).await,
        LoadVerb::Shop(args) => return super::shop::run(ctx, args).await,
    };
    let (ended, held) = load::load(&ctx.control(), work, args.span, args.clients, args.rate).await?;
    let nodes: Vec<String> = held.seen.iter().map(|(slot, _)| slot.to_string()).collect();
    let mut figures =
        vec![("compared on", if nodes.is_empty() { "no node".into() } else { nodes.join(", ") })];
    figures.extend(held.skipped.iter().map(|(slot, why)| ("", format!("not {slot}: {why}"))));
    Ok(trial::show(&ctx.say, "load", &ended, Own { figures, ..Own::default() }))
}
