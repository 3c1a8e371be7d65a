//! A *scene* is a sequence of requests from one client on one file. The client appends a number while holding a
//! lock, uses a file after removing it, uploads a file, or keeps a file open while others append to it.

use plait_base::{Bytes, Digest};
use plait_replica::Request;
use plait_replica::tree::{Answer, Change, Errno, Ino, Kind, Lock, Part, Query, Request as Ask, op};

/// The directory `/var`.
const VAR: Ino = Ino(2);
/// Size of one number in a file, in bytes.
const BYTES: u64 = 8;
/// Size of an uploaded file, in bytes. It is written in two halves.
pub const UPLOAD_BYTES: u64 = 4 * BYTES;

pub struct Scene {
    /// The transaction number. It also serves as the content to write and as the lock's owner id.
    n: u64,
    slot: plait_base::Slot,
    ino: Ino,
    /// The node's session (`life`) in which the client took the lock or opened the file.
    life: u32,
    asked: Asked,
    /// The content that the client writes, with its hash.
    content: (Digest, Bytes),
    /// Size of the file after this client appended its number.
    pub counted: Option<u64>,
    /// True if the lock may still be held.
    pub locked: bool,
    /// The name that an uploaded file gets.
    target: Bytes,
    /// The uploaded file, once it may have its name, and true if that is confirmed.
    pub named: Option<(Ino, bool)>,
}

/// The request that was sent last.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Asked {
    Lock,
    Length,
    Count,
    Closing,
    Unlock,
    Create,
    Open,
    Life,
    Write,
    Punch,
    Rename,
    OldName,
    Remove,
    Read,
    LifeAfter,
    Unnamed,
    OpenUnnamed,
    SecondHalfEarly,
    FirstHalf,
    SecondHalf,
    Name,
    /// The file is open, and the client will look at it this many more times.
    Follow(u8),
    /// Opens a file that only other nodes have shown. A kernel would look it up first, so this node may lack it.
    OpenUnseen,
    Close,
}

pub fn lock(owner: u64, slot: plait_base::Slot) -> Lock {
    Lock { slot, life: 0, owner, pid: 1, flock: false, exclusive: true, from: 0, to: u64::MAX }
}

fn change(change: Change) -> Request {
    Request::Files(Ask::Change { change, life: None, by_kernel: false })
}

impl Scene {
    fn new(n: u64, slot: plait_base::Slot, ino: Ino, content: (Digest, Bytes), asked: Asked) -> Scene {
        let target = Bytes::new();
        Scene { n, slot, ino, life: 0, asked, content, counted: None, locked: false, target, named: None }
    }

    /// Locks a file, finds its end, and writes a number there. Without the lock, two clients could write at the
    /// same offset.
    pub fn count(n: u64, slot: plait_base::Slot, ino: Ino, content: (Digest, Bytes)) -> (Scene, Request) {
        let mut scene = Scene::new(n, slot, ino, content, Asked::Lock);
        scene.locked = true;
        (scene, Request::Files(Ask::Lock { ino, lock: lock(n, slot), ticket: None }))
    }

    /// Writes a private file, renames and removes it, and reads it while it is still open. The content consists
    /// of two numbers.
    pub fn removed(n: u64, slot: plait_base::Slot, content: (Digest, Bytes)) -> (Scene, Request) {
        let scene = Scene::new(n, slot, Ino::ROOT, content, Asked::Create);
        let (kind, mode, umask, uid, gid, device, target) = (Kind::File, 0o600, 0, 0, 0, 0, Bytes::new());
        let create = Change::Create {
            parent: VAR,
            name: scene.name("old"),
            kind,
            mode,
            umask,
            uid,
            gid,
            device,
            target,
        };
        (scene, change(create))
    }

    /// Writes a file without a name, and then lets it replace `target`. The content is one half of the file. The
    /// second half is first sent too early.
    pub fn upload(
        n: u64,
        slot: plait_base::Slot,
        target: Bytes,
        content: (Digest, Bytes),
    ) -> (Scene, Request) {
        let scene = Scene { target, ..Scene::new(n, slot, Ino::ROOT, content, Asked::Unnamed) };
        (scene, change(Change::CreateUnnamed { parent: VAR, mode: 0o600, umask: 0, uid: 0, gid: 0 }))
    }

