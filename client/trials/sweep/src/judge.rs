//! Decides whether a run has done harm: by the copies of its order, by the user's checks, or by its effect.

use crate::Options;
use crate::check::{Area, Checker, Difference, Store};
use crate::data::Copies;
use crate::data::sql::{SHOWN_CHARS_MAX, Sql};
use crate::runs::Ran;
use crate::shell::{Exit, Shell};
use crate::trace::{Usual, code, targets, writes_to};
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
            let row = if options.no_values { "…" } else { &row };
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
            .map(|(store, usual)| (&store.name, copies.get(store).copied().unwrap_or(0), *usual))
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
            .told(format!("the order is acknowledged, but {how}{}", place(|found, usual| found < usual))),
    )
}

/// Decides whether the differences of a run prove a harm to its order.
pub(crate) struct Comparison<'a> {
    pub usual: &'a Usual,
    pub checker: &'a Checker,
    pub naming: &'a Naming,
    pub ran: &'a Ran,
}

impl Comparison<'_> {
    /// True if the run has also changed the target of this write in another way, which may have made up for it.
    fn has_other_way(&self, write: &Request) -> bool {
        targets(write, self.naming)
            .any(|store| self.usual.unusual(&self.ran.requests).any(|it| writes_to(it, &store, self.naming)))
    }

    pub fn harm(&self) -> Option<Harm> {
        if self.usual.copies.is_empty() {
            return self.harm_in_trace();
        }
        self.harm_to_copies().or_else(|| self.repeated_change())
    }

    /// The harm if the order's own row was changed twice in a way that no amount shows, as by an appended text.
    fn repeated_change(&self) -> Option<Harm> {
        let shows = |write: &Request, Difference { column, is_amount, .. }: &Difference| {
            !is_amount
                && self.usual.copies.contains_key(&column.store)
                && writes_to(write, &column.store, self.naming)
        };
        let is_proved = |write: &Request| {
            write.change == Change::Accumulates
                && !self.has_other_way(write)
                && self.ran.differences.iter().any(|it| shows(write, it))
        };

        let mut writes = self.usual.counted(&self.ran.requests);
        let (write, found, _) = writes
            .find(|(write, found, usual)| *found > usual * self.ran.orders.len() && is_proved(write))?;
        Some(Damage::Doubled.told(format!("{} is committed {}", code(&write.shape), times(found))))
    }

    /// The harm to the rows that have an order's name.
    pub fn harm_to_copies(&self) -> Option<Harm> {
        let (usual, ran) = (self.usual, self.ran);
        let counts = |store: &Store| {
            let is_replaced = ran.orders.len() > 1 && usual.overwritten.contains(store);
            !is_replaced && !self.checker.is_compensated(store, &ran.effect)
        };
        ran.orders
            .iter()
            .find_map(|order| miscounted(&usual.copies, &order.copies, order.exit == Exit::Done, counts))
    }

    /// The harm for a command that stores no name: a write came twice or never, and the data shows that.
    fn harm_in_trace(&self) -> Option<Harm> {
        let (usual, ran) = (self.usual, self.ran);
        if ran.orders.len() > 1 || ran.successes() == 0 {
            return None;
        }

        let uses_sql = self.checker.stores().any(|store| store.area == Area::Table);
        usual.counted(&ran.requests).find_map(|(write, found, usual_times)| {
            let shows = |Difference { column, .. }: &Difference| {
                // A job that stays in its queue is no lasting effect.
                let is_lasting = self.checker.stores().any(|it| *it == column.store);
                is_lasting
                    && writes_to(write, &column.store, self.naming)
                    && !self.checker.is_compensated(&column.store, &ran.effect)
            };
            let is_own = write.service == Service::Sql || !uses_sql;
            let has_left_nothing = stored_nothing(ran) && found == 0;
            let is_proved = is_own
                && (has_left_nothing || ran.differences.iter().any(shows))
                && !self.has_other_way(write);

            let has_piled_up =
                write.change != Change::Sets || ran.differences.iter().any(|it| it.is_amount && shows(it));

            let name = code(&write.shape);
            match found.cmp(&usual_times) {
                std::cmp::Ordering::Greater if is_proved && has_piled_up => {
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
