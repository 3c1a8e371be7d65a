//! Decides which server begins the Galera cluster when none runs, by the steps of Galera's manual on crash recovery.
//!
//! Invariant: a server begins the cluster only if it was the last member, or if the positions of all three are known
//! and none is higher than its own. So no confirmed write is lost.

use crate::keeper::text_of;
use plait_supervisor::fail::Res;
use plait_supervisor::home::{self, Place};
use plait_supervisor::slot::Slot;
use std::path::{Path, PathBuf};

const STATE: &str = "data/grastate.dat";
/// The file with the position that InnoDB has recovered after a crash. It is removed when the server starts.
pub const RECOVERED: &str = "recovered";
const NO_HISTORY: &str = "00000000-0000-0000-0000-000000000000";

/// The state of one server's files.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Copy {
    Empty,
    /// The server has crashed or runs. Only its own recovery can tell the position.
    Unknown,
    At(Position),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Position {
    /// The id of the cluster's history.
    pub uuid: String,
    pub seqno: i64,
    /// False if the server has ended during a change of the schema, or a state transfer.
    pub is_whole: bool,
    /// True if the server was the only member of the Primary component.
    pub was_last: bool,
}

pub fn dir(place: &Place, slot: Slot) -> PathBuf {
    crate::data::dir(place, slot).join("galera")
}

fn field<'a>(state: &'a str, name: &str) -> Option<&'a str> {
    state.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':')).map(str::trim)
}

fn is_whole(state: &str) -> bool {
    field(state, "uuid").is_some_and(|uuid| uuid != NO_HISTORY)
}

fn was_last(state: &str) -> bool {
    is_whole(state) && field(state, "safe_to_bootstrap") == Some("1")
}

/// True if Galera itself trusts the files in this directory.
pub fn is_trusted(dir: &Path) -> bool {
    is_whole(&text_of(&dir.join(STATE)))
}

/// The server that is or was the only member of the Primary component.
pub fn only_member(place: &Place) -> Option<Slot> {
    Slot::ALL.into_iter().find(|slot| was_last(&text_of(&dir(place, *slot).join(STATE))))
}

/// True if the server may be the only member of the Primary component. Unlike [`only_member`], this also holds while it
/// changes the schema.
pub fn may_be_alone(place: &Place, slot: Slot) -> bool {
    field(&text_of(&dir(place, slot).join(STATE)), "safe_to_bootstrap") == Some("1")
}

impl Copy {
    pub fn of(dir: &Path) -> Copy {
        // The script of a state transfer leaves the second file if it is killed. The donor has newer data then.
        if !dir.join("data/mysql").exists() || dir.join("data/sst_in_progress").exists() {
            return Copy::Empty;
        }
        Copy::read(&text_of(&dir.join(STATE)), &text_of(&dir.join(RECOVERED)))
    }

    /// `state` is the text of `grastate.dat`, and `recovered` is `UUID:SEQNO` or empty.
    fn read(state: &str, recovered: &str) -> Copy {
        let saved = field(state, "uuid").zip(field(state, "seqno")).filter(|(_, seqno)| *seqno != "-1");
        let found = if state.is_empty() { Some((NO_HISTORY, "-1")) } else { saved };
        let position = |(uuid, seqno): (&str, &str)| {
            let seqno = seqno.split(',').next()?.parse().ok()?;
            Some(Position {
                uuid: uuid.to_owned(),
                seqno,
                is_whole: is_whole(state),
                was_last: was_last(state),
            })
        };
        found.or(recovered.trim().split_once(':')).and_then(position).map_or(Copy::Unknown, Copy::At)
    }
}

/// The position from which this server may begin the cluster, or else the servers for which it must wait.
pub fn may_begin(copies: &[Copy; 3], slot: Slot) -> Result<&Position, Vec<Slot>> {
    let own = if let Copy::At(own) = &copies[slot.at()] { Some(own) } else { None };
    let may_be_newer = |other: &Slot| match (&copies[other.at()], own) {
        (Copy::Empty, _) => false,
        (Copy::At(other), Some(own)) => (other.seqno, other.is_whole) > (own.seqno, own.is_whole),
        _ => true,
    };
    let awaited: Vec<Slot> = slot.others().filter(may_be_newer).collect();
    own.filter(|own| own.was_last || awaited.is_empty()).ok_or(awaited)
}

/// Lets one server begin the cluster at this position, and no other one. None may run.
pub fn appoint(place: &Place, slot: Slot, Position { uuid, seqno, .. }: &Position) -> Res<()> {
    for other in Slot::ALL {
        // With this file, Galera would restore the last Primary component beside the new one.
        home::remove(&dir(place, other).join("data/gvwstate.dat"))?;
        let path = dir(place, other).join(STATE);
        let state = text_of(&path);
        if other == slot {
            let state = format!("# GALERA saved state\nversion: 2.1\nuuid:    {uuid}\nseqno:   {seqno}\n");
            home::replace(&path, &(state + "safe_to_bootstrap: 1\n"))?;
        } else if was_last(&state) {
            home::replace(&path, &state.replace("safe_to_bootstrap: 1", "safe_to_bootstrap: 0"))?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn copy(uuid: &str, seqno: i64, last: u8, recovered: &str) -> Copy {
        Copy::read(
            &format!("version: 2.1\nuuid:    {uuid}\nseqno:   {seqno}\nsafe_to_bootstrap: {last}\n"),
            recovered,
        )
    }

    fn beginners(copies: [Copy; 3]) -> Vec<u8> {
        Slot::ALL.into_iter().filter(|slot| may_begin(&copies, *slot).is_ok()).map(Slot::get).collect()
    }

    #[test]
    fn only_a_copy_that_is_surely_the_newest_begins() {
        let (stopped, crashed) = (|seqno| copy("a", seqno, 0, ""), |found| copy("a", -1, 0, found));
        assert_eq!(beginners([stopped(5), stopped(7), stopped(6)]), [2]);
        assert_eq!(beginners([stopped(5), stopped(7), crashed("")]), [0; 0]);
        assert_eq!(beginners([stopped(5), stopped(7), crashed("a:8,0-0-0\n")]), [3]);
        assert_eq!(beginners([crashed(""), copy("a", -1, 1, "a:9"), crashed("")]), [2]);
        assert_eq!(beginners([Copy::Empty, stopped(7), stopped(7)]), [2, 3]);
        assert_eq!(beginners([Copy::read("", ""), Copy::Empty, Copy::Empty]), [1]);
    }

    #[test]
    fn a_half_finished_copy_is_never_taken_for_the_last_member() {
        let half = copy(NO_HISTORY, -1, 1, "a:7");
        assert_eq!(beginners([half.clone(), copy("a", 7, 0, ""), Copy::Empty]), [2]);
        assert_eq!(beginners([half, Copy::Unknown, Copy::Empty]), [0; 0]);
    }
}
