//! Scenarios that run in the order of their lines.

use crate::{examples, parse, repository, run};
use plait_scenario::OnMismatch;
use plait_words::fail::Code;
use plait_words::fault::WORDS;

const TABLE: &str = "setup> CREATE TABLE t (id INT PRIMARY KEY, v INT); INSERT INTO t VALUES (1, 0)\n";

#[track_caller]
pub fn passes(text: &str) {
    assert_eq!(run(text, OnMismatch::Stop).map(|run| run.mismatch), Ok(None), "{text}");
}

#[test]
fn each_example_passes() {
    for (_, text) in examples("") {
        passes(&text);
    }
}

#[test]
fn the_scenarios_of_the_guide_pass() {
    let pages = ["README.md", "docs/tutorial.md", "docs/guides/scenarios.md"];
    let guide = pages.map(|page| std::fs::read_to_string(repository().join(page)).unwrap()).concat();
    let blocks = guide.split("```").filter_map(|block| block.strip_prefix("text\n"));
    let scenarios: Vec<&str> = blocks.filter(|block| block.contains("setup")).collect();

    assert_eq!(scenarios.len(), 7);
    scenarios.into_iter().for_each(passes);
}

#[test]
fn the_majority_serves_after_each_fault_of_each_role() {
    for fault in WORDS {
        for role in ["leader", "follower"] {
            // Only writes show that a disk is slow. The leader then hands over, and ends its connections to the cache.
            let count = if (fault, role) == ("slow-disk", "leader") { "(1) or unknown" } else { "(1)" };
            passes(&format!(
                "{TABLE}$ {fault} {role}\na@n3> UPDATE t SET v = 1\nok 1\na:cache> INCR k\n{count}\na:files> write var/f x\nok\n\
                 $ heal\n$ up\ncheck@n1> SELECT v FROM t\n(1)\ncheck:files@n2> cat var/f\n(x)"
            ));
        }
    }
}

#[test]
fn a_kill_inside_a_step_leaves_its_outcome_unknown_in_each_service() {
    for (service, write, read, before) in [
        ("sql", "UPDATE t SET v = 1", "SELECT v FROM t", "(0)"),
        ("cache", "INCR k", "GET k", "(NULL)"),
        ("files", "write var/f 1", "cat var/f", "error ENOENT"),
    ] {
        for (moment, after) in [("--before-commit", before), ("--before-reply", "(1)")] {
            for node in ["n1", "n2"] {
                passes(&format!(
                    "{TABLE}$ kill {node} {moment}\na:{service}@{node}> {write}\nunknown\n$ up\ncheck:{service}> {read}\n{after}"
                ));
            }
        }
    }
}

#[test]
fn a_wrong_answer_fails_at_its_line() {
    for (lines, line, actual) in [
        ("a> SELECT v FROM t\n(1)", 2, "(0)"),
        ("a> SELECT v FROM t\nwaits", 2, "(0)"),
        ("a> SELECT v FROM nothing", 2, "error 1146"),
        (
            "setup> CREATE PROCEDURE p() DO SLEEP(4)\na> CALL p(); UPDATE t SET v = 1\ncheck> SELECT v FROM t WHERE v\nb> DO 1",
            4,
            "(1)",
        ),
        ("a> DO 1\na: ok", 3, ""),
        ("a:cache> SET k x; MULTI; INCR k; EXEC", 2, "error ERR"),
        ("check> SELECT v FROM nothing", 2, "error 1146"),
        ("check> SELECT v FROM t", 2, "(0)"),
        ("a> BEGIN; DELETE FROM t\n$ restart n1\na@n1> COMMIT", 4, "disconnected"),
        ("a> BEGIN; INSERT INTO t VALUES (2, 0)\nb> INSERT INTO t VALUES (2, 0)\na> COMMIT", 3, "error 1062"),
        ("a> BEGIN; DELETE FROM t\nb> DELETE FROM t\nwaits", 3, "error 1205"),
    ] {
        let mismatch = run(&format!("{TABLE}{lines}"), OnMismatch::Stop).expect(lines).mismatch.expect(lines);
        assert!(mismatch.place.line == line && mismatch.actual.starts_with(actual), "{lines}: {mismatch:?}");
    }
}

#[test]
fn a_line_that_cannot_be_run_is_bad_input() {
    for (lines, start) in [
        ("setup> INSERT INTO t VALUES (1, 0)\na> DO 1", "2: the set-up fails"),
        ("setup> BEGIN; DELETE FROM t\na> DO 1", "2: the set-up ends inside a transaction"),
        ("$ up --set limits.lease=1s\na> DO 1", "2: the simulator can't set"),
        ("a:cache> BLPOP queue 0", "2: a waits for ever"),
        ("$ kill n2\n$ kill n2\na> DO 1", "3: nothing is done to n2"),
        ("$ kill all\n$ kill leader\na> DO 1", "3: no node leads"),
        ("$ kill n1 --in-commit\na> DO 1", "2: this fault can't be made"),
        ("a@n1> BEGIN; DELETE FROM t\na@n2> COMMIT", "3: a can't move"),
        ("$ kill n1 n2\ncheck> SELECT v FROM t", "3: this check can't be made"),
        ("check> DELETE FROM t", "2: this check can't be made"),
        ("setup:cache> MULTI; SET k 1\na> DO 1", "2: the set-up ends inside a transaction"),
    ] {
        let fail = run(&format!("{TABLE}{lines}"), OnMismatch::Stop).err().expect(lines);
        assert!(
            fail.what.starts_with(&format!("s.plait:{start}")) && fail.code == Code::Usage,
            "{lines}: {fail:?}"
        );
    }
}

