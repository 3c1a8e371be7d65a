//! Regular expressions.
//!
//! The matcher does not backtrack, so one search takes at most (text length × pattern size) steps. It has no
//! back-references and no look-around, and its classes such as `\w` hold ASCII only.

use super::{Binary, Cx, Evaluated, Function, INT, LONG, TEXT_BYTES_MAX, Yields, or_null, row};
use plait_store::{Datum, Error};
use regex_lite::{Captures, Regex, RegexBuilder};
use std::ops::ControlFlow;
use std::sync::Arc;

pub static FUNCTIONS: &[Function] = &[
    row("REGEXP_LIKE", 2, 3, Yields::Truth, is_match).binary(Binary::Letters),
    row("REGEXP_INSTR", 2, 6, INT, position).binary(Binary::Letters),
    row("REGEXP_SUBSTR", 2, 5, Yields::Part, part).binary(Binary::Letters),
    row("REGEXP_REPLACE", 3, 6, LONG, replace).binary(Binary::Letters),
];

/// The sizes in bytes that a compiled pattern is tried with. The first that is enough estimates its cost.
const SIZES: [usize; 5] = [1 << 10, 4 << 10, 16 << 10, 64 << 10, 256 << 10];
/// Approximate size of one state of a compiled pattern, in bytes.
const STATE_BYTES: usize = 32;
/// Maximum number of steps of one call in the worst case. More is refused with `TooLarge`.
const STEPS_MAX: usize = 256 << 20;
/// Maximum number of groups of a pattern. Each state of a search holds their positions.
const GROUPS_MAX: usize = 64;
/// Number of compiled patterns that a statement keeps.
const KEPT: usize = 8;

/// The patterns that a statement has compiled most recently.
#[derive(Debug, Default, Clone)]
pub(super) struct Patterns(Vec<Arc<Pattern>>);

#[derive(Debug)]
struct Pattern {
    source: String,
    flags: Flags,
    regex: Regex,
    states: usize,
}

#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
struct Flags {
    caseless: bool,
    lines: bool,
    dot_all: bool,
}

/// Rewrites the parts of MySQL's syntax that the matcher spells differently. It ignores the case of ASCII letters
/// only, so other letters become classes.
fn translated(source: &str, caseless: bool) -> String {
    let source = source.replace("[[:<:]]", r"\b{start}").replace("[[:>:]]", r"\b{end}");
    let (mut out, mut rest) = (String::new(), source.chars());
    // Inside a class: the other cases of its letters, which are added at its end.
    let mut class: Option<String> = None;
    let other =
        |c: char| c.to_lowercase().chain(c.to_uppercase()).find(|other| *other != c && !other.is_ascii());
    while let Some(c) = rest.next() {
        match (c, &mut class) {
            ('\\', _) => match rest.next() {
                Some('Z') => out.push_str(r"\z"),
                Some(plain @ ('<' | '>')) => out.push(plain),
                next => out.extend(std::iter::once(c).chain(next)),
            },
            ('[', None) => {
                let head = ["^]", "^", "]"].into_iter().find(|head| rest.as_str().starts_with(head));
                out.extend(std::iter::once(c).chain(rest.by_ref().take(head.map_or(0, str::len))));
                class = Some(String::new());
            }
            ('[', Some(_)) => match rest.as_str().find(":]").filter(|_| rest.as_str().starts_with(':')) {
                Some(end) => out.extend(std::iter::once(c).chain(rest.by_ref().take(end + 2))),
                None => out.push_str(r"\["),
            },
            (']', Some(cases)) => {
                let dash = !cases.is_empty() && out.ends_with('-') && !out.ends_with(r"\-");
                out.insert_str(out.len() - usize::from(dash), cases);
                out.push(c);
                class = None;
            }
            (_, Some(cases)) if caseless && other(c).is_some() => {
                // The range `à-ö` adds `À-Ö`, if both ends are equally far from their other case.
                let distance = |c: char| other(c).map(|other| other as i32 - c as i32);
                let last = rest.as_str().strip_prefix('-').and_then(|rest| rest.chars().next());
                let last = last.filter(|last| distance(*last) == distance(c)).and_then(other);
                cases.extend(other(c).into_iter().chain(last.into_iter().flat_map(|last| ['-', last])));
                out.push(c);
            }
            (_, None) if caseless && other(c).is_some() => {
                out.extend(['[', c].into_iter().chain(other(c)).chain([']']))
            }
            _ => out.push(c),
        }
    }
    out
}

