//! Sessions of one server that take turns. A turn ends when each statement has its answer, or waits for a lock.

use plait_tests::raw::{COM_QUERY, Raw, Told, response};
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

const LIMIT: Duration = Duration::from_secs(40);
/// How long an answer is awaited before the server is asked whether its statement waits.
const GLANCE: Duration = Duration::from_millis(3);

/// The answers that have come during a turn, by their sessions.
pub type Answers = BTreeMap<char, String>;

pub struct Stage {
    port: u16,
    is_mariadb: bool,
    monitor: Raw,
    sessions: BTreeMap<char, Raw>,
    /// The sessions whose answers are missing.
    pub waiting: Vec<char>,
}

fn connect(port: u16) -> Raw {
    let (mut raw, salt) = Raw::greeted(port);
    raw.send(1, &response(&salt)).expect("it listens");
    assert_eq!(raw.told(), Told::Ok, "a login");
    raw
}

/// Reads an answer, if it comes soon.
fn answer(raw: &mut Raw) -> Option<String> {
    let mut start = [0; 6];
    raw.stream.set_read_timeout(Some(GLANCE)).expect("a socket");
    let peeked = raw.stream.peek(&mut start);
    raw.stream.set_read_timeout(Some(LIMIT)).expect("a socket");
    peeked.ok()?;
    Some(match raw.told() {
        // The number of affected rows follows the header and the first byte.
        Told::Ok => format!("ok {}", start[5]),
        Told::Rows(rows) => {
            let row = |row: &Vec<Option<String>>| {
                row.iter().map(|it| it.as_deref().unwrap_or("NULL")).collect::<Vec<_>>().join(" ")
            };
            format!("({})", rows.iter().map(row).collect::<Vec<_>>().join(", "))
        }
        Told::Error(code, _, text) if code == 1020 || text.contains("innodb_snapshot_isolation") => {
            "newer row".into()
        }
        Told::Error(1213, _, text) if !text.contains("seqno") => "deadlock".into(),
        Told::Error(code, ..) => format!("error {code}"),
        Told::Gone => panic!("the server has closed a connection"),
    })
}

impl Stage {
    pub fn new(port: u16, is_mariadb: bool) -> Stage {
        Stage { port, is_mariadb, monitor: connect(port), sessions: BTreeMap::new(), waiting: Vec::new() }
    }

    /// Gives MariaDB Plait's default. Returns false if it lacks the variable.
    pub fn has_snapshot_isolation(&mut self) -> bool {
        self.monitor
            .query("SET GLOBAL innodb_snapshot_isolation = ON, GLOBAL innodb_flush_log_at_trx_commit = 0")
            == Told::Ok
    }

    /// Ends all sessions, and drops their tables.
    pub fn clear(&mut self) {
        self.sessions.clear();
        self.waiting.clear();
        plait_tests::wait::until("no session waits", LIMIT, || {
            self.has_waiting(0).then_some(()).ok_or_else(String::new)
        });
        self.monitor.ok("DROP TABLE IF EXISTS t, u, c, p, cs, other");
        // This snapshot keeps InnoDB from purging deleted rows, which would change its gaps at some unknown time.
        self.monitor.ok("START TRANSACTION WITH CONSISTENT SNAPSHOT");
    }

    fn last_cell(&mut self, query: &str) -> String {
        let Told::Rows(mut rows) = self.monitor.query(query) else { panic!("{query} gives no rows") };
        rows.pop().and_then(|mut row| row.pop()?).expect("it has a value")
    }

    /// Returns whether exactly so many statements wait for locks.
    fn has_waiting(&mut self, count: usize) -> bool {
        // InnoDB's counter still has a session that was woken, and its report has one that is about to find a deadlock.
        let reported = |report: String| {
            report.rsplit("\nTRANSACTIONS\n").next().map(|it| it.matches("\nLOCK WAIT").count())
        };
        self.last_cell("SHOW GLOBAL STATUS LIKE 'Innodb_row_lock_current_waits'") == count.to_string()
            && (!self.is_mariadb || reported(self.last_cell("SHOW ENGINE INNODB STATUS")) == Some(count))
    }

    /// Runs statements in one session, up to the first that waits or fails. Returns the last answer of each session.
    pub fn play(&mut self, name: char, statements: &str) -> Answers {
        let (mut answers, port) = (Answers::new(), self.port);
        for statement in statements.split("; ") {
            let has_failed = answers.get(&name).is_some_and(|last| !last.starts_with(['(', 'o']));
            if has_failed || self.waiting.contains(&name) {
                break;
            }
            answers.remove(&name);
            let session = self.sessions.entry(name).or_insert_with(|| connect(port));
            session.send(0, &[&[COM_QUERY], statement.as_bytes()].concat()).expect("it listens");
            self.waiting.push(name);
            self.settle(&mut answers);
        }
        answers
    }

    fn settle(&mut self, answers: &mut Answers) {
        let began = Instant::now();
        loop {
            self.waiting.retain(|name| {
                let answer = answer(self.sessions.get_mut(name).expect("it was asked"));
                answer.map(|answer| answers.insert(*name, answer)).is_none()
            });
            if self.waiting.is_empty() || self.has_waiting(self.waiting.len()) {
                return;
            }
            assert!(began.elapsed() < LIMIT, "{:?} neither answer nor wait for a lock", self.waiting);
        }
    }
}
