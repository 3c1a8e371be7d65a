//! Evaluates an expression for one row.
//!
//! The evaluation is recursive, with up to [`EXPR_DEPTH_MAX`](crate::parse::text::EXPR_DEPTH_MAX) levels.
//! Each level has a stack frame of [`Expr::eval`], so that function stays small and only calls other
//! functions.

use crate::expr::function::{Function, TEXT_BYTES_MAX, letters, too_long};
use crate::expr::{Arith, Bits, Checks, Comparison, Expr, Row, Target, out_of_range, truncated};
use crate::select::sub::Answered;
use plait_store::value::moment::NONE;
use plait_store::{ColumnType, Datum, Decimal, Error, Fit, Moment, Number};
use std::cmp::Ordering;

type Evaluated<'a> = Result<Datum<'a>, Error>;

impl Expr {
    pub fn eval<'a>(&'a self, row: Row<'a>, checks: &Checks) -> Evaluated<'a> {
        checks.steps(1);
        match self {
            Expr::Const(datum) => Ok(borrow(datum)),
            Expr::Column(at) => Ok(Datum::of(&row.cells[*at])),
            Expr::Aggregate(at) => Ok(borrow(&row.aggregates[*at])),
            Expr::And(parts) => fold(parts, false, row, checks),
            Expr::Or(parts) => fold(parts, true, row, checks),
            Expr::Xor(pair) => with_pair(pair, row, checks, xor),
            Expr::Compare(how, pair) => {
                with_pair(pair, row, checks, |a, b, checks| compare(*how, a, b, checks))
            }
            Expr::Arith(how, pair) => with_pair(pair, row, checks, |a, b, checks| arith(*how, a, b, checks)),
            Expr::Bits(how, pair) => with_pair(pair, row, checks, |a, b, checks| bits(*how, a, b, checks)),
            Expr::Not(part) => with(part, row, checks, not),
            Expr::Negate(part) => with(part, row, checks, negate),
            Expr::Invert(part) => with(part, row, checks, invert),
            Expr::IsNull(part) => with(part, row, checks, |datum, _| Ok(Datum::truth(datum.is_null()))),
            Expr::Is(want, part) => {
                with(part, row, checks, |datum, checks| Ok(Datum::truth(checks.truth(datum)? == Some(*want))))
            }
            Expr::Cast(target, part) => {
                with(part, row, checks, |datum, checks| cast(*target, datum, checks).map(Datum::into_owned))
            }
            Expr::In(parts) => is_in(parts, row, checks),
            Expr::Between(parts) => between(parts, row, checks),
            Expr::Like { text, pattern, escape } => is_like(text, pattern, *escape, row, checks),
            Expr::Case { operand, arms, other } => {
                case(operand.as_deref(), arms, other.as_deref(), row, checks)
            }
            Expr::Call(function, args) => called(function, args, row, checks),
            Expr::Outer(_) => unreachable!("a subquery is bound to a row before it runs"),
            Expr::Sub(at, _) => match &row.subs[*at] {
                Answered::One(datum) => Ok(borrow(datum)),
                _ => unreachable!("a subquery has run before its answer is asked for"),
            },
            Expr::InSub(sought, at) => in_sub(sought, *at, row, checks),
        }
    }
}

fn with<'a>(
    part: &'a Expr,
    row: Row<'a>,
    checks: &Checks,
    of: impl FnOnce(&Datum, &Checks) -> Evaluated<'static>,
) -> Evaluated<'a> {
    of(&part.eval(row, checks)?, checks)
}

fn with_pair<'a>(
    pair: &'a [Expr; 2],
    row: Row<'a>,
    checks: &Checks,
    of: impl FnOnce(&Datum, &Datum, &Checks) -> Evaluated<'static>,
) -> Evaluated<'a> {
    let left = pair[0].eval(row, checks)?;
    of(&left, &pair[1].eval(row, checks)?, checks)
}

fn xor(a: &Datum, b: &Datum, checks: &Checks) -> Evaluated<'static> {
    let (a, b) = (checks.truth(a)?, checks.truth(b)?);
    Ok(a.zip(b).map_or(Datum::Null, |(a, b)| Datum::truth(a != b)))
}

