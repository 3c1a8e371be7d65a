//! Sums many mismatches up in few lines. Differences that some case has alone are left out of the lines of other cases.

use super::{ALMOST_DONE, Column, Difference, FAILS, Mismatch, UNFINISHED};
use std::collections::BTreeSet;

/// A line without the differences that typing or an editor makes.
pub(crate) fn normal(line: &str) -> String {
    line.replace(['−', '–'], "-").replace(['‘', '’'], "'").split_whitespace().collect()
}

impl Mismatch<'_> {
    /// The size of the largest difference that a line stands for.
    pub fn size_of(&self, line: &str) -> u8 {
        self.covered_by(line).into_iter().map(|at| self.differences[at].size()).max().unwrap_or(0)
    }

    /// The places of the differences that a line stands for. There are none unless all of the line is true of this run.
    pub fn covered_by(&self, line: &str) -> BTreeSet<usize> {
        let line = normal(line) + ";";
        let clause = |it: &Difference, has_values: bool| normal(it.clause(has_values)) + ";";
        // What does no harm to an acknowledged order does none to a failed one. Release 0.4 words both failures alike.
        let leads: &[&str] = match self.lead {
            FAILS | ALMOST_DONE => &[FAILS, ALMOST_DONE, ""],
            _ => &[self.lead],
        };
        let Some(mut rest) = leads.iter().find_map(|lead| line.strip_prefix(&normal(lead))) else {
            return BTreeSet::new();
        };

        // An order that fails earlier leaves fewer of these rows.
        if self.lead == UNFINISHED {
            let is_named =
                |it: &Difference| rest.split_inclusive(';').any(|named| named == clause(it, false));
            let is_part = self.differences.iter().all(is_named);
            return (0..self.differences.len()).filter(|_| is_part).collect();
        }

        let clauses = |(at, difference)| [true, false].map(|has_values| (at, clause(difference, has_values)));
        let clauses: Vec<(usize, String)> = self.differences.iter().enumerate().flat_map(clauses).collect();

        let mut covered = BTreeSet::new();
        while let Some((at, after)) =
            clauses.iter().find_map(|(at, clause)| Some((*at, rest.strip_prefix(clause)?)))
        {
            covered.insert(at);
            rest = after;
        }
        if rest.is_empty() { covered } else { BTreeSet::new() }
    }
}

/// The columns in which two runs of one case have different unusual values, such as ids.
pub(crate) fn unsteady<'a>(runs: &'a [Mismatch<'_>]) -> impl Iterator<Item = &'a Column> {
    let all = || runs.iter().flat_map(|run| &run.differences);
    let has_twin =
        move |one: &&Difference| all().any(|other| other != *one && other.clause(false) == one.clause(false));
    all().filter(has_twin).map(|it| &it.column)
}

/// The lines that cover all mismatches together with the `known` ones, each with the places of its mismatches.
pub(crate) fn summary(
    mismatches: &[&Mismatch<'_>],
    known: &[String],
    shows_values: impl Fn(&Column) -> bool,
) -> Vec<(String, BTreeSet<usize>)> {
    let mut ordered: Vec<_> = mismatches.iter().enumerate().collect();
    ordered.sort_by_key(|(_, it)| {
        let size = it.differences.len().cast_signed();
        (it.lead, if it.lead == UNFINISHED { -size } else { size })
    });

    let mut lines: Vec<(String, BTreeSet<usize>)> = Vec::new();
    for (place, mismatch) in ordered {
        let mut covered: BTreeSet<usize> = known.iter().flat_map(|line| mismatch.covered_by(line)).collect();
        for (line, places) in &mut lines {
            let part = mismatch.covered_by(line);
            places.extend((!part.is_empty()).then_some(place));
            covered.extend(part);
        }

        let rest = mismatch.differences.iter().enumerate().filter(|(at, _)| !covered.contains(at));
        let clauses: Vec<&str> = rest.map(|(_, it)| it.clause(shows_values(&it.column))).collect();
        if !clauses.is_empty() {
            lines.push((format!("{}{}", mismatch.lead, clauses.join("; ")), [place].into()));
        }
    }
    lines
}
