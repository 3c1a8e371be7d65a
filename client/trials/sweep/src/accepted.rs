//! The file of differences that the user has accepted, and of the data and faults that a sweep leaves out.

use crate::Options;
use crate::check::lines::normal;
use crate::check::{Area, Column, Difference, FAILS, Mismatch, Store};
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
const KINDS: [&str; 6] = ["table", "column", "keys", "files", "fault", "server"];

#[derive(Default)]
pub(crate) struct Accepted {
    text: String,
    /// The kind and the pattern of each line that begins with `ignore`.
    ignored: Vec<(&'static str, String)>,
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
    /// `Err` says what is wrong with a line.
    pub fn parse(text: String) -> Result<Accepted, String> {
        let mut ignored = Vec::new();
        for line in text.split(['\r', '\n']).filter(|line| !line.contains(", usually ")) {
            let words: Vec<&str> = line.split_whitespace().collect();
            if !words.first().is_some_and(|word| word.eq_ignore_ascii_case("ignore")) {
                continue;
            }

            let kind = KINDS.into_iter().find(|kind| words.len() > 2 && kind.eq_ignore_ascii_case(words[1]));
            let kind = kind.ok_or_else(|| {
                format!("`{}` needs one of {}, and then a name", line.trim(), KINDS.join(", "))
            })?;
            let pattern = words[2..].join(" ");
            if kind == "fault" && !Failure::SWEPT.iter().any(|it| matches(&pattern, it.word())) {
                return Err(format!(
                    "`{pattern}` is none of {}",
                    Failure::SWEPT.map(Failure::word).join(", ")
                ));
            }
            ignored.push((kind, pattern));
        }
        Ok(Accepted { text, ignored })
    }

    pub fn read(options: &Options) -> Res<Accepted> {
        let path = path(options);
        let unreadable = |why: &str| Fail::usage(format!("can't read {}", path.display()), why);
        let text = match std::fs::read(path) {
            Err(e) if e.kind() == ErrorKind::NotFound && options.accept => {
                plait_trial::check_out(path).map(|()| HEADING.to_owned())?
            }
            Err(e) if e.kind() == ErrorKind::NotFound && options.accepted.is_none() => String::new(),
            Err(e) => return Err(unreadable(&e.to_string()).next("--accept makes this file")),
            Ok(bytes) => text::decode(&bytes)
                .map_err(|_| unreadable("it is neither UTF-8 nor UTF-16").next("save it as UTF-8"))?,
        };
        Accepted::parse(text)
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
        self.ignored.iter().any(|(other, pattern)| *other == kind && matches(pattern, name))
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

    pub fn lines(&self) -> impl Iterator<Item = String> {
        self.text.split(['\r', '\n']).map(normal)
    }

    pub fn has(&self, line: &str) -> bool {
        self.lines().any(|it| it == normal(line) || it == released(line))
    }

    pub fn allows(&self, mismatch: &Mismatch) -> bool {
        let covered: BTreeSet<usize> = self.lines().flat_map(|line| mismatch.covered_by(&line)).collect();
        covered.len() == mismatch.differences.len() || self.lines().any(|line| has_amounts(&line, mismatch))
    }
}

/// True for a line that only has amounts, as those of release 0.3, if it names each unusual one. It covers the values in rows whose number it names.
fn has_amounts(line: &str, mismatch: &Mismatch) -> bool {
    let rest = if mismatch.lead.starts_with(FAILS) { line.strip_prefix(&normal(FAILS)) } else { Some(line) };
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
