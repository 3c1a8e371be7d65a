//! SQL functions and operators, on values. Each row of the table has a function's name, arguments, result type and
//! evaluator.
//!
//! To add a function, add a row to the list of its topic, and write its evaluator. The binder makes a [`Call`] from
//! a row and the types of the arguments, and the executor evaluates it for each row.
//! Invariant: a result depends only on the arguments, their types and the [`Checks`]. Its time and memory are
//! bounded.
//! Not here: syntax, expressions, aggregates, and functions that need the session or the cluster.

pub mod cast;
pub mod checks;
mod choices;
mod dates;
mod encodings;
pub mod json;
pub mod like;
mod numbers;
pub mod operators;
mod patterns;
pub mod reals;
mod texts;
pub mod types;

pub use cast::Target;
pub use checks::{Checks, WARNINGS_MAX, Warning, out_of_range, truncated};
pub use choices::CURRENT_INSERT_ID;
pub use dates::clock::{FRACTIONAL_SECONDS, TIMEDIFF_OF_ONE_TYPE};
pub use dates::{STORED_SECONDS, UTC_NOW};
pub use encodings::{LENIENT_FROM_BASE64, from_hex};
pub use numbers::{DECIMAL_DIV, ROUND_ONCE, UNSIGNED_DIV};
pub use operators::Arith;
pub use texts::{INSTR_BY_BYTES, LOCATE_BY_BYTES, STRICT_REPLACE};

use plait_store::{Collation, ColumnType, Datum, Decimal, Error, Form};
use std::borrow::Cow;
use std::ops::Deref;
use types::BIGINT;

/// All functions, grouped by topic.
static TABLE: [&[Function]; 10] = [
    choices::FUNCTIONS,
    numbers::FUNCTIONS,
    texts::FUNCTIONS,
    dates::FUNCTIONS,
    dates::clock::FUNCTIONS,
    dates::format::FUNCTIONS,
    dates::interval::FUNCTIONS,
    encodings::FUNCTIONS,
    patterns::FUNCTIONS,
    json::FUNCTIONS,
];

/// One row of the table.
pub struct Function {
    /// The name in upper case.
    pub name: &'static str,
    pub args_min: usize,
    pub args_max: usize,
    pub takes: Takes,
    /// False if two calls with the same arguments may differ, or if a call has an effect.
    pub pure: bool,
    /// True if the result depends on the statement's time or time zone.
    pub stable: bool,
    yields: Yields,
    binary: Binary,
    evaluate: Evaluate,
}

type Evaluated<'a> = Result<Datum<'a>, Error>;
type Evaluate = for<'a> fn(&[Datum<'a>], &Cx<'_>) -> Evaluated<'a>;

/// How the binder converts the arguments before the function sees them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Takes {
    /// The arguments are not converted.
    Any,
    /// The arguments are used as texts, so a number looks as its column shows it.
    Texts,
    /// The arguments become numbers, as for arithmetic.
    Numbers,
    /// The arguments are converted to their common type.
    OneType,
    /// The arguments are converted to a common type for comparison, which is also that of the result.
    Comparable,
    /// The arguments are compared with each other.
    Compared,
}

/// The rule for the type of a function's result.
#[derive(Clone, Copy)]
enum Yields {
    Kind(ColumnType),
    /// 1 or 0, which JSON shows as `true` or `false`.
    Truth,
    Json,
    /// A string that is at most as long as all arguments together.
    Joined,
    /// A string that is at most as long as the first argument.
    Part,
    /// The narrowest type that holds the values of all arguments.
    Widest,
    By(fn(&[Arg<'_>]) -> Result<ColumnType, Error>),
}

const INT: Yields = Yields::Kind(BIGINT);
const DOUBLE: Yields = Yields::Kind(ColumnType::Double);
/// A text of any length.
const LONG: Yields = chars(TEXT_BYTES_MAX as u32 - 1);

const fn chars(chars_max: u32) -> Yields {
    Yields::Kind(ColumnType::Text { chars_max })
}

/// How a function treats byte strings.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Binary {
    /// They do not change the type of the result.
    Ignored,
    /// The function handles them itself, and returns bytes.
    Own,
    /// The function sees each byte as one character, and returns bytes.
    Letters,
    /// The first argument is returned unchanged.
    Kept,
}

/// What the binder knows about an argument.
#[derive(Debug, Clone, Copy)]
pub struct Arg<'a> {
    pub kind: ColumnType,
    pub form: Form,
    pub collation: Collation,
    pub constant: Option<&'a Datum<'a>>,
}

/// The type of a result.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Yielded {
    pub kind: ColumnType,
    pub form: Form,
}

