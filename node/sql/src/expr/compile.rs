//! Compiles a parsed expression. Names become column positions, and values known at planning time become
//! constants.
//!
//! Constant subexpressions are folded. The order of evaluation is not changed.

use crate::expr::alike::{compared, value_of};
use crate::expr::function::dates::{SHIFT, SHIFT_CLOCK, shifted};
use crate::expr::literal::{literal, target};
use crate::expr::operator::{folded, negated, operator};
use crate::expr::{Checks, Comparison, Expr, Row, Target, check};
use crate::parse::text::EXPR_DEPTH_MAX;
use crate::parse::tree::{Item, TableRef};
use crate::select::compound::Scope;
use crate::select::group::Aggregate;
use crate::select::sub::{Kind, Sub};
use crate::select::{Place, Select, compound};
use crate::session::Context;
use crate::session::vars::Vars;
use plait_store::{ColumnHead, ColumnType, Datum, Error, Moment, TableInfo, is_moment};
use sqlparser::ast::{self, BinaryOperator, Expr as Ast, UnaryOperator};
use std::cell::RefCell;
use std::sync::Arc;

/// The columns to which names can refer.
#[derive(Debug, Clone, Copy)]
pub struct Columns<'a> {
    pub database: &'a str,
    /// Name or alias of the table. If empty, each column's own `table` field is used.
    pub table: &'a str,
    pub heads: &'a [ColumnHead],
}

impl Columns<'_> {
    /// Returns the position of the named column. The name may be qualified with a table and a database.
    pub fn find(&self, names: &[&str]) -> Option<usize> {
        self.all(names).next()
    }

    fn all<'n>(&'n self, names: &'n [&str]) -> impl Iterator<Item = usize> {
        let (of, column) = match *names {
            [column] => (None, column),
            [table, column] => (Some(table), column),
            [database, table, column] if database == self.database => (Some(table), column),
            _ => (Some("."), ""),
        };
        let owner = move |head: &ColumnHead| {
            of.is_none_or(|of| of == if self.table.is_empty() { &head.table } else { self.table })
        };
        (self.heads.iter().enumerate())
            .filter(move |(_, head)| head.name.eq_ignore_ascii_case(column) && owner(head))
            .map(|(at, _)| at)
    }

    /// Position of a column; an ambiguous name is an error.
    fn meant(&self, names: &[&str], merged: &[usize], clause: &str) -> Result<Option<usize>, Error> {
        let mut places = self.all(names).filter(|at| names.len() > 1 || !merged.contains(at));
        let first = places.next();
        if places.next().is_some() {
            let name = names.join(".");
            let message = format!("Column '{name}' in {clause} is ambiguous");
            return Err(Error::Sql { code: 1052, state: "23000", message });
        }
        Ok(first)
    }
}

/// The context in which an expression is compiled.
pub struct Compiler<'a> {
    pub vars: &'a Vars,
    pub ctx: &'a Context<'a>,
    /// The columns in scope; `None` if the statement has no table.
    pub columns: Option<Columns<'a>>,
    /// Name of the clause, for MySQL's error about an unknown column.
    pub clause: &'static str,
    /// The aggregates found so far; `None` if aggregates are not allowed.
    pub aggregates: Option<Vec<Aggregate>>,
    /// Aliases, which can be used in `HAVING`, `ORDER BY` and `GROUP BY`.
    pub aliases: Vec<(String, Arc<Ast>)>,
    /// True if an alias hides a column of the same name.
    pub aliases_first: bool,
    /// Finds tables for subqueries; `None` if subqueries are not allowed.
    pub tables: Option<Tables<'a>>,
    /// Lists all tables with their row counts. See [`Place::list`].
    pub list: Option<List<'a>>,
    /// The named queries of WITH clauses.
    pub scope: Option<&'a Scope>,
    /// Columns of the outer query.
    pub outer: Option<Columns<'a>>,
    /// Subqueries and other information collected from all expressions of one query.
    pub gathered: Option<&'a RefCell<Gathered>>,
    /// Positions of columns that a USING clause has merged with a column of an earlier table.
    pub merged: &'a [usize],
    /// Columns that are compared case-insensitively. Only information_schema has such columns.
    pub caseless: &'a [usize],
    /// Position of the new row's first cell, for `VALUES(column)` in `ON DUPLICATE KEY UPDATE`.
    pub new_row: Option<usize>,
}

