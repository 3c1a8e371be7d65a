//! The site: real web servers, balancers and a CDN around a cluster, with an application on them.
//!
//! A [`description`] says what the user wants. `level` turns it into the supervisor's plan, with one module and one
//! template for each program, and `code` gives each node its copy of the application. The operations ([`up`],
//! [`scale`], [`status`]) return typed values and never print.

mod cache;
pub mod cloud;
mod code;
pub mod cron;
pub mod description;
pub mod doors;
pub mod ini;
pub mod layout;
mod level;
mod links;
pub mod machine;
pub mod preset;
pub mod relay;
pub mod release;
pub mod rotate;
pub mod scale;
mod seed;
pub mod status;
mod steer;
pub mod tools;
pub mod traces;
pub mod up;
pub mod variables;
pub mod visitors;
pub mod web;

pub use level::files_of;
