//! Bound statements: what a statement means, with every name resolved. They do not say how to run it.

use crate::expr::equality::Equality;
use crate::expr::{ColumnId, Expr, SortKey, Type};
use plait_store::{ColumnHead, TableInfo, Value};
use std::ops::Range;
use std::sync::Arc;

/// The row on which a statement or a subquery works.
#[derive(Debug, Default, Clone)]
pub struct Frame {
    pub width: usize,
    /// The columns that are filled from outside before the first row is read.
    pub inputs: Vec<Input>,
}

#[derive(Debug, Clone)]
pub struct Input {
    pub column: ColumnId,
    pub from: From,
    /// The value at the time of binding, if it stays the same for the whole statement. It serves for estimates.
    pub fixed: Option<Value>,
    /// True for a parameter, which counts as a literal where a type depends on a value.
    pub literal: bool,
    /// For a parameter or a variable of a stored program, its column in the statement's own frame.
    pub origin: Option<ColumnId>,
}

#[derive(Debug, Clone)]
pub enum From {
    Param(usize),
    /// A variable of the stored program that contains the statement.
    Local(usize),
    /// An expression of the query around a subquery.
    Outer(Expr),
    /// An expression of earlier inputs, which the planner has taken out of a condition to evaluate it only once.
    Computed(Expr),
}

/// A table with rows.
#[derive(Debug, Clone)]
pub struct Table {
    pub info: Arc<TableInfo>,
    /// True if it belongs to the session alone.
    pub temporary: bool,
    /// True if the statement names it only through a view.
    pub is_in_view: bool,
}

impl Table {
    pub fn new(info: Arc<TableInfo>, temporary: bool) -> Table {
        Table { info, temporary, is_in_view: false }
    }
}

/// One SELECT. Its clauses apply in the order of the fields.
#[derive(Debug, Default, Clone)]
pub struct Block {
    pub joins: Joins,
    pub grouping: Option<Grouping>,
    /// Items that HAVING or ORDER BY use by their names, and that must be evaluated only once.
    pub early: Vec<(ColumnId, Expr)>,
    pub having: Vec<Expr>,
    pub windows: Vec<Window>,
    pub items: Vec<Expr>,
    pub distinct: bool,
    pub order: Vec<SortKey>,
    pub limit: Option<Expr>,
    pub offset: Option<Expr>,
    /// SQL_CALC_FOUND_ROWS.
    pub counts: bool,
    /// STRAIGHT_JOIN: the tables are read in the order in which they are written.
    pub straight: bool,
    /// True for a derived table that MySQL would merge, so that its quotients keep the digits that they do not show.
    pub keeps_digits: bool,
}

/// Tables that can be joined in any order, and the conditions on their rows. Without tables there is one row.
#[derive(Debug, Default, Clone)]
pub struct Joins {
    pub parts: Vec<Part>,
    pub conditions: Vec<Expr>,
}

#[derive(Debug, Clone)]
pub enum Part {
    Relation(Relation),
    /// The right side of a LEFT JOIN, with its ON. If it has no row, it gives one row of NULLs.
    Optional(Joins),
    /// The subquery of EXISTS or IN. It must have a row.
    Semi(Joins),
    /// The subquery of NOT EXISTS. It must have no row.
    Anti(Joins),
}

/// Something in FROM.
#[derive(Debug, Clone)]
pub struct Relation {
    pub alias: String,
    pub columns: Range<ColumnId>,
    pub source: Source,
    pub hints: Hints,
}

/// What USE INDEX, FORCE INDEX and IGNORE INDEX say about the keys of a table.
#[derive(Debug, Default, Clone, Copy)]
pub struct Hints {
    /// One bit for each key that is not to be used; see [`Hints::bit`].
    pub barred: u128,
    /// True if the whole table is read only when no other key can narrow the read.
    pub forced: bool,
}

