//! Finds, reads and rewrites the files of scenarios.

use plait_control::fail::{Fail, Res};
use plait_control::text::decode;
use plait_scenario::{BYTES_MAX, Scenario};
use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::path::{Component, Path, PathBuf};

/// The usual folder for findings. They fail on purpose, so it is left out of a folder's scenarios.
pub const FINDINGS: &str = "plait-findings";

fn unreadable(path: &Path, why: impl ToString) -> Fail {
    Fail::usage(format!("can't read {}", path.display()), why.to_string())
}

pub fn unwritable(path: &Path, why: impl ToString) -> Fail {
    Fail::unfit(format!("can't write {}", path.display()), why.to_string())
        .next("choose a place that you may write")
}

fn find_below(folder: &Path, visited: &mut BTreeSet<PathBuf>, found: &mut Vec<PathBuf>) -> io::Result<()> {
    if !visited.insert(folder.canonicalize()?) {
        return Ok(());
    }

    let mut paths = fs::read_dir(folder)?.map(|entry| Ok(entry?.path())).collect::<io::Result<Vec<_>>>()?;
    paths.sort();
    for path in paths {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        if name.starts_with('.') || name == FINDINGS {
            continue;
        }
        if path.is_dir() {
            find_below(&path, visited, found)?;
        } else if path.extension().is_some_and(|extension| extension.eq_ignore_ascii_case("plait")) {
            found.push(path);
        }
    }
    Ok(())
}

/// The named files, and the scenarios below the named folders.
pub fn find(names: &[String]) -> Res<Vec<PathBuf>> {
    let mut found = Vec::new();
    for path in names.iter().map(Path::new) {
        if !path.is_dir() {
            found.push(path.to_owned());
            continue;
        }

        let before = found.len();
        find_below(path, &mut BTreeSet::new(), &mut found)
            .map_err(|why| unreadable(path, why).next("name the files instead"))?;
        if found.len() == before {
            return Err(Fail::usage(
                format!("{} has no scenario", path.display()),
                "no file in it ends with .plait",
            )
            .next("name a file, or another folder"));
        }
    }
    Ok(found)
}

/// A file name for each path. Paths with the same last part get numbers.
pub fn distinct_names(paths: &[PathBuf]) -> Vec<String> {
    let mut names = Vec::new();
    for path in paths {
        let stem = path.file_stem().unwrap_or_default().to_string_lossy();
        let numbered = (2..).map(|number| format!("{stem}-{number}.plait"));
        names
            .extend([format!("{stem}.plait")].into_iter().chain(numbered).find(|name| !names.contains(name)));
    }
    names
}

fn text(path: &Path) -> Res<String> {
    let mut bytes = Vec::new();
    File::open(path).and_then(|file| file.take(BYTES_MAX as u64 + 1).read_to_end(&mut bytes)).map_err(
        |why| unreadable(path, why).next("check its name; that of a SOURCE begins at the scenario's folder"),
    )?;
    if bytes.len() > BYTES_MAX {
        let why = format!("it has more than {} MiB", BYTES_MAX >> 20);
        return Err(unreadable(path, why).next("keep only the tables and rows that the sessions need"));
    }

    decode(&bytes).map_err(|why| unreadable(path, why).next("save it as UTF-8"))
}

/// The file that a `SOURCE` of this scenario names.
pub fn source(scenario: &Path, name: &str) -> PathBuf {
    scenario.with_file_name(name)
}

pub fn parse(path: &Path, contents: &str) -> Res<Scenario> {
    Scenario::parse(&path.to_string_lossy(), contents, &|name| text(&source(path, name)))
}

pub fn read(path: &Path) -> Res<Scenario> {
    parse(path, &text(path)?)
}

/// The way from a folder to a file. Both exist.
pub fn relative(folder: &Path, file: &Path) -> PathBuf {
    let [folder, file] = [folder, file].map(|path| path.canonicalize().unwrap_or_else(|_| path.to_owned()));
    let common = folder.components().zip(file.components()).take_while(|(a, b)| a == b).count();
    let up = folder.components().skip(common).map(|_| Component::ParentDir);
    up.chain(file.components().skip(common)).collect()
}

/// Gives a text the encoding and the line ends of a file's old bytes.
fn encode_like(old: &[u8], text: &str) -> Vec<u8> {
    let text = if old.contains(&b'\r') { text.replace('\n', "\r\n") } else { text.to_owned() };
    let marked = format!("\u{feff}{text}");
    match old {
        [0xff, 0xfe, ..] => marked.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        [0xfe, 0xff, ..] => marked.encode_utf16().flat_map(u16::to_be_bytes).collect(),
        [0xef, 0xbb, 0xbf, ..] => marked.into_bytes(),
        _ => text.into_bytes(),
    }
}

/// Replaces a file whole or not at all, unless somebody has edited it since it had `old_text`.
pub fn rewrite(path: &Path, old_text: &str, new_text: &str) -> Res<()> {
    if new_text.len() > BYTES_MAX {
        let why = format!("with its answers it would have more than {} MiB", BYTES_MAX >> 20);
        return Err(Fail::usage(format!("{} is not updated", path.display()), why).next("select fewer rows"));
    }
    let old = fs::read(path).map_err(|why| unwritable(path, why))?;
    if decode(&old).as_deref() != Ok(old_text) {
        return Err(Fail::state(
            format!("{} is not updated", path.display()),
            "it has changed during the run",
        )
        .next("run the command again"));
    }

    let target = path.canonicalize().map_err(|why| unwritable(path, why))?;
    let draft = target.with_file_name(format!(".plait-update-{}", std::process::id()));
    let mut file = File::create_new(&draft).map_err(|why| unwritable(&draft, why))?;
    let mut replace = || {
        let permissions = File::options().append(true).open(&target)?.metadata()?.permissions();
        file.set_permissions(permissions)?;
        file.write_all(&encode_like(&old, new_text))?;
        file.sync_all()?;
        fs::rename(&draft, &target)
    };
    replace().map_err(|why| {
        let _ = fs::remove_file(&draft);
        unwritable(path, why)
    })
}
