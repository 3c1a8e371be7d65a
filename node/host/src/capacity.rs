//! Finds the budget for this node's memory, unless `host.memory_bytes_max` says it.
//!
//! The budget is the machine's memory, or its control group's, divided among the nodes that run there. The limits of
//! `ulimit` may lower it.

use crate::config::Config;
use plait_base::Budget;
use plait_sql::Capacity;
use std::path::Path;

/// Address space that is no data: the program's code, and ranges that are only reserved.
const CODE_BYTES: u64 = 128 << 20;
/// A door takes one connection for each so many bytes of the budget.
const CONNECTION_BYTES: u64 = 256 << 10;
/// The least budget, whatever the limits say.
const LEAST_BYTES: u64 = 64 << 20;

pub fn budget(config: &Config) -> Budget {
    let neighbours = config.nodes_on_machine() as u64;
    let read = |path: &Path| std::fs::read_to_string(path).unwrap_or_default();
    match config.host.memory_bytes_max.or_else(|| derived(read, neighbours)) {
        None | Some(0) => Budget::default(),
        Some(bytes) => Budget::new(bytes.max(LEAST_BYTES), config.cache.memory_bytes_max, crate::gauge::read),
    }
}

/// Lowers each door's number of connections to what the budget allows.
pub fn fit_connections(config: &mut Config) {
    let most = budget(config).part(CONNECTION_BYTES).min(usize::MAX as u64) as usize;
    config.host.connections_max.0.values_mut().for_each(|max| *max = most.min(*max));
}

/// The memory that this node offers to the rows.
pub fn of(config: &Config, budget: &Budget) -> Capacity {
    match config.sql.memory_bytes_max {
        Some(0) => Capacity::UNLIMITED,
        Some(bytes) => Capacity { bytes, is_chosen: true },
        None => Capacity { bytes: budget.rows_bytes_max(), is_chosen: false },
    }
}

/// The budget on a machine with `neighbours` nodes, whose files `read` returns.
fn derived(read: impl Fn(&Path) -> String, neighbours: u64) -> Option<u64> {
    let number = |path: &str, name: &str| {
        let text = read(Path::new(path));
        text.lines().find_map(|line| line.strip_prefix(name)?.split_whitespace().next()?.parse::<u64>().ok())
    };
    let machine = number("/proc/meminfo", "MemTotal:").map(|kib| kib << 10);
    let shared = machine.into_iter().chain(group_limit(&read)).map(|bytes| bytes / neighbours);
    let own = [("Max data size", 0), ("Max address space", CODE_BYTES)];
    let own = own
        .into_iter()
        .filter_map(|(limit, code)| Some(number("/proc/self/limits", limit)?.saturating_sub(code)));
    shared.chain(own).min().map(|bytes| bytes.max(LEAST_BYTES))
}

/// The lowest limit of this process's control group and of those above it, in version 1 or 2.
fn group_limit(read: &impl Fn(&Path) -> String) -> Option<u64> {
    let groups = read(Path::new("/proc/self/cgroup"));
    let limits = groups.lines().filter_map(|line| {
        let (controllers, group) = line.split_once(':')?.1.split_once(":/")?;
        // Above `memory.high`, Linux throttles the group.
        let (root, files): (_, &[&str]) = match controllers {
            "" => ("/sys/fs/cgroup", &["memory.max", "memory.high"]),
            "memory" => ("/sys/fs/cgroup/memory", &["memory.limit_in_bytes"]),
            _ => return None,
        };
        let groups = Path::new(group).ancestors().map(|group| Path::new(root).join(group));
        let paths = groups.flat_map(|group| files.iter().map(move |file| group.join(file)));
        paths.filter_map(|path| read(&path).trim().parse::<u64>().ok()).min()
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
        derived(read, neighbours).expect("the machine has memory") >> 20
    }

    #[test]
    fn the_lowest_limit_decides() {
        assert_eq!((mebibytes(3, &[]), mebibytes(1, &[])), (4096, 12288));
        let group = [
            ("/proc/self/cgroup", "0::/user/shop\n"),
            ("/sys/fs/cgroup/user/shop/memory.max", "max\n"),
            ("/sys/fs/cgroup/user/memory.max", "3221225472\n"),
        ];
        assert_eq!(mebibytes(3, &group), 1024);
        let throttled = [&group[..], &[("/sys/fs/cgroup/user/shop/memory.high", "1073741824\n")]].concat();
        assert_eq!(mebibytes(3, &throttled), 341);
        let container =
            [("/proc/self/cgroup", "4:memory:/a\n"), ("/sys/fs/cgroup/memory/memory.limit_in_bytes", "1000")];
        assert_eq!(mebibytes(3, &container), 64);
        let ulimit = [(
            "/proc/self/limits",
            "Max data size  304087040  unlimited  bytes\nMax address space  unlimited\n",
        )];
        assert_eq!(mebibytes(3, &ulimit), 290);
    }
}
