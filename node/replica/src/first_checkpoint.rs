//! The first checkpoint of a cluster that starts from existing data: a converted SQL store, or a backup.
//!
//! All its rows are in the plain file, which is read back without hashing each row.

use crate::backup::Services;
use crate::checkpoint::append_rows;
use crate::head::{Head, Part};
use plait_base::room::Checkpointed;
use plait_base::{Index, Room, Seqno, SetHash, Term, kv};
use plait_cache::Cache;
use plait_consensus::{Members, Verdicts};
use plait_files::Tree;
use plait_store::Store;

const GENERATION: u64 = 1;
/// Approximate size of one batch of rows, in bytes.
const BATCH_BYTES: usize = 1 << 20;

pub struct FirstCheckpoint {
    states: [(Room, Box<dyn Checkpointed>); 3],
    head: Head,
}

impl FirstCheckpoint {
    /// `store` is the state after the entry at `index`. The members are the first three.
    pub fn new(store: Store, index: Index, term: Term) -> FirstCheckpoint {
        let seqno = store.applied();
        FirstCheckpoint::of(Services { index, store, cache: Cache::new(0), files: Tree::new() }, term, seqno)
    }

    /// `seqno` is that of the last operation in any of the services.
    pub fn of(
        Services { index, store, cache, files }: Services,
        term: Term,
        seqno: Seqno,
    ) -> FirstCheckpoint {
        let states: [(Room, Box<dyn Checkpointed>); 3] =
            [(Room::Store, Box::new(store)), (Room::Cache, Box::new(cache)), (Room::Files, Box::new(files))];
        let parts = states
            .iter()
            .map(|(room, state)| (*room, Part { verdicts: Verdicts::default(), head: state.head() }));
        let head = Head { index, term, seqno, members: Members::genesis(), parts: parts.collect() };
        FirstCheckpoint { states, head }
    }

    /// Makes n1 the only member.
    pub fn for_one_node(&mut self) {
        self.head.members = Members::one();
    }

    /// Gives each step of the checkpoint to `storage`, which must be empty. May be called once for each node.
    pub fn write<E>(&mut self, storage: &mut dyn FnMut(kv::Op) -> Result<(), E>) -> Result<(), E> {
        let (at, mut plain) = (self.head.seqno, kv::Plain::default());
        storage(kv::Op::Begin { generation: GENERATION, over: None })?;
        for (_, state) in &mut self.states {
            state.pin(at);
            let mut next = Some(Vec::new());
            while let Some(cursor) = next {
                let chunk = state.export(at, Seqno::ZERO, &cursor, BATCH_BYTES, &mut { u32::MAX });
                next = chunk.next;
                if !chunk.rows.is_empty() {
                    storage(append_rows(GENERATION, &chunk.rows, &mut plain))?;
                }
            }
        }
        let digest = kv::digest(&SetHash::default(), &plain);
        storage(kv::Op::Finish { generation: GENERATION, head: self.head.encode(), digest })
    }
}
