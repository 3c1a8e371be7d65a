//! The meaning of statements on rows, for one client and plain maps. There are no indexes, versions or locks.

use super::constraint::{Constraint, State};
use std::collections::BTreeMap;

/// The positions of the columns: the primary key, a unique key, a secondary index, a checked value, and a text's length.
pub const ID: usize = 0;
pub const UNIQUE: usize = 1;
pub const INDEXED: usize = 2;
pub const VALUE: usize = 3;
pub const PADDING: usize = 4;

pub const TABLES: usize = 2;
/// The number of a session's temporary table.
pub const TEMPORARY: usize = TABLES;
/// A CHECK keeps [`VALUE`] below this, so that an UPDATE can fail after some of its rows.
pub const VALUE_LIMIT: i64 = 1000;
pub const DUPLICATE_KEY: u16 = 1062;
pub const CHECK_FAILED: u16 = 4025;

pub type Row = [Option<i64>; 5];
/// A table's number, and a row's id.
pub type Key = (usize, Option<i64>);
pub type Rows = BTreeMap<Key, Row>;

/// A condition on the column at some position.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Filter {
    All,
    Equal(usize, i64),
    Between(usize, i64, i64),
    In(usize, Vec<i64>),
    IsNull(usize),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OnDuplicate {
    Fail,
    Ignore,
    Replace,
    Increment,
}

/// Ways to ask for the same rows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Access {
    Plain,
    Join,
    Subquery,
    ForUpdate,
    ForShare,
}

/// The rows are sorted by `column`, and then by their ids.
#[derive(Debug, Clone, Copy)]
pub struct Order {
    pub column: usize,
    pub is_descending: bool,
    pub limit: Option<usize>,
}

#[derive(Debug, Clone)]
pub enum Verb {
    Select(Access, Order),
    Count,
    Insert(OnDuplicate, Vec<Row>),
    /// Inserts the matching rows of the other table.
    Copy(OnDuplicate),
    Set(usize, Option<i64>),
    Add(usize, i64),
    Delete,
}

#[derive(Debug, Clone)]
pub struct Statement {
    pub table: usize,
    pub verb: Verb,
    pub filter: Filter,
    /// True if the table has the CHECK. Without it, an addition may go into the log as a statement.
    pub has_check: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Answer {
    Rows(Vec<Vec<Option<i64>>>),
    Affected(u64),
    Error(u16),
}

impl Filter {
    pub fn select(&self, rows: &Rows, table: usize) -> Vec<Row> {
        let matches = |row: &Row| match self {
            Filter::All => true,
            Filter::Equal(column, value) => row[*column] == Some(*value),
            Filter::Between(column, low, high) => row[*column].is_some_and(|it| (*low..=*high).contains(&it)),
            Filter::In(column, values) => row[*column].is_some_and(|it| values.contains(&it)),
            Filter::IsNull(column) => row[*column].is_none(),
        };
        rows.iter().filter(|(key, row)| key.0 == table && matches(row)).map(|(_, row)| *row).collect()
    }
}

impl Statement {
    pub fn writes(&self) -> bool {
        !matches!(self.verb, Verb::Select(..) | Verb::Count)
    }

    pub fn is_for_update(&self) -> bool {
        matches!(self.verb, Verb::Select(Access::ForUpdate, _))
    }

    pub fn is_locking_read(&self) -> bool {
        matches!(self.verb, Verb::Select(Access::ForUpdate | Access::ForShare, _))
    }

    pub fn other_table(&self) -> usize {
        (self.table + 1) % TABLES
    }

    fn target(&self, rows: &Rows, constraint: Constraint) -> Table {
        Table {
            number: self.table,
            has_check: self.has_check,
            constraint,
            rows: rows.clone(),
            written: BTreeMap::new(),
        }
    }

    /// Returns whether an addition gets this error if it begins with another row than in [`run`](Self::run).
    pub fn may_fail_early(&self, rows: &Rows, constraint: Constraint, code: u16) -> bool {
        let Verb::Add(column, n) = self.verb else { return false };
        let fails = |row| self.target(rows, constraint).add(row, column, n) == Err(code);
        self.filter.select(rows, self.table).into_iter().any(fails)
    }

    pub fn may_answer(&self, state: &State, answer: &Answer) -> bool {
        let constraint = state.constraints[self.table];
        self.run(&state.rows, constraint).0 == *answer
            || matches!(answer, Answer::Error(code) if self.may_fail_early(&state.rows, constraint, *code))
    }

