//! Removes the parts of a query that cannot change its rows: outer joins, items of derived tables and aggregates that
//! nothing reads. Views and generated queries have many of them.
//!
//! Source: MariaDB's "table elimination".

use crate::bind::tree::{Block, Joins, Part, Relation, Set, Source};
use crate::expr::{ColumnId, Expr, Op};
use crate::function::operators::Comparison;
use crate::plan::Planner;

/// The columns of a relation that an ON compares with one value each.
fn pinned(relation: &Relation, conditions: &[Expr]) -> Vec<usize> {
    let is_own = |expr: &Expr| expr.as_column().is_some_and(|id| relation.columns.contains(&id));
    let mut columns = Vec::new();
    for condition in conditions {
        let (Op::Compare(Comparison::Eq, collation), [a, b]) = (&condition.op, &condition.args[..]) else {
            continue;
        };
        for (own, other) in [(a, b), (b, a)] {
            // Values that a unique key tells apart must not both equal the other side.
            let sharp = match own.ty.is_number() {
                true => own.ty.is_integer() && other.ty.is_integer(),
                false => {
                    *collation == own.ty.collation
                        && !other.ty.is_number()
                        && own.ty.is_bytes() == other.ty.is_bytes()
                }
            };
            if sharp && is_own(own) && !other.any(&mut |part| is_own(part)) {
                columns.extend(own.as_column().map(|id| id - relation.columns.start));
            }
        }
    }
    columns
}

/// Returns whether the side of an outer join has at most one row for each row before it.
fn is_single(inner: &Joins) -> bool {
    let [Part::Relation(relation)] = &inner.parts[..] else { return false };
    let pinned = pinned(relation, &inner.conditions);
    match &relation.source {
        Source::Table { table, .. } => {
            let unique = table.info.def.indexes.iter().filter(|index| index.unique).map(|index| &index.parts);
            unique.chain([&table.info.primary]).any(|parts| {
                !parts.is_empty()
                    && parts.iter().all(|part| part.prefix == 0 && pinned.contains(&part.column))
            })
        }
        Source::Derived { set, .. } => {
            let Set::Block(block) = &**set else { return false };
            let is_pinned = |id: ColumnId| pinned.iter().any(|at| block.items[*at].as_column() == Some(id));
            block
                .grouping
                .as_ref()
                .is_some_and(|it| it.rollup.is_none() && it.keys.iter().all(|(id, _)| is_pinned(*id)))
        }
        Source::Schema { .. } | Source::List(_) => false,
    }
}

/// Returns whether some table is read with locks.
fn locks(joins: &Joins) -> bool {
    joins.parts.iter().any(|part| match part {
        Part::Relation(Relation { source: Source::Table { lock, .. }, .. }) => lock.is_some(),
        Part::Relation(Relation { source: Source::Derived { set, .. }, .. }) => {
            !matches!(&**set, Set::Block(block) if !locks(&block.joins))
        }
        Part::Relation(_) => false,
        Part::Optional(inner) | Part::Semi(inner) | Part::Anti(inner) => locks(inner),
    })
}

/// Returns whether a column is never NULL in the rows that the side of an outer join finds.
fn is_present(inner: &Joins, id: ColumnId) -> bool {
    inner.parts.iter().any(|part| match part {
        Part::Relation(Relation { source: Source::Table { table, .. }, columns, .. })
            if columns.contains(&id) =>
        {
            table.info.def.columns.get(id - columns.start).is_some_and(|column| !column.nullable)
        }
        _ => false,
    })
}

impl Planner<'_, '_> {
    pub(super) fn prune(&mut self, block: &mut Block) {
        let is_simple = block.grouping.is_none()
            && block.joins.parts.len() == 1
            && matches!(block.joins.parts[0], Part::Relation(Relation { source: Source::Table { .. }, .. }));
        if is_simple || !self.reads_only || block.any(&mut |expr| self.varies(expr)) {
            return;
        }
        if let Some(grouping) = &mut block.grouping {
            let unread: Vec<_> = grouping.aggregates.extract_if(.., |(id, _)| self.uses[*id] == 0).collect();
            unread.iter().flat_map(|(_, aggregate)| aggregate.exprs()).for_each(|expr| self.count(expr, -1));
        }
        let distinct = block.distinct && block.grouping.is_none() && block.windows.is_empty();
        self.prune_joins(&mut block.joins, distinct);
    }

    /// With `distinct`, it does not matter how often a row is repeated.
    fn prune_joins(&mut self, joins: &mut Joins, distinct: bool) {
        // A table may be read only by the ON of a later one.
        for at in (0..joins.parts.len()).rev() {
            let inner = match &mut joins.parts[at] {
                Part::Relation(Relation { source: Source::Derived { set, .. }, columns, .. }) => {
                    self.prune_items(set, columns.start);
                    continue;
                }
                Part::Relation(_) => continue,
                Part::Semi(inner) | Part::Anti(inner) => {
                    self.prune_joins(inner, true);
                    continue;
                }
                Part::Optional(inner) => inner,
            };
            self.prune_joins(inner, distinct);
            match self.uses_outside(inner) {
                0 if (distinct || is_single(inner)) && !locks(inner) => {
                    inner.any(&mut |expr| {
                        self.count(expr, -1);
                        false
                    });
                    joins.parts.remove(at);
                }
                // `LEFT JOIN u … WHERE u.id IS NULL` is NOT EXISTS, which stops at the first row.
                1 if !locks(inner) => {
                    let misses = |it: &Expr| {
                        matches!(it.op, Op::IsNull)
                            && it.args[0].as_column().is_some_and(|id| is_present(inner, id))
                    };
                    if let Some(test) = joins.conditions.iter().position(misses) {
                        self.count(&joins.conditions.remove(test), -1);
                        joins.parts[at] = Part::Anti(std::mem::take(inner));
                    }
                }
                _ => {}
            }
        }
    }

    /// The number of places that read the tables of a join, apart from its own conditions.
    fn uses_outside(&self, inner: &Joins) -> u32 {
        let relations = inner.relations();
        let mut uses = relations.iter().flat_map(|it| &self.uses[it.columns.clone()]).sum();
        inner.any(&mut |expr| {
            expr.columns(&mut |id| uses -= u32::from(relations.iter().any(|it| it.columns.contains(&id))));
            false
        });
        uses
    }

    /// Makes the items of a derived table NULL if nothing reads them. `first` is its first column.
    fn prune_items(&mut self, set: &mut Set, first: ColumnId) {
        match set {
            Set::Block(block) if !block.distinct => {
                for (id, item) in (first..).zip(&mut block.items) {
                    if self.uses[id] == 0 {
                        self.count(&item.take(), -1);
                    }
                }
            }
            Set::Append(sets) => sets.iter_mut().for_each(|set| self.prune_items(set, first)),
            _ => {}
        }
    }
}
