//! Reads the shared files from a mount of GlusterFS into a backup, and writes those of a backup onto one.

use super::plain::PlainCopies;
use super::{KINDS, LISTING, Line, WRITABLE, listing};
use crate::manifest::Text;
use crate::source::NodeLost;
use anyhow::{Context, Result, ensure};
use plait_replica::tree::Kind;
use rustix::fs::{self as sys, AtFlags, CWD, FileType, Timespec, Timestamps, XattrFlags};
use rustix::io::Errno;
use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::fs::{self, File, Metadata, Permissions};
use std::io::{self, BufWriter, Write};
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::os::unix::fs::{MetadataExt, PermissionsExt, lchown, symlink};
use std::path::{Component, Path};

/// Linux allows no more for a list of names, or for a value.
const XATTR_BYTES_MAX: usize = 64 << 10;
/// GlusterFS keeps its own records in attributes with these prefixes.
const INTERNAL: [&str; 3] = ["trusted.afr", "trusted.gfid", "trusted.glusterfs"];
const SECOND_NS: i64 = 1_000_000_000;
/// In the order of [`KINDS`].
const TYPES: [FileType; 7] = [
    FileType::RegularFile,
    FileType::Directory,
    FileType::Symlink,
    FileType::Fifo,
    FileType::Socket,
    FileType::CharacterDevice,
    FileType::BlockDevice,
];

fn is_errno(error: &io::Error, errnos: &[Errno]) -> bool {
    Errno::from_io_error(error).is_some_and(|errno| errnos.contains(&errno))
}

/// `None` if an application has removed the entry meanwhile.
fn unless_gone<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if is_errno(&error, &[Errno::NOENT, Errno::STALE]) => Ok(None),
        result => result.map(Some),
    }
}

/// Opens the root of a mount. The bare mount point would look like an empty volume.
fn open(mount: &Path) -> io::Result<File> {
    let root = File::open(mount)?;
    if root.metadata()?.dev() == fs::metadata(mount.join(".."))?.dev() {
        return Err(Errno::NOTCONN.into());
    }
    Ok(root)
}

/// True for the writable directories, their ancestors, and all that is in them.
fn is_shared(path: &Path) -> bool {
    WRITABLE.iter().any(|dir| path.starts_with(dir) || Path::new(dir).starts_with(path))
}

struct Walk<'a> {
    mount: &'a Path,
    dir: &'a Path,
    copies: PlainCopies<'a>,
    /// The first name of each file that has several, and its size.
    linked: BTreeMap<u64, (Text, u64)>,
    buffer: Vec<u8>,
    files: u64,
    left_out: Vec<String>,
}

/// Returns the number of regular files, and a sentence for each entry outside the shared directories.
pub fn dump(mount: &Path, dir: &Path) -> Result<(u64, Vec<String>)> {
    let buffer = vec![0; XATTR_BYTES_MAX];
    let copies = PlainCopies::new(dir)?;
    let mut walk =
        Walk { mount, dir, copies, linked: BTreeMap::new(), buffer, files: 0, left_out: Vec::new() };
    let walked = open(mount).map_err(anyhow::Error::from).and_then(|root| {
        walk.all()?;
        // If the mount has ended during the walk, all later entries seemed to be removed.
        sys::fstatfs(&root).map_err(io::Error::from)?;
        Ok(())
    });
    match walked {
        Err(error)
            if error.downcast_ref().is_some_and(|it| is_errno(it, &[Errno::NOTCONN, Errno::CONNABORTED])) =>
        {
            Err(NodeLost(format!("its mount of GlusterFS has failed: {error:#}")).into())
        }
        walked => walked.map(|()| (walk.files, walk.left_out)),
    }
}

