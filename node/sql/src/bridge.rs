//! The calls from commands (DDL, SHOW, SET) into the code that binds and runs queries.

use crate::bind::cluster::Asks;
use crate::bind::stored::computed;
use crate::bind::view::{self, Completed};
use crate::bind::{Binder, Reach, refuse};
use crate::ddl::alter::{Alter, Planner};
use crate::ddl::routine::Routine;
use crate::dispatch::Actions;
use crate::function::Checks;
use crate::parse::command::Definition;
use crate::parse::expression::Expression;
use crate::parse::name::TableRef;
use crate::parse::stored::CreateView;
use crate::parse::syntax::{Receiver, Rows, Syntax, Variable, What};
use crate::parse::table::CreateTable;
use crate::script::Control;
use crate::session::Context;
use crate::session::action::{Action, Drops, Work};
use crate::session::env::{with_tables, without_tables};
use crate::session::temporary::{Define, Defining};
use crate::session::vars::Vars;
use crate::statement::compiled::Parsed;
use crate::statement::run::Run;
use plait_store::{
    Collation, Column, ColumnHead, ColumnType, Datum, Error, Form, Store, TableDef, TableInfo, Trigger, Txn,
    Value,
};
use std::sync::Arc;

/// The value of an expression in a SET that also sets variables of the system.
pub fn value(value: &Expression, vars: &mut Vars, ctx: &Context<'_>) -> Result<Datum<'static>, Error> {
    // No client can write this name.
    const RESULT: &str = "";
    let parsed = Parsed::new(Syntax::of(What::Values(
        vec![(*value.0).clone()],
        Receiver::Variables(vec![Variable::User(RESULT.into())]),
    )));
    let warnings = std::mem::take(&mut vars.warnings);
    let ran = without_tables(vars, ctx, |env| {
        let compiled = parsed.compile(env, Reach::Session, Asks::Refused).0?;
        Run::new(parsed, Arc::new(compiled), 0, env)?.run_to_end(env)
    });
    vars.warnings.splice(0..0, warnings);
    ran.map(|_| vars.take_user_var(RESULT))
}

fn heads_of(
    it: &mut Planner<'_>,
    syntax: &Syntax,
    query: &sqlparser::ast::Query,
) -> Result<Vec<ColumnHead>, Error> {
    with_tables(it.txn, it.store, it.vars, it.ctx, |env| {
        let mut binder = Binder::new(env, Reach::Tables);
        binder.begin(syntax, &Default::default());
        Ok(binder.query(query)?.heads)
    })
}

/// Binds and completes the query of a new view.
pub fn view_query(it: &mut Planner<'_>, view: &CreateView) -> Result<Completed, Error> {
    let kept = view.columns.iter().filter(|_| it.vars.client.loads_old_views).cloned().collect();
    // A view must not depend on a table that ends with the session.
    let temporary = std::mem::take(&mut it.vars.temporary);
    let completed =
        with_tables(it.txn, it.store, it.vars, it.ctx, |env| view::completed(env, &view.query.text, kept));
    it.vars.temporary = temporary;
    completed
}

/// The columns that the query of `CREATE TABLE … SELECT` gives the table.
pub fn selected(it: &mut Planner<'_>, table: &CreateTable) -> Result<Vec<Column>, Error> {
    let Some(syntax) = table.query.as_ref().map(|insert| &insert.syntax) else { return Ok(Vec::new()) };
    let What::Insert(insert) = &syntax.what else { unreachable!("a table is filled by an INSERT") };
    let Rows::Query(query) = &insert.rows else { unreachable!("that INSERT has a query") };
    let heads = heads_of(it, syntax, query)?;
    let column = |head: ColumnHead| {
        // A column of a table keeps its default and its comment.
        let stored = head.origin.as_ref().and_then(|origin| {
            let name = TableRef::new(
                Some(origin.database.clone()).filter(|it| !it.is_empty()).or(Some(it.vars.home.clone())),
                origin.table.clone(),
            );
            let info = self::table(it.txn, it.store, it.vars, &name).ok()?;
            Some(info.def.columns[info.column(&origin.column)?].clone())
        });
        let ColumnHead { name, kind, form, members, collation, unsigned, zerofill, not_null, .. } = head;
        let own = stored.is_some();
        let kind = match kind {
            ColumnType::Decimal { digits, scale } => {
                ColumnType::Decimal { digits: digits.clamp(scale.max(1), 38), scale }
            }
            // The length of a computed text is only an estimate, so a long one gets all the room there is.
            ColumnType::Text { chars_max: 513.. } if !own => ColumnType::Text { chars_max: u32::MAX },
            ColumnType::Bytes { bytes_max: 513.. } if !own => ColumnType::Bytes { bytes_max: u32::MAX },
            kind => kind,
        };
        let form = if own || !matches!(form, Form::Width(_)) { form } else { Form::Plain };
        let collation =
            if matches!(kind, ColumnType::Text { .. }) { collation } else { Collation::default() };
        let (default, comment) = stored.map(|it| (it.default, it.comment)).unwrap_or_default();
        Column {
            name,
            kind,
            form,
            members,
            collation,
            unsigned,
            zerofill,
            nullable: !not_null,
            default,
            comment,
            ..Column::default()
        }
    };
    Ok(heads.into_iter().map(column).collect())
}

/// The rows that meet the condition of `SHOW … WHERE`.
pub fn filter(
    condition: &Expression,
    heads: &[ColumnHead],
    rows: Vec<Vec<Value>>,
    vars: &mut Vars,
    ctx: &Context<'_>,
) -> Result<Vec<Vec<Value>>, Error> {
    without_tables(vars, ctx, |env| {
        let mut binder = Binder::new(env, Reach::Constants);
        let (condition, frame) =
            (binder.condition_on(heads.to_vec(), "", &condition.0, "where clause")?, binder.take_frame());
        let (checks, mut cells, mut chosen) = (env.checks(false), frame.sample(), Vec::new());
        for row in rows {
            cells[..row.len()].clone_from_slice(&row);
            if checks.truth(&condition.pure(&cells, &checks)?)? == Some(true) {
                chosen.push(row);
            }
        }
        Ok(chosen)
    })
}

/// `SHOW … LIKE`.
pub fn like(text: &str, pattern: &str, collation: Collation) -> bool {
    crate::function::like::like(text, pattern, None, collation, &Checks::default()).unwrap_or(false)
}

/// The table that SHOW, CHECK TABLE or `CREATE TABLE … LIKE` names.
pub fn table(txn: &mut Txn, store: &Store, vars: &Vars, table: &TableRef) -> Result<Arc<TableInfo>, Error> {
    let name = vars.table(table)?;
    vars.temporary.table(&name).map_or_else(|| txn.table(store, &name), |table| Ok(table.info))
}

/// A stored program that is being created.
#[derive(Clone, Copy)]
pub enum Program<'a> {
    Trigger(&'a TableDef, &'a Trigger),
    Routine(&'a Routine),
}

/// Refuses a body that has a syntax error, or a statement that is not allowed in it.
pub fn check_body(program: Program<'_>, vars: &Vars) -> Result<(), Error> {
    match program {
        Program::Trigger(table, trigger) => {
            crate::parse::program::check_rows(table, trigger, vars.text_modes())?;
            crate::program::Program::of_trigger(table, trigger, vars).map(drop)
        }
        Program::Routine(routine) => crate::program::Program::of_routine(routine).map(drop),
    }
}

/// Refuses a generated column or a computed default whose expression is not allowed.
pub fn check_computed(def: &TableDef) -> Result<(), Error> {
    for (at, column) in def.columns.iter().enumerate() {
        let generated = column.generated.as_ref().map(|generated| (&generated.text, Reach::Row));
        let Some((text, reach)) = generated.or(column.default_expr.as_ref().map(|text| (text, Reach::Clock)))
        else {
            continue;
        };
        let mut read = Vec::new();
        computed(def, at, text, reach)?.columns(&mut |id| read.push(id));
        // The columns are computed in their order, and the id comes last.
        let late = |id: &usize| {
            def.columns[*id].generated.is_some() && (*id >= at || reach == Reach::Clock)
                || *id >= at && def.columns[*id].default_expr.is_some() && reach == Reach::Clock
        };
        if read.iter().any(late) {
            return refuse(
                3107,
                "HY000",
                format!("Column '{}' can refer only to computed columns defined before it", column.name),
            );
        }
        if read.iter().any(|id| def.auto_increment == Some(*id)) {
            return refuse(
                3109,
                "HY000",
                format!("Column '{}' cannot refer to an auto-increment column", column.name),
            );
        }
    }
    Ok(())
}

fn defining(what: Define) -> Action {
    Action::Aside(Work::Temporary(Box::new(Defining::new(what))))
}

/// Plans a definition. One for a temporary table changes only the session.
pub fn define(definition: Definition, vars: &mut Vars) -> Actions {
    vars.excused = false;
    let alter = Box::new(Alter(definition));
    let Definition::CreateTable(table) = &alter.0 else {
        let own = matches!(alter.0, Definition::AlterTable(_) | Definition::Truncate(_));
        let name = alter.table().filter(|_| own).map(|table| vars.table(table)).transpose()?;
        let temporary = name.is_some_and(|name| vars.temporary.table(&name).is_some());
        return Ok(vec![if temporary {
            Action::AfterCommit(Box::new(defining(Define::Alter(alter))))
        } else {
            Action::Alter(alter)
        }]);
    };
    let (name, temporary, insert) = (vars.table(&table.name)?, table.temporary, table.query.clone());
    if insert.is_some() && !temporary && (table.or_replace || vars.temporary.table(&name).is_some()) {
        return crate::bind::unsupported(
            "CREATE TABLE … SELECT with OR REPLACE, or with the name of a temporary table",
        );
    }
    let create = if temporary { defining(Define::Alter(alter)) } else { Action::Alter(alter) };
    let Some(insert) = insert else { return Ok(vec![create]) };
    let undo = if temporary {
        defining(Define::Drop(vec![name]))
    } else {
        Action::Drop(Drops::new([name], true, true))
    };
    let fill = Control::Fill { insert, undo: Box::new(undo), commits: !temporary };
    Ok(vec![Action::Script(Control::Quietly(Box::new(create))), Action::Script(fill)])
}

/// Plans DROP TABLE. A temporary table is dropped in place of a table with its name; with `only_temporary`, no other is.
pub fn drop_tables(names: Vec<String>, if_exists: bool, only_temporary: bool, vars: &mut Vars) -> Actions {
    let (temporary, others): (Vec<_>, Vec<_>) =
        names.into_iter().partition(|name| vars.temporary.table(name).is_some());
    if only_temporary {
        let missing: Vec<_> = others.iter().map(|name| vars.dotted(name)).collect();
        let message = format!("Unknown table '{}'", missing.join(","));
        match (missing.is_empty(), if_exists) {
            (true, _) => {}
            (false, true) => vars.note(1051, message),
            (false, false) => return refuse(1051, "42S02", message),
        }
        return Ok(vec![defining(Define::Drop(temporary))]);
    }
    let own = (!temporary.is_empty())
        .then(|| Action::Script(Control::Quietly(Box::new(defining(Define::Drop(temporary))))));
    Ok(own.into_iter().chain([Action::Drop(Drops::new(others, if_exists, !vars.foreign_checks()))]).collect())
}
