//! Clients on three nodes take turns: at ids, at locked tables, and at rows that they read `FOR UPDATE`.

use plait_tests::cluster::Cluster;
use plait_tests::raw::{Raw, Told};

const ROUNDS: i64 = 20;

#[track_caller]
fn numbers(client: &mut Raw, text: &str) -> Vec<i64> {
    match client.query(text) {
        Told::Rows(rows) => {
            rows.into_iter().flatten().flatten().map(|n| n.parse().expect("a number")).collect()
        }
        other => panic!("{text}: {other:?}"),
    }
}

/// Runs `round` again and again in six clients at once, two on each node.
fn at_once(cluster: &Cluster, round: impl Fn(&mut Raw, i64) + Sync) {
    std::thread::scope(|scope| {
        for client in 0..6 {
            let (mut raw, round) = (Raw::open(cluster, client % 3 + 1), &round);
            scope.spawn(move || (0..ROUNDS).for_each(|n| round(&mut raw, i64::from(client) * ROUNDS + n)));
        }
    });
}

fn ids_of_one_insert_are_evenly_spaced(cluster: &Cluster) {
    Raw::open(cluster, 1).ok("CREATE TABLE batch (id INT AUTO_INCREMENT PRIMARY KEY, who INT, KEY (who))");
    at_once(cluster, |client, who| {
        client.ok(&format!("INSERT INTO batch (who) VALUES {}", vec![format!("({who})"); 100].join(", ")));
        let first = numbers(client, "SELECT LAST_INSERT_ID()")[0];
        let ids = numbers(client, &format!("SELECT id FROM batch WHERE who = {who} ORDER BY id"));
        assert_eq!(ids, Vec::from_iter((0..100).map(|row| first + 3 * row)));
    });
}

fn a_locked_table_keeps_all_others_out(cluster: &Cluster) {
    let (mut holder, mut other) = (Raw::open(cluster, 1), Raw::open(cluster, 2));
    holder.ok("CREATE TABLE p (n INT)");
    holder.ok("INSERT INTO p VALUES (0)");
    at_once(cluster, |client, who| {
        if who % 4 == 0 {
            client.ok("LOCK TABLES batch b READ, shop.p WRITE");
            let n = numbers(client, "SELECT n FROM p")[0];
            client.ok(&format!("UPDATE p SET n = {n} + 1"));
            client.ok("UNLOCK TABLES");
        } else {
            // A write without the lock may lose a conflict, but is never overwritten by a holder.
            while let Some(code) = client.query("UPDATE p SET n = n + 1").error() {
                assert_eq!(code, 1213);
            }
        }
    });
    assert_eq!(numbers(&mut other, "SELECT n FROM p"), [6 * ROUNDS]);

    assert_eq!(holder.query("LOCK TABLES p WRITE, missing WRITE").error(), Some(1146));
    other.ok("BEGIN");
    other.ok("UPDATE p SET n = n + 1");
    assert_eq!(numbers(&mut other, "SELECT n FROM p"), [6 * ROUNDS + 1]);
    holder.ok("LOCK TABLES p WRITE");
    assert_eq!(other.query("COMMIT").error(), Some(1213), "it wrote before the lock was taken");
    assert_eq!(numbers(&mut holder, "SELECT RELEASE_ALL_LOCKS()"), [0]);
    assert_eq!(other.query("LOCK TABLES p WRITE NOWAIT").error(), Some(1205));
    other.ok("SET lock_wait_timeout = 1");
    assert_eq!(other.query("SELECT n FROM p").error(), Some(1205));
    holder.ok("BEGIN");
    other.ok("LOCK TABLES p WRITE NOWAIT");
    drop(other);
    holder.ok("LOCK TABLES p WRITE");
    holder.ok("UNLOCK TABLES");
}

