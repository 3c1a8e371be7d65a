//! Many clients read `information_schema` at once.

use super::{SMALL_KIB, assert_no_node_has_ended, up_within};
use plait_tests::cluster::Cluster;
use plait_tests::raw::{Raw, Told};

const TABLES: usize = 400;
const COLUMNS: usize = 41;
const CLIENTS: usize = 16;

#[test]
fn many_readers_of_information_schema_get_their_rows() {
    let cluster = Cluster::new("memory-schema");
    up_within(&cluster, SMALL_KIB).ok();

    let mut client = Raw::open(&cluster, 1);
    let columns: Vec<_> = (0..COLUMNS).map(|at| format!("c{at} INT")).collect();
    client.ok("CREATE DATABASE wide");
    for table in 0..TABLES {
        client.ok(&format!("CREATE TABLE wide.t{table} ({})", columns.join(", ")));
    }

    let query = "SELECT table_name, column_name FROM information_schema.columns WHERE table_schema = 'wide'";
    let clients = [(); CLIENTS].map(|()| Raw::open(&cluster, 1));
    let answers = std::thread::scope(|scope| {
        let readers = clients.map(|mut client| scope.spawn(move || client.query(query)));
        readers.map(|reader| reader.join().unwrap())
    });

    for told in answers {
        let Told::Rows(rows) = told else { panic!("{told:?}") };
        assert_eq!(rows.len(), TABLES * COLUMNS);
    }
    assert_no_node_has_ended(&cluster);
}
