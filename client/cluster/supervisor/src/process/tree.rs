//! The processes of a program that is the leader of its own Unix session: that session, and all that descend from it.
//!
//! Workers of NGINX and PHP-FPM outlive a killed master, and get another parent. They stay in its session, and the kernel
//! gives no process the number of a session that still has members.

use super::Process;
use plait_system::process::{Stat, boot_id, files_at, running, working_directory};
use rustix::process::Signal;
use std::path::Path;
use std::time::{Duration, Instant};

const LOOK_EVERY: Duration = Duration::from_millis(2);

/// All running processes at one moment.
pub struct Table {
    rows: Vec<(u32, Stat)>,
    boot: String,
}

impl Table {
    pub fn read() -> Table {
        Table { rows: running(), boot: boot_id() }
    }

    fn process(&self, (pid, stat): &(u32, Stat)) -> Process {
        Process { pid: *pid, started: stat.started, boot: self.boot.clone() }
    }

    /// The tree of `leader`. If the leader has ended, only processes that work in a directory below `home` count: long
    /// afterwards, another session may have its number.
    pub fn tree(&self, leader: &Process, home: &Path) -> Vec<Process> {
        let namesake = self.rows.iter().find(|(pid, _)| *pid == leader.pid);
        if leader.boot != self.boot || namesake.is_some_and(|(_, stat)| stat.started != leader.started) {
            return Vec::new();
        }
        let is_ours =
            |pid: u32| namesake.is_some() || working_directory(pid).is_some_and(|path| is_below(&path, home));
        let in_session = |(pid, stat): &&(u32, Stat)| stat.session == leader.pid && is_ours(*pid);
        let mut found: Vec<&(u32, Stat)> = self.rows.iter().filter(in_session).collect();
        let mut at = 0;
        while let Some((parent, _)) = found.get(at).copied() {
            let is_new = |(pid, _): &&(u32, Stat)| found.iter().all(|(known, _)| known != pid);
            let children: Vec<_> =
                self.rows.iter().filter(|row| row.1.parent == *parent).filter(is_new).collect();
            found.extend(children);
            at += 1;
        }
        found.into_iter().map(|row| self.process(row)).collect()
    }

    /// The leaders of sessions whose standard output or error goes to a file in `dir`.
    pub fn leaders_writing_to(&self, dir: &Path) -> Vec<Process> {
        let outputs = files_at(&[1, 2]);
        let writes = |pid: u32| outputs.iter().any(|(writer, path)| *writer == pid && is_below(path, dir));
        let leaders = self.rows.iter().filter(|(pid, stat)| stat.session == *pid && writes(*pid));
        leaders.map(|row| self.process(row)).collect()
    }
}

/// True if a path that the kernel has named lies below `dir`. That directory may have been deleted.
fn is_below(path: &Path, dir: &Path) -> bool {
    let real =
        dir.ancestors().find_map(|top| Some(top.canonicalize().ok()?.join(dir.strip_prefix(top).ok()?)));
    real.is_some_and(|dir| path.starts_with(dir))
}

/// Sends a signal to each process of these trees, also to those that are forked meanwhile. Returns them.
pub fn signal(leaders: &[Process], home: &Path, signal: Signal) -> Vec<Process> {
    let mut reached: Vec<Process> = Vec::new();
    // Processes that are killed or stopped fork no more. Others might for ever.
    let ends_forks = signal == Signal::KILL || signal == Signal::STOP;
    while !leaders.is_empty() {
        let table = Table::read();
        let all = leaders.iter().flat_map(|leader| table.tree(leader, home));
        let new: Vec<Process> = all.filter(|process| !reached.contains(process)).collect();
        new.iter().for_each(|process| _ = process.signal(signal));
        let is_last = new.is_empty() || !ends_forks;
        reached.extend(new);
        if is_last {
            break;
        }
    }
    reached
}

/// Ends these trees: SIGTERM to the leaders, a wait, then SIGKILL to all. Returns a process that has not ended.
pub fn end(leaders: &[Process], home: &Path, patience: Duration) -> Option<Process> {
    let mut all = signal(leaders, home, Signal::CONT);
    leaders.iter().for_each(|leader| _ = leader.signal(Signal::TERM));
    let deadline = Instant::now() + patience;
    while leaders.iter().any(Process::alive) && Instant::now() < deadline {
        std::thread::sleep(LOOK_EVERY);
    }
    all.iter().for_each(|process| _ = process.signal(Signal::KILL));
    all.extend(signal(leaders, home, Signal::KILL));
    all.into_iter().find(|process| !process.wait(Duration::from_secs(5)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::{BufRead, BufReader};
    use std::process::{Command, Stdio};

    #[test]
    fn a_worker_that_outlives_its_master_is_found_and_a_stranger_is_not() {
        let home = std::env::temp_dir();
        let mut shell = Command::new("sh");
        crate::process::in_new_session(&mut shell);
        shell.args(["-c", "sleep 60 & echo $!; wait"]).current_dir(&home).stdout(Stdio::piped());
        let mut child = shell.spawn().expect("a shell starts");
        let line = BufReader::new(child.stdout.take().expect("it is piped")).lines().next();
        let worker = line.and_then(|line| Process::now(line.ok()?.parse().ok()?)).expect("its worker");
        let master = Process::now(child.id()).expect("it runs");
        assert_eq!(Table::read().tree(&master, &home), [master.clone(), worker.clone()]);
        let earlier = Process { started: master.started - 1, ..master.clone() };
        assert_eq!(Table::read().tree(&earlier, &home), []);
        child.kill().and_then(|()| child.wait()).expect("it is ours");
        assert_eq!(Table::read().tree(&master, &home.join("another")), []);
        assert_eq!(end(&[master], &home, Duration::ZERO), None);
        assert!(!worker.alive());
    }
}