/// Lists all tables, with their numbers of rows.
pub type List<'a> = &'a dyn Fn(&str) -> Vec<Vec<plait_store::Value>>;

/// Finds a table's definition.
pub type Tables<'a> = &'a dyn Fn(&TableRef) -> Result<Arc<TableInfo>, Error>;

/// Information collected from all expressions of one query.
#[derive(Debug, Default)]
pub struct Gathered {
    pub subs: Vec<Sub>,
    /// True if an expression refers to the outer query's row.
    pub outer: bool,
}

/// Error 1235: a feature is not supported.
pub fn unsupported<T>(what: impl Into<String>) -> Result<T, Error> {
    Err(Error::Unsupported { what: what.into() })
}

/// The parts of a dotted name.
pub fn names(name: &ast::ObjectName) -> Result<Vec<&str>, Error> {
    let part = |part: &'_ ast::ObjectNamePart| match part {
        ast::ObjectNamePart::Identifier(_) => Ok(()),
        ast::ObjectNamePart::Function(_) => unsupported("a function as a name"),
    };
    name.0.iter().try_for_each(part)?;
    Ok(name.0.iter().filter_map(|part| part.as_ident()).map(|ident| ident.value.as_str()).collect())
}

impl<'a> Compiler<'a> {
    pub fn new(
        vars: &'a Vars,
        ctx: &'a Context<'a>,
        columns: Option<Columns<'a>>,
        clause: &'static str,
    ) -> Self {
        Compiler {
            vars,
            ctx,
            columns,
            clause,
            aggregates: None,
            aliases: Vec::new(),
            aliases_first: false,
            new_row: None,
            tables: None,
            list: None,
            scope: None,
            outer: None,
            gathered: None,
            merged: &[],
            caseless: &[],
        }
    }

    pub fn compile(&mut self, tree: &Ast) -> Result<Expr, Error> {
        self.part(tree, 0)
    }

    /// Compiles a condition.
    pub fn condition(&mut self, tree: &Ast) -> Result<Expr, Error> {
        let condition = self.compile(tree)?;
        Ok(self.truth(condition))
    }

