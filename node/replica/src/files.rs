//! Serves clients of the files: reads under this node's lease, changes through the log, and blocking locks.
//!
//! As in the other rooms, an answer is sent only when all data in it is stable. File contents are not read
//! here: the answer lists their chunks, and the caller reads the chunks (`contents`).
//! Invariant: a removed file keeps its content while a process on any node has it open. Each node reports
//! when it no longer has the file open.

mod at_once;
pub(crate) mod contents;
mod locks;
mod missing;

use crate::api::{Output, Refusal, Reply, Ticket};
use crate::apply_queue::{Outcome, Queue};
use crate::event::Event;
use crate::node::Replica;
use crate::reference::Observation;
use crate::replies::Held;
use contents::Contents;
use locks::{LockWaits, Locking};
use plait_base::rare::{self, Site};
use plait_base::{BootEpoch, Bytes, Digest, Index, Mono, Now, ProposalId, Room, Seqno, Slot};
use plait_consensus::Reads;
use plait_files::{
    Answer, Change, Data, Errno, Ino, KernelCache, LastByte, Lock, News, Op, Query, Request, Stale, Terms,
    Time, Tree,
};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

/// Maximum number of removed files that are reported as closed together.
const CLOSED_MAX: usize = 1024;
/// The first rules under which all nodes know `Change::ClosedAsOf`.
const CLOSED_AS_OF_RULES: u16 = 5;
/// How long a removed file can still be opened. Linux first looks up a name and then opens the file it found.
/// Another file may replace that file between the two steps.
const REMOVED_KEPT: Duration = Duration::from_secs(1);

/// This node's file system clients and their pending requests.
pub(crate) struct FilesClients {
    /// Requests whose change is not applied yet.
    changing: BTreeMap<ProposalId, Changing>,
    /// Queries that wait for a lease or a read index.
    asking: Vec<Asking>,
    /// Changes that wait while a checkpoint lags, in their order.
    held: VecDeque<(Ticket, Request)>,
    /// Requests that wait for a lock held by another owner.
    locks: LockWaits,
    /// Number of open descriptors for each file, over all processes on this node.
    open: BTreeMap<Ino, u32>,
    /// Removed files that can still be opened, each with the time of its removal.
    removed: BTreeMap<Ino, Mono>,
    /// This node's session (`life`), which owns the node's locks and open files. The session begins with the
    /// first request to lock or open a file.
    life: Option<u32>,
    /// The newest session of each node whose beginning this process has applied, and the process that began it.
    begun: [Option<(u32, BootEpoch)>; 3],
    /// Requests that wait for this node's session (`life`) to begin.
    starting: Vec<(Ticket, Request)>,
    /// True while a proposal from `tidy_files` is under way.
    tidying: bool,
    /// True while the proposal that begins a session is under way. It waits for no other, because until then a removed
    /// file is not kept for this node.
    beginning: bool,
    pub contents: Contents,
    pub kernel: KernelCache,
}

enum Changing {
    Client(Ticket),
    /// A process requested the change through the mount.
    Kernel(Ticket),
    Lock(Locking),
    /// The change is a probe for deadlocks.
    Probe,
    /// The node itself requested the change, not a client.
    Own,
    /// The node begins its session.
    Begin,
    /// The change marks the beginning of the backup with this ticket.
    Backup(Ticket),
}

struct Asking {
    ticket: Ticket,
    query: Query,
    round: Option<u64>,
    index: Option<Index>,
    deadline: Mono,
}

impl FilesClients {
    pub fn new(contents: Contents, lease: Duration) -> FilesClients {
        FilesClients {
            changing: BTreeMap::new(),
            asking: Vec::new(),
            held: VecDeque::new(),
            locks: LockWaits::default(),
            open: BTreeMap::new(),
            removed: BTreeMap::new(),
            life: None,
            begun: [None; 3],
            starting: Vec::new(),
            tidying: false,
            beginning: false,
            contents,
            kernel: KernelCache::new(lease),
        }
    }
}

impl Replica {
    fn tree(&self) -> &Tree {
        &self.rooms.files.state
    }

