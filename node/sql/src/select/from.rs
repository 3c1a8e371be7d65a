//! Resolves the tables and columns of a SELECT, and validates its clauses.

use crate::expr::alike::as_number;
use crate::expr::compile::Compiler;
use crate::expr::{Comparison, Expr};
use crate::parse::tree::{Factor, SelectTree};
use crate::select::compound::Union;
use crate::select::join::{From, Level};
use crate::select::out::Direction;
use crate::select::{Place, view};
use crate::show::information_schema;
use plait_store::{ColumnHead, ColumnType, Datum, Error, TableInfo};
use sqlparser::ast::{self, Expr as Ast};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Returns the number if the expression is a select-list position, as in `ORDER BY 2`.
pub(crate) fn position(tree: &Ast) -> Option<&str> {
    match tree {
        Ast::Value(value) => match &value.value {
            ast::Value::Number(digits, _) => Some(digits),
            _ => None,
        },
        _ => None,
    }
}

pub(crate) fn picked(items: &[Expr], place: &str, clause: &str) -> Result<Expr, Error> {
    let at = place.parse::<usize>().ok().and_then(|at| at.checked_sub(1));
    at.and_then(|at| items.get(at))
        .cloned()
        .ok_or_else(|| Error::NoColumn { column: place.into(), place: clause.into() })
}

/// The value of LIMIT or OFFSET. As in MySQL, it must be a number and not an expression.
pub fn bound(tree: &Option<Ast>, otherwise: u64, compiler: &mut Compiler<'_>) -> Result<u64, Error> {
    let Some(tree) = tree else { return Ok(otherwise) };
    let wrong = || Error::Syntax { why: format!("LIMIT is a number that is not negative, not {tree}") };
    if !matches!(tree, Ast::Value(_)) {
        return Err(wrong());
    }
    let datum = compiler.value(tree)?;
    let n = match datum {
        Datum::Int(n) => u64::try_from(n).ok(),
        Datum::Dec(n) => n.as_whole().and_then(|n| u64::try_from(n).ok()),
        _ => None,
    };
    n.ok_or_else(wrong)
}

/// The parts of a condition that must all be true.
pub(crate) fn ands(filter: Option<Expr>) -> Vec<Expr> {
    match filter {
        Some(Expr::And(parts)) => parts,
        other => other.into_iter().collect(),
    }
}

/// Replaces an ENUM or SET column by its numeric value, which determines the sort order.
pub(crate) fn by_member(expr: Expr, heads: &[ColumnHead]) -> Expr {
    let members = match &expr {
        Expr::Column(at) => heads.get(*at).and_then(|head| head.members.clone()),
        _ => None,
    };
    match members {
        Some(members) => as_number(expr, ColumnType::default(), Some(&members)),
        None => expr,
    }
}

pub(crate) fn has_aggregate(expr: &Expr) -> bool {
    let mut found = false;
    expr.visit(&mut |part| found |= matches!(part, Expr::Aggregate(_)));
    found
}

/// Minimum number of columns that a row needs so that `exprs` can be evaluated on it.
pub(crate) fn columns_in<'e>(exprs: impl Iterator<Item = &'e Expr>) -> usize {
    let mut most = 0;
    for expr in exprs {
        expr.visit(&mut |part| {
            if let Expr::Column(at) = part {
                most = most.max(at + 1);
            }
        });
    }
    most
}

/// Marks a column as used.
pub(crate) fn note_column(wanted: &mut Vec<bool>, part: &Expr) {
    if let Expr::Column(at) = part {
        if wanted.len() <= *at {
            wanted.resize(at + 1, false);
        }
        wanted[*at] = true;
    }
}

/// Returns whether every item is a plain column and no column appears twice.
pub(crate) fn plain(items: &[Expr]) -> bool {
    if let [only] = items {
        return matches!(only, Expr::Column(_));
    }
    let mut found = BTreeSet::new();
    items.iter().all(|item| matches!(item, Expr::Column(at) if found.insert(*at)))
}

