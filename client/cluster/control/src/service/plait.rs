//! Plait's own three services. One log orders them, so they share the probe of that log.

use super::{Access, Cache, Comparison, Files, Provider, Sql, SqlSession, odd_one, refill, resp};
use crate::account::{Account, NodeStatus, statuses};
use crate::cluster::{Cluster, Login, service_word};
use crate::context::Context;
use crate::fail::{Fail, Finding, Res};
use crate::faults;
use crate::health::{Attempt, Probe, States};
use crate::home::Place;
use crate::ops::budget;
use crate::ops::failover::{self, Moved};
use crate::ops::{files, findings, space};
use crate::ports::{Block, local};
use crate::real::Service;
use crate::real::health::Report;
use crate::slot::Slot;
use crate::supervise::talk::{NodeState, UnitView};
use crate::text;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use plait_library::resp::Answer;
use plait_library::{Admin, Client, Error, Policy};
use plait_proto::doors;
use std::path::PathBuf;
use std::time::Duration;
use tonic::async_trait;

const PROGRAM: &str = "Plait";

pub(super) struct Store;
pub(super) struct Keys;
pub(super) struct Tree;

/// The node that has given a SQL connection its id. These go in steps of three, as the ids of rows do.
fn node_of(connection: u64) -> Slot {
    Slot::ALL[(connection + 2) as usize % 3]
}

/// An entry of the log goes to each disk.
fn withholds_entry(states: &States) -> Option<String> {
    let has_full_disk = |slot: &&Slot| {
        states.view.node(**slot).state == NodeState::Running && faults::disk(&states.view.faults, **slot).full
    };
    let slot = states.cluster.slots().iter().find(has_full_disk)?;
    Some(format!("The disk of {slot} is full. The node ends at the next write, so no write was tried."))
}

/// Lets one node try a write to the log.
async fn probe_log(attempt: &Attempt<'_>, slot: Slot, service: Service) -> Probe {
    let (ctx, socket) = (attempt.ctx, attempt.ctx.place.admin_socket(slot));
    let ask = async { Admin::connect(&socket, attempt.patience).await?.probe(service_word(service)).await };
    let reply = match ask.await {
        Ok(reply) => reply,
        Err(why) => return Probe::Failed(format!("{slot}: {why}")),
    };

    let accounts = &attempt.states.accounts;
    let of_node = || space::full(ctx, accounts).or_else(|| budget::exhausted(ctx, accounts));
    if let Some(finding) = reply.is_full.then(of_node).flatten() {
        return Probe::Barred(finding);
    }
    if reply.is_full && !reply.refusal.contains("memory") {
        return Probe::Failed(format!("{slot}: {}", reply.refusal));
    }
    if reply.is_full && service == Service::Files {
        return Probe::Barred(budget::full_tree(ctx, &attempt.states.accounts));
    }
    if reply.is_full {
        return Probe::Barred(findings::full_store(ctx, &attempt.states.accounts));
    }
    if reply.lock_holder != 0 {
        let (found, node) = (format!("Writes wait: {}.", reply.refusal), node_of(reply.lock_holder));
        let restart =
            format!("{} && {}", ctx.command(&format!("stop {node}")), ctx.command(&format!("start {node}")));
        let next = format!("let it unlock the tables, KILL it on {node}, or restart that node: {restart}");
        return Probe::Barred(Finding { about: "sql", serious: true, found, next: Some(next) });
    }
    if reply.refusal.is_empty() {
        Probe::Confirmed
    } else {
        Probe::Failed(format!("{slot}: {}", reply.refusal))
    }
}

/// Lets these nodes try a write at the same time, until one has confirmed it.
async fn probe_any(attempt: &Attempt<'_>, slots: Vec<Slot>, service: Service) -> Probe {
    let mut probes: FuturesUnordered<_> =
        slots.into_iter().map(|slot| probe_log(attempt, slot, service)).collect();
    let mut last = Probe::Failed("no node takes a write".to_owned());
    while let Some(probe) = probes.next().await {
        if probe.is_confirmed() {
            return probe;
        }
        last = probe;
    }
    last
}

