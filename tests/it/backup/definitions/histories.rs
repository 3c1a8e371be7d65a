//! Random histories of definitions and rows give the same answers in another session, after a restore, and after a dump.
//!
//! A statement that is refused is part of a history too. The environment's `PROPTEST_RNG_SEED` and `PROPTEST_CASES` choose
//! the histories.

use super::Db;
use plait_base::Draws;

const STEPS: usize = 70;

/// Each `{name}` in a text stands for one of that name's texts. A history is a row of `{step}`.
const GRAMMAR: &[(&str, &[&str])] = &[
    (
        "step",
        &[
            "{session}",
            "{table}",
            "{alter}",
            "{alter}",
            "{view}",
            "{view}",
            "{program}",
            "{rows}",
            "{rows}",
            "{other}",
        ],
    ),
    ("db", &["shop", "`d-2`"]),
    ("t", &["t", "u", "t", "u", "`o``d d`", "`d-2`.t"]),
    ("v", &["v", "n", "`v.é`", "`d-2`.v"]),
    ("from", &["{t}", "{t}", "{v}"]),
    ("c", &["n", "m", "s", "x", "g", "`a b`"]),
    (
        "mode",
        &[
            "DEFAULT",
            "''",
            "'ANSI'",
            "'PIPES_AS_CONCAT'",
            "'NO_UNSIGNED_SUBTRACTION'",
            "'ALLOW_INVALID_DATES,PIPES_AS_CONCAT'",
        ],
    ),
    ("collation", &["utf8mb4_bin", "utf8mb4_general_ci", "latin1_swedish_ci"]),
    (
        "session",
        &[
            "SET sql_mode = {mode}, collation_connection = {collation}, time_zone = '{zone}', foreign_key_checks = {bit}",
        ],
    ),
    ("zone", &["+00:00", "+05:30"]),
    ("bit", &["1", "1", "0"]),
    ("text", &["'a'", "'A'", "'7'", "''", "'é'", "'''\\\\'''''", "'a||b;;\\n'", "'2020-02-31'", "NULL"]),
    ("number", &["0", "1", "2", "3", "4", "NULL"]),
    ("leaf", &["n", "t.n", "m", "s", "\"s\"", "{text}", "{number}"]),
    (
        "e",
        &[
            "{leaf}",
            "{leaf} || {e}",
            "m - {leaf}",
            "({e})",
            "IFNULL({e}, {leaf})",
            "{leaf} = {text}",
            "-{leaf} || {leaf} + 1",
            "FROM_UNIXTIME(n)",
            "DATE(s)",
            "{leaf} / 3",
            "CAST({leaf} AS CHAR)",
            "IF(n, {leaf}, 0x41)",
        ],
    ),
    ("type", &["INT", "VARCHAR(40)", "TEXT COLLATE {collation}", "DATE", "{rare}", "{rare}"]),
    (
        "rare",
        &[
            "REAL",
            "ENUM('a', '7', 'é')",
            "SET('a', '2')",
            "DECIMAL(5, 2)",
            "TIMESTAMP NULL",
            "TIME(1)",
            "YEAR",
            "CHAR(2)",
            "BINARY(3)",
            "JSON",
            "INT(4) ZEROFILL",
            "TINYINT NOT NULL",
        ],
    ),
    (
        "column",
        &[
            "{type}",
            "{type} DEFAULT {text}",
            "VARCHAR(90) DEFAULT ({e})",
            "VARCHAR(90) AS ({e})",
            "{type} AS ({e}) STORED",
            "INT CHECK ({e} <> '3')",
        ],
    ),
    ("action", &["CASCADE", "SET NULL"]),
    (
        "key",
        &[
            "KEY (s)",
            "UNIQUE ({c})",
            "CHECK ({e} <> 'A')",
            "CONSTRAINT fk FOREIGN KEY (n) REFERENCES {t} (id) ON DELETE {action} ON UPDATE {action}",
        ],
    ),
    ("plain", &["id INT PRIMARY KEY, n INT, m INT UNSIGNED, s VARCHAR(20)"]),
    (
        "table",
        &[
            "CREATE TABLE {t} ({plain}, g {column}, {key})",
            "CREATE TABLE {t} ({plain})",
            "CREATE TABLE {t} AS SELECT *, {e} AS x FROM {from}",
        ],
    ),
    ("alter", &["ALTER TABLE {t} {change}"]),
    (
        "change",
        &[
            "ADD {c} {column}",
            "ADD {c} {column} FIRST",
            "ADD {key}",
            "DROP {c}",
            "MODIFY n INT FIRST",
            "MODIFY {c} {type}",
            "RENAME COLUMN {c} TO {c}",
            "CONVERT TO CHARACTER SET utf8mb4 COLLATE utf8mb4_bin",
        ],
    ),
    ("view", &["CREATE OR REPLACE VIEW {v} AS {query}"]),
    (
        "query",
        &[
            "SELECT * FROM {from}",
            "SELECT id, n, m, s, {e} FROM {from}",
            "SELECT * FROM (SELECT id, {e} FROM {from}) d",
            "SELECT * FROM {from} a NATURAL JOIN {from} b",
            "SELECT a.*, (SELECT COUNT(*) FROM (SELECT id FROM {from}) b WHERE b.id = n) AS k FROM {from} a",
            "SELECT n AS x, SUM(m) FROM {from} GROUP BY x",
            "WITH w AS (SELECT * FROM {from}) SELECT id, f(s) FROM w UNION SELECT 9, {text}",
        ],
    ),
    (
        "program",
        &[
            "CREATE OR REPLACE FUNCTION f(s VARCHAR(20)) RETURNS TEXT BEGIN DECLARE n, m TEXT DEFAULT 'a'; RETURN CONCAT(n = 'A', s = 'A', {e}); END",
            "CREATE OR REPLACE TRIGGER a BEFORE INSERT ON t FOR EACH ROW SET NEW.s = ({text} = 'A') || NEW.{c}",
            "CREATE OR REPLACE TRIGGER b BEFORE UPDATE ON u FOR EACH ROW BEGIN DECLARE v TEXT DEFAULT 'a'; SET NEW.{c} = v = 'A'; END",
        ],
    ),
    ("id", &["1", "2", "3", "4"]),
    (
        "rows",
        &[
            "{insert}",
            "{insert}",
            "{insert}",
            "UPDATE {t} SET id = id + 4 WHERE id = {id}",
            "UPDATE {t} SET s = {text}",
            "DELETE FROM {t} WHERE id = {id}",
        ],
    ),
    ("insert", &["INSERT INTO {t} (id, n, m, s) VALUES ({id}, {number}, {number}, {text})"]),
    (
        "other",
        &[
            "ALTER DATABASE {db} COLLATE {collation}",
            "RENAME TABLE {t} TO {t}",
            "DROP TABLE {t}",
            "{table}",
            "{insert}",
        ],
    ),
];

