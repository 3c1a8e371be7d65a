//! The workload `cache-model`: arbitrary commands of the cache, on the primary and on replicas.
//!
//! The sequential specification of a single command is the product's own code, on a [`Standalone`] cache without a log.
//! So this model can't find a command that is wrong on one node too. Connections, transactions, scripts and commits are
//! modelled here, with copies of the keys in place of effects and undo.
//!
//! The nodes' journals give the order and the times of the commands, so no search is needed. The checks are:
//! - A node runs the commands that were sent, and sees all that was committed when they arrived.
//! - Each answer is that of the specification. A refusal changes nothing, and has a cause.
//! - Outside the `async` databases, an answer acknowledges and shows only committed changes.
//! - After each entry, the log has produced the same keys as the commands that it commits.
//!
//! A node that is short of memory drops the rest of a large answer, and closes the connection. Its random choices are
//! then unknown, so the checks end there. That is rare, and needs a tight budget.

mod draw;
mod history;
mod session;
#[cfg(test)]
mod tests;

use super::{Causes, Commit, Model, RequestId};
use crate::plan::{LoadPlan, Plan};
use draw::Generator;
use history::History;
use plait_base::budget::Reading;
use plait_base::{Budget, Draws, Term};
use plait_replica::cache::batch::Batch;
use plait_replica::cache::{BatchId, CommandRun, CommandScope, DATABASES, Door, JournalEntry};
use plait_replica::cache::{KeysPosition, Keyspace, Pipeline, Standalone};
use plait_replica::reference::{Reference, RoomVerdict};
use plait_replica::{Refusal, Reply, Request};
use plait_wire::resp::Answer;
use session::{CacheSession, Execution};
use std::collections::{BTreeMap, VecDeque};

/// The databases that acknowledge a write before its commit, by default.
const ASYNC_DATABASES: [usize; 2] = [1, 2];
/// The memory that a cache without keys counts as used.
const EMPTY_BYTES: u64 = 1 << 20;

/// A command's name in lower case, and its arguments.
type Words = Vec<Vec<u8>>;

fn pipeline(commands: &[Words]) -> Pipeline {
    let slices: Vec<Vec<&[u8]>> = commands.iter().map(|it| it.iter().map(Vec::as_slice).collect()).collect();
    Pipeline::of_many(&slices)
}

fn describe(words: &Words) -> String {
    let short = |word: &Vec<u8>| word[..word.len().min(24)].escape_ascii().to_string();
    format!("`{}`", words.iter().map(short).collect::<Vec<_>>().join(" "))
}

pub(super) struct CacheModel {
    generator: Generator,
    standalone: Standalone,
    history: History,
    /// By the nodes' numbers for their clients. A transaction can end after its connection.
    sessions: BTreeMap<u64, CacheSession>,
    connections: BTreeMap<u64, CacheConnection>,
    budget: Budget,
    /// True after a command whose answer was dropped for its size.
    has_lost_track: bool,
}

#[derive(Default)]
struct CacheConnection {
    is_on_replica: bool,
    /// Drawn commands for later requests.
    unsent: VecDeque<Words>,
    /// The commands of the present request that have not run, and those that have.
    waiting: VecDeque<Words>,
    ran: Vec<CheckedRun>,
    /// The last commit before the present request arrived.
    oldest_allowed: BatchId,
    /// True if the node has a session for it, and no command has given a reason to close that.
    must_stay_open: bool,
    has_lost_session: bool,
    /// The batch with its last answered write.
    last_write: Option<BatchId>,
}

/// A command whose answer was right for the keys that it saw.
struct CheckedRun {
    run: CommandRun,
    words: Words,
    answer: Answer,
    session_before: CacheSession,
    /// The batch that commits the keys after the command; `None` if the answer need not wait for any.
    batch: Option<BatchId>,
    /// The batch with its own changes, if it has made any.
    written: Option<BatchId>,
    is_quorum_write: bool,
    /// True if it was refused although the keys were within their bounds.
    needs_shortage: bool,
}

fn is_quorum_write(before: &Keyspace, after: &Keyspace) -> bool {
    let mut databases = (0..DATABASES).filter(|db| !ASYNC_DATABASES.contains(db));
    databases.any(|db| before.db(db).changed != after.db(db).changed)
        || before.settings(b"").ne(after.settings(b""))
}

impl CacheModel {
    pub fn new(plan: &Plan, load: &LoadPlan) -> CacheModel {
        let budget = |bytes| Budget::new(bytes, 0, || Reading { allocated: 0, footprint: 0 });
        CacheModel {
            generator: Generator::new(plan.seed, load.keys),
            standalone: Standalone::default(),
            history: History::new(),
            sessions: BTreeMap::new(),
            connections: BTreeMap::new(),
            budget: plan.limits.budget_bytes.map(budget).unwrap_or_default(),
            has_lost_track: false,
        }
    }

