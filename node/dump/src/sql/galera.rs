//! Reads a Galera cluster, whatever its sessions have locked, and while they change its schema.
//!
//! A lock of a table holds on one node only. So an attempt waits briefly for it, and the next one takes its snapshot on
//! another node. The backup waits for longer only if the node is the only one that has the rows.

use super::mariadb::{MariaDb, NOT_READY, Refused, Server};
use super::{DIR, from_mariadb, history};
use crate::manifest::Manifest;
use crate::source::NodeLost;
use anyhow::{Result, anyhow};
use std::path::Path;
use std::time::{Duration, Instant};

/// The time after which no further attempt begins.
const ATTEMPTS_MAX: Duration = Duration::from_secs(600);
const PAUSE: Duration = Duration::from_millis(200);
/// The first attempts wait a second for a lock, and the later ones up to this number of seconds.
const LOCK_WAIT_SECONDS_MAX: usize = 10;
/// The value of `wsrep_local_state` on a node that applies the others' changes.
const SYNCED: &str = "4";

/// A node of the cluster, as one attempt has found it.
pub struct Node {
    pub(super) name: String,
    /// It reads the node's own state, even if that is old. The error says why the node can't be read.
    pub(super) session: Result<MariaDb, String>,
    /// True if it has applied all that the others have acknowledged.
    pub(super) is_synced: bool,
}

fn open(server: &Server, lock_wait_seconds: usize) -> Result<MariaDb> {
    let mut session = MariaDb::open(server)?;
    session.texts(format!("SET lock_wait_timeout = {lock_wait_seconds}"))?;
    Ok(session)
}

/// Returns false if the node is cut off or desynced, or if a lock there holds up the changes of the others.
pub(super) fn catches_up(session: &mut MariaDb) -> bool {
    let state = session.texts("SHOW STATUS LIKE 'wsrep_local_state'").unwrap_or_default().concat();
    state.last().is_some_and(|state| state == SYNCED)
        && session.texts("SET STATEMENT wsrep_sync_wait = 1 FOR SELECT 1").is_ok()
}

impl Node {
    fn open(name: &str, server: &Server, lock_wait_seconds: usize) -> Node {
        let session = open(server, lock_wait_seconds).and_then(|mut session| {
            session.texts("SET wsrep_sync_wait = 0, wsrep_dirty_reads = 1")?;
            super::dump::SETTINGS.iter().try_for_each(|setting| session.texts(*setting).map(drop))?;
            Ok(session)
        });
        let mut session = session.map_err(|error| format!("{error:#}"));
        Node { name: name.to_owned(), is_synced: session.as_mut().is_ok_and(catches_up), session }
    }
}

/// Writes the directory `sql` into `dir`, as [`from_mariadb::dump`] does. `first` is the server that is tried first.
/// `ports` has the name and the port of each node, beginning with the one that the application uses.
pub fn dump(
    first: Server,
    ports: &[(String, u16)],
    users: &[&str],
    dir: &Path,
    manifest: &mut Manifest,
) -> Result<()> {
    let began = Instant::now();
    let mut attempts = 0;
    loop {
        let wait = LOCK_WAIT_SECONDS_MAX.min(1 + attempts / 3);
        let mut nodes: Vec<Node> = ports
            .iter()
            .map(|(name, port)| Node::open(name, &Server { port: *port, ..first }, wait))
            .collect();
        let synced = ports.iter().zip(&nodes).filter(|(_, node)| node.is_synced).map(|((_, port), _)| *port);
        let mut sources: Vec<u16> = synced.collect();
        sources.sort_by_key(|port| *port != first.port);
        let port = sources.iter().cycle().nth(attempts).copied().unwrap_or(first.port);

        let mut attempt = manifest.clone();
        let dumped = open(&Server { port, ..first }, wait)
            .and_then(|mut source| from_mariadb::dump(&mut source, &mut nodes, users, dir, &mut attempt));
        let Err(error) = dumped else {
            *manifest = attempt;
            return Ok(());
        };

        match error.downcast_ref::<Refused>() {
            Some(refused) if refused.code == NOT_READY => return Err(NodeLost(format!("{error:#}")).into()),
            Some(refused) if refused.is_passing() || refused.is_gone() => {}
            _ => return Err(error),
        }
        if began.elapsed() > ATTEMPTS_MAX {
            let minutes = ATTEMPTS_MAX.as_secs() / 60;
            return Err(anyhow!(
                "locks or changes of the schema have disturbed each attempt for {minutes} minutes; the last: {error:#}; \
                 let the session unlock its tables, and try again"
            ));
        }

        crate::progress::say(&format!("trying again: {error:#}"));
        if dir.join(DIR).exists() {
            std::fs::remove_dir_all(dir.join(DIR))?;
        }
        history::remove(dir)?;
        attempts += 1;
        std::thread::sleep(PAUSE);
    }
}
