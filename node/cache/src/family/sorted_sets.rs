//! Sorted sets: members with scores. Ranges are in `sorted_ranges`, pop commands are in `sorted_pops`,
//! commands that combine several sets are in `sorted_merges`, and `ZSCAN` is in `scan`.

use super::sorted_ranges::Span;
use crate::args::{Args, float, is};
use crate::change::Change;
use crate::command::{Cx, Row, flag::*, row};
use crate::fail::{Done, Fail, SYNTAX};
use crate::random;
use crate::sorted::Sorted;
use crate::value::{Blob, Value};
use plait_wire::resp::Reply;
use std::ops::Range;

pub(super) const ROWS: &[Row] = &[
    row("zadd", zadd, -4, WRITE | GROWS | FAST).key().doc(
        "1.2.0",
        "O(M*log(N)), M: number of given members, N: size of the sorted set",
        "Adds members to a sorted set, or changes their scores.",
    ),
    row("zincrby", zincrby, 4, WRITE | GROWS | FAST).key().doc(
        "1.2.0",
        "O(log(N)), N: size of the sorted set",
        "Adds a number to the score of a member.",
    ),
    row("zrem", zrem, -3, WRITE | FAST).key().doc(
        "1.2.0",
        "O(M*log(N)), M: number of given members, N: size of the sorted set",
        "Removes members from a sorted set.",
    ),
    row("zcard", zcard, 2, READ | FAST).key().doc(
        "1.2.0",
        "O(1)",
        "Returns the number of members of a sorted set.",
    ),
    row("zscore", zscore, 3, READ | FAST).key().doc("1.2.0", "O(1)", "Returns the score of a member."),
    row("zmscore", zmscore, -3, READ | FAST).key().doc(
        "6.2.0",
        "O(N), N: number of given members",
        "Returns the scores of several members.",
    ),
    row("zrank", zrank, 3, READ | FAST).key().doc(
        "2.0.0",
        "O(log(N)), N: size of the sorted set",
        "Returns the number of members before this one.",
    ),
    row("zrevrank", zrevrank, 3, READ | FAST).key().doc(
        "2.0.0",
        "O(log(N)), N: size of the sorted set",
        "Returns the number of members behind this one.",
    ),
    row("zcount", zcount, 4, READ | FAST).key().doc(
        "2.0.0",
        "O(log(N)), N: size of the sorted set",
        "Returns the number of members with scores between two numbers.",
    ),
    row("zlexcount", zlexcount, 4, READ | FAST).key().doc(
        "2.8.9",
        "O(log(N)), N: size of the sorted set",
        "Returns the number of members with names between two others, if all have the same score.",
    ),
    row("zrandmember", zrandmember, -2, READ).key().doc(
        "6.2.0",
        "O(N), N: number of returned members",
        "Returns random members of a sorted set.",
    ),
];

/// Conditions under which `ZADD` and `GEOADD` set a score.
#[derive(Debug, Default)]
pub(super) struct Rules {
    pub only_new: bool,
    pub only_old: bool,
    pub only_greater: bool,
    pub only_less: bool,
}

impl Rules {
    fn allow(&self, old: Option<f64>, score: f64) -> bool {
        match old {
            None => !self.only_old,
            Some(old) => {
                !(self.only_new || self.only_greater && score <= old || self.only_less && score >= old)
            }
        }
    }
}

fn zadd(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let (mut rules, mut counts_changed, mut increases, mut at) = (Rules::default(), false, false, 2);
    while let Some(word) = args.get(at) {
        match word {
            _ if is(word, "nx") => rules.only_new = true,
            _ if is(word, "xx") => rules.only_old = true,
            _ if is(word, "gt") => rules.only_greater = true,
            _ if is(word, "lt") => rules.only_less = true,
            _ if is(word, "ch") => counts_changed = true,
            _ if is(word, "incr") => increases = true,
            _ => break,
        }
        at += 1;
    }
    let pairs = args.skip(at);
    if pairs.is_empty() || pairs.len() % 2 == 1 {
        return Err(SYNTAX);
    }
    let Rules { only_new, only_old, only_greater, only_less } = rules;
    if only_new && only_old {
        return Err(Fail::new("ERR XX and NX options at the same time are not compatible"));
    }
    if only_new && (only_greater || only_less) || only_greater && only_less {
        return Err(Fail::new("ERR GT, LT, and/or NX options at the same time are not compatible"));
    }
    if increases {
        if pairs.len() > 2 {
            return Err(Fail::new("ERR INCR option supports a single increment-element pair"));
        }
        return increase(cx, &args[1], &rules, &pairs[0], &pairs[1], out);
    }
    let scores = (0..pairs.len()).step_by(2).map(|at| float(&pairs[at])).collect::<Result<Vec<_>, _>>()?;
    let names = pairs.iter().skip(1).step_by(2);
    let (added, changed) = add(cx, &args[1], &rules, names.zip(scores))?;
    out.int(if counts_changed { added + changed } else { added });
    Ok(())
}

