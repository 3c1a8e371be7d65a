//! Commands that combine several sorted sets. Plain sets are accepted too; each of their members has the
//! score 1.

use super::sorted_sets::{store, write};
use crate::args::{Args, at_least, int, is, maybe_float};
use crate::command::{Cx, Row, flag::*, row};
use crate::fail::{Done, Fail, SYNTAX, WRONG_TYPE};
use crate::sorted::{Sorted, order};
use crate::value::{Hashing, Members, Value};
use plait_wire::resp::Reply;

const UNION: &str = "O(N)+O(M*log(M)), N: size of all sets together, M: size of the result";
const INTERSECTION: &str =
    "O(N*K)+O(M*log(M)), N: size of the smallest set, K: number of sets, M: size of the result";
const DIFFERENCE: &str = "O(N)+O(M*log(M)), N: size of all sets together, M: size of the result";

pub(super) const ROWS: &[Row] = &[
    row("zunion", zunion, -3, READ | MOVABLE_KEYS).doc(
        "6.2.0",
        UNION,
        "Returns the members that are in any of the sorted sets.",
    ),
    row("zunionstore", zunionstore, -4, WRITE | GROWS | MOVABLE_KEYS).key().doc(
        "2.0.0",
        UNION,
        "Makes a sorted set of the members that are in any of the sorted sets.",
    ),
    row("zinter", zinter, -3, READ | MOVABLE_KEYS).doc(
        "6.2.0",
        INTERSECTION,
        "Returns the members that are in all sorted sets.",
    ),
    row("zinterstore", zinterstore, -4, WRITE | GROWS | MOVABLE_KEYS).key().doc(
        "2.0.0",
        INTERSECTION,
        "Makes a sorted set of the members that are in all sorted sets.",
    ),
    row("zintercard", zintercard, -3, READ | MOVABLE_KEYS).doc(
        "7.0.0",
        "O(N*K), N: size of the smallest set, K: number of sets",
        "Returns the number of members that are in all sorted sets.",
    ),
    row("zdiff", zdiff, -3, READ | MOVABLE_KEYS).doc(
        "6.2.0",
        DIFFERENCE,
        "Returns the members of the first sorted set that are in none of the others.",
    ),
    row("zdiffstore", zdiffstore, -4, WRITE | GROWS | MOVABLE_KEYS).key().doc(
        "6.2.0",
        DIFFERENCE,
        "Makes a sorted set of the members of the first sorted set that are in none of the others.",
    ),
];

/// A set that is combined with others.
#[derive(Debug, Clone, Copy)]
enum Source<'a> {
    Missing,
    Set(&'a Members),
    Sorted(&'a Sorted),
}

impl<'a> Source<'a> {
    fn of(value: Option<&'a Value>) -> Result<Source<'a>, Fail> {
        match value {
            None => Ok(Source::Missing),
            Some(Value::Set(members)) => Ok(Source::Set(members)),
            Some(Value::Sorted(sorted)) => Ok(Source::Sorted(sorted)),
            Some(_) => Err(WRONG_TYPE),
        }
    }

    fn len(self) -> usize {
        match self {
            Source::Missing => 0,
            Source::Set(members) => members.len(),
            Source::Sorted(sorted) => sorted.len(),
        }
    }

    fn score(self, member: &[u8]) -> Option<f64> {
        match self {
            Source::Missing => None,
            Source::Set(members) => members.contains(member).then_some(1.0),
            Source::Sorted(sorted) => sorted.score(member),
        }
    }

    fn members(self) -> impl Iterator<Item = (&'a [u8], f64)> {
        let (members, sorted) = match self {
            Source::Missing => (None, None),
            Source::Set(members) => (Some(members), None),
            Source::Sorted(sorted) => (None, Some(sorted)),
        };
        let members = members.into_iter().flatten().map(|member| (&member[..], 1.0));
        members.chain(sorted.into_iter().flat_map(Sorted::iter))
    }
}

/// How a command combines the sets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Merge {
    Union,
    Intersection,
    Difference,
}

/// How the caller uses the result.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Use {
    Answer,
    Store,
    Count,
}

/// The sets and options of a command.
#[derive(Debug)]
struct Query<'a> {
    /// The input sets, each with the weight that multiplies its scores.
    sources: Vec<(Source<'a>, f64)>,
    /// Combines two scores into one.
    aggregate: fn(f64, f64) -> f64,
    with_scores: bool,
    /// Maximum number of members to count.
    limit: usize,
}

/// Replaces NaN with zero. NaN results from infinity minus infinity, or from zero times infinity.
fn number(score: f64) -> f64 {
    if score.is_nan() { 0.0 } else { score }
}

fn aggregate(word: &[u8]) -> Result<fn(f64, f64) -> f64, Fail> {
    match word {
        _ if is(word, "sum") => Ok(|a, b| number(a + b)),
        _ if is(word, "min") => Ok(f64::min),
        _ if is(word, "max") => Ok(f64::max),
        _ => Err(SYNTAX),
    }
}

