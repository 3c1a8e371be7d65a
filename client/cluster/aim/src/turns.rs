//! Lets two operations take turns.
//!
//! Invariant: only the operation whose turn it is can send. The other is *parked*, before a request or before its answer, or
//! waits at the server. So the turn tells whose a request is, also if one server sends those of both.

use crate::request::Request;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// An operation polls if it sends one request so many times more than usual, within one turn.
const POLLS_MIN: u32 = 3;

/// One of the two operations of a race.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Side {
    #[default]
    Command,
    Rival,
}

impl Side {
    pub const BOTH: [Side; 2] = [Side::Command, Side::Rival];

    pub fn at(self) -> usize {
        self as usize
    }

    pub fn other(self) -> Side {
        Side::BOTH[1 - self.at()]
    }
}

/// A request of an operation, by its [key and its occurrence](Request::key).
pub type Point = (u32, u32);

/// The plan of a run in which two operations take turns.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Turns {
    /// The side whose turn it is.
    pub turn: Side,
    /// The request before which each side is parked.
    pub pauses: [Option<Point>; 2],
    /// How often an operation usually sends each key. One that polls is parked too. It is empty in a serial run.
    pub usual: BTreeMap<u32, u32>,
    /// True if the rival's new connections go to another node.
    pub is_apart: bool,
}

/// The state of such a run.
pub(crate) struct Rota {
    pub turns: Turns,
    pub parked: [bool; 2],
    /// How often each key has come in this turn.
    counts: BTreeMap<u32, u32>,
}

impl Rota {
    pub fn new(turns: Turns) -> Rota {
        Rota { turns, parked: [false; 2], counts: BTreeMap::new() }
    }

    pub fn give_turn(&mut self, side: Side) {
        self.turns.turn = side;
        self.parked[side.at()] = false;
        self.counts.clear();
    }

    /// Counts a request that has just come, and returns true if its operation is to be parked before it.
    pub fn stops(&mut self, request: &Request) -> bool {
        let count = self.counts.entry(request.key).or_default();
        *count += 1;

        let usual = self.turns.usual.get(&request.key).unwrap_or(&0);
        let is_polling = !self.turns.usual.is_empty() && *count > usual + POLLS_MIN;
        let pause = self.turns.pauses[request.side.at()].take_if(|it| *it == (request.key, request.nth));
        pause.is_some() || is_polling
    }
}
