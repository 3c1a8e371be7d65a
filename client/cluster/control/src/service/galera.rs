//! MariaDB Galera as the SQL service.

mod probe;

use super::{Comparison, Provider, Sql, SqlSession, caught_up, odd_one, refill};
use crate::cluster::{Cluster, Login};
use crate::context::Context;
use crate::fail::{Finding, Res};
use crate::health::{Attempt, Probe, States};
use crate::home::Place;
use crate::ops::findings::of_defaults;
use crate::ports::Block;
use crate::real::Service;
use crate::real::health::{DEFAULTS, Report};
use crate::real::sql::Session;
use crate::slot::Slot;
use crate::supervise::Role;
use crate::supervise::talk::NodeState;
use crate::text;
use futures_util::future::join_all;
use plait_library::{Error, Value};
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::time::Duration;
use tonic::async_trait;

/// The statement, or the replicated change, that has run for the longest time.
const OLDEST_WORK: &str = "SET wsrep_sync_wait = 0; \
    SELECT time, LEFT(COALESCE(info, state), 60), user = 'system user' FROM information_schema.processlist \
    WHERE id <> CONNECTION_ID() AND time >= 1 AND COALESCE(info, '') NOT LIKE '%plait_probe%' \
    AND (info IS NOT NULL OR state LIKE '%log_event%') ORDER BY time DESC LIMIT 1";
const USERS_TABLES: &str = "SET wsrep_sync_wait = 15, sql_mode = '', sql_quote_show_create = 1, sql_big_selects = 1, \
    sql_select_limit = 18446744073709551615, max_statement_time = 0, max_session_mem_used = 1 << 40, autocommit = 1; \
    SELECT table_schema, table_name FROM information_schema.tables \
    WHERE table_type IN ('BASE TABLE', 'SYSTEM VERSIONED') AND table_schema NOT IN ('mysql', 'performance_schema', 'sys')";
/// The name of each view, trigger and routine, and a hash of its text.
const USERS_PROGRAMS: &str = "SELECT CONCAT(kind, ' ', db, '.', name), MD5(body) FROM ( \
    SELECT 'view' kind, table_schema db, table_name name, view_definition body FROM information_schema.views \
    WHERE table_schema NOT IN ('mysql', 'sys') \
    UNION ALL SELECT 'trigger', trigger_schema, trigger_name, action_statement FROM information_schema.triggers \
    UNION ALL SELECT LOWER(routine_type), routine_schema, routine_name, routine_definition FROM information_schema.routines \
    ) programs WHERE db NOT IN ('mysql', 'sys')";
/// Longest time for reading all rows of one table.
const CHECKSUM_MAX: Duration = Duration::from_secs(600);
/// Number of tables that a finding names.
const NAMED_MAX: usize = 5;

pub(super) struct Galera;

fn finding(found: String, next: String) -> Finding {
    Finding { about: "sql", serious: true, found, next: Some(next) }
}

fn restart(ctx: &Context, slot: Slot) -> String {
    format!(
        "{} && {}",
        ctx.command(&format!("kill {slot}/galera")),
        ctx.command(&format!("start {slot}/galera"))
    )
}

/// Galera commits nothing while a change of a definition runs. So if that waits for a session which writes, neither ends.
fn blocked_definition(ctx: &Context, report: &Report) -> Option<Finding> {
    let blocked = |slot: Slot| Some((slot, report.nodes[slot.at()].blocked_definition()?));
    let (slot, statement) = Slot::ALL.into_iter().find_map(blocked)?;

    let found = format!(
        "Writes wait: on {slot}, a change of a definition ({statement}) waits for a session that has locked tables. \
         Galera commits nothing before that change, so this is a deadlock if the session writes."
    );
    Some(finding(
        found,
        format!("let that session unlock its tables, or end a deadlock by a restart: {}", restart(ctx, slot)),
    ))
}

async fn rows(session: &mut Session, statements: &str) -> Result<Vec<Vec<Value>>, Error> {
    Ok(session.run(statements.as_bytes()).await?.results.pop().unwrap_or_default().rows)
}

