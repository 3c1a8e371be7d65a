//! Finds the function that plans a change of the catalogue, and plans the small ones.

use crate::ddl::{NAME_CHARS_MAX, changes, create, database, refuse, routine, trigger, view};
use crate::parse::command::Definition;
use crate::parse::name::TableRef;
use crate::session::Context;
use crate::session::memory::admit_growth;
use crate::session::vars::Vars;
use plait_store::fulltext::Parser;
use plait_store::{Clock, Done, Error, ForeignKey, Op, Store, TableDef, TableInfo, Txn, op, rename};
use std::collections::BTreeSet;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

/// A statement that alters the catalogue with one operation.
#[derive(Debug)]
pub struct Alter(pub Definition);

/// What the planning of a definition reads, and the session that gets its notes.
pub struct Planner<'a> {
    pub txn: &'a mut Txn,
    pub store: &'a Store,
    /// The cluster's store. It differs from `store` for a temporary table, whose store knows no databases.
    pub databases: &'a Store,
    pub vars: &'a mut Vars,
    pub ctx: &'a Context<'a>,
}

impl Alter {
    /// Returns the operation to propose; `None` if there is nothing to do.
    pub fn planned(
        &self,
        txn: &mut Txn,
        store: &Store,
        databases: &Store,
        vars: &mut Vars,
        ctx: &Context<'_>,
    ) -> Result<Option<Op>, Error> {
        if vars.state.system.read_only {
            return Err(crate::ddl::read_only());
        }
        // A statement that is planned again makes its notes again.
        vars.state.warnings.clear();
        txn.read_catalogue(store);
        // A bug in planning must end only this statement and its session, not the node.
        let planned = catch_unwind(AssertUnwindSafe(|| {
            self.operation(&mut Planner { txn, store, databases, vars, ctx })
        }));
        let op = planned.unwrap_or_else(|panic| Err(crate::script::panicked(&*panic)))?;
        admit_growth(vars.held.budget(), || op.as_ref().is_some_and(|op| store.grows_catalogue(op)))?;
        let def = match &op {
            Some(Op::Create(def) | Op::Alter(op::Alter { def, .. })) => Some(def),
            _ => None,
        };
        let has_ngrams = def.is_some_and(|def| def.indexes.iter().any(|it| it.parser == Parser::Ngrams));
        match def.and_then(TableDef::beyond_first_rules) {
            _ if has_ngrams && !store.acts_as_one_server() => {
                Err(crate::ddl::not_agreed("WITH PARSER ngram"))
            }
            Some(what) if !has_new_rules(store) => Err(crate::ddl::not_agreed(what)),
            _ => Ok(op),
        }
    }

    fn operation(&self, it: &mut Planner<'_>) -> Result<Option<Op>, Error> {
        match &self.0 {
            Definition::CreateTable(table) => create::planned(it, table),
            Definition::AlterTable(alter) => changes::planned(it, alter),
            Definition::Truncate(table) => {
                let info = it.base_table(table)?;
                Ok(Some(it.replace(&info, info.def.clone(), None)))
            }
            Definition::Optimize(table) => optimize(it, table),
            Definition::Users(statement) => crate::users::statements::planned(it, statement),
            Definition::Rename(pairs) => rename(it, pairs).map(Some),
            Definition::CreateView(made) => view::create(it, made),
            Definition::CreateTrigger(made) => trigger::create(it, made),
            Definition::DropTrigger { name, if_exists } => trigger::drop(it, name, *if_exists),
            Definition::CreateRoutine(made) => routine::create(it, made),
            Definition::AlterRoutine { name, function, traits } => {
                routine::alter(it, name, *function, traits)
            }
            Definition::DropRoutine { name, function, if_exists } => {
                routine::drop(it, name, *function, *if_exists)
            }
            Definition::CreateDatabase { name, if_exists, declared } => {
                database::create(it, name, *if_exists, *declared)
            }
            Definition::AlterDatabase { name, declared } => database::alter(it, name.as_deref(), *declared),
            Definition::DropDatabase { name, if_exists } => database::drop(it, name, *if_exists),
        }
    }

    /// Updates the session after the operation was applied, and returns the statement's result.
    pub fn applied(&self, store: &Store, vars: &mut Vars) -> Done {
        let of_database =
            matches!(self.0, Definition::CreateDatabase { .. } | Definition::AlterDatabase { .. });
        match (&self.0, vars.database.clone()) {
            (Definition::DropDatabase { name, .. }, Some(selected)) if *name == selected => {
                vars.database = None
            }
            (_, Some(selected)) if of_database => {
                vars.state.system_mut().database =
                    database::collation(store, vars, &selected).unwrap_or(vars.state.system.database);
            }
            _ => {}
        }
        Done { affected: of_database.into(), ..Done::default() }
    }

    /// The table whose definition the statement reads, if it names exactly one.
    pub fn table(&self) -> Option<&TableRef> {
        match &self.0 {
            Definition::AlterTable(alter) => Some(&alter.table),
            Definition::Truncate(table) | Definition::Optimize(table) => Some(table),
            Definition::CreateTable(table) => table.like.as_ref(),
            Definition::CreateTrigger(trigger) => Some(&trigger.table),
            _ => None,
        }
    }
}

fn has_new_rules(store: &Store) -> bool {
    store.agreed_versions(store.applied()).rules > 1
}

