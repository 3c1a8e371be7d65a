//! Each write has exactly one outcome, and the nodes store what its client has heard.
//!
//! | the client has heard | every node stores |
//! |---|---|
//! | an acknowledgement | the whole write |
//! | a refusal | nothing of it |
//! | nothing, so the outcome is unknown | all of it or nothing |
//!
//! SQL, the cache and the files each have a table of writes and a table of refusals, and each refusal is run against
//! each write that it can strike. A case also fails if it does not hear its refusal. To add a refusal, add a row to the
//! service's `refusals.rs`.

mod cache;
mod examples;
mod files;
pub mod grpc;
mod law;
mod partition;
mod sql;

use plait_tests::cluster::Cluster;
use std::time::Duration;

const NODES: [u8; 3] = [1, 2, 3];

/// The longest wait for an answer or a condition.
const PATIENCE: Duration = Duration::from_secs(60);

/// With this budget, a row may have 6 MiB and a change of the cache 18 MiB. The cache's share is 28 MiB.
const SMALL_BUDGET: (&str, &str) = ("host.memory_bytes_max", "290MiB");

/// With these settings, the disk is full long before the memory.
const SMALL_DISK: [(&str, &str); 2] = [("host.disk_bytes_max", "32MiB"), ("limits.segment_bytes", "2MiB")];

/// The name of each service's refusal that adds data until no more is taken.
const FULL_SHARE: &str = "a full share";

/// How many combinations of the lesser dimensions are run, such as the ways to commit a transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Coverage {
    /// The cases take the choices in turn.
    Sample,
    Full,
}

impl Coverage {
    fn choose<T: Copy>(self, choices: &[T], turn: usize) -> Vec<T> {
        match self {
            Coverage::Sample if !choices.is_empty() => vec![choices[turn % choices.len()]],
            _ => choices.to_vec(),
        }
    }
}

/// A cluster with these settings that has not started yet.
fn cluster_with(test: &str, settings: &[(&str, &str)]) -> Cluster {
    let mut cluster = Cluster::new(test);
    for (key, value) in settings {
        cluster.set(key, value);
    }
    cluster
}

fn run_sql(settings: &[(&str, &str)], tables: &[&[sql::refusals::Refusal]], coverage: Coverage) {
    let cluster = cluster_with("outcomes-sql", settings);
    cluster.start();
    sql::create_schema(&cluster, sql::refusals::WRITERS_MAX);

    law::assert_all(tables.iter().copied().flatten().map(|refusal| sql::run(&cluster, refusal, coverage)));
}

fn run_cache(coverage: Coverage) {
    let cluster = cluster_with("outcomes-cache", &[SMALL_BUDGET]);
    cluster.start();
    cache::prepare(&cluster);

    law::assert_all(cache::refusals::REFUSALS.iter().map(|refusal| cache::run(&cluster, refusal, coverage)));
}

#[test]
fn sql_refused_by_constraints() {
    run_sql(&[], &[sql::refusals::BY_CONSTRAINTS], Coverage::Sample);
}

#[test]
fn sql_refused_by_other_sessions() {
    run_sql(&[], &[sql::refusals::BY_OTHER_SESSIONS], Coverage::Sample);
}

#[test]
fn sql_refused_by_the_budget() {
    run_sql(&sql::refusals::BUDGET, &[sql::refusals::BY_THE_BUDGET], Coverage::Sample);
}

#[test]
fn sql_refused_by_small_limits() {
    run_sql(&sql::refusals::SMALL_LIMITS, &[sql::refusals::BY_SMALL_LIMITS], Coverage::Sample);
}

#[test]
fn sql_refused_by_a_busy_node() {
    run_sql(&sql::refusals::ONE_PROPOSAL, &[sql::refusals::BY_A_BUSY_NODE], Coverage::Sample);
}

#[test]
fn the_cache() {
    run_cache(Coverage::Sample);
}

#[test]
fn the_files() {
    let cluster = cluster_with("outcomes-files", &[SMALL_BUDGET]);
    if files::are_usable(&cluster, &cluster.start()) {
        law::assert_all(files::refusals::REFUSALS.iter().map(|refusal| files::run(&cluster, refusal)));
    }
}

#[test]
fn sql_refused_by_a_full_disk() {
    run_sql(&SMALL_DISK, &[&[sql::refusals::FULL_DISK]], Coverage::Sample);
}

#[test]
fn the_cache_refused_by_a_full_disk() {
    let cluster = cluster_with("outcomes-cache-disk", &SMALL_DISK);
    cluster.start();
    cache::prepare(&cluster);

    let full = cache::refusals::REFUSALS.iter().find(|it| it.name == FULL_SHARE).unwrap();
    law::assert_all([cache::run(&cluster, full, Coverage::Sample)]);
}

#[test]
fn the_files_refused_by_a_full_disk() {
    let cluster = cluster_with("outcomes-files-disk", &SMALL_DISK);
    if files::are_usable(&cluster, &cluster.start()) {
        let full = files::refusals::REFUSALS.iter().find(|it| it.name == FULL_SHARE).unwrap();
        law::assert_all([files::run(&cluster, full)]);
    }
}

#[test]
fn a_node_that_is_cut_off() {
    let cluster = Cluster::new("outcomes-partition");
    let with_files = files::are_usable(&cluster, &cluster.start());
    partition::run(&cluster, with_files);
}

#[test]
#[ignore = "nightly"]
fn all_combinations() {
    use sql::refusals::{
        BUDGET, BY_A_BUSY_NODE, BY_CONSTRAINTS, BY_OTHER_SESSIONS, BY_SMALL_LIMITS, BY_THE_BUDGET,
        ONE_PROPOSAL, SMALL_LIMITS,
    };
    run_sql(&BUDGET, &[BY_CONSTRAINTS, BY_OTHER_SESSIONS, BY_THE_BUDGET], Coverage::Full);
    run_sql(&SMALL_LIMITS, &[BY_SMALL_LIMITS], Coverage::Full);
    run_sql(&ONE_PROPOSAL, &[BY_A_BUSY_NODE], Coverage::Full);
    run_cache(Coverage::Full);
}
