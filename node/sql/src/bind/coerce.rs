//! The conversions that MySQL makes without being asked. They depend on the operands' types, not on their values.
//!
//! A date is stored as a text, an ENUM as the name of its member, and `0x10` as bytes. In arithmetic all three are
//! numbers.
//! Not here: the conversions for a comparison (`compare`).

use crate::bind::Binder;
use crate::bind::instant::{instant, now_as_instant};
use crate::expr::{Expr, Op, Strength, Type};
use crate::function::Arg;
use crate::function::cast::Target;
use crate::function::reals::{DOUBLE_DIGITS, FLOAT_DIGITS};
use crate::function::types::{BIGINT, UBIGINT, of_cast, wider};
use plait_store::{Collation, ColumnType, Datum, Error, Form, is_moment};

/// The length of the longest text of a double.
const DOUBLE_CHARS_MAX: u32 = 34;

/// Returns whether values of this type have a date.
pub fn has_date(kind: ColumnType) -> bool {
    is_moment(kind) && !kind.is_time()
}

/// Returns whether an operator's value depends on the time of the statement, or on the session's zone.
pub fn reads_clock(expr: &Expr) -> bool {
    match &expr.op {
        Op::Call(call) => call.function.stable,
        op => matches!(op, Op::Cast(Target::Today(_) | Target::Instant(_))),
    }
}

/// The positions of the operands that a CASE or COALESCE can return.
fn results(expr: &Expr) -> Vec<usize> {
    let last = expr.args.len() - 1;
    (0..=last)
        .filter(|at| matches!(expr.op, Op::Coalesce) || *at == last || (*at > 0 && (last - at) % 2 == 1))
        .collect()
}

/// Returns whether a CASE or COALESCE chooses among hexadecimal literals.
fn chooses_hex(expr: &Expr) -> bool {
    let is_hex = |at: usize| matches!(expr.args[at].op, Op::Hex(..)) || expr.args[at].ty.is_null();
    expr.ty.is_bytes() && results(expr).into_iter().all(is_hex)
}

/// The narrowest type that holds the values of all these types.
pub fn widest<'t>(types: impl IntoIterator<Item = &'t Type> + Clone, operation: &str) -> Result<Type, Error> {
    let nullable = types.clone().into_iter().any(|ty| ty.nullable);
    let mut known = types.clone().into_iter().filter(|ty| !ty.is_null());
    let Some(first) = known.next() else { return Ok(Type::of_datum(&Datum::Null)) };
    let mut all = first.clone();
    for ty in known {
        let form = if (all.kind, all.form) == (ty.kind, ty.form) { all.form } else { Form::Plain };
        let members = all.members.take().filter(|members| Some(members) == ty.members.as_ref());
        all = Type { form, members, ..Type::of(wider(all.kind, ty.kind)) };
    }
    if let Some((collation, strength)) = Type::meeting(types, operation)? {
        all = all.collated(collation, strength);
    }
    Ok(Type { nullable, ..all })
}

impl Binder<'_, '_> {
    /// Replaces an operator on constants by its value, unless that fails or warns: those must happen when a row is
    /// evaluated.
    pub(super) fn folded(&self, expr: Expr) -> Expr {
        let small = |arg: &Expr| arg.as_constant().is_some();
        let grows = matches!(expr.op, Op::Cast(Target::Bytes { bytes_max: Some(_) }));
        // `show_all_digits` may take the padding back.
        let pads = matches!(expr.op, Op::Cast(Target::Scale(_)));
        if grows || pads || reads_clock(&expr) || !expr.args.iter().all(small) {
            return expr;
        }
        match self.evaluated(&expr) {
            Some(datum) => {
                let ty = Type { nullable: datum.is_null(), ..expr.ty };
                Expr::new(Op::Const(datum), Vec::new(), ty)
            }
            None => expr,
        }
    }

