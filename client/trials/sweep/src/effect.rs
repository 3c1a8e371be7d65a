//! The *effect* of a run is its change of the data, in numbers. A case is compared with the runs without a fault.

use crate::data::{Copies, Store, is_table};
use crate::runs::Ran;
use plait_control::aim::{Change, Naming, Request, Service, plain};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// A number with four decimal places.
pub(crate) type Amount = i128;
pub(crate) const ONE: Amount = 10_000;
const NAMED_CHARS_MAX: usize = 70;

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Aspect {
    /// The rows of a table, or the elements of a key.
    Rows,
    /// The sum of a column. That of a key has no name.
    Sum(String),
    /// The part of such a sum that has gone from some rows to others.
    Moved(String),
    Columns,
    /// The times that the write with this shape was committed.
    Commits(String),
    /// The commands of a race that have succeeded.
    Successes,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Measure {
    pub store: Store,
    pub aspect: Aspect,
}

/// It lacks the measures that have not changed.
pub(crate) type Effect = BTreeMap<Measure, Amount>;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Difference {
    pub measure: Measure,
    pub found: Amount,
    pub usual: Amount,
}

/// A request's shape within a sentence.
pub(crate) fn code(shape: &str) -> String {
    format!("`{}`", plain(&shape.replace('`', ""), NAMED_CHARS_MAX))
}

pub(crate) fn signed(amount: Amount) -> String {
    let digits = format!("{}.{:04}", amount.abs() / ONE, amount.abs() % ONE);
    format!("{}{}", if amount < 0 { '−' } else { '+' }, digits.trim_end_matches('0').trim_end_matches('.'))
}

impl fmt::Display for Measure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (service, name) = &self.store;
        let text = match (&self.aspect, service) {
            (Aspect::Rows, Service::Sql) => name.clone(),
            (Aspect::Rows, Service::Cache) => format!("elements of {name}"),
            (Aspect::Sum(column), Service::Sql) => format!("{name}.{column}"),
            (Aspect::Sum(_), Service::Cache) => format!("value of {name}"),
            (Aspect::Moved(column), Service::Sql) => format!("moved within {name}.{column}"),
            (Aspect::Moved(_), Service::Cache) => format!("moved within {name}"),
            (Aspect::Columns, _) => format!("columns of {name}"),
            (Aspect::Commits(shape), _) => format!("commits of {}", code(shape)),
            (Aspect::Successes, _) => "commands that succeed".to_owned(),
        };
        f.write_str(&plain(&text, usize::MAX))
    }
}

impl Measure {
    fn rows(&self) -> Measure {
        Measure { store: self.store.clone(), aspect: Aspect::Rows }
    }
}

/// Says how a run differs, as in "orders +2, usually +1; stock.qty −2, usually −1".
/// It leaves out the sums that have only followed the rows of their table, unless they take something away.
pub(crate) fn told(differences: &[Difference]) -> Vec<String> {
    let follows_rows = |sum: &Difference| {
        let rows =
            differences.iter().find(|it| it.measure == sum.measure.rows() && it.measure != sum.measure);
        rows.is_some_and(|rows| sum.found.saturating_mul(rows.usual) == sum.usual.saturating_mul(rows.found))
    };
    let shown = differences.iter().filter(|it| it.usual < 0 || !follows_rows(it));
    shown.map(|it| format!("{} {}, usually {}", it.measure, signed(it.found), signed(it.usual))).collect()
}

/// How often each write of a run was stored, by its key.
pub(crate) fn stored(requests: &[Request]) -> BTreeMap<u32, usize> {
    let mut counts = BTreeMap::new();
    for write in requests.iter().filter(|it| it.is_stored && !it.is_delayed) {
        *counts.entry(write.key).or_default() += 1;
    }
    counts
}

/// True if a request may have changed this store.
pub(crate) fn writes_to(request: &Request, (service, name): &Store, naming: &Naming) -> bool {
    let is_it = |target: &String| match service {
        Service::Sql => is_table(target, name),
        Service::Cache => naming.key_shape(target) == *name,
    };
    let is_routine = request.change == Change::Opaque && request.targets.is_empty();
    request.service == *service && (is_routine || request.targets.iter().any(is_it))
}

/// What the runs without a fault agree on.
#[derive(Debug, Default)]
pub(crate) struct Usual {
    pub effect: Effect,
    /// The measures on which they do not agree, or which move while the application is idle.
    pub varying: BTreeSet<Measure>,
    /// The keys that only keep sessions or cached values beside the tables: they expire, and no measure of them changes.
    pub transient: BTreeSet<Store>,
    /// The rows that are an order's own. It is empty if the command stores no name.
    pub copies: Copies,
    /// The writes that each run stores, in their order, each with its number of times.
    pub writes: Vec<(Request, usize)>,
    /// The effect of two runs in a row, and how many of them succeed. A race is compared with that.
    pub pair: Option<(Effect, usize)>,
}

