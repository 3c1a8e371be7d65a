//! Executes the requests of the `files-…` workloads with ordinary system calls on a node's mount.
//!
//! Each request runs in its own thread, because a call to a paused node blocks. After any unexpected error,
//! the outcome is unknown.

use plait_load::{Answer, Got};
use std::fs::{self, File};
use std::io::{self, ErrorKind, Read, Write};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tokio::sync::Mutex;
use tokio::task::spawn_blocking;

/// Checks that the files are mounted, and returns the directory in which the workloads work. One thread at a time has
/// `turn`. Otherwise the attempts to reach a paused node would block all threads, and the others would seem down too.
pub async fn open(mount: &Path, turn: &Arc<Mutex<()>>) -> Result<PathBuf, String> {
    let (directory, turn) = (mount.join("var"), turn.clone().lock_owned().await);
    let look = move || {
        let _turn = turn;
        fs::metadata(&directory).map_err(|why| format!("{} is not mounted: {why}", directory.display()))?;
        Ok(directory)
    };
    spawn_blocking(look).await.expect("a system call does not panic")
}

/// The error of a file that could not be opened, and so has not got its content.
#[derive(Debug)]
struct NotWritten(io::Error);

impl std::fmt::Display for NotWritten {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.0.fmt(f)
    }
}

impl std::error::Error for NotWritten {}

pub async fn ask(directory: PathBuf, request: String) -> Answer {
    match spawn_blocking(move || run(&directory, &request))
        .await
        .expect("requests come from our own workloads")
    {
        Ok(text) => {
            let row = text.lines().map(|line| Some(line.to_owned())).collect();
            Answer::Done(Got { rows: vec![row], ..Got::default() })
        }
        Err(why) if why.get_ref().is_some_and(|why| why.is::<NotWritten>()) => {
            Answer::Declined(why.to_string())
        }
        Err(why) => Answer::Lost(why.to_string()),
    }
}

/// Runs a request. Returns the text that was read, `1` for success, or an empty string if the name was not
/// found or already exists.
fn run(directory: &Path, request: &str) -> io::Result<String> {
    // Resolve paths through the open directory, so that they stay on this mount. Otherwise every file would seem
    // to be missing after an unmount.
    let open = File::open(directory)?;
    let short = plait_system::file::ShortPath::to(&open, directory)?;
    let directory = short.path();
    let words: Vec<&str> = request.split(' ').collect();
    let path = directory.join(words[1]);
    let done = |()| "1".to_owned();
    let unless =
        |kind: ErrorKind| move |why: io::Error| if why.kind() == kind { Ok(String::new()) } else { Err(why) };
    match words[..] {
        ["read", _] => fs::read_to_string(path).or_else(unless(ErrorKind::NotFound)),
        ["exists", _] => fs::metadata(path).map(drop).map(done).or_else(unless(ErrorKind::NotFound)),
        ["mkdir", _] => fs::create_dir(path).map(done).or_else(unless(ErrorKind::AlreadyExists)),
        ["rmdir", _] => fs::remove_dir(path).map(done).or_else(unless(ErrorKind::NotFound)),
        ["append", _, line] => append(&path, line).map(done),
        ["replace", _, line] => {
            let new = path.with_extension(line);
            append(&new, line)?;
            fs::rename(new, path).map(done)
        }
        ["read-locked", _] => add(&path, 0),
        ["add-locked", _, n] => add(&path, n.parse().map_err(io::Error::other)?),
        ["clear", prefix] => clear(directory, prefix).map(done),
        ["fresh", _] => {
            fs::remove_dir_all(&path).map(done).or_else(unless(ErrorKind::NotFound))?;
            fs::create_dir(path).map(done)
        }
        ["put", _, name] => {
            let mut file = File::create(path.join(name)).map_err(|why| io::Error::other(NotWritten(why)))?;
            file.write_all(super::files::invoice(name).as_bytes())?;
            file.sync_all().map(done)
        }
        ["all", _] => invoices(&path),
        _ => unreachable!("no workload sends '{request}'"),
    }
}

/// The names of the shop's invoices that have the right content, one on each line.
fn invoices(directory: &Path) -> io::Result<String> {
    let mut names = String::new();
    for entry in fs::read_dir(directory)? {
        let name = entry?.file_name().to_string_lossy().into_owned();
        if fs::read(directory.join(&name))? == super::files::invoice(&name).as_bytes() {
            names += &(name + "\n");
        }
    }
    Ok(names)
}

fn append(path: &Path, line: &str) -> io::Result<()> {
    let mut file = File::options().create(true).append(true).open(path)?;
    file.write_all(format!("{line}\n").as_bytes())?;
    file.sync_all()
}

/// Locks a file and adds `n` to the number stored in the file. Returns the old content.
fn add(path: &Path, n: u64) -> io::Result<String> {
    let mut file = File::options().create(true).truncate(false).read(true).write(true).open(path)?;
    file.lock()?;
    let mut old = String::new();
    file.read_to_string(&mut old)?;
    if n > 0 {
        let sum = n + if old.is_empty() { 0 } else { old.parse::<u64>().map_err(io::Error::other)? };
        file.write_all_at(sum.to_string().as_bytes(), 0)?;
        file.sync_all()?;
    }
    Ok(old)
}

/// Removes the files left by an earlier run of the workload.
fn clear(directory: &Path, prefix: &str) -> io::Result<()> {
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        if entry.file_name().to_string_lossy().starts_with(prefix) {
            let remove = if entry.file_type()?.is_dir() { fs::remove_dir } else { fs::remove_file };
            remove(entry.path())?;
        }
    }
    Ok(())
}
