//! The columns of a table that `CREATE TABLE … SELECT` makes.

use crate::bind::{Binder, Reach};
use crate::ddl::alter::Planner;
use crate::parse::name::TableRef;
use crate::parse::syntax::{Rows, Syntax, What};
use crate::parse::table::CreateTable;
use crate::session::env::with_tables;
use plait_store::{Collation, Column, ColumnHead, ColumnType, Error, Form};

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

/// The columns that the query of `CREATE TABLE … SELECT` gives the table.
pub fn columns(it: &mut Planner<'_>, table: &CreateTable) -> Result<Vec<Column>, Error> {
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
            let info = it.vars.look_up(it.txn, it.store, &name).ok()?;
            Some(info.def.columns[info.column(&origin.column)?].clone())
        });
        let ColumnHead { name, kind, form, members, collation, unsigned, zerofill, not_null, .. } = head;
        let own = stored.is_some();
        let kind = match kind {
            ColumnType::Decimal { digits, scale } => ColumnType::Decimal {
                digits: digits
                    .clamp(scale.max(1), if it.has_new_rules() { plait_store::DIGITS_MAX } else { 38 }),
                scale,
            },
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
