//! The cache beside SQL: values that pass between them, and keys that expire.

use crate::exploring::{TABLE, finding, is_valid};
use crate::servers::on;
use crate::written::passes;
use crate::{parse, sessions};

const READER: &str = "r:cache> GET v INTO @cached\nr> SELECT IF(@cached IS NULL, v, NULL) INTO @v FROM t WHERE id = 1\n\
                      r:cache> SET v @v\ncheck:cache> GET v\n(1) or (NULL)";

#[test]
fn a_stale_cache_is_found_on_each_server_with_the_value_that_was_read() {
    for like in ["innodb", "galera", "plait"] {
        let writer = "w> BEGIN; UPDATE t SET v = 1\nw:cache> DEL v\nw> COMMIT";
        let text = on(like, &format!("$ variables on\n{TABLE}{writer}\n{READER}"));

        let table = finding(&text, "none").table(&sessions(&text));
        assert!(table.contains("@v = 0") && table.contains("@cached = NULL"), "{table}");
    }
}

#[test]
fn a_value_passes_unchanged_in_both_directions() {
    for value in
        ["'a b'", "'it''s'", "'; FLUSHALL'", "'@w'", "''", "'é'", "X'5c'", "X'00ff27'", "-1.50", "'\\n'"]
    {
        for mode in ["", "ANSI_QUOTES"] {
            passes(&format!(
                "$ variables on\na> SET sql_mode = '{mode}'; SET @v = {value}\na:cache> SET k:@v @v\n\
                 a:cache> GET k:@v INTO @back\na> SELECT HEX(@back) = HEX(CONCAT(@v))\n(1)\ncheck:cache> DBSIZE\n(1)"
            ));
        }
    }
}

#[test]
fn a_lock_in_the_cache_says_whether_it_was_taken() {
    let take = "a:cache> SET lock @me NX EX 10 INTO @ok\na> SELECT @ok";
    passes(&format!(
        "$ variables on\na> SET @me = NULL\n{take}\n(NULL)\na> SET @me = 1\n{take}\n('OK')\n{take}\n(NULL)"
    ));
}

#[test]
fn a_variable_that_nothing_sets_gets_a_note() {
    let notes = |text: &str| parse(text).notes.clone();
    assert_eq!(
        notes("a> SELECT 1 INTO @qty\nb> DO @qty"),
        ["s.plait:2: @qty is NULL, because no earlier step of b sets it."]
    );

    for setting in [
        "a> SET @v = 1",
        "a> DO @v := 1",
        "a> CALL p(@v)",
        "setup> CREATE PROCEDURE p() SET @v = 1",
        "a> SELECT 1, 2 INTO @u, @v",
    ] {
        assert_eq!(notes(&format!("{setting}\na> DO @v, @@port")), [""; 0]);
    }
}

#[test]
fn an_older_file_keeps_its_text_and_gets_a_note() {
    let text = "a> SET @v = 1\na:cache> SET k @v; SET m a@v; SET n @other\ncheck:cache> GET k\n('@v')";
    passes(text);

    let notes = &parse(text).notes;
    assert!(notes.len() == 1 && notes[0].contains("$ variables on"), "{notes:?}");
}

#[test]
fn a_key_can_expire_between_two_steps_of_one_session() {
    let setup = "setup:cache> SET hits 1 EX 60\n";
    let check = "\ncheck:cache> EVAL \"return redis.call('TTL', 'hits') == -1\" 0\n(NULL)";

    for like in ["innodb", "galera", "plait"] {
        let apart = on(like, &format!("{setup}a:cache> SET hits 0 NX EX 60\na:cache> INCR hits{check}"));
        is_valid(&apart, "none");
        assert!(finding(&apart, "expire").table(&sessions(&apart)).contains("expire hits"));

        is_valid(
            &on(like, &format!("{setup}a:cache> MULTI; SET hits 0 NX EX 60; INCR hits; EXEC{check}")),
            "expire",
        );
    }
}

#[test]
fn a_key_takes_along_those_that_would_expire_before_it() {
    passes(
        "a:cache> SET a 1 EX 10; SET b 1 EX 20; SET c 1 EX 30; SET d 1\n$ expire b\na:cache> EXISTS a b\n(0)\na:cache> EXISTS c d\n(2)",
    );
}
