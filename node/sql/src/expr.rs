//! Expressions: compiled once for a statement, then evaluated for each row.
//!
//! Names are replaced by positions. Values that do not change during the statement (`NOW()`, `@@x`) are
//! replaced by constants. The logic is three-valued: NULL means *unknown*, and only a true condition selects
//! a row.
//! Not here: names (`compile`), evaluation (`eval`), aggregates (`select::group`).

pub(crate) mod alike;
pub(crate) mod call;
pub(crate) mod check;
pub(crate) mod compile;
pub(crate) mod eval;
pub(crate) mod function;
pub(crate) mod kind;
pub(crate) mod literal;
pub(crate) mod operator;
pub(crate) mod unsigned;

use crate::expr::function::Function;
use crate::select::sub::Answered;
use plait_store::{ColumnType, Datum, Error, Fit, Number, Value};
use std::cell::{Cell, RefCell};
use std::cmp::Ordering;

#[derive(Debug, Clone)]
pub enum Expr {
    Const(Datum<'static>),
    Column(usize),
    /// The value of an aggregate of the current group.
    Aggregate(usize),
    And(Vec<Expr>),
    Or(Vec<Expr>),
    Xor(Box<[Expr; 2]>),
    Not(Box<Expr>),
    Compare(Comparison, Box<[Expr; 2]>),
    Arith(Arith, Box<[Expr; 2]>),
    Bits(Bits, Box<[Expr; 2]>),
    Negate(Box<Expr>),
    Invert(Box<Expr>),
    IsNull(Box<Expr>),
    /// `IS TRUE`, `IS FALSE`: never NULL.
    Is(bool, Box<Expr>),
    /// `IN`: true if the first value equals any of the other values.
    In(Vec<Expr>),
    Between(Box<[Expr; 3]>),
    Like {
        text: Box<Expr>,
        pattern: Box<Expr>,
        escape: Option<char>,
    },
    /// A `CASE` expression, with an optional operand, the WHEN/THEN pairs, and the ELSE value.
    Case {
        operand: Option<Box<Expr>>,
        arms: Vec<(Expr, Expr)>,
        other: Option<Box<Expr>>,
    },
    Cast(Target, Box<Expr>),
    Call(&'static Function, Vec<Expr>),
    /// A column of the outer query.
    Outer(usize),
    /// The value of a scalar subquery. Holds the subquery's number and its result type.
    Sub(usize, ColumnType),
    /// True if a value is in the result of a subquery.
    InSub(Box<Expr>, usize),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Comparison {
    Eq,
    NotEq,
    Less,
    LessEq,
    More,
    MoreEq,
    /// `<=>`: NULL equals NULL.
    Same,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Arith {
    Add,
    Sub,
    Mul,
    Div,
    /// `DIV`: integer division.
    Whole,
    Rem,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Bits {
    And,
    Or,
    Xor,
    Left,
    Right,
}

/// The type to which a value is converted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Target {
    Signed,
    /// Reinterprets the bits of an unsigned integer as a signed integer.
    SameBits,
    Unsigned,
    Text {
        chars_max: Option<u32>,
    },
    Bytes {
        bytes_max: Option<u32>,
    },
    Decimal {
        digits: u8,
        scale: u8,
    },
    Double,
    /// A decimal, shown with the given number of digits after the point.
    Scale(u8),
    Moment(ColumnType),
    /// A date or time as a number, such as 20240229.
    Digits(ColumnType),
    /// Converts to text in a format that can be compared with dates or times of the given type.
    Compared(ColumnType),
}

/// A warning of the current statement.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Warning {
    pub level: &'static str,
    pub code: u16,
    pub message: String,
}

/// Maximum number of warnings of one statement. MySQL's `max_error_count` has the same default.
pub const WARNINGS_MAX: usize = 64;

/// The state of a statement's evaluation: whether it is strict, its warnings, and its cost so far.
#[derive(Debug, Default, Clone)]
pub struct Checks {
    /// True if the statement writes. A questionable value then causes an error instead of a warning.
    strict: bool,
    pub warnings: RefCell<Vec<Warning>>,
    /// The last argument of `LAST_INSERT_ID(n)`, which the session remembers.
    pub insert_id: Cell<Option<i64>>,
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
    /// Creates the checks for a statement that writes. Questionable values cause errors instead of warnings.
    pub fn strict() -> Checks {
        Checks { strict: true, ..Checks::default() }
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
        Ok(())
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

    pub fn compare(&self, a: &Datum, b: &Datum) -> Result<Option<Ordering>, Error> {
        let Some((order, fit)) = a.compare(b) else { return Ok(None) };
        if fit == Fit::Part {
            let text = if matches!(a, Datum::Text(_) | Datum::Bytes(_)) { a } else { b };
            self.doubt(1292, "22007", || truncated("DOUBLE", text))?;
        }
        Ok(Some(order))
    }
}

/// MySQL's message for a text that is not a number.
pub fn truncated(kind: &str, datum: &Datum) -> String {
    let shown: String = datum.to_text().unwrap_or_default().chars().take(64).collect();
    format!("Truncated incorrect {kind} value: '{shown}'")
}

/// The values that an expression can refer to.
#[derive(Debug, Clone, Copy)]
pub struct Row<'a> {
    pub cells: &'a [Value],
    pub aggregates: &'a [Datum<'static>],
    /// The results of subqueries.
    pub subs: &'a [Answered],
}

impl<'a> Row<'a> {
    pub const EMPTY: Row<'static> = Row { cells: &[], aggregates: &[], subs: &[] };

    pub fn of(cells: &'a [Value]) -> Row<'a> {
        Row { cells, aggregates: &[], subs: &[] }
    }
}

pub fn out_of_range(kind: &str, what: &str) -> Error {
    Error::Sql { code: 1690, state: "22003", message: format!("{kind} value is out of range in '{what}'") }
}

impl Expr {
    pub fn text(text: impl Into<String>) -> Expr {
        Expr::Const(Datum::text(text.into()))
    }

    /// Creates a date or time constant from its stored representation.
    pub fn moment(kind: ColumnType, kept: impl Into<String>) -> Expr {
        Expr::Cast(Target::Moment(kind), Box::new(Expr::text(kept)))
    }

    /// Returns whether the condition selects a row.
    pub fn chooses(&self, row: Row<'_>, checks: &Checks) -> Result<bool, Error> {
        let datum = self.eval(row, checks)?;
        Ok(checks.truth(&datum)? == Some(true))
    }

    /// The value of a constant.
    pub fn constant(&self) -> Option<&Datum<'static>> {
        match self {
            Expr::Const(datum) => Some(datum),
            _ => None,
        }
    }

    /// Applies `each` to all subexpressions, and then to the expression itself.
    pub fn change(&mut self, each: &mut dyn FnMut(&mut Expr)) {
        match self {
            Expr::Const(_) | Expr::Column(_) | Expr::Aggregate(_) | Expr::Outer(_) | Expr::Sub(..) => {}
            Expr::And(parts) | Expr::Or(parts) | Expr::In(parts) | Expr::Call(_, parts) => {
                parts.iter_mut().for_each(|part| part.change(each));
            }
            Expr::Xor(pair) | Expr::Compare(_, pair) | Expr::Arith(_, pair) | Expr::Bits(_, pair) => {
                pair.iter_mut().for_each(|part| part.change(each));
            }
            Expr::Between(parts) => parts.iter_mut().for_each(|part| part.change(each)),
            Expr::Not(part)
            | Expr::Negate(part)
            | Expr::Invert(part)
            | Expr::IsNull(part)
            | Expr::Is(_, part)
            | Expr::InSub(part, _)
            | Expr::Cast(_, part) => part.change(each),
            Expr::Like { text, pattern, .. } => {
                text.change(each);
                pattern.change(each);
            }
            Expr::Case { operand, arms, other } => {
                operand.iter_mut().chain(other).for_each(|part| part.change(each));
                for (when, then) in arms {
                    when.change(each);
                    then.change(each);
                }
            }
        }
        each(self);
    }

    /// Number of nodes in the expression tree.
    pub fn weight(&self) -> usize {
        let mut parts = 0;
        self.visit(&mut |_| parts += 1);
        parts
    }

    /// Returns whether the expression contains a subquery.
    pub fn asks(&self) -> bool {
        let mut asks = false;
        self.visit(&mut |part| asks |= matches!(part, Expr::Sub(..) | Expr::InSub(..)));
        asks
    }

    /// Returns whether the expression refers to this column.
    pub fn looks_at(&self, column: usize) -> bool {
        let mut looks = false;
        self.visit(&mut |part| looks |= matches!(part, Expr::Column(at) if *at == column));
        looks
    }

    /// Calls `each` for the expression itself, and then for all subexpressions.
    pub fn visit<'e>(&'e self, each: &mut dyn FnMut(&'e Expr)) {
        each(self);
        match self {
            Expr::Const(_) | Expr::Column(_) | Expr::Aggregate(_) | Expr::Outer(_) | Expr::Sub(..) => {}
            Expr::And(parts) | Expr::Or(parts) | Expr::In(parts) | Expr::Call(_, parts) => {
                parts.iter().for_each(|part| part.visit(each));
            }
            Expr::Xor(pair) | Expr::Compare(_, pair) | Expr::Arith(_, pair) | Expr::Bits(_, pair) => {
                pair.iter().for_each(|part| part.visit(each));
            }
            Expr::Between(parts) => parts.iter().for_each(|part| part.visit(each)),
            Expr::Not(part)
            | Expr::Negate(part)
            | Expr::Invert(part)
            | Expr::IsNull(part)
            | Expr::Is(_, part)
            | Expr::InSub(part, _)
            | Expr::Cast(_, part) => part.visit(each),
            Expr::Like { text, pattern, .. } => {
                text.visit(each);
                pattern.visit(each);
            }
            Expr::Case { operand, arms, other } => {
                operand.iter().chain(other).for_each(|part| part.visit(each));
                for (when, then) in arms {
                    when.visit(each);
                    then.visit(each);
                }
            }
        }
    }
}
