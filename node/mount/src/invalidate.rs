//! Passes the node's invalidations to the kernel.
//!
//! The kernel drops attributes without waiting for anything, so the node's thread does that itself. Names and pages
//! each have a thread, because the kernel may wait for a request that only the node's thread can answer.

use crate::Backend;
use crate::pages::Pages;
use fuser::{INodeNo, Notifier};
use plait_base::Bytes;
use plait_files::{Ino, LastByte, Request, Stale};
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::sync::Arc;
use std::sync::mpsc::{Sender, channel};
use std::{io, thread};

/// With a negative offset, the kernel keeps the pages of the inode.
const NO_PAGES: i64 = -1;

#[derive(Clone)]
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
            Stale::Content { ino, size, last } if self.pages.are_bypassed() => self.refresh(ino, size, last),
            Stale::Content { ino, .. } => {
                self.pages.renew(ino);
                self.confirm(ino);
            }
            Stale::Pages(ino) => self.pages.renew(ino),
        }
    }

    fn confirm(&self, ino: Ino) {
        self.backend.ask(Request::Refreshed { ino }, Box::new(|_| {}));
    }

    /// Drops the pages of an open file, and gives the kernel its new size.
    fn refresh(&self, ino: Ino, size: u64, last: LastByte) {
        let (own, (paged, resized)) = (self.clone(), self.pages.written(ino, size));
        match last {
            LastByte::Known(byte) if resized => self.grow(ino, size, byte),
            LastByte::Stored(part) if resized => {
                if paged {
                    self.pages.drop_later(ino);
                }
                let read = move |bytes: Result<Bytes, _>| match bytes.as_deref() {
                    Ok([byte]) => own.grow(ino, size, *byte),
                    _ => own.confirm(ino),
                };
                self.backend.read(vec![part], Box::new(read));
            }
            _ if paged => self.pages.drop_then(ino, move || own.confirm(ino)),
            _ => self.confirm(ino),
        }
    }

    /// Raises the size that the kernel has cached, by storing the file's last byte in its page cache. The pages are
    /// dropped before, because the last one has zeros after the old end. The new page is dropped too, because this node
    /// may have overwritten the byte meanwhile.
    fn grow(&self, ino: Ino, size: u64, last: u8) {
        let own = self.clone();
        self.pages.drop_then(ino, move || {
            let (kernel, inode, at) = (&own.kernel, INodeNo(ino.0), size - 1);
            // The kernel would wait for a page that a held read has locked. It knows a size in that page already.
            let is_held = own.pages.held(ino).iter().any(|bytes| bytes.contains(&at));
            if !is_held
                && own.pages.has_size(ino, size)
                && let Err(error) =
                    kernel.store(inode, at, &[last]).and_then(|()| kernel.inval_inode(inode, at as i64, 1))
            {
                tracing::debug!(%error, ino = ino.0, "the kernel did not take the size of a file");
            }
            own.confirm(ino);
        });
    }
}
