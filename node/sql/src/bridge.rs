//! The calls from commands (DDL, SHOW, SET) into the code that plans and evaluates queries.

use crate::ddl::alter::Planner;
use crate::ddl::routine::Routine;
use crate::dispatch::{Actions, Planning};
use crate::expr::compile::{Columns, Compiler};
use crate::expr::function::cluster::{Asking, Asks};
use crate::expr::{Checks, Row, eval};
use crate::parse::cursor::unsupported;
use crate::parse::expression::Expression;
use crate::parse::name::TableRef;
use crate::parse::table::CreateTable;
use crate::parse::{text, tree};
use crate::script::{done, query};
use crate::select::{Place, Select, compound};
use crate::session::Context;
use crate::session::action::{Action, Work};
use crate::session::named::Named;
use crate::session::vars::Vars;
use crate::show::information_schema;
use crate::statement::{Query, prepared};
use plait_store::{Collation, ColumnHead, Datum, Error, Store, TableDef, TableInfo, Trigger, Txn, Value};
use sqlparser::ast::Statement as Tree;
use std::cell::RefCell;
use std::sync::Arc;

/// The value of an expression in SET.
pub fn value(value: &Expression, vars: &Vars, ctx: &Context<'_>) -> Result<Datum<'static>, Error> {
    Compiler::new(vars, ctx, None, "field list").value(&value.0)
}

/// The result columns of a view's query, which is in the form in which it is stored.
pub fn heads(it: &mut Planner<'_>, query: &str) -> Result<Vec<ColumnHead>, Error> {
    let tree = compound::query(text::query(query)?, &[], &None)?;
    let (txn, store, vars, ctx) = (RefCell::new(&mut *it.txn), it.store, &*it.vars, it.ctx);
    let find = |table: &TableRef| txn.borrow_mut().table(store, &vars.table(table)?);
    let list =
        |name: &str| information_schema::rows(name, &mut txn.borrow_mut(), store, vars, ctx, None, None);
    let select =
        Select::new(&tree, Place { vars, ctx, tables: Some(&find), list: Some(&list), outer: None })?;
    Ok(select.heads().to_vec())
}

/// The rows that meet the condition of `SHOW … WHERE`.
pub fn filter(
    condition: &Expression,
    heads: &[ColumnHead],
    rows: Vec<Vec<Value>>,
    vars: &Vars,
    ctx: &Context<'_>,
) -> Result<Vec<Vec<Value>>, Error> {
    let columns = Columns { database: &vars.home, table: "", heads };
    let filter = Compiler::new(vars, ctx, Some(columns), "where clause").compile(&condition.0)?;
    let (checks, mut chosen) = (Checks::default(), Vec::new());
    for row in rows {
        if filter.chooses(Row::of(&row), &checks)? {
            chosen.push(row);
        }
    }
    Ok(chosen)
}

/// `SHOW … LIKE`.
pub fn like(text: &str, pattern: &str, collation: Collation) -> bool {
    match collation.is_bytewise() {
        true => eval::like(text, pattern, None),
        false => eval::like(&text.to_lowercase(), &pattern.to_lowercase(), None),
    }
}

/// The table that SHOW, CHECK TABLE or `CREATE TABLE … LIKE` names.
pub fn table(txn: &mut Txn, store: &Store, vars: &Vars, table: &TableRef) -> Result<Arc<TableInfo>, Error> {
    txn.table(store, &vars.table(table)?)
}

/// A stored program that is being created.
#[derive(Clone, Copy)]
pub enum Program<'a> {
    Trigger(&'a TableDef, &'a Trigger),
    Routine(&'a Routine),
}

/// Refuses a body that has a syntax error, or a statement that is not allowed in it.
pub fn check_body(program: Program<'_>, vars: &Vars) -> Result<(), Error> {
    let body = match program {
        Program::Trigger(_table, trigger) => &trigger.body,
        Program::Routine(routine) => &routine.body,
    };
    text::whole(body, vars.mode().of_text()).map(drop)
}

/// Refuses a generated column or a computed default whose expression is not allowed.
pub fn check_computed(def: &TableDef) -> Result<(), Error> {
    match def.columns.iter().find(|column| column.generated.is_some() || column.default_expr.is_some()) {
        Some(column) if column.generated.is_some() => unsupported("generated columns"),
        Some(_) => unsupported("expressions as default values"),
        None => Ok(()),
    }
}

/// Plans a CREATE TABLE that is temporary, or has a query. `ddl::create::definition` gives its definition.
pub fn create_table(table: CreateTable, _vars: &mut Vars) -> Actions {
    unsupported(if table.temporary { "temporary tables" } else { "CREATE TABLE … SELECT" })
}

pub fn drop_temporary(_tables: Vec<TableRef>, _if_exists: bool, _vars: &mut Vars) -> Actions {
    unsupported("temporary tables")
}

/// Plans a statement that is no command.
pub fn statement(it: &mut Planning<'_>) -> Actions {
    if it.tokens.begins(&["UPDATE"]) && it.tokens.is_comma(2) {
        return unsupported("UPDATE of several tables");
    }
    if it.tokens.begins(&["SET"]) {
        return crate::dispatch::planned(
            crate::parse::command::parse(std::mem::take(&mut it.tokens))?,
            it.vars,
            it.ctx,
        );
    }
    let only_done = it.tokens.begins(&["DO"]);
    if only_done {
        it.tokens.instead_of_first("SELECT");
        if it.tokens.count("SELECT") > 1 || it.tokens.count("FROM") > 0 {
            return unsupported("DO with a query in it");
        }
    }
    let named = it.tokens.begins(&["SELECT"]) && !it.tokens.lists_columns() && !only_done;
    let texts = if named { it.tokens.items(it.sql) } else { Vec::new() };
    tree::few_columns(texts.len())?;
    let asks = it.tokens.count("SELECT") > 1;
    let planned = match it.tokens.parse()? {
        Tree::Query(tree) => match compound::query(*tree, &texts, &None)? {
            tree if tree.from.is_empty() && !asks => return constants(it, tree, only_done),
            tree => Query::Select(tree),
        },
        Tree::Explain { analyze: false, verbose: false, statement, format: None, options: None, .. } => {
            match prepared::tables_of(*statement, &[])? {
                Some(explained) => Query::Explain(Box::new(explained)),
                None => {
                    return unsupported("EXPLAIN of other statements than SELECT, INSERT, UPDATE and DELETE");
                }
            }
        }
        Tree::Explain { .. } => return unsupported("EXPLAIN ANALYZE and EXPLAIN FORMAT"),
        tree @ (Tree::Insert(_) | Tree::Update(_) | Tree::Delete(_)) => {
            prepared::tables_of(tree, &[])?.expect("these statements have tables")
        }
        other => return unsupported(other.to_string().chars().take(80).collect::<String>()),
    };
    it.vars.warnings.clear();
    Ok(vec![query(planned)])
}

/// Immediately answers a SELECT that has no tables. The SELECT can still read the previous statement's
/// `@@warning_count`. `only_done` is true for DO, which has no result.
fn constants(it: &mut Planning<'_>, tree: tree::SelectTree, only_done: bool) -> Actions {
    it.vars.asks = Asks::gather();
    let planned =
        Select::new(&tree, Place { vars: it.vars, ctx: it.ctx, tables: None, list: None, outer: None });
    let asked = it.vars.asks.gathered();
    let select = planned?;
    it.vars.warnings.clear();
    if let Some(ask) = asked? {
        let named = Named::new(ask, Asking::new(tree, only_done));
        return Ok(vec![Action::Aside(Work::Named(Box::new(named)))]);
    }
    let answer = select.answer(it.vars)?;
    if only_done {
        it.vars.row_count = 0;
        return Ok(vec![done()]);
    }
    Ok(vec![Action::Answer(answer)])
}
