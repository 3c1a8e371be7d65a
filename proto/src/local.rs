//! Unix sockets between processes of one user.
//!
//! The permissions of a socket's directory decide who can connect, so the directory must belong to the user
//! and have mode 0700. The directory is opened and checked, and the socket is then bound or connected through
//! a [`ShortPath`]. That allows paths longer than a socket address. On Linux, it also keeps anybody from swapping the
//! directory after the check.

use plait_system::file::ShortPath;
use rustix::fs::{AtFlags, unlinkat};
use std::ffi::OsString;
use std::fs::File;
use std::io::{Error, ErrorKind, Result};
use std::os::unix::fs::{FileTypeExt, MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use tokio::net::{UnixListener, UnixStream};
use tonic::transport::{Channel, Endpoint};

/// Prefix that marks a configured address as the path of a Unix socket.
pub const SCHEME: &str = "unix:";

/// Permission bits that would let other users connect.
const ENTER: u32 = 0o077;
/// Permission bits that would let other users replace the socket with their own.
const WRITE: u32 = 0o022;

/// The effective user of this process.
fn me() -> u32 {
    rustix::process::geteuid().as_raw()
}

/// A checked directory and the name of a socket in it.
#[derive(Debug)]
struct Spot {
    dir: File,
    parent: PathBuf,
    name: OsString,
}

impl Spot {
    /// Opens the directory of `path`. Fails if it belongs to another user, or if others have any of the
    /// permission bits in `closed`. Root may use every user's directory.
    fn open(path: &Path, closed: u32) -> Result<Spot> {
        let invalid = || Error::new(ErrorKind::InvalidInput, format!("{} names no socket", path.display()));
        let (parent, name) = path.parent().zip(path.file_name()).ok_or_else(invalid)?;
        let dir = File::open(parent)?;
        let found = dir.metadata()?;
        let refused =
            |why: String| Err(Error::new(ErrorKind::PermissionDenied, format!("{} {why}", parent.display())));
        if !found.is_dir() {
            return Err(invalid());
        }
        if found.uid() != me() && me() != 0 {
            return refused("belongs to another user".into());
        }
        if found.mode() & closed != 0 {
            let mode = found.mode() & 0o777;
            return refused(format!("is open to other users (mode {mode:o}); close it with chmod 700"));
        }
        Ok(Spot { dir, parent: parent.to_owned(), name: name.to_owned() })
    }

    /// A short path to the socket. It is valid as long as `self` and the second value exist.
    fn path(&self) -> Result<(PathBuf, ShortPath)> {
        let short = ShortPath::to(&self.dir, &self.parent)?;
        Ok((short.path().join(&self.name), short))
    }
}

/// A listening socket. Dropping the listener removes the socket file.
#[derive(Debug)]
pub struct Listener {
    inner: UnixListener,
    spot: Spot,
}

/// Listens at `path`. A socket file left by a dead process is replaced. If a process still listens there,
/// this fails with [`ErrorKind::AddrInUse`].
pub async fn listen(path: &Path) -> Result<Listener> {
    let spot = Spot::open(path, ENTER)?;
    let (at, _valid) = spot.path()?;
    let inner = match UnixListener::bind(&at) {
        Err(error) if error.kind() == ErrorKind::AddrInUse && is_left_over(&at).await => {
            std::fs::remove_file(&at)?;
            UnixListener::bind(&at)?
        }
        bound => bound?,
    };
    std::fs::set_permissions(&at, std::fs::Permissions::from_mode(0o600))?;
    Ok(Listener { inner, spot })
}

/// Returns true if `at` is a stale socket file with no listener. The socket of a listener that is only busy
/// is not stale.
async fn is_left_over(at: &Path) -> bool {
    let socket = std::fs::symlink_metadata(at).is_ok_and(|found| found.file_type().is_socket());
    socket && UnixStream::connect(at).await.is_err_and(|error| error.kind() == ErrorKind::ConnectionRefused)
}

impl Listener {
    /// Waits for the next connection from a process of this user or of root. Other connections are closed.
    pub async fn accept(&self) -> Result<UnixStream> {
        loop {
            let (stream, _) = self.inner.accept().await?;
            // macOS does not name a peer that has already gone.
            if stream.peer_cred().is_ok_and(|peer| [me(), 0].contains(&peer.uid())) {
                return Ok(stream);
            }
        }
    }
}

impl Drop for Listener {
    fn drop(&mut self) {
        let _ = unlinkat(&self.spot.dir, &self.spot.name, AtFlags::empty());
    }
}

/// Connects to the socket at `path`.
pub async fn connect(path: &Path) -> Result<UnixStream> {
    let spot = Spot::open(path, WRITE)?;
    let (at, _valid) = spot.path()?;
    UnixStream::connect(at).await
}

/// Connects gRPC to the socket at `path`.
pub async fn channel(
    endpoint: Endpoint,
    path: &Path,
) -> std::result::Result<Channel, tonic::transport::Error> {
    let path = path.to_owned();
    let open = move || {
        let path = path.clone();
        async move { connect(&path).await }
    };
    crate::channel::connect(endpoint, open).await
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs::{DirBuilder, Permissions};
    use std::os::unix::fs::DirBuilderExt;

    /// A directory that is removed after the test. Its path is too long for a socket's address.
    struct Home(PathBuf);

    impl Home {
        fn new(name: &str) -> Home {
            let home = std::env::temp_dir().join(format!("plait-local-{}-{name}", std::process::id()));
            let inner = home.join("x".repeat(120));
            DirBuilder::new().mode(0o700).recursive(true).create(&inner).expect("a temporary directory");
            Home(home)
        }

        fn socket(&self) -> PathBuf {
            self.0.join("x".repeat(120)).join("socket")
        }
    }

    impl Drop for Home {
        fn drop(&mut self) {
            let _ = std::fs::remove_dir_all(&self.0);
        }
    }

    #[tokio::test]
    async fn a_long_path_can_be_used_and_a_living_socket_is_not_replaced() {
        let home = Home::new("long");
        let listener = listen(&home.socket()).await.expect("a free name");
        let path = home.socket();
        let (near, far) = tokio::join!(connect(&path), listener.accept());
        assert!(near.is_ok() && far.is_ok());
        let second = listen(&home.socket()).await.expect_err("it is taken");
        assert_eq!(second.kind(), ErrorKind::AddrInUse);
        drop(listener);
        assert!(!home.socket().exists(), "an ordered end leaves nothing");
    }

    #[tokio::test]
    async fn what_a_killed_process_left_is_replaced_and_another_file_is_not() {
        let home = Home::new("left");
        let spot = Spot::open(&home.socket(), ENTER).expect("it is ours alone");
        let (at, _valid) = spot.path().expect("a short path");
        drop(std::os::unix::net::UnixListener::bind(at).expect("a free name"));
        assert!(home.socket().exists());
        let listener = listen(&home.socket()).await.expect("nobody listens there");
        drop(listener);
        std::fs::write(home.socket(), "a file").expect("it can be written");
        listen(&home.socket()).await.expect_err("a file is in the way");
        assert_eq!(std::fs::read(home.socket()).expect("it is there"), b"a file");
    }

    #[tokio::test]
    async fn a_directory_that_others_can_enter_is_refused() {
        let home = Home::new("open");
        let dir = home.socket().parent().expect("a directory").to_owned();
        std::fs::set_permissions(&dir, Permissions::from_mode(0o711)).expect("it is ours");
        let refused = listen(&home.socket()).await.expect_err("others could connect");
        assert!(refused.to_string().contains("mode 711"), "{refused}");
        std::fs::set_permissions(&dir, Permissions::from_mode(0o722)).expect("it is ours");
        let refused = connect(&home.socket()).await.expect_err("another user could listen there");
        assert!(refused.to_string().contains("mode 722"), "{refused}");
    }
}
