//! The binder: gives a parsed statement its meaning. It resolves names, infers types and collations, and refuses what
//! is wrong or not supported.
//!
//! Intuition: every value that a statement works with gets a column in one row, its *frame*. Tables fill their columns,
//! aggregates fill theirs, and parameters are columns that are filled first. So a view or a simple subquery can be merged
//! into its query by using its expressions in place of its names.
//! Invariant: whatever a bound statement depends on is recorded in [`Needs`], or else it is not used again.
//! Not here: the order of joins and the choice of keys (`plan`).

mod aggregate;
mod altered;
mod call;
pub(crate) mod cluster;
mod coerce;
mod compare;
mod digits;
mod expr;
mod from;
mod grouping;
mod instant;
mod json;
mod keyed;
mod literal;
pub(crate) mod marks;
mod query;
mod rows;
mod scaled;
mod scope;
mod select;
mod session;
pub(crate) mod stored;
mod subquery;
pub(crate) mod tree;
pub(crate) mod view;
mod virtuals;
pub(crate) mod write;
pub(crate) mod zoned;

pub(crate) use literal::number;
pub(crate) use query::Query;

pub(crate) use from::too_many_tables;

use crate::expr::{ColumnId, Expr, Type};
use crate::function::Checks;
use crate::parse::complete::Findings;
use crate::parse::name::TableRef;
use crate::parse::syntax::Syntax;
use crate::program::{Program, Visible};
use crate::session::env::Env;
use crate::users::access::Demand;
use crate::users::rights::Privilege;
use plait_store::{Datum, Error, TableInfo, Value, Zone};
use query::Named;
use scope::Scope;
use sqlparser::ast;
use sqlparser::tokenizer::Location;
use std::rc::Rc;
use std::sync::Arc;
use tree::{Frame, From, Input, Search, Subquery, Table};

/// A statement with more operators and columns takes long to bind and plan. A short text can have that many, because a
/// view or a WITH query counts each time it is named.
const SHORT_SIZE_MAX: usize = 10_000;

/// What the expressions of a statement may use.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Reach {
    /// Only the row, as in CHECK and in a generated column.
    Row,
    /// The row, the clock and random numbers, as in a column's default.
    Clock,
    /// Values of the session too, but no subquery and no `:=`, as in `SHOW … WHERE`.
    Constants,
    /// All of the session. A table or a stored function makes binding fail with [`Needs::snapshot`].
    Session,
    Tables,
}

/// What a bound statement depends on.
#[derive(Debug, Default)]
pub struct Needs {
    /// The tables and views, by their names in the store.
    pub tables: Vec<(String, Table)>,
    /// The tables and views that the statement's own text names, each with its alias.
    pub aliases: Vec<(Arc<TableInfo>, String)>,
    pub privileges: Vec<Demand>,
    /// True if a value of the session or of a parameter went into the statement, so it serves only once.
    pub once: bool,
    /// True if the statement may run a trigger or a stored routine.
    pub programs: bool,
    /// True if a step of the statement may take long.
    pub long: bool,
    /// True if binding has failed because it had no tables.
    pub snapshot: bool,
    /// True if the statement must fail rather than wait for a row.
    pub nowait: bool,
    /// True if one of its locking reads leaves out the rows that others have locked.
    pub skips: bool,
    /// True if it has a locking clause.
    pub has_clause: bool,
    /// True if one of those is `FOR UPDATE`.
    pub for_update: bool,
}

/// The parts of a statement to which its expressions refer by number.
#[derive(Debug, Default)]
pub struct Annex {
    pub subqueries: Vec<Subquery>,
    pub functions: Vec<Arc<Program>>,
    pub searches: Vec<Search>,
    /// Number of long IN lists.
    pub lists: usize,
}

