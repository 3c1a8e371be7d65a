//! Gives each node a read-only copy of the application, whose writable directories are links into that node's mount.
//!
//! The three copies share their files through hard links. They are made again only if the application has changed.
//! Invariant: nothing in the user's directory is written, and no link in a copy leads there.

use crate::description::{Application, Kind, Source};
use crate::layout::Layout;
use crate::{links, preset};
use digest_io::IoWrapper;
use plait_control::context::Step;
use plait_control::fail::{Fail, Res};
use plait_control::home::{self, Place};
use plait_control::slot::Slot;
use plait_control::text::{self, count};
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;
use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::{MetadataExt, PermissionsExt, symlink};
use std::path::{Path, PathBuf};

/// The directories of the mount.
pub(crate) const SHARED: [&str; 4] = ["var", "pub/media", "pub/static", "app/etc"];
/// Magento fills these again by itself.
const LEFT_OUT_OF_MAGENTO: [&str; 4] =
    ["var/cache", "var/page_cache", "var/session", "var/view_preprocessed"];
const FILES_MAX: usize = 500_000;
const CODE_BYTES_MAX: u64 = 4 << 30;
const DEPTH_MAX: usize = 64;
/// Number of links that are named when they are left out. The others are counted.
const NAMED_MAX: usize = 20;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Entry {
    Directory,
    File {
        from: PathBuf,
        bytes: u64,
        changed_ns: i128,
        is_program: bool,
    },
    Text(&'static str),
    /// A link to this path inside the application.
    Link(PathBuf),
}

/// The files of an application, by their paths in it.
pub struct Listing {
    pub entries: BTreeMap<PathBuf, Entry>,
    /// The directories that all nodes share, each with its path on the mount.
    pub shared: Vec<(PathBuf, PathBuf)>,
    /// The links that are left out, each with the reason.
    dropped: Vec<(PathBuf, String)>,
    /// True for a project's release. Its shared files have a digest of their contents in place of their time.
    pub is_release: bool,
    /// A directory that each node may write for itself.
    local: Option<PathBuf>,
}

pub fn hex(digest: Sha256) -> String {
    digest.finalize().iter().take(12).map(|byte| format!("{byte:02x}")).collect()
}

/// A digest of the contents of a file.
pub fn contents(mut file: impl io::Read) -> io::Result<i128> {
    let mut digest = IoWrapper(Sha256::new());
    io::copy(&mut file, &mut digest)?;
    Ok(digest.0.finalize().iter().take(15).fold(0, |sum, byte| sum << 8 | i128::from(*byte)))
}

struct Walk<'a> {
    top: PathBuf,
    place: &'a Place,
    left_out: &'a [&'a str],
    /// The real paths of the directories that are being read.
    above: Vec<PathBuf>,
    entries: BTreeMap<PathBuf, Entry>,
    dropped: Vec<(PathBuf, String)>,
    is_release: bool,
}

fn unreadable(path: &Path, error: &io::Error) -> Fail {
    Fail::usage(format!("can't read {}", path.display()), error.to_string())
        .next("check that path of the application")
}

fn too_large(why: String) -> Fail {
    Fail::usage("the application is too large", why)
        .next("name only the application's own directory in --app")
}

