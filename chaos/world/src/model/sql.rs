//! The workload `sql-model`: arbitrary statements and transaction control on two small tables, with DDL beside them.
//!
//! This file checks each answer. `rows` says what a statement does, `transaction` what it may see, `session` what a
//! command does to its session, and `history` checks each commit.

mod draw;
mod history;
mod rows;
mod session;
mod text;
mod transaction;

use super::{Causes, Commit, Model, RequestId};
use crate::plan::{LimitsPlan, LoadPlan, Plan};
use draw::Generator;
use history::{History, Pending};
use plait_base::{Draws, ProposalId, Term};
use plait_replica::reference::Reference;
use plait_replica::{Reply, Request};
use plait_sql::Error;
use rows::{Answer, CHECK_FAILED, DUPLICATE_KEY, Statement, TABLES};
use session::{Command, SessionState};
use std::collections::BTreeMap;
use transaction::{Executed, Transaction};

/// The error after which the whole transaction is rolled back.
const DEADLOCK: u16 = 1213;
const REQUESTS_MAX: u32 = 40;
const CLOSE_PER_MILLE: u64 = 30;

pub struct SqlModel {
    generator: Generator,
    limits: LimitsPlan,
    history: History,
    /// The newest state that any client knows to be committed.
    acknowledged: usize,
    /// The state and the last command of each connection.
    sessions: BTreeMap<u64, SessionState>,
    commands: BTreeMap<u64, Command>,
    /// The commits with an unknown outcome that no client has asked about yet.
    unresolved: Vec<ProposalId>,
}

impl SqlModel {
    pub fn new(plan: &Plan, load: &LoadPlan) -> SqlModel {
        SqlModel {
            generator: Generator::new(plan.seed, load.keys),
            limits: plan.limits.clone(),
            history: History::new(),
            acknowledged: 0,
            sessions: BTreeMap::new(),
            commands: BTreeMap::new(),
            unresolved: Vec::new(),
        }
    }

    /// Checks an answer that depends on the rows, and adds the statement to the open transaction.
    fn check_answer(
        &self,
        session: &mut SessionState,
        pending: &Pending,
        statement: &Statement,
        answer: Answer,
    ) -> Result<(), String> {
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

        match &mut session.open {
            Some(open) if !has_failed => *open = longer,
            None if !executions.iter().any(|it| it.changes_nothing()) => {
                return Err("it is acknowledged, but has not committed".to_owned());
            }
            _ => {}
        }
        Ok(())
    }

    fn succeeded(
        &mut self,
        session: &mut SessionState,
        pending: &Pending,
        reply: &plait_sql::Reply,
    ) -> Result<(), String> {
        if let Some(code) = session.refusal(&pending.command) {
            return Err(format!("it succeeds, but must get error {code}"));
        }

        let has_writes = |it: &Transaction| {
            !it.final_executions(&self.history.states).iter().any(|it| it.changes_nothing())
        };
        match &pending.command {
            Command::Run(statement, _) => {
                self.check_answer(session, pending, statement, text::answer(&reply.results)?)?
            }
            Command::Prepare(statement) => {
                let prepared = reply.prepared.as_ref().ok_or("the statement has got no number")?;
                session.prepared.push((prepared.number, statement.clone()));
            }
            Command::Resolve(id) => self.check_outcome(*id, &text::answer(&reply.results)?)?,
            Command::Truncate(_) if !pending.has_changed_definition => {
                return Err("it is acknowledged, but has not committed".to_owned());
            }
            _ if pending.uncommitted.as_ref().is_some_and(has_writes) => {
                return Err("it is acknowledged, but the transaction has not committed".to_owned());
            }
            _ => {}
        }

        session.follow(&pending.command, pending.oldest);
        self.acknowledged = self.acknowledged.max(pending.committed_as.unwrap_or_default());

        let found = (reply.in_transaction, reply.autocommit);
        let expected = (session.open.is_some(), session.autocommit);
        if found != expected {
            return Err(format!(
                "the flags for an open transaction and for autocommit are {found:?}, and not {expected:?}"
            ));
        }
        Ok(())
    }

    /// Checks the answer to [`Command::Resolve`]. A node may always say that it does not know.
    fn check_outcome(&self, id: ProposalId, answer: &Answer) -> Result<(), String> {
        let verdict = self.history.verdicts.get(&id);
        let position = verdict.map(|is_done| if *is_done { 1 } else { 2 });
        let says = |position| *answer == Answer::Rows(vec![vec![Some(position)]]);
        if says(0) || position.is_some_and(says) {
            return Ok(());
        }
        Err(format!("the answer is {answer:?}, but in the log its success is {verdict:?}"))
    }

