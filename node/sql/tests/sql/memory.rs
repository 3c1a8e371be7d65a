//! The limit on the store's memory.

use crate::kit::*;
use plait_sql::*;
use plait_store::{Op, Versions};
use proptest::prelude::*;

fn announce(cluster: &mut Cluster, versions: [Versions; 3], capacities: [Capacity; 3]) {
    for at in [0, 1, 2, 0, 1, 2] {
        let store = &cluster.nodes[at].store;
        if let Some(edit) = store.versions_edit(slot(at as u8 + 1), versions[at], capacities[at], None, false)
        {
            cluster.order(Op::Edit(edit).encode());
        }
    }
}

pub fn limit(cluster: &mut Cluster, bytes: u64) {
    announce(cluster, [Versions::BUILD; 3], [Capacity { bytes, is_chosen: true }; 3]);
}

fn code(cluster: &mut Cluster, session: &mut Session, text: &str) -> u16 {
    sql(cluster, session, text).err().map_or(0, |error| error.code().0)
}

/// A cluster with 20 rows of 1,000 bytes.
fn filled() -> (Cluster, Session) {
    plant();
    let mut cluster = Cluster::with(&[]);
    let mut session = cluster.session(1);
    done(&mut cluster, &mut session, "CREATE TABLE t (id INT PRIMARY KEY, n INT, body TEXT, KEY old (n))");
    for id in 0..20 {
        done(&mut cluster, &mut session, &format!("INSERT INTO t VALUES ({id}, 1, REPEAT('a', 1000))"));
    }
    (cluster, session)
}

#[test]
fn a_new_default_counts_once_for_each_old_layout() {
    let (mut cluster, mut session) = filled();
    done(&mut cluster, &mut session, "DELETE FROM t");
    for _ in 0..20 {
        done(&mut cluster, &mut session, "ALTER TABLE t ADD note INT");
        done(&mut cluster, &mut session, "ALTER TABLE t DROP note");
    }
    let used = cluster.nodes[0].store.usage().bytes;
    limit(&mut cluster, used + 20_000);

    let add = |bytes| format!("ALTER TABLE t ADD note VARCHAR(1000) DEFAULT '{}'", "d".repeat(bytes));
    assert_eq!(code(&mut cluster, &mut session, &add(1000)), 1114);
    assert_eq!(code(&mut cluster, &mut session, &add(10)), 0);
}

#[test]
fn a_full_store_refuses_only_what_makes_it_larger() {
    for (text, expected) in [
        ("INSERT INTO t VALUES (99, 1, '')", 1114),
        ("INSERT IGNORE INTO t VALUES (99, 1, '')", 1114),
        ("UPDATE t SET body = CONCAT(body, 'a')", 1114),
        ("ALTER TABLE t ADD KEY (body(100))", 1114),
        ("ALTER TABLE t ADD copy TEXT AS (body) STORED", 1114),
        ("UPDATE t SET body = REPEAT('b', 1000)", 0),
        ("UPDATE t SET n = n + 1 WHERE id = 1", 0),
        ("REPLACE INTO t VALUES (1, 2, REPEAT('b', 1000))", 0),
        ("SELECT GET_LOCK('a', 0)", 0),
        ("DELETE FROM t WHERE id < 5", 0),
        ("ALTER TABLE t DROP KEY old", 0),
        ("ALTER TABLE t DROP body", 0),
        ("TRUNCATE t", 0),
        ("DROP TABLE t", 0),
    ] {
        let (mut cluster, mut session) = filled();
        limit(&mut cluster, 10_000);
        assert_eq!(code(&mut cluster, &mut session, text), expected, "{text}");
    }
}

