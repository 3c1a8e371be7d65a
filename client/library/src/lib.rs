//! A client library for a running cluster of Plait, over gRPC.
//!
//! A program asks a [`Client`] to run a [`Script`] and gets one of three answers: yes, no, unknown. After a
//! retryable refusal, the script is retried until the deadline. After an unknown outcome, it is never
//! retried.
//!
//! ```no_run
//! # async fn demo() -> Result<(), plait_library::Error> {
//! let nodes: Vec<std::net::SocketAddr> = [13351, 13352, 13353].map(|port| ([127, 0, 0, 1], port).into()).into();
//! let client = plait_library::Client::new(&nodes, "plait", "plait");
//! let script = plait_library::Script::new().add("counters", [1], "n", 1);
//! let done = client.transact(&script).await?;
//! println!("committed at seqno {}", done.seqno);
//! # Ok(())
//! # }
//! ```

mod admin;
mod client;
mod error;
mod fault;
mod link;
pub mod resp;
mod script;
mod shell;
mod test_cluster;

pub use admin::{Admin, DiskRule, LinkRule};
pub use client::{Client, Policy, Session};
pub use error::{Error, Outcome};
pub use fault::{Failure, Fault, Node};
pub use link::{Done, channel};
pub use script::{Isolation, Rows, Script, Value};
pub use shell::{Answer, Shell, Warning};
pub use test_cluster::TestCluster;
