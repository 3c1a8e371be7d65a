//! The directories of clusters: in `--data-dir` or `$PLAIT_HOME`, otherwise in the state directory of XDG.
//!
//! All files of a cluster are in its own directory, including the supervisor's socket. So removing that directory
//! removes the whole cluster.

use crate::fail::{Fail, Res};
use crate::slot::Slot;
use std::fs::{DirBuilder, File, Permissions, TryLockError};
use std::io::Write;
use std::os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

pub use plait_system::file::{FileSystem, file_system};

fn from_env(name: &str) -> Option<PathBuf> {
    std::env::var_os(name).filter(|value| !value.is_empty()).map(PathBuf::from)
}

/// The user's state directory, as XDG defines it.
pub(crate) fn state_dir() -> Option<PathBuf> {
    from_env("XDG_STATE_HOME").or_else(|| from_env("HOME").map(|home| home.join(".local/state")))
}

/// The directory that holds all clusters of a user.
pub fn home(data_dir: Option<&Path>) -> Res<PathBuf> {
    let chosen = data_dir
        .map(Path::to_path_buf)
        .or_else(|| from_env("PLAIT_HOME"))
        .or_else(|| state_dir().map(|state| state.join("plait")));
    let chosen = chosen.ok_or_else(|| {
        Fail::unfit("there is no place for clusters", "neither PLAIT_HOME, XDG_STATE_HOME nor HOME is set")
            .next("say where: `--data-dir DIR` or PLAIT_HOME=DIR")
    })?;
    std::path::absolute(&chosen).map_err(|e| Fail::file("use", &chosen, &e))
}

/// The directory of one cluster, with the names of its files.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Place {
    pub home: PathBuf,
    pub name: String,
}

impl Place {
    pub fn new(home: PathBuf, name: &str) -> Res<Place> {
        let good = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
        if name.is_empty() || name.len() > 32 || name.starts_with('-') || !name.chars().all(good) {
            return Err(Fail::usage(
                format!("'{name}' can't name a cluster"),
                "a name has 1 to 32 small letters, digits and hyphens, and does not begin with a hyphen",
            )
            .next("choose another: --name demo"));
        }
        Ok(Place { home, name: name.to_owned() })
    }

    pub fn dir(&self) -> PathBuf {
        self.home.join(&self.name)
    }

    pub fn config(&self) -> PathBuf {
        self.dir().join("cluster.toml")
    }

    pub fn node(&self, slot: Slot) -> PathBuf {
        self.dir().join(slot.to_string())
    }

    /// The directory that contains each node's mount of the shared files.
    pub fn mounts(&self) -> PathBuf {
        let told = || {
            let first = Slot::ALL[0];
            let config: toml::Table = std::fs::read_to_string(self.node_config(first)).ok()?.parse().ok()?;
            let mounts = Path::new(config.get("files")?.get("directory")?.as_str()?).parent()?;
            // A cluster that was moved or copied has the configuration of the original.
            let dir = Path::new(config.get("data_dir")?.as_str()?).parent()?;
            let is_own = dir.canonicalize().ok()? == self.dir().canonicalize().ok()?;
            (is_own && mounts != dir.join("files")).then(|| mounts.to_owned())
        };
        told().unwrap_or_else(|| self.usual_mounts())
    }

    /// The place of the mounts if `files.directory` is not set.
    pub fn usual_mounts(&self) -> PathBuf {
        self.dir().join("files")
    }

    /// The directory at which a node mounts the shared files.
    pub fn mount(&self, slot: Slot) -> PathBuf {
        self.mounts().join(slot.to_string())
    }

    pub fn node_config(&self, slot: Slot) -> PathBuf {
        self.dir().join("run").join(format!("{slot}.toml"))
    }

    pub fn log(&self, who: &str) -> PathBuf {
        self.dir().join("logs").join(format!("{}.log", who.replace('/', "-")))
    }

    /// Directory for sockets, locks and records of running processes. Nothing in it is needed after `plait down`.
    pub fn run(&self) -> PathBuf {
        self.dir().join("run")
    }

    pub fn socket(&self) -> PathBuf {
        self.run().join("supervise.sock")
    }

