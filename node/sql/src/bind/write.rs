//! Binds whole statements, and among them INSERT, UPDATE, DELETE and CALL.

use crate::bind::scope::{Names, Offer, Values};
use crate::bind::select::Tail;
use crate::bind::stored::Target;
use crate::bind::tree::{Block, Joins, Source, Table};
use crate::bind::{Binder, Query, Reach, refuse, unsupported};
use crate::expr::{ColumnId, Expr, Type};
use crate::function::Target as Cast;
use crate::parse::name::TableRef;
use crate::parse::syntax::{self, Choice, Layout, Receiver, Variable, What, is_default};
use crate::program::{Direction, Program};
use crate::users::rights::Privilege;
use plait_store::{Column, ColumnHead, ColumnType, Error, Form, TableInfo, is_moment};
use sqlparser::ast::{Expr as Ast, Value as AstValue, ValueWithSpan};
use std::sync::Arc;

/// What a statement does with the rows of its query.
#[derive(Debug)]
pub enum Effect {
    Query {
        heads: Vec<ColumnHead>,
        receiver: Receiver,
    },
    Insert(Box<Insert>),
    Change(Box<Change>),
    /// The query's items are the arguments. `outs` has the variable for each OUT parameter, by the parameter's number.
    Call {
        program: Arc<Program>,
        outs: Vec<(usize, Variable)>,
    },
    Explain(Box<Effect>, Layout),
}

/// `column = value`, in UPDATE or ON DUPLICATE KEY UPDATE.
#[derive(Debug)]
pub struct Assignment {
    /// The number of the table among those that the statement changes, and of the column in it.
    pub table: usize,
    pub column: usize,
    /// `None` means DEFAULT.
    pub value: Option<Expr>,
    /// Where later assignments find the new value.
    pub result: ColumnId,
}

#[derive(Debug)]
pub struct Insert {
    pub target: Target,
    /// For each given value, its column in the table.
    pub columns: Vec<usize>,
    pub rows: Given,
    /// The first column of the new row, and of the row that it collides with.
    pub new: ColumnId,
    pub old: ColumnId,
    /// True if a value reads another column of the new row.
    pub reads_row: bool,
    pub replace: bool,
    pub ignore: bool,
    pub on_duplicate: Vec<Assignment>,
}

/// The rows of an INSERT.
#[derive(Debug)]
pub enum Given {
    /// `None` means DEFAULT.
    Values(Vec<Vec<Option<Expr>>>),
    /// The rows are still text; see [`crate::parse::bulk`].
    Bulk,
    /// The rows of the statement's query.
    Query {
        /// Its last items are these columns, which `late` and ON DUPLICATE KEY UPDATE read.
        carried: Vec<ColumnId>,
        /// The values that are evaluated only when their row is written, in place of their items.
        late: Vec<Option<Expr>>,
    },
}

/// UPDATE or DELETE. The statement's query finds the rows.
#[derive(Debug)]
pub struct Change {
    pub tables: Vec<Changed>,
    /// `None` for DELETE.
    pub set: Option<Vec<Assignment>>,
    pub ignore: bool,
    /// True if the query can find a row more than once.
    pub joined: bool,
    /// True if each row is changed before the next is looked for, so that a stored function in the WHERE sees that.
    pub is_streamed: bool,
    /// The columns that the assignments read, if those are evaluated only when their row is written.
    pub late: Option<Vec<ColumnId>>,
    pub addition: Option<crate::contention::addition::Shape>,
}

#[derive(Debug)]
pub struct Changed {
    pub target: Target,
    /// The table's first column, and the one that has the row's key.
    pub first: ColumnId,
    pub key: ColumnId,
}

pub fn count_differs<T>(row: usize) -> Result<T, Error> {
    refuse(1136, "21S01", format!("Column count doesn't match value count at row {row}"))
}

fn not_updatable<T>(name: &str, what: &str) -> Result<T, Error> {
    unsupported(format!("{what} of the view or derived table {name}"))
}

pub fn generated<T>(info: &TableInfo, column: usize) -> Result<T, Error> {
    let (column, table) = (&info.def.columns[column].name, &info.heads[column].table);
    refuse(
        3105,
        "HY000",
        format!("The value specified for generated column '{column}' in table '{table}' is not allowed."),
    )
}

