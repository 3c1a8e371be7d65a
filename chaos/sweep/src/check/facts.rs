//! Learns what all references have in common.

use super::effect::{ALL_STEPS, Aspect, Bag, Cell, Column, Effect, Measure, Role, Store, WHICH_ROW};
use super::pairs::Pairs;
use super::value::{Amount, Value, signed};
use crate::situation::Orders;
use std::collections::{BTreeMap, BTreeSet};

/// What holds for a cell's values in each reference that has the cell.
#[derive(Debug, Clone)]
pub(super) struct Values {
    /// The values that each has at least so often.
    pub common: Bag,
    /// True if none has another value.
    pub is_constant: bool,
    pub is_never_empty: bool,
    /// If its values are new each time: the highest number of times that a run has one of them.
    pub repeats_max: Option<usize>,
    /// The other cells that have each of its values.
    pub sources: Vec<Cell>,
}

/// Two amounts that vary, and keep the ratio of this example.
#[derive(Debug, Clone)]
pub(super) struct Balance {
    pub measures: [Measure; 2],
    example: [Amount; 2],
}

#[derive(Debug, Default)]
pub(super) struct Facts {
    pub acknowledged_max: usize,
    /// The stores that each reference changes.
    pub stores: BTreeSet<Store>,
    /// The lowest and the highest amount of each measure. All others are 0.
    pub ranges: BTreeMap<Measure, (Amount, Amount)>,
    pub values: BTreeMap<Cell, Values>,
    pub balances: Vec<Balance>,
    pub pairs: Pairs,
    touched: BTreeSet<Column>,
    /// One of the references. A column that is the same as there breaks no fact of its own.
    pub example: Effect,
}

pub(super) fn is_empty(value: &Value) -> bool {
    value.as_deref().is_none_or(str::is_empty)
}

pub(super) fn is_copy(effect: &Effect, cell: &Cell, source: &Cell) -> bool {
    effect.bag(cell).keys().all(|value| effect.bag(source).contains_key(value))
}

impl Balance {
    pub fn holds(&self, effect: &Effect) -> bool {
        let [first, second] = self.measures.each_ref().map(|measure| effect.amount(measure));
        first.wrapping_mul(self.example[1]) == second.wrapping_mul(self.example[0])
    }
}

impl Values {
    fn of(cell: &Cell, references: &[&Effect], all: &[&Effect]) -> Values {
        let bags: Vec<&Bag> = references.iter().filter_map(|it| it.values.get(cell)).collect();
        let mut common = bags[0].clone();
        common.retain(|value, count| {
            *count = bags.iter().map(|bag| bag.get(value).copied().unwrap_or(0)).min().unwrap_or(0);
            *count > 0
        });

        let every_value = || all.iter().flat_map(|it| it.bag(cell).keys());
        let is_new_each_time = every_value().collect::<BTreeSet<_>>().len() == every_value().count();
        let repeats_max = bags.iter().flat_map(|bag| bag.values().copied()).max();
        Values {
            is_constant: bags.iter().all(|bag| bag.len() == common.len()),
            common,
            is_never_empty: !every_value().any(is_empty),
            repeats_max: repeats_max.filter(|_| is_new_each_time),
            sources: Vec::new(),
        }
    }
}

impl Facts {
    /// The `references` have the same situation. Relations between cells must hold in `all`.
    pub fn of(references: &[&Effect], all: &[&Effect]) -> Facts {
        let mut facts = Facts {
            acknowledged_max: references.iter().map(|it| it.acknowledged).max().unwrap_or(0),
            stores: references.iter().map(|it| it.stores()).reduce(|a, b| &a & &b).unwrap_or_default(),
            touched: references.iter().flat_map(|it| it.touched.clone()).collect(),
            example: references.first().copied().cloned().unwrap_or_default(),
            ..Facts::default()
        };

        for measure in references.iter().flat_map(|it| it.amounts.keys()).collect::<BTreeSet<_>>() {
            let amounts = references.iter().map(|it| it.amount(measure));
            facts
                .ranges
                .extend(amounts.clone().min().zip(amounts.max()).map(|range| (measure.clone(), range)));
        }
        for cell in references.iter().flat_map(|it| it.values.keys()).collect::<BTreeSet<_>>() {
            facts.values.insert(cell.clone(), Values::of(cell, references, all));
        }

        facts.pairs = Pairs::of(references, &facts.values);
        if references.iter().all(|it| it.situation.orders == Orders::One) {
            facts.drop_needless_totals();
        }
        facts.learn_copies(all);
        facts.learn_balances(all);
        facts
    }

