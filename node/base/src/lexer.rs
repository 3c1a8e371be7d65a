//! A fast lexer for SQL that finds tokens without parsing the text or copying it.
//!
//! The server's plan cache uses it to replace values by placeholders, and to split long INSERTs between rows. The
//! protocol uses it to find binary literals, and `plait sql` to find the end of each statement. So they all agree on
//! what a quote or a comment is.
//! Not here: the parser's own tokens.

/// A token in SQL text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Token {
    pub kind: Kind,
    pub start: usize,
    pub end: usize,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// A keyword or an unquoted name.
    Word,
    /// A token that begins with a digit: `17`, `1.5`, `1e3`, `0x10`.
    Number,
    /// A single-quoted string. `escaped` is true if it contains a backslash, and `doubled` if it contains `''`.
    Text {
        escaped: bool,
        doubled: bool,
    },
    /// A text or a name in double quotes, depending on `sql_mode`.
    DoubleQuoted,
    /// A name in backticks.
    Name,
    Comment,
    /// The beginning of `/*! … */`, whose content is part of the statement.
    Hint,
    /// A quote or a `/*` that is never closed.
    Unclosed,
    Sign(u8),
}

pub struct Lexer<'s> {
    bytes: &'s [u8],
    at: usize,
    backslash: Backslash,
}

/// What a backslash between quotes is. The mode `NO_BACKSLASH_ESCAPES` makes it an ordinary character.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub enum Backslash {
    #[default]
    Escape,
    Ordinary,
}

impl Backslash {
    pub fn ordinary_if(has_mode: bool) -> Backslash {
        if has_mode { Backslash::Ordinary } else { Backslash::Escape }
    }
}

/// Returns whether a byte can be part of a name, a keyword or a number.
pub fn of_word(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'$') || byte >= 0x80
}

impl<'s> Lexer<'s> {
    pub fn new(sql: &'s str) -> Lexer<'s> {
        Lexer::resume(sql.as_bytes(), 0)
    }

    /// Reads any bytes, from offset `at` on.
    pub fn resume(bytes: &'s [u8], at: usize) -> Lexer<'s> {
        Lexer { bytes, at, backslash: Backslash::Escape }
    }

    pub fn with(self, backslash: Backslash) -> Lexer<'s> {
        Lexer { backslash, ..self }
    }

    /// Reads the rest of a token that was `Unclosed` at the end of the previous line. `first` is the token's first byte.
    pub fn go_on(&mut self, first: u8) -> Token {
        let start = self.at;
        let kind = if first == b'/' { self.comment() } else { self.quoted(first) };
        Token { kind, start, end: self.at }
    }

    /// Skips the bytes for which `more` is true.
    fn skip(&mut self, more: impl Fn(u8) -> bool) {
        while self.bytes.get(self.at).is_some_and(|byte| more(*byte)) {
            self.at += 1;
        }
    }

    /// Skips everything up to and including `end`. Returns false if it has skipped the rest of the text instead.
    fn skip_to(&mut self, end: &[u8]) -> bool {
        let rest = &self.bytes[self.at..];
        let found = rest.windows(end.len()).position(|bytes| bytes == end);
        self.at += found.map_or(rest.len(), |at| at + end.len());
        found.is_some()
    }

    fn comment(&mut self) -> Kind {
        if self.skip_to(b"*/") { Kind::Comment } else { Kind::Unclosed }
    }

    /// Skips everything up to and including the closing quote. A doubled quote does not end the token. A
    /// backslash escapes the next byte, except in a quoted name.
    fn quoted(&mut self, quote: u8) -> Kind {
        let (mut escaped, mut doubled) = (false, false);
        loop {
            let rest = &self.bytes[self.at..];
            let escape = if quote == b'`' || self.backslash == Backslash::Ordinary { quote } else { b'\\' };
            let Some(found) = memchr::memchr2(quote, escape, rest) else {
                self.at = self.bytes.len();
                return Kind::Unclosed;
            };
            self.at += found + 1;
            if rest[found] == b'\\' {
                escaped = true;
                self.at = (self.at + 1).min(self.bytes.len());
            } else if rest.get(found + 1) == Some(&quote) {
                doubled = true;
                self.at += 1;
            } else {
                return match quote {
                    b'\'' => Kind::Text { escaped, doubled },
                    b'"' => Kind::DoubleQuoted,
                    _ => Kind::Name,
                };
            }
        }
    }
}

impl Iterator for Lexer<'_> {
    type Item = Token;

    #[inline]
    fn next(&mut self) -> Option<Token> {
        self.skip(|byte| byte.is_ascii_whitespace());
        let start = self.at;
        let first = *self.bytes.get(start)?;
        let next = self.bytes.get(start + 1).copied();
        self.at += 1;
        let kind = match first {
            b'0'..=b'9' => {
                self.skip(|byte| of_word(byte) || byte == b'.');
                Kind::Number
            }
            byte if of_word(byte) => {
                self.skip(of_word);
                Kind::Word
            }
            b'\'' | b'"' | b'`' => self.quoted(first),
            b'#' => {
                self.skip_to(b"\n");
                Kind::Comment
            }
            // `--` starts a comment only if whitespace follows. Otherwise it is two minus signs.
            b'-' if next == Some(b'-') && self.bytes.get(start + 2).is_none_or(|byte| *byte <= b' ') => {
                self.skip_to(b"\n");
                Kind::Comment
            }
            b'/' if next == Some(b'*')
                && matches!(self.bytes[start + 2..], [b'!', ..] | [b'M', b'!', ..]) =>
            {
                self.at += 2;
                Kind::Hint
            }
            b'/' if next == Some(b'*') => {
                self.at += 1;
                self.comment()
            }
            byte => Kind::Sign(byte),
        };
        Some(Token { kind, start, end: self.at })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tokens_cover_everything_but_blanks() {
        let sql = "SELECT a1, 1.5e3 , 'it''s \\' x' FROM `t``x` -- '\n WHERE b=/*!5 \"y\" */ 'é' # z";
        let parts: Vec<&str> = Lexer::new(sql).map(|token| &sql[token.start..token.end]).collect();
        assert_eq!(
            parts,
            [
                "SELECT",
                "a1",
                ",",
                "1.5e3",
                ",",
                "'it''s \\' x'",
                "FROM",
                "`t``x`",
                "-- '\n",
                "WHERE",
                "b",
                "=",
                "/*!",
                "5",
                "\"y\"",
                "*",
                "/",
                "'é'",
                "# z"
            ]
        );
        let minus: Vec<_> = Lexer::new("5--1").map(|token| token.kind).collect();
        assert_eq!(minus.len(), 4, "two minus signs and no comment");
        for comment in ["/*/ ; */", "/*Magento ; */", "/**/"] {
            assert_eq!(Lexer::new(comment).map(|token| token.kind).collect::<Vec<_>>(), [Kind::Comment]);
        }
        assert_eq!(Lexer::new("'a\\").next().map(|token| token.kind), Some(Kind::Unclosed));
    }
}
