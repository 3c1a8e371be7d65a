//! The steps of recursive descent: looks at the next tokens of a statement, and takes them.
//!
//! Words are compared without regard to case, and a quoted word is never a keyword. Several keywords are written as
//! one text with blanks between them: `"IF NOT EXISTS"`.

use crate::parse::name::{Account, TableRef};
use plait_store::Error;
use sqlparser::parser::Parser;
use sqlparser::tokenizer::Token;

pub trait Cursor {
    /// The word `ahead` tokens after the next one, if it is not quoted.
    fn word_at(&self, ahead: usize) -> Option<&str>;
    /// Returns whether these words come next.
    fn at(&self, words: &str) -> bool;
    /// Takes these words if all of them come next.
    fn eat(&mut self, words: &str) -> bool;
    /// Takes the first of the choices that comes next, and returns it.
    fn eat_one(&mut self, choices: &[&'static str]) -> Option<&'static str>;
    fn want(&mut self, words: &str) -> Result<(), Error>;
    /// Returns whether this sign is `ahead` tokens after the next one. Knows `( ) , . = * + - ;` and `@`.
    fn sign_at(&self, ahead: usize, sign: char) -> bool;
    fn eat_sign(&mut self, sign: char) -> bool;
    fn want_sign(&mut self, sign: char) -> Result<(), Error>;
    /// Returns whether a name comes next.
    fn at_name(&self) -> bool;
    fn name(&mut self) -> Result<String, Error>;
    /// Returns whether a quoted text comes next.
    fn at_text(&self) -> bool;
    /// A quoted text. Texts that follow each other are joined.
    fn text(&mut self) -> Result<String, Error>;
    fn name_or_text(&mut self) -> Result<String, Error>;
    /// A whole number without a sign.
    fn number(&mut self) -> Result<u64, Error>;
    /// `name` or `database.name`.
    fn table(&mut self) -> Result<TableRef, Error>;
    /// `user[@host]`; `None` for `CURRENT_USER`.
    fn account(&mut self) -> Result<Option<Account>, Error>;
    /// One item or more, with commas between them.
    fn list<T>(&mut self, item: impl FnMut(&mut Self) -> Result<T, Error>) -> Result<Vec<T>, Error>;
    /// A list in parentheses.
    fn group<T>(&mut self, item: impl FnMut(&mut Self) -> Result<T, Error>) -> Result<Vec<T>, Error>;
    fn at_end(&self) -> bool;
    /// Fails unless the statement ends here.
    fn end(&self) -> Result<(), Error>;
    /// The syntax error for the next token. `wanted` says what would have been right.
    fn unexpected(&self, wanted: &str) -> Error;
}

/// The error for a feature that Plait lacks.
pub fn unsupported<T>(what: impl Into<String>) -> Result<T, Error> {
    Err(Error::Unsupported { what: what.into() })
}

impl Cursor for Parser<'_> {
    fn word_at(&self, ahead: usize) -> Option<&str> {
        match &self.peek_nth_token_ref(ahead).token {
            Token::Word(word) if word.quote_style.is_none() => Some(&word.value),
            _ => None,
        }
    }

    fn at(&self, words: &str) -> bool {
        let is = |(ahead, word)| self.word_at(ahead).is_some_and(|next| next.eq_ignore_ascii_case(word));
        words.split(' ').enumerate().all(is)
    }

    fn eat(&mut self, words: &str) -> bool {
        let found = self.at(words);
        if found {
            words.split(' ').for_each(|_| self.advance_token());
        }
        found
    }

    fn eat_one(&mut self, choices: &[&'static str]) -> Option<&'static str> {
        choices.iter().copied().find(|words| self.eat(words))
    }

    fn want(&mut self, words: &str) -> Result<(), Error> {
        words.split(' ').try_for_each(|word| if self.eat(word) { Ok(()) } else { Err(self.unexpected(word)) })
    }

    fn sign_at(&self, ahead: usize, sign: char) -> bool {
        matches!(
            (&self.peek_nth_token_ref(ahead).token, sign),
            (Token::LParen, '(')
                | (Token::RParen, ')')
                | (Token::Comma, ',')
                | (Token::Period, '.')
                | (Token::Eq, '=')
                | (Token::Mul, '*')
                | (Token::Plus, '+')
                | (Token::Minus, '-')
                | (Token::SemiColon, ';')
                | (Token::AtSign, '@')
        )
    }

    fn eat_sign(&mut self, sign: char) -> bool {
        let found = self.sign_at(0, sign);
        if found {
            self.advance_token();
        }
        found
    }

    fn want_sign(&mut self, sign: char) -> Result<(), Error> {
        if self.eat_sign(sign) { Ok(()) } else { Err(self.unexpected(&format!("'{sign}'"))) }
    }

    fn at_name(&self) -> bool {
        matches!(self.peek_token_ref().token, Token::Word(_))
    }

    fn name(&mut self) -> Result<String, Error> {
        let Token::Word(word) = &self.peek_token_ref().token else { return Err(self.unexpected("a name")) };
        let name = word.value.clone();
        if name.contains('\0') {
            return Err(self.unexpected("a name without a zero byte"));
        }
        self.advance_token();
        Ok(name)
    }

    fn at_text(&self) -> bool {
        quoted(&self.peek_token_ref().token).is_some()
    }

    fn text(&mut self) -> Result<String, Error> {
        if !self.at_text() {
            return Err(self.unexpected("a text in quotes"));
        }
        let mut text = String::new();
        while let Some(part) = quoted(&self.peek_token_ref().token) {
            text += part;
            self.advance_token();
        }
        Ok(text)
    }

    fn name_or_text(&mut self) -> Result<String, Error> {
        if self.at_text() { self.text() } else { self.name() }
    }

    fn number(&mut self) -> Result<u64, Error> {
        if let Token::Number(digits, _) = &self.peek_token_ref().token
            && let Ok(number) = digits.parse()
        {
            self.advance_token();
            return Ok(number);
        }
        Err(self.unexpected("a whole number"))
    }

    fn table(&mut self) -> Result<TableRef, Error> {
        let first = self.name()?;
        Ok(if self.eat_sign('.') {
            TableRef::new(Some(first), self.name()?)
        } else {
            TableRef::new(None, first)
        })
    }

    fn account(&mut self) -> Result<Option<Account>, Error> {
        if self.eat("CURRENT_USER") {
            if self.eat_sign('(') {
                self.want_sign(')')?;
            }
            return Ok(None);
        }
        // The tokenizer takes `@` for a letter, so it may be part of the user's word or of the host's.
        let joined = self.word_at(0).and_then(|word| word.split_once('@'));
        let (user, host) = match joined.map(|(user, host)| (user.to_owned(), host.to_owned())) {
            Some((user, host)) => {
                self.advance_token();
                (user, if host.is_empty() { self.name_or_text()? } else { host })
            }
            None => {
                let user = self.name_or_text()?;
                match self.word_at(0).is_some_and(|word| word.starts_with('@')) {
                    true => (user, self.name()?.split_off(1)),
                    false if self.eat_sign('@') => (user, self.name_or_text()?),
                    false => (user, "%".to_owned()),
                }
            }
        };
        Ok(Some(Account { user, host: host.to_ascii_lowercase() }))
    }

    fn list<T>(&mut self, mut item: impl FnMut(&mut Self) -> Result<T, Error>) -> Result<Vec<T>, Error> {
        let mut items = vec![item(self)?];
        while self.eat_sign(',') {
            items.push(item(self)?);
        }
        Ok(items)
    }

    fn group<T>(&mut self, item: impl FnMut(&mut Self) -> Result<T, Error>) -> Result<Vec<T>, Error> {
        self.want_sign('(')?;
        let items = self.list(item)?;
        self.want_sign(')')?;
        Ok(items)
    }

    fn at_end(&self) -> bool {
        self.peek_token_ref().token == Token::EOF
    }

    fn end(&self) -> Result<(), Error> {
        if self.at_end() { Ok(()) } else { Err(self.unexpected("the end of the statement")) }
    }

    fn unexpected(&self, wanted: &str) -> Error {
        let next = self.peek_token_ref();
        let (line, column) = (next.span.start.line, next.span.start.column);
        let why = match &next.token {
            Token::EOF => format!("expected {wanted}, but the statement ends"),
            token => {
                let found: String = token.to_string().chars().take(80).collect();
                format!("expected {wanted}, found {found} at line {line}, column {column}")
            }
        };
        Error::Syntax { why }
    }
}

fn quoted(token: &Token) -> Option<&str> {
    match token {
        Token::SingleQuotedString(text)
        | Token::DoubleQuotedString(text)
        | Token::NationalStringLiteral(text) => Some(text),
        _ => None,
    }
}
