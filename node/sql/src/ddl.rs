//! Statements that define something: turns each into one operation for the log.
//!
//! A statement is planned against the newest catalogue. If another change of the same object is ordered first, the
//! store refuses the operation, and the session plans the statement again.
//! A feature that cannot be stored is refused with an error that names the feature. Only options without effect on
//! data, such as the row format, are ignored.
//! Not here: the grammar (`parse::command`), and the effect of an operation (the row store).

pub(crate) mod actions;
pub(crate) mod alter;
mod changes;
pub(crate) mod column;
pub(crate) mod create;
pub(crate) mod database;
mod draft;
pub(crate) mod event;
pub(crate) mod hidden;
mod innodb;
pub(crate) mod routine;
mod selected;
pub(crate) mod trigger;
pub(crate) mod view;
pub(crate) mod written;

pub(crate) use draft::size;

use plait_store::{ColumnType, Error};

pub fn refuse(code: u16, state: &'static str, message: impl Into<String>) -> Error {
    Error::Sql { code, state, message: message.into() }
}

pub fn read_only() -> Error {
    refuse(1792, "25006", "Cannot execute statement in a READ ONLY transaction")
}

/// Maximum lengths of `TEXT`, `MEDIUMTEXT` and `LONGTEXT`, in characters. MySQL has the same limits in bytes.
pub const TEXT: u32 = 65_535;
pub const MEDIUMTEXT: u32 = 16_777_215;
pub const LONGTEXT: u32 = u32::MAX;

/// The storage engines that a statement may ask for. Every table is stored like InnoDB's.
pub const ENGINES: &[&str] = &["InnoDB", "MyISAM", "MEMORY", "HEAP", "Aria"];

/// Maximum length of a name, in characters. MySQL has the same limit.
const NAME_CHARS_MAX: usize = 64;

/// Returns whether MySQL stores values of this type outside of the rows.
pub fn long(kind: ColumnType) -> bool {
    match kind {
        ColumnType::Text { chars_max } => chars_max >= TEXT,
        ColumnType::Bytes { bytes_max } => bytes_max >= TEXT,
        _ => false,
    }
}

/// Refuses the name of a new database, trigger or routine. `code` is MySQL's error for a wrong name of that kind.
fn check_name(name: &str, what: &str, code: u16) -> Result<(), Error> {
    if name.chars().count() > NAME_CHARS_MAX {
        let shown: String = name.chars().take(NAME_CHARS_MAX).collect();
        return Err(refuse(1059, "42000", format!("Identifier name '{shown}…' is too long")));
    }
    if name.is_empty() || name.ends_with(' ') {
        return Err(refuse(code, "42000", format!("Incorrect {what} name '{name}'")));
    }
    Ok(())
}

/// Error 1235 for a definition that a node of an older release could not apply.
pub(crate) fn not_agreed(what: &str) -> Error {
    let message = format!(
        "A definition can't have {what} until all nodes run this release. Upgrade the others, and try again"
    );
    refuse(1235, "42000", message)
}
