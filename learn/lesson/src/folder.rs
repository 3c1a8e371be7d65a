//! Finds labs and reads their folders: the built-in ones, and those of an instructor.

use crate::lab::{Lab, Plan};
use crate::rules;
use plait_words::fail::{Fail, Res, nearest};
use plait_words::text::{decode, line_at, toml_error};
use std::collections::BTreeMap;
use std::io::Read;
use std::path::{Path, PathBuf};

/// The files of a folder, by name.
pub(crate) type Files = BTreeMap<String, Vec<u8>>;
type Included = &'static [(&'static str, &'static [u8])];
const BUILT_IN: &[(&str, Included)] = include!(concat!(env!("OUT_DIR"), "/built_in.rs"));

/// Bounds on a lab's folder: the number of files, the size of `lab.toml` and `text.md`, and the size of other files.
const FILES_MAX: usize = 64;
const TEXT_BYTES_MAX: usize = 64 << 10;
const FILE_BYTES_MAX: usize = 4 << 20;

/// The labs of [`every`] that run on a real cluster.
pub fn all(more: Option<&Path>) -> Res<Vec<Lab>> {
    Ok(every(more)?.into_iter().filter(|lab| !lab.needs_playground()).collect())
}

/// All labs: the built-in ones, then those in the directory `more`. That is one lab's folder, or holds such folders.
pub fn every(more: Option<&Path>) -> Res<Vec<Lab>> {
    let built_in = built_in("lab.toml").map(|(id, files)| parse(id, Path::new(id), files));
    let mut labs = built_in.collect::<Res<Vec<Lab>>>()?;
    let Some(dir) = more else { return Ok(labs) };
    let folders = folders_with("lab.toml", dir)?;
    if folders.is_empty() && folders_with(crate::assignment::FILE, dir)?.is_empty() {
        return Err(Fail::usage(
            format!("{} has no lab", dir.display()),
            "a lab is a folder with lab.toml and text.md",
        )
        .next("name such a folder, or the directory that holds them"));
    }
    for lab in folders.iter().map(|folder| read(folder, None)) {
        let lab = lab?;
        labs.retain(|known| known.id != lab.id);
        labs.push(lab);
    }
    Ok(labs)
}

/// The built-in folders that have a file of this name.
pub(crate) fn built_in(file: &str) -> impl Iterator<Item = (&'static str, Files)> {
    let owned = |(name, bytes): &(&str, &[u8])| ((*name).to_owned(), bytes.to_vec());
    let all = BUILT_IN.iter().map(move |(id, files)| (*id, Files::from_iter(files.iter().map(owned))));
    all.filter(move |(_, files)| files.contains_key(file))
}

/// This directory if it has a file of this name, or else its folders that have one.
pub(crate) fn folders_with(file: &str, dir: &Path) -> Res<Vec<PathBuf>> {
    let mut folders = if dir.join(file).exists() { vec![dir.to_owned()] } else { entries(dir)? };
    folders.retain(|folder| folder.join(file).exists());
    Ok(folders)
}

/// Finds a lab by its number, its id, its id without the number, or the path of its folder.
pub fn find(name: &str, more: Option<&Path>) -> Res<Lab> {
    let path = Path::new(name);
    if name.contains('/') || name == "." {
        return read(if path.ends_with("lab.toml") { path.parent().unwrap_or(path) } else { path }, None);
    }
    let labs = every(more)?;
    match labs.iter().rfind(|lab| lab.is_named(name)) {
        Some(lab) => Ok(lab.clone()),
        None if path.join("lab.toml").exists() => read(path, None),
        None => {
            let fail = Fail::usage(
                format!("there is no lab '{name}'"),
                "a lab is named by its number, its id or its folder",
            );
            let near =
                nearest(name, labs.iter().map(Lab::short_id)).map(|near| format!("did you mean {near}?"));
            Err(near.into_iter().fold(fail, Fail::next).next("list them: plait lab ls"))
        }
    }
}

