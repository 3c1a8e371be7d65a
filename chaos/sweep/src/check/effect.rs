//! The *effect* of a run is all that it has changed, column by column.

use super::clocks::{Clocks, NOW, Time};
use super::recording::Run;
use super::value::{Amount, Leaves, ONE, Value, amount, instant, shortened, signed};
use crate::situation::Situation;
use plait_control::aim::{Branch, plain};
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::rc::Rc;

/// The name under which the keys of changed rows are compared.
pub(super) const WHICH_ROW: &str = "(row)";
/// The name of the total size of a store's steps. It is steady if each order counts in one of several columns or fields.
pub(super) const ALL_STEPS: &str = "(all steps)";

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Area {
    #[default]
    Table,
    Keys,
    Files,
    /// A table's definition, with a row for each column.
    Definition,
    /// Requests whose effect is gone when they are consumed.
    Messages,
}

/// A table, or the keys, files or messages of one shape.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Store {
    pub area: Area,
    pub name: String,
}

/// A column, or a member of its JSON. Without a name it stands for whole rows.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Column {
    pub store: Store,
    pub name: String,
}

pub(crate) type Row = BTreeMap<String, Value>;

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct RowChange {
    pub store: Store,
    pub key: String,
    pub old: Option<Row>,
    pub new: Option<Row>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Role {
    New,
    Removed,
    Changed,
    /// What a change has added to a number or a text.
    Step,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Aspect {
    /// The growth of a column's sum, or of the number of rows.
    Sum,
    /// The part of a sum that has gone from some rows to others.
    Moved,
    Count(Role),
}

pub(super) type Cell = (Column, Role);
pub(super) type Measure = (Column, Aspect);
/// Values, each with the number of times that it occurs.
pub(super) type Bag = BTreeMap<Value, usize>;
/// The values that stand together in one row, or in one element of a JSON array.
pub(super) type Tuple = BTreeMap<Cell, Value>;

/// What is known of a run besides its changes.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct Setting {
    /// An order's name is this mark, its number and an `x`.
    pub mark: String,
    pub orders: Vec<u64>,
    #[serde(default)]
    pub branch: Branch,
    pub acknowledged: usize,
    /// Its beginning and its end, in seconds since 1970.
    pub clock: (i64, i64),
    /// The AUTO_INCREMENT column of each table that has got rows.
    #[serde(default)]
    pub counters: BTreeMap<String, String>,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Effect {
    pub situation: Situation,
    pub acknowledged: usize,
    /// What it was made from.
    pub source: Rc<Run>,
    pub(super) amounts: BTreeMap<Measure, Amount>,
    pub(super) values: BTreeMap<Cell, Bag>,
    pub(super) tuples: Vec<Tuple>,
    /// The columns in which an earlier time has been renewed as usual. That is noted nowhere else, because two runs within
    /// one second write the same time.
    pub(super) touched: BTreeSet<Column>,
}

impl Store {
    pub fn column(&self, name: &str) -> Column {
        Column { store: self.clone(), name: name.to_owned() }
    }

    pub fn rows(&self) -> Column {
        self.column("")
    }
}

impl fmt::Display for Column {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let store = &self.store.name;
        let text = match (self.store.area, self.name.as_str()) {
            (Area::Table, "") => store.clone(),
            (Area::Keys, "") => format!("elements of {store}"),
            (Area::Files, "") => format!("files {store}"),
            (Area::Definition, "") => format!("columns of {store}"),
            (Area::Messages, "") => format!("commits of {store}"),
            (_, ALL_STEPS) => format!("all steps in {store}"),
            (_, WHICH_ROW) => format!("changed rows of {store}"),
            (Area::Table, name) => format!("{store}.{name}"),
            (_, name) => format!("{name} of {store}"),
        };
        f.write_str(&plain(&text, usize::MAX))
    }
}

impl Setting {
    /// Replaces the names of orders by symbols.
    pub fn masked(&self, text: &str) -> String {
        let lower = text.to_ascii_lowercase();
        let mut masked = String::new();
        let mut copied = 0;

        for (at, _) in lower.match_indices(&self.mark) {
            let Some((digits, _)) = lower[at + self.mark.len()..].split_once('x') else { break };
            let Ok(order) = digits.parse() else { continue };
            masked += &text[copied..at];
            masked += if self.orders.contains(&order) { "<order>" } else { "<other order>" };
            copied = at + self.mark.len() + digits.len() + 1;
        }
        shortened(masked + &text[copied..])
    }
}

fn leaves(row: Option<&Row>) -> BTreeMap<(String, String), Value> {
    let mut leaves = Leaves::default();
    row.into_iter().flatten().for_each(|(column, value)| leaves.add(column, value));
    leaves.0
}

struct Summing<'a> {
    setting: &'a Setting,
    clocks: &'a Clocks,
    effect: Effect,
    /// The tuples of the present row, each by the place of its element, and the place that is being read.
    tuples: BTreeMap<String, Tuple>,
    element: String,
    /// The sums of each column's steps upwards and downwards.
    ways: BTreeMap<Column, [Amount; 2]>,
}

