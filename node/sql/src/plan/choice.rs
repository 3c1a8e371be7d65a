//! Chooses how one table is read: the key with the lowest estimated cost among those that the conditions can narrow.
//!
//! Not here: what a condition says about a column (`access`), and the order of the tables (`joins`).

use crate::bind::tree::{Hints, Table};
use crate::expr::{ColumnId, Expr, Op, SortKey};
use crate::plan::access::{Access, How, Path, Restriction};
use crate::plan::graph::{Condition, Mask};
use crate::plan::spans::SPANS_MAX;
use crate::plan::tree::Covering;
use crate::plan::{Planner, estimate};
use plait_store::key;
use std::sync::Arc;

/// At most this many restrictions of a table, and this many of its ORs, are tried on its keys.
const RESTRICTIONS_MAX: usize = 128;
const ORS_MAX: usize = 4;
/// Maximum number of alternatives of an OR that are each read through their own key.
const UNION_MAX: usize = 512;

/// A table for which a path is sought.
#[derive(Clone, Copy)]
pub struct Sought<'a> {
    pub table: &'a Table,
    pub hints: Hints,
    pub first: ColumnId,
    /// The leaves whose rows are known when it is read.
    pub known: Mask,
    pub order: &'a [SortKey],
    /// True if only a path with that order will do.
    pub ordered: bool,
    /// True if the read takes no locks. Only then may it leave out rows, or parts of a key.
    pub plain: bool,
}

/// An access path with its estimates for one run.
#[derive(Debug, Clone)]
pub struct Choice {
    pub access: Access,
    pub covering: Option<Covering>,
    pub rows: f64,
    pub cost: f64,
    /// True if it returns the rows in the order that was asked for.
    pub sorted: bool,
}

/// What a query needs of a column of a table.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Need {
    Nothing,
    /// Only the scan's filter and GROUP BY read it, and any text that is equal in the column's collation will do.
    Weights,
    Value,
}

/// What is known about a table while its keys are tried.
struct Given<'a> {
    own: Vec<&'a Arc<Restriction>>,
    /// The alternatives of each OR that restricts the table in all of them.
    ors: Vec<Vec<Vec<&'a Arc<Restriction>>>>,
    needs: &'a [Need],
}

impl Choice {
    /// The cost that is not saved when the query stops early.
    pub fn setup(&self) -> f64 {
        let wide = |path: &Path| path.skips || path.restrictions().all(|it| it.excludes);
        if matches!(&self.access, Access::Key { path, .. } if wide(path)) {
            estimate::WHOLE_TABLE
        } else {
            0.0
        }
    }

    pub fn total(&self) -> f64 {
        self.cost + self.setup()
    }
}

/// Calls `each` for every use of a column that cannot tell two texts apart if its collation finds them equal.
fn compared(condition: &Expr, each: &mut dyn FnMut(ColumnId)) {
    let args = condition.args.iter();
    match condition.op {
        Op::And | Op::Or | Op::Not => args.for_each(|arg| compared(arg, each)),
        Op::IsNull => args.filter_map(Expr::as_column).for_each(each),
        Op::Compare(_, collation) | Op::In(collation) | Op::Between(collation)
            if args.clone().all(|arg| arg.ty.is_text()) =>
        {
            args.filter(|arg| arg.ty.collation == collation).filter_map(Expr::as_column).for_each(each)
        }
        _ => {}
    }
}

impl Planner<'_, '_> {
    /// The cheapest way to read the rows that meet these conditions. `None` if no path has the order that it must have.
    pub(super) fn access(&mut self, sought: Sought<'_>, conditions: &[&Condition]) -> Option<Choice> {
        let columns = sought.first..sought.first + sought.table.info.heads.len();
        let usable = |it: &&Arc<Restriction>| columns.contains(&it.column) && it.needs & !sought.known == 0;
        let own = conditions.iter().flat_map(|it| &it.restrictions).filter(usable).take(RESTRICTIONS_MAX);
        let ors = conditions.iter().map(|it| &it.branches).filter(|branches| {
            !branches.is_empty() && branches.iter().all(|branch| branch.iter().any(|it| usable(&it)))
        });
        let ors =
            ors.take(ORS_MAX).map(|or| or.iter().map(|it| it.iter().filter(usable).collect()).collect());
        let needs = self.needs_of(sought, conditions);
        let given = Given { own: own.collect(), ors: ors.collect(), needs: &needs };
        self.estimates.tries += given.ors.iter().map(Vec::len).sum::<usize>() / 4;
        let mut best = self.best_path(sought, &given);
        if sought.ordered {
            return best;
        }
        for or in given.ors.iter().filter(|or| or.len() <= UNION_MAX) {
            // One key that serves all of many alternatives is good enough.
            let served = or.len() > 8 && best.as_ref().is_some_and(|it| it.access.uses(or[0][0].source));
            if let Some(union) = if served { None } else { self.union(sought, &given.own, or) }
                && best.as_ref().is_none_or(|best| union.total() < best.total())
            {
                best = Some(union);
            }
        }
        if let Some(words) = given.own.iter().find(|it| matches!(it.how, How::Words(_))) {
            let (access, rows) = (Access::Words(Arc::clone(words)), self.rows_of(sought.table).sqrt());
            let cost = estimate::SEEK + rows * estimate::INDEX_ROW;
            if best.as_ref().is_none_or(|best| cost < best.total()) {
                best = Some(Choice { access, covering: None, rows, cost, sorted: false });
            }
        }
        best
    }

