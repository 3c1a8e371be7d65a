//! The type of an expression, and MySQL's rules for the collation of two texts that meet.
//!
//! Source: the MySQL manual, "Collation Coercibility in Expressions".

use crate::function::types::{BIGINT, is_number, of_datum};
use plait_store::{Collation, Column, ColumnHead, ColumnType, Datum, Error, Form, Members};
use std::sync::Arc;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Type {
    pub kind: ColumnType,
    pub form: Form,
    /// The order of the values, if they are stored as texts.
    pub collation: Collation,
    pub strength: Strength,
    pub nullable: bool,
    /// The members of an ENUM or SET.
    pub members: Option<Arc<Members>>,
    /// The width to which ZEROFILL pads the value as a text; 0 if it does not.
    pub zeros: u8,
    pub rounding: Rounding,
}

/// How far a floating-point number with a fixed scale can be from the value that a column would store for it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Rounding {
    /// It is that value.
    Stored,
    /// It differs only by the errors of floating point, as a sum does. All other types count as this.
    LastBits,
    /// It can have more digits than it shows, as a quotient does.
    MoreDigits,
    /// It has no fixed scale, but ROUND or TRUNCATE has left it so many digits after the point.
    Places(u8),
}

/// How firmly a value holds to its collation, firmest first. MySQL calls this coercibility.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Strength {
    Explicit,
    /// The result of joining two texts with different collations. It cannot be compared.
    Mixed,
    Column,
    /// The answer of a function such as `USER()`.
    System,
    Literal,
    /// A number or date that is used as a text.
    Number,
    Null,
}

impl Type {
    /// The type of a value that is no text, or has no collation of its own.
    pub fn of(kind: ColumnType) -> Type {
        let strength =
            if matches!(kind, ColumnType::Bytes { .. }) { Strength::Literal } else { Strength::Number };
        let collation = Collation::of(kind, Collation::default());
        let rounding = Rounding::LastBits;
        Type {
            kind,
            form: Form::Plain,
            collation,
            strength,
            nullable: true,
            members: None,
            zeros: 0,
            rounding,
        }
    }

    /// The type of a condition.
    pub fn truth() -> Type {
        Type { form: Form::Width(1), ..Type::of(BIGINT) }
    }

    pub fn of_datum(datum: &Datum) -> Type {
        let ty = Type::of(of_datum(datum));
        match datum {
            Datum::Null => Type { strength: Strength::Null, ..ty },
            _ => Type { nullable: false, ..ty },
        }
    }

    pub fn of_head(head: &ColumnHead) -> Type {
        let is_rounded = matches!((head.kind, head.form), (ColumnType::Double, Form::Scaled { .. }));
        let ty = Type {
            rounding: if is_rounded { Rounding::Stored } else { Rounding::LastBits },
            form: head.form,
            nullable: !head.not_null,
            members: head.members.clone(),
            zeros: if head.zerofill { filled_width(head) } else { 0 },
            ..Type::of(head.kind)
        };
        ty.collated(head.collation, Strength::Column)
    }

    pub fn of_column(column: &Column) -> Type {
        Type::of_head(&ColumnHead::of(column))
    }

    /// Gives a text its collation. Other types stay as they are.
    pub fn collated(self, collation: Collation, strength: Strength) -> Type {
        match self.kind {
            _ if self.is_null() => self,
            ColumnType::Text { .. } if self.is_json() => {
                Type { collation: Collation::JSON, strength, ..self }
            }
            ColumnType::Text { .. } => Type { collation, strength, ..self },
            ColumnType::Bytes { .. } => Type { strength, ..self },
            _ => self,
        }
    }

    /// Returns whether this is the type of the literal NULL, which fits any other type.
    pub fn is_null(&self) -> bool {
        self.strength == Strength::Null
    }

    pub fn is_text(&self) -> bool {
        matches!(self.kind, ColumnType::Text { .. })
    }

    pub fn is_json(&self) -> bool {
        self.form == Form::Json
    }

    /// The collation that the value has where it is used as a text.
    pub fn text_collation(&self) -> Collation {
        if self.collation == Collation::JSON { Collation::default() } else { self.collation }
    }

