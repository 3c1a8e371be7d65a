//! Words the verdict of exploring: a headline, a row for each server, a finding or the bounds, and the errors that were met.

use super::results::{FileResult, verdict};
use super::servers::known_differences;
use plait_cli::say::wrap;
use plait_cli::verb::test::Args;
use plait_control::fail::{Code, Res};
use plait_control::text::{count, counted, quoted};
use plait_explore::{Bounds, Cause, ErrorTally, Exploration, FaultKind, Finding, SearchVerdict, Sessions};
use plait_scenario::{Event, Like, Service};
use serde_json::{Value, json};
use std::path::PathBuf;
use std::sync::Arc;

const WIDTH: usize = 100;

/// The search on one server.
pub struct Explored {
    pub sessions: Arc<Sessions>,
    pub bounds: Bounds,
    pub exploration: Exploration,
    /// The file of its finding.
    pub saved: Option<Res<PathBuf>>,
}

/// A further server, with its search or the reason why there is none.
type Row = (Like, Res<Explored>);

fn listed(words: &[impl ToString]) -> String {
    let words: Vec<String> = words.iter().map(ToString::to_string).collect();
    match words.split_last() {
        Some((last, [])) => last.clone(),
        Some((last, others)) => format!("{} and {last}", others.join(", ")),
        None => String::new(),
    }
}

fn indented(text: &str, indent: usize) -> Vec<String> {
    wrap(text, WIDTH - indent).lines().map(|line| format!("{:indent$}{line}", "")).collect()
}

impl Explored {
    pub fn finding(&self) -> Option<&Finding> {
        if let SearchVerdict::Invalid(finding) = &self.exploration.verdict { Some(finding) } else { None }
    }

    fn code(&self) -> Option<Code> {
        match self.exploration.verdict {
            SearchVerdict::Valid => None,
            SearchVerdict::Invalid(_) => Some(Code::Invalid),
            SearchVerdict::Unknown(_) => Some(Code::Unknown),
        }
    }

    fn tries_expiry(&self) -> bool {
        self.bounds.faults.contains(&FaultKind::Expire) && !self.sessions.must_be_serial()
    }

