//! The state of a statement's evaluation: its mode, time and zone, its warnings, and its cost so far.

use super::patterns::Patterns;
use crate::execute::held::Held;
use plait_base::Wall;
use plait_store::convert::Mode;
use plait_store::{Collation, ColumnType, Datum, Error, Fit, Number, Zone};
use std::cell::{Cell, RefCell};
use std::cmp::Ordering;
use std::sync::LazyLock;

/// A warning of the current statement.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Warning {
    pub level: &'static str,
    pub code: u16,
    pub message: String,
}

/// Maximum number of warnings of one statement. MySQL's `max_error_count` has the same default.
pub const WARNINGS_MAX: usize = 64;

#[derive(Debug, Default, Clone)]
pub struct Checks {
    /// True if the statement writes. A questionable value then causes an error instead of a warning.
    pub strict: bool,
    pub mode: Mode,
    /// True without the mode `ERROR_FOR_DIVISION_BY_ZERO`. Such a division then gives no warning.
    pub divides_silently: bool,
    /// True if an assigned value must be within MySQL's limits for its column (`write::limits`).
    pub limits_columns: bool,
    pub zone: Zone,
    /// The zone that the name `SYSTEM` stands for.
    pub system_zone: Zone,
    /// True while a generated column is computed.
    generating: Cell<bool>,
    /// True if the expressions belong to a table's definition, and no session evaluates them.
    is_stored: bool,
    /// True while an expression is evaluated that was stored under version 1 of the rules. Decimals then have 38 digits,
    /// and the classes of regular expressions hold ASCII only.
    pub first_rules: Cell<bool>,
    /// The values that the innermost [`Sequence`](crate::expr::Op::Sequence) has so far.
    pub earlier: RefCell<Vec<Datum<'static>>>,
    /// The time of the statement.
    pub now: Wall,
    /// The source of `RAND()` and `UUID()`. It must differ for each statement and node.
    pub seed: u64,
    /// The collation by which [`compare`](Checks::compare) orders two texts.
    pub collation: Cell<Collation>,
    /// Number of values drawn from the seed.
    draws: Cell<u64>,
    /// The generators of calls such as `RAND(3)`, by the address of the call.
    pub(super) sequences: RefCell<Vec<(usize, (u64, u64))>>,
    pub(super) patterns: RefCell<Patterns>,
    pub warnings: RefCell<Vec<Warning>>,
    /// The last argument of `LAST_INSERT_ID(n)`, which the session remembers.
    pub insert_id: Cell<Option<i64>>,
    /// The account on which these texts draw; `None` outside a session.
    pub(crate) held: Option<Held>,
    /// Size of the texts that were created for the current row, in bytes.
    made_bytes: Cell<u64>,
    /// Evaluation steps not yet charged to the budget. The statement must pause after `steps_max` steps.
    steps: Cell<u64>,
    steps_max: Cell<u64>,
}

/// Number of evaluation steps in one unit of the budget. One unit is the cost of reading a row.
pub const UNIT_STEPS: u64 = 32;
/// Number of bytes that a function can read or write in the time of one step.
const STEP_BYTES: u64 = 16;

/// Maximum size of all texts that the expressions of one row create, in bytes. Default 40 MiB; more is refused with
/// `TooLarge`. The size of a single text is limited by `function::TEXT_BYTES_MAX`.
const MADE_BYTES_MAX: u64 = 40 << 20;

impl Checks {
    pub fn new(strict: bool, mode: Mode, zone: Zone, now: Wall, seed: u64) -> Checks {
        Checks { strict, mode, zone, now, seed, ..Checks::default() }
    }

    /// The next pseudo-random number of the statement. Source: Vigna's SplitMix64.
    pub(super) fn draw(&self) -> u64 {
        let mix = |n: u64| {
            let n = (n ^ n >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
            let n = (n ^ n >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
            n ^ n >> 31
        };
        self.draws.set(self.draws.get() + 1);
        mix(mix(self.seed).wrapping_add(self.draws.get().wrapping_mul(0x9e37_79b9_7f4a_7c15)))
    }

    /// Creates the checks for the expressions of a table's definition. Questionable values cause errors instead of warnings.
    pub fn strict() -> Checks {
        Checks { strict: true, is_stored: true, ..Checks::default() }
    }

    /// True while an expression of a table's definition is evaluated. Log entries depend on its value.
    pub(crate) fn evaluates_definition(&self) -> bool {
        self.is_stored || self.generating.get()
    }

    /// Evaluates a generated column. Its value depends on neither the session's zone nor its rules for dates.
    pub fn of_generated<T>(&self, evaluate: impl FnOnce() -> T) -> T {
        self.generating.set(true);
        let value = evaluate();
        self.generating.set(false);
        value
    }

    /// Finds a zone by its name. In a generated column `SYSTEM` is UTC, so that no setting changes its value.
    pub(super) fn zone_named(&self, name: &str) -> Option<Zone> {
        if self.generating.get() { Zone::named(name) } else { Zone::named_on(&self.system_zone, name) }
    }

    /// The zone in which a function reads and shows times.
    pub(super) fn local_zone(&self) -> &Zone {
        static UTC: LazyLock<Zone> = LazyLock::new(Zone::default);
        if self.generating.get() { &UTC } else { &self.zone }
    }

    /// Converts a value to the session's local time, if its type `kind` is TIMESTAMP.
    pub fn local<'a>(&self, datum: Datum<'a>, kind: ColumnType) -> Datum<'a> {
        match datum {
            Datum::Text(utc) if kind.is_timestamp() && !self.zone.is_utc() => {
                Datum::text(self.zone.to_local(&utc))
            }
            other => other,
        }
    }

