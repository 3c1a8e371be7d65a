//! Compiles function calls: finds the function in the table, and converts its arguments.

use crate::expr::compile::{Compiler, names, unsupported};
use crate::expr::function::{self, Evaluator, Once, Takes, cluster};
use crate::expr::{Expr, check};
use crate::select::group::{Aggregate, What};
use plait_store::{ColumnType, Datum, Error};
use sqlparser::ast::{self, Expr as Ast, FunctionArg, FunctionArgExpr, FunctionArguments};

impl Compiler<'_> {
    pub(crate) fn function(&mut self, function: &ast::Function, depth: usize) -> Result<Expr, Error> {
        let name = match names(&function.name)?[..] {
            [name] => name.to_ascii_uppercase(),
            _ => return unsupported(format!("function {}", function.name)),
        };
        if function.over.is_some() {
            return unsupported("window functions");
        }
        let list: &[FunctionArg] = match &function.args {
            FunctionArguments::None => &[],
            FunctionArguments::Subquery(_) => return unsupported("subqueries"),
            FunctionArguments::List(list) => {
                if !list.clauses.is_empty() {
                    return unsupported(format!("clauses in the arguments of {name}"));
                }
                &list.args
            }
        };
        let plain = matches!(function.parameters, FunctionArguments::None)
            && function.within_group.is_empty()
            && function.filter.is_none()
            && function.null_treatment.is_none();
        if !plain {
            return unsupported(format!("clauses of {name}"));
        }
        let Some(row) = function::find(&name, list.len()) else {
            return self.not_known(&name);
        };
        match &row?.evaluator {
            Evaluator::Aggregate(what) => return self.aggregate(&name, *what, function, list, depth),
            Evaluator::Syntax(compile) => return compile(self, &name, list, depth),
            _ => {}
        }
        let args = self.arguments(&name, list, depth)?;
        self.call(&name, args)
    }

    /// Compiles arguments that are expressions.
    pub(crate) fn arguments(
        &mut self,
        name: &str,
        list: &[FunctionArg],
        depth: usize,
    ) -> Result<Vec<Expr>, Error> {
        let one = |arg: &FunctionArg| match arg {
            FunctionArg::Unnamed(FunctionArgExpr::Expr(tree)) => self.part(tree, depth),
            _ => Err(Error::Syntax { why: format!("'{arg}' is no argument of {name}") }),
        };
        list.iter().map(one).collect()
    }

    fn not_known(&self, name: &str) -> Result<Expr, Error> {
        if self.clause == check::CLAUSE && name == "RAND" {
            return Err(plait_store::check::not_allowed("rand()"));
        }
        unsupported(format!("function {}", name.to_ascii_lowercase()))
    }

    /// Compiles a call from compiled arguments.
    pub(crate) fn call(&self, name: &str, mut args: Vec<Expr>) -> Result<Expr, Error> {
        let Some(function) = function::find(name, args.len()) else {
            return self.not_known(name);
        };
        let function = function?;
        let once = Once { name, args: &args, vars: self.vars, ctx: self.ctx };
        match &function.evaluator {
            Evaluator::Row(_) => {}
            Evaluator::Statement(_) if self.clause == check::CLAUSE => {
                return Err(plait_store::check::not_allowed(&format!("{}()", name.to_lowercase())));
            }
            Evaluator::Statement(value) => return value(&once),
            Evaluator::Cluster(ask) => return cluster::value(&once, *ask).map(Expr::Const),
            Evaluator::Rewritten(rewrite) => return rewrite(self, args),
            Evaluator::Syntax(_) | Evaluator::Aggregate(_) => {
                return unsupported(format!("{name} in this place"));
            }
        }
        match function.takes {
            Takes::Any => {}
            Takes::Numbers => args = args.into_iter().map(|arg| self.number(arg)).collect(),
            Takes::OneType => self.united(args.iter_mut()),
            Takes::Comparable => {
                self.as_moments(&mut args);
                let widest = self.kinds().widest(args.iter());
                // If the arguments mix texts and numbers, all are compared as numbers.
                if !matches!(widest, ColumnType::Text { .. } | ColumnType::Bytes { .. }) {
                    self.united(args.iter_mut());
                }
            }
        }
        Ok(Expr::Call(function, args))
    }

    pub(crate) fn aggregate(
        &mut self,
        name: &str,
        what: What,
        function: &ast::Function,
        list: &[FunctionArg],
        depth: usize,
    ) -> Result<Expr, Error> {
        let distinct = match &function.args {
            FunctionArguments::List(list) => {
                list.duplicate_treatment == Some(ast::DuplicateTreatment::Distinct)
            }
            _ => false,
        };
        let Some(known) = self.aggregates.take() else {
            return Err(Error::Sql {
                code: 1111,
                state: "HY000",
                message: "Invalid use of group function".into(),
            });
        };
        let compiled = match list {
            [FunctionArg::Unnamed(FunctionArgExpr::Wildcard)] if what == What::Count && !distinct => {
                Ok((What::Rows, Expr::Const(Datum::Int(1))))
            }
            [FunctionArg::Unnamed(FunctionArgExpr::Expr(tree))] => {
                let arg = self.part(tree, depth);
                arg.map(|arg| {
                    (what, if matches!(what, What::Sum | What::Avg) { self.number(arg) } else { arg })
                })
            }
            [_, _, ..] if what == What::Count && distinct => {
                unsupported("COUNT(DISTINCT) of several expressions")
            }
            _ => Err(Error::Syntax { why: format!("{name} has one argument") }),
        };
        let mut aggregates = known;
        let result = compiled.and_then(|(what, arg)| {
            let (mut own, mut outer) = (false, false);
            arg.visit(&mut |part| {
                own |= matches!(part, Expr::Column(_));
                outer |= matches!(part, Expr::Outer(_));
            });
            if outer && !own {
                return unsupported("aggregates of the query around a subquery");
            }
            aggregates.push(Aggregate { what, distinct, arg });
            Ok(Expr::Aggregate(aggregates.len() - 1))
        });
        self.aggregates = Some(aggregates);
        result
    }

    /// `VALUES(column)` in `ON DUPLICATE KEY UPDATE`: the value that the new row would have.
    pub(crate) fn new_value(&self, list: &[FunctionArg]) -> Result<Expr, Error> {
        let (Some(begin), Some(columns)) = (self.new_row, self.columns) else {
            return unsupported("VALUES() outside of ON DUPLICATE KEY UPDATE");
        };
        let [FunctionArg::Unnamed(FunctionArgExpr::Expr(Ast::Identifier(ident)))] = list else {
            return Err(Error::Syntax { why: "VALUES has one argument, a column".into() });
        };
        let at = columns.find(&[&ident.value]);
        let at =
            at.ok_or_else(|| Error::NoColumn { column: ident.value.clone(), place: self.clause.into() })?;
        Ok(Expr::Column(begin + at))
    }
}
