//! Tracks the answers that this node's kernel has cached, so that they are invalidated before a change is acknowledged.
//!
//! The kernel may cache three things, for a short time that ends well before the node's lease:
//! - The attributes of a directory.
//! - The attributes of a file that no process on this node has open. Linux ignores the attributes that are in
//!   flight during an invalidation, so a reader of an open file could be left with an old size.
//! - The name of a directory. Names of files and missing names are always looked up.
//!
//! Invalidating attributes never blocks. Invalidating a name needs the kernel's lock of the parent directory,
//! and a process that waits for the log may hold that lock. So the node waits until the kernel confirms, or until
//! the name has expired. Meanwhile it reports no entry as applied. It waits as long for the kernel to learn
//! that an open file has another content.
//! Limit: Linux starts a time-out when it processes the answer. If the node freezes or the lock is held, safety
//! assumes that this happens within a quarter of a lease. `tests/kernel.rs` explores these rules.

use crate::api::{Attr, Ino, Kind, Part};
use crate::zoo::{self, Bug};
use plait_base::{Bytes, Mono};
use std::collections::BTreeMap;
use std::time::Duration;

/// No names are cached for this many leases after a name had to be invalidated. This bounds the time that
/// changes spend waiting for the kernel.
const PAUSE_LEASES: u32 = 3;
/// An inode is remembered for at least this many ticks after its last answer. Ticks stop while a node is frozen,
/// so a node that returns still knows what to invalidate.
const KEPT_TICKS: u32 = 40;

/// Something that the kernel must drop from its caches.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Stale {
    /// The attributes of an inode. They must be dropped before the node's next output.
    Attributes(Ino),
    /// The old name of the directory `ino`. The mount confirms with [`Request::Invalidated`](crate::Request).
    Name { parent: Ino, name: Bytes, ino: Ino },
    /// The pages of an open file that another node has written. They may be dropped a little later.
    Pages(Ino),
    /// The content of an open file that another node has written. Linux uses the size and the pages that it has cached for
    /// `sendfile`, `copy_file_range`, and the offset after an append. The mount confirms with
    /// [`Request::Refreshed`](crate::Request).
    Content { ino: Ino, size: u64, last: LastByte },
}

/// The last byte of a file. Linux takes a new size only together with bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LastByte {
    /// The file is empty.
    None,
    /// The byte has just come through the log, and may not be on disk yet.
    Known(u8),
    Stored(Part),
}

#[derive(Debug, Default, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Cached {
    /// True if the kernel may have cached the attributes.
    attributes: bool,
    /// The time by which the cached name has expired; `None` if the name is not cached.
    name_until: Option<Mono>,
    /// Mode, owner and group in the last answer for a directory.
    rights: Option<(u16, u32, u32)>,
}

#[derive(Debug, Default, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct KernelCache {
    lease: Duration,
    /// Inodes answered in the current period of `KEPT_TICKS`, and in the previous period.
    recent: BTreeMap<Ino, Cached>,
    older: BTreeMap<Ino, Cached>,
    ticks: u32,
    /// Directories whose old name the kernel may still use, each with the time by which that name has expired.
    invalidating: BTreeMap<Ino, Mono>,
    names_paused_until: Mono,
    /// Files whose new content the kernel is being told of, oldest first, each with the end of the node's wait for that.
    refreshing: Vec<(Ino, Mono)>,
    /// The time by which all cached answers have expired.
    empty_at: Mono,
    /// The time by which the answers in `older` have expired.
    older_empty_at: Mono,
}

impl KernelCache {
    pub fn new(lease: Duration) -> KernelCache {
        KernelCache { lease, ..KernelCache::default() }
    }

