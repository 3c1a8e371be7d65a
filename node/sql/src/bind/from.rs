//! Binds FROM: tables, views, derived tables and the joins between them.
//!
//! Inner joins become one list of tables and conditions. The side of an outer join that may be missing stays a group of
//! its own. A view or derived table that only joins and filters is merged into the list.

use crate::bind::query::{Query, column_names, rename};
use crate::bind::scope::{Names, Offer, Place, Values, same_name};
use crate::bind::tree::{Hints, Joins, Part, Relation, Source, Table};
use crate::bind::{Binder, clipped, parts, refuse, size_of, unsupported};
use crate::expr::{ColumnId, Expr, Type};
use crate::function::operators::Comparison;
use crate::parse::name::TableRef;
use crate::parse::syntax::is_dual;
use crate::show::information_schema;
use crate::users::rights::Privilege;
use plait_store::{Error, PRIMARY, TableInfo};
use sqlparser::ast::{self, JoinConstraint, JoinOperator, Spanned, TableFactor};

/// Maximum number of tables in one FROM. InnoDB has the same limit.
const TABLES_MAX: usize = 61;
/// A derived table is not merged if one of its items has more operators than this, because each use copies them.
const MERGED_SIZE_MAX: usize = 16;

type From = (Joins, Names);

/// The side of a join that may be missing.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Missing {
    Neither,
    Left,
    Right,
}

fn kind_of(join: &ast::Join) -> Result<(Missing, &JoinConstraint), Error> {
    use JoinOperator as J;
    let (missing, constraint) = match &join.join_operator {
        J::Join(on) | J::Inner(on) | J::CrossJoin(on) | J::StraightJoin(on) => (Missing::Neither, on),
        J::Left(on) | J::LeftOuter(on) => (Missing::Right, on),
        J::Right(on) | J::RightOuter(on) => (Missing::Left, on),
        J::FullOuter(_) => return unsupported("FULL JOIN"),
        _ => return unsupported("this kind of JOIN"),
    };
    if missing != Missing::Neither && *constraint == JoinConstraint::None {
        return Err(Error::Syntax { why: "a LEFT or RIGHT JOIN wants ON".into() });
    }
    Ok((missing, constraint))
}

pub fn table_name(name: &ast::ObjectName) -> Result<TableRef, Error> {
    match parts(name)?[..] {
        [table] => Ok(TableRef::new(None, table.into())),
        [database, table] => Ok(TableRef::new(Some(database.into()), table.into())),
        _ => Err(Error::Syntax { why: format!("'{name}' is no name of a table") }),
    }
}

impl Binder<'_, '_> {
    pub(super) fn from(&mut self, list: &[ast::TableWithJoins]) -> Result<From, Error> {
        let mut all = From::default();
        for table in list.iter().filter(|table| !(is_dual(&table.relation) && table.joins.is_empty())) {
            let (joins, names) = self.joined(table, &all.1, false)?;
            all.0.absorb(joins);
            all.1.extend(names)?;
            few_tables(&all.1)?;
        }
        Ok(all)
    }

    /// Binds a table and those joined to it. `before` has the names that LATERAL can use. With `optional`, all of it
    /// is on the side of an outer join that may be missing.
    fn joined(&mut self, table: &ast::TableWithJoins, before: &Names, optional: bool) -> Result<From, Error> {
        let kinds = table.joins.iter().map(kind_of).collect::<Result<Vec<_>, _>>()?;
        let later =
            |from: usize| optional || kinds[from..].iter().any(|(missing, _)| *missing == Missing::Left);
        let first = self.frame().width;
        let (mut joins, mut names) = self.factor(&table.relation, &[before], later(0))?;
        for (at, (join, (missing, constraint))) in table.joins.iter().zip(&kinds).enumerate() {
            let visible = if *missing == Missing::Left { &[before][..] } else { &[before, &names] };
            let (mut right, more) =
                self.factor(&join.relation, visible, *missing == Missing::Right || later(at + 1))?;
            let border = names.extend(more)?;
            few_tables(&names)?;
            let mut on = Joins::default();
            match constraint {
                JoinConstraint::On(tree) => {
                    let (_, scope) =
                        self.within(names, first, "on clause", |binder| binder.filter(tree, &mut on))?;
                    names = scope.names;
                }
                JoinConstraint::None => {}
                _ => on.conditions = self.using(constraint, &join.relation, &mut names, border, *missing)?,
            }
            let nullable = match missing {
                Missing::Neither => 0..0,
                Missing::Left => 0..border,
                Missing::Right => border..names.offers.len(),
            };
            names.offers[nullable].iter_mut().for_each(|offer| offer.nullable = true);
            if *missing == Missing::Left {
                std::mem::swap(&mut joins, &mut right);
            }
            right.absorb(on);
            if *missing == Missing::Neither {
                joins.absorb(right)
            } else {
                joins.parts.push(Part::Optional(right))
            }
        }
        Ok((joins, names))
    }

