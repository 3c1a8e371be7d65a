//! Scopes: what a name means where it stands.
//!
//! A name is looked for among the variables of a stored program, then in its own query, then in the queries around it.

use crate::bind::tree::{Aggregate, From, Window};
use crate::bind::{Binder, depth_of, refuse};
use crate::expr::{ColumnId, Expr, Type};
use crate::show::information_schema;
use plait_store::{ColumnHead, Error, TableInfo, Value, unicode};
use sqlparser::ast::{self, Ident};
use sqlparser::tokenizer::Span;
use std::rc::Rc;
use std::sync::Arc;

/// The columns that one name in FROM offers.
#[derive(Debug, Clone)]
pub struct Offer {
    pub alias: String,
    pub database: Option<String>,
    pub values: Values,
    /// True on the optional side of an outer join.
    pub nullable: bool,
}

#[derive(Debug, Clone)]
pub enum Values {
    /// The columns of a table, which have the ids from this one on.
    Stored(Arc<TableInfo>, ColumnId),
    /// The items of a query.
    Derived(Rc<[ColumnHead]>, Rc<[Expr]>),
}

/// The position of an offer, and of a column in it.
pub type Place = (usize, usize);

/// The columns of a FROM clause.
#[derive(Debug, Default, Clone)]
pub struct Names {
    pub offers: Vec<Offer>,
    /// The columns that `*` shows, in its order. Only these can be named without their table: of two columns that
    /// USING has joined, one is missing here.
    pub star: Vec<Place>,
}

/// An item of the select list, for the clauses that can use its name.
#[derive(Debug)]
pub struct Alias {
    pub name: String,
    pub expr: Expr,
    /// The column that holds the item's value, if it is evaluated before HAVING.
    pub early: Option<ColumnId>,
}

/// Whether a clause can use the names of the select list.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub enum Aliases {
    #[default]
    Hidden,
    /// GROUP BY: a column of the same name comes first.
    Grouping,
    /// ORDER BY: a column of the same name comes first, except for a name that stands alone.
    Ordering,
    /// HAVING: only a column that is in GROUP BY comes first.
    Having,
}

/// One query, while it is being bound.
#[derive(Debug, Default)]
pub struct Scope {
    /// The number of its frame, and the first column that it has added there.
    pub frame: usize,
    pub first: ColumnId,
    pub names: Names,
    /// The clause that is being bound, as MySQL calls it in errors.
    pub clause: &'static str,
    pub aliases: Vec<Alias>,
    pub visible: Aliases,
    pub keys: Vec<Expr>,
    pub aggregates: Vec<(ColumnId, Aggregate)>,
    pub may_aggregate: bool,
    pub has_rollup: bool,
    pub windows: Vec<Window>,
    pub may_window: bool,
    pub named_windows: Vec<ast::NamedWindowDefinition>,
    /// The new row, in ON DUPLICATE KEY UPDATE.
    pub inserted: Option<Offer>,
}

impl Scope {
    fn is_aggregate(&self, id: ColumnId) -> bool {
        self.aggregates.iter().any(|(column, _)| *column == id)
    }

    fn is_window(&self, id: ColumnId) -> bool {
        self.windows.iter().any(|window| window.calls.iter().any(|call| call.column == id))
    }
}

impl Offer {
    pub fn heads(&self) -> &[ColumnHead] {
        match &self.values {
            Values::Stored(info, _) => &info.heads[..info.def.visible().len()],
            Values::Derived(heads, _) => heads,
        }
    }

    fn is_in(&self, database: &str) -> bool {
        let is_schema = database.eq_ignore_ascii_case(information_schema::NAME);
        self.database.as_deref() == Some(if is_schema { information_schema::NAME } else { database })
    }

    pub fn position(&self, name: &str) -> Option<usize> {
        self.heads().iter().position(|head| same_name(&head.name, name))
    }
}

