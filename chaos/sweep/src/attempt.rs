//! Tries one case: its fault, each of its sequels, and the next order. It repeats the case if that has shown anything.

use crate::cases::{Fate, Tried};
use crate::judge::{Damage, Harm};
use crate::locks::{NAME_SERVER, has_met_lock};
use crate::recovery::Episode;
use crate::references::{FOR_NEW, FOR_UNSTEADY};
use crate::runs::{Placed, Ran, Runner};
use crate::shell::Exit;
use crate::situation::Orders;
use crate::stage::Fault;
use plait_control::aim::Case;
use plait_control::fail::Res;

impl Runner<'_> {
    /// If its request does not come, or an earlier case disturbs it, a case gets a second chance.
    async fn reach(&mut self, fault: Fault, is_repeated: bool) -> Res<Result<Episode, Harm>> {
        match self.episode(fault, is_repeated).await? {
            Ok(Episode { ran, is_alive: true })
                if ran.hit().is_none() || ran.is_disturbed() && ran.harm.is_none() =>
            {
                let mut second = self.episode(fault, is_repeated).await?;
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
        let harm = |ran: &Ran| ran.harm.clone().filter(|_| ran.hit().is_some());
        let (first, last) = (&runs[0], &runs[runs.len() - 1]);
        match (harm(first), harm(last)) {
            (Some(harm), Some(_)) => return (Fate::Harmful, harm.clause),
            (Some(harm), None) | (None, Some(harm)) => {
                return (Fate::NotReached, format!("in only one of two runs, {}", harm.clause));
            }
            (None, None) => {}
        }
        if first.is_given_up {
            return (Fate::Sound, String::new());
        }
        if let Some(why) = runs.iter().find_map(Ran::incomplete) {
            return (Fate::NotReached, why);
        }

        if self.shares_locks && has_met_lock(first, self.baseline.requests_of(first.branch)) {
            let why =
                format!("the second order has met a lock, which Galera has on one node only; {NAME_SERVER}");
            return (Fate::NeedsGalera, why);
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
    fn is_stored_unconfirmed(&self, ran: &Ran) -> bool {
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
        // `--before` may have stored the order's name, as in a cart.
        let is_as_usual = || {
            self.subject.orders.is_some()
                || self.mismatch(&ran.effect.as_acknowledged(ran.orders.len())).is_none()
        };
        !is_told
            && ran.orders.iter().any(|order| order.exit != Exit::Done && is_all_stored(order))
            && is_as_usual()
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
        let mut fault = Fault {
            case: Case { branch, ..request.case(tried.case.failure) },
            name: tried.case,
            service: request.service,
            client: request.client,
            is_at_poll: request.is_poll,
            sequel: None,
        };

        let mut is_repeated = self.may_add_up(fault).await? && !self.repeated_faults.contains(&fault.kind());
        if let Some(deferred) = self.deferred_repeats.as_mut().filter(|_| is_repeated) {
            deferred.entry(fault.kind()).or_insert(tried.case);
            is_repeated = false;
        }
        let Episode { ran, mut is_alive } = match self.reach(fault, is_repeated).await? {
            Ok(episode) => episode,
            Err(broken) => {
                tried.fate = Fate::NotReached;
                tried.why = format!("before the run, {}; --before can reset the data", broken.clause);
                return Ok(true);
            }
        };
        tried.runs.push(ran);

        for sequel in self.sequels(&tried.runs[0]).await? {
            if !is_alive {
                break;
            }
            let longer = Fault { sequel: Some(sequel), ..fault };
            let Ok(episode) = self.reach(longer, false).await? else { continue };

            is_alive = episode.is_alive;
            if self.is_telling(sequel, &episode.ran) {
                (fault, tried.runs) = (longer, vec![episode.ran]);
                break;
            }
        }

        let goes_on = is_alive && !tried.runs[0].is_deferred && !tried.runs[0].is_abandoned;
        let is_new = !self.has_rules() && !self.new_clauses(&tried.runs).is_empty();
        if goes_on && self.renew(&tried.runs[0]).await? && is_new {
            self.corroborate(tried, FOR_NEW).await?;
        }

        // A student's program is wrong if it has once spoilt the data, whatever a second run would do.
        let damage = tried.runs[0].harm.as_ref().map(|harm| harm.damage);
        let is_of_data = matches!(damage, Some(Damage::Lost | Damage::Doubled | Damage::Broken(_)));
        // Nor is a long wait for a job or for a command repeated, once the verdict is decided.
        let is_slow = self.is_decided() && tried.runs[0].waited() > self.baseline.short_wait;
        let is_proved = (self.options.rubric.is_some() || is_slow) && is_of_data
            || damage == Some(Damage::Hung) && self.proved.contains(&Damage::Hung);
        // Earlier cases may have emptied most of a pool, which a restart has filled again.
        let is_repeated = damage == Some(Damage::Stuck) && self.may_add_up(fault).await?;

        let fate = self.fate(&tried.runs).0;
        if goes_on
            && !is_proved
            && (fate == Fate::Harmful || fate == Fate::Differs && is_new)
            && let Ok(again) = self.reach(fault, is_repeated).await?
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
        self.proved.extend(damage.filter(|it| *it == Damage::Hung && tried.fate == Fate::Harmful));
        Ok(is_alive)
    }

    /// Gives a harm that has shown only before a later fault to its case.
    pub fn assign_aftermath(&mut self, cases: &mut [Tried]) {
        let Some((case, harm)) = self.aftermath.take() else { return };
        let Some(tried) = cases.iter_mut().find(|it| it.case == case && it.fate != Fate::Harmful) else {
            return;
        };

        tried.runs.retain(|ran| ran.hit().is_some());
        for ran in &mut tried.runs {
            ran.other_harm = Some(harm.clone());
            ran.harm = Some(harm.clone());
        }
        if tried.runs.is_empty() {
            self.baseline.doubts.push(format!("at the case {case}: {}", harm.clause));
        } else {
            (tried.fate, tried.why) = self.fate(&tried.runs);
        }
    }
}
