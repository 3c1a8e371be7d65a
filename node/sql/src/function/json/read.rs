//! Reads a document, or one member of it without building the rest.

use super::path::Leg;
use super::tree::{Json, Map};
use serde::de::{DeserializeSeed, Deserializer, MapAccess, SeqAccess, Visitor};
use serde_json::Number;
use std::cell::Cell;
use std::fmt;

/// The value at a path that has only keys. The whole document must be valid, whatever the path is.
/// With `keeps_digits`, a number without an exponent keeps its digits; otherwise a fraction is a double.
pub fn find(text: &str, keys: &[Leg], keeps_digits: bool) -> serde_json::Result<Option<Json>> {
    let numbers = Numbers { keeps_digits, rest: Cell::new(text), passed: Cell::new(0) };
    let mut parser = serde_json::Deserializer::from_str(text);
    let found = Search { keys: Some(keys), numbers: &numbers }.deserialize(&mut parser)?;
    parser.end().map(|()| found)
}

pub fn whole(text: &str, keeps_digits: bool) -> serde_json::Result<Json> {
    find(text, &[], keeps_digits).map(Option::unwrap_or_default)
}

/// Finds the text of the number that the parser has just read. The parser tells only its value.
struct Numbers<'t> {
    keeps_digits: bool,
    rest: Cell<&'t str>,
    /// How many numbers of `rest` the parser has read.
    passed: Cell<usize>,
}

impl<'t> Numbers<'t> {
    fn pass(&self) {
        self.passed.set(self.passed.get() + 1);
    }

    fn last_digits(&self) -> Option<Box<str>> {
        let count = if self.keeps_digits { self.passed.take() } else { 0 };
        let last = (0..count).fold(None, |_, _| self.next());
        last.filter(|text| !text.contains(['e', 'E'])).map(Box::from)
    }

    fn next(&self) -> Option<&'t str> {
        let (mut is_quoted, mut is_escaped) = (false, false);
        let start = self.rest.get().bytes().position(|byte| {
            is_quoted ^= byte == b'"' && !is_escaped;
            is_escaped = byte == b'\\' && !is_escaped;
            !is_quoted && matches!(byte, b'-' | b'0'..=b'9')
        })?;

        let text = &self.rest.get()[start..];
        let rest = text.trim_start_matches(|c| matches!(c, '0'..='9' | '+' | '-' | '.' | 'e' | 'E'));
        self.rest.set(rest);
        Some(&text[..text.len() - rest.len()])
    }
}

#[derive(Clone, Copy)]
struct Search<'a, 't> {
    /// The keys that are left. With `None`, the value is only checked.
    keys: Option<&'a [Leg]>,
    numbers: &'a Numbers<'t>,
}

impl Search<'_, '_> {
    fn is_there(&self) -> bool {
        self.keys.is_some_and(<[Leg]>::is_empty)
    }

    fn found<E>(self, make: impl FnOnce() -> Json) -> Result<Option<Json>, E> {
        Ok(self.is_there().then(make))
    }
}

impl<'de> DeserializeSeed<'de> for Search<'_, '_> {
    type Value = Option<Json>;

