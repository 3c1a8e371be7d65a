//! The time zone, the SQL mode and the isolation level with which sessions begin.

use plait_tests::cluster::Cluster;
use plait_tests::need;
use serde_json::{Value, json};

const UP: &str = "plait up --set sql.time_zone=Asia/Shanghai --set sql.mode=ansi_quotes --set sql.transaction_isolation=read-committed";
const DEFAULTS: &str = "SELECT TIMESTAMPDIFF(HOUR, UTC_TIMESTAMP(), NOW()), @@sql_mode, @@tx_isolation";

fn last_row(cluster: &Cluster, node: &str, text: &str) -> Value {
    let answer = cluster.plait(&["sql", node, "--json", "-e", text]).ok().json();
    answer["results"].as_array().unwrap().last().unwrap()["rows"][0].clone()
}

#[test]
fn each_session_begins_with_the_configured_values() {
    let cluster = Cluster::new("service-defaults");
    for wrong in ["sql.time_zone=Mars/Base", "sql.mode=ORACLE", "sql.transaction_isolation=1"] {
        let refusal = cluster.shell(&format!("plait up --set {wrong}")).refused(2);
        assert!(refusal.err.contains(wrong.split('=').next().unwrap()), "{refusal}");
    }

    cluster.shell(UP).ok();
    let configured = json!([8, "ANSI_QUOTES", "READ-COMMITTED"]);
    let changed = "SET time_zone = '+01:00', sql_mode = '', tx_isolation = 'SERIALIZABLE'";
    let restored = "SET time_zone = SYSTEM, sql_mode = DEFAULT, tx_isolation = DEFAULT";
    for node in ["n1", "n2", "n3"] {
        assert_eq!(last_row(&cluster, node, DEFAULTS), configured);
        assert_eq!(last_row(&cluster, node, &format!("{changed}; {restored}; {DEFAULTS}")), configured);
    }

    let converted = "SELECT CONVERT_TZ('2027-01-01 08:00', 'SYSTEM', 'UTC'), @@system_time_zone";
    assert_eq!(last_row(&cluster, "n1", converted), json!(["2027-01-01 00:00:00", "Asia/Shanghai"]));
    if need::program("mariadb") {
        let client = format!("mariadb --no-defaults -h127.0.0.1 -P{} -uplait -pplait -N", cluster.base + 6);
        assert_eq!(
            cluster.shell(&format!("{client} -e '{DEFAULTS}'")).ok().out,
            "8\tANSI_QUOTES\tREAD-COMMITTED\n"
        );
    }

    let global =
        "SET GLOBAL time_zone = '-03:00', sql_mode = ''; SET GLOBAL TRANSACTION ISOLATION LEVEL SERIALIZABLE";
    let set = cluster.plait(&["sql", "n2", "-e", global]).ok();
    assert_eq!(set.err.matches("only for new sessions on n2").count(), 3, "{set}");
    assert_eq!(last_row(&cluster, "n2", DEFAULTS), json!([-3, "", "SERIALIZABLE"]));
    assert_eq!(last_row(&cluster, "n3", DEFAULTS), configured);

    cluster
        .plait(&[
            "sql",
            "n2",
            "-e",
            "SET GLOBAL time_zone = DEFAULT, sql_mode = DEFAULT, tx_isolation = DEFAULT",
        ])
        .ok();
    assert_eq!(last_row(&cluster, "n2", DEFAULTS), configured);
    cluster.down();
}

#[test]
fn a_sweep_sees_each_database_and_checks_in_the_servers_zone() {
    let cluster = Cluster::new("service-sweep");
    cluster.shell(&format!("{UP} --set sql.database=app")).ok();
    let tables = "CREATE TABLE notes (placed DATETIME); CREATE DATABASE shop;
        CREATE TABLE shop.orders (id INT AUTO_INCREMENT PRIMARY KEY, buyer TEXT)";
    cluster.plait(&["sql", "-e", tables]).ok();

    let order = r#"for try in 1 2 3; do plait sql -e "INSERT INTO shop.orders (buyer) VALUES ('$PLAIT_ORDER')" && exit; done; exit 1"#;
    std::fs::write(cluster.home.join("order"), order).unwrap();
    let check = "SELECT 1 FROM DUAL WHERE NOW() < UTC_TIMESTAMP() + INTERVAL 7 HOUR OR EXISTS (SELECT 1 FROM app.notes)";

    let swept =
        cluster.shell(&format!("plait sweep --late-by 50ms --check '{check}' --command 'sh order'")).ok();
    assert!(swept.out.contains("shop.orders +1") && swept.out.contains("each check held"), "{swept}");
    cluster.down();
}

#[test]
#[ignore = "nightly"]
fn real_servers_get_the_same_values_and_consecutive_ids() {
    if !["mariadbd", "rsync", "nft"].into_iter().all(need::program) {
        return;
    }
    let cluster = Cluster::new("service-real");
    let seed = "CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY); INSERT INTO t VALUES (), (), ()";
    cluster.shell(&format!("mkdir seed; echo '{seed}' > seed/1.sql")).ok();

    cluster.shell(&format!("{UP} --real sql --init-dir seed --init-ids consecutive")).ok();
    assert_eq!(last_row(&cluster, "n2", DEFAULTS), json!([8, "ANSI_QUOTES", "READ-COMMITTED"]));
    assert_eq!(last_row(&cluster, "n2", "SELECT MAX(id), @@auto_increment_increment FROM t"), json!([3, 3]));
    cluster.down();
}
