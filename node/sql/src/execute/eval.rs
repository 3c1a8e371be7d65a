//! Evaluates an expression for one row.
//!
//! The evaluation is recursive, with up to [`EXPR_DEPTH_MAX`](crate::parse::text::EXPR_DEPTH_MAX) levels. Each level has
//! a stack frame of [`Expr::eval`], so that function stays small and only calls others.

use crate::execute::Stop;
use crate::expr::virtuals::LocalColumn;
use crate::expr::{Expr, Op};
use crate::function::cast::cast;
use crate::function::like::like;
use crate::function::operators::{Arith, Comparison, arith, bits, compare, invert, negate};
use crate::function::reals::are_near;
use crate::function::{Call, Checks, letters, out_of_range};
use crate::write::convert;
use plait_store::{Collation, ColumnType, Datum, Decimal, Error, Members, Value};
use std::cmp::Ordering;

pub type Evaluated<'a> = Result<Datum<'a>, Stop>;

/// What an expression is evaluated in.
pub trait Surroundings {
    fn checks(&self) -> &Checks;

    /// The value of an operator that needs more than its operands, or that gives another value each time.
    fn outside(&mut self, expr: &Expr, row: &[Value]) -> Evaluated<'static>;
}

/// Surroundings for an expression that does not [reach out](Expr::reaches_out).
impl Surroundings for &Checks {
    fn checks(&self) -> &Checks {
        self
    }

    fn outside(&mut self, expr: &Expr, row: &[Value]) -> Evaluated<'static> {
        let Op::Call(call) = &expr.op else {
            unreachable!("{:?} is evaluated by an operator that can pause", expr.op)
        };
        called(call, &expr.args, row, self).map(Datum::into_owned)
    }
}

/// A value for a column of the row. Unlike a stored value, a quotient keeps the digits that it does not show.
#[inline]
pub fn held(datum: Datum<'_>) -> Value {
    match datum {
        Datum::Dec(n) => Value::Dec(n),
        other => other.into_value(),
    }
}

fn truth<'a>(truth: Option<bool>) -> Datum<'a> {
    truth.map_or(Datum::Null, Datum::truth)
}

fn borrow<'a>(datum: &'a Datum<'static>) -> Datum<'a> {
    match datum {
        Datum::Text(text) => Datum::text(&**text),
        Datum::Bytes(bytes) => Datum::Bytes((&**bytes).into()),
        other => other.clone(),
    }
}

impl Expr {
    #[inline(always)]
    pub fn eval<'a, S: Surroundings>(&'a self, row: &'a [Value], s: &mut S) -> Evaluated<'a> {
        match &self.op {
            Op::Column(id) => Ok(Datum::of(&row[*id])),
            Op::Const(datum) | Op::Hex(datum, _) => Ok(borrow(datum)),
            _ => self.operate(row, s),
        }
    }

    #[inline(never)]
    fn operate<'a, S: Surroundings>(&'a self, row: &'a [Value], s: &mut S) -> Evaluated<'a> {
        let args = &self.args[..];
        s.checks().steps(1 + args.len().min(3));
        match &self.op {
            Op::And => fold(args, false, row, s),
            Op::Or => fold(args, true, row, s),
            Op::Xor
            | Op::Compare(..)
            | Op::CompareAtScale(..)
            | Op::Arith(_)
            | Op::Bits(_)
            | Op::Like(..) => binary(self, row, s),
            Op::In(collation) => is_in(args, *collation, row, s),
            Op::Between(collation) => between(args, *collation, row, s),
            Op::Case(collation) => case(args, *collation, row, s),
            Op::Coalesce => coalesce(args, row, s),
            Op::Sequence => sequence(args, row, s),
            Op::Earlier(at) => Ok(s.checks().earlier.borrow()[*at].clone()),
            Op::FirstRules => by_first_rules(&args[0], row, s),
            Op::Unsigned(shown) => unsigned(shown, &args[0], row, s),
            Op::LocalColumn(column) => local_column(column, args, row, s),
            Op::Call(call) if call.function.pure => called(call, args, row, s),
            Op::Call(_)
            | Op::Variable(_)
            | Op::Assign(_)
            | Op::InList(..)
            | Op::Subquery(_)
            | Op::Stored(_)
            | Op::Match(_) => s.outside(self, row),
            _ => {
                let datum = args[0].eval(row, s)?;
                Ok(unary(self, datum, s.checks())?)
            }
        }
    }

    /// Evaluates an expression that does not [reach out](Expr::reaches_out).
    #[inline]
    pub fn pure<'a>(&'a self, row: &'a [Value], mut checks: &Checks) -> Result<Datum<'a>, Error> {
        self.eval(row, &mut checks).map_err(|stop| match stop {
            Stop::Fail(error) => *error,
            Stop::Pause => unreachable!("only an expression that reaches out can pause"),
        })
    }

