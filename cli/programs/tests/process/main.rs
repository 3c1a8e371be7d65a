//! Tests `plait-node` from outside: real processes over loopback. Each test has its own ports and
//! directories.
//!
//! These tests check safety, not speed. They always wait for a condition, with a time-out far above the
//! expected time.

mod bench;
mod doors;
mod faults;
mod refusals;
mod strangers;
