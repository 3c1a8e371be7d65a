//! The committed states of the model's tables, and the requests that may still add one.

use super::command::Command;
use super::constraint::State;
use super::locks::{Holders, Lock};
use super::rows::{Answer, TABLES};
use super::text::{stored_name, stored_rows};
use super::transaction::Transaction;
use crate::model::{Commit, RequestId};
use plait_base::{ProposalId, Seqno};
use plait_replica::reference::RoomVerdict;
use plait_sql::StepResult;
use plait_store::{Op, Store, TableId, Verdict, named};
use std::collections::{BTreeMap, BTreeSet};

/// A request that has reached a node, and has no definite answer yet.
pub struct Pending {
    pub id: RequestId,
    pub command: Command,
    /// The newest state that was acknowledged at its arrival.
    pub oldest: usize,
    /// The transaction that it has yet to commit.
    pub uncommitted: Option<Transaction>,
    /// The state that its last operation has made; `None` if it has changed nothing.
    pub committed_as: Option<usize>,
    pub has_committed_rows: bool,
    pub has_changed_definition: bool,
    /// The locks that its client believes that it has.
    pub locks: Vec<Lock>,
    /// The results that its client has got so far, if the answer comes in parts.
    pub earlier_parts: Vec<StepResult>,
    /// The answers of its last statement that fit its commit, and the error that the rows demand of a refused ALTER.
    pub answers: BTreeSet<Answer>,
}

/// A state that an entry's operations may have made, and the answers that their requests must then get.
type Candidate = (State, Vec<(RequestId, Option<Answer>)>);

pub struct History {
    /// The empty tables, and then the state after each entry with an operation on them.
    pub states: Vec<State>,
    pub pending: BTreeMap<RequestId, Pending>,
    /// For each operation in the log: true if it was done, and false if it was refused or has only prepared a commit.
    pub verdicts: BTreeMap<ProposalId, bool>,
    /// The operations in the log that have only prepared a commit.
    pub preparations: BTreeSet<ProposalId>,
    /// The requests that run a statement on rows, or change a definition. Their locks and claims may commit after their answers.
    pub statements: BTreeSet<RequestId>,
    pub holders: Holders,
    /// The tables that each piece writes.
    pieces: BTreeMap<Seqno, Vec<TableId>>,
}

fn is_preparation(op: &Op) -> bool {
    matches!(op, Op::Piece(_) | Op::Reserve { .. } | Op::Fence(_))
        || matches!(op, Op::Create(def) if def.name == named::TABLE)
}

/// Returns whether a commit is certified against the table of locks. One in pieces is taken to be.
fn is_fenced(op: &Op, store: &Store) -> bool {
    match op {
        Op::WriteSet(set) => set.tables.iter().any(|table| store.name_of(table.0) == Some(named::TABLE)),
        _ => matches!(op, Op::Assemble(_)),
    }
}

/// The state after a command's operation that commits no transaction; `None` if the log must refuse it.
fn redefined(mut state: State, command: &Command) -> Option<State> {
    if let Command::Truncate(table) = command {
        state.rows.retain(|key, _| key.0 != *table);
    }
    if let Some((table, constraint)) = command.constraint() {
        state.constraints[table] = constraint;
    }
    state.is_sound().then_some(state)
}

impl History {
    pub fn new() -> History {
        History {
            states: vec![State::default()],
            pending: BTreeMap::new(),
            verdicts: BTreeMap::new(),
            preparations: BTreeSet::new(),
            statements: BTreeSet::new(),
            holders: Holders::default(),
            pieces: BTreeMap::new(),
        }
    }

    pub fn newest(&self) -> usize {
        self.states.len() - 1
    }

    /// Returns whether an ALTER has not added its constraint, and the table did not have that anyway.
    pub fn lacks_constraint(&self, pending: &Pending) -> bool {
        let Some((table, constraint)) = pending.command.constraint() else { return false };
        let was_there =
            self.states[pending.oldest..].iter().any(|state| state.constraints[table] == constraint);
        !pending.has_changed_definition && !was_there
    }

