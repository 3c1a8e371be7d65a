//! A backup: the state of all rooms at one entry of the log, with the contents of its files.
//!
//! The node proposes an operation that changes nothing. When that is applied, everything confirmed before is in the
//! node's log, and it pins the rooms as for a snapshot. A client then fetches the rows, and the contents that they name.
//! Invariant: the rooms are pinned only while this node has every content of its tree, and no content is dropped until the
//! backup ends.
//! Not here: the format in which a backup is stored (`plait-dump`).

use crate::api::{Refusal, Reply, SessionId, Ticket};
use crate::head::Head;
use crate::node::Replica;
use crate::rooms::{Importer, Mark};
use plait_base::{Bytes, Digest, Index, Mono, Now, Room, Seqno};
use plait_cache::Cache;
use plait_files::Tree;
use plait_store::Store;
use std::collections::BTreeMap;
use std::time::Duration;

/// A backup ends if its client sends no request for this long, because its pin keeps old rows in memory.
const SILENCE_MAX: Duration = Duration::from_secs(120);
/// Longest wait for the pin.
const BEGIN_MAX: Duration = Duration::from_secs(8);
/// Maximum number of contents in one request.
pub const BACKUP_CONTENTS_MAX: usize = 256;

/// The requests of a backup, in this order. They belong to one session, and the backup ends with that session.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BackupRequest {
    /// Pins the state. It replaces an earlier backup of this session.
    Begin,
    /// Asks for the next rows, until an answer has the header.
    Rows,
    Contents(Vec<Digest>),
    End,
}

#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub struct BackupPart {
    pub rows: Vec<(Bytes, Bytes)>,
    /// Comes with the last rows.
    pub head: Option<Bytes>,
    /// In the order of the request. `None` if a content is missing or damaged.
    pub contents: Vec<Option<Bytes>>,
}

enum Stage {
    /// The operation that changes nothing is not applied yet.
    Ordering,
    Ordered,
    Pinning(Mark),
    Rows {
        at: Seqno,
        head: Bytes,
        cursor: Vec<u8>,
    },
    Contents,
}

pub(crate) struct Backup {
    session: SessionId,
    /// Identifies this backup's `Begin`.
    begun: Ticket,
    stage: Stage,
    /// The request that is not answered yet.
    waiting: Option<Ticket>,
    deadline: Mono,
    /// The reads of contents, by their tokens, each with its answer if that has come.
    reads: BTreeMap<u64, Option<Option<Bytes>>>,
}

impl Backup {
    /// The position whose row versions must be kept.
    pub fn position(&self) -> Option<Seqno> {
        match &self.stage {
            Stage::Pinning(mark) => Some(mark.at.seqno),
            Stage::Rows { at, .. } => Some(*at),
            Stage::Ordering | Stage::Ordered | Stage::Contents => None,
        }
    }

    pub fn holds_contents(&self) -> bool {
        !matches!(self.stage, Stage::Ordering | Stage::Ordered)
    }
}

impl Replica {
    pub(crate) fn start_backup(
        &mut self,
        now: Now,
        ticket: Ticket,
        session: SessionId,
        request: BackupRequest,
    ) {
        let is_own = self.backup.as_ref().is_some_and(|backup| backup.session == session);
        match request {
            BackupRequest::Begin if self.backup.is_some() && !is_own => {
                self.tell(
                    ticket,
                    Reply::Refused(Refusal::Busy { what: "the number of backups on a node", max: 1 }),
                );
            }
            BackupRequest::Begin => {
                self.end_backup(misuse("another backup has begun"));
                let (stage, deadline, reads) = (Stage::Ordering, now.mono + BEGIN_MAX, BTreeMap::new());
                self.backup =
                    Some(Backup { session, begun: ticket, stage, waiting: Some(ticket), deadline, reads });
                self.order_backup(now, ticket);
            }
            BackupRequest::End => {
                self.backup_closed(session);
                self.tell(ticket, Reply::Backup(BackupPart::default()));
            }
            _ if !is_own => {
                let why =
                    "the backup has ended: its client was silent, or the node has got a new state".to_owned();
                self.tell(ticket, Reply::Refused(Refusal::NotPrimary { why }));
            }
            request => self.go_on_with_backup(now, ticket, request),
        }
    }

    fn go_on_with_backup(&mut self, now: Now, ticket: Ticket, request: BackupRequest) {
        let backup = self.backup.as_ref().expect("the caller has looked");
        let names = match (request, &backup.stage, backup.waiting) {
            (BackupRequest::Rows, Stage::Rows { .. }, None) => Vec::new(),
            (BackupRequest::Contents(names), Stage::Contents, None) if names.len() <= BACKUP_CONTENTS_MAX => {
                names
            }
            _ => return self.tell(ticket, Reply::Refused(misuse("a backup's requests are out of order"))),
        };
        let reads = names.into_iter().map(|name| (self.find_content(name), None)).collect();
        let backup = self.backup.as_mut().expect("it was there a moment ago");
        (backup.waiting, backup.deadline, backup.reads) = (Some(ticket), now.mono + SILENCE_MAX, reads);
    }