    /// Returns whether a condition selects the row.
    #[inline]
    pub fn holds<S: Surroundings>(&self, row: &[Value], s: &mut S) -> Result<bool, Stop> {
        // Most conditions compare a column with another one or with a parameter.
        if let (Op::Compare(how, collation), [a, b]) = (&self.op, &self.args[..])
            && let (Op::Column(a), Op::Column(b)) = (&a.op, &b.op)
            && let Some(order) = match (&row[*a], &row[*b]) {
                (Value::Int(a), Value::Int(b)) => Some(a.cmp(b)),
                (Value::Text(a), Value::Text(b)) => Some(collation.compare(a, b)),
                _ => None,
            }
        {
            s.checks().steps(3);
            return Ok(how.holds(order));
        }
        Ok(match self.eval(row, s)? {
            Datum::Int(n) => n != 0,
            other => s.checks().truth(&other)? == Some(true),
        })
    }

    /// Appends the value to a key for sorting and grouping. The expression must not reach out.
    #[inline]
    pub fn push_sortable(&self, row: &[Value], mut checks: &Checks, out: &mut Vec<u8>) -> Result<(), Stop> {
        match (self.eval(row, &mut checks)?, self.ty.kind) {
            // Each kind of number has an encoding of its own, so all values must be of the expression's kind.
            (Datum::Int(n), ColumnType::Decimal { .. }) => Datum::Dec(n.into()).push_sortable(out),
            (Datum::Int(n), ColumnType::Double) => Datum::Double(n as f64).push_sortable(out),
            (Datum::Dec(n), ColumnType::Double) => Datum::Double(n.to_f64()).push_sortable(out),
            (datum, _) => {
                checks.reads(datum.bytes());
                datum.push_sortable_as(out, self.ty.collation);
            }
        }
        Ok(())
    }
}

fn unary<'a>(expr: &Expr, datum: Datum<'a>, checks: &Checks) -> Result<Datum<'a>, Error> {
    Ok(match &expr.op {
        Op::IsNull => Datum::truth(datum.is_null()),
        Op::Is(want) => Datum::truth(checks.truth(&datum)? == Some(*want)),
        _ if datum.is_null() => Datum::Null,
        Op::Not => truth(checks.truth(&datum)?.map(|yes| !yes)),
        Op::Negate => negate(&datum, checks)?,
        Op::Invert => invert(&datum, checks)?,
        Op::Member(members) => member(members, &datum.to_text().unwrap_or_default()),
        Op::Zoned(zone) => Datum::text(zone.to_local(&datum.to_text().unwrap_or_default())),
        Op::Fit(column) => Datum::of(&convert(column, datum, expr.args[0].ty.kind, checks, 1)?).into_owned(),
        Op::Cast(target) => {
            checks.collation.set(expr.args[0].ty.collation);
            checks.reads(datum.bytes());
            cast(*target, &datum, checks)?.into_owned()
        }
        other => unreachable!("{other:?} has not one operand"),
    })
}

fn unsigned<'a, S: Surroundings>(shown: &str, sum: &'a Expr, row: &'a [Value], s: &mut S) -> Evaluated<'a> {
    let datum = sum.eval(row, s)?;
    // Stored definitions have always let a result beyond 127 bits pass.
    let fits = |n: plait_store::Decimal| match n.as_whole() {
        Some(n) => u64::try_from(n).is_ok(),
        None => n.scale() > 0 || s.checks().evaluates_definition(),
    };
    if matches!(datum, Datum::Int(0..)) || datum.exact().is_none_or(fits) {
        return Ok(datum);
    }
    // A literal may have become a parameter, whose value the text lacks.
    let last = sum.args.last().and_then(Expr::as_column).map(|id| &row[id]);
    let shown = shown
        .strip_suffix('?')
        .zip(last)
        .map_or_else(|| shown.to_owned(), |(text, last)| format!("{text}{last}"));
    Err(out_of_range("BIGINT UNSIGNED", &shown).into())
}

fn local_column<'a, S: Surroundings>(
    column: &LocalColumn,
    args: &'a [Expr],
    row: &'a [Value],
    s: &mut S,
) -> Evaluated<'a> {
    let stored = values(args, row, s)?;
    Ok(column.value(stored, s.checks())?)
}

/// The number of an ENUM's member, counted from 1, or the bits of a SET's members.
fn member<'a>(members: &Members, text: &str) -> Datum<'a> {
    let place = |name: &str| members.names.iter().position(|member| member == name);
    match members.set {
        true => Datum::unsigned(text.split(',').filter_map(place).fold(0, |bits, at| bits | 1 << at)),
        false => Datum::Int(place(text).map_or(0, |at| at as i64 + 1)),
    }
}

