//! Binds one SELECT. Its clauses are bound in the order in which their names become visible.

use crate::bind::expr::bare;
use crate::bind::instant::instant;
use crate::bind::query::Query;
use crate::bind::scope::{Alias, Aliases, Names, Place};
use crate::bind::tree::{Block, Clause, Joins};
use crate::bind::{Binder, clipped, parts, refuse, unsupported};
use crate::expr::{ColumnId, Expr, SortKey};
use crate::parse::items::label;
use plait_store::{ColumnHead, Error, Locking};
use sqlparser::ast::{self, Expr as Ast, SelectItem, Spanned};
use sqlparser::tokenizer::Span;

/// Maximum number of columns in a result, and of expressions in GROUP BY and ORDER BY. MariaDB has the same limit for
/// the columns of a table.
const COLUMNS_MAX: usize = 4_096;

fn few_columns(count: usize) -> Result<(), Error> {
    if count <= COLUMNS_MAX {
        return Ok(());
    }
    refuse(1117, "HY000", format!("Too many columns: a query has {COLUMNS_MAX} at most"))
}

/// The number, if the expression is a position in the select list, as in `ORDER BY 2`.
pub fn position(tree: &Ast) -> Option<usize> {
    let Ast::Value(ast::ValueWithSpan { value: ast::Value::Number(digits, _), .. }) = tree else {
        return None;
    };
    digits.bytes().all(|digit| digit.is_ascii_digit()).then(|| digits.parse().unwrap_or(usize::MAX))
}

/// The clauses that follow a SELECT, or a union of several.
#[derive(Debug, Default, Clone, Copy)]
pub struct Tail<'t> {
    pub order: &'t [ast::OrderByExpr],
    pub limit: Option<&'t Ast>,
    pub offset: Option<&'t Ast>,
    pub locks: &'t [ast::LockClause],
    pub used: Used,
}

/// What the reader of a query uses of its result.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub enum Used {
    #[default]
    All,
    /// The rows, in any order, as of a subquery or a part of a UNION.
    Rows,
    /// Only whether there is a row.
    Existence,
}

impl Tail<'_> {
    /// Marks the tables that FOR UPDATE or FOR SHARE lock.
    pub fn lock(&self, joins: &mut Joins) -> Result<(), Error> {
        for clause in self.locks {
            let only =
                clause.of.as_ref().map(|name| parts(name).map(|parts| parts[parts.len() - 1])).transpose()?;
            let locking =
                if clause.lock_type == ast::LockType::Share { Locking::ForShare } else { Locking::ForUpdate };
            let skips = clause.nonblock == Some(ast::NonBlock::SkipLocked);

            if let (false, Some(name)) = (joins.lock(Clause { locking, skips }, only), only) {
                return refuse(3568, "HY000", format!("Unresolved table name `{name}` in locking clause."));
            }
        }
        Ok(())
    }
}

fn refuse_other_clauses(select: &ast::Select) -> Result<(), Error> {
    let foreign = select.top.is_some()
        || select.exclude.is_some()
        || select.prewhere.is_some()
        || select.qualify.is_some()
        || select.value_table_mode.is_some()
        || !(select.lateral_views.is_empty() && select.connect_by.is_empty() && select.cluster_by.is_empty())
        || !(select.distribute_by.is_empty() && select.sort_by.is_empty())
        || matches!(select.distinct, Some(ast::Distinct::On(_)))
        || select.flavor != ast::SelectFlavor::Standard;
    match (foreign, &select.into) {
        (false, None) => Ok(()),
        (_, Some(_)) => unsupported("INTO in this place"),
        _ => unsupported(format!("the clauses of {}", clipped(select))),
    }
}

impl Binder<'_, '_> {
    pub(super) fn select(&mut self, select: &ast::Select, tail: Tail<'_>) -> Result<Query, Error> {
        refuse_other_clauses(select)?;
        let (group, rollup) = match &select.group_by {
            ast::GroupByExpr::Expressions(keys, modifiers)
                if modifiers.iter().all(|it| *it == ast::GroupByWithModifier::Rollup) =>
            {
                (keys, !modifiers.is_empty())
            }
            other => return unsupported(clipped(other)),
        };
        [select.projection.len(), group.len()].into_iter().try_for_each(few_columns)?;
        let (first, kept) = (self.frame().width, self.kept.take());
        let (mut joins, names) = self.from(&select.from)?;
        tail.lock(&mut joins)?;
        let modifiers = select.select_modifiers.clone().unwrap_or_default();
        let mut block = Block {
            joins,
            distinct: matches!(select.distinct, Some(ast::Distinct::Distinct)),
            counts: modifiers.sql_calc_found_rows,
            straight: modifiers.straight_join,
            ..Block::default()
        };
        let (heads, scope) = self.within(names, first, "where clause", |binder| {
            if let Some(filter) = &select.selection {
                binder.filter(filter, &mut block.joins)?;
            }
            let scope = binder.scope();
            scope.has_rollup = rollup;
            scope.named_windows.clone_from(&select.named_window);
            (scope.clause, scope.may_aggregate, scope.may_window) = ("field list", true, true);
            let mut heads = binder.items(select, kept.as_deref())?;
            binder.group_by(group)?;
            if let Some(having) = &select.having {
                let scope = binder.scope();
                (scope.clause, scope.visible, scope.may_window) = ("having clause", Aliases::Having, false);
                binder.condition(having)?.conjuncts(&mut block.having);
            }
            binder.scope().may_window = true;
            binder.finish(&mut block, tail, rollup)?;
            if block.distinct {
                binder.round_each(&mut block.items);
            }
            heads.iter_mut().zip(&block.items).for_each(|(head, item)| head.not_null = !item.ty.nullable);
            Ok(heads)
        })?;
        self.kept = kept;
        Ok(Query { block, heads, names: scope.names })
    }

