//! There are no control groups, and the C library's allocator has no settings.

use super::process::look;
use crate::memory::Sizes;
use sysinfo::ProcessRefreshKind;

/// Only the resident pages are known, including those of the program's code.
pub fn sizes(pid: u32) -> Option<Sizes> {
    let resident = look(pid, ProcessRefreshKind::nothing().with_memory(), sysinfo::Process::memory)?;
    Some(Sizes { resident, anonymous: resident, writable: resident })
}

pub fn group_limit() -> Option<u64> {
    None
}

pub fn avoid_huge_pages() {}

pub fn advise_huge_pages(_: *mut u8, _: usize) {}

pub fn tune_heaps(_: usize, _: bool) {}

pub fn trim_heaps() {}
