//! Remembers where this user's clusters are, so that a search for free ports skips those of a stopped cluster in any data
//! directory. Otherwise a client of that cluster would write into another one.
//!
//! Each cluster that has run has a symbolic link in the user's state directory. The link only leads to its `cluster.toml`,
//! which names the ports. Without a writable state directory, a search knows only the clusters of its own data directory.

use crate::cluster::Cluster;
use crate::home::{self, Place};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::{Path, PathBuf};

fn directory() -> Option<PathBuf> {
    home::state_dir().map(|state| state.join("plait-ports"))
}

/// Makes the cluster known to later searches, and forgets the clusters that are gone.
pub fn record(place: &Place) {
    let Some(directory) = directory().filter(|directory| home::make_dir(directory).is_ok()) else { return };
    // A cluster that is being replaced by a backup has no directory for a moment, but its data directory stays.
    for link in links().filter(|link| target(link).is_some_and(|place| !place.home.exists())) {
        let _may_be_gone = std::fs::remove_file(link);
    }

    let mut name = DefaultHasher::new();
    place.dir().hash(&mut name);
    let _may_exist =
        std::os::unix::fs::symlink(place.dir(), directory.join(format!("{:016x}", name.finish())));
}

/// The first ports of the recorded clusters, and of all clusters in the data directory of `place`.
pub(super) fn bases(place: &Place) -> Vec<u16> {
    let beside = home::names(&place.home).into_iter().map(|name| Place { name, ..place.clone() });
    let recorded = links().filter_map(|link| target(&link));
    beside.chain(recorded).filter_map(|place| Some(Cluster::load(&place).ok()?.base)).collect()
}

fn links() -> impl Iterator<Item = PathBuf> {
    let entries = directory().and_then(|directory| std::fs::read_dir(directory).ok());
    entries.into_iter().flatten().flatten().map(|entry| entry.path())
}

fn target(link: &Path) -> Option<Place> {
    let dir = std::fs::read_link(link).ok()?;
    Place::new(dir.parent()?.to_owned(), dir.file_name()?.to_str()?).ok()
}
