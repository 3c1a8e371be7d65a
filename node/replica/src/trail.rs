//! Remembers the newest operations of the log, and when each of them passed its stages on this node.
//!
//! The console draws its ribbons, its latencies and the path of one write from this. Recording copies a few numbers;
//! names and JSON are made only on request. All lists are rings of a fixed length.

use crate::event::Summary;
use crate::{Event, Positions, Replica};
use plait_base::{Mono, Now, Room, Slot};
use serde_json::{Value, json};
use std::collections::VecDeque;

/// Length of the rings of operations, positions and answers.
const KEPT_MAX: usize = 1024;
/// Number of refused operations that are kept for longer.
const REFUSED_MAX: usize = 16;
/// Longest reason of a refusal, in characters. A reason may quote a whole key.
const REASON_CHARS_MAX: usize = 300;

/// Upper bounds of the buckets of commit times, in microseconds.
pub const COMMIT_BOUNDS_US: [u64; 26] = [
    100, 200, 300, 500, 700, 1000, 1500, 2000, 3000, 5000, 7000, 10_000, 15_000, 20_000, 30_000, 50_000,
    70_000, 100_000, 150_000, 200_000, 300_000, 500_000, 1_000_000, 2_000_000, 5_000_000, 10_000_000,
];

/// Histogram of the time from a SQL request that commits to its answer. The last bucket has no upper bound.
#[derive(Debug, Default)]
pub struct Commits {
    pub buckets: [u64; COMMIT_BOUNDS_US.len() + 1],
    pub sum_us: u64,
}

#[derive(Debug, Clone)]
struct Operation {
    applied: Mono,
    index: u64,
    seqno: u64,
    origin: Slot,
    room: Room,
    summary: Option<Summary>,
    refusal: Option<Box<str>>,
}

#[derive(Debug, Default)]
pub struct Trail {
    operations: VecDeque<Operation>,
    refused: VecDeque<Operation>,
    /// Each change of the log's positions in the present term. An earlier term may have had other entries at the same
    /// indexes.
    marks: VecDeque<(Mono, Positions)>,
    /// For commits of this node's clients: the seqno, and the times of request and answer.
    answers: VecDeque<(u64, Mono, Mono)>,
    commits: Commits,
    /// Number of operations applied in each room, and number of refused transactions.
    applied: [u64; Room::ALL.len()],
    refusals: u64,
}

fn keep<T>(ring: &mut VecDeque<T>, max: usize, item: T) {
    if ring.len() == max {
        ring.pop_front();
    }
    ring.push_back(item);
}

impl Trail {
    pub fn commits(&self) -> &Commits {
        &self.commits
    }

    pub fn mark(&mut self, now: Mono, positions: Positions) {
        match self.marks.back() {
            Some((_, last)) if *last == positions => return,
            Some((_, last)) if last.term != positions.term => self.marks.clear(),
            _ => {}
        }
        keep(&mut self.marks, KEPT_MAX, (now, positions));
    }

    pub fn note(&mut self, applied: Mono, event: &Event) {
        let (index, seqno, origin, room, summary, verdict) = match event {
            Event::Ordered { index, seqno, id, verdict, summary } => {
                (index.0, seqno.0, id.slot, id.room, *summary, &**verdict)
            }
            Event::CacheOrdered { index, seqno, origin } => {
                (index.0, seqno.0, *origin, Room::Cache, None, "done")
            }
            _ => return,
        };
        let refusal =
            (verdict != "done").then(|| verdict.chars().take(REASON_CHARS_MAX).collect::<String>().into());
        let operation = Operation { applied, index, seqno, origin, room, summary, refusal };
        self.applied[room.at()] += 1;
        // `IF EXISTS` and `IF NOT EXISTS` turn the refusal of a definition into a success, so those are not listed.
        if operation.refusal.is_some() && room == Room::Store && summary != Some(Summary::Definition) {
            self.refusals += 1;
            keep(&mut self.refused, REFUSED_MAX, operation.clone());
        }
        keep(&mut self.operations, KEPT_MAX, operation);
    }

    pub fn answered(&mut self, seqno: u64, asked: Mono, now: Mono) {
        let us = now.since(asked).as_micros() as u64;
        self.commits.buckets[COMMIT_BOUNDS_US.partition_point(|bound| *bound < us)] += 1;
        self.commits.sum_us += us;
        keep(&mut self.answers, KEPT_MAX, (seqno, asked, now));
    }