    /// Socket of a node for administration.
    pub fn admin_socket(&self, slot: Slot) -> PathBuf {
        self.run().join(format!("{slot}.admin"))
    }

    /// Socket on which a node accepts connections from its two peers.
    pub fn peer_socket(&self, slot: Slot) -> PathBuf {
        self.run().join(format!("{slot}.peers"))
    }

    /// File in which the supervisor records pids and start times. If the supervisor dies, its successor reads the
    /// file.
    pub fn pids(&self) -> PathBuf {
        self.run().join("pids.json")
    }

    /// Certificates and keys with which nodes on different machines prove their identity.
    pub fn keys(&self) -> PathBuf {
        self.dir().join("keys")
    }

    /// File in which a node's process records the reason for its exit.
    pub fn last_words(&self, slot: Slot) -> PathBuf {
        self.run().join(format!("{slot}.end"))
    }

    /// The supervisor's event file, with user commands and process exits. One line of JSON per event.
    pub fn events(&self) -> PathBuf {
        self.dir().join("logs").join("events.ndjson")
    }

    /// Directory with the runs of `plait load`.
    pub fn runs(&self) -> PathBuf {
        self.dir().join("runs")
    }

    /// File with the processes of the units that are not nodes. They are ended if their supervisor dies.
    pub fn unit_pids(&self) -> PathBuf {
        self.run().join("units.json")
    }

    /// File with the programs that the supervisor runs around the nodes.
    pub fn plan(&self) -> PathBuf {
        self.run().join("plan.json")
    }

    /// File with the units of the real services.
    pub fn services_plan(&self) -> PathBuf {
        self.run().join("services.json")
    }

    /// Directory with the data and the configuration of the real servers.
    pub fn real(&self) -> PathBuf {
        self.dir().join("real")
    }

    /// File with the processes of the programs and of the real servers.
    pub fn program_pids(&self) -> PathBuf {
        self.run().join("programs.json")
    }

    /// Directory of the site: its description, its code, and the files of its programs.
    pub fn site(&self) -> PathBuf {
        self.dir().join("site")
    }

    /// File with the secret that the console asks for.
    pub fn console_token(&self) -> PathBuf {
        self.dir().join("console.token")
    }

    /// Directory with the state of a lab. Only a cluster that `plait lab start` has made has one.
    pub fn lab(&self) -> PathBuf {
        self.dir().join("lab-state")
    }

    /// File with the addresses of nodes that run on other machines.
    pub fn attachment(&self) -> PathBuf {
        self.dir().join("attached.json")
    }

    pub fn is_attached(&self) -> bool {
        self.attachment().exists()
    }

    pub fn exists(&self) -> bool {
        self.config().exists()
    }

    /// The error for a user who does not own the cluster.
    pub fn forbidden(&self, why: &std::io::Error) -> Fail {
        Fail::unfit(
            format!("you have no permission to see the cluster '{}'", self.name),
            format!("{}: {why}", self.dir().display()),
        )
        .next("ask as the user who started it")
        .next("or make a cluster of your own: plait up --data-dir DIR")
    }

    /// The error for a cluster that does not exist.
    pub fn missing(&self) -> Fail {
        let up = if self.name == "default" {
            "plait up".to_owned()
        } else {
            format!("plait up --name {}", self.name)
        };
        let fail = Fail::state(
            format!("there is no cluster '{}'", self.name),
            format!("{} does not exist", self.config().display()),
        )
        .next(format!("make it: {up}"));
        let others = names(&self.home);
        if others.is_empty() {
            fail
        } else {
            fail.next(format!("take one that exists: --name {}", others.join(" | ")))
        }
    }

    /// True if a node has no data: it never had an identity, or its directory was emptied.
    pub fn is_empty(&self, slot: Slot) -> bool {
        !self.node(slot).join("identity").exists()
    }
}

/// Names of all clusters in this directory, sorted.
pub fn names(home: &Path) -> Vec<String> {
    let entries = std::fs::read_dir(home).into_iter().flatten().flatten();
    let mut names: Vec<String> = entries
        .filter(|entry| entry.path().join("cluster.toml").exists())
        .filter_map(|entry| entry.file_name().into_string().ok())
        .collect();
    names.sort();
    names
}

