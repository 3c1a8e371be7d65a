//! Functional dependence: the columns that have one value in all rows of a join that agree in some other columns.

use crate::expr::{ColumnId, Op};
use crate::function::operators::Comparison;
use crate::plan::graph::{Condition, Graph, Kind, Mask, OUTSIDE, Rows};

/// Only this many columns and equalities are followed.
const FOLLOWED_MAX: usize = 32;

pub struct Dependence<'g> {
    graph: &'g Graph,
    /// Pairs of integer columns in which the first has the value of the second, once the rows of some leaves are known.
    equal: Vec<(ColumnId, ColumnId, Mask)>,
    given: Vec<ColumnId>,
    /// The leaves that have one row.
    whole: Mask,
}

fn integers(condition: &Condition) -> Option<[ColumnId; 2]> {
    let (Op::Compare(Comparison::Eq, _), [a, b]) = (&condition.expr.op, &condition.expr.args[..]) else {
        return None;
    };
    (a.ty.is_integer() && b.ty.is_integer()).then_some([a.as_column()?, b.as_column()?])
}

impl<'g> Dependence<'g> {
    pub fn new(graph: &'g Graph) -> Dependence<'g> {
        let mut equal = Vec::new();
        for [a, b] in graph.root.conditions.iter().filter_map(integers) {
            equal.extend([(a, b, 0), (b, a, 0)]);
        }
        for member in &graph.root.members {
            let Kind::Optional(nest) = &member.kind else { continue };
            // Whether an outer join finds a row depends on all that its ON reads.
            if let ([_], true) = (&nest.members[..], nest.conditions.iter().all(Condition::is_plain)) {
                let is_own = |id| graph.leaves[member.own.trailing_zeros() as usize].columns.contains(&id);
                let pairs = nest.conditions.iter().filter_map(integers).flat_map(|[a, b]| [(a, b), (b, a)]);
                equal.extend(pairs.filter(|(a, _)| is_own(*a)).map(|(a, b)| (a, b, member.needs)));
            }
        }
        equal.truncate(2 * FOLLOWED_MAX);
        Dependence { graph, equal, given: Vec::new(), whole: OUTSIDE }
    }

    /// Returns whether a column follows from those that were added.
    pub fn knows(&self, id: ColumnId) -> bool {
        let is_known = |id| {
            let leaf = self.graph.leaves.iter().position(|leaf| leaf.columns.contains(&id));
            self.given.contains(&id) || leaf.is_some_and(|at| self.whole >> at & 1 == 1)
        };
        is_known(id)
            || self.equal.iter().any(|(a, b, needs)| *a == id && needs & !self.whole == 0 && is_known(*b))
    }

    pub fn add(&mut self, id: ColumnId) {
        if self.given.len() == FOLLOWED_MAX {
            return;
        }
        self.given.push(id);
        while let Some(at) =
            (0..self.graph.leaves.len()).find(|at| self.whole >> at & 1 == 0 && self.identifies(*at))
        {
            self.whole |= 1 << at;
        }
    }

    /// Returns whether all columns of a unique key of this leaf are known.
    fn identifies(&self, at: usize) -> bool {
        let leaf = &self.graph.leaves[at];
        let Rows::Table { table, .. } = &leaf.rows else { return false };
        let info = &table.info;
        let unique = info.def.indexes.iter().filter(|index| index.unique).map(|index| &index.parts);
        unique.chain([&info.primary]).filter(|parts| !parts.is_empty()).any(|parts| {
            parts.iter().all(|part| {
                part.prefix == 0
                    && !info.def.columns[part.column].nullable
                    && self.knows(leaf.columns.start + part.column)
            })
        })
    }
}
