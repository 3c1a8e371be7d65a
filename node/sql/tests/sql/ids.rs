//! Tests auto-increment ids on three nodes, with crashes and deleted rows.

use crate::kit::*;
use plait_sql::*;
use plait_store::*;
use proptest::prelude::*;
use std::collections::BTreeSet;

/// A key with only 127 ids must be enough for dozens of rows, restarts and alterations.
#[test]
fn a_small_key_outlives_restarts_and_alterations() {
    let mut cluster = Cluster::new(Settings::default());
    let mut session = cluster.session(1);
    done(&mut cluster, &mut session, "CREATE TABLE t (id TINYINT AUTO_INCREMENT PRIMARY KEY, v INT)");
    let mut used = BTreeSet::new();
    for round in 0..40 {
        // Half of these alterations add or drop a column. The other half change a type, which copies the rows.
        let alter = ["ADD COLUMN c INT", "DROP COLUMN c", "MODIFY v BIGINT", "MODIFY v INT"][round % 4];
        done(&mut cluster, &mut session, &format!("ALTER TABLE t {alter}"));
        for node in 1..=3 {
            let mut other = cluster.session(node);
            let result = done(&mut cluster, &mut other, "INSERT INTO t (v) VALUES (1)").remove(0);
            let StepResult::Done(told) = result else { panic!("no rows were expected") };
            assert_eq!(told.insert_id.rem_euclid(3), i64::from(node % 3));
            assert!(used.insert(told.insert_id), "{} was used before", told.insert_id);
        }
        for node in &mut cluster.nodes {
            node.local = Local::new(node.local.slot());
        }
    }
}

/// Reserved blocks of ids grow as more ids are used, so a thousand inserts need only a few reservations.
#[test]
fn blocks_of_ids_grow_with_use() {
    let mut cluster = Cluster::with(&[numbered("t")]);
    for _ in 0..3000 {
        insert_id(&mut cluster, 1, "t");
    }
    let reservations = cluster.log.iter().filter(|op| Op::reserves_ids(op).is_some()).count();
    assert!(reservations <= 14, "{reservations} reservations for 3,000 ids");
}

fn insert_id(cluster: &mut Cluster, node: u8, table: &str) -> i64 {
    let mut session = cluster.session(node);
    let reply = cluster.run(&mut session, vec![insert_new(table, 0)]).expect("a new row has a new id");
    match &reply.results[0] {
        StepResult::Done(done) => done.insert_id,
        StepResult::Rows(_) => panic!("no rows were expected"),
    }
}

/// The ids have the pattern that Galera's documentation describes.
#[test]
fn ids_read_as_those_of_a_galera_cluster() {
    let mut cluster = Cluster::with(&[numbered("t")]);
    let mut take = |node, n| (0..n).map(|_| insert_id(&mut cluster, node, "t")).collect::<Vec<_>>();
    assert_eq!(take(3, 3), [3, 6, 9]);
    assert_eq!(take(1, 3), [10, 13, 16]);
    assert_eq!(take(2, 2), [17, 20]);
}

#[test]
fn an_id_is_not_used_again_after_delete_and_restart() {
    let mut cluster = Cluster::with(&[numbered("t")]);
    let first = insert_id(&mut cluster, 1, "t");
    let mut session = cluster.session(1);
    cluster.run(&mut session, vec![delete("t", first)]).expect("it is there");
    cluster.nodes[0].local = Local::new(slot(1));
    let second = insert_id(&mut cluster, 1, "t");
    assert_eq!(second, 4, "a node leaves no more ids unused than it has used");
    // An id chosen by a client still counts as used after its row is deleted and the state is imported.
    cluster.run(&mut session, vec![insert("t", 9001, 0)]).expect("it is free");
    cluster.run(&mut session, vec![delete("t", 9001)]).expect("it is there");
    cluster.nodes.iter_mut().for_each(reimport);
    assert_eq!(insert_id(&mut cluster, 1, "t"), 9004);
}

#[test]
fn a_table_made_anew_begins_anew() {
    let mut cluster = Cluster::with(&[numbered("t")]);
    assert_eq!(insert_id(&mut cluster, 2, "t"), 2);
    let mut session = cluster.session(2);
    let drop = Request::DropTable { name: "t".into(), if_exists: false };
    cluster.ask(&mut session, drop).reply.expect("it is there");
    cluster.ask(&mut session, Request::CreateTable(numbered("t").into())).reply.expect("the name is free");
    assert_eq!(insert_id(&mut cluster, 2, "t"), 2);
}

