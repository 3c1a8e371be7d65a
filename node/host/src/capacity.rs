//! Decides how much memory this node offers to the SQL store, unless `sql.memory_bytes_max` says it.
//!
//! The node's share is the machine's memory, or its control group's, divided among the nodes that run there. The
//! limits of `ulimit` may lower it. The store gets two fifths of what is left after [`OTHER_BYTES`], because an ALTER
//! copies a table, and because older versions of rows are not counted.

use crate::config::Config;
use plait_sql::Capacity;
use std::path::Path;

/// Memory for the log, the queues, the checkpoints and the threads.
const OTHER_BYTES: u64 = 192 << 20;
/// Address space that the threads' heaps reserve without using it.
const HEAP_SPACE_BYTES: u64 = 1 << 30;
/// The store gets at least this much.
const LEAST_BYTES: u64 = 4 << 20;

pub fn of(config: &Config) -> Capacity {
    match config.sql.memory_bytes_max {
        Some(0) => Capacity::UNLIMITED,
        Some(bytes) => Capacity { bytes, is_chosen: true },
        None => {
            let neighbours = if config.listen.peers.starts_with("https:") { 1 } else { config.nodes as u64 };
            let read = |path: &Path| std::fs::read_to_string(path).unwrap_or_default();
            Capacity { bytes: derived(read, neighbours), is_chosen: false }
        }
    }
}

/// The capacity on a machine with `neighbours` nodes, whose files `read` returns.
fn derived(read: impl Fn(&Path) -> String, neighbours: u64) -> u64 {
    let number = |path: &str, name: &str| {
        let text = read(Path::new(path));
        text.lines().find_map(|line| line.strip_prefix(name)?.split_whitespace().next()?.parse::<u64>().ok())
    };
    let machine = number("/proc/meminfo", "MemTotal:").map(|kib| kib << 10);
    let shared = machine.into_iter().chain(group_limit(&read)).map(|bytes| bytes / neighbours);
    let own = [("Max data size", "VmData:", 0), ("Max address space", "VmSize:", HEAP_SPACE_BYTES)];
    let own = own.into_iter().filter_map(|(limit, used, reserved)| {
        let used = number("/proc/self/status", used).unwrap_or(0) << 10;
        Some(number("/proc/self/limits", limit)?.saturating_sub(used + reserved))
    });
    let Some(share) = shared.chain(own).min() else { return u64::MAX };
    let mebibytes = (share.saturating_sub(OTHER_BYTES) / 5 * 2) >> 20;
    (mebibytes << 20).max(LEAST_BYTES)
}

/// The lowest limit of this process's control group and of those above it, in version 1 or 2.
fn group_limit(read: &impl Fn(&Path) -> String) -> Option<u64> {
    let groups = read(Path::new("/proc/self/cgroup"));
    let limits = groups.lines().filter_map(|line| {
        let (controllers, group) = line.split_once(':')?.1.split_once(":/")?;
        let (root, file) = match controllers {
            "" => ("/sys/fs/cgroup", "memory.max"),
            "memory" => ("/sys/fs/cgroup/memory", "memory.limit_in_bytes"),
            _ => return None,
        };
        let limit = |group: &Path| read(&Path::new(root).join(group).join(file)).trim().parse::<u64>().ok();
        Path::new(group).ancestors().filter_map(limit).min()
    });
    limits.min()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mebibytes(neighbours: u64, files: &[(&str, &str)]) -> u64 {
        let machine = [("/proc/meminfo", "MemTotal:       12582912 kB\nMemFree: 1 kB\n")];
        let read = |path: &Path| {
            let found = files.iter().chain(&machine).find(|(name, _)| Path::new(name) == path);
            found.map(|(_, text)| (*text).to_owned()).unwrap_or_default()
        };
        derived(read, neighbours) >> 20
    }

    #[test]
    fn the_lowest_limit_decides() {
        assert_eq!((mebibytes(3, &[]), mebibytes(1, &[])), (1561, 4838));
        let group = [
            ("/proc/self/cgroup", "0::/user/shop\n"),
            ("/sys/fs/cgroup/user/shop/memory.max", "max\n"),
            ("/sys/fs/cgroup/user/memory.max", "3221225472\n"),
        ];
        assert_eq!(mebibytes(3, &group), 332);
        let container =
            [("/proc/self/cgroup", "4:memory:/a\n"), ("/sys/fs/cgroup/memory/memory.limit_in_bytes", "1000")];
        assert_eq!(mebibytes(3, &container), 4);
        let ulimit = [
            (
                "/proc/self/limits",
                "Max data size  304087040  unlimited  bytes\nMax address space  unlimited\n",
            ),
            ("/proc/self/status", "VmData:\t   10240 kB\n"),
        ];
        assert_eq!(mebibytes(3, &ulimit), 35);
    }
}
