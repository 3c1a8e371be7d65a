//! The session's side of lock functions (such as `GET_LOCK`), of `LOCK TABLES`, and of waiting for a log position.
//!
//! Not here: the locks' rows (`plait_store::named`), and the release of locks whose session or node is gone
//! (replica).

use crate::contention::reached::tables_to_lock;
use crate::contention::row_locks::Awaited;
use crate::session::Context;
use crate::session::action::Turn;
use crate::session::env::Env;
use crate::session::vars::Vars;
use crate::statement::Asking;
use plait_base::{Mono, Seqno};
use plait_store::named::{
    Lock, OF_TABLE, TABLE, claim_of, key_of, lock_of_reader, lock_of_table, lock_on_node, readers_of, table,
    table_on_node,
};
use plait_store::op::NamedLocks;
use plait_store::zoo::{self, Bug};
use plait_store::{Done, Error, LockMode, StepResult, Store, TableInfo, Txn, row};
use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::sync::Arc;
use std::time::Duration;

/// Maximum number of locks of one session, beyond which `GET_LOCK` takes no more.
const LOCKS_MAX: usize = 1024;
/// The duration used to represent an unlimited wait.
pub const WAIT_MAX: Duration = Duration::from_secs(366 * 24 * 3600);

/// The event that a session waits for while a table is locked, for the error of a time-out.
pub(crate) const UNLOCK: &str = "another session's UNLOCK TABLES";

/// The lock that `FLUSH TABLES WITH READ LOCK` takes beside those of all tables. No table's lock has this name.
pub const READ_LOCK: &str = "TABLE (all, for reading)";

/// The error for a write of the session that has [`READ_LOCK`].
pub(crate) fn has_read_lock() -> Error {
    crate::ddl::refuse(
        1223,
        "HY000",
        "Can't execute the query because you have a conflicting read lock".to_owned(),
    )
}

/// A call of a lock function; names are in lower case.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Ask {
    Get {
        name: String,
        wait: Duration,
    },
    Release {
        name: String,
    },
    ReleaseAll,
    IsFree {
        name: String,
    },
    IsUsed {
        name: String,
    },
    /// Takes the locks of all these tables at once, so two such statements never wait for each other in a cycle.
    LockTables {
        tables: Vec<(String, LockMode)>,
        wait: Duration,
        /// Passes over a table that is gone. A statement that locks its own tables may no longer need that one.
        if_exists: bool,
        /// The tables as `LOCK TABLES` names them. Empty if a statement locks its own tables.
        aliases: Vec<Aliased>,
    },
    /// Takes the lock of a table that does not exist yet, so that nobody uses it before `CREATE TABLE … SELECT` has filled it.
    NewTable {
        table: String,
        wait: Duration,
    },
    /// Claims these locked tables for a change of a definition, so that it goes before the writes that wait for them.
    Claim {
        tables: Vec<String>,
    },
    /// Takes [`READ_LOCK`], and the locks of all tables that exist.
    ReadLock {
        wait: Duration,
    },
    /// Releases the locks of tables. Without `answers`, the statement goes on with another action.
    UnlockTables {
        answers: bool,
    },
    Sleep(Duration),
    /// Waits until this position is applied on this node.
    Upto {
        seqno: Seqno,
        wait: Duration,
    },
}

/// A table's name in the store, and the name by which statements must use it.
pub(crate) type Aliased = (String, String);

/// The named locks of one session.
#[derive(Debug, Default)]
pub(crate) struct Held {
    locks: BTreeMap<String, Hold>,
    /// The names of its statement's claims. Nothing depends on them, so it does not notice their loss.
    pub claims: BTreeSet<String>,
    /// Those of its last [`Ask::LockTables`].
    pub aliases: Vec<Aliased>,
    /// The published position at which the session was last found to have all these locks.
    checked_at: Cell<Option<Seqno>>,
}

#[derive(Debug)]
struct Hold {
    /// Number of times the session has taken the lock without releasing it.
    times: i64,
    row: Vec<u8>,
}

impl Held {
    pub fn is_empty(&self) -> bool {
        self.locks.is_empty()
    }

    pub fn has(&self, name: &str) -> bool {
        self.locks.contains_key(name)
    }

    /// True if the session holds locks of `LOCK TABLES`.
    pub fn has_tables(&self) -> bool {
        !self.has(READ_LOCK) && self.beginning_with(OF_TABLE).next().is_some()
    }