/// A table's definition without its next id, which differs between the nodes.
fn without_counter(definition: &str) -> String {
    definition.split(' ').filter(|word| !word.starts_with("AUTO_INCREMENT=")).collect::<Vec<_>>().join(" ")
}

/// The checksum and the definition of each table on one node, after the node has applied all that the others have confirmed.
async fn checksums(port: u16, login: &Login) -> Result<BTreeMap<String, String>, Error> {
    let mut session = Session::open(port, [&login.user, &login.password, ""], CHECKSUM_MAX).await?;
    let mut sums = BTreeMap::new();
    for table in rows(&mut session, USERS_TABLES).await? {
        let name: Vec<String> =
            table.iter().map(|part| format!("`{}`", part.to_string().replace('`', "``"))).collect();
        let shown =
            rows(&mut session, &format!("SHOW CREATE TABLE {}", name.join("."))).await?.concat().pop();
        let definition = shown.map(|text| without_counter(&text.to_string())).unwrap_or_default();
        for row in rows(&mut session, &format!("CHECKSUM TABLE {} EXTENDED", name.join("."))).await? {
            sums.insert(row[0].to_string(), format!("{} {definition}", row[1]));
        }
    }
    let programs = rows(&mut session, USERS_PROGRAMS).await?;
    sums.extend(programs.iter().map(|row| (row[0].to_string(), row[1].to_string())));
    session.close().await;
    Ok(sums)
}

type Round = Vec<(Slot, BTreeMap<String, String>)>;

async fn round(slots: &[Slot], block: Block, login: &Login) -> Result<Round, String> {
    let one = async |slot: Slot| match checksums(block.sql(slot), login).await {
        Ok(sums) => Ok((slot, sums)),
        Err(error) => Err(format!("the tables of {slot} were not read: {error}")),
    };
    join_all(slots.iter().copied().map(one)).await.into_iter().collect()
}

/// The tables whose checksums are not the same on all nodes, each with its checksums.
fn unequal(round: &Round) -> BTreeMap<&str, Vec<(Slot, Option<&String>)>> {
    let names = round.iter().flat_map(|(_, sums)| sums.keys());
    let sums = names.map(|name| {
        (name.as_str(), round.iter().map(|(slot, sums)| (*slot, sums.get(name))).collect::<Vec<_>>())
    });
    sums.filter(|(_, sums)| odd_one(sums).is_some()).collect()
}

#[async_trait]
impl Provider for Galera {
    fn service(&self) -> Service {
        Service::Sql
    }

    fn withholds_probe(&self, states: &States) -> Option<String> {
        let is_split = !states.report(Service::Sql)?.split_off().is_empty();
        is_split.then(|| "No write was tried, because it would reach only one side.".to_owned())
    }

    async fn probe(&self, attempt: &Attempt<'_>, node: Option<Slot>) -> Probe {
        probe::send(attempt, node).await.unwrap_or_else(|error| attempt.of_sql_error(&error))
    }

    async fn suspect(&self, attempt: &Attempt<'_>) -> Option<Finding> {
        let report = attempt.states.report(Service::Sql)?;
        if blocked_definition(attempt.ctx, report).is_some() {
            return None;
        }

        let oldest_work = async |slot: Slot| {
            let mut session = attempt.log_in(Some(slot)).await.ok()?;
            let work = rows(&mut session, OLDEST_WORK).await;
            session.close().await;
            match &work.ok()?.pop()?[..] {
                [Value::Int(seconds), what, Value::Int(is_applier)] => {
                    Some((*seconds, slot, what.to_string(), *is_applier == 1))
                }
                _ => None,
            }
        };
        let members = Slot::ALL.into_iter().filter(|slot| report.nodes[slot.at()].is_primary);
        let (seconds, slot, what, is_applier) =
            join_all(members.map(oldest_work)).await.into_iter().flatten().max()?;

        let work = if is_applier { "applied one change of another node" } else { "run one statement" };
        let what = what.split_whitespace().collect::<Vec<_>>().join(" ");
        let next = format!("wait until it is done: {}", attempt.ctx.command("wait --timeout 10m"));
        Some(finding(format!("Writes wait: {slot} has {work} for {seconds} s ({what})."), next))
    }

