//! No write skew: at least one person in each pair is on duty, and no hall has two guests.
//!
//! Why it must hold: a transaction reads both rows of a pair before it takes a person off duty. It reads the
//! whole hall before it adds a guest. These reads use `FOR UPDATE` or SERIALIZABLE, so they are certified. If
//! two transactions read the same state and write different rows, the second transaction is refused. Serial
//! execution preserves both rules, so the rules hold in every snapshot.

use plait_base::Slot;

pub fn duty(slot: Slot, pair: i64, on: &[i64]) -> Result<(), String> {
    match on {
        [a, b] if a + b >= 1 => Ok(()),
        [_, _] => Err(format!("a read on {slot} finds nobody of pair {pair} on duty")),
        _ => Err(format!("a read on {slot} finds {} of the 2 rows of pair {pair}", on.len())),
    }
}

pub fn hall(slot: Slot, hall: i64, guests: &[i64]) -> Result<(), String> {
    match guests {
        [] | [_] => Ok(()),
        _ => Err(format!("a read on {slot} finds {} guests in hall {hall}: {guests:?}", guests.len())),
    }
}
