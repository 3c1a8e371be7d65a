//! Binds calls of functions: those of the library, those that are rewritten, and stored functions.

use crate::bind::coerce::widest;
use crate::bind::compare::{sequence, shared};
use crate::bind::scaled::with_places;
use crate::bind::scope::Values;
use crate::bind::tree::{Search, Table};
use crate::bind::{Binder, Reach, parts, refuse, unsupported};
use crate::expr::{Expr, Op, Strength, Type};
use crate::function::operators::Comparison;
use crate::function::{self, Arg, Call, Takes};
use crate::parse::forms::MATCH;
use crate::parse::name::TableRef;
use plait_store::{Collation, ColumnType, Datum, Error, Form, is_moment};
use sqlparser::ast::{self, Expr as Ast, FunctionArg, FunctionArgExpr, FunctionArguments};

/// The arguments of a call, which must all be expressions.
pub fn plain_args(call: &ast::Function) -> Result<Vec<&Ast>, Error> {
    let list = match &call.args {
        FunctionArguments::None => return Ok(Vec::new()),
        FunctionArguments::Subquery(_) => {
            return Err(Error::Syntax { why: "a subquery as an argument has parentheses of its own".into() });
        }
        FunctionArguments::List(list) => list,
    };
    let one = |arg| match arg {
        &FunctionArg::Unnamed(FunctionArgExpr::Expr(ref tree)) => Ok(tree),
        _ => Err(Error::Syntax { why: format!("'{arg}' is no argument of {}", call.name) }),
    };
    list.args.iter().map(one).collect()
}

pub fn wrong_count<T>(name: &str) -> Result<T, Error> {
    let name = name.to_ascii_lowercase();
    refuse(1582, "42000", format!("Incorrect parameter count in the call to native function '{name}'"))
}

/// The name that an argument consists of, such as the unit of TIMESTAMPDIFF.
fn name_of(tree: &Ast) -> Result<&[ast::Ident], Error> {
    match tree {
        Ast::Identifier(name) => Ok(std::slice::from_ref(name)),
        Ast::CompoundIdentifier(name) => Ok(name),
        other => Err(Error::Syntax { why: format!("a name was expected, not {}", super::clipped(other)) }),
    }
}

/// Returns whether an interval with this unit has one number, and no fraction.
fn counts_whole(unit: &Expr) -> bool {
    unit.as_constant().and_then(Datum::to_text).is_some_and(|unit| unit != "SECOND" && !unit.contains('_'))
}

/// The function that takes the place of the library's, which older definitions still call.
fn current_version(name: &str, args: &[Expr]) -> Option<&'static function::Function> {
    Some(match name {
        "ROUND" if args.get(1).is_some_and(|it| !matches!(it.as_constant(), Some(Datum::Int(0..)))) => {
            &function::ROUND_ONCE
        }
        "REPLACE" if args[2].ty.nullable => &function::STRICT_REPLACE,
        "FROM_BASE64" => &function::LENIENT_FROM_BASE64,
        "INSTR" => &function::INSTR_BY_BYTES,
        "LOCATE" => &function::LOCATE_BY_BYTES,
        "TIMEDIFF" => &function::TIMEDIFF_OF_ONE_TYPE,
        _ => return None,
    })
}

impl Binder<'_, '_> {
    pub(super) fn function(&mut self, call: &ast::Function) -> Result<Expr, Error> {
        let plain = matches!(call.parameters, FunctionArguments::None)
            && call.within_group.is_empty()
            && call.filter.is_none()
            && call.null_treatment.is_none();
        if !plain {
            return unsupported(format!("clauses of {}", call.name));
        }
        let name = match parts(&call.name)?[..] {
            [name] => name.to_ascii_uppercase(),
            [database, name] => {
                let args = self.exprs(plain_args(call)?)?;
                return self.stored_call(&TableRef::new(Some(database.into()), name.into()), args);
            }
            _ => return unsupported(format!("function {}", call.name)),
        };
        if let Some(over) = &call.over {
            return self.window(&name, call, over);
        }
        if let Some(fold) = self.fold(&name) {
            return self.aggregate(&name, fold, call);
        }
        if let FunctionArguments::List(list) = &call.args
            && (!list.clauses.is_empty() || list.duplicate_treatment.is_some())
        {
            return unsupported(format!("clauses in the arguments of {name}"));
        }
        let args = plain_args(call)?;
        match self.with_syntax(&name, &args)? {
            Some(bound) => Ok(bound),
            None => {
                let args = self.exprs(args)?;
                self.call(&name, args)
            }
        }
    }

