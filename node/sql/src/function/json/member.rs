//! Reads one member of a document, without building the rest of it.

use super::Json;
use super::path::Leg;
use serde::de::{Deserialize, DeserializeSeed, Deserializer, MapAccess, SeqAccess, Visitor};
use std::fmt;

/// The value at a path that has only keys. It refuses the same documents as a full parse does.
pub fn find(text: &str, keys: &[Leg]) -> serde_json::Result<Option<Json>> {
    let mut parser = serde_json::Deserializer::from_str(text);
    let found = Search(Some(keys)).deserialize(&mut parser)?;
    parser.end().map(|()| found)
}

/// The keys that are left. With `None`, the value is only checked.
struct Search<'a>(Option<&'a [Leg]>);

impl<'de> DeserializeSeed<'de> for Search<'_> {
    type Value = Option<Json>;

    fn deserialize<D: Deserializer<'de>>(self, parser: D) -> Result<Option<Json>, D::Error> {
        match self.0 {
            Some([]) => Json::deserialize(parser).map(Some),
            _ => parser.deserialize_any(self),
        }
    }
}

macro_rules! has_no_members {
    ($($visit:ident($($kind:ty)?)),*) => {
        $(fn $visit<E>(self $(, _: $kind)?) -> Result<Option<Json>, E> {
            Ok(None)
        })*
    };
}

impl<'de> Visitor<'de> for Search<'_> {
    type Value = Option<Json>;

    fn expecting(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.write_str("a value")
    }

    has_no_members!(
        visit_unit(),
        visit_bool(bool),
        visit_i64(i64),
        visit_u64(u64),
        visit_f64(f64),
        visit_str(&str)
    );

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Option<Json>, A::Error> {
        while items.next_element_seed(Search(None))?.is_some() {}
        Ok(None)
    }

    /// Of several members with one key, the last one counts.
    fn visit_map<A: MapAccess<'de>>(self, mut members: A) -> Result<Option<Json>, A::Error> {
        let mut found = None;
        while let Some(rest) = members.next_key_seed(Key(self.0))? {
            let inside = members.next_value_seed(Search(rest))?;
            if rest.is_some() {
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
                    let whole = serde_json::from_str::<Json>(&text).ok();
                    let wanted = whole.map(|root| path.iter().try_fold(&root, Json::get).cloned());
                    let legs = Vec::from_iter(path.iter().map(|key| Leg::Key((*key).to_owned())));
                    assert_eq!(find(&text, &legs).ok(), wanted, "{text} {path:?}");
                }
            }
        }
    }
}
