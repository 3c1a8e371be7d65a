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

    let both = format!("PROCEDURE p() BEGIN START TRANSACTION; {one}; {two}; COMMIT; END");
    is("valid", ON_INNODB, &twice(&format!("; CREATE {both}"), "a> CALL p()"), "Valid on innodb");

    let log = "TABLE log (n INT); CREATE";
    let nested = format!("PROCEDURE q() BEGIN {one}; {two}; END; CREATE PROCEDURE p() CALL q(); CREATE");
    let programs = [
        (format!("FUNCTION f() RETURNS INT BEGIN {one}; {two}; RETURN 1; END"), "DO f()"),
        (
            format!(
                "FUNCTION f(i INT) RETURNS INT BEGIN WHILE i < 2 DO {one}; SET i = i + 1; END WHILE; RETURN 1; END"
            ),
            "DO f(0)",
        ),
        (format!("{nested} FUNCTION f() RETURNS INT BEGIN CALL p(); RETURN 1; END"), "DO f()"),
        (
            format!("{log} TRIGGER g AFTER INSERT ON log FOR EACH ROW BEGIN {one}; {two}; END"),
            "INSERT INTO log VALUES (1)",
        ),
    ];
    for (program, step) in programs {
        let scenario = twice(&format!("; CREATE {program}"), &format!("a> {step}"));
        is("unknown", ON_INNODB, &scenario, "a function or a trigger");
    }

    let long = format!("; CREATE PROCEDURE p(i INT) WHILE i < 60 DO {one}; SET i = i + 1; END WHILE");
    let counted = twice(&long, "a> CALL p(0)") + "check> SELECT n FROM t WHERE n > 120";
    is("unknown", &format!("{ON_INNODB} --preemptions 0"), &counted, "long procedures");

    let need = "; CREATE PROCEDURE need(ok INT) IF NOT ok THEN SIGNAL SQLSTATE '45000'; END IF; DELETE FROM t; DELETE FROM t";
    is("valid", ON_INNODB, &twice(need, &format!("a> CALL need(1)\n{DEPOSIT}")), "Valid on innodb");

    let two_values = format!("$ variables on\n{}", twice("", "a:cache> GET x; GET y INTO @x, @y"));
    is("unknown", ON_INNODB, &two_values, "before an INTO");
}

/// `a` locks in `t` and then the till, and `b` the till and then in `t`.
fn around_till(first: &str, second: &str) -> String {
    format!(
        "setup> CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, u INT UNIQUE, n INT); CREATE TABLE till (n INT)\n\
         setup> INSERT INTO t VALUES (1, 1, 0), (2, 2, 0), (3, 3, 0), (4, 4, 0); INSERT INTO till VALUES (0)\n\
         a> BEGIN; {first}\nb> BEGIN; UPDATE till SET n = n + 1\nb> {second}; COMMIT\n\
         a> UPDATE till SET n = n + 1; COMMIT\ncheck> no deadlock"
    )
}

#[test]
fn a_finding_on_one_server_of_innodb_counts_and_names_it() {
    let upsert = |u: u8| format!("INSERT INTO t (u) VALUES ({u}) ON DUPLICATE KEY UPDATE n = n + 1");
    let ignore = |u: u8| format!("INSERT IGNORE INTO t (u) VALUES ({u})");
    for scenario in [around_till(&upsert(1), &upsert(3)), around_till(&ignore(1), &ignore(3))] {
        is("invalid", ON_INNODB, &scenario, "only MySQL 8.4");
        is("invalid", "--like innodb", &scenario, "only MySQL 8.4");
        is("valid", &format!("{ON_INNODB} --set simulator.server=mariadb"), &scenario, "Valid on innodb");
    }

    let range = around_till("UPDATE t SET n = 1 WHERE id BETWEEN 1 AND 2", "UPDATE t SET n = 1 WHERE id = 3");
    is("invalid", ON_INNODB, &range, "only MariaDB 10.11");
}

