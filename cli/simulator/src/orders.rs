//! `plait chaos orders` runs scenarios for `tests/differential`, which compares their answers with those of a real MariaDB.
//!
//! Each line of the input is a JSON list of scenarios with one set-up. Each line of the output has their histories.

use crate::cli::{Usage, find_bug};
use plait_control::fail::{Fail, Res};
use plait_generate::{asks_for_retry, run_in_order};
use plait_scenario::{Answer, Event, row_text};
use plait_world::zoo;
use serde_json::{Value, json};
use std::process::ExitCode;

fn answer_json(answer: &Answer) -> Value {
    match answer {
        Answer::Rows { rows, affected } => {
            json!({ "rows": rows.iter().map(row_text).collect::<Vec<_>>(), "affected": affected })
        }
        Answer::Done(affected) => json!({ "affected": affected }),
        Answer::Refused { code, message } => {
            json!({ "error": code, "message": message, "asks_for_retry": asks_for_retry(answer) })
        }
        other => json!({ "missing": other.to_string() }),
    }
}

fn event_json(event: &Event) -> Option<Value> {
    let (kind, step, answer) = match event {
        Event::Step { step, answer, is_simultaneous: true, .. } => ("simultaneous", step, answer),
        Event::Step { step, answer, .. } if step.is_quit() => ("quit", step, answer),
        Event::Step { step, answer, .. } => ("step", step, answer),
        Event::LateAnswer { step, answer, .. } => ("late", step, answer),
        Event::Check { step, answer, .. } => ("check", step, answer),
        Event::NoLateAnswer { .. } | Event::Command(_) => return None,
    };
    Some(
        json!({ "kind": kind, "session": step.session, "step": step.to_string(), "answer": answer_json(answer) }),
    )
}

fn failure_json(fail: &Fail) -> Value {
    json!({ "failure": format!("{}: {}", fail.what, fail.why) })
}

fn run_json(run: &Res<Vec<Event>>) -> Value {
    match run {
        Ok(history) => json!({ "events": history.iter().filter_map(event_json).collect::<Vec<_>>() }),
        Err(fail) => failure_json(fail),
    }
}

pub fn orders(bug: Option<&str>) -> Result<ExitCode, Usage> {
    zoo::release(bug.map(find_bug).transpose()?);

    for line in std::io::stdin().lines() {
        let line = line.map_err(|why| Usage(format!("the input can't be read: {why}")))?;
        let texts: Vec<String> = serde_json::from_str(&line)
            .map_err(|why| Usage(format!("each line must be a JSON list of scenarios: {why}")))?;

        let runs: Vec<Value> = match run_in_order(&texts) {
            Ok(runs) => runs.iter().map(run_json).collect(),
            Err(fail) => vec![failure_json(&fail); texts.len()],
        };
        println!("{}", Value::from(runs));
    }
    Ok(ExitCode::SUCCESS)
}
