//! The workload `sql-model`: arbitrary statements and transaction control on two small tables, with DDL beside them.
//!
//! This file checks each answer, and `errors` each error. `rows` says what a statement does, `transaction` what it may see, `session` what a
//! command does to its session, and `history` checks each commit.

mod columns;
mod command;
mod constraint;
mod draw;
mod errors;
mod history;
mod law;
mod locks;
mod reasons;
mod rivals;
mod rows;
mod session;
#[cfg(test)]
mod tests;
mod text;
mod transaction;
mod waits;

use super::silent::SilentNodes;
use super::{Causes, Commit, Kill, Model, RequestId};
use crate::invariant::law::Law;
use crate::plan::{LimitsPlan, LoadPlan, Plan};
use command::{Command, Via};
use draw::Generator;
use history::{History, Pending};
use locks::Lock;
use plait_base::{BootEpoch, Draws, Index, ProposalId, Room, Slot, Term};
use plait_replica::reference::Reference;
use plait_replica::{Reply, Request};
use plait_sql::{Error, Rest, StepResult};
use plait_store::TableInfo;
use reasons::Reasons;
use rivals::Rivals;
use rows::{Answer, Statement, TABLES, TEMPORARY};
use session::SessionState;
use std::collections::BTreeMap;
use std::sync::Arc;
use transaction::{Executed, Transaction};
use waits::Connection;

/// The error of the statement that fails in [`Via::BeforeError`].
const NOT_SUPPORTED: u16 = 1235;
const REQUESTS_MAX: u32 = 40;
const CLOSE_PER_MILLE: u64 = 30;
/// The time-out of [`Command::GetLock`].
const GET_LOCK_MS: u64 = 20;

pub struct SqlModel {
    generator: Generator,
    limits: LimitsPlan,
    history: History,
    law: Law,
    /// The newest state that any client knows to be committed.
    acknowledged: usize,
    /// The entry of the log that has made each state.
    entries: Vec<Index>,
    /// The definitions of the tables in each state.
    definitions: Vec<[Arc<TableInfo>; TABLES]>,
    /// The state and the last command of each connection.
    sessions: BTreeMap<u64, SessionState>,
    commands: BTreeMap<u64, Command>,
    /// The request of each connection that has got only a part of its answer.
    unfinished: BTreeMap<u64, Pending>,
    /// The commits with an unknown outcome that no client has asked about yet.
    unresolved: Vec<ProposalId>,
    connections: BTreeMap<u64, Connection>,
    reasons: Reasons,
    rivals: Rivals,
    silent: SilentNodes,
    waits_checked_at: Index,
}

impl SqlModel {
    pub fn new(plan: &Plan, load: &LoadPlan) -> SqlModel {
        let mut generator = Generator::new(plan.seed, load.keys, load.script_per_mille);
        generator.definitions_per_mille =
            plan.limits.settings.as_ref().map_or(0, |it| it.definitions_per_mille);

        let mut law = Law::default();
        law.are_tables_replaced = true;

        SqlModel {
            generator,
            limits: plan.limits.clone(),
            history: History::new(),
            law,
            acknowledged: 0,
            entries: vec![Index::ZERO],
            definitions: Vec::new(),
            sessions: BTreeMap::new(),
            commands: BTreeMap::new(),
            unfinished: BTreeMap::new(),
            unresolved: Vec::new(),
            connections: BTreeMap::new(),
            reasons: Reasons::default(),
            rivals: Rivals::default(),
            silent: SilentNodes::new(&plan.limits),
            waits_checked_at: Index::ZERO,
        }
    }

    /// Checks an answer that depends on the rows, and adds the statement to the open transaction.
    fn check_answer(
        &mut self,
        session: &mut SessionState,
        pending: &Pending,
        statement: &Statement,
        answer: Answer,
    ) -> Result<(), String> {
        if statement.table == TEMPORARY {
            let expected = session.run_temporary(statement);
            return if answer == expected {
                Ok(())
            } else {
                Err(format!("the answer is {answer:?}, and not {expected:?}"))
            };
        }

        let has_failed = matches!(answer, Answer::Error(_));
        if pending.committed_as.is_some() {
            if has_failed || !pending.answers.contains(&answer) {
                return Err(format!(
                    "the answer is {answer:?}, but it has committed with {:?}",
                    pending.answers
                ));
            }
            return Ok(());
        }

        let own = Transaction::new(session.mode);
        let with = |answer| {
            let newest = self.history.newest();
            let executed = Executed { statement: statement.clone(), answer, oldest: pending.oldest, newest };
            session.open.as_ref().unwrap_or(&own).with(executed)
        };
        let longer = with(Some(answer.clone()));
        let executions = longer.executions(&self.history.states);
        if executions.is_empty() {
            let allowed: Vec<_> =
                with(None).executions(&self.history.states).into_iter().filter_map(|it| it.answer).collect();
            return Err(format!("the answer is {answer:?}, but {:?} allows only {allowed:?}", longer.mode));
        }

        if session.open.as_ref().is_none_or(|it| it.statements.is_empty()) {
            let oldest = longer.oldest.unwrap_or_default();
            let shown = (oldest..=self.history.newest())
                .find(|at| statement.may_answer(&self.history.states[*at], &answer));
            self.acknowledged = self.acknowledged.max(shown.unwrap_or_default());
        }

        if session.open.is_none() && !executions.iter().any(|it| it.changes_nothing()) {
            return Err("it is acknowledged, but has not committed".to_owned());
        }
        if session.open.is_some() && !has_failed {
            session.open = Some(longer);
        }
        Ok(())
    }

