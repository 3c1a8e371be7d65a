//! Binds the query of a view: to read the view, and to complete its text.
//!
//! Invariant: the query sees none of the statement's names, and neither the reader's collation nor the modes that change
//! how a query is bound.

use crate::bind::scope::{Names, Place, same_name};
use crate::bind::tree::{Joins, Part, Relation, Source, Table};
use crate::bind::{Binder, Query, Reach, parts, refuse};
use crate::ddl::written::quoted;
use crate::parse::complete::{self, Findings};
use crate::parse::rows;
use crate::parse::syntax::{Receiver, What};
use crate::request::Client;
use crate::session::Context;
use crate::session::env::{Env, with_tables};
use crate::session::vars::Vars;
use plait_base::{Now, Slot};
use plait_store::zoo::{self, Bug};
use plait_store::{ColumnHead, Error, Isolation, Store, TableDef, Txn};
use sqlparser::ast::{self, SelectItem, SelectItemQualifiedWildcardKind};
use sqlparser::tokenizer::Span;
use std::rc::Rc;

/// Maximum nesting of views.
const VIEWS_MAX: u32 = 16;

fn column_names(def: &TableDef) -> Rc<[String]> {
    def.columns.iter().map(|column| column.name.clone()).collect()
}

/// A query whose meaning is fixed.
pub struct Completed {
    pub heads: Vec<ColumnHead>,
    pub text: String,
    /// The tables and views that it reads, also through other views, by their names in the store.
    pub reads: Vec<String>,
}

/// Binds a query as the session would, and completes its text. See [`Binder::kept_columns`] for `kept`.
pub fn completed(env: &mut Env<'_>, text: &str, kept: Rc<[String]>) -> Result<Completed, Error> {
    let mut bind = |text: &str| {
        let mut binder = Binder::new(env, Reach::Tables);
        binder.findings = Some(Findings::default());
        binder.is_stored_view = !kept.is_empty();
        let heads = binder.stored_query(text, Rc::clone(&kept))?.heads;
        let text = complete::query(text, &binder.findings.unwrap_or_default());
        let reads = binder.needs.tables.into_iter().map(|(name, _)| name).collect();
        Ok::<_, Error>(Completed { heads, text, reads })
    };
    let completed = bind(text)?;
    // The parser reads a few nestings of NATURAL JOIN otherwise once they have USING. Those keep their names as written.
    if completed.text != text && bind(&completed.text).is_err() {
        return Ok(Completed { text: complete::query(text, &Findings::default()), ..completed });
    }
    Ok(completed)
}

/// Completes a stored view in a session of its own; `None` if the view is broken.
fn apart(store: &Store, client: &Client, def: &TableDef) -> Option<Completed> {
    let (mut vars, mut txn) = (Vars::new(Slot::ALL[0]), Txn::new(Isolation::ReadCommitted));
    vars.client = client.clone();
    let mut vars = vars.fresh();
    vars.database = Some(vars.split(&def.name).0.to_owned());
    vars.exchange_rules(vars.mode().of_views(), def.collation);
    let (text, ctx) = (def.query.as_deref()?, Context::alone(Now::default()));
    with_tables(&mut txn, store, &mut vars, &ctx, |env| {
        env.statement().and_then(|()| completed(env, text, column_names(def))).ok()
    })
}

/// The query of a view as it is shown. Older releases have stored it incomplete.
pub fn shown(store: &Store, client: &Client, def: &TableDef) -> String {
    let text = def.query.as_deref().unwrap_or_default();
    apart(store, client, def).map_or_else(|| complete::query(text, &Findings::default()), |it| it.text)
}

/// Sorting views by this number puts each after those that it reads. Broken views come last.
pub fn view_rank(store: &Store, client: &Client, def: &TableDef) -> usize {
    apart(store, client, def).map_or(usize::MAX, |it| it.reads.len())
}

/// The tables and views that a view reads. A broken one reads none.
pub fn tables(store: &Store, client: &Client, def: &TableDef) -> Vec<String> {
    apart(store, client, def).map(|it| it.reads).unwrap_or_default()
}

impl Binder<'_, '_> {
    fn stored_query(&mut self, text: &str, kept: Rc<[String]>) -> Result<Query, Error> {
        let syntax = rows::stored(text)?;
        let What::Select(query, Receiver::Client) = &syntax.what else {
            return refuse(1350, "HY000", "A view is a SELECT without INTO");
        };
        let outside = (std::mem::replace(&mut self.texts, syntax.texts.into()), self.kept.replace(kept));
        let bound = self.query(query);
        (self.texts, self.kept) = outside;
        bound
    }

