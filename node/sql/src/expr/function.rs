//! The table of SQL functions. Each row has a function's name, arguments, result type and evaluator.
//!
//! To add a function, add a row to one of the lists that form the table, and write its evaluator.
//! Not here: operators (`operator`), and how a call is compiled (`call`).

mod choices;
pub(crate) mod cluster;
pub(crate) mod dates;
mod numbers;
mod session;
mod texts;

use crate::expr::compile::Compiler;
use crate::expr::{Checks, Expr, out_of_range};
use crate::select::group::{self, What};
use crate::session::Context;
use crate::session::named::Ask;
use crate::session::vars::Vars;
use plait_store::{ColumnType, Datum, Error};
use sqlparser::ast::FunctionArg;

pub use texts::from_hex;

/// All SQL functions, grouped by topic.
static TABLE: [&[Function]; 7] = [
    numbers::FUNCTIONS,
    texts::FUNCTIONS,
    choices::FUNCTIONS,
    dates::FUNCTIONS,
    session::FUNCTIONS,
    cluster::FUNCTIONS,
    group::FUNCTIONS,
];

/// One entry in the table of SQL functions. A function has several entries if its evaluator depends on the
/// number of arguments.
pub struct Function {
    /// The name in upper case. Lookup is case-insensitive.
    pub name: &'static str,
    pub args_min: usize,
    pub args_max: usize,
    pub evaluator: Evaluator,
    /// Type of the result, for evaluators that run for each row.
    pub yields: Yields,
    pub takes: Takes,
    pub binary: Binary,
}

/// How a function is evaluated.
pub enum Evaluator {
    /// The function runs for each row, on the values of the arguments.
    Row(Call),
    /// The function runs once, when the statement is planned: the result depends on the session or the time. Not
    /// allowed in CHECK.
    Statement(fn(&Once<'_>) -> Result<Expr, Error>),
    /// The function does not run: the call is compiled to another expression.
    Rewritten(fn(&Compiler<'_>, Vec<Expr>) -> Result<Expr, Error>),
    /// Like `Rewritten`, but for arguments that are not expressions, such as a time unit or a column name.
    Syntax(fn(&mut Compiler<'_>, &str, &[FunctionArg], usize) -> Result<Expr, Error>),
    /// The cluster evaluates the function before the statement runs; see [`cluster`].
    Cluster(fn(&Once<'_>) -> Result<Ask, Error>),
    /// The function runs over the rows of a group.
    Aggregate(What),
}

type Call = for<'a> fn(&[Datum<'a>], &Checks) -> Result<Datum<'a>, Error>;

/// A call that is evaluated once for a statement.
pub struct Once<'a> {
    pub name: &'a str,
    pub args: &'a [Expr],
    pub vars: &'a Vars,
    pub ctx: &'a Context<'a>,
}

/// Type of a function's result.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Yields {
    /// A date or time.
    Moment(ColumnType),
    Int,
    Text,
    /// The numeric type of the first argument.
    First,
    /// The type of the first argument.
    Same,
    /// The type of a date after an interval was added: see [`shifted`](dates::shifted).
    Shifted,
    /// The narrowest type that holds the values of all arguments.
    Widest,
}

/// How the arguments are converted before the function sees them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Takes {
    /// The arguments are not converted.
    Any,
    /// The arguments become numbers, as for arithmetic.
    Numbers,
    /// The arguments are converted to their common type.
    OneType,
    /// The arguments are converted to a common type for comparison.
    Comparable,
}

/// How a string function treats binary arguments.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Binary {
    /// Binary arguments get no special treatment; the result is text.
    Same,
    /// The function handles binary arguments itself, and returns bytes.
    Joined,
    /// The function works on bytes instead of characters.
    Letters,
    /// The first argument is returned unchanged.
    Kept,
}

impl std::fmt::Debug for Function {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.name)
    }
}

/// The value of `args_max` for a function with any number of arguments.
const ANY: usize = usize::MAX;

/// A function that is evaluated for each row.
const fn row(name: &'static str, args_min: usize, args_max: usize, yields: Yields, call: Call) -> Function {
    Function { yields, ..other(name, args_min, args_max, Evaluator::Row(call)) }
}

/// A function that is evaluated once for a statement.
const fn once(
    name: &'static str,
    args_min: usize,
    args_max: usize,
    call: fn(&Once<'_>) -> Result<Expr, Error>,
) -> Function {
    other(name, args_min, args_max, Evaluator::Statement(call))
}

/// A function with the given evaluator.
pub const fn other(name: &'static str, args_min: usize, args_max: usize, evaluator: Evaluator) -> Function {
    Function {
        name,
        args_min,
        args_max,
        evaluator,
        yields: Yields::Same,
        takes: Takes::Any,
        binary: Binary::Same,
    }
}

impl Function {
    const fn takes(mut self, takes: Takes) -> Function {
        self.takes = takes;
        self
    }

    const fn binary(mut self, binary: Binary) -> Function {
        self.binary = binary;
        self
    }

    /// Evaluates the function for one row.
    pub fn of<'a>(&self, args: &[Datum<'a>], checks: &Checks) -> Result<Datum<'a>, Error> {
        let Evaluator::Row(call) = self.evaluator else {
            unreachable!("{} is not called for each row", self.name)
        };
        let binary = args.iter().any(|arg| matches!(arg, Datum::Bytes(_)));
        match self.binary {
            Binary::Letters if binary => {}
            Binary::Kept if binary => return Ok(args[0].clone()),
            _ => return call(args, checks),
        }
        // Map each byte to the character with the same code, call the function, and map the result back to bytes.
        let letters: Vec<Datum> = args.iter().map(letters).collect();
        Ok(match call(&letters, checks)? {
            Datum::Text(text) => Datum::Bytes(text.chars().map(|letter| letter as u8).collect()),
            other => other.into_owned(),
        })
    }
}

