//! Runs each refusal against each kind of SQL write, in each protocol.

pub mod case;
pub mod client;
mod mysql;
pub mod refusals;
mod rows;
pub mod state;
pub mod writes;

use super::law::{self, Outcome, Report};
use super::{Coverage, NODES, PATIENCE};
use case::{Attempt, Case, TRANSACTIONS};
use client::{Client, PROTOCOLS};
use plait_tests::cluster::Cluster;
use plait_tests::raw::{Raw, Told};
use plait_tests::wait;
use refusals::Refusal;
use state::State;
use std::sync::Mutex;
use std::time::Duration;
use writes::{Effect, WRITES, Write};

const SETTLING_MAX: Duration = Duration::from_secs(10);

/// Creates the tables and programs, and the initial rows of so many bases.
pub fn create_schema(cluster: &Cluster, bases: usize) {
    let mut admin = Raw::open(cluster, 1);
    for statement in include_str!("sql/schema.sql").split("\n\n") {
        prepare(&mut admin, statement);
    }
    state::insert_initial_rows(&mut admin, (0..bases as i64).map(|index| index * state::IDS));
}

/// Runs a statement that prepares cases. It must succeed as soon as the node has room for its proposal.
fn prepare(admin: &mut Raw, statement: &str) {
    let told = wait::until("the node takes a proposal", PATIENCE, || match admin.query(statement) {
        Told::Error(1205, _, text) if text.contains("proposals_max") => Err(text),
        told => Ok(told),
    });
    assert_eq!(told, Told::Ok, "{statement:.80}");
}

/// Runs all cases of a refusal on a cluster that has the schema.
pub fn run(cluster: &Cluster, refusal: &Refusal, coverage: Coverage) -> Result<(), &'static str> {
    let report = Mutex::new(Report::new(refusal.name));
    let mut admin = Raw::open(cluster, 1);
    for write in WRITES {
        reset_definition(&mut admin, write);
    }

    (refusal.begin)(cluster, &mut admin);
    std::thread::scope(|scope| {
        for writer in 0..refusal.writers {
            let report = &report;
            scope.spawn(move || run_share(cluster, refusal, coverage, writer, report));
        }
    });
    (refusal.end)(cluster, &mut admin);

    let mut report = report.into_inner().expect("no writer has panicked");
    report.require_heard(refusal.codes);
    report.finish()
}

/// Runs the cases of one writer. It has a base of its own, and uses the nodes in turn.
fn run_share(
    cluster: &Cluster,
    refusal: &Refusal,
    coverage: Coverage,
    writer: usize,
    report: &Mutex<Report>,
) {
    let mut runner =
        Runner { cluster, refusal, report, sessions: NODES.map(|node| Raw::open(cluster, node)) };
    let cases = cases(refusal, coverage, writer as i64 * state::IDS);

    for (index, case) in cases.into_iter().enumerate().skip(writer).step_by(refusal.writers) {
        runner.run(case, index % NODES.len());
    }
}

fn cases(refusal: &Refusal, coverage: Coverage, base: i64) -> Vec<Case> {
    let mut cases = Vec::new();
    // A sample takes the choices in turn. Each refusal begins at another one.
    let mut protocol_turn = refusal.name.len();
    let mut transaction_turn = refusal.name.len();

    for write in WRITES {
        let can_strike = |protocol| {
            [None, Some(TRANSACTIONS[0])]
                .into_iter()
                .any(|it| (refusal.strikes)(&Case::new(write, protocol, it, base)))
        };
        let protocols: Vec<_> =
            PROTOCOLS.into_iter().filter(|it| write.exists_in(*it) && can_strike(*it)).collect();

        for target in targets(refusal, write) {
            protocol_turn += 1;
            let sample = coverage.choose(&protocols, protocol_turn);

            for protocol in if refusal.is_sampled { &sample } else { &protocols } {
                let mut transactions = vec![None];
                if !write.commits && sample.contains(protocol) {
                    transaction_turn += 1;
                    // The second term keeps the transactions from moving in step with the protocols.
                    let turn = transaction_turn + transaction_turn / TRANSACTIONS.len();
                    transactions.extend(coverage.choose(&TRANSACTIONS, turn).into_iter().map(Some));
                }

                for transaction in transactions {
                    let mut case = Case { target, ..Case::new(write, *protocol, transaction, base) };
                    (refusal.spoil)(&mut case.rows[target]);
                    cases.push(case);
                }
            }
        }
    }

    cases.retain(refusal.strikes);
    cases
}

