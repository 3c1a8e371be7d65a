//! Reads the text of a cell as a number, a time or a JSON document.

use serde_json::Value as Json;
use std::collections::BTreeMap;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use time::{Date, Month};

/// `None` is NULL.
pub(super) type Value = Option<String>;

/// A number with nine decimal places. That rounds away the noise of floating point; a smaller step counts as a change of text.
pub(super) type Amount = i128;
pub(super) const ONE: Amount = 1_000_000_000;
const DIGITS_MAX: usize = 22;

/// Of a longer text, only so much and a hash are kept.
const KEPT_BYTES: usize = 120;
/// A number can be a time if it is so near to the present, in seconds.
const TIME_NEAR: i128 = 10 * 366 * 24 * 3600;

fn decimal(text: &str) -> Option<Amount> {
    let unsigned = text.strip_prefix('-').unwrap_or(text);
    let (whole, fraction) = unsigned.split_once('.').unwrap_or((unsigned, ""));
    let is_digits = whole.bytes().chain(fraction.bytes()).all(|byte| byte.is_ascii_digit());
    if !is_digits || !(1..=DIGITS_MAX).contains(&whole.len()) {
        return None;
    }

    let tenths: Amount = format!("{whole}{fraction:0<10.10}").parse().ok()?;
    let size = (tenths + 5) / 10;
    Some(if unsigned.len() < text.len() { -size } else { size })
}

/// The seconds since 1970 of a date in ISO's order, with or without its time. A zone is ignored.
fn date(text: &str) -> Option<i64> {
    if text.len() > "2000-01-01T00:00:00.000000000+00:00".len() || text.get(4..5) != Some("-") {
        return None;
    }

    let part = |at: usize| text.get(at..at + 2)?.parse::<u8>().ok();
    let day =
        Date::from_calendar_date(text[..4].parse().ok()?, Month::try_from(part(5)?).ok()?, part(8)?).ok()?;
    if text.len() == "2000-01-01".len() {
        return Some(day.midnight().assume_utc().unix_timestamp());
    }

    let is_only_time = text.get(19..)?.chars().all(|it| it.is_ascii_digit() || ".:+-Z".contains(it));
    let time = day.with_hms(part(11)?, part(14)?, part(17)?).ok()?;
    is_only_time.then(|| time.assume_utc().unix_timestamp())
}

/// A date counts in seconds, so that it can have steps.
pub(super) fn amount(value: &Value) -> Option<Amount> {
    let text = value.as_deref()?;
    decimal(text).or_else(|| Some(Amount::from(date(text)?) * ONE))
}

/// The seconds since 1970 that a value may stand for.
pub(super) fn instant(value: &Value, now: i64) -> Option<i64> {
    let number = amount(value)? / ONE;
    let mut seconds = [1, 1_000, 1_000_000, 1_000_000_000].into_iter().map(|unit| number / unit);
    seconds.find(|it| (it - i128::from(now)).abs() < TIME_NEAR).map(|it| it as i64)
}

pub(super) fn signed(amount: Amount) -> String {
    let digits = format!("{}.{:09}", amount.abs() / ONE, amount.abs() % ONE);
    format!("{}{}", if amount < 0 { '−' } else { '+' }, digits.trim_end_matches('0').trim_end_matches('.'))
}

fn hash(text: &str) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(text)
}

pub(super) fn shortened(text: String) -> String {
    if text.len() <= KEPT_BYTES {
        return text;
    }
    format!("{}…{:x}", &text[..text.floor_char_boundary(KEPT_BYTES)], hash(&text))
}

/// The plain values of a row, each by its name and its exact place. The elements of an array share one name, and so do
/// the members whose names have digits.
#[derive(Default)]
pub(super) struct Leaves(pub BTreeMap<(String, String), Value>);

impl Leaves {
    pub fn add(&mut self, column: &str, value: &Value) {
        let document = value.as_deref().filter(|text| text.starts_with(['{', '[']));
        match document.and_then(|text| serde_json::from_str(text).ok()) {
            Some(json) => self.add_json(column.to_owned(), String::new(), &json),
            None => drop(self.0.insert((column.to_owned(), String::new()), value.clone())),
        }
    }

    fn add_json(&mut self, name: String, place: String, json: &Json) {
        let value = match json {
            Json::Null => None,
            Json::String(text) => Some(text.clone()),
            Json::Bool(_) | Json::Number(_) => Some(json.to_string()),
            Json::Object(members) => {
                members.iter().for_each(|(member, inner)| self.add_member(&name, &place, member, inner));
                Some("{…}".to_owned())
            }
            Json::Array(elements) => {
                self.add_elements(&name, &place, elements);
                Some("[…]".to_owned())
            }
        };
        self.0.insert((name, place), value);
    }

    fn add_member(&mut self, name: &str, place: &str, member: &str, json: &Json) {
        let place = format!("{place}{member:?}");
        if member.contains(|it: char| it.is_ascii_digit()) {
            self.0.insert((format!("{name}.(member)"), place.clone()), Some(member.to_owned()));
            self.add_json(format!("{name}.?"), place, json);
        } else {
            self.add_json(format!("{name}.{member}"), place, json);
        }
    }

    /// An element is known by its content, so that it stays the same when another one comes before it.
    fn add_elements(&mut self, name: &str, place: &str, elements: &[Json]) {
        let mut seen: BTreeMap<u64, usize> = BTreeMap::new();
        for element in elements {
            let content = hash(&element.to_string());
            let copy = seen.entry(content).or_default();
            *copy += 1;
            self.add_json(format!("{name}[]"), format!("{place}[{content} {copy}]"), element);
        }
    }
}