#[test]
fn ids_end_with_an_error_and_not_with_a_duplicate() {
    let mut cluster = Cluster::with(&[numbered("t")]);
    let mut session = cluster.session(1);
    cluster.run(&mut session, vec![insert("t", i64::MAX - 3, 0)]).expect("it is free");
    // i64::MAX is the last id that slot 1 can generate.
    assert_eq!(i64::MAX % 3, 1);
    assert_eq!(insert_id(&mut cluster, 1, "t"), i64::MAX);
    let error = cluster.run(&mut session, vec![insert_new("t", 0)]).expect_err("there are no more");
    assert_eq!(error.code(), (167, "22003"), "{error}");
}

#[test]
fn rows_without_a_key_get_hidden_ones() {
    let def = TableDef { primary: vec![], ..pairs("t") };
    let mut cluster = Cluster::with(&[def]);
    for node in [1, 2, 3, 1] {
        let mut session = cluster.session(node);
        cluster.run(&mut session, vec![insert("t", 7, 7)]).expect("equal rows may stand beside each other");
    }
    let mut session = cluster.session(3);
    let reply = cluster.run(&mut session, vec![scan("t")]).expect("it is there");
    assert_eq!(pairs_of(&reply.results[0]), [(7, 7); 4]);
}

#[derive(Debug, Clone)]
enum Deed {
    Insert(u8),
    InsertGiven(u8, i64),
    DeleteAll,
    Restart(u8),
    Reimport(u8),
    Alter,
}

fn deed() -> impl Strategy<Value = Deed> {
    prop_oneof![
        6 => (1..=3_u8).prop_map(Deed::Insert),
        2 => (1..=3_u8, 1..60_i64).prop_map(|(n, id)| Deed::InsertGiven(n, id)),
        1 => Just(Deed::DeleteAll),
        1 => (1..=3_u8).prop_map(Deed::Restart),
        1 => (1..=3_u8).prop_map(Deed::Reimport),
        1 => Just(Deed::Alter),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(200))]

    #[test]
    fn no_id_is_handed_out_twice_nor_outside_its_class(deeds in proptest::collection::vec(deed(), 1..60)) {
        plant();
        let mut cluster = Cluster::new(Settings { id_block: 4, ..Settings::default() });
        let mut session = cluster.session(1);
        prop_assert!(cluster.ask(&mut session, Request::CreateTable(numbered("t").into())).reply.is_ok());
        let mut used = BTreeSet::new();
        let mut wide = false;
        for deed in deeds {
            match deed {
                Deed::Insert(node) => {
                    let id = insert_id(&mut cluster, node, "t");
                    prop_assert_eq!(id.rem_euclid(3), i64::from(node % 3));
                    prop_assert!(used.insert(id), "{} was used before", id);
                }
                Deed::InsertGiven(node, id) => {
                    let mut session = cluster.session(node);
                    if cluster.run(&mut session, vec![insert("t", id, 0)]).is_ok() {
                        used.insert(id);
                    }
                }
                Deed::DeleteAll => {
                    let reply = cluster.run(&mut session, vec![scan("t")]).expect("it is there");
                    let steps = pairs_of(&reply.results[0]).iter().map(|(id, _)| delete("t", *id)).collect();
                    prop_assert!(cluster.run(&mut session, steps).is_ok());
                }
                Deed::Restart(node) => cluster.nodes[usize::from(node) - 1].local = Local::new(slot(node)),
                Deed::Reimport(node) => reimport(&mut cluster.nodes[usize::from(node) - 1]),
                // The first two alterations leave the stored rows unchanged. The third copies them.
                Deed::Alter => {
                    wide = !wide;
                    let kind = if wide { "INT" } else { "BIGINT" };
                    for change in ["ADD COLUMN c INT FIRST", "DROP COLUMN c", &format!("MODIFY v {kind}")] {
                        done(&mut cluster, &mut session, &format!("ALTER TABLE t {change}"));
                    }
                }
            }
        }
    }
}
