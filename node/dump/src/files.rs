//! The shared files in a backup: their contents in `files/`, and all their attributes in `files.ndjson`.
//!
//! A user without privileges can't give a plain file another owner, or make a device. So the listing is the authority, and
//! a restore reads only the contents from `files/`. A directory is listed before its entries.

mod dump;
mod load;
pub mod mounted;

pub use dump::dump;
pub use load::load;

use crate::manifest::Text;
use anyhow::{Context, Result};
use plait_replica::tree::Kind;
use serde::{Deserialize, Serialize};
use std::ffi::OsStr;
use std::io::{BufRead, BufReader};
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

pub const WRITABLE: [&str; 4] = ["var", "pub/media", "pub/static", "app/etc"];
const LISTING: &str = "files.ndjson";
/// A longer path might not fit behind that of the backup's directory.
const PATH_BYTES_MAX: usize = 2048;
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
}

impl Line {
    /// The place of the plain copy in the backup's directory.
    pub fn place(&self, dir: &Path) -> PathBuf {
        place(dir, self.path.bytes())
    }

    pub fn has_content(&self) -> bool {
        self.kind == KINDS[0].1 && self.same_as.is_none()
    }
}

fn place(dir: &Path, path: &[u8]) -> PathBuf {
    match path.len() {
        ..=PATH_BYTES_MAX => dir.join("files").join(OsStr::from_bytes(path)),
        _ => dir
            .join("long-paths")
            .join(plait_base::contents::name_of(path).0.map(|it| format!("{it:02x}")).concat()),
    }
}

pub fn listing(dir: &Path) -> Result<Vec<Line>> {
    let lines = BufReader::new(std::fs::File::open(dir.join(LISTING)).context(LISTING)?).lines();
    lines.map(|line| Ok(serde_json::from_str(&line?)?)).collect::<Result<_>>().context(LISTING)
}
