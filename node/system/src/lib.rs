//! All that differs between Linux and macOS. No other crate reads `/proc`, except those of the mount and of the real services.
//!
//! A function that Linux does better has two forms, in `linux/` and `portable/`. Linux's form has the documentation, and the
//! portable one says what it lacks. The feature `portable` builds those on Linux too, where `tests/run portable` tests them.
//!
//! Syncs need no form: on macOS, `File::sync_all` and `File::sync_data` use `F_FULLFSYNC`, which reaches the disk.
#![allow(unsafe_code, reason = "this crate wraps the system calls that std and rustix lack")]

pub mod clock;
pub mod file;
pub mod machine;
pub mod memory;
pub mod process;
pub mod signal;
pub mod sockets;

#[cfg_attr(all(target_os = "linux", not(feature = "portable")), path = "linux/mod.rs")]
#[cfg_attr(any(not(target_os = "linux"), feature = "portable"), path = "portable/mod.rs")]
mod forms;

pub use forms::{random, tag};

/// False on macOS, and wherever the portable forms are switched on.
pub const IS_LINUX: bool = cfg!(all(target_os = "linux", not(feature = "portable")));

/// The next step for a user who has asked for something that needs Linux.
pub const USE_LINUX: &str = "use the container image, or a virtual machine: docs/guides/install.md";
