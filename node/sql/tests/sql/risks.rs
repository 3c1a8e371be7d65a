//! The risks that sessions notice, and the statements that are none.

use crate::kit::*;
use plait_base::Now;
use plait_base::risk::{LARGE_ROWS, Rule, SIGHTINGS_MAX};
use plait_sql::*;

fn stock() -> (Cluster, Session, Session) {
    let mut cluster = Cluster::new(Settings::default());
    let (mut a, b) = (cluster.session(1), cluster.session(2));
    all(
        &mut cluster,
        &mut a,
        "CREATE TABLE t (id INT PRIMARY KEY, v INT); INSERT INTO t VALUES (1, 5), (2, 5)",
    );
    (cluster, a, b)
}

fn all(cluster: &mut Cluster, session: &mut Session, text: &str) {
    let answer = cluster.ask(session, Request::Sql { text: text.into(), multi: true });
    answer.reply.unwrap_or_else(|error| panic!("{text}: {error}"));
}

fn sightings(cluster: &mut Cluster) -> Vec<String> {
    let nodes = cluster.nodes.iter_mut();
    let all = nodes.flat_map(|node| node.local.risks.collected(&node.store).sightings.clone());
    all.map(|it| {
        let (table, statement) = (it.table.unwrap_or_default(), it.statement.unwrap_or_default());
        format!("{:?}|{table}|{statement}|{}x|{}", it.rule, it.count, it.rows)
    })
    .collect()
}

fn engines(cluster: &mut Cluster) -> Vec<String> {
    let node = &mut cluster.nodes[0];
    let engines = node.local.risks.collected(&node.store).engines.iter().filter(|it| it.engine != "InnoDB");
    engines.map(|it| format!("{} {}", it.table, it.engine)).collect()
}

#[test]
fn ordinary_work_and_a_dump_leave_nothing() {
    let (mut cluster, mut a, mut b) = stock();
    for text in [
        "CREATE TABLE e (id INT PRIMARY KEY); ALTER TABLE e ADD v INT; TRUNCATE e; DROP TABLE e",
        "CREATE TEMPORARY TABLE t (v INT) ENGINE=MEMORY; INSERT INTO t VALUES (1); TRUNCATE t; DROP TABLE t",
        "ALTER TABLE t DISABLE KEYS; UPDATE t SET v = v + 1 WHERE id = 1; SELECT IS_FREE_LOCK('a'), 'GET_LOCK('",
        "CREATE TABLE plait_probe (id INT); INSERT INTO plait_probe VALUES (1); TRUNCATE plait_probe",
        "SET @OLD_UNIQUE_CHECKS = 1, foreign_key_checks = 0; LOCK TABLES t WRITE; UNLOCK TABLES",
        "SET foreign_key_checks = 1; BEGIN; SELECT v FROM t WHERE id = 2",
    ] {
        all(&mut cluster, &mut a, text);
    }
    all(&mut cluster, &mut b, "UPDATE t SET v = 9 WHERE id = 1");
    all(&mut cluster, &mut a, "UPDATE t SET v = 8 WHERE id = 1; COMMIT");
    assert_eq!((sightings(&mut cluster), engines(&mut cluster)), (vec![], vec![]));
}

