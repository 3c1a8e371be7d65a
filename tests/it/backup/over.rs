//! A restore over a cluster, and the ways in which a restore must refuse.

use super::{Home, LIMIT};
use plait_tests::wait;
use serde_json::json;

#[test]
fn a_restore_over_a_cluster_keeps_its_data_aside_and_gives_no_id_again() {
    let Some(home) = Home::up() else { return };
    let tables = ["grown", "dropped", "renamed"];
    let each = |statement: &str| tables.map(|table| statement.replace('%', table)).join("; ");
    home.rows(
        "default",
        &each("CREATE TABLE % (id INT AUTO_INCREMENT PRIMARY KEY); INSERT INTO % VALUES ()"),
    );
    home.plait(&["backup", "restore", "latest"]).refused(6);
    home.json(&["backup", "schedule", "--every", "1000h"]);
    wait::until("the supervisor has made a backup", LIMIT, || {
        let backups = home.json(&["status"])["backups"].clone();
        if backups["recovery_point_s"].is_u64() { Ok(()) } else { Err(backups.to_string()) }
    });
    home.rows("default", &each("INSERT INTO % VALUES (), (), (), (), (), ()"));
    let highest =
        tables.map(|table| home.rows("default", &format!("SELECT MAX(id) FROM {table}"))[0][0].as_u64());
    home.rows("default", "DELETE FROM grown; DROP TABLE dropped; RENAME TABLE renamed TO elsewhere");

    home.plait(&["backup", "restore", "latest"]).refused(7);
    std::fs::write(home.dir.join("wrong"), "no key").expect("a file");
    let wrong = home.plait(&["backup", "restore", "latest", "--replace", "--key-file", "wrong"]).refused(2);
    assert!(wrong.err.contains("is not the key"), "{wrong}");
    let restored = home.json(&["backup", "restore", "latest", "--replace"]);
    assert_eq!(restored["port_base"], home.base);
    for (table, highest) in tables.into_iter().zip(highest) {
        let ids = home
            .rows("default", &format!("INSERT INTO {table} VALUES (); SELECT id FROM {table} ORDER BY id"));
        assert!(
            ids[0][0] == 1 && ids[1][0].as_u64() > highest && ids[2].is_null(),
            "{table}: {ids}, after {highest:?}"
        );
    }
    let backups = home.json(&["status"])["backups"].clone();
    assert!(backups["restore_ms"].is_u64() && backups["every_s"] == 3_600_000, "{backups}");

    let (aside, base) = (restored["aside"].as_str().expect("a directory"), (home.base + 200).to_string());
    home.json(&["up", "--data-dir", aside, "--port-base", &base]);
    let kept = home.plait(&["sql", "--data-dir", aside, "-e", "SELECT COUNT(*) FROM elsewhere", "--json"]);
    home.json(&["down", "--data-dir", aside]);
    assert_eq!(kept.ok().json()["results"][0]["rows"], json!([[7]]));

    let wiped = home.plait(&["down", "--wipe"]).ok();
    assert!(
        wiped.out.contains(".backups/default/repository") && wiped.out.contains(".backups/default/key"),
        "{wiped}"
    );
    home.json(&["backup", "restore", "latest"]);
    assert_eq!(home.rows("default", "SELECT id FROM dropped"), json!([[1]]));
}
