//! Refuses set-ups, checks and names of sessions that would run, but would let a wrong scenario pass.

use crate::{Service, Step};
use plait_base::lexer::{Kind, Lexer, Token};
use plait_words::fail::{Fail, Res};

/// A SET with one of these words can only be meant for the sessions.
const OF_SESSIONS: [&str; 6] = [
    "TRANSACTION",
    "TX_ISOLATION",
    "TRANSACTION_ISOLATION",
    "INNODB_SNAPSHOT_ISOLATION",
    "INNODB_LOCK_WAIT_TIMEOUT",
    "WSREP_SYNC_WAIT",
];

/// A session with one of these words in its name is meant as a check, and its rows would pass unnoticed.
const OF_CHECKS: [&str; 9] =
    ["check", "checker", "chk", "assert", "assertion", "expect", "invariant", "verify", "ensure"];
/// These names are as near to `check` as a misspelling is.
const NO_CHECKS: [&str; 3] = ["chuck", "checkin", "checkout"];

fn is_misspelling(word: &str, wanted: &str) -> bool {
    strsim::osa_distance(word, wanted) <= 1
}

/// Refuses a name such as `check1`, `final_check`, `chekc` or `set-up`.
pub(crate) fn of_session(name: &str) -> Res<()> {
    let letters: String = name.chars().filter(|c| c.is_alphabetic()).collect();
    let words = || name.split(|c: char| !c.is_alphabetic()).chain([&*letters]);
    let is_check =
        |word: &str| OF_CHECKS.contains(&word.trim_end_matches('s')) || is_misspelling(word, "check");

    let what = format!("a session can't be named '{name}'");
    if !NO_CHECKS.contains(&&*letters) && words().any(is_check) {
        let why = "it would look like a check, and check nothing";
        return Err(
            Fail::usage(what, why).next("write `check>`, as often as you like, or choose another name")
        );
    }
    if words().any(|word| is_misspelling(word, "setup")) {
        let why = "it would look like the set-up, and run among the sessions";
        return Err(
            Fail::usage(what, why).next("write `setup>`, as often as you like, or choose another name")
        );
    }
    Ok(())
}

pub(crate) fn of_setup(step: &Step) -> Res<()> {
    let is_for_sessions = |words: &Vec<String>| {
        words[0] == "SET" && words.iter().take(3).any(|word| OF_SESSIONS.contains(&&**word))
    };
    if step.service == Service::Sql
        && !step.has_keyword("PROCEDURE")
        && step.keywords().iter().any(is_for_sessions)
    {
        let why = "the set-up has a connection of its own, to one node";
        let fail = Fail::usage("this setting would not reach the sessions", why)
            .next("make it the first step of each session");
        return Err(match step.has_keyword("WSREP_SYNC_WAIT") {
            true => fail.next("for all sessions on all nodes: $ up --set sql.wsrep_sync_wait=1"),
            false => fail,
        });
    }
    Ok(())
}

/// The first user variable of a text that can't set any.
fn unset_variable(step: &Step) -> Option<&str> {
    if step.text.contains(":=") || ["SET", "INTO", "CALL"].iter().any(|word| step.has_keyword(word)) {
        return None;
    }

    const AT: Kind = Kind::Sign(b'@');
    let tokens: Vec<Token> = Lexer::new(&step.text).collect();
    let found =
        tokens.windows(3).find(|it| it[0].kind != AT && it[1].kind == AT && it[2].kind == Kind::Word)?;
    Some(&step.text[found[1].start..found[2].end])
}

pub(crate) fn of_check(step: &Step) -> Res<()> {
    if step.expected.is_vague() {
        return Err(Fail::usage(
            "this check would pass with wrong data",
            "`ok` allows any rows, and `error` any error",
        )
        .next("write the rows or the error's number below it, or nothing if it must return no row"));
    }

    match unset_variable(step).filter(|_| step.service == Service::Sql) {
        Some(name) => {
            Err(Fail::usage(format!("{name} would be NULL here"), "a check has a connection of its own")
                .next("let the session or the set-up store the value in a table"))
        }
        None => Ok(()),
    }
}