impl Walk<'_> {
    fn directory(&mut self, real: PathBuf, path: &Path) -> Res<()> {
        if self.above.len() >= DEPTH_MAX {
            return Err(too_large(format!("{} is deeper than {DEPTH_MAX} directories", path.display())));
        }
        let entries = fs::read_dir(&real).map_err(|e| unreadable(&real, &e))?;
        self.above.push(real.clone());
        for entry in entries {
            let entry = entry.map_err(|e| unreadable(&real, &e))?;
            let path = path.join(entry.file_name());
            if entry.file_name() != ".git" && !self.left_out.iter().any(|left| path == Path::new(left)) {
                self.entry(entry.path(), path)?;
            }
        }
        self.above.pop();
        Ok(())
    }

    fn entry(&mut self, mut real: PathBuf, path: PathBuf) -> Res<()> {
        if self.entries.len() >= FILES_MAX {
            return Err(too_large(format!("it has more than {} files", count(FILES_MAX as u64))));
        }
        let mut meta = real.symlink_metadata().map_err(|e| unreadable(&real, &e))?;
        if meta.is_symlink() {
            // A link stays one if it stays inside the application. One that leaves it is copied as its target.
            let Some(target) = links::target(&real, self.is_release.then_some(&self.top)) else {
                self.dropped.push((path, "it is part of a loop of links".into()));
                return Ok(());
            };
            if let Ok(inside) = target.strip_prefix(&self.top) {
                self.entries.insert(path, Entry::Link(inside.to_owned()));
                return Ok(());
            }
            let why = match target.metadata() {
                Ok(_) if self.above.iter().any(|dir| dir.starts_with(&target)) => "contains the link itself",
                Ok(found) if !found.is_file() && !found.is_dir() => "is neither a file nor a directory",
                Ok(_) => "",
                Err(_) => "is outside the application and can't be found",
            };
            if !why.is_empty() {
                self.dropped.push((path, format!("its target {} {why}", target.display())));
                return Ok(());
            }
            (meta, real) = (target.metadata().map_err(|e| unreadable(&target, &e))?, target);
        }
        if meta.is_file() {
            let changed_ns = i128::from(meta.mtime()) * 1_000_000_000 + i128::from(meta.mtime_nsec());
            let file = Entry::File {
                from: real,
                bytes: meta.len(),
                changed_ns,
                is_program: meta.mode() & 0o100 != 0,
            };
            self.entries.insert(path, file);
        } else if meta.is_dir() && !self.is_clusters(&real, &meta) {
            self.entries.insert(path.clone(), Entry::Directory);
            self.directory(real, &path)?;
        }
        Ok(())
    }

    /// True for the directory of the clusters or of this one, which may be inside the application.
    fn is_clusters(&self, real: &Path, meta: &fs::Metadata) -> bool {
        let same =
            |dir: &Path| dir.metadata().is_ok_and(|it| (it.dev(), it.ino()) == (meta.dev(), meta.ino()));
        [self.place.home.clone(), self.place.dir()]
            .iter()
            .any(|dir| dir.file_name() == real.file_name() && same(dir))
    }
}

/// Follows the links in the served directory, and removes those that lead into `app/etc` or above it.
fn drop_links_to_secrets(entries: &mut BTreeMap<PathBuf, Entry>, served: PathBuf) -> Vec<PathBuf> {
    let (secrets, mut reachable, mut dropped) = (Path::new("app/etc"), vec![served], Vec::new());
    let mut at = 0;
    while let Some(dir) = reachable.get(at).cloned() {
        for (path, entry) in entries.range(dir.clone()..).take_while(|(path, _)| path.starts_with(&dir)) {
            match entry {
                Entry::Link(target)
                    if !path.starts_with(secrets)
                        && (target.starts_with(secrets) || secrets.starts_with(target)) =>
                {
                    dropped.push(path.clone());
                }
                Entry::Link(target) if !reachable.iter().any(|known| target.starts_with(known)) => {
                    reachable.push(target.clone())
                }
                _ => {}
            }
        }
        at += 1;
    }
    dropped.retain(|path| entries.remove(path).is_some());
    dropped
}

