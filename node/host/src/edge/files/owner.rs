//! Gives the four writable directories to the user who runs the cluster.
//!
//! The tree knows no users, so it begins with directories of root. But only a directory's owner may set its times
//! and its mode, as `rsync -a` and `tar` do. Directories that have another owner than root stay as they are.

use super::Files;
use plait_replica::tree::{Change, Errno, Ino, Query, op};
use std::time::Duration;

/// Pause before another try, while the node has no contact with the majority.
const AGAIN_AFTER: Duration = Duration::from_millis(20);

impl Files {
    /// Runs until the directories have their owner.
    pub async fn own_directories(self) {
        let (uid, gid) = crate::sys::user();
        if uid == 0 {
            return;
        }
        let own = async |ino| {
            while self.own(ino, uid, gid).await.is_err() {
                tokio::time::sleep(AGAIN_AFTER).await;
            }
        };
        let [a, b, c, d] = Ino::WRITABLE.map(own);
        tokio::join!(a, b, c, d);
    }

    async fn own(&self, ino: Ino, uid: u32, gid: u32) -> Result<(), Errno> {
        let found = self.attr(Query::Attr { ino }).await?;
        if found.uid == 0 {
            let set = op::SetAttr {
                uid: Some(uid),
                gid: (found.gid == 0).then_some(gid),
                ..op::SetAttr::default()
            };
            self.make(Change::SetAttr { ino, set }).await?;
        }
        Ok(())
    }
}
