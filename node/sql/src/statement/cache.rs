//! A cache of parsed statements. The key is the statement's text without its values.
//!
//! Many programs write values directly into their statements, so most texts differ only in their values. Each
//! value is therefore replaced by `?`, as in a prepared statement, and the resulting text is looked up.
//! Invariant: a value is replaced only where the meaning stays the same. Values in a select list are kept,
//! because they give the columns their names. Positions (`ORDER BY 2`) and row counts (`LIMIT 3`) are kept
//! too. If the meaning is not certain, the original text is parsed without the cache.

use crate::parse::{rows, text};
use crate::statement::compiled::Parsed;
use plait_base::lexer::{Kind, Lexer, Token, of_word};
use plait_base::rare::{self, Site};
use plait_store::Datum;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Maximum size of a cacheable statement, in bytes. Longer statements consist mostly of values.
const TEXT_BYTES_MAX: usize = 4 << 10;
/// Maximum number of cached plans on a node. When the cache is full, the least recently used plan is evicted.
const PLANS_MAX: usize = 512;

/// A node's plan cache, shared by all its sessions.
#[derive(Debug, Default)]
pub struct Plans {
    by_text: BTreeMap<String, Plan>,
    clock: u64,
}

#[derive(Debug)]
struct Plan {
    /// The parsed statement; `None` if it cannot be parsed with `?` placeholders.
    query: Option<Arc<Parsed>>,
    used: u64,
}

impl Plans {
    /// Returns the cached statement for `sql` and the values extracted from `sql`. On `None`, the caller must
    /// parse the text itself.
    pub fn get(&mut self, sql: &str) -> Option<(Arc<Parsed>, Vec<Datum<'static>>)> {
        let Blanked { text, values } = blanked(sql)?;
        self.clock += 1;
        let used = self.clock;
        if let Some(plan) = self.by_text.get_mut(&text) {
            plan.used = used;
            return plan.query.clone().map(|query| (query, values));
        }
        let query = read(&text);
        if self.by_text.len() >= PLANS_MAX || !self.by_text.is_empty() && rare::forced(Site::PlanEvicted) {
            let oldest = self.by_text.iter().min_by_key(|(_, plan)| plan.used);
            let oldest = oldest.expect("there are some").0.clone();
            self.by_text.remove(&oldest);
        }
        self.by_text.insert(text, Plan { query: query.clone(), used });
        query.map(|query| (query, values))
    }
}

fn read(text: &str) -> Option<Arc<Parsed>> {
    let mut statements = text::statements(text, text::Modes::default()).ok()?;
    let mut tokens = statements.pop().filter(|_| statements.is_empty())?;
    // The process list shows the statement that reads it, and only tokens keep the text.
    if tokens.count("PROCESSLIST") > 0 {
        return None;
    }
    rows::statement(&mut tokens).ok().map(Parsed::new)
}

/// SQL text whose literals were replaced by `?`, together with the extracted values.
#[derive(Debug)]
struct Blanked {
    text: String,
    values: Vec<Datum<'static>>,
}

/// Keywords that are followed by an ordinary value. After other words, a literal may be part of special
/// syntax, such as `DATE '…'`, `_utf8 '…'` or `ESCAPE '…'`.
const BEFORE_A_VALUE: &[&str] =
    &["AND", "OR", "XOR", "NOT", "WHERE", "BETWEEN", "LIKE", "CASE", "WHEN", "THEN", "ELSE", "DIV", "MOD"];
/// Statements whose texts are cached.
const CACHED: &[&str] = &["SELECT", "INSERT", "REPLACE", "UPDATE", "DELETE"];
/// Keywords after which it may be unsafe to replace literals by `?`.
const UNSURE: &[&str] = &["INTERVAL", "RETURNING", "PARTITION"];
/// After these keywords, numbers are not replaced by `?`, because they may be select-list positions or row
/// counts.
const NO_VALUES_AFTER: &[&str] =
    &["GROUP", "ORDER", "LIMIT", "HAVING", "FOR", "UNION", "EXCEPT", "INTERSECT"];

fn is_one_of(word: &str, list: &[&str]) -> bool {
    list.iter().any(|known| word.eq_ignore_ascii_case(known))
}