    /// Decides whether the kernel may cache an answer, and returns the end of its time-out. A lookup caches the
    /// name of a directory or the attributes of a file. A query by inode caches the attributes of a directory.
    /// The answer must be stable, and must not be about an open file.
    pub fn allow(&mut self, now: Mono, lease_until: Mono, attr: &Attr, is_lookup: bool) -> Option<Mono> {
        let expired = now + plait_base::Room::Files.cached_max(self.lease);
        if lease_until < expired && !zoo::on(Bug::CachedBeyondLease) {
            return None;
        }
        match (attr.kind, is_lookup) {
            (Kind::File, true) => self.remember(attr.ino).attributes = true,
            (Kind::Directory, true) if self.names_paused_until <= now => {
                self.remember(attr.ino).name_until = Some(expired);
            }
            (Kind::Directory, false) => {
                // New permissions are first sent without a time-out, so no invalidation makes Linux ignore them.
                let rights = (attr.mode, attr.uid, attr.gid);
                let cached = self.remember(attr.ino);
                cached.rights.replace(rights).filter(|old| *old == rights)?;
                cached.attributes = true;
            }
            _ => return None,
        }
        self.empty_at = expired;
        Some(now + self.lease / 12)
    }

    fn remember(&mut self, ino: Ino) -> &mut Cached {
        self.recent.entry(ino).or_insert_with(|| self.older.remove(&ino).unwrap_or_default())
    }

    fn find(&mut self, ino: Ino) -> Option<&mut Cached> {
        self.recent.get_mut(&ino).or_else(|| self.older.get_mut(&ino))
    }

    /// Call this when a file is opened. Returns true if its attributes must be invalidated. An earlier
    /// invalidation is not enough: it had no effect if the kernel had not yet created the inode from the lookup.
    pub fn take_file(&mut self, ino: Ino) -> bool {
        self.recent.remove(&ino).or_else(|| self.older.remove(&ino)).is_some()
    }

    /// Call this when an inode has changed. Returns true if its attributes must be invalidated.
    pub fn take_attributes(&mut self, ino: Ino) -> bool {
        self.find(ino).is_some_and(|cached| std::mem::take(&mut cached.attributes))
            && !zoo::on(Bug::AttributesStayCached)
    }

    /// Call this when a directory was renamed or removed, unless this node's kernel asked for that change. Returns
    /// true if the old name must be invalidated.
    pub fn take_name(&mut self, now: Mono, ino: Ino) -> bool {
        let Some(until) = self.find(ino).and_then(|cached| cached.name_until.take()) else { return false };
        self.invalidating.insert(ino, until);
        self.names_paused_until = now + self.lease * PAUSE_LEASES;
        true
    }

    /// Notes that the kernel has dropped the old name of this directory.
    pub fn invalidated(&mut self, ino: Ino) {
        self.invalidating.remove(&ino);
    }

    /// True while the kernel may still use the old name of a directory.
    pub fn has_stale_name(&mut self, now: Mono) -> bool {
        self.invalidating.retain(|_, until| now < *until);
        !self.invalidating.is_empty() && !zoo::on(Bug::KernelNotAwaited)
    }

    /// Call this with each [`Stale::Content`].
    pub fn refresh(&mut self, now: Mono, ino: Ino) {
        self.refreshing.push((ino, now + plait_base::Room::Files.cached_max(self.lease)));
    }

    /// Notes that the kernel knows the new content of this file.
    pub fn refreshed(&mut self, ino: Ino) {
        if let Some(oldest) = self.refreshing.iter().position(|(other, _)| *other == ino) {
            self.refreshing.remove(oldest);
        }
    }

    /// True while the node waits for the kernel to learn of a new content.
    pub fn has_stale_content(&mut self, now: Mono) -> bool {
        self.refreshing.retain(|(_, until)| now < *until);
        !self.refreshing.is_empty() && !zoo::on(Bug::ContentNotAwaited)
    }

    /// True if all cached answers have expired.
    pub fn is_empty(&self, now: Mono) -> bool {
        self.empty_at <= now
    }

    /// Forgets the inodes that were not asked for recently.
    pub fn tick(&mut self, now: Mono) {
        self.ticks += 1;
        if self.ticks >= KEPT_TICKS && self.older_empty_at <= now {
            (self.older, self.ticks) = (std::mem::take(&mut self.recent), 0);
            self.older_empty_at = self.empty_at;
        }
    }
}
