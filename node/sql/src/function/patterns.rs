//! Regular expressions.
//!
//! They have no back-references and no look-around. Not here: the search itself, and its limit (`matcher`).

mod matcher;

use super::{Binary, Cx, Evaluated, Function, INT, LONG, TEXT_BYTES_MAX, Yields, or_null, row};
use matcher::{Flags, Matcher, Search};
use plait_store::{Datum, Error};
use std::ops::{ControlFlow, Range};

pub static FUNCTIONS: &[Function] = &[
    row("REGEXP_LIKE", 2, 3, Yields::Truth, is_match).binary(Binary::Letters),
    row("REGEXP_INSTR", 2, 6, INT, position).binary(Binary::Letters),
    row("REGEXP_SUBSTR", 2, 5, Yields::Part, part).binary(Binary::Letters),
    row("REGEXP_REPLACE", 3, 6, LONG, replace).binary(Binary::Letters),
];

/// Number of compiled patterns that a statement keeps.
const KEPT: usize = 8;

/// The patterns that a statement has compiled most recently.
#[derive(Debug, Default, Clone)]
pub(super) struct Patterns(Vec<(String, Flags, Matcher)>);

/// Rewrites the parts of MySQL's syntax that the matcher spells differently. With `ascii`, so does it with the classes
/// such as `\w`, which then hold ASCII only.
fn translated(source: &str, ascii: bool) -> String {
    const POSIX: [(&str, &str); 11] = [
        (":alpha:]", r"\p{Alphabetic}"),
        (":alnum:]", r"\p{Alphabetic}\d"),
        (":digit:]", r"\d"),
        (":lower:]", r"\p{Lowercase}"),
        (":upper:]", r"\p{Uppercase}"),
        (":space:]", r"\s"),
        (":blank:]", r"\t\p{Zs}"),
        (":punct:]", r"\p{P}"),
        (":word:]", r"\w"),
        (":graph:]", r"[^\s\p{Cc}\p{Cn}]"),
        (":print:]", r"[^\p{Cc}\p{Cn}]"),
    ];
    let source = source.replace("[[:<:]]", r"\b{start}").replace("[[:>:]]", r"\b{end}");
    let (mut out, mut rest, mut in_class) = (String::new(), source.chars(), false);
    while let Some(c) = rest.next() {
        match c {
            '\\' => match rest.next() {
                Some('Z') => out.push_str(r"\z"),
                Some('h') => out.push_str(r"[\t\p{Zs}]"),
                Some(plain @ ('<' | '>')) => out.push(plain),
                Some(class @ ('d' | 'D' | 's' | 'S' | 'w' | 'W')) if ascii => {
                    let name = ["digit", "space", "word"]
                        .into_iter()
                        .find(|name| name.starts_with(class.to_ascii_lowercase()));
                    out += &format!(
                        "[{}[:{}:]]",
                        if class.is_uppercase() { "^" } else { "" },
                        name.unwrap_or_default()
                    );
                }
                Some(edge @ ('b' | 'B')) if ascii && !in_class => {
                    let side = ["{start}", "{end}"].into_iter().find(|side| rest.as_str().starts_with(side));
                    let side: String = rest.by_ref().take(side.map_or(0, str::len)).collect();
                    out += &format!(r"(?-u:\{edge}{side})");
                }
                next => out.extend(std::iter::once(c).chain(next)),
            },
            '[' if !in_class => {
                let head = ["^]", "^", "]"].into_iter().find(|head| rest.as_str().starts_with(head));
                out.extend(std::iter::once(c).chain(rest.by_ref().take(head.map_or(0, str::len))));
                in_class = true;
            }
            '[' => match rest.as_str().find(":]").filter(|_| rest.as_str().starts_with(':')) {
                Some(end) => {
                    let name: String = rest.by_ref().take(end + 2).collect();
                    let wide = POSIX.iter().find(|(known, _)| *known == name && !ascii);
                    out += &wide.map_or_else(|| format!("[{name}"), |(_, class)| class.to_string());
                }
                None => out.push_str(r"\["),
            },
            _ => {
                in_class &= c != ']';
                out.push(c);
            }
        }
    }
    out
}

/// Runs `work` with a search for the call's pattern, whose match type is argument `flags_at`. The result is NULL if any
/// argument is.
fn searching<'a>(
    args: &[Datum],
    flags_at: usize,
    cx: &Cx,
    work: impl FnOnce(&mut Search<'_>, &str) -> Evaluated<'a>,
) -> Evaluated<'a> {
    let (text, source) =
        or_null!(args[0].to_text().zip(args[1].to_text()).filter(|_| !args.iter().any(Datum::is_null)));
    let collation = cx.collation.get();
    let ascii = cx.first_rules.get() || collation == plait_store::Collation::BINARY;
    let mut flags = Flags { caseless: collation.ignores_case(), ascii, ..Flags::default() };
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
    let known = kept.iter().position(|(known, its, _)| *its == flags && *known == source);
    if known.is_none() {
        let matcher = Matcher::new(&translated(&source, ascii), flags, cx)?;
        kept.truncate(KEPT - 1);
        kept.insert(0, (source.into_owned(), flags, matcher));
    }
    work(&mut kept[known.unwrap_or(0)].2.search(cx), &text)
}

