//! Transactions, with MariaDB as the judge: several sessions take turns on one node of Plait and on a real MariaDB. After
//! each statement both must agree on who waits, who has failed, and what was read.

mod generated;
mod overlap;
mod recorded;
mod seats;
mod seeded;
mod stage;

use crate::roundtrip::Maria;
use plait_tests::cluster::Cluster;
use plait_tests::need;
use stage::Stage;

/// The scripts that the tests of `plait-sql` play without a server.
const SCRIPTS: [&str; 3] = [
    include_str!("../../node/sql/scripts/locks/hermitage"),
    include_str!("../../node/sql/scripts/locks/applications"),
    include_str!("../../node/sql/scripts/locks/sessions"),
];

#[test]
fn sessions_wait_fail_and_read_as_on_mariadb() {
    let cluster = Cluster::up("transactions");
    let Some(maria) = Maria::start(&cluster) else { return };
    let mut stages = [Stage::new(maria.port, true), Stage::new(cluster.sql_port(1), false)];
    if !need::met("mariadbd", stages[0].has_snapshot_isolation(), "is too old for innodb_snapshot_isolation")
    {
        return;
    }
    for case in SCRIPTS.iter().flat_map(|script| script.split("\n## ").skip(1)) {
        stages.iter_mut().for_each(Stage::clear);
        for (name, text) in case.lines().filter_map(|line| line.split_once("> ")) {
            let name = name.chars().next().expect("a session has a name");
            let [theirs, ours] = stages.each_mut().map(|stage| stage.play(name, text));
            assert_eq!(ours, theirs, "Plait and MariaDB, after `{name}> {text}` in\n{case}");
        }
    }
    drop((stages, maria));
    cluster.down();
}

#[test]
fn random_turns_get_the_answers_that_were_recorded_on_mariadb() {
    let cluster = Cluster::up("recorded-turns");
    recorded::replay(&mut Stage::new(cluster.sql_port(1), false));
    cluster.down();
}

/// MariaDB's waiting threads race, so its answers vary, and this test belongs to the nightly tier. With `PLAIT_GOLDEN=write` it
/// records the answers.
#[test]
#[ignore = "nightly"]
fn random_turns_race_mariadb() {
    let cluster = Cluster::up("racing-turns");
    let Some(maria) = Maria::start(&cluster) else { return };
    let mut stages = [Stage::new(maria.port, true), Stage::new(cluster.sql_port(1), false)];
    assert!(stages[0].has_snapshot_isolation(), "MariaDB is too old for innodb_snapshot_isolation");

    let rounds: Vec<_> =
        (0..need::rounds(recorded::ROUNDS)).map(|seed| seeded::round(&mut stages, seed)).collect();
    seeded::judge(&rounds);
    if std::env::var_os("PLAIT_GOLDEN").is_some_and(|mode| mode == "write") {
        recorded::write(&rounds);
    }
}
