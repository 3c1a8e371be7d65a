//! Ranges of sorted sets, by rank, score or name.
//!
//! Each bound of a range lies between two members. So every kind of range is converted to a pair of ranks,
//! and the rest of the code is shared.

use super::sorted_sets::{remove, store, write};
use crate::args::{Args, any_float, int, is, range};
use crate::command::{Cx, Row, flag::*, row};
use crate::fail::{Done, Fail, SYNTAX};
use crate::sorted::Sorted;
use plait_wire::resp::Reply;
use std::ops::Range;

/// Complexity of the commands that return a range.
const RETURNS: &str = "O(log(N)+M), N: size of the sorted set, M: number of returned members";
/// Complexity of the commands that remove a range.
const REMOVES: &str = "O(log(N)+M), N: size of the sorted set, M: number of removed members";

pub(super) const ROWS: &[Row] = &[
    row("zrange", zrange, -4, READ).key().doc(
        "1.2.0",
        RETURNS,
        "Returns the members between two ranks, scores or names.",
    ),
    row("zrangestore", zrangestore, -5, WRITE | GROWS).keys(1, 2, 1).doc(
        "6.2.0",
        "O(log(N)+M), N: size of the sorted set, M: number of stored members",
        "Makes a sorted set of the members between two ranks, scores or names of another one.",
    ),
    row("zrevrange", zrevrange, -4, READ).key().doc(
        "1.2.0",
        RETURNS,
        "Returns the members between two ranks, in reverse order.",
    ),
    row("zrangebyscore", zrangebyscore, -4, READ).key().doc(
        "1.0.5",
        RETURNS,
        "Returns the members with scores between two numbers.",
    ),
    row("zrevrangebyscore", zrevrangebyscore, -4, READ).key().doc(
        "2.2.0",
        RETURNS,
        "Returns the members with scores between two numbers, in reverse order.",
    ),
    row("zrangebylex", zrangebylex, -4, READ).key().doc(
        "2.8.9",
        RETURNS,
        "Returns the members with names between two others, if all have the same score.",
    ),
    row("zrevrangebylex", zrevrangebylex, -4, READ).key().doc(
        "2.8.9",
        RETURNS,
        "Returns the members with names between two others in reverse order, if all have the same score.",
    ),
    row("zremrangebyrank", zremrangebyrank, 4, WRITE).key().doc(
        "2.0.0",
        REMOVES,
        "Removes the members between two ranks.",
    ),
    row("zremrangebyscore", zremrangebyscore, 4, WRITE).key().doc(
        "1.2.0",
        REMOVES,
        "Removes the members with scores between two numbers.",
    ),
    row("zremrangebylex", zremrangebylex, 4, WRITE).key().doc(
        "2.8.9",
        REMOVES,
        "Removes the members with names between two others, if all have the same score.",
    ),
];

/// A bound of a range: a position between two members, given by a score or a name.
#[derive(Debug, Clone, Copy)]
pub(super) enum Cut<T> {
    First,
    Before(T),
    After(T),
    Last,
}

impl<T: PartialOrd> Cut<T> {
    fn follows(self, member: T) -> bool {
        match self {
            Cut::First => false,
            Cut::Before(place) => member < place,
            Cut::After(place) => member <= place,
            Cut::Last => true,
        }
    }
}

/// A range of consecutive members of a sorted set.
#[derive(Debug, Clone, Copy)]
pub(super) enum Span<'a> {
    /// An inclusive range of ranks. Negative ranks count from the end.
    Ranks(i64, i64),
    Scores(Cut<f64>, Cut<f64>),
    Names(Cut<&'a [u8]>, Cut<&'a [u8]>),
}

/// Parses a bound of a score range, such as `5` (inclusive) or `(5` (exclusive).
fn score_cut(argument: &[u8], is_lower: bool) -> Result<Cut<f64>, Fail> {
    let inner = argument.strip_prefix(b"(");
    let text = inner.unwrap_or(argument);
    // Unlike a score, this number may have leading spaces and may be very large. An empty text means 0.
    let number = if text.is_empty() { Some(0.0) } else { any_float(text.trim_ascii_start()) };
    let number = number.ok_or(Fail::new("ERR min or max is not a float"))?;
    Ok(if inner.is_some() == is_lower { Cut::After(number) } else { Cut::Before(number) })
}

