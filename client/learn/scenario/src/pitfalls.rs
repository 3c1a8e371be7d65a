//! Refuses set-ups and checks that would run, but would let a wrong scenario pass.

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

pub(crate) fn of_setup(step: &Step) -> Res<()> {
    let is_for_sessions = |words: &Vec<String>| {
        words[0] == "SET" && words.iter().take(3).any(|word| OF_SESSIONS.contains(&&**word))
    };
    if step.service == Service::Sql
        && !step.has_keyword("PROCEDURE")
        && step.keywords().iter().any(is_for_sessions)
    {
        return Err(Fail::usage(
            "this setting would not reach the sessions",
            "the set-up has a connection of its own",
        )
        .next("make it the first step of each session"));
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
