//! The trials that go through the real site.

pub mod buyers;
pub mod drill;
