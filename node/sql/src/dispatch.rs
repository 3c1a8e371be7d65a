//! Dispatch: finds the function that plans a statement.
//!
//! [`FIRST_WORDS`] lists the statements that the parser does not know, or does not represent completely. All others are
//! parsed, and [`Planning::tree`] dispatches on their trees. To support a new statement, add a row or an arm.

use crate::ddl;
use crate::ddl::alter::Alter;
use crate::expr::compile::{names, unsupported};
use crate::expr::function::cluster::{Asking, Asks};
use crate::parse::text::Tokens;
use crate::parse::tree;
use crate::script::{done, query};
use crate::select::view::View;
use crate::select::{self, compound};
use crate::session::Context;
use crate::session::action::{Action, Drops, Work};
use crate::session::named::Named;
use crate::session::settings::{self, modes_of, set};
use crate::session::vars::Vars;
use crate::show::{self, About, Show, Wanted};
use crate::statement::Query;
use crate::statement::prepared;
use plait_store::Error;
use sqlparser::ast::{self, Statement as Tree};

/// A statement that is being planned.
pub(crate) struct Planning<'a> {
    pub tokens: Tokens,
    /// The text of the request.
    pub sql: &'a str,
    pub vars: &'a mut Vars,
    pub ctx: &'a Context<'a>,
}

type Actions = Result<Vec<Action>, Error>;

