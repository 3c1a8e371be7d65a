//! `plait test --explore`: tries a scenario's sessions in many orders, on all nodes, and with one fault (docs/guides/scenarios.md).
//!
//! A `schedule` names the choices of one run, and `interleave` makes that run on a new simulated cluster. Each choice that the run could
//! have made differently gives another schedule. `search` tries them on all cores, the simplest first. The scenario's checks judge a
//! run, or else `serial` does. `finding` writes the first wrong run as a `table` and as a scenario, which `written` runs.
//! `dependence` learns which steps concern other sessions, so that the search skips orders that should not differ. `errors` counts
//! those that have ended a session. `sample` tries a few random schedules in place of all.
//! `hazards` and `crossing` find the places at which a real server may do more than the runs have shown.
//!
//! Invariant: the verdict depends neither on the number of threads nor on their speed, unless the time runs out.
//! Source: Musuvathi and Qadeer, "Iterative Context Bounding for Systematic Testing of Multithreaded Programs", 2007.

mod ascending;
mod crossing;
mod dependence;
mod difference;
mod errors;
mod faults;
mod finding;
mod hazards;
mod interleave;
mod outcome;
mod sample;
mod schedule;
mod search;
mod serial;
mod sessions;
mod table;
mod written;

pub use errors::{ErrorCount, ErrorTally};
pub use faults::FaultKind;
pub use finding::{Cause, Finding};
pub use hazards::Hazards;
pub use sample::sample;
pub use schedule::Bounds;
pub use search::{Exploration, Limits, Observer, SearchVerdict, explore};
pub use sessions::Sessions;
pub use written::{WrittenRun, run_as_written};