fn binary<'a, S: Surroundings>(expr: &'a Expr, row: &'a [Value], s: &mut S) -> Evaluated<'a> {
    let a = expr.args[0].eval(row, s)?;
    // As in MySQL, a comparison or a decimal's arithmetic with NULL on its left does not evaluate its right. A definition does,
    // because logs depend on its errors.
    let is_lazy = || match expr.op {
        Op::Compare(how, _) => how != Comparison::Same,
        Op::Arith(_) => matches!(expr.ty.kind, ColumnType::Decimal { .. }),
        _ => false,
    };
    if a.is_null() && is_lazy() && !s.checks().evaluates_definition() {
        return Ok(Datum::Null);
    }
    let b = expr.args[1].eval(row, s)?;
    match (&expr.op, &a, &b) {
        (Op::Compare(how, _), Datum::Int(a), Datum::Int(b)) => Ok(Datum::truth(how.holds(a.cmp(b)))),
        (Op::Arith(how), ..) => {
            small_arith(*how, &a, &b).map_or_else(|| Ok(of_pair(expr, &a, &b, s.checks())?), Ok)
        }
        _ => Ok(of_pair(expr, &a, &b, s.checks())?),
    }
}

/// The units and the scale of an integer, or of a decimal that is small enough for any sum or product to be exact.
#[inline]
fn small(datum: &Datum) -> Option<(i128, u8)> {
    match datum {
        Datum::Int(n) => Some(((*n).into(), 0)),
        Datum::Dec(n) if !n.hides() && n.scale() <= 15 => {
            Some((i64::try_from(n.units()?).ok()?.into(), n.scale()))
        }
        _ => None,
    }
}

/// The sum, difference or product of two usual numbers; `None` leaves the others to [`arith`].
#[inline]
fn small_arith<'a>(how: Arith, a: &Datum, b: &Datum) -> Option<Datum<'a>> {
    let ((x, m), (y, n)) = (small(a)?, small(b)?);
    let up = |units: i128, by: u8| if by == 0 { units } else { units * i128::from(10_i64.pow(by.into())) };
    let (units, scale) = match how {
        Arith::Add => (up(x, m.max(n) - m) + up(y, m.max(n) - n), m.max(n)),
        Arith::Sub => (up(x, m.max(n) - m) - up(y, m.max(n) - n), m.max(n)),
        Arith::Mul => (x * y, m + n),
        _ => return None,
    };
    match (a, b) {
        (Datum::Int(_), Datum::Int(_)) => i64::try_from(units).ok().map(Datum::Int),
        _ => Some(Datum::Dec(Decimal::new(units, scale))),
    }
}

fn of_pair(expr: &Expr, a: &Datum, b: &Datum, checks: &Checks) -> Result<Datum<'static>, Error> {
    match expr.op {
        Op::Xor => Ok(truth(checks.truth(a)?.zip(checks.truth(b)?).map(|(a, b)| a != b))),
        Op::Compare(how, collation) => compare(how, a, b, collation, checks),
        Op::CompareAtScale(how, scale) => match (a, b) {
            (Datum::Double(a), Datum::Double(b)) if are_near(*a, *b, scale) => {
                Ok(Datum::truth(how.holds(Ordering::Equal)))
            }
            _ => compare(how, a, b, Collation::default(), checks),
        },
        // The result of unsigned operands may exceed a signed integer.
        Op::Arith(how) => arith(how, a, b, checks).or_else(|error| match (a, expr.ty.kind) {
            (Datum::Int(a), ColumnType::UInt { .. }) => arith(how, &Datum::Dec((*a).into()), b, checks),
            _ => Err(error),
        }),
        Op::Bits(how) => bits(how, a, b, checks),
        Op::Like(escape, collation) => {
            let bytes = [a, b].iter().any(|side| matches!(side, Datum::Bytes(_)));
            let sides = bytes.then(|| (letters(a), letters(b)));
            let (a, b) = sides.as_ref().map_or((a, b), |(a, b)| (a, b));
            let Some((text, pattern)) = a.to_text().zip(b.to_text()) else { return Ok(Datum::Null) };
            like(&text, &pattern, escape, collation, checks).map(Datum::truth)
        }
        _ => unreachable!("{:?} has not two operands", expr.op),
    }
}

/// Evaluates AND (`ends` is false) or OR (`ends` is true). Stops at the first operand that equals `ends`.
fn fold<'a, S: Surroundings>(args: &'a [Expr], ends: bool, row: &'a [Value], s: &mut S) -> Evaluated<'a> {
    let mut unknown = false;
    for arg in args {
        let datum = arg.eval(row, s)?;
        match s.checks().truth(&datum)? {
            Some(truth) if truth == ends => return Ok(Datum::truth(ends)),
            Some(_) => {}
            None => unknown = true,
        }
    }
    Ok(truth((!unknown).then_some(!ends)))
}

