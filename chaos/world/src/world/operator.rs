//! The person who wipes disks, and who then does what the command line advises.
//!
//! The faults `wipe_next` and `forced_wipe` wait for their moment. `wipe_next` trusts the nodes' own word that they
//! serve. `forced_wipe` may take the majority away, but it waits until a node that keeps its disk has every committed
//! entry. So no confirmed write is lost, and all other invariants still hold.

use super::process::Death;
use super::story::Level;
use super::{Happening, MS, World};
use crate::invariant::Look;
use crate::invariant::recovery::{self, Transfer};
use crate::marks::Mark;
use crate::plan::FaultKind;
use plait_base::reach::{self, Reach, Way};
use plait_base::{Index, MemberId, Slot};
use plait_replica::State;

/// Interval at which a fault checks whether its moment has come.
const LOOK_NS: u64 = MS;
/// Time between a wipe and the next start.
const START_NS: u64 = 10 * MS;
/// A read-back of this length outlasts every time-out of the donor.
const LONG_READ_BACK_NS: u64 = 11_000 * MS;

impl World {
    /// Wipes a node as soon as all three serve.
    pub(super) fn wipe_next(&mut self, fault: usize, slot: Slot) {
        let serves = |slot: Slot| {
            let has_contents = !self.hosts[slot.at()].contents.has_unknown_damage;
            self.look_at(slot)
                .is_some_and(|it| it.status.state == State::Synced && it.status.files.missing == 0)
                && has_contents
        };
        if !Slot::ALL.into_iter().all(serves) {
            return self.after(LOOK_NS, Happening::Relapse(fault));
        }
        if slot.others().any(|other| self.hosts[other.at()].wiped) {
            self.marks.set(Mark::WipedInARow);
        }
        if let Err(why) = recovery::wiped_while_all_served(slot, self.way_without(&[slot])) {
            self.judge.broken("recovery", why);
        }
        self.strike(fault, &[slot], &[slot]);
    }

    /// Stops all nodes and wipes those in `lost`, as soon as that loses no committed entry. Then recovers by force, if
    /// the remaining copies can't elect a leader.
    pub(super) fn forced_wipe(&mut self, fault: usize, lost: &[Slot]) {
        if !self.loses_nothing(lost) {
            return self.after(LOOK_NS, Happening::Relapse(fault));
        }
        let copies = self.copies_without(lost);
        let Way::Bootstrap(at) = self.way_without(lost) else { return self.strike(fault, &Slot::ALL, lost) };
        let (source, reach) = (Slot::ALL[at], copies[at].as_ref().expect("the way names a copy"));
        let is_successor = |id: &u64| MemberId::from_raft(*id).is_some_and(|member| member.incarnation.0 > 1);
        let met = [
            (reach.last_voters.iter().any(is_successor), Mark::BootstrapAfterRejoin),
            (copies.iter().flatten().count() == 2, Mark::BootstrapWithTwoCopies),
            (!reach.votes(), Mark::BootstrapFromLearner),
        ];
        met.into_iter().filter(|(met, _)| *met).for_each(|(_, mark)| self.marks.set(mark));
        self.go_on_alone(fault, source);
    }

    /// Ends the fault with a forced recovery from the copy of `source`.
    pub(super) fn go_on_alone(&mut self, fault: usize, source: Slot) {
        let others: Vec<Slot> = source.others().collect();
        others.iter().for_each(|other| self.host(*other).held_down += 1);
        self.strike(fault, &Slot::ALL, &others);
        if self.tells(Level::Story) {
            self.tell(
                "world",
                format!("the remaining copies are not a majority, so {source} goes on alone"),
                None,
            );
        }
        self.host(source).bootstraps_since = Some(self.now_ns);
        // Until another node votes, one disk is the majority.
        self.judge.acks.is_single = true;
    }

    /// Ends the fault: kills the nodes in `killed`, wipes those in `wiped`, and starts them again.
    fn strike(&mut self, fault: usize, killed: &[Slot], wiped: &[Slot]) {
        for slot in killed {
            self.die(*slot, Death::Kill);
            self.after(START_NS, Happening::Start { slot: *slot });
        }
        for slot in wiped {
            self.empty(*slot);
            self.host(*slot).wiped = true;
        }
        self.blame(fault);
        self.fault_off(fault);
    }

    fn copies_without(&self, lost: &[Slot]) -> [Option<Reach>; 3] {
        Slot::ALL
            .map(|slot| self.hosts[slot.at()].machine.as_ref().filter(|_| !lost.contains(&slot))?.reach())
    }

    fn way_without(&self, lost: &[Slot]) -> Way {
        reach::way(&self.copies_without(lost).each_ref().map(Option::as_ref))
    }

    /// True if a node outside `lost` has all committed entries on its disk, and a restart of the others would find what
    /// they know now. The contents of files travel beside the log, so this is never true in a run that writes files.
    fn loses_nothing(&self, lost: &[Slot]) -> bool {
        let has_files = self
            .plan
            .loads
            .iter()
            .any(|load| ["files", "files-model", "backups"].contains(&load.kind.as_str()));
        let looks: Vec<Look> = Slot::ALL.into_iter().filter_map(|slot| self.look_at(slot)).collect();
        let term = looks.iter().map(|look| look.status.term).max();
        let leads = |look: &&Look| look.status.leader == Some(look.slot) && Some(look.status.term) == term;
        let Some(leader) = looks.iter().find(leads).filter(|_| looks.len() == 3 && !has_files) else {
            return false;
        };
        let copies = self.copies_without(lost);
        let kept = || looks.iter().filter_map(|look| Some((look, copies[look.slot.at()].as_ref()?)));
        let is_on_disk = |(look, reach): (&Look, &Reach)| {
            let is_noted = self.hosts[look.slot.at()].machine.as_ref().is_some_and(|it| !it.recovering());
            let is_applied = look.status.applied_index == reach.committed;
            is_noted && look.status.durable_index == reach.last_index && is_applied
        };
        kept().all(is_on_disk)
            && kept().any(|(_, reach)| {
                Some(reach.last_term) == term && reach.committed >= leader.status.commit_index
            })
    }

