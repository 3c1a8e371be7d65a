//! Fetches the documents that a check asks for from the lab's cluster.

use crate::journal;
use crate::lab::Check;
use crate::runner;
use crate::sitting::Sitting;
use plait_control::events;
use plait_control::fail::Fail;
use plait_control::ops::{files, sessions};
use plait_control::slot::Slot;
use plait_lesson::facts::{self, Evidence, Found, at, text};
use plait_library::Admin;
use serde_json::{Value, json};
use std::time::Duration;

/// Longest wait for a node's answer. A frozen node never gives one.
const ASK_MAX: Duration = Duration::from_secs(10);
const TRAIL_MAX: Duration = Duration::from_secs(2);
/// Number of the newest writes that a check can see.
const WRITES_MAX: u32 = 1024;

/// Judges a check, and adds to the evidence. Both results say what was seen, and where.
pub(crate) async fn judge(
    sitting: &Sitting,
    check: &Check,
    evidence: &mut Evidence,
) -> Result<String, String> {
    if let Some(wanted) = &check.answer {
        return facts::answer(check, wanted, sitting.state.answer.as_deref(), &evidence.figures);
    }
    evidence.is_due(check)?;

    let events = events::read(&sitting.ctx.place, sitting.state.ready_us);
    let (place, found) = documents(sitting, check, &events).await?;
    facts::weigh(check, &place, found, &events, evidence)
}

/// The name of a check's source, and its documents, oldest first.
async fn documents(
    sitting: &Sitting,
    check: &Check,
    events: &[events::Event],
) -> Result<(String, Vec<Found>), String> {
    let now = |document| vec![at(events::now_us(), document)];
    if let Some(slot) = check.node {
        let read = tokio::time::timeout(ASK_MAX, read(sitting, check, slot)).await;
        let document = read
            .unwrap_or_else(|_| Err("it does not answer".into()))
            .map_err(|why| format!("on {slot}: {why}"))?;
        Ok((format!("on {slot}"), now(document)))
    } else if let Some(command) = &check.ask {
        let (exit, mut document) = runner::ask(sitting, command).await.map_err(why)?;
        if document["schema"] == "plait.error/1" {
            return Err(format!("{}: {}", text(&document["what"]), text(&document["why"])));
        }
        document["exit"] = exit.into();
        let verb: Vec<&str> = command.split(' ').take(2).collect();
        Ok((format!("`plait {}`", verb.join(" ")), now(document)))
    } else if let Some(found) = facts::recorded(check, events, || journal::read(&sitting.ctx.place)) {
        Ok(found)
    } else {
        let table = check.write.as_deref().unwrap_or_default();
        Ok((format!("writes to `{table}` in the log"), writes(sitting, table).await))
    }
}

fn why(fail: Fail) -> String {
    format!("{}: {}", fail.what, fail.why)
}

/// Reads rows or a file on one node.
async fn read(sitting: &Sitting, check: &Check, slot: Slot) -> Result<Value, String> {
    if let Some(path) = &check.file {
        let bytes = files::read_small(&mut files::client(&sitting.ctx, slot).await.map_err(why)?, path)
            .await
            .map_err(why)?;
        return Ok(json!({ "text": String::from_utf8_lossy(&bytes).trim(), "bytes": bytes.len() }));
    }
    let mut session =
        sessions::SqlSession::open(&sitting.cluster(check.integration).place, slot).await.map_err(why)?;
    let done = session.sql(check.sql.as_deref().unwrap_or_default()).await.map_err(|e| e.to_string())?;
    let rows = done.results.iter().flat_map(|result| &result.rows);
    let rows: Value = rows.map(|row| row.iter().map(plait_library::Value::json).collect::<Value>()).collect();
    Ok(json!({ "value": rows[0][0], "rows": rows }))
}

/// The writes to a table, as each node has applied them since the lab's setup.
async fn writes(sitting: &Sitting, table: &str) -> Vec<Found> {
    let mut trails = Vec::new();
    for slot in Slot::ALL {
        let Ok(admin) = Admin::connect(&sitting.ctx.place.admin_socket(slot), TRAIL_MAX).await else {
            continue;
        };
        let Ok(trail) = admin.trail(None, WRITES_MAX).await else { continue };
        trails.push(trail);
    }
    facts::writes(&trails, table, sitting.state.ready_us)
}
