//! Finds the commits within a query of several statements, and within a procedure.

use super::is_among;
use super::statement::{of_statement, sql_shape, token};
use crate::request::{Change, Kind};
use std::ops::Range;

/// The places of a query's statements, without their semicolons.
fn statements(sql: &str) -> Vec<Range<usize>> {
    let mut places = Vec::new();
    let mut start = 0;
    let mut at = 0;
    while at < sql.len() {
        if sql[at..].starts_with(';') {
            places.push(start..at);
            start = at + 1;
        }
        at += token(&sql[at..]).0;
    }
    places.push(start..at);
    places
}

/// The place of the last statement that writes or commits; `None` if the query is only one statement.
pub(crate) fn last_step(sql: &str) -> Option<Range<usize>> {
    let mut all: Vec<_> =
        statements(sql).into_iter().map(|at| (of_statement(&sql[at.clone()], &|_| false).0, at)).collect();
    all.retain(|(it, _)| !it.shape.is_empty());

    // The semicolons of a stored program do not end a statement.
    let has_program = all.iter().any(|(it, _)| it.change == Change::Schema || it.verb == "END");
    if all.len() < 2 || has_program {
        return None;
    }
    all.into_iter().rfind(|(it, _)| it.kind >= Kind::LockingRead).map(|(_, at)| at)
}

pub(crate) fn enables_autocommit(sql: &str) -> bool {
    let lower = sql.to_ascii_lowercase();
    let mut words = lower.split(|it: char| !it.is_alphanumeric()).filter(|word| !word.is_empty());
    words.any(|word| word == "autocommit")
        && words.next().is_some_and(|value| !is_among("0 off false", value))
}

/// True if a failure anywhere in a procedure is like a failure of the whole call: it commits at most once, and hides no error.
pub fn is_one_step(body: &str, is_in_transaction: bool) -> bool {
    let shape = sql_shape(body).to_ascii_uppercase();
    let has = |text: &str, wanted: &str| {
        text.split(|it: char| !it.is_alphanumeric() && it != '_').any(|it| is_among(wanted, it))
    };
    let mut is_open = is_in_transaction;
    let mut has_rows = false;
    let mut times = 1;
    let mut commits = 0;

    for statement in shape.replace("FOR UPDATE", "").split(';') {
        if has(statement, "LOOP WHILE REPEAT") {
            times = if has(statement, "END") { 1 } else { 2 };
        }
        if has(statement, "COMMIT") || statement.contains("START TRANSACTION") {
            commits += times * usize::from(std::mem::take(&mut has_rows));
            is_open = !has(statement, "COMMIT");
        } else if has(statement, "INSERT UPDATE DELETE REPLACE") {
            has_rows |= is_open;
            commits += times * usize::from(!is_open);
        }
    }

    let hides_errors = has(&shape, "SQLEXCEPTION") && !has(&shape, "RESIGNAL SIGNAL");
    commits + usize::from(has_rows) <= 1 && !hides_errors && !has(&shape, "CALL EXECUTE")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_batch_fails_at_its_last_write_or_commit() {
        for (sql, step) in [
            ("BEGIN; INSERT INTO t VALUES (';');COMMIT; SELECT 1", Some("COMMIT")),
            ("SET @a = 1;DELETE FROM t;", Some("DELETE FROM t")),
            ("DELETE FROM t; -- ;", None),
            ("BEGIN NOT ATOMIC DELETE FROM t; DELETE FROM u; END", None),
        ] {
            assert_eq!(last_step(sql).map(|at| &sql[at]), step, "{sql}");
        }
    }

    #[test]
    fn a_procedure_is_one_step_if_it_commits_once() {
        for (body, alone, in_transaction) in [
            ("START TRANSACTION; DELETE FROM t; DELETE FROM u; COMMIT;", true, true),
            ("DELETE FROM t; DELETE FROM u;", false, true),
            ("DELETE FROM t; START TRANSACTION; DELETE FROM u; COMMIT;", false, false),
            ("DELETE FROM t; COMMIT; DELETE FROM u; COMMIT;", false, false),
            ("WHILE a DO DELETE FROM t; END WHILE;", false, true),
            ("DECLARE CONTINUE HANDLER FOR SQLEXCEPTION DO 1; DELETE FROM t;", false, false),
            ("CALL other();", false, false),
        ] {
            assert_eq!([false, true].map(|it| is_one_step(body, it)), [alone, in_transaction], "{body}");
        }
    }
}
