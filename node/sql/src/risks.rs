//! The risks that a node has noted: what its clients did that would hurt on MariaDB Galera.
//!
//! Sessions notice them (`watch`), and hand them over at the end of each time slice.
//! Invariant: nothing here influences an answer, an operation or a budget, and a statement without a risk allocates nothing.
//! Not here: the rules about keys, which `plait risks` checks in the catalogue itself.

pub(crate) mod watch;

use crate::session::vars::Vars;
use plait_base::Wall;
use plait_base::risk::{Collected, DeclaredEngine, ENGINES_MAX, INNODB, Rule, Sighting, is_plaits_own};
use plait_store::{Store, names};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use watch::{Engine, Noticed};

/// Longest name of an engine, or value of an option, that is kept.
const VALUE_CHARS_MAX: usize = 32;

/// The risks of one node. Their number is bounded: see [`plait_base::risk`].
#[derive(Debug, Default)]
pub struct Risks {
    collected: Collected,
    /// True if there is something new to save. The caller may clear both.
    pub has_changed: bool,
    /// True if that should not wait, because no later statement would show it again.
    pub is_urgent: bool,
}

impl Risks {
    /// Continues with what an earlier process has noted.
    pub fn of(collected: Collected) -> Risks {
        Risks { collected, has_changed: true, ..Risks::default() }
    }

    /// Everything that is noted. Tables have their present names.
    pub fn collected(&mut self, store: &Store) -> &Collected {
        self.follow_tables(store);
        &self.collected
    }

    /// The answer for `plait risks`: everything that is noted, and the tables' counters.
    pub fn answer(&mut self, store: &Store) -> Collected {
        let counters = store.tables(store.applied()).into_iter().filter_map(|info| store.counter(info.id));
        let next_ids = counters.map(|counter| {
            let (database, table) = names::split(&counter.table);
            (database.map(str::to_owned), table.to_owned(), counter.next.max(0) as u64)
        });
        Collected { next_ids: next_ids.collect(), ..self.collected(store).clone() }
    }

    /// Forgets the statements. The declared engines stay, because they are part of the schema.
    pub fn reset(&mut self, now: Wall) {
        let engines = std::mem::take(&mut self.collected.engines);
        self.collected = Collected { since_us: now.0, engines, ..Collected::default() };
        (self.has_changed, self.is_urgent) = (true, true);
    }

    /// Takes what a session has noticed.
    pub(crate) fn take(&mut self, vars: &mut Vars, store: &Store, now: Wall) {
        if vars.watch.noticed.is_empty() {
            return;
        }
        for noticed in std::mem::take(&mut vars.watch.noticed) {
            match noticed {
                Noticed::Statement(sighting) => self.sighted(sighting, vars, store),
                Noticed::Engine { table, engine } => self.declared(&table, engine, store, now),
            }
        }
    }

    /// `sighting` has the stored name of its table.
    fn sighted(&mut self, mut sighting: Sighting, vars: &Vars, store: &Store) {
        let table = sighting.table.as_deref();
        if table.is_some_and(|table| names::is_hidden(table) || is_plaits_own(names::bare(table))) {
            return;
        }
        if sighting.rule == Rule::BlockingDdl {
            // A table could not be followed through both a RENAME and a TRUNCATE.
            self.follow_tables(store);
            let info = table.and_then(|table| store.table(table, store.applied()));
            let Some(info) = info.filter(|info| store.rows_about(info.id) > 0) else { return };
            (sighting.rows, sighting.bytes) = (store.rows_about(info.id), store.bytes_about(info.id));
        }
        sighting.table = table.map(|table| vars.dotted(table));
        self.collected.note(sighting);
        self.has_changed = true;
    }

    fn declared(&mut self, stored: &str, engine: Engine, store: &Store, now: Wall) {
        let Some(info) = store.table(stored, store.applied()) else { return };
        let declarations = match engine {
            Engine::Named(name) if name.eq_ignore_ascii_case(INNODB) => vec![(None, INNODB.to_owned())],
            Engine::Named(name) => vec![(None, name)],
            Engine::Option(name, value) => vec![(Some(name.to_owned()), value)],
            Engine::Like(model) => {
                let model = store.table(&model, store.applied()).map(|info| info.lineage());
                let known = self.collected(store).engines.iter().filter(|it| Some(it.number) == model);
                known.map(|it| (it.option.clone(), it.engine.clone())).collect()
            }
        };

        if self.collected.engines.len() >= ENGINES_MAX {
            self.follow_tables(store);
        }
        let (database, table) = names::split(stored);
        for (option, value) in declarations {
            self.replace(DeclaredEngine {
                database: database.map(str::to_owned),
                table: table.to_owned(),
                engine: value.chars().take(VALUE_CHARS_MAX).collect(),
                option,
                rows: store.rows_about(info.id),
                former: None,
                number: info.lineage(),
                is_by_name: false,
                seqno: store.applied().0,
                at_us: now.0,
            });
        }
    }

    /// Puts a declaration in the place of the earlier one for the same table and option.
    fn replace(&mut self, mut new: DeclaredEngine) {
        let engines = &mut self.collected.engines;
        if let Some(at) = engines.iter().position(|it| (it.number, &it.option) == (new.number, &new.option)) {
            new.former = new.former_after(&engines.remove(at));
        }

        if engines.len() >= ENGINES_MAX {
            // `plait risks` counts the tables whose engine no node knows.
            engines.remove(engines.iter().position(|it| it.engine == INNODB).unwrap_or(0));
        }
        engines.push(new);
        (self.has_changed, self.is_urgent) = (true, true);
    }

    /// Follows the tables that any node has renamed, truncated or dropped since their engine was declared.
    fn follow_tables(&mut self, store: &Store) {
        let (applied, mut by_number, mut has_moved) = (store.applied(), None, false);
        let engines = &mut self.collected.engines;
        engines.retain_mut(|it| {
            let named = store.table(&names::stored(it.database.as_deref(), &it.table), applied);
            // After a restart, the store may not have come so far yet.
            if it.seqno > applied.0 || named.is_some_and(|info| info.lineage() == it.number) {
                return true;
            }
            has_moved = true;
            let all = || store.tables(applied).into_iter().map(|info| (info.lineage(), info)).collect();
            let by_number: &BTreeMap<_, _> = by_number.get_or_insert_with(all);
            match (by_number.get(&it.number).map(|info| names::split(info.name())), named) {
                (Some((database, table)), _) => {
                    (it.database, it.table) = (database.map(str::to_owned), table.to_owned());
                }
                (None, Some(heir)) => {
                    (it.number, it.is_by_name) = (heir.lineage(), true);
                    (it.rows, it.former) = (0, None);
                }
                (None, None) => return false,
            }
            true
        });
        if has_moved {
            engines.sort_by_key(|it| (it.number, it.option.clone(), Reverse(it.rank())));
            engines.dedup_by_key(|it| (it.number, it.option.clone()));
            self.has_changed = true;
        }
    }
}
