//! Finds the differences which prove that a change was made several times, or not at all.

use super::compare::Comparison;
use super::effect::{Aspect, Column, Role, Store, WHICH_ROW};
use super::value::{Amount, ONE, amount};

/// A change that a run has not made exactly once.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Multiple {
    Repeated(Column, usize),
    Missing(Store),
}

/// How often a text has the usual one, if it has nothing else but separators.
fn repeats(found: &str, usual: &str) -> usize {
    let has_more = found.replace(usual, "").contains(char::is_alphanumeric);
    if has_more || !usual.contains(char::is_alphabetic) { 0 } else { found.matches(usual).count() }
}

impl Comparison<'_> {
    fn times_amount(&self, column: &Column, aspect: Aspect) -> Option<usize> {
        let usual = self.facts.constant(column, aspect).filter(|it| *it != 0)?;
        let found = self.amount(column, aspect);

        if column.name.is_empty() && usual > 0 {
            return usize::try_from((found + usual - 1) / usual).ok();
        }
        // A new row with a 2 in place of a 1 may just count its attempts.
        let is_unclear = !column.name.is_empty() && !self.is_stepped(column) && usual == ONE;
        usize::try_from(found / usual).ok().filter(|_| found % usual == 0 && !is_unclear)
    }

    fn times_text(&self, column: &Column, role: Role) -> Option<usize> {
        let cell = (column.clone(), role);
        let usual = self.facts.values.get(&cell).filter(|it| it.is_constant && it.common.len() == 1)?;
        let usual = usual.common.keys().find(|it| amount(it).is_none())?.as_deref()?;

        let found = self.found.bag(&cell).keys().flatten();
        found.map(|text| repeats(text, usual.trim_start_matches('+'))).max()
    }

    /// The number of times that a run has made the usual change of a column, if that is more than once.
    pub fn times(&self, column: &Column) -> Option<usize> {
        let amounts = [Aspect::Sum, Aspect::Moved].map(|aspect| self.times_amount(column, aspect));
        let texts = [Role::Step, Role::New].map(|role| self.times_text(column, role));
        amounts.into_iter().chain(texts).flatten().find(|times| *times > 1)
    }

    /// True if a run has added, removed or changed fewer rows of a store than any reference, and has done nothing in their place.
    pub fn lacks_rows(&self, store: &Store) -> bool {
        let against = |column: &Column, aspect: Aspect| {
            let (low, high) = self.facts.range(column, aspect);
            // A sum below zero only repeats the number of removals.
            let [found, low, high] = [self.amount(column, aspect), low, high].map(|it: Amount| it.max(0));
            found.cmp(&found.clamp(low, high))
        };

        let all = [
            against(&store.rows(), Aspect::Sum),
            against(&store.rows(), Aspect::Count(Role::Removed)),
            against(&store.column(WHICH_ROW), Aspect::Count(Role::Changed)),
        ];
        all.iter().any(|it| it.is_lt()) && !all.iter().any(|it| it.is_gt())
    }
}