#[test]
fn an_update_changes_only_wrong_and_missing_answers() {
    let update = |text: &str| parse(text).updated(&run(text, OnMismatch::Continue).unwrap().history);
    let old = "a> BEGIN; SELECT * FROM t FOR UPDATE\n(*, 0)  # any id\nb> SELECT v\n  FROM t FOR UPDATE\n\n\
               a> UPDATE t SET v = 5\n# why\nerror 1213\na: ok\na> COMMIT\ncheck> SELECT v FROM t\n(7)\n";
    let new = "a> BEGIN; SELECT * FROM t FOR UPDATE\n(*, 0)  # any id\nb> SELECT v\n  FROM t FOR UPDATE\nwaits\n\n\
               a> UPDATE t SET v = 5\n# why\nok 1\na> COMMIT\nb: (5)\ncheck> SELECT v FROM t\n(7)\n";

    assert_eq!(update(&format!("{TABLE}{old}")), format!("{TABLE}{new}"));
    assert_eq!(update(&format!("{TABLE}{new}")), format!("{TABLE}{new}"));
    assert_eq!(update("a> SELECT UUID(), 2\n(*, 1)  # why"), "a> SELECT UUID(), 2\n(*, 2)  # why\n");

    let blocked = format!("{TABLE}a> BEGIN; DELETE FROM t\nok\nb> DELETE FROM t\nok 7\na> ROLLBACK\n");
    assert_eq!(update(&update(&blocked)), blocked.replace("ok 7", "waits") + "b: ok 1\n");
}

#[test]
fn the_cluster_has_agreed_on_its_rules_before_the_first_step() {
    let fail =
        run("$ kill n1 --in-commit\na> DO SLEEP(0.2)", OnMismatch::Stop).err().expect("no entry comes");
    assert_eq!(fail.what, "s.plait:1: this fault can't be made");
}

#[test]
#[ignore = "nightly"]
fn an_endless_loop_is_bad_input() {
    for step in
        ["a> CREATE PROCEDURE p() LOOP SET @a = 1; END LOOP; CALL p()", "a:cache> EVAL 'while true do end' 0"]
    {
        assert_eq!(run(step, OnMismatch::Stop).err().expect(step).what, "s.plait:1: a waits for ever");
    }
}

#[test]
fn a_variable_can_follow_each_operator_without_a_space() {
    for operator in [
        "<", ">", "=", "<=", ">=", "<>", "!=", "<=>", "+", "-", "*", "/", "%", "^", "&", "|", "<<", ">>",
        "&&", "||",
    ] {
        let same = |name: &str| format!("(6{operator}{name}) = (6 {operator} {name})");
        passes(&format!(
            "a> SET @min = 7; SELECT {}, {}\n(1, 1)",
            same("@min"),
            same("@@session.autocommit")
        ));
    }
}

#[test]
fn two_sessions_can_make_one_definition_at_once_if_it_may_exist() {
    for (kind, rest) in [("TABLE", "(id INT)"), ("VIEW", "AS SELECT 1"), ("PROCEDURE", "() DO 1")] {
        for sql in
            [format!("CREATE OR REPLACE {kind} t {rest}"), format!("CREATE {kind} IF NOT EXISTS t {rest}")]
        {
            let text = format!("ada@n2> {sql}\n& ben@n3> {sql}\n");
            assert_eq!(run(&text, OnMismatch::Stop).unwrap().mismatch, None, "{text}");
        }
    }
}

#[test]
fn a_handler_inside_a_statement_does_not_hide_a_conflict() {
    let body = "DECLARE CONTINUE HANDLER FOR SQLEXCEPTION BEGIN END; UPDATE t SET v = v + 1 WHERE id = 1";
    for statement in ["DO f()", "INSERT INTO u VALUES (1)"] {
        let text = format!(
            "\
setup> CREATE TABLE t (id INT PRIMARY KEY, v INT); INSERT INTO t VALUES (1, 0); CREATE TABLE u (id INT)
setup> CREATE FUNCTION f() RETURNS INT BEGIN {body}; RETURN 1; END
setup> CREATE TRIGGER g AFTER INSERT ON u FOR EACH ROW BEGIN {body}; END
ada> BEGIN; SELECT * FROM u
ben> UPDATE t SET v = 10
ada> {statement}; COMMIT
check> SELECT v FROM t
(11)
"
        );
        assert_eq!(run(&text, OnMismatch::Stop).unwrap().mismatch, None, "{text}");
    }
}
