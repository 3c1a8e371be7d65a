//! Access paths: the key through which a table is read, and the conditions that narrow the read.
//!
//! With `FOR UPDATE` or SERIALIZABLE, every key that is read is also certified. So a narrow path also avoids conflicts.
//! Not here: the keys themselves, which depend on the values of a run (`spans`).

use crate::bind::tree::Table;
use crate::expr::{ColumnId, Expr, Op, SortKey};
use crate::function::operators::Comparison;
use crate::plan::graph::{Condition, Mask};
use crate::plan::{Planner, estimate};
use plait_store::{Collation, IndexPart, TableInfo};
use std::sync::Arc;

/// Maximum number of alternatives of an OR that are each read through their own key.
const BRANCHES_MAX: usize = 512;

/// What a condition says about one column.
#[derive(Debug)]
pub struct Restriction {
    pub column: ColumnId,
    pub how: How,
    pub operands: Vec<Expr>,
    /// The leaves that the operands read.
    pub needs: Mask,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum How {
    /// The column equals one of the operands. With `null`, NULL equals NULL.
    Among {
        null: bool,
    },
    /// The column is above, or below, the operand. With `equal`, it may be the same.
    Above {
        equal: bool,
    },
    Below {
        equal: bool,
    },
    /// The operand is a pattern of LIKE with this escape character.
    Like(Option<char>),
    /// The operand is the text of the full-text search with this number.
    Words(usize),
}

/// How a table is read.
#[derive(Debug, Clone)]
pub enum Access {
    Key {
        path: Path,
        backwards: bool,
    },
    /// The rows of several paths, each row once.
    Union(Vec<Path>),
    /// The rows that a full-text key has for the words of a search.
    Words(Arc<Restriction>),
}

/// A part of one key.
#[derive(Debug, Default, Clone)]
pub struct Path {
    /// The position of a secondary key; `None` means the primary key.
    pub index: Option<usize>,
    /// The values of the key's first columns.
    pub equal: Vec<Arc<Restriction>>,
    /// The bounds of the next column.
    pub bounds: Vec<Arc<Restriction>>,
}

/// An access path with its estimates for one run.
#[derive(Debug, Clone)]
pub struct Choice {
    pub access: Access,
    pub rows: f64,
    pub cost: f64,
    /// True if it returns the rows in the order that was asked for.
    pub sorted: bool,
}

impl Path {
    pub fn parts<'i>(&self, info: &'i TableInfo) -> &'i [IndexPart] {
        self.index.map_or(&info.primary, |at| &info.def.indexes[at].parts)
    }

    pub fn is_whole(&self) -> bool {
        self.equal.is_empty() && self.bounds.is_empty()
    }

    pub fn restrictions(&self) -> impl Iterator<Item = &Arc<Restriction>> {
        self.equal.iter().chain(&self.bounds)
    }

    /// Returns whether each value of `equal` finds one row at most.
    pub fn is_unique(&self, info: &TableInfo) -> bool {
        let unique = self.index.is_none_or(|at| info.def.indexes[at].unique);
        let complete = !self.equal.is_empty() && self.equal.len() == self.parts(info).len();
        unique && complete && self.equal.iter().all(|it| it.how == How::Among { null: false })
    }

    /// The direction in which the path gives this order: `Some(true)` means backwards. `first` is the table's first
    /// column.
    fn gives(&self, order: &[SortKey], info: &TableInfo, first: ColumnId) -> Option<bool> {
        let single = |it: &&Arc<Restriction>| it.operands.len() == 1;
        let parts = self.parts(info);
        let whole = self.equal.iter().zip(parts).filter(|(it, part)| single(it) && part.prefix == 0);
        // A text is the same in all rows only if it is compared as a text; see `spans`.
        let fixed: Vec<ColumnId> =
            whole.map(|(it, _)| it).filter(|it| it.is_sharp(info, first)).map(|it| it.column).collect();
        // The entries of a secondary key end with the primary key.
        let behind = if self.index.is_some() { &info.primary[..] } else { &[] };
        let mut key = parts.iter().chain(behind).filter(|part| !fixed.contains(&(first + part.column)));
        let mut backwards = None;
        for SortKey { expr, descending } in order {
            let id = expr.as_column().filter(|id| (first..first + info.heads.len()).contains(id))?;
            if fixed.contains(&id) {
                continue;
            }
            match key.next() {
                None if !info.hidden_key() => break,
                Some(part) if first + part.column == id && part.prefix == 0 => {}
                _ => return None,
            }
            if *backwards.get_or_insert(*descending) != *descending {
                return None;
            }
        }
        Some(backwards.unwrap_or(false))
    }
}