    /// The faults that the search could make.
    fn faults(&self) -> Vec<&'static str> {
        let has_expiry = self.tries_expiry() && !self.exploration.expiring_keys.is_empty();
        let made = self.bounds.faults.iter().filter(|kind| **kind != FaultKind::Expire || has_expiry);
        made.map(|kind| kind.word()).collect()
    }

    fn row_text(&self) -> String {
        let runs = self.exploration.runs;
        let faults = match self.faults()[..] {
            [] | ["expire"] => "without faults",
            _ => "with faults",
        };
        let text = match &self.exploration.verdict {
            SearchVerdict::Valid => format!("valid, in {} {faults}", counted(runs, "run")),
            SearchVerdict::Invalid(_) => format!("invalid, in run {}", count(runs)),
            SearchVerdict::Unknown(_) => format!("unknown, after {}", counted(runs, "run")),
        };

        match self.exploration.errors.deadlocks() {
            0 => text,
            deadlocks => format!("{text}; a deadlock in {}", count(deadlocks)),
        }
    }

    fn json(&self) -> Value {
        let Exploration { runs, runs_with_fault, errors, .. } = &self.exploration;
        let errors = errors.0.iter().map(|(name, it)| {
            json!({ "error": name, "runs_without_fault": it.without_fault, "runs_with_fault": it.with_fault, "example": it.example })
        });
        let mut details = json!({
            "like": self.bounds.like,
            "verdict": verdict(self.code()),
            "runs": runs,
            "runs_with_fault": runs_with_fault,
            "faults": self.faults(),
            "preemptions": self.bounds.preemptions,
            "preemptions_with_fault": self.bounds.disturbed_preemptions,
            "errors": errors.collect::<Value>(),
        });

        if let SearchVerdict::Unknown(why) = &self.exploration.verdict {
            details["why"] = why.as_str().into();
        }
        if let Some(finding) = self.finding() {
            let cause = match finding.cause {
                Cause::Check => "check",
                Cause::NotSerial => "not-serial",
                Cause::Error => "error",
                Cause::Plait => "plait",
            };
            let file = self.saved.iter().flatten().next().map(|file| file.to_string_lossy());
            details["finding"] = json!({ "cause": cause, "what": finding.sentence, "file": file, "is_serial": finding.is_serial() });
        }
        details
    }

    /// `servers` are all on which there is a finding.
    fn finding_lines(&self, finding: &Finding, servers: &[Like], args: &Args) -> Vec<String> {
        let mut lines = vec![finding.table(&self.sessions), String::new(), wrap(&finding.sentence, WIDTH)];
        if finding.is_serial() {
            let text = "This run is serial, so no race is involved: the file has a mistake, or else your program is wrong even alone. \
                        Correct the check, or give the sessions the conditions that your program has, with WHERE.";
            lines.push(wrap(text, WIDTH));
        } else if finding.cause == Cause::NotSerial {
            lines.push("If you need less than a serial run, say what must hold with a `check>`.".into());
        }

        if finding.history.iter().any(|event| matches!(event, Event::Step { is_simultaneous: true, .. })) {
            lines.push("Two steps must overlap for it, so a run on real servers may not repeat it.".into());
        }

        lines.extend(self.placement_note().map(str::to_owned));

        let like = self.bounds.like;
        lines.push(match servers {
            [_] => format!("It happens on {like}."),
            _ => format!("It happens on {}. This is the run on {like}.", listed(servers)),
        });

        match (
            self.saved.as_ref().map(|saved| saved.as_ref().map(|file| quoted(&file.to_string_lossy()))),
            &args.bug,
        ) {
            (Some(Ok(file)), Some(bug)) => {
                lines.push(format!("  Run it again: plait test --bug {bug} {file}"))
            }
            (Some(Ok(file)), None) => {
                lines.push(format!("  Run it again:    plait test {file}"));
                lines.push(format!("  Step through it: plait play {file}"));
            }
            (Some(Err(fail)), _) => {
                lines.push(format!("  It is not saved: {}: {}. Use --save DIR.", fail.what, fail.why))
            }
            (None, _) => {}
        }
        lines
    }

    fn orders_text(&self) -> String {
        let most = counted(self.bounds.preemptions.into(), "preemption");
        let bounded = match self.bounds.disturbed_preemptions {
            _ if !self.exploration.is_bounded => "all".to_owned(),
            same if same == self.bounds.preemptions => format!("all with up to {most}"),
            fewer => format!("all with up to {most}, or {fewer} with a fault or two simultaneous steps"),
        };
        format!("  orders: {bounded}")
    }

    fn bounds_lines(&self) -> Vec<String> {
        let number = self.sessions.names().len();
        let sessions = counted(number as u64, "session");
        let nodes = match self.bounds.like {
            Like::Innodb => format!("{sessions} on one server"),
            _ if self.bounds.spreads_for_faults(number) => {
                format!("{sessions} on the leader and on followers; for a fault, each on a node of its own")
            }
            _ => format!("{sessions} on the leader and on followers"),
        };
        let faults = match &self.faults()[..] {
            [] => "none".to_owned(),
            words => format!("one in a run ({}), before, inside or after a step", words.join(", ")),
        };
        vec![self.orders_text(), format!("  nodes:  {nodes}"), format!("  faults: {faults}")]
    }

    fn untried_lines(&self) -> Vec<String> {
        let mut untried = Vec::new();
        let compound = self.sessions.compound_lines();
        if self.sessions.names().len() > 1 && !compound.is_empty() {
            let noun = if compound.len() == 1 { "line" } else { "lines" };
            let numbers: Vec<String> = compound.iter().map(usize::to_string).collect();
            untried
                .push(format!("a switch between the statements of one step ({noun} {})", numbers.join(", ")));
        }

        if self.exploration.has_private_steps {
            untried.push(
                "most orders of steps that have shared no row and no lock; --full tries them".to_owned(),
            );
        }

        let keys: Vec<String> =
            self.exploration.expiring_keys.iter().map(|key| format!("`{}`", key.escape_debug())).collect();
        if !keys.is_empty() && !self.tries_expiry() {
            let way =
                if self.sessions.must_be_serial() { "that needs a `check>`" } else { "--faults expire does" };
            untried.push(format!("the expiry of {}; {way}", listed(&keys)));
        }

        let lines = untried.iter().map(|text| format!("  not tried: {text}"));
        lines.chain(self.placement_note().map(|note| format!("  {note}"))).collect()
    }

    fn placement_note(&self) -> Option<&'static str> {
        let names_node = self.sessions.scenario.steps().any(|step| step.placement.is_some());
        (names_node && self.bounds.like != Like::Innodb)
            .then_some("The search chooses the nodes, whatever `@` says. For one server: --like innodb")
    }

    /// Errors without a fault are listed with their first case. Those of faults only have their counts.
    fn error_lines(&self) -> Vec<String> {
        let errors = &self.exploration.errors.0;
        let mut lines = Vec::new();
        for (name, error) in errors.iter().filter(|(_, error)| error.without_fault > 0) {
            let name = if name == ErrorTally::DEADLOCK { "deadlock (error 1213)" } else { name };
            lines.push(format!(
                "  {name}, in {} without a fault. The first ends",
                counted(error.without_fault, "run")
            ));
            lines.extend(indented(&error.example, 4));
        }

        let of_faults = errors.iter().filter(|(_, error)| error.with_fault > 0);
        let counts: Vec<String> = of_faults
            .map(|(name, error)| format!("{name} in {}", counted(error.with_fault, "run")))
            .collect();
        if !counts.is_empty() {
            lines.extend(indented(&format!("with a fault: {}", counts.join(", ")), 2));
        }

        if !lines.is_empty() {
            lines.insert(0, format!("Errors that ended a session on {}:", self.bounds.like));
        }
        lines
    }
}

