//! Finds the budget for this node's memory, unless `host.memory_bytes_max` says it.
//!
//! The budget is the machine's memory, or its control group's, divided among the nodes that run there. The limits of
//! `ulimit` may lower it.

use crate::config::Config;
use plait_base::Budget;
use plait_sql::Capacity;
use plait_system::{machine, memory};

/// Address space that is no data: the program's code, and ranges that are only reserved.
const CODE_BYTES: u64 = 128 << 20;
/// A door takes one connection for each so many bytes of the budget.
const CONNECTION_BYTES: u64 = 256 << 10;
/// The least budget, whatever the limits say.
const LEAST_BYTES: u64 = 64 << 20;

pub fn budget(config: &Config) -> Budget {
    let neighbours = config.nodes_on_machine() as u64;
    let shared = || [machine::memory_bytes(), memory::group_limit()];
    let own =
        || [memory::data_limit(), memory::address_limit().map(|bytes| bytes.saturating_sub(CODE_BYTES))];
    match config.host.memory_bytes_max.or_else(|| derived(shared(), neighbours, own())) {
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

/// The budget under the limits that `neighbours` nodes share, and those of this process alone.
fn derived(shared: [Option<u64>; 2], neighbours: u64, own: [Option<u64>; 2]) -> Option<u64> {
    let parts = shared.into_iter().flatten().map(|bytes| bytes / neighbours);
    parts.chain(own.into_iter().flatten()).min().map(|bytes| bytes.max(LEAST_BYTES))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mebibytes(neighbours: u64, group: Option<u64>, ulimit: Option<u64>) -> u64 {
        derived([Some(12 << 30), group], neighbours, [ulimit, None]).expect("the machine has memory") >> 20
    }

    #[test]
    fn the_lowest_limit_decides() {
        assert_eq!((mebibytes(3, None, None), mebibytes(1, None, None)), (4096, 12288));
        assert_eq!(mebibytes(3, Some(3 << 30), None), 1024);
        assert_eq!(mebibytes(3, Some(1 << 30), None), 341);
        assert_eq!(mebibytes(3, Some(1000), None), 64);
        assert_eq!(mebibytes(3, None, Some(304_087_040)), 290);
    }
}
