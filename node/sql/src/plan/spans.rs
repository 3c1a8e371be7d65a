//! Turns an access path into the keys to read, once the values of its operands are known.
//!
//! Invariant: the spans are sorted, do not overlap, and contain every row that meets the path's conditions. They may
//! contain more: an operand that the key cannot express narrows nothing.

use crate::execute::held::VEC_BYTES;
use crate::expr::Expr;
use crate::function::like;
use crate::plan::access::{How, Path, starts};
use plait_store::index::prefixed;
use plait_store::{
    Column, ColumnType, Datum, Decimal, Moment, Real, Starts, TableInfo, Value, is_moment, key,
};

/// The values of several columns are combined into this many spans at most.
pub const SPANS_MAX: usize = 10_000;
/// The keys for all spellings of a path's texts may take this many bytes. Further texts narrow nothing.
const SPELLINGS_BYTES_MAX: usize = 8 << 20;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Span {
    /// One complete primary key.
    Point(Vec<u8>),
    /// The keys from the first on and before the second. `None` means to the end.
    Range(Vec<u8>, Option<Vec<u8>>),
}

impl Span {
    pub fn start(&self) -> &[u8] {
        let (Span::Point(start) | Span::Range(start, _)) = self;
        start
    }

    pub fn contains(&self, key: &[u8]) -> bool {
        match self {
            Span::Point(point) => point == key,
            Span::Range(from, to) => &from[..] <= key && to.as_deref().is_none_or(|to| key < to),
        }
    }

    fn into_ends(self) -> Ends {
        match self {
            Span::Point(point) => {
                let after = key::after(&point);
                (point, Some(after))
            }
            Span::Range(from, to) => (from, to),
        }
    }
}

/// An operand as a value of a key's column.
enum Meant {
    Exactly(Value),
    /// The operand lies between this value of the column and the next.
    After(Value),
    /// The comparison orders values otherwise than the key does.
    Unclear,
}

fn meant(column: &Column, datum: &Datum) -> Meant {
    let exact = || match datum {
        // Some comparisons use only the digits that a quotient shows, and others use all.
        Datum::Dec(n) if n.hides() => None,
        Datum::Double(n) if n.fract() == 0.0 && n.abs() < 9e15 => Some(Decimal::from(*n as i64)),
        other => other.exact(),
    };
    let whole =
        |make: fn(i128) -> Option<Value>| match exact().map(|n| (n.as_whole().is_some(), make(n.floor()))) {
            Some((true, Some(value))) => Meant::Exactly(value),
            Some((false, Some(value))) => Meant::After(value),
            _ => Meant::Unclear,
        };
    match (column.kind, datum) {
        (ColumnType::Int { .. }, Datum::Int(n)) | (ColumnType::UInt { .. }, Datum::Int(n @ 0..)) => {
            Meant::Exactly(Value::Int(*n))
        }
        (ColumnType::Int { .. }, _) => whole(|n| i64::try_from(n).ok().map(Value::Int)),
        (ColumnType::UInt { .. }, _) => whole(|n| u64::try_from(n).ok().map(Value::unsigned)),
        (ColumnType::Decimal { .. }, Datum::Double(_)) => Meant::Unclear,
        (ColumnType::Decimal { scale, .. }, _) => match exact().map(|n| (n, n.round(scale))) {
            Some((n, rounded)) if rounded == n && rounded.scale() == scale => {
                Meant::Exactly(Value::Dec(rounded))
            }
            _ => Meant::Unclear,
        },
        (ColumnType::Double, Datum::Dec(n)) if n.hides() => Meant::Unclear,
        (ColumnType::Double, Datum::Int(_) | Datum::Dec(_) | Datum::Double(_)) => {
            let number = datum.to_number().and_then(|(number, _)| Real::new(number.to_f64()));
            number.map_or(Meant::Unclear, |n| Meant::Exactly(Value::Double(n)))
        }
        // An operand that is compared with a date has already got the column's format.
        (kind, Datum::Text(text))
            if is_moment(kind) && (!kind.is_time() || Moment::parse(text, kind).is_some()) =>
        {
            Meant::Exactly(Value::Text(text.to_string()))
        }
        (ColumnType::Text { .. }, Datum::Text(text)) => Meant::Exactly(Value::Text(text.to_string())),
        (ColumnType::Text { .. }, Datum::Bytes(bytes)) if bytes.is_ascii() => {
            Meant::Exactly(Value::Text(String::from_utf8_lossy(bytes).into_owned()))
        }
        (ColumnType::Bytes { .. }, Datum::Text(_) | Datum::Bytes(_)) => {
            Meant::Exactly(Value::Bytes(datum.to_bytes().unwrap_or_default().into_owned()))
        }
        _ => Meant::Unclear,
    }
}

