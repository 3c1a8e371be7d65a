//! Names in statements.

/// A table, or another object of a database, as a statement names it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TableRef {
    /// The database in a qualified name (`db.table`), if given.
    pub database: Option<String>,
    pub name: String,
    /// The name that qualifies the table's columns: its alias if it has one, otherwise its name.
    pub alias: String,
}

impl TableRef {
    pub fn new(database: Option<String>, name: String) -> TableRef {
        TableRef { database, alias: name.clone(), name }
    }
}

/// A user, and the pattern of the hosts from which it may log in.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Account {
    pub user: String,
    pub host: String,
}