impl Access {
    pub fn paths(&self) -> &[Path] {
        match self {
            Access::Key { path, .. } => std::slice::from_ref(path),
            Access::Union(paths) => paths,
            Access::Words(_) => &[],
        }
    }

    pub fn is_whole(&self) -> bool {
        matches!(self, Access::Key { path, .. } if path.is_whole())
    }

    pub fn uses(&self, condition: &Condition) -> bool {
        let own = |it: &Arc<Restriction>| {
            condition
                .restrictions
                .iter()
                .chain(condition.branches.iter().flatten())
                .any(|other| Arc::ptr_eq(it, other))
        };
        matches!(self, Access::Words(words) if own(words))
            || self.paths().iter().flat_map(Path::restrictions).any(own)
    }
}

impl Restriction {
    /// Returns whether only one value of the column can equal an operand. Several integers can equal one double.
    fn is_sharp(&self, info: &TableInfo, first: ColumnId) -> bool {
        use plait_store::ColumnType::{Decimal, Double, Float, Int, UInt};
        let coarse = |kind| matches!(kind, Decimal { .. } | Int { bits: 64 } | UInt { bits: 64 });
        !coarse(info.heads[self.column - first].kind)
            || self.operands.iter().all(|it| !matches!(it.ty.kind, Double | Float))
    }
}

/// What a condition says about single columns, and for an OR what each alternative says.
pub fn restrictions(
    condition: &Expr,
    needs: &dyn Fn(&Expr) -> Mask,
) -> (Vec<Arc<Restriction>>, Vec<Vec<Arc<Restriction>>>) {
    let shared = |list: Vec<Restriction>| list.into_iter().map(Arc::new).collect::<Vec<_>>();
    if !matches!(condition.op, Op::Or) {
        return (shared(found(condition, needs)), Vec::new());
    }
    let branches: Vec<Vec<Restriction>> = condition.args.iter().map(|arg| found(arg, needs)).collect();
    // Alternatives for one column are a list of its values.
    let among = |column| move |it: &&Restriction| it.column == column && it.how == How::Among { null: false };
    let listed = |first: &Restriction| {
        let each = branches
            .iter()
            .map(|branch| branch.iter().find(among(first.column)))
            .collect::<Option<Vec<_>>>()?;
        let operands = each.iter().flat_map(|it| it.operands.iter().cloned()).collect();
        let needs = each.iter().fold(0, |needs, it| needs | it.needs);
        Some(Restriction { column: first.column, how: How::Among { null: false }, operands, needs })
    };
    let lists = shared(branches[0].iter().filter_map(listed).collect());
    let usable = branches.len() <= BRANCHES_MAX && branches.iter().all(|branch| !branch.is_empty());
    (lists, if usable { branches.into_iter().map(shared).collect() } else { Vec::new() })
}

