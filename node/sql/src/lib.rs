//! SQL: sessions, and the path from a statement's text to reads and writes of the row store.
//!
//! A [`Session`] takes a [`Request`] and is run in slices until it has a [`Reply`]. It reads and writes only
//! through a transaction of the row store ([`plait_store::Txn`]).
//! Where MySQL leaves a choice, Plait follows MySQL 8, including its error numbers.
//!
//! The path of a statement: `script` splits the text into statements, and `dispatch` finds the function that
//! plans each statement. The parser builds a syntax tree, and `parse::tree` extracts the supported parts.
//! `expr::compile` replaces names by positions, and `select::access` finds the keys to read. Then `select`,
//! `statement::insert` or `statement::change` executes the statement.
//! Not here: isolation, certification and ids (the row store); the MySQL protocol (`wire`).

mod bridge;
mod contention;
mod ddl;
mod dispatch;
mod expr;
#[allow(dead_code, unused_imports, reason = "the binder does not call it yet")]
mod function;
mod local;
mod parse;
mod request;
mod script;
mod select;
mod session;
mod show;
mod statement;
mod users;

#[cfg(test)]
mod tests;

pub use contention::row_locks::RowLockTable;
pub use contention::row_queues;
pub use expr::check::compile as compile_check;
pub use local::Local;
pub use plait_store::{
    Cell, Charset, Check, Collation, Column, ColumnHead, ColumnType, Done, Error, ForeignKey, Form, IndexDef,
    IndexPart, Isolation, Members, Referential, RowList, Rows, Settings, Stamp, StepResult, TableDef, Value,
};
pub use request::{Change, Client, PART_BYTES, Param, Patience, Prepared, Reply, Request, Rest, Step, Texts};
pub use session::{Context, Progress, RETRIES_MAX, Session};
