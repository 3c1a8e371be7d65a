//! The state of one aggregate for one group.

use crate::bind::tree::{Aggregate, Fold};
use crate::execute::Stop;
use crate::execute::eval::{held, order, values};
use crate::execute::sort::push_keys;
use crate::function::operators::{Bits, word};
use crate::function::{Checks, TEXT_BYTES_MAX, json, out_of_range};
use plait_store::{Datum, Decimal, Error, Number, Value};
use std::cmp::Ordering;

#[derive(Debug)]
pub enum Tally {
    Count(i64),
    /// The number of values, and their sum.
    Sum(i64, Number),
    Best(Value),
    Bits(u64),
    /// The number of values, their mean, and the sum of the squares of their distances from it (Welford's method).
    Spread(f64, f64, f64),
    /// The pieces of a text, each behind its sort key, and their size in bytes.
    Pieces(Vec<(Vec<u8>, Vec<u8>)>, usize),
}

impl Tally {
    pub fn new(fold: &Fold) -> Tally {
        match fold {
            Fold::Count => Tally::Count(0),
            Fold::Sum | Fold::Avg => Tally::Sum(0, Number::Int(0)),
            Fold::Min | Fold::Max => Tally::Best(Value::Null),
            Fold::Bits(how) => Tally::Bits(if *how == Bits::And { u64::MAX } else { 0 }),
            Fold::Spread { .. } => Tally::Spread(0.0, 0.0, 0.0),
            Fold::Concat { .. } | Fold::JsonArray | Fold::JsonObject => Tally::Pieces(Vec::new(), 0),
        }
    }

    /// Adds a row. Returns by how many bytes the tally has grown.
    #[inline]
    pub fn add(&mut self, aggregate: &Aggregate, row: &[Value], mut checks: &Checks) -> Result<usize, Stop> {
        checks.steps(2);
        if let Tally::Count(count) = self {
            let present =
                |all, arg: &crate::expr::Expr| Ok::<_, Stop>(all && !arg.eval(row, &mut checks)?.is_null());
            *count += i64::from(aggregate.args.iter().try_fold(true, present)?);
            return Ok(0);
        }
        if let Tally::Pieces(pieces, bytes) = self {
            return add_piece(pieces, bytes, aggregate, row, checks);
        }
        let datum = aggregate.args[0].eval(row, &mut checks)?;
        if let (Tally::Sum(count, Number::Dec(sum)), Datum::Dec(n)) = (&mut *self, &datum)
            && sum.scale() == n.scale()
            && !(sum.hides() || n.hides())
            && let Some(units) = sum.units().zip(n.units()).and_then(|(a, b)| a.checked_add(b))
        {
            (*count, *sum) = (*count + 1, Decimal::new(units, n.scale()));
            return Ok(0);
        }
        if let Tally::Best(best) = self {
            let wins = if aggregate.fold == Fold::Min { Ordering::Less } else { Ordering::Greater };
            let order = order(&datum, &Datum::of(best), aggregate.args[0].ty.collation, checks)?;
            if datum.is_null() || order.is_some_and(|order| order != wins) {
                return Ok(0);
            }
            let grown = datum.bytes().saturating_sub(Datum::of(best).bytes());
            *best = held(datum);
            return Ok(grown);
        }
        let Some(number) = checks.number(&datum)? else { return Ok(0) };
        match (self, &aggregate.fold) {
            (Tally::Sum(count, sum), _) => (*count, *sum) = (*count + 1, plus(*sum, number)?),
            (Tally::Bits(bits), Fold::Bits(Bits::And)) => *bits &= word(number),
            (Tally::Bits(bits), Fold::Bits(Bits::Or)) => *bits |= word(number),
            (Tally::Bits(bits), _) => *bits ^= word(number),
            (Tally::Spread(count, mean, squares), _) => {
                let distance = number.to_f64() - *mean;
                *count += 1.0;
                *mean += distance / *count;
                *squares += distance * (number.to_f64() - *mean);
            }
            _ => unreachable!("the others were handled above"),
        }
        Ok(0)
    }

    /// The aggregate's value. `number` counts the groups from 1, for a warning.
    pub fn value(&mut self, aggregate: &Aggregate, number: usize, checks: &Checks) -> Result<Value, Error> {
        Ok(held(match (self, &aggregate.fold) {
            (Tally::Count(count), _) => Datum::Int(*count),
            (Tally::Sum(0, _), _) => Datum::Null,
            (Tally::Sum(count, sum), fold) => match (sum.to_decimal(), fold) {
                (None, Fold::Sum) => Datum::Double(sum.to_f64()),
                (None, _) => Datum::Double(sum.to_f64() / *count as f64),
                (Some(sum), Fold::Sum) => Datum::Dec(sum),
                (Some(sum), _) => Datum::Dec(
                    sum.div(Decimal::from(*count)).ok_or_else(|| out_of_range("DECIMAL", "avg()"))?,
                ),
            },
            (Tally::Best(best), _) => return Ok(best.clone()),
            (Tally::Bits(bits), _) => Datum::unsigned(*bits),
            (Tally::Spread(count, _, squares), Fold::Spread { sample, root }) => {
                let variance = *squares / (*count - f64::from(*sample));
                let known = *count > f64::from(*sample);
                if known {
                    Datum::Double(if *root { variance.sqrt() } else { variance })
                } else {
                    Datum::Null
                }
            }
            (Tally::Pieces(pieces, _), _) if pieces.is_empty() => Datum::Null,
            (Tally::Pieces(pieces, _), _) => joined(pieces, aggregate, number, checks)?,
            (Tally::Spread(..), _) => unreachable!("a tally is made for its fold"),
        }))
    }
}