#[test]
fn a_full_store_gets_the_memory_of_a_dropped_column_back() {
    const SHORTEN: &str = "ALTER TABLE t MODIFY body VARCHAR(1000)";
    const DROP: &str = "ALTER TABLE t DROP body";

    for texts in [
        &[DROP][..],
        &[SHORTEN, DROP, "OPTIMIZE TABLE t"],
        &[SHORTEN, DROP, "OPTIMIZE TABLE missing, t"],
        &[SHORTEN, DROP, "ALTER TABLE t FORCE"],
        &[SHORTEN, DROP, "ALTER TABLE t ENGINE = InnoDB"],
        &[SHORTEN, "ALTER TABLE t DROP body, FORCE"],
    ] {
        let (mut cluster, mut session) = filled();
        let (last, first) = texts.split_last().expect("there is a statement");
        first.iter().for_each(|text| drop(done(&mut cluster, &mut session, text)));
        limit(&mut cluster, 10_000);
        assert_eq!(code(&mut cluster, &mut session, "INSERT INTO t (id) VALUES (99)"), 1114, "{texts:?}");

        done(&mut cluster, &mut session, last);
        // The parsed definitions take about 3,000 bytes.
        assert!(cluster.nodes[2].store.usage().bytes < 6000, "{texts:?}");
        let kept = done(&mut cluster, &mut session, "SELECT COUNT(*), MAX(id) FROM t WHERE n = 1");
        assert_eq!(pairs_of(&kept[0]), [(20, 19)]);
        done(&mut cluster, &mut session, "INSERT INTO t (id) VALUES (99)");
    }
}

#[test]
fn a_full_store_drops_a_column_in_place_if_a_copy_would_be_larger() {
    let (mut cluster, mut session) = filled();
    done(
        &mut cluster,
        &mut session,
        "ALTER TABLE t ADD unused TEXT, ADD wide BINARY(99) DEFAULT 'in no stored row'",
    );
    limit(&mut cluster, 10_000);
    let before = cluster.nodes[0].store.usage().bytes;

    for text in ["ALTER TABLE t DROP unused, DROP n", "OPTIMIZE TABLE t", "ALTER TABLE t FORCE"] {
        done(&mut cluster, &mut session, text);
        assert!(cluster.nodes[0].store.usage().bytes <= before, "{text}");
    }
    assert_eq!(code(&mut cluster, &mut session, "SELECT unused FROM t"), 1054);
}

#[test]
fn of_two_transactions_that_fit_alone_the_second_is_refused() {
    let (mut cluster, mut one) = filled();
    limit(&mut cluster, 1 << 20);
    let (mut other, bytes) = (cluster.session(2), cluster.nodes[0].store.usage().bytes);
    limit(&mut cluster, bytes + 8000);
    for (session, id) in [(&mut one, 31), (&mut other, 32)] {
        done(&mut cluster, session, "BEGIN");
        done(&mut cluster, session, &format!("INSERT INTO t VALUES ({id}, 1, REPEAT('a', 5000))"));
    }
    assert_eq!([&mut one, &mut other].map(|session| code(&mut cluster, session, "COMMIT")), [0, 1114]);
    assert!(cluster.nodes[2].store.usage().is_full);
    done(&mut cluster, &mut one, "DELETE FROM t WHERE id < 5");
    assert!(!cluster.nodes[2].store.usage().is_full);
    done(&mut cluster, &mut other, "INSERT INTO t VALUES (32, 1, REPEAT('a', 5000))");
}

#[test]
fn an_upgraded_store_gets_a_limit_above_what_it_holds() {
    let (mut cluster, mut session) = filled();
    let offers = [100, 1 << 20, 1 << 30].map(|bytes| Capacity { bytes, is_chosen: false });
    announce(&mut cluster, [Versions::BUILD, Versions::BUILD, Versions::FIRST], offers);
    assert_eq!(cluster.nodes[0].store.usage().bytes_max, None, "an old node would not refuse");
    announce(&mut cluster, [Versions::BUILD; 3], offers);
    let first = cluster.nodes[0].store.usage();
    assert!((first.bytes + 1000..first.bytes * 2).contains(&first.bytes_max.unwrap()), "{first:?}");

    done(&mut cluster, &mut session, "INSERT INTO t VALUES (99, 1, REPEAT('a', 1000))");
    announce(&mut cluster, [Versions::BUILD; 3], offers.map(|it| Capacity { bytes: it.bytes + 1, ..it }));
    assert_eq!(cluster.nodes[0].store.usage().bytes_max, first.bytes_max, "a restart does not raise it");
    announce(&mut cluster, [Versions::BUILD; 3], [Capacity::UNLIMITED; 3]);
    assert_eq!(cluster.nodes[0].store.usage().bytes_max, None);
}

