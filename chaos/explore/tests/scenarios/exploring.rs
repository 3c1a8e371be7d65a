//! The verdicts of searches, and their findings.

use crate::{NO_LIMITS, Unobserved, bounds, examples, repository, run, search, sessions};
use plait_explore::{Cause, Finding, Limits, Observer, SearchVerdict};
use plait_scenario::{Event, OnMismatch};
use plait_stage::scenario::Recording;
use std::time::Duration;

pub const TABLE: &str =
    "setup> CREATE TABLE t (id INT PRIMARY KEY, v INT); INSERT INTO t VALUES (1, 0), (2, 0)\n";

pub fn verdict(text: &str, faults: &str) -> SearchVerdict {
    search(text, &bounds(text, faults), NO_LIMITS, &Unobserved).expect(text).verdict
}

#[track_caller]
pub fn is_valid(text: &str, faults: &str) {
    match verdict(text, faults) {
        SearchVerdict::Valid => {}
        SearchVerdict::Invalid(finding) => {
            panic!("{}", finding.scenario(&sessions(text), &[], &str::to_owned))
        }
        SearchVerdict::Unknown(why) => panic!("{why}\n{text}"),
    }
}

/// Also checks that the saved finding gets the same answers, and fails at its check or at its forbidden error.
#[track_caller]
pub fn finding(text: &str, faults: &str) -> Finding {
    let SearchVerdict::Invalid(finding) = verdict(text, faults) else {
        panic!("nothing is found in\n{text}")
    };
    let saved = finding.scenario(&sessions(text), &[], &str::to_owned);
    let mismatch = run(&saved, OnMismatch::Stop).expect(&saved).mismatch.expect(&saved);

    let line = mismatch.place.line;
    let is_check = saved.lines().nth(line - 1).unwrap().starts_with("check");
    assert_eq!(is_check, finding.cause != Cause::Error, "{mismatch:?}\n{saved}");
    assert!(finding.cause == Cause::NotSerial || saved.contains(&format!(" in line {line} ")), "{saved}");
    finding
}

/// Gives the steps of `a` to `b` too.
pub fn for_both(setup: &str, steps: &str) -> String {
    format!("{setup}\n{steps}\n{}", steps.replace("a>", "b>").replace("a:", "b:"))
}

fn twins_get_their_verdicts(faults: &str) {
    for (name, text) in examples("locking") {
        if name.ends_with("-faulty") {
            finding(&text, faults);
        } else {
            is_valid(&text, faults);
        }
    }
}

#[test]
fn only_the_faulty_twins_have_a_race() {
    twins_get_their_verdicts("none");
}

#[test]
#[ignore = "nightly"]
fn the_sound_twins_survive_all_faults() {
    twins_get_their_verdicts("all");
}

#[test]
fn the_readme_shows_its_finding() {
    let guide = std::fs::read_to_string(repository().join("README.md")).unwrap();
    let text =
        guide.split("```").find(|block| block.contains("setup>")).unwrap().trim_start_matches("text\n");
    let text = format!("{text}\n").replacen("\n\n", "\n$ up --like innodb\n", 1);
    let finding = finding(&text, "all");

    let sentence = plait_words::text::wrap(&finding.sentence, 100);
    let shown = format!("{}\n\n{sentence}", finding.table(&sessions(&text)));
    assert!(finding.cause == Cause::NotSerial && guide.contains(&shown), "{shown}");
}

#[test]
fn a_fault_between_two_commits_is_found_in_each_service() {
    for steps in [
        "a> UPDATE t SET v = 1 WHERE id = 1\na> UPDATE t SET v = 1 WHERE id = 2\na> DO 1",
        "a> UPDATE t SET v = 1 WHERE id = 1; UPDATE t SET v = 1 WHERE id = 2",
        "a:cache> INCR k\na:cache> EXPIRE k 600",
        "a:cache> SELECT 3; HSET h f 1; SADD s m",
        "a:cache> SET lock 1 PX 60000\na> DELETE FROM t",
        "a:files> mkdir var/d\na:files> write var/d/f 1",
    ] {
        let text = format!("{TABLE}{steps}");
        is_valid(&text, "none");
        for faults in ["kill", "cut", "power-off"] {
            assert!(finding(&text, faults).sentence.contains("all or nothing of a"), "{text}");
        }
    }
}

