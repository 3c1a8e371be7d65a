//! A node's process: it starts, takes inputs, works, ends, and starts again.

use super::hand::Note;
use super::kv::Done;
use super::reference::LogObserver;
use super::story::Level;
use super::{Happening, MS, World};
use crate::invariant::ack;
use crate::marks::Mark;
use crate::zoo::WorldBug;
use plait_base::disk::File;
use plait_base::{BootEpoch, Incarnation, Mono, Slot, draw, kv};
use plait_replica::{Boot, Config, Input, Limits, OpenError, Reads, Replica, Stop};
use std::panic::{AssertUnwindSafe, catch_unwind};

/// Interval at which the world checks whether a node can be started from an older copy of its directory.
const LOOK_AGAIN_NS: u64 = 20 * MS;

/// How a process ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Death {
    /// Only the process ends. The kernel keeps its page cache and closes the sockets.
    Kill,
    /// The machine loses power: the page cache is lost, and no sockets are closed. If `tear` is true, writes may
    /// be torn.
    Power { tear: bool },
}

/// The rows that a simulated node's statements may hold. Its memory is not measured, so no budget limits an answer.
const HELD_BYTES_MAX: u64 = 256 << 20;

impl World {
    /// Creates empty nodes that know their cluster, and starts them.
    pub(super) fn genesis(&mut self) {
        for slot in self.plan.slots().iter().copied() {
            let bytes = plait_replica::identity(self.cluster, slot, Incarnation(1));
            let lies = self.bug == Some(WorldBug::NoSync);
            let host = self.host(slot);
            host.disk.lies = lies;
            host.disk.place(File::Identity, &bytes);
            let wait_ns = self.draws(slot, "boot").below(30 * MS);
            self.after(wait_ns, Happening::Start { slot });
        }
    }

    pub(super) fn start(&mut self, slot: Slot) {
        let now = self.node_now(slot);
        let host = &self.hosts[slot.at()];
        if host.runs() || host.held_down > 0 || !self.plan.slots().contains(&slot) {
            return;
        }
        if host.from_copy && !self.can_be_told(slot) {
            return self.after(LOOK_AGAIN_NS, Happening::Start { slot });
        }
        let host = self.host(slot);
        host.life += 1;
        let life = host.life;
        self.judge.losses.started(slot);
        self.judge.kernels.started(slot);
        let host = &mut self.hosts[slot.at()];
        let avoid = host.bad_entry.map(|(_, index)| index);
        host.bootstraps_since = host.bootstraps_since.and(Some(self.now_ns));
        let mut config = Config {
            slot,
            cluster: self.cluster,
            nonce: draw::draw(self.plan.seed, draw::stream("nonce"), slot.get().into(), life.into()) | 1,
            bootstrap: host.bootstraps_since.is_some(),
            single: self.plan.single,
            has_dense_ids: false,
            avoid,
            reads: if self.plan.index_reads.contains(&slot.get()) { Reads::Index } else { Reads::Lease },
            galera_compat: false,
            snapshot_isolation: true,
            versions: match self.plan.upgrades_ms.get(slot.at()) {
                Some(ms) if self.now_ns >= ms * MS => plait_replica::Versions::NEXT,
                _ => plait_replica::Versions::BUILD,
            },
            cache: plait_replica::CacheMode::Checked,
            tally: self.plan.loads.iter().any(|load| load.kind == "tally"),
            limits: Limits {
                budget: self.budget(slot),
                held_bytes_max: HELD_BYTES_MAX,
                ..self.limits.clone()
            },
        };
        config.limits.row_queues &= self.plan.limits.row_queues != Some(false);
        self.hand.iter().for_each(|hand| hand.settings.change(&mut config));
        if self.observer.is_none() && !self.plan.is_endless() {
            self.observer = Some(LogObserver::new(&config));
        }
        self.open_contents(slot);
        self.judge.promises.started(slot, self.hosts[slot.at()].kv.newest_index().0);
        self.judge.silences.runs(slot, self.now_ns, &self.limits);
        let host = &self.hosts[slot.at()];
        let boot = Boot { now, disk: &host.disk, kv: &host.kv, contents: host.contents.reader() };
        let image = self.hand.as_ref().and_then(|hand| hand.images.get(slot.at()));
        let opened = catch_unwind(AssertUnwindSafe(|| Replica::open_on(config, boot, image)));
        match opened {
            Err(_) => self.panicked(slot, "while it started"),
            Ok(Err(why)) => self.cannot_open(slot, why),
            Ok(Ok(mut machine)) => {
                if let Some(image) = image.filter(|_| life == 1) {
                    machine.adopt_ids(image);
                }
                if let Some(bytes) = self.hand.as_ref().and_then(|hand| hand.settings.cache_bytes_max) {
                    machine.cache_server().config.give_memory_bound(bytes);
                }
                if self.hand.is_none() && self.plan.loads.iter().any(|load| load.kind == "sql-model") {
                    machine.lend_sql_steps();
                }
                self.note(|| Note::Started(slot));
                let host = self.host(slot);
                let status = machine.status(now);
                host.machine = Some(Box::new(machine));
                self.observe(slot);
                self.compare_soon(slot);
                self.excuses.process_started();
                self.ordered[slot.at()] = status.seqno.0;
                if self.tells(Level::Story) {
                    self.tell(
                        slot.to_string(),
                        format!("starts (life {life}) at seqno {}", status.seqno),
                        None,
                    );
                }
                let now_ns = self.now_ns;
                self.judge.stalls.changed(slot, true, now_ns);
                self.work_soon(slot);
                self.call_peers(slot);
            }
        }
    }

