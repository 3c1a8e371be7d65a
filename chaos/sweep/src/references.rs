//! Gives the checker its runs: turns readings into effects, and takes more references when a fact may have held by chance.

use crate::account::has_effect;
use crate::cases::Tried;
use crate::check::recording::{RECORDING_VARIABLE, Recording, Run};
use crate::check::{Area, Column, Effect, Ignores, Mismatch, Row, RowChange, Setting, Store};
use crate::data::Reading;
use crate::judge::Damage;
use crate::runs::{Placed, Ran, Runner};
use crate::shell::Exit;
use crate::situation::{Orders, Situation};
use crate::trace::code;
use plait_control::aim::{Branch, Change, Client, Request, Service};
use plait_control::fail::Res;
use plait_control::home;
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

/// A new difference must outlast so many more references, however long they take, until there are twice as many as its effort asks for.
const MORE_MIN: usize = 3;

/// The further effort for a difference: references are taken until there are so many, or for so long.
#[derive(Clone, Copy)]
pub(crate) struct Effort(usize, Duration);

pub(crate) const FOR_NEW: Effort = Effort(12, Duration::from_secs(3));
/// One that has not come again is more likely to be chance.
pub(crate) const FOR_UNSTEADY: Effort = Effort(60, Duration::from_secs(20));

