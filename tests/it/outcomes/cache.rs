//! Runs each refusal against each of the cache's commands, in each form and protocol.

pub mod case;
pub mod client;
pub mod commands;
pub mod forms;
pub mod refusals;

use super::law::{self, Report};
use super::{Coverage, NODES};
use case::{Case, PLACES};
use client::{Client, PROTOCOLS, node_port, replica_port};
use commands::State;
use forms::FORMS;
use plait_tests::cluster::Cluster;
use refusals::Refusal;

/// A `quorum` and an `async` database.
const DATABASES: [u8; 2] = [0, 1];

/// Loads the function. It also makes the second database `async`.
pub fn prepare(cluster: &Cluster) {
    let mut admin = Client::at(node_port(cluster, 1));
    admin.ok("CONFIG SET repl-ack 1:async");
    admin.ok_words(forms::load_function());
}

/// Runs all cases of a refusal on a cluster that is prepared.
pub fn run(cluster: &Cluster, refusal: &Refusal, coverage: Coverage) -> Result<(), &'static str> {
    let mut report = Report::new(refusal.name);
    let primary = cluster.leader();
    let admin = Client::at(node_port(cluster, primary));
    let replicas = NODES.map(|node| Client::at(replica_port(cluster, node)));
    let mut runner = Runner { cluster, refusal, primary, admin, replicas };

    for database in DATABASES {
        case::reset(&mut runner.admin, database);
    }
    let initial = case::read_state(&mut runner.admin, DATABASES[0]);

    (refusal.begin)(cluster);
    for case in cases(refusal, coverage) {
        runner.run(case, &initial, &mut report);
    }
    (refusal.suspend)(&mut runner.admin);
    (refusal.end)(cluster);

    report.finish()
}

fn cases(refusal: &Refusal, coverage: Coverage) -> Vec<Case> {
    let mut cases = Vec::new();

    for (command_index, command) in refusal.commands.iter().enumerate() {
        for (form_index, form) in FORMS.into_iter().enumerate() {
            // The choices move on with the command and the form, so that a sample still has each of them.
            let mut turn = command_index + form_index;
            let protocols =
                if refusal.is_sampled { coverage.choose(&PROTOCOLS, turn) } else { PROTOCOLS.to_vec() };

            for protocol in protocols {
                turn += 1;
                for place in coverage.choose(&PLACES, turn) {
                    for database in coverage.choose(&DATABASES, turn / PLACES.len()) {
                        cases.push(Case {
                            command,
                            value_bytes: refusal.value_bytes,
                            place,
                            form,
                            protocol,
                            database,
                        });
                    }
                }
            }
        }
    }

    cases.retain(refusal.strikes);
    cases
}

struct Runner<'a> {
    cluster: &'a Cluster,
    refusal: &'a Refusal,
    primary: u8,
    admin: Client,
    replicas: [Client; 3],
}

impl Runner<'_> {
    fn run(&mut self, case: Case, initial: &State, report: &mut Report) {
        let refusal = self.refusal;
        let mut client = if refusal.is_at_replica {
            Client::at(replica_port(self.cluster, self.primary % 3 + 1))
        } else {
            Client::open(self.cluster, self.primary, case.protocol)
        };

        (refusal.renew)(&mut self.admin);
        let attempt = case.send(&mut client, refusal.prelude);

        // The replicas show a write to an `async` database once it is committed, and SAVE waits for that.
        self.admin.ok("SAVE");
        let stored = self.replicas.each_mut().map(|replica| case::read_state(replica, case.database));

        let mut checks = vec![
            law::check_stored(&stored, &attempt.allowed(initial)),
            law::check_heard(attempt.outcome(), refusal.codes),
        ];
        if !refusal.spares_other_commands {
            checks.push(attempt.check_whole());
        }
        report.record(&attempt, attempt.outcome(), checks);

        if stored.iter().any(|state| state != initial) {
            (refusal.suspend)(&mut self.admin);
            case::reset(&mut self.admin, case.database);
        }
    }
}