    /// True if both peers are intact and connected to this node. A node that starts from an older copy of its
    /// directory has forgotten some promises, and must learn them from its peers. Possibly only one peer
    /// remembers a promise. Losing that peer too would be a double failure, which the cluster need not survive.
    fn can_be_told(&self, slot: Slot) -> bool {
        let others = || slot.others();
        others().all(|other| self.hosts[other.at()].caught_up && !self.hosts[other.at()].still())
            && others().all(|other| self.net.open(slot, other))
    }

    fn cannot_open(&mut self, slot: Slot, why: OpenError) {
        match why {
            OpenError::Damaged(why) if self.hosts[slot.at()].may_reseed => {
                self.marks.set(Mark::LogDamaged);
                self.host(slot).log_damaged = true;
                if self.tells(Level::Story) {
                    self.tell(slot.to_string(), format!("cannot use what is on its disk: {why}"), None);
                }
                self.reseed(slot);
            }
            why => self
                .judge
                .broken("open", format!("{slot} does not start, and nothing was done to its disk: {why}")),
        }
    }

    /// Removes everything that the node has, and starts it empty.
    pub(super) fn reseed(&mut self, slot: Slot) {
        self.counts.reseeds += 1;
        self.empty(slot);
        let wait_ns = self.draws(slot, "reseed").between(20 * MS, 200 * MS);
        self.after(wait_ns, Happening::Start { slot });
    }

    pub(super) fn empty(&mut self, slot: Slot) {
        let host = self.host(slot);
        host.disk.wipe();
        host.kv.wipe();
        host.contents = Default::default();
        host.one_generation = false;
        host.from_copy = false;
        host.destroyed = true;
        host.may_reseed = true;
    }

