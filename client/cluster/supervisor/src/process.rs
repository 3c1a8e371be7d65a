//! Processes, identified by pid, start time and boot of the machine.
//!
//! A pid alone is not enough, because the kernel may give it to another process later. Together with the start time
//! (field 22 of /proc/PID/stat, in clock ticks since boot) and the id of the boot, it identifies one process for ever.

pub mod mark;
pub mod tree;

use rustix::process::{Pid, PidfdFlags, Signal};
use serde::{Deserialize, Serialize};
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;
use std::time::Duration;
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;

/// The identity of one process.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Process {
    pub pid: u32,
    /// Start time, in clock ticks since boot.
    pub started: u64,
    /// Id of the machine's boot.
    pub boot: String,
}

fn boot_id() -> String {
    std::fs::read_to_string("/proc/sys/kernel/random/boot_id").unwrap_or_default().trim().to_owned()
}

/// Fields of /proc/PID/stat.
struct Stat {
    /// True if the process's main thread has exited.
    zombie: bool,
    parent: u32,
    session: u32,
    threads: u32,
    /// Start time, in clock ticks since boot.
    started: u64,
}

impl Stat {
    /// `None` if there is no such process.
    fn of(pid: u32) -> Option<Stat> {
        Stat::parse(&std::fs::read_to_string(format!("/proc/{pid}/stat")).ok()?)
    }

    fn parse(text: &str) -> Option<Stat> {
        // The name is in parentheses and may have any characters, so fields are counted after the last parenthesis.
        let mut fields = text[text.rfind(')')? + 1..].split_whitespace();
        let zombie = fields.next()? == "Z";
        let (parent, session) = (fields.next()?.parse().ok()?, fields.nth(1)?.parse().unwrap_or(0));
        let threads = fields.nth(13)?.parse().ok()?;
        Some(Stat { zombie, parent, session, threads, started: fields.nth(1)?.parse().ok()? })
    }

    /// True if any thread still runs. A killed process keeps its ports and locks until its last thread has ended.
    fn runs(&self) -> bool {
        !self.zombie || self.threads > 1
    }
}

impl Process {
    /// The process that has this pid now. `None`: there is none.
    pub fn now(pid: u32) -> Option<Process> {
        Some(Process { pid, started: Stat::of(pid)?.started, boot: boot_id() })
    }

    pub fn myself() -> Process {
        Process::now(std::process::id()).expect("a running process is in /proc")
    }

    /// True if the process still runs.
    pub fn alive(&self) -> bool {
        self.boot == boot_id()
            && Stat::of(self.pid).is_some_and(|stat| stat.started == self.started && stat.runs())
    }

    /// Sends a signal to this process. Returns false if the process has ended. The pidfd is opened before the
    /// start time is checked, so the signal cannot reach another process that reuses the pid.
    pub fn signal(&self, signal: Signal) -> bool {
        let Some(pid) = i32::try_from(self.pid).ok().and_then(Pid::from_raw) else { return false };
        let Ok(fd) = rustix::process::pidfd_open(pid, PidfdFlags::empty()) else { return false };
        self.alive() && rustix::process::pidfd_send_signal(fd, signal).is_ok()
    }