#[test]
fn each_kind_of_state_is_compared() {
    for (first, second) in [
        ("a> CREATE DATABASE d", "a> DROP DATABASE d"),
        ("a> ALTER TABLE t MODIFY v BIGINT", "a> ALTER TABLE t MODIFY v INT"),
        ("a> CREATE INDEX i ON t (v)", "a> DROP INDEX i ON t"),
        ("a> ALTER TABLE t ADD CONSTRAINT c CHECK (v = 0)", "a> ALTER TABLE t DROP CONSTRAINT c"),
        ("a> CREATE VIEW w AS SELECT 1 AS n", "a> ALTER VIEW w AS SELECT 2 AS n"),
        ("a> CREATE TRIGGER g BEFORE INSERT ON t FOR EACH ROW SET NEW.v = 1", "a> DROP TRIGGER g"),
        ("a> CREATE PROCEDURE p() DO 1", "a> DROP PROCEDURE p"),
        ("a> RENAME TABLE t TO u", "a> RENAME TABLE u TO t\ncheck> SELECT * FROM t WHERE v"),
        ("a:cache> SET k 1 EX 3600", "a:cache> EXPIRE k 7200"),
        (
            "setup:cache> XADD s 1-1 f v; XGROUP CREATE s g 0\na:cache> XREADGROUP GROUP g c STREAMS s >",
            "a:cache> XACK s g 1-1",
        ),
    ] {
        assert!(
            finding(&format!("{TABLE}{first}\n{second}"), "kill")
                .history
                .iter()
                .any(|it| matches!(it, Event::Command(_)))
        );
    }
}

#[test]
fn a_failure_after_the_last_commit_is_no_finding() {
    is_valid(
        &format!("{TABLE}a> BEGIN; DELETE FROM t\na> COMMIT; SELECT * FROM t\na> SELECT * FROM t"),
        "all",
    );
}

#[test]
fn a_race_inside_a_procedure_is_found() {
    let setup = "setup> CREATE TABLE b (id INT AUTO_INCREMENT PRIMARY KEY)\n\
                 setup> CREATE PROCEDURE book() BEGIN SELECT COUNT(*) INTO @n FROM b; IF @n = 0 THEN INSERT INTO b VALUES (); END IF; END";
    finding(&for_both(setup, "a> CALL book()"), "none");
}

#[test]
fn an_anomaly_that_needs_three_sessions_is_found() {
    let two = format!(
        "{TABLE}a> BEGIN; SELECT SUM(v) FROM t\na> UPDATE t SET v = -11 WHERE id = 1; COMMIT\nb> UPDATE t SET v = 20 WHERE id = 2\n"
    );
    is_valid(&two, "none");
    finding(&format!("{two}c> SELECT v FROM t"), "none");
}

fn drawn_values_are_no_finding(faults: &str, every: usize) {
    let setup = "setup> CREATE TABLE o (id INT AUTO_INCREMENT PRIMARY KEY, n INT, x TEXT, u CHAR(36) DEFAULT (UUID()), \
                 at TIMESTAMP(6) DEFAULT NOW(6) ON UPDATE NOW(6)); INSERT INTO o (n) VALUES (0)\n\
                 setup> CREATE TABLE log (x TEXT); CREATE TABLE k (id INT AUTO_INCREMENT PRIMARY KEY, name INT UNIQUE, n INT)\n\
                 setup> CREATE TRIGGER logs AFTER UPDATE ON k FOR EACH ROW INSERT INTO log VALUES (CONCAT(NEW.id, UUID()))\n\
                 setup> CREATE FUNCTION f() RETURNS DOUBLE RETURN RAND()\n\
                 setup> CREATE PROCEDURE p() BEGIN DECLARE v TEXT DEFAULT SYSDATE(6); \
                 SELECT n INTO @n FROM o WHERE id = 1 FOR UPDATE; INSERT INTO o (x) VALUES (v), (f()); END";
    let all = [
        "a> BEGIN; INSERT INTO o (x) VALUES (RAND()), (CONNECTION_ID())\na> INSERT INTO log VALUES (LAST_INSERT_ID()); COMMIT",
        "a> UPDATE o SET n = n + 1 WHERE id = 1\na> SELECT NOW(6), UUID(), UNIX_TIMESTAMP()",
        "a> BEGIN; UPDATE o SET n = n + 1, x = UUID() WHERE id = 1\na> COMMIT; SELECT RAND()",
        "a> INSERT INTO k (name, n) VALUES (1, 1) ON DUPLICATE KEY UPDATE n = n + 1",
        "a> BEGIN; CALL p()\na> SET @u = UUID(); INSERT INTO log VALUES (@u); COMMIT",
        "a> BEGIN; SELECT id FROM o WHERE id = 1 FOR UPDATE\na> INSERT INTO o (n) SELECT MAX(id) FROM o; COMMIT",
        "a> BEGIN; INSERT INTO o (x) VALUES (MD5(NOW(6)))\na> SELECT n FROM o WHERE id = 1 FOR UPDATE; \
         UPDATE o SET n = n + 1, x = CONCAT('#', LAST_INSERT_ID() + 1000) WHERE id = 1; COMMIT",
        "a:cache> MULTI; XADD s * f v; SET k 1 EX 600; SET brief 1 PX 200; EXEC\na:cache> PTTL k\na:cache> TIME",
    ];
    for steps in all.into_iter().step_by(every) {
        is_valid(&for_both(setup, steps), faults);
    }
}

