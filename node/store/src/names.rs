//! Stored names of tables: one string that holds the database and the table.
//!
//! A table of the home database, which the configuration names, is stored under its bare name. Any other table is
//! stored as its database, a zero byte, and its name. No identifier of SQL contains a zero byte.

use crate::{named, objects};

const BETWEEN: char = '\0';

/// The stored name of a table. `database` is `None` for the home database.
pub fn stored(database: Option<&str>, table: &str) -> String {
    match database {
        None => table.to_owned(),
        Some(database) => format!("{database}{BETWEEN}{table}"),
    }
}

/// Splits a stored name into its database (`None` for the home database) and its table.
pub fn split(stored: &str) -> (Option<&str>, &str) {
    match stored.split_once(BETWEEN) {
        Some((database, table)) => (Some(database), table),
        None => (None, stored),
    }
}

/// A table's name without its database.
pub fn bare(stored: &str) -> &str {
    split(stored).1
}

/// Returns whether the store keeps this table for itself. No client sees such a table.
pub fn is_hidden(stored: &str) -> bool {
    [named::TABLE, objects::TABLE, crate::pieces::TABLE, crate::lock_marks::TABLE].contains(&stored)
}

/// Rewrites each stored name in a message as `database.table`.
pub fn dotted(message: String) -> String {
    if message.contains(BETWEEN) { message.replace(BETWEEN, ".") } else { message }
}

/// A stored name in backticks, with its database unless that is the home database.
pub(crate) fn quoted(stored: &str) -> String {
    format!("`{}`", stored.replace(BETWEEN, "`.`"))
}

/// A table as a message names it. A hidden table is named by its contents.
pub(crate) fn shown(stored: &str) -> String {
    match stored {
        named::TABLE => "the named locks".to_owned(),
        objects::TABLE => "the catalogue".to_owned(),
        crate::pieces::TABLE => "the pieces of large transactions".to_owned(),
        _ => dotted(stored.to_owned()),
    }
}

/// A named lock as a message names it.
pub(crate) fn shown_lock(name: &str) -> String {
    if name.starts_with(named::OF_TABLE) { "of LOCK TABLES".to_owned() } else { format!("'{name}'") }
}

/// The name of the hidden column for a key's expression is this text and a number.
pub const HIDDEN_COLUMN: &str = "!hidden!";

/// Replaces the name of a hidden column in a message.
pub(crate) fn without_hidden_column(message: String) -> String {
    let Some((before, after)) = message.split_once(&format!("for column '{HIDDEN_COLUMN}")) else {
        return message;
    };
    let rest = after.split_once('\'').map_or("", |(_number, rest)| rest);
    format!("{before}for a functional index{rest}")
}