    /// True if only some orders change this number.
    fn is_alternative(&self, column: &Column) -> bool {
        matches!(self.range(column, Aspect::Count(Role::Step)), (0, 1..))
    }

    fn drop_needless_totals(&mut self) {
        let columns = self.values.keys().map(|(column, _)| column);
        let needed: BTreeSet<&Store> =
            columns.filter(|it| self.is_alternative(it) && !self.has_sum(it)).map(|it| &it.store).collect();
        self.ranges.retain(|(column, _), _| column.name != ALL_STEPS || needed.contains(&column.store));
    }

    fn learn_copies(&mut self, all: &[&Effect]) {
        let varies = |((_, role), values): &(&Cell, &Values)| !values.is_constant && *role != Role::Step;
        let cells: Vec<Cell> = self.values.iter().filter(varies).map(|(cell, _)| cell.clone()).collect();

        for (cell, values) in self.values.iter_mut().filter(|(cell, _)| cells.contains(cell)) {
            let is_source =
                |source: &&Cell| *source != cell && all.iter().all(|it| is_copy(it, cell, source));
            values.sources = cells.iter().filter(is_source).cloned().collect();
        }
    }

    fn learn_balances(&mut self, all: &[&Effect]) {
        let varies = |(column, aspect): &&Measure| {
            !matches!(aspect, Aspect::Count(_)) && self.constant(column, *aspect).is_none()
        };
        let measures: Vec<&Measure> = self.ranges.keys().filter(varies).collect();

        for (at, first) in measures.iter().enumerate() {
            let Some(run) = all.iter().find(|it| it.amount(first) != 0) else { continue };
            for second in measures[at + 1..].iter().filter(|it| run.amount(it) != 0) {
                let measures = [(*first).clone(), (*second).clone()];
                let balance = Balance { example: measures.each_ref().map(|it| run.amount(it)), measures };
                if all.iter().all(|it| balance.holds(it)) {
                    self.balances.push(balance);
                }
            }
        }
    }

    /// Drops the facts of two orders that can only be chance, given those of a `single` one.
    ///
    /// Say each order takes one piece of a random product. Two references then change two rows by −1, but two orders
    /// may as well change one row by −2. So the number of rows and their steps are no facts, and the sum of −2 is.
    pub fn without_chance(mut self, single: &Facts) -> Facts {
        // Two orders that choose their rows at random may meet in one. The sum shows whether both have counted.
        let may_meet = |column: &Column| {
            let rows = single.values.get(&(column.store.column(WHICH_ROW), Role::Changed));
            let is_stepped =
                single.values.contains_key(&(column.clone(), Role::Step)) && single.has_sum(column);
            single.is_alternative(column)
                || rows.is_some_and(|it| !it.is_constant) && (is_stepped || column.name == WHICH_ROW)
        };

        for ((column, aspect), (low, high)) in &single.ranges {
            let range = self.ranges.entry((column.clone(), *aspect)).or_default();
            if low != high {
                *range = (range.0.min(low.saturating_mul(2)), range.1.max(high.saturating_mul(2)));
            }
            if *aspect != Aspect::Sum && may_meet(column) {
                *range = (0, range.1.max(high.saturating_mul(2)));
            }
        }

        self.values.retain(|(column, role), _| *role < Role::Changed || !may_meet(column));
        for (cell, values) in &mut self.values {
            values.sources.retain(|(column, _)| column.name == WHICH_ROW || !may_meet(column));
            if let Some(of_one) = single.values.get(cell).filter(|it| !it.is_constant) {
                values.is_constant = false;
                values.common.retain(|value, _| of_one.common.contains_key(value));
            }
        }

        self.balances.retain(|it| {
            it.measures.iter().all(|(column, aspect)| *aspect == Aspect::Sum || !may_meet(column))
        });

        let is_needed =
            |measure: &Measure| measure.0.name != ALL_STEPS || single.ranges.contains_key(measure);
        self.ranges.retain(|measure, _| is_needed(measure));
        self.balances.retain(|it| it.measures.iter().all(is_needed));
        self.pairs.keep_those_of(&single.pairs);
        self
    }

