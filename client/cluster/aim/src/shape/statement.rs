//! The shape and the kind of an SQL statement.

use super::{is_among, request, without_numbers};
use crate::request::{Change, Kind, Request, Service};

/// The words that may stand between a write's verb and its table.
const BEFORE_TABLE: &str = "DELAYED EXISTS FROM HIGH_PRIORITY IF IGNORE INTO LOW_PRIORITY NOT ONLINE OR QUICK REPLACE TABLE TEMPORARY";
/// The statements that commit an open transaction, besides those that change the schema.
const COMMITTING: &str = "ANALYZE BEGIN CHECK COMMIT FLUSH GRANT LOCK OPTIMIZE REPAIR REVOKE START";

/// The length of the quoted text at the front of `sql`, with its quotes.
fn quoted_bytes(sql: &str) -> usize {
    let (bytes, mut at) = (sql.as_bytes(), 1);
    while at < bytes.len() {
        match bytes[at] {
            b'\\' if bytes[0] != b'`' => at += 2,
            quote if quote == bytes[0] && bytes.get(at + 1) == Some(&quote) => at += 2,
            quote if quote == bytes[0] => return at + 1,
            _ => at += 1,
        }
    }
    bytes.len()
}

/// The length of the token at the front of `sql`, and its text in a shape. That of a comment is a space.
pub(super) fn token(sql: &str) -> (usize, String) {
    let is_word = |c: char| c.is_alphanumeric() || matches!(c, '_' | '$' | '@');
    let through = |end: &str| sql.find(end).map_or(sql.len(), |at| at + end.len());
    let first = sql.chars().next().expect("the caller has text left");
    match first {
        '\'' | '"' => (quoted_bytes(sql), "?".to_owned()),
        '`' => (quoted_bytes(sql), without_numbers(&sql[..quoted_bytes(sql)], 8)),
        '/' if sql.starts_with("/*") => (through("*/"), " ".to_owned()),
        '#' => (through("\n"), " ".to_owned()),
        '-' if sql.starts_with("--") && sql[2..].starts_with(char::is_whitespace) => {
            (through("\n"), " ".to_owned())
        }
        '0'..='9' => (sql.find(|c| !is_word(c) && c != '.').unwrap_or(sql.len()), "?".to_owned()),
        _ if is_word(first) => {
            let word = &sql[..sql.find(|c| !is_word(c)).unwrap_or(sql.len())];
            (word.len(), without_numbers(word, 8))
        }
        _ if first.is_whitespace() => (first.len_utf8(), " ".to_owned()),
        _ => (first.len_utf8(), first.to_string()),
    }
}

pub(super) fn sql_shape(mut sql: &str) -> String {
    let mut shape = String::new();
    while !sql.is_empty() {
        let (bytes, mut text) = token(sql);
        sql = &sql[bytes..];

        let follows = |word: &str| {
            shape
                .get(shape.len().saturating_sub(word.len())..)
                .is_some_and(|end| end.eq_ignore_ascii_case(word))
        };
        if text.eq_ignore_ascii_case("NULL") && !follows(" IS ") && !follows(" NOT ") {
            text = "?".to_owned();
        }
        if text == "?" && ["(-", ",-", " -", "=-"].iter().any(|sign| shape.ends_with(sign)) {
            shape.pop();
        }
        if text != " " || !shape.ends_with(' ') {
            shape += &text;
        }

        // A list of values, or of rows, counts as one.
        for (list, one) in [("?, ?", "?"), ("?,?", "?"), ("(?), (?)", "(?)"), ("(?),(?)", "(?)")] {
            if shape.ends_with(list) {
                shape.truncate(shape.len() - list.len() + one.len());
            }
        }
    }
    shape.trim_matches([' ', ';']).to_owned()
}

/// The kind of one statement, from the words of its shape in upper case.
fn sql_kind(words: &[&str]) -> Kind {
    let has = |phrase: &[&str]| words.windows(phrase.len()).any(|some| some == phrase);
    let locks_rows = has(&["FOR", "UPDATE"]) || has(&["FOR", "SHARE"]) || has(&["SHARE", "MODE"]);
    match words.first().copied().unwrap_or_default() {
        "SET" if has(&["SET", "STATEMENT"]) => {
            sql_kind(words.splitn(2, |word| *word == "FOR").nth(1).unwrap_or_default())
        }
        "" | "SET" | "USE" | "SHOW" | "PREPARE" | "DEALLOCATE" => Kind::Setup,
        "BEGIN" if has(&["BEGIN", "NOT", "ATOMIC"]) => Kind::Write,
        "BEGIN" | "START" | "SAVEPOINT" | "RELEASE" => Kind::Begin,
        "ROLLBACK" if has(&["TO"]) => Kind::Begin,
        "ROLLBACK" => Kind::Rollback,
        "COMMIT" => Kind::Commit,
        "LOCK" | "UNLOCK" => Kind::Lock,
        "SELECT" | "DO" if has(&["GET_LOCK"]) || has(&["RELEASE_LOCK"]) || has(&["RELEASE_ALL_LOCKS"]) => {
            Kind::Lock
        }
        "SELECT" | "DO" if !has(&["FROM"]) => Kind::Setup,
        "SELECT" | "WITH" if locks_rows => Kind::LockingRead,
        "WITH" if has(&["UPDATE"]) || has(&["DELETE"]) => Kind::Write,
        "SELECT" | "WITH" | "DESCRIBE" | "DESC" | "EXPLAIN" | "CHECKSUM" => Kind::Read,
        _ => Kind::Write,
    }
}

