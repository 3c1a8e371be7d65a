//! Bookings workload: each transaction locks an event in one of many ways, counts its bookings with a plain read, and adds
//! one that stores those counts. Only the lock keeps two of them apart (`invariant::exclusion`).

use super::*;
use crate::invariant::exclusion::{self, Booking};
use crate::invariant::ledger;
use plait_sql::{IndexDef, IndexPart};

const EVENTS: i64 = 3;
/// The shared lock of this event is a gap of a secondary index. Its exclusive holders insert a row there.
const GATED: i64 = 2;

/// Ways to lock the event `@event`. `@op` is the number of the transaction.
const EXCLUSIVE: [&str; 10] = [
    "SELECT n FROM events WHERE id = @event FOR UPDATE",
    "SELECT n INTO @n FROM events WHERE code = @event FOR UPDATE",
    "SELECT n FROM events WHERE id BETWEEN @event AND @event + 1 FOR UPDATE",
    "SELECT n FROM sorted_events WHERE id = @event FOR UPDATE",
    "SELECT lock_and_count(@event)",
    "UPDATE events SET n = n WHERE id = @event",
    "UPDATE events SET n = n + 1 WHERE id = @event",
    "INSERT INTO events VALUES (@event, @event, 0) ON DUPLICATE KEY UPDATE id = id",
    "SAVEPOINT s; UPDATE events SET n = -1 WHERE id = @event; ROLLBACK TO s",
    "UPDATE events SET n = n + 1 WHERE id = @event; UPDATE events SET n = n - 1 WHERE id = @event",
];
const SHARED: [&str; 3] = [
    "SELECT n FROM events WHERE id = @event FOR SHARE",
    "SET @n = (SELECT n FROM events WHERE code = @event)",
    "INSERT INTO gates VALUES (@op, (SELECT -1 FROM events WHERE id = @event))",
];
const ENTER_GAP: &str = "INSERT INTO gates VALUES (@op, @event)";
const LOCK_GAP: [&str; 2] = [
    "SELECT COUNT(*) FROM gates FORCE INDEX (second) WHERE event = @event FOR SHARE",
    "UPDATE gates FORCE INDEX (second) SET event = -1 WHERE event = @event AND id + 0 < 0",
];
const COUNT: &str = "SELECT COUNT(NULLIF(is_exclusive, 0)), COUNT(NULLIF(is_exclusive, 1)) FROM bookings WHERE event = @event";

pub struct Bookings;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Role {
    Exclusive,
    Shared,
    /// Counts twice under an exclusive lock, and writes nothing.
    Reader,
}

pub struct Op {
    event: i64,
    role: Role,
    /// The number of exclusive bookings at each count.
    counts: Vec<i64>,
}

impl Op {
    fn lock(&self, draws: &mut Draws) -> String {
        match (self.role, self.event) {
            (Role::Exclusive, GATED) => format!("{ENTER_GAP}; {}", draws.pick(&EXCLUSIVE)),
            (Role::Exclusive, _) => (*draws.pick(&EXCLUSIVE)).to_owned(),
            (Role::Shared, GATED) => (*draws.pick(&LOCK_GAP)).to_owned(),
            (Role::Shared, _) => (*draws.pick(&SHARED)).to_owned(),
            (Role::Reader, _) => EXCLUSIVE[0].to_owned(),
        }
    }

    fn statement(&self, text: &str, at: At) -> Next {
        Next::Text(text.replace("@event", &self.event.to_string()).replace("@op", &at.op.to_string()))
    }
}

impl Workload for Bookings {
    type Op = Op;

    fn tables(&self) -> Vec<TableDef> {
        let parts = vec![IndexPart { column: 1, ..IndexPart::default() }];
        let indexes = vec![IndexDef { name: "second".to_owned(), parts, ..IndexDef::default() }];
        vec![
            TableDef { indexes: indexes.clone(), ..int_table("events", &["id", "code", "n"], 1) },
            TableDef { indexes, ..int_table("gates", &["id", "event"], 1) },
            int_table("bookings", &["event", "id", "is_exclusive", "seen_exclusive", "seen_shared"], 2),
        ]
    }

