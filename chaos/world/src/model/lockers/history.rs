//! The checks of `lockers` that need whole transactions: what a first plain read must see, and why a COMMIT may be refused.

use crate::invariant::law::Lock;
use plait_base::Slot;
use std::collections::{BTreeMap, BTreeSet};

/// A read asks for the receipts of so many earlier transactions.
pub const RECEIPTS_READ: i64 = 30;

/// The times count the events of the workload.
#[derive(Debug)]
pub struct Transaction {
    slot: Slot,
    began: u64,
    /// All locks that it may have, and the number of those before its last statement.
    pub reach: Vec<Lock>,
    pub earlier_reach: usize,
    pub may_be_firm: bool,
    /// True if keys that it has passed are certified, although nobody waits for them: with SKIP LOCKED at SERIALIZABLE, or
    /// at READ COMMITTED while searches ask no other node.
    pub has_skipped: bool,
    /// The locks that it certainly has, and whether one of them is firm.
    pub locks: Vec<Lock>,
    pub is_firm: bool,
    pub has_receipt: bool,
    /// The receipts that its first plain read has not seen, and the locks that it had by then.
    pub missed: Option<(BTreeSet<i64>, Vec<Lock>)>,
    /// The arrival of the request that may commit it, and the end of that request if its outcome is known.
    commit_sent: Option<u64>,
    acknowledged: Option<u64>,
    /// True if its client has not learnt its outcome.
    is_lost: bool,
}

#[derive(Default)]
pub struct History {
    now: u64,
    pub transactions: BTreeMap<i64, Transaction>,
}

fn conflicts(a: &[Lock], b: &[Lock]) -> bool {
    a.iter().any(|first| b.iter().any(|second| first.conflicts(second)))
}

impl History {
    pub fn tick(&mut self) -> u64 {
        self.now += 1;
        self.now
    }

    pub fn enter(&mut self, txn: i64, slot: Slot) -> &mut Transaction {
        let began = self.now;
        self.transactions.entry(txn).or_insert_with(|| Transaction {
            slot,
            began,
            reach: Vec::new(),
            earlier_reach: 0,
            may_be_firm: false,
            has_skipped: false,
            locks: Vec::new(),
            is_firm: false,
            has_receipt: false,
            missed: None,
            commit_sent: None,
            acknowledged: None,
            is_lost: false,
        })
    }

    pub fn send_commit(&mut self, txn: i64, slot: Slot) {
        self.enter(txn, slot).commit_sent = Some(self.now);
    }

    /// Checks the receipts that a first plain read has seen. It was sent at `asked`.
    pub fn read(&mut self, txn: i64, asked: u64, seen: &BTreeSet<i64>) -> Result<(), String> {
        let least = txn - RECEIPTS_READ;
        let unseen = self.transactions.range(least..).filter(|(other, _)| !seen.contains(other));
        let mut missed = BTreeSet::new();

        for (other, it) in unseen.filter(|(other, it)| it.has_receipt && **other != txn) {
            if it.acknowledged.is_some_and(|at| at < asked) {
                return Err(format!(
                    "the first plain read misses transaction {other}, which was acknowledged before"
                ));
            }
            missed.extend(it.commit_sent.map(|_| *other));
        }

        let own = self.transactions.get_mut(&txn).expect("it has asked");
        own.missed = Some((missed, own.locks.clone()));
        Ok(())
    }

    /// Notes a commit. Of two holders of a lock, the one that has read under it must have seen the other one's commit.
    pub fn committed(&mut self, txn: i64) -> Result<(), String> {
        let now = self.tick();
        self.transactions.get_mut(&txn).expect("it has asked").acknowledged = Some(now);

        let committed =
            || self.transactions.range(txn - 2 * RECEIPTS_READ..).filter(|(_, it)| it.acknowledged.is_some());
        for (reader, it) in committed().filter(|(_, it)| it.is_firm) {
            let Some((missed, locks)) = &it.missed else { continue };
            let mut holders =
                committed().filter(|(other, _)| missed.contains(other) && [*reader, **other].contains(&txn));
            if let Some((other, _)) = holders.find(|(_, other)| conflicts(locks, &other.locks)) {
                return Err(format!(
                    "transaction {reader} has read under its lock, and misses the earlier holder {other}"
                ));
            }
        }
        Ok(())
    }

    /// Notes a transaction that has ended without a commit, or with `is_lost` one whose outcome is unknown.
    pub fn ended(&mut self, txn: i64, is_lost: bool) {
        match self.transactions.get_mut(&txn) {
            Some(it) if it.acknowledged.is_some() => {}
            Some(it) if is_lost && it.commit_sent.is_some() => it.is_lost = true,
            _ => drop(self.transactions.remove(&txn)),
        }
    }

    /// Checks that a COMMIT which has lost a conflict had a rival. The sessions of one node would have waited instead.
    pub fn refused(&self, txn: i64) -> Result<(), String> {
        let own = &self.transactions[&txn];
        let is_rival = |it: &Transaction| {
            let could_wait = it.slot == own.slot && !it.is_lost && !it.has_skipped && !own.has_skipped;
            let may_have_won = it.commit_sent.is_some() && it.acknowledged.is_none_or(|at| at > own.began);
            may_have_won
                && it.may_be_firm
                && !could_wait
                && !std::ptr::eq(it, own)
                && conflicts(&own.reach, &it.reach)
        };

        if self.transactions.values().any(is_rival) {
            return Ok(());
        }
        Err("its COMMIT is refused, but no transaction of another node has had a conflicting lock".to_owned())
    }
}