    /// The conditions of USING or NATURAL. The offers from `border` on are the right side. The joined columns come first
    /// in `*`, and only once.
    fn using(
        &mut self,
        how: &JoinConstraint,
        table: &TableFactor,
        names: &mut Names,
        border: usize,
        missing: Missing,
    ) -> Result<Vec<Expr>, Error> {
        let (left, right): (Vec<Place>, Vec<Place>) =
            names.star.iter().partition(|(offer, _)| *offer < border);
        let (kept, other) = if missing == Missing::Left { (right, left) } else { (left, right) };
        let find = |side: &[Place], name: &str| {
            let mut found = side.iter().copied().filter(|place| same_name(&names.head(*place).name, name));
            match (found.next(), found.next()) {
                (_, Some(_)) => refuse(1052, "23000", format!("Column '{name}' in from clause is ambiguous")),
                (found, None) => Ok(found),
            }
        };
        let mut pairs = Vec::new();
        match how {
            JoinConstraint::Using(list) => {
                for name in list {
                    let name = parts(name)?.join(".");
                    let pair = find(&kept, &name)?.zip(find(&other, &name)?);
                    pairs.push(pair.ok_or(Error::NoColumn { column: name, place: "from clause".into() })?);
                }
            }
            JoinConstraint::Natural => {
                for place in &kept {
                    let name = &names.head(*place).name;
                    if let Some(second) = find(&other, name)? {
                        pairs.extend(find(&kept, name)?.map(|first| (first, second)));
                    }
                }
                if let Some(findings) = &mut self.findings {
                    let common = pairs.iter().map(|pair| names.head(pair.0).name.clone());
                    findings.natural.insert(table.span().start, common.collect());
                }
            }
            _ => return unsupported("USING … AS"),
        }
        let (common, rest): (Vec<Place>, Vec<Place>) =
            kept.iter().partition(|place| pairs.iter().any(|pair| pair.0 == **place));
        let others = other.into_iter().filter(|place| pairs.iter().all(|pair| pair.1 != *place));
        names.star = common.into_iter().chain(rest).chain(others).collect();
        let value = |(offer, column): Place| self.offered(&names.offers[offer], column);
        let pairs: Vec<_> = pairs.into_iter().map(|(a, b)| (value(a), value(b))).collect();
        pairs.into_iter().map(|(a, b)| self.compare(Comparison::Eq, a, b)).collect()
    }

    fn factor(&mut self, factor: &TableFactor, before: &[&Names], optional: bool) -> Result<From, Error> {
        match factor {
            _ if is_dual(factor) => unsupported("DUAL in a JOIN"),
            TableFactor::Table {
                name,
                alias,
                args: None,
                with_hints,
                index_directives,
                version: None,
                partitions,
                sample: None,
                ..
            } if with_hints.is_empty() && alias.as_ref().is_none_or(|alias| alias.columns.is_empty()) => {
                if !partitions.is_empty() {
                    return unsupported("PARTITION");
                }
                let mut name = table_name(name)?;
                if let Some(alias) = alias {
                    name.alias.clone_from(&alias.name.value);
                }
                let mut from = self.named_table(&name, optional)?;
                if let [Part::Relation(Relation { source: Source::Table { table, .. }, hints, .. })] =
                    &mut from.0.parts[..]
                    && !index_directives.is_empty()
                {
                    // A view stays readable when a key is dropped.
                    if self.view.is_none() {
                        check_hints(index_directives, &table.info)?;
                    }
                    *hints = hints_of(index_directives, &table.info);
                }
                Ok(from)
            }
            TableFactor::Derived { alias: None, .. } => {
                refuse(1248, "42000", "Every derived table must have its own alias")
            }
            TableFactor::Derived { lateral, subquery, alias: Some(alias), sample: None } => {
                let first = self.frame().width;
                let query = if *lateral {
                    let mut names = Names::default();
                    before.iter().try_for_each(|more| names.extend((*more).clone()).map(drop))?;
                    self.within(names, first, "from clause", |binder| binder.query(subquery))?.0
                } else {
                    self.query(subquery)?
                };
                self.subtable(query, &alias.name.value, &column_names(alias), first, optional)
            }
            TableFactor::NestedJoin { table_with_joins, alias: None } => {
                self.nested(1, |binder| binder.joined(table_with_joins, &Names::default(), optional))
            }
            TableFactor::JsonTable { .. } => unsupported("JSON_TABLE"),
            other => unsupported(format!("FROM {}", clipped(other))),
        }
    }

