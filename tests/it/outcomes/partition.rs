//! Writes of all three services on a leader that a network partition cuts off.
//!
//! The partition goes one way: the followers still get the leader's entries, but it does not hear them. So the next
//! leader can commit a write whose client has got no acknowledgement.
//!
//! A partition takes seconds, so all cases share one, and each has rows, a database or a directory of its own.
//! The first group is sent while the node still has its lease, and may have any outcome. The second group is sent once
//! the node knows that it is cut off, and must not be acknowledged.

use super::law::{self, Outcome, Report, UNKNOWN};
use super::sql::case::{Attempt, TRANSACTIONS};
use super::sql::state::{IDS, State};
use super::{Coverage, NODES, PATIENCE, cache, files, sql};
use plait_tests::cluster::Cluster;
use plait_tests::raw::Raw;
use plait_tests::wait;
use std::thread::{Scope, ScopedJoinHandle};

const NODE_IS_CUT_OFF: u16 = 1047;

/// The `quorum` databases. An `async` one may lose acknowledged writes in a partition.
const DATABASES: std::ops::Range<u8> = 3..15;

/// Number of bases that the SQL cases of both groups need.
const BASES: usize = 4 * sql::writes::WRITES.len();

/// The part of a case that runs in the partition. It returns the part that runs afterwards.
type Write<'a> = Box<dyn FnOnce() -> Check<'a> + Send + 'a>;
/// Compares what was heard with what is stored. The codes are those that the case must have heard, if any.
type Check<'a> = Box<dyn FnOnce(&mut Report, Option<&[&str]>) + Send + 'a>;

#[derive(Clone, Copy)]
enum Group {
    UnderLease = 0,
    AfterLease = 1,
}

pub fn run(cluster: &Cluster, with_files: bool) {
    sql::create_schema(cluster, BASES);
    cache::prepare(cluster);
    let node = cluster.leader();
    let mut observer = Raw::open(cluster, node);

    let [under_lease, after_lease] = [Group::UnderLease, Group::AfterLease].map(|group| {
        let mut writes = sql_writes(cluster, node, group);
        writes.extend(cache_writes(cluster, node, group));
        if with_files {
            writes.extend(file_writes(cluster, node));
        }
        writes
    });

    let (under_lease, after_lease) = std::thread::scope(|scope| {
        for other in NODES.into_iter().filter(|other| *other != node) {
            cluster.plait(&["cut", &format!("n{other}>n{node}")]).ok();
        }
        let under_lease = spawn_all(scope, under_lease);

        wait::until("the node knows that it is cut off", PATIENCE, || {
            match observer.query("SELECT 1 FROM spare") {
                told if told.error() == Some(NODE_IS_CUT_OFF) => Ok(()),
                told => Err(format!("{told:?}")),
            }
        });
        let after_lease = join_all(spawn_all(scope, after_lease));

        cluster.plait(&["heal"]).ok();
        (join_all(under_lease), after_lease)
    });

    cluster.whole();
    if with_files {
        files::wait_for_mounts(cluster);
    }
    law::assert_all([
        check_all("a partition that begins", under_lease, None),
        check_all(
            "a node that is cut off",
            after_lease,
            Some(&["1047", "MASTERDOWN", "UNREACHABLE", "ENOTCONN", UNKNOWN]),
        ),
    ]);
}

fn spawn_all<'scope, 'a: 'scope>(
    scope: &'scope Scope<'scope, '_>,
    writes: Vec<Write<'a>>,
) -> Vec<ScopedJoinHandle<'scope, Check<'a>>> {
    writes.into_iter().map(|write| scope.spawn(write)).collect()
}

fn join_all<'a>(threads: Vec<ScopedJoinHandle<'_, Check<'a>>>) -> Vec<Check<'a>> {
    threads.into_iter().map(|thread| thread.join().expect("a write does not panic")).collect()
}

fn check_all(name: &'static str, checks: Vec<Check<'_>>, codes: Option<&[&str]>) -> Result<(), &'static str> {
    let mut report = Report::new(name);
    for check in checks {
        check(&mut report, codes);
    }
    report.finish()
}