impl Yielded {
    pub const JSON: Yielded = Yielded { kind: ColumnType::Text { chars_max: u32::MAX }, form: Form::Json };
    pub const TRUTH: Yielded = Yielded { kind: BIGINT, form: Form::Width(1) };
}

impl From<ColumnType> for Yielded {
    fn from(kind: ColumnType) -> Yielded {
        Yielded { kind, form: Form::Plain }
    }
}

/// The type of an argument, as an evaluator sees it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Typed {
    kind: ColumnType,
    form: Form,
    collation: Collation,
    constant: bool,
    /// True for the literal NULL.
    null: bool,
    /// See [`Arg::fraction`].
    fraction: Option<u8>,
}

impl Typed {
    /// The bytes of a BIT value, which is a number everywhere else; `None` for other values.
    fn bits(&self, datum: &Datum) -> Option<Vec<u8>> {
        let Form::Bit(bits) = self.form else { return None };
        let n = operators::word(datum.to_number()?.0);
        Some(n.to_be_bytes()[8 - usize::from(bits.div_ceil(8))..].to_vec())
    }
}

/// A function together with the types of its arguments.
#[derive(Debug, Clone, PartialEq)]
pub struct Call {
    pub function: &'static Function,
    pub yielded: Yielded,
    /// The collation by which the function compares texts.
    pub collation: Collation,
    /// True if the fractions of a document become doubles, as in a definition from before version 7 of the rules.
    pub rounds_json: bool,
    args: Box<[Typed]>,
}

/// The context of an evaluator: its call, and the statement's checks.
struct Cx<'c> {
    call: &'c Call,
    checks: &'c Checks,
}

impl Deref for Cx<'_> {
    type Target = Checks;

    fn deref(&self) -> &Checks {
        self.checks
    }
}

impl Cx<'_> {
    /// The bytes of argument `at` in its character set; `None` for NULL.
    fn bytes<'d>(&self, args: &'d [Datum], at: usize) -> Option<Cow<'d, [u8]>> {
        match &args[at] {
            Datum::Text(text) => Some(self.call.args[at].collation.charset().encode(text)),
            other => self.call.args[at].bits(other).map(Cow::Owned).or_else(|| other.to_bytes()),
        }
    }

    /// An argument as an integer; `None` for NULL.
    fn int(&self, arg: &Datum) -> Result<Option<i64>, Error> {
        if let Datum::Int(n) = arg {
            return Ok(Some(*n));
        }
        let nearest = |n: f64| if n < 0.0 { i64::MIN } else { i64::MAX };
        Ok(self.number(arg)?.map(|n| n.to_i64().unwrap_or_else(|| nearest(n.to_f64()))))
    }

    /// An optional argument as an integer; `None` for NULL.
    fn int_or(&self, arg: Option<&Datum>, default: i64) -> Result<Option<i64>, Error> {
        arg.map_or(Ok(Some(default)), |arg| self.int(arg))
    }

    /// Size of a text in the character set of the call, in bytes.
    fn size(&self, text: &str) -> usize {
        if self.collation.get().charset().bytes_max() == 1 { text.chars().count() } else { text.len() }
    }

    /// The function's name, as MySQL writes it in messages.
    fn name(&self) -> String {
        self.call.function.name.to_lowercase()
    }

    /// Reports that the result would be too long.
    fn too_long<'a>(&self) -> Evaluated<'a> {
        too_long(&self.name(), self)
    }

    /// Error 1210: an argument has a wrong value.
    fn wrong_arguments(&self) -> Error {
        Error::Sql { code: 1210, state: "HY000", message: format!("Incorrect arguments to {}", self.name()) }
    }
}

/// Unwraps an `Option` in an evaluator, whose result is NULL if there is nothing.
macro_rules! or_null {
    ($option:expr) => {
        match $option {
            Some(value) => value,
            None => return Ok(plait_store::Datum::Null),
        }
    };
}
use or_null;

