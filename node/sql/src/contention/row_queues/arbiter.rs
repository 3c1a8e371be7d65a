//! The leader's side of the row queues: holders, waiters and deadlocks.

use super::{Answer, Letter, Standing};
use plait_base::{Mono, Seqno, Slot};
use plait_store::key::Key;
use plait_store::zoo::{self, Bug};
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

type Place = (plait_store::TableId, plait_store::key::Key);

/// A transaction: its node, and its number there.
type Id = (Slot, u64);

/// The queues of one leader.
#[derive(Debug, Default)]
pub struct Arbiter {
    /// For each row: its holder, followed by the transactions that wait for it.
    lines: BTreeMap<Place, VecDeque<Id>>,
    txns: BTreeMap<Id, Claim>,
    /// Time of each node's last letter.
    heard: [Mono; 3],
    /// A position that includes the commits of all transactions that have released their rows.
    released_at: Seqno,
    answers: Vec<(Slot, Answer)>,
}

#[derive(Debug, Default)]
struct Claim {
    held: Vec<Place>,
    /// The rows that are still missing. The transaction stands in the line of the first one.
    missing: VecDeque<Place>,
    /// Number of the newest request, and whether it was refused.
    number: u64,
    is_refused: bool,
    /// The transaction of the same node whose row lock this one waits for.
    waits_for: Option<u64>,
}

impl Arbiter {
    pub fn take(&mut self, now: Mono, from: Slot, letter: Letter) {
        self.heard[from.at()] = now;
        match letter {
            Letter::Ask { txn, number, rows } => {
                let id = (from, txn);
                let known = self.txns.entry(id).or_default().number;
                if number > known {
                    self.leave(id);
                    let claim = self.txns.get_mut(&id).expect("it was entered above");
                    claim.missing = rows.iter().map(|(table, key)| (*table, Key::from(&key[..]))).collect();
                    (claim.number, claim.is_refused, claim.waits_for) = (number, false, None);
                    self.advance(id);
                }
                self.answer(id);
            }
            Letter::Release { txn, applied } => {
                self.released_at = self.released_at.max(applied);
                self.remove(vec![(from, txn)]);
            }
            Letter::Alive { txns } => self.alive(from, txns.into_iter().collect()),
        }
    }

    /// At a tick: drops the transactions of each node that has sent nothing for `patience`.
    pub fn tick(&mut self, now: Mono, patience: Duration) {
        let is_silent = |id: &Id| now.since(self.heard[id.0.at()]) >= patience;
        self.remove(self.txns.keys().copied().filter(is_silent).collect());
    }

    /// Takes the answers, each with the node that it is for.
    pub fn answers(&mut self) -> Vec<(Slot, Answer)> {
        std::mem::take(&mut self.answers)
    }

    fn alive(&mut self, from: Slot, txns: BTreeMap<u64, Option<u64>>) {
        let (mut ended, mut waiting) = (Vec::new(), Vec::new());
        for (id, claim) in self.txns.range_mut((from, 0)..=(from, u64::MAX)) {
            claim.waits_for = txns.get(&id.1).copied().flatten();
            ended.extend((!txns.contains_key(&id.1)).then_some(*id));
            waiting.extend(claim.waits_for.map(|_| *id));
        }
        self.remove(ended);
        // The wait on a node may have completed a cycle.
        for id in waiting {
            if let Some(victim) = self.victim(id) {
                self.refuse(victim);
                self.answer(victim);
            }
        }
    }

    fn answer(&mut self, id: Id) {
        let claim = &self.txns[&id];
        let standing = match () {
            _ if claim.is_refused => Standing::Deadlock,
            _ if claim.missing.is_empty() => Standing::Granted(self.released_at),
            _ => Standing::Queued(claim.missing.len() as u64),
        };
        self.answers.push((id.0, Answer { txn: id.1, number: claim.number, standing }));
    }

    /// Gives a transaction its missing rows, up to the first one that another transaction holds.
    fn advance(&mut self, id: Id) {
        let claim = self.txns.get_mut(&id).expect("only known transactions advance");
        while let Some(place) = claim.missing.front() {
            let line = self.lines.entry(place.clone()).or_default();
            if line.front() != Some(&id) {
                line.push_back(id);
                if line.len() > 1 {
                    break;
                }
                claim.held.push(place.clone());
            }
            claim.missing.pop_front();
        }
        if self.victim(id).is_some() {
            self.refuse(id);
        }
    }

    /// If `start` is in a cycle of waiting transactions: the first one from there on that stands in a line.
    fn victim(&self, start: Id) -> Option<Id> {
        let (mut at, mut victim) = (start, None);
        for _ in 0..self.txns.len() {
            let claim = self.txns.get(&at)?;
            at = match claim.missing.front() {
                Some(place) => {
                    victim.get_or_insert(at);
                    self.lines[place][0]
                }
                None => (at.0, claim.waits_for?),
            };
            if at == start {
                return victim.filter(|_| !zoo::on(Bug::DeadlockUnseen));
            }
        }
        None
    }

    fn refuse(&mut self, id: Id) {
        self.leave(id);
        self.txns.get_mut(&id).expect("it is in a cycle").is_refused = true;
    }

    /// Ends a transaction's request. It keeps the rows that it has.
    fn leave(&mut self, id: Id) {
        let Some(claim) = self.txns.get_mut(&id) else { return };
        if let Some(place) = std::mem::take(&mut claim.missing).front() {
            self.lines.get_mut(place).expect("it stands in this line").retain(|other| *other != id);
        }
    }

    /// Forgets transactions, and gives each of their rows to the next one in its line.
    fn remove(&mut self, ids: Vec<Id>) {
        ids.iter().for_each(|id| self.leave(*id));
        let claims: Vec<Claim> = ids.iter().filter_map(|id| self.txns.remove(id)).collect();
        for place in claims.into_iter().flat_map(|claim| claim.held) {
            let line = self.lines.get_mut(&place).expect("a row that is held has a line");
            line.pop_front();
            let Some(next) = line.front().copied() else {
                self.lines.remove(&place);
                continue;
            };
            let claim = self.txns.get_mut(&next).expect("only known transactions stand in a line");
            claim.missing.pop_front();
            claim.held.push(place);
            self.advance(next);
            self.answer(next);
        }
    }

    #[cfg(test)]
    pub(super) fn is_empty(&self) -> bool {
        self.lines.is_empty() && self.txns.is_empty()
    }
}
