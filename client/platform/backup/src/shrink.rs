//! Frees the disk space of a backup's temporary copy in small steps.
//!
//! A file system that is mounted with `discard` tells the disk of each removed file in one request. The syncs of a node
//! on that disk wait for it, and so do all commits.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

const STEP_BYTES: u64 = 4 << 20;

/// Truncates the large files below `path`, which must be removed next. A file that has a second name keeps its content.
pub fn shrink(path: &Path) -> io::Result<()> {
    let found = fs::symlink_metadata(path)?;
    if found.is_dir() {
        return fs::read_dir(path)?.try_for_each(|entry| shrink(&entry?.path()));
    }
    if !found.is_file() || found.nlink() > 1 || found.len() <= STEP_BYTES {
        return Ok(());
    }

    let file = File::options().write(true).open(path)?;
    (0..found.len().div_ceil(STEP_BYTES)).rev().try_for_each(|steps| file.set_len(steps * STEP_BYTES))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::symlink;

    #[test]
    fn no_link_leads_to_the_files_of_others() {
        let scratch = tempfile::tempdir().unwrap();
        let top = scratch.path().join("shrink");
        let large = 2 * STEP_BYTES + 1;
        let files = ["copy/sql/table", "others/linked", "others/named", "others/inside"];
        for file in files.map(|name| top.join(name)) {
            fs::create_dir_all(file.parent().unwrap()).unwrap();
            File::create(file).unwrap().set_len(large).unwrap();
        }
        fs::hard_link(top.join("others/linked"), top.join("copy/linked")).unwrap();
        symlink(top.join("others/named"), top.join("copy/named")).unwrap();
        symlink(top.join("others"), top.join("copy/directory")).unwrap();

        shrink(&top.join("copy")).unwrap();

        let sizes = files.map(|name| fs::metadata(top.join(name)).unwrap().len());
        assert_eq!(sizes, [0, large, large, large]);
    }
}