impl Usual {
    /// Each run has its effect, the copies of its order, and its requests. `transient` has all keys that expire.
    pub fn of(
        runs: &[(Effect, Copies, &[Request])],
        mut varying: BTreeSet<Measure>,
        mut transient: BTreeSet<Store>,
    ) -> Usual {
        let (mut effect, mut copies, requests) = runs[0].clone();
        let differs =
            |measure: &&Measure| runs.iter().any(|(other, ..)| other.get(measure) != effect.get(measure));
        varying.extend(runs.iter().flat_map(|(effect, ..)| effect.keys()).filter(differs).cloned());
        effect.retain(|measure, _| !varying.contains(measure));

        // Beside a table, a copy in the cache is usually a job or a cached page, which may come twice.
        copies.retain(|store, count| runs.iter().all(|(_, other, _)| other.get(store) == Some(count)));
        let has_table = copies.keys().any(|(service, _)| *service == Service::Sql);
        copies.retain(|(service, _), _| !has_table || *service == Service::Sql);

        let mut counts = stored(requests);
        for other in runs.iter().map(|(.., requests)| stored(requests)) {
            counts.retain(|key, count| other.get(key) == Some(count));
        }
        let writes = requests.iter().filter_map(|it| Some((it.clone(), counts.remove(&it.key)?))).collect();

        let uses_sql = effect.keys().any(|measure| measure.store.0 == Service::Sql);
        transient
            .retain(|store| uses_sql && effect.keys().chain(&varying).all(|measure| measure.store != *store));
        Usual { effect, varying, transient, copies, writes, pair: None }
    }

    fn judges(&self, measure: &Measure) -> bool {
        !self.varying.contains(measure) && !self.transient.contains(&measure.store)
    }

    /// True if an order is in each store that it belongs in.
    pub fn has_stored(&self, copies: &Copies) -> bool {
        !self.copies.is_empty() && self.copies.keys().all(|store| copies.contains_key(store))
    }

    /// True if each run adds or removes rows in this store.
    pub fn grows(&self, store: &Store) -> bool {
        self.effect.contains_key(&Measure { store: store.clone(), aspect: Aspect::Rows })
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

    /// The measures in which an effect is not the expected one.
    pub fn compare(&self, found: &Effect, expected: &Effect) -> Vec<Difference> {
        let measures: BTreeSet<&Measure> = found.keys().chain(expected.keys()).collect();
        let difference = |measure: &Measure| {
            let [found, usual] = [found, expected].map(|effect| effect.get(measure).copied().unwrap_or(0));
            (found != usual && self.judges(measure)).then(|| Difference {
                measure: measure.clone(),
                found,
                usual,
            })
        };
        measures.into_iter().filter_map(difference).collect()
    }

    /// True if a command that has failed has left only a part of a usual run, and has taken nothing away.
    pub fn is_harmless_part(&self, effect: &Effect, ran: &Ran) -> bool {
        let requests = &ran.requests;
        let is_stored = ran.orders.iter().all(|order| self.has_stored(&order.copies));
        let usual = |measure: &Measure| self.effect.get(measure).copied().unwrap_or(0);
        let changed = || effect.iter().filter(|(measure, _)| self.judges(measure));

        let is_within =
            changed().all(|(measure, found)| (usual(measure).min(0)..=usual(measure).max(0)).contains(found));
        let is_beginning = self.unusual(requests).next().is_none()
            && self.counted(requests).all(|(_, found, usual)| found <= usual);
        // Stock or money that is taken for an order which never comes is lost, and so is half a transfer.
        let takes = changed().any(|(measure, found)| {
            let Aspect::Sum(column) = &measure.aspect else { return false };
            let is_transferred =
                usual(&Measure { aspect: Aspect::Moved(column.clone()), ..measure.clone() }) != 0;
            is_transferred
                || !is_stored && *found < 0 && effect.get(&measure.rows()).is_none_or(|rows| *rows > 0)
        });
        (is_within || is_beginning) && !takes
    }

    /// True if the extra rows of a store cancel each other, as a reservation and its release do.
    pub fn is_compensated(&self, store: &Store, effect: &Effect) -> bool {
        let sums =
            || self.effect.iter().filter(|(it, _)| it.store == *store && matches!(it.aspect, Aspect::Sum(_)));
        let rows = Measure { store: store.clone(), aspect: Aspect::Rows };
        let [found, usual] = [effect, &self.effect].map(|it| it.get(&rows).copied().unwrap_or(0));
        let is_as_usual =
            found >= usual + 2 * ONE && sums().any(|(sum, usual)| effect.get(sum) == Some(usual));
        is_as_usual || found > usual && sums().any(|(sum, _)| !effect.contains_key(sum))
    }
}
