//! Converts operands to a common type. As in MySQL, the choice depends on their types, not on their values.
//!
//! A date is stored as text, an ENUM as the name of its member, and `0x10` as bytes. In arithmetic, all three
//! are treated as numbers. A text that is compared with a date is treated as a date. The conversion is chosen
//! when the statement is planned, because the stored values do not show their SQL type.
//! Invariant: the conversion depends only on types, so it is the same on each node.

use crate::expr::compile::Compiler;
use crate::expr::function::{BITS, MEMBER, MEMBERS, builtin};
use crate::expr::kind::{Kinds, wider};
use crate::expr::{Checks, Expr, Row, Target};
use plait_store::value::convert::now;
use plait_store::{Column, ColumnHead, ColumnType, Datum, Fit, Members, Moment, is_moment};

/// Returns whether values of this type are numbers.
pub fn is_number(kind: ColumnType) -> bool {
    use ColumnType::{Decimal, Double, Float, Int, UInt};
    matches!(kind, Int { .. } | UInt { .. } | Decimal { .. } | Double | Float)
}

/// Converts to a number: a date to its digits, an ENUM to the index of its member, and a SET to its bit mask.
pub fn as_number(expr: Expr, kind: ColumnType, members: Option<&Members>) -> Expr {
    match (expr, members) {
        (Expr::Call(function, mut args), _) if std::ptr::eq(function, &raw const BITS) => args.remove(1),
        (expr, Some(members)) => {
            let names = members.names.iter().map(|name| Expr::text(name.as_str()));
            let args = std::iter::once(expr).chain(names).collect();
            Expr::Call(if members.set { &MEMBERS } else { &MEMBER }, args)
        }
        (expr, None) if is_moment(kind) => Expr::Cast(Target::Digits(kind), Box::new(expr)),
        (expr, None) => expr,
    }
}

/// Evaluates an expression if it contains only constants and cannot fail. Otherwise returns `None`.
pub fn value_of(expr: &Expr) -> Option<Datum<'static>> {
    if let Expr::Const(datum) = expr {
        return Some(datum.clone());
    }
    let mut alone = true;
    expr.visit(&mut |part| {
        alone &= !matches!(
            part,
            Expr::Column(_) | Expr::Aggregate(_) | Expr::Outer(_) | Expr::Sub(..) | Expr::InSub(..)
        );
    });
    if !alone {
        return None;
    }
    let checks = Checks::default();
    let value = expr.eval(Row::EMPTY, &checks).ok()?.into_owned();
    // Do not treat `LAST_INSERT_ID(5)` as a constant: it has a side effect each time it is evaluated.
    let plain = checks.warnings.borrow().is_empty() && checks.insert_id.get().is_none();
    plain.then_some(value)
}

/// Returns whether values of this type have a date.
fn has_date(kind: ColumnType) -> bool {
    is_moment(kind) && kind != ColumnType::Time
}

/// Converts an expression for a comparison with dates or times of this type. A constant is converted at once.
pub fn compared(expr: &mut Expr, kind: ColumnType) {
    if let Some(datum) = value_of(expr) {
        let found = Moment::of(&datum, kind).filter(|(_, fit)| *fit == Fit::Whole);
        if let Some(text) = found.and_then(|(moment, _)| moment.compared(kind)) {
            *expr = Expr::text(text);
            return;
        }
        if datum.is_null() {
            *expr = Expr::Const(Datum::Null);
            return;
        }
    }
    let inner = std::mem::replace(expr, Expr::Const(Datum::Null));
    *expr = Expr::Cast(Target::Compared(kind), Box::new(inner));
}

