//! Labs: lessons that run on a cluster of their own, and check themselves.
//!
//! `plait-lesson` reads them. `sitting` is the one lab under way, with its cluster. `runner` carries out steps, `facts`
//! finds what checks ask for, and `record` keeps the results. Nothing here prints.

mod attempts;
mod facts;
mod homework;
pub mod journal;
mod record;
mod runner;
mod sitting;

use plait_lesson::{folder, lab, rules};

pub use folder::{all, find};
pub use homework::Homework;
pub use lab::{Lab, Question, letter};
pub use plait_lesson::record::{Checked, Listed, Ran, Record, Shown};
pub use plait_lesson::{assignment, markup};
pub use record::{keep_grade, list, records, report};
pub use runner::Runner;
pub use sitting::Sitting;