/// The entries of a directory, sorted, without hidden ones.
fn entries(dir: &Path) -> Res<Vec<PathBuf>> {
    let listed = std::fs::read_dir(dir).map_err(|e| unreadable(dir, e.to_string()))?;
    let shown = listed.flatten().filter(|entry| !entry.file_name().to_string_lossy().starts_with('.'));
    let mut paths: Vec<PathBuf> = shown.map(|entry| entry.path()).collect();
    paths.sort();
    Ok(paths)
}

fn unreadable(path: &Path, why: String) -> Fail {
    Fail::usage(format!("{} can't be read as a lab", path.display()), why)
        .next("docs/learn/writing-labs.md describes a lab's folder")
}

/// Reads a folder. The lab's id is `id`, or else the folder's name. Folders inside it are ignored.
pub fn read(dir: &Path, id: Option<&str>) -> Res<Lab> {
    let files = files_in(dir)?;
    let named = id.map_or_else(|| Path::new(".").join(dir).display().to_string(), str::to_owned);
    Ok(Lab { named, ..parse(id.unwrap_or(&name_of(dir)?), dir, files)? })
}

pub(crate) fn name_of(dir: &Path) -> Res<String> {
    let whole = dir.canonicalize().map_err(|e| unreadable(dir, e.to_string()))?;
    Ok(whole.file_name().unwrap_or_default().to_string_lossy().into_owned())
}

pub(crate) fn files_in(dir: &Path) -> Res<Files> {
    let paths: Vec<PathBuf> = entries(dir)?.into_iter().filter(|path| path.is_file()).collect();
    if paths.len() > FILES_MAX {
        return Err(unreadable(
            dir,
            format!("it has {} files, and a lab has at most {FILES_MAX}", paths.len()),
        ));
    }
    let name = |path: &Path| path.file_name().unwrap_or_default().to_string_lossy().into_owned();
    let mut files = BTreeMap::new();
    for path in paths {
        let mut bytes = Vec::new();
        let read = std::fs::File::open(&path)
            .and_then(|file| file.take(FILE_BYTES_MAX as u64 + 1).read_to_end(&mut bytes));
        if read.map_err(|e| unreadable(&path, e.to_string()))? > FILE_BYTES_MAX {
            return Err(unreadable(
                &path,
                format!("a file of a lab has at most {} MiB", FILE_BYTES_MAX >> 20),
            ));
        }
        files.insert(name(&path), bytes);
    }
    Ok(files)
}

fn wrong(id: &str, path: &Path, line: usize, why: &str) -> Fail {
    Fail::usage(format!("the lab '{id}' can't be used"), format!("{}, line {line}: {why}", path.display()))
        .next("correct that line; docs/learn/writing-labs.md describes the format")
}

pub(crate) fn text_of(id: &str, dir: &Path, files: &Files, file: &str) -> Res<String> {
    match files.get(file) {
        None => Err(unreadable(dir, format!("it has no {file}"))),
        Some(bytes) if bytes.len() > TEXT_BYTES_MAX => {
            Err(unreadable(&dir.join(file), format!("it has more than {} KiB", TEXT_BYTES_MAX >> 10)))
        }
        Some(bytes) => decode(bytes).map_err(|fault| {
            wrong(id, &dir.join(file), fault.line, &format!("this {}; save the file as UTF-8", fault.why))
        }),
    }
}

pub(crate) fn from_toml<T: serde::de::DeserializeOwned>(id: &str, path: &Path, source: &str) -> Res<T> {
    toml::from_str(source).map_err(|e| {
        let (number, line) = line_at(source, e.span().map_or(0, |span| span.start));
        wrong(id, path, number, &toml_error(e.message(), line))
    })
}

pub fn parse(id: &str, dir: &Path, files: BTreeMap<String, Vec<u8>>) -> Res<Lab> {
    let source = text_of(id, dir, &files, "lab.toml")?;
    let text = text_of(id, dir, &files, "text.md")?;

    let path = dir.join("lab.toml");
    let plan: Plan = from_toml(id, &path, &source)?;
    rules::check(&plan).map_err(|(byte, why)| wrong(id, &path, line_at(&source, byte).0, &why))?;
    Ok(Lab {
        id: id.to_owned(),
        text: text.trim().to_owned(),
        files,
        plan,
        named: id.to_owned(),
        is_real: false,
    })
}