    /// Returns whether the keys may exceed `maxmemory` or their share. A node's estimate may be twice the model's.
    fn may_be_full(&self, keys: &Keyspace) -> bool {
        let setting =
            keys.setting(b"config:maxmemory").and_then(|text| str::from_utf8(text).ok()?.parse().ok());
        let maxmemory = setting.filter(|bytes| *bytes > 0).unwrap_or(u64::MAX);
        EMPTY_BYTES + 2 * keys.bytes_with_settings() as u64 > maxmemory.min(self.budget.cache_bytes_max())
    }

    fn is_truncated(&self, mut answer: &[u8]) -> bool {
        answer.len() as u64 > self.budget.modest_bytes() && matches!(Answer::read(&mut answer), Ok(None))
    }

    fn follow_removal(
        &mut self,
        position: KeysPosition,
        time: u64,
        db: usize,
        key: &[u8],
    ) -> Result<(), String> {
        let mut keys = self.history.keys_at(position);
        let may_evict = |expires: u64| match keys.setting(b"config:maxmemory-policy") {
            Some(policy) if policy.starts_with(b"allkeys") => true,
            Some(policy) if policy.starts_with(b"volatile") => expires != 0,
            _ => false,
        };
        let entry = keys.db(db).get(key);
        if !entry.is_some_and(|it| it.has_expired(time) || may_evict(it.expires) && self.may_be_full(&keys)) {
            return Err(format!("'{}' of database {db} was removed without a reason", key.escape_ascii()));
        }

        let scope = CommandScope { door: Door::Primary, db, time, woken_by: None };
        session::run_alone(&mut self.standalone, &mut keys, &scope, &[b"del".to_vec(), key.to_vec()]);
        self.history.change(position, keys)
    }

    fn follow_run(&mut self, mut run: CommandRun) -> Result<CheckedRun, String> {
        let words: Words = run.command.take_next().expect("it is a command").iter().map(Vec::from).collect();
        // A blocked command gets nil, unless it runs again.
        let answer = Answer::read(&mut &run.answer[..]).map_err(|error| error.0)?.unwrap_or(Answer::Nil);
        self.history.check_time(&run)?;
        self.generator.now_ms = run.time;

        let before = self.history.keys_at(run.position);
        let session = self.sessions.entry(run.client).or_default();
        let session_before = session.clone();
        let mut execution = Execution::new(&mut self.standalone, session, before.clone(), &run);
        execution.check(&words, &answer)?;

        let Execution { keys, was_refused, uses_async, .. } = execution;
        let is_quorum_write = is_quorum_write(&before, &keys);
        let is_write = (0..DATABASES).any(|db| before.db(db).changed != keys.db(db).changed);
        self.history.change(run.position, keys)?;

        let written =
            self.history.last_change(run.position).filter(|_| is_write && session::may_write(&words[0]));
        let batch = self.history.last_change(run.position).filter(|_| is_quorum_write || !uses_async);
        let needs_shortage = was_refused && !self.may_be_full(&before);
        Ok(CheckedRun { run, words, answer, session_before, batch, written, is_quorum_write, needs_shortage })
    }

    /// Checks that an answer may reach its client now.
    fn check_release(&mut self, checked: CheckedRun, causes: Causes) -> Result<(), String> {
        let CheckedRun { run, words, answer, mut session_before, .. } = checked;
        if checked.needs_shortage && !causes.low_memory && !causes.low_disk {
            return Err(format!("no shortage explains that {} gets {answer:?}", describe(&words)));
        }

        let Some(batch) = checked.batch.filter(|batch| !self.history.is_committed(*batch)) else {
            return Ok(());
        };
        if checked.is_quorum_write {
            return Err(format!("{} was acknowledged, but is not committed", describe(&words)));
        }

        // The uncommitted changes must make no difference to the answer.
        let committed = self.history.committed_keys(batch);
        session_before.allow_watched_changes();
        Execution::new(&mut self.standalone, &mut session_before, committed, &run)
            .check(&words, &answer)
            .map_err(|why| format!("an answer shows a change that is not committed: {why}"))
    }
}

impl CacheConnection {
    /// Checks the number of followers with which `WAIT` is answered.
    fn check_wait(&self, followers: i64, history: &History, causes: Causes) -> Result<(), String> {
        if followers < 2 && !causes.fault {
            return Err(format!("no fault explains that WAIT counts only {followers} followers"));
        }
        if followers > 0 && self.last_write.is_some_and(|batch| !history.is_committed(batch)) {
            return Err(format!("WAIT counts {followers} followers, but the last write is not committed"));
        }
        Ok(())
    }

    /// Assigns a command that has run to the present request.
    fn add(&mut self, checked: CheckedRun) -> Result<(), String> {
        let is_next = match checked.run.woken_by {
            Some(_) => self.ran.pop().is_some_and(|last| last.run.answer.is_empty()),
            None => self.waiting.pop_front().as_ref() == Some(&checked.words),
        };
        if !is_next {
            return Err(format!("{} has run out of turn", describe(&checked.words)));
        }

        let KeysPosition { applied, next, .. } = checked.run.position;
        let is_author = next.is_some_and(|(term, _)| term == self.oldest_allowed.0);
        if applied < self.oldest_allowed && !is_author {
            let command = describe(&checked.words);
            return Err(format!(
                "{command} has read batch {applied:?} after the commit of {:?}",
                self.oldest_allowed
            ));
        }

        // A node closes the connection if it can't restore the state from before a refused transaction.
        let is_rolled_back = checked.words[0] == b"exec" && session::is_refusal(&checked.answer);
        if is_rolled_back || checked.words[0] == b"quit" {
            self.must_stay_open = false;
        }
        self.ran.push(checked);
        Ok(())
    }
}

