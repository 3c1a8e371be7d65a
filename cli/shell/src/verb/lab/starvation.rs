//! A program that misses a time limit on a starved machine gets no grade.

use crate::cli::Ctx;
use plait_control::fail::{Code, Res};
use plait_system::clock::thread_cpu;
use serde_json::json;
use std::path::Path;
use std::process::ExitCode;
use std::time::{Duration, Instant};

const SAMPLE: Duration = Duration::from_millis(500);
/// The machine is starved if a busy thread gets less than one such part of a processor, at a timing scale of 1.
const PARTS_MAX: u32 = 4;

/// Keeps this thread busy for half a second, and sees how much of that it has really run.
pub(super) fn is_starved(timing_scale: u32) -> bool {
    let before = thread_cpu();
    let began = Instant::now();
    while began.elapsed() < SAMPLE {
        std::hint::spin_loop();
    }
    (thread_cpu() - before) * PARTS_MAX * timing_scale < began.elapsed()
}

/// Says that the grade is unknown. `reason` is what the grader has seen.
pub(super) fn tell(ctx: &Ctx, id: &str, reason: &str, junit: Option<&Path>) -> Res<ExitCode> {
    let reason =
        format!("a time limit has passed while this machine was too busy to run the program ({reason})");
    if let Some(file) = junit {
        super::assignment::write_junit(file, id, "error", "unknown", &reason)?;
    }

    let document = json!({
        "id": id, "passed": false, "verdict": "unknown", "reason": reason, "cases": 0, "finding": null, "output": [],
    });

    ctx.say.result("lab-grade", document, || {
        format!("Unknown: {reason}.\nThis attempt does not count. Grade it on a calmer machine, or with --timing-scale 4.")
    });
    Ok(ExitCode::from(Code::Unknown as u8))
}
