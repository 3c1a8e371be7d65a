//! Turns the syntax of a column into its definition: collation, size and default.

use crate::ddl::{MEDIUMTEXT, refuse};
use crate::parse::column::{ColumnSyntax, DefaultValue};
use crate::parse::types::{Type, smallest, too_long};
use crate::session::collations::Defaults;
use crate::session::vars::Vars;
use plait_store::convert::{Mode, assign};
use plait_store::{Charset, Collation, Column, ColumnType, Datum, Error, Form, Value};

/// Maximum size of a VARCHAR, in bytes.
const VARCHAR_BYTES_MAX: u32 = 65_532;

/// The column of a type. `outer` is the collation of a text that names none.
pub fn typed(written: &Type, outer: Collation, defaults: Defaults) -> Result<Column, Error> {
    let mut column = written.column.clone();
    let ColumnType::Text { .. } = column.kind else { return Ok(column) };
    let collation = defaults.resolve(written.declared, outer)?;
    let width = collation.charset().bytes_max();
    if let Some(chars) = written.holds_chars {
        let (chars_max, form) = smallest(chars.saturating_mul(width.into()));
        (column.kind, column.form) = (ColumnType::Text { chars_max }, form);
    } else {
        admit_length(&column, collation)?;
    }
    collate(&mut column, collation);
    Ok(column)
}

/// Refuses a VARCHAR that is too long for the character set of this collation.
pub fn admit_length(column: &Column, collation: Collation) -> Result<(), Error> {
    match column.kind {
        ColumnType::Text { chars_max } if is_too_long(column, chars_max, collation) => {
            Err(too_long(chars_max.into(), VARCHAR_BYTES_MAX / collation.charset().bytes_max()))
        }
        _ => Ok(()),
    }
}

fn is_too_long(column: &Column, chars_max: u32, collation: Collation) -> bool {
    let fitting = VARCHAR_BYTES_MAX / collation.charset().bytes_max();
    column.members.is_none() && (fitting + 1..=VARCHAR_BYTES_MAX).contains(&chars_max)
}

/// Gives a text column a collation. In the character set `binary` a text is a byte string.
pub fn collate(column: &mut Column, collation: Collation) {
    match column.kind {
        ColumnType::Text { .. } if column.form == Form::Json => {}
        ColumnType::Text { chars_max } if collation.charset() != Charset::Binary => {
            column.collation = collation;
            // As in MySQL, a VARCHAR that is too long for its new character set changes its type.
            if is_too_long(column, chars_max, collation) {
                column.kind = ColumnType::Text { chars_max: MEDIUMTEXT };
            }
        }
        ColumnType::Text { chars_max } => {
            column.collation = Collation::default();
            if column.members.is_none() {
                column.kind = ColumnType::Bytes { bytes_max: chars_max };
                if let Some(Value::Text(text)) = column.default.clone() {
                    column.default = Some(Value::Bytes(text.into_bytes()));
                }
            }
        }
        _ => {}
    }
}

fn is_stamp(kind: ColumnType) -> bool {
    matches!(kind, ColumnType::DateTime { .. } | ColumnType::Timestamp { .. })
}

/// Returns whether `NOW(digits)` has fewer digits than its column, which MySQL refuses. Without any, it gets those of the column.
fn cuts_digits(digits: u64, kind: ColumnType) -> bool {
    (1..kind.fraction().into()).contains(&digits)
}

/// The definition of a column, without its expressions: those need the names of all columns.
pub fn defined(syntax: &ColumnSyntax, table: Collation, vars: &Vars) -> Result<Column, Error> {
    let mut column = typed(&syntax.written, table, vars.defaults())?;
    let name = &column.name;
    if syntax.on_update.is_some_and(|digits| !is_stamp(column.kind) || cuts_digits(digits, column.kind)) {
        return Err(refuse(1294, "HY000", format!("Invalid ON UPDATE clause for '{name}' column")));
    }
    if syntax.generated.is_some()
        && (syntax.default.is_some() || syntax.auto_increment || syntax.on_update.is_some())
    {
        let message = "Incorrect usage of DEFAULT, AUTO_INCREMENT or ON UPDATE and generated column";
        return Err(refuse(1221, "HY000", message));
    }
    if let Some(value) = &syntax.default {
        column.default = constant(&column, value, vars)?;
    }
    Ok(column)
}

/// The value of a default that is a constant; `None` for NULL, and for a default that is computed.
pub fn constant(column: &Column, value: &DefaultValue, vars: &Vars) -> Result<Option<Value>, Error> {
    let bad = || refuse(1067, "42000", format!("Invalid default value for '{}'", column.name));
    let is_string = matches!(column.kind, ColumnType::Text { .. } | ColumnType::Bytes { .. });
    let datum = match value {
        DefaultValue::Now(digits) if !is_stamp(column.kind) || cuts_digits(*digits, column.kind) => {
            return Err(bad());
        }
        DefaultValue::Now(_) | DefaultValue::Expression(_) => return Ok(None),
        DefaultValue::Literal(datum) => datum.clone(),
        DefaultValue::Bits(bytes) if is_string => Datum::Bytes(bytes.clone().into()),
        DefaultValue::Bits(bytes) => {
            let number =
                bytes.iter().try_fold(0_u64, |all, byte| Some(all.checked_mul(256)? + u64::from(*byte)));
            Datum::unsigned(number.ok_or_else(bad)?)
        }
    };
    // A default must fit in every mode. Only the rules for zero dates follow the session.
    let mode = vars.mode().conversion();
    let lenient = !mode.strict;
    let mode = Mode {
        strict: true,
        zero_date: mode.zero_date || lenient,
        zero_in_date: mode.zero_in_date || lenient,
        ..mode
    };
    match assign(column, datum, mode, 1, &mut |_, _| {}).map_err(|_| bad())? {
        Value::Null if column.nullable => Ok(None),
        Value::Null => Err(bad()),
        Value::Text(local) if matches!(column.kind, ColumnType::Timestamp { .. }) => {
            let utc = vars.zone().to_utc(&local);
            let fits = crate::write::limits::is_timestamp(&utc) || vars.client.backup_rules.is_some();
            if fits { Ok(Some(Value::Text(utc))) } else { Err(bad()) }
        }
        value => Ok(Some(value)),
    }
}
