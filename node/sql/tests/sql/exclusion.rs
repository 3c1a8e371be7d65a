//! Locks hold between nodes: each way to take one, against each other way, at each isolation level.
//!
//! Two buyers lock an event, count its bookings with a plain read, and add one that stores the count. If both commit, the
//! counts must differ.

use crate::kit::*;
use crate::locks::Stage;
use plait_base::Seqno;
use plait_store::{LockMode, Op, Settings, Verdict, Versions};

const TABLES: [&str; 14] = [
    "CREATE TABLE event (id INT PRIMARY KEY, code INT UNIQUE, hall INT, seats INT, KEY (hall))",
    "CREATE TABLE booking (buyer CHAR(1) PRIMARY KEY, seen INT)",
    "CREATE TABLE note (buyer CHAR(2) PRIMARY KEY, n INT)",
    "CREATE TABLE wish (buyer CHAR(1) PRIMARY KEY)",
    "CREATE TABLE one (id INT PRIMARY KEY)",
    "INSERT INTO one VALUES (1)",
    "CREATE FUNCTION twice(n INT) RETURNS INT RETURN 2 * n",
    "CREATE VIEW sorted AS SELECT * FROM event ORDER BY seats",
    "CREATE VIEW computed AS SELECT id, twice(seats) AS seats, (SELECT 1) AS x FROM sorted",
    "CREATE VIEW padded AS SELECT id, IFNULL(seats, 0) AS seats FROM event",
    "CREATE PROCEDURE guard() SELECT seats INTO @n FROM event WHERE id = 1 FOR UPDATE",
    "CREATE FUNCTION counted() RETURNS INT BEGIN CALL guard(); RETURN (SELECT COUNT(*) FROM booking); END",
    "CREATE FUNCTION copied(who CHAR(1)) RETURNS INT BEGIN \
     INSERT INTO note VALUES (who, (SELECT seats FROM event WHERE id = 1)); RETURN 1; END",
    "CREATE TRIGGER guarded BEFORE INSERT ON wish FOR EACH ROW CALL guard()",
];
const RESET: &str = "DELETE FROM booking; DELETE FROM note; DELETE FROM wish; DELETE FROM event; \
                     INSERT INTO event VALUES (1, 1, 1, 1), (9, 9, 9, 9)";

const EXCLUSIVE: &[&str] = &[
    "SELECT seats FROM event WHERE id = 1 FOR UPDATE",
    "UPDATE event SET seats = seats + 1 WHERE id = 1",
    "SELECT seats INTO @n FROM event WHERE code = 1 FOR UPDATE",
    "SELECT COUNT(*) FROM event WHERE hall < 5 FOR UPDATE",
    "SELECT id FROM event ORDER BY id DESC FOR UPDATE",
    "SELECT seats FROM sorted WHERE id = 1 FOR UPDATE",
    "SELECT * FROM computed WHERE id = 1 FOR UPDATE",
    "SELECT seats FROM one LEFT JOIN padded USING (id) FOR UPDATE",
    "SELECT (SELECT seats FROM event WHERE id = 1 FOR UPDATE)",
    "SELECT 1 FROM DUAL WHERE EXISTS (SELECT 1 FROM event WHERE id = 1 FOR UPDATE)",
    "CALL guard()",
    "SELECT counted()",
    "INSERT INTO wish VALUES ('$')",
    "UPDATE event SET seats = seats WHERE id = 1",
    "UPDATE event SET seats = seats WHERE hall + 0 = 1",
    "INSERT INTO event VALUES (5, 1, 1, 1) ON DUPLICATE KEY UPDATE id = id",
    "REPLACE INTO event VALUES (1, 1, 1, 1)",
    "SAVEPOINT s; DELETE FROM event WHERE id = 1; ROLLBACK TO s",
    "UPDATE event SET seats = -seats WHERE id = 1; UPDATE event SET seats = -seats WHERE id = 1",
];
const SHARED: &[&str] = &[
    "SELECT seats FROM event WHERE id = 1 LOCK IN SHARE MODE",
    "SELECT seats FROM sorted WHERE hall = 1 FOR SHARE",
    "INSERT INTO note VALUES ('$', (SELECT seats FROM event WHERE id = 1))",
    "DO copied('$')",
    "SET @n = (SELECT seats FROM event WHERE id = 1)",
    "UPDATE note JOIN event ON event.id = 1 SET n = seats WHERE buyer = '$$'",
    "INSERT IGNORE INTO event VALUES (1, 1, 1, 1)",
];
/// These lock the row only above READ COMMITTED.
const SEARCHES: &[&str] = &[
    "INSERT INTO note SELECT '$', SUM(seats) FROM event",
    "UPDATE event SET seats = 0 WHERE id = 1 AND seats < 0",
    "DELETE FROM event WHERE hall = 1 AND seats < 0",
];
const GAPS: &[&str] = &[
    "SELECT 1 FROM event WHERE id = 5 FOR UPDATE",
    "SELECT 1 FROM event WHERE code = 5 FOR SHARE",
    "SELECT 1 FROM event WHERE hall BETWEEN 4 AND 6 ORDER BY hall DESC FOR UPDATE",
    "UPDATE event SET seats = 0 WHERE hall = 5",
    "DELETE FROM event WHERE id BETWEEN 4 AND 6",
    "INSERT INTO note SELECT '$', 0 FROM DUAL WHERE NOT EXISTS (SELECT 1 FROM event WHERE hall = 5)",
];
const INSERTS: &[&str] =
    &["INSERT INTO event VALUES (5, 5, 5, 5)", "UPDATE event SET id = 5, code = 5, hall = 5 WHERE id = 9"];

