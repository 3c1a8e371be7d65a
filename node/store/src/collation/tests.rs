//! Tests that keys, comparisons and LIKE ranges agree, and that no weight changes.

use super::*;
use proptest::prelude::*;

fn named(name: &str) -> Collation {
    Collation::named(name).expect("the collation exists")
}

fn key_of(collation: Collation, text: &str) -> Vec<u8> {
    let mut out = Vec::new();
    collation.push_key(&mut out, text);
    out
}

/// Stored keys hold weights. If this test fails after an update of ICU4X or Rust, rows of existing tables would no
/// longer be found: keep the old weights, and do not change the digests.
#[test]
fn no_weight_changes() {
    let digest = |name: &str| {
        // Planes 0 and 1 hold all weights that are not computed from the code point.
        let rest = ('\u{20000}'..=char::MAX).step_by(0x4001);
        let all: String = ('\0'..'\u{20000}').chain(rest).flat_map(|c| [c, '0']).collect();
        crate::row::hash(&named(name).weights(&all))
    };
    let names = [
        "utf8mb4_general_ci",
        "latin1_swedish_ci",
        "utf8mb4_unicode_ci",
        "utf8mb4_unicode_520_ci",
        "utf8mb4_0900_ai_ci",
    ];
    assert_eq!(
        names.map(digest),
        [
            0xacf5_0fa9_5544_81ed,
            0x9f2a_4f8e_692f_30a6,
            0x46a2_8eaa_abd3_8011,
            0x5ca9_6554_f9f8_96da,
            0x4804_534d_a95b_4fb3
        ]
    );
}

/// The same holds for the collations that came later. Their digests cover the alphabets, and letters that count as one.
#[test]
fn no_weight_of_a_language_changes() {
    let letters = (' '..'\u{530}').chain('\u{1e00}'..'\u{1f00}').chain(('\u{530}'..'\u{a000}').step_by(97));
    let text = letters.collect::<String>() + " aa ch cs dz dzs gy lj ll ly nj ny sz ty zs dž";
    let later = Collation::ALL.into_iter().filter(|collation| !collation.is_in_first_rules());
    let keys: Vec<u8> = later.flat_map(|collation| key_of(collation, &text)).collect();
    assert_eq!(crate::row::hash(&keys), 0x26a0_82e1_8a23_f5fd);
}

#[test]
fn no_weight_is_longer_than_a_search_for_starts_assumes() {
    for weights in [&weights::UCA, &weights::UCA_520, &weights::UCA_400] {
        let longest = ('\0'..'\u{20000}').map(|c| weights.of(c).len()).max();
        assert!(longest <= Some(starts::WEIGHT_BYTES_MAX), "{longest:?}");
    }
}

#[test]
fn texts_compare_as_in_mysql() {
    use Ordering::{Equal, Greater, Less};
    let names = [
        "utf8mb4_bin",
        "utf8_general_ci",
        "utf8mb4_unicode_ci",
        "utf8mb4_unicode_520_ci",
        "utf8mb4_0900_ai_ci",
    ];
    let cases = [
        ("Ann", "ANN", [Greater, Equal, Equal, Equal, Equal]),
        ("é", "E", [Greater, Equal, Equal, Equal, Equal]),
        ("a", "a  ", [Equal, Equal, Equal, Equal, Less]),
        ("ß", "ss", [Greater, Less, Equal, Equal, Equal]),
        ("ł", "l", [Greater, Greater, Greater, Equal, Equal]),
        ("й", "и", [Greater, Greater, Greater, Greater, Greater]),
        ("🍣", "🍺", [Less, Equal, Equal, Less, Less]),
        ("a_b", "ab", [Less, Greater, Less, Less, Less]),
        ("it’s", "it's", [Greater; 5]),
        ("^", "_", [Less, Less, Less, Less, Greater]),
    ];
    for (a, b, orders) in cases {
        assert_eq!(names.map(|name| named(name).compare(a, b)), orders, "{a} and {b}");
    }
    assert_eq!(named("latin1_swedish_ci").compare("Müller", "myller"), Equal);
    assert_eq!(named("latin1_swedish_ci").compare("ä", "z"), Greater);
}

#[test]
fn each_character_set_has_its_collations() {
    for charset in Charset::ALL {
        assert_eq!([charset.default_collation().charset(), charset.bin_collation().charset()], [charset; 2]);
        assert!(charset.bin_collation().is_bytewise());
    }
    let bytes: Vec<u8> = (0..=255).collect();
    let text = Charset::Latin1.decode(&bytes).expect("every byte is a character");
    assert_eq!(Charset::Latin1.encode(&text), bytes);
    assert_eq!(Charset::Utf8mb3.encode("a🍣"), &b"a?"[..]);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2000))]

    #[test]
    fn keys_are_ordered_as_the_texts_are(
        a in "[aAbsßéè _^\\x00\\t\u{a0}\u{301}łøйж가🍣\u{ffff}]{0,4}",
        b in "[aAbsßéè _^\\x00\\t\u{a0}\u{301}łøйж가🍣\u{ffff}]{0,4}",
        tenth in 0..10_u16,
    ) {
        // Each case takes a tenth of the collations, and all that older releases have.
 for collation in Collation::ALL.into_iter().filter(|it| it.is_in_first_rules() || it.id() % 10 == tenth) {
 let (x, y) = (key_of(collation, &a), key_of(collation, &b));
            prop_assert_eq!(x.cmp(&y), collation.compare(&a, &b), "{:?}", collation);
            prop_assert_eq!(key::length(&[x.clone(), y].concat(), 1), Some(x.len()));
            if let Some((from, to)) = collation.prefix_range(&a) {
                let longer = key_of(collation, &format!("{a}{b}"));
                prop_assert!(from <= longer && longer < to, "{:?}", collation);
            }
        }
    }

    #[test]
    fn the_start_of_a_text_is_found_by_the_whole_text(
        a in "[aAchlsßäæeé \\x00\\t\u{ad}\u{301}\u{fdfa}가]{0,5}",
        b in "[aAchlsßäæeé \\x00\\t\u{ad}\u{301}\u{fdfa}가]{0,5}",
        chars in 1..4_u32,
        at in 0..Collation::ALL.len(),
    ) {
        let start: String = a.chars().take(chars as usize).collect();
        for collation in [Collation::ALL[at], Collation::ALL[at % FIRST]] {
            let entry = key_of(collation, &start);
            if collation.starts() == Starts::Listed {
                prop_assert!(collation.start_keys(&a, chars).any(|key| key == entry), "{:?}", collation);
            }
            if collation.compare(&a, &b).is_ge() {
                prop_assert!(key_of(collation, &collation.least_start(&b, chars)) <= entry, "{:?}", collation);
            }
            if collation.sorts_starts_first() {
                prop_assert!(entry <= key_of(collation, &a), "{:?}", collation);
            }
        }
    }

    #[test]
    fn the_default_collation_has_the_keys_of_stored_tables(text in "[ab \\x00é]{0,4}") {
        prop_assert_eq!(key_of(Collation::default(), &text), key::encode(&[text.as_str().into()]));
    }

    #[test]
    fn characters_match_if_they_weigh_the_same(a in "[ -~éß]", b in "[ -~éß]") {
        let first = |text: &str| text.chars().next().expect("it has one");
        for collation in Collation::ALL {
            prop_assert_eq!(collation.same(first(&a), first(&b)), collation.weights(&a) == collation.weights(&b));
        }
    }
}