    /// Binds a name in FROM: a WITH query, a table of information_schema, a view or a table.
    pub(super) fn named_table(&mut self, name: &TableRef, optional: bool) -> Result<From, Error> {
        let number = name
            .name
            .strip_prefix(crate::parse::lists::TABLE)
            .and_then(|number| number.parse::<usize>().ok());
        if let Some(list) = number.and_then(|at| self.lists.get(at)).filter(|_| self.view.is_none()) {
            return self.list(list.clone());
        }
        if name.database.is_none()
            && let Some(named) = self.named_query(&name.name, &name.alias, optional)?
        {
            return Ok(named);
        }
        if (name.database.is_some() || self.view.is_none()) && self.env.vars.is_information_schema(name) {
            return self.schema_table(name);
        }
        if let Some(own) = information_schema::of_mysql(self.env.vars, name)
            && (name.database.is_some() || self.view.is_none())
        {
            return self.schema_table(&TableRef { name: own.to_owned(), ..name.clone() });
        }
        let table = self.table(name, Privilege::SELECT)?;
        if table.info.is_view() {
            return self.view(&table, &name.alias, optional);
        }
        self.stored(table, &name.alias)
    }

    /// Gives the columns of a table their ids.
    pub(super) fn stored(&mut self, table: Table, alias: &str) -> Result<From, Error> {
        let columns = self.columns(table.info.heads.len() + 1)?;
        let database = Some(self.env.vars.split(table.info.name()).0.to_owned());
        let values = Values::Stored(table.info.clone(), columns.start);
        let names = Names::of(Offer { alias: alias.into(), database, values, nullable: false });
        let relation = Relation {
            alias: alias.into(),
            hints: Hints::default(),
            columns,
            source: Source::Table { table, lock: None },
        };
        Ok((Joins { parts: vec![Part::Relation(relation)], conditions: Vec::new() }, names))
    }

    /// The rows of a long IN list. Its texts have the collation of literals.
    fn list(&mut self, list: std::sync::Arc<crate::parse::lists::List>) -> Result<From, Error> {
        self.may_read()?;
        let (columns, collation) = (self.columns(list.kinds.len())?, self.env.vars.connection_collation());
        let ty = |kind: &Option<_>| {
            kind.map_or(Expr::null().ty, |kind| {
                Type::of(kind).collated(collation, crate::expr::Strength::Literal)
            })
        };
        let exprs: Vec<_> =
            columns.clone().zip(&list.kinds).map(|(id, kind)| Expr::column(id, ty(kind))).collect();
        let heads = exprs.iter().enumerate().map(|(at, expr)| expr.ty.head(format!("column_{at}"))).collect();
        let (alias, values) = ("<list>".to_owned(), Values::Derived(heads, exprs.into()));
        let names = Names::of(Offer { alias: alias.clone(), database: None, values, nullable: false });
        let relation = Relation { alias, columns, source: Source::List(list), hints: Hints::default() };
        Ok((Joins { parts: vec![Part::Relation(relation)], conditions: Vec::new() }, names))
    }

    fn schema_table(&mut self, name: &TableRef) -> Result<From, Error> {
        self.may_read()?;
        let Some(heads) = information_schema::heads(&name.name) else {
            return refuse(1109, "42S02", format!("Unknown table '{}' in information_schema", name.name));
        };
        let (database, table) = name.name.split_once('.').unwrap_or((information_schema::NAME, ""));
        if !table.is_empty() {
            self.env.vars.may(Privilege::SELECT, "mysql", Some(&table.to_ascii_lowercase()))?;
        }
        let columns = self.columns(heads.len())?;
        let exprs =
            columns.clone().zip(&heads).map(|(id, head)| Expr::column(id, Type::of_head(head))).collect();
        let (database, values) = (Some(database.into()), Values::Derived(heads.clone().into(), exprs));
        let names = Names::of(Offer { alias: name.alias.clone(), database, values, nullable: false });
        let relation = Relation {
            alias: name.alias.clone(),
            columns,
            source: Source::Schema { name: name.name.clone(), heads },
            hints: Hints::default(),
        };
        Ok((Joins { parts: vec![Part::Relation(relation)], conditions: Vec::new() }, names))
    }

