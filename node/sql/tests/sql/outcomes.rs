//! A statement has one outcome, whichever of its steps is refused.

use crate::kit::*;
use plait_base::Sizing;
use plait_sql::*;

const SCHEMA: &[&str] = &[
    "CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, n INT, body TEXT)",
    "CREATE TABLE other (id INT PRIMARY KEY)",
    "INSERT INTO t VALUES (1, 1, 'one'), (2, 2, 'two')",
    "CREATE FUNCTION noted (x INT) RETURNS INT BEGIN INSERT INTO other VALUES (x); RETURN x; END",
    "CREATE PROCEDURE note (x INT) INSERT INTO other VALUES (x)",
];

/// The statements that come before a write in its session, the write, and its effect on the size of the data.
const WRITES: &[(&str, &str, Sizing)] = &[
    ("", "INSERT INTO t (n) VALUES (3)", Sizing::Grows),
    ("", "INSERT IGNORE INTO t VALUES (1, 1, ''), (7, 7, '')", Sizing::Grows),
    ("", "INSERT INTO t VALUES (1, 0, '') ON DUPLICATE KEY UPDATE body = 'longer'", Sizing::Grows),
    ("", "INSERT INTO other SELECT id FROM t", Sizing::Grows),
    ("", "REPLACE INTO t VALUES (1, 1, 'uno')", Sizing::Keeps),
    ("", "UPDATE t SET n = n + 1 WHERE id = 1", Sizing::Keeps),
    ("", "UPDATE t SET body = ''", Sizing::Shrinks),
    ("", "DELETE FROM t", Sizing::Shrinks),
    ("", "TRUNCATE t", Sizing::Shrinks),
    ("", "DROP TABLE t", Sizing::Shrinks),
    ("", "ALTER TABLE t ADD more INT", Sizing::Grows),
    ("", "CREATE TABLE copy AS SELECT * FROM t", Sizing::Grows),
    ("", "CREATE DATABASE more", Sizing::Grows),
    ("", "SELECT noted(5)", Sizing::Grows),
    ("", "SET @x = noted(5)", Sizing::Grows),
    ("", "DO noted(5)", Sizing::Grows),
    ("", "CALL note(5)", Sizing::Grows),
    ("PREPARE s FROM 'INSERT INTO other VALUES (5)'", "EXECUTE s", Sizing::Grows),
    ("BEGIN; INSERT INTO other VALUES (5)", "COMMIT", Sizing::Grows),
    ("BEGIN; INSERT INTO other VALUES (5)", "BEGIN", Sizing::Grows),
    ("BEGIN; INSERT INTO other VALUES (5)", "START TRANSACTION WITH CONSISTENT SNAPSHOT", Sizing::Grows),
    ("BEGIN; INSERT INTO other VALUES (5)", "LOCK TABLES t READ", Sizing::Grows),
    ("SET autocommit = 0; INSERT INTO other VALUES (5)", "SET autocommit = 1", Sizing::Grows),
    ("SET autocommit = 0; DELETE FROM t", "DROP TABLE other", Sizing::Shrinks),
];

fn prepared(before: &str) -> (Cluster, Session) {
    plant();
    let mut cluster = Cluster::with(&[]);
    let mut session = cluster.session(1);
    for text in SCHEMA.iter().copied().chain(before.split_terminator(';')) {
        done(&mut cluster, &mut session, text);
    }
    (cluster, session)
}

/// Sends a request, and refuses its operation with the number `refused`. Also returns the sizing of each operation.
fn refusing(before: &str, text: &str, refused: usize) -> (Result<Reply, Error>, Vec<Sizing>) {
    let full = Error::Sql { code: 1114, state: "HY000", message: "full".into() };
    failing(before, text, |number| (number == refused).then(|| full.clone()))
}

/// Like `refusing`. `error_of` gives the error for the number of an operation.
fn failing(
    before: &str,
    text: &str,
    error_of: impl Fn(usize) -> Option<Error>,
) -> (Result<Reply, Error>, Vec<Sizing>) {
    let (mut cluster, mut session) = prepared(before);
    session.start(Request::Sql { text: text.into(), multi: true }).expect("nothing is under way");

    let mut sizings = Vec::new();
    loop {
        let op = match cluster.nodes[0].run(&mut session) {
            Progress::Order(op) => op,
            Progress::Reply { reply, .. } => return (reply, sizings),
            other => unreachable!("nothing waits: {other:?}"),
        };
        let error = error_of(sizings.len());
        sizings.push(session.weigh(&op, &cluster.nodes[0].store).0);

        session.resume(error.map_or_else(|| Ok(cluster.order(op)), Err));
    }
}

