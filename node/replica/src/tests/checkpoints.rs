//! Tests that slow checkpoints do not leave a long log.

use super::*;

/// Writes 512 KiB into the row with this id.
fn write(table: &mut Table, id: u32) {
    let text = format!("REPLACE INTO t VALUES ({id}, REPEAT('{:08}', 65536))", table.tickets);
    table.ask(1, 1, plait_sql::Request::Sql { text, multi: false }).unwrap();
}

/// A cluster with 4 MiB of small rows, whose first checkpoints have begun and stand still.
fn with_held_checkpoints() -> Table {
    let mut table = Table::laid();
    for limits in table.nodes.values_mut().map(|node| &mut node.config.limits) {
        (limits.log_bytes_max, limits.checkpoint_log_bytes) = (1 << 20, 8 << 20);
    }
    table.held_checkpoints = Some(Vec::new());
    let text = "CREATE TABLE t (id INT PRIMARY KEY, b LONGBLOB);
        INSERT INTO t WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 512)
        SELECT i, REPEAT('x', 8192) FROM n";
    table.ask(1, 1, plait_sql::Request::Sql { text: text.into(), multi: true }).unwrap();
    table.nodes.values_mut().for_each(|node| node.checkpoints.wanted = true);
    table.settle();
    table
}

fn release(table: &mut Table) {
    for (slot, op) in table.held_checkpoints.take().expect("they are held") {
        table.perform(slot, Output::Checkpoint(op));
    }
}

#[test]
fn a_checkpoint_keeps_pace_with_a_flood() {
    let (mut table, mut writes) = (with_held_checkpoints(), 0);
    while table.albums.values().any(|album| album.heads.is_empty()) {
        write(&mut table, 0);
        writes += 1;
        release(&mut table);
        table.held_checkpoints = Some(Vec::new());
    }
    assert!((8..=14).contains(&writes), "the log grew by {writes} halves of a MiB");
}

#[test]
fn an_idle_node_cuts_its_log_after_a_long_checkpoint() {
    let mut table = with_held_checkpoints();
    (0..4).for_each(|id| write(&mut table, id));
    table.pass(Duration::from_secs(10));
    release(&mut table);
    table.pass(Duration::from_secs(10));
    for node in table.nodes.values() {
        assert!(node.consensus.log_bytes() < 1 << 20, "{}", node.consensus.log_bytes());
    }
}