/// The indexes of the rows that the refusal is aimed at.
fn targets(refusal: &Refusal, write: &Write) -> Vec<usize> {
    if refusal.is_aimed && write.rows > 1 { vec![0, write.rows - 1] } else { vec![0] }
}

fn reset_definition(admin: &mut Raw, write: &Write) {
    if let Effect::Define { reset } = write.effect {
        for statement in reset {
            prepare(admin, statement);
        }
    }
}

struct Runner<'a> {
    cluster: &'a Cluster,
    refusal: &'a Refusal,
    report: &'a Mutex<Report>,
    /// A session on each node. They provoke the refusal, read what is stored, and reset it.
    sessions: [Raw; 3],
}

impl Runner<'_> {
    /// Runs one case, whose writer is a client of the node with this index.
    fn run(&mut self, case: Case, node: usize) {
        let Case { write, base, .. } = case;
        let attempt = self.attempt(case, node);
        let stored = self.read(&attempt);

        let mut checks = attempt.check(&stored).to_vec();
        if !self.refusal.is_racy {
            checks.push(law::check_heard(attempt.outcome(), self.refusal.codes));
        }
        self.report.lock().expect("no writer has panicked").record(&attempt, attempt.outcome(), checks);
        drop(attempt);

        if stored[node] != State::initial(write, base) {
            stored[node].reset(&mut self.sessions[node], write, base);
            reset_definition(&mut self.sessions[node], write);
        }
    }

    /// Reads each node. After an unknown outcome, the node may still be completing or undoing the write.
    fn read(&mut self, attempt: &Attempt) -> [State; 3] {
        let Case { write, base, .. } = attempt.case;
        let limit = if *attempt.outcome() == Outcome::Unknown { SETTLING_MAX } else { Duration::ZERO };

        let stored = wait::within(limit, || {
            let stored = self.sessions.each_mut().map(|session| State::read(session, write, base));
            if attempt.check(&stored).iter().all(Result::is_ok) { Ok(stored) } else { Err(stored) }
        });
        stored.unwrap_or_else(|stored| stored)
    }

    fn attempt(&mut self, case: Case, node: usize) -> Attempt {
        let refusal = self.refusal;
        let mut client = Client::open(self.cluster, NODES[node], case.protocol, refusal.user);
        for statement in refusal.session {
            client.set_up(statement);
        }
        let writer_id = refusal.while_waiting.map(|_| client.id());

        self.provoke(node, refusal.before_write, &case);
        let mut attempt = Attempt::begin(case, client);
        match refusal.while_waiting.zip(writer_id) {
            Some((statement, id)) => self.write_and_interrupt(&mut attempt, node, &id, statement),
            None => attempt.write(),
        }

        self.provoke((node + 1) % NODES.len(), refusal.before_commit, &attempt.case);
        attempt.commit();

        self.provoke(node, refusal.clean_up, &attempt.case);
        attempt.close();
        attempt
    }

    fn provoke(&mut self, node: usize, templates: &[&str], case: &Case) {
        for template in templates {
            self.sessions[node].ok(&rows::with_literals(template, &[case.target_row()]));
        }
    }

    /// Sends the write, and runs a statement in the second session as soon as the write waits.
    fn write_and_interrupt(&mut self, attempt: &mut Attempt, node: usize, writer_id: &str, statement: &str) {
        let session = &mut self.sessions[node];
        let condition = self.refusal.is_waiting;
        let waiting =
            format!("SELECT 1 FROM information_schema.processlist WHERE id = {writer_id} AND {condition}");

        std::thread::scope(|scope| {
            let writer = scope.spawn(|| attempt.write());
            wait::until("the write waits", PATIENCE, || match session.query(&waiting) {
                Told::Rows(rows) if !rows.is_empty() || writer.is_finished() => Ok(()),
                other => Err(format!("{other:?}")),
            });
            session.ok(&statement.replace("WRITER", writer_id));
        });
    }
}