fn compile(source: &str, flags: Flags) -> Result<Pattern, Error> {
    let too_large = |what, got: usize, max: usize| Error::TooLarge { what, got: got as u64, max: max as u64 };
    if source.len() > SIZES[3] {
        return Err(too_large("a regular expression, in bytes,", source.len(), SIZES[3]));
    }
    let mut builder = RegexBuilder::new(&translated(source, flags.caseless));
    builder.case_insensitive(flags.caseless).multi_line(flags.lines).dot_matches_new_line(flags.dot_all);
    let mut why = String::new();
    for size in SIZES {
        match builder.size_limit(size).build() {
            Ok(regex) if regex.captures_len() > GROUPS_MAX + 1 => {
                return Err(too_large(
                    "the number of groups of a regular expression",
                    regex.captures_len() - 1,
                    GROUPS_MAX,
                ));
            }
            Ok(regex) => {
                return Ok(Pattern { source: source.to_owned(), flags, regex, states: size / STATE_BYTES });
            }
            Err(error) => why = error.to_string(),
        }
    }
    if why.contains("not supported") {
        return Err(Error::Unsupported { what: format!("this regular expression: {why}") });
    }
    Err(Error::Sql {
        code: 3685,
        state: "HY000",
        message: format!("Illegal argument to a regular expression: {why}"),
    })
}

/// The compiled pattern of a call, whose match type is argument `flags_at`. `None` if any argument is NULL.
fn pattern(args: &[Datum], flags_at: usize, cx: &Cx) -> Result<Option<Arc<Pattern>>, Error> {
    let Some(source) = args[1].to_text().filter(|_| !args.iter().any(Datum::is_null)) else {
        return Ok(None);
    };
    let mut flags = Flags { caseless: !cx.collation.get().is_bytewise(), ..Flags::default() };
    for flag in args.get(flags_at).and_then(Datum::to_text).unwrap_or_default().chars() {
        match flag {
            'c' | 'i' => flags.caseless = flag == 'i',
            'm' => flags.lines = true,
            'n' => flags.dot_all = true,
            'u' => {}
            _ => return Err(cx.wrong_arguments()),
        }
    }
    let kept = &mut cx.patterns.borrow_mut().0;
    if let Some(known) = kept.iter().find(|known| known.flags == flags && known.source == source) {
        return Ok(Some(Arc::clone(known)));
    }
    let pattern = Arc::new(compile(&source, flags)?);
    cx.steps(pattern.states);
    kept.truncate(KEPT - 1);
    kept.insert(0, Arc::clone(&pattern));
    Ok(Some(pattern))
}

fn within_limit(steps: usize) -> Result<(), Error> {
    let (got, max) = (steps as u64, STEPS_MAX as u64);
    if got > max {
        Err(Error::TooLarge { what: "the number of steps of one regular expression", got, max })
    } else {
        Ok(())
    }
}

impl Pattern {
    /// Charges one pass over a text.
    fn charge(&self, text: &str, cx: &Cx) -> Result<(), Error> {
        cx.steps(text.len() * self.states / 16);
        within_limit(text.len() * self.states)
    }

    /// Calls `each` with the number (from 1) and the groups of the matches in a text.
    fn matches(
        &self,
        text: &str,
        cx: &Cx,
        mut each: impl FnMut(i64, &Captures) -> ControlFlow<()>,
    ) -> Result<(), Error> {
        self.charge(text, cx)?;
        let mut steps = 0;
        for (number, groups) in (1..).zip(self.regex.captures_iter(text)) {
            // The search for each match may look at the whole rest of the text.
            steps += text.len() - groups.get(0).map_or(0, |found| found.start());
            within_limit(steps)?;
            if each(number, &groups).is_break() {
                break;
            }
        }
        Ok(())
    }
}