    /// Checks that `store` has a state that the commits of one entry may give.
    pub fn follow(&mut self, commits: &[Commit], store: &Store) -> Result<(), String> {
        let mut candidates = None;
        for commit in commits {
            let (Some(id), RoomVerdict::Store(verdict)) = (commit.request, &commit.op.verdict) else {
                continue;
            };
            let op = Op::decode(&commit.op.op).map_err(|why| why.to_string())?;
            if let (Op::Piece(_), Verdict::Done { seqno, .. }) = (&op, verdict) {
                self.pieces.insert(*seqno, self.written_tables(&op));
            }

            let prepares = is_preparation(&op) || self.is_lock_of_statement(id, &op, store);
            self.preparations.extend(prepares.then_some(commit.op.id));
            let is_done = matches!(verdict, Verdict::Done { .. }) && !prepares;
            self.verdicts.insert(commit.op.id, is_done);
            if is_done {
                let before = candidates
                    .unwrap_or_else(|| BTreeSet::from([(self.states[self.newest()].clone(), Vec::new())]));
                candidates = Some(self.apply(id, &op, store, before).map_err(|why| format!("{id} {why}"))?);
            } else if matches!(op, Op::Alter(_)) {
                self.note_refused_alter(id, candidates.as_ref());
            }
        }
        let Some(candidates) = candidates else { return Ok(()) };

        let stored = stored_rows(store).map_err(|why| format!("the tables can't be read: {why}"))?;
        let Some((state, _)) = candidates.iter().find(|(state, _)| state.rows == stored) else {
            let (State { rows, .. }, answers) = candidates.first().expect("each commit was possible");
            let differing: BTreeSet<_> =
                rows.keys().chain(stored.keys()).filter(|key| rows.get(key) != stored.get(key)).collect();
            let [found, expected] =
                [&stored, rows].map(|rows| differing.iter().map(|key| rows.get(key)).collect::<Vec<_>>());
            let requests: Vec<String> = answers.iter().map(|(id, _)| id.to_string()).collect();
            return Err(format!(
                "after {} the store has {found:?}, and the model {expected:?}",
                requests.join(" and ")
            ));
        };
        self.states.push(state.clone());

        for (id, answer) in
            candidates.into_iter().filter(|(state, _)| state.rows == stored).flat_map(|(_, it)| it)
        {
            self.pending.get_mut(&id).expect("it has just committed").answers.extend(answer);
        }
        Ok(())
    }

    /// Returns whether the operation locks the tables of a statement that keeps losing conflicts, or claims one for a definition.
    fn is_lock_of_statement(&self, id: RequestId, op: &Op, store: &Store) -> bool {
        self.statements.contains(&id)
            && self.written_tables(op).into_iter().any(|table| store.name_of(table) == Some(named::TABLE))
    }

    /// Notes the error that the rows at this place in the log give to an ALTER.
    fn note_refused_alter(&mut self, id: RequestId, candidates: Option<&BTreeSet<Candidate>>) {
        let Some(pending) = self.pending.get_mut(&id) else { return };
        let Some((table, constraint)) = pending.command.constraint() else { return };

        let states = match candidates {
            Some(candidates) => candidates.iter().map(|(state, _)| state).collect(),
            None => Vec::from_iter(self.states.last()),
        };
        let codes = states.into_iter().filter_map(|state| constraint.refusal(&state.rows, table));
        pending.answers.extend(codes.map(Answer::Error));
    }

    fn written_tables(&self, op: &Op) -> Vec<TableId> {
        match op {
            Op::WriteSet(set) => set.rows.iter().map(|row| set.tables[row.table].0).collect(),
            Op::Add(add) => vec![add.table],
            Op::Piece(bytes) => Op::decode(bytes).map(|op| self.written_tables(&op)).unwrap_or_default(),
            Op::Assemble(seqnos) => {
                seqnos.iter().filter_map(|it| self.pieces.get(it)).flatten().copied().collect()
            }
            _ => Vec::new(),
        }
    }

    fn apply(
        &mut self,
        id: RequestId,
        op: &Op,
        store: &Store,
        before: BTreeSet<Candidate>,
    ) -> Result<BTreeSet<Candidate>, String> {
        let names: Vec<&str> =
            self.written_tables(op).into_iter().filter_map(|it| store.name_of(it)).collect();
        let pending = self.pending.get_mut(&id).ok_or("commits after it has got a definite answer")?;
        pending.committed_as = Some(self.states.len());

        let transaction = if names.contains(&named::TABLE) {
            match pending.command {
                Command::GetLock(name) => self.holders.take(Lock::Named(name), id.connection),
                Command::LockTable(table) => self.holders.take(Lock::Table(table), id.connection),
                _ => {}
            }
            None
        } else if matches!(op, Op::WriteSet(_) | Op::Add(_) | Op::Assemble(_)) {
            let tables: Vec<usize> = (0..TABLES).filter(|it| names.contains(&&*stored_name(*it))).collect();
            self.holders.commit(id.connection, &pending.locks, &tables)?;
            if !pending.locks.is_empty() && !is_fenced(op, store) {
                return Err("commits under a lock, but the log can't tell whether it still has it".to_owned());
            }
            pending.has_committed_rows = true;
            Some(pending.uncommitted.take().ok_or("commits rows, but has no transaction to commit")?)
        } else {
            pending.has_changed_definition = true;
            None
        };

        let mut after = BTreeSet::new();
        for (state, answers) in before {
            let outcomes = match &transaction {
                Some(transaction) => transaction.commits(&self.states, &state),
                None => Vec::from_iter(redefined(state, &pending.command).map(|state| (state, None))),
            };
            after.extend(
                outcomes.into_iter().map(|(state, answer)| (state, [&answers[..], &[(id, answer)]].concat())),
            );
        }

        if after.is_empty() {
            return Err(match transaction {
                Some(_) => "commits, although its isolation level requires a conflict".to_owned(),
                None => format!("succeeds, although the rows do not allow {:?}", pending.command.request()),
            });
        }
        Ok(after)
    }
}
