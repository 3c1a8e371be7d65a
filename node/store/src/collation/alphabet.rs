//! The letters that MySQL's older collations of languages sort otherwise than `unicode_ci` does.
//!
//! `z<å<ä,æ` puts å behind z, and behind that ä and æ, which are equal. `ae=ä` makes ä equal to two letters. Each letter stands
//! for its upper case too, and `ch` for `Ch` and `CH`.
//! Source: `WEIGHT_STRING` of MySQL 8.4.

use super::weights::UCA_400;
use std::collections::BTreeMap;

/// The weights of the special letters. One may consist of two characters.
pub struct Alphabet(BTreeMap<(char, Option<char>), Vec<u8>>);

impl Alphabet {
    pub fn new(rules: &str) -> Alphabet {
        let mut weights = BTreeMap::new();
        // The stored keys of `unicode_ci` have ð and ħ a few letters too early.
        for rule in ["ȡ<ð", "ƕ<ħ"].into_iter().chain(rules.split(' ')) {
            let (base, groups) = rule.split_once(['<', '=']).expect("a rule has a sign");
            for (rank, group) in (1..).zip(groups.split('<')) {
                let mut weight = Vec::new();
                UCA_400.push(&mut weight, base);
                if rule.contains('<') {
                    weight.extend([u8::MAX, u8::MAX - 1, rank]);
                }
                weights.extend(group.split(',').flat_map(cases).map(|letter| (letter, weight.clone())));
            }
        }
        Alphabet(weights)
    }

    pub fn push(&self, key: &mut Vec<u8>, text: &str) {
        let mut rest = text.chars().peekable();
        while let Some(first) = rest.next() {
            let second = rest.next_if(|second| self.0.contains_key(&(first, Some(*second))));
            key.extend_from_slice(self.weight(first, second));
        }
    }

    fn weight(&self, first: char, second: Option<char>) -> &[u8] {
        self.0.get(&(first, second)).map_or_else(|| UCA_400.of(first), Vec::as_slice)
    }

    /// For each letter of two characters with which these weights can begin, the weight of its first character alone.
    pub fn halves<'a>(&'a self, weights: &'a [u8]) -> impl Iterator<Item = &'a [u8]> {
        let pairs =
            self.0.iter().filter(|((_, second), weight)| second.is_some() && weights.starts_with(weight));
        pairs.map(|((first, _), _)| self.weight(*first, None))
    }
}

fn cases(letter: &str) -> [(char, Option<char>); 3] {
    let (mut chars, upper) = (letter.chars(), |c: char| c.to_uppercase().next().unwrap_or(c));
    let (first, second) = (chars.next().expect("a letter has a character"), chars.next());
    [(first, second), (upper(first), second), (upper(first), second.map(upper))]
}
