//! Plans a SELECT: compiles its parsed clauses to expressions over the columns of its tables.
//!
//! The clauses are compiled in the order in which names become visible: ON, WHERE, the select list, ORDER BY,
//! HAVING, GROUP BY.

use super::{Place, Select};
use crate::expr::Expr;
use crate::expr::compile::{Columns, Compiler, Gathered, unsupported};
use crate::expr::kind::Kinds;
use crate::parse::tree::{Item, SelectTree, few_columns};
use crate::select::from::{
    Merged, ands, bound, by_member, caseless, full_group_by, has_aggregate, merged, picked, plain, position,
    shown, tables,
};
use crate::select::group::Aggregate;
use crate::select::join::{From, Join, Level};
use crate::select::out::{Direction, Groups, Made, Out};
use crate::select::rows::Kept;
use crate::select::sorted::Sorted;
use crate::select::sub::Asked;
use plait_store::{ColumnHead, Error};
use sqlparser::ast::{Expr as Ast, Ident};
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::mem;
use std::sync::Arc;

/// The context that the clauses of one query share.
struct Plan<'a> {
    tree: &'a SelectTree,
    place: Place<'a>,
    /// The columns of all tables.
    heads: &'a [ColumnHead],
    /// The columns in scope; `None` if the query has no table.
    columns: Option<Columns<'a>>,
    merged: Merged,
    caseless: Vec<usize>,
    gathered: RefCell<Gathered>,
}

/// The select list.
struct Items {
    exprs: Vec<Expr>,
    names: Vec<String>,
    /// Names by which other clauses can refer to an item.
    aliases: Vec<(String, Arc<Ast>)>,
    aggregates: Vec<Aggregate>,
}

/// The clauses that are compiled after the select list.
struct Clauses {
    order: Vec<(Expr, Direction)>,
    having: Option<Expr>,
    /// The GROUP BY expressions.
    keys: Vec<Expr>,
    aggregates: Vec<Aggregate>,
}

impl Select {
    /// Plans a query over the tables as they are now.
    pub fn new(tree: &SelectTree, place: Place<'_>) -> Result<Select, Error> {
        let (mut levels, only, own) = tables(tree, place)?;
        let heads: &[ColumnHead] = only.as_ref().map_or(&own, |info| &info.heads);
        let plan = Plan {
            tree,
            place,
            heads,
            columns: (!levels.is_empty()).then_some(Columns { database: &place.vars.home, table: "", heads }),
            merged: merged(tree, &levels, heads)?,
            caseless: caseless(&levels, heads),
            gathered: RefCell::default(),
        };
        let filter = plan.conditions(&mut levels)?;
        let Items { exprs: items, names, aliases, aggregates } = plan.items(&levels)?;
        let Clauses { order, having, keys, aggregates } = plan.clauses(&items, aliases, aggregates)?;
        let grouped = !keys.is_empty() || !aggregates.is_empty();
        // Without groups, HAVING is a condition for each row.
        let (filter, having) = match (grouped, having) {
            (false, Some(having)) => {
                (Some(Expr::And(ands(filter).into_iter().chain(ands(Some(having))).collect())), None)
            }
            (_, having) => (filter, having),
        };
        let out_heads = plan.out_heads(&items, names, &aggregates);
        if grouped && place.vars.mode().has(crate::session::mode::SqlMode::ONLY_FULL_GROUP_BY) {
            let shown = items.iter().chain(order.iter().map(|(expr, _)| expr)).chain(&having);
            full_group_by(shown, &keys, &levels, heads)?;
        }
        let bound = |tree: &Option<Ast>, otherwise| match tree {
            None => Ok(otherwise),
            tree => bound(tree, otherwise, &mut plan.compiler("limit")),
        };
        let (limit, skip) = (bound(&tree.limit, u64::MAX)?, bound(&tree.offset, 0)?);

        let Gathered { subs, outer } = plan.gathered.into_inner();
        let within = |level: &Level| matches!(&level.from, From::Derived(union, _) if union.correlated());
        let correlated = outer || levels.iter().any(within);
        if grouped && subs.iter().any(|sub| sub.correlated) {
            let after = items.iter().chain(order.iter().map(|(expr, _)| expr)).chain(&having);
            if after.chain(&keys).any(Expr::asks) {
                return unsupported("subqueries that look at the rows of a group");
            }
        }
        let kept = || Kept::of(&place.vars.held);
        let groups = Groups { keys, aggregates, having, found: BTreeMap::new(), closed: false, kept: kept() };
        let mut select = Select {
            join: (!levels.is_empty()).then(|| Join::new(levels, tree.lock)),
            source: None,
            wanted: Vec::new(),
            cells: Vec::new(),
            filter,
            asked: Asked::new(subs),
            waiting: None,
            correlated,
            settled: false,
            groups: grouped.then_some(groups),
            out: Out {
                scales: Vec::new(),
                plain: plain(&items),
                items,
                order,
                seen: tree.distinct.then(BTreeSet::new),
                skip,
                limit,
                rows: Made::Values(Vec::new()),
                part_bytes: 0,
                told: 0,
                sorted: Sorted::default(),
                kept: kept(),
                raw: None,
                key: Vec::new(),
                cells: Vec::new(),
            },
            heads: out_heads,
            checks: Default::default(),
            walked: false,
        };
        select.reorder();
        Ok(select)
    }
}

