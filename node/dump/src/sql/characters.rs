//! Puts back the characters that MariaDB's `SHOW CREATE TABLE` prints as `?`.
//!
//! It does that to each character of four bytes in the members of an ENUM or SET, and in a constant default. The true
//! texts are read from a temporary table with the same column, which does not end the backup's transaction.

use super::literal::{name, text, unquoted};
use super::mariadb::MariaDb;
use anyhow::Result;
use plait_base::lexer::Lexer;

const SAMPLE: &str = "plait_sample";

/// The value that a column of `table` takes if it is given this SQL value.
fn stored(server: &mut MariaDb, table: &str, column: &str, value: &str) -> Result<String> {
    let column = name(column);
    server.texts(format!(
        "CREATE OR REPLACE TEMPORARY TABLE {SAMPLE} ENGINE=MyISAM SELECT {column} FROM {table} LIMIT 0"
    ))?;
    server.texts(format!("INSERT INTO {SAMPLE} VALUES ({value})"))?;
    let found = server.texts(format!("SELECT {column} FROM {SAMPLE}"))?.concat().concat();
    server.texts(format!("DROP TEMPORARY TABLE {SAMPLE}")).map(|_| found)
}

/// The line of one column, with its true texts.
fn restore_line(server: &mut MariaDb, table: &str, line: &str) -> Result<String> {
    let places: Vec<_> = Lexer::new(line).map(|word| word.start..word.end).collect();
    let words: Vec<&str> = places.iter().map(|place| &line[place.clone()]).collect();
    let [column, kind, ..] = words[..] else { return Ok(line.to_owned()) };
    let members_end = words.iter().position(|word| *word == ")").unwrap_or(0);

    let mut restored = line.to_owned();
    for (at, word) in words.iter().enumerate().rev() {
        if !word.starts_with('\'') || !word.contains('?') {
            continue;
        }
        // The members follow the name, the type and a parenthesis, with commas between them.
        let member = at.saturating_sub(3) / 2;
        let value = match kind {
            "enum" if at < members_end => (member + 1).to_string(),
            "set" if at < members_end => (1_u64 << member).to_string(),
            _ if words[at - 1] == "DEFAULT" => "DEFAULT".to_owned(),
            _ => continue,
        };

        let found = stored(server, table, &unquoted(column), &value)?;
        if found.chars().any(|c| c.len_utf8() == 4) {
            restored.replace_range(places[at].clone(), &text(&found));
        }
    }
    Ok(restored)
}

/// `table` is quoted, and its database is selected.
pub(super) fn restore(server: &mut MariaDb, table: &str, create: &str) -> Result<String> {
    let mut lines = Vec::new();
    for line in create.split('\n') {
        let is_doubtful = line.starts_with("  `") && line.contains('?');
        lines.push(if is_doubtful { restore_line(server, table, line)? } else { line.to_owned() });
    }
    Ok(lines.join("\n"))
}