impl Listing {
    pub fn of(application: &Application, place: &Place) -> Res<Listing> {
        let kind = application.kind();
        let from = match &application.source {
            Source::Directory(dir) => Some(dir.as_path()),
            Source::Preset(_) => (kind == Kind::Wordpress).then_some(Path::new(crate::tools::WORDPRESS)),
        };
        let (mut entries, mut dropped, is_release) =
            (BTreeMap::new(), Vec::new(), application.cloud.is_some());
        if let Some(dir) = from {
            let top = dir.canonicalize().map_err(|e| unreadable(dir, &e))?;
            let left_out: &[&str] = if kind == Kind::Magento { &LEFT_OUT_OF_MAGENTO } else { &[] };
            let mut walk =
                Walk { top: top.clone(), place, left_out, above: Vec::new(), entries, dropped, is_release };
            walk.directory(top, Path::new(""))?;
            (entries, dropped) = (walk.entries, walk.dropped);
        }
        entries.extend(preset::files(kind).iter().map(|(path, text)| (path.into(), Entry::Text(text))));
        let mut shared: Vec<(PathBuf, PathBuf)> = match kind {
            _ if application.cloud.is_some() => Vec::new(),
            Kind::Wordpress => vec![("wp-content/uploads".into(), "pub/media".into())],
            _ => SHARED.map(|dir| (dir.into(), dir.into())).into(),
        };
        let served = application.served()?;
        for dir in &application.writable {
            let on_mount = match &application.cloud {
                Some(cloud) => cloud.place_of(dir),
                None => Path::new("var/.writable").join(dir),
            };
            if application.cloud.is_some() && SHARED.iter().any(|usual| dir.starts_with(usual)) {
                shared.push((dir.clone(), on_mount));
            } else if served.starts_with(dir)
                || shared.iter().any(|(known, _)| known.starts_with(dir) && known != dir)
            {
                let why = "it contains the directory that is served, or another writable one";
                return Err(Fail::usage(format!("'{}' can't be writable", dir.display()), why)
                    .next("name a directory below it"));
            } else if !shared.iter().any(|(known, _)| dir.starts_with(known)) {
                shared.push((dir.clone(), on_mount));
            }
        }
        if let Some((dir, _)) = shared.iter().find(|(dir, _)| served.starts_with(dir)) {
            let why = "a file that was uploaded there could be run";
            return Err(
                Fail::usage(format!("{} can't be served", dir.display()), why).next("name another --root")
            );
        }
        let to_secrets = drop_links_to_secrets(&mut entries, served).into_iter();
        dropped.extend(to_secrets.map(|link| (link, "it would serve the files in app/etc".into())));
        for (path, entry) in
            entries.iter().filter(|(path, _)| shared.iter().any(|(dir, _)| path.starts_with(dir)))
        {
            if matches!(entry, Entry::Link(target) if !matches!(entries.get(target), Some(Entry::File { .. })))
            {
                dropped.push((
                    path.clone(),
                    "in a writable directory only a link to a file is kept, as a copy".into(),
                ));
            }
        }
        dropped.sort();
        for (_, entry) in entries
            .iter_mut()
            .filter(|(path, _)| is_release && shared.iter().any(|(dir, _)| path.starts_with(dir)))
        {
            if let Entry::File { from, changed_ns, .. } = entry {
                *changed_ns = fs::File::open(&*from).and_then(contents).map_err(|e| unreadable(from, &e))?;
            }
        }
        let listing = Listing {
            entries,
            shared,
            dropped,
            is_release,
            local: (kind == Kind::Magento).then(|| "generated".into()),
        };
        listing.check().map(|()| listing)
    }

    /// One sentence for each link that is left out.
    pub fn notes(&self) -> Vec<String> {
        let named = self.dropped.iter().take(NAMED_MAX);
        let more = self.dropped.len().checked_sub(NAMED_MAX).filter(|more| *more > 0);
        let notes =
            named.map(|(link, why)| format!("the link {} is left out, because {why}", link.display()));
        notes.chain(more.map(|more| format!("so are {more} more links"))).collect()
    }

    fn check(&self) -> Res<()> {
        let is_taken = |path: &&Path| self.entries.get(*path).is_some_and(|entry| *entry != Entry::Directory);
        if let Some(path) = self.shared.iter().flat_map(|(dir, _)| dir.ancestors()).find(is_taken) {
            let why = "it is a file or a link, and a writable directory belongs there";
            return Err(Fail::usage(format!("the application's '{}' is in the way", path.display()), why)
                .next("make it a directory, or give it another name"));
        }
        let size = |(_, entry): (_, &Entry)| if let Entry::File { bytes, .. } = entry { *bytes } else { 0 };
        match self.code().map(size).sum() {
            0..=CODE_BYTES_MAX => Ok(()),
            bytes => Err(too_large(format!(
                "its code has {}, and may have {}",
                text::bytes(bytes),
                text::bytes(CODE_BYTES_MAX)
            ))),
        }
    }

    /// The entries outside the shared directories.
    fn code(&self) -> impl Iterator<Item = (&PathBuf, &Entry)> {
        self.entries.iter().filter(|(path, _)| !self.shared.iter().any(|(dir, _)| path.starts_with(dir)))
    }

    /// Makes the nodes' copies, unless they are up to date. Returns a digest of the code.
    pub fn install(&self, layout: &Layout, step: &Step<'_>) -> Res<String> {
        let mut digest = Sha256::new();
        match layout.site.cloud() {
            Some(cloud) => digest.update(&cloud.tree),
            None => self.code().for_each(|entry| digest.update(format!("{entry:?}"))),
        }
        digest.update(format!("{:?} {:?}", self.shared, layout.place.mounts()));
        let (digest, code) = (hex(digest), layout.site.copies(&layout.place));
        let [next, old] = ["next", "old"].map(|extension| code.with_extension(extension));
        if fs::read_to_string(code.join("digest")).is_ok_and(|known| known == digest) {
            return crate::ini::write(layout).map(|()| digest);
        }
        [&next, &old].into_iter().try_for_each(|dir| home::remove_tree(dir))?;
        for slot in layout.slots.iter().copied() {
            step.now(&format!("{} files for {slot}", count(self.code().count() as u64)));
            self.copy(&next, slot, &layout.place.mount(slot))?;
        }
        home::write(&next.join("digest"), &digest)?;
        let swap = || {
            if code.exists() { fs::rename(&code, &old) } else { Ok(()) }
                .and_then(|()| fs::rename(&next, &code))
        };
        swap().map_err(|e| Fail::file("replace", &code, &e))?;
        home::remove_tree(&old).and(crate::ini::write(layout)).map(|()| digest)
    }

