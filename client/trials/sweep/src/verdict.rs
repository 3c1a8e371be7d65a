//! The verdict on a sweep, and its document.

use crate::Options;
use crate::baseline::Baseline;
use crate::cases::{Fate, Tried};
use crate::finding::{self, Finding};
use plait_control::aim::{Failure, Kind};
use plait_control::fail::Res;
use plait_control::text::{count, counted};
use plait_trial::preset::SCHEMA;
use plait_trial::{Ended, Trial, Verdict};
use serde::Serialize;
use serde_json::{Value, json};
use std::collections::BTreeMap;

const OUTSIDE: &str = "stale reads, lost writes of the cache, files, and two failures at once";

/// The numbers of cases. `tried` includes `harmful` and `unconfirmed`.
#[derive(Debug, Clone, Copy, Serialize)]
pub struct Counts {
    pub tried: u64,
    pub harmful: u64,
    pub unconfirmed: u64,
    pub left_out: u64,
    pub not_reached: u64,
    pub not_tried: u64,
}

pub struct Swept {
    pub ended: Ended,
    pub counts: Counts,
    pub findings: Vec<Finding>,
    /// The cases in which the command failed although its order is stored, as clauses.
    pub unconfirmed: Vec<String>,
    /// The failures that this sweep does not make.
    pub outside: String,
}

/// A case as a clause, or its name if it has no request.
pub(crate) fn said(baseline: &Baseline, tried: &Tried) -> String {
    let clause = |at: usize| finding::clause(tried.case.failure, &baseline.requests[at]);
    tried.request.map_or_else(|| tried.case.to_string(), clause)
}

fn doubts(
    trial: &Trial,
    baseline: &Baseline,
    cases: &[Tried],
    unread: &BTreeMap<String, u64>,
) -> Vec<String> {
    let mut doubts = Vec::new();
    let advice = "let it connect as `plait env` says";
    if baseline.requests.iter().all(|request| request.kind == Kind::Setup) {
        doubts.push(format!("no request of the command came through the front doors; {advice}"));
    } else if !baseline.requests.iter().any(|request| request.commits && baseline.is_steady(request)) {
        doubts.push(format!("no write that each run sends came through the front doors; {advice}"));
    }
    doubts.extend(
        baseline
            .bypassed
            .iter()
            .map(|port| format!("{port} was used, where no failure can be aimed; {advice}")),
    );
    doubts.extend(
        unread.iter().map(|(why, n)| format!("{} could not be read: {why}", counted(*n, "connection"))),
    );

    for (fate, what) in
        [(Fate::NotReached, "not reached"), (Fate::OutOfTime, "not tried"), (Fate::NeedsGalera, "not tried")]
    {
        let all: Vec<&Tried> = cases.iter().filter(|tried| tried.fate == fate).collect();
        let Some(first) = all.first() else { continue };
        let were = if all.len() == 1 {
            "1 case was".to_owned()
        } else {
            format!("{} cases were", count(all.len() as u64))
        };
        doubts.push(format!("{were} {what}, such as when {}: {}", said(baseline, first), first.why));
    }

    let others = trial.ledger.recorded_marks().into_iter();
    doubts.extend(
        others
            .take(1)
            .map(|mark| format!("another fault happened during the sweep: {} {}", mark.word, mark.on)),
    );
    doubts
}

/// Writes the verdict and the report.
pub(crate) fn finish(
    trial: &Trial,
    options: &Options,
    baseline: &Baseline,
    cases: &[Tried],
    unread: &BTreeMap<String, u64>,
) -> Res<Swept> {
    let of = |fates: &[Fate]| cases.iter().filter(|tried| fates.contains(&tried.fate)).count() as u64;
    let counts = Counts {
        tried: of(&[Fate::Sound, Fate::Unconfirmed, Fate::Harmful]),
        harmful: of(&[Fate::Harmful]),
        unconfirmed: of(&[Fate::Unconfirmed]),
        left_out: of(&[Fate::LeftOut]),
        not_reached: of(&[Fate::NotReached]),
        not_tried: of(&[Fate::OutOfTime, Fate::NeedsGalera]),
    };
    let findings = finding::findings(&trial.ctx, options, baseline, cases);
    let unconfirmed = cases.iter().filter(|tried| tried.fate == Fate::Unconfirmed);
    let unconfirmed: Vec<String> = unconfirmed.map(|tried| said(baseline, tried)).collect();

    let has_checks = options.checks.len() + options.check_commands.len() > 0;
    let checks = if has_checks { ", and each check held" } else { "" };
    let outside =
        if has_checks { OUTSIDE.to_owned() } else { format!("races, which need a check; {OUTSIDE}") };
    let violation = |finding: &Finding| format!("if {}, {}", finding.failure, finding.outcome);
    let verdict = Verdict {
        kept: format!("in {} no order was lost or doubled{checks}", counted(counts.tried, "case")),
        violations: findings.iter().map(violation).collect(),
        doubts: doubts(trial, baseline, cases, unread),
    };

    let recorded = baseline
        .requests
        .iter()
        .map(|it| json!({ "service": it.service, "shape": it.shape, "nth": it.nth, "kind": it.kind }));
    let each = cases.iter().map(|it| {
        json!({ "case": it.case.to_string(), "request": it.request, "failure": it.case.failure, "fate": it.fate, "why": it.why })
    });
    let own = json!({
        "counts": counts, "findings": findings, "unconfirmed": unconfirmed, "outside": outside, "failures": Failure::SWEPT,
        "recorded": recorded.collect::<Value>(), "cases": each.collect::<Value>(),
    });
    Ok(Swept { ended: trial.finish(SCHEMA, verdict, own)?, counts, findings, unconfirmed, outside })
}
