//! The command line of `plait`. It parses a command, calls an operation of `plait-control`, and presents the result.

pub mod cli;
pub mod say;
pub mod verb;
