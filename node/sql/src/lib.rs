//! SQL: sessions, and the path from a statement's text to reads and writes of the row store.
//!
//! A [`Session`] takes a [`Request`] and is run in slices until it has a [`Reply`]. It reads and writes only
//! through a transaction of the row store ([`plait_store::Txn`]).
//! Where MySQL leaves a choice, Plait follows MySQL 8, including its error numbers.
//!
//! The path of a statement: `script` splits the text into statements, and `dispatch` tells commands from statements
//! on rows. `parse` builds the syntax tree of such a statement. `bind` resolves its names and types, `plan` turns it
//! into operators, and `execute` runs them. Every changed row goes through `write`.
//! Not here: isolation, certification and ids (the row store); the MySQL protocol (`wire`).

mod activity;
mod bind;
mod contention;
mod ddl;
mod dispatch;
mod execute;
mod expr;
mod function;
mod local;
mod param;
mod parse;
mod plan;
mod program;
mod request;
mod risks;
mod script;
mod session;
mod show;
mod statement;
mod users;
mod version;
mod write;

pub use activity::{Counts, Others, Process, Traffic};
pub use bind::stored::compile_check;
pub use bind::view::view_rank;
pub use contention::inquiries;
pub use contention::row_locks::RowLockTable;
pub use contention::row_locks::deadlock::DeadlockWait;
pub use contention::row_locks::report::LockCounters;
pub use contention::row_queues;
pub use function::Warning;
pub use function::like::matches as like;
pub use function::reals::float_text;
pub use local::{Local, LocalCopy};
pub use parse::delimited::{File, WantedFile};
pub use parse::text::{EXPR_DEPTH_MAX, TREE_DEPTH_MAX};
pub use plait_store::memory::{self, Capacity, Usage};
pub use plait_store::txn::{Access, AccessKind, locks};
pub use plait_store::{
    Cell, Charset, Check, Collation, Column, ColumnHead, ColumnType, Done, Error, ForeignKey, Form, IndexDef,
    IndexPart, Isolation, LockMode, Members, Referential, RowList, Rows, Settings, Stamp, StepResult,
    TableDef, Value,
};
pub use request::{
    Change, Client, ClientProgram, OUT_PARAMETERS, PART_BYTES, Param, Patience, Prepared, Reply, Request,
    Rest, Step, Texts,
};
pub use risks::Risks;
pub use session::draws::{DrawLog, Drawn};
pub use session::globals::{CONFIGURED_GLOBALS, Globals};
pub use session::kill::Kill;
pub use session::named::READ_LOCK;
pub use session::sending::PIECE_BYTES;
pub use session::steering::{Imitation, Remark, Steering};
pub use session::{Context, Progress, RETRIES_MAX, Session};
pub use users::logins::Login;
pub use version::ServerVersion;
