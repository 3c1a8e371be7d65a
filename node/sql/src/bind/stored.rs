//! Binds SQL that is stored in the catalogue: CHECK conditions, defaults, generated columns, triggers and routines.

use crate::bind::altered::Assigned;
use crate::bind::scope::{Names, Offer, Values};
use crate::bind::tree::Table;
use crate::bind::{Binder, Reach, refuse, zoned};
use crate::expr::{Expr, Op, Type};
use crate::function::Checks;
use crate::parse::complete::{self, Findings};
use crate::parse::name::TableRef;
use crate::parse::rows::stored_expr;
use crate::parse::rules::ExpressionRules;
use crate::program::Program;
use crate::session::Context;
use crate::session::env::without_tables;
use crate::session::mode::SqlMode;
use crate::session::vars::Vars;
use plait_base::{Now, Slot};
use plait_store::check::Condition;
use plait_store::{Charset, Check, Collation, ColumnHead, Datum, Error, Event, TableDef, Value, Zone};
use sqlparser::ast::Expr as Ast;
use std::sync::Arc;

/// A table that is written, with all that it computes by itself. Its expressions read the row: a column's id is its
/// position in the table.
#[derive(Debug)]
pub struct Target {
    pub table: Table,
    /// The defaults that are expressions, and the generated columns, each with its position.
    pub defaults: Vec<(usize, Expr)>,
    pub generated: Vec<(usize, Expr)>,
    /// Each trigger, with its event and whether it runs before it.
    pub triggers: Vec<(Event, bool, Arc<Program>)>,
    /// The error for an insert or an update, if the table's definition would need the session's time zone.
    pub zone_refusal: Option<Error>,
}

impl Binder<'_, '_> {
    /// Returns false for an expression that a table has had since before version 7 of the rules. Every node evaluates those,
    /// and keys hold their values, so they must keep the results that they have always had.
    pub(super) fn is_current(&self) -> bool {
        self.reach > Reach::Clock || self.seventh_rules
    }

    /// Returns whether this is such an older expression, and no default.
    pub(super) fn is_older_formula(&self) -> bool {
        self.reach == Reach::Row && !self.seventh_rules
    }

    /// Returns whether the text belongs to a table or a view that exists, or comes from a backup. It may have what a new
    /// statement may not.
    pub(super) fn is_stored(&self) -> bool {
        let is_of_view = self.is_stored_view || self.view.is_some();
        is_of_view || self.reach <= Reach::Clock || self.env.vars.client.backup_rules.is_some()
    }

    /// Binds what a table needs for being written.
    pub fn target(&mut self, table: Table) -> Result<Target, Error> {
        let info = Arc::clone(&table.info);
        let (defaults, generated, triggers) = Default::default();
        let zone_refusal = zoned::admit(&info.def, &self.zone).err();
        let mut target = Target { table, defaults, generated, triggers, zone_refusal };
        for (at, column) in info.def.columns.iter().enumerate() {
            if let Some(text) = &column.default_expr {
                target.defaults.push((at, default(&info.def, at, text, &self.zone)?));
            }
            if let Some(generated) = &column.generated {
                target.generated.push((at, computed(&info.def, at, &generated.text, Reach::Row)?));
            }
        }
        for trigger in &info.def.triggers {
            let program =
                self.env.local.caching(|local| local.programs.trigger(&info, trigger, self.env.vars))?;
            target.triggers.push((trigger.event, trigger.before, program));
            self.takes_long()?;
            self.needs.programs = true;
        }
        Ok(target)
    }

    /// Looks up a stored function or procedure.
    pub(super) fn routine(&mut self, name: &TableRef, function: bool) -> Result<Option<Arc<Program>>, Error> {
        self.may_read()?;
        let env = &mut *self.env;
        let home = self.view.as_ref().map(|(database, _)| database).or(env.vars.database.as_ref());
        let Some(database) = name.database.as_ref().or(home) else { return Ok(None) };
        let Some(routine) =
            crate::ddl::routine::routine(env.txn, env.store, env.vars, database, &name.name, function)
        else {
            return Ok(None);
        };
        // As InnoDB's metadata lock does, a transaction keeps its functions, and the procedures that a function or trigger calls.
        if function || env.vars.locals.caller.is_some() {
            env.txn.use_object(
                env.store,
                &crate::ddl::routine::object(env.vars, database, &name.name, function),
            );
        }
        (self.needs.once, self.needs.programs) = (true, true);
        self.demand(crate::users::rights::Privilege::EXECUTE, &routine.database, None)?;
        self.takes_long()?;
        self.env.local.caching(|local| local.programs.routine(&routine)).map(Some)
    }

