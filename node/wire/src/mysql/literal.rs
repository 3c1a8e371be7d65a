//! Converts the bytes of a statement to text, even if its literals contain bytes that are not text.
//!
//! Clients write binary values directly into a statement, between quotes (`_binary'…'`). The rest of the server expects
//! statements in UTF-8. So a literal that is not valid UTF-8 is written as hexadecimal digits, and all others stay
//! unchanged.

use plait_base::lexer::{Backslash, Kind, Lexer, Token};
use std::fmt::Write as _;

/// Converts a statement to text. If there is invalid UTF-8 outside a literal, returns its position as the
/// error.
pub fn text(body: Vec<u8>, backslash: Backslash) -> Result<String, usize> {
    match String::from_utf8(body) {
        Ok(text) => Ok(text),
        Err(error) => rewritten(error.as_bytes(), backslash),
    }
}

/// Converts the bytes of a statement in a character set that has one byte for each character.
pub fn decoded(body: &[u8], decode: fn(&[u8]) -> String, backslash: Backslash) -> String {
    let (mut out, mut copied, mut binary) = (String::with_capacity(body.len()), 0, false);
    for Token { kind, start, end } in Lexer::resume(body, 0).with(backslash) {
        if binary && matches!(kind, Kind::Text { .. } | Kind::DoubleQuoted) {
            out += &decode(&body[copied..start]);
            hex(&mut out, &content(&body[start..end], backslash));
            copied = end;
        }
        binary = body[start..end].eq_ignore_ascii_case(b"_binary");
    }
    out + &decode(&body[copied..])
}

fn rewritten(body: &[u8], backslash: Backslash) -> Result<String, usize> {
    let (mut out, mut copied) = (String::with_capacity(body.len() * 2), 0);
    for Token { kind, start, end } in Lexer::resume(body, 0).with(backslash) {
        let Err(error) = std::str::from_utf8(&body[start..end]) else { continue };
        out.push_str(std::str::from_utf8(&body[copied..start]).expect("tokens of text, and blanks"));
        match kind {
            Kind::Text { .. } | Kind::DoubleQuoted => hex(&mut out, &content(&body[start..end], backslash)),
            Kind::Comment => out.push_str(&String::from_utf8_lossy(&body[start..end])),
            Kind::Unclosed => return Err(start),
            _ => return Err(start + error.valid_up_to()),
        }
        copied = end;
    }
    Ok(out + std::str::from_utf8(&body[copied..]).expect("tokens of text, and blanks"))
}

fn hex(out: &mut String, bytes: &[u8]) {
    // A hexadecimal literal is always binary, so remove a preceding `_binary`.
    let before = out.trim_end().len();
    if let Some(start) = before.checked_sub(b"_binary".len())
        && out.is_char_boundary(start)
        && out[start..before].eq_ignore_ascii_case("_binary")
    {
        out.truncate(start);
    }
    out.push_str(" X'");
    for byte in bytes {
        let _ = write!(out, "{byte:02x}");
    }
    out.push('\'');
}

/// The bytes that a literal in quotes stands for.
fn content(literal: &[u8], backslash: Backslash) -> Vec<u8> {
    let (quote, mut bytes, mut out) = (literal[0], literal[1..literal.len() - 1].iter().copied(), Vec::new());
    while let Some(byte) = bytes.next() {
        let byte = match byte {
            b'\\' if backslash == Backslash::Escape => match bytes.next() {
                Some(b'0') => 0,
                Some(b'n') => b'\n',
                Some(b'r') => b'\r',
                Some(b't') => b'\t',
                Some(b'b') => 8,
                Some(b'Z') => 26,
                // These two keep their backslash, because they are escapes of LIKE.
                Some(wildcard @ (b'%' | b'_')) => {
                    out.push(b'\\');
                    wildcard
                }
                Some(other) => other,
                None => break,
            },
            byte if byte == quote => {
                bytes.next();
                byte
            }
            byte => byte,
        };
        out.push(byte);
    }
    out
}

