//! Compares with MariaDB what each kind of statement leaves in its session.
//!
//! `scripts/state` has the statements, and the answers of MariaDB 10.11. If `PLAIT_MARIADB` is the socket of a server, that
//! server answers instead, as `root`; its database `state` is replaced. `PLAIT_GOLDEN=write` then records the answers.

use crate::kit::*;
use plait_base::Now;
use plait_sql::*;
use std::io::Write as _;
use std::process::{Command, Stdio};

const GRID: &str = include_str!("../../scripts/state");

/// These give each state a value that no statement of the grid gives it.
const BEFORE: [&str; 3] = [
    "SET @v = 1, @id = LAST_INSERT_ID(70)",
    "SELECT SQL_CALC_FOUND_ROWS n INTO @n FROM four LIMIT 1",
    "INSERT IGNORE INTO log VALUES (1), (300), (300)",
];
const CAPTURE: &str =
    "DO @rows := ROW_COUNT(), @found := FOUND_ROWS(), @id := LAST_INSERT_ID(), @warnings := @@warning_count";
const REPORT: &str = "SELECT CONCAT('rows=', @rows, ' found=', @found, ' id=', IF(@id = MIN(id), 'new', @id), \
    ' warnings=', @warnings, ' v=', @v) FROM ids";
const DECLARATIONS: &str = "DECLARE x INT DEFAULT 1; DECLARE CONTINUE HANDLER FOR SQLEXCEPTION BEGIN END";

/// A statement in one place: `plain`, `procedure` or `function`.
struct Cell {
    line: usize,
    statement: &'static str,
    place: &'static str,
    recorded: &'static str,
    /// The values that Plait has instead of MariaDB's.
    differences: &'static str,
}

fn cells() -> Vec<Cell> {
    let mut cells = Vec::new();
    let mut statement = "";
    for (line, text) in GRID.lines().enumerate() {
        match text.split_once(' ').unwrap_or((text, "")) {
            (">", rest) => statement = rest,
            (place @ ("plain" | "procedure" | "function"), rest) => {
                let (recorded, differences) = rest.split_once(" | Plait: ").unwrap_or((rest, ""));
                cells.push(Cell { line, statement, place, recorded: recorded.trim(), differences });
            }
            (word, _) => assert!(["", "#", "schema"].contains(&word), "line {}: {text}", line + 1),
        }
    }
    cells
}

/// A session that gives some values of a cell, in the result of its last statement.
struct Probe {
    setup: Vec<String>,
    statements: Vec<&'static str>,
}

