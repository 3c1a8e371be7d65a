//! Finds what is wrong with the cache, the files and the disks, and which promises are in force.
//!
//! `plait status`, `plait doctor` and `plait files heal` all report from here, so that they can't disagree.

use crate::account::{Account, NodeStatus, Reads, statuses};
use crate::context::Context;
use crate::exposure::is_in_image;
pub use crate::fail::Finding;
use crate::home;
use crate::slot::Slot;
use crate::text::{self, counted};
use plait_proto::status::MOUNT_LOST;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

/// A disk with less free space counts as full: the log needs this much for its next two segments.
const FREE_BYTES_MIN: u64 = 16 << 20;
/// From this part of its limit on, in percent, the memory of the SQL store is a finding.
const MEMORY_WARNING_PERCENT: u64 = 80;
/// Number of lost files that a finding names. `plait files heal` lists more.
const NAMED_MAX: usize = 5;

/// The files whose contents no node has.
#[derive(Debug, Default, Clone, Serialize)]
pub struct Lost {
    pub files: u64,
    /// The first hundred paths.
    pub paths: Vec<String>,
}

/// True if the node's tree is up to date, so that its counts of contents mean something.
pub fn knows_its_files(account: &Account) -> bool {
    account.is(|it| it.files_current.unwrap_or(it.ready))
}

/// The number of contents that a node lacks and can still get; `None` if it does not know.
pub fn to_fetch(account: &Account) -> Option<u64> {
    let status = account.status().filter(|_| knows_its_files(account))?;
    Some(status.files_chunks_missing.saturating_sub(status.files_chunks_lost))
}

pub fn lost(accounts: &[Account]) -> Lost {
    let knowing = accounts.iter().filter(|a| knows_its_files(a)).filter_map(Account::status);
    let worst = knowing.max_by_key(|it| it.files_lost);
    worst.map_or_else(Lost::default, |it| Lost { files: it.files_lost, paths: it.files_lost_paths.clone() })
}

/// Says what the failure of one node would cost, if all three serve.
pub fn outlook(accounts: &[Account]) -> String {
    let mut sentences = Vec::new();
    match lost(accounts).files {
        0 if accounts.iter().filter(|a| to_fetch(a) > Some(0)).count() >= 2 => {
            sentences.push("Two nodes lack contents of files, so the next failure may lose some.".to_owned());
        }
        0 => sentences.push(match statuses(accounts).next().map(|it| &*it.cache_async_databases) {
            None | Some("") => "If any one of them fails, nothing that was acknowledged is lost.".to_owned(),
            Some(_) if statuses(accounts).any(|it| it.cache_classic) => {
                "If any one of them fails, acknowledged rows and files stay; the cache is classic, and may lose acknowledged writes.".to_owned()
            }
            Some(_) => "If any one of them fails, acknowledged writes stay, except the latest ones to the cache's async databases.".to_owned(),
        }),
        files => sentences.push(format!("But no node has the contents of {}.", counted(files, "file"))),
    }
    if statuses(accounts).any(|it| it.galera_compat) {
        sentences.push(
            "With galera_compat, one transaction can overwrite another's acknowledged update.".to_owned(),
        );
    } else if statuses(accounts).any(|it| it.loses_updates) {
        let why = "With sql.innodb_snapshot_isolation=off, one transaction can overwrite another's acknowledged update.";
        sentences.push(why.to_owned());
    }
    sentences.join(" ")
}

/// The promise of one service. If the nodes differ, each sentence begins with its nodes.
pub fn promises(accounts: &[Account], of: fn(&NodeStatus) -> &Option<String>) -> Vec<String> {
    let mut different: Vec<(&String, Vec<String>)> = Vec::new();
    for account in accounts {
        let Some(promise) = account.status().and_then(|status| of(status).as_ref()) else { continue };
        match different.iter_mut().find(|(known, _)| *known == promise) {
            Some((_, nodes)) => nodes.push(account.slot.to_string()),
            None => different.push((promise, vec![account.slot.to_string()])),
        }
    }

    match &different[..] {
        [(promise, _)] => vec![promise.to_string()],
        _ => different.iter().map(|(promise, nodes)| format!("on {}: {promise}", nodes.join(", "))).collect(),
    }
}

