//! Completes a grouped query: later clauses read the keys of a group, and ONLY_FULL_GROUP_BY refuses a column that can
//! have several values in one.

use crate::bind::select::Used;
use crate::bind::tree::{Aggregate, Block, Grouping, Joins, Part, Relation, Set, Source};
use crate::bind::{Binder, refuse};
use crate::expr::{ColumnId, Expr, Op, SortKey};
use crate::function::operators::Comparison;
use crate::session::mode::SqlMode;
use plait_store::Error;
use std::collections::BTreeSet;

impl Binder<'_, '_> {
    /// Makes a block a grouped one. Its scope is the innermost.
    pub(super) fn group(
        &mut self,
        block: &mut Block,
        keys: Vec<Expr>,
        mut aggregates: Vec<(ColumnId, Aggregate)>,
        rollup: bool,
        used: Used,
    ) -> Result<(), Error> {
        let is_aggregate = |id| aggregates.iter().any(|(column, _)| *column == id);
        if keys.iter().any(|key| key.any(&mut |part| part.as_column().is_some_and(is_aggregate))) {
            return refuse(1056, "42000", "Can't group on an aggregate");
        }
        if rollup
            && keys.iter().enumerate().any(|(at, key)| keys[..at].iter().any(|earlier| earlier.same(key)))
        {
            return crate::bind::unsupported("ROLLUP with one key twice");
        }
        let mut keys: Vec<_> = keys.into_iter().map(|key| (self.column(), key)).collect();
        let may_be_empty = keys.is_empty() || rollup;
        for item in
            block.items.iter_mut().filter(|item| may_be_empty && !item.as_column().is_some_and(is_aggregate))
        {
            item.ty.nullable |= item.as_constant().is_none();
        }
        for item in block.items.iter_mut().filter(|item| rollup && item.as_constant().is_some()) {
            if let Some((column, _)) = keys.iter().find(|(_, key)| key.same(item)) {
                item.ty.nullable = true;
                item.op = Op::Column(*column);
            }
        }
        for expr in block.late_mut() {
            expr.replace(&mut |part| {
                let (column, _) =
                    keys.iter().find(|(_, key)| key.as_constant().is_none() && key.same(part))?;
                Some(Expr::column(*column, part.ty.clone()))
            });
        }

        // Clauses that can't change the answer may name any column.
        let is_cut = block.limit.is_some() || block.offset.is_some();
        if keys.is_empty() || used == Used::Existence || used == Used::Rows && !is_cut {
            block.order.clear();
        }
        if used == Used::Existence && !(block.distinct && block.offset.is_some()) {
            block.items.fill(Expr::int(1));
        }

        if self.env.vars.mode().has(SqlMode::ONLY_FULL_GROUP_BY) {
            self.refuse_strays(block, &keys)?;
        }

        let sorts_by_aggregate =
            |key: &SortKey| key.expr.any(&mut |part| part.as_column().is_some_and(is_aggregate));
        if block.order.iter().any(sorts_by_aggregate) && block.late().any(counts_rows) {
            return crate::bind::unsupported(
                "a variable that counts groups, with ORDER BY an aggregate (the servers count before they sort; use ROW_NUMBER)",
            );
        }

        // For ROLLUP, MariaDB sorts the rows by all bits of their keys.
        if !rollup {
            self.round_stored(block, &keys, &mut aggregates);
            self.round_each(keys.iter_mut().map(|(_, key)| key));
        }
        block.late_mut().for_each(|expr| self.widen_averages(expr, &mut aggregates));
        block.grouping = Some(Grouping { keys, aggregates, rollup: rollup.then(|| self.column()) });
        Ok(())
    }

    fn refuse_strays(&self, block: &Block, keys: &[(ColumnId, Expr)]) -> Result<(), Error> {
        let relations = block.joins.relations();
        let own = |id: ColumnId| relations.iter().any(|relation| relation.columns.contains(&id));
        let mut single: BTreeSet<ColumnId> = keys.iter().filter_map(|(_, key)| key.as_column()).collect();
        while determine(&block.joins, &own, None, &mut single) {}
        let Some(id) = block.late().find_map(|expr| stray(expr, &|id| own(id) && !single.contains(&id)))
        else {
            return Ok(());
        };
        let name = self.column_name(id).and_then(|name| name.last().copied()).unwrap_or("?");
        let (code, rule) = match keys.is_empty() {
            true => (1140, "there is no GROUP BY, and an aggregate makes one row of all"),
            false => (1055, "it is neither in GROUP BY nor in an aggregate"),
        };
        let message =
            format!("Column '{name}' has no one value in a group: {rule} (sql_mode=only_full_group_by)");
        refuse(code, "42000", message)
    }
}

