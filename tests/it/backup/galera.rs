//! A backup of the real Galera has the rows of every node, whatever its sessions have locked, or it fails.

use super::locks::hold;
use super::real::Three;
use super::{Home, LIMIT, has};
use plait_tests::ports::Ports;
use plait_tests::{need, wait};
use serde_json::json;
use std::collections::BTreeSet;

const TABLES: &str = "CREATE TABLE orders (id INT PRIMARY KEY); INSERT INTO orders VALUES (1);
    CREATE TABLE items (id INT PRIMARY KEY, FOREIGN KEY (id) REFERENCES orders (id));
    CREATE TABLE coupons (id INT) ENGINE=MyISAM; CREATE TABLE visits (id INT) ENGINE=Aria;
    CREATE TABLE twice (id INT) ENGINE=MyISAM";
/// The statements for each node. Galera replicates none of their rows.
const OWN_ROWS: [&str; 3] = [
    "INSERT INTO twice VALUES (1), (2); SET wsrep_on = 0, foreign_key_checks = 0; INSERT INTO items VALUES (5)",
    "INSERT INTO coupons VALUES (1), (2), (3); INSERT INTO twice VALUES (1); SET wsrep_on = 0; INSERT INTO items VALUES (1);
    CREATE TABLE alone SELECT 9 id",
    "INSERT INTO visits VALUES (7); INSERT INTO twice VALUES (1), (1)",
];
const ONLY_MARIADB: &str = "CREATE SEQUENCE tickets INCREMENT BY 0 NOCACHE; DO SETVAL(tickets, 500);
    CREATE TABLE prices (id INT PRIMARY KEY, n INT) WITH SYSTEM VERSIONING; INSERT INTO prices VALUES (1, 10);
    UPDATE prices SET n = 20;
    CREATE EVENT tidy ON SCHEDULE EVERY 1 DAY DO DELETE FROM visits;
    CREATE ROLE clerk; GRANT SELECT ON shop.* TO clerk; CREATE USER ann IDENTIFIED BY 'a'; GRANT clerk TO ann;
    SET DEFAULT ROLE clerk FOR ann; CREATE USER bob IDENTIFIED VIA unix_socket; GRANT INSERT ON shop.orders TO bob;
    SET sql_mode = ORACLE;\nDELIMITER //\nCREATE PACKAGE till AS FUNCTION one RETURN INT; END//
    CREATE PACKAGE BODY till AS FUNCTION one RETURN INT AS BEGIN RETURN 1; END; END//\nDELIMITER ;\nDO 0";

fn up() -> Option<Three> {
    if !["restic", "mariadb"].into_iter().all(has) {
        return None;
    }
    // Galera needs a plain path.
    let ports = Ports::take(3);
    let dir = std::env::temp_dir().join(format!("plait-galera-backup-{}", ports.base));
    std::fs::create_dir_all(&dir).expect("a temporary directory");
    let three = Three(Home { dir, base: ports.base, _ports: ports });

    let up = three.0.plait(&["up", "--real", "sql", "--port-base", &three.0.base.to_string()]);
    let lacks =
        ["programs are missing", "can't have a network namespace"].iter().any(|it| up.err.contains(it));
    need::met("real", !lacks, &up.err).then(|| up.ok()).map(|_| three)
}

fn ids(home: &Home, table: &str) -> String {
    let rows = home.rows("copy", &format!("SELECT id FROM {table} ORDER BY id"));
    rows.to_string().replace(['[', ']'], "")
}

