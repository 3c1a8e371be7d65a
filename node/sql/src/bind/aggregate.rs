//! Binds aggregates and window functions. Each call becomes a column, which its operator fills.

use crate::bind::call::{plain_args, wrong_count};
use crate::bind::expr::sure;
use crate::bind::instant::instant;
use crate::bind::scope::Aliases;
use crate::bind::tree::{Aggregate, Bound, Fold, Window, WindowCall, WindowFunction};
use crate::bind::{Binder, refuse, unsupported};
use crate::expr::{Expr, SortKey, Strength, Type};
use crate::function::operators::{Arith, Bits, negated};
use crate::function::types::{BIGINT, UBIGINT, avg_scale, decimal, digits};
use plait_store::{Collation, ColumnType, Error, Form, Number};
use sqlparser::ast::{
    self, FunctionArg, FunctionArgExpr, FunctionArgumentClause as Clause, FunctionArguments,
};

/// The name that the function has in an error about windows.
fn misplaced<T>(name: &str) -> Result<T, Error> {
    refuse(
        3593,
        "HY000",
        format!("You cannot use the window function '{}' in this context.", name.to_lowercase()),
    )
}

fn same_keys(a: &[SortKey], b: &[SortKey]) -> bool {
    a.len() == b.len() && a.iter().zip(b).all(|(a, b)| a.descending == b.descending && a.expr.same(&b.expr))
}

impl Binder<'_, '_> {
    /// What the aggregate with this name does; `None` if there is none.
    pub(super) fn fold(&self, name: &str) -> Option<Fold> {
        Some(match name {
            "COUNT" => Fold::Count,
            "SUM" => Fold::Sum,
            "AVG" => Fold::Avg,
            "MIN" => Fold::Min,
            "MAX" => Fold::Max,
            "BIT_AND" => Fold::Bits(Bits::And),
            "BIT_OR" => Fold::Bits(Bits::Or),
            "BIT_XOR" => Fold::Bits(Bits::Xor),
            "STD" | "STDDEV" | "STDDEV_POP" => Fold::Spread { sample: false, root: true },
            "STDDEV_SAMP" => Fold::Spread { sample: true, root: true },
            "VARIANCE" | "VAR_POP" => Fold::Spread { sample: false, root: false },
            "VAR_SAMP" => Fold::Spread { sample: true, root: false },
            "GROUP_CONCAT" => {
                Fold::Concat { separator: ",".into(), bytes_max: self.env.vars.group_concat_max() }
            }
            "JSON_ARRAYAGG" => Fold::JsonArray,
            "JSON_OBJECTAGG" => Fold::JsonObject,
            _ => return None,
        })
    }

    pub(super) fn aggregate(&mut self, name: &str, fold: Fold, call: &ast::Function) -> Result<Expr, Error> {
        let inputs: Vec<usize> = self.frames.iter().map(|frame| frame.inputs.len()).collect();
        let scope = self.scope();
        // Inside an aggregate, a name is a column before it is an alias.
        let inside = if scope.visible == Aliases::Hidden { Aliases::Hidden } else { Aliases::Ordering };
        let before = (std::mem::replace(&mut scope.visible, inside), std::mem::take(&mut scope.may_window));
        let allowed = std::mem::take(&mut scope.may_aggregate);
        let was_in_aggregate = std::mem::replace(&mut self.is_in_aggregate, true);
        let bound = self.folding(name, fold.clone(), call);
        self.is_in_aggregate = was_in_aggregate;
        let scope = self.scope();
        (scope.may_aggregate, (scope.visible, scope.may_window)) = (allowed, before);
        let (aggregate, ty) = bound?;
        let first = self.scope().first;
        let frame = &*self.frame();
        let (mut own, mut outer) = (false, false);
        for expr in aggregate.exprs() {
            expr.columns(&mut |id| match frame.input(id) {
                Some(input) => outer |= input.fixed.is_none(),
                None if id < first => outer = true,
                None => own = true,
            });
        }
        let scopes = &self.scopes[..self.scopes.len() - 1];
        if outer && !own && scopes.iter().any(|scope| scope.may_aggregate) {
            self.frames.iter_mut().zip(inputs).for_each(|(frame, count)| frame.inputs.truncate(count));
            return self.outer_aggregate(name, fold, call);
        }
        if !allowed {
            return refuse(1111, "HY000", "Invalid use of group function");
        }
        let same = |other: &Aggregate| {
            (&other.fold, other.distinct, other.args.len())
                == (&aggregate.fold, aggregate.distinct, aggregate.args.len())
                && other.args.iter().zip(&aggregate.args).all(|(a, b)| a.same(b) && !a.is_volatile())
                && same_keys(&other.order, &aggregate.order)
        };
        let known = self.scope().aggregates.iter().find(|(_, other)| same(other)).map(|(column, _)| *column);
        let column = known.unwrap_or_else(|| {
            let column = self.column();
            self.scope().aggregates.push((column, aggregate));
            column
        });
        Ok(Expr::column(column, ty))
    }

