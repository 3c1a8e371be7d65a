//! Measures the memory of this process for its budget.
//!
//! The allocator's count is exact and cheap. The system's count costs a call, so it is read again only when the other
//! has moved, or when memory was given back. In between it is taken to move alike.

use crate::alloc;
use plait_base::budget::Reading;
use std::sync::atomic::{AtomicI64, Ordering::Relaxed};

/// The allocated bytes may change by so much before the system is asked again.
const STALE_BYTES: u64 = 2 << 20;
/// Free pages are given back at once when they have grown by so much.
const FREED_BYTES: i64 = 16 << 20;

/// The allocated bytes when the system was last asked, and by how much its answer exceeded them.
static ASKED_AT: AtomicI64 = AtomicI64::new(i64::MIN);
static BESIDE: AtomicI64 = AtomicI64::new(0);
/// The lowest value of that since pages were last given back here.
static LEAST_BESIDE: AtomicI64 = AtomicI64::new(i64::MAX);

pub(crate) fn read() -> Reading {
    let allocated = alloc::allocated() as i64;
    if allocated.abs_diff(ASKED_AT.load(Relaxed)) > STALE_BYTES {
        ASKED_AT.store(allocated, Relaxed);
        let measure = || footprint().map_or(0, |bytes| bytes - allocated);
        let mut beside = measure();

        // Pages that were just freed would count as used until the allocator gives them back by itself.
        if beside > LEAST_BESIDE.fetch_min(beside, Relaxed).saturating_add(FREED_BYTES)
            && alloc::release_small()
        {
            beside = measure();
            LEAST_BESIDE.store(beside, Relaxed);
        }
        BESIDE.store(beside, Relaxed);
    }
    Reading { allocated: allocated as u64, footprint: (allocated + BESIDE.load(Relaxed)).max(0) as u64 }
}

/// Makes the next reading ask the system.
pub(crate) fn forget() {
    ASKED_AT.store(i64::MIN, Relaxed);
}

/// Under `ulimit`, all writable address space of the process. Otherwise its resident pages that belong to no file.
fn footprint() -> Option<i64> {
    let sizes = plait_system::memory::sizes(std::process::id())?;
    Some(if alloc::has_limit() { sizes.writable } else { sizes.anonymous } as i64)
}
