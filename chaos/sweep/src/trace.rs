//! What the runs without a fault write, and where they store their orders.

use crate::check::{Area, Store};
use crate::data::{Copies, is_table};
use crate::runs::Ran;
use plait_control::aim::{Change, Naming, Request, Service, plain};
use std::collections::{BTreeMap, BTreeSet};

const NAMED_CHARS_MAX: usize = 70;

/// A request's shape within a sentence.
pub(crate) fn code(shape: &str) -> String {
    format!("`{}`", plain(&shape.replace('`', ""), NAMED_CHARS_MAX))
}

/// How often each write of a run was stored, by its key.
pub(crate) fn stored(requests: &[Request]) -> BTreeMap<u32, usize> {
    let mut counts = BTreeMap::new();
    for write in requests.iter().filter(|it| it.is_stored && !it.is_delayed) {
        *counts.entry(write.key).or_default() += 1;
    }
    counts
}

/// The stores that a write names.
pub(crate) fn targets(write: &Request, naming: &Naming) -> impl Iterator<Item = Store> {
    write.targets.iter().map(|target| match write.service {
        Service::Sql => Store { area: Area::Table, name: target.clone() },
        Service::Cache => Store { area: Area::Keys, name: naming.key_shape(target) },
    })
}

/// True if a request may have changed this store.
pub(crate) fn writes_to(request: &Request, store: &Store, naming: &Naming) -> bool {
    let is_routine = request.change == Change::Opaque && request.targets.is_empty();
    let mut targets = request.targets.iter();
    match (request.service, store.area) {
        (Service::Sql, Area::Table | Area::Definition) => {
            is_routine || targets.any(|it| is_table(it, &store.name))
        }
        (Service::Cache, Area::Keys) => is_routine || targets.any(|it| naming.key_shape(it) == store.name),
        _ => false,
    }
}

/// What the runs without a fault agree on.
#[derive(Debug, Default, Clone)]
pub(crate) struct Usual {
    /// The rows that are an order's own. It is empty if the command stores no name.
    pub copies: Copies,
    /// Those of their stores in which a second order replaces the first.
    pub overwritten: BTreeSet<Store>,
    /// All stores in which an order's name remains.
    pub named: BTreeSet<Store>,
    /// The writes that each run stores, in their order, each with its number of times.
    pub writes: Vec<(Request, usize)>,
}

impl Usual {
    pub fn of(runs: &[&Ran], is_ignored: impl Fn(&Store) -> bool) -> Usual {
        let all = || runs.iter().map(|ran| &ran.orders[0].copies);
        let mut copies = runs[0].orders[0].copies.clone();
        copies
            .retain(|store, count| !is_ignored(store) && all().all(|other| other.get(store) == Some(count)));

        // Beside a table, a key or a file may be a job or a cached page. Its differences are for the user to judge.
        let first_area = copies.keys().map(|store| store.area).min();
        copies.retain(|store, _| Some(store.area) == first_area);

        let mut counts = stored(&runs[0].requests);
        for other in runs.iter().map(|ran| stored(&ran.requests)) {
            counts.retain(|key, count| other.get(key) == Some(count));
        }

        Usual {
            copies,
            overwritten: BTreeSet::new(),
            named: all().flat_map(Copies::keys).cloned().collect(),
            writes: runs[0]
                .requests
                .iter()
                .filter_map(|it| Some((it.clone(), counts.remove(&it.key)?)))
                .collect(),
        }
    }

    /// True if an order's name remains in this store, although its own rows are elsewhere.
    pub fn is_beside_orders(&self, store: &Store) -> bool {
        self.named.contains(store) && !self.copies.contains_key(store)
    }

    /// True if an order is in each store that it belongs in.
    pub fn has_stored(&self, copies: &Copies) -> bool {
        !self.copies.is_empty() && self.copies.keys().all(|store| copies.contains_key(store))
    }

    /// The usual writes, each with the times that these requests have stored it, and the usual times.
    pub fn counted<'a>(
        &'a self,
        requests: &[Request],
    ) -> impl Iterator<Item = (&'a Request, usize, usize)> + use<'a> {
        let counts = stored(requests);
        self.writes
            .iter()
            .map(move |(write, usual)| (write, counts.get(&write.key).copied().unwrap_or(0), *usual))
    }

    /// The writes that these requests have stored, and that no usual run does.
    pub fn unusual<'a>(&'a self, requests: &'a [Request]) -> impl Iterator<Item = &'a Request> {
        let stored = requests.iter().filter(|it| it.is_stored && !it.is_delayed);
        stored.filter(|it| self.writes.iter().all(|(write, _)| write.key != it.key))
    }
}