    /// True for a mount's path below a top directory of a release, such as `init/app/etc/di.xml`. Deploy hooks copy such
    /// files onto the mount with their modes, so they must stay writable.
    fn is_for_a_mount(&self, path: &Path) -> bool {
        let mut parts = path.components();
        parts.next();
        self.is_release && self.shared.iter().any(|(dir, _)| parts.as_path().starts_with(dir))
    }

    fn copy(&self, all: &Path, slot: Slot, mount: &Path) -> Res<()> {
        let (top, first) = (all.join(slot.to_string()), all.join(Slot::ALL[0].to_string()));
        let is_local = |path: &Path| self.local.as_ref().is_some_and(|dir| path.starts_with(dir));
        home::make_dir(&self.local.as_ref().map_or(top.clone(), |dir| top.join(dir)))?;
        for (path, entry) in self.code() {
            let to = top.join(path);
            let made = match entry {
                Entry::Directory => fs::create_dir_all(&to),
                Entry::Link(target) => symlink(from_place_of(path, target), &to),
                _ if is_local(path) => write(entry, &to, 0o600),
                _ if top != first => to
                    .parent()
                    .map_or(Ok(()), make_parent(entry))
                    .and_then(|()| fs::hard_link(first.join(path), &to)),
                _ if self.is_for_a_mount(path) => write(entry, &to, 0o600),
                _ => to.parent().map_or(Ok(()), make_parent(entry)).and_then(|()| write(entry, &to, 0o400)),
            };
            made.map_err(|e| copy_failed(entry, &to, &e))?;
        }
        for (dir, on_mount) in &self.shared {
            let link = top.join(dir);
            home::make_dir(link.parent().unwrap_or(&top))?;
            symlink(mount.join(on_mount), &link).map_err(|e| Fail::file("make", &link, &e))?;
        }
        let paths = self.code().map(|(path, _)| path).chain(self.shared.iter().map(|(dir, _)| dir));
        let mut dirs: std::collections::BTreeSet<&Path> =
            paths.flat_map(|path| path.ancestors().skip(1)).collect();
        dirs.extend(
            self.code().filter(|(_, entry)| **entry == Entry::Directory).map(|(path, _)| path.as_path()),
        );
        for dir in dirs
            .into_iter()
            .filter(|dir| !is_local(dir) && !self.is_for_a_mount(dir))
            .map(|dir| top.join(dir))
        {
            fs::set_permissions(&dir, Permissions::from_mode(0o500))
                .map_err(|e| Fail::file("protect", &dir, &e))?;
        }
        Ok(())
    }
}

/// The files of a preset have no entries for their directories.
fn make_parent(entry: &Entry) -> impl Fn(&Path) -> io::Result<()> {
    let is_needed = matches!(entry, Entry::Text(_));
    move |dir| if is_needed { fs::create_dir_all(dir) } else { Ok(()) }
}

/// The relative path that leads from a link to its target. Both are paths inside the application.
fn from_place_of(link: &Path, target: &Path) -> PathBuf {
    let up = link.components().skip(1).map(|_| Path::new(".."));
    std::iter::once(Path::new(".")).chain(up).chain([target]).collect()
}

/// Writes a file with this mode. A program stays one.
pub fn write(entry: &Entry, to: &Path, mode: u32) -> io::Result<()> {
    let mut file = fs::File::create(to)?;
    let mode = match entry {
        Entry::File { from, is_program, .. } => {
            io::copy(&mut fs::File::open(from)?, &mut file)?;
            mode | if *is_program { 0o100 } else { 0 }
        }
        Entry::Text(text) => io::Write::write_all(&mut file, text.as_bytes()).map(|()| mode)?,
        Entry::Directory | Entry::Link(_) => unreachable!("the callers make those"),
    };
    if file.metadata()?.mode() & 0o777 != mode {
        file.set_permissions(Permissions::from_mode(mode))?;
    }
    Ok(())
}

/// Blames the user's file if that can't be read, and otherwise its copy.
pub fn copy_failed(entry: &Entry, to: &Path, error: &io::Error) -> Fail {
    match entry {
        Entry::File { from, .. } if fs::File::open(from).is_err() => unreadable(from, error),
        _ => Fail::file("write", to, error),
    }
}
