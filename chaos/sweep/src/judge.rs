//! Decides whether a run has done harm: by the copies of its order, by the user's checks, or by its effect.

use crate::Options;
use crate::check::{Area, Multiple, Store};
use crate::data::Copies;
use crate::data::sql::{SHOWN_CHARS_MAX, Sql};
use crate::runs::{Placed, Ran, Runner};
use crate::shell::{Exit, Shell};
use crate::situation::Orders;
use crate::trace::{code, writes_to};
use plait_control::aim::{Change, Failure, plain};
use plait_control::fail::{Fail, Res};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Damage {
    Lost,
    Doubled,
    /// One of the user's checks fails. They are numbered from 0, the queries first.
    Broken(usize),
    /// The application does not work again.
    Stuck,
    /// The command does not end.
    Hung,
    /// It goes on without a lock that a fault has taken from it, and a second order gets in between.
    Unguarded,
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
            Damage::Stuck | Damage::Hung => "stuck",
            Damage::Unguarded => "unguarded",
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

impl Runner<'_> {
    /// The harm that the data of a run proves.
    pub fn harm(&self, ran: &Ran) -> Option<Harm> {
        self.harm_to_copies(ran).or_else(|| self.harm_to_changes(ran)).or_else(|| self.harm_of_lost_lock(ran))
    }

    /// The harm to the rows that have an order's name.
    pub fn harm_to_copies(&self, ran: &Ran) -> Option<Harm> {
        let situation = ran.situation();
        let usual = self.baseline.usual_in(situation.with(Orders::One));
        let counts = |store: &Store| {
            let is_replaced = situation.orders == Orders::Two && usual.overwritten.contains(store);
            !is_replaced && !self.checker.is_compensated(store, &ran.effect)
        };

        if situation.orders != Orders::Repeated {
            let harm =
                |order: &Placed| miscounted(&usual.copies, &order.copies, order.exit == Exit::Done, counts);
            return ran.orders.iter().find_map(harm);
        }

        // The order may have as many copies as it has after coming twice in a row, and must have those of one.
        let copies = &ran.orders[0].copies;
        let own =
            |(store, count): (&Store, &usize)| Some((store.clone(), *count.min(usual.copies.get(store)?)));
        miscounted(&self.baseline.usual_in(situation).copies, copies, false, counts).or_else(|| {
            miscounted(&usual.copies, &copies.iter().filter_map(own).collect(), ran.successes() > 0, counts)
        })
    }

    /// The harm if an acknowledged order has made one of its own changes several times, or never.
    fn harm_to_changes(&self, ran: &Ran) -> Option<Harm> {
        if ran.orders.len() > 1 || ran.successes() == 0 {
            return None;
        }
        let mismatch = self.mismatch(&ran.effect)?;

        // Without a name, its own data is all that each order changes. Beside a table, a key may be just a cached page.
        let named = &self.baseline.usual_in(ran.situation()).copies;
        let compared = || self.checker.stores().filter(|store| !self.ignores(&store.rows()));
        let first_area = compared().map(|store| store.area).min();
        let is_own = |store: &Store| match named.is_empty() {
            true => Some(store.area) == first_area && compared().any(|it| it == store),
            false => named.contains_key(store),
        };

        // A key that all orders share is no cached page, if it keeps the name of each and no worker takes that out.
        let is_record = |store: &Store| {
            store.area == Area::Keys
                && !store.name.contains('?')
                && !self.baseline.has_queue
                && !ran.is_disturbed()
                && !self.baseline.expiring.contains(store)
                && self.baseline.usual.is_beside_orders(store)
        };

        // A new 2 in place of a 1 may count attempts. It does not if the very request that has failed was counted again.
        let counted_again = || {
            let failed = ran
                .hit()
                .map(|hit| &ran.requests[hit])
                .filter(|it| it.is_stored && it.change == Change::Accumulates)?;
            let mut counted = self.baseline.usual_in(ran.situation()).counted(&ran.requests);
            let (_, found, usual) =
                counted.find(|(write, found, usual)| write.key == failed.key && found > usual)?;

            let columns = mismatch.from_usual.iter().map(|it| &it.column);
            let mut own = columns.filter(|it| {
                named.is_empty() && is_own(&it.store) && writes_to(failed, &it.store, &self.naming)
            });
            Some(Multiple::Repeated(own.next_back()?.clone(), found.div_ceil(usual)))
        };

        let multiple = (mismatch.multiple(is_own, !named.is_empty()))
            .or_else(|| mismatch.multiple(is_record, false))
            .or_else(counted_again)?;
        let harm = match multiple {
            Multiple::Repeated(column, count) => Damage::Doubled.told(format!(
                "the order's change of {} is made {}",
                code(&column.to_string()),
                times(count)
            )),
            Multiple::Missing(store) => Damage::Lost.told(format!(
                "the command succeeds, but a change of {} is missing",
                code(&store.rows().to_string())
            )),
        };
        (!self.subject.accepted.allows(&mismatch, &self.cause(ran))).then_some(harm)
    }

    /// The harm if a client has written without the lock that its failure has freed, and the rival's order shows that.
    fn harm_of_lost_lock(&self, ran: &Ran) -> Option<Harm> {
        let failed = &ran.requests[ran.hit()?];
        let held = ran.requests.iter().find(|it| it.failure == Some(Failure::Race))?;

        // An order may fail only at its end, when it releases a lock that it no longer has.
        let mut writes = self.baseline.usual_in(ran.situation()).counted(&ran.requests);
        let are_both_stored = writes.all(|(_, found, usual)| found >= 2 * usual);
        let effect = ran.effect.as_acknowledged(2);
        let mismatch = self.mismatch(if are_both_stored { &effect } else { &ran.effect })?;

        let is_harm = failed.holds_lock
            && !held.holds_lock
            && held.is_stored
            && !self.subject.accepted.allows(&mismatch, &self.cause(ran));
        let clause = "the two orders leave other data than two in a row";
        is_harm.then(|| Damage::Unguarded.told(clause))
    }
}
