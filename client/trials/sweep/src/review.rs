//! The differences that only the user can judge, in groups, and the file of those that the user has accepted.

use crate::cases::{Fate, Tried};
use crate::effect::{Aspect, Measure, told, writes_to};
use crate::runs::Runner;
use crate::{Options, finding, verdict};
use plait_control::aim::{Change, Request};
use plait_control::fail::{Fail, Res};
use plait_control::{home, text};
use serde::Serialize;
use std::io::ErrorKind;
use std::path::Path;

/// The usual name of the file, in the working directory.
pub const ACCEPTED_FILE: &str = "plait-sweep.accepted";
const HEADING: &str =
    "# Effects that `plait sweep` has found, and that do no harm. Remove a line to review it again.\n";

/// The cases that have the same unusual effect.
#[derive(Debug, Clone, Serialize)]
pub struct Group {
    /// Its line in the file.
    pub effect: String,
    /// `to-review`, `accepted`, or `note` if the user's own rules decide the verdict.
    pub state: &'static str,
    /// The failure of its first case as a clause, and the command that repeats that. A measure that varies has no case.
    pub failure: Option<String>,
    pub repeat: Option<String>,
    pub cases: Vec<String>,
}

impl Group {
    pub fn is_open(&self) -> bool {
        self.state == "to-review"
    }
}

/// The text of the file.
pub(crate) struct Accepted(String);

fn path(options: &Options) -> &Path {
    options.accepted.as_deref().unwrap_or(Path::new(ACCEPTED_FILE))
}

/// A line without the differences that typing or an editor makes.
fn normal(line: &str) -> String {
    line.replace(['−', '–'], "-").split_whitespace().collect()
}

impl Accepted {
    pub fn read(options: &Options) -> Res<Accepted> {
        let path = path(options);
        match std::fs::read(path) {
            Err(e) if e.kind() == ErrorKind::NotFound && options.accept => {
                plait_trial::check_out(path).map(|()| Accepted(HEADING.to_owned()))
            }
            Err(e) if e.kind() == ErrorKind::NotFound && options.accepted.is_none() => {
                Ok(Accepted(String::new()))
            }
            Err(e) => Err(Fail::usage(format!("can't read {}", path.display()), e.to_string())
                .next("--accept makes this file")),
            Ok(bytes) => text::decode(&bytes).map(Accepted).map_err(|_| {
                Fail::usage(format!("can't read {}", path.display()), "it is neither UTF-8 nor UTF-16")
                    .next("save it as UTF-8")
            }),
        }
    }

    fn has(&self, effect: &str) -> bool {
        self.0.split(['\r', '\n']).any(|line| normal(line) == normal(effect))
    }

    /// Adds the open groups to the file.
    pub fn accept(&self, options: &Options, groups: &mut [Group]) -> Res<()> {
        let mut added = String::new();
        for group in groups.iter_mut().filter(|group| group.is_open()) {
            let example = group
                .failure
                .as_ref()
                .map(|failure| format!("# For example if {failure}.\n"))
                .unwrap_or_default();
            added += &format!("\n{example}{}\n", group.effect.replace('−', "-"));
            group.state = "accepted";
        }
        if added.is_empty() {
            Ok(())
        } else {
            home::write(path(options), &format!("{}\n{added}", self.0.trim_end()))
        }
    }
}

/// The measures that the operation changes by another amount each time. No comparison shows a harm to them.
fn unjudged<'a>(runner: &'a Runner<'_>) -> impl Iterator<Item = &'a Measure> {
    let baseline = &runner.baseline;
    baseline.usual.varying.iter().filter(|measure| {
        // The numbers in a new row are judged with that row.
        let is_of_new_rows = measure.aspect != Aspect::Rows && baseline.usual.grows(&measure.store);
        let changes = |it: &Request| it.is_stored && (!is_of_new_rows || it.change == Change::Accumulates);
        baseline
            .requests
            .iter()
            .any(|it| baseline.is_steady(it) && changes(it) && writes_to(it, &measure.store, &runner.naming))
    })
}

pub(crate) fn groups(runner: &Runner<'_>, accepted: &Accepted, cases: &[Tried]) -> Vec<Group> {
    let group = |effect: String, first: Option<&Tried>| Group {
        state: match runner.has_rules() {
            _ if accepted.has(&effect) => "accepted",
            true => "note",
            false => "to-review",
        },
        effect,
        failure: first.map(|tried| verdict::said(&runner.baseline, tried)),
        repeat: first.map(|tried| finding::repeat(runner.ctx, runner.options, tried.case)),
        cases: first.iter().map(|tried| tried.case.to_string()).collect(),
    };

    let mut groups: Vec<Group> = Vec::new();
    for tried in cases {
        let effect = match tried.fate {
            Fate::Differs => tried.why.clone(),
            Fate::Sound | Fate::Unconfirmed if !tried.runs[0].differences.is_empty() => {
                told(&tried.runs[0].differences).join("; ")
            }
            _ => continue,
        };
        match groups.iter_mut().find(|group| group.effect == effect) {
            Some(group) => group.cases.push(tried.case.to_string()),
            None => groups.push(group(effect, Some(tried))),
        }
    }

    groups.sort_by_key(|group| std::cmp::Reverse(group.cases.len()));
    let varying = unjudged(runner).filter(|_| !runner.has_rules());
    groups.extend(varying.map(|measure| {
        group(format!("{measure} varies without a fault, so only a check can judge it"), None)
    }));
    groups
}
