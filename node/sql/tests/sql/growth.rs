//! Many savepoints and many locked tables: they work, and the shortcuts that keep them cheap are safe.

use crate::kit::*;
use plait_sql::*;
use plait_store::*;

fn code(cluster: &mut Cluster, session: &mut Session, text: &str) -> u16 {
    sql(cluster, session, text).err().map_or(0, |error| error.code().0)
}

fn count(cluster: &mut Cluster, session: &mut Session, table: &str) -> usize {
    pairs_of(&done(cluster, session, &format!("SELECT id, v FROM {table}"))[0]).len()
}

#[test]
fn a_transaction_takes_thousands_of_savepoints() {
    let mut cluster = Cluster::with(&[pairs("t")]);
    let session = &mut cluster.session(1);
    let cluster = &mut cluster;
    for text in ["CREATE TEMPORARY TABLE own LIKE t", "CREATE TEMPORARY TABLE gone LIKE t", "BEGIN"] {
        done(cluster, session, text);
    }
    for id in 0..2000 {
        done(cluster, session, &format!("SAVEPOINT s{id}"));
        for table in ["t", "gone", "own"] {
            done(cluster, session, &format!("INSERT INTO {table} VALUES ({id}, 0)"));
        }
    }
    done(cluster, session, "DROP TEMPORARY TABLE gone");

    // A name that is set again moves to the end, so the rollback removes it.
    done(cluster, session, "SAVEPOINT s7");
    done(cluster, session, "ROLLBACK TO s1500");
    assert_eq!(["t", "own"].map(|table| count(cluster, session, table)), [1500; 2]);
    assert_eq!(["ROLLBACK TO s7", "ROLLBACK TO s1501"].map(|text| code(cluster, session, text)), [1305; 2]);

    done(cluster, session, "RELEASE SAVEPOINT s9");
    assert_eq!(code(cluster, session, "ROLLBACK TO s10"), 1305);
    done(cluster, session, "ROLLBACK TO s8");
    done(cluster, session, "COMMIT");
    assert_eq!(["t", "own"].map(|table| count(cluster, session, table)), [8; 2]);
}

#[test]
fn savepoints_count_as_memory_until_they_are_released() {
    let mut txn = Txn::new(Isolation::RepeatableRead);
    for name in ["a", "b", "a", "c"] {
        txn.savepoint(name.to_owned());
    }
    assert_eq!(txn.memory_bytes(), 3 * Txn::savepoint_bytes("a"));

    txn.release("b").expect("it is the oldest one");
    assert_eq!(txn.memory_bytes(), 0);
}

/// A session of n1 that has locked so many tables, every third one for reading, and that has the lock `a`.
fn holder(tables: usize) -> (Cluster, Session) {
    let names = Vec::from_iter((0..tables).map(|number| format!("t{number}")));
    let mut cluster = Cluster::with(&Vec::from_iter(names.iter().map(|name| pairs(name))));
    cluster.order(Op::Edit(Versions::BUILD.first_agreement()).encode());
    let mut session = cluster.session(1);

    let item =
        |(at, name): (usize, &String)| format!("{name} {}", if at % 3 == 2 { "READ" } else { "WRITE" });
    let items = Vec::from_iter(names.iter().enumerate().map(item));
    done(&mut cluster, &mut session, "SELECT GET_LOCK('a', 0)");
    done(&mut cluster, &mut session, &format!("LOCK TABLES {}", items.join(", ")));
    done(&mut cluster, &mut session, "INSERT INTO t1 VALUES (1, 0)");
    (cluster, session)
}

/// Runs an INSERT until it has its operation for the log.
fn proposed_insert(cluster: &mut Cluster, session: &mut Session) -> plait_base::Bytes {
    session.start(Request::Sql { text: "INSERT INTO t1 VALUES (2, 0)".into(), multi: false }).unwrap();
    let Progress::Order(op) = cluster.nodes[0].run(session) else { panic!("it writes") };
    op
}

fn release(cluster: &mut Cluster, locks: &[Lock]) {
    let delete = |lock: &Lock| Step::Delete {
        table: LOCK_TABLE.to_owned(),
        key: vec![Value::Text(lock.name.clone())],
    };
    let mut session = cluster.session(3);
    cluster.run(&mut session, locks.iter().map(delete).collect()).expect("the locks are there");
}

#[test]
fn a_write_set_does_not_grow_with_the_locked_tables() {
    let [few, many] = [6, 60].map(|tables| {
        let (mut cluster, mut session) = holder(tables);
        proposed_insert(&mut cluster, &mut session).len()
    });
    assert!(many <= few + 4, "{few} bytes under 6 locks, and {many} under 60");
}

#[test]
fn a_holder_of_many_tables_notices_the_loss_of_any_lock() {
    for lost in 0..7 {
        let (mut cluster, mut session) = holder(6);
        let locks = cluster.nodes[0].store.named_locks();
        release(&mut cluster, &locks[lost..=lost]);

        let answer = sql(&mut cluster, &mut session, "INSERT INTO t1 VALUES (2, 0)");
        assert!(matches!(answer, Err(Error::LockLost { .. })), "{}: {answer:?}", locks[lost].name);
    }
}

#[test]
fn a_write_in_flight_is_refused_after_any_part_of_a_release() {
    // The cluster releases the six locks of tables in this order. The last one is that of `GET_LOCK`.
    for lost in (1..=6).map(|end| 0..end).chain(std::iter::once(6..7)) {
        let (mut cluster, mut session) = holder(6);
        let op = proposed_insert(&mut cluster, &mut session);
        let locks = cluster.nodes[0].store.named_locks();
        release(&mut cluster, &locks[lost.clone()]);

        assert!(matches!(cluster.order(op), Verdict::Refused(Error::Conflict { .. })), "{lost:?}");
    }
}

#[test]
fn the_locks_of_others_refuse_no_write_of_a_holder() {
    let (mut cluster, mut session) = holder(6);
    let op = proposed_insert(&mut cluster, &mut session);

    let mut other = cluster.session(2);
    for text in ["SELECT GET_LOCK('b', 0)", "LOCK TABLES t2 READ", "UNLOCK TABLES"] {
        done(&mut cluster, &mut other, text);
    }
    assert!(matches!(cluster.order(op), Verdict::Done { .. }));
}
