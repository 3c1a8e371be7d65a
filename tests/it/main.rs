//! End-to-end tests of properties that are visible only from outside. They check safety; `plait-bench` measures speed.

mod access;
mod busy;
mod cache;
mod crowd;
mod disks;
mod durability;
mod faults;
mod files;
mod first_hour;
mod hostile;
mod judge;
mod life;
mod live;
mod mounts;
mod posix;
mod promises;
mod readme;
mod report;
mod roundtrip;
mod scenarios;
mod simulator;
mod sql;
mod tidy;
mod tools;
mod wire;
