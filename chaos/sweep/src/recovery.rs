//! Sees that the application works again after a case, also when it has had the case's fault many times.

use crate::data::Reading;
use crate::judge::{Damage, Harm};
use crate::runs::{LOOK_AGAIN, Ran, Runner};
use crate::shell::Exit;
use crate::situation::Orders;
use crate::stage::Fault;
use plait_control::aim::{Branch, Change, Client, Failure, Kind, Order, Outcome, Request, Service};
use plait_control::fail::Res;
use plait_control::text;
use std::time::{Duration, Instant};
use tokio::time::sleep;

/// A fault comes so often without a restart, to see whether a pool runs out.
const REPEATS_MAX: usize = 32;
/// So many runs after a case follow each other without a pause. Each may only have met a closed connection.
const QUICK_RETRIES: usize = 3;
/// Only some processes of a server may be broken. So it must succeed this often in a row for each run that has failed.
const STREAK_PER_FAILURE: usize = 4;
const STREAK_MIN: usize = 2;
const STREAK_MAX: usize = 16;

pub(crate) type FaultKind = (Failure, Client, Service);

impl Fault {
    pub fn kind(self) -> FaultKind {
        (self.case.failure, self.client, self.service)
    }
}

/// The orders without a fault that have followed a run.
struct Next {
    /// The first that has worked, with the data after it, or else the last.
    outcome: Result<(Ran, Reading), Ran>,
    took: Duration,
    /// True if one before it was acknowledged, and is still not stored.
    has_lost_one: bool,
}

/// One run of a case, and what has followed it.
pub(crate) struct Episode {
    pub ran: Ran,
    /// False if neither a restart of the workers nor `--before` has made the application work again.
    pub is_alive: bool,
}

/// What has gone wrong in a run without a fault, as the rest of a sentence.
fn complaint(ran: &Ran) -> String {
    ran.orders[0].exit.failure().unwrap_or_else(|| "is acknowledged, but its work is not done".to_owned())
}