impl Model for CacheModel {
    fn needs_primary(&self) -> bool {
        true
    }

    fn request(&mut self, id: RequestId, draws: &mut Draws) -> Option<Request> {
        let new = || CacheConnection { is_on_replica: draws.chance(150), ..CacheConnection::default() };
        let connection = self.connections.entry(id.connection).or_insert_with(new);
        if id.number > 60 || draws.chance(if connection.is_on_replica { 150 } else { 30 }) {
            return None;
        }

        let door = if connection.is_on_replica { Door::Replica } else { Door::Primary };
        let count = *draws.pick(&[1, 1, 1, 2, 3, 6]);
        while connection.unsent.len() < count {
            connection.unsent.extend(self.generator.sequence(door, draws));
        }

        connection.waiting = connection.unsent.drain(..count).collect();
        Some(Request::Cache { door, commands: pipeline(connection.waiting.make_contiguous()) })
    }

    fn arrived(&mut self, id: RequestId) {
        let connection = self.connections.get_mut(&id.connection).expect("it has sent a request");
        connection.oldest_allowed = self.history.last_commit();
    }

    fn doubt(&self) -> Option<&'static str> {
        self.has_lost_track
            .then_some("the cache's model has stopped at an answer that a node cut off for want of memory")
    }

    fn cache_ran(&mut self, id: Option<RequestId>, entry: JournalEntry) -> Result<(), String> {
        match entry {
            _ if self.has_lost_track => Ok(()),
            JournalEntry::Ran(run) if self.is_truncated(&run.answer) => {
                self.has_lost_track = true;
                Ok(())
            }
            JournalEntry::Opened { client } => {
                self.sessions.remove(&client);
                if let Some(connection) = id.and_then(|id| self.connections.get_mut(&id.connection)) {
                    connection.has_lost_session |= connection.must_stay_open;
                    connection.must_stay_open = true;
                    connection.last_write = None;
                }
                Ok(())
            }
            JournalEntry::Ran(run) => {
                let checked = self.follow_run(run)?;
                let connection = id.and_then(|id| self.connections.get_mut(&id.connection));
                connection.map_or(Ok(()), |connection| connection.add(checked))
            }
            JournalEntry::Removed { position, time, db, key } => {
                self.follow_removal(position, time, db, &key)
            }
        }
    }

    fn answered(&mut self, id: RequestId, reply: &Reply, causes: Causes) -> Result<(), String> {
        let connection = self.connections.get_mut(&id.connection).expect("it has sent a request");
        let mut ran = std::mem::take(&mut connection.ran);
        if connection.has_lost_session && !causes.fault {
            return Err("no fault explains that the node has ended the session".to_owned());
        }

        let answers = match reply {
            Reply::Cache(_) if self.has_lost_track => return Ok(()),
            Reply::Cache(bytes) => Answer::all(bytes).map_err(|error| error.0)?,
            Reply::Refused(refusal) if ran.is_empty() || matches!(refusal, Refusal::Unknown { .. }) => {
                *connection = CacheConnection { is_on_replica: true, ..CacheConnection::default() };
                return Ok(());
            }
            _ => return Err(format!("{} commands have run, but the reply is {reply:?}", ran.len())),
        };

        if let Some(words) =
            connection.waiting.front().filter(|_| connection.must_stay_open || ran.is_empty())
        {
            return Err(format!("{} has not run", describe(words)));
        }

        for (checked, answer) in ran.iter_mut().zip(&answers) {
            match (&checked.words[0][..], answer) {
                (b"wait", Answer::Integer(followers)) => {
                    connection.check_wait(*followers, &self.history, causes)?;
                    checked.answer = answer.clone();
                }
                (b"reset", _) => connection.last_write = None,
                _ => connection.last_write = checked.written.or(connection.last_write),
            }
        }

        if answers.iter().ne(ran.iter().map(|it| &it.answer)) {
            return Err(format!("{reply:?} does not have the answers of the commands that have run"));
        }
        ran.into_iter().try_for_each(|checked| self.check_release(checked, causes))
    }

    fn closed(&mut self, connection: u64) {
        self.connections.remove(&connection);
    }

    fn committed(&mut self, term: Term, commits: &[Commit], reference: &Reference) -> Result<(), String> {
        if self.has_lost_track {
            return Ok(());
        }

        for commit in commits.iter().filter(|it| matches!(it.op.verdict, RoomVerdict::Cache)) {
            self.history.commit(term, &Batch::decode(&commit.op.op).expect("the reference has applied it"));
        }

        let expected = self.history.committed_keys(self.history.last_commit());
        match expected.difference(reference.cache().keyspace()) {
            Some(difference) => Err(format!("the commands and the log give different keys: {difference}")),
            None => Ok(()),
        }
    }
}
