//! Membership changes, and snapshots for members that cannot catch up from the log alone.
//!
//! An empty node sends a join request to all other nodes. The leader first removes the old member in that
//! node's slot. It then adds the node as a learner with a new incarnation, and promotes the learner to voter
//! once it has caught up. Each step is a log entry.

use super::{Effect, Member, SNAPSHOT_SILENCE_TICKS, hard_state};
use crate::event::Event;
use crate::log::Prepared;
use crate::members::Members;
use crate::message::Message;
use crate::zoo::{self, Bug};
use plait_base::reach::Reach;
use plait_base::{Bytes, Incarnation, Index, Lane, MemberId, Mono, Now, Room, Slot};
use raft::eraftpb::{ConfChange, ConfChangeType, ConfState, Entry, EntryType};
use raft::{SnapshotStatus, StateRole};
use std::collections::BTreeMap;

/// Maximum lag, in entries, at which a learner can be promoted to voter.
const PROMOTE_LAG_MAX: u64 = 256;

impl Member {
    pub(super) fn asked_to_join(&mut self, slot: Slot, nonce: u64) {
        if !self.leads() || !self.started() || slot == self.config.slot || nonce == 0 {
            return;
        }
        let group = &self.group;
        if let Some(member) = group.members.given(slot, nonce) {
            let incarnation = member.incarnation.0;
            return self.enqueue(slot, Lane::Fast, Message::Welcome { nonce, incarnation });
        }
        if zoo::on(Bug::WipedVotes)
            && let Some(member) = group.members.in_slot(slot)
        {
            let incarnation = member.incarnation.0;
            return self.enqueue(slot, Lane::Fast, Message::Welcome { nonce, incarnation });
        }
        let (kind, member) = match group.members.in_slot(slot) {
            Some(old) => (ConfChangeType::RemoveNode, old),
            None => {
                // After a forced recovery, this node may have heard from a member that its log never learned of.
                let heard = Incarnation(group.witnesses.of(slot).epoch.incarnation().0 + 1);
                let incarnation = group.members.next(slot).incarnation.max(heard);
                (ConfChangeType::AddLearnerNode, MemberId { slot, incarnation })
            }
        };
        self.propose_change(kind, member, nonce);
    }

    /// Proposes a membership change. Does nothing if another change is in progress; the caller retries later.
    fn propose_change(&mut self, kind: ConfChangeType, member: MemberId, nonce: u64) {
        let group = &mut self.group;
        if group.raw.raft.has_pending_conf() {
            return;
        }
        let _ = group.raw.propose_conf_change(Vec::new(), change(kind, member, nonce));
    }

    pub(super) fn change_members(&mut self, now: Now, index: Index, change: &ConfChange) {
        let group = &mut self.group;
        let Some(event) = apply(&mut group.members, index, change) else { return };
        group
            .raw
            .apply_conf_change(change)
            .unwrap_or_else(|why| panic!("a committed change of members is one that can be made: {why}"));
        if matches!(event, Event::LearnerAdded { .. }) {
            // A snapshot must list its receiver as a member, so a snapshot from before this change is useless.
            group.raw.mut_store().prepared = None;
        }
        let me = group.member;
        let was_promoted = matches!(event, Event::VoterAdded { member } if member == me);
        let was_removed = matches!(event, Event::MemberRemoved { member } if member == me);
        self.event(event);
        self.note_commit();
        if was_promoted {
            self.group.promoted_at = self.group.noted_at;
        }
        if was_removed {
            self.effects.push(Effect::Reseed { why: format!("{me} was removed from the group at {index}") });
        }
        self.observe(now);
    }

    /// Writes the commit index to disk. Otherwise the node would restart with the old membership, and could wait
    /// for ever for a removed member.
    fn note_commit(&mut self) {
        let group = &mut self.group;
        let hard = hard_state(&group.raw);
        let mut ops = Vec::new();
        group.wal.append(&[], Some(hard), &mut ops);
        let token = self.persist(ops);
        self.await_persist(token, 0, None, Vec::new(), None);
        self.group.noted_at = token;
    }

    pub fn votes(&self) -> bool {
        let group = &self.group;
        group.members.is_voter(group.member) && self.durable >= group.promoted_at
            || zoo::on(Bug::LearnerServes)
    }

    pub fn reach(&self) -> Option<Reach> {
        let (group, committed) = (&self.group, self.commit());
        let log = group.raw.store();
        let mut members = group.members.clone();
        if let Some(replay) = &group.replay {
            for (index, change) in group.changes.range(..=replay.last) {
                apply(&mut members, *index, change);
            }
        }

        let mut last = members.clone();
        for entry in log.recent_after(group.applied) {
            follow(&mut last, entry);
            if entry.index <= committed.0 {
                follow(&mut members, entry);
            }
        }
        let ids = |list: &[MemberId]| list.iter().map(|member| member.raft()).collect::<Vec<_>>();
        let voters = |members: &Members| match zoo::on(Bug::LearnerCounted) {
            true => [ids(&members.voters), ids(&members.learners)].concat(),
            false => ids(&members.voters),
        };
        let witnessed = self.config.slot.others().map(|slot| {
            let known = group.witnesses.of(slot);
            (MemberId { slot, incarnation: known.epoch.incarnation() }.raft(), known.record)
        });
        Some(Reach {
            member: group.member.raft(),
            last_term: log.term_at(log.last()).unwrap_or_default().0,
            last_index: log.last().0,
            committed: committed.0,
            voters: voters(&members),
            last_voters: voters(&last),
            last_learners: ids(&last.learners),
            unchecked_record: group.inquiry.is_some().then_some(group.found),
            witnessed: witnessed.collect(),
        })
    }