#[test]
fn locks_and_definitions_are_counted_without_their_values() {
    let (mut cluster, mut a, _) = stock();
    all(&mut cluster, &mut a, "SELECT GET_LOCK('secret', 1)");
    all(
        &mut cluster,
        &mut a,
        "SELECT 'é';\n SELECT GET_LOCK('other', 2); LOCK TABLES t WRITE; UNLOCK TABLES",
    );
    let prepared = cluster.ask(&mut a, Request::Prepare("SELECT GET_LOCK(?, ?)".into())).reply.unwrap();
    let (number, params) =
        (prepared.prepared.unwrap().number, vec![Param::Text("third".into()), Param::Int(0)]);
    cluster.ask(&mut a, Request::Execute { number, params }).reply.unwrap();
    all(&mut cluster, &mut a, "ALTER TABLE t ADD w INT DEFAULT 7; OPTIMIZE TABLE t; TRUNCATE t");
    all(
        &mut cluster,
        &mut a,
        "SET TRANSACTION ISOLATION LEVEL SERIALIZABLE; BEGIN; INSERT INTO t (id) VALUES (1); COMMIT",
    );
    let expected = [
        "NamedLock||SELECT GET_LOCK(?)|3x|0",
        "TableLock||LOCK TABLES t WRITE|1x|0",
        "BlockingDdl|shop.t|ALTER TABLE t ADD w INT DEFAULT ?|1x|2",
        "BlockingDdl|shop.t|OPTIMIZE TABLE t|1x|2",
        "BlockingDdl|shop.t|TRUNCATE t|1x|2",
        "Serializable|shop.t||1x|0",
    ];
    assert_eq!(sightings(&mut cluster), expected);
}

#[test]
fn each_lock_that_galera_does_not_certify_is_named() {
    for (statements, rule) in [
        ("SELECT v FROM t WHERE id = 1 FOR UPDATE", Some("UpdateLock")),
        ("SELECT v FROM t FOR UPDATE; DELETE FROM t WHERE id = 1", Some("UpdateLock")),
        ("SELECT v FROM t LOCK IN SHARE MODE", Some("SharedLock")),
        (
            "INSERT INTO log SELECT 7 FROM DUAL WHERE NOT EXISTS (SELECT 1 FROM t WHERE id = 7)",
            Some("SourceLock"),
        ),
        ("UPDATE t SET v = v WHERE id = 1; SELECT * FROM log", Some("UnchangedWrite")),
        (
            "INSERT INTO t VALUES (1, 0) ON DUPLICATE KEY UPDATE v = v; SELECT * FROM log",
            Some("UnchangedWrite"),
        ),
        ("SELECT v FROM t WHERE id = 7 FOR UPDATE", Some("GapLock")),
        ("DELETE FROM t WHERE id > 5; INSERT INTO t VALUES (7, 0)", Some("GapLock")),
        ("SELECT v FROM t WHERE id = 1 FOR UPDATE; UPDATE t SET v = 0 WHERE id = 1", None),
        ("SELECT v FROM t FOR UPDATE; UPDATE t SET v = 0 WHERE id < 9", None),
        ("SELECT v FROM t WHERE id = 7 FOR UPDATE; INSERT INTO t VALUES (7, 0)", None),
        ("UPDATE t SET v = v WHERE id = 1; DELETE FROM t WHERE id = 7", None),
    ] {
        let (mut cluster, mut a, _) = stock();
        cluster.order(plait_store::Op::Edit(plait_store::Versions::BUILD.first_agreement()).encode());
        all(&mut cluster, &mut a, "CREATE TABLE log (id INT PRIMARY KEY)");

        all(&mut cluster, &mut a, &format!("BEGIN; {statements}; INSERT INTO log VALUES (1); COMMIT"));
        let expected = Vec::from_iter(rule.map(|rule| format!("{rule}|shop.t||1x|0")));
        assert_eq!(sightings(&mut cluster), expected, "{statements}");
    }
}

#[test]
fn a_large_transaction_counts_when_it_commits() {
    let (mut cluster, mut a, _) = stock();
    let rows = |from: u64| {
        (from..from + LARGE_ROWS / 2).map(|id| format!("({id}, 0)")).collect::<Vec<_>>().join(",")
    };
    for end in ["ROLLBACK", "COMMIT"] {
        all(&mut cluster, &mut a, "BEGIN");
        for from in [10, 10 + LARGE_ROWS] {
            all(&mut cluster, &mut a, &format!("INSERT INTO t VALUES {}", rows(from)));
        }
        all(&mut cluster, &mut a, end);
    }
    all(&mut cluster, &mut a, "DELETE FROM t WHERE id > 1");
    let expected =
        ["LargeWriteSet|shop.t||1x|10000", "LargeWriteSet|shop.t|DELETE FROM t WHERE id > ?|1x|10001"];
    assert_eq!(sightings(&mut cluster), expected);
}

