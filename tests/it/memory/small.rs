//! With the least budget, writers of single rows wait for passing shortages, and are never refused.

use super::assert_no_node_has_ended;
use plait_tests::cluster::Cluster;
use plait_tests::raw::Raw;

const ROWS: u8 = 16;
const WRITERS: u8 = 4;
const ROUNDS: u8 = 12;
const ROW_BYTES: usize = 256 << 10;

#[test]
fn rewriting_a_small_table_is_never_refused() {
    let mut cluster = Cluster::new("memory-small");
    cluster.set("host.memory_bytes_max", "128MiB");
    cluster.start();
    let mut owner = Raw::open(&cluster, 1);
    owner.ok("CREATE TABLE doc (id INT PRIMARY KEY, version INT, body LONGTEXT)");

    let write = |writer: u8| {
        let mut client = Raw::open(&cluster, 1);
        for version in 1..=ROUNDS {
            let body = char::from(b'a' + version).to_string().repeat(ROW_BYTES);
            for row in (writer..ROWS).step_by(WRITERS.into()) {
                client.ok(&format!("REPLACE INTO doc VALUES ({row}, {version}, '{body}')"));
            }
        }
    };
    std::thread::scope(|scope| (0..WRITERS).for_each(|writer| drop(scope.spawn(move || write(writer)))));

    assert_eq!(owner.rows("SELECT COUNT(*), MIN(version) FROM doc"), [format!("{ROWS}\t{ROUNDS}")]);
    assert_no_node_has_ended(&cluster);
}