fn found(condition: &Expr, needs: &dyn Fn(&Expr) -> Mask) -> Vec<Restriction> {
    let args = &condition.args[..];
    let one = |own: &Expr, how: How, operands: &[Expr], collation: Option<Collation>| {
        let column = own.as_column()?;
        // The key must order the column's values as the comparison does. Equal bytes are equal in any collation.
        let bytes = collation == Some(Collation::BINARY) && matches!(how, How::Among { .. });
        let ordered = collation.is_none_or(|collation| collation == own.ty.collation) || bytes;
        let fits = own.ty.is_number() || (ordered && operands.iter().all(|it| !it.ty.is_number()));
        let needed = operands.iter().fold(0, |all, it| all | needs(it));
        let apart = needs(own) & needed & !super::graph::OUTSIDE == 0;
        (fits && apart).then(|| Restriction { column, how, operands: operands.to_vec(), needs: needed })
    };
    let among = How::Among { null: false };
    match condition.op {
        Op::And => return args.iter().flat_map(|arg| found(arg, needs)).collect(),
        Op::Compare(Comparison::More, _) if matches!(args[0].op, Op::Match(_)) => {
            let positive =
                args[1].as_constant().and_then(|it| it.to_number()).is_some_and(|(n, _)| n.to_f64() >= 0.0);
            return if positive { found(&args[0], needs) } else { Vec::new() };
        }
        Op::Compare(how, collation) => {
            let (above, equal) = match how {
                Comparison::NotEq => return Vec::new(),
                Comparison::Eq | Comparison::Same => (None, true),
                Comparison::More | Comparison::MoreEq => (Some(true), how == Comparison::MoreEq),
                Comparison::Less | Comparison::LessEq => (Some(false), how == Comparison::LessEq),
            };
            let side = |at: usize| match above.map(|above| above == (at == 0)) {
                None => How::Among { null: how == Comparison::Same },
                Some(true) => How::Above { equal },
                Some(false) => How::Below { equal },
            };
            [
                one(&args[0], side(0), &args[1..], Some(collation)),
                one(&args[1], side(1), &args[..1], Some(collation)),
            ]
        }
        Op::In(collation) => [one(&args[0], among, &args[1..], Some(collation)), None],
        Op::InList(_, equality) => [one(&args[0], among, &args[1..], Some(equality.collation())), None],
        Op::IsNull => [one(&args[0], How::Among { null: true }, &[Expr::null()], None), None],
        Op::Between(collation) => [
            one(&args[0], How::Above { equal: true }, &args[1..2], Some(collation)),
            one(&args[0], How::Below { equal: true }, &args[2..], Some(collation)),
        ],
        Op::Like(escape, collation) if args[0].ty.is_text() || args[0].ty.is_bytes() => {
            let open = args[1]
                .as_constant()
                .and_then(|it| it.to_text())
                .is_some_and(|it| it.starts_with(['%', '_']));
            [one(&args[0], How::Like(escape), &args[1..], Some(collation)).filter(|_| !open), None]
        }
        Op::Match(search) => [one(&args[1], How::Words(search), &args[..1], None), None],
        _ => [None, None],
    }
    .into_iter()
    .flatten()
    .collect()
}

/// A table for which a path is sought.
#[derive(Clone, Copy)]
pub struct Sought<'a> {
    pub table: &'a Table,
    pub first: ColumnId,
    /// The leaves whose rows are known when it is read.
    pub known: Mask,
    pub order: &'a [SortKey],
    /// True if only a path with that order will do.
    pub ordered: bool,
}

