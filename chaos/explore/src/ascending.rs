//! Finds out whether a serial run fits only because it was given ids or times in the wrong order.
//!
//! A true serial run draws ascending values. One that is given an explored run's values may not, and would then excuse a session that
//! takes the highest id for its own. So three more serial runs get made-up values: one in the explored order, and two in ascending order.
//! Wherever those two agree, apart from the names of ids, the first must agree with them.

use crate::outcome::Outcome;
use plait_scenario::{Answer, Row};
use plait_stage::scenario::{Drawn, Draws};
use std::collections::BTreeMap;

/// Made-up ids keep their remainders by all small numbers.
const ID_PERIOD: i64 = 60;
const MILLISECOND_US: i64 = 1000;
const SECOND_US: i64 = 1_000_000;
/// This changes each field of a date and of a time.
const SHIFT_US: i64 = (400 * 86_400 + 3661) * SECOND_US + 111_111;

/// A connection of a session, or of the set-up, with its values.
type Connection = ((String, usize), Drawn);

/// The values of one of the three runs, with the connections in serial order.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct MadeUp {
    setup: Vec<Connection>,
    sessions: Vec<Connection>,
}

impl MadeUp {
    /// Keeps only the order of a run's values, and its long pauses. `None` if they ascend in this order of the sessions.
    pub fn of(draws: &Draws, order: &[&str]) -> Option<MadeUp> {
        let mut made_up = MadeUp {
            setup: draws.of_session("setup"),
            sessions: order.iter().flat_map(|name| draws.of_session(name)).collect(),
        };
        if order.len() < 2 || made_up.ids().is_sorted() && made_up.times().is_sorted() {
            return None;
        }

        let mut ids = made_up.ids();
        ids.sort();
        renumber(ids, 1);

        let setup_end_us = made_up.setup.iter().flat_map(|(_, drawn)| &drawn.statements).map(|it| it.0).max();
        let mut times = made_up.times();
        times.sort();
        let mut previous_us = setup_end_us.or(times.first().map(|first| **first))?;
        let mut clock_us = previous_us;
        for time in times {
            clock_us += (*time - previous_us) / SECOND_US * SECOND_US + MILLISECOND_US;
            previous_us = std::mem::replace(time, clock_us);
        }

        let statements = made_up.sessions.iter_mut().flat_map(|(_, drawn)| &mut drawn.statements);
        for ((_, seed), number) in statements.zip(1..) {
            *seed = number;
        }
        Some(made_up)
    }

    fn ids(&mut self) -> Vec<&mut i64> {
        self.sessions.iter_mut().flat_map(|(_, drawn)| &mut drawn.ids).collect()
    }

    fn times(&mut self) -> Vec<&mut i64> {
        self.sessions.iter_mut().flat_map(|(_, drawn)| &mut drawn.statements).map(|(time, _)| time).collect()
    }

    /// Two ascending variants: one that keeps the pauses, and one with other ids, on another day, and without pauses.
    pub fn ascending(&self) -> [MadeUp; 2] {
        let mut first = self.clone();
        renumber(first.ids(), 1);
        let mut latest_us = 0;
        for time in first.times() {
            latest_us = (latest_us + MILLISECOND_US).max(*time);
            *time = latest_us;
        }

        let mut second = first.clone();
        renumber(second.ids(), 2);
        let start_us = *first.times()[0] + SHIFT_US;
        for (time, number) in second.times().into_iter().zip(1..) {
            *time = start_us + number * 2 * MILLISECOND_US;
        }
        for (time, _) in second.setup.iter_mut().flat_map(|(_, drawn)| &mut drawn.statements) {
            *time += SHIFT_US;
        }
        [first, second]
    }

    pub fn draws(&self) -> Draws {
        Draws::dictating(self.setup.iter().chain(&self.sessions).cloned())
    }

