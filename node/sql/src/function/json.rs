//! JSON functions. A JSON value is a text whose type has the form `Json`, and each call parses it.
//!
//! Results are written with MySQL's spacing. The keys of an object keep their order, as in MariaDB.
//! A number of such a value keeps its digits, because it may have been a DECIMAL. In a plain text, a fraction is a double.
//! Not here: paths (`path`), documents (`tree`, `read`), and functions that change a document (`edit`).

mod edit;
mod path;
mod read;
mod tree;

use super::{
    ANY, Checks, Cx, Evaluated, Function, INT, LONG, TEXT_BYTES_MAX, Yielded, Yields, chars, like, or_null,
    row, wrong_count,
};
use path::{Leg, Path};
use plait_store::value::json::{DEPTH_MAX, measure, validate};
use plait_store::{ColumnType, Datum, Decimal, Error, Form};
use tree::{Json, Map, string};

pub(super) static FUNCTIONS: &[Function] = &[
    row("JSON_VALID", 1, 1, Yields::Truth, |a, _| {
        Ok(Datum::truth(validate(&or_null!(a[0].to_text())).is_ok() && matches!(a[0], Datum::Text(_))))
    }),
    row("JSON_TYPE", 1, 1, chars(17), |a, c| Ok(Datum::text(type_name(&or_null!(document(a, 0, c)?))))),
    row("JSON_DEPTH", 1, 1, INT, |a, c| Ok(Datum::Int(depth(&or_null!(document(a, 0, c)?)) as i64))),
    row("JSON_LENGTH", 1, 2, INT, length),
    row("JSON_KEYS", 1, 2, Yields::Json, keys),
    row("JSON_EXTRACT", 2, ANY, Yields::Json, extract),
    row("JSON_VALUE", 2, 2, LONG, value_at),
    row("JSON_QUERY", 2, 2, Yields::Json, |a, c| {
        let root = or_null!(document(a, 0, c)?);
        result(or_null!(
            target(&root, a.get(1), c)?.filter(|found| matches!(found, Json::Array(_) | Json::Object(_)))
        ))
    }),
    row("JSON_EXISTS", 2, 2, Yields::Truth, |a, c| {
        let root = or_null!(document(a, 0, c)?);
        Ok(Datum::truth(!or_null!(Path::of(&a[1])?).find(&root, &mut Steps(0, c))?.is_empty()))
    }),
    row("JSON_EQUALS", 2, 2, Yields::Truth, |a, c| {
        equal(&or_null!(document(a, 0, c)?), &or_null!(document(a, 1, c)?), &mut Steps(0, c))
            .map(Datum::truth)
    }),
    row("JSON_QUOTE", 1, 1, LONG, |a, _| Ok(Datum::text(string(&or_null!(a[0].to_text()))))),
    row("JSON_UNQUOTE", 1, 1, Yields::Part, unquote),
    row("JSON_PRETTY", 1, 1, LONG, |a, c| Ok(Datum::text(or_null!(document(a, 0, c)?).pretty()))),
    row("JSON_ARRAY", 0, ANY, Yields::Json, |a, c| {
        result(&Json::Array((0..a.len()).map(|at| value(a, at, c)).collect::<Result<_, _>>()?))
    }),
    row("JSON_OBJECT", 0, ANY, Yields::Json, object),
    row("JSON_CONTAINS", 2, 3, Yields::Truth, contains),
    row("JSON_CONTAINS_PATH", 3, ANY, Yields::Truth, contains_path),
    row("JSON_OVERLAPS", 2, 2, Yields::Truth, overlaps),
    row("MEMBER_OF", 2, 2, Yields::Truth, member_of),
    row("JSON_SEARCH", 3, ANY, Yields::Json, search),
    row("JSON_SET", 3, ANY, Yields::Json, |a, c| {
        edit::each(a, c, |root, path, new| edit::put(root, path, new, true, true))
    }),
    row("JSON_INSERT", 3, ANY, Yields::Json, |a, c| {
        edit::each(a, c, |root, path, new| edit::put(root, path, new, true, false))
    }),
    row("JSON_REPLACE", 3, ANY, Yields::Json, |a, c| {
        edit::each(a, c, |root, path, new| edit::put(root, path, new, false, true))
    }),
    row("JSON_ARRAY_APPEND", 3, ANY, Yields::Json, |a, c| edit::each(a, c, edit::append)),
    row("JSON_ARRAY_INSERT", 3, ANY, Yields::Json, |a, c| edit::each(a, c, edit::insert)),
    row("JSON_REMOVE", 2, ANY, Yields::Json, edit::remove),
    row("JSON_MERGE", 2, ANY, Yields::Json, edit::merge),
    row("JSON_MERGE_PRESERVE", 2, ANY, Yields::Json, edit::merge),
    row("JSON_MERGE_PATCH", 2, ANY, Yields::Json, edit::patch),
];

