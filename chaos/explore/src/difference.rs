//! Finds the differences between a run and a serial one, and puts them into words.

use crate::outcome::Outcome;
use plait_scenario::{Answer, Contents, Row, row_text};
use plait_words::text::counted;
use std::collections::BTreeSet;

const ROWS_SHOWN_MAX: usize = 3;
const ROW_CHARS_MAX: usize = 90;

/// A point in which a run differs from a serial one.
pub(crate) enum Difference<'a> {
    Answer { session: usize, step: usize, own: Option<&'a Answer>, serial: &'a Answer },
    Data { name: &'a str, own: Option<&'a Contents>, serial: Option<&'a Contents> },
}

pub(crate) fn differences<'a>(run: &'a Outcome, order: &[usize], serial: &'a Outcome) -> Vec<Difference<'a>> {
    let mut found = Vec::new();
    for session in order.iter().copied() {
        let theirs = &serial.sessions[session];
        for (step, serial) in theirs.answers.iter().chain(&theirs.failure).enumerate() {
            let own = run.sessions[session].answers.get(step);
            if !serial.is_success() || own.is_some_and(|own| own != serial) {
                found.push(Difference::Answer { session, step, own, serial });
            }
        }
    }

    let names: BTreeSet<&String> = run.data.keys().chain(serial.data.keys()).collect();
    let longest_ms = run.duration_ms.max(serial.duration_ms);
    let expiry = |contents: &Contents| contents.expires_in_ms.unwrap_or(u64::MAX);
    for name in names {
        let own = run.data.get(name).map(|it| &**it);
        let serial = serial.data.get(name).map(|it| &**it);
        let is_same = match (own, serial) {
            // Both runs share the rows of a table that neither has changed.
            (Some(a), Some(b)) if std::ptr::eq(a, b) => true,
            (Some(a), Some(b)) => a.rows == b.rows && expiry(a).abs_diff(expiry(b)) <= longest_ms,
            // The runs differ in length, so a key may have expired in only one of them.
            _ => own.or(serial).and_then(|it| it.expires_in_ms).is_some_and(|left_ms| left_ms <= longest_ms),
        };
        if !is_same {
            found.push(Difference::Data { name, own, serial });
        }
    }
    found
}

/// The numbers of differing answers and of differing cells of the data.
pub(crate) fn distance(differences: &[Difference]) -> (usize, usize) {
    let mut answers = 0;
    let mut cells = 0;
    for difference in differences {
        let Difference::Data { own, serial, .. } = difference else {
            answers += 1;
            continue;
        };
        let [a, b] = [own, serial].map(|it| it.iter().flat_map(|it| &it.rows).flatten().collect::<Vec<_>>());
        cells += 1 + a.len().abs_diff(b.len()) + a.iter().zip(&b).filter(|(a, b)| a != b).count();
    }
    (answers, cells)
}

fn shortened(row: &Row) -> String {
    let text = row_text(row);
    text.char_indices().nth(ROW_CHARS_MAX).map_or(text.clone(), |(end, _)| format!("{}…", &text[..end]))
}

fn rows_text(rows: &[Row]) -> String {
    let shown: Vec<String> = rows.iter().take(ROWS_SHOWN_MAX).map(shortened).collect();
    match rows.len() {
        0 => "no rows".to_owned(),
        1..=ROWS_SHOWN_MAX => shown.join(" "),
        all => format!("{} and {} more", shown.join(" "), all - ROWS_SHOWN_MAX),
    }
}

pub(crate) fn answer_text(answer: &Answer) -> String {
    match answer {
        Answer::Rows { rows, affected: 0 } => rows_text(rows),
        Answer::Rows { rows, affected } => format!("{}, ok {affected}", rows_text(rows)),
        _ => answer.to_string(),
    }
}

/// Describes the contents by what the other side lacks.
fn contents_text(contents: Option<&Contents>, other: Option<&Contents>) -> String {
    let Some(contents) = contents else { return "is missing".to_owned() };
    let mut extra = contents.rows.clone();
    for row in other.iter().flat_map(|other| &other.rows) {
        if let Some(at) = extra.iter().position(|own| own == row) {
            extra.remove(at);
        }
    }

    let is_short = contents.rows.len() <= ROWS_SHOWN_MAX && rows_text(&contents.rows).len() <= ROW_CHARS_MAX;
    match other {
        None if extra.is_empty() => "exists".to_owned(),
        Some(other) if other.rows == contents.rows => contents
            .expires_in_ms
            .map_or("never expires".to_owned(), |ms| format!("expires in {} s", ms.div_ceil(1000))),
        _ if extra.is_empty() && !is_short => format!("has {}", counted(contents.rows.len() as u64, "row")),
        _ if is_short || extra.len() == contents.rows.len() => {
            format!("has {}", rows_text(&contents.rows))
        }
        _ => format!("has {} among its {} rows", rows_text(&extra), contents.rows.len()),
    }
}

/// Says how the run differs from the serial one that is nearest to it.
pub(crate) fn sentence(names: &[&str], run: &Outcome, order: &[usize], difference: &Difference) -> String {
    let ordered: Vec<&str> = order.iter().map(|session| names[*session]).collect();
    let nearest = match ordered[..] {
        [] => "if no session runs".to_owned(),
        [only] => format!("if only {only} runs"),
        _ => format!("if {} runs first, then {}", ordered[0], ordered[1..].join(", then ")),
    };

    match difference {
        Difference::Answer { session, step, own, serial } => format!(
            "No serial run gives these answers: {nearest}, step {} of {} gets {}{}.",
            step + 1,
            names[*session],
            answer_text(serial),
            own.map(|own| format!(", and not {}", answer_text(own))).unwrap_or_default()
        ),
        Difference::Data { name, own, serial } => {
            let failed =
                names.iter().zip(&run.sessions).filter(|(_, it)| it.failure.is_some() && !it.is_refused);
            let failed: Vec<&str> = failed.map(|(name, _)| *name).collect();
            let whole = match failed[..] {
                [] => String::new(),
                _ => format!(" with all or nothing of {}", failed.join(" and ")),
            };
            format!(
                "No serial run{whole} leaves these data: the {name} {}, but {nearest}, it {}.",
                contents_text(*own, *serial),
                contents_text(*serial, *own)
            )
        }
    }
}
