//! Files: clients on every node append to logs, overwrite files, change owners, exchange names and use
//! directories as locks.
//!
//! Every change carries its transaction number, as the written content or as the new owner. So an answer
//! shows which changes it contains. Appended records must have the same order on all nodes. Owners and
//! contents are registers, which must be linearizable. When two names are exchanged, both must exist at all
//! times. Only one client at a time may hold a lock directory. Some tasks take several requests (`scene`):
//! counting under a lock, using a removed file, following a log, and uploading. The name of an upload is a register
//! too, and shows only complete files.

mod scene;

use super::lists::List;
use super::*;
use plait_base::contents::name_of;
use plait_base::{Bytes, Digest};
use plait_check::linear::{self, Done, Kind as Did, Verdict};
use plait_replica::tree::{
    Answer, Change, Chunk, Entry, Errno, Ino, Kind, Part, Query, Request as Files_, op,
};
use plait_replica::{Reply, Request};
use scene::Scene;
use std::collections::{BTreeMap, BTreeSet};

/// The name of a narrow form of this workload, with only those names and attributes that kernels cache. One client on
/// each node changes them, and the others look them up.
pub const ATTRIBUTES: &str = "attributes";

/// `RECORD_BYTES` is the size of one record in a log file. `CONTENT_BYTES` is the size of a file content,
/// chosen to be too large for the Raft log (see `Limits::files_logged_bytes`).
const RECORD_BYTES: usize = 8;
const CONTENT_BYTES: usize = 64;
/// Inodes of the directories `/var` (`VAR`) and `/app/etc` (`ETC`).
const VAR: Ino = Ino(2);
const ETC: Ino = Ino(7);
/// The two file names in `/app/etc` that clients swap.
const PAIR: [&str; 2] = ["one", "other"];
/// Each key has these files in `/var`. Clients append to `log`, overwrite `blob`, extend `count` while holding a lock,
/// and overwrite single records of `cells`, whose extents are merged meanwhile.
const FILES: [&str; 4] = ["log", "blob", "count", "cells"];
const LOG: usize = 0;
const BLOB: usize = 1;
const COUNT: usize = 2;
const CELLS: usize = 3;
/// Number of records in `cells`.
const CELLS_IN_FILE: usize = 6;

pub struct Files {
    plan: LoadPlan,
    keys: Vec<Key>,
    /// The bytes of each written record or file content, by their hash.
    written: BTreeMap<Digest, Bytes>,
    /// Locks that clients could not release: (node, key, owner).
    left: Vec<(Slot, usize, u64)>,
    /// Number of each node's current session (`life`) at the end of the run.
    lives: [u32; 3],
}

/// The clients' knowledge of the objects that belong to one key.
#[derive(Default)]
struct Key {
    /// Inodes of the key's files. Each is `None` until a node has returned it.
    files: [Option<Ino>; FILES.len()],
    /// For each node: true once it has shown that it has the `log` file.
    has_log: [bool; 3],
    log: List,
    count: List,
    /// History of reads and changes of the `log` file's owner. The owner is checked as a linearizable register.
    owners: Vec<Done>,
    /// History of reads and writes of the whole `blob` file. The content is checked as a linearizable register.
    contents: Vec<Done>,
    /// History of reads and writes of each record of `cells`. Each is checked as a linearizable register.
    cells: [Vec<Done>; CELLS_IN_FILE],
    /// History of uploads and lookups of one name. Its inode is checked as a linearizable register.
    uploads: Vec<Done>,
    /// For each name in `PAIR`: true once it is known to exist.
    paired: [bool; 2],
    lock: Lock,
}

/// A directory used as a lock: only one client at a time can create it.
#[derive(Default)]
struct Lock {
    /// Transaction number and time of the last confirmed creation. `None` if the directory may have been removed
    /// since then.
    held: Option<(u64, u64)>,
    /// Removals that may still take effect, because their outcome is unknown.
    removals: BTreeSet<u64>,
    /// Time at which the last removal got a definite answer.
    removed_ns: u64,
}

