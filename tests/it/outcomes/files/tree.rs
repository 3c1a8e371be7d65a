//! The directory that one case can change: its initial content, and how it is read back.

use super::calls;
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

/// A description of everything below a directory, by relative path.
pub type Tree = BTreeMap<String, String>;

pub fn create_initial(directory: &Path) -> io::Result<()> {
    fs::create_dir_all(directory.join("full"))?;
    fs::write(directory.join("file"), "old")?;
    File::create(directory.join("full/other")).map(drop)
}

pub fn read(directory: &Path) -> Tree {
    let mut tree = Tree::new();
    read_into(&mut tree, directory, directory)
        .unwrap_or_else(|error| panic!("{}: {error}", directory.display()));
    tree
}

fn read_into(tree: &mut Tree, root: &Path, directory: &Path) -> io::Result<()> {
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        let metadata = fs::symlink_metadata(&path)?;

        let description = if metadata.is_dir() {
            read_into(tree, root, &path)?;
            "directory".to_owned()
        } else if metadata.is_symlink() {
            format!("link to {}", fs::read_link(&path)?.display())
        } else {
            describe_file(&path, &metadata)?
        };
        tree.insert(
            path.strip_prefix(root).expect("it is below the root").display().to_string(),
            description,
        );
    }
    Ok(())
}

fn describe_file(path: &Path, metadata: &fs::Metadata) -> io::Result<String> {
    let content = fs::read(path)?;
    let mut description =
        format!("{} bytes, hash {:x}, {} names", content.len(), hash(&content), metadata.nlink());

    if metadata.mode() & 0o100 != 0 {
        description += ", executable";
    }
    if let Some(bytes) = calls::attribute_bytes(path)? {
        description += &format!(", an attribute of {bytes} bytes");
    }
    Ok(description)
}

fn hash(content: &[u8]) -> u16 {
    use std::hash::{DefaultHasher, Hasher};
    let mut hasher = DefaultHasher::new();
    hasher.write(content);
    hasher.finish() as u16
}
