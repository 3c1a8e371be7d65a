//! Binds whole queries: WITH, UNION, INTERSECT and EXCEPT.
//!
//! A union becomes a derived table: `SELECT * FROM (…) ORDER BY … LIMIT …`. A WITH query is bound again wherever its name
//! is used.

use crate::bind::coerce::widest;
use crate::bind::scaled::as_stored;
use crate::bind::scope::{Names, Offer, Values, same_name};
use crate::bind::select::{Tail, Used};
use crate::bind::tree::{Block, Joins, Part, Relation, Set, Source};
use crate::bind::{Binder, clipped, refuse, unsupported};
use crate::expr::{ColumnId, Expr, Op, Strength, Type};
use crate::function::types::width;
use plait_store::{Collation, Column, ColumnHead, ColumnType, Datum, Error, is_moment};
use sqlparser::ast::{self, SetExpr, SetOperator, SetQuantifier};
use std::cell::Cell;
use std::rc::Rc;
use std::sync::Arc;

/// A query counts as this many levels of an expression, because it needs as much of the stack.
pub const QUERY_LEVELS: usize = 3;

/// MySQL reserves so many characters for the text of a FLOAT.
const FLOAT_CHARS: u32 = 12;

/// A bound query.
#[derive(Debug)]
pub struct Query {
    pub block: Block,
    pub heads: Vec<ColumnHead>,
    /// The names of its FROM clause.
    pub names: Names,
}

/// A query of a WITH clause.
#[derive(Debug)]
pub struct Named {
    name: String,
    means: Means,
    /// The earlier queries, which this one can name.
    before: Option<Rc<Named>>,
}

#[derive(Debug)]
enum Means {
    /// The query, and the number of scopes around its WITH.
    Query { cte: Box<ast::Cte>, recursive: bool, scopes: usize },
    /// The row of the previous step of a recursion, the number of scopes around the step, and how often it is named.
    Previous { offer: Offer, scopes: usize, uses: Cell<usize> },
    /// The name of a recursion inside its first SELECT.
    TooEarly,
}

impl Named {
    /// Returns whether a step of a recursion has named the previous one.
    fn is_used(&self) -> bool {
        matches!(&self.means, Means::Previous { uses, .. } if uses.get() > 0)
    }
}

/// The rows of one or several queries.
pub struct Rows {
    pub set: Set,
    pub heads: Vec<ColumnHead>,
    pub types: Vec<Type>,
}

impl From<Query> for Rows {
    fn from(query: Query) -> Rows {
        let types = query.block.items.iter().map(|item| item.ty.clone()).collect();
        Rows { set: Set::Block(Box::new(query.block)), heads: query.heads, types }
    }
}

/// Gives the columns of a derived table the names from a list, if there is one.
pub fn rename(heads: &mut [ColumnHead], names: &[String]) -> Result<(), Error> {
    if !names.is_empty() && names.len() != heads.len() {
        let message = "In definition of view, derived table or common table expression, SELECT list and column names list \
                       have different column counts";
        return refuse(1353, "HY000", message);
    }
    heads.iter_mut().zip(names).for_each(|(head, name)| head.name.clone_from(name));
    let mut seen = std::collections::BTreeSet::new();
    match heads.iter().find(|head| !seen.insert(head.name.to_lowercase())) {
        Some(head) => refuse(1060, "42S21", format!("Duplicate column name '{}'", head.name)),
        None => Ok(()),
    }
}

pub fn column_names(alias: &ast::TableAlias) -> Vec<String> {
    alias.columns.iter().map(|column| column.name.value.clone()).collect()
}

fn tail_of(query: &ast::Query) -> Result<Tail<'_>, Error> {
    let foreign = query.fetch.is_some() || query.for_clause.is_some() || query.settings.is_some();
    if foreign || query.format_clause.is_some() || !query.pipe_operators.is_empty() {
        return unsupported(format!("the clauses of {}", clipped(query)));
    }
    let order = match &query.order_by {
        None => &[][..],
        Some(ast::OrderBy { kind: ast::OrderByKind::Expressions(list), interpolate: None }) => list,
        Some(other) => return unsupported(clipped(other)),
    };
    let (limit, offset) = match &query.limit_clause {
        None => (None, None),
        Some(ast::LimitClause::LimitOffset { limit, offset, limit_by }) if limit_by.is_empty() => {
            (limit.as_ref(), offset.as_ref().map(|offset| &offset.value))
        }
        Some(ast::LimitClause::OffsetCommaLimit { offset, limit }) => (Some(limit), Some(offset)),
        Some(other) => return unsupported(clipped(other)),
    };
    Ok(Tail { order, limit, offset, locks: &query.locks, used: Used::All })
}

