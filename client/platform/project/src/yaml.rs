//! Reads a YAML file into a tree in which each value knows its file and line.
//!
//! Every scalar stays the text that was written, so `8.10` is not 8.1. Aliases, merge keys and `!include` are expanded.
//! A mapping remembers which keys were asked for, so the others can be reported.

mod load;

pub use load::{load, plain};

use plait_control::fail::{Fail, Res, nearest};
use serde_json::{Value as Json, json};
use std::cell::RefCell;
use std::fmt;
use std::rc::Rc;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct At {
    /// The path inside the project.
    pub file: Rc<str>,
    pub line: usize,
}

impl fmt::Display for At {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.file, self.line)
    }
}

impl At {
    pub fn wrong(&self, why: impl Into<String>) -> Fail {
        Fail::usage(format!("{self} can't be used"), why).next("correct it, then: plait project check")
    }
}

#[derive(Debug, Clone)]
enum Value {
    Null,
    /// A scalar, and true if it had no quotes.
    Text(String, bool),
    List(Vec<Node>),
    Map(Vec<Entry>),
}

#[derive(Debug, Clone)]
pub struct Entry {
    pub key: String,
    pub at: At,
    pub value: Node,
}

#[derive(Debug, Clone)]
pub struct Node {
    pub at: At,
    value: Value,
    /// The keys that [`Node::get`] was given.
    asked: RefCell<Vec<&'static str>>,
}

impl Node {
    fn new(at: At, value: Value) -> Node {
        Node { at, value, asked: RefCell::default() }
    }

    fn is_not(&self, wanted: &str) -> Fail {
        let found = match &self.value {
            Value::Null => "nothing".to_owned(),
            Value::Text(text, _) => format!("'{:.60}'", text.escape_debug().to_string()),
            Value::List(_) => "a list".to_owned(),
            Value::Map(_) => "a mapping".to_owned(),
        };
        self.at.wrong(format!("{wanted} belongs here, and there is {found}"))
    }

    pub fn is_text(&self) -> bool {
        matches!(self.value, Value::Text(..))
    }

    /// All entries of a mapping. An empty value or list has none.
    pub fn entries(&self) -> Res<&[Entry]> {
        match &self.value {
            Value::Map(entries) => Ok(entries),
            Value::Null => Ok(&[]),
            Value::List(items) if items.is_empty() => Ok(&[]),
            _ => Err(self.is_not("a mapping of keys to values")),
        }
    }

    /// The value of a key, unless it is missing or empty.
    pub fn get(&self, key: &'static str) -> Res<Option<&Node>> {
        self.asked.borrow_mut().push(key);
        let found = self.entries()?.iter().find(|entry| entry.key == key).map(|entry| &entry.value);
        Ok(found.filter(|node| !matches!(node.value, Value::Null)))
    }

    pub fn need(&self, key: &'static str) -> Res<&Node> {
        self.get(key)?.ok_or_else(|| self.at.wrong(format!("`{key}` is missing")))
    }

    /// Reads the value of a key, if there is one.
    pub fn read<'a, T>(&'a self, key: &'static str, read: impl FnOnce(&'a Node) -> Res<T>) -> Res<Option<T>> {
        self.get(key)?.map(read).transpose()
    }

    /// The entries of the mapping under a key.
    pub fn under(&self, key: &'static str) -> Res<&[Entry]> {
        self.get(key)?.map_or(Ok(&[]), Node::entries)
    }

    pub fn text(&self) -> Res<&str> {
        if let Value::Text(text, _) = &self.value { Ok(text) } else { Err(self.is_not("a text")) }
    }

    /// The items of a list. A single text is a list of one.
    pub fn list(&self) -> Res<&[Node]> {
        match &self.value {
            Value::List(items) => Ok(items),
            Value::Text(..) => Ok(std::slice::from_ref(self)),
            _ => Err(self.is_not("a list")),
        }
    }

    pub fn flag(&self) -> Res<bool> {
        match self.text().unwrap_or_default().to_ascii_lowercase().as_str() {
            "true" | "yes" | "on" => Ok(true),
            "false" | "no" | "off" => Ok(false),
            _ => Err(self.is_not("true or false")),
        }
    }

    /// A time such as `30d`, in seconds. A negative one is 0.
    pub fn seconds(&self) -> Res<u64> {
        const UNITS: [(&str, u64); 9] = [
            ("", 1000),
            ("ms", 1),
            ("s", 1000),
            ("m", 60_000),
            ("h", 3_600_000),
            ("d", 86_400_000),
            ("w", 604_800_000),
            ("M", 2_592_000_000),
            ("y", 31_536_000_000),
        ];
        let text = self.text().unwrap_or_default();
        let digits = text.trim_end_matches(|c: char| c.is_ascii_alphabetic());
        let unit = UNITS.iter().find(|(name, _)| *name == &text[digits.len()..]);
        let both = digits.trim().parse::<i32>().ok().zip(unit);
        let ms = both.and_then(|(number, (_, ms))| u64::from(number.max(0).unsigned_abs()).checked_mul(*ms));
        ms.map(|ms| (ms / 1000).min(i32::MAX as u64))
            .ok_or_else(|| self.is_not("a time such as 30d, 1y or -1"))
    }

    /// A scalar becomes a number or a boolean only if it would be written in the same way again.
    pub fn json(&self) -> Json {
        match &self.value {
            Value::Null => Json::Null,
            Value::Text(text, is_plain) => {
                let typed =
                    serde_json::from_str::<Json>(text).ok().filter(|it| it.is_number() || it.is_boolean());
                typed.filter(|it| *is_plain && it.to_string().as_str() == text).unwrap_or_else(|| json!(text))
            }
            Value::List(items) => items.iter().map(Node::json).collect(),
            Value::Map(entries) => {
                entries.iter().map(|entry| (entry.key.clone(), entry.value.json())).collect()
            }
        }
    }

    /// The value for a variable: a scalar as it was written, anything else as JSON.
    pub fn variable(&self) -> String {
        match &self.value {
            Value::Null => String::new(),
            Value::Text(text, _) => text.clone(),
            _ => self.json().to_string(),
        }
    }

    /// Collects the keys that nobody has asked for, in the mappings in which some were. Each has its whole path, and
    /// perhaps a known key that is written almost like it.
    pub fn unread(&self, path: &str, found: &mut Vec<(At, String, Option<&'static str>)>) {
        let asked = self.asked.borrow();
        for Entry { key, at, value } in self.entries().unwrap_or_default() {
            let path = if path.is_empty() { key.clone() } else { format!("{path}.{key}") };
            if asked.is_empty() || asked.contains(&key.as_str()) {
                value.unread(&path, found);
            } else {
                let is_absent =
                    |name: &&str| self.entries().is_ok_and(|all| all.iter().all(|it| it.key != *name));
                found.push((at.clone(), path, nearest(key, asked.iter().copied().filter(is_absent))));
            }
        }
    }
}