    /// Number of a node's current session (`life`); 0 if the node has none.
    fn life_of(&self, slot: Slot) -> u32 {
        match self.tree().ask(&Query::Life { slot }).0 {
            Ok(Answer::Life(life)) => life,
            other => unreachable!("a question for a life is answered with {other:?}"),
        }
    }

    pub(crate) fn start_files(&mut self, now: Now, ticket: Ticket, request: Request) {
        let may_grow = match &request {
            Request::Change { change, .. } => change.may_grow(),
            Request::Write { .. } | Request::WriteAfter { .. } => true,
            _ => return self.serve_files(now, ticket, request),
        };
        let is_exhausted =
            || self.config.limits.budget.is_exhausted() && !self.holds_writers(now, Room::Files);
        // Readers take locks too, so a full share does not refuse them.
        let locks = matches!(request, Request::Change { change: Change::Lock { .. }, .. });
        let is_full = || self.tree().is_memory_full() || self.disk.headroom.is_full();
        if may_grow && is_full() || (may_grow || locks) && is_exhausted() {
            rare::mark(Site::FileChangeRefused);
            self.tell(ticket, Reply::Files(Err(Errno::NoSpace)));
        } else if self.holds_writers(now, Room::Files)
            || !self.files.held.is_empty()
            || rare::forced(Site::FileChangeHeld)
        {
            self.files.held.push_back((ticket, request));
        } else {
            self.serve_files(now, ticket, request);
            // The next write is admitted with this one counted.
            self.tend_space(now);
        }
    }

    /// Starts the changes that have waited for a checkpoint, once they may. They are admitted again.
    pub(crate) fn start_held_changes(&mut self, now: Now) {
        if !self.files.held.is_empty() && !self.holds_writers(now, Room::Files) {
            for (ticket, request) in std::mem::take(&mut self.files.held) {
                self.start_files(now, ticket, request);
            }
        }
    }

    fn serve_files(&mut self, now: Now, ticket: Ticket, request: Request) {
        if let Some(answer) = self.answer_at_once(now, &request) {
            return self.tell(ticket, Reply::Files(answer));
        }
        let needs_life = matches!(
            request,
            Request::Open { .. }
                | Request::Lock { .. }
                | Request::Change { change: Change::CreateUnnamed { .. }, .. }
        );
        // The leader may have ended this node's session (`life`) after a long silence.
        if needs_life && !self.has_life() {
            self.files.starting.push((ticket, request));
            return self.tidy_files(now);
        }
        match request {
            Request::Ask(query) | Request::AskToCache(query) => self.ask_files(now, ticket, query),
            Request::Invalidated { ino } => {
                self.files.kernel.invalidated(ino);
                self.tell(ticket, Reply::Files(Ok(Answer::Done)));
            }
            Request::Change { change, life, by_kernel } => {
                let whose = if by_kernel { Changing::Kernel(ticket) } else { Changing::Client(ticket) };
                self.change_files(now, whose, change, life);
            }
            Request::Write { ino, at, name, bytes, keep_mode, life } => {
                self.write_file(
                    now,
                    contents::Write { ticket, ino, at, keep_mode, life, size_min: 0 },
                    name,
                    bytes,
                );
            }
            Request::WriteAfter { ino, size_min, at, name, bytes, keep_mode, life } => {
                let write = contents::Write { ticket, ino, at: Some(at), keep_mode, life, size_min };
                self.write_file(now, write, name, bytes);
            }
            Request::Refreshed { ino } => {
                self.files.kernel.refreshed(ino);
                self.tell(ticket, Reply::Files(Ok(Answer::Done)));
            }
            Request::Open { .. } | Request::Close { .. } => unreachable!("with a life, these never wait"),
            Request::Lock { ino, lock, ticket: waits } => {
                self.lock(now, Locking::new(ticket, ino, lock, waits));
            }
            Request::Interrupt { ticket: waits } => {
                self.interrupt_lock(waits);
                self.tell(ticket, Reply::Files(Ok(Answer::Done)));
            }
            Request::Unlock { ino, lock } => match self.files.life {
                Some(life) => {
                    let lock = Lock { slot: self.config.slot, life, ..lock };
                    self.change_files(now, Changing::Client(ticket), Change::Unlock { ino, lock }, None);
                }
                // Without a session (`life`), no process on this node holds a lock, so there is nothing to unlock.
                None => self.tell(ticket, Reply::Files(Ok(Answer::Done))),
            },
            Request::Fetch { chunks } => self.fetch_for(now, ticket, chunks),
        }
    }

