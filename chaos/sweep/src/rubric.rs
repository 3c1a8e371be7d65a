//! The rules of a sweep that grades an assignment.
//!
//! Such a sweep injects only the assignment's faults, demands that the command succeeds despite each, and stops at the
//! first harm. So the student gets one case to think about.

use crate::cases::{Fate, Tried};
use crate::data::keys::Cache;
use crate::data::sql::{Sql, quoted};
use crate::judge::{Damage, Harm};
use crate::runs::Ran;
use crate::shell::Transcript;
use plait_control::aim::{Failure, Kind, Request};
use plait_control::context::Context;
use plait_control::fail::Res;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

const SHOWN_ROWS_MAX: usize = 20;

#[derive(Debug, Clone, Default)]
pub struct Rubric {
    /// The sweep is valid only if the first of these was injected at least once.
    pub faults: Vec<Failure>,
    /// True if each case that passes is tried again with a second fault for its retry.
    pub twice: bool,
    pub rules: Vec<Rule>,
    /// It gets the program's output in the latest run.
    pub transcript: Transcript,
    /// The command that grades the solution again.
    pub repeat: String,
    /// It is set when a time limit ends a run or a wait. A busy machine may be the cause of that.
    pub has_timed_out: Arc<AtomicBool>,
}

/// A query that must return no row.
#[derive(Debug, Clone)]
pub struct Rule {
    /// What a row proves, as a clause.
    pub harm: String,
    pub sql: String,
    /// A command of the cache, in which `{order}` is the order's name. `sql` has its answer in `@plait_cache`.
    pub cache: Option<String>,
    /// True if it must also hold while a race has stopped the program between two requests.
    pub always: bool,
}

impl Rubric {
    /// The first rule that is broken. `is_midway` is true while the program stands still.
    pub(crate) async fn broken(
        &self,
        sql: &mut Sql<'_>,
        cache: &mut Cache<'_>,
        order: &str,
        is_midway: bool,
    ) -> Res<Option<Harm>> {
        sql.name_order(order).await?;
        for (number, rule) in self.rules.iter().enumerate().filter(|(_, rule)| rule.always || !is_midway) {
            if let Some(command) = &rule.cache {
                let answer = cache.integer(&command.replace("{order}", order)).await?;
                sql.rows(&format!("SET @plait_cache = {answer}")).await?;
            }
            if !sql.rows(&rule.sql).await?.is_empty() {
                return Ok(Some(Damage::Broken(number).told(&rule.harm)));
            }
        }
        Ok(None)
    }

    /// The doubt if the program has avoided what the assignment is about.
    pub(crate) fn doubt(&self, usual: &[Request], cases: &[Tried]) -> Option<String> {
        let main = *self.faults.first()?;
        let reads = |is_for_reader: bool| {
            usual.iter().filter(move |it| {
                it.kind == Kind::Read
                    && it.is_for_reader == is_for_reader
                    && it.shape.to_uppercase().contains(" FROM ")
            })
        };
        if main == Failure::StaleRead && reads(false).any(|read| reads(true).any(|it| it.shape == read.shape))
        {
            return Some("without any lag, the program asks the primary what it asks the replica".to_owned());
        }

        let is_shown = cases.iter().any(|it| it.case.failure == main || it.fate == Fate::Harmful);
        let name = serde_json::json!(main);
        (!is_shown).then(|| {
            format!("no request of the program can get the fault {name}, so it does not do the whole task")
        })
    }
}

/// The harm of a run that has left the right data.
pub(crate) fn misconduct(ran: &Ran) -> Option<Harm> {
    if let Some(harm) = &ran.harm_midway {
        return Some(harm.damage.told(format!("it sees half of the work: {}", harm.clause)));
    }
    if ran.is_serial() {
        return Some(Damage::GaveUp.told(
            "it sends nothing until the first has ended. A lock on this machine does not stop a buyer on another",
        ));
    }

    // The grader has held the first run's request, so a driver's time-out there is not the program's fault.
    let is_excused =
        ran.requests.iter().any(|it| it.has_timed_out && it.failure.is_some_and(Failure::is_race));
    let failure = ran.orders.iter().skip(is_excused.into()).find_map(|order| order.exit.failure())?;
    Some(Damage::GaveUp.told(format!("the program does not recover: it {failure}")))
}

/// The data after one order outside a sweep.
pub struct Inspection {
    /// The names of each table's columns, and its first rows.
    pub tables: BTreeMap<String, Vec<Vec<String>>>,
    pub harm: Option<String>,
}

/// The query `orders` has one row for each stored order.
pub async fn inspect(ctx: &Context, rules: &[Rule], orders: &str, order: &str) -> Res<Inspection> {
    let mut sql = Sql::new(ctx);
    let rubric = Rubric { rules: rules.to_vec(), ..Rubric::default() };
    let harm = match sql.rows(orders).await?.iter().filter(|row| row.join(" ").contains(order)).count() {
        0 => Some("the order is not stored".to_owned()),
        1 => rubric.broken(&mut sql, &mut Cache::new(ctx), order, false).await?.map(|it| it.clause),
        copies => Some(format!("the order is stored {copies} times")),
    };

    let mut tables = BTreeMap::new();
    for name in sql.rows("SHOW TABLES").await?.concat() {
        let columns = sql.rows(&format!("SHOW COLUMNS FROM {}", quoted(&name))).await?;
        let mut rows = sql.rows(&format!("SELECT * FROM {} LIMIT {SHOWN_ROWS_MAX}", quoted(&name))).await?;
        rows.insert(0, columns.iter().map(|column| column[0].clone()).collect());
        tables.insert(name, rows);
    }
    Ok(Inspection { tables, harm })
}
