//! The verdict on a sweep, and its document.

use crate::baseline::Baseline;
use crate::cases::{Fate, Tried};
use crate::finding::{self, Finding};
use crate::races::{RaceError, Raced};
use crate::review::Group;
use crate::runs::Runner;
use crate::situation::Situation;
use crate::unseen::Unseen;
use plait_control::aim::Failure;
use plait_control::fail::{Fail, Res};
use plait_control::text::{count, counted};
use plait_trial::preset::SCHEMA;
use plait_trial::{Ended, Trial, Verdict};
use serde::Serialize;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::time::Duration;

/// The numbers of cases. `tried` includes `harmful`, `unconfirmed` and `differing`.
#[derive(Debug, Clone, Copy, Serialize)]
pub struct Counts {
    pub tried: u64,
    pub harmful: u64,
    pub unconfirmed: u64,
    pub differing: u64,
    pub left_out: u64,
    pub not_reached: u64,
    pub not_tried: u64,
}

#[derive(Debug, Clone, Serialize)]
pub struct Harmless {
    pub situation: String,
    pub faults: Vec<Failure>,
}

pub struct Swept {
    pub ended: Ended,
    pub counts: Counts,
    pub findings: Vec<Finding>,
    /// The cases in which the command failed although its order is stored, as clauses.
    pub unconfirmed: Vec<String>,
    /// The cases whose order was stored only after its run, as clauses.
    pub stored_late: Vec<String>,
    /// The effect of a run without a fault, and the other effects that are no findings.
    pub usual: Vec<String>,
    pub differences: Vec<Group>,
    /// The columns whose values differ without a fault, and the data of the idle application.
    pub varying: Vec<String>,
    /// Each situation that was tried, with the faults that have shown no harm in it.
    pub harmless: Vec<Harmless>,
    /// The errors that only races of two operations have caused.
    pub errors: Vec<RaceError>,
    /// The situations and faults that were not tried.
    pub outside: Vec<String>,
    /// The failure or the signal that has ended it early.
    pub stop: Option<Fail>,
}

/// A case as a clause, or its name if it has no request.
pub(crate) fn said(baseline: &Baseline, tried: &Tried) -> String {
    let clause = |at: usize| {
        let sequel = tried.runs.first().map(finding::sequel).unwrap_or_default();
        finding::clause(tried.case.failure, baseline.request(at))
            + finding::in_branch(tried.case.branch)
            + &sequel
    };
    tried.request.map_or_else(|| tried.case.to_string(), clause)
}

/// A case of a fault, or a race of two operations.
pub(crate) struct Listed<'a> {
    pub name: String,
    /// It as a clause.
    pub said: String,
    pub fate: Fate,
    pub why: &'a str,
    pub took: Duration,
}

pub(crate) fn listed<'a>(baseline: &Baseline, cases: &'a [Tried], raced: &'a Raced) -> Vec<Listed<'a>> {
    let races = raced.entries.iter().map(|it| Listed {
        name: it.race.to_string(),
        said: it.said.clone(),
        fate: it.fate,
        why: &it.why,
        took: it.took,
    });
    let faults = cases.iter().map(|it| Listed {
        name: it.case.to_string(),
        said: said(baseline, it),
        fate: it.fate,
        why: &it.why,
        took: it.took,
    });
    races.chain(faults).collect()
}

