//! SHOW: information about the server and its catalogue.
//!
//! Each answer is a small table, to which LIKE, WHERE or LIMIT is applied. A subject that the node knows by itself is
//! answered at once (`node`). The others read the newest catalogue, outside the session's transaction.

mod accounts;
mod activity;
pub(crate) mod collected;
mod engine;
mod filter;
pub(crate) mod information_schema;
pub(crate) mod node;
pub(crate) mod stored;
mod tables;
pub(crate) mod upkeep;
mod users;

use crate::ddl::database;
use crate::ddl::routine::{self, Routine};
use crate::execute::held::VEC_BYTES;
use crate::function::like;
use crate::parse::show::{Filter, OfCatalogue};
use crate::session::Context;
use crate::session::action::{Turn, Work};
use crate::session::env::Env;
use crate::session::vars::Vars;
use crate::users::rights::Privilege;
use collected::{Collected, Row, row_bytes};
use plait_store::{
    Charset, Collation, ColumnHead, ColumnType, Error, Rows, StepResult, Store, TableInfo, Trigger, Txn,
    Value,
};
use std::sync::Arc;

/// `plait up` writes to this table. It is not listed, because migration tools would want to drop it.
const START_CHECK_TABLE: &str = "plait_ready";

/// Builds a row from texts, numbers, booleans (YES or NO) and options of these.
macro_rules! row {
    ($($cell:expr),* $(,)?) => { vec![$($crate::show::Shown::value($cell)),*] };
}
pub(crate) use row;

/// A cell of an answer.
pub trait Shown {
    fn value(self) -> Value;
}

pub const NULL: Option<i64> = None;

macro_rules! shown {
    ($($kind:ty: $cell:ident => $value:expr;)*) => {
        $(impl Shown for $kind { fn value(self) -> Value { let $cell = self; $value } })*
    };
}

shown! {
    &str: text => Value::Text(text.to_owned());
    &String: text => Value::Text(text.clone());
    String: text => Value::Text(text);
    bool: yes => Shown::value(if yes { "YES" } else { "NO" });
    i64: number => Value::Int(number);
    i32: number => Value::Int(number.into());
    u32: number => Value::Int(number.into());
    u64: number => Value::Int(i64::try_from(number).unwrap_or(i64::MAX));
    usize: number => Shown::value(number as u64);
    Collation: collation => Shown::value(collation.name());
    Charset: charset => Shown::value(charset.name());
}

impl<T: Shown> Shown for Option<T> {
    fn value(self) -> Value {
        self.map_or(Value::Null, T::value)
    }
}

/// The result of a SHOW statement while it is being built.
pub struct Answer {
    pub heads: Vec<ColumnHead>,
    pub rows: Vec<Vec<Value>>,
    /// Position of the column that LIKE looks at.
    named_by: usize,
}

/// Describes a column. `#` before the name marks an integer, and `=` a text in which case matters.
fn head(spec: &str) -> ColumnHead {
    let text = ColumnType::Text { chars_max: 1024 };
    let (name, kind, collation) = match spec.split_at_checked(1) {
        Some(("#", name)) => (name, ColumnType::Int { bits: 64 }, Collation::default()),
        Some(("=", name)) => (name, text, Charset::Utf8mb3.bin_collation()),
        _ => (spec, text, Charset::Utf8mb3.default_collation()),
    };
    ColumnHead { name: name.to_owned(), kind, collation, ..ColumnHead::default() }
}

impl Answer {
    /// See [`head`] for the marks in `columns`.
    pub fn of(columns: &[&str], rows: impl IntoIterator<Item = Vec<Value>>) -> Answer {
        Answer {
            heads: columns.iter().copied().map(head).collect(),
            rows: rows.into_iter().collect(),
            named_by: 0,
        }
    }

    /// Like [`of`](Answer::of), for rows whose number grows with the catalogue. Fails as soon as they exceed the budget.
    pub fn within_budget(
        columns: &[&str],
        rows: impl IntoIterator<Item = Row>,
        vars: &Vars,
    ) -> Result<Answer, Error> {
        Ok(Answer::of(columns, Collected::of(vars, rows)?))
    }

    pub fn new(columns: &[&str]) -> Answer {
        Answer::of(columns, [])
    }

