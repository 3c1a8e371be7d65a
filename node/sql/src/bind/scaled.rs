//! Carries the scale of `DOUBLE(m,d)` and `FLOAT(m,d)` through expressions.
//!
//! A computed value keeps all its bits. Its scale decides how many digits it shows, and how many a comparison sees. So
//! with 19.90 in `x`, `x * 3` shows 59.70, and equals 59.7.
//! Source: `Arg_comparator::compare_real_fixed` and the `decimals` of items, in MySQL and MariaDB.

use crate::bind::Binder;
use crate::expr::{Expr, Type};
use crate::function::types::digits;
use plait_store::{ColumnType, Error, Form, SCALE_MAX};

/// Number of digits before the point that a computed value is said to have.
const WHOLE_DIGITS: u8 = 22;

/// The form of a computed value with this scale.
fn computed_form(scale: u8) -> Form {
    if scale > SCALE_MAX { Form::Plain } else { Form::Scaled { digits: scale + WHOLE_DIGITS, scale } }
}

/// The greatest scale of these types; `None` if one of them has no fixed scale, or none is a floating-point number.
fn common_scale<'t>(types: impl IntoIterator<Item = &'t Type>) -> Option<u8> {
    let (mut greatest, mut has_float) = (0, false);
    for ty in types.into_iter().filter(|ty| !ty.is_null()) {
        let scale = match ty.form {
            Form::Scaled { scale, .. } => {
                has_float = true;
                scale
            }
            _ => digits(ty.kind)?.1,
        };
        greatest = greatest.max(scale);
    }
    has_float.then_some(greatest)
}

impl Binder<'_, '_> {
    /// Gives a result the greatest scale of its operands, plus `more` digits.
    pub(super) fn scaled<'t>(
        &self,
        ty: Type,
        operands: impl IntoIterator<Item = &'t Type>,
        more: u8,
    ) -> Type {
        let is_float = matches!(ty.kind, ColumnType::Double | ColumnType::Float);
        if !is_float || ty.form != Form::Plain || !self.is_query() {
            return ty;
        }

        let form = common_scale(operands).map_or(Form::Plain, |scale| computed_form(scale + more));
        Type { form, ..ty }
    }

    /// Rounds the computed sides of a comparison to the scale of both. A table's column was rounded when it was stored.
    pub(super) fn round_to_scale(&mut self, sides: &mut [Expr]) -> Result<(), Error> {
        let Some(common) = common_scale(sides.iter().map(|side| &side.ty)).filter(|_| self.is_query()) else {
            return Ok(());
        };

        for side in sides {
            if matches!(side.ty.form, Form::Scaled { scale, .. } if side.ty.form == computed_form(scale)) {
                *side = self.call("ROUND", vec![side.take(), Expr::int(common.into())])?;
            }
        }
        Ok(())
    }
}
