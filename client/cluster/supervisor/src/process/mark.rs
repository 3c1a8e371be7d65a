//! Finds all descendants of a command, also when Plait itself was killed, and they have another parent.
//!
//! The mark is kept in a variable, and in the processes' [`tag`], which also outlasts `env -i`.

use super::Process;
use plait_system::{sockets, tag};
use rustix::process::Signal;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

/// A tag with this bit has marks. Below it are 28 bits for a run, 28 for a sweep, and those of a role.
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

    fn tag(&self, role: u8) -> u64 {
        let inherited = tag::of(std::process::id()).filter(|tag| tag & MARKED != 0).unwrap_or(0);
        inherited & !self.mask() & !u64::from(COMMAND) | self.bits() | u64::from(role)
    }

    pub fn give(&self, command: &mut Command, role: u8) {
        tag::give(command.env(self.variable, &self.directory), Some(self.tag(role)));
    }

    /// A shell with this mark, which runs `line`.
    pub fn shell(&self, line: &str, role: u8) -> Command {
        let mut command = Command::new("/bin/sh");
        self.give(command.args(["-c", &tag::show_in(line, self.tag(role))]), role);
        command
    }

    /// Lets a command outlive the marked processes, although one of them starts it.
    pub fn withhold(&self, command: &mut Command) {
        tag::give(command.env_remove(self.variable), None);
    }

    /// `None` if the process does not have this mark.
    pub fn role_of(&self, pid: u32) -> Option<u8> {
        self.role_by(pid, tag::of(pid))
    }

    fn role_by(&self, pid: u32, tag: Option<u64>) -> Option<u8> {
        if let Some(tag) = tag.filter(|tag| tag & self.mask() == self.bits()) {
            return Some(tag as u8 & COMMAND);
        }
        let variable = [self.variable.as_bytes(), b"=", self.directory.as_os_str().as_bytes()].concat();
        plait_system::process::environment(pid).contains(&variable).then_some(HELPER)
    }

    /// The other processes that have this mark, each with its role.
    pub fn find(&self) -> Vec<(Process, u8)> {
        let others = tag::all().into_iter().filter(|(pid, _)| *pid != std::process::id());
        let marked = others.filter_map(|(pid, tag)| Some((pid, self.role_by(pid, tag)?)));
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
        let is_it = |it: &sockets::Tcp| {
            it.own.port() == from && it.peer.is_some_and(|peer| peer.port() == to) && it.id != 0
        };
        let id = sockets::tcp().find(is_it)?.id;
        self.find()
            .into_iter()
            .find(|(process, _)| sockets::held_by(process.pid).contains(&id))
            .map(|(_, role)| role)
    }
}
