//! A cursor over the tokens of one statement. It leaves out comments, and reads the content of version comments.

use plait_base::lexer::{Kind, Lexer};

/// Maximum number of items in a list of a definition. MariaDB allows 4,096 columns.
const ITEMS_MAX: usize = 10_000;
/// Longer names are cut. MariaDB allows 64 characters.
const NAME_BYTES_MAX: usize = 256;
pub const CUT_OFF: &str = "its parentheses don't match; the file may be cut off";

#[derive(Clone, Copy)]
pub struct Word<'s> {
    kind: Kind,
    bytes: &'s [u8],
}

impl Word<'_> {
    /// Compares with a keyword or a sign. A name in quotes is never a keyword.
    pub fn is(&self, keyword: &str) -> bool {
        self.bytes.eq_ignore_ascii_case(keyword.as_bytes())
    }

    /// `keywords` has blanks between them.
    pub fn is_one(&self, keywords: &str) -> bool {
        keywords.split(' ').any(|keyword| self.is(keyword))
    }

    pub fn keyword(&self) -> String {
        String::from_utf8_lossy(&self.bytes[..self.bytes.len().min(NAME_BYTES_MAX)]).to_ascii_uppercase()
    }

    /// The value of an integer, which may be in quotes.
    pub fn number(&self) -> Option<u64> {
        str::from_utf8(self.bytes).ok()?.trim_matches(['\'', '"']).parse().ok()
    }

    fn name(&self) -> Option<String> {
        let text =
            |bytes: &[u8]| String::from_utf8_lossy(&bytes[..bytes.len().min(NAME_BYTES_MAX)]).into_owned();
        match (self.kind, self.bytes) {
            (Kind::Word | Kind::Number, bytes) => Some(text(bytes)),
            (Kind::Name | Kind::DoubleQuoted | Kind::Text { .. }, [quote, inside @ .., _]) => {
                Some(text(inside).replace(&text(&[*quote; 2]), &text(&[*quote])))
            }
            _ => None,
        }
    }
}

#[derive(Clone)]
pub struct Words<'s> {
    bytes: &'s [u8],
    at: usize,
}

impl<'s> Iterator for Words<'s> {
    type Item = Word<'s>;

    fn next(&mut self) -> Option<Word<'s>> {
        loop {
            let token = Lexer::resume(self.bytes, self.at).next()?;
            let rest = &self.bytes[token.end..];
            self.at = token.end;
            match token.kind {
                Kind::Comment => {}
                Kind::Hint => {
                    self.at += rest.iter().take_while(|it| **it == b'!' || it.is_ascii_digit()).count()
                }
                Kind::Sign(b'*') if rest.starts_with(b"/") => self.at += 1,
                kind => return Some(Word { kind, bytes: &self.bytes[token.start..token.end] }),
            }
        }
    }
}

impl<'s> Words<'s> {
    pub fn new(bytes: &'s [u8]) -> Words<'s> {
        Words { bytes, at: 0 }
    }

    pub fn bytes_left(&self) -> usize {
        self.bytes.len() - self.at
    }

    /// Returns whether these keywords come next.
    pub fn at(&self, phrase: &str) -> bool {
        self.clone().eat(phrase)
    }

    /// Takes these keywords, if they come next.
    pub fn eat(&mut self, phrase: &str) -> bool {
        let mut ahead = self.clone();
        let is_there = phrase.split(' ').all(|keyword| ahead.next().is_some_and(|word| word.is(keyword)));
        if is_there {
            *self = ahead;
        }
        is_there
    }

    /// Takes the next token, if it is one of these keywords.
    pub fn eat_one(&mut self, keywords: &str) -> bool {
        keywords.split(' ').any(|keyword| self.eat(keyword))
    }

    /// Takes any number of these keywords.
    pub fn eat_any(&mut self, keywords: &str) {
        while self.eat_one(keywords) {}
    }

    pub fn name(&mut self) -> Result<String, String> {
        self.next().and_then(|word| word.name()).ok_or_else(|| "a name is missing in it".into())
    }

    /// Takes one item of a list. Also returns its end: a comma, a closing parenthesis, or `None` for the end of the text.
    pub fn item(&mut self) -> Result<(Words<'s>, Option<u8>), String> {
        let (from, mut depth) = (self.at, 0_usize);
        while let Some(word) = self.next() {
            match word.kind {
                Kind::Sign(end @ (b',' | b')')) if depth == 0 => {
                    return Ok((Words::new(&self.bytes[from..self.at - 1]), Some(end)));
                }
                Kind::Sign(b'(') => depth += 1,
                Kind::Sign(b')') => depth -= 1,
                _ => {}
            }
        }
        if depth == 0 { Ok((Words::new(&self.bytes[from..]), None)) } else { Err(CUT_OFF.into()) }
    }

    fn list(&mut self, wanted_end: Option<u8>) -> Result<Vec<Words<'s>>, String> {
        let mut items = Vec::new();
        while items.len() < ITEMS_MAX {
            let (item, end) = self.item()?;
            items.push(item);
            if end != Some(b',') {
                return if end == wanted_end { Ok(items) } else { Err(CUT_OFF.into()) };
            }
        }
        Err(format!("it has a list of more than {ITEMS_MAX} items"))
    }

    /// Takes the items of a list whose opening parenthesis was taken.
    pub fn enclosed_list(&mut self) -> Result<Vec<Words<'s>>, String> {
        self.list(Some(b')'))
    }

    pub fn rest_as_list(&mut self) -> Result<Vec<Words<'s>>, String> {
        self.list(None)
    }

    /// Takes the next token that is outside of parentheses.
    pub fn next_outside(&mut self) -> Result<Option<Word<'s>>, String> {
        while self.eat("(") {
            self.enclosed_list()?;
        }
        Ok(self.next())
    }
}