    /// Binds ORDER BY and LIMIT, and moves what the innermost scope has gathered into the block.
    pub(super) fn finish(&mut self, block: &mut Block, tail: Tail<'_>, rollup: bool) -> Result<(), Error> {
        few_columns(tail.order.len())?;
        let scope = self.scope();
        (scope.clause, scope.visible) = ("order clause", Aliases::Ordering);
        for key in tail.order {
            let expr = self.key(&key.expr, true)?;
            block.order.push(self.sort_key(expr, key)?);
        }
        block.limit = tail.limit.map(|tree| self.bound(tree)).transpose()?;
        block.offset = tail.offset.map(|tree| self.bound(tree)).transpose()?;
        let scope = self.scope();
        for Alias { expr, early, .. } in std::mem::take(&mut scope.aliases) {
            block
                .items
                .push(early.map_or_else(|| expr.clone(), |column| Expr::column(column, expr.ty.clone())));
            block.early.extend(early.map(|column| (column, expr)));
        }
        block.windows = std::mem::take(&mut scope.windows);
        let (keys, aggregates) = (std::mem::take(&mut scope.keys), std::mem::take(&mut scope.aggregates));
        if keys.is_empty() && aggregates.is_empty() {
            Ok(())
        } else {
            self.group(block, keys, aggregates, rollup, tail.used)
        }
    }

    fn group_by(&mut self, keys: &[Ast]) -> Result<(), Error> {
        let scope = self.scope();
        (scope.clause, scope.visible) = ("group statement", Aliases::Grouping);
        (scope.may_aggregate, scope.may_window) = (false, false);
        for tree in keys {
            let key = self.key(tree, false)?;
            self.found_key(tree);
            self.works_on(&key.ty)?;
            self.scope().keys.push(key);
        }
        self.scope().may_aggregate = true;
        Ok(())
    }

    /// An expression of GROUP BY or ORDER BY, which may be a position in the select list.
    fn key(&mut self, tree: &Ast, alias_first: bool) -> Result<Expr, Error> {
        let level = self.scopes.len() - 1;
        if let Some(at) = position(tree) {
            if !(1..=self.scope().aliases.len()).contains(&at) {
                return Err(Error::NoColumn { column: tree.to_string(), place: self.scope().clause.into() });
            }
            return self.item(level, at - 1);
        }
        if let (true, Ast::Identifier(name)) = (alias_first, bare(tree))
            && let Some(item) = self.alias(level, &name.value)?
        {
            return Ok(item);
        }
        self.expr(tree).map(instant)
    }

    pub(super) fn sort_key(&mut self, expr: Expr, key: &ast::OrderByExpr) -> Result<SortKey, Error> {
        if key.options.nulls_first.is_some() || key.with_fill.is_some() {
            return unsupported("NULLS FIRST and NULLS LAST");
        }
        self.works_on(&expr.ty)?;
        let descending = match key.options.sort {
            None | Some(ast::OrderBySort::Asc) => false,
            Some(ast::OrderBySort::Desc) => true,
            Some(_) => return unsupported("ORDER BY USING"),
        };
        Ok(SortKey { expr: self.sortable(expr), descending })
    }

    /// The value of LIMIT or OFFSET: a number, a parameter or a variable of a stored program.
    fn bound(&mut self, tree: &Ast) -> Result<Expr, Error> {
        let fits = match tree {
            Ast::Value(value) => {
                position(tree).is_some() || matches!(value.value, ast::Value::Placeholder(_))
            }
            Ast::Identifier(name) => self.locals.find(&[&name.value]).is_some(),
            _ => false,
        };
        if !fits {
            return Err(Error::Syntax {
                why: format!("LIMIT is a number that is not negative, not {}", clipped(tree)),
            });
        }
        self.expr(tree)
    }

