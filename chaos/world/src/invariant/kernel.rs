//! Kernel: once a node has shown a change of an inode, no kernel may still use an older cached answer about it.
//!
//! This must hold because a node shows only stable changes. Every node with a lease has then invalidated its
//! kernel's copy, and the copies of a node without a lease have expired.
//! The simulated kernel is the worst one allowed: it keeps each answer as long as it may, even after its node has
//! died. The workload changes a cached directory only by renaming it, so an earlier `ctime` means an old name. Which
//! of two is earlier only the log can tell, because the nodes' clocks differ.
//! The clients of `files-model` make arbitrary changes, so their answers are not checked here.
//!
//! The size of an open file is not cached for a fixed time. So it is checked only while there is no fault and its node has
//! a lease: no client then sees a size that the kernel is still being told of.

use plait_base::Slot;
use plait_replica::tree::{self, Answer, Attr, Ino, Query, Time, Tree};
use plait_replica::{Request, Ticket};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Debug, Default)]
pub struct Kernels {
    /// For each inode and node: the `ctime` of the cached answer, and the true time at which it expires.
    cached: BTreeMap<(Ino, Slot), (Time, u64)>,
    /// The values that the `ctime` of each of these inodes has had, in the order of the log.
    versions: BTreeMap<Ino, Vec<Time>>,
    /// For each open file that has grown, and node: the new size, and the true time at which the kernel learns it.
    growing: BTreeMap<(Ino, Slot), (u64, u64)>,
    /// Requests that open a file. Their attributes only tell the mount whether to keep its pages.
    opening: BTreeSet<Ticket>,
}

impl Kernels {
    pub fn asked(&mut self, ticket: Ticket, request: &Request) {
        if matches!(request, Request::Files(tree::Request::Open { .. })) {
            self.opening.insert(ticket);
        }
    }

    /// True if a client sees the attributes in the answer to this request.
    pub fn is_shown(&mut self, ticket: Ticket) -> bool {
        !self.opening.remove(&ticket)
    }

    pub fn cache(&mut self, slot: Slot, attr: &Attr, until_ns: u64) {
        self.cached.insert((attr.ino, slot), (attr.changed, until_ns));
        self.versions.entry(attr.ino).or_insert_with(|| vec![attr.changed]);
    }

    /// Follows the log, which has led to this tree.
    pub fn follow(&mut self, tree: &Tree) {
        self.versions.retain(|ino, times| {
            let now = match tree.ask(&Query::Attr { ino: *ino }).0 {
                Ok(Answer::Attr(attr)) => Some(attr.changed),
                _ => None,
            };
            times.extend(now.filter(|now| times.last() != Some(now)));
            now.is_some() || Slot::ALL.iter().any(|slot| self.cached.contains_key(&(*ino, *slot)))
        });
    }

    /// A node tells its kernel the size of an open file, which takes until `until_ns`.
    pub fn resize(&mut self, slot: Slot, ino: Ino, size: u64, until_ns: u64) {
        if self.growing.get(&(ino, slot)).is_none_or(|(known, _)| *known < size) {
            self.growing.insert((ino, slot), (size, until_ns));
        }
    }

    pub fn invalidate(&mut self, slot: Slot, ino: Ino) {
        self.cached.remove(&(ino, slot));
    }

    /// A node that starts has a new mount.
    pub fn started(&mut self, slot: Slot) {
        self.cached.retain(|(_, of), _| *of != slot);
    }

    /// Checks all kernels against an answer that a client gets now.
    pub fn shown(&self, now_ns: u64, answer: &Answer) -> Result<(), String> {
        let check = |attr: &Attr| {
            let version = |time: Time| self.versions.get(&attr.ino)?.iter().rposition(|it| *it == time);
            let is_stale = |(changed, until_ns): &(Time, u64)| {
                now_ns < *until_ns && version(*changed) < version(attr.changed)
            };
            let is_short = |(size, until_ns): &(u64, u64)| *size <= attr.size && now_ns < *until_ns;
            let is_behind = |slot: &Slot| {
                let of = (attr.ino, *slot);
                self.cached.get(&of).is_some_and(is_stale) || self.growing.get(&of).is_some_and(is_short)
            };
            match Slot::ALL.into_iter().find(is_behind) {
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