/// Compares all digits of two values. `None` means unknown.
#[inline]
pub fn order(a: &Datum, b: &Datum, collation: Collation, checks: &Checks) -> Result<Option<Ordering>, Error> {
    checks.steps(1);
    if let (Datum::Int(a), Datum::Int(b)) = (a, b) {
        return Ok(Some(a.cmp(b)));
    }
    checks.collation.set(collation);
    checks.compare(a, b)
}

fn is_in<'a, S: Surroundings>(
    args: &'a [Expr],
    collation: Collation,
    row: &'a [Value],
    s: &mut S,
) -> Evaluated<'a> {
    let sought = args[0].eval(row, s)?;
    let mut unknown = false;
    for arg in &args[1..] {
        let item = arg.eval(row, s)?;
        match order(&sought, &item, collation, s.checks())? {
            Some(Ordering::Equal) => return Ok(Datum::truth(true)),
            Some(_) => {}
            None => unknown = true,
        }
    }
    Ok(truth((!unknown).then_some(false)))
}

fn between<'a, S: Surroundings>(
    args: &'a [Expr],
    collation: Collation,
    row: &'a [Value],
    s: &mut S,
) -> Evaluated<'a> {
    let datum = args[0].eval(row, s)?;
    let mut unknown = false;
    let mut outside = false;
    for (bound, how) in args[1..].iter().zip([Comparison::MoreEq, Comparison::LessEq]) {
        let bound = bound.eval(row, s)?;
        match order(&datum, &bound, collation, s.checks())? {
            Some(order) => outside |= !how.holds(order),
            None => unknown = true,
        }
    }
    Ok(truth((outside || !unknown).then_some(!outside)))
}

fn case<'a, S: Surroundings>(
    args: &'a [Expr],
    compared: Option<Collation>,
    row: &'a [Value],
    s: &mut S,
) -> Evaluated<'a> {
    let operand = compared.map(|_| args[0].eval(row, s)).transpose()?;
    let (other, arms) = args[usize::from(operand.is_some())..].split_last().expect("a CASE has an ELSE");
    for arm in arms.as_chunks::<2>().0 {
        let fits = match operand.as_ref().zip(compared) {
            Some((operand, collation)) => {
                let when = arm[0].eval(row, s)?;
                order(operand, &when, collation, s.checks())? == Some(Ordering::Equal)
            }
            None => arm[0].holds(row, s)?,
        };
        if fits {
            return arm[1].eval(row, s);
        }
    }
    other.eval(row, s)
}

fn coalesce<'a, S: Surroundings>(args: &'a [Expr], row: &'a [Value], s: &mut S) -> Evaluated<'a> {
    for arg in args {
        let datum = arg.eval(row, s)?;
        if !datum.is_null() {
            return Ok(datum);
        }
    }
    Ok(Datum::Null)
}

fn sequence<'a, S: Surroundings>(args: &'a [Expr], row: &'a [Value], s: &mut S) -> Evaluated<'a> {
    let (around, (last, first)) =
        (s.checks().earlier.take(), args.split_last().expect("a sequence has an end"));
    let kept = first.iter().try_for_each(|arg| {
        let datum = arg.eval(row, s)?.into_owned();
        s.checks().earlier.borrow_mut().push(datum);
        Ok(())
    });
    let result = kept.and_then(|()| last.eval(row, s));
    s.checks().earlier.replace(around);
    result
}

fn by_first_rules<'a, S: Surroundings>(expr: &'a Expr, row: &'a [Value], s: &mut S) -> Evaluated<'a> {
    s.checks().first_rules.set(true);
    let result = expr.eval(row, s);
    s.checks().first_rules.set(false);
    result
}

pub fn values<'a, S: Surroundings>(
    args: &'a [Expr],
    row: &'a [Value],
    s: &mut S,
) -> Result<Vec<Datum<'a>>, Stop> {
    let mut values = Vec::with_capacity(args.len());
    for arg in args {
        values.push(arg.eval(row, s)?);
    }
    Ok(values)
}

pub fn called<'a, S: Surroundings>(
    call: &Call,
    args: &'a [Expr],
    row: &'a [Value],
    s: &mut S,
) -> Evaluated<'a> {
    // Few arguments need no allocation.
    Ok(match args {
        [a] => call.of(&[a.eval(row, s)?], s.checks())?,
        [a, b] => call.of(&[a.eval(row, s)?, b.eval(row, s)?], s.checks())?,
        [a, b, c] => call.of(&[a.eval(row, s)?, b.eval(row, s)?, c.eval(row, s)?], s.checks())?,
        _ => call.of(&values(args, row, s)?, s.checks())?,
    })
}
