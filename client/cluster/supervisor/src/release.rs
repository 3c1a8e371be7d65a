//! A node's program, if a rotation has given it another one than the `plait-node` beside `plait`.
//!
//! The choice is a file in the run directory, so it also holds for a restart after a crash, and for a new supervisor.

use crate::fail::Res;
use crate::home::{self, Place};
use crate::slot::Slot;
use std::path::{Path, PathBuf};

fn file(place: &Place, slot: Slot) -> PathBuf {
    place.run().join(format!("{slot}.program"))
}

pub fn of(place: &Place, slot: Slot) -> Option<PathBuf> {
    serde_json::from_slice(&std::fs::read(file(place, slot)).ok()?).ok()
}

/// Sets the program for a node's next start. `None` is the usual one.
pub fn set(place: &Place, slot: Slot, program: Option<&Path>) -> Res<()> {
    let file = file(place, slot);
    match program {
        Some(program) => home::replace(&file, &serde_json::json!(program).to_string()),
        None => home::remove(&file),
    }
}