/// An operator of sets, and whether it has ALL.
type Operator = (SetOperator, bool);

/// An operator with the query on its right.
type Link<'t> = (Operator, &'t SetExpr);

/// Splits a chain of set operators. The parser builds it as a tree that is deep on the left.
fn chain(mut body: &SetExpr) -> Result<(&SetExpr, Vec<Link<'_>>), Error> {
    let mut rest = Vec::new();
    while let SetExpr::SetOperation { left, op, set_quantifier, right } = body {
        let all = match set_quantifier {
            SetQuantifier::All => true,
            SetQuantifier::None | SetQuantifier::Distinct => false,
            other => return unsupported(format!("{op} {other}")),
        };
        rest.push(((*op, all), &**right));
        body = left;
    }
    rest.reverse();
    Ok((body, rest))
}

fn combined(left: Set, (op, all): Operator, right: Set) -> Set {
    if op != SetOperator::Union {
        return Set::Sift { sides: Box::new([left, right]), common: op == SetOperator::Intersect, all };
    }
    let mut sets = match (left, all) {
        (Set::Append(sets), _) => sets,
        (Set::Distinct(inner), false) => {
            if let Set::Append(sets) = *inner {
                sets
            } else {
                vec![*inner]
            }
        }
        (left, _) => vec![left],
    };
    sets.push(right);
    if all { Set::Append(sets) } else { Set::Distinct(Box::new(Set::Append(sets))) }
}

/// The characters that MySQL reserves for a number with its sign; 0 for other types.
fn chars_of_number(item: &Expr) -> u32 {
    match item.as_constant().and_then(Datum::to_text) {
        _ if !item.ty.is_number() => 0,
        Some(text) => text.len() as u32 + 1,
        None => width(item.ty.kind),
    }
}

/// Makes a value fit the column of a recursion.
fn fit(item: &mut Expr, name: &str, ty: &Type) {
    let collation = if ty.is_text() { ty.collation } else { Collation::default() };
    let column =
        Column { name: name.to_owned(), kind: ty.kind, collation, nullable: true, ..Column::default() };
    *item = Expr::new(Op::Fit(Arc::new(column)), vec![item.take()], ty.clone());
}

fn other_width<T>() -> Result<T, Error> {
    refuse(1222, "21000", "The used SELECT statements have a different number of columns")
}

impl Binder<'_, '_> {
    pub fn query(&mut self, query: &ast::Query) -> Result<Query, Error> {
        self.query_for(query, Used::All)
    }

    pub(super) fn query_for(&mut self, query: &ast::Query, used: Used) -> Result<Query, Error> {
        let tail = Tail { used, ..tail_of(query)? };
        self.needs.nowait |= query.locks.iter().any(|clause| clause.nonblock == Some(ast::NonBlock::Nowait));
        if query.locks.len() > 1 && query.locks.iter().any(|clause| clause.of.is_none()) {
            let why = "A table appears in multiple locking clauses; give each clause its own tables with OF.";
            return refuse(3569, "HY000", why);
        }
        self.needs.has_clause |= !query.locks.is_empty();
        self.needs.for_update |= query.locks.iter().any(|clause| clause.lock_type == ast::LockType::Update);
        self.needs.skips |=
            query.locks.iter().any(|clause| clause.nonblock == Some(ast::NonBlock::SkipLocked));
        self.nested(QUERY_LEVELS, |binder| {
            binder.with(query.with.as_ref(), |binder| binder.body(&query.body, tail))
        })
    }

