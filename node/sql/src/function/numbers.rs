//! Functions of numbers.

use super::cast::with_scale;
use super::operators::{arith, word};
use super::types::{self, BIGINT, UBIGINT};
use super::{
    Arg, Arith, Cx, DOUBLE, Evaluate, Evaluated, Function, INT, Takes, Yields, chars, or_null, out_of_range,
    row,
};
use plait_store::{ColumnType, Datum, Decimal, Error, Number, SCALE_MAX};

pub static FUNCTIONS: &[Function] = &[
    numeric("ABS", 1, 1, Yields::By(|args| Ok(types::number(args[0].kind))), abs),
    numeric("CEIL", 1, 1, WHOLE, |a, c| whole(&a[0], c, |n| n.neg().floored().neg(), f64::ceil)),
    numeric("CEILING", 1, 1, WHOLE, |a, c| whole(&a[0], c, |n| n.neg().floored().neg(), f64::ceil)),
    numeric("FLOOR", 1, 1, WHOLE, |a, c| whole(&a[0], c, Decimal::floored, f64::floor)),
    numeric("MOD", 2, 2, REMAINDER, |a, c| arith(Arith::Rem, &a[0], &a[1], c)),
    numeric("ROUND", 1, 2, Yields::By(rounded), round),
    numeric("TRUNCATE", 2, 2, Yields::By(rounded), truncate),
    numeric("SIGN", 1, 1, INT, sign),
    numeric("PI", 0, 0, Yields::Kind(ColumnType::Decimal { digits: 7, scale: 6 }), |_, _| {
        Ok(Datum::Dec(Decimal::new(3_141_592_653_589_793, 15).showing(6)))
    }),
    numeric("POW", 2, 2, DOUBLE, power),
    numeric("POWER", 2, 2, DOUBLE, power),
    numeric("SQRT", 1, 1, DOUBLE, |a, c| real(a, c, |n, _| n.sqrt())),
    numeric("EXP", 1, 1, DOUBLE, |a, c| real(a, c, |n, _| n.exp())),
    numeric("LN", 1, 1, DOUBLE, |a, c| logarithm(a, c, |n, _| n.ln())),
    numeric("LOG", 1, 1, DOUBLE, |a, c| logarithm(a, c, |n, _| n.ln())),
    numeric("LOG", 2, 2, DOUBLE, |a, c| logarithm(a, c, |base, n| n.ln() / base.ln())),
    numeric("LOG2", 1, 1, DOUBLE, |a, c| logarithm(a, c, |n, _| n.log2())),
    numeric("LOG10", 1, 1, DOUBLE, |a, c| logarithm(a, c, |n, _| n.log10())),
    numeric("SIN", 1, 1, DOUBLE, |a, c| real(a, c, |n, _| n.sin())),
    numeric("COS", 1, 1, DOUBLE, |a, c| real(a, c, |n, _| n.cos())),
    numeric("TAN", 1, 1, DOUBLE, |a, c| real(a, c, |n, _| n.tan())),
    numeric("COT", 1, 1, DOUBLE, |a, c| real(a, c, |n, _| 1.0 / n.tan())),
    numeric("ASIN", 1, 1, DOUBLE, |a, c| real(a, c, |n, _| n.asin())),
    numeric("ACOS", 1, 1, DOUBLE, |a, c| real(a, c, |n, _| n.acos())),
    numeric("ATAN", 1, 1, DOUBLE, |a, c| real(a, c, |n, _| n.atan())),
    numeric("ATAN", 2, 2, DOUBLE, |a, c| real(a, c, f64::atan2)),
    numeric("ATAN2", 1, 2, DOUBLE, |a, c| real(a, c, f64::atan2)),
    numeric("DEGREES", 1, 1, DOUBLE, |a, c| real(a, c, |n, _| n.to_degrees())),
    numeric("RADIANS", 1, 1, DOUBLE, |a, c| real(a, c, |n, _| n.to_radians())),
    numeric("RAND", 0, 1, DOUBLE, rand).impure(),
    numeric("BIT_COUNT", 1, 1, INT, |a, c| {
        Ok(Datum::Int(word(or_null!(c.number(&a[0])?)).count_ones().into()))
    }),
    numeric("FORMAT", 2, 3, chars(450), format),
    numeric("BIN", 1, 1, chars(64), |a, _| convert(&a[0], 10, 2)),
    numeric("OCT", 1, 1, chars(64), |a, _| convert(&a[0], 10, 8)),
    row("CONV", 3, 3, chars(65), |a, c| convert(&a[0], or_null!(c.int(&a[1])?), or_null!(c.int(&a[2])?))),
];