/// Evaluates an operand. `None` means that it has no value, and narrows nothing.
pub type Evaluate<'a, 'r, E> = &'a mut dyn FnMut(&'r Expr) -> Result<Option<Datum<'r>>, E>;

/// The key and the only span of a path that compares integer columns with integers in the row, as most joins do. `None` for
/// any other path.
#[inline]
pub fn of_integers(path: &Path, info: &TableInfo, row: &[Value]) -> Option<(Option<usize>, Span)> {
    if path.equal.is_empty() || path.skips || !path.bounds.is_empty() || !path.any.is_empty() {
        return None;
    }
    let mut start = Vec::with_capacity(9 * path.equal.len());
    for (restriction, part) in path.equal.iter().zip(path.parts(info)) {
        let [operand] = &restriction.operands[..] else { return None };
        match (info.def.columns[part.column].kind, &row[operand.as_column()?]) {
            (ColumnType::Int { .. }, value @ Value::Int(_))
            | (ColumnType::UInt { .. }, value @ Value::Int(0..)) => key::push(&mut start, value),
            _ => return None,
        }
    }
    let is_point = path.index.is_none() && path.equal.len() == info.primary.len();
    Some((path.index, if is_point { Span::Point(start) } else { range(start, &[], None)? }))
}

/// The spans of a path. If it skips the key's first column, `firsts` has the encoded values of that column.
pub fn spans<'r, E>(
    path: &'r Path,
    info: &TableInfo,
    firsts: Vec<Vec<u8>>,
    evaluate: Evaluate<'_, 'r, E>,
) -> Result<Vec<Span>, E> {
    spans_within(path, info, firsts, evaluate, &mut { SPELLINGS_BYTES_MAX })
}

