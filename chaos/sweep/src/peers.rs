//! Finds the other servers that the application uses, by looking at the sockets of the sweep's descendants again and again.
//!
//! This is sampling, so it can miss a connection that lasts less than a millisecond each time.

use plait_control::process::mark::Mark;
use plait_control::process::name_of;
use plait_system::sockets::{State, holders, sample, tcp};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::thread::JoinHandle;
use std::time::Duration;

pub(crate) use plait_system::sockets::Seen;

const LOOK_EVERY: Duration = Duration::from_micros(150);
const DNS_PORT: u16 = 53;
const DATABASE_PORTS: [u16; 5] = [1433, 3306, 5432, 6379, 27017];
/// Parts of the names of their programs and sockets.
const DATABASES: [&str; 8] = ["maria", "mysql", "redis", "valkey", "postgres", "PGSQL", "mongo", "plait"];

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Server {
    pub address: String,
    pub is_database: bool,
}

/// A thread that looks until this is dropped.
pub(crate) struct Watch(Sender<()>, JoinHandle<Vec<Seen>>);

impl Watch {
    pub fn begin() -> Watch {
        let (stop, stopped) = channel();
        let watch = move || {
            let mut seen = BTreeMap::new();
            while stopped.recv_timeout(LOOK_EVERY) == Err(RecvTimeoutError::Timeout) && sample(&mut seen) {}
            seen.into_values().collect()
        };
        Watch(stop, std::thread::spawn(watch))
    }

    pub fn end(self) -> Vec<Seen> {
        drop(self.0);
        self.1.join().expect("a look does not panic")
    }
}

/// The servers that belong neither to a job's cluster nor to the application, whose processes have these `marks`.
pub(crate) fn others(
    seen: &BTreeSet<Seen>,
    marks: &[Mark],
    is_of_cluster: impl Fn(u16) -> bool,
) -> BTreeSet<Server> {
    let holders = holders();
    let listeners =
        BTreeMap::from_iter(tcp().filter(|it| it.state == State::Listening).map(|it| (it.own.port(), it.id)));
    let own: Vec<u32> = marks.iter().flat_map(Mark::find).map(|(process, _)| process.pid).collect();
    let holder = |port: u16| listeners.get(&port).and_then(|id| holders.get(id)).copied();
    let is_own = |port: u16| holder(port).is_some_and(|pid| own.contains(&pid));
    let names_database = |name: &str| DATABASES.iter().any(|it| name.contains(it));

    let server = |seen: &Seen| match seen {
        Seen::Tcp { own_port, peer } => {
            let is_local = peer.ip().to_canonical().is_loopback();
            let program = holder(peer.port()).filter(|_| is_local).map(name_of).unwrap_or_default();
            let is_database = DATABASE_PORTS.contains(&peer.port()) || names_database(&program);

            let is_known = is_local && (is_of_cluster(peer.port()) || is_own(peer.port()) && !is_database);
            // The copies of the cluster are descendants too.
            let is_accepted = is_own(*own_port) || is_of_cluster(*own_port);
            (!is_known && !is_accepted && peer.port() != DNS_PORT)
                .then(|| Server { address: peer.to_string(), is_database })
        }
        Seen::Unix(path) => names_database(&path.file_name()?.to_string_lossy())
            .then(|| Server { address: path.display().to_string(), is_database: true }),
        Seen::Forbidden => None,
    };
    seen.iter().filter_map(server).collect()
}
