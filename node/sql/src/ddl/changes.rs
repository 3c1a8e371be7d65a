//! ALTER TABLE: computes a table's new definition from the clauses and the current definition.
//!
//! As in MySQL, the clauses that drop something come first, then those that define columns, and new keys come last.
//! Each clause names the columns of the old table, so one statement can swap two names. The draft also tracks where each
//! column's cells come from. The result is one operation for the log.

use crate::ddl::alter::{Planner, may_move};
use crate::ddl::column::{admit_length, collate, defined};
use crate::ddl::draft::{Draft, size};
use crate::ddl::{database, hidden, long, not_agreed, refuse};
use crate::function::Checks;
use crate::function::types::width;
use crate::parse::alter::{AlterTable, Change, Dropped, Position};
use crate::parse::column::{ColumnSyntax, DefaultValue};
use crate::parse::expression::{mentions, with_names};
use crate::parse::types::Declared;
use crate::session::mode::SqlMode;
use crate::write::stamp;
use plait_store::convert::implicit_default;
use plait_store::op::Source;
use plait_store::{
    Check, ColumnType, Error, Form, Op, PRIMARY, TableDef, Value, catalogue, changed_columns, foreign, names,
    rename,
};

pub fn planned(it: &mut Planner<'_>, alter: &AlterTable) -> Result<Option<Op>, Error> {
    let info = match it.base_table(&alter.table) {
        Err(missing @ Error::NoTable { .. }) => return it.excused(alter.if_exists, missing),
        found => found?,
    };
    let old = &info.def;
    let cells = (0..old.columns.len()).map(Source::Column).collect();
    let mut altered = Altered { draft: Draft::of(old.clone(), it), cells, old };
    altered.draft.options(&alter.options, old.collation, it.vars)?;
    let mut changes: Vec<&Change> = alter.changes.iter().collect();
    changes.sort_by_key(|change| match change {
        Change::Drop { what: Dropped::Foreign, .. } => 0,
        Change::Drop { what: Dropped::Column, .. } => 2,
        Change::Drop { .. } => 1,
        Change::Add(_) | Change::Convert(_) => 4,
        _ => 3,
    });
    changes.into_iter().try_for_each(|change| altered.change(change, it))?;
    altered.tidy_hidden();
    if altered.cells.is_empty() {
        return Err(refuse(
            1090,
            "42000",
            "You can't delete all columns with ALTER TABLE; use DROP TABLE instead",
        ));
    }
    altered.keeps_keys()?;
    altered.follow_names();
    let Altered { draft, mut cells, .. } = altered;
    let mut def = catalogue::normal(crate::compile_check, &draft.finished(it.vars)?)?;
    recompute(old, &def, &mut cells);
    if let Some(manner) = &alter.without_copy {
        super::innodb::admit_without_copy(manner, old, &def, &cells)?;
    }
    if it.store.rows_about(info.id) > 0 {
        check_conversions(old, &def, &cells, it.vars.mode())?;
    }
    if let Some(at) = def.auto_increment {
        def.numbers_zeros = matches!(cells[at], Source::Column(from) if old.auto_increment != Some(from))
            && !it.vars.mode().has(SqlMode::NO_AUTO_VALUE_ON_ZERO)
            && it.store.agreed_versions(it.store.applied()).rules > 3;
        def.ids_from = alter.options.ids_from;
        def.restarts_ids = it.store.has_passed_id(info.id, def.ids_from) && def.ids_from > 0;
        // The hidden key of such a table has its numbers from the same counter.
        if def.restarts_ids && (def.primary.is_empty() || info.hidden_key()) {
            def.restarts_ids = false;
            if it.store.next_id_about(info.id).is_some_and(|next| next > def.ids_from) {
                return crate::parse::cursor::unsupported(
                    "a lower AUTO_INCREMENT for a table without a primary key",
                );
            }
        }
    }
    if it.clock().is_none() && !it.vars.zone().is_utc() && needs_zone(old, &def, &cells) {
        return Err(not_agreed("a conversion in another time zone than UTC"));
    }

    // A dropped TEXT or BLOB may be most of the table, so its memory is freed at once.
    let drops_long =
        (0..old.columns.len()).any(|at| long(old.columns[at].kind) && !cells.contains(&Source::Column(at)));
    let asks_rebuild = alter.forces || alter.options.engine.is_some();
    def.rebuilds = drops_long || asks_rebuild && (info.has_dropped_cells() || def != *old);

    // An unchanged definition does not imply unchanged values: a column may have been dropped and added again.
    let keeps_values = cells.iter().enumerate().all(|(at, source)| *source == Source::Column(at));
    Ok((def != *old || !keeps_values).then(|| it.replace(&info, def, Some(cells))))
}