/// `room` has the bytes that are left for the spellings of texts.
fn spans_within<'r, E>(
    path: &'r Path,
    info: &TableInfo,
    firsts: Vec<Vec<u8>>,
    evaluate: Evaluate<'_, 'r, E>,
    room: &mut usize,
) -> Result<Vec<Span>, E> {
    let mut all: Option<Vec<Ends>> = None;
    for paths in &path.any {
        let mut each = Vec::with_capacity(paths.len());
        for path in paths.iter() {
            each.extend(
                spans_within(path, info, Vec::new(), evaluate, room)?.into_iter().map(Span::into_ends),
            );
        }
        let each = united(each);
        all = Some(if let Some(all) = all { common(&all, &each) } else { each });
    }
    if let Some(all) = all {
        let is_point = |from: &[u8], to: &[u8]| path.index.is_none() && to.strip_suffix(&[0]) == Some(from);
        let span = |(from, to): Ends| match to {
            Some(to) if is_point(&from, &to) => Span::Point(from),
            to => Span::Range(from, to),
        };
        return Ok(all.into_iter().map(span).collect());
    }
    let parts = path.restricted(info);
    let mut prefixes = if path.skips { firsts } else { vec![Vec::with_capacity(10 * path.equal.len() + 11)] };
    for (restriction, part) in path.equal.iter().zip(parts) {
        let column = &info.def.columns[part.column];
        let push = |key: &mut Vec<u8>, value: Value| {
            key::push_as(key, &prefixed(value, part.prefix), column.order())
        };
        let (mut values, mut sole) = (Vec::new(), false);
        for operand in &restriction.operands {
            let Some(datum) = evaluate(operand)? else { return Ok(all_behind(prefixes)) };
            let value = match (&datum, restriction.how) {
                (Datum::Null, How::Among { null: true }) => Value::Null,
                (Datum::Null, _) => continue,
                _ => match meant(column, &datum) {
                    Meant::Exactly(Value::Text(text)) if starts(info, part) == Starts::Listed => {
                        for start in column.order().start_keys(&text, part.prefix) {
                            let bytes = prefixes.len() * 2 * (VEC_BYTES + start.len());
                            let Some(left) = room.checked_sub(bytes) else { return Ok(all_behind(prefixes)) };
                            *room = left;
                            values.push(start);
                        }
                        continue;
                    }
                    Meant::Exactly(value) => value,
                    Meant::After(_) => continue,
                    Meant::Unclear => return Ok(all_behind(prefixes)),
                },
            };
            if restriction.operands.len() == 1 {
                prefixes.iter_mut().rev().skip(1).for_each(|prefix| push(prefix, value.clone()));
                prefixes.last_mut().into_iter().zip([value]).for_each(|(prefix, value)| push(prefix, value));
                sole = true;
            } else {
                values.push(Vec::new());
                values.last_mut().into_iter().zip([value]).for_each(|(key, value)| push(key, value));
            }
        }
        if !sole {
            values.sort_unstable();
            values.dedup();
            prefixes = prefixes
                .iter()
                .flat_map(|prefix| values.iter().map(move |it| [&prefix[..], it].concat()))
                .collect();
        }
    }
    if path.index.is_none()
        && !path.equal.is_empty()
        && path.equal.len() + usize::from(path.skips) == info.primary.len()
    {
        return Ok(prefixes.into_iter().map(Span::Point).collect());
    }
    let Some((from, to)) = bounds(path, info, evaluate)? else { return Ok(Vec::new()) };
    Ok(prefixes.into_iter().filter_map(|prefix| range(prefix, &from, to.as_deref())).collect())
}

/// The spans of all keys that begin with one of these prefixes.
fn all_behind(prefixes: Vec<Vec<u8>>) -> Vec<Span> {
    prefixes.into_iter().filter_map(|prefix| range(prefix, &[], None)).collect()
}

/// The first key of a span and the key behind it, or what follows a prefix in them.
type Ends = (Vec<u8>, Option<Vec<u8>>);

/// Sorts spans, and joins those that overlap.
fn united(mut spans: Vec<Ends>) -> Vec<Ends> {
    spans.sort_unstable();
    spans.dedup_by(|(from, to), (_, end)| {
        let overlaps = end.as_ref().is_none_or(|end| *from <= *end);
        if overlaps {
            *end = end.take().zip(to.take()).map(|(a, b)| a.max(b));
        }
        overlaps
    });
    spans
}

/// The keys that are in both of two sorted lists of spans.
fn common(mut a: &[Ends], mut b: &[Ends]) -> Vec<Ends> {
    let mut both = Vec::new();
    while let ([x, ..], [y, ..]) = (a, b) {
        let ends_first = x.1.as_ref().is_some_and(|x| y.1.as_ref().is_none_or(|y| x <= y));
        let (from, to) = ((&x.0).max(&y.0), if ends_first { &x.1 } else { &y.1 });
        if to.as_ref().is_none_or(|to| from < to) {
            both.push((from.clone(), to.clone()));
        }
        if ends_first { a = &a[1..] } else { b = &b[1..] }
    }
    both
}

