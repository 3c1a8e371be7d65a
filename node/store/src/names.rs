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
    stored == named::TABLE || stored == objects::TABLE || stored == crate::pieces::TABLE
}

/// Rewrites each stored name in a message as `database.table`.
pub fn dotted(message: String) -> String {
    if message.contains(BETWEEN) { message.replace(BETWEEN, ".") } else { message }
}
