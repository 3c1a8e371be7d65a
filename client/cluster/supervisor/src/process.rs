//! Processes, identified by pid, start time and boot of the machine.
//!
//! A pid alone is not enough, because the kernel may give it to another process later. Together with the start time
//! and the id of the boot, it identifies one process for ever.

pub mod mark;
pub mod tree;

use plait_system::process::{self as system, Handle, arguments, boot_id, stat};
use rustix::process::Signal;
use serde::{Deserialize, Serialize};
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;
use std::time::Duration;
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;

pub use plait_system::machine::{busy as machine_busy, written_kib as machine_written};
pub use plait_system::process::name as name_of;

/// The identity of one process.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Process {
    pub pid: u32,
    /// Start time, in a unit of the system.
    pub started: u64,
    /// Id of the machine's boot.
    pub boot: String,
}

impl Process {
    /// The process that has this pid now. `None`: there is none.
    pub fn now(pid: u32) -> Option<Process> {
        Some(Process { pid, started: stat(pid)?.started, boot: boot_id() })
    }

    pub fn myself() -> Process {
        Process::now(std::process::id()).expect("this process runs")
    }

    /// True if the process still runs.
    pub fn alive(&self) -> bool {
        self.boot == boot_id() && stat(self.pid).is_some_and(|stat| stat.started == self.started && stat.runs)
    }

    /// Sends a signal to this process. Returns false if the process has ended. The handle is opened before the
    /// start time is checked, so the signal cannot reach another process that reuses the pid.
    pub fn signal(&self, signal: Signal) -> bool {
        Handle::open(self.pid).is_some_and(|handle| self.alive() && handle.signal(signal))
    }

    /// Waits until the process has ended. Also works for a process that is not a child of the caller.
    #[allow(
        deprecated,
        reason = "the new function is unsafe, for descriptors that others may close; this one is owned"
    )]
    pub async fn ended(&self) {
        // To guard against pid reuse, the start time is checked after the handle is opened.
        let fd = Handle::open(self.pid).and_then(Handle::into_descriptor);
        if let Some(fd) = fd.filter(|_| self.alive())
            && let Ok(fd) = AsyncFd::with_interest(fd, Interest::READABLE)
        {
            let _ = fd.readable().await;
        }
        while self.alive() {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }

    /// Ends the process: SIGTERM, a wait, then SIGKILL. Returns true if it has ended.
    pub fn end(&self, patience: Duration) -> bool {
        self.signal(Signal::TERM);
        // A stopped process handles SIGTERM only after SIGCONT.
        self.signal(Signal::CONT);
        if self.wait(patience) {
            return true;
        }
        self.signal(Signal::KILL);
        self.wait(Duration::from_secs(5))
    }

    /// Waits at most `patience` for the process to end. Returns true if it has ended.
    pub fn wait(&self, patience: Duration) -> bool {
        let deadline = std::time::Instant::now() + patience;
        while self.alive() {
            if std::time::Instant::now() >= deadline {
                return false;
            }
            std::thread::sleep(Duration::from_millis(2));
        }
        true
    }

    /// User plus system CPU time of the process; `None` if the process has ended.
    pub fn cpu(&self) -> Option<Duration> {
        system::cpu(self.pid)
    }

    /// CPU time of the process's terminated children.
    pub fn cpu_of_children(&self) -> Option<Duration> {
        system::cpu_of_children(self.pid)
    }

    /// True if the command line has these words one after the other.
    pub fn has_arguments(&self, words: &[&str]) -> bool {
        arguments(self.pid)
            .windows(words.len())
            .any(|some| some.iter().zip(words).all(|(a, b)| a == b.as_bytes()))
    }

    /// Memory of the process (proportional set size): shared pages are divided among the processes that share them.
    pub fn pss_bytes(&self) -> Option<u64> {
        system::pss_bytes(self.pid)
    }
}

/// Lets a command start in a Unix session of its own, which no signal of the terminal reaches.
pub fn in_new_session(command: &mut std::process::Command) {
    // SAFETY: between fork and exec the closure makes one system call, and allocates nothing.
    #[allow(unsafe_code, reason = "std has no stable way to start a process in a new session")]
    unsafe {
        std::os::unix::process::CommandExt::pre_exec(command, || Ok(rustix::process::setsid().map(drop)?));
    }
}

/// Finds the processes of `program` whose command line contains `flag` with `path`.
pub fn with_arguments(program: &str, flag: &str, path: &Path) -> Vec<Process> {
    let runs = |pid: &u32| {
        let words = arguments(*pid);
        let name = words.first().and_then(|first| Path::new(OsStr::from_bytes(first)).file_name());
        name.is_some_and(|name| name == program)
            && words.windows(2).any(|pair| pair == [flag.as_bytes(), path.as_os_str().as_bytes()])
    };
    system::pids().into_iter().filter(runs).filter_map(Process::now).filter(Process::alive).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_process_is_known_by_pid_and_start_time() {
        let me = Process::myself();
        assert!(me.alive());
        let namesake = Process { started: me.started + 1, ..me.clone() };
        assert!(!namesake.alive(), "a pid that was used again is another process");
        assert!(!namesake.signal(Signal::TERM), "and gets no signal meant for the first");
        assert!(!Process { boot: "another".into(), ..me }.alive());
    }

    #[test]
    fn a_stopped_child_is_ended_and_a_zombie_is_not_alive() {
        let mut child = std::process::Command::new("sleep").arg("60").spawn().expect("sleep starts");
        let process = Process::now(child.id()).expect("it runs");
        assert!(process.signal(Signal::STOP));
        assert!(process.end(Duration::from_secs(5)));
        assert!(!process.alive());
        child.wait().expect("it can be reaped");
    }
}
