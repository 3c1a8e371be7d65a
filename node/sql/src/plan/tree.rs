//! The operators of a plan.
//!
//! All operators of a query share one row. For each row that it returns, an operator fills its own columns and leaves
//! the others as they are. So a join copies nothing, and an operator can read the current rows of the tables before it.

use crate::bind::tree::{Clause, Grouping, Hints, Table, Window};
use crate::expr::equality::Equality;
use crate::expr::{ColumnId, Expr, SortKey};
use crate::plan::access::Access;
use std::sync::Arc;

#[derive(Debug, Clone)]
pub enum Plan {
    /// One row without columns.
    One,
    Scan(Arc<Scan>),
    Schema(Arc<Schema>),
    /// The values of a long IN list, and the first column that gets them.
    List(Arc<crate::parse::lists::List>, ColumnId),
    Filter(Arc<Filter>),
    Compute(Arc<Compute>),
    /// Runs the second plan for each row of the first.
    Join(Arc<[Plan; 2]>),
    Optional(Arc<Optional>),
    Exists(Arc<Exists>),
    Lookup(Arc<Lookup>),
    Derived(Arc<Derived>),
    Group(Arc<Group>),
    Distinct(Arc<Distinct>),
    Sort(Arc<Sort>),
    Limit(Arc<Limit>),
    Window(Arc<Windowed>),
    Append(Arc<[Plan]>),
    Sift(Arc<Sift>),
    Recursion(Arc<Recursion>),
}

/// Reads the rows of a table.
#[derive(Debug, Clone)]
pub struct Scan {
    pub table: Table,
    pub alias: String,
    pub first: ColumnId,
    /// For each column of the table up to the last that is needed, whether to decode it: `tested` for the filter, and
    /// `wanted` once the row has passed.
    pub tested: Vec<bool>,
    pub wanted: Vec<bool>,
    /// The columns that it fills for other operators, and among them the one for the row's key.
    pub columns: Vec<ColumnId>,
    pub key: Option<ColumnId>,
    pub access: Access,
    pub covering: Option<Covering>,
    pub leap: Option<Leap>,
    /// Conditions that need only the row. They are evaluated while the store is read.
    pub filter: Vec<Arc<Expr>>,
    pub lock: Option<Clause>,
    /// The number of rows after which the query will probably stop.
    pub wanted_rows: Option<usize>,
    /// The estimates of the rows that one run reads, and of the share of them that passes the filter.
    pub rows: f64,
    pub share: f64,
    /// For EXPLAIN: the keys that the hints allow, and whether the query relies on the order of the key.
    pub hints: Hints,
    pub ordered: bool,
}

/// How a scan takes its columns from the entries of a secondary key, without reading the rows.
#[derive(Debug, Default, Clone)]
pub struct Covering {
    /// For each value of an entry up to the last that is needed, the column that it fills.
    pub columns: Vec<Option<ColumnId>>,
    /// The number of an entry's first values among which is a text that the key does not give back. One row is read for all
    /// entries that share these values, and `stored` marks the columns that are taken from it.
    pub loose: usize,
    pub stored: Vec<bool>,
    /// True if such a text is a key of GROUP BY. Otherwise only the filter reads them.
    pub groups: bool,
}

/// Lets a scan leave out the rows that share the first `parts` values of its key with a row that it has returned. It may
/// still return them.
#[derive(Debug, Clone, Copy)]
pub struct Leap {
    pub parts: usize,
    /// The scan does not leap behind a row that has NULL in this column.
    pub present: Option<ColumnId>,
}

/// The rows of a table of information_schema.
#[derive(Debug)]
pub struct Schema {
    pub name: String,
    pub first: ColumnId,
    /// The columns that name the database of the described table, and those that name the table itself.
    pub names: [Vec<ColumnId>; 2],
    /// The values that these two names must have.
    pub hints: [Option<Expr>; 2],
    /// The conditions that read only these names.
    pub conditions: Vec<Expr>,
}

#[derive(Debug)]
pub struct Filter {
    pub input: Plan,
    pub conditions: Vec<Arc<Expr>>,
}

/// Puts the values of expressions into columns.
#[derive(Debug)]
pub struct Compute {
    pub input: Plan,
    pub values: Vec<(ColumnId, Expr)>,
    /// True if a quotient loses the digits that it does not show, as in a derived table.
    pub rounds: bool,
}

