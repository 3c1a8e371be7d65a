//! Carries the scale of `DOUBLE(m,d)` and `FLOAT(m,d)` through expressions.
//!
//! A computed value keeps all its bits. Its scale decides how many digits it shows, and how it compares: two values with
//! a fixed scale are equal if they differ by less than half a unit of the last digit. So with 19.90 in `x`, `x * 3` shows
//! 59.70, and equals 59.7.
//!
//! Indexes and hash joins need equal values to have equal bits. So each side of a comparison is moved to the bits that a
//! column would store for it. Those need not be the nearest double: 1.14 is stored as 1 + 0.14, or 1.1400000000000001.
//! Source: `Arg_comparator::compare_real_fixed` and the `decimals` of items, in MySQL and MariaDB.

use crate::bind::Binder;
use crate::expr::{Expr, Rounding, Type};
use crate::function::cast::Target;
use crate::function::operators::Arith;
use crate::function::types::digits;
use plait_store::{ColumnType, Form, SCALE_MAX};

/// Number of digits before the point that a computed value is said to have.
const WHOLE_DIGITS: u8 = 22;
/// A quotient or an average shows so many more digits than its operands.
const QUOTIENT_DIGITS: u8 = 4;

/// The number of digits after the point; `None` if the type does not fix it.
fn scale_of(ty: &Type) -> Option<u8> {
    match ty.form {
        Form::Scaled { scale, .. } => Some(scale),
        _ => Some(digits(ty.kind)?.1),
    }
}

/// The greatest scale of these types; `None` if one of them has no scale, or none is a DOUBLE(m,d) or FLOAT(m,d).
fn common_scale<'t>(
    types: impl IntoIterator<Item = &'t Type>,
    scale_of: fn(&Type) -> Option<u8>,
) -> Option<u8> {
    let (mut greatest, mut has_float) = (0, false);
    for ty in types.into_iter().filter(|ty| !ty.is_null()) {
        has_float |= matches!(ty.form, Form::Scaled { .. });
        greatest = greatest.max(scale_of(ty)?);
    }
    has_float.then_some(greatest)
}

/// The type of a result of ROUND or TRUNCATE. A double is shown without a scale, as in MySQL, and compared with one, as
/// in MariaDB.
pub fn with_places(ty: Type, places: i64) -> Type {
    match u8::try_from(places.max(0)) {
        Ok(places @ ..=SCALE_MAX) if ty.kind == ColumnType::Double => {
            Type { rounding: Rounding::Places(places), ..ty }
        }
        _ => ty,
    }
}

/// The type that values of `ty` have after [`round_to_scale`](Binder::round_to_scale).
pub fn as_stored(ty: Type) -> Type {
    match (ty.kind, ty.form) {
        (ColumnType::Double, Form::Scaled { .. }) => Type { rounding: Rounding::Stored, ..ty },
        _ => ty,
    }
}

impl Binder<'_, '_> {
    /// Gives a result the greatest scale of its operands. `how` is the arithmetic that computes it, if there is any.
    pub(super) fn scaled<'t>(
        &self,
        ty: Type,
        operands: impl IntoIterator<Item = &'t Type> + Clone,
        how: Option<Arith>,
    ) -> Type {
        if !ty.is_float() || !self.is_current() {
            return ty;
        }
        // In arithmetic, NULL is a double without a fraction.
        let has_null = how.is_some() && operands.clone().into_iter().any(Type::is_null);
        let null =
            Type { form: Form::Scaled { digits: WHOLE_DIGITS, scale: 0 }, ..Type::of(ColumnType::Double) };
        let all = operands.clone().into_iter().map(|ty| -> &Type { ty }).chain(has_null.then_some(&null));
        let Some(mut scale) = common_scale(all, scale_of) else { return ty };

        let mut has_more_digits = operands.clone().into_iter().any(|ty| ty.rounding == Rounding::MoreDigits);
        match how {
            Some(Arith::Mul) => has_more_digits |= operands.into_iter().all(|ty| scale_of(ty) != Some(0)),
            Some(Arith::Div) => (scale, has_more_digits) = (scale + QUOTIENT_DIGITS, true),
            _ => {}
        }

        let rounding = if has_more_digits { Rounding::MoreDigits } else { Rounding::LastBits };
        let form = match ty.form {
            Form::Plain if scale <= SCALE_MAX => Form::Scaled { digits: scale + WHOLE_DIGITS, scale },
            form => form,
        };
        Type { form, rounding, ..ty }
    }

    /// The scale at which two values are compared; `None` if all their bits count.
    pub(super) fn compared_scale(&self, sides: &[Expr]) -> Option<u8> {
        let scale_of =
            |ty: &Type| if let Rounding::Places(places) = ty.rounding { Some(places) } else { scale_of(ty) };
        common_scale(sides.iter().map(|side| &side.ty), scale_of).filter(|_| self.is_current())
    }

    /// Gives the sides of a comparison equal bits if they are equal at their scale. A table's DOUBLE(m,d) and an integer
    /// stay as they are, so their indexes can be used.
    pub(super) fn snap_to_scale(&self, sides: &mut [Expr]) {
        let Some(scale) = self.compared_scale(sides) else { return };

        for side in sides {
            if side.ty.rounding != Rounding::Stored && !side.ty.is_integer() && !side.ty.is_null() {
                self.convert(side, Target::Snapped(scale));
            }
        }
    }

    /// Rounds a value to the scale of `ty`, if that has one. MySQL does so when it puts the value into a temporary table: for
    /// GROUP BY, DISTINCT, UNION, and a derived table that is not merged.
    pub(super) fn round_to_scale(&self, value: &mut Expr, ty: &Type) {
        let (ColumnType::Double, Form::Scaled { scale, .. }) = (ty.kind, ty.form) else { return };
        let is_rounded = value.ty.rounding == Rounding::Stored && scale_of(&value.ty) <= Some(scale);
        if is_rounded || value.ty.is_null() {
            return;
        }

        self.convert(value, Target::Rounded(scale));
        value.ty = Type { nullable: value.ty.nullable, rounding: Rounding::Stored, ..ty.clone() };
    }

    /// Like [`round_to_scale`](Binder::round_to_scale), with each value's own scale.
    pub(super) fn round_each<'e>(&self, values: impl IntoIterator<Item = &'e mut Expr>) {
        for value in values {
            self.round_to_scale(value, &value.ty.clone());
        }
    }
}
