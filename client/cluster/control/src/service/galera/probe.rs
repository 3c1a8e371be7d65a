//! The write of a probe on Galera.
//!
//! Its user has all privileges. So it checks by itself what the server enforces only for other users, and it sets each
//! session variable that would change its effect.

use super::{finding, rows};
use crate::context::Context;
use crate::fail::Finding;
use crate::health::{Attempt, Probe};
use crate::real::sql::Session;
use crate::slot::Slot;
use plait_library::{Error, Value};
use plait_wire::mysql::split::{self, Statement};
use std::time::Duration;

/// The probe counts in its server's row of this table. Backups and `plait risks` leave the schema `mysql` out.
const MAKE_TABLE: &str = "SET STATEMENT wsrep_OSU_method = TOI, enforce_storage_engine = InnoDB FOR \
    CREATE TABLE IF NOT EXISTS mysql.plait_probe (node BIGINT PRIMARY KEY, n BIGINT NOT NULL) ENGINE=InnoDB";
const MAKE_ROW: &str = "INSERT IGNORE INTO mysql.plait_probe VALUES (@@server_id, 0)";
const COUNT: &str = "UPDATE mysql.plait_probe SET n = n + 1 WHERE node = @@server_id";
const NO_SUCH_TABLE: u32 = 1146;
/// The errors for a missing database, column, value and table.
const MISSING: [u32; 4] = [1049, 1054, 1136, NO_SUCH_TABLE];
const READ_ONLY_TRANSACTION: u32 = 1792;

const SERVER: &str = "SELECT @@server_id, @@GLOBAL.init_connect, @@GLOBAL.max_connections LIMIT 1";
const CONNECTED: &str = "SHOW GLOBAL STATUS LIKE 'Threads_connected'";
/// The settings that refuse or misdirect an ordinary client's write, each with its harmless value.
const BARRIERS: [(&str, &str); 4] =
    [("read_only", "OFF"), ("tx_read_only", "OFF"), ("wsrep_reject_queries", "NONE"), ("wsrep_on", "ON")];

/// The finding of a setting that keeps the clients of a node from writing.
pub(super) fn barrier(ctx: &Context, slot: Slot, name: &str, value: &str) -> Option<Finding> {
    let (_, harmless) = BARRIERS.iter().find(|it| it.0 == name && it.1 != value)?;
    if name == "wsrep_on" {
        let restart =
            ["heal", &format!("stop {slot}/galera"), "up"].map(|words| ctx.command(words)).join(" && ");
        let found = format!("{slot} has wsrep_on = OFF, so its writes reach no other node.");
        return Some(finding(
            found,
            format!("save what was written there, which it may lose, and restart it: {restart}"),
        ));
    }
    let found = format!("{slot} has {name} = {value}, and refuses the writes of ordinary users.");
    Some(finding(found, set_global(ctx, slot, name, harmless)))
}

fn set_global(ctx: &Context, slot: Slot, name: &str, value: &str) -> String {
    format!("change that: {}", ctx.command(&format!("sql {slot} -e 'SET GLOBAL {name} = {value}'")))
}

/// The reason why the server would refuse a user without privileges.
async fn refusal(ctx: &Context, session: &mut Session) -> Result<Option<Finding>, Error> {
    let server = rows(session, SERVER).await?.concat();
    let [Value::Int(id), init, Value::Int(connections_max)] = &server[..] else { return Ok(None) };
    let Some(slot) = Slot::ALL.into_iter().find(|slot| i64::from(slot.get()) == *id) else { return Ok(None) };

    let names = BARRIERS.map(|(name, _)| format!("'{name}'")).join(", ");
    let settings = rows(session, &format!("SHOW GLOBAL VARIABLES WHERE variable_name IN ({names})")).await?;
    if let Some(found) =
        settings.iter().find_map(|row| barrier(ctx, slot, &row[0].to_string(), &row[1].to_string()))
    {
        return Ok(Some(found));
    }

    let connected =
        rows(session, CONNECTED).await?.concat().pop().and_then(|count| count.to_string().parse().ok());
    if connected > Some(*connections_max) {
        let found = format!("{slot} has reached max_connections = {connections_max}.");
        return Ok(Some(finding(
            found,
            set_global(ctx, slot, "max_connections", &(2 * connections_max).to_string()),
        )));
    }

    match init {
        Value::Text(init) if !init.trim().is_empty() => Ok(error_of(session, init).await?.map(|why| {
            let found =
                format!("The init_connect of {slot} fails, and ends the sessions of ordinary users: {why}.");
            finding(found, set_global(ctx, slot, "init_connect", "DEFAULT"))
        })),
        _ => Ok(None),
    }
}

