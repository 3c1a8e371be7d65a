//! Says what the nodes' budgets for memory hold, and which share of them is used up.

use crate::account::{Account, statuses};
use crate::context::Context;
use crate::fail::Finding;
use crate::text::bytes;
use plait_proto::status::Memory;

/// The node that has the least room, and its memory.
fn fullest(accounts: &[Account]) -> Option<(u8, Memory)> {
    let all = statuses(accounts).filter_map(|status| Some((status.slot, status.memory?)));
    all.min_by_key(|(_, memory)| memory.budget.saturating_sub(memory.used))
}

/// The parts of that node's memory, as a sentence. `None` if no node has a budget.
pub(super) fn parts(accounts: &[Account]) -> Option<String> {
    let (slot, memory) = fullest(accounts)?;
    let parts = [
        format!("rows {}", bytes(memory.rows)),
        format!("old versions {}", bytes(memory.old_versions)),
        format!("sessions {}", bytes(memory.sessions)),
        format!("cache {} of {}", bytes(memory.cache), bytes(memory.cache_max)),
        format!("files' tree {} of {}", bytes(memory.files), bytes(memory.files_max)),
        format!("log {}", bytes(memory.log)),
        format!("connections and the rest {}", bytes(memory.other)),
    ];
    Some(format!("n{slot} uses {} of {}: {}", bytes(memory.used), bytes(memory.budget), parts.join(", ")))
}

/// The step that doubles the budget.
fn raise(ctx: &Context, accounts: &[Account]) -> String {
    let lowest = statuses(accounts).filter_map(|status| status.memory).map(|memory| memory.budget).min();
    let restart = if crate::cluster::slots(&ctx.place).len() == 1 { "up" } else { "rotate" };
    let mebibytes = (2 * lowest.unwrap_or_default()) >> 20;
    let command = ctx.command(&format!("{restart} --set host.memory_bytes_max={mebibytes}MiB"));
    format!("if the machine has the memory, raise the nodes' budget: {command}")
}

pub(crate) fn short(ctx: &Context, accounts: &[Account]) -> Option<Finding> {
    let slot = statuses(accounts).find(|status| status.memory.is_some_and(|memory| memory.short))?.slot;
    Some(Finding {
        about: "memory",
        serious: false,
        found: format!(
            "The memory of n{slot} is short, so it refuses large requests and may end large sessions."
        ),
        next: Some(format!("close large sessions, or {}", raise(ctx, accounts))),
    })
}

/// The finding of a node whose measured memory lets no data grow.
pub(crate) fn exhausted(ctx: &Context, accounts: &[Account]) -> Option<Finding> {
    let slot = statuses(accounts).find(|status| status.memory.is_some_and(|memory| memory.exhausted))?.slot;
    Some(Finding {
        about: "memory",
        serious: true,
        found: format!("The memory of n{slot} is nearly used up, so it refuses new rows, keys and files."),
        next: Some(format!("delete data, or {}", raise(ctx, accounts))),
    })
}

/// The finding of a transaction that keeps many old versions.
pub(crate) fn old_reader(accounts: &[Account]) -> Option<Finding> {
    statuses(accounts).find_map(|status| {
        let (slot, memory) = (status.slot, status.memory?);
        let (connection, kept) = (memory.oldest_reader?, bytes(memory.old_versions));
        let (client, kill) = match connection {
            0 => ("a gRPC client".to_owned(), String::new()),
            id => (format!("connection {id}"), format!(", or send KILL {id} to the SQL port of n{slot}")),
        };
        Some(Finding {
            about: "memory",
            serious: false,
            found: format!("The open transaction of {client} keeps {kept} of old row versions on n{slot}."),
            next: Some(format!("commit it or roll it back{kill}")),
        })
    })
}

pub(crate) fn full_cache(ctx: &Context, accounts: &[Account]) -> Finding {
    Finding {
        about: "cache",
        serious: true,
        found: "The cache has reached its share of the nodes' memory, and refuses writes.".to_owned(),
        next: Some(format!("delete keys, or {}", raise(ctx, accounts))),
    }
}

pub(crate) fn is_tree_full(accounts: &[Account]) -> bool {
    statuses(accounts).filter_map(|status| status.memory).any(|memory| memory.files >= memory.files_max)
}

pub(crate) fn full_tree(ctx: &Context, accounts: &[Account]) -> Finding {
    Finding {
        about: "files",
        serious: true,
        found: "The files have reached their share of the nodes' memory, and writes get ENOSPC.".to_owned(),
        next: Some(format!("remove files, or {}", raise(ctx, accounts))),
    }
}