fn check_heard(outcome: &Outcome, codes: Option<&[&str]>) -> Result<(), String> {
    codes.map_or(Ok(()), |codes| law::check_heard(outcome, codes))
}

/// Each write runs in autocommit, and in a transaction of which only the commit is left.
fn sql_writes(cluster: &Cluster, node: u8, group: Group) -> Vec<Write<'_>> {
    let mut writes = Vec::new();

    for (index, write) in sql::writes::WRITES.iter().enumerate().filter(|(_, write)| !write.is_definition()) {
        let turn = index + group as usize;
        let protocols: Vec<_> =
            sql::client::PROTOCOLS.into_iter().filter(|it| write.exists_in(*it)).collect();
        let protocol = Coverage::Sample.choose(&protocols, turn)[0];

        let mut transactions = vec![None];
        if !write.commits {
            transactions.push(Some(TRANSACTIONS[turn % TRANSACTIONS.len()]));
        }
        for (place, transaction) in transactions.into_iter().enumerate() {
            let base = (4 * index + 2 * group as usize + place) as i64 * IDS;
            writes.push(sql_write(cluster, node, sql::case::Case::new(write, protocol, transaction, base)));
        }
    }
    writes
}

fn sql_write(cluster: &Cluster, node: u8, case: sql::case::Case) -> Write<'_> {
    let client = sql::client::Client::open(cluster, node, case.protocol, "plait");
    let mut attempt = Attempt::begin(case, client);
    let is_autocommit = attempt.case.transaction.is_none();
    if !is_autocommit {
        attempt.write();
    }

    Box::new(move || {
        if is_autocommit {
            attempt.write();
        }
        attempt.commit();

        Box::new(move |report, codes| {
            attempt.close();
            let read =
                |node| State::read(&mut Raw::open(cluster, node), attempt.case.write, attempt.case.base);
            let checks = attempt.check(&NODES.map(read));
            report.record(
                &attempt,
                attempt.outcome(),
                checks.into_iter().chain([check_heard(attempt.outcome(), codes)]),
            );
        })
    })
}

fn cache_writes(cluster: &Cluster, node: u8, group: Group) -> Vec<Write<'_>> {
    use cache::case::{Case, Place};
    use cache::client::Protocol;

    let databases = DATABASES.skip(group as usize).step_by(2);
    let cases =
        cache::forms::FORMS.into_iter().zip(databases).enumerate().map(|(index, (form, database))| {
            let protocol =
                Coverage::Sample.choose(&[Protocol::Resp, Protocol::Grpc], index + group as usize)[0];
            let command = &cache::commands::COMMANDS[usize::from(database)];
            Case { command, value_bytes: 5, place: Place::BetweenSets, form, protocol, database }
        });
    cases.map(|case| cache_write(cluster, node, case)).collect()
}

fn cache_write(cluster: &Cluster, node: u8, case: cache::case::Case) -> Write<'_> {
    use cache::case::{read_state, reset};
    use cache::client::{Client, replica_port};

    let mut client = Client::open(cluster, node, case.protocol);
    reset(&mut client, case.database);
    let before = read_state(&mut client, case.database);

    Box::new(move || {
        let attempt = case.send(&mut client, &[]);

        Box::new(move |report, codes| {
            let stored =
                NODES.map(|node| read_state(&mut Client::at(replica_port(cluster, node)), case.database));
            let is_stored = law::check_stored(&stored, &attempt.allowed(&before));
            report.record(
                &attempt,
                attempt.outcome(),
                [is_stored, attempt.check_whole(), check_heard(attempt.outcome(), codes)],
            );
        })
    })
}

fn file_writes(cluster: &Cluster, node: u8) -> Vec<Write<'_>> {
    let cases =
        files::all_writes().map(|write| files::case::Case::prepare(cluster, node, write, "new".to_owned()));
    cases.map(|case| file_write(cluster, case)).collect()
}

fn file_write(cluster: &Cluster, case: files::case::Case) -> Write<'_> {
    Box::new(move || {
        let attempt = case.send(cluster);

        Box::new(move |report, codes| {
            report.record(
                &attempt,
                &attempt.outcome,
                [attempt.check(cluster), check_heard(&attempt.outcome, codes)],
            );
        })
    })
}
