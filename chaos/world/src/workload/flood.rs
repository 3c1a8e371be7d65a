//! Flood workload: clients overwrite keys of the cache and attributes of a directory, and some read them.
//!
//! It checks the readers' part of the invariant `log`: a read is answered soon, however long the writers wait.

use super::*;
use plait_base::Bytes;
use plait_replica::Request;
use plait_replica::cache::{Door, Pipeline};
use plait_replica::tree::op::SetXattr;
use plait_replica::tree::{self, Change, Ino, Query};

pub const VALUE_BYTES: usize = 1500;
/// The directory `var`.
const DIRECTORY: Ino = Ino(2);
/// A read needs a round trip at the most, and the first ones an election.
const READ_NS_MAX: u64 = 400_000_000;
const ELECTED_NS: u64 = 2_000_000_000;

pub struct Flood {
    pub keys: u64,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Op {
    Set,
    SetAttribute,
    Get(Door),
    Stat,
}

impl Workload for Flood {
    type Op = Op;

    fn tables(&self) -> Vec<TableDef> {
        Vec::new()
    }

    fn rows(&self) -> Vec<Step> {
        Vec::new()
    }

    fn next(&mut self, at: At, _judge: &Judge, draws: &mut Draws) -> Task<Op> {
        let op = match at.client / 3 {
            0 => Op::Set,
            1 => Op::SetAttribute,
            _ => *draws.pick(&[Op::Get(Door::Primary), Op::Get(Door::Replica), Op::Stat]),
        };
        let writes = if matches!(op, Op::Set | Op::SetAttribute) { Writes::Alone } else { Writes::Nothing };
        Task { form: Form::Request, writes, op }
    }

    fn run(&mut self, op: &mut Op, _stage: u32, _last: &[StepResult], run: &mut Run) -> Next {
        let name = format!("user.{}", run.draws.below(self.keys));
        let value = Bytes::from(vec![run.at.op as u8; VALUE_BYTES]);
        let cache = |door: Door, words: &[&[u8]]| Request::Cache { door, commands: Pipeline::of(words) };

        Next::Request(match *op {
            Op::Set => cache(Door::Primary, &[b"SET", name.as_bytes(), &value]),
            Op::Get(door) => cache(door, &[b"STRLEN", name.as_bytes()]),
            Op::SetAttribute => {
                let change =
                    Change::SetXattr { ino: DIRECTORY, name: name.into(), value, how: SetXattr::Any };
                Request::Files(tree::Request::Change { change, life: None, by_kernel: false })
            }
            Op::Stat => Request::Files(tree::Request::Ask(Query::Attr { ino: DIRECTORY })),
        })
    }

    fn done(&mut self, op: Op, end: &End, judge: &mut Judge) {
        let waited_ns = judge.now_ns.saturating_sub(end.begun_ns.max(ELECTED_NS));
        if matches!(op, Op::Get(_) | Op::Stat) && waited_ns > READ_NS_MAX && !judge.loses_messages {
            judge.broken("log", format!("a read on {} has waited {} ms", end.at.slot, waited_ns / 1_000_000));
        }
    }

    fn last_read(&self) -> Vec<Step> {
        Vec::new()
    }

    fn last_check(&mut self, _slot: Slot, _results: &[StepResult], _judge: &mut Judge) {}
}