impl Planner<'_, '_> {
    /// The cheapest way to read the rows that meet these conditions. `None` if no path has the order that it must have.
    pub(super) fn access(&mut self, sought: Sought<'_>, conditions: &[&Condition]) -> Option<Choice> {
        let columns = sought.first..sought.first + sought.table.info.heads.len();
        let usable = |it: &&Arc<Restriction>| columns.contains(&it.column) && it.needs & !sought.known == 0;
        let own: Vec<_> = conditions.iter().flat_map(|it| &it.restrictions).filter(usable).collect();
        let mut best = self.best_path(sought, &own);
        if sought.ordered {
            return best;
        }
        let mut offer = |other: Choice| {
            if best.as_ref().is_none_or(|best| other.total() < best.total()) {
                best = Some(other);
            }
        };
        for condition in conditions.iter().filter(|it| !it.branches.is_empty()) {
            let (mut paths, mut rows, mut cost) = (Vec::new(), 0.0, 0.0);
            for branch in &condition.branches {
                let all: Vec<_> = branch.iter().filter(usable).chain(own.iter().copied()).collect();
                let choice =
                    self.best_path(Sought { order: &[], ..sought }, &all).filter(|it| !it.access.is_whole());
                let Some(Choice { access: Access::Key { path, .. }, rows: more, cost: dearer, .. }) = choice
                else {
                    break;
                };
                (rows, cost) = (rows + more, cost + dearer + more * estimate::HASH_ROW);
                paths.push(path);
            }
            if paths.len() == condition.branches.len() {
                offer(Choice { access: Access::Union(paths), rows, cost, sorted: sought.order.is_empty() });
            }
        }
        if let Some(words) = own.iter().find(|it| matches!(it.how, How::Words(_))) {
            let rows = self.rows_of(sought.table).sqrt();
            let access = Access::Words(Arc::clone(words));
            offer(Choice { access, rows, cost: estimate::SEEK + rows * estimate::INDEX_ROW, sorted: false });
        }
        best
    }

    fn best_path(&mut self, sought: Sought<'_>, own: &[&Arc<Restriction>]) -> Option<Choice> {
        let info = &sought.table.info;
        let indexes = info.def.indexes.iter().enumerate().filter(|(_, index)| !index.fulltext && self.clever);
        let keys: Vec<_> = [None].into_iter().chain(indexes.map(|(at, _)| Some(at))).collect();
        let mut best: Option<Choice> = None;
        for index in keys {
            let path = path_of(index, info, sought.first, own);
            let backwards = path.gives(sought.order, info, sought.first).filter(|_| self.clever);
            if if sought.ordered { backwards.is_none() } else { index.is_some() && path.is_whole() } {
                continue;
            }
            let (rows, seeks) = self.estimate(sought.table, sought.first, &path);
            let cost =
                seeks * estimate::SEEK + rows * if index.is_some() { estimate::INDEX_ROW } else { 1.0 };
            let one_row = path.is_unique(info) && seeks <= 1.0;
            let access = Access::Key { path, backwards: backwards == Some(true) && !one_row };
            let choice = Choice { access, rows, cost, sorted: backwards.is_some() };
            if one_row {
                return Some(choice);
            }
            // Of two paths that cost the same, the one with more conditions stays the better one when the table grows.
            let worth = |it: &Choice| {
                it.total() - it.access.paths()[0].restrictions().count() as f64 * estimate::INDEX_ROW
            };
            if best.as_ref().is_none_or(|best| worth(&choice) < worth(best)) {
                best = Some(choice);
            }
        }
        best
    }
}

impl Choice {
    /// The cost that is not saved when the query stops early.
    pub fn setup(&self) -> f64 {
        if self.access.is_whole() { estimate::WHOLE_TABLE } else { 0.0 }
    }

    pub fn total(&self) -> f64 {
        self.cost + self.setup()
    }
}

/// The narrowest path through one key.
fn path_of(index: Option<usize>, info: &TableInfo, first: ColumnId, own: &[&Arc<Restriction>]) -> Path {
    let mut path = Path { index, ..Path::default() };
    let mut seeks = 1;
    for part in path.parts(info) {
        let on = || own.iter().copied().filter(|it| it.column == first + part.column);
        let among = on().filter(|it| matches!(it.how, How::Among { .. })).min_by_key(|it| it.operands.len());
        // Several lists multiply the number of seeks.
        match among.filter(|it| seeks == 1 || seeks * it.operands.len() <= super::spans::SPANS_MAX) {
            Some(among) => {
                seeks *= among.operands.len();
                path.equal.push(Arc::clone(among));
            }
            None => {
                path.bounds =
                    on().filter(|it| !matches!(it.how, How::Among { .. } | How::Words(_))).cloned().collect();
                break;
            }
        }
    }
    path
}
