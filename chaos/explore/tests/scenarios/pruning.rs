//! Compares the usual search with the full one.

use crate::exploring::{TABLE, finding, for_both};
use crate::servers::on;
use crate::{NO_LIMITS, Unobserved, bounds, examples, repository, search};
use plait_explore::{Bounds, Observer, SearchVerdict};
use plait_scenario::{Answer, Event};
use plait_stage::scenario::Recording;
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
    let [usual_runs, full_runs, outcomes] = compare(&format!("{text}{reading}\n(*)"), faults);
    println!("{name}: {outcomes} outcomes in {usual_runs} runs, and in {full_runs}");
    assert!(outcomes > 1 && usual_runs < full_runs);
}

/// Returns the runs of the usual search, those of the full one, and the number of their outcomes, which must be the same.
fn compare(text: &str, faults: &str) -> [u64; 3] {
    let usual = bounds(text, faults);
    let full =
        Bounds { preemptions: u8::MAX, disturbed_preemptions: u8::MAX, is_pruned: false, ..usual.clone() };

    let [(usual_runs, usual), (full_runs, full)] = [usual, full].map(|bounds| {
        let outcomes = Outcomes::default();
        let exploration = search(text, &bounds, NO_LIMITS, &outcomes).unwrap();
        // A drawn session may fail in each order. The search still makes all runs without a fault.
        let is_whole = match &exploration.verdict {
            SearchVerdict::Valid => true,
            SearchVerdict::Unknown(why) => faults == "none" && why.contains("never succeeds"),
            SearchVerdict::Invalid(_) => false,
        };
        assert!(is_whole, "{exploration:?}");
        (exploration.runs, outcomes.0.into_inner().unwrap())
    });

    assert_eq!(full.difference(&usual).collect::<Vec<_>>(), [""; 0], "{text}");
    [usual_runs, full_runs, full.len() as u64]
}

/// Takes one of `every` recorded scenarios.
fn drawn_scenarios_reach_all_outcomes(like: &str, every: usize) {
    let record = std::fs::read_to_string(repository().join("tests/fixtures/imitations.txt")).unwrap();
    let reading = "check> SELECT GROUP_CONCAT(id, ':', k, ':', v ORDER BY id) FROM t\n(*)";

    let mut runs = [0, 0];
    for block in record.split("# seed ").skip(1).step_by(every).filter(|block| !block.contains("unknown")) {
        let [usual, full, _] = compare(&on(like, &format!("# {block}{reading}")), "none");
        runs = [runs[0] + usual, runs[1] + full];
    }
    println!("{like}: {runs:?} runs");
    assert!(runs[0] < runs[1]);
}

#[test]
fn pruning_loses_no_outcome_of_some_drawn_scenarios() {
    drawn_scenarios_reach_all_outcomes("innodb", 20);
}

#[test]
#[ignore = "nightly"]
fn pruning_loses_no_outcome_of_any_drawn_scenario() {
    drawn_scenarios_reach_all_outcomes("innodb", 1);
    drawn_scenarios_reach_all_outcomes("galera", 4);
    drawn_scenarios_reach_all_outcomes("plait", 4);
}

#[test]
fn steps_that_share_no_rows_add_no_orders_and_hide_no_race() {
    let tables: String =
        (0..30).map(|at| format!("setup> CREATE TABLE u{at} (id INT PRIMARY KEY)\n")).collect();
    let scenario = |lock: &str, reads: usize| {
        let own: String = (0..reads).map(|at| format!("a> SELECT * FROM u{}\n", at % 30)).collect();
        let steps = format!(
            "a> BEGIN; SELECT v INTO @v FROM t WHERE id = 1{lock}\n{own}a> UPDATE t SET v = @v + 1 WHERE id = 1\n{own}a> COMMIT"
        );
        on("innodb", &for_both(&format!("{TABLE}{tables}"), &steps))
    };

    let [few, many] = [1, 60].map(|reads| {
        let text = scenario(" FOR UPDATE", reads);
        let exploration = search(&text, &bounds(&text, "none"), NO_LIMITS, &Unobserved).unwrap();
        assert!(matches!(exploration.verdict, SearchVerdict::Valid), "{exploration:?}");
        exploration.runs
    });
    assert_eq!(few, many);
    finding(&scenario("", 60), "none");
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

/// Each session looks for a value, and then adds it in a row of its own. So only the read can show that they conflict.
#[test]
fn each_kind_of_read_counts_as_a_conflict() {
    let setup = "setup> CREATE TABLE b (id INT PRIMARY KEY, g INT, k INT, v INT, w TEXT, KEY (k), KEY (g, v), FULLTEXT (w))\n\
                 setup> INSERT INTO b VALUES (1, 1, 1, 1, 'first'), (2, 1, 2, 2, 'second')\n\
                 setup> CREATE VIEW late AS SELECT id FROM b WHERE k = 7\n\
                 setup> CREATE FUNCTION f() RETURNS INT RETURN (SELECT COUNT(*) FROM b WHERE k = 7)";
    for read in [
        "COUNT(*) FROM b WHERE id IN (8, 9)",
        "COUNT(*) FROM b WHERE id > 2",
        "COUNT(*) - 2 FROM b",
        "COUNT(*) FROM b WHERE k = 7",
        "COUNT(w) FROM b WHERE k = 7",
        "COUNT(*) FROM b WHERE k > 2",
        "COUNT(*) FROM b WHERE v = 7",
        "COUNT(*) FROM b WHERE k = 7 OR id = 0",
        "COUNT(DISTINCT g) - 1 FROM b",
        "MAX(k) - 2 FROM b",
        "MAX(id) - 2 FROM b",
        "k - 2 FROM b ORDER BY k DESC LIMIT 1",
        "COUNT(*) FROM b WHERE MATCH (w) AGAINST ('seventh')",
        "COUNT(*) FROM b x JOIN b y ON y.k = x.id + 6",
        "EXISTS (SELECT 1 FROM b WHERE k = 7)",
        "COUNT(*) FROM late",
        "f()",
    ] {
        let session = |name, id| {
            format!(
                "\n{name}> SET @n = (SELECT {read})\n{name}> INSERT INTO b SELECT {id}, 7, 7, 7, 'seventh' FROM DUAL WHERE @n = 0"
            )
        };
        let sound =
            on("innodb", &format!("{setup}{}{}\ncheck> SELECT 1\n(1)", session("a", 8), session("c", 9)));
        let exploration = search(&sound, &bounds(&sound, "none"), NO_LIMITS, &Unobserved).unwrap();
        assert!(!exploration.has_private_steps, "{read}");

        finding(&sound.replace("SELECT 1\n(1)", "SELECT COUNT(*) FROM b HAVING COUNT(*) > 3"), "none");
    }
}

#[test]
fn a_session_that_expects_its_ids_in_a_row_is_found() {
    let steps = "a> INSERT INTO o VALUES (); SET @first = LAST_INSERT_ID()\na> INSERT INTO o VALUES ()\n\
                 a> UPDATE o SET n = n + 1 WHERE id = @first + 1";
    let text = for_both("setup> CREATE TABLE o (id INT AUTO_INCREMENT PRIMARY KEY, n INT DEFAULT 0)", steps);
    finding(&on("innodb", &format!("{text}\ncheck> SELECT id FROM o WHERE n <> 1 - id % 2")), "none");
}