/// The byte at which a search starts. `position` counts characters from 1.
fn start(text: &str, position: Option<&Datum>, cx: &Cx) -> Result<usize, Error> {
    let skip = cx.int_or(position, 1)?.and_then(|position| usize::try_from(position.checked_sub(1)?).ok());
    let found = skip.and_then(|skip| text.char_indices().map(|(at, _)| at).chain([text.len()]).nth(skip));
    let message = "Index out of bounds in regular expression search.";
    found.ok_or_else(|| Error::Sql { code: 3686, state: "HY000", message: message.into() })
}

/// The byte range of the match that arguments 2 (position) and 3 (occurrence) select.
fn selected(
    search: &mut Search<'_>,
    text: &str,
    args: &[Datum],
    cx: &Cx,
) -> Result<Option<Range<usize>>, Error> {
    let (begin, wanted) = (start(text, args.get(2), cx)?, cx.int_or(args.get(3), 1)?.unwrap_or(1));
    let mut range = None;
    search.each(&text[begin..], |_, number, found| {
        range = (number >= wanted).then(|| begin + found.start..begin + found.end);
        Ok(if range.is_some() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) })
    })?;
    Ok(range)
}

fn is_match<'a>(args: &[Datum<'a>], cx: &Cx) -> Evaluated<'a> {
    searching(args, 2, cx, |search, text| search.is_match(text).map(Datum::truth))
}

fn position<'a>(args: &[Datum<'a>], cx: &Cx) -> Evaluated<'a> {
    searching(args, 5, cx, |search, text| {
        let Some(found) = selected(search, text, args, cx)? else { return Ok(Datum::Int(0)) };
        let at = match cx.int_or(args.get(4), 0)? {
            Some(0) => found.start,
            Some(1) => found.end,
            _ => return Err(cx.wrong_arguments()),
        };
        Ok(Datum::Int(text[..at].chars().count() as i64 + 1))
    })
}

fn part<'a>(args: &[Datum<'a>], cx: &Cx) -> Evaluated<'a> {
    searching(args, 4, cx, |search, text| {
        Ok(Datum::text(text[or_null!(selected(search, text, args, cx)?)].to_owned()))
    })
}

/// Splits a replacement into texts, each with the group that follows it. It names a group as `$1` (MySQL) or as `\1`
/// (MariaDB).
fn pieces(replacement: &str) -> Vec<(String, Option<usize>)> {
    let (mut all, mut text, mut rest) = (Vec::new(), String::new(), replacement.chars());
    while let Some(c) = rest.next() {
        match (c, rest.clone().next().and_then(|next| next.to_digit(10))) {
            ('$' | '\\', Some(group)) => {
                all.push((std::mem::take(&mut text), Some(group as usize)));
                rest.next();
            }
            ('\\', None) => text.extend(rest.next()),
            _ => text.push(c),
        }
    }
    all.push((text, None));
    all
}

fn replace<'a>(args: &[Datum<'a>], cx: &Cx) -> Evaluated<'a> {
    searching(args, 5, cx, |search, text| {
        let (pieces, wanted) = (pieces(&or_null!(args[2].to_text())), or_null!(cx.int_or(args.get(4), 0)?));
        let (head, tail) = text.split_at(start(text, args.get(3), cx)?);
        // A character that stands for one byte takes up to three here. The caller checks the true size.
        let (mut out, mut copied, max) = (head.to_owned(), 0, 3 * TEXT_BYTES_MAX);
        search.each(tail, |search, number, found| {
            if wanted <= 0 || number == wanted {
                out.push_str(&tail[copied..found.start]);
                copied = found.end;
                search.charge(4 * pieces.len())?;
                if pieces.iter().any(|(_, group)| group.is_some_and(|group| group > 0)) {
                    search.find_groups(tail, found.clone())?;
                }
                for (text, group) in &pieces {
                    let group = group
                        .and_then(|group| if group == 0 { Some(found.clone()) } else { search.group(group) });
                    if out.len() <= max {
                        out.extend([text.as_str(), group.map_or("", |range| &tail[range])]);
                    }
                }
            }
            Ok(if number == wanted || out.len() > max {
                ControlFlow::Break(())
            } else {
                ControlFlow::Continue(())
            })
        })?;
        if out.len() > max { cx.too_long() } else { Ok(Datum::text(out + &tail[copied..])) }
    })
}
