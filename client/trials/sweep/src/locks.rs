//! Names the application's locks that hold between nodes on Plait, and would not on Galera.
//!
//! The nodes count them for `plait risks`. So this also finds those that no request shows, as in a trigger.

use crate::unseen::Unseen;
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