/// Looks up a function by name and number of arguments. Returns `None` if no function has that name.
pub fn find(name: &str, args: usize) -> Option<Result<&'static Function, Error>> {
    let named = || TABLE.iter().copied().flatten().filter(|row| row.name.eq_ignore_ascii_case(name));
    let any_count = |row: &Function| matches!(row.evaluator, Evaluator::Aggregate(_) | Evaluator::Syntax(_));
    let found = named().find(|row| any_count(row) || (row.args_min..=row.args_max).contains(&args));
    match found {
        Some(row) => Some(Ok(row)),
        None => named().next().map(|row| Err(wrong_count(row.name))),
    }
}

/// A function that the compiler itself uses.
pub fn builtin(name: &str) -> &'static Function {
    let found = TABLE.iter().copied().flatten().find(|row| row.name == name);
    found.expect("the compiler uses functions of the table")
}

/// Error 1582: a function was called with a wrong number of arguments.
fn wrong_count(name: &str) -> Error {
    let name = name.to_ascii_lowercase();
    let message = format!("Incorrect parameter count in the call to native function '{name}'");
    Error::Sql { code: 1582, state: "42000", message }
}

/// Names of the functions that the cluster evaluates.
pub fn cluster_names() -> impl Iterator<Item = &'static str> {
    cluster::FUNCTIONS.iter().filter(|row| matches!(row.evaluator, Evaluator::Cluster(_))).map(|row| row.name)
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

/// Checks that arithmetic with an unsigned integer has an unsigned result. The second argument is the
/// expression to show in the error message.
pub static UNSIGNED: Function = row("UNSIGNED", 2, 2, Yields::First, |args, _| {
    let fits = match &args[0] {
        Datum::Int(n) => *n >= 0,
        Datum::Dec(n) => n.as_whole().is_none_or(|n| u64::try_from(n).is_ok()),
        _ => true,
    };
    if fits {
        return Ok(args[0].clone());
    }
    Err(out_of_range("BIGINT UNSIGNED", &args[1].to_text().unwrap_or_default()))
});

/// A literal such as `0x10` or `b'101'`, which acts as a byte string or as a number depending on the context.
/// The first argument is the byte string, and the second is the number.
pub static BITS: Function = row("BITS", 2, 2, Yields::Same, |args, _| Ok(args[0].clone()));

/// The 1-based index of an ENUM value. The first argument is the value; the others are the names of all
/// members.
pub static MEMBER: Function = row("MEMBER", 1, ANY, Yields::Int, |args, checks| {
    if args[0].is_null() { Ok(Datum::Null) } else { texts::field(args, checks) }
});

/// The bit mask of a SET value, with the first member as the lowest bit. The first argument is the value; the
/// others are the names of all members.
pub static MEMBERS: Function = row("MEMBERS", 1, ANY, Yields::Int, |args, _| {
    let Some(chosen) = args[0].to_text() else { return Ok(Datum::Null) };
    let has = |name: &Datum| name.to_text().is_some_and(|name| chosen.split(',').any(|one| one == name));
    let bits =
        args[1..].iter().enumerate().filter(|(_, name)| has(name)).fold(0, |bits, (at, _)| bits | 1 << at);
    Ok(Datum::unsigned(bits))
});

/// Maximum size of a text that a function returns, in bytes (MySQL's `max_allowed_packet`). A longer result is replaced
/// by NULL with a warning, as in MySQL.
pub const TEXT_BYTES_MAX: usize = 16 << 20;

/// Warns that a result was too long, and returns NULL.
pub fn too_long<'a>(name: &str, checks: &Checks) -> Datum<'a> {
    let message =
        format!("Result of {name}() was larger than max_allowed_packet ({TEXT_BYTES_MAX}) - truncated");
    checks.warn("Warning", 1301, message);
    Datum::Null
}

/// Applies `of` to the first argument as text; NULL stays NULL.
fn text<'a>(args: &[Datum], of: impl FnOnce(&str) -> Datum<'a>) -> Datum<'a> {
    args[0].to_text().map_or(Datum::Null, |text| of(&text))
}

/// Applies `of` to the first argument as bytes; NULL stays NULL.
fn bytes<'a>(args: &[Datum], of: impl FnOnce(&[u8]) -> Datum<'a>) -> Datum<'a> {
    args[0].to_bytes().map_or(Datum::Null, |bytes| of(&bytes))
}

/// An argument as an integer; `None` for NULL.
fn int(arg: &Datum, checks: &Checks) -> Result<Option<i64>, Error> {
    Ok(checks.number(arg)?.map(|n| n.to_i64().unwrap_or(if n.to_f64() < 0.0 { i64::MIN } else { i64::MAX })))
}
