//! The shape of a request: its text without values. It is the same in each run, and shows no data.

mod command;
mod statement;
mod steps;

pub use command::cache_key;
pub(crate) use command::{CACHE_WRITES, SCRIPTS, of_command, script_hash};
pub(crate) use statement::of_statement;
pub use steps::is_one_step;
pub(crate) use steps::{enables_autocommit, last_step};

use crate::request::{Kind, Request, Service};

/// Longest shape that is kept, in characters.
const SHAPE_CHARS_MAX: usize = 300;
/// A query shows its list of columns only if its FROM comes so early.
const FROM_AT_MAX: usize = 60;
/// A part of a name or of a key counts as a value if it is so long.
const RANDOM_CHARS_MIN: usize = 20;

pub(crate) fn is_among(names: &str, name: &str) -> bool {
    names.split_whitespace().any(|known| known == name)
}

/// A user's text as one line of at most so many characters, without any that control a terminal.
pub fn plain(text: &str, chars_max: usize) -> String {
    let words = text.split(|c: char| c.is_control() || c == ' ').filter(|word| !word.is_empty());
    let mut chars = words.flat_map(|word| [' '].into_iter().chain(word.chars())).skip(1);
    let line: String = chars.by_ref().take(chars_max).collect();
    if chars.next().is_some() { line + "…" } else { line }
}

pub(crate) fn cut(shape: &str) -> String {
    let is_query = shape.get(..7).is_some_and(|verb| verb.eq_ignore_ascii_case("SELECT "));
    match is_query.then(|| shape.to_ascii_uppercase().find(" FROM ")).flatten() {
        Some(from) if from > FROM_AT_MAX => plain(&format!("SELECT …{}", &shape[from..]), SHAPE_CHARS_MAX),
        _ => plain(shape, SHAPE_CHARS_MAX),
    }
}

/// This is FNV-1a. A case keeps its name in later releases.
pub(crate) fn hash(service: Service, text: &str) -> u32 {
    let bytes = [service as u8].into_iter().chain(text.bytes());
    bytes.fold(0x811c_9dc5, |hash: u32, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193))
}

pub(crate) fn request(service: Service, shape: &str, kind: Kind) -> Request {
    Request { service, shape: cut(shape), text_key: hash(service, shape), kind, ..Request::default() }
}

/// Replaces each part of a name that is long, or that has a digit and at least `chars_min` characters.
fn without_numbers(name: &str, chars_min: usize) -> String {
    let is_value = |part: &str| {
        part.len() >= RANDOM_CHARS_MIN
            || part.len() >= chars_min && part.contains(|c: char| c.is_ascii_digit())
    };
    let piece = |piece: &str| {
        let part = piece.trim_end_matches(|c: char| !c.is_alphanumeric());
        if is_value(part) { format!("?{}", &piece[part.len()..]) } else { piece.to_owned() }
    };
    name.split_inclusive(|c: char| !c.is_alphanumeric()).map(piece).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::request::Change;

    fn of_statement(sql: &str) -> (Request, i32) {
        super::of_statement(sql, &|name| name == "PLACE")
    }

    #[test]
    fn a_write_has_its_change_and_its_table() {
        for (sql, change, targets) in [
            ("INSERT INTO `shop`.`Orders`(a) VALUES (1)", Change::Adds, "orders"),
            ("insert ignore `a b` SET a = 1", Change::Sets, "a b"),
            ("INSERT INTO t VALUES (1) ON DUPLICATE KEY UPDATE n = n + 1", Change::Accumulates, "t"),
            ("UPDATE LOW_PRIORITY t SET `n`=`n` -1", Change::Accumulates, "t"),
            ("UPDATE t SET n = -1 WHERE a < b - 1", Change::Sets, "t"),
            ("DELETE FROM a; REPLACE b VALUES (1)", Change::Sets, "a,b"),
            ("CREATE TABLE IF NOT EXISTS t (a INT)", Change::Schema, "t"),
            ("CREATE UNIQUE INDEX i ON t (a)", Change::Schema, "t"),
            ("/*!40000 INSERT INTO t VALUES (1) */", Change::Adds, "t"),
            ("SELECT `place`(1)", Change::Opaque, ""),
            ("SET @a = shop.place(1)", Change::Opaque, ""),
            ("EXECUTE s", Change::Opaque, ""),
        ] {
            let (it, _) = of_statement(sql);
            assert_eq!((it.kind, it.change, &*it.targets.join(",")), (Kind::Write, change, targets), "{sql}");
        }
    }

    #[test]
    fn a_statement_loses_its_values_and_keeps_its_names() {
        for (sql, shape) in [
            (
                "INSERT INTO t2 (a, b) VALUES ('it''s', -1.5),(\"\\\"\", NULL);",
                "INSERT INTO t2 (a, b) VALUES (?)",
            ),
            (
                "/* id 7 */ SELECT `a b`\n FROM t WHERE id IN (1,2, 3) -- x",
                "SELECT `a b` FROM t WHERE id IN (?)",
            ),
            ("UPDATE t SET a = a - 1 WHERE b IS NOT NULL", "UPDATE t SET a = a - ? WHERE b IS NOT NULL"),
            ("DROP TABLE `search_tmp_65f1c2aa9b3e1`", "DROP TABLE `search_tmp_?`"),
            ("SET PASSWORD = 'sécret", "SET PASSWORD = ?"),
            ("SELECT 'é\\é', é", "SELECT ?, é"),
        ] {
            assert_eq!(of_statement(sql).0.shape, shape);
        }
    }

    #[test]
    fn a_statement_has_the_kind_of_what_it_does() {
        for (sql, kind, locks) in [
            ("select last_insert_id()", Kind::Setup, 0),
            ("SELECT GET_LOCK('a', 5)", Kind::Lock, 1),
            ("unlock tables", Kind::Lock, -1),
            ("ROLLBACK TO SAVEPOINT a", Kind::Begin, 0),
            ("(SELECT `for`, `update` FROM t WHERE a = 'FOR UPDATE')", Kind::Read, 0),
            ("SELECT a FROM t LOCK IN SHARE MODE", Kind::LockingRead, 0),
            ("SET STATEMENT max_statement_time=1 FOR DELETE FROM t", Kind::Write, 0),
            ("BEGIN; CALL buy(); COMMIT", Kind::Write, 0),
        ] {
            let (request, taken) = of_statement(sql);
            assert_eq!((request.kind, taken), (kind, locks), "{sql}");
        }
    }

    #[test]
    fn a_command_keeps_its_name_and_the_form_of_its_key() {
        for (command, shape, kind) in [
            ("set placed:sweep1x 1 nx", "SET placed:? NX", Kind::Write),
            ("GET sess_abcdefghijklmnopqrstuvwxyz", "GET sess_?", Kind::Read),
            ("DEL job:deadbeef-abcd-4bcd-8bcd-0123456789ab:x", "DEL job:?:x", Kind::Write),
            ("EVALSHA 12ab 1 stock:7 secret", "EVALSHA stock:?", Kind::Write),
            ("JSON.ARRAPPEND a $ 1", "JSON.ARRAPPEND a", Kind::Write),
            ("HELLO 3 AUTH ann secret", "HELLO", Kind::Setup),
        ] {
            let request = of_command(&command.split(' ').map(str::as_bytes).collect::<Vec<_>>());
            assert_eq!((request.shape.as_str(), request.kind), (shape, kind));
        }
    }
}