impl Binder<'_, '_> {
    pub fn statement(&mut self, what: &What) -> Result<(Effect, Block), Error> {
        let rows = |query: Query, receiver: &Receiver| {
            (Effect::Query { heads: query.heads, receiver: receiver.clone() }, query.block)
        };
        let (effect, mut block) = match what {
            What::Select(query, receiver) => rows(self.query(query)?, receiver),
            What::Values(trees, receiver) => rows(self.values(trees)?, receiver),
            What::Insert(insert) => self.insert(insert)?,
            What::Update(update) => self.change(&update.choice, Ok(&update.set))?,
            What::Delete(delete) => self.change(&delete.choice, Err(&delete.targets))?,
            What::Call(name, args) => self.call_procedure(name, args)?,
            What::Explain(what, layout) => {
                let (effect, block) = self.statement(what)?;
                self.needs.once = true;
                return Ok((Effect::Explain(Box::new(effect), *layout), block));
            }
        };
        if let Effect::Query { receiver: Receiver::Variables(variables), .. } = &effect {
            if variables.len() != block.items.len() {
                return refuse(
                    1222,
                    "21000",
                    "The used SELECT statements have a different number of columns",
                );
            }
            for (item, variable) in block.items.iter_mut().zip(variables) {
                match variable {
                    Variable::Local(at) => *item = self.assignable(item.take(), self.locals.column(*at).kind),
                    Variable::User(_) if item.ty.kind == ColumnType::Float => {
                        *item = self.number(item.take())
                    }
                    _ => {}
                }
            }
        }
        Ok((effect, block))
    }

    fn call_procedure(&mut self, name: &TableRef, args: &[Ast]) -> Result<(Effect, Block), Error> {
        let Some(program) = self.routine(name, false)? else {
            let database =
                name.database.as_ref().or(self.env.vars.database.as_ref()).cloned().unwrap_or_default();
            return refuse(1305, "42000", format!("PROCEDURE {database}.{} does not exist", name.name));
        };
        program.takes(args.len())?;
        let mut block = self.values(args)?.block;
        let mut outs = Vec::new();
        for (at, (direction, arg)) in program.params.iter().zip(args).enumerate() {
            let item = if *direction == Direction::Out { Expr::null() } else { block.items[at].take() };
            block.items[at] = self.assignable(item, program.locals[at].kind);
            if *direction == Direction::In {
                continue;
            }
            if let Some(variable) = self.placeholder(arg) {
                outs.push((at, variable));
                continue;
            }
            let name: Vec<&str> = match arg {
                Ast::Identifier(name) => vec![&name.value],
                Ast::CompoundIdentifier(name) => name.iter().map(|part| part.value.as_str()).collect(),
                _ => vec![""],
            };
            outs.push((
                at,
                match (name[0].strip_prefix('@'), self.locals.find(&name)) {
                    (Some(user), _) if !user.starts_with('@') => Variable::User(user.into()),
                    (_, Some((local, _))) => Variable::Local(local),
                    _ => {
                        let message = format!(
                            "OUT or INOUT argument {} for routine {} is not a variable",
                            at + 1,
                            program.name
                        );
                        return refuse(1414, "42000", message);
                    }
                },
            ));
        }
        Ok((Effect::Call { program, outs }, block))
    }

    /// The receiver of an OUT argument that is a `?`.
    fn placeholder(&mut self, arg: &Ast) -> Option<Variable> {
        let Ast::Value(ValueWithSpan { value: AstValue::Placeholder(name), .. }) = arg else { return None };
        self.needs.once = true;
        match self.env.vars.param_variables.get(name[1..].parse::<usize>().ok()?) {
            Some(variable) => variable.clone().map(Variable::User),
            None => Some(Variable::Parameter),
        }
    }