/// Parses a bound of a name range: `-`, `+`, `[name` (inclusive) or `(name` (exclusive).
fn name_cut(argument: &[u8], is_lower: bool) -> Result<Cut<&[u8]>, Fail> {
    Ok(match argument {
        b"-" => Cut::First,
        b"+" => Cut::Last,
        [sign @ (b'(' | b'['), name @ ..] => {
            if (*sign == b'(') == is_lower {
                Cut::After(name)
            } else {
                Cut::Before(name)
            }
        }
        _ => return Err(Fail::new("ERR min or max not valid string range item")),
    })
}

impl<'a> Span<'a> {
    pub(super) fn scores(min: &[u8], max: &[u8]) -> Result<Span<'a>, Fail> {
        Ok(Span::Scores(score_cut(min, true)?, score_cut(max, false)?))
    }

    pub(super) fn names(min: &'a [u8], max: &'a [u8]) -> Result<Span<'a>, Fail> {
        Ok(Span::Names(name_cut(min, true)?, name_cut(max, false)?))
    }

    /// The ranks of the members in this span.
    pub(super) fn ranks(self, sorted: &Sorted) -> Range<usize> {
        match self {
            Span::Ranks(first, last) => range(first, last, sorted.len()),
            Span::Scores(from, to) => {
                let count = |cut: Cut<f64>| sorted.count_below(|_, score| cut.follows(score));
                count(from)..count(to)
            }
            Span::Names(from, to) => {
                let count = |cut: Cut<&[u8]>| sorted.count_below(|name, _| cut.follows(name));
                count(from)..count(to)
            }
        }
    }
}

/// The kinds of ranges.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum By {
    Rank,
    Score,
    Name,
}

/// The parsed arguments of a range command.
#[derive(Debug)]
struct Query<'a> {
    span: Span<'a>,
    /// True if the result goes from the last member to the first one.
    reverse: bool,
    with_scores: bool,
    /// Number of members to skip at the beginning. `None` (a negative offset) skips all members.
    offset: Option<usize>,
    /// Maximum number of members; `None`: no maximum.
    limit: Option<usize>,
}

