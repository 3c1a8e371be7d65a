//! Names the plain copies of the shared files, so that any disk can hold them.
//!
//! A backup may be restored on another disk than the one that made it. So a copy keeps its file's name only if no common
//! file system would refuse it, or take it for another name of its directory. Otherwise the listing says where the copy is.

use super::Line;
use crate::manifest::Text;
use anyhow::{Context, Result, ensure};
use icu_normalizer::DecomposingNormalizerBorrowed;
use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsStr;
use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};

const FILES: &str = "files";
const LONG_PATHS: &str = "long-paths";
/// eCryptfs allows no longer name.
const NAME_BYTES_MAX: usize = 143;
/// macOS allows 1,024 bytes, and the path of the backup's directory needs a part of them.
const PATH_BYTES_MAX: usize = 512;
/// Format 1 has each longer path in `long-paths`, and its listing does not say so.
const FORMAT_1_PATH_BYTES_MAX: usize = 2048;
/// Number of characters of a name that its substitute shows.
const SHOWN_CHARS_MAX: usize = 40;

fn hash_of(path: &[u8]) -> String {
    plait_base::contents::name_of(path).0.map(|it| format!("{it:02x}")).concat()
}

/// The place of a copy in the backup's directory, unless the listing names another.
pub fn usual_place(path: &[u8]) -> PathBuf {
    match path.len() {
        ..=FORMAT_1_PATH_BYTES_MAX => Path::new(FILES).join(OsStr::from_bytes(path)),
        _ => Path::new(LONG_PATHS).join(hash_of(path)),
    }
}

/// A form that is equal for two names if some disk takes them for one. `None` if the name is not UTF-8.
///
/// Disks ignore the case, the Unicode normalisation, dots and blanks at the end (SMB), and invisible characters (HFS+).
fn folded(name: &OsStr) -> Option<String> {
    let decomposed = |text: &str| DecomposingNormalizerBorrowed::new_nfkd().normalize(text).into_owned();
    let is_invisible = |c| matches!(c, '\u{200c}'..='\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{206a}'..='\u{206f}' | '\u{feff}');

    // One change of the case is not enough: `ẞ` becomes `ß`, and only then `SS`.
    let caseless = decomposed(name.to_str()?).to_lowercase().to_uppercase();
    Some(decomposed(&caseless).replace(is_invisible, "").trim_end_matches(['.', ' ']).to_owned())
}

/// Makes the copies of one backup. A directory must come before its entries.
pub struct PlainCopies<'a> {
    dir: &'a Path,
    /// The copies that are not at their usual place, by the paths of their files.
    moved: BTreeMap<Vec<u8>, PathBuf>,
    /// The places that are taken, each with its last name folded.
    taken: BTreeSet<(PathBuf, String)>,
}

impl<'a> PlainCopies<'a> {
    pub fn new(dir: &'a Path) -> io::Result<PlainCopies<'a>> {
        fs::create_dir(dir.join(FILES))?;
        Ok(PlainCopies { dir, moved: BTreeMap::new(), taken: BTreeSet::new() })
    }

    fn place_of(&self, path: &[u8]) -> PathBuf {
        self.moved.get(path).cloned().unwrap_or_else(|| usual_place(path))
    }

    pub fn directory(&mut self, line: &mut Line) -> io::Result<()> {
        self.make(line, |place| fs::create_dir(place))
    }

    pub fn file(&mut self, line: &mut Line) -> io::Result<File> {
        let file = self.make(line, |place| File::create_new(place))?;
        // A restore takes the mode from the listing, so the disk may refuse it.
        let _ = file.set_permissions(Permissions::from_mode(u32::from(line.mode) & 0o777 | 0o600));
        Ok(file)
    }

    /// Makes the symbolic or hard link that the line describes. A restore needs only the line, so the disk may refuse it.
    pub fn link(&mut self, line: &mut Line) {
        if let Some(target) = line.target.clone() {
            let _ = self.make(line, |place| symlink(OsStr::from_bytes(target.bytes()), place));
        } else if let Some(first) = &line.same_as {
            let first = self.dir.join(self.place_of(first.bytes()));
            let _ = self.make(line, |place| fs::hard_link(&first, place));
        }
    }

    /// Calls `create` with one place after the other until the disk takes it, and notes that place in the line.
    fn make<T>(&mut self, line: &mut Line, create: impl Fn(&Path) -> io::Result<T>) -> io::Result<T> {
        let path = line.path.bytes().to_vec();
        let mut halves = path.rsplitn(2, |byte| *byte == b'/');
        let name = OsStr::from_bytes(halves.next().unwrap_or_default());
        let parent = self.place_of(halves.next().unwrap_or_default());

        let mut beside = |name: &OsStr| {
            let place = parent.join(name);
            let fits = name.len() <= NAME_BYTES_MAX && place.as_os_str().len() <= PATH_BYTES_MAX;
            let is_free = fits && self.taken.insert((parent.clone(), folded(name)?));
            is_free.then(|| create(&self.dir.join(&place)).ok().map(|made| (place, made)))?
        };
        let found = beside(name).or_else(|| beside(substitute(&path, name).as_ref()));
        let (place, made) = match found {
            Some(found) => found,
            None => {
                let place = Path::new(LONG_PATHS).join(hash_of(&path));
                fs::create_dir_all(self.dir.join(LONG_PATHS))?;
                let made = create(&self.dir.join(&place))?;
                (place, made)
            }
        };

        if place != usual_place(&path) {
            line.stored_as = Some(Text::of(place.as_os_str().as_bytes()));
            self.moved.insert(path, place);
        }
        Ok(made)
    }
}

/// A name that any disk takes, such as `3fa2c1d4e5f60718-lamp.jpg`.
fn substitute(path: &[u8], name: &OsStr) -> String {
    let is_plain = |c: &char| c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | '_');
    let shown: String = name.to_string_lossy().chars().filter(is_plain).take(SHOWN_CHARS_MAX).collect();
    format!("{}-{}", &hash_of(path)[..16], shown.trim_end_matches('.'))
}

