//! Safe wrappers for system calls that the standard library lacks. Each wrapper explains why it is sound.
//!
//! Apart from the allocator, all of the host's unsafe code is here.
#![allow(unsafe_code)]

use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::net::UnixStream;
use tokio::io::unix::AsyncFd;
use tokio::io::{Interest, ReadBuf};

pub use plait_system::clock::{boottime_ns, realtime_us};
pub use plait_system::file::raise_open_files;
pub use plait_system::random;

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
