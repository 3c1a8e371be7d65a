//! Binds subqueries.
//!
//! EXISTS, NOT EXISTS and IN that a whole WHERE or ON depends on become semi-joins and anti-joins, which the planner
//! orders among the tables. Any other subquery gets a frame of its own, and runs when its value is needed.

use crate::bind::expr::{bare, comparison, row_parts, wrong_width};
use crate::bind::instant::instant;
use crate::bind::query::Query;
use crate::bind::scope::{Offer, Values};
use crate::bind::select::Used;
use crate::bind::tree::{Aggregate, Answer, Block, Fold, Frame, From, Grouping, Joins, Part, Subquery};
use crate::bind::{Binder, Reach, unsupported};
use crate::expr::equality::Equality;
use crate::expr::{Expr, Op, Type};
use crate::function::operators::Comparison;
use crate::function::types::BIGINT;
use crate::parse::chains;
use plait_store::{ColumnType, Error};
use sqlparser::ast::{self, BinaryOperator, Expr as Ast, UnaryOperator};

/// A WHERE has at most this many semi-joins. Further subqueries run by themselves.
const SEMIS_MAX: usize = 8;

/// The parts of a condition that AND joins, in their order.
fn conjuncts(tree: &Ast) -> Vec<&Ast> {
    let (mut all, mut open) = (Vec::new(), vec![tree]);
    while let Some(tree) = open.pop() {
        match bare(tree) {
            Ast::BinaryOp { left, op: BinaryOperator::And, right } => open.extend([&**right, left]),
            other => match chains::parts(other) {
                Some((first, links)) if links.clone().all(|(op, _)| *op == BinaryOperator::And) => {
                    open.extend(links.rev().map(|(_, right)| right).chain([first]));
                }
                _ => all.push(other),
            },
        }
    }
    all
}

fn has_limit(query: &ast::Query) -> bool {
    let mut open = vec![&*query.body];
    while let Some(body) = open.pop() {
        match body {
            ast::SetExpr::Query(inner) if has_limit(inner) => return true,
            ast::SetExpr::SetOperation { left, right, .. } => open.extend([&**left, right]),
            _ => {}
        }
    }
    query.limit_clause.is_some()
}

impl Binder<'_, '_> {
    /// Binds WHERE or ON into `joins`.
    pub(super) fn filter(&mut self, tree: &Ast, joins: &mut Joins) -> Result<(), Error> {
        let (mut semis, keyed) = (0, self.keyed()?);
        for tree in conjuncts(tree) {
            let may = semis < SEMIS_MAX
                && self.reach == Reach::Tables
                && self.env.vars.planner()
                && !self.seeks_expression(tree);
            match if may { self.semi(tree)? } else { None } {
                Some(part) => {
                    semis += 1;
                    joins.parts.push(part);
                }
                None => {
                    let mut condition = self.condition(tree)?;
                    self.find_zero_dates(&mut condition)?;
                    self.use_keyed(&keyed, &mut condition);
                    condition.conjuncts(&mut joins.conditions);
                }
            }
        }
        Ok(())
    }

    /// In a WHERE, `IS NULL` also finds the zero date in a DATE or DATETIME column that is NOT NULL.
    fn find_zero_dates(&mut self, condition: &mut Expr) -> Result<(), Error> {
        let is_test = match &condition.op {
            Op::Call(call) => call.function.name == "ISNULL",
            op => matches!(op, Op::IsNull),
        };
        let scope = self.scope();
        let column = condition.args.first().filter(|_| is_test && scope.clause == "where clause");
        let Some(id) = column.and_then(Expr::as_column) else { return Ok(()) };

        let has_zero = |offer: &Offer| {
            let Values::Stored(info, first) = &offer.values else { return false };
            let column = id.checked_sub(*first).and_then(|at| info.def.columns.get(at));
            column.is_some_and(|it| {
                !it.nullable && matches!(it.kind, ColumnType::Date | ColumnType::DateTime { .. })
            })
        };
        if scope.names.offers.iter().any(has_zero) {
            let is_zero = self.compare(Comparison::Eq, condition.args[0].clone(), Expr::int(0))?;
            *condition = Expr::test(Op::Or, vec![condition.take(), is_zero]);
        }
        Ok(())
    }

    /// Refuses LIMIT in the subquery of IN, ANY or ALL, as both servers do.
    fn admit_as_set(&self, query: &ast::Query) -> Result<(), Error> {
        if has_limit(query) && !self.is_stored() {
            return unsupported(
                "LIMIT & IN/ALL/ANY/SOME subquery (as in MySQL; select from a derived table with the LIMIT)",
            );
        }
        Ok(())
    }

