//! Learns which values stand together in a row.
//!
//! Five televisions and one cable have the same values in each column as one television and five cables. Only the pairs
//! differ, and any exchange of two cells between two rows changes some pair. Values that vary are masked.

use super::effect::{Cell, Effect};
use super::facts::Values;
use super::value::Value;
use std::collections::BTreeMap;

/// Two cells, each by its place in [`Pairs::cells`], with their values.
type Pair = [(usize, Value); 2];

#[derive(Debug, Default)]
pub(super) struct Pairs {
    /// The cells that have several values in one run, of which each reference has some.
    cells: Vec<Cell>,
    /// The pairs that each reference has at least so often.
    common: BTreeMap<Pair, usize>,
}

impl Pairs {
    pub fn of(references: &[&Effect], values: &BTreeMap<Cell, Values>) -> Pairs {
        let Some((first, others)) = references.split_first() else { return Pairs::default() };
        let tells_rows_apart =
            |(cell, values): &(&Cell, &Values)| !values.common.is_empty() && first.bag(cell).len() > 1;

        let cells = values.iter().filter(tells_rows_apart).map(|(cell, _)| cell.clone()).collect();
        let mut pairs = Pairs { cells, common: BTreeMap::new() };
        pairs.common = pairs.count(first);

        for other in others {
            let found = pairs.count(other);
            pairs.common.retain(|pair, count| {
                *count = found.get(pair).map_or(0, |found| *found.min(count));
                *count > 0
            });
        }
        pairs
    }

    fn count(&self, effect: &Effect) -> BTreeMap<Pair, usize> {
        let mut counts = BTreeMap::new();
        for tuple in &effect.tuples {
            let numbered =
                |(cell, value): (&Cell, &Value)| Some((self.cells.binary_search(cell).ok()?, value.clone()));
            let values: Vec<(usize, Value)> = tuple.iter().filter_map(numbered).collect();

            for (at, first) in values.iter().enumerate() {
                for second in values[at + 1..].iter().filter(|it| self.cells[it.0].0 != self.cells[first.0].0)
                {
                    *counts.entry([first.clone(), second.clone()]).or_default() += 1;
                }
            }
        }
        counts
    }

    /// Keeps the pairs of two orders that a `single` one has too. The others may be chance.
    pub fn keep_those_of(&mut self, single: &Pairs) {
        let renumbered = |(cell, value): &(usize, Value)| {
            Some((single.cells.binary_search(&self.cells[*cell]).ok()?, value.clone()))
        };
        self.common.retain(|[first, second], _| {
            renumbered(first)
                .zip(renumbered(second))
                .is_some_and(|pair| single.common.contains_key(&Pair::from(pair)))
        });
    }

    /// The cells of each usual pair that a run lacks.
    pub fn broken(&self, effect: &Effect) -> Vec<[&Cell; 2]> {
        let found = self.count(effect);
        let missing = self.common.iter().filter(|(pair, count)| found.get(*pair) < Some(*count));
        missing.map(|(pair, _)| pair.each_ref().map(|(cell, _)| &self.cells[*cell])).collect()
    }
}
