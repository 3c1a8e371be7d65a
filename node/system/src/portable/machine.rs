//! The machine's counters are missing, and no thread can be kept to a processor.

use super::needs_linux;
use std::io;
use std::ops::RangeInclusive;
use std::time::Duration;

pub fn memory_bytes() -> Option<u64> {
    let mut system = sysinfo::System::new().ok()?;
    system.refresh_memory();
    Some(system.total_memory()).filter(|bytes| *bytes > 0)
}

pub fn busy() -> Option<Duration> {
    None
}

pub fn written_kib() -> Option<u64> {
    None
}

pub fn memory_kills() -> u64 {
    0
}

/// It covers the defaults of both systems.
pub fn ephemeral_ports() -> RangeInclusive<u16> {
    32_768..=u16::MAX
}

pub fn mounts() -> String {
    String::new()
}

pub fn processors() -> io::Result<Vec<usize>> {
    needs_linux()
}

pub fn keep_to(_: &[usize]) -> io::Result<()> {
    needs_linux()
}