/// Compares one figure of the nodes that answer.
fn compare_figure<T: PartialEq>(
    states: &States,
    figure: impl Fn(&NodeStatus) -> (T, String),
    compared: &str,
) -> Comparison {
    let own = states.view.own(&states.accounts);
    let values: Vec<T> = statuses(own).map(|status| figure(status).0).collect();
    if 2 * values.len() > own.len() && values.iter().all(|value| *value == values[0]) {
        return Comparison::Equal(compared.to_owned());
    }

    let shown = |account: &Account| {
        format!("{} {}", account.slot, account.status().map_or("at ?".to_owned(), |it| figure(it).1))
    };
    Comparison::Open(own.iter().map(shown).collect::<Vec<_>>().join(", "))
}

/// Compares the amount of `things` that the nodes have, and then the hash chains of all that was written to them.
fn compare_writes<T: PartialEq>(
    states: &States,
    amount: impl Fn(&NodeStatus) -> (T, String),
    chain: fn(&NodeStatus) -> &String,
    things: &str,
) -> Comparison {
    let head = |it: &NodeStatus| (chain(it).clone(), format!("has {things} with the hash {}", chain(it)));

    match compare_figure(states, amount, &format!("the numbers of {things}")) {
        Comparison::Equal(_) => {
            compare_figure(states, head, &format!("the hash chains of all {things} written"))
        }
        amounts => amounts,
    }
}

/// The finding of two nodes that have different hash chains at the same seqno.
fn broken_chain(ctx: &Context, states: &States) -> Option<Finding> {
    let odd_at = |seqno: u64| {
        let chain = |account: &Account| {
            Some((
                account.slot,
                account.status().filter(|it| it.seqno == seqno && !it.chain.is_empty())?.chain.clone(),
            ))
        };
        odd_one(&states.accounts.iter().filter_map(chain).collect::<Vec<_>>())
    };
    let slot = statuses(&states.accounts).find_map(|status| odd_at(status.seqno))?;
    Some(Finding {
        about: "sql",
        serious: true,
        found: format!(
            "The rows of {slot} differ from those of another node: their hash chains differ at the same seqno."
        ),
        next: Some(format!("report this defect of Plait, and fill {slot} again: {}", refill(ctx, slot))),
    })
}

#[async_trait]
impl Provider for Store {
    fn service(&self) -> Service {
        Service::Sql
    }

    fn program(&self) -> &'static str {
        PROGRAM
    }

    async fn report(&self, _: &Place, _: Block, _: &[UnitView]) -> Option<Report> {
        None
    }

    fn withholds_probe(&self, states: &States) -> Option<String> {
        withholds_entry(states)
    }

    async fn probe(&self, attempt: &Attempt<'_>, node: Option<Slot>) -> Probe {
        let session = match attempt.log_in(node).await {
            Ok(session) => session,
            Err(error) => return attempt.of_sql_error(&error),
        };
        let slot = node_of(session.id().unwrap_or_default().into());
        session.close().await;

        probe_log(attempt, slot, Service::Sql).await
    }

    fn findings(&self, ctx: &Context, states: &States) -> Vec<Finding> {
        let memory = [
            findings::of_memory(ctx, &states.accounts),
            budget::exhausted(ctx, &states.accounts).or_else(|| budget::short(ctx, &states.accounts)),
            budget::old_reader(&states.accounts),
        ];
        let globals = |account: &Account| Some((account.slot, account.status()?.sql_globals.clone()));
        let defaults = findings::of_defaults(&Vec::from_iter(states.accounts.iter().filter_map(globals)));
        broken_chain(ctx, states).into_iter().chain(memory.into_iter().flatten()).chain(defaults).collect()
    }

    fn promises(&self, states: &States) -> Vec<String> {
        findings::promises(&states.accounts, |status| &status.promises.sql)
    }

    async fn compare(&self, ctx: &Context, states: &States) -> Res<Comparison> {
        let head = |it: &NodeStatus| ((it.seqno, it.chain.clone()), format!("at {}", it.seqno));
        Ok(broken_chain(ctx, states).map_or_else(
            || compare_figure(states, head, "the hash chains of all rows written"),
            |finding| Comparison::Differ(finding, None),
        ))
    }
}

#[async_trait]
impl Sql for Store {
    async fn session(&self, place: &Place, slot: Slot, patience: Duration) -> Res<Result<SqlSession, Error>> {
        let clients = Login::told(place)?.clients(Cluster::load(place)?.block());
        Ok(clients[slot.at()].with(Policy::once(patience)).session().await.map(SqlSession::Grpc))
    }

    fn is_strict(&self) -> bool {
        true
    }

    fn sweep_setup(&self) -> &'static str {
        "SET SESSION wsrep_sync_wait = 7, innodb_snapshot_isolation = OFF"
    }

    fn shares_locks(&self) -> bool {
        true
    }

    fn health_port(&self, _: Block, _: Slot) -> Option<u16> {
        None
    }
}

