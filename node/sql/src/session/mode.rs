//! `sql_mode`: the flags that choose between MySQL's ways to read and check a statement.

use crate::ddl::refuse;
use crate::parse::escapes::with_doubled_backslashes;
use plait_base::lexer::Backslash;
use plait_store::Error;
use plait_store::convert::Mode;
use std::fmt;

/// A set of modes. The default is MySQL 8's.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct SqlMode(u32);

macro_rules! modes {
    ($($name:ident = $bit:literal),* $(,)?) => {
        impl SqlMode {
            $(pub const $name: SqlMode = SqlMode(1 << $bit);)*
        }
        /// All modes that can be set, in the order in which MySQL lists them.
        const NAMES: &[(&str, SqlMode)] = &[$((stringify!($name), SqlMode::$name)),*];
    };
}

modes!(
    REAL_AS_FLOAT = 0,
    PIPES_AS_CONCAT = 1,
    ANSI_QUOTES = 2,
    IGNORE_SPACE = 3,
    ONLY_FULL_GROUP_BY = 4,
    NO_UNSIGNED_SUBTRACTION = 5,
    NO_DIR_IN_CREATE = 6,
    ANSI = 7,
    NO_AUTO_VALUE_ON_ZERO = 8,
    NO_BACKSLASH_ESCAPES = 19,
    STRICT_TRANS_TABLES = 9,
    STRICT_ALL_TABLES = 10,
    NO_ZERO_IN_DATE = 11,
    NO_ZERO_DATE = 12,
    ALLOW_INVALID_DATES = 13,
    ERROR_FOR_DIVISION_BY_ZERO = 14,
    TRADITIONAL = 15,
    NO_AUTO_CREATE_USER = 16,
    NO_ENGINE_SUBSTITUTION = 17,
    TIME_ROUND_FRACTIONAL = 18,
);

/// Modes of MySQL or MariaDB that Plait does not have.
const MISSING: &[&str] = &[
    "HIGH_NOT_PRECEDENCE",
    "PAD_CHAR_TO_FULL_LENGTH",
    "TIME_TRUNCATE_FRACTIONAL",
    "EMPTY_STRING_IS_NULL",
    "SIMULTANEOUS_ASSIGNMENT",
    "IGNORE_BAD_TABLE_OPTIONS",
    "NO_KEY_OPTIONS",
    "NO_TABLE_OPTIONS",
    "NO_FIELD_OPTIONS",
    "ORACLE",
    "POSTGRESQL",
    "MSSQL",
    "DB2",
    "MAXDB",
    "MYSQL323",
    "MYSQL40",
];

impl Default for SqlMode {
    fn default() -> SqlMode {
        SqlMode::CAREFUL.with(SqlMode::ONLY_FULL_GROUP_BY)
    }
}

impl SqlMode {
    /// The modes that the default and TRADITIONAL have in common.
    const CAREFUL: SqlMode = SqlMode::STRICT_TRANS_TABLES
        .with(SqlMode::NO_ZERO_IN_DATE)
        .with(SqlMode::NO_ZERO_DATE)
        .with(SqlMode::ERROR_FOR_DIVISION_BY_ZERO)
        .with(SqlMode::NO_ENGINE_SUBSTITUTION);

    const fn with(self, other: SqlMode) -> SqlMode {
        SqlMode(self.0 | other.0)
    }

    /// The mode in which a reader with this one binds a view. The view's text says what its author's mode has allowed.
    pub fn of_views(self) -> SqlMode {
        let checked = SqlMode::ONLY_FULL_GROUP_BY.with(SqlMode::NO_ZERO_DATE).with(SqlMode::NO_ZERO_IN_DATE);
        SqlMode(self.with_escapes().0 & !checked.with(SqlMode::NO_UNSIGNED_SUBTRACTION).0)
    }

    pub fn backslash(self) -> Backslash {
        Backslash::ordinary_if(self.has(SqlMode::NO_BACKSLASH_ESCAPES))
    }

    /// A client's text as it is written without `NO_BACKSLASH_ESCAPES`. All other code knows only that spelling.
    pub fn escaped(self, sql: String) -> String {
        if self.backslash() == Backslash::Escape { sql } else { with_doubled_backslashes(&sql) }
    }

    /// The mode that goes with a stored text, which is [`escaped`](SqlMode::escaped).
    pub fn with_escapes(self) -> SqlMode {
        SqlMode(self.0 & !SqlMode::NO_BACKSLASH_ESCAPES.0)
    }

    /// Returns whether one of these modes is set.
    pub fn has(self, modes: SqlMode) -> bool {
        self.0 & modes.0 != 0
    }

    /// Returns whether a value that does not fit its column is an error. Every table has transactions.
    pub fn strict(self) -> bool {
        self.has(SqlMode::STRICT_TRANS_TABLES.with(SqlMode::STRICT_ALL_TABLES))
    }

    /// The part that decides which values a column accepts.
    pub fn conversion(self) -> Mode {
        Mode {
            strict: self.strict(),
            zero_date: !self.has(SqlMode::NO_ZERO_DATE),
            zero_in_date: !self.has(SqlMode::NO_ZERO_IN_DATE),
            invalid_dates: self.has(SqlMode::ALLOW_INVALID_DATES),
        }
    }

    /// Reads names with commas between them. ANSI and TRADITIONAL bring the modes that they stand for.
    pub fn parse(text: &str) -> Result<SqlMode, Error> {
        let mut all = SqlMode(0);
        for name in text.split(',').map(str::trim).filter(|name| !matches!(*name, "" | "0")) {
            let upper = name.to_ascii_uppercase();
            if MISSING.contains(&upper.as_str()) {
                return Err(Error::Unsupported { what: format!("sql_mode {upper}") });
            }
            let wrong = || {
                refuse(1231, "42000", format!("Variable 'sql_mode' can't be set to the value of '{name}'"))
            };
            all = all.with(NAMES.iter().find(|(known, _)| *known == upper).ok_or_else(wrong)?.1);
        }
        if all.has(SqlMode::ANSI) {
            all = all.with(SqlMode::REAL_AS_FLOAT).with(SqlMode::PIPES_AS_CONCAT);
            all =
                all.with(SqlMode::ANSI_QUOTES).with(SqlMode::IGNORE_SPACE).with(SqlMode::ONLY_FULL_GROUP_BY);
        }
        if all.has(SqlMode::TRADITIONAL) {
            all = all.with(SqlMode::CAREFUL).with(SqlMode::STRICT_ALL_TABLES);
        }
        Ok(all)
    }

    /// The part that changes the meaning of tokens.
    pub fn of_text(self) -> crate::parse::text::Modes {
        crate::parse::text::Modes {
            ansi_quotes: self.has(SqlMode::ANSI_QUOTES),
            pipes_concat: self.has(SqlMode::PIPES_AS_CONCAT),
            real_as_float: self.has(SqlMode::REAL_AS_FLOAT),
        }
    }
}

impl fmt::Display for SqlMode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names: Vec<&str> =
            NAMES.iter().filter(|(_, mode)| self.has(*mode)).map(|(name, _)| *name).collect();
        f.write_str(&names.join(","))
    }
}