#[test]
fn a_store_that_is_upgraded_keeps_room_under_a_smaller_offer() {
    let (mut cluster, _) = filled();
    let offer = |bytes| [Capacity { bytes, is_chosen: false }; 3];
    let (older, bytes) = (Versions { protocol: 8, rules: 2 }, cluster.nodes[0].store.usage().bytes);
    announce(&mut cluster, [older; 3], offer(10 * bytes));
    let mut session = cluster.session(1);
    done(&mut cluster, &mut session, "INSERT INTO t SELECT id + 100, n, body FROM t");

    announce(&mut cluster, [Versions::BUILD; 3], offer(100));
    let usage = cluster.nodes[0].store.usage();
    assert!((usage.bytes + 5000..3 * bytes).contains(&usage.bytes_max.unwrap()), "{usage:?}");
}

#[test]
fn the_lowest_budget_limits_a_transaction_on_every_node() {
    let (mut cluster, mut session) = filled();
    for at in [0, 1, 2, 0] {
        let (store, budget) = (&cluster.nodes[at].store, Some([1 << 30, 1 << 20, 1 << 30][at]));
        let edit =
            store.versions_edit(slot(at as u8 + 1), Versions::BUILD, Capacity::UNLIMITED, budget, false);
        cluster.order(Op::Edit(edit.expect("an announcement, or the agreement")).encode());
    }
    let budget = plait_base::Budget::new(1 << 30, 0, Default::default);
    budget.follow(cluster.nodes[0].store.lowest_budget(), 0);
    cluster.nodes[0].local = Local::new(slot(1)).with_budget(budget);

    done(&mut cluster, &mut session, "BEGIN");
    done(&mut cluster, &mut session, "UPDATE t SET n = 2");
    let refusal = sql(&mut cluster, &mut session, "UPDATE t SET body = REPEAT('b', 60000)").unwrap_err();
    assert!(refusal.to_string().contains("host.memory_bytes_max"), "{refusal}");
    done(&mut cluster, &mut session, "COMMIT");
    assert_eq!(code(&mut cluster, &mut session, "DELETE FROM t WHERE n = 2 AND LENGTH(body) = 1000"), 0);
    let left = done(&mut cluster, &mut session, "DELETE FROM t");
    assert_eq!(affected(&left[0]), 0, "only the refused statement was undone");
}

thread_local! {
    /// What the gauge of the next test shows, in bytes.
    static USED: std::cell::Cell<u64> = const { std::cell::Cell::new(0) };
}

#[test]
fn a_write_waits_for_memory_that_is_being_freed_and_then_runs_once() {
    let writes = [
        ("UPDATE t SET n = n + 1, body = REPEAT('b', 1000)", 40),
        ("INSERT INTO t SELECT id + 100, n, body FROM t", 40),
        ("REPLACE INTO t SELECT id, n + 2, body FROM t", 60),
        ("DELETE FROM t WHERE id > 0", 1),
    ];
    for (write, sum) in writes {
        for begin in ["DO 1", "BEGIN"] {
            for end in ["freed", "kept", "timed out", "killed"] {
                let expected = match end {
                    "freed" => (0, sum),
                    "killed" => (1317, 20),
                    _ => (1105, 20),
                };
                assert_eq!(write_without_memory(begin, write, end), expected, "{begin}; {write}: {end}");
            }
        }
    }
}

#[test]
fn a_commit_waits_for_memory_that_is_being_freed() {
    let begin = "BEGIN; UPDATE t SET n = n + 1, body = REPEAT('b', 1000)";
    assert_eq!(write_without_memory(begin, "COMMIT", "freed"), (0, 40));
    assert_eq!(write_without_memory(begin, "COMMIT", "timed out").1, 20);
}

