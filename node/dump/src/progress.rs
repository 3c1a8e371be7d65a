//! Prints how far the current phase has come, if `plait backup` asks for that. The result stays the last line.

use plait_proto::meter::{BACKUP_PREFIX, BACKUP_VARIABLE, Meter};
use std::cell::RefCell;
use std::io::Write;

struct Phase {
    what: &'static str,
    meter: Meter,
    done: u64,
    total: u64,
}

thread_local! {
    static PHASE: RefCell<Option<Phase>> = const { RefCell::new(None) };
}

/// The size of the node's state as the caller knows it; `None` if it wants no progress.
pub fn state_bytes() -> Option<u64> {
    std::env::var(BACKUP_VARIABLE).ok()?.parse().ok()
}

pub fn begin(what: &'static str, total: u64) {
    PHASE.set(state_bytes().filter(|_| total > 0).map(|_| Phase {
        what,
        meter: Meter::from(0),
        done: 0,
        total,
    }));
}

pub fn add(amount: u64) {
    PHASE.with_borrow_mut(|phase| {
        let Some(Phase { what, meter, done, total }) = phase else { return };
        *done += amount;
        if let Some(words) = meter.report(*done, *total) {
            // The work goes on without a reader.
            let _ = writeln!(std::io::stdout(), "{BACKUP_PREFIX}{what}: {words}");
        }
    });
}

/// Shows why the work does not advance.
pub fn say(words: &str) {
    if state_bytes().is_some() {
        let _ = writeln!(std::io::stdout(), "{BACKUP_PREFIX}{}", words.replace('\n', " "));
    }
}

/// The size of the files in a directory.
pub fn bytes_in(dir: &std::path::Path) -> u64 {
    let files = std::fs::read_dir(dir).into_iter().flatten().flatten();
    files.flat_map(|file| file.metadata()).map(|it| it.len()).sum()
}
