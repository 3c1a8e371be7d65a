//! The headroom of the disks decides which changes may enter the log. See `docs/decisions/0027-disk.md`.
//!
//! *Headroom* is the space that a node has left once two checkpoints of its data and the files' contents are stored. It
//! belongs to the log. The services admit a change by the headroom that a majority of the nodes has.
//! Invariant: a small removal is always admitted, so a full cluster can be emptied.

/// A change of one byte may take so many on each disk: in the log, and in both checkpoints.
const COPIES: u64 = 3;
/// One operation may have one such part of the headroom, because the log can't be cut inside it.
const OPERATION_PARTS: u64 = 8;
/// A change of one such part of the reserve is small.
const SMALL_PARTS: u64 = 48;

/// The effect of a change on the size of the data.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Sizing {
    Grows,
    Keeps,
    Shrinks,
}

/// The default has no limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Headroom {
    pub bytes: u64,
    /// The data may grow only while the headroom is larger than this.
    pub reserve_bytes: u64,
}

impl Default for Headroom {
    fn default() -> Headroom {
        Headroom { bytes: u64::MAX, reserve_bytes: 0 }
    }
}

impl Headroom {
    /// The space that the data may still take.
    pub fn available_bytes(self) -> u64 {
        self.bytes.saturating_sub(self.reserve_bytes)
    }

    pub fn is_full(self) -> bool {
        self.available_bytes() == 0
    }

    /// The headroom that remains once the rows or keys have grown by so many bytes.
    pub fn after_growth(self, bytes: u64) -> Headroom {
        Headroom { bytes: self.bytes.saturating_sub(bytes.saturating_mul(COPIES)), ..self }
    }

    /// Returns whether small changes of this kind are admitted. The lower half of the reserve is for removals alone.
    pub fn admits(self, sizing: Sizing) -> bool {
        match sizing {
            Sizing::Grows => !self.is_full(),
            Sizing::Keeps => self.bytes > self.reserve_bytes / 2,
            Sizing::Shrinks => true,
        }
    }

    /// The size of the largest change, which may consist of many operations.
    pub fn change_bytes_max(self) -> u64 {
        self.bytes.saturating_sub(self.reserve_bytes / 2) / COPIES + self.small_bytes()
    }

    /// The size of the largest single operation.
    pub fn operation_bytes_max(self) -> u64 {
        (self.bytes / OPERATION_PARTS).max(self.small_bytes()).min(self.change_bytes_max())
    }

    fn small_bytes(self) -> u64 {
        self.reserve_bytes / SMALL_PARTS
    }
}

/// The text of a refusal by [`Headroom::admits`].
pub const DISK_FULL: &str = "The disk is full: the rest of its space is reserved for the log. Run plait status: it says \
    what takes the space, and how to make room";

/// The text of a refusal for the size of a change. `remedy` says how to need less.
pub fn too_large(bytes: u64, bytes_max: u64, remedy: &str) -> String {
    format!(
        "The disk is too full for a change of {bytes} bytes: it has room for {bytes_max}. {remedy}, or make room on the disk"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    const RESERVE_BYTES: u64 = 48 << 20;

    fn with(mebibytes: u64) -> Headroom {
        Headroom { bytes: mebibytes << 20, reserve_bytes: RESERVE_BYTES }
    }

    #[test]
    fn growth_is_refused_first_and_a_small_removal_never() {
        let admitted =
            |room: Headroom| [Sizing::Grows, Sizing::Keeps, Sizing::Shrinks].map(|it| room.admits(it));
        assert_eq!(admitted(Headroom::default()), [true, true, true]);
        assert_eq!(admitted(with(49)), [true, true, true]);
        assert_eq!(admitted(with(48)), [false, true, true]);
        assert_eq!(admitted(with(24)), [false, false, true]);
        assert_eq!(with(0).operation_bytes_max(), 1 << 20);
    }

    #[test]
    fn the_largest_change_leaves_space_for_removals() {
        for room in (49..2000).map(with) {
            let left = room.after_growth(room.change_bytes_max());
            assert!(left.bytes > RESERVE_BYTES / 3, "{room:?}");
        }
    }
}
