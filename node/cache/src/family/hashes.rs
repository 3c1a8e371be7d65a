//! Hashes. `HSCAN` is in `scan`.

use crate::args::{Args, int, is, maybe_int};
use crate::change::Change;
use crate::command::{Cx, Row, flag::*, row};
use crate::fail::{Done, Fail, NOT_A_FLOAT, SYNTAX};
use crate::long_double::LongDouble;
use crate::random;
use crate::value::{Blob, Fields, Value};
use plait_wire::resp::Reply;

pub(super) const ROWS: &[Row] = &[
    row("hset", hset, -4, WRITE | GROWS | FAST).key().doc(
        "2.0.0",
        "O(N), N: number of given fields",
        "Sets fields of a hash and returns how many of them are new.",
    ),
    row("hmset", hmset, -4, WRITE | GROWS | FAST).key().doc(
        "2.0.0",
        "O(N), N: number of given fields",
        "Sets fields of a hash.",
    ),
    row("hsetnx", hsetnx, 4, WRITE | GROWS | FAST).key().doc(
        "2.0.0",
        "O(1)",
        "Sets a field of a hash if the field does not exist.",
    ),
    row("hget", hget, 3, READ | FAST).key().doc("2.0.0", "O(1)", "Returns the value of a field."),
    row("hmget", hmget, -3, READ | FAST).key().doc(
        "2.0.0",
        "O(N), N: number of given fields",
        "Returns the values of several fields.",
    ),
    row("hdel", hdel, -3, WRITE | FAST).key().doc(
        "2.0.0",
        "O(N), N: number of given fields",
        "Removes fields from a hash.",
    ),
    row("hlen", hlen, 2, READ | FAST).key().doc("2.0.0", "O(1)", "Returns the number of fields of a hash."),
    row("hstrlen", hstrlen, 3, READ | FAST).key().doc(
        "3.2.0",
        "O(1)",
        "Returns the length of the value of a field.",
    ),
    row("hexists", hexists, 3, READ | FAST).key().doc("2.0.0", "O(1)", "Tells whether a hash has a field."),
    row("hgetall", hgetall, 2, READ).key().doc(
        "2.0.0",
        "O(N), N: size of the hash",
        "Returns all fields of a hash with their values.",
    ),
    row("hkeys", hkeys, 2, READ).key().doc(
        "2.0.0",
        "O(N), N: size of the hash",
        "Returns the names of all fields of a hash.",
    ),
    row("hvals", hvals, 2, READ).key().doc(
        "2.0.0",
        "O(N), N: size of the hash",
        "Returns the values of all fields of a hash.",
    ),
    row("hincrby", hincrby, 4, WRITE | GROWS | FAST).key().doc(
        "2.0.0",
        "O(1)",
        "Adds an integer to the value of a field.",
    ),
    row("hincrbyfloat", hincrbyfloat, 4, WRITE | GROWS | FAST).key().doc(
        "2.6.0",
        "O(1)",
        "Adds a number to the value of a field.",
    ),
    row("hrandfield", hrandfield, -2, READ).key().doc(
        "6.2.0",
        "O(N), N: number of returned fields",
        "Returns random fields of a hash.",
    ),
];

fn hset(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let new = set_fields(cx, args, "hset")?;
    out.int(new as i64);
    Ok(())
}

fn hmset(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    set_fields(cx, args, "hmset")?;
    out.ok();
    Ok(())
}

/// Sets the fields that are given after the key, and returns how many of them are new.
fn set_fields(cx: &mut Cx, args: Args, command: &str) -> Result<usize, Fail> {
    if args.len() % 2 == 1 {
        return Err(Fail::arity(command));
    }
    let (key, mut new) = (&args[1], 0);
    let pairs = (2..args.len()).step_by(2).map(|at| (Blob::from(&args[at]), Blob::from(&args[at + 1])));
    if cx.hash(key)?.is_none() {
        let fields: Fields = pairs.collect();
        new = fields.len();
        cx.put(key, Value::Hash(Box::new(fields)), 0);
    } else {
        for (field, value) in pairs {
            new += usize::from(!cx.hash(key)?.is_some_and(|fields| fields.contains_key(&field)));
            cx.change(key, Change::Field { field, value: Some(value) });
        }
    }
    cx.notify('h', "hset", key);
    Ok(new)
}

fn hsetnx(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let (key, field) = (&args[1], &args[2]);
    let is_new = !cx.hash(key)?.is_some_and(|fields| fields.contains_key(field));
    if is_new {
        cx.change(key, Change::Field { field: field.into(), value: Some(args[3].into()) });
        cx.notify('h', "hset", key);
    }
    out.int(is_new.into());
    Ok(())
}

