//! Errors in batches and in open transactions arrive as those of a real server do.

use super::aim::at_door;
use super::{make_tables, shop};
use plait_tests::cluster::Cluster;
use plait_tests::raw::{Raw, Told};
use plait_tests::{need, wait};
use std::time::Duration;

const STORE: &str = "INSERT INTO orders (name) VALUES ('a')";
const TAKE: &str = "UPDATE stock SET qty = qty - 1";
const COUNT: &str = "SELECT COUNT(*) FROM orders";
const SET_OPTION: u8 = 0x1b;

/// The answers in a transaction that has written, from a `fault` on.
fn after(mut client: Raw, fault: impl FnOnce(), statements: &[&str]) -> Vec<Told> {
    client.ok("SET innodb_lock_wait_timeout = 1");
    client.ok("BEGIN");
    client.ok(STORE);
    fault();
    statements.iter().map(|statement| client.query(statement)).collect()
}

fn aim(cluster: &Cluster, failure: &str, words: &str) {
    cluster.plait(&["aim", failure, words]).ok();
}

/// The results of a batch with four statements.
fn batch(mut client: Raw, statement: &str, meanwhile: impl FnOnce()) -> Vec<Option<u16>> {
    client.send(0, &[SET_OPTION, 0, 0]).unwrap();
    client.packet();
    client.send(0, format!("\x03BEGIN; {TAKE}; {statement}; COMMIT").as_bytes()).unwrap();
    meanwhile();

    let mut results = Vec::new();
    while results.len() < 4 && results.iter().all(Option::is_none) {
        results.push(client.told().error());
    }
    results
}

#[test]
fn an_error_comes_as_the_result_of_the_statement_that_commits() {
    let cluster = shop("aim-batch");
    for (failure, code, stored) in
        [("conflict", 1213, "0"), ("ambiguous-rollback", 1180, "0"), ("ambiguous-commit", 1180, "1")]
    {
        aim(&cluster, failure, "COMMIT");
        assert_eq!(batch(at_door(&cluster), STORE, || {}), [None, None, None, Some(code)], "{failure}");
        assert_eq!(at_door(&cluster).rows(COUNT), [stored], "{failure}");
    }

    aim(&cluster, "refused", "");
    let mut client = at_door(&cluster);
    assert_eq!(client.query(COUNT).error(), Some(1047));
    // The proxy closes such a connection after a second.
    let off = Told::Rows(vec![vec![Some("wsrep_ready".into()), Some("OFF".into())]]);
    assert!([off, Told::Gone].contains(&client.query("SHOW STATUS LIKE 'wsrep_ready'")));

    if need::program("mariadb") {
        client = at_door(&cluster);
        client.ok("CREATE USER ann IDENTIFIED BY 'a' REQUIRE SSL");
        client.ok("GRANT ALL ON shop.* TO ann");
        let login = format!("mariadb --ssl --local-infile -h127.0.0.1 -P{} -uann -pa shop", cluster.base + 6);

        for sql in [
            "LOAD DATA LOCAL INFILE 'row' INTO TABLE orders (name)",
            &format!("SET autocommit = 0; {STORE}; SET autocommit = 1"),
        ] {
            let ran =
                cluster.shell(&format!("echo a > row; plait aim ambiguous-commit; {login} -e \"{sql}\""));
            assert!(ran.err.contains("ERROR 1180"), "{ran}");
        }
        assert_eq!(client.rows(COUNT), ["3"]);
    }
}

fn a_lock_timeout_is_real(cluster: &Cluster) {
    let statements = [TAKE, COUNT, "ROLLBACK", COUNT];
    let mut holder = Raw::open(cluster, 2);
    holder.ok("BEGIN");
    let real = after(Raw::open(cluster, 2), || holder.ok(TAKE), &statements);
    holder.ok("ROLLBACK");

    assert_eq!(real[0].error(), Some(1205));
    assert_eq!(after(at_door(cluster), || aim(cluster, "lock-timeout", ""), &statements), real);
}

fn a_read_only_server_is_real(cluster: &Cluster) {
    let statements = [
        TAKE,
        COUNT,
        "COMMIT",
        COUNT,
        STORE,
        "BEGIN",
        "SELECT 1 FROM stock FOR UPDATE",
        "SELECT 1 FROM stock LOCK IN SHARE MODE",
        "COMMIT",
    ];
    let aimed = after(at_door(cluster), || aim(cluster, "read-only", ""), &statements);

    let mut root = Raw::open(cluster, 3);
    root.ok("CREATE USER ann IDENTIFIED BY 'plait'");
    root.ok("GRANT ALL ON shop.* TO ann");
    let ordinary = Raw::try_open_as("ann", cluster.sql_port(3)).unwrap();
    assert_eq!(aimed, after(ordinary, || root.ok("SET GLOBAL read_only = ON"), &statements));
    root.ok("SET GLOBAL read_only = OFF");
}

fn a_conflict_in_a_batch_is_a_later_result(cluster: &Cluster) {
    let mut gate = Raw::open(cluster, 2);
    gate.ok("DO GET_LOCK('gate', 0)");
    let conflict = || {
        wait::until("the batch waits", Duration::from_secs(60), || {
            let running = Raw::open(cluster, 2).rows("SHOW PROCESSLIST").concat();
            if running.contains("User lock") { Ok(()) } else { Err(running) }
        });
        Raw::open(cluster, 3).ok(TAKE);
        gate.ok("DO RELEASE_LOCK('gate')");
    };

    // With its own retry, Galera reports no error at all.
    let mut client = Raw::open(cluster, 2);
    client.ok("SET wsrep_retry_autocommit = 0");
    let real = batch(client, "DO GET_LOCK('gate', 60)", conflict);

    aim(cluster, "conflict", "COMMIT");
    assert_eq!(batch(at_door(cluster), "DO 1", || {}), real);
}

#[test]
#[ignore = "nightly"]
fn the_real_services_give_the_same_errors_and_can_be_reset() {
    let Some(cluster) = crate::real::start("sweep-errors", &[]) else { return };
    make_tables(&cluster);

    super::states::resets_all_data(&cluster);
    a_lock_timeout_is_real(&cluster);
    a_conflict_in_a_batch_is_a_later_result(&cluster);
    a_read_only_server_is_real(&cluster);
}
