//! `plait-bench floor` compares one client's commits with the least that a commit can cost on this machine.
//!
//! The client is sysbench, which inserts rows through a follower. The floor is in `chain`. The two run in turns, and
//! the times are medians of the rounds.

mod chain;

use crate::cost::counts;
use crate::median;
use crate::sql::settle;
use crate::sysbench::Sysbench;
use chain::Chain;
use plait_cli::cli::Ctx;
use plait_cli::say;
use plait_control::cluster::{Cluster, Login};
use plait_control::fail::{Fail, Res};
use plait_control::ops::status;
use plait_control::ports::Block;
use plait_control::supervise::talk;
use serde_json::json;
use std::process::ExitCode;
use std::time::Duration;

const WORKLOAD: &str = "oltp_insert";

#[derive(Debug, clap::Args)]
pub struct Args {
    /// How long a run takes, in whole seconds
    #[arg(long = "for", value_name = "SPAN", value_parser = plait_control::faults::span, default_value = "5s")]
    span: Duration,
    /// Number of rounds; the median is shown
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..=20))]
    rounds: u32,
}

/// The results of all rounds.
#[derive(Default)]
struct Rounds {
    /// The mean time of a commit in each round.
    plait: Vec<Duration>,
    floor: Vec<Duration>,
    /// Sums over the cluster's runs.
    commits: f64,
    frames: f64,
    syncs: f64,
    /// Number of runs that began on a busy machine.
    disturbed: u32,
}

impl Rounds {
    async fn run_plait(&mut self, sysbench: &Sysbench, block: Block, port: u16, span: Duration) -> Res<()> {
        self.disturbed += u32::from(!settle().await);
        let before = counts(block).await?;
        let figures = sysbench.run(WORKLOAD, &[port], 1, span).await?;
        let after = counts(block).await?;

        let time = Duration::try_from_secs_f64(1.0 / figures.tps);
        let time = time
            .map_err(|_| Fail::state("nothing was measured", "no insert committed").next("plait status"))?;
        self.plait.push(time);
        self.commits += figures.transactions;
        self.frames += after.frames - before.frames;
        self.syncs += after.syncs - before.syncs;
        Ok(())
    }

    async fn run_floor(&mut self, mut chain: Chain, span: Duration) -> Res<Chain> {
        self.disturbed += u32::from(!settle().await);
        let ran = tokio::task::spawn_blocking(move || (chain.run(span), chain)).await;
        let (commits, chain) = ran.map_err(|error| Fail::bug("the floor's run ended", error))?;

        let commits = commits.map_err(unmeasured)?;
        self.floor.push(commits.took / commits.count);
        Ok(chain)
    }
}

fn unmeasured(error: std::io::Error) -> Fail {
    Fail::unfit("the floor can't be measured in the cluster's directory", error.to_string())
}

pub async fn run(ctx: &Ctx, args: &Args) -> Res<ExitCode> {
    let block = Cluster::load(&ctx.place)?.block();
    let view = talk::view(&ctx.place).await?;
    if view.nodes.iter().filter(|node| node.pid.is_some()).count() < 3 {
        return Err(
            Fail::state("the measurement needs three nodes", "one does not run").next(ctx.command("up"))
        );
    }
    let leader = status::leader(&ctx.place).await.ok_or_else(|| {
        Fail::state("no node leads", "no node says that it is the leader").next(ctx.command("status"))
    })?;
    let follower = leader.others().next().expect("there are two others");
    let port = block.sql(follower);

    let login = Login::told(&ctx.place)?;
    let sysbench = Sysbench::new(&ctx.place, true).await?.of(&login.user, &login.password, &login.database);
    sysbench.prepare(WORKLOAD, port).await?;
    let mut chain = Chain::create(&ctx.place.dir()).map_err(unmeasured)?;

    // sysbench counts whole seconds.
    let span = Duration::from_secs(args.span.as_secs().max(1));
    let mut rounds = Rounds::default();
    for round in 1..=args.rounds {
        let step = ctx.say.step("floor", format!("one client on {follower}, then the floor, round {round}"));
        rounds.run_plait(&sysbench, block, port, span).await?;
        chain = rounds.run_floor(chain, span).await?;
        step.done("");
    }

    show(ctx, span, rounds);
    Ok(ExitCode::SUCCESS)
}

fn show(ctx: &Ctx, span: Duration, mut rounds: Rounds) {
    let plait = median(&mut rounds.plait).as_secs_f64();
    let floor = median(&mut rounds.floor).as_secs_f64();
    let ratio = plait / floor;
    let frames = rounds.frames / rounds.commits;
    let syncs = rounds.syncs / rounds.commits;

    let document = json!({
        "span_s": span.as_secs_f64(), "rounds": rounds.plait.len(), "plait_s": plait, "floor_s": floor, "ratio": ratio,
        "frames_per_txn": frames, "syncs_per_txn": syncs, "disturbed": rounds.disturbed,
    });
    ctx.say.result("bench-floor", document, || {
        let row = |name: &str, seconds: f64, frames: f64, syncs: f64| {
            vec![name.into(), format!("{:.3}", seconds * 1e3), format!("{frames:.1}"), format!("{syncs:.1}")]
        };
        let mut text = say::table(&[
            ["one commit", "ms", "frames", "syncs"].map(String::from).to_vec(),
            row("plait", plait, frames, syncs),
            row("floor", floor, chain::MESSAGES.into(), chain::SYNCS.into()),
        ]);
        text.push_str(&format!("\nA commit takes {ratio:.2} times as long as the floor.\n"));
        if rounds.disturbed > 0 {
            text.push_str("The machine was busy with something else, so this figure is not reliable.\n");
        }
        text
    });
}
