//! Plans and runs statements that access tables.

pub(crate) mod change;
pub(crate) mod insert;
pub(crate) mod prepared;

use crate::parse::tree::{ChangeTree, InsertTree, SelectTree, TableRef};
use crate::select::explain::explain;
use crate::select::view::writable;
use crate::select::{Place, Select};
use crate::session::action::{Env, Turn};
use crate::show::information_schema;
use crate::statement::change::Change;
use crate::statement::insert::Insert;
use crate::statement::prepared::Prepare;
use plait_store::{ColumnHead, Error, TableInfo};
use std::cell::RefCell;
use std::sync::Arc;

/// A parsed statement. It does not change when the statement restarts.
#[derive(Debug)]
// A session has only one `Query`, so the size of the enum does not matter.
#[allow(clippy::large_enum_variant)]
pub(crate) enum Query {
    Select(SelectTree),
    Insert(InsertTree),
    /// UPDATE or DELETE.
    Change(ChangeTree),
    /// Shows how a statement would run.
    Explain(Box<Query>),
    /// Takes the transaction's snapshot, and returns nothing.
    Snapshot,
    Prepare(Box<Prepare>),
}

/// Progress of a statement.
#[derive(Debug)]
pub(crate) enum Stage {
    Begin,
    Select(Box<Select>),
    Insert(Box<Insert>),
    Change(Box<Change>),
    Explain(Box<Stage>),
    Snapshot,
    Prepare,
}

/// A statement that can be interrupted, and restarted in a new transaction by [`restart`](Statement::restart).
#[derive(Debug)]
pub(crate) struct Statement {
    query: Arc<Query>,
    stage: Stage,
}

impl Statement {
    pub fn new(query: Query) -> Statement {
        Statement::of(Arc::new(query))
    }

    /// Creates a statement from a shared syntax tree.
    pub fn of(query: Arc<Query>) -> Statement {
        Statement { query, stage: Stage::Begin }
    }

    /// The columns of a query's result.
    pub fn heads(query: &Arc<Query>, env: &mut Env<'_>) -> Result<Vec<ColumnHead>, Error> {
        Ok(match planned_as(query, env)? {
            Stage::Select(select) => select.heads().to_vec(),
            _ => Vec::new(),
        })
    }

    pub fn query(&self) -> Arc<Query> {
        Arc::clone(&self.query)
    }

    pub fn restart(&mut self) {
        self.stage = Stage::Begin;
    }

    /// Continues until the statement yields, needs ids, or has its result.
    pub fn run(&mut self, env: &mut Env<'_>) -> Turn {
        if matches!(self.stage, Stage::Begin) {
            if *env.budget == 0 {
                return Turn::Yield;
            }
            *env.budget -= 1;
            match self.begin(env) {
                Ok(stage) => self.stage = stage,
                Err(error) => return Turn::Done(Err(error)),
            }
        }
        match (&mut self.stage, &*self.query) {
            (Stage::Select(select), _) => select.run(env),
            (Stage::Insert(insert), Query::Insert(tree)) => insert.run(tree, env),
            (Stage::Change(change), _) => change.run(env),
            (Stage::Explain(stage), _) => explain(stage, env),
            (Stage::Snapshot, _) => Turn::Done(Ok(())),
            (Stage::Prepare, Query::Prepare(prepare)) => prepare.run(env),
            _ => unreachable!("a statement is run by what it was planned for"),
        }
    }

    fn begin(&self, env: &mut Env<'_>) -> Result<Stage, Error> {
        env.statement()?;
        planned_as(&self.query, env)
    }
}

fn planned_as(query: &Query, env: &mut Env<'_>) -> Result<Stage, Error> {
    if env.vars.read_only && matches!(query, Query::Insert(_) | Query::Change(_)) {
        let message = "Cannot execute statement in a READ ONLY transaction".into();
        return Err(Error::Sql { code: 1792, state: "25006", message });
    }
    Ok(match query {
        Query::Select(tree) => Stage::Select(Box::new(planned(tree, env)?)),
        Query::Insert(tree) => {
            let info = find(&tree.table, env)?;
            writable(&info, "INSERT")?;
            let insert = Insert::new(tree, info, env)?;
            Stage::Insert(Box::new(match &tree.source {
                None => insert,
                Some(source) => insert.of(planned(source, env)?)?,
            }))
        }
        Query::Change(tree) => {
            let info = find(&tree.table, env)?;
            writable(&info, if tree.set.is_some() { "UPDATE" } else { "DELETE" })?;
            let Env { txn, store, vars, ctx, .. } = env;
            let txn = RefCell::new(&mut **txn);
            let find = |table: &TableRef| txn.borrow_mut().table(store, &vars.table(table)?);
            let list = |name: &str| {
                information_schema::rows(name, &mut txn.borrow_mut(), store, vars, ctx, None, None)
            };
            let place = Place { vars, ctx, tables: Some(&find), list: Some(&list), outer: None };
            Stage::Change(Box::new(Change::new(tree, info, place)?))
        }
        Query::Explain(query) => Stage::Explain(Box::new(planned_as(query, env)?)),
        Query::Snapshot => Stage::Snapshot,
        Query::Prepare(_) => Stage::Prepare,
    })
}

/// Plans a query for the tables that the transaction sees.
pub fn planned(tree: &SelectTree, env: &mut Env<'_>) -> Result<Select, Error> {
    let Env { txn, store, vars, ctx, .. } = env;
    let txn = RefCell::new(&mut **txn);
    let find = |table: &TableRef| txn.borrow_mut().table(store, &vars.table(table)?);
    let list =
        |name: &str| information_schema::rows(name, &mut txn.borrow_mut(), store, vars, ctx, None, None);
    Select::new(tree, Place { vars, ctx, tables: Some(&find), list: Some(&list), outer: None })
}

fn find(table: &TableRef, env: &mut Env<'_>) -> Result<Arc<TableInfo>, Error> {
    let name = env.vars.table(table)?;
    env.txn.table(env.store, &name)
}