    /// Uses a query as a table. `first` is the first column that it uses.
    pub(super) fn subtable(
        &mut self,
        mut query: Query,
        alias: &str,
        columns: &[String],
        first: ColumnId,
        optional: bool,
    ) -> Result<From, Error> {
        self.may_read()?;
        rename(&mut query.heads, columns)?;
        let block = &query.block;
        let relations = block.joins.relations();
        // Where the table may be missing, its items must become NULL with its rows.
        let vanishes = |item: &Expr| {
            item.as_column().is_some_and(|id| relations.iter().any(|it| it.columns.contains(&id)))
        };
        let exact = |item: &Expr| {
            item.args.is_empty() || !matches!(item.ty.kind, plait_store::ColumnType::Decimal { .. })
        };
        let fits = |item: &Expr| {
            size_of(item) <= MERGED_SIZE_MAX
                && !item.has_subquery()
                && exact(item)
                && (!optional || vanishes(item))
        };
        let merges = self.env.vars.planner()
            && block.is_plain()
            && !block.distinct
            && block.order.is_empty()
            && (1..=TABLES_MAX / 4).contains(&relations.len())
            && block.items.iter().all(fits);
        if !merges {
            let keeps_digits = block.is_plain() && !block.distinct && !relations.is_empty();
            // In MariaDB an aggregate keeps all its bits. So does any value of a plain query, which it merges in more cases.
            if !block.is_plain() {
                self.round_each(query.block.items.iter_mut().filter(|item| item.as_column().is_none()));
            }
            query.block.keeps_digits = keeps_digits;
            return self.derived(query.into(), alias.into(), first);
        }
        let values = Values::Derived(query.heads.into(), query.block.items.into());
        Ok((
            query.block.joins,
            Names::of(Offer { alias: alias.into(), database: None, values, nullable: false }),
        ))
    }
}

fn check_hints(written: &[ast::TableIndexDirective], info: &TableInfo) -> Result<(), Error> {
    let is_key = |name: &str| {
        info.def.indexes.iter().any(|it| same_name(&it.name, name))
            || same_name(PRIMARY, name) && !info.def.primary.is_empty()
    };
    for directive in written {
        if let ast::TableIndexDirective::MySql(hint) = directive
            && let Some(name) = hint.index_names.iter().find(|name| !is_key(&name.value))
        {
            let (name, table) = (&name.value, &info.heads[0].table);
            return refuse(1176, "42000", format!("Key '{name}' doesn't exist in table '{table}'"));
        }
    }
    Ok(())
}

/// Binds the index hints of a table. Those for ORDER BY or GROUP BY alone are left out, and so are names of no key.
fn hints_of(written: &[ast::TableIndexDirective], info: &TableInfo) -> Hints {
    let bit =
        |name: &ast::Ident| match info.def.indexes.iter().position(|it| same_name(&it.name, &name.value)) {
            None if !same_name(PRIMARY, &name.value) => 0,
            index => Hints::bit(index),
        };
    let (mut hints, mut only) = (Hints::default(), None);
    let written = written
        .iter()
        .filter_map(|it| if let ast::TableIndexDirective::MySql(hint) = it { Some(hint) } else { None });
    for hint in written.filter(|it| matches!(it.for_clause, None | Some(ast::TableIndexHintForClause::Join)))
    {
        let keys = hint.index_names.iter().fold(0, |keys, name| keys | bit(name));
        if hint.hint_type == ast::TableIndexHintType::Ignore {
            hints.barred |= keys;
        } else if keys != 0 {
            only = Some(only.unwrap_or(0) | keys);
            hints.forced |= hint.hint_type == ast::TableIndexHintType::Force;
        }
    }
    Hints { barred: hints.barred | only.map_or(0, |keys: u128| !keys), ..hints }
}

fn few_tables(names: &Names) -> Result<(), Error> {
    if names.offers.len() <= TABLES_MAX {
        return Ok(());
    }
    Err(too_many_tables())
}

pub fn too_many_tables() -> Error {
    let message = format!("Too many tables; MySQL can only use {TABLES_MAX} tables in a join");
    Error::Sql { code: 1116, state: "HY000", message }
}
