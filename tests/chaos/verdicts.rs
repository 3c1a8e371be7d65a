//! `plait test` has one verdict for its text, its exit code, its JSON and JUnit, and calls valid only what it has tried.

use crate::scenarios::Folder;

const TABLE: &str = "CREATE TABLE t (id INT PRIMARY KEY, n INT)";
const ROWS: &str = "INSERT INTO t VALUES (1, 0), (2, 0)";
const EXPLORE: &str = "--explore --faults none";
const ON_INNODB: &str = "--explore --faults none --like innodb";
const DEPOSIT: &str = "a> BEGIN; SELECT n INTO @n FROM t WHERE id = 1 FOR UPDATE\n\
                       a> UPDATE t SET n = @n + 1 WHERE id = 1; COMMIT";

/// A scenario in which `a` and `b` take the same steps. `more` follows the definition of the table.
fn twice(more: &str, steps: &str) -> String {
    format!(
        "setup> {TABLE}{more}\nsetup> {ROWS}\n{steps}\n{}\n",
        steps.replace("a>", "b>").replace("a:", "b:")
    )
}

/// Checks that all four forms of the verdict are `expected`, and that the text has the `reason`.
#[track_caller]
fn is(expected: &str, options: &str, scenario: &str, reason: &str) {
    let (code, totals, problems) = match expected {
        "valid" => (0, "1 passed, 0 failed", r#"failures="0" errors="0""#),
        "invalid" => (1, "0 passed, 1 failed", r#"failures="1" errors="0""#),
        _ => (3, "0 passed, 0 failed, 1 unknown", r#"failures="0" errors="1""#),
    };
    let first_words =
        [("valid", ["ok", "Valid"]), ("invalid", ["FAILED", "Invalid"]), ("unknown", ["UNKNOWN", "Unknown"])];
    let (_, first_words) = first_words.iter().find(|(word, _)| *word == expected).expect("a verdict");

    let name = std::thread::current().name().expect("a test has a name").replace("::", "-");
    let folder = Folder::with(&name, &[("s.plait", scenario)]);
    println!("{scenario}");
    let text = folder.test(format!("s.plait --junit s.xml {options}").trim_end(), code).out;
    assert!(first_words.iter().any(|word| text.starts_with(word)), "{text}");
    assert!(text.contains(reason) && text.lines().last() == Some(totals), "{text}");
    assert!(folder.read("s.xml").contains(problems), "{text}");

    let document = folder.test(format!("s.plait --json {options}").trim_end(), code).json();
    let file = &document["scenarios"][0];
    assert_eq!([&document["verdict"], &file["verdict"]], [expected; 2]);
    assert!(file["servers"].as_array().expect("a list").iter().any(|row| row["verdict"] == expected));
}

#[test]
fn the_worst_server_decides() {
    let unlocked = twice("", &DEPOSIT.replace(" FOR UPDATE", ""));
    is("invalid", EXPLORE, &unlocked, "Invalid on innodb and galera");
    is("valid", &format!("{EXPLORE} --like plait"), &unlocked, "Valid on plait");
    is("valid", EXPLORE, &twice("", DEPOSIT), "Valid: ");

    let named_lock = "a@n1> SELECT GET_LOCK('l', 0)\n(1)\nb@n2> SELECT GET_LOCK('l', 0)\n(0)";
    is("invalid", "", named_lock, "galera  fails in line 3");
    is("invalid", "--update", named_lock, "galera  fails in line 3");
    is("valid", "--like innodb", named_lock, "on innodb");

    let waits_on_one_server =
        format!("setup> {TABLE}; {ROWS}\na@n1> BEGIN; DELETE FROM t\nb@n2> DELETE FROM t");
    is("invalid", "", &waits_on_one_server, "innodb  fails");
}

#[test]
fn each_server_gets_the_faults_that_it_can_have() {
    // Redis's failover loses the write that a partition has kept from the replicas.
    let counted = "a:cache> INCR k\na:cache> GET k";
    is("invalid", "--explore --faults cut", counted, "Invalid on galera");
    is("valid", "--explore --faults cut --like plait", counted, "Valid on plait");
}

#[test]
fn a_scenario_about_a_cluster_makes_no_claim_about_one_server() {
    for fault in ["$ cut n3", "$ kill leader"] {
        is("valid", "", &format!("{fault}\na@n2> SELECT 1\n(1)"), "not for innodb");
    }
    is("valid", "", "$ kill leader\n$ up\na@n2> SELECT 1\n(1)", "the same on innodb, galera and plait");
}

#[test]
fn each_known_difference_of_the_imitations_makes_the_verdict_unknown() {
    let dirty = "SET TRANSACTION ISOLATION LEVEL READ UNCOMMITTED";
    let of_steps = [
        "ALTER TABLE t COMMENT 'x'",
        "TRUNCATE t",
        "CREATE INDEX IF NOT EXISTS i ON t (n)",
        "LOCK TABLE t WRITE; UNLOCK TABLES",
        "SELECT n FROM t FOR UPDATE SKIP LOCKED",
        dirty,
        "SET tx_isolation = 'READ-UNCOMMITTED'",
        "BEGIN; SAVEPOINT s; DELETE FROM t; ROLLBACK TO s; COMMIT",
        "DO GET_LOCK('x', 0), GET_LOCK('y', 0), RELEASE_ALL_LOCKS()",
    ];
    for step in of_steps {
        is("unknown", "--like innodb", &twice("", &format!("a> {step}")), "not imitated");
    }

    let of_setup = [
        " ENGINE=MyISAM",
        " ENGINE 'Aria'",
        " /*!40101 engine = `memory` */",
        "; ALTER TABLE t ENGINE=MyISAM",
    ];
    for engine in of_setup {
        is("unknown", ON_INNODB, &twice(engine, DEPOSIT), "not imitated");
    }

    let in_procedure = twice("; CREATE PROCEDURE p() SELECT n FROM t FOR UPDATE SKIP LOCKED", "a> CALL p()");
    is("unknown", ON_INNODB, &in_procedure, "not imitated");
    let by_option = format!("{ON_INNODB} --set sql.transaction_isolation=READ-UNCOMMITTED");
    is("unknown", &by_option, &twice("", DEPOSIT), "not imitated");

    let myisam = twice(" ENGINE=MyISAM", DEPOSIT);
    is("unknown", EXPLORE, &myisam, "Unknown on innodb and galera");
    is("unknown", "", &myisam, "not imitated");
    is("valid", &format!("{EXPLORE} --like plait"), &myisam, "Valid on plait");
}

#[test]
fn words_that_only_resemble_a_difference_leave_it_valid() {
    let unused = "; CREATE TABLE old (id INT) ENGINE=MyISAM; CREATE PROCEDURE p() TRUNCATE old";
    let steps = "a> SELECT TRUNCATE(id, 0) AS skip, 'DROP TABLE' FROM t; SHOW TABLES\n\
                 a> BEGIN; UPDATE t SET n = n + 1; SAVEPOINT s; ROLLBACK TO s; COMMIT";
    is("valid", ON_INNODB, &twice(unused, steps), "Valid on innodb");
}

#[test]
fn a_race_inside_a_step_is_found_or_makes_the_verdict_unknown() {
    let [one, two] = [1, 2].map(|id| format!("UPDATE t SET n = n + 1 WHERE id = {id}"));
    let crossed = format!(
        "setup> {TABLE}; {ROWS}\na> BEGIN; {one}; {two}; COMMIT\nb> BEGIN; {two}; {one}; COMMIT\ncheck> no deadlock"
    );
    is("invalid", ON_INNODB, &crossed, "ends with a deadlock");
    is("valid", ON_INNODB, &twice("", &format!("a> BEGIN; {one}; {two}; COMMIT")), "Valid on innodb");
    is("invalid", ON_INNODB, &twice("", "a:cache> EXISTS k; SET k 1"), "No serial run");
    is("invalid", ON_INNODB, &twice("", "a:files> ls var; write var/f 1"), "No serial run");

    let programs = [
        (format!("PROCEDURE p() BEGIN START TRANSACTION; {one}; {two}; COMMIT; END"), "CALL p()"),
        (format!("PROCEDURE p() IF EXISTS (SELECT 1 FROM t) THEN {one}; END IF"), "CALL p()"),
        (format!("PROCEDURE q() {one}; CREATE PROCEDURE p() BEGIN CALL q(); CALL q(); END"), "CALL p()"),
        (format!("PROCEDURE p(i INT) WHILE i < 2 DO {one}; SET i = i + 1; END WHILE"), "CALL p(0)"),
        (format!("FUNCTION f() RETURNS INT BEGIN {one}; {two}; RETURN 1; END"), "DO f()"),
    ];
    for (program, step) in programs {
        is(
            "unknown",
            ON_INNODB,
            &twice(&format!("; CREATE {program}"), &format!("a> {step}")),
            "stored program",
        );
    }

    let need = "; CREATE PROCEDURE need(ok INT) IF NOT ok THEN SIGNAL SQLSTATE '45000'; END IF; DELETE FROM t; DELETE FROM t";
    is("valid", ON_INNODB, &twice(need, &format!("a> CALL need(1)\n{DEPOSIT}")), "Valid on innodb");

    let two_values = format!("$ variables on\n{}", twice("", "a:cache> GET x; GET y INTO @x, @y"));
    is("unknown", ON_INNODB, &two_values, "before an INTO");
}

#[test]
fn a_fault_that_was_asked_for_and_not_made_makes_the_verdict_unknown() {
    is(
        "unknown",
        "--explore --faults expire",
        "a:cache> SET k 1 EX 60\na:cache> GET k",
        "the expiry of a key",
    );
    is("unknown", EXPLORE, "$ clock n1 +5s\na> DO 1", "`clock`");
    is("unknown", "--explore --for 1ms", &twice("", DEPOSIT), "The time of");
}

#[test]
fn a_misspelt_check_is_refused() {
    for (at, line) in ["check1> SELECT 1", "check> no error ERRROR", "check> no deadlok"].iter().enumerate() {
        let folder = Folder::with(&format!("misspelt-{at}"), &[("s.plait", &format!("a> DO 1\n{line}"))]);
        assert_eq!(folder.test("--json s.plait", 2).json()["verdict"], "error");
    }
}