    /// Ends a process. Returns false if it was not running.
    pub(super) fn die(&mut self, slot: Slot, death: Death) -> bool {
        if !self.hosts[slot.at()].runs() {
            return false;
        }
        if let Some(hand) = &mut self.hand {
            hand.reaches[slot.at()] =
                self.hosts[slot.at()].machine.as_ref().and_then(|machine| machine.reach());
        }
        self.note(|| Note::Ended(slot));
        self.counts.deaths += 1;
        self.judge.stalls.changed(slot, false, self.now_ns);
        // The supervisor reports a dead process with the boot epoch from the node's last status. This simulates the
        // worst case: a status read just before the process died.
        let now = self.node_now(slot);
        let epoch = self.hosts[slot.at()].machine.as_ref().map_or(BootEpoch(0), |m| m.status(now).epoch);
        self.mark_death(slot, epoch);
        let mut d = self.draws(slot, "crash");
        let now_ns = self.now_ns;
        let host = &mut self.hosts[slot.at()];
        let mut of_packs = plait_base::Draws::new(self.plan.seed, "crash.packs", host.counter);
        host.clear();
        host.ids_lost = host.ids_untold.take().or(host.ids_lost);
        host.kv.crash();
        let loss = match death {
            Death::Kill => host.disk.killed(&mut d),
            Death::Power { tear } => {
                host.clock.reboot(now_ns, d.between(1, 100_000) * MS);
                host.contents.power_loss(&mut of_packs);
                host.disk.power_loss(&mut d, tear)
            }
        };
        self.note_durable(slot);
        self.counts.ops_lost += u64::from(loss.lost);
        self.counts.ops_torn += u64::from(loss.torn);
        if loss.lost > 0 {
            self.marks.set(Mark::UnsyncedLost);
        }
        if loss.torn > 0 {
            self.marks.set(Mark::UnsyncedTorn);
        }
        if self.hosts.iter().all(|host| !host.runs()) {
            self.marks.set(Mark::AllDown);
        }
        if self.tells(Level::Story) {
            let how = if death == Death::Kill { "has lost its process" } else { "has lost its power" };
            let what = format!(
                "{how}; of {} unsynced writes to its disk, {} were lost and {} torn",
                loss.unsynced, loss.lost, loss.torn
            );
            self.tell(slot.to_string(), what, None);
        }
        self.hang_up(slot, death == Death::Kill, epoch);
        self.models().for_each(|model| model.died(slot, epoch));
        self.break_clients(slot);
        true
    }

    /// Records which coverage goals are reached when this process dies.
    fn mark_death(&mut self, slot: Slot, epoch: BootEpoch) {
        let host = &self.hosts[slot.at()];
        let status = self.look_at(slot).map(|look| look.status);
        let leads = status.as_ref().is_some_and(|status| status.leader == Some(slot));
        let ahead = status.is_some_and(|status| status.applied_index > status.durable_index);
        let met = [
            (epoch.0 == 0 && host.life > 1 && !host.destroyed, Mark::DiedBeforeStart),
            (host.writes_checkpoint, Mark::CheckpointCutOff),
            (host.receives_from.is_some(), Mark::ReceiverDied),
            (self.hosts.iter().any(|other| other.receives_from == Some(slot)), Mark::DonorDied),
            (leads && self.write_under_way(|at| at != slot), Mark::LeaderDiedWithWrite),
            (ahead, Mark::DiedAhead),
        ];
        met.into_iter().filter(|(met, _)| *met).for_each(|(_, mark)| self.marks.set(mark));
    }

    /// Gives an input to a node. A paused node handles the input when it resumes.
    pub(super) fn input(&mut self, slot: Slot, input: Input) {
        let host = &mut self.hosts[slot.at()];
        if host.machine.is_none() {
            return;
        }
        if host.still() {
            if host.inbox.len() < super::host::INBOX_MAX {
                host.inbox.push_back(input);
            }
            return;
        }
        let now = self.node_now(slot);
        self.take(slot, now, input);
        self.work_soon(slot);
    }

    fn take(&mut self, slot: Slot, now: plait_base::Now, input: Input) {
        if self.tells(Level::Events) {
            let what = format!("<- {}", brief(&format!("{input:?}")));
            self.tell(slot.to_string(), what, None);
        }
        match &input {
            Input::Request { ticket, request, .. } => {
                self.judge.kernels.asked(*ticket, request);
                self.asked(slot, *ticket);
            }
            Input::Recv { from, .. } => self.judge.silences.heard(slot, *from, self.now_ns),
            _ => {}
        }
        let host = &mut self.hosts[slot.at()];
        let Some(machine) = &mut host.machine else { return };
        if machine.is_cut_off(now) {
            host.cut_off_ns = self.now_ns;
        }
        if catch_unwind(AssertUnwindSafe(|| self.forcing.during(|| machine.take(now, input)))).is_err() {
            self.panicked(slot, "while it took an input");
        }
    }

