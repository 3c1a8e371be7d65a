//! Tests that statements do not block other sessions: long results are split into parts, and each slice of
//! work has a limited cost.

use crate::scripts::{Node, rows};
use plait_sql::{PART_BYTES, Request, Rest};
use plait_store::{Error, StepResult, Value};

/// Creates a node with a table of `count` rows. Each row has a text of length `bytes`.
fn node(count: usize, bytes: usize) -> Node {
    let mut node = Node::new(1000);
    rows(&mut node, "CREATE TABLE t (id INT PRIMARY KEY, x INT, s VARCHAR(16000))");
    for from in (0..count).step_by(500) {
        let values = (from..count.min(from + 500)).map(|id| format!("({id}, {id}, REPEAT('x', {bytes}))"));
        rows(&mut node, &format!("INSERT INTO t VALUES {}", values.collect::<Vec<_>>().join(",")));
    }
    node
}

/// Runs a statement and returns the number of work slices it used.
fn slices(node: &mut Node, text: &str) -> u64 {
    let before = node.slices;
    rows(node, text);
    node.slices - before
}

#[test]
fn a_long_answer_comes_in_parts_of_one_snapshot() {
    let mut node = node(1000, 1000);
    for text in [
        "SELECT * FROM t",
        "SELECT id, CONCAT(s, 'y') FROM t",
        "SELECT * FROM t ORDER BY s, x DESC",
        "SELECT id, x, MAX(s) FROM t GROUP BY id, x",
        "SELECT a.* FROM t a JOIN t b ON a.id = b.id",
    ] {
        node.part_bytes = PART_BYTES;
        let mut session = node.session("reader");
        session.start(Request::Sql { text: text.into(), multi: false }).unwrap();
        let (mut seen, mut parts) = (Vec::new(), 0);
        loop {
            let reply = node.drive(&mut session).0.unwrap_or_else(|error| panic!("{text}: {error}"));
            let [StepResult::Rows(part)] = &reply.results[..] else { panic!("{text}: rows were asked for") };
            assert!(part.rows.bytes() < PART_BYTES + 2000, "{text}: {} bytes", part.rows.bytes());
            assert_eq!(part.columns.is_empty(), parts > 0, "{text}: columns come first, and once");
            seen.extend(part.rows.values().iter().map(|row| row[0].clone()));
            parts += 1;
            if reply.rest == Rest::Nothing {
                break;
            }
            assert!(session.snapshot().is_some(), "{text}: what it shows is kept for it");
            let refused = session.start(Request::Sql { text: "SELECT 1".into(), multi: false });
            assert!(matches!(refused, Err(Error::Misuse { .. })), "{refused:?}");
            rows(&mut node, "UPDATE t SET s = 'z', x = x + 1");
            session.start(Request::More).unwrap();
        }
        assert!(parts >= 7 && seen.len() == 1000, "{text}: {parts} parts, {} rows", seen.len());
        seen.sort();
        assert!(seen.iter().enumerate().all(|(at, id)| *id == Value::Int(at as i64)), "{text}");
        assert!(session.snapshot().is_none() && !session.busy());
        node.part_bytes = 0;
        rows(&mut node, "UPDATE t SET s = REPEAT('x', 1000), x = id");
    }
}

#[test]
fn who_gives_up_an_answer_keeps_nothing() {
    let mut node = node(1000, 1000);
    node.part_bytes = PART_BYTES;
    let mut session = node.session("reader");
    session.start(Request::Sql { text: "SELECT * FROM t".into(), multi: false }).unwrap();
    assert_eq!(node.drive(&mut session).0.unwrap().rest, Rest::Rows);
    session.drop_rest();
    assert!(session.snapshot().is_none() && !session.busy());
    assert!(matches!(session.start(Request::More), Err(Error::Misuse { .. })));
    // KILL QUERY also aborts a partly sent result. The client gets the error when it requests the next part.
    session.start(Request::Sql { text: "SELECT * FROM t".into(), multi: false }).unwrap();
    assert_eq!(node.drive(&mut session).0.unwrap().rest, Rest::Rows);
    session.interrupt();
    session.start(Request::More).unwrap();
    assert_eq!(node.drive(&mut session).0.unwrap_err().code().0, 1317);
    assert!(session.snapshot().is_none() && !session.busy());
}

#[test]
fn many_answers_to_one_request_come_in_parts() {
    let mut node = node(10, 1000);
    node.part_bytes = 5000;
    let text = "SELECT s FROM t WHERE id < 3; SELECT 1;".repeat(10) + "SELECT nothing";
    let Err(Error::After { done, error }) = node.sql("multi", &text) else { panic!("the last one fails") };
    assert_eq!((done.len(), error.code().0), (20, 1054));
}

