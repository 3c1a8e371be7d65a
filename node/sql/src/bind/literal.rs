//! Literals, parameters, and the types in a CAST.

use crate::bind::tree::From;
use crate::bind::{Binder, refuse, unsupported};
use crate::execute::eval::held;
use crate::expr::{Expr, Op, Strength, Type};
use crate::function::cast::Target;
use crate::function::from_hex;
use crate::param::Argument;
use plait_store::{Charset, Collation, ColumnType, DIGITS_MAX, Datum, Decimal, Error, Fit, Moment, Time};
use sqlparser::ast;

impl Binder<'_, '_> {
    /// A constant. If it is a text, it has the connection's collation.
    pub(super) fn constant(&self, datum: Datum<'static>, strength: Strength) -> Expr {
        let expr = Expr::constant(datum);
        Expr { ty: expr.ty.clone().collated(self.env.vars.connection_collation(), strength), ..expr }
    }

    pub(super) fn text(&self, text: impl Into<String>) -> Expr {
        self.constant(Datum::text(text.into()), Strength::Literal)
    }

    pub(super) fn literal(&mut self, value: &ast::Value) -> Result<Expr, Error> {
        use ast::Value as V;
        let wrong = |why| Error::Syntax { why };
        Ok(match value {
            V::Null => Expr::null(),
            V::Boolean(yes) => {
                Expr::new(Op::Const(Datum::truth(*yes)), vec![], Type { nullable: false, ..Type::truth() })
            }
            V::Number(digits, _) => Expr::constant(match number(digits)? {
                Datum::Dec(n) if self.first_rules && n.units().is_none() => Datum::Double(n.to_f64()),
                other => other,
            }),
            V::SingleQuotedString(s) | V::DoubleQuotedString(s) => self.text(s),
            V::NationalStringLiteral(s) => {
                let text = self.text(s);
                Expr {
                    ty: text.ty.clone().collated(Charset::Utf8mb3.default_collation(), Strength::Literal),
                    ..text
                }
            }
            V::HexStringLiteral(digits) => {
                hex(from_hex(digits)
                    .ok_or_else(|| wrong(format!("x'{digits}' is no hexadecimal literal")))?)
            }
            V::SingleQuotedByteStringLiteral(digits) => {
                hex(bits(digits).ok_or_else(|| wrong(format!("b'{digits}' is no bit literal")))?)
            }
            V::Placeholder(name) => self.param(name)?,
            other => return Err(wrong(format!("{other} is no MySQL literal"))),
        })
    }

    fn param(&mut self, name: &str) -> Result<Expr, Error> {
        let at = name.strip_prefix('?').and_then(|number| number.parse::<usize>().ok());
        let Some((at, Argument { datum, kind })) =
            at.and_then(|at| Some((at, self.env.vars.params.get(at)?.clone())))
        else {
            return Err(Error::Syntax {
                why: "a placeholder stands in a statement that was not prepared".into(),
            });
        };
        let ty = match kind {
            Some(kind) => Type::of(kind).collated(self.env.vars.connection_collation(), Strength::Literal),
            None => Type::of_datum(&datum),
        };
        Ok(self.given(From::Param(at), held(datum), ty))
    }

    /// `DATE '2024-02-29'`, `TIMESTAMP '…'`.
    pub(super) fn typed(&mut self, typed: &ast::TypedString) -> Result<Expr, Error> {
        let (Target::Moment(kind), Some(text)) =
            (target(&typed.data_type, None)?, typed.value.value.clone().into_string())
        else {
            return unsupported(typed.to_string());
        };
        let digits = text
            .rsplit_once('.')
            .filter(|(before, _)| !before.contains('.') || before.contains(':'))
            .map_or(0, |(_, fraction)| fraction.trim_end().len().min(6)) as u8;
        let kind = match kind {
            ColumnType::Date => kind,
            _ if kind.is_time() => ColumnType::time(digits),
            _ => ColumnType::DateTime { digits },
        };
        let mode = self.env.vars.mode().conversion();
        let kept = match kind.is_time() {
            true => Time::read(&text)
                .filter(|(time, fit)| *fit == Fit::Whole && *time == time.clamped())
                .map(|(time, _)| time.rounded(digits).text(digits)),
            false => Moment::read_any(&text)
                .filter(|(moment, fit)| *fit == Fit::Whole && mode.allows(moment))
                .and_then(|(moment, _)| moment.kept(kind)),
        };
        match kept {
            Some(kept) => Ok(Expr::new(
                Op::Const(Datum::text(kept)),
                vec![],
                Type { nullable: false, ..Type::of(kind) },
            )),
            None => refuse(1525, "HY000", format!("Incorrect {} value: '{text}'", typed.data_type)),
        }
    }