/// Plans a statement that begins with the given words. Returns `None` if the statement should be parsed
/// normally.
type Plan = fn(&mut Planning<'_>, &[&str]) -> Result<Option<Vec<Action>>, Error>;

/// Statements that are recognised by their first words. The first row that fits is used.
static FIRST_WORDS: &[(&[&str], Plan)] = &[
    // Frequent statements come first, to end the search early.
    (&["SELECT"], |_, _| Ok(None)),
    (&["INSERT"], |_, _| Ok(None)),
    (&["UPDATE"], several_tables),
    (&["SHOW"], |it, _| show::plan::plan(it).map(Some)),
    (&["DO"], |it, _| evaluate(it).map(Some)),
    (&["PREPARE"], |it, _| prepared::prepare_named(it).map(Some)),
    (&["EXECUTE"], |it, _| prepared::execute_named(it).map(Some)),
    (&["DEALLOCATE", "PREPARE"], |it, _| prepared::deallocate(it).map(Some)),
    (&["DROP", "PREPARE"], |it, _| prepared::deallocate(it).map(Some)),
    (&["SAVEPOINT"], savepoint),
    (&["RELEASE", "SAVEPOINT"], savepoint),
    (&["ROLLBACK"], savepoint),
    (&["LOCK", "TABLES"], |it, _| Ok(Some(settings::lock_tables(&it.tokens, it.vars)))),
    (&["LOCK", "TABLE"], |it, _| Ok(Some(settings::lock_tables(&it.tokens, it.vars)))),
    (&["UNLOCK", "TABLES"], |it, _| Ok(Some(settings::unlock_tables(it.vars)))),
    (&["UNLOCK", "TABLE"], |it, _| Ok(Some(settings::unlock_tables(it.vars)))),
    (&["SET", "SESSION", "TRANSACTION"], set_transaction),
    (&["SET", "LOCAL", "TRANSACTION"], set_transaction),
    (&["SHUTDOWN"], |_, _| {
        let message = "Access denied: a node is stopped by its supervisor, 'plait stop', not by a client";
        Err(Error::Sql { code: 1227, state: "42000", message: message.to_owned() })
    }),
    (&["ALTER", "DATABASE"], not_supported),
    (&["ALTER", "SEQUENCE"], not_supported),
    (&["ALTER", "USER"], not_supported),
    (&["ALTER", "VIEW"], not_supported),
    (&["ANALYZE"], not_supported),
    (&["BINLOG"], not_supported),
    (&["CACHE"], not_supported),
    (&["CALL"], not_supported),
    (&["CHANGE"], not_supported),
    (&["CHECK"], not_supported),
    (&["CHECKSUM"], not_supported),
    (&["CREATE", "DATABASE"], not_supported),
    (&["CREATE", "FUNCTION"], not_supported),
    (&["CREATE", "PROCEDURE"], not_supported),
    (&["CREATE", "SCHEMA"], not_supported),
    (&["CREATE", "SEQUENCE"], not_supported),
    (&["CREATE", "TRIGGER"], not_supported),
    (&["CREATE", "USER"], not_supported),
    (&["DROP", "DATABASE"], not_supported),
    (&["DROP", "SCHEMA"], not_supported),
    (&["DROP", "SEQUENCE"], not_supported),
    (&["DROP", "USER"], not_supported),
    (&["FLUSH"], not_supported),
    (&["GRANT"], not_supported),
    (&["HANDLER"], not_supported),
    (&["HELP"], not_supported),
    (&["INSTALL"], not_supported),
    (&["KILL"], not_supported),
    (&["LOAD"], not_supported),
    (&["LOCK", "INSTANCE"], not_supported),
    (&["OPTIMIZE"], not_supported),
    (&["PURGE"], not_supported),
    (&["RENAME", "USER"], not_supported),
    (&["REPAIR"], not_supported),
    (&["RESET"], not_supported),
    (&["REVOKE"], not_supported),
    (&["SET", "PASSWORD"], not_supported),
    (&["SET", "GLOBAL"], not_supported),
    (&["SET", "PERSIST"], not_supported),
    (&["SIGNAL"], not_supported),
    (&["STOP"], not_supported),
    (&["START", "SLAVE"], not_supported),
    (&["START", "REPLICA"], not_supported),
    (&["UNINSTALL"], not_supported),
    (&["UNLOCK", "INSTANCE"], not_supported),
    (&["XA"], not_supported),
    (&["START", "TRANSACTION"], start_transaction),
    (&["CREATE", "TABLE"], define_table),
    (&["ALTER", "TABLE"], define_table),
    (&["CREATE"], create),
];

/// Plans one statement.
pub(crate) fn plan(tokens: Tokens, sql: &str, vars: &mut Vars, ctx: &Context<'_>) -> Actions {
    let row = FIRST_WORDS.iter().find(|(words, _)| tokens.begins(words));
    let mut planning = Planning { tokens, sql, vars, ctx };
    if let Some((words, plan)) = row
        && let Some(actions) = plan(&mut planning, words)?
    {
        return Ok(actions);
    }
    planning.parsed()
}

fn not_supported(_: &mut Planning<'_>, words: &[&str]) -> Result<Option<Vec<Action>>, Error> {
    unsupported(words.join(" "))
}

fn several_tables(it: &mut Planning<'_>, _: &[&str]) -> Result<Option<Vec<Action>>, Error> {
    if it.tokens.is_comma(2) { unsupported("UPDATE of several tables") } else { Ok(None) }
}

fn savepoint(it: &mut Planning<'_>, _: &[&str]) -> Result<Option<Vec<Action>>, Error> {
    Ok(settings::savepoint(&it.tokens).map(|action| vec![action]))
}

/// Handles `SET TRANSACTION` separately, because the parser drops the scope (SESSION or GLOBAL). Without a
/// scope, the isolation level applies only to the next transaction.
fn set_transaction(it: &mut Planning<'_>, _: &[&str]) -> Result<Option<Vec<Action>>, Error> {
    match it.parse()? {
        Tree::Set(tree) => set(tree, true, it.vars, it.ctx).map(Some),
        other => it.tree(other).map(Some),
    }
}

fn start_transaction(it: &mut Planning<'_>, _: &[&str]) -> Result<Option<Vec<Action>>, Error> {
    let snapshot = it.tokens.cut_end(&["WITH", "CONSISTENT", "SNAPSHOT"]);
    let mut actions = it.parsed()?;
    if snapshot {
        actions.push(query(Query::Snapshot));
    }
    Ok(Some(actions))
}

/// `DO`: a SELECT without a result.
fn evaluate(it: &mut Planning<'_>) -> Actions {
    it.tokens.instead_of_first("SELECT");
    if it.tokens.count("SELECT") > 1 || it.tokens.count("FROM") > 0 {
        return unsupported("DO with a query in it");
    }
    let tree = it.tokens.parse()?;
    let Tree::Query(tree) = tree else { return it.tree(tree) };
    it.constants(compound::query(*tree, &[], &None)?, true)
}

/// Plans `CREATE TABLE` and `ALTER TABLE`. Handles partitions, collations and options, which the parser does
/// not know.
fn define_table(it: &mut Planning<'_>, words: &[&str]) -> Result<Option<Vec<Action>>, Error> {
    let alters = words[0] == "ALTER";
    // As in InnoDB, DISABLE KEYS and ENABLE KEYS have no effect. They may follow other clauses.
    if alters
        && (it.tokens.cut_end(&["DISABLE", "KEYS"]) || it.tokens.cut_end(&["ENABLE", "KEYS"]))
        && !it.tokens.cut_last_comma()
    {
        it.vars.warnings.clear();
        return Ok(Some(vec![Action::Commit]));
    }
    let parts = |what: &&str| it.tokens.has(&[what, "PARTITION"]);
    if it.tokens.has(&["PARTITION", "BY"]) || ["ADD", "DROP", "TRUNCATE", "REORGANIZE"].iter().any(parts) {
        return unsupported("PARTITION BY");
    }
    if it.tokens.has(&["SYSTEM", "VERSIONING"]) {
        return unsupported("SYSTEM VERSIONING");
    }
    let collations = it.tokens.collations();
    let options = it.tokens.cut_options().map(|mut options| options.parse()).transpose()?;
    let tree = it.parse()?;
    for name in collations {
        it.vars.collation(&name)?;
    }
    match tree {
        Tree::AlterTable(tree) => {
            let alter = Alter::table(tree, options.as_ref(), it.vars)?;
            Ok(Some(vec![Action::Alter(Box::new(alter))]))
        }
        other => it.tree(other).map(Some),
    }
}

/// Plans `CREATE VIEW`. The view's query is stored as it was written.
fn create(it: &mut Planning<'_>, _: &[&str]) -> Result<Option<Vec<Action>>, Error> {
    let behind_as = it.tokens.behind_as();
    match it.parse()? {
        Tree::CreateView(tree) => {
            let view = View::new(tree, behind_as.unwrap_or_default())?;
            Ok(Some(vec![Action::Alter(Box::new(Alter::view(view)))]))
        }
        other => it.tree(other).map(Some),
    }
}

impl Planning<'_> {
    /// Parses the statement, and clears the warnings of the previous one.
    pub fn parse(&mut self) -> Result<Tree, Error> {
        let tree = self.tokens.parse()?;
        self.vars.warnings.clear();
        Ok(tree)
    }

    /// Plans a statement that can be parsed without preprocessing.
    fn parsed(&mut self) -> Actions {
        let named = self.tokens.begins(&["SELECT"]) && !self.tokens.lists_columns();
        let texts = if named { self.tokens.items(self.sql) } else { Vec::new() };
        tree::few_columns(texts.len())?;
        let asks = self.tokens.count("SELECT") > 1;
        match self.tokens.parse()? {
            Tree::Query(tree) => {
                let tree = compound::query(*tree, &texts, &None)?;
                if tree.from.is_empty() && !asks {
                    return self.constants(tree, false);
                }
                self.vars.warnings.clear();
                Ok(vec![query(Query::Select(tree))])
            }
            other => {
                self.vars.warnings.clear();
                self.tree(other)
            }
        }
    }

    /// Immediately answers a SELECT that has no tables. The SELECT can still read the previous statement's
    /// `@@warning_count`. `only_done` is true for DO, which has no result.
    fn constants(&mut self, tree: tree::SelectTree, only_done: bool) -> Actions {
        self.vars.asks = Asks::gather();
        let place = select::Place { vars: self.vars, ctx: self.ctx, tables: None, list: None, outer: None };
        let planned = select::Select::new(&tree, place);
        let asked = self.vars.asks.gathered();
        let select = planned?;
        self.vars.warnings.clear();
        if let Some(ask) = asked? {
            let named = Named::new(ask, Asking::new(tree, only_done));
            return Ok(vec![Action::Aside(Work::Named(Box::new(named)))]);
        }
        let answer = select.answer(self.vars)?;
        if only_done {
            self.vars.row_count = 0;
            return Ok(vec![done()]);
        }
        Ok(vec![Action::Answer(answer)])
    }

    /// Plans a parsed statement.
    pub fn tree(&mut self, tree: Tree) -> Actions {
        let alter = |alter: Alter| Ok(vec![Action::Alter(Box::new(alter))]);
        match tree {
            Tree::Insert(tree) => Ok(vec![query(Query::Insert(tree::insert(tree)?))]),
            Tree::Update(tree) => Ok(vec![query(Query::Change(tree::update(tree)?))]),
            Tree::Delete(tree) => Ok(vec![query(Query::Change(tree::delete(tree)?))]),
            Tree::StartTransaction {
                modes,
                statements,
                exception: None,
                has_end_keyword: false,
                modifier: None,
                ..
            } if statements.is_empty() => {
                modes_of(&modes, self.vars)?;
                self.vars.locked = false;
                Ok(vec![Action::Begin(None)])
            }
            Tree::Commit { chain: false, end: false, modifier: None } => Ok(vec![Action::Commit]),
            Tree::Rollback { chain: false, savepoint: None } => Ok(vec![Action::Rollback]),
            Tree::Commit { chain: true, .. } | Tree::Rollback { chain: true, .. } => unsupported("AND CHAIN"),
            Tree::CreateTable(tree) => match ddl::like(&tree)? {
                Some(like) => alter(like),
                None => Ok(vec![Action::Create(ddl::create(tree, self.vars, self.ctx)?)]),
            },
            Tree::CreateIndex(tree) => alter(Alter::add_index(tree)?),
            Tree::Truncate(tree) => alter(Alter::truncate(tree)?),
            Tree::RenameTable(list) => match &list[..] {
                [only] => alter(Alter::rename(&only.old_name, &only.new_name)?),
                _ => unsupported("RENAME of several tables in one statement"),
            },
            Tree::Drop { .. } => self.drop(tree),
            Tree::Use(tree) => {
                let name = match &tree {
                    ast::Use::Object(name) | ast::Use::Database(name) | ast::Use::Schema(name) => {
                        names(name)?.join(".")
                    }
                    other => return unsupported(other.to_string()),
                };
                self.vars.use_database(&name)?;
                Ok(vec![done()])
            }
            Tree::Set(tree) => set(tree, false, self.vars, self.ctx),
            Tree::ExplainTable { table_name, .. } => {
                let about = About::Columns { table: tree::table_name(&table_name)?, full: false };
                Ok(vec![query(Query::Show(Show { about, wanted: Wanted::All }))])
            }
            Tree::Explain {
                analyze: false,
                verbose: false,
                query_plan: false,
                estimate: false,
                statement,
                format: None,
                options: None,
                ..
            } => match prepared::tables_of(*statement, &[])? {
                Some(explained) => Ok(vec![query(Query::Explain(Box::new(explained)))]),
                None => unsupported("EXPLAIN of other statements than SELECT, INSERT, UPDATE and DELETE"),
            },
            Tree::Explain { .. } => unsupported("EXPLAIN ANALYZE and EXPLAIN FORMAT"),
            other => not_known(&other),
        }
    }

    fn drop(&self, tree: Tree) -> Actions {
        let tables = |names: &[ast::ObjectName]| -> Result<Vec<String>, Error> {
            names.iter().map(|name| Ok(self.vars.table(&tree::table_name(name)?)?.to_owned())).collect()
        };
        match tree {
            Tree::Drop {
                object_type: ast::ObjectType::Index,
                if_exists: false,
                names,
                table: Some(table),
                ..
            } if names.len() == 1 => Ok(vec![Action::Alter(Box::new(Alter::drop_index(&names[0], &table)?))]),
            Tree::Drop {
                object_type: ast::ObjectType::Table,
                if_exists,
                names,
                temporary: false,
                table: None,
                ..
            } => {
                let unchecked = !self.vars.foreign_checks();
                Ok(vec![Action::Drop(Drops::new(tables(&names)?, if_exists, unchecked))])
            }
            Tree::Drop { object_type: ast::ObjectType::View, if_exists, names, temporary: false, .. } => {
                let drops = Drops::new(tables(&names)?, if_exists, false);
                Ok(vec![Action::Drop(Drops { view: true, ..drops })])
            }
            other => not_known(&other),
        }
    }
}

fn not_known(tree: &Tree) -> Actions {
    let shown: String = tree.to_string().chars().take(80).collect();
    unsupported(shown)
}