    fn succeeded(
        &mut self,
        session: &mut SessionState,
        pending: &mut Pending,
        last_part: Vec<StepResult>,
        causes: Causes,
    ) -> Result<(), String> {
        if let Some(code) = session.refusal(&pending.command) {
            return Err(format!("it succeeds, but must get error {code}"));
        }

        let mut results = std::mem::take(&mut pending.earlier_parts);
        results.extend(last_part);

        let has_writes =
            |it: &Transaction| !it.executions(&self.history.states).iter().any(|it| it.changes_nothing());
        match &pending.command {
            Command::Run(statement, via) => {
                if *via == Via::Call && !statement.writes() {
                    // That is the result of the CALL itself.
                    results.pop();
                }
                let answer = text::answer(&results)?;
                if let (Via::Counting, Answer::Affected(rows), Some(value)) =
                    (via, &answer, &mut session.variable)
                {
                    *value += *rows as i64;
                }
                self.follow_locks(pending.id.connection, session, statement, &answer)?;
                self.check_answer(session, pending, statement, answer)?;
            }
            Command::GetLock(name) | Command::ReleaseLock(name) => {
                self.check_lock(session, pending, Lock::Named(*name), &text::answer(&results)?, causes)?;
                let is_held = session.locks.contains(&Lock::Named(*name)) && !session.is_in_doubt;
                self.follow_name(pending.id.connection, *name, is_held);
            }
            Command::Resolve(id) => self.check_outcome(pending, *id, &text::answer(&results)?)?,
            Command::Columns(table) => self.check_columns(pending, *table, &results)?,
            Command::Truncate(_) if !pending.has_changed_definition => {
                return Err("it is acknowledged, but has not committed".to_owned());
            }
            Command::Alter(..) if self.history.lacks_constraint(pending) => {
                return Err("it is acknowledged, but has not committed".to_owned());
            }
            Command::LockTable(table)
                if !self
                    .reasons
                    .locks
                    .was_held(&Lock::Table(*table).name(), self.entries[pending.oldest]) =>
            {
                return Err("it is acknowledged, but the log has no such lock".to_owned());
            }
            _ if pending.uncommitted.as_ref().is_some_and(has_writes) => {
                return Err("it is acknowledged, but the transaction has not committed".to_owned());
            }
            _ => {}
        }

        self.follow_ends(pending.id.connection, session, &pending.command)?;
        session.follow(&pending.command, pending.oldest);
        self.acknowledged = self.acknowledged.max(pending.committed_as.unwrap_or_default());

        // A commit that has failed its check has no entry.
        if let Some(entry) = self.entries.get(pending.committed_as.unwrap_or_default()) {
            self.reasons.has_applied(pending.id.slot, *entry);
        }
        Ok(())
    }

    /// Checks the answer to [`Command::Resolve`].
    fn check_outcome(&self, pending: &Pending, id: ProposalId, answer: &Answer) -> Result<(), String> {
        let verdict = self.history.verdicts.get(&id);
        let position = verdict.map(|is_done| if *is_done { 1 } else { 2 });
        let says = |position| *answer == Answer::Rows(vec![vec![Some(position)]]);
        let is_known = self.reasons.is_known(id, self.connections[&pending.id.connection].applied);
        if says(0) && !is_known || position.is_some_and(says) {
            return Ok(());
        }
        Err(format!("the answer is {answer:?}, but in the log its success is {verdict:?}"))
    }