#[test]
fn a_write_after_a_stale_read_is_a_lost_update() {
    let (mut cluster, mut a, mut b) = stock();
    for last in ["UPDATE t SET v = 4 WHERE id = 1", "SELECT v FROM t WHERE id = 1 FOR UPDATE"] {
        all(&mut cluster, &mut a, "BEGIN; SELECT v FROM t WHERE id = 1");
        all(&mut cluster, &mut b, "UPDATE t SET v = v * 2 WHERE id = 1");
        assert_eq!(sql(&mut cluster, &mut a, last).unwrap_err().code().0, 1213);
    }
    assert_eq!(sightings(&mut cluster), ["LostUpdate|shop.t|UPDATE t SET v = ? WHERE id = ?|1x|0"]);
}

#[test]
fn additions_conflict_only_between_nodes_and_on_one_row() {
    let text = |id: u8| format!("UPDATE t SET v = v - 1 WHERE id = {id}");
    for (other_node, other_id, count) in [(1, 1, 0), (2, 2, 0), (2, 1, 1)] {
        let (mut cluster, mut a, _) = stock();
        a.start(Request::Sql { text: text(1), multi: false }).unwrap();
        let Progress::Order(op) = cluster.nodes[0].run_as(&mut a, 7, Now::default()) else {
            panic!("it writes")
        };
        let mut other = cluster.session(other_node);
        all(&mut cluster, &mut other, &text(other_id));
        a.resume(Ok(cluster.order(op)));
        cluster.finish(&mut a).reply.unwrap();
        assert_eq!(
            sightings(&mut cluster),
            vec!["Conflict|shop.t|UPDATE t SET v = v - ? WHERE id = ?|1x|0"; count]
        );
    }
}

#[test]
fn an_engine_follows_its_table_through_the_statements_of_other_nodes() {
    let (mut cluster, mut a, mut b) = stock();
    all(
        &mut cluster,
        &mut a,
        "CREATE TABLE m (id INT PRIMARY KEY) ENGINE=MyISAM; CREATE TABLE IF NOT EXISTS m (id INT)",
    );
    for (text, expected) in [
        ("ALTER TABLE m MODIFY id VARCHAR(9); RENAME TABLE m TO n", &["n MyISAM"][..]),
        ("TRUNCATE n", &["n MyISAM"]),
        ("RENAME TABLE n TO o", &["o MyISAM"]),
        ("DROP TABLE o", &[]),
    ] {
        all(&mut cluster, &mut b, text);
        assert_eq!(engines(&mut cluster), expected, "{text}");
    }
    all(
        &mut cluster,
        &mut a,
        "SET default_storage_engine = MEMORY; CREATE TABLE d (id INT); CREATE TABLE l LIKE d",
    );
    all(&mut cluster, &mut a, "ALTER TABLE t ENGINE=Aria; ALTER TABLE d ENGINE=innodb");
    assert_eq!(engines(&mut cluster), ["l MEMORY", "t Aria"]);
}

#[test]
fn one_rule_overflows_alone_and_is_counted() {
    let (mut cluster, mut a, _) = stock();
    for n in 0..SIGHTINGS_MAX + 5 {
        all(&mut cluster, &mut a, &format!("SELECT GET_LOCK('a', 0) AS c{n}"));
    }
    all(&mut cluster, &mut a, "TRUNCATE t");
    let node = &mut cluster.nodes[0];
    let collected = node.local.risks.collected(&node.store);
    assert_eq!(collected.sightings.len(), SIGHTINGS_MAX + 1);
    assert_eq!(Vec::from_iter(collected.left_out.clone()), [(Rule::NamedLock, 5)]);
}
