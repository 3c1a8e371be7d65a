//! A client library for Plait over gRPC, and the parts of the program `plait`.
//!
//! A program asks a [`Client`] to run a [`Script`] and gets one of three answers: yes, no, unknown. After a
//! retryable refusal, the script is retried until the deadline. After an unknown outcome, it is never
//! retried.
//!
//! ```no_run
//! # async fn demo() -> Result<(), plait_client::Error> {
//! let nodes: Vec<std::net::SocketAddr> = [13351, 13352, 13353].map(|port| ([127, 0, 0, 1], port).into()).into();
//! let client = plait_client::Client::new(&nodes, "plait", "plait");
//! let script = plait_client::Script::new().add("counters", [1], "n", 1);
//! let done = client.transact(&script).await?;
//! println!("committed at seqno {}", done.seqno);
//! # Ok(())
//! # }
//! ```

mod admin;
mod client;
mod error;
mod link;
mod script;

pub use admin::{Admin, LinkRule};
pub use client::{Client, Policy, Session};
pub use error::{Error, Outcome};
pub use link::Done;
pub use script::{Isolation, Rows, Script, Value};

// Parts of the program `plait`. `plait-bench` uses some of them.
pub mod account;
pub mod cli;
pub mod cluster;
mod events;
pub mod fail;
pub mod faults;
pub mod home;
pub mod http;
mod keys;
mod mounts;
pub mod mysql;
pub mod ports;
pub mod process;
pub mod resp;
pub mod say;
pub mod slot;
pub mod supervise;
pub mod verb;
