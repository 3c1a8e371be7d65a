//! Chooses the servers on which a scenario is tested, and compares one run of it on them.

use super::results::{FileResult, verdict};
use plait_cli::verb::test::Args;
use plait_control::fail::{Code, Res};
use plait_explore::WrittenRun;
use plait_scenario::{Like, Mismatch, Scenario, Service};
use serde_json::json;
use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

/// The same scenario for each server that the verdict also shows. The first server decides alone if `--like` names it.
pub fn others(args: &Args, scenario: &Scenario) -> Vec<Arc<Scenario>> {
    if scenario.like.is_some() || args.is_live() || args.bug.is_some() {
        return Vec::new();
    }
    [Like::Innodb, Like::Galera]
        .map(|like| Arc::new(Scenario { like: Some(like), ..scenario.clone() }))
        .into()
}

pub fn like_of(scenario: &Scenario) -> Like {
    scenario.like.unwrap_or(Like::Plait)
}

/// The lines of a scenario whose answers the imitations are known to get wrong, by the kind of the difference.
pub fn known_differences(scenario: &Scenario) -> Vec<String> {
    const KINDS: [(&[&str], &str); 6] = [
        (&["ALTER", "DROP", "RENAME", "TRUNCATE"], "a change of a definition waits for open transactions"),
        (
            &["TABLES"],
            "LOCK TABLES waits for open readers, forbids other tables, and holds up Galera's replication",
        ),
        (&["SKIP"], "SKIP LOCKED locks gaps"),
        (&["UNCOMMITTED"], "READ UNCOMMITTED shows open writes"),
        (&["SAVEPOINT"], "a rollback to a savepoint before the first statement releases all locks"),
        (&["MYISAM"], "MyISAM has no transactions and no row locks"),
    ];

    let describe = |(words, difference): (&[&str], &'static str)| {
        // Only a table's engine outlasts the set-up.
        let setup = scenario.setup.iter().filter(|_| words == ["MYISAM"]);
        let mut steps = setup.chain(scenario.steps()).filter(|step| step.service == Service::Sql);
        let step = steps.find(|step| words.iter().any(|word| step.has_keyword(word)))?;
        Some((difference, step.place.line))
    };

    let mut lockers = BTreeSet::new();
    let mut takings =
        scenario.steps().filter(|step| step.service == Service::Sql && step.has_keyword("GET_LOCK"));
    let second_name = takings.find(|step| !lockers.insert(&step.session));
    let crossed = second_name
        .map(|step| ("sessions that wait for each other's GET_LOCK get an error", step.place.line));

    let all = KINDS.into_iter().filter_map(describe).chain(crossed);
    all.map(|(difference, line)| format!("not imitated: on the real servers, {difference} (line {line})"))
        .collect()
}

fn one_line(text: &str) -> String {
    let first = text.lines().next().unwrap_or_default().split("  # ").next().unwrap_or_default();
    if text.lines().nth(1).is_some() { format!("{first} …") } else { first.to_owned() }
}

fn mismatch_text(Mismatch { place, what, expected, actual, .. }: &Mismatch) -> String {
    if actual.is_empty() {
        return format!("fails in line {}: {what}", place.line);
    }
    format!("fails in line {}: {}, and not {}", place.line, one_line(actual), one_line(expected))
}

/// Runs a scenario as it is written, on its own server and on the [`others`].
pub fn run_on_each(
    args: &Args,
    scenario: &Arc<Scenario>,
    run: impl Fn(&Arc<Scenario>) -> Res<WrittenRun>,
) -> Res<FileResult> {
    let own = run(scenario)?.mismatch;
    let mut outcomes: Vec<_> =
        others(args, scenario).iter().map(|it| (like_of(it), run(it).map(|run| run.mismatch))).collect();
    outcomes.push((like_of(scenario), Ok(own.clone())));

    let describe = |(like, outcome): (Like, Res<Option<Mismatch>>)| match outcome {
        Ok(None) => (like, None, "ok".to_owned()),
        Ok(Some(mismatch)) => (like, Some(Code::Invalid), mismatch_text(&mismatch)),
        Err(fail) => (like, Some(fail.code), format!("not run: {}", fail.what)),
    };
    let rows: Vec<(Like, Option<Code>, String)> = outcomes.into_iter().map(describe).collect();

    let mut result = FileResult::of_run(Path::new(&scenario.name), own, false);
    let mut lines: Vec<String> = match &rows[..] {
        [(Like::Plait, ..)] => Vec::new(),
        [(like, ..)] => vec![format!("on {like}")],
        [first, ..] if rows.iter().all(|row| row.2 == first.2) => {
            vec!["the same on innodb, galera and plait".to_owned()]
        }
        _ => rows.iter().map(|(like, _, text)| format!("{like:6}  {text}")).collect(),
    };
    if rows[0].0 != Like::Plait && !args.is_live() {
        lines.extend(known_differences(scenario));
    }
    result.text.extend(lines.iter().map(|line| format!("\n        {line}")));

    result.details["like"] = json!(like_of(scenario));
    result.details["servers"] = rows
        .iter()
        .map(|(like, code, text)| json!({ "like": like, "verdict": verdict(*code), "what": text }))
        .collect();
    Ok(result)
}
