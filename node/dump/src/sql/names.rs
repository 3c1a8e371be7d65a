//! Names the file with a table's rows, so that no disk takes it for another table's, and finds such files again.

use super::DIR;
use super::literal::unquoted;
use anyhow::{Context, Result};
use plait_base::Digest;
use plait_base::lexer::{Kind, Lexer};
use std::collections::BTreeMap;
use std::io::Read;
use std::path::{Path, PathBuf};

/// The names of the files with rows begin with this.
pub(super) const OF_ROWS: &str = "2-";
/// Number of characters of a name that are shown before a hash.
const SHOWN_CHARS_MAX: usize = 40;
/// The first INSERT of a file names its table within so many bytes.
const HEAD_BYTES: u64 = 4096;

/// The name has a hash unless the table's name is in lower case, and can be a part of it.
pub(super) fn file_of(database: &str, table: &str) -> String {
    let is_plain = |letter: &char| letter.is_ascii_alphanumeric() || *letter == '_';
    if database.chars().chain(table.chars()).all(|letter| is_plain(&letter) && !letter.is_ascii_uppercase()) {
        return format!("{OF_ROWS}{database}.{table}.sql");
    }

    let shown = |name: &str| name.chars().filter(is_plain).take(SHOWN_CHARS_MAX).collect::<String>();
    let hash = Digest::of(&[database.as_bytes(), b"\0", table.as_bytes()]).short();
    format!("{OF_ROWS}{}.{}-{hash:016x}.sql", shown(database), shown(table))
}

/// The name that this release gives to a file of rows. Format 1 has other names, so the content decides.
fn name_by_content(path: &Path) -> Result<String> {
    let mut head = Vec::new();
    std::fs::File::open(path)?.take(HEAD_BYTES).read_to_end(&mut head)?;
    let head = String::from_utf8_lossy(&head);

    let (_, insert) = head.split_once("\nINSERT INTO ").context("it has no INSERT")?;
    let names = Lexer::new(insert).filter(|word| word.kind == Kind::Name);
    let mut names = names.map(|word| unquoted(&insert[word.start..word.end]));
    let (database, table) = names.next().zip(names.next()).context("its INSERT names no table")?;
    Ok(file_of(&database, &table))
}

/// The files of SQL in a backup, by the names that this release gives them.
pub fn files(backup: &Path) -> Result<BTreeMap<String, PathBuf>> {
    files_in(&backup.join(DIR))
}

pub(super) fn files_in(dir: &Path) -> Result<BTreeMap<String, PathBuf>> {
    let mut all = BTreeMap::new();
    for entry in std::fs::read_dir(dir).with_context(|| dir.display().to_string())? {
        let entry = entry?;
        let mut name = entry.file_name().to_string_lossy().into_owned();
        if name.starts_with(OF_ROWS) {
            name = name_by_content(&entry.path()).context(name)?;
        }
        all.insert(name, entry.path());
    }
    Ok(all)
}

#[test]
fn no_two_tables_have_files_that_differ_only_in_case() {
    let long: &str = &"T".repeat(64);
    let tables =
        [("shop", "orders"), ("shop", "Orders"), ("Shop", "orders"), ("shop", "ördérs"), (long, long)];
    let names = tables.map(|(database, table)| file_of(database, table).to_lowercase());

    assert_eq!(names[0], "2-shop.orders.sql");
    assert!(names.iter().all(|name| name.is_ascii() && name.len() <= 143));
    assert_eq!(std::collections::BTreeSet::from(names).len(), tables.len());
}
