//! What people type and read, in the same words on a real cluster and in the playground. Nothing here does I/O.

pub mod answer;
pub mod columns;
pub mod command;
pub mod fail;
pub mod fault;
pub mod faults;
pub mod forbidden;
pub mod like;
pub mod notice;
pub mod outcome;
pub mod slot;
mod span;
pub mod text;
pub mod unit;
pub mod writes;