    /// Applies a conversion as it is.
    fn converted(&self, expr: Expr, target: Target) -> Expr {
        let made = of_cast(target, expr.ty.kind);
        let total = match target {
            Target::Moment(_)
            | Target::TimeOfText(_)
            | Target::Digits(_)
            | Target::Today(_)
            | Target::Year => false,
            Target::Text { .. } => !expr.ty.is_bytes(),
            _ => true,
        };
        let ty = Type { form: made.form, nullable: expr.ty.nullable || !total, ..Type::of(made.kind) };
        let ty = match target {
            Target::Text { charset: Some(charset), .. } => {
                ty.collated(charset.default_collation(), Strength::Column)
            }
            Target::Json { .. } | Target::JsonValue(_) | Target::JsonScalar { .. } => {
                ty.collated(Collation::default(), Strength::Column)
            }
            _ => ty.collated(self.env.vars.connection_collation(), Strength::Number),
        };
        self.folded(Expr::new(Op::Cast(target), vec![expr], ty))
    }

    pub(super) fn convert(&self, expr: &mut Expr, target: Target) {
        *expr = self.converted(expr.take(), target);
    }

    /// `CAST(expr AS target)`.
    pub(super) fn cast(&self, mut expr: Expr, mut target: Target) -> Result<Expr, Error> {
        match (target, expr.ty.kind) {
            (Target::Text { chars_max, charset: Some(charset) }, _)
                if charset == Collation::BINARY.charset() =>
            {
                target = Target::Bytes { bytes_max: chars_max };
            }
            (Target::Moment(kind), ColumnType::Text { .. }) if kind.is_time() && self.is_current() => {
                target = Target::TimeOfText(kind);
            }
            (Target::Moment(kind), _) => self.dated(&mut expr, kind),
            (Target::Text { .. } | Target::Bytes { .. }, _) => expr = self.as_shown(expr),
            // The fraction of the second is cut off.
            (
                Target::Signed | Target::Unsigned,
                ColumnType::DateTime { .. } | ColumnType::Timestamp { .. },
            ) => {
                self.convert(&mut expr, Target::Digits(ColumnType::DateTime { digits: 0 }));
            }
            // A cast sees all bits of a FLOAT(M,D), and not only the digits that its column shows.
            (Target::Decimal { .. } | Target::Double, ColumnType::Float) if !self.is_older_formula() => {
                expr = self.converted(expr, Target::Widened);
            }
            (
                Target::Signed | Target::Unsigned | Target::Decimal { .. } | Target::Double | Target::Float,
                _,
            ) => {
                expr = self.number(expr);
            }
            _ => {}
        }
        if let Target::Decimal { digits: 39.., .. } = target {
            self.needs_new_rules("a DECIMAL of more than 38 digits")?;
        }
        // A text is parsed, and any other value is taken as it is.
        if let Target::Json { keeps_digits } = &mut target {
            *keeps_digits = expr.ty.is_json() && self.is_current();
        }
        if matches!(target, Target::Json { .. })
            && !expr.ty.is_text()
            && !expr.ty.is_bytes()
            && !self.first_rules
        {
            target = Target::JsonValue(crate::function::Yielded { kind: expr.ty.kind, form: expr.ty.form });
        }
        if target == Target::Signed && matches!(expr.ty.kind, ColumnType::UInt { .. }) {
            target = Target::SameBits;
        }
        let mut cast = self.converted(expr, target);
        if let Target::Text { charset, .. } = target {
            // A text keeps the connection's collation if the character set is the connection's.
            let own = self.env.vars.connection_collation();
            let collation =
                charset.filter(|charset| *charset != own.charset()).map_or(own, |it| it.default_collation());
            cast.ty = cast.ty.collated(collation, Strength::System);
        }
        Ok(cast)
    }

