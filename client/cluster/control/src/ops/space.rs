//! Says what takes the nodes' shares of their disks, and warns before one is used up.

use crate::account::{Account, statuses};
use crate::context::Context;
use crate::fail::Finding;
use crate::slot::Slot;
use crate::text::bytes;
use plait_proto::status::Disk;

/// A disk is nearly full if the data may take only one such part of the share more, or only as much as the reserve.
const WARNING_PARTS: u64 = 5;
/// Smaller amounts are not worth naming.
const NAMED_BYTES_MIN: u64 = 1 << 20;

/// The node with the least space left, and its disk. Of several full ones, it is that with the smallest share.
fn fullest(accounts: &[Account]) -> Option<(Slot, Disk)> {
    let all = statuses(accounts).filter_map(|status| Slot::new(status.slot).zip(status.disk));
    all.min_by_key(|(_, disk)| (disk.available, disk.share))
}

/// The parts of a share, the largest first, each with the step that frees it.
fn uses(ctx: &Context, slot: Slot, disk: Disk) -> Vec<(u64, &'static str, String)> {
    let aside = format!("remove the old events and `aside` folders in {}", ctx.place.node(slot).display());
    let mut uses = vec![
        (disk.rows, "rows", "delete rows or tables".to_owned()),
        (disk.cache, "cache", "delete keys".to_owned()),
        (disk.files, "files", "remove shared files".to_owned()),
        (disk.removed, "removed files", "remove more of the shared files".to_owned()),
        (disk.other, "other files", aside),
    ];
    uses.sort_by_key(|(size, ..)| std::cmp::Reverse(*size));
    uses
}

fn describe(ctx: &Context, slot: Slot, disk: Disk) -> String {
    let named = uses(ctx, slot, disk).into_iter().filter(|(size, ..)| *size >= NAMED_BYTES_MIN);
    let parts: Vec<String> = named.map(|(size, name, _)| format!("{name} {}, ", bytes(size))).collect();
    let log = if disk.log > disk.reserve { "log" } else { "reserve for the log" };
    format!(
        "{slot} has {} left of its share of {}: {}{log} {}",
        bytes(disk.available),
        bytes(disk.share),
        parts.concat(),
        bytes(disk.log.max(disk.reserve))
    )
}

/// The parts of the fullest node's share, as a sentence. `None` if no node reports its disk.
pub(super) fn parts(ctx: &Context, accounts: &[Account]) -> Option<String> {
    fullest(accounts).map(|(slot, disk)| describe(ctx, slot, disk))
}

/// The finding of a disk that is full or nearly full.
pub(crate) fn finding(ctx: &Context, accounts: &[Account]) -> Option<Finding> {
    let (slot, disk) = fullest(accounts)?;
    if disk.available >= disk.reserve.max(disk.share / WARNING_PARTS) {
        return None;
    }

    let is_full = disk.available == 0;
    let state = match is_full {
        true if disk.refuses => "is full, so new rows, keys and files are refused",
        true => "is full. The other nodes go on, and this one ends if it can't write its log",
        false => "is nearly full",
    };
    let found = format!("The disk of {slot} {state}. {}.", describe(ctx, slot, disk));

    let dir = ctx.place.node(slot);
    let room = match disk.is_capped {
        true => format!("raise the limit: {}", raise(ctx, disk)),
        false if ctx.place.is_attached() => format!("make room on the disk of the machine of {slot}"),
        false => format!("make room on the disk of {}", dir.display()),
    };
    let largest = uses(ctx, slot, disk).into_iter().next().filter(|(size, ..)| *size >= NAMED_BYTES_MIN);
    let next = match largest {
        _ if disk.is_freeing && disk.removed >= disk.reserve / WARNING_PARTS => {
            "wait a minute, until the contents of removed files are freed".to_owned()
        }
        Some((_, _, step)) => format!("{step} that you no longer need, or {room}"),
        None => room,
    };
    Some(Finding { about: "disk", serious: is_full, found, next: Some(next) })
}

/// The same, only if the disk is full.
pub(crate) fn full(ctx: &Context, accounts: &[Account]) -> Option<Finding> {
    finding(ctx, accounts).filter(|finding| finding.serious)
}

/// The command that doubles `host.disk_bytes_max`.
fn raise(ctx: &Context, disk: Disk) -> String {
    let restart = if crate::cluster::slots(&ctx.place).len() == 1 { "up" } else { "rotate" };
    ctx.command(&format!("{restart} --set host.disk_bytes_max={}MiB", (2 * disk.share).div_ceil(1 << 20)))
}