    /// Binds a function whose arguments are not all expressions; `None` for any other.
    fn with_syntax(&mut self, name: &str, args: &[&Ast]) -> Result<Option<Expr>, Error> {
        Ok(Some(match (name, args) {
            ("DATE_ADD" | "DATE_SUB" | "ADDDATE" | "SUBDATE", [at, by]) => {
                let at = self.expr(at)?;
                self.shifted(if name.contains("ADD") { "DATE_ADD" } else { "DATE_SUB" }, at, by)?
            }
            ("DATE_ADD" | "DATE_SUB" | "ADDDATE" | "SUBDATE", _) => return wrong_count(name),
            ("TIMESTAMPADD" | "TIMESTAMPDIFF" | "GET_FORMAT", [word, rest @ ..]) => {
                let word = name_of(word)?[0].value.to_ascii_uppercase();
                let mut args = vec![self.text(word.trim_start_matches("SQL_TSI_"))];
                args.extend(self.exprs(rest.iter().copied())?);
                self.call(name, args)?
            }
            ("VALUES" | "VALUE", [column]) => self.inserted(name_of(column)?)?,
            ("DEFAULT", [column]) => self.default_of(name_of(column)?)?,
            (MATCH, [Ast::Value(mode), sought, columns @ ..]) => {
                self.search(&mode.value.clone().into_string().unwrap_or_default(), sought, columns)?
            }
            ("ROW", _) => return super::expr::wrong_width(1),
            _ => return Ok(None),
        }))
    }