#[test]
fn a_statement_whose_operation_is_refused_gets_only_the_error() {
    for (before, write, _) in WRITES {
        let (reply, operations) = refusing(before, write, usize::MAX);
        assert!(reply.is_ok() && !operations.is_empty(), "{write}: {reply:?}");

        // The last operation only releases the lock of the new table, and the node can do that later.
        let needed = operations.len() - usize::from(write.starts_with("CREATE TABLE copy"));
        assert!(refusing(before, write, needed).0.is_ok(), "{write}");

        for refused in 0..needed {
            let (reply, _) = refusing(before, write, refused);
            assert!(
                matches!(reply, Err(Error::Sql { code: 1114, .. })),
                "{write}, operation {refused}: {reply:?}"
            );

            let (reply, _) = refusing(before, &format!("SELECT 1; {write}; SELECT 2"), refused);
            assert!(
                matches!(&reply, Err(Error::After { done, .. }) if done.len() == 1),
                "{write}: {reply:?}"
            );
        }
    }
}

const OPEN_TRANSACTION: &str = "BEGIN; INSERT INTO other VALUES (5)";

/// Statements that commit implicitly, and then put something else into the log.
const AFTER_COMMIT: &[&str] = &[
    "TRUNCATE t",
    "DROP TABLE t",
    "ALTER TABLE t ADD more INT",
    "RENAME TABLE t TO u",
    "CREATE INDEX n ON t (n)",
    "CREATE TABLE copy AS SELECT * FROM t",
    "CREATE VIEW v AS SELECT 1",
    "CREATE TRIGGER g BEFORE INSERT ON t FOR EACH ROW SET NEW.n = 1",
    "DROP PROCEDURE note",
    "CREATE DATABASE more",
    "CREATE USER ann",
    "LOCK TABLES t WRITE",
    "FLUSH TABLES WITH READ LOCK",
];

#[test]
fn no_error_after_an_implicit_commit_asks_to_repeat_the_transaction() {
    let errors = [
        (Error::SchemaChanged { table: "t".into() }, 1105),
        (Error::NotPrimary { why: "it is alone".into() }, 1105),
        (Error::Busy { what: "proposals_max", max: 1 }, 1205),
        (Error::TimedOut { what: "a leader", waited_ms: 1 }, 1205),
    ];
    for (error, code) in errors {
        // A lock is tried again after each conflict.
        let locks =
            |text: &str| text.contains("LOCK") || text.contains("CREATE TABLE") && text.contains("SELECT");
        let can_fail = |text: &&&str| error.code().0 != 1213 || !locks(text);
        for text in AFTER_COMMIT.iter().filter(can_fail) {
            let from = |first, text: &str| {
                failing(OPEN_TRANSACTION, text, |number| (number >= first).then(|| error.clone()))
                    .0
                    .unwrap_err()
            };

            let late = from(1, text);
            assert_eq!((late.code().0, late.retry()), (code, false), "{text}: {late}");
            assert!(late.to_string().starts_with("the transaction is committed"), "{text}: {late}");

            assert_eq!(from(0, text).code(), error.code(), "{text}");
            assert_eq!(from(1, &format!("COMMIT; {text}")).code(), error.code(), "{text}");
        }
    }
}

#[test]
fn a_conflict_that_hides_a_unique_value_is_still_a_conflict() {
    for setting in ["SET innodb_snapshot_isolation = OFF", "SET TRANSACTION ISOLATION LEVEL READ COMMITTED"] {
        let (mut cluster, mut session) = prepared("CREATE UNIQUE INDEX n ON t (n)");
        let mut rival = cluster.session(2);
        for text in [setting, "BEGIN", "INSERT INTO t VALUES (8, 8, '')"] {
            done(&mut cluster, &mut session, text);
        }
        done(&mut cluster, &mut rival, "INSERT INTO t VALUES (8, 13, '')");
        done(&mut cluster, &mut session, "INSERT INTO t VALUES (6, 13, '')");

        assert_eq!(cluster.commit(&mut session).unwrap_err().code().0, 1213, "{setting}");
    }
}

#[test]
fn a_definition_outlasts_many_rivals() {
    let lost = |number| (1..100).contains(&number).then(|| Error::SchemaChanged { table: "t".into() });
    let (reply, operations) = failing(OPEN_TRANSACTION, "TRUNCATE t", lost);
    assert!(reply.is_ok() && operations.len() == 101, "{reply:?}");
}