    /// Converts for arithmetic: a date to its digits, an ENUM to the number of its member, a SET to its bits.
    pub(super) fn number(&self, expr: Expr) -> Expr {
        match (&expr.op, expr.ty.members.clone()) {
            (Op::Hex(_, number), _) => Expr::constant(Datum::unsigned(*number)),
            (Op::Case(_) | Op::Coalesce, _) if !self.first_rules && chooses_hex(&expr) => {
                let mut expr = expr;
                for at in results(&expr) {
                    expr.args[at] = self.number(expr.args[at].take());
                }
                Expr { ty: Type { nullable: expr.ty.nullable, ..Type::of(UBIGINT) }, ..expr }
            }
            (_, Some(members)) => {
                let ty = Type {
                    nullable: expr.ty.nullable,
                    ..Type::of(if members.set { UBIGINT } else { BIGINT })
                };
                Expr::new(Op::Member(members), vec![expr], ty)
            }
            _ if is_moment(expr.ty.kind) => {
                let kind = expr.ty.kind;
                self.converted(self.zoned(expr), Target::Digits(kind))
            }
            // A text plus an interval is a text, but as a number it has all its digits.
            (Op::Call(call), _)
                if matches!(call.function.name, "DATE_ADD" | "DATE_SUB") && !self.first_rules =>
            {
                let digits = self.converted(expr, Target::Digits(ColumnType::DateTime { digits: 6 }));
                self.converted(digits, Target::Double)
            }
            _ if expr.ty.form == Form::Json => self.converted(expr, self.json_scalar()),
            // An older CHECK keeps its meaning, in which a FLOAT has its decimal digits.
            _ if (expr.ty.kind, expr.ty.form) == (ColumnType::Float, Form::Plain)
                && !self.is_older_formula() =>
            {
                self.converted(expr, Target::Widened)
            }
            _ if expr.ty.kind == ColumnType::Float && self.is_current() => {
                let form = expr.ty.form;
                let widened = self.converted(expr, Target::Widened);
                Expr { ty: Type { form, ..widened.ty }, ..widened }
            }
            _ => expr,
        }
    }

    /// Converts a number that its column shows in a form of its own, for use as a text. An older definition keeps its
    /// meaning, in which this is not done.
    pub(super) fn as_shown(&self, expr: Expr) -> Expr {
        self.shown_within(expr, u32::MAX)
    }

    /// Like [`as_shown`](Binder::as_shown). A floating-point number also loses the digits for which there is no room.
    fn shown_within(&self, mut expr: Expr, chars_max: u32) -> Expr {
        let scale = if let Form::Scaled { scale, .. } = expr.ty.form { Some(scale) } else { None };
        let width = if expr.ty.form == Form::Year { 4 } else { expr.ty.zeros };
        let (is_float, is_current) = (expr.ty.kind == ColumnType::Float, self.is_current());
        let is_cramped = expr.ty.kind == ColumnType::Double && chars_max < DOUBLE_CHARS_MAX;
        if is_current && is_float && (width == 0 || scale.is_some()) {
            self.convert(&mut expr, Target::Widened);
        }
        if is_current && (is_float || is_cramped) && (width, scale) == (0, None) {
            let digits = if is_float { FLOAT_DIGITS } else { DOUBLE_DIGITS };
            return self.converted(expr, Target::Fitted { digits, chars_max });
        }
        if self.is_older_formula() || (width, scale) == (0, None) {
            return expr;
        }
        self.converted(expr, Target::Shown { width, scale })
    }

    /// Converts a floating-point number to a text with as many digits as fit, whatever its scale is. A FLOAT of 1.1 becomes
    /// 1.100000023841858.
    pub(super) fn show_bits(&self, expr: &mut Expr, chars_max: u32) {
        if expr.ty.kind == ColumnType::Float {
            self.convert(expr, Target::Widened);
        }
        self.convert(expr, Target::Fitted { digits: DOUBLE_DIGITS, chars_max });
    }

    /// Converts a value to sort by. An ENUM or SET is sorted by its number.
    pub(super) fn sortable(&self, expr: Expr) -> Expr {
        if expr.ty.members.is_some() { self.number(expr) } else { instant(expr) }
    }

    /// Converts a value that is assigned to a column or variable of this kind. [`crate::write::convert`] does the rest.
    pub(super) fn assignable(&self, mut expr: Expr, kind: ColumnType) -> Expr {
        if kind.is_timestamp() {
            now_as_instant(&mut expr);
        }
        self.dated(&mut expr, kind);
        if let (Some(size), None) = (crate::ddl::size(kind), &expr.ty.members) {
            expr = self.shown_within(expr, size);
        }
        // Bytes of a connection with one byte for a character have arrived as a text.
        if matches!(kind, ColumnType::Bytes { .. })
            && expr.ty.is_text()
            && expr.ty.collation.charset().bytes_max() == 1
        {
            self.convert(&mut expr, Target::Bytes { bytes_max: None });
        }
        // Under older rules, a FLOAT(m,d) gives its decimal digits.
        let is_older = self.is_older_alter || !self.is_current();
        let gives_digits = is_older && matches!(expr.ty.form, Form::Scaled { .. });
        if crate::function::types::is_number(kind) && !gives_digits {
            self.number(expr)
        } else {
            instant(expr)
        }
    }

