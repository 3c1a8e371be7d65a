//! Plans a SHOW: finds the function that answers it.

use crate::dispatch::Planning;
use crate::expr::compile::{names, unsupported};
use crate::parse::text::Tokens;
use crate::parse::tree::{TableRef, table_name};
use crate::script::query;
use crate::session::action::Action;
use crate::show::{self, About, Answer, Show, Wanted};
use crate::statement::Query;
use plait_store::Error;
use sqlparser::ast::{self, Statement as Tree};

/// Plans a SHOW.
pub(crate) fn plan(it: &mut Planning<'_>) -> Result<Vec<Action>, Error> {
    if let Some(action) = by_words(it)? {
        return Ok(vec![action]);
    }
    let tree = it.parse()?;
    by_tree(it, tree).map(|action| vec![action])
}

fn answered(it: &mut Planning<'_>, answer: Answer, wanted: &Wanted) -> Result<Action, Error> {
    it.vars.row_count = -1;
    Ok(Action::Answer(answer.filtered(wanted, it.vars, it.ctx)?))
}

fn asked(about: About, wanted: Wanted) -> Action {
    query(Query::Show(Show { about, wanted }))
}

/// Plans the forms of SHOW that the parser does not know; `None` for all other forms.
fn by_words(it: &mut Planning<'_>) -> Result<Option<Action>, Error> {
    let words = it.tokens.words(1);
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    let answer = match words[..] {
        ["WARNINGS", ..] => show::warnings(it.vars, false),
        ["ERRORS", ..] => show::warnings(it.vars, true),
        ["COUNT", ..] => return unsupported("SHOW COUNT(*)"),
        ["ENGINES"] | ["STORAGE", "ENGINES"] => show::engines(),
        ["PLUGINS"] => Answer::new(&["Name", "Status", "Type", "Library", "License"]),
        ["INDEX" | "INDEXES" | "KEYS", "FROM" | "IN", ..] => {
            return Ok(Some(asked(About::Index(index_of(&it.tokens)?), Wanted::All)));
        }
        ["TRIGGERS", ..] => Answer::new(show::TRIGGERS),
        ["EVENTS", ..] => Answer::new(show::EVENTS),
        ["FUNCTION" | "PROCEDURE" | "PACKAGE", "STATUS", ..] | ["PACKAGE", "BODY", "STATUS", ..] => {
            Answer::new(show::ROUTINES)
        }
        ["SLAVE" | "REPLICA", "STATUS", ..] | ["ALL", "SLAVES", "STATUS", ..] => Answer::new(show::REPLICAS),
        ["PROCESSLIST"] | ["FULL", "PROCESSLIST"] => show::processes(it.vars, it.ctx),
        ["GRANTS", ..] => show::grants(it.vars),
        ["CREATE", "DATABASE" | "SCHEMA", ..] => show::create_database(it.vars),
        ["TABLE", "STATUS", ..] => {
            let like = it.tokens.begins(&["SHOW", "TABLE", "STATUS", "LIKE"]);
            let wanted = match (like, it.tokens.literal(4), it.tokens.len()) {
                (_, _, 3) => Wanted::All,
                (true, Some(pattern), 5) => Wanted::Like(pattern.to_owned()),
                _ => return unsupported("this form of SHOW TABLE STATUS"),
            };
            return Ok(Some(asked(About::TableStatus, wanted)));
        }
        _ => return Ok(None),
    };
    answered(it, answer, &Wanted::All).map(Some)
}

/// The table of `SHOW INDEX FROM table [FROM database]`.
fn index_of(tokens: &Tokens) -> Result<TableRef, Error> {
    let database = match tokens.len() {
        4 => None,
        6 if tokens.is(4, "FROM") || tokens.is(4, "IN") => tokens.name(5).map(str::to_owned),
        _ => return unsupported("this form of SHOW INDEX"),
    };
    let Some(name) = tokens.name(3) else { return unsupported("this form of SHOW INDEX") };
    Ok(TableRef { database, name: name.into(), alias: name.into() })
}

fn by_tree(it: &mut Planning<'_>, tree: Tree) -> Result<Action, Error> {
    match tree {
        Tree::ShowDatabases { show_options, .. } | Tree::ShowSchemas { show_options, .. } => {
            let (wanted, _) = show::options(show_options)?;
            answered(it, show::databases(it.vars), &wanted)
        }
        Tree::ShowVariables { filter, .. } => {
            answered(it, show::variables(it.vars, it.ctx), &show::wanted(filter)?)
        }
        Tree::ShowStatus { filter, .. } => answered(it, show::status(it.ctx), &show::wanted(filter)?),
        Tree::ShowCollation { filter } => answered(it, show::collations(), &show::wanted(filter)?),
        Tree::ShowCharset(tree) => answered(it, show::charsets(), &show::wanted(tree.filter)?),
        Tree::ShowTables { full, show_options, .. } => {
            let (wanted, database) = show::options(show_options)?;
            let database = database.as_ref().map(names).transpose()?.map(|names| names.join("."));
            match database.or_else(|| it.vars.database.clone()) {
                None => {
                    Err(Error::Sql { code: 1046, state: "3D000", message: "No database selected".into() })
                }
                Some(name) => {
                    it.vars.is_home(&name)?;
                    Ok(asked(About::Tables { full }, wanted))
                }
            }
        }
        Tree::ShowColumns { full, show_options, .. } => {
            let (wanted, table) = show::options(show_options)?;
            let Some(table) = table else {
                return Err(Error::Syntax { why: "SHOW COLUMNS wants a table".into() });
            };
            Ok(asked(About::Columns { table: table_name(&table)?, full }, wanted))
        }
        Tree::ShowCreate { obj_type, obj_name }
            if matches!(obj_type, ast::ShowCreateObject::Table | ast::ShowCreateObject::View) =>
        {
            let view = obj_type == ast::ShowCreateObject::View;
            Ok(asked(About::Create { table: table_name(&obj_name)?, view }, Wanted::All))
        }
        other => {
            let words: Vec<_> = other.to_string().split_whitespace().take(3).map(str::to_owned).collect();
            unsupported(words.join(" "))
        }
    }
}
