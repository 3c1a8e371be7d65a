//! Definitions of tables: columns, keys, foreign keys, conditions, as plain data.
//!
//! Not here: which definitions are accepted (`catalogue`), and their bytes (`encode`).

pub(crate) mod encode;
mod extras;

use crate::collation::Collation;
use crate::value::convert::Mode;
use crate::value::{Value, Zone};
use plait_base::Wall;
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
    /// A duration in whole seconds. See [`Time`](crate::Time).
    Time,
    /// A duration with 1 to 6 digits of fractional seconds.
    PreciseTime {
        digits: u8,
    },
}

impl ColumnType {
    #[inline]
    pub fn is_timestamp(self) -> bool {
        matches!(self, ColumnType::Timestamp { .. })
    }

    /// The type `TIME(digits)`.
    pub const fn time(digits: u8) -> ColumnType {
        if digits == 0 { ColumnType::Time } else { ColumnType::PreciseTime { digits } }
    }

    /// Returns whether this is TIME, with or without a fraction.
    pub fn is_time(self) -> bool {
        matches!(self, ColumnType::Time | ColumnType::PreciseTime { .. })
    }

    /// Number of digits of fractional seconds; 0 for types that have none.
    pub fn fraction(self) -> u8 {
        use ColumnType::{DateTime, PreciseTime, Timestamp};
        if let DateTime { digits } | Timestamp { digits } | PreciseTime { digits } = self {
            digits.min(6)
        } else {
            0
        }
    }
}

impl Default for ColumnType {
    fn default() -> ColumnType {
        ColumnType::Int { bits: 64 }
    }
}

/// Details of a column type that do not affect how its values are stored.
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
    /// JSON: a text that must be a valid document.
    Json,
    /// YEAR: an unsigned integer of 16 bits that is 0, or 1901 to 2155.
    Year,
    /// BIT: an unsigned integer of 64 bits, with this number of them in use. A client gets it as bytes.
    Bit(u8),
    /// A byte string that holds a geometry. `shape` is a position in [`SHAPES`](crate::value::geometry::SHAPES). With
    /// `srid`, all values have that reference system.
    Geometry { shape: u8, srid: Option<u32> },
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
    /// Collation and character set of a text column. Other types leave it at its default.
    pub collation: Collation,
    /// SQL text of a default that is computed for each row.
    pub default_expr: Option<String>,
    pub generated: Option<Generated>,
    /// True for a DECIMAL, FLOAT or DOUBLE that refuses negative values.
    pub unsigned: bool,
    /// True if a client gets the number with leading zeros.
    pub zerofill: bool,
    /// True for a generated column that holds the value of a key's expression. No statement can name it, and it comes
    /// after all other columns.
    pub hidden: bool,
}

impl Column {
    /// The collation by which this column's values are compared, and encoded in keys.
    #[inline]
    pub fn order(&self) -> Collation {
        Collation::of(self.kind, self.collation)
    }
}

/// The expression of a generated column.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Generated {
    /// SQL text.
    pub text: String,
    /// True for `STORED`, false for `VIRTUAL`.
    pub stored: bool,
}

/// A trigger. The store only keeps it; the node that runs a statement also runs its triggers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Trigger {
    pub name: String,
    /// True for `BEFORE`, false for `AFTER`.
    pub before: bool,
    pub event: Event,
    /// SQL text of the statement after `FOR EACH ROW`.
    pub body: String,
    pub definer: String,
    /// The `sql_mode` under which the trigger was created, and under which it runs.
    pub sql_mode: String,
    /// The collations of its literals and of its variables. `None` for a trigger from before version 2 of the rules, which
    /// uses its table's.
    pub collations: Option<[Collation; 2]>,
}