impl Summing<'_> {
    fn add(&mut self, column: &Column, aspect: Aspect, amount: Amount) {
        let sum = self.effect.amounts.entry((column.clone(), aspect)).or_default();
        *sum = sum.saturating_add(amount);
    }

    fn note(&mut self, column: &Column, role: Role, value: Option<&str>) {
        let value = value.map(|text| self.setting.masked(text));
        self.tuples.entry(self.element.clone()).or_default().insert((column.clone(), role), value.clone());
        *self.effect.values.entry((column.clone(), role)).or_default().entry(value).or_default() += 1;
        self.add(column, Aspect::Count(role), ONE);
    }

    fn note_time(&mut self, column: &Column, role: Role, time: &Time) {
        self.note(column, role, Some(&time.symbol()));
        if time.seconds != 0 {
            self.add(column, Aspect::Sum, Amount::from(time.seconds) * ONE);
        }
    }

    /// Notes that the next values are from this place in a JSON document, or from none.
    fn enter(&mut self, place: &str) {
        place[..place.rfind(']').unwrap_or(0)].clone_into(&mut self.element);
    }

    fn come_or_go(&mut self, column: &Column, role: Role, value: &Value) {
        let is_gone = role == Role::Removed;
        if is_gone && instant(value, self.setting.clock.0).is_some() {
            return self.note(column, role, Some(NOW));
        }
        if let Some(time) = self.clocks.time(column, value, self.setting.clock) {
            return self.note_time(column, role, &time);
        }

        self.note(column, role, value.as_deref());
        if let Some(amount) = amount(value) {
            self.add(column, Aspect::Sum, if is_gone { -amount } else { amount });
        }
    }

    /// Returns false if only time has passed.
    fn change(&mut self, column: &Column, old: &Value, new: &Value) -> bool {
        if let Some(time) = self.clocks.time(column, new, self.setting.clock) {
            if time.is_usual && instant(old, self.setting.clock.0).is_some() {
                self.effect.touched.insert(column.clone());
                return false;
            }
            self.note_time(column, Role::Changed, &time);
            return true;
        }

        self.note(column, Role::Changed, new.as_deref());
        match (amount(old), amount(new), old, new) {
            (Some(old), Some(new), ..) if old != new => {
                self.note(column, Role::Step, Some(&signed(new - old)));
                self.add(column, Aspect::Sum, new - old);
                self.ways.entry(column.clone()).or_default()[usize::from(new < old)] += (new - old).abs();
            }
            (_, Some(new), None, _) => self.add(column, Aspect::Sum, new),
            (_, None, Some(old), Some(new)) => {
                if let Some(added) = new.strip_prefix(old).or(new.strip_suffix(old)) {
                    self.note(column, Role::Step, Some(&format!("+{added}")));
                }
            }
            _ => {}
        }
        true
    }

    fn row(&mut self, RowChange { store, key, old, new }: &RowChange) {
        let mut gone = leaves(old.as_ref());
        let mut is_changed = false;

        for (leaf, value) in leaves(new.as_ref()) {
            self.enter(&leaf.1);
            match gone.remove(&leaf) {
                Some(before) if before == value => {}
                Some(before) => is_changed |= self.change(&store.column(&leaf.0), &before, &value),
                None => {
                    self.come_or_go(&store.column(&leaf.0), Role::New, &value);
                    is_changed = true;
                }
            }
        }
        for ((name, place), value) in &gone {
            self.enter(place);
            self.come_or_go(&store.column(name), Role::Removed, value);
        }

        self.enter("");
        if old.is_none() {
            self.add(&store.rows(), Aspect::Sum, ONE);
        } else if new.is_none() {
            self.add(&store.rows(), Aspect::Sum, -ONE);
            self.add(&store.rows(), Aspect::Count(Role::Removed), ONE);
        } else if is_changed || !gone.is_empty() {
            self.note(&store.column(WHICH_ROW), Role::Changed, Some(key));
        }
        self.effect.tuples.extend(std::mem::take(&mut self.tuples).into_values());
    }
}