    /// Checks the answer of GET_LOCK or RELEASE_LOCK, and follows it.
    fn check_lock(
        &self,
        session: &mut SessionState,
        pending: &Pending,
        lock: Lock,
        answer: &Answer,
        causes: Causes,
    ) -> Result<(), String> {
        let says_yes = *answer == Answer::Rows(vec![vec![Some(1)]]);
        let held_at = session.locks.iter().position(|other| *other == lock);
        let is_get = matches!(pending.command, Command::GetLock(_));
        let says_no = *answer == Answer::Rows(vec![vec![Some(0)]]);
        let was_held = self.reasons.locks.was_held(&lock.name(), self.entries[pending.oldest]);

        match (is_get, says_yes, held_at) {
            (true, true, _) if held_at.is_some() != pending.committed_as.is_some() => {
                session.locks.push(lock)
            }
            (true, false, None) if says_no && was_held && causes.has_waited(GET_LOCK_MS) => {}
            (false, true, Some(at)) => drop(session.locks.remove(at)),
            (false, false, None) if was_held || !says_no => {}
            // The lock was given away while the statement ran.
            (_, _, Some(_)) if self.has_lost(pending.id, &lock.name()) => session.is_in_doubt = true,
            _ => return Err(format!("the answer is {answer:?}, and the session has {:?}", session.locks)),
        }
        Ok(())
    }

    /// Checks the last part of an answer.
    fn finished(
        &mut self,
        session: &mut SessionState,
        pending: &mut Pending,
        reply: Result<plait_sql::Reply, Error>,
        causes: Causes,
    ) -> Result<(), String> {
        let expects_error = matches!(pending.command, Command::Run(_, Via::BeforeError));
        let reply = match reply {
            Ok(_) if expects_error => return Err("the statement that must fail has succeeded".to_owned()),
            Ok(reply) => reply,
            Err(Error::After { done, error }) if expects_error => {
                if error.code().0 != NOT_SUPPORTED && !self.has_cause(session, pending, &error, causes) {
                    return Err(format!("the statement that must fail gets another error: {error}"));
                }
                return self.succeeded(session, pending, done, causes);
            }
            Err(error) => return self.failed(session, pending, &error, causes),
        };

        self.succeeded(session, pending, reply.results, causes)?;
        if let Command::Prepare(statement) = &pending.command {
            let prepared = reply.prepared.ok_or("the statement has got no number")?;
            session.prepared.push((prepared.number, statement.clone()));
        }

        let found = (reply.in_transaction, reply.autocommit);
        let expected = (session.open.is_some(), session.autocommit);
        if found != expected {
            return Err(format!(
                "the flags for an open transaction and for autocommit are {found:?}, and not {expected:?}"
            ));
        }
        Ok(())
    }
}

impl Model for SqlModel {
    fn set_up(&self) -> Vec<String> {
        let procedure = self.generator.has_rare_commands().then(|| command::PROCEDURE.to_owned());
        (0..TABLES)
            .map(|number| text::create_table(number, self.generator.has_check))
            .chain(procedure)
            .collect()
    }

    fn may_wait(&self, _id: RequestId) -> bool {
        // A commit that travels row by row keeps its locks for many round trips, and others queue behind it.
        self.generator.locks_tables() || self.limits.writeset_piece_bytes == Some(1)
    }

    fn kill(&mut self, draws: &mut Draws) -> Option<(u64, Kill)> {
        let mut connections = self.history.pending.keys().map(|id| id.connection);
        let connection =
            connections.rfind(|it| self.sessions.contains_key(it) && self.generator.kills(draws))?;
        self.sessions.get_mut(&connection)?.is_killed = true;
        Some((connection, if draws.chance(60) { Kill::Connection } else { Kill::Query }))
    }

    fn request(&mut self, id: RequestId, draws: &mut Draws) -> Option<Request> {
        if id.number > REQUESTS_MAX || draws.chance(CLOSE_PER_MILLE) {
            return None;
        }

        self.sessions.entry(id.connection).or_default();
        let command = match self.unresolved.pop_if(|_| id.number == 1) {
            Some(commit) => Command::Resolve(commit),
            None if self.unfinished.contains_key(&id.connection) => Command::More,
            None => self
                .draw_columns(id.connection, draws)
                .unwrap_or_else(|| self.generator.command(&self.sessions[&id.connection], draws)),
        };
        let request = command.request();
        self.commands.insert(id.connection, command);
        Some(Request::Store(request))
    }

