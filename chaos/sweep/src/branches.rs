//! Learns the situations besides the usual order: the first order, the one after another, and the same one twice.
//!
//! An application may create something on first use, or take another way once its stock is gone. Those writes need faults too.

use crate::account::has_effect;
use crate::baseline::{PAIRS, RUNS_ALIKE, names};
use crate::check::Store;
use crate::runs::{Ran, Runner};
use crate::shell::Exit;
use crate::situation::{Orders, Situation};
use crate::trace::Usual;
use plait_control::aim::{Branch, Kind, Request};
use plait_control::fail::Res;
use std::collections::BTreeSet;

/// A branch with more writes of its own gets no cases. Such a run fills a cold cache.
pub(crate) const OWN_WRITES_MAX: usize = 20;

/// What the orders of one branch do.
pub(crate) struct Path {
    /// The requests that each of its references has sent.
    pub requests: Vec<Request>,
    /// The keys of the writes among them that the usual order does not send.
    pub own_writes: BTreeSet<u32>,
    pub usual: Usual,
}

/// The requests about data, each with whether it has found or changed anything.
fn course(requests: &[Request]) -> Vec<(u32, bool)> {
    requests.iter().filter(|it| it.kind > Kind::Rollback).map(|it| (it.key, it.yields > 0)).collect()
}

impl Runner<'_> {
    /// The keys of the writes among these requests that have no cases so far.
    fn own_writes(&self, requests: &[Request]) -> BTreeSet<u32> {
        let with_cases = self.baseline.keys_with_cases();
        let is_own = |it: &&Request| {
            has_effect(it) && self.account.is_open(it, &with_cases, &self.naming) && !self.is_left_out(it)
        };
        requests.iter().filter(is_own).map(|write| self.naming.present_key(write)).collect()
    }

    /// True if a run of a branch shows that the branch needs cases. An assignment is graded on each way that it takes.
    fn needs_cases(&self, branch: Branch, ran: &Ran) -> bool {
        let named = &self.options.cases;
        let is_wanted = named.is_empty() || named.iter().any(|case| case.branch == branch);
        let is_other_way =
            self.options.rubric.is_some() && course(&ran.requests) != course(&self.baseline.requests);

        is_wanted
            && ran.successes() > 0
            && (is_other_way || (1..=OWN_WRITES_MAX).contains(&self.own_writes(&ran.requests).len()))
    }

    async fn learn_branch(&mut self, branch: Branch) -> Res<()> {
        let situation = Situation { branch, orders: Orders::One };
        let mut runs = Vec::new();
        for _ in 0..RUNS_ALIKE {
            let ran = self.reference_run(situation).await?;
            if !self.needs_cases(branch, &ran) {
                return Ok(());
            }
            runs.push(ran);
        }

        let sent_by_all =
            runs.iter().map(|ran| names(&ran.requests)).reduce(|a, b| &a & &b).unwrap_or_default();
        let mut requests = runs[0].requests.clone();
        requests.retain(|it| sent_by_all.contains(&(it.key, it.nth)));

        let mut usual = self.usual_of(&Vec::from_iter(&runs));
        usual.overwritten.clone_from(&self.baseline.usual.overwritten);
        let own_writes = self.own_writes(&requests);
        self.baseline.branches.insert(branch, Path { requests, own_writes, usual });

        runs.into_iter().for_each(|ran| self.checker.add(ran.effect));
        if branch == Branch::First && !self.has_rules() {
            for _ in 0..PAIRS {
                self.take_reference(situation.with(Orders::Two)).await?;
            }
        }
        Ok(())
    }

    pub fn usual_of(&self, runs: &[&Ran]) -> Usual {
        Usual::of(runs, |store| !store.name.is_empty() && self.ignores(&store.rows()))
    }

    /// `first` is the warm-up, and `next` an order that has followed another without `--reset` and `--before`.
    pub async fn learn_branches(&mut self, first: &Ran, next: Option<&Ran>) -> Res<()> {
        if self.first_start.is_some() && self.needs_cases(Branch::First, first) {
            // Resets will remove the warm-up's order and put it back, which makes no second copy.
            self.census.forget(first.orders[0].number);
            self.learn_branch(Branch::First).await?;
        }
        if next.is_some_and(|next| self.needs_cases(Branch::Next, next)) {
            self.learn_branch(Branch::Next).await?;
        }
        Ok(())
    }

    /// True if a repeat is just another order. Two of them at once are then an ordinary race.
    fn is_stored_again(&self, repeated: &Ran) -> bool {
        let usual = &self.baseline.usual.copies;
        let is_doubled =
            |(store, count): (&Store, &usize)| repeated.orders[0].copies.get(store) == Some(&(2 * count));
        if !usual.is_empty() {
            return usual.iter().all(is_doubled);
        }

        let two = Situation::USUAL.with(Orders::Two);
        !self.has_rules() && self.checker.check_as(two, &repeated.effect, &|it| self.ignores(it)).is_none()
    }

    /// True if an order that has come twice has left no more than one.
    fn is_stored_once(&self, repeated: &Ran) -> bool {
        let mut usual = self.baseline.usual.copies.iter();
        let has_usual_copies =
            usual.all(|(store, count)| repeated.orders[0].copies.get(store) == Some(count));

        has_usual_copies && (self.has_rules() || self.mismatch(&repeated.effect.as_acknowledged(1)).is_none())
    }

    /// Learns what the same order leaves if it comes twice in a row, unless that is known.
    pub async fn know_repeat(&mut self) -> Res<()> {
        if self.baseline.repeated.is_none() {
            self.baseline.repeated = Some(self.learn_repeat().await?);
        }
        Ok(())
    }

    /// Places one order twice in a row. `Err` says why it is of no use to place one twice at once.
    async fn learn_repeat(&mut self) -> Res<Result<Usual, &'static str>> {
        if self.options.has_checks() && !self.options.reset && self.options.rubric.is_none() {
            return Ok(Err("a repeated order could break a check for good; use --reset"));
        }

        let ran = self.reference_run(Situation::REPEATED).await?;
        if ran.orders[0].exit != Exit::Done || ran.has_hung() || self.has_open_job(&ran) {
            return Ok(Err("a repeated order does not come to its end even without a race"));
        }
        if self.is_stored_again(&ran) {
            return Ok(Err("a repeated order is stored again even without a race"));
        }
        if self.broken(ran.orders[0].number).await?.is_some() {
            return Ok(Err("a repeated order breaks a check even without a race"));
        }

        self.baseline.stores_repeat_once = self.is_stored_once(&ran);
        let usual = self.usual_of(&[&ran]);
        self.checker.add(ran.effect);
        Ok(Ok(usual))
    }
}
