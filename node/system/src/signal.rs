//! What a process can learn about its signals.

use libc::{SIGINT, SIGQUIT, c_int};

/// True if this process ignores the signal, as SIGHUP after `nohup`. Ask before anything listens for it.
pub fn is_ignored(signal: c_int) -> bool {
    // SAFETY: zeros are a valid action. Without a new action, the call only writes the present one.
    unsafe {
        let mut action: libc::sigaction = std::mem::zeroed();
        libc::sigaction(signal, std::ptr::null(), &mut action) == 0 && action.sa_sigaction == libc::SIG_IGN
    }
}

/// True if a key of the terminal has sent this signal, so that this process's children have got it too. A handler may call it.
pub fn is_from_keyboard(info: &libc::siginfo_t) -> bool {
    [SIGINT, SIGQUIT].contains(&info.si_signo) && crate::forms::may_be_from_terminal(info)
}

/// True if this process ignores SIGHUP.
pub fn ignores_hangup() -> bool {
    is_ignored(libc::SIGHUP)
}