pub struct Op {
    kind: What,
    key: usize,
    /// Minimum lengths of the files `log` and `count`.
    floors: [usize; 2],
    scene: Option<Scene>,
    /// Error found in an intermediate answer of this transaction.
    wrong: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum What {
    Make(usize),
    Find(usize),
    Append,
    ReadLog,
    SetOwner,
    GetOwner,
    WriteBlob,
    ReadBlob,
    WriteCell(usize),
    ReadCells,
    MakePair(usize),
    Exchange,
    ListPair,
    FindPair,
    Lock,
    Unlock,
    ReadCount,
    /// Locks the `count` file and writes a number at its end.
    Count,
    /// Releases the lock of an earlier transaction that ended without a definite answer.
    Release(u64),
    /// Removes an open file and continues to use it.
    UseRemoved,
    Upload,
    FindUpload,
    /// Keeps the `log` file open for a while.
    Follow,
}

impl What {
    fn writes(self) -> bool {
        use What::*;
        !matches!(
            self,
            Find(_)
                | ReadLog
                | GetOwner
                | ReadBlob
                | ReadCells
                | ListPair
                | FindPair
                | ReadCount
                | FindUpload
                | Follow
        )
    }
}

/// Builds file content by repeating the eight-byte transaction number `n`. Returns the hash and the bytes.
fn content_of(n: u64, bytes: usize) -> (Digest, Bytes) {
    let bytes: Bytes = n.to_le_bytes().repeat(bytes / RECORD_BYTES).into();
    (name_of(&bytes), bytes)
}

impl Files {
    pub fn new(plan: LoadPlan) -> Files {
        let keys = (0..plan.keys.max(1)).map(|_| Key::default()).collect();
        Files { plan, keys, written: BTreeMap::new(), left: Vec::new(), lives: [0; 3] }
    }

    fn ask(query: Query) -> Request {
        Request::Files(Files_::Ask(query))
    }

    fn change(change: Change) -> Request {
        Request::Files(Files_::Change { change, life: None, by_kernel: false })
    }

    fn create(parent: Ino, name: String, kind: Kind, uid: u64) -> Request {
        let (name, uid) = (Bytes::from(name), uid as u32);
        let (mode, umask, gid, device, target) = (0o755, 0, 0, 0, Bytes::new());
        Files::change(Change::Create { parent, name, kind, mode, umask, uid, gid, device, target })
    }

    fn content(&mut self, n: u64, bytes: usize) -> (Digest, Bytes) {
        let content = content_of(n, bytes);
        self.written.insert(content.0, content.1.clone());
        content
    }

    fn write(&mut self, ino: Ino, at: Option<u64>, n: u64, bytes: usize) -> Request {
        let (name, bytes) = self.content(n, bytes);
        Request::Files(Files_::Write { ino, at, name, bytes, keep_mode: false, life: None })
    }

    /// Returns the transaction number in each record of a file, and 0 for a hole. Returns `None` if a part is in a chunk
    /// that neither a client nor a merge has made.
    fn numbers(&self, parts: &[Part], judge: &Judge) -> Option<Vec<u64>> {
        let mut content = Vec::new();
        for part in parts {
            match part.from {
                None => content.resize(content.len() + part.bytes as usize, 0),
                Some((chunk, from)) => {
                    let whole = self.written.get(&chunk.name).or(judge.chunks.get(&chunk.name))?;
                    content.extend_from_slice(whole.get(from as usize..from as usize + part.bytes as usize)?);
                }
            }
        }
        Some(content.as_chunks::<RECORD_BYTES>().0.iter().map(|record| u64::from_le_bytes(*record)).collect())
    }

    /// Chooses the next operation for this key. If a required file is not known yet, the operation creates it or
    /// looks it up instead.
    fn choose(&self, at: At, key: usize, draws: &mut Draws) -> What {
        let Key { files, paired, .. } = &self.keys[key];
        let is_narrow = self.plan.kind == ATTRIBUTES;
        let reads = if is_narrow { at.client >= 3 } else { draws.chance(self.plan.read_per_mille) };
        let makes = draws.chance(500);
        let missing = |file: usize| {
            let first = if makes { What::Make(file) } else { What::Find(file) };
            files[file].is_none().then_some(first)
        };
        let choice = if is_narrow { *draws.pick(&[1, 3]) } else { draws.below(11) };
        let (file, write, read) = match choice {
            0 => (Some(LOG), What::Append, What::ReadLog),
            1 => (Some(LOG), What::SetOwner, What::GetOwner),
            2 => (Some(BLOB), What::WriteBlob, What::ReadBlob),
            3 => match paired.iter().position(|there| !there) {
                Some(i) => (None, What::MakePair(i), What::MakePair(i)),
                None => (None, What::Exchange, if makes { What::ListPair } else { What::FindPair }),
            },
            4 => (None, What::Lock, What::Unlock),
            5 => (Some(COUNT), What::Count, What::ReadCount),
            6 | 7 => {
                (Some(CELLS), What::WriteCell(draws.below(CELLS_IN_FILE as u64) as usize), What::ReadCells)
            }
            8 => (None, What::Upload, What::FindUpload),
            9 => (Some(LOG), What::Append, What::Follow),
            _ => (None, What::UseRemoved, What::UseRemoved),
        };
        file.and_then(missing).unwrap_or(if reads { read } else { write })
    }

