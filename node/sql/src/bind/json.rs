//! Converts JSON for the operators that don't compare it as JSON: a simple CASE, BETWEEN, FIELD, GREATEST and LEAST.
//!
//! Beside a number, a document counts as its number. Beside any other value it counts as its text, with the quotes of a
//! string. So `CASE j WHEN 'null'` finds JSON's null, while `j = 'null'` finds the string `"null"`.
//! GREATEST and LEAST always take the text.
//! Source: the answers of MySQL 8.4, in `scripts/json_comparisons`.

use crate::bind::Binder;
use crate::expr::{Expr, Strength, Type};
use crate::function::cast::Target;
use plait_store::{Collation, Error, Form};

impl Binder<'_, '_> {
    pub(super) fn json_scalar(&self) -> Target {
        Target::JsonScalar { keeps_digits: self.is_current() && !self.is_older_alter }
    }

    /// Returns whether [`Binder::convert_json`] changes this operand.
    pub(super) fn converts_json(&self, operand: &Expr) -> bool {
        !self.always_compares_json && operand.ty.is_json()
    }

    /// Replaces each document among the operands of one comparison by an SQL value.
    pub(super) fn convert_json(&mut self, operands: &mut [Expr]) -> Result<(), Error> {
        if !operands.iter().any(|operand| operand.ty.is_number()) {
            return self.json_to_text(operands);
        }
        for operand in operands.iter_mut().filter(|operand| self.converts_json(operand)) {
            self.convert(operand, self.json_scalar());
        }
        Ok(())
    }

    /// Replaces each document by its text in normal form. A column may have it with other spaces and escapes.
    pub(super) fn json_to_text(&mut self, operands: &mut [Expr]) -> Result<(), Error> {
        for operand in operands {
            if self.converts_json(operand) {
                let normal = self.call("JSON_EXTRACT", vec![operand.take(), self.text("$")])?;
                let ty = Type { form: Form::Plain, ..normal.ty };
                *operand = Expr { ty: ty.collated(Collation::default(), Strength::Column), ..normal };
            }
        }
        Ok(())
    }
}
