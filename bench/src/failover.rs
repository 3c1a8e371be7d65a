//! `plait-bench failover` measures how long writes on the other nodes stop when a node dies or freezes.
//!
//! The stall is the longest pause between acknowledged writes during the fault or the following 5 s, minus
//! the longest pause in the 5 s before the fault. It is measured for the clients of each surviving node, and
//! the larger value counts.

use super::{TABLE, clients, make_table, median};
use crate::calibrate::{self, Calibrator};
use plait_cli::cli::Ctx;
use plait_cli::say;
use plait_control::cluster::Cluster;
use plait_control::fail::{Code, Fail, Res};
use plait_control::ops::fault::{self, Fault, Target};
use plait_control::ops::mend::Mend;
use plait_control::ops::ready;
use plait_control::ops::status;
use plait_control::slot::Slot;
use plait_control::supervise::talk;
use plait_library::Script;
use plait_library::{Client, Policy};
use plait_load::{End, Outcome};
use plait_trial::{Ledger, Tally};
use serde_json::{Value, json};
use std::process::ExitCode;
use std::time::{Duration, Instant};
use tokio::task::JoinSet;

const WINDOW: Duration = Duration::from_secs(5);
/// Number of clients on each node. Each writes a row of its own.
const CLIENTS: usize = 4;
/// Pause of a client after each write. The load is steady, not as high as possible.
const PACE: Duration = Duration::from_millis(2);
const ANSWER_MAX: Duration = Duration::from_secs(10);
const BACK_MAX: Duration = Duration::from_secs(60);
/// Maximum number of retries for a round that ran on a busy machine. After the last retry, the round is
/// reported as disturbed.
const REPEATS_MAX: u32 = 3;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Case {
    KillFollower,
    KillLeader,
    PauseLeader,
}

impl Case {
    const ALL: [Case; 3] = [Case::KillFollower, Case::KillLeader, Case::PauseLeader];

    fn name(self) -> &'static str {
        match self {
            Case::KillFollower => "kill a follower",
            Case::KillLeader => "kill the leader",
            Case::PauseLeader => "pause the leader",
        }
    }
}

#[derive(Debug, Default)]
struct Seen {
    stalls: Vec<Duration>,
    disturbed: u32,
    not_yes: usize,
}

pub async fn run(ctx: &Ctx, rounds: u32) -> Res<ExitCode> {
    let cluster = Cluster::load(&ctx.place)?;
    talk::view(&ctx.place).await?;
    let clients = clients(ctx, &cluster)?;
    make_table(&clients).await?;
    let mut rows = vec![
        ["fault", "stall, median", "worst", "rounds", "disturbed", "not yes"].map(str::to_owned).to_vec(),
    ];
    let mut list = Vec::new();
    for case in Case::ALL {
        let mut seen = Seen::default();
        for round in 0..rounds {
            let mut repeats = 0;
            loop {
                let step = ctx.say.step("failover", format!("{}, round {}", case.name(), round + 1));
                let (stall, disturbed, not_yes) = one(ctx, &cluster, &clients, case, round).await?;
                step.done(&format!(
                    "stall {}{}",
                    say::span(stall),
                    if disturbed { ", disturbed" } else { "" }
                ));
                repeats += 1;
                if disturbed && repeats < REPEATS_MAX {
                    continue;
                }
                seen.stalls.push(stall);
                seen.disturbed += u32::from(disturbed);
                seen.not_yes += not_yes;
                break;
            }
        }
        let mid = median(&mut seen.stalls);
        let worst = seen.stalls.last().copied().unwrap_or_default();
        rows.push(vec![
            case.name().into(),
            say::span(mid),
            say::span(worst),
            rounds.to_string(),
            seen.disturbed.to_string(),
            seen.not_yes.to_string(),
        ]);
        list.push(json!({
            "fault": case.name(), "stall_median_s": mid.as_secs_f64(), "stall_worst_s": worst.as_secs_f64(),
            "stalls_s": seen.stalls.iter().map(Duration::as_secs_f64).collect::<Vec<_>>(),
            "rounds": rounds, "disturbed": seen.disturbed, "not_yes": seen.not_yes,
        }));
    }
    ctx.say.result("bench-failover", json!({ "cases": list }), || say::table(&rows));
    Ok(ExitCode::SUCCESS)
}

async fn one(
    ctx: &Ctx,
    cluster: &Cluster,
    clients: &[Client; 3],
    case: Case,
    round: u32,
) -> Res<(Duration, bool, usize)> {
    let leader = status::leader(&ctx.place).await.ok_or_else(|| {
        Fail::state("no node leads", "no node says that it is the leader")
            .next(ctx.command("wait --for ready"))
    })?;
    let victim = match case {
        Case::KillFollower => leader.others().nth(round as usize % 2).expect("two others"),
        Case::KillLeader | Case::PauseLeader => leader,
    };
    let fault = if case == Case::PauseLeader { Fault::Pause } else { Fault::Kill }(Target::Node(victim));
    let (control, survivors) =
        (ctx.control().silent(), Vec::from_iter(victim.others().map(|slot| slot.to_string())));

    // The ledger only measures the gaps, and keeps no history.
    let (ledger, mut writers) = (Ledger::new(Box::new(std::io::sink()), 2 * CLIENTS, 0), JoinSet::new());
    for (number, slot) in victim.others().flat_map(|slot| [slot; CLIENTS]).enumerate() {
        writers.spawn(write(clients[slot.at()].with(Policy::once(ANSWER_MAX)), ledger.clone(), slot, number));
    }
    let calibrator = Calibrator::start();
    tokio::time::sleep(WINDOW).await;

    let before: Vec<Tally> = survivors.iter().map(|node| ledger.tally(node)).collect();
    let mend = Mend::before(&control, fault.clone()).await?;
    ledger.fault_begins(1, fault.word(), &fault.on());
    fault::make(&control, &fault).await?;
    tokio::time::sleep(WINDOW).await;
    writers.shutdown().await;
    ledger.close();
    let disturbed = calibrate::verdict(calibrator.p99()) == "disturbed";

    mend.now(&control).await?;
    for slot in Slot::ALL {
        ready::node(&ctx.control(), cluster.block(), slot, Instant::now() + BACK_MAX, |_| {}).await?;
    }
    if before.iter().any(|tally| tally.yes == 0) {
        let fail = Fail::new(
            Code::Unknown,
            "the stall is not known",
            "a survivor answered nothing before the fault",
        );
        return Err(fail.next(ctx.command("status")));
    }

    let gaps = ledger.marks().remove(0).gaps;
    let stalls = survivors.iter().zip(&before).map(|(node, before)| gaps[node].saturating_sub(before.pause));
    let not_yes = survivors.iter().map(|node| ledger.tally(node).unknown as usize).sum();
    Ok((stalls.max().unwrap_or_default(), disturbed, not_yes))
}

/// Writes one row again and again, until its task is ended.
async fn write(client: Client, ledger: Ledger, slot: Slot, number: usize) {
    let node = slot.to_string();
    for value in 0..i64::MAX {
        let began = ledger.begin(number, &node, "write", &Value::Null);
        let written = client.transact(&Script::new().put(TABLE, [1_000_000 + number as i64, value])).await;
        let outcome = if written.is_ok() { Outcome::Yes } else { Outcome::Unknown };
        ledger.end(
            number,
            &node,
            began,
            &[&node],
            &End { outcome, value: Value::Null, error: None, cause: None, reusable: true },
        );
        tokio::time::sleep(PACE).await;
    }
}
