//! Recognises the statements with which a dump of a whole server rebuilds the database `mysql`.
//!
//! Those tables belong to the server that was dumped, so Plait passes over them. A table with another name is the user's,
//! and is not passed over.

use crate::lexer::{Kind, Lexer};

/// The warning for a statement that is passed over.
pub const WARNING: &str = "the system tables in the database mysql are passed over, so this loads no accounts, grants or time zones; \
    make the accounts with CREATE USER and GRANT";

/// The tables, views and procedures that MariaDB and MySQL install.
const NAMES: &str = "AddGeometryColumn DropGeometryColumn column_masking_policy column_stats columns_priv component db \
    default_roles engine_cost event func general_log global_grants global_priv gtid_executed gtid_slave_pos host index_stats \
    innodb_index_stats innodb_table_stats ndb_binlog_index password_history plugin proc procs_priv proxies_priv role_edges \
    roles_mapping server_cost servers slow_log table_stats tables_priv transaction_registry user";
/// The beginnings of more such names.
const PREFIXES: [&str; 6] = ["help_", "rds_", "replication_", "slave_", "time_zone", "wsrep_"];
/// The variables with which the output of `mariadb-tzinfo-to-sql` prepares its tables.
const ZONE_VARIABLES: [&str; 4] =
    ["alter_algorithm", "replicate_opt", "wsrep_cannot_replicate_tz", "wsrep_is_on"];

/// The keywords and names of a statement, and the dots between names.
fn words(statement: &[u8]) -> impl Iterator<Item = &[u8]> {
    Lexer::resume(statement, 0).filter_map(|token| match token.kind {
        Kind::Word | Kind::Sign(b'.') => Some(&statement[token.start..token.end]),
        Kind::Name | Kind::DoubleQuoted => Some(&statement[token.start + 1..token.end - 1]),
        _ => None,
    })
}

fn is_one_of(word: &[u8], keywords: &[&str]) -> bool {
    keywords.iter().any(|keyword| word.eq_ignore_ascii_case(keyword.as_bytes()))
}

fn is_system_name(name: &[u8]) -> bool {
    NAMES.split(' ').any(|known| known.as_bytes() == name)
        || PREFIXES.iter().any(|prefix| name.starts_with(prefix.as_bytes()))
}

/// For a statement `USE name`, returns whether it selects `mysql`.
pub fn selects_mysql(statement: &[u8]) -> Option<bool> {
    let mut words = words(statement);
    is_one_of(words.next()?, &["USE"]).then(|| words.next() == Some(b"mysql"))
}

/// Returns whether a statement is such a part of a dump. `is_in_mysql` is true if the session has selected that database.
pub fn is_passed_over(statement: &[u8], is_in_mysql: bool) -> bool {
    const KINDS: [&str; 8] =
        ["DATABASE", "SCHEMA", "TABLE", "TABLES", "VIEW", "PROCEDURE", "INTO", "TRUNCATE"];
    /// A definer and the options of a view stand before the name.
    const HEAD_WORDS: usize = 24;

    let head: Vec<&[u8]> = words(statement).take(HEAD_WORDS).collect();
    let begins = |verbs: &[&str]| head.first().is_some_and(|first| is_one_of(first, verbs));
    if begins(&["SET", "EXECUTE"]) {
        return is_in_mysql && words(statement).any(|word| is_one_of(word, &ZONE_VARIABLES));
    }

    let locks_for_writing = begins(&["LOCK"]) && head.iter().any(|word| is_one_of(word, &["WRITE"]));
    if !locks_for_writing && !begins(&["ALTER", "CREATE", "DROP", "INSERT", "REPLACE", "TRUNCATE"]) {
        return false;
    }

    let Some(kind) = head.iter().position(|word| is_one_of(word, &KINDS)) else { return false };
    let is_filler = |word: &&&[u8]| is_one_of(word, &["TABLE", "IF", "NOT", "EXISTS"]);
    let fillers = head[kind + 1..].iter().take_while(is_filler).count();
    match &head[kind + 1 + fillers..] {
        [] | [_, b".", ..] => false,
        [name, ..] if is_one_of(head[kind], &["DATABASE", "SCHEMA"]) => {
            *name == b"mysql" && (fillers > 0 || is_in_mysql && begins(&["ALTER"]))
        }
        [name, ..] => is_in_mysql && is_system_name(name),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_systems_own_tables_are_passed_over() {
        for statement in [
            "DROP TABLE IF EXISTS `global_priv`",
            "CREATE TABLE IF NOT EXISTS `slow_log` (a INT)",
            "LOCK TABLES `time_zone_name` WRITE",
            "/*!40000 ALTER TABLE `db` DISABLE KEYS */",
            "INSERT IGNORE INTO \"innodb_table_stats\" VALUES (1)",
            "TRUNCATE TABLE time_zone",
            "/*!50001 CREATE ALGORITHM=UNDEFINED */ /*!50013 DEFINER=`mariadb.sys`@`localhost` */ /*!50001 VIEW `user` AS SELECT 1 */",
            "SET session alter_algorithm='COPY'",
        ] {
            assert!(is_passed_over(statement.as_bytes(), true), "{statement}");
            assert!(!is_passed_over(statement.as_bytes(), false), "{statement}");
        }

        for statement in [
            "CREATE TABLE orders (id INT)",
            "INSERT INTO shop.user VALUES (1)",
            "INSERT INTO `user`.`t` VALUES (1)",
            "UPDATE user SET Host = '%'",
            "LOCK TABLES `user` READ",
            "SELECT 1 INTO user",
            "CREATE USER db",
            "DROP DATABASE mysql",
            "CREATE DATABASE IF NOT EXISTS user",
            "",
        ] {
            assert!(!is_passed_over(statement.as_bytes(), true), "{statement}");
        }
        assert!(is_passed_over(b"CREATE DATABASE /*!32312 IF NOT EXISTS*/ `mysql`", false));
    }
}
