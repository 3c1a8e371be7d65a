//! CHECK conditions of tables: when they are evaluated, and how a row is refused.
//!
//! A condition is kept as SQL text. This crate does not parse SQL, so the caller passes a function that
//! compiles the text ([`Compile`]).
//! Invariant: whether a row meets a condition depends on the row alone: never on a session, a clock or other
//! rows. A condition whose result is unknown (NULL) counts as met.
//! A row is checked when it is written, before it is ordered. The table's schema version guarantees that no
//! condition was added since. Only a new condition, or one whose columns change, is checked against all
//! existing rows, during the ordered apply.

use crate::definition::{Check, TableDef};
use crate::error::Error;
use crate::value::{Datum, Value};
use std::fmt;
use std::sync::Arc;

/// A compiled condition.
pub trait Condition: fmt::Debug + Send + Sync {
    /// Evaluates the condition for a row; `None` means unknown (NULL).
    fn evaluate(&self, row: &[Value]) -> Result<Option<bool>, Error>;

    /// The value of the expression for a row. An ALTER fills a computed column with it.
    fn value(&self, row: &[Value]) -> Result<Datum<'static>, Error> {
        Ok(self.evaluate(row)?.map_or(Datum::Null, |truth| Datum::Int(truth.into())))
    }

    /// The value as its column stores it, for a [`Check::formula`] of a definition that has a clock. `number` counts the
    /// rows from 1, and appears in errors.
    fn cell(&self, row: &[Value], _number: u64) -> Result<Value, Error> {
        self.value(row).map(Datum::into_value)
    }

    /// Returns whether the condition reads the column at this position.
    fn reads(&self, column: usize) -> bool;
}

/// Compiles a CHECK condition, or returns why the condition is not allowed. The function must be pure.
pub type Compile = fn(&TableDef, &Check) -> Result<Arc<dyn Condition>, Error>;

/// The compiled conditions of one table, in the order of its definition.
#[derive(Debug, Clone, Default)]
pub(crate) struct Conditions(Vec<Arc<dyn Condition>>);

/// Always equal: conditions are derived from the table's definition, and the definitions are compared separately.
impl PartialEq for Conditions {
    fn eq(&self, _: &Conditions) -> bool {
        true
    }
}

impl Eq for Conditions {}

impl Conditions {
    /// Compiles `checks`. Their table definition must already have passed [`admit`].
    pub fn new(compile: Compile, def: &TableDef, checks: &[Check]) -> Conditions {
        let compiled = checks.iter().map(|check| compile(def, check));
        Conditions(compiled.collect::<Result<_, _>>().expect("an accepted condition compiles"))
    }

    /// Refuses a row that fails a condition. `checks` must be the list from which `self` was compiled.
    pub fn hold(&self, def: &TableDef, checks: &[Check], row: &[Value]) -> Result<(), Error> {
        for (condition, check) in self.0.iter().zip(checks) {
            if condition.evaluate(row)? == Some(false) {
                let table = &def.name;
                // MariaDB names a column's condition `table.column`.
                let name = match check.column {
                    Some(_) => format!("{table}.{}", check.name),
                    None => check.name.clone(),
                };
                return Err(Error::Check { table: table.clone(), name });
            }
        }
        Ok(())
    }
}

/// Returns the CHECK conditions of `new` that existing rows may fail: those that are not in `old`, and those that read
/// one of the `changed` columns.
pub(crate) fn unproven(compile: Compile, old: &TableDef, new: &TableDef, changed: &[usize]) -> Vec<Check> {
    let known = |check: &Check| old.checks.iter().any(|was| was.condition == check.condition);
    let is_affected = |check: &Check| {
        !changed.is_empty() && compile(new, check).is_ok_and(|it| changed.iter().any(|at| it.reads(*at)))
    };
    new.checks.iter().filter(|check| !known(check) || is_affected(check)).cloned().collect()
}

/// Refuses a definition if its CHECK conditions have duplicate names, do not compile, or read the
/// auto-increment column.
pub(crate) fn admit(compile: Compile, def: &TableDef) -> Result<(), Error> {
    let mut tables = def.checks.iter().filter(|check| check.column.is_none());
    while let Some(check) = tables.next() {
        if tables.clone().any(|other| other.name.eq_ignore_ascii_case(&check.name)) {
            let message = format!("Duplicate CHECK constraint name '{}'", check.name);
            return Err(Error::Sql { code: 1826, state: "HY000", message });
        }
    }
    for check in &def.checks {
        if check.column.is_some_and(|at| at >= def.columns.len()) {
            return Err(Error::Misuse { why: "a condition stands with a column".into() });
        }
        let condition = compile(def, check)?;
        // A row gets its id only when it is written.
        if def.auto_increment.is_some_and(|at| condition.reads(at)) {
            return Err(not_allowed("AUTO_INCREMENT"));
        }
    }
    Ok(())
}

/// Error 1901: a CHECK condition may not contain this function or expression.
pub fn not_allowed(what: &str) -> Error {
    let message = format!("Function or expression '{what}' cannot be used in the CHECK clause");
    Error::Sql { code: 1901, state: "HY000", message }
}