    /// Reports a node's panic as a violation, because a correct node never panics under any plan. A real host
    /// would restart the node, and would not retry an entry that has caused two panics. The fault `bad_entry`
    /// tests that behaviour.
    fn panicked(&mut self, slot: Slot, when: &str) {
        let text = crate::run::last_panic();
        self.hosts[slot.at()].clear();
        self.judge.broken("panic", format!("{slot} panics {when}: {text}"));
    }

    /// Schedules the next flush of the node, unless one is scheduled already.
    fn work_soon(&mut self, slot: Slot) {
        let seed = self.plan.seed;
        let now_ns = self.now_ns;
        let host = &mut self.hosts[slot.at()];
        if host.flush_due.is_some() || host.machine.is_none() {
            return;
        }
        host.counter += 1;
        // The same flush also handles other inputs that arrive in the meantime.
        let step_ns = self.plan.step_us.max(1) * 1000;
        let mut wait_ns =
            step_ns + draw::draw(seed, draw::stream("work"), slot.get().into(), host.counter) % step_ns;
        if let Some((fault, step_us)) = host.slow_cpu {
            wait_ns += step_us * 1000;
            self.effect[fault] = true;
        }
        host.flush_due = Some(now_ns + wait_ns);
        let life = host.life;
        self.queue.push(now_ns + wait_ns, Happening::Flush { slot, life });
    }

    pub(super) fn flush(&mut self, slot: Slot, life: u32) {
        let host = &mut self.hosts[slot.at()];
        // A paused node does not work. It continues when the pause ends.
        if host.life != life || host.flush_due != Some(self.now_ns) || host.still() {
            return;
        }
        host.flush_due = None;
        let now = host.clock.now(self.now_ns);
        if host.machine.as_ref().is_some_and(|machine| machine.deadline() == Mono(0)) {
            // No timer is set while the node has work left. Instead, the node gets a tick in each round, as in a real
            // host.
            self.take(slot, now, Input::Tick);
        }
        if let Some(measurement) = self.measure_disk(slot) {
            self.take(slot, now, measurement);
        }
        let host = &mut self.hosts[slot.at()];
        let Some(machine) = &mut host.machine else { return };
        if machine.is_cut_off(now) {
            host.cut_off_ns = self.now_ns;
        }
        let lent = host.sql_step.take();
        let mut out = std::mem::take(&mut self.out);
        let work = || {
            if let Some(mut step) = lent {
                machine.flush(now, &mut out);
                step.run();
                machine.end_sql_step(now, step);
            }
            machine.flush(now, &mut out);
        };
        if catch_unwind(AssertUnwindSafe(|| self.forcing.during(work))).is_err() {
            self.panicked(slot, "while it worked");
            return;
        }
        self.observe(slot);
        self.watch_leader(slot);
        let before = self.ordered[slot.at()];
        for output in out.drain(..) {
            // After a crash, the remaining outputs of this flush do not happen.
            if self.hosts[slot.at()].life != life || !self.hosts[slot.at()].runs() {
                break;
            }
            self.output(slot, now, output);
        }
        self.check_logged_chunks(slot);
        out.clear();
        self.out = out;
        self.note(|| Note::Worked(slot));
        self.judge.silences.flushed(slot);
        if !self.hosts[slot.at()].runs() || self.hosts[slot.at()].life != life {
            return;
        }
        if self.ordered[slot.at()] != before {
            self.look_after_apply(slot);
        }
        let host = &mut self.hosts[slot.at()];
        let stable = host.machine.as_ref().map_or(0, |m| m.stable_index());
        if std::mem::replace(&mut host.stable, stable) != stable {
            // The stable index has changed, so clients may now see newer data. Every node that holds a lease must
            // already have that data.
            let looks = Slot::ALL.map(|slot| self.look_at(slot));
            self.judge.look_at_leases(&looks);
        }
        self.set_timer(slot);

        let host = &mut self.hosts[slot.at()];
        host.sql_step = host.machine.as_mut().and_then(|machine| machine.take_sql_step(now));
        if host.sql_step.is_some() {
            self.work_soon(slot);
        }
    }

