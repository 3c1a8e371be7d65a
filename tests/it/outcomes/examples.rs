//! Single inputs that the tables can't express: real drivers, and transactions that are refused only for their sum.

use super::cache::client::{Client, Words, node_port, replica_port, words};
use super::cache::forms::{FORMS, Form};
use super::law::{self, Outcome, Report};
use super::sql::client::{PROTOCOLS, Protocol};
use super::{NODES, PATIENCE, SMALL_BUDGET, cache, cluster_with, sql};
use plait_library::resp::Answer;
use plait_tests::cluster::{Cluster, run};
use plait_tests::need;
use plait_tests::raw::{Raw, Told};
use plait_tests::tree::root;
use std::collections::BTreeSet;
use std::process::Command;

#[test]
fn the_drivers_of_php_report_a_refused_insert() {
    if !need::program("php") {
        return;
    }
    let cluster = cluster_with("outcomes-php", &[SMALL_BUDGET]);
    cluster.start();
    let mut admin = Raw::open(&cluster, 1);
    admin.ok("CREATE TABLE upload (id INT AUTO_INCREMENT PRIMARY KEY, body LONGBLOB)");

    let mut php = Command::new("php");
    php.arg(root().join("tests/it/outcomes/upload.php"));
    php.args([&cluster.sql_port(1).to_string(), "6000000"]);
    let heard = run(&mut php, PATIENCE).ok().out;

    assert_eq!(admin.query("SELECT id FROM upload"), Told::Rows(Vec::new()));
    assert_eq!(heard, "PDO emulated: 1105\nPDO native: 1105\nmysqli: 1105\n");
}

/// No setting is changed. The row is larger than one operation of a write-set may be.
#[test]
fn a_row_of_70_megabytes_has_one_outcome() {
    let cluster = Cluster::up("outcomes-default");
    let mut admin = Raw::open(&cluster, 1);
    admin.ok(
        "CREATE TABLE wide (id INT PRIMARY KEY, a LONGBLOB, b LONGBLOB, c LONGBLOB, d LONGBLOB, e LONGBLOB)",
    );

    for protocol in PROTOCOLS {
        let mut client = sql::client::Client::open(&cluster, 1, protocol, "plait");
        client.set_up("SET @part = REPEAT('x', 14000000)");
        let results = client.run("INSERT INTO wide VALUES (1, @part, @part, @part, @part, @part)");

        assert!(matches!(&results[..], [only] if only.is_one_of(&["1105"])), "{protocol:?}: {results:?}");
        for node in NODES {
            assert_eq!(Raw::open(&cluster, node).query("SELECT id FROM wide"), Told::Rows(Vec::new()));
        }
    }
}

/// The node retries such a statement a few times. The slow link lets the leader's own writes win each time.
/// GREATEST makes the statements conflict, which a plain `n = n + 1` does not.
#[test]
fn an_autocommit_statement_that_loses_its_conflicts_is_not_counted() {
    let cluster = Cluster::up("outcomes-conflict");
    let leader = cluster.leader();
    let follower = leader % 3 + 1;
    let mut rival = Raw::open(&cluster, leader);
    rival.ok("CREATE TABLE counter (id INT PRIMARY KEY, n INT, rivals INT)");
    rival.ok("INSERT INTO counter VALUES (1, 0, 0)");
    cluster.plait(&["slow", &format!("n{follower}>n{leader}"), "--delay", "30ms"]).ok();

    let acknowledged: usize = std::thread::scope(|scope| {
        let writer =
            scope.spawn(|| PROTOCOLS.map(|protocol| add_until_refused(&cluster, follower, protocol)));
        while !writer.is_finished() {
            rival.query("UPDATE counter SET rivals = GREATEST(rivals, 0) + 1 WHERE id = 1");
        }
        writer.join().expect("each protocol has heard 1213").iter().sum()
    });

    for node in NODES {
        let stored = Raw::open(&cluster, node).query("SELECT n FROM counter");
        assert_eq!(stored, Told::Rows(vec![vec![Some(acknowledged.to_string())]]));
    }
}

