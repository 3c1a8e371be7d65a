//! Decides which faults of a simulated run may be named as the cause of its failure.
//!
//! The only evidence is an experiment: the same plan without a fault does not fail. In a large plan, any change also shifts
//! all later steps, so such a run would prove little. There the report names no cause, and points to `shrink`.

use plait_play::replay::run;
use plait_world::plan::{Fault, Plan};
use plait_world::run::Verdict;

/// Largest number of faults in a plan whose faults are tried one by one.
const FAULTS_MAX: usize = 3;

/// The faults without which a failing plan does not fail. Empty if there is no such evidence.
pub fn needed(plan: &Plan) -> Vec<&Fault> {
    let is_needed = |at: &usize| {
        let mut without = plan.clone();
        without.faults.remove(*at);
        run(&without, true, None).is_ok_and(|report| report.verdict != Verdict::Invalid)
    };
    (0..plan.faults.len())
        .filter(|_| plan.faults.len() <= FAULTS_MAX)
        .filter(is_needed)
        .map(|at| &plan.faults[at])
        .collect()
}
