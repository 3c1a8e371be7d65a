//! Mounts a tree through FUSE, and unmounts it.

use crate::{Backend, Error, Options, apparmor, available, clear, invalidate, point, serve, system};
use plait_files::Stale;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// A mounted tree. It is unmounted when this is dropped.
pub struct Mount {
    directory: PathBuf,
    /// The mount point as it was given. It may be a symbolic link to `directory`.
    point: PathBuf,
    invalidator: invalidate::Invalidator,
    session: std::thread::JoinHandle<()>,
    mounted: bool,
}

/// Mounts a node's files. First removes any stale mount left in the directory by a dead process.
pub fn mount(backend: Arc<dyn Backend>, options: Options) -> Result<Mount, Error> {
    available()?;
    clear(&options.directory)?;
    let failed = |why| Error::Mount { directory: options.directory.clone(), why };
    let directory = point::open(&options.directory).map_err(failed)?;
    let started =
        serve::start(backend, &directory, options.cache).map_err(|e| apparmor::explain(e, &directory));
    let (invalidator, session) = started.inspect_err(|_| point::close(&options.directory)).map_err(failed)?;
    system::read_ahead(&directory);
    Ok(Mount { directory, point: options.directory, invalidator, session, mounted: true })
}

impl Mount {
    pub fn directory(&self) -> &Path {
        &self.directory
    }

    /// Returns whether the kernel has closed the connection, as after `umount` or an abort.
    pub fn has_ended(&self) -> bool {
        self.session.is_finished()
    }

    /// Drops something from the kernel's caches. Does not block.
    pub fn invalidate(&self, stale: Stale) {
        self.invalidator.invalidate(stale);
    }

    /// Unmounts the tree. Files that are already open remain usable until they are closed.
    pub fn end(mut self) -> Result<(), Error> {
        self.unmount()
    }

    fn unmount(&mut self) -> Result<(), Error> {
        if std::mem::take(&mut self.mounted) {
            system::detach(&self.directory)?;
            point::close(&self.point);
        }
        Ok(())
    }
}

impl Drop for Mount {
    fn drop(&mut self) {
        if let Err(error) = self.unmount() {
            tracing::warn!(%error, "the files are still mounted");
        }
    }
}
