//! The refusals of writes to the shared files, and how each is provoked.

use super::calls::set_attribute;
use super::case::mount;
use super::writes::{Kind, Write, content};
use crate::outcomes::law::ACKNOWLEDGED;
use plait_tests::cluster::Cluster;
use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

pub struct Refusal {
    pub name: &'static str,
    pub codes: &'static [&'static str],
    /// Selects the writes that run.
    pub concerns: fn(&Write) -> bool,
    /// Selects those of them that must hear one of the codes. The others may hear anything.
    pub strikes: fn(&Write) -> bool,
    /// The name for what a write adds.
    pub new_name: fn() -> String,

    /// Runs before each case. The directories of all cases exist by then.
    pub renew: fn(&Cluster),
    /// Runs once, after all cases.
    pub end: fn(&Cluster),
}

/// Nothing is refused. This shows that each write works, and that it has the same effect as on a local disk.
pub const NONE: Refusal = Refusal {
    name: "no refusal",
    codes: &[ACKNOWLEDGED],
    concerns: |_| true,
    strikes: |_| true,
    new_name: || "new".to_owned(),
    renew: |_| {},
    end: |_| {},
};

/// The budget of a node is [`crate::outcomes::SMALL_BUDGET`].
pub const REFUSALS: &[Refusal] = &[
    NONE,
    Refusal {
        name: "a name that is taken",
        codes: &["EEXIST", "EISDIR"],
        // Like `cp` and `mv`, the commands of `plait files` put a file into a directory of that name.
        concerns: |write| uses_new_name(write) && write.command.is_none(),
        new_name: || "full".to_owned(),
        ..NONE
    },
    Refusal {
        name: "a missing directory",
        codes: &["ENOENT"],
        concerns: uses_new_name,
        new_name: || "missing/new".to_owned(),
        ..NONE
    },
    Refusal {
        name: "a name that is too long",
        codes: &["ENAMETOOLONG"],
        concerns: uses_new_name,
        new_name: || "n".repeat(256),
        ..NONE
    },
    Refusal {
        name: "a read-only directory",
        codes: &["EROFS"],
        concerns: uses_new_name,
        new_name: || "../../new".to_owned(),
        ..NONE
    },
    Refusal {
        name: crate::outcomes::FULL_SHARE,
        codes: &["ENOSPC"],
        strikes: |write| matches!(write.kind, Kind::Adds | Kind::Grows),
        renew: fill_share,
        end: remove_ballast,
        ..NONE
    },
];

fn uses_new_name(write: &Write) -> bool {
    matches!(write.kind, Kind::Adds | Kind::Renames)
}

fn ballast(cluster: &Cluster) -> PathBuf {
    mount(cluster, 1).join("pub/media")
}

/// Adds files with ever smaller attributes, until not even an empty file fits.
fn fill_share(cluster: &Cluster) {
    let directory = ballast(cluster);
    let mut number = fs::read_dir(&directory).expect("the mount answers").count();

    for bytes in [60_000, 4_000, 0] {
        let refusal = loop {
            number += 1;
            assert!(number < 5_000, "the files have no limit");
            if let Err(error) = add_file(&directory.join(number.to_string()), bytes) {
                break error;
            }
        };
        assert_eq!(refusal.kind(), ErrorKind::StorageFull);
    }
}

fn add_file(path: &Path, attribute_bytes: usize) -> io::Result<()> {
    File::create(path)?;
    set_attribute(path, &content(attribute_bytes))
}

fn remove_ballast(cluster: &Cluster) {
    for entry in fs::read_dir(ballast(cluster)).expect("the mount answers") {
        fs::remove_file(entry.expect("an entry").path()).expect("a full share allows removing");
    }
}