fn not(datum: &Datum, checks: &Checks) -> Evaluated<'static> {
    Ok(checks.truth(datum)?.map_or(Datum::Null, |yes| Datum::truth(!yes)))
}

fn invert(datum: &Datum, checks: &Checks) -> Evaluated<'static> {
    Ok(checks.number(datum)?.map_or(Datum::Null, |n| Datum::unsigned(!word(n))))
}

fn is_in<'a>(parts: &'a [Expr], row: Row<'a>, checks: &Checks) -> Evaluated<'a> {
    let sought = parts[0].eval(row, checks)?;
    if let [_, only] = parts {
        return compare(Comparison::Eq, &sought, &only.eval(row, checks)?, checks);
    }
    let mut unknown = sought.is_null();
    for part in &parts[1..] {
        match checks.compare(&sought, &part.eval(row, checks)?)? {
            Some(Ordering::Equal) => return Ok(Datum::truth(true)),
            Some(_) => {}
            None => unknown = true,
        }
    }
    Ok(if unknown { Datum::Null } else { Datum::truth(false) })
}

fn in_sub<'a>(sought: &'a Expr, at: usize, row: Row<'a>, checks: &Checks) -> Evaluated<'a> {
    let sought = sought.eval(row, checks)?;
    let Answered::List(list) = &row.subs[at] else {
        unreachable!("a subquery has run before its answer is asked for")
    };
    let found = match list.has(&sought) {
        Ok(found) => found,
        Err(values) => {
            let mut found = (!list.has_null()).then_some(false);
            for value in values {
                if checks.compare(&sought, value)? == Some(Ordering::Equal) {
                    found = Some(true);
                    break;
                }
            }
            found
        }
    };
    Ok(found.map_or(Datum::Null, Datum::truth))
}

fn between<'a>(parts: &'a [Expr; 3], row: Row<'a>, checks: &Checks) -> Evaluated<'a> {
    let datum = parts[0].eval(row, checks)?;
    let low = compare_all(Comparison::MoreEq, &datum, &parts[1].eval(row, checks)?, checks)?.is_true();
    let high = compare_all(Comparison::LessEq, &datum, &parts[2].eval(row, checks)?, checks)?.is_true();
    Ok(match (low, high) {
        (Some(false), _) | (_, Some(false)) => Datum::truth(false),
        (Some(true), Some(true)) => Datum::truth(true),
        _ => Datum::Null,
    })
}

fn is_like<'a>(
    text: &'a Expr,
    pattern: &'a Expr,
    escape: Option<char>,
    row: Row<'a>,
    checks: &Checks,
) -> Evaluated<'a> {
    let (mut text, mut pattern) = (text.eval(row, checks)?, pattern.eval(row, checks)?);
    if [&text, &pattern].iter().any(|side| matches!(side, Datum::Bytes(_))) {
        (text, pattern) = (letters(&text), letters(&pattern));
    }
    Ok(match (text.to_text(), pattern.to_text()) {
        (Some(text), Some(pattern)) => {
            let (found, steps) = steps_of_like(&text, &pattern, escape);
            checks.steps(steps / 4);
            let (got, max) = (steps as u64, LIKE_STEPS_MAX as u64);
            let found = found.ok_or(Error::TooLarge { what: "the number of steps of one LIKE", got, max })?;
            Datum::truth(found)
        }
        _ => Datum::Null,
    })
}

fn case<'a>(
    operand: Option<&'a Expr>,
    arms: &'a [(Expr, Expr)],
    other: Option<&'a Expr>,
    row: Row<'a>,
    checks: &Checks,
) -> Evaluated<'a> {
    let operand = operand.map(|part| part.eval(row, checks)).transpose()?;
    for (when, then) in arms {
        let when = when.eval(row, checks)?;
        let fits = match &operand {
            Some(operand) => checks.compare(operand, &when)? == Some(Ordering::Equal),
            None => checks.truth(&when)? == Some(true),
        };
        if fits {
            return then.eval(row, checks);
        }
    }
    other.map_or(Ok(Datum::Null), |other| other.eval(row, checks))
}