    fn insert(&mut self, insert: &syntax::Insert) -> Result<(Effect, Block), Error> {
        let also = match (insert.replace, insert.on_duplicate.is_empty()) {
            (true, _) => Privilege::DELETE,
            (_, false) => Privilege::UPDATE.with(Privilege::SELECT),
            _ => Privilege::NONE,
        };
        let table = self.table(&insert.table, Privilege::INSERT.with(also))?;
        let info = Arc::clone(&table.info);
        if info.is_view() {
            return not_updatable(&insert.table.name, "INSERT");
        }
        // A trigger may set a variable that a later row reads.
        self.assigns |= !info.def.triggers.is_empty()
            && matches!(&insert.rows, syntax::Rows::Values(rows) if rows.len() > 1);
        let mut columns = columns_of(insert, &info)?;
        let (mut block, mut source, mut late) = (Block::default(), Names::default(), Vec::new());
        if let syntax::Rows::Query(query) = &insert.rows {
            let heads;
            let (name, _) = self.needs.tables.pop().expect("the table was just looked up");
            Query { block, names: source, heads } = self.query(query)?;
            let reads_target = self.needs.tables.iter().any(|(other, _)| *other == name);
            if !reads_target {
                self.needs.tables.push((name, table.clone()));
            }

            if insert.by_name {
                columns = heads.iter().map(|head| place_of(&info, &head.name)).collect::<Result<_, _>>()?;
            }
            if block.items.len() != columns.len() {
                return count_differs(1);
            }
            for (item, at) in block.items.iter_mut().zip(&columns) {
                *item = self.for_column(item.take(), &info.def.columns[*at])?;
            }

            // MySQL streams such a query, so a stored function sees the rows that are inserted so far.
            let is_streamed = !reads_target && block.grouping.is_none() && !block.distinct;
            if is_streamed && block.items.iter().any(Expr::calls_stored_function) {
                late.extend(block.items.iter_mut().map(|item| item.is_volatile().then(|| item.take())));
            }
        }
        let (new, names) = self.one_table(&table, &insert.table.name)?;
        let (rows, scope) = self.within(names, new, "field list", |binder| match &insert.rows {
            syntax::Rows::Values(rows) => {
                let each =
                    rows.iter().enumerate().map(|(at, row)| binder.given_row(row, &info, &columns, at + 1));
                each.collect::<Result<_, _>>().map(Given::Values)
            }
            syntax::Rows::Bulk(_) => Ok(Given::Bulk),
            syntax::Rows::Query(_) => Ok(Given::Query { carried: Vec::new(), late }),
        })?;
        let in_new =
            |part: &Expr| part.as_column().is_some_and(|id| (new..new + info.heads.len()).contains(&id));
        let reads_row = matches!(&rows, Given::Values(rows) if rows.iter().flatten().flatten().any(|it| it.any(&mut |part| in_new(part))));
        let (replace, ignore, target) = (insert.replace, insert.ignore, self.target(table.clone())?);
        let mut bound = Insert {
            target,
            columns,
            rows,
            new,
            old: new,
            reads_row,
            replace,
            ignore,
            on_duplicate: Vec::new(),
        };
        if !insert.on_duplicate.is_empty() {
            if block.grouping.is_some() || block.distinct {
                source = Names::default();
            }
            self.on_duplicate(insert, &mut bound, scope.names.offers[0].clone(), source)?;
        }
        if let Given::Query { carried, late } = &mut bound.rows {
            let assigned = bound.on_duplicate.iter().filter_map(|assignment| assignment.value.as_ref());
            self.carry(late.iter().flatten().chain(assigned), new, carried);
            block.items.extend(carried.iter().map(|id| Expr::column(*id, Type::truth())));
        }
        Ok((Effect::Insert(Box::new(bound)), block))
    }

