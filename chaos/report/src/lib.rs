//! Draws a run as one HTML file, from data in the form `plait.report/1` (docs/reference/histories.md#the-report).
//!
//! [`of_directory`] collects that data from the files of a trial. `plait-chaos` collects it from a simulated run.

mod comparison;
mod directory;
mod history;
mod outages;
mod page;
pub mod stories;
mod sweep;

pub use comparison::{Part, comparison};
pub use directory::of_directory;
pub use history::{anomalies_of, ms, operations_of};
pub use page::{is_page, page};

pub const SCHEMA: &str = "plait.report/1";
/// Stands for the node in a history if the client can't know it.
pub const FRONT_DOOR: &str = "front door";