    /// Returns whether IN looks for more than columns and literals. A semi-join would evaluate that again for each row.
    fn seeks_expression(&self, tree: &Ast) -> bool {
        let plain = |tree: &Ast| match bare(tree) {
            Ast::Identifier(name) => !self.assigns || !name.value.starts_with('@'),
            other => matches!(other, Ast::CompoundIdentifier(_) | Ast::Value(_)),
        };
        let Ast::In { expr, .. } = tree else { return false };
        !row_parts(expr).unwrap_or_else(|| vec![expr]).into_iter().all(plain)
    }

    /// Binds a condition as a semi-join or an anti-join; `None` if it is no such condition.
    fn semi(&mut self, tree: &Ast) -> Result<Option<Part>, Error> {
        let (sought, query, not) = match tree {
            Ast::Exists { subquery, negated } => (None, subquery, *negated),
            Ast::In { expr, target: ast::InTarget::Subquery(query), negated: false, .. } => {
                self.admit_as_set(query)?;
                (Some(expr), query, false)
            }
            Ast::UnaryOp { op: UnaryOperator::Not, expr } => match bare(expr) {
                Ast::Exists { subquery, negated } => (None, subquery, !negated),
                _ => return Ok(None),
            },
            _ => return Ok(None),
        };
        let sought = sought.map(|tree| self.sought(tree)).transpose()?;
        let first = self.frame().width;
        let mut query = self.query_for(query, if sought.is_some() { Used::Rows } else { Used::Existence })?;
        // A LIMIT above 0 does not change whether there is a row.
        let keeps_one = |limit: &mut Expr| matches!(limit.as_constant(), Some(plait_store::Datum::Int(1..)));
        if sought.is_none() && query.block.offset.is_none() {
            query.block.limit.take_if(keeps_one);
        }
        let (mut joins, items) = self.opened(query, first)?;
        if let Some(sought) = sought {
            if sought.len() != items.len() {
                return wrong_width(sought.len());
            }
            for (sought, item) in sought.into_iter().zip(items) {
                joins.conditions.push(self.compare(Comparison::Eq, sought, item)?);
            }
        }
        Ok(Some(if not { Part::Anti(joins) } else { Part::Semi(joins) }))
    }

    /// The tables and items of a query whose order and duplicates do not matter.
    fn opened(&mut self, query: Query, first: usize) -> Result<(Joins, Vec<Expr>), Error> {
        let exact = |item: &Expr| {
            item.args.is_empty() || !matches!(item.ty.kind, plait_store::ColumnType::Decimal { .. })
        };
        if query.block.is_plain() && query.block.items.iter().all(exact) {
            return Ok((query.block.joins, query.block.items));
        }
        let (joins, names) = self.derived(query.into(), "<subquery>".into(), first)?;
        let items = (0..names.star.len()).map(|at| self.offered(&names.offers[0], at)).collect();
        Ok((joins, items))
    }

    fn sought(&mut self, tree: &Ast) -> Result<Vec<Expr>, Error> {
        self.row(tree, super::rows::width_of(tree))
    }

    /// Binds an expression that has a subquery.
    pub(super) fn asking(&mut self, tree: &Ast) -> Result<Expr, Error> {
        match tree {
            Ast::Subquery(query) => self.scalar(query, 0, 1),
            Ast::Exists { subquery, negated } => {
                let (block, frame) =
                    self.apart(|binder| Ok(binder.query_for(subquery, Used::Existence)?.block))?;
                let ty = Type { nullable: false, ..Type::truth() };
                Ok(self
                    .subquery(Subquery { frame, block, answer: Answer::Exists }, Vec::new(), ty)
                    .negated(*negated))
            }
            Ast::In { expr, target: ast::InTarget::Subquery(query), negated, .. } => {
                Ok(self.contains(expr, query)?.negated(*negated))
            }
            Ast::AnyOp { left, compare_op, right, .. } => self.quantified(left, compare_op, right, false),
            Ast::AllOp { left, compare_op, right } => self.quantified(left, compare_op, right, true),
            _ => unsupported("this form of IN"),
        }
    }

    /// Runs `bind` in a new frame.
    fn apart<T>(&mut self, bind: impl FnOnce(&mut Self) -> Result<T, Error>) -> Result<(T, Frame), Error> {
        if self.reach < Reach::Session {
            return unsupported("subqueries in this place");
        }
        self.frames.push(Frame::default());
        let bound = bind(self);
        let frame = self.frames.pop().expect("it was pushed above");
        Ok((bound?, frame))
    }

