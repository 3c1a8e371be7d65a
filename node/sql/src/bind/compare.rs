//! Binds comparisons. This is the one place that decides how two types compare.
//!
//! The first rule that fits decides. If one side is JSON, both are compared as JSON. If one is a date or time, both are
//! that. If one is a number, both are numbers, and an ENUM is then the number of its member. Otherwise they are texts.
//! IN and CASE apply these rules to each pair by itself. Sorts, groups and aggregates follow the collation of their type,
//! which for JSON and TIME is one of their own. Some operators first convert JSON to an SQL value (`json`).
//! Source: the MySQL manual, "Type Conversion in Expression Evaluation".

use crate::bind::coerce::has_date;
use crate::bind::rows::{same_shape, width_of};
use crate::bind::{Binder, Reach};
use crate::expr::equality::Equality;
use crate::expr::{Expr, Op, Rounding, Type};
use crate::function::Yielded;
use crate::function::cast::Target;
use crate::function::operators::Comparison;
use crate::function::types::{BIGINT, UBIGINT};
use plait_store::{Collation, ColumnType, Datum, Error, Form, is_moment};
use sqlparser::ast::Expr as Ast;
use std::collections::BTreeMap;

/// An IN list with at least this many constants is hashed.
const HASHED_MIN: usize = 12;

/// The type as which values are compared. Of two values, the greater basis wins.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Basis {
    Text,
    Number,
    Time,
    Date,
    Json,
}

fn basis(ty: &Type) -> Basis {
    match () {
        () if ty.is_json() => Basis::Json,
        () if has_date(ty.kind) => Basis::Date,
        () if ty.kind.is_time() => Basis::Time,
        () if ty.is_number() => Basis::Number,
        () => Basis::Text,
    }
}

fn joined(op: Op, mut parts: Vec<Expr>) -> Expr {
    if parts.len() == 1 { parts.remove(0) } else { Expr::test(op, parts) }
}

/// Takes the values that may not be evaluated twice out of `values`. [`sequence`] evaluates them once.
pub fn shared<'e>(values: impl IntoIterator<Item = &'e mut Expr>) -> Vec<Expr> {
    let volatile = values.into_iter().filter(|value| value.is_volatile()).enumerate();
    volatile
        .map(|(at, value)| (at, if matches!(value.op, Op::Zoned(_)) { &mut value.args[0] } else { value }))
        .map(|(at, value)| std::mem::replace(value, Expr::new(Op::Earlier(at), Vec::new(), value.ty.clone())))
        .collect()
}

/// Evaluates `first`, and then `last`, which may read their values.
pub fn sequence(mut first: Vec<Expr>, last: Expr) -> Expr {
    if first.is_empty() {
        return last;
    }
    let ty = last.ty.clone();
    first.push(last);
    Expr::new(Op::Sequence, first, ty)
}

impl Binder<'_, '_> {
    /// Converts the operands of a comparison to one basis, and returns the collation for it.
    pub(super) fn alike(&mut self, parts: &mut [Expr], operation: &str) -> Result<Collation, Error> {
        self.align_zones(parts);
        if self.as_json(parts) {
            return Ok(Collation::JSON);
        }
        // Version 1 of the rules compares the SQL values that stand for JSON.
        let text =
            parts.iter().any(|part| part.ty.is_text() && part.ty.form != Form::Json && !part.ty.is_null());
        for part in parts.iter_mut().filter(|part| part.ty.form == Form::Json) {
            self.convert(part, self.json_scalar());
            // Otherwise the number 0 would equal any text.
            if text {
                let ty = part.ty.clone();
                self.convert(part, Target::Text { chars_max: None, charset: None });
                part.ty = ty;
            }
        }
        // A key can be used only for a column that is not converted. So a column decides the type, and of two
        // columns the one of the later table.
        let moments = parts.iter().filter(|part| is_moment(part.ty.kind));
        let first = |part: &&Expr| (has_date(part.ty.kind), part.as_column());
        if let Some(kind) = moments.max_by_key(first).map(|part| part.ty.kind) {
            for part in parts {
                self.dated(part, kind);
                if part.ty.kind != kind && !part.ty.is_null() {
                    self.convert(part, Target::Compared(kind));
                }
            }
            return Ok(Collation::of(kind, Collation::default()));
        }
        if parts.iter().any(|part| part.ty.is_number()) {
            let is_year = |part: &Expr| part.ty.form == Form::Year && part.as_column().is_some();
            let is_new = !self.first_rules;
            let year = is_year(&parts[0]) || is_new && matches!(parts, [_, other] if is_year(other));
            for part in parts.iter_mut() {
                let short = |datum: Datum| {
                    // A fraction is rounded, as it is when it is stored.
                    is_new
                        && matches!(datum, Datum::Dec(n) if matches!(n.to_i64(), Some(1..100 | 1901..=2155)))
                        || datum.to_text().is_some_and(|text| text.len() <= 2 && !text.starts_with('-'))
                };
                if year && self.literal_value(part).is_some_and(short) {
                    self.convert(part, Target::Year);
                }
                *part = self.number(part.take());
            }
            self.meet_as_doubles(parts);
            // Texts among the operands are still compared with each other as texts.
            return Ok(Type::comparing(parts.iter().map(|part| &part.ty), operation).unwrap_or_default());
        }
        Type::comparing(parts.iter().map(|part| &part.ty), operation)
    }