/// Refuses the changes of a type that would give other values than in MySQL.
fn check_conversions(old: &TableDef, new: &TableDef, cells: &[Source], mode: SqlMode) -> Result<(), Error> {
    for (cell, to) in cells.iter().zip(&new.columns) {
        let Source::Column(at) = *cell else { continue };
        let from = &old.columns[at];
        let is_float = matches!(from.kind, ColumnType::Float | ColumnType::Double);
        let is_short = to.members.is_none() && size(to.kind).is_some_and(|size| size < width(from.kind));
        let what = match (from.form, to.form) {
            (_, Form::Year) if plait_store::is_moment(from.kind) => "a date or time into a YEAR",
            (Form::Bit(_), form) if long(to.kind) || form == Form::Tiny => "a BIT into a TEXT or BLOB",
            (_, Form::Bit(_)) if size(from.kind).is_some() && from.members.is_none() => "a string into a BIT",
            _ if is_float && is_short && !mode.strict() => {
                "a FLOAT or DOUBLE into a short text without strict mode"
            }
            _ => continue,
        };
        return crate::parse::cursor::unsupported(format!(
            "changing {what} (add a column, and fill it with UPDATE)"
        ));
    }
    Ok(())
}

/// Returns whether the new values of a column can depend on the session's time zone.
fn needs_zone(old: &TableDef, new: &TableDef, cells: &[Source]) -> bool {
    cells.iter().zip(&new.columns).any(|(cell, column)| match (cell, &column.default_expr) {
        (Source::Column(at), _) => old.columns[*at].kind.is_timestamp() != column.kind.is_timestamp(),
        (Source::Computed, Some(text)) => {
            let reads_timestamp =
                new.columns.iter().any(|it| it.kind.is_timestamp() && mentions(text, &it.name));
            column.kind.is_timestamp() || reads_timestamp || text.to_ascii_lowercase().contains("unix")
        }
        _ => false,
    })
}

/// Marks the generated columns whose stored values may be out of date.
fn recompute(old: &TableDef, new: &TableDef, cells: &mut [Source]) {
    let mut changed: Vec<&str> =
        changed_columns(old, new, cells).into_iter().map(|at| new.columns[at].name.as_str()).collect();
    for (cell, column) in cells.iter_mut().zip(&new.columns) {
        let Some(generated) = &column.generated else { continue };
        if changed.iter().any(|name| *name == column.name || mentions(&generated.text, name)) {
            *cell = Source::Computed;
            changed.push(&column.name);
        }
    }
}

/// A table definition that is being altered.
struct Altered<'a> {
    draft: Draft,
    /// The source of each column's values.
    cells: Vec<Source>,
    old: &'a TableDef,
}

