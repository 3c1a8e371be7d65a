//! The shared files in a backup: their contents in `files/`, and all their attributes in `files.ndjson`.
//!
//! A user without privileges can't give a plain file another owner, or make a device. So the listing is the authority, and
//! a restore reads only the contents from `files/`. A directory is listed before its entries.

mod dump;
mod load;
pub mod mounted;
mod plain;

pub use dump::dump;
pub use load::load;

use crate::manifest::Text;
use anyhow::{Context, Result, ensure};
use plait_replica::tree::Kind;
use serde::{Deserialize, Serialize};
use std::ffi::OsStr;
use std::io::{BufRead, BufReader};
use std::os::unix::ffi::OsStrExt;
use std::path::{Component, Path, PathBuf};

pub const WRITABLE: [&str; 4] = ["var", "pub/media", "pub/static", "app/etc"];
const LISTING: &str = "files.ndjson";
const KINDS: [(Kind, &str); 7] = [
    (Kind::File, "file"),
    (Kind::Directory, "directory"),
    (Kind::Link, "link"),
    (Kind::Pipe, "pipe"),
    (Kind::Socket, "socket"),
    (Kind::CharacterDevice, "character-device"),
    (Kind::BlockDevice, "block-device"),
];

/// One name of the tree.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Line {
    pub path: Text,
    pub kind: String,
    pub mode: u16,
    pub uid: u32,
    pub gid: u32,
    pub size: u64,
    /// The times of the last access, of the last change of the content, and of any last change, in ns since 1970.
    pub times: [i64; 3],
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub device: Option<u32>,
    /// The target of a symbolic link.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub target: Option<Text>,
    /// The first name of this file, if this one is a hard link.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub same_as: Option<Text>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub xattrs: Vec<(Text, Text)>,
    /// The place of the plain copy in the backup's directory, if some disk could not hold it under its own name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stored_as: Option<Text>,
}

impl Line {
    /// The place of the plain copy in the backup's directory.
    pub fn place(&self, dir: &Path) -> PathBuf {
        match &self.stored_as {
            Some(place) => dir.join(OsStr::from_bytes(place.bytes())),
            None => dir.join(plain::usual_place(self.path.bytes())),
        }
    }

    pub fn has_content(&self) -> bool {
        self.kind == KINDS[0].1 && self.same_as.is_none()
    }

    /// True for the plain copies that a restore needs.
    fn has_copy(&self) -> bool {
        self.has_content() || self.kind == KINDS[1].1
    }
}

pub fn listing(dir: &Path) -> Result<Vec<Line>> {
    let lines = BufReader::new(std::fs::File::open(dir.join(LISTING)).context(LISTING)?).lines();
    let lines: Vec<Line> =
        lines.map(|line| Ok(serde_json::from_str(&line?)?)).collect::<Result<_>>().context(LISTING)?;

    let is_inside =
        |line: &Line| line.place(Path::new("")).components().all(|part| matches!(part, Component::Normal(_)));
    ensure!(lines.iter().all(is_inside), "{LISTING} names a file outside the backup");
    plain::check_distinct(&lines, dir).map(|()| lines)
}
