//! Finds the other programs of Plait.

use crate::fail::{Fail, Res};
use std::path::PathBuf;

/// Finds another program of Plait, which must be in the same directory as this one.
pub fn sibling(name: &str) -> Res<PathBuf> {
    // macOS names the symbolic link through which a program was started.
    let me = std::env::current_exe()
        .map(|path| path.canonicalize().unwrap_or(path))
        .map_err(|e| Fail::unfit("can't tell where plait itself is", e.to_string()))?;
    let beside = me.with_file_name(name);
    if beside.is_file() {
        return Ok(beside);
    }
    Err(Fail::unfit(
        format!("the program {name} is missing"),
        format!("it must be beside plait, and {} does not exist", beside.display()),
    )
    .next("keep all programs of Plait in one directory, as `cargo build --release` and `cargo install` do"))
}
