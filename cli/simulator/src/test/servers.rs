//! Chooses the servers on which a scenario is tested, and compares one run of it on them.

use super::results::{FileResult, verdict, worst};
use super::variants::Variant;
use super::{doubts, variants};
use plait_cli::verb::test::Args;
use plait_control::fail::{Code, Res};
use plait_explore::WrittenRun;
use plait_scenario::{Like, Mismatch, Scenario};
use serde_json::json;
use std::path::Path;
use std::sync::Arc;

pub const CHOOSE_SERVER: &str = "To test only your server: --like SERVER, or the line `$ up --like SERVER`";

/// The same scenario for each further server on which it must hold. There is none if `--like` names one.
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

/// The known differences between the server that runs a scenario and the real one for which it stands.
pub fn differences(args: &Args, scenario: &Scenario) -> Vec<String> {
    if like_of(scenario) == Like::Plait || args.is_live() {
        return Vec::new();
    }
    doubts::not_imitated(scenario, &args.settings())
}

/// The advice for a scenario that meets such a difference.
pub fn ask_real_server(like: Like, file: &str) -> String {
    format!("To ask the real server, for one order of the steps: plait test --live --like {like} {file}")
}

/// The sentence for a result that only one of `innodb`'s two servers has.
pub fn only_on(server: &str) -> String {
    format!("Of the two servers of innodb, only {server} has this result.")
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

/// The run on one server.
struct Row {
    like: Like,
    /// The one of `innodb`'s two servers that has this result.
    server: Option<&'static str>,
    code: Option<Code>,
    text: String,
    mismatch: Option<Mismatch>,
    differences: Vec<String>,
}

impl Row {
    fn of(args: &Args, scenario: &Scenario, run: Res<Variant<WrittenRun>>) -> Row {
        let like = like_of(scenario);
        let mut differences = differences(args, scenario);
        let Variant { result: WrittenRun { mismatch, hazards, .. }, server, doubt, .. } = match run {
            Ok(run) => run,
            Err(fail) => {
                let text = format!("unknown: {}", fail.what);
                return Row {
                    like,
                    server: None,
                    code: Some(Code::Unknown),
                    text,
                    mismatch: None,
                    differences,
                };
            }
        };

        differences.extend(doubt);
        if mismatch.is_none() {
            differences.extend(hazards.doubts());
        }
        let (code, text, mismatch) = match mismatch {
            _ if !differences.is_empty() => {
                let seen = mismatch.as_ref().map_or("passes".to_owned(), mismatch_text);
                (Some(Code::Unknown), format!("unknown: the imitation {seen}"), None)
            }
            Some(mismatch) => (Some(Code::Invalid), mismatch_text(&mismatch), Some(mismatch)),
            None => (None, "ok".to_owned(), None),
        };
        Row { like, server, code, text, mismatch, differences }
    }
}

fn row_lines(rows: &[Row]) -> Vec<String> {
    let is_plain = |row: &Row| row.text == rows[0].text && row.code != Some(Code::Unknown);
    let each = rows.iter().map(|row| format!("{:6}  {}", row.like, row.text));

    match rows {
        [only] if is_plain(only) && only.like == Like::Plait => Vec::new(),
        [only] if is_plain(only) => vec![format!("on {}", only.like)],
        [_] => each.collect(),
        [_, _] if rows.iter().all(is_plain) => vec!["the same on galera and plait".to_owned()],
        _ if rows.iter().all(is_plain) => vec!["the same on innodb, galera and plait".to_owned()],
        _ => each.chain([CHOOSE_SERVER.to_owned()]).collect(),
    }
}

/// Joins a scenario's `own` run with those on the [`others`]. The worst decides.
pub fn run_on_each(
    args: &Args,
    scenario: &Arc<Scenario>,
    own: WrittenRun,
    is_updated: bool,
    run: impl Fn(&Arc<Scenario>, &[String]) -> Res<WrittenRun>,
) -> FileResult {
    // A scenario about a cluster makes no claim about one server.
    let mut others = others(args, scenario);
    let for_cluster = scenario.line_for_cluster().filter(|_| !others.is_empty());
    others.retain(|it| for_cluster.is_none() || like_of(it) != Like::Innodb);

    let row = |scenario: &Arc<Scenario>, usual: Res<WrittenRun>| {
        let variant = usual
            .and_then(|usual| variants::deciding(args, scenario, usual, |settings| run(scenario, settings)));
        Row::of(args, scenario, variant)
    };
    let mut rows: Vec<Row> = others.iter().map(|it| row(it, run(it, &args.settings()))).collect();
    rows.push(row(scenario, Ok(own)));
    let deciding = worst(&rows, |row| row.code);

    let mut lines = row_lines(&rows);
    lines.extend(rows.iter().filter_map(|row| row.server).map(only_on));
    lines.extend(
        for_cluster.map(|place| format!("not for innodb, because line {} needs a cluster", place.line)),
    );
    if let Some(row) = rows.iter().find(|row| !row.differences.is_empty()) {
        lines.extend(row.differences.clone());
        lines.push(ask_real_server(row.like, &scenario.name));
    }

    let path = Path::new(&scenario.name);
    let mut result = FileResult::of_run(path, deciding.code, deciding.mismatch.as_ref(), is_updated);
    result.text.extend(lines.iter().map(|line| format!("\n        {line}")));
    result.details["like"] = json!(deciding.like);
    result.details["servers"] = rows
        .iter()
        .map(|row| json!({ "like": row.like, "server": row.server, "verdict": verdict(row.code), "what": row.text, "doubts": row.differences }))
        .collect();
    result
}