fn drawn(text: &str, draws: &mut Draws) -> String {
    let Some((before, (name, after))) = text.split_once('{').and_then(|(a, b)| Some((a, b.split_once('}')?)))
    else {
        return text.to_owned();
    };
    let (_, texts) = GRAMMAR.iter().find(|(known, _)| *known == name).expect("the grammar has the name");
    let chosen = *draws.pick(texts);
    before.to_owned() + &drawn(chosen, draws) + &drawn(after, draws)
}

fn quoted(name: &str) -> String {
    format!("`{}`", name.replace('`', "``"))
}

impl Db {
    /// The database and the name of each table or view.
    fn all(&mut self, kind: &str) -> Vec<(String, String)> {
        let query = format!(
            "SELECT table_schema, table_name FROM information_schema.tables WHERE table_type = '{kind}'"
        );
        let mut all: Vec<_> =
            self.0.texts(query).unwrap().iter().map(|row| (quoted(&row[0]), quoted(&row[1]))).collect();
        all.sort();
        all
    }

    /// The answers of those that can be read.
    fn contents(&mut self, kind: &str) -> Vec<(String, String)> {
        let queries = self.all(kind).into_iter().map(|(db, name)| format!("SELECT * FROM {db}.{name}"));
        let answers = queries.map(|query| (self.ask(&query), query));
        answers
            .filter(|(answer, _)| !answer.starts_with("error"))
            .map(|(answer, query)| (query, answer))
            .collect()
    }

    /// What is stored, and what some writes make of it.
    fn answers(&mut self) -> Vec<(String, String)> {
        self.0.new_session().unwrap();
        let mut all = [self.contents("BASE TABLE"), self.contents("VIEW")].concat();
        all.push(("f".into(), self.ask("SELECT f('a')")));
        for (db, name) in self.all("BASE TABLE") {
            for write in [
                "INSERT INTO @ (id, n, m, s) VALUES (20, 1, 0, 'a')",
                "UPDATE @ SET m = 3 WHERE id = 1",
                "DELETE FROM @ WHERE id = 2",
            ] {
                let write = write.replace('@', &format!("{db}.{name}"));
                self.run("BEGIN");
                let after = self.0.texts(&write).map(|_| self.contents("BASE TABLE")).ok();
                all.push((write, format!("{after:?}")));
                self.run("ROLLBACK");
            }
        }
        all
    }