impl Planner<'_> {
    /// Returns whether all nodes follow version 2 of the rules.
    pub fn has_new_rules(&self) -> bool {
        has_new_rules(self.store)
    }

    /// The session's zone and time, for an ALTER. `None` until all nodes follow version 3 of the rules.
    pub fn clock(&self) -> Option<Clock> {
        let is_agreed = self.store.agreed_versions(self.store.applied()).rules > 2;
        is_agreed.then(|| Clock { zone: self.vars.zone().clone(), now: self.vars.now(self.ctx) })
    }

    /// Refuses a collation that a node of the cluster may not know.
    pub fn may_store(&self, collation: plait_store::Collation) -> Result<(), Error> {
        let is_known = collation.is_in_first_rules() || self.has_new_rules();
        if is_known { Ok(()) } else { Err(crate::ddl::not_agreed("this collation")) }
    }

    /// Looks up a table, and refuses a view.
    pub fn base_table(&mut self, table: &TableRef) -> Result<Arc<TableInfo>, Error> {
        let info = self.txn.table(self.store, &self.vars.table(table)?)?;
        if info.is_view() { Err(view::not_of_type(self.vars, info.name(), "BASE TABLE")) } else { Ok(info) }
    }

    /// Looks up the table or view that has a stored name.
    pub fn existing(&mut self, stored: &str) -> Result<Option<Arc<TableInfo>>, Error> {
        match self.txn.table(self.store, stored) {
            Err(Error::NoTable { .. }) => Ok(None),
            found => found.map(Some),
        }
    }

    /// The stored name for a new table. Fails if its database does not exist.
    pub fn new_name(&self, table: &TableRef) -> Result<String, Error> {
        let stored = self.vars.table(table)?;
        database::existing(self.databases, self.vars, self.vars.split(&stored).0).map(|_| stored)
    }

    /// Adds the session's settings that apply to one operation.
    pub fn for_operation(&self, def: TableDef) -> TableDef {
        TableDef { unchecked: !self.vars.foreign_checks(), mode: Some(self.vars.mode().conversion()), ..def }
    }

    /// The operation that gives a table a new definition. Without `cells` the table loses its rows.
    pub fn replace(&self, old: &TableInfo, def: TableDef, cells: Option<Vec<op::Source>>) -> Op {
        let clock = self.clock();
        let rebuilds = def.rebuilds && clock.is_some();

        Op::Alter(op::Alter {
            table: old.id,
            schema_version: old.schema_version,
            def: self.for_operation(TableDef { clock, rebuilds, ..def }),
            cells,
        })
    }

    /// The result of a statement whose IF EXISTS or IF NOT EXISTS may turn `error` into a note.
    pub fn excused(&mut self, excused: bool, error: Error) -> Result<Option<Op>, Error> {
        if !excused {
            return Err(error);
        }
        self.vars.note(error.code().0, error.mysql_text(&self.vars.home));
        self.vars.excused = true;
        Ok(None)
    }
}

/// Rebuilds a table if that can free memory. A missing table is no error here: the statement's result reports it.
fn optimize(it: &mut Planner<'_>, table: &TableRef) -> Result<Option<Op>, Error> {
    let info = it.existing(&it.vars.table(table)?)?;

    Ok(info.filter(|info| info.has_dropped_cells()).map(|info| {
        let cells = (0..info.def.columns.len()).map(op::Source::Column).collect();
        it.replace(&info, TableDef { rebuilds: true, ..info.def.clone() }, Some(cells))
    }))
}

fn rename(it: &mut Planner<'_>, pairs: &[(TableRef, TableRef)]) -> Result<Op, Error> {
    let mut names = Vec::with_capacity(pairs.len());
    for (old, new) in pairs {
        let (old, new) = (it.vars.table(old)?, it.new_name(new)?);
        if let Some(info) = it.existing(&old)? {
            may_move(it.vars, &info.def, &new)?;
        }
        names.push((old, new));
    }
    stay_sound(it, &names)?;
    Ok(Op::Rename(names))
}

/// Refuses renamings after which the name of a foreign key is too long or is there twice in a database, or an expression
/// names its table by the old name, as those of older releases may. No dump of such tables could be loaded.
fn stay_sound(it: &mut Planner<'_>, pairs: &[(String, String)]) -> Result<(), Error> {
    let (mut moved, mut taken) = (Vec::new(), BTreeSet::new());
    let in_database = |def: &TableDef, key: &ForeignKey| {
        (it.vars.split(&def.name).0.to_owned(), key.name.to_ascii_lowercase())
    };
    for info in &it.txn.tables(it.store) {
        let name = pairs.iter().fold(info.name(), |name, (old, new)| if name == old { new } else { name });
        if name == info.name() {
            taken.extend(info.def.foreign.iter().map(|key| in_database(&info.def, key)));
        } else {
            let mut def = info.def.clone();
            rename::renamed(&mut def, name);
            def.checks.iter().try_for_each(|check| crate::compile_check(&def, check).map(drop))?;
            crate::bind::stored::check_computed(&def)?;
            moved.push(def);
        }
    }
    for (def, key) in moved.iter().flat_map(|def| def.foreign.iter().map(move |key| (def, key))) {
        if key.name.chars().count() > NAME_CHARS_MAX {
            return Err(refuse(1059, "42000", format!("Identifier name '{}' is too long", key.name)));
        }
        if !taken.insert(in_database(def, key)) {
            return Err(refuse(
                1826,
                "HY000",
                format!("Duplicate foreign key constraint name '{}'", key.name),
            ));
        }
    }
    Ok(())
}

/// Refuses to move a view or a table with triggers to another database, where its texts would name other tables.
pub fn may_move(vars: &Vars, def: &TableDef, to: &str) -> Result<(), Error> {
    let (from, to) = (vars.split(&def.name).0, vars.split(to).0);
    match () {
        () if from == to => Ok(()),
        () if def.query.is_some() => {
            Err(refuse(1450, "HY000", format!("Changing schema from '{from}' to '{to}' is not allowed.")))
        }
        () if !def.triggers.is_empty() => Err(refuse(1435, "HY000", "Trigger in wrong schema")),
        () => Ok(()),
    }
}