/// `DIV` of floating-point numbers in a query. Like MySQL, it divides their decimal digits, so `0.3e0 DIV 0.1e0` is 3.
pub static DECIMAL_DIV: Function = numeric("DIV", 2, 2, INT, |args, cx| {
    let exact = |arg: &Datum, n: Number| {
        let digits = || Decimal::of_double(n.to_f64(), SCALE_MAX).filter(|it| it.to_f64() == n.to_f64());
        arg.exact().or_else(digits).map_or_else(|| n.into(), Datum::Dec)
    };
    let (a, b) = (or_null!(cx.number(&args[0])?), or_null!(cx.number(&args[1])?));
    arith(Arith::Whole, &exact(&args[0], a), &exact(&args[1], b), cx)
});

/// `DIV` of two exact numbers in a query, if one of them is unsigned. The result is unsigned too.
pub static UNSIGNED_DIV: Function = numeric("DIV", 2, 2, Yields::Kind(UBIGINT), |args, cx| {
    if let [Datum::Int(a @ 0..), Datum::Int(b @ 1..)] = args {
        return Ok(Datum::Int(a / b));
    }

    let (a, b) = (or_null!(args[0].exact()), or_null!(args[1].exact()));
    if b.is_zero() {
        return arith(Arith::Whole, &args[0], &args[1], cx);
    }

    let quotient = a.div_whole(b).and_then(|n| u64::try_from(n).ok());
    quotient.map(Datum::unsigned).ok_or_else(|| out_of_range("BIGINT UNSIGNED", &format!("{a} DIV {b}")))
});

const fn numeric(name: &'static str, min: usize, max: usize, yields: Yields, evaluate: Evaluate) -> Function {
    row(name, min, max, yields, evaluate).takes(Takes::Numbers)
}

const REMAINDER: Yields = Yields::By(|args| Ok(types::of_arith(Arith::Rem, args[0].kind, args[1].kind)));

const WHOLE: Yields = Yields::By(|args| {
    Ok(match args[0].kind {
        ColumnType::Decimal { digits, scale } if digits.saturating_sub(scale) < 18 => BIGINT,
        ColumnType::Decimal { digits, scale } => types::decimal(digits - scale + 1, 0),
        kind => types::number(kind),
    })
});

/// ROUND from version 7 of the rules on. For tens and hundreds, the older one first rounds to an integer.
pub static ROUND_ONCE: Function =
    numeric("ROUND", 1, 2, Yields::By(rounded), |a, c| match (&a[0], c.int(&a[1])?) {
        (Datum::Dec(n), Some(places @ ..0)) => {
            let whole = or_null!(n.rem(Decimal::from(1_i64)).and_then(|fraction| n.sub(fraction)));
            round(&[Datum::Dec(whole), Datum::Int(places)], c)
        }
        (_, places) => round(&[a[0].clone(), places.map_or(Datum::Null, Datum::Int)], c),
    });

fn rounded(args: &[Arg]) -> Result<ColumnType, Error> {
    let ColumnType::Decimal { digits, scale } = args[0].kind else { return Ok(types::number(args[0].kind)) };
    let places = args.get(1).map_or(Some(0), Arg::int).map_or(scale, |places| places.clamp(0, 30) as u8);
    Ok(types::decimal(digits.saturating_sub(scale) + 1, places))
}

fn abs<'a>(args: &[Datum<'a>], cx: &Cx) -> Evaluated<'a> {
    Ok(match cx.number(&args[0])? {
        None => Datum::Null,
        Some(Number::Int(n)) => match n.checked_abs() {
            Some(n) => Datum::Int(n),
            None => return Err(out_of_range("BIGINT", &format!("abs({n})"))),
        },
        Some(Number::Dec(n)) => Datum::Dec(n.abs()),
        Some(Number::Double(n)) => Datum::Double(n.abs()),
    })
}

fn whole<'a>(
    arg: &Datum<'a>,
    cx: &Cx,
    exact: impl Fn(Decimal) -> Decimal,
    double: impl Fn(f64) -> f64,
) -> Evaluated<'a> {
    Ok(match cx.number(arg)? {
        None => Datum::Null,
        Some(Number::Int(n)) => Datum::Int(n),
        Some(Number::Dec(n)) => {
            let n = exact(n);
            n.to_i64().map_or(Datum::Dec(n), Datum::Int)
        }
        Some(Number::Double(n)) => Datum::Double(double(n)),
    })
}

