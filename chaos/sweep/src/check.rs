//! The differential checker: a pure function of what runs have changed.
//!
//! Runs without a fault are *references*. What holds in all of one situation is a *fact*, and must hold after a fault too.
//! `effect` sums a run's changes up. `clocks`, `facts` and `pairs` learn from the references. `compare` finds the broken
//! facts, and `multiples` those that prove a harm.
//!
//! Invariant: no result depends on a column's name, type or sign.
//! Invariant: each changed cell is compared, or [`Checker::varying`] lists it.

mod clocks;
mod compare;
mod effect;
mod facts;
pub(crate) mod lines;
mod multiples;
mod pairs;
pub(crate) mod recording;
#[cfg(test)]
mod tests;
mod value;

pub(crate) use compare::Difference;
pub(crate) use effect::{Area, Column, Effect, Row, RowChange, Setting, Store};
pub(crate) use multiples::Multiple;

use crate::situation::{Orders, Situation};
use clocks::Clocks;
use compare::Comparison;
use facts::Facts;
use std::borrow::Cow;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

pub(crate) const FAILS: &str = "the command fails, and leaves ";
pub(crate) const UNFINISHED: &str = "the command fails, and leaves unfinished rows, at most: ";
pub(crate) const ALMOST_DONE: &str = "the command fails with its work done, except for ";
/// New rows with more unusual values than this are only called unfinished.
const LISTED_VALUES_MAX: usize = 5;
/// A failed order with more differences than this is not almost done.
const EXCEPTIONS_MAX: usize = 3;

/// Says whether a column is left out. One without a name stands for its store's rows.
pub(crate) type Ignores<'a> = &'a dyn Fn(&Column) -> bool;

/// The ways in which a run matches no reference.
#[derive(Debug, Clone)]
pub(crate) struct Mismatch<'a> {
    /// The beginning of its line.
    pub lead: &'static str,
    /// Its differences from the nearest reference, the largest first.
    pub differences: Vec<Difference>,
    /// Its differences from the references of its situation.
    pub from_usual: Vec<Difference>,
    facts: &'a Facts,
    found: Cow<'a, Effect>,
}

impl Mismatch<'_> {
    /// All that can be said of its rows and sums.
    pub fn amounts(&self) -> Vec<(Column, String)> {
        self.comparison().amounts()
    }

    /// A run in which one of two orders has failed, as it differs from two orders. Release 0.4 words it so if that is as short.
    pub fn against_usual(&self) -> Option<Self> {
        let is_half = self.found.acknowledged == 1 && self.found.situation.orders != Orders::One;
        (is_half && self.from_usual.len() == self.differences.len())
            .then(|| Mismatch { differences: self.from_usual.clone(), ..self.clone() })
    }

    fn comparison(&self) -> Comparison<'_> {
        Comparison { facts: self.facts, found: &self.found, ignores: &|_| false }
    }

    /// The first change of the order's own data that was made several times or never.
    /// With `is_counted`, the caller counts the rows of those stores, and only the values in new rows are left.
    pub fn multiple(&self, is_own: impl Fn(&Store) -> bool, is_counted: bool) -> Option<Multiple> {
        let comparison = self.comparison();
        let proves = |it: &&Difference| {
            let store = &it.column.store;
            let is_of_rows = it.column.name.is_empty() || it.is_amount && comparison.is_stepped(&it.column);
            is_own(store) && !comparison.is_compensated(store) && !(is_counted && is_of_rows)
        };
        let own = || self.from_usual.iter().filter(proves).map(|it| &it.column);

        let repeated =
            own().find_map(|column| Some(Multiple::Repeated(column.clone(), comparison.times(column)?)));
        let lacking = own().find(|column| !is_counted && comparison.lacks_rows(&column.store));
        repeated.or(lacking.map(|column| Multiple::Missing(column.store.clone())))
    }

    pub fn line(&self, has_values: bool) -> String {
        let clauses: Vec<&str> = self.differences.iter().map(|it| it.clause(has_values)).collect();
        format!("{}{}", self.lead, clauses.join("; "))
    }
}

#[derive(Default)]
pub(crate) struct Checker {
    references: Vec<Effect>,
    clocks: Clocks,
    facts: BTreeMap<Situation, Facts>,
}

impl Checker {
    pub fn add(&mut self, reference: Effect) {
        self.references.push(reference);
        self.learn();
    }

    /// Adds the references of another checker.
    pub fn adopt(&mut self, other: &Checker) {
        self.references.extend_from_slice(&other.references);
        self.learn();
    }

