//! Converts the data of a stopped cluster from an old disk format to the current one.
//!
//! This crate is the only place that knows formats which a node can't open ([`plait_base::FORMATS`]). So far that
//! is format 3. The three nodes are converted together: the newest log among them is applied to its end
//! (`format3`), and each node gets the resulting state as a checkpoint, with an empty log (`fresh`).
//! Invariant: the old files are never changed or removed. They are moved only when the new files of all nodes
//! were read back, and the process may be killed at any point (`stage`).
//! Left to others: stopping and starting nodes, which `plait up` does.

mod command;
mod format3;
mod fresh;
mod stage;
mod survey;
#[cfg(test)]
mod tests;

pub use command::run;
pub use fresh::Fresh;

use plait_base::Slot;
use plait_host::config::Config;
use stage::{NodeDir, Progress};
use std::path::{Path, PathBuf};
use survey::Need;

/// Why a cluster was not converted. Its old files are whole in each case.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("{}: {why}", path.display())]
    Disk { path: PathBuf, why: String },
    /// Fewer than two nodes have a readable log, so confirmed writes may be missing.
    #[error("{0}")]
    NoMajority(String),
    /// The old files can't be read, or do not fit each other.
    #[error("{0}")]
    Unusable(String),
    /// The new files do not hold the state that was written to them.
    #[error("{0}")]
    Differs(String),
}

impl Error {
    /// Makes the error for a failed operation on `path`.
    fn at<E: ToString>(path: &Path) -> impl Fn(E) -> Error + '_ {
        |why| Error::Disk { path: path.to_owned(), why: why.to_string() }
    }
}

/// Converts the directories, or continues an interrupted conversion. The caller holds their locks. `config` is
/// the configuration of any node. With `accept_loss`, one readable node is enough.
fn upgrade(config: &Config, dirs: &[NodeDir; 3], accept_loss: bool, progress: Progress) -> Result<(), Error> {
    let found = survey::all(dirs)?;
    match survey::need(&found) {
        Need::Nothing => return Ok(()),
        Need::Mixed => return Err(Error::Unusable(survey::mixed(&found))),
        Need::Finish => {}
        Need::Convert => {
            if let Err(error) = convert(config, dirs, accept_loss, progress) {
                // The disk may be full, so the unfinished files must not stay. The first error is the one to report.
                dirs.iter().for_each(|dir| drop(dir.discard(progress)));
                return Err(error);
            }
            dirs.iter().try_for_each(|dir| dir.mark_verified(progress))?;
            dirs.iter().try_for_each(|dir| dir.seal(progress))?;
        }
    }
    for dir in dirs {
        if let Some(kept) = dir.finish(progress)? {
            progress(Some(&format!("{}'s old files are kept in {}", dir.slot, kept.display())));
        }
    }
    Ok(())
}

/// Reads the old state, and writes and verifies the new files of each node beside its old ones.
fn convert(config: &Config, dirs: &[NodeDir; 3], accept_loss: bool, progress: Progress) -> Result<(), Error> {
    for dir in dirs {
        dir.discard(progress)?;
        dir.begin(progress)?;
    }
    let state = format3::read(config, dirs, accept_loss, progress)?;
    let tables = state.store.tables(state.store.applied());
    let rows: u64 = tables.iter().map(|table| state.store.rows_about(table.id)).sum();
    progress(Some(&format!("found {} tables and views with {rows} rows", tables.len())));
    let mut fresh = fresh::Fresh::new(state);
    for (slot, dir) in Slot::ALL.into_iter().zip(dirs) {
        let config = Config { slot, data_dir: dir.new_files(), ..config.clone() };
        fresh.write(&config, progress)?;
        fresh.verify(&config)?;
        progress(Some(&format!("wrote {slot}'s new files, and read them back")));
    }
    Ok(())
}