fn headline(own: &Explored, rows: &[Row]) -> String {
    let (file, like) = (&own.sessions.scenario.name, own.bounds.like);
    let runs = counted(own.exploration.runs, "run");
    let with = |code| -> Vec<Like> {
        let codes =
            rows.iter().map(|(like, row)| (*like, row.as_ref().map_or(Some(Code::Unknown), Explored::code)));
        codes.filter(|(_, own)| *own == Some(code)).map(|(like, _)| like).collect()
    };
    let place = if own.sessions.scenario.like.is_some() { format!(" on {like}") } else { String::new() };

    match (own.code(), &with(Code::Invalid)[..], &with(Code::Unknown)[..]) {
        (None, [], []) => {
            let claim = if own.sessions.must_be_serial() {
                "equals a serial one"
            } else {
                "passes the checks at its end"
            };
            let mut all = rows.iter().flat_map(|(_, row)| row).chain([own]);
            let has_deadlock = all.any(|it| it.exploration.errors.deadlocks() > 0);
            let but = if has_deadlock { ", but some have a deadlock" } else { "" };
            format!("Valid{place}: {file}, in {runs}. Each {claim}{but}.")
        }
        (None, [], unknown) => format!("Valid on plait, but unknown on {}: {file}.", listed(unknown)),
        (None, invalid, _) => format!("Valid on plait, but invalid on {}: {file}.", listed(invalid)),
        (Some(Code::Invalid), ..) => {
            format!("Invalid{place}: {file}, in run {}.", count(own.exploration.runs))
        }
        (Some(_), ..) => format!("Unknown{place}: {file}, after {runs}."),
    }
}

fn row_lines(own: &Explored, rows: &[Row]) -> Vec<String> {
    let line = |like: Like, text: String| format!("  {like:6}  {:20}  {text}", like.description());
    let other = |(like, row): &Row| {
        line(
            *like,
            row.as_ref().map_or_else(|fail| format!("not explored: {}", fail.what), Explored::row_text),
        )
    };
    rows.iter().map(other).chain([line(own.bounds.like, own.row_text())]).collect()
}