    /// Runs `bind` where the queries of a WITH clause can be named.
    pub(super) fn with<T>(
        &mut self,
        with: Option<&ast::With>,
        bind: impl FnOnce(&mut Self) -> Result<T, Error>,
    ) -> Result<T, Error> {
        let Some(with) = with else { return bind(self) };
        let before = self.named.clone();
        for (at, cte) in with.cte_tables.iter().enumerate() {
            let name = cte.alias.name.value.clone();
            if cte.from.is_some() || cte.materialized.is_some() {
                return unsupported("the clauses of this WITH");
            }
            if with.cte_tables[..at].iter().any(|other| same_name(&other.alias.name.value, &name)) {
                return refuse(1066, "42000", format!("Not unique table/alias: '{name}'"));
            }
            let means = Means::Query {
                cte: Box::new(cte.clone()),
                recursive: with.recursive,
                scopes: self.scopes.len(),
            };
            self.named = Some(Rc::new(Named { name, means, before: self.named.take() }));
        }
        let bound = bind(self);
        self.named = before;
        bound
    }

    fn body(&mut self, body: &SetExpr, tail: Tail<'_>) -> Result<Query, Error> {
        let (first, mut counts) = (self.frame().width, false);
        let rows = match body {
            SetExpr::Select(select) => return self.select(select, tail),
            SetExpr::Query(inner) => {
                let mut query =
                    self.query_for(inner, if tail.limit.is_none() { tail.used } else { Used::All })?;
                tail.lock(&mut query.block.joins)?;
                if tail.order.is_empty() && tail.limit.is_none() && tail.offset.is_none() {
                    return Ok(query);
                }
                query.into()
            }
            _ if !tail.locks.is_empty() => return unsupported("FOR UPDATE of a UNION"),
            SetExpr::SetOperation { .. } => {
                let (head, rest) = chain(body)?;
                let (ops, bodies): (Vec<_>, Vec<_>) = rest.into_iter().unzip();
                let parts = [head].into_iter().chain(bodies).map(|body| self.part(body));
                let mut parts = parts.collect::<Result<Vec<_>, _>>()?;
                // SQL_CALC_FOUND_ROWS stands in the first SELECT, and counts the rows of the whole union.
                counts = std::mem::take(&mut parts[0].block.counts);
                self.combine(parts, &ops)?
            }
            SetExpr::Values(values) => {
                let parts =
                    values.rows.iter().map(|row| self.values(&row.content)).collect::<Result<Vec<_>, _>>()?;
                let ops = vec![(SetOperator::Union, true); parts.len() - 1];
                self.combine(parts, &ops)?
            }
            SetExpr::Table(table) => {
                let name = |name: &Option<ast::Ident>| name.as_ref().map(|name| name.value.clone());
                let name = crate::parse::name::TableRef::new(
                    name(&table.schema_name),
                    name(&table.table_name).unwrap_or_default(),
                );
                let (joins, names) = self.named_table(&name, false)?;
                return self.all_of(Block { joins, ..Block::default() }, names, first, tail);
            }
            other => return unsupported(clipped(other)),
        };
        let (joins, names) = self.derived(rows, String::new(), first)?;
        self.all_of(Block { joins, counts, ..Block::default() }, names, first, tail)
    }

    fn part(&mut self, body: &SetExpr) -> Result<Query, Error> {
        self.nested(QUERY_LEVELS, |binder| binder.body(body, Tail { used: Used::Rows, ..Tail::default() }))
    }

