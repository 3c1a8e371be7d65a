//! Each kind of SQL object, column and index.

use crate::{Misses, alone, draws, export, weight};
use plait_base::{Draws, Seqno, Slot};
use plait_dump::Manifest;
use plait_dump::sql::{self, Engine};
use plait_sql::{Capacity, Client, compile_check};
use plait_store::objects::KINDS;
use plait_store::{Column, Importer, IndexDef, Op, Settings, Store, TableDef, Versions};
use std::collections::BTreeMap;

/// Statements that are run with each `{i}`. `[…]` is a list of items that differ in `{j}`, and `{v}` is a text.
const DEFINITIONS: &[&str] = &[
    "CREATE TABLE t{i} (a INT)",
    "CREATE TABLE t{i} ([c{j} INT])",
    "CREATE TABLE a_table_with_a_rather_long_name_as_some_shops_have_{i} ([a_column_with_a_rather_long_name_too_{j} INT])",
    "CREATE TABLE t{i} ([c{j} VARCHAR(260) DEFAULT '{v}' COMMENT '{v}']) COMMENT '{v}'",
    "CREATE TABLE t{i} (a ENUM(['{j}']), b SET(['{j}']))",
    "CREATE TABLE t{i} ([c{j} TIMESTAMP DEFAULT NOW() ON UPDATE NOW()])",
    "CREATE TABLE t{i} (a INT, b INT DEFAULT (a IN ([{j}])), c INT AS (a IN ([{j}])))",
    "CREATE TABLE t{i} (a INT, CHECK (a IN ([{j},1,2,3,4])))",
    "CREATE TABLE t{i} (a INT UNSIGNED, d DATE, CHECK (COALESCE([a-{j}+d]) > 0))",
    "CREATE TABLE t{i} (a TEXT, [CHECK (a REGEXP '^x{j}+' OR LOWER(a) LIKE '{v}')])",
    "CREATE TABLE t{i} (a INT, b TEXT, PRIMARY KEY (b(9)), [UNIQUE k{j} (a, b(9)) COMMENT '{v}'])",
    "CREATE TABLE t{i} (a INT, [KEY ((a + {j}))])",
    "CREATE TABLE t{i} (a INT PRIMARY KEY, b INT, [FOREIGN KEY (b) REFERENCES t0 (a)])",
    "CREATE TABLE t{i} (a INT, [KEY k{j} (a)]); INSERT INTO t{i} VALUES (1)",
    "CREATE TABLE t{i} (a INT); CREATE TRIGGER g{i} BEFORE INSERT ON t{i} FOR EACH ROW SET NEW.a = 1 IN ([{j}])",
    "CREATE TABLE IF NOT EXISTS t ([c{j} INT]); ALTER TABLE t ADD d{i} TEXT DEFAULT '{v}'",
    "CREATE VIEW v{i} AS SELECT [{j} AS c{j}]",
    "CREATE DATABASE d{i}",
    "CREATE PROCEDURE p{i} ([a{j} INT]) SELECT [{j}]",
    "CREATE FUNCTION f{i} () RETURNS INT RETURN 1 IN ([{j}])",
    "CREATE USER [u{i}_{j} IDENTIFIED BY '{v}']; GRANT SELECT ON shop.* TO [u{i}_{j}]",
];

/// The definition of `t`, the values of its row `n`, and what is done to the filled table.
const ROWS: &[[&str; 3]] = &[
    ["a TINYINT", "1", ""],
    ["a INT PRIMARY KEY", "n", ""],
    ["a INT PRIMARY KEY, b TEXT", "n, REPEAT('{v}', n % 9)", ""],
    ["a CHAR(32) PRIMARY KEY, b INT UNIQUE, c INT, KEY (c, b)", "MD5(n), -n, n % 7", ""],
    ["a INT PRIMARY KEY, b VARCHAR(400) COLLATE utf8mb4_unicode_ci, KEY (b)", "n, CONCAT(MD5(n), '{v}')", ""],
    ["a CHAR(64) PRIMARY KEY, b TEXT, FULLTEXT (b)", "SHA2(n, 256), REPLACE(SHA2(n, 256), 'a', ' ')", ""],
    ["a INT PRIMARY KEY, b TEXT", "n, MD5(n)", "ALTER TABLE t ADD KEY (b(20)), ADD FULLTEXT (b)"],
    ["a INT PRIMARY KEY", "n", "ALTER TABLE t ADD b VARCHAR(900) NOT NULL DEFAULT '{v}{v}{v}'"],
    ["a INT PRIMARY KEY, b TEXT", "n, '{v}'", "UPDATE t SET b = ''"],
    ["a INT PRIMARY KEY, b TEXT, KEY (b(40))", "n, CONCAT(MD5(n), '{v}')", "DELETE FROM t WHERE a % 20"],
];