    /// Binds an expression over one row, whose columns have their positions as ids.
    pub fn over_row(
        &mut self,
        heads: Vec<ColumnHead>,
        alias: &str,
        tree: &Ast,
        clause: &'static str,
    ) -> Result<Expr, Error> {
        let exprs = self
            .columns(heads.len())?
            .zip(&heads)
            .map(|(id, head)| Expr::column(id, Type::of_head(head)))
            .collect();
        let values = Values::Derived(heads.into(), exprs);
        let names = Names::of(Offer { alias: alias.into(), database: None, values, nullable: false });
        Ok(self.within(names, 0, clause, |binder| binder.expr(tree))?.0)
    }

    /// Like [`over_row`](Binder::over_row), for a condition.
    pub fn condition_on(
        &mut self,
        heads: Vec<ColumnHead>,
        alias: &str,
        tree: &Ast,
        clause: &'static str,
    ) -> Result<Expr, Error> {
        let expr = self.over_row(heads, alias, tree, clause)?;
        Ok(self.number(expr))
    }
}

/// Runs `bind` in a session of its own. What a table's definition means must not depend on who uses it.
pub(super) fn apart<T>(
    reach: Reach,
    bind: impl FnOnce(&mut Binder<'_, '_>) -> Result<T, Error>,
) -> Result<T, Error> {
    let (mut vars, ctx) = (Vars::new(Slot::ALL[0]), Context::alone(Now::default()));
    without_tables(&mut vars, &ctx, |env| bind(&mut Binder::new(env, reach)))
}

