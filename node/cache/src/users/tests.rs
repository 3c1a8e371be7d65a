//! For any rules, parsing the text form of a user gives the same user again.

use super::User;
use crate::catalog::CATEGORIES;
use crate::table;
use proptest::prelude::*;

fn rule() -> impl Strategy<Value = String> {
    let mut names: Vec<String> =
        table::everything().map(|row| table::full_name(table::number(row)).to_owned()).collect();
    names.extend(CATEGORIES.map(|name| format!("@{name}")));
    names.extend(["@all".to_owned(), "get|a".to_owned()]);
    let commands = (prop::sample::select(names), any::<bool>())
        .prop_map(|(name, allowed)| format!("{}{name}", if allowed { '+' } else { '-' }));
    let others = [
        "on",
        "off",
        "nopass",
        ">secret",
        "resetpass",
        "~a*",
        "%R~b",
        "%W~b",
        "allkeys",
        "resetkeys",
        "&c*",
        "allchannels",
        "resetchannels",
        "(+get ~x)",
        "(+@read &y)",
        "clearselectors",
        "reset",
        "sanitize-payload",
    ];
    prop_oneof![3 => commands, 2 => prop::sample::select(others.to_vec()).prop_map(str::to_owned)]
}

proptest! {
    #[test]
    fn the_text_of_a_user_makes_the_same_user(rules in prop::collection::vec(rule(), 0..12)) {
        let mut user = User::new(b"u", false);
        for rule in &rules {
            let _ = user.change(rule.as_bytes(), false);
        }
        let text = user.describe();
        let again = User::read(b"u", &text);
        prop_assert_eq!(format!("{:?}", again.selectors()), format!("{:?}", user.selectors()));
        prop_assert_eq!(again.describe(), text);
    }
}

#[test]
fn a_first_argument_adds_nothing_to_an_allowed_command() {
    let selectors = |rules: &str| format!("{:?}", User::read(b"u", rules.as_bytes()).selectors());
    assert_eq!(selectors("+get +get|a"), selectors("+get"));
}