fn client() -> Client {
    Client { user: "plait".into(), home: "shop".into(), database: Some("shop".into()), ..Client::default() }
}

fn empty() -> Store {
    Store::new(Settings::default(), 0, compile_check)
}

fn engine() -> Engine {
    let mut engine = Engine::new(empty(), client(), 0).unwrap();
    engine.use_newest_rules();
    engine
}

fn statements(recipe: &str, i: u64, draws: &mut Draws) -> Vec<String> {
    let items = draws.between(20, 60);
    let list =
        |item: &str| (0..items).map(|j| item.replace("{j}", &j.to_string())).collect::<Vec<_>>().join(",");
    let parts = recipe.split(['[', ']']).enumerate();
    let text: String =
        parts.map(|(at, part)| if at % 2 == 1 { list(part) } else { part.to_owned() }).collect();

    let text =
        text.replace("{i}", &i.to_string()).replace("{v}", &"v".repeat(draws.between(50, 250) as usize));
    text.split_terminator("; ").map(str::to_owned).collect()
}

fn grown(recipe: &str, rounds: u64) -> Engine {
    let (mut engine, mut draws) = (engine(), draws(recipe));
    for statement in (0..rounds).flat_map(|i| statements(recipe, i, &mut draws)) {
        engine.texts(&statement).unwrap_or_else(|error| panic!("{statement}: {error}"));
    }

    let through = engine.store.applied();
    engine.apply(&Op::Purge { oldest: Seqno::ZERO, through }.encode());
    engine
}

fn of_rows([columns, values, then]: &[&str; 3]) -> String {
    let numbers = "WITH RECURSIVE d (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM d WHERE i < 140) \
        SELECT x.i * 200 + y.i AS n FROM d x, d y";
    format!("CREATE TABLE t ({columns}); INSERT INTO t SELECT {values} FROM ({numbers}) numbers; {then}")
}

fn restarted(store: &mut Store) -> Store {
    let (mut importer, at) = (Importer::new(Settings::default(), 0, compile_check), store.applied());
    export(store, at, |key, value| importer.row(key, value).unwrap());
    importer.finish(&plait_base::room::Checkpointed::head(store)).unwrap()
}

fn restored(engine: &mut Engine) -> Store {
    let scratch = tempfile::tempdir().unwrap();
    let dir = scratch.path().join("accounting");
    let mut manifest = Manifest { format: 1, ..Manifest::default() };
    std::fs::create_dir(&dir).unwrap();
    sql::dump(engine, &dir, &mut manifest).unwrap();

    let (store, left_out) = sql::load(empty(), client(), &dir, &manifest, &[]).unwrap();
    assert_eq!(left_out, [""; 0]);
    store
}

#[test]
fn each_kind_takes_about_its_estimate_also_after_a_restart_and_a_restore() {
    let (_turn, mut misses) = (alone(), Misses::default());
    let definitions = DEFINITIONS.iter().map(|recipe| (recipe.to_string(), 60));
    for (recipe, rounds) in definitions.chain(ROWS.iter().map(|rows| (of_rows(rows), 1))) {
        let mut engine = grown(&recipe, rounds);
        let (counted, copy) = (engine.store.usage().bytes, restarted(&mut engine.store));
        assert_eq!(copy.usage().bytes, counted, "{recipe}");
        misses.compare("restarted", &recipe, counted, weight(copy));
        misses.compare("restored", &recipe, counted, weight(restored(&mut engine)));

        // The session's plans share the definitions.
        let store = std::mem::replace(&mut engine.store, empty());
        drop(engine);
        misses.compare("grown", &recipe, counted, weight(store));
    }
    misses.assert_none();
}

