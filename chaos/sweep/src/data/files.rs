//! Keeps a copy of the shared files, and shows each as a row.

use super::{BYTES_MAX, row_changes, text, unshared};
use crate::accepted::Accepted;
use crate::check::{Area, Row, RowChange, Store};
use plait_control::aim::cache_key;
use plait_control::text::count;
use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::fs::{self, Metadata};
use std::io::{self, ErrorKind};
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::os::unix::fs::{MetadataExt, lchown, symlink};
use std::path::{Path, PathBuf};
use std::rc::Rc;

const FILES_MAX: usize = 20_000;

pub(super) struct File {
    metadata: Metadata,
    /// For a symbolic link, its target.
    content: Vec<u8>,
}

/// Files and folders, by their paths within the mount.
pub(super) type Files = BTreeMap<PathBuf, Rc<File>>;

fn version(it: &Metadata) -> (u64, u64, i64, i64) {
    (it.ino(), it.len(), it.ctime(), it.ctime_nsec())
}

/// The files with one ending in one folder. Deeper folders often have random names, so they count with their parent.
pub(super) fn store(path: &Path) -> Store {
    let folder: PathBuf = path.parent().into_iter().flatten().take(2).collect();
    let ending = path.extension().map(|it| format!(".{}", it.display())).unwrap_or_default();
    Store { area: Area::Files, name: cache_key(&folder.join(format!("*{ending}")).to_string_lossy()) }
}

struct Walk<'a> {
    mount: &'a Path,
    before: &'a Files,
    accepted: &'a Accepted,
    files: Files,
    bytes: u64,
}

impl Walk<'_> {
    fn folder(&mut self, folder: &Path) -> io::Result<()> {
        for entry in self.mount.join(folder).read_dir()? {
            match self.entry(folder.join(entry?.file_name())) {
                Err(error) if error.kind() != ErrorKind::NotFound => return Err(error),
                _ => {}
            }
        }
        Ok(())
    }

    fn entry(&mut self, path: PathBuf) -> io::Result<()> {
        if self.accepted.ignores_path(&path) {
            return Ok(());
        }

        let whole = self.mount.join(&path);
        let metadata = whole.symlink_metadata()?;
        self.bytes += metadata.len();
        if self.bytes > BYTES_MAX || self.files.len() >= FILES_MAX {
            return Err(io::Error::other(format!(
                "they are more than {} or {} MiB",
                count(FILES_MAX as u64),
                BYTES_MAX >> 20
            )));
        }
        if metadata.is_dir() {
            self.folder(&path)?;
        }

        let file = match self.before.get(&path) {
            Some(known) if version(&known.metadata) == version(&metadata) => known.clone(),
            _ if metadata.is_file() => Rc::new(File { metadata, content: fs::read(whole)? }),
            _ if metadata.is_symlink() => {
                Rc::new(File { metadata, content: whole.read_link()?.into_os_string().into_vec() })
            }
            _ if metadata.is_dir() => Rc::new(File { metadata, content: Vec::new() }),
            _ => return Ok(()),
        };
        self.files.insert(path, file);
        Ok(())
    }
}

pub(super) fn read(mount: &Path, before: &Files, accepted: &Accepted) -> io::Result<Files> {
    let mut walk = Walk { mount, before, accepted, files: Files::new(), bytes: 0 };
    match walk.folder(Path::new("")) {
        Err(error) if error.kind() != ErrorKind::NotFound => Err(error),
        _ => Ok(walk.files),
    }
}

/// A folder alone is no change.
pub(super) fn changes(old: &Files, new: &Files) -> Vec<RowChange> {
    let mut changes = Vec::new();
    for (path, old, new) in unshared(old, new) {
        let name = text(path.as_os_str().as_bytes());
        let row = |file: &File| {
            let cells = [
                ("path", name.clone()),
                ("content", text(&file.content)),
                ("mode", format!("0o{:o}", file.metadata.mode())),
            ];
            (name.clone(), Row::from(cells.map(|(column, value)| (column.to_owned(), Some(value)))))
        };
        let [old, new] =
            [old, new].map(|file| file.into_iter().filter(|it| !it.metadata.is_dir()).map(row).collect());
        changes.extend(row_changes(&store(path), old, new));
    }
    changes
}

fn write(path: &Path, File { metadata, content }: &File) -> io::Result<()> {
    if metadata.is_symlink() {
        return symlink(OsStr::from_bytes(content), path);
    }

    if metadata.is_dir() {
        fs::create_dir_all(path)?;
    } else {
        fs::write(path, content)?;
        fs::File::open(path)?.set_modified(metadata.modified()?)?;
    }
    lchown(path, Some(metadata.uid()), Some(metadata.gid()))?;
    fs::set_permissions(path, metadata.permissions())
}

/// Makes the files as they were at the `start`, except in the stores that are `kept`.
pub(super) fn restore(
    mount: &Path,
    start: &Files,
    now: &Files,
    is_kept: impl Fn(&Store) -> bool,
) -> io::Result<()> {
    let mode = |file: Option<&File>| file.map(|it| it.metadata.mode());
    let mut changed: Vec<_> = unshared(start, now).filter(|(path, ..)| !is_kept(&store(path))).collect();
    changed.retain(|(_, old, new)| {
        mode(*old) != mode(*new) || old.map(|it| &it.content) != new.map(|it| &it.content)
    });
    changed.sort_by_key(|(path, ..)| *path);

    for (path, old, new) in changed.iter().rev() {
        let removed = match new.map(|it| &it.metadata) {
            // A process may keep it open.
            Some(it) if it.is_file() && mode(*old) == mode(*new) && !it.permissions().readonly() => Ok(()),
            Some(it) if it.is_dir() => fs::remove_dir(mount.join(path)),
            Some(_) => fs::remove_file(mount.join(path)),
            None => Ok(()),
        };
        removed.or_else(
            |error| if error.kind() == ErrorKind::DirectoryNotEmpty { Ok(()) } else { Err(error) },
        )?;
    }

    changed.iter().try_for_each(|(path, old, _)| old.map_or(Ok(()), |file| write(&mount.join(path), file)))
}
