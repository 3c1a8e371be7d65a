//! The steps before and after the load: creates the tables, waits until all nodes have the same data, and makes the
//! final reads.

use crate::conn::Connection;
use crate::drive::{Floor, one, take};
use crate::fail::{Code, Fail, Res};
use crate::target::{Node, Target};
use plait_load::{Answer, End, Outcome, Run, Workload};
use serde_json::Value;
use std::fs::{DirBuilder, File, TryLockError};
use std::io::ErrorKind;
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::path::PathBuf;
use std::time::Duration;
use tokio::time::Instant;

/// Time-out for the tables to appear on every node.
const SETUP_MAX: Duration = Duration::from_secs(60);
/// Longest time for each node's final reads.
const LAST_READS_MAX: Duration = Duration::from_secs(60);
const LOOK_EVERY: Duration = Duration::from_millis(50);

/// Errors after which a retry is useless.
const NEVER: &[u16] = &[1044, 1045, 1049, 1064, 1142, 1227, 1235];

/// A lock on the servers of a run, held until this value is dropped.
///
/// The lock file is never removed. Otherwise one run could lock the old file that it has just opened, while
/// another run creates and locks a new file.
pub struct Alone(#[expect(dead_code, reason = "the file is locked while it is open")] File);

/// Locks the servers, because concurrent runs would drop each other's tables and undo each other's faults.
/// Returns `None` if the lock file can't be created; the run then continues without a lock.
pub fn alone(target: &Target) -> Res<Option<Alone>> {
    let Some(Node { host, port, .. }) = target.nodes.first() else { return Ok(None) };
    let Ok(dir) = private_dir() else { return Ok(None) };
    let path = dir.join(format!("live-{host}-{port}.lock"));
    let Ok(file) = File::options().write(true).create(true).truncate(false).open(&path) else {
        return Ok(None);
    };
    match file.try_lock() {
        Ok(()) => Ok(Some(Alone(file))),
        Err(TryLockError::WouldBlock) => {
            Err(Fail::unfit("another live run uses these servers", format!("it holds {}", path.display()))
                .next("wait for its end")
                .next("make another cluster: plait --name other up; plait --name other chaos live"))
        }
        Err(TryLockError::Error(_)) => Ok(None),
    }
}

/// Returns a subdirectory of the temporary directory. Only the current user can change it.
fn private_dir() -> std::io::Result<PathBuf> {
    let me = std::fs::metadata("/proc/self")?.uid();
    let dir = std::env::temp_dir().join(format!("plait-{me}"));
    match DirBuilder::new().mode(0o700).create(&dir) {
        Err(why) if why.kind() != ErrorKind::AlreadyExists => return Err(why),
        _ => {}
    }
    let found = std::fs::symlink_metadata(&dir)?;
    let mine = found.is_dir() && found.uid() == me && found.mode() & 0o077 == 0;
    if mine { Ok(dir) } else { Err(ErrorKind::PermissionDenied.into()) }
}

/// Checks that every node accepts a login, before the run changes anything.
pub async fn reach(target: &Target, deadline: Duration) -> Res<()> {
    for node in &target.nodes {
        if let Err(why) = Connection::open(node, target, deadline).await {
            let what = format!("can't log in to {} ({}:{})", node.name, node.host, node.port);
            return Err(match target.plait {
                Some(_) => Fail::unfit(what, why).next("start what does not run: plait up"),
                None => Fail::unfit(what, why)
                    .next("check address, user, password and database of the target")
                    .next("check that the server runs"),
            });
        }
    }
    Ok(())
}

/// Creates the tables and waits until every node has their contents.
pub async fn tables(workload: &dyn Workload, target: &Target, deadline: Duration) -> Res<()> {
    let until = Instant::now() + SETUP_MAX;
    let failed = |why: String| {
        Fail::unfit(format!("the tables of {} can't be made", workload.name()), why)
            .next("see why: plait status")
            .next("check user, password and database of the target")
    };
    let mut at = 0;
    loop {
        let node = &target.nodes[at % target.nodes.len()];
        match make(workload, node, target, deadline).await {
            Ok(()) => break,
            Err((why, true)) => return Err(failed(why)),
            Err((why, false)) if Instant::now() >= until => return Err(failed(why)),
            Err(_) => tokio::time::sleep(LOOK_EVERY).await,
        }
        at += 1;
    }
    let first = at % target.nodes.len();
    loop {
        match alike(workload, first, target, deadline).await {
            Ok(()) => return Ok(()),
            Err(why) if Instant::now() >= until => {
                return Err(Fail::new(
                    Code::TimedOut,
                    "the nodes do not show the same new tables",
                    format!("{why}, after {} s", SETUP_MAX.as_secs()),
                )
                .next("check that the nodes belong to one cluster"));
            }
            Err(_) => tokio::time::sleep(LOOK_EVERY).await,
        }
    }
}

/// Runs the schema statements. An error contains the reason, and a flag that is true if a retry is useless.
async fn make(
    workload: &dyn Workload,
    node: &Node,
    target: &Target,
    deadline: Duration,
) -> Result<(), (String, bool)> {
    let mut connection = Connection::open(node, target, deadline).await.map_err(|why| (why, false))?;
    for statement in workload.schema() {
        match connection.ask(&statement, false, deadline).await {
            Answer::Done(_) => {}
            Answer::Refused { code, text } => {
                return Err((
                    format!("{}: {code}: {text}, at: {statement}", node.name),
                    NEVER.contains(&code),
                ));
            }
            Answer::Lost(why) | Answer::Declined(why) => {
                return Err((format!("{}: {why}", node.name), false));
            }
        }
    }
    Ok(())
}

/// Compares the final reads of all nodes. Returns an error if the results differ or a read fails.
async fn alike(
    workload: &dyn Workload,
    first: usize,
    target: &Target,
    deadline: Duration,
) -> Result<(), String> {
    let wanted = seen(workload, &target.nodes[first], target, deadline).await?;
    for node in &target.nodes {
        if seen(workload, node, target, deadline).await? != wanted {
            return Err(format!("{} and {} differ", target.nodes[first].name, node.name));
        }
    }
    Ok(())
}

/// Returns the results of the final reads on one node, without recording them.
async fn seen(
    workload: &dyn Workload,
    node: &Node,
    target: &Target,
    deadline: Duration,
) -> Result<Vec<Value>, String> {
    let mut connection = Connection::open(node, target, deadline).await?;
    let mut values = Vec::new();
    for txn in workload.last_reads() {
        let end = take(&mut Run::new(txn), &mut connection, deadline).await;
        match end.outcome {
            Outcome::Yes => values.push(end.value),
            _ => return Err(format!("{}: {}", node.name, end.error.unwrap_or_default())),
        }
    }
    Ok(values)
}

/// Waits until all nodes return the same data. Galera replicates after it has answered, so this may take a while.
pub async fn settled(workload: &dyn Workload, target: &Target, deadline: Duration) -> Result<(), String> {
    let until = Instant::now() + LAST_READS_MAX;
    loop {
        match alike(workload, 0, target, deadline).await {
            Ok(()) => return Ok(()),
            Err(why) if Instant::now() >= until => return Err(why),
            Err(_) => tokio::time::sleep(LOOK_EVERY).await,
        }
    }
}

/// Makes and records the final reads on every node. Client `first + i` reads on node `i`. Returns the nodes that did
/// not answer, with their errors.
pub async fn last_reads(workload: &dyn Workload, floor: &Floor, first: usize) -> Vec<String> {
    let mut silent = Vec::new();
    for node in 0..floor.target.nodes.len() {
        let until = Instant::now() + LAST_READS_MAX;
        if let Err(why) = read_node(workload, floor, first + node, node, until).await {
            silent.push(format!("{} gave no last read: {why}", floor.target.nodes[node].name));
        }
    }
    silent
}

async fn read_node(
    workload: &dyn Workload,
    floor: &Floor,
    client: usize,
    node: usize,
    until: Instant,
) -> Result<(), String> {
    let mut connection: Option<Connection> = None;
    let mut left = workload.last_reads().into_iter();
    let mut number = 0;
    let mut next = left.next();
    while let Some(txn) = next.take() {
        let end = attempt(txn, &mut connection, floor, client, node).await;
        match end {
            Ok(End { outcome: Outcome::Yes, .. }) => {
                number += 1;
                next = left.next();
                continue;
            }
            Ok(end) if Instant::now() >= until => return Err(end.error.unwrap_or_default()),
            Err(why) if Instant::now() >= until => return Err(why),
            _ => tokio::time::sleep(LOOK_EVERY).await,
        }
        // Running a `Txn` consumes it, so create the transaction again for the retry.
        left = workload.last_reads().into_iter();
        next = left.nth(number);
    }
    Ok(())
}

async fn attempt(
    txn: plait_load::Txn,
    connection: &mut Option<Connection>,
    floor: &Floor,
    client: usize,
    node: usize,
) -> Result<End, String> {
    let mut open = match connection.take() {
        Some(open) => open,
        None => Connection::open(&floor.target.nodes[node], &floor.target, floor.deadline).await?,
    };
    let end = one(txn, client, node, &mut open, floor).await;
    if end.reusable {
        *connection = Some(open);
    }
    Ok(end)
}
