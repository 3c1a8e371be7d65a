//! Checks a trace against a model of a disk that keeps only what POSIX guarantees.
//!
//! Bytes are volatile until their file is synced, and a name until its directory is synced. Only the thread that has
//! changed a name can make it durable here, because a sync by another thread comes by chance.
//!
//! The rules:
//! - A write is acknowledged only when its marker is durable in the log, and in a pack if it is a file's content.
//! - The identity and a head are renamed into place only when their bytes are durable.
//! - The files of a checkpoint change only after the removal of its head is durable.
//! - A checkpoint gets its head only when its files are durable, and is reported only when its head is.
//! - The identity is durable whenever a process has ended.

use super::trace::{Action, Call, Marker};
use std::collections::{BTreeMap, BTreeSet};

/// The common prefixes of the files of even and of odd generations.
const SIDES: [&str; 2] = ["checkpoint-a", "checkpoint-b"];

#[derive(Default)]
struct Disk<'a> {
    existing: BTreeSet<&'a str>,
    /// Names that were created or removed and are not durable, each with the thread that did it.
    volatile_names: BTreeMap<&'a str, u32>,
    /// Files with bytes that are not durable, each with the markers in those bytes.
    volatile_bytes: BTreeMap<&'a str, Vec<Marker>>,
    synced_markers: Vec<(Marker, &'a str)>,
    /// Indexes that sled has opened a second time, to read them. It then writes files for its own recovery.
    reopened: BTreeSet<&'a str>,
}

pub fn parent(path: &str) -> &str {
    path.rsplit_once('/').map_or(".", |(parent, _)| parent)
}

/// Returns the first violation of a rule. The calls must begin with an empty data directory.
pub fn check<'a>(calls: impl IntoIterator<Item = &'a Call>) -> Result<(), String> {
    let mut disk = Disk::default();
    for call in calls {
        if disk.track_index(call) == Owner::Node {
            disk.allows(call).map_err(|why| format!("{why} at {call:?}"))?;
            disk.apply(call);
        }
    }
    disk.require_durable(|path| path == "identity")
}

/// The code that is responsible for the durability of a change.
#[derive(PartialEq)]
enum Owner {
    Node,
    Sled,
}

impl<'a> Disk<'a> {
    fn track_index(&mut self, call: &'a Call) -> Owner {
        let path = call.path.as_str();
        let Some((index, file)) = path.split_once('/') else {
            if call.action == Action::Remove {
                self.reopened.remove(path);
            }
            return Owner::Node;
        };

        if file == "db" && call.action == Action::Create && self.existing.contains(path) {
            self.reopened.insert(index);
        }
        if self.reopened.contains(index) { Owner::Sled } else { Owner::Node }
    }

    fn allows(&self, call: &Call) -> Result<(), String> {
        let side = SIDES.into_iter().find(|side| call.path.starts_with(side));

        match (&call.action, side) {
            (Action::Acknowledge(marker), _) => {
                if marker.is_in_pack {
                    self.require_marker(*marker, "contents/")?;
                }
                self.require_marker(*marker, "wal-")
            }
            (Action::ReportCheckpoint(generation), _) => {
                self.require_durable(|path| path.starts_with(SIDES[generation % 2]))
            }
            // Each process begins with this file.
            (Action::Create, _) if call.path == "lock" => self.require_durable(|path| path == "identity"),
            (Action::Rename { from }, _) if call.path == "identity" => self.require_bytes(from),
            (Action::Rename { from }, Some(side)) if call.path.ends_with(".head") => {
                self.require_bytes(from)?;
                self.require_durable(|path| path.starts_with(side) && path != from)
            }
            (Action::Write(_) | Action::Remove, Some(side)) if !call.path.ends_with(".head") => {
                let head = format!("{side}.head");
                if self.existing.contains(head.as_str()) {
                    return Err(format!("{head} still exists"));
                }
                self.require_durable(|path| path == head)
            }
            _ => Ok(()),
        }
    }

    fn require_marker(&self, marker: Marker, prefix: &str) -> Result<(), String> {
        let has_durable_name =
            |path| [path, parent(path)].iter().all(|name| !self.volatile_names.contains_key(name));
        let mut copies = self.synced_markers.iter().filter(|(synced, _)| *synced == marker);

        if copies.any(|(_, path)| path.starts_with(prefix) && has_durable_name(*path)) {
            return Ok(());
        }
        Err(format!("{marker} is not durable in {prefix}*"))
    }

    fn require_bytes(&self, path: &str) -> Result<(), String> {
        if self.volatile_bytes.contains_key(path) {
            return Err(format!("the bytes of {path} are not durable"));
        }
        Ok(())
    }

    fn require_durable(&self, selects: impl Fn(&str) -> bool) -> Result<(), String> {
        if let Some(path) = self.volatile_names.keys().find(|path| selects(path)) {
            return Err(format!("the directory entry of {path} is not durable"));
        }
        self.existing.iter().filter(|path| selects(path)).try_for_each(|path| self.require_bytes(path))
    }

    fn apply(&mut self, call: &'a Call) {
        let path = call.path.as_str();

        match &call.action {
            Action::Create if !self.existing.contains(path) => {
                self.existing.insert(path);
                self.volatile_names.insert(path, call.thread);
            }
            Action::Write(markers) => self.volatile_bytes.entry(path).or_default().extend(markers),
            Action::Rename { from } => {
                self.existing.remove(from.as_str());
                self.existing.insert(path);
                self.volatile_names.insert(path, call.thread);
                if let Some(markers) = self.volatile_bytes.remove(from.as_str()) {
                    self.volatile_bytes.insert(path, markers);
                }
            }
            Action::Remove => {
                self.existing.retain(|other| *other != path && parent(other) != path);
                self.volatile_names.insert(path, call.thread);
            }
            Action::Sync => {
                self.volatile_names.retain(|name, thread| parent(name) != path || *thread != call.thread);
                let markers = self.volatile_bytes.remove(path).unwrap_or_default();
                self.synced_markers.extend(markers.into_iter().map(|marker| (marker, path)));
            }
            _ => {}
        }
    }
}
