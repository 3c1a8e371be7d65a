//! The values of a prepared statement's `?`. Each has the type that the client has sent, like a literal of that type.

use plait_store::value::datum::{leading_decimal, leading_number};
use plait_store::{ColumnType, Datum, Decimal, Fit, Moment, Time};

/// The length that a text or binary parameter is said to have. Its real length is not part of its type, so that one plan
/// serves all values.
const LENGTH: u32 = 16_383;

/// A value for a `?`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Param {
    Null,
    Int(i64),
    UInt(u64),
    /// The bits of a floating-point number.
    Double(u64),
    /// The digits of a DECIMAL.
    Decimal(String),
    /// These three are written as in SQL.
    Date(String),
    DateTime(String),
    Time(String),
    Text(String),
    Bytes(Vec<u8>),
}

/// A parameter as a statement uses it.
#[derive(Debug, Clone)]
pub(crate) struct Argument {
    pub datum: Datum<'static>,
    /// `None` for NULL.
    pub kind: Option<ColumnType>,
}

impl From<Datum<'static>> for Argument {
    fn from(datum: Datum<'static>) -> Argument {
        let kind = match &datum {
            Datum::Null => None,
            Datum::Text(_) => Some(ColumnType::Text { chars_max: LENGTH }),
            Datum::Bytes(_) => Some(ColumnType::Bytes { bytes_max: LENGTH }),
            other => Some(crate::function::types::of_datum(other)),
        };
        Argument { datum, kind }
    }
}

impl From<Param> for Argument {
    fn from(param: Param) -> Argument {
        let digits = |text: &str| if text.contains('.') { 6 } else { 0 };
        match param {
            Param::Null => Datum::Null.into(),
            Param::Int(n) => Datum::Int(n).into(),
            Param::UInt(n) => Datum::unsigned(n).into(),
            Param::Double(bits) if !f64::from_bits(bits).is_finite() => Datum::Null.into(),
            Param::Double(bits) => Datum::Double(f64::from_bits(bits)).into(),
            Param::Decimal(text) => decimal(&text).map_or_else(|| Datum::text(text), Datum::Dec).into(),
            Param::Date(text) => moment(ColumnType::Date, text),
            Param::DateTime(text) => moment(ColumnType::DateTime { digits: digits(&text) }, text),
            Param::Time(text) => moment(ColumnType::time(digits(&text)), text),
            Param::Text(text) => Datum::text(text).into(),
            Param::Bytes(bytes) => Datum::Bytes(bytes.into()).into(),
        }
    }
}

/// Python and Java write some decimals with an exponent.
fn decimal(text: &str) -> Option<Decimal> {
    Decimal::parse(text).or_else(|| leading_decimal(text).filter(|_| leading_number(text).1 == Fit::Whole))
}

/// A value that its type lacks stays a text, so that each use of it warns or fails as for that text.
fn moment(kind: ColumnType, text: String) -> Argument {
    let exists = match kind.is_time() {
        true => Time::read(&text).is_some_and(|(time, fit)| fit == Fit::Whole && time == time.clamped()),
        false => Moment::read_any(&text).is_some_and(|(at, fit)| fit == Fit::Whole && at.is_real()),
    };
    let datum = Datum::text(text);
    if exists { Argument { datum, kind: Some(kind) } } else { datum.into() }
}