    /// Binds an aggregate over columns of a query around this one. It belongs to that query, and is a constant here.
    fn outer_aggregate(&mut self, name: &str, fold: Fold, call: &ast::Function) -> Result<Expr, Error> {
        let scope = self.scopes.pop().expect("an expression is bound in a scope");
        let outer = self.scope().frame;
        let frames = self.frames.split_off(outer + 1);
        let bound = self.aggregate(name, fold, call);
        self.frames.extend(frames);
        self.scopes.push(scope);
        Ok(self.import(bound?, outer))
    }

    /// Binds the arguments and clauses of an aggregate, and infers its type.
    fn folding(
        &mut self,
        name: &str,
        mut fold: Fold,
        call: &ast::Function,
    ) -> Result<(Aggregate, Type), Error> {
        let FunctionArguments::List(list) = &call.args else { return wrong_count(name) };
        let distinct = list.duplicate_treatment == Some(ast::DuplicateTreatment::Distinct);
        let star = matches!(list.args[..], [FunctionArg::Unnamed(FunctionArgExpr::Wildcard)]);
        let mut args = if star && fold == Fold::Count && !distinct {
            Vec::new()
        } else {
            self.exprs(plain_args(call)?)?
        };
        let fits = match fold {
            Fold::Count => star || args.len() == 1 || (distinct && !args.is_empty()),
            Fold::Concat { .. } => !args.is_empty(),
            Fold::JsonObject => args.len() == 2,
            _ => args.len() == 1,
        };
        if !fits {
            return Err(Error::Syntax { why: format!("{name} has a wrong number of arguments") });
        }
        let mut order = Vec::new();
        for clause in &list.clauses {
            match (clause, &mut fold) {
                (Clause::OrderBy(keys), Fold::Concat { .. } | Fold::JsonArray) => {
                    for key in keys {
                        let expr = match super::select::position(&key.expr)
                            .and_then(|at| args.get(at.checked_sub(1)?))
                        {
                            Some(arg) => self.copy(arg)?,
                            None => self.expr(&key.expr)?,
                        };
                        order.push(self.sort_key(expr, key)?);
                    }
                }
                (Clause::Separator(text), Fold::Concat { separator, .. }) => {
                    let text = self.literal(&text.value)?;
                    *separator = self
                        .literal_value(&text)
                        .unwrap_or(plait_store::Datum::Null)
                        .to_text()
                        .unwrap_or_default()
                        .into();
                }
                _ => return unsupported(format!("{clause} in {name}")),
            }
        }
        if matches!(fold, Fold::Sum | Fold::Avg | Fold::Bits(_) | Fold::Spread { .. }) {
            args[0] = self.number(args[0].take());
        }
        if matches!(fold, Fold::Count | Fold::Min | Fold::Max | Fold::Concat { .. }) {
            args = args.into_iter().map(instant).collect();
        }
        if distinct && matches!(fold, Fold::Count | Fold::Sum | Fold::Avg) {
            self.round_each(&mut args);
        }
        if let Fold::Concat { .. } = fold {
            // As in MySQL, distinct values come in their order.
            let sorts = distinct && order.is_empty();
            for arg in args.iter().filter(|_| sorts) {
                order.push(SortKey { expr: self.copy(arg)?, descending: false });
            }
            args = args.into_iter().map(|arg| self.as_shown(arg)).collect();
        }
        let mut ty = self.folded_type(&fold, &args)?;
        if matches!(fold, Fold::Sum | Fold::Avg) {
            ty = self.scaled(ty, args.iter().map(|arg| &arg.ty), (fold == Fold::Avg).then_some(Arith::Div));
        }
        Ok((Aggregate { fold, distinct, args, order }, ty))
    }

