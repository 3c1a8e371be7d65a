//! Other processes, by their pids. A function returns nothing for one that has ended, or that this user may not see.

pub use crate::forms::process::*;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Stat {
    /// True if any thread still runs. A killed process keeps its ports and locks until its last thread has ended.
    pub runs: bool,
    pub parent: u32,
    pub session: u32,
    /// The start time. Together with the pid and [`boot_id`], it names one process for ever.
    pub started: u64,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tag;
    use rustix::process::Signal;
    use std::io::{BufRead, BufReader};
    use std::process::{Command, Stdio};

    #[test]
    fn a_child_is_seen_with_its_arguments_directory_input_and_tag() {
        let input = std::env::current_exe().unwrap().canonicalize().unwrap();
        let directory = input.parent().unwrap();
        let mut command = Command::new("/bin/sh");
        command.args(["-c", &tag::show_in("sleep 60 & echo $!; wait", 77), "a b"]).current_dir(directory);
        tag::give(&mut command, Some(77));
        let mut shell =
            command.stdin(std::fs::File::open(&input).unwrap()).stdout(Stdio::piped()).spawn().unwrap();
        let line = BufReader::new(shell.stdout.take().unwrap()).lines().next();
        let (pid, sleeper) = (shell.id(), line.unwrap().unwrap().parse().unwrap());

        let seen = stat(sleeper).unwrap();
        assert!(seen.runs && seen.parent == pid && running().contains(&(sleeper, seen)), "{seen:?}");
        assert_eq!(arguments(pid)[3], b"a b");
        assert_eq!(working_directory(pid).as_deref(), Some(directory));
        assert!(files_at(&[0]).contains(&(pid, input.clone())));
        assert!([pid, sleeper].iter().all(|pid| tag::all().contains(&(*pid, Some(77)))));
        assert_ne!(tag::of(std::process::id()), Some(77));

        assert!(Handle::open(sleeper).unwrap().signal(Signal::KILL));
        shell.wait().unwrap();
        assert_eq!((stat(pid), stat(sleeper)), (None, None));
    }
}