    pub fn range(&self, column: &Column, aspect: Aspect) -> (Amount, Amount) {
        self.ranges.get(&(column.clone(), aspect)).copied().unwrap_or_default()
    }

    pub fn constant(&self, column: &Column, aspect: Aspect) -> Option<Amount> {
        let (low, high) = self.range(column, aspect);
        (low == high).then_some(low)
    }

    /// True if a column's sum is constant, or is tied to one of other rows. A lost write would spoil a whole row alike.
    fn has_sum(&self, column: &Column) -> bool {
        let measure = (column.clone(), Aspect::Sum);
        let is_tied = |Balance { measures, .. }: &Balance| {
            measures.contains(&measure) && measures[0].0.store != measures[1].0.store
        };
        self.ranges.get(&measure).is_some_and(|(low, high)| low == high) || self.balances.iter().any(is_tied)
    }

    /// True if each reference has exactly the same values in this cell.
    fn is_fixed(&self, column: &Column, role: Role) -> bool {
        let values = self.values.get(&(column.clone(), role));
        values.is_some_and(|it| it.is_constant) && self.constant(column, Aspect::Count(role)).is_some()
    }

    fn has_only_steps(&self, column: &Column) -> bool {
        self.range(column, Aspect::Count(Role::Step)) == self.range(column, Aspect::Count(Role::Changed))
    }

    pub fn usual(&self) -> Vec<String> {
        let is_shown = |column: &Column| {
            column.name.is_empty() || self.values.contains_key(&(column.clone(), Role::Step))
        };
        let constant = self
            .ranges
            .iter()
            .filter(|((column, _), (low, high))| low == high && *low != 0 && is_shown(column));
        let clause = |((column, aspect), (amount, _)): (&Measure, &(Amount, Amount))| match aspect {
            Aspect::Sum => Some(format!("{column} {}", signed(*amount))),
            Aspect::Moved => Some(format!("moved within {column} {}", signed(*amount))),
            Aspect::Count(_) => None,
        };
        constant.filter_map(clause).collect()
    }

    pub fn varying(&self) -> Vec<Column> {
        let varies = |(column, role): &&Cell| match role {
            Role::Step => false,
            Role::Changed if self.has_only_steps(column) && self.is_fixed(column, Role::Step) => false,
            _ => !self.is_fixed(column, *role),
        };
        let columns = self.values.keys().filter(varies).map(|(column, _)| column);
        let all: BTreeSet<&Column> = columns.chain(&self.touched).collect();
        all.into_iter().cloned().collect()
    }

    fn explains(&self, (column, role): &Cell, values: &Values) -> bool {
        let is_of_whole_rows = self.ranges.contains_key(&(column.store.rows(), Aspect::Sum));
        match role {
            _ if column.name == WHICH_ROW => true,
            Role::Step => true,
            Role::Changed if self.is_alternative(column) && self.has_sum(&column.store.column(ALL_STEPS)) => {
                self.has_only_steps(column)
            }
            Role::New | Role::Removed => {
                is_of_whole_rows
                    || self.constant(column, Aspect::Count(*role)).is_some()
                    || self.counts_in(&column.store)
            }
            Role::Changed => {
                let has_steps = self.has_only_steps(column)
                    && (self.has_sum(column) || self.is_fixed(column, Role::Step));
                has_steps
                    || self.is_fixed(column, *role)
                    || values.sources.iter().any(|it| it.0.store != column.store)
            }
        }
    }

    /// True if any sum shows how much an order has written to this store.
    fn counts_in(&self, store: &Store) -> bool {
        let mut sums = self
            .ranges
            .iter()
            .filter(|((column, aspect), _)| column.store == *store && *aspect == Aspect::Sum);
        sums.any(|((column, _), (low, high))| (*low > 0 || *high < 0) && self.has_sum(column))
    }

    pub fn unexplained(&self) -> Vec<Column> {
        let cells = self.values.iter().filter(|(cell, values)| !self.explains(cell, values));
        let rows = self.ranges.iter().filter(|((column, _), (low, high))| {
            column.name.is_empty() && low != high && !self.counts_in(&column.store)
        });
        let all: BTreeSet<&Column> =
            cells.map(|(cell, _)| &cell.0).chain(rows.map(|(measure, _)| &measure.0)).collect();
        all.into_iter().cloned().collect()
    }
}