#[test]
fn only_the_commit_itself_has_an_unknown_outcome() {
    for text in ["INSERT INTO t (n) VALUES (3)", "SELECT GET_LOCK('a', 0)", "LOCK TABLES t WRITE"] {
        let code_at = |lost| {
            let (reply, _) =
                failing("", text, |number| (number == lost).then(|| Error::Unknown { id: proposal(1) }));
            reply.unwrap_err().code().0
        };
        assert_eq!([code_at(0), code_at(1)], [1205, 1180], "{text}");
    }
}

#[test]
fn a_snapshot_that_is_refused_is_not_acknowledged_first() {
    for text in ["START TRANSACTION WITH CONSISTENT SNAPSHOT", "LOCK TABLES t READ"] {
        let (mut cluster, mut session) = prepared("");
        cluster.nodes[0].may_read = false;

        let reply = sql(&mut cluster, &mut session, text);
        assert!(matches!(reply, Err(Error::NotPrimary { .. })), "{text}: {reply:?}");
        assert!(!session.in_transaction(), "{text}");
    }
}

#[test]
fn autocommit_holds_under_a_lock_for_reading() {
    let starts = [
        ("LOCK TABLES t READ", true),
        ("LOCK TABLES t READ; SELECT * FROM t; SAVEPOINT s", true),
        ("LOCK TABLES t READ; COMMIT", true),
        ("LOCK TABLES t READ; BEGIN", false),
        ("SET autocommit = 0; LOCK TABLES t READ", false),
    ];
    for (start, is_committed) in starts {
        let (mut cluster, mut session) = prepared("");
        // Only a function can write a table that is not locked.
        let function = "CREATE FUNCTION put() RETURNS INT BEGIN INSERT INTO other VALUES (77); RETURN 1; END";
        for text in [function].into_iter().chain(start.split(';')) {
            done(&mut cluster, &mut session, text);
        }
        sql(&mut cluster, &mut session, "DO put()").unwrap();
        sql(&mut cluster, &mut session, "ROLLBACK").unwrap();

        let again = sql(&mut cluster, &mut session, "DO put()");
        assert_eq!(again.err().map(|error| error.code().0), is_committed.then_some(1062), "{start}");
    }
}

#[test]
fn the_newest_rows_are_read_only_under_a_lease() {
    for setting in ["SET innodb_snapshot_isolation = OFF", "SET TRANSACTION ISOLATION LEVEL READ COMMITTED"] {
        let (mut cluster, mut session) = prepared("");
        for text in [setting, "BEGIN", "SELECT * FROM t"] {
            sql(&mut cluster, &mut session, text).unwrap();
        }
        cluster.nodes[0].may_read = false;

        for text in ["SELECT * FROM t FOR UPDATE", "DELETE FROM t"] {
            let reply = sql(&mut cluster, &mut session, text);
            assert!(matches!(reply, Err(Error::NotPrimary { .. })), "{setting}; {text}: {reply:?}");
        }
    }
}

#[test]
fn each_write_is_weighed_by_what_it_does_to_the_data() {
    for (before, write, expected) in WRITES {
        let (_, sizings) = refusing(before, write, usize::MAX);
        let heaviest =
            [Sizing::Grows, Sizing::Keeps, Sizing::Shrinks].into_iter().find(|it| sizings.contains(it));
        assert_eq!(heaviest, Some(*expected), "{write}: {sizings:?}");
    }
}

#[test]
fn a_read_only_session_refuses_each_step_that_writes() {
    let mut cluster = Cluster::with(&[pairs("t")]);
    let mut session = cluster.session(1);
    cluster.run(&mut session, vec![insert("t", 1, 1)]).unwrap();
    done(&mut cluster, &mut session, "SET SESSION TRANSACTION READ ONLY");

    for step in [insert("t", 2, 2), put("t", 1, 2), update("t", 1, 2), add("t", 1, 2), delete("t", 1)] {
        let isolation = plait_store::Isolation::default();
        for request in
            [Request::Script { isolation, steps: vec![step.clone()] }, Request::Run(vec![step.clone()])]
        {
            let reply = cluster.ask(&mut session, request).reply;
            assert!(matches!(reply, Err(Error::Sql { code: 1792, .. })), "{step:?}: {reply:?}");
        }
    }
    assert_eq!(pairs_of(&cluster.run(&mut session, vec![scan("t")]).unwrap().results[0]), [(1, 1)]);
}