/// The change of a row that fires a trigger.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Event {
    Insert,
    Update,
    Delete,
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

    /// Position of the member that equals `text` under a collation. A member with the same bytes is preferred.
    pub fn find(&self, text: &str, collation: Collation) -> Option<usize> {
        let exact = self.names.iter().position(|name| name == text);
        let text = text.trim_end_matches(' ');
        exact.or_else(|| self.names.iter().position(|name| collation.compare(name, text).is_eq()))
    }

    /// The stored form of the members that a text names, and whether it names only members.
    pub fn named(&self, text: &str, collation: Collation) -> (String, bool) {
        if !self.set {
            let found = self.find(text, collation);
            return found.map_or((String::new(), false), |at| (self.names[at].clone(), true));
        }
        let found = text.split(',').filter(|_| !text.is_empty()).map(|one| self.find(one, collation));
        let (mask, all) = found.fold((0, true), |(mask, all), at| match at {
            Some(at) => (mask | 1 << (at % 64), all),
            None => (mask, false),
        });
        (self.numbered(mask).0, all)
    }

    /// The stored form of an ENUM's position (from 1) or a SET's bit mask, and whether the number is valid.
    pub fn numbered(&self, number: u64) -> (String, bool) {
        if !self.set {
            let found = number.checked_sub(1).and_then(|at| self.names.get(usize::try_from(at).ok()?));
            return (found.cloned().unwrap_or_default(), found.is_some());
        }
        let chosen = (0..64).zip(&self.names).filter(|(at, _)| number >> at & 1 == 1);
        let all = number.checked_shr(self.names.len() as u32).unwrap_or(0) == 0;
        (chosen.map(|(_, name)| name.as_str()).collect::<Vec<_>>().join(","), all)
    }

    /// The position (from 1) or the bit mask of a stored value.
    pub fn number(&self, kept: &str) -> u64 {
        let at = |one: &str| self.names.iter().position(|name| name == one);
        match self.set {
            false => at(kept).map_or(0, |at| at as u64 + 1),
            true => kept.split(',').filter_map(at).fold(0, |mask, at| mask | 1 << (at % 64)),
        }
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
    /// The [`prefix`](IndexPart::prefix) and [`desc`](IndexPart::desc) of each column of the primary key. Empty if none
    /// has either.
    pub primary_parts: Vec<(u32, bool)>,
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
    /// The user who owns a view, as `user@host`. Empty for a table, and for a view from before users were stored.
    pub definer: String,
    /// True if a view reads its tables with the rights of its reader, and not with those of its definer.
    pub invoker: bool,
    pub comment: String,
    pub if_not_exists: bool,
    /// Lowest id to assign; 0 means that there is no lower limit. It applies only to this operation and is not stored.
    pub ids_from: i64,
    /// True if an ALTER forgets all ids but those of the rows, so that the next id can be lower. It applies only to this
    /// operation.
    pub restarts_ids: bool,
    /// Skip the checks of foreign keys (MySQL's `foreign_key_checks = 0`). It applies only to this operation.
    pub unchecked: bool,
    /// Collation of text columns that are added without one.
    pub collation: Collation,
    /// Triggers, in the order in which they fire.
    pub triggers: Vec<Trigger>,
    /// The `sql_mode` by which an ALTER converts stored values. `None` selects the rules of disk format 7, so that
    /// its log keeps its effect. It applies only to this operation.
    pub mode: Option<Mode>,
    /// The zone and the time by which an ALTER converts. `None` selects version 1 or 2 of the rules, which convert in UTC.
    /// It applies only to this operation.
    pub clock: Option<Clock>,
    /// True if an ALTER copies the rows to free the cells of dropped columns. It applies only to this operation.
    pub rebuilds: bool,
    /// True if a column that an ALTER makes AUTO_INCREMENT gets ids for 0 as well as for NULL. It applies only to this
    /// operation.
    pub numbers_zeros: bool,
}

/// The time zone of a session, and the time of its statement.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Clock {
    pub zone: Zone,
    pub now: Wall,
}

impl TableDef {
    /// The columns that are not hidden.
    pub fn visible(&self) -> &[Column] {
        &self.columns[..self.columns.iter().rposition(|column| !column.hidden).map_or(0, |at| at + 1)]
    }

    /// The primary key, in the form of a secondary key's parts.
    pub fn primary_key(&self) -> Vec<IndexPart> {
        let parts = self.primary_parts.iter().copied().chain(std::iter::repeat((0, false)));
        self.primary
            .iter()
            .zip(parts)
            .map(|(at, (prefix, desc))| IndexPart { column: *at, prefix, desc })
            .collect()
    }

    pub fn set_primary_key(&mut self, parts: &[IndexPart]) {
        self.primary = parts.iter().map(|part| part.column).collect();
        self.primary_parts = parts.iter().map(|part| (part.prefix, part.desc)).collect();
        if self.primary_parts.iter().all(|part| *part == (0, false)) {
            self.primary_parts.clear();
        }
    }