impl Runner<'_> {
    /// Places one order without a fault, and waits for its work until the time `ends`.
    async fn plain_order(&mut self, prepares: bool, ends: Instant) -> Res<Ran> {
        let orders = self.new_orders(Orders::One);
        if prepares && let Some(unprepared) = self.prepare(Branch::Usual, &orders).await? {
            return Ok(unprepared);
        }

        let (mut ran, before) = self.perform(Branch::Usual, &orders, None).await?;
        self.observe(&mut ran, &before).await?;

        let left = ends.saturating_duration_since(Instant::now());
        while ran.lacks_work && self.baseline.works_later {
            // Work that no queue has may be lost for good, as a message without a subscriber is. A later order may still work.
            let may_be_lost = self.counts_orders() && !self.has_open_job(&ran);
            let limit = if may_be_lost { left.min(2 * self.baseline.short_wait) } else { left };
            if !self.wait_on(&mut ran, limit).await? {
                break;
            }
            self.observe(&mut ran, &before).await?;
        }
        self.close(&ran).await.map(|()| ran)
    }

    /// Runs the command without a fault until it works. Returns the first run that has, with the data after it.
    /// `Err` has the last run if it does not work within `limit`.
    /// `has_failed` is true if the run before has failed without a fault.
    async fn recover(
        &mut self,
        prepares: bool,
        limit: Duration,
        has_failed: bool,
    ) -> Res<Result<(Ran, Reading), Ran>> {
        let began = Instant::now();
        let is_server = !self.stage.workers.is_empty() && !self.baseline.has_queue;
        let mut failures = usize::from(has_failed);
        let mut streak = 0;
        let mut first = None;

        loop {
            let ran = self.plain_order(prepares || first.is_some(), began + limit).await?;

            // A migration that is done has nothing left to write.
            let needs_work = self.baseline.works_later || !self.baseline.usual.copies.is_empty();
            if ran.successes() > 0 && !(ran.lacks_work && needs_work) {
                streak += 1;
                let success = first.take().unwrap_or_else(|| (ran, self.gauge.now.clone()));
                if is_server && streak < (failures * STREAK_PER_FAILURE).clamp(STREAK_MIN, STREAK_MAX) {
                    first = Some(success);
                    continue;
                }
                return Ok(Ok(success));
            }
            self.unstored.extend(ran.orders.iter().filter(|it| it.exit == Exit::Done).map(|it| it.number));
            failures += 1;
            streak = 0;

            let is_refused_schema =
                |it: &Request| it.change == Change::Schema && matches!(it.outcome, Outcome::Error(_));
            let is_lasting = failures >= QUICK_RETRIES && ran.requests.iter().any(is_refused_schema);
            if ran.successes() > 0
                && (!self.baseline.works_later || !self.counts_orders() || began.elapsed() >= limit)
                || is_lasting
                || began.elapsed() >= limit
                    && (failures >= QUICK_RETRIES || began.elapsed() >= self.options.command_limit)
                || self.stage.workers.iter().any(|it| it.has_quit())
            {
                return Ok(Err(ran));
            }
            sleep(if failures < QUICK_RETRIES {
                Duration::ZERO
            } else {
                LOOK_AGAIN.max(began.elapsed() / 10)
            })
            .await;
        }
    }

    /// Starts the workers again, and resets the data. Returns true if the application then works.
    pub async fn revive(&mut self) -> Res<bool> {
        for worker in &self.stage.workers {
            worker.start(&self.stage.proxy).await?;
            if worker.await_start(&self.stage.proxy).await.is_err() {
                return Ok(false);
            }
        }
        let limit = if self.stage.workers.is_empty() { Duration::ZERO } else { self.options.wait_limit };
        Ok(self.recover(true, limit.max(self.baseline.short_wait), false).await?.is_ok())
    }

    /// True if the trace ties a lasting failure to the case. Otherwise the sweep may just have used up the stock.
    fn is_cause(&self, case: &Ran, later: &Ran) -> bool {
        let counted = || self.baseline.usual_in(case.situation()).counted(&case.requests);
        let was_taken =
            |release: &Request| counted().any(|(it, found, _)| found > 0 && it.targets == release.targets);
        let has_left_lock = counted().any(|(it, found, usual)| found < usual && was_taken(it));
        has_left_lock
            || later.successes() > 0
            || later.has_hung()
            || later.requests.iter().all(|it| it.kind == Kind::Setup)
    }

    /// True if two runs are like a reference of two orders in a row.
    fn is_pair(&self, case: &Ran, next: &Ran) -> bool {
        let is_next =
            case.orders.len() == 1 && !case.is_given_up && case.orders[0].number + 1 == next.orders[0].number;
        is_next && !next.is_disturbed() && self.baseline.is_repeatable && self.options.before.is_none()
    }

    /// Waits for the orders that were passed over while the application recovered. Returns true if one is missing at the time `ends`.
    async fn stays_unstored(&mut self, ends: Instant) -> Res<bool> {
        loop {
            let copies = self.count(&[], false).await?;
            self.unstored
                .retain(|order| !copies.get(order).is_some_and(|it| self.baseline.usual.has_stored(it)));
            if self.unstored.is_empty() || Instant::now() >= ends {
                return Ok(!self.unstored.is_empty());
            }
            self.idle().await?;
        }
    }

    /// Places orders without a fault after a run, and then ends what is left of its fault.
    async fn next_order(&mut self, ran: &Ran) -> Res<Next> {
        // The wait for the case's own order counts, for the most part.
        let (began, patience) = (Instant::now() - ran.waited(), self.patience(Damage::Stuck));
        let limit = patience
            .saturating_sub(ran.waited())
            .max(patience / 5)
            .max(self.baseline.short_wait.min(patience));
        let prepares = !self.baseline.is_repeatable || matches!(ran.orders[0].exit, Exit::Unprepared(_));
        self.unstored.clear();
        let outcome = self.recover(prepares, limit, ran.hit().is_none() && ran.successes() == 0).await?;
        let took = began.elapsed();
        let has_lost_one =
            outcome.is_ok() && !self.unstored.is_empty() && self.stays_unstored(began + patience).await?;

        self.stage.proxy.order(Order::Writable).await?;
        if ran.requests.iter().any(|it| it.failure == Some(Failure::Silent)) {
            self.stage.await_quiet(self.baseline.short_wait).await?;
            self.idle().await?;
        }
        Ok(Next { outcome, took, has_lost_one })
    }

    /// True if the connection that has had the run's fault is still open, and there are more than `open_before`.
    async fn has_leaked(&self, ran: &Ran, open_before: usize) -> Res<bool> {
        let open = self.stage.proxy.look().await?.open;
        Ok(open.len() > open_before
            && ran.hit().is_some_and(|hit| open.contains(&ran.requests[hit].connection)))
    }

    /// True if this fault is quick, and hits a process that outlives an order. Its harm may then add up.
    pub async fn may_add_up(&self, fault: Fault) -> Res<bool> {
        let may_recur = fault.case.failure.can_recur() || fault.case.failure == Failure::Outage;
        let is_quick = may_recur && (!self.baseline.has_queue || self.options.all);
        Ok(is_quick
            && fault.sequel.is_none()
            && fault.client != Client::Command
            && self.has_company().await?)
    }

    /// Runs a case up to `count` times, until it does harm or is not reached. Returns the number of its faults, and its last run.
    async fn run_often(&mut self, fault: Fault, count: usize) -> Res<(usize, Option<Ran>)> {
        let (mut faults, mut last) = (0, None);
        while faults < count
            && let Ok((ran, _)) = self.run(fault).await?
        {
            faults += usize::from(ran.hit().is_some());
            let ran = last.insert(ran);
            if ran.hit().is_none() || ran.harm.is_some() {
                break;
            }
        }
        Ok((faults, last))
    }

    /// Lets many orders meet one outage, and returns their number. Their data is not judged.
    async fn crowd_outage(&mut self, fault: Fault) -> Res<usize> {
        let orders: Vec<u64> = (0..REPEATS_MAX).flat_map(|_| self.new_orders(Orders::One)).collect();
        if self.prepare(fault.case.branch, &orders[..1]).await?.is_some() {
            return Ok(0);
        }

        let count = self.stage.place_during_outage(fault, &orders, &self.baseline).await?;
        self.stage.shell.end_leftovers();
        self.idle().await?;

        let next = self.new_orders(Orders::One);
        self.prepare(Branch::Usual, &next).await.map(|_| count)
    }

    /// If the application has not worked again, this restarts it, and gives that harm to its case. `lead` begins the clause.
    async fn conclude(
        &mut self,
        mut ran: Ran,
        Next { outcome, took, has_lost_one }: Next,
        lead: &str,
    ) -> Res<Episode> {
        if has_lost_one {
            let clause =
                format!("{lead}the next order is acknowledged, but not stored, and later ones work again");
            self.proved.insert(Damage::Stuck);
            ran.other_harm = Some(Damage::Lost.told(clause));
            ran.harm = ran.harm.or(ran.other_harm.clone());
        }
        let Err(later) = outcome else { return Ok(Episode { ran, is_alive: true }) };

        let clause = match self.stage.workers.iter().find(|worker| worker.has_quit()) {
            Some(worker) => {
                format!("{} stops working and ends with exit code 0, so it is not restarted", worker.name())
            }
            None => format!(
                "{lead}the application does not work again: {} later, a run without a fault {}",
                text::span(took),
                complaint(&later)
            ),
        };
        if took >= self.options.wait_limit {
            self.proved.insert(Damage::Stuck);
            self.note_time_out(true);
        }

        let is_alive = self.revive().await?;
        let is_proved = is_alive || self.is_cause(&ran, &later);
        match self.last_case {
            _ if is_proved && ran.hit().is_some() => {
                ran.other_harm = Some(Damage::Stuck.told(clause));
                ran.next_requests = later.requests;
                // Work that only waits for a broken worker is no harm of its own. The last count tells whether it was lost.
                let is_counted_again = is_alive && self.counts_orders() && !self.options.prepares();
                let is_awaited = |harm: &Harm| match harm.damage {
                    Damage::Doubled => false,
                    Damage::Lost if is_counted_again => false,
                    Damage::Hung => true,
                    _ => self.baseline.works_later,
                };
                ran.harm = ran.harm.take().filter(|harm| !is_awaited(harm)).or(ran.other_harm.clone());
            }
            Some(case) if is_proved => {
                let harm = Damage::Stuck.told(format!("after this fault or an earlier one, {clause}"));
                self.aftermath = Some((case, harm));
            }
            _ if is_alive => self.baseline.doubts.push(format!("before any fault, {clause}")),
            _ => {
                let doubt = format!("{clause}; if it has used up its data, renew that with --before");
                self.baseline.doubts.push(doubt);
            }
        }
        Ok(Episode { ran, is_alive })
    }

    /// Runs a case, and then the next order. If the fault `is_repeated` or leaks a connection, it comes many times before that.
    /// `Err` has a check that fails before the command has run.
    pub async fn episode(&mut self, fault: Fault, is_repeated: bool) -> Res<Result<Episode, Harm>> {
        let open_before = self.stage.proxy.look().await?.open.len();
        let (mut ran, before) = match self.run(fault).await? {
            Ok(done) => done,
            Err(broken) => return Ok(Err(broken)),
        };

        let mut next = self.next_order(&ran).await?;
        if let Some((next, after)) = next.outcome.as_ref().ok().filter(|(next, _)| self.is_pair(&ran, next)) {
            ran.with_next = Some(self.effect(&[&ran, next], &before, after));
        }

        let is_harmless = ran.hit().is_some() && ran.harm.is_none() && next.outcome.is_ok();
        if is_repeated && is_harmless && fault.case.failure == Failure::Outage {
            self.repeated_faults.insert(fault.kind());
            let orders = text::counted(self.crowd_outage(fault).await? as u64, "order");
            let next = self.next_order(&ran).await?;
            return self.conclude(ran, next, &format!("after {orders} in that time ")).await.map(Ok);
        }

        let mut leaks = self.has_leaked(&ran, open_before).await?;
        let mut faults = usize::from(ran.hit().is_some());
        while (is_repeated || leaks)
            && (1..REPEATS_MAX).contains(&faults)
            && ran.harm.is_none()
            && next.outcome.is_ok()
        {
            let open_before = self.stage.proxy.look().await?.open.len();
            let count = if is_repeated { REPEATS_MAX - faults } else { 1 };
            let (more, Some(last)) = self.run_often(fault, count).await? else { break };
            self.repeated_faults.extend(is_repeated.then_some(fault.kind()));
            faults += more;

            next = self.next_order(&last).await?;
            if next.outcome.is_ok() {
                leaks = self.has_leaked(&last, open_before).await?;
            }
            if last.harm.is_some() && last.hit().is_some() {
                ran = last;
            } else if more == 0 {
                break;
            }
        }

        let lead = match faults {
            0 | 1 => String::new(),
            _ if leaks => format!("a connection stays open and unused, and after {faults} such failures "),
            _ => format!("after {faults} such failures "),
        };
        self.conclude(ran, next, &lead).await.map(Ok)
    }
}
