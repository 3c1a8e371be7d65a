//! One name for the crates of Plait's client side.
//!
//! The client library is `plait-library`, and is always here. The default feature `program` adds the parts of the
//! program `plait`: `plait-control` starts and breaks clusters, and `plait-cli` is the command line. Without that
//! feature, this crate needs neither FUSE nor a parser of command lines.

pub use plait_library::resp;
pub use plait_library::{
    Admin, Client, DiskRule, Done, Error, Failure, Fault, Isolation, LinkRule, Node, Outcome, Policy, Rows,
    Script, Session, TestCluster, Value,
};

#[cfg(feature = "program")]
pub use plait_cli::{cli, say, verb};
#[cfg(feature = "program")]
pub use plait_control::ops::modes;
#[cfg(feature = "program")]
pub use plait_control::{
    account, cluster, distribution, fail, faults, home, http, mysql, ports, process, real, slot, supervise,
};