    /// Waits until the process has ended. Also works for a process that is not a child of the caller.
    #[allow(
        deprecated,
        reason = "the new function is unsafe, for descriptors that others may close; this one is owned"
    )]
    pub async fn ended(&self) {
        let fd = i32::try_from(self.pid).ok().and_then(Pid::from_raw);
        let fd = fd.and_then(|pid| rustix::process::pidfd_open(pid, PidfdFlags::NONBLOCK).ok());
        // The pidfd becomes readable when the process ends. To guard against pid reuse, the start time is checked
        // after the pidfd is opened.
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
        self.ticks(11)
    }

    /// CPU time of the process's terminated children.
    pub fn cpu_of_children(&self) -> Option<Duration> {
        self.ticks(13)
    }

    /// Sum of two adjacent fields of /proc/PID/stat, as a duration. `at` is the index of the first field, counted
    /// after the process name.
    fn ticks(&self, at: usize) -> Option<Duration> {
        let text = std::fs::read_to_string(format!("/proc/{}/stat", self.pid)).ok()?;
        let fields: Vec<&str> = text[text.rfind(')')? + 1..].split_whitespace().collect();
        Some(ticks(fields.get(at)?.parse::<u64>().ok()? + fields.get(at + 1)?.parse::<u64>().ok()?))
    }

    /// True if the command line has these words one after the other.
    pub fn has_arguments(&self, words: &[&str]) -> bool {
        arguments(self.pid)
            .windows(words.len())
            .any(|some| some.iter().zip(words).all(|(a, b)| a == b.as_bytes()))
    }

    /// Memory of the process (proportional set size): shared pages are divided among the processes that share them.
    pub fn pss_bytes(&self) -> Option<u64> {
        let text = std::fs::read_to_string(format!("/proc/{}/smaps_rollup", self.pid)).ok()?;
        let line = text.lines().find_map(|line| line.strip_prefix("Pss:"))?;
        line.trim().strip_suffix("kB")?.trim().parse::<u64>().ok().map(|kib| kib * 1024)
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

/// The command-line arguments of a process. Empty if the process has ended.
fn arguments(pid: u32) -> Vec<Vec<u8>> {
    let line = std::fs::read(format!("/proc/{pid}/cmdline")).unwrap_or_default();
    line.split(|byte| *byte == 0).map(<[u8]>::to_vec).collect()
}

/// Finds the processes of `program` whose command line contains `flag` with `path`.
pub fn with_arguments(program: &str, flag: &str, path: &Path) -> Vec<Process> {
    let pids = std::fs::read_dir("/proc").into_iter().flatten().flatten();
    let pids = pids.filter_map(|entry| entry.file_name().to_str()?.parse::<u32>().ok());
    let runs = |pid: &u32| {
        let words = arguments(*pid);
        let name = Path::new(OsStr::from_bytes(&words[0])).file_name();
        name.is_some_and(|name| name == program)
            && words.windows(2).any(|pair| pair == [flag.as_bytes(), path.as_os_str().as_bytes()])
    };
    pids.filter(runs).filter_map(Process::now).filter(Process::alive).collect()
}

fn ticks(n: u64) -> Duration {
    Duration::from_millis(n * 1000 / rustix::param::clock_ticks_per_second())
}

/// CPU time of the whole machine since its start, including the kernel's own work.
pub fn machine_busy() -> Option<Duration> {
    let text = std::fs::read_to_string("/proc/stat").ok()?;
    let fields: Vec<u64> =
        text.lines().next()?.split_whitespace().skip(1).map_while(|field| field.parse().ok()).collect();
    // The fields are: user, nice, system, idle, iowait, irq, softirq, steal.
    Some(ticks([0, 1, 2, 5, 6, 7].iter().filter_map(|at| fields.get(*at)).sum()))
}

/// KiB that the whole machine has written to its disks since its start.
pub fn machine_written() -> Option<u64> {
    let text = std::fs::read_to_string("/proc/vmstat").ok()?;
    text.lines().find_map(|line| line.strip_prefix("pgpgout ")?.trim().parse().ok())
}

/// Name of a process's program, for a message.
pub fn name_of(pid: u32) -> String {
    std::fs::read_to_string(format!("/proc/{pid}/comm")).unwrap_or_default().trim().to_owned()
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
    fn a_process_runs_until_its_last_thread_has_ended() {
        let of = |state, threads| {
            let line = format!("7 (a ) b) {state} 1 7 7 0 -1 4 0 0 0 0 5 6 0 0 20 0 {threads} 0 4242 0 0");
            let stat = Stat::parse(&line).expect("it is a line of the kernel's");
            assert_eq!(stat.started, 4242);
            stat.runs()
        };
        assert!(of('S', 1) && of('Z', 3));
        assert!(!of('Z', 1));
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
