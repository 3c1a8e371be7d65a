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
//! - Wake-ups, time-outs, expiries and aborts of watched transactions happen when they are due, and only then.
//! - After each entry, the log has produced the same keys as the commands that it commits.
//!
//! A node that is short of memory drops the rest of a large answer, and closes the connection. Its random choices are
//! then unknown, so the checks end there. That is rare, and needs a tight budget.

mod blocking;
mod draw;
mod expiry;
mod history;
mod session;
#[cfg(test)]
mod tests;
mod watches;

use super::{Causes, Commit, CopyCount, Model, RequestId};
use crate::plan::{LoadPlan, Plan};
use blocking::{BlockedClients, BlockingCommand};
use draw::Generator;
use expiry::ExpiryCheck;
use history::History;
use plait_base::budget::Reading;
use plait_base::{BootEpoch, Budget, Draws, Slot, Term};
use plait_replica::cache::batch::Batch;
use plait_replica::cache::{BatchId, CommandRun, CommandScope, DATABASES, Door, JournalEntry};
use plait_replica::cache::{KeysPosition, Keyspace, Pipeline, Role, Standalone};
use plait_replica::reference::{Reference, RoomVerdict};
use plait_replica::{Refusal, Reply, Request};
use plait_wire::resp::Answer;
use session::{CacheSession, Execution, RunContext};
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;
use watches::{Abort, KeyChanges};

/// The databases that acknowledge a write before its commit, in [`plait_replica::CacheMode::Checked`].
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
    changes: KeyChanges,
    blocked: [BlockedClients; 3],
    expiry: ExpiryCheck,
    /// The number of keys that each node has removed since its last command.
    removals: [i64; 3],
    copy_counts: Vec<CopyCount>,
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
    context: RunContext,
    /// The batch that commits the keys after the command; `None` if the answer need not wait for any.
    batch: Option<BatchId>,
    /// The batch with its own changes, if it has made any.
    written: Option<BatchId>,
    is_quorum_write: bool,
    /// True if it was refused although the keys were within their bounds.
    needs_shortage: bool,
}

fn may_write(words: &Words) -> bool {
    words[0] == b"exec" || session::may_write(&words[0])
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
            changes: KeyChanges::default(),
            blocked: Default::default(),
            expiry: ExpiryCheck::default(),
            removals: [0; 3],
            copy_counts: Vec::new(),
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
        self.changes.add(position, vec![(Some((db, key.to_vec())), Abort::Required)]);
        self.history.change(position, keys)
    }

    fn context_of(&mut self, slot: Slot, run: &CommandRun, name: &[u8]) -> RunContext {
        let session = self.sessions.get(&run.client).filter(|_| name == b"exec");
        let watched = session.into_iter().flat_map(|session| &session.watched);
        RunContext {
            abort: watched
                .map(|key| self.changes.abort_for(key, run, &self.history))
                .max()
                .unwrap_or_default(),
            changes: self.changes.count(),
            removals: std::mem::take(&mut self.removals[slot.at()]),
        }
    }

    /// Checks that a command blocks or wakes when it must. `before` are the keys that it has found.
    fn follow_blocking(&mut self, slot: Slot, checked: &CheckedRun, before: &Keyspace) -> Result<(), String> {
        let CheckedRun { run, words, answer, session_before, .. } = checked;
        let blocked = &mut self.blocked[slot.at()];
        let has_blocked = run.answer.is_empty();

        match &run.woken_by {
            Some(_) if has_blocked => {}
            Some(_) if session::is_refusal(answer) => blocked.remove(run.client),
            Some(key) => blocked.wake(run, key, before)?,
            None => {
                blocked.check_woken()?;
                match BlockingCommand::parse(words, session_before.db, before) {
                    Some(command) if has_blocked => blocked.block(run.client, command, before, run.time),
                    Some(_) if *answer == Answer::Nil => {
                        return Err(format!("{} has not waited", describe(words)));
                    }
                    None if has_blocked => return Err(format!("{} has no answer", describe(words))),
                    _ => {}
                }
            }
        }

        blocked.find_due(&self.history.keys_at(run.position), run.time);
        Ok(())
    }

    fn follow_run(&mut self, slot: Slot, mut run: CommandRun) -> Result<CheckedRun, String> {
        let words: Words = run.command.take_next().expect("it is a command").iter().map(Vec::from).collect();
        // A blocked command gets nil, unless it runs again.
        let answer = Answer::read(&mut &run.answer[..]).map_err(|error| error.0)?.unwrap_or(Answer::Nil);
        self.history.check_time(&run)?;
        self.generator.now_ms = run.time;

        let before = self.history.keys_at(run.position);
        let context = self.context_of(slot, &run, &words[0]);
        let session = self.sessions.entry(run.client).or_default();
        let session_before = session.clone();
        let mut execution = Execution::new(&mut self.standalone, session, before.clone(), &run, context);
        execution.check(&words, &answer)?;

        let Execution { keys, changes, was_refused, uses_async, .. } = execution;
        let is_quorum_write = is_quorum_write(&before, &keys);
        let is_write = (0..DATABASES).any(|db| before.db(db).changed != keys.db(db).changed);
        self.history.change(run.position, keys)?;
        self.changes.add(run.position, changes);

        let written = self.history.last_change(run.position).filter(|_| is_write && may_write(&words));
        let batch = self.history.last_change(run.position).filter(|_| is_quorum_write || !uses_async);
        let is_forced =
            was_refused && String::from_utf8_lossy(&run.answer).contains(plait_base::rare::REFUSAL);
        let needs_shortage = was_refused && !is_forced && !self.may_be_full(&before);

        let checked = CheckedRun {
            run,
            words,
            answer,
            session_before,
            context,
            batch,
            written,
            is_quorum_write,
            needs_shortage,
        };
        self.follow_blocking(slot, &checked, &before)?;
        Ok(checked)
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
        Execution::new(&mut self.standalone, &mut session_before, committed, &run, checked.context)
            .check(&words, &answer)
            .map_err(|why| format!("an answer shows a change that is not committed: {why}"))
    }
}

