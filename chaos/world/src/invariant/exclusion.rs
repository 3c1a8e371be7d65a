//! Of two committed transactions with conflicting locks, the later one has seen the writes of the earlier one.
//!
//! Why it must hold in the workload `bookings`, under any fault: each transaction takes its lock before its first plain read,
//! and certification refuses it if another holder commits while it has that lock.

/// A committed booking, with the numbers of the bookings that its transaction has counted under its lock.
#[derive(Debug, Clone, Copy)]
pub struct Booking {
    pub id: i64,
    pub is_exclusive: bool,
    pub seen_exclusive: i64,
    pub seen_shared: i64,
}

/// Checks that the bookings of one event were made in turns: each exclusive one alone, and shared ones between them.
pub fn in_turns(bookings: &[Booking]) -> Result<(), String> {
    let (mut exclusive, shared): (Vec<&Booking>, Vec<&Booking>) =
        bookings.iter().partition(|it| it.is_exclusive);
    exclusive.sort_by_key(|it| it.seen_exclusive);

    for (turn, booking) in (0..).zip(exclusive) {
        let shared_before = shared.iter().filter(|it| it.seen_exclusive <= turn).count() as i64;
        if (booking.seen_exclusive, booking.seen_shared) != (turn, shared_before) {
            return Err(format!(
                "transaction {} has counted {} bookings under its exclusive lock, but {} other holders have not seen its own",
                booking.id,
                booking.seen_exclusive + booking.seen_shared,
                turn + shared_before,
            ));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(bookings: &[(bool, i64, i64)]) -> Result<(), String> {
        let booking = |&(is_exclusive, seen_exclusive, seen_shared)| Booking {
            id: 1,
            is_exclusive,
            seen_exclusive,
            seen_shared,
        };
        in_turns(&bookings.iter().map(booking).collect::<Vec<_>>())
    }

    #[test]
    fn only_shared_holders_may_miss_each_other() {
        assert_eq!(check(&[(true, 0, 0), (false, 1, 0), (false, 1, 0), (true, 1, 2)]), Ok(()));
        assert!(check(&[(true, 0, 0), (true, 0, 0)]).is_err());
        assert!(check(&[(true, 0, 0), (false, 0, 0)]).is_err());
    }
}
