//! The errors that a search meets: their counts, deadlocks with their locks, and mistakes in the file.

use crate::exploring::{TABLE, finding, for_both, is_valid, verdict};
use crate::servers::on;
use crate::{NO_LIMITS, Unobserved, bounds, search, sessions};
use plait_explore::{Cause, ErrorTally, SearchVerdict};

const CROSSED: &str = "a> BEGIN; UPDATE t SET v = v + 1 WHERE id = 1\na> UPDATE t SET v = v + 1 WHERE id = 2; COMMIT\n\
                       b> BEGIN; UPDATE t SET v = v + 1 WHERE id = 2\nb> UPDATE t SET v = v + 1 WHERE id = 1; COMMIT\n";

fn errors(text: &str) -> ErrorTally {
    let exploration = search(text, &bounds(text, "none"), NO_LIMITS, &Unobserved).unwrap();
    assert!(matches!(exploration.verdict, SearchVerdict::Valid), "{exploration:?}");
    exploration.errors
}

#[test]
fn a_deadlock_is_counted_and_told_with_its_locks() {
    for like in ["innodb", "galera", "plait"] {
        let tally = errors(&on(like, &format!("{TABLE}{CROSSED}")));
        let example = &tally.0[ErrorTally::DEADLOCK].example;

        assert!(tally.deadlocks() > 0);
        for part in ["exclusive lock on row 1 of t", "exclusive lock on row 2 of t"] {
            assert!(example.contains(part), "{like}: {example}");
        }
    }
}

#[test]
fn each_kind_of_deadlock_is_found_on_one_server() {
    let child = "setup> CREATE TABLE c (t INT, FOREIGN KEY (t) REFERENCES t (id))\n";
    for (steps, lock) in [
        (
            "a> BEGIN; SELECT v FROM t WHERE id = 5 FOR UPDATE\na> INSERT INTO t VALUES (5, 0); COMMIT",
            "that gap",
        ),
        ("a> BEGIN; SELECT v FROM t LOCK IN SHARE MODE\na> UPDATE t SET v = v + 1; COMMIT", "a shared lock"),
        ("a> BEGIN; INSERT INTO c VALUES (1)\na> UPDATE t SET v = v + 1 WHERE id = 1; COMMIT", "foreign key"),
    ] {
        let text = on("innodb", &(for_both(&format!("{TABLE}{child}"), steps) + "\ncheck> no deadlock"));
        let found = finding(&text, "none");

        let table = found.table(&sessions(&text)).split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(found.cause == Cause::Error && table.contains(lock), "{table}");
    }
}

/// The two examples in MySQL's manual, under "Locks Set by Different SQL Statements in InnoDB".
#[test]
fn two_sessions_that_wait_to_insert_one_key_have_a_deadlock() {
    for (first, row) in [
        ("a> BEGIN; INSERT INTO u VALUES (3, 3)\na> ROLLBACK", "(3, 3)"),
        ("a> BEGIN; INSERT INTO u VALUES (3, 3)\na> ROLLBACK", "(CONNECTION_ID() + 9, 3)"),
        ("a> BEGIN; DELETE FROM u WHERE id = 1\na> COMMIT", "(1, 1)"),
    ] {
        let insert = |name| format!("{name}> BEGIN; INSERT INTO u VALUES {row}\n{name}> ROLLBACK\n");
        let setup = "setup> CREATE TABLE u (id INT PRIMARY KEY, k INT UNIQUE); INSERT INTO u VALUES (1, 1)";
        let text =
            on("innodb", &format!("{setup}\n{first}\n{}{}check> no deadlock", insert("b"), insert("c")));
        assert_eq!(finding(&text, "none").cause, Cause::Error);
    }
}

#[test]
fn a_line_forbids_only_its_own_kind_of_error() {
    let twice = on("innodb", &for_both(TABLE, "a> INSERT INTO t VALUES (3, 0)"));
    assert_eq!(errors(&twice).0.keys().collect::<Vec<_>>(), ["error 1062"]);

    for rule in ["no error", "no error 1062"] {
        assert_eq!(finding(&format!("{twice}\ncheck> {rule}"), "none").cause, Cause::Error);
    }
    for rule in ["no deadlock", "no error 1213"] {
        is_valid(&format!("{twice}\ncheck> {rule}"), "all");
    }
}

#[test]
fn a_mistake_in_any_order_is_no_valid_verdict() {
    for (statement, code) in
        [("UPDATE t SET vv = 1", 1054), ("DELETE FROM nothing", 1146), ("CALL q()", 1305)]
    {
        let text = format!(
            "{TABLE}setup> CREATE PROCEDURE p() IF (SELECT MAX(v) FROM t) THEN {statement}; END IF\n\
             a> CALL p()\nb> UPDATE t SET v = 6\ncheck> SELECT v FROM t WHERE v < 0"
        );
        let SearchVerdict::Unknown(why) = verdict(&text, "all") else { panic!("{text}") };
        assert!(why.contains("has a mistake") && why.contains(&format!("line 3 gets error {code}")), "{why}");
    }
}

#[test]
fn a_check_that_fails_without_a_race_is_told_apart() {
    let spend =
        for_both(TABLE, "a> SELECT v INTO @v FROM t WHERE id = 1\na> UPDATE t SET v = v - 1 WHERE @v = 0");
    assert!(finding(&format!("{spend}\ncheck> SELECT v FROM t WHERE v < 0"), "none").is_serial());
    assert!(!finding(&format!("{spend}\ncheck> SELECT v FROM t WHERE v < -1"), "none").is_serial());
}
