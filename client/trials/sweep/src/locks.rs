//! Names the application's locks that hold between nodes on Plait, and would not on Galera.
//!
//! The nodes count them for `plait risks`. So this also finds those that no request shows, as in a trigger.

use crate::runs::Ran;
use crate::unseen::Unseen;
use plait_control::aim::{Kind, Outcome, Request};
use plait_control::context::Context;
use plait_control::fail::Res;
use plait_control::ops::risks::{self, Counts, Rule};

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
    ran.hit().is_some_and(|hit| ran.requests[hit].holds_lock)
        && ran.requests.iter().enumerate().filter(is_rival).any(has_met)
}

impl Unseen {
    /// Adds the locks that the nodes have counted since `before`. One at which two nodes have met is a doubt.
    pub async fn add_locks(&mut self, ctx: &Context, before: &Counts) -> Res<()> {
        let mut counts = risks::counts(ctx).await?;
        counts.retain(|key, count| before.get(key).is_none_or(|earlier| earlier < count));

        let mut locks = Vec::new();
        for (rule, table) in counts.keys() {
            let Some(kind) = kind(*rule) else { continue };
            let lock = table.as_ref().map_or(kind.to_owned(), |table| format!("{kind} in {table}"));

            // The table of SERIALIZABLE is the written one, where Galera has conflicts too.
            if *rule != Rule::Serializable && counts.contains_key(&(Rule::Conflict, table.clone())) {
                self.doubts.push(format!(
                    "a race has met {lock}, which on Galera locks one node only; use --real sql"
                ));
            }
            locks.push(lock);
        }

        if !locks.is_empty() {
            self.caveats += "; some of its locks hold only on Plait";
            self.outside.push(format!("Galera's weaker form of {} (--real sql)", locks.join(", ")));
        }
        Ok(())
    }
}
