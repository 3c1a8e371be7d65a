//! Compares the usual search with the full one.

use crate::{NO_LIMITS, bounds, examples, search};
use plait_explore::{Bounds, Observer, SearchVerdict};
use plait_play::scenario::Recording;
use plait_scenario::{Answer, Event};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;

/// For each run: the answers of the sessions that have succeeded, and those of the checks.
#[derive(Default)]
struct Outcomes(Mutex<BTreeSet<String>>);

impl Observer for Outcomes {
    fn ran(&self, recording: &Recording) {
        let mut answers: BTreeMap<&str, Vec<&Answer>> = BTreeMap::new();
        for event in &recording.history {
            if let Event::Step { step, answer, .. }
            | Event::LateAnswer { step, answer, .. }
            | Event::Check { step, answer, .. } = event
                && *answer != Answer::Waits
            {
                answers.entry(&step.session).or_default().push(answer);
            }
        }

        answers.retain(|_, answers| answers.iter().all(|answer| answer.is_success()));
        let texts =
            answers.iter().flat_map(|(name, answers)| answers.iter().map(move |it| format!("{name} {it}; ")));
        self.0.lock().unwrap().insert(texts.collect());
    }
}

/// `reading` is a check that shows the data. It accepts any, so that no finding ends the search.
fn reaches_all_outcomes(name: &str, reading: &str, faults: &str) {
    let (_, text) = examples("locking").into_iter().find(|(own, _)| own == name).unwrap();
    let text = format!("{text}{reading}\n(*)");
    let usual = bounds(&text, faults);
    let full =
        Bounds { preemptions: u8::MAX, disturbed_preemptions: u8::MAX, is_pruned: false, ..usual.clone() };

    let [(usual_runs, usual), (full_runs, full)] = [usual, full].map(|bounds| {
        let outcomes = Outcomes::default();
        let exploration = search(&text, &bounds, NO_LIMITS, &outcomes).unwrap();
        assert!(matches!(exploration.verdict, SearchVerdict::Valid), "{exploration:?}");
        (exploration.runs, outcomes.0.into_inner().unwrap())
    });

    println!("{name}: {} outcomes in {usual_runs} runs, and {} in {full_runs}", usual.len(), full.len());
    assert_eq!(full.difference(&usual).collect::<Vec<_>>(), [""; 0], "{name}");
    assert!(usual.len() > 1 && usual_runs < full_runs);
}

#[test]
#[ignore = "nightly"]
fn pruning_loses_no_outcome_of_a_race() {
    reaches_all_outcomes("stock", "check> SELECT qty FROM stock", "none");
}

#[test]
#[ignore = "nightly"]
fn pruning_loses_no_outcome_under_faults() {
    for (name, reading) in [
        ("transfer-faulty", "check> SELECT GROUP_CONCAT(balance) FROM account"),
        ("sign-up-faulty", "check> SELECT COUNT(*) FROM customer"),
        ("watch", "check:cache> GET owner"),
        ("last-seat", "check> SELECT GROUP_CONCAT(buyer) FROM booking"),
    ] {
        reaches_all_outcomes(name, reading, "all");
    }
}
