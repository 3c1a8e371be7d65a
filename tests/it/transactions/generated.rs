//! The serial runs of generated scenarios get the same answers from the simulated cluster and from a real MariaDB.

use crate::roundtrip::Maria;
use mysql_async::prelude::Queryable;
use mysql_async::{Conn, Error};
use plait_generate::{Transcript, draw, is_portable};
use plait_scenario::{Answer, Scenario};
use plait_tests::cluster::Cluster;
use plait_tests::need;
use plait_tests::tree::root;

const SCENARIOS: u64 = 1000;
/// CI compares this number of them with a record, without MariaDB.
const RECORDED: usize = 500;
const NEW_DATABASE: &str = "DROP DATABASE shop; CREATE DATABASE shop; USE shop";

async fn connect(maria: &Maria) -> Conn {
    Conn::from_url(format!("mysql://plait@127.0.0.1:{}/shop?prefer_socket=false", maria.port)).await.unwrap()
}

async fn results(connection: &mut Conn, sql: &str) -> Result<Answer, Error> {
    let mut results = connection.query_iter(sql).await?;
    let mut answer = Answer::Done(results.affected_rows());

    // An error after the first result comes in place of the next one.
    while let Some(has_columns) = results.columns().map(|columns| !columns.is_empty()) {
        let rows: Vec<mysql_async::Row> = results.collect().await?;
        if has_columns {
            let cells =
                |row: mysql_async::Row| row.unwrap().into_iter().map(mysql_async::from_value).collect();
            answer = answer.followed_by(Answer::rows(rows.into_iter().map(cells).collect()));
        }
    }
    results.drop_result().await?;
    Ok(answer)
}

async fn transcript(maria: &Maria, scenario: &Scenario) -> Transcript {
    let mut connection = connect(maria).await;
    connection.query_drop(NEW_DATABASE).await.unwrap();
    for step in &scenario.setup {
        connection.query_drop(&step.text).await.unwrap_or_else(|error| panic!("{step}: {error}"));
    }

    let mut transcript = Transcript::default();
    for step in scenario.steps() {
        let answer = if step.is_quit() {
            connection.reset().await.map(|_| Answer::Done(0))
        } else {
            results(&mut connection, &step.text).await
        };

        match answer {
            Ok(answer) => transcript.push(step, &answer),
            Err(Error::Server(error)) => transcript.push(step, &Answer::refused(error.code, error.message)),
            Err(error) => panic!("{step}: {error}"),
        }
    }
    connection.disconnect().await.unwrap();
    transcript
}

/// With `PLAIT_GOLDEN=write` it records MariaDB's answers.
#[tokio::test]
#[ignore = "nightly"]
async fn serial_runs_equal_those_on_mariadb() {
    let place = Cluster::new("serial-runs");
    let Some(maria) = Maria::start(&place) else { return };
    connect(&maria).await.query_drop("SET GLOBAL innodb_file_per_table = OFF").await.unwrap();

    let mut record = Vec::new();
    let mut differences = Vec::new();
    for seed in (1..).filter(|seed| is_portable(*seed)).take(need::rounds(SCENARIOS) as usize) {
        let scenario = draw(seed).serial_scenario().unwrap();
        let theirs = transcript(&maria, &scenario).await;
        let ours = Transcript::simulated(scenario).unwrap();
        assert_eq!(ours.0.len(), theirs.0.len(), "seed {seed}");

        if let Some((ours, theirs)) = ours.0.iter().zip(&theirs.0).find(|(ours, theirs)| ours != theirs) {
            differences.push(format!("seed {seed}\n  Plait:   {ours}\n  MariaDB: {theirs}"));
        }
        record.push(format!("{seed} {}\n", theirs.digest()));
    }

    if std::env::var_os("PLAIT_GOLDEN").is_some_and(|mode| mode == "write") {
        std::fs::write(root().join("tests/fixtures/generated.txt"), record[..RECORDED].concat()).unwrap();
    }
    assert!(differences.is_empty(), "{}", differences.join("\n"));
}