fn called<'a>(function: &Function, args: &'a [Expr], row: Row<'a>, checks: &Checks) -> Evaluated<'a> {
    let mut values = Vec::with_capacity(args.len());
    for arg in args {
        let value = arg.eval(row, checks)?;
        checks.reads(value.bytes());
        values.push(value);
    }
    let made = function.of(&values, checks)?;
    let bytes = match &made {
        Datum::Text(text) => text.len(),
        Datum::Bytes(bytes) => bytes.len(),
        _ => return Ok(made),
    };
    checks.made(bytes)?;
    Ok(if bytes > TEXT_BYTES_MAX { too_long(&function.name.to_lowercase(), checks) } else { made })
}

fn borrow<'a>(datum: &'a Datum<'static>) -> Datum<'a> {
    match datum {
        Datum::Text(text) => Datum::text(&**text),
        Datum::Bytes(bytes) => Datum::Bytes((&**bytes).into()),
        other => other.clone(),
    }
}

/// Evaluates AND (`ends` is false) or OR (`ends` is true). Stops at the first operand that equals `ends`.
fn fold<'a>(parts: &'a [Expr], ends: bool, row: Row<'a>, checks: &Checks) -> Result<Datum<'a>, Error> {
    let mut unknown = false;
    for part in parts {
        match checks.truth(&part.eval(row, checks)?)? {
            Some(truth) if truth == ends => return Ok(Datum::truth(ends)),
            Some(_) => {}
            None => unknown = true,
        }
    }
    Ok(if unknown { Datum::Null } else { Datum::truth(!ends) })
}

/// Compares two values using only their displayed digits, as MariaDB does. So `1/3 = 0.3333` is true.
pub fn compare(how: Comparison, a: &Datum, b: &Datum, checks: &Checks) -> Result<Datum<'static>, Error> {
    compare_all(how, &a.shown(), &b.shown(), checks)
}

fn compare_all(how: Comparison, a: &Datum, b: &Datum, checks: &Checks) -> Result<Datum<'static>, Error> {
    if how == Comparison::Same && (a.is_null() || b.is_null()) {
        return Ok(Datum::truth(a.is_null() && b.is_null()));
    }
    let Some(order) = checks.compare(a, b)? else { return Ok(Datum::Null) };
    Ok(Datum::truth(match how {
        Comparison::Eq | Comparison::Same => order.is_eq(),
        Comparison::NotEq => order.is_ne(),
        Comparison::Less => order.is_lt(),
        Comparison::LessEq => order.is_le(),
        Comparison::More => order.is_gt(),
        Comparison::MoreEq => order.is_ge(),
    }))
}

impl Arith {
    pub fn sign(self) -> &'static str {
        match self {
            Arith::Add => "+",
            Arith::Sub => "-",
            Arith::Mul => "*",
            Arith::Div => "/",
            Arith::Whole => "DIV",
            Arith::Rem => "%",
        }
    }
}

pub fn arith(how: Arith, a: &Datum, b: &Datum, checks: &Checks) -> Result<Datum<'static>, Error> {
    let (Some(x), Some(y)) = (checks.number(a)?, checks.number(b)?) else { return Ok(Datum::Null) };
    let shown =
        || format!("{} {} {}", a.to_text().unwrap_or_default(), how.sign(), b.to_text().unwrap_or_default());
    if matches!(how, Arith::Div | Arith::Whole | Arith::Rem) && is_zero(y) {
        checks.doubt(1365, "22012", || "Division by 0".to_owned())?;
        return Ok(Datum::Null);
    }
    if let (Number::Int(x), Number::Int(y)) = (x, y) {
        let done = match how {
            Arith::Add => x.checked_add(y),
            Arith::Sub => x.checked_sub(y),
            Arith::Mul => x.checked_mul(y),
            Arith::Whole => x.checked_div(y),
            Arith::Rem => Some(x.wrapping_rem(y)),
            Arith::Div => {
                let quotient = Decimal::from(x).div(Decimal::from(y));
                return quotient.map(Datum::Dec).ok_or_else(|| out_of_range("DECIMAL", &shown()));
            }
        };
        return done.map(Datum::Int).ok_or_else(|| out_of_range("BIGINT", &shown()));
    }
    if let (Some(x), Some(y)) = (x.to_decimal(), y.to_decimal()) {
        let done = match how {
            Arith::Add => x.add(y),
            Arith::Sub => x.sub(y),
            Arith::Mul => x.mul(y),
            Arith::Div => x.div(y),
            Arith::Rem => x.rem(y),
            Arith::Whole => {
                let whole = x.div_whole(y).and_then(|n| i64::try_from(n).ok());
                return whole.map(Datum::Int).ok_or_else(|| out_of_range("BIGINT", &shown()));
            }
        };
        return done.map(Datum::Dec).ok_or_else(|| out_of_range("DECIMAL", &shown()));
    }
    let (x, y) = (x.to_f64(), y.to_f64());
    let done = match how {
        Arith::Add => x + y,
        Arith::Sub => x - y,
        Arith::Mul => x * y,
        Arith::Div => x / y,
        Arith::Rem => x % y,
        Arith::Whole => {
            let whole = Number::Double((x / y).trunc()).to_i64();
            return whole.map(Datum::Int).ok_or_else(|| out_of_range("BIGINT", &shown()));
        }
    };
    if done.is_finite() { Ok(Datum::Double(done)) } else { Err(out_of_range("DOUBLE", &shown())) }
}