    fn broken(&self, key: usize, slot: Slot, why: &str, judge: &mut Judge) {
        judge.broken("files", format!("key {key} on {slot}: {why}"));
    }

    fn judge_answer(&mut self, op: &Op, end: &End, answer: &Answer, judge: &mut Judge) -> Result<(), String> {
        let (begun_ns, n, ended_ns) = (end.begun_ns, end.at.op, judge.now_ns);
        let numbers = match answer {
            Answer::Parts(_, parts) => self.numbers(parts, judge).ok_or("it has a part that nobody wrote")?,
            _ => Vec::new(),
        };
        if matches!(op.kind, What::ReadLog | What::ReadCount) && numbers.contains(&0) {
            return Err("it has a hole".to_owned());
        }
        let key = &mut self.keys[op.key];
        key.has_log[end.at.slot.at()] |= matches!(
            op.kind,
            What::Make(LOG) | What::Find(LOG) | What::Append | What::ReadLog | What::GetOwner
        );

        let done = |kind| Done { op: n, begun_ns, ended_ns, kind };
        match (op.kind, answer) {
            (What::Make(file) | What::Find(file), Answer::Attr(attr)) => key.files[file] = Some(attr.ino),
            (What::Append, Answer::Offset(end)) => {
                let length = *end as usize / RECORD_BYTES;
                if length <= op.floors[0] {
                    return Err(format!("an addition to {} records ended at {end}", op.floors[0]));
                }
                key.log.floor = key.log.floor.max(length);
                key.log.place(length - 1, n)?;
            }
            (What::ReadLog, Answer::Parts(..)) => key.log.read(op.floors[0], &numbers)?,
            (What::ReadCount, Answer::Parts(..)) => key.count.read(op.floors[1], &numbers)?,
            (What::SetOwner, Answer::Attr(_)) => key.owners.push(done(Did::Write(n as i64))),
            (What::FindPair, Answer::Attr(_) | Answer::Cacheable(..)) => {}
            (What::GetOwner, Answer::Attr(attr) | Answer::Cacheable(attr, _)) => {
                key.owners.push(done(Did::Read(attr.uid.into())))
            }
            (What::WriteBlob, Answer::Offset(_)) => {
                key.contents.push(done(Did::Write(n as i64)));
                judge.confirmed.push(content_of(n, CONTENT_BYTES).0);
            }
            (What::ReadBlob, Answer::Parts(..)) => {
                let value = numbers.first().copied().unwrap_or(0) as i64;
                key.contents.push(done(Did::Read(value)));
            }
            (What::WriteCell(cell), Answer::Offset(_)) => key.cells[cell].push(done(Did::Write(n as i64))),
            (What::ReadCells, Answer::Parts(..)) => {
                for (cell, history) in key.cells.iter_mut().enumerate() {
                    history.push(done(Did::Read(numbers.get(cell).copied().unwrap_or(0) as i64)));
                }
            }
            (What::FindUpload, Answer::Attr(attr)) if attr.size == scene::UPLOAD_BYTES => {
                key.uploads.push(done(Did::Read(attr.ino.0 as i64)))
            }
            (What::MakePair(i), Answer::Attr(_)) => key.paired[i] = true,
            (What::Exchange, Answer::Attr(_) | Answer::Done) => {}
            (What::ListPair, Answer::List(entries, _)) => return self.check_pair(op.key, entries),
            (What::Lock, Answer::Attr(_)) => {
                // The directory has existed since its last confirmed creation, and no client has begun to remove it.
                if let Some((other, since)) = key.lock.held.filter(|(_, since)| *since < begun_ns) {
                    return Err(format!(
                        "{n} has created the directory that {other} had created at {since} ns"
                    ));
                }
                let stands = key.lock.removals.is_empty() && key.lock.removed_ns < begun_ns;
                key.lock.held = stands.then_some((n, ended_ns));
            }
            (What::Unlock | What::Release(_) | What::Count | What::UseRemoved, _) => {}
            (kind, answer) => return Err(format!("{kind:?} was answered {answer:?}")),
        }
        Ok(())
    }