    fn deserialize<D: Deserializer<'de>>(self, parser: D) -> Result<Option<Json>, D::Error> {
        parser.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Search<'_, '_> {
    type Value = Option<Json>;

    fn expecting(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.write_str("a value")
    }

    fn visit_unit<E>(self) -> Result<Option<Json>, E> {
        self.found(|| Json::Null)
    }

    fn visit_bool<E>(self, yes: bool) -> Result<Option<Json>, E> {
        self.found(|| Json::Bool(yes))
    }

    fn visit_i64<E>(self, n: i64) -> Result<Option<Json>, E> {
        self.numbers.pass();
        self.found(|| Json::Number(n.into(), None))
    }

    fn visit_u64<E>(self, n: u64) -> Result<Option<Json>, E> {
        self.numbers.pass();
        self.found(|| Json::Number(n.into(), None))
    }

    fn visit_f64<E>(self, n: f64) -> Result<Option<Json>, E> {
        self.numbers.pass();
        let finite = || Number::from_f64(n).expect("the parser refuses other numbers");
        self.found(|| Json::Number(finite(), self.numbers.last_digits()))
    }

    fn visit_str<E>(self, text: &str) -> Result<Option<Json>, E> {
        self.found(|| Json::String(text.to_owned()))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Option<Json>, A::Error> {
        let (inside, mut all) = (Search { keys: self.keys.filter(|_| self.is_there()), ..self }, Vec::new());
        while let Some(item) = items.next_element_seed(inside)? {
            all.extend(item);
        }
        self.found(|| Json::Array(all))
    }

    /// Of several members with one key, the last one counts.
    fn visit_map<A: MapAccess<'de>>(self, mut members: A) -> Result<Option<Json>, A::Error> {
        if self.is_there() {
            let mut all = Map::new();
            while let Some(key) = members.next_key()? {
                all.insert(key, members.next_value_seed(self)?.unwrap_or_default());
            }
            return Ok(Some(Json::Object(all)));
        }

        let mut found = None;
        while let Some(keys) = members.next_key_seed(Key(self.keys))? {
            let inside = members.next_value_seed(Search { keys, ..self })?;
            if keys.is_some() {
                found = inside;
            }
        }
        Ok(found)
    }
}

/// Compares a member's key with the first of these. If they are equal, gives the others.
struct Key<'a>(Option<&'a [Leg]>);

impl<'de, 'a> DeserializeSeed<'de> for Key<'a> {
    type Value = Option<&'a [Leg]>;

    fn deserialize<D: Deserializer<'de>>(self, parser: D) -> Result<Self::Value, D::Error> {
        parser.deserialize_str(self)
    }
}

impl<'a> Visitor<'_> for Key<'a> {
    type Value = Option<&'a [Leg]>;

    fn expecting(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.write_str("a key")
    }

    fn visit_str<E>(self, key: &str) -> Result<Self::Value, E> {
        Ok(match self.0 {
            Some([Leg::Key(first), rest @ ..]) if first == key => Some(rest),
            _ => None,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::Value;

    #[test]
    fn it_agrees_with_a_full_parse() {
        let values = [
            "1",
            "-2.5",
            "null",
            "true",
            "\"x\"",
            "[{\"a\":1}]",
            "{\"a\":[2]}",
            "1e999",
            "\"\\ud800\"",
            "{",
            "1} {",
        ];
        let paths: [&[&str]; 5] = [&[], &["a"], &["b"], &["a", "a"], &["a", "a", "a"]];
        for (first, second) in values.iter().flat_map(|first| values.map(|second| (first, second))) {
            for key in ["a", "b", "\\u0061"] {
                let text = format!("{{\"a\": {first}, \"{key}\": {second}}}");
                for path in paths {
                    let whole = serde_json::from_str::<Value>(&text).ok();
                    let wanted = whole.map(|root| path.iter().try_fold(&root, Value::get).cloned());
                    let legs = Vec::from_iter(path.iter().map(|key| Leg::Key((*key).to_owned())));
                    for keeps_digits in [false, true] {
                        let found = find(&text, &legs, keeps_digits).ok();
                        let found = found.map(|it| it.map(|it| it.text().parse::<Value>().unwrap()));
                        assert_eq!(found, wanted, "{text} {path:?}");
                    }
                }
            }
        }
    }

    #[test]
    fn a_number_gets_its_own_digits_after_any_other_value() {
        let before = [
            "1",
            "-2.50",
            "1e-2",
            "true",
            "false",
            r#""3.0""#,
            r#""\"4""#,
            r#""\\""#,
            "[5, 6.0]",
            r#"{"7": 8}"#,
        ];
        for (first, second) in before.iter().flat_map(|first| before.map(|second| (first, second))) {
            let text = format!(r#"{{"a": {first}, "b": {second}, "c": [19.90, 1, 0.10]}}"#);
            let member = find(&text, &[Leg::Key("c".to_owned())], true).unwrap().unwrap();

            assert_eq!(member.text(), "[19.90, 1, 0.10]", "{text}");
            assert_eq!(whole(&text, true).unwrap().text(), text.replace("1e-2", "0.01"));
            assert!(whole(&text, false).unwrap().text().ends_with("[19.9, 1, 0.1]}"));
        }
    }
}