/// Fails if the disk has made one copy out of two, as it may for a backup of format 1. One file would get the other's content.
pub fn check_distinct(lines: &[Line], dir: &Path) -> Result<()> {
    let mut alike: BTreeMap<(PathBuf, String), Vec<&Line>> = BTreeMap::new();
    for line in lines.iter().filter(|line| line.has_copy()) {
        let place = line.place(dir);
        if let Some((parent, name)) = place.parent().zip(place.file_name().and_then(folded)) {
            alike.entry((parent.to_owned(), name)).or_default().push(line);
        }
    }

    for ((parent, name), lines) in alike.iter().filter(|(_, lines)| lines.len() > 1) {
        let entries = fs::read_dir(parent).with_context(|| parent.display().to_string())?;
        let found =
            entries.flatten().filter(|entry| folded(&entry.file_name()).as_ref() == Some(name)).count();
        let [one, other] = [lines[0], lines[1]].map(|line| String::from_utf8_lossy(line.path.bytes()));
        ensure!(
            found >= lines.len(),
            "this disk takes {one} and {other} for one name, and a backup of release 0.6.0 or older needs both; \
             restore it with --data-dir on a disk that tells them apart, and make a new backup there"
        );
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn line(path: &[u8]) -> Line {
        let line =
            r#"{"path": "", "kind": "file", "mode": 0, "uid": 0, "gid": 0, "size": 0, "times": [0, 0, 0]}"#;
        Line { path: Text::of(path), ..serde_json::from_str(line).unwrap() }
    }

    fn scratch(test: &str) -> PathBuf {
        let dir = std::env::temp_dir().join(format!("plait-plain-{test}-{}", std::process::id()));
        fs::create_dir(&dir).unwrap();
        dir
    }

    #[test]
    fn a_copy_keeps_its_name_only_if_every_disk_tells_it_from_the_others() {
        let dir = scratch("alike");
        let mut copies = PlainCopies::new(&dir).unwrap();
        let mut keeps_name = |name: &[u8]| {
            let mut line = line(name);
            copies.file(&mut line).unwrap();
            assert!(line.place(&dir).is_file());
            line.stored_as.is_none()
        };

        for (first, second) in [
            ("Lamp.jpg", "lamp.jpg"),
            ("caf\u{e9}", "cafe\u{301}"),
            ("\u{c4}", "a\u{308}"),
            ("STRA\u{1e9e}E", "strasse"),
            ("\u{212a}", "k"),
            ("\u{3c3}", "\u{3c2}"),
            ("\u{fb01}", "fi"),
            ("end", "end. "),
            ("ab", "a\u{200d}b"),
        ] {
            assert_eq!([first, second].map(|name| keeps_name(name.as_bytes())), [true, false], "{first}");
        }
        assert!(keeps_name("日本".as_bytes()) && keeps_name("中国".as_bytes()));
        assert!(!keeps_name(b"\xff") && !keeps_name(&[b'n'; 255]));
        fs::remove_dir_all(&dir).unwrap();
    }

    #[test]
    fn a_place_that_the_disk_refuses_is_replaced_and_its_entries_follow() {
        let dir = scratch("refused");
        let mut copies = PlainCopies::new(&dir).unwrap();
        let picky = |place: &Path| match place.to_string_lossy().contains('?') {
            true => Err(io::ErrorKind::InvalidInput.into()),
            false => fs::create_dir(place),
        };

        let mut path = b"why?".to_vec();
        for _ in 0..40 {
            let mut line = line(&path);
            copies.make(&mut line, picky).unwrap();
            assert!(
                line.place(&dir).is_dir() && line.place(Path::new("")).as_os_str().len() <= PATH_BYTES_MAX
            );
            path.extend([&b"/"[..], &[b'd'; 100]].concat());
        }
        fs::remove_dir_all(&dir).unwrap();
    }

    #[test]
    fn two_files_of_format_1_never_share_one_copy() {
        let dir = scratch("merged");
        let lines = [line(b"Lamp.jpg"), line(b"lamp.jpg")];
        PlainCopies::new(&dir).unwrap().file(&mut lines[0].clone()).unwrap();

        let refusal = check_distinct(&lines, &dir).unwrap_err().to_string();
        assert!(refusal.contains("Lamp.jpg and lamp.jpg"), "{refusal}");

        // Only some disks can have both.
        if File::create_new(lines[1].place(&dir)).is_ok() {
            check_distinct(&lines, &dir).unwrap();
        }
        fs::remove_dir_all(&dir).unwrap();
    }
}
