//! CREATE TABLE.

use crate::ddl::alter::Planner;
use crate::ddl::column::defined;
use crate::ddl::draft::Draft;
use crate::ddl::{database, refuse, view};
use crate::parse::table::{CreateTable, Element};
use plait_store::{Column, Error, Op, TableDef, catalogue};

pub fn planned(it: &mut Planner<'_>, table: &CreateTable) -> Result<Option<Op>, Error> {
    let def = definition(it, table)?;
    match it.existing(&def.name)? {
        None => Ok(Some(Op::Create(def))),
        Some(old) if table.or_replace && old.is_view() => {
            Err(view::not_of_type(it.vars, old.name(), "BASE TABLE"))
        }
        Some(old) if table.or_replace => Ok(Some(it.replace(&old, def, None))),
        Some(_) => it.excused(table.if_not_exists, Error::TableExists { table: def.name }),
    }
}

/// The definition of a new table, ready for an operation.
pub fn definition(it: &mut Planner<'_>, table: &CreateTable) -> Result<TableDef, Error> {
    if table.or_replace && table.if_not_exists {
        return Err(refuse(1221, "HY000", "Incorrect usage of OR REPLACE and IF NOT EXISTS"));
    }
    let name = it.new_name(&table.name)?;
    let def = match &table.like {
        // As in MySQL, the copy has no foreign keys and no triggers.
        Some(like) => {
            let model = it.vars.look_up(it.txn, it.store, like)?;
            if model.is_view() {
                return Err(view::not_of_type(it.vars, model.name(), "BASE TABLE"));
            }
            let mut copy = model.def.clone();
            plait_store::rename::rename_checks(&mut copy, &name);
            TableDef { name, foreign: Vec::new(), triggers: Vec::new(), ..copy }
        }
        None => {
            let selected = super::selected::columns(it, table)?;
            built(it, name, table, &selected)?
        }
    };
    let def = catalogue::normal(crate::compile_check, &def)?;
    Ok(it.for_operation(TableDef {
        if_not_exists: table.if_not_exists,
        ids_from: table.options.ids_from,
        ..def
    }))
}

fn built(
    it: &mut Planner<'_>,
    name: String,
    table: &CreateTable,
    selected: &[Column],
) -> Result<TableDef, Error> {
    let outer = database::existing(it.store, it.vars, it.vars.split(&name).0)?;
    let mut draft = Draft::of(TableDef { name, ..TableDef::default() }, it);
    draft.has_free_size = !selected.is_empty();
    draft.options(&table.options, outer, it.vars)?;
    let written = table.elements.iter().filter_map(|element| match element {
        Element::Column(syntax) => Some(&**syntax),
        _ => None,
    });
    // As in MySQL, the columns that only the statement defines come first, and then the query's.
    let same = |column: &Column, other: &Column| column.name.eq_ignore_ascii_case(&other.name);
    let own =
        written.clone().filter(|syntax| !selected.iter().any(|column| same(column, &syntax.written.column)));
    let mut columns: Vec<_> = own.map(Ok).collect();
    for column in selected {
        columns.push(written.clone().find(|syntax| same(column, &syntax.written.column)).ok_or(column));
    }
    for column in &columns {
        draft.def.columns.push(match column {
            Ok(syntax) => defined(syntax, draft.def.collation, it.vars)?,
            Err(column) => (*column).clone(),
        });
    }
    for (at, syntax) in columns.iter().enumerate().filter_map(|(at, column)| Some((at, (*column).ok()?))) {
        draft.attach(at, syntax, it.vars)?;
    }
    table.elements.iter().try_for_each(|element| draft.constraint(element, it.vars))?;
    draft.finished(it.vars)
}