    fn needs_of(&self, sought: Sought<'_>, conditions: &[&Condition]) -> Vec<Need> {
        let uses = &self.uses[sought.first..sought.first + sought.table.info.heads.len()];
        let mut blind = vec![0; uses.len()];
        for condition in conditions.iter().filter(|it| it.is_plain()) {
            compared(&condition.expr, &mut |id| {
                if let Some(count) = id.checked_sub(sought.first).and_then(|at| blind.get_mut(at)) {
                    *count += 1;
                }
            });
        }
        if conditions.iter().all(|it| it.is_plain()) {
            self.group_keys
                .iter()
                .filter_map(|id| id.checked_sub(sought.first))
                .for_each(|at| blind[at] += 1);
        }
        let need = |(uses, blind): (&u32, u32)| match *uses {
            0 => Need::Nothing,
            uses if uses == blind => Need::Weights,
            _ => Need::Value,
        };
        uses.iter().zip(blind).map(need).collect()
    }

    /// Reads each alternative of an OR through the key that suits it. `None` if one of them has no key.
    fn union(
        &mut self,
        sought: Sought<'_>,
        own: &[&Arc<Restriction>],
        or: &[Vec<&Arc<Restriction>>],
    ) -> Option<Choice> {
        let (mut paths, mut rows, mut cost) = (Vec::new(), 0.0, 0.0);
        for branch in or {
            let given = Given { own: [branch, own].concat(), ors: Vec::new(), needs: &[] };
            let choice = self.best_path(Sought { order: &[], plain: false, ..sought }, &given)?;
            (rows, cost) = (rows + choice.rows, cost + choice.total() + choice.rows * estimate::HASH_ROW);
            if !choice.access.uses(branch[0].source) {
                return None;
            }
            paths.extend_from_slice(choice.access.paths());
        }
        Some(Choice {
            access: Access::Union(paths),
            covering: None,
            rows,
            cost,
            sorted: sought.order.is_empty(),
        })
    }

    fn best_path(&mut self, sought: Sought<'_>, given: &Given<'_>) -> Option<Choice> {
        let (info, first) = (&sought.table.info, sought.first);
        let indexes = info.def.indexes.iter().enumerate().filter(|(_, index)| !index.fulltext);
        let keys = [None].into_iter().chain(indexes.map(|(at, _)| Some(at)));
        let mut best: Option<(f64, Choice)> = None;
        let lead =
            |path: &Path| path.declared(info).first().map(|part| part.column).filter(|_| !path.is_whole());
        let mut leads = Vec::new();
        for index in keys {
            let allowed = self.clever && sought.hints.allows(index);
            if index.is_some() && !allowed {
                continue;
            }
            let path = if allowed { self.path(sought, index, given) } else { Path::default() };
            leads.extend(lead(&path));
            let backwards = gives(&path, sought, &given.own)
                .filter(|_| allowed || self.clever && sought.order.is_empty());
            if if sought.ordered { backwards.is_none() } else { index.is_some() && path.is_whole() } {
                continue;
            }
            let covering =
                if sought.plain { covering(&path, sought, given.needs, &self.group_keys) } else { None };
            let (rows, seeks) = self.estimate(sought.table, first, &path);
            let cost = seeks * estimate::SEEK
                + match &covering {
                    Some(covering) if covering.loose > 0 => {
                        let alike = self.per_value(sought.table, first, index, covering.loose);
                        rows + (rows / alike).max(seeks) * estimate::INDEX_ROW
                    }
                    None if index.is_some() => rows * estimate::INDEX_ROW,
                    _ => rows,
                };
            let is_sharp = path.equal.iter().all(|it| it.is_sharp(info, first));
            let one_row = path.is_unique(info) && seeks <= 1.0 && is_sharp;
            let last_resort = sought.hints.forced && path.is_whole();
            let conditions = path.equal.len() + path.bounds.len() + path.any.len();
            let access = Access::Key { path, backwards: backwards == Some(true) && !one_row };
            let choice = Choice { access, covering, rows, cost, sorted: backwards.is_some() };
            if one_row {
                return Some(choice);
            }
            // Of two paths that cost the same, the one with more conditions stays the better one when the table grows.
            let worth =
                if last_resort { f64::MAX } else { choice.total() - conditions as f64 * estimate::INDEX_ROW };
            if best.as_ref().is_none_or(|(best, _)| worth < *best) {
                best = Some((worth, choice));
            }
        }

        let (_, mut choice) = best?;
        if let Access::Key { path, .. } = &mut choice.access {
            path.has_rival = leads.iter().any(|column| Some(*column) != lead(path));
        }
        Some(choice)
    }