    fn scene_ended(&mut self, op: &Op, scene: &Scene, end: &End, judge: &mut Judge) {
        if scene.locked {
            self.left.push((end.at.slot, op.key, end.at.op));
        }
        let Key { count, uploads, .. } = &mut self.keys[op.key];
        if let Some((ino, is_confirmed)) = scene.named {
            let ended_ns = if is_confirmed { judge.now_ns } else { u64::MAX };
            uploads.push(Done {
                op: end.at.op,
                begun_ns: end.begun_ns,
                ended_ns,
                kind: Did::Write(ino.0 as i64),
            });
        }
        let counted = scene.counted.map_or(Ok(()), |end_at| {
            let length = end_at as usize / RECORD_BYTES;
            count.floor = count.floor.max(length);
            count.place(length - 1, end.at.op)
        });
        if let Some(why) = op.wrong.clone().or(counted.err()) {
            self.broken(op.key, end.at.slot, &why, judge);
        }
    }

    fn check_pair(&self, key: usize, entries: &[Entry]) -> Result<(), String> {
        let find = |name: &str| entries.iter().find(|entry| entry.name == format!("{name}-{key}"));
        match PAIR.map(find) {
            [Some(one), Some(other)] if one.attr.ino != other.attr.ino => Ok(()),
            found => Err(format!("of two names that are exchanged, it shows {found:?}")),
        }
    }
}

impl Workload for Files {
    type Op = Op;

    fn tables(&self) -> Vec<TableDef> {
        Vec::new()
    }

    fn rows(&self) -> Vec<Step> {
        Vec::new()
    }

    fn next(&mut self, at: At, _judge: &Judge, draws: &mut Draws) -> Task<Op> {
        let drawn = draws.below(self.keys.len() as u64) as usize;
        let chosen = self.choose(at, drawn, draws);
        let left =
            self.left.iter().position(|(slot, ..)| *slot == at.slot).map(|left| self.left.remove(left));
        let (key, kind) = left.map_or((drawn, chosen), |(_, key, owner)| (key, What::Release(owner)));
        let writes = if kind.writes() { Writes::Alone } else { Writes::Nothing };
        Task { form: Form::Request, writes, op: Op { kind, key, floors: [0; 2], scene: None, wrong: None } }
    }

    fn begun(&mut self, op: &mut Op, _judge: &Judge) {
        let Key { log, count, .. } = &self.keys[op.key];
        op.floors = [log.floor, count.floor];
    }

