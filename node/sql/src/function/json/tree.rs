//! A parsed JSON document, and its text. Unlike `serde_json::Value`, it can keep the digits of a DECIMAL.

use indexmap::IndexMap;
use serde::ser::{Error as _, Serialize, Serializer};
use serde_json::Number;
use serde_json::value::RawValue;
use std::fmt::Write as _;

pub type Map = IndexMap<String, Json>;

#[derive(Debug, Default, Clone, PartialEq)]
pub enum Json {
    #[default]
    Null,
    Bool(bool),
    /// A number, and its digits if it is to be written with those.
    Number(Number, Option<Box<str>>),
    String(String),
    Array(Vec<Json>),
    Object(Map),
}

impl Json {
    pub fn as_array(&self) -> Option<&[Json]> {
        if let Json::Array(items) = self { Some(items) } else { None }
    }

    pub fn as_object(&self) -> Option<&Map> {
        if let Json::Object(members) = self { Some(members) } else { None }
    }

    pub fn is_null(&self) -> bool {
        matches!(self, Json::Null)
    }

    pub fn sort_keys(&mut self) {
        match self {
            Json::Array(items) => items.iter_mut().for_each(Json::sort_keys),
            Json::Object(members) => {
                members.sort_unstable_keys();
                members.values_mut().for_each(Json::sort_keys);
            }
            _ => {}
        }
    }

    /// The text, with MySQL's spacing.
    pub fn text(&self) -> String {
        let mut out = String::new();
        self.write(&mut out);
        out
    }

    pub fn write(&self, out: &mut String) {
        let separate = |at: usize, out: &mut String| out.push_str(if at > 0 { ", " } else { "" });
        match self {
            Json::Null => out.push_str("null"),
            Json::Bool(yes) => _ = write!(out, "{yes}"),
            Json::Number(_, Some(digits)) => out.push_str(digits),
            Json::Number(number, None) => _ = write!(out, "{number}"),
            Json::String(text) => write_string(text, out),
            Json::Array(items) => {
                out.push('[');
                for (at, item) in items.iter().enumerate() {
                    separate(at, out);
                    item.write(out);
                }
                out.push(']');
            }
            Json::Object(members) => {
                out.push('{');
                for (at, (key, member)) in members.iter().enumerate() {
                    separate(at, out);
                    write_string(key, out);
                    out.push_str(": ");
                    member.write(out);
                }
                out.push('}');
            }
        }
    }

    /// The text, with a line for each value.
    pub fn pretty(&self) -> String {
        serde_json::to_string_pretty(self).expect("keys are strings, and digits were read as JSON")
    }
}

fn write_string(text: &str, out: &mut String) {
    if text.bytes().all(|byte| byte >= b' ' && byte != b'"' && byte != b'\\') {
        out.reserve(text.len() + 2);
        out.extend(["\"", text, "\""]);
    } else {
        _ = write!(out, "{}", serde_json::Value::from(text));
    }
}

/// A text as a JSON string.
pub fn string(text: &str) -> String {
    let mut out = String::new();
    write_string(text, &mut out);
    out
}

impl Serialize for Json {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        match self {
            Json::Null => out.serialize_unit(),
            Json::Bool(yes) => out.serialize_bool(*yes),
            Json::Number(_, Some(digits)) => {
                serde_json::from_str::<&RawValue>(digits).map_err(S::Error::custom)?.serialize(out)
            }
            Json::Number(number, None) => number.serialize(out),
            Json::String(text) => out.serialize_str(text),
            Json::Array(items) => out.collect_seq(items),
            Json::Object(members) => out.collect_map(members),
        }
    }
}
