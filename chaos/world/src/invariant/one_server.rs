//! What has committed on three nodes, one server could have committed.
//!
//! Why it must hold under any fault. A search waits for the open writes of other nodes, or the log refuses those. A reader
//! checks its own locks before it ends. And the log changes no definition of a table that another session has locked.

use std::collections::BTreeMap;

/// The committed transactions that have entered each room. Each has its own bit, and the bits that it has found there.
#[derive(Default)]
pub struct Rooms(BTreeMap<u64, Vec<(i64, i64)>>);

impl Rooms {
    /// Checks that of two who have entered a room, and have then searched it with a lock, at least one has found the other.
    pub fn entered(&mut self, room: u64, own: i64, found: i64) -> Result<(), String> {
        let earlier = self.0.entry(room).or_default();
        let missed = earlier.iter().find(|(other, theirs)| found & other == 0 && theirs & own == 0).copied();
        earlier.push((own, found));

        missed.map_or(Ok(()), |(other, _)| {
            Err(format!("guests {other} and {own} have entered room {room} and searched it, and neither has found the other"))
        })
    }
}

/// Checks two values that a committed transaction has read under its locks. Others only change both at once.
pub fn equal(what: &str, first: i64, second: i64) -> Result<(), String> {
    if first == second {
        Ok(())
    } else {
        Err(format!("a transaction has read {first} and then {second} from {what}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_of_two_guests_must_find_the_other() {
        let mut rooms = Rooms::default();
        assert_eq!(rooms.entered(7, 1, 1), Ok(()));
        assert_eq!(rooms.entered(8, 2, 2), Ok(()));
        assert_eq!(rooms.entered(7, 2, 3), Ok(()));
        assert!(rooms.entered(7, 4, 6).is_err());
    }
}