/// Sets the scores of members where the rules allow it. Returns the number of new members and the number of
/// changed scores.
pub(super) fn add<'a>(
    cx: &mut Cx,
    key: &[u8],
    rules: &Rules,
    members: impl ExactSizeIterator<Item = (&'a [u8], f64)>,
) -> Result<(i64, i64), Fail> {
    let (mut added, mut changed) = (0, 0);
    // If the key is new, several members are added with one change.
    let mut new = (members.len() > 1 && cx.sorted(key)?.is_none()).then(Sorted::default);
    for (member, score) in members {
        let sorted = match &new {
            Some(new) => Some(new),
            None => cx.sorted(key)?,
        };
        let old = sorted.and_then(|sorted| sorted.score(member));
        if old == Some(score) || !rules.allow(old, score) {
            continue;
        }
        match &mut new {
            Some(new) => {
                new.set(member, score);
            }
            None => cx.change(key, Change::Score { member: member.into(), score: Some(score) }),
        }
        *(if old.is_none() { &mut added } else { &mut changed }) += 1;
    }
    if added + changed > 0 {
        new.into_iter().for_each(|new| cx.put(key, Value::Sorted(Box::new(new)), 0));
        cx.notify('z', "zadd", key);
    }
    Ok((added, changed))
}

fn zincrby(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    increase(cx, &args[1], &Rules::default(), &args[2], &args[3], out)
}

/// Increments a member's score. Replies with the new score, or with nil if `rules` forbid the change.
fn increase(cx: &mut Cx, key: &[u8], rules: &Rules, by: &[u8], member: &[u8], out: &mut Reply) -> Done {
    let by = float(by)?;
    let old = cx.sorted(key)?.and_then(|sorted| sorted.score(member));
    let score = old.map_or(by, |old| old + by);
    let is_kept = old.is_some() && rules.only_new;
    if score.is_nan() && !is_kept {
        return Err(Fail::new("ERR resulting score is not a number (NaN)"));
    }
    if is_kept || !rules.allow(old, score) {
        out.nil();
        return Ok(());
    }
    if old != Some(score) {
        cx.change(key, Change::Score { member: member.into(), score: Some(score) });
        cx.notify('z', "zincr", key);
    }
    out.double(score);
    Ok(())
}

fn zrem(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let (key, mut removed) = (&args[1], 0);
    for member in args.skip(2).iter() {
        if cx.sorted(key)?.is_some_and(|sorted| sorted.score(member).is_some()) {
            cx.change(key, Change::Score { member: member.into(), score: None });
            removed += 1;
        }
    }
    if removed > 0 {
        cx.notify('z', "zrem", key);
        if !cx.exists(key) {
            cx.notify('g', "del", key);
        }
    }
    out.int(removed);
    Ok(())
}

/// Removes the members with these ranks.
pub(super) fn remove(cx: &mut Cx, key: &[u8], ranks: Range<usize>, event: &str) -> Done {
    let Some(sorted) = cx.sorted(key)?.filter(|_| !ranks.is_empty()) else { return Ok(()) };
    let (removed, length) = (ranks.len(), sorted.len());
    if removed == length {
        cx.change(key, Change::Delete);
    } else if removed > length / 2 {
        let rest = sorted.range(0, ranks.start).chain(sorted.range(ranks.end, length)).collect();
        let expires = cx.entry(key).map_or(0, |entry| entry.expires);
        cx.put(key, Value::Sorted(Box::new(rest)), expires);
    } else {
        let members: Vec<Blob> = sorted.range(ranks.start, ranks.end).map(|(name, _)| name.into()).collect();
        members.into_iter().for_each(|member| cx.change(key, Change::Score { member, score: None }));
    }
    cx.notify('z', event, key);
    if removed == length {
        cx.notify('g', "del", key);
    }
    Ok(())
}