fn readers_for_update_queue(cluster: &Cluster) {
    let mut clients = [Raw::open(cluster, 2), Raw::open(cluster, 3)];
    clients[0].ok("CREATE TABLE q (id INT PRIMARY KEY, n INT)");
    clients[0].ok("INSERT INTO q VALUES (0, 0), (1, 0)");
    let calm = || cluster.plait(&["status", "--json"]).ok().json()["nodes"][0]["account"]["term"].clone();
    let (term, lost) = (calm(), std::sync::atomic::AtomicI64::new(0));
    at_once(cluster, |client, _| {
        client.ok("BEGIN");
        numbers(client, "SELECT n FROM q WHERE id = 0");
        let n = numbers(client, "SELECT n FROM q WHERE id = 1 FOR UPDATE")[0];
        client.ok(&format!("UPDATE q SET n = {n} + 1 WHERE id = 1"));
        lost.fetch_add(
            i64::from(client.query("COMMIT").error().is_some()),
            std::sync::atomic::Ordering::Relaxed,
        );
    });
    let lost = lost.into_inner();
    assert!(term.is_u64() && (lost == 0 || calm() != term), "{lost} commits were refused under one leader");
    assert_eq!(numbers(&mut clients[0], "SELECT n FROM q WHERE id = 1"), [6 * ROUNDS - lost]);

    for (id, client) in clients.iter_mut().enumerate() {
        client.ok("BEGIN");
        numbers(client, &format!("SELECT n FROM q WHERE id = {id} FOR UPDATE"));
    }
    clients[0].ok("SET innodb_lock_wait_timeout = 1");
    assert_eq!(clients[0].query("SELECT n FROM q WHERE id = 1 FOR UPDATE").error(), Some(1205));
    clients[0].ok("SET innodb_lock_wait_timeout = 50");
    let mut errors = std::thread::scope(|scope| {
        let ask = |client: &mut Raw| client.query("SELECT n FROM q FOR UPDATE").error();
        clients
            .each_mut()
            .map(|client| scope.spawn(move || ask(client)))
            .map(|asks| asks.join().expect("it ends"))
    });
    errors.sort_unstable();
    assert_eq!(errors, [None, Some(1213)], "a deadlock ends one of the two");
}

fn workers_skip_the_jobs_of_others(cluster: &Cluster) {
    const NEXT: &str = "SELECT id FROM jobs ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED";
    let mut workers = [1, 1, 2, 3].map(|node| Raw::open(cluster, node));
    workers[0].ok("CREATE TABLE jobs (id INT PRIMARY KEY)");
    workers[0].ok("INSERT INTO jobs VALUES (1), (2), (3)");
    let term = || cluster.status()["nodes"][0]["account"]["term"].clone();
    let before = term();
    let taken = workers.each_mut().map(|worker| {
        worker.ok("BEGIN");
        numbers(worker, NEXT)
    });
    // A new leader does not know who holds a row.
    assert!(taken == [vec![1], vec![2], vec![3], vec![]] || term() != before, "{taken:?}");
    workers[0].ok("ROLLBACK");
    workers[0].ok("BEGIN");
    assert_eq!(numbers(&mut workers[0], "SELECT id FROM jobs WHERE id = 1 FOR UPDATE"), [1]);
}

#[test]
fn clients_of_three_nodes_take_turns() {
    let cluster = Cluster::up("turns");
    ids_of_one_insert_are_evenly_spaced(&cluster);
    a_locked_table_keeps_all_others_out(&cluster);
    readers_for_update_queue(&cluster);
    workers_skip_the_jobs_of_others(&cluster);
    cluster.whole();
}

#[test]
fn a_purge_of_deleted_rows_counts_as_no_clients_commit() {
    let mut cluster = Cluster::new("turns-purge");
    cluster.set("limits.tombstones_kept", "0");
    cluster.start();
    let mut client = Raw::open(&cluster, 1);
    client.ok("CREATE TABLE t (id INT PRIMARY KEY)");
    client.ok("INSERT INTO t VALUES (1)");
    let status =
        |client: &mut Raw, name: &str| match client.query(&format!("SHOW STATUS LIKE 'wsrep_{name}'")) {
            Told::Rows(rows) => rows[0][1].as_ref().and_then(|n| n.parse::<u64>().ok()).expect("a number"),
            other => panic!("{name}: {other:?}"),
        };
    let [seqno, own, others] =
        ["last_committed", "local_commits", "received"].map(|name| status(&mut client, name));
    client.ok("DELETE FROM t");
    plait_tests::wait::until("each node has proposed a purge", std::time::Duration::from_secs(60), || {
        let now = status(&mut client, "last_committed");
        if now >= seqno + 4 { Ok(()) } else { Err(format!("{now} after {seqno}")) }
    });
    assert_eq!(["local_commits", "received"].map(|name| status(&mut client, name)), [own + 1, others]);
}
