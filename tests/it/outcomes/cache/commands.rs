//! The cache's commands that write, the keys that they use, and the model of their effect.
//!
//! The state of a database is the size of each key: its length, or its number of items. A missing key has size 0.

use std::collections::BTreeMap;

pub type State = BTreeMap<&'static str, i64>;

/// Each key, with the command that gives its size.
pub const KEYS: [(&str, &str); 13] = [
    ("first", "STRLEN"),
    ("last", "STRLEN"),
    ("old", "STRLEN"),
    ("text", "STRLEN"),
    ("new-text", "STRLEN"),
    ("number", "STRLEN"),
    ("list", "LLEN"),
    ("new-list", "LLEN"),
    ("hash", "HLEN"),
    ("set", "SCARD"),
    ("new-set", "SCARD"),
    ("ranks", "ZCARD"),
    ("stream", "XLEN"),
];

/// These commands make the initial state of an empty database.
pub const INITIAL: [&str; 3] = ["MSET old a text abc number 9", "RPUSH list a b", "SADD set a b"];

/// In `words`, `VALUE` stands for a value, and `SIZE` and `BITS` for its length in bytes and in bits.
pub struct Command {
    pub words: &'static str,
    /// The keys that it changes, and by how much their size grows.
    pub effect: &'static [(&'static str, Growth)],
}

#[derive(Clone, Copy)]
pub enum Growth {
    By(i64),
    /// The length of the value, plus this.
    ByValue(i64),
}

use Growth::{By, ByValue};

impl Command {
    pub fn words(&self, value_bytes: usize) -> Vec<String> {
        let word = |word| match word {
            "VALUE" => "v".repeat(value_bytes),
            "SIZE" => value_bytes.to_string(),
            "BITS" => (8 * value_bytes).to_string(),
            other => other.to_owned(),
        };
        self.words.split(' ').map(word).collect()
    }

    pub fn apply(&self, state: &mut State, value_bytes: usize) {
        for (key, growth) in self.effect {
            *state.entry(key).or_default() += match growth {
                By(items) => *items,
                ByValue(more) => value_bytes as i64 + more,
            };
        }
        state.retain(|_, size| *size != 0);
    }

    /// True if it makes a large value from a short request.
    pub fn takes_offset(&self) -> bool {
        ["SIZE", "BITS"].iter().any(|word| self.words.contains(word))
    }
}

/// A command that is meant to fail, and so has no effect.
pub const fn failing(words: &'static str) -> Command {
    Command { words, effect: &[] }
}

/// The commands that stand beside the one under test. A full cache takes the DEL, but not the others.
pub const SET_FIRST: Command = Command { words: "SET first a", effect: &[("first", By(1))] };
pub const SET_LAST: Command = Command { words: "SET last a", effect: &[("last", By(1))] };
pub const DELETE_OLD: Command = Command { words: "DEL old", effect: &[("old", By(-1))] };

pub const COMMANDS: &[Command] = &[
    Command { words: "SET new-text VALUE", effect: &[("new-text", ByValue(0))] },
    Command { words: "GETSET text VALUE", effect: &[("text", ByValue(-3))] },
    Command {
        words: "MSET number 10 new-text VALUE",
        effect: &[("number", By(1)), ("new-text", ByValue(0))],
    },
    Command { words: "APPEND text VALUE", effect: &[("text", ByValue(0))] },
    Command { words: "SETRANGE new-text SIZE a", effect: &[("new-text", ByValue(1))] },
    Command { words: "SETBIT new-text BITS 1", effect: &[("new-text", ByValue(1))] },
    Command { words: "BITFIELD new-text SET u8 0 1 SET u8 BITS 1", effect: &[("new-text", ByValue(1))] },
    Command { words: "INCR number", effect: &[("number", By(1))] },
    Command { words: "RPUSH list c VALUE", effect: &[("list", By(2))] },
    Command { words: "HSET hash a b c VALUE", effect: &[("hash", By(2))] },
    Command { words: "SADD set c VALUE", effect: &[("set", By(2))] },
    Command { words: "ZADD ranks 1 a 2 VALUE", effect: &[("ranks", By(2))] },
    Command { words: "XADD stream * a VALUE", effect: &[("stream", By(1))] },
    Command { words: "COPY list new-list", effect: &[("new-list", By(2))] },
    Command { words: "LMOVE list new-list LEFT LEFT", effect: &[("list", By(-1)), ("new-list", By(1))] },
    Command { words: "SORT list ALPHA STORE new-list", effect: &[("new-list", By(2))] },
    Command { words: "SUNIONSTORE new-set set", effect: &[("new-set", By(2))] },
    Command { words: "BITOP NOT new-text text", effect: &[("new-text", By(3))] },
];
