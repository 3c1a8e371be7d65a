//! Copies the contents of an application's writable directories to the shared mount.
//!
//! A file is copied once, and again when the user has changed it. A record has a digest of each copy.
//! Invariant: a file on the mount is replaced only if it still has the contents that were copied there. So a file that the
//! application has saved stays, whatever happens to the shipped one.

use crate::code::{self, Entry, Listing};
use plait_control::context::{Context, Step};
use plait_control::fail::{Fail, Res};
use plait_control::home::{self, Place};
use plait_control::text::{self, count};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;
use std::fs;
use std::io::{self, ErrorKind};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

/// Files that are written at the same time share their commits.
const WRITERS: usize = 8;
const FILES_PER_ROUND: usize = 512;
/// Number of kept files that are named. The others are counted.
const NAMED_MAX: usize = 5;

/// The record of one path on the mount. Its stamp changes with the shipped file's size or time, so that most files need not
/// be read.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(untagged)]
enum Seeded {
    File {
        stamp: String,
        /// The digest of the contents that were copied.
        contents: String,
    },
    /// A directory, or a file that a release up to 0.6.0 has copied.
    Stamp(String),
}

impl Seeded {
    fn stamp(&self) -> &str {
        let (Seeded::File { stamp, .. } | Seeded::Stamp(stamp)) = self;
        stamp
    }

    /// In a project, a file's stamp is the digest of its contents. Any other stamp matches no file, so the file stays.
    fn contents(&self) -> &str {
        let (Seeded::File { contents, .. } | Seeded::Stamp(contents)) = self;
        contents
    }
}

fn digest(path: &str, contents: i128) -> String {
    code::hex(Sha256::new_with_prefix(format!("{path} {contents}")))
}

/// The digest of the contents of a shipped file.
fn shipped(path: &str, entry: &Entry) -> Res<String> {
    let contents = match entry {
        Entry::File { from, .. } => fs::File::open(from).and_then(code::contents),
        Entry::Text(text) => code::contents(text.as_bytes()),
        Entry::Directory | Entry::Link(_) => unreachable!("only a file has contents"),
    };
    contents.map(|contents| digest(path, contents)).map_err(|e| code::copy_failed(entry, path.as_ref(), &e))
}

/// True if a file or a link is at the place of a directory.
fn is_in_the_way(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::NotADirectory | ErrorKind::AlreadyExists)
}

/// The state of a path on the mount.
#[derive(PartialEq)]
enum Found {
    Nothing,
    /// With the digest of its contents.
    File(String),
    Other,
}

/// A shipped file that is new, or has another stamp than its record.
struct Change<'a> {
    /// The path on the mount.
    path: String,
    to: PathBuf,
    entry: &'a Entry,
    stamp: String,
    known: Option<Seeded>,
}

impl Change<'_> {
    fn look(&self) -> io::Result<Found> {
        match self.to.symlink_metadata() {
            Ok(found) if found.is_file() => {
                Ok(Found::File(digest(&self.path, code::contents(fs::File::open(&self.to)?)?)))
            }
            Ok(_) => Ok(Found::Other),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(Found::Nothing),
            Err(error) => Err(error),
        }
    }

    /// Returns the new record, or `None` if the mount keeps something else at this path.
    fn apply(&self) -> Res<Option<Seeded>> {
        let contents = shipped(&self.path, self.entry)?;
        match self.follow(&contents) {
            Ok(follows) => Ok(follows.then(|| Seeded::File { stamp: self.stamp.clone(), contents })),
            Err(error) if is_in_the_way(&error) => Ok(None),
            Err(error) => Err(code::copy_failed(self.entry, &self.to, &error)),
        }
    }

    /// Brings a change of the shipped file to the mount. False if the mount keeps something else at this path.
    fn follow(&self, shipped: &str) -> io::Result<bool> {
        let copied = self.known.as_ref().map(Seeded::contents);
        let found = self.look()?;

        match &found {
            Found::File(contents) if contents == shipped => self.follow_mode().map(|()| true),
            // The shipped file was only touched. A file that the application has saved or removed stays so.
            _ if copied == Some(shipped) => Ok(true),
            Found::File(contents) if copied == Some(contents) => self.replace(&found),
            Found::Nothing => self.replace(&found),
            Found::File(_) | Found::Other => Ok(false),
        }
    }

    /// Lets the copy be a program if the shipped file is one.
    fn follow_mode(&self) -> io::Result<()> {
        let mode = self.to.metadata()?.permissions().mode();
        match self.entry {
            Entry::File { is_program: true, .. } if mode & 0o100 == 0 => {
                fs::set_permissions(&self.to, fs::Permissions::from_mode(mode | 0o100))
            }
            _ => Ok(()),
        }
    }

    /// Writes the file, unless the mount no longer has `found`. A reader finds the old file or the new one, and an
    /// interrupted copy leaves no half of a file under its name.
    fn replace(&self, found: &Found) -> io::Result<bool> {
        let next = self.to.with_file_name(format!(".plait-{}", self.stamp));
        if let Some(dir) = self.to.parent().filter(|dir| !dir.is_dir()) {
            fs::create_dir_all(dir)?;
        }
        code::write(self.entry, &next, 0o600)?;
        // The mount reports a late write to the next `fsync`.
        fs::File::open(&next)?.sync_all()?;

        // The application runs meanwhile, and may have saved the file during the copy.
        if self.look()? != *found {
            return fs::remove_file(&next).map(|()| false);
        }
        fs::rename(&next, &self.to).map(|()| true)
    }
}