    /// How the session has locked a table.
    pub fn mode_of(&self, table: &str) -> Option<LockMode> {
        if self.has(&lock_of_table(table)) {
            return Some(LockMode::TableWrite);
        }
        self.beginning_with(&readers_of(table)).next().map(|_| LockMode::TableRead)
    }

    /// The names with this beginning, in their order.
    fn beginning_with(&self, start: &str) -> impl Iterator<Item = &String> {
        let from = self.locks.range::<str, _>((Bound::Included(start), Bound::Unbounded));
        from.map(|(name, _)| name).take_while(move |name| name.starts_with(start))
    }

    /// The names of the locks of `GET_LOCK`. They sort before and after those of tables.
    fn of_functions(&self) -> impl Iterator<Item = &String> {
        let before = self.locks.keys().take_while(|name| name.as_str() < OF_TABLE);
        let after = self
            .locks
            .keys()
            .rev()
            .take_while(|name| name.as_str() > OF_TABLE && !name.starts_with(OF_TABLE));
        before.chain(after)
    }

    /// Leaves the locks of tables to the node, which releases all that no session has.
    pub fn forget_tables(&mut self) {
        self.locks.retain(|name, _| !name.starts_with(OF_TABLE));
    }

    /// The names of the locks of tables, or of all other locks.
    fn names(&self, of_tables: bool) -> Vec<String> {
        self.locks.keys().filter(|name| name.starts_with(OF_TABLE) == of_tables).cloned().collect()
    }

    fn check_room(&self, more: usize) -> Result<(), Error> {
        let (got, max) = ((self.locks.len() + more) as u64, LOCKS_MAX as u64);
        if got > max {
            return Err(Error::TooLarge { what: "the number of a session's locks", got, max });
        }
        Ok(())
    }

    /// Returns an error if this session has lost one of its locks, because the cluster has released it.
    pub fn lost(&self, store: &Store) -> Option<Error> {
        if self.locks.is_empty() || zoo::on(Bug::LockNotFenced) {
            return None;
        }

        let is_unchanged = self.checked_at.get().is_some_and(|at| store.named_locks_stand_since(at));
        if !is_unchanged
            && let Some((name, _)) =
                self.locks.iter().find(|(name, hold)| store.named_lock_row(name) != Some(&hold.row[..]))
        {
            return Some(Error::LockLost { name: name.clone() });
        }
        self.checked_at.set(Some(store.applied()));
        None
    }

    /// The locks on which a change of a definition depends. Fails if the session has lost one.
    pub fn of_definition(&self, store: &Store) -> Result<NamedLocks, Error> {
        let names = self.locks.keys().filter(|_| store.acts_as_one_server()).cloned().collect();
        self.lost(store).map_or(Ok(NamedLocks { names, held_at: store.applied() }), Err)
    }

    /// Makes the commit of `txn` depend on the session's locks. If it has lost any of them, the commit fails.
    pub fn stand_behind(&self, txn: &mut Txn, store: &Store) -> Result<(), Error> {
        if self.locks.is_empty() || !txn.takes_part() || zoo::on(Bug::LockNotFenced) {
            return Ok(());
        }
        if self.has(READ_LOCK) && txn.has_writes() {
            return Err(has_read_lock());
        }
        if let Some(lost) = self.lost(store) {
            return Err(lost);
        }

        // The cluster releases the locks of tables in the order of their names, so the first one stands for all.
        let mut names =
            Vec::from_iter(self.of_functions().chain(self.beginning_with(OF_TABLE).take(1)).cloned());
        // The log lets a write to a locked table pass only if it names that table's lock.
        if self.has_tables() {
            for table in txn.table_names() {
                names.extend(Some(lock_of_table(table)).filter(|name| self.has(name)));
                names.extend(self.beginning_with(&readers_of(table)).cloned());
            }
        }
        names.iter().for_each(|name| txn.insist(store, name));
        Ok(())
    }
}

/// A call of a lock function, with the statement that contains it.
pub(crate) struct Named {
    ask: Ask,
    /// `None` for `LOCK TABLES` and `UNLOCK TABLES`.
    statement: Option<Asking>,
    deadline: Option<Mono>,
    found: Found,
}

/// The result of a lock function. It is reported only after the function's writes are committed.
enum Found {
    Nothing,
    /// The locks were free, and the session has taken them.
    Took(Vec<Lock>),
    /// The session already held the lock.
    Again,
    Gave(Vec<String>),
    /// The session released the lock once, but still holds it because it had taken the lock several times.
    Less,
    Answer(Option<i64>),
}