impl<'a> Query<'a> {
    /// Parses `min max [BYSCORE|BYLEX] [REV] [LIMIT offset count] [WITHSCORES]`. `BYSCORE` and `BYLEX` are
    /// accepted only if `by` is `None`, and `REV` only if `reverse` is `None`.
    fn read(args: Args<'a>, by: Option<By>, reverse: Option<bool>, stores: bool) -> Result<Query<'a>, Fail> {
        let (mut chosen, mut turned, mut with_scores, mut limits) = (by, reverse, false, (0, -1));
        let mut options = args.skip(2).iter();
        while let Some(word) = options.next() {
            match word {
                _ if !stores && is(word, "withscores") => with_scores = true,
                _ if is(word, "limit") && options.len() >= 2 => {
                    let mut next = || int(options.next().expect("there are two more"));
                    limits = (next()?, next()?);
                }
                _ if reverse.is_none() && is(word, "rev") => turned = Some(true),
                _ if by.is_none() && is(word, "bylex") => chosen = Some(By::Name),
                _ if by.is_none() && is(word, "byscore") => chosen = Some(By::Score),
                _ => return Err(SYNTAX),
            }
        }
        let (by, reverse) = (chosen.unwrap_or(By::Rank), turned.unwrap_or(false));
        if limits.1 != -1 && by == By::Rank {
            return Err(Fail::new(
                "ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX",
            ));
        }
        if with_scores && by == By::Name {
            return Err(Fail::new("ERR syntax error, WITHSCORES not supported in combination with BYLEX"));
        }
        let [first, second] = [0, 1].map(|at| args.get(at).expect("the number of arguments was checked"));
        // A reverse range begins with the highest score or name.
        let (min, max) = if reverse { (second, first) } else { (first, second) };
        let span = match by {
            By::Rank => Span::Ranks(int(first)?, int(second)?),
            By::Score => Span::scores(min, max)?,
            By::Name => Span::names(min, max)?,
        };
        let (offset, limit) = if by == By::Rank { (0, -1) } else { limits };
        let [offset, limit] = [offset, limit].map(|n| usize::try_from(n).ok());
        Ok(Query { span, reverse, with_scores, offset, limit })
    }

    fn ranks(&self, sorted: &Sorted) -> Range<usize> {
        let Range { start, end } = self.span.ranks(sorted);
        let length = sorted.len();
        // In a reverse range, ranks count from the last member.
        let (start, end) = match self.span {
            Span::Ranks(..) if self.reverse => (length - end, length - start),
            _ => (start, end),
        };
        let left = end.saturating_sub(start);
        let skipped = self.offset.unwrap_or(left).min(left);
        let wanted = self.limit.unwrap_or(left).min(left - skipped);
        if self.reverse {
            end - skipped - wanted..end - skipped
        } else {
            start + skipped..start + skipped + wanted
        }
    }
}

fn zrange(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    answer(cx, args, None, None, out)
}

fn zrevrange(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    answer(cx, args, Some(By::Rank), Some(true), out)
}

fn zrangebyscore(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    answer(cx, args, Some(By::Score), Some(false), out)
}

fn zrevrangebyscore(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    answer(cx, args, Some(By::Score), Some(true), out)
}

fn zrangebylex(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    answer(cx, args, Some(By::Name), Some(false), out)
}

fn zrevrangebylex(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    answer(cx, args, Some(By::Name), Some(true), out)
}

fn answer(cx: &mut Cx, args: Args, by: Option<By>, reverse: Option<bool>, out: &mut Reply) -> Done {
    let query = Query::read(args.skip(2), by, reverse, false)?;
    let Some(sorted) = cx.sorted(&args[1])? else {
        out.array(0);
        return Ok(());
    };
    let ranks = query.ranks(sorted);
    let members = sorted.range(ranks.start, ranks.end);
    match query.reverse {
        false => write(out, ranks.len(), query.with_scores, members),
        true => write(out, ranks.len(), query.with_scores, members.rev()),
    }
    Ok(())
}

fn zrangestore(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let query = Query::read(args.skip(3), None, None, true)?;
    let found = cx.sorted(&args[2])?.map(|sorted| {
        let ranks = query.ranks(sorted);
        sorted.range(ranks.start, ranks.end).collect()
    });
    store(cx, &args[1], found.unwrap_or_default(), "zrangestore", out);
    Ok(())
}

fn zremrangebyrank(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    remove_span(cx, &args[1], Span::Ranks(int(&args[2])?, int(&args[3])?), "zremrangebyrank", out)
}

fn zremrangebyscore(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    remove_span(cx, &args[1], Span::scores(&args[2], &args[3])?, "zremrangebyscore", out)
}

fn zremrangebylex(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    remove_span(cx, &args[1], Span::names(&args[2], &args[3])?, "zremrangebylex", out)
}

fn remove_span(cx: &mut Cx, key: &[u8], span: Span, event: &str, out: &mut Reply) -> Done {
    let ranks = cx.sorted(key)?.map_or(0..0, |sorted| span.ranks(sorted));
    out.int(ranks.len() as i64);
    remove(cx, key, ranks, event)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Pipeline;
    use proptest::prelude::*;

    proptest! {
        /// A range gives the same result as filtering the members one by one.
        #[test]
        fn a_range_is_a_filter(
            members in prop::collection::vec((0_i32..99, 0_i32..9), 0..40),
            (min, max) in ((any::<bool>(), 0..9), (any::<bool>(), 0..9)),
            (offset, limit, reverse) in (-1_i64..9, -1_i64..9, any::<bool>()),
        ) {
            let members: Vec<(String, f64)> =
                members.into_iter().map(|(name, score)| (name.to_string(), score.into())).collect();
            let sorted: Sorted = members.iter().map(|(name, score)| (name.as_bytes(), *score)).collect();

            let text = |(excluded, score): (bool, i32)| format!("{}{score}", if excluded { "(" } else { "" });
            let (first, second) = if reverse { (max, min) } else { (min, max) };
            let mut words = vec![text(first), text(second), "BYSCORE".to_owned()];
            words.extend(reverse.then(|| "REV".to_owned()));
            words.extend(["LIMIT".to_owned(), offset.to_string(), limit.to_string()]);
            let mut command = Pipeline::of(&words.iter().map(|word| word.as_bytes()).collect::<Vec<_>>());
            let args = command.take_next().expect("it is one command");
            let ranks = Query::read(args, None, None, false).expect("the command is right").ranks(&sorted);
            let mut found: Vec<_> = sorted.range(ranks.start, ranks.end).collect();

            let follows = |score: f64, (excluded, min): (bool, i32)| score > min.into() || !excluded && score == min.into();
            let precedes = |score: f64, (excluded, max): (bool, i32)| score < max.into() || !excluded && score == max.into();
            let mut expected: Vec<_> =
                sorted.iter().filter(|(_, score)| follows(*score, min) && precedes(*score, max)).collect();
            if reverse {
                found.reverse();
                expected.reverse();
            }
            let skipped = usize::try_from(offset).unwrap_or(usize::MAX);
            let wanted = usize::try_from(limit).unwrap_or(usize::MAX);
            let expected: Vec<_> = expected.into_iter().skip(skipped).take(wanted).collect();
            prop_assert_eq!(found, expected);
        }
    }
}
