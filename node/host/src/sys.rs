//! Safe wrappers for system calls that the standard library lacks. Each wrapper explains why it is sound.
//!
//! Apart from the allocator, all of the host's unsafe code is here.
#![allow(unsafe_code)]

use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::net::UnixStream;
use tokio::io::unix::AsyncFd;
use tokio::io::{Interest, ReadBuf};

fn clock(id: libc::clockid_t) -> libc::timespec {
    let mut at = libc::timespec { tv_sec: 0, tv_nsec: 0 };
    // SAFETY: `at` is a valid timespec during the call, and the call writes to nothing else.
    let failed = unsafe { libc::clock_gettime(id, &mut at) };
    assert_eq!(failed, 0, "every kernel that this runs on has clock {id}: {}", io::Error::last_os_error());
    at
}

/// Nanoseconds since boot, including time in suspend.
pub fn boottime_ns() -> u64 {
    let at = clock(libc::CLOCK_BOOTTIME);
    at.tv_sec as u64 * 1_000_000_000 + at.tv_nsec as u64
}

/// Microseconds since 1970.
pub fn realtime_us() -> i64 {
    let at = clock(libc::CLOCK_REALTIME);
    at.tv_sec * 1_000_000 + at.tv_nsec / 1000
}

/// Fills `bytes` with random numbers from the kernel. Calls the C library's function, which a test may replace.
pub fn random(bytes: &mut [u8]) {
    let mut filled = 0;
    while filled < bytes.len() {
        let rest = &mut bytes[filled..];
        // SAFETY: the pointer and the length are those of one live, writable slice.
        let n = unsafe { libc::getrandom(rest.as_mut_ptr().cast(), rest.len(), 0) };
        if n > 0 {
            filled += n as usize;
        } else {
            let error = io::Error::last_os_error();
            assert_eq!(
                error.kind(),
                io::ErrorKind::Interrupted,
                "getrandom fails only when interrupted: {error}"
            );
        }
    }
}

/// Lets the runtime watch a socket for these events only.
pub fn watch(socket: UnixStream, interest: Interest) -> io::Result<AsyncFd<UnixStream>> {
    // SAFETY: the socket owns its descriptor, so that stays open and the same until the result is dropped.
    Ok(unsafe { AsyncFd::register_with_interest(socket, interest) }?)
}

/// Reads from a socket into the free part of `buf`, which need not be initialised. Returns the number of bytes.
pub fn receive(socket: &UnixStream, buf: &mut ReadBuf<'_>) -> io::Result<usize> {
    // SAFETY: the kernel writes only into the free part, and has initialised as many bytes of it as it returns.
    unsafe {
        let free = buf.unfilled_mut();
        let read = libc::recv(socket.as_raw_fd(), free.as_mut_ptr().cast(), free.len(), 0);
        let read = usize::try_from(read).map_err(|_| io::Error::last_os_error())?;
        buf.assume_init(read);
        buf.advance(read);
        Ok(read)
    }
}

/// Raises the limit of open files to the allowed maximum, and returns it.
pub fn raise_open_files() -> io::Result<u64> {
    let mut limit = libc::rlimit { rlim_cur: 0, rlim_max: 0 };
    // SAFETY: `limit` is a valid rlimit for the time of each call.
    unsafe {
        if libc::getrlimit(libc::RLIMIT_NOFILE, &mut limit) != 0 {
            return Err(io::Error::last_os_error());
        }
        limit.rlim_cur = limit.rlim_max;
        if libc::setrlimit(libc::RLIMIT_NOFILE, &limit) != 0 {
            return Err(io::Error::last_os_error());
        }
    }
    Ok(limit.rlim_cur)
}

/// From now on, files that this process creates can be read only by its user.
pub fn keep_files_private() {
    // SAFETY: the call takes a number and can't fail.
    unsafe { libc::umask(0o077) };
}

/// The effective user and group of this process.
pub fn user() -> (u32, u32) {
    // SAFETY: both calls take nothing, touch no memory of ours, and can't fail.
    unsafe { (libc::geteuid(), libc::getegid()) }
}

/// Ends the process at once: nothing is flushed and no destructor runs.
pub fn end_now(code: i32) -> ! {
    // SAFETY: the call takes a number and does not return.
    unsafe { libc::_exit(code) }
}
