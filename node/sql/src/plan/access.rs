//! Access paths: the key through which a table is read, and the conditions that narrow the read.
//!
//! With `FOR UPDATE` or SERIALIZABLE, every key that is read is also certified. So a narrow path also avoids conflicts.
//! Not here: choosing a path (`choice`), and the keys themselves, which depend on the values of a run (`spans`).

use crate::expr::{ColumnId, Expr, Op};
use crate::function::operators::Comparison;
use crate::plan::graph::Mask;
use crate::plan::spans::SPANS_MAX;
use plait_store::{Collation, IndexPart, Starts, TableInfo};
use std::sync::Arc;

/// An AND of several ORs is multiplied out up to this number of alternatives. Further ORs narrow nothing.
const PRODUCT_MAX: usize = 64;
/// Maximum number of restrictions that are kept of one alternative.
const BRANCH_MAX: usize = 32;

/// Restrictions that all hold.
pub type Branch = Vec<Arc<Restriction>>;

/// What a condition says about one column.
#[derive(Debug)]
pub struct Restriction {
    pub column: ColumnId,
    pub how: How,
    pub operands: Vec<Expr>,
    /// The leaves that the operands read.
    pub needs: Mask,
    /// The [number](super::graph::Condition::number) of the condition.
    pub source: usize,
    /// True if it comes from `<>` or IS NOT NULL, which hold for most rows.
    pub excludes: bool,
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
    /// The column is not NULL. There is no operand.
    Present,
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
    /// True if the key's first column has no restriction, and the path is read for each of its values (a skip scan).
    pub skips: bool,
    /// The values of the key's first columns, or of those behind the skipped one.
    pub equal: Vec<Arc<Restriction>>,
    /// The bounds of the next column.
    pub bounds: Vec<Arc<Restriction>>,
    /// For each OR that narrows the read further, the paths of its alternatives. Each of them includes what `equal` and
    /// `bounds` say.
    pub any: Vec<Arc<[Path]>>,
    /// True if a key with another first column could narrow the read too, so that another planner might choose that.
    pub has_rival: bool,
}

impl Path {
    /// The columns with which the key was defined.
    pub fn declared<'i>(&self, info: &'i TableInfo) -> &'i [IndexPart] {
        self.index.map_or(&info.primary, |at| &info.def.indexes[at].parts)
    }

    /// The columns of the key's entries. Those of a secondary key end with the primary key.
    pub fn parts<'i>(&self, info: &'i TableInfo) -> impl Iterator<Item = &'i IndexPart> + use<'i> {
        self.declared(info).iter().chain(if self.index.is_some() { &info.primary[..] } else { &[] })
    }

    /// The columns to which `equal` and then `bounds` belong.
    pub fn restricted<'i>(&self, info: &'i TableInfo) -> impl Iterator<Item = &'i IndexPart> + use<'i> {
        self.parts(info).skip(self.skips.into())
    }

    /// The number of the key's columns that narrow the read.
    pub fn width(&self) -> usize {
        let own = usize::from(self.skips) + self.equal.len() + usize::from(!self.bounds.is_empty());
        self.alternatives().map(Path::width).fold(own, usize::max)
    }

    pub fn is_whole(&self) -> bool {
        self.equal.is_empty() && self.bounds.is_empty() && self.any.is_empty()
    }

    /// The number of combinations of the values in `equal`.
    pub fn seeks(&self) -> usize {
        self.equal.iter().map(|it| it.operands.len()).product()
    }

    fn alternatives(&self) -> impl Iterator<Item = &Path> {
        self.any.iter().flat_map(|paths| paths.iter())
    }

    pub fn restrictions(&self) -> impl Iterator<Item = &Arc<Restriction>> {
        [self].into_iter().chain(self.alternatives()).flat_map(|path| path.equal.iter().chain(&path.bounds))
    }

    /// Returns whether the condition with this number narrows the read.
    pub fn uses(&self, source: usize) -> bool {
        // All alternatives of an OR use it, so the first one tells.
        self.equal.iter().chain(&self.bounds).any(|it| it.source == source)
            || self.any.iter().any(|paths| paths[0].uses(source))
    }

    /// Returns whether each value of `equal` finds one row at most.
    pub fn is_unique(&self, info: &TableInfo) -> bool {
        let unique = self.index.is_none_or(|at| info.def.indexes[at].unique);
        let complete = !self.equal.is_empty() && !self.skips && self.equal.len() >= self.declared(info).len();
        unique && complete && self.equal.iter().all(|it| it.how == How::Among { null: false })
    }

    /// Adds those of the restrictions that the key can express. `first` is the table's first column.
    pub fn narrowed(mut self, info: &TableInfo, first: ColumnId, own: &[&Arc<Restriction>]) -> Path {
        let mut has_spellings = false;
        for part in self.restricted(info) {
            let starts = starts(info, part);
            if self.is_unique(info) || starts == Starts::Unknown {
                break;
            }
            let on = || own.iter().copied().filter(|it| it.column == first + part.column);
            let among =
                on().filter(|it| matches!(it.how, How::Among { .. })).min_by_key(|it| it.operands.len());
            // Several lists multiply the number of seeks. A list of primary keys is better read through that key.
            let most = match self.seeks() {
                _ if has_spellings || self.width() >= self.declared(info).len() => 1,
                1 => usize::MAX,
                seeks => (SPANS_MAX / seeks).max(1),
            };
            match among.filter(|it| it.operands.len() <= most) {
                Some(among) => self.equal.push(Arc::clone(among)),
                None => {
                    self.bounds = on()
                        .filter(|it| !matches!(it.how, How::Among { .. } | How::Words(_)))
                        .cloned()
                        .collect();
                    break;
                }
            }
            has_spellings |= starts == Starts::Listed;
        }
        self
    }
}