    /// Binds a call with bound arguments. `name` is in upper case.
    pub(super) fn call(&mut self, name: &str, mut args: Vec<Expr>) -> Result<Expr, Error> {
        match (name, &mut args[..]) {
            ("IF", [when, then, other]) => {
                let when = self.number(when.take());
                return self.choice(None, vec![when], vec![then.take()], other.take());
            }
            ("NULLIF", [value, other]) => {
                let once = shared([&mut *value]);
                let copy = self.copy(value)?;
                let equal = self.compare(Comparison::Eq, copy, other.take())?;
                return Ok(sequence(once, self.choice(None, vec![equal], vec![Expr::null()], value.take())?));
            }
            // To ONLY_FULL_GROUP_BY, a COALESCE of one value is ANY_VALUE.
            ("COALESCE", [_, ..]) | ("IFNULL", [_, _]) | ("ANY_VALUE", [_]) => {
                let nullable = args.iter().all(|arg| arg.ty.nullable);
                let ty = self.unite(args.iter_mut().collect(), "coalesce")?;
                return Ok(Expr::new(Op::Coalesce, args, Type { nullable, ..ty }));
            }
            ("ROUND" | "TRUNCATE", [value, ..]) if is_moment(value.ty.kind) && !self.first_rules => {
                *value = self.cast(value.take(), function::Target::Double)?;
            }
            // More places than a decimal can have leave it as it is.
            ("ROUND" | "TRUNCATE", [value, places])
                if matches!(value.ty.kind, ColumnType::Decimal { .. })
                    && (value.args.is_empty() && !self.first_rules)
                    && matches!(places.as_constant(), Some(Datum::Int(31..))) =>
            {
                return Ok(value.take());
            }
            // A subquery without a table is a constant, and so decides the type.
            ("ROUND" | "TRUNCATE", [_, places]) if let Some(constant) = self.sole_constant(places) => {
                *places = constant;
            }
            ("TIME" | "HOUR" | "MINUTE" | "SECOND" | "MICROSECOND" | "TIME_TO_SEC", [value])
                if value.ty.is_text() && !value.ty.is_null() && self.is_current() =>
            {
                let (Type { kind, form, collation, .. }, constant) =
                    (value.ty.clone(), self.literal_value(value));
                let digits =
                    Arg { kind, form, collation, constant: constant.as_ref() }.fraction().unwrap_or(6);
                self.convert(value, function::Target::TimeOfText(ColumnType::time(digits)));
            }
            ("SEC_TO_TIME", [value]) if value.ty.is_text() && !value.ty.is_null() && !self.first_rules => {
                *value = self.cast(value.take(), function::Target::Double)?;
            }
            // The fraction of a text is cut off, where that of a number is rounded.
            ("DATE_ADD" | "DATE_SUB", [_, count, unit]) | ("TIMESTAMPADD", [unit, count, _])
                if self.is_current() && count.ty.is_text() && !count.ty.is_null() && counts_whole(unit) =>
            {
                *count = self.cast(count.take(), function::Target::Signed)?;
            }
            ("UNIX_TIMESTAMP", [value]) if matches!(value.op, Op::Zoned(_)) => {
                return self.library_call(&function::STORED_SECONDS, value.take().args);
            }
            ("COERCIBILITY", [value]) => return Ok(Expr::int(value.ty.strength as i64)),
            ("NAME_CONST", [_, value]) => return Ok(value.take()),
            ("IF" | "NULLIF" | "COALESCE" | "IFNULL" | "ANY_VALUE" | "COERCIBILITY", _) => {
                return wrong_count(name);
            }
            _ => {}
        }
        if let Some(answer) = self.of_session(name, &args)? {
            return Ok(answer);
        }
        if name.starts_with("CHAR_U") {
            self.needs_new_rules("this character set")?;
        }
        match function::find(name, args.len()) {
            Some(Ok(_)) if name == "TIME_TO_SEC" && self.first_rules => {
                self.library_call(&function::FRACTIONAL_SECONDS, args)
            }
            Some(Ok(_)) if let Some(current) = current_version(name, &args).filter(|_| self.is_current()) => {
                self.library_call(current, args)
            }
            Some(function) => self.library_call(function?, args),
            None => self.stored_call(&TableRef::new(None, name.to_ascii_lowercase()), args),
        }
    }

