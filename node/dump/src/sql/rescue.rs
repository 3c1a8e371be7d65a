//! Restores a table whose definition is refused, or refuses the table's own rows.
//!
//! The definition is split into the parts that a table can do without. They are then added to the bare columns, many at
//! a time. A group that fails is halved, so one broken part costs a few loads of the table, and no error needs to be known.
//! Invariant: a part is given up only if the table can't be loaded with it and with the parts that were kept before it.

use super::literal::{name, unquoted};
use anyhow::{Context, Result};
use plait_base::Digest;
use plait_base::lexer::{Kind, Lexer};
use std::ops::Range;

/// A part may depend on those of earlier stages.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Stage {
    Type,
    Generated,
    Attribute,
    Key,
    Unique,
    Id,
    Constraint,
    Name,
}

struct Part {
    stage: Stage,
    range: Range<usize>,
    /// The text that stands in its place while it is not kept.
    otherwise: String,
    /// What is lost without it: the words before and after the table's name.
    loss: (String, String),
    is_kept: bool,
}

/// A word of a column or a constraint. A group in parentheses is one word.
type Word<'s> = (&'s str, Range<usize>);

/// The columns and constraints of a CREATE TABLE. Each comes with its range, which begins at the comma before it.
fn elements(create: &str) -> Vec<(Range<usize>, Vec<Word<'_>>)> {
    let (mut all, mut words, mut depth, mut begin, mut group) = (Vec::new(), Vec::new(), 0, 0, 0);
    for token in Lexer::new(create) {
        match (token.kind, depth) {
            (Kind::Sign(b',' | b')'), 1) => {
                let end = words.last().map_or(begin, |(_, range): &Word| range.end);
                all.push((std::mem::replace(&mut begin, token.start)..end, std::mem::take(&mut words)));
            }
            (Kind::Sign(b'('), 1) => group = token.start,
            (Kind::Sign(b')'), 2) => words.push((&create[group..token.end], group..token.end)),
            (_, 1) => words.push((&create[token.start..token.end], token.start..token.end)),
            _ => {}
        }
        depth += i32::from(token.kind == Kind::Sign(b'(')) - i32::from(token.kind == Kind::Sign(b')'));
    }
    all
}

fn left_out(stage: Stage, range: Range<usize>, what: String) -> Part {
    Part { stage, range, otherwise: String::new(), loss: (what, "is left out".to_owned()), is_kept: false }
}

fn changed(stage: Stage, range: Range<usize>, otherwise: String, what: String, how: String) -> Part {
    Part { stage, range, otherwise, loss: (what, how), is_kept: false }
}

fn of_column(words: &[Word], mut end: usize, parts: &mut Vec<Part>) {
    let column = format!("the column {}", unquoted(words[0].0));
    for (word, range) in words.iter().rev() {
        let (stage, what) = match *word {
            "GENERATED" => (Stage::Generated, "the expression"),
            "DEFAULT" => (Stage::Attribute, "the default"),
            "ON" => (Stage::Attribute, "ON UPDATE"),
            "INVISIBLE" => (Stage::Attribute, "INVISIBLE"),
            "COMMENT" => (Stage::Attribute, "the comment"),
            "AUTO_INCREMENT" => (Stage::Id, "AUTO_INCREMENT"),
            "CHECK" => (Stage::Constraint, "the CHECK"),
            _ => continue,
        };
        let range = range.start..std::mem::replace(&mut end, range.start);
        parts.push(left_out(stage, range, format!("{what} of {column}")));
    }
    // A change of the character set can make a VARCHAR longer than a new one may be.
    if let [_, ("varchar", word), (_, length), ..] = words {
        parts.push(changed(
            Stage::Type,
            word.start..length.end,
            "mediumtext".into(),
            column,
            "is a MEDIUMTEXT".into(),
        ));
    }
}

