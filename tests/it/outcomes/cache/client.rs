//! Sends commands to the cache over RESP or gRPC, and turns their answers into outcomes.

use crate::outcomes::PATIENCE;
use crate::outcomes::grpc::{self, block_on};
use crate::outcomes::law::Outcome;
use plait_library::resp::{self, Answer, Connection};
use plait_tests::cluster::Cluster;
use std::net::SocketAddr;

pub type Words = Vec<String>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Protocol {
    Resp,
    /// RESP to a follower, which passes the connection on to the primary.
    RespForwarded,
    Grpc,
}

pub const PROTOCOLS: [Protocol; 3] = [Protocol::Resp, Protocol::RespForwarded, Protocol::Grpc];

pub enum Client {
    Resp(Connection),
    Grpc(plait_library::Client),
}

/// The port that leads to the primary through this node.
pub fn node_port(cluster: &Cluster, node: u8) -> u16 {
    cluster.base + 20 + u16::from(node)
}

/// The port that serves this node's own copy.
pub fn replica_port(cluster: &Cluster, node: u8) -> u16 {
    cluster.base + 60 + u16::from(node)
}

pub fn words(command: &str) -> Words {
    command.split(' ').map(str::to_owned).collect()
}

impl Client {
    pub fn open(cluster: &Cluster, primary: u8, protocol: Protocol) -> Client {
        match protocol {
            Protocol::Resp => Client::at(node_port(cluster, primary)),
            Protocol::RespForwarded => Client::at(node_port(cluster, primary % 3 + 1)),
            Protocol::Grpc => Client::Grpc(grpc::client(cluster, primary)),
        }
    }

    pub fn at(port: u16) -> Client {
        let connection = Connection::open(SocketAddr::from(([127, 0, 0, 1], port)), PATIENCE);
        let mut client = Client::Resp(connection.expect("the port listens"));
        client.ok("AUTH plait");
        client
    }

    /// Sends all commands at once. If the connection ends, the answers are fewer than the commands.
    pub fn pipeline(&mut self, commands: &[Words]) -> Vec<Answer> {
        match self {
            Client::Resp(connection) => {
                let bytes: Vec<Vec<u8>> = commands.iter().map(|words| resp::encode(words)).collect();
                // If the cache refuses a command before its end, sending fails, but answers can still be read.
                let _may_fail = connection.send(&bytes.concat());
                commands.iter().map_while(|_| connection.read().ok()).collect()
            }
            Client::Grpc(client) => {
                let commands: Vec<Vec<&[u8]>> =
                    commands.iter().map(|words| words.iter().map(String::as_bytes).collect()).collect();
                let commands: Vec<&[&[u8]]> = commands.iter().map(Vec::as_slice).collect();

                match block_on(client.cache(&commands)) {
                    Ok(answers) => answers,
                    failure => match grpc::outcome(failure) {
                        Outcome::Refused(error) => vec![Answer::Error(error); commands.len()],
                        _ => Vec::new(),
                    },
                }
            }
        }
    }

    /// Runs a command that must succeed.
    #[track_caller]
    pub fn ok(&mut self, command: &str) -> Answer {
        self.ok_words(words(command))
    }

    #[track_caller]
    pub fn ok_words(&mut self, words: Words) -> Answer {
        let name = words[0].clone();
        match self.pipeline(&[words]).pop() {
            failure @ (None | Some(Answer::Error(_))) => panic!("{name}: {failure:?}"),
            Some(answer) => answer,
        }
    }
}

/// The outcome of one command. `None`: it has got no answer.
pub fn outcome(answer: Option<&Answer>) -> Outcome {
    match answer {
        None => Outcome::Unknown,
        Some(Answer::Error(error)) => Outcome::Refused(error.clone()),
        Some(_) => Outcome::Acknowledged,
    }
}
