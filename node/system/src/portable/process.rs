//! macOS tells nothing about a process that has ended and is not yet reaped, so neither do these forms.

use crate::process::Stat;
use rustix::process::{Signal, kill_process};
use std::ffi::OsString;
use std::os::fd::OwnedFd;
use std::os::unix::ffi::OsStrExt;
use std::path::PathBuf;
use std::time::Duration;
use sysinfo::{Pid, Process, ProcessRefreshKind, ProcessStatus, ProcessesToUpdate, System, UpdateKind};

/// On Linux, `sysinfo` also lists threads, and a process whose first thread has ended is a zombie.
fn runs(process: &Process) -> bool {
    let has_threads = process.tasks().is_some_and(|tasks| !tasks.is_empty());
    let has_ended = matches!(process.status(), ProcessStatus::Zombie | ProcessStatus::Dead) && !has_threads;
    process.start_time() > 0 && process.thread_kind().is_none() && !has_ended
}

/// Reads something of each process that runs. Each call begins anew, because `sysinfo` would remember those that have ended.
pub(super) fn look_at<T>(
    which: ProcessesToUpdate<'_>,
    what: ProcessRefreshKind,
    read: impl Fn(&Process) -> T,
) -> Vec<(u32, T)> {
    let Ok(mut system) = System::new() else { return Vec::new() };
    system.refresh_processes_specifics(which, true, what.with_tasks());
    system.processes().values().filter(|it| runs(it)).map(|it| (it.pid().as_u32(), read(it))).collect()
}

pub(super) fn look<T>(pid: u32, what: ProcessRefreshKind, read: impl Fn(&Process) -> T) -> Option<T> {
    let found = look_at(ProcessesToUpdate::Some(&[Pid::from_u32(pid)]), what, read);
    found.into_iter().find(|(found, _)| *found == pid).map(|(_, it)| it)
}

/// Start times are seconds since 1970, so they need no id beside them.
pub fn boot_id() -> String {
    String::new()
}

pub fn pids() -> Vec<u32> {
    running().into_iter().map(|(pid, _)| pid).collect()
}

fn stat_of(process: &Process) -> Stat {
    let number = |pid: Option<Pid>| pid.map_or(0, Pid::as_u32);
    Stat {
        runs: true,
        parent: number(process.parent()),
        session: number(process.session_id()),
        started: process.start_time(),
    }
}

pub fn stat(pid: u32) -> Option<Stat> {
    look(pid, ProcessRefreshKind::nothing(), stat_of)
}

pub fn running() -> Vec<(u32, Stat)> {
    let mut all = look_at(ProcessesToUpdate::All, ProcessRefreshKind::nothing(), stat_of);
    all.sort_by_key(|(pid, _)| *pid);
    all
}

pub fn cpu(pid: u32) -> Option<Duration> {
    look(pid, ProcessRefreshKind::nothing().with_cpu(), |it| Duration::from_millis(it.accumulated_cpu_time()))
}

pub fn cpu_of_children(_: u32) -> Option<Duration> {
    None
}

/// Shared pages count in full.
pub fn pss_bytes(pid: u32) -> Option<u64> {
    super::memory::sizes(pid).map(|sizes| sizes.resident)
}

pub fn written_bytes(pid: u32) -> Option<u64> {
    look(pid, ProcessRefreshKind::nothing().with_disk_usage(), |it| it.disk_usage().total_written_bytes)
}

pub fn name(pid: u32) -> String {
    look(pid, ProcessRefreshKind::nothing(), |it| it.name().to_string_lossy().into_owned())
        .unwrap_or_default()
}

fn bytes(words: &[OsString]) -> Vec<Vec<u8>> {
    words.iter().map(|word| word.as_bytes().to_vec()).collect()
}

pub fn arguments(pid: u32) -> Vec<Vec<u8>> {
    look(pid, ProcessRefreshKind::nothing().with_cmd(UpdateKind::Always), |it| bytes(it.cmd()))
        .unwrap_or_default()
}

/// macOS hides those of its own programs, such as `/bin/sh`.
pub fn environment(pid: u32) -> Vec<Vec<u8>> {
    look(pid, ProcessRefreshKind::nothing().with_environ(UpdateKind::Always), |it| bytes(it.environ()))
        .unwrap_or_default()
}

pub fn working_directory(pid: u32) -> Option<PathBuf> {
    look(pid, ProcessRefreshKind::nothing().with_cwd(UpdateKind::Always), |it| it.cwd().map(PathBuf::from))?
}

/// `lsof` writes each byte outside ASCII as `\xNN`, unless its locale can print it.
fn unescaped(name: &str) -> PathBuf {
    let mut parts = name.split("\\x");
    let mut bytes = parts.next().unwrap_or_default().as_bytes().to_vec();
    for part in parts {
        match part
            .split_at_checked(2)
            .and_then(|(digits, rest)| Some((u8::from_str_radix(digits, 16).ok()?, rest)))
        {
            Some((byte, rest)) => bytes.extend([&[byte], rest.as_bytes()].concat()),
            None => bytes.extend([b"\\x", part.as_bytes()].concat()),
        }
    }
    std::ffi::OsStr::from_bytes(&bytes).into()
}

pub fn files_at(descriptors: &[u32]) -> Vec<(u32, PathBuf)> {
    let numbers: Vec<String> = descriptors.iter().map(u32::to_string).collect();
    let lines = super::lsof(&["-d", &numbers.join(",")], "n");
    lines.into_iter().filter_map(|(pid, line)| Some((pid, unescaped(line.strip_prefix('n')?)))).collect()
}

pub fn join_network(_: u32, _: bool) -> std::io::Result<()> {
    super::needs_linux()
}

/// Only a pid. It could pass to another process in the moment between the caller's check and the signal.
pub struct Handle(rustix::process::Pid);

impl Handle {
    pub fn open(pid: u32) -> Option<Handle> {
        rustix::process::Pid::from_raw(pid.try_into().ok()?).map(Handle)
    }

    pub fn signal(&self, signal: Signal) -> bool {
        kill_process(self.0, signal).is_ok()
    }

    pub fn into_descriptor(self) -> Option<OwnedFd> {
        None
    }
}
