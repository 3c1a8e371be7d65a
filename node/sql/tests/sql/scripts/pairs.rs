//! Tests that an ALTER from any type to any other gives what an INSERT gives, and what MariaDB gives.
//!
//! A seed draws the value, the time zone and the mode for each pair of types. `scripts/pairs` has the answers of
//! MariaDB 10.11 for the seed 1. If `PLAIT_MARIADB` is the socket of a server with time zone tables, that server answers
//! instead, as `root` in its database `test`. `PLAIT_SEED` then chooses the seed, and `PLAIT_GOLDEN=write` records the answers.

use crate::scripts::{Node, rows};
use plait_base::Draws;
use plait_store::Moment;
use std::io::Write as _;
use std::process::{Command, Stdio};

/// The types with their values. `{}` stands for a drawn date and time.
const TYPES: &[(&str, &[&str])] = &[
    ("TINYINT", &["0", "-5", "127"]),
    ("INT", &["2", "2020", "20200101", "-1"]),
    ("INT(6) ZEROFILL", &["142"]),
    ("BIGINT", &["20200701103000", "20211031021500"]),
    ("BIGINT UNSIGNED", &["18446744073709551615", "1999"]),
    ("DECIMAL(20,3)", &["1.25", "-2.5", "20200701103000.25"]),
    ("FLOAT", &["1.1", "1234567"]),
    ("DOUBLE", &["2.25", "1e20", "0.1"]),
    ("DOUBLE(8,2)", &["1.2"]),
    ("BIT(8)", &["65", "1"]),
    ("YEAR", &["2020", "0"]),
    ("CHAR(4)", &["'b'", "'12'", "''"]),
    ("VARCHAR(30)", &["'{}'", "'{}'", "'1.5'", "'a,b'", "'10:30:00'", "'é '"]),
    ("VARCHAR(30) CHARSET latin1", &["'{}'", "'é'", "'7'"]),
    ("TEXT", &["'{}'", "'2'"]),
    ("BINARY(4)", &["'a'", "'1234'"]),
    ("BLOB", &["'{}'", "x'ff'"]),
    ("ENUM('b','a','7')", &["'a'", "'7'"]),
    ("SET('a','b')", &["'a,b'", "'b'", "''"]),
    ("DATE", &["'{}'", "'0000-00-00'"]),
    ("TIME", &["'10:30:00'", "'-30:00:00'"]),
    ("TIME(2)", &["'01:02:03.75'"]),
    ("DATETIME", &["'{}'"]),
    ("DATETIME(3)", &["'{}.750'", "'{}.250'"]),
    ("TIMESTAMP", &["'{}'", "'{}'", "'{}'", "'0000-00-00'"]),
    ("TIMESTAMP(3)", &["'{}.750'", "'{}.250'"]),
];

/// Each zone, with a time in UTC at which its clocks or its dates change.
const CHANGES: &[(&str, &str)] = &[
    ("Europe/Berlin", "2021-10-31 01:00:00"),
    ("Europe/Berlin", "2021-03-28 01:00:00"),
    ("America/New_York", "2020-11-01 06:00:00"),
    ("America/New_York", "2020-03-08 07:00:00"),
    ("Australia/Lord_Howe", "2021-04-03 15:00:00"),
    ("+13:00", "2020-12-31 11:00:00"),
    ("-05:30", "2020-03-01 05:30:00"),
    ("+00:00", "2021-01-01 00:00:00"),
];

/// The cases that are only compared with an INSERT: the starts of the old type, of the value and of the new type.
const DIFFERENCES: &[(&[&str], &[&str], &[&str])] = &[
    // MariaDB's ALTER reads a text as a whole number here, and its INSERT does not.
    (&["VARCHAR"], &["'1.5'"], &["TINYINT", "INT", "BIGINT"]),
    // Numbers that are no proper date or time.
    (&["INT", "DECIMAL", "BIT", "YEAR"], &["2 ", "1.25", "1 ", "65", "0"], &["DATE", "TIMESTAMP"]),
    (&["INT", "BIGINT"], &["20200101", "18446"], &["TIME ", "TIME("]),
    // Numbers that don't fit are replaced by other values.
    (&["DECIMAL", "DOUBLE"], &["-2.5", "1e20"], &["BIT", "SET", "BIGINT UNSIGNED"]),
    (&["FLOAT"], &["1234567"], &["CHAR", "BINARY"]),
];