/// Returns whether two names of columns are the same. Case does not matter.
pub fn same_name(a: &str, b: &str) -> bool {
    a.eq_ignore_ascii_case(b) || (!a.is_ascii() && unicode::lowercase(a) == unicode::lowercase(b))
}

impl Names {
    pub fn of(offer: Offer) -> Names {
        Names { star: (0..offer.heads().len()).map(|at| (0, at)).collect(), offers: vec![offer] }
    }

    pub fn head(&self, (offer, column): Place) -> &ColumnHead {
        &self.offers[offer].heads()[column]
    }

    /// Adds the names of the next table. Returns the position of its first offer.
    pub fn extend(&mut self, other: Names) -> Result<usize, Error> {
        let first = self.offers.len();
        for offer in other.offers {
            let clashes = |known: &Offer| {
                let apart = matches!((&known.database, &offer.database), (Some(a), Some(b)) if a != b);
                known.alias == offer.alias && !apart
            };
            if self.offers.iter().any(clashes) {
                return refuse(1066, "42000", format!("Not unique table/alias: '{}'", offer.alias));
            }
            self.offers.push(offer);
        }
        self.star.extend(other.star.into_iter().map(|(offer, column)| (first + offer, column)));
        Ok(first)
    }

    /// The columns of `*` or `table.*`.
    pub fn starred(&self, table: Option<&str>) -> Result<Vec<Place>, Error> {
        match table.map(|table| (table, self.offers.iter().position(|offer| offer.alias == table))) {
            None if self.offers.is_empty() => refuse(1096, "HY000", "No tables used"),
            None => Ok(self.star.clone()),
            Some((table, None)) => refuse(1051, "42S02", format!("Unknown table '{table}'")),
            Some((_, Some(at))) => {
                Ok((0..self.offers[at].heads().len()).map(|column| (at, column)).collect())
            }
        }
    }

    /// The label of a selected column. It is spelt as in the query, except in the views of MySQL 8's data dictionary.
    pub fn label(&self, name: &[Ident]) -> String {
        let written = &name[name.len() - 1].value;
        let is_dictionary = |offer: &Offer| {
            offer.is_in(information_schema::NAME) && information_schema::is_dictionary(offer.heads())
        };
        if !self.offers.iter().any(is_dictionary) {
            return written.clone();
        }

        let parts: Vec<&str> = name.iter().map(|part| &*part.value).collect();
        let place =
            self.find(&parts, "").ok().flatten().filter(|(offer, _)| is_dictionary(&self.offers[*offer]));
        place.map_or(written, |place| &self.head(place).name).clone()
    }

    /// Finds a column by its name, which may have a table and a database before it.
    pub fn find(&self, name: &[&str], clause: &str) -> Result<Option<Place>, Error> {
        let (first, second) = match *name {
            [column] => {
                let mut found =
                    self.star.iter().copied().filter(|place| same_name(&self.head(*place).name, column));
                (found.next(), found.next())
            }
            [.., table, column] if name.len() <= 3 => {
                let database = (name.len() == 3).then(|| name[0]);
                let fits =
                    |offer: &Offer| offer.alias == table && database.is_none_or(|name| offer.is_in(name));
                let offers = self.offers.iter().enumerate().filter(|(_, offer)| fits(offer));
                let mut found = offers.filter_map(|(at, offer)| Some((at, offer.position(column)?)));
                (found.next(), found.next())
            }
            _ => (None, None),
        };
        if second.is_some() { ambiguous(name, clause) } else { Ok(first) }
    }
}

fn ambiguous<T>(name: &[&str], clause: &str) -> Result<T, Error> {
    refuse(1052, "23000", format!("Column '{}' in {clause} is ambiguous", name.join(".")))
}

impl Binder<'_, '_> {
    pub(super) fn scope(&mut self) -> &mut Scope {
        self.scopes.last_mut().expect("an expression is bound in a scope")
    }