/// A finding for each default of new sessions that is not the same on all nodes. Each node comes with the values that it
/// names, and has the configured ones for the others.
pub(crate) fn of_defaults(nodes: &[(Slot, BTreeMap<String, String>)]) -> Vec<Finding> {
    let of_variable = |name: &String| {
        let shown = |values: &BTreeMap<String, String>| {
            values
                .get(name)
                .map_or_else(|| "as configured".to_owned(), |value| format!("'{}'", value.escape_debug()))
        };
        let each: Vec<String> =
            nodes.iter().map(|(slot, values)| format!("{} on {slot}", shown(values))).collect();

        nodes.iter().any(|(_, values)| values.get(name) != nodes[0].1.get(name)).then(|| Finding {
            about: "sql",
            serious: false,
            found: format!("New sessions get another {name} after a failover: it is {}.", each.join(", ")),
            next: Some(format!(
                "undo SET GLOBAL {name}, or send it to each node; it holds until that node restarts"
            )),
        })
    };
    let names: BTreeSet<&String> = nodes.iter().flat_map(|(_, values)| values.keys()).collect();
    names.into_iter().filter_map(of_variable).collect()
}

/// The setting that weakens the promises most, or `default`.
pub fn mode(accounts: &[Account]) -> &'static str {
    if statuses(accounts).any(|it| it.galera_compat) {
        "galera_compat"
    } else if statuses(accounts).any(|it| it.loses_updates) {
        "innodb_snapshot_isolation=off"
    } else if statuses(accounts).any(|it| it.read == Reads::Local) {
        "read=local"
    } else if statuses(accounts).any(|it| it.cache_classic) {
        "cache.classic"
    } else {
        "default"
    }
}

/// The findings that belong to no service: those of the disks, and of unfinished operations.
pub(crate) fn of_nodes(ctx: &Context, accounts: &[Account]) -> Vec<Finding> {
    // A full share says more about a full disk than its free bytes do.
    let share = super::space::finding(ctx, accounts);
    let is_explained = |account: &&Account| account.is(|it| it.disk.is_some_and(|disk| disk.available == 0));
    let others =
        accounts.iter().filter(|account| !is_explained(account)).filter_map(|account| of_disk(ctx, account));
    let disks = share.into_iter().chain(others);
    disks.chain(crate::operation::journal::finding(ctx).or_else(|| super::rotate::finding(ctx))).collect()
}

/// The finding of a node whose mount somebody has taken away.
pub(crate) fn of_mount(ctx: &Context, account: &Account) -> Option<Finding> {
    let why = account.status()?.files_not_mounted_because.as_deref().filter(|why| *why == MOUNT_LOST)?;
    let slot = account.slot;
    let next = match ctx.place.is_attached() {
        true => format!("on the machine of {slot}: systemctl restart plait-{slot}"),
        false => format!("mount the files again, which restarts the node: {}", ctx.command("up")),
    };
    Some(Finding {
        about: "files",
        serious: true,
        found: format!("Programs on {slot} can't write files: {why}."),
        next: Some(next),
    })
}

pub(crate) fn of_files(ctx: &Context, accounts: &[Account]) -> Vec<Finding> {
    let mut findings: Vec<Finding> = accounts.iter().filter_map(|account| of_mount(ctx, account)).collect();
    let mut put = |serious, found, next| findings.push(Finding { about: "files", serious, found, next });
    let Lost { files, paths } = lost(accounts);
    if files > 0 {
        let named: Vec<String> =
            paths.iter().take(NAMED_MAX).map(|path| path.escape_debug().to_string()).collect();
        let more = if files > named.len() as u64 { ", …" } else { "" };
        let found =
            format!("No node has the contents of {}: {}{more}", counted(files, "file"), named.join(", "));
        put(
            true,
            found,
            Some(format!("write them again or remove them; {} lists them", ctx.command("files heal"))),
        );
    }
    for account in accounts.iter().filter(|account| account.answered()) {
        match to_fetch(account) {
            Some(0) => {}
            Some(n) => put(
                false,
                format!("{} must still fetch {}.", account.slot, counted(n, "content")),
                Some(ctx.command("files heal")),
            ),
            None => put(
                false,
                format!("{} can't tell whether it has the newest files until it serves again.", account.slot),
                None,
            ),
        }
    }
    findings
}