/// Binds one statement.
pub struct Binder<'a, 'e> {
    pub env: &'a mut Env<'e>,
    pub needs: Needs,
    pub annex: Annex,
    pub asks: cluster::Asks,
    /// True if binding must fail as soon as the statement is found to be long, so that it is bound again where it may block.
    pub defers: bool,
    reach: Reach,
    /// True for an expression that was stored under version 1 of the rules, and keeps the meaning that it had there.
    first_rules: bool,
    /// True for an expression that was stored before version 5 of the rules. All its operators compare JSON as `=` does.
    always_compares_json: bool,
    /// True for an expression that was stored under version 7 of the rules. It has the values that it would have in a query.
    seventh_rules: bool,
    /// True for the conversion of a column by an ALTER from before that version.
    is_older_alter: bool,
    /// The zone in which a TIMESTAMP becomes a local time.
    zone: Zone,
    /// The VIRTUAL columns that follow that zone, of each table whose columns were named.
    formulas: std::cell::RefCell<Vec<Arc<crate::expr::virtuals::Formulas>>>,
    /// The frames of the statement and of the subqueries that are being bound, innermost last.
    frames: Vec<Frame>,
    /// The names of the queries that are being bound, innermost last.
    scopes: Vec<Scope>,
    /// The queries of WITH clauses that can be named here.
    named: Option<Rc<Named>>,
    /// The variables of a stored program that can be named here.
    locals: Visible,
    /// See [`Syntax::texts`].
    texts: Rc<[(Location, Vec<String>)]>,
    assigns: bool,
    /// See [`Syntax::lists`].
    lists: Vec<Arc<crate::parse::lists::List>>,
    /// The types that `:=` has given to user variables.
    assigned: Vec<(Arc<str>, Type)>,
    /// The database of the view that is being bound, and how deep views are nested.
    view: Option<(String, u32)>,
    /// True if the statement is itself the query of a stored view.
    is_stored_view: bool,
    /// True while the arguments of an aggregate are bound.
    is_in_aggregate: bool,
    /// The definer of the view that is being bound; `None` if the session's own rights count.
    owner: Option<String>,
    /// The columns of the view whose outermost SELECT is bound next.
    kept: Option<Rc<[String]>>,
    /// Gathers what completes the text of a definition; `None` for any other text.
    findings: Option<Findings>,
    /// How deep expressions and queries are nested here.
    depth: usize,
    size: usize,
}

/// Error 1235: a feature is not supported.
pub fn unsupported<T>(what: impl Into<String>) -> Result<T, Error> {
    Err(Error::Unsupported { what: what.into() })
}

pub fn refuse<T>(code: u16, state: &'static str, message: impl Into<String>) -> Result<T, Error> {
    Err(Error::Sql { code, state, message: message.into() })
}

/// The parts of a dotted name.
fn parts(name: &ast::ObjectName) -> Result<Vec<&str>, Error> {
    let each = name.0.iter().map(|part| part.as_ident().map(|ident| ident.value.as_str()));
    each.collect::<Option<_>>().map_or_else(|| unsupported("a function as a name"), Ok)
}

/// The start of a tree's text, for an error.
fn clipped(tree: &impl std::fmt::Display) -> String {
    tree.to_string().chars().take(80).collect()
}

impl<'a, 'e> Binder<'a, 'e> {
    pub fn new(env: &'a mut Env<'e>, reach: Reach) -> Binder<'a, 'e> {
        Binder {
            zone: env.vars.zone().clone(),
            formulas: Default::default(),
            env,
            needs: Needs::default(),
            annex: Annex::default(),
            asks: cluster::Asks::Refused,
            defers: false,
            reach,
            first_rules: false,
            always_compares_json: false,
            seventh_rules: false,
            is_older_alter: false,
            frames: vec![Frame::default()],
            scopes: Vec::new(),
            named: None,
            locals: Visible::default(),
            texts: Rc::new([]),
            assigns: false,
            lists: Vec::new(),
            assigned: Vec::new(),
            view: None,
            is_stored_view: false,
            is_in_aggregate: false,
            owner: None,
            kept: None,
            findings: None,
            depth: 0,
            size: 0,
        }
    }

    /// Prepares for binding this statement, which can name these variables.
    pub fn begin(&mut self, syntax: &Syntax, locals: &Visible) {
        (self.texts, self.assigns) = (syntax.texts.as_slice().into(), syntax.assigns);
        self.locals = locals.clone();
        self.lists.clone_from(&syntax.lists);
    }

    /// Takes the frame of the statement.
    pub fn take_frame(&mut self) -> Frame {
        std::mem::take(&mut self.frames[0])
    }