    /// Binds a view in FROM.
    pub(super) fn view(
        &mut self,
        view: &Table,
        alias: &str,
        optional: bool,
    ) -> Result<(Joins, Names), Error> {
        let depth = self.view.as_ref().map_or(0, |(_, depth)| *depth) + 1;
        if depth > VIEWS_MAX {
            return Err(Error::TooLarge {
                what: "the depth of views in views",
                got: depth.into(),
                max: VIEWS_MAX.into(),
            });
        }
        let (def, (database, name)) = (&view.info.def, self.env.vars.split(view.info.name()));
        let (database, whole) = (database.to_owned(), format!("{database}.{name}"));
        if def.query.as_ref().is_some_and(|text| text.len() > crate::request::SHORT_BYTES_MAX) {
            self.takes_long()?;
        }
        let outside = (
            std::mem::take(&mut self.scopes),
            self.named.take(),
            std::mem::take(&mut self.locals),
            self.view.replace((database.clone(), depth)),
            self.findings.take(),
            self.owner.clone(),
        );
        if !def.invoker {
            self.owner = Some(def.definer.clone());
        }
        let (mode, collation) = self.env.vars.exchange_rules(self.env.vars.mode().of_views(), def.collation);
        let (first, columns) = (self.frame().width, column_names(def));
        let bound = self
            .stored_query(def.query.as_deref().expect("the caller looked"), Rc::clone(&columns))
            .and_then(|query| self.subtable(query, alias, &columns, first, optional));
        self.env.vars.exchange_rules(mode, collation);
        (self.scopes, self.named, self.locals, self.view, self.findings, self.owner) = outside;
        let (mut joins, mut names) = bound.or_else(|error| match error {
            Error::NoTable { .. } | Error::NoColumn { .. } | Error::Sql { code: 1353 | 1305 | 1142 | 1370, .. } => {
                let message = format!(
                    "View '{whole}' references invalid table(s) or column(s) or function(s) or definer/invoker of view \
                     lack rights to use them"
                );
                refuse(1356, "HY000", message)
            }
            error => Err(error),
        })?;
        names.offers[0].database = Some(database);
        if let [Part::Relation(Relation { source: Source::Derived { is_view, .. }, .. })] =
            &mut joins.parts[..]
        {
            *is_view = !zoo::on(Bug::ViewNotLocked);
        }
        Ok((joins, names))
    }

    /// The columns that each star of a select list stood for when its view was created, found by the names in `kept`. Only
    /// views of older releases have stars. `None` if the names don't fit, as when the view has given its own.
    pub(super) fn kept_columns(&self, items: &[SelectItem], kept: &[String]) -> Option<Vec<Vec<Place>>> {
        let (names, mut all, mut at) = (&self.scopes.last()?.names, Vec::new(), 0);
        for (number, item) in items.iter().enumerate() {
            let table = match item {
                SelectItem::Wildcard(_) => None,
                SelectItem::QualifiedWildcard(SelectItemQualifiedWildcardKind::ObjectName(name), _) => {
                    parts(name).ok()?.pop()
                }
                _ => {
                    at += 1;
                    continue;
                }
            };
            let offered = names.starred(table).ok()?;
            let find =
                |name: &String| offered.iter().copied().find(|it| same_name(&names.head(*it).name, name));
            // Each later item needs a name too.
            let own = kept.get(at..kept.len().checked_sub(items.len() - number - 1)?)?;
            let places: Vec<Place> = own.iter().map_while(find).collect();
            at += places.len();
            all.push(Some(places).filter(|places| !places.is_empty())?);
        }
        (at == kept.len()).then_some(all)
    }

    /// Notes that a name or a star stands for these columns of the scope `level`.
    pub(super) fn found_columns(&mut self, span: Span, level: usize, places: &[Place]) {
        let Some(findings) = &mut self.findings else { return };
        let (names, tables) = (&self.scopes[level].names, self.scopes.iter().flat_map(|it| &it.names.offers));
        let written = |place: &Place| {
            let offer = &names.offers[place.0];
            let twice = names.offers.iter().filter(|other| other.alias == offer.alias).count() > 1;
            let database = offer.database.as_deref().filter(|_| twice);
            let table =
                Some(offer.alias.as_str()).filter(|alias| !alias.is_empty() && tables.clone().count() > 1);
            let parts = database.into_iter().chain(table).chain([names.head(*place).name.as_str()]);
            parts.map(quoted).collect::<Vec<_>>().join(".")
        };
        findings.replaced.insert(span, places.iter().map(written).collect::<Vec<_>>().join(", "));
    }

    /// Notes a key of GROUP BY that is an alias. A column that gets the same name later would take its place.
    pub(super) fn found_key(&mut self, key: &ast::Expr) {
        let (Some(findings), Some(scope), ast::Expr::Identifier(name)) =
            (&mut self.findings, self.scopes.last(), key)
        else {
            return;
        };
        let alias = scope.aliases.iter().position(|alias| same_name(&alias.name, &name.value));
        if let (Some(at), Ok(None)) = (alias, scope.names.find(&[&name.value], scope.clause)) {
            findings.replaced.insert(name.span, (at + 1).to_string());
        }
    }
}