fn round<'a>(args: &[Datum<'a>], cx: &Cx) -> Evaluated<'a> {
    let places = cx.int_or(args.get(1), 0)?;
    let (Some(n), Some(places)) = (cx.number(&args[0])?, places) else { return Ok(Datum::Null) };
    let exact = |n: Decimal| match u8::try_from(places) {
        Ok(places) => n.round(places),
        Err(_) if places < 0 => n.round_left(places.unsigned_abs().min(70) as u32),
        Err(_) => n,
    };
    Ok(match n {
        Number::Int(n) if places >= 0 => Datum::Int(n),
        Number::Int(n) => match exact(Decimal::from(n)).to_i64() {
            Some(n) => Datum::Int(n),
            None => return Err(out_of_range("BIGINT", &format!("round({n},{places})"))),
        },
        Number::Dec(n) => in_scale(exact(n), cx),
        Number::Double(n) => Datum::Double(round_double(n, places)),
    })
}

/// A decimal with as many digits as the type of the call has, whatever the row's number of places is.
fn in_scale<'a>(n: Decimal, cx: &Cx) -> Datum<'a> {
    Datum::Dec(n.round(if let ColumnType::Decimal { scale, .. } = cx.call.yielded.kind { scale } else { 0 }))
}

fn round_double(n: f64, places: i64) -> f64 {
    let by = 10_f64.powi(places.clamp(-400, 400).abs() as i32);
    match if places < 0 { (n / by).round_ties_even() * by } else { (n * by).round_ties_even() / by } {
        rounded if rounded.is_finite() => rounded,
        _ if places < 0 && by.is_infinite() => 0.0,
        _ => n,
    }
}

fn truncate<'a>(args: &[Datum<'a>], cx: &Cx) -> Evaluated<'a> {
    let (Some(n), Some(places)) = (cx.number(&args[0])?, cx.int(&args[1])?) else {
        return Ok(Datum::Null);
    };
    if let Some(exact) = n.to_decimal() {
        // Rounds toward zero by subtracting the remainder.
        let digits = u8::try_from(places.max(0)).unwrap_or(SCALE_MAX).min(exact.scale());
        let step = match places {
            0.. => Some(Decimal::new(1, digits)),
            _ => Decimal::from(1_i64).shifted(places.unsigned_abs().min(100) as i32, 0),
        };
        let Some(step) = step else { return Ok(Datum::Int(0)) };
        let cut = exact.rem(step).and_then(|rest| exact.sub(rest)).map(|cut| cut.round(digits));
        return Ok(match (cut, n) {
            (Some(cut), Number::Int(_)) => cut.to_i64().map_or(Datum::Null, Datum::Int),
            (cut, _) => in_scale(or_null!(cut), cx),
        });
    }
    let (n, by) = (n.to_f64(), 10_f64.powi(places.clamp(-400, 400) as i32));
    Ok(Datum::Double(match (n * by).trunc() / by {
        // A double of this size has no digits that far behind the point.
        _ if places >= 0 && (n * by).abs() > 1e16 => n,
        cut if cut.is_finite() => cut + 0.0,
        // `places` is beyond the range of a double. The result is `n` if `places` is positive, and 0 if it is
        // negative.
        _ if places > 0 => n,
        _ => 0.0,
    }))
}

fn sign<'a>(args: &[Datum<'a>], cx: &Cx) -> Evaluated<'a> {
    Ok(cx.number(&args[0])?.map_or(Datum::Null, |n| {
        let n = n.to_f64();
        Datum::Int(i64::from(n > 0.0) - i64::from(n < 0.0))
    }))
}

/// Applies a function of one or two doubles; a missing second argument is 1. An undefined result is NULL.
fn real<'a>(args: &[Datum], cx: &Cx, of: impl Fn(f64, f64) -> f64) -> Evaluated<'a> {
    let x = or_null!(cx.number(&args[0])?).to_f64();
    let y = or_null!(cx.number(args.get(1).unwrap_or(&Datum::Int(1)))?).to_f64();
    match of(x, y) {
        n if n.is_nan() => Ok(Datum::Null),
        n if n.is_finite() => Ok(Datum::Double(n)),
        _ => {
            let shown: Vec<_> = args.iter().filter_map(Datum::to_text).collect();
            Err(out_of_range("DOUBLE", &format!("{}({})", cx.name(), shown.join(","))))
        }
    }
}

fn power<'a>(args: &[Datum<'a>], cx: &Cx) -> Evaluated<'a> {
    real(args, cx, |x, y| Some(x.powf(y)).filter(|n| !n.is_nan()).unwrap_or(f64::INFINITY))
}