    /// The narrowest path through one key.
    fn path(&mut self, sought: Sought<'_>, index: Option<usize>, given: &Given<'_>) -> Path {
        let (info, first) = (&sought.table.info, sought.first);
        let along = |skips, own: &mut dyn Iterator<Item = &Arc<Restriction>>| {
            Path { index, skips, ..Path::default() }.narrowed(info, first, &own.collect::<Vec<_>>())
        };
        let mut path = along(false, &mut given.own.iter().copied());
        if path.is_unique(info) && path.seeks() == 1 {
            return path;
        }
        for or in &given.ors {
            let source = or[0][0].source;
            let others = given.own.iter().filter(|it| it.source != source);
            let each = or.iter().map(|branch| {
                Some(along(false, &mut branch.iter().chain(others.clone()).copied()))
                    .filter(|it| it.uses(source))
            });
            let paths: Option<Arc<[Path]>> = each.collect();
            path.any.extend(paths.filter(|paths| paths.iter().map(Path::seeks).sum::<usize>() <= SPANS_MAX));
        }
        if path.is_whole() && sought.plain && path.declared(info).len() > 1 {
            let skipping = along(true, &mut given.own.iter().copied());
            let behind = !skipping.is_whole() && skipping.seeks() * estimate::SKIPPED_MAX <= SPANS_MAX;
            if behind && self.first_values(sought.table, first, index).is_some() {
                return skipping;
            }
        }
        path
    }
}

/// The direction in which a path gives the order that is sought: `Some(true)` means backwards.
fn gives(path: &Path, sought: Sought<'_>, own: &[&Arc<Restriction>]) -> Option<bool> {
    let (info, first) = (&sought.table.info, sought.first);
    if sought.order.is_empty() {
        return Some(false);
    }
    let single = |it: &&&Arc<Restriction>| matches!(it.how, How::Among { .. }) && it.operands.len() == 1;
    // The columns that are the same in all rows that the order so far leaves together.
    let mut fixed: Vec<usize> =
        own.iter().filter(single).filter(|it| it.is_sharp(info, first)).map(|it| it.column - first).collect();
    let identifies = |fixed: &[usize]| {
        let known = |part: &plait_store::IndexPart| {
            part.prefix == 0 && fixed.contains(&part.column) && !info.def.columns[part.column].nullable
        };
        let unique = info.def.indexes.iter().filter(|index| index.unique).map(|index| &index.parts);
        unique.chain([&info.primary]).any(|parts| !parts.is_empty() && parts.iter().all(known))
    };
    let (mut parts, mut backwards) = (path.parts(info), None);
    for SortKey { expr, descending } in sought.order {
        let column = expr.as_column()?.checked_sub(first).filter(|at| *at < info.heads.len())?;
        if fixed.contains(&column) || identifies(&fixed) {
            continue;
        }
        let part = parts.find(|part| part.prefix > 0 || !fixed.contains(&part.column))?;
        if part.column != column || part.prefix > 0 || *backwards.get_or_insert(*descending) != *descending {
            return None;
        }
        fixed.push(column);
    }
    Some(backwards.unwrap_or(false))
}

/// How the entries of a secondary key give all that the query needs of the table; `None` if they do not.
fn covering(path: &Path, sought: Sought<'_>, needs: &[Need], group_keys: &[ColumnId]) -> Option<Covering> {
    path.index?;
    let (info, first, mut covering) = (&sought.table.info, sought.first, Covering::default());
    let place = |column: usize| path.parts(info).position(|part| part.column == column && part.prefix == 0);
    for (column, need) in needs.iter().enumerate().filter(|(_, need)| **need != Need::Nothing) {
        let at = place(column)?;
        if key::gives_back(&info.def.columns[column]) {
            covering.columns.resize(covering.columns.len().max(at + 1), None);
            covering.columns[at] = Some(first + column);
        } else if *need == Need::Weights {
            covering.loose = covering.loose.max(at + 1);
            covering.groups |= group_keys.contains(&(first + column));
            covering.stored.resize(column, false);
            covering.stored.push(true);
        } else {
            return None;
        }
    }
    // Entries that share a row must belong to one group.
    for id in group_keys.iter().filter(|_| covering.groups).collect::<Vec<_>>() {
        covering.loose = covering.loose.max(place(id - first)? + 1);
    }
    Some(covering)
}
