//! The shape of a request: its text without values. It is the same in each run, and shows no data.

use crate::request::{Kind, Outcome, Request, Service};

/// Longest shape that is kept, in characters.
const SHAPE_CHARS_MAX: usize = 300;
/// A part of a name or of a key counts as a value if it is so long.
const RANDOM_CHARS_MIN: usize = 20;

/// The commands that Redis 7 to 8 and Valkey refuse on a replica, without those of modules.
const CACHE_WRITES: &str = "APPEND BITFIELD BITOP BLMOVE BLMPOP BLPOP BRPOP BRPOPLPUSH BZMPOP BZPOPMAX BZPOPMIN COPY DECR \
    DECRBY DEL DELEX DELIFEQ EVAL EVALSHA EXPIRE EXPIREAT FCALL FLUSHALL FLUSHDB GEOADD GEORADIUS GEORADIUSBYMEMBER \
    GEOSEARCHSTORE GETDEL GETEX GETSET HDEL HEXPIRE HEXPIREAT HGETDEL HGETEX HINCRBY HINCRBYFLOAT HMSET HPERSIST HPEXPIRE \
    HPEXPIREAT HSET HSETEX HSETNX INCR INCRBY INCRBYFLOAT LINSERT LMOVE LMPOP LPOP LPUSH LPUSHX LREM LSET LTRIM MIGRATE MOVE \
    MSET MSETEX MSETNX PERSIST PEXPIRE PEXPIREAT PFADD PFMERGE PSETEX RENAME RENAMENX RESTORE RPOP RPOPLPUSH RPUSH RPUSHX SADD \
    SDIFFSTORE SET SETBIT SETEX SETNX SETRANGE SINTERSTORE SMOVE SORT SPOP SREM SUNIONSTORE SWAPDB UNLINK XACK XACKDEL XADD \
    XAUTOCLAIM XCLAIM XDEL XDELEX XGROUP XREADGROUP XSETID XTRIM ZADD ZDIFFSTORE ZINCRBY ZINTERSTORE ZMPOP ZPOPMAX ZPOPMIN \
    ZRANGESTORE ZREM ZREMRANGEBYLEX ZREMRANGEBYRANK ZREMRANGEBYSCORE ZUNIONSTORE";
const CACHE_SETUP: &str = "ACL AUTH CLIENT COMMAND CONFIG DBSIZE ECHO FUNCTION HELLO INFO PING QUIT READONLY READWRITE RESET \
    ROLE SCRIPT SELECT TIME UNWATCH";
pub(crate) const SCRIPTS: &str = "EVAL EVALSHA FCALL";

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

fn request(service: Service, shape: &str, kind: Kind) -> Request {
    // This is FNV-1a. A case keeps its name in later releases.
    let bytes = [service as u8].into_iter().chain(shape.bytes());
    let key = bytes.fold(0x811c_9dc5, |hash: u32, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193));
    Request {
        service,
        connection: 0,
        shape: plain(shape, SHAPE_CHARS_MAX),
        key,
        nth: 0,
        kind,
        may_conflict: false,
        holds_lock: false,
        commits: false,
        outcome: Outcome::Unanswered,
        failure: None,
        is_of_second_run: false,
    }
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

pub(crate) fn of_command(words: &[&[u8]]) -> Request {
    let text = |at: usize| String::from_utf8_lossy(words.get(at).copied().unwrap_or_default());
    let name = text(0).to_ascii_uppercase();
    let kind = match name.as_str() {
        "MULTI" => Kind::Begin,
        "EXEC" => Kind::Commit,
        "DISCARD" => Kind::Rollback,
        _ if is_among(CACHE_SETUP, &name) => Kind::Setup,
        _ if is_among(CACHE_WRITES, &name) => Kind::Write,
        _ => Kind::Read,
    };

    let key = match is_among(SCRIPTS, name.trim_end_matches("_RO")) {
        true if text(2) == "0" => String::new(),
        true => cache_key(&text(3)),
        false if kind == Kind::Setup => String::new(),
        false => cache_key(&text(1)),
    };
    let is_guard = name == "SET" && words.iter().skip(3).any(|word| word.eq_ignore_ascii_case(b"NX"));
    let shape = format!("{name} {key}{}", if is_guard { " NX" } else { "" });
    request(Service::Cache, shape.trim_end(), kind)
}

/// A UUID becomes one value, because a part of it may happen to have no digit.
fn cache_key(key: &str) -> String {
    let is_hex = |c: char| c.is_ascii_hexdigit() || c == '-';
    let piece = |piece: &str| {
        let run = piece.trim_end_matches(|c| !is_hex(c));
        if run.len() >= 32 { format!("0{}", &piece[run.len()..]) } else { piece.to_owned() }
    };
    without_numbers(&key.split_inclusive(|c| !is_hex(c)).map(piece).collect::<String>(), 1)
}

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
fn token(sql: &str) -> (usize, String) {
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

fn sql_shape(mut sql: &str) -> String {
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

/// Also returns how many named locks or locks of tables the statements take, less those that they free.
pub(crate) fn of_statement(sql: &str) -> (Request, i32) {
    let shape = sql_shape(sql);
    let upper = shape.to_ascii_uppercase();
    let (mut kind, mut locks) = (Kind::Setup, 0);
    for statement in upper.split(';') {
        let words: Vec<&str> = statement
            .split(|c: char| !c.is_alphanumeric() && !"_`".contains(c))
            .filter(|it| !it.is_empty())
            .collect();
        let own = sql_kind(&words);
        if own == Kind::Lock {
            locks += if words[0] == "LOCK" || words.contains(&"GET_LOCK") { 1 } else { -1 };
        }
        // Several statements that write count as a write, even if the last one commits.
        kind = if [kind, own].contains(&Kind::Write) { Kind::Write } else { kind.max(own) };
    }
    (request(Service::Sql, &shape, kind), locks)
}

#[cfg(test)]
mod tests {
    use super::*;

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
            ("HELLO 3 AUTH ann secret", "HELLO", Kind::Setup),
        ] {
            let request = of_command(&command.split(' ').map(str::as_bytes).collect::<Vec<_>>());
            assert_eq!((request.shape.as_str(), request.kind), (shape, kind));
        }
    }
}
