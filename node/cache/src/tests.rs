//! Command scripts on a primary and a replica that follow one log. Both must have the same keys at the end.
//!
//! `scripts/*.txt` have commands and their answers, as `redis-cli --no-raw` prints them. With `PLAIT_GOLDEN=write` the
//! expected answers are written again. Compare them with those of a real server.

mod evict;
mod fuzz;
mod long_scripts;
mod pair;
mod reference;
mod replica;
mod replies;
mod scripts;
mod undo;

pub(crate) use pair::Pair;
