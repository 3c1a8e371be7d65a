//! The session's side of lock functions (such as `GET_LOCK`), and of waiting for a log position.
//!
//! Not here: the locks' rows (`plait_store::named`), and the release of locks whose session or node is gone
//! (replica).

use crate::contention::row_locks::Awaited;
use crate::expr::function::cluster::Asking;
use crate::session::Context;
use crate::session::action::{Env, Turn};
use crate::session::vars::Vars;
use plait_base::{Mono, Seqno};
use plait_store::named::{Lock, TABLE, key_of, table};
use plait_store::zoo::{self, Bug};
use plait_store::{Error, StepResult, Store, TableInfo, Txn, row};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// Maximum number of locks of one session.
const LOCKS_MAX: usize = 1024;
/// The duration used to represent an unlimited wait.
pub const WAIT_MAX: Duration = Duration::from_secs(366 * 24 * 3600);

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
    /// Waits until this position is applied on this node.
    Upto {
        seqno: Seqno,
        wait: Duration,
    },
}

/// The named locks of one session.
#[derive(Debug, Default)]
pub(crate) struct Held(BTreeMap<String, Hold>);

#[derive(Debug)]
struct Hold {
    /// Number of times the session has taken the lock without releasing it.
    times: i64,
    row: Vec<u8>,
    since: Seqno,
}

impl Held {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn has(&self, name: &str) -> bool {
        self.0.contains_key(name)
    }

    /// Returns an error if this session has lost one of its locks, because the cluster has released it.
    pub fn lost(&self, store: &Store) -> Option<Error> {
        if self.0.is_empty() || zoo::on(Bug::LockNotFenced) {
            return None;
        }
        let lost = self.0.iter().find(|(name, hold)| store.named_lock_row(name) != Some(&hold.row[..]));
        lost.map(|(name, _)| Error::LockLost { name: name.clone() })
    }

    /// Makes the commit of `txn` depend on the named locks held during its reads. If the session has lost any of
    /// these locks, the commit fails.
    pub fn stand_behind(&self, txn: &mut Txn, store: &Store) -> Result<(), Error> {
        if self.0.is_empty() || !txn.has_writes() || zoo::on(Bug::LockNotFenced) {
            return Ok(());
        }
        for (name, hold) in &self.0 {
            if txn.insist(store, TABLE, &key_of(name), &hold.row, hold.since)? {
                continue;
            }
            return Err(Error::LockLost { name: name.clone() });
        }
        Ok(())
    }
}

/// A call of a lock function, with the statement that contains it.
pub(crate) struct Named {
    ask: Ask,
    statement: Asking,
    deadline: Option<Mono>,
    found: Found,
}

/// The result of a lock function. It is reported only after the function's writes are committed.
enum Found {
    Nothing,
    /// The lock was free, and the session has taken it.
    Took(Lock),
    /// The session already held the lock.
    Again,
    Gave(Vec<String>),
    /// The session released the lock once, but still holds it because it had taken the lock several times.
    Less,
    Answer(Option<i64>),
}

impl Named {
    pub fn new(ask: Ask, statement: Asking) -> Named {
        Named { ask, statement, deadline: None, found: Found::Nothing }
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
        env.statement()?;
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
            (Err(Error::NoTable { .. }), Ask::Get { .. }) => return Ok(Turn::Create(table())),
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
                None => {
                    let (held, max) = (env.vars.locks.0.len(), LOCKS_MAX);
                    if held >= max {
                        let (got, max) = (held as u64 + 1, max as u64);
                        return Err(Error::TooLarge { what: "the number of a session's locks", got, max });
                    }
                    let lock = Lock { name: name.clone(), ..me };
                    env.txn.insert(env.store, &info, key_of(name), &lock.values())?;
                    Found::Took(lock)
                }
                Some(lock) if lock.is_of(&me) && env.vars.locks.has(name) => Found::Again,
                Some(_) => {
                    let now = env.ctx.now.mono;
                    let deadline = *self.deadline.get_or_insert(now + *wait);
                    if now < deadline {
                        let changed = env.store.named_locks_changed();
                        return Ok(Turn::Wait(deadline, Awaited::Lock { changed }));
                    }
                    Found::Answer(Some(0))
                }
            },
            Ask::Release { name } => match look(name, true)? {
                None => Found::Answer(None),
                Some(lock) if !lock.is_of(&me) => Found::Answer(Some(0)),
                Some(_) if env.vars.locks.0.get(name).is_some_and(|hold| hold.times > 1) => Found::Less,
                Some(_) => give_back(env, &info, vec![name.clone()])?,
            },
            Ask::ReleaseAll => {
                let names = env.vars.locks.0.keys().cloned().collect();
                give_back(env, &info, names)?
            }
            Ask::Upto { .. } => unreachable!("it touches no lock"),
        };
        Ok(Turn::Done(Ok(())))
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

    /// Records and returns the result, after the call's writes were committed at `seqno`.
    pub fn finish(
        &mut self,
        vars: &mut Vars,
        ctx: &Context<'_>,
        seqno: Option<Seqno>,
    ) -> Result<StepResult, Error> {
        let held = &mut vars.locks.0;
        let answer = match (std::mem::replace(&mut self.found, Found::Nothing), &self.ask) {
            (Found::Took(lock), _) => {
                let since = seqno.expect("a lock is taken by an order");
                let row = row::encode(&lock.values());
                held.insert(lock.name, Hold { times: 1, row, since });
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
        self.statement.answer(answer, vars, ctx)
    }
}

fn give_back(env: &mut Env<'_>, info: &Arc<TableInfo>, names: Vec<String>) -> Result<Found, Error> {
    for name in &names {
        env.txn.delete(env.store, info, key_of(name))?;
    }
    Ok(Found::Gave(names))
}