    /// Copies all into a new database, with the statements and the settings of `mariadb-dump`.
    fn dumped(&mut self) -> Db {
        const MODE: &str =
            "SET sql_mode = 'NO_AUTO_VALUE_ON_ZERO,ALLOW_INVALID_DATES', foreign_key_checks = 0";
        let mut copy = Db::new();
        copy.run(&format!("CREATE DATABASE `d-2`; {MODE}"));
        self.0.new_session().unwrap();
        for (db, name) in self.all("BASE TABLE") {
            copy.run(&format!("USE {db}"));
            copy.0.texts(&self.0.texts(format!("SHOW CREATE TABLE {db}.{name}")).unwrap()[0][1]).unwrap();
            let columns = self.0.texts(format!("SHOW COLUMNS FROM {db}.{name}")).unwrap();
            let list: Vec<_> =
                columns.iter().map(|column| format!("QUOTE({})", quoted(&column[0]))).collect();
            for row in self.0.texts(format!("SELECT {} FROM {db}.{name}", list.join(","))).unwrap() {
                copy.0.texts(format!("INSERT INTO {name} VALUES ({})", row.join(","))).unwrap();
            }
        }
        for program in ["FUNCTION f", "TRIGGER a", "TRIGGER b"] {
            for row in self.0.texts(format!("SHOW CREATE {program}")).unwrap_or_default() {
                let (mode, literals, variables) = (&row[1], &row[4], &row[5]);
                copy.run(&format!("USE shop; ALTER DATABASE COLLATE {variables}"));
                copy.run(&format!("SET sql_mode = '{mode}', collation_connection = {literals}"));
                copy.0.texts(&row[2]).unwrap();
            }
        }
        copy.run(MODE);
        let views = self.all("VIEW");
        for (db, name) in views.iter().cycle().take(views.len().pow(2)) {
            let row = self.0.texts(format!("SHOW CREATE VIEW {db}.{name}")).unwrap().remove(0);
            copy.run(&format!("USE {db}; SET collation_connection = {}", row[3]));
            copy.ask(&row[1]);
        }
        copy
    }
}

#[track_caller]
fn same(what: &str, got: &[(String, String)], expected: &[(String, String)]) {
    let first = (0..got.len().max(expected.len())).find(|at| got.get(*at) != expected.get(*at));
    assert!(first.is_none(), "{what}: {:?}, not {:?}", got.get(first.unwrap()), expected.get(first.unwrap()));
}

/// Prints a history if it ends in a panic.
struct Story(Vec<String>);

impl Drop for Story {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("{};", self.0.join(";\n"));
        }
    }
}

/// Returns the number of views that can be read at its end.
fn history(seed: u64) -> usize {
    let (mut db, draws, mut story) =
        (Db::new(), &mut Draws::new(seed, "history", 0), Story(vec![format!("-- {seed}")]));
    db.run("CREATE DATABASE `d-2`");
    for step in ["{session}", "{table}", "{table}", "{table}"].into_iter().chain(["{step}"; STEPS]) {
        let statement = drawn(step, draws);
        let before = if statement.contains(" ADD ") { db.contents("VIEW") } else { Vec::new() };
        if db.0.texts(&statement).is_ok() {
            story.0.push(statement);
        }
        let after: Vec<_> = before.iter().map(|(query, _)| (query.clone(), db.ask(query))).collect();
        same("after an addition", &after, &before);
    }
    let (mut restored, left_out) = db.restored();
    for sentence in left_out {
        // Only a definition that can't be used may be left out.
        match sentence.strip_prefix("the trigger shop.") {
            Some(rest) if rest.contains("Unknown column") => {
                db.run(&format!("SET foreign_key_checks = 0; DROP TRIGGER {}", &rest[..1]))
            }
            _ => assert!(sentence.starts_with("the view "), "{sentence}"),
        }
    }
    let (views, answers) = (db.contents("VIEW"), db.answers());
    same("restored", &restored.answers(), &answers);
    same("dumped", &db.dumped().answers(), &answers);
    db.run("SET sql_mode = CONCAT(@@sql_mode, ',ANSI,NO_UNSIGNED_SUBTRACTION'), collation_connection = utf8mb4_bin");
    same("in another session", &db.contents("VIEW"), &views);
    views.len()
}

#[test]
#[ignore = "nightly"]
fn a_history_gives_the_same_answers_after_a_restore_and_after_a_dump() {
    let number = |name| std::env::var(name).ok().and_then(|text| text.parse::<u64>().ok());
    let (first, count) = (number("PROPTEST_RNG_SEED").unwrap_or(0), number("PROPTEST_CASES").unwrap_or(200));
    let views: usize = (0..count).map(|at| history(first.wrapping_add(at))).sum();
    assert!(views as u64 >= count / 2, "most histories have views that work, and these had {views}");
}