    /// A decimal is compared with a text as a double, unless only the text is a constant.
    fn meet_as_doubles(&self, parts: &mut [Expr]) {
        let frame = self.frames.last().expect("the statement has a frame");
        let [left, right] = parts else { return };
        let (number, text) = if left.ty.is_number() { (left, right) } else { (right, left) };

        let is_pair =
            matches!(number.ty.kind, ColumnType::Decimal { .. }) && text.ty.is_text() && !text.ty.is_null();
        if is_pair && self.is_current() && (frame.is_constant(number) || !frame.is_constant(text)) {
            self.convert(number, Target::Double);
        }
    }

    /// IN and BETWEEN compare decimals and texts as doubles. A decimal on the left stays exact, so that its index can be
    /// used, if a double has the digits of each text.
    fn meet_texts(&mut self, parts: &mut [Expr]) {
        let [number, others @ ..] = parts else { return };
        let has_decimal = others.iter().any(|other| matches!(other.ty.kind, ColumnType::Decimal { .. }));
        if number.ty.is_text() && !number.ty.is_null() && has_decimal && self.is_current() {
            return self.convert(number, Target::Double);
        }

        let ColumnType::Decimal { digits, scale } = number.ty.kind else { return };
        if u32::from(digits) <= f64::DIGITS || !self.is_current() {
            return;
        }

        let is_short = |text: Datum| {
            text.to_text().unwrap_or_default().len() + usize::from(scale) <= f64::DIGITS as usize
        };
        let mut texts = others.iter().filter(|other| other.ty.is_text() && !other.ty.is_null());
        if texts.any(|text| !self.literal_value(text).is_some_and(is_short)) {
            self.convert(number, Target::Double);
        }
    }

    pub(super) fn compare(&mut self, how: Comparison, left: Expr, right: Expr) -> Result<Expr, Error> {
        let mut sides = vec![left, right];
        let collation = self.alike(&mut sides, if how == Comparison::Eq { "=" } else { "comparison" })?;
        Ok(self.comparison(how, sides, collation))
    }

    /// Compares two values that are [alike](Binder::alike).
    fn comparison(&self, how: Comparison, mut sides: Vec<Expr>, collation: Collation) -> Expr {
        // Two values with more digits than their scale can be equal, and yet be rounded apart.
        let has_more_digits = sides.iter().all(|side| side.ty.rounding == Rounding::MoreDigits);
        if let Some(scale) = self.compared_scale(&sides).filter(|_| has_more_digits) {
            return Expr::test(Op::CompareAtScale(how, scale), sides);
        }

        self.snap_to_scale(&mut sides);
        self.keep_digits(&mut sides);
        Expr::test(Op::Compare(how, collation), sides)
    }

    /// Keeps the digits of an exact number from being lost where it is compared with a double.
    fn keep_digits(&self, parts: &mut [Expr]) {
        if !self.is_current() || !parts.iter().any(|part| part.ty.is_float()) {
            return;
        }

        // A double can't tell large integers apart, so a constant is converted to the type of a BIGINT column.
        let frame = self.frames.last().expect("the statement has a frame");
        let is_bigint = |part: &&Expr| {
            matches!(part.ty.kind, BIGINT | UBIGINT) && part.as_column().is_some() && !frame.is_constant(part)
        };
        let bigint =
            parts.iter().find(is_bigint).map(|part| Target::Whole { unsigned: part.ty.kind == UBIGINT });

        for part in parts {
            match (part.ty.kind, bigint) {
                (ColumnType::Double, Some(target)) if frame.is_constant(part) => self.convert(part, target),
                // A quotient enters with the digits that it does not show.
                (ColumnType::Decimal { .. }, _) if !part.args.is_empty() => {
                    self.convert(part, Target::Double)
                }
                _ => {}
            }
        }
    }

    /// Converts values to JSON, if one of them is JSON. Returns whether one is.
    pub(super) fn as_json(&self, parts: &mut [Expr]) -> bool {
        let is_json = !self.first_rules && parts.iter().any(|part| part.ty.is_json());
        for part in parts.iter_mut().filter(|part| is_json && !part.ty.is_null()) {
            // In MySQL, a date or time is greater than any document. So is its text, which is none.
            let is_last = self.is_current() && is_moment(part.ty.kind);
            let form = if is_last { Form::Json } else { part.ty.form };
            // A JSON column is converted too, so that no key on its text is used.
            self.convert(part, Target::JsonValue(Yielded { kind: part.ty.kind, form }));
        }
        is_json
    }

