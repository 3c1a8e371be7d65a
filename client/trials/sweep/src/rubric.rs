//! The rules of a sweep that grades an assignment.
//!
//! Such a sweep injects only the assignment's faults, demands that the command succeeds despite each, and stops at the
//! first harm. So the student gets one case to think about.

use crate::cases::{Fate, Tried};
use crate::data::keys::Cache;
use crate::data::sql::Sql;
use crate::judge::{Damage, Harm};
use crate::runs::Ran;
use plait_control::aim::Failure;
use plait_control::fail::Res;

#[derive(Debug, Clone)]
pub struct Rubric {
    /// The sweep is valid only if the first of these was injected at least once.
    pub faults: Vec<Failure>,
    pub rules: Vec<Rule>,
    /// The command that grades the solution again.
    pub repeat: String,
}

/// A query that must return no row.
#[derive(Debug, Clone)]
pub struct Rule {
    /// What a row proves, as a clause.
    pub harm: String,
    pub sql: String,
    /// A command of the cache, in which `{order}` is the order's name. `sql` has its answer in `@plait_cache`.
    pub cache: Option<String>,
}

impl Rubric {
    /// The first rule that is broken.
    pub(crate) async fn broken(
        &self,
        sql: &mut Sql<'_>,
        cache: &mut Cache<'_>,
        order: &str,
    ) -> Res<Option<Harm>> {
        sql.name_order(order).await?;
        for (number, rule) in self.rules.iter().enumerate() {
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
    pub(crate) fn doubt(&self, cases: &[Tried]) -> Option<String> {
        let main = *self.faults.first()?;
        let is_shown = cases.iter().any(|it| it.case.failure == main || it.fate == Fate::Harmful);
        let name = serde_json::json!(main);
        (!is_shown).then(|| {
            format!("no request of the program can get the fault {name}, so it does not do the whole task")
        })
    }
}

/// The harm if a command has not succeeded.
pub(crate) fn gave_up(ran: &Ran) -> Option<Harm> {
    let failure = ran.orders.iter().find_map(|order| order.exit.failure())?;
    Some(Damage::GaveUp.told(format!("the program does not recover: it {failure}")))
}
