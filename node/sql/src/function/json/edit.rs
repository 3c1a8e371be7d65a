//! JSON functions that return a changed document.

use super::path::{Leg, Path};
use super::{DEPTH_MAX, Json, Map, Steps, depth, document, refuse, result, too_deep, value};
use crate::function::{Cx, Evaluated, or_null, wrong_count};
use plait_store::{Datum, Error};

/// The value at the end of legs without wildcards.
fn reach<'j>(root: &'j mut Json, legs: &[Leg]) -> Option<&'j mut Json> {
    legs.iter().try_fold(root, |json, leg| match (leg, json) {
        (Leg::Key(key), Json::Object(members)) => members.get_mut(key),
        (Leg::Index(index), Json::Array(items)) => index.at(items.len()).and_then(|at| items.get_mut(at)),
        (Leg::Index(index), json) => (index.at(1) == Some(0)).then_some(json),
        _ => None,
    })
}

/// The elements of a value. Any other value than an array first becomes an array of itself.
fn array(json: &mut Json) -> &mut Vec<Json> {
    if json.as_array().is_none() {
        *json = Json::Array(vec![std::mem::take(json)]);
    }
    let Json::Array(items) = json else { unreachable!("it was made an array") };
    items
}

/// Applies `change` for each pair of a path and a value among the arguments.
pub fn each<'a>(
    args: &[Datum<'a>],
    cx: &Cx,
    change: fn(&mut Json, &[Leg], Json) -> Result<(), Error>,
) -> Evaluated<'a> {
    if args.len().is_multiple_of(2) {
        return Err(wrong_count(cx.call.function.name));
    }
    let mut root = or_null!(document(args, 0, cx)?);
    for at in (1..args.len()).step_by(2) {
        let (path, new) = (or_null!(Path::single(&args[at])?), value(args, at + 1, cx)?);
        if path.0.len() + depth(&new) > DEPTH_MAX + 1 {
            return Err(too_deep());
        }
        change(&mut root, &path.0, new)?;
    }
    result(&root)
}

/// Stores a value: in a place that does not exist yet if `adds`, and in one that exists if `replaces`.
pub fn put(root: &mut Json, legs: &[Leg], new: Json, adds: bool, replaces: bool) -> Result<(), Error> {
    if let Some(old) = reach(root, legs) {
        if replaces {
            *old = new;
        }
    } else if let Some((last, legs)) = legs.split_last().filter(|_| adds) {
        match (last, reach(root, legs)) {
            (Leg::Key(key), Some(Json::Object(members))) => drop(members.insert(key.clone(), new)),
            (Leg::Index(_), Some(parent)) => array(parent).push(new),
            _ => {}
        }
    }
    Ok(())
}

pub fn append(root: &mut Json, legs: &[Leg], new: Json) -> Result<(), Error> {
    if let Some(found) = reach(root, legs) {
        array(found).push(new);
    }
    Ok(())
}

pub fn insert(root: &mut Json, legs: &[Leg], new: Json) -> Result<(), Error> {
    let Some((Leg::Index(index), legs)) = legs.split_last() else {
        return Err(refuse(3165, "42000", "A path expression is not a path to a cell in an array."));
    };
    if let Some(Json::Array(items)) = reach(root, legs) {
        items.insert(index.at(items.len()).unwrap_or(0).min(items.len()), new);
    }
    Ok(())
}

pub fn remove<'a>(args: &[Datum<'a>], cx: &Cx) -> Evaluated<'a> {
    let (mut root, mut steps) = (or_null!(document(args, 0, cx)?), Steps(0, cx));
    for path in &args[1..] {
        let path = or_null!(Path::single(path)?);
        let whole = || refuse(3153, "42000", "The path expression '$' is not allowed in this context.");
        let (last, legs) = path.0.split_last().ok_or_else(whole)?;
        match (last, reach(&mut root, legs)) {
            (Leg::Key(key), Some(Json::Object(members))) => {
                steps.take(members.len())?;
                members.shift_remove(key);
            }
            (Leg::Index(index), Some(Json::Array(items))) => {
                steps.take(items.len())?;
                index.at(items.len()).filter(|at| *at < items.len()).map(|at| items.remove(at));
            }
            _ => {}
        }
    }
    result(&root)
}

/// Applies patches to the first argument. One that is no object replaces all before it, even if that is NULL.
pub fn patch<'a>(args: &[Datum<'a>], cx: &Cx) -> Evaluated<'a> {
    let mut root = document(args, 0, cx)?;
    for at in 1..args.len() {
        if root.is_none() && cx.first_rules.get() {
            break;
        }
        match (&mut root, document(args, at, cx)?) {
            (Some(root), Some(patch)) => patched(root, patch),
            (_, patch) => root = patch.filter(|patch| patch.as_object().is_none()),
        }
    }
    result(&or_null!(root))
}

/// Merges all arguments into the first, from left to right.
pub fn merge<'a>(args: &[Datum<'a>], cx: &Cx) -> Evaluated<'a> {
    let mut root = or_null!(document(args, 0, cx)?);
    for at in 1..args.len() {
        preserved(&mut root, or_null!(document(args, at, cx)?));
    }
    result(&root)
}

/// Keeps all values: objects are merged key by key, and everything else is joined to an array.
fn preserved(old: &mut Json, mut new: Json) {
    match (old, &mut new) {
        (Json::Object(old), Json::Object(new)) => {
            for (key, new) in std::mem::take(new) {
                match old.get_mut(&key) {
                    Some(old) => preserved(old, new),
                    None => drop(old.insert(key, new)),
                }
            }
        }
        (old, new) => array(old).append(array(new)),
    }
}

/// Source: RFC 7396, "JSON Merge Patch".
fn patched(old: &mut Json, patch: Json) {
    let Json::Object(patch) = patch else { return *old = patch };
    let mut members = if let Json::Object(members) = std::mem::take(old) { members } else { Map::new() };
    members.retain(|key, _| !patch.get(key).is_some_and(Json::is_null));
    for (key, new) in patch.into_iter().filter(|(_, new)| !new.is_null()) {
        patched(members.entry(key).or_insert(Json::Null), new);
    }
    *old = Json::Object(members);
}