fn doubts_of_cases(trial: &Trial, cases: &[Listed<'_>], groups: &[Group]) -> Vec<String> {
    let mut doubts = Vec::new();
    let open = || groups.iter().filter(|group| group.is_open());
    doubts.extend(open().next().map(|first| {
        format!("{} to review, such as: {}", counted(open().count() as u64, "effect"), first.effect)
    }));

    for (fate, what) in
        [(Fate::NotReached, "not reached"), (Fate::OutOfTime, "not tried"), (Fate::NeedsGalera, "not tried")]
    {
        let all: Vec<&Listed> = cases.iter().filter(|tried| tried.fate == fate).collect();
        let Some(first) = all.first() else { continue };
        let were = if all.len() == 1 {
            "1 case was".to_owned()
        } else {
            format!("{} cases were", count(all.len() as u64))
        };
        doubts.push(format!("{were} {what}, such as when {}: {}", first.said, first.why));
    }

    let others = trial.ledger.recorded_marks().into_iter();
    doubts.extend(
        others
            .take(1)
            .map(|mark| format!("another fault happened during the sweep: {} {}", mark.word, mark.on)),
    );
    doubts
}

/// The faults of which some case was tried, and none has left a harm or a doubt.
fn harmless(cases: &[Tried], groups: &[Group]) -> Vec<Harmless> {
    let is_open = |tried: &Tried| match tried.fate {
        Fate::Sound | Fate::Unconfirmed | Fate::LeftOut => false,
        Fate::Differs => groups.iter().any(|it| it.is_open() && it.cases.contains(&tried.case.to_string())),
        Fate::Harmful | Fate::NotReached | Fate::NeedsGalera | Fate::OutOfTime => true,
    };

    let mut situations: BTreeMap<Situation, BTreeMap<Failure, bool>> = BTreeMap::new();
    for tried in cases.iter().filter(|tried| tried.fate != Fate::LeftOut) {
        let faults =
            situations.entry(Situation::of_failure(tried.case.branch, tried.case.failure)).or_default();
        *faults.entry(tried.case.failure).or_default() |= is_open(tried);
    }

    let of_situation = |(situation, mut faults): (Situation, BTreeMap<Failure, bool>)| {
        faults.retain(|_, is_open| !*is_open);
        (!faults.is_empty()).then(|| Harmless {
            situation: situation.name().to_owned(),
            faults: faults.into_keys().collect(),
        })
    };
    situations.into_iter().filter_map(of_situation).collect()
}

/// The pairs of which no race has left a harm or a doubt.
fn harmless_pairs(raced: &Raced, groups: &[Group]) -> Vec<Harmless> {
    let is_open = |name: String| groups.iter().any(|it| it.is_open() && it.cases.contains(&name));
    let of_pair = |(at, title): (usize, &String)| {
        let own: Vec<_> =
            raced.entries.iter().filter(|it| it.pair == at && it.fate != Fate::LeftOut).collect();
        let is_harmless = own
            .iter()
            .all(|it| it.fate == Fate::Sound || it.fate == Fate::Differs && !is_open(it.race.to_string()));
        let how = if raced.entries.iter().any(|it| it.pair == at) {
            "at once"
        } else {
            "in a row, as no switch between them can matter"
        };
        is_harmless.then(|| Harmless { situation: format!("{title} {how}"), faults: vec![Failure::Race] })
    };
    raced.pairs.iter().enumerate().filter_map(of_pair).collect()
}

/// The sentence of a valid verdict.
fn claim(runner: &Runner<'_>, tried: u64, harmless: &[Harmless]) -> String {
    let found =
        match (runner.subject.orders.is_some() && runner.options.has_faults(), runner.options.has_checks()) {
            (true, true) => "no order was lost or doubled, and each check held,",
            (true, false) => "no order was lost or doubled",
            (false, true) => "each check held",
            (false, false) => "no harm was found",
        };

    let mut names: Vec<&str> = harmless.iter().map(|it| it.situation.as_str()).collect();
    let last = names.pop().unwrap_or("no situation");
    let situations =
        if names.is_empty() { last.to_owned() } else { format!("{} and {last}", names.join(", ")) };
    format!("{found} in {}, which tried {situations}", counted(tried, "case"))
}

/// Writes the verdict and the report.
pub(crate) fn finish(
    trial: &Trial,
    runner: &Runner<'_>,
    cases: &[Tried],
    raced: &Raced,
    differences: Vec<Group>,
    unseen: Unseen,
) -> Res<Swept> {
    let (options, baseline) = (runner.options, &runner.baseline);
    let all = listed(baseline, cases, raced);
    let of = |fates: &[Fate]| all.iter().filter(|tried| fates.contains(&tried.fate)).count() as u64;
    let counts = Counts {
        tried: of(&[Fate::Sound, Fate::Unconfirmed, Fate::Harmful, Fate::Differs]),
        differing: of(&[Fate::Differs]),
        harmful: of(&[Fate::Harmful]),
        unconfirmed: of(&[Fate::Unconfirmed]),
        left_out: of(&[Fate::LeftOut]),
        not_reached: of(&[Fate::NotReached]),
        not_tried: of(&[Fate::OutOfTime, Fate::NeedsGalera]),
    };
    let of_races = raced.findings.iter().filter(|(fate, _)| *fate == Fate::Harmful).map(|(_, it)| it.clone());
    let findings: Vec<Finding> =
        of_races.chain(finding::findings(&trial.ctx, options, baseline, cases)).collect();
    let unconfirmed = cases.iter().filter(|tried| tried.fate == Fate::Unconfirmed);
    let unconfirmed: Vec<String> = unconfirmed.map(|tried| said(baseline, tried)).collect();
    let stored_late = cases.iter().filter(|tried| tried.is_late && tried.fate == Fate::Sound);
    let stored_late: Vec<String> = stored_late.map(|tried| said(baseline, tried)).collect();
    let usual = runner.checker.usual();
    let background = &runner.gauge.background;
    let columns = &raced.varying | &runner.checker.varying().into_iter().collect();
    let varying: Vec<String> = (columns.iter().map(ToString::to_string))
        .chain(background.stores.iter().map(|store| store.rows().to_string()))
        .chain(background.rows.iter().map(|(store, _)| format!("a row of {}", store.rows())))
        .collect();

    let harmless = [harmless_pairs(raced, &differences), harmless(cases, &differences)].concat();
    let Unseen { mut doubts, caveats, outside } = unseen;
    doubts.extend(options.rubric.as_ref().and_then(|rubric| rubric.doubt(&baseline.requests, cases)));
    if options.has_faults() && options.faults.is_some() && cases.is_empty() {
        doubts.push("no case was tried, because no request can have a fault of --faults".to_owned());
    }
    doubts.extend(doubts_of_cases(trial, &all, &differences));
    let violation = |finding: &Finding| format!("if {}, {}", finding.failure, finding.outcome);
    let verdict = Verdict {
        kept: claim(runner, counts.tried, &harmless) + &caveats,
        violations: findings.iter().map(violation).collect(),
        doubts,
    };

    let recorded = baseline
        .recorded()
        .map(|it| json!({ "service": it.service, "shape": it.shape, "nth": it.nth, "kind": it.kind, "commits": it.subject }));
    let each = cases.iter().map(|it| {
        json!({ "case": it.case.to_string(), "request": it.request, "failure": it.case.failure, "branch": it.case.branch, "fate": it.fate, "why": it.why })
    });
    let races = raced.entries.iter().map(|it| {
        json!({ "case": it.race.to_string(), "request": null, "failure": Failure::Race, "race": it.said, "fate": it.fate, "why": it.why })
    });
    let own = json!({
        "counts": counts, "findings": findings, "unconfirmed": unconfirmed, "harmless": harmless, "outside": outside.join("; "), "like": options.like, "failures": Failure::SWEPT,
        "usual": usual, "varying": varying, "differences": differences, "stored_late": stored_late, "measuring_s": runner.gauge.spent.as_secs_f64(),
        "recorded": recorded.collect::<Value>(), "cases": races.chain(each).collect::<Value>(), "errors": raced.errors,
    });
    Ok(Swept {
        ended: trial.finish(SCHEMA, verdict, own)?,
        counts,
        findings,
        unconfirmed,
        stored_late,
        usual,
        varying,
        differences,
        harmless,
        errors: raced.errors.clone(),
        outside,
        stop: None,
    })
}
