//! Completes the text of a view or of a table's expression, so that it means the same in every later session and dump.
//!
//! A dump has only the text. So whatever the meaning depends on is written into it, and all else stays as it was written:
//!
//! | written | completed |
//! |---|---|
//! | `a \|\| b` under `PIPES_AS_CONCAT` | `concat(a, b)` |
//! | `a - b` of unsigned numbers under `NO_UNSIGNED_SUBTRACTION` | `cast(cast(a as decimal(20)) - b as signed)` |
//! | `*`, and `NATURAL JOIN` | the columns that they stand for now |
//! | a column, where several tables could have it | that column with its table |
//! | an alias in GROUP BY | its position |
//!
//! Invariant: completing a complete text changes nothing.
//! Not here: the meaning of names, which the binder finds ([`Findings`]).

use crate::ddl::written::quoted;
use crate::parse::dialect::{CONCAT, MySql, PLUS};
use crate::parse::items::items;
use crate::parse::joins::rewritten;
use crate::parse::rows::is;
use crate::parse::rules::ExpressionRules;
use crate::parse::source::Places;
use crate::parse::text::{KEPT, parser_of, whole};
use sqlparser::parser::Parser;
use sqlparser::tokenizer::{Location, Span, Token, TokenWithSpan};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// The facts that the binder has found, by their places in the text.
#[derive(Debug, Default)]
pub struct Findings {
    /// The text that takes the place of a name or a star.
    pub replaced: BTreeMap<Span, String>,
    /// The common columns of each NATURAL JOIN, by a place in its right table.
    pub natural: BTreeMap<Location, Vec<String>>,
    /// For each subtraction that only the mode makes signed, the first name or value of its right side.
    pub signed: BTreeSet<Location>,
    /// The items of inner queries that are named after their text: by their SELECT and their position in it.
    pub named: BTreeMap<(Location, usize), String>,
}

/// Completes a stored expression.
pub fn expression(text: &str, findings: &Findings) -> String {
    completed(text, findings, |p| drop(p.parse_expr()))
}

/// Completes the stored query of a view.
pub fn query(text: &str, findings: &Findings) -> String {
    completed(text, findings, |p| drop(p.parse_query()))
}

/// A stored expression as it is shown. Older releases have stored `||`.
pub fn shown(text: &str) -> String {
    let (_, text) = ExpressionRules::split(text);
    if text.contains("||") { expression(text, &Findings::default()) } else { text.to_owned() }
}