    /// Replaces each id in these rows by the number of its draw.
    fn with_ids_named(&self, mut rows: Vec<Row>) -> Vec<Row> {
        let ids = self.sessions.iter().flat_map(|(_, drawn)| &drawn.ids);
        let numbers: BTreeMap<i64, usize> = ids.copied().zip(1..).collect();
        let name = |piece: &[u8]| {
            let number = String::from_utf8_lossy(piece).parse().ok().and_then(|id| numbers.get(&id));
            number.map_or(piece.to_vec(), |number| format!("<id {number}>").into_bytes())
        };

        for cell in rows.iter_mut().flatten().flatten() {
            *cell = cell.chunk_by(|a, b| a.is_ascii_digit() == b.is_ascii_digit()).flat_map(name).collect();
        }
        rows
    }
}

/// Makes the ids distinct and ascending, and higher than they all were.
fn renumber(ids: Vec<&mut i64>, stride: i64) {
    let periods = ids.iter().map(|id| **id / ID_PERIOD).max().unwrap_or_default();
    for (id, rank) in ids.into_iter().zip(1..) {
        *id = (periods + rank * stride).saturating_mul(ID_PERIOD).saturating_add(*id % ID_PERIOD);
    }
}

/// Each answer and each table of a run as rows, by a description.
fn parts(names: &[&str], outcome: &Outcome) -> BTreeMap<String, Vec<Row>> {
    let mut parts: BTreeMap<String, Vec<Row>> =
        outcome.data.iter().map(|(name, contents)| (format!("the {name}"), contents.rows.clone())).collect();
    for (name, session) in names.iter().zip(&outcome.sessions) {
        for (answer, number) in session.answers.iter().chain(&session.failure).zip(1..) {
            let rows = match answer {
                Answer::Rows { rows, .. } => rows.clone(),
                _ => vec![vec![Some(answer.to_string().into_bytes())]],
            };
            parts.insert(format!("step {number} of {name}"), rows);
        }
    }
    parts
}

fn project(rows: &[Row], columns: &[usize]) -> Vec<Row> {
    let cells = |row: &Row| columns.iter().map(|column| row.get(*column).cloned().flatten()).collect();
    let mut projected: Vec<Row> = rows.iter().map(cells).collect();
    projected.sort();
    projected
}

/// Describes an answer or a table in which the first run differs from both ascending ones.
pub(crate) fn order_dependence(names: &[&str], runs: &[(MadeUp, Outcome); 3]) -> Option<String> {
    // A made-up id may not fit its column.
    let is_out_of_range = |failure: &Answer| matches!(failure, Answer::Refused { code, .. } if code == "1264" || code == "1406");
    let mut failures =
        runs.iter().flat_map(|(_, outcome)| &outcome.sessions).flat_map(|session| &session.failure);
    if failures.any(is_out_of_range) {
        return None;
    }

    let all = runs.each_ref().map(|(_, outcome)| parts(names, outcome));
    let differs = |name: &&String| {
        let raw = all.each_ref().map(|parts| parts.get(*name).cloned().unwrap_or_default());
        let width = raw[1].iter().map(Vec::len).max().unwrap_or_default();
        // Each row has its cells as they are, and then once more with the names of ids.
        let [explored, first, second] = [0, 1, 2].map(|run| {
            let plain = project(&raw[run], &(0..width).collect::<Vec<_>>());
            let named = runs[run].0.with_ids_named(plain.clone());
            plain.into_iter().zip(named).map(|(plain, named)| [plain, named].concat()).collect::<Vec<Row>>()
        });

        let agree = |columns: &[usize]| project(&first, columns) == project(&second, columns);
        let stable = |column: usize| [column, width + column].into_iter().find(|form| agree(&[*form]));
        let columns: Vec<usize> = (0..width).filter_map(stable).collect();
        agree(&columns) && project(&explored, &columns) != project(&first, &columns)
    };
    all[0]
        .keys()
        .filter(|name| all[1].contains_key(*name) && all[2].contains_key(*name))
        .find(differs)
        .cloned()
}