/// Approximate memory of one value of a parsed document, in bytes. It counts towards what one row may make.
const VALUE_BYTES: usize = 64;
/// Maximum number of values that one call visits or compares. More is refused with `TooLarge`.
const STEPS_MAX: usize = 16 << 20;

/// Counts the steps of one call.
struct Steps<'c>(usize, &'c Checks);

impl Steps<'_> {
    fn take(&mut self, steps: usize) -> Result<(), Error> {
        self.0 += steps;
        self.1.steps(steps);
        let (got, max) = (self.0 as u64, STEPS_MAX as u64);
        if got > max {
            Err(Error::TooLarge { what: "the number of steps of one JSON function", got, max })
        } else {
            Ok(())
        }
    }
}

fn refuse(code: u16, state: &'static str, message: impl Into<String>) -> Error {
    Error::Sql { code, state, message: message.into() }
}

fn too_deep() -> Error {
    refuse(3157, "22032", "The JSON document exceeds the maximum depth.")
}

/// Parses argument `at` of the function `name`.
fn parse_with<T>(
    text: &str,
    at: usize,
    name: impl Fn() -> String,
    checks: &Checks,
    read: impl FnOnce(&str) -> serde_json::Result<T>,
) -> Result<T, Error> {
    let (depth, values) = measure(text);
    if depth > DEPTH_MAX {
        return Err(too_deep());
    }
    checks.made(values * VALUE_BYTES)?;
    read(text).map_err(|why| {
        refuse(
            3141,
            "22032",
            format!("Invalid JSON text in argument {} to function {}: \"{why}\".", at + 1, name()),
        )
    })
}

/// Argument `at` as a document; `None` for NULL.
fn document(args: &[Datum], at: usize, cx: &Cx) -> Result<Option<Json>, Error> {
    let read = |text: &str| read::whole(text, keeps_digits(at, cx));
    args[at].to_text().map(|text| parse_with(&text, at, || cx.name(), cx, read)).transpose()
}

fn keeps_digits(at: usize, cx: &Cx) -> bool {
    let typed = cx.call.args[at];
    !cx.call.rounds_json && (typed.form == Form::Json || matches!(typed.kind, ColumnType::Decimal { .. }))
}

/// Argument `at` as a value: a text becomes a string, unless its type is JSON.
fn value(args: &[Datum], at: usize, cx: &Cx) -> Result<Json, Error> {
    let typed = cx.call.args[at];
    let read = |text: &str| read::whole(text, keeps_digits(at, cx));
    parse_with(&quoted(&args[at], typed.kind, typed.form)?, at, || cx.name(), cx, read)
}

/// The JSON text of an SQL value of the given type.
pub fn quoted(datum: &Datum, kind: ColumnType, form: Form) -> Result<String, Error> {
    Ok(match datum {
        Datum::Null => "null".into(),
        Datum::Int(n) if (Yielded { kind, form }) == Yielded::TRUTH => (*n != 0).to_string(),
        Datum::Text(text) if form == Form::Json => text.to_string(),
        Datum::Text(text) => string(text),
        Datum::Bytes(bytes) => match std::str::from_utf8(bytes) {
            Ok(text) => string(text),
            Err(_) => {
                let message = "Cannot create a JSON value from a string with CHARACTER SET 'binary'.";
                return Err(refuse(3144, "22032", message));
            }
        },
        number => number.to_text().unwrap_or_default().into_owned(),
    })
}

