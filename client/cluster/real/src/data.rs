//! The data of the real servers on a node's disk.

use crate::galera::position;
use plait_supervisor::fail::{Fail, Res};
use plait_supervisor::home::Place;
use plait_supervisor::slot::Slot;
use std::path::PathBuf;

/// The directory that has one directory for each real server of a node.
pub fn dir(place: &Place, slot: Slot) -> PathBuf {
    place.real().join(slot.to_string())
}

/// The reason why the loss of these nodes' data may lose writes that a real server has confirmed. `None` if it can't.
pub fn risk_of_losing(place: &Place, slots: &[Slot]) -> Option<String> {
    if let Some(why) = crate::gluster::risk_of_losing(place, slots) {
        return Some(why);
    }
    let slot = position::only_member(place).filter(|slot| slots.contains(slot))?;
    Some(format!(
        "{slot} was the last member of the Galera cluster, and may have the only copy of its newest writes"
    ))
}

/// Renames the directory of a node's servers, which must not run. Returns its new name, or `None` if there was none.
pub fn put_aside(place: &Place, slot: Slot) -> Res<Option<String>> {
    let dir = dir(place, slot);
    if !dir.exists() {
        return Ok(None);
    }
    let mut names = (1..).map(|n| place.real().join(format!("{slot}.aside-{n}")));
    let aside = names.find(|aside| !aside.exists()).expect("some name is free");
    std::fs::rename(&dir, &aside).map_err(|e| Fail::file("rename", &dir, &e))?;
    Ok(Some(aside.display().to_string()))
}