    fn frame(&mut self) -> &mut Frame {
        self.frames.last_mut().expect("the statement has a frame")
    }

    /// Adds columns to the innermost frame.
    fn columns(&mut self, count: usize) -> Result<std::ops::Range<ColumnId>, Error> {
        self.grow(count)?;
        Ok(self.frame().add(count))
    }

    fn column(&mut self) -> ColumnId {
        self.frame().add(1).start
    }

    fn grow(&mut self, by: usize) -> Result<(), Error> {
        self.size += by;
        if self.size <= SHORT_SIZE_MAX {
            return Ok(());
        }
        let what =
            "the number of operators and columns in a statement, which `limits.held_bytes_max` limits,";
        self.env.vars.held.admit_parts(what, self.size as u64)?;
        self.takes_long()
    }

    /// Notes that a step of the statement may take long; see [`Session::is_long`](crate::Session::is_long).
    fn takes_long(&mut self) -> Result<(), Error> {
        self.needs.long = true;
        self.env.vars.is_long |= self.defers;
        if self.defers { Err(Error::Busy { what: "the length of a step", max: 0 }) } else { Ok(()) }
    }

    /// Notes work on a value of this type. One that can be larger than a TEXT takes long.
    fn works_on(&mut self, ty: &Type) -> Result<(), Error> {
        if crate::function::types::width(ty.kind) > crate::ddl::TEXT { self.takes_long() } else { Ok(()) }
    }

    /// Copies an expression, which counts towards the statement's size.
    fn copy(&mut self, expr: &Expr) -> Result<Expr, Error> {
        self.grow(size_of(expr))?;
        Ok(expr.clone())
    }

    /// Runs `bind` one level deeper.
    fn nested<T>(
        &mut self,
        levels: usize,
        bind: impl FnOnce(&mut Self) -> Result<T, Error>,
    ) -> Result<T, Error> {
        let max = crate::parse::text::EXPR_DEPTH_MAX;
        // The outermost query does not count.
        let got = (self.depth + levels).saturating_sub(query::QUERY_LEVELS);
        if got > max {
            let (got, max) = (got as u64, max as u64);
            return Err(Error::TooLarge { what: "the depth of an expression", got, max });
        }
        self.depth += levels;
        let bound = bind(self);
        self.depth -= levels;
        bound
    }

    /// Makes a value from outside the statement a column of the innermost frame.
    fn given(&mut self, from: From, value: Value, ty: Type) -> Expr {
        let same = |input: &&Input| match (&input.from, &from) {
            (From::Local(a), From::Local(b)) => a == b,
            _ => false,
        };
        let frame = &mut self.frames[0];
        let known = if let From::Local(_) = from { frame.inputs.iter().find(same) } else { None };
        let column = known.map(|input| input.column).unwrap_or_else(|| {
            let (column, literal) = (frame.add(1).start, matches!(from, From::Param(_)));
            frame.inputs.push(Input { column, from, fixed: Some(value), literal, origin: Some(column) });
            column
        });
        self.import(Expr::column(column, ty), 0)
    }

    /// Passes an expression of the frame with this number down to the innermost frame.
    fn import(&mut self, mut expr: Expr, from: usize) -> Expr {
        for level in from + 1..self.frames.len() {
            if expr.as_constant().is_some() {
                break;
            }
            let outer = expr.as_column().and_then(|id| self.frames[level - 1].input(id));
            let (fixed, literal) = outer.map_or((None, false), |input| (input.fixed.clone(), input.literal));
            let origin = outer.and_then(|input| input.origin);
            let (frame, ty) = (&mut self.frames[level], expr.ty.clone());
            let same = |input: &&Input| matches!(&input.from, From::Outer(other) if other.same(&expr));
            let known = frame.inputs.iter().filter(|_| !literal).find(same).map(|input| input.column);
            let column = known.unwrap_or_else(|| {
                let column = frame.add(1).start;
                frame.inputs.push(Input { column, from: From::Outer(expr), fixed, literal, origin });
                column
            });
            expr = Expr::column(column, ty);
        }
        expr
    }

