//! Finds the field for which a JSON object can't be read, and says which values that field can have.
//!
//! Serde's errors name a type of Rust, but not the field. So each field is read once more by itself: if that fails for
//! another reason than a missing field, this field is the wrong one. The types remain the only description of a plan.

use super::Point;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value, json};

/// The fields that hold a node.
pub(super) const NODES: [&str; 6] = ["node", "other", "a", "b", "from", "to"];
pub(super) const NODE: &str = r#"a node: "n1", "n2", "n3", or 1, 2, 3"#;
/// A longer value is shortened in a message.
const SHOWN_CHARS_MAX: usize = 60;

/// The fields that each fault has beside those of its kind.
#[derive(Deserialize)]
pub struct Times {
    pub id: Option<u32>,
    pub at_ms: u64,
    pub until_ms: Option<u64>,
}

/// Says that a field has a value that it can't have.
pub fn wrong(name: &str, value: &Value, allowed: &str) -> String {
    match value {
        Value::Null => format!("`{name}` is missing; it must be {allowed}"),
        _ => format!("`{name}` is {}; it must be {allowed}", shown(value)),
    }
}

fn shown(value: &Value) -> String {
    let text = value.to_string();
    match text.char_indices().nth(SHOWN_CHARS_MAX) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text,
    }
}

/// Replaces a node's name by its number.
pub(super) fn number(node: &mut Value) {
    if let Some(number) = node.as_str().and_then(|name| name.trim_start_matches('n').parse::<u8>().ok()) {
        *node = number.into();
    }
}

/// Replaces the names of nodes by their numbers, in each entry of a list.
pub fn number_nodes(list: &mut Value) {
    let entries = list.as_array_mut().into_iter().flatten();
    for (name, value) in entries.filter_map(Value::as_object_mut).flatten() {
        if NODES.contains(&name.as_str()) {
            number(value);
        }
    }
}

/// Reads an object. The error names the first field that is unknown, wrong or missing.
pub fn read<T: DeserializeOwned>(object: &Value) -> Result<T, String> {
    let error = match T::deserialize(object) {
        Ok(read) => return Ok(read),
        Err(error) => error.to_string(),
    };
    let Value::Object(fields) = object else {
        return Err(format!("it is {}; it must be an object in {{ }}", shown(object)));
    };

    // The other fields of a fault depend on its kind, so that comes first.
    let kind = fields.get_key_value("kind");
    for (name, value) in kind.into_iter().chain(fields) {
        if let Some(error) = error_of_field::<T>(fields, name, value) {
            return Err(describe(name, value, &error));
        }
    }

    let Some(name) = missing(&error) else { return Err(error) };
    // No field takes this value, so the error says what the field does take.
    let error = error_of_field::<T>(fields, name, &json!(0.5)).unwrap_or_default();
    Err(wrong(name, &Value::Null, &allowed(name, &error)))
}

/// The fields of an object that `T` does not read.
pub(super) fn ignored<T: DeserializeOwned>(object: &Value) -> Vec<&String> {
    let Value::Object(fields) = object else { return Vec::new() };
    // No field takes this value.
    fields.keys().filter(|name| error_of_field::<T>(fields, name, &json!(0.5)).is_none()).collect()
}

fn missing(error: &str) -> Option<&str> {
    error.strip_prefix("missing field `")?.strip_suffix('`')
}

/// Reads an object that has only this field, and the `kind` of `fields`. `None` if the field is not refused.
fn error_of_field<T: DeserializeOwned>(
    fields: &Map<String, Value>,
    name: &str,
    value: &Value,
) -> Option<String> {
    let mut alone = json!({});
    if let Some(kind) = fields.get("kind") {
        alone["kind"] = kind.clone();
    }
    alone[name] = value.clone();

    let error = T::deserialize(&alone).err()?.to_string();
    missing(&error).is_none().then_some(error)
}

fn describe(name: &str, value: &Value, error: &str) -> String {
    let allowed = allowed(name, error);
    if error.starts_with("unknown field") {
        return format!("there is no field `{name}`; a field must be {allowed}");
    }

    let is_about_list = error.starts_with("invalid type: sequence") || error.starts_with("invalid length");
    let subject = if value.is_array() && !is_about_list { "each of its entries" } else { "it" };
    let is_quoted =
        value.as_str().is_some_and(|text| text.parse::<i64>().is_ok() || text.parse::<bool>().is_ok());
    let hint = if is_quoted { ", without quotes" } else { "" };
    format!("`{name}` is {}; {subject} must be {allowed}{hint}", shown(value))
}

/// Says in plain words what serde has expected.
fn allowed(name: &str, error: &str) -> String {
    let expected = error.rsplit_once(", expected ").map_or(error, |(_, expected)| expected);
    match expected {
        _ if name == "point" && !error.starts_with("unknown field") => {
            format!("one of {}", Point::NAMES.join(", "))
        }
        // Only nodes have this type.
        "u8" => NODE.to_owned(),
        "u32" => format!("a whole number from 0 to {}", u32::MAX),
        "u64" | "usize" => "a whole number, 0 or more".to_owned(),
        "i64" => "a whole number".to_owned(),
        "a boolean" => "true or false".to_owned(),
        "a string" | "variant identifier" => "a name in quotes".to_owned(),
        "a sequence" => "a list in [ ]".to_owned(),
        "an array of length 3" | "fewer elements in array" => {
            "a list with one entry for each of the 3 nodes".to_owned()
        }
        _ if expected.starts_with("struct ") => "an object in { }".to_owned(),
        _ => expected.replace('`', ""),
    }
}
