//! The file of differences that the user has accepted, and of the data and faults that a sweep leaves out.

use crate::Options;
use crate::check::lines::normal;
use crate::check::{ALMOST_DONE, Area, Column, Difference, FAILS, Mismatch, Store};
use crate::races::CaseName;
use plait_control::aim::Failure;
use plait_control::fail::{Fail, Res};
use plait_control::{home, text};
use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::path::Path;

/// The usual name of the file, in the working directory.
pub const ACCEPTED_FILE: &str = "plait-sweep.accepted";
const HEADING: &str =
    "# Effects that `plait sweep` has found, and that do no harm. Remove a line to review it again.\n";
const KINDS: [&str; 7] = ["table", "column", "keys", "files", "fault", "server", "case"];
/// A line with this and a cause at its end covers only the cases of that cause.
const CAUSE: &str = "(cause:";

#[derive(Default)]
pub(crate) struct Accepted {
    text: String,
    /// The kind and the pattern of each line that begins with `ignore`.
    ignored: Vec<(&'static str, String)>,
    /// The other ways to read those patterns.
    spellings: Vec<(&'static str, String)>,
    /// Each way to read the other lines, with its cause if it has one.
    effects: Vec<(String, Option<String>)>,
}

/// The line for an effect with one cause.
pub(crate) fn with_cause(effect: &str, cause: &str) -> String {
    if cause.is_empty() { effect.to_owned() } else { format!("{effect} {CAUSE} {cause})") }
}

/// A line without the words that the sweep prints before an effect.
fn without_heading(line: &str) -> &str {
    let is_heading = |(heading, _): &(&str, &str)| heading.trim().eq_ignore_ascii_case("to review");
    line.split_once(':').filter(is_heading).map_or(line, |(_, rest)| rest).trim()
}

/// The ways to read a text: as it is, without a comment, and without the full stop of a pasted sentence.
fn readings(text: &str) -> impl Iterator<Item = &str> {
    let comments = text.match_indices('#').filter(|(at, _)| text[..*at].ends_with(char::is_whitespace));
    let ends = comments.map(|(at, _)| at).chain([text.len()]);
    ends.map(|end| text[..end].trim()).flat_map(|it| [it.strip_suffix('.').unwrap_or(it), it])
}

fn path(options: &Options) -> &Path {
    options.accepted.as_deref().unwrap_or(Path::new(ACCEPTED_FILE))
}

/// A clause as release 0.3 words it, which does not tell the fields of a hash apart.
fn released(clause: &str) -> String {
    match clause.strip_prefix("field ").and_then(|rest| rest.split_once(" of ")) {
        Some((_, rest)) => normal(&format!("value of {rest}")),
        None => normal(clause),
    }
}

/// In a pattern, `*` stands for any text.
fn matches(pattern: &str, text: &str) -> bool {
    let Some((first, rest)) = pattern.split_once('*') else { return pattern == text };
    let (middle, last) = rest.rsplit_once('*').unwrap_or(("", rest));
    let inner = text.strip_prefix(first).and_then(|it| it.strip_suffix(last));
    inner
        .and_then(|inner| middle.split('*').try_fold(inner, |rest, part| Some(rest.split_once(part)?.1)))
        .is_some()
}

fn kind(area: Area) -> &'static str {
    match area {
        Area::Table | Area::Definition => "table",
        Area::Keys | Area::Messages => "keys",
        Area::Files => "files",
    }
}

/// The line that leaves a store out.
pub(crate) fn ignoring(store: &Store) -> String {
    format!("ignore {} {}", kind(store.area), store.name.replace(char::is_control, "*"))
}

impl Accepted {
    fn add_ignored(&mut self, line: &str, database: &str) -> Result<(), String> {
        let words: Vec<&str> = line.split_whitespace().collect();
        let has_name = words.get(2).is_some_and(|it| *it != "#");
        let kind = KINDS.into_iter().find(|kind| has_name && kind.eq_ignore_ascii_case(words[1]));
        let kind =
            kind.ok_or_else(|| format!("`{line}` needs one of {}, and then a name", KINDS.join(", ")))?;

        let written = words[2..].join(" ");
        let pattern = readings(&written).next().unwrap_or_default();
        if kind == "fault" && !Failure::SWEPT.iter().any(|it| matches(pattern, it.word())) {
            return Err(format!("`{pattern}` is none of {}", Failure::SWEPT.map(Failure::word).join(", ")));
        }
        if kind == "case" {
            for name in pattern.split([' ', ',']).filter(|it| !it.is_empty()) {
                let case: CaseName = name.parse().map_err(|why| format!("`{name}` is no case; {why}"))?;
                self.spellings.push((kind, case.to_string()));
            }
            return Ok(());
        }

        self.ignored.push((kind, pattern.to_owned()));
        self.spellings.extend(readings(&written).map(|it| (kind, it.to_owned())));
        if matches!(kind, "table" | "column") {
            let bare = pattern.replace('`', "");
            self.spellings.extend(bare.strip_prefix(&format!("{database}.")).map(|it| (kind, it.to_owned())));
            self.spellings.push((kind, bare));
        }
        Ok(())
    }

