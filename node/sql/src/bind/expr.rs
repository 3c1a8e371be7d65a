//! Binds expressions: operators, predicates and conversions.

use crate::bind::compare::{sequence, shared};
use crate::bind::literal::{charset, target};
use crate::bind::rows::{same_shape, width_of};
use crate::bind::{Binder, clipped, parts, refuse, unsupported};

use crate::expr::{Expr, Op, Strength, Type};
use crate::function::cast::Target;
use crate::function::operators::{Arith, Bits, Comparison};
use crate::function::types::{BIGINT, UBIGINT, digits, of_arith, of_negate};
use crate::parse::chains;
use crate::session::mode::SqlMode;
use plait_store::{Collation, ColumnType, Error};
use sqlparser::ast::{self, BinaryOperator as B, Expr as Ast, Spanned, UnaryOperator};

/// Number of operators in one step of a long chain.
const STEP_LEVELS: usize = 24;

pub fn comparison(op: &B) -> Option<Comparison> {
    Some(match op {
        B::Eq => Comparison::Eq,
        B::NotEq => Comparison::NotEq,
        B::Lt => Comparison::Less,
        B::LtEq => Comparison::LessEq,
        B::Gt => Comparison::More,
        B::GtEq => Comparison::MoreEq,
        B::Spaceship => Comparison::Same,
        _ => return None,
    })
}

/// An expression without the parentheses around it.
pub fn bare(mut tree: &Ast) -> &Ast {
    while let Ast::Nested(inner) = tree {
        tree = inner;
    }
    tree
}

/// The parts of `(a, b)` or `ROW(a, b)`.
pub fn row_parts(tree: &Ast) -> Option<Vec<&Ast>> {
    match bare(tree) {
        Ast::Tuple(parts) => Some(parts.iter().collect()),
        Ast::Function(call) if call.name.to_string().eq_ignore_ascii_case("ROW") => {
            super::call::plain_args(call).ok()
        }
        _ => None,
    }
}

/// Returns whether a word is a function even without parentheses.
pub fn is_call(word: &ast::Ident) -> bool {
    const CALLS: &[&str] = &["CURRENT_USER", "UTC_DATE", "UTC_TIME", "UTC_TIMESTAMP"];
    word.quote_style.is_none() && CALLS.iter().any(|call| call.eq_ignore_ascii_case(&word.value))
}

/// In `a BETWEEN b AND c IN (…)`, MySQL applies IN or a second BETWEEN to `c`. The parser applies it to all before it.
fn regrouped(tree: &Ast) -> Box<Ast> {
    let mut last = Box::new(tree.clone());
    let (Ast::In { expr, .. } | Ast::Between { expr, .. }) = &mut *last else { return last };
    let mut first = expr.clone();
    if let Ast::Between { high, .. } = &mut *first {
        std::mem::swap(expr, high);
        *high = last;
    }
    first
}

pub fn wrong_width<T>(width: usize) -> Result<T, Error> {
    refuse(1241, "21000", format!("Operand should contain {width} column(s)"))
}

impl Binder<'_, '_> {
    /// Binds an expression. A TIMESTAMP comes back as a local time; see [`super::instant`].
    pub(super) fn expr(&mut self, tree: &Ast) -> Result<Expr, Error> {
        self.grow(1)?;
        let expr = self.nested(1, |binder| binder.node(tree))?;
        if !expr.args.is_empty() {
            expr.args.iter().chain([&expr]).try_for_each(|part| self.works_on(&part.ty))?;
        }
        Ok(self.zoned(expr))
    }

    /// Binds an expression that is used as true or false.
    pub(super) fn condition(&mut self, tree: &Ast) -> Result<Expr, Error> {
        let expr = self.expr(tree)?;
        Ok(self.number(expr))
    }

