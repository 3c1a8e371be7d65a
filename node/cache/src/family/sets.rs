//! Sets. `SSCAN` is in `scan`.

use crate::args::{Args, at_least, count, is};
use crate::change::Change;
use crate::command::{Cx, Row, flag::*, row};
use crate::fail::{Done, Fail, SYNTAX, WRONG_TYPE};
use crate::random;
use crate::value::{Blob, Hashing, Members, Value};
use plait_wire::resp::Reply;

pub(super) const ROWS: &[Row] = &[
    row("sadd", sadd, -3, WRITE | GROWS | FAST).key().doc(
        "1.0.0",
        "O(N), N: number of given members",
        "Adds members to a set.",
    ),
    row("srem", srem, -3, WRITE | FAST).key().doc(
        "1.0.0",
        "O(N), N: number of given members",
        "Removes members from a set.",
    ),
    row("smove", smove, 4, WRITE | FAST).keys(1, 2, 1).doc("1.0.0", "O(1)", "Moves a member to another set."),
    row("spop", spop, -2, WRITE | FAST).key().doc(
        "1.0.0",
        "O(N), N: number of removed members",
        "Removes random members from a set and returns them.",
    ),
    row("srandmember", srandmember, -2, READ).key().doc(
        "1.0.0",
        "O(N), N: number of returned members",
        "Returns random members of a set.",
    ),
    row("scard", scard, 2, READ | FAST).key().doc("1.0.0", "O(1)", "Returns the number of members of a set."),
    row("smembers", smembers, 2, READ).key().doc(
        "1.0.0",
        "O(N), N: size of the set",
        "Returns all members of a set.",
    ),
    row("sismember", sismember, 3, READ | FAST).key().doc(
        "1.0.0",
        "O(1)",
        "Tells whether a set has a member.",
    ),
    row("smismember", smismember, -3, READ | FAST).key().doc(
        "6.2.0",
        "O(N), N: number of given members",
        "Tells for several values whether they are members of a set.",
    ),
    row("sinter", sinter, -2, READ).keys(1, -1, 1).doc(
        "1.0.0",
        "O(N*M), N: size of the smallest set, M: number of sets",
        "Returns the members that are in all sets.",
    ),
    row("sinterstore", sinterstore, -3, WRITE | GROWS).keys(1, -1, 1).doc(
        "1.0.0",
        "O(N*M), N: size of the smallest set, M: number of sets",
        "Makes a set of the members that are in all sets.",
    ),
    row("sintercard", sintercard, -3, READ | MOVABLE_KEYS).doc(
        "7.0.0",
        "O(N*M), N: size of the smallest set, M: number of sets",
        "Returns the number of members that are in all sets.",
    ),
    row("sunion", sunion, -2, READ).keys(1, -1, 1).doc(
        "1.0.0",
        "O(N), N: size of all sets together",
        "Returns the members that are in any of the sets.",
    ),
    row("sunionstore", sunionstore, -3, WRITE | GROWS).keys(1, -1, 1).doc(
        "1.0.0",
        "O(N), N: size of all sets together",
        "Makes a set of the members that are in any of the sets.",
    ),
    row("sdiff", sdiff, -2, READ).keys(1, -1, 1).doc(
        "1.0.0",
        "O(N), N: size of all sets together",
        "Returns the members of the first set that are in none of the others.",
    ),
    row("sdiffstore", sdiffstore, -3, WRITE | GROWS).keys(1, -1, 1).doc(
        "1.0.0",
        "O(N), N: size of all sets together",
        "Makes a set of the members of the first set that are in none of the others.",
    ),
];

fn sadd(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let (key, members) = (&args[1], args.skip(2));
    let mut added = 0;
    if cx.set(key)?.is_none() {
        let set: Members = members.iter().map(Blob::from).collect();
        added = set.len();
        cx.put(key, Value::Set(Box::new(set)), 0);
    } else {
        for member in members.iter() {
            if !cx.set(key)?.is_some_and(|set| set.contains(member)) {
                cx.change(key, Change::Member { member: member.into(), there: true });
                added += 1;
            }
        }
    }
    if added > 0 {
        cx.notify('s', "sadd", key);
    }
    out.int(added as i64);
    Ok(())
}

fn srem(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let (key, mut removed) = (&args[1], 0);
    for member in args.skip(2).iter() {
        if cx.set(key)?.is_some_and(|set| set.contains(member)) {
            cx.change(key, Change::Member { member: member.into(), there: false });
            removed += 1;
        }
    }
    if removed > 0 {
        cx.notify('s', "srem", key);
        cx.notify_if_gone(key);
    }
    out.int(removed);
    Ok(())
}

