//! The kernel's counters, and the processors of a thread.

use super::{number, text, ticks};
use rustix::thread::{CpuSet, sched_getaffinity, sched_setaffinity};
use std::io;
use std::ops::RangeInclusive;
use std::time::Duration;

pub fn memory_bytes() -> Option<u64> {
    number(&text("/proc/meminfo"), "MemTotal:").map(|kib| kib << 10)
}

/// CPU time of the whole machine since its start, including the kernel's own work.
pub fn busy() -> Option<Duration> {
    let stat = text("/proc/stat");
    let fields: Vec<u64> =
        stat.lines().next()?.split_whitespace().skip(1).map_while(|it| it.parse().ok()).collect();
    // The fields are: user, nice, system, idle, iowait, irq, softirq, steal.
    Some(ticks([0, 1, 2, 5, 6, 7].iter().filter_map(|at| fields.get(*at)).sum()))
}

/// KiB that the whole machine has written to its disks since its start.
pub fn written_kib() -> Option<u64> {
    number(&text("/proc/vmstat"), "pgpgout ")
}

/// The number of processes that the kernel has killed for want of memory.
pub fn memory_kills() -> u64 {
    number(&text("/proc/vmstat"), "oom_kill ").unwrap_or(0)
}

/// The ports that the kernel gives to outgoing connections.
pub fn ephemeral_ports() -> RangeInclusive<u16> {
    let range = text("/proc/sys/net/ipv4/ip_local_port_range");
    let mut ends = range.split_whitespace().filter_map(|word| word.parse().ok());
    ends.next().unwrap_or(32_768)..=ends.next().unwrap_or(60_999)
}

/// This process's mounts, in the format of proc_pid_mountinfo(5).
pub fn mounts() -> String {
    text("/proc/self/mountinfo")
}

/// The processors on which the calling thread may run.
pub fn processors() -> io::Result<Vec<usize>> {
    let set = sched_getaffinity(None)?;
    Ok((0..CpuSet::MAX_CPU).filter(|processor| set.is_set(*processor)).collect())
}

/// Keeps the calling thread, and all that it starts, to these processors.
pub fn keep_to(processors: &[usize]) -> io::Result<()> {
    let mut set = CpuSet::new();
    processors.iter().for_each(|processor| set.set(*processor));
    Ok(sched_setaffinity(None, &set)?)
}