/// The file that the last `LOCAL INFILE` of these statements names. A client gives no other file to its server.
pub fn local_file(body: &[u8], backslash: Backslash) -> Option<Vec<u8>> {
    if !body.windows(6).any(|six| six.eq_ignore_ascii_case(b"INFILE")) {
        return None;
    }
    let counts = |token: &Token| matches!(token.kind, Kind::Word | Kind::Text { .. } | Kind::DoubleQuoted);
    let words: Vec<&[u8]> =
        Lexer::resume(body, 0).with(backslash).filter(counts).map(|it| &body[it.start..it.end]).collect();
    let names = |three: &&[&[u8]]| {
        three[0].eq_ignore_ascii_case(b"LOCAL")
            && three[1].eq_ignore_ascii_case(b"INFILE")
            && b"'\"".contains(&three[2][0])
    };
    words.windows(3).rfind(names).map(|three| content(three[2], backslash))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn told(body: &[u8]) -> Result<String, usize> {
        text(body.to_vec(), Backslash::Escape)
    }

    #[test]
    fn a_literal_of_bytes_becomes_digits() {
        assert_eq!(told(b"SELECT 'a'"), Ok("SELECT 'a'".into()));
        assert_eq!(
            told(b"INSERT INTO t VALUES (1, _binary'\xff\\0\\'''\\n', 'x')"),
            Ok("INSERT INTO t VALUES (1,  X'ff0027270a', 'x')".into())
        );
        assert_eq!(told(b"SELECT \"\xfe\"\"\", `\xc3\xa9`"), Ok("SELECT  X'fe22', `é`".into()));
        assert_eq!(
            told(b"SELECT '\xff' -- \xff'\n, 'b' /* \xfe */"),
            Ok("SELECT  X'ff' -- \u{fffd}'\n, 'b' /* \u{fffd} */".into())
        );
        assert_eq!(told(b"SELECT 1 #\n, '\xff'"), Ok("SELECT 1 #\n,  X'ff'".into()), "an empty comment");
        assert_eq!(told(b"SELECT 1 --\t'\n, '\xff'"), Ok("SELECT 1 --\t'\n,  X'ff'".into()));
        assert_eq!(told(b"SELECT 5--'1', '\xff'"), Ok("SELECT 5--'1',  X'ff'".into()));
        assert_eq!(told(b"/*!SELECT '\xff\\%'*/"), Ok("/*!SELECT  X'ff5c25'*/".into()));
        assert_eq!(told(b"SELECT \xff"), Err(7));
        assert_eq!(told(b"SELECT `a\xff`"), Err(9));
        assert_eq!(told(b"SELECT '\xff"), Err(7), "it has no end");
        assert_eq!(told(b"SELECT '\xff\\'"), Err(7), "nor has this one");
        assert_eq!(told(b"SELECT '"), Ok("SELECT '".into()));
    }

    #[test]
    fn an_ordinary_backslash_is_a_byte_of_its_literal() {
        let told = text(b"SELECT 'a\\', '\xff\\n'".to_vec(), Backslash::Ordinary);
        assert_eq!(told, Ok("SELECT 'a\\',  X'ff5c6e'".into()));
    }

    #[test]
    fn only_a_statement_names_a_local_file() {
        let local_file = |body: &[u8]| local_file(body, Backslash::Escape);
        assert_eq!(
            local_file(b"load data /* a */ local infile 'it''s\\\\x' into table t"),
            Some(b"it's\\x".into())
        );
        assert_eq!(local_file(b"SELECT 'LOCAL INFILE \"a\"' -- LOCAL INFILE 'b'"), None);
        assert_eq!(local_file(b"LOAD DATA INFILE 'a' INTO TABLE t"), None);
    }

    proptest! {
        #[test]
        fn no_bytes_panic(body: Vec<u8>) {
            let _ = text(body.clone(), Backslash::Escape);
            let _ = text(body, Backslash::Ordinary);
        }

        #[test]
        fn text_stays_as_it_is(body: String) {
            prop_assert_eq!(told(body.as_bytes()), Ok(body));
        }
    }
}