impl<'a> Query<'a> {
    /// Reads `numkeys key [key …]` and the options that follow. `name` is the name of the command.
    fn read(cx: &'a mut Cx, args: Args, merge: Merge, usage: Use, name: &str) -> Result<Query<'a>, Fail> {
        let n = int(&args[0])?;
        if n < 1 {
            return Err(Fail::from(format!("ERR at least 1 input key is needed for '{name}' command")));
        }
        let n = usize::try_from(n).ok().filter(|n| *n < args.len()).ok_or(SYNTAX)?;
        let sources = cx.values(args.skip(1).take(n)).into_iter();
        let sources = sources.map(|value| Ok((Source::of(value)?, 1.0))).collect::<Result<_, Fail>>()?;
        let mut query =
            Query { sources, aggregate: aggregate(b"sum")?, with_scores: false, limit: usize::MAX };
        let mut options = args.skip(1 + n).iter();
        let has_scores = merge != Merge::Difference && usage != Use::Count;
        while let Some(word) = options.next() {
            let left = options.len();
            match word {
                _ if has_scores && left >= n && is(word, "weights") => {
                    for ((_, weight), word) in query.sources.iter_mut().zip(&mut options) {
                        *weight = maybe_float(word).ok_or(Fail::new("ERR weight value is not a float"))?;
                    }
                }
                _ if has_scores && left >= 1 && is(word, "aggregate") => {
                    query.aggregate = aggregate(options.next().unwrap_or_default())?;
                }
                _ if usage == Use::Answer && is(word, "withscores") => query.with_scores = true,
                _ if usage == Use::Count && left >= 1 && is(word, "limit") => {
                    let limit = options.next().unwrap_or_default();
                    query.limit = match at_least(0, limit, "ERR LIMIT can't be negative")? {
                        0 => usize::MAX,
                        limit => limit,
                    };
                }
                _ => return Err(SYNTAX),
            }
        }
        Ok(query)
    }

    fn merge(self, merge: Merge) -> Vec<(&'a [u8], f64)> {
        match merge {
            Merge::Union => self.union(),
            Merge::Intersection => self.intersection().collect(),
            Merge::Difference => self.difference(),
        }
    }

    /// Sorts the sets by size, smallest first. The order matters because floating-point addition is not
    /// associative.
    fn ordered(mut self) -> Query<'a> {
        self.sources.sort_by_key(|(source, _)| source.len());
        self
    }

    fn union(self) -> Vec<(&'a [u8], f64)> {
        let Query { sources, aggregate, .. } = self.ordered();
        let mut found: indexmap::IndexMap<&[u8], f64, Hashing> = Default::default();
        for (source, weight) in sources {
            for (member, score) in source.members() {
                let score = number(score * weight);
                found.entry(member).and_modify(|sum| *sum = aggregate(*sum, score)).or_insert(score);
            }
        }
        found.into_iter().collect()
    }

    /// Computes the intersection by looking up each member of the smallest set in the other sets.
    fn intersection(self) -> impl Iterator<Item = (&'a [u8], f64)> {
        let Query { sources, aggregate, .. } = self.ordered();
        let (smallest, weight) = sources[0];
        smallest.members().filter_map(move |(member, score)| {
            let others = sources[1..].iter();
            let mut scores = others.map(|(source, weight)| Some(source.score(member)? * weight));
            let sum = scores.try_fold(number(score * weight), |sum, score| Some(aggregate(sum, score?)))?;
            Some((member, sum))
        })
    }

    fn difference(self) -> Vec<(&'a [u8], f64)> {
        let [(first, _), others @ ..] = &self.sources[..] else { return Vec::new() };
        let size: usize = others.iter().map(|(source, _)| source.len()).sum();
        if first.len() * others.len() <= size {
            let is_left = |member: &[u8]| others.iter().all(|(source, _)| source.score(member).is_none());
            return first.members().filter(|(member, _)| is_left(member)).collect();
        }
        // There are many small sets. Searching each of them would take longer than combining them first.
        let removed = others.iter().flat_map(|(source, _)| source.members().map(|(member, _)| member));
        let removed: indexmap::IndexSet<&[u8], Hashing> = removed.collect();
        first.members().filter(|(member, _)| !removed.contains(member)).collect()
    }
}

fn zunion(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    answer(cx, args, Merge::Union, "zunion", out)
}

fn zinter(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    answer(cx, args, Merge::Intersection, "zinter", out)
}

fn zdiff(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    answer(cx, args, Merge::Difference, "zdiff", out)
}

fn answer(cx: &mut Cx, args: Args, merge: Merge, name: &str, out: &mut Reply) -> Done {
    let query = Query::read(cx, args.skip(1), merge, Use::Answer, name)?;
    let with_scores = query.with_scores;
    let mut found = query.merge(merge);
    found.sort_unstable_by(|a, b| order((a.1, a.0), (b.1, b.0)));
    write(out, found.len(), with_scores, found.into_iter());
    Ok(())
}

fn zunionstore(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    merge_and_store(cx, args, Merge::Union, "zunionstore", out)
}

fn zinterstore(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    merge_and_store(cx, args, Merge::Intersection, "zinterstore", out)
}

fn zdiffstore(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    merge_and_store(cx, args, Merge::Difference, "zdiffstore", out)
}

fn merge_and_store(cx: &mut Cx, args: Args, merge: Merge, name: &str, out: &mut Reply) -> Done {
    let query = Query::read(cx, args.skip(2), merge, Use::Store, name)?;
    let found = query.merge(merge).into_iter().collect();
    store(cx, &args[1], found, name, out);
    Ok(())
}

fn zintercard(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let query = Query::read(cx, args.skip(1), Merge::Intersection, Use::Count, "zintercard")?;
    let limit = query.limit;
    out.int(query.intersection().take(limit).count() as i64);
    Ok(())
}