    /// Tells the kernel what the applied operations have made stale. `own` has this node's operations, each with
    /// true if the kernel requested it and still waits for the answer.
    fn invalidate(&mut self, now: Mono, news: &News, own: &BTreeMap<Seqno, bool>) {
        let cached = news.changed.iter().filter(|ino| self.files.kernel.take_attributes(**ino));
        self.out.extend(cached.map(|ino| Output::Invalidate(Stale::Attributes(*ino))));
        for (seqno, ino, parent, name) in news.moved.iter().cloned() {
            if own.get(&seqno) != Some(&true) && self.files.kernel.take_name(now, ino) {
                self.out.push(Output::Invalidate(Stale::Name { parent, name, ino }));
            }
        }
        let foreign = news.written.iter().filter(|(seqno, _)| !own.contains_key(seqno));
        let open: BTreeSet<Ino> =
            foreign.map(|(_, ino)| *ino).filter(|ino| self.files.open.contains_key(ino)).collect();
        self.invalidate_contents(now, open, &news.contents);
    }

    /// Tells the kernel that another node has written these open files. `logged` are the chunks that have just come
    /// through the log.
    fn invalidate_contents(&mut self, now: Mono, files: BTreeSet<Ino>, logged: &[(Index, Digest, Bytes)]) {
        for ino in files {
            let Ok(Answer::Attr(attr)) = self.tree().ask(&Query::Attr { ino }).0 else { continue };
            let end = Query::Parts { ino, at: attr.size.saturating_sub(1), bytes: 1 };
            let Ok(Answer::Parts(size, parts)) = self.tree().ask(&end).0 else { continue };
            let last = parts.first().map_or(LastByte::None, |part| {
                let known = part.from.and_then(|(chunk, at)| {
                    logged.iter().rev().find(|(_, name, _)| *name == chunk.name)?.2.get(at as usize).copied()
                });
                known.map_or(LastByte::Stored(*part), LastByte::Known)
            });
            self.files.kernel.refresh(now, ino);
            self.out.push(Output::Invalidate(Stale::Content { ino, size, last }));
        }
    }

    fn ask_files(&mut self, now: Now, ticket: Ticket, query: Query) {
        let by_index = self.config.reads() == Reads::Index;
        let round = by_index.then(|| self.consensus.ask_read_index(Room::Files)).flatten();
        if round.is_none() && self.consensus.may_read(now, Room::Files).is_ok() {
            return self.answer_query(now, ticket, &query);
        }
        let deadline = now.mono + self.config.limits.lease_timeout;
        self.files.asking.push(Asking { ticket, query, round, index: None, deadline });
    }

    fn answer_query(&mut self, now: Now, ticket: Ticket, query: &Query) {
        let (answer, depends_on) = self.tree().ask(query);
        self.hold_files(now, ticket, None, answer, depends_on);
    }

    fn hold_files(
        &mut self,
        now: Now,
        ticket: Ticket,
        commit: Option<ProposalId>,
        answer: Result<Answer, Errno>,
        depends_on: Seqno,
    ) {
        let held = Held { ticket, session: None, commit, reply: Reply::Files(answer), hangup: false };
        self.hold(now, Room::Files, depends_on, held);
    }

    pub(crate) fn files_index_known(&mut self, round: u64, index: Index) {
        for asking in self.files.asking.iter_mut().filter(|asking| asking.round.is_some_and(|r| r <= round)) {
            asking.index.get_or_insert(index);
        }
    }

