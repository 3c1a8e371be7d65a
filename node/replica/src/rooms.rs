//! The rooms of this node. Gives each room its part of every entry, and exports and imports all states together.
//!
//! To add a room, give it a field and a line in each function here, and a kind of request and reply in `api`.

use crate::apply_queue::{ApplyQueue, Entry, Pin, Queue};
use crate::cache_room::CacheRoom;
use crate::head::{Head, Part};
use crate::tally::{self, Tally};
use plait_base::room::Chunk;
use plait_base::{Index, Room, Seqno, SetHash, Term, codec};
use plait_cache::Cache;
use plait_consensus::{Members, Proposal, Verdicts};
use plait_files::Tree;
use plait_sql::Settings;
use plait_store::Store;
use std::collections::BTreeMap;

pub(crate) struct Rooms {
    pub store: ApplyQueue<Store>,
    pub cache: ApplyQueue<CacheRoom>,
    pub files: ApplyQueue<Tree>,
    /// `None` on nodes without this room. Only some tests have it.
    pub tally: Option<ApplyQueue<Tally>>,
    /// The end of the last entry that was handed to the queues.
    pub last: Position,
}

/// The end of a log entry.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Position {
    pub index: Index,
    pub term: Term,
    /// Seqno of the last operation up to the end of this entry, counted over all rooms.
    pub seqno: Seqno,
}

/// The entry at which a checkpoint or snapshot is taken. Each room pins its state at the end of this entry.
#[derive(Debug, Clone)]
pub(crate) struct Mark {
    pub at: Position,
    pub members: Members,
}

/// The pinned state of all rooms, except for their rows.
pub(crate) struct Pinned {
    pub head: Head,
    pub hash: SetHash,
}

impl Rooms {
    pub fn list(&self) -> impl Iterator<Item = &dyn Queue> {
        let tally = self.tally.iter().map(|queue| queue as &dyn Queue);
        [&self.store as &dyn Queue, &self.cache, &self.files].into_iter().chain(tally)
    }

    pub fn list_mut(&mut self) -> impl Iterator<Item = &mut dyn Queue> {
        let tally = self.tally.iter_mut().map(|queue| queue as &mut dyn Queue);
        [&mut self.store as &mut dyn Queue, &mut self.cache, &mut self.files].into_iter().chain(tally)
    }

    pub fn queue(&mut self, room: Room) -> &mut dyn Queue {
        self.list_mut().find(|queue| queue.room() == room).expect("consensus knows the rooms of this node")
    }

    /// Numbers the operations of a committed entry, and passes each operation to its room.
    pub fn push(&mut self, index: Index, term: Term, group: Vec<Proposal>) {
        let first = self.last.seqno.next();
        let through = Seqno(self.last.seqno.0 + group.len() as u64);
        self.last = Position { index, term, seqno: through };
        let nobody = group.is_empty();
        let mut ops: Vec<_> =
            group.into_iter().enumerate().map(|(n, op)| (Seqno(first.0 + n as u64), op)).collect();
        for queue in self.list_mut() {
            let room = queue.room();
            let own: Vec<_> = match ops.iter().all(|(_, op)| op.id.room == room) {
                true => std::mem::take(&mut ops),
                false => ops.extract_if(.., |(_, op)| op.id.room == room).collect(),
            };
            let concerned = nobody || !own.is_empty();
            queue.push(Entry { index, term, through, ops: own, concerned });
        }
        assert!(ops.is_empty(), "entry {index} has an operation for a room that this node does not have");
    }

    /// Pins the state of every room at the end of the last entry. If a room is behind, its state is pinned as
    /// soon as it has applied that entry.
    pub fn pin(&mut self, members: &Members) -> Mark {
        let at = self.last;
        self.list_mut().for_each(|queue| queue.pin(at.index));
        Mark { at, members: members.clone() }
    }

    /// Releases the pins taken by [`pin`](Self::pin), unless [`pinned`](Self::pinned) has already returned them.
    pub fn unpin(&mut self, mark: &Mark) {
        self.list_mut().for_each(|queue| drop(queue.unpin(mark.at.index)));
    }

    /// Returns the pinned state once every room has applied the marked entry and no longer needs the log up to
    /// that entry.
    pub fn pinned(&mut self, mark: &Mark) -> Option<Pinned> {
        let at = mark.at;
        let ready = |queue: &dyn Queue| {
            queue.is_pinned(at.index) && queue.needs_log_from().is_none_or(|needed| needed > at.index)
        };
        if !self.list().all(ready) {
            return None;
        }
        let mut hash = SetHash::default();
        let mut parts = BTreeMap::new();
        for queue in self.list_mut() {
            let Pin { verdicts, head, hash: own, .. } = queue.unpin(at.index).expect("it is pinned");
            hash.join(&own);
            parts.insert(queue.room(), Part { verdicts, head });
        }
        let own = parts.get_mut(&Room::Cache).expect("every node has this room");
        own.head = self.cache.state.head_for(&own.head);
        let Position { index, term, seqno } = at;
        Some(Pinned { head: Head { index, term, seqno, members: mark.members.clone(), parts }, hash })
    }