fn logarithm<'a>(args: &[Datum], cx: &Cx, of: impl Fn(f64, f64) -> f64) -> Evaluated<'a> {
    let found =
        real(args, cx, |x, y| Some(of(x, y)).filter(|n| n.is_finite() && x > 0.0).unwrap_or(f64::NAN))?;
    if found.is_null() && !args.iter().any(Datum::is_null) {
        cx.doubt(3020, "2201E", || "Invalid argument for logarithm".to_owned())?;
    }
    Ok(found)
}

/// With a seed, the numbers are those of MySQL: one sequence for a constant seed, and the first number of a new
/// sequence otherwise.
fn rand<'a>(args: &[Datum<'a>], cx: &Cx) -> Evaluated<'a> {
    const MODULUS: u64 = 0x3fff_ffff;
    let Some(seed) = args.first() else {
        return Ok(Datum::Double((cx.draw() >> 11) as f64 / (1_u64 << 53) as f64));
    };
    let seed = cx.int(seed)?.unwrap_or(0) as u32;
    let first = u64::from(seed.wrapping_mul(0x10001).wrapping_add(55_555_555)) % MODULUS;
    let fresh = (first, u64::from(seed.wrapping_mul(0x1000_0001)) % MODULUS);
    let (mut sequences, call) = (cx.sequences.borrow_mut(), std::ptr::from_ref(cx.call).addr());
    let at = sequences.iter().position(|(known, _)| *known == call);
    let (a, b) =
        at.map(|at| sequences.swap_remove(at).1).filter(|_| cx.call.args[0].constant).unwrap_or(fresh);
    let a = (a * 3 + b) % MODULUS;
    sequences.push((call, (a, (a + b + 33) % MODULUS)));
    Ok(Datum::Double(a as f64 / MODULUS as f64))
}

/// `FORMAT(n, places, locale)`: a number with separators between the thousands.
fn format<'a>(args: &[Datum<'a>], cx: &Cx) -> Evaluated<'a> {
    let (n, places) = (or_null!(cx.number(&args[0])?), or_null!(cx.int(&args[1])?).clamp(0, 30));
    let (group, point) = match args.get(2).and_then(Datum::to_text).as_deref() {
        None | Some("en_US" | "en_GB") => (',', '.'),
        Some("de_DE") => ('.', ','),
        Some(other) => return Err(Error::Unsupported { what: format!("FORMAT with the locale {other}") }),
    };
    let exact = n.to_decimal().or_else(|| Decimal::of_double(round_double(n.to_f64(), places), places as u8));
    let exact = exact.map(|n| n.round(places as u8)).filter(|n| i64::from(n.scale()) == places);
    let plain = match exact {
        Some(n) => n.to_string(),
        None => with_scale(round_double(n.to_f64(), places) + 0.0, places as u8),
    };
    let (whole, fraction) = plain.split_once('.').unwrap_or((&plain, ""));
    let mut out = String::new();
    for (at, digit) in whole.char_indices() {
        out.push(digit);
        if digit != '-' && at + 1 < whole.len() && (whole.len() - at) % 3 == 1 {
            out.push(group);
        }
    }
    Ok(Datum::text(if fraction.is_empty() { out } else { format!("{out}{point}{fraction}") }))
}

/// Converts the digits at the start of a value to another base. A negative base means a signed number.
fn convert<'a>(arg: &Datum, from: i64, to: i64) -> Evaluated<'a> {
    let base = |base: i64| u32::try_from(base.unsigned_abs()).ok().filter(|base| (2..=36).contains(base));
    let (text, old, new) =
        (or_null!(arg.to_text().filter(|text| !text.is_empty())), or_null!(base(from)), or_null!(base(to)));
    let text = text.trim_start();
    let digits = text.strip_prefix(['-', '+']).unwrap_or(text).chars().map_while(|c| c.to_digit(old));
    let size = digits.fold(0_i128, |n, digit| (n * i128::from(old) + i128::from(digit)).min(1 << 64));
    let n = match if text.starts_with('-') { -size } else { size } {
        n if from < 0 => n.clamp(i64::MIN.into(), i64::MAX.into()) as u64,
        _ if size > u64::MAX.into() => u64::MAX,
        n => n as u64,
    };
    let negative = to < 0 && (n as i64) < 0;
    let (mut rest, mut out) = (if negative { n.wrapping_neg() } else { n }, Vec::new());
    while rest > 0 || out.is_empty() {
        out.extend(char::from_digit((rest % u64::from(new)) as u32, new).map(|c| c.to_ascii_uppercase()));
        rest /= u64::from(new);
    }
    out.extend(negative.then_some('-'));
    Ok(Datum::text(out.iter().rev().collect::<String>()))
}
