//! Renames and exchanges directories durably, also on file systems that lack the flags of `renameat2`.

use plait_control::fail::{Fail, Res};
use rustix::fs::{CWD, RenameFlags, renameat_with};
use rustix::io::Errno;
use std::path::{Path, PathBuf};
use std::{fs, io};

fn sync_parent(path: &Path) -> io::Result<()> {
    fs::File::open(path.parent().unwrap_or(path))?.sync_all()
}

/// A plain rename that replaces nothing. The caller's lock keeps other commands away between the look and the rename.
fn move_to_free_name(from: &Path, to: &Path) -> io::Result<()> {
    if to.symlink_metadata().is_ok() {
        return Err(io::ErrorKind::AlreadyExists.into());
    }
    fs::rename(from, to)?;
    sync_parent(to).and_then(|()| sync_parent(from))
}

/// The name that `first` has during an exchange in three steps.
fn parked(first: &Path) -> PathBuf {
    first.with_added_extension("parked")
}

fn exchange_in_steps(first: &Path, second: &Path) -> io::Result<()> {
    move_to_free_name(first, &parked(first))?;
    move_to_free_name(second, first)?;
    move_to_free_name(&parked(first), second)
}

/// `how` is `NOREPLACE` or `EXCHANGE`.
pub(crate) fn rename(from: &Path, to: &Path, how: RenameFlags) -> Res<()> {
    let renamed = match renameat_with(CWD, from, CWD, to, how) {
        Ok(()) => sync_parent(to).and_then(|()| sync_parent(from)),
        Err(Errno::INVAL | Errno::NOSYS | Errno::OPNOTSUPP) if how == RenameFlags::EXCHANGE => {
            exchange_in_steps(from, to)
        }
        Err(Errno::INVAL | Errno::NOSYS | Errno::OPNOTSUPP) => move_to_free_name(from, to),
        Err(error) => Err(error.into()),
    };
    renamed.map_err(|error| Fail::file("move a cluster to", to, &error))
}

/// Ends an exchange in steps that was interrupted. It is then either not begun, or done.
pub(crate) fn mend_exchange(first: &Path, second: &Path) -> Res<()> {
    let Some(free) = [first, second].into_iter().find(|name| !name.exists() && parked(first).exists()) else {
        return Ok(());
    };
    move_to_free_name(&parked(first), free).map_err(|error| Fail::file("move a cluster to", free, &error))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_exchange_in_steps_loses_neither_side_wherever_it_ends() {
        let scratch = tempfile::tempdir().unwrap();
        let dir = scratch.path().join("exchange");
        let (first, second) = (dir.join("first"), dir.join("second"));
        let steps = [
            (first.clone(), parked(&first)),
            (second.clone(), first.clone()),
            (parked(&first), second.clone()),
        ];
        let contents = || [&first, &second].map(|path| fs::read_to_string(path).expect("it is there"));
        fs::create_dir_all(&dir).expect("a directory");

        for (done, wanted) in [["1", "2"], ["1", "2"], ["2", "1"], ["2", "1"]].into_iter().enumerate() {
            fs::write(&first, "1").and_then(|()| fs::write(&second, "2")).expect("two files");
            steps[..done].iter().for_each(|(from, to)| move_to_free_name(from, to).expect("a step"));
            mend_exchange(&first, &second).expect("it is mended");
            assert_eq!(contents(), wanted, "after {done} steps");
        }

        exchange_in_steps(&first, &second).expect("it is exchanged");
        assert_eq!(contents(), ["1", "2"]);
        assert!(move_to_free_name(&first, &second).is_err());
    }
}