    /// Binds the select list into the innermost scope, and describes its columns. `kept` are those of its view.
    fn items(&mut self, select: &ast::Select, kept: Option<&[String]>) -> Result<Vec<ColumnHead>, Error> {
        let mut stars =
            kept.and_then(|kept| self.kept_columns(&select.projection, kept)).into_iter().flatten();
        let all = std::rc::Rc::clone(&self.texts);
        let texts =
            all.iter().find(|(place, _)| *place == select.select_token.0.span.start).map(|(_, texts)| texts);
        let texts = texts.filter(|texts| texts.len() == select.projection.len());
        let mut heads = Vec::with_capacity(select.projection.len());
        for (at, item) in select.projection.iter().enumerate() {
            let plain = |options: &ast::WildcardAdditionalOptions| *options == Default::default();
            match item {
                SelectItem::UnnamedExpr(tree) => {
                    let name = match bare(tree) {
                        Ast::Identifier(name) => self.scope().names.label(std::slice::from_ref(name)),
                        Ast::CompoundIdentifier(name) if !name[0].value.starts_with('@') => {
                            self.scope().names.label(name)
                        }
                        Ast::Value(ast::ValueWithSpan {
                            value: ast::Value::SingleQuotedString(text) | ast::Value::DoubleQuotedString(text),
                            ..
                        }) => label(text),
                        _ => {
                            let name =
                                texts.map_or_else(|| label(&tree.to_string()), |texts| texts[at].clone());
                            if let (Some(findings), Some(_), None) = (&mut self.findings, texts, kept) {
                                findings.named.insert((select.select_token.0.span.start, at), name.clone());
                            }
                            name
                        }
                    };
                    heads.push(self.one_item(tree, name)?);
                }
                SelectItem::ExprWithAlias { expr, alias } => {
                    if alias.quote_style.is_none() && !self.is_stored() {
                        crate::parse::reserved::admit_name(&alias.value)?;
                    }
                    heads.push(self.one_item(expr, alias.value.clone())?)
                }
                SelectItem::Wildcard(options) if plain(options) => {
                    self.star(None, stars.next(), Some(options.wildcard_token.0.span), &mut heads)?;
                }
                SelectItem::QualifiedWildcard(
                    ast::SelectItemQualifiedWildcardKind::ObjectName(name),
                    options,
                ) if plain(options) => {
                    let span = name.span().union(&options.wildcard_token.0.span);
                    self.star(parts(name)?.pop(), stars.next(), Some(span), &mut heads)?;
                }
                other => return unsupported(clipped(other)),
            }
            few_columns(heads.len())?;
        }
        Ok(heads)
    }

    fn one_item(&mut self, tree: &Ast, name: String) -> Result<ColumnHead, Error> {
        self.admit_shown(tree)?;
        let (expr, head) = match bare(tree) {
            Ast::Identifier(name) if !super::expr::is_call(name) => {
                self.name(std::slice::from_ref(name), true)?
            }
            Ast::CompoundIdentifier(name) => self.name(name, true)?,
            _ => (instant(self.expr(tree)?), None),
        };
        let head =
            head.map_or_else(|| expr.ty.head(label(&name)), |head| ColumnHead { name: label(&name), ..head });
        self.scope().aliases.push(Alias { name, expr, early: None });
        Ok(head)
    }

    /// Adds the columns of `*` or `table.*`, or only those in `kept`. `span` is the star's place in the text.
    fn star(
        &mut self,
        table: Option<&str>,
        kept: Option<Vec<Place>>,
        span: Option<Span>,
        heads: &mut Vec<ColumnHead>,
    ) -> Result<(), Error> {
        let level = self.scopes.len() - 1;
        let places = kept.map_or_else(|| self.scopes[level].names.starred(table), Ok)?;
        span.into_iter().for_each(|span| self.found_columns(span, level, &places));
        let names = &self.scopes[level].names;
        let mut items = Vec::with_capacity(places.len());
        for place in places {
            let (offer, head) = (&names.offers[place.0], names.head(place));
            heads.push(ColumnHead { table: offer.alias.clone(), ..head.clone() });
            items.push(Alias { name: head.name.clone(), expr: self.offered(offer, place.1), early: None });
        }
        self.grow(items.len())?;
        self.scope().aliases.append(&mut items);
        Ok(())
    }

    /// Binds `SELECT * FROM` these names, with the clauses behind it. `first` is the first column of the query.
    pub(super) fn all_of(
        &mut self,
        mut block: Block,
        names: Names,
        first: ColumnId,
        tail: Tail<'_>,
    ) -> Result<Query, Error> {
        let (heads, _) = self.within(names, first, "order clause", |binder| {
            let mut heads = Vec::new();
            binder.star(None, None, None, &mut heads)?;
            binder.finish(&mut block, tail, false)?;
            Ok(heads)
        })?;
        Ok(Query { block, heads, names: Names::default() })
    }

    /// Binds expressions without a table, as the items of one row.
    pub fn values(&mut self, trees: &[Ast]) -> Result<Query, Error> {
        let first = self.frame().width;
        let (items, _) = self.within(Names::default(), first, "field list", |binder| binder.exprs(trees))?;
        let items: Vec<_> = items.into_iter().map(instant).collect();
        let heads = items.iter().enumerate().map(|(at, item)| item.ty.head(format!("column_{at}"))).collect();
        Ok(Query { block: Block { items, ..Block::default() }, heads, names: Names::default() })
    }
}
