//! Shows users' values in short, and without those that may be logins.

use crate::shape::plain;

pub(crate) const HIDDEN: &str = "(hidden)";
const VALUE_CHARS_MAX: usize = 40;
/// A value is hidden if it or its name has one of these.
const SECRETS: [&str; 8] = ["passw", "_pass", "pwd", "secret", "token", "auth", "credential", "api_key"];
/// These words only begin like one of them.
const HARMLESS: [&str; 2] = ["authorized", "authorised"];
/// A session's values are hidden too, except for numbers so small that they can't be its key or a code.
const SESSION_NUMBER_MAX: u32 = 99_999;

/// `name` is that of the value's column or key. `None` is NULL.
pub fn shown_value(name: &str, value: Option<&str>) -> String {
    let Some(value) = value else { return "NULL".to_owned() };
    let short = plain(value, VALUE_CHARS_MAX);
    let words = format!("{name} {short}").to_lowercase();
    let words = HARMLESS.iter().fold(words, |words, harmless| words.replace(harmless, " "));

    let is_small = value.parse::<u32>().is_ok_and(|number| number <= SESSION_NUMBER_MAX);
    let is_of_session = words.contains("session") && !is_small;
    let is_url_with_login = value.split_once("://").is_some_and(|(_, rest)| rest.contains('@'));
    if is_url_with_login || is_of_session || SECRETS.iter().any(|it| words.contains(it)) {
        HIDDEN.to_owned()
    } else if short.replace('−', "-").parse::<f64>().is_ok_and(f64::is_finite) {
        short
    } else {
        format!("'{short}'")
    }
}

#[test]
fn a_value_is_one_short_line_and_no_login() {
    assert_eq!(shown_value("status", Some("a\n\x1bb")), "'a b'");
    assert_eq!(shown_value("note", Some(&"é".repeat(999))).chars().count(), VALUE_CHARS_MAX + 3);
    assert_eq!(shown_value("order.state", Some("PaymentAuthorized")), "'PaymentAuthorized'");
    assert_eq!(shown_value("session.order_id", Some("17")), "17");
    assert_eq!(shown_value("session.code", Some("170017")), "(hidden)");
    for (name, value) in [("user_pass", "a"), ("doc", r#"{"Password": "a"}"#), ("url", "redis://:a@host")] {
        assert_eq!(shown_value(name, Some(value)), "(hidden)");
    }
}
