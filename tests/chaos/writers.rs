//! One client for each service. Each writes numbered items, and notes which were confirmed and which were refused.

use super::WAIT_MAX;
use plait_library::resp::{Answer, Connection};
use plait_tests::cluster::Cluster;
use plait_tests::raw::{Raw, Told};
use plait_tests::wait;
use std::collections::BTreeSet;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

/// Number of confirmed writes that show that a service serves.
const ENOUGH: usize = 10;
/// Plait's error for a commit whose outcome it does not know.
const OUTCOME_UNKNOWN: u16 = 1180;

enum Outcome {
    Yes,
    No(String),
    Unknown(String),
}

#[derive(Default)]
struct Ledger {
    confirmed: BTreeSet<u64>,
    refused: BTreeSet<u64>,
}

#[derive(Default)]
pub struct Writers {
    sql: Mutex<Ledger>,
    cache: Mutex<Ledger>,
    files: Mutex<Ledger>,
    have_ended: AtomicBool,
}

/// Ends the writers, also if the test panics.
struct Ending<'a>(&'a AtomicBool);

impl Drop for Ending<'_> {
    fn drop(&mut self) {
        self.0.store(true, Relaxed);
    }
}

impl Writers {
    /// Writes while `meanwhile` runs.
    pub fn run(cluster: &Cluster, meanwhile: impl FnOnce(&Writers)) -> Writers {
        Raw::open(cluster, 1).ok("CREATE TABLE items (id BIGINT PRIMARY KEY)");

        let writers = Writers::default();
        std::thread::scope(|scope| {
            let _ending = Ending(&writers.have_ended);
            scope.spawn(|| writers.write(&writers.sql, sql_writer(cluster)));
            scope.spawn(|| writers.write(&writers.cache, cache_writer(cluster)));
            scope.spawn(|| writers.write(&writers.files, file_writer(cluster)));
            meanwhile(&writers);
        });
        writers
    }

    fn write(&self, ledger: &Mutex<Ledger>, mut attempt: impl FnMut(u64) -> Outcome) {
        let mut item = 0;
        while !self.have_ended.load(Relaxed) {
            wait::until("a write is acknowledged", WAIT_MAX, || {
                item += 1;
                let outcome = attempt(item);
                let mut ledger = ledger.lock().unwrap();
                let why = match outcome {
                    Outcome::Yes => {
                        ledger.confirmed.insert(item);
                        return Ok(());
                    }
                    Outcome::No(why) => {
                        ledger.refused.insert(item);
                        why
                    }
                    Outcome::Unknown(why) => why,
                };
                if self.have_ended.load(Relaxed) { Ok(()) } else { Err(why) }
            });
        }
    }

    /// Waits until each service has confirmed further writes.
    pub fn are_confirmed(&self) {
        let counts =
            || [&self.sql, &self.cache, &self.files].map(|ledger| ledger.lock().unwrap().confirmed.len());
        let before = counts();
        wait::until("SQL, the cache and the files acknowledge writes", WAIT_MAX, || {
            let now = counts();
            let go_on = now.iter().zip(before).all(|(now, before)| *now >= before + ENOUGH);
            if go_on { Ok(()) } else { Err(format!("{before:?} before, and {now:?} now")) }
        });
    }

    /// Checks that each node has every confirmed item and no refused one.
    pub fn are_on_each_node(&self, cluster: &Cluster) {
        for node in 1..=3 {
            self.sql.lock().unwrap().check(&format!("SQL on n{node}"), rows(cluster, node));
            self.cache.lock().unwrap().check(&format!("the cache on n{node}"), keys(cluster, node));

            let ledger = self.files.lock().unwrap();
            ledger.check(&format!("the files on n{node}"), files(cluster, node, &ledger.confirmed));
        }
    }
}

impl Ledger {
    fn check(&self, place: &str, found: BTreeSet<u64>) {
        let lost: Vec<_> = self.confirmed.difference(&found).collect();
        assert!(lost.is_empty(), "{place} lacks acknowledged writes: {lost:?}");

        let done: Vec<_> = self.refused.intersection(&found).collect();
        assert!(done.is_empty(), "{place} has refused writes: {done:?}");
    }
}

/// Inserts rows through the front door. After any failure it connects again.
fn sql_writer(cluster: &Cluster) -> impl FnMut(u64) -> Outcome {
    let mut open = None;
    move |item| {
        let Some(mut session) = open.take().or_else(|| Raw::try_open(cluster.base + 6)) else {
            return Outcome::No("SQL takes no login".to_owned());
        };
        match session.query(&format!("INSERT INTO items VALUES ({item})")) {
            Told::Ok => {
                open = Some(session);
                Outcome::Yes
            }
            Told::Error(code, _, text) if code != OUTCOME_UNKNOWN => Outcome::No(text),
            other => Outcome::Unknown(format!("{other:?}")),
        }
    }
}

fn open_cache(port: u16) -> Option<Connection> {
    let mut connection = Connection::open(([127, 0, 0, 1], port).into(), WAIT_MAX).ok()?;
    matches!(connection.ask(&["AUTH", "plait"]), Ok(Answer::Text(_))).then_some(connection)
}

/// Sets keys through the front door. After any failure it connects again.
fn cache_writer(cluster: &Cluster) -> impl FnMut(u64) -> Outcome {
    let mut open = None;
    move |item| {
        let Some(mut connection) = open.take().or_else(|| open_cache(cluster.base + 7)) else {
            return Outcome::No("the cache takes no login".to_owned());
        };
        match connection.ask(&["SET", &item.to_string(), "value"]) {
            Ok(Answer::Text(_)) => {
                open = Some(connection);
                Outcome::Yes
            }
            Ok(Answer::Error(text)) => Outcome::No(text),
            other => Outcome::Unknown(format!("{other:?}")),
        }
    }
}

/// Copies files into the cluster with `plait files put`, which needs no mount.
fn file_writer(cluster: &Cluster) -> impl FnMut(u64) -> Outcome {
    let local = cluster.home.join("item");
    move |item| {
        std::fs::write(&local, content(item)).unwrap();
        let ran = cluster.plait(&["files", "put", local.to_str().unwrap(), &format!("var/{item}")]);
        if ran.code == Some(0) { Outcome::Yes } else { Outcome::Unknown(ran.err) }
    }
}

fn content(item: u64) -> String {
    format!("item {item}\n").repeat(100)
}

fn rows(cluster: &Cluster, node: u8) -> BTreeSet<u64> {
    let told = Raw::open(cluster, node).query("SELECT id FROM items");
    let Told::Rows(rows) = told else { panic!("n{node}: {told:?}") };
    rows.into_iter().flatten().flatten().map(|id| id.parse().unwrap()).collect()
}

/// The keys of a node's own copy of the cache.
fn keys(cluster: &Cluster, node: u8) -> BTreeSet<u64> {
    let answer = open_cache(cluster.base + 60 + u16::from(node)).unwrap().ask(&["KEYS", "*"]).unwrap();
    let keys = plait_library::resp::json(&answer);
    keys.as_array().unwrap().iter().map(|key| key.as_str().unwrap().parse().unwrap()).collect()
}

/// Those of these items that a node has, with their content.
fn files(cluster: &Cluster, node: u8, items: &BTreeSet<u64>) -> BTreeSet<u64> {
    let read = |item: u64| {
        cluster.plait(&["files", "--node", &format!("n{node}"), "cat", &format!("var/{item}")]).out
    };
    items.iter().copied().filter(|item| read(*item) == content(*item)).collect()
}
