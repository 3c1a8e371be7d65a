//! Executes a node's outputs in order.

use super::hand::Note;
use super::process::brief;
use super::story::Level;
use super::{Happening, MS, World};
use crate::invariant::Look;
use crate::marks::Mark;
use crate::plan::Point;
use plait_base::{Index, Now, Room, Slot, disk, kv};
use plait_consensus::Event as Consensus;
use plait_replica::tree::{self, Answer, Ino, Stale};
use plait_replica::{Event, Input, Output, Reply, Request, SessionId, Ticket};

/// The ticket of the simulated kernel's requests. No client uses it.
const KERNEL: Ticket = Ticket(1);

impl World {
    pub(super) fn output(&mut self, slot: Slot, now: Now, output: Output) {
        if let Some(trace) = &mut self.trace {
            trace.take(self.now_ns, now.mono, slot, &output);
        }
        if self.tells(Level::Events) {
            let what = format!("-> {}", brief(&format!("{output:?}")));
            self.tell(slot.to_string(), what, None);
        }
        let points = self.points_at(slot, &output);
        for point in points.into_iter().flatten().filter(|point| *point == Point::VoteDurable) {
            if self.crash_point(slot, point) {
                return;
            }
        }
        if matches!(output, Output::Reply { .. } | Output::Hangup { .. } | Output::Event(_) | Output::Stop(_))
        {
            self.note(|| Note::Output(slot, Box::new(output.clone())));
        }
        match output {
            Output::Send { to, lane, bytes } => {
                if let Err(why) = self.judge.windows.sent(slot, to, lane, &bytes) {
                    self.judge.broken("window", why);
                }
                self.check_frame(slot, to, &bytes);
                self.send(slot, to, lane, bytes);
            }
            Output::Persist(persist) => {
                if let Some(costs) = &mut self.judge.costs {
                    costs.persisted(slot, &persist);
                }
                if self.host(slot).disk.persist(persist) {
                    self.sync_later(slot);
                }
            }
            Output::Read(read) => self.read_later(slot, &read),
            Output::Checkpoint(op) => self.checkpoint_later(slot, op),
            Output::Contents(op) => self.contents_later(slot, op),
            Output::Invalidate(stale) => self.invalidate(slot, &stale),
            Output::Reply { ticket: KERNEL, .. } => {}
            Output::Reply { ticket, reply } => {
                if let Reply::Files(Ok(answer)) = &reply
                    && self.judge.kernels.is_shown(ticket)
                    && !self.observer.as_ref().is_some_and(|it| it.requests.contains_key(&ticket))
                {
                    self.show_to_kernel(slot, now, answer);
                }
                self.host(slot).ids_untold = None;
                self.replied(slot, ticket, reply);
            }
            Output::Hangup { session } => self.hung_up(slot, session),
            Output::Kill { .. } => unreachable!("only a client of MySQL's protocol has a number for KILL"),
            // A person may ask the cache for messages that answer no request.
            Output::Cache(_) if self.hand.is_some() => {}
            Output::Cache(sent) => {
                unreachable!("all requests of the world have a ticket, and this is {sent:?}")
            }
            Output::CacheLoss(loss) => self.judge.losses.reported(&loss),
            Output::Event(event) => {
                if let Event::Consensus(
                    Consensus::SnapshotInstalled { .. } | Consensus::LeaderChanged { .. },
                ) = event
                {
                    self.compare_soon(slot);
                }
                self.follow_checkpoint(slot, &event);
                self.event(slot, event);
            }
            Output::Stop(stop) => self.stopped(slot, stop),
        }
        for point in points.into_iter().flatten().filter(|point| *point != Point::VoteDurable) {
            self.crash_point(slot, point);
        }
    }

    fn show_to_kernel(&mut self, slot: Slot, now: Now, answer: &Answer) {
        if let Err(why) = self.judge.kernels.shown(self.now_ns, answer) {
            self.judge.broken("kernel", why);
        }
        if let Answer::Cacheable(attr, until) = answer {
            // The kernel starts the time-out almost as late as it may.
            let left = (*until + self.limits.lease / 5).since(now.mono);
            self.judge.kernels.cache(slot, attr, self.now_ns + left.as_nanos() as u64);
            self.observer.iter().for_each(|it| self.judge.kernels.follow(it.reference.tree()));
        }
    }

