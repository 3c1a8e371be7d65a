//! CREATE VIEW. A view is a table in the catalogue that has a query and no rows. Its columns are fixed when it is created.
//!
//! A table that the query names without a database belongs to the view's database.
//! Not here: reading a view, and completing its text (`bind::view`).

use crate::bind::view::Completed;
use crate::ddl::alter::Planner;
use crate::ddl::refuse;
use crate::parse::cursor::unsupported;
use crate::parse::stored::{CreateView, IfExists};
use crate::session::env::with_tables;
use crate::session::vars::Vars;
use plait_store::{Collation, Column, ColumnHead, ColumnType, Error, Op, TableDef, catalogue};

pub fn create(it: &mut Planner<'_>, view: &CreateView) -> Result<Option<Op>, Error> {
    if view.query.varies {
        return Err(refuse(1351, "HY000", "View's SELECT contains a variable or parameter"));
    }
    let name = it.new_name(&view.name)?;
    let Completed { mut heads, text, .. } = completed(it, &name, view)?;
    if !view.columns.is_empty() && view.columns.len() != heads.len() {
        return Err(refuse(
            1353,
            "HY000",
            "View's SELECT and view's field list have different column counts",
        ));
    }
    heads.iter_mut().zip(&view.columns).for_each(|(head, name)| head.name.clone_from(name));
    // As in MySQL, an expression that is too long for a name gets a number.
    for (at, head) in
        heads.iter_mut().enumerate().filter(|(_, head)| !(1..=64).contains(&head.name.chars().count()))
    {
        head.name = format!("Name_exp_{}", at + 1);
    }
    let (columns, query) = (heads.into_iter().map(column).collect(), Some(text));
    let (collation, definer) = (it.vars.connection_collation(), it.vars.definer(view.definer.as_ref()));
    let def = catalogue::normal(
        crate::compile_check,
        &TableDef { name, columns, query, collation, definer, invoker: view.invoker, ..TableDef::default() },
    )?;
    match (it.existing(&def.name)?, view.if_exists) {
        (None, _) if view.must_exist => Err(Error::NoTable { table: def.name }),
        (None, _) => Ok(Some(Op::Create(it.for_operation(def)))),
        (Some(old), IfExists::Replace) if old.is_view() => Ok(Some(it.replace(&old, def, None))),
        (Some(_), IfExists::Replace) => Err(not_of_type(it.vars, &def.name, "VIEW")),
        (Some(_), if_exists) => {
            it.excused(if_exists == IfExists::Keep, Error::TableExists { table: def.name })
        }
    }
}

/// The result columns of a view's query, and the text to store.
fn completed(it: &mut Planner<'_>, name: &str, view: &CreateView) -> Result<Completed, Error> {
    if it.vars.database.as_deref() == Some(it.vars.split(name).0) {
        return bound(it, view);
    }
    // MySQL would look for a table without a database in the selected database, which the view does not store.
    let selected = it.vars.database.take();
    let completed = bound(it, view);
    it.vars.database = selected;
    match completed {
        Err(Error::Sql { code: 1046, .. }) if it.vars.database.is_some() => {
            unsupported("a view in another database whose query names a table without its database")
        }
        completed => completed,
    }
}

/// The definition of a view's column, which is always nullable.
fn column(head: ColumnHead) -> Column {
    let ColumnHead { name, kind, form, members, collation, unsigned, zerofill, .. } = head;
    let kind = match kind {
        // Limit the precision: a sum can have more digits than a DECIMAL column allows.
        ColumnType::Decimal { digits, scale } => ColumnType::Decimal { digits: digits.min(38), scale },
        kind => kind,
    };
    let collation = if matches!(kind, ColumnType::Text { .. }) { collation } else { Collation::default() };
    Column { name, kind, form, members, collation, unsigned, zerofill, nullable: true, ..Column::default() }
}

pub fn not_of_type(vars: &Vars, stored: &str, kind: &str) -> Error {
    let (database, name) = vars.split(stored);
    refuse(1347, "HY000", format!("'{database}.{name}' is not of type '{kind}'"))
}

/// Binds and completes the query of a new view.
fn bound(it: &mut Planner<'_>, view: &CreateView) -> Result<Completed, Error> {
    let kept = view.columns.iter().filter(|_| it.vars.client.loads_old_views).cloned().collect();
    // A view must not depend on a table that ends with the session.
    let temporary = std::mem::take(&mut it.vars.temporary);
    let completed = with_tables(it.txn, it.store, it.vars, it.ctx, |env| {
        crate::bind::view::completed(env, &view.query.text, kept)
    });
    it.vars.temporary = temporary;
    completed
}