/// Returns whether a scan of this key returns the rows in the requested order.
pub(crate) fn in_key_order(order: &[(Expr, Direction)], info: &TableInfo, index: Option<usize>) -> bool {
    if order.is_empty() {
        return true;
    }
    // If an index stores only a prefix of a column, it gives no usable order for that column or any later
    // column. A secondary index is sorted by its own columns, and then by the primary key.
    let parts = index.map_or(&[][..], |at| &info.def.indexes[at].parts);
    let sharp = parts.iter().take_while(|part| part.prefix == 0).map(|part| part.column);
    let all_sharp = parts.iter().all(|part| part.prefix == 0);
    let behind = info.def.primary.iter().copied().filter(|_| all_sharp);
    let key: Vec<usize> = sharp.chain(behind).collect();
    order.len() <= key.len()
        && order.iter().zip(&key).all(|((expr, direction), column)| {
            *direction == Direction::Up && matches!(expr, Expr::Column(at) if at == column)
        })
}

/// Replaces each subexpression that is a GROUP BY key with NULL.
fn without(expr: &Expr, keys: &[Expr]) -> Expr {
    let keys: Vec<String> = keys.iter().map(|key| format!("{key:?}")).collect();
    let mut expr = expr.clone();
    expr.change(&mut |part| {
        if keys.contains(&format!("{part:?}")) {
            *part = Expr::Const(Datum::Null);
        }
    });
    expr
}

/// Refuses a column that can have several values in a group (MySQL's ONLY_FULL_GROUP_BY).
pub(crate) fn full_group_by<'e>(
    shown: impl Iterator<Item = &'e Expr>,
    keys: &[Expr],
    levels: &[Level],
    heads: &[ColumnHead],
) -> Result<(), Error> {
    let columns: BTreeSet<usize> =
        keys.iter().filter_map(|key| if let Expr::Column(at) = key { Some(*at) } else { None }).collect();
    let keyed = |column: usize| columns.contains(&column);
    let texts: BTreeSet<String> = keys.iter().map(|key| format!("{key:?}")).collect();
    // If GROUP BY includes a table's primary key, each group contains only one row of that table.
    let one_row = |column: usize| {
        levels.iter().any(|level| match &level.from {
            From::Table(info) if (level.offset..level.offset + level.width).contains(&column) => {
                !info.hidden_key() && info.def.primary.iter().all(|part| keyed(level.offset + part))
            }
            _ => false,
        })
    };
    for expr in shown {
        if !texts.is_empty() && texts.contains(&format!("{expr:?}")) {
            continue;
        }
        let stray = |expr: &Expr| {
            let mut stray = None;
            expr.visit(&mut |part| {
                if let Expr::Column(at) = part
                    && !keyed(*at)
                    && !one_row(*at)
                {
                    stray = Some(*at);
                }
            });
            stray
        };
        if let Some(at) = stray(expr).and_then(|_| stray(&without(expr, keys))) {
            let name = &heads[at].name;
            let (code, rule) = match keys.is_empty() {
                true => (1140, "there is no GROUP BY, and an aggregate makes one row of all"),
                false => (1055, "it is neither in GROUP BY nor in an aggregate"),
            };
            let message =
                format!("Column '{name}' has no one value in a group: {rule} (sql_mode=only_full_group_by)");
            return Err(Error::Sql { code, state: "42000", message });
        }
    }
    Ok(())
}

/// Returns the tables of a query, each with its offset in the joined row, and all their columns. For a single
/// table without an alias, the columns of the table definition are used without copying.
#[allow(clippy::type_complexity)]
pub(crate) fn tables(
    tree: &SelectTree,
    place: Place<'_>,
) -> Result<(Vec<Level>, Option<Arc<TableInfo>>, Vec<ColumnHead>), Error> {
    let mut levels: Vec<Level> = Vec::new();
    let mut heads: Vec<ColumnHead> = Vec::new();
    let mut names: Vec<&str> = Vec::new();
    for joined in &tree.from {
        let (from, own, alias) = match &joined.factor {
            Factor::Table(table) if place.vars.is_information_schema(table) => {
                let heads = information_schema::heads(&table.name)
                    .ok_or_else(|| information_schema::unknown(&table.name))?;
                (
                    From::Given(place.list.map_or_else(Vec::new, |list| list(&table.name)).into()),
                    heads,
                    &table.alias,
                )
            }
            Factor::Table(table) => {
                let find = place.tables.expect("a query with tables is planned where there are some");
                let info = find(table)?;
                if info.is_view() {
                    let union = view::expanded(&info, place)?;
                    let heads = union.heads().to_vec();
                    (From::Derived(Box::new(union), None), heads, &table.alias)
                } else if tree.from.len() == 1 && table.alias == info.name() {
                    let level = Level::new(From::Table(Arc::clone(&info)), 0, info.heads.len(), false, None);
                    return Ok((vec![level], Some(info), Vec::new()));
                } else {
                    (From::Table(Arc::clone(&info)), info.heads.clone(), &table.alias)
                }
            }
            Factor::Derived { parts, alias, columns, lateral } => {
                let outer = place.outer.filter(|_| *lateral);
                let union = Union::new(parts, columns, Place { outer, ..place })?;
                let heads = union.heads().to_vec();
                (From::Derived(Box::new(union), None), heads, alias)
            }
        };
        if names.contains(&alias.as_str()) {
            let message = format!("Not unique table/alias: '{alias}'");
            return Err(Error::Sql { code: 1066, state: "42000", message });
        }
        names.push(alias);
        levels.push(Level::new(from, heads.len(), own.len(), joined.outer, None));
        heads.extend(own.into_iter().map(|head| ColumnHead { table: alias.clone(), ..head }));
    }
    Ok((levels, None, heads))
}