/// True if a write to database 0 is confirmed before the log has it.
fn is_async(states: &States) -> bool {
    statuses(&states.accounts)
        .any(|it| it.cache_classic || it.cache_async_databases.split(", ").any(|db| db == "0"))
}

#[async_trait]
impl Provider for Keys {
    fn service(&self) -> Service {
        Service::Cache
    }

    fn program(&self) -> &'static str {
        PROGRAM
    }

    async fn report(&self, _: &Place, _: Block, _: &[UnitView]) -> Option<Report> {
        None
    }

    fn withholds_probe(&self, states: &States) -> Option<String> {
        withholds_entry(states)
    }

    async fn probe(&self, attempt: &Attempt<'_>, node: Option<Slot>) -> Probe {
        let used_bytes =
            statuses(&attempt.states.accounts).map(|it| it.cache_bytes).max().unwrap_or_default();
        // The front door of an attached cluster needs a way to the primary. Its clients use the nodes' own doors.
        let node =
            node.or(attempt.states.serving().first().copied().filter(|_| attempt.states.is_out_of_sight()));
        let admitted = resp::probe(attempt, resp::door(attempt, node), used_bytes).await;
        if !admitted.is_confirmed() || is_async(attempt.states) {
            return admitted;
        }
        // Only the primary can try the cache's own entry. All services share the log, so any node can try another one.
        let has_primary = attempt.states.accounts.iter().any(Account::is_cache_primary)
            || !attempt.states.is_out_of_sight();
        probe_any(
            attempt,
            attempt.states.answering(),
            if has_primary { Service::Cache } else { Service::Files },
        )
        .await
    }

    fn findings(&self, ctx: &Context, states: &States) -> Vec<Finding> {
        let is_full =
            |account: &&Account| account.is_cache_primary() && account.is(|it| it.cache_out_of_memory);
        let full = states.accounts.iter().find(is_full).and_then(Account::status).map(|it| match it.memory {
            Some(memory) if memory.cache_max == memory.cache_share => {
                budget::full_cache(ctx, &states.accounts)
            }
            _ => resp::full(ctx, it.cache_bytes),
        });
        full.into_iter().chain(findings::of_cache(ctx, &states.accounts)).collect()
    }

    fn promises(&self, states: &States) -> Vec<String> {
        findings::promises(&states.accounts, |status| &status.promises.cache)
    }

    fn summary(&self, states: &States) -> Vec<String> {
        let (port, mut lines) = (states.cluster.block().front(&doors::CACHE_FRONT), Vec::new());
        let newest = statuses(&states.accounts).map(|it| it.cache_applied).max().unwrap_or_default();
        let answers = states.accounts.iter().filter_map(|account| Some((account, account.status()?)));

        // A classic cache may have two primaries.
        for (account, status) in answers.clone().filter(|(account, _)| account.is_cache_primary()) {
            let (slot, keys, bytes) = (account.slot, status.cache_keys, text::bytes(status.cache_bytes));
            lines.push(format!("The cache, port {port}, has its primary on {slot}: {keys} keys, {bytes}."));
        }
        if lines.is_empty() {
            lines.push(format!("The cache, port {port}, has no primary now."));
        }

        for (account, status) in answers.filter(|(account, _)| !account.is_cache_primary()) {
            lines.push(format!(
                "  {} is a replica, {} log entries behind.",
                account.slot,
                newest - status.cache_applied
            ));
        }
        lines
    }

    async fn compare(&self, _: &Context, states: &States) -> Res<Comparison> {
        if let Some(why) = states.behind() {
            return Ok(Comparison::Open(why));
        }

        let keys = |it: &NodeStatus| (it.cache_keys, format!("has {}", text::counted(it.cache_keys, "key")));
        Ok(compare_writes(states, keys, |it| &it.cache_chain, "keys"))
    }
}

#[async_trait]
impl Cache for Keys {
    async fn fail_over(&self, ctx: &Context, wanted: Option<Slot>) -> Res<Moved> {
        failover::hand_over(ctx, wanted).await
    }