#[test]
fn a_strict_write_stores_no_value_that_a_function_has_cut() {
    let cut = [("REPEAT('x', 17000000)", 1301), ("GROUP_CONCAT(body)", 1260)];
    for (value, expected) in cut {
        let (mut cluster, mut session) = prepared("SET group_concat_max_len = 4");
        let insert = format!("INSERT INTO t (body) SELECT {value} FROM t");

        let reply = sql(&mut cluster, &mut session, &insert);
        assert!(matches!(reply, Err(Error::Sql { code, .. }) if code == expected), "{value}: {reply:?}");

        done(&mut cluster, &mut session, "SET sql_mode = ''");
        done(&mut cluster, &mut session, &insert);
    }
}

#[test]
fn no_error_after_a_commit_in_a_procedure_asks_to_repeat_the_call() {
    // Each beginning, its number of operations, and whether it commits something that a second CALL would repeat.
    let beginnings = [
        ("INSERT INTO other VALUES (5)", 1, true),
        ("INSERT INTO other VALUES (5); SELECT 1", 1, true),
        ("START TRANSACTION; INSERT INTO other VALUES (5); COMMIT", 1, true),
        ("UPDATE t SET n = n + 1 WHERE id = 1", 1, true),
        ("CALL note(5)", 1, true),
        ("TRUNCATE other", 1, true),
        ("DROP TABLE other", 1, true),
        ("DECLARE EXIT HANDLER FOR SQLEXCEPTION RESIGNAL; DO noted(5)", 1, true),
        ("START TRANSACTION; COMMIT", 0, false),
        ("CREATE TEMPORARY TABLE own (n INT)", 0, false),
        ("DO GET_LOCK('a', 0)", 2, false),
    ];
    for (beginning, operations, commits) in beginnings {
        for error in
            [Error::NotPrimary { why: "it is alone".into() }, Error::SchemaChanged { table: "t".into() }]
        {
            let text = format!("CREATE PROCEDURE p() BEGIN {beginning}; DELETE FROM t; END; CALL p()");
            let (reply, _) = failing("", &text, |number| (number > operations).then(|| error.clone()));

            let expected = if commits { 1105 } else { error.code().0 };
            assert_eq!(reply.unwrap_err().code().0, expected, "{beginning}");
        }
    }
}

#[test]
fn a_call_that_is_cut_off_after_its_commit_says_so() {
    let (mut cluster, mut session) = prepared("");
    done(&mut cluster, &mut session, "CREATE PROCEDURE p(z INT) BEGIN DELETE FROM t; SET z = 1; END");
    session.start(Request::Sql { text: "CALL p(0)".into(), multi: false }).unwrap();

    let Progress::Order(op) = cluster.nodes[0].run(&mut session) else { panic!("it deletes rows") };
    session.resume(Ok(cluster.order(op)));
    cluster.nodes[0].cut_off = true;

    let error = cluster.finish(&mut session).reply.unwrap_err();
    assert!(error.to_string().starts_with("a part of the work is committed"), "{error}");
}

#[test]
fn a_drop_that_is_refused_after_its_first_table_says_so() {
    let temporary = "CREATE TEMPORARY TABLE t (n INT)";
    for (before, refused, code) in [("", 0, 1047), ("", 1, 1105), (temporary, 0, 1105)] {
        let alone = |number| (number == refused).then(|| Error::NotPrimary { why: "it is alone".into() });
        let (reply, _) = failing(before, "DROP TABLE t, other", alone);
        assert_eq!(reply.unwrap_err().code().0, code, "{before}, operation {refused}");
    }
}

#[test]
fn a_statement_whose_implicit_commit_is_refused_leaves_the_session_as_it_was() {
    const STATE: &str = "SELECT @@autocommit, @@time_zone, @v, @@global.long_query_time, COUNT(*) FROM own";
    for text in [
        "SET autocommit = 1",
        "SET @v = 1, time_zone = '+02:00', autocommit = 1, GLOBAL long_query_time = 7",
        "START TRANSACTION READ ONLY",
        "LOCK TABLES t READ",
        "DROP TABLE own",
    ] {
        let (mut cluster, mut session) =
            prepared("CREATE TEMPORARY TABLE own (n INT); SET autocommit = 0; DELETE FROM t");
        let before = done(&mut cluster, &mut session, STATE);
        let mut rival = cluster.session(2);
        done(&mut cluster, &mut rival, "UPDATE t SET n = 7");

        assert_eq!(sql(&mut cluster, &mut session, text).unwrap_err().code().0, 1213, "{text}");

        assert_eq!(done(&mut cluster, &mut session, STATE), before, "{text}");
        done(&mut cluster, &mut session, "DELETE FROM t");
        done(&mut cluster, &mut session, "UNLOCK TABLES");
        assert!(session.in_transaction(), "{text}");
    }
}
