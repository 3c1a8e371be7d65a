//! Tries one case: runs it, sees that the application works again, and repeats it if it has shown anything.

use crate::cases::{Fate, NEEDS_GALERA, Tried};
use crate::data::Reading;
use crate::judge::{Damage, Harm};
use crate::locks::has_met_lock;
use crate::references::{FOR_NEW, FOR_UNSTEADY};
use crate::runs::{LOOK_AGAIN, Placed, Ran, Runner};
use crate::shell::Exit;
use crate::situation::Orders;
use crate::stage::Fault;
use plait_control::aim::{Branch, Case, Change, Kind, Order, Outcome, Request};
use plait_control::fail::Res;
use plait_control::text;
use std::time::{Duration, Instant};
use tokio::time::sleep;

/// A case that leaves one more connection open each time is repeated so often, to see whether a pool runs out.
const LEAKS_MAX: usize = 32;
/// So many runs after a case follow each other without a pause. Each may only have met a closed connection.
const QUICK_RETRIES: usize = 3;
/// Only some processes of a server may be broken. So it must succeed this often in a row for each run that has failed.
const STREAK_PER_FAILURE: usize = 4;
const STREAK_MIN: usize = 2;
const STREAK_MAX: usize = 16;

/// One run of a case, and what has followed it.
struct Episode {
    ran: Ran,
    /// False if neither a restart of the workers nor `--before` has made the application work again.
    is_alive: bool,
}

/// What has gone wrong in a run without a fault, as the rest of a sentence.
fn complaint(ran: &Ran) -> String {
    ran.orders[0].exit.failure().unwrap_or_else(|| "is acknowledged, but its work is not done".to_owned())
}

