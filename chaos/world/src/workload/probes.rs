//! Probes: clients ask the nodes whether a write would be confirmed, as `plait status` does.
//!
//! A confirmed probe names an entry of the log. That entry must be on a majority of the disks, and must be later than
//! each entry that a probe had confirmed before this one began.

use super::*;
use plait_base::Room;
use plait_replica::{Reply, Request};

const ROOMS: [Room; 3] = [Room::Store, Room::Cache, Room::Files];

#[derive(Default)]
pub struct Probes {
    /// For each room, the newest entry that a probe has confirmed.
    confirmed: [u64; 3],
}

pub struct Op {
    /// A position in [`ROOMS`].
    room: usize,
    /// The newest entry that was confirmed when the probe began.
    floor: u64,
}

impl Workload for Probes {
    type Op = Op;

    fn tables(&self) -> Vec<TableDef> {
        Vec::new()
    }

    fn rows(&self) -> Vec<Step> {
        Vec::new()
    }

    fn next(&mut self, _at: At, _judge: &Judge, draws: &mut Draws) -> Task<Op> {
        let room = draws.below(ROOMS.len() as u64) as usize;
        Task { form: Form::Request, writes: Writes::Nothing, op: Op { room, floor: 0 } }
    }

    fn begun(&mut self, op: &mut Op, _judge: &Judge) {
        op.floor = self.confirmed[op.room];
    }

    fn run(&mut self, op: &mut Op, _stage: u32, _last: &[StepResult], _run: &mut Run) -> Next {
        Next::Request(Request::Probe(ROOMS[op.room]))
    }

    fn done(&mut self, op: Op, end: &End, judge: &mut Judge) {
        let slot = end.at.slot;
        let index = match end.reply {
            Some(Reply::Probe(Ok(index))) => index.0,
            Some(Reply::Probe(Err(failure))) if !judge.has_faults && !ROOMS[op.room].has_primary() => {
                return judge
                    .broken("probe", format!("a probe on {slot} fails without any fault: {failure}"));
            }
            _ => return,
        };

        if index <= op.floor {
            let why = format!(
                "a probe on {slot} names entry {index}, and entry {} was stable before it began",
                op.floor
            );
            judge.broken("probe", why);
        }
        if !judge.acks.is_on_a_majority(index) {
            judge.broken("probe", format!("a probe on {slot} names entry {index}, which too few disks have"));
        }
        self.confirmed[op.room] = self.confirmed[op.room].max(index);
    }

    fn last_read(&self) -> Vec<Step> {
        Vec::new()
    }

    fn last_check(&mut self, _slot: Slot, _results: &[StepResult], _judge: &mut Judge) {}
}
