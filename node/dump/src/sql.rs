//! The database in a backup: the files in `sql/`, which MariaDB runs in the order of their names.
//!
//! Each file begins with `DELIMITER`, and each statement ends with a line that has only that delimiter. No statement has
//! such a line of its own, so a reader needs no parser.

mod dump;
mod engine;
mod literal;
mod load;

pub use dump::{dump, ids};
pub use load::load;

const DIR: &str = "sql";
/// A view of a missing table exists, but can't be created. The same holds for a grant.
const VIEWS: &str = "4-views.sql";
const USERS: &str = "5-users.sql";
