//! Dispatch: finds the function that plans a statement.
//!
//! A command (`parse::command`) defines, shows or sets something. [`FIRST_WORDS`] lists the other statements that have
//! a function of their own, or are refused by their name. All others read or write rows, and go to `statement`.

use crate::contention::table_locks;
use crate::ddl::{actions, event};
use crate::parse::command::{self, Command};
use crate::parse::cursor::unsupported;
use crate::parse::rows;
use crate::parse::show::{OfNode, Subject, Upkeep};
use crate::parse::text::Tokens;
use crate::program::Interpreter;
use crate::risks::watch;
use crate::script::{Control, done};
use crate::session::Context;
use crate::session::action::{Action, Drops, Work};
use crate::session::kill;
use crate::session::named::{READ_LOCK, has_read_lock};
use crate::session::settings;
use crate::session::vars::Vars;
use crate::show::information_schema;
use crate::show::{self, Show};
use crate::statement::compiled::Parsed;
use crate::statement::{self, prepared};
use crate::users::access::may_define;
use crate::users::rights::Privilege;
use plait_base::system_tables;
use plait_store::Error;

/// A statement that is being planned.
pub(crate) struct Planning<'a> {
    pub tokens: Tokens,
    pub vars: &'a mut Vars,
    pub ctx: &'a Context<'a>,
}

pub(crate) type Actions = Result<Vec<Action>, Error>;