    async fn reset_login(&self, ctx: &Context) -> Res<()> {
        let (login, cluster) = (Login::told(&ctx.place)?, Cluster::load(&ctx.place)?);
        let doors: Vec<_> = cluster.slots().iter().map(|slot| local(cluster.block().grpc(*slot))).collect();
        let password = Login::of_cache(&ctx.place)?.unwrap_or_default();
        let rights = ["ACL", "SETUSER", "default", "on", "~*", "&*", "+@all"].map(str::as_bytes);
        let secret = ["CONFIG", "SET", "requirepass", &password].map(str::as_bytes);

        // Over gRPC, the login of SQL stands for the cache's.
        let failed =
            |why: String| Fail::state("the cache's login was not reset", why).next(ctx.command("status"));
        let answers = Client::new(&doors, &login.user, &login.password).cache(&[&rights, &secret]).await;
        answers.map_err(|error| failed(error.to_string()))?.into_iter().try_for_each(|answer| match answer {
            Answer::Error(why) => Err(failed(why)),
            _ => Ok(()),
        })
    }

    fn login_remedy(&self, ctx: &Context) -> String {
        format!(
            "give the user `default` its rights and the configured password again: {}",
            ctx.command("cache --reset-login")
        )
    }
}

#[async_trait]
impl Provider for Tree {
    fn service(&self) -> Service {
        Service::Files
    }

    fn program(&self) -> &'static str {
        PROGRAM
    }

    async fn report(&self, _: &Place, _: Block, _: &[UnitView]) -> Option<Report> {
        None
    }

    fn withholds_probe(&self, states: &States) -> Option<String> {
        withholds_entry(states)
    }

    async fn probe(&self, attempt: &Attempt<'_>, node: Option<Slot>) -> Probe {
        let mut slots = node.map_or_else(|| attempt.states.answering(), |slot| vec![slot]);
        let obstacle = |slot: &Slot| {
            let account = &attempt.states.accounts[slot.at()];
            let cause = || {
                space::full(attempt.ctx, &attempt.states.accounts)
                    .or_else(|| findings::of_disk(attempt.ctx, account))
            };
            let full = account.is(|it| it.files_disk_full).then(cause).flatten();
            full.or_else(|| findings::of_mount(attempt.ctx, account))
        };
        let first = slots.iter().find_map(obstacle);
        slots.retain(|slot| obstacle(slot).is_none());

        match first.filter(|_| slots.is_empty()) {
            Some(finding) => Probe::Barred(finding),
            None => probe_any(attempt, slots, Service::Files).await,
        }
    }

    fn findings(&self, ctx: &Context, states: &States) -> Vec<Finding> {
        let full = budget::is_tree_full(&states.accounts).then(|| budget::full_tree(ctx, &states.accounts));
        full.into_iter().chain(findings::of_files(ctx, &states.accounts)).collect()
    }

    fn promises(&self, states: &States) -> Vec<String> {
        findings::promises(&states.accounts, |status| &status.promises.files)
    }

    fn summary(&self, states: &States) -> Vec<String> {
        let newest = statuses(&states.accounts).max_by_key(|it| it.cache_applied);
        let line = |it: &NodeStatus| {
            format!(
                "The shared files have {} inodes and {}.",
                text::count(it.files),
                text::bytes(it.files_bytes)
            )
        };
        newest.map(line).into_iter().collect()
    }

    async fn compare(&self, _: &Context, states: &States) -> Res<Comparison> {
        if let Some(account) = states.accounts.iter().find(|account| findings::to_fetch(account) > Some(0)) {
            return Ok(Comparison::Open(format!("{} must still fetch contents of files", account.slot)));
        }

        let size = |it: &NodeStatus| {
            ((it.files, it.files_bytes), format!("has {} inodes with {} bytes", it.files, it.files_bytes))
        };
        Ok(compare_writes(states, size, |it| &it.files_chain, "files"))
    }
}

#[async_trait]
impl Files for Tree {
    fn mount(&self, _: &Place, states: &States, slot: Slot) -> Result<PathBuf, String> {
        let account = &states.accounts[slot.at()];
        let status = account.status().ok_or_else(|| account.why_not())?;
        let why = || status.files_not_mounted_because.clone().unwrap_or_else(|| account.why_not());
        status.files_mounted_at.as_ref().map(PathBuf::from).ok_or_else(why)
    }

    async fn access(&self, ctx: &Context, node: Option<Slot>) -> Res<Access> {
        let client = match node {
            Some(slot) => files::client(ctx, slot).await?,
            None => files::connect(ctx, None).await?,
        };
        Ok(Access::Socket(Box::new(client)))
    }

    fn check_socket(&self, _: &Context) -> Res<()> {
        Ok(())
    }
}
