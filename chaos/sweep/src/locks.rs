//! Names the application's locks that hold between nodes on Plait, and would not on Galera.
//!
//! The nodes count them for `plait risks`. So this also finds those that no request shows, as in a trigger.

use crate::cases::Tried;
use crate::data::is_table;
use crate::runs::{Ran, Runner};
use crate::unseen::Unseen;
use plait_control::aim::{Kind, Outcome, Request, Service};
use plait_control::context::Context;
use plait_control::fail::Res;
use plait_control::ops::risks::{self, Counts, Rule};

pub(crate) const NAME_SERVER: &str =
    "name your server with --like innodb or --like galera, or use --real sql";

/// The kind of lock in words; `None` if the rule is about something else.
fn kind(rule: Rule) -> Option<&'static str> {
    Some(match rule {
        Rule::NamedLock => "GET_LOCK",
        Rule::TableLock => "LOCK TABLES",
        Rule::UpdateLock => "FOR UPDATE",
        Rule::SharedLock => "a shared lock",
        Rule::SourceLock => "a lock on a write's source",
        Rule::UnchangedWrite => "a write that changes nothing",
        Rule::GapLock => "a gap lock",
        Rule::Serializable => "SERIALIZABLE",
        _ => return None,
    })
}

/// The request that follows the one at this place on its connection.
fn follower(requests: &[Request], at: usize) -> Option<u32> {
    requests[at + 1..].iter().find(|it| it.connection == requests[at].connection).map(|it| it.key)
}

/// True if the second order of a race has met a lock of the first: it has waited, was refused, or has gone another way.
pub(crate) fn has_met_lock(ran: &Ran, usual: &[Request]) -> bool {
    let has_met = |(at, lock): (usize, &Request)| {
        let goes_on_as_usual = (0..usual.len()).any(|other| {
            usual[other].key == lock.key && follower(usual, other) == follower(&ran.requests, at)
        });
        let may_have_skipped = lock.shape.to_uppercase().contains("SKIP LOCKED");
        lock.was_blocked
            || lock.outcome != Outcome::Done
            || may_have_skipped
            || lock.kind == Kind::Lock && !goes_on_as_usual
    };

    let is_rival = |(_, it): &(usize, &Request)| {
        it.is_of_second_run && matches!(it.kind, Kind::Lock | Kind::LockingRead)
    };
    ran.hit().map(|hit| &ran.requests[hit]).is_some_and(|it| it.holds_lock && it.service == Service::Sql)
        && ran.requests.iter().enumerate().filter(is_rival).any(has_met)
}

/// The counts that have grown since `before`.
async fn counted_since(ctx: &Context, before: &Counts) -> Res<Counts> {
    let mut counts = risks::counts(ctx).await?;
    counts.retain(|key, count| before.get(key).is_none_or(|earlier| earlier < count));
    Ok(counts)
}

fn named((rule, table): &(Rule, Option<String>)) -> Option<String> {
    let kind = kind(*rule)?;
    Some(table.as_ref().map_or(kind.to_owned(), |table| format!("{kind} in {table}")))
}

impl Runner<'_> {
    /// Tries a case. A race leaves a doubt if it has both such a lock and a conflict in one table.
    pub async fn try_watching_locks(&mut self, tried: &mut Tried) -> Res<bool> {
        if !self.shares_locks || !tried.case.failure.is_race() {
            return self.try_case(tried).await;
        }

        let before = risks::counts(self.ctx).await?;
        let is_alive = self.try_case(tried).await?;
        let counts = counted_since(self.ctx, &before).await?;

        // The table of SERIALIZABLE is the written one, where Galera has conflicts too.
        let is_met = |(rule, table): &&(Rule, Option<String>)| {
            *rule != Rule::Serializable && counts.contains_key(&(Rule::Conflict, table.clone()))
        };
        for lock in counts.keys().filter(is_met).filter_map(named) {
            let doubt = format!("a race has met {lock}, which on Galera locks one node only; {NAME_SERVER}");
            if !self.baseline.doubts.contains(&doubt) {
                self.baseline.doubts.push(doubt);
            }
        }
        Ok(is_alive)
    }
}

impl Unseen {
    /// Adds a doubt if such a lock has ordered a race of two operations. `locked` has the requests that may have met one.
    pub async fn add_met_locks(&mut self, ctx: &Context, before: &Counts, locked: &[Request]) -> Res<()> {
        let is_met = |(rule, table): &&(Rule, Option<String>)| {
            let names = |request: &Request| {
                table.iter().any(|table| request.tables.iter().any(|it| is_table(it, table)))
            };
            locked.iter().any(|it| if *rule == Rule::NamedLock { it.kind == Kind::Lock } else { names(it) })
        };
        let met = counted_since(ctx, before).await?.keys().filter(is_met).find_map(named);
        self.doubts.extend(met.map(|lock| {
            format!("a race has met {lock}, which on Galera locks one node only; {NAME_SERVER}")
        }));
        Ok(())
    }

    /// Adds the locks that the nodes have counted since `before`.
    pub async fn add_locks(&mut self, ctx: &Context, before: &Counts) -> Res<()> {
        let locks: Vec<String> = counted_since(ctx, before).await?.keys().filter_map(named).collect();
        if !locks.is_empty() {
            self.caveats += "; some of its locks hold only on Plait";
            self.outside
                .push(format!("Galera's weaker form of {} (--like galera, or --real sql)", locks.join(", ")));
        }
        Ok(())
    }
}
