//! The forms for macOS. They use only POSIX, the crate `sysinfo` and the program `lsof`, so they also run on Linux.

pub mod file;
pub mod machine;
pub mod memory;
pub mod peer;
pub mod process;
pub mod sockets;
pub mod tag;

use std::io;
use std::process::{Command, Stdio};

fn needs_linux<T>() -> io::Result<T> {
    Err(io::Error::new(io::ErrorKind::Unsupported, "that needs Linux"))
}

/// Runs `lsof`. Returns each line about a file, with the pid of its process. A line begins with the letter of its field.
fn lsof(selection: &[&str], fields: &str) -> Vec<(u32, String)> {
    let run = |program: &str| {
        let mut command = Command::new(program);
        command.args(["-n", "-P", "-w", "-a"]).args(selection).arg(format!("-Fpf{fields}"));
        command.stdin(Stdio::null()).output()
    };
    let output = run("lsof").or_else(|_| run("/usr/sbin/lsof")).map(|it| it.stdout).unwrap_or_default();

    let (mut pid, mut lines) = (0, Vec::new());
    for line in String::from_utf8_lossy(&output).lines() {
        match line.strip_prefix('p') {
            Some(number) => pid = number.parse().unwrap_or(0),
            None => lines.push((pid, line.to_owned())),
        }
    }
    lines
}

pub fn random(bytes: &mut [u8]) {
    /// Source: getentropy(2).
    const BYTES_MAX: usize = 256;

    for part in bytes.chunks_mut(BYTES_MAX) {
        // SAFETY: the pointer and the length are those of one live, writable slice.
        let failed = unsafe { libc::getentropy(part.as_mut_ptr().cast(), part.len()) };
        assert_eq!(failed, 0, "the kernel has no random numbers: {}", io::Error::last_os_error());
    }
}

/// macOS does not say that a signal is from a terminal. But keys reach only the group in its foreground.
pub(crate) fn may_be_from_terminal(_: &libc::siginfo_t) -> bool {
    use rustix::stdio::{stderr, stdin};
    [stdin(), stderr()].into_iter().any(|it| rustix::termios::tcgetpgrp(it) == Ok(rustix::process::getpgrp()))
}
