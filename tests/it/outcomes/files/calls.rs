//! System calls that `std` lacks, or whose errors it drops.

use std::ffi::CString;
use std::fs::File;
use std::io;
use std::os::fd::IntoRawFd;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;

const ATTRIBUTE: &std::ffi::CStr = c"user.note";

/// Closes a file and reports the error of its buffered writes.
#[allow(unsafe_code, reason = "dropping a `File` ignores the result of close(2)")]
pub fn close(file: File) -> io::Result<()> {
    // SAFETY: the descriptor is ours, and `into_raw_fd` has given up its only owner.
    checked(unsafe { libc::close(file.into_raw_fd()) } as isize).map(drop)
}

#[allow(unsafe_code, reason = "std has no extended attributes")]
pub fn set_attribute(path: &Path, value: &[u8]) -> io::Result<()> {
    let path = CString::new(path.as_os_str().as_bytes())?;
    // SAFETY: both names end with a zero, and `value` has the length that is passed.
    let result =
        unsafe { libc::setxattr(path.as_ptr(), ATTRIBUTE.as_ptr(), value.as_ptr().cast(), value.len(), 0) };
    checked(result as isize).map(drop)
}

/// The length of the value that [`set_attribute`] has set. `None`: there is none.
#[allow(unsafe_code, reason = "std has no extended attributes")]
pub fn attribute_bytes(path: &Path) -> io::Result<Option<usize>> {
    let path = CString::new(path.as_os_str().as_bytes())?;
    // SAFETY: both names end with a zero. With a size of 0, the call does not use the buffer.
    let result = unsafe { libc::getxattr(path.as_ptr(), ATTRIBUTE.as_ptr(), std::ptr::null_mut(), 0) };
    match checked(result) {
        Err(error) if error.raw_os_error() == Some(libc::ENODATA) => Ok(None),
        result => result.map(Some),
    }
}

fn checked(result: isize) -> io::Result<usize> {
    usize::try_from(result).map_err(|_| io::Error::last_os_error())
}