/// The byte at which a search starts. `position` counts characters from 1.
fn start(text: &str, position: Option<&Datum>, cx: &Cx) -> Result<usize, Error> {
    let skip = cx.int_or(position, 1)?.and_then(|position| usize::try_from(position.checked_sub(1)?).ok());
    let found = skip.and_then(|skip| text.char_indices().map(|(at, _)| at).chain([text.len()]).nth(skip));
    let message = "Index out of bounds in regular expression search.";
    found.ok_or_else(|| Error::Sql { code: 3686, state: "HY000", message: message.into() })
}

/// The byte range of the match that arguments 2 (position) and 3 (occurrence) select.
fn selected(pattern: &Pattern, text: &str, args: &[Datum], cx: &Cx) -> Result<Option<(usize, usize)>, Error> {
    let (begin, wanted) = (start(text, args.get(2), cx)?, cx.int_or(args.get(3), 1)?.unwrap_or(1));
    let mut range = None;
    pattern.matches(&text[begin..], cx, |number, groups| {
        if number < wanted {
            return ControlFlow::Continue(());
        }
        range = groups.get(0).map(|found| (begin + found.start(), begin + found.end()));
        ControlFlow::Break(())
    })?;
    Ok(range)
}

fn is_match<'a>(args: &[Datum<'a>], cx: &Cx) -> Evaluated<'a> {
    let (pattern, text) = (or_null!(pattern(args, 2, cx)?), or_null!(args[0].to_text()));
    pattern.charge(&text, cx)?;
    Ok(Datum::truth(pattern.regex.is_match(&text)))
}

fn position<'a>(args: &[Datum<'a>], cx: &Cx) -> Evaluated<'a> {
    let (pattern, text) = (or_null!(pattern(args, 5, cx)?), or_null!(args[0].to_text()));
    let Some((from, to)) = selected(&pattern, &text, args, cx)? else { return Ok(Datum::Int(0)) };
    let at = match cx.int_or(args.get(4), 0)? {
        Some(0) => from,
        Some(1) => to,
        _ => return Err(cx.wrong_arguments()),
    };
    Ok(Datum::Int(text[..at].chars().count() as i64 + 1))
}

fn part<'a>(args: &[Datum<'a>], cx: &Cx) -> Evaluated<'a> {
    let (pattern, text) = (or_null!(pattern(args, 4, cx)?), or_null!(args[0].to_text()));
    let (from, to) = or_null!(selected(&pattern, &text, args, cx)?);
    Ok(Datum::text(text[from..to].to_owned()))
}

/// Appends a replacement. It names a group as `$1` (MySQL) or as `\1` (MariaDB).
fn expand(replacement: &str, groups: &Captures, out: &mut String) {
    let mut rest = replacement.chars();
    while let Some(c) = rest.next().filter(|_| out.len() <= TEXT_BYTES_MAX) {
        match (c, rest.clone().next().and_then(|next| next.to_digit(10))) {
            ('$' | '\\', Some(group)) => {
                out.push_str(groups.get(group as usize).map_or("", |found| found.as_str()));
                rest.next();
            }
            ('\\', None) => out.extend(rest.next()),
            _ => out.push(c),
        }
    }
}

fn replace<'a>(args: &[Datum<'a>], cx: &Cx) -> Evaluated<'a> {
    let (pattern, text) = (or_null!(pattern(args, 5, cx)?), or_null!(args[0].to_text()));
    let (replacement, wanted) = (or_null!(args[2].to_text()), or_null!(cx.int_or(args.get(4), 0)?));
    let (head, tail) = text.split_at(start(&text, args.get(3), cx)?);
    let (mut out, mut copied, mut read) = (head.to_owned(), 0, 0);
    pattern.matches(tail, cx, |number, groups| {
        if let Some(found) = groups.get(0).filter(|_| wanted <= 0 || number == wanted) {
            out.push_str(&tail[copied..found.start()]);
            expand(&replacement, groups, &mut out);
            (copied, read) = (found.end(), read + replacement.len());
        }
        let ended = number == wanted || out.len() > TEXT_BYTES_MAX || read > STEPS_MAX;
        if ended { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    })?;
    within_limit(read)?;
    Ok(Datum::text(out + &tail[copied..]))
}
