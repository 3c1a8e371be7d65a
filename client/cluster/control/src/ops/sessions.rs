//! Named SQL sessions that stay open between statements, as terminals do. The console and the labs use them.

use crate::fail::{Fail, Res};
use crate::home::Place;
pub use crate::service::SqlSession;
use crate::slot::Slot;
use plait_library::{Error, Outcome, Value};
use plait_wire::mysql::split;
pub use plait_words::answer::Answer;
use plait_words::answer::{CELL_CHARS_MAX, ROWS_MAX, SESSIONS_MAX};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Instant;

type Seat = Arc<tokio::sync::Mutex<Option<(Slot, SqlSession)>>>;

#[derive(Default)]
pub struct Sessions {
    seats: Mutex<BTreeMap<String, Seat>>,
}

impl Sessions {
    /// Runs statements in the session `name`, until one fails. If the session was on another node, or its connection
    /// has ended, a new one is opened, and the old transaction is rolled back.
    pub async fn run(&self, place: &Place, name: &str, slot: Slot, text: &str) -> Res<Vec<Answer>> {
        let statements = split::all(text.as_bytes()).map_err(|error| {
            Fail::usage("no statement is run", error.to_string()).next("correct that line")
        })?;
        let seat = self.seat(name)?;
        let mut seat = seat.try_lock().map_err(|_| {
            Fail::state(
                format!("session {name} is busy"),
                "its last statement still waits, perhaps for a row lock",
            )
            .next("end the transaction of the other session")
        })?;
        let mut answers = Vec::new();
        if seat.as_ref().is_some_and(|(at, session)| *at == slot && session.gone()) {
            // A COMMIT in a new session would seem to confirm the lost transaction.
            *seat = None;
            return Err(Fail::state(
                format!("session {name} has lost its connection to {slot}"),
                "an open transaction is rolled back",
            )
            .next("run the statements again; that opens a new session"));
        }
        let session = match seat.take().filter(|(at, _)| *at == slot) {
            Some(open) => &mut seat.insert(open).1,
            None => &mut seat.insert((slot, SqlSession::open(place, slot).await?)).1,
        };
        for statement in statements {
            let answer = ask(session, String::from_utf8_lossy(&statement.bytes).trim()).await;
            let failed = answer.error.is_some();
            answers.push(answer);
            if failed {
                break;
            }
        }
        if answers.last().is_some_and(|answer| answer.outcome == "unknown") {
            *seat = None;
        }
        Ok(answers)
    }

    /// Ends all sessions, which rolls their transactions back.
    pub fn close(&self) {
        self.seats.lock().expect("nothing panics with this lock").clear();
    }

    fn seat(&self, name: &str) -> Res<Seat> {
        let mut seats = self.seats.lock().expect("nothing panics with this lock");
        if seats.len() >= SESSIONS_MAX && !seats.contains_key(name) {
            return Err(Fail::usage(
                format!("session {name} is not opened"),
                format!("at most {SESSIONS_MAX} are open"),
            )
            .next("use one of those"));
        }
        Ok(seats.entry(name.to_owned()).or_default().clone())
    }
}

async fn ask(session: &mut SqlSession, statement: &str) -> Answer {
    let began = Instant::now();
    let done = session.sql(statement).await;
    let took_ms = began.elapsed().as_secs_f64() * 1e3;
    let answer = Answer { statement: statement.to_owned(), outcome: "yes", took_ms, ..Answer::default() };
    match done {
        Ok(done) => {
            let result = done.results.into_iter().next_back().unwrap_or_default();
            let cell = |value: &Value| {
                (*value != Value::Null).then(|| value.to_string().chars().take(CELL_CHARS_MAX).collect())
            };
            let rows = result.rows.iter().take(ROWS_MAX).map(|row| row.iter().map(cell).collect()).collect();
            let rows_left_out = result.rows.len().saturating_sub(ROWS_MAX);
            Answer {
                columns: result.columns,
                rows,
                rows_left_out,
                affected: result.affected,
                seqno: done.seqno,
                ..answer
            }
        }
        Err(Error::Refused { code, message, .. }) => {
            Answer { outcome: "no", code: Some(code), error: Some(message), ..answer }
        }
        Err(error) => {
            let outcome = if error.outcome() == Outcome::Unknown { "unknown" } else { "no" };
            Answer { outcome, error: Some(error.to_string()), ..answer }
        }
    }
}
