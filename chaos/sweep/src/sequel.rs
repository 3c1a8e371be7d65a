//! Chooses what follows a case's fault: a second fault for the retry, a rival's order, or the same order again.
//!
//! A case first runs with its fault alone. That run shows which sequels can matter, and each of them gets a run of its own.

use crate::cases::Fate;
use crate::runs::{Ran, Runner};
use crate::shell::Exit;
use plait_control::aim::{Case, Failure, Kind, Request, Service};
use plait_control::fail::Res;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Sequel {
    /// The next request with this key fails, or waits for a rival's order.
    Fault(Case),
    /// The order is sent again if it has failed.
    Redelivery,
}

impl Sequel {
    fn at(failure: Failure, request: &Request) -> Sequel {
        Sequel::Fault(Case { nth: 1, ..request.case(failure) })
    }

    pub fn case(self) -> Option<Case> {
        match self {
            Sequel::Fault(case) => Some(case),
            Sequel::Redelivery => None,
        }
    }
}

/// An assignment's second faults: the same again, a rival, and after a failed commit also others.
fn second_faults(failed: &Request, retry: &[Request], allowed: &[Failure]) -> Vec<Sequel> {
    let Some(same) = failed.failure.filter(|it| it.can_recur()) else { return Vec::new() };

    let first = |kind: Kind| retry.iter().find(|it| it.service == Service::Sql && it.kind >= kind);
    let after_commit = |kind: Kind| first(kind).filter(|_| failed.may_commit);
    let targets = [
        (same, retry.iter().find(|it| it.key == failed.key)),
        (Failure::RequestLost, after_commit(Kind::Read)),
        (Failure::Conflict, after_commit(Kind::Write)),
        (Failure::Race, after_commit(Kind::Write)),
        // The rival comes between the rollback and the retry's first look at the data.
        (Failure::Race, first(Kind::Read)),
        (Failure::FailoverRace, first(Kind::Read)),
    ];

    let wanted = targets.into_iter().filter(|(failure, _)| allowed.contains(failure));
    let mut sequels: Vec<Sequel> =
        wanted.filter_map(|(failure, request)| Some(Sequel::at(failure, request?))).collect();
    sequels.dedup();
    sequels
}

/// A rival's order before the next write of a client that held a lock or a WATCH when it failed.
fn rival(failed: &Request, later: &[Request]) -> Option<Sequel> {
    let may_lose_lock = failed.failure.is_some_and(|it| it.can_recur() || it == Failure::Dropped);
    let write =
        later.iter().find(|it| it.client == failed.client && it.kind == Kind::Write && !it.is_poll)?;
    (failed.holds_lock && may_lose_lock).then(|| Sequel::at(Failure::Race, write))
}

impl Runner<'_> {
    /// True if an order has failed halfway, and the references show that a repeat is stored once.
    async fn may_redeliver(&mut self, ran: &Ran, fate: Fate) -> Res<bool> {
        let is_halfway = match fate {
            Fate::Differs => true,
            Fate::Sound => self.has_rules() && ran.requests.iter().any(|it| it.is_stored),
            _ => false,
        };
        let has_failed = matches!(&ran.orders[..], [only] if matches!(only.exit, Exit::Failed(_)));
        // This fault lasts until the next order has been tried.
        let is_lasting = ran.requests.iter().any(|it| it.failure == Some(Failure::Silent));
        if !is_halfway || !has_failed || is_lasting {
            return Ok(false);
        }

        self.know_repeat().await?;
        Ok(self.baseline.stores_repeat_once)
    }

    pub async fn sequels(&mut self, ran: &Ran) -> Res<Vec<Sequel>> {
        let Some((failed, later)) = ran.hit().and_then(|hit| ran.requests[hit..].split_first()) else {
            return Ok(Vec::new());
        };
        let fate = self.fate(std::slice::from_ref(ran)).0;

        let mut sequels = Vec::new();
        match &self.options.rubric {
            Some(rubric) if rubric.twice && fate == Fate::Sound => {
                sequels = second_faults(failed, later, &rubric.faults);
            }
            Some(_) => {}
            None => {
                let may_race = self.judges_races() && !self.subject.accepted.leaves_out("fault", "race");
                sequels.extend(
                    rival(failed, later)
                        .filter(|_| may_race && matches!(fate, Fate::Sound | Fate::Unconfirmed)),
                );
                if self.may_redeliver(ran, fate).await? {
                    sequels.push(Sequel::Redelivery);
                }
            }
        }
        Ok(sequels)
    }

    /// True if the run with a sequel says more about its case than the run without.
    pub fn is_telling(&self, sequel: Sequel, ran: &Ran) -> bool {
        let fate = self.fate(std::slice::from_ref(ran)).0;
        match sequel {
            Sequel::Fault(_) => matches!(fate, Fate::Harmful | Fate::Differs | Fate::NotReached),
            Sequel::Redelivery => {
                ran.is_redelivered
                    && (fate == Fate::Harmful || ran.successes() > 0 && fate != Fate::NotReached)
            }
        }
    }
}
