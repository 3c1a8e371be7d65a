//! Reads the tables and keys that the application writes, past the front doors.
//!
//! Invariant: after the first run, a reading costs nothing for the tables and keys that no run has written.

pub(crate) mod keys;
pub(crate) mod sql;
mod tables;

use crate::effect::{Amount, Aspect, Effect, Measure, ONE};
use keys::Cache;
use plait_control::aim::{Change, Naming, Request, Service};
use plait_control::context::Context;
use plait_control::fail::Res;
use sql::Sql;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::{Duration, Instant};
use tables::Table;

/// A number that is so near to the present, in seconds, is taken for a time and not for a quantity.
const TIME_NEAR: i128 = 400 * 24 * 3600;

/// A table or a key.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Source {
    service: Service,
    database: u32,
    name: String,
}

/// Where orders are stored: in a table, or in the keys of one shape.
pub(crate) type Store = (Service, String);
/// How often one order is in each store.
pub(crate) type Copies = BTreeMap<Store, usize>;

/// The content of a source, in numbers.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct State {
    amounts: BTreeMap<Aspect, Amount>,
    /// Each quantity by its column and its row. A sum alone would not show a transfer.
    cells: BTreeMap<(String, String), Amount>,
    /// The number of rows or elements that name each order.
    orders: BTreeMap<u64, usize>,
    expires: bool,
}

/// The last known state of each source.
#[derive(Debug, Default, Clone)]
pub(crate) struct Reading {
    written: BTreeMap<Source, Rc<State>>,
    /// The other tables. All readings between two surveys share them.
    surveyed: Rc<BTreeMap<Source, Rc<State>>>,
}

/// `None` if the text is no number.
fn amount(text: &str) -> Option<Amount> {
    let decimal =
        || Some((text.parse::<f64>().ok().filter(|it| it.abs() < 1e20)? * ONE as f64).round() as Amount);
    text.parse::<i64>().ok().map(|whole| Amount::from(whole) * ONE).or_else(decimal)
}

fn is_time(amount: Amount) -> bool {
    let now = i128::from(plait_control::events::now_us() / 1_000_000);
    [1, 1_000, 1_000_000, 1_000_000_000].iter().any(|unit| (amount / ONE / unit - now).abs() < TIME_NEAR)
}

impl Source {
    fn table(name: &str) -> Source {
        Source { service: Service::Sql, database: 0, name: name.to_owned() }
    }

    fn store(&self, naming: &Naming) -> Store {
        let name =
            if self.service == Service::Sql { self.name.clone() } else { naming.key_shape(&self.name) };
        (self.service, name)
    }
}

impl State {
    fn changes_since(&self, before: &State) -> impl Iterator<Item = (Aspect, Amount)> {
        let mut ways: BTreeMap<&str, [Amount; 2]> = BTreeMap::new();
        for (cell, now) in &self.cells {
            let step = now - before.cells.get(cell).unwrap_or(now);
            ways.entry(&cell.0).or_default()[usize::from(step < 0)] += step.abs();
        }

        let moved =
            ways.into_iter().map(|(column, [up, down])| (Aspect::Moved(column.to_owned()), up.min(down)));
        let gone = before.amounts.iter().map(|(aspect, amount)| (aspect.clone(), -amount));
        // Of a table that stays, a column counts only if it was read both times.
        let is_in_both =
            |aspect: &Aspect| self.amounts.contains_key(aspect) && before.amounts.contains_key(aspect);
        let steps = self.amounts.clone().into_iter().chain(gone);
        steps.filter(move |(aspect, _)| is_in_both(aspect) || !is_in_both(&Aspect::Columns)).chain(moved)
    }
}

impl Reading {
    pub fn effect_since(&self, before: &Reading, naming: &Naming) -> Effect {
        let (mut effect, empty) = (Effect::new(), Rc::default());
        for (source, now) in &self.written {
            let earlier = before.written.get(source).or(before.surveyed.get(source)).unwrap_or(&empty);
            for (aspect, step) in (earlier != now).then(|| now.changes_since(earlier)).into_iter().flatten() {
                *effect.entry(Measure { store: source.store(naming), aspect }).or_default() += step;
            }
        }
        effect.retain(|_, amount| *amount != 0);
        effect
    }

    /// The stores of the keys that expire.
    pub fn expiring(&self, naming: &Naming) -> BTreeSet<Store> {
        self.written
            .iter()
            .filter(|(_, state)| state.expires)
            .map(|(source, _)| source.store(naming))
            .collect()
    }

    /// The copies of each order.
    pub fn copies(&self, naming: &Naming) -> BTreeMap<u64, Copies> {
        let mut all: BTreeMap<u64, Copies> = BTreeMap::new();
        for (source, state) in self.written.iter().filter(|(_, state)| !state.orders.is_empty()) {
            let store = source.store(naming);
            for (order, count) in &state.orders {
                *all.entry(*order).or_default().entry(store.clone()).or_default() += count;
            }
        }
        all
    }
}