impl Walk<'_> {
    fn all(&mut self) -> Result<()> {
        let mut listing = BufWriter::new(File::create(self.dir.join(LISTING)).context(LISTING)?);
        let mut left = self.entries(b"")?;
        while let Some(path) = left.pop() {
            let name = Path::new(OsStr::from_bytes(&path));
            if !is_shared(name) {
                self.left_out.push(format!("{}: it is outside the four shared directories", name.display()));
                continue;
            }
            let about = || name.display().to_string();
            let Some(line) = unless_gone(self.one(&path)).with_context(about)? else { continue };
            writeln!(listing, "{}", serde_json::to_string(&line)?).context(LISTING)?;
            self.files += u64::from(line.kind == KINDS[0].1);
            if line.kind == KINDS[1].1 {
                let entries = unless_gone(self.entries(&[&path[..], b"/"].concat())).with_context(about)?;
                left.extend(entries.unwrap_or_default());
            }
        }
        listing.flush().context(LISTING)
    }

    /// The paths of a directory's entries, the last name first.
    fn entries(&self, prefix: &[u8]) -> io::Result<Vec<Vec<u8>>> {
        let entries = fs::read_dir(self.mount.join(OsStr::from_bytes(prefix)))?;
        let paths = entries.map(|entry| Ok([prefix, &entry?.file_name().into_vec()].concat()));
        let mut paths = paths.collect::<io::Result<Vec<_>>>()?;
        paths.sort_by(|one, other| other.cmp(one));
        paths.dedup();
        Ok(paths)
    }

    fn one(&mut self, path: &[u8]) -> io::Result<Line> {
        let from = self.mount.join(OsStr::from_bytes(path));
        let facts = fs::symlink_metadata(&from)?;
        let at = TYPES.iter().position(|it| *it == FileType::from_raw_mode(facts.mode() as sys::RawMode));
        let (kind, word) = KINDS[at.ok_or(Errno::INVAL)?];
        let ns = |seconds: i64, rest: i64| seconds.saturating_mul(SECOND_NS).saturating_add(rest);
        let first = self.linked.get(&facts.ino()).cloned();
        let mut line = Line {
            path: Text::of(path),
            kind: word.to_owned(),
            mode: (facts.mode() & 0o7777) as u16,
            uid: facts.uid(),
            gid: facts.gid(),
            size: first.as_ref().map_or(0, |(_, size)| *size),
            times: [
                ns(facts.atime(), facts.atime_nsec()),
                ns(facts.mtime(), facts.mtime_nsec()),
                ns(facts.ctime(), facts.ctime_nsec()),
            ],
            device: u32::try_from(facts.rdev()).ok().filter(|device| *device != 0),
            target: None,
            same_as: first.map(|(name, _)| name),
            xattrs: self.xattrs(&from)?,
            stored_as: None,
        };
        match (kind, &line.same_as) {
            (Kind::Directory, _) => self.copies.directory(&mut line)?,
            (Kind::File, Some(_)) => self.copies.link(&mut line),
            (Kind::File, None) => self.copy_out(&from, &facts, &mut line)?,
            (Kind::Link, _) => {
                line.target = Some(Text::of(fs::read_link(&from)?.as_os_str().as_bytes()));
                self.copies.link(&mut line);
            }
            _ => {}
        }
        if facts.nlink() > 1 && kind != Kind::Directory {
            self.linked.entry(facts.ino()).or_insert_with(|| (line.path.clone(), line.size));
        }
        Ok(line)
    }

    /// Sets the line's size to that of the copy, which differs from that in `facts` if the file is being written.
    fn copy_out(&mut self, from: &Path, facts: &Metadata, line: &mut Line) -> io::Result<()> {
        let mut from = File::open(from)?;
        let mut copy = self.copies.file(line)?;
        let place = line.place(self.dir);
        line.size = io::copy(&mut from, &mut copy).inspect_err(|_| drop(fs::remove_file(place)))?;

        // A restore takes the time from the listing.
        let _ = copy.set_modified(facts.modified()?);
        Ok(())
    }

    fn xattrs(&mut self, path: &Path) -> io::Result<Vec<(Text, Text)>> {
        let bytes = sys::llistxattr(path, &mut self.buffer[..])?;
        let names = self.buffer[..bytes].split(|byte| *byte == 0);
        let is_own =
            |name: &&[u8]| !name.is_empty() && !INTERNAL.iter().any(|it| name.starts_with(it.as_bytes()));
        let mut names: Vec<Vec<u8>> = names.filter(is_own).map(<[u8]>::to_vec).collect();
        names.sort();
        let mut all = Vec::new();
        for name in names {
            match sys::lgetxattr(path, &name[..], &mut self.buffer[..]) {
                Ok(bytes) => all.push((Text::of(&name), Text::of(&self.buffer[..bytes]))),
                Err(Errno::NODATA) => {}
                Err(errno) => return Err(errno.into()),
            }
        }
        Ok(all)
    }
}