/// The shape with the content of the comments that the server runs, such as `/*!40000 … */`.
fn executed_shape(mut sql: &str) -> String {
    let mut executed = String::new();
    while !sql.is_empty() {
        let (text, rest) = sql.split_at(token(sql).0);
        let inner = text.strip_prefix("/*!").or(text.strip_prefix("/*M!"));
        executed += inner
            .map_or(text, |it| it.trim_start_matches(|c: char| c.is_ascii_digit()).trim_end_matches("*/"));
        sql = rest;
    }
    sql_shape(&executed)
}

/// The table that a statement writes, in lower case and without its database.
fn table(mut shape: &str) -> Option<String> {
    let mut tokens = Vec::new();
    while !shape.is_empty() {
        let (text, rest) = shape.split_at(token(shape).0);
        tokens.extend(Some(text).filter(|text| *text != " "));
        shape = rest;
    }

    let is_index = tokens.iter().take(3).any(|it| *it == "INDEX");
    let after = if is_index { tokens.iter().position(|it| *it == "ON")? } else { 0 };
    let at = (after + 1..tokens.len()).find(|at| !is_among(BEFORE_TABLE, tokens[*at]))?;
    let name = if tokens.get(at + 1) == Some(&".") { tokens.get(at + 2)? } else { tokens[at] };
    Some(name.trim_matches('`').replace("``", "`").to_lowercase())
}

fn change(shape: &str, words: &[&str]) -> Change {
    let assignments = shape.split_once("UPDATE ").and_then(|(_, rest)| rest.split(" WHERE ").next());
    // The shape of `n -1` has lost its sign.
    let has_operand = |text: &str| text.match_indices(" ?").any(|(at, _)| !text[..at].ends_with(['=', ',']));
    let accumulates =
        |text: &str| text.contains(['+', '-', '*']) || text.contains("CONCAT") || has_operand(text);
    match words[0] {
        "INSERT" | "UPDATE" if assignments.is_some_and(accumulates) => Change::Accumulates,
        "INSERT" if assignments.is_none() && !words.contains(&"IGNORE") => Change::Adds,
        "INSERT" | "UPDATE" | "DELETE" | "REPLACE" => Change::Sets,
        "CREATE" | "ALTER" | "DROP" | "RENAME" | "TRUNCATE" => Change::Schema,
        _ => Change::Opaque,
    }
}

/// Outside the majority, Galera still runs SET, SHOW, USE, and a SELECT of no stored table.
fn may_be_refused(words: &[&str]) -> bool {
    let is_stored = |pair: &[&str]| {
        is_among("FROM JOIN", pair[0])
            && !is_among("DUAL INFORMATION_SCHEMA PERFORMANCE_SCHEMA", pair[1].trim_matches('`'))
    };
    match words[0] {
        "SET" => words.get(1) == Some(&"STATEMENT"),
        "SHOW" | "USE" | "DESCRIBE" | "DESC" => false,
        "SELECT" => words.windows(2).any(is_stored),
        _ => true,
    }
}

/// Also returns how many named locks or locks of tables the statements take, less those that they free.
/// `is_function` tells whether a name in upper case is that of a stored function.
pub(crate) fn of_statement(sql: &str, is_function: &dyn Fn(&str) -> bool) -> (Request, i32) {
    let shape = sql_shape(sql);
    let mut request = request(Service::Sql, &shape, Kind::Setup);
    request.name = request.shape.clone();
    let upper = if sql.contains("/*") { executed_shape(sql) } else { shape }.to_ascii_uppercase();
    let (mut locks, mut commits, mut is_open) = (0, 0, false);

    for statement in upper.split(';') {
        let words = statement.split(|c: char| !c.is_alphanumeric() && !"_$`".contains(c));
        let words: Vec<&str> = words.filter(|it| !it.is_empty()).collect();
        let Some(verb) = words.first().copied() else { continue };
        let calls = || words.iter().any(|word| is_function(word.trim_matches('`')));
        let kind =
            if is_among("SELECT WITH DO SET", verb) && calls() { Kind::Write } else { sql_kind(&words) };

        if kind == Kind::Lock {
            locks += if verb == "LOCK" || words.contains(&"GET_LOCK") { 1 } else { -1 };
        }
        if kind == Kind::Write {
            let change = change(statement, &words);
            request.targets.extend(table(statement).filter(|_| change != Change::Opaque));
            request.change = if request.change == Change::Sets { change } else { request.change };
            request.ends_transaction |= change == Change::Schema && !words.contains(&"TEMPORARY");
        }
        request.ends_transaction |= is_among(COMMITTING, verb) && !words.contains(&"ATOMIC");
        request.may_be_refused |= may_be_refused(&words);

        commits += usize::from(kind == Kind::Write && !is_open || kind == Kind::Commit);
        is_open = is_open && kind != Kind::Commit || words.contains(&"BEGIN") || verb == "START";
        // Several statements that write count as a write, even if the last one commits.
        request.kind =
            if [request.kind, kind].contains(&Kind::Write) { Kind::Write } else { request.kind.max(kind) };
        if request.verb.is_empty() {
            request.verb = verb.to_owned();
        }
    }

    request.commits_in_steps = commits > 1;
    (request, locks)
}
