//! Validation and order of JSON documents. A document is stored as it was written.

use crate::key;
use crate::value::Real;
use serde::de::IgnoredAny;
use serde_json::Value as Json;

/// Maximum depth of arrays and objects in a document. MySQL has the same limit.
pub const DEPTH_MAX: usize = 100;

/// Counts the nesting depth of a document, and the values in it. The text does not have to be valid.
pub fn measure(text: &str) -> (usize, usize) {
    let (mut depth, mut deepest, mut values) = (0_usize, 0, 1);
    let mut bytes = text.bytes();
    while let Some(byte) = bytes.next() {
        match byte {
            b'[' | b'{' => (depth, values) = (depth + 1, values + 1),
            b']' | b'}' => depth = depth.saturating_sub(1),
            b',' => values += 1,
            b'"' => {
                while let Some(byte) = bytes.next().filter(|byte| *byte != b'"') {
                    if byte == b'\\' {
                        bytes.next();
                    }
                }
            }
            _ => {}
        }
        deepest = deepest.max(depth);
    }
    (deepest, values)
}

/// Checks a document. The error says what is wrong and where.
pub fn validate(text: &str) -> Result<(), String> {
    if measure(text).0 > DEPTH_MAX {
        return Err(format!("the document is nested more than {DEPTH_MAX} levels deep"));
    }
    serde_json::from_str::<IgnoredAny>(text).map(drop).map_err(|error| error.to_string())
}

/// Encodes a document so that the bytes sort as MySQL compares JSON: null, numbers, strings, objects, arrays, false, true.
/// 1 equals 1.0, and the order of an object's keys does not matter. An invalid text comes last.
pub fn sortable(text: &str) -> Vec<u8> {
    let mut out = Vec::with_capacity(text.len() + 16);
    match serde_json::from_str(text) {
        Ok(json) => push_sortable(&json, &mut out),
        Err(_) => out.extend([u8::MAX].into_iter().chain(text.bytes())),
    }
    out
}

fn push_sortable(json: &Json, out: &mut Vec<u8>) {
    const END: u8 = 0;
    match json {
        Json::Null => out.push(1),
        Json::Number(n) => {
            // Several large integers have the same double. Their distances from it tell them apart.
            let near = n.as_f64().unwrap_or_default();
            let distance = n.as_i128().map_or(0, |exact| exact - near as i128);
            out.push(2);
            out.extend(Real::new(near).map_or(0, Real::sortable).to_be_bytes());
            out.extend(((distance + 0x8000) as u16).to_be_bytes());
        }
        Json::String(text) => {
            out.push(3);
            key::push_bytes(out, text.as_bytes());
        }
        Json::Object(members) => {
            let mut members: Vec<_> = members.iter().collect();
            members.sort_unstable_by_key(|(name, _)| *name);
            out.push(4);
            for (name, value) in members {
                key::push_bytes(out, name.as_bytes());
                push_sortable(value, out);
            }
            out.push(END);
        }
        Json::Array(items) => {
            out.push(5);
            items.iter().for_each(|item| push_sortable(item, out));
            out.push(END);
        }
        Json::Bool(yes) => out.push(6 + u8::from(*yes)),
    }
}