impl Named {
    /// Under Galera's rules, each node has its own locks.
    pub fn new(mut ask: Ask, statement: Asking, vars: &Vars, ctx: &Context<'_>) -> Named {
        if let Ask::Get { name, .. } | Ask::Release { name } | Ask::IsFree { name } | Ask::IsUsed { name } =
            &mut ask
            && ctx.galera
        {
            *name = lock_on_node(name, vars.slot);
        }
        Named { statement: Some(statement), ..Named::of_tables(ask) }
    }

    pub fn of_tables(ask: Ask) -> Named {
        Named { ask, statement: None, deadline: None, found: Found::Nothing }
    }

    pub fn is_of_new_table(&self) -> bool {
        matches!(self.ask, Ask::NewTable { .. })
    }

    /// True for `GET_LOCK`.
    pub fn is_get(&self) -> bool {
        matches!(self.ask, Ask::Get { .. })
    }

    /// True for `GET_LOCK` and the functions that go with it.
    pub fn is_of_name(&self) -> bool {
        matches!(
            self.ask,
            Ask::Get { .. } | Ask::Release { .. } | Ask::ReleaseAll | Ask::IsFree { .. } | Ask::IsUsed { .. }
        )
    }

    /// How long `LOCK TABLES` waits.
    pub fn table_patience(&self) -> Option<Duration> {
        if let Ask::LockTables { wait, .. } = self.ask { Some(wait) } else { None }
    }