    /// Answers the waiting queries that can be served now, and refuses those that have timed out.
    fn ask_again(&mut self, now: Now) {
        if self.files.asking.is_empty() {
            return;
        }
        let may_read = self.consensus.may_read(now, Room::Files);
        let applied = self.consensus.applied_in(Room::Files);
        let cut_off = self.is_cut_off(now);
        for asking in std::mem::take(&mut self.files.asking) {
            let fresh = asking.round.is_none() || asking.index.is_some_and(|index| index <= applied);
            if may_read.is_ok() && fresh {
                self.answer_query(now, asking.ticket, &asking.query);
            } else if cut_off || asking.deadline <= now.mono {
                let why = may_read.err().unwrap_or("no leader has said in time how far the log is applied");
                self.tell(asking.ticket, Reply::Refused(Refusal::NotPrimary { why: why.to_owned() }));
            } else {
                self.files.asking.push(asking);
            }
        }
    }

    /// Proposes a change. If the change is made under a lock, `life` is the node's session that owns the lock.
    fn change_files(&mut self, now: Now, whose: Changing, change: Change, life: Option<u32>) {
        self.change_files_on(Terms::default(), now, whose, change, life);
    }

    /// Proposes a change without any effect. The root directory has no locks.
    pub(crate) fn order_backup(&mut self, now: Now, ticket: Ticket) {
        let nothing = Change::Hint(plait_files::op::Hint::Closing(Ino::ROOT));
        self.change_files(now, Changing::Backup(ticket), nothing, None);
    }

    fn change_files_on(
        &mut self,
        terms: Terms,
        now: Now,
        whose: Changing,
        change: Change,
        life: Option<u32>,
    ) {
        let life = life.map(|life| (self.config.slot, life));
        let op = Op { time: Time(now.wall.0 * 1000), life, change };
        match self.consensus.propose(now, Room::Files, op.encode_with(Some(terms))) {
            Ok(id) => {
                if let Changing::Client(ticket)
                | Changing::Kernel(ticket)
                | Changing::Lock(Locking { ticket, .. }) = whose
                {
                    self.observe(|| Observation::Proposed { id, ticket });
                }
                self.files.changing.insert(id, whose);
            }
            Err(refusal) => self.refuse_change(whose, refusal.into()),
        }
    }

    fn write_file(&mut self, now: Now, write: contents::Write, name: Digest, bytes: Bytes) {
        if bytes.len() > self.config.limits.files_logged_bytes {
            return self.store_write(now, write, name, bytes);
        }
        let chunk = plait_files::Chunk { name, bytes: bytes.len() as u32 };
        self.propose_write(now, write, Data { chunk, bytes: Some(bytes) });
    }

    /// Proposes a write whose content is already on the disks of two nodes.
    fn propose_stored(&mut self, now: Now, write: contents::Write, chunk: plait_files::Chunk) {
        self.propose_write(now, write, Data { chunk, bytes: None });
    }

    fn propose_write(&mut self, now: Now, write: contents::Write, data: Data) {
        let contents::Write { ticket, ino, at, keep_mode, life, size_min } = write;
        let change = Change::Write { ino, at, data, keep_mode };
        self.change_files_on(Terms { size_min }, now, Changing::Client(ticket), change, life);
    }

    fn refuse_change(&mut self, whose: Changing, refusal: Refusal) {
        match whose {
            Changing::Client(ticket) | Changing::Kernel(ticket) | Changing::Lock(Locking { ticket, .. }) => {
                self.tell(ticket, Reply::Refused(refusal));
            }
            Changing::Probe => self.files.locks.missed = true,
            Changing::Own => self.files.tidying = false,
            Changing::Begin => self.files.beginning = false,
            Changing::Backup(ticket) => self.backup_ordered(ticket, Err(refusal)),
        }
    }

    pub(crate) fn files_unresolved(&mut self, id: ProposalId, refusal: Refusal) {
        if let Some(whose) = self.files.changing.remove(&id) {
            self.refuse_change(whose, refusal);
        }
    }

    pub(crate) fn apply_files(&mut self, now: Now) {
        if self.rooms.files.has_work() {
            self.apply_file_entries(now);
        }
        if !self.files.kernel.has_stale_name(now.mono) && !self.files.kernel.has_stale_content(now.mono) {
            self.report(now, Room::Files);
        }
        self.ask_again(now);
    }

