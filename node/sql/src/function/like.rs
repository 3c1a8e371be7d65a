//! LIKE, and the search for one text in another. Both match character by character, under a collation.

use super::Checks;
use plait_store::{Collation, Error};

/// Maximum number of comparisons for one search. Exceeding it fails with `TooLarge`. In the worst case, when the
/// start of the pattern repeats in the text, a search needs (text length × pattern length) comparisons.
const STEPS_MAX: usize = 64 << 20;

fn charged<T>(found: Option<T>, steps: usize, what: &'static str, checks: &Checks) -> Result<T, Error> {
    checks.steps(steps / 4);
    found.ok_or(Error::TooLarge { what, got: steps as u64, max: STEPS_MAX as u64 })
}

/// Returns whether a text matches a pattern: `%` matches any number of characters, and `_` matches one. The
/// escape character (`\` by default) makes the next character literal.
pub fn like(
    text: &str,
    pattern: &str,
    escape: Option<char>,
    collation: Collation,
    checks: &Checks,
) -> Result<bool, Error> {
    let (found, steps) = search(text, pattern, escape.unwrap_or('\\'), collation);
    charged(found, steps, "the number of steps of one LIKE", checks)
}

/// LIKE for a name and a pattern outside of any expression, as in `SHOW … LIKE`.
pub fn matches(text: &str, pattern: &str, collation: Collation) -> bool {
    like(text, pattern, None, collation, &Checks::default()).unwrap_or(false)
}

/// The characters that every match of a pattern begins with.
pub fn prefix(pattern: &str, escape: Option<char>) -> String {
    let (mut prefix, mut rest) = (String::new(), pattern.chars());
    while let Some(c) = rest.next().filter(|c| !matches!(c, '%' | '_')) {
        prefix.push(if c == escape.unwrap_or('\\') { rest.next().unwrap_or(c) } else { c });
    }
    prefix
}

/// Returns the answer and the number of comparisons. `None` means that the limit was exceeded. The search only
/// backtracks to the latest `%`.
fn search(text: &str, pattern: &str, escape: char, collation: Collation) -> (Option<bool>, usize) {
    let (mut text, mut pattern) = (text.chars(), pattern.chars());
    // Where to resume in the text and the pattern if the last `%` must match one more character.
    let mut again: Option<(std::str::Chars, std::str::Chars)> = None;
    // The steps for characters that were passed over without a comparison.
    let mut passed = 0;
    for steps in 1..=STEPS_MAX {
        let steps = steps + passed;
        let fits = match pattern.next() {
            None if text.as_str().is_empty() => return (Some(true), steps),
            None => false,
            Some('%') if pattern.as_str().is_empty() => return (Some(true), steps),
            Some('%') => {
                again = Some((text.clone(), pattern.clone()));
                true
            }
            Some('_') => text.next().is_some(),
            Some(c) => {
                let want = if c == escape { pattern.next().unwrap_or(c) } else { c };
                text.next().is_some_and(|c| collation.same(c, want))
            }
        };
        if !fits {
            let Some((rest, after)) = &mut again else { return (Some(false), steps) };
            if rest.next().is_none() {
                return (Some(false), steps);
            }
            if let Some(c) = after.clone().next().filter(|c| !matches!(c, '%' | '_') && *c != escape) {
                let length = collation.without(rest.as_str(), c);
                (*rest, passed) = (rest.as_str()[length..].chars(), passed + length / 4);
            }
            (text, pattern) = (rest.clone(), after.clone());
        }
    }
    (None, STEPS_MAX + 1)
}

/// The rest of a text that begins with `prefix`.
pub(super) fn strip<'t>(text: &'t str, prefix: &str, collation: Collation) -> Option<&'t str> {
    let mut rest = text.chars();
    prefix.chars().all(|want| rest.next().is_some_and(|c| collation.same(c, want))).then_some(rest.as_str())
}

/// The byte position of `part` in `text`. With `by_bytes`, what is found there has as many bytes as `part`.
pub(super) fn find(
    text: &str,
    part: &str,
    by_bytes: bool,
    collation: Collation,
    checks: &Checks,
) -> Result<Option<usize>, Error> {
    if collation.is_bytewise() || part.is_empty() {
        return Ok(text.find(part));
    }
    let (mut steps, length) = (0, part.chars().count());
    let found = text.char_indices().map(|(at, _)| at).find(|at| {
        let same = text[*at..].chars().zip(part.chars()).take_while(|(a, b)| collation.same(*a, *b)).count();
        steps += same + 1;
        let bytes = || text[*at..].chars().take(length).map(char::len_utf8).sum::<usize>();
        same == length && (!by_bytes || bytes() == part.len()) || steps > STEPS_MAX
    });
    charged(
        (steps <= STEPS_MAX).then_some(found),
        steps,
        "the number of steps of one search in a text",
        checks,
    )
}