    /// What the call waits for, in the words of MySQL's process list.
    pub fn waiting_state(&self) -> &'static str {
        match self.ask {
            Ask::Sleep(_) => "User sleep",
            Ask::LockTables { .. } | Ask::NewTable { .. } | Ask::ReadLock { .. } => {
                "Waiting for table metadata lock"
            }
            Ask::Upto { .. } => "Waiting for GTID to be committed",
            _ => "User lock",
        }
    }

    pub fn restart(&mut self) {
        self.found = Found::Nothing;
    }

    pub fn run(&mut self, env: &mut Env<'_>) -> Turn {
        if *env.budget == 0 {
            return Turn::Yield;
        }
        *env.budget -= 1;
        self.try_run(env).unwrap_or_else(|error| Turn::Done(Err(error)))
    }

    fn try_run(&mut self, env: &mut Env<'_>) -> Result<Turn, Error> {
        if let Ask::Upto { seqno, wait } = &self.ask {
            return self.wait_upto(*seqno, *wait, env);
        }
        if let Ask::Sleep(wait) = self.ask {
            let deadline = *self.deadline.get_or_insert(env.ctx.now.mono + wait);
            self.found = Found::Answer(Some(0));
            let never = Awaited::Position(Seqno(u64::MAX));
            return Ok(if env.ctx.now.mono < deadline {
                Turn::Wait(deadline, never)
            } else {
                Turn::Done(Ok(()))
            });
        }
        env.statement()?;
        // After a conflict it runs again, and must not release what is another session's by then.
        if let Some(lost) = env.vars.locks.lost(env.store) {
            return Err(lost);
        }
        let me = Lock {
            name: String::new(),
            slot: env.local.slot(),
            epoch: env.ctx.epoch,
            session: env.ctx.connection,
            turn: env.store.applied(),
            connection: env.vars.connection(env.ctx),
        };
        let info = match (env.txn.table(env.store, TABLE), &self.ask) {
            (Ok(info), _) => info,
            (
                Err(Error::NoTable { .. }),
                Ask::Get { .. } | Ask::LockTables { .. } | Ask::NewTable { .. } | Ask::ReadLock { .. },
            ) => {
                return Ok(Turn::Create(table().into()));
            }
            // The table of locks does not exist, so no lock has ever been taken.
            (Err(Error::NoTable { .. }), ask) => {
                self.found = Found::Answer(match ask {
                    Ask::IsFree { .. } => Some(1),
                    Ask::ReleaseAll => Some(0),
                    _ => None,
                });
                return Ok(Turn::Done(Ok(())));
            }
            (Err(error), _) => return Err(error),
        };
        let mut look = |name: &str, lock| -> Result<Option<Lock>, Error> {
            let row = env.txn.get(env.store, &info, &key_of(name), lock)?;
            Ok(row.and_then(|row| Lock::read(&row)))
        };
        self.found = match &self.ask {
            Ask::IsFree { name } => Found::Answer(Some(i64::from(look(name, false)?.is_none()))),
            Ask::IsUsed { name } => Found::Answer(look(name, false)?.map(|lock| lock.connection)),
            Ask::Get { name, wait } => match look(name, true)? {
                None => take(env, &info, [name.clone()].into(), &me)?,
                Some(lock) if lock.is_of(&me) && env.vars.locks.has(name) => Found::Again,
                Some(_) => {
                    let now = env.ctx.now.mono;
                    let deadline = *self.deadline.get_or_insert(now + *wait);
                    if now < deadline && !zoo::on(Bug::GetLockDoesNotWait) {
                        return Ok(Turn::Wait(deadline, next_change(env.store)));
                    }
                    Found::Answer(Some(0))
                }
            },
            Ask::Release { name } => match look(name, true)? {
                None => Found::Answer(None),
                Some(lock) if !lock.is_of(&me) => Found::Answer(Some(0)),
                // A reset of the connection has left it to the node.
                Some(_) if !env.vars.locks.has(name) => Found::Answer(None),
                Some(_) if env.vars.locks.locks.get(name).is_some_and(|hold| hold.times > 1) => Found::Less,
                Some(_) => give_back(env, &info, vec![name.clone()])?,
            },
            Ask::ReleaseAll => give_back(env, &info, env.vars.locks.names(false))?,
            Ask::UnlockTables { .. } => give_back(env, &info, env.vars.locks.names(true))?,
            Ask::LockTables { tables, wait, if_exists, .. } => {
                match lock_tables(tables, *if_exists, &info, &me, env)? {
                    Some(found) => found,
                    None => return self.wait_for_tables(*wait, env),
                }
            }
            Ask::NewTable { table, .. } if env.store.table(table, env.store.applied()).is_some() => {
                Found::Answer(None)
            }
            Ask::NewTable { table, wait } => {
                if env.store.table_locks_against(table, LockMode::TableWrite).next().is_some() {
                    return self.wait_for_tables(*wait, env);
                }
                take(env, &info, [lock_of_table(table)].into(), &me)?
            }
            Ask::Claim { tables } => {
                take(env, &info, tables.iter().map(|table| claim_of(table, &me)).collect(), &me)?
            }
            Ask::ReadLock { wait } => {
                let tables = env.txn.tables(env.store);
                let tables =
                    tables.iter().filter(|table| !table.is_view()).map(|table| lock_of_table(table.name()));
                let names: BTreeSet<String> = tables.chain([READ_LOCK.to_owned()]).collect();
                if names.iter().any(|name| env.store.named_lock_row(name).is_some()) {
                    return self.wait_for_tables(*wait, env);
                }
                take(env, &info, names, &me)?
            }
            Ask::Upto { .. } | Ask::Sleep(_) => unreachable!("it touches no lock"),
        };
        Ok(Turn::Done(Ok(())))
    }

    fn wait_for_tables(&mut self, wait: Duration, env: &Env<'_>) -> Result<Turn, Error> {
        let now = env.ctx.now.mono;
        let deadline = *self.deadline.get_or_insert(now + wait);
        if now < deadline {
            return Ok(Turn::Wait(deadline, next_change(env.store)));
        }
        Err(Error::TimedOut { what: UNLOCK, waited_ms: wait.as_millis() as u64 })
    }

    /// `WSREP_SYNC_WAIT_UPTO_GTID`. It reads no table, so it needs no lease.
    fn wait_upto(&mut self, seqno: Seqno, wait: Duration, env: &Env<'_>) -> Result<Turn, Error> {
        if env.store.applied() >= seqno {
            self.found = Found::Answer(Some(1));
            return Ok(Turn::Done(Ok(())));
        }
        let now = env.ctx.now.mono;
        let deadline = *self.deadline.get_or_insert(now + wait);
        if now < deadline {
            return Ok(Turn::Wait(deadline, Awaited::Position(seqno)));
        }
        Err(Error::TimedOut { what: "the position of a GTID", waited_ms: wait.as_millis() as u64 })
    }

    /// Records and returns the result, after the call's writes were committed. Returns `None` if the
    /// statement's next action gives the result.
    pub fn finish(&mut self, vars: &mut Vars, ctx: &Context<'_>) -> Result<Option<StepResult>, Error> {
        vars.locks.checked_at.set(None);
        let held = &mut vars.locks.locks;
        let answer = match (std::mem::replace(&mut self.found, Found::Nothing), &self.ask) {
            (Found::Took(locks), Ask::Claim { .. }) => {
                vars.locks.claims.extend(locks.into_iter().map(|lock| lock.name));
                return Ok(None);
            }
            (Found::Took(locks), ask) => {
                match ask {
                    Ask::LockTables { aliases, .. } => vars.locks.aliases.clone_from(aliases),
                    Ask::NewTable { .. } => vars.locks.aliases.clear(),
                    _ => {}
                }
                for lock in locks {
                    let row = row::encode(&lock.values());
                    held.insert(lock.name, Hold { times: 1, row });
                }
                Some(1)
            }
            (Found::Again, Ask::Get { name, .. }) => {
                held.get_mut(name).expect("it was there a moment ago").times += 1;
                Some(1)
            }
            (Found::Less, Ask::Release { name }) => {
                held.get_mut(name).expect("it was there a moment ago").times -= 1;
                Some(1)
            }
            (Found::Gave(names), ask) => {
                let times: i64 =
                    names.iter().filter_map(|name| held.remove(name)).map(|hold| hold.times).sum();
                Some(if matches!(ask, Ask::ReleaseAll) { times } else { 1 })
            }
            (Found::Answer(answer), _) => answer,
            (Found::Nothing | Found::Again | Found::Less, _) => {
                unreachable!("it is run before it is finished")
            }
        };
        match &mut self.statement {
            Some(statement) => statement.answer(answer, vars, ctx).map(Some),
            None if matches!(self.ask, Ask::UnlockTables { answers: false } | Ask::NewTable { .. }) => {
                Ok(None)
            }
            None => Ok(Some(StepResult::Done(Done::default()))),
        }
    }
}