const LEVELS: [&str; 4] = [
    "READ COMMITTED",
    "REPEATABLE READ; SET innodb_snapshot_isolation = ON",
    "REPEATABLE READ; SET innodb_snapshot_isolation = OFF",
    "SERIALIZABLE",
];
/// The order of the buyers' steps. They overlap fully, or the second has only begun, or it has also taken its lock.
const ORDERS: [&str; 3] = ["01010101", "10000111", "10100011"];

fn answer(stage: &mut Stage, line: &str) -> String {
    let mut out = String::new();
    stage.play(line, &mut out);
    out
}

fn stage_with_tables(slice: u32) -> Stage {
    let mut stage = Stage::new(slice);
    for text in TABLES {
        let out = answer(&mut stage, &format!("s> {text}"));
        assert!(out.starts_with("ok"), "{text}: {out}");
    }
    stage
}

/// Lets two sessions race. Returns the stored counts, and all that was said.
fn race(stage: &mut Stage, names: [char; 2], locks: [&str; 2], level: &str, order: &str) -> (String, String) {
    for node in &mut stage.cluster.nodes {
        node.store.collect(node.store.applied(), &mut { u32::MAX });
    }

    let mut story = answer(stage, &format!("s> {RESET}"));
    let begin =
        format!("SET SESSION TRANSACTION ISOLATION LEVEL {level}; BEGIN; INSERT INTO note VALUES ('$$', 0)");
    let book = "SELECT COUNT(*) INTO @seen FROM booking; INSERT INTO booking VALUES ('$', @seen)";
    let mut steps = locks.map(|lock| vec!["COMMIT", book, lock, &begin]);

    // A session that waits takes its steps afterwards.
    for who in order.chars().chain("01010101".chars()).map(|digit| usize::from(digit == '1')) {
        let name = names[who];
        let Some(step) = steps[who].pop_if(|_| !stage.waits(name)) else { continue };
        let line = format!("{name}> {}", step.replace('$', &name.to_string()));
        let out = format!("{name}: {}", answer(stage, &line));
        story += &format!("{line}\n{out}");
        assert!(!out.contains("error"), "{story}");

        for (name, steps) in names.iter().zip(&mut steps) {
            if ["conflict", "newer row", "deadlock"].iter().any(|it| out.contains(&format!("{name}: {it}"))) {
                steps.clear();
            }
        }
    }

    assert!(steps.iter().all(Vec::is_empty), "{story}");
    (answer(stage, "s> SELECT seen FROM booking ORDER BY seen").trim().to_owned(), story)
}

fn exclude_each_other(some: &[&str], others: &[&str], levels: &[&str]) {
    let pairs = some.iter().flat_map(|a| others.iter().flat_map(|b| [[*a, *b], [*b, *a]]));
    for (second, has_queues, slice) in [('x', false, 1000), ('x', true, 2), ('b', false, 3)] {
        let mut stage = stage_with_tables(slice);
        if has_queues {
            stage.command("queues");
        }

        for locks in pairs.clone() {
            for (level, order) in levels.iter().flat_map(|level| ORDERS.map(|order| (level, order))) {
                let (counts, story) = race(&mut stage, ['a', second], locks, level, order);

                // On one node the second waits. Nor is it refused if it takes its lock after the first has committed.
                let may_refuse = second == 'x' && order != ORDERS[1];
                assert!(counts == "(0, 1)" || may_refuse && counts == "(0)", "{counts} after\n{story}");
            }
        }
    }
}

#[test]
fn exclusive_locks_exclude_each_other() {
    exclude_each_other(EXCLUSIVE, &EXCLUSIVE[..2], &LEVELS);
}

#[test]
fn shared_locks_exclude_exclusive_ones() {
    exclude_each_other(SHARED, &EXCLUSIVE[..2], &LEVELS);
    exclude_each_other(&SHARED[..1], EXCLUSIVE, &LEVELS);
    exclude_each_other(SEARCHES, &EXCLUSIVE[..2], &LEVELS[1..]);
}

