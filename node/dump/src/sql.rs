//! The database in a backup: the files in `sql/`, which MariaDB runs in the order of their names.
//!
//! Each file begins with `DELIMITER`, and each statement ends with a line that has only that delimiter. No statement has
//! such a line of its own, so a reader needs no parser.

mod characters;
mod copies;
mod direct;
mod dump;
mod engine;
pub mod from_mariadb;
pub mod galera;
mod history;
mod literal;
mod load;
mod mariadb;
mod moved;
mod names;
mod only_mariadb;
mod rescue;
pub mod storage;

pub use dump::{definitions, dump, ids};
pub use engine::Engine;
pub use load::{fill, load, load_definitions};
pub use mariadb::{MariaDb, Refused, Server};
pub use names::files;

const DIR: &str = "sql";
/// The objects that only MariaDB knows: those that others depend on, and the rest. A backup without any lacks the file.
pub(crate) const MARIADB_FIRST: &str = "0-mariadb.sql";
const MARIADB_LAST: &str = "6-mariadb.sql";
pub(crate) const TABLES: &str = "1-tables.sql";
const PROGRAMS: &str = "3-programs.sql";
const VIEWS: &str = "4-views.sql";
const USERS: &str = "5-users.sql";
/// The mode under which each stored value is written as it is.
const MODE: &str = "SET sql_mode = 'NO_AUTO_VALUE_ON_ZERO,ALLOW_INVALID_DATES'";