fn children(json: &Json) -> impl Iterator<Item = &Json> {
    json.as_array().into_iter().flatten().chain(json.as_object().into_iter().flat_map(Map::values))
}

/// The elements of an array. Any other value counts as an array of itself.
fn elements(json: &Json) -> &[Json] {
    json.as_array().unwrap_or(std::slice::from_ref(json))
}

fn depth(json: &Json) -> usize {
    1 + children(json).map(depth).max().unwrap_or(0)
}

fn result<'a>(json: &Json) -> Evaluated<'a> {
    if depth(json) > DEPTH_MAX + 1 {
        return Err(too_deep());
    }
    Ok(Datum::text(json.text()))
}

fn parse_cast(text: &str, keeps_digits: bool, checks: &Checks) -> Result<Json, Error> {
    parse_with(text, 0, || "cast_as_json".into(), checks, |text| read::whole(text, keeps_digits))
}

/// `CAST(x AS JSON)`.
pub(super) fn cast<'a>(datum: &Datum, keeps_digits: bool, checks: &Checks) -> Evaluated<'a> {
    result(&parse_cast(&or_null!(datum.to_text()), keeps_digits, checks)?)
}

/// The SQL value that stands for a JSON value in arithmetic: a number (1 for `true`), the text of a string, or else the document with
/// its keys in order.
pub(super) fn scalar<'a>(datum: &Datum, keeps_digits: bool, checks: &Checks) -> Evaluated<'a> {
    match parse_cast(&or_null!(datum.to_text()), keeps_digits, checks)? {
        Json::String(text) => Ok(Datum::text(text)),
        Json::Bool(yes) => Ok(Datum::Dec(Decimal::from(i64::from(yes)))),
        // Integers and fractions must have one type, or they would be sorted apart.
        Json::Number(n, digits) => {
            let digits = digits.map_or_else(|| n.to_string(), String::from);
            Ok(Decimal::parse(&digits).map_or(Datum::Double(or_null!(n.as_f64())), Datum::Dec))
        }
        mut other => {
            other.sort_keys();
            result(&other)
        }
    }
}

fn type_name(json: &Json) -> &'static str {
    match json {
        Json::Null => "NULL",
        Json::Bool(_) => "BOOLEAN",
        Json::Number(n, _) if n.is_i64() => "INTEGER",
        Json::Number(n, _) if n.is_u64() => "UNSIGNED INTEGER",
        Json::Number(..) => "DOUBLE",
        Json::String(_) => "STRING",
        Json::Array(_) => "ARRAY",
        Json::Object(_) => "OBJECT",
    }
}

/// The value that an optional path without wildcards names; `None` if there is none, or the path is NULL.
fn target<'j>(root: &'j Json, path: Option<&Datum>, cx: &Cx) -> Result<Option<&'j Json>, Error> {
    let Some(path) = path else { return Ok(Some(root)) };
    let Some(path) = Path::single(path)? else { return Ok(None) };
    Ok(path.find(root, &mut Steps(0, cx))?.first().copied())
}

fn length<'a>(args: &[Datum<'a>], cx: &Cx) -> Evaluated<'a> {
    let root = or_null!(document(args, 0, cx)?);
    let found = or_null!(target(&root, args.get(1), cx)?);
    Ok(Datum::Int(found.as_object().map_or(elements(found).len(), Map::len) as i64))
}

fn keys<'a>(args: &[Datum<'a>], cx: &Cx) -> Evaluated<'a> {
    let root = or_null!(document(args, 0, cx)?);
    let members = or_null!(target(&root, args.get(1), cx)?.and_then(Json::as_object));
    result(&Json::Array(members.keys().cloned().map(Json::String).collect()))
}

/// The path of a call with a document and one path, if that has only keys.
fn sole_member(args: &[Datum]) -> Option<Path> {
    let [_, path] = args else { return None };
    Path::of(path).ok()?.filter(|path| path.0.iter().all(|leg| matches!(leg, Leg::Key(_))))
}