/// The value of a field.
fn get<'a>(cx: &'a mut Cx, key: &[u8], field: &[u8]) -> Result<Option<&'a [u8]>, Fail> {
    Ok(cx.hash(key)?.and_then(|fields| fields.get(field)).map(|value| &value[..]))
}

fn hget(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    out.maybe(get(cx, &args[1], &args[2])?);
    Ok(())
}

fn hmget(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let (hash, names) = (cx.hash(&args[1])?, args.skip(2));
    out.array(names.len());
    names.iter().for_each(|name| out.maybe(hash.and_then(|fields| fields.get(name)).map(|value| &value[..])));
    Ok(())
}

fn hdel(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let (key, mut removed) = (&args[1], 0);
    for field in args.skip(2).iter() {
        if get(cx, key, field)?.is_some() {
            cx.change(key, Change::Field { field: field.into(), value: None });
            removed += 1;
        }
    }
    if removed > 0 {
        cx.notify('h', "hdel", key);
        cx.notify_if_gone(key);
    }
    out.int(removed);
    Ok(())
}

fn hlen(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    out.int(cx.hash(&args[1])?.map_or(0, Fields::len) as i64);
    Ok(())
}

fn hstrlen(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    out.int(get(cx, &args[1], &args[2])?.map_or(0, <[u8]>::len) as i64);
    Ok(())
}

fn hexists(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    out.int(get(cx, &args[1], &args[2])?.is_some().into());
    Ok(())
}

fn hgetall(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let hash = cx.hash(&args[1])?;
    out.map(hash.map_or(0, Fields::len));
    for (field, value) in hash.into_iter().flatten() {
        out.bulk(field);
        out.bulk(value);
    }
    Ok(())
}

fn hkeys(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let hash = cx.hash(&args[1])?;
    out.array(hash.map_or(0, Fields::len));
    hash.into_iter().flat_map(Fields::keys).for_each(|field| out.bulk(field));
    Ok(())
}

fn hvals(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let hash = cx.hash(&args[1])?;
    out.array(hash.map_or(0, Fields::len));
    hash.into_iter().flat_map(Fields::values).for_each(|value| out.bulk(value));
    Ok(())
}

fn hincrby(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let (key, field, more) = (&args[1], &args[2], int(&args[3])?);
    let old = get(cx, key, field)?.map_or(Some(0), maybe_int);
    let old = old.ok_or(Fail::new("ERR hash value is not an integer"))?;
    let sum = old.checked_add(more).ok_or(Fail::new("ERR increment or decrement would overflow"))?;
    let value = Some(sum.to_string().into_bytes().into());
    cx.change(key, Change::Field { field: field.into(), value });
    cx.notify('h', "hincrby", key);
    out.int(sum);
    Ok(())
}

fn hincrbyfloat(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let (key, field) = (&args[1], &args[2]);
    let more = LongDouble::parse(&args[3]).ok_or(NOT_A_FLOAT)?;
    if more == LongDouble::Infinite {
        return Err(Fail::new("ERR value is NaN or Infinity"));
    }
    let old = LongDouble::parse(get(cx, key, field)?.unwrap_or(b"0"));
    let old = old.ok_or(Fail::new("ERR hash value is not a float"))?;
    let sum = old.plus(&more).ok_or(Fail::new("ERR increment would produce NaN or Infinity"))?;
    let value: Blob = sum.to_string().into_bytes().into();
    out.bulk(&value);
    cx.change(key, Change::Field { field: field.into(), value: Some(value) });
    cx.notify('h', "hincrbyfloat", key);
    Ok(())
}

fn hrandfield(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let (key, wanted) = (&args[1], args.get(2).map(random::count).transpose()?);
    let with_values = match args.get(3) {
        Some(word) if args.len() > 4 || !is(word, "withvalues") => return Err(SYNTAX),
        word => word.is_some(),
    };
    if with_values && wanted.is_some_and(|n| n > i64::MAX / 2) {
        return Err(random::TOO_MANY);
    }
    let mut draws = random::own(cx.draws());
    let Some(hash) = cx.hash(key)? else {
        if wanted.is_some() {
            out.array(0)
        } else {
            out.nil()
        }
        return Ok(());
    };
    let chosen = random::positions(&mut draws, wanted.unwrap_or(1), hash.len());
    if wanted.is_some() {
        // In RESP3, each field-value pair is a two-element array.
        out.array(if with_values && !out.three { chosen.len() * 2 } else { chosen.len() });
    }
    for (field, value) in chosen.into_iter().filter_map(|at| hash.get_index(at)) {
        if with_values && out.three {
            out.array(2);
        }
        out.bulk(field);
        if with_values {
            out.bulk(value);
        }
    }
    Ok(())
}
