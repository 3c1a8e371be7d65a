//! What the mount needs from the operating system: `/dev/fuse`, the right to mount, and `umount`.

use crate::Error;
use rustix::io::Errno;
use std::fs::{File, OpenOptions};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::process::Command;

const DEVICE: &str = "/dev/fuse";
const HELPER: &str = "fusermount3";
/// Number of the capability that `mount` needs.
const CAP_SYS_ADMIN: u32 = 21;
/// The kernel's read-ahead for sequential reads, in KiB.
const READ_AHEAD_KIB: u32 = 1024;

/// Returns whether this process can mount through FUSE. If not, the error says why, and what to do.
pub fn available() -> Result<(), Error> {
    let unavailable = |text: String| Err(Error::Unavailable(text));
    if !plait_system::IS_LINUX {
        return unavailable(format!(
            "the mount needs Linux. Use `plait files`; or {}",
            plait_system::USE_LINUX
        ));
    }
    if let Err(error) = OpenOptions::new().read(true).write(true).open(DEVICE) {
        return unavailable(match error.kind() {
            ErrorKind::NotFound => format!(
                "{DEVICE} is missing. Run `modprobe fuse`; or start the container with `--device {DEVICE}` \
                 and `--cap-add SYS_ADMIN`, and under AppArmor also `--security-opt apparmor=unconfined`"
            ),
            ErrorKind::PermissionDenied => {
                format!(
                    "{DEVICE} can't be opened by this user. Run `chmod 666 {DEVICE}`, or run this as root"
                )
            }
            _ => format!("{DEVICE} can't be opened: {error}"),
        });
    }
    if may_mount() || helper().is_some() {
        return Ok(());
    }
    unavailable(format!(
        "this process may not mount, and {HELPER} is missing. Install the package fuse3, or run this as root (in a \
         container: with `--cap-add SYS_ADMIN` and `--security-opt apparmor=unconfined`)"
    ))
}

/// Returns whether this process may call `mount` itself.
pub(crate) fn may_mount() -> bool {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let effective = status.lines().find_map(|line| line.strip_prefix("CapEff:"));
    let effective = effective.and_then(|hex| u64::from_str_radix(hex.trim(), 16).ok());
    effective.is_some_and(|set| set & 1 << CAP_SYS_ADMIN != 0)
}

/// Returns whether other users may see the mount.
pub(crate) fn may_show_others() -> bool {
    let allowed = |text: String| text.lines().any(|line| line.trim() == "user_allow_other");
    may_mount() || std::fs::read_to_string("/etc/fuse.conf").is_ok_and(allowed)
}

fn helper() -> Option<PathBuf> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let folders = std::env::split_paths(&path).chain(["/bin", "/sbin"].map(PathBuf::from));
    folders.map(|folder| folder.join(HELPER)).find(|file| file.is_file())
}

/// Removes a stale mount left in the directory by a dead process. Returns true if there was such a mount.
pub fn clear(directory: &Path) -> Result<bool, Error> {
    // Use `statfs`, because `stat` could be answered from the kernel's cache.
    match rustix::fs::statfs(directory) {
        Err(Errno::NOTCONN) => detach(directory).map(|()| crate::point::close(directory)).map(|()| true),
        _ => Ok(false),
    }
}

/// Unmounts a directory, even while processes use it.
pub(crate) fn detach(directory: &Path) -> Result<(), Error> {
    let failed = |why| Error::Unmount { directory: directory.to_owned(), why };
    match plait_system::file::detach(directory) {
        // `INVAL` means that the directory is already unmounted.
        Ok(()) | Err(Errno::INVAL) => return Ok(()),
        Err(Errno::PERM) => {}
        Err(errno) => return Err(failed(errno.into())),
    }
    let helper = helper().ok_or_else(|| failed(io::Error::other(format!("{HELPER} is missing"))))?;
    let output = Command::new(helper).args(["-u", "-z", "--"]).arg(directory).output().map_err(failed)?;
    if output.status.success() {
        return Ok(());
    }
    Err(failed(io::Error::other(String::from_utf8_lossy(&output.stderr).trim().to_owned())))
}

/// Raises the kernel's read-ahead to the maximum size of one request. Only root may do this; other users get
/// 128 KiB.
pub(crate) fn read_ahead(directory: &Path) {
    let set = |device: String| {
        let file = format!("/sys/class/bdi/{device}/read_ahead_kb");
        let mut file = File::options().write(true).open(file)?;
        io::Write::write_all(&mut file, READ_AHEAD_KIB.to_string().as_bytes())
    };
    let set = device(directory).map(set);
    if let Some(Err(error)) = set {
        tracing::debug!(%error, "the kernel reads only 128 KiB ahead");
    }
}

/// Returns whether a node's files are mounted on this path, without sending a request to the mount.
pub(crate) fn is_mounted(point: &Path) -> bool {
    let parent = point.parent().and_then(|parent| parent.canonicalize().ok());
    parent.zip(point.file_name()).is_some_and(|(parent, name)| device(&parent.join(name)).is_some())
}

/// Returns whether a node's files are mounted for writing on this canonical path. It sends no request to the mount.
pub fn is_writable(directory: &Path) -> bool {
    const OPTIONS: usize = 5;
    field(directory, OPTIONS).is_some_and(|options| options.starts_with("rw"))
}

fn device(directory: &Path) -> Option<String> {
    const DEVICE: usize = 2;
    field(directory, DEVICE)
}

/// Reads a field of a node's mount in the kernel's list.
fn field(directory: &Path, at: usize) -> Option<String> {
    let mounts = std::fs::read_to_string("/proc/self/mountinfo").ok()?;
    // Fields: mount id, parent id, device, root, mount point. If a directory has several mounts, the last line
    // describes the visible mount.
    let lines = mounts.lines().rev().filter(|line| {
        [" - fuse.plait ", " - fuse plait ", " - fuse.glusterfs "].iter().any(|kind| line.contains(kind))
    });
    let fields = lines.map(|line| line.split(' ').collect::<Vec<_>>());
    let mut own = fields.filter(|fields| fields.get(4).is_some_and(|field| unescaped(field) == directory));
    own.next().map(|fields| fields[at].to_owned())
}

/// Decodes a path from the kernel's mount list. Spaces and some other bytes are escaped as a backslash and
/// three octal digits.
fn unescaped(field: &str) -> PathBuf {
    use std::os::unix::ffi::OsStringExt;
    let mut parts = field.split('\\');
    let mut bytes = parts.next().unwrap_or_default().as_bytes().to_vec();
    for part in parts {
        let (digits, rest) = part.split_at_checked(3).unwrap_or((part, ""));
        bytes.extend(u8::from_str_radix(digits, 8));
        bytes.extend(rest.as_bytes());
    }
    std::ffi::OsString::from_vec(bytes).into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_of_the_mount_table_are_unescaped() {
        assert_eq!(unescaped(r"/srv/my\040shop\134a"), Path::new(r"/srv/my shop\a"));
    }
}
