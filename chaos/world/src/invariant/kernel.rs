//! Kernel: once a node has shown a change of an inode, no kernel may still use an older cached answer about it.
//!
//! This must hold because a node shows only stable changes. Every node with a lease has then invalidated its
//! kernel's copy, and the copies of a node without a lease have expired.
//! The simulated kernel is the worst one allowed: it keeps each answer as long as it may, even after its node has
//! died. The workload changes a cached directory only by renaming it, so an older `ctime` means an old name.

use plait_base::Slot;
use plait_replica::tree::{Answer, Attr, Ino, Time};
use std::collections::BTreeMap;

/// For each inode and node: the `ctime` of the cached answer, and the true time at which it expires.
#[derive(Debug, Default)]
pub struct Kernels(BTreeMap<(Ino, Slot), (Time, u64)>);

impl Kernels {
    pub fn cache(&mut self, slot: Slot, attr: &Attr, until_ns: u64) {
        self.0.insert((attr.ino, slot), (attr.changed, until_ns));
    }

    pub fn invalidate(&mut self, slot: Slot, ino: Ino) {
        self.0.remove(&(ino, slot));
    }

    /// A node that starts has a new mount.
    pub fn started(&mut self, slot: Slot) {
        self.0.retain(|(_, of), _| *of != slot);
    }

    /// Checks all kernels against an answer that a client gets now.
    pub fn shown(&self, now_ns: u64, answer: &Answer) -> Result<(), String> {
        let check = |attr: &Attr| {
            let is_stale = |(changed, until_ns): &(Time, u64)| *changed < attr.changed && now_ns < *until_ns;
            match Slot::ALL.into_iter().find(|slot| self.0.get(&(attr.ino, *slot)).is_some_and(is_stale)) {
                Some(slot) => Err(format!(
                    "a client has seen a change of inode {}, and the kernel of {slot} still shows the old state",
                    attr.ino.0
                )),
                None => Ok(()),
            }
        };
        match answer {
            Answer::Attr(attr) | Answer::Cacheable(attr, _) => check(attr),
            Answer::List(entries, _) => entries.iter().try_for_each(|entry| check(&entry.attr)),
            _ => Ok(()),
        }
    }
}
