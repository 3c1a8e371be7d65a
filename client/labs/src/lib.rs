//! Labs: lessons that run on a cluster of their own, and check themselves.
//!
//! A lab is a folder of text and data (docs/labs.md). `folder` reads it, and `lab` and `rules` say what it may
//! contain. `sitting` is the one lab under way, with its cluster. `runner` carries out steps, `facts` finds what checks
//! ask for, and `record` keeps the results. `markup` lays out the introduction. Nothing here prints.

mod facts;
mod folder;
pub mod journal;
mod lab;
pub mod markup;
mod record;
mod rules;
mod runner;
mod sitting;

pub use folder::{all, find};
pub use lab::{Lab, Question, letter};
pub use record::{Checked, Listed, Record, list, records, report};
pub use runner::{Ran, Runner, Shown};
pub use sitting::Sitting;

#[cfg(test)]
mod tests;
