//! Decides whether a run has done harm: by the copies of its order, by the user's checks, or by its effect.

use crate::Options;
use crate::data::sql::{SHOWN_CHARS_MAX, Sql};
use crate::data::{Copies, Store};
use crate::effect::{Amount, Aspect, Difference, Effect, Measure, ONE, Usual, code, writes_to};
use crate::runs::Ran;
use crate::shell::{Exit, Shell};
use plait_control::aim::{Change, Naming, Request, Service, plain};
use plait_control::fail::{Fail, Res};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Damage {
    Lost,
    Doubled,
    /// One of the user's checks fails. They are numbered from 0, the queries first.
    Broken(usize),
    /// The application does not work again.
    Stuck,
    /// The command of an assignment has not succeeded.
    GaveUp,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Harm {
    pub damage: Damage,
    pub clause: String,
}

impl Damage {
    pub fn word(self) -> &'static str {
        match self {
            Damage::Lost => "lost",
            Damage::Doubled => "doubled",
            Damage::Broken(_) => "check",
            Damage::Stuck => "stuck",
            Damage::GaveUp => "gave-up",
        }
    }

    pub fn told(self, clause: impl Into<String>) -> Harm {
        Harm { damage: self, clause: clause.into() }
    }
}

fn times(count: usize) -> String {
    if count == 2 { "twice".to_owned() } else { format!("{count} times") }
}

/// The first of the user's checks that fails. They have the order in `@plait_order` and `$PLAIT_ORDER`.
pub(crate) async fn broken(
    options: &Options,
    sql: &mut Sql<'_>,
    shell: &Shell,
    order: &str,
) -> Res<Option<Harm>> {
    if !options.checks.is_empty() {
        sql.name_order(order).await?;
    }
    for (check, query) in options.checks.iter().enumerate() {
        if let Some(row) = sql.rows(query).await?.first() {
            let (query, row) = (plain(query, SHOWN_CHARS_MAX), plain(&row.join(", "), SHOWN_CHARS_MAX));
            return Ok(Some(
                Damage::Broken(check).told(format!("the check `{query}` returned the row ({row})")),
            ));
        }
    }

    for (check, command) in (options.checks.len()..).zip(&options.check_commands) {
        let exit = shell.run(command, order).await?;
        let Some(failure) = exit.failure() else { continue };
        let text = format!("the check `{}` {failure}", plain(command, SHOWN_CHARS_MAX));
        if let Exit::Hung(_) = exit {
            return Err(Fail::timeout(text, "the sweep can't judge without it").next("give it more time"));
        }
        return Ok(Some(Damage::Broken(check).told(text)));
    }
    Ok(None)
}

/// The harm to an order with these copies. `counts` is false for a store that proves nothing.
pub(crate) fn miscounted(
    usual: &Copies,
    copies: &Copies,
    is_confirmed: bool,
    counts: impl Fn(&Store) -> bool,
) -> Option<Harm> {
    let all = || {
        usual
            .iter()
            .filter(|(store, _)| counts(store))
            .map(|(store, usual)| (&store.1, copies.get(store).copied().unwrap_or(0), *usual))
    };
    let place = |is_wrong: fn(usize, usize) -> bool| {
        let names: Vec<&str> = all()
            .filter(|(_, found, usual)| is_wrong(*found, *usual))
            .map(|(name, ..)| name.as_str())
            .collect();
        if names.len() == usual.len() {
            String::new()
        } else {
            format!(" in {}", plain(&names.join(", "), SHOWN_CHARS_MAX))
        }
    };

    if let Some((_, found, usual)) = all().find(|(_, found, usual)| found > usual) {
        let place = place(|found, usual| found > usual);
        let how = if found % usual == 0 { "stored" } else { "partly stored" };
        return Some(
            Damage::Doubled.told(format!("the order is {how} {}{place}", times(found.div_ceil(usual)))),
        );
    }
    let (_, found, _) = all().find(|(_, found, usual)| is_confirmed && found < usual)?;
    let how = if found == 0 { "not stored" } else { "only partly stored" };
    Some(
        Damage::Lost
            .told(format!("the order is confirmed, but {how}{}", place(|found, usual| found < usual))),
    )
}

/// Compares one run with the usual ones.
pub(crate) struct Comparison<'a> {
    pub usual: &'a Usual,
    pub naming: &'a Naming,
    pub ran: &'a Ran,
}