    /// The first columns of the primary key whose whole values are in it.
    pub fn whole_primary(&self) -> &[usize] {
        let cut = self.primary_parts.iter().position(|(prefix, _)| *prefix > 0);
        cut.and_then(|cut| self.primary.get(..cut)).unwrap_or(&self.primary)
    }

    /// Names a part of the definition that version 1 of the rules lacks, if there is one.
    pub fn beyond_first_rules(&self) -> Option<&'static str> {
        let triggers = self.triggers.iter().flat_map(|trigger| trigger.collations).flatten();
        let mut collations =
            self.columns.iter().map(|column| column.collation).chain([self.collation]).chain(triggers);
        let wide = |column: &Column| matches!(column.kind, ColumnType::Decimal { digits: 39.., .. });
        [
            (collations.any(|collation| !collation.is_in_first_rules()), "this collation"),
            (self.columns.iter().any(wide), "a DECIMAL of more than 38 digits"),
            (self.visible().len() < self.columns.len(), "a key on an expression"),
            (!self.primary_parts.is_empty(), "a prefix or DESC in a primary key"),
            (self.restarts_ids, "a lower AUTO_INCREMENT"),
        ]
        .into_iter()
        .find_map(|(has, what)| has.then_some(what))
    }
}

/// A CHECK condition. A row is refused if the condition is false, and accepted if it is true or NULL.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Check {
    /// Name of the condition. A column-level condition, which only older releases made, has the name of its column.
    pub name: String,
    /// The column whose definition contains the condition, if any. The condition is dropped together with this column.
    pub column: Option<usize>,
    /// SQL text, with quoted column names.
    pub condition: String,
}

impl Check {
    /// Asks [`Compile`](crate::check::Compile) for the value of the column `at`, and not for a condition.
    pub fn formula(at: usize, text: &str) -> Check {
        Check { name: String::new(), column: Some(at), condition: text.to_owned() }
    }

    /// Asks for the value of a definition's first column, converted for its second. The definition must have a clock.
    /// Its text has only the mark of the rules, with which a stored expression begins.
    pub fn conversion(rules: u16) -> Check {
        Check::formula(1, if rules < 7 { "" } else { "/*7*/ " })
    }

    /// The column that a [`formula`](Check::formula) computes; `None` for a condition.
    pub fn computes(&self) -> Option<usize> {
        self.column.filter(|_| self.name.is_empty())
    }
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
    /// True if the key holds the words of its columns, for `MATCH`.
    pub fulltext: bool,
    pub parser: crate::fulltext::Parser,
    /// True if the key was made for a foreign key. It goes when another one can serve that.
    pub is_implicit: bool,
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
    /// See [`Column::order`].
    pub collation: Collation,
    pub not_null: bool,
    /// See [`Column::unsigned`].
    pub unsigned: bool,
    pub zerofill: bool,
    /// The stored column that is shown; `None` for a computed value.
    pub origin: Option<Arc<Origin>>,
}

impl ColumnHead {
    /// Describes a column, without its table and origin.
    pub fn of(column: &Column) -> ColumnHead {
        ColumnHead {
            name: column.name.clone(),
            table: String::new(),
            kind: column.kind,
            form: column.form,
            members: column.members.clone(),
            collation: column.order(),
            not_null: !column.nullable,
            unsigned: column.unsigned,
            zerofill: column.zerofill,
            origin: None,
        }
    }
}

/// The stored column behind a result column.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub struct Origin {
    /// Empty for the cluster's home database, whose name the store does not know.
    pub database: String,
    pub table: String,
    pub column: String,
    /// True if the column is part of the primary key.
    pub primary: bool,
    /// True if the column alone is a unique key.
    pub unique: bool,
    /// True if the column leads any other key.
    pub multiple: bool,
    pub auto_increment: bool,
}

impl Origin {
    /// The origin of the column at position `at` of a table.
    pub fn of(def: &TableDef, at: usize) -> Origin {
        let (database, table) = crate::names::split(&def.name);
        let led =
            def.indexes.iter().filter(|index| index.parts.first().is_some_and(|part| part.column == at));
        let alone = |index: &IndexDef| index.unique && index.parts.len() == 1;
        Origin {
            database: database.unwrap_or_default().to_owned(),
            table: table.to_owned(),
            column: def.columns[at].name.clone(),
            primary: def.primary.contains(&at),
            unique: led.clone().any(alone),
            multiple: !led.clone().all(alone),
            auto_increment: def.auto_increment == Some(at),
        }
    }
}