    fn add_effect(&mut self, line: &str) {
        for reading in readings(line).map(normal) {
            let split = reading.strip_suffix(')').and_then(|it| it.rsplit_once(CAUSE));
            self.effects.push(match split {
                Some((effect, cause)) => (effect.to_owned(), Some(cause.to_owned())),
                None => (reading, None),
            });
        }
    }

    /// A table may have the name of the application's `database` before it. `Err` says what is wrong with a line.
    pub fn parse(text: &str, database: &str) -> Result<Accepted, String> {
        let mut accepted = Accepted { text: text.to_owned(), ..Accepted::default() };
        for line in text.split(['\r', '\n']).map(without_heading).filter(|it| !it.is_empty()) {
            let begins_with_ignore =
                line.split_whitespace().next().is_some_and(|it| it.eq_ignore_ascii_case("ignore"));
            let is_effect = readings(line).next().is_some_and(|it| it.contains(", usually "));

            if begins_with_ignore && !is_effect {
                accepted.add_ignored(line, database)?;
            } else {
                accepted.add_effect(line);
            }
        }
        Ok(accepted)
    }

    pub fn read(options: &Options, database: &str) -> Res<Accepted> {
        let path = path(options);
        let unreadable = |why: &str| Fail::usage(format!("can't read {}", path.display()), why);
        let text = match std::fs::read(path) {
            Err(e) if e.kind() == ErrorKind::NotFound && options.accept => {
                plait_trial::check_out(path).map(|()| HEADING.to_owned())?
            }
            Err(e) if e.kind() == ErrorKind::NotFound && options.accepted.is_none() => String::new(),
            Err(e) => return Err(unreadable(&e.to_string()).next("--accept makes this file")),
            Ok(bytes) => {
                text::decode(&bytes).map_err(|why| unreadable(&why.to_string()).next("save it as UTF-8"))?
            }
        };
        Accepted::parse(&text, database)
            .map_err(|why| unreadable(&why).next("correct that line, as in: ignore table audit"))
    }

    pub fn append(&self, options: &Options, lines: &str) -> Res<()> {
        home::write(path(options), &format!("{}\n{lines}", self.text.trim_end()))
    }

    /// What the file leaves out, as in `table audit`.
    pub fn ignored(&self) -> Vec<String> {
        self.ignored.iter().map(|(kind, pattern)| format!("{kind} {pattern}")).collect()
    }

    pub fn leaves_out(&self, kind: &str, name: &str) -> bool {
        self.spellings.iter().any(|(other, pattern)| *other == kind && matches(pattern, name))
    }

    /// A column takes the members of its JSON with it.
    pub fn ignores(&self, column: &Column) -> bool {
        if self.ignored.is_empty() {
            return false;
        }

        let ends = column.name.match_indices(['.', '[']).map(|(at, _)| at).chain([column.name.len()]);
        let mut names =
            ends.filter(|end| *end > 0).map(|end| column.store.column(&column.name[..end]).to_string());
        self.leaves_out(kind(column.store.area), &column.store.name)
            || names.any(|name| self.leaves_out("column", &name))
    }

    pub fn ignores_path(&self, path: &Path) -> bool {
        self.leaves_out("files", &path.to_string_lossy())
    }

    /// The accepted effects that hold for the cases of a cause.
    pub fn lines(&self, cause: &str) -> Vec<String> {
        let cause = normal(cause);
        let holding = self.effects.iter().filter(|(_, own)| own.as_ref().is_none_or(|it| *it == cause));
        holding.map(|(effect, _)| effect.clone()).collect()
    }

    pub fn has(&self, line: &str) -> bool {
        self.lines("").iter().any(|it| *it == normal(line) || *it == released(line))
    }

    pub fn allows(&self, mismatch: &Mismatch, cause: &str) -> bool {
        let lines = self.lines(cause);
        let is_covered = |it: &Mismatch| {
            BTreeSet::from_iter(lines.iter().flat_map(|line| it.covered_by(line))).len()
                == it.differences.len()
        };

        is_covered(mismatch)
            || mismatch.against_usual().as_ref().is_some_and(is_covered)
            || lines.iter().any(|line| has_amounts(line, mismatch))
    }
}

/// True for a line that only has amounts, as those of release 0.3, if it names each unusual one. It covers the values in rows whose number it names.
fn has_amounts(line: &str, mismatch: &Mismatch) -> bool {
    let has_failed = mismatch.lead.starts_with(FAILS) || mismatch.lead == ALMOST_DONE;
    let rest = if has_failed { line.strip_prefix(&normal(FAILS)) } else { Some(line) };
    let Some(rest) = rest.filter(|it| it.contains(",usually")) else { return false };
    let amounts = mismatch.amounts();
    let column =
        |clause: &str| amounts.iter().find(|(_, it)| released(it) == clause).map(|(column, _)| column);
    let Some(named) = rest.split(';').map(column).collect::<Option<Vec<&Column>>>() else { return false };

    let is_covered = |it: &Difference| {
        named.contains(&&it.column) || !it.is_amount && named.contains(&&it.column.store.rows())
    };
    mismatch.from_usual.iter().all(is_covered)
}
