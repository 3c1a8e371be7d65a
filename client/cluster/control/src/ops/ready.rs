//! Checks that the nodes serve, using their own protocols.

use super::patience::Patience;
use super::{real, refusal};
use crate::account;
use crate::cluster::{Cluster, Login};
use crate::context::Context;
use crate::fail::{Fail, Finding, Res};
use crate::health::{self, States};
use crate::home::{self, Place};
use crate::http;
use crate::mysql;
use crate::ports::{Block, local};
use crate::real::sql::UNKNOWN_DATABASE;
use crate::slot::Slot;
use crate::supervise::talk::{self, NodeState, NodeView};
use crate::tail;
use plait_library::{Client, Policy};
use plait_library::{Script, Value};
use std::time::{Duration, Instant};

/// Number of lines of a node's log that are shown when the node fails.
pub const LOG_LINES: usize = 20;
/// Pause between two requests to a node that is not ready.
const ASK_EVERY: Duration = Duration::from_millis(10);
/// Deadline of one request.
const ASK_MAX: Duration = Duration::from_secs(1);
/// The slowest rate at which a sound node reads its directory.
const LOADED_BYTES_PER_S_MIN: u64 = 4 << 20;
/// Table for the readiness check. It has one row per node, with a new token for each check.
pub const TABLE: &str = "plait_ready";

/// The time that the nodes may need to read their data when they start.
pub fn loading(place: &Place) -> Duration {
    let most =
        Slot::ALL.map(|slot| home::disk_bytes(&place.node(slot))).into_iter().max().unwrap_or_default();
    Duration::from_secs(most / LOADED_BYTES_PER_S_MIN)
}

/// Asks a node whether it is serving. If not, returns the reason as the error.
pub async fn serves(block: Block, slot: Slot) -> Result<(), String> {
    match http::get(local(block.http(slot)), "/readyz", ASK_MAX).await {
        Ok(answer) if answer.status == 200 => Ok(()),
        Ok(answer) => Err(answer.body.trim().to_owned()),
        Err(why) => Err(why),
    }
}

/// Waits for all three nodes. Returns the serving nodes and, if only two serve, the failure of the third.
/// Fails if fewer than two serve.
pub async fn majority(
    ctx: &Context,
    cluster: &Cluster,
    since: Instant,
    deadline: Instant,
) -> Res<(Vec<Slot>, Option<Fail>)> {
    let (mut serving, mut out) = (Vec::new(), Vec::new());
    // A node can't serve while the other two are down, so in that case there is no point in waiting for it.
    let mut patience = Patience::until(deadline);
    let ended = ended_for_good(ctx, cluster.block(), &mut patience).await?;
    for slot in cluster.slots().iter().copied() {
        let step = ctx.step_since("node", format!("{slot} serves"), since);
        let waited = if ended.len() >= 2 && !ended.contains(&slot) {
            Err(Fail::state(format!("{slot} can't serve alone"), "the two others have ended"))
        } else {
            wait_for(ctx, cluster.block(), slot, &mut patience, |why| step.now(why)).await
        };
        match waited {
            Ok(()) => {
                step.done("");
                serving.push(slot);
            }
            Err(fail) => out.push(fail),
        }
    }
    if 2 * serving.len() > cluster.slots().len() {
        return Ok((serving, out.pop()));
    }
    let mut fail = out.remove(0);
    for other in out {
        fail.why.push_str(&format!("\n{}: {}", other.what, other.why));
        let new: Vec<String> = other.next.into_iter().filter(|step| !fail.next.contains(step)).collect();
        fail.next.extend(new);
    }
    let view = talk::view(&ctx.place).await?;
    let is_partitioned = view.nodes.iter().any(|node| refusal::is_waiting_in_vain(ctx, &view, node.slot));
    Err(if cluster.slots().len() > 1 && !is_partitioned {
        fail.next(format!("see which copies are sound: {}", ctx.command("bootstrap")))
    } else {
        fail
    })
}

