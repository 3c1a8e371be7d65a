//! Words the verdict of exploring: a headline, a row for each server, a finding or the bounds, and the errors that were met.

use super::results::{FileResult, verdict, worst};
use super::servers::{CHOOSE_SERVER, ask_real_server, only_on};
use super::variants::SERVERS;
use plait_cli::say::wrap;
use plait_cli::verb::test::Args;
use plait_control::fail::{Code, Res};
use plait_control::text::{count, counted, quoted};
use plait_explore::{Bounds, Cause, ErrorTally, Exploration, FaultKind, Finding, SearchVerdict, Sessions};
use plait_scenario::{Answer, Event, Like};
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
    /// The parts of the scenario that were not tried. Only a finding outweighs them.
    pub untried: Vec<String>,
    /// The scenario meets these differences from the real server, so even a finding proves nothing about that.
    pub differences: Vec<String>,
    /// True if there was a search on each of `innodb`'s two servers. `server` names this one's, if the other has a better result.
    pub has_both_servers: bool,
    pub server: Option<&'static str>,
}

/// A server, with its search or the reason why there is none.
type Row = (Like, Res<Explored>);

fn code((_, search): &Row) -> Option<Code> {
    search.as_ref().map_or(Some(Code::Unknown), Explored::code)
}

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
        match &self.exploration.verdict {
            SearchVerdict::Invalid(finding)
                if self.differences.is_empty() || finding.cause == Cause::Plait =>
            {
                Some(Code::Invalid)
            }
            SearchVerdict::Valid if self.doubts().next().is_none() => None,
            _ => Some(Code::Unknown),
        }
    }

    fn doubts(&self) -> impl Iterator<Item = &String> {
        self.differences.iter().chain(&self.untried)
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
        let text = match self.code() {
            None => format!("valid, in {} {faults}", counted(runs, "run")),
            Some(Code::Invalid) => format!("invalid, in run {}", count(runs)),
            Some(_) => format!("unknown, after {}", counted(runs, "run")),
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
            "server": self.server,
            "verdict": verdict(self.code()),
            "doubts": self.doubts().collect::<Vec<_>>(),
            "runs": runs,
            "runs_with_fault": runs_with_fault,
            "faults": self.faults(),
            "preemptions": self.bounds.preemptions,
            "preemptions_with_fault": self.bounds.disturbed_preemptions,
            "errors": errors.collect::<Value>(),
        });

        if let SearchVerdict::Unknown(why) = &self.exploration.verdict {
            details["why"] = why.as_str().into();
        } else if let Some(doubt) = self.doubts().next().filter(|_| self.code() == Some(Code::Unknown)) {
            details["why"] = doubt.as_str().into();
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

    /// `servers` are all on which the scenario is invalid.
    fn finding_lines(&self, finding: &Finding, servers: &[Like], args: &Args) -> Vec<String> {
        let mut lines = vec![finding.table(&self.sessions), String::new(), wrap(&finding.sentence, WIDTH)];
        if finding.is_serial() {
            let text = "This run is serial, so no race is involved: the file has a mistake, or else your program is wrong even alone. \
                        Correct the check, or give the sessions the conditions that your program has, with WHERE.";
            lines.push(wrap(text, WIDTH));
        } else if finding.cause == Cause::NotSerial {
            lines.push(match self.sessions.scenario.forbidden.first() {
                None => "If you need less than a serial run, say what must hold with a `check>`.".into(),
                Some(rule) => format!(
                    "`{rule}` says nothing about the data. If you need less than a serial run, add a check of the data."
                ),
            });
        }

        if finding.history.iter().filter_map(Event::answered).any(|(_, answer)| *answer == Answer::Pauses) {
            lines.push(
                "A procedure pauses after each statement that others can notice, and CONTINUE lets it go on."
                    .into(),
            );
        }

        if finding.history.iter().any(|event| matches!(event, Event::Step { is_simultaneous: true, .. })) {
            lines.push("Two steps must overlap for it, so a run on real servers may not repeat it.".into());
        }

        lines.extend(self.placement_note().map(str::to_owned));

        let like = self.bounds.like;
        lines.push(match servers {
            [] => format!("It happens on the imitation of {like}, which may be wrong here."),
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
        let [(_, first), (_, second)] = SERVERS;
        let nodes =
            if self.has_both_servers { format!("{nodes}, as {first} and again as {second}") } else { nodes };
        vec![self.orders_text(), format!("  nodes:  {nodes}"), format!("  faults: {faults}")]
    }

    /// The runs that lie beyond the usual bounds, each with the way to ask for them.
    fn beyond_lines(&self) -> Vec<String> {
        let mut beyond = Vec::new();
        if self.exploration.has_private_steps {
            beyond.push(
                "most orders of steps that have shared no row and no lock; --full tries them".to_owned(),
            );
        }

        let keys: Vec<String> =
            self.exploration.expiring_keys.iter().map(|key| format!("`{}`", key.escape_debug())).collect();
        if !keys.is_empty() && !self.tries_expiry() {
            let way =
                if self.sessions.must_be_serial() { "that needs a `check>`" } else { "--faults expire does" };
            beyond.push(format!("the expiry of {}; {way}", listed(&keys)));
        }

        let lines = beyond.iter().map(|text| format!("  beyond these bounds: {text}"));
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

fn headline(rows: &[Row], deciding: &Row, own: &Explored) -> String {
    let scenario = &own.sessions.scenario;
    let file = &scenario.name;
    let searches = || rows.iter().flat_map(|(_, search)| search);
    let runs = counted(searches().map(|it| it.exploration.runs).sum(), "run");

    let alike: Vec<Like> = rows.iter().filter(|row| code(row) == code(deciding)).map(|row| row.0).collect();
    let is_everywhere = scenario.like.is_none() && alike.len() == rows.len();
    let place = if is_everywhere { String::new() } else { format!(" on {}", listed(&alike)) };

    match (code(deciding), &deciding.1) {
        (None, _) => {
            let claim = if own.sessions.must_be_serial() {
                "equals a serial one"
            } else {
                "passes the checks at its end"
            };
            let has_deadlock = searches().any(|it| it.exploration.errors.deadlocks() > 0);
            let but = if has_deadlock { ", but some have a deadlock" } else { "" };
            format!("Valid{place}: {file}, in {runs}. Each {claim}{but}.")
        }
        (Some(Code::Invalid), Ok(search)) => {
            format!("Invalid{place}: {file}, in run {}.", count(search.exploration.runs))
        }
        (Some(_), _) => format!("Unknown{place}: {file}, after {runs}."),
    }
}

fn row_line((like, search): &Row) -> String {
    let text = search
        .as_ref()
        .map_or_else(|fail| format!("unknown, not explored: {}", fail.what), Explored::row_text);
    format!("  {like:6}  {:20}  {text}", like.description())
}

/// The errors on the scenario's own server, after those on each other server that has had a further kind.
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

/// The reasons of the searches whose verdict is unknown, each once.
fn doubt_lines(searches: &[&Explored]) -> Vec<String> {
    let unknown = || searches.iter().filter(|it| it.code() == Some(Code::Unknown));

    let mut lines = Vec::new();
    for doubt in unknown().flat_map(|it| it.doubts()) {
        if !lines.contains(doubt) {
            lines.push(doubt.clone());
        }
    }

    if let Some(search) = unknown().find(|it| !it.differences.is_empty()) {
        let finding = search.saved.iter().flatten().next().map(|file| file.to_string_lossy());
        let file = finding.as_deref().unwrap_or(&search.sessions.scenario.name);
        lines.push(ask_real_server(search.bounds.like, &quoted(file)));
    }
    lines
}

/// The worst row decides. The last one is the scenario's own server, which always has a search.
pub fn of(args: &Args, rows: &[Row]) -> FileResult {
    let searches: Vec<&Explored> = rows.iter().flat_map(|(_, search)| search).collect();
    let (own, others) = searches.split_last().expect("the scenario's own server has a search");
    let deciding = worst(rows, code);
    let invalid: Vec<Like> =
        rows.iter().filter(|row| code(row) == Some(Code::Invalid)).map(|row| row.0).collect();

    let mut paragraphs = vec![vec![headline(rows, deciding, own)]];
    if rows.len() > 1 {
        paragraphs[0].extend(rows.iter().map(row_line));
    }
    paragraphs[0].extend(searches.iter().filter_map(|it| it.server).map(only_on));

    match deciding.1.as_ref().map(|it| (it, &it.exploration.verdict)) {
        Ok((told, SearchVerdict::Invalid(finding))) => {
            paragraphs.push(told.finding_lines(finding, &invalid, args))
        }
        Ok((told, SearchVerdict::Unknown(why))) if told.bounds.like == own.bounds.like => {
            paragraphs.push(vec![wrap(why, WIDTH)])
        }
        Ok((told, SearchVerdict::Unknown(why))) => {
            paragraphs.push(vec![wrap(&format!("On {}: {why}", told.bounds.like), WIDTH)])
        }
        Ok((_, SearchVerdict::Valid)) => {}
        Err(fail) => paragraphs.push(vec![format!("On {}: {fail}", deciding.0)]),
    }
    paragraphs.push(doubt_lines(&searches));

    if code(deciding).is_none() {
        paragraphs.push(error_lines(own, others));
        let heading = vec![format!("Tried on {}:", own.bounds.like)];
        paragraphs.push([heading, own.bounds_lines(), own.beyond_lines()].concat());
    } else if rows.iter().any(|row| code(row) != code(deciding)) {
        paragraphs.push(vec![CHOOSE_SERVER.to_owned()]);
    }
    paragraphs.retain(|lines| !lines.is_empty());
    let text = paragraphs.iter().map(|lines| lines.join("\n") + "\n").collect::<Vec<_>>().join("\n");

    let server = |row: &Row| match &row.1 {
        Ok(search) => search.json(),
        Err(fail) => json!({ "like": row.0, "verdict": verdict(code(row)), "error": fail.json() }),
    };
    let mut details = server(deciding);
    details["servers"] = rows.iter().map(server).collect();
    FileResult { file: own.sessions.scenario.name.clone(), code: code(deciding), text, details }
}