    /// Leader, at a tick: promotes a learner to voter once it has caught up.
    pub(super) fn tick_members(&mut self) {
        let group = &self.group;
        if group.raw.raft.state != StateRole::Leader {
            return;
        }
        let commit = group.raw.raft.raft_log.committed;
        let ready =
            group.members.learners.iter().copied().find(|m| {
                group.raw.raft.prs().get(m.raft()).is_some_and(|p| {
                    p.recent_active && p.matched + PROMOTE_LAG_MAX >= commit && p.matched > 0
                })
            });
        if let Some(member) = ready {
            self.propose_change(ConfChangeType::AddNode, member, 0);
        }
    }

    /// Leader, at a tick: aborts snapshot transfers whose receiver is silent, so that Raft offers another
    /// snapshot.
    pub(super) fn tick_snapshots(&mut self, now: Now) {
        let silence = self.config.tick * SNAPSHOT_SILENCE_TICKS;
        let group = &mut self.group;
        let mut lost = Vec::new();
        for (slot, last) in &mut group.snapshots {
            if *last == Mono(0) {
                *last = now.mono;
            }
            if now.mono.since(*last) > silence {
                lost.push(*slot);
            }
        }
        lost.into_iter().for_each(|slot| self.snapshot_lost(slot));
    }

    /// Reports that the node in `slot` has requested a part of the offered snapshot, so the transfer is still
    /// active.
    pub fn snapshot_fetched(&mut self, now: Now, slot: Slot) {
        self.group.snapshots.insert(slot, now.mono);
    }

    /// Reports that the snapshot transfer to `slot` has failed. Raft may offer another snapshot.
    pub fn snapshot_lost(&mut self, slot: Slot) {
        let group = &mut self.group;
        group.snapshots.remove(&slot);
        if let Some(member) = group.members.in_slot(slot) {
            group.raw.report_snapshot(member.raft(), SnapshotStatus::Failure);
        }
    }

    /// True if Raft wants to send a snapshot and none is prepared.
    pub fn snapshot_wanted(&self) -> bool {
        self.group.raw.store().snapshot_wanted.get()
    }

    /// Reports that the caller has pinned the state at entry `at`, so that it can be offered as a snapshot.
    /// `None` means that the caller has released the state.
    pub fn snapshot_prepared(&mut self, at: Option<Index>) {
        let group = &mut self.group;
        let conf = conf_state(&group.members.voters, &group.members.learners);
        let log = group.raw.mut_store();
        log.snapshot_wanted.set(false);
        log.prepared = at.and_then(|index| Some(Prepared { index, term: log.term_at(index)?, conf }));
    }

    /// Adopts the members and the rooms' hash chains from a snapshot that was just installed.
    pub fn state_installed(&mut self, members: Members, chains: &BTreeMap<Room, u64>) {
        let group = &mut self.group;
        group.members = members;
        for state in &mut group.rooms {
            state.chain = chains.get(&state.room).copied().unwrap_or_default();
            state.reports.set_told(Index::ZERO);
        }
    }
}

/// A change of membership. `nonce` identifies the attempt to join that has caused it, or is 0.
pub(super) fn change(kind: ConfChangeType, member: MemberId, nonce: u64) -> ConfChange {
    let mut change = ConfChange::default();
    change.set_change_type(kind);
    change.node_id = member.raft();
    change.context = Bytes::copy_from_slice(&nonce.to_le_bytes());
    change
}

/// The change of membership in an entry; `None` for other entries.
pub(super) fn change_in(entry: &Entry) -> Option<ConfChange> {
    (entry.get_entry_type() == EntryType::EntryConfChange).then(|| {
        protobuf::Message::parse_from_bytes(&entry.data)
            .unwrap_or_else(|why| panic!("entry {} was made by Raft itself and is whole: {why}", entry.index))
    })
}

/// Applies an entry to `members`, if it changes them.
pub(super) fn follow(members: &mut Members, entry: &Entry) {
    if let Some(change) = change_in(entry) {
        apply(members, Index(entry.index), &change);
    }
}

/// Applies a change, and returns its event. `None`: Raft has replaced an invalid change by an empty one.
fn apply(members: &mut Members, index: Index, change: &ConfChange) -> Option<Event> {
    let member = MemberId::from_raft(change.node_id)?;
    Some(match change.get_change_type() {
        ConfChangeType::AddNode => {
            members.add_voter(member, index);
            Event::VoterAdded { member }
        }
        ConfChangeType::AddLearnerNode => {
            let nonce = <[u8; 8]>::try_from(&change.context[..]).map_or(0, u64::from_le_bytes);
            members.add_learner(member, nonce, index);
            Event::LearnerAdded { member }
        }
        ConfChangeType::RemoveNode => {
            members.remove(member, index);
            Event::MemberRemoved { member }
        }
    })
}

pub(super) fn conf_state(voters: &[MemberId], learners: &[MemberId]) -> ConfState {
    let mut conf = ConfState::default();
    voters.iter().for_each(|m| conf.mut_voters().push(m.raft()));
    learners.iter().for_each(|m| conf.mut_learners().push(m.raft()));
    conf
}