    fn folded_type(&mut self, fold: &Fold, args: &[Expr]) -> Result<Type, Error> {
        let exact = |make: fn(u8, u8) -> ColumnType| {
            Type::of(digits(args[0].ty.kind).map_or(ColumnType::Double, |(whole, scale)| make(whole, scale)))
        };
        Ok(match fold {
            Fold::Count => sure(BIGINT),
            // Enough digits for the sum of 2^64 values.
            Fold::Sum => exact(|whole, scale| decimal(whole.saturating_add(22), scale)),
            Fold::Avg => exact(|whole, scale| decimal(whole, avg_scale(scale))),
            Fold::Min | Fold::Max => {
                let form =
                    Some(args[0].ty.form).filter(|form| !matches!(form, Form::Width(_))).unwrap_or_default();
                Type { nullable: true, members: None, zeros: 0, form, ..args[0].ty.clone() }
            }
            Fold::Bits(_) => sure(UBIGINT),
            Fold::Spread { .. } => Type::of(ColumnType::Double),
            Fold::Concat { bytes_max, .. } => {
                // The limit is a variable of the session.
                self.needs.once = true;
                let length = u32::try_from(*bytes_max).unwrap_or(u32::MAX);
                if args.iter().any(|arg| arg.ty.is_bytes()) {
                    return Ok(Type::of(ColumnType::Bytes { bytes_max: length }));
                }
                let own = (self.env.vars.connection_collation(), Strength::Literal);
                let (collation, strength) =
                    Type::meeting(args.iter().map(|arg| &arg.ty), "group_concat")?.unwrap_or(own);
                Type::of(ColumnType::Text { chars_max: length }).collated(collation, strength)
            }
            Fold::JsonArray | Fold::JsonObject => {
                let json = Type { form: Form::Json, ..Type::of(ColumnType::Text { chars_max: u32::MAX }) };
                json.collated(Collation::default(), Strength::Column)
            }
        })
    }

    /// `name(…) OVER (…)`.
    pub(super) fn window(
        &mut self,
        name: &str,
        call: &ast::Function,
        over: &ast::WindowType,
    ) -> Result<Expr, Error> {
        if !std::mem::take(&mut self.scope().may_window) {
            return misplaced(name);
        }
        let bound = self.window_call(name, call, over);
        self.scope().may_window = true;
        let (mut window, ty) = bound?;
        let column = window.calls[0].column;
        let windows = &mut self.scope().windows;
        let same = |other: &&mut Window| {
            same_keys(&other.partition, &window.partition) && same_keys(&other.order, &window.order)
        };
        match windows.iter_mut().find(same) {
            Some(other) => other.calls.append(&mut window.calls),
            None => windows.push(window),
        }
        Ok(Expr::column(column, ty))
    }

