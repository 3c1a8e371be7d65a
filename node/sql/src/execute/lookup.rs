//! The hash table of a hash join.

use crate::execute::held::{Keys, Packed};
use crate::execute::{Cursor, Cx, Operator, Stop};
use crate::expr::Expr;
use crate::plan::tree::{self, HashKey};
use plait_store::Value;
use std::sync::Arc;

/// Ends a chain of rows.
const END: u32 = u32::MAX;

pub struct Lookup {
    plan: Arc<tree::Lookup>,
    input: Cursor,
    /// The values of [`tree::Lookup::depends`] for which the input was read, and whether it was read to its end.
    depends: Option<Vec<Value>>,
    filled: bool,
    rows: Packed,
    keys: Keys,
    /// The first and the last row of each key, and for each row the next with its key.
    chains: Vec<(u32, u32)>,
    links: Vec<u32>,
    /// The rows whose values have no key, though they are not NULL. They may equal anything.
    others: Vec<u32>,
    key: Vec<u8>,
    place: Place,
}

#[derive(Clone, Copy)]
enum Place {
    Before,
    /// At this row of a chain, and then at this one of `others`.
    Chain(u32, usize),
    /// At this one of all rows.
    All(usize),
}

/// What the values of a row's keys come to.
enum Made {
    Key,
    Null,
    NoKey,
}

impl Lookup {
    pub fn new(plan: Arc<tree::Lookup>, input: Cursor, cx: &Cx<'_, '_>) -> Lookup {
        let (rows, keys, place) = (Packed::new(cx), Keys::new(cx), Place::Before);
        let (chains, links, others, key) = Default::default();
        Lookup { plan, input, depends: None, filled: false, rows, keys, chains, links, others, key, place }
    }

    fn make_key(
        &mut self,
        side: fn(&HashKey) -> &Expr,
        cx: &Cx<'_, '_>,
        row: &[Value],
    ) -> Result<Made, Stop> {
        self.key.clear();
        cx.checks.next_row();
        cx.checks.steps(8);
        let mut made = Made::Key;
        for key in &self.plan.keys {
            let datum = side(key).eval(row, &mut { cx.checks })?;
            if datum.is_null() {
                return Ok(Made::Null);
            }
            if !key.equality.push(&datum, &mut self.key) {
                made = Made::NoKey;
            }
        }
        Ok(made)
    }

    fn fill(&mut self, cx: &mut Cx<'_, '_>, row: &mut [Value]) -> Result<(), Stop> {
        let now = self.plan.depends.iter().map(|id| &row[*id]);
        if self.depends.as_ref().is_none_or(|before| !before.iter().eq(now.clone())) {
            (self.depends, self.filled) = (Some(now.cloned().collect()), false);
            self.input.rewind();
            self.rows.clear();
            self.keys.clear();
            (self.chains, self.links, self.others) = Default::default();
        }
        while !self.filled && self.input.next(cx, row)? {
            let at = self.rows.len() as u32;
            match self.make_key(|key| &key.own, cx, row)? {
                Made::Null => continue,
                Made::NoKey => self.others.push(at),
                Made::Key => match self.keys.number(&self.key)? {
                    (_, true) => self.chains.push((at, at)),
                    (number, false) => {
                        self.links[std::mem::replace(&mut self.chains[number].1, at) as usize] = at
                    }
                },
            }
            self.links.push(END);
            cx.checks.reads(self.rows.push(self.plan.columns.iter().map(|id| &row[*id]))?);
        }
        self.filled = true;
        Ok(())
    }
}

impl Operator for Lookup {
    fn next(&mut self, cx: &mut Cx<'_, '_>, row: &mut [Value]) -> Result<bool, Stop> {
        if let Place::Before = self.place {
            self.fill(cx, row)?;
            self.place = match self.make_key(|key| &key.sought, cx, row)? {
                Made::Key => {
                    Place::Chain(self.keys.find(&self.key).map_or(END, |number| self.chains[number].0), 0)
                }
                Made::Null => Place::All(self.rows.len()),
                Made::NoKey => Place::All(0),
            };
        }
        let (at, next) = match self.place {
            Place::Chain(END, other) if other < self.others.len() => {
                (self.others[other] as usize, Place::Chain(END, other + 1))
            }
            Place::Chain(at, other) if at != END => {
                (at as usize, Place::Chain(self.links[at as usize], other))
            }
            Place::All(at) if at < self.rows.len() => (at, Place::All(at + 1)),
            _ => return Ok(false),
        };
        cx.proceed()?;
        self.place = next;
        cx.checks.reads(self.rows.restore(at, row, self.plan.columns.iter().copied()));
        Ok(true)
    }

    fn rewind(&mut self) {
        self.place = Place::Before;
    }
}
