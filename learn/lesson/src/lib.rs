//! Labs as text and data (docs/learn/labs.md), for a real cluster and for the playground.
//!
//! `folder` reads a lab, and `lab` and `rules` say what it may contain. `facts` judges its checks, `record` is its
//! result, and `markup` lays out its introduction. Nothing here runs a step.

pub mod assignment;
pub mod facts;
pub mod folder;
pub mod lab;
pub mod markup;
pub mod record;
pub mod rules;

pub use lab::Lab;
pub use record::{Record, report};

#[cfg(test)]
mod tests;