    fn arrived(&mut self, id: RequestId) {
        let command = self.commands.remove(&id.connection).expect("it was sent");
        let opened_at = self.connections.get(&id.connection).map_or(self.reasons.newest, |it| it.opened_at);
        let applied = self.reasons.applied[id.slot.at()];
        self.connections.insert(id.connection, Connection { id, opened_at, applied, waited_ns: 0 });

        if let Some(pending) = self.unfinished.remove(&id.connection) {
            self.history.pending.insert(id, Pending { id, ..pending });
            return;
        }

        self.law.asked(id.connection, id.slot);
        let session = self.sessions.get_mut(&id.connection).expect("the connection is open");
        let oldest = self.acknowledged;
        session.begin_implicitly(&command);
        self.rivals.asks(id, &waits::locked_tables(session, &command));
        session.has_called |= matches!(command, Command::Run(_, Via::Call));

        let executed =
            |it: &Statement| Executed { statement: it.clone(), answer: None, oldest, newest: usize::MAX };
        let uncommitted = match (&command, &mut session.open) {
            (Command::Run(statement, _), None) if statement.table != TEMPORARY => {
                Some(Transaction::new(session.mode).with(executed(statement)))
            }
            (Command::Run(statement, _), Some(open)) => {
                open.oldest.get_or_insert(oldest);
                open.ask(statement);
                None
            }
            _ => session.open.clone().filter(|_| session.is_committed_by(&command)),
        };
        let pending = Pending {
            id,
            command,
            oldest,
            uncommitted,
            committed_as: None,
            has_committed_rows: false,
            has_changed_definition: false,
            locks: session.locks.clone(),
            earlier_parts: Vec::new(),
            answers: Default::default(),
        };
        let may_lock =
            matches!(pending.command, Command::Run(..) | Command::Alter(..) | Command::Truncate(_));
        self.history.statements.extend(may_lock.then_some(id));
        self.history.pending.insert(id, pending);
    }

    fn answered(&mut self, id: RequestId, reply: &Reply, causes: Causes) -> Result<(), String> {
        let reply = reply.clone().into_sql();
        if let Err(Error::Unknown { id: commit }) = reply {
            if self.history.preparations.contains(&commit) || !self.reasons.may_be_of(commit, id) {
                return Err(format!("its unknown outcome names {commit}, which can't commit it"));
            }
            if !errors::may_propose(&self.sessions[&id.connection], &self.history.pending[&id].command) {
                return Err("it has nothing to commit, but its outcome is unknown".to_owned());
            }
            self.unresolved.push(commit);
            return Ok(());
        }

        let mut pending = self.history.pending.remove(&id).expect("it has arrived");
        if let Some(part) = reply.as_ref().ok().filter(|it| it.rest != Rest::Nothing) {
            pending.earlier_parts.extend_from_slice(&part.results);
            self.unfinished.insert(id.connection, pending);
            return Ok(());
        }

        let mut session = self.sessions.remove(&id.connection).expect("the connection is open");
        let found = self.finished(&mut session, &mut pending, reply, causes);
        session.is_killed = false;
        if session.open.is_none() || session.is_in_doubt {
            self.law.forget(id.connection);
        }
        self.rivals.answered(
            id.connection,
            causes.answered_ns,
            session.open.is_some() || session.is_in_doubt,
        );
        self.sessions.insert(id.connection, session);
        found.map_err(|why| format!("{:?}: {why}", pending.command.request()))
    }

    fn needs_space(&self, id: RequestId) -> bool {
        let pending = self.history.pending.get(&id);
        pending.is_some_and(|it| errors::may_propose(&self.sessions[&id.connection], &it.command))
    }

    fn time_passed(&mut self, now_ns: u64, calm_ns: u64) -> Result<(), String> {
        self.rivals.time_passed(now_ns, calm_ns > 0);
        self.silent.check(now_ns, |slot| self.reasons.locks.has_any(slot))?;
        self.check_unclaimed_locks(calm_ns)?;
        self.check_waiters(calm_ns)
    }

    fn fell_silent(&mut self, slot: Slot) {
        self.silent.fell_silent(slot);
        self.reasons.locks.fell_silent(slot);
    }

    fn died(&mut self, slot: Slot, _epoch: BootEpoch) {
        self.reasons.applied[slot.at()] = Index::ZERO;
    }

    fn closed(&mut self, connection: u64) {
        self.connections.remove(&connection);
        self.law.forget(connection);
        self.law.closed(connection).expect("a transaction without a commit breaks no rule here");
        self.rivals.closed(connection);
        self.sessions.remove(&connection);
        self.commands.remove(&connection);
        self.unfinished.remove(&connection);
    }

    fn committed(&mut self, term: Term, commits: &[Commit], reference: &Reference) -> Result<(), String> {
        self.silent.committed(term);
        self.reasons.follow(commits, reference);
        self.history.follow(commits, reference.store())?;
        self.entries.resize(self.history.states.len(), reference.index());
        self.follow_definitions(reference.store());
        Ok(())
    }

    fn shown(&self) -> Option<(Room, Index)> {
        Some((Room::Store, *self.entries.get(self.acknowledged)?))
    }
}
