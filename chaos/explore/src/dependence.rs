//! Learns from runs which steps depend on steps of other sessions. Only their order can change a run's outcome.
//!
//! Two steps *conflict* if they use the same keys, and one of them exclusively. A step that has never conflicted is *private*.
//! It commutes with all that other sessions do, so it is sent together with its session's next step.
//! Invariant: what is learned only grows. The search begins again whenever it does, so at its end no run has seen a conflict
//! of a step that was taken for private.
//! Source: Flanagan and Godefroid, "Dynamic Partial-Order Reduction for Model Checking Software", 2005; Dwyer, Hatcliff, Robby and
//! Ranganath, "Exploiting Object Escape and Locking Information in Partial-Order Reductions", 2004.

use crate::sessions::{Session, Sessions};
use plait_scenario::Service;
use plait_stage::scenario::{Access, AccessKind, Footprint};
use std::collections::{BTreeMap, BTreeSet};

/// A session's number, and that of its step.
pub(crate) type StepId = (u8, u16);

/// A step that a run has got an answer to.
#[derive(Debug)]
pub(crate) struct Executed {
    pub id: StepId,
    pub footprint: Footprint,
    /// True if it has succeeded, and a transaction is open after it.
    pub leaves_open: bool,
}

#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub(crate) struct Dependences {
    /// Each pair has its lower step first.
    conflicts: BTreeSet<(StepId, StepId)>,
    shared: BTreeSet<StepId>,
    /// The steps that have put a change into the log. A fault can come inside them.
    committing: BTreeSet<StepId>,
}

/// A step with its accesses.
type Uses<'a> = (StepId, Vec<&'a Access>);

fn sees_snapshot(access: &Access) -> bool {
    matches!(access, Access::Keys { kind: AccessKind::Snapshot, .. })
}

/// Adds to some steps of a transaction what its other steps use.
///
/// The snapshot of the first steps decides what later ones read. The last step publishes all writes, and releases all locks.
fn spread(transaction: &mut [Uses<'_>]) {
    let all: Vec<&Access> = transaction.iter().flat_map(|(_, own)| own).copied().collect();
    let reads: Vec<&Access> = all.iter().copied().filter(|access| sees_snapshot(access)).collect();

    let first_use = transaction.iter().position(|(_, own)| !own.is_empty());
    let first_read = transaction.iter().position(|(_, own)| own.iter().any(|access| sees_snapshot(access)));
    for at in first_use.into_iter().chain(first_read) {
        transaction[at].1.extend(&reads);
    }

    if let Some((_, last)) = transaction.last_mut() {
        *last = all;
    }
}

/// The steps of one session, each with all that it depends on.
fn uses_of<'a>(sessions: &Sessions, steps: &[&'a Executed]) -> Vec<Uses<'a>> {
    let mut uses: Vec<Uses<'a>> =
        steps.iter().map(|step| (step.id, step.footprint.accesses.iter().collect())).collect();

    // The end of a session releases its named locks and its tables.
    let lasting = steps
        .iter()
        .flat_map(|step| &step.footprint.accesses)
        .filter(|it| !matches!(it, Access::Keys { .. }));
    if let Some((_, last)) = uses.last_mut() {
        last.extend(lasting);
    }

    let mut first = 0;
    for (at, step) in steps.iter().enumerate() {
        if !step.leaves_open || at + 1 == steps.len() {
            spread(&mut uses[first..=at]);
            first = at + 1;
        } else if sessions.step(step.id).may_end_transaction {
            // It may also have begun the next one.
            spread(&mut uses[first..=at]);
            first = at;
        }
    }
    uses
}

fn conflict(a: &Access, b: &Access) -> bool {
    match (a, b) {
        (Access::Keys { keys: a, kind: own, .. }, Access::Keys { keys: b, kind: other, .. }) => {
            let overlap =
                a.to.as_ref().is_none_or(|to| b.from < *to) && b.to.as_ref().is_none_or(|to| a.from < *to);
            overlap && [own, other].contains(&&AccessKind::Exclusive)
        }
        _ => true,
    }
}