impl Runner<'_> {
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
            let orders = self.new_orders(Orders::One);
            if prepares || first.is_some() {
                self.prepare(Branch::Usual, &orders).await?;
            }
            let (mut ran, before) = self.perform(Branch::Usual, &orders, None).await?;
            self.observe(&mut ran, &before).await?;

            let left = limit.saturating_sub(began.elapsed());
            while ran.lacks_work && self.baseline.works_later && self.wait_on(&mut ran, left).await? {
                self.observe(&mut ran, &before).await?;
            }
            self.close(&ran).await?;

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
            failures += 1;
            streak = 0;

            let is_refused_schema =
                |it: &Request| it.change == Change::Schema && matches!(it.outcome, Outcome::Error(_));
            let is_lasting = failures >= QUICK_RETRIES && ran.requests.iter().any(is_refused_schema);
            if ran.successes() > 0
                || is_lasting
                || began.elapsed() >= limit && (failures >= QUICK_RETRIES || ran.has_hung())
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
    async fn revive(&mut self) -> Res<bool> {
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
        let is_next = case.orders.len() == 1 && case.orders[0].number + 1 == next.orders[0].number;
        is_next && !next.is_disturbed() && self.baseline.is_repeatable && self.options.before.is_none()
    }

    /// `Err` has a check that fails before the command has run.
    async fn episode(&mut self, fault: Fault) -> Res<Result<Episode, Harm>> {
        for times in 1.. {
            let open_before = self.stage.proxy.look().await?.open.len();
            let (mut ran, before) = match self.run(fault).await? {
                Ok(done) => done,
                Err(broken) => return Ok(Err(broken)),
            };

            // The wait for the case's own order counts, for the most part.
            let (began, patience) = (Instant::now() - ran.waited(), self.patience(Damage::Stuck));
            let limit = patience
                .saturating_sub(ran.waited())
                .max(patience / 5)
                .max(self.baseline.short_wait.min(patience));
            let next = self
                .recover(!self.baseline.is_repeatable, limit, ran.hit().is_none() && ran.successes() == 0)
                .await?;
            self.stage.proxy.order(Order::Writable).await?;
            if let Some((next, after)) = next.as_ref().ok().filter(|(next, _)| self.is_pair(&ran, next)) {
                ran.with_next = Some(self.effect(&[&ran, next], &before, after));
            }

            let Err(later) = next else {
                let open = self.stage.proxy.look().await?.open;
                let leaks = open.len() > open_before
                    && ran.hit().is_some_and(|hit| open.contains(&ran.requests[hit].connection));
                if leaks && times < LEAKS_MAX && ran.harm.is_none() {
                    continue;
                }
                return Ok(Ok(Episode { ran, is_alive: true }));
            };

            let again = if times > 1 {
                format!("a connection stays open and unused, and after {times} such failures ")
            } else {
                String::new()
            };
            let clause = match self.stage.workers.iter().find(|worker| worker.has_quit()) {
                Some(worker) => format!(
                    "{} stops working and ends with exit code 0, so it is not restarted",
                    worker.name()
                ),
                None => format!(
                    "{again}the application does not work again: {} later, a run without a fault {}",
                    text::span(began.elapsed()),
                    complaint(&later)
                ),
            };
            if began.elapsed() >= self.options.wait_limit {
                self.proved.insert(Damage::Stuck);
                self.note_time_out(true);
            }

            let is_alive = self.revive().await?;
            if is_alive && ran.hit().is_none() {
                self.baseline.doubts.push(format!("after some earlier case, {clause}"));
            } else if is_alive || self.is_cause(&ran, &later) {
                ran.other_harm = Some(Damage::Stuck.told(clause));
                // Work that only waits for a broken worker is no harm of its own. The last count tells whether it was lost.
                let is_counted_again = is_alive && self.counts_orders() && !self.options.prepares();
                let is_awaited = |harm: &Harm| match harm.damage {
                    Damage::Doubled => false,
                    Damage::Lost if is_counted_again => false,
                    _ => self.baseline.works_later,
                };
                ran.harm = ran.harm.filter(|harm| !is_awaited(harm)).or(ran.other_harm.clone());
            } else if !is_alive {
                self.baseline
                    .doubts
                    .push(format!("{clause}; if it has used up its data, renew that with --before"));
            }
            return Ok(Ok(Episode { ran, is_alive }));
        }
        unreachable!("the repeats have a limit")
    }

    /// If its request does not come, the command hangs, or an earlier case disturbs it, a case gets a second chance.
    async fn reach(&mut self, fault: Fault) -> Res<Result<Episode, Harm>> {
        match self.episode(fault).await? {
            Ok(Episode { ran, is_alive: true })
                if ran.hit().is_none() || (ran.has_hung() || ran.is_disturbed()) && ran.harm.is_none() =>
            {
                let mut second = self.episode(fault).await?;
                if let Ok(Episode { ran, .. }) = &mut second {
                    ran.is_mixed = ran.is_disturbed();
                }
                Ok(second)
            }
            first => Ok(first),
        }
    }

    /// The fate of a case with these runs, and its reason. A harm counts only if each run has it.
    pub fn fate(&self, runs: &[Ran]) -> (Fate, String) {
        let harm = |ran: &Ran| {
            ran.harm.clone().filter(|it| {
                ran.hit().is_some()
                    && (!ran.has_hung() || matches!(it.damage, Damage::Stuck | Damage::GaveUp))
            })
        };
        let (first, last) = (&runs[0], &runs[runs.len() - 1]);
        match (harm(first), harm(last)) {
            (Some(harm), Some(_)) => return (Fate::Harmful, harm.clause),
            (Some(harm), None) | (None, Some(harm)) => {
                return (Fate::NotReached, format!("in only one of two runs, {}", harm.clause));
            }
            (None, None) => {}
        }
        if let Some(why) = runs.iter().find_map(Ran::incomplete) {
            return (Fate::NotReached, why);
        }

        if self.shares_locks && has_met_lock(first, self.baseline.requests_of(first.branch)) {
            return (Fate::NeedsGalera, NEEDS_GALERA.to_owned());
        }

        if let Some(mismatch) =
            self.mismatches(runs, &|it| self.ignores(it)).first().filter(|_| !self.has_rules())
        {
            return (Fate::Differs, mismatch.line(!self.options.no_values));
        }

        if self.is_stored_unconfirmed(first) {
            return (Fate::Unconfirmed, "the command failed, and its order is stored".to_owned());
        }
        (Fate::Sound, String::new())
    }

    /// True if the command has failed, although its order is stored.
    pub fn is_stored_unconfirmed(&self, ran: &Ran) -> bool {
        let usual = self.baseline.usual_in(ran.situation());
        let is_all_stored = |order: &Placed| match usual.copies.is_empty() {
            true => {
                ran.orders.len() == 1
                    && !usual.writes.is_empty()
                    && usual.counted(&ran.requests).all(|(_, found, usual)| found >= usual)
            }
            false => usual.has_stored(&order.copies),
        };

        // One answer is enough for a buyer who has clicked twice.
        let is_told = ran.situation().orders == Orders::Repeated && ran.successes() > 0;
        !is_told && ran.orders.iter().any(|order| order.exit != Exit::Done && is_all_stored(order))
    }

    /// Restarts the workers if this run has spoilt all later ones. Returns false if they stay spoilt, and are of no use as references.
    async fn renew(&mut self, ran: &Ran) -> Res<bool> {
        let differs = |effect| self.mismatch(effect).is_some();
        let spoils_next = !differs(&ran.effect) && ran.with_next.as_ref().is_some_and(differs);
        let has_workers = !self.stage.workers.is_empty();
        let is_news_of_server = has_workers
            && !self.baseline.has_queue
            && !self.new_clauses(std::slice::from_ref(ran)).is_empty();

        let is_suspect = is_news_of_server || spoils_next && self.has_company().await?;
        if self.has_rules() || !is_suspect || !self.is_spoilt().await? {
            return Ok(true);
        }
        Ok(has_workers && self.revive().await?)
    }

    /// Gives a case its runs and its fate. Returns false if the application no longer works.
    pub async fn try_case(&mut self, tried: &mut Tried) -> Res<bool> {
        self.stage.ledger.note("aim", &tried.case.to_string());
        let request = self.baseline.request(tried.request.expect("only such cases are tried"));
        let branch = tried.case.branch;
        let mut earlier =
            self.baseline.requests_of(branch).iter().take_while(|it| !std::ptr::eq(*it, request));
        let may_block = earlier.any(|it| it.may_conflict || it.kind == Kind::Lock);
        let mut fault = Fault {
            case: Case { branch, ..request.case(tried.case.failure) },
            client: request.client,
            is_at_poll: request.is_poll,
            may_block,
            sequel: None,
        };

        let Episode { ran, mut is_alive } = match self.reach(fault).await? {
            Ok(episode) => episode,
            Err(broken) => {
                tried.fate = Fate::NotReached;
                tried.why = format!("before the run, {}; --before can reset the data", broken.clause);
                return Ok(true);
            }
        };
        tried.runs.push(ran);

        for sequel in self.options.rubric.as_ref().map(|it| it.sequels(&tried.runs[0])).unwrap_or_default() {
            if !is_alive || self.fate(&tried.runs).0 != Fate::Sound {
                break;
            }
            fault.sequel = Some(sequel);
            if let Ok(episode) = self.reach(fault).await? {
                is_alive = episode.is_alive;
                tried.runs = vec![episode.ran];
            }
        }

        let goes_on = is_alive && !tried.runs[0].is_deferred && !tried.runs[0].is_abandoned;
        let is_new = !self.has_rules() && !self.new_clauses(&tried.runs).is_empty();
        if goes_on && self.renew(&tried.runs[0]).await? && is_new {
            self.corroborate(tried, FOR_NEW).await?;
        }

        // A student's program is wrong if it has once spoilt the data, whatever a second run would do.
        let is_of_data =
            |harm: &Harm| matches!(harm.damage, Damage::Lost | Damage::Doubled | Damage::Broken(_));
        // Nor is a long wait for a job repeated, once the verdict is decided.
        let is_slow = self.is_decided() && tried.runs[0].waited() > self.baseline.short_wait;
        let is_proved =
            (self.options.rubric.is_some() || is_slow) && tried.runs[0].harm.as_ref().is_some_and(is_of_data);

        let fate = self.fate(&tried.runs).0;
        if goes_on
            && !is_proved
            && (fate == Fate::Harmful || fate == Fate::Differs && is_new)
            && let Ok(again) = self.reach(fault).await?
        {
            is_alive = again.is_alive;
            tried.runs.push(again.ran);

            let [first, second] = [&tried.runs[..1], &tried.runs[1..]].map(|run| self.new_clauses(run));
            self.confirmed.extend(&first & &second);
            if is_alive
                && self.renew(&tried.runs[1]).await?
                && is_new
                && !self.new_clauses(&tried.runs).is_empty()
            {
                self.corroborate(tried, FOR_UNSTEADY).await?;
            }
        }

        (tried.fate, tried.why) = self.fate(&tried.runs);
        Ok(is_alive)
    }
}
