//! Finds the paths of the files that use certain chunks, a few rows at a time.
//!
//! The tree may change between two steps. The result is then as exact as that of `find` on a busy disk.

use crate::api::Ino;
use crate::rows::{Offset, Place};
use crate::tree::Tree;
use plait_base::Digest;

/// Maximum number of paths that are kept. More files are only counted.
const PATHS_MAX: usize = 100;

/// The next row to look at, with the path of its directory or file.
enum Cursor {
    Names(Place, String),
    Extents(Offset, String),
}

pub struct Search {
    /// Number of names that were found, and the first of them in alphabetical order.
    pub files: u64,
    pub paths: Vec<String>,
    stack: Vec<Cursor>,
}

impl Default for Search {
    fn default() -> Search {
        let root = Cursor::Names(Place { parent: Ino::ROOT, cookie: 0 }, String::new());
        Search { files: 0, paths: Vec::new(), stack: vec![root] }
    }
}

impl Search {
    /// Reads at most `rows_max` rows. Returns true if the search is complete.
    pub fn step(&mut self, tree: &Tree, is_wanted: impl Fn(&Digest) -> bool, rows_max: u32) -> bool {
        for _ in 0..rows_max {
            match self.stack.pop() {
                None => break,
                Some(Cursor::Names(from, directory)) => self.next_name(tree, from, directory),
                Some(Cursor::Extents(from, path)) => {
                    match tree.tables.extents.first_from(&from).filter(|(key, _)| key.ino == from.ino) {
                        Some((_, extent)) if extent.from.is_some_and(|(chunk, _)| is_wanted(&chunk.name)) => {
                            self.found(path)
                        }
                        Some((key, _)) => {
                            self.stack.push(Cursor::Extents(Offset { at: key.at + 1, ..from }, path))
                        }
                        None => {}
                    }
                }
            }
        }
        self.stack.is_empty()
    }

    fn next_name(&mut self, tree: &Tree, from: Place, directory: String) {
        let next = tree.tables.names.first_from(&from).filter(|(place, _)| place.parent == from.parent);
        let Some((place, entry)) = next else { return };
        let (ino, path) = (entry.ino, format!("{directory}{}", String::from_utf8_lossy(&entry.name)));
        self.stack.extend(
            place.cookie.checked_add(1).map(|cookie| Cursor::Names(Place { cookie, ..from }, directory)),
        );
        self.stack.push(match tree.tables.inodes.get(&ino).is_some_and(|inode| inode.is_directory()) {
            true => Cursor::Names(Place { parent: ino, cookie: 0 }, path + "/"),
            false => Cursor::Extents(Offset { ino, at: 0 }, path),
        });
    }

    fn found(&mut self, path: String) {
        self.files += 1;
        self.paths.insert(self.paths.partition_point(|known| *known < path), path);
        self.paths.truncate(PATHS_MAX);
    }
}