    fn invalidate(&mut self, slot: Slot, stale: &Stale) {
        if let Stale::Content { ino, .. } = *stale {
            self.loads.iter_mut().filter_map(|load| load.model()).for_each(|it| it.invalidated(slot, ino));
        }
        match *stale {
            Stale::Attributes(ino) => self.judge.kernels.invalidate(slot, ino),
            // In the other cases, a process holds the lock of the parent directory.
            Stale::Name { ino, .. } if self.draws(slot, "kernel").chance(500) => {
                let life = self.hosts[slot.at()].life;
                self.after(50_000, Happening::Invalidated { slot, life, ino });
            }
            // In the other cases, a process holds the lock of one of the file's pages.
            Stale::Content { ino, size, .. } if self.draws(slot, "kernel").chance(900) => {
                self.refresh(slot, ino, size);
            }
            _ => {}
        }
    }

    fn refresh(&mut self, slot: Slot, ino: Ino, size: u64) {
        let (life, wait_ns) =
            (self.hosts[slot.at()].life, self.draws(slot, "kernel").between(50_000, 20 * MS));
        let until_ns = self.now_ns + wait_ns;
        let has_lease = |look: Look| look.status.lease_until.is_some_and(|until| look.mono < until);
        if self.is_calm(self.now_ns, until_ns) && self.look_at(slot).is_some_and(has_lease) {
            self.judge.kernels.resize(slot, ino, size, until_ns);
        }
        // A mount confirms in the order of the node's messages.
        let host = self.host(slot);
        host.refreshed_ns = host.refreshed_ns.max(until_ns);
        let due_ns = host.refreshed_ns;
        self.queue.push(due_ns, Happening::Refreshed { slot, life, ino });
    }

    pub(super) fn refreshed(&mut self, slot: Slot, life: u32, ino: Ino) {
        if self.hosts[slot.at()].life == life && self.hosts[slot.at()].runs() {
            let request = Request::Files(tree::Request::Refreshed { ino });
            self.input(slot, Input::Request { ticket: KERNEL, session: SessionId(0), request });
        }
    }

    pub(super) fn invalidated(&mut self, slot: Slot, life: u32, ino: Ino) {
        if self.hosts[slot.at()].life == life && self.hosts[slot.at()].runs() {
            self.judge.kernels.invalidate(slot, ino);
            let request = Request::Files(tree::Request::Invalidated { ino });
            self.input(slot, Input::Request { ticket: KERNEL, session: SessionId(0), request });
        }
    }

    /// A read returns the data that is durable at the time of the request. It does not see later writes.
    fn read_later(&mut self, slot: Slot, read: &disk::Read) {
        self.marks.set(Mark::ReadBack);
        let (found, token) = (self.host(slot).disk.read_range(read), read.token);
        let wait_ns = self.draws(slot, "read").between(50_000, 1_000_000);
        let life = self.hosts[slot.at()].life;
        self.after(wait_ns, Happening::ReadDone { slot, life, token, found });
    }

    fn checkpoint_later(&mut self, slot: Slot, op: kv::Op) {
        if let Some(costs) = &mut self.judge.costs {
            costs.checkpointed(slot, &op);
        }

        let kv_us = self.plan.disk.kv_us;
        let wait_ns = self.draws(slot, "kv").between(kv_us * 500, kv_us * 1500)
            + self.transfer_delay_ns(slot, matches!(op, kv::Op::Finish { .. }));
        let now_ns = self.now_ns;
        let host = self.host(slot);
        host.kv_due_ns = host.kv_due_ns.max(now_ns) + wait_ns;
        let (due_ns, life) = (host.kv_due_ns, host.life);
        self.queue.push(due_ns, Happening::Checkpoint { slot, life, op: Box::new(op) });
    }

