//! Gives the command of `plait run` the signals that it would get without Plait.

use libc::{SIGALRM, SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2, c_int};
use plait_system::signal::{is_from_keyboard, is_ignored};
use std::io;
use std::os::unix::process::CommandExt;
use std::process::{Command, ExitStatus};
use std::sync::atomic::{AtomicI32, AtomicU64, Ordering::SeqCst};

const PASSED_ON: [c_int; 7] = [SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2, SIGALRM];

/// The command's pid while it runs, and otherwise 0.
static CHILD: AtomicI32 = AtomicI32::new(0);
/// The signals that have come, and those that are still to be passed on.
static CAME: AtomicU64 = AtomicU64::new(0);
static PENDING: AtomicU64 = AtomicU64::new(0);

/// The signals that this process was started to ignore, as `nohup` does.
#[derive(Clone, Copy)]
pub(crate) struct Ignored(u64);

fn bit(signal: c_int) -> u64 {
    1 << (signal - 1)
}

impl Ignored {
    /// Call it before anything listens for a signal.
    pub fn now() -> Ignored {
        Ignored(PASSED_ON.into_iter().filter(|signal| is_ignored(*signal)).map(bit).sum())
    }
}

fn pass_pending() {
    let Some(child) = rustix::process::Pid::from_raw(CHILD.load(SeqCst)) else { return };
    let pending = PENDING.swap(0, SeqCst);
    let signals = PASSED_ON.into_iter().filter(|signal| pending & bit(*signal) != 0);
    signals
        .filter_map(rustix::process::Signal::from_named_raw)
        .for_each(|signal| _ = rustix::process::kill_process(child, signal));
}

fn handle(info: &libc::siginfo_t) {
    CAME.fetch_or(bit(info.si_signo), SeqCst);
    // A terminal sends its keys' signals to the command too.
    if !is_from_keyboard(info) {
        PENDING.fetch_or(bit(info.si_signo), SeqCst);
        pass_pending();
    }
}

/// Starts the command. The future waits for its end.
#[allow(
    unsafe_code,
    reason = "tokio does not tell who has sent a signal, and std can't let a child ignore one"
)]
pub(crate) fn start(
    mut command: Command,
    ignored: Ignored,
) -> io::Result<impl Future<Output = io::Result<ExitStatus>>> {
    for signal in PASSED_ON {
        // SAFETY: the handler only uses atomics and kill(2).
        unsafe { signal_hook_registry::register_sigaction(signal, handle) }?;
        if ignored.0 & bit(signal) != 0 {
            // SAFETY: between fork and exec the closure makes one system call, and allocates nothing.
            unsafe {
                command.pre_exec(move || {
                    libc::signal(signal, libc::SIG_IGN);
                    Ok(())
                })
            };
        }
    }

    let mut child = tokio::process::Command::from(command).spawn()?;
    CHILD.store(child.id().map_or(0, u32::cast_signed), SeqCst);
    pass_pending();
    Ok(async move { child.wait().await.inspect(|_| CHILD.store(0, SeqCst)) })
}

/// Ends this process by the signal that has ended the command, if it has got that too. Only then does a shell stop its loop.
#[allow(unsafe_code, reason = "std can't restore the default action of a signal")]
pub(super) fn share_end(signal: c_int) {
    // SIGQUIT would dump Plait's core.
    if CAME.load(SeqCst) & bit(signal) != 0 && signal != SIGQUIT {
        // SAFETY: both calls take only numbers.
        unsafe {
            libc::signal(signal, libc::SIG_DFL);
            libc::raise(signal);
        }
    }
}
