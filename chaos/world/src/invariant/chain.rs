//! Equal hash chains: two nodes at the same seqno have the same state, and have applied the same operations.
//!
//! Why it must hold: the chain at seqno n depends only on the log up to n, and no two nodes apply different entries at
//! the same index. It makes no difference how often a node restarted, or whether it installed a checkpoint or a
//! snapshot. And each proposal has one position: a second copy is answered with the first verdict and changes nothing.

use super::Look;
use plait_base::{ProposalId, Slot, draw};
use std::collections::BTreeMap;

#[derive(Debug, Default)]
pub struct Chains {
    /// Maps each seqno to its chain hash and the first node that reported the hash.
    seen: BTreeMap<u64, (u64, Slot)>,
    /// Number of times that a node reported a seqno already reported by another node.
    pub compared: u64,
    last: [(u32, u64); 3],
    /// Maps each seqno to its operation, as first reported by any node.
    orders: BTreeMap<u64, Order>,
    /// Seqno of each proposal.
    place: BTreeMap<ProposalId, u64>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Order {
    index: u64,
    id: ProposalId,
    verdict: u64,
}

impl Chains {
    /// Checks that node `slot` agrees with the other nodes on the seqno and verdict of operation `id` in log
    /// entry `index`.
    pub fn ordered(
        &mut self,
        slot: Slot,
        seqno: u64,
        index: u64,
        id: ProposalId,
        verdict: &str,
    ) -> Result<(), String> {
        let place = *self.place.entry(id).or_insert(seqno);
        if place != seqno {
            return Err(format!(
                "{slot} applies the proposal {id} twice: as write {place}, and again as write {seqno}"
            ));
        }
        let order = Order { index, id, verdict: draw::stream(verdict) };
        match *self.orders.entry(seqno).or_insert(order) {
            first if first == order => Ok(()),
            first => Err(format!(
                "at seqno {seqno} {slot} has {id} of entry {index} ({verdict}), and another node had {} of entry {}{}",
                first.id,
                first.index,
                if first.verdict == order.verdict { "" } else { " with another verdict" },
            )),
        }
    }

    /// Keeps only this many of the newest operations.
    pub fn keep(&mut self, newest: usize) {
        super::keep(&mut self.seen, newest);
        while self.orders.len() > newest
            && let Some((_, order)) = self.orders.pop_first()
        {
            self.place.remove(&order.id);
        }
    }

    pub fn look(&mut self, look: &Look) -> Result<(), String> {
        let seqno = look.status.seqno.0;
        let chain = u64::from_str_radix(&look.status.chain, 16)
            .map_err(|_| format!("{} shows the chain '{}'", look.slot, look.status.chain))?;
        let again =
            std::mem::replace(&mut self.last[look.slot.at()], (look.life, seqno)) == (look.life, seqno);
        match *self.seen.entry(seqno).or_insert((chain, look.slot)) {
            (first, who) if first == chain => {
                self.compared += u64::from(!again && who != look.slot);
                Ok(())
            }
            (first, who) => Err(format!(
                "after write {seqno}, the nodes' data differs: {who} has the hash {first:016x}, and {} has {chain:016x}",
                look.slot
            )),
        }
    }
}