    /// At a look: ends a forced recovery that is complete, and starts all nodes.
    pub(super) fn tend_bootstrap(&mut self) {
        for slot in Slot::ALL {
            let host = &self.hosts[slot.at()];
            let Some((since_ns, machine)) = host.bootstraps_since.zip(host.machine.as_ref()) else {
                continue;
            };
            if machine.recovering()
                || self.look_at(slot).is_none_or(|look| look.status.state != State::Synced)
            {
                if let Err(why) = recovery::bootstraps(slot, self.now_ns - since_ns) {
                    self.judge.broken("recovery", why);
                }
                continue;
            }
            self.die(slot, Death::Kill);
            self.host(slot).bootstraps_since = None;
            slot.others().for_each(|other| self.host(other).held_down -= 1);
            Slot::ALL.into_iter().for_each(|slot| self.after(START_NS, Happening::Start { slot }));
        }
        if self.hosts.iter().all(|host| !host.destroyed) {
            self.judge.acks.is_single = self.plan.single;
        }
    }

    /// The time that `slow_transfer` adds to a write of the snapshot that a node receives. `is_last` is true for the
    /// write that reads all rows back. The delay ends with the fault.
    pub(super) fn transfer_delay_ns(&mut self, slot: Slot, is_last: bool) -> u64 {
        let (now_ns, host) = (self.now_ns, &mut self.hosts[slot.at()]);
        let Some(fault) = host.slow_transfer else { return 0 };
        let FaultKind::SlowTransfer { write_us, read_back_ms, checkpoints, .. } =
            self.plan.faults[fault].kind
        else {
            return 0;
        };
        if host.receives_from.is_none() && !checkpoints {
            return 0;
        }
        if is_last && let Some(transfer) = &mut host.transfer {
            transfer.whole_ns = Some(now_ns);
        }
        self.blame(fault);
        let until_ns = self.plan.faults[fault].until_ms.min(self.plan.span_ms) * MS;
        let delay_ns = if is_last { read_back_ms.saturating_mul(MS) } else { write_us.saturating_mul(1000) };
        delay_ns.min(until_ns.saturating_sub(now_ns))
    }

    /// Checks the logs of the other nodes when a slow transfer begins, unless a fault has struck one of them.
    pub(super) fn offer_taken(&mut self, receiver: Slot, index: Index) {
        let spares_others = |fault: &crate::plan::Fault| match fault.kind {
            FaultKind::Slow { to: node, .. }
            | FaultKind::SlowTransfer { node, .. }
            | FaultKind::WipeNext { node }
                if usize::from(node) == receiver.at() + 1 =>
            {
                true
            }
            _ => self.now_ns < fault.at_ms * MS,
        };
        if self.hosts[receiver.at()].slow_transfer.is_none() || !self.plan.faults.iter().all(spares_others) {
            return;
        }

        for other in receiver.others() {
            if let Some(look) = self.look_at(other)
                && let Err(why) = recovery::continues_snapshot(&look, receiver, index)
            {
                self.judge.broken("recovery", why);
            }
        }
    }

    pub(super) fn transfer_begun(&mut self, slot: Slot) {
        let (now_ns, term) = (self.now_ns, self.look_at(slot).map_or(0, |look| look.status.term));
        let host = self.host(slot);
        let transfer = Transfer { begun_ns: now_ns, term, whole_ns: None, is_installed: false };
        let Some(last) = std::mem::replace(&mut host.transfer, host.slow_transfer.map(|_| transfer)) else {
            return;
        };
        let disturbs = |fault: &crate::plan::Fault| {
            !fault.kind.is_of_recoveries()
                && fault.at_ms * MS <= now_ns
                && last.begun_ns <= fault.until_ms * MS
        };
        if !self.plan.faults.iter().any(disturbs)
            && let Err(why) = last.repeated(slot, term)
        {
            self.judge.broken("recovery", why);
        }
    }

    pub(super) fn transfer_failed(&mut self, slot: Slot, index: Index, why: &str) {
        let is_needless = self.look_at(slot).is_some_and(|look| look.status.commit_index >= index.0);
        if let Some(transfer) = self.host(slot).transfer.take()
            && why != super::kv::INJECTED
            && let Err(why) = transfer.dropped(slot, is_needless, why)
        {
            self.judge.broken("recovery", why);
        }
    }

    pub(super) fn transfer_installed(&mut self, slot: Slot) {
        let term = self.look_at(slot).map_or(0, |look| look.status.term);
        let Some(transfer) = &mut self.hosts[slot.at()].transfer else { return };
        transfer.is_installed = true;
        if transfer.whole_ns.is_some_and(|whole_ns| self.now_ns - whole_ns > LONG_READ_BACK_NS) {
            self.marks.set(Mark::LongReadBack);
        }
        if term > transfer.term {
            self.marks.set(Mark::InstalledUnderNewLeader);
        }
    }
}