/// The errors on the server that decides, after those on each other server that has had a further kind.
fn error_lines(own: &Explored, others: &[&Explored]) -> Vec<String> {
    let is_new = |other: &&&Explored| {
        let is_own = |name| own.exploration.errors.0.get(name).is_some_and(|it| it.without_fault > 0);
        other.exploration.errors.0.iter().any(|(name, error)| error.without_fault > 0 && !is_own(name))
    };
    let shown: Vec<&Explored> = others.iter().filter(is_new).copied().chain([own]).collect();

    let mut lines: Vec<String> = shown.iter().flat_map(|it| it.error_lines()).collect();
    let mut met =
        shown.iter().flat_map(|it| &it.exploration.errors.0).filter(|(_, error)| error.without_fault > 0);
    if let Some((name, _)) = met.next() {
        lines.push(format!(
            "  To make one a finding: --forbid {}, or the line `check> no {name}`",
            name.trim_start_matches("error ")
        ));
    }
    lines
}

fn advice(own: &Explored, rows: &[Row]) -> Vec<String> {
    let scenario = &own.sessions.scenario;
    let file = quoted(&scenario.name);

    let mut lines = Vec::new();
    if !rows.is_empty() || own.bounds.like != Like::Plait {
        lines.extend(known_differences(scenario).iter().map(|line| format!("  {line}")));
    }
    if !rows.is_empty() && (scenario.uses(Service::Sql) || scenario.uses(Service::Cache)) {
        lines.push(format!(
            "  For your server's faults and exit code: plait test --explore --like innodb|galera {file}"
        ));
    }
    lines
}

/// `own` decides the exit code.
pub fn of(args: &Args, own: &Explored, rows: &[Row]) -> FileResult {
    let others: Vec<&Explored> = rows.iter().flat_map(|(_, row)| row).collect();
    let all = || others.iter().copied().chain([own]);
    let invalid: Vec<Like> = all().filter(|it| it.finding().is_some()).map(|it| it.bounds.like).collect();

    let mut paragraphs = vec![vec![headline(own, rows)]];
    if !rows.is_empty() {
        paragraphs[0].extend(row_lines(own, rows));
    }

    // The server that decides is told first. A mistake in the file is the same on all.
    let told = [own].into_iter().chain(others.iter().copied()).find(|it| it.code().is_some());
    match told.map(|it| (it, &it.exploration.verdict)) {
        Some((told, SearchVerdict::Invalid(finding))) => {
            paragraphs.push(told.finding_lines(finding, &invalid, args))
        }
        Some((told, SearchVerdict::Unknown(why))) if told.bounds.like == own.bounds.like => {
            paragraphs.push(vec![wrap(why, WIDTH)])
        }
        Some((told, SearchVerdict::Unknown(why))) => {
            paragraphs.push(vec![wrap(&format!("On {}: {why}", told.bounds.like), WIDTH)])
        }
        _ => {}
    }

    if own.code().is_none() {
        paragraphs.push(error_lines(own, &others));
        let heading = vec![format!("Tried on {}:", own.bounds.like)];
        paragraphs.push([heading, own.bounds_lines(), own.untried_lines(), advice(own, rows)].concat());
    }
    paragraphs.retain(|lines| !lines.is_empty());
    let text = paragraphs.iter().map(|lines| lines.join("\n") + "\n").collect::<Vec<_>>().join("\n");

    let server = |(like, row): &Row| match row {
        Ok(explored) => explored.json(),
        Err(fail) => json!({ "like": like, "verdict": verdict(Some(fail.code)), "error": fail.json() }),
    };
    let mut details = own.json();
    details["servers"] = rows.iter().map(server).chain([own.json()]).collect();
    FileResult { file: own.sessions.scenario.name.clone(), code: own.code(), text, details }
}