    /// The time at which a position reached `index`. `None` if it has not, or had already before the oldest mark.
    fn reached(&self, index: u64, position: fn(&Positions) -> u64) -> Option<Mono> {
        let at = self.marks.partition_point(|(_, positions)| position(positions) < index);
        self.marks.get(at).filter(|_| at > 0).map(|(time, _)| *time)
    }

    /// The newest `max` operations in entries up to `until`, in the order of the log. Times are microseconds of the
    /// monotonic clock, which all processes of a machine share.
    pub fn json(&self, replica: &Replica, now: Now, until: u64, max: usize) -> Value {
        let mut newest: Vec<&Operation> = self.operations.iter().filter(|one| one.index <= until).collect();
        newest.sort_unstable_by_key(|one| one.seqno);
        newest.drain(..newest.len().saturating_sub(max));
        let oldest = newest.first().map_or(u64::MAX, |one| one.seqno);
        let answers: Vec<_> = self.answers.iter().filter(|(seqno, ..)| *seqno >= oldest).collect();
        let us = |time: Mono| time.0 / 1000;
        let write = |one: &Operation| {
            let reached = |position| self.reached(one.index, position).map(us);
            let answer = answers.iter().find(|(seqno, ..)| *seqno == one.seqno);
            let (kind, table, rows) = match one.summary {
                Some(Summary::Rows { table, rows, .. }) => ("rows", replica.table_name(table), rows),
                Some(Summary::Ids(table)) => ("ids", replica.table_name(table), 0),
                Some(Summary::Definition) => ("definition", None, 0),
                None => ("other", None, 0),
            };
            json!({
                "index": one.index, "seqno": one.seqno, "origin": one.origin.to_string(), "room": one.room.to_string(),
                "kind": kind, "table": table, "rows": rows, "refusal": one.refusal,
                "asked": answer.map(|(_, asked, _)| us(*asked)), "answered": answer.map(|(.., answered)| us(*answered)),
                "logged": reached(|p| p.logged), "durable": reached(|p| p.durable),
                "committed": reached(|p| p.committed), "applied": us(one.applied),
            })
        };
        json!({
            "mono_us": us(now.mono),
            "wall_us": now.wall.0,
            "operations": newest.into_iter().map(write).collect::<Vec<_>>(),
            "refused": self.refused.iter().map(write).collect::<Vec<_>>(),
            "applied": ([Room::Store, Room::Cache, Room::Files].map(|room| self.applied[room.at()])),
            "refusals": self.refusals,
            "commit_bounds_us": COMMIT_BOUNDS_US,
            "commits": self.commits.buckets,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(term: u64, logged: u64, durable: u64) -> Positions {
        Positions { term, logged, durable, committed: 0 }
    }

    #[test]
    fn a_stage_has_the_time_at_which_its_position_passed_the_entry() {
        let mut trail = Trail::default();
        for (time, positions) in [(10, at(1, 4, 4)), (20, at(1, 6, 4)), (25, at(1, 6, 4)), (30, at(1, 7, 6))]
        {
            trail.mark(Mono(time), positions);
        }
        let stages =
            |trail: &Trail, index| (trail.reached(index, |p| p.logged), trail.reached(index, |p| p.durable));
        assert_eq!(stages(&trail, 5), (Some(Mono(20)), Some(Mono(30))));
        assert_eq!(stages(&trail, 7), (Some(Mono(30)), None));
        assert_eq!(stages(&trail, 4), (None, None), "it was there before the first mark");
        trail.mark(Mono(40), at(2, 7, 6));
        assert_eq!(stages(&trail, 7), (None, None), "another leader may have replaced the entry");
    }

    #[test]
    fn the_rings_are_bounded_and_the_counts_go_on() {
        let mut trail = Trail::default();
        for n in 0..3 * KEPT_MAX as u64 {
            let (index, seqno) = (plait_base::Index(n), plait_base::Seqno(n));
            trail.note(Mono(n), &Event::CacheOrdered { index, seqno, origin: Slot::ALL[0] });
            trail.mark(Mono(n), at(1, n, n));
            trail.answered(n, Mono(0), Mono(250_000));
        }
        assert_eq!([trail.operations.len(), trail.marks.len(), trail.answers.len()], [KEPT_MAX; 3]);
        assert_eq!((trail.applied[Room::Cache.at()], trail.commits.buckets[2]), (3072, 3072));
    }
}