#[inline]
fn plus(a: Number, b: Number) -> Result<Number, Error> {
    if let (Number::Int(a), Number::Int(b)) = (a, b)
        && let Some(sum) = a.checked_add(b)
    {
        return Ok(Number::Int(sum));
    }
    if let (Some(a), Some(b)) = (a.to_decimal(), b.to_decimal()) {
        return a.add(b).map(Number::Dec).ok_or_else(|| out_of_range("DECIMAL", "sum()"));
    }
    let sum = a.to_f64() + b.to_f64();
    if sum.is_finite() { Ok(Number::Double(sum)) } else { Err(out_of_range("DOUBLE", "sum()")) }
}

fn add_piece(
    pieces: &mut Vec<(Vec<u8>, Vec<u8>)>,
    bytes: &mut usize,
    aggregate: &Aggregate,
    row: &[Value],
    mut checks: &Checks,
) -> Result<usize, Stop> {
    let args = values(&aggregate.args, row, &mut checks)?;
    let json = |at: usize| json::quoted(&args[at], aggregate.args[at].ty.kind, aggregate.args[at].ty.form);
    let mut key = Vec::new();
    push_keys(&aggregate.order, row, checks, &mut key)?;
    let piece = match &aggregate.fold {
        Fold::Concat { .. } if args.iter().any(Datum::is_null) => return Ok(0),
        // What lies beyond the limit will be cut off.
        Fold::Concat { bytes_max, .. } if key.is_empty() && *bytes > *bytes_max => return Ok(0),
        Fold::Concat { .. } => {
            let shown = args.into_iter().zip(&aggregate.args).map(|(arg, it)| checks.local(arg, it.ty.kind));
            shown.flat_map(|arg| arg.to_bytes().unwrap_or_default().into_owned()).collect()
        }
        Fold::JsonArray => json(0)?.into_bytes(),
        _ => {
            let Some(name) = args[0].to_text() else {
                let message = "JSON documents may not contain NULL member names.".into();
                return Err(Error::Sql { code: 3158, state: "22032", message }.into());
            };
            let text = plait_store::ColumnType::Text { chars_max: 0 };
            key = name.as_bytes().to_vec();
            format!("{}: {}", json::quoted(&Datum::Text(name), text, Default::default())?, json(1)?)
                .into_bytes()
        }
    };
    let grown = key.len() + piece.len() + 64;
    checks.reads(grown);
    *bytes += piece.len();
    pieces.push((key, piece));
    Ok(grown)
}

fn joined(
    pieces: &mut Vec<(Vec<u8>, Vec<u8>)>,
    aggregate: &Aggregate,
    number: usize,
    checks: &Checks,
) -> Result<Datum<'static>, Error> {
    checks.steps(8 * pieces.len());
    // As in MySQL, the later of two rows that ORDER BY does not tell apart comes first.
    if !aggregate.order.is_empty() {
        pieces.reverse();
    }
    pieces.sort_by(|a, b| a.0.cmp(&b.0));
    let (ends, separator, max) = match &aggregate.fold {
        Fold::Concat { separator, bytes_max } => {
            (["", ""], separator.as_str(), TEXT_BYTES_MAX.min(*bytes_max))
        }
        Fold::JsonArray => (["[", "]"], ", ", TEXT_BYTES_MAX),
        _ => {
            // Of members with the same name, the last one counts.
            pieces.reverse();
            pieces.dedup_by(|a, b| a.0 == b.0);
            pieces.reverse();
            (["{", "}"], ", ", TEXT_BYTES_MAX)
        }
    };
    let mut all = ends[0].as_bytes().to_vec();
    for (at, (_, piece)) in pieces.iter().enumerate() {
        if all.len() > max {
            break;
        }
        all.extend_from_slice(if at == 0 { b"" } else { separator.as_bytes() });
        all.extend_from_slice(piece);
    }
    all.extend_from_slice(ends[1].as_bytes());
    if all.len() > max {
        if !ends[0].is_empty() {
            return crate::function::too_long("json_arrayagg", checks);
        }
        checks.doubt(1260, "HY000", || format!("Row {number} was cut by GROUP_CONCAT()"))?;
        all.truncate(max);
    }
    if ends[0].is_empty() && aggregate.args.iter().any(|arg| arg.ty.is_bytes()) {
        return Ok(Datum::Bytes(all.into()));
    }
    Ok(Datum::text(all.utf8_chunks().next().map_or("", |chunk| chunk.valid()).to_owned()))
}