#[test]
fn locks_on_gaps_exclude_new_keys() {
    exclude_each_other(GAPS, INSERTS, &LEVELS[1..]);
}

#[test]
fn a_key_that_is_deleted_again_stays_locked() {
    let by_id = ["INSERT INTO event (id) VALUES (5); DELETE FROM event WHERE id = 5"];
    let by_code = ["INSERT INTO event (id, code) VALUES (ASCII('$'), 5); DELETE FROM event WHERE code = 5"];
    exclude_each_other(&by_id, &by_id, &LEVELS);
    exclude_each_other(&by_code, &by_code, &LEVELS);
}

#[test]
fn compatible_locks_refuse_nobody() {
    let mut stage = stage_with_tables(1000);
    let compatible = [SHARED, GAPS].concat();
    for (first, second) in compatible.iter().flat_map(|a| compatible.iter().map(move |b| (a, b))) {
        let (counts, story) = race(&mut stage, ['a', 'x'], [first, second], LEVELS[1], ORDERS[0]);
        assert_eq!(counts, "(0, 0)", "{story}");
    }
}

#[test]
fn locks_enter_the_log_only_once_all_nodes_know_them() {
    let mut stage = Stage::new(1000);
    stage.cluster = Cluster::new(Settings::default());
    stage.cluster.order(Op::Edit(Versions { rules: 4, ..Versions::BUILD }.first_agreement()).encode());
    for text in TABLES {
        answer(&mut stage, &format!("s> {text}"));
    }

    let (counts, story) = race(&mut stage, ['a', 'x'], [EXCLUSIVE[0]; 2], LEVELS[1], ORDERS[0]);
    assert_eq!(counts, "(0, 0)", "{story}");
    assert!(
        stage.cluster.log.iter().all(|op| op[1] <= 24),
        "a node with rules 4 knows each kind of operation"
    );
}

#[test]
fn a_foreign_keys_lock_of_rules_6_still_passes_an_update_of_its_parent() {
    for (named, commits) in [(LockMode::Parent, true), (LockMode::Shared, false)] {
        let mut cluster = Cluster::new(Settings::default());
        cluster.order(Op::Edit(Versions::BUILD.first_agreement()).encode());
        let (mut child, mut parent) = (cluster.session(1), cluster.session(2));
        for text in [
            "CREATE TABLE p (id INT PRIMARY KEY, n INT)",
            "CREATE TABLE c (id INT PRIMARY KEY, p INT, FOREIGN KEY (p) REFERENCES p (id))",
            "INSERT INTO p VALUES (1, 0)",
            "BEGIN",
            "INSERT INTO c VALUES (1, 1)",
        ] {
            done(&mut cluster, &mut child, text);
        }
        done(&mut cluster, &mut parent, "UPDATE p SET n = 1 WHERE id = 1");

        let mut set = child.transaction().unwrap().write_set(&cluster.nodes[0].store).unwrap();
        set.locks.iter_mut().find(|lock| lock.mode == LockMode::Shared).unwrap().mode = named;
        let verdict = cluster.order(Op::WriteSet(set).encode());
        assert_eq!(matches!(verdict, Verdict::Done { .. }), commits, "{named:?}: {verdict:?}");
    }
}

#[test]
fn many_locks_leave_few_marks_and_a_purge_frees_them() {
    let mut stage = stage_with_tables(1000);
    stage.command("no questions");
    let rows: Vec<String> = (0..20_000).map(|id| format!("({id}, {id}, {}, 1)", id % 2)).collect();
    answer(&mut stage, &format!("s> INSERT INTO event VALUES {}", rows.join(", ")));

    let lock_half =
        "a> BEGIN; INSERT INTO note SELECT 'a', SUM(seats) FROM event FORCE INDEX (hall) WHERE hall = 1";
    assert_eq!(answer(&mut stage, lock_half), "ok 1\n");
    let lock_one =
        "x> BEGIN; SELECT 1 FROM event WHERE id = 12345 FOR UPDATE; INSERT INTO booking VALUES ('x', 0)";
    assert_eq!(answer(&mut stage, lock_one), "ok 1\n");
    assert_eq!(answer(&mut stage, "a> COMMIT"), "ok 0\n");
    assert_eq!(answer(&mut stage, "x> COMMIT"), "conflict\n");
    assert!((1_000..4_100).contains(&stage.cluster.nodes[0].store.tombstones()));

    let through = Seqno(stage.cluster.log.len() as u64);
    stage.cluster.order(Op::Purge { oldest: through, through }.encode());
    let store = &mut stage.cluster.nodes[0].store;
    store.forget_removed(store.applied());
    while store.collect(store.applied(), &mut 100) {}
    assert_eq!(store.old_bytes(), 0);
}