/// Waits until every node is either serving or permanently down. Stops early if two nodes are permanently
/// down. Returns the nodes that are down.
async fn ended_for_good(ctx: &Context, block: Block, patience: &mut Patience) -> Res<Vec<Slot>> {
    let mut step = None;
    loop {
        let view = talk::view(&ctx.place).await?;
        let ended: Vec<Slot> =
            view.nodes.iter().filter(|node| node.is_down()).map(|node| node.slot).collect();
        let mut open = 0;
        for slot in view.nodes.iter().map(|node| node.slot).filter(|slot| !ended.contains(slot)) {
            if !refusal::is_waiting_in_vain(ctx, &view, slot) {
                open += usize::from(serves(block, slot).await.is_err());
            }
        }
        if open == 0 || ended.len() >= 2 || patience.is_over(ctx, &view).await? {
            step.into_iter().for_each(|step: crate::context::Step<'_>| step.done(""));
            return Ok(ended);
        }
        if let Some((slot, words)) =
            Slot::ALL.into_iter().find_map(|slot| Some((slot, patience.words(slot)?)))
        {
            step.get_or_insert_with(|| ctx.step("data", "the nodes load their data"))
                .now(&format!("{slot}: {words}"));
        }
        tokio::time::sleep(ASK_EVERY).await;
    }
}

/// Waits until one node serves. If the node exits or the deadline passes, the error includes the last lines
/// of the node's log. The deadline moves while a node is being filled or catches up, unless `ctx` has a timeout.
pub async fn node(
    ctx: &Context,
    block: Block,
    slot: Slot,
    deadline: Instant,
    waiting: impl Fn(&str),
) -> Res<()> {
    wait_for(ctx, block, slot, &mut Patience::until(deadline), &waiting).await?;
    real::ready(ctx, &[slot], None, deadline, waiting).await?.pop().map_or(Ok(()), |(_, fail)| Err(fail))
}

/// Like [`node`], but it does not wait for the node's real servers.
pub(super) async fn own_process(ctx: &Context, block: Block, slot: Slot, deadline: Instant) -> Res<()> {
    wait_for(ctx, block, slot, &mut Patience::until(deadline), |_| {}).await
}

/// Like [`serves`], but the node's real servers must serve too.
pub async fn serves_all(place: &Place, block: Block, slot: Slot) -> Result<(), String> {
    serves(block, slot).await?;
    States::of(place).await.map_err(|fail| fail.what)?.obstacle(slot, None).map_or(Ok(()), Err)
}

async fn wait_for(
    ctx: &Context,
    block: Block,
    slot: Slot,
    patience: &mut Patience,
    waiting: impl Fn(&str),
) -> Res<()> {
    loop {
        let why = match serves(block, slot).await {
            Ok(()) => return Ok(()),
            Err(why) => why,
        };
        waiting(patience.words(slot).unwrap_or(&why));
        let view = talk::view(&ctx.place).await?;
        let seen = view.node(slot);
        let log = ctx.place.log(&slot.to_string());
        let tail = || format!("the last lines of {}:\n{}", log.display(), tail::tail(&log, LOG_LINES));
        if seen.is_down() {
            let mut fail = unusable(ctx, seen, &tail());
            if crate::faults::disk(&view.faults, slot).full {
                fail.next =
                    vec![format!("give its disk space again, which also starts it: {}", ctx.command("heal"))];
            }
            return Err(fail);
        }
        if refusal::is_waiting_in_vain(ctx, &view, slot) {
            let fail = Fail::state(
                format!("{slot} can't become ready"),
                "It runs, and serves when the fault has ended.",
            );
            return Err(refusal::name_obstacle(ctx, &view, slot, fail));
        }
        if patience.is_over(ctx, &view).await? {
            let paused = if seen.state == NodeState::Paused { " (it is paused)" } else { "" };
            let fail = Fail::timeout(
                format!("{slot} is not ready after {:.1} s{paused}", patience.began.elapsed().as_secs_f64()),
                format!("it says: {why}\n{}", tail()),
            );
            return Err(refusal::name_obstacle(ctx, &view, slot, fail)
                .next(format!("see all nodes: {}", ctx.command("status")))
                .next("give it more time: --timeout 120s"));
        }
        tokio::time::sleep(ASK_EVERY).await;
    }
}

/// Creates the error for a node that exited. Includes the reported reason and commands that may repair the
/// node.
fn unusable(ctx: &Context, node: &NodeView, log: &str) -> Fail {
    let slot = node.slot;
    // The log is shown only if the node left no reason.
    let why = node.why.clone().unwrap_or_else(|| format!("{}\n{log}", node.reason()));
    let fail = Fail::of_node(node.exit_code, format!("{slot} ended before it was ready"), why);
    let [mend, otherwise] = mending(ctx, slot, node.exit_code);
    fail.next(mend)
        .next(otherwise)
        .next(format!("its whole log: {}", ctx.command(&format!("logs {slot} -n 1000"))))
}

/// Two commands that may repair a node which ended with this exit code.
pub fn mending(ctx: &Context, slot: Slot, code: Option<i32>) -> [String; 2] {
    let start = ctx.command(&format!("start {slot}"));
    let refill = ctx.command(&format!("start {slot} --refill"));
    match code {
        Some(2) => [format!("see what is wrong: {}", ctx.command("config check")), format!("then {start}")],
        Some(5) => {
            [format!("correct that, then {start}"), format!("check the machine: {}", ctx.command("doctor"))]
        }
        Some(6 | 7) => [
            format!("let the two others fill it again (its files are kept aside): {refill}"),
            format!("repair its files, then {start}"),
        ],
        Some(71) => [
            format!(
                "give it more memory (end other programs, raise `ulimit -d` and `-v`), then {}",
                ctx.command("up")
            ),
            "when it serves, delete data and lower sql.memory_bytes_max or cache.memory_bytes_max".to_owned(),
        ],
        Some(74) => [format!("put its directory back if it was moved, then {start}"), refill],
        _ => [start, format!("if it ends again: {refill}")],
    }
}

/// Checks that the nodes serve. Each node must commit a write, read the writes of all nodes, and accept a SQL
/// login.
pub async fn proof(
    ctx: &Context,
    cluster: &Cluster,
    login: &Login,
    serving: &[Slot],
    deadline: Instant,
) -> Res<()> {
    write_and_read(ctx, cluster.block(), login, serving, deadline).await?;
    log_in(ctx, cluster.block(), login, serving, deadline).await
}

async fn write_and_read(
    ctx: &Context,
    block: Block,
    login: &Login,
    serving: &[Slot],
    deadline: Instant,
) -> Res<()> {
    let step = ctx.step("proof", "a write on each node, read on all");
    let left = deadline.saturating_duration_since(Instant::now()).max(Duration::from_secs(2));
    let policy = Policy { deadline: left, attempts_max: u32::MAX, ..Policy::default() };
    let clients = login.clients(block).map(|client| client.with(policy));
    let client = |slot: Slot| &clients[slot.at()];
    let failed = |slot: Slot, doing: &str, error: plait_library::Error| {
        Fail::timeout(format!("{slot} is up and did not {doing}"), error.to_string())
            .next(ctx.command("status"))
            .next(ctx.command(&format!("logs {slot}")))
    };
    match make_table(client(serving[0]), deadline).await {
        // The store is full or lacks its database. The user needs the cluster to mend that.
        Err(error @ plait_library::Error::Refused { code: 1114 | 1046 | UNKNOWN_DATABASE, .. }) => {
            step.done(&format!("skipped: {error}"));
            return Ok(());
        }
        made => made.map_err(|e| failed(serving[0], "make a table", e))?,
    }
    let token = format!("{}-{:?}", std::process::id(), std::time::SystemTime::now());
    let token = format!(
        "{:032x}",
        token.bytes().fold(0_u128, |sum, byte| sum.wrapping_mul(131).wrapping_add(byte.into()))
    );
    let mut writers = serving.to_vec();
    for slot in serving.iter().copied() {
        step.now(&format!("writing on {slot}"));
        let row = [Value::Int(slot.get().into()), Value::Text(token.clone())];
        let written = client(slot).transact(&Script::new().put(TABLE, row)).await;
        match written {
            Ok(_) => {}
            // The reads below show whether the write was done.
            Err(error @ plait_library::Error::Unknown { .. }) => ctx.note(&format!("{slot}: {error}")),
            // The store is full. The user needs the cluster to delete rows.
            Err(error @ plait_library::Error::Refused { code: 1114, .. }) => {
                ctx.note(&format!("{slot}: {error}"));
                writers.retain(|writer| *writer != slot);
            }
            Err(error) => return Err(failed(slot, "commit a write", error)),
        }
    }
    for slot in serving.iter().copied() {
        step.now(&format!("reading on {slot}"));
        let done = client(slot).transact(&Script::new().scan_all(TABLE, 8)).await;
        let done = done.map_err(|e| failed(slot, "answer a read", e))?;
        let rows = done.results.first().map_or(&[][..], |result| &result.rows);
        for writer in &writers {
            let want = [Value::Int(writer.get().into()), Value::Text(token.clone())];
            if !rows.iter().any(|row| *row == want) {
                return Err(Fail::bug(
                    format!("{slot} does not see what was committed on {writer}"),
                    format!("it has {rows:?} and should have the token {token}"),
                ));
            }
        }
    }
    step.done("");
    Ok(())
}

async fn log_in(ctx: &Context, block: Block, login: &Login, serving: &[Slot], deadline: Instant) -> Res<()> {
    let step = ctx.step("login", "a SQL login at each node and at the proxy");
    for port in serving.iter().map(|slot| block.sql(*slot)).chain([block.door()]) {
        let patience = deadline.saturating_duration_since(Instant::now()).max(Duration::from_secs(2));
        let pinged = mysql::ping(local(port), login, patience).await;
        if pinged.as_ref().is_err_and(|why| why.contains(&format!("error {UNKNOWN_DATABASE}:"))) {
            let Finding { found, next, .. } = health::missing_database(ctx, login);
            ctx.note(&format!("{found} Next: {}", next.unwrap_or_default()));
            break;
        }
        pinged.map_err(|why| {
            Fail::timeout(format!("can't log in at SQL port {port}"), why)
                .next(ctx.command("status"))
                .next(ctx.command("logs"))
        })?;
    }
    // The limit on memory and the newest rules hold only once the nodes have agreed on them.
    let have_agreed = async || {
        Ok(!account::statuses(&account::all(&ctx.place, ASK_MAX).await).any(|it| it.ready && it.agreeing))
    };
    ctx.until_true(deadline.saturating_duration_since(Instant::now()), have_agreed).await?;
    step.done("");
    Ok(())
}

/// Restarts the nodes that have lost their mount, one at a time. Returns true if there was one.
pub(super) async fn mount_again(ctx: &Context) -> Res<bool> {
    let mut accounts = Vec::from(account::all(&ctx.place, ASK_MAX).await);
    accounts.retain(|account| super::findings::of_mount(ctx, account).is_some());
    for slot in accounts.iter().map(|account| account.slot) {
        ctx.note(&format!("{slot} is restarted, to mount the files again"));
        super::node::stop(ctx, slot).await?;
        super::node::start(ctx, slot, true, false).await?;
    }
    Ok(!accounts.is_empty())
}

/// Tells the user of a full memory, which a start does not mend.
pub(super) async fn note_full(ctx: &Context) {
    let Ok(states) = States::of(&ctx.place).await else { return };
    let findings = states.services.all().map(|provider| provider.findings(ctx, &states)).concat();
    for finding in findings.iter().filter(|finding| finding.serious && finding.found.contains("memory")) {
        ctx.note(&format!(
            "{} {}",
            finding.found,
            finding.next.as_deref().map_or_else(String::new, |next| format!("Next: {next}"))
        ));
    }
}

/// Creates the table for the check. `IF NOT EXISTS` makes a retry after an unknown outcome safe.
async fn make_table(client: &Client, deadline: Instant) -> Result<(), plait_library::Error> {
    let text =
        format!("CREATE TABLE IF NOT EXISTS {TABLE} (slot INT PRIMARY KEY, token VARCHAR(64) NOT NULL)");
    insist(client, &text, deadline).await
}

/// Removes the table of the check from a cluster that serves.
pub async fn drop_table(cluster: &Cluster, login: &Login, deadline: Instant) -> Res<()> {
    let [client, ..] = login.clients(cluster.block());
    let dropped = insist(&client, &format!("DROP TABLE IF EXISTS {TABLE}"), deadline).await;
    dropped.map_err(|e| {
        Fail::state(format!("the table {TABLE} was not dropped"), e.to_string()).next("try again")
    })
}

/// Repeats a statement that may safely run twice, until it is done.
async fn insist(client: &Client, text: &str, deadline: Instant) -> Result<(), plait_library::Error> {
    loop {
        let made = match client.session().await {
            Ok(mut session) => session.sql(text).await,
            Err(error) => Err(error),
        };
        match made {
            Ok(_) => return Ok(()),
            Err(error) if Instant::now() >= deadline => return Err(error),
            Err(error) if error.retry() || matches!(error, plait_library::Error::Unknown { .. }) => {
                tokio::time::sleep(ASK_EVERY).await;
            }
            Err(error) => return Err(error),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_start_may_take_longer_the_more_data_a_node_has() {
        let scratch = tempfile::tempdir().unwrap();
        let home = scratch.path().join("loading");
        let place = Place::new(home.clone(), "default").expect("a name");
        assert_eq!(loading(&place), Duration::ZERO);
        let dir = place.node(Slot::ALL[1]).join("checkpoint");
        let data: Vec<u8> =
            (0..1_u64 << 20).flat_map(|n| n.wrapping_mul(0x9e37_79b9_7f4a_7c15).to_le_bytes()).collect();
        std::fs::create_dir_all(&dir).and_then(|()| std::fs::write(dir.join("db"), data)).expect("a file");
        assert_eq!(loading(&place), Duration::from_secs(2));
    }
}
