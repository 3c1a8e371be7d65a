//! Compares a line of real output with a line that a page shows.
//!
//! Words and numbers must be equal. Three things may differ: the spacing, a time or size with its unit, and the
//! numbers that the page declares as varying. `…` stands for any text.

const UNITS: [&str; 7] = ["µs", "ms", "s", "min", "KiB", "MiB", "GiB"];

#[derive(Debug, PartialEq)]
enum Piece {
    Character(char),
    Number(String),
    /// A number with a unit of time or size.
    Measure,
}

fn pieces(text: &str) -> Vec<Piece> {
    let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
    let mut pieces = Vec::new();
    let mut rest = text.as_str();
    while let Some(first) = rest.chars().next() {
        if !first.is_ascii_digit() {
            pieces.push(Piece::Character(first));
            rest = &rest[first.len_utf8()..];
            continue;
        }

        let end = rest.find(|c: char| !c.is_ascii_digit() && c != '.' && c != ',').unwrap_or(rest.len());
        let number = rest[..end].trim_end_matches(['.', ',']);
        rest = &rest[number.len()..];

        let next_word =
            rest.strip_prefix(' ').and_then(|after| after.split(|c: char| !c.is_alphabetic()).next());
        match next_word.filter(|word| UNITS.contains(word)) {
            Some(unit) => {
                pieces.push(Piece::Measure);
                rest = &rest[1 + unit.len()..];
            }
            None => pieces.push(Piece::Number(number.to_owned())),
        }
    }
    pieces
}

/// True if `line` contains all parts of `expected`, in the same order. Each number of `varying` stands for any number.
pub fn shows(line: &str, expected: &str, varying: &[String]) -> bool {
    let agree = |(real, shown): (&Piece, &Piece)| match (real, shown) {
        (Piece::Number(_), Piece::Number(number)) if varying.contains(number) => true,
        _ => real == shown,
    };

    let line = pieces(line);
    let mut from = 0;
    for part in expected.split('…').map(pieces).filter(|part| !part.is_empty()) {
        let found = line[from..].windows(part.len()).position(|window| window.iter().zip(&part).all(agree));
        let Some(at) = found else { return false };
        from += at + part.len();
    }
    true
}

#[test]
fn only_measures_and_declared_numbers_may_differ() {
    let varying = ["702".to_owned()];
    assert!(shows(
        "  longest pause  0.44 s, when n1 was killed",
        "longest pause 1.2 ms, when n1 was killed",
        &[]
    ));
    assert!(shows("✔ Valid: 2,875 looks.", "✔ Valid: … looks.", &[]));
    assert!(shows("all 1,075 looks.", "all 702 looks.", &varying));

    assert!(!shows("all 1,075 looks.", "all 702 looks.", &[]));
    assert!(!shows("the ids 1, 2, 3, 4.", "the ids 1, 4, 6, 8.", &varying));
    assert!(!shows("n2 is killed", "n1 is killed", &varying));
    assert!(!shows("10 lost orders", "0 lost orders", &varying));
}