impl Hints {
    /// `index` is the position of a secondary key; `None` means the primary key.
    pub fn bit(index: Option<usize>) -> u128 {
        1_u128.checked_shl(index.map_or(0, |at| at as u32 + 1)).unwrap_or(0)
    }

    pub fn allows(self, index: Option<usize>) -> bool {
        self.barred & Hints::bit(index) == 0
    }
}

/// `FOR UPDATE` or `FOR SHARE`, as it applies to one table.
#[derive(Debug, Clone, Copy)]
pub struct Clause {
    pub locking: plait_store::Locking,
    /// True under SKIP LOCKED.
    pub skips: bool,
}

#[derive(Debug, Clone)]
pub enum Source {
    /// A table. Its last column is the key of the row.
    Table { table: Table, lock: Option<Clause> },
    /// A query, with the types of its items. `inner` has the columns that it uses by itself.
    Derived { set: Box<Set>, inner: Range<ColumnId>, types: Vec<Type>, is_view: bool },
    /// The values of a long IN list.
    List(Arc<crate::parse::lists::List>),
    /// A table of information_schema, by its name.
    Schema { name: String, heads: Vec<ColumnHead> },
}

/// Queries whose items have the same types.
#[derive(Debug, Clone)]
pub enum Set {
    Block(Box<Block>),
    /// UNION ALL.
    Append(Vec<Set>),
    Distinct(Box<Set>),
    /// INTERSECT (`common`) or EXCEPT. With `all`, equal rows are counted.
    Sift {
        sides: Box<[Set; 2]>,
        common: bool,
        all: bool,
    },
    /// WITH RECURSIVE. `step` runs for each row, which it finds in the columns from `previous` on.
    Recursion {
        anchor: Box<Set>,
        step: Box<Set>,
        previous: ColumnId,
        distinct: bool,
    },
}

#[derive(Debug, Clone)]
pub struct Grouping {
    pub keys: Vec<(ColumnId, Expr)>,
    pub aggregates: Vec<(ColumnId, Aggregate)>,
    /// For WITH ROLLUP, the column that tells by how many of the keys a row is grouped.
    pub rollup: Option<ColumnId>,
}

#[derive(Debug, Clone)]
pub struct Aggregate {
    pub fold: Fold,
    pub distinct: bool,
    pub args: Vec<Expr>,
    /// The order of GROUP_CONCAT.
    pub order: Vec<SortKey>,
}

/// What an aggregate makes of its rows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Fold {
    /// Counts the rows in which no argument is NULL.
    Count,
    Sum,
    Avg,
    Min,
    Max,
    Bits(crate::function::operators::Bits),
    /// The variance of a population or a `sample`; with `root`, the standard deviation.
    Spread {
        sample: bool,
        root: bool,
    },
    Concat {
        separator: String,
        bytes_max: usize,
    },
    JsonArray,
    JsonObject,
}

/// The calls of window functions that share PARTITION BY and ORDER BY.
#[derive(Debug, Clone)]
pub struct Window {
    pub partition: Vec<SortKey>,
    pub order: Vec<SortKey>,
    pub calls: Vec<WindowCall>,
}

#[derive(Debug, Clone)]
pub struct WindowCall {
    pub column: ColumnId,
    pub function: WindowFunction,
    /// The arguments, and for an aggregate what it does with them.
    pub of: Aggregate,
    pub start: Bound,
    pub end: Bound,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WindowFunction {
    RowNumber,
    Rank,
    DenseRank,
    PercentRank,
    CumeDist,
    Ntile(u64),
    /// LAG (negative) or LEAD.
    Shifted(i64),
    /// FIRST_VALUE and NTH_VALUE, counted from 0.
    Nth(u64),
    Last,
    Aggregate,
}

/// One end of a window's frame.
#[derive(Debug, Clone, Copy)]
pub enum Bound {
    Unbounded,
    /// The current row, or for RANGE its peers.
    Current,
    /// The number of rows from the current one; negative for PRECEDING.
    Rows(i64),
    /// The distance from the current row's value; negative for PRECEDING.
    Range(plait_store::Number),
}

/// A query inside an expression. It has a frame of its own.
#[derive(Debug, Clone)]
pub struct Subquery {
    pub frame: Frame,
    pub block: Block,
    pub answer: Answer,
}

/// What an expression wants of its subquery.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Answer {
    /// The item with this number of the only row.
    Value(usize),
    Exists,
    /// Whether a row equals the values that IN looks for.
    Contains(Vec<Equality>),
}