impl Altered<'_> {
    fn change(&mut self, change: &Change, it: &mut Planner<'_>) -> Result<(), Error> {
        match change {
            Change::Add(element) => self.draft.constraint(element, it.vars),
            Change::AddColumn { column, if_not_exists, position } => {
                let name = &column.written.column.name;
                if *if_not_exists && self.draft.column(name).is_some() {
                    return it
                        .excused(true, refuse(1060, "42S21", format!("Duplicate column name '{name}'")))
                        .map(drop);
                }
                self.add(column, it)?;
                self.place(self.cells.len() - 1, position.as_ref())
            }
            Change::Redefine { old, column, if_exists, position } => match self.known(old) {
                Ok(at) => self.redefine(at, column, it).and_then(|()| self.place(at, position.as_ref())),
                Err(unknown) => it.excused(*if_exists, unknown).map(drop),
            },
            Change::Drop { what, name, if_exists } => {
                if self.drop(*what, name)? {
                    return Ok(());
                }
                let missing =
                    refuse(1091, "42000", format!("Can't DROP '{name}'; check that column/key exists"));
                it.excused(*if_exists, missing).map(drop)
            }
            Change::Default { column, value } => {
                self.draft.set_default(self.known(column)?, value.as_ref(), it.vars)
            }
            Change::RenameColumn { old, new } => {
                let at = self.known(old)?;
                self.draft.def.columns[at].name.clone_from(new);
                Ok(())
            }
            Change::RenameIndex { old, new } => {
                let table = names::bare(&self.old.name);
                let missing =
                    || refuse(1176, "42000", format!("Key '{old}' doesn't exist in table '{table}'"));
                let at = self.draft.index_named(old).ok_or_else(missing)?;
                self.draft.def.indexes[at].name.clone_from(new);
                self.draft.def.indexes[at].is_implicit = false;
                Ok(())
            }
            Change::Rename(name) => {
                let name = it.new_name(name)?;
                may_move(it.vars, self.old, &name)?;
                rename::rename_checks(&mut self.draft.def, &name);
                rename::renamed(&mut self.draft.def, &name);
                Ok(())
            }
            Change::Convert(declared) => self.convert(*declared, it),
        }
    }

    /// Finds a column by the name that it had before the statement, or else by its new name.
    fn known(&self, name: &str) -> Result<usize, Error> {
        let had_name = |cell: &Source| matches!(cell, Source::Column(at) if self.old.columns[*at].name.eq_ignore_ascii_case(name));
        let found = self.cells.iter().position(had_name).or_else(|| self.draft.column(name));
        found.ok_or_else(|| self.unknown(name))
    }

    fn unknown(&self, name: &str) -> Error {
        refuse(1054, "42S22", format!("Unknown column '{name}' in '{}'", names::bare(&self.old.name)))
    }

    fn add(&mut self, syntax: &ColumnSyntax, it: &Planner<'_>) -> Result<(), Error> {
        let column = defined(syntax, self.draft.def.collation, it.vars)?;
        self.cells.push(match (&syntax.default, &column.default) {
            _ if syntax.auto_increment || syntax.generated.is_some() => Source::Computed,
            (Some(DefaultValue::Expression(_)), _) => Source::Computed,
            (Some(DefaultValue::Now(_)), _) => {
                let checks =
                    Checks::new(true, Default::default(), it.vars.zone().clone(), it.vars.now(it.ctx), 0);
                Source::Value(stamp(&column, &checks))
            }
            (_, Some(value)) => Source::Value(value.clone()),
            _ if column.nullable && !syntax.primary => Source::Value(Value::Null),
            _ => Source::Value(implicit_default(&column)),
        });
        self.draft.def.columns.push(column);
        self.draft.attach(self.cells.len() - 1, syntax, it.vars)
    }

    fn redefine(&mut self, at: usize, syntax: &ColumnSyntax, it: &Planner<'_>) -> Result<(), Error> {
        let def = &mut self.draft.def;
        def.auto_increment.take_if(|column| *column == at);
        let column = defined(syntax, def.collation, it.vars)?;
        // A prefix is dropped if the column has become too short for it, or is no string any more.
        let fits =
            |prefix: u32| size(column.kind).is_some_and(|size| size > prefix || column.form == Form::Tiny);
        let mut primary = def.primary_key();
        let parts = def.indexes.iter_mut().flat_map(|index| &mut index.parts).chain(&mut primary);
        parts.filter(|part| part.column == at && !fits(part.prefix)).for_each(|part| part.prefix = 0);
        def.set_primary_key(&primary);
        def.columns[at] = column;
        self.draft.attach(at, syntax, it.vars)
    }

    fn convert(&mut self, declared: Declared, it: &Planner<'_>) -> Result<(), Error> {
        let outer = database::existing(it.databases, it.vars, it.vars.split(&self.old.name).0)?;
        let collation = it.vars.defaults().resolve(declared, outer)?;
        self.draft.def.collation = collation;
        if it.vars.mode().strict() {
            self.draft.def.columns.iter().try_for_each(|column| admit_length(column, collation))?;
        }
        self.draft.def.columns.iter_mut().for_each(|column| collate(column, collation));
        Ok(())
    }

    /// Returns false if there is no such thing to drop.
    fn drop(&mut self, what: Dropped, name: &str) -> Result<bool, Error> {
        fn remove<T>(list: &mut Vec<T>, at: Option<usize>) -> bool {
            at.map(|at| list.remove(at)).is_some()
        }
        let (index, column) = (self.draft.index_named(name), self.draft.column(name));
        let def = &mut self.draft.def;
        let key = def.foreign.iter().position(|key| key.name.eq_ignore_ascii_case(name));
        // A CHECK that an older release has stored with a column has that column's name.
        let named =
            |check: &Check, own: bool| check.column.is_some() == own && check.name.eq_ignore_ascii_case(name);
        let [check, of_column] =
            [false, true].map(|own| def.checks.iter().position(|check| named(check, own)));
        // Scripts for older releases know the CHECK `t_chk_1` as `CONSTRAINT_1`.
        let table = plait_store::names::bare(&def.name);
        let newer = name.to_ascii_uppercase().strip_prefix("CONSTRAINT_").map(|n| format!("{table}_chk_{n}"));
        let by_old_name = def.checks.iter().position(|check| Some(&check.name) == newer.as_ref());
        Ok(match what {
            Dropped::Column => return column.map_or(Ok(false), |at| self.drop_column(at).map(|()| true)),
            Dropped::Foreign => remove(&mut def.foreign, key),
            _ if name.eq_ignore_ascii_case(PRIMARY) => {
                def.primary_parts.clear();
                !std::mem::take(&mut def.primary).is_empty()
            }
            Dropped::Index => remove(&mut def.indexes, index),
            Dropped::Constraint => {
                remove(&mut def.foreign, key)
                    || remove(&mut def.checks, check)
                    || remove(&mut def.indexes, index)
                    || remove(&mut def.checks, of_column.or(by_old_name))
            }
        })
    }

    fn drop_column(&mut self, at: usize) -> Result<(), Error> {
        let def = &mut self.draft.def;
        let name = def.columns[at].name.clone();
        if let Some(key) = def.foreign.iter().find(|key| key.columns.contains(&at)) {
            let message =
                format!("Cannot drop column '{name}': needed in a foreign key constraint '{}'", key.name);
            return Err(refuse(1828, "HY000", message));
        }
        hidden::may_drop(def, &name)?;
        let primary: Vec<_> = def.primary_key().into_iter().filter(|part| part.column != at).collect();
        def.set_primary_key(&primary);
        def.stamps.retain(|stamp| stamp.column != at);
        def.auto_increment.take_if(|column| *column == at);
        def.indexes.iter_mut().for_each(|index| index.parts.retain(|part| part.column != at));
        def.indexes.retain(|index| !index.parts.is_empty());
        // As in MySQL, a condition that reads no other column goes with this one.
        let columns = &def.columns;
        let only =
            |text: &str| columns.iter().all(|column| mentions(text, &column.name) == (column.name == name));
        def.checks.retain(|check| check.column != Some(at) && !only(&check.condition));
        let order: Vec<usize> = (0..self.cells.len()).filter(|other| *other != at).collect();
        self.reorder(&order);
        Ok(())
    }

    /// Drops the hidden columns whose keys are gone, and moves the others to the end.
    fn tidy_hidden(&mut self) {
        let def = &self.draft.def;
        self.cells.resize(def.columns.len(), Source::Computed);
        let is_keyed =
            |at: &usize| def.indexes.iter().flat_map(|index| &index.parts).any(|part| part.column == *at);
        let (hidden, mut order): (Vec<_>, Vec<_>) =
            (0..def.columns.len()).partition(|at| def.columns[*at].hidden);
        order.extend(hidden.into_iter().filter(is_keyed));
        self.reorder(&order);
    }

    /// Refuses to drop an index that a remaining foreign key needs.
    fn keeps_keys(&self) -> Result<(), Error> {
        let (def, old) = (&self.draft.def, self.old);
        for key in def.foreign.iter().filter(|key| foreign::path(def, &key.columns).is_none()) {
            let Some(was) = old.foreign.iter().find(|was| was.name == key.name) else { continue };
            let name = match foreign::path(old, &was.columns) {
                Some(foreign::Path::Index(at)) => &old.indexes[at].name,
                _ => PRIMARY,
            };
            return Err(refuse(
                1553,
                "HY000",
                format!("Cannot drop index '{name}': needed in a foreign key constraint"),
            ));
        }
        Ok(())
    }

    /// Writes the new names of renamed columns into the expressions that the table already had.
    fn follow_names(&mut self) {
        let def = &mut self.draft.def;
        let new_names: Vec<String> = def.columns.iter().map(|column| column.name.clone()).collect();
        let pair = |(cell, new): (&Source, _)| match cell {
            Source::Column(at) => Some((self.old.columns[*at].name.as_str(), String::as_str(new))),
            _ => None,
        };
        let pairs: Vec<_> =
            self.cells.iter().zip(&new_names).filter_map(pair).filter(|(old, new)| old != new).collect();
        for check in &mut def.checks {
            check.condition = with_names(&check.condition, &pairs);
            check.column.into_iter().for_each(|at| check.name.clone_from(&new_names[at]));
        }
        for column in &mut def.columns {
            let generated = column.generated.as_mut().map(|generated| &mut generated.text);
            generated
                .into_iter()
                .chain(&mut column.default_expr)
                .for_each(|text| *text = with_names(text, &pairs));
        }
    }

    /// Moves a column to another position; `None` leaves it where it is.
    fn place(&mut self, at: usize, position: Option<&Position>) -> Result<(), Error> {
        let mut order: Vec<usize> = (0..self.cells.len()).filter(|other| *other != at).collect();
        let to = match position {
            None => return Ok(()),
            Some(Position::First) => 0,
            Some(Position::After(name)) => {
                let after = self.draft.column(name).ok_or_else(|| self.unknown(name))?;
                order.iter().position(|other| *other == after).map_or(order.len(), |found| found + 1)
            }
        };
        order.insert(to, at);
        self.reorder(&order);
        Ok(())
    }

    /// Reorders the columns. Columns that are not in `order` are dropped; no key may contain them.
    fn reorder(&mut self, order: &[usize]) {
        let def = &mut self.draft.def;
        let to = |old: usize| order.iter().position(|at| *at == old).expect("a key's column stays");
        def.primary.iter_mut().for_each(|column| *column = to(*column));
        def.indexes
            .iter_mut()
            .flat_map(|index| &mut index.parts)
            .for_each(|part| part.column = to(part.column));
        def.foreign.iter_mut().flat_map(|key| &mut key.columns).for_each(|column| *column = to(*column));
        def.auto_increment = def.auto_increment.map(to);
        def.stamps.iter_mut().for_each(|stamp| stamp.column = to(stamp.column));
        def.checks.iter_mut().for_each(|check| check.column = check.column.map(to));
        def.columns = order.iter().map(|at| def.columns[*at].clone()).collect();
        self.cells = order.iter().map(|at| self.cells[*at].clone()).collect();
    }
}
