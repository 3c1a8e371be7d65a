//! The end of a sweep. It waits for late work, counts everything again, and names what no case has covered.

use crate::cases::{Fate, Tried};
use crate::check::Store;
use crate::judge::{Damage, miscounted};
use crate::runs::{LOOK_AGAIN, Ran, Runner};
use crate::situation::Situation;
use crate::trace::{code, targets, writes_to};
use plait_control::aim::{Change, Client, Request};
use plait_control::context::Step;
use plait_control::fail::Res;
use plait_control::text::{self, counted};
use std::collections::BTreeSet;
use std::time::{Duration, Instant};
use tokio::time::sleep;

/// A rare write is background if the idle application sends it again within this time.
const PERIOD_MAX: Duration = Duration::from_secs(35);

fn is_lost(ran: &Ran) -> bool {
    ran.harm.as_ref().is_some_and(|harm| harm.damage == Damage::Lost)
}

impl Runner<'_> {
    /// Judges a case again, by the copies that its orders have now.
    fn recount(&self, tried: &mut Tried) {
        // Production does not restart a worker just because a job is missing.
        let is_restarted = |ran: &Ran| {
            ran.other_harm.is_none() && ran.given_up_at.is_some_and(|it| it < self.stage.starts())
        };
        let needs_restart = tried.runs.first().is_some_and(is_restarted);

        let mut has_changed = false;
        for ran in tried.runs.iter_mut().filter(|ran| ran.hit().is_some() && !ran.is_given_up) {
            if !self.options.prepares() && !needs_restart {
                ran.watched = ran.watched.map(|(since, _)| (since, Instant::now()));
            }
            let stores = || self.baseline.usual.copies.keys();
            let is_unchanged = ran.orders.iter().all(|it| {
                stores().all(|store| it.copies.get(store) == self.census.copies(it.number).get(store))
            });
            let is_delivered = ran.is_deferred && !ran.is_mixed && !self.awaits_job(ran);
            if is_unchanged && !is_delivered {
                continue;
            }

            has_changed = true;
            if needs_restart && is_lost(ran) {
                ran.harm =
                    Some(Damage::Lost.told(
                        "the order is acknowledged, but not stored until the worker is restarted again",
                    ));
                continue;
            }

            ran.orders.iter_mut().for_each(|order| order.copies = self.census.copies(order.number).clone());
            if ran.harm.is_none() || is_lost(ran) {
                ran.harm = self.harm_to_copies(ran).or(ran.other_harm.clone());
                ran.is_mixed = true;
                ran.differences.clear();
            }
        }

        if has_changed {
            (tried.fate, tried.why) = self.fate(&tried.runs);
            tried.is_late = true;
        }
    }

    /// True if work of this run may still come: its order is missing, or its job was not acknowledged.
    fn is_open(&self, ran: &Ran, is_invalid: bool) -> bool {
        let is_owed =
            |(write, found, usual): (&Request, usize, usize)| found < usual && self.account.is_owed(write);
        let is_unfinished = || ran.successes() > 0 && self.baseline.usual.counted(&ran.requests).any(is_owed);
        let has_time = ran.watched.is_some_and(|(since, _)| since.elapsed() < self.options.wait_limit);
        has_time
            && (is_lost(ran) && !ran.is_gone() && !self.options.prepares()
                || ran.is_deferred && self.awaits_job(ran)
                || self.baseline.has_queue && !is_invalid && is_unfinished())
    }

    /// Lets the application idle for a moment, and returns what it has sent.
    pub async fn idle(&mut self) -> Res<Vec<Request>> {
        sleep(LOOK_AGAIN).await;
        let requests = self.stage.proxy.take().await?.requests;
        self.count(&requests, false).await.map(|_| requests)
    }

    async fn await_late_work(&mut self, cases: &mut [Tried], step: &Step<'_>) -> Res<()> {
        let mut ends = Instant::now() + self.window().await?;
        loop {
            let requests = self.idle().await?;
            self.account.enter(&requests);
            self.account.book(&self.baseline.usual, &requests, 0);
            cases.iter_mut().filter(|_| self.counts_orders()).for_each(|tried| self.recount(tried));

            let is_invalid = cases.iter().any(|tried| tried.fate == Fate::Harmful);
            let open = cases
                .iter()
                .flat_map(|tried| &tried.runs)
                .filter(|ran| self.baseline.works_later && self.is_open(ran, is_invalid));
            let Some(order) = open.map(|ran| ran.orders[0].number).next_back() else {
                if Instant::now() >= ends {
                    return Ok(());
                }
                continue;
            };

            // A job that has just left its queue is not done yet.
            ends = ends.max(Instant::now() + self.baseline.short_wait);
            step.now(&format!(
                "a queue may deliver a job again; waiting for up to {} (--wait-limit)",
                text::span(self.options.wait_limit)
            ));
            if self.baseline.settle_works {
                self.stage.settle(order, true).await?;
            }
        }
    }

    /// True if a write goes only to data that is not compared.
    pub fn is_left_out(&self, write: &Request) -> bool {
        let is_ignored =
            |store: Store| self.ignores(&store.rows()) || self.gauge.background.stores.contains(&store);
        !self.has_rules() && !write.targets.is_empty() && targets(write, &self.naming).all(is_ignored)
    }

    /// The writes that have had no fault, each with the times that it has come. A sweep of named cases claims only those.
    pub fn open_writes(&self) -> Vec<(Request, u64)> {
        let mut open = self.account.open(&self.baseline.keys_with_cases(), &self.naming);
        open.retain(|(write, _)| !self.is_left_out(write) && self.options.cases.is_empty());
        open
    }

    /// Waits for the idle application to send the rare writes too. A sweep that is invalid anyway takes that for granted.
    async fn excuse_periodic_writes(&mut self, is_invalid: bool) -> Res<()> {
        let runs = self.orders_made;
        let may_be_periodic = |(write, times): &(Request, u64)| {
            !write.names_order && write.client != Client::Command && 2 * times <= runs
        };
        if !self.baseline.works_later || !self.open_writes().iter().all(may_be_periodic) {
            return Ok(());
        }

        if is_invalid {
            let open = self.open_writes();
            self.account.enter_idle(open.iter().map(|(write, _)| write));
        }

        let began = Instant::now();
        while !self.open_writes().is_empty() && began.elapsed() < PERIOD_MAX.min(self.options.wait_limit) {
            let requests = self.idle().await?;
            self.account.enter_idle(&requests);
        }
        Ok(())
    }

    /// True if each repeat of this write adds to the operation's effect, and no count of orders would show that.
    fn is_lasting(&self, write: &Request) -> bool {
        let is_measured =
            self.checker.stores().any(|it| writes_to(write, it, &self.naming) && !self.ignores(&it.rows()));
        let is_counted = write.names_order && self.counts_orders();
        is_measured && !is_counted && matches!(write.change, Change::Adds | Change::Accumulates)
    }

    /// The harm that has come after its run, and that the count of a case's orders does not show.
    async fn late_harm(&mut self, cases: &[Tried]) -> Res<Option<String>> {
        let faulted: BTreeSet<u64> =
            cases.iter().flat_map(|it| &it.runs).flat_map(|ran| &ran.orders).map(|it| it.number).collect();
        let mut others =
            self.census.orders().filter(|order| self.counts_orders() && !faulted.contains(order));
        if let Some(harm) = others.find_map(|order| {
            miscounted(&self.baseline.usual.copies, self.census.copies(order), false, |_| true)
        }) {
            return Ok(Some(format!("after a run without a fault, {}", harm.clause)));
        }
        drop(others);

        for order in faulted
            .into_iter()
            .filter(|_| self.baseline.works_later && !self.options.prepares())
            .collect::<Vec<_>>()
        {
            if let Some(harm) = self.broken(order).await? {
                return Ok(Some(format!("at the end, {}", harm.clause)));
            }
        }
        let extra = self
            .baseline
            .usual
            .writes
            .iter()
            .find(|(write, _)| self.account.late_repeats(write) > 0 && self.is_lasting(write));
        if let Some((write, _)) = extra.filter(|_| !self.has_rules()) {
            return Ok(Some(format!(
                "{} was committed again after its run, so a job may have run twice",
                code(&write.shape)
            )));
        }
        if self.has_rules() {
            return Ok(None);
        }
        let changed = self.gauge.survey(&self.naming).await?;
        let table = changed.iter().find(|it| !self.subject.accepted.leaves_out("table", it));
        Ok(table.map(|table| format!("{} has changed, although no request has named it", code(table))))
    }

    /// Waits for late work, and takes the last reference.
    pub async fn count_again(&mut self, cases: &mut [Tried], step: &Step<'_>) -> Res<()> {
        self.await_late_work(cases, step).await?;
        if self.checker.has_clocks() && !self.has_rules() {
            self.take_reference(Situation::USUAL).await?;
        }
        Ok(())
    }

    /// Returns the doubts, once each case has its last fate. A sweep that `is_invalid` anyway is spared some of them.
    pub async fn doubts(&mut self, cases: &[Tried], is_invalid: bool) -> Res<Vec<String>> {
        let mut doubts = std::mem::take(&mut self.baseline.doubts);
        self.excuse_periodic_writes(is_invalid).await?;
        if !is_invalid {
            doubts.extend(self.late_harm(cases).await?);
            if !self.has_rules() && cases.iter().flat_map(|tried| &tried.runs).any(|ran| ran.is_mixed) {
                doubts.push(
                    "an order came after its case, so it was counted, but not compared; raise --wait-limit"
                        .to_owned(),
                );
            }
        }

        doubts.extend(self.unread_connections().await?);
        Ok(doubts)
    }

    /// A doubt for each reason why the doors could not read a connection.
    pub async fn unread_connections(&self) -> Res<Vec<String>> {
        let unread = self.stage.proxy.take().await?.unread;
        Ok(unread
            .iter()
            .map(|(why, n)| format!("{} could not be read: {why}", counted(*n, "connection")))
            .collect())
    }
}