    fn window_call(
        &mut self,
        name: &str,
        call: &ast::Function,
        over: &ast::WindowType,
    ) -> Result<(Window, Type), Error> {
        let (function, of, ty) = match self.fold(name) {
            Some(fold) => {
                let (mut of, ty) = self.folding(name, fold, call)?;
                // MySQL reads a window's rows from a temporary table.
                if matches!(of.fold, Fold::Sum | Fold::Avg) {
                    self.round_to_shown(&mut of.args[0]);
                }
                if of.distinct || !of.order.is_empty() {
                    return unsupported(format!("DISTINCT and ORDER BY in {name} as a window function"));
                }
                (WindowFunction::Aggregate, of, ty)
            }
            None => {
                let args = self.exprs(plain_args(call)?)?;
                let (function, args, ty) = self.ranking(name, args)?;
                (function, Aggregate { fold: Fold::Count, distinct: false, args, order: Vec::new() }, ty)
            }
        };
        let spec = match over {
            ast::WindowType::WindowSpec(spec) => self.whole_spec(spec.clone(), 0)?,
            ast::WindowType::NamedWindow(name) => self.named_spec(name, 0)?,
        };
        let mut partition = Vec::new();
        for tree in &spec.partition_by {
            partition.push(SortKey { expr: instant(self.expr(tree)?), descending: false });
        }
        let mut order = Vec::new();
        for key in &spec.order_by {
            let expr = self.expr(&key.expr)?;
            order.push(self.sort_key(expr, key)?);
        }
        let (start, end) = match &spec.window_frame {
            None => (Bound::Unbounded, Bound::Current),
            Some(frame) => self.window_frame(frame, &order)?,
        };
        if matches!(start, Bound::Range(_)) || matches!(end, Bound::Range(_)) {
            order[0].expr = self.number(order[0].expr.take());
        }
        let calls = vec![WindowCall { column: self.column(), function, of, start, end }];
        Ok((Window { partition, order, calls }, ty))
    }

    /// A window function that is no aggregate, with the arguments that it needs for each row.
    fn ranking(
        &mut self,
        name: &str,
        mut args: Vec<Expr>,
    ) -> Result<(WindowFunction, Vec<Expr>, Type), Error> {
        let mut count = |arg: Option<&Expr>, least: i64| {
            let Some(arg) = arg else { return Ok(1) };
            let number = self.literal_value(arg).and_then(|datum| datum.to_number()?.0.to_i64());
            let wrong = || refuse(1210, "HY000", format!("Incorrect arguments to {}", name.to_lowercase()));
            number.filter(|number| *number >= least).map_or_else(wrong, Ok)
        };
        let (whole, part) = (sure(BIGINT), sure(ColumnType::Double));
        let function = match (name, args.len()) {
            ("ROW_NUMBER", 0) => return Ok((WindowFunction::RowNumber, args, whole)),
            ("RANK", 0) => return Ok((WindowFunction::Rank, args, whole)),
            ("DENSE_RANK", 0) => return Ok((WindowFunction::DenseRank, args, whole)),
            ("PERCENT_RANK", 0) => return Ok((WindowFunction::PercentRank, args, part)),
            ("CUME_DIST", 0) => return Ok((WindowFunction::CumeDist, args, part)),
            ("NTILE", 1) => {
                return Ok((WindowFunction::Ntile(count(args.first(), 1)? as u64), Vec::new(), whole));
            }
            ("LAG", 1..=3) => WindowFunction::Shifted(-count(args.get(1), 0)?),
            ("LEAD", 1..=3) => WindowFunction::Shifted(count(args.get(1), 0)?),
            ("FIRST_VALUE", 1) => WindowFunction::Nth(0),
            ("NTH_VALUE", 2) => WindowFunction::Nth(count(args.get(1), 1)? as u64 - 1),
            ("LAST_VALUE", 1) => WindowFunction::Last,
            _ => return unsupported(format!("{name} with these arguments as a window function")),
        };
        if args.len() > 1 {
            args.remove(1);
        }
        let ty = self.unite(args.iter_mut().collect(), name)?;
        Ok((function, args, Type { nullable: true, ..ty }))
    }