impl Cell {
    /// Puts `body` into the cell's place. The client itself sends `first` and `last`.
    fn probe(&self, first: &[&'static str], body: &[&'static str], last: &[&'static str]) -> Probe {
        let schema = GRID.lines().filter_map(|line| line.strip_prefix("schema "));
        let mut setup: Vec<String> = schema.map(str::to_owned).collect();

        let block = format!("BEGIN {DECLARATIONS}; {};", body.join("; "));
        let sent = match self.place {
            "plain" => body,
            "procedure" => {
                setup.push(format!("CREATE PROCEDURE p() {block} END"));
                &["CALL p()"]
            }
            _ => {
                setup.push(format!("CREATE FUNCTION f() RETURNS INT {block} RETURN 1; END"));
                &["DO f()"]
            }
        };
        Probe { setup, statements: [first, sent, last].concat() }
    }

    fn counts(&self) -> Probe {
        self.probe(&[], &[&BEFORE[..], &[self.statement, CAPTURE]].concat(), &[REPORT])
    }

    fn answer(&self, server: impl Fn(&Probe) -> String) -> String {
        let counts = server(&self.counts());
        if self.place == "function" {
            return counts;
        }

        let pending = server(&self.probe(
            &["SET TRANSACTION READ ONLY"],
            &[self.statement],
            &["DELETE FROM log", "SELECT CONCAT('pending=', ROW_COUNT() < 0)"],
        ));
        let open = server(&self.probe(
            &["SET autocommit = 0"],
            &[self.statement],
            &["SET TRANSACTION READ ONLY", "SELECT CONCAT('open=', ROW_COUNT() < 0)"],
        ));
        format!("{counts} {pending} {open}")
    }

    fn expected(&self, of_mariadb: &str) -> String {
        let mut values: Vec<&str> = of_mariadb.split(' ').collect();
        for ours in self.differences.split_whitespace() {
            let (name, _) = ours.split_once('=').expect("a value has a name");
            let theirs = values.iter_mut().find(|it| it.starts_with(name)).expect("the name is known");
            assert_ne!(*theirs, ours, "line {} lists a difference that is none", self.line + 1);
            *theirs = ours;
        }
        values.join(" ")
    }

    fn as_line(&self, of_mariadb: &str) -> String {
        let separator = if self.differences.is_empty() { "" } else { " | Plait: " };
        format!("{:9} {of_mariadb}{separator}{}", self.place, self.differences)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Obstacle {
    None,
    /// Another session has locked all rows of `t`, and releases them once a statement waits.
    Wait,
    /// The other session keeps its locks.
    TimeOut,
    /// Every second commit is refused, so that its statement runs again.
    LostCommit,
}

impl Probe {
    fn in_mariadb(&self, socket: &str) -> String {
        let mut client = Command::new("mariadb");
        client.args(["--no-defaults", "--delimiter=//", "-fNr", "-uroot", "-S", socket]);
        client.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null());
        let mut client = client.spawn().expect("the client starts");

        let parts = [
            "CREATE OR REPLACE DATABASE state",
            "USE state",
            &self.setup.join("//\n"),
            &self.statements.join("//\n"),
        ];
        client
            .stdin
            .take()
            .expect("a pipe")
            .write_all(parts.join("//\n").as_bytes())
            .expect("the client reads");
        let output = client.wait_with_output().expect("the client ends").stdout;
        String::from_utf8_lossy(&output).lines().last().expect("the server answers").to_owned()
    }

    /// Returns `None` if no statement has met the obstacle.
    fn in_plait(&self, obstacle: Obstacle) -> Option<String> {
        let mut cluster = Cluster::with(&[]);
        cluster.nodes.truncate(1);
        let mut session = cluster.session(1);
        for text in &self.setup {
            done(&mut cluster, &mut session, text);
        }

        let mut rival = cluster.session(1);
        if matches!(obstacle, Obstacle::Wait | Obstacle::TimeOut) {
            done(&mut cluster, &mut rival, "BEGIN");
            done(&mut cluster, &mut rival, "UPDATE t SET n = -n");
        }

        let mut now = Now::default();
        let mut meetings = 0;
        let mut last = None;
        for text in &self.statements {
            session.start(Request::Sql { text: (*text).into(), multi: false }).expect("nothing is under way");
            last = loop {
                match cluster.nodes[0].run_as(&mut session, 2, now) {
                    Progress::Reply { reply, .. } => break reply.ok().and_then(|mut it| it.results.pop()),
                    Progress::Order(op) if obstacle != Obstacle::LostCommit || session.is_preparing() => {
                        session.resume(Ok(cluster.order(op)));
                        continue;
                    }
                    Progress::Order(op) if meetings % 2 == 1 => session.resume(Ok(cluster.order(op))),
                    Progress::Order(_) => session.resume(Err(Error::SchemaChanged { table: "t".into() })),
                    Progress::Wait(until) if obstacle == Obstacle::TimeOut => now.mono = until,
                    Progress::Wait(_) => drop(done(&mut cluster, &mut rival, "ROLLBACK")),
                    Progress::Yield => unreachable!("the kit goes on by itself"),
                }
                meetings += 1;
            };
        }

        let Some(StepResult::Rows(rows)) = last else { panic!("{:?} ends without rows", self.statements) };
        (obstacle == Obstacle::None || meetings > 0).then(|| rows.rows.values()[0][0].to_string())
    }
}

#[test]
#[allow(clippy::disallowed_methods)] // The environment only decides who gives the right answers.
fn each_statement_leaves_the_state_that_it_leaves_in_mariadb() {
    let socket = std::env::var("PLAIT_MARIADB").ok();
    let mut lines: Vec<String> = GRID.lines().map(str::to_owned).collect();
    let mut wrong = Vec::new();
    for cell in cells() {
        let theirs = match &socket {
            Some(socket) => cell.answer(|probe| probe.in_mariadb(socket)),
            None => cell.recorded.to_owned(),
        };
        lines[cell.line] = cell.as_line(&theirs);

        let ours = cell.answer(|probe| probe.in_plait(Obstacle::None).expect("there is no obstacle"));
        if ours != cell.expected(&theirs) {
            wrong.push(format!("line {}: {ours}", cell.line + 1));
        }
    }

    if std::env::var("PLAIT_GOLDEN").is_ok_and(|what| what == "write") {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/scripts/state");
        std::fs::write(path, lines.join("\n") + "\n").expect("it can be written");
    }
    assert!(wrong.is_empty(), "Plait differs from scripts/state:\n{}", wrong.join("\n"));
}

#[test]
fn an_attempt_that_does_not_count_leaves_no_trace() {
    let mut waiters = 0;
    for cell in cells() {
        let probe = cell.counts();
        let Some(waited) = probe.in_plait(Obstacle::Wait) else { continue };
        waiters += 1;

        let what = format!("{}: {}", cell.place, cell.statement);
        let expected = cell.expected(cell.recorded);
        let counts = expected.split(" pending").next();
        assert_eq!(Some(&waited[..]), counts, "after a wait, {what}");
        assert_eq!(probe.in_plait(Obstacle::LostCommit).as_deref(), counts, "after a lost commit, {what}");

        // A time-out fails the whole statement that has called a function, so its handler does not run.
        if cell.place != "function" {
            let untouched = format!("rows=-1 found=4 id=70 warnings={} v=1", u8::from(cell.place == "plain"));
            assert_eq!(probe.in_plait(Obstacle::TimeOut), Some(untouched), "after a time-out, {what}");
        }
    }
    assert!(waiters >= 50, "only {waiters} statements have waited");
}