    pub fn is_bytes(&self) -> bool {
        matches!(self.kind, ColumnType::Bytes { .. })
    }

    pub fn is_number(&self) -> bool {
        is_number(self.kind)
    }

    pub fn is_integer(&self) -> bool {
        matches!(self.kind, ColumnType::Int { .. } | ColumnType::UInt { .. })
    }

    pub fn is_float(&self) -> bool {
        matches!(self.kind, ColumnType::Double | ColumnType::Float)
    }

    /// Describes a result column of this type.
    pub fn head(&self, name: String) -> ColumnHead {
        let (kind, form, collation) = (self.kind, self.form, self.text_collation());
        let members = self.members.clone();
        ColumnHead { name, kind, form, collation, members, not_null: !self.nullable, ..ColumnHead::default() }
    }

    /// The collation in which these types meet, and its strength; `None` if none of them is a text. `operation` names
    /// the operator in the error.
    pub fn meeting<'t>(
        types: impl IntoIterator<Item = &'t Type>,
        operation: &str,
    ) -> Result<Option<(Collation, Strength)>, Error> {
        let mut best: Option<(Collation, Strength)> = None;
        for ty in types.into_iter().filter(|ty| ty.is_text() && !ty.is_null()) {
            let other = (ty.text_collation(), ty.strength);
            best = Some(match best {
                None => other,
                Some(best) => winner(best, other).ok_or_else(|| illegal_mix(best, other, operation))?,
            });
        }
        Ok(best)
    }

    /// The collation in which values of these types are compared.
    pub fn comparing<'t>(
        types: impl IntoIterator<Item = &'t Type> + Clone,
        operation: &str,
    ) -> Result<Collation, Error> {
        if types.clone().into_iter().any(Type::is_bytes) {
            return Ok(Collation::BINARY);
        }
        match Type::meeting(types.clone(), operation)? {
            Some((_, Strength::Mixed)) => {
                let mut texts =
                    types.into_iter().filter(|ty| ty.is_text()).map(|ty| (ty.collation, ty.strength));
                let first = texts.next().expect("a text gave the collation");
                Err(illegal_mix(first, texts.find(|other| *other != first).unwrap_or(first), operation))
            }
            found => Ok(found.map_or_else(Collation::default, |(collation, _)| collation)),
        }
    }
}

fn filled_width(head: &ColumnHead) -> u8 {
    match (head.form, head.kind) {
        (Form::Width(width) | Form::Scaled { digits: width, .. }, _) => width,
        (_, ColumnType::UInt { bits }) => (u64::MAX >> (64 - bits)).ilog10() as u8 + 1,
        (_, ColumnType::Decimal { digits, scale }) => digits + u8::from(scale > 0),
        (_, ColumnType::Float) => 12,
        _ => 22,
    }
}

fn winner(a: (Collation, Strength), b: (Collation, Strength)) -> Option<(Collation, Strength)> {
    let (x, y) = (a.0.charset(), b.0.charset());
    Some(match a.1.cmp(&b.1) {
        std::cmp::Ordering::Less => a,
        std::cmp::Ordering::Greater => b,
        _ if a.0 == b.0 => a,
        _ if a.1 == Strength::Explicit => return None,
        // The character set that has all characters of the other wins.
        _ if x != y => std::cmp::max_by_key(a, b, |(collation, _)| {
            (collation.charset().bytes_max(), collation.charset().name() != "ascii")
        }),
        _ if a.0 == x.bin_collation() => a,
        _ if b.0 == x.bin_collation() => b,
        _ if a.1 > Strength::Column => a,
        _ => (x.bin_collation(), Strength::Mixed),
    })
}

fn illegal_mix(a: (Collation, Strength), b: (Collation, Strength), operation: &str) -> Error {
    let shown = |(collation, strength): (Collation, Strength)| {
        let strength = match strength {
            Strength::Explicit => "EXPLICIT",
            Strength::Mixed => "NONE",
            Strength::Column => "IMPLICIT",
            _ => "COERCIBLE",
        };
        format!("({},{strength})", collation.name())
    };
    let message =
        format!("Illegal mix of collations {} and {} for operation '{operation}'", shown(a), shown(b));
    Error::Sql { code: 1267, state: "HY000", message }
}
