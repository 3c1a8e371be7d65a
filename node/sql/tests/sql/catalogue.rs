//! Databases, routines and FULLTEXT keys on three nodes, and after an export.

use crate::kit::*;
use plait_sql::*;
use plait_store::{Scan, Txn, Walk, fulltext, row};
use proptest::prelude::*;
use std::collections::BTreeSet;
use std::ops::ControlFlow;

/// Plans a statement on node 1, and returns its session and its operation, which is not ordered yet.
fn proposed(cluster: &mut Cluster, text: &str) -> (Session, plait_base::Bytes) {
    let mut session = cluster.session(1);
    session.start(Request::Sql { text: text.into(), multi: false }).unwrap();
    let Progress::Order(op) = cluster.nodes[0].run(&mut session) else { panic!("{text} orders nothing") };
    (session, op)
}

/// Orders `late` after `early`, although it was planned before. Returns the error number of `late`; 0 if it succeeds.
fn raced(cluster: &mut Cluster, late: &str, early: &str) -> u16 {
    let (mut session, op) = proposed(cluster, late);
    let mut other = cluster.session(2);
    done(cluster, &mut other, early);
    session.resume(Ok(cluster.order(op)));
    cluster.finish(&mut session).reply.map_or_else(|error| error.code().0, |_| 0)
}

#[test]
fn a_definition_that_loses_a_race_is_planned_again() {
    let mut cluster = Cluster::new(Settings::default());
    assert_eq!(raced(&mut cluster, "CREATE DATABASE d", "CREATE DATABASE d COLLATE latin1_bin"), 1007);
    assert_eq!(raced(&mut cluster, "CREATE TABLE d.t (a INT)", "DROP DATABASE d"), 1049);
    assert_eq!(raced(&mut cluster, "CREATE USER ann", "CREATE USER ann"), 1396);
    assert_eq!(raced(&mut cluster, "GRANT SELECT ON *.* TO ann", "GRANT INSERT ON *.* TO ann"), 0);
    let mut session = cluster.session(3);
    let [StepResult::Rows(grants)] = &done(&mut cluster, &mut session, "SHOW GRANTS FOR ann")[..] else {
        panic!()
    };
    assert_eq!(grants.rows.values(), [[Value::from("GRANT SELECT, INSERT ON *.* TO `ann`@`%`")]]);
    done(&mut cluster, &mut session, "CREATE DATABASE d");
    assert_eq!(raced(&mut cluster, "CREATE PROCEDURE d.p() SELECT 1", "DROP DATABASE d"), 1049);
    done(&mut cluster, &mut session, "CREATE DATABASE d");
    assert_eq!(raced(&mut cluster, "DROP DATABASE d", "CREATE TABLE d.t (a INT)"), 0);
    assert_eq!(cluster.nodes[0].store.table("d\0t", cluster.nodes[0].store.applied()), None);
    cluster.agree();
}

#[test]
fn the_catalogue_survives_an_export() {
    let mut cluster = Cluster::new(Settings::default());
    let mut session = cluster.session(1);
    let made = [
        "CREATE DATABASE d COLLATE latin1_bin",
        "CREATE TABLE d.t (a INT)",
        "CREATE TABLE d.u (b INT)",
        "RENAME TABLE d.t TO d.x, d.u TO d.t, d.x TO d.u",
        "CREATE TRIGGER d.g AFTER INSERT ON d.t FOR EACH ROW SET @a = 1",
        "CREATE FUNCTION d.f(a ENUM('x\\\\', 'y')) RETURNS INT RETURN 1",
        "CREATE USER ann IDENTIFIED BY 'a'",
        "DROP DATABASE shop",
    ];
    made.iter().for_each(|text| drop(done(&mut cluster, &mut session, text)));
    reimport(&mut cluster.nodes[1]);
    let mut imported = cluster.session(2);
    for shown in ["DATABASES", "CREATE TABLE d.t", "TRIGGERS FROM d", "CREATE FUNCTION d.f", "GRANTS FOR ann"]
    {
        let text = format!("SHOW {shown}");
        assert_eq!(done(&mut cluster, &mut imported, &text), done(&mut cluster, &mut session, &text));
    }
    done(&mut cluster, &mut imported, "DROP DATABASE d");
    cluster.agree();
}

