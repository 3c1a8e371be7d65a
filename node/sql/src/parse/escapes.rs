//! Corrects the escapes that the parser reads in another way than MySQL.

use plait_base::lexer::{Backslash, Kind, Lexer};
use std::borrow::Cow;

/// Removes the backslash from `\a` and `\f` in string literals. MySQL reads these escapes as plain letters,
/// but the parser would read them as C control characters. Spaces are added after the literal so that later
/// tokens keep their column numbers.
pub fn without_c_escapes(sql: &str) -> Cow<'_, str> {
    if !sql.contains("\\a") && !sql.contains("\\f") {
        return sql.into();
    }
    let (mut result, mut copied) = (String::with_capacity(sql.len()), 0);
    for token in Lexer::new(sql).filter(|token| matches!(token.kind, Kind::Text { .. } | Kind::DoubleQuoted))
    {
        result.push_str(&sql[copied..token.start]);
        let (mut is_escaped, mut removed_in_line) = (false, 0);
        for c in sql[token.start..token.end].chars() {
            if is_escaped && matches!(c, 'a' | 'f') {
                result.pop();
                removed_in_line += 1;
            } else if c == '\n' {
                removed_in_line = 0;
            }
            result.push(c);
            is_escaped = !is_escaped && c == '\\';
        }
        result.extend(std::iter::repeat_n(' ', removed_in_line));
        copied = token.end;
    }
    (result + &sql[copied..]).into()
}

/// Escapes each backslash in the literals of a text that was written under `NO_BACKSLASH_ESCAPES`.
pub fn with_doubled_backslashes(sql: &str) -> String {
    let (mut result, mut copied) = (String::with_capacity(sql.len()), 0);
    for token in Lexer::new(sql).with(Backslash::Ordinary) {
        if matches!(token.kind, Kind::Text { .. } | Kind::DoubleQuoted | Kind::Unclosed) {
            result.push_str(&sql[copied..token.start]);
            result.push_str(&sql[token.start..token.end].replace('\\', "\\\\"));
            copied = token.end;
        }
    }
    result + &sql[copied..]
}