    fn rows(&self) -> Vec<Step> {
        (0..EVENTS).map(|id| put("events", &[id, id, 0])).collect()
    }

    fn texts(&self) -> Vec<String> {
        let view = "CREATE OR REPLACE VIEW sorted_events AS SELECT * FROM events ORDER BY code";
        let function = "CREATE FUNCTION IF NOT EXISTS lock_and_count(wanted INT) RETURNS INT BEGIN \
                        SELECT n INTO @n FROM events WHERE id = wanted FOR UPDATE; \
                        RETURN (SELECT COUNT(*) FROM bookings WHERE event = wanted); END";
        vec![view.to_owned(), function.to_owned()]
    }

    fn next(&mut self, _at: At, _judge: &Judge, draws: &mut Draws) -> Task<Op> {
        let event = draws.below(EVENTS as u64) as i64;
        let role = *draws.pick(&[
            Role::Exclusive,
            Role::Exclusive,
            Role::Exclusive,
            Role::Shared,
            Role::Shared,
            Role::Reader,
        ]);
        let (isolation, writes) = match (role, event) {
            (Role::Reader, _) => (Isolation::ReadCommitted, Writes::Nothing),
            // READ COMMITTED locks no gaps.
            (Role::Shared, GATED) => (Isolation::RepeatableRead, Writes::Noted),
            _ => (*draws.pick(&LEVELS), Writes::Noted),
        };
        Task { form: Form::Session(isolation), writes, op: Op { event, role, counts: Vec::new() } }
    }

    fn run(&mut self, op: &mut Op, stage: u32, last: &[StepResult], run: &mut Run) -> Next {
        match (op.role, stage) {
            (_, 0) => Next::Text(format!("SET innodb_snapshot_isolation = {}", run.draws.chance(700))),
            (Role::Reader, 1) => op.statement(&op.lock(run.draws), run.at),
            (Role::Reader, 2) => op.statement(COUNT, run.at),
            (Role::Reader, _) => {
                op.counts.extend(column(last, 0, 0));
                if stage == 3 { op.statement(COUNT, run.at) } else { Next::Commit }
            }

            // This write makes the snapshot older than the lock.
            (_, 1) => Next::Run(vec![ledger::row(run.at.op, run.at.client)]),
            (_, 2) => op.statement(&op.lock(run.draws), run.at),
            (_, 3) => op.statement(COUNT, run.at),
            (_, 4) => {
                let mut row = vec![op.event, run.at.op as i64, (op.role == Role::Exclusive).into()];
                row.extend(ints(last, 0).concat());
                Next::Run(vec![put("bookings", &row)])
            }
            _ => Next::Commit,
        }
    }

    fn done(&mut self, op: Op, end: &End, judge: &mut Judge) {
        defect(end, judge);
        if let (Outcome::Yes, [first, second]) = (end.outcome, &op.counts[..])
            && first != second
        {
            let why = format!(
                "transaction {} has counted {first} and then {second} bookings under one lock",
                end.at.op
            );
            judge.broken("exclusion", why);
        }
    }

    fn last_read(&self) -> Vec<Step> {
        vec![scan("bookings", &[], &[], false)]
    }

    fn last_check(&mut self, slot: Slot, results: &[StepResult], judge: &mut Judge) {
        let booking = |row: &Vec<i64>| Booking {
            id: row[1],
            is_exclusive: row[2] == 1,
            seen_exclusive: row[3],
            seen_shared: row[4],
        };
        for rows in ints(results, 0).chunk_by(|a, b| a[0] == b[0]) {
            if let Err(why) = exclusion::in_turns(&rows.iter().map(booking).collect::<Vec<_>>()) {
                judge.broken("exclusion", format!("event {} on {slot}: {why}", rows[0][0]));
            }
        }
    }
}
