//! Meetings workload: patterns that need the waits of one server, at READ COMMITTED (`invariant::one_server`).
//!
//! Guests enter a room and search it for each other. Readers lock two rows that others change together. Holders of a
//! table's lock count its rows twice, while others truncate it.

use super::*;
use crate::invariant::ledger;
use crate::invariant::one_server::{self, Rooms};
use plait_sql::{IndexDef, IndexPart};

const GUESTS: &str = "guests";
const TWINS: &str = "twins";
const SHELF: &str = "shelf";
const GUESTS_PER_ROOM: u64 = 3;

/// It enters and searches in one statement, so that two such statements can ask about each other at the same time.
const ENTER: &str = "CREATE OR REPLACE FUNCTION enter (number BIGINT, place BIGINT, own BIGINT) RETURNS BIGINT BEGIN \
    INSERT INTO guests VALUES (number, place, own); RETURN (SELECT SUM(bit) FROM guests FORCE INDEX (room) WHERE room = place FOR SHARE); END";

#[derive(Default)]
pub struct Meetings {
    guests: u64,
    rooms: Rooms,
}

pub struct Op {
    kind: Kind,
    /// The value of each of its reads.
    read: Vec<i64>,
}

#[derive(Clone, Copy)]
enum Kind {
    Enters { room: u64, bit: i64, is_at_once: bool },
    ReadsTwins,
    ChangesTwins,
    CountsShelf,
    FillsShelf,
    TruncatesShelf,
}

impl Workload for Meetings {
    type Op = Op;

    fn tables(&self) -> Vec<TableDef> {
        let parts = vec![IndexPart { column: 1, ..IndexPart::default() }];
        let indexes = vec![IndexDef { name: "room".to_owned(), parts, ..IndexDef::default() }];
        let guests = TableDef { indexes, ..int_table(GUESTS, &["id", "room", "bit"], 1) };
        vec![guests, int_table(TWINS, &["id", "n"], 1), int_table(SHELF, &["id"], 1)]
    }

    fn rows(&self) -> Vec<Step> {
        vec![put(TWINS, &[0, 0]), put(TWINS, &[1, 0])]
    }

    fn texts(&self) -> Vec<String> {
        vec![ENTER.to_owned()]
    }

    fn next(&mut self, _at: At, _judge: &Judge, draws: &mut Draws) -> Task<Op> {
        let session = Form::Session(Isolation::ReadCommitted);
        let (kind, form, writes) = match draws.below(20) {
            0..2 => (Kind::ReadsTwins, session, Writes::Nothing),
            2..4 => (Kind::ChangesTwins, Form::Text, Writes::Alone),
            4 => (Kind::CountsShelf, Form::Statements, Writes::Noted),
            5 => (Kind::FillsShelf, Form::Text, Writes::Alone),
            6 => (Kind::TruncatesShelf, Form::Text, Writes::Alone),
            _ => {
                self.guests += 1;
                let (room, bit) = (self.guests / GUESTS_PER_ROOM, 1 << (self.guests % GUESTS_PER_ROOM));
                (Kind::Enters { room, bit, is_at_once: room.is_multiple_of(2) }, session, Writes::Alone)
            }
        };
        Task { form, writes, op: Op { kind, read: Vec::new() } }
    }

    fn run(&mut self, op: &mut Op, stage: u32, last: &[StepResult], run: &mut Run) -> Next {
        if let Some(StepResult::Rows(_)) = last.first() {
            op.read.extend(column(last, 0, 0));
        }

        let number = run.at.op;
        Next::Text(match (op.kind, stage) {
            (Kind::Enters { room, bit, is_at_once: true }, 0) => {
                format!("SELECT enter({number}, {room}, {bit})")
            }
            (Kind::Enters { room, bit, is_at_once: false }, 0) => {
                format!("INSERT INTO {GUESTS} VALUES ({number}, {room}, {bit})")
            }
            (Kind::Enters { room, is_at_once: false, .. }, 1) => {
                format!("SELECT bit FROM {GUESTS} FORCE INDEX (room) WHERE room = {room} FOR UPDATE")
            }
            (Kind::ReadsTwins, 0 | 1) => format!("SELECT n FROM {TWINS} WHERE id = {stage} FOR SHARE"),
            (Kind::Enters { .. } | Kind::ReadsTwins, _) => return Next::Commit,
            (Kind::ChangesTwins, _) => format!("UPDATE {TWINS} SET n = {number} WHERE id IN (0, 1)"),
            (Kind::CountsShelf, 0) => format!("LOCK TABLES {SHELF} READ"),
            (Kind::CountsShelf, 1 | 2) => format!("SELECT COUNT(*) FROM {SHELF}"),
            (Kind::CountsShelf, _) => return Next::Write(vec![ledger::row(number, run.at.client)]),
            (Kind::FillsShelf, _) => format!("INSERT INTO {SHELF} VALUES ({number})"),
            (Kind::TruncatesShelf, _) => format!("TRUNCATE {SHELF}"),
        })
    }

    fn done(&mut self, op: Op, end: &End, judge: &mut Judge) {
        if !end.error.is_some_and(locks::is_lost) {
            defect(end, judge);
        }

        let checked = match (op.kind, &op.read[..]) {
            _ if end.outcome != Outcome::Yes => Ok(()),
            (Kind::Enters { room, bit, .. }, found) => self.rooms.entered(room, bit, found.iter().sum()),
            (Kind::ReadsTwins, [first, second]) => {
                one_server::equal("two rows with shared locks", *first, *second)
            }
            (Kind::CountsShelf, [first, second]) => one_server::equal("a locked table", *first, *second),
            _ => Ok(()),
        };
        if let Err(why) = checked {
            judge.broken("one-server", format!("on {}, {why}", end.at.slot));
        }
    }

    fn last_read(&self) -> Vec<Step> {
        vec![scan(TWINS, &[], &[], false)]
    }

    fn last_check(&mut self, slot: Slot, results: &[StepResult], judge: &mut Judge) {
        let twins = column(results, 0, 1);
        if let Err(why) = one_server::equal("the two rows at the end", twins[0], twins[1]) {
            judge.broken("one-server", format!("on {slot}, {why}"));
        }
    }
}