    fn failed(
        &self,
        session: &mut SessionState,
        pending: &Pending,
        error: &Error,
        causes: Causes,
    ) -> Result<(), String> {
        let code = error.code().0;
        if matches!(error, Error::After { .. }) {
            return Err(format!("it gets a result, and then this error: {error}"));
        }
        if session.refusal(&pending.command) == Some(code) {
            return Ok(());
        }
        if let (Command::Run(statement, _), DUPLICATE_KEY | CHECK_FAILED) = (&pending.command, code) {
            return self.check_answer(session, pending, statement, Answer::Error(code));
        }

        // The other commands may fail after their implicit commit.
        let only_commits =
            matches!(pending.command, Command::Run(..) | Command::Commit | Command::Autocommit(_));
        if pending.has_changed_definition || only_commits && pending.committed_as.is_some() {
            return Err(format!("it has committed, but is refused: {error}"));
        }
        let oldest = session.open.as_ref().and_then(|it| it.oldest).unwrap_or(pending.oldest);
        if !self.has_cause(error, oldest, causes) {
            return Err(format!("nothing explains error {code}: {error}"));
        }

        match pending.command {
            Command::Run(..) if code == DEADLOCK => session.open = None,
            Command::Run(..) => {}
            Command::Commit => session.open = None,
            _ => session.is_in_doubt = true,
        }
        Ok(())
    }

    /// `oldest` is the oldest state that the transaction may have read.
    fn has_cause(&self, error: &Error, oldest: usize, causes: Causes) -> bool {
        match error {
            Error::Conflict { .. } | Error::NewerRow { .. } | Error::SchemaChanged { .. } => {
                self.history.newest() > oldest
            }
            // These depend on the locks and the commits of other workloads too.
            Error::Deadlock | Error::TooOld { .. } => true,
            Error::NotPrimary { .. } | Error::TimedOut { .. } => causes.fault,
            Error::Busy { .. } => self.limits.proposals_max.is_some(),
            Error::TooLarge { got, .. } => self.limits.writeset_bytes_max.is_some_and(|max| *got > max),
            Error::Sql { code: 1038 | 1041 | 1105 | 1317, .. } => causes.low_memory,
            Error::Sql { code: 1114, .. } => causes.low_memory || causes.low_disk,
            _ => false,
        }
    }
}

impl Model for SqlModel {
    fn set_up(&self) -> Vec<String> {
        (0..TABLES).map(text::create_table).collect()
    }

    fn request(&mut self, id: RequestId, draws: &mut Draws) -> Option<Request> {
        if id.number > REQUESTS_MAX || draws.chance(CLOSE_PER_MILLE) {
            return None;
        }

        let session = self.sessions.entry(id.connection).or_default();
        let command = match self.unresolved.pop_if(|_| id.number == 1) {
            Some(commit) => Command::Resolve(commit),
            None => self.generator.command(session, draws),
        };
        let request = command.request();
        self.commands.insert(id.connection, command);
        Some(Request::Store(request))
    }

    fn arrived(&mut self, id: RequestId) {
        let command = self.commands.remove(&id.connection).expect("it was sent");
        let session = self.sessions.get_mut(&id.connection).expect("the connection is open");
        let oldest = self.acknowledged;
        session.begin_implicitly(&command);

        let uncommitted = match (&command, &mut session.open) {
            (Command::Run(statement, _), None) => {
                let executed =
                    Executed { statement: statement.clone(), answer: None, oldest, newest: usize::MAX };
                Some(Transaction::new(session.mode).with(executed))
            }
            (Command::Run(..), Some(open)) => {
                open.oldest.get_or_insert(oldest);
                None
            }
            _ => session.open.clone().filter(|_| session.is_committed_by(&command)),
        };
        let pending = Pending {
            command,
            oldest,
            uncommitted,
            committed_as: None,
            has_changed_definition: false,
            answers: Default::default(),
        };
        self.history.pending.insert(id, pending);
    }

    fn answered(&mut self, id: RequestId, reply: &Reply, causes: Causes) -> Result<(), String> {
        let reply = reply.clone().into_sql();
        if let Err(Error::Unknown { id: commit }) = reply {
            self.unresolved.push(commit);
            return Ok(());
        }

        let pending = self.history.pending.remove(&id).expect("it has arrived");
        let mut session = self.sessions.remove(&id.connection).expect("the connection is open");
        let found = match &reply {
            Ok(reply) => self.succeeded(&mut session, &pending, reply),
            Err(error) => self.failed(&mut session, &pending, error, causes),
        };
        self.sessions.insert(id.connection, session);
        found.map_err(|why| format!("{:?}: {why}", pending.command.request()))
    }

    fn closed(&mut self, connection: u64) {
        self.sessions.remove(&connection);
        self.commands.remove(&connection);
    }

    fn committed(&mut self, _term: Term, commits: &[Commit], reference: &Reference) -> Result<(), String> {
        self.history.follow(commits, reference.store())
    }
}
