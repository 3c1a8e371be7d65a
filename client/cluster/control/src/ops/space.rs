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
/// A node's reserve grows by one such part of the space for [`ROWS`] and [`CACHE`].
const RESERVED_PARTS: u64 = 8;
const ROWS: &str = "rows";
const CACHE: &str = "cache";

/// The node with the least space left, and its disk. Of several full ones, it is that with the smallest share.
fn fullest(accounts: &[Account]) -> Option<(Slot, Disk)> {
    let all = statuses(accounts).filter_map(|status| Slot::new(status.slot).zip(status.disk));
    all.min_by_key(|(_, disk)| (disk.available, disk.share))
}

/// The parts of a share, the largest first, each with the step that frees it.
fn uses(ctx: &Context, slot: Slot, disk: Disk) -> Vec<(u64, &'static str, String)> {
    let aside = format!("remove the old events and `aside` folders in {}", ctx.place.node(slot).display());
    let mut uses = vec![
        (disk.rows, ROWS, "delete rows or tables".to_owned()),
        (disk.cache, CACHE, "delete keys".to_owned()),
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
    if disk.available >= warning_bytes(disk) {
        return None;
    }

    let is_full = disk.available == 0;
    let state = match is_full {
        true if disk.refuses => "is full, so new rows, keys and files are refused",
        true => "is full. The other nodes go on, and this one ends if it can't write its log",
        false => "is nearly full",
    };
    let found = format!("The disk of {slot} {state}. {}.", describe(ctx, slot, disk));

    Some(Finding { about: "disk", serious: is_full, found, next: Some(advice(ctx, slot, disk)) })
}

/// With less than this available, a disk is nearly full.
fn warning_bytes(disk: Disk) -> u64 {
    disk.reserve.max(disk.share / WARNING_PARTS)
}

/// The bytes by which the share is too small for its parts and the reserve.
fn shortfall(disk: Disk) -> u64 {
    (disk.rows + disk.cache + disk.files + disk.removed + disk.other + disk.reserve)
        .saturating_sub(disk.share)
}

/// The steps for the largest parts that together leave room for new data. Empty if not even all of them would.
fn removals(disk: Disk, uses: Vec<(u64, &'static str, String)>) -> Vec<String> {
    let mut steps = Vec::new();
    let mut freed = 0;
    for (size, name, step) in uses.into_iter().filter(|(size, ..)| *size >= NAMED_BYTES_MIN) {
        steps.push(step);
        freed += size;
        if matches!(name, ROWS | CACHE) {
            freed += size / RESERVED_PARTS;
        }
        if freed > shortfall(disk) {
            return steps;
        }
    }
    Vec::new()
}

fn advice(ctx: &Context, slot: Slot, disk: Disk) -> String {
    if disk.is_freeing && disk.removed >= shortfall(disk).max(disk.reserve / WARNING_PARTS) {
        return "wait a minute, until the contents of removed files are freed".to_owned();
    }

    // So much more ends the warning, whose threshold grows with the share.
    let missing = shortfall(disk) + warning_bytes(disk) - disk.available;
    let wanted = missing + missing / (WARNING_PARTS - 1);
    let room = if disk.is_capped {
        format!("raise the limit: {}", raise(ctx, disk.share + wanted.max(disk.share)))
    } else if ctx.place.is_attached() {
        format!("make room on the disk of the machine of {slot}: free {} or more", bytes(wanted))
    } else {
        let for_all_nodes = bytes(wanted * crate::cluster::slots(&ctx.place).len() as u64);
        format!("make room on the disk of {}: free {for_all_nodes} or more", ctx.place.node(slot).display())
    };

    match &removals(disk, uses(ctx, slot, disk))[..] {
        [] => room,
        steps => format!("{} that you no longer need, or {room}", steps.join(" and ")),
    }
}

/// The same, only if the disk is full.
pub(crate) fn full(ctx: &Context, accounts: &[Account]) -> Option<Finding> {
    finding(ctx, accounts).filter(|finding| finding.serious)
}

/// The command that sets `host.disk_bytes_max`.
fn raise(ctx: &Context, share: u64) -> String {
    let restart = if crate::cluster::slots(&ctx.place).len() == 1 { "up" } else { "rotate" };
    ctx.command(&format!("{restart} --set host.disk_bytes_max={}MiB", share.div_ceil(1 << 20)))
}

#[test]
fn a_removal_is_advised_only_if_it_can_make_room() {
    const MIB: u64 = 1 << 20;
    for name in [ROWS, CACHE] {
        for (share, advised) in
            [(0, ""), (42, ""), (48, ""), (49, "data files"), (68, "data files"), (69, "data"), (160, "data")]
        {
            // Without data, the reserve is 48 MiB.
            let base = Disk { share: share * MIB, reserve: 58 * MIB, files: 20 * MIB, ..Disk::default() };
            let disk =
                if name == ROWS { Disk { rows: 80 * MIB, ..base } } else { Disk { cache: 80 * MIB, ..base } };
            let uses = vec![(80 * MIB, name, "data".to_owned()), (disk.files, "files", "files".to_owned())];
            assert_eq!(removals(disk, uses).join(" "), advised, "{name} in {share} MiB");
        }
    }
}
