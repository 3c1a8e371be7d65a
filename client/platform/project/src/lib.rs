//! A Magento Cloud project: one Git repository, whose branches are deployed to environments.
//!
//! [`files`] reads the project's YAML files into a description of a site. [`rules`] is the table of the four tiers. An
//! [`environment`] is a cluster with that site, and [`deploy`] gives it a release. Operations return typed values and never
//! print.

mod build;
pub mod check;
pub mod deploy;
pub mod environment;
pub mod files;
mod git;
mod hook;
pub mod init;
mod mounts;
pub mod moves;
mod php;
pub mod rules;
mod yaml;