    fn learn(&mut self) {
        let situations: BTreeSet<Situation> = self.references.iter().map(|it| it.situation).collect();

        self.clocks = Clocks::default();
        for single in situations.iter().filter(|it| it.orders == Orders::One) {
            self.clocks.learn(&Vec::from_iter(self.references.iter().filter(|it| it.situation == *single)));
        }

        let effects: Vec<Cow<Effect>> =
            self.references.iter().map(|it| it.with_clocks(&self.clocks)).collect();
        let of = |situation| {
            Vec::from_iter(effects.iter().map(AsRef::as_ref).filter(|it| it.situation == situation))
        };

        // A single order comes first among the situations of its branch.
        for situation in situations {
            let single = situation.with(Orders::One);
            let facts = match self.facts.get(&single).filter(|_| situation != single) {
                Some(of_one) => {
                    Facts::of(&of(situation), &[of(single), of(situation)].concat()).without_chance(of_one)
                }
                None => Facts::of(&of(situation), &of(situation)),
            };
            self.facts.insert(situation, facts);
        }
    }

    /// The recorded runs of its references.
    pub fn sources(&self) -> Vec<recording::Run> {
        self.references.iter().map(|it| it.source.as_ref().clone()).collect()
    }

    /// The number of references of a situation.
    pub fn references(&self, situation: Situation) -> usize {
        self.references.iter().filter(|it| it.situation == situation).count()
    }

    /// An acknowledged order must match a reference. One that has failed may also have changed nothing.
    pub fn check<'a>(&'a self, found: &'a Effect, ignores: Ignores<'_>) -> Option<Mismatch<'a>> {
        self.check_as(found.situation, found, ignores)
    }

    /// Compares a run with the references of any situation. A situation without references allows everything.
    pub fn check_as<'a>(
        &'a self,
        situation: Situation,
        found: &'a Effect,
        ignores: Ignores<'_>,
    ) -> Option<Mismatch<'a>> {
        let facts = self.facts.get(&situation)?;
        let found = found.with_clocks(&self.clocks);
        let single =
            Comparison { facts: self.facts.get(&situation.with(Orders::One))?, found: &found, ignores };
        let is_single = situation.orders == Orders::One;

        let lead = match (found.acknowledged, situation.orders) {
            (0, _) => ALMOST_DONE,
            (_, Orders::One) => "",
            (1, _) => "one of two orders fails: ",
            (_, Orders::Two) => "two orders: ",
            (_, Orders::Repeated) => "the same order twice: ",
        };
        let mut from_usual = Comparison { facts, found: &found, ignores }.differences();
        let mut candidates = vec![(lead, from_usual.clone())];
        if !is_single && found.acknowledged <= 1 {
            candidates.insert(0, (lead, single.differences()));
        }
        if found.acknowledged == 0 {
            candidates.insert(0, (FAILS, single.leftovers()));
        }

        let (mut lead, mut differences) =
            candidates.into_iter().min_by_key(|it| it.1.len()).filter(|it| !it.1.is_empty())?;
        if found.acknowledged == 0 && single.are_only_new_rows(&differences, LISTED_VALUES_MAX) {
            differences.retain(|it| it.column.name.is_empty());
            lead = UNFINISHED;
        } else if lead == ALMOST_DONE && differences.len() > EXCEPTIONS_MAX {
            lead = FAILS;
        }

        differences.sort_by_key(|it| Reverse(it.size()));
        from_usual.sort_by_key(|it| Reverse(it.size()));
        Some(Mismatch { lead, differences, from_usual, facts, found })
    }

    /// True if the extra rows of a store cancel each other, as a reservation and its release do.
    pub fn is_compensated(&self, store: &Store, found: &Effect) -> bool {
        let facts = self.facts.get(&found.situation).or(self.usual_facts());
        facts.is_some_and(|facts| Comparison { facts, found, ignores: &|_| false }.is_compensated(store))
    }

    fn usual_facts(&self) -> Option<&Facts> {
        self.facts.get(&Situation::USUAL)
    }

    /// True if a column seems to follow the clock. A large counter does so too, until a later reference shows otherwise.
    pub fn has_clocks(&self) -> bool {
        !self.clocks.is_empty()
    }

    /// True if orders write times of the future to this store.
    pub fn has_expiry_times(&self, store: &Store) -> bool {
        self.clocks.expiring().any(|column| column.store == *store)
    }

    /// The stores that each usual order changes.
    pub fn stores(&self) -> impl Iterator<Item = &Store> {
        self.usual_facts().into_iter().flat_map(|facts| &facts.stores)
    }

    /// The amounts of one order, as in `orders +1`.
    pub fn usual(&self) -> Vec<String> {
        self.usual_facts().map(Facts::usual).unwrap_or_default()
    }

    /// The columns whose values are not compared, because they differ between the references, or are times that each order renews.
    pub fn varying(&self) -> Vec<Column> {
        self.usual_facts().map(Facts::varying).unwrap_or_default()
    }

    /// The columns that orders change without any rule, so that no harm to them could show.
    pub fn unexplained(&self) -> Vec<Column> {
        self.usual_facts().map(Facts::unexplained).unwrap_or_default()
    }
}