impl CacheConnection {
    /// Checks the number of followers with which `WAIT` is answered. Returns its claim about the last write, if any.
    fn check_wait(
        &self,
        words: &Words,
        followers: i64,
        history: &History,
        causes: Causes,
    ) -> Result<Option<CopyCount>, String> {
        let wanted: i64 = blocking::number(&words[1]).expect("it was drawn");
        let timeout_ms = blocking::number(&words[2]).expect("it was drawn");
        if !(0..=2).contains(&followers) || followers < wanted && !causes.has_waited(timeout_ms) {
            return Err(format!("{} gets {followers} before its time-out", describe(words)));
        }

        let had_time = Duration::from_millis(timeout_ms) > blocking::REPLICATION_MAX;
        if followers < wanted && had_time && !causes.peer_fault {
            return Err(format!("no fault explains that WAIT counts only {followers} followers"));
        }

        let Some(batch) = self.last_write.filter(|_| followers > 0) else { return Ok(None) };
        match history.commit_of(batch) {
            Some(((term, _), index)) => Ok(Some(CopyCount { index, term, followers: followers as usize })),
            None => Err(format!("WAIT counts {followers} followers, but the last write is not committed")),
        }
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

    fn cache_ran(&mut self, slot: Slot, id: Option<RequestId>, entry: JournalEntry) -> Result<(), String> {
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
                let checked = self.follow_run(slot, run)?;
                let connection = id.and_then(|id| self.connections.get_mut(&id.connection));
                connection.map_or(Ok(()), |connection| connection.add(checked))
            }
            JournalEntry::Round { at, role, position, time } => {
                if let (Role::Primary, Some((term, _))) = (role, position.next) {
                    self.expiry.begin_round(term, at, time, self.history.logged_time(position))?;
                }
                let keys = self.history.keys_at(position);
                self.blocked[slot.at()].begin_round(at, position, &keys)?;
                self.blocked[slot.at()].find_due(&keys, time);
                Ok(())
            }
            JournalEntry::Unblocked { client } => self.blocked[slot.at()].time_out(client),
            JournalEntry::Closed { client } => {
                self.blocked[slot.at()].remove(client);
                Ok(())
            }
            JournalEntry::Removed { position, time, db, key } => {
                self.follow_removal(position, time, db, &key)?;
                self.removals[slot.at()] += 1;
                self.blocked[slot.at()].key_removed(&self.history.keys_at(position), time);
                Ok(())
            }
        }
    }

    fn time_passed(&mut self, _now_ns: u64, calm_ns: u64) -> Result<(), String> {
        if self.has_lost_track {
            return Ok(());
        }

        let calm = Duration::from_nanos(calm_ns);
        self.blocked.iter_mut().try_for_each(|blocked| blocked.time_passed(calm))?;
        self.expiry.time_passed(calm, &self.history.committed_keys(self.history.last_commit()))
    }

    fn died(&mut self, slot: Slot, _epoch: BootEpoch) {
        self.blocked[slot.at()] = BlockedClients::default();
    }

    fn take_copy_counts(&mut self) -> Vec<CopyCount> {
        std::mem::take(&mut self.copy_counts)
    }

    fn needs_peers(&self, id: RequestId) -> bool {
        let is_wait = |checked: &CheckedRun| &checked.words[0][..] == b"wait";
        self.connections.get(&id.connection).is_some_and(|it| it.ran.iter().any(is_wait))
    }

    fn answered(&mut self, id: RequestId, reply: &Reply, causes: Causes) -> Result<(), String> {
        let connection = self.connections.get_mut(&id.connection).expect("it has sent a request");
        let mut ran = std::mem::take(&mut connection.ran);
        let has_lost_session = std::mem::take(&mut connection.has_lost_session);
        if has_lost_session && !causes.outage && !causes.low_memory {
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
                    let count = connection.check_wait(&checked.words, *followers, &self.history, causes)?;
                    self.copy_counts.extend(count);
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

        self.history.term = term;
        for commit in commits.iter().filter(|it| matches!(it.op.verdict, RoomVerdict::Cache)) {
            let batch = Batch::decode(&commit.op.op).expect("the reference has applied it");
            self.history.commit(term, reference.index(), &batch);
        }

        let expected = self.history.committed_keys(self.history.last_commit());
        match expected.difference(reference.cache().keyspace()) {
            Some(difference) => Err(format!("the commands and the log give different keys: {difference}")),
            None => Ok(()),
        }
    }
}
