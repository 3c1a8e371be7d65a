//! Typed expressions: what the binder makes of a parsed expression.
//!
//! Every expression knows its type and collation. Names have become column ids, and conversions that MySQL makes
//! silently have become operators. The logic has three values: NULL means *unknown*, and only a true condition selects
//! a row.
//! Not here: making expressions (`bind`), and evaluating them (`execute::eval`).

pub(crate) mod equality;
mod types;
pub(crate) mod virtuals;

pub use types::{Rounding, Strength, Type};

use crate::function::Call;
use crate::function::cast::Target;
use crate::function::operators::{Arith, Bits, Comparison};
use equality::Equality;
use plait_store::{Collation, Column, Datum, Members, Zone};
use std::sync::Arc;
use virtuals::LocalColumn;

/// The number of a value in the row on which a statement works. Each column of each table has one, and so has each
/// parameter, aggregate and other intermediate result. The number does not depend on the order of the joins.
pub type ColumnId = usize;

/// An operator with its operands.
#[derive(Debug, Clone)]
pub struct Expr {
    pub op: Op,
    pub args: Vec<Expr>,
    pub ty: Type,
}

#[derive(Debug, Clone)]
pub enum Op {
    Const(Datum<'static>),
    /// A literal such as `0x10`: bytes, which are this number where a number is expected.
    Hex(Datum<'static>, u64),
    Column(ColumnId),
    And,
    Or,
    Xor,
    Not,
    Compare(Comparison, Collation),
    /// Compares two floating-point numbers. They are equal if they differ by less than half a unit of this decimal place.
    CompareAtScale(Comparison, u8),
    Arith(Arith),
    Bits(Bits),
    Negate,
    Invert,
    /// Refuses a result that is not unsigned. Holds the expression's text, for the error.
    Unsigned(Arc<str>),
    IsNull,
    /// `IS TRUE`, `IS FALSE`: never NULL.
    Is(bool),
    /// True if the first operand equals one of the others.
    In(Collation),
    Between(Collation),
    /// LIKE, with its escape character.
    Like(Option<char>, Collation),
    /// The operands are pairs of WHEN and THEN, and then ELSE. With a collation, the value to compare comes first.
    Case(Option<Collation>),
    /// The first operand that is not NULL. Later ones are not evaluated.
    Coalesce,
    /// Evaluates each operand once, in their order, and has the value of the last. Later ones read earlier ones by `Earlier`.
    Sequence,
    /// The value of the operand with this number in the innermost `Sequence`.
    Earlier(usize),
    /// Evaluates its operand as version 1 of the rules does; see [`Checks::first_rules`](crate::function::Checks).
    FirstRules,
    /// The number of an ENUM's member, or the bits of a SET's members.
    Member(Arc<Members>),
    Cast(Target),
    /// Converts a value as an INSERT into this column would.
    Fit(Arc<Column>),
    /// Converts a TIMESTAMP, which is always in UTC, to a DATETIME in this zone.
    Zoned(Zone),
    /// Computes a VIRTUAL column in the session's time zone. The operands are the stored values that it needs.
    LocalColumn(Arc<LocalColumn>),
    Call(Call),
    /// `@name`, in a statement that may change it.
    Variable(Arc<str>),
    /// `@name := value`.
    Assign(Arc<str>),
    /// Like `In`, for a long list that is the same for all rows. It is hashed once, and kept under this number.
    InList(usize, Equality),
    /// The subquery with this number. The operands are the values that IN looks for, and then the values that the
    /// subquery takes from the queries around it.
    Subquery(usize),
    /// A call of the stored function with this number.
    Stored(usize),
    /// MATCH, with the number of its search. The operands are the text to look for, the columns, and the primary key.
    Match(usize),
}

/// A value to sort by.
#[derive(Debug, Clone)]
pub struct SortKey {
    pub expr: Expr,
    pub descending: bool,
}

impl Op {
    /// Returns whether two operators do the same.
    pub fn same(&self, other: &Op) -> bool {
        match (self, other) {
            (Op::Column(a), Op::Column(b)) => a == b,
            (Op::Call(a), Op::Call(b)) => {
                std::ptr::eq(a.function, b.function) && a.rounds_json == b.rounds_json
            }
            (Op::Compare(a, x), Op::Compare(b, y)) => (a, x) == (b, y),
            (Op::Arith(a), Op::Arith(b)) => a == b,
            (Op::Const(Datum::Int(a)), Op::Const(Datum::Int(b))) => a == b,
            (Op::Unsigned(_), Op::Unsigned(_)) | (Op::Zoned(_), Op::Zoned(_)) => true,
            (Op::LocalColumn(a), Op::LocalColumn(b)) => a.at == b.at && Arc::ptr_eq(&a.formulas, &b.formulas),
            (Op::InList(_, a), Op::InList(_, b)) => a == b,
            (a, b) => {
                std::mem::discriminant(a) == std::mem::discriminant(b) && format!("{a:?}") == format!("{b:?}")
            }
        }
    }
}

impl Expr {
    pub fn new(op: Op, args: Vec<Expr>, ty: Type) -> Expr {
        Expr { op, args, ty }
    }

    pub fn column(id: ColumnId, ty: Type) -> Expr {
        Expr::new(Op::Column(id), Vec::new(), ty)
    }

    pub fn constant(datum: Datum<'static>) -> Expr {
        let ty = Type::of_datum(&datum);
        Expr::new(Op::Const(datum), Vec::new(), ty)
    }

    pub fn null() -> Expr {
        Expr::constant(Datum::Null)
    }

    pub fn int(n: i64) -> Expr {
        Expr::constant(Datum::Int(n))
    }

    /// A condition: true, false, or NULL if an operand can be NULL.
    pub fn test(op: Op, args: Vec<Expr>) -> Expr {
        let total = matches!(
            op,
            Op::IsNull
                | Op::Is(_)
                | Op::Compare(Comparison::Same, _)
                | Op::CompareAtScale(Comparison::Same, _)
        );
        let nullable = !total && args.iter().any(|arg| arg.ty.nullable);
        Expr::new(op, args, Type { nullable, ..Type::truth() })
    }

    pub fn negated(self, not: bool) -> Expr {
        if not { Expr::test(Op::Not, vec![self]) } else { self }
    }

    /// Moves the expression out, and leaves NULL in its place.
    pub fn take(&mut self) -> Expr {
        std::mem::replace(self, Expr::null())
    }

    pub fn as_column(&self) -> Option<ColumnId> {
        if let Op::Column(id) = self.op { Some(id) } else { None }
    }

    pub fn as_constant(&self) -> Option<&Datum<'static>> {
        if let Op::Const(datum) | Op::Hex(datum, _) = &self.op { Some(datum) } else { None }
    }

    /// Returns whether two expressions are the same in every part.
    pub fn same(&self, other: &Expr) -> bool {
        self.args.len() == other.args.len()
            && self.op.same(&other.op)
            && self.ty.collation == other.ty.collation
            && self.args.iter().zip(&other.args).all(|(a, b)| a.same(b))
    }

    /// Returns whether `test` holds for the expression or one of its parts.
    pub fn any(&self, test: &mut dyn FnMut(&Expr) -> bool) -> bool {
        test(self) || self.args.iter().any(|arg| arg.any(test))
    }

    /// Calls `each` for every column that the expression reads.
    pub fn columns(&self, each: &mut dyn FnMut(ColumnId)) {
        match self.op {
            Op::Column(id) => each(id),
            _ => self.args.iter().for_each(|arg| arg.columns(each)),
        }
    }

    /// Replaces each outermost part for which `with` returns another expression.
    pub fn replace(&mut self, with: &mut dyn FnMut(&Expr) -> Option<Expr>) {
        match with(self) {
            Some(other) => *self = other,
            None => self.args.iter_mut().for_each(|arg| arg.replace(with)),
        }
    }

    /// Returns whether evaluating needs more than the row: the session, the tables, or the statement's memory.
    pub fn reaches_out(&self) -> bool {
        self.any(&mut |part| {
            use Op::{Assign, InList, Match, Stored, Subquery, Variable};
            matches!(part.op, Variable(_) | Assign(_) | InList(..) | Subquery(_) | Stored(_) | Match(_))
        })
    }

    /// Returns whether two evaluations on one row may differ, or change something. The planner neither repeats nor
    /// moves such an expression.
    pub fn is_volatile(&self) -> bool {
        self.varies(false)
    }

    /// A part of a `Sequence` can't be moved out of it, so `Earlier` counts as volatile unless it is `enclosed` by one.
    fn varies(&self, enclosed: bool) -> bool {
        match &self.op {
            Op::Variable(_) | Op::Assign(_) | Op::Stored(_) => true,
            Op::Earlier(_) => !enclosed,
            Op::Call(call) if !call.function.pure => true,
            op => self.args.iter().any(|arg| arg.varies(enclosed || matches!(op, Op::Sequence))),
        }
    }

    pub fn calls_stored_function(&self) -> bool {
        self.any(&mut |part| matches!(part.op, Op::Stored(_)))
    }

    pub fn has_subquery(&self) -> bool {
        self.any(&mut |part| matches!(part.op, Op::Subquery(_)))
    }

    /// Adds the conditions that must all hold for this one to hold.
    pub fn conjuncts(self, all: &mut Vec<Expr>) {
        match self.op {
            Op::And => self.args.into_iter().for_each(|arg| arg.conjuncts(all)),
            _ => all.push(self),
        }
    }
}