impl Compiler<'_> {
    pub(crate) fn kinds(&self) -> Kinds<'_> {
        Kinds {
            heads: self.columns.map_or(&[], |columns| columns.heads),
            outer: self.outer.map_or(&[], |columns| columns.heads),
            aggregates: self.aggregates.as_deref().unwrap_or(&[]),
        }
    }

    /// Converts an expression for arithmetic.
    pub(crate) fn number(&self, expr: Expr) -> Expr {
        let kinds = self.kinds();
        let head = |heads: &'_ [ColumnHead], at: usize| heads.get(at).and_then(|head| head.members.clone());
        let members = match &expr {
            Expr::Column(at) => head(kinds.heads, *at),
            Expr::Outer(at) => head(kinds.outer, *at),
            _ => None,
        };
        let kind = kinds.of(&expr);
        as_number(expr, kind, members.as_deref())
    }

    /// Converts an expression that is used as a condition.
    pub(crate) fn truth(&self, expr: Expr) -> Expr {
        if matches!(expr, Expr::Column(_) | Expr::Call(..)) { self.number(expr) } else { expr }
    }

    /// `CAST(expr AS target)`.
    pub(crate) fn cast(&self, mut expr: Expr, mut target: Target) -> Expr {
        if let Target::Moment(kind) = target {
            self.date(&mut expr, kind);
        }
        let kind = self.kinds().of(&expr);
        let inner = match (target, kind) {
            // The fraction of the second is truncated.
            (
                Target::Signed | Target::Unsigned,
                ColumnType::DateTime { .. } | ColumnType::Timestamp { .. },
            ) => Expr::Cast(Target::Digits(ColumnType::DateTime { digits: 0 }), Box::new(expr)),
            (Target::Signed | Target::Unsigned | Target::Decimal { .. } | Target::Double, _) => {
                self.number(expr)
            }
            _ => expr,
        };
        if target == Target::Signed && matches!(self.kinds().of(&inner), ColumnType::UInt { .. }) {
            target = Target::SameBits;
        }
        Expr::Cast(target, Box::new(inner))
    }

    /// Converts an expression that is assigned to a column.
    pub(crate) fn given(&self, expr: Expr, column: &Column) -> Expr {
        if is_number(column.kind) { self.number(expr) } else { expr }
    }

    /// Converts the operands of a comparison. If any operand is a date or time, all become dates or times.
    /// Otherwise, if any operand is a number, all become numbers.
    pub(crate) fn alike(&self, parts: &mut [Expr]) {
        let kinds = self.kinds();
        // An index lookup needs an unconverted column. If two columns are compared, leave the column of the later
        // table in the join unconverted.
        let place = |part: &Expr| if let Expr::Column(at) = part { Some(*at) } else { None };
        let moments = parts.iter().filter(|part| is_moment(kinds.of(part)));
        let first = |part: &&Expr| (has_date(kinds.of(part)), place(part));
        if let Some(kind) = moments.max_by_key(first).map(|part| kinds.of(part)) {
            for part in parts {
                self.date(part, kind);
                if kinds.of(part) != kind || (place(part).is_none() && value_of(part).is_some()) {
                    compared(part, kind);
                }
            }
            return;
        }
        if parts.iter().any(|part| is_number(kinds.of(part))) {
            for part in parts.iter_mut().filter(|part| part.constant().is_none()) {
                let expr = std::mem::replace(part, Expr::Const(Datum::Null));
                *part = self.number(expr);
            }
            return;
        }
        for part in &mut *parts {
            if let Expr::Call(function, args) = part
                && std::ptr::eq(*function, &raw const BITS)
            {
                *part = args.remove(0);
            }
        }
        self.without_case(parts);
    }

    /// Combines a TIME value with today's date if the type `wanted` includes a date.
    fn date(&self, part: &mut Expr, wanted: ColumnType) {
        if has_date(wanted) && self.kinds().of(part) == ColumnType::Time {
            let today = Expr::text(now(ColumnType::Date, self.ctx.now.wall) + " ");
            let clock = std::mem::replace(part, Expr::Const(Datum::Null));
            let concat = builtin("CONCAT");
            let moment = Expr::Call(concat, vec![today, clock]);
            *part = Expr::Cast(Target::Moment(ColumnType::DateTime { digits: 0 }), Box::new(moment));
        }
    }

    /// If any of the values is a date or time, converts the values to the widest date or time type among them.
    pub(crate) fn as_moments(&self, parts: &mut [Expr]) {
        let kinds = self.kinds();
        let moments = parts.iter().filter(|part| is_moment(kinds.of(part)));
        let Some(kind) = moments.map(|part| kinds.of(part)).reduce(wider) else { return };
        for part in parts.iter_mut().filter(|part| kinds.of(part) != kind) {
            self.date(part, kind);
            let value = std::mem::replace(part, Expr::Const(Datum::Null));
            *part = Expr::Cast(Target::Moment(kind), Box::new(value));
        }
    }

    /// Converts text operands to lower case if any operand is a case-insensitive column.
    pub(crate) fn without_case(&self, parts: &mut [Expr]) {
        let caseless = |part: &Expr| matches!(part, Expr::Column(at) if self.caseless.contains(at));
        if self.caseless.is_empty() || !parts.iter().any(caseless) {
            return;
        }
        let lower = builtin("LOWER");
        for part in parts {
            let text = std::mem::replace(part, Expr::Const(Datum::Null));
            *part = Expr::Call(lower, vec![text]);
        }
    }

    /// Converts all possible results of an expression to its result type, so that equal values have the same
    /// representation in all rows.
    pub(crate) fn united<'e>(&self, values: impl Iterator<Item = &'e mut Expr>) {
        let kinds = self.kinds();
        let values: Vec<&mut Expr> = values.collect();
        let kind = kinds.widest(values.iter().map(|value| &**value));
        for value in values {
            let own = kinds.of(value);
            if own == kind || value.constant().is_some_and(Datum::is_null) {
                continue;
            }
            self.date(value, kind);
            let target = match kind {
                ColumnType::Decimal { scale, .. } if is_number(own) => Target::Scale(scale),
                ColumnType::Double if is_number(own) => Target::Double,
                ColumnType::Text { .. } if is_number(own) => Target::Text { chars_max: None },
                ColumnType::Bytes { .. } => Target::Bytes { bytes_max: None },
                kind if is_moment(kind) => Target::Moment(kind),
                _ => continue,
            };
            let inner = std::mem::replace(value, Expr::Const(Datum::Null));
            *value = Expr::Cast(target, Box::new(inner));
            // Do not fold a constant date: it would become plain text and lose its type.
            if !is_moment(kind)
                && let Some(datum) = value_of(value)
            {
                *value = Expr::Const(datum);
            }
        }
    }
}