    fn named_spec(&mut self, name: &ast::Ident, depth: usize) -> Result<ast::WindowSpec, Error> {
        let defined = &self.scope().named_windows;
        if depth > defined.len() {
            return refuse(3580, "HY000", "There is a circularity in the window dependency graph.");
        }
        match defined
            .iter()
            .find(|window| window.0.value.eq_ignore_ascii_case(&name.value))
            .map(|it| it.1.clone())
        {
            Some(ast::NamedWindowExpr::WindowSpec(spec)) => self.whole_spec(spec, depth + 1),
            Some(ast::NamedWindowExpr::NamedWindow(other)) => self.named_spec(&other, depth + 1),
            None => refuse(3579, "HY000", format!("Window name '{}' is not defined.", name.value)),
        }
    }

    /// Completes a window from the one that it names.
    fn whole_spec(&mut self, mut spec: ast::WindowSpec, depth: usize) -> Result<ast::WindowSpec, Error> {
        let Some(name) = spec.window_name.take() else { return Ok(spec) };
        let base = self.named_spec(&name, depth)?;
        if !spec.partition_by.is_empty()
            || base.window_frame.is_some()
            || !(spec.order_by.is_empty() || base.order_by.is_empty())
        {
            return refuse(
                3583,
                "HY000",
                format!("A window cannot define again what '{}' defines.", name.value),
            );
        }
        spec.order_by.extend(base.order_by);
        Ok(ast::WindowSpec { partition_by: base.partition_by, ..spec })
    }

    fn window_frame(&mut self, frame: &ast::WindowFrame, order: &[SortKey]) -> Result<(Bound, Bound), Error> {
        use ast::WindowFrameBound::{CurrentRow, Following, Preceding};
        let rows = match frame.units {
            ast::WindowFrameUnits::Rows => true,
            ast::WindowFrameUnits::Range => false,
            ast::WindowFrameUnits::Groups => return unsupported("GROUPS in a window"),
        };
        let end = frame.end_bound.as_ref().unwrap_or(&CurrentRow);
        if matches!(frame.start_bound, Following(None)) || matches!(end, Preceding(None)) {
            return refuse(
                3584,
                "HY000",
                "A frame cannot start at UNBOUNDED FOLLOWING, or end at UNBOUNDED PRECEDING.",
            );
        }
        let mut bound = |bound: &ast::WindowFrameBound| {
            let (tree, precedes) = match bound {
                CurrentRow => return Ok(if rows { Bound::Rows(0) } else { Bound::Current }),
                Preceding(None) | Following(None) => return Ok(Bound::Unbounded),
                Preceding(Some(tree)) => (tree, true),
                Following(Some(tree)) => (tree, false),
            };
            if !rows
                && (matches!(**tree, ast::Expr::Interval(_))
                    || !matches!(order, [only] if only.expr.ty.is_number()))
            {
                return unsupported("RANGE with a distance, unless the window is ordered by one number");
            }
            let distance = self.expr(tree)?;
            let distance = self.literal_value(&distance).and_then(|datum| Some(datum.to_number()?.0));
            let is_valid = |n: &Number| n.to_f64() >= 0.0 && (!rows || n.to_f64().fract() == 0.0);
            match distance.filter(is_valid) {
                Some(distance) => Ok(frame_bound(distance, rows, precedes)),
                None => {
                    refuse(3586, "HY000", "A frame's start or end is negative, NULL or not a whole number.")
                }
            }
        };
        Ok((bound(&frame.start_bound)?, bound(end)?))
    }
}

/// The end of a frame at a distance that is not negative.
fn frame_bound(distance: Number, rows: bool, precedes: bool) -> Bound {
    if rows {
        let count = distance.to_i64().unwrap_or(i64::MAX);
        return Bound::Rows(if precedes { -count } else { count });
    }
    Bound::Range(if precedes { negated(distance) } else { distance })
}