fn is_zero(n: Number) -> bool {
    match n {
        Number::Int(n) => n == 0,
        Number::Dec(n) => n.is_zero(),
        Number::Double(n) => n == 0.0,
    }
}

fn negate(datum: &Datum, checks: &Checks) -> Result<Datum<'static>, Error> {
    Ok(match checks.number(datum)? {
        None => Datum::Null,
        // -2^63 has no positive counterpart, so it becomes a decimal.
        Some(Number::Int(n)) => n.checked_neg().map_or(Datum::Dec(Decimal::from(n).neg()), Datum::Int),
        // 2^63 does not fit an integer, but its negative does.
        Some(Number::Dec(n)) => match n.neg().as_whole().map(i64::try_from) {
            Some(Ok(i64::MIN)) if n.scale() == 0 => Datum::Int(i64::MIN),
            _ => Datum::Dec(n.neg()),
        },
        Some(Number::Double(n)) => Datum::Double(-n),
    })
}

/// Converts to 64 bits without a sign, as MySQL's bit operators do.
pub fn word(n: Number) -> u64 {
    match n {
        Number::Int(n) => n as u64,
        Number::Dec(n) => {
            let whole = n.round(0).whole();
            i64::try_from(whole).map_or_else(|_| u64::try_from(whole).unwrap_or(u64::MAX), |n| n as u64)
        }
        Number::Double(n) if n < 0.0 => n.round() as i64 as u64,
        Number::Double(n) => n.round() as u64,
    }
}

fn bits(how: Bits, a: &Datum, b: &Datum, checks: &Checks) -> Evaluated<'static> {
    let (Some(a), Some(b)) = (checks.number(a)?, checks.number(b)?) else { return Ok(Datum::Null) };
    let (a, b) = (word(a), word(b));
    let shift = u32::try_from(b).unwrap_or(u32::MAX);
    Ok(Datum::unsigned(match how {
        Bits::And => a & b,
        Bits::Or => a | b,
        Bits::Xor => a ^ b,
        Bits::Left => a.checked_shl(shift).unwrap_or(0),
        Bits::Right => a.checked_shr(shift).unwrap_or(0),
    }))
}

