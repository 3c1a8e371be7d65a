//! Says in words what each of a node's three services promises, and what is wrong with it.
//!
//! Anybody may read these sentences over HTTP, so they have counts and states, and no names of files.

use crate::inbox::Account;
use plait_replica::Reads;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Service {
    Sql,
    Cache,
    Files,
}

impl Service {
    pub const ALL: [Service; 3] = [Service::Sql, Service::Cache, Service::Files];

    pub fn name(self) -> &'static str {
        match self {
            Service::Sql => "sql",
            Service::Cache => "cache",
            Service::Files => "files",
        }
    }

    /// The promise that is in force, with the setting that weakens it.
    pub fn promise(self, account: &Account) -> String {
        let status = &account.status;
        let local = if status.galera_compat { "galera_compat" } else { "read=local" };
        let reads_locally = status.galera_compat || status.reads == Reads::Local;
        match self {
            Service::Sql if status.galera_compat => {
                "galera_compat: lost updates, write skew and stale reads can occur".into()
            }
            Service::Sql if status.loses_updates && reads_locally => {
                "innodb_snapshot_isolation=off, read=local: lost updates and stale reads can occur".into()
            }
            Service::Sql if status.loses_updates => {
                "innodb_snapshot_isolation=off: no stale read, but lost updates can occur".into()
            }
            Service::Sql if reads_locally => {
                "read=local: an acknowledged write stays, but reads can be stale".into()
            }
            Service::Sql => "an acknowledged write stays, and every later read sees it".into(),
            Service::Cache if status.cache_classic => {
                "classic: acknowledged writes can be lost, and reads can be stale".into()
            }
            Service::Cache => match async_databases(account) {
                list if list.is_empty() => "quorum: an acknowledged write stays".into(),
                _ if status.cache.async_databases == u16::MAX => {
                    "async: the latest acknowledged writes can be lost".into()
                }
                list => format!("quorum, but async in databases {list}: their latest writes can be lost"),
            },
            Service::Files if reads_locally => {
                format!("{local}: a closed file stays, but reads can be stale")
            }
            Service::Files if account.files_classic => {
                "classic: a closed file stays, but a node can show old names".into()
            }
            Service::Files => "a closed or synced file stays, and every node shows it".into(),
        }
    }

    /// True if a setting has weakened the promise of a new cluster.
    pub fn is_weakened(self, account: &Account) -> bool {
        let reads_locally = account.status.galera_compat || account.status.reads == Reads::Local;
        match self {
            Service::Sql => reads_locally || account.status.loses_updates,
            Service::Cache => account.status.cache_classic,
            Service::Files => reads_locally || account.files_classic,
        }
    }

    /// The reason why requests to this service can fail, although the node takes traffic.
    pub fn trouble(self, account: &Account) -> Option<String> {
        let (cache, files) = (&account.status.cache, &account.status.files);
        match self {
            Service::Sql => None,
            Service::Cache if account.status.leader == Some(account.slot) && !cache.primary => {
                Some("this node leads, but does not serve as the primary now".into())
            }
            Service::Cache => {
                cache.out_of_memory.then(|| "it has reached its memory bound, and refuses writes".into())
            }
            Service::Files => {
                let disk = files.refusal.as_ref().map(|refusal| {
                    if refusal.full { "the disk is full" } else { "the disk refuses contents" }
                });
                let lost = (files.lost.files > 0)
                    .then(|| format!("lost files: {} (`plait files heal` names them)", files.lost.files));
                let behind = (!files.current).then_some("this node is not up to date");
                let all: Vec<&str> = [behind, disk, lost.as_deref()].into_iter().flatten().collect();
                (!all.is_empty()).then(|| all.join("; "))
            }
        }
    }
}

/// The numbers of the cache's `async` databases, as in `1, 2`.
pub fn async_databases(account: &Account) -> String {
    let numbers = (0..u16::BITS).filter(|db| account.status.cache.async_databases >> db & 1 == 1);
    numbers.map(|db| db.to_string()).collect::<Vec<_>>().join(", ")
}
