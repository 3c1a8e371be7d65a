//! Loss: the cache may lose confirmed writes in `async` databases, but each loss must be reported or bounded.
//!
//! Why it must hold: if a primary is still running when its term ends, it knows which of its *waves* (groups
//! of changes) were committed. So it reports the exact number of lost writes. A killed primary cannot report
//! anything. But a primary stops running commands once a wave has been uncommitted for [`OPEN_TIME_MAX`], so
//! all its lost writes were confirmed within a period of that length.

use plait_base::{Slot, Term};
use plait_replica::cache::{Loss, OPEN_TIME_MAX};
use std::collections::{BTreeMap, BTreeSet};

/// `OPEN_TIME_MAX` as measured by the simulator's clock. It includes a margin because a node's clock may be 1
/// % slow.
const SPAN_NS_MAX: u64 = OPEN_TIME_MAX.as_nanos() as u64 * 102 / 100;

#[derive(Debug, Default)]
pub struct Losses(BTreeMap<Term, Primary>);

/// The record of one cache primary during one term.
#[derive(Debug)]
struct Primary {
    slot: Slot,
    /// The confirmed writes, in order: (unique element written, confirmation time).
    confirmed: Vec<(u64, u64)>,
    /// Number of unanswered writes. The node may have sent an answer that did not arrive.
    unknown: u64,
    reported: Option<u64>,
    /// True if the primary's process has ended.
    has_ended: bool,
}

impl Losses {
    pub fn primary(&mut self, slot: Slot, term: Term) {
        self.0.insert(
            term,
            Primary { slot, confirmed: Vec::new(), unknown: 0, reported: None, has_ended: false },
        );
    }

    /// Notes that a new process of this node has started.
    pub fn started(&mut self, slot: Slot) {
        self.0.values_mut().for_each(|primary| primary.has_ended |= primary.slot == slot);
    }

    pub fn reported(&mut self, loss: &Loss) {
        if let Some(primary) = self.0.get_mut(&loss.term).filter(|_| loss.is_certain) {
            primary.reported = Some(loss.writes);
        }
    }

    /// Notes a write to this node. `confirmed_ns` is `None` if its outcome is unknown.
    pub fn written(&mut self, slot: Slot, element: u64, confirmed_ns: Option<u64>) {
        let Some(primary) = self.0.values_mut().rfind(|primary| primary.slot == slot) else { return };
        match confirmed_ns {
            Some(at) => primary.confirmed.push((element, at)),
            None => primary.unknown += 1,
        }
    }

    /// Compares the reported losses with the elements that exist at the end of the run.
    pub fn check(&self, there: &BTreeSet<u64>) -> Result<(), String> {
        for (term, Primary { slot, confirmed, unknown, reported, has_ended }) in &self.0 {
            let lost: Vec<u64> =
                confirmed.iter().filter(|(element, _)| !there.contains(element)).map(|(_, at)| *at).collect();
            let missing = lost.len() as u64;
            if let Some(counted) = reported.or((!has_ended).then_some(0))
                && !(missing..=missing + unknown).contains(&counted)
            {
                return Err(format!(
                    "{missing} writes that {slot} acknowledged in term {term} are lost, but it reported {counted}"
                ));
            }
            if let Some((first, (_, last))) = lost.first().zip(confirmed.last())
                && last - first > SPAN_NS_MAX
            {
                let ms = (last - first) / 1_000_000;
                return Err(format!(
                    "{slot} acknowledged writes in term {term} for {ms} ms after it had acknowledged a write that is lost"
                ));
            }
        }
        Ok(())
    }
}
