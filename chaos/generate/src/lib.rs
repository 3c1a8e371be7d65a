//! Generated scenarios check Plait's SQL features in combination (docs/internals/simulation.md).
//!
//! `grammar` expands the rules of `grammar.txt`, and `draw` makes a [`Draft`] of a scenario from them. Its sessions are guarded by
//! SERIALIZABLE or by a common lock, so each run must equal a serial one. `check` tries some runs.
//! `transcript` prepares the comparison of a serial run with MariaDB. `order` runs the unguarded scenarios of `tests/differential`.
//!
//! Invariant: a scenario and its runs depend only on the seed.
//! Source: Groce et al., "Swarm Testing", 2012.

mod check;
mod draft;
mod draw;
mod grammar;
mod order;
mod transcript;

pub use check::{Checked, Failure, check};
pub use draft::{Draft, Part};
pub use draw::{draw, is_portable};
pub use order::{asks_for_retry, run_in_order};
pub use transcript::Transcript;
