//! Draws the nodes and the values of one fault.

use super::{PACK_ROT, PACK_SYNC_ERROR, SLEEP};
use crate::plan::{FaultKind, Point};
use plait_base::Draws;

/// Draws a fault of the kind at this position of [`FaultKind::NAMES`].
pub(super) fn one(kind: usize, d: &mut Draws, victim: Option<u8>) -> FaultKind {
    use FaultKind::*;
    let node = victim.unwrap_or(d.between(1, 3) as u8);
    let other = (node - 1 + d.between(1, 2) as u8) % 3 + 1;
    match kind {
        0 => Partition { node },
        1 => Cut { a: node, b: other },
        2 => OneWay { from: node, to: other },
        3 => Clog { from: node, to: other },
        4 => {
            let delay_us = *d.pick(&[5000, 40_000, 150_000]);
            let jitter_us = *d.pick(&[1000, 50_000]);
            // A link can be slow in two ways: a long delay, or a low bandwidth.
            match d.chance(500) {
                true => Slow { from: node, to: other, delay_us, jitter_us },
                false => Throttle { from: node, to: other, bytes_per_s: *d.pick(&[2000, 20_000, 200_000]) },
            }
        }
        5 => Loss { per_mille: *d.pick(&[10, 50, 200]) },
        6 => Duplicate { per_mille: *d.pick(&[20, 200]), later_us: *d.pick(&[1000, 100_000]) },
        7 => Reorder { per_mille: *d.pick(&[20, 200]), by_us: *d.pick(&[2000, 30_000]) },
        8 => Kill { node },
        9 => Crash { node },
        10 => Torn { node },
        11 => {
            // A crash is most dangerous between a write and its sync, so choose `Point::Persist` more often.
            let point = if d.chance(200) { Point::Persist } else { *d.pick(Point::ALL) };
            let nth_max = if point.is_rare() { 2 } else { 20 };
            CrashOn { node, point, nth: d.between(1, nth_max) as u32, kill: d.chance(300) }
        }
        12 => KillAll {},
        13 => PowerOff {
            point: *d.pick(&[
                Point::Persist,
                Point::Persist,
                Point::AppendAck,
                Point::VoteDurable,
                Point::Elected,
                Point::Elected,
                Point::Reply,
                Point::Applied,
                Point::Checkpoint,
            ]),
        },
        14 => Pause { node },
        15 => SlowCpu { node, step_us: *d.pick(&[500, 5000, 30_000]) },
        16 => SyncError { node },
        17 => SlowDisk { node, sync_us: *d.pick(&[8000, 60_000, 300_000]) },
        18 => Wipe { node },
        19 => Rot { node },
        20 => KvError { node },
        21 => KvRot { node },
        22 => ClockRate { node, ppm: *d.pick(&[10_000, -10_000, 0]) },
        24 => CrashLoop { node, every_ms: d.between(40, 290), down_us: d.between(500, 20_000) },
        25 => BadEntry { node, ahead: d.between(1, 40) },
        23 => WallJump { node, by_us: *d.pick(&[3_600_000_000, -3_600_000_000, 1_500_000, -1_500_000]) },
        26 => Flip { per_mille: *d.pick(&[2, 20, 100]) },
        27 => Misdirect { node },
        28 => Full { node },
        31 => OldCopy { node, age_ms: *d.pick(&[300, 900, 2000]) },
        32 => MarkedEnd { node },
        PACK_ROT => PackRot { restart: d.chance(500) },
        PACK_SYNC_ERROR => PackSyncError { node },
        SLEEP => Sleep {},
        29 => Upgrade { clean: d.chance(500), down_ms: d.between(5, 200) },
        _ => unreachable!("{kind} is drawn as a kind of slow link"),
    }
}
