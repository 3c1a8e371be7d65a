//! `SORT`.

use crate::args::{Args, int, is, maybe_float};
use crate::change::Change;
use crate::command::{Cx, Row, flag::*, row};
use crate::fail::{Done, Fail, SYNTAX, WRONG_TYPE};
use crate::keyspace::Db;
use crate::table;
use crate::value::{Blob, Value};
use plait_wire::resp::Reply;
use std::cmp::Ordering;
use std::ops::Range;

const COMPLEXITY: &str = "O(N+M*log(M)), when N is the number of elements and M the number of returned ones";

pub(super) const ROWS: &[Row] = &[
    row("sort", sort, -2, WRITE | GROWS | MOVABLE_KEYS).key().doc(
        "1.0.0",
        COMPLEXITY,
        "Sorts the elements of a list, a set or a sorted set, and returns or stores them.",
    ),
    row("sort_ro", sort_only, -2, READ | MOVABLE_KEYS).key().doc(
        "7.0.0",
        COMPLEXITY,
        "Returns the sorted elements of a list, a set or a sorted set.",
    ),
];

#[derive(Default)]
struct Options<'a> {
    descending: bool,
    /// True if elements are compared as texts, not as numbers.
    by_text: bool,
    /// The `LIMIT` option: offset and count.
    limit: Option<(i64, i64)>,
    /// The `BY` pattern. It names the keys that hold the values to sort by.
    by: Option<&'a [u8]>,
    /// True if the `BY` pattern has no `*`. All elements then have the same sort key, so their order is
    /// unchanged.
    keeps_order: bool,
    /// The `GET` patterns, which select the values to return for each element. If empty, the element itself is
    /// returned.
    get: Vec<&'a [u8]>,
    store: Option<&'a [u8]>,
}

impl<'a> Options<'a> {
    fn read(args: Args<'a>, may_store: bool) -> Result<Options<'a>, Fail> {
        let (mut found, mut rest) = (Options::default(), args);
        while let Some(word) = rest.get(0) {
            let taken = match (rest.get(1), rest.get(2)) {
                _ if is(word, "asc") => {
                    found.descending = false;
                    1
                }
                _ if is(word, "desc") => {
                    found.descending = true;
                    1
                }
                _ if is(word, "alpha") => {
                    found.by_text = true;
                    1
                }
                (Some(first), Some(count)) if is(word, "limit") => {
                    found.limit = Some((int(first)?, int(count)?));
                    3
                }
                (Some(key), _) if may_store && is(word, "store") => {
                    found.store = Some(key);
                    2
                }
                (Some(pattern), _) if is(word, "by") => {
                    found.by = Some(pattern);
                    found.keeps_order |= !pattern.contains(&b'*');
                    2
                }
                (Some(pattern), _) if is(word, "get") => {
                    found.get.push(pattern);
                    2
                }
                _ => return Err(SYNTAX),
            };
            rest = rest.skip(taken);
        }
        Ok(found)
    }

    /// The elements that `LIMIT` chooses, after sorting.
    fn range(&self, length: usize) -> Range<usize> {
        let Some((first, count)) = self.limit else { return 0..length };
        let first = length.min(first.max(0) as usize);
        let count = usize::try_from(count).unwrap_or(length);
        first..length.min(first.saturating_add(count))
    }
}

/// An element, and the value by which it is sorted.
struct Sortable<'a> {
    number: f64,
    text: Option<&'a [u8]>,
    element: &'a [u8],
}

impl Sortable<'_> {
    fn order(&self, other: &Self) -> Ordering {
        let numbers = self.number.partial_cmp(&other.number).expect("no number is NaN");
        numbers.then_with(|| self.text.cmp(&other.text)).then_with(|| self.element.cmp(other.element))
    }
}

/// Finds the values to which the patterns of `BY` and `GET` refer.
struct Lookup<'a> {
    db: &'a Db,
    now: u64,
}