/// Makes a directory that only its owner can enter.
pub fn make_dir(path: &Path) -> Res<()> {
    let make = || -> std::io::Result<()> {
        let path = std::path::absolute(path)?;
        let missing = path.ancestors().take_while(|path| !path.exists()).count();
        DirBuilder::new().recursive(true).mode(0o700).create(&path)?;

        // A node's synced files are worth nothing if a power cut takes a directory above them.
        let mut readable = path.ancestors().skip(1).take(missing).flat_map(std::fs::File::open);
        readable.try_for_each(|parent| parent.sync_all())
    };
    make().map_err(|e| Fail::file("make", path, &e))
}

/// Recursively removes other users' permissions from a directory, skipping `except`. Symbolic links are not
/// followed. Files that disappear in the meantime are ignored.
pub(crate) fn close_except(path: &Path, except: &[&Path]) -> Res<()> {
    if except.contains(&path) {
        return Ok(());
    }
    let close_one = || -> std::io::Result<bool> {
        let found = std::fs::symlink_metadata(path)?;
        let mode = found.mode() & 0o7777;
        if mode & 0o077 != 0 && !found.is_symlink() {
            std::fs::set_permissions(path, Permissions::from_mode(mode & 0o700))?;
        }
        Ok(found.is_dir())
    };
    let fail = |e: std::io::Error| Fail::file("keep other users out of", path, &e);
    match close_one() {
        Ok(false) => return Ok(()),
        Err(e) if e.kind() == std::io::ErrorKind::NotFound => return Ok(()),
        Ok(true) => {}
        Err(e) => return Err(fail(e)),
    }
    for entry in std::fs::read_dir(path).map_err(fail)? {
        close_except(&entry.map_err(fail)?.path(), except)?;
    }
    Ok(())
}

/// Removes a directory, if it exists, with the read-only directories in it. Symbolic links are not followed.
pub fn remove_tree(path: &Path) -> Res<()> {
    fn open_up(dir: &Path) -> std::io::Result<()> {
        std::fs::set_permissions(dir, Permissions::from_mode(0o700))?;
        for entry in std::fs::read_dir(dir)? {
            let entry = entry?;
            if entry.file_type()?.is_dir() {
                open_up(&entry.path())?;
            }
        }
        Ok(())
    }
    let removed = match std::fs::remove_dir_all(path) {
        Err(e) if e.kind() == std::io::ErrorKind::NotFound => Ok(()),
        Err(e) if e.kind() == std::io::ErrorKind::PermissionDenied => {
            open_up(path).and_then(|()| std::fs::remove_dir_all(path))
        }
        removed => removed,
    };
    removed.map_err(|e| Fail::file("remove", path, &e))
}

pub(crate) fn random() -> Res<[u8; 16]> {
    let mut bytes = [0; 16];
    getrandom::fill(&mut bytes).map_err(|e| Fail::unfit("can't draw random bytes", e.to_string()))?;
    Ok(bytes)
}

/// Draws a secret of 16 bytes, as hexadecimal digits.
pub fn secret() -> Res<String> {
    Ok(random()?.iter().map(|byte| format!("{byte:02x}")).collect())
}

/// The space that a file takes on its disk, or a directory with all its contents.
pub fn disk_bytes(path: &Path) -> u64 {
    let Ok(meta) = path.symlink_metadata() else { return 0 };
    let entries =
        meta.is_dir().then(|| std::fs::read_dir(path).ok()).flatten().into_iter().flatten().flatten();
    meta.blocks() * 512 + entries.map(|entry| disk_bytes(&entry.path())).sum::<u64>()
}

/// Writes a file that only its owner can read, and waits until it is on disk.
pub fn write(path: &Path, text: &str) -> Res<()> {
    let made = File::options().write(true).create(true).truncate(true).mode(0o600).open(path);
    made.and_then(|mut file| file.write_all(text.as_bytes()).and_then(|()| file.sync_all()))
        .map_err(|e| Fail::file("write", path, &e))
}

