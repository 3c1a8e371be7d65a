//! The differential checker: a pure function of what runs have changed.
//!
//! Runs without a fault are *references*. What holds in all of them is a *fact*, and must hold after a fault too.
//! `effect` sums a run's changes up, `facts` learns from the references, and `compare` finds the broken facts.
//!
//! Invariant: no result depends on a column's name, type or sign.
//! Invariant: each changed cell is compared, or [`Checker::varying`] lists it.

mod compare;
mod effect;
mod facts;
pub(crate) mod lines;
pub(crate) mod recording;
#[cfg(test)]
mod tests;
mod value;

pub(crate) use compare::Difference;
pub(crate) use effect::{Area, Column, Effect, Row, RowChange, Setting, Store};

use compare::Comparison;
use facts::Facts;

pub(crate) const FAILS: &str = "the command fails, and leaves ";
pub(crate) const UNFINISHED: &str = "the command fails, and leaves unfinished rows, at most: ";
/// New rows with more unusual values than this are only called unfinished.
const LISTED_VALUES_MAX: usize = 5;

/// Says whether a column is left out. One without a name stands for its store's rows.
pub(crate) type Ignores<'a> = &'a dyn Fn(&Column) -> bool;

/// The ways in which a run matches no reference.
#[derive(Debug, Clone)]
pub(crate) struct Mismatch<'a> {
    /// The beginning of its line.
    pub lead: &'static str,
    /// Its differences from the nearest reference.
    pub differences: Vec<Difference>,
    /// Its differences from the references with as many orders.
    pub from_usual: Vec<Difference>,
    facts: &'a Facts,
    found: &'a Effect,
}

impl Mismatch<'_> {
    /// All that can be said of its rows and sums.
    pub fn amounts(&self) -> Vec<(Column, String)> {
        Comparison { facts: self.facts, found: self.found, ignores: &|_| false }.amounts()
    }

    pub fn line(&self, has_values: bool) -> String {
        let clauses: Vec<&str> = self.differences.iter().map(|it| it.clause(has_values)).collect();
        format!("{}{}", self.lead, clauses.join("; "))
    }
}

#[derive(Default)]
pub(crate) struct Checker {
    references: Vec<Effect>,
    /// The facts of one order, and of two in a row.
    single: Facts,
    pair: Option<Facts>,
}

impl Checker {
    pub fn add(&mut self, reference: Effect) {
        self.references.push(reference);
        let all: Vec<&Effect> = self.references.iter().collect();
        let (singles, pairs): (Vec<&Effect>, Vec<&Effect>) = all.iter().partition(|it| it.orders == 1);

        self.single = Facts::of(&singles, &singles);
        self.pair = (!pairs.is_empty()).then(|| Facts::of(&pairs, &all).without_chance(&self.single));
    }

    /// The recorded runs of its references.
    pub fn sources(&self) -> Vec<recording::Run> {
        self.references.iter().filter_map(|it| it.source.clone()).collect()
    }

    /// The number of references with so many orders.
    pub fn references(&self, orders: usize) -> usize {
        self.references.iter().filter(|it| it.orders == orders).count()
    }

    /// An acknowledged order must match a reference. One that has failed may also have changed nothing.
    pub fn check<'a>(&'a self, found: &'a Effect, ignores: Ignores<'_>) -> Option<Mismatch<'a>> {
        let facts = if found.orders == 1 { &self.single } else { self.pair.as_ref()? };
        let usual = Comparison { facts, found, ignores };
        let single = Comparison { facts: &self.single, found, ignores };

        let from_usual = usual.differences();
        let mut candidates = vec![from_usual.clone()];
        if found.orders > 1 && found.acknowledged <= 1 {
            candidates.push(single.differences());
        }
        if found.acknowledged == 0 {
            candidates.insert(0, single.leftovers());
        }

        let mut differences = candidates.into_iter().min_by_key(Vec::len).filter(|it| !it.is_empty())?;
        let lead = match (found.acknowledged, found.orders) {
            (0, _) if single.are_only_new_rows(&differences, LISTED_VALUES_MAX) => {
                differences.retain(|it| it.column.name.is_empty());
                UNFINISHED
            }
            (0, _) => FAILS,
            (_, 1) => "",
            (1, _) => "one of two orders fails: ",
            _ => "two orders: ",
        };
        Some(Mismatch { lead, differences, from_usual, facts, found })
    }

    /// True if the extra rows of a store cancel each other, as a reservation and its release do.
    pub fn is_compensated(&self, store: &Store, found: &Effect) -> bool {
        let facts = self.pair.as_ref().filter(|_| found.orders > 1).unwrap_or(&self.single);
        Comparison { facts, found, ignores: &|_| false }.is_compensated(store)
    }

    /// True if a column seems to follow the clock. A large counter does so too, until a later reference shows otherwise.
    pub fn has_clocks(&self) -> bool {
        !self.single.clocks.is_empty()
    }

    /// The stores that each order changes.
    pub fn stores(&self) -> impl Iterator<Item = &Store> {
        self.single.stores.iter()
    }

    /// The amounts of one order, as in `orders +1`.
    pub fn usual(&self) -> Vec<String> {
        self.single.usual()
    }

    /// The columns whose values are not compared, because they differ between the references or show the time.
    pub fn varying(&self) -> Vec<Column> {
        self.single.varying()
    }

    /// The columns that orders change without any rule, so that no harm to them could show.
    pub fn unexplained(&self) -> Vec<Column> {
        self.single.unexplained()
    }
}
