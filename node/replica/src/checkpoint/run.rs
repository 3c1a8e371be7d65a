//! One checkpoint, from the pinned state to the steps for its storage.
//!
//! It exports what has changed since the generation that it is written over. If a part would then hold too much that no longer
//! counts, the part is emptied and exported whole. So no files are merged, and the disk never has a third copy of the rows.

use super::{Generation, store_rows};
use crate::api::Limits;
use crate::pressure::QUEUE_PARTS;
use crate::rooms::{Pinned, Rooms};
use crate::space::WASTE_PARTS;
use plait_base::kv::{self, Part};
use plait_base::rare::{self, Site};
use plait_base::{Room, Seqno};

/// Approximate size of one batch of exported rows, in bytes.
const BATCH_BYTES: usize = 128 << 10;
/// A checkpoint that lags behind the log exports up to so many batches at once.
const BATCHES_MAX: u64 = 32;
/// A checkpoint tries to export so many bytes for each byte that the cache's clients write meanwhile, because it keeps a copy of
/// each key that they change.
const PACE: u64 = 2;

pub(super) struct Run {
    pub made: Generation,
    pinned: Pinned,
    /// Each part already holds the rows up to this position; 0 if it is written from scratch.
    since: [Seqno; 2],
    /// A part may exceed its rows by so many bytes, or by one of [`WASTE_PARTS`] parts.
    waste_bytes: u64,
    plain: kv::Plain,
    exported_bytes: u64,
    /// The number of batches in the chunk that the cache owes. With another size, it would export the chunk again.
    ordered: Option<u32>,
    /// True once the cache is exported. It is passed over if the other rooms begin again.
    has_cache: bool,
    /// Where the export continues; `None` if all rows are exported.
    pub cursor: Option<Vec<u8>>,
    /// True while waiting for the result of the last write.
    pub waiting: bool,
    pub finishing: bool,
}

impl Run {
    pub fn new(number: u64, pinned: Pinned, over: Option<Generation>, waste_bytes: u64) -> Run {
        let (since, weights) = over.map_or((Seqno::ZERO, [Some(0); 2]), |over| (over.seqno, over.weights));
        Run {
            made: Generation { number, index: pinned.head.index, seqno: pinned.head.seqno, weights },
            pinned,
            since: [since; 2],
            waste_bytes,
            plain: kv::Plain::default(),
            exported_bytes: 0,
            ordered: None,
            has_cache: false,
            cursor: Some(vec![Room::Store as u8]),
            waiting: false,
            finishing: false,
        }
    }

    /// How many bytes the cache's clients may have added to the log meanwhile. The log's bound has room for twice the export.
    pub fn allowed_bytes(&self) -> u64 {
        if self.cursor.is_some() { self.exported_bytes * 3 / 2 } else { u64::MAX }
    }

    /// Exports one batch.
    /// The log has grown by `grown_bytes` since the checkpoint began, and `cache_bytes` of them are the cache's.
    pub fn step(
        &mut self,
        rooms: &mut Rooms,
        limits: &Limits,
        grown_bytes: u64,
        cache_bytes: u64,
    ) -> Option<kv::Op> {
        let lead = cache_bytes.saturating_sub(self.exported_bytes / PACE);
        let generation = self.made.number;
        if self.waiting || self.finishing {
            return None;
        }
        let Some(mut cursor) = self.cursor.take() else {
            self.finishing = true;
            let digest = kv::digest(&self.pinned.hash, &self.plain);
            return Some(kv::Op::Finish { generation, head: self.pinned.head.encode(), digest });
        };
        if self.has_cache && cursor[0] == Room::Cache as u8 {
            cursor = vec![Room::Files as u8];
        }
        self.has_cache |= cursor[0] > Room::Cache as u8;
        let (part, first, bytes) = match cursor[0] == Room::Cache as u8 {
            true => (Part::Plain, Room::Cache, rooms.plain_bytes()),
            false => (Part::Sorted, Room::Store, self.pinned.hash.bytes()),
        };
        let (since, weight) = (&mut self.since[part as usize], &mut self.made.weights[part as usize]);
        // The log can't be cut before the end, and a flood adds many batches to it while one is written.
        let lag = grown_bytes.saturating_sub(self.exported_bytes + limits.log_bytes_max / 2).max(lead);
        let batches =
            (lag.min(limits.budget.part(QUEUE_PARTS * 4)) / BATCH_BYTES as u64).clamp(1, BATCHES_MAX) as u32;
        let batches = self.ordered.unwrap_or(batches);
        let mut budget = rare::cut(Site::CheckpointCut, limits.step_work_max.saturating_mul(batches));
        let chunk =
            rooms.export(self.made.seqno, *since, &cursor, batches as usize * BATCH_BYTES, &mut budget);
        self.ordered = (chunk.next.as_ref() == Some(&cursor)).then_some(batches);

        self.exported_bytes += kv::weight(&chunk.rows);
        let is_unknown = part == Part::Plain && chunk.rows.iter().any(|(_, value)| value.is_none());
        *weight = weight.filter(|_| !is_unknown).map(|weight| weight + kv::weight(&chunk.rows));
        let weight_max = bytes.saturating_add(self.waste_bytes.max(bytes / WASTE_PARTS));
        if *since > Seqno::ZERO && weight.is_none_or(|weight| weight > weight_max) {
            (*since, *weight, self.cursor) = (Seqno::ZERO, Some(0), Some(vec![first as u8]));
            if part == Part::Plain {
                self.plain = kv::Plain::default();
            }
            return Some(kv::Op::Clear { generation, part });
        }
        (self.cursor, self.waiting) = (chunk.next, !chunk.rows.is_empty());
        self.waiting.then(|| store_rows(generation, chunk.rows, &mut self.plain))
    }
}