fn cast<'a>(target: Target, datum: &'a Datum<'a>, checks: &Checks) -> Result<Datum<'a>, Error> {
    if datum.is_null() {
        return Ok(Datum::Null);
    }
    let cut = |kind: &str| checks.doubt(1292, "22007", || truncated(kind, datum));
    Ok(match target {
        Target::Signed | Target::Unsigned => integer(target == Target::Signed, datum, checks)?,
        Target::Moment(kind) => {
            let found = Moment::of(datum, kind);
            if found.is_none_or(|(_, fit)| fit == Fit::Part) {
                cut("datetime")?;
            }
            found.and_then(|(moment, _)| moment.kept(kind)).map_or(Datum::Null, Datum::text)
        }
        Target::Digits(kind) => Moment::of(datum, kind).map_or(Datum::Null, |(moment, _)| {
            let digits = moment.digits();
            match kind {
                ColumnType::DateTime { digits: scale } | ColumnType::Timestamp { digits: scale }
                    if scale > 0 =>
                {
                    Datum::Dec(digits.round(scale))
                }
                _ => i64::try_from(digits.whole()).map_or(Datum::Null, Datum::Int),
            }
        }),
        Target::Compared(kind) => {
            let found = Moment::of(datum, kind);
            if found.is_none_or(|(_, fit)| fit == Fit::Part) {
                cut("datetime")?;
            }
            let none = if kind == ColumnType::Time { "00:00:00" } else { NONE };
            Datum::text(
                found.and_then(|(moment, _)| moment.compared(kind)).unwrap_or_else(|| none.to_owned()),
            )
        }
        Target::SameBits => checks.number(datum)?.map_or(Datum::Null, |n| Datum::Int(word(n) as i64)),
        Target::Scale(scale) => match datum {
            Datum::Int(n) => Datum::Dec(Decimal::from(*n).round(scale)),
            Datum::Dec(n) => Datum::Dec(n.showing(scale)),
            other => other.clone(),
        },
        Target::Text { chars_max } => {
            let text = match datum {
                Datum::Bytes(bytes) if std::str::from_utf8(bytes).is_err() => {
                    checks.warn("Warning", 1300, "Invalid utf8mb4 character string".to_owned());
                    readable(bytes).into()
                }
                _ => datum.to_text().unwrap_or_default(),
            };
            match chars_max.and_then(|max| text.char_indices().nth(max as usize)) {
                Some((at, _)) => {
                    cut(&format!("CHAR({})", chars_max.unwrap_or(0)))?;
                    Datum::text(text[..at].to_owned())
                }
                None => Datum::Text(text),
            }
        }
        Target::Bytes { bytes_max: None } => Datum::Bytes(datum.to_bytes().unwrap_or_default()),
        Target::Bytes { bytes_max: Some(length) } if length as usize > TEXT_BYTES_MAX => {
            too_long("cast_as_binary", checks)
        }
        Target::Bytes { bytes_max: Some(length) } => {
            let mut bytes = datum.to_bytes().unwrap_or_default().into_owned();
            if bytes.len() > length as usize {
                cut(&format!("BINARY({length})"))?;
            }
            bytes.resize(length as usize, 0);
            Datum::Bytes(bytes.into())
        }
        Target::Decimal { digits, scale } => decimal(digits, scale, datum, checks)?,
        Target::Double => checks.number(datum)?.map_or(Datum::Null, |n| Datum::Double(n.to_f64())),
    })
}

/// `CAST(x AS SIGNED)` and `CAST(x AS UNSIGNED)`.
fn integer<'a>(signed: bool, datum: &Datum<'_>, checks: &Checks) -> Evaluated<'a> {
    let cut = || checks.doubt(1292, "22007", || truncated("INTEGER", datum));
    // The exponent of a string is ignored: '1e3' becomes 1.
    let mantissa = match datum {
        Datum::Text(text) => text.split_once(['e', 'E']).map(|(before, _)| Datum::Text(before.into())),
        _ => None,
    };
    let datum = mantissa.as_ref().unwrap_or(datum);
    let exact = datum.exact();
    let Some((number, fit)) = exact.map(|n| (Number::Dec(n), Fit::Whole)).or(datum.to_number()) else {
        return Ok(Datum::Null);
    };
    // A number given as a string is truncated, not rounded: '1.9' becomes 1.
    let text = matches!(datum, Datum::Text(_) | Datum::Bytes(_));
    let whole = match number {
        Number::Int(n) => i128::from(n),
        Number::Dec(n) if text => n.whole(),
        Number::Dec(n) => n.round(0).whole(),
        Number::Double(n) if text => n.trunc() as i128,
        Number::Double(n) => n.round_ties_even() as i128,
    };
    if fit == Fit::Part || mantissa.is_some() || (text && exact.is_none_or(|n| n.as_whole().is_none())) {
        cut()?;
    }
    Ok(if signed && text && whole > 0 {
        // A string is parsed as an unsigned number, and then reinterpreted as signed.
        Datum::Int(u64::try_from(whole).unwrap_or(u64::MAX) as i64)
    } else if signed {
        Datum::Int(whole.clamp(i64::MIN.into(), i64::MAX.into()) as i64)
    } else if whole < 0 && !text && !matches!(number, Number::Int(_)) && !matches!(datum, Datum::Int(_)) {
        cut()?;
        Datum::Int(0)
    } else if whole < 0 {
        Datum::unsigned(whole.max(i64::MIN.into()) as i64 as u64)
    } else {
        Datum::unsigned(u64::try_from(whole).unwrap_or(u64::MAX))
    })
}

