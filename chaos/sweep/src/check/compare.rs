//! Finds the facts that a run breaks, and words them.
//!
//! A difference becomes a line that users keep, so it leaves out what follows from another one, and amounts that vary.

use super::Ignores;
use super::effect::{ALL_STEPS, Area, Aspect, Cell, Column, Effect, Measure, Role, Store, WHICH_ROW};
use super::facts::{Facts, Values, is_copy, is_empty};
use super::value::{Amount, ONE, Value, signed};
use plait_control::aim::shown_value;
use std::collections::BTreeSet;

const ROLES: [Role; 4] = [Role::New, Role::Removed, Role::Changed, Role::Step];
const REPEATS: &str = "repeats a value, usually new each time";
const SHOWN_VALUES_MAX: usize = 3;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Difference {
    pub column: Column,
    /// True if it is about a number of rows or a sum.
    pub is_amount: bool,
    clause: String,
    with_values: Option<String>,
}

impl Difference {
    fn new(column: &Column, clause: String) -> Difference {
        Difference { column: column.clone(), is_amount: false, clause, with_values: None }
    }

    fn of_amount(column: &Column, clause: String) -> Difference {
        Difference { is_amount: true, ..Difference::new(column, clause) }
    }

    fn of_values(column: &Column, found: &str, usual: &str) -> Difference {
        let with_values = Some(format!("{column}: {found}, usually {usual}"));
        Difference { with_values, ..Difference::new(column, format!("{column} has an unusual value")) }
    }

    /// A difference of whole rows is larger than one of a sum, and that is larger than one of a value.
    pub fn size(&self) -> u8 {
        u8::from(self.is_amount) + u8::from(self.column.name.is_empty())
    }

    pub fn clause(&self, has_values: bool) -> &str {
        self.with_values.as_ref().filter(|_| has_values).unwrap_or(&self.clause)
    }
}

fn listed<'a>(column: &Column, values: impl IntoIterator<Item = &'a Value>) -> String {
    let name = column.to_string();
    let mut shown: Vec<String> =
        values.into_iter().map(|value| shown_value(&name, value.as_deref())).collect();
    if shown.len() > SHOWN_VALUES_MAX {
        shown.splice(SHOWN_VALUES_MAX.., ["others".to_owned()]);
    }
    shown.join(" and ")
}

fn label(column: &Column, aspect: Aspect) -> String {
    match aspect {
        Aspect::Sum => column.to_string(),
        Aspect::Moved if column.store.area == Area::Keys => format!("moved within {}", column.store.name),
        Aspect::Moved => format!("moved within {column}"),
        Aspect::Count(Role::New) => format!("new values of {column}"),
        Aspect::Count(Role::Removed) => format!("removals from {column}"),
        Aspect::Count(_) => format!("changes of {column}"),
    }
}

pub(super) struct Comparison<'a> {
    pub facts: &'a Facts,
    pub found: &'a Effect,
    pub ignores: Ignores<'a>,
}