    pub(super) fn library_call(
        &mut self,
        function: &'static function::Function,
        mut args: Vec<Expr>,
    ) -> Result<Expr, Error> {
        let name = function.name.to_ascii_lowercase();
        // With an argument, these have one value in a table's definition, where the time zone is UTC.
        let steady =
            ["from_unixtime", "last_insert_id", "unix_timestamp"].contains(&&*name) && !args.is_empty();
        if self.reach == Reach::Row && (function.stable || !function.pure) && !steady {
            return Err(plait_store::check::not_allowed(&format!("{name}()")));
        }
        if name.starts_with("regexp_") {
            self.takes_long()?;
        }
        if function.takes == Takes::Comparable {
            self.align_instants(&mut args);
            let compares_texts = self.is_current() && args.iter().any(|arg| arg.ty.is_json());
            self.json_to_text(&mut args)?;
            for arg in args.iter_mut().filter(|arg| compares_texts && arg.ty.is_number()) {
                *arg = self.cast(arg.take(), function::Target::Text { chars_max: None, charset: None })?;
            }
        } else if function.takes == Takes::Compared {
            self.convert_json(&mut args)?;
        }
        let written: Vec<Type> = args.iter().map(|arg| arg.ty.clone()).collect();
        let is_json =
            matches!(function.takes, Takes::Comparable | Takes::Compared) && self.as_json(&mut args);
        match function.takes {
            Takes::Any => {}
            _ if is_json => {}
            Takes::Compared if self.first_rules || !args.iter().any(|arg| arg.ty.is_number()) => {}
            Takes::Compared => args = args.into_iter().map(|arg| self.number(arg)).collect(),
            Takes::Texts => args = args.into_iter().map(|arg| self.as_shown(arg)).collect(),
            Takes::Numbers => args = args.into_iter().map(|arg| self.number(arg)).collect(),
            Takes::OneType => drop(self.unite(args.iter_mut().collect(), &name)?),
            Takes::Comparable => {
                self.as_moments(&mut args, name == "greatest" && !self.first_rules);
                // If the arguments mix texts and numbers, the function compares them as numbers.
                let ty = widest(args.iter().map(|arg| &arg.ty), &name)?;
                if !ty.is_text() && !ty.is_bytes() {
                    self.unite(args.iter_mut().collect(), &name)?;
                } else if self.is_current() {
                    for arg in args.iter_mut().filter(|arg| arg.ty.is_float()) {
                        *arg = self.number(arg.take());
                    }
                }
            }
        }
        let own = (self.env.vars.connection_collation(), Strength::Literal);
        let (collation, strength) = Type::meeting(args.iter().map(|arg| &arg.ty), &name)?.unwrap_or(own);
        // Only a literal, or a literal with a sign, can decide the type of the result.
        let short = |arg: &&Expr| {
            arg.args.iter().all(|inner| inner.args.is_empty()) && !matches!(arg.op, Op::Call(_))
        };
        let constants: Vec<_> = args.iter().map(|arg| self.literal_value(Some(arg).filter(short)?)).collect();
        let described: Vec<_> = (args.iter().zip(&constants))
            .map(|(arg, constant)| {
                let Type { kind, form, collation, .. } = arg.ty;
                Arg { kind, form, collation, constant: constant.as_ref() }
            })
            .collect();
        let mut call = Call::new(function, &described, if is_json { Collation::JSON } else { collation })?;
        call.rounds_json = !self.is_current()
            && function.name.starts_with("JSON_")
            && described
                .iter()
                .any(|arg| arg.form == Form::Json || matches!(arg.kind, ColumnType::Decimal { .. }));
        let ty = Type { form: call.yielded.form, ..Type::of(call.yielded.kind) };
        let ty = match ty.form {
            Form::Json => ty.collated(Collation::default(), Strength::Column),
            _ => ty.collated(collation, strength),
        };
        let ty = match (function.name, &constants[..]) {
            _ if !self.is_current() => ty,
            // Texts among numbers are compared as numbers, and the result is one.
            ("LEAST" | "GREATEST", _) if !ty.is_number() && args.iter().any(|arg| arg.ty.is_number()) => {
                Type::of(ColumnType::Double)
            }
            ("LEAST" | "GREATEST" | "ABS" | "MOD", _) => self.scaled(ty, &written, None),
            ("ROUND" | "TRUNCATE", [_]) => with_places(ty, 0),
            ("ROUND" | "TRUNCATE", [_, Some(Datum::Int(places))]) => with_places(ty, *places),
            ("CEIL" | "CEILING" | "FLOOR", [Some(Datum::Dec(n))]) if n.to_f64().abs() < 1e8 => {
                Type::of(ColumnType::Int { bits: 32 })
            }
            _ => ty,
        };
        Ok(Expr::new(Op::Call(call), args, ty))
    }

    fn stored_call(&mut self, name: &TableRef, args: Vec<Expr>) -> Result<Expr, Error> {
        let unknown = || unsupported(format!("function {}", name.name));
        if self.reach < Reach::Session {
            return unknown();
        }
        let Some(program) = self.routine(name, true)? else {
            let Some(database) = &name.database else { return unknown() };
            return refuse(1305, "42000", format!("FUNCTION {database}.{} does not exist", name.name));
        };
        program.takes(args.len())?;
        let args = args
            .into_iter()
            .zip(&program.locals)
            .map(|(arg, param)| self.assignable(arg, param.kind))
            .collect();
        let ty = Type { nullable: true, ..Type::of_column(program.returns()) };
        self.annex.functions.push(program);
        Ok(Expr::new(Op::Stored(self.annex.functions.len() - 1), args, ty))
    }