impl Comparison<'_> {
    /// True if the run has also changed the target of this write in another way, which may have made up for it.
    fn has_other_way(&self, write: &Request) -> bool {
        let shape = |target: &String| {
            if write.service == Service::Sql { target.clone() } else { self.naming.key_shape(target) }
        };
        let mut stores = write.targets.iter().map(|target| (write.service, shape(target)));
        stores
            .any(|store| self.usual.unusual(&self.ran.requests).any(|it| writes_to(it, &store, self.naming)))
    }

    /// The writes that were repeated or left out, and whose result no measure would show.
    fn unmeasured(&self) -> Vec<Difference> {
        let usual = self.usual;
        let uses_sql = usual.writes.iter().any(|(write, _)| write.service == Service::Sql);
        let is_measured =
            |write: &Request| usual.effect.keys().any(|it| writes_to(write, &it.store, self.naming));
        let is_transient = |write: &Request| {
            write.change != Change::Opaque
                && usual.transient.iter().any(|store| writes_to(write, store, self.naming))
        };
        let matters = |(write, found, usual): &(&Request, usize, usize)| {
            let piles_up = match write.change {
                Change::Accumulates | Change::Opaque => !write.is_poll,
                // Beside a table, this is usually a job, whose result is measured.
                Change::Adds => !uses_sql,
                Change::Sets | Change::Schema => write.publishes(),
            };
            let is_repeated = found > usual && piles_up && !is_measured(write) && !is_transient(write);
            let is_missing = found < usual
                && self.ran.successes() > 0
                && (write.service == Service::Sql || write.publishes() || !uses_sql);
            (is_repeated || is_missing) && !self.has_other_way(write)
        };

        let difference = |(write, found, usual): (&Request, usize, usize)| Difference {
            measure: Measure {
                store: (write.service, String::new()),
                aspect: Aspect::Commits(write.shape.clone()),
            },
            found: found as Amount * ONE,
            usual: usual as Amount * ONE,
        };
        usual.counted(&self.ran.requests).filter(matters).map(difference).collect()
    }

    /// True if a command that has failed has left this effect, and a usual run could have stopped at that point.
    /// A mail for an order that was rolled back is a part of the usual effect too, but never comes without that order.
    fn is_harmless_rest(&self, effect: &Effect) -> bool {
        let (usual, ran) = (self.usual, self.ran);
        let writes = || {
            usual.counted(&ran.requests).map(|(write, found, usual)| (write, found > usual * ran.successes()))
        };
        let shows_in = |write: &Request, effect: &Effect| {
            effect.keys().any(|it| writes_to(write, &it.store, self.naming))
        };
        let is_skipped = |write: &Request| {
            let matters = write.service == Service::Sql || shows_in(write, &usual.effect);
            matters
                && !writes().any(|(other, is_stored)| {
                    is_stored
                        && (other.key == write.key
                            || other.targets == write.targets && write.change == Change::Sets)
                })
        };

        let mut after_gap = writes().skip_while(|(write, _)| !is_skipped(write));
        let is_new = |write: &Request| {
            write.change != Change::Sets
                || writes().take_while(|(it, _)| !is_skipped(it)).all(|(it, _)| it.targets != write.targets)
        };
        let has_gone_on = after_gap.any(|(write, is_stored)| {
            is_stored && is_new(write) && shows_in(write, effect) && shows_in(write, &usual.effect)
        });
        !has_gone_on && usual.is_harmless_part(effect, ran)
    }

    fn of_race(&self, (pair, usual_successes): &(Effect, usize)) -> Vec<Difference> {
        let (usual, ran) = (self.usual, self.ran);
        let mut differences = usual.compare(&ran.effect, pair);
        if ran.successes() > *usual_successes {
            let [found, usual] = [ran.successes(), *usual_successes].map(|count| count as Amount * ONE);
            differences.push(Difference {
                measure: Measure { store: Store::default(), aspect: Aspect::Successes },
                found,
                usual,
            });
        } else if ran.successes() < 2 {
            let done = if ran.successes() == 1 { &usual.effect } else { &Effect::new() };
            let rest =
                usual.compare(&ran.effect, done).into_iter().map(|it| (it.measure, it.found - it.usual));
            if self.is_harmless_rest(&rest.collect()) {
                differences.clear();
            }
        }
        differences
    }

    /// The differences that need an explanation.
    pub fn differences(&self) -> Vec<Difference> {
        let (usual, ran) = (self.usual, self.ran);
        if ran.orders.len() > 1 {
            return usual.pair.as_ref().map(|pair| self.of_race(pair)).unwrap_or_default();
        }

        let differences = usual.compare(&ran.effect, &usual.effect);
        let is_explained = ran.successes() == 0 && self.is_harmless_rest(&ran.effect);
        if differences.is_empty() || is_explained { self.unmeasured() } else { differences }
    }

    /// The harm to the rows that have an order's name.
    pub fn harm_to_copies(&self) -> Option<Harm> {
        let (usual, ran) = (self.usual, self.ran);
        // The second order of a race may rightly overwrite the first one's name. The store of `--orders` has no name.
        let counts = |store: &Store| match ran.orders.len() {
            1 => !usual.is_compensated(store, &ran.effect),
            _ => store.1.is_empty() || usual.grows(store),
        };
        ran.orders
            .iter()
            .find_map(|order| miscounted(&usual.copies, &order.copies, order.exit == Exit::Done, counts))
    }

    /// The harm for a command that stores no name: a write came twice or never, and the data shows that.
    pub fn harm_in_trace(&self) -> Option<Harm> {
        let (usual, ran) = (self.usual, self.ran);
        if ran.orders.len() > 1 || ran.successes() == 0 {
            return None;
        }

        let uses_sql = usual.effect.keys().any(|measure| measure.store.0 == Service::Sql);
        usual.counted(&ran.requests).find_map(|(write, found, usual_times)| {
            let shows = |Difference { measure, .. }: &Difference| {
                // A job that stays in its queue is no lasting effect.
                let is_lasting = usual.effect.keys().any(|it| it.store == measure.store);
                is_lasting
                    && writes_to(write, &measure.store, self.naming)
                    && !usual.is_compensated(&measure.store, &ran.effect)
            };
            let is_own = write.service == Service::Sql || !uses_sql;
            let has_left_nothing = stored_nothing(ran) && found == 0;
            let is_proved = is_own
                && (has_left_nothing || ran.differences.iter().any(shows))
                && !self.has_other_way(write);

            let name = code(&write.shape);
            match found.cmp(&usual_times) {
                std::cmp::Ordering::Greater if is_proved => {
                    Some(Damage::Doubled.told(format!("{name} is committed {}", times(found))))
                }
                std::cmp::Ordering::Less if is_proved => {
                    Some(Damage::Lost.told(format!("the command succeeds, but {name} is not committed")))
                }
                _ => None,
            }
        })
    }
}

fn stored_nothing(ran: &Ran) -> bool {
    !ran.requests.iter().any(|request| request.is_stored)
}