/// Replaces the literals in a statement by `?`. Returns `None` if that could change the statement's meaning.
fn blanked(sql: &str) -> Option<Blanked> {
    if sql.len() > TEXT_BYTES_MAX {
        return None;
    }
    let of = |token: Token| &sql[token.start..token.end];
    let before = |token: Token| sql.as_bytes()[token.start - 1];
    let begins = |first: &Token| first.kind == Kind::Sign(b'(') || is_one_of(of(*first), CACHED);
    let first = Lexer::new(sql).next().filter(|first| first.start == 0 && begins(first))?;
    let (mut text, mut values, mut copied) = (String::with_capacity(sql.len()), Vec::new(), 0);
    // True in those parts of the statement where a literal can safely be replaced by `?`.
    let mut open = first.kind == Kind::Word;
    // True in a select list, and in one around these parentheses. Their texts name columns.
    let (mut listing, mut listed) = (false, false);
    let (mut around, mut last) = (Vec::new(), first);
    for token in Lexer::new(sql) {
        let is_value = match token.kind {
            Kind::Text { .. } => true,
            Kind::Number => before(token) != b'.',
            _ => false,
        };
        if is_value && open && last.kind == Kind::Word && !is_one_of(of(last), BEFORE_A_VALUE) {
            return None;
        }
        last = token;
        let value = match token.kind {
            // Give up if the string has a prefix that belongs to the literal (`x'1F'`). Also give up if it contains a
            // backslash, whose meaning depends on the session.
            Kind::Text { escaped, .. } if escaped || of_word(before(token)) => return None,
            Kind::Text { .. } | Kind::Number if !open => continue,
            Kind::Text { doubled, .. } => {
                let inner = &sql[token.start + 1..token.end - 1];
                Datum::text(if doubled { inner.replace("''", "'") } else { inner.to_owned() })
            }
            Kind::Number if is_value => match of(token).parse() {
                Ok(n) => Datum::Int(n),
                // A number is not replaced if it has a decimal point or an exponent, or is too large.
                Err(_) => continue,
            },
            Kind::Number | Kind::Name => continue,
            Kind::Word if is_one_of(of(token), UNSURE) => return None,
            Kind::Word => {
                let is = |word: &str| of(token).eq_ignore_ascii_case(word);
                listing = is("SELECT") || (listing && !is("FROM") && !is("WHERE"));
                open = match open {
                    true => !listing && !is_one_of(of(token), NO_VALUES_AFTER),
                    false => !listed && is("WHERE"),
                };
                continue;
            }
            Kind::Sign(b'(') => {
                around.push((open, listing, listed));
                listed |= std::mem::take(&mut listing);
                continue;
            }
            Kind::Sign(b')') => {
                (open, listing, listed) = around.pop()?;
                continue;
            }
            Kind::Sign(b'?' | b'@' | b'\\' | b';') => return None,
            // The meaning of `||` depends on the session.
            Kind::Sign(b'|') if sql.as_bytes().get(token.end) == Some(&b'|') => return None,
            Kind::Sign(_) => continue,
            Kind::DoubleQuoted | Kind::Comment | Kind::Hint | Kind::Unclosed => return None,
        };
        text.push_str(&sql[copied..token.start]);
        text.push('?');
        values.push(value);
        copied = token.end;
    }
    text.push_str(&sql[copied..]);
    Some(Blanked { text, values })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(sql: &str) -> Option<(String, String)> {
        let Blanked { text, values } = blanked(sql)?;
        let list: Vec<String> = values.iter().map(|datum| format!("{datum:?}")).collect();
        Some((text, list.join(" ")))
    }

    #[test]
    fn values_become_blanks_only_where_they_are_values() {
        let rows = [
            ("INSERT INTO t VALUES (1, 'a', -2)", "INSERT INTO t VALUES (?, ?, -?)"),
            ("INSERT INTO t1 (`a 1`) VALUES (1.5, 1e3, 'é')", "INSERT INTO t1 (`a 1`) VALUES (1.5, 1e3, ?)"),
            ("SELECT 1, 'x' FROM t WHERE a = 5 ORDER BY 2", "SELECT 1, 'x' FROM t WHERE a = ? ORDER BY 2"),
            ("SELECT a FROM t WHERE a IN (1,2) LIMIT 3", "SELECT a FROM t WHERE a IN (?,?) LIMIT 3"),
            ("update t set a = a + 1 where b = 'it''s'", "update t set a = a + ? where b = ?"),
            ("INSERT INTO t SELECT 1 FROM u WHERE a = 2", "INSERT INTO t SELECT 1 FROM u WHERE a = ?"),
            ("SELECT (SELECT 1 WHERE 2) WHERE 3", "SELECT (SELECT 1 WHERE 2) WHERE ?"),
            (
                "DELETE FROM t WHERE a = (SELECT 1 LIMIT 2) OR 3",
                "DELETE FROM t WHERE a = (SELECT 1 LIMIT 2) OR ?",
            ),
            ("(SELECT 1 WHERE 2) UNION SELECT 3 ORDER BY 1", "(SELECT 1 WHERE ?) UNION SELECT 3 ORDER BY 1"),
            ("DELETE FROM t WHERE a = 3 LIMIT 1", "DELETE FROM t WHERE a = ? LIMIT 1"),
            ("DELETE FROM t WHERE a = 9223372036854775808", "DELETE FROM t WHERE a = 9223372036854775808"),
        ];
        for (sql, text) in rows {
            assert_eq!(shown(sql).map(|(text, _)| text).as_deref(), Some(text), "{sql}");
        }
        assert_eq!(shown("UPDATE t SET b = 'it''s' WHERE a = 7").unwrap().1, "Text(\"it's\") Int(7)");
    }

    #[test]
    fn what_is_not_surely_known_is_read_as_it_stands() {
        let texts = [
            "SET a = 1",
            "SELECT a FROM t WHERE b = \"x\"",
            "SELECT a FROM t WHERE b = 'x\\'y'",
            "SELECT a FROM t WHERE b = _utf8'x'",
            "SELECT a FROM t WHERE b = 'a' 'b' OR c = 'd''",
            "SELECT a FROM t WHERE b = 1 -- 2",
            "SELECT a FROM t WHERE b = 1 /* 2 */",
            "SELECT a FROM t WHERE b = 1; SELECT 2",
            "SELECT a FROM t WHERE b = @x",
            "SELECT a FROM t WHERE b = 1 || c = 2",
            "UPDATE t SET d = d + INTERVAL 1 DAY",
            "INSERT INTO t VALUES (?)",
            "SELECT a FROM t WHERE b = DATE '2020-01-01'",
            "SELECT a FROM t WHERE b = _utf8 'x'",
            "SELECT a FROM t WHERE b LIKE 'x' ESCAPE '!'",
        ];
        for sql in texts {
            assert!(blanked(sql).is_none(), "{sql}");
        }
        // This statement cannot be parsed once its literals are replaced by `?`. The cache remembers the failure and
        // does not try again.
        let (sql, mut plans) = ("SELECT a FROM t WHERE b = CAST('1' AS CHAR(3))", Plans::default());
        assert!(plans.get(sql).is_none() && plans.get(sql).is_none());
        assert_eq!(plans.by_text.len(), 1);
    }

    #[test]
    fn a_plan_is_shared_by_texts_that_differ_in_values_and_the_oldest_makes_way() {
        let mut plans = Plans::default();
        let (a, values) = plans.get("UPDATE t SET a = 1 WHERE b = 'x'").unwrap();
        assert_eq!(values.len(), 2);
        let (b, _) = plans.get("UPDATE t SET a = 22 WHERE b = 'yy'").unwrap();
        assert!(Arc::ptr_eq(&a, &b));
        for n in 0..PLANS_MAX {
            assert!(plans.get(&format!("UPDATE t{n} SET a = 1")).is_some());
        }
        assert_eq!(plans.by_text.len(), PLANS_MAX);
        let (c, _) = plans.get("UPDATE t SET a = 1 WHERE b = 'x'").unwrap();
        assert!(!Arc::ptr_eq(&a, &c));
    }
}
