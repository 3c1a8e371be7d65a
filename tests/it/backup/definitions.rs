//! A stored definition means the same in every session, dump and backup. A broken one costs a restore only itself.

mod histories;

use super::Home;
use plait_dump::Manifest;
use plait_dump::sql::{self, Engine};
use plait_sql::{Client, Collation};
use plait_store::{Op, Settings, Store};
use plait_tests::cluster::run;
use serde_json::json;
use std::path::PathBuf;
use std::process::Command;
use std::sync::atomic::{AtomicU32, Ordering};

const TROUBLES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/fixtures/backup-1-troubles.tar.gz");

/// A directory that is removed when this is dropped.
struct Scratch(PathBuf);

impl Scratch {
    fn new() -> Scratch {
        static COUNT: AtomicU32 = AtomicU32::new(0);
        let name =
            format!("plait-definitions-{}-{}", std::process::id(), COUNT.fetch_add(1, Ordering::Relaxed));
        let dir = std::env::temp_dir().join(name);
        std::fs::create_dir(&dir).expect("a temporary directory");
        Scratch(dir)
    }

    fn with_troubles() -> Scratch {
        let dir = Scratch::new();
        run(Command::new("tar").args(["xzf", TROUBLES, "--no-same-owner"]).current_dir(&dir.0), super::LIMIT)
            .ok();
        dir
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.0);
    }
}

/// A database without a log, and one session.
struct Db(Engine);

fn empty() -> Store {
    Store::new(Settings::default(), 0, plait_sql::compile_check)
}

fn client(home: &str) -> Client {
    let (user, database) = ("plait".into(), Some(home.into()));
    Client { user, home: home.into(), database, collation: Collation::GENERAL, ..Client::default() }
}

impl Db {
    fn new() -> Db {
        let mut engine = Engine::new(empty(), client("shop"), 0).unwrap();
        engine.use_newest_rules();
        Db(engine)
    }

    /// Also returns the definitions that did not come back.
    fn load(dir: &Scratch) -> (Db, Vec<String>) {
        let manifest = Manifest::read(&dir.0).unwrap();
        let (store, left_out) =
            sql::load(empty(), client(&manifest.database), &dir.0, &manifest, &[]).unwrap();
        (Db(Engine::new(store, client(&manifest.database), 0).unwrap()), left_out)
    }

    fn restored(&mut self) -> (Db, Vec<String>) {
        let rules = Some(plait_store::op::RULES);
        let (dir, mut manifest) = (Scratch::new(), Manifest { format: 1, rules, ..Manifest::default() });
        self.0.new_session().unwrap();
        sql::dump(&mut self.0, &dir.0, &mut manifest).and_then(|()| manifest.write(&dir.0)).unwrap();
        self.0.new_session().unwrap();
        Db::load(&dir)
    }

    /// Runs statements that have `; ` between them.
    #[track_caller]
    fn run(&mut self, statements: &str) {
        for statement in statements.split("; ") {
            if let Err(error) = self.0.texts(statement) {
                panic!("{statement}: {error}");
            }
        }
    }

    /// The sorted rows in one line, or the error.
    fn ask(&mut self, query: &str) -> String {
        let rows = match self.0.texts(query) {
            Ok(rows) => rows,
            Err(error) => return format!("error: {error}"),
        };
        let mut rows: Vec<String> = rows.iter().map(|row| row.join(",")).collect();
        rows.sort();
        rows.join(" ")
    }

    #[track_caller]
    fn says(&mut self, answers: &[(&str, &str)]) {
        for (query, expected) in answers {
            let got = self.ask(query);
            let is_refused = expected.strip_prefix("error: ").is_some_and(|part| got.contains(part));
            assert!(got == *expected || is_refused, "{query}: {got:?}, not {expected:?}");
        }
    }
}