/// Increments the counter until that gets 1213. Returns the number of acknowledged increments.
fn add_until_refused(cluster: &Cluster, node: u8, protocol: Protocol) -> usize {
    let mut client = sql::client::Client::open(cluster, node, protocol, "plait");

    for acknowledged in 0..60 {
        match &client.run("UPDATE counter SET n = GREATEST(n, 0) + 1 WHERE id = 1")[..] {
            [Outcome::Acknowledged] => {}
            [refusal] if refusal.is_one_of(&["1213"]) => return acknowledged,
            results => panic!("{protocol:?}: {results:?}"),
        }
    }
    panic!("{protocol:?}: no statement has lost its conflicts");
}

/// Commands that the cache must run all or not at all.
struct Transaction {
    name: &'static str,
    /// Fills the empty database.
    fill: fn(&mut Client),
    commands: fn() -> Vec<Words>,
    /// The keys after all commands.
    keys_after: fn() -> BTreeSet<String>,
    /// The codes that it may hear.
    codes: &'static [&'static str],
}

const TRANSACTIONS: [Transaction; 3] = [
    Transaction {
        name: "a list is copied and deleted",
        fill: push_jobs,
        commands: || vec![words("COPY jobs archive"), words("DEL jobs")],
        keys_after: || BTreeSet::from(["archive".to_owned()]),
        codes: &["OOM", "ERR", law::ACKNOWLEDGED],
    },
    Transaction {
        name: "30 bitmaps of 11 MB",
        fill: |_| {},
        commands: || (0..30).map(|day| words(&format!("SETBIT day{day} 90000000 1"))).collect(),
        keys_after: || (0..30).map(|day| format!("day{day}")).collect(),
        codes: &["OOM", "ERR"],
    },
    Transaction {
        name: "30 copies of 10 MB",
        fill: |admin| drop(admin.ok("SETRANGE page0 10000000 x")),
        commands: || (1..=30).map(|copy| words(&format!("COPY page0 page{copy}"))).collect(),
        keys_after: || (0..=30).map(|copy| format!("page{copy}")).collect(),
        codes: &["OOM", "ERR"],
    },
];

/// Pushes 16,000 items of 1,000 bytes. The list is too large to be copied.
fn push_jobs(admin: &mut Client) {
    for _ in 0..10 {
        admin.ok_words([words("RPUSH jobs"), vec!["x".repeat(1000); 1600]].concat());
    }

    let copy = admin.pipeline(&[words("COPY jobs archive")]);
    assert!(cache::client::outcome(copy.first()).is_one_of(&["OOM"]), "{copy:?}");
}

#[test]
fn a_lack_of_memory_never_runs_half_of_a_transaction() {
    let cluster = cluster_with("outcomes-exec", &[SMALL_BUDGET]);
    cluster.start();
    cache::prepare(&cluster);

    law::assert_all(TRANSACTIONS.iter().map(|transaction| {
        let mut report = Report::new(transaction.name);
        for form in FORMS.into_iter().filter(|form| !matches!(form, Form::Pipeline | Form::ScriptWithPcall)) {
            run_transaction(&cluster, transaction, form, &mut report);
        }
        report.finish()
    }));
}

fn run_transaction(cluster: &Cluster, transaction: &Transaction, form: Form, report: &mut Report) {
    let mut client = Client::at(node_port(cluster, 1));
    client.ok("FLUSHALL");
    (transaction.fill)(&mut client);
    let before = keys(&mut client);

    let commands = (transaction.commands)();
    let answers = client.pipeline(&form.request(commands.clone()));
    let outcomes = form.outcomes(commands.len(), &answers);
    let acknowledged = outcomes.iter().filter(|outcome| **outcome == Outcome::Acknowledged).count();
    let outcome = outcomes.iter().find(|outcome| **outcome != Outcome::Acknowledged).unwrap_or(&outcomes[0]);

    let stored = NODES.map(|node| keys(&mut Client::at(replica_port(cluster, node))));
    let allowed = outcome.allows(before, (transaction.keys_after)());
    report.record(
        format!("{form:?}: {acknowledged} of {} commands are acknowledged; {outcome}", commands.len()),
        outcome,
        [law::check_stored(&stored, &allowed), law::check_heard(outcome, transaction.codes)],
    );
}

fn keys(client: &mut Client) -> BTreeSet<String> {
    let Answer::List(keys) = client.ok("KEYS *") else { panic!("KEYS answers with a list") };
    let name = |key| match key {
        Answer::Bytes(name) => String::from_utf8(name).expect("the names are text"),
        other => panic!("a key's name: {other:?}"),
    };
    keys.into_iter().map(name).collect()
}