impl Comparison<'_> {
    pub fn amount(&self, column: &Column, aspect: Aspect) -> Amount {
        self.found.amount(&(column.clone(), aspect))
    }

    fn columns(&self) -> BTreeSet<&Column> {
        let all = self.found.amounts.keys().chain(self.facts.ranges.keys()).map(|(column, _)| column);
        all.filter(|column| self.is_compared(column)).collect()
    }

    fn is_compared(&self, column: &Column) -> bool {
        !(self.ignores)(column)
    }

    /// The clause for an amount that is outside those of the references.
    fn outside_range(&self, column: &Column, aspect: Aspect) -> Option<String> {
        let found = self.amount(column, aspect);
        let name = label(column, aspect);
        match self.facts.range(column, aspect) {
            (low, high) if (low..=high).contains(&found) => None,
            (low, high) if low == high => Some(format!("{name} {}, usually {}", signed(found), signed(low))),
            (low, _) => Some(format!("{name}: {} than usual", if found < low { "fewer" } else { "more" })),
        }
    }

    fn rows(&self, store: &Store) -> Option<Difference> {
        let rows = store.rows();
        let clause = self
            .outside_range(&rows, Aspect::Sum)
            .or_else(|| self.outside_range(&rows, Aspect::Count(Role::Removed)));
        Some(Difference::of_amount(&rows, clause?))
    }

    pub fn is_stepped(&self, column: &Column) -> bool {
        let steps = Aspect::Count(Role::Step);
        self.amount(column, steps) > 0 || self.facts.range(column, steps).1 > 0
    }

    /// True if a sum has only followed the number of its store's rows.
    fn follows_rows(&self, column: &Column, usual: Amount) -> bool {
        let rows = column.store.rows();
        let usual_rows = self.facts.constant(&rows, Aspect::Sum).filter(|it| *it != 0);
        let expected = usual.wrapping_mul(self.amount(&rows, Aspect::Sum));
        usual_rows.is_some_and(|it| self.amount(column, Aspect::Sum).wrapping_mul(it) == expected)
    }

    fn sum(&self, column: &Column, aspect: Aspect) -> Option<Difference> {
        let usual = self.facts.constant(column, aspect)?;
        let clause = self.outside_range(column, aspect)?;

        let is_unknown = !self.facts.ranges.contains_key(&(column.clone(), aspect));
        if !self.is_stepped(column) && (is_unknown || self.follows_rows(column, usual)) {
            return None;
        }
        if self.facts.constant(column, Aspect::Moved).is_none() {
            return Some(Difference::new(column, format!("{column} does not add up to {}", signed(usual))));
        }
        Some(Difference::of_amount(column, clause))
    }

    /// A value that no reference has, where they all agree.
    fn unusual_value(&self, column: &Column, role: Role) -> Option<Difference> {
        let cell = (column.clone(), role);
        let usual = self.facts.values.get(&cell)?;
        let found = self.found.bag(&cell).keys();

        if usual.is_constant {
            let unusual: Vec<&Value> = found.filter(|it| !usual.common.contains_key(it)).collect();
            let usual = listed(column, usual.common.keys());
            return (!unusual.is_empty())
                .then(|| Difference::of_values(column, &listed(column, unusual), &usual));
        }
        let empty = found.into_iter().find(|it| usual.is_never_empty && is_empty(it))?;
        Some(Difference::of_values(column, &listed(column, [empty]), "not empty"))
    }

    fn count(&self, column: &Column, role: Role) -> Option<Difference> {
        let clause = self.outside_range(column, Aspect::Count(role))?;
        let cell = (column.clone(), role);
        let found = self.found.bag(&cell);
        let absent = if role == Role::New { "missing" } else { "unchanged" };

        Some(match self.facts.values.get(&cell) {
            _ if role == Role::Removed => Difference::new(column, clause),
            None if !found.is_empty() => Difference::of_values(column, &listed(column, found.keys()), absent),
            Some(usual) if usual.is_constant && found.is_empty() => {
                Difference::of_values(column, absent, &listed(column, usual.common.keys()))
            }
            _ => Difference::new(column, clause),
        })
    }

    fn missing_or_repeated(&self, column: &Column, role: Role) -> Option<Difference> {
        let cell = (column.clone(), role);
        let usual = self.facts.values.get(&cell)?;
        let found = self.found.values.get(&cell)?;

        if let Some((value, count)) =
            usual.common.iter().find(|(value, count)| found.get(value) < Some(count))
        {
            let found = format!("{} × {}", found.get(value).unwrap_or(&0), listed(column, [value]));
            return Some(Difference::of_values(column, &found, &count.to_string()));
        }
        let is_repeated = found.values().max() > Some(&usual.repeats_max?);
        is_repeated.then(|| Difference::new(column, format!("{column} {REPEATS}")))
    }

    /// After a reset, values that are new for each order are the same in each reference.
    fn repeated(&self, column: &Column) -> Option<Difference> {
        let cell = (column.clone(), Role::New);
        let usual = self.facts.values.get(&cell).filter(|it| it.is_constant && it.common.len() > 1)?;
        let is_repeated =
            usual.common.values().all(|it| *it == 1) && self.found.bag(&cell).values().any(|it| *it > 1);
        is_repeated.then(|| Difference::new(column, format!("{column} {REPEATS}")))
    }

    fn is_partly_ignored(&self, store: &Store) -> bool {
        let all = self.found.values.keys().chain(self.facts.values.keys()).map(|cell| &cell.0);
        all.filter(|it| it.store == *store).any(|it| (self.ignores)(it))
    }

    /// The plainest fact of one column that is broken.
    fn column(&self, column: &Column) -> Option<Difference> {
        if column.name.is_empty() {
            return self.rows(&column.store);
        }

        if column.name == ALL_STEPS {
            return self.sum(column, Aspect::Sum).filter(|_| !self.is_partly_ignored(&column.store));
        }

        let sum = || self.sum(column, Aspect::Sum).or_else(|| self.sum(column, Aspect::Moved));
        let value = || ROLES.into_iter().rev().find_map(|role| self.unusual_value(column, role));
        let has_other_rows = self.rows(&column.store).is_some();
        let first = if self.is_stepped(column) || has_other_rows {
            sum().or_else(value)
        } else {
            value().or_else(|| self.repeated(column)).or_else(sum)
        };

        let mut roles = ROLES.into_iter().filter(|role| !has_other_rows || *role >= Role::Changed);
        first.or_else(|| {
            roles.find_map(|role| self.count(column, role).or_else(|| self.missing_or_repeated(column, role)))
        })
    }

    /// Tables that get their rows together have equal ids by chance, until a rollback or a race parts them. So the references
    /// do not show which of these ids a cell copies. True if this cell has such values, and is an id or still copies one.
    fn follows_one_of_equal_ids(&self, cell: &Cell, values: &Values) -> bool {
        let ids = || values.sources.iter().filter(|it| self.facts.example.is_counter(it));
        if self.facts.example.is_counter(cell) {
            return ids().count() > 0;
        }
        ids().count() > 1 && ids().any(|id| id.0.store != cell.0.store && is_copy(self.found, cell, id))
    }

    /// Adds the broken relations between columns that have no difference so far.
    fn add_relations(&self, differences: &mut Vec<Difference>) {
        let mut add = |column: &Column, verb: &str, other: &Column| {
            let is_told = |column: &Column| {
                let covers =
                    |it: &Column| it.name == column.name || it.name.is_empty() || column.name == WHICH_ROW;
                (self.ignores)(column)
                    || differences.iter().any(|it| it.column.store == column.store && covers(&it.column))
            };
            if !is_told(column) && !is_told(other) {
                differences.push(Difference::new(column, format!("{column} does not {verb} {other}")));
            }
        };

        let (by_chance, others): (Vec<_>, Vec<_>) =
            self.facts.values.iter().partition(|(cell, values)| self.follows_one_of_equal_ids(cell, values));
        let is_by_chance = |(column, _): &Measure| by_chance.iter().any(|(cell, _)| cell.0 == *column);

        for (cell, values) in others.into_iter().rev() {
            for source in values.sources.iter().filter(|source| !is_copy(self.found, cell, source)) {
                add(&cell.0, "match", &source.0);
            }
        }
        for balance in self
            .facts
            .balances
            .iter()
            .filter(|it| !it.holds(self.found) && !it.measures.iter().all(is_by_chance))
        {
            add(&balance.measures[1].0, "balance", &balance.measures[0].0);
        }
    }

    /// Adds a difference for each store that has its usual values, but in other rows.
    fn add_pairs(&self, differences: &mut Vec<Difference>) {
        for [(first, _), (second, _)] in self.facts.pairs.broken(self.found) {
            let is_told = differences.iter().any(|it| it.column.store == first.store);
            if !is_told && self.is_compared(first) && self.is_compared(second) {
                let clause = format!("{second} and {first} do not stand together as usual");
                differences.push(Difference::new(second, clause));
            }
        }
    }

    /// The difference if the usual changes have gone to other rows.
    fn other_rows(&self, column: &Column) -> Option<Difference> {
        let other = self
            .unusual_value(column, Role::Changed)
            .or_else(|| self.missing_or_repeated(column, Role::Changed));
        other.filter(|_| !self.is_partly_ignored(&column.store))
    }

    pub fn differences(&self) -> Vec<Difference> {
        let unlike = self.found.unlike(&self.facts.example).into_iter();
        let (keys, columns): (Vec<&Column>, Vec<&Column>) =
            unlike.filter(|it| self.is_compared(it)).partition(|it| it.name == WHICH_ROW);
        let mut differences: Vec<Difference> =
            columns.into_iter().filter_map(|column| self.column(column)).collect();
        for key in keys {
            if differences.iter().all(|it| it.column.store != key.store) {
                differences.extend(self.other_rows(key));
            }
        }

        self.add_relations(&mut differences);
        self.add_pairs(&mut differences);
        differences
            .extend(self.successes().map(|clause| Difference::of_amount(&Store::default().rows(), clause)));
        differences
    }

    fn successes(&self) -> Option<String> {
        let (found, usual) = (self.found.acknowledged, self.facts.acknowledged_max);
        (found > usual.max(1)).then(|| format!("commands that succeed +{found}, usually +{usual}"))
    }

    fn leftover(&self, column: &Column) -> Option<Difference> {
        let has = |role| self.amount(column, Aspect::Count(role)) > 0;
        let has_rows = self.found.amounts.contains_key(&(column.store.rows(), Aspect::Sum));
        let is_changed = has(Role::Changed) || !has_rows && (has(Role::New) || has(Role::Removed));
        let unusual = || ROLES.into_iter().find_map(|role| self.unusual_value(column, role));
        if !(is_changed || has_rows && column.name.is_empty()) {
            return unusual();
        }

        let sum = self.amount(column, Aspect::Sum);
        let is_steady =
            [Aspect::Sum, Aspect::Moved].iter().all(|it| self.facts.constant(column, *it).is_some());
        if is_steady && sum != 0 && (has(Role::Step) || column.name.is_empty()) {
            return Some(Difference::of_amount(column, format!("{column} {}", signed(sum))));
        }
        unusual().or(Some(Difference::new(column, format!("{column} changed"))))
    }

    /// The differences from a run that changes nothing.
    pub fn leftovers(&self) -> Vec<Difference> {
        let changed: BTreeSet<&Column> = self.found.amounts.keys().map(|(column, _)| column).collect();
        let columns = changed.into_iter().filter(|it| it.name != WHICH_ROW && self.is_compared(it));
        columns.filter_map(|column| self.leftover(column)).collect()
    }

    /// True if these differences are only about rows that the run has added, with more than so many of their values.
    pub fn are_only_new_rows(&self, differences: &[Difference], values: usize) -> bool {
        let is_of_new_rows = |Difference { column, .. }: &Difference| {
            let is_new =
                [Role::Changed, Role::Removed].iter().all(|it| self.amount(column, Aspect::Count(*it)) == 0);
            is_new && differences.iter().any(|it| it.column == column.store.rows())
        };
        differences.iter().filter(|it| !it.column.name.is_empty()).count() > values
            && differences.iter().all(is_of_new_rows)
    }

    /// Each clause that is true of the run's rows and sums.
    pub fn amounts(&self) -> Vec<(Column, String)> {
        let mut clauses = Vec::from_iter(self.successes().map(|clause| (Store::default().rows(), clause)));
        for column in self.columns() {
            for aspect in [Aspect::Sum, Aspect::Moved] {
                let as_usual =
                    || format!("{} {}", label(column, aspect), signed(self.amount(column, aspect)));
                clauses.push((column.clone(), self.outside_range(column, aspect).unwrap_or_else(as_usual)));
            }
        }
        clauses
    }

    pub fn is_compensated(&self, store: &Store) -> bool {
        let extra_rows =
            self.amount(&store.rows(), Aspect::Sum) - self.facts.range(&store.rows(), Aspect::Sum).1;
        if extra_rows <= 0 {
            return false;
        }

        self.columns().into_iter().filter(|it| it.store == *store && !it.name.is_empty()).any(|column| {
            let found = self.amount(column, Aspect::Sum);
            let usual = self.facts.constant(column, Aspect::Sum).filter(|it| *it != 0);
            usual.is_some_and(|usual| extra_rows >= 2 * ONE && found == usual || found == 0)
        })
    }
}