    /// The value of an expression of literals and parameters; `None` for others, and if it fails or warns.
    fn literal_value(&mut self, expr: &Expr) -> Option<Datum<'static>> {
        if let Some(datum) = expr.as_constant() {
            return Some(datum.clone());
        }
        let frame = self.frames.last().expect("the statement has a frame");
        let mut literal = expr.clone();
        let mut params = false;
        literal.replace(&mut |part| {
            let input = frame.input(part.as_column()?).filter(|input| input.literal)?;
            params = true;
            let datum = Datum::of(input.fixed.as_ref()?).into_owned();
            Some(Expr { ty: part.ty.clone(), ..Expr::constant(datum) })
        });
        if literal.any(&mut |part| part.as_column().is_some() || coerce::reads_clock(part))
            || literal.reaches_out()
            || literal.is_volatile()
        {
            return None;
        }
        self.needs.once |= params;
        self.evaluated(&literal)
    }

    /// The value of an expression without columns; `None` if it fails or warns.
    fn evaluated(&self, expr: &Expr) -> Option<Datum<'static>> {
        let checks: Checks = self.env.checks(false);
        checks.first_rules.set(self.first_rules);
        let datum = expr.pure(&[], &checks).ok()?.into_owned();
        let plain = checks.warnings.borrow().is_empty();
        plain.then_some(datum)
    }

    /// Refuses `what` in an expression that a node of an older release must be able to bind.
    fn needs_new_rules(&self, what: &str) -> Result<(), Error> {
        if self.first_rules { Err(crate::ddl::not_agreed(what)) } else { Ok(()) }
    }

    /// Fails unless the statement may read tables and stored programs.
    fn may_read(&mut self) -> Result<(), Error> {
        self.needs.snapshot |= self.reach == Reach::Session;
        if self.reach == Reach::Tables {
            Ok(())
        } else {
            unsupported("tables and stored functions in this place")
        }
    }

    /// The name of a table in the store. A view looks for tables in its own database.
    fn stored_name(&self, name: &TableRef) -> Result<String, Error> {
        match &self.view {
            Some((database, _)) => self.env.vars.table_in(Some(database), name),
            None => self.env.vars.table(name),
        }
    }

    /// Fails unless the statement has a privilege for a table, or for a whole database.
    fn demand(&mut self, privilege: Privilege, database: &str, table: Option<&str>) -> Result<(), Error> {
        let demand = Demand {
            owner: self.owner.clone(),
            privilege,
            database: database.into(),
            table: table.map(str::to_owned),
        };
        if !self.needs.privileges.contains(&demand) {
            demand.check(self.env.vars, self.env.store)?;
            self.needs.privileges.push(demand);
        }
        Ok(())
    }

    /// Like [`demand`](Binder::demand), for a table by its name in the store. A temporary table needs no privilege.
    fn demand_for(&mut self, privilege: Privilege, stored: &str) -> Result<(), Error> {
        if self.view.is_none() && self.env.vars.temporary.table(stored).is_some() {
            return Ok(());
        }
        let database = self.env.vars.split(stored).0.to_owned();
        self.demand(privilege, &database, Some(plait_store::names::bare(stored)))
    }

    /// Looks up a table or view, for which the statement needs a privilege.
    pub fn table(&mut self, name: &TableRef, privilege: Privilege) -> Result<Table, Error> {
        self.may_read()?;
        let (alias, name) = (&name.alias, self.stored_name(name)?);
        self.demand_for(privilege, &name)?;
        let mut table = self.env.table(&name)?;
        if table.temporary && self.view.is_some() {
            // A view means the same in every session, so nothing hides its tables.
            table = Table::new(self.env.txn.table(self.env.store, &name)?, false);
            self.needs.once = true;
        }
        if self.view.is_none() && !table.temporary {
            self.needs.aliases.push((Arc::clone(&table.info), alias.clone()));
        }
        if self.needs.tables.iter().all(|(known, _)| *known != name) {
            self.needs.tables.push((name, table.clone()));
        }
        Ok(Table { is_in_view: self.view.is_some(), ..table })
    }
}

/// Number of operators in an expression.
fn size_of(expr: &Expr) -> usize {
    1 + expr.args.iter().map(size_of).sum::<usize>()
}

/// Number of levels of an expression.
fn depth_of(expr: &Expr) -> usize {
    1 + expr.args.iter().map(depth_of).max().unwrap_or(0)
}