/// A full-text search.
#[derive(Debug, Clone)]
pub struct Search {
    pub table: Table,
    pub index: usize,
    pub boolean: bool,
}

impl Frame {
    pub fn add(&mut self, columns: usize) -> Range<ColumnId> {
        self.width += columns;
        self.width - columns..self.width
    }

    pub fn input(&self, id: ColumnId) -> Option<&Input> {
        self.inputs.binary_search_by_key(&id, |input| input.column).ok().map(|at| &self.inputs[at])
    }

    pub fn is_fixed(&self, id: ColumnId) -> bool {
        self.input(id).is_some_and(|input| input.fixed.is_some())
    }

    /// Returns whether an expression has one value for the whole statement, and needs nothing but the row for it.
    pub fn is_constant(&self, expr: &Expr) -> bool {
        !expr.any(&mut |part| part.as_column().is_some_and(|id| !self.is_fixed(id)))
            && !expr.reaches_out()
            && !expr.is_volatile()
    }

    /// A row that has the fixed values, and NULL elsewhere.
    pub fn sample(&self) -> Vec<Value> {
        let mut row = vec![Value::Null; self.width];
        for input in &self.inputs {
            row[input.column] = input.fixed.clone().unwrap_or(Value::Null);
        }
        row
    }
}

impl Aggregate {
    pub fn exprs(&self) -> impl Iterator<Item = &Expr> {
        self.args.iter().chain(self.order.iter().map(|key| &key.expr))
    }

    pub fn exprs_mut(&mut self) -> impl Iterator<Item = &mut Expr> {
        self.args.iter_mut().chain(self.order.iter_mut().map(|key| &mut key.expr))
    }
}

impl Window {
    pub fn exprs(&self) -> impl Iterator<Item = &Expr> {
        let keys = self.partition.iter().chain(&self.order).map(|key| &key.expr);
        keys.chain(self.calls.iter().flat_map(|call| call.of.exprs()))
    }

    pub fn exprs_mut(&mut self) -> impl Iterator<Item = &mut Expr> {
        let keys = self.partition.iter_mut().chain(&mut self.order).map(|key| &mut key.expr);
        keys.chain(self.calls.iter_mut().flat_map(|call| call.of.exprs_mut()))
    }
}

impl Block {
    /// Returns whether the block only joins, filters and projects, so that its parts can be moved into another block.
    pub fn is_plain(&self) -> bool {
        self.grouping.is_none()
            && self.early.is_empty()
            && self.having.is_empty()
            && self.windows.is_empty()
            && self.limit.is_none()
            && self.offset.is_none()
            && !self.straight
            && !self.items.iter().any(Expr::is_volatile)
            && !self.joins.any(&mut Expr::is_volatile)
    }

    /// Returns whether each row of the join is one row of the result. MariaDB locks only through such views.
    fn keeps_rows(&self) -> bool {
        self.grouping.is_none()
            && self.having.is_empty()
            && self.windows.is_empty()
            && self.limit.is_none()
            && !self.distinct
    }

    /// The expressions that are evaluated after grouping.
    pub fn late(&self) -> impl Iterator<Item = &Expr> {
        let early = self.early.iter().map(|(_, expr)| expr);
        let windows = self.windows.iter().flat_map(Window::exprs);
        let order = self.order.iter().map(|key| &key.expr);
        early.chain(&self.items).chain(&self.having).chain(windows).chain(order)
    }