    pub(super) fn exprs<'t>(&mut self, trees: impl IntoIterator<Item = &'t Ast>) -> Result<Vec<Expr>, Error> {
        trees.into_iter().map(|tree| self.expr(tree)).collect()
    }

    /// This function only calls others, to keep its stack frame small: there is one for each level of an expression.
    fn node(&mut self, tree: &Ast) -> Result<Expr, Error> {
        match tree {
            Ast::Nested(inner) => self.expr(inner),
            Ast::Value(value) => self.literal(&value.value),
            Ast::Identifier(name) => self.named(std::slice::from_ref(name)),
            Ast::CompoundIdentifier(name) => self.named(name),
            Ast::BinaryOp { .. } => self.chain(tree),
            Ast::Function(_) if chains::parts(tree).is_some() => self.chain(tree),
            Ast::UnaryOp { op, expr } => self.unary(op, expr),
            Ast::IsNull(inner) | Ast::IsUnknown(inner) => self.is(inner, None, false),
            Ast::IsNotNull(inner) | Ast::IsNotUnknown(inner) => self.is(inner, None, true),
            Ast::IsTrue(inner) => self.is(inner, Some(true), false),
            Ast::IsNotTrue(inner) => self.is(inner, Some(true), true),
            Ast::IsFalse(inner) => self.is(inner, Some(false), false),
            Ast::IsNotFalse(inner) => self.is(inner, Some(false), true),
            Ast::In { expr, .. } | Ast::Between { expr, .. }
                if matches!(**expr, Ast::Between { .. }) && !self.first_rules =>
            {
                self.expr(&regrouped(tree))
            }
            Ast::In { expr, target: ast::InTarget::List(list), negated, .. } => {
                self.in_list(expr, list, *negated)
            }
            Ast::In { .. }
            | Ast::Subquery(_)
            | Ast::Exists { .. }
            | Ast::AnyOp { .. }
            | Ast::AllOp { .. } => self.asking(tree),
            Ast::Between { expr, negated, low, high } => self.between([expr, low, high], *negated),
            Ast::Like { negated, any: false, expr, pattern, escape_char } => {
                self.like([expr, pattern], escape_char.as_deref(), *negated)
            }
            Ast::Case { operand, conditions, else_result, .. } => {
                self.case(operand.as_deref(), conditions, else_result.as_deref())
            }
            Ast::Cast { kind: ast::CastKind::Cast, expr, data_type, .. } => {
                self.conversion(expr, Some(data_type), None)
            }
            Ast::Convert { expr, data_type, charset, .. } => {
                self.conversion(expr, data_type.as_ref(), charset.as_ref())
            }
            Ast::Collate { expr, collation } => self.collate(expr, collation),
            Ast::Prefixed { prefix, value } => self.introduced(&prefix.value, value),
            Ast::TypedString(typed) => self.typed(typed),
            Ast::Function(call) => self.function(call),
            Ast::Tuple(_) => wrong_width(1),
            other => self.special_call(other),
        }
    }

    fn named(&mut self, name: &[ast::Ident]) -> Result<Expr, Error> {
        match name {
            [only] if is_call(only) => self.call(&only.value.to_ascii_uppercase(), Vec::new()),
            _ => Ok(self.name(name, false)?.0),
        }
    }

    fn unary(&mut self, op: &UnaryOperator, inner: &Ast) -> Result<Expr, Error> {
        let inner = self.expr(inner)?;
        if *op == UnaryOperator::Plus {
            return Ok(inner);
        }
        let inner = self.number(inner);
        let of = |kind| Type { nullable: inner.ty.nullable, ..Type::of(kind) };
        Ok(match op {
            UnaryOperator::Not => Expr::test(Op::Not, vec![inner]),
            UnaryOperator::Minus => {
                let ty = self.scaled(of(of_negate(inner.ty.kind)), [&inner.ty], None);
                // The type of a negative number depends on its size.
                match self.folded(Expr::new(Op::Negate, vec![inner], ty)) {
                    Expr { op: Op::Const(datum), .. } => Expr::constant(datum),
                    other => other,
                }
            }
            UnaryOperator::BitwiseNot => {
                let ty = of(UBIGINT);
                Expr::new(Op::Invert, vec![inner], ty)
            }
            other => return unsupported(format!("operator {other}")),
        })
    }

    fn is(&mut self, inner: &Ast, want: Option<bool>, not: bool) -> Result<Expr, Error> {
        let test = match want {
            None => Expr::test(Op::IsNull, vec![self.expr(inner)?]),
            Some(want) => Expr::test(Op::Is(want), vec![self.condition(inner)?]),
        };
        Ok(test.negated(not))
    }

    /// Binds a chain of binary operators in a loop. A chain of AND or OR becomes one list. Any other is cut into the steps
    /// of a `Sequence`, so that its length does not add to the depth.
    fn chain(&mut self, tree: &Ast) -> Result<Expr, Error> {
        let (first, links) = chains::links(tree);
        let lists = |pair: &[(&B, &Ast)]| pair[0].0 == pair[1].0 && matches!(pair[0].0, B::And | B::Or);
        let levels = links.windows(2).filter(|pair| !lists(pair)).count();
        self.grow(links.len())?;
        self.nested(levels.min(STEP_LEVELS), |binder| {
            let (mut all, mut steps, mut depth) =
                (binder.first_link(first, links[0].0, links[0].1)?, Vec::new(), 0);
            for pair in links.windows(2) {
                depth += usize::from(!lists(pair));
                if depth > STEP_LEVELS && !all.args.is_empty() {
                    let earlier = Expr::new(Op::Earlier(steps.len()), Vec::new(), all.ty.clone());
                    steps.push(std::mem::replace(&mut all, earlier));
                    depth = 0;
                }
                all = binder.link(all, pair[1].0, pair[1].1)?;
            }
            Ok(sequence(steps, all))
        })
    }

    /// The first operator of a chain, whose left side need not be a single value.
    fn first_link(&mut self, left: &Ast, op: &B, right: &Ast) -> Result<Expr, Error> {
        if let Some(how) = comparison(op)
            && let Some(row) =
                [left, right]
                    .into_iter()
                    .find(|it| row_parts(it).is_some())
                    .or((width_of(left) > 1 && width_of(right) > 1).then_some(left))
        {
            same_shape(left, right)?;
            let width = width_of(row);
            let (left, right) = (self.row(left, width)?, self.row(right, width)?);
            return self.compare_rows(how, left, right);
        }
        match (left, op) {
            (Ast::Interval(_), B::Plus) => {
                let at = self.expr(right)?;
                self.shifted("DATE_ADD", at, left)
            }
            (left, B::Assignment) => self.assign(left, right),
            (tree, op) if let Some(how) = comparison(op) => {
                let sides = [self.expr(tree)?, self.expr(right)?];
                self.admit_compared(tree, &sides[1].ty)?;
                self.admit_compared(right, &sides[0].ty)?;
                let [left, right] = sides;
                self.compare(how, left, right)
            }
            (left, op) => {
                let left = self.expr(left)?;
                self.link(left, op, right)
            }
        }
    }

    fn link(&mut self, mut left: Expr, op: &B, right: &Ast) -> Result<Expr, Error> {
        match (op, right) {
            (B::Plus, Ast::Interval(_)) => return self.shifted("DATE_ADD", left, right),
            (B::Minus, Ast::Interval(_)) => return self.shifted("DATE_SUB", left, right),
            _ => {}
        }
        let (tree, right) = (right, self.expr(right)?);
        if let Some(how) = comparison(op) {
            return self.compare(how, left, right);
        }
        let logic = match op {
            B::And | B::Overlaps | B::PGOverlap => Op::And,
            B::Or => Op::Or,
            B::Xor => Op::Xor,
            // In sessions where `||` means OR, it was replaced before parsing.
            B::StringConcat => return self.call("CONCAT", vec![left, right]),
            B::Arrow => return self.call("JSON_EXTRACT", vec![left, right]),
            B::LongArrow => {
                let found = self.call("JSON_EXTRACT", vec![left, right])?;
                return self.call("JSON_UNQUOTE", vec![found]);
            }
            _ => return self.arithmetic(op, left, right, tree),
        };
        let right = self.number(right);
        if let (Op::And, Op::And) | (Op::Or, Op::Or) = (&left.op, &logic) {
            left.ty.nullable |= right.ty.nullable;
            left.args.push(right);
            return Ok(left);
        }
        Ok(Expr::test(logic, vec![self.number(left), right]))
    }

    /// `tree` is the right side as it was written.
    fn arithmetic(&mut self, op: &B, left: Expr, right: Expr, tree: &Ast) -> Result<Expr, Error> {
        let (left, right) = (self.number(left), self.number(right));
        let op = match op {
            B::Plus => Op::Arith(Arith::Add),
            B::Minus => Op::Arith(Arith::Sub),
            B::Multiply => Op::Arith(Arith::Mul),
            B::Divide => Op::Arith(Arith::Div),
            B::MyIntegerDivide => Op::Arith(Arith::Whole),
            B::Modulo => Op::Arith(Arith::Rem),
            B::BitwiseAnd => Op::Bits(Bits::And),
            B::BitwiseOr => Op::Bits(Bits::Or),
            B::BitwiseXor => Op::Bits(Bits::Xor),
            B::PGBitwiseShiftLeft => Op::Bits(Bits::Left),
            B::PGBitwiseShiftRight => Op::Bits(Bits::Right),
            B::Assignment => {
                return Err(Error::Syntax { why: "only a user variable stands before :=".into() });
            }
            other => return unsupported(format!("operator {other}")),
        };
        let how = if let Op::Arith(how) = op { Some(how) } else { None };
        let has_unsigned = [&left, &right].iter().any(|side| matches!(side.ty.kind, ColumnType::UInt { .. }));
        let is_inexact = |side: &Expr| digits(side.ty.kind).is_none();
        if how == Some(Arith::Whole) && self.is_current() && (is_inexact(&left) || is_inexact(&right)) {
            let quotient = self.library_call(&crate::function::DECIMAL_DIV, vec![left, right])?;
            let checked =
                |it: Expr| Expr::new(Op::Unsigned(self.shown(&it).into()), vec![it], Type::of(UBIGINT));
            return Ok(if has_unsigned { checked(quotient) } else { quotient });
        }
        let mut kind = how.map_or(UBIGINT, |how| of_arith(how, left.ty.kind, right.ty.kind));
        if how == Some(Arith::Whole) && has_unsigned && self.is_current() {
            return self.library_call(&crate::function::UNSIGNED_DIV, vec![left, right]);
        }
        if how == Some(Arith::Sub)
            && kind == UBIGINT
            && self.env.vars.mode().has(SqlMode::NO_UNSIGNED_SUBTRACTION)
        {
            kind = BIGINT;
            if let Some(findings) = &mut self.findings {
                findings.signed.insert(tree.span().start);
            }
        }
        let divides = matches!(how, Some(Arith::Div | Arith::Whole | Arith::Rem));
        let ty = Type { nullable: divides || left.ty.nullable || right.ty.nullable, ..Type::of(kind) };
        let ty = self.scaled(ty, [&left.ty, &right.ty], how);
        let made = Expr::new(op, vec![left, right], ty.clone());
        if kind != UBIGINT || divides || how.is_none() {
            return Ok(self.folded(made));
        }
        let shown = self.shown(&made).into();
        Ok(self.folded(Expr::new(Op::Unsigned(shown), vec![self.folded(made)], ty)))
    }

    /// An expression as MySQL writes it in an error.
    fn shown(&self, expr: &Expr) -> String {
        let arg = |at: usize| self.shown(&expr.args[at]);
        match &expr.op {
            Op::Column(id) => {
                self.column_name(*id).map_or_else(|| "?".into(), |name| format!("`{}`", name.join("`.`")))
            }
            Op::Const(datum) => {
                datum.to_text().map_or_else(|| "NULL".into(), |text| text.chars().take(64).collect())
            }
            Op::Arith(how) => format!("{} {} {}", arg(0), how.sign(), arg(1)),
            Op::Unsigned(shown) => shown.chars().take(200).collect(),
            Op::Call(call) => {
                let args: Vec<_> = (0..expr.args.len()).map(arg).collect();
                format!("{}({})", call.function.name.to_lowercase(), args.join(","))
            }
            Op::Cast(Target::Unsigned) => format!("cast({} as unsigned)", arg(0)),
            Op::Cast(Target::Signed) => format!("cast({} as signed)", arg(0)),
            _ => "…".into(),
        }
    }

    fn like(&mut self, sides: [&Ast; 2], escape: Option<&Ast>, not: bool) -> Result<Expr, Error> {
        let escape = match escape {
            // No text has this character.
            None if self.env.vars.mode().has(SqlMode::NO_BACKSLASH_ESCAPES) => Some(char::MAX),
            None => None,
            Some(tree) => {
                let escape = self.expr(tree)?;
                let value = self.literal_value(&escape);
                let chars = value
                    .map(|value| value.to_text().unwrap_or_default().chars().take(2).collect::<Vec<_>>());
                match chars.as_deref() {
                    Some([]) => None,
                    Some([escape]) => Some(*escape),
                    _ => return refuse(1210, "HY000", "Incorrect arguments to ESCAPE"),
                }
            }
        };
        let sides: Vec<_> = self.exprs(sides)?.into_iter().map(|side| self.as_shown(side)).collect();
        let collation = Type::comparing(sides.iter().map(|side| &side.ty), "like")?;
        Ok(Expr::test(Op::Like(escape, collation), sides).negated(not))
    }

    fn case(
        &mut self,
        operand: Option<&Ast>,
        arms: &[ast::CaseWhen],
        other: Option<&Ast>,
    ) -> Result<Expr, Error> {
        let mut whens = self.exprs(operand.into_iter().chain(arms.iter().map(|arm| &arm.condition)))?;
        let (mut operand, mut once) = (operand, Vec::new());
        let has_json = whens.iter().any(|when| self.converts_json(when));
        if operand.is_some() && (has_json || self.is_mixed(&whens[0], whens[1..].iter())) {
            // Each WHEN is compared by its own rules.
            let mut value = whens.remove(0);
            once = shared([&mut value]);
            for when in &mut whens {
                let mut pair = [self.copy(&value)?, when.take()];
                self.convert_json(&mut pair)?;
                let [left, right] = pair;
                *when = self.compare(Comparison::Eq, left, right)?;
            }
            operand = None;
        }
        let collation = operand.map(|_| self.alike(&mut whens, "case")).transpose()?;
        let operand = operand.map(|_| whens.remove(0));
        if operand.is_none() {
            whens = whens.into_iter().map(|when| self.number(when)).collect();
        }
        let thens = self.exprs(arms.iter().map(|arm| &arm.result))?;
        let other = other.map_or_else(|| Ok(Expr::null()), |tree| self.expr(tree))?;
        Ok(sequence(once, self.choice(operand.zip(collation), whens, thens, other)?))
    }

    /// CASE from its bound parts.
    pub(super) fn choice(
        &mut self,
        operand: Option<(Expr, Collation)>,
        whens: Vec<Expr>,
        mut thens: Vec<Expr>,
        mut other: Expr,
    ) -> Result<Expr, Error> {
        let ty = self.unite(thens.iter_mut().chain([&mut other]).collect(), "case")?;
        let (operand, collation) = operand.unzip();
        let arms = whens.into_iter().zip(thens).flat_map(<[Expr; 2]>::from);
        Ok(Expr::new(Op::Case(collation), operand.into_iter().chain(arms).chain([other]).collect(), ty))
    }

    fn conversion(
        &mut self,
        inner: &Ast,
        data_type: Option<&ast::DataType>,
        named: Option<&ast::ObjectName>,
    ) -> Result<Expr, Error> {
        use ast::DataType::{BigInt, Numeric, Timestamp, Varchar};
        if let Some(kind @ (BigInt(_) | Numeric(_) | Timestamp(..) | Varchar(None))) =
            data_type.filter(|_| !self.is_stored())
        {
            return Err(Error::Syntax {
                why: format!("CAST has no type {kind}; use SIGNED, DECIMAL, DATETIME or CHAR"),
            });
        }

        let inner = self.expr(inner)?;
        let charset = named.map(|name| charset(&parts(name)?.join("."))).transpose()?;
        let target =
            data_type.map_or(Ok(Target::Text { chars_max: None, charset }), |kind| target(kind, charset))?;
        self.cast(inner, target)
    }

    fn collate(&mut self, inner: &Ast, name: &ast::ObjectName) -> Result<Expr, Error> {
        let name = parts(name)?.join(".");
        let Some(collation) = Collation::named(&name) else {
            return refuse(1273, "HY000", format!("Unknown collation: '{name}'"));
        };
        if !collation.is_in_first_rules() {
            self.needs_new_rules("this collation")?;
        }
        let inner = self.expr(inner)?;
        let (own, wanted) = (inner.ty.collation.charset(), collation.charset());
        let strong = inner.ty.is_bytes() || (inner.ty.is_text() && inner.ty.strength <= Strength::Column);
        if strong && own != wanted && !self.is_older_formula() && collation != Collation::BINARY {
            let message =
                format!("COLLATION '{}' is not valid for CHARACTER SET '{}'", collation.name(), own.name());
            return refuse(1253, "42000", message);
        }
        // The conversion also keeps the value from passing for its column, whose keys have another order.
        let text = self.cast(inner, Target::Text { chars_max: None, charset: Some(wanted) })?;
        Ok(Expr { ty: text.ty.clone().collated(collation, Strength::Explicit), ..text })
    }

    /// Binds the functions for which the parser has nodes of their own.
    fn special_call(&mut self, tree: &Ast) -> Result<Expr, Error> {
        let (name, args): (&str, Vec<&Ast>) = match tree {
            Ast::Substring { expr, substring_from: Some(from), substring_for, .. } => {
                ("SUBSTRING", [expr, from].into_iter().chain(substring_for).map(|arg| &**arg).collect())
            }
            Ast::Trim { expr, trim_where, trim_what, .. } => {
                use ast::TrimWhereField::{Leading, Trailing};
                let names = match trim_where {
                    Some(Leading) => ["LTRIM", "TRIM_LEADING"],
                    Some(Trailing) => ["RTRIM", "TRIM_TRAILING"],
                    _ => ["TRIM", "TRIM_BOTH"],
                };
                let args = [expr].into_iter().chain(trim_what).map(|arg| &**arg);
                (names[usize::from(trim_what.is_some())], args.collect())
            }
            Ast::Position { expr, r#in } => ("LOCATE", vec![expr, r#in]),
            Ast::Ceil { expr, .. } => ("CEIL", vec![expr]),
            Ast::Floor { expr, .. } => ("FLOOR", vec![expr]),
            Ast::MemberOf(member) => ("MEMBER_OF", vec![&member.value, &member.array]),
            Ast::RLike { negated, expr, pattern, .. } => {
                let args = self.exprs([&**expr, pattern])?;
                return Ok(self.call("REGEXP_LIKE", args)?.negated(*negated));
            }
            Ast::Extract { field, expr, .. } => {
                let args = vec![self.text(field.to_string()), self.expr(expr)?];
                return self.call("EXTRACT", args);
            }
            Ast::Interval(_) => {
                return Err(Error::Syntax { why: "an INTERVAL is added to a date or time".into() });
            }
            other => return unsupported(format!("the expression {}", clipped(other))),
        };
        let args = self.exprs(args)?;
        self.call(name, args)
    }

    /// Adds or subtracts an interval. A plain number is a number of days.
    pub(super) fn shifted(&mut self, name: &str, at: Expr, by: &Ast) -> Result<Expr, Error> {
        let (count, unit) = match by {
            Ast::Interval(ast::Interval { value, leading_field: Some(unit), .. }) => {
                (&**value, unit.to_string())
            }
            days => (days, "DAY".to_owned()),
        };
        let mut count = self.expr(count)?;
        if plait_store::is_moment(count.ty.kind) && !unit.contains('_') && !self.first_rules {
            count = self.number(count);
        }
        let args = vec![at, count, self.text(unit)];
        self.call(name, args)
    }

    /// The database, table and name of a column of the innermost query that has it.
    pub(super) fn column_name(&self, id: usize) -> Option<Vec<&str>> {
        let scopes = self.scopes.iter().rev().take_while(|scope| scope.frame + 1 == self.frames.len());
        scopes.flat_map(|scope| &scope.names.offers).find_map(|offer| {
            let at = match &offer.values {
                super::scope::Values::Stored(info, first) => {
                    id.checked_sub(*first).filter(|at| *at < info.heads.len())?
                }
                super::scope::Values::Derived(_, exprs) => {
                    exprs.iter().position(|expr| expr.as_column() == Some(id))?
                }
            };
            let name = [offer.alias.as_str(), offer.heads()[at].name.as_str()];
            Some(offer.database.as_deref().into_iter().chain(name).collect())
        })
    }
}

/// The type of a value that is never NULL.
pub fn sure(kind: ColumnType) -> Type {
    Type { nullable: false, ..Type::of(kind) }
}
