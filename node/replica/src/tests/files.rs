//! Tests of the files: a node keeps their contents, and invalidates its kernel's cache.

use super::*;
use plait_base::room::Replicated;
use plait_files::{Answer, Attr, Change, Ino, Kind, Query, Request as Ask, Stale};

/// Creates a file with this content through n1. Returns the log entry of the write.
fn write_file(table: &mut Table, name: &'static str, bytes: Bytes) -> Index {
    let (parent, name, kind, target) = (Ino(2), name.into(), Kind::File, Bytes::new());
    let change =
        Change::Create { parent, name, kind, mode: 0o644, umask: 0, uid: 0, gid: 0, device: 0, target };
    let created = table.request(1, 0, Request::Files(Ask::Change { change, life: None, by_kernel: false }));
    let crate::Reply::Files(Ok(Answer::Attr(attr))) = created else { panic!("{created:?}") };
    let name = contents::name_of(&bytes);
    let write = Ask::Write { ino: attr.ino, at: None, name, bytes, keep_mode: false, life: None };
    assert!(matches!(table.request(1, 0, Request::Files(write)), crate::Reply::Files(Ok(_))));
    table.nodes[&slot(1)].consensus.commit()
}

/// The kernel may process the answer to the lookup only after the change, and would then read with the old size.
#[test]
fn opening_a_file_invalidates_its_cached_attributes_once() {
    let mut table = Table::laid();
    write_file(&mut table, "a", "text".into());
    // After a tick, n2 knows that the write is stable.
    table.pass(Duration::from_millis(25));
    let lookup = Ask::AskToCache(Query::Lookup { parent: Ino(2), name: "a".into() });
    let found = table.request(2, 0, Request::Files(lookup.clone()));
    let crate::Reply::Files(Ok(Answer::Cacheable(Attr { ino, .. }, _))) = found else { panic!("{found:?}") };
    let change = Change::Link { ino, parent: Ino(2), name: "b".into() };
    table.request(1, 0, Request::Files(Ask::Change { change, life: None, by_kernel: false }));
    for request in [Ask::Open { ino }, lookup, Ask::Open { ino }] {
        table.request(2, 0, Request::Files(request));
    }
    assert_eq!(table.stale, vec![Stale::Attributes(ino); 2], "at the change, and at the first open");
}

/// After its restart, n2 does not know that the write is committed, so its tree does not refer to the chunk.
#[test]
fn a_node_without_a_majority_removes_no_chunk() {
    let mut table = Table::laid();
    write_file(&mut table, "large", vec![7; 100_000].into());
    table.nodes.clear();
    table.start(slot(2));
    table.pass(Duration::from_secs(70));
    assert_eq!(table.nodes[&slot(2)].rooms.files.state.chunks().count(), 0);
    assert_eq!(table.cellars[&slot(2)].0.len(), 1);
}

/// n3 catches up, so it stores the contents of two log entries with one disk write.
#[test]
fn the_log_is_kept_from_the_first_entry_of_an_unfinished_disk_write() {
    let mut table = Table::laid();
    table.delayed = Some(Vec::new());
    write_file(&mut table, "a", "first".into());
    table.cut = Some(slot(3));
    let second = write_file(&mut table, "b", "second".into());
    write_file(&mut table, "c", "third".into());
    table.cut = None;
    table.pass(Duration::from_secs(1));
    let mut delayed = table.delayed.take().expect("it was set above");
    delayed.retain(|(of, _)| *of == slot(3));
    assert_eq!(delayed.len(), 2);
    table.perform(slot(3), Output::Contents(delayed.remove(0).1));
    assert_eq!(table.nodes[&slot(3)].rooms.files.state.needs_log_from(), Some(second));
}