    /// Returns the answer, and the rows that the statement writes. `None` is a deleted row.
    pub fn run(&self, rows: &Rows, constraint: Constraint) -> (Answer, BTreeMap<Key, Option<Row>>) {
        let mut matching = self.filter.select(rows, self.table);
        let mut table = self.target(rows, constraint);

        let affected: Result<u64, u16> = match &self.verb {
            Verb::Select(_, order) => {
                matching.sort_by_key(|row| row[order.column]);
                if order.is_descending {
                    matching.reverse();
                }
                matching.truncate(order.limit.unwrap_or(usize::MAX));
                return (Answer::Rows(matching.into_iter().map(Vec::from).collect()), table.written);
            }
            Verb::Count => return (Answer::Rows(vec![vec![Some(matching.len() as i64)]]), table.written),
            Verb::Insert(how, new) => new.iter().map(|row| table.insert(*row, *how)).sum(),
            Verb::Copy(how) => {
                let source = self.filter.select(rows, self.other_table());
                source.into_iter().map(|row| table.insert(row, *how)).sum()
            }
            Verb::Set(column, value) => {
                matching.into_iter().map(|row| table.update(row, *column, *value)).sum()
            }
            Verb::Add(column, n) => {
                // In this order, no row meets a unique value that is about to move away.
                matching.sort_by_key(|row| row[*column].map(|value| -value * n.signum()));
                matching.into_iter().map(|row| table.add(row, *column, *n)).sum()
            }
            Verb::Delete => {
                matching.iter().for_each(|row| table.delete(row));
                Ok(matching.len() as u64)
            }
        };

        match affected {
            Ok(count) => (Answer::Affected(count), table.written),
            Err(code) => (Answer::Error(code), BTreeMap::new()),
        }
    }
}

/// The table that a statement changes. Its methods return MySQL's count of affected rows, or its error number.
struct Table {
    number: usize,
    has_check: bool,
    constraint: Constraint,
    rows: Rows,
    written: BTreeMap<Key, Option<Row>>,
}

impl Table {
    /// The rows that have a key of `row`. That of the primary key comes first.
    fn rivals(&self, row: &Row) -> Vec<Row> {
        let rows = Filter::All.select(&self.rows, self.number);
        let mut rivals = Vec::new();
        for key in [Constraint::Unique(&[ID]), Constraint::Unique(&[UNIQUE]), self.constraint] {
            let Some(value) = key.unique_value(row) else { continue };
            for other in &rows {
                if key.unique_value(other) == Some(value) && !rivals.contains(other) {
                    rivals.push(*other);
                }
            }
        }
        rivals
    }

    fn delete(&mut self, row: &Row) {
        self.rows.remove(&(self.number, row[ID]));
        self.written.insert((self.number, row[ID]), None);
    }

    fn put(&mut self, row: Row) {
        self.rows.insert((self.number, row[ID]), row);
        self.written.insert((self.number, row[ID]), Some(row));
    }

    fn insert(&mut self, row: Row, how: OnDuplicate) -> Result<u64, u16> {
        let row = if how == OnDuplicate::Ignore { self.constraint.adjust(row) } else { row };
        match self.constraint.admit(&row) {
            Err(_) if how == OnDuplicate::Ignore => return Ok(0),
            admitted => admitted?,
        }

        let rivals = self.rivals(&row);
        match (rivals.first(), how) {
            (Some(_), OnDuplicate::Fail) => Err(DUPLICATE_KEY),
            (Some(_), OnDuplicate::Ignore) => Ok(0),
            (Some(rival), OnDuplicate::Increment) => self.add(*rival, VALUE, 1).map(|_| 2),
            (None, _) | (_, OnDuplicate::Replace) => {
                rivals.iter().for_each(|rival| self.delete(rival));
                self.put(row);
                Ok(1 + rivals.len() as u64)
            }
        }
    }

    fn add(&mut self, row: Row, column: usize, n: i64) -> Result<u64, u16> {
        self.update(row, column, row[column].map(|old| old + n))
    }

    fn update(&mut self, mut row: Row, column: usize, value: Option<i64>) -> Result<u64, u16> {
        if row[column] == value {
            return Ok(0);
        }
        self.delete(&row);
        row[column] = value;

        self.constraint.admit(&row)?;
        if self.has_check && row[VALUE] >= Some(VALUE_LIMIT) {
            return Err(CHECK_FAILED);
        }
        if !self.rivals(&row).is_empty() {
            return Err(DUPLICATE_KEY);
        }
        self.put(row);
        Ok(1)
    }
}
