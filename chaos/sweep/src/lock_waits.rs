//! Asks the servers whether a statement waits for a lock.

use plait_control::aim::Look;
use plait_control::context::Context;
use plait_control::fail::{Fail, Res};
use plait_control::service::SqlSession;
use plait_control::slot::Slot;
use std::time::Duration;
use tokio::sync::Mutex;

/// Most requests have their answer within this time, and the servers are not asked about those.
const ASK_AFTER: Duration = Duration::from_millis(2);
/// Each ends with a count. InnoDB shows its waits for rows only in the status.
const QUERIES: [&str; 2] = [
    "SELECT COUNT(*) FROM information_schema.processlist WHERE state LIKE 'Waiting for%lock' OR state = 'User lock'",
    "SHOW GLOBAL STATUS LIKE 'Innodb_row_lock_current_waits'",
];

/// Has a session on each node, from the first question on.
#[derive(Default)]
pub(crate) struct LockWaits(Mutex<Vec<SqlSession>>);

impl LockWaits {
    /// True if a request at the doors has no answer, and a statement on some node waits for a lock.
    pub async fn has_any(&self, ctx: &Context, look: &Look) -> Res<bool> {
        if look.waiting <= Some(ASK_AFTER) {
            return Ok(false);
        }

        let mut sessions = self.0.lock().await;
        for slot in Slot::ALL {
            if sessions.len() == slot.at() {
                sessions.push(SqlSession::open(&ctx.place, slot).await?);
            }
            for query in QUERIES {
                let done = sessions[slot.at()].sql(query).await.map_err(|error| {
                    Fail::state(format!("{slot} does not tell its waits for locks"), error.to_string())
                        .next(ctx.command("status"))
                })?;
                let mut counts =
                    done.results.iter().flat_map(|it| &it.rows).filter_map(|row| row.last()?.int());
                if counts.any(|count| count > 0) {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }
}
