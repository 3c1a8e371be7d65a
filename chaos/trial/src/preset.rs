//! The trials that have a command of their own.

pub mod buyers;
pub mod drill;
pub mod load;
pub mod own;
pub mod probe;
pub mod shop;
pub mod site;

/// The schema of their `verdict.json`.
pub const SCHEMA: &str = "plait.verdict/1";
