//! The committed states of the model's tables, and the requests that may still add one.

use super::rows::{Answer, Rows};
use super::session::Command;
use super::text::stored_rows;
use super::transaction::Transaction;
use crate::model::{Commit, RequestId};
use plait_base::{ProposalId, Slot};
use plait_replica::reference::RoomVerdict;
use plait_sql::Local;
use plait_store::{Op, Store, Verdict};
use std::collections::{BTreeMap, BTreeSet};

/// A request that has reached a node, and has no definite answer yet.
pub struct Pending {
    pub command: Command,
    /// The newest state that was acknowledged at its arrival.
    pub oldest: usize,
    /// The transaction that it has yet to commit.
    pub uncommitted: Option<Transaction>,
    /// The state that its last operation has made; `None` if it has changed nothing.
    pub committed_as: Option<usize>,
    pub has_changed_definition: bool,
    /// The answers of its last statement that fit its commit.
    pub answers: BTreeSet<Answer>,
}

/// A state that an entry's operations may have made, and the answers that their requests must then get.
type Candidate = (Rows, Vec<(RequestId, Option<Answer>)>);

pub struct History {
    /// The empty tables, and then the state after each entry with an operation on them.
    pub states: Vec<Rows>,
    pub pending: BTreeMap<RequestId, Pending>,
    /// For each operation in the log: true if it was done, and false if it was refused.
    pub verdicts: BTreeMap<ProposalId, bool>,
    reader: Local,
}

impl History {
    pub fn new() -> History {
        History {
            states: vec![Rows::new()],
            pending: BTreeMap::new(),
            verdicts: BTreeMap::new(),
            reader: Local::new(Slot::ALL[0]),
        }
    }

    pub fn newest(&self) -> usize {
        self.states.len() - 1
    }

    /// Checks that `store` has a state that the commits of one entry may give.
    pub fn follow(&mut self, commits: &[Commit], store: &Store) -> Result<(), String> {
        let mut candidates = None;
        for commit in commits {
            let (Some(id), RoomVerdict::Store(verdict)) = (commit.request, &commit.op.verdict) else {
                continue;
            };
            let is_done = matches!(verdict, Verdict::Done { .. });
            self.verdicts.insert(commit.op.id, is_done);

            let op = Op::decode(&commit.op.op).map_err(|why| why.to_string())?;
            if is_done && !matches!(op, Op::Piece(_) | Op::Reserve { .. }) {
                let before = candidates
                    .unwrap_or_else(|| BTreeSet::from([(self.states[self.newest()].clone(), Vec::new())]));
                candidates = Some(self.apply(id, &op, before).map_err(|why| format!("{id} {why}"))?);
            }
        }
        let Some(candidates) = candidates else { return Ok(()) };

        let stored = stored_rows(store, &mut self.reader)?;
        if candidates.iter().all(|(rows, _)| *rows != stored) {
            let (rows, answers) = candidates.first().expect("each commit was possible");
            let differing: BTreeSet<_> =
                rows.keys().chain(stored.keys()).filter(|key| rows.get(key) != stored.get(key)).collect();
            let [found, expected] =
                [&stored, rows].map(|rows| differing.iter().map(|key| rows.get(key)).collect::<Vec<_>>());
            let requests: Vec<String> = answers.iter().map(|(id, _)| id.to_string()).collect();
            return Err(format!(
                "after {} the store has {found:?}, and the model {expected:?}",
                requests.join(" and ")
            ));
        }

        for (id, answer) in candidates.into_iter().filter(|(rows, _)| *rows == stored).flat_map(|(_, it)| it)
        {
            self.pending.get_mut(&id).expect("it has just committed").answers.extend(answer);
        }
        self.states.push(stored);
        Ok(())
    }

    fn apply(
        &mut self,
        id: RequestId,
        op: &Op,
        before: BTreeSet<Candidate>,
    ) -> Result<BTreeSet<Candidate>, String> {
        let pending = self.pending.get_mut(&id).ok_or("commits after it has got a definite answer")?;
        pending.committed_as = Some(self.states.len());

        let transaction = if matches!(op, Op::WriteSet(_) | Op::Add(_) | Op::Assemble(_)) {
            Some(pending.uncommitted.take().ok_or("commits rows, but has no transaction to commit")?)
        } else {
            pending.has_changed_definition = true;
            None
        };

        let mut after = BTreeSet::new();
        for (mut rows, answers) in before {
            let outcomes = match (&transaction, &pending.command) {
                (Some(transaction), _) => transaction.commits(&self.states, &rows),
                (None, Command::Truncate(table)) => {
                    rows.retain(|key, _| key.0 != *table);
                    vec![(rows, None)]
                }
                (None, _) => vec![(rows, None)],
            };
            after.extend(
                outcomes.into_iter().map(|(rows, answer)| (rows, [&answers[..], &[(id, answer)]].concat())),
            );
        }

        if after.is_empty() {
            return Err("commits, although its isolation level requires a conflict".to_owned());
        }
        Ok(after)
    }
}
