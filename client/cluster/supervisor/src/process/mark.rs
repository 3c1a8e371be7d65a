//! Finds all descendants of a command, also when Plait itself was killed, and they have another parent.
//!
//! A variable is not enough: `env -i` drops it, and NGINX and Redis overwrite it with their titles. So the mark is also
//! kept in the soft limit on file locks, which each child inherits, and which Linux has ignored since 2.4.25.

use super::Process;
use rustix::process::{Resource, Rlimit, Signal, getrlimit, setrlimit};
use std::collections::BTreeSet;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

/// A limit with this bit has marks. Below it are 28 bits for a run, 28 for a sweep, and those of a role.
const MARKED: u64 = 1 << 62;
const HASH_BITS: u32 = 28;
const ROLE_BITS: u32 = 6;
const END_MAX: Duration = Duration::from_secs(5);

/// The roles in a sweep. The workers have those between these two.
pub const HELPER: u8 = 0;
pub const COMMAND: u8 = (1 << ROLE_BITS) - 1;

/// The mark of the processes of one `plait run`, or of one sweep. A process can have one of each.
pub struct Mark {
    variable: &'static str,
    directory: PathBuf,
    shift: u32,
}

fn limit_of(pid: u32) -> Option<u64> {
    let limits = std::fs::read_to_string(format!("/proc/{pid}/limits")).ok()?;
    limits.split_once("Max file locks")?.1.split_whitespace().next()?.parse().ok()
}

fn set_limit(command: &mut Command, current: Option<u64>) {
    let limit = Rlimit { current, ..getrlimit(Resource::Locks) };
    // SAFETY: between fork and exec the closure makes one system call, and allocates nothing.
    #[allow(unsafe_code, reason = "std has no way to give a child a limit")]
    unsafe {
        // Under a lower hard limit, the variable is the only mark.
        command.pre_exec(move || setrlimit(Resource::Locks, limit).or(Ok(())));
    }
}

/// The inodes of the sockets that a process has open.
pub fn sockets(pid: u32) -> BTreeSet<u64> {
    let links = std::fs::read_dir(format!("/proc/{pid}/fd")).into_iter().flatten().flatten();
    let inode = |link: PathBuf| link.to_str()?.strip_prefix("socket:[")?.strip_suffix(']')?.parse().ok();
    links.filter_map(|link| inode(link.path().read_link().ok()?)).collect()
}

impl Mark {
    /// `home` is the run's private directory.
    pub fn of_run(home: &Path) -> Mark {
        Mark { variable: "PLAIT_RUN", directory: home.to_owned(), shift: ROLE_BITS + HASH_BITS }
    }

    pub fn of_sweep(cluster: &Path) -> Mark {
        let directory = cluster.canonicalize().unwrap_or_else(|_| cluster.to_owned());
        Mark { variable: "PLAIT_SWEEP", directory, shift: ROLE_BITS }
    }

    fn mask(&self) -> u64 {
        MARKED | ((1 << HASH_BITS) - 1) << self.shift
    }

    /// The directory's hash by FNV-1a, in its place.
    fn bits(&self) -> u64 {
        let bytes = self.directory.as_os_str().as_bytes().iter();
        let hash =
            bytes.fold(0x811c_9dc5, |hash: u32, byte| (hash ^ u32::from(*byte)).wrapping_mul(0x0100_0193));
        MARKED | u64::from(hash >> (u32::BITS - HASH_BITS)).max(1) << self.shift
    }

    pub fn give(&self, command: &mut Command, role: u8) {
        let inherited = getrlimit(Resource::Locks).current.filter(|limit| limit & MARKED != 0).unwrap_or(0);
        let others = inherited & !self.mask() & !u64::from(COMMAND);
        set_limit(command.env(self.variable, &self.directory), Some(others | self.bits() | u64::from(role)));
    }

    /// Lets a command outlive the marked processes, although one of them starts it.
    pub fn withhold(&self, command: &mut Command) {
        set_limit(command.env_remove(self.variable), None);
    }

    /// `None` if the process does not have this mark.
    pub fn role_of(&self, pid: u32) -> Option<u8> {
        if let Some(limit) = limit_of(pid).filter(|limit| limit & self.mask() == self.bits()) {
            return Some(limit as u8 & COMMAND);
        }
        let variable = [self.variable.as_bytes(), b"=", self.directory.as_os_str().as_bytes()].concat();
        let all = std::fs::read(format!("/proc/{pid}/environ")).ok()?;
        all.split(|byte| *byte == 0).any(|one| one == variable).then_some(HELPER)
    }

    /// The other processes that have this mark, each with its role.
    pub fn find(&self) -> Vec<(Process, u8)> {
        let entries = std::fs::read_dir("/proc").into_iter().flatten().flatten();
        let pids = entries.filter_map(|entry| entry.file_name().to_str()?.parse::<u32>().ok());
        let marked =
            pids.filter(|pid| *pid != std::process::id()).filter_map(|pid| Some((pid, self.role_of(pid)?)));
        marked.filter_map(|(pid, role)| Some((Process::now(pid).filter(Process::alive)?, role))).collect()
    }

    /// Kills the processes of some roles, also those that they start meanwhile.
    pub fn kill(&self, is_meant: impl Fn(u8) -> bool) {
        loop {
            let mut left = self.find();
            left.retain(|(_, role)| is_meant(*role));
            // None may live to react to the end of another.
            for signal in [Signal::STOP, Signal::KILL] {
                left.iter().for_each(|(process, _)| _ = process.signal(signal));
            }
            if left.is_empty() || !left.iter().all(|(process, _)| process.wait(END_MAX)) {
                return;
            }
        }
    }

    /// The role of the process that has connected from one port to another.
    pub fn role_of_client(&self, from: u16, to: u16) -> Option<u8> {
        let ports = [from, to].map(|port| format!(":{port:04X}"));
        let inode = |line: &str| {
            let fields: Vec<&str> = line.split_whitespace().collect();
            let is_it = fields.get(1)?.ends_with(&ports[0]) && fields.get(2)?.ends_with(&ports[1]);
            fields.get(9)?.parse::<u64>().ok().filter(|inode| is_it && *inode != 0)
        };
        let tables = ["/proc/net/tcp", "/proc/net/tcp6"].into_iter().flat_map(std::fs::read_to_string);
        let inode = tables
            .into_iter()
            .find_map(|table| table.lines().filter(|it| it.contains(&ports[0])).find_map(inode))?;
        self.find()
            .into_iter()
            .find(|(process, _)| sockets(process.pid).contains(&inode))
            .map(|(_, role)| role)
    }
}