    /// Adds the columns before `end` that these values read, and that differ from row to row.
    fn carry<'v>(
        &mut self,
        values: impl Iterator<Item = &'v Expr>,
        end: ColumnId,
        carried: &mut Vec<ColumnId>,
    ) {
        let frame = self.frame();
        for value in values {
            value.columns(&mut |id| {
                if id < end && frame.input(id).is_none() && !carried.contains(&id) {
                    carried.push(id);
                }
            });
        }
    }

    /// Gives a table's columns ids, without reading it. Returns the first, and the names.
    fn one_table(&mut self, table: &Table, alias: &str) -> Result<(ColumnId, Names), Error> {
        let first = self.frame().width;
        Ok((first, self.stored(table.clone(), alias)?.1))
    }

    /// Binds one row of VALUES.
    fn given_row(
        &mut self,
        row: &[Ast],
        info: &TableInfo,
        columns: &[usize],
        number: usize,
    ) -> Result<Vec<Option<Expr>>, Error> {
        if row.len() != columns.len() {
            return count_differs(number);
        }
        row.iter().zip(columns).map(|(tree, at)| self.assigned(tree, info, *at)).collect()
    }

    /// Binds rows of a long INSERT. `before` rows have come before them.
    pub fn bulk(
        &mut self,
        rows: &[Vec<Ast>],
        insert: &Insert,
        before: usize,
    ) -> Result<Vec<Vec<Option<Expr>>>, Error> {
        let bind = |binder: &mut Self| {
            let each = rows.iter().enumerate();
            each.map(|(at, row)| {
                binder.given_row(row, &insert.target.table.info, &insert.columns, before + at + 1)
            })
            .collect()
        };
        let (rows, _): (Vec<Vec<Option<Expr>>>, _) = self.within(Names::default(), 0, "field list", bind)?;
        let alone = |expr: &Expr| !expr.reaches_out() && !expr.any(&mut |part| part.as_column().is_some());
        if rows.iter().flatten().flatten().all(alone) {
            Ok(rows)
        } else {
            unsupported("subqueries and := in an INSERT of this length")
        }
    }

    fn assigned(&mut self, tree: &Ast, info: &TableInfo, column: usize) -> Result<Option<Expr>, Error> {
        if is_default(tree) {
            return Ok(None);
        }
        let value = self.expr(tree)?;
        self.for_column(value, &info.def.columns[column]).map(Some)
    }

    pub(super) fn for_column(&mut self, mut value: Expr, column: &Column) -> Result<Expr, Error> {
        let is_varchar =
            column.members.is_none() && column.form != Form::Tiny && !crate::ddl::long(column.kind);
        match (value.ty.kind, column.kind) {
            (ColumnType::Float | ColumnType::Double, ColumnType::Text { chars_max })
                if matches!(value.ty.form, Form::Scaled { .. })
                    && is_varchar
                    && self.reach >= Reach::Session =>
            {
                self.show_bits(&mut value, chars_max);
            }
            (ColumnType::Decimal { .. }, ColumnType::Text { .. })
                if column.members.is_none() && !value.args.is_empty() && self.reach >= Reach::Session =>
            {
                self.show_all_digits(&mut value, None);
            }
            (from, _) if !is_moment(from) => {}
            _ if column.form == Form::Year => value = self.call("YEAR", vec![self.zoned(value)])?,
            (ColumnType::Date, to) if to.is_time() => {
                self.convert(&mut value, Cast::DateOrZero(ColumnType::DateTime { digits: 0 }));
            }
            // The fraction is cut off, because rounding could give a second 60.
            (from, ColumnType::Int { .. } | ColumnType::UInt { .. }) => {
                let whole =
                    if from.is_time() { ColumnType::Time } else { ColumnType::DateTime { digits: 0 } };
                value = self.zoned(value);
                self.convert(&mut value, Cast::Digits(whole));
            }
            _ => {}
        }
        match &column.members {
            // A number gives the positions of members, and a negative one has all its bits.
            Some(members) if members.set && value.ty.is_integer() => self.cast(value, Cast::Unsigned),
            Some(_) if value.ty.is_number() => Ok(value),
            _ => Ok(self.assignable(value, column.kind)),
        }
    }

    /// Binds ON DUPLICATE KEY UPDATE. Besides the existing row, it can name the `new` row and the tables of the query.
    fn on_duplicate(
        &mut self,
        insert: &syntax::Insert,
        bound: &mut Insert,
        new: Offer,
        mut around: Names,
    ) -> Result<(), Error> {
        let table = bound.target.table.clone();
        let (old, names) = self.one_table(&table, &insert.table.name)?;
        if let Some((alias, renamed)) = &insert.alias {
            let places: Vec<usize> =
                if renamed.is_empty() { (0..new.heads().len()).collect() } else { bound.columns.clone() };
            let mut heads: Vec<_> = places.iter().map(|at| new.heads()[*at].clone()).collect();
            super::query::rename(&mut heads, renamed)?;
            let values =
                Values::Derived(heads.into(), places.iter().map(|at| self.offered(&new, *at)).collect());
            around.extend(Names::of(Offer {
                alias: alias.clone(),
                database: None,
                values,
                nullable: false,
            }))?;
        }
        let ((set, _), _) = self.within(around, 0, "field list", |binder| {
            binder.within(names, old, "field list", |binder| {
                binder.scope().inserted = Some(new);
                let mut set = Vec::new();
                for (name, tree) in &insert.on_duplicate {
                    let name = &name[name.len() - 1].value;
                    let column = place_of(&table.info, name)?;
                    binder.assignment(&mut set, (0, column), tree, &[(&table.info, old)])?;
                }
                Ok(set)
            })
        })?;
        (bound.old, bound.on_duplicate) = (old, set);
        Ok(())
    }

    /// Adds an assignment to `set`. As in MySQL, it sees the results of those before it. `tables` has each changed table
    /// with its first column.
    fn assignment(
        &mut self,
        set: &mut Vec<Assignment>,
        (table, column): (usize, usize),
        tree: &Ast,
        tables: &[(&Arc<TableInfo>, ColumnId)],
    ) -> Result<(), Error> {
        if !is_default(tree) && tables[table].0.def.columns[column].generated.is_some() {
            return generated(tables[table].0, column);
        }
        let mut value = self.assigned(tree, tables[table].0, column)?;
        if let Some(value) = &mut value {
            value.replace(&mut |part| {
                let id = part.as_column()?;
                let earlier =
                    set.iter().rfind(|it| it.table == table && tables[table].1 + it.column == id)?;
                Some(Expr::column(earlier.result, part.ty.clone()))
            });
        }
        set.push(Assignment { table, column, value, result: self.column() });
        Ok(())
    }

    /// Binds an UPDATE, given its assignments, or else a DELETE, given its tables.
    fn change(
        &mut self,
        choice: &Choice,
        what: Result<&[syntax::Assignment], &[TableRef]>,
    ) -> Result<(Effect, Block), Error> {
        self.may_read()?;
        self.with(choice.with.as_ref(), |binder| {
            let (joins, names) = binder.from(&choice.from)?;
            let joined = names.offers.len() > 1;
            if joined && !(choice.order.is_empty() && choice.limit.is_none()) {
                let verb = if what.is_ok() { "UPDATE" } else { "DELETE" };
                return refuse(
                    1221,
                    "HY000",
                    format!("Incorrect usage of a {verb} of several tables and ORDER BY or LIMIT"),
                );
            }
            let mut block = Block { joins, ..Block::default() };
            let mut change = Change {
                tables: Vec::new(),
                set: None,
                ignore: choice.ignore,
                joined,
                is_streamed: false,
                late: None,
                addition: None,
            };
            binder.within(names, 0, "where clause", |binder| {
                if let Some(filter) = &choice.filter {
                    binder.filter(filter, &mut block.joins)?;
                }
                binder.scope().clause = "field list";
                match what {
                    Ok(set) => change.set = Some(binder.set(set, &block.joins, &mut change.tables)?),
                    Err(targets) => binder.deleted(targets, &block.joins, &mut change.tables)?,
                }
                binder.finish(
                    &mut block,
                    Tail { order: &choice.order, limit: choice.limit.as_ref(), ..Tail::default() },
                    false,
                )
            })?;
            // The items only tell the planner which columns to keep.
            let mut kept: Vec<ColumnId> = change.tables.iter().map(|table| table.key).collect();
            let values = change.set.iter().flatten().filter_map(|assignment| assignment.value.as_ref());
            values.for_each(|value| value.columns(&mut |id| kept.push(id)));
            let values = change.set.iter().flatten().filter_map(|assignment| assignment.value.as_ref());
            if !joined && values.clone().any(Expr::calls_stored_function) {
                let mut read = Vec::new();
                binder.carry(values, change.tables[0].key, &mut read);
                change.late = Some(read);
            }
            change.is_streamed = can_stream(&change, &block);
            block.items = kept.into_iter().map(|id| Expr::column(id, Type::truth())).collect();
            change.addition = crate::contention::addition::Shape::of(&change, &block, binder.frame());
            Ok((Effect::Change(Box::new(change)), block))
        })
    }

    /// The number among `tables` of the offer at `at`, which is added if it is new.
    fn changed(
        &mut self,
        at: usize,
        joins: &Joins,
        tables: &mut Vec<Changed>,
        verb: &str,
    ) -> Result<usize, Error> {
        let offer = &self.scope().names.offers[at];
        let Values::Stored(_, first) = offer.values else { return not_updatable(&offer.alias, verb) };
        if let Some(known) = tables.iter().position(|table| table.first == first) {
            return Ok(known);
        }
        let relation = joins.relations().into_iter().find(|relation| relation.columns.start == first);
        let Some((Source::Table { table, .. }, columns)) = relation.map(|it| (&it.source, &it.columns))
        else {
            unreachable!("a stored table has its relation")
        };
        self.demand_for(
            if verb == "DELETE" { Privilege::DELETE } else { Privilege::UPDATE },
            table.info.name(),
        )?;
        tables.push(Changed { target: self.target(table.clone())?, first, key: columns.end - 1 });
        Ok(tables.len() - 1)
    }

    fn set(
        &mut self,
        list: &[syntax::Assignment],
        joins: &Joins,
        tables: &mut Vec<Changed>,
    ) -> Result<Vec<Assignment>, Error> {
        let mut set = Vec::with_capacity(list.len());
        for (name, tree) in list {
            let name: Vec<&str> = name.iter().map(|part| part.value.as_str()).collect();
            let Some((offer, column)) = self.scope().names.find(&name, "field list")? else {
                return Err(Error::NoColumn { column: name.join("."), place: "field list".into() });
            };
            let table = self.changed(offer, joins, tables, "UPDATE")?;
            let all: Vec<_> = tables.iter().map(|table| (&table.target.table.info, table.first)).collect();
            self.assignment(&mut set, (table, column), tree, &all)?;
        }
        Ok(set)
    }

    fn deleted(
        &mut self,
        targets: &[TableRef],
        joins: &Joins,
        tables: &mut Vec<Changed>,
    ) -> Result<(), Error> {
        if self.scope().names.offers.is_empty() {
            return Err(Error::Syntax { why: "DUAL holds nothing to change".into() });
        }
        if targets.is_empty() {
            self.changed(0, joins, tables, "DELETE")?;
        }
        for name in targets {
            let fits = |offer: &Offer| {
                offer.alias == name.name && (name.database.is_none() || name.database == offer.database)
            };
            let Some(at) = self.scope().names.offers.iter().position(fits) else {
                return refuse(1109, "42S02", format!("Unknown table '{}' in MULTI DELETE", name.name));
            };
            self.changed(at, joins, tables, "DELETE")?;
        }
        Ok(())
    }
}

