//! The memory of the tree, computed from its rows, and the changes that a full tree must not be sent.

use crate::op::Change;
use crate::tree::Tree;

/// The memory of a row beside its exported bytes, and of a chunk in the lists of the tree, the node and the packs.
const ROW_BYTES: u64 = 130;
const CHUNK_BYTES: u64 = 300;
/// The memory of a small file: an inode, a name, an extent and a chunk.
const FILE_BYTES: u64 = 900;

impl Change {
    /// Returns whether the change may add rows to the tree.
    pub fn may_grow(&self) -> bool {
        matches!(
            self,
            Change::Create { .. }
                | Change::CreateUnnamed { .. }
                | Change::Link { .. }
                | Change::Name { replace: false, .. }
                | Change::Write { .. }
                | Change::Allocate { .. }
                | Change::Clone { .. }
                | Change::SetXattr { .. }
        )
    }
}

impl Tree {
    /// The size of all chunks that files refer to.
    pub fn contents_bytes(&self) -> u64 {
        self.shown.bytes
    }

    pub fn memory_bytes(&self) -> u64 {
        let tables = &self.tables;
        let rows = tables.inodes.len()
            + tables.names.len()
            + tables.extents.len()
            + tables.xattrs.len()
            + tables.locks.len();
        let exported = tables.list().iter().map(|table| table.hash().bytes()).sum::<u64>();
        exported + rows as u64 * ROW_BYTES + self.chunks.len() as u64 * CHUNK_BYTES
    }

    pub fn is_memory_full(&self) -> bool {
        self.memory_bytes() >= self.memory_bytes_max
    }

    /// The number of small files for which there is still memory.
    pub(crate) fn files_that_fit(&self) -> u64 {
        self.memory_bytes_max.saturating_sub(self.memory_bytes()).div_ceil(FILE_BYTES)
    }
}