#[test]
fn each_kind_is_refused_at_the_limit() {
    let _turn = alone();
    let definitions = DEFINITIONS.iter().map(|recipe| (recipe.to_string(), 20));
    let rows = ROWS.iter().filter(|[.., then]| then.is_empty() || then.contains(" ADD "));
    for (recipe, rounds) in definitions.chain(rows.map(|rows| (of_rows(rows), 1))) {
        let capacity =
            Capacity { bytes: grown(&recipe, rounds).store.usage().bytes / 10 * 8, is_chosen: true };
        let (mut engine, mut draws) = (engine(), draws(&recipe));
        while let Some(edit) = engine.store.versions_edit(Slot::ALL[0], Versions::BUILD, capacity, None, true)
        {
            engine.apply(&Op::Edit(edit).encode());
        }

        let mut all = (0..rounds).flat_map(|i| statements(&recipe, i, &mut draws));
        let refusal = all.find_map(|statement| engine.texts(statement).err()).expect(&recipe);
        assert!(refusal.to_string().contains("is full"), "{recipe}: {refusal}");
        assert!(
            engine.store.usage().bytes <= capacity.bytes / 10 * 11,
            "{recipe}: {:?}",
            engine.store.usage()
        );
    }
}

/// Notes which parts a definition has, of those that take memory. A new field must be named here.
#[rustfmt::skip]
fn note_parts(def: &TableDef, note: &mut impl FnMut(&str, bool)) {
    let TableDef {
        columns, primary_parts, indexes, stamps, foreign, checks, query, comment, triggers,
        name: _, primary: _, auto_increment: _, definer: _, invoker: _, collation: _,
        if_not_exists: _, ids_from: _, restarts_ids: _, unchecked: _, mode: _, clock: _, rebuilds: _, numbers_zeros: _,
    } = def;
    note("a prefix as primary key", !primary_parts.is_empty());
    note("an automatic timestamp", !stamps.is_empty());
    note("a foreign key", !foreign.is_empty());
    note("a CHECK", !checks.is_empty());
    note("a view", query.is_some());
    note("a table's comment", !comment.is_empty());
    note("a trigger", !triggers.is_empty());

    for column in columns {
        let Column {
            default, members, comment, default_expr, generated, hidden,
            name: _, kind: _, form: _, nullable: _, collation: _, unsigned: _, zerofill: _,
        } = column;
        note("a default", default.is_some());
        note("members", members.is_some());
        note("a column's comment", !comment.is_empty());
        note("a computed default", default_expr.is_some());
        note("a generated column", generated.is_some());
        note("a key on an expression", *hidden);
    }

    for IndexDef { unique, comment, fulltext, parser: _, is_implicit: _, name: _, parts: _ } in indexes {
        note("a unique key", *unique);
        note("a key's comment", !comment.is_empty());
        note("a FULLTEXT key", *fulltext);
    }
}

#[test]
fn each_kind_has_a_recipe() {
    let (_turn, mut seen) = (alone(), BTreeMap::<String, bool>::new());
    let mut note = |kind: &str, is_there: bool| *seen.entry(kind.to_owned()).or_default() |= is_there;
    let tables = ROWS.iter().map(|[columns, ..]| format!("CREATE TABLE t ({columns})"));
    for recipe in DEFINITIONS.iter().map(ToString::to_string).chain(tables) {
        let store = &grown(&recipe, 1).store;
        store.tables(store.applied()).iter().for_each(|info| note_parts(&info.def, &mut note));
        KINDS
            .iter()
            .for_each(|kind| note(&format!("{kind:?}"), !store.objects(*kind, store.applied()).is_empty()));
    }
    assert!(seen.values().all(|is_there| *is_there), "{seen:#?}");
}