    fn dead_end(&self, ctx: &Context, states: &States, slot: Slot) -> Option<Finding> {
        let report = states.report(Service::Sql)?;
        if report.split_off().contains(&slot) {
            let found = format!(
                "Galera has a split brain: {slot} is a Primary component of its own. Both sides acknowledge writes, and Galera never merges them."
            );
            let next = format!(
                "save what only {slot} has, and give its rows up: {} && {}",
                ctx.command("heal"),
                refill(ctx, slot)
            );
            return Some(finding(found, next));
        }

        let health = &report.nodes[slot.at()];
        if health.is_inconsistent() {
            let found = format!(
                "{slot} is Inconsistent: its rows differ from the others', so Galera has excluded it from the cluster."
            );
            let restart = format!(
                "{} && {}",
                ctx.command(&format!("stop {slot}")),
                ctx.command(&format!("start {slot}"))
            );
            return Some(finding(
                found,
                format!("restart it, which copies all rows from another node: {restart}"),
            ));
        }

        let barrier = |name: &&str| probe::barrier(ctx, slot, name, health.facts.get(*name)?);
        if let Some(finding) = ["wsrep_on", "wsrep_reject_queries"].iter().find_map(barrier) {
            return Some(finding);
        }

        if health.fact("wsrep_desync") == "ON" {
            let restart =
                ["heal", &format!("stop {slot}/galera"), "up"].map(|words| ctx.command(words)).join(" && ");
            return Some(finding(
                format!("{slot} has wsrep_desync = ON, and gets no clients."),
                format!("turn that off, or restart it: {restart}"),
            ));
        }

        // A server that is still joining does not answer at all.
        let has_given_up =
            health.fact("wsrep_cluster_status") == "Disconnected" && report.nodes.iter().any(|it| it.serves);
        has_given_up.then(|| {
            let found = format!(
                "Galera on {slot} has left the cluster, and does not join again by itself. Its log says why."
            );
            finding(found, format!("give its rows up, and copy those of the others: {}", refill(ctx, slot)))
        })
    }

    fn findings(&self, ctx: &Context, states: &States) -> Vec<Finding> {
        let Some(report) = states.report(Service::Sql) else { return Vec::new() };
        let mut findings = Vec::from_iter(blocked_definition(ctx, report));

        let queue =
            |slot: &Slot| report.nodes[slot.at()].number("wsrep_local_recv_queue").unwrap_or_default();
        let is_held =
            report.nodes.iter().any(|it| it.holds_writes && it.fact("wsrep_flow_control_active") == "true");
        if let Some(slot) = Slot::ALL.into_iter().max_by_key(queue).filter(|_| is_held && findings.is_empty())
        {
            let found = format!(
                "Flow control holds all writes back: {slot} has {} to apply.",
                text::counted(queue(&slot), "write set")
            );
            findings.push(finding(
                found,
                format!("wait until it has applied them, or restart it: {}", restart(ctx, slot)),
            ));
        }

        // A Donor has the same state, but a Joiner beside it.
        let is_locked = |slot: &Slot| {
            let (own, has_joiner) =
                (&report.nodes[slot.at()], slot.others().any(|other| !report.nodes[other.at()].serves));
            own.fact("wsrep_local_state_comment") == "Donor/Desynced"
                && own.fact("wsrep_desync") != "ON"
                && !has_joiner
        };
        for slot in Slot::ALL.into_iter().filter(is_locked) {
            let found =
                format!("{slot} is desynced, as by FLUSH TABLES WITH READ LOCK, and gets no clients.");
            findings.push(finding(found, format!("undo that, or restart it: {}", restart(ctx, slot))));
        }

        // A server that is cut off or paused finds its component again. One that has ended may have left it for good.
        let has_ended = states.units.iter().any(|unit| {
            unit.role == Role::Galera && !matches!(unit.state, NodeState::Running | NodeState::Paused)
        });
        let is_outside = |slot: &Slot| report.nodes[slot.at()].fact("wsrep_cluster_status") == "non-Primary";
        let lacks_primary = report.nodes.iter().all(|it| !it.is_primary) && Slot::ALL.iter().any(is_outside);
        if lacks_primary && (has_ended || states.is_undisturbed()) {
            let found = "Galera has no Primary component, and refuses statements.".to_owned();
            findings.push(finding(
                found,
                format!("begin again from the newest copy: {}", ctx.command("bootstrap")),
            ));
        }

        let defaults = |slot: Slot| {
            let facts =
                report.nodes[slot.at()].facts.iter().filter(|(name, _)| DEFAULTS.contains(&name.as_str()));
            let values: BTreeMap<String, String> =
                facts.map(|(name, value)| (name.clone(), value.clone())).collect();
            (!values.is_empty()).then_some((slot, values))
        };
        findings.extend(of_defaults(&Vec::from_iter(Slot::ALL.into_iter().filter_map(defaults))));
        findings
    }

