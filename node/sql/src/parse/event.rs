//! Reads CREATE, ALTER and DROP EVENT, as far as a server without scheduled events must understand them.

use crate::parse::command::definer;
use crate::parse::cursor::Cursor;
use crate::parse::name::TableRef;
use crate::parse::text::Source;
use plait_store::Error;
use sqlparser::parser::Parser;

/// A statement about an event, without the event's schedule and body.
#[derive(Debug)]
pub struct EventStatement {
    pub name: TableRef,
    pub creates: bool,
    pub if_exists: bool,
    /// True if the statement asks for the event to run.
    pub enables: bool,
    /// True if it is written as `/*!50106 … */`, as `mysqldump` and `mariadb-dump` write it.
    pub is_in_version_comment: bool,
    /// True if it has ON COMPLETION, which `SHOW CREATE EVENT` always prints.
    pub has_completion: bool,
}

/// Returns `None` if another statement comes.
pub(super) fn statement(p: &mut Parser<'_>, source: &Source) -> Result<Option<EventStatement>, Error> {
    let start = p.index();
    let Some(verb) = p.eat_one(&["CREATE OR REPLACE", "CREATE", "ALTER", "DROP"]) else { return Ok(None) };
    if definer(p).is_err() || !p.at("EVENT") {
        while p.index() > start {
            p.prev_token();
        }
        return Ok(None);
    }

    let is_in_version_comment = source.is_in_version_comment(p.next_token().span.start);
    let if_exists = p.eat_one(&["IF EXISTS", "IF NOT EXISTS"]).is_some();
    let name = p.table()?;
    let creates = verb.starts_with("CREATE");
    if creates {
        p.want("ON SCHEDULE")?;
    }

    let mut event = EventStatement {
        name,
        creates,
        if_exists,
        enables: creates,
        is_in_version_comment,
        has_completion: false,
    };
    let mut is_in_body = false;
    while verb != "DROP" && !p.at_end() {
        // The body may have these words too, as in `ALTER TABLE t DISABLE KEYS`.
        if !is_in_body {
            is_in_body = p.at("DO");
            event.has_completion |= p.at("ON COMPLETION");
            event.enables = p.at("ENABLE") || event.enables && !p.at("DISABLE");
        }
        p.advance_token();
    }
    Ok(Some(event))
}
