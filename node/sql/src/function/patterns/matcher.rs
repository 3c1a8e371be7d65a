//! Searches for a regular expression, in a bounded time.
//!
//! A search can't pause, so it counts its steps and fails beyond a limit. It uses a lazy DFA, which takes one step for a
//! byte. Where that gives up, and for the positions of groups, it simulates the NFA. That takes some steps for each byte
//! and each character of the pattern.
//! Source: Cox, "Regular Expression Matching in the Wild", 2010.

use crate::function::Checks;
use plait_store::Error;
use regex_automata::hybrid::{dfa::DFA, regex};
use regex_automata::nfa::thompson::{self, WhichCaptures, pikevm};
use regex_automata::util::captures::Captures;
use regex_automata::{Anchored, Input, MatchKind};
use regex_syntax::hir::{Hir, HirKind};
use std::ops::{ControlFlow, Range};
use std::sync::Arc;

/// Maximum size of a pattern, and of its automaton, in bytes.
const SOURCE_BYTES_MAX: usize = 64 << 10;
const AUTOMATON_BYTES_MAX: usize = 6 << 20;
/// Maximum number of groups of a pattern. Each state of a search holds their positions.
const GROUPS_MAX: usize = 64;
/// Maximum number of steps of one call. A step takes about 2 ns.
const STEPS_MAX: usize = 96 << 20;
/// The steps for finding one match, and those of the NFA for one byte and one character of the pattern.
const MATCH_STEPS: usize = 24;
const NFA_STEPS: usize = 4;

#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub struct Flags {
    pub caseless: bool,
    pub lines: bool,
    pub dot_all: bool,
    /// True if classes such as `\w` hold ASCII only.
    pub ascii: bool,
}

/// A compiled pattern, with the memory of its searches.
#[derive(Debug, Clone)]
pub struct Matcher {
    dfa: Option<(Arc<regex::Regex>, regex::Cache)>,
    nfa: pikevm::PikeVM,
    /// Made when the NFA is first needed.
    threads: Option<pikevm::Cache>,
    groups: Captures,
    /// Number of characters of the pattern, with repetitions written out.
    length: usize,
    /// Maximum size of a match, in bytes.
    reach: Option<usize>,
}

fn within(what: &'static str, got: usize, max: usize) -> Result<(), Error> {
    if got <= max { Ok(()) } else { Err(Error::TooLarge { what, got: got as u64, max: max as u64 }) }
}

fn length(hir: &Hir) -> usize {
    match hir.kind() {
        HirKind::Literal(bytes) => bytes.0.len(),
        HirKind::Repetition(it) => length(&it.sub).saturating_mul(it.max.unwrap_or(it.min).max(1) as usize),
        kind => {
            kind.subs().iter().map(length).fold(usize::from(kind.subs().is_empty()), usize::saturating_add)
        }
    }
}

fn illegal(why: impl std::fmt::Display) -> Error {
    let why = why.to_string();
    if why.contains("not supported") {
        return Error::Unsupported { what: format!("this regular expression: {why}") };
    }
    Error::Sql {
        code: 3685,
        state: "HY000",
        message: format!("Illegal argument to a regular expression: {why}"),
    }
}

impl Matcher {
    pub fn new(source: &str, flags: Flags, checks: &Checks) -> Result<Matcher, Error> {
        within("a regular expression, in bytes,", source.len(), SOURCE_BYTES_MAX)?;
        // Each of these classes takes long to build, above all without case.
        let classes = [r"\w", r"\W", r"\p", r"\P"].iter().map(|class| source.matches(class).count()).sum();
        within("the number of Unicode classes in a regular expression", classes, 128)?;
        let mut parser = regex_syntax::ParserBuilder::new();
        parser.case_insensitive(flags.caseless).multi_line(flags.lines).dot_matches_new_line(flags.dot_all);
        let hir = parser.nest_limit(100).build().parse(source).map_err(|error| match error {
            regex_syntax::Error::Parse(error) => illegal(error.kind()),
            regex_syntax::Error::Translate(error) => illegal(error.kind()),
            other => illegal(other),
        })?;
        within(
            "the number of groups of a regular expression",
            hir.properties().explicit_captures_len(),
            GROUPS_MAX,
        )?;
        let compiled = |reverse: bool| {
            let groups = if reverse { WhichCaptures::None } else { WhichCaptures::All };
            let config = thompson::Config::new().nfa_size_limit(Some(AUTOMATON_BYTES_MAX));
            let config = config.reverse(reverse).which_captures(groups);
            thompson::Compiler::new().configure(config).build_from_hir(&hir).map_err(illegal)
        };
        let forward = compiled(false)?;
        checks.steps(8 * forward.states().len());
        let lazy = |nfa, kind| {
            // The DFA gives up once it has filled its memory, because building states is slow.
            let config = DFA::config().unicode_word_boundary(true).minimum_cache_clear_count(Some(0));
            DFA::builder().configure(config.match_kind(kind)).build_from_nfa(nfa).ok()
        };
        let backward = compiled(true).ok().and_then(|nfa| lazy(nfa, MatchKind::All));
        let dfa = lazy(forward.clone(), MatchKind::LeftmostFirst).zip(backward).map(|(forward, backward)| {
            let dfa = regex::Builder::new().build_from_dfas(forward, backward);
            let cache = dfa.create_cache();
            (Arc::new(dfa), cache)
        });
        let nfa = pikevm::PikeVM::new_from_nfa(forward).map_err(illegal)?;
        let (groups, reach) = (nfa.create_captures(), hir.properties().maximum_len());
        Ok(Matcher { dfa, nfa, threads: None, groups, length: length(&hir), reach })
    }

