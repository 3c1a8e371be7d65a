//! Processes, as `/proc` shows them.

use super::{entries, number, text, ticks};
use crate::process::Stat;
use rustix::process::{Pid, PidfdFlags, Signal, pidfd_open, pidfd_send_signal};
use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};
use std::io;
use std::os::fd::{AsFd, OwnedFd};
use std::path::PathBuf;
use std::time::Duration;

/// Differs after each start of the machine, if start times begin again then.
pub fn boot_id() -> String {
    text("/proc/sys/kernel/random/boot_id").trim().to_owned()
}

pub fn pids() -> Vec<u32> {
    entries("/proc").filter_map(|entry| entry.file_name().to_str()?.parse().ok()).collect()
}

/// The fields of /proc/PID/stat behind the name. That is in parentheses, and may have any characters.
fn fields(stat: &str) -> Vec<&str> {
    stat.rsplit_once(')').map_or("", |(_, rest)| rest).split_whitespace().collect()
}

fn parse(stat: &str) -> Option<Stat> {
    let fields = fields(stat);
    let threads: u32 = fields.get(17)?.parse().ok()?;
    Some(Stat {
        runs: fields[0] != "Z" || threads > 1,
        parent: fields[1].parse().ok()?,
        session: fields[3].parse().unwrap_or(0),
        started: fields.get(19)?.parse().ok()?,
    })
}

pub fn stat(pid: u32) -> Option<Stat> {
    parse(&text(format!("/proc/{pid}/stat")))
}

/// All processes that run.
pub fn running() -> Vec<(u32, Stat)> {
    pids().into_iter().filter_map(|pid| Some((pid, stat(pid).filter(|stat| stat.runs)?))).collect()
}

/// The sum of two adjacent times in /proc/PID/stat.
fn two_times(pid: u32, at: usize) -> Option<Duration> {
    let stat = text(format!("/proc/{pid}/stat"));
    let fields = fields(&stat);
    fields.get(at..at + 2)?.iter().map(|field| field.parse::<u64>().ok()).sum::<Option<u64>>().map(ticks)
}

/// User plus system CPU time.
pub fn cpu(pid: u32) -> Option<Duration> {
    two_times(pid, 11)
}

/// CPU time of its children that have ended.
pub fn cpu_of_children(pid: u32) -> Option<Duration> {
    two_times(pid, 13)
}

/// The proportional set size: shared pages are divided among the processes that share them.
pub fn pss_bytes(pid: u32) -> Option<u64> {
    number(&text(format!("/proc/{pid}/smaps_rollup")), "Pss:").map(|kib| kib << 10)
}

/// The bytes that it has written to disks.
pub fn written_bytes(pid: u32) -> Option<u64> {
    number(&text(format!("/proc/{pid}/io")), "write_bytes:")
}

/// The name of its program.
pub fn name(pid: u32) -> String {
    text(format!("/proc/{pid}/comm")).trim().to_owned()
}

fn words(pid: u32, file: &str) -> Vec<Vec<u8>> {
    let all = std::fs::read(format!("/proc/{pid}/{file}")).unwrap_or_default();
    all.split(|byte| *byte == 0).map(<[u8]>::to_vec).collect()
}

/// Its command line.
pub fn arguments(pid: u32) -> Vec<Vec<u8>> {
    words(pid, "cmdline")
}

/// The variables with which it has started, each as `NAME=VALUE`.
pub fn environment(pid: u32) -> Vec<Vec<u8>> {
    words(pid, "environ")
}

pub fn working_directory(pid: u32) -> Option<PathBuf> {
    std::fs::read_link(format!("/proc/{pid}/cwd")).ok()
}

/// The files that any process has open as one of these descriptors.
pub fn files_at(descriptors: &[u32]) -> Vec<(u32, PathBuf)> {
    let of_process = |pid: u32| {
        let paths =
            descriptors.iter().flat_map(move |number| std::fs::read_link(format!("/proc/{pid}/fd/{number}")));
        paths.map(move |path| (pid, path))
    };
    pids().into_iter().flat_map(of_process).collect()
}

/// Moves this process into the network namespace of another one, and first perhaps into its user namespace.
pub fn join_network(pid: u32, as_its_user: bool) -> io::Result<()> {
    let open = |name: &str| std::fs::File::open(format!("/proc/{pid}/ns/{name}"));
    let (user, network) = (open("user")?, open("net")?);
    if as_its_user {
        move_into_link_name_space(user.as_fd(), Some(LinkNameSpaceType::User))?;
    }
    Ok(move_into_link_name_space(network.as_fd(), Some(LinkNameSpaceType::Network))?)
}

/// Stays with one process, also when its pid is given to another. Open it before checking whose pid that is.
pub struct Handle(OwnedFd);

impl Handle {
    pub fn open(pid: u32) -> Option<Handle> {
        pidfd_open(Pid::from_raw(pid.try_into().ok()?)?, PidfdFlags::empty()).ok().map(Handle)
    }

    /// Returns whether the signal was sent.
    pub fn signal(&self, signal: Signal) -> bool {
        pidfd_send_signal(&self.0, signal).is_ok()
    }

    /// A descriptor that becomes readable when the process ends.
    pub fn into_descriptor(self) -> Option<OwnedFd> {
        Some(self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_process_runs_until_its_last_thread_has_ended() {
        let of = |state, threads| {
            let line = format!("7 (a ) b) {state} 1 7 7 0 -1 4 0 0 0 0 5 6 0 0 20 0 {threads} 0 4242 0 0");
            let stat = parse(&line).expect("it is a line of the kernel's");
            assert_eq!(stat.started, 4242);
            stat.runs
        };
        assert!(of('S', 1) && of('Z', 3));
        assert!(!of('Z', 1));
    }
}