fn completed(text: &str, findings: &Findings, read: fn(&mut Parser<'_>)) -> String {
    let Ok(parser) = whole(text, KEPT).and_then(|mut tokens| tokens.parser()) else { return text.to_owned() };
    let tokens = parser.into_tokens();
    let mut edits = Edits { places: Places::new(text), replaced: Vec::new(), wrapped: Vec::new() };
    edits.names(&tokens, findings);
    edits.natural_joins(&tokens, findings);
    if text.contains("||") || !findings.signed.is_empty() {
        let tokens = rewritten(tokens.clone());
        let starts = MySql::starts(tokens.clone(), read);
        edits.concatenations(&tokens, &starts);
        edits.subtractions(&tokens, &starts, findings);
    }
    edits.aliases(&tokens, findings);
    edits.applied(text)
}

/// A chain of operators of one precedence, as positions of tokens.
struct Chain {
    first: usize,
    /// Each operator, with the last token of its right side.
    links: Vec<(usize, usize)>,
}

fn seek(p: &mut Parser<'_>, to: usize) {
    (to..p.index()).for_each(|_| p.prev_token());
    (p.index()..to).for_each(|_| p.advance_token());
}

/// Finds all chains of these operators. Of the expressions that end before an operator, the longest is its left side.
fn chains(
    tokens: &[TokenWithSpan],
    starts: &BTreeSet<usize>,
    precedence: u8,
    operators: &[Token],
) -> Vec<Chain> {
    let (mut p, mut taken, mut all) = (parser_of(tokens.to_vec()), BTreeSet::new(), Vec::new());
    for first in starts.iter().copied() {
        seek(&mut p, first);
        let (mut links, mut operator) = (Vec::new(), None);
        while p.parse_subexpr(precedence).is_ok() {
            links.extend(operator.map(|operator| (operator, p.index().min(tokens.len()) - 1)));
            if !operators.contains(&p.peek_token_ref().token) || !taken.insert(p.index()) {
                break;
            }
            operator = Some(p.index());
            p.advance_token();
        }
        all.extend((!links.is_empty()).then_some(Chain { first, links }));
    }
    all
}

/// Changes of a text, by ranges of its bytes.
struct Edits<'t> {
    places: Places<'t>,
    replaced: Vec<(Range<usize>, String)>,
    /// Texts to put before and after a range. Of two for one range, the later one encloses the other.
    wrapped: Vec<(Range<usize>, &'static str, String)>,
}

impl Edits<'_> {
    fn range(&self, from: Location, to: Location) -> Range<usize> {
        self.places.at(from)..self.places.at(to)
    }

    fn replace(&mut self, from: Location, to: Location, text: &str) {
        self.replaced.push((self.range(from, to), text.to_owned()));
    }

    fn wrap(&mut self, tokens: &[TokenWithSpan], before: &'static str, after: &str) {
        let range = self.range(tokens[0].span.start, tokens[tokens.len() - 1].span.end);
        self.wrapped.push((range, before, after.to_owned()));
    }

    /// The star of `EXISTS (SELECT * …)` stays, because it needs no column.
    fn names(&mut self, tokens: &[TokenWithSpan], findings: &Findings) {
        let asks = |four: &&[TokenWithSpan]| is(&four[0].token, "EXISTS") && four[3].token == Token::Mul;
        let idle: BTreeSet<Span> = tokens.windows(4).filter(asks).map(|four| four[3].span).collect();
        for (span, text) in findings.replaced.iter().filter(|(span, _)| !idle.contains(span)) {
            self.replace(span.start, span.end, text);
        }
    }

    fn natural_joins(&mut self, tokens: &[TokenWithSpan], findings: &Findings) {
        for (inside, columns) in &findings.natural {
            let last = |word| tokens.iter().rposition(|it| it.span.start < *inside && is(&it.token, word));
            let (Some(natural), Some(join)) = (last("NATURAL"), last("JOIN")) else { continue };
            let mut p = parser_of(tokens[join + 1..].to_vec());
            if p.parse_table_factor().is_err() {
                continue;
            }
            let list = columns.iter().map(|name| quoted(name)).collect::<Vec<_>>().join(", ");
            let clause = if columns.is_empty() { " ON TRUE".to_owned() } else { format!(" USING ({list})") };
            self.replace(tokens[natural].span.start, tokens[natural + 1].span.start, "");
            self.wrap(&tokens[join + 1..tokens.len().min(join + 1 + p.index())], "", &clause);
        }
    }

    fn concatenations(&mut self, tokens: &[TokenWithSpan], starts: &BTreeSet<usize>) {
        for Chain { first, links } in chains(tokens, starts, CONCAT, &[Token::StringConcat]) {
            for (at, _) in &links {
                self.replace(tokens[at - 1].span.end, tokens[at + 1].span.start, ", ");
            }
            self.wrap(&tokens[first..=links[links.len() - 1].1], "concat(", ")");
        }
    }

    fn subtractions(&mut self, tokens: &[TokenWithSpan], starts: &BTreeSet<usize>, findings: &Findings) {
        let subtracts = |at: &usize| tokens[*at].token == Token::Minus && !starts.contains(at);
        let before =
            |place: &Location| (0..tokens.partition_point(|it| it.span.start < *place)).rfind(subtracts);
        let signed: BTreeSet<usize> = findings.signed.iter().filter_map(before).collect();
        for Chain { first, links } in chains(tokens, starts, PLUS, &[Token::Plus, Token::Minus]) {
            for (at, last) in links.into_iter().filter(|(at, _)| signed.contains(at)) {
                self.wrap(&tokens[first..at], "cast(", " as decimal(20))");
                self.wrap(&tokens[first..=last], "cast(", " as signed)");
            }
        }
    }

    /// An item whose text is changed keeps its name, which an outer query may use.
    fn aliases(&mut self, tokens: &[TokenWithSpan], findings: &Findings) {
        for ((select, at), name) in &findings.named {
            let list = &tokens[tokens.partition_point(|it| it.span.start <= *select)..];
            let Some(item @ [first, .., last]) = items(list).get(*at).copied() else { continue };
            let range = self.range(first.span.start, last.span.end);
            let mut changed = self.replaced.iter().map(|it| &it.0).chain(self.wrapped.iter().map(|it| &it.0));
            if changed.any(|part| range.contains(&part.start)) {
                self.wrap(item, "", &format!(" AS {}", quoted(name)));
            }
        }
    }

    fn applied(mut self, text: &str) -> String {
        // From the innermost to the outermost.
        self.wrapped.sort_by_key(|(range, ..)| (range.end, Reverse(range.start)));
        let ends = self.wrapped.iter().map(|(range, _, after)| (range.end..range.end, after.as_str()));
        let starts = self.wrapped.iter().rev().map(|(range, before, _)| (range.start..range.start, *before));
        let replaced = self.replaced.iter().map(|(range, new)| (range.clone(), new.as_str()));
        let mut all: Vec<_> = ends.chain(starts).chain(replaced).collect();
        all.sort_by_key(|(range, _)| range.start);
        let (mut out, mut copied) = (String::with_capacity(text.len()), 0);
        for (range, new) in all {
            out += &text[copied.min(range.start)..range.start];
            if new.starts_with(char::is_alphanumeric) && out.ends_with(char::is_alphanumeric) {
                out.push(' ');
            }
            out += new;
            copied = copied.max(range.end);
        }
        out + &text[copied..]
    }
}