    async fn compare(&self, ctx: &Context, states: &States) -> Res<Comparison> {
        let (block, login) = (states.cluster.block(), Login::told(&ctx.place)?);
        let compare = async {
            let slots = caught_up(ctx, states, Service::Sql).await?;
            let first = round(&slots, block, &login).await?;
            let mut differing = unequal(&first);
            let Some(moving) = differing.keys().next().copied() else {
                return Ok(Comparison::Equal(format!(
                    "the rows and definitions of {}",
                    text::counted(first[0].1.len() as u64, "object")
                )));
            };

            // The nodes are not read at one instant. So a difference counts only if no node's table has changed since.
            let second = round(&slots, block, &login).await?;
            let again = unequal(&second);
            differing.retain(|name, sums| again.get(name) == Some(sums));
            let slot = differing
                .values()
                .find_map(|sums| odd_one(sums))
                .ok_or(format!("the table {moving} is being written"))?;

            let named = differing.keys().take(NAMED_MAX).copied().collect::<Vec<_>>().join(", ");
            let found = format!(
                "The rows or definitions of {slot} differ from another node's in {}: {named}.",
                text::counted(differing.len() as u64, "object")
            );
            let next = format!(
                "look for tables and ALTERs that Galera has not replicated, or give the rows of {slot} up: {}",
                refill(ctx, slot)
            );
            Ok(Comparison::Differ(finding(found, next), Some(slot)))
        };
        Ok(compare.await.unwrap_or_else(Comparison::Open))
    }

    async fn backup_words(&self, _: &Place, states: &States, slot: Slot) -> Res<Vec<OsString>> {
        let block = states.cluster.block();
        let mut slots = Slot::ALL;
        // If the nodes have different rows in a table, the application has seen those behind the proxy.
        slots.sort_by_key(|slot| Some(*slot) != states.view.front().main);
        let nodes = slots.map(|slot| format!("{slot}={}", block.sql(slot))).join(",");
        Ok(vec!["--mariadb".into(), block.sql(slot).to_string().into(), "--galera".into(), nodes.into()])
    }
}

#[async_trait]
impl Sql for Galera {
    async fn session(&self, place: &Place, slot: Slot, patience: Duration) -> Res<Result<SqlSession, Error>> {
        SqlSession::at_port(place, Cluster::load(place)?.block().sql(slot), patience).await
    }

    fn is_strict(&self) -> bool {
        false
    }

    fn sweep_setup(&self) -> &'static str {
        "SET SESSION wsrep_sync_wait = 7"
    }

    fn shares_locks(&self) -> bool {
        false
    }

    fn health_port(&self, block: Block, slot: Slot) -> Option<u16> {
        Some(block.health(Service::Sql, slot))
    }
}