    /// `VALUES(column)`: the value that the new row would have had.
    fn inserted(&mut self, name: &[ast::Ident]) -> Result<Expr, Error> {
        let Some(scope) = self.scopes.iter().rfind(|scope| scope.inserted.is_some()) else {
            return unsupported("VALUES() outside of ON DUPLICATE KEY UPDATE");
        };
        let (offer, name) =
            (scope.inserted.as_ref().expect("it was looked for"), &name[name.len() - 1].value);
        let Some(at) = offer.position(name) else {
            return Err(Error::NoColumn { column: name.clone(), place: scope.clause.into() });
        };
        let (value, frame) = (self.offered(offer, at), scope.frame);
        Ok(self.import(value, frame))
    }

    /// The table and position of a column of the innermost query.
    fn stored_column(&mut self, name: &[ast::Ident]) -> Result<(Values, usize), Error> {
        let name: Vec<&str> = name.iter().map(|part| part.value.as_str()).collect();
        let scope = self.scope();
        match scope.names.find(&name, scope.clause)? {
            Some((offer, at)) => Ok((scope.names.offers[offer].values.clone(), at)),
            None => Err(Error::NoColumn { column: name.join("."), place: scope.clause.into() }),
        }
    }

    /// `DEFAULT(column)`.
    fn default_of(&mut self, name: &[ast::Ident]) -> Result<Expr, Error> {
        let (Values::Stored(info, _), at) = self.stored_column(name)? else {
            return unsupported("DEFAULT() of a column of a view or a derived table");
        };
        let column = &info.def.columns[at];
        if column.default_expr.is_some()
            || info.def.stamps.iter().any(|stamp| stamp.column == at && stamp.default)
        {
            return refuse(3774, "HY000", "DEFAULT function cannot be used with default value expressions");
        }
        let value = plait_store::value::convert::default_of(column, info.def.auto_increment == Some(at))?;
        let ty = Type { nullable: true, ..Type::of_column(column) };
        Ok(Expr::new(Op::Const(Datum::of(&value).into_owned()), Vec::new(), ty))
    }

    /// `MATCH (columns) AGAINST (sought mode)`.
    fn search(&mut self, mode: &str, sought: &Ast, columns: &[&Ast]) -> Result<Expr, Error> {
        let boolean = match mode {
            "IN BOOLEAN MODE" => true,
            "" | "IN NATURAL LANGUAGE MODE" => false,
            other => return unsupported(format!("MATCH {other}")),
        };
        self.may_read()?;
        let sought = self.expr(sought)?;
        if !self.frame().is_constant(&sought) {
            return refuse(1210, "HY000", "Incorrect arguments to AGAINST");
        }
        let (mut table, mut places) = (None, Vec::new());
        for column in columns {
            match self.stored_column(name_of(column)?)? {
                (Values::Stored(info, first), at)
                    if table.as_ref().is_none_or(|(_, known)| *known == first) =>
                {
                    table = Some((info, first));
                    places.push(at);
                }
                _ => return refuse(1210, "HY000", "Incorrect arguments to MATCH"),
            }
        }
        let (info, first) = table.expect("the grammar wants a column");
        let fits = |index: &plait_store::IndexDef| {
            index.fulltext
                && index.parts.len() == places.len()
                && index.parts.iter().all(|part| places.contains(&part.column))
        };
        let Some(index) = info.def.indexes.iter().position(fits) else {
            return refuse(1191, "HY000", "Can't find FULLTEXT index matching the column list");
        };
        let primary = info.def.primary.iter().filter(|_| !info.hidden_key());
        let values =
            places.iter().chain(primary).map(|at| Expr::column(first + at, Type::of_head(&info.heads[*at])));
        let args = [sought].into_iter().chain(values).collect();
        let temporary =
            self.needs.tables.iter().any(|(_, it)| it.temporary && std::sync::Arc::ptr_eq(&it.info, &info));
        self.annex.searches.push(Search { table: Table::new(info, temporary), index, boolean });
        Ok(Expr::new(Op::Match(self.annex.searches.len() - 1), args, super::expr::sure(ColumnType::Double)))
    }
}