/// True if a write's target is this table, which may have its database before it.
pub(crate) fn is_table(target: &str, table: &str) -> bool {
    table.rsplit('.').next().is_some_and(|name| name.to_lowercase() == target)
}

pub(crate) struct Gauge<'a> {
    pub sql: Sql<'a>,
    pub now: Reading,
    /// The time that its readings have taken.
    pub spent: Duration,
    pub cache: Cache<'a>,
    mark: String,
    tables: BTreeMap<String, Table>,
    /// The tables that any run has written, and the keys that several have.
    watched: BTreeSet<Source>,
    /// The keys that the newest run has written, and those of earlier ones.
    touched: BTreeSet<Source>,
    once: BTreeSet<Source>,
    /// The tables whose definitions runs have changed.
    altered: BTreeSet<String>,
}

impl<'a> Gauge<'a> {
    pub fn new(ctx: &'a Context, mark: &str) -> Gauge<'a> {
        let (now, spent, tables, watched, touched, once, altered) = Default::default();
        Gauge {
            sql: Sql::new(ctx),
            cache: Cache::new(ctx),
            mark: mark.to_owned(),
            now,
            spent,
            tables,
            watched,
            touched,
            once,
            altered,
        }
    }

    /// Reads the definitions of the tables with these names, or of all.
    async fn define(&mut self, names: Option<&BTreeSet<String>>) -> Res<()> {
        let tables = Table::definitions(&mut self.sql, names).await?;
        self.tables
            .retain(|table, _| names.is_some_and(|names| !names.iter().any(|name| is_table(name, table))));
        self.tables.extend(tables);
        Ok(())
    }

    /// Reads the tables that are not watched. Returns those that have changed since the last time, and watches them.
    pub async fn survey(&mut self) -> Res<Vec<String>> {
        self.define(None).await?;
        let mut changed = Vec::new();
        for (name, table) in
            self.tables.iter().filter(|(name, _)| !self.watched.contains(&Source::table(name)))
        {
            let state = Rc::new(table.totals(&mut self.sql).await?.unwrap_or_default());
            if Rc::make_mut(&mut self.now.surveyed)
                .insert(Source::table(name), state.clone())
                .is_some_and(|before| before != state)
            {
                changed.push(name.clone());
            }
        }

        self.watched.extend(changed.iter().map(|name| Source::table(name)));
        Ok(changed)
    }

    /// Begins a run. The keys that only the last one has written are no longer read.
    pub fn next_run(&mut self) {
        self.once.append(&mut self.touched);
    }

    /// Lets the next reading include each key that was ever written.
    pub fn recall_keys(&mut self) {
        self.touched.append(&mut self.once);
    }

    /// Leaves out what the runs without a fault have shown to be needless.
    pub fn narrow(&mut self, usual: &Effect) {
        for (name, table) in &mut self.tables {
            table.narrow(|aspect| {
                usual.contains_key(&Measure { store: (Service::Sql, name.clone()), aspect })
            });
        }
    }

    async fn watch(&mut self, requests: &[Request]) -> Res<()> {
        let targets = || {
            requests.iter().flat_map(|request| request.targets.iter().map(move |target| (request, target)))
        };
        self.altered
            .extend(targets().filter(|(it, _)| it.change == Change::Schema).map(|(_, table)| table.clone()));
        if !self.altered.is_empty() {
            self.define(Some(&self.altered.clone())).await?;
        }

        for (request, target) in targets() {
            let source =
                Source { service: request.service, database: request.database, name: target.clone() };
            match request.service {
                Service::Sql if self.watched.contains(&source) => {}
                Service::Sql => self
                    .watched
                    .extend(self.tables.keys().filter(|it| is_table(target, it)).map(|it| Source::table(it))),
                Service::Cache if self.once.contains(&source) => drop(self.watched.insert(source)),
                Service::Cache => drop(self.touched.insert(source)),
            }
        }
        Ok(())
    }

    async fn read_table(&mut self, name: &str) -> Res<Option<State>> {
        match self.tables.get_mut(name) {
            Some(table) => table.read(&mut self.sql, &self.mark).await,
            None => Ok(Some(State::default())),
        }
    }

    /// Reads what these requests and earlier ones have written.
    pub async fn read(&mut self, requests: &[Request]) -> Res<Reading> {
        let began = Instant::now();
        self.watch(requests).await?;

        for source in &self.watched | &self.touched {
            let state = match source.service {
                Service::Cache => self.cache.state(source.database, &source.name, &self.mark).await?,
                Service::Sql => match self.read_table(&source.name).await? {
                    Some(state) => state,
                    // `--before` has changed its definition.
                    None => {
                        self.define(None).await?;
                        self.read_table(&source.name).await?.unwrap_or_default()
                    }
                },
            };
            self.now.written.insert(source, Rc::new(state));
        }

        self.spent += began.elapsed();
        Ok(self.now.clone())
    }
}
