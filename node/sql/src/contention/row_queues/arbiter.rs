//! The leader's side of the row queues: holders, waiters and deadlocks.

use super::{Answer, Letter, Standing};
use plait_base::{Mono, Seqno, Slot};
use plait_store::conflicts::LockMode;
use plait_store::key::Key;
use plait_store::zoo::{self, Bug};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

type Place = (plait_store::TableId, plait_store::key::Key);

/// A transaction: its node, and its number there.
type Id = (Slot, u64);

/// The queues of one leader.
#[derive(Debug, Default)]
pub struct Arbiter {
    lines: BTreeMap<Place, Line>,
    txns: BTreeMap<Id, Claim>,
    /// Time of each node's last letter.
    heard: [Mono; 3],
    /// A position that includes the commits of all transactions that have released their rows.
    released_at: Seqno,
    answers: Vec<(Slot, Answer)>,
}

/// The transactions that hold one row, and those that wait for it in the order of their arrival.
#[derive(Debug, Default)]
struct Line {
    holders: Vec<(Id, LockMode)>,
    waiters: Vec<(Id, LockMode)>,
}

#[derive(Debug, Default)]
struct Claim {
    held: BTreeSet<Place>,
    /// The rows that are still missing. The transaction stands in the line of the first one.
    missing: VecDeque<(Place, LockMode)>,
    /// Number of the newest request, and whether it was refused.
    number: u64,
    is_refused: bool,
    /// The transaction of the same node whose row lock this one waits for.
    waits_for: Option<u64>,
}

impl Line {
    /// The transactions that keep `id` from the row. A holder that wants a stronger mode goes before the waiters.
    fn blockers(&self, id: Id, mode: LockMode) -> impl Iterator<Item = Id> {
        let is_holder = self.holders.iter().any(|(holder, _)| *holder == id);
        let ahead = self.waiters.iter().take_while(move |(waiter, _)| !is_holder && *waiter != id);
        let rivals = self.holders.iter().chain(ahead).filter(move |(_, it)| !it.allows(mode));
        rivals.map(|(other, _)| *other).filter(move |other| *other != id)
    }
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
                    let wanted = rows.iter().map(|(table, key, mode)| ((*table, Key::from(&key[..])), *mode));
                    claim.missing = wanted.collect();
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

    /// Gives a transaction its missing rows, up to the first one for which it must wait.
    fn advance(&mut self, id: Id) {
        let claim = self.txns.get_mut(&id).expect("only known transactions advance");
        while let Some((place, mode)) = claim.missing.front() {
            let line = self.lines.entry(place.clone()).or_default();
            if line.blockers(id, *mode).next().is_some() {
                line.waiters.push((id, *mode));
                break;
            }
            line.waiters.retain(|(waiter, _)| *waiter != id);
            line.holders.push((id, *mode));
            claim.held.insert(place.clone());
            claim.missing.pop_front();
        }
        if self.victim(id).is_some() {
            self.refuse(id);
        }
    }

    /// The transactions for which one waits: in a line, or else on its node.
    fn awaited_by(&self, id: Id) -> Vec<Id> {
        let Some(claim) = self.txns.get(&id) else { return Vec::new() };
        match claim.missing.front() {
            Some((place, mode)) => self.lines[place].blockers(id, *mode).collect(),
            None => Vec::from_iter(claim.waits_for.map(|txn| (id.0, txn))),
        }
    }

    /// If `start` is in a cycle of waiting transactions: the first one from there on that stands in a line.
    fn victim(&self, start: Id) -> Option<Id> {
        // A long line for one row is common, and nobody waits for its last transaction if that holds nothing.
        let is_awaited = |claim: &Claim| !claim.held.is_empty() || claim.missing.is_empty();
        let is_reported =
            || self.txns.iter().any(|(id, it)| (id.0, it.waits_for) == (start.0, Some(start.1)));
        if !self.txns.get(&start).is_some_and(is_awaited) && !is_reported() || zoo::on(Bug::DeadlockUnseen) {
            return None;
        }

        let (mut path, mut seen) = (vec![(start, self.awaited_by(start))], BTreeSet::new());
        while let Some((_, others)) = path.last_mut() {
            match others.pop() {
                None => drop(path.pop()),
                Some(other) if other == start => {
                    return path.into_iter().map(|(id, _)| id).find(|id| !self.txns[id].missing.is_empty());
                }
                Some(other) if seen.insert(other) => path.push((other, self.awaited_by(other))),
                Some(_) => {}
            }
        }
        None
    }

    fn refuse(&mut self, id: Id) {
        self.txns.get_mut(&id).expect("it is in a cycle").is_refused = true;
        self.leave(id);
    }

    /// Ends a transaction's request. It keeps the rows that it has.
    fn leave(&mut self, id: Id) {
        if let Some(place) = self.leave_line(id) {
            self.serve(place);
        }
    }

    fn leave_line(&mut self, id: Id) -> Option<Place> {
        let (place, _) = std::mem::take(&mut self.txns.get_mut(&id)?.missing).pop_front()?;
        self.lines.get_mut(&place).expect("it stands in this line").waiters.retain(|(other, _)| *other != id);
        Some(place)
    }

    /// Forgets transactions, and gives their rows to the next ones in line.
    fn remove(&mut self, ids: Vec<Id>) {
        let mut places: BTreeSet<Place> = ids.iter().filter_map(|id| self.leave_line(*id)).collect();
        for id in ids {
            for place in self.txns.remove(&id).into_iter().flat_map(|claim| claim.held) {
                let line = self.lines.get_mut(&place).expect("a row that is held has a line");
                line.holders.retain(|(holder, _)| *holder != id);
                places.insert(place);
            }
        }
        places.into_iter().for_each(|place| self.serve(place));
    }

    /// Gives a row to each of its waiters that can have it now.
    fn serve(&mut self, place: Place) {
        while let Some(line) = self.lines.get(&place) {
            let free = line.waiters.iter().find(|(id, mode)| line.blockers(*id, *mode).next().is_none());
            match free.map(|(id, _)| *id) {
                Some(next) => {
                    self.advance(next);
                    self.answer(next);
                }
                None if line.holders.is_empty() => drop(self.lines.remove(&place)),
                None => break,
            }
        }
    }

    #[cfg(test)]
    pub(super) fn is_empty(&self) -> bool {
        self.lines.is_empty() && self.txns.is_empty()
    }
}