impl Call {
    /// Computes the type of a call's result. `collation` is the common collation of its text arguments.
    pub fn new(function: &'static Function, args: &[Arg<'_>], collation: Collation) -> Result<Call, Error> {
        if !(function.args_min..=function.args_max).contains(&args.len()) {
            return Err(wrong_count(function.name));
        }
        let yielded = function.yields(args)?;
        let collation = match yielded.kind.is_time() {
            true => Collation::TIME,
            false if collation == Collation::TIME => Collation::default(),
            false => collation,
        };
        let typed = |arg: &Arg| {
            let Arg { kind, form, collation, constant } = *arg;
            Typed {
                kind,
                form,
                collation,
                constant: constant.is_some(),
                null: constant.is_some_and(Datum::is_null),
                fraction: arg.fraction(),
            }
        };
        Ok(Call { function, yielded, collation, rounds_json: false, args: args.iter().map(typed).collect() })
    }

    /// Evaluates the call for one row, and charges its cost to `checks`.
    pub fn of<'a>(&self, args: &[Datum<'a>], checks: &Checks) -> Evaluated<'a> {
        checks.reads(args.iter().map(Datum::bytes).sum());
        let made = match (self.evaluate(args, checks)?, self.yielded.kind) {
            (Datum::Int(n), ColumnType::Decimal { .. }) => Datum::Dec(Decimal::from(n)),
            (made, _) => made,
        };
        let bytes = match &made {
            Datum::Text(text) if text.len() > TEXT_BYTES_MAX => Cx { call: self, checks }.size(text),
            Datum::Text(text) => text.len(),
            Datum::Bytes(bytes) => bytes.len(),
            _ => return Ok(made),
        };
        checks.made(bytes)?;
        if bytes > TEXT_BYTES_MAX { Cx { call: self, checks }.too_long() } else { Ok(made) }
    }

    fn evaluate<'a>(&self, args: &[Datum<'a>], checks: &Checks) -> Evaluated<'a> {
        let (cx, evaluate) = (Cx { call: self, checks }, self.function.evaluate);
        let binary = || args.iter().any(|arg| matches!(arg, Datum::Bytes(_)));
        match self.function.binary {
            Binary::Letters if binary() => {}
            Binary::Own if self.args.iter().any(|arg| matches!(arg.form, Form::Bit(_))) => {
                let plain = |(arg, typed): (&Datum<'a>, &Typed)| {
                    typed.bits(arg).map_or_else(|| arg.clone(), |bytes| Datum::Bytes(bytes.into()))
                };
                return evaluate(&args.iter().zip(&self.args).map(plain).collect::<Vec<_>>(), &cx);
            }
            Binary::Kept if binary() => return Ok(args[0].clone()),
            _ => {
                checks.collation.set(self.collation);
                return evaluate(args, &cx);
            }
        }
        checks.collation.set(Collation::BINARY);
        let letters: Vec<Datum> = args.iter().map(letters).collect();
        Ok(match evaluate(&letters, &cx)? {
            Datum::Text(text) => Datum::Bytes(text.chars().map(|letter| letter as u8).collect()),
            other => other.into_owned(),
        })
    }
}

impl Arg<'_> {
    /// Number of digits of fractional seconds that the value has as a time; `None` if only the row can tell.
    pub fn fraction(&self) -> Option<u8> {
        Some(match (self.kind, self.constant) {
            (ColumnType::Text { .. } | ColumnType::Bytes { .. }, Some(datum)) => {
                let text = datum.to_text().unwrap_or_default();
                let fraction =
                    text.rsplit_once('.').filter(|(before, _)| before.contains(':') || !before.contains('.'));
                fraction.map_or(0, |(_, digits)| {
                    digits.bytes().take(6).take_while(u8::is_ascii_digit).count() as u8
                })
            }
            (
                ColumnType::Text { .. } | ColumnType::Bytes { .. } | ColumnType::Double | ColumnType::Float,
                _,
            ) => return None,
            (ColumnType::Decimal { scale, .. }, _) => scale.min(6),
            (kind, _) => kind.fraction(),
        })
    }

    /// The value of a constant as an integer.
    fn int(&self) -> Option<i64> {
        self.constant?.to_number()?.0.to_i64()
    }

    fn width(&self) -> u32 {
        types::width(self.kind)
    }
}

impl std::fmt::Debug for Function {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.name)
    }
}

impl PartialEq for Function {
    fn eq(&self, other: &Function) -> bool {
        std::ptr::eq(self, other)
    }
}

