//! The constraints that an ALTER puts on a table. Such an ALTER must fail exactly if the rows break the constraint.

use super::rows::{CHECK_FAILED, DUPLICATE_KEY, Filter, PADDING, Row, Rows, TABLES, UNIQUE, VALUE};
use std::collections::BTreeSet;

const NULL_REFUSED: u16 = 1048;
const NULL_FOUND: u16 = 1138;
const OUT_OF_RANGE: u16 = 1264;
const TOO_LONG: u16 = 1406;
/// The errors that a statement can get for one of its rows.
pub const ROW_ERRORS: [u16; 5] = [DUPLICATE_KEY, CHECK_FAILED, NULL_REFUSED, OUT_OF_RANGE, TOO_LONG];

/// A table has one of these, beside the constraints with which it was created.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Constraint {
    #[default]
    None,
    /// A unique index on these columns.
    Unique(&'static [usize]),
    /// A CHECK that keeps a column below a limit.
    Below(usize, i64),
    /// The column [`UNIQUE`] is NOT NULL.
    NotNull,
    /// The column [`VALUE`] is a TINYINT.
    TinyValue,
    /// The column [`PADDING`] is a VARCHAR of this length.
    ShortPadding(i64),
}

/// The rows and the constraints of the shared tables.
#[derive(Debug, Default, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct State {
    pub rows: Rows,
    pub constraints: [Constraint; TABLES],
}

impl State {
    /// Returns whether the rows meet all constraints.
    pub fn is_sound(&self) -> bool {
        (0..TABLES).all(|table| {
            Constraint::Unique(&[UNIQUE]).holds(&self.rows, table)
                && self.constraints[table].holds(&self.rows, table)
        })
    }
}

impl Constraint {
    pub fn holds(self, rows: &Rows, table: usize) -> bool {
        let mut taken = BTreeSet::new();
        for row in Filter::All.select(rows, table) {
            let is_duplicate = self.unique_value(&row).is_some_and(|value| !taken.insert(value));
            if is_duplicate || self.admit(&row).is_err() {
                return false;
            }
        }
        true
    }

    /// The cells that no other row may share with this one, if there are any.
    pub fn unique_value(self, row: &Row) -> Option<Row> {
        let Constraint::Unique(columns) = self else { return None };
        let mut value = Row::default();
        for column in columns {
            value[*column] = Some(row[*column]?);
        }
        Some(value)
    }

    /// Checks one row by itself.
    pub fn admit(self, row: &Row) -> Result<(), u16> {
        match self {
            Constraint::Below(column, limit) if row[column] >= Some(limit) => Err(CHECK_FAILED),
            Constraint::NotNull if row[UNIQUE].is_none() => Err(NULL_REFUSED),
            Constraint::TinyValue if self.adjust(*row) != *row => Err(OUT_OF_RANGE),
            Constraint::ShortPadding(length) if row[PADDING] > Some(length) => Err(TOO_LONG),
            _ => Ok(()),
        }
    }

    /// The nearest row that the columns can hold, as INSERT IGNORE stores it.
    pub fn adjust(self, mut row: Row) -> Row {
        match self {
            Constraint::NotNull => row[UNIQUE] = row[UNIQUE].or(Some(0)),
            Constraint::TinyValue => row[VALUE] = row[VALUE].map(|value| value.clamp(-128, 127)),
            Constraint::ShortPadding(length) => row[PADDING] = row[PADDING].min(Some(length)),
            Constraint::None | Constraint::Unique(_) | Constraint::Below(..) => {}
        }
        row
    }

    /// The error of an ALTER that adds this constraint to these rows, if it must fail.
    pub fn refusal(self, rows: &Rows, table: usize) -> Option<u16> {
        let code = match self {
            Constraint::None => return None,
            Constraint::Unique(_) => DUPLICATE_KEY,
            Constraint::Below(..) => CHECK_FAILED,
            Constraint::NotNull => NULL_FOUND,
            Constraint::TinyValue => OUT_OF_RANGE,
            Constraint::ShortPadding(_) => TOO_LONG,
        };
        (!self.holds(rows, table)).then_some(code)
    }
}