    /// The mode that says which dates a function accepts.
    pub(super) fn date_mode(&self) -> Mode {
        if self.generating.get() { self.mode.of_generated() } else { self.mode }
    }

    /// Begins the next row.
    pub fn next_row(&self) {
        self.made_bytes.set(0);
    }

    /// Counts steps of evaluation.
    pub fn steps(&self, steps: usize) {
        self.steps.set(self.steps.get() + steps as u64);
    }

    /// Counts the bytes that a step reads.
    pub fn reads(&self, bytes: usize) {
        self.steps.set(self.steps.get() + bytes as u64 / STEP_BYTES);
    }

    /// Begins a time slice with the given work budget.
    pub fn begin(&self, budget: u32) {
        self.steps_max.set(u64::from(budget) * UNIT_STEPS);
    }

    /// Returns true if evaluation has used up the budget of the current time slice.
    pub fn tired(&self) -> bool {
        self.steps.get() >= self.steps_max.get()
    }

    /// Subtracts the cost of evaluation from the budget.
    pub fn pay(&self, budget: &mut u32) {
        let steps = self.steps.get();
        self.steps.set(steps % UNIT_STEPS);
        *budget = budget.saturating_sub(u32::try_from(steps / UNIT_STEPS).unwrap_or(u32::MAX));
    }

    /// Adds the size of a newly created string to the total for the current row.
    pub fn made(&self, bytes: usize) -> Result<(), Error> {
        self.reads(bytes);
        let got = self.made_bytes.get().saturating_add(bytes as u64);
        self.made_bytes.set(got);
        if got > MADE_BYTES_MAX {
            return Err(Error::TooLarge {
                what: "what the expressions of one row make, in bytes,",
                got,
                max: MADE_BYTES_MAX,
            });
        }
        // A text is copied into the result, and from there into the packet.
        self.held.as_ref().map_or(Ok(()), |held| held.admit(3 * got, "A row", "Make shorter texts"))
    }

    pub fn warn(&self, level: &'static str, code: u16, message: String) {
        let mut warnings = self.warnings.borrow_mut();
        if warnings.len() < WARNINGS_MAX {
            warnings.push(Warning { level, code, message });
        }
    }

    /// Reports a questionable value: as an error if the statement writes, and as a warning otherwise.
    pub fn doubt(
        &self,
        code: u16,
        state: &'static str,
        message: impl FnOnce() -> String,
    ) -> Result<(), Error> {
        if self.strict {
            return Err(Error::Sql { code, state, message: message() });
        }
        self.warn("Warning", code, message());
        Ok(())
    }

    /// Converts to a number; `None` for NULL.
    pub fn number(&self, datum: &Datum) -> Result<Option<Number>, Error> {
        let Some((number, fit)) = datum.to_number() else { return Ok(None) };
        if fit == Fit::Part {
            self.doubt(1292, "22007", || truncated("DOUBLE", datum))?;
        }
        Ok(Some(number))
    }

    pub fn truth(&self, datum: &Datum) -> Result<Option<bool>, Error> {
        match datum {
            Datum::Text(_) | Datum::Bytes(_) => Ok(self.number(datum)?.map(|n| n.to_f64() != 0.0)),
            other => Ok(other.is_true()),
        }
    }

    #[inline]
    pub fn compare(&self, a: &Datum, b: &Datum) -> Result<Option<Ordering>, Error> {
        self.compare_as(a, b, self.collation.get())
    }

    #[inline]
    pub fn compare_as(&self, a: &Datum, b: &Datum, collation: Collation) -> Result<Option<Ordering>, Error> {
        let Some((order, fit)) = a.compare_as(b, collation) else { return Ok(None) };
        if fit == Fit::Part {
            let (text, number) = if matches!(a, Datum::Text(_) | Datum::Bytes(_)) { (a, b) } else { (b, a) };
            // As in MySQL, an empty text is the number 0, except beside a decimal.
            let is_empty = matches!(text, Datum::Text(text) if text.is_empty());
            let is_zero = is_empty && !matches!(number, Datum::Dec(_)) && !self.evaluates_definition();
            if !is_zero {
                self.doubt(1292, "22007", || truncated("DOUBLE", text))?;
            }
        }
        Ok(Some(order))
    }
}

/// MySQL's message for a text that is not a number.
pub fn truncated(kind: &str, datum: &Datum) -> String {
    let shown: String = datum.to_text().unwrap_or_default().chars().take(64).collect();
    format!("Truncated incorrect {kind} value: '{shown}'")
}

pub fn out_of_range(kind: &str, what: &str) -> Error {
    Error::Sql { code: 1690, state: "22003", message: format!("{kind} value is out of range in '{what}'") }
}