impl Runner<'_> {
    pub fn ignores(&self, column: &Column) -> bool {
        self.ignored.contains(&column.store) || self.subject.accepted.ignores(column)
    }

    /// A message or a job leaves no data once it is consumed, so its request counts as a row.
    fn message(&self, request: &Request) -> Option<RowChange> {
        let is_job = self.baseline.has_queue
            && request.service == Service::Cache
            && request.change == Change::Adds
            && !matches!(request.client, Client::Worker(_));
        (has_effect(request) && (is_job || request.publishes())).then(|| RowChange {
            store: Store { area: Area::Messages, name: code(&request.shape) },
            key: String::new(),
            old: None,
            new: Some(Row::new()),
        })
    }

    /// The effect of some runs that lie between two readings.
    pub fn effect(&self, runs: &[&Ran], before: &Reading, after: &Reading) -> Effect {
        let mut changes = after.changes_since(before, &self.naming);
        changes.retain(|it| !self.gauge.background.has(&it.store, &it.key));
        changes.extend(runs.iter().flat_map(|ran| &ran.requests).filter_map(|request| self.message(request)));

        let orders: Vec<u64> = runs.iter().flat_map(|ran| &ran.orders).map(|order| order.number).collect();
        let acknowledged = runs.iter().map(|ran| ran.successes()).sum();
        let clock = (before.at_ms / 1000, after.at_ms / 1000);
        let (mark, branch, counters) = (self.stage.mark.clone(), runs[0].branch, after.counters(&changes));
        let setting = Setting { mark, orders, branch, acknowledged, clock, counters };
        Effect::of(Run { setting, changes })
    }

    pub fn mismatch<'a>(&'a self, effect: &'a Effect) -> Option<Mismatch<'a>> {
        self.checker.check(effect, &|column| self.ignores(column))
    }

    /// The differences of a case's runs. If they have none, each may still have spoilt the order after it.
    pub fn mismatches<'a>(&'a self, runs: &'a [Ran], ignores: Ignores<'_>) -> Vec<Mismatch<'a>> {
        // A first order may leave its set-up to the next one.
        let is_made_up = |ran: &Ran| {
            ran.branch == Branch::First
                && ran.with_next.as_ref().is_some_and(|it| self.checker.check(it, ignores).is_none())
        };
        let runs = || runs.iter().filter(|ran| !ran.is_mixed && !is_made_up(ran));
        let own: Vec<Mismatch> = runs().filter_map(|ran| self.checker.check(&ran.effect, ignores)).collect();
        if !own.is_empty() {
            return own;
        }

        let later = |ran: &'a Ran| {
            let mut mismatch = self.checker.check(ran.with_next.as_ref()?, ignores)?;
            mismatch.lead = "together with the next order: ";
            Some(mismatch)
        };
        runs().map(later).collect::<Option<_>>().unwrap_or_default()
    }

    /// True for keys beside a queue that no usual order changes. Timers write them, so more references seldom explain them.
    fn is_rare_bookkeeping(&self, store: &Store) -> bool {
        self.baseline.has_queue && store.area == Area::Keys && self.checker.stores().all(|it| it != store)
    }

    /// What these runs show, and no earlier case has confirmed. Values and amounts that vary are left out.
    pub fn new_clauses(&self, runs: &[Ran]) -> BTreeSet<String> {
        let mismatches =
            self.mismatches(runs, &|column| self.ignores(column) || self.is_rare_bookkeeping(&column.store));
        let clauses = mismatches.iter().flat_map(|mismatch| {
            mismatch.differences.iter().map(|it| format!("{}{}", mismatch.lead, it.clause(false)))
        });
        clauses.filter(|clause| !self.confirmed.contains(clause)).collect()
    }

    pub fn save_recording(&self, cases: &[Tried]) -> Res<()> {
        let Some(path) = std::env::var_os(RECORDING_VARIABLE) else { return Ok(()) };
        let run = |tried: &Tried| {
            Some((tried.case.to_string(), tried.runs.first()?.effect.source.as_ref().clone()))
        };
        let recording =
            Recording { references: self.checker.sources(), cases: cases.iter().filter_map(run).collect() };
        home::write(path.as_ref(), &serde_json::json!(recording).to_string())
    }

    /// Runs the orders of a situation in a row, without a fault.
    pub async fn reference_run(&mut self, situation: Situation) -> Res<Ran> {
        let orders = self.new_orders(situation.orders);
        match self.prepare(situation.branch, &orders).await? {
            Some(unprepared) => Ok(unprepared),
            None => self.experiment(situation.branch, &orders).await,
        }
    }

    /// Returns false if the run is unfit to be a reference.
    pub async fn take_reference(&mut self, situation: Situation) -> Res<bool> {
        let ran = self.reference_run(situation).await?;
        let is_unfinished =
            ran.lacks_work && self.baseline.works_later && self.checker.references(situation) > 0;
        if ran.orders[0].exit != Exit::Done || ran.is_disturbed() || is_unfinished {
            return Ok(false);
        }

        if situation.branch == Branch::Usual && situation.orders != Orders::Repeated {
            self.learn_copies(&ran);
        }
        self.checker.add(ran.effect);
        Ok(true)
    }

    /// True if several orders in a row break the facts. A case may then have left wrong state in the application's memory.
    pub async fn is_spoilt(&mut self) -> Res<bool> {
        for _ in 0..MORE_MIN {
            let ran = self.reference_run(Situation::USUAL).await?;
            if self.mismatch(&ran.effect).is_none() {
                return Ok(false);
            }
        }
        Ok(true)
    }

    fn learn_copies(&mut self, ran: &Ran) {
        let usual = &mut self.baseline.usual;
        let done: Vec<&Placed> = ran.orders.iter().filter(|order| order.exit == Exit::Done).collect();
        let is_kept =
            |store: &Store, count: &usize| done.iter().all(|order| order.copies.get(store) == Some(count));
        if ran.orders.len() == 1 {
            usual.copies.retain(|store, count| is_kept(store, count));
        } else {
            let lost = usual.copies.iter().filter(|(store, count)| !is_kept(store, count));
            usual.overwritten.extend(lost.map(|(store, _)| store.clone()));
        }
    }

    /// Takes more references, until a case's runs match them or the effort is spent.
    pub async fn corroborate(&mut self, tried: &mut Tried, Effort(total, time): Effort) -> Res<()> {
        let began = Instant::now();
        for taken in 0.. {
            let effects = tried
                .runs
                .iter()
                .map(|ran| &ran.effect)
                .chain(tried.runs.iter().flat_map(|ran| &ran.with_next));
            let differing = effects.into_iter().find(|it| self.mismatch(it).is_some());
            let Some(situation) = differing.map(|it| it.situation) else { break };

            let references = self.checker.references(situation);
            let is_spent = references >= 2 * total
                || taken >= MORE_MIN && (references >= total || began.elapsed() > time);
            // A race in which an order has failed is also compared with single ones.
            let single = situation.with(Orders::One);
            if is_spent
                || !self.take_reference(situation).await?
                || situation != single && !self.take_reference(single).await?
            {
                break;
            }
        }
        self.judge_again(tried);
        Ok(())
    }

    /// Judges a case by the facts as they are now. A harm can only be cleared.
    pub fn judge_again(&self, tried: &mut Tried) {
        if tried.runs.is_empty() || self.has_rules() {
            return;
        }

        for ran in tried.runs.iter_mut().filter(|ran| !ran.is_mixed) {
            ran.differences = self.mismatch(&ran.effect).map(|it| it.from_usual).unwrap_or_default();
            let damage = ran.harm.as_ref().map(|it| it.damage);
            let is_of_data = matches!(damage, Some(Damage::Lost | Damage::Doubled | Damage::Unguarded));
            if is_of_data && self.harm(ran).is_none() {
                ran.harm = ran.other_harm.clone();
            }
        }
        (tried.fate, tried.why) = self.fate(&tried.runs);
    }
}