    pub fn filtered(
        mut self,
        filter: &Filter,
        vars: &mut Vars,
        ctx: &Context<'_>,
    ) -> Result<StepResult, Error> {
        match filter {
            Filter::All => {}
            Filter::Like(pattern) => {
                let collation = self.heads[self.named_by].collation;
                self.rows.retain(|row| like::matches(&row[self.named_by].to_string(), pattern, collation));
            }
            Filter::Where(condition) => {
                self.rows = filter::chosen(condition, &self.heads, self.rows, vars, ctx)?
            }
            Filter::Limit { skip, count } => {
                let size = |number: u64| usize::try_from(number).unwrap_or(usize::MAX);
                self.rows = self.rows.into_iter().skip(size(*skip)).take(size(*count)).collect();
            }
        }

        // The rows are copied into the result, and from there into packets.
        let bytes: usize = self.rows.iter().map(row_bytes).sum();
        vars.held.admit(2 * bytes as u64, "The answer", "Ask for fewer rows at a time")?;

        Ok(StepResult::Rows(Rows { columns: self.heads, rows: self.rows.into() }))
    }
}

/// The catalogue as one session sees it.
pub struct Catalogue<'a> {
    pub txn: &'a mut Txn,
    pub store: &'a Store,
    pub vars: &'a Vars,
    pub ctx: &'a Context<'a>,
    pub locks: &'a crate::RowLockTable,
    /// The only database whose tables are wanted; `None` means all.
    pub schema: Option<&'a str>,
    /// The only table that is wanted; `None` means all.
    pub table: Option<&'a str>,
}

/// A table or a view, with the two parts of its name.
pub struct Listed {
    pub database: String,
    pub name: String,
    pub info: Arc<TableInfo>,
}

impl Listed {
    fn of(info: Arc<TableInfo>, vars: &Vars) -> Listed {
        let (database, name) = vars.split(info.name());
        Listed { database: database.to_owned(), name: name.to_owned(), info }
    }

    /// The memory without the definition, which the store holds.
    pub fn bytes(&self) -> usize {
        2 * VEC_BYTES + size_of::<u64>() + self.database.len() + self.name.len()
    }
}

impl<'a> Catalogue<'a> {
    /// The whole catalogue, as the statement sees it.
    fn of(env: &'a mut Env<'_>) -> Catalogue<'a> {
        env.txn.read_catalogue(env.store);
        let (store, vars, ctx, locks) = (env.store, &*env.vars, env.ctx, &env.local.queues);
        Catalogue { txn: env.txn, store, vars, ctx, locks, schema: None, table: None }
    }

    /// Returns whether a table belongs to the session alone.
    fn is_temporary(&self, info: &Arc<TableInfo>) -> bool {
        self.vars.temporary.table(info.name()).is_some_and(|own| Arc::ptr_eq(&own.info, info))
    }

    /// The store that has a table's rows.
    fn store_of(&self, info: &Arc<TableInfo>) -> &Store {
        if self.is_temporary(info) { self.vars.temporary.store() } else { self.store }
    }

    /// The wanted tables and views, sorted by database and name.
    pub fn tables(&mut self) -> Vec<Listed> {
        let vars = self.vars;
        let tables = match (self.schema, self.table) {
            (Some(schema), Some(table)) => {
                self.txn.table_if_any(self.store, &vars.stored_name(schema, table)).into_iter().collect()
            }
            _ => self.txn.tables(self.store),
        };
        let wanted = |info: &Arc<TableInfo>| {
            let (database, name) = vars.split(info.name());
            vars.sees(database, Some(name))
                && self.schema.is_none_or(|only| only == database)
                && self.table.is_none_or(|only| only == name)
                && (database, name) != (&vars.home, START_CHECK_TABLE)
        };
        let mut tables: Vec<_> =
            tables.into_iter().filter(wanted).map(|info| Listed::of(info, vars)).collect();
        tables.sort_by(|a, b| a.database.cmp(&b.database));
        tables
    }

    /// The collation of a database. Fails if there is no such database, or the session may not know of it.
    fn database(&self, name: &str) -> Result<Collation, Error> {
        if self.vars.sees(name, None) {
            database::existing(self.store, self.vars, name)
        } else {
            Err(self.vars.denied(name))
        }
    }

    /// The databases that the session may know of.
    fn databases(&self) -> Vec<(String, Collation)> {
        let (mut all, lists_all) = (
            database::all(self.store, self.vars),
            self.vars.may_everywhere(Privilege::SHOW_DATABASES).is_ok(),
        );
        // MySQL's mysqldump dumps no database until it has seen this one.
        if information_schema::is_mysql(self.vars, "mysql")
            && self.vars.client.program != crate::ClientProgram::MariaDbDump
        {
            all.extend(
                database::collation(self.store, self.vars, "mysql").map(|it| ("mysql".to_owned(), it)),
            );
            all.sort_by(|a, b| a.0.cmp(&b.0));
        }
        all.retain(|(name, _)| lists_all || self.vars.sees(name, None));
        all
    }

    /// The functions or the procedures that the session may know of.
    fn routines(&self, function: bool) -> impl Iterator<Item = Routine> {
        routine::all(self.store, self.vars, function)
            .filter(|routine| self.may_read(&routine.database).is_ok())
    }

    /// Fails unless the session may read the routines of a database.
    fn may_read(&self, database: &str) -> Result<(), Error> {
        let needs =
            [Privilege::EXECUTE, Privilege::CREATE_ROUTINE, Privilege::ALTER_ROUTINE, Privilege::SELECT];
        if needs.iter().any(|one| self.vars.may(*one, database, None).is_ok()) {
            Ok(())
        } else {
            Err(self.vars.denied(database))
        }
    }

    /// The triggers of a table, if the session may see them.
    fn triggers<'t>(&self, table: &'t Listed) -> &'t [Trigger] {
        self.vars
            .may(Privilege::TRIGGER, &table.database, Some(&table.name))
            .map_or(&[], |()| &table.info.def.triggers)
    }

    /// The tables of one database, which must exist. `None` is the selected database.
    fn tables_of(&mut self, database: Option<&str>) -> Result<Vec<Listed>, Error> {
        let database = self.vars.database_or_selected(database)?;
        self.database(database)?;
        Ok(Catalogue { txn: self.txn, schema: Some(database), table: None, ..*self }.tables())
    }

    fn answer(&mut self, subject: &OfCatalogue, filter: &Filter) -> Result<Answer, Error> {
        let pattern = if let Filter::Like(pattern) = filter { Some(pattern.as_str()) } else { None };
        match subject {
            OfCatalogue::Databases => stored::databases(self, pattern),
            OfCatalogue::CreateDatabase { name, if_not_exists } => {
                stored::create_database(self, name, *if_not_exists)
            }
            OfCatalogue::Tables { database, full } => {
                tables::names(self, database.as_deref(), *full, pattern)
            }
            OfCatalogue::TableStatus(database) => tables::status(self, database.as_deref(), pattern),
            OfCatalogue::Columns { table, full } => tables::columns(self, table, *full),
            OfCatalogue::Index(table) => tables::indexes(self, table),
            OfCatalogue::CreateTable { table, view } => tables::create(self, table, *view),
            OfCatalogue::Triggers(database) => stored::triggers(self, database.as_deref(), pattern),
            OfCatalogue::CreateTrigger(name) => stored::create_trigger(self, name),
            OfCatalogue::Routines { function } => stored::routines(self, *function),
            OfCatalogue::CreateRoutine { name, function } => stored::create_routine(self, name, *function),
            OfCatalogue::Grants(account) => users::grants(self, account.as_ref()),
            OfCatalogue::EngineStatus => engine::status(self),
            OfCatalogue::CreateUser(account) => accounts::create_user(self, account.as_ref()),
            OfCatalogue::Login { user, address } => Ok(users::login(self, user, address)),
        }
    }
}

