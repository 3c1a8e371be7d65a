//! Aimed faults. A front door hands a connection to a *tap*, which reads each request and can make it fail.
//!
//! [`Taps`] is the state that all taps of a cluster share: the faults that wait, and the record of a sweep.
//! [`sql`] and [`cache`] each carry one connection. docs/guides/sweep.md has the failures, and their causes in production.
//! Invariant: a tap gives a client only what a failure of the real services can give it.
//! Invariant: a tap that can't tell what a request does takes it for a write that commits.
//! Invariant: no login enters a record. Its only values are the names of the cache's keys, and the beginnings of what reads return.

pub mod cache;
mod connection;
mod link;
mod naming;
mod recorder;
mod request;
mod shape;
pub mod sql;
mod taps;
mod turns;
mod upstream;
mod values;

pub use cache::OWN_KEYS;
pub use connection::{Connection, Origin};
pub use link::Ending;
pub use naming::{Naming, orders_in};
pub use recorder::{Look, Order, Plan, REQUESTS_MAX, Record, Settings};
pub use request::{Branch, Case, Change, Client, Failure, Kind, Outcome, Request, Service};
pub use shape::{cache_key, is_one_step, plain};
pub use taps::{Aim, Fired, LATE_BY, Taps};
pub use turns::{Point, Side, Turns};
pub use values::shown_value;