    fn subquery(&mut self, subquery: Subquery, mut args: Vec<Expr>, ty: Type) -> Expr {
        args.extend(subquery.frame.inputs.iter().map(|input| match &input.from {
            From::Outer(expr) => expr.clone(),
            _ => unreachable!("a subquery gets all its inputs from the query around it"),
        }));
        self.annex.subqueries.push(subquery);
        Expr::new(Op::Subquery(self.annex.subqueries.len() - 1), args, ty)
    }

    /// The item `at` of a subquery that has `width` items, and one row at most.
    pub(super) fn scalar(&mut self, query: &ast::Query, at: usize, width: usize) -> Result<Expr, Error> {
        let (block, frame) = self.apart(|binder| Ok(binder.query_for(query, Used::Rows)?.block))?;
        if block.items.len() != width {
            return wrong_width(width);
        }
        let ty = Type { nullable: true, members: None, ..block.items[at].ty.clone() };
        Ok(self.subquery(Subquery { frame, block, answer: Answer::Value(at) }, Vec::new(), ty))
    }

    /// The value of a subquery such as `(SELECT 2)`.
    pub(super) fn sole_constant(&self, expr: &Expr) -> Option<Expr> {
        let Op::Subquery(at) = expr.op else { return None };
        let Subquery { block, answer: Answer::Value(item), .. } = &self.annex.subqueries[at] else {
            return None;
        };

        let has_no_filter =
            block.joins.conditions.is_empty() && block.having.is_empty() && block.limit.is_none();
        let is_one_row = block.joins.parts.is_empty() && has_no_filter;
        Some(&block.items[*item]).filter(|item| is_one_row && item.as_constant().is_some()).cloned()
    }

    /// `sought IN (query)`.
    fn contains(&mut self, sought: &Ast, query: &ast::Query) -> Result<Expr, Error> {
        self.admit_as_set(query)?;
        let mut sought = self.sought(sought)?;
        let (mut block, frame) = self.apart(|binder| Ok(binder.query_for(query, Used::Rows)?.block))?;
        if sought.len() != block.items.len() {
            return wrong_width(sought.len());
        }
        let mut equalities = Vec::new();
        for (sought, item) in sought.iter_mut().zip(&mut block.items) {
            let mut pair = [sought.take(), item.take()];
            let collation = self.alike(&mut pair, "=")?;
            self.snap_to_scale(&mut pair);
            equalities.push(Equality::of(&pair[0].ty, &pair[1].ty, collation));
            [*sought, *item] = pair;
        }
        Ok(self.subquery(
            Subquery { frame, block, answer: Answer::Contains(equalities) },
            sought,
            Type::truth(),
        ))
    }

    /// `left > ANY (query)`, or ALL. Each row gives 2 if it decides the answer, 1 if its comparison is unknown, and 0
    /// otherwise. The greatest of these tells the answer.
    fn quantified(&mut self, left: &Ast, op: &BinaryOperator, right: &Ast, all: bool) -> Result<Expr, Error> {
        let (Ast::Subquery(query), Some(how)) = (bare(right), comparison(op)) else {
            return Err(Error::Syntax {
                why: "ANY and ALL stand between a comparison and a subquery".into(),
            });
        };
        self.admit_as_set(query)?;
        if (how, all) == (Comparison::Eq, false) || (how, all) == (Comparison::NotEq, true) {
            return Ok(self.contains(left, query)?.negated(all));
        }
        let (left, outer) = (self.expr(left)?, self.frames.len() - 1);
        let (block, frame) = self.apart(|binder| {
            let query = binder.query_for(query, Used::Rows)?;
            let (joins, mut items) = binder.opened(query, 0)?;
            let (Some(item), true) = (items.pop(), items.is_empty()) else { return wrong_width(1) };
            let left = binder.import(instant(left), outer);
            let decides = binder.compare(how, left, item)?.negated(all);
            let arms = vec![Expr::int(1), Expr::int(0)];
            let weight = binder.choice(
                Some((decides, Default::default())),
                arms,
                vec![Expr::int(2), Expr::int(0)],
                Expr::int(1),
            )?;
            let most = Aggregate { fold: Fold::Max, distinct: false, args: vec![weight], order: Vec::new() };
            let column = binder.column();
            let grouping =
                Some(Grouping { keys: Vec::new(), aggregates: vec![(column, most)], rollup: None });
            Ok(Block {
                joins,
                grouping,
                items: vec![Expr::column(column, Type::of(BIGINT))],
                ..Block::default()
            })
        })?;
        let most =
            self.subquery(Subquery { frame, block, answer: Answer::Value(0) }, Vec::new(), Type::of(BIGINT));
        let (arms, answers) =
            (vec![Expr::int(2), Expr::int(1)], vec![Expr::int((!all).into()), Expr::null()]);
        self.choice(Some((most, Default::default())), arms, answers, Expr::int(all.into()))
    }
}