    fn look_after_apply(&mut self, slot: Slot) {
        if let Some(look) = self.look_at(slot) {
            self.judge.look_at_one(&look);
        }
    }

    /// Sets the timer that the node asks for. If an earlier timer is already set, the deadline is checked when
    /// that timer fires.
    fn set_timer(&mut self, slot: Slot) {
        let now_ns = self.now_ns;
        let host = &mut self.hosts[slot.at()];
        let Some(machine) = &host.machine else { return };
        let deadline = machine.deadline();
        if deadline == Mono(0) {
            return self.work_soon(slot);
        }
        let due_ns = host.clock.true_at(deadline, now_ns);
        if due_ns < host.timer_ns {
            host.timer_ns = due_ns;
            let life = host.life;
            self.queue.push(due_ns, Happening::Timer { slot, life });
        }
    }

    pub(super) fn timer(&mut self, slot: Slot, life: u32) {
        let now_ns = self.now_ns;
        let host = &mut self.hosts[slot.at()];
        if host.life != life || host.timer_ns != now_ns {
            return;
        }
        host.timer_ns = u64::MAX;
        if host.still() {
            return;
        }
        let Some(machine) = &host.machine else { return };
        if machine.deadline() <= host.clock.mono(now_ns) {
            return self.input(slot, Input::Tick);
        }
        self.set_timer(slot);
    }

    /// Pauses the process.
    pub(super) fn pause(&mut self, slot: Slot, fault: usize) {
        let (now_ns, stands) = (self.now_ns, self.bug == Some(WorldBug::ClockStandsStill));
        self.judge.silences.paused(slot, now_ns);
        let host = self.host(slot);
        host.mono_at_pause = Some(host.clock.mono(now_ns));
        host.paused.push(fault);
        if stands {
            host.clock.stand(now_ns, true);
        }
    }

    /// Continues a paused process. It takes all inputs that arrived meanwhile.
    pub(super) fn resume(&mut self, slot: Slot, fault: usize) {
        let (now_ns, stands) = (self.now_ns, self.bug == Some(WorldBug::ClockStandsStill));
        let stale = self.bug == Some(WorldBug::ClockReadBefore);
        let host = self.host(slot);
        let Some(place) = host.paused.iter().position(|f| *f == fault) else { return };
        host.paused.remove(place);
        if host.still() {
            return;
        }
        if stands {
            host.clock.stand(now_ns, false);
        }
        let mut now = host.clock.now(now_ns);
        let slept = host.mono_at_pause.map_or(std::time::Duration::ZERO, |before| now.mono.since(before));
        if let Some(before) = host.mono_at_pause.take().filter(|_| stale) {
            now.mono = before;
        }
        self.judge.silences.runs(slot, now_ns, &self.limits);
        let lease = self.limits.lease;
        let host = self.host(slot);
        let inbox = std::mem::take(&mut host.inbox);
        if slept > lease && !inbox.is_empty() {
            self.marks.set(Mark::WokeLate);
        }
        for input in inbox {
            self.take(slot, now, input);
        }
        self.hosts[slot.at()].flush_due = None;
        if stale && self.hosts[slot.at()].runs() {
            // Planted bug: the clock is read only once, before the inputs, and the flush reuses that stale time.
            self.flush_stale(slot, now);
        }
        self.hosts[slot.at()].timer_ns = u64::MAX;
        self.input(slot, Input::Tick);
    }

    fn flush_stale(&mut self, slot: Slot, now: plait_base::Now) {
        let Some(machine) = &mut self.hosts[slot.at()].machine else { return };
        let mut out = Vec::new();
        machine.flush(now, &mut out);
        self.observe(slot);
        for output in out {
            self.output(slot, now, output);
        }
    }

