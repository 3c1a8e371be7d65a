//! Writes the story of a small plan: one line for each fault, each reaction of the nodes, and each answer to a client.

use plait_world::plan::Plan;
use plait_world::run::{OurBug, run};
use plait_world::world::story::{Level, Line};

/// Maximum number of lines in a story. Above this limit, the earliest lines are replaced by a count.
const LINES_MAX: usize = 60;

/// Runs the plan once more and returns its story.
pub fn tell(plan: &Plan) -> Result<Vec<String>, OurBug> {
    let report = run(plan, false, Some(Level::Story))?;
    // Omit the initial startup of the nodes from the story.
    let first_ms = plan.faults.iter().map(|fault| fault.at_ms);
    let first_ms =
        first_ms.chain(plan.ops.iter().flatten().map(|op| op.at_ns / 1_000_000)).min().unwrap_or(0);
    let told = report.story.iter().filter(|line| line.at_ns >= first_ms * 1_000_000);
    let told: Vec<&Line> = told.filter(|line| is_told(line)).collect();
    let skipped = told.len().saturating_sub(LINES_MAX);
    let mut lines = Vec::new();
    if skipped > 0 {
        lines.push(format!("({skipped} earlier lines are left out; `replay --story` shows all)"));
    }
    lines.extend(told.iter().skip(skipped).map(|line| crate::cli::show::in_words(line).to_string()));
    Ok(lines)
}

/// True for faults, node stops and starts, elections, and answers to clients.
fn is_told(line: &Line) -> bool {
    let by_node = ["starts", "stops itself", "has lost its", "cannot use"];
    let events = [
        "elected",
        "stepped_down",
        "handed_over",
        "lease_refused",
        "snapshot_",
        "torn_tail_cut",
        "member_removed",
        "voter_added",
        "entry_refused",
        "log_cut",
        "checkpoint_",
        "disk_",
    ];
    line.fault.is_some()
        || line.who.starts_with("client")
        || by_node.iter().chain(&events).any(|start| line.what.starts_with(start))
}