fn parts(create: &str, table: &str) -> Vec<Part> {
    let mut parts = Vec::new();
    for (range, words) in elements(create) {
        let not_unique = |range, otherwise: &str, key| {
            changed(Stage::Unique, range, otherwise.to_owned(), key, "is no longer unique".to_owned())
        };
        match &words[..] {
            [("PRIMARY", first), (_, second), ..] => {
                parts.push(left_out(Stage::Key, range, "the primary key".into()));
                parts.push(not_unique(
                    first.start..second.end,
                    "KEY `was_primary`",
                    "the primary key".into(),
                ));
            }
            [("KEY", _), (key, _), ..] | [_, ("KEY", _), (key, _), ..] => {
                let key = format!("the key {}", unquoted(key));
                parts.extend(
                    (words[0].0 == "UNIQUE").then(|| not_unique(words[0].1.clone(), "", key.clone())),
                );
                parts.push(left_out(Stage::Key, range, key));
            }
            [("CONSTRAINT", _), (own, at), ("FOREIGN", _), ..] => {
                let (own, mark) =
                    (unquoted(own), Digest::of(&[table.as_bytes(), own.as_bytes()]).short() as u32);
                let other = format!("{}_{mark:08x}", own.chars().take(50).collect::<String>());
                let key = format!("the foreign key {own}");
                parts.push(changed(
                    Stage::Name,
                    at.clone(),
                    name(&other),
                    key.clone(),
                    format!("is renamed to {other}"),
                ));
                parts.push(left_out(Stage::Constraint, range, key));
            }
            [("CONSTRAINT", _), (own, _), ..] => {
                parts.push(left_out(Stage::Constraint, range, format!("the CHECK {}", unquoted(own))));
            }
            [] => {}
            _ => of_column(&words, range.end, &mut parts),
        }
    }
    // Only MariaDB writes these two. They end the statement, in this order.
    let end = create.rfind("\n PARTITION BY ").unwrap_or(create.len());
    if end < create.len() {
        parts.push(left_out(Stage::Constraint, end..create.len(), "the partitioning".into()));
    }
    if let Some(before) = create[..end].strip_suffix(" WITH SYSTEM VERSIONING") {
        parts.push(left_out(Stage::Constraint, before.len()..end, "the system versioning".into()));
    }
    parts.sort_by_key(|part| part.stage);
    parts
}

/// The statement with only the parts that are kept.
fn written(create: &str, parts: &[Part]) -> String {
    let mut missing: Vec<&Part> = parts.iter().filter(|part| !part.is_kept).collect();
    missing.sort_by_key(|part| part.range.start);
    let (mut out, mut copied) = (String::new(), 0);
    for part in missing {
        if part.range.start >= copied {
            out = out + &create[copied..part.range.start] + &part.otherwise;
            copied = part.range.end;
        }
    }
    out + &create[copied..]
}

/// Loads a table with as much of its definition as it can have, and says what it has lost. `attempt` runs a CREATE TABLE
/// and inserts the rows; its inner error is a refusal.
pub fn rescue(
    create: &str,
    table: &str,
    attempt: &mut dyn FnMut(String) -> Result<Result<()>>,
) -> Result<Vec<String>> {
    let (mut parts, mut lost) = (parts(create, table), Vec::new());
    let failed = || format!("the rows of {table} can't be loaded");
    attempt(written(create, &parts))?.with_context(failed)?;
    let mut groups = Vec::from_iter(std::iter::once(0..parts.len()));
    while let Some(group) = groups.pop() {
        parts[group.clone()].iter_mut().for_each(|part| part.is_kept = true);
        let Err(error) = attempt(written(create, &parts))? else { continue };
        parts[group.clone()].iter_mut().for_each(|part| part.is_kept = false);
        let middle = group.start + group.len() / 2;
        match &parts[group.clone()] {
            [] => {}
            [Part { loss: (what, how), .. }] => lost.push(format!("{what} of {table} {how}: {error}")),
            _ => groups.extend([middle..group.end, group.start..middle]),
        }
    }
    attempt(written(create, &parts))?.with_context(failed).map(|()| lost)
}
