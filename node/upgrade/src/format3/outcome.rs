//! Finds out whether the rows met the CHECK conditions of an ALTER in the old release.
//!
//! The current code evaluates some conditions differently, for example a comparison of a date with a number. The
//! log holds no verdicts, but each operation names the definition of a table that its node had. So later
//! operations usually show whether an ALTER was done. If they do not, the current code decides.
//! Invariant: if a later operation contradicts the replay, the conversion fails. It never drops that operation.

use super::replay::Operation;
use plait_base::{Bytes, Seqno};
use plait_store::op::{Alter, Source};
use plait_store::{Error, Op, Store, TableDef, TableId, Verdict};
use std::collections::BTreeMap;

/// A table and its schema version.
type Definition = (TableId, u32);

/// What is known about the conditions of an ALTER.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Outcome {
    /// All rows met them.
    Met,
    /// The ALTER was refused, because of them or for another reason.
    Refused,
    Unknown,
}

/// The definitions of tables that this replay has made.
pub struct Definitions {
    next_table: u32,
    /// The highest schema version of each table.
    versions: BTreeMap<TableId, u32>,
    /// For each definition that an ALTER with conditions has replaced, the seqno of that ALTER.
    replaced: BTreeMap<Definition, Seqno>,
}

impl Definitions {
    pub fn new(store: &Store, next_table: u32) -> Definitions {
        let mut definitions =
            Definitions { next_table, versions: BTreeMap::new(), replaced: BTreeMap::new() };
        definitions.note(store);
        definitions
    }

    fn note(&mut self, store: &Store) {
        for table in store.tables(store.applied()) {
            self.versions.insert(table.id, table.schema_version);
            self.next_table = self.next_table.max(table.id.0 + 1);
        }
    }

    /// Looks at the operation that is applied next. `later` are the operations after it.
    pub fn of_checks(&self, store: &Store, op: &Bytes, later: &[Operation]) -> Outcome {
        let Ok(Op::Alter(alter)) = Op::decode(op) else { return Outcome::Unknown };
        let table = store.name_of(alter.table).and_then(|name| store.table(name, store.applied()));
        let Some(old) = table.filter(|old| (old.id, old.schema_version) == before(&alter)) else {
            return Outcome::Unknown;
        };
        if checks_stay(&old.def, &alter) {
            return Outcome::Met;
        }
        let seqno = store.applied().next();
        // The definitions that only this ALTER can have made: in place, or as a copy.
        let mut in_place = Some((alter.table, alter.schema_version + 1));
        let mut copy = Some((TableId(self.next_table), 1));
        for op in later.iter().filter_map(|later| Op::decode(&later.bytes).ok()) {
            let (tables, read_at) = named(&op);
            if tables.contains(&before(&alter)) && read_at >= seqno {
                return Outcome::Refused;
            }
            if [in_place, copy].iter().flatten().any(|made| tables.contains(made)) {
                return Outcome::Met;
            }
            if let Op::Create(def) | Op::Alter(Alter { def, .. }) = &op {
                copy = None;
                // A foreign key lets the change of one table raise the schema version of another.
                if tables.contains(&before(&alter)) || !def.foreign.is_empty() || !old.def.foreign.is_empty()
                {
                    in_place = None;
                }
            }
        }
        Outcome::Unknown
    }

    /// Takes note of an applied operation. Fails if it shows that the old release had another state.
    pub fn applied(&mut self, store: &Store, op: &Bytes, verdict: &Verdict) -> Result<(), String> {
        match verdict {
            Verdict::Done { .. } if store.catalogue_changed() == store.applied() => {
                self.note(store);
                if let Ok(Op::Alter(alter)) = Op::decode(op)
                    && !alter.def.checks.is_empty()
                {
                    self.replaced.insert(before(&alter), store.applied());
                }
            }
            Verdict::Refused(Error::Internal { why }) => return Err(why.clone()),
            Verdict::Refused(Error::SchemaChanged { .. }) => {
                let (tables, read_at) = Op::decode(op).map(|op| named(&op)).unwrap_or_default();
                if let Some((table, _)) = tables.into_iter().find(|table| !self.may_be_named(*table, read_at))
                {
                    return Err(format!(
                        "an earlier CREATE or ALTER of table #{} had another outcome",
                        table.0
                    ));
                }
            }
            _ => {}
        }
        Ok(())
    }

    /// An operation may name a definition that was replaced while it was under way. It never names one that did
    /// not exist, or one that was replaced before its snapshot.
    fn may_be_named(&self, (table, version): Definition, read_at: Seqno) -> bool {
        table.0 < self.next_table
            && self.versions.get(&table).is_none_or(|highest| version <= *highest)
            && self.replaced.get(&(table, version)).is_none_or(|at| read_at < *at)
    }
}

fn before(alter: &Alter) -> Definition {
    (alter.table, alter.schema_version)
}

/// The definitions that an operation names, and the snapshot at which it had them; 0 if that is not known.
fn named(op: &Op) -> (Vec<Definition>, Seqno) {
    match op {
        Op::WriteSet(set) => (set.tables.clone(), set.read_at),
        Op::Add(add) => (vec![(add.table, add.schema_version)], Seqno::ZERO),
        Op::Alter(alter) => (vec![before(alter)], Seqno::ZERO),
        _ => (Vec::new(), Seqno::ZERO),
    }
}

/// True if the ALTER has no condition that the rows have not met before: it adds none, and changes no type.
fn checks_stay(old: &TableDef, alter: &Alter) -> bool {
    let checks = &alter.def.checks;
    let mut cells = alter.cells.iter().flatten().zip(&alter.def.columns);
    let same_types = cells.all(|(cell, new)| match cell {
        Source::Column(at) => {
            old.columns.get(*at).is_some_and(|old| (old.kind, old.form) == (new.kind, new.form))
        }
        // A new column matters only if it replaces one that a condition may read.
        Source::Value(_) | Source::Computed => {
            old.columns.iter().all(|old| !old.name.eq_ignore_ascii_case(&new.name))
        }
    });
    checks.is_empty()
        || same_types && checks.iter().all(|new| old.checks.iter().any(|old| old.condition == new.condition))
}