    /// Joins queries by the operators between them, and gives their items common types.
    fn combine(&mut self, mut parts: Vec<Query>, ops: &[Operator]) -> Result<Rows, Error> {
        if parts.iter().any(|part| part.heads.len() != parts[0].heads.len()) {
            return other_width();
        }
        self.nested(
            ops.windows(2).filter(|pair| pair[0] != pair[1] || pair[0].0 != SetOperator::Union).count(),
            |_| Ok(()),
        )?;
        // As in MySQL, the ORDER BY of a part counts only for its LIMIT.
        for block in parts.iter_mut().map(|part| &mut part.block) {
            if block.limit.is_none() && block.offset.is_none() {
                block.order.clear();
            }
        }
        let (mut heads, mut types) = (Vec::new(), Vec::new());
        for at in 0..parts[0].heads.len() {
            let mut items: Vec<_> = parts.iter_mut().map(|part| &mut part.block.items[at]).collect();
            self.align_instants(&mut items);
            let ty = Type { members: None, ..widest(items.iter().map(|item| &item.ty), "UNION")? };
            if ty.strength == Strength::Mixed && !self.is_stored() {
                return refuse(1271, "HY000", "Illegal mix of collations for operation 'UNION'");
            }
            let ty = self.scaled(ty, items.iter().map(|item| &item.ty), None);
            let texts = items.iter().filter(|item| !item.ty.is_number());
            let chars_max = texts.map(|item| width(item.ty.kind)).max().unwrap_or(0);
            let decimal_chars = items.iter().map(|item| chars_of_number(item)).max().unwrap_or(0);
            for item in items {
                match item.ty.kind {
                    ColumnType::Float if ty.is_text() => self.show_bits(item, chars_max.max(FLOAT_CHARS)),
                    ColumnType::Decimal { .. } if ty.is_text() => {
                        self.show_all_digits(item, Some(chars_max.max(decimal_chars)))
                    }
                    _ => {}
                }
                self.widen(item, &ty);
                self.round_to_scale(item, &ty);
            }
            heads.push(ty.head(parts[0].heads[at].name.clone()));
            types.push(as_stored(ty));
        }
        let mut sets = parts.into_iter().map(|part| Set::Block(Box::new(part.block)));
        let first = sets.next().expect("there is a first query");
        let set = ops.iter().zip(sets).fold(first, |left, (op, right)| combined(left, *op, right));
        Ok(Rows { set, heads, types })
    }

    /// Makes rows a derived table. `first` is the first column that their queries use.
    pub(super) fn derived(
        &mut self,
        rows: Rows,
        alias: String,
        first: ColumnId,
    ) -> Result<(Joins, Names), Error> {
        self.may_read()?;
        let Rows { set, heads, types } = rows;
        let columns = self.columns(heads.len())?;
        let exprs = columns.clone().zip(&types).map(|(id, ty)| Expr::column(id, ty.clone())).collect();
        let values = Values::Derived(heads.into(), exprs);
        let names = Names::of(Offer { alias: alias.clone(), database: None, values, nullable: false });
        let source = Source::Derived { set: Box::new(set), inner: first..columns.end, types, is_view: false };
        Ok((
            Joins {
                parts: vec![Part::Relation(Relation { alias, columns, source, hints: Default::default() })],
                conditions: Vec::new(),
            },
            names,
        ))
    }

    /// Binds the name of a WITH query in FROM; `None` if there is none with this name.
    pub(super) fn named_query(
        &mut self,
        name: &str,
        alias: &str,
        optional: bool,
    ) -> Result<Option<(Joins, Names)>, Error> {
        let mut all = std::iter::successors(self.named.clone(), |named| named.before.clone());
        let Some(named) = all.find(|named| same_name(&named.name, name)) else { return Ok(None) };
        let (cte, recursive, scopes) = match &named.means {
            Means::Query { cte, recursive, scopes } => (cte, *recursive, *scopes),
            Means::Previous { offer, scopes, uses }
                if !optional && *scopes == self.scopes.len() && uses.get() == 0 =>
            {
                uses.set(1);
                return Ok(Some((
                    Joins::default(),
                    Names::of(Offer { alias: alias.into(), ..offer.clone() }),
                )));
            }
            Means::Previous { .. } => {
                let message = format!(
                    "In recursive query block of Recursive Common Table Expression '{name}', the recursive table must be \
                     referenced only once, not in any subquery, and not on the right side of a LEFT JOIN"
                );
                return refuse(3577, "HY000", message);
            }
            Means::TooEarly => {
                let message = format!(
                    "Recursive Common Table Expression '{name}' should begin with a SELECT that does not name it"
                );
                return refuse(3574, "HY000", message);
            }
        };
        let inner = self.scopes.split_off(scopes.min(self.scopes.len()));
        let outer = std::mem::replace(&mut self.named, named.before.clone());
        let first = self.frame().width;
        let bound = match recursive {
            true => self
                .nested(QUERY_LEVELS, |binder| binder.recursion(cte))
                .and_then(|rows| self.derived(rows, alias.into(), first)),
            false => self
                .query(&cte.query)
                .and_then(|query| self.subtable(query, alias, &column_names(&cte.alias), first, optional)),
        };
        self.scopes.extend(inner);
        self.named = outer;
        bound.map(Some)
    }