fn smove(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let (from, to, member) = (&args[1], &args[2], &args[3]);
    let Some(source) = cx.set(from)? else {
        out.int(0);
        return Ok(());
    };
    let is_there = source.contains(member);
    let is_known = cx.set(to)?.is_some_and(|target| target.contains(member));
    if is_there && from != to {
        cx.change(from, Change::Member { member: member.into(), there: false });
        cx.notify('s', "srem", from);
        cx.notify_if_gone(from);
        if !is_known {
            cx.change(to, Change::Member { member: member.into(), there: true });
            cx.notify('s', "sadd", to);
        }
    }
    out.int(is_there.into());
    Ok(())
}

fn spop(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let key = &args[1];
    match args.get(2) {
        Some(_) if args.len() > 3 => return Err(SYNTAX),
        Some(n) => return spop_several(cx, key, count(n)?, out),
        None => {}
    }
    let mut draws = random::own(cx.draws());
    let Some(set) = cx.set(key)? else {
        out.nil();
        return Ok(());
    };
    let member = set[draws.below(set.len() as u64) as usize].clone();
    out.bulk(&member);
    cx.change(key, Change::Member { member, there: false });
    cx.notify('s', "spop", key);
    cx.notify_if_gone(key);
    Ok(())
}

fn spop_several(cx: &mut Cx, key: &[u8], n: usize, out: &mut Reply) -> Done {
    let mut draws = random::own(cx.draws());
    let Some(set) = cx.set(key)?.filter(|_| n > 0) else {
        out.set(0);
        return Ok(());
    };
    let chosen = random::different(&mut draws, n, set.len());
    out.set(chosen.len());
    chosen.iter().for_each(|at| out.bulk(&set[*at]));
    if chosen.len() == set.len() {
        cx.change(key, Change::Delete);
    } else if chosen.len() > set.len() / 2 {
        let left = set.iter().enumerate().filter(|(at, _)| !chosen.contains(at));
        let left = Value::Set(Box::new(left.map(|(_, member)| member.clone()).collect()));
        let expires = cx.entry(key).map_or(0, |entry| entry.expires);
        cx.put(key, left, expires);
    } else {
        let members: Vec<Blob> = chosen.iter().map(|at| set[*at].clone()).collect();
        members.into_iter().for_each(|member| cx.change(key, Change::Member { member, there: false }));
    }
    cx.notify('s', "spop", key);
    cx.notify_if_gone(key);
    Ok(())
}

fn srandmember(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let key = &args[1];
    let wanted = match args.get(2) {
        Some(_) if args.len() > 3 => return Err(SYNTAX),
        argument => argument.map(random::count).transpose()?,
    };
    let mut draws = random::own(cx.draws());
    let Some(set) = cx.set(key)? else {
        if wanted.is_some() {
            out.array(0)
        } else {
            out.nil()
        }
        return Ok(());
    };
    let chosen = random::positions(&mut draws, wanted.unwrap_or(1), set.len());
    if wanted.is_some() {
        out.array(chosen.len());
    }
    chosen.into_iter().for_each(|at| out.bulk(&set[at]));
    Ok(())
}

fn scard(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    out.int(cx.set(&args[1])?.map_or(0, Members::len) as i64);
    Ok(())
}

fn smembers(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let set = cx.set(&args[1])?;
    out.set(set.map_or(0, Members::len));
    set.into_iter().flatten().for_each(|member| out.bulk(member));
    Ok(())
}

fn sismember(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    out.int(cx.set(&args[1])?.is_some_and(|set| set.contains(&args[2])).into());
    Ok(())
}

fn smismember(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let (set, members) = (cx.set(&args[1])?, args.skip(2));
    out.array(members.len());
    members.iter().for_each(|member| out.int(set.is_some_and(|set| set.contains(member)).into()));
    Ok(())
}

/// The sets at these keys, with `None` for each missing key.
fn sets<'a>(cx: &'a mut Cx, keys: Args) -> Result<Vec<Option<&'a Members>>, Fail> {
    let sets = cx.values(keys).into_iter().map(|value| match value {
        None => Ok(None),
        Some(Value::Set(set)) => Ok(Some(&**set)),
        Some(_) => Err(WRONG_TYPE),
    });
    sets.collect()
}

type Combine = for<'a> fn(Vec<Option<&'a Members>>) -> Vec<&'a Blob>;

/// The members that are in all sets. Each member of the smallest set is looked up in the other sets.
fn common(sets: Vec<Option<&Members>>) -> impl Iterator<Item = &Blob> {
    let mut sets: Vec<&Members> = sets.into_iter().collect::<Option<_>>().unwrap_or_default();
    sets.sort_by_key(|set| set.len());
    let smallest = sets.first().copied();
    smallest.into_iter().flatten().filter(move |member| sets[1..].iter().all(|set| set.contains(*member)))
}

