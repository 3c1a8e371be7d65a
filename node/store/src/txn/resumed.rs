//! Lets a statement at `READ COMMITTED` go on where it has waited, as on InnoDB.
//!
//! A statement that must wait is undone, and runs again from its start. InnoDB's search would not come back to the keys
//! that it has passed. So the next attempt waits there only for rows that it needs, because it would take their locks out of
//! order. Under `galera_compat` it also leaves out the rows that others have written there meanwhile.
//! Example: an UPDATE of ids 10 to 20 waits for row 20, whose holder inserts row 15. The UPDATE does not change row 15.

use crate::txn::Txn;
use crate::txn::locks::KeySpace;
use plait_base::Seqno;

/// The place at which a search has waited for a lock.
#[derive(Debug, Clone)]
pub struct WaitPoint {
    pub space: KeySpace,
    pub key: Vec<u8>,
    /// The newest published position when the wait began.
    pub at: Seqno,
}

impl Txn {
    /// Tells the current statement where its earlier attempts have waited, oldest first, and whether one has got to its end.
    pub fn resume_after(&mut self, waits: &[WaitPoint], has_passed_all: bool) {
        (self.wait_points, self.has_passed_all) = (waits.to_vec(), has_passed_all);
    }

    /// The position after which the statement leaves out the changes of this key.
    pub(super) fn passed_at(&self, space: KeySpace, key: &[u8], backwards: bool) -> Option<Seqno> {
        self.wait_beyond(space, key, backwards).filter(|_| self.galera)
    }

    /// Returns whether an earlier attempt has got beyond this key.
    pub(super) fn has_passed(&self, space: KeySpace, key: &[u8], backwards: bool) -> bool {
        self.has_passed_all && !self.galera || self.wait_beyond(space, key, backwards).is_some()
    }

    fn wait_beyond(&self, space: KeySpace, key: &[u8], backwards: bool) -> Option<Seqno> {
        let is_beyond = |point: &&WaitPoint| if backwards { *point.key < *key } else { *point.key > *key };
        self.wait_points.iter().filter(|point| point.space == space).find(is_beyond).map(|point| point.at)
    }

    /// Returns whether an earlier attempt has got as far as this key.
    pub(super) fn has_reached(&self, space: KeySpace, key: &[u8], backwards: bool) -> bool {
        self.wait_beyond(space, key, backwards).is_some()
            || self.wait_points.iter().any(|point| point.space == space && point.key == key)
    }
}