    /// Keeps a file open for a while, as `tail -f` does.
    pub fn follow(n: u64, slot: plait_base::Slot, ino: Ino, is_seen: bool) -> (Scene, Request) {
        let asked = if is_seen { Asked::Follow(3) } else { Asked::OpenUnseen };
        (Scene::new(n, slot, ino, Default::default(), asked), Request::Files(Ask::Open { ino }))
    }

    fn second_half(&self) -> Request {
        let ((name, bytes), at) = (self.content.clone(), UPLOAD_BYTES / 2);
        let (ino, keep_mode, life) = (self.ino, false, None);
        Request::Files(Ask::WriteAfter { ino, size_min: at, at, name, bytes, keep_mode, life })
    }

    fn name(&self, what: &str) -> Bytes {
        format!("{what}-{}", self.n).into()
    }

    fn write(&self, at: u64, life: Option<u32>) -> Request {
        let (name, bytes) = self.content.clone();
        Request::Files(Ask::Write { ino: self.ino, at: Some(at), name, bytes, keep_mode: false, life })
    }

    /// Takes the answer to the last request. Returns the next request, `None` if the client is done, or `Err` if
    /// the answer is wrong.
    pub fn next(&mut self, answer: &Result<Answer, Errno>) -> Result<Option<Request>, String> {
        let ino = self.ino;
        let life = Ask::Ask(Query::Life { slot: self.slot });
        let (asked, request) = match (self.asked, answer) {
            // Another client holds the lock, or this node's session (`life`) has ended, which releases the lock.
            (Asked::Lock, Err(Errno::Again | Errno::Io)) | (Asked::Count, Err(Errno::Io)) => {
                self.locked = false;
                return Ok(None);
            }
            (Asked::Lock, Ok(Answer::Life(life))) => {
                self.life = *life;
                (Asked::Length, Request::Files(Ask::Ask(Query::Attr { ino })))
            }
            (Asked::Length, Ok(Answer::Attr(attr))) => (Asked::Count, self.write(attr.size, Some(self.life))),
            // The lock ends with its descriptor. Requests of others wait for that.
            (Asked::Count, Ok(Answer::Offset(end))) if self.n.is_multiple_of(2) => {
                self.counted = Some(*end);
                (Asked::Closing, change(Change::Hint(op::Hint::Closing(ino))))
            }
            (Asked::Closing, Ok(Answer::Done)) => {
                (Asked::Unlock, Request::Files(Ask::Unlock { ino, lock: lock(self.n, self.slot) }))
            }
            (Asked::Count, Ok(Answer::Offset(end))) => {
                self.counted = Some(*end);
                (Asked::Unlock, Request::Files(Ask::Unlock { ino, lock: lock(self.n, self.slot) }))
            }
            (Asked::Unlock, Ok(Answer::Done)) => {
                self.locked = false;
                return Ok(None);
            }

            (Asked::Create, Ok(Answer::Attr(attr))) => {
                self.ino = attr.ino;
                (Asked::Open, Request::Files(Ask::Open { ino: attr.ino }))
            }
            (Asked::Open, Ok(_)) => (Asked::Life, Request::Files(life)),
            (Asked::Life, Ok(Answer::Life(life))) => {
                self.life = *life;
                (Asked::Write, self.write(0, None))
            }
            (Asked::Write, Ok(Answer::Offset(_))) => {
                let how = op::Allocate::Hole;
                (Asked::Punch, change(Change::Allocate { ino, at: 0, bytes: BYTES, how }))
            }
            (Asked::Punch, Ok(_)) => {
                let (from, to) = ((VAR, self.name("old")), (VAR, self.name("new")));
                (Asked::Rename, change(Change::Rename { from, to, how: op::Rename::NoReplace }))
            }
            (Asked::Rename, Ok(_)) => {
                let name = self.name("old");
                (Asked::OldName, Request::Files(Ask::Ask(Query::Lookup { parent: VAR, name })))
            }
            (Asked::OldName, Err(Errno::NotFound)) => {
                (Asked::Remove, change(Change::Unlink { parent: VAR, name: self.name("new") }))
            }
            (Asked::Remove, Ok(_)) => {
                (Asked::Read, Request::Files(Ask::Ask(Query::Parts { ino, at: 0, bytes: u64::MAX })))
            }
            (Asked::Read, Ok(Answer::Parts(size, parts))) if self.is_content(*size, parts) => {
                (Asked::Close, Request::Files(Ask::Close { ino }))
            }
            // The file may be gone only if the session (`life`) that opened it has ended.
            (Asked::Read, Err(Errno::NotFound)) => (Asked::LifeAfter, Request::Files(life)),
            (Asked::LifeAfter, Ok(Answer::Life(life))) if *life != self.life || *life == 0 => {
                (Asked::Close, Request::Files(Ask::Close { ino }))
            }
            (Asked::LifeAfter, Ok(_)) => return Err("a removed file is gone while it is open".to_owned()),

            (Asked::OpenUnseen, Ok(_)) => (Asked::Follow(2), Request::Files(Ask::Ask(Query::Attr { ino }))),
            (Asked::OpenUnseen, Err(Errno::NotFound)) => return Ok(None),
            (Asked::Follow(0), Ok(_)) => (Asked::Close, Request::Files(Ask::Close { ino })),
            (Asked::Follow(left), Ok(_)) => {
                (Asked::Follow(left - 1), Request::Files(Ask::Ask(Query::Attr { ino })))
            }
            // A file without a name is freed if it is not opened within a second.
            (Asked::Close, Ok(_)) | (Asked::OpenUnnamed, Err(Errno::NotFound)) => return Ok(None),
            // The leader has ended the silent node's session (`life`) first, so no node could keep the file.
            (Asked::Unnamed, Err(Errno::Io)) => return Ok(None),
            (asked, answer) => {
                self.next_of_upload(answer).ok_or_else(|| format!("{asked:?} was answered {answer:?}"))?
            }
        };
        self.asked = asked;
        Ok(Some(request))
    }

