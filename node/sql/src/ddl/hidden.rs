//! Keys on expressions. As in MySQL, each expression is a hidden generated column, and the key is one on that column.
//!
//! Invariant: hidden columns come last, each belongs to one part of one key, and each has the type of its expression.

use crate::bind::stored::of_key;
use crate::ddl::{long, refuse};
use crate::parse::expression::mentions;
use plait_store::names::HIDDEN_COLUMN;
use plait_store::{Collation, Column, ColumnType, DIGITS_MAX, Error, Form, Generated, TableDef};

/// The length of a hidden text. A key is refused long before a value has it.
const CHARS: u32 = 16_000;

/// Adds a hidden column for this stored expression, and returns its position. [`typed`] gives it its type.
pub fn add(def: &mut TableDef, text: String) -> usize {
    let mut names = (1..).map(|n| format!("{HIDDEN_COLUMN}{n}"));
    let name = names
        .find(|name| def.columns.iter().all(|column| column.name != *name))
        .expect("the numbers do not end");
    let generated = Some(Generated { text, stored: false });
    def.columns.push(Column { name, generated, nullable: true, hidden: true, ..Column::default() });
    def.columns.len() - 1
}

/// The stored expression of a column, if it is a hidden one.
pub fn expression(column: &Column) -> Option<&str> {
    column.generated.as_ref().filter(|_| column.hidden).map(|generated| generated.text.as_str())
}

/// The name of a column, or its expression if it is a hidden one.
pub fn shown(column: &Column) -> String {
    expression(column).map_or_else(|| column.name.clone(), crate::parse::complete::shown)
}

/// Refuses to drop a column that the expression of a key reads.
pub fn may_drop(def: &TableDef, name: &str) -> Result<(), Error> {
    let mut parts = def.indexes.iter().flat_map(|index| &index.parts);
    if parts.any(|part| expression(&def.columns[part.column]).is_some_and(|text| mentions(text, name))) {
        let message =
            format!("Column '{name}' has a functional index dependency and cannot be dropped or renamed.");
        return Err(refuse(3837, "HY000", message));
    }
    Ok(())
}

/// Gives each hidden column the type that its expression has now.
pub fn typed(def: &mut TableDef) -> Result<(), Error> {
    for at in def.visible().len()..def.columns.len() {
        let expr = of_key(def, expression(&def.columns[at]).unwrap_or_default())?;
        let wrong = |code, message: &str| Err(refuse(code, "HY000", message));
        if expr.as_column().is_some() {
            return wrong(
                3762,
                "Functional index on a column is not allowed. Consider using a regular index instead.",
            );
        }
        if expr.any(&mut |part| part.as_column().is_some_and(|id| def.auto_increment == Some(id))) {
            return wrong(3754, "A functional index cannot refer to an auto-increment column.");
        }
        if expr.ty.is_json() || matches!(expr.ty.form, Form::Geometry { .. }) {
            return wrong(
                3753,
                "Cannot create a functional index on a function that returns a JSON or GEOMETRY value.",
            );
        }
        if long(expr.ty.kind) {
            let message = "Cannot create a functional index on an expression that returns a BLOB or TEXT. Please consider using CAST.";
            return wrong(3757, message);
        }
        // The size of a computed value is only an estimate.
        let column = &mut def.columns[at];
        (column.kind, column.collation) = match expr.ty.kind {
            ColumnType::Text { .. } => (ColumnType::Text { chars_max: CHARS }, expr.ty.collation),
            ColumnType::Bytes { .. } => (ColumnType::Bytes { bytes_max: CHARS }, Collation::default()),
            ColumnType::Decimal { scale, .. } => {
                (ColumnType::Decimal { digits: DIGITS_MAX, scale }, Collation::default())
            }
            kind => (kind, Collation::default()),
        };
    }
    Ok(())
}