impl Plan<'_> {
    // Inlined to avoid copying the returned `Compiler`, which is large.
    #[inline(always)]
    fn compiler(&self, clause: &'static str) -> Compiler<'_> {
        let Place { vars, ctx, tables, list, outer } = self.place;
        Compiler {
            tables,
            list,
            outer,
            gathered: Some(&self.gathered),
            merged: &self.merged.later,
            scope: Some(&self.tree.scope),
            caseless: &self.caseless,
            ..Compiler::new(vars, ctx, self.columns, clause)
        }
    }

    /// Compiles ON, USING and WHERE. Returns the conditions to evaluate on the complete joined row.
    fn conditions(&self, levels: &mut [Level]) -> Result<Option<Expr>, Error> {
        for (level, joined) in levels.iter_mut().zip(&self.tree.from) {
            if let Some(tree) = &joined.on {
                let mut compiler = self.compiler("on clause");
                // An ON condition cannot refer to tables that are joined later.
                let known = &self.heads[..level.offset + level.width];
                compiler.columns = self.columns.map(|columns| Columns { heads: known, ..columns });
                level.on = Some(compiler.compile(tree)?);
            }
        }
        for (at, condition) in &self.merged.on {
            levels[*at].on = Some(condition.clone());
        }
        // If the ON condition of an inner join has subqueries, evaluate it on the complete row, after they have run.
        let mut asked = Vec::new();
        for level in levels.iter_mut().filter(|level| level.on.as_ref().is_some_and(Expr::asks)) {
            let alone = self.gathered.borrow().subs.iter().all(|sub| !sub.correlated);
            match (level.outer, level.on.take()) {
                (false, Some(on)) => asked.push(on),
                (_, on) if alone => level.on = on,
                _ => return unsupported("subqueries in the ON of a LEFT JOIN that look at the row"),
            }
        }
        let filter = &self.tree.filter;
        let filter = filter.as_ref().map(|tree| self.compiler("where clause").condition(tree)).transpose()?;
        Ok(match asked.is_empty() {
            true => filter,
            false => Some(Expr::And(asked.into_iter().chain(filter).collect())),
        })
    }

    fn items(&self, levels: &[Level]) -> Result<Items, Error> {
        let mut list = self.compiler("field list");
        list.aggregates = Some(Vec::new());
        let mut items = Items {
            exprs: Vec::with_capacity(self.tree.items.len()),
            names: Vec::with_capacity(self.tree.items.len()),
            aliases: Vec::new(),
            aggregates: Vec::new(),
        };
        // Selected columns that have no alias, with their names.
        let mut plain_names: Vec<(String, Arc<Ast>)> = Vec::new();
        let several = self.tree.from.len() > 1;
        for item in &self.tree.items {
            few_columns(items.exprs.len())?;
            match item {
                Item::All(of) => self.all_columns(of.as_deref(), levels, &mut items, &mut plain_names)?,
                Item::One { tree, name, alias } => {
                    items.exprs.push(list.compile(tree)?);
                    items.names.push(name.clone());
                    if *alias {
                        items.aliases.push((name.clone(), Arc::clone(tree)));
                    } else if several && matches!(**tree, Ast::CompoundIdentifier(_)) {
                        plain_names.push((name.clone(), Arc::clone(tree)));
                    }
                }
            }
        }
        few_columns(items.exprs.len())?;
        let names = &items.names;
        let once = |name: &str| names.iter().filter(|other| other.eq_ignore_ascii_case(name)).count() == 1;
        items.aliases.extend(plain_names.into_iter().filter(|(name, _)| once(name)));
        items.aggregates = list.aggregates.take().unwrap_or_default();
        Ok(items)
    }

    /// Adds the columns of `*` or `table.*`.
    fn all_columns(
        &self,
        of: Option<&str>,
        levels: &[Level],
        items: &mut Items,
        plain_names: &mut Vec<(String, Arc<Ast>)>,
    ) -> Result<(), Error> {
        let heads = self.heads;
        let places = match of {
            Some(of) => (0..heads.len()).filter(|at| heads[*at].table == *of).collect(),
            None => shown(self.tree, levels, &self.merged),
        };
        if places.is_empty() {
            let (code, state, message) = match of {
                Some(table) => (1051, "42S02", format!("Unknown table '{table}'")),
                None => (1096, "HY000", "No tables used".into()),
            };
            return Err(Error::Sql { code, state, message });
        }
        if let (true, Some(of)) = (self.tree.from.len() > 1, of) {
            let column = |at: &usize| {
                let name = [of, &heads[*at].name].map(|name| Ident::with_quote('`', name));
                (heads[*at].name.clone(), Arc::new(Ast::CompoundIdentifier(name.into())))
            };
            plain_names.extend(places.iter().map(column));
        }
        items.names.extend(places.iter().map(|at| heads[*at].name.clone()));
        items.exprs.extend(places.into_iter().map(Expr::Column));
        Ok(())
    }

    fn clauses(
        &self,
        items: &[Expr],
        aliases: Vec<(String, Arc<Ast>)>,
        aggregates: Vec<Aggregate>,
    ) -> Result<Clauses, Error> {
        let (mut order, mut keys) = (Vec::new(), Vec::new());
        if self.tree.order.is_empty() && self.tree.having.is_none() && self.tree.group.is_empty() {
            return Ok(Clauses { order, having: None, keys, aggregates });
        }
        let mut last = self.compiler("order clause");
        (last.aggregates, last.aliases, last.aliases_first) = (Some(aggregates), aliases, true);
        for (tree, direction) in &self.tree.order {
            let expr = match position(tree) {
                Some(place) => picked(items, place, "order clause")?,
                None => last.compile(tree)?,
            };
            order.push((by_member(expr, self.heads), *direction));
        }
        last.clause = "having clause";
        let mut by = self.compiler("group statement");
        // In HAVING, a GROUP BY column takes precedence over an alias of the same name.
        let mut is_grouped = |alias: &str| {
            let is_named =
                |tree: &&Ast| matches!(tree, Ast::Identifier(name) if name.value.eq_ignore_ascii_case(alias));
            self.tree
                .group
                .iter()
                .find(is_named)
                .is_some_and(|tree| matches!(by.compile(tree), Ok(Expr::Column(_))))
        };
        let visible = last.aliases.iter().filter(|(alias, _)| !is_grouped(alias)).cloned().collect();
        by.aliases = mem::replace(&mut last.aliases, visible);
        let having = self.tree.having.as_ref().map(|tree| last.condition(tree)).transpose()?;
        for tree in &self.tree.group {
            keys.push(match position(tree) {
                Some(place) => picked(items, place, "group statement")?,
                None => by.compile(tree)?,
            });
        }
        if keys.iter().any(has_aggregate) {
            let message = "Can't group on an aggregate".into();
            return Err(Error::Sql { code: 1056, state: "42000", message });
        }
        Ok(Clauses { order, having, keys, aggregates: last.aggregates.take().unwrap_or_default() })
    }

    /// Descriptions of the result's columns.
    fn out_heads(&self, items: &[Expr], names: Vec<String>, aggregates: &[Aggregate]) -> Vec<ColumnHead> {
        let outer = self.place.outer.map_or(&[][..], |columns| columns.heads);
        let kinds = Kinds { heads: self.heads, outer, aggregates };
        let head = |(item, name): (&Expr, String)| match item {
            Expr::Column(at) => {
                let ColumnHead { table, form, members, .. } = &self.heads[*at];
                let (table, members) = (table.clone(), members.clone());
                ColumnHead {
                    name,
                    table,
                    kind: kinds.of(item),
                    form: *form,
                    members,
                    ..ColumnHead::default()
                }
            }
            _ => ColumnHead { name, kind: kinds.of(item), ..ColumnHead::default() },
        };
        items.iter().zip(names).map(head).collect()
    }
}