/// All statements on a node share one limit for buffered rows. Dropped rows no longer count towards the
/// limit.
#[test]
fn statements_share_the_room_for_sorting() {
    let mut node = node(2000, 1000);
    node.local = plait_sql::Local::new(plait_base::Slot::ALL[0]).with_held_max(6 << 20);
    node.part_bytes = PART_BYTES;
    let mut first = node.session("first");
    let sort = || Request::Sql { text: "SELECT s FROM t ORDER BY s, id".into(), multi: false };
    first.start(sort()).unwrap();
    assert_eq!(node.drive(&mut first).0.unwrap().rest, Rest::Rows);
    let refused = node.request("second", sort()).0.unwrap_err();
    assert_eq!(refused.code(), (1038, "HY001"), "{refused}");
    assert!(node.sql("third", "SELECT s FROM t").is_ok(), "what is told at once takes no room");
    drop(first);
    assert!(node.request("second", sort()).0.is_ok());
}

/// Work is measured by its cost, so statements with expensive rows pause more often.
#[test]
fn costly_rows_pause_more_often() {
    let mut node = node(500, 10);
    // A list of constants alone would be hashed.
    let list = (0..5000)
        .map(|n| if n == 0 { "a.id - 9999".to_owned() } else { (n * 3 + 1).to_string() })
        .collect::<Vec<_>>()
        .join(",");
    for (text, least) in [
        ("SELECT COUNT(x) FROM t".to_owned(), 0),
        ("SELECT MAX(LENGTH(REPEAT(s, 20000))) FROM t".to_owned(), 100),
        ("SELECT COUNT(*) FROM t WHERE LENGTH(REPEAT(s, 20000)) = 7".to_owned(), 100),
        ("UPDATE t SET x = x + 1 WHERE LENGTH(REPEAT(s, 20000)) = 7".to_owned(), 100),
        ("UPDATE t SET x = LENGTH(REPEAT(s, 20000))".to_owned(), 100),
        (format!("SELECT COUNT(*) FROM t a WHERE x + 0 IN ({list})"), 50),
        (format!("SELECT COUNT(*) FROM t a JOIN t b ON b.id = a.id AND a.x + b.x IN ({list})"), 50),
        (format!("SELECT (SELECT COUNT(*) FROM t b WHERE b.id = a.id AND b.x IN ({list})) FROM t a"), 50),
    ] {
        let took = slices(&mut node, &text);
        let text: String = text.chars().take(80).collect();
        assert!(took >= least && took < 1000 + 20 * least, "{text}: {took} slices");
    }
}

/// A change copies the whole row, also if the statement names none of its large columns.
#[test]
fn changes_of_large_rows_pause_more_often() {
    for text in [
        "UPDATE child SET n = n + 1",
        "UPDATE child JOIN t ON t.id = parent SET n = 2",
        "INSERT INTO child (id) SELECT id FROM child AS old ON DUPLICATE KEY UPDATE n = 2",
        "REPLACE INTO child (id) SELECT id FROM child AS old",
        "DELETE FROM child",
        "UPDATE t SET id = 7",
        "DELETE FROM t",
    ] {
        let mut node = node(1, 1);
        let key = "FOREIGN KEY (parent) REFERENCES t (id) ON DELETE CASCADE ON UPDATE CASCADE";
        rows(
            &mut node,
            &format!("CREATE TABLE child (id INT PRIMARY KEY, n INT, parent INT, b LONGBLOB, {key})"),
        );
        for id in 0..20 {
            rows(&mut node, &format!("INSERT INTO child VALUES ({id}, 0, 0, REPEAT('x', 1000000))"));
        }

        let took = slices(&mut node, text);
        assert!(took >= 3, "{text}: {took} slices");
        let mut count = |condition| rows(&mut node, &format!("SELECT COUNT(*) FROM child WHERE {condition}"));
        assert_eq!(count("n = 0 AND parent = 0"), count("id < 0"), "{text} has missed rows");
    }
}

#[test]
fn a_table_waits_for_the_one_that_ties_it() {
    let mut node = node(200, 1);
    rows(&mut node, "CREATE TABLE u (id INT PRIMARY KEY, x INT, y INT, KEY (x), KEY (y))");
    rows(&mut node, "INSERT INTO u SELECT id, x, x FROM t");
    rows(&mut node, "CREATE TABLE v (id INT PRIMARY KEY, y INT, KEY (y))");
    rows(&mut node, "INSERT INTO v SELECT id, x FROM t");
    let text =
        "SELECT t.id, v.id, u.* FROM t, v, u WHERE t.x = u.x AND v.y = u.y AND u.id < 150 ORDER BY t.id";
    assert!(slices(&mut node, text) < 10, "each row of t met each of v");
    let StepResult::Rows(found) = rows(&mut node, text).remove(0) else { panic!("rows were asked for") };
    let expected = |id| vec![Value::Int(id); 5];
    assert_eq!(found.rows.values(), (0..150).map(expected).collect::<Vec<_>>());
    let names: Vec<_> = found.columns.iter().map(|head| head.name.as_str()).collect();
    assert_eq!(names, ["id", "id", "id", "x", "y"]);
}

