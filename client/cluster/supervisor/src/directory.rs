//! Tells a cluster's own files from a user's, in the directory that has the cluster's name.
//!
//! Invariant: Plait takes no directory that has a user's files. In its own, it changes and deletes only the names of [`OWN`].

use crate::fail::{Code, Fail, Res};
use crate::home::{Place, close_except, make_dir, remove, remove_tree, write};
use crate::slot::Slot;
use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

/// The first file of a new directory. It shows whose directory this is while there is no `cluster.toml` yet.
const MARK: &str = ".plait";

/// All that Plait puts into a cluster's directory, besides the mark and the nodes' directories that were put aside.
/// `cluster.toml` is the last, so that an interrupted removal leaves a cluster that can be removed again.
const OWN: [&str; 15] = [
    "n1",
    "n2",
    "n3",
    "real",
    "site",
    "files",
    "keys",
    "logs",
    "run",
    "runs",
    "lab-state",
    "console.token",
    "attached.json",
    "cluster.next",
    "cluster.toml",
];

/// The copies of a user's files for the real servers, and the names that files have while they are written.
const ALSO_OWN: [&str; 9] = [
    "my.cnf",
    "redis.conf",
    "sentinel.conf",
    "my.next",
    "redis.next",
    "sentinel.next",
    "keys.next",
    "console.next",
    "attached.next",
];

fn names_in(dir: &Path) -> Vec<String> {
    let entries = std::fs::read_dir(dir).into_iter().flatten().flatten();
    let mut names: Vec<String> =
        entries.map(|entry| entry.file_name().to_string_lossy().into_owned()).collect();
    names.sort();
    names
}

fn is_node(name: &str) -> bool {
    Slot::ALL.iter().any(|slot| slot.to_string() == name)
}

impl Place {
    /// True if Plait has made this directory, even if the cluster is incomplete or damaged.
    pub fn is_own(&self) -> bool {
        // Directories of older releases have no mark. Other programs have a `cluster.toml` too.
        let describes_cluster = |text: String| text.contains("born") && text.contains("port_base");

        self.dir().join(MARK).exists()
            || self.lab().exists()
            || std::fs::read_to_string(self.config()).is_ok_and(describes_cluster)
            || self.exists() && Slot::ALL.iter().any(|slot| !self.is_empty(*slot))
    }

    /// Fails if the directory has somebody else's files.
    pub fn check_own(&self) -> Res<()> {
        let mut names = names_in(&self.dir());
        // `rm -r` can't remove the mount points of a cluster that runs.
        let mounts = names_in(&self.usual_mounts());
        names.retain(|name| name != "files" || mounts.is_empty() || !mounts.iter().all(|name| is_node(name)));

        match names.first() {
            Some(name) if !self.is_own() => {
                let what = format!("{} is not a cluster's directory", self.dir().display());
                let why =
                    format!("it has files that Plait has not made, such as {name}; nothing was changed");
                Err(Fail::new(Code::Unsafe, what, why)
                    .next("give the cluster another name: --name NAME")
                    .next("or keep it somewhere else: --data-dir DIR"))
            }
            _ => Ok(()),
        }
    }

    /// Makes the cluster's directory with its `run`, unless a user's files are in the way.
    pub fn make(&self) -> Res<()> {
        self.check_own()?;
        make_dir(&self.dir())?;
        if !self.is_own() {
            write(&self.dir().join(MARK), "")?;
        }
        make_dir(&self.run())
    }

    fn own_paths(&self) -> impl Iterator<Item = PathBuf> {
        let is_aside = |name: &String| name.split_once(".aside-").is_some_and(|(node, _)| is_node(node));
        let aside = names_in(&self.dir()).into_iter().filter(is_aside);
        let named = ALSO_OWN.into_iter().chain(OWN).map(str::to_owned);
        aside.chain(named).map(|name| self.dir().join(name))
    }

    /// Keeps other users out of the directory, and out of the cluster's files in it, but for those below `except`.
    pub fn close(&self, except: &[&Path]) -> Res<()> {
        let dir = self.dir();
        let is_open = dir.metadata().is_ok_and(|found| found.permissions().mode() & 0o077 != 0);
        if is_open {
            std::fs::set_permissions(&dir, Permissions::from_mode(0o700))
                .map_err(|error| Fail::file("keep other users out of", &dir, &error))?;
        }
        self.own_paths().try_for_each(|path| close_except(&path, except))
    }

    /// Removes the cluster's files, and the directory if it has no others. Returns the names of those others.
    pub fn remove(&self) -> Res<Vec<String>> {
        self.check_own()?;
        for path in self.own_paths() {
            if path.symlink_metadata().is_ok_and(|found| found.is_dir()) {
                remove_tree(&path)
            } else {
                remove(&path)
            }?;
        }

        // Beside a user's files the mark stays, so that a new cluster may have this directory again.
        let mut others = names_in(&self.dir());
        others.retain(|name| name != MARK);
        if others.is_empty() {
            remove(&self.dir().join(MARK))?;
            // A link or a mount point is the user's.
            let _ = std::fs::remove_dir(self.dir());
        }
        Ok(others)
    }
}
