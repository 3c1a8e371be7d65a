//! A number that all descendants of a command carry, and that other processes can read.
//!
//! A variable is not enough: `env -i` drops it, and NGINX and Redis overwrite it with their titles. So the tag is the soft
//! limit on file locks, which each child inherits, and which Linux has ignored since 2.4.25.

use super::{number, text};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use std::os::unix::process::CommandExt;
use std::process::Command;

/// `None` takes away the tag that the command would inherit. Under a lower hard limit, it gets none.
pub fn give(command: &mut Command, tag: Option<u64>) {
    let limit = Rlimit { current: tag, ..getrlimit(Resource::Locks) };
    // SAFETY: between fork and exec the closure makes one system call, and allocates nothing.
    unsafe { command.pre_exec(move || setrlimit(Resource::Locks, limit).or(Ok(()))) };
}

/// The line to run for `line`, in a shell that is given this tag.
pub fn show_in(line: &str, _tag: u64) -> String {
    line.to_owned()
}

pub fn of(pid: u32) -> Option<u64> {
    number(&text(format!("/proc/{pid}/limits")), "Max file locks")
}

/// All processes, each with its tag.
pub fn all() -> Vec<(u32, Option<u64>)> {
    super::process::pids().into_iter().map(|pid| (pid, of(pid))).collect()
}
