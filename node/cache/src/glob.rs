//! Patterns of `KEYS`, `SCAN`, `PSUBSCRIBE` and others: `*`, `?`, `[a-z]`, `[^a]` and `\` before a special character.

/// True if the whole text matches the pattern. The worst-case time is proportional to the pattern length
/// times the text length.
pub fn matches(pattern: &[u8], text: &[u8]) -> bool {
    matches_as(pattern, text, false)
}

pub fn matches_as(pattern: &[u8], text: &[u8], ignores_case: bool) -> bool {
    let (mut p, mut t) = (0, 0);
    // Backtracking point: the pattern position after the last `*`, and the text position where the current
    // attempt began.
    let mut star: Option<(usize, usize)> = None;
    loop {
        if pattern.get(p) == Some(&b'*') {
            star = Some((p + 1, t));
            p += 1;
            continue;
        }
        let one = match text.get(t) {
            None if p == pattern.len() => return true,
            None => return false,
            Some(byte) => one(&pattern[p..], *byte, ignores_case),
        };
        match (one, star) {
            (Some(length), _) => (p, t) = (p + length, t + 1),
            (None, Some((after, from))) => {
                (p, t) = (after, from + 1);
                star = Some((after, from + 1));
            }
            (None, None) => return false,
        }
    }
}

/// If the first element of the pattern matches this byte, returns the length of that element.
fn one(pattern: &[u8], byte: u8, ignores_case: bool) -> Option<usize> {
    let same = |a: u8, b: u8| a == b || ignores_case && a.eq_ignore_ascii_case(&b);
    match pattern {
        [] => None,
        [b'?', ..] => Some(1),
        [b'\\', other, ..] => same(*other, byte).then_some(2),
        [b'[', rest @ ..] => {
            let (not, mut at) = if rest.first() == Some(&b'^') { (true, 1) } else { (false, 0) };
            let mut found = false;
            loop {
                match &rest[at.min(rest.len())..] {
                    // A character set without a closing bracket extends to the end of the pattern.
                    [] => break,
                    [b']', ..] => {
                        at += 1;
                        break;
                    }
                    [b'\\', other, ..] => {
                        found |= same(*other, byte);
                        at += 2;
                    }
                    [from, b'-', to, ..] => {
                        let fold = |b: u8| if ignores_case { b.to_ascii_lowercase() } else { b };
                        let (from, to, byte) = (fold(*from), fold(*to), fold(byte));
                        found |= (from.min(to)..=from.max(to)).contains(&byte);
                        at += 3;
                    }
                    [other, ..] => {
                        found |= same(*other, byte);
                        at += 1;
                    }
                }
            }
            (found != not).then_some(1 + at)
        }
        [other, ..] => same(*other, byte).then_some(1),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_match_as_in_redis() {
        let yes = [
            ("*", ""),
            ("h?llo*", "hallo w"),
            ("h[a-e]llo", "hello"),
            ("h[^e]llo", "hallo"),
            ("a\\*", "a*"),
            ("*a*b", "xaxbab"),
            ("[a", "a"),
        ];
        let no =
            [("h[^e]llo", "hello"), ("a", "ab"), ("", "a"), ("a\\*", "ab"), ("?", ""), ("*a*b", "xaxba")];
        assert!(yes.iter().all(|(pattern, text)| matches(pattern.as_bytes(), text.as_bytes())));
        assert!(!no.iter().any(|(pattern, text)| matches(pattern.as_bytes(), text.as_bytes())));
        assert!(matches_as(b"H[A-E]LLO", b"hello", true));
        // A simple matcher needs exponential time for this.
        assert!(!matches("a*".repeat(40).as_bytes(), "a".repeat(39).as_bytes()));
    }
}
