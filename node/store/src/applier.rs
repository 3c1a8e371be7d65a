//! The locks that Galera's applier takes for a replicated write. A local transaction that holds one of them is aborted.
//!
//! Source: Galera's "brute force abort", and `wsrep_slave_fk_checks`, by which the applier locks the parents of its rows.

use crate::conflicts::LockMode;
use crate::index;
use crate::key::Key;
use crate::op::Op;
use crate::store::Store;
use crate::table::TableId;
use crate::txn::locks::{KeySpace, lock_key};
use plait_base::{Bytes, Seqno};

#[derive(Debug)]
pub struct ApplierLock {
    pub space: KeySpace,
    pub key: Key,
    pub mode: LockMode,
    /// The primary key of the row that the lock is about, and the position of the write.
    pub row: Bytes,
    pub seqno: Seqno,
}

impl Store {
    /// The locks of the operation that has just been applied at `seqno`. A write-set that came in pieces has none.
    pub fn applier_locks(&self, op: &Bytes, seqno: Seqno) -> Vec<ApplierLock> {
        let mut locks = Vec::new();
        match Op::decode(op) {
            Ok(Op::Add(add)) => self.lock_change(add.table, &add.key, seqno, &mut locks),
            Ok(Op::WriteSet(set)) => {
                for row in &set.rows {
                    self.lock_change(set.tables[row.table].0, &row.key, seqno, &mut locks);
                }
                for parent in set.reads.iter().filter(|read| read.held) {
                    let space = (set.tables[parent.table].0, None);
                    let row = parent.key.clone();
                    locks.push(ApplierLock {
                        space,
                        key: row[..].into(),
                        mode: LockMode::Parent,
                        row,
                        seqno,
                    });
                }
            }
            _ => {}
        }
        locks
    }

    fn lock_change(&self, id: TableId, row: &Bytes, seqno: Seqno, locks: &mut Vec<ApplierLock>) {
        let Some(table) = self.tables.get(&id) else { return };
        let Some(entry) = table.rows.get(&row[..]).filter(|entry| entry.newest.seqno == seqno) else {
            return;
        };
        let info = table.info();
        let before = entry.at(Seqno(seqno.0 - 1)).and_then(|version| info.row(version));
        let after = info.row(entry.newest);

        let mut lock = |index, key: &[u8], mode| {
            locks.push(ApplierLock { space: (id, index), key: key.into(), mode, row: row.clone(), seqno });
        };
        lock(None, row, if before.is_some() { LockMode::Exclusive } else { LockMode::Insert });

        for (at, def, [old, new]) in index::moves(info, row, before.as_deref(), after.as_deref()) {
            if let Some(old) = old {
                lock(Some(at), lock_key(def, &old), LockMode::Exclusive);
            }
            if let Some(new) = new {
                lock(Some(at), lock_key(def, &new), LockMode::Insert);
            }
        }
    }
}