/// The rows of its input, or else one row in which these columns are NULL.
#[derive(Debug)]
pub struct Optional {
    pub input: Plan,
    pub columns: Vec<ColumnId>,
}

/// One row if its input has a row, or with `anti` if it has none.
#[derive(Debug)]
pub struct Exists {
    pub input: Plan,
    pub anti: bool,
}

/// Reads its input once into a hash table. Each run returns the rows that may have the sought keys. Under a join, this is
/// a hash join.
#[derive(Debug)]
pub struct Lookup {
    pub input: Plan,
    pub columns: Vec<ColumnId>,
    pub keys: Vec<HashKey>,
    /// The input is read again when one of these columns has changed.
    pub depends: Vec<ColumnId>,
}

#[derive(Debug, Clone)]
pub struct HashKey {
    pub own: Expr,
    pub sought: Expr,
    pub equality: Equality,
}

/// Marks the plan of a derived table, for EXPLAIN.
#[derive(Debug)]
pub struct Derived {
    pub input: Plan,
    /// Empty for a union that is not written in FROM.
    pub name: String,
    /// The estimate of the rows of one run.
    pub rows: f64,
    /// True if it runs for each row of the tables before it.
    pub lateral: bool,
}

#[derive(Debug)]
pub struct Group {
    pub input: Plan,
    pub grouping: Grouping,
    /// The columns that are taken from the first row of each group.
    pub kept: Vec<ColumnId>,
    /// True if the input has the rows of each group next to each other.
    pub sorted: bool,
}

/// The first row for each value of the keys.
#[derive(Debug)]
pub struct Distinct {
    pub input: Plan,
    pub keys: Vec<Expr>,
}

#[derive(Debug)]
pub struct Sort {
    pub input: Plan,
    pub keys: Vec<SortKey>,
    pub columns: Vec<ColumnId>,
    /// LIMIT and OFFSET, if later rows are not needed.
    pub top: Option<(Expr, Option<Expr>)>,
    /// True if the input is in the order of the first key already.
    pub presorted: bool,
}

#[derive(Debug)]
pub struct Limit {
    pub input: Plan,
    pub limit: Option<Expr>,
    pub offset: Option<Expr>,
    /// True if the remaining rows are counted for FOUND_ROWS().
    pub counts: bool,
}

/// Evaluates window functions. Its input is sorted by the window's keys.
#[derive(Debug)]
pub struct Windowed {
    pub input: Plan,
    pub window: Window,
    pub columns: Vec<ColumnId>,
}

/// See [`Set::Sift`](crate::bind::tree::Set::Sift).
#[derive(Debug)]
pub struct Sift {
    pub sides: [Plan; 2],
    pub keys: Vec<Expr>,
    pub common: bool,
    pub all: bool,
}

/// See [`Set::Recursion`](crate::bind::tree::Set::Recursion).
#[derive(Debug)]
pub struct Recursion {
    pub anchor: Plan,
    pub step: Plan,
    pub columns: Vec<Expr>,
    pub previous: ColumnId,
    pub distinct: bool,
}

impl Plan {
    /// Runs `next` for each row of this plan.
    pub fn then(self, next: Plan) -> Plan {
        if matches!(self, Plan::One) { next } else { Plan::Join(Arc::new([self, next])) }
    }

    pub fn inputs(&self) -> Vec<&Plan> {
        match self {
            Plan::One | Plan::Scan(_) | Plan::Schema(_) | Plan::List(..) => Vec::new(),
            Plan::Filter(it) => vec![&it.input],
            Plan::Compute(it) => vec![&it.input],
            Plan::Join(sides) => sides.iter().collect(),
            Plan::Optional(it) => vec![&it.input],
            Plan::Exists(it) => vec![&it.input],
            Plan::Lookup(it) => vec![&it.input],
            Plan::Derived(it) => vec![&it.input],
            Plan::Group(it) => vec![&it.input],
            Plan::Distinct(it) => vec![&it.input],
            Plan::Sort(it) => vec![&it.input],
            Plan::Limit(it) => vec![&it.input],
            Plan::Window(it) => vec![&it.input],
            Plan::Append(plans) => plans.iter().collect(),
            Plan::Sift(it) => it.sides.iter().collect(),
            Plan::Recursion(it) => vec![&it.anchor, &it.step],
        }
    }

    /// Returns whether `test` holds for this operator or one below it.
    pub fn any(&self, test: &dyn Fn(&Plan) -> bool) -> bool {
        test(self) || self.inputs().into_iter().any(|input| input.any(test))
    }
}
