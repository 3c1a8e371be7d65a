//! Mounts the shared files on this machine, if that is possible.

use super::Files;
use crate::config;
use crate::drive::Shortcut;
use plait_base::{Bytes, Mono};
use plait_mount::{Backend, Mount, Options, Then};
use plait_proto::status::MOUNT_LOST;
use plait_replica::tree::{Answer, Part, Query, Request, Stale};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

/// The mount of this node, or the reason why there is none. Dropping this value unmounts the files.
pub struct Mounted(Result<Mount, String>);

impl Mounted {
    /// Mounts nothing if the configuration names no directory.
    pub fn new(files: &Files, config: &config::Files) -> Mounted {
        Mounted::with(files, Shortcut::default(), config)
    }

    /// Like [`new`](Self::new), with a faster way to the node.
    pub fn with(files: &Files, shortcut: Shortcut, config: &config::Files) -> Mounted {
        let has_point = !config.directory.as_os_str().is_empty();
        if has_point && (!config.mount || plait_mount::available().is_err()) {
            // Programs that expect the mount must get an error, and not a local directory.
            if let Err(error) = plait_mount::block(&config.directory) {
                tracing::warn!(%error, "the unused mount point takes writes that no node shows");
            }
        }
        if !config.mount || !has_point {
            return Mounted(Err(
                "the configuration does not ask for it (`files.mount`, `files.directory`)".into()
            ));
        }
        let cache = if config.classic { Duration::from_secs(1) } else { Duration::ZERO };
        let options = Options { cache, ..Options::new(&config.directory) };
        let backend = Arc::new(ForMount { files: files.clone(), shortcut });
        let mounted = plait_mount::mount(backend, options).map_err(|error| error.to_string());
        if let Err(why) = &mounted {
            tracing::warn!(why, "the files are not mounted; `plait files` and gRPC work without a mount");
        }
        Mounted(mounted)
    }

    /// Where the files are mounted, or the reason why they are not.
    pub fn place(&self) -> Result<PathBuf, String> {
        let mount = self.0.as_ref().map_err(Clone::clone)?;
        if mount.has_ended() { Err(MOUNT_LOST.to_owned()) } else { Ok(mount.directory().to_owned()) }
    }

    pub fn invalidate(&self, stale: Stale) {
        if let Ok(mount) = &self.0 {
            mount.invalidate(stale);
        }
    }
}

/// Gathered bytes are copied on their way to the disk and to each other node.
const GATHERED_COPIES: u64 = 4;

/// The files for the mount. What needs no wait is done on the caller's thread.
struct ForMount {
    files: Files,
    shortcut: Shortcut,
}

impl Backend for ForMount {
    fn ask(&self, request: Request, then: Then<Answer>) {
        let left = match request {
            // `Files` completes this answer.
            Request::Ask(Query::Space) => Some(then),
            _ => self.shortcut.ask(&request, then),
        };
        if let Some(then) = left {
            self.files.ask(request, then);
        }
    }

    fn read(&self, parts: Vec<Part>, then: Then<Bytes>) {
        if let [Part { from: Some((chunk, from)), bytes, .. }] = parts[..]
            && let Some(whole) = self.files.0.contents.small_in_memory(&chunk.name)
            && from as usize + bytes as usize <= whole.len()
        {
            return then(Ok(whole.slice(from as usize..from as usize + bytes as usize)));
        }
        Backend::read(&self.files, parts, then);
    }

    fn now(&self) -> Mono {
        self.files.now()
    }

    fn may_gather(&self, bytes: usize) -> bool {
        self.files.0.doors.budget.admits(GATHERED_COPIES * bytes as u64)
    }
}