/// Binds a stored expression by the rules under which it was stored. `then` converts it for its use.
fn bound(
    def: &TableDef,
    text: &str,
    (reach, clause): (Reach, &'static str),
    zone: &Zone,
    then: impl FnOnce(&Binder<'_, '_>, Expr) -> Expr,
) -> Result<Expr, Error> {
    apart(reach, |binder| {
        binder.zone = zone.clone();
        let (rules, _) = ExpressionRules::split(text);
        binder.first_rules = rules == ExpressionRules::First;
        binder.always_compares_json = rules < ExpressionRules::Fifth;
        binder.seventh_rules = rules >= ExpressionRules::Seventh;
        if binder.seventh_rules {
            binder.env.vars.exchange_rules(SqlMode::default(), Charset::Utf8mb4.default_collation());
        }
        let expr = binder.over_row(heads(def), &def.name, &stored_expr(text)?, clause)?;
        let expr = then(binder, expr);
        Ok(if binder.first_rules {
            Expr { ty: expr.ty.clone(), op: Op::FirstRules, args: vec![expr] }
        } else {
            expr
        })
    })
}

/// Binds the expression of a key.
pub fn of_key(def: &TableDef, text: &str) -> Result<Expr, Error> {
    bound(def, text, (Reach::Row, "functional index"), &Zone::default(), |_, expr| expr)
}

fn heads(def: &TableDef) -> Vec<ColumnHead> {
    def.visible().iter().map(ColumnHead::of).collect()
}

/// Binds the default or the definition of the column `at`.
pub fn computed(def: &TableDef, at: usize, text: &str, reach: Reach) -> Result<Expr, Error> {
    let clause = if reach == Reach::Row { "GENERATED ALWAYS AS" } else { "DEFAULT" };
    bound(def, text, (reach, clause), &Zone::default(), |binder, expr| {
        binder.assignable(expr, def.columns[at].kind)
    })
}

/// Binds the definition of the generated column `at` for a reader in this zone.
pub(super) fn computed_in(def: &TableDef, at: usize, text: &str, zone: &Zone) -> Result<Expr, Error> {
    bound(def, text, (Reach::Row, "GENERATED ALWAYS AS"), zone, |binder, expr| {
        binder.assignable(expr, def.columns[at].kind)
    })
}

/// Binds the default of the column `at`. Unlike a generated column, it follows the zone of the session that uses it.
pub(super) fn default(def: &TableDef, at: usize, text: &str, zone: &Zone) -> Result<Expr, Error> {
    bound(def, text, (Reach::Clock, "DEFAULT"), zone, |binder, expr| {
        binder.assignable(expr, def.columns[at].kind)
    })
}

/// Binds a CHECK for a writer in this zone.
pub(super) fn condition(def: &TableDef, text: &str, zone: &Zone) -> Result<Expr, Error> {
    bound(def, text, (Reach::Row, "CHECK"), zone, |binder, expr| binder.number(expr))
}

/// Refuses a generated column or a computed default whose expression is not allowed.
pub fn check_computed(def: &TableDef) -> Result<(), Error> {
    for (at, column) in def.columns.iter().enumerate() {
        let generated = column.generated.as_ref().map(|generated| (&generated.text, Reach::Row));
        let Some((text, reach)) = generated.or(column.default_expr.as_ref().map(|text| (text, Reach::Clock)))
        else {
            continue;
        };
        let mut read = Vec::new();
        computed(def, at, text, reach)?.columns(&mut |id| read.push(id));
        // The columns are computed in their order, and the id comes last.
        let late = |id: &usize| {
            def.columns[*id].generated.is_some() && (*id >= at || reach == Reach::Clock)
                || *id >= at && def.columns[*id].default_expr.is_some() && reach == Reach::Clock
        };
        if read.iter().any(late) {
            return refuse(
                3107,
                "HY000",
                format!("Column '{}' can refer only to computed columns defined before it", column.name),
            );
        }
        if read.iter().any(|id| def.auto_increment == Some(*id)) {
            return refuse(
                3109,
                "HY000",
                format!("Column '{}' cannot refer to an auto-increment column", column.name),
            );
        }
    }
    Ok(())
}

/// Completes the text of an expression that a session with this mode adds to a table.
pub fn completed(def: &TableDef, text: &str, mode: SqlMode) -> String {
    if !mode.has(SqlMode::NO_UNSIGNED_SUBTRACTION) {
        return complete::shown(text);
    }
    let findings = apart(Reach::Clock, |binder| {
        binder.env.vars.exchange_rules(mode, Collation::default());
        binder.findings = Some(Findings::default());
        binder.over_row(heads(def), &def.name, &stored_expr(text)?, "")?;
        Ok(binder.findings.take())
    });
    // An expression that can't be bound is refused with the whole definition.
    complete::expression(text, &findings.ok().flatten().unwrap_or_default())
}

/// Compiles a CHECK condition for the row store, or the expression of a column.
pub fn compile_check(def: &TableDef, check: &Check) -> Result<Arc<dyn Condition>, Error> {
    let text = &check.condition;
    Ok(match (check.computes(), &def.clock) {
        (Some(at), Some(clock)) => Arc::new(Assigned::compile(def, at, text, clock)?),
        (Some(at), None) => Arc::new(Formula(computed(def, at, text, Reach::Row)?)),
        (None, _) => Arc::new(condition(def, text, &Zone::default())?),
    })
}

impl Condition for Expr {
    fn evaluate(&self, row: &[Value]) -> Result<Option<bool>, Error> {
        let checks = Checks::strict();
        checks.truth(&self.pure(row, &checks)?)
    }

    fn value(&self, row: &[Value]) -> Result<Datum<'static>, Error> {
        Ok(self.pure(row, &Checks::strict())?.into_owned())
    }

    fn reads(&self, column: usize) -> bool {
        self.any(&mut |part| part.as_column() == Some(column))
    }
}

/// The expression of a column. It gives the same values as in an INSERT.
#[derive(Debug)]
struct Formula(Expr);

impl Condition for Formula {
    fn evaluate(&self, row: &[Value]) -> Result<Option<bool>, Error> {
        Checks::strict().truth(&self.value(row)?)
    }

    fn value(&self, row: &[Value]) -> Result<Datum<'static>, Error> {
        let checks = Checks::strict();
        Ok(checks.of_generated(|| self.0.pure(row, &checks))?.into_owned())
    }

    fn reads(&self, column: usize) -> bool {
        self.0.reads(column)
    }
}