    fn run(&mut self, op: &mut Op, _stage: u32, _last: &[StepResult], run: &mut Run) -> Next {
        let (n, k) = (run.at.op, op.key);
        if op.kind == What::Unlock {
            self.keys[k].lock.held = None;
            self.keys[k].lock.removals.insert(n);
        }
        let [file, blob, count, cells] = self.keys[k].files.map(|file| file.unwrap_or(Ino::ROOT));
        let parts = |ino| Files::ask(Query::Parts { ino, at: 0, bytes: u64::MAX });
        let find = |name: String| Files::ask(Query::Lookup { parent: VAR, name: name.into() });
        let find_to_cache = |parent, name: &str| {
            Request::Files(Files_::AskToCache(Query::Lookup { parent, name: format!("{name}-{k}").into() }))
        };
        Next::Request(match op.kind {
            What::Make(file) => Files::create(VAR, format!("{}-{k}", FILES[file]), Kind::File, 0),
            What::Find(file) => find(format!("{}-{k}", FILES[file])),
            What::Append => self.write(file, None, n, RECORD_BYTES),
            What::ReadLog => parts(file),
            What::SetOwner => {
                let set = op::SetAttr { uid: Some(n as u32), ..op::SetAttr::default() };
                Files::change(Change::SetAttr { ino: file, set })
            }
            What::GetOwner => find_to_cache(VAR, FILES[LOG]),
            What::FindPair => find_to_cache(ETC, PAIR[0]),
            What::WriteBlob => self.write(blob, Some(0), n, CONTENT_BYTES),
            What::ReadBlob => parts(blob),
            What::WriteCell(cell) => self.write(cells, Some((cell * RECORD_BYTES) as u64), n, RECORD_BYTES),
            What::ReadCells => parts(cells),
            What::MakePair(i) => Files::create(ETC, format!("{}-{k}", PAIR[i]), Kind::Directory, 0),
            What::Exchange => {
                let [from, to] = PAIR.map(|name| (ETC, Bytes::from(format!("{name}-{k}"))));
                Files::change(Change::Rename { from, to, how: op::Rename::Exchange })
            }
            What::ListPair => Files::ask(Query::List { ino: ETC, after: 0, entries_max: 1000 }),
            What::Lock => Files::create(VAR, format!("lock-{k}"), Kind::Directory, n),
            What::Unlock => {
                Files::change(Change::RemoveDirectory { parent: VAR, name: format!("lock-{k}").into() })
            }
            What::ReadCount => parts(count),
            What::Count => {
                let (scene, request) = Scene::count(n, run.at.slot, count, self.content(n, RECORD_BYTES));
                op.scene = Some(scene);
                request
            }
            What::Release(owner) => {
                Request::Files(Files_::Unlock { ino: count, lock: scene::lock(owner, run.at.slot) })
            }
            What::Upload => {
                let half = self.content(n, scene::UPLOAD_BYTES as usize / 2);
                let (scene, request) = Scene::upload(n, run.at.slot, format!("upload-{k}").into(), half);
                op.scene = Some(scene);
                request
            }
            What::FindUpload => find(format!("upload-{k}")),
            What::Follow => {
                let (scene, request) =
                    Scene::follow(n, run.at.slot, file, self.keys[k].has_log[run.at.slot.at()]);
                op.scene = Some(scene);
                request
            }
            What::UseRemoved => {
                let (scene, request) = Scene::removed(n, run.at.slot, self.content(n, 2 * RECORD_BYTES));
                op.scene = Some(scene);
                request
            }
        })
    }

    fn more(&mut self, op: &mut Op, reply: &Reply) -> Option<Request> {
        let (Some(scene), Reply::Files(answer)) = (&mut op.scene, reply) else { return None };
        match scene.next(answer) {
            Ok(request) => request,
            Err(why) => {
                op.wrong = Some(why);
                None
            }
        }
    }

    fn done(&mut self, op: Op, end: &End, judge: &mut Judge) {
        let slot = end.at.slot;
        if let Some(scene) = &op.scene {
            return self.scene_ended(&op, scene, end, judge);
        }
        if let What::Release(owner) = op.kind {
            if !matches!(end.reply, Some(Reply::Files(_))) {
                self.left.push((slot, op.key, owner));
            }
            return;
        }
        let clear = matches!(end.reply, Some(Reply::Files(_))) || end.outcome == Outcome::No;
        let lock = &mut self.keys[op.key].lock;
        if clear && lock.removals.remove(&end.at.op) {
            lock.removed_ns = judge.now_ns;
        }
        let found = match (end.reply, end.outcome) {
            (Some(Reply::Files(Ok(answer))), _) => self.judge_answer(&op, end, answer, judge),
            (Some(Reply::Files(Err(errno))), _) => match (op.kind, errno) {
                (What::Make(_) | What::Lock, Errno::Exists) => Ok(()),
                (What::Find(_) | What::Unlock, Errno::NotFound) => Ok(()),
                (What::FindUpload, Errno::NotFound) => {
                    let (begun_ns, ended_ns) = (end.begun_ns, judge.now_ns);
                    self.keys[op.key].uploads.push(Done {
                        op: end.at.op,
                        begun_ns,
                        ended_ns,
                        kind: Did::Read(0),
                    });
                    Ok(())
                }
                // A disk is full, or its sync has failed.
                (What::WriteBlob, Errno::NoSpace | Errno::Io) => Ok(()),
                (What::MakePair(i), Errno::Exists) => {
                    self.keys[op.key].paired[i] = true;
                    Ok(())
                }
                _ => Err(format!("{:?} fails: {errno}", op.kind)),
            },
            (_, Outcome::No) => {
                if op.kind == What::Append {
                    self.keys[op.key].log.refused.insert(end.at.op);
                }
                Ok(())
            }
            _ => {
                // The operation may take effect at any later time.
                let begun = end.begun_ns != u64::MAX;
                let kind = Did::Write(end.at.op as i64);
                let done = Done { op: end.at.op, begun_ns: end.begun_ns, ended_ns: u64::MAX, kind };
                let key = &mut self.keys[op.key];
                match op.kind {
                    What::SetOwner if begun => key.owners.push(done),
                    What::WriteBlob if begun => key.contents.push(done),
                    What::WriteCell(cell) if begun => key.cells[cell].push(done),
                    _ => {}
                }
                Ok(())
            }
        };
        if let Err(why) = found {
            self.broken(op.key, slot, &why, judge);
        }
    }