    pub(super) fn synced(&mut self, slot: Slot, life: u32) {
        if self.hosts[slot.at()].life != life || !self.hosts[slot.at()].runs() {
            return;
        }
        if let Some(fault) = self.hosts[slot.at()].sync_error.take() {
            let mut d = self.draws(slot, "sync.error");
            let Some(token) = self.host(slot).disk.sync_failed(&mut d) else { return };
            self.note_durable(slot);
            self.blame(fault);
            return self
                .input(slot, Input::DiskFailed { token, why: "input/output error (injected)".to_owned() });
        }
        if let Some(fault) = self.hosts[slot.at()].disk_full {
            return self.disk_full(slot, fault);
        }
        let Some((token, again)) = self.host(slot).disk.synced() else { return };
        self.counts.syncs += 1;
        let done = self.note_durable(slot);
        if again {
            self.sync_later(slot);
        } else if done.last().is_some_and(ack::is_mark) && self.rot_marked_end(slot) {
            return;
        }
        if self.crash_point(slot, crate::plan::Point::Persisted) {
            return;
        }
        self.input(slot, Input::Persisted { token });
    }

    /// The disk is full, so the running writes fail.
    fn disk_full(&mut self, slot: Slot, fault: usize) {
        let mut d = self.draws(slot, "disk.full");
        let Some(token) = self.host(slot).disk.refused(&mut d) else { return };
        self.note_durable(slot);
        self.blame(fault);
        let leads = self.look_at(slot).is_some_and(|look| look.status.leader == Some(slot));
        if leads && self.write_under_way(|_| true) {
            self.marks.set(Mark::FullInCommit);
        }
        self.input(slot, Input::DiskFailed { token, why: "no space left on device (injected)".to_owned() });
    }

    pub(super) fn sync_later(&mut self, slot: Slot) {
        let jitter_ns = self.plan.disk.sync_jitter_us * 1000;
        let mut wait_ns = self.plan.disk.sync_us * 1000 + self.draws(slot, "sync").below(jitter_ns);
        if let Some((fault, sync_us)) = self.hosts[slot.at()].slow_disk {
            wait_ns += sync_us * 1000;
            self.blame(fault);
        }
        let life = self.hosts[slot.at()].life;
        self.after(wait_ns, Happening::Synced { slot, life });
    }

    pub(super) fn checkpointed(&mut self, slot: Slot, life: u32, op: kv::Op) {
        let host = &mut self.hosts[slot.at()];
        if host.life != life || !host.runs() {
            return;
        }
        let fault = host.kv_error.or(host.disk_full).filter(|_| !matches!(op, kv::Op::Begin { .. }));
        let done = host.kv.apply(op, fault.is_some());
        if let Some(fault) = fault {
            self.blame(fault);
        }
        let Done::Answer(answer) = done else { return };
        match &answer {
            kv::Answer::Done { .. } => self.counts.checkpoints += 1,
            kv::Answer::Failed { generation, why } if why == super::kv::MISMATCH => {
                self.judge.broken("checkpoint", format!("generation {generation} of {slot}: {why}"));
            }
            _ => {}
        }
        self.input(slot, Input::Checkpoint(answer));
    }

    pub(super) fn stopped(&mut self, slot: Slot, stop: Stop) {
        if self.tells(Level::Story) {
            self.tell(slot.to_string(), format!("stops itself: {stop:?}"), None);
        }
        self.die(slot, Death::Kill);
        match stop {
            Stop::Outdated { why } => self.judge.broken("refused", format!("{slot} has stopped: {why}")),
            Stop::Disk { .. } => {
                self.marks.set(Mark::DiskFailed);
                let wait_ns = self.draws(slot, "restart").between(50 * MS, 800 * MS);
                self.after(wait_ns, Happening::Start { slot });
            }
            Stop::Reseed { why } => {
                if self.hosts[slot.at()].from_copy {
                    self.marks.set(Mark::OldCopyFound);
                }
                if !self.hosts[slot.at()].may_reseed {
                    self.judge.broken(
                        "reseed",
                        format!("{slot} wants to be started empty, and nothing was done to its disk: {why}"),
                    );
                }
                self.reseed(slot);
            }
        }
    }
}

/// Shortens a debug text, because bytes and rows can fill pages.
pub(super) fn brief(text: &str) -> String {
    const BRIEF_CHARS: usize = 300;
    match text.char_indices().nth(BRIEF_CHARS) {
        Some((at, _)) => format!("{}… ({} bytes)", &text[..at], text.len()),
        None => text.to_owned(),
    }
}
