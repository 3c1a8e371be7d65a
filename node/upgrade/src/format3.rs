//! Reads the state of a cluster of format 3, which has SQL only (commit 1ae9333).
//!
//! A confirmed write is in the logs of two nodes. So among any two logs, the one whose last entry is newer (by
//! term, then index) has all confirmed writes. It is applied to its end, as its node would do after winning an
//! election. Entries that were not committed yet had an unknown outcome, so they may take effect.
//! Source: Ongaro, "Consensus: Bridging Theory and Practice", section 3.6.1.

mod cast;
mod checkpoint;
mod log;
mod outcome;
mod replay;

use crate::Error;
use crate::stage::{NodeDir, Progress};
use checkpoint::Checkpoint;
use log::Log;
use plait_base::{Index, Slot, Term};
use plait_consensus::Verdicts;
use plait_host::config::Config;
use plait_store::Store;

pub const FORMAT: u16 = 3;
/// Number of bytes before the checksum of an identity file, and of a segment's head.
pub const IDENTITY_SUMMED_BYTES: usize = 35;
pub const HEAD_SUMMED_BYTES: usize = 56;

/// The replicated state after the entry at `index`.
pub struct State {
    pub index: Index,
    pub term: Term,
    pub store: Store,
    /// The duplicate table.
    verdicts: Verdicts,
    /// Id of the next table that is created.
    next_table: u32,
}

/// Reads the newest state that the nodes have. With `accept_loss`, one readable log is enough.
pub fn read(
    config: &Config,
    dirs: &[NodeDir; 3],
    accept_loss: bool,
    progress: Progress,
) -> Result<State, Error> {
    let (slot, log) = newest_log(config, dirs, accept_loss, progress)?;
    let mut state = newest_checkpoint(config, dirs, &log, progress)?;
    let entries = log.after(state.index, state.term);
    replay::apply(&mut state, entries).map_err(|why| {
        Error::Unusable(format!(
            "{why}. Let the old release write a checkpoint: start it with `plait up --set \
             limits.checkpoint_log_bytes=1`, wait until `plait events` shows checkpoint_done, and run `plait down`"
        ))
    })?;
    progress(Some(&format!("applied {} entries of {slot}'s log", entries.len())));
    Ok(state)
}

/// Returns the log that has all confirmed writes, extended by older entries that other nodes still have.
fn newest_log(
    config: &Config,
    dirs: &[NodeDir; 3],
    accept_loss: bool,
    progress: Progress,
) -> Result<(Slot, Log), Error> {
    let (mut logs, mut told) = (Vec::new(), Vec::new());
    for dir in dirs {
        let line = match log::read(dir, config.cluster)? {
            Ok(log) => {
                let (term, index) = log.end();
                logs.push((dir.slot, log));
                format!("{}'s log ends at entry {} of term {}", dir.slot, index.0, term.0)
            }
            Err(why) => format!("{} can't be used: {why}", dir.slot),
        };
        progress(Some(&line));
        told.push(line);
    }
    logs.sort_by_key(|(slot, log)| (log.end(), std::cmp::Reverse(*slot)));
    let Some((slot, mut newest)) = logs.pop() else { return Err(Error::Unusable(told.join("; "))) };
    if logs.is_empty() && !accept_loss {
        let told = told.join("; ");
        return Err(Error::NoMajority(format!("{told}. One node alone may lack acknowledged writes")));
    }
    for (other, log) in logs {
        if !newest.has_committed_of(&log) {
            return Err(Error::Unusable(format!(
                "the logs of {slot} and {other} contradict each other; the directories are from different times, \
                 so restore all three from one time"
            )));
        }
        newest.extend_back(log);
    }
    Ok((slot, newest))
}

/// Returns the newest readable state from which `log` goes on. Any node's checkpoint will do, because a checkpoint
/// holds only committed entries.
fn newest_checkpoint(
    config: &Config,
    dirs: &[NodeDir; 3],
    log: &Log,
    progress: Progress,
) -> Result<State, Error> {
    let mut found = Vec::new();
    for dir in dirs {
        // A checkpoint does not name its cluster. The files beside it do.
        if log::is_of(dir, config.cluster)? {
            found.extend(Checkpoint::all(dir, progress).into_iter().map(|checkpoint| (dir, checkpoint)));
        }
    }
    found.retain(|(_, checkpoint)| checkpoint.index >= log.base.0);
    found.sort_by_key(|(_, checkpoint)| std::cmp::Reverse(checkpoint.index));
    for (dir, checkpoint) in found {
        let name = format!("{}'s checkpoint at entry {}", dir.slot, checkpoint.index.0);
        match checkpoint.load(dir, config, progress)? {
            Ok(state) => {
                progress(Some(&format!("read {name}")));
                return Ok(state);
            }
            Err(why) => progress(Some(&format!("{name} can't be used: {why}"))),
        }
    }
    if log.base.0 > Index::ZERO {
        return Err(Error::Unusable(format!(
            "the logs begin after entry {}, and no checkpoint that reaches so far can be read; restore a node's \
             directory from a backup",
            log.base.0.0
        )));
    }
    let store = Store::new(config.limits.store.clone(), config.seed(), plait_sql::compile_check);
    Ok(State { index: Index::ZERO, term: Term::ZERO, store, verdicts: Verdicts::default(), next_table: 1 })
}
