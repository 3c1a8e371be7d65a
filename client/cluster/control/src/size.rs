//! The sizes of a cluster, which the architecture calls *plans*. They go from Pro12 to Pro120; the number counts the
//! processors of all three nodes.

use crate::fail::{Fail, Res};

const SMALLEST: u32 = 12;
const LARGEST: u32 = 120;
/// Connections to a node for each of its processors.
const SQL_CONNECTIONS: u32 = 100;
const CACHE_CONNECTIONS: u32 = 250;
/// The largest size gives each node's cache one such part of the machine's memory.
const MEMORY_PARTS: u64 = 12;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Size(u32);

impl std::str::FromStr for Size {
    type Err = String;

    fn from_str(text: &str) -> Result<Size, String> {
        let number = text.to_ascii_lowercase().strip_prefix("pro").and_then(|rest| rest.parse::<u32>().ok());
        let known = number.filter(|number| (SMALLEST..=LARGEST).contains(number) && number % SMALLEST == 0);
        known.map(Size).ok_or_else(|| "the plans are pro12, pro24, pro36 and so on, up to pro120".to_owned())
    }
}

impl Size {
    /// PHP's workers on each node: one for each processor.
    pub fn workers(self) -> u32 {
        self.0 / 3
    }

    /// The settings of the nodes, on a machine with this much memory and so many processors. The largest size uses them all.
    pub fn settings(self, memory_bytes: u64, cores: u32) -> Vec<String> {
        let cache_mib = (memory_bytes >> 20) * u64::from(self.0) / u64::from(LARGEST) / MEMORY_PARTS;
        vec![
            format!("cache.memory_bytes_max={}MiB", cache_mib.max(1)),
            format!("host.sql_connections_max={}", self.workers() * SQL_CONNECTIONS),
            format!("host.cache_connections_max={}", self.workers() * CACHE_CONNECTIONS),
            format!("host.replica_connections_max={}", self.workers() * CACHE_CONNECTIONS),
            format!("host.cores={}", (cores * self.0).div_ceil(LARGEST)),
        ]
    }
}

/// The processors that this command may use; 0 if the system can't keep a node to some of them.
pub fn cores() -> u32 {
    if !plait_system::IS_LINUX {
        return 0;
    }

    std::thread::available_parallelism().map_or(1, |cores| cores.get() as u32)
}

/// The memory of this machine.
pub fn memory_bytes() -> Res<u64> {
    plait_system::machine::memory_bytes().ok_or_else(|| {
        Fail::unfit("can't tell how much memory this machine has", "the system does not say it")
            .next("set the sizes yourself, with --set")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_largest_plan_has_ten_times_the_smallest() {
        let [small, large] = ["pro12", "Pro120"].map(|name| name.parse::<Size>().expect("a plan"));
        assert_eq!((small.workers(), large.workers()), (4, 40));
        assert_eq!(
            small.settings(15 << 30, 8)[..2],
            ["cache.memory_bytes_max=128MiB", "host.sql_connections_max=400"]
        );
        assert_eq!(
            large.settings(15 << 30, 8)[..2],
            ["cache.memory_bytes_max=1280MiB", "host.sql_connections_max=4000"]
        );
        assert_eq!(
            [small, large].map(|size| size.settings(1, 8).remove(4)),
            ["host.cores=1", "host.cores=8"]
        );
        for name in ["", "12", "pro", "pro0", "pro13", "pro132", "pro-12"] {
            assert!(name.parse::<Size>().is_err(), "{name}");
        }
    }
}