#[test]
fn a_definition_means_the_same_later_and_in_a_restored_backup() {
    let cases: &[(&str, &[(&str, &str)])] = &[
        (
            "SET sql_mode = 'ANSI'; \
             CREATE TABLE t (n TEXT, g VARCHAR(20) AS (\"n\" || 'y') STORED, d TEXT DEFAULT (-1||'a'||(2*3)), CHECK (n || n <> '')); \
             INSERT INTO t (n) VALUES ('x'); CREATE VIEW v AS SELECT * FROM (SELECT n||'y' FROM t) d",
            &[
                ("SELECT * FROM t", "x,xy,-1a6"),
                ("SELECT `n||'y'` FROM v", "xy"),
                ("INSERT INTO t (n) VALUES ('')", "error: CONSTRAINT"),
            ],
        ),
        (
            "CREATE TABLE t (g VARCHAR(9) AS ('''''\\\\''')); INSERT INTO t VALUES ()",
            &[("SELECT g FROM t", "''\\'")],
        ),
        (
            "SET sql_mode = 'NO_UNSIGNED_SUBTRACTION'; CREATE TABLE t (u INT UNSIGNED, g INT AS (1 + u - 3 * u - -1)); \
             INSERT INTO t (u) VALUES (4); CREATE VIEW v AS SELECT u - (u - 5) - 9, g - 1 FROM t",
            &[("SELECT * FROM v", "-4,-7"), ("UPDATE t SET u = 5", ""), ("UPDATE t SET u = 4", "")],
        ),
        (
            "SET sql_mode = ''; CREATE TABLE t (a INT, b INT); INSERT INTO t VALUES (1, 2); \
             CREATE VIEW v AS SELECT a + 1 AS k, b FROM t GROUP BY k; ALTER TABLE t ADD k INT; INSERT INTO t VALUES (5, 6, NULL)",
            &[("SELECT * FROM v", "2,2 6,6")],
        ),
        (
            "CREATE TABLE o (id INT, n INT); INSERT INTO o VALUES (1, 5); CREATE VIEW v AS SELECT * FROM o; \
             CREATE VIEW swapped (n, id) AS TABLE o; CREATE VIEW sales AS SELECT id, n AS revenue FROM o; \
             CREATE VIEW revenue AS SELECT SUM(revenue) FROM sales; ALTER TABLE o MODIFY n INT FIRST, ADD m INT",
            &[
                ("SELECT id, n FROM v", "1,5"),
                ("SELECT id, n FROM swapped", "5,1"),
                ("SELECT * FROM revenue", "5"),
            ],
        ),
        (
            "CREATE TABLE a (id INT, n INT); CREATE TABLE b (id INT, m INT); INSERT INTO a VALUES (1, 5); \
             INSERT INTO b VALUES (1, 5); CREATE VIEW v AS SELECT * FROM a NATURAL JOIN b x; \
             CREATE VIEW w AS SELECT (SELECT COUNT(*) FROM b WHERE m = n), a.* FROM a WHERE EXISTS (SELECT * FROM b); \
             ALTER TABLE b ADD n INT FIRST",
            &[("SELECT * FROM v", "1,5,5"), ("SELECT * FROM w", "1,1,5")],
        ),
        (
            "CREATE FUNCTION f(a VARCHAR(9)) RETURNS INT RETURN a = 'A'; CREATE TABLE t (a INT); \
             CREATE FUNCTION g() RETURNS INT BEGIN DECLARE v VARCHAR(9) DEFAULT 'a';RETURN v = 'A';END; \
             CREATE TRIGGER tr BEFORE INSERT ON t FOR EACH ROW BEGIN DECLARE v TEXT DEFAULT 'a';SET @t = (v = 'A') + ('a' = 'A');END; \
             ALTER DATABASE shop COLLATE utf8mb4_bin; ALTER TABLE t COLLATE utf8mb4_bin; \
             SET NAMES utf8mb4 COLLATE utf8mb4_bin; CREATE VIEW v AS SELECT 'a' = 'A'",
            &[("INSERT INTO t VALUES (1)", ""), ("SELECT f('a'), g(), @t, v.* FROM v", "1,1,2,0")],
        ),
        (
            "SET time_zone = '+05:00', sql_mode = ''; CREATE TABLE t (n INT, e ENUM('x'), s TEXT, at DATETIME AS (FROM_UNIXTIME(n)), d DATE AS (s)); \
             INSERT INTO t (n, e, s) VALUES (60, 'x', '2020-02-31'); ALTER TABLE t ADD copy TEXT AS (e)",
            &[("SELECT at, d, copy FROM t", "1970-01-01 00:01:00,0000-00-00,x")],
        ),
        (
            "CREATE TABLE p (id INT PRIMARY KEY); INSERT INTO p VALUES (1), (2); \
             CREATE TABLE c (p INT REFERENCES p (id) ON DELETE SET NULL, g INT AS (IFNULL(p, 0)), h INT AS (g + 1), UNIQUE (g)); \
             INSERT INTO c (p) VALUES (1), (2); DELETE FROM p WHERE id = 1",
            &[
                ("DELETE FROM p", "error: would lead to a duplicate entry"),
                ("SELECT * FROM c", "2,2,3 NULL,0,1"),
            ],
        ),
        (
            "CREATE TABLE t (v VARCHAR(20000)) CHARSET latin1",
            &[
                ("ALTER TABLE t CONVERT TO CHARACTER SET utf8mb4", "error: Column length too big"),
                (
                    "SELECT character_maximum_length FROM information_schema.columns WHERE table_name = 't'",
                    "20000",
                ),
            ],
        ),
        (
            "CREATE TABLE t (date TEXT, day INT, end INT, `null` INT DEFAULT 9, a DATE AS (CAST(date AS DATE) + INTERVAL day DAY), \
             b INT AS (CASE WHEN t.END THEN NULL ELSE TIMESTAMPDIFF(DAY, date, DATE '2020-01-09') END)); \
             INSERT INTO t (date, day, end) VALUES ('2020-01-01', 2, 0); \
             ALTER TABLE t RENAME COLUMN day TO n, RENAME COLUMN date TO d, RENAME COLUMN end TO e",
            &[
                ("SELECT a, b FROM t", "2020-01-03,8"),
                ("UPDATE t SET e = NOT e", ""),
                ("SELECT b FROM t", "NULL"),
            ],
        ),
        (
            "CREATE TABLE Tab (a INT CHECK (Tab.a > 0), g INT AS (`Tab`.a + 1)); RENAME TABLE Tab TO u; INSERT INTO u (a) VALUES (1)",
            &[("SELECT * FROM u", "1,2"), ("UPDATE u SET a = 0", "error: CONSTRAINT")],
        ),
        (
            "CREATE DATABASE d; CREATE TABLE p (id INT PRIMARY KEY, CONSTRAINT fk FOREIGN KEY (id) REFERENCES p (id)); \
             CREATE TABLE d.c (p INT, CONSTRAINT FK FOREIGN KEY (p) REFERENCES shop.p (id))",
            &[
                ("RENAME TABLE d.c TO c", "error: Duplicate foreign key constraint name"),
                ("RENAME TABLE d.c TO c, p TO d.p", ""),
                ("RENAME TABLE c TO d.c, d.p TO p", ""),
            ],
        ),
    ];
    for (history, answers) in cases {
        let mut db = Db::new();
        db.run(history);
        let (mut restored, left_out) = db.restored();
        assert_eq!(left_out, [""; 0], "{history}");
        for db in [&mut db, &mut restored] {
            db.says(answers);
        }
    }
}