    pub fn late_mut(&mut self) -> impl Iterator<Item = &mut Expr> {
        let early = self.early.iter_mut().map(|(_, expr)| expr);
        let windows = self.windows.iter_mut().flat_map(Window::exprs_mut);
        let order = self.order.iter_mut().map(|key| &mut key.expr);
        early.chain(&mut self.items).chain(&mut self.having).chain(windows).chain(order)
    }

    /// Returns whether `test` holds for one of the block's expressions, also those of derived tables.
    pub fn any(&self, test: &mut dyn FnMut(&Expr) -> bool) -> bool {
        let grouped = self.grouping.iter().flat_map(|grouping| {
            let args = grouping.aggregates.iter().flat_map(|(_, aggregate)| aggregate.exprs());
            grouping.keys.iter().map(|(_, key)| key).chain(args)
        });
        self.joins.any(test) || grouped.chain(self.late()).chain(&self.limit).chain(&self.offset).any(test)
    }
}

impl Joins {
    pub fn any(&self, test: &mut dyn FnMut(&Expr) -> bool) -> bool {
        self.conditions.iter().any(&mut *test)
            || self.parts.iter().any(|part| match part {
                Part::Relation(Relation { source: Source::Derived { set, .. }, .. }) => set.any(test),
                Part::Relation(_) => false,
                Part::Optional(joins) | Part::Semi(joins) | Part::Anti(joins) => joins.any(test),
            })
    }

    /// The relations whose columns the block can read.
    pub fn relations(&self) -> Vec<&Relation> {
        let each = self.parts.iter().flat_map(|part| match part {
            Part::Relation(relation) => vec![relation],
            Part::Optional(joins) => joins.relations(),
            Part::Semi(_) | Part::Anti(_) => Vec::new(),
        });
        each.collect()
    }

    /// Makes the reads of the block's own tables locking reads, also through views.
    /// With `only`, just the table with that alias. Returns whether there was one.
    pub fn lock(&mut self, clause: Clause, only: Option<&str>) -> bool {
        let mut found = false;
        for part in &mut self.parts {
            match part {
                Part::Relation(Relation { source: Source::Table { lock, .. }, alias, .. })
                    if only.is_none_or(|only| only == alias) =>
                {
                    // A view can have a clause of its own.
                    lock.take_if(|own| own.locking != plait_store::Locking::ForUpdate);
                    lock.get_or_insert(clause);
                    found = true;
                }
                Part::Relation(Relation {
                    source: Source::Derived { set, is_view: true, .. },
                    alias,
                    ..
                }) if only.is_none_or(|only| only == alias) => {
                    if let Set::Block(block) = &mut **set
                        && block.keeps_rows()
                    {
                        block.joins.lock(clause, None);
                    }
                    found = true;
                }
                Part::Optional(joins) => found |= joins.lock(clause, only),
                _ => {}
            }
        }
        found
    }

    pub fn absorb(&mut self, other: Joins) {
        self.parts.extend(other.parts);
        self.conditions.extend(other.conditions);
    }
}

impl Set {
    pub fn any(&self, test: &mut dyn FnMut(&Expr) -> bool) -> bool {
        match self {
            Set::Block(block) => block.any(test),
            Set::Append(sets) => sets.iter().any(|set| set.any(test)),
            Set::Distinct(set) => set.any(test),
            Set::Sift { sides, .. } => sides.iter().any(|set| set.any(test)),
            Set::Recursion { anchor, step, .. } => anchor.any(test) || step.any(test),
        }
    }

    /// Calls `each` for every SELECT that gives rows.
    pub fn blocks(&mut self, each: &mut dyn FnMut(&mut Block)) {
        match self {
            Set::Block(block) => each(block),
            Set::Append(sets) => sets.iter_mut().for_each(|set| set.blocks(each)),
            Set::Distinct(set) => set.blocks(each),
            Set::Sift { sides, .. } => sides.iter_mut().for_each(|set| set.blocks(each)),
            Set::Recursion { anchor, step, .. } => {
                [anchor, step].into_iter().for_each(|set| set.blocks(each))
            }
        }
    }
}