/// Tells whether equal values have equal entries in a part of a key.
#[inline]
pub fn starts(info: &TableInfo, part: &IndexPart) -> Starts {
    if part.prefix == 0 { Starts::Equal } else { info.def.columns[part.column].order().starts() }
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

    /// Returns whether the condition with this number narrows the read.
    pub fn uses(&self, source: usize) -> bool {
        matches!(self, Access::Words(words) if words.source == source)
            || self.paths().first().is_some_and(|path| path.uses(source))
    }
}

impl Restriction {
    /// Returns whether only one value of the column can equal an operand. Several integers can equal one double.
    pub fn is_sharp(&self, info: &TableInfo, first: ColumnId) -> bool {
        use plait_store::ColumnType::{Decimal, Double, Float, Int, UInt};
        let coarse = |kind| matches!(kind, Decimal { .. } | Int { bits: 64 } | UInt { bits: 64 });
        !coarse(info.heads[self.column - first].kind)
            || self.operands.iter().all(|it| !matches!(it.ty.kind, Double | Float))
    }
}

/// What a condition says about single columns. If it has alternatives, also what each of them says. `source` is its number.
pub fn restrictions(condition: &Expr, source: usize, needs: &dyn Fn(&Expr) -> Mask) -> (Branch, Vec<Branch>) {
    let mut branches = alternatives(condition, source, needs);
    if branches.len() == 1 {
        return (branches.remove(0), Vec::new());
    }
    // Alternatives for one column are a list of its values.
    let listed = |first: &Arc<Restriction>| {
        let among =
            |it: &&Arc<Restriction>| it.column == first.column && it.how == How::Among { null: false };
        let each = branches.iter().map(|branch| branch.iter().find(among)).collect::<Option<Vec<_>>>()?;
        let operands = each.iter().flat_map(|it| it.operands.iter().cloned()).collect();
        let needs = each.iter().fold(0, |needs, it| needs | it.needs);
        Some(Arc::new(Restriction { operands, needs, ..*each[0].as_ref() }))
    };
    let lists: Branch = branches[0].iter().filter_map(listed).collect();
    let says_more = branches.iter().any(|branch| branch.len() > 1) || lists.is_empty();
    if !says_more || branches.len() > SPANS_MAX {
        branches.clear();
    }
    (lists, branches)
}

/// Branches of which at least one holds for each row that the condition selects. One empty branch says nothing.
fn alternatives(condition: &Expr, source: usize, needs: &dyn Fn(&Expr) -> Mask) -> Vec<Branch> {
    let mut all = vec![Vec::new()];
    match condition.op {
        Op::Or => {
            all.clear();
            for arg in &condition.args {
                let more = alternatives(arg, source, needs);
                if more[0].is_empty() {
                    return more;
                }
                all.extend(more);
            }
        }
        Op::And => {
            for arg in &condition.args {
                let more = alternatives(arg, source, needs);
                let small = all.len().max(more.len()) <= PRODUCT_MAX;
                if small && !more[0].is_empty() && all.len() * more.len() <= PRODUCT_MAX {
                    let both = |a: &Branch, b: &Branch| a.iter().chain(b).take(BRANCH_MAX).cloned().collect();
                    all = all.iter().flat_map(|a| more.iter().map(move |b| both(a, b))).collect();
                }
            }
        }
        _ => {
            let each = found(condition, needs).into_iter().map(|it| Arc::new(Restriction { source, ..it }));
            all[0].extend(each);
            // `a <> b` is `a < b OR a > b`.
            if matches!(condition.op, Op::Compare(Comparison::NotEq, _)) && !all[0].is_empty() {
                all = all[0].iter().map(|it| vec![Arc::clone(it)]).collect();
            }
        }
    }
    all
}

fn found(condition: &Expr, needs: &dyn Fn(&Expr) -> Mask) -> Vec<Restriction> {
    let args = &condition.args[..];
    let excludes = matches!(condition.op, Op::Not | Op::Compare(Comparison::NotEq, _));
    let one = |own: &Expr, how: How, operands: &[Expr], collation: Option<Collation>| {
        let column = own.as_column()?;
        // The key must order the column's values as the comparison does. Equal bytes are equal in any collation.
        let bytes = collation == Some(Collation::BINARY) && matches!(how, How::Among { .. });
        let ordered = collation.is_none_or(|collation| collation == own.ty.collation) || bytes;
        let fits = own.ty.is_number() || (ordered && operands.iter().all(|it| !it.ty.is_number()));
        let needed = operands.iter().fold(0, |all, it| all | needs(it));
        let apart = needs(own) & needed & !super::graph::OUTSIDE == 0;
        (fits && apart).then(|| Restriction {
            column,
            how,
            operands: operands.to_vec(),
            needs: needed,
            source: 0,
            excludes,
        })
    };
    let among = How::Among { null: false };
    match condition.op {
        Op::Compare(Comparison::More, _) if matches!(args[0].op, Op::Match(_)) => {
            let positive =
                args[1].as_constant().and_then(|it| it.to_number()).is_some_and(|(n, _)| n.to_f64() >= 0.0);
            return if positive { found(&args[0], needs) } else { Vec::new() };
        }
        Op::Compare(Comparison::NotEq, collation) => {
            [How::Below { equal: false }, How::Above { equal: false }]
                .map(|how| one(&args[0], how, &args[1..], Some(collation)))
        }
        Op::Not if matches!(args[0].op, Op::IsNull) => [one(&args[0].args[0], How::Present, &[], None), None],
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
