//! Transactions, with MariaDB as the judge: several sessions take turns on one node of Plait and on a real MariaDB. After
//! each statement both must agree on who waits, who has failed, and what was read.

mod seeded;
mod stage;

use crate::roundtrip::Maria;
use plait_tests::cluster::Cluster;
use plait_tests::need;
use stage::Stage;

/// The scripts that the unit tests of `plait-sql` play without a server.
const SCRIPTS: [&str; 2] = [
    include_str!("../../node/sql/scripts/locks/hermitage"),
    include_str!("../../node/sql/scripts/locks/applications"),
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
    seeded::compare(&mut stages, need::rounds(60));
    drop((stages, maria));
    cluster.down();
}
