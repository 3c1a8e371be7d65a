//! A scenario is a text file with sessions, faults and expected answers (docs/guides/scenarios.md).
//!
//! `parse` turns the text into a [`Scenario`]. `script` follows its lines with a [`Runner`], which holds the sessions and records a
//! history. A [`Driver`] connects the runner to a cluster: `plait-play` has the simulated one, and `plait-live` the real one.
//! `update` writes a history's answers into the text. `divide` gives each statement a step of its own, for exploring.
//!
//! This crate has no clock and opens no file.

mod answer;
mod call;
mod command;
mod data;
mod divide;
mod driver;
mod expected;
mod expiry;
mod forbidden;
mod history;
mod parse;
mod pitfalls;
mod runner;
mod scenario;
mod script;
mod sources;
mod statements;
#[cfg(test)]
mod tests;
mod update;
mod variables;

pub use answer::{Answer, Row, row_text};
pub use call::{Call, FileCall};
pub use command::{Command, Moment};
pub use data::{Contents, Data, KnownTable};
pub use driver::{ConnectionId, Driver, Patience};
pub use expected::Expected;
pub use history::{Event, Mismatch};
pub use parse::BYTES_MAX;
pub use plait_load::Service;
pub use plait_words::command::Action;
pub use plait_words::forbidden::Forbidden;
pub use plait_words::like::Like;
pub use runner::Runner;
pub use scenario::{Item, Place, Placement, SERVER, SYNC_WAIT, Scenario, Step};
pub use script::OnMismatch;
pub use statements::Statement;
pub use variables::{Variables, variables_text};