impl Effect {
    /// The same changes, as if so many of its orders had made them, and all were acknowledged.
    pub fn as_acknowledged(&self, orders: usize) -> Effect {
        let mut run = self.source.as_ref().clone();
        run.setting.orders.truncate(orders);
        run.setting.acknowledged = orders;
        Effect::of(run)
    }

    pub fn of(run: Run) -> Effect {
        Effect::summed(&Rc::new(run), &Clocks::default())
    }

    /// The same effect, with distances in place of the times that follow a clock.
    pub(super) fn with_clocks(&self, clocks: &Clocks) -> Cow<'_, Effect> {
        if clocks.is_empty() { Cow::Borrowed(self) } else { Cow::Owned(Effect::summed(&self.source, clocks)) }
    }

    fn summed(source: &Rc<Run>, clocks: &Clocks) -> Effect {
        let setting = &source.setting;
        let effect = Effect {
            situation: Situation::of(setting.branch, &setting.orders),
            acknowledged: setting.acknowledged,
            source: source.clone(),
            ..Effect::default()
        };
        let (tuples, element, ways) = Default::default();
        let mut summing = Summing { setting, clocks, effect, tuples, element, ways };

        source.changes.iter().for_each(|change| summing.row(change));
        for (column, [up, down]) in std::mem::take(&mut summing.ways) {
            summing.add(&column, Aspect::Moved, up.min(down));
            summing.add(&column.store.column(ALL_STEPS), Aspect::Sum, (up - down).abs());
        }
        summing.effect
    }

    pub(super) fn amount(&self, measure: &Measure) -> Amount {
        self.amounts.get(measure).copied().unwrap_or(0)
    }

    pub(super) fn bag(&self, cell: &Cell) -> &Bag {
        static EMPTY: Bag = Bag::new();
        self.values.get(cell).unwrap_or(&EMPTY)
    }

    /// True if a cell has the ids that a table has generated.
    pub(super) fn is_counter(&self, (Column { store, name }, role): &Cell) -> bool {
        (store.area, *role) == (Area::Table, Role::New)
            && self.source.setting.counters.get(&store.name) == Some(name)
    }

    /// The columns in which two effects are not exactly the same.
    pub(super) fn unlike<'a>(&'a self, other: &'a Effect) -> BTreeSet<&'a Column> {
        let mut columns = BTreeSet::new();
        for (one, other) in [(self, other), (other, self)] {
            let amounts = one.amounts.iter().filter(|(measure, it)| other.amounts.get(measure) != Some(it));
            let values = one.values.iter().filter(|(cell, it)| other.values.get(cell) != Some(it));
            columns.extend(amounts.map(|(measure, _)| &measure.0).chain(values.map(|(cell, _)| &cell.0)));
        }
        columns
    }

    pub fn stores(&self) -> BTreeSet<Store> {
        let stores: BTreeSet<&Store> = self.amounts.keys().map(|(column, _)| &column.store).collect();
        stores.into_iter().cloned().collect()
    }
}
