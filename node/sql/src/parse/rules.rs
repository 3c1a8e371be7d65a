//! The marks that give a table's expression the meaning that it had when it was stored.
//!
//! The stored text begins with a prefix, which is never shown. SHOW CREATE TABLE writes a comment in its place, if the
//! expression would mean something else under the newest rules. See `docs/decisions/0013-rules-version.md`.

use sqlparser::tokenizer::{Token, Whitespace};

/// The versions of the rules that have changed the meaning of expressions.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ExpressionRules {
    #[default]
    First = 1,
    Second = 2,
    Fifth = 5,
    Seventh = 7,
}

impl ExpressionRules {
    pub const NEWEST: Self = Self::Seventh;
    const ALL: [Self; 4] = [Self::First, Self::Second, Self::Fifth, Self::Seventh];

    /// The rules for new expressions, in a cluster that has agreed on this version.
    pub fn at(version: u16) -> Self {
        Self::ALL.into_iter().rfind(|rules| *rules as u16 <= version).unwrap_or_default()
    }

    fn prefix(self) -> &'static str {
        match self {
            Self::First => "",
            Self::Second => "/*2*/ ",
            Self::Fifth => "/*5*/ ",
            Self::Seventh => "/*7*/ ",
        }
    }

    /// The text to store for an expression that follows these rules.
    pub fn stored(self, text: &str) -> String {
        format!("{}{text}", self.prefix())
    }

    /// Splits a stored text into its rules and its expression.
    pub fn split(stored: &str) -> (Self, &str) {
        let rules =
            Self::ALL.into_iter().rfind(|rules| stored.starts_with(rules.prefix())).unwrap_or_default();
        (rules, &stored[rules.prefix().len()..])
    }

    /// The content of the comment that asks for these rules.
    pub fn comment(self) -> String {
        format!("plait rules {}", self as u16)
    }

    /// Reads such a comment. No other comment stays among the tokens.
    pub fn of_comment(token: &Token) -> Option<Self> {
        let Token::Whitespace(Whitespace::MultiLineComment(text)) = token else { return None };
        Self::ALL.into_iter().find(|rules| rules.comment() == *text)
    }
}