    fn event(&mut self, slot: Slot, event: Event) {
        let flow = matches!(
            event,
            Event::Ordered { .. }
                | Event::CacheOrdered { .. }
                | Event::Held { .. }
                | Event::AddedOverNewer { .. }
        );
        if !flow && self.tells(Level::Story) {
            self.tell(slot.to_string(), event.to_string(), None);
        }
        if let Some(mark) = mark(&event) {
            self.marks.set(mark);
        }
        match event {
            Event::Ordered { index, seqno, id, verdict, .. } => {
                // Tracks only the store's seqno, because it is compared only with answers of the store. Other rooms may lag
                // behind and apply lower seqnos later.
                if id.room == Room::Store {
                    self.ordered[slot.at()] = seqno.0;
                }
                self.judge.acks.applied(seqno.0, index.0);
                if let Some(diagram) = &mut self.diagram {
                    diagram.ordered.insert(seqno.0, (index.0, id));
                }
                self.judge.ordered(slot, seqno.0, index.0, id, &verdict);
            }
            Event::Consensus(Consensus::Elected { term }) => self.judge.elected(slot, term.0),
            Event::Consensus(Consensus::LeaseBroken { applied, stable, .. }) => {
                self.judge.broken(
                    "lease",
                    format!(
                        "{slot} may serve reads and has applied entry {applied}, but entry {stable} is acknowledged \
                         already: a read would show the state before it"
                    ),
                );
            }
            Event::Consensus(Consensus::LeaseLost { why, .. }) => {
                if let Err(why) = crate::invariant::renewal::lost(&self.plan, why) {
                    self.judge.broken("renewal", format!("{slot}: {why}"));
                }
            }
            Event::Consensus(Consensus::MessageRefused { from, why }) => {
                let what = format!("{slot} refuses a message of {from}, although {from} is healthy: {why}");
                self.judge.broken("refused", what);
            }
            Event::Consensus(Consensus::Started { last, .. }) => self.host(slot).note_log_end(last),
            Event::Consensus(Consensus::TornTailCut { .. }) => self.counts.torn_tails += 1,
            Event::IdsReserved { table, first, last } => {
                let host = self.host(slot);
                host.ids_untold = Some((table, last));
                if host.ids_lost.take_if(|lost| lost.0 == table).is_some_and(|lost| first > lost.1) {
                    self.marks.set(Mark::IdsSkipped);
                }
            }
            Event::Consensus(Consensus::LogCut { below }) => self.log_cut(slot, below),
            Event::DuplicateAnswered { .. } => self.counts.duplicates_answered += 1,
            Event::SnapshotBegun { from, index } => {
                self.offer_taken(slot, index);
                self.host(slot).receives_from = Some(from);
                self.host(slot).caught_up = false;
                self.transfer_begun(slot);
            }
            Event::SnapshotFailed { index, why, .. } => {
                self.host(slot).receives_from = None;
                self.transfer_failed(slot, index, &why);
            }
            Event::SnapshotReceived { .. } => {
                // The log may be replaced on disk before the node reports that.
                self.host(slot).one_generation = true;
                self.host(slot).receives_from = None;
                self.host(slot).snapshot_ns = Some(self.now_ns);
                self.counts.snapshots += 1;
            }
            Event::Consensus(Consensus::SnapshotInstalled { index }) => {
                self.check_log_start(slot, index.next());
                self.host(slot).one_generation = true;
                self.host(slot).snapshot_ns = Some(self.now_ns);
                self.transfer_installed(slot);
            }
            Event::Consensus(Consensus::LeaderChanged { .. }) if self.write_under_way(|at| at == slot) => {
                self.marks.set(Mark::LeaderChangedWithWrite);
            }
            // The very first leader has no predecessor.
            Event::Consensus(Consensus::PredecessorAwaited { .. }) if self.judge.leaders.terms() > 1 => {
                self.marks.set(Mark::PredecessorAwaited);
            }
            Event::ChainDiffers { slot: other, index } => {
                let what = format!("{slot} finds that its data differs from {other}'s at entry {index}");
                self.judge.broken("chain", what);
            }
            Event::EntryRefused { .. } => {
                if let Some((fault, _)) = self.hosts[slot.at()].bad_entry {
                    self.blame(fault);
                }
            }
            Event::Diverged { index } => {
                let what = format!("{slot} finds that its data differs from both others' at entry {index}");
                self.judge.broken("chain", what);
            }
            Event::FilesReleased { slot: of, epoch } if !self.judge.silences.has_proof(slot, of, epoch) => {
                self.judge.broken(
                    "silence",
                    format!("{slot} takes the files of a process of {of} that is not proved dead"),
                );
            }
            Event::LockGivenAway { slot: of, epoch, .. }
                if !self.judge.silences.has_proof(slot, of, epoch) =>
            {
                if let Err(why) = self.judge.silences.took_locks(slot, of, self.now_ns, &self.limits) {
                    self.judge.broken("silence", why);
                }
            }
            Event::CachePrimary { term } => self.judge.losses.primary(slot, term),
            Event::StatementPanicked { why } => {
                self.judge.broken("panic", format!("a statement on {slot} panics: {why}"));
            }
            _ => {}
        }
    }