    /// Exports one room after the other (see [`Checkpointed::export`](plait_base::room::Checkpointed::export)). The
    /// first byte of a cursor is the room's number.
    pub fn export(
        &mut self,
        at: Seqno,
        since: Seqno,
        cursor: &[u8],
        bytes_max: usize,
        budget: &mut u32,
    ) -> Chunk {
        let (room, inner) = match cursor.split_first() {
            Some((room, inner)) => (*room, inner),
            None => (Room::Store as u8, cursor),
        };
        let mut rooms = self.list_mut().skip_while(|queue| queue.room() as u8 != room);
        let Some(queue) = rooms.next() else { return Chunk::default() };
        let Chunk { rows, next } = queue.state_mut().export(at, since, inner, bytes_max, budget);
        let next = match next {
            Some(inner) => Some([&[room], &inner[..]].concat()),
            None => rooms.next().map(|queue| vec![queue.room() as u8]),
        };
        Chunk { rows, next }
    }

    /// The earliest position from which an incremental export is possible. Every room still knows which rows were
    /// removed after this position.
    pub fn exports_since(&self) -> Seqno {
        self.list().map(|queue| queue.state().exports_since()).max().unwrap_or_default()
    }

    /// Total size, in bytes, of the rows in a checkpoint's plain file.
    pub fn plain_bytes(&self) -> u64 {
        self.cache.state.summary.bytes
    }

    /// Hash of all rows in all rooms.
    pub fn hash(&self) -> SetHash {
        let mut hash = SetHash::default();
        self.list().for_each(|queue| hash.join(&queue.state().hash()));
        hash
    }

    pub fn chains(&self) -> BTreeMap<Room, u64> {
        self.list().map(|queue| (queue.room(), queue.state().chain())).collect()
    }
}

/// Builds the rooms from exported rows.
pub(crate) struct Importer {
    store: plait_store::Importer,
    cache: plait_cache::Importer,
    files: plait_files::Importer,
    tally: Option<tally::Importer>,
}

impl Importer {
    pub fn new(settings: Settings, map_key: u64, rooms: &[Room]) -> Importer {
        let tally = rooms.contains(&Room::Tally).then(tally::Importer::default);
        let store = plait_store::Importer::new(settings, map_key, plait_sql::compile_check);
        let files = plait_files::Importer::new();
        Importer { store, cache: plait_cache::Importer::new(map_key), files, tally }
    }

    pub fn row(&mut self, key: &[u8], value: &[u8]) -> Result<(), codec::Error> {
        let foreign =
            codec::Error::Tag { what: "the room of a row", tag: key.first().copied().unwrap_or(0).into() };
        match Room::of_key(key) {
            Some(Room::Store) => self.store.row(key, value),
            Some(Room::Cache) => self.cache.row(key, value),
            Some(Room::Files) => self.files.row(key, value),
            Some(Room::Tally) => self.tally.as_mut().ok_or(foreign)?.row(key, value),
            None => Err(foreign),
        }
    }

    /// Returns the rooms, if the imported rows match the checkpoint header `head`.
    pub fn finish(self, head: &Head) -> Result<Rooms, String> {
        let Head { index, term, seqno, .. } = *head;
        let part = |room: Room| {
            let part = head.parts.get(&room);
            part.ok_or_else(|| format!("the state has no part of the room {room}"))
        };
        let own = part(Room::Store)?;
        let store = self.store.finish(&own.head)?;
        let store = ApplyQueue::new(Room::Store, store, own.verdicts.clone(), index, seqno);
        let own = part(Room::Cache)?;
        let cache = self.cache.finish(&own.head).map_err(|why| why.to_string())?;
        let cache = ApplyQueue::new(Room::Cache, CacheRoom::new(cache), own.verdicts.clone(), index, seqno);
        let own = part(Room::Files)?;
        let files = self.files.finish(&own.head).map_err(|why| why.to_string())?;
        let files = ApplyQueue::new(Room::Files, files, own.verdicts.clone(), index, seqno);
        let tally = match self.tally {
            None => None,
            Some(importer) => {
                let own = part(Room::Tally)?;
                let tally = importer.finish(&own.head).map_err(|why| why.to_string())?;
                Some(ApplyQueue::new(Room::Tally, tally, own.verdicts.clone(), index, seqno))
            }
        };
        Ok(Rooms { store, cache, files, tally, last: Position { index, term, seqno } })
    }

    /// The rooms of a new cluster.
    pub fn empty(settings: Settings, map_key: u64, rooms: &[Room]) -> Rooms {
        let (index, seqno) = (Index::ZERO, Seqno::ZERO);
        let store = Store::new(settings, map_key, plait_sql::compile_check);
        let tally = rooms
            .contains(&Room::Tally)
            .then(|| ApplyQueue::new(Room::Tally, Tally::default(), Verdicts::default(), index, seqno));
        let store = ApplyQueue::new(Room::Store, store, Verdicts::default(), index, seqno);
        let cache = CacheRoom::new(Cache::new(map_key));
        let cache = ApplyQueue::new(Room::Cache, cache, Verdicts::default(), index, seqno);
        let files = ApplyQueue::new(Room::Files, Tree::new(), Verdicts::default(), index, seqno);
        Rooms { store, cache, files, tally, last: Position::default() }
    }
}
