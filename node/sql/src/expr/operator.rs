//! Converts the parser's operators to expressions. Constant operands are folded if the behaviour stays the
//! same.

use crate::expr::compile::unsupported;
use crate::expr::{Arith, Bits, Checks, Comparison, Expr, Row, Target};
use plait_store::{Datum, Error};
use sqlparser::ast::BinaryOperator;

/// The expression for an operator of the parser.
pub fn operator(left: Expr, op: &BinaryOperator, right: Expr) -> Result<Expr, Error> {
    enum Kind {
        Compare(Comparison),
        Arith(Arith),
        Bits(Bits),
    }
    let kind = match op {
        BinaryOperator::And | BinaryOperator::Overlaps | BinaryOperator::PGOverlap => {
            return Ok(Expr::And(vec![left, right]));
        }
        BinaryOperator::Or => return Ok(Expr::Or(vec![left, right])),
        BinaryOperator::Xor => return Ok(Expr::Xor(Box::new([left, right]))),
        BinaryOperator::Eq => Kind::Compare(Comparison::Eq),
        BinaryOperator::NotEq => Kind::Compare(Comparison::NotEq),
        BinaryOperator::Lt => Kind::Compare(Comparison::Less),
        BinaryOperator::LtEq => Kind::Compare(Comparison::LessEq),
        BinaryOperator::Gt => Kind::Compare(Comparison::More),
        BinaryOperator::GtEq => Kind::Compare(Comparison::MoreEq),
        BinaryOperator::Spaceship => Kind::Compare(Comparison::Same),
        BinaryOperator::Plus => Kind::Arith(Arith::Add),
        BinaryOperator::Minus => Kind::Arith(Arith::Sub),
        BinaryOperator::Multiply => Kind::Arith(Arith::Mul),
        BinaryOperator::Divide => Kind::Arith(Arith::Div),
        BinaryOperator::MyIntegerDivide => Kind::Arith(Arith::Whole),
        BinaryOperator::Modulo => Kind::Arith(Arith::Rem),
        BinaryOperator::BitwiseAnd => Kind::Bits(Bits::And),
        BinaryOperator::BitwiseOr => Kind::Bits(Bits::Or),
        BinaryOperator::BitwiseXor => Kind::Bits(Bits::Xor),
        BinaryOperator::PGBitwiseShiftLeft => Kind::Bits(Bits::Left),
        BinaryOperator::PGBitwiseShiftRight => Kind::Bits(Bits::Right),
        other => return unsupported(format!("operator {other}")),
    };
    let pair = Box::new([left, right]);
    Ok(match kind {
        Kind::Compare(how) => Expr::Compare(how, pair),
        Kind::Arith(how) => folded(Expr::Arith(how, pair)),
        Kind::Bits(how) => Expr::Bits(how, pair),
    })
}

pub fn negated(not: bool, inner: Expr) -> Expr {
    if not { Expr::Not(Box::new(inner)) } else { inner }
}

/// Folds an expression of constants, unless evaluating it early could change the outcome.
pub fn folded(expr: Expr) -> Expr {
    let foldable = match &expr {
        Expr::Negate(inner) => {
            inner.constant().is_some_and(|datum| !matches!(datum, Datum::Text(_) | Datum::Bytes(_)))
        }
        Expr::Arith(_, pair) => pair
            .iter()
            .all(|part| matches!(part.constant(), Some(Datum::Int(_) | Datum::Dec(_) | Datum::Double(_)))),
        Expr::Cast(Target::Text { chars_max: None } | Target::Bytes { bytes_max: None }, inner) => {
            inner.constant().is_some()
        }
        _ => false,
    };
    if !foldable {
        return expr;
    }
    let checks = Checks::strict();
    let value = expr.eval(Row::EMPTY, &checks).map(Datum::into_owned);
    // On overflow or division by zero, do not fold. The error is reported later, when a row is evaluated.
    match value {
        Ok(datum) => Expr::Const(datum),
        Err(_) => expr,
    }
}