/// `CAST(x AS DECIMAL(digits, scale))`.
fn decimal<'a>(digits: u8, scale: u8, datum: &Datum<'_>, checks: &Checks) -> Evaluated<'a> {
    let number = match (datum.exact(), datum.to_number()) {
        (Some(n), _) => n,
        (None, Some((Number::Double(n), fit))) => {
            if fit == Fit::Part {
                checks.doubt(1292, "22007", || truncated("DECIMAL", datum))?;
            }
            // If the number does not fit a decimal, use a value that exceeds every allowed precision.
            let most = if n < 0.0 { i128::MIN + 1 } else { i128::MAX };
            Decimal::of_double(n, scale).unwrap_or(Decimal::new(most, 0))
        }
        _ => return Ok(Datum::Null),
    };
    let rounded = number.round(scale);
    let most = Decimal::new(10_i128.pow(digits.min(38).into()) - 1, scale);
    if rounded.scale() != scale || rounded.abs() > most {
        checks.doubt(1264, "22003", || "Out of range value for column 'CAST' at row 1".to_owned())?;
        return Ok(Datum::Dec(if number < Decimal::from(0_i64) { most.neg() } else { most }));
    }
    Ok(Datum::Dec(rounded))
}

/// Converts bytes to text; each invalid byte becomes `?`.
fn readable(bytes: &[u8]) -> String {
    let mut text = String::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        text.push_str(chunk.valid());
        text.extend(chunk.invalid().iter().map(|_| '?'));
    }
    text
}

/// Returns whether a text matches a pattern: `%` matches any number of characters, and `_` matches one. The
/// escape character (`\` by default) makes the next character literal. The search only backtracks to the
/// latest `%`.
pub fn like(text: &str, pattern: &str, escape: Option<char>) -> bool {
    steps_of_like(text, pattern, escape).0 == Some(true)
}

/// Maximum number of comparisons for one LIKE. Exceeding it fails with `TooLarge`. In the worst case, when
/// the start of the pattern repeats in the text, LIKE needs (text length × pattern length) comparisons.
const LIKE_STEPS_MAX: usize = 64 << 20;

/// As [`like`], but also returns the number of comparisons. `None` means that the limit was exceeded.
fn steps_of_like(text: &str, pattern: &str, escape: Option<char>) -> (Option<bool>, usize) {
    let mut steps = 0;
    let escape = escape.unwrap_or('\\');
    let mut text = text.chars();
    let mut pattern = pattern.chars();
    // Backtracking point: where to resume in the text and the pattern if the last `%` must match one more
    // character.
    let mut again: Option<(std::str::Chars, std::str::Chars)> = None;
    loop {
        steps += 1;
        if steps > LIKE_STEPS_MAX {
            return (None, steps);
        }
        let before = pattern.clone();
        let fits = match pattern.next() {
            None => text.as_str().is_empty(),
            Some('%') => {
                if pattern.as_str().is_empty() {
                    return (Some(true), steps);
                }
                again = Some((text.clone(), pattern.clone()));
                continue;
            }
            Some('_') => text.next().is_some(),
            Some(c) => {
                let want = if c == escape { pattern.next().unwrap_or(c) } else { c };
                text.next() == Some(want)
            }
        };
        if fits {
            if before.as_str().is_empty() {
                return (Some(true), steps);
            }
            continue;
        }
        let Some((rest, after)) = &mut again else { return (Some(false), steps) };
        if rest.next().is_none() {
            return (Some(false), steps);
        }
        (text, pattern) = (rest.clone(), after.clone());
    }
}
