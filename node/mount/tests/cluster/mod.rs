//! A fake cluster without replication: nodes in one process share one tree. Each node has its own session
//! (`life`), open files and waiting lock requests.

use plait_base::room::{Place, Replicated};
use plait_base::{BootEpoch, Bytes, Digest, Index, Mono, ProposalId, Room, Seqno, Slot, Term, contents};
use plait_files::op::{Change, Data, Op};
use plait_files::{Answer, Chunk, Errno, Ino, Lock, Part, Query, Request, Terms, Time, Tree};
use plait_mount::{Backend, Then};
use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, Mutex};
use std::time::{SystemTime, UNIX_EPOCH};

/// Units of work per step. A real node checks its clock between such steps.
const BUDGET: u32 = 1000;

/// A request that waits for a lock held by another owner.
struct Waiting {
    ino: Ino,
    lock: Lock,
    ticket: u64,
    then: Then<Answer>,
}

#[derive(Default)]
struct Shared {
    tree: Tree,
    seqno: u64,
    contents: HashMap<Digest, Bytes>,
    lives: [Option<u32>; 3],
    open: [BTreeMap<Ino, u32>; 3],
    waiting: Vec<Waiting>,
    /// Number of log entries that a node would have written.
    entries: u64,
}

/// One of the three nodes.
#[derive(Clone)]
pub struct Node {
    shared: Arc<Mutex<Shared>>,
    slot: Slot,
}

/// The nodes of a new cluster.
pub fn cluster() -> [Node; 3] {
    let shared = Arc::new(Mutex::new(Shared::default()));
    Slot::ALL.map(|slot| Node { shared: shared.clone(), slot })
}

#[allow(dead_code, reason = "the example does not use them")]
impl Node {
    /// Number of changes that all nodes have made.
    pub fn entries(&self) -> u64 {
        self.shared.lock().unwrap().entries
    }

    /// Number of waiting lock requests, across all nodes.
    pub fn waiting_locks(&self) -> usize {
        self.shared.lock().unwrap().waiting.len()
    }

    /// Number of files that processes of this node have open.
    pub fn open_files(&self) -> usize {
        self.shared.lock().unwrap().open[self.slot.at()].len()
    }
}

impl Shared {
    fn apply(&mut self, change: Change, life: Option<(Slot, u32)>) -> Result<Answer, Errno> {
        self.apply_on(Terms::default(), change, life)
    }

    fn apply_on(&mut self, terms: Terms, change: Change, life: Option<(Slot, u32)>) -> Result<Answer, Errno> {
        self.seqno += 1;
        self.entries += 1;
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
        let op = Op { time: Time(now.as_nanos() as i64), life, change }.encode_with(Some(terms));
        let place = Place { index: Index(self.seqno), term: Term(1), seqno: Seqno(self.seqno) };
        let id =
            ProposalId { slot: Slot::ALL[0], epoch: BootEpoch(1), room: Room::Files, counter: self.seqno };
        let answer = std::iter::repeat_with(|| self.tree.apply(place, id, &op, &mut BUDGET.clone()));
        let answer = answer.flatten().next().unwrap();
        self.tree.publish();
        answer
    }

    /// The node's session (`life`), which begins with its first lock or open file.
    fn life(&mut self, slot: Slot) -> u32 {
        if let Some(life) = self.lives[slot.at()] {
            return life;
        }
        let Ok(Answer::Life(life)) = self.apply(Change::Begin { slot }, None) else {
            panic!("no life began")
        };
        *self.lives[slot.at()].insert(life)
    }

    /// Does the work that real nodes do after applying operations. Returns the requests that can now be answered.
    fn tend(&mut self) -> Vec<(Then<Answer>, Result<Answer, Errno>)> {
        let mut answered = Vec::new();
        loop {
            let news = self.tree.take_news();
            self.contents.extend(news.contents.into_iter().map(|(_, name, bytes)| (name, bytes)));
            news.dropped.iter().for_each(|name| drop(self.contents.remove(name)));
            for waiting in self
                .waiting
                .extract_if(.., |waiting| news.unlocked.contains(&waiting.ino))
                .collect::<Vec<_>>()
            {
                let Waiting { ino, lock, .. } = waiting;
                match self.apply(Change::Lock { ino, lock }, None) {
                    Err(Errno::Again) => self.waiting.push(waiting),
                    answer => answered.push((waiting.then, answer.map(|_| Answer::Life(lock.life)))),
                }
            }
            let mut closed = false;
            for slot in Slot::ALL {
                let open = &self.open[slot.at()];
                let files: Vec<Ino> = self.tree.removed(slot).filter(|ino| !open.contains_key(ino)).collect();
                if let (false, Some(life)) = (files.is_empty(), self.lives[slot.at()]) {
                    closed = true;
                    self.apply(Change::Closed { slot, life, files }, None).unwrap();
                }
            }
            if !closed && news.unlocked.is_empty() {
                return answered;
            }
        }
    }

