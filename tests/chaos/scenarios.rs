//! `plait test` as a command: its files, its output and its exit codes. `plait-explore` tests the verdicts themselves.

use plait_tests::cluster::{Ran, binary, run};
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(600);

pub struct Folder(pub PathBuf);

impl Folder {
    pub fn with(name: &str, files: &[(&str, &str)]) -> Folder {
        let folder = std::env::temp_dir().join(format!("plait-{}-scenarios-{name}", std::process::id()));
        for (name, text) in files {
            let path = folder.join(name);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, text).unwrap();
        }
        Folder(folder)
    }

    /// Runs a command of `plait` here, and checks its exit code.
    #[track_caller]
    pub fn plait(&self, line: &str, code: i32) -> Ran {
        let ran = run(Command::new(binary("plait")).args(line.split(' ')).current_dir(&self.0), LIMIT);
        assert_eq!(ran.code, Some(code), "{line}: {}{}", ran.out, ran.err);
        ran
    }

    #[track_caller]
    pub fn test(&self, line: &str, code: i32) -> Ran {
        self.plait(&format!("test {line}"), code)
    }

    /// Checks only the exit code.
    #[track_caller]
    fn check(&self, line: &str, code: i32) {
        let _ = self.test(line, code);
    }

    pub fn read(&self, name: &str) -> String {
        std::fs::read_to_string(self.0.join(name)).unwrap()
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.0);
    }
}

#[test]
fn a_failure_shows_its_line_and_an_update_ends_it() {
    let wrong = "\u{feff}a> SELECT 1 UNION SELECT '<2>'\r\n(1)\r\n(3)\r\n";
    let folder = Folder::with(
        "update",
        &[("s/good.plait", "a> DO 1"), ("s/more/wrong.plait", wrong), ("typo", "$ kil n1")],
    );

    let text = folder.test("s --junit out/results.xml", 1).out;
    assert!(
        text.contains("FAILED  s/more/wrong.plait:1: ") && text.contains("- (3)\n      + ('<2>')"),
        "{text}"
    );
    assert!(folder.read("out/results.xml").contains(r#"tests="2" failures="1" errors="0""#));

    let document = folder.test("--json s typo", 2).json();
    assert_eq!([0, 1, 2].map(|at| &document["scenarios"][at]["verdict"]), ["valid", "invalid", "error"]);

    assert!(folder.test("--update s", 0).out.contains("wrong.plait (updated)"));
    assert_eq!(folder.read("s/more/wrong.plait"), wrong.replace("(3)", "('<2>')"));
    assert_eq!(folder.read("s/good.plait"), "a> DO 1");
}

#[test]
fn a_finding_is_the_same_each_time_and_finds_its_schema() {
    let scenario =
        "setup> SOURCE db/schema.sql\na> INSERT INTO t VALUES (UUID())\na> INSERT INTO t VALUES (NOW(6))";
    let folder = Folder::with(
        "finding",
        &[("s/half.plait", scenario), ("s/db/schema.sql", "CREATE TABLE t (v TEXT);")],
    );

    assert_eq!(folder.test("--explore s", 1).out, folder.test("--explore s --jobs 1", 1).out);
    assert!(folder.test("plait-findings", 1).out.contains("No serial run with all or nothing of a"));
    assert!(folder.test("--explore --faults none .", 0).out.contains("1 passed"));

    assert!(folder.test("--explore s --save s", 1).out.contains("s/half.finding.plait"));
    assert_eq!(folder.read("s/half.plait"), scenario);
}

#[test]
fn the_verdict_has_a_row_for_each_server_and_the_worst_or_the_named_one_decides() {
    let lost = "setup> CREATE TABLE t (v INT PRIMARY KEY, n INT); INSERT INTO t VALUES (1, 0)\n\
                a> BEGIN; SELECT n INTO @n FROM t\na> UPDATE t SET n = @n + 1; COMMIT\n\
                b> BEGIN; SELECT n INTO @n FROM t\nb> UPDATE t SET n = @n + 1; COMMIT";
    let named = format!("$ up --like innodb\n{lost}");
    let folder = Folder::with("like", &[("lost.plait", lost), ("named.plait", &named)]);

    let text = folder.test("--explore --faults none lost.plait", 1).out;
    assert!(text.starts_with("Invalid on innodb and galera") && text.contains("@n = 0"), "{text}");

    let document = folder.test("--explore --faults none --json lost.plait", 1).json();
    let servers = &document["scenarios"][0]["servers"];
    assert_eq!([0, 1, 2].map(|at| &servers[at]["like"]), ["innodb", "galera", "plait"]);
    assert_eq!([0, 1, 2].map(|at| &servers[at]["verdict"]), ["invalid", "invalid", "valid"]);

    for line in
        ["--explore --like galera lost.plait", "--explore named.plait", "plait-findings/lost.innodb.plait"]
    {
        folder.check(line, 1);
    }
    folder.check("--explore --faults none --like plait named.plait", 0);
    folder.check("--explore --faults none --like plait --forbid 1213 named.plait", 1);
    for line in [
        "--like oracle",
        "--like innodb --set read=local",
        "--explore --like innodb --faults cut",
        "--forbid DEDLOCK",
    ] {
        folder.check(&format!("{line} lost.plait"), 2);
    }
}

#[test]
#[cfg(feature = "zoo")]
fn exploring_finds_the_double_sale_if_locks_are_not_certified() {
    // Without the waits between nodes, only certification keeps the buyers apart.
    let text = include_str!("../scenarios/locking/last-seat.plait");
    let text = text.replace("--like plait", "--like plait --set limits.row_queues=off");
    let folder = Folder::with("seat", &[("seat.plait", &text)]);

    let found = folder.test("--explore --bug LockLeavesNoMark seat.plait", 1).out;
    assert!(found.contains("gets (2), and must get no rows"), "{found}");
    assert!(folder.test("--bug LockLeavesNoMark plait-findings", 1).out.contains("the check fails"));
}