    /// Runs `bind` in a new scope with these names. `first` is the first column of its query.
    pub(super) fn within<T>(
        &mut self,
        names: Names,
        first: ColumnId,
        clause: &'static str,
        bind: impl FnOnce(&mut Self) -> Result<T, Error>,
    ) -> Result<(T, Scope), Error> {
        self.scopes.push(Scope { frame: self.frames.len() - 1, first, names, clause, ..Scope::default() });
        let bound = bind(self);
        let scope = self.scopes.pop().expect("it was pushed above");
        Ok((bound?, scope))
    }

    /// The value of an offer's column.
    pub(super) fn offered(&self, offer: &Offer, column: usize) -> Expr {
        let mut expr = match &offer.values {
            Values::Stored(info, first) => self
                .in_local_time(info, *first, column)
                .unwrap_or_else(|| Expr::column(first + column, Type::of_head(&info.heads[column]))),
            Values::Derived(_, exprs) => exprs[column].clone(),
        };
        expr.ty.nullable |= offer.nullable;
        expr
    }

    /// Resolves a name. Also returns the description of the column, if `described` and the name is one of a table.
    pub(super) fn name(
        &mut self,
        parts: &[Ident],
        described: bool,
    ) -> Result<(Expr, Option<ColumnHead>), Error> {
        if parts[0].quote_style.is_none() && parts[0].value.starts_with('@') {
            return Ok((self.variable(parts)?, None));
        }
        let name: Vec<&str> = parts.iter().map(|part| part.value.as_str()).collect();
        if let Some((at, column)) = self.locals.find(&name) {
            let ty = Type { nullable: true, ..Type::of_column(column) };
            let value = self.env.vars.locals.values.get(at).cloned().unwrap_or(Value::Null);
            return Ok((self.given(From::Local(at), value, ty), None));
        }
        for level in (0..self.scopes.len()).rev() {
            if let Some((expr, head)) = self.name_in(level, &name, parts[0].span, described)? {
                return Ok((self.import(expr, self.scopes[level].frame), head));
            }
        }
        let bits = name[0]
            .strip_prefix("0b")
            .filter(|it| !it.is_empty() && it.bytes().all(|bit| b"01".contains(&bit)));
        if let (Some(bits), [Ident { quote_style: None, .. }], false) = (bits, parts, self.first_rules) {
            return Ok((
                self.literal(&sqlparser::ast::Value::SingleQuotedByteStringLiteral(bits.into()))?,
                None,
            ));
        }
        // A subquery in a select list can name the items before it.
        for level in (0..self.scopes.len().saturating_sub(1)).rev() {
            if let ([name], "field list") = (&name[..], self.scopes[level].clause)
                && let Some(item) = self.alias(level, name)?
            {
                return Ok((self.import(item, self.scopes[level].frame), None));
            }
        }
        Err(Error::NoColumn { column: name.join("."), place: self.scope().clause.into() })
    }

    fn name_in(
        &mut self,
        level: usize,
        name: &[&str],
        span: Span,
        described: bool,
    ) -> Result<Option<(Expr, Option<ColumnHead>)>, Error> {
        let scope = &self.scopes[level];
        let column = match (scope.names.find(name, scope.clause), name) {
            (Err(error), [name]) if scope.visible == Aliases::Having => {
                self.settled(scope, name).ok_or(error).map(Some)
            }
            (found, _) => found,
        };
        let value = |place: Place| self.offered(&scope.names.offers[place.0], place.1);
        let column_first = match (&column, scope.visible) {
            (_, Aliases::Hidden) => true,
            (Ok(Some(place)), Aliases::Having) => scope.keys.iter().any(|key| key.same(&value(*place))),
            (column, _) => matches!(column, Ok(Some(_))),
        };
        if let (false, [name]) = (column_first, name)
            && let Some(alias) = self.alias(level, name)?
        {
            return Ok(Some((alias, None)));
        }
        let Some(place) = column? else { return Ok(None) };

        // Outside its aggregates, HAVING knows only the columns that are grouped or selected.
        let scope = &self.scopes[level];
        if scope.visible == Aliases::Having && !self.is_in_aggregate && !self.is_stored() {
            let value = self.offered(&scope.names.offers[place.0], place.1);
            if !scope.keys.iter().chain(scope.aliases.iter().map(|it| &it.expr)).any(|it| it.same(&value)) {
                return Ok(None);
            }
        }

        let tables = || self.scopes.iter().map(|scope| scope.names.offers.len()).sum::<usize>();
        if self.findings.is_some() && name.len() == 1 && tables() > 1 {
            self.found_columns(span, level, &[place]);
        }
        let offer = &self.scopes[level].names.offers[place.0];
        let head =
            described.then(|| ColumnHead { table: offer.alias.clone(), ..offer.heads()[place.1].clone() });
        let expr = self.offered(offer, place.1);
        self.grow(super::size_of(&expr))?;
        Ok(Some((expr, head)))
    }

