//! Runs command scripts on a primary and a replica that share one log. Both must end with the same keys.
//!
//! The files `scripts/*.txt` contain commands and their answers, as `redis-cli --no-raw` prints them.
//! `PLAIT_GOLDEN=write` regenerates the expected answers. Check the new answers against a real Redis server.

mod evict;
mod fuzz;
mod increments;
mod long_scripts;
mod memory;
mod moving;
mod pair;
mod reference;
mod replica;
mod replies;
mod scripts;
mod transactions;
mod undo;

pub(crate) use pair::Pair;
