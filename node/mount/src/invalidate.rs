//! Passes the node's invalidations to the kernel.
//!
//! The kernel drops attributes without waiting for anything, so the node's thread does that itself. Names and pages
//! each have a thread, because the kernel may wait for a request that only the node's thread can answer.

use crate::Backend;
use crate::pages::Pages;
use fuser::{INodeNo, Notifier};
use plait_base::Bytes;
use plait_files::{Ino, Request, Stale};
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::sync::Arc;
use std::sync::mpsc::{Sender, channel};
use std::{io, thread};

/// With a negative offset, the kernel keeps the pages of the inode.
const NO_PAGES: i64 = -1;

pub(crate) struct Invalidator {
    kernel: Notifier,
    pages: Arc<Pages>,
    names: Sender<(Ino, Bytes, Ino)>,
    backend: Arc<dyn Backend>,
}

impl Invalidator {
    pub fn start(kernel: Notifier, pages: Arc<Pages>, backend: Arc<dyn Backend>) -> io::Result<Invalidator> {
        let (names, stale) = channel::<(Ino, Bytes, Ino)>();
        let (notifier, node) = (kernel.clone(), backend.clone());
        thread::Builder::new().name("mount-names".to_owned()).spawn(move || {
            for (parent, name, ino) in stale {
                // After an error, the node waits until the name has expired.
                if notifier.inval_entry(INodeNo(parent.0), OsStr::from_bytes(&name)).is_ok() {
                    node.ask(Request::Invalidated { ino }, Box::new(|_| {}));
                }
            }
        })?;
        Ok(Invalidator { kernel, pages, names, backend })
    }

    pub fn invalidate(&self, stale: Stale) {
        match stale {
            Stale::Attributes(ino) => {
                if let Err(error) = self.kernel.inval_inode(INodeNo(ino.0), NO_PAGES, 0) {
                    tracing::debug!(%error, ino = ino.0, "the kernel did not drop the attributes of an inode");
                }
            }
            Stale::Name { parent, name, ino } => {
                self.names.send((parent, name, ino)).expect("the thread runs as long as the sender exists");
            }
            Stale::Content { .. } if !self.pages.are_bypassed() => {}
            Stale::Content { ino, size, paged: false } => grow(&self.kernel, ino, size),
            Stale::Content { ino, size, paged: true } => {
                let (kernel, node) = (self.kernel.clone(), self.backend.clone());
                // The pages go first, because the last one has zeros after the old end.
                self.pages.drop_then(ino, move || {
                    grow(&kernel, ino, size);
                    node.ask(Request::PagesDropped { ino }, Box::new(|_| {}));
                });
            }
            Stale::Pages(ino) => self.pages.renew(ino),
        }
    }
}

/// Raises the size that the kernel has cached for a file. Storing no bytes at an offset does that, and never blocks.
fn grow(kernel: &Notifier, ino: Ino, size: u64) {
    if let Err(error) = kernel.store(INodeNo(ino.0), size, &[]) {
        tracing::debug!(%error, ino = ino.0, "the kernel did not take the size of a file");
    }
}