/// Returns whether the servers answer with a query of information_schema, which sets `FOUND_ROWS()`.
fn is_listing(subject: &OfCatalogue) -> bool {
    use OfCatalogue::{Columns, Databases, Index, Routines, TableStatus, Tables, Triggers};
    matches!(
        subject,
        Databases
            | Tables { .. }
            | TableStatus(_)
            | Triggers(_)
            | Routines { .. }
            | Columns { .. }
            | Index(_)
    )
}

/// A statement that describes the catalogue or checks tables.
#[derive(Debug)]
pub enum Show {
    Catalogue(OfCatalogue, Filter),
    Upkeep(upkeep::Run),
}

impl Show {
    pub fn login(user: String, address: String) -> Work {
        Work::Show(Box::new(Show::Catalogue(OfCatalogue::Login { user, address }, Filter::All)))
    }

    pub fn run(&mut self, env: &mut Env<'_>) -> Turn {
        let result = match self {
            Show::Catalogue(subject, filter) => env.statement().and_then(|()| {
                let answer = Catalogue::of(env).answer(subject, filter)?;
                let result = answer.filtered(filter, env.vars, env.ctx)?;
                if let (StepResult::Rows(rows), true) = (&result, is_listing(subject)) {
                    env.vars.state.found_rows = rows.rows.len() as u64;
                }
                Ok(result)
            }),
            Show::Upkeep(run) => match run.go_on(env).transpose() {
                None => return Turn::Yield,
                Some(answer) => answer.and_then(|answer| answer.filtered(&Filter::All, env.vars, env.ctx)),
            },
        };
        Turn::Done(result.map(|result| env.results.push(result)))
    }

    pub fn restart(&mut self) {
        if let Show::Upkeep(run) = self {
            run.restart();
        }
    }
}
