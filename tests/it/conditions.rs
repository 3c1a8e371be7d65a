//! Stored programs handle conditions as MariaDB does.

use crate::roundtrip::Maria;
use crate::tools::{python, script};
use plait_tests::cluster::Cluster;

#[test]
fn each_handler_takes_each_condition_as_in_mariadb() {
    let cluster = Cluster::new("conditions");
    let Some(maria) = Maria::start(&cluster).filter(|_| python("pymysql")) else { return };
    cluster.start();

    script(&cluster, "conditions", &format!("MARIADB = {}\n{}", maria.port, include_str!("conditions.py")));
    drop(maria);
    cluster.down();
}
