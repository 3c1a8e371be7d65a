//! `SHOW ENGINE INNODB STATUS`: the section on transactions, in InnoDB's layout. The other sections have no counterpart.

use crate::contention::row_locks::report::Transaction;
use crate::show::{Answer, Catalogue, row};
use crate::users::rights::Privilege;
use plait_base::Wall;
use plait_base::shape::without_secrets;
use plait_store::{ColumnType, Error, PRIMARY, convert, key};

pub fn status(it: &Catalogue<'_>) -> Result<Answer, Error> {
    it.vars.may_everywhere(Privilege::PROCESS)?;
    let now = it.ctx.now.wall;
    let seconds = |since: Wall| now.0.saturating_sub(since.0).max(0) / 1_000_000;
    let time = it.vars.zone().to_local(&convert::now(ColumnType::DateTime { digits: 0 }, now));
    let mut lines = vec![
        format!("\n{0}\n{time} INNODB MONITOR OUTPUT\n{0}", "=".repeat(37)),
        format!("{0}\nTRANSACTIONS\n{0}", "-".repeat(12)),
        "LIST OF TRANSACTIONS FOR EACH SESSION:".to_owned(),
    ];
    for (session, trx) in it.locks.transactions() {
        let (wait, (locks, rows)) = (it.locks.wait_of(session), it.locks.locks_of(session));
        let waits = if wait.is_some() { "LOCK WAIT " } else { "" };
        lines.push(format!("---TRANSACTION {}, ACTIVE {} sec", trx.id, seconds(trx.started)));
        lines.push(format!(
            "{waits}{locks} lock struct(s), {rows} row lock(s), undo log entries {}",
            trx.rows_written
        ));
        lines.push(format!("MySQL thread id {}", trx.connection));
        lines.extend(trx.query.as_deref().map(|query| without_secrets(query).into_owned()));
        let Some(wait) = wait else { continue };
        let waited = seconds(wait.since);
        lines.push(format!("------- TRX HAS BEEN WAITING {waited} SEC FOR THIS LOCK TO BE GRANTED:"));
        let (table, index) = wait.space;
        if let Some(info) = it.store.name_of(table).and_then(|name| it.store.table(name, it.store.applied()))
        {
            let (database, table) = it.vars.split(info.name());
            let index = index.and_then(|at| info.def.indexes.get(at)).map_or(PRIMARY, |index| &index.name);
            let (mode, key) = (wait.mode.letter(), key::show(wait.key));
            lines.push(format!(
                "RECORD LOCKS index {index} of table `{database}`.`{table}` trx id {} lock_mode {mode} waiting, key {key}",
                trx.id
            ));
        }
        let blocker = |(other, _): &(&Transaction, _)| {
            format!("blocked by transaction {}, MySQL thread id {}", other.id, other.connection)
        };
        lines.extend(wait.blockers.iter().map(blocker).chain(["-".repeat(18)]));
    }
    lines.push(format!("{}\nEND OF INNODB MONITOR OUTPUT\n{}\n", "-".repeat(28), "=".repeat(28)));
    Ok(Answer::of(&["Type", "Name", "Status"], [row!["InnoDB", "", lines.join("\n")]]))
}
