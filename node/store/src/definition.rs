//! Definitions of tables: columns, keys, foreign keys, conditions, as plain data.
//!
//! Not here: which definitions are accepted (`catalogue`), and their bytes in an operation (`op`).

use crate::value::Value;
use std::sync::Arc;

/// Type of a column's values.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ColumnType {
    /// A signed integer of 8, 16, 24, 32 or 64 bits.
    Int {
        bits: u8,
    },
    /// Text with a maximum length in characters.
    Text {
        chars_max: u32,
    },
    /// A byte string with a maximum length.
    Bytes {
        bytes_max: u32,
    },
    /// An unsigned integer of 8, 16, 24, 32 or 64 bits.
    UInt {
        bits: u8,
    },
    /// A decimal number with `digits` digits, `scale` of them after the point.
    Decimal {
        digits: u8,
        scale: u8,
    },
    /// A floating-point number of 64 bits.
    Double,
    /// A floating-point number of 32 bits.
    Float,
    /// A date and time with `digits` digits of fractional seconds, stored as fixed-length text.
    DateTime {
        digits: u8,
    },
    Timestamp {
        digits: u8,
    },
    Date,
    Time,
}

impl Default for ColumnType {
    fn default() -> ColumnType {
        ColumnType::Int { bits: 64 }
    }
}

/// Details of a column type that do not affect the allowed values, apart from rounding and padding.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub enum Form {
    #[default]
    Plain,
    /// CHAR, which is stored without trailing blanks, or BINARY, which is padded with zero bytes.
    Fixed,
    /// Display width of an integer. Drivers treat `TINYINT(1)` as a boolean.
    Width(u8),
    /// TINYTEXT or TINYBLOB, which differ from a VARCHAR of the same length in name and type code.
    Tiny,
    /// `FLOAT(digits, scale)` or `DOUBLE(digits, scale)`: values are rounded to `scale` digits after the point.
    Scaled { digits: u8, scale: u8 },
}

#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub struct Column {
    pub name: String,
    pub kind: ColumnType,
    pub form: Form,
    pub nullable: bool,
    /// Default value; `None` means no default, or NULL if the column is nullable.
    pub default: Option<Value>,
    /// The allowed members, if this is an ENUM or a SET.
    pub members: Option<Arc<Members>>,
    pub comment: String,
}

/// The members of an ENUM or a SET. A SET's value is a list of members, separated by commas.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Members {
    pub names: Vec<String>,
    pub set: bool,
}

impl Members {
    /// Converts a text to its stored form; `None` if the text is not allowed. An ENUM stores one member. A SET
    /// stores a list of members in definition order, without duplicates.
    pub fn kept(&self, text: &str) -> Option<String> {
        if !self.set {
            return self.names.iter().find(|name| *name == text).cloned();
        }
        let chosen: Vec<&str> = if text.is_empty() { Vec::new() } else { text.split(',').collect() };
        if !chosen.iter().all(|one| self.names.iter().any(|name| name == one)) {
            return None;
        }
        let kept = self.names.iter().map(String::as_str).filter(|name| chosen.contains(name));
        Some(kept.collect::<Vec<_>>().join(","))
    }

    /// MySQL's error for an invalid ENUM or SET value.
    pub(crate) fn misfit(column: &Column) -> crate::Error {
        let message = format!("Data truncated for column '{}' at row 1", column.name);
        crate::Error::Sql { code: 1265, state: "01000", message }
    }
}

/// A table's definition, as specified when the table is created.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub struct TableDef {
    pub name: String,
    pub columns: Vec<Column>,
    /// Positions of the primary key's columns, in key order. If empty, the key is a hidden row id.
    pub primary: Vec<usize>,
    /// Position of the column that gets a new id when NULL is inserted.
    pub auto_increment: Option<usize>,
    /// Secondary keys.
    pub indexes: Vec<IndexDef>,
    /// Columns that are automatically set to the current timestamp.
    pub stamps: Vec<Stamp>,
    pub foreign: Vec<ForeignKey>,
    pub checks: Vec<Check>,
    /// SQL of a view's query; `None` for a table.
    pub query: Option<String>,
    pub comment: String,
    pub if_not_exists: bool,
    /// Lowest id to assign; 0 means that there is no lower limit. It applies only to this operation and is not stored.
    pub ids_from: i64,
    /// Skip the checks of foreign keys (MySQL's `foreign_key_checks = 0`). It applies only to this operation.
    pub unchecked: bool,
}

/// A CHECK condition. A row is refused if the condition is false, and accepted if it is true or NULL.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Check {
    /// Name of the condition. A column-level condition has the name of its column.
    pub name: String,
    /// The column whose definition contains the condition, if any. The condition is dropped together with this column.
    pub column: Option<usize>,
    /// SQL text, with quoted column names.
    pub condition: String,
}

/// A foreign key: if none of its columns is NULL, the parent table must have a row with the same values.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ForeignKey {
    pub name: String,
    /// Positions of the columns.
    pub columns: Vec<usize>,
    /// Name of the parent table. If foreign key checks are off, the table does not have to exist yet.
    pub parent: String,
    /// Names of the parent's columns, in the order of `columns`.
    pub parent_columns: Vec<String>,
    pub on_delete: Referential,
    pub on_update: Referential,
}

/// The effect on child rows when their parent row is deleted or its referenced values change.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub enum Referential {
    /// The change is refused, as with `Restrict`; only SHOW CREATE TABLE shows a difference.
    #[default]
    NoAction,
    Restrict,
    /// The child rows are deleted too, or get the parent's new values.
    Cascade,
    SetNull,
}

/// A column that is set to the current timestamp when its row is inserted or updated.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Stamp {
    pub column: usize,
    /// Set by an INSERT that gives no value (`DEFAULT CURRENT_TIMESTAMP`).
    pub default: bool,
    /// Set by each UPDATE that changes the row (`ON UPDATE CURRENT_TIMESTAMP`).
    pub on_update: bool,
}

/// Definition of a secondary key.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub struct IndexDef {
    pub name: String,
    /// Columns in key order.
    pub parts: Vec<IndexPart>,
    /// True if two rows may not have the same values. Rows with NULL in one of these columns are exempt.
    pub unique: bool,
    pub comment: String,
}

/// A column of a secondary key.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub struct IndexPart {
    /// Position in the table's columns.
    pub column: usize,
    /// Number of leading characters (or bytes) that the key contains; 0 means the whole value.
    pub prefix: u32,
    /// True for `DESC`. It is for display only: index entries are always in ascending order.
    pub desc: bool,
}

/// Metadata of a result column, as sent to a client.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub struct ColumnHead {
    pub name: String,
    pub table: String,
    pub kind: ColumnType,
    pub form: Form,
    pub members: Option<Arc<Members>>,
}