fn member_at(document: &Datum, path: &Path, cx: &Cx) -> Result<Option<Json>, Error> {
    let Some(text) = document.to_text() else { return Ok(None) };
    parse_with(&text, 0, || cx.name(), cx, |text| read::find(text, &path.0, keeps_digits(0, cx)))
}

/// One path without wildcards gives its value. Otherwise the values form an array.
fn extract<'a>(args: &[Datum<'a>], cx: &Cx) -> Evaluated<'a> {
    if let Some(path) = sole_member(args) {
        let out = or_null!(member_at(&args[0], &path, cx)?).text();
        return if out.len() > TEXT_BYTES_MAX { cx.too_long() } else { Ok(Datum::text(out)) };
    }

    let (root, mut steps) = (or_null!(document(args, 0, cx)?), Steps(0, cx));
    let (mut out, mut several) = (String::new(), args.len() > 2);
    for path in &args[1..] {
        let path = or_null!(Path::of(path)?);
        several |= path.is_wild();
        for found in path.find(&root, &mut steps)? {
            out.push_str(if out.is_empty() { "" } else { ", " });
            found.write(&mut out);
            if out.len() > TEXT_BYTES_MAX {
                return cx.too_long();
            }
        }
    }
    Ok(if out.is_empty() { Datum::Null } else { Datum::text(if several { format!("[{out}]") } else { out }) })
}

fn value_at<'a>(args: &[Datum<'a>], cx: &Cx) -> Evaluated<'a> {
    let found = match sole_member(args) {
        Some(path) => member_at(&args[0], &path, cx)?,
        None => target(&or_null!(document(args, 0, cx)?), args.get(1), cx)?.cloned(),
    };
    Ok(match or_null!(found) {
        Json::String(text) => Datum::text(text),
        Json::Null | Json::Array(_) | Json::Object(_) => Datum::Null,
        scalar => Datum::text(scalar.text()),
    })
}

fn unquote<'a>(args: &[Datum<'a>], cx: &Cx) -> Evaluated<'a> {
    let text = or_null!(args[0].to_text());
    if text.len() < 2 || !text.starts_with('"') || !text.ends_with('"') {
        return Ok(Datum::text(text.into_owned()));
    }
    parse_with(&text, 0, || cx.name(), cx, |text| serde_json::from_str::<String>(text)).map(Datum::text)
}

fn object<'a>(args: &[Datum<'a>], cx: &Cx) -> Evaluated<'a> {
    if args.len() % 2 == 1 {
        return Err(wrong_count("JSON_OBJECT"));
    }
    let mut members = Map::new();
    for at in (0..args.len()).step_by(2) {
        let unnamed = || refuse(3158, "22032", "JSON documents may not contain NULL member names.");
        members.insert(args[at].to_text().ok_or_else(unnamed)?.into_owned(), value(args, at + 1, cx)?);
    }
    result(&Json::Object(members))
}

/// Returns whether any item passes a test that may fail.
fn any<T>(
    items: impl IntoIterator<Item = T>,
    mut test: impl FnMut(T) -> Result<bool, Error>,
) -> Result<bool, Error> {
    items.into_iter().map(&mut test).find(|found| *found != Ok(false)).unwrap_or(Ok(false))
}

/// Compares two values. 1 equals 1.0.
fn equal(a: &Json, b: &Json, steps: &mut Steps) -> Result<bool, Error> {
    steps.take(1)?;
    Ok(match (a, b) {
        (Json::Number(a, _), Json::Number(b, _)) if a.is_f64() || b.is_f64() => a.as_f64() == b.as_f64(),
        (Json::Array(a), Json::Array(b)) => {
            a.len() == b.len() && !any(a.iter().zip(b), |(a, b)| Ok(!equal(a, b, steps)?))?
        }
        (Json::Object(a), Json::Object(b)) => {
            a.len() == b.len()
                && !any(a, |(key, a)| b.get(key).map_or(Ok(true), |b| Ok(!equal(a, b, steps)?)))?
        }
        _ => a == b,
    })
}