const WORDS: [&str; 8] = ["Mug", "mug", "müg", "mugs", "cup", "the", "of", "red_cup"];

/// The ids of the rows that a scan finds, and whose text passes `fits`.
fn ids(node: &Node, txn: &mut Txn, mut scan: Scan, fits: impl Fn(&str) -> bool) -> BTreeSet<Value> {
    let mut found = BTreeSet::new();
    let mut each = |_: &[u8], bytes: &[u8]| {
        found.extend(fits(&row::cell(bytes, 1).to_string()).then(|| row::cell(bytes, 0)));
        ControlFlow::Continue(())
    };
    while txn.walk(&node.store, &mut scan, &mut 2, &mut each).unwrap() == Walk::Yield {}
    found
}

/// Checks that the key finds what a scan of all rows finds.
fn key_agrees(node: &Node, txn: &mut Txn) {
    txn.statement(&node.store, &Ok(()), &Ok(())).unwrap();
    let info = txn.table(&node.store, "t").unwrap();
    for (word, prefix) in WORDS.iter().map(|word| (*word, false)).chain([("MU", true), ("r", true)]) {
        let weights = |text: &str| Collation::GENERAL.weights(text);
        let fits = |own: &str| {
            if prefix { weights(own).starts_with(&weights(word)) } else { weights(own) == weights(word) }
        };
        let has = |text: &str| {
            fulltext::Parser::Words
                .words(text)
                .any(|own| fulltext::Parser::Words.is_indexed(own) && fits(own))
        };
        let by_key = ids(node, txn, Scan::words(info.clone(), 0, word, prefix, false), |_| true);
        assert_eq!(by_key, ids(node, txn, Scan::new(info.clone(), Vec::new(), None, false), has), "{word}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 24, rng_seed: proptest::test_runner::RngSeed::Fixed(26), ..ProptestConfig::default() })]

    #[test]
    fn a_fulltext_key_finds_the_rows_with_a_word(
        writes in prop::collection::vec((0..4_i64, prop::collection::vec(prop::sample::select(&WORDS[..]), 0..4)), 9),
    ) {
        let mut cluster = Cluster::new(Settings::default());
        let mut session = cluster.session(1);
        done(&mut cluster, &mut session, "CREATE TABLE t (id INT PRIMARY KEY, s TEXT) COLLATE utf8mb4_general_ci");
        let mut old = Txn::new(Isolation::RepeatableRead);
        for (at, (id, words)) in writes.iter().enumerate() {
            match at {
                2 => drop(done(&mut cluster, &mut session, "ALTER TABLE t ADD FULLTEXT (s)")),
                3 => key_agrees(&cluster.nodes[0], &mut old),
                7 => drop(done(&mut cluster, &mut session, "BEGIN")),
                _ => {}
            }
            let text = match words.is_empty() {
                true => format!("DELETE FROM t WHERE id = {id}"),
                false => format!("REPLACE INTO t VALUES ({id}, '{}')", words.join(", ")),
            };
            done(&mut cluster, &mut session, &text);
        }
        // An old snapshot, a transaction's own writes, a node that has dropped old versions, and an imported one.
        key_agrees(&cluster.nodes[0], &mut old);
        key_agrees(&cluster.nodes[0], session.transaction().unwrap());
        let store = &mut cluster.nodes[1].store;
        while store.collect(store.applied(), &mut 100) {}
        reimport(&mut cluster.nodes[2]);
        let entries = |node: &Node| {
            key_agrees(node, &mut Txn::new(Isolation::ReadCommitted));
            let id = node.store.table("t", node.store.applied()).unwrap().id;
            node.store.keys_about(id, Some(0), &[], None, usize::MAX)
        };
        prop_assert_eq!(entries(&cluster.nodes[1]), entries(&cluster.nodes[2]));
    }
}