#[test]
fn definitions_that_older_releases_have_stored_keep_their_meaning() {
    let mut db = Db::new();
    db.run("CREATE TABLE o (id INT, n INT, g TEXT AS (n)); CREATE VIEW v AS SELECT id, n, g, 1 AS y FROM o");
    let stored = |db: &Db, name| db.0.store.table(name, db.0.store.applied()).unwrap().def.clone();
    let (mut table, mut view) = (stored(&db, "o"), stored(&db, "v"));
    table.columns[2].generated.as_mut().unwrap().text = "o.`n` || 'y'".into();
    view.query = Some("SELECT *, id || 'y' FROM o".into());
    db.run("DROP VIEW v; DROP TABLE o");
    for def in [table, view] {
        db.0.apply(&Op::Create(def).encode());
    }
    db.run("INSERT INTO o (id, n) VALUES (1, 5); ALTER TABLE o MODIFY n INT FIRST, ADD m INT");
    assert!(db.ask("SHOW CREATE VIEW v").contains("AS SELECT `id`, `n`, `g`, concat(id, 'y') FROM o"));
    assert!(db.ask("SHOW CREATE TABLE o").contains("AS (/*plait rules 1*/ concat(o.`n`, 'y'))"));
    db.says(&[("RENAME TABLE o TO p", "error: Unknown column 'o.n'")]);
    for db in [&mut db.restored().0, &mut db] {
        db.says(&[("SELECT * FROM v", "1,5,5y,1y")]);
    }
}

#[test]
fn rows_and_definitions_that_older_releases_have_allowed_come_back() {
    // A session that loads a backup is free of MySQL's limits, as those releases were.
    let loader = Client { backup_rules: Some(7), ..client("shop") };
    let mut db = Db(Engine::new(empty(), loader, 0).unwrap());
    db.0.use_newest_rules();
    db.run(
        "CREATE TABLE t (at TIMESTAMP NULL, s TEXT, word VARBINARY(9), day DATE AS (/*plait rules 5*/ DATE(at)) STORED, \
         UNIQUE ((/*plait rules 5*/ CAST(word AS CHAR(9))))); \
         INSERT INTO t (at, s, word) VALUES ('2040-01-01', REPEAT('ж', 40000), 'a'), ('1960-01-01', '', 'A'); \
         CREATE TABLE wide (a VARCHAR(500), b VARCHAR(500), KEY (a, b))",
    );

    let (mut restored, left_out) = db.restored();
    assert_eq!(left_out, [""; 0]);
    restored.says(&[
        ("SELECT YEAR(at), LENGTH(s), word FROM t ORDER BY at", "1960,0,A 2040,80000,a"),
        ("INSERT INTO t (at) VALUES ('2040-01-01')", "error: Incorrect datetime value"),
        ("ALTER TABLE wide ADD c INT", ""),
        ("CREATE TABLE u (a VARCHAR(500), b VARCHAR(500), KEY (a, b))", "error: key was too long"),
        ("SET time_zone = '+09:00'", ""),
        ("INSERT INTO t (at, word) VALUES ('2026-03-01 08:00:00', 'b')", ""),
        ("SELECT day FROM t WHERE word = 'b'", "2026-02-28"),
    ]);
}