/// Returns whether an expression has an assignment such as `@n := @n + 1`.
fn counts_rows(expr: &Expr) -> bool {
    let reads_variable = |value: &Expr| value.any(&mut |part| matches!(part.op, Op::Variable(_)));
    expr.any(&mut |part| matches!(part.op, Op::Assign(_)) && reads_variable(part))
}

/// The first column of an expression that can vary, outside of ANY_VALUE.
fn stray(expr: &Expr, varies: &dyn Fn(ColumnId) -> bool) -> Option<ColumnId> {
    match expr.op {
        Op::Column(id) => varies(id).then_some(id),
        Op::Coalesce if expr.args.len() == 1 => None,
        _ => expr.args.iter().find_map(|arg| stray(arg, varies)),
    }
}

/// Adds the columns that have one value in a group because those of `single` have: by a unique key, or by `=`. Inside an
/// outer join, `=` says something only about the `optional` side. Returns whether a column was added.
fn determine(
    joins: &Joins,
    own: &dyn Fn(ColumnId) -> bool,
    optional: Option<&Joins>,
    single: &mut BTreeSet<ColumnId>,
) -> bool {
    let before = single.len();
    let inner = optional.map(Joins::relations);
    let may =
        |id: ColumnId| inner.as_ref().is_none_or(|inner| inner.iter().any(|it| it.columns.contains(&id)));
    let varies = |single: &BTreeSet<ColumnId>, id| own(id) && !single.contains(&id);
    // Whether an outer join finds a row must not differ within a group.
    let steady = optional.is_none()
        || joins.conditions.iter().all(|it| stray(it, &|id| !may(id) && varies(single, id)).is_none());
    for condition in
        joins.conditions.iter().filter(|it| steady && matches!(it.op, Op::Compare(Comparison::Eq, _)))
    {
        for (a, b) in [(0, 1), (1, 0)] {
            let known = stray(&condition.args[b], &|id| varies(single, id)).is_none();
            single.extend(condition.args[a].as_column().filter(|id| known && may(*id)));
        }
    }
    for part in &joins.parts {
        match part {
            Part::Optional(inner) => drop(determine(inner, own, Some(inner), single)),
            Part::Relation(relation @ Relation { source: Source::Derived { set, .. }, .. }) => {
                if let Set::Block(block) = &**set {
                    determine_derived(relation, block, single);
                }
            }
            Part::Relation(relation) => {
                let Source::Table { table, .. } = &relation.source else { continue };
                let def = &table.info.def;
                let known =
                    |at: usize| !def.columns[at].nullable && single.contains(&(relation.columns.start + at));
                let by_primary = !def.primary.is_empty() && def.primary.iter().all(|at| known(*at));
                let unique = |index: &plait_store::IndexDef| {
                    index.unique && index.parts.iter().all(|it| known(it.column))
                };
                if by_primary || def.indexes.iter().any(unique) {
                    single.extend(relation.columns.clone());
                }
            }
            Part::Semi(_) | Part::Anti(_) => {}
        }
    }
    single.len() > before
}

/// Like [`determine`], for the columns of a derived table, which are the items of `block`.
fn determine_derived(relation: &Relation, block: &Block, single: &mut BTreeSet<ColumnId>) {
    let items = || relation.columns.clone().zip(&block.items);
    let keys = block.grouping.iter().flat_map(|grouping| &grouping.keys);
    if block.grouping.as_ref().is_some_and(|grouping| grouping.rollup.is_some()) {
        return;
    }

    let mut inner: BTreeSet<ColumnId> =
        items().filter(|(id, _)| single.contains(id)).filter_map(|(_, item)| item.as_column()).collect();
    for (id, key) in keys.clone() {
        inner.extend(key.as_column().filter(|_| inner.contains(id)));
    }
    while determine(&block.joins, &|_| true, None, &mut inner) {}

    // The keys of a group identify its row.
    let is_known = |expr: &Expr| stray(expr, &|id| !inner.contains(&id)).is_none();
    let is_one_row =
        block.grouping.is_some() && keys.clone().all(|(id, key)| inner.contains(id) || is_known(key));
    single.extend(items().filter(|(_, item)| is_one_row || is_known(item)).map(|(id, _)| id));
}