/// Lets a write wait for memory, and ends that wait in some way. Returns the error's code or 0, and the sum of `n`.
fn write_without_memory(begin: &str, write: &str, end: &str) -> (u16, i64) {
    let (mut cluster, mut session) = filled();
    done(&mut cluster, &mut session, "CREATE TABLE old AS SELECT id, REPEAT(body, 20) AS body FROM t");
    done(&mut cluster, &mut session, "DROP TABLE old");
    let gauge = || plait_base::budget::Reading { allocated: USED.get(), footprint: 0 };
    let budget = plait_base::Budget::new(32 << 20, 0, gauge);
    cluster.nodes[0].local = Local::new(slot(1)).with_budget(budget.clone());
    let mut session = cluster.session(1);
    begin.split("; ").for_each(|statement| drop(done(&mut cluster, &mut session, statement)));

    USED.set(64 << 20);
    budget.set_freeing(true);
    session.start(Request::Sql { text: write.into(), multi: false }).unwrap();
    let progress = cluster.nodes[0].run(&mut session);
    assert!(matches!(progress, Progress::Wait(_)), "{write}: {progress:?}");
    assert_eq!(session.waiting_state(), "Waiting for memory");

    let mut now = plait_base::Now::default();
    match end {
        "freed" => USED.set(0),
        "timed out" => now.mono = now.mono + std::time::Duration::from_secs(51),
        "killed" => session.interrupt(),
        _ => now.mono = now.mono + plait_base::budget::SHORTAGE_PATIENCE,
    }
    budget.set_freeing(matches!(end, "timed out" | "killed"));
    let reply = match cluster.nodes[0].run_as(&mut session, 1, now) {
        Progress::Order(op) => {
            session.resume(Ok(cluster.order(op)));
            cluster.finish(&mut session).reply
        }
        Progress::Reply { reply, .. } => reply,
        other => panic!("it still waits: {other:?}"),
    };

    USED.set(0);
    done(&mut cluster, &mut session, "COMMIT");
    let rows = pairs_of(&done(&mut cluster, &mut session, "SELECT id, n FROM t")[0]);
    (reply.err().map_or(0, |error| error.code().0), rows.iter().map(|(_, n)| n).sum())
}

fn statement() -> impl Strategy<Value = String> {
    let fixed = prop::sample::select(vec![
        "ALTER TABLE t ADD KEY long_key (body(60), n)",
        "ALTER TABLE t DROP KEY long_key",
        "ALTER TABLE t ADD FULLTEXT words (body)",
        "ALTER TABLE t DROP KEY words",
        "ALTER TABLE t ADD extra VARCHAR(40) DEFAULT 'a value that is longer than a slot', ADD KEY (extra)",
        "ALTER TABLE t DROP extra",
        "ALTER TABLE t MODIFY n BIGINT",
        "ALTER TABLE t MODIFY n INT",
        "TRUNCATE t",
    ]);
    prop_oneof![
        2 => fixed.prop_map(str::to_owned),
        4 => (0..30, 0..200).prop_map(|(id, n)| {
            format!("REPLACE INTO t (id, n, body) VALUES ({id}, {n}, REPEAT('word{n} other ', {n}))")
        }),
        1 => (0..30, 0..9).prop_map(|(id, n)| format!("UPDATE t SET body = REPEAT('short ', {n}) WHERE id > {id}")),
        1 => (0..30).prop_map(|id| format!("DELETE FROM t WHERE id % 7 = {id} % 7")),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(40))]

    #[test]
    fn a_node_that_has_joined_counts_as_the_others_do(texts in prop::collection::vec(statement(), 1..30)) {
        let (mut cluster, mut session) = filled();
        limit(&mut cluster, 30_000);
        for text in &texts {
            let _ = sql(&mut cluster, &mut session, text);
            reimport(&mut cluster.nodes[2]);
            let [own, joined] = [0, 2].map(|at| cluster.nodes[at].store.usage());
            prop_assert_eq!((own.bytes, own.bytes_max), (joined.bytes, joined.bytes_max), "{}", text);
        }
    }
}