fn holds(whole: &Json, part: &Json, steps: &mut Steps) -> Result<bool, Error> {
    steps.take(1)?;
    match (whole, part) {
        (Json::Object(whole), Json::Object(part)) => Ok(!any(part, |(key, part)| {
            whole.get(key).map_or(Ok(true), |whole| Ok(!holds(whole, part, steps)?))
        })?),
        (Json::Array(whole), part) => {
            Ok(!any(elements(part), |part| Ok(!any(whole, |whole| holds(whole, part, steps))?))?)
        }
        _ => equal(whole, part, steps),
    }
}

fn contains<'a>(args: &[Datum<'a>], cx: &Cx) -> Evaluated<'a> {
    let (root, part) = (or_null!(document(args, 0, cx)?), or_null!(document(args, 1, cx)?));
    holds(or_null!(target(&root, args.get(2), cx)?), &part, &mut Steps(0, cx)).map(Datum::truth)
}

fn overlaps<'a>(args: &[Datum<'a>], cx: &Cx) -> Evaluated<'a> {
    let (a, b, steps) =
        (or_null!(document(args, 0, cx)?), or_null!(document(args, 1, cx)?), &mut Steps(0, cx));
    Ok(Datum::truth(match (&a, &b) {
        (Json::Object(a), Json::Object(b)) => {
            any(a, |(key, a)| b.get(key).map_or(Ok(false), |b| equal(a, b, steps)))?
        }
        _ => any(elements(&a), |a| any(elements(&b), |b| equal(a, b, steps)))?,
    }))
}

fn member_of<'a>(args: &[Datum<'a>], cx: &Cx) -> Evaluated<'a> {
    let (list, steps) = (or_null!(document(args, 1, cx)?.filter(|_| !args[0].is_null())), &mut Steps(0, cx));
    let sought = value(args, 0, cx)?;
    any(elements(&list), |one| equal(one, &sought, steps)).map(Datum::truth)
}

/// Reads the argument `'one'` or `'all'`; true for the latter.
fn wants_all(arg: &Datum, cx: &Cx) -> Result<Option<bool>, Error> {
    match arg.to_text().map(|text| text.to_ascii_lowercase()).as_deref() {
        Some(word @ ("one" | "all")) => Ok(Some(word == "all")),
        Some(_) => {
            let message =
                format!("The oneOrAll argument to {} may take these values: 'one' or 'all'.", cx.name());
            Err(refuse(3154, "42000", message))
        }
        None => Ok(None),
    }
}

fn contains_path<'a>(args: &[Datum<'a>], cx: &Cx) -> Evaluated<'a> {
    let (root, all) = (or_null!(document(args, 0, cx)?), or_null!(wants_all(&args[1], cx)?));
    let mut steps = Steps(0, cx);
    for path in &args[2..] {
        if or_null!(Path::of(path)?).find(&root, &mut steps)?.is_empty() == all {
            return Ok(Datum::truth(!all));
        }
    }
    Ok(Datum::truth(all))
}

/// `JSON_SEARCH(document, one or all, pattern, escape, path, …)`: the paths of the strings that match.
fn search<'a>(args: &[Datum<'a>], cx: &Cx) -> Evaluated<'a> {
    let (root, all) = (or_null!(document(args, 0, cx)?), or_null!(wants_all(&args[1], cx)?));
    let pattern = or_null!(args[2].to_text());
    let escape = args.get(3).and_then(Datum::to_text).and_then(|text| text.chars().next());
    let (mut starts, mut steps) = (if args.len() > 4 { Vec::new() } else { vec![&root] }, Steps(0, cx));
    for path in args.iter().skip(4) {
        starts.extend(or_null!(Path::of(path)?).find(&root, &mut steps)?);
    }
    let mut found = Vec::new();
    path::strings(&root, &starts, &mut |place, text| {
        steps.take(text.len() * pattern.len() / 64)?;
        if (all || found.is_empty()) && like::like(text, &pattern, escape, cx.collation.get(), cx)? {
            cx.made(place.len())?;
            found.push(Json::String(place.to_owned()));
        }
        Ok(())
    })?;
    match found.len() {
        0 => Ok(Datum::Null),
        1 => result(&found[0]),
        _ => result(&Json::Array(found)),
    }
}