fn intersection(sets: Vec<Option<&Members>>) -> Vec<&Blob> {
    common(sets).collect()
}

fn union(sets: Vec<Option<&Members>>) -> Vec<&Blob> {
    let all = sets.into_iter().flatten().flatten();
    all.collect::<indexmap::IndexSet<&Blob, Hashing>>().into_iter().collect()
}

fn difference(sets: Vec<Option<&Members>>) -> Vec<&Blob> {
    let Some((Some(first), others)) = sets.split_first() else { return Vec::new() };
    let others: Vec<&Members> = others.iter().flatten().copied().collect();
    let size: usize = others.iter().map(|set| set.len()).sum();
    if first.len() * others.len() <= size {
        return first.iter().filter(|member| others.iter().all(|set| !set.contains(*member))).collect();
    }
    // There are many small sets. Searching each of them would take longer than combining them first.
    let removed: indexmap::IndexSet<&Blob, Hashing> = others.into_iter().flatten().collect();
    first.iter().filter(|member| !removed.contains(member)).collect()
}

fn sinter(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    answer(cx, args, intersection, out)
}

fn sunion(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    answer(cx, args, union, out)
}

fn sdiff(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    answer(cx, args, difference, out)
}

fn answer(cx: &mut Cx, args: Args, combine: Combine, out: &mut Reply) -> Done {
    let found = combine(sets(cx, args.skip(1))?);
    out.set(found.len());
    found.into_iter().for_each(|member| out.bulk(member));
    Ok(())
}

fn sinterstore(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    store(cx, args, intersection, "sinterstore", out)
}

fn sunionstore(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    store(cx, args, union, "sunionstore", out)
}

fn sdiffstore(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    store(cx, args, difference, "sdiffstore", out)
}

fn store(cx: &mut Cx, args: Args, combine: Combine, event: &str, out: &mut Reply) -> Done {
    let found: Members = combine(sets(cx, args.skip(2))?).into_iter().cloned().collect();
    let (key, length) = (&args[1], found.len());
    if length > 0 {
        cx.put(key, Value::Set(Box::new(found)), 0);
        cx.notify('s', event, key);
    } else if cx.delete(key) {
        cx.notify('g', "del", key);
    }
    out.int(length as i64);
    Ok(())
}

fn sintercard(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let n = at_least(1, &args[1], "ERR numkeys should be greater than 0")?;
    if n > args.len() - 2 {
        return Err(Fail::new("ERR Number of keys can't be greater than number of args"));
    }
    let (keys, mut options, mut limit) = (args.skip(2).take(n), args.skip(2 + n), 0);
    while let Some(name) = options.get(0) {
        let value = options.get(1).filter(|_| is(name, "limit")).ok_or(SYNTAX)?;
        limit = at_least(0, value, "ERR LIMIT can't be negative")?;
        options = options.skip(2);
    }
    let limit = if limit == 0 { usize::MAX } else { limit };
    out.int(common(sets(cx, keys)?).take(limit).count() as i64);
    Ok(())
}

#[cfg(test)]
mod tests {
    use crate::Pipeline;
    use crate::tests::Pair;
    use proptest::prelude::*;
    use std::collections::BTreeSet;

    fn send(pair: &mut Pair, command: &str) -> Vec<String> {
        let words: Vec<&[u8]> = command.split(' ').map(str::as_bytes).collect();
        let answer = pair.send(1, Pipeline::of(&words)).remove(0).bytes;
        let lines = String::from_utf8(answer).expect("it is text");
        lines.lines().filter(|line| !line.starts_with(['*', '$'])).map(str::to_owned).collect()
    }

    proptest! {
        #[test]
        fn spop_removes_what_it_returns(size in 1_usize..40, n in 1_usize..45) {
            let mut pair = Pair::new();
            pair.open(1);
            let all: Vec<String> = (0..size).map(|n| n.to_string()).collect();
            send(&mut pair, &format!("SADD s {}", all.join(" ")));
            send(&mut pair, "EXPIRE s 100");
            let removed = send(&mut pair, &format!("SPOP s {n}"));
            prop_assert_eq!(removed.len(), n.min(size));
            let left = send(&mut pair, "SMEMBERS s");
            prop_assert_eq!(removed.len() + left.len(), size);
            let found: BTreeSet<String> = removed.into_iter().chain(left).collect();
            prop_assert_eq!(found, all.into_iter().collect());
            prop_assert_eq!(send(&mut pair, "TTL s"), [if n < size { ":100" } else { ":-2" }]);
            pair.compare();
        }
    }
}
