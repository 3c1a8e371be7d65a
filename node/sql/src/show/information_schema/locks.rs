//! The tables of InnoDB about this node's transactions and their waits, with MariaDB's columns.
//!
//! As there, `INNODB_LOCKS` lists only the locks that somebody waits for, and those that are in their way.

use crate::contention::row_locks::report::{Transaction, Wait};
use crate::show::collected::Collected;
use crate::show::{Catalogue, row};
use crate::users::rights::Privilege;
use plait_base::Wall;
use plait_store::{ColumnType, Error, Isolation, LockMode, PRIMARY, convert, key};

pub const TRX: &str = "#trx_id trx_state trx_started trx_requested_lock_id trx_wait_started #trx_weight \
                       #trx_mysql_thread_id trx_query #trx_lock_structs #trx_rows_locked #trx_rows_modified \
                       trx_isolation_level #trx_unique_checks #trx_foreign_key_checks #trx_is_read_only";
pub const LOCKS: &str = "lock_id #lock_trx_id lock_mode lock_type lock_table lock_index lock_data";
pub const WAITS: &str = "#requesting_trx_id requested_lock_id #blocking_trx_id blocking_lock_id";

/// The transactions with their sessions and waits. A user without the privilege PROCESS sees only the session's own.
fn visible<'a>(it: &'a Catalogue<'_>) -> impl Iterator<Item = (u64, &'a Transaction, Option<Wait<'a>>)> {
    let sees_all = it.vars.may_everywhere(Privilege::PROCESS).is_ok();
    let all = it.locks.transactions().filter(move |(session, _)| sees_all || *session == it.ctx.connection);
    all.map(|(session, transaction)| (session, transaction, it.locks.wait_of(session)))
}

fn lock_id(transaction: &Transaction, wait: &Wait<'_>) -> String {
    let (table, index) = wait.space;
    format!("{}:{}:{}:{}", transaction.id, table.0, index.map_or(0, |at| at + 1), key::show(wait.key))
}

pub fn transactions(it: &mut Catalogue<'_>) -> Result<Collected, Error> {
    let time = |wall: Wall| it.vars.zone().to_local(&convert::now(ColumnType::DateTime { digits: 0 }, wall));
    let shown = |(session, trx, wait): (u64, &Transaction, Option<Wait<'_>>)| {
        let (locks, rows) = it.locks.locks_of(session);
        let level = match trx.isolation {
            Isolation::ReadCommitted => "READ COMMITTED",
            Isolation::RepeatableRead => "REPEATABLE READ",
            Isolation::Serializable => "SERIALIZABLE",
        };
        row![
            trx.id,
            if wait.is_some() { "LOCK WAIT" } else { "RUNNING" },
            time(trx.started),
            wait.as_ref().map(|wait| lock_id(trx, wait)),
            wait.as_ref().map(|wait| time(wait.since)),
            trx.rows_written,
            trx.connection,
            trx.query.as_deref(),
            locks,
            rows,
            trx.rows_written,
            level,
            1,
            u64::from(trx.checks_foreign_keys),
            u64::from(trx.is_read_only),
        ]
    };
    Collected::of(it.vars, visible(it).map(shown))
}

pub fn locks(it: &mut Catalogue<'_>) -> Result<Collected, Error> {
    let mut rows = Collected::new(it.vars);
    let mut known = std::collections::BTreeSet::new();
    for (trx, wait) in visible(it).filter_map(|(_, trx, wait)| Some((trx, wait?))) {
        let (id, index) = wait.space;
        let Some(info) = it.store.name_of(id).and_then(|name| it.store.table(name, it.store.applied()))
        else {
            continue;
        };
        let (database, table) = it.vars.split(info.name());
        let index = index.map_or(Some(PRIMARY), |at| Some(&info.def.indexes.get(at)?.name));
        let is_gap = wait.blockers.iter().any(|(_, mode)| *mode == LockMode::Gap);
        for (holder, mode) in
            [(trx, if is_gap { LockMode::Gap } else { wait.mode })].iter().chain(&wait.blockers)
        {
            let (mode, kind) = (mode.letter(), if mode.is_of_table() { "TABLE" } else { "RECORD" });
            let name = format!("`{database}`.`{table}`");
            let lock = row![lock_id(holder, &wait), holder.id, mode, kind, name, index, key::show(wait.key)];
            if known.insert(lock_id(holder, &wait)) {
                rows.extend([lock])?;
            }
        }
    }
    Ok(rows)
}

pub fn waits(it: &mut Catalogue<'_>) -> Result<Collected, Error> {
    let mut rows = Collected::new(it.vars);
    for (trx, wait) in visible(it).filter_map(|(_, trx, wait)| Some((trx, wait?))) {
        let pair = |(other, _): &(&Transaction, _)| {
            row![trx.id, lock_id(trx, &wait), other.id, lock_id(other, &wait)]
        };
        rows.extend(wait.blockers.iter().map(pair))?;
    }
    Ok(rows)
}