#[test]
fn a_query_has_a_bound_of_columns() {
    let mut node = node(1, 1);
    let columns = |count| vec!["1"; count].join(",");
    assert!(node.sql("s", &format!("SELECT {}", columns(4096))).is_ok());
    for text in [
        format!("SELECT {}", columns(70_000)),
        format!("SELECT {} FROM t", columns(4097)),
        format!("SELECT {} FROM t", vec!["*"; 1500].join(",")),
        format!("SELECT x FROM t GROUP BY x,{}", vec!["x"; 4096].join(",")),
    ] {
        assert_eq!(node.sql("s", &text).unwrap_err().code().0, 1117);
    }
}

#[test]
fn a_text_that_a_function_makes_is_bounded() {
    let mut node = node(1, 1);
    let nested = format!("SELECT LENGTH({}'x'{})", "HEX(".repeat(44), ")".repeat(44));
    let StepResult::Rows(found) = rows(&mut node, &nested).remove(0) else { panic!("a row was asked for") };
    assert_eq!(found.rows.values(), [[Value::Null]]);
    assert!(
        node.told("s", "SHOW WARNINGS").contains("1301 | Result of hex() was larger than max_allowed_packet")
    );
}

/// A long INSERT is parsed a few rows at a time, which does not change its result.
#[test]
fn a_long_insert_is_read_in_pieces() {
    let mut node = node(1, 1);
    let values = |from: i64, to: i64| {
        (from..to).map(|id| format!("({id}, {id} + 1, 'it''s (row)')")).collect::<Vec<_>>().join(",")
    };
    let long = format!("INSERT INTO t VALUES {}", values(1, 3000));
    let before = node.slices;
    assert_eq!(node.told("s", &long), "ok affected=2999 Records: 2999  Duplicates: 0  Warnings: 0\n");
    assert!(node.slices - before >= 3);
    let counted = node.told("s", "SELECT COUNT(*), SUM(x), MIN(s) FROM t WHERE id > 0");
    assert!(counted.ends_with("= 2999 | 4501499 | it's (row)\n"), "{counted}");
    let update = " ON DUPLICATE KEY UPDATE x = VALUES(x) + 1";
    let told = node.told("s", &format!("INSERT INTO t (id, x, s) VALUES {}{update}", values(2000, 5000)));
    assert_eq!(told, "ok affected=4000 Records: 3000  Duplicates: 1000  Warnings: 0\n");
    // An error in a later row rolls back the whole INSERT.
    for (row, code) in [("(9999, 1)", 1136), ("(9999, 1, )", 1064), ("(4, 4, 'there')", 1062)] {
        let told = node.sql("s", &format!("INSERT INTO t VALUES {},{row}", values(6000, 9000)));
        assert_eq!(told.unwrap_err().code().0, code, "{row}");
    }
    assert!(node.told("s", "SELECT COUNT(*) FROM t").ends_with("= 5000\n"));
    let refused = node.sql("s", &format!("SELECT 1 IN ({})", vec!["2 + 2"; 300_000].join(",")));
    assert!(matches!(refused, Err(Error::TooLarge { .. })), "{refused:?}");
}

fn first_cell(node: &mut Node, text: &str) -> String {
    let [StepResult::Rows(found)] = &rows(node, text)[..] else { panic!("{text}: rows were asked for") };
    found.rows.values()[0][0].to_string()
}

#[test]
fn a_subquery_that_runs_for_many_rows_reads_its_table_once() {
    let mut node = node(6000, 0);
    rows(&mut node, "CREATE TABLE u (id INT PRIMARY KEY, t INT, v INT, KEY (t))");
    rows(&mut node, "INSERT INTO u SELECT id, id DIV 2, id % 5 FROM t");
    let query = "SELECT COUNT(*) FROM t WHERE (x = 1 OR EXISTS (SELECT 1 FROM u WHERE u.t = t.id AND v = 0))";
    for (more, count, hashes) in [("", 1201_i64, true), ("AND id < 5", 3, false)] {
        assert_eq!(first_cell(&mut node, &format!("{query} {more}")), count.to_string());
        let plan = first_cell(&mut node, &format!("EXPLAIN FORMAT=TREE {query} {more}"));
        assert_eq!(plan.to_lowercase().contains("hash"), hashes, "{plan}");
    }
}