#[test]
fn a_broken_part_of_a_table_costs_no_row_and_no_other_part() {
    let mut db = Db::new();
    db.run(
        "CREATE TABLE `a,\n``(` (id INT AUTO_INCREMENT PRIMARY KEY, n INT DEFAULT 3 COMMENT 'CHECK, )', u INT UNIQUE, \
         CONSTRAINT low CHECK (n < 9), CONSTRAINT high CHECK (n > 0)); INSERT INTO `a,\n``(` VALUES (1, 5, 1)",
    );
    let (dir, mut manifest) = (Scratch::new(), Manifest { format: 1, ..Manifest::default() });
    sql::dump(&mut db.0, &dir.0, &mut manifest).and_then(|()| manifest.write(&dir.0)).unwrap();
    let tables = dir.0.join("sql/1-tables.sql");
    let text = std::fs::read_to_string(&tables).unwrap();
    std::fs::write(&tables, text.replace("< 9", "< 2")).unwrap();
    let (mut restored, left_out) = Db::load(&dir);
    assert!(matches!(&left_out[..], [only] if only.starts_with("the CHECK low of shop.a,")), "{left_out:?}");
    db.run("ALTER TABLE `a,\n``(` DROP CONSTRAINT low");
    for query in ["SHOW FULL COLUMNS FROM `a,\n``(`", "SELECT * FROM information_schema.table_constraints"] {
        assert_eq!(restored.ask(query), db.ask(query));
    }
    restored.says(&[("SELECT * FROM `a,\n``(`", "1,5,1")]);

    std::fs::write(&tables, text.replace("`u` int", "`w` int")).unwrap();
    assert!(
        sql::load(empty(), client("shop"), &dir.0, &manifest, &[]).is_err(),
        "values without a column are an error"
    );
}

/// See `troubles.sql`.
#[test]
fn a_troubled_backup_of_5a30c59_gives_all_its_rows() {
    let (mut db, left_out) = Db::load(&Scratch::with_troubles());
    let named = [
        "the key g of magento.child is no longer unique",
        "the foreign key fk of magento.moved is renamed",
        "the column v of magento.wide is a MEDIUMTEXT",
        "the trigger magento.tr is left out: Unknown column 'b'",
        "the view magento.orphan is left out",
    ];
    assert_eq!(left_out.len(), named.len(), "{left_out:#?}");
    assert!(left_out.iter().zip(named).all(|(got, start)| got.starts_with(start)), "{left_out:#?}");
    db.says(&[
        ("SELECT * FROM child", "1,NULL,0 2,NULL,0"),
        ("SELECT * FROM moved, wide, own", "3,w,1,2"),
        ("DELETE FROM parent", "error: foreign key"),
        ("SELECT * FROM revenue, star", "5,1,5"),
        ("INSERT INTO pipes (a, b) VALUES ('', '')", "error: CONSTRAINT"),
        ("INSERT INTO pipes (a, b) VALUES ('', 'b')", ""),
        ("SELECT g, d FROM pipes", "xy,de y,de"),
        ("SELECT * FROM piped", "xy y"),
        ("INSERT INTO t VALUES (2, 0)", ""),
        ("SELECT * FROM t", "1,2 2,7"),
    ]);
    assert_eq!(db.restored().1, [""; 0]);
}

#[test]
#[ignore = "nightly"]
fn a_restore_and_a_verification_name_the_broken_definitions() {
    let (Some(home), old) = (Home::new(), Scratch::with_troubles()) else { return };
    std::fs::create_dir_all(home.backups())
        .and_then(|()| std::fs::write(home.backups().join("key"), "key"))
        .unwrap();
    home.restic(&old.0, &["init"]);
    home.restic(&old.0, &["backup", "--tag", "plait,name=default,taken=1,position=1", "."]);
    let restored = home.json(&["backup", "restore", "latest", "--port-base", &home.base.to_string()]);
    assert_eq!(restored["left_out"].as_array().map(Vec::len), Some(5), "{restored}");
    assert_eq!(home.rows("default", "SELECT DATABASE(), g FROM magento.piped"), json!([["magento", "xy"]]));
    assert!(home.plait(&["cache", "GET", "session"]).ok().out.contains("kept"));

    let verified = home.plait(&["backup", "verify"]).refused(1);
    assert!(verified.out.contains("the trigger magento.tr is left out"), "{verified}");
    assert!(
        !verified.out.contains("4-views.sql"),
        "other words for the same views are no difference: {verified}"
    );
    home.create();
    assert_eq!(home.json(&["backup", "verify"])["left_out"], json!([]));
}
