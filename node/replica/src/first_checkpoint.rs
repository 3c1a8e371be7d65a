//! The first checkpoint of a cluster that starts from an existing SQL store, with an empty cache and no files.

use crate::apply_queue::ApplyQueue;
use crate::checkpoint::store_rows;
use crate::head::{Head, Part};
use crate::rooms::{Importer, Rooms};
use plait_base::{Index, Room, Seqno, Term, kv};
use plait_consensus::{Members, Verdicts};
use plait_store::Store;
use std::collections::BTreeMap;

const GENERATION: u64 = 1;
/// Approximate size of one batch of rows, in bytes.
const BATCH_BYTES: usize = 1 << 20;

pub struct FirstCheckpoint {
    rooms: Rooms,
    head: Head,
}

impl FirstCheckpoint {
    /// `store` is the state after the entry at `index`. The members are the first three.
    pub fn new(store: Store, index: Index, term: Term) -> FirstCheckpoint {
        let seqno = store.applied();
        let mut rooms = Importer::empty(store.settings().clone(), 0, &[]);
        rooms.store = ApplyQueue::new(Room::Store, store, Verdicts::default(), index, seqno);
        let mut parts = BTreeMap::new();
        for queue in rooms.list() {
            parts.insert(queue.room(), Part { verdicts: Verdicts::default(), head: queue.state().head() });
        }
        FirstCheckpoint { rooms, head: Head { index, term, seqno, members: Members::genesis(), parts } }
    }

    /// Gives each step of the checkpoint to `storage`, which must be empty. May be called once for each node.
    pub fn write<E>(&mut self, storage: &mut dyn FnMut(kv::Op) -> Result<(), E>) -> Result<(), E> {
        let at = self.head.seqno;
        self.rooms.list_mut().for_each(|queue| queue.state_mut().pin(at));
        storage(kv::Op::Begin { generation: GENERATION, over: None })?;
        let (mut next, mut plain) = (Some(Vec::new()), kv::Plain::default());
        while let Some(cursor) = next {
            let chunk = self.rooms.export(at, Seqno::ZERO, &cursor, BATCH_BYTES, &mut { u32::MAX });
            next = chunk.next;
            if !chunk.rows.is_empty() {
                storage(store_rows(GENERATION, chunk.rows, &mut plain))?;
            }
        }
        let digest = kv::digest(&self.rooms.hash(), &plain);
        storage(kv::Op::Finish { generation: GENERATION, head: self.head.encode(), digest })
    }
}
