//! This node's part in the agreement on versions ([`plait_store::versions`]): it announces its own, proposes higher ones
//! when all know them, and stops if the cluster has left it behind.

use crate::api::Stop;
use crate::event::Event;
use crate::mail::Frame;
use crate::node::Replica;
use plait_base::{Bytes, Mono, Now, Room, Seqno};
use plait_store::{Op, Versions};

#[derive(Debug)]
pub(crate) struct Agreement {
    pub agreed: Versions,
    /// The change of the catalogue that `agreed` has seen.
    seen: Seqno,
    /// No further edit is proposed before this time, unless the catalogue has changed since `tended`.
    due: Mono,
    tended: Seqno,
    /// False once this node has nothing left to propose.
    pub is_open: bool,
}

impl Default for Agreement {
    fn default() -> Agreement {
        Agreement {
            agreed: Versions::FIRST,
            seen: Seqno::ZERO,
            due: Mono(0),
            tended: Seqno::ZERO,
            is_open: true,
        }
    }
}

impl Replica {
    /// The versions that this node uses.
    pub fn versions(&self) -> Versions {
        self.agreement.agreed
    }

    pub(crate) fn encode(&self, frame: &Frame) -> Bytes {
        frame.encode_in(self.agreement.agreed.protocol)
    }

    /// Takes up the agreement in the applied state. Fails if this build does not know its versions.
    pub(crate) fn read_versions(&mut self) -> Result<(), String> {
        let store = &self.rooms.store.state;
        if store.catalogue_changed() == self.agreement.seen {
            return Ok(());
        }
        let (agreed, own) = (store.agreed_versions(store.applied()), self.config.versions);
        if !own.knows(agreed) {
            return Err(format!(
                "the cluster has agreed on {agreed}, and this program knows only {own}; start the newer release"
            ));
        }
        self.agreement.seen = store.catalogue_changed().min(store.applied());
        if std::mem::replace(&mut self.agreement.agreed, agreed) != agreed {
            self.event(Event::VersionsAgreed { protocol: agreed.protocol, rules: agreed.rules });
        }
        Ok(())
    }

    pub(crate) fn follow_versions(&mut self) {
        if let Err(why) = self.read_versions() {
            self.stop(Stop::Outdated { why });
        }
    }

    /// At a tick: proposes this node's announcement or a higher agreement, if one is due.
    pub(crate) fn tend_versions(&mut self, now: Now) {
        let store = &self.rooms.store.state;
        let has_changed = store.catalogue_changed() != self.agreement.tended;
        if now.mono < self.agreement.due && !has_changed
            || self.refused_entry.is_some()
            || self.consensus.leader().is_none()
        {
            return;
        }
        self.agreement.due = now.mono + self.config.limits.lease;
        self.agreement.tended = store.catalogue_changed().min(store.applied());
        let config = &self.config;
        let edit = store.versions_edit(
            config.slot,
            config.versions,
            config.limits.capacity,
            config.limits.budget.bytes(),
            config.single,
        );
        self.agreement.is_open = edit.is_some();
        if let Some(edit) = edit {
            // A proposal that is refused or lost is made again.
            let _ = self.consensus.propose(now, Room::Store, Op::Edit(edit).encode());
        }
    }
}