    /// Gives a TIME today's date, if the type `wanted` has a date.
    pub(super) fn dated(&self, expr: &mut Expr, wanted: ColumnType) {
        if has_date(wanted) && expr.ty.kind.is_time() {
            self.convert(expr, Target::Today(ColumnType::DateTime { digits: expr.ty.kind.fraction() }));
        }
    }

    /// If one of the values is a date or time, converts them all to the widest such type among them. With `zero`, an
    /// invalid date becomes the zero date, and not NULL.
    pub(super) fn as_moments(&self, parts: &mut [Expr], zero: bool) {
        let moments = parts.iter().map(|part| part.ty.kind).filter(|kind| is_moment(*kind));
        let Some(mut kind) = moments.reduce(wider) else { return };
        // The result keeps the fraction that another value has.
        let has_seconds = !self.first_rules && kind != ColumnType::Date;
        for part in parts.iter().filter(|_| has_seconds) {
            let Type { kind: own, form, collation, .. } = part.ty;
            let arg = Arg { kind: own, form, collation, constant: part.as_constant() };
            let unknown = if kind.is_time() { 6 } else { 0 };
            match arg.fraction().unwrap_or(unknown) {
                digits if digits <= kind.fraction() => {}
                digits if kind.is_time() => kind = ColumnType::time(digits),
                digits => kind = ColumnType::DateTime { digits },
            }
        }
        let target = if !zero || kind.is_time() { Target::Moment(kind) } else { Target::DateOrZero(kind) };
        for part in parts.iter_mut().filter(|part| part.ty.kind != kind) {
            self.dated(part, kind);
            self.convert(part, target);
        }
    }

    /// Converts the possible results of an expression to one type, so that equal values look the same in all rows.
    /// Returns that type.
    pub(super) fn unite(&self, mut values: Vec<&mut Expr>, operation: &str) -> Result<Type, Error> {
        self.align_instants(&mut values);
        let ty = widest(values.iter().map(|value| &value.ty), operation)?;
        let ty = self.scaled(ty, values.iter().map(|value| &value.ty), None);
        for value in &mut values {
            if value.ty.is_float() && !ty.is_number() && self.is_current() {
                **value = self.as_shown(value.take());
            }
            self.widen(value, &ty);
        }
        let collation = self.env.vars.connection_collation();
        let texts = values.iter().any(|value| value.ty.is_text() && value.ty.strength < Strength::Number);
        Ok(Type { members: None, ..if texts { ty } else { ty.collated(collation, Strength::Number) } })
    }

    /// Converts a value to a type that holds all its values.
    pub(super) fn widen(&self, value: &mut Expr, ty: &Type) {
        if value.ty.kind == ty.kind || value.ty.is_null() {
            return;
        }
        if !ty.kind.is_timestamp() {
            *value = self.zoned(value.take());
        }
        self.dated(value, ty.kind);
        let target = match ty.kind {
            ColumnType::Timestamp { .. } if !value.ty.kind.is_timestamp() => {
                self.convert(value, Target::Moment(ColumnType::DateTime { digits: ty.kind.fraction() }));
                Target::Instant(ty.kind)
            }
            ColumnType::Decimal { scale, .. } if value.ty.is_number() => Target::Scale(scale),
            ColumnType::Double if value.ty.is_number() => {
                *value = self.number(value.take());
                Target::Double
            }
            ColumnType::Text { .. } if value.ty.is_number() => {
                Target::Text { chars_max: None, charset: None }
            }
            ColumnType::Bytes { .. } if !value.ty.is_bytes() => Target::Bytes { bytes_max: None },
            kind if is_moment(kind) => Target::Moment(kind),
            _ => return,
        };
        self.convert(value, target);
    }
}
