//! The profile `recoveries`: an operator wipes disks, and nodes are filled again while clients write.
//!
//! A third of the seeds has one slow transfer that lasts most of the run. The others have a random sequence of wipes,
//! forced wipes and kills, with pauses that are often too short for the last node to rejoin.

use super::{Fault, FaultKind, Plan};
use plait_base::Draws;

/// The first and the last moment of a fault, in ms.
const FAULTS_MS: (u64, u64) = (3000, 27_000);
/// How long a wipe waits for its moment, in ms.
const WAITS_MS: u64 = 3000;

pub(super) fn recovering(mut plan: Plan) -> Plan {
    let mut d = Draws::new(plan.seed, "plan.recoveries", 0);
    (plan.step_us, plan.limits.step_work_max) = (15, plan.limits.step_work_max.max(16));
    let faults = if plan.seed.is_multiple_of(3) {
        // The log is cut early and often, so the wiped node needs a snapshot, and the log outgrows its usual bound.
        (plan.limits.checkpoint_log_bytes, plan.limits.log_bytes_max) = (8 << 10, 0);
        plan.limits.chunk_bytes = 8 << 10;
        slow_transfer(&mut plan, &mut d)
    } else {
        plan.loads.retain(|load| load.kind != "files");
        sequence(&mut d)
    };
    let fault = |((at_ms, for_ms, kind), id): ((u64, u64, FaultKind), u32)| Fault {
        id,
        at_ms,
        until_ms: (at_ms + for_ms).min(FAULTS_MS.1),
        kind,
    };
    plan.faults = faults.into_iter().zip(0..).map(fault).collect();
    plan.faults.sort_by_key(|fault| (fault.at_ms, fault.id));
    plan
}

/// Each fault is given with its beginning and its length, in ms.
type Faults = Vec<(u64, u64, FaultKind)>;

fn slow_transfer(plan: &mut Plan, d: &mut Draws) -> Faults {
    let (node, at_ms) = (d.between(1, 3) as u8, d.between(FAULTS_MS.0, FAULTS_MS.0 + 2000));
    let (write_us, read_back_ms) = (*d.pick(&[1000, 100_000, 700_000]), *d.pick(&[3000, 13_000, 15_000]));
    let mut faults = vec![
        (at_ms, FAULTS_MS.1, FaultKind::SlowTransfer { node, write_us, read_back_ms, checkpoints: false }),
        (at_ms, WAITS_MS, FaultKind::WipeNext { node }),
    ];
    for _ in 0..*d.pick(&[0, 0, 1, 3]) {
        let node = d.between(1, 3) as u8;
        let kind = d
            .pick(&[FaultKind::Pause { node }, FaultKind::Partition { node }, FaultKind::Kill { node }])
            .clone();
        faults.push((at_ms + d.between(500, 14_000), d.between(300, 2500), kind));
    }

    // The offer of the snapshot arrives late, and the other nodes write checkpoints meanwhile.
    if d.chance(300) {
        plan.limits.checkpoint_log_bytes = 32;
        let delay_us = d.between(300_000, 1_200_000);
        for from in (1..=3).filter(|from| *from != node) {
            faults.push((at_ms + 10, 7000, FaultKind::Slow { from, to: node, delay_us, jitter_us: 0 }));
        }
    }
    faults
}

fn sequence(d: &mut Draws) -> Faults {
    let mut faults = Faults::new();
    for node in (1..=3).filter(|_| d.chance(400)) {
        faults.push((
            FAULTS_MS.0,
            FAULTS_MS.1,
            FaultKind::SlowTransfer { node, write_us: 2000, read_back_ms: 600, checkpoints: false },
        ));
    }
    let mut at_ms = FAULTS_MS.0;
    while at_ms < FAULTS_MS.1 - WAITS_MS {
        let node = d.between(1, 3) as u8;
        let other = (node - 1 + d.between(1, 2) as u8) % 3 + 1;
        let down_ms = d.between(10, 1200);
        let (for_ms, kind) = match d.below(12) {
            0..4 => (WAITS_MS, FaultKind::WipeNext { node }),
            4..7 => (WAITS_MS, FaultKind::ForcedWipe { node, other: None }),
            7..9 => (WAITS_MS, FaultKind::ForcedWipe { node, other: Some(other) }),
            9 => (down_ms, FaultKind::Kill { node }),
            10 => (down_ms, FaultKind::Crash { node }),
            _ => (down_ms, FaultKind::KillAll {}),
        };
        faults.push((at_ms, for_ms, kind));
        let pause_ms_max = *d.pick(&[100, 600, 600, 3000, 6000]);
        at_ms += d.between(1, pause_ms_max);
    }
    faults
}