/// Number of cases for a pair with a TIMESTAMP. Any other pair has one.
const ZONED_DRAWS: usize = 5;
const RESET: &str = "SET time_zone = '+00:00', sql_mode = '', timestamp = 1635642900";
const REFUSED: &str = "error";

#[derive(Debug)]
struct Case {
    from: &'static str,
    value: String,
    to: &'static str,
    zone: &'static str,
    mode: &'static str,
}

impl Case {
    fn draw(draws: &mut Draws, (from, values): (&'static str, &[&str]), to: &'static str) -> Case {
        let (zone, change) = *draws.pick(CHANGES);
        let mut micros = Moment::read(change).expect("it is a time").0.micros();
        if !from.starts_with("TIMESTAMP") {
            micros = plait_store::Zone::named(zone).expect("it is a zone").local_micros(micros);
        }

        // The last second of a quarter of an hour, so that rounding can cross the change.
        let seconds = (draws.below(12) as i64 - 6) * 900 - 1;
        let time = Moment::of_micros(micros + seconds * 1_000_000).date_time_text(0).expect("it has a date");

        let value = draws.pick(values).replace("{}", &time);
        let mode = if draws.chance(500) { "STRICT_ALL_TABLES" } else { "NO_ENGINE_SUBSTITUTION" };
        Case { from, value, to, zone, mode }
    }

    fn is_known_to_differ(&self) -> bool {
        let has = |starts: &[&str], text: &str| starts.iter().any(|it| format!("{text} ").starts_with(it));
        DIFFERENCES
            .iter()
            .any(|(from, value, to)| has(from, self.from) && has(value, &self.value) && has(to, self.to))
    }

    /// Returns whether Plait refuses the change with 1235.
    fn is_missing(&self) -> bool {
        let is = |starts: &[&str], text: &str| starts.iter().any(|it| text.starts_with(it));
        is(&["DATE", "TIME"], self.from) && self.to == "YEAR"
            || is(&["BIT"], self.from) && is(&["TEXT", "BLOB"], self.to)
            || is(&["CHAR", "VARCHAR", "TEXT", "BINARY", "BLOB"], self.from) && is(&["BIT"], self.to)
            || is(&["FLOAT", "DOUBLE"], self.from)
                && is(&["CHAR", "BINARY"], self.to)
                && !is(&["STRICT"], self.mode)
    }

    /// The expression that shows the converted value.
    fn shown(&self) -> &'static str {
        let is_binary = ["BIT", "BINARY", "BLOB"].iter().any(|it| self.to.starts_with(it));
        if is_binary { "CONCAT('x', HEX(c))" } else { "CONCAT('[', c, ']')" }
    }

    /// Converts the value by ALTER and by INSERT, compares the two tables, and returns the value.
    fn in_plait(&self) -> String {
        let Case { from, value, to, zone, mode } = self;
        let mut node = Node::new(1000);
        // Only an older definition may store the digits of a TIMESTAMP outside UTC.
        let dependent = "digits TEXT AS (/*plait rules 5*/ HEX(c)) STORED, KEY ((LENGTH(c)))";

        rows(&mut node, RESET);
        rows(&mut node, &format!("CREATE TABLE altered (c {from} NULL, {dependent})"));
        rows(&mut node, &format!("CREATE TABLE filled (c {to} NULL, {dependent})"));
        rows(&mut node, &format!("INSERT INTO altered (c) VALUES ({value})"));

        rows(&mut node, &format!("SET time_zone = '{zone}', sql_mode = '{mode}'"));
        // As in MariaDB, ALTER gives a VARCHAR the zeros that a DOUBLE(m,d) shows, and INSERT does not.
        let source = if *from == "DOUBLE(8,2)" && to.contains("CHAR(") { "CONCAT(c)" } else { "c" };
        let inserted = node.sql("s", &format!("INSERT INTO filled (c) SELECT {source} FROM altered"));
        let altered = node.sql("s", &format!("ALTER TABLE altered MODIFY c {to} NULL"));
        let refusal = altered.err().map(|error| error.code().0);
        let expected =
            if self.is_missing() { Some(1235) } else { inserted.err().map(|error| error.code().0) };
        assert_eq!(refusal, expected, "{self:?}");
        if refusal.is_some() {
            return REFUSED.into();
        }

        rows(&mut node, RESET);
        let by_key = "WHERE LENGTH(c) = (SELECT LENGTH(c) FROM filled)";
        let altered = node.told("s", &format!("SELECT {}, digits FROM altered {by_key}", self.shown()));
        assert_eq!(
            altered,
            node.told("s", &format!("SELECT {}, digits FROM filled", self.shown())),
            "{self:?}"
        );

        let row = altered.lines().last().and_then(|line| line.strip_prefix("= ")?.split_once(" | "));
        row.unwrap_or_else(|| panic!("{self:?}: {altered}")).0.replace('\0', "\\0")
    }