    /// Of several columns with one name, the only one that is grouped, or else the only one that is selected.
    fn settled(&self, scope: &Scope, name: &str) -> Option<Place> {
        let only_among = |used: Vec<&Expr>| {
            let offers = scope.names.offers.iter().enumerate();
            let mut places = offers.filter_map(|(at, offer)| {
                let column = offer.position(name)?;
                let value = self.offered(offer, column);
                used.iter().any(|it| it.same(&value)).then_some((at, column))
            });
            places.next().filter(|_| places.next().is_none())
        };
        only_among(scope.keys.iter().collect())
            .or_else(|| only_among(scope.aliases.iter().map(|it| &it.expr).collect()))
    }

    /// The item of a select list that has this name.
    pub(super) fn alias(&mut self, level: usize, name: &str) -> Result<Option<Expr>, Error> {
        let scope = &self.scopes[level];
        let mut found = scope.aliases.iter().enumerate().filter(|(_, alias)| same_name(&alias.name, name));
        let Some((at, first)) = found.next() else { return Ok(None) };
        let plain = |alias: &Alias| {
            alias.expr.as_column().is_some_and(|id| !scope.is_aggregate(id) && !scope.is_window(id))
        };
        // As in MySQL, an expression with an alias goes before a column of that name.
        if let Some((at, _)) = found.clone().find(|(_, other)| plain(first) && !plain(other)) {
            return self.item(level, at).map(Some);
        }
        if plain(first) && found.any(|(_, other)| plain(other) && !other.expr.same(&first.expr)) {
            return ambiguous(&[name], scope.clause);
        }
        self.item(level, at).map(Some)
    }

    /// The value of an item of a select list, for another clause.
    pub(super) fn item(&mut self, level: usize, at: usize) -> Result<Expr, Error> {
        let scope = &self.scopes[level];
        let (expr, frame, grouping) =
            (scope.aliases[at].expr.clone(), scope.frame, scope.visible == Aliases::Grouping);
        self.grow(super::size_of(&expr))?;
        self.nested(depth_of(&expr), |_| Ok(()))?;
        let scope = &mut self.scopes[level];
        let windowed = expr.any(&mut |part| part.as_column().is_some_and(|id| scope.is_window(id)));
        if windowed && scope.visible != Aliases::Ordering {
            let name = &scope.aliases[at].name;
            let message = format!(
                "You cannot use the alias '{name}' of an expression containing a window function in this context."
            );
            return refuse(3594, "HY000", message);
        }
        if !grouping
            && !scope.may_aggregate
            && expr.any(&mut |part| part.as_column().is_some_and(|id| scope.is_aggregate(id)))
        {
            return refuse(1111, "HY000", "Invalid use of group function");
        }
        if grouping || windowed || !scope.may_aggregate || !(expr.is_volatile() || expr.has_subquery()) {
            return Ok(expr);
        }
        let column = *scope.aliases[at].early.get_or_insert_with(|| self.frames[frame].add(1).start);
        Ok(Expr::column(column, expr.ty))
    }
}