impl<'a> Lookup<'a> {
    /// Looks up `pattern`, with its first `*` replaced by `element`. `a*->b` means the field `b` of a hash.
    fn find(&self, pattern: &[u8], element: &'a [u8]) -> Option<&'a [u8]> {
        if pattern == b"#" {
            return Some(element);
        }
        let star = pattern.iter().position(|byte| *byte == b'*')?;
        let (before, after) = (&pattern[..star], &pattern[star + 1..]);
        let arrow = after.windows(2).position(|pair| pair == b"->").filter(|at| at + 2 < after.len());
        let (after, field) = match arrow {
            Some(at) => (&after[..at], Some(&after[at + 2..])),
            None => (after, None),
        };
        let entry = self.db.get(&[before, element, after].concat())?;
        match (&entry.value, field) {
            _ if entry.has_expired(self.now) => None,
            (Value::Hash(fields), Some(field)) => fields.get(field).map(|value| &value[..]),
            (Value::Bytes(bytes), None) => Some(bytes),
            _ => None,
        }
    }
}

/// The elements in the order in which they are stored.
fn elements(value: &Value, range: Range<usize>) -> Vec<&[u8]> {
    match value {
        Value::List(items) => items.range(range).map(|item| &item[..]).collect(),
        Value::Set(members) => {
            range.filter_map(|at| members.get_index(at)).map(|member| &member[..]).collect()
        }
        Value::Sorted(sorted) => sorted.range(range.start, range.end).map(|(member, _)| member).collect(),
        _ => Vec::new(),
    }
}

/// Parses a number as C does: leading spaces are allowed, and an empty text is 0. A number that overflows to
/// infinity is refused.
fn number(text: &[u8]) -> Option<f64> {
    if text.is_empty() {
        return Some(0.0);
    }
    let number = maybe_float(text.trim_ascii_start())?;
    (number.is_finite() || !text.iter().any(u8::is_ascii_digit)).then_some(number)
}

fn sorted<'a>(value: &'a Value, options: &Options, lookup: &Lookup<'a>) -> Result<Vec<&'a [u8]>, Fail> {
    let mut found = Vec::with_capacity(value.len());
    for element in elements(value, 0..value.len()) {
        let by = match options.by {
            Some(pattern) => lookup.find(pattern, element),
            None => Some(element),
        };
        found.push(if options.by_text {
            Sortable { number: 0.0, text: by, element }
        } else {
            let number = by.map_or(Some(0.0), number);
            let failed = Fail::new("ERR One or more scores can't be converted into double");
            Sortable { number: number.ok_or(failed)?, text: None, element }
        });
    }
    let order = |a: &Sortable, b: &Sortable| match options.descending {
        true => b.order(a),
        false => a.order(b),
    };
    // Only the elements that `LIMIT` needs are sorted.
    let Range { start, end } = options.range(found.len());
    if end < found.len() {
        found.select_nth_unstable_by(end, order);
        found.truncate(end);
    }
    if 0 < start && start < found.len() {
        found.select_nth_unstable_by(start, order);
    }
    let mut chosen = found.split_off(start);
    chosen.sort_unstable_by(order);
    Ok(chosen.into_iter().map(|sortable| sortable.element).collect())
}

/// `BY` and `GET` build key names from the elements, so these options require permission to read every key.
fn check_rights(cx: &Cx, args: Args, options: &Options) -> Done {
    let by = options.by.is_some_and(|pattern| pattern.contains(&b'*'));
    let Some(user) = cx.client.user.as_ref().filter(|user| !user.is_unrestricted) else { return Ok(()) };
    if !by && options.get.is_empty() || user.may_read_all(table::find(args)?, args) {
        return Ok(());
    }
    let option = if by { "BY" } else { "GET" };
    Err(Fail::from(format!("ERR {option} option of SORT denied due to insufficient ACL permissions.")))
}

/// The elements in their stored order, or in the reverse order.
fn unsorted<'a>(value: &'a Value, options: &Options) -> Vec<&'a [u8]> {
    let range = options.range(value.len());
    if !options.descending {
        return elements(value, range);
    }
    let mut found = elements(value, value.len() - range.end..value.len() - range.start);
    found.reverse();
    found
}

fn sort(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    run(cx, args, out, true)
}

fn sort_only(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    run(cx, args, out, false)
}

fn run(cx: &mut Cx, args: Args, out: &mut Reply, may_store: bool) -> Done {
    let mut options = Options::read(args.skip(2), may_store)?;
    check_rights(cx, args, &options)?;
    let (number, now) = (cx.db(), cx.now);
    if options.by.is_some() || !options.get.is_empty() {
        cx.looks_at_all(number);
    }
    let is_there = cx.exists(&args[1]);
    let db = cx.cache.keyspace().db(number);
    let empty = Value::List(Default::default());
    let value = db.get(&args[1]).filter(|_| is_there).map_or(&empty, |entry| &entry.value);
    let is_set = match value {
        Value::Set(_) => true,
        Value::List(_) | Value::Sorted(_) => false,
        _ => return Err(WRONG_TYPE),
    };
    // Sets are unordered, so sort anyway if the result is stored, or is used in a script or a transaction.
    if options.keeps_order && is_set && (options.store.is_some() || !cx.may_block) {
        (options.keeps_order, options.by, options.by_text) = (false, None, true);
    }
    let lookup = Lookup { db, now };
    let found = match options.keeps_order {
        true => unsorted(value, &options),
        false => sorted(value, &options, &lookup)?,
    };
    let found = found.into_iter();
    let found: Vec<Option<&[u8]>> = match &options.get[..] {
        [] => found.map(Some).collect(),
        get => found.flat_map(|element| get.iter().map(|pattern| lookup.find(pattern, element))).collect(),
    };
    match options.store {
        Some(key) => {
            let items = found.into_iter().map(|item| Blob::from(item.unwrap_or_default())).collect();
            store(cx, key, items, out);
        }
        None => {
            out.array(found.len());
            found.into_iter().for_each(|item| out.maybe(item));
        }
    }
    Ok(())
}

fn store(cx: &mut Cx, key: &[u8], items: Vec<Blob>, out: &mut Reply) {
    out.int(items.len() as i64);
    if !items.is_empty() {
        cx.change(key, Change::Put { value: Value::List(items.into()), expires: 0 });
        cx.notify('l', "sortstore", key);
    } else if cx.delete(key) {
        cx.notify('g', "del", key);
    }
}