/// The next change of any lock that the session has not seen.
fn next_change(store: &Store) -> Awaited {
    let seen =
        if zoo::on(Bug::UnpublishedReleaseMissed) { store.named_locks_changed() } else { store.applied() };
    Awaited::Lock { seen }
}

/// Takes the locks of all these tables; `None` if the session must wait for one.
fn lock_tables(
    tables: &[(String, LockMode)],
    if_exists: bool,
    info: &Arc<TableInfo>,
    me: &Lock,
    env: &mut Env<'_>,
) -> Result<Option<Found>, Error> {
    let tables = names_to_lock(tables_to_lock(tables, if_exists, env)?, env);
    let name = |(_, table, mode): &(_, String, LockMode)| match mode {
        LockMode::TableRead => lock_of_reader(table, me),
        _ => lock_of_table(table),
    };
    let names: BTreeSet<String> = tables.iter().map(name).collect();

    let store = env.store;
    let has_rival = |(_, table, mode): &(_, String, LockMode)| {
        store.table_locks_against(table, *mode).chain(store.table_claims(table)).next().is_some()
    };
    if tables.iter().any(has_rival) || names.iter().any(|name| store.named_lock_row(name).is_some()) {
        return Ok(None);
    }

    for (table, name, mode) in &tables {
        env.txn.lock_table(store, info, *table, name, *mode);
    }
    take(env, info, names, me).map(Some)
}

fn take(
    env: &mut Env<'_>,
    info: &Arc<TableInfo>,
    names: BTreeSet<String>,
    me: &Lock,
) -> Result<Found, Error> {
    // Temporary tables need no locks.
    if names.is_empty() {
        return Ok(Found::Answer(Some(1)));
    }
    if !names.iter().any(|name| name.starts_with(OF_TABLE)) {
        env.vars.locks.check_room(names.len())?;
    }
    let locks: Vec<Lock> = names.into_iter().map(|name| Lock { name, ..me.clone() }).collect();
    for lock in &locks {
        env.txn.insert(env.store, info, key_of(&lock.name), &lock.values())?;
    }
    Ok(Found::Took(locks))
}

fn give_back(env: &mut Env<'_>, info: &Arc<TableInfo>, names: Vec<String>) -> Result<Found, Error> {
    for name in &names {
        env.txn.delete(env.store, info, key_of(name))?;
    }
    Ok(Found::Gave(names))
}

/// The name under which a table is locked. By Galera's rules, that lock holds only on this node.
pub(crate) fn locked_as(table: &str, env: &Env<'_>) -> String {
    if env.ctx.galera { table_on_node(table, env.local.slot()) } else { table.to_owned() }
}

fn names_to_lock(
    tables: impl IntoIterator<Item = (Arc<TableInfo>, LockMode)>,
    env: &Env<'_>,
) -> Vec<(plait_store::TableId, String, LockMode)> {
    tables.into_iter().map(|(table, mode)| (table.id, locked_as(table.name(), env), mode)).collect()
}
