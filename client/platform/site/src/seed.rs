//! Copies the contents of an application's writable directories to the shared mount.
//!
//! A file is copied once, and again only if the user has changed it. So what the running application has written or
//! removed stays as it is. A file on the mount that did not come from here is never replaced.

use crate::code::{self, Entry, Listing};
use plait_control::context::Step;
use plait_control::fail::{Fail, Res};
use plait_control::home::{self, Place};
use plait_control::text::count;
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

/// Files that are written at the same time share their commits.
const WRITERS: usize = 8;
const FILES_PER_ROUND: usize = 512;

struct Copy<'a> {
    /// The path on the mount.
    path: String,
    to: PathBuf,
    entry: &'a Entry,
    stamp: String,
}

impl Copy<'_> {
    /// A reader finds the old file or the new one, and an interrupted copy leaves no half of a file under its name.
    fn run(&self) -> Res<()> {
        let next = self.to.with_file_name(format!(".plait-{}", self.stamp));
        let write = || -> io::Result<()> {
            code::write(self.entry, &next, 0o600)?;
            // The mount reports a late write to the next `fsync`.
            fs::File::open(&next)?.sync_all()?;
            fs::rename(&next, &self.to)
        };
        write().map_err(|e| code::copy_failed(self.entry, &self.to, &e))
    }
}

/// Returns the paths on the mount that were kept, although the application has another file there. Without `replaces`,
/// only files with new names are copied.
pub fn seed(
    listing: &Listing,
    place: &Place,
    mount: &Path,
    replaces: bool,
    step: &Step<'_>,
) -> Res<Vec<String>> {
    let record = place.site().join("seeded.json");
    let mut seeded: BTreeMap<String, String> =
        serde_json::from_str(&fs::read_to_string(&record).unwrap_or_default()).unwrap_or_default();
    let (mut copies, mut kept) = (Vec::new(), Vec::new());
    let make = |dir: &Path| fs::create_dir_all(dir).map_err(|e| Fail::file("make", dir, &e));
    for (dir, on_mount) in &listing.shared {
        make(&mount.join(on_mount))?;
        for (path, entry) in
            listing.entries.range(dir.clone()..).take_while(|(path, _)| path.starts_with(dir))
        {
            let path = on_mount.join(path.strip_prefix(dir).unwrap_or(path));
            let (to, path) = (mount.join(&path), path.to_string_lossy().into_owned());
            // On the mount, a link could not lead to the code of each node.
            let entry =
                if let Entry::Link(target) = entry { listing.entries.get(target) } else { Some(entry) };
            let Some(entry) = entry else { continue };
            let stamp = code::hex(Sha256::new_with_prefix(match entry {
                Entry::File { changed_ns, .. } if listing.is_release => format!("{path} {changed_ns}"),
                _ => format!("{path} {entry:?}"),
            }));
            match (entry, seeded.get(&path)) {
                (_, Some(known)) if *known == stamp => {}
                (Entry::Directory | Entry::Link(_), _) => {
                    make(&to)?;
                    seeded.insert(path, stamp);
                }
                (_, Some(_)) if !replaces => {}
                (_, None) if to.symlink_metadata().is_ok() => kept.push(path),
                _ => copies.push(Copy { path, to, entry, stamp }),
            }
        }
    }
    let parents: std::collections::BTreeSet<&Path> =
        copies.iter().filter_map(|copy| copy.to.parent()).collect();
    parents.into_iter().try_for_each(make)?;
    let mut outcome = Ok(());
    for (round, some) in copies.chunks(FILES_PER_ROUND).enumerate() {
        step.now(&format!(
            "{} of {} shared files",
            count((round * FILES_PER_ROUND) as u64),
            count(copies.len() as u64)
        ));
        let results: Vec<Res<()>> = std::thread::scope(|scope| {
            let write = |part: &'_ [Copy<'_>]| part.iter().map(Copy::run).collect::<Vec<_>>();
            let parts = some.chunks(some.len().div_ceil(WRITERS));
            let writers: Vec<_> = parts.map(|part| scope.spawn(move || write(part))).collect();
            writers.into_iter().flat_map(|writer| writer.join().expect("a panic ends the process")).collect()
        });
        let done = some.iter().zip(&results).filter(|(_, result)| result.is_ok());
        seeded.extend(done.map(|(copy, _)| (copy.path.clone(), copy.stamp.clone())));
        outcome = results.into_iter().collect();
        if outcome.is_err() {
            break;
        }
    }
    home::replace(&record, &serde_json::to_string(&seeded).expect("a record is JSON"))?;
    outcome.map(|()| kept)
}
