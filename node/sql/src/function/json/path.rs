//! JSON paths, such as `$.items[0]."unit price"`: parsing them, and finding the values that they name.

use super::{Json, Steps, children, elements, refuse, string};
use plait_store::{Datum, Error, unicode};
use std::collections::BTreeSet;
use std::fmt::Write as _;

/// Maximum number of legs of a path. No document is deep enough for more.
const LEGS_MAX: usize = 256;

pub struct Path(pub Vec<Leg>);

pub enum Leg {
    Key(String),
    /// `.*`
    AnyKey,
    Index(Index),
    /// `[1 to last]`, and `[*]`.
    Range(Index, Index),
    /// `**`: the value and everything in it.
    Deep,
}

/// A position in an array. A negative one counts from the end: -1 is `last`.
#[derive(Clone, Copy)]
pub struct Index(i64);

impl Index {
    fn parse(text: &str) -> Option<Index> {
        let number = |text: &str| text.trim().parse::<u32>().ok().map(i64::from);
        Some(Index(match text.trim().strip_prefix("last").map(str::trim) {
            Some("") => -1,
            Some(rest) => -1 - number(rest.strip_prefix('-')?)?,
            None => number(text)?,
        }))
    }

    /// The position in an array of this length. It may be past the end; `None` if it is before the start.
    pub fn at(self, length: usize) -> Option<usize> {
        usize::try_from(if self.0 < 0 { length as i64 + self.0 } else { self.0 }).ok()
    }
}

fn is_plain(c: char) -> bool {
    unicode::is_alphanumeric(c) || matches!(c, '_' | '$')
}

/// Parses one leg, and returns the rest of the path.
fn leg(text: &str) -> Option<(Leg, &str)> {
    if let Some(rest) = text.strip_prefix("**") {
        return (!rest.trim().is_empty()).then_some((Leg::Deep, rest));
    }
    if let Some(rest) = text.strip_prefix('[') {
        let (inside, rest) = rest.split_once(']')?;
        let leg = match inside.split_once(" to ") {
            _ if inside.trim() == "*" => Leg::Range(Index(0), Index(-1)),
            Some((from, to)) => Leg::Range(Index::parse(from)?, Index::parse(to)?),
            None => Leg::Index(Index::parse(inside)?),
        };
        return Some((leg, rest));
    }
    let text = text.strip_prefix('.')?.trim_start();
    if let Some(rest) = text.strip_prefix('*') {
        return Some((Leg::AnyKey, rest));
    }
    if text.starts_with('"') {
        let mut strings = serde_json::Deserializer::from_str(text).into_iter::<String>();
        return Some((Leg::Key(strings.next()?.ok()?), &text[strings.byte_offset()..]));
    }
    let (key, rest) = text.split_at(text.find(|c| !is_plain(c) && c != '-').unwrap_or(text.len()));
    (!key.is_empty()).then(|| (Leg::Key(key.to_owned()), rest))
}

impl Path {
    /// Parses a path; `None` for NULL.
    pub fn of(arg: &Datum) -> Result<Option<Path>, Error> {
        let Some(text) = arg.to_text() else { return Ok(None) };
        let invalid = |rest: &str| {
            let at = text.len() - rest.len();
            refuse(
                3143,
                "42000",
                format!("Invalid JSON path expression. The error is around character position {at}."),
            )
        };
        let mut rest = text.trim_start().strip_prefix('$').ok_or_else(|| invalid(&text))?;
        let mut legs = Vec::new();
        while !rest.trim_start().is_empty() {
            let (next, behind) =
                leg(rest.trim_start()).filter(|_| legs.len() < LEGS_MAX).ok_or_else(|| invalid(rest))?;
            legs.push(next);
            rest = behind;
        }
        Ok(Some(Path(legs)))
    }

    /// Parses a path that must name at most one value.
    pub fn single(arg: &Datum) -> Result<Option<Path>, Error> {
        let message =
            "In this situation, path expressions may not contain the * and ** tokens or an array range.";
        Path::of(arg)?
            .map(|path| if path.is_wild() { Err(refuse(3149, "42000", message)) } else { Ok(path) })
            .transpose()
    }

    /// Returns whether the path can name several values.
    pub fn is_wild(&self) -> bool {
        !self.0.iter().all(|leg| matches!(leg, Leg::Key(_) | Leg::Index(_)))
    }

    /// The values that the path names, each of them once.
    pub fn find<'j>(&self, root: &'j Json, steps: &mut Steps) -> Result<Vec<&'j Json>, Error> {
        let mut found = vec![root];
        for leg in &self.0 {
            let (mut next, mut seen) = (Vec::new(), BTreeSet::new());
            for json in found {
                match (leg, json) {
                    (Leg::Key(key), Json::Object(members)) => next.extend(members.get(key)),
                    (Leg::AnyKey, Json::Object(members)) => next.extend(members.values()),
                    (Leg::Index(index), _) => {
                        let found = index.at(elements(json).len()).and_then(|at| elements(json).get(at));
                        next.extend(found.filter(|found| seen.insert(address(found))));
                    }
                    (Leg::Range(from, to), Json::Array(items)) => {
                        let end = to.at(items.len()).map_or(0, |to| to + 1);
                        next.extend(items.iter().take(end).skip(from.at(items.len()).unwrap_or(0)));
                    }
                    (Leg::Deep, _) => descend(json, &mut next, &mut seen),
                    _ => {}
                }
            }
            steps.take(next.len())?;
            found = next;
        }
        Ok(found)
    }
}

/// Identifies a value within its document.
fn address(json: &Json) -> usize {
    std::ptr::from_ref(json).addr()
}

fn descend<'j>(json: &'j Json, found: &mut Vec<&'j Json>, seen: &mut BTreeSet<usize>) {
    if seen.insert(address(json)) {
        found.push(json);
        children(json).for_each(|child| descend(child, found, seen));
    }
}

type Visit<'v> = dyn FnMut(&str, &str) -> Result<(), Error> + 'v;

/// Calls `each` with the path and the text of every string at or below one of `starts`.
pub fn strings(root: &Json, starts: &[&Json], each: &mut Visit) -> Result<(), Error> {
    walk(root, &mut "$".into(), Some(&starts.iter().copied().map(address).collect()), each)
}

/// `starts` is `None` once one of them was reached.
fn walk(
    json: &Json,
    place: &mut String,
    starts: Option<&BTreeSet<usize>>,
    each: &mut Visit,
) -> Result<(), Error> {
    let (starts, length) = (starts.filter(|starts| !starts.contains(&address(json))), place.len());
    if let (Json::String(text), None) = (json, starts) {
        return each(place, text);
    }
    let mut keys = json.as_object().into_iter().flat_map(|members| members.keys());
    for (at, child) in children(json).enumerate() {
        let _ = match keys.next() {
            Some(key) if key.starts_with(unicode::is_alphabetic) && key.chars().all(is_plain) => {
                write!(place, ".{key}")
            }
            Some(key) => write!(place, ".{}", string(key)),
            None => write!(place, "[{at}]"),
        };
        walk(child, place, starts, each)?;
        place.truncate(length);
    }
    Ok(())
}
