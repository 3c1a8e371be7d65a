//! Aimed faults. A front door hands a connection to a *tap*, which reads each request and can make it fail.
//!
//! [`Taps`] is the state that all taps of a cluster share: the faults that wait, and the record of a sweep.
//! [`sql`] and [`cache`] each carry one connection. docs/guides/sweep.md has the failures, and their causes in production.
//! Invariant: a tap gives a client only what a failure of the real services can give it.
//! Invariant: no value and no login enters a record.

pub mod cache;
mod link;
mod request;
mod shape;
pub mod sql;
mod taps;

pub use link::Ending;
pub use request::{Case, Failure, Kind, Outcome, Request, Service};
pub use shape::plain;
pub use taps::{Aim, Connection, Fired, Look, Order, REQUESTS_MAX, Record, Taps};
