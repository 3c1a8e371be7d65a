//! The statements of the workload `lockers`, and their SQL.
//!
//! A row of `item` has `u = id` or `u = id + SHIFT`. Rows with even ids always exist, and the others come and go.

use plait_store::conflicts::LockMode;

pub const ITEMS: i64 = 8;
pub const SHIFT: i64 = 100;
/// Number of the values of `k`.
pub const KINDS: i64 = 4;

/// A visitor is a row that only one client moves and deletes. Their ids begin here, and are even.
pub const VISITORS: i64 = 100_000;

/// In the second form, a search by `k` has only the beginning of a unique key.
pub const ITEM_TABLES: [&str; 2] = [
    "CREATE TABLE IF NOT EXISTS shop.item (id INT PRIMARY KEY, u INT UNIQUE, k INT, v INT, KEY k (k))",
    "CREATE TABLE IF NOT EXISTS shop.item (id INT PRIMARY KEY, u INT UNIQUE, k INT, v INT, UNIQUE k (k, id))",
];

pub const SET_UP: &[&str] = &[
    "CREATE TABLE IF NOT EXISTS shop.receipt (id INT AUTO_INCREMENT PRIMARY KEY, txn INT, at DATETIME(6), KEY (txn))",
    "CREATE TABLE IF NOT EXISTS shop.scrap (n INT)",
    "CREATE OR REPLACE VIEW shop.shelf AS SELECT * FROM shop.item",
    "CREATE OR REPLACE FUNCTION shop.receipts (row_id INT, least_txn INT) RETURNS TEXT BEGIN DECLARE n INT; DECLARE list TEXT; \
     SELECT v INTO n FROM shop.item WHERE id = row_id FOR UPDATE; \
     SELECT GROUP_CONCAT(txn) INTO list FROM shop.receipt WHERE txn >= least_txn; RETURN list; END",
    "INSERT IGNORE INTO shop.item VALUES (0, 0, 0, 0), (2, 2, 1, 0), (3, 3, 1, 0), (4, 4, 2, 0), (6, 6, 2, 0)",
];

pub const CHILD_TABLE: &str = "CREATE TABLE IF NOT EXISTS shop.part (n INT AUTO_INCREMENT PRIMARY KEY, id INT, u INT, \
    FOREIGN KEY (id) REFERENCES shop.item (id) ON DELETE CASCADE, \
    FOREIGN KEY (u) REFERENCES shop.item (u) ON DELETE CASCADE ON UPDATE SET NULL)";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Column {
    Id,
    Unique,
    Kind,
    /// The id, in a form that can't use a key.
    Unkeyed,
}

impl Column {
    fn sql(self) -> &'static str {
        match self {
            Column::Id => "id",
            Column::Unique => "u",
            Column::Kind => "k",
            Column::Unkeyed => "id + 0",
        }
    }
}

#[derive(Debug, Clone, Copy)]
pub struct Search {
    pub column: Column,
    pub low: i64,
    pub high: i64,
}

impl Search {
    pub fn one(column: Column, value: i64) -> Search {
        Search { column, low: value, high: value }
    }

    fn table(self, name: &str) -> String {
        let hint = if self.column == Column::Kind { " FORCE INDEX (k)" } else { "" };
        format!("shop.{name}{hint}")
    }

    fn condition(self) -> String {
        let Search { column, low, high } = self;
        if low == high {
            format!("{} = {low}", column.sql())
        } else {
            format!("{} BETWEEN {low} AND {high}", column.sql())
        }
    }
}

/// The forms of a locking read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Form {
    Plain,
    View,
    SkipLocked,
    NoWait,
    /// Only the row with the lowest value, or with the highest.
    First,
    Last,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OnDuplicate {
    Fail,
    Ignore,
    Update,
    Keep,
    Replace,
}

#[derive(Debug, Clone, Copy)]
pub enum Action {
    Lock(Search, LockMode, Form),
    /// A search for work that finds none: `FOR UPDATE`, or else an UPDATE.
    Poll {
        search: Search,
        is_query: bool,
    },
    /// `INSERT … SELECT`.
    Copy(Search),
    Update {
        search: Search,
        by: i64,
    },
    /// Sets `k`.
    Move {
        id: i64,
        kind: i64,
    },
    /// Changes `u`.
    Rekey(i64),
    Delete(Search),
    Insert {
        id: i64,
        kind: i64,
        how: OnDuplicate,
    },
    /// An UPDATE of the row `id` that is joined to the lasting row `source`.
    Join {
        id: i64,
        source: i64,
    },
    /// An INSERT IGNORE that selects from the lasting row `source`.
    Derive {
        id: i64,
        kind: i64,
        source: i64,
    },
    /// Inserts a visitor outside of the values of `k` that are searched, or with `false` deletes it.
    Place(i64, bool),
    /// Adds to `k` of a visitor, which then has the value `kind`.
    Visit {
        id: i64,
        by: i64,
        kind: i64,
    },
    /// An INSERT that fails in any case: at this unique value if a row has it, and otherwise at its own second row.
    Collide(i64),
    /// Inserts a row that refers to this id or unique value.
    Child(Column, i64),
    /// Inserts the transaction's number, with a generated id and the time.
    Receipt,
    /// Reads the receipts without a lock. With an id, a function first locks that row.
    Read(Option<i64>),
}