    /// Answers a request. Returns `None` if the request must wait.
    fn answer(
        &mut self,
        slot: Slot,
        request: Request,
        then: &mut Option<Then<Answer>>,
    ) -> Option<Result<Answer, Errno>> {
        Some(match request {
            Request::Ask(query) | Request::AskToCache(query) => self.tree.ask(&query).0,
            Request::Change { change, life, .. } => {
                if let Change::CreateUnnamed { .. } = change {
                    self.life(slot);
                    // A real node keeps a removed file for a second. These nodes keep it until it has been opened.
                    let created = self.apply(change, None);
                    if let Ok(Answer::Attr(attr)) = created {
                        self.open[slot.at()].insert(attr.ino, 0);
                    }
                    return Some(created);
                }
                self.apply(change, life.map(|life| (slot, life)))
            }
            Request::WriteAfter { ino, size_min, at, name, bytes, keep_mode, life } => {
                let data = Data { chunk: Chunk { name, bytes: bytes.len() as u32 }, bytes: Some(bytes) };
                let change = Change::Write { ino, at: Some(at), data, keep_mode };
                self.apply_on(Terms { size_min }, change, life.map(|life| (slot, life)))
            }
            Request::Refreshed { .. } => Ok(Answer::Done),
            Request::Write { ino, at, name, bytes, keep_mode, life } => {
                assert_eq!(name, contents::name_of(&bytes));
                let data = Data { chunk: Chunk { name, bytes: bytes.len() as u32 }, bytes: Some(bytes) };
                self.apply(Change::Write { ino, at, data, keep_mode }, life.map(|life| (slot, life)))
            }
            Request::Open { ino } => {
                self.life(slot);
                let answer = self.tree.ask(&Query::Attr { ino }).0;
                if answer.is_ok() {
                    *self.open[slot.at()].entry(ino).or_default() += 1;
                }
                answer
            }
            Request::Close { ino } => {
                let count = self.open[slot.at()].get_mut(&ino).expect("only open files are closed");
                *count -= 1;
                if *count == 0 {
                    self.open[slot.at()].remove(&ino);
                }
                Ok(Answer::Done)
            }
            Request::Lock { ino, lock, ticket } => {
                let lock = Lock { slot, life: self.life(slot), ..lock };
                match (self.apply(Change::Lock { ino, lock }, None), ticket) {
                    (Err(Errno::Again), Some(ticket)) => {
                        self.waiting.push(Waiting { ino, lock, ticket, then: then.take()? });
                        return None;
                    }
                    (answer, _) => answer.map(|_| Answer::Life(lock.life)),
                }
            }
            Request::Interrupt { .. } | Request::Invalidated { .. } => Ok(Answer::Done),
            Request::Unlock { ino, lock } => {
                let lock = Lock { slot, life: self.life(slot), ..lock };
                self.apply(Change::Unlock { ino, lock }, None)
            }
            Request::Fetch { .. } => Err(Errno::Io),
        })
    }
}

impl Backend for Node {
    fn now(&self) -> Mono {
        unreachable!("these nodes let the kernel cache nothing")
    }

    fn ask(&self, request: Request, then: Then<Answer>) {
        let mut shared = self.shared.lock().unwrap();
        let mut answered = Vec::new();
        if let Request::Interrupt { ticket } = request {
            let named = shared.waiting.extract_if(.., |waiting| waiting.ticket == ticket);
            answered.extend(named.map(|waiting| (waiting.then, Err(Errno::Interrupted))));
        }
        let mut then = Some(then);
        let answer = shared.answer(self.slot, request, &mut then);
        answered.extend(then.zip(answer));
        answered.extend(shared.tend());
        drop(shared);
        answered.into_iter().for_each(|(then, answer)| then(answer));
    }

    fn read(&self, parts: Vec<Part>, then: Then<Bytes>) {
        let shared = self.shared.lock().unwrap();
        let mut bytes = Vec::new();
        let read = parts.iter().try_for_each(|part| {
            let part_bytes = part.bytes as usize;
            match part.from {
                None => bytes.resize(bytes.len() + part_bytes, 0),
                Some((chunk, from)) => {
                    let content = shared.contents.get(&chunk.name).ok_or(Errno::Io)?;
                    bytes.extend_from_slice(&content[from as usize..from as usize + part_bytes]);
                }
            }
            Ok(())
        });
        drop(shared);
        then(read.map(|()| bytes.into()));
    }
}