    /// Called when the operation of the `Begin` with this ticket was applied, or can't be.
    pub(crate) fn backup_ordered(&mut self, begun: Ticket, outcome: Result<(), Refusal>) {
        let Some(backup) = self.backup.as_mut().filter(|backup| backup.begun == begun) else { return };
        match outcome {
            Ok(()) => backup.stage = Stage::Ordered,
            Err(refusal) => self.end_backup(Refusal::NotPrimary { why: refusal.to_string() }),
        }
    }

    /// Takes the result of a read, if the backup has asked for it.
    pub(crate) fn backup_found(&mut self, token: u64, bytes: &Option<Bytes>) {
        if let Some(read) = self.backup.as_mut().and_then(|backup| backup.reads.get_mut(&token)) {
            *read = Some(bytes.clone());
        }
    }

    pub(crate) fn backup_closed(&mut self, session: SessionId) {
        if let Some(backup) = self.backup.as_mut().filter(|backup| backup.session == session) {
            backup.waiting = None;
            self.end_backup(misuse("the backup has ended"));
        }
    }

    /// Releases the pins. A request that waits gets the refusal.
    pub(crate) fn end_backup(&mut self, refusal: Refusal) {
        let Some(backup) = self.backup.take() else { return };
        if let Stage::Pinning(mark) = &backup.stage {
            self.rooms.unpin(mark);
        }
        if let Some(ticket) = backup.waiting {
            self.tell(ticket, Reply::Refused(refusal));
        }
    }

    /// At each step: goes on with the request that waits.
    pub(crate) fn tend_backup(&mut self, now: Now) {
        let Some(backup) = &self.backup else { return };
        if backup.deadline <= now.mono {
            let what = match backup.stage {
                Stage::Ordered => "the contents of files that this node lacks",
                _ => "the state of a backup",
            };
            return self.end_backup(Refusal::TimedOut { what, waited_ms: BEGIN_MAX.as_millis() as u64 });
        }
        let Some(ticket) = backup.waiting else { return };
        if let Some(part) = self.next_part() {
            let backup = self.backup.as_mut().expect("it has made a part");
            (backup.waiting, backup.deadline) = (None, now.mono + SILENCE_MAX);
            self.tell(ticket, Reply::Backup(part));
        }
    }

    fn next_part(&mut self) -> Option<BackupPart> {
        let may_pin = self.has_all_contents() && !self.consensus.is_changing();
        let backup = self.backup.as_mut()?;
        if matches!(backup.stage, Stage::Ordered) && may_pin {
            backup.stage = Stage::Pinning(self.rooms.pin(self.consensus.members()?));
        }
        match &mut backup.stage {
            Stage::Ordering | Stage::Ordered => None,
            Stage::Pinning(mark) => {
                let head = self.rooms.pinned(mark)?.head;
                backup.stage = Stage::Rows { at: head.seqno, head: head.encode(), cursor: Vec::new() };
                Some(BackupPart::default())
            }
            Stage::Rows { at, head, cursor } => {
                let (bytes_max, mut budget) =
                    (self.config.limits.chunk_bytes, self.config.limits.step_work_max);
                let chunk = self.rooms.export(*at, Seqno::ZERO, cursor, bytes_max, &mut budget);
                if chunk.rows.is_empty() && chunk.next.as_ref() == Some(cursor) {
                    // The next step of the cache exports these rows.
                    return None;
                }
                let whole = |(key, value): (Bytes, Option<Bytes>)| {
                    (key, value.expect("a full export has no removals"))
                };
                let mut part =
                    BackupPart { rows: chunk.rows.into_iter().map(whole).collect(), ..BackupPart::default() };
                match chunk.next {
                    Some(next) => *cursor = next,
                    None => (part.head, backup.stage) = (Some(head.clone()), Stage::Contents),
                }
                Some(part)
            }
            Stage::Contents => {
                let contents = backup.reads.values().cloned().collect::<Option<_>>()?;
                backup.reads.clear();
                Some(BackupPart { contents, ..BackupPart::default() })
            }
        }
    }
}

fn misuse(why: &str) -> Refusal {
    Refusal::Misuse { why: why.to_owned() }
}

/// The three services as they were after one entry of the log.
pub struct Services {
    pub index: Index,
    pub store: Store,
    pub cache: Cache,
    pub files: Tree,
}

/// Builds the services from the parts of a backup.
pub struct ServicesImporter(Importer);

impl Default for ServicesImporter {
    fn default() -> ServicesImporter {
        ServicesImporter(Importer::new(plait_store::Settings::default(), 0, &[]))
    }
}

impl ServicesImporter {
    pub fn row(&mut self, key: &[u8], value: &[u8]) -> Result<(), String> {
        match Room::of_key(key) {
            Some(Room::Tally) => Ok(()),
            _ => self.0.row(key, value).map_err(|why| why.to_string()),
        }
    }

    /// Fails if the rows are not those that the header describes.
    pub fn finish(self, head: &[u8]) -> Result<Services, String> {
        let head = Head::decode(head).map_err(|why| why.to_string())?;
        let rooms = self.0.finish(&head)?;
        let cache = *rooms.cache.state.home.expect("no step has run");
        Ok(Services { index: head.index, store: rooms.store.state, cache, files: rooms.files.state })
    }
}