/// Removes a file, if it exists.
pub fn remove(file: &Path) -> Res<()> {
    match std::fs::remove_file(file) {
        Err(e) if e.kind() != std::io::ErrorKind::NotFound => Err(Fail::file("remove", file, &e)),
        _ => Ok(()),
    }
}

/// Replaces a file atomically: it always has either the old or the new text, even after a power cut.
pub fn replace(path: &Path, text: &str) -> Res<()> {
    let fail = |e: std::io::Error| Fail::file("write", path, &e);
    let next = path.with_extension("next");
    write(&next, text)?;
    // Root may run a command on a user's cluster, whose owner must still be able to read the file.
    if let Ok(old) = path.metadata() {
        let _only_root_may = std::os::unix::fs::chown(&next, Some(old.uid()), Some(old.gid()));
    }
    std::fs::rename(&next, path).map_err(fail)?;
    let dir = path.parent().expect("a file is in a directory");
    File::open(dir).and_then(|dir| dir.sync_all()).map_err(fail)
}

/// A file lock. The kernel releases it when the process ends for any reason.
#[derive(Debug)]
pub struct Lock {
    file: File,
}

impl Lock {
    /// Takes the lock, waiting at most `patience`. `None` if another process still holds it.
    pub fn take(path: &Path, patience: Duration) -> Res<Option<Lock>> {
        let file = File::options().create(true).truncate(false).read(true).write(true).open(path);
        let file = file.map_err(|e| Fail::file("open", path, &e))?;
        let deadline = Instant::now() + patience;
        loop {
            match file.try_lock() {
                Ok(()) => return Ok(Some(Lock { file })),
                Err(TryLockError::WouldBlock) if Instant::now() < deadline => {
                    std::thread::sleep(Duration::from_millis(5));
                }
                Err(TryLockError::WouldBlock) => return Ok(None),
                Err(TryLockError::Error(e)) => return Err(Fail::file("lock", path, &e)),
            }
        }
    }

    /// The lock as a program's standard input. It then stands until that program has ended too.
    pub fn share(&self) -> Res<std::process::Stdio> {
        self.file.try_clone().map(Into::into).map_err(|e| Fail::unfit("can't pass a lock on", e.to_string()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_stays_inside_the_home() {
        let place = |name: &str| Place::new("/srv/plait".into(), name);
        assert_eq!(place("demo-2").expect("a good name").dir(), Path::new("/srv/plait/demo-2"));
        for bad in ["", "..", "a/b", "Demo", "-x", "a b", &"x".repeat(33)] {
            assert!(place(bad).is_err(), "'{bad}' is no name");
        }
    }

    #[test]
    fn what_was_open_to_others_is_closed() {
        let scratch = tempfile::tempdir().unwrap();
        let home = scratch.path().join("open");
        let (dir, outside, except) = (home.join("old/run"), home.join("outside"), home.join("old/except"));
        std::fs::create_dir_all(&dir).expect("a temporary directory");
        for file in [dir.join("n1.toml"), outside.clone(), except.clone()] {
            std::fs::write(&file, "secret").expect("it can be written");
            std::fs::set_permissions(&file, Permissions::from_mode(0o644)).expect("it is ours");
        }
        std::os::unix::fs::symlink(&outside, dir.join("link")).expect("a link");
        close_except(&home.join("old"), &[&except]).expect("it is ours");
        let mode = |path: &Path| std::fs::metadata(path).expect("it is there").mode() & 0o777;
        assert_eq!((mode(&dir), mode(&dir.join("n1.toml"))), (0o700, 0o600));
        assert_eq!(mode(&outside), 0o644, "a link leads to what is not the cluster's");
        assert_eq!(mode(&except), 0o644);
    }

    #[test]
    fn a_lock_is_held_by_one() {
        let scratch = tempfile::tempdir().unwrap();
        let dir = scratch.path().join("lock");
        make_dir(&dir).expect("a temporary directory");
        let path = dir.join("lock");
        let first = Lock::take(&path, Duration::ZERO).expect("it can be opened");
        assert!(first.is_some());
        assert!(Lock::take(&path, Duration::from_millis(20)).expect("it can be opened").is_none());
        drop(first);
        assert!(Lock::take(&path, Duration::ZERO).expect("it can be opened").is_some());
    }
}