/// The bounds of the column behind those that have values; `None` if no row can meet them.
fn bounds<'r, E>(path: &'r Path, info: &TableInfo, evaluate: Evaluate<'_, 'r, E>) -> Result<Option<Ends>, E> {
    let (mut from, mut to) = (Vec::new(), None::<Vec<u8>>);
    for restriction in &path.bounds {
        let part = path.restricted(info).nth(path.equal.len()).expect("a bound has its column");
        let column = &info.def.columns[part.column];
        if restriction.how == How::Present {
            from = from.max(key::past(&key::encode(&[Value::Null])));
            continue;
        }
        let Some(datum) = evaluate(&restriction.operands[0])? else { continue };
        if datum.is_null() {
            return Ok(None);
        }
        let encoded = |value: Value, past: bool| {
            let mut key = Vec::with_capacity(10);
            key::push_as(&mut key, &value, column.order());
            if past {
                key::push_past(&mut key);
            }
            key
        };
        let cut = part.prefix > 0;
        let (low, high) = match (restriction.how, meant(column, &datum)) {
            (How::Like(escape), _) => like_ends(column, &datum, escape, part.prefix).unzip(),
            (_, Meant::Unclear) => continue,
            // A key that has only the start of a value cannot leave out the lower bound itself.
            (How::Above { .. }, Meant::Exactly(value)) if cut => {
                let least = match value {
                    Value::Text(text) => Value::Text(column.order().least_start(&text, part.prefix)),
                    bytes => prefixed(bytes, part.prefix),
                };
                (Some(encoded(least, false)), None)
            }
            _ if cut && !column.order().sorts_starts_first() => continue,
            (How::Above { equal }, Meant::Exactly(value)) => (Some(encoded(value, !equal)), None),
            (How::Above { .. }, Meant::After(value)) => (Some(encoded(value, true)), None),
            (How::Below { equal }, Meant::Exactly(value)) => (None, Some(encoded(value, equal))),
            (How::Below { .. }, Meant::After(value)) => (None, Some(encoded(value, true))),
            (How::Among { .. } | How::Words(_) | How::Present, _) => unreachable!("these are no bounds"),
        };
        // NULL comes first in a key, and meets no bound.
        let low = low.or_else(|| column.nullable.then(|| encoded(Value::Null, true)));
        from = from.max(low.unwrap_or_default());
        to = to.into_iter().chain(high).min();
    }
    Ok(Some((from, to)))
}

/// The ends of the keys whose column may match a pattern of LIKE. The key has `chars` characters, or with 0 all.
fn like_ends(
    column: &Column,
    pattern: &Datum,
    escape: Option<char>,
    chars: u32,
) -> Option<(Vec<u8>, Vec<u8>)> {
    let Datum::Text(pattern) = pattern else { return None };
    let start = like::prefix(pattern, escape);
    if !matches!(column.kind, ColumnType::Text { .. }) {
        let mut from = Vec::new();
        let Value::Bytes(start) = prefixed(Value::Bytes(start.into_bytes()), chars) else { return None };
        key::push_bytes(&mut from, &start);
        // Without the two bytes that end a value, it is the start of all longer ones.
        from.truncate(from.len() - 2);
        let mut to = from.clone();
        let last =
            to.iter().rposition(|byte| *byte != 0xff).filter(|_| pattern.is_ascii() && !start.is_empty())?;
        to.truncate(last + 1);
        to[last] += 1;
        return Some((from, to));
    }
    let Value::Text(start) = prefixed(Value::Text(start), chars) else { return None };
    column.order().prefix_range(&start)
}

fn range(mut prefix: Vec<u8>, from: &[u8], to: Option<&[u8]>) -> Option<Span> {
    let to = match to {
        Some(to) => Some([&prefix[..], to].concat()),
        None if prefix.is_empty() => None,
        None => Some(key::past(&prefix)),
    };
    prefix.extend_from_slice(from);
    to.as_ref().is_none_or(|to| prefix < *to).then_some(Span::Range(prefix, to))
}