pub fn of_disk(ctx: &Context, account: &Account) -> Option<Finding> {
    let (slot, dir) = (account.slot, ctx.place.node(account.slot));
    let free = home::file_system(&dir).ok().map(|(_, free)| free);
    let left = free.map_or(String::new(), |free| format!(": {} free", text::bytes(free)));
    let (found, next) =
        if account.is(|it| it.files_disk_full) || free.is_some_and(|free| free < FREE_BYTES_MIN) {
            (
                format!("The disk of {slot} is full{left}."),
                format!("remove shared files, or make room on the disk of {}", dir.display()),
            )
        } else {
            let why = account.status()?.files_disk_error.as_ref()?;
            (format!("The disk of {slot} refuses contents: {why}"), ctx.command(&format!("logs {slot}")))
        };
    Some(Finding { about: "disk", serious: true, found, next: Some(next) })
}

/// The memory that the SQL store takes and its limit, as the node that is furthest knows them. `None` without a limit.
pub fn memory(accounts: &[Account]) -> Option<(u64, u64)> {
    let newest = statuses(accounts).max_by_key(|it| it.seqno)?;
    (newest.sql_memory_bytes_max > 0).then_some((newest.sql_memory_bytes, newest.sql_memory_bytes_max))
}

pub(crate) fn of_memory(ctx: &Context, accounts: &[Account]) -> Option<Finding> {
    let (bytes, max) = memory(accounts)?;
    let is_nearly_full = bytes >= max / 100 * MEMORY_WARNING_PERCENT;
    match (statuses(accounts).any(|it| it.sql_memory_full), is_nearly_full) {
        (true, true) => Some(full_store(ctx, accounts)),
        (true, false) => {
            Some(memory_is(ctx, accounts, "has no room for a large write, which got error 1114"))
        }
        (false, true) if bytes >= max => Some(full_store(ctx, accounts)),
        (false, true) => Some(memory_is(ctx, accounts, "is nearly full")),
        (false, false) => None,
    }
}

pub(crate) fn full_store(ctx: &Context, accounts: &[Account]) -> Finding {
    Finding { serious: true, ..memory_is(ctx, accounts, "is full, and writes get error 1114") }
}

fn memory_is(ctx: &Context, accounts: &[Account], state: &str) -> Finding {
    let (bytes, max) = memory(accounts).unwrap_or_default();
    let restart = if crate::cluster::slots(&ctx.place).len() == 1 { "up" } else { "rotate" };
    let raise = ctx.command(&format!("{restart} --set sql.memory_bytes_max={}", 2 * bytes.max(max)));
    let is_chosen =
        crate::cluster::started_with(&ctx.place, Slot::ALL[0], &["sql", "memory_bytes_max"]).is_some();
    let remedy = match plait_system::memory::group_limit().filter(|_| is_in_image() && !is_chosen) {
        Some(limit) => {
            format!("give the container more than its {}, from which this limit follows", text::bytes(limit))
        }
        None => format!("raise the limit: {raise}"),
    };
    Finding {
        about: "memory",
        serious: false,
        found: format!(
            "The memory of the SQL store {state}: it takes {} of {}.",
            text::bytes(bytes),
            text::bytes(max)
        ),
        next: Some(format!("delete rows, drop tables, or {remedy}")),
    }
}

pub(crate) fn of_cache(ctx: &Context, accounts: &[Account]) -> Vec<Finding> {
    let mut findings = Vec::new();
    let mut put =
        |serious, found, next| findings.push(Finding { about: "cache", serious, found, next: Some(next) });
    let primaries: Vec<Slot> = accounts.iter().filter(|a| a.is_cache_primary()).map(|a| a.slot).collect();
    if let [one, other, ..] = primaries[..] {
        put(
            true,
            format!("{one} and {other} are both primaries of the cache; one of them will lose its writes."),
            ctx.command("heal"),
        );
    }
    for account in accounts {
        if let Some(lost @ 1..) = account.status().map(|it| it.cache_writes_lost) {
            let found = format!(
                "{} has lost {} of the cache.",
                account.slot,
                counted(lost, "acknowledged async write")
            );
            put(
                false,
                found,
                format!("they are listed in {}", ctx.place.node(account.slot).join("discarded-*").display()),
            );
        }
    }
    findings
}
