//! Keeps two runs on the same servers apart.

use plait_control::fail::{Fail, Res};
use plait_trial::Server;
use std::fs::{DirBuilder, File, TryLockError};
use std::io::ErrorKind;
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::path::PathBuf;

/// A lock on the servers of a run, held until this value is dropped.
///
/// The lock file is never removed. Otherwise one run could lock the old file that it has just opened, while
/// another run creates and locks a new file.
pub struct Alone(#[expect(dead_code, reason = "the file is locked while it is open")] File);

/// Locks the servers, because concurrent runs would drop each other's tables and undo each other's faults.
/// Returns `None` if the lock file can't be created; the run then continues without a lock.
pub fn alone(server: &Server) -> Res<Option<Alone>> {
    let Some((host, port)) = server.socket() else { return Ok(None) };
    let Ok(dir) = private_dir() else { return Ok(None) };
    let path = dir.join(format!("live-{host}-{port}.lock"));
    let Ok(file) = File::options().write(true).create(true).truncate(false).open(&path) else {
        return Ok(None);
    };
    match file.try_lock() {
        Ok(()) => Ok(Some(Alone(file))),
        Err(TryLockError::WouldBlock) => {
            Err(Fail::unfit("another live run uses these servers", format!("it holds {}", path.display()))
                .next("wait for its end")
                .next("make another cluster: plait --name other up; plait --name other chaos live"))
        }
        Err(TryLockError::Error(_)) => Ok(None),
    }
}

/// Returns a subdirectory of the temporary directory. Only the current user can change it.
fn private_dir() -> std::io::Result<PathBuf> {
    let me = rustix::process::geteuid().as_raw();
    let dir = std::env::temp_dir().join(format!("plait-{me}"));
    match DirBuilder::new().mode(0o700).create(&dir) {
        Err(why) if why.kind() != ErrorKind::AlreadyExists => return Err(why),
        _ => {}
    }
    let found = std::fs::symlink_metadata(&dir)?;
    let mine = found.is_dir() && found.uid() == me && found.mode() & 0o077 == 0;
    if mine { Ok(dir) } else { Err(ErrorKind::PermissionDenied.into()) }
}