/// Runs statements up to their first write. If they have one, they are prepared, which checks their tables and columns.
async fn rehearse(session: &mut Session, statements: &str) -> Result<(), Error> {
    session.run(b"SET tx_read_only = 1").await?;
    match session.run(statements.as_bytes()).await {
        Err(Error::Refused { code: READ_ONLY_TRANSACTION, .. }) => {}
        done => return done.map(drop),
    }

    session.run(b"ROLLBACK AND NO CHAIN NO RELEASE; SET tx_read_only = 0").await?;
    for Statement { bytes, .. } in split::all(statements.as_bytes()).unwrap_or_default() {
        // The later statements may need what this one makes.
        if bytes.to_ascii_uppercase().starts_with(b"CREATE") {
            break;
        }

        let hex: String = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
        match session.run(format!("PREPARE probe FROM CONVERT(X'{hex}' USING utf8mb4)").as_bytes()).await {
            Err(Error::Refused { code, .. }) if !MISSING.contains(&code) => break,
            prepared => drop(prepared?),
        }
    }
    Ok(())
}

/// The error that the statements would get. They change nothing.
async fn error_of(session: &mut Session, statements: &str) -> Result<Option<String>, Error> {
    let error = match rehearse(session, statements).await {
        Ok(()) => None,
        Err(Error::Refused { message, .. }) => Some(message),
        Err(lost) => return Err(lost),
    };
    session.run(b"ROLLBACK AND NO CHAIN NO RELEASE; SET tx_read_only = 0").await.map(|_| error)
}

async fn set_up(session: &mut Session, patience: Duration) -> Result<(), Error> {
    // A commit can't be interrupted. But the probes that wait behind it for the row end, and so don't pile up.
    let seconds = patience.as_secs_f64();
    let settings = format!(
        "SET sql_mode = '', sql_big_selects = 1, sql_select_limit = 100, max_session_mem_used = 1 << 40, \
         max_statement_time = IF(@@max_statement_time > 0, LEAST(@@max_statement_time, {seconds}), {seconds})"
    );
    session.run(settings.as_bytes()).await.map(drop)
}

async fn write(session: &mut Session) -> Result<(), Error> {
    session.run(b"SET autocommit = 1, sql_log_bin = 1, wsrep_on = ON").await?;
    match session.run(COUNT.as_bytes()).await {
        Ok(answer) if answer.results.iter().any(|result| result.affected > 0) => return Ok(()),
        Ok(_) => {}
        Err(Error::Refused { code: NO_SUCH_TABLE, .. }) => drop(session.run(MAKE_TABLE.as_bytes()).await?),
        Err(error) => return Err(error),
    }
    session.run(MAKE_ROW.as_bytes()).await.map(drop)
}

pub(super) async fn send(attempt: &Attempt<'_>, node: Option<Slot>) -> Result<Probe, Error> {
    let mut session = attempt.log_in(node).await?;
    let talk = async {
        set_up(&mut session, attempt.patience).await?;
        match refusal(attempt.ctx, &mut session).await? {
            Some(finding) => Ok(Probe::Barred(finding)),
            None => write(&mut session).await.map(|()| Probe::Confirmed),
        }
    };

    let outcome = talk.await;
    session.close().await;
    outcome
}