    fn follow_checkpoint(&mut self, slot: Slot, event: &Event) {
        match event {
            Event::CheckpointBegun { .. } => self.host(slot).writes_checkpoint = true,
            Event::CheckpointDone { .. } => {
                self.host(slot).writes_checkpoint = false;
                self.host(slot).one_generation = false;
            }
            Event::CheckpointLags { .. } if !self.hosts[slot.at()].caught_up => {
                self.judge.stalls.long_log_ns = self.now_ns;
            }
            Event::CheckpointFailed { .. } => self.host(slot).writes_checkpoint = false,
            _ => {}
        }
    }
}

impl World {
    /// Called after a log was truncated. If another member still lacks entries below `below`, that member will
    /// need a snapshot.
    fn log_cut(&mut self, slot: Slot, below: Index) {
        self.check_log_start(slot, below);

        let lags = |other: Slot| {
            let look = self.look_at(other);
            look.is_some_and(|look| look.status.member.is_some() && look.status.durable_index + 1 < below.0)
        };
        if slot.others().any(lags) {
            self.marks.set(Mark::LogCutUnderLagging);
        }
    }
}

/// The coverage mark for this event, if any.
fn mark(event: &Event) -> Option<Mark> {
    Some(match event {
        Event::Ordered { verdict, .. } if verdict != "done" => Mark::ConflictRefused,
        Event::DuplicateAnswered { .. } => Mark::DuplicateAnswered,
        Event::Held { .. } => Mark::ReplyHeld,
        Event::HoldExpired { .. } => Mark::HoldExpired,
        Event::CheckpointFailed { .. } => Mark::CheckpointFailed,
        Event::CheckpointUnreadable { .. } => Mark::CheckpointUnreadable,
        Event::ContentDamaged { .. } => Mark::ContentDamaged,
        Event::LockFreed { earlier: true, .. } => Mark::LockFreedByEpoch,
        Event::LockFreed { .. } => Mark::LockFreed,
        Event::AddedOverNewer { .. } => Mark::AddedOverNewer,
        Event::LockGivenAway { .. } => Mark::LockGivenAway,
        Event::EntryRefused { .. } => Mark::EntryRefused,
        Event::SnapshotResumed { .. } => Mark::SnapshotResumed,
        Event::SnapshotFailed { .. } => Mark::SnapshotFailed,
        Event::Consensus(event) => match event {
            Consensus::TornTailCut { .. } => Mark::TornTailCut,
            Consensus::Vouched { by } if by.len() == 1 => Mark::OneWitness,
            Consensus::SteppedDown { .. } => Mark::Deposed,
            Consensus::HandedOver { .. } => Mark::HandedOver,
            Consensus::LeaseRefused { .. } => Mark::LeaseRefused,
            Consensus::LeaseLost { why, .. } if why.starts_with("a gap") => Mark::LeaseLostByGap,
            Consensus::DeathProved { .. } => Mark::DeathProved,
            Consensus::MemberRemoved { .. } => Mark::MemberRemoved,
            Consensus::LearnerAdded { .. } => Mark::LearnerAdded,
            Consensus::VoterAdded { .. } => Mark::VoterAdded,
            Consensus::LogCut { .. } => Mark::LogCut,
            Consensus::SnapshotInstalled { .. } => Mark::SnapshotInstalled,
            Consensus::Unresolved { sent: true, .. } => Mark::UnknownAtDeadline,
            Consensus::Unresolved { sent: false, .. } => Mark::RefusedUnsent,
            _ => return None,
        },
        _ => return None,
    })
}