impl Action {
    /// `txn` is the number of its transaction, and `least_txn` the lowest one whose receipt is read.
    pub fn sql(self, txn: i64, least_txn: i64) -> String {
        match self {
            Action::Lock(search, mode, form) => locking_read(search, mode, form),
            Action::Poll { search, is_query: true } => {
                format!(
                    "SELECT id FROM {} WHERE {} AND v < 0 FOR UPDATE",
                    search.table("item"),
                    search.condition()
                )
            }
            Action::Poll { search, is_query: false } => {
                format!("UPDATE {} SET v = 0 WHERE {} AND v < 0", search.table("item"), search.condition())
            }
            Action::Copy(search) => {
                format!(
                    "INSERT INTO shop.scrap SELECT v FROM {} WHERE {}",
                    search.table("item"),
                    search.condition()
                )
            }
            Action::Update { search, by } => {
                format!("UPDATE {} SET v = v + {by} WHERE {}", search.table("item"), search.condition())
            }
            Action::Move { id, kind } => format!("UPDATE shop.item SET k = {kind} WHERE id = {id}"),
            Action::Rekey(id) => {
                format!("UPDATE shop.item SET u = (u + {SHIFT}) % {} WHERE id = {id}", 2 * SHIFT)
            }
            Action::Delete(search) => {
                format!("DELETE FROM shop.item WHERE {} AND id % 2 = 1", search.condition())
            }
            Action::Insert { id, kind, how } => insert(&format!("({id}, {id}, {kind}, {txn})"), how),
            Action::Join { id, source } => {
                format!(
                    "UPDATE shop.item t JOIN shop.item s ON s.id = {source} SET t.v = t.v + 1 WHERE t.id = {id}"
                )
            }
            Action::Derive { id, kind, source } => {
                format!(
                    "INSERT IGNORE INTO shop.item SELECT {id}, {id}, {kind}, v FROM shop.item WHERE id = {source}"
                )
            }
            Action::Place(id, true) => insert(&format!("({id}, NULL, -1, 0)"), OnDuplicate::Fail),
            Action::Place(id, false) => format!("DELETE FROM shop.item WHERE id = {id}"),
            Action::Visit { id, by, .. } => format!("UPDATE shop.item SET k = k + {by} WHERE id = {id}"),
            Action::Collide(value) => {
                let id = 1000 + txn;
                insert(&format!("({id}, {value}, NULL, 0), ({id}, NULL, NULL, 0)"), OnDuplicate::Fail)
            }
            Action::Child(column, value) => {
                format!("INSERT INTO shop.part ({}) VALUES ({value})", column.sql())
            }
            Action::Receipt => format!("INSERT INTO shop.receipt (txn, at) VALUES ({txn}, NOW(6))"),
            Action::Read(None) => {
                format!("SELECT GROUP_CONCAT(txn) FROM shop.receipt WHERE txn >= {least_txn}")
            }
            Action::Read(Some(id)) => format!("SELECT shop.receipts({id}, {least_txn})"),
        }
    }
}

fn locking_read(search: Search, mode: LockMode, form: Form) -> String {
    let column = search.column.sql();
    let table = if form == Form::View { "shop.shelf".to_owned() } else { search.table("item") };
    let order = match form {
        Form::First => format!(" ORDER BY {column} LIMIT 1"),
        Form::Last => format!(" ORDER BY {column} DESC LIMIT 1"),
        _ => String::new(),
    };
    let clause = if mode == LockMode::Shared { "FOR SHARE" } else { "FOR UPDATE" };
    let waiting = match form {
        Form::SkipLocked => " SKIP LOCKED",
        Form::NoWait => " NOWAIT",
        _ => "",
    };

    format!("SELECT id, {column}, v FROM {table} WHERE {}{order} {clause}{waiting}", search.condition())
}

fn insert(rows: &str, how: OnDuplicate) -> String {
    let rest = format!("INTO shop.item VALUES {rows}");
    match how {
        OnDuplicate::Fail => format!("INSERT {rest}"),
        OnDuplicate::Ignore => format!("INSERT IGNORE {rest}"),
        OnDuplicate::Update => format!("INSERT {rest} ON DUPLICATE KEY UPDATE v = v + 1"),
        OnDuplicate::Keep => format!("INSERT {rest} ON DUPLICATE KEY UPDATE v = v"),
        OnDuplicate::Replace => format!("REPLACE {rest}"),
    }
}