/// Writes the files of a backup onto a new volume. Returns a sentence for each extended attribute that it refuses.
pub fn fill(mount: &Path, dir: &Path) -> Result<Vec<String>> {
    open(mount).with_context(|| mount.display().to_string())?;
    let (lines, mut refused) = (listing(dir)?, BTreeMap::new());
    let about = |line: &Line| String::from_utf8_lossy(line.path.bytes()).into_owned();
    let mut made = BTreeMap::from([(Path::new(""), true)]);
    for line in &lines {
        let path = Path::new(OsStr::from_bytes(line.path.bytes()));
        // So no name leads out of the mount, neither by `..` nor through a link.
        let is_placed = path.components().all(|part| matches!(part, Component::Normal(_)))
            && path.parent().is_some_and(|parent| made.get(parent) == Some(&true))
            && line.same_as.iter().all(|it| made.contains_key(Path::new(OsStr::from_bytes(it.bytes()))));
        ensure!(is_placed, "{}: its directory or its first name is not listed", about(line));
        make(mount, line, dir).with_context(|| about(line))?;
        made.insert(path, line.kind == KINDS[1].1);
    }
    for line in lines.iter().filter(|line| line.same_as.is_none()) {
        let path = mount.join(OsStr::from_bytes(line.path.bytes()));
        attributes(&path, line, &mut refused).with_context(|| about(line))?;
    }
    let sentence = |(name, (first, count)): (String, (String, u64))| {
        format!("the attribute {name} of {first} and {} more entries: GlusterFS refuses it", count - 1)
    };
    Ok(refused.into_iter().map(sentence).collect())
}

fn make(mount: &Path, line: &Line, dir: &Path) -> Result<()> {
    let on_mount = |path: &Text| mount.join(OsStr::from_bytes(path.bytes()));
    let at = KINDS.iter().position(|(_, word)| *word == line.kind).context("its kind is unknown")?;
    let path = on_mount(&line.path);
    match (KINDS[at].0, &line.same_as) {
        (_, Some(first)) => fs::hard_link(on_mount(first), &path)?,
        (Kind::Directory, _) if fs::symlink_metadata(&path).is_ok_and(|it| it.is_dir()) => {}
        (Kind::Directory, _) => fs::create_dir(&path)?,
        (Kind::File, _) => {
            let mut file = File::create_new(&path)?;
            let bytes = io::copy(&mut File::open(line.place(dir))?, &mut file)?;
            ensure!(bytes == line.size, "it does not have its size of {} bytes", line.size);
            // GlusterFS closes a file before its bricks have the content.
            file.sync_all()?;
        }
        (Kind::Link, _) => {
            symlink(OsStr::from_bytes(line.target.as_ref().context("it has no target")?.bytes()), &path)?;
        }
        _ => plait_system::file::make_special(&path, TYPES[at], line.device.unwrap_or_default())?,
    }
    Ok(())
}

/// A new owner removes set-id bits, so the mode comes afterwards. `refused` has the first path and the count by name.
fn attributes(path: &Path, line: &Line, refused: &mut BTreeMap<String, (String, u64)>) -> io::Result<()> {
    lchown(path, Some(line.uid), Some(line.gid))?;
    for (name, value) in &line.xattrs {
        match sys::lsetxattr(path, name.bytes(), value.bytes(), XattrFlags::empty()) {
            Err(Errno::OPNOTSUPP | Errno::PERM | Errno::TOOBIG | Errno::NOSPC | Errno::RANGE) => {
                let [name, path] =
                    [name, &line.path].map(|it| String::from_utf8_lossy(it.bytes()).into_owned());
                refused.entry(name).or_insert((path, 0)).1 += 1;
            }
            result => result?,
        }
    }
    if line.target.is_none() {
        fs::set_permissions(path, Permissions::from_mode(line.mode.into()))?;
    }
    let [last_access, last_modification, _] =
        line.times.map(|ns| Timespec { tv_sec: ns.div_euclid(SECOND_NS), tv_nsec: ns.rem_euclid(SECOND_NS) });
    Ok(sys::utimensat(CWD, path, &Timestamps { last_access, last_modification }, AtFlags::SYMLINK_NOFOLLOW)?)
}
