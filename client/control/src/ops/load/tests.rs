//! Tests of the verdict. The audits themselves are tested in `plait-load`.

use super::*;
use plait_load::{Cause, End as Answered, Outcome};

fn tally(yes: u64, no: u64, unknown: u64) -> Tally {
    let mut tally = Tally::new(tokio::time::Instant::now());
    (tally.yes, tally.no, tally.unknown) = (yes, no, unknown);
    tally
}

/// Builds the audit of a counter. Each increment adds 1; `yes` increments were confirmed, and `unknown`
/// increments got no answer.
fn counted(yes: u64, unknown: u64) -> Box<dyn Audit> {
    let mut audit =
        plait_load::make("counter", &Settings::default()).expect("known").audit().expect("it has one");
    for (outcome, n) in [(Outcome::Yes, yes), (Outcome::Unknown, unknown)] {
        let cause = (outcome != Outcome::Yes).then_some(Cause::Lost);
        let end = Answered { outcome, value: 1.into(), error: None, cause, reusable: true };
        (0..n).for_each(|_| audit.note(&end));
    }
    audit
}

fn end(seen: &[u64]) -> End {
    End {
        seen: Slot::ALL.into_iter().zip(seen.iter().map(|n| Json::from(*n))).collect(),
        skipped: Vec::new(),
        chains_equal: Some(true),
    }
}

#[test]
fn true_answers_are_valid_also_with_one_node_down() {
    for seen in [&[202, 202, 202][..], &[200, 200]] {
        let verdict = judge(&*counted(200, 2), &tally(200, 5, 2), &end(seen));
        assert_eq!(verdict.code, None, "{seen:?}: {:?} {:?}", verdict.violations, verdict.doubts);
    }
}

#[test]
fn what_contradicts_an_answer_is_invalid() {
    let code = |end: &End| judge(&*counted(200, 2), &tally(200, 5, 2), end).code;
    assert_eq!(code(&end(&[199, 199, 199])), Some(Code::Invalid), "a confirmed addition is lost");
    assert_eq!(code(&end(&[203, 203, 203])), Some(Code::Invalid), "a refused addition was done");
    assert_eq!(code(&end(&[201, 202, 202])), Some(Code::Invalid), "two nodes differ");
    assert_eq!(code(&End { chains_equal: Some(false), ..end(&[202, 202]) }), Some(Code::Invalid));
}

#[test]
fn too_little_evidence_is_unknown_and_never_valid() {
    let code =
        |yes, unknown, seen: &[u64]| judge(&*counted(yes, unknown), &tally(yes, 0, unknown), &end(seen)).code;
    assert_eq!(code(99, 0, &[99, 99, 99]), Some(Code::Unknown), "too few");
    assert_eq!(code(50, 50, &[70, 70, 70]), Some(Code::Unknown), "too many without an answer");
    assert_eq!(code(200, 0, &[200]), Some(Code::Unknown), "one node alone");
}