    /// Returns whether an item has an exact number or a string, whose type is no narrower than in MySQL. That of a variable or
    /// a parameter fits only its present value.
    fn is_sized(&mut self, item: &Expr) -> bool {
        let (ty, is_of_session, frame) = (&item.ty, self.needs.once, self.frame());
        let is_parameter =
            |part: &Expr| part.as_column().and_then(|id| frame.input(id)).is_some_and(|it| it.literal);

        let is_exact =
            !ty.is_null() && !ty.is_float() && !ty.is_json() && !is_moment(ty.kind) && ty.members.is_none();
        is_exact && !is_of_session && !item.any(&mut |part| is_parameter(part))
    }

    /// Binds a query of WITH RECURSIVE. Its first SELECT decides the types of the columns.
    fn recursion(&mut self, cte: &ast::Cte) -> Result<Rows, Error> {
        let (name, before, tail) = (cte.alias.name.value.clone(), self.named.clone(), tail_of(&cte.query)?);
        let named = |means| Some(Rc::new(Named { name: name.clone(), means, before: before.clone() }));
        let (head, rest) = chain(&cte.query.body)?;
        self.named = named(Means::TooEarly);
        let plain = tail.order.is_empty() && tail.limit.is_none() && cte.query.with.is_none();
        if rest.is_empty() || !plain || rest.iter().any(|((op, _), _)| *op != SetOperator::Union) {
            let mut rows = Rows::from(self.query(&cte.query).or_else(|error| match error {
                Error::Sql { code: 3574, .. } if !rest.is_empty() => {
                    unsupported("ORDER BY, LIMIT, WITH, INTERSECT or EXCEPT in a recursion")
                }
                error => Err(error),
            })?);
            rename(&mut rows.heads, &column_names(&cte.alias))?;
            return Ok(rows);
        }
        let anchor = self.part(head)?;
        let are_sized = Vec::from_iter(anchor.block.items.iter().map(|item| self.is_sized(item)));
        let Rows { set, mut heads, mut types } = anchor.into();
        rename(&mut heads, &column_names(&cte.alias))?;
        for (head, ty) in heads.iter_mut().zip(&mut types) {
            let kind = if ty.is_null() { ColumnType::Text { chars_max: 0 } } else { ty.kind };
            *ty = Type { kind, nullable: true, ..ty.clone() };
            *head = ty.head(std::mem::take(&mut head.name));
        }
        let previous = self.columns(heads.len())?;
        let exprs = previous.clone().zip(&types).map(|(id, ty)| Expr::column(id, ty.clone())).collect();
        let offer = Offer {
            alias: name.clone(),
            database: None,
            values: Values::Derived(heads.clone().into(), exprs),
            nullable: false,
        };
        let (mut anchors, mut steps) = (vec![set], Vec::new());
        for (_, body) in &rest {
            let step = named(Means::Previous {
                offer: offer.clone(),
                scopes: self.scopes.len(),
                uses: Cell::new(0),
            });
            self.named.clone_from(&step);
            let mut block = self.part(body)?.block;
            if block.items.len() != types.len() {
                return other_width();
            }
            for (item, ty) in block.items.iter_mut().zip(&types) {
                self.widen(item, ty);
                self.round_to_scale(item, ty);
            }
            let is_recursive = step.as_ref().is_some_and(|step| step.is_used());
            for (at, item) in
                block.items.iter_mut().enumerate().filter(|(at, _)| is_recursive && are_sized[*at])
            {
                fit(item, &heads[at].name, &types[at]);
            }
            if is_recursive
                && (block.grouping.is_some()
                    || !block.windows.is_empty()
                    || block.distinct
                    || block.limit.is_some())
            {
                let message = format!(
                    "Recursive Common Table Expression '{name}' can contain neither aggregation, window functions, DISTINCT nor LIMIT in a recursive query block"
                );
                return refuse(3575, "HY000", message);
            }
            if is_recursive { &mut steps } else { &mut anchors }.push(Set::Block(Box::new(block)));
        }
        let (anchor, step) = (Box::new(Set::Append(anchors)), Box::new(Set::Append(steps)));
        let distinct = rest.iter().any(|((_, all), _)| !all);
        Ok(Rows { set: Set::Recursion { anchor, step, previous: previous.start, distinct }, heads, types })
    }
}