/// Stores `result` at `key` and answers with its size. An empty result removes the key.
pub(super) fn store(cx: &mut Cx, key: &[u8], result: Sorted, event: &str, out: &mut Reply) {
    out.int(result.len() as i64);
    if !result.is_empty() {
        cx.put(key, Value::Sorted(Box::new(result)), 0);
        cx.notify('z', event, key);
    } else if cx.delete(key) {
        cx.notify('g', "del", key);
    }
}

/// Writes `n` members. With scores, the answer is a flat list of names and scores in RESP2, and a list of
/// pairs in RESP3.
pub(super) fn write<'a>(
    out: &mut Reply,
    n: usize,
    with_scores: bool,
    members: impl Iterator<Item = (&'a [u8], f64)>,
) {
    let pairs = with_scores && out.three;
    out.array(if with_scores && !pairs { 2 * n } else { n });
    for (member, score) in members {
        if pairs {
            out.array(2);
        }
        out.bulk(member);
        if with_scores {
            out.double(score);
        }
    }
}

fn zcard(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    out.int(cx.sorted(&args[1])?.map_or(0, Sorted::len) as i64);
    Ok(())
}

fn write_score(score: Option<f64>, out: &mut Reply) {
    match score {
        Some(score) => out.double(score),
        None => out.nil(),
    }
}

fn zscore(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    write_score(cx.sorted(&args[1])?.and_then(|sorted| sorted.score(&args[2])), out);
    Ok(())
}

fn zmscore(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let (sorted, members) = (cx.sorted(&args[1])?, args.skip(2));
    out.array(members.len());
    members.iter().for_each(|member| write_score(sorted.and_then(|sorted| sorted.score(member)), out));
    Ok(())
}

fn zrank(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    rank(cx, args, |rank, _| rank, out)
}

fn zrevrank(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    rank(cx, args, |rank, length| length - 1 - rank, out)
}

fn rank(cx: &mut Cx, args: Args, count: fn(usize, usize) -> usize, out: &mut Reply) -> Done {
    let sorted = cx.sorted(&args[1])?;
    match sorted.and_then(|sorted| Some(count(sorted.rank(&args[2])?, sorted.len()))) {
        Some(rank) => out.int(rank as i64),
        None => out.nil(),
    }
    Ok(())
}

fn zcount(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    count(cx, &args[1], Span::scores(&args[2], &args[3])?, out)
}

fn zlexcount(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    count(cx, &args[1], Span::names(&args[2], &args[3])?, out)
}

fn count(cx: &mut Cx, key: &[u8], span: Span, out: &mut Reply) -> Done {
    out.int(cx.sorted(key)?.map_or(0, |sorted| span.ranks(sorted).len()) as i64);
    Ok(())
}

fn zrandmember(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let (key, wanted) = (&args[1], args.get(2).map(random::count).transpose()?);
    let with_scores = match args.get(3) {
        Some(word) if args.len() > 4 || !is(word, "withscores") => return Err(SYNTAX),
        word => word.is_some(),
    };
    if with_scores && wanted.is_some_and(|n| n > i64::MAX / 2) {
        return Err(random::TOO_MANY);
    }
    let Some(length) = cx.sorted(key)?.map(Sorted::len) else {
        if wanted.is_some() {
            out.array(0);
        } else {
            out.nil();
        }
        return Ok(());
    };
    let chosen = random::positions(cx.draws(), wanted.unwrap_or(1), length);
    let sorted = cx.sorted(key)?;
    let mut members = chosen.iter().filter_map(|at| sorted?.nth(*at));
    match wanted {
        Some(_) => write(out, chosen.len(), with_scores, members),
        None => out.maybe(members.next().map(|(name, _)| name)),
    }
    Ok(())
}