    fn apply_file_entries(&mut self, now: Now) {
        let me = self.config.slot;
        let mut budget = self.config.limits.step_work_max;
        let mut own_changes = BTreeMap::new();
        while budget > 0 {
            let (out, changing, begun) = (&mut self.out, &self.files.changing, &mut self.files.begun);
            let mut newest = Seqno::ZERO;
            let each = |_: &Tree, outcome: Outcome<'_, Result<Answer, Errno>>| {
                let Outcome { place, proposal, verdict, duplicate } = outcome;
                newest = place.seqno;
                let (index, id) = (place.index, proposal.id);
                if let (Ok(Answer::Life(life)), false) = (verdict, duplicate) {
                    begun[id.slot.at()] = Some((*life, id.epoch));
                }
                if id.slot == me {
                    own_changes.insert(place.seqno, matches!(changing.get(&id), Some(Changing::Kernel(_))));
                }
                out.push(Output::Event(match duplicate {
                    true => Event::DuplicateAnswered { index, id },
                    false => {
                        let verdict = match verdict {
                            Ok(_) => Cow::Borrowed("done"),
                            Err(errno) => Cow::Owned(errno.to_string()),
                        };
                        Event::Ordered { index, seqno: place.seqno, id, verdict, summary: None }
                    }
                }));
            };
            let Some(own) = self.rooms.files.advance(me, &mut budget, each) else { break };
            for (id, answer) in own {
                if self.consensus.settle(id)
                    && let Some(whose) = self.files.changing.remove(&id)
                {
                    self.changed(now, id, whose, answer, newest);
                }
            }
        }
        let news = self.rooms.files.state.take_news();
        self.invalidate(now.mono, &news, &own_changes);
        self.hear_news(now, news);
        // If the leader has ended this node's session (`life`), its open files need a new one at once.
        if self.files.life.is_some_and(|life| life != self.life_of(me)) {
            self.tidy_files(now);
        }
    }

    /// Called when a change that this node proposed has been applied.
    fn changed(
        &mut self,
        now: Now,
        id: ProposalId,
        whose: Changing,
        answer: Option<Result<Answer, Errno>>,
        seqno: Seqno,
    ) {
        let Some(answer) = answer else { return self.refuse_change(whose, Refusal::Unknown { id }) };
        match whose {
            Changing::Client(ticket) | Changing::Kernel(ticket) => {
                self.hold_files(now, ticket, Some(id), answer, seqno)
            }
            Changing::Lock(locking) => self.locked(now, (id, seqno), locking, answer),
            Changing::Probe => {}
            Changing::Backup(ticket) => self.backup_ordered(ticket, Ok(())),
            Changing::Own => self.files.tidying = false,
            Changing::Begin => {
                self.files.beginning = false;
                if let Ok(Answer::Life(life)) = answer {
                    self.files.life = Some(life);
                    for (ticket, request) in std::mem::take(&mut self.files.starting) {
                        self.serve_files(now, ticket, request);
                    }
                }
            }
        }
    }

    fn hear_news(&mut self, now: Now, news: News) {
        if self.files.life.is_some() {
            self.files.removed.extend(news.removed.into_iter().map(|ino| (ino, now.mono)));
        }
        self.note_written(&news.written);
        self.hear_contents(now, news.contents, &news.referenced, &news.dropped);
        self.hear_locks(now, &news.unlocked, &news.hints);
    }

    /// At a tick, releases resources that are no longer in use:
    /// - locks and open files from before this node's last restart,
    /// - removed files that this node has now closed,
    /// - on the leader: all locks and open files of a node that is proved dead, or has been silent for a long time.
    pub(crate) fn tidy_files(&mut self, now: Now) {
        self.tend_contents(now);
        self.tend_lock_waits(now);
        if self.is_cut_off(now) {
            for (ticket, _) in std::mem::take(&mut self.files.starting) {
                self.tell(
                    ticket,
                    Reply::Refused(Refusal::NotPrimary { why: crate::replies::NO_LEADER.to_owned() }),
                );
            }
        }
        if self.files.beginning || self.refused_entry.is_some() || self.consensus.leader().is_none() {
            return;
        }
        let own_life = self.own_life();
        if let Some(begin @ Change::Begin { .. }) = own_life {
            self.files.beginning = true;
            return self.change_files(now, Changing::Begin, begin, None);
        }
        if self.files.tidying {
            return;
        }
        let change = own_life.or_else(|| self.dead_life()).or_else(|| {
            let ends_all = plait_files::zoo::on(plait_files::zoo::Bug::HeardNodeLosesLocks)
                && self.config.slot.others().any(|slot| self.is_silent(slot, now));
            let gone = |slot: &Slot| (ends_all || self.is_silent(*slot, now)) && self.life_of(*slot) != 0;
            let slot = self.config.slot.others().find(gone)?;
            Some(Change::Ended { slot, life: self.life_of(slot) })
        });
        // This comes last, because it is repeated for as long as another node changes a removed file.
        if let Some(change) = change.or_else(|| self.closed_files(now.mono)) {
            self.files.tidying = true;
            self.change_files(now, Changing::Own, change, None);
        }
    }

    /// Returns a change that ends the session (`life`) of a process that is proved dead.
    fn dead_life(&mut self) -> Option<Change> {
        let (slot, life, epoch) = self.config.slot.others().find_map(|slot| {
            let (life, epoch) = self.files.begun[slot.at()]?;
            (self.is_dead(slot, epoch) && self.life_of(slot) == life).then_some((slot, life, epoch))
        })?;
        self.event(Event::FilesReleased { slot, epoch });
        Some(Change::Ended { slot, life })
    }

    /// Returns a change that begins or ends this node's session (`life`). A session is begun if a request or an
    /// open file needs it, and ended if it is left over from before a restart.
    fn own_life(&mut self) -> Option<Change> {
        let slot = self.config.slot;
        let life = self.life_of(slot);
        // If the two numbers differ, the leader has ended this node's session (`life`) after a long silence.
        self.files.life = self.files.life.filter(|own| *own == life);
        if self.files.life.is_none() {
            self.files.removed.clear();
        }
        match self.files.life {
            None if !self.files.starting.is_empty() || !self.files.open.is_empty() => {
                Some(Change::Begin { slot })
            }
            None if life != 0 => Some(Change::Ended { slot, life }),
            _ => None,
        }
    }

    /// Returns the change that reports removed files as closed. It lists files that this node may have had open,
    /// but no longer has open.
    fn closed_files(&mut self, now: Mono) -> Option<Change> {
        let (slot, life) = (self.config.slot, self.files.life?);
        let FilesClients { open, removed, .. } = &mut self.files;
        removed.retain(|_, since| now.since(*since) < REMOVED_KEPT);
        let closed = |ino: &Ino| !open.contains_key(ino) && !removed.contains_key(ino);
        let tree = &self.rooms.files.state;
        // In the middle of an entry, clients still see a file's name, and can open it.
        let as_seen = |ino| match tree.ask(&Query::Attr { ino }).0 {
            Ok(Answer::Attr(attr)) if attr.links == 0 => Some((ino, attr.changed)),
            _ => None,
        };
        let files: Vec<_> = tree.removed(slot).filter(closed).filter_map(as_seen).take(CLOSED_MAX).collect();

        if files.is_empty() {
            None
        } else if self.agreement.agreed.rules >= CLOSED_AS_OF_RULES {
            Some(Change::ClosedAsOf { slot, life, files })
        } else {
            Some(Change::Closed { slot, life, files: files.into_iter().map(|(ino, _)| ino).collect() })
        }
    }

    /// Called after a snapshot has replaced the file tree. The outcome of pending changes is then unknown.
    pub(crate) fn reset_files(&mut self, now: Mono) {
        for (id, whose) in std::mem::take(&mut self.files.changing) {
            self.refuse_change(whose, Refusal::Unknown { id });
        }
        (self.files.tidying, self.files.beginning) = (false, false);
        // The snapshot does not say which locks were released, or which files were written.
        self.files.locks.missed = true;
        self.invalidate_contents(now, self.files.open.keys().copied().collect(), &[]);
        self.compare_contents(now);
    }
}
