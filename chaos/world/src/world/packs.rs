//! Runs each node's storage for file contents, with its delays and its faults.

use super::process::Death;
use super::story::Level;
use super::{Happening, MS, World};
use crate::marks::Mark;
use plait_base::contents::{Answer, Op};
use plait_base::{Digest, Slot};
use plait_replica::Input;

/// Time until an operation is performed. It is the same for all operations, so they keep their order.
const QUEUED_NS: u64 = 20_000;
/// Delay of a sync that nobody waits for, and of each step that frees space.
const UNHURRIED_NS: u64 = 30 * MS;

impl World {
    pub(super) fn contents_later(&mut self, slot: Slot, op: Op) {
        self.judge.windows.handled(slot, &op);
        let host = self.host(slot);
        host.contents.reader().announce(&op);
        let life = host.life;
        self.after(QUEUED_NS, Happening::Contents { slot, life, op: Some(Box::new(op)) });
    }

    /// Performs an operation, or, without one, a step of the storage's own work.
    pub(super) fn contents_work(&mut self, slot: Slot, life: u32, op: Option<Op>) {
        let host = &mut self.hosts[slot.at()];
        if host.life != life || !host.runs() {
            return;
        }
        let hurry = matches!(op, Some(Op::Keep { hurry: true, .. }));
        host.contents_step_due &= op.is_some();
        host.contents.set_faults(host.disk_full.is_some(), host.pack_sync_error.is_some());
        let answers = match op {
            Some(op) => host.contents.perform(op),
            None => host.contents.step(),
        };
        let failed_sync = host.pack_sync_error.take_if(|_| !host.contents.sync_will_fail());
        let full =
            host.disk_full.filter(|_| answers.iter().any(|answer| matches!(answer, Answer::Failed { .. })));
        if host.contents.has_work() && (hurry || !std::mem::replace(&mut host.contents_step_due, true)) {
            let wait_ns = self.plan.disk.sync_us * 1000 + if hurry { 0 } else { UNHURRIED_NS };
            self.after(wait_ns, Happening::Contents { slot, life, op: None });
        }
        failed_sync.into_iter().chain(full).for_each(|fault| self.blame(fault));
        self.contents_answer(slot, answers);
    }

    fn contents_answer(&mut self, slot: Slot, answers: Vec<Answer>) {
        for answer in answers {
            if let Answer::Joined { chunk: Some((name, bytes)), .. } = &answer {
                self.judge.chunks.insert(*name, bytes.clone());
                self.marks.set(Mark::ExtentsMerged);
            }
            self.input(slot, Input::Contents(answer));
        }
    }

    pub(super) fn open_contents(&mut self, slot: Slot) {
        if let Err(why) = self.host(slot).contents.open() {
            self.judge.broken("packs", format!("{slot} starts, and {why}"));
        }
    }

    /// Checks at the end of a run that a power loss would take no kept chunk.
    pub(super) fn check_packs(&mut self) {
        for slot in Slot::ALL {
            let mut copy = self.hosts[slot.at()].contents.copied();
            copy.power_loss(&mut self.draws(slot, "packs"));
            if let Err(why) = copy.open() {
                self.judge.broken("packs", format!("if {slot} lost its power now, {why}"));
            }
        }
    }

    /// Damages another chunk on each node. Only chunks that all three have are taken, so two sound copies remain.
    pub(super) fn rot_packs(&mut self, fault: usize, restart: bool) {
        let [first, second, third] = self.hosts.each_ref().map(|host| host.contents.kept());
        let mut shared: Vec<Digest> =
            first.intersection(second).filter(|name| third.contains(name)).copied().collect();
        // An older copy of a directory may replace one of the sound copies.
        let at_risk = self.hosts.iter().any(|host| host.copy.is_some());
        for slot in Slot::ALL.into_iter().filter(|_| !at_risk) {
            let mut d = self.draws(slot, "pack.rot");
            if shared.is_empty() {
                break;
            }
            let name = shared.swap_remove(d.below(shared.len() as u64) as usize);
            let Some((pack, at)) = self.host(slot).contents.rot(&name, &mut d) else { continue };
            self.blame(fault);
            if self.tells(Level::Story) {
                self.tell("world", format!("a bit flips in pack {pack} of {slot} at byte {at}"), None);
            }
        }
        if restart && self.effect[fault] {
            for slot in Slot::ALL.into_iter().filter(|slot| self.die(*slot, Death::Kill)).collect::<Vec<_>>()
            {
                self.after(10 * MS, Happening::Start { slot });
            }
        }
    }

    /// Scrubs the nodes that have damage, once no fault damages packs any more.
    pub(super) fn scrub_packs(&mut self) {
        let rots = |(fault, active): (&crate::plan::Fault, &bool)| {
            *active && matches!(fault.kind, crate::plan::FaultKind::PackRot { .. })
        };
        for slot in Slot::ALL {
            let host = &self.hosts[slot.at()];
            if host.contents.has_unknown_damage
                && host.runs()
                && !host.still()
                && !self.plan.faults.iter().zip(&self.active).any(rots)
            {
                let answers = self.host(slot).contents.scrub();
                self.contents_answer(slot, answers);
            }
        }
    }
}