    /// Statements that print one line. As MySQL and Plait do, MariaDB is to round fractions of a second.
    fn for_mariadb(&self) -> String {
        let Case { from, value, to, zone, mode } = self;
        format!(
            "{RESET}; CREATE OR REPLACE TEMPORARY TABLE t (c {from} NULL) CHARSET utf8mb4;
             INSERT INTO t VALUES ({value}); SET time_zone = '{zone}', sql_mode = '{mode},TIME_ROUND_FRACTIONAL';
             ALTER TABLE t MODIFY c {to} NULL;
             SET @errors = @@error_count; {RESET}; SELECT IF(@errors, '{REFUSED}', {}) FROM t;\n",
            self.shown()
        )
    }
}

fn cases(seed: u64) -> Vec<Case> {
    let mut draws = Draws::new(seed, "pairs", 0);
    let mut all = Vec::new();

    for from in TYPES {
        for (to, _) in TYPES {
            let is_zoned = from.0.starts_with("TIMESTAMP") || to.starts_with("TIMESTAMP");
            let count = if is_zoned { ZONED_DRAWS } else { 1 };
            all.extend((0..count).map(|_| Case::draw(&mut draws, *from, to)));
        }
    }
    all
}

/// One line for each case.
fn ask_mariadb(socket: &str, cases: &[Case]) -> String {
    let mut client = Command::new("mariadb");
    client.args(["--no-defaults", "--default-character-set=utf8mb4", "-fNr", "-uroot", "-S", socket, "test"]);
    client.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null());
    let mut client = client.spawn().expect("the client starts");

    // The answers are short enough to wait in the pipe.
    let script: String = cases.iter().map(Case::for_mariadb).collect();
    client.stdin.take().expect("a pipe").write_all(script.as_bytes()).expect("the client reads");
    String::from_utf8_lossy(&client.wait_with_output().expect("the client ends").stdout).replace('\0', "\\0")
}

#[test]
#[allow(clippy::disallowed_methods)] // The environment only decides who gives the right answers.
fn alter_converts_all_pairs_of_types_as_insert_and_mariadb_do() {
    let socket = std::env::var("PLAIT_MARIADB").ok();
    let seed = socket.as_ref().and(std::env::var("PLAIT_SEED").ok());
    let cases = cases(seed.map_or(1, |seed| seed.parse().expect("a seed is a number")));

    let recorded = || include_str!("../../../scripts/pairs").to_owned();
    let answers = socket.map_or_else(recorded, |socket| ask_mariadb(&socket, &cases));
    assert_eq!(answers.lines().count(), cases.len(), "each case has an answer");
    if std::env::var("PLAIT_GOLDEN").is_ok_and(|what| what == "write") {
        std::fs::write(concat!(env!("CARGO_MANIFEST_DIR"), "/scripts/pairs"), &answers)
            .expect("it can be written");
    }

    let mut wrong = Vec::new();
    for (case, right) in cases.iter().zip(answers.lines()) {
        let got = case.in_plait();
        if got != right && !case.is_missing() && !case.is_known_to_differ() {
            wrong.push(format!("{case:?} gives {got}, and {right} in MariaDB"));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}