/// The value of `args_max` for a function with any number of arguments.
const ANY: usize = usize::MAX;

const fn row(
    name: &'static str,
    args_min: usize,
    args_max: usize,
    yields: Yields,
    evaluate: Evaluate,
) -> Function {
    let (takes, binary) = (Takes::Any, Binary::Ignored);
    Function { name, args_min, args_max, takes, pure: true, stable: false, yields, binary, evaluate }
}

impl Function {
    const fn takes(self, takes: Takes) -> Function {
        Function { takes, ..self }
    }

    const fn binary(self, binary: Binary) -> Function {
        Function { binary, ..self }
    }

    const fn impure(self) -> Function {
        Function { pure: false, ..self }
    }

    const fn stable(self) -> Function {
        Function { stable: true, ..self }
    }

    fn yields(&self, args: &[Arg<'_>]) -> Result<Yielded, Error> {
        let kind = match self.yields {
            Yields::Kind(kind) => kind,
            Yields::Truth => return Ok(Yielded::TRUTH),
            Yields::Json => return Ok(Yielded::JSON),
            Yields::Joined => {
                ColumnType::Text { chars_max: args.iter().map(Arg::width).fold(0, u32::saturating_add) }
            }
            Yields::Part => ColumnType::Text { chars_max: args[0].width() },
            Yields::Widest => {
                let values = args.iter().filter(|arg| !arg.constant.is_some_and(Datum::is_null));
                let kind = values.clone().map(|arg| arg.kind).reduce(types::wider);
                if kind.is_some() && values.clone().all(|arg| arg.form == Form::Json) {
                    return Ok(Yielded::JSON);
                }
                kind.unwrap_or(ColumnType::Text { chars_max: 0 })
            }
            Yields::By(rule) => rule(args)?,
        };
        let bits = |arg: &Arg| self.binary == Binary::Own && matches!(arg.form, Form::Bit(_));
        let binary = args.iter().any(|arg| matches!(arg.kind, ColumnType::Bytes { .. }) || bits(arg));
        Ok(Yielded::from(match kind {
            ColumnType::Text { chars_max } if binary && self.binary != Binary::Ignored => {
                ColumnType::Bytes { bytes_max: chars_max.saturating_mul(if args.len() > 1 { 4 } else { 1 }) }
            }
            kind => kind,
        }))
    }
}

/// Looks up a function by its name in any case, and its number of arguments. `None` if no function has that name.
pub fn find(name: &str, args: usize) -> Option<Result<&'static Function, Error>> {
    let named = || TABLE.iter().copied().flatten().filter(|row| row.name.eq_ignore_ascii_case(name));
    match named().find(|row| (row.args_min..=row.args_max).contains(&args)) {
        Some(row) => Some(Ok(row)),
        None => named().next().map(|row| Err(wrong_count(row.name))),
    }
}

/// Error 1582: a function was called with a wrong number of arguments.
pub fn wrong_count(name: &str) -> Error {
    let name = name.to_ascii_lowercase();
    let message = format!("Incorrect parameter count in the call to native function '{name}'");
    Error::Sql { code: 1582, state: "42000", message }
}

/// Converts a value to a string with one character per byte. Numbers are returned unchanged.
pub fn letters(arg: &Datum) -> Datum<'static> {
    match arg {
        Datum::Text(_) | Datum::Bytes(_) => Datum::text(
            arg.to_bytes().unwrap_or_default().iter().map(|byte| char::from(*byte)).collect::<String>(),
        ),
        other => other.clone().into_owned(),
    }
}

/// Maximum size of a text that a function returns, in bytes (MySQL's `max_allowed_packet`). A longer result is replaced
/// by NULL with a warning, as in MySQL.
pub const TEXT_BYTES_MAX: usize = 16 << 20;

/// Reports that a result was too long. A write in strict mode fails, and anything else gets NULL with a warning.
pub fn too_long<'a>(name: &str, checks: &Checks) -> Result<Datum<'a>, Error> {
    let message =
        format!("Result of {name}() was larger than max_allowed_packet ({TEXT_BYTES_MAX}) - truncated");
    if checks.evaluates_definition() {
        checks.warn("Warning", 1301, message);
    } else {
        checks.doubt(1301, "HY000", || message)?;
    }
    Ok(Datum::Null)
}