    /// Returns whether a value is compared with some of the items as another type than with the rest.
    pub(super) fn is_mixed<'e>(&self, value: &Expr, items: impl Iterator<Item = &'e Expr>) -> bool {
        let (own, mut items) =
            (basis(&value.ty), items.filter(|item| !item.ty.is_null()).map(|item| basis(&item.ty)));
        if self.first_rules {
            return items.any(|other| matches!(other, Basis::Time | Basis::Date) && other != own);
        }
        let first = items.next().map(|other| other.max(own));
        items.any(|other| Some(other.max(own)) != first)
    }

    /// Compares two rows. The first pair that differs decides their order.
    pub(super) fn compare_rows(
        &mut self,
        how: Comparison,
        mut left: Vec<Expr>,
        mut right: Vec<Expr>,
    ) -> Result<Expr, Error> {
        let strict = match how {
            Comparison::Less | Comparison::LessEq => Comparison::Less,
            Comparison::More | Comparison::MoreEq => Comparison::More,
            _ => {
                let tests = left.into_iter().zip(right).map(|(a, b)| self.compare(how, a, b));
                return Ok(joined(
                    if how == Comparison::NotEq { Op::Or } else { Op::And },
                    tests.collect::<Result<_, _>>()?,
                ));
            }
        };
        self.nested(2 * left.len().min(100), |_| Ok(()))?;
        let once = shared(left.iter_mut().chain(&mut right));
        let mut pairs = left.into_iter().zip(right).rev();
        let (a, b) = pairs.next().expect("a row has a value");
        let mut all = self.compare(how, a, b)?;
        for (a, b) in pairs {
            let (x, y) = (self.copy(&a)?, self.copy(&b)?);
            let tie = Expr::test(Op::And, vec![self.compare(Comparison::Eq, x, y)?, all]);
            all = Expr::test(Op::Or, vec![self.compare(strict, a, b)?, tie]);
        }
        Ok(sequence(once, all))
    }

    pub(super) fn in_list(&mut self, sought: &Ast, list: &[Ast], not: bool) -> Result<Expr, Error> {
        let width = width_of(sought);
        list.iter().take_while(|_| width > 1).try_for_each(|item| same_shape(sought, item))?;
        let mut sought = self.row(sought, width)?;
        let mut tests = Vec::new();
        if width > 1 {
            let once = shared(&mut sought);
            for item in list {
                let (copy, row) = (
                    sought.iter().map(|part| self.copy(part)).collect::<Result<_, _>>()?,
                    self.row(item, width)?,
                );
                tests.push(self.compare_rows(Comparison::Eq, copy, row)?);
            }
            return Ok(sequence(once, joined(Op::Or, tests)).negated(not));
        }
        sought.reserve_exact(list.len());
        for item in list {
            sought.extend(self.row(item, 1)?);
        }
        if !self.is_mixed(&sought[0], sought[1..].iter()) {
            return Ok(self.among(sought)?.negated(not));
        }
        let mut value = sought.remove(0);
        let (once, mut groups) = (shared([&mut value]), BTreeMap::<_, Vec<_>>::new());
        for item in sought {
            groups.entry(basis(&item.ty).max(basis(&value.ty))).or_default().push(item);
        }
        for mut parts in groups.into_values() {
            parts.insert(0, self.copy(&value)?);
            tests.push(self.among(parts)?);
        }
        Ok(sequence(once, joined(Op::Or, tests)).negated(not))
    }

    /// Tests whether the first of these values equals one of the others. All have one basis.
    fn among(&mut self, mut parts: Vec<Expr>) -> Result<Expr, Error> {
        let collation = self.alike(&mut parts, " IN ")?;
        // As in MySQL, a list of one value is an equality. A longer list compares all bits of floating-point numbers.
        if parts.len() == 2 {
            return Ok(self.comparison(Comparison::Eq, parts, collation));
        }

        self.meet_texts(&mut parts);
        let frame = self.frames.last().expect("the statement has a frame");
        let hashed = parts.len() > HASHED_MIN
            && self.reach >= Reach::Session
            && parts[1..].iter().all(|item| frame.is_constant(item));
        let op = match parts[1..].iter().find(|item| !item.ty.is_null()) {
            Some(item) if hashed => {
                self.annex.lists += 1;
                Op::InList(self.annex.lists - 1, Equality::of(&parts[0].ty, &item.ty, collation))
            }
            _ => Op::In(collation),
        };
        Ok(Expr::test(op, parts))
    }

    pub(super) fn between(&mut self, parts: [&Ast; 3], not: bool) -> Result<Expr, Error> {
        let mut parts = self.exprs(parts)?;
        self.convert_json(&mut parts)?;
        let collation = self.alike(&mut parts, "between")?;
        // If one operand is a number, two texts are compared as numbers too.
        let string = |part: &Expr| (part.ty.is_text() || part.ty.is_bytes()) && !part.ty.is_null();
        if string(&parts[0]) && parts.iter().any(|part| part.ty.is_number()) && parts[1..].iter().any(string)
        {
            parts[0] = self.cast(parts[0].take(), Target::Double)?;
        }
        self.meet_texts(&mut parts);
        self.keep_digits(&mut parts);
        Ok(Expr::test(Op::Between(collation), parts).negated(not))
    }
}