    /// The next request of an upload; `None` if the answer is wrong.
    fn next_of_upload(&mut self, answer: &Result<Answer, Errno>) -> Option<(Asked, Request)> {
        let ino = self.ino;
        Some(match (self.asked, answer) {
            (Asked::Unnamed, Ok(Answer::Attr(attr))) => {
                self.ino = attr.ino;
                (Asked::OpenUnnamed, Request::Files(Ask::Open { ino: attr.ino }))
            }
            (Asked::OpenUnnamed, Ok(_)) => (Asked::SecondHalfEarly, self.second_half()),
            (Asked::SecondHalfEarly, Err(Errno::Again)) => (Asked::FirstHalf, self.write(0, None)),
            (Asked::FirstHalf, Ok(Answer::Offset(_))) => (Asked::SecondHalf, self.second_half()),
            (Asked::SecondHalf, Ok(Answer::Offset(UPLOAD_BYTES))) => {
                self.named = Some((ino, false));
                let name = self.target.clone();
                (Asked::Name, change(Change::Name { ino, parent: VAR, name, replace: true }))
            }
            (Asked::Name, Ok(Answer::Attr(attr))) if attr.links == 1 => {
                self.named = Some((ino, true));
                (Asked::Close, Request::Files(Ask::Close { ino }))
            }
            // The node's session (`life`) has ended, and its file without a name has gone with it.
            (
                Asked::SecondHalfEarly | Asked::FirstHalf | Asked::SecondHalf | Asked::Name,
                Err(Errno::NotFound),
            ) => {
                self.named = None;
                (Asked::Close, Request::Files(Ask::Close { ino }))
            }
            _ => return None,
        })
    }

    /// True if the file has the expected content: a hole where the first number was, and then the second number.
    fn is_content(&self, size: u64, parts: &[Part]) -> bool {
        match parts {
            [hole, rest] => {
                let same =
                    rest.from.is_some_and(|(chunk, at)| (chunk.name, at) == (self.content.0, BYTES as u32));
                size == 2 * BYTES && hole.from.is_none() && same
            }
            _ => false,
        }
    }
}
