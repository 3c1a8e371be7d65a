//! Random elements of a collection, for `SPOP`, `SRANDMEMBER`, `HRANDFIELD` and `ZRANDMEMBER`.

use crate::args::int;
use crate::fail::Fail;
use crate::value::Hashing;
use plait_base::Draws;

/// Maximum number of elements that are drawn with repetition. Otherwise one small command could fill the memory.
const REPEATED_MAX: i64 = 1 << 20;
pub const TOO_MANY: Fail = Fail::new("ERR value is out of range");

/// Parses the requested number of elements. A negative number allows repeated elements.
pub fn count(argument: &[u8]) -> Result<i64, Fail> {
    match int(argument)? {
        i64::MIN => Err(Fail::new(
            "ERR value is out of range, value must between -9223372036854775807 and 9223372036854775807",
        )),
        n if n < -REPEATED_MAX => Err(TOO_MANY),
        n => Ok(n),
    }
}

/// Creates a separate random generator, so that a command can draw numbers while it borrows a value.
pub fn own(draws: &mut Draws) -> Draws {
    Draws::new(draws.next_u64(), "command", 0)
}

/// Draws the random positions to return from a collection of `length` elements.
pub fn positions(draws: &mut Draws, count: i64, length: usize) -> Vec<usize> {
    match usize::try_from(count) {
        Ok(count) => different(draws, count, length).into_iter().collect(),
        Err(_) => (count..0).map(|_| draws.below(length as u64) as usize).collect(),
    }
}

/// Draws `count` distinct positions, or all positions if `length` is less than `count`.
pub fn different(draws: &mut Draws, count: usize, length: usize) -> indexmap::IndexSet<usize, Hashing> {
    let mut chosen = indexmap::IndexSet::default();
    // Floyd's algorithm: each step draws a position from `0..=last`. If that position is already chosen, the step
    // takes `last` instead.
    for last in length.saturating_sub(count)..length {
        let at = draws.below(last as u64 + 1) as usize;
        if !chosen.insert(at) {
            chosen.insert(last);
        }
    }
    chosen
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_position_is_equally_likely() {
        let (mut draws, mut hits) = (Draws::new(1, "test", 0), [0_i32; 10]);
        for _ in 0..10_000 {
            let chosen = different(&mut draws, 3, hits.len());
            assert_eq!(chosen.len(), 3);
            chosen.into_iter().for_each(|at| hits[at] += 1);
        }
        // Each position is expected to be drawn 3000 times, with a standard deviation of 46.
        assert!(hits.iter().all(|n| (n - 3000).abs() < 250), "{hits:?}");
    }

    #[test]
    fn nobody_gets_more_than_there_is() {
        let draws = &mut Draws::new(1, "test", 0);
        let mut all = positions(draws, 99, 5);
        all.sort_unstable();
        assert_eq!(all, [0, 1, 2, 3, 4]);
        assert_eq!(positions(draws, -99, 5).len(), 99);
        assert_eq!(positions(draws, 0, 5), []);
    }
}