impl Dependences {
    /// The conflicts and the commits of one run.
    pub fn of(sessions: &Sessions, executed: &[Executed]) -> Dependences {
        let mut found = Dependences::default();
        let is_logged = |step: &&Executed| {
            step.footprint.has_committed || sessions.step(step.id).service() != Service::Sql
        };
        found.committing = executed.iter().filter(is_logged).map(|step| step.id).collect();

        let mut uses = Vec::new();
        for session in 0..sessions.all.len() {
            let own: Vec<&Executed> =
                executed.iter().filter(|step| usize::from(step.id.0) == session).collect();
            uses.extend(uses_of(sessions, &own));
        }
        found.add_conflicts_of_sql(&uses);

        // The cache and the files do not say what a step has used.
        for (a, _) in uses.iter().filter(|(id, _)| sessions.step(*id).service() != Service::Sql) {
            let same =
                uses.iter().filter(|(id, _)| sessions.step(*id).service() == sessions.step(*a).service());
            same.for_each(|(b, _)| found.add(*a, *b));
        }
        found
    }

    fn add_conflicts_of_sql(&mut self, uses: &[Uses<'_>]) {
        // Named locks are a group of their own.
        let mut groups: BTreeMap<_, Vec<(StepId, &Access)>> = BTreeMap::new();
        for (id, accesses) in uses {
            for access in accesses {
                match access {
                    Access::Keys { space, .. } => groups.entry(Some(*space)).or_default().push((*id, access)),
                    Access::NamedLock => groups.entry(None).or_default().push((*id, access)),
                    Access::Everything => uses.iter().for_each(|(other, _)| self.add(*id, *other)),
                }
            }
        }

        // The accesses are sorted by their sessions.
        for group in groups.values() {
            for (a, own) in group {
                let later = &group[group.partition_point(|(id, _)| id.0 <= a.0)..];
                later.iter().filter(|(_, other)| conflict(own, other)).for_each(|(b, _)| self.add(*a, *b));
            }
        }
    }

    fn add(&mut self, a: StepId, b: StepId) {
        if a.0 != b.0 && self.conflicts.insert((a.min(b), a.max(b))) {
            self.shared.extend([a, b]);
        }
    }

    /// Returns true if a step has become shared or committing.
    pub fn learn(&mut self, more: Dependences) -> bool {
        let known = self.shared.len() + self.committing.len();
        self.conflicts.extend(more.conflicts);
        self.shared.extend(more.shared);
        self.committing.extend(more.committing);
        self.shared.len() + self.committing.len() > known
    }

    pub fn is_shared(&self, step: StepId) -> bool {
        self.shared.contains(&step)
    }

    /// True if a step that others might notice, to judge by its text, has never conflicted.
    pub fn has_private_steps(&self, sessions: &Sessions) -> bool {
        let ids =
            |(session, own): (u8, &Session)| (0..own.steps.len() as u16).map(move |step| (session, step));
        let mut all = (0..).zip(&sessions.all).flat_map(ids);
        sessions.all.len() > 1 && all.any(|id| !sessions.step(id).is_local && !self.is_shared(id))
    }

    /// True if the search has nothing to choose before this step.
    pub fn is_unnoticed(&self, step: StepId) -> bool {
        !self.is_shared(step) && !self.committing.contains(&step)
    }

    /// False if sending the two steps at once can only repeat one of their two orders.
    ///
    /// A statement runs at one instant, unless it commits. So one of the steps must commit while the other does too, or between its statements.
    pub fn can_race(&self, sessions: &Sessions, [a, b]: [StepId; 2]) -> bool {
        let commits = |step| self.committing.contains(&step);
        let is_divisible = |step| commits(step) && sessions.step(step).is_compound;

        self.conflicts.contains(&(a.min(b), a.max(b)))
            && (commits(a) && commits(b) || is_divisible(a) || is_divisible(b))
    }
}