    fn last_read(&self) -> Vec<Step> {
        Vec::new()
    }

    fn last_check(&mut self, _slot: Slot, _results: &[StepResult], _judge: &mut Judge) {}

    /// Reads each node's session number (`life`), each `log` and `count` file, and the locks on `count`. Then
    /// fetches all contents.
    fn last_requests(&self) -> Vec<Request> {
        let lives = Slot::ALL.map(|slot| Files::ask(Query::Life { slot }));
        let of_file =
            |query: fn(Ino) -> Query, file: Option<Ino>| Files::ask(file.map_or(Query::Space, query));
        let parts = |ino| Query::Parts { ino, at: 0, bytes: u64::MAX };
        let of_key = |key: &Key| {
            let [log, _, count, _] = key.files;
            [of_file(parts, log), of_file(parts, count), of_file(|ino| Query::Locks { ino }, count)]
        };
        // Request all written chunks. Each chunk that belongs to a file must be available from another node's disk.
        // Chunks that belong to no file are not fetched.
        let bytes = CONTENT_BYTES as u32;
        let chunks = self.written.keys().map(|name| Chunk { name: *name, bytes }).collect();
        let fetch = Request::Files(Files_::Fetch { chunks });
        lives.into_iter().chain(self.keys.iter().flat_map(of_key)).chain([fetch]).collect()
    }

    fn last_reply(&mut self, slot: Slot, n: usize, reply: &Reply, judge: &mut Judge) {
        if let (Some(of), Reply::Files(Ok(Answer::Life(life)))) = (Slot::ALL.get(n), reply) {
            self.lives[of.at()] = *life;
            return;
        }
        let (k, which) = ((n - Slot::ALL.len()) / 3, (n - Slot::ALL.len()) % 3);
        if k == self.keys.len() {
            // The request makes a node fetch its chunks again. A single node has no peer, so it rightly fails.
            if !matches!(reply, Reply::Files(Ok(_))) && !judge.is_single {
                judge.broken("files", format!("{slot} does not get all contents from the others: {reply:?}"));
            }
            return;
        }
        let found = match reply {
            Reply::Files(Ok(Answer::Parts(_, parts))) => match self.numbers(parts, judge) {
                Some(numbers) => {
                    let Key { log, count, .. } = &mut self.keys[k];
                    let list = if which == 0 { log } else { count };
                    list.read(list.floor, &numbers)
                }
                None => Err("at the end, a file has a part that nobody wrote".to_owned()),
            },
            Reply::Files(Ok(Answer::Locks(locks))) => {
                match locks.iter().find(|lock| self.lives[lock.slot.at()] != lock.life) {
                    Some(lock) => Err(format!("{lock:?} is there, and its node's life has ended")),
                    None => Ok(()),
                }
            }
            _ => Ok(()),
        };
        if let Err(why) = found {
            self.broken(k, slot, &why, judge);
        }
    }

    fn judged(&mut self, judge: &mut Judge) {
        for (n, key) in self.keys.iter().enumerate() {
            let cells = key.cells.iter().map(|history| ("record", history));
            for (what, history) in
                [("owner", &key.owners), ("content", &key.contents), ("upload", &key.uploads)]
                    .into_iter()
                    .chain(cells)
            {
                if let Verdict::Not(why) = linear::check(0, history) {
                    judge.broken("files", format!("the {what} of the file {n} is not linearizable: {why}"));
                }
            }
        }
    }
}