#[test]
fn a_difference_that_only_a_run_shows_makes_the_verdict_unknown() {
    let table = "setup> CREATE TABLE t (id INT PRIMARY KEY, k INT, u INT, n INT, KEY (k), UNIQUE (u))\n\
                 setup> INSERT INTO t VALUES (1, 1, 1, 0), (2, 2, 2, 0), (3, 3, 3, 0), (4, 4, 4, 0), (5, 5, 5, 0), (6, 6, 6, 0)";
    let with = |a: &str, b: &str, rule: &str| {
        format!("{table}\na> {a}\nb> {b}\ncheck> SELECT 1 FROM t WHERE n < 0\n{rule}")
    };
    let add = |rest: &str| format!("UPDATE t SET n = n + 1 WHERE {rest}");
    let rule = "check> no deadlock";

    is("unknown", ON_INNODB, &with(&add("k = 1 AND u < 3"), &add("id = 1"), ""), "another index");
    let forced = "UPDATE t FORCE INDEX (k) SET n = n + 1 WHERE k = 1 AND u < 3";
    is("valid", ON_INNODB, &with(forced, &add("id = 1"), ""), "Valid on innodb");

    let reinsert = "BEGIN; DELETE FROM t WHERE id = 1; INSERT INTO t VALUES (7, 7, 1, 0); COMMIT";
    for (a, b, reason) in [
        (add("id < 4"), add("id > 1 ORDER BY id DESC"), "opposite orders"),
        (add("k = 1"), "UPDATE t SET k = 9 WHERE id = 1".to_owned(), "opposite orders"),
        (reinsert.to_owned(), add("id = 5"), "a deleted row"),
        ("REPLACE INTO t VALUES (7, 7, 1, 0)".to_owned(), add("id = 5"), "a deleted row"),
    ] {
        is("unknown", ON_INNODB, &with(&a, &b, rule), reason);
        is("valid", ON_INNODB, &with(&a, &b, ""), "Valid on innodb");
    }

    let upsert = "INSERT INTO t VALUES (7, 7, 1, 0) ON DUPLICATE KEY UPDATE n = n + 1";
    is("unknown", ON_INNODB, &with(upsert, "INSERT INTO t VALUES (7, 7, 7, 0)", ""), "an upsert");
    is("valid", ON_INNODB, &with(upsert, "INSERT INTO t VALUES (8, 8, 8, 0)", ""), "Valid on innodb");

    let guarded = |rest: &str| format!("BEGIN; {}; {}; COMMIT", add("id = 6"), add(rest));
    for (a, b) in [
        (add("id < 4"), add("id > 1")),
        (guarded("id < 4"), guarded("id > 1 ORDER BY id DESC")),
        ("DELETE FROM t WHERE id = 1".to_owned(), "DELETE FROM t WHERE id = 1".to_owned()),
    ] {
        is("valid", ON_INNODB, &with(&a, &b, rule), "Valid on innodb");
    }

    let large = "setup> CREATE TABLE t (id INT PRIMARY KEY, text LONGTEXT); INSERT INTO t VALUES (1, ''), (2, '')\n\
                 a@n1> UPDATE t SET text = REPEAT('x', 2500000)\nok 2\nb@n2> DO 1";
    is("unknown", "--like galera", large, "a large write-set");
}

#[test]
fn a_verdict_that_depends_on_a_doubtful_victim_is_unknown() {
    // Both have written no row, and `b` has fewer locks.
    let upgrade = format!(
        "setup> {TABLE}; {ROWS}\na> BEGIN; SELECT n FROM t WHERE id = 1 LOCK IN SHARE MODE\n\
         b> UPDATE t SET n = 1 WHERE id = 1\nwaits\na> UPDATE t SET n = 2 WHERE id = 1\nok\nb: error 1213"
    );
    is("unknown", "--like galera", &upgrade, "another victim");

    let [one, two] = [1, 2].map(|id| format!("UPDATE t SET n = n + 1 WHERE id = {id}"));
    let equals = format!(
        "setup> {TABLE}; {ROWS}\na> BEGIN; {one}\nb> BEGIN; {two}\na> {two}\nwaits\nb> {one}\nerror 1213"
    );
    is("valid", "--like innodb", &equals, "on innodb");
}

#[test]
fn a_rule_against_deadlocks_compares_no_count_of_select_into() {
    let retested = format!(
        "setup> {TABLE}; {ROWS}\na> UPDATE t SET n = 1 WHERE id = 1 AND n = 0\nb> SELECT id INTO @id FROM t WHERE id = 1 AND n = 0\n\
         b> UPDATE t SET n = 2 WHERE id = @id AND n = 0\ncheck> no deadlock"
    );
    is("valid", ON_INNODB, &retested, "Valid on innodb");
    is("invalid", ON_INNODB, &retested.replace("@id AND n = 0", "@id"), "add a check of the data");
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