    /// `_utf8mb4'x'`, `_latin1 x'E9'`: the literal's bytes, read in that character set.
    pub(super) fn introduced(&mut self, prefix: &str, value: &ast::Expr) -> Result<Expr, Error> {
        let charset = charset(prefix.strip_prefix('_').unwrap_or(prefix))?;
        let inner = self.expr(value)?;
        let Some(bytes) = inner.as_constant().and_then(Datum::to_bytes) else {
            return unsupported(format!("the introducer {prefix} before this"));
        };
        let client = inner.ty.collation.charset();
        let bytes = match inner.as_constant() {
            Some(Datum::Text(text)) if client.bytes_max() == 1 && !text.is_ascii() => {
                client.encode(text).into_owned()
            }
            _ => bytes.into_owned(),
        };
        let bytes = Expr::constant(Datum::Bytes(bytes.into()));
        if charset == Collation::BINARY.charset() {
            return Ok(bytes);
        }
        let text = self.cast(bytes, Target::Text { chars_max: None, charset: Some(charset) })?;
        let has_default = self.reach > super::Reach::Clock
            && self.view.is_none()
            && !self.env.vars.client.collation.is_bytewise();
        let collation = if has_default { charset.default_collation() } else { text.ty.collation };
        Ok(Expr { ty: Type { collation, strength: Strength::Literal, ..text.ty.clone() }, ..text })
    }
}

pub fn charset(name: &str) -> Result<Charset, Error> {
    crate::session::collations::charset_named(name)
}

/// A byte string that can also be used as a number. The last eight bytes form the number.
fn hex(bytes: Vec<u8>) -> Expr {
    let number = bytes.iter().fold(0_u64, |number, byte| number << 8 | u64::from(*byte));
    let datum = Datum::Bytes(bytes.into());
    let ty = Type::of_datum(&datum);
    Expr::new(Op::Hex(datum, number), Vec::new(), ty)
}

/// Parses the digits of `b'101'`. The last digit is the least significant bit.
fn bits(digits: &str) -> Option<Vec<u8>> {
    if !digits.bytes().all(|bit| matches!(bit, b'0' | b'1')) {
        return None;
    }
    let byte = |bits: &[u8]| bits.iter().fold(0, |byte, bit| byte << 1 | (bit - b'0'));
    Some(digits.as_bytes().rchunks(8).rev().map(byte).collect())
}

/// Parses a number: as an integer if it fits 64 bits, as a decimal if it has a point or is larger, and as a double if it
/// has an exponent.
pub fn number(digits: &str) -> Result<Datum<'static>, Error> {
    if let Ok(n) = digits.parse::<i64>() {
        return Ok(Datum::Int(n));
    }
    if let Some(n) = Decimal::parse(digits) {
        return Ok(Datum::Dec(n));
    }
    match digits.parse::<f64>().ok().filter(|n| n.is_finite()) {
        Some(n) => Ok(Datum::Double(n)),
        None => {
            let shown: String = digits.chars().take(64).collect();
            refuse(1367, "22007", format!("Illegal double '{shown}' value found during parsing"))
        }
    }
}

/// The type in a CAST.
pub fn target(data_type: &ast::DataType, charset: Option<Charset>) -> Result<Target, Error> {
    use ast::DataType as T;
    let short = |length: u64| u32::try_from(length).unwrap_or(u32::MAX);
    let fraction = |digits: &Option<u64>| match digits.unwrap_or(0) {
        digits @ 0..=6 => Ok(digits as u8),
        _ => refuse(1426, "42000", "Too big precision specified for 'CAST'. Maximum is 6"),
    };
    Ok(match data_type {
        T::Signed | T::SignedInteger | T::Int(_) | T::Integer(_) | T::BigInt(_) => Target::Signed,
        T::Unsigned | T::UnsignedInteger => Target::Unsigned,
        T::Char(length) | T::Character(length) | T::Varchar(length) => match length {
            None => Target::Text { chars_max: None, charset },
            Some(ast::CharacterLength::IntegerLength { length, .. }) => {
                Target::Text { chars_max: Some(short(*length)), charset }
            }
            Some(ast::CharacterLength::Max) => return unsupported("CHAR(MAX)"),
        },
        T::Binary(length) => Target::Bytes { bytes_max: length.map(short) },
        T::Decimal(info) | T::Dec(info) | T::Numeric(info) => decimal(info)?,
        T::Date => Target::Moment(ColumnType::Date),
        T::Time(digits, _) => Target::Moment(ColumnType::time(fraction(digits)?)),
        T::Datetime(digits) | T::Timestamp(digits, _) => {
            Target::Moment(ColumnType::DateTime { digits: fraction(digits)? })
        }
        T::Float(ast::ExactNumberInfo::None) => Target::Float,
        T::Double(ast::ExactNumberInfo::None) | T::Real | T::Float(_) | T::DoublePrecision => Target::Double,
        T::JSON => Target::Json { keeps_digits: false },
        other if other.to_string().eq_ignore_ascii_case("YEAR") => Target::Year,
        other => return unsupported(format!("CAST to {other}")),
    })
}

fn decimal(info: &ast::ExactNumberInfo) -> Result<Target, Error> {
    let (digits, scale) = match *info {
        ast::ExactNumberInfo::None => (10, 0),
        ast::ExactNumberInfo::Precision(digits) => (digits, 0),
        ast::ExactNumberInfo::PrecisionAndScale(digits, scale) => (digits, scale),
    };
    let bad = |what: &str| {
        refuse(
            1426,
            "42000",
            format!("Too big {what} specified for 'CAST'. Maximum is 65 digits, 30 behind the point"),
        )
    };
    match (u8::try_from(digits), u8::try_from(scale)) {
        (Ok(digits @ 1..=DIGITS_MAX), Ok(scale @ 0..=30)) if scale <= digits => {
            Ok(Target::Decimal { digits, scale })
        }
        (Ok(1..=DIGITS_MAX), _) => bad("scale"),
        _ => bad("precision"),
    }
}