/// Positions of the case-insensitive columns. These are all information_schema columns that do not hold
/// database or table names.
pub(crate) fn caseless(levels: &[Level], heads: &[ColumnHead]) -> Vec<usize> {
    let given = levels.iter().filter(|level| matches!(level.from, From::Given(_)));
    let exact = |at: &usize| ["TABLE_SCHEMA", "TABLE_NAME"].contains(&&*heads[*at].name.to_ascii_uppercase());
    given.flat_map(|level| level.offset..level.offset + level.width).filter(|at| !exact(at)).collect()
}

/// Describes the columns that USING clauses merge.
#[derive(Default)]
pub(crate) struct Merged {
    /// Positions of the columns that USING merges with a column of an earlier table. `SELECT *` does not show them.
    pub(crate) later: Vec<usize>,
    /// The equality conditions for the merged columns, each with the position of its table.
    pub(crate) on: Vec<(usize, Expr)>,
}

/// Positions of all columns in the order that `SELECT *` shows them: first the columns merged by USING, then
/// the other columns, table by table.
pub(crate) fn shown(tree: &SelectTree, levels: &[Level], merged: &Merged) -> Vec<usize> {
    let mut all: Vec<usize> = Vec::new();
    for (at, (joined, level)) in tree.from.iter().zip(levels).enumerate() {
        let own = level.offset..level.offset + level.width;
        let on = merged.on.iter().find(|(of, _)| *of == at);
        let mut one = Vec::new();
        if let Some((_, Expr::And(pairs))) = on {
            for pair in pairs {
                if let Expr::Compare(_, pair) = pair
                    && let [Expr::Column(first), Expr::Column(_)] = **pair
                {
                    one.push(first);
                }
            }
        }
        one.sort_by_key(|place| all.iter().position(|other| other == place));
        let rest = |place: &usize| !one.contains(place) && !merged.later.contains(place);
        let (before, own): (Vec<_>, Vec<_>) =
            (all.iter().copied().filter(rest).collect(), own.filter(rest).collect());
        // With USING, a RIGHT JOIN shows the columns of its right side first.
        let (first, second) = if joined.turned && one.is_empty() { (own, before) } else { (before, own) };
        all = one.into_iter().chain(first).chain(second).collect();
    }
    all
}

pub(crate) fn merged(tree: &SelectTree, levels: &[Level], heads: &[ColumnHead]) -> Result<Merged, Error> {
    let mut merged = Merged::default();
    for (at, (joined, level)) in tree.from.iter().zip(levels).enumerate() {
        let mut equal = Vec::new();
        for name in &joined.using {
            let named = |place: &usize| heads[*place].name.eq_ignore_ascii_case(name);
            let before = (0..level.offset).filter(|place| !merged.later.contains(place)).find(named);
            let own = (level.offset..level.offset + level.width).find(named);
            let (Some(before), Some(own)) = (before, own) else {
                return Err(Error::NoColumn { column: name.clone(), place: "from clause".into() });
            };
            merged.later.push(own);
            let pair = Box::new([Expr::Column(before), Expr::Column(own)]);
            equal.push(Expr::Compare(Comparison::Eq, pair));
        }
        if !equal.is_empty() {
            merged.on.push((at, Expr::And(equal)));
        }
    }
    Ok(merged)
}