/// Plans a statement that begins with the given words.
type Plan = fn(&mut Planning<'_>, &[&str]) -> Actions;

/// Statements that are recognised by their first words. The first row that fits is used.
static FIRST_WORDS: &[(&[&str], Plan)] = &[
    (&["PREPARE"], |it, _| prepared::prepare_named(it)),
    (&["EXECUTE"], |it, _| prepared::execute_named(it)),
    (&["DEALLOCATE", "PREPARE"], |it, _| prepared::deallocate(it)),
    (&["DROP", "PREPARE"], |it, _| prepared::deallocate(it)),
    (&["LOCK", "TABLES"], |it, _| settings::lock_tables(&mut it.tokens, it.vars)),
    (&["LOCK", "TABLE"], |it, _| settings::lock_tables(&mut it.tokens, it.vars)),
    (&["UNLOCK", "TABLES"], |it, _| Ok(settings::unlock_tables(it.vars))),
    (&["UNLOCK", "TABLE"], |it, _| Ok(settings::unlock_tables(it.vars))),
    (&["BEGIN", "NOT", "ATOMIC"], compound),
    (&["CASE"], compound),
    (&["IF"], compound),
    (&["LOOP"], compound),
    (&["REPEAT"], compound),
    (&["WHILE"], compound),
    (&["SHUTDOWN"], |_, _| {
        let message = "Access denied: a node is stopped by its supervisor, 'plait stop', not by a client";
        Err(Error::Sql { code: 1227, state: "42000", message: message.to_owned() })
    }),
    (&["BINLOG"], not_supported),
    (&["CACHE"], not_supported),
    (&["CHANGE"], not_supported),
    (&["CREATE", "TEMPORARY", "SEQUENCE"], not_supported),
    (&["FOR"], not_supported),
    (&["GET", "CURRENT", "DIAGNOSTICS"], not_supported),
    (&["GET", "DIAGNOSTICS"], not_supported),
    (&["HANDLER"], not_supported),
    (&["HELP"], not_supported),
    (&["INSTALL"], not_supported),
    (&["LOAD", "DATA"], |_, _| unsupported("LOAD DATA in a prepared statement or a procedure")),
    (&["LOAD"], not_supported),
    (&["LOCK", "INSTANCE"], not_supported),
    (&["PURGE"], not_supported),
    (&["RESET"], not_supported),
    (&["SIGNAL"], not_supported),
    (&["STOP"], not_supported),
    (&["START", "SLAVE"], not_supported),
    (&["START", "REPLICA"], not_supported),
    (&["UNINSTALL"], not_supported),
    (&["UNLOCK", "INSTANCE"], not_supported),
    (&["XA"], not_supported),
];

/// Returns whether a statement reads or writes rows. A SET of user variables may have subqueries, so it counts too.
pub(crate) fn is_on_rows(tokens: &Tokens) -> bool {
    let explains = ["EXPLAIN", "DESCRIBE", "DESC"].iter().any(|word| tokens.is(0, word));
    tokens.is_on_rows() || tokens.sets_only_user_variables() || (explains && !command::is_command(tokens))
}

/// Plans one statement.
pub(crate) fn plan(mut tokens: Tokens, vars: &mut Vars, ctx: &Context<'_>) -> Actions {
    watch::statement(&tokens, vars);
    if is_on_rows(&tokens) {
        return Ok(vec![statement::start(Parsed::new(rows::statement(&mut tokens)?), vars, ctx)?]);
    }
    match FIRST_WORDS.iter().find(|(words, _)| tokens.begins(words)) {
        Some((words, plan)) => plan(&mut Planning { tokens, vars, ctx }, words),
        None => planned(command::parse(tokens)?, vars, ctx),
    }
}

/// Checks the syntax of a command that will be planned later.
pub(crate) fn check(tokens: Tokens) -> Result<(), Error> {
    if is_on_rows(&tokens) || FIRST_WORDS.iter().any(|(words, _)| tokens.begins(words)) {
        return Ok(());
    }
    command::parse(tokens).map(drop)
}

/// Returns whether a statement rebuilds the system tables of another server. It then leaves only a warning.
pub(crate) fn passes_over(tokens: &Tokens, vars: &mut Vars) -> bool {
    let may_name_mysql = vars.is_in_mysql() || tokens.is(1, "DATABASE") || tokens.is(1, "SCHEMA");
    if !may_name_mysql
        || !information_schema::is_mysql(vars, "mysql")
        || !system_tables::is_passed_over(tokens.text().as_bytes(), vars.is_in_mysql())
    {
        return false;
    }

    // A dump has hundreds of them, and turns notes off.
    vars.state.warnings.clear();
    if std::mem::replace(&mut vars.has_passed_over, true) {
        vars.note(1235, system_tables::WARNING.into());
    } else {
        vars.warn(1235, system_tables::WARNING.into());
    }
    true
}

/// Plans MariaDB's compound statement outside a stored program. It runs like a procedure without a name.
fn compound(it: &mut Planning<'_>, _: &[&str]) -> Actions {
    let interpreter = Interpreter::of_compound(it.tokens.text(), it.vars)?;
    it.vars.state.warnings.clear();
    Ok(vec![Action::Script(Control::Call(Box::new(interpreter)))])
}

fn not_supported(_: &mut Planning<'_>, words: &[&str]) -> Actions {
    unsupported(words.join(" "))
}

/// Plans a command.
pub(crate) fn planned(command: Command, vars: &mut Vars, ctx: &Context<'_>) -> Actions {
    if !matches!(
        command,
        Command::Show(Subject::Node(OfNode::Warnings { .. } | OfNode::WarningCount { .. }), _)
    ) {
        vars.state.warnings.clear();
    }
    match &command {
        Command::Define(_) | Command::Drop { temporary: false, .. } if vars.locks.has(READ_LOCK) => {
            return Err(has_read_lock());
        }
        Command::Define(definition) => may_define(definition, vars)?,
        Command::Drop { temporary: false, .. } if vars.state.system.read_only => {
            return Err(crate::ddl::read_only());
        }
        Command::Drop { tables, views: true, .. } => {
            tables.iter().try_for_each(|view| vars.may_stored(Privilege::DROP, view))?
        }
        Command::Drop { tables, temporary: false, .. } => {
            tables.iter().try_for_each(|table| vars.may_use(Privilege::DROP, table))?
        }
        Command::Upkeep(_, tables) => {
            tables.iter().try_for_each(|table| vars.may_use(Privilege::SELECT, table))?
        }
        Command::Flush { .. } => vars.may_everywhere(Privilege::RELOAD)?,
        _ => {}
    }
    table_locks::admit_command(&command, vars)?;
    watch::command(&command, vars);
    let work = |show: Show| Work::Show(Box::new(show));
    Ok(vec![match command {
        Command::Define(definition) => return actions::define(definition, vars),
        Command::Drop { tables, if_exists, views, temporary } => {
            let names = tables.iter().map(|table| vars.table(table)).collect::<Result<Vec<_>, _>>()?;
            if !views {
                return actions::drop_tables(names, if_exists, temporary, vars);
            }
            Action::Drop(Drops { view: true, ..Drops::new(names, if_exists, false) })
        }
        Command::Show(Subject::Node(subject), filter) => {
            Action::Answer(show::node::answer(&subject, vars, ctx).filtered(&filter, vars, ctx)?)
        }
        Command::Show(Subject::Catalogue(subject), filter) => {
            Action::Aside(work(Show::Catalogue(subject, filter)))
        }
        Command::Upkeep(Upkeep::Optimize, tables) => {
            let mut all = actions::optimize(&tables, vars)?;
            all.push(Action::Aside(work(Show::Upkeep(show::upkeep::Run::new(Upkeep::Optimize, tables)))));
            return Ok(all);
        }
        Command::Upkeep(what, tables) => {
            let run = work(Show::Upkeep(show::upkeep::Run::new(what, tables)));
            // As in MySQL, CHECKSUM reads in the open transaction, and the others commit it.
            if what == Upkeep::Checksum {
                Action::Work(run)
            } else {
                Action::AfterCommit(Box::new(Action::Aside(run)))
            }
        }
        Command::Event(statement) => event::plan(&statement, vars)?,
        Command::Kill { target, is_query } => kill::ask(&target, is_query, vars, ctx).map(|()| done())?,
        Command::Flush { locks: true } => table_locks::read_lock(vars)?,
        Command::Flush { locks: false } => Action::Commit,
        Command::Set(list) => return settings::set(&list, vars, ctx),
        Command::Transaction(what) => return Ok(settings::transaction(what, vars)),
        Command::Use(name) => Action::Use(name),
    }])
}