#[test]
#[ignore = "nightly"]
fn a_backup_has_the_rows_of_every_node_under_any_lock() {
    let Some(three) = up() else { return };
    let home = &three.0;
    let on = |node: u16, statements: &str| hold(home.base + 10 + node, statements);
    on(1, TABLES);
    (1..).zip(OWN_ROWS).for_each(|(node, own)| drop(on(node, &format!("SET wsrep_sync_wait = 7; {own}"))));

    // The snapshot comes from the node without a lock on `orders`. Only n2 has `coupons`, so the backup waits for it.
    let sessions = [
        on(1, "LOCK TABLES orders WRITE"),
        on(2, "DO GET_LOCK('import', 0); BEGIN; INSERT INTO orders VALUES (2)"),
        on(2, "LOCK TABLES twice READ"),
        on(3, "FLUSH TABLES WITH READ LOCK"),
    ];
    let coupons = on(2, "LOCK TABLES coupons WRITE");
    let create = std::thread::scope(|scope| {
        let create = scope.spawn(|| home.plait(&["backup", "create"]));
        let waiting = "SELECT id FROM information_schema.processlist WHERE state LIKE 'Waiting for table%'";
        let mut attempts = BTreeSet::new();
        wait::until("a second attempt waits for the lock", LIMIT, || {
            let ids = home.json(&["sql", "n2", "-e", waiting])["results"][0]["rows"].clone();
            attempts.extend(ids[0][0].as_u64());
            (attempts.len() > 1 || create.is_finished()).then_some(()).ok_or(format!("{attempts:?}"))
        });
        drop(coupons);
        create.join().expect("it ends")
    });
    create.ok();
    drop(sessions);

    home.json(&["backup", "restore", "latest", "--into", "copy"]);
    let tables = ["orders", "coupons", "visits", "twice", "twice__n3", "items", "items__n2", "alone"];
    assert_eq!(tables.map(|table| ids(home, table)), ["1", "1,2,3", "7", "1,2", "1,1", "5", "1", "9"]);

    home.plait(&["stop", "n3", "--timeout", &format!("{}s", LIMIT.as_secs())]).ok();
    let refusal = home.plait(&["backup", "create", "--timeout", "20s"]).refused(6);
    assert!(refusal.err.contains("n3 may have the only copy"), "{refusal}");
}

#[test]
#[ignore = "nightly"]
fn the_objects_that_only_mariadb_knows_come_back_there_and_are_named_on_plait() {
    let Some(three) = up() else { return };
    let home = &three.0;
    hold(home.base + 12, &format!("{TABLES}; {ONLY_MARIADB}"));
    assert_eq!(home.json(&["backup", "create"])["left_out"], json!([]));

    let lost = home.json(&["backup", "restore", "latest", "--into", "back"])["left_out"].to_string();
    for object in
        ["history of shop.prices", "shop.tickets", "shop.tidy", "package body shop.till", "`clerk`", "`bob`"]
    {
        assert!(lost.contains(object), "{object}: {lost}");
    }
    ["default", "back"].iter().for_each(|name| drop(home.json(&["down", "--name", name])));

    let restored = home.json(&["backup", "restore", "latest", "--into", "copy", "--real", "sql"]);
    assert_eq!(restored["left_out"], json!([]));
    let found = "SET sql_mode = ORACLE; SELECT NEXTVAL(tickets) > 500, till.one(),
        (SELECT GROUP_CONCAT(n ORDER BY row_end) FROM prices FOR SYSTEM_TIME ALL),
        (SELECT status FROM information_schema.events), (SELECT default_role FROM mysql.user WHERE user = 'ann'),
        (SELECT privilege_type FROM information_schema.table_privileges WHERE grantee LIKE '_bob%')";
    assert_eq!(home.rows("copy", found), json!([[1, 1, "10,20", "ENABLED", "clerk", "INSERT"]]));
    let elsewhere = "SELECT NEXTVAL(tickets) > 500, COUNT(*) FROM prices FOR SYSTEM_TIME ALL";
    assert_eq!(
        home.json(&["--name", "copy", "sql", "n3", "-e", elsewhere])["results"][0]["rows"],
        json!([[1, 2]])
    );

    home.json(&["down", "--name", "copy"]);
    assert_eq!(home.json(&["backup", "verify"])["valid"], true);
}