    pub fn search<'s>(&'s mut self, checks: &'s Checks) -> Search<'s> {
        Search { matcher: self, checks, steps: 0 }
    }
}

/// The searches of one call.
pub struct Search<'s> {
    matcher: &'s mut Matcher,
    checks: &'s Checks,
    steps: usize,
}

impl Search<'_> {
    pub fn charge(&mut self, steps: usize) -> Result<(), Error> {
        self.checks.steps(steps.min(STEPS_MAX) / 8);
        self.steps = self.steps.saturating_add(steps);
        within("the number of steps of one regular expression", self.steps, STEPS_MAX)
    }

    /// Runs a search of the DFA; `None` if that has given up.
    fn by_dfa<T>(
        &mut self,
        search: impl FnOnce(&regex::Regex, &mut regex::Cache) -> Option<T>,
    ) -> Result<Option<T>, Error> {
        let Some((dfa, cache)) = &mut self.matcher.dfa else { return Ok(None) };
        let read = |cache: &regex::Cache| {
            let (forward, backward) = cache.as_parts();
            forward.search_total_len() + backward.search_total_len()
        };
        let before = read(cache);
        let found = search(dfa, cache);
        let steps = read(cache).saturating_sub(before);
        self.charge(steps + MATCH_STEPS).map(|()| found)
    }

    fn by_nfa(&mut self, input: &Input<'_>) -> Option<Range<usize>> {
        let Matcher { nfa, threads, groups, .. } = self.matcher;
        nfa.search(threads.get_or_insert_with(|| nfa.create_cache()), input, groups);
        groups.get_match().map(|found| found.range())
    }

    fn charge_nfa(&mut self, bytes: usize) -> Result<(), Error> {
        self.charge(bytes.saturating_mul(self.matcher.length).saturating_mul(NFA_STEPS))
    }

    pub fn is_match(&mut self, text: &str) -> Result<bool, Error> {
        let input = Input::new(text).earliest(true);
        let found =
            self.by_dfa(|dfa, cache| dfa.forward().try_search_fwd(cache.as_parts_mut().0, &input).ok())?;
        match found {
            Some(found) => Ok(found.is_some()),
            None => self.charge_nfa(text.len()).map(|()| self.by_nfa(&input).is_some()),
        }
    }

    /// Calls `each` with the number (from 1) and the byte range of each match in a text.
    pub fn each(
        &mut self,
        text: &str,
        mut each: impl FnMut(&mut Self, i64, Range<usize>) -> Result<ControlFlow<()>, Error>,
    ) -> Result<(), Error> {
        let (mut from, mut is_slow) = (0, false);
        for number in 1.. {
            let input = Input::new(text).range(from..);
            let by_dfa = |dfa: &regex::Regex, cache: &mut regex::Cache| dfa.try_search(cache, &input).ok();
            let found = match if is_slow { None } else { self.by_dfa(by_dfa)? } {
                Some(found) => found.map(|found| found.range()),
                None => {
                    if !std::mem::replace(&mut is_slow, true) {
                        self.charge_nfa(text.len() - from)?;
                    }
                    // The search for each match may read beyond its end.
                    self.charge(self.matcher.reach.unwrap_or(usize::MAX).min(text.len() - from))?;
                    self.by_nfa(&input)
                }
            };
            let Some(found) = found else { break };
            // After an empty match, the search goes on behind the next character.
            from = found.end
                + if found.is_empty() {
                    text[found.end..].chars().next().map_or(1, char::len_utf8)
                } else {
                    0
                };
            if each(self, number, found)?.is_break() || from > text.len() {
                break;
            }
        }
        Ok(())
    }

    /// Finds the groups of a match, for [`group`](Search::group).
    pub fn find_groups(&mut self, text: &str, found: Range<usize>) -> Result<(), Error> {
        self.charge_nfa(found.len())?;
        self.by_nfa(&Input::new(text).range(found).anchored(Anchored::Yes));
        Ok(())
    }

    pub fn group(&self, number: usize) -> Option<Range<usize>> {
        self.matcher.groups.get_group(number).map(|span| span.range())
    }
}