/// Makes the new directories, and returns the files that have changed since their record.
fn changes<'a>(
    listing: &'a Listing,
    mount: &Path,
    seeded: &mut BTreeMap<String, Seeded>,
) -> Res<Vec<Change<'a>>> {
    let mut changes = Vec::new();
    for (dir, on_mount) in &listing.shared {
        let top = mount.join(on_mount);
        fs::create_dir_all(&top).map_err(|e| Fail::file("make", &top, &e))?;

        for (path, entry) in
            listing.entries.range(dir.clone()..).take_while(|(path, _)| path.starts_with(dir))
        {
            let path = on_mount.join(path.strip_prefix(dir).unwrap_or(path));
            let (to, path) = (mount.join(&path), path.to_string_lossy().into_owned());
            // On the mount, a link could not lead to the code of each node.
            let entry =
                if let Entry::Link(target) = entry { listing.entries.get(target) } else { Some(entry) };
            let Some(entry) = entry else { continue };
            let stamp = match entry {
                Entry::File { changed_ns, .. } if listing.is_release => digest(&path, *changed_ns),
                _ => code::hex(Sha256::new_with_prefix(format!("{path} {entry:?}"))),
            };

            let known = seeded.get(&path).cloned();
            match (entry, known.as_ref().filter(|known| known.stamp() == stamp)) {
                (Entry::Directory | Entry::Link(_), None) => match fs::create_dir_all(&to) {
                    Ok(()) => drop(seeded.insert(path, Seeded::Stamp(stamp))),
                    Err(error) if is_in_the_way(&error) => {}
                    Err(error) => return Err(Fail::file("make", &to, &error)),
                },
                (_, None) => changes.push(Change { path, to, entry, stamp, known }),
                // An older release has recorded no digest. The shipped file is still the one that it has copied.
                (Entry::File { .. } | Entry::Text(_), Some(Seeded::Stamp(_))) => {
                    let contents = shipped(&path, entry)?;
                    seeded.insert(path, Seeded::File { stamp, contents });
                }
                (_, Some(_)) => {}
            }
        }
    }
    Ok(changes)
}

/// Returns the paths on the mount that were kept, although the application ships another file there. Without `replaces`,
/// only files with new names are copied.
pub fn seed(
    listing: &Listing,
    place: &Place,
    mount: &Path,
    replaces: bool,
    step: &Step<'_>,
) -> Res<Vec<String>> {
    let record = place.site().join("seeded.json");
    // Without a record, no file is replaced.
    let mut seeded: BTreeMap<String, Seeded> =
        serde_json::from_str(&fs::read_to_string(&record).unwrap_or_default()).unwrap_or_default();
    let mut changes = changes(listing, mount, &mut seeded)?;
    changes.retain(|change| replaces || change.known.is_none());

    let (mut kept, mut failure) = (Vec::new(), None);
    for (round, some) in changes.chunks(FILES_PER_ROUND).enumerate() {
        step.now(&format!(
            "{} of {} shared files",
            count((round * FILES_PER_ROUND) as u64),
            count(changes.len() as u64)
        ));
        let results: Vec<_> = std::thread::scope(|scope| {
            let write = |part: &'_ [Change<'_>]| part.iter().map(Change::apply).collect::<Vec<_>>();
            let parts = some.chunks(some.len().div_ceil(WRITERS));
            let writers: Vec<_> = parts.map(|part| scope.spawn(move || write(part))).collect();
            writers.into_iter().flat_map(|writer| writer.join().expect("a panic ends the process")).collect()
        });

        for (change, result) in some.iter().zip(results) {
            match result {
                Ok(Some(copy)) => drop(seeded.insert(change.path.clone(), copy)),
                Ok(None) => kept.push(change.path.clone()),
                Err(fail) => failure = failure.or(Some(fail)),
            }
        }
        if failure.is_some() {
            break;
        }
    }

    home::replace(&record, &serde_json::to_string(&seeded).expect("a record is JSON"))?;
    failure.map_or(Ok(kept), Err)
}

/// Tells the user which shipped files were not copied, and how to get them.
pub fn report(ctx: &Context, kept: &[String]) {
    let Some(first) = kept.first() else { return };
    let files = text::counted(kept.len() as u64, "shipped file");
    let named =
        kept[..kept.len().min(NAMED_MAX)].join(", ") + if kept.len() > NAMED_MAX { ", …" } else { "" };
    let remove = ctx.command(&format!("files rm {}", text::quoted(first)));

    ctx.note(&format!(
        "the shared files keep their own version of {files} ({named}); to take a shipped one, run `{remove}` and then `{}`",
        ctx.command("site up")
    ));
}

#[cfg(test)]
mod tests;
