//! One SQL session in any of the protocols.

use super::mysql::Connection;
use super::rows::{self, Row};
use super::writes::Request;
use crate::outcomes::grpc::{self, block_on};
use crate::outcomes::law::Outcome;
use plait_library::Session;
use plait_tests::cluster::Cluster;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Protocol {
    Text,
    Prepared,
    Grpc,
}

pub const PROTOCOLS: [Protocol; 3] = [Protocol::Text, Protocol::Prepared, Protocol::Grpc];

pub enum Client {
    Text(Connection),
    Prepared(Connection),
    Grpc(Session),
}

impl Client {
    pub fn open(cluster: &Cluster, node: u8, protocol: Protocol, user: &str) -> Client {
        match protocol {
            Protocol::Text => Client::Text(Connection::open(cluster.sql_port(node), user)),
            Protocol::Prepared => Client::Prepared(Connection::open(cluster.sql_port(node), user)),
            Protocol::Grpc => {
                let session = block_on(grpc::client(cluster, node).session());
                Client::Grpc(session.expect("the node opens a session"))
            }
        }
    }

    /// The number that KILL takes.
    pub fn id(&mut self) -> String {
        match self {
            Client::Text(connection) | Client::Prepared(connection) => connection.id(),
            Client::Grpc(session) => {
                let done = block_on(session.sql("SELECT CONNECTION_ID()")).expect("a session has an id");
                done.results[0].rows[0][0].to_string()
            }
        }
    }

    /// In the prepared protocol, prepares a statement now, so that a later refusal strikes its execution.
    pub fn prepare(&mut self, template: &str, rows: &[Row]) {
        if let Client::Prepared(connection) = self {
            let _may_be_refused = connection.prepare(&rows::with_parameters(template, rows).0);
        }
    }

    /// Runs one statement in the session's protocol, and returns all its results.
    pub fn run(&mut self, statement: &str) -> Vec<Outcome> {
        match self {
            Client::Text(connection) => connection.query(statement, ""),
            Client::Prepared(connection) => connection.execute(statement, &[]),
            Client::Grpc(session) => vec![grpc::outcome(block_on(session.sql(statement)))],
        }
    }

    /// Runs a statement that must succeed. It is never prepared.
    #[track_caller]
    pub fn set_up(&mut self, statement: &str) {
        let results = match self {
            Client::Prepared(connection) => connection.query(statement, ""),
            _ => self.run(statement),
        };
        assert_eq!(results, [Outcome::Acknowledged], "{statement}");
    }

    /// Sends a write of these rows, and returns all its results. gRPC has one result for a whole request.
    pub fn write(&mut self, request: &Request, rows: &[Row]) -> Vec<Outcome> {
        match (self, request) {
            (Client::Grpc(session), Request::Steps(script)) => {
                vec![grpc::outcome(block_on(session.run(&script(rows))))]
            }
            (Client::Grpc(session), Request::Several(template)) => {
                vec![grpc::outcome(block_on(session.statements(&rows::with_literals(template, rows))))]
            }
            (Client::Text(connection), Request::Several(template) | Request::Load(template)) => {
                connection.query(&rows::with_literals(template, rows), &rows::as_file(rows))
            }
            (Client::Prepared(connection), Request::Statement(template)) => {
                let (text, parameters) = rows::with_parameters(template, rows);
                connection.execute(&text, &parameters)
            }
            (client, Request::Statement(template) | Request::Definition(template)) => {
                client.run(&rows::with_literals(template, rows))
            }
            (client, Request::Execute(template)) => {
                let prepared = client.run(&rows::with_literals(template, rows));
                if prepared == [Outcome::Acknowledged] {
                    client.run("EXECUTE stored_statement")
                } else {
                    prepared
                }
            }
            _ => unreachable!("the protocol has no such request"),
        }
    }
}
