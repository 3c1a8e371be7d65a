//! A program that misses a time limit on a starved machine gets no grade.

use crate::cli::Ctx;
use plait_control::fail::Code;
use serde_json::json;
use std::process::ExitCode;
use std::time::{Duration, Instant};

const SAMPLE: Duration = Duration::from_millis(500);
/// The machine is starved if a busy thread gets less than one such part of a processor, at a timing scale of 1.
const PARTS_MAX: u32 = 4;

/// The CPU time of this thread; `None` if the kernel does not count it.
fn cpu_time() -> Option<Duration> {
    let counts = std::fs::read_to_string("/proc/thread-self/schedstat").ok()?;
    Some(Duration::from_nanos(counts.split(' ').next()?.parse().ok()?))
}

/// Keeps this thread busy for half a second, and sees how much of that it has really run.
pub(super) fn is_starved(timing_scale: u32) -> bool {
    let Some(before) = cpu_time() else { return false };
    let began = Instant::now();
    while began.elapsed() < SAMPLE {
        std::hint::spin_loop();
    }
    cpu_time().is_some_and(|after| (after - before) * PARTS_MAX * timing_scale < began.elapsed())
}

/// Says that the grade is unknown. `reason` is what the grader has seen.
pub(super) fn tell(ctx: &Ctx, id: &str, reason: &str) -> ExitCode {
    let reason =
        format!("a time limit has passed while this machine was too busy to run the program ({reason})");
    let document = json!({
        "id": id, "passed": false, "verdict": "unknown", "reason": reason, "cases": 0, "finding": null, "output": [],
    });

    ctx.say.result("lab-grade", document, || {
        format!("Unknown: {reason}.\nThis attempt does not count. Grade it on a calmer machine, or with --timing-scale 4.")
    });
    ExitCode::from(Code::Unknown as u8)
}