#[test]
fn generated_ids_times_and_random_values_are_no_finding() {
    drawn_values_are_no_finding("none", 7);
}

#[test]
#[ignore = "nightly"]
fn generated_ids_times_and_random_values_are_no_finding_under_faults() {
    drawn_values_are_no_finding("kill,pause", 1);
}

#[test]
fn a_session_that_takes_the_newest_row_for_its_own_is_found() {
    let setup = "setup> CREATE TABLE o (id INT AUTO_INCREMENT PRIMARY KEY, at DATETIME(6)); CREATE TABLE item (o TEXT)";
    let insert =
        "a> SET TRANSACTION ISOLATION LEVEL READ COMMITTED; BEGIN; INSERT INTO o (at) VALUES (NOW(6))";
    for newest in
        ["MAX(id) FROM o", "id FROM o ORDER BY at DESC LIMIT 1", "CONCAT('#', LPAD(MAX(id), 9, 0)) FROM o"]
    {
        for usage in ["SELECT", "INSERT INTO item SELECT"] {
            finding(&for_both(setup, &format!("{insert}\na> {usage} {newest}; COMMIT")), "none");
        }
    }
}

#[test]
fn a_search_that_has_shown_nothing_is_not_valid() {
    let unknown =
        |verdict| if let SearchVerdict::Unknown(why) = verdict { why } else { panic!("{verdict:?}") };
    let never = unknown(verdict(
        &format!("{TABLE}a> DELETE FROM t\nb> DO 1\nb> INSERT INTO t VALUES (3, 0), (3, 0)"),
        "all",
    ));
    assert!(never.contains("b never succeeds") && never.contains("line 4 gets error 1062"), "{never}");

    let text = format!("{TABLE}a> BEGIN; DELETE FROM t");
    let search = |time| search(&text, &bounds(&text, "all"), Limits { time, ..NO_LIMITS }, &Unobserved);
    assert!(unknown(search(Duration::ZERO).unwrap().verdict).contains("is up"));
    assert_eq!(search(Duration::MAX).unwrap_err().what, "s.plait:2: a ends inside a transaction");
}

#[test]
fn the_finding_does_not_depend_on_the_threads() {
    let text =
        for_both(TABLE, "a> UPDATE t SET v = v + 1 WHERE id = 1\na> UPDATE t SET v = v - 1 WHERE id = 2");
    let [one, five] = [1, 5].map(|threads| {
        format!("{:?}", search(&text, &bounds(&text, "cut"), Limits { threads, ..NO_LIMITS }, &Unobserved))
    });
    assert!(one.contains("Invalid") && one == five);
}

/// Saves each run as if it were a finding, and runs that file.
struct Replayer(String);

impl Observer for Replayer {
    fn ran(&self, recording: &Recording) {
        let finding =
            Finding { cause: Cause::Check, sentence: String::new(), history: recording.history.clone() };
        let saved = finding.scenario(&sessions(&self.0), &[], &str::to_owned);
        assert_eq!(run(&saved, OnMismatch::Stop).map(|run| run.mismatch), Ok(None), "{saved}");
    }
}

#[test]
#[ignore = "nightly"]
fn each_run_can_be_saved_and_repeats_to_the_microsecond() {
    for steps in [
        "a> BEGIN; SELECT v FROM t WHERE id = 1 FOR UPDATE\na> UPDATE t SET v = v + 1; COMMIT; SELECT NOW(6)",
        "a> DO GET_LOCK('a', 1)\na> SELECT RELEASE_LOCK('a'), NOW(6)",
        "a:cache> RPUSH q 1; TIME\na:files> mkdir var/d",
    ] {
        let text = for_both(TABLE, steps) + "\ncheck> SELECT 1\n(1)";
        let exploration = search(&text, &bounds(&text, "all"), NO_LIMITS, &Replayer(text.clone())).unwrap();
        assert!(matches!(exploration.verdict, SearchVerdict::Valid) && exploration.runs_with_fault > 500);
    }
}

#[test]
fn a_waiter_notices_a_release_whose_apply_pauses() {
    for seed in [3, 4] {
        let text = format!(
            "\
$ up --set simulator.rare_paths={seed}
setup> CREATE TABLE t (id INT)
ada> LOCK TABLES t WRITE
ada> UNLOCK TABLES
ben> LOCK TABLES t WRITE
ben> UNLOCK TABLES
"
        );
        let exploration = search(&text, &bounds(&text, "none"), NO_LIMITS, &Unobserved).unwrap();
        assert!(matches!(exploration.verdict, SearchVerdict::Valid), "{exploration:?}");
    }
}
