//! Decides how long a case waits for late work, by what is left of its job in the data.

use crate::check::{Area, Store};
use crate::data::Copies;
use crate::judge::Damage;
use crate::runs::{Ran, Runner};
use plait_control::aim::{Client, Failure, Kind, Request};
use std::time::Duration;

impl Ran {
    /// True if a job has left its queue, no process can know of it, and no data is left that could bring it back.
    pub fn is_gone(&self) -> bool {
        let Some(at) = self.hit() else { return false };
        let hit = &self.requests[at];
        let is_dropped =
            hit.has_timed_out || matches!(hit.failure, Some(Failure::AnswerLost | Failure::Crash));
        let may_know = |it: &Request| {
            it.kind > Kind::Rollback
                && it.client != Client::Command
                && (it.names_order || it.client != hit.client)
        };
        let stores = self.effect.stores();

        hit.is_poll
            && is_dropped
            && !self.requests[..at].iter().any(may_know)
            && !stores.is_empty()
            && stores.iter().all(|store| store.area == Area::Messages)
            && self.orders.iter().all(|order| order.copies.is_empty())
    }
}

impl Runner<'_> {
    /// The longest wait for a harm to pass.
    pub fn patience(&self, damage: Damage) -> Duration {
        if self.proved.contains(&damage) {
            self.baseline.short_wait.min(self.options.wait_limit)
        } else {
            self.options.wait_limit
        }
    }

    /// The stores that have an order, although none usually stays there: a queue, or a list of jobs to retry.
    fn queues<'a>(&'a self, copies: &'a Copies) -> impl Iterator<Item = &'a Store> {
        copies.keys().filter(|store| {
            self.baseline.has_queue && store.area != Area::Files && !self.baseline.usual.named.contains(store)
        })
    }

    pub fn has_open_job(&self, ran: &Ran) -> bool {
        ran.orders.iter().any(|order| self.queues(&order.copies).next().is_some())
    }

    /// True if an order of this run is in a queue now, and may still be delivered.
    pub fn awaits_job(&self, ran: &Ran) -> bool {
        let copies = ran.orders.iter().filter_map(|order| self.gauge.copies.get(&order.number));
        copies.flat_map(|it| self.queues(it)).any(|store| !self.dead_ends.contains(store))
    }

    /// True if a lost order has decided the verdict.
    pub fn is_decided(&self) -> bool {
        self.proved.contains(&Damage::Lost) && self.counts_orders()
    }

    /// True if a job may be left to the last count, because no reset removes it.
    fn may_defer(&self) -> bool {
        self.is_decided() && !self.options.prepares()
    }

    /// True if the next reset may remove a job that has stored nothing yet. Its case then shows nothing.
    fn may_abandon(&self, ran: &Ran) -> bool {
        let is_asked_for = self.options.all || !self.options.cases.is_empty();
        self.is_decided() && self.options.reset && !is_asked_for && ran.lacks_work
    }

    /// The time for which a harm of a case is given the chance to pass. No other case runs meanwhile, so that
    /// a job which is delivered again meets no second failure.
    pub fn time_to_pass(&self, ran: &Ran) -> Duration {
        match ran.harm.as_ref().map(|harm| harm.damage) {
            _ if !self.baseline.works_later || ran.is_gone() => Duration::ZERO,
            None | Some(Damage::Lost) if self.awaits_job(ran) && self.may_defer() => Duration::ZERO,
            Some(Damage::Lost) if self.awaits_job(ran) && self.may_abandon(ran) => Duration::ZERO,
            None | Some(Damage::Lost) if self.awaits_job(ran) => self.options.wait_limit,
            Some(damage @ (Damage::Lost | Damage::Broken(_))) => self.patience(damage),
            // A worker keeps looking at a job that it may not take yet.
            None if self.baseline.has_queue && !ran.is_quiet => self.patience(Damage::Stuck),
            None if self.baseline.has_queue
                && (ran.lacks_work || !ran.differences.is_empty() && !self.has_rules()) =>
            {
                self.baseline.short_wait
            }
            _ => Duration::ZERO,
        }
    }

    /// Notes what the wait for a case has shown.
    pub fn end_wait(&mut self, ran: &mut Ran) {
        ran.is_deferred = self.awaits_job(ran) && self.may_defer();
        ran.is_abandoned = self.awaits_job(ran) && self.may_abandon(ran);
        ran.harm.take_if(|_| ran.is_abandoned);
        if ran.waited() < self.options.wait_limit && !ran.is_gone() {
            return;
        }

        let copies = ran.orders.iter().filter_map(|order| self.gauge.copies.get(&order.number));
        let queues: Vec<Store> = copies.flat_map(|it| self.queues(it)).cloned().collect();
        self.dead_ends.extend(queues);
        self.proved.extend(ran.harm.iter().map(|harm| harm.damage).filter(|it| *it != Damage::Hung));
        ran.given_up_at = ran.lacks_work.then(|| self.stage.starts());
    }
}