/// Returns whether a change needs streaming, and each of its rows keeps its primary key.
fn can_stream(change: &Change, block: &Block) -> bool {
    let target = &change.tables[0].target;
    let primary = &target.table.info.def.primary;
    let computed = target.generated.iter().map(|(at, _)| *at);
    let mut written = change.set.iter().flatten().map(|assignment| assignment.column).chain(computed);

    !change.joined
        && block.order.is_empty()
        && block.joins.conditions.iter().any(Expr::calls_stored_function)
        && target.triggers.is_empty()
        && !written.any(|at| primary.contains(&at))
}

fn place_of(info: &TableInfo, name: &str) -> Result<usize, Error> {
    info.column(name).ok_or_else(|| Error::NoColumn { column: name.into(), place: "field list".into() })
}

/// The columns for which an INSERT gives values.
fn columns_of(insert: &syntax::Insert, info: &TableInfo) -> Result<Vec<usize>, Error> {
    let Some(names) = &insert.columns else {
        // `INSERT INTO t VALUES ()` inserts a row of defaults.
        let none = matches!(&insert.rows, syntax::Rows::Values(rows) if rows[0].is_empty());
        return Ok(if none { Vec::new() } else { (0..info.def.visible().len()).collect() });
    };
    let mut columns = Vec::with_capacity(names.len());
    for name in names {
        let at = place_of(info, name)?;
        if columns.contains(&at) {
            return refuse(1110, "42000", format!("Column '{name}' specified twice"));
        }
        columns.push(at);
    }
    Ok(columns)
}