    /// The value of a constant expression.
    pub fn value(&mut self, tree: &Ast) -> Result<Datum<'static>, Error> {
        let compiled = self.compile(tree)?;
        Ok(compiled.eval(Row::EMPTY, &Checks::strict())?.into_owned())
    }

    /// Compiles a subexpression. This function only calls other functions, to keep its stack frame small: there
    /// is one frame for each level of recursion.
    pub(crate) fn part(&mut self, tree: &Ast, depth: usize) -> Result<Expr, Error> {
        if depth > EXPR_DEPTH_MAX {
            let (got, max) = (depth as u64, EXPR_DEPTH_MAX as u64);
            return Err(Error::TooLarge { what: "the depth of an expression", got, max });
        }
        let deeper = depth + 1;
        match tree {
            Ast::Nested(inner) => self.part(inner, deeper),
            Ast::Value(value) => match &value.value {
                ast::Value::Placeholder(name) => self.blank(name),
                other => literal(other),
            },
            Ast::Identifier(ident) => self.name(std::slice::from_ref(ident), depth),
            Ast::CompoundIdentifier(parts) => self.name(parts, depth),
            Ast::BinaryOp { .. } => self.binary(tree, depth),
            Ast::UnaryOp { op, expr } => self.unary(op, expr, deeper),
            Ast::IsNull(_)
            | Ast::IsNotNull(_)
            | Ast::IsUnknown(_)
            | Ast::IsNotUnknown(_)
            | Ast::IsTrue(_)
            | Ast::IsNotTrue(_)
            | Ast::IsFalse(_)
            | Ast::IsNotFalse(_) => self.is(tree, deeper),
            Ast::In { expr, target: ast::InTarget::List(list), negated, .. } => {
                self.in_list(expr, list, *negated, deeper)
            }
            Ast::In { expr, target: ast::InTarget::Subquery(query), negated: not, .. } => {
                let sought = self.part(expr, deeper)?;
                Ok(negated(*not, self.in_sub(sought, query)?))
            }
            Ast::Subquery(query) => match self.bare(query, deeper)? {
                Some(item) => Ok(item),
                None => self.sub(query, Kind::Scalar).map(|(at, kind)| Expr::Sub(at, kind)),
            },
            Ast::Exists { subquery, negated: not } => {
                let (at, kind) = self.sub(subquery, Kind::Exists)?;
                Ok(negated(*not, Expr::Sub(at, kind)))
            }
            Ast::Between { .. } => self.between(tree, deeper),
            Ast::Like { .. } => self.like(tree, deeper),
            Ast::Case { .. } => self.case(tree, deeper),
            Ast::Cast { .. } | Ast::Convert { .. } | Ast::Collate { .. } | Ast::Prefixed { .. } => {
                self.conversion(tree, deeper)
            }
            Ast::Substring { .. }
            | Ast::Trim { .. }
            | Ast::Position { .. }
            | Ast::Ceil { .. }
            | Ast::Extract { .. }
            | Ast::Floor { .. } => self.special_call(tree, deeper),
            Ast::TypedString(typed) => self.typed(typed),
            Ast::Function(function) => self.function(function, deeper),
            other => not_done(other),
        }
    }

    /// Compiles a `?` placeholder of a prepared statement.
    fn blank(&self, name: &str) -> Result<Expr, Error> {
        let at = name.strip_prefix('?').and_then(|number| number.parse::<usize>().ok());
        let value = at.and_then(|at| self.vars.params.get(at));
        let why = "a placeholder stands in a statement that was not prepared";
        value.cloned().map(Expr::Const).ok_or_else(|| Error::Syntax { why: why.into() })
    }

    /// `DATE '2024-02-29'`, `TIMESTAMP '…'`.
    fn typed(&self, typed: &ast::TypedString) -> Result<Expr, Error> {
        let Target::Moment(kind) = target(&typed.data_type)? else { return unsupported(typed.to_string()) };
        let ast::Value::SingleQuotedString(text) = &typed.value.value else {
            return unsupported(typed.to_string());
        };
        let kind = match kind {
            // The type gets as many fractional digits as the literal has.
            ColumnType::DateTime { .. } => {
                let digits = text.split_once('.').map_or(0, |(_, fraction)| fraction.trim_end().len().min(6));
                ColumnType::DateTime { digits: digits as u8 }
            }
            kind => kind,
        };
        let kept = Moment::parse(text, kind).and_then(|moment| moment.kept(kind));
        kept.map(|text| Expr::moment(kind, text)).ok_or_else(|| Error::Sql {
            code: 1525,
            state: "HY000",
            message: format!("Incorrect {} value: '{text}'", typed.data_type),
        })
    }

    fn unary(&mut self, op: &UnaryOperator, inner: &Ast, depth: usize) -> Result<Expr, Error> {
        let inner = self.part(inner, depth)?;
        Ok(match op {
            UnaryOperator::Not | UnaryOperator::BangNot => Expr::Not(Box::new(self.truth(inner))),
            UnaryOperator::Minus => folded(Expr::Negate(Box::new(self.number(inner)))),
            UnaryOperator::Plus => inner,
            UnaryOperator::BitwiseNot => Expr::Invert(Box::new(self.number(inner))),
            other => return unsupported(format!("operator {other}")),
        })
    }

    fn is(&mut self, tree: &Ast, depth: usize) -> Result<Expr, Error> {
        let (inner, want, not) = match tree {
            Ast::IsNull(inner) | Ast::IsUnknown(inner) => (inner, None, false),
            Ast::IsNotNull(inner) | Ast::IsNotUnknown(inner) => (inner, None, true),
            Ast::IsTrue(inner) => (inner, Some(true), false),
            Ast::IsNotTrue(inner) => (inner, Some(true), true),
            Ast::IsFalse(inner) => (inner, Some(false), false),
            Ast::IsNotFalse(inner) => (inner, Some(false), true),
            other => return not_done(other),
        };
        let inner = self.part(inner, depth)?;
        let asked = match want {
            None => Expr::IsNull(Box::new(inner)),
            Some(want) => Expr::Is(want, Box::new(self.truth(inner))),
        };
        Ok(negated(not, asked))
    }

    fn in_list(&mut self, sought: &Ast, list: &[Ast], not: bool, depth: usize) -> Result<Expr, Error> {
        let mut parts = Vec::with_capacity(list.len() + 1);
        parts.push(self.part(sought, depth)?);
        for item in list {
            parts.push(self.part(item, depth)?);
        }
        let moment = |part: &Expr| is_moment(self.kinds().of(part));
        if !moment(&parts[0]) && parts.iter().any(moment) {
            // Compare the value with each list item separately, so that only date items are compared as dates.
            let sought = parts.remove(0);
            let equal = |item| {
                let mut pair = [sought.clone(), item];
                self.alike(&mut pair);
                Expr::Compare(Comparison::Eq, Box::new(pair))
            };
            return Ok(negated(not, Expr::Or(parts.into_iter().map(equal).collect())));
        }
        self.alike(&mut parts);
        Ok(negated(not, Expr::In(parts)))
    }

    fn between(&mut self, tree: &Ast, depth: usize) -> Result<Expr, Error> {
        let Ast::Between { expr, negated: not, low, high } = tree else { return not_done(tree) };
        let mut parts = Box::new([self.part(expr, depth)?, self.part(low, depth)?, self.part(high, depth)?]);
        self.alike(&mut *parts);
        Ok(negated(*not, Expr::Between(parts)))
    }

    fn like(&mut self, tree: &Ast, depth: usize) -> Result<Expr, Error> {
        let Ast::Like { negated: not, any: false, expr, pattern, escape_char } = tree else {
            return not_done(tree);
        };
        let escape = match escape_char {
            None => None,
            Some(tree) => {
                let escape = value_of(&self.part(tree, depth)?);
                let text = escape.as_ref().map_or(Some("??".into()), Datum::to_text).unwrap_or_default();
                let mut chars = text.chars();
                match (chars.next(), chars.next()) {
                    (escape, None) => escape,
                    _ => {
                        let message = "Incorrect arguments to ESCAPE".to_owned();
                        return Err(Error::Sql { code: 1210, state: "HY000", message });
                    }
                }
            }
        };
        let mut sides = [self.part(expr, depth)?, self.part(pattern, depth)?];
        self.without_case(&mut sides);
        let [text, pattern] = sides.map(Box::new);
        Ok(negated(*not, Expr::Like { text, pattern, escape }))
    }

    fn case(&mut self, tree: &Ast, depth: usize) -> Result<Expr, Error> {
        let Ast::Case { operand, conditions, else_result, .. } = tree else { return not_done(tree) };
        let mut operand = self.boxed(operand.as_deref(), depth)?;
        let (mut whens, mut thens) = (Vec::new(), Vec::new());
        for arm in conditions {
            whens.push(self.part(&arm.condition, depth)?);
            thens.push(self.part(&arm.result, depth)?);
        }
        if let Some(operand) = &mut operand {
            let compared = std::mem::replace(&mut **operand, Expr::Const(Datum::Null));
            whens.insert(0, compared);
            self.alike(&mut whens);
            **operand = whens.remove(0);
        } else {
            whens = whens.into_iter().map(|when| self.truth(when)).collect();
        }
        let mut other = self.boxed(else_result.as_deref(), depth)?;
        self.united(thens.iter_mut().chain(other.as_deref_mut()));
        Ok(Expr::Case { operand, arms: whens.into_iter().zip(thens).collect(), other })
    }

    fn conversion(&mut self, tree: &Ast, depth: usize) -> Result<Expr, Error> {
        match tree {
            Ast::Cast { kind: ast::CastKind::Cast, expr, data_type, format: None, .. }
            | Ast::Convert { expr, data_type: Some(data_type), .. } => {
                let inner = self.part(expr, depth)?;
                Ok(folded(self.cast(inner, target(data_type)?)))
            }
            // `CONVERT(x USING utf8mb4)` needs no change of character set: all text is already utf8mb4.
            Ast::Convert { expr, data_type: None, .. } => {
                let target = Target::Text { chars_max: None };
                Ok(folded(Expr::Cast(target, Box::new(self.part(expr, depth)?))))
            }
            Ast::Collate { expr, collation } => match names(collation)?[..] {
                [name] if name.eq_ignore_ascii_case("utf8mb4_bin") || name.eq_ignore_ascii_case("binary") => {
                    self.part(expr, depth)
                }
                _ => unsupported(format!("COLLATE {collation}")),
            },
            Ast::Prefixed { prefix, value } => self.prefixed(prefix, value, depth),
            other => not_done(other),
        }
    }

    /// Compiles functions that the parser represents with their own syntax nodes.
    fn special_call(&mut self, tree: &Ast, depth: usize) -> Result<Expr, Error> {
        let (name, args): (&str, Vec<&Ast>) = match tree {
            Ast::Substring { expr, substring_from: Some(from), substring_for: None, .. } => {
                ("SUBSTRING", vec![expr, from])
            }
            Ast::Substring { expr, substring_from: Some(from), substring_for: Some(count), .. } => {
                ("SUBSTRING", vec![expr, from, count])
            }
            Ast::Trim { expr, trim_where, trim_what: None, trim_characters: None } => match trim_where {
                None | Some(ast::TrimWhereField::Both) => ("TRIM", vec![expr]),
                Some(ast::TrimWhereField::Leading) => ("LTRIM", vec![expr]),
                Some(ast::TrimWhereField::Trailing) => ("RTRIM", vec![expr]),
            },
            Ast::Trim { .. } => return unsupported("TRIM of other characters than blanks"),
            Ast::Position { expr, r#in } => ("LOCATE", vec![expr, r#in]),
            Ast::Ceil { expr, .. } => ("CEIL", vec![expr]),
            Ast::Floor { expr, .. } => ("FLOOR", vec![expr]),
            Ast::Extract { field, expr, .. } => {
                let arg = self.part(expr, depth)?;
                return self.call(&field.to_string().to_ascii_uppercase(), vec![arg]);
            }
            other => return not_done(other),
        };
        let args = args.into_iter().map(|arg| self.part(arg, depth)).collect::<Result<_, _>>()?;
        self.call(name, args)
    }

    pub(crate) fn boxed(&mut self, tree: Option<&Ast>, depth: usize) -> Result<Option<Box<Expr>>, Error> {
        tree.map(|tree| self.part(tree, depth).map(Box::new)).transpose()
    }

    /// Compiles a subquery without a table, such as `(SELECT 1/3)`. As in MariaDB, the subquery is replaced by
    /// its expression, so the result keeps the extra digits that are not displayed.
    fn bare(&mut self, query: &ast::Query, depth: usize) -> Result<Option<Expr>, Error> {
        let no_table = matches!(&*query.body, ast::SetExpr::Select(select) if select.from.is_empty());
        if !no_table || self.clause == check::CLAUSE {
            return Ok(None);
        }
        let tree = compound::query(query.clone(), &[], self.scope.unwrap_or(&None))?;
        let [Item::One { tree: item, .. }] = &tree.items[..] else { return Ok(None) };
        let plain = tree.from.is_empty() && tree.filter.is_none() && tree.having.is_none();
        let item = Arc::clone(item);
        if !plain || !tree.group.is_empty() || tree.limit.is_some() || tree.offset.is_some() || asks(&item) {
            return Ok(None);
        }
        let (aggregates, aliases) = (self.aggregates.take(), std::mem::take(&mut self.aliases));
        let compiled = self.part(&item, depth);
        (self.aggregates, self.aliases) = (aggregates, aliases);
        // If the expression cannot be compiled alone, for example because it has an aggregate, it stays a subquery.
        Ok(compiled.ok())
    }

    /// Plans a subquery; returns its number and the type of its value.
    fn sub(&mut self, query: &ast::Query, kind: Kind) -> Result<(usize, ColumnType), Error> {
        let (Some(tables), Some(gathered)) = (self.tables, self.gathered) else {
            return unsupported("subqueries in this place");
        };
        let tree = compound::query(query.clone(), &[], self.scope.unwrap_or(&None))?;
        let place = Place {
            vars: self.vars,
            ctx: self.ctx,
            tables: Some(tables),
            list: self.list,
            outer: self.columns,
        };
        let mut select = Select::new(&tree, place)?;
        let columns = select.heads().len();
        let value = match kind {
            Kind::Exists => {
                select.only_first();
                ColumnType::Int { bits: 64 }
            }
            _ if columns != 1 => {
                let message = "Operand should contain 1 column(s)".into();
                return Err(Error::Sql { code: 1241, state: "21000", message });
            }
            _ => select.heads()[0].kind,
        };
        let (correlated, weight) = (select.correlated(), select.weight());
        let subs = &mut gathered.borrow_mut().subs;
        subs.push(Sub { kind, correlated, weight, select: Box::new(select) });
        Ok((subs.len() - 1, value))
    }

    /// `IN (SELECT …)`.
    fn in_sub(&mut self, mut sought: Expr, query: &ast::Query) -> Result<Expr, Error> {
        let (at, kind) = self.sub(query, Kind::List)?;
        let own = self.kinds().of(&sought);
        if kind != own && is_moment(kind) {
            compared(&mut sought, kind);
        } else if kind != own
            && is_moment(own)
            && let Some(gathered) = self.gathered
        {
            gathered.borrow_mut().subs[at].select.change_item(0, |item| compared(item, own));
        }
        Ok(Expr::InSub(Box::new(sought), at))
    }

    /// Resolves a name: a column, an alias or a variable.
    fn name(&mut self, parts: &[ast::Ident], depth: usize) -> Result<Expr, Error> {
        let first = &parts[0];
        if first.quote_style.is_none() && first.value.starts_with('@') {
            return self.variable(parts);
        }
        // Most names have only one part. Avoid an allocation in that case.
        let (one, several);
        let texts: &[&str] = match parts {
            [only] => {
                one = [only.value.as_str()];
                &one
            }
            parts => {
                several = parts.iter().map(|part| part.value.as_str()).collect::<Vec<_>>();
                &several
            }
        };
        let alias = match texts[..] {
            [name] => {
                self.aliases.iter().find(|(alias, _)| alias.eq_ignore_ascii_case(name)).map(|(_, tree)| tree)
            }
            _ => None,
        };
        let column = match self.columns.map(|columns| columns.meant(texts, self.merged, self.clause)) {
            // If the column name is ambiguous, use the select-list alias of that name.
            Some(Err(_)) if alias.is_some() => None,
            Some(column) => column?,
            None => None,
        };
        let outer = match (self.outer, column, alias) {
            (Some(outer), None, None) => outer.meant(texts, &[], self.clause)?,
            _ => None,
        };
        if let (Some(at), Some(gathered)) = (outer, self.gathered) {
            gathered.borrow_mut().outer = true;
            return Ok(Expr::Outer(at));
        }
        match (alias, column) {
            (Some(tree), None) => self.alias(&Arc::clone(tree), depth),
            (Some(tree), Some(_)) if self.aliases_first => self.alias(&Arc::clone(tree), depth),
            (_, Some(at)) => Ok(Expr::Column(at)),
            (None, None) => Err(Error::NoColumn { column: texts.join("."), place: self.clause.into() }),
        }
    }

    /// Compiles the expression that an alias stands for. Aliases are not visible inside that expression.
    fn alias(&mut self, tree: &Ast, depth: usize) -> Result<Expr, Error> {
        let aliases = std::mem::take(&mut self.aliases);
        let compiled = self.part(tree, depth + 1);
        self.aliases = aliases;
        compiled
    }

    fn variable(&self, parts: &[ast::Ident]) -> Result<Expr, Error> {
        let texts: Vec<&str> = parts.iter().map(|part| part.value.as_str()).collect();
        if self.clause == check::CLAUSE {
            return Err(plait_store::check::not_allowed(&texts.join(".")));
        }
        let datum = match texts[..] {
            [name] => match name.strip_prefix("@@") {
                Some(name) => self.vars.system(name, self.ctx)?,
                None => self.vars.user_var(&name[1..]),
            },
            [scope, name]
                if ["@@session", "@@local", "@@global"]
                    .iter()
                    .any(|known| known.eq_ignore_ascii_case(scope)) =>
            {
                self.vars.system(name, self.ctx)?
            }
            _ => return Err(Error::NoColumn { column: texts.join("."), place: self.clause.into() }),
        };
        Ok(Expr::Const(datum))
    }

    /// Compiles a binary operator. The parser builds a chain of operators as a left-deep tree, which this
    /// function walks in a loop. The length of the chain still counts as depth, because evaluation is recursive.
    fn binary(&mut self, tree: &Ast, depth: usize) -> Result<Expr, Error> {
        let mut chain = Vec::new();
        let mut rest = tree;
        while let Ast::BinaryOp { left, op, right } = rest {
            chain.push((op, &**right));
            rest = left;
        }
        let mut steps = depth;
        let mut all = self.part(rest, depth + 1)?;
        let mut last = None;
        while let Some((op, right)) = chain.pop() {
            if matches!(right, Ast::Interval(_)) && matches!(op, BinaryOperator::Plus | BinaryOperator::Minus)
            {
                let sign = if *op == BinaryOperator::Plus { 1 } else { -1 };
                (all, last) = (self.shifted(all, right, sign, depth)?, None);
                continue;
            }
            let right = self.part(right, depth + 1)?;
            // `a AND b AND c` becomes one list.
            match (&mut all, op) {
                (Expr::And(parts), BinaryOperator::And) if last == Some(op) => parts.push(right),
                (Expr::Or(parts), BinaryOperator::Or) if last == Some(op) => parts.push(right),
                _ => {
                    steps += 1;
                    if steps > EXPR_DEPTH_MAX {
                        let (got, max) = ((steps + chain.len()) as u64, EXPR_DEPTH_MAX as u64);
                        return Err(Error::TooLarge { what: "the depth of an expression", got, max });
                    }
                    all = self.compared(all, op, right)?;
                }
            }
            last = Some(op);
        }
        Ok(all)
    }

    /// Adds or subtracts an interval; a plain number is a number of days.
    pub(crate) fn shifted(&mut self, at: Expr, by: &Ast, sign: i64, depth: usize) -> Result<Expr, Error> {
        let (value, unit) = match by {
            Ast::Interval(ast::Interval { value, leading_field: Some(unit), last_field: None, .. }) => {
                (&**value, unit.to_string().to_ascii_uppercase())
            }
            Ast::Interval(other) => return unsupported(other.to_string()),
            days => (days, "DAY".to_owned()),
        };
        let count = self.part(value, depth + 1)?;
        let kind = self.kinds().of(&at);
        // For a constant string, use the number of fractional-second digits it contains. Other strings may have up
        // to six.
        let written = match value_of(&at) {
            _ if is_moment(kind) => kind,
            None => ColumnType::DateTime { digits: 6 },
            Some(Datum::Text(text)) if text.contains(':') => {
                let fraction = text.trim_end().split_once('.').map_or(0, |(_, fraction)| fraction.len());
                ColumnType::DateTime { digits: fraction.min(6) as u8 }
            }
            Some(_) => ColumnType::Date,
        };
        let digits = match shifted(written, self.kinds().of(&count), &unit) {
            ColumnType::DateTime { digits } => Datum::Int(digits.into()),
            _ => Datum::Null,
        };
        let args = vec![at, count, Expr::text(unit), Expr::Const(Datum::Int(sign)), Expr::Const(digits)];
        Ok(Expr::Call(if kind == ColumnType::Time { &SHIFT_CLOCK } else { &SHIFT }, args))
    }

    fn compared(&self, left: Expr, op: &BinaryOperator, right: Expr) -> Result<Expr, Error> {
        let mut sides = [left, right];
        match op {
            // Here `||` always concatenates. In sessions where it means OR, it was replaced before parsing.
            BinaryOperator::StringConcat => return self.call("CONCAT", sides.into()),
            BinaryOperator::And | BinaryOperator::Or | BinaryOperator::Xor => {
                sides = sides.map(|side| self.truth(side));
            }
            BinaryOperator::Eq
            | BinaryOperator::NotEq
            | BinaryOperator::Lt
            | BinaryOperator::LtEq
            | BinaryOperator::Gt
            | BinaryOperator::GtEq
            | BinaryOperator::Spaceship => self.alike(&mut sides),
            _ => sides = sides.map(|side| self.number(side)),
        }
        let [left, right] = sides;
        self.unsigned(operator(left, op, right)?)
    }

    /// `_utf8mb4'x'`, `N'x'`, `BINARY x`.
    fn prefixed(&mut self, prefix: &ast::Ident, value: &Ast, depth: usize) -> Result<Expr, Error> {
        let inner = self.part(value, depth)?;
        match prefix.value.to_ascii_lowercase().as_str() {
            "_utf8mb4" | "_utf8" | "_utf8mb3" | "_ascii" => {
                Ok(Expr::Cast(Target::Text { chars_max: None }, Box::new(inner)))
            }
            "_binary" | "binary" => Ok(Expr::Cast(Target::Bytes { bytes_max: None }, Box::new(inner))),
            _ => unsupported(format!("the introducer {prefix}")),
        }
    }
}

/// Returns whether an expression contains a query, or a lock function.
fn asks(tree: &Ast) -> bool {
    let text = tree.to_string().to_ascii_uppercase();
    text.contains("SELECT") || text.contains("LOCK")
}

/// The error for an unsupported expression.
fn not_done<T>(tree: &Ast) -> Result<T, Error> {
    let what = match tree {
        Ast::In { .. } | Ast::Subquery(_) | Ast::Exists { .. } | Ast::AnyOp { .. } | Ast::AllOp { .. } => {
            "subqueries"
        }
        Ast::RLike { .. } => "REGEXP",
        Ast::Tuple(_) => "row values",
        Ast::Interval(_) => "INTERVAL",
        Ast::MatchAgainst { .. } => "MATCH AGAINST",
        Ast::JsonAccess { .. } => "JSON",
        other => {
            let shown: String = other.to_string().chars().take(80).collect();
            return unsupported(format!("the expression {shown}"));
        }
    };
    unsupported(what)
}
